//! One gather: the exchange of join messages until all proposed members agree.
//!
//! A *classic* gather finds the members from the joins, as corosync does. Nodes with fast membership use a *closed*
//! gather: failure detection and admission have already decided the proposal, and joins only confirm it. A node sends
//! its closed join only once its promises to other nodes permit that ring (see `promises`).

use std::collections::BTreeMap;

use evensong_proto::ids::{NodeId, NODES_MAX};

use super::lists::Lists;
use super::state::State;
use crate::ring::env::Env;
use crate::ring::timer::{Jitter, Timer};
use crate::time::{Instant, Span};

/// The time to send one copy of a join.
const JOIN_COST: Span = Span(50_000);
/// The join interval grows by one `totem.join` for each group of this many nodes, which keeps each node's packet rate
/// constant.
const NODES_PER_INTERVAL: u64 = 8;
/// The join interval grows only as far as this many joins still fit into the consensus timeout.
const JOINS_MIN: u64 = 4;

/// What follows when the consensus timeout expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConsensusTimeout {
    /// The gather must start again, because nodes were marked failed or the commit token has not arrived.
    Restart,
    /// All nodes have agreed, so the gather continues and waits for the commit token.
    AwaitCommit,
}

/// The gather that is running, or that would follow the installed ring.
#[derive(Debug, Default)]
pub struct Round {
    /// Whether the gather is classic. It stays so after a failed attempt to form the ring, and keeps its lists unless
    /// another member has installed that ring.
    is_classic: bool,
    own: Lists,
    /// Since when this node's promises permit the proposal, so that its closed join may be sent.
    permitted: Option<Instant>,
    /// The last lists of each other node.
    others: BTreeMap<NodeId, Lists>,
    began: Instant,
    /// When the last join was sent.
    sent: Option<Instant>,
    join: Timer,
    consensus: Timer,
    /// Whether all nodes had agreed when the consensus timeout expired. The commit token then has one token timeout to
    /// arrive.
    awaits_commit: bool,
    jitter: Jitter,
}

impl Round {
    pub fn new(seed: u64) -> Round {
        Round { jitter: Jitter::new(seed), ..Round::default() }
    }

    pub fn is_closed(&self) -> bool {
        !self.is_classic
    }

    /// Resets the state after a ring was installed. The next gather is closed, unless `open` is called.
    pub fn finish(&mut self) {
        *self = Round { jitter: self.jitter, ..Round::default() };
    }

    /// Whether the sender of these `lists` has installed a ring since it agreed with this node's lists. The lists of a
    /// classic gather only grow until a ring is installed, so a missing failure mark shows that.
    pub fn has_ended_at(&self, lists: &Lists) -> bool {
        self.is_classic && !lists.has_marks_of(&self.own)
    }

    /// Switches to the classic gather. Returns its lists, which start out with the `members` and this node.
    pub fn open(&mut self, members: &[NodeId], me: NodeId) -> &mut Lists {
        if !self.is_classic {
            self.is_classic = true;
            let nodes = [&[me], members].concat();
            self.own = Lists::new(&nodes, &[]);
        }
        &mut self.own
    }

    /// Starts or restarts the gather. Earlier joins of other nodes no longer count as agreement: a node whose lists
    /// have changed would drop the commit token, which costs a token timeout.
    pub fn begin(&mut self, env: &Env) {
        self.began = env.now;
        self.awaits_commit = false;
        self.permitted = None;
        self.others.clear();

        if !self.join.is_running() {
            self.join.set(env.now + env.config.join.max(env.config.send_join));
        }
        if self.is_classic {
            self.consensus.set(env.now + env.config.consensus);
        } else {
            self.sent = None;
        }
    }

    pub fn stop(&mut self) {
        self.join.stop();
        self.consensus.stop();
    }

    /// Whether a join goes to all nodes, because the gather is classic or has lasted for `gather_timeout`.
    pub fn broadcasts_joins(&self, env: &Env) -> bool {
        self.is_classic || env.now.since(self.began) >= env.gather_timeout()
    }

    /// Sets the proposal of a closed gather. A classic gather ignores this.
    pub fn propose(&mut self, members: &[NodeId]) {
        if self.is_classic {
            return;
        }
        let is_unchanged = self.own.proposed().eq(members.iter().copied());
        if !is_unchanged {
            self.own = Lists::new(members, &[]);
            self.permitted = None;
        }
    }

    /// Whether this is a closed gather whose proposal this node's promises have yet to permit.
    pub fn needs_permit(&self) -> bool {
        self.is_closed() && self.permitted.is_none()
    }

    /// Records that this node's promises permit the proposal.
    pub fn on_permit(&mut self, now: Instant) {
        self.permitted = Some(now);
    }

    /// Since when the closed join has been sent.
    pub fn permitted(&self) -> Option<Instant> {
        self.permitted
    }

    /// Whether this is a closed gather whose members have had less than `time` to agree with this node's join.
    pub fn is_younger_than(&self, time: Span, now: Instant) -> bool {
        self.is_closed() && self.permitted.is_none_or(|at| now.since(at) < time)
    }

