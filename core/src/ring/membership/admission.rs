//! Admission: the connectivity check that foreign nodes pass before they join a leased ring.
//!
//! A failed merge stops delivery on the ring that was working, so the paths are first tested with status frames while
//! both rings keep running. Rings have a `Rank`. A node is a *candidate* of the highest-ranking ring whose members it
//! can all reach, its *host ring*. (In identifiers, `hosts` are that ring's members and `guests` are the candidates
//! being admitted.)
//!
//! The host ring ignores a candidate's joins. Each of its members exchanges status frames with the candidate, and sets
//! `flag::READY` once their two-way contact has lasted long enough (the *probation*). When all members have done so,
//! the candidate is *accepted* and sends `flag::ACCEPTED` to the representative, which proposes the merged ring. A
//! merge that does not form promptly is abandoned as a whole, and tried again. The times of these steps follow the
//! round trip and not the timeouts, because together they must fit into the 3 s that the contract allows for a return.
//!
//! A ring that is about to lose its quorum skips the probation: in the same membership change, it admits the candidates
//! that reach its remaining members (see `rescue`).
//!
//! [`Admission`] only holds the state of this procedure. `fast::merging` takes its steps.

mod discovery;
mod merge;
mod reunion;

use evensong_proto::ids::NodeId;

use self::discovery::Discovery;
pub use self::merge::Merge;
use self::reunion::Reunion;
pub use self::reunion::REUNION;
use super::contact::candidacy::{INTEREST, PERIOD};
use super::contact::peers::{Peer, Peers};
use super::totem::state::State;
use crate::ring::env::Env;
use crate::ring::timer::{Jitter, Timer};
use crate::time::{Instant, Span};
use crate::votes::QuorumRule;

/// What kind of ring this daemon is on, as far as admission is concerned.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Footing {
    /// This daemon has not yet been on a ring with other nodes.
    #[default]
    NeverMerged,
    /// This daemon has been on a ring with other nodes, but its present ring is not protected.
    Unprotected,
    /// This node's ring is leased, has several members and holds a majority of the votes.
    Protected,
}

/// The side on which this node takes part in a merge.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    #[default]
    Host,
    Guest,
}

/// The merges that were tried since the last ring was installed. The two flags are independent of each other: a merge
/// can fail before or after the last try, and the last try may find no candidate to merge with.
#[derive(Debug, Default)]
struct Attempts {
    /// This node's role in the last merge that began, or `Role::Host` if none has begun.
    role: Role,
    /// Whether a merge has been abandoned.
    has_failed: bool,
    /// Whether a `rescue` has had its last try, or must not have it.
    has_had_last_try: bool,
}

/// This node's admission state, both as a member of a host ring and as a candidate.
#[derive(Debug, Default)]
pub struct Admission {
    merge: Option<Merge>,
    /// Expires when the next status requests to foreign nodes are due.
    timer: Timer,
    footing: Footing,
    attempts: Attempts,
    /// The ring that another member has proposed without a `reprieve`. This node then grants none for that ring.
    demanded: Vec<NodeId>,
    discovery: Discovery,
    reunion: Reunion,
    /// The `config_version` that a foreign ring with a majority has reported, if it is higher than this daemon's own.
    /// It is recorded only in the state `Footing::NeverMerged`.
    newer_config: Option<u64>,
}

/// The polling of foreign nodes.
impl Admission {
    /// Polls a foreign node for its status during the next `time`.
    pub fn poll(&mut self, node: NodeId, time: Span, peers: &mut Peers, now: Instant) {
        peers.entry(node).candidacy.poll_until(now + time);
        if !self.timer.is_running() {
            self.timer.set(now + PERIOD);
        }
    }

    /// Starts to poll foreign nodes that another node reports as running.
    pub fn on_hearsay(&mut self, nodes: &[NodeId], peers: &mut Peers, now: Instant) {
        for &node in nodes {
            self.poll(node, INTEREST, peers, now);
            peers.entry(node).candidacy.on_sign(now);
        }
    }

    /// Schedules the next check of the foreign nodes, unless there is neither a merge nor a foreign node to poll.
    pub fn schedule_check(&mut self, peers: &Peers, now: Instant) {
        let is_polled = |peer: &Peer| peer.candidacy.is_polled(now);
        if self.merge.is_none() && !peers.iter().any(|(_, peer)| is_polled(peer)) {
            return;
        }

        // Requests at fixed intervals could all fall into the outages of a link that flaps.
        let is_lossy = peers.iter().any(|(_, peer)| is_polled(peer) && peer.contact.backoff > Span::ZERO);
        let period = if is_lossy { PERIOD / 8 + Jitter::new(now.0).below(PERIOD * 7 / 4) } else { PERIOD };
        self.timer.set(now + period);
    }

    /// Makes a scheduled check due no later than `at`.
    pub fn hasten_check(&mut self, at: Instant) {
        self.timer.hasten(at);
    }

    /// A pause of this node must not count as a gap in its contact with candidates. Otherwise a member that pauses
    /// often would keep every candidate out.
    pub fn notice_pause(&mut self, peers: &mut Peers, now: Instant) {
        let Some(due) = self.timer.deadline() else { return };
        let pause = now.since(due);
        if pause > PERIOD / 4 {
            self.timer.set(now);
            for (_, peer) in peers.iter_mut() {
                peer.candidacy.excuse(pause, now);
            }
        }
    }

    #[inline]
    pub fn next_timer(&self) -> Timer {
        self.timer
    }

