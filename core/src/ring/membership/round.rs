//! One gather: the exchange of join messages until all proposed members agree.
//!
//! An open gather is the classic one, and finds the members from the joins. In a closed gather, leases and admission
//! decide the proposal, and joins only confirm it. A node sends its closed join when the safety rule permits that ring.
//!
//! Joins from all to all are a quadratic cost, and only the representative needs every one. So the others get a closed
//! join only if the ring is late, and in a large open gather not every change.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use evensong_proto::cursor::Order;
use evensong_proto::ids::{NodeId, NODES_MAX};

use super::gather::GatherState;
use crate::config::DataPath;
use crate::ring::env::{send, successor, Call, Env, Outputs, ALL, LARGE_RING};
use crate::ring::lease::Supervisor;
use crate::ring::mutation::Mutation;
use crate::ring::timer::{Jitter, Timer};
use crate::time::{Instant, Span};
use crate::wire::hearing::Hearing;
use crate::wire::join::Join;
use crate::wire::status::Mark;

/// Join intervals for which a node must be silent here before its failure is accepted from others.
const JOINS_MISSED: u64 = 3;
/// The time to send one copy of a join.
const JOIN_COST: Span = Span(50_000);
/// A join is repeated after one configured interval for each this many known nodes. Every join goes to every node,
/// so this keeps the packet rate of each node constant.
const NODES_PER_INTERVAL: u64 = 8;
/// Fewest joins per consensus timeout.
const JOINS_MIN: u64 = 4;

/// The state of a closed gather.
#[derive(Debug, Default)]
struct Closed {
    proposal: Vec<NodeId>,
    permitted: bool,
    /// The last proposal of each node, and the nodes whose proposal equals this one's.
    joins: BTreeMap<NodeId, Vec<NodeId>>,
    agreeing: BTreeSet<NodeId>,
}

/// The current gather.
#[derive(Debug, Default)]
pub struct Round {
    pub open: GatherState,
    closed: Option<Closed>,
    /// The members whose exit the open gather has been told of.
    ended: BTreeSet<NodeId>,
    /// The number of this node's ring, for its joins.
    ring_seq: u64,
    began: Instant,
    /// The last join of this gather, and the last one to all nodes.
    join_sent: Instant,
    broadcast_at: Option<Instant>,
    /// The nodes whose last join had no mark.
    unmarked: BTreeSet<NodeId>,
    join: Timer,
    consensus: Timer,
    jitter: Jitter,
}

impl Round {
    pub fn new(seed: u64) -> Round {
        Round { jitter: Jitter::new(seed), ..Round::default() }
    }

    pub fn is_closed(&self) -> bool {
        self.closed.is_some()
    }

    /// Starts after the ring of `members`, or after a `failed` attempt to replace it.
    pub fn begin(&mut self, members: &[NodeId], ring_seq: u64, failed: bool, closed: bool, env: &Env) {
        match failed && !self.is_closed() {
            true => self.open.restart(env.now),
            false => self.open.begin(env.me, members, env.now),
        }
        (self.closed, self.ring_seq, self.began) = (closed.then(Closed::default), ring_seq, env.now);
        self.ended.clear();
        self.broadcast_at = None;
        self.stop();
        self.join.set(env.now.after(env.config.join));
        self.consensus.set(env.now.after(env.config.consensus));
    }

    /// Sends the first join, at once or after `send_join`.
    pub fn announce(&mut self, supervisor: &mut Supervisor, call: &mut Call<'_>) {
        let env = call.env;
        self.update(supervisor, call);
        match self.jitter.below(env.config.send_join) {
            Span(0) => self.send_join(supervisor, call),
            delay => self.join.set(env.now.after(delay)),
        }
    }

    pub fn stop(&mut self) {
        (self.join, self.consensus) = (Timer::default(), Timer::default());
    }

    /// Ends the gather for good. Returns the live nodes outside `members`, each with the members that it conflicts with.
    pub fn finish(&mut self, members: &[NodeId]) -> Vec<(NodeId, Vec<NodeId>)> {
        self.closed = None;
        std::mem::take(&mut self.open).outside(members)
    }

    fn nodes(&self) -> u64 {
        self.closed.as_ref().map_or(self.open.known_nodes(), |closed| closed.proposal.len()) as u64
    }

