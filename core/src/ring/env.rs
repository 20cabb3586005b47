//! The read-only inputs and the output queue that all parts of the ring share.
//!
//! A *leased* ring uses fast membership, and its `Terms` are the agreed timeouts. See `membership` for both.

use std::collections::VecDeque;

use evensong_proto::ids::{NodeId, RingId};

use super::mutation::Rules;
use super::terms::Terms;
use crate::config::{DataPath, FailureConfig, NodeConfig, TotemConfig};
use crate::debug::Topics;
use crate::features::RingFeatures;
use crate::output::{LogEvent, LogLevel, Output};
use crate::run::Run;
use crate::seq::Seq;
use crate::time::{Instant, Span};
use crate::wire::commit::CommitEntry;

pub type Outputs = VecDeque<Output>;

/// The destination of a broadcast.
pub const ALL: NodeId = NodeId(0);

/// With more nodes than this, traffic from every node to every other is avoided.
pub const LARGE_RING: usize = 16;
/// With fast membership, the merge-detect interval is at least this time multiplied by the number of absent nodes.
const MERGE_PER_NODE: Span = Span::from_millis(25);
/// `Env::join_round` grows by one `totem.join` interval for every this many (sender, receiver) pairs in the nodelist.
const PAIRS_PER_JOIN: u64 = 256;
/// A leased ring counts as idle after this many token hops without a frame, or after `seqno_unchanged_const` such
/// rotations if that is sooner.
const IDLE_HOPS: usize = 512;
/// Only after this many rotations without a frame do all members know that every frame has arrived everywhere.
pub const IDLE_ROTATIONS_MIN: u32 = 2;

/// Configuration, negotiated features, and the time of the current input.
#[derive(Debug)]
pub struct Env {
    pub me: NodeId,
    /// The timers in effect: the configured ones, adapted to the terms of a leased ring.
    pub config: TotemConfig,
    pub(super) configured: TotemConfig,
    pub(super) terms: Option<Terms>,
    pub config_version: u64,
    /// The size of the nodelist.
    pub(super) nodes: usize,
    /// The nodes of the nodelist, sorted. It is `None` if there is no nodelist, so that peers are discovered.
    pub(super) listed: Option<Vec<NodeId>>,
    /// Whether other nodes are configured.
    pub has_peers: bool,
    pub data_path: DataPath,
    /// Whether safe messages wait until all members have them, instead of being treated as agreed.
    pub honour_safe: bool,
    /// Whether frames are built even on a ring of one.
    pub always_frame: bool,
    pub features: RingFeatures,
    /// The protocol rules that are disabled, and where sequence numbers start (see `mutation`).
    pub(super) rules: Rules,
    /// The topics of the debug log that are on.
    pub debug: Topics,
    pub now: Instant,
}

impl Env {
    pub fn new(config: &NodeConfig) -> Env {
        Env {
            me: config.node,
            config: config.ring_timers(),
            configured: config.ring_timers(),
            terms: None,
            config_version: config.config_version,
            nodes: config.nodes.len(),
            listed: (!config.discovery).then(|| config.nodes.clone()),
            has_peers: config.has_peers(),
            data_path: config.data_path,
            honour_safe: config.honour_safe,
            always_frame: config.always_frame,
            features: RingFeatures::default(),
            rules: Rules::default(),
            debug: Topics::default(),
            now: Instant(0),
        }
    }

    /// Applies a new configuration. Returns false if the nodelist has a new size and no timeout a new setting.
    pub fn reconfigure(&mut self, config: &NodeConfig, now: Instant) -> bool {
        let Env { features, rules, debug, terms, nodes, configured, .. } = *self;
        *self = Env { now, features, rules, debug, ..Env::new(config) };
        self.set_terms(terms);
        let settings = |config: TotemConfig| config.failure.map(|failure| failure.settings);
        nodes == self.nodes || settings(configured) != settings(self.configured)
    }

    /// A new ring is forming, and its members have not announced these features yet.
    pub fn forget_announced_features(&mut self) {
        self.features.adaptive_window = None;
        self.features.relay = false;
        self.features.sender_hold = false;
        self.features.overlap = false;
        self.features.acknowledgements = false;
    }

    /// Adapts the timers to the terms of a leased ring, whose token must return in time to renew the leases. Returns
    /// whether the terms changed.
    pub fn set_terms(&mut self, terms: Option<Terms>) -> bool {
        self.config = self.configured;
        if let Some(terms) = terms {
            let idle_rotations = ((IDLE_HOPS / self.nodes.max(1)) as u32).max(IDLE_ROTATIONS_MIN);
            let config = &mut self.config;
            config.hold = config.hold.min(terms.hold());
            config.token_retransmit = config.token_retransmit.min(terms.hold() + terms.ticks(1));
            config.heartbeat = None;
            config.seqno_unchanged_const = config.seqno_unchanged_const.min(idle_rotations);
        }
        let has_changed = self.terms != terms;
        self.terms = terms;
        has_changed
    }

    /// The configured nodes outside the sorted `members`. `None` if the transport multicasts, or if there is no
    /// nodelist, in which case unknown nodes may exist.
    pub fn absent(&self, members: &[NodeId]) -> Option<Vec<NodeId>> {
        if self.data_path == DataPath::Multicast {
            return None;
        }
        let listed = self.listed.as_ref()?;
        Some(listed.iter().copied().filter(|node| members.binary_search(node).is_err()).collect())
    }

