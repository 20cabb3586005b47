//! Tracks one other node: its links, which daemon it runs, and why it last left the ring.
//!
//! Some evidence comes from the node's sentinel, a helper process that reports when the daemon exits or stops running.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use evensong_core::observation::Departure;
use evensong_core::service::capability::SUMMARY;
use evensong_core::wire::frame::{FrameHeader, FrameType};
use evensong_core::wire::status::{sentinel_report, Body};
use evensong_proto::ids::NodeId;
use serde_json::{json, Value};

use super::link::{LinkRecord, SETTLING};
use super::summary::{Finding, Kind, Summary};

/// If a node with an older `config_version` leaves within this time of joining, it is assumed to have exited for that
/// reason.
const REFUSAL: Duration = Duration::from_secs(10);

/// The state of a node, as shown by a membership frame from it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LivenessSign {
    /// Its daemon has sent the frame.
    Running,
    /// Its sentinel reports that the event loop does not run.
    Frozen,
    /// Its sentinel reports that the daemon has exited.
    Ended,
}

impl LivenessSign {
    /// Returns the sender of a frame, and what the frame shows about the sender's state. Returns `None` if the header
    /// is invalid, and for data frames and tokens, which only members send.
    #[inline]
    pub fn of(frame: &[u8]) -> Option<(NodeId, LivenessSign)> {
        let header =
            FrameHeader::decode(frame).ok().filter(|it| !matches!(it.kind, FrameType::Mcast | FrameType::Token))?;
        let sign = match sentinel_report(frame) {
            None => LivenessSign::Running,
            Some(Body::Stalled) => LivenessSign::Frozen,
            Some(_) => LivenessSign::Ended,
        };
        Some((header.node, sign))
    }
}

/// The daemon that a node runs, as shown by the capabilities that it announces during service synchronization.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Daemon {
    Corosync,
    /// evensong with these capability flags.
    Evensong(u64),
}

/// The most specific evidence for why a node left.
#[derive(Clone, Debug)]
pub struct Left {
    pub reason: Departure,
    pub detail: String,
    pub at: Instant,
}

impl Left {
    pub fn kind(&self) -> Kind {
        match self.reason {
            Departure::Silent | Departure::Separated => Kind::Silent,
            Departure::NoData => Kind::DataPath,
            Departure::Stalls => Kind::Stalls,
            Departure::Exited => Kind::Crashed,
            Departure::Stopped => Kind::Stopped,
            Departure::Killed => Kind::Killed,
            Departure::Outdated => Kind::Outdated,
        }
    }
}

/// The local state that the evidence about peers is evaluated against.
#[derive(Debug)]
pub struct Viewpoint<'a> {
    /// The local address of each link without a local fault.
    pub links: &'a BTreeMap<u8, Option<IpAddr>>,
    /// Whether the transport monitors links, which only knet does.
    pub watched: bool,
    /// Evidence older than this is ignored.
    pub fresh: Duration,
    pub now: Instant,
}

/// The evidence about one node.
#[derive(Debug, Default)]
pub struct Peer {
    pub links: BTreeMap<u8, LinkRecord>,
    pub sign: Option<(LivenessSign, Instant)>,
    pub daemon: Option<Daemon>,
    pub summary: Option<Summary>,
    /// When it last joined, and the sequence number of that ring.
    pub joined: Option<(Instant, u64)>,
    /// Why it left, if it has left since it last joined.
    pub left: Option<Left>,
    /// Why it left before it last joined.
    left_before: Option<Left>,
    /// The first and the latest report of an older `config_version` since its daemon last started.
    outdated: Option<(Instant, Instant)>,
}

impl Peer {
    /// Records why the peer left, unless a reason that is at least as specific is known. Later variants of `Departure`
    /// are more specific. Returns whether the reason was recorded.
    pub fn on_departure(&mut self, reason: Departure, detail: String, now: Instant) -> bool {
        if reason == Departure::Outdated {
            // A daemon that keeps running repeats the report. After a gap, the report comes from a new start.
            let ongoing = self.outdated.filter(|(_, latest)| now - *latest < SETTLING);
            self.outdated = Some((ongoing.map_or(now, |(first, _)| first), now));
        }
        let is_new = self.left.as_ref().is_none_or(|left| left.reason < reason);
        if is_new {
            self.left = Some(Left { reason, detail, at: now });
        }
        is_new
    }