    fn all_to_all(&self, env: &Env) -> Span {
        Span(if self.is_closed() { 0 } else { env.join_round().0 })
    }

    pub fn join_interval(&self, env: &Env) -> Span {
        let interval = self.all_to_all(env).0.max(env.config.join.0 * (self.nodes() / NODES_PER_INTERVAL));
        Span(interval.min(env.config.consensus.0 / JOINS_MIN).max(env.config.join.0))
    }

    /// Recomputes the proposal; true if a join must be sent.
    fn update(&mut self, supervisor: &mut Supervisor, call: &mut Call<'_>) -> bool {
        let (env, grace) = (call.env, Span(JOINS_MISSED * self.join_interval(call.env).0));
        let Some(closed) = &mut self.closed else {
            for from in supervisor.ended().into_iter().filter(|node| self.ended.insert(*node)) {
                let leave = Join { from, leaves: true, proc: Vec::new(), failed: vec![from], ring_seq: 0 };
                self.open.on_join(&leave, None, env.now);
            }
            return self.open.review(env.now, grace);
        };
        let proposal = supervisor.proposal(env.me);
        let is_new = proposal != closed.proposal;
        if is_new {
            closed.joins.retain(|node, _| proposal.binary_search(node).is_ok());
            closed.agreeing =
                closed.joins.iter().filter(|(_, theirs)| **theirs == proposal).map(|(node, _)| *node).collect();
            (closed.proposal, closed.permitted) = (proposal, false);
        }
        let was_permitted = closed.permitted;
        closed.permitted = was_permitted || supervisor.permit(&closed.proposal, call).is_some();
        closed.permitted && !was_permitted
    }

    /// Recomputes the proposal, and announces a change. Returns whether to check for consensus.
    pub fn review(&mut self, supervisor: &mut Supervisor, call: &mut Call<'_>) -> bool {
        let (env, nodes) = (call.env, self.nodes());
        // Without a gap, each peer's first join would trigger one to all. A round of joins takes quadratic time.
        let round = (JOIN_COST.0 * nodes * (nodes / 2).max(1)).max(self.all_to_all(env).0);
        let gap = Span(round.min(self.join_interval(env).0 / 4));
        let earliest = self.join_sent.after(gap);
        if self.open.has_many_conflicts() {
            // The join timer reviews everything that has arrived by then at once.
            self.join.set(earliest.max(env.now));
            return false;
        }
        match self.update(supervisor, call) {
            true if earliest <= env.now => self.send_join(supervisor, call),
            true => self.join.set(earliest),
            false => {}
        }
        true
    }

    fn send_join(&mut self, supervisor: &mut Supervisor, call: &mut Call<'_>) {
        let Env { me, now, has_peers, .. } = *call.env;
        let interval = self.join_interval(call.env);
        self.join.set(now.after(interval));
        let (join, hearing) = match &self.closed {
            None => self.open.join_message(self.ring_seq),
            Some(Closed { permitted: false, .. }) => return,
            Some(Closed { proposal, .. }) => (
                Join { from: me, leaves: false, proc: proposal.clone(), failed: Vec::new(), ring_seq: self.ring_seq },
                Hearing { hears: proposal.clone(), misses: Vec::new() },
            ),
        };
        self.join_sent = now;
        if has_peers {
            let size = supervisor.padding(join.proc.len(), call);
            let frame = encode(&join, &hearing, supervisor.mark(now), size);
            match self.audience(supervisor, call.env) {
                Some(nodes) => nodes.into_iter().for_each(|node| send(call.outputs, node, frame.clone())),
                None => {
                    self.broadcast_at = Some(now);
                    send(call.outputs, ALL, frame);
                }
            }
            self.join.hasten(self.broadcast_at.filter(|_| !self.is_closed()).unwrap_or(now).after(interval));
        }
    }

    /// The nodes that get this node's join; `None` for all.
    fn audience(&mut self, supervisor: &Supervisor, env: &Env) -> Option<BTreeSet<NodeId>> {
        let Some(Closed { proposal, .. }) = &self.closed else {
            let is_repeat = self.broadcast_at.is_none_or(|at| env.now.since(at) >= self.join_interval(env));
            let is_large = env.nodes > LARGE_RING && supervisor.mark(env.now).is_some() && self.is_marked();
            return self
                .open
                .take_audience()
                .filter(|_| is_large && !is_repeat && env.data_path != DataPath::Multicast);
        };
        // The representative's join starts the gather, and the first host's invites the guests of a merge.
        // A member that hears neither learns of it from its predecessor.
        let first = *proposal.first().filter(|first| **first != env.me)?;
        let is_late = env.now.since(self.began) >= env.gather_patience();
        (!is_late && supervisor.first_host(proposal) != Some(env.me))
            .then(|| [first, successor(proposal, env.me)].into())
    }

