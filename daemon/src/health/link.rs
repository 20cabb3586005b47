//! Tracks the state of one link to one peer, and derives a finding from it.

use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use evensong_core::stats::knet::{Condition, LinkCounters, LinkQuality};
use serde_json::{json, Value};

use super::summary::{Finding, Kind};
use crate::net::Symptom;

/// This many failures within [`FLAPPING_WINDOW`] make a link flapping.
const FLAPPING: usize = 3;
const FLAPPING_WINDOW: Duration = Duration::from_secs(60);
/// Packet counters are read only about once a second, so a packet may be counted well after its arrival. It is certain
/// to have arrived after an event, such as a link failure, only if it is counted at least this long after that event.
pub const SETTLING: Duration = Duration::from_millis(1500);
/// If pings are answered but knet reports the link as down, packet loss of at least this percentage is taken as the
/// cause. With less loss, the cause is taken to be a small MTU.
const LOSSY_PERCENT: u32 = 10;

/// The evidence about one link.
#[derive(Debug, Default)]
pub struct LinkRecord {
    pub address: Option<IpAddr>,
    /// Since when knet reports the link as down. The other transports do not monitor links.
    down_since: Option<Instant>,
    /// Whether the link has ever been up.
    was_up: bool,
    /// When a packet from the peer last arrived.
    pub received: Option<Instant>,
    /// When the peer last proved that it receives the local node's packets, as with a pong.
    pub answered: Option<Instant>,
    /// The counts of received pings and pongs when the counters were last read.
    counted: (u64, u64),
    quality: LinkQuality,
    failures: u64,
    recent_failures: VecDeque<Instant>,
    /// The latest send or receive error of each type, by `Symptom::rank`. A lower rank is the better explanation.
    symptoms: BTreeMap<u8, (Symptom, Instant)>,
}

/// A failure or recovery of a link that has been up before. `Returned` holds the length of the outage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    Failed,
    Returned(Duration),
}

impl LinkRecord {
    pub fn is_up(&self) -> bool {
        self.was_up && self.down_since.is_none()
    }

    /// Records whether knet reports the link as up.
    pub fn set_connected(&mut self, connected: bool, now: Instant) -> Option<Change> {
        if connected {
            // A link that comes up for the first time has not failed, so that is not a recovery.
            let had_failed = std::mem::replace(&mut self.was_up, true);
            return self.down_since.take().filter(|_| had_failed).map(|since| Change::Returned(now - since));
        }
        let failed = self.is_up();
        self.down_since.get_or_insert(now);
        failed.then(|| {
            self.failures += 1;
            self.recent_failures.push_front(now);
            self.recent_failures.truncate(FLAPPING);
            Change::Failed
        })
    }

    /// Forgets the recent failures when the peer joins. Restarts of the peer may have caused them, and those must not
    /// count as flapping.
    pub fn reset_flapping(&mut self) {
        self.recent_failures.clear();
    }

    pub fn on_counters(&mut self, counters: &LinkCounters, now: Instant) {
        let (pings, pongs) = (counters.ping.rx_packets, counters.pong.rx_packets);
        let before = std::mem::replace(&mut self.counted, (pings, pongs));
        // An operator may have cleared the counters, so any change to a value above 0 counts as growth.
        let grew = |count: u64, before: u64| (count != before && count > 0).then_some(now);
        self.answered = grew(pongs, before.1).or(self.answered);
        self.received = grew(pings, before.0).max(self.answered).max(self.received);
        self.quality = counters.quality;
    }

    pub fn on_symptom(&mut self, symptom: Symptom, now: Instant) {
        self.symptoms.insert(symptom.rank(), (symptom, now));
    }

    /// Returns the link's fault, if any. `own` is the local address on the link. Evidence older than `fresh` is
    /// ignored.
    pub fn finding(&self, own: Option<IpAddr>, fresh: Duration, now: Instant) -> Option<Finding> {
        let Some(address) = self.address else { return Some(Finding::new(Kind::Unresolved, "")) };
        if let Some(own) = own.filter(|own| own.is_ipv4() != address.is_ipv4()) {
            return Some(Finding::new(Kind::MixedFamilies, format!("{own} and {address}")));
        }
        let measured = |kind: Kind, figure: u32| Finding { figure: figure.into(), ..Finding::new(kind, "") };
        let LinkQuality { condition, round_trip_us, loss_percent } = self.quality;
        if self.is_up() {
            let is_flapping = self.recent_failures.get(FLAPPING - 1).is_some_and(|at| now - *at < FLAPPING_WINDOW);
            return match condition {
                Condition::Slow => Some(measured(Kind::Slow, round_trip_us / 1000)),
                Condition::Lossy => Some(measured(Kind::Lossy, loss_percent)),
                _ if is_flapping => Some(Finding::new(Kind::Flapping, "")),
                Condition::Recovering => Some(Finding::new(Kind::Recovering, "")),
                Condition::Good => None,
            };
        }
        // An error no longer counts once the peer has answered after it.
        let is_current = |at: &Instant| now - *at < fresh && self.answered.is_none_or(|answered| answered <= *at);
        let symptom = self.symptoms.values().find(|(_, at)| is_current(at)).map(|(symptom, _)| describe(symptom));
        let since_down = |at: Option<Instant>| {
            at.zip(self.down_since).is_some_and(|(at, down)| at > down + SETTLING && now - at < fresh)
        };
        symptom.or(match (since_down(self.answered), since_down(self.received)) {
            (true, _) if loss_percent >= LOSSY_PERCENT => Some(measured(Kind::Lossy, loss_percent)),
            (true, _) => Some(Finding::new(Kind::DataPath, "")),
            (false, true) => Some(Finding::new(Kind::OneWay, "")),
            (false, false) => self.down_since.map(|_| Finding::new(Kind::LinkDown, "")),
        })
    }

    /// The record for `evensong status`.
    pub fn to_json(&self, link: u8, port: Option<u16>, now: Instant) -> Value {
        let ago = |at: Option<Instant>| at.map(|at| (now - at).as_millis() as u64);
        let error = |(symptom, at): &(Symptom, Instant)| {
            let finding = describe(symptom);
            json!({ "kind": finding.kind, "detail": finding.detail, "ago_ms": ago(Some(*at)) })
        };
        json!({
            "link": link,
            "address": self.address,
            "port": port,
            "received_ago_ms": ago(self.received),
            "answered_ago_ms": ago(self.answered),
            "loss_percent": self.quality.loss_percent,
            "failures": self.failures,
            "errors": self.symptoms.values().map(error).collect::<Vec<_>>(),
        })
    }
}

/// The finding that a symptom supports.
pub fn describe(symptom: &Symptom) -> Finding {
    match symptom {
        Symptom::Protocol(name) => Finding::new(Kind::Incompatible, *name),
        Symptom::Authentication => Finding::new(Kind::WrongKey, ""),
        Symptom::Rejected(why) => Finding::new(Kind::Misaddressed, why),
        Symptom::Refused(errno) => Finding::new(Kind::Refused, errno.desc()),
    }
}