    /// The time between the merge-detects of a ring that has this number of `members`.
    pub fn merge_interval(&self, members: usize) -> Span {
        if self.config.failure.is_none() {
            return self.config.merge;
        }
        let absent = self.nodes.saturating_sub(members) as u64;
        self.config.merge.max(Span(MERGE_PER_NODE.0 * absent))
    }

    /// The time allowed for every node of the nodelist to send a join to every other. It grows with the number of
    /// pairs, so that the total rate of joins stays constant. It is zero for up to 16 nodes.
    pub fn join_round(&self) -> Span {
        Span(self.config.join.0 * ((self.nodes * self.nodes.saturating_sub(1)) as u64 / PAIRS_PER_JOIN))
    }

    /// The time after which a gather of fast membership is late, and every join is sent to all nodes.
    pub fn gather_timeout(&self) -> Span {
        Span(self.base_token().0 + self.join_round().0)
    }

    /// The timeout that a single rotation must stay below.
    pub fn rotation_limit(&self) -> Span {
        let timeout = self.configured.heartbeat.unwrap_or(self.config.token);
        self.terms.map_or(timeout, |terms| timeout.min(terms.lease()))
    }

    /// With fast membership, `totem.token` without `token_coefficient`; otherwise the effective token timeout.
    pub fn base_token(&self) -> Span {
        self.config.failure.map_or(self.config.token, |failure| failure.token)
    }

    /// The timeouts that this node offers, if it has fast membership.
    pub fn own_terms(&self) -> Option<Terms> {
        self.config.failure.map(Terms::from)
    }

    /// The total time for which one member may stall the ring before it is removed, if the operator has set one.
    pub fn stall_budget(&self) -> Option<Span> {
        self.config.failure?.stall_budget
    }

    /// The longest time for which libknet keeps a link down after it has begun to work again; zero without knet.
    pub fn link_up_time(&self) -> Span {
        match self.config.failure {
            Some(FailureConfig { link_up: (interval, pongs), .. }) if self.data_path.is_knet() => {
                interval * (pongs + 1)
            }
            _ => Span::ZERO,
        }
    }

    /// Whether all-to-all traffic is avoided. The nodelist must exceed `LARGE_RING`, and the ring must be leased, which
    /// shows that all members can relay frames.
    pub fn is_large(&self) -> bool {
        self.nodes > LARGE_RING && self.terms.is_some()
    }

    /// Whether this node may ask others to relay its frames. IP multicast needs no relaying, since it sends one copy.
    pub fn may_relay(&self) -> bool {
        self.config.relay && self.data_path != DataPath::Multicast
    }

    /// Whether every member is known to run evensong. On a leased ring, this is known even before the services have
    /// synchronized.
    pub fn is_all_evensong(&self) -> bool {
        self.terms.is_some() || self.features.all_evensong
    }

    /// Whether every member has congestion control.
    pub fn is_adaptive(&self) -> bool {
        self.features.adaptive_window.is_some()
    }
}

/// The state of the ring's other parts that the membership protocol needs during one call.
#[derive(Debug)]
pub struct Call<'a> {
    pub env: &'a Env,
    pub outputs: &'a mut Outputs,
    /// This node's state on the installed ring.
    pub entry: CommitEntry,
    /// The sequence number and the sender of the newest frame. During recovery, that is the newest copy.
    pub high: (Seq, NodeId),
    /// If the ring has stalled, the member that keeps missing a frame.
    pub stalled: Option<NodeId>,
    /// Whether this node has just resumed from a pause. If so, the frames that it reads may be old.
    pub resumed: bool,
    /// Whether services are synchronizing.
    pub syncing: bool,
    /// Whether the last configuration still waits for delivery. If so, this node cannot commit to another ring.
    pub installing: bool,
    /// Bytes of a full data frame.
    pub full_frame: usize,
}

impl Call<'_> {
    /// Lends the call to a step of the membership protocol.
    pub fn reborrow(&mut self) -> Call<'_> {
        Call { outputs: self.outputs, ..*self }
    }
}

/// The ring on which the token circulates. During recovery this is the new ring.
#[derive(Clone, Copy, Debug)]
pub struct View<'a> {
    pub ring: RingId,
    /// Sorted.
    pub members: &'a [NodeId],
    pub operational: bool,
}

/// The member after `me` on a ring of sorted `members`.
pub fn successor(members: &[NodeId], me: NodeId) -> NodeId {
    members.iter().find(|node| **node > me).or(members.first()).copied().unwrap_or(me)
}

#[track_caller]
pub fn log(outputs: &mut Outputs, level: LogLevel, text: String) {
    outputs.push_back(Output::Log(Box::new(LogEvent::new(level, "TOTEM", text))));
}

/// Logs a line, if there is one.
#[inline]
#[track_caller]
pub fn log_any(outputs: &mut Outputs, level: LogLevel, line: Option<String>) {
    if let Some(text) = line {
        log(outputs, level, text);
    }
}

pub fn send(outputs: &mut Outputs, to: NodeId, frames: impl Into<Run>) {
    outputs.push_back(Output::Send { to, frames: Box::new(frames.into()) });
}
