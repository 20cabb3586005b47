//! Handles joins, merge-detects and the multicasts of other rings, and decides which kind of gather they start.
//!
//! Nodes with fast membership append a `Mark` to their joins and merge-detects, and form rings in a *closed* gather
//! whose members are decided beforehand. They fall back to corosync's *classic* gather only when they meet a daemon
//! without fast membership, or a node that has met one and waits for them. The frames of any other foreign node
//! merely start the exchange of status frames that leads to its admission. `membership` defines the other terms.

use bytes::Bytes;
use evensong_proto::cursor::Order;
use evensong_proto::ids::{NodeId, RingId};

use super::lists::{Lists, News};
use super::state::{Demand, State, Transition};
use crate::ring::env::{send, Call, Env, ALL};
use crate::ring::membership::cause::Cause;
use crate::ring::membership::lease::Member;
use crate::ring::membership::statuses::Probe;
use crate::ring::membership::Membership;
use crate::ring::mutation::Mutation;
use crate::ring::number;
use crate::wire::frame;
use crate::wire::join::Join;
use crate::wire::status::{flag, Mark};

/// The relation of a join's sender to this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Sender {
    /// A member whose join was sent on the last ring known to have formed, or on a later one.
    Member,
    /// A member that this node has rejected, or whose join is from an older ring.
    Outdated,
    /// Part of the merged ring that is being formed.
    Guest,
    /// A node with a member's id that has restarted or moved to a later ring. Its status frames will confirm that.
    Former,
    Foreign,
}

/// How a leased ring treats a node of another ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Approach {
    /// The node is polled for its status, which may lead to its admission.
    Poll,
    /// The node lacks fast membership, and is added to a classic gather.
    ClassicGather,
}

impl Membership {
    /// The trailer of this node's joins and merge-detects; `None` unless its ring is leased.
    pub(in crate::ring) fn mark(&self) -> Option<Mark> {
        let flags = match &self.admission.merge {
            _ if !self.is_closed() || self.state != State::Gather => 0,
            Some(merge) if self.extends_quorum(&merge.members) => flag::CLOSED | flag::MERGES | flag::EXTENDS_QUORUM,
            Some(_) => flag::CLOSED | flag::MERGES,
            None => flag::CLOSED,
        };
        let mark = Mark { flags, incarnation: self.exchange.incarnation, ring_seq: self.confirmed().seq };
        self.negotiation.is_leased.then_some(mark)
    }

    /// Handles a join or leave message.
    pub fn on_join(&mut self, frame: &[u8], order: Order, call: &mut Call<'_>) -> Option<Transition> {
        let me = call.env.me;
        let Ok(join) = Join::decode(frame, order) else {
            self.counters.bad_frames += 1;
            return None;
        };
        if join.from == me || join.from == NodeId(0) || join.ring_seq > number::MAX {
            return None;
        }
        if join.leaves && join.ring_seq >= self.installed.seq && self.members.contains(&join.from) {
            call.outputs.push_back(self.leaves.record(join.from).into());
        }
        let mark = frame.get(join.size()..).and_then(Mark::decode);
        let demand = join.leaves.then(|| self.on_leave(&join, call)).flatten();
        if join.leaves && self.is_closed() {
            return self.on_demand(demand?, call);
        }
        // A join that is read right after a pause may be old. Ignore it, unless it is a leave message that has just
        // removed a member.
        if call.resumed && demand != Some(Demand::Gather) {
            return None;
        }
        self.ring_seq_max = number::follow(self.ring_seq_max, join.ring_seq);
        match self.negotiation.is_leased {
            true => self.route_join(join, mark, call),
            false => self.on_classic_join(join, call),
        }
    }

    /// Handles a leave message. One from an earlier run of the sender's daemon has a lower ring sequence number, and is
    /// ignored.
    fn on_leave(&mut self, join: &Join, call: &mut Call<'_>) -> Option<Demand> {
        self.monitor.leases.on_leave(join.from, join.ring_seq);
        if join.ring_seq >= self.monitor.leases.ring.seq {
            self.monitor.reject(join.from, Cause::Left, call.env.now, call.outputs);
        }
        self.handle_rejections(call).or(Some(Demand::Review))
    }

    fn sender(&self, join: &Join, mark: Option<Mark>) -> Sender {
        // Whether the sender is the same incarnation of the member's daemon, and has not moved to a later ring.
        let is_current = |member: &Member| {
            mark.is_none_or(|it| it.incarnation == member.incarnation && it.ring_seq <= self.ring.seq)
        };
        match self.monitor.leases.get(join.from).filter(|member| !member.released) {
            Some(member) if !is_current(member) => Sender::Former,
            Some(member) if member.rejected.is_none() && join.ring_seq >= self.confirmed().seq => Sender::Member,
            Some(_) => Sender::Outdated,
            None if self.admission.is_merging(join.from) => Sender::Guest,
            None => Sender::Foreign,
        }
    }