    /// Returns true if a check of the foreign nodes is due at this time.
    pub fn expire(&mut self, due: Instant) -> bool {
        self.timer.expire(due)
    }
}

/// The merge, in the order of its steps.
impl Admission {
    /// Starts to form a merged ring. `members` are those of the installed ring.
    pub fn begin_merge(&mut self, merge: Merge, members: &[NodeId]) {
        self.attempts.role = if members.contains(&merge.proposer()) { Role::Host } else { Role::Guest };
        self.timer.set(merge.began() + PERIOD);
        self.merge = Some(merge);
    }

    /// Abandons the running merge, and returns it.
    pub fn abort_merge(&mut self) -> Option<Merge> {
        let merge = self.merge.take()?;
        self.attempts.has_failed = true;
        Some(merge)
    }

    /// This membership change gets no further last try of a `rescue`.
    pub fn use_last_try(&mut self) {
        self.attempts.has_had_last_try = true;
    }

    /// Another member has proposed a ring of these `members`, and so no longer waits for the rejected ones.
    pub fn on_demanded(&mut self, members: &[NodeId]) {
        self.demanded = members.to_vec();
    }

    /// All proposed members have agreed. The deadline is cancelled, because the commit token may take long to arrive.
    pub fn on_consensus(&mut self) {
        if let Some(merge) = &mut self.merge {
            merge.cancel_deadline();
        }
    }

    /// The first regular token of a new ring has arrived, so its guests are now members of the watched ring.
    pub fn on_watch(&mut self) {
        self.merge = None;
    }

    pub fn on_install(&mut self, members: &[NodeId]) {
        self.merge = None;
        self.attempts = Attempts::default();
        self.demanded = Vec::new();
        if members.len() > 1 && self.footing == Footing::NeverMerged {
            self.footing = Footing::Unprotected;
        }
    }

    pub fn merge(&self) -> Option<&Merge> {
        self.merge.as_ref()
    }

    /// Whether a merged ring that includes `node` is being formed.
    pub fn is_merging(&self, node: NodeId) -> bool {
        self.merge.as_ref().is_some_and(|merge| merge.members().contains(&node))
    }

    pub fn is_proposer(&self, node: NodeId) -> bool {
        self.merge.as_ref().is_some_and(|merge| merge.proposer() == node)
    }

    /// This node's role in the last merge of this membership change, or `Role::Host` if none has begun.
    pub fn role(&self) -> Role {
        self.attempts.role
    }

    /// Whether a merge has been abandoned in this membership change.
    pub fn has_failed(&self) -> bool {
        self.attempts.has_failed
    }

    pub fn has_had_last_try(&self) -> bool {
        self.attempts.has_had_last_try
    }

    /// Whether another member has proposed a ring of exactly these `members`.
    pub fn is_demanded(&self, members: &[NodeId]) -> bool {
        self.demanded == members
    }
}

/// What this node's ring may demand of others, and what it must wait for.
impl Admission {
    /// Whether this node's ring is leased, has several members and holds a majority of the votes.
    pub fn is_protected(&self) -> bool {
        self.footing == Footing::Protected
    }

    pub fn set_protected(&mut self, is_protected: bool) {
        if is_protected {
            self.footing = Footing::Protected;
        } else if self.footing == Footing::Protected {
            self.footing = Footing::Unprotected;
        }
    }

    /// Whether this daemon has been on a ring with other nodes.
    fn has_merged(&self) -> bool {
        self.footing != Footing::NeverMerged
    }

    /// A foreign ring with a majority has a higher `config_version` than this node. As in corosync, a daemon that has
    /// not yet been on a ring with others must not join that ring.
    pub fn on_newer_config(&mut self, version: u64) {
        if !self.has_merged() {
            self.newer_config = Some(version);
        }
    }

    #[inline]
    pub fn newer_config(&self) -> Option<u64> {
        self.newer_config
    }

    /// Follows the quorum rule of the last synchronized ring.
    pub fn on_rule(&mut self, rule: &QuorumRule, env: &Env) {
        self.discovery.on_rule(rule, env);
        self.reunion.on_rule(rule);
    }

    pub fn discovery(&self) -> &Discovery {
        &self.discovery
    }

    pub fn reunion(&self) -> &Reunion {
        &self.reunion
    }

    pub fn reunion_mut(&mut self) -> &mut Reunion {
        &mut self.reunion
    }

    /// For how long a ring of these `members`, to which this node commits, must withhold quorum for former members.
    pub fn reunion_wait(&mut self, members: &[NodeId], rule: &QuorumRule, peers: &Peers, now: Instant) -> Span {
        let is_protected = self.is_protected();
        self.reunion.on_commit(members, is_protected, rule, peers, now)
    }

    /// Asserts the invariants. `members` are those of the installed ring.
    pub fn check(&self, state: &State, members: &[NodeId], me: NodeId) {
        if self.is_protected() {
            assert!(members.len() > 1, "a ring of one is not protected");
        }
        if members.len() > 1 {
            assert!(self.has_merged());
        }
        if state.is_operational() {
            assert!(self.merge.is_none(), "a merge begins by ending the ring");
            assert!(!self.attempts.has_failed, "each membership change gets its own attempts");
            assert!(!self.attempts.has_had_last_try, "each membership change gets its own last try");
        }
        if let Some(merge) = &self.merge {
            merge.check(me);
            assert!(self.timer.is_running(), "only the timer ends a merge whose nodes fall silent");
        }
    }
}