    /// Records whether a node's join had a mark.
    pub fn on_mark(&mut self, node: NodeId, is_marked: bool) {
        if is_marked {
            self.unmarked.remove(&node);
        } else if self.unmarked.len() < NODES_MAX {
            self.unmarked.insert(node);
        }
    }

    /// Whether no proposed member has sent a join without a mark. Once all agree, all read a compact commit token.
    pub fn is_marked(&self) -> bool {
        let is_proposed = |node: &NodeId| self.proposed().binary_search(node).is_ok();
        self.is_closed() || self.unmarked.len() < NODES_MAX && !self.unmarked.iter().any(is_proposed)
    }

    /// Records a member's or guest's closed join.
    pub fn on_closed_join(&mut self, join: Join) {
        let Some(closed) = &mut self.closed else { return };
        match join.proc == closed.proposal {
            true => closed.agreeing.insert(join.from),
            false => closed.agreeing.remove(&join.from),
        };
        closed.joins.insert(join.from, join.proc);
    }

    /// The proposed members, sorted.
    pub fn proposed(&self) -> &[NodeId] {
        self.closed.as_ref().map_or_else(|| self.open.proposed(), |closed| &closed.proposal)
    }

    /// Whether all proposed members agree.
    pub fn has_consensus(&mut self, env: &Env) -> bool {
        let agreed = match &self.closed {
            Some(closed) => closed.proposal.iter().all(|node| *node == env.me || closed.agreeing.contains(node)),
            None => self.open.has_consensus(),
        };
        agreed || !env.rules.on(Mutation::Consensus)
    }

    /// The proposed members that have not agreed yet.
    pub fn awaited(&self, me: NodeId) -> Vec<NodeId> {
        let Some(closed) = &self.closed else { return self.open.awaited() };
        closed.proposal.iter().copied().filter(|node| *node != me && !closed.agreeing.contains(node)).collect()
    }

    pub fn next_timer(&self) -> Timer {
        self.join.min(self.consensus)
    }

    /// Repeats the join if its timer expires at `due`.
    pub fn poll_join(&mut self, due: Instant, supervisor: &mut Supervisor, call: &mut Call<'_>) -> bool {
        let expired = self.join.expire(due);
        if expired {
            self.update(supervisor, call);
            self.send_join(supervisor, call);
        }
        expired
    }

    /// Marks nodes failed if the consensus timer of an open gather expires at `due`.
    pub fn poll_consensus(&mut self, due: Instant, env: &Env) -> bool {
        let (now, config) = (env.now, &env.config);
        if !self.consensus.expire(due) {
            return false;
        }
        if self.is_closed() {
            self.consensus.set(now.after(config.consensus));
        } else {
            self.open.expire(now, config.consensus);
            self.consensus.set(self.open.deadline(config.consensus).max(now.after(config.join)));
        }
        true
    }

    /// Asserts the invariants.
    pub fn check(&self, gathering: bool) {
        assert!([self.join, self.consensus].iter().all(|timer| timer.is_running() == gathering));
        if gathering {
            self.open.check();
        }
    }
}

/// A join with the trailers that only evensong reads. Zeros before the mark pad it to `size`.
fn encode(join: &Join, hearing: &Hearing, mark: Option<Mark>, size: usize) -> Bytes {
    let mut frame = Vec::new();
    join.encode(Order::NATIVE, &mut frame);
    hearing.encode(&join.proc, &mut frame);
    frame.resize(frame.len().max(size.saturating_sub(Mark::SIZE)), 0);
    mark.inspect(|mark| mark.encode(&mut frame));
    frame.into()
}

/// Sends a join without trailers to all nodes.
pub fn broadcast_join(join: &Join, outputs: &mut Outputs) {
    let mut frame = Vec::new();
    join.encode(Order::NATIVE, &mut frame);
    send(outputs, ALL, Bytes::from(frame));
}