    /// Called when the peer is a member of a new ring. `joined` is true if it was not in the previous ring. It may then
    /// have restarted, so its daemon and summary are forgotten.
    pub fn on_ring(&mut self, joined: bool, ring_seq: u64, now: Instant) {
        let left = self.left.take();
        if joined {
            (self.joined, self.daemon, self.summary) = (Some((now, ring_seq)), None, None);
            self.outdated = None;
            self.left_before = left.or(self.left_before.take());
            self.links.values_mut().for_each(LinkRecord::reset_flapping);
        }
    }

    /// Returns true if the peer left within `REFUSAL` of joining, unless it is known to have been killed or to be
    /// outdated.
    pub fn left_soon_after_joining(&self) -> bool {
        let is_early = |(left, (joined, _)): (&Left, (Instant, u64))| {
            left.reason < Departure::Killed && left.at - joined < REFUSAL
        };
        self.left.as_ref().zip(self.joined).is_some_and(is_early)
    }

    /// Whether the peer's daemon multicasts a `Summary` of its findings.
    pub fn reports(&self) -> bool {
        matches!(self.daemon, Some(Daemon::Evensong(flags)) if flags & SUMMARY != 0)
    }

    /// Adds the findings about this peer, which is `node`.
    pub fn add_findings(&self, node: u32, is_member: bool, view: &Viewpoint<'_>, findings: &mut Vec<Finding>) {
        let mut add = |finding: Finding| Finding { peers: vec![node], ..finding }.merge_into(findings);
        // Evidence from the first `SETTLING` after a departure does not show that the peer still runs: the packet
        // counters report its last packets late, and its links stay up for a while.
        let is_recent = |at: &Instant| {
            view.now - *at < view.fresh && self.left.as_ref().is_none_or(|left| *at > left.at + SETTLING)
        };
        let sign = self.sign.filter(|(_, at)| is_recent(at)).map(|(sign, _)| sign);
        let has_pinged = self.links.values().filter_map(|link| link.received).any(|at| is_recent(&at));
        let runs = sign == Some(LivenessSign::Running) || (sign.is_none() && view.watched && has_pinged);
        for (number, link) in self.links.iter().filter(|_| view.watched || !is_member) {
            let Some(own) = view.links.get(number) else { continue };
            // A node outside the ring may have stopped, and its links are then down without being faulty. For such a
            // node, a down, flapping or recovering link is therefore never reported, and a degraded link only if the
            // node is known to be running.
            let counts = |finding: &Finding| match finding.kind {
                _ if is_member => true,
                Kind::OneWay | Kind::Lossy | Kind::Slow | Kind::DataPath => runs,
                Kind::LinkDown | Kind::Flapping | Kind::Recovering => false,
                _ => true,
            };
            if let Some(finding) = link.finding(*own, view.fresh, view.now).filter(counts) {
                add(Finding { link: Some(*number), ..finding });
            }
        }
        if is_member {
            return;
        }
        if runs && (!view.watched || self.links.values().any(LinkRecord::is_up)) {
            add(Finding::new(Kind::Heard, ""));
        } else if sign == Some(LivenessSign::Frozen) {
            add(Finding::new(Kind::Frozen, ""));
        }
        // The other members count the packets of that start as evidence for `fresh`, and their summaries take time too.
        if self.outdated.is_some_and(|(first, _)| view.now - first < 2 * view.fresh) {
            add(Finding::new(Kind::OutdatedStart, ""));
        }
        if let Some(left) = &self.left {
            // Only `Killed` and `Outdated` keep their detail. The other details contain times and are dropped, so that
            // nodes that left together share one finding.
            add(Finding::new(left.kind(), if left.reason >= Departure::Killed { &left.detail } else { "" }));
        }
    }

    /// The peer's daemon and version, for `evensong status`.
    pub fn daemon_json(&self) -> Value {
        let (implementation, version) = match self.daemon {
            None => return Value::Null,
            Some(Daemon::Corosync) => ("corosync", None),
            Some(_) if self.reports() => ("evensong", self.summary.as_ref().map(|summary| summary.version.as_str())),
            Some(Daemon::Evensong(_)) => ("evensong", None),
        };
        let reload = self.summary.as_ref().and_then(|summary| summary.reload.as_ref());
        json!({ "implementation": implementation, "version": version, "reports": self.reports(), "reload": reload })
    }

    /// Why it last left, for `evensong status`.
    pub fn departure_json(&self, now: Instant) -> Value {
        let json = |left: &Left| json!({ "kind": left.kind(), "detail": left.detail, "ago_ms": (now - left.at).as_millis() as u64 });
        self.left.as_ref().or(self.left_before.as_ref()).map_or(Value::Null, json)
    }
}