    /// Earlier joins of other nodes no longer count as agreement.
    pub fn forget_joins(&mut self) {
        self.others.clear();
    }

    /// Records the lists of another node.
    pub fn count(&mut self, node: NodeId, lists: Lists) {
        if self.others.len() < NODES_MAX || self.others.contains_key(&node) {
            self.others.insert(node, lists);
        }
    }

    /// The proposed members, sorted.
    pub fn proposed(&self) -> Vec<NodeId> {
        self.own.proposed().collect()
    }

    /// The nodes that a classic gather has marked failed, sorted.
    pub fn failed(&self) -> &[NodeId] {
        self.own.failed()
    }

    /// The proposed members that have not agreed yet.
    pub fn awaited(&self, me: NodeId) -> impl Iterator<Item = NodeId> + '_ {
        self.own.proposed().filter(move |node| *node != me && self.others.get(node) != Some(&self.own))
    }

    /// The time between repetitions of a join.
    fn repeat_interval(&self, env: &Env) -> Span {
        let nodes = self.own.proposed().count() as u64;
        let wanted = self.all_to_all_time(env).max(env.config.join * (nodes / NODES_PER_INTERVAL));
        let longest = env.config.consensus / JOINS_MIN;
        wanted.min(longest).max(env.config.join)
    }

    /// The minimum time between two different joins. Without that minimum, each peer's first join would trigger a
    /// broadcast, and a large ring would not form.
    fn change_interval(&self, env: &Env) -> Span {
        let nodes = self.own.proposed().count() as u64;
        let sending_time = JOIN_COST * nodes * (nodes / 2).max(1);
        let wanted = sending_time.max(self.all_to_all_time(env));
        wanted.min(self.repeat_interval(env) / 4)
    }

    /// The time allowed for every node to send a join to every other, which a closed gather does not need.
    fn all_to_all_time(&self, env: &Env) -> Span {
        if self.is_closed() {
            Span::ZERO
        } else {
            env.join_round()
        }
    }

    /// Schedules this node's join after it has changed. Returns whether to send it at once; otherwise the join timer
    /// sends it later. A proposal of this node alone is always sent at once: that ring forms immediately, and this last
    /// join tells the other nodes to stop waiting for this node.
    pub fn schedule_change(&mut self, env: &Env) -> bool {
        let earliest = self.sent.map_or(env.now, |sent| sent + self.change_interval(env));
        let jitter = self.jitter.below(env.config.send_join);
        let due = earliest.max(env.now + jitter);
        self.join.hasten(due);
        due <= env.now || self.proposed() == [env.me]
    }

    /// Schedules the next repetition. Returns the lists to send, unless the proposal still lacks its permit. A closed
    /// join is repeated at most twice in the longest `round_trip` to a proposed member, so that the copies do not
    /// fill the queue of a slow path.
    pub fn take_join(&mut self, round_trip: Span, env: &Env) -> Option<Lists> {
        let least = if self.is_classic { Span::ZERO } else { round_trip / 2 };
        let interval = self.repeat_interval(env).max(least);
        self.join.set(env.now + interval);

        if self.needs_permit() {
            return None;
        }
        self.sent = Some(env.now);
        Some(self.own.clone())
    }

    pub fn next_timer(&self) -> Timer {
        self.join.min(self.consensus)
    }

    /// Whether the join timer expires at `due`.
    pub fn expire_join(&mut self, due: Instant) -> bool {
        self.join.expire(due)
    }

    /// If the consensus timer expires at `due`, marks as failed the nodes that have not agreed, and returns how the
    /// gather goes on. Returns `None` if the timer does not expire at `due`.
    pub fn expire_consensus(&mut self, due: Instant, env: &Env) -> Option<ConsensusTimeout> {
        if !self.consensus.expire(due) {
            return None;
        }

        let awaited = Vec::from_iter(self.awaited(env.me));
        let has_new_marks = self.own.fail(&awaited);
        if has_new_marks || self.awaits_commit {
            return Some(ConsensusTimeout::Restart);
        }

        self.awaits_commit = true;
        self.others.clear();
        self.consensus.set(env.now + env.config.token);
        Some(ConsensusTimeout::AwaitCommit)
    }

    /// Asserts the invariants.
    pub fn check(&self, state: &State, me: NodeId) {
        let is_gathering = *state == State::Gather;
        assert_eq!(self.join.is_running(), is_gathering);
        assert_eq!(self.consensus.is_running(), is_gathering && !self.is_closed());
        assert!(self.others.len() <= NODES_MAX);
        if state.is_operational() {
            assert!(self.is_closed() && self.others.is_empty(), "an installed ring keeps nothing of its gather");
        }
        if is_gathering {
            assert!(self.own.proposed().any(|node| node == me), "a node proposes only rings that include it");
        }
        if self.is_closed() {
            assert!(Lists::default().has_marks_of(&self.own), "a closed gather marks no node failed");
        }
        if let Some(members) = state.committed() {
            assert_eq!(self.proposed(), members, "a node commits only to the ring that it has proposed");
        }
    }
}