    /// Handles a join on a leased ring.
    fn route_join(&mut self, join: Join, mark: Option<Mark>, call: &mut Call<'_>) -> Option<Transition> {
        let (sender, closed) = (self.sender(&join, mark), mark.filter(|mark| mark.has(flag::CLOSED)));
        self.peers.on_mark(join.from, mark, call.env.now);
        if let Some(mark) = closed {
            if sender == Sender::Foreign && self.is_invited_by(&join, mark, call.env) {
                self.accept_invitation(&join, call);
                return self.on_closed_join(join, mark, call);
            }
        }
        match (sender, closed) {
            (Sender::Member | Sender::Outdated, _) | (_, None) if !self.is_closed() => self.on_classic_join(join, call),
            (Sender::Member, None) => self.on_classic_join(join, call),
            (Sender::Member | Sender::Guest, Some(mark)) => {
                self.on_proposal(&join, mark, call);
                self.on_closed_join(join, mark, call)
            }
            (Sender::Outdated | Sender::Guest, _) => None,
            // A node with fast membership that has met a classic daemon waits for every node in its lists, until its
            // consensus timeout marks them failed.
            (Sender::Foreign, None)
                if (mark.is_none() || join.proc.contains(&call.env.me)) && self.is_open(call.env) =>
            {
                self.on_classic_join(join, call)
            }
            _ => {
                mark.inspect(|_| self.probe(join.from, Probe::UnlessInContact, call));
                None
            }
        }
    }

    /// Whether a classic daemon outside the ring may start a gather.
    fn is_open(&self, env: &Env) -> bool {
        self.is_operational() || self.reprieve(env.me, env.now).is_some()
    }

    fn on_closed_join(&mut self, join: Join, mark: Mark, call: &mut Call<'_>) -> Option<Transition> {
        let lists = Lists::new(&join.proc, &[]);
        if self.state == State::Gather {
            self.round.count(join.from, lists);
            return self.review(call);
        }
        // A member that proposes a different ring will not accept the commit token, so the gather must start again.
        let is_new = join.ring_seq >= self.ring.seq || matches!(&self.state, State::Commit(it) if *it != join.proc);
        self.state.committed().is_none_or(|members| is_new && members.contains(&join.from)).then(|| {
            let was_committed = self.state.committed().is_some();
            self.shift_to_gather(call);
            // That has ended any merge of the abandoned commit. The join may begin the next one, and need not be
            // repeated: its sender can still have this node's agreement to the same ring.
            if was_committed {
                self.on_proposal(&join, mark, call);
            }
            self.round.count(join.from, lists);
            self.announce(call)
        })
    }

    fn on_classic_join(&mut self, join: Join, call: &mut Call<'_>) -> Option<Transition> {
        let (me, is_current) = (call.env.me, join.ring_seq >= self.ring.seq);
        // This is false only in the simulator, whose model of corosync reacts to more joins.
        let limits_restarts = call.env.rules.on(Mutation::CalmGather);
        let is_accepted = match &self.state {
            // Ignore a join that marks this node failed and whose sender is not among the proposed members. Merging the
            // lists of such a join would make this gather fail too, and two sets of nodes could keep excluding each
            // other in turn.
            State::Gather if join.failed.contains(&me) && limits_restarts => self.round.proposed().contains(&join.from),
            State::Gather => true,
            State::Commit(members) | State::Recovery { members, .. } => is_current && members.contains(&join.from),
            _ if join.failed.contains(&me) => false,
            _ if self.members.contains(&join.from) => is_current,
            // The leave message of a node outside the ring would only make the same ring form again.
            _ => !join.withdraws() && !self.is_settling(call),
        };
        if !is_accepted {
            return None;
        }
        let lists = Lists::new(&join.proc, &join.failed);
        if let State::Recovery { members, .. } = &self.state {
            // The members install a ring one after another, and each then drops its lists. If this node kept its own,
            // it would hand their failed marks to the next gather, whose ring could be interrupted in the same way.
            if limits_restarts && self.round.has_ended_at(&lists) {
                self.round.finish();
                self.round.open(members, me);
            }
        }
        let was_running = self.state == State::Gather && !self.round.is_closed();
        let news = self.round.open(&self.members, me).merge(join.from, &lists, me, &self.members);
        // Only a list that grows restarts the consensus timeout. Two nodes from different rings, with different failed
        // lists, would otherwise restart each other's timeout without end.
        let restarts = !was_running || news == News::Growth;
        if restarts || news == News::Disagreement && !limits_restarts {
            self.shift_to_gather(call);
        }
        self.round.count(join.from, lists);
        if restarts {
            return Some(self.announce(call));
        }
        self.check_consensus(call)
    }

    /// Whether to ignore foreign classic nodes for the moment: the ring is so new that other members may still be in
    /// recovery, it is a new ring of one (see `singleton_time`), or this node is backing off after a stall. Nothing is
    /// lost, because foreign nodes repeat their messages.
    fn is_settling(&self, call: &Call<'_>) -> bool {
        let is_young = self.members.len() == 1 || call.syncing && call.env.rules.on(Mutation::CalmGather);
        is_young && call.env.now < self.settles_by || call.env.now < self.backs_off_until
    }

    /// Handles a multicast of a ring for which [`Membership::accepts_frames`] is false. A leased ring only polls the
    /// sender: if that is a classic daemon, it will react to this node's own traffic with a join.
    pub fn on_foreign_frame(&mut self, from: NodeId, ring: RingId, call: &mut Call<'_>) -> Option<Transition> {
        self.counters.foreign += u64::from(self.is_operational() || self.state == State::Gather);
        (!self.is_stale(from, ring, call.env)).then(|| self.on_foreign_node(from, Approach::Poll, call))?
    }

    pub fn on_merge_detect(&mut self, frame: &[u8], order: Order, call: &mut Call<'_>) -> Option<Transition> {
        let Ok((from, ring)) = frame::decode_merge_detect(frame, order) else {
            self.counters.bad_frames += 1;
            return None;
        };
        if ring == self.ring || from == call.env.me || self.is_stale(from, ring, call.env) {
            return None;
        }
        let mark = frame.get(frame::MERGE_DETECT..).and_then(Mark::decode);
        self.peers.on_mark(from, mark, call.env.now);
        let may_open = !self.round.is_closed() || !self.watches(from) && self.is_open(call.env);
        let approach = if mark.is_none() && may_open { Approach::ClassicGather } else { Approach::Poll };
        self.on_foreign_node(from, approach, call)
    }

    /// Whether a member's frame was in flight when this ring formed. Such a frame sends corosync back into gather.
    fn is_stale(&self, from: NodeId, ring: RingId, env: &Env) -> bool {
        self.members.contains(&from) && ring.seq < self.ring.seq && env.rules.on(Mutation::CalmGather)
    }

    /// Reacts to a node of another ring. A classic ring ignores the `approach`, and always adds the node to a
    /// classic gather.
    fn on_foreign_node(&mut self, node: NodeId, approach: Approach, call: &mut Call<'_>) -> Option<Transition> {
        if self.negotiation.is_leased && approach == Approach::Poll {
            self.probe(node, Probe::UnlessInContact, call);
            return None;
        }
        let is_gathering = self.state == State::Gather;
        if !is_gathering && (!self.is_operational() || self.is_settling(call)) {
            return None;
        }
        let was_running = is_gathering && !self.round.is_closed();
        (self.round.open(&self.members, call.env.me).add(&[node]) || !was_running).then(|| self.enter_gather(call))
    }

    pub(in crate::ring) fn send_merge_detect(&mut self, call: &mut Call<'_>) {
        let (mut frame, mark) = (frame::merge_detect(call.env.me, self.ring), self.mark());
        mark.inspect(|mark| mark.encode(&mut frame));
        let frame = Bytes::from(frame);
        let absent = call.env.absent(&self.members);
        let is_found = |node: &NodeId| mark.is_some() && self.peers.is_in_contact(*node, call.env.now);
        if absent.as_ref().is_some_and(|absent| !absent.is_empty() && absent.iter().all(is_found)) {
            return;
        }
        match absent.filter(|absent| mark.is_some() && absent.len() < self.members.len()) {
            Some(absent) => absent.into_iter().for_each(|node| send(call.outputs, node, frame.clone())),
            None => send(call.outputs, ALL, frame),
        }
    }

    /// Starts or stops merge-detects. The representative sends them while the ring multicasts nothing else, unless
    /// every configured node is a member.
    pub fn set_idle(&mut self, idle: bool, env: &Env) {
        if !idle {
            self.merge_detect.stop();
        } else if self.ring.rep == env.me
            && self.is_operational()
            && !self.merge_detect.is_running()
            && env.listed.as_ref() != Some(&self.members)
        {
            self.merge_detect.set(env.now.after(env.merge_interval(self.members.len())));
        }
    }

    /// Starts merge-detects on a ring of one if other nodes are configured. On larger rings a visit of the token starts
    /// them, but a ring of one has no token.
    pub fn look_for_peers(&mut self, env: &Env) {
        if env.has_peers && self.is_singleton() {
            self.set_idle(true, env);
        }
    }
}
