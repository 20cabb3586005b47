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
use crate::debug::GatherReason;
use crate::ring::env::{send, Call, Env, ALL};
use crate::ring::membership::cause::Cause;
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
        if !self.negotiation.is_leased {
            return None;
        }

        let mut flags = 0;
        if self.is_closed() && self.state == State::Gather {
            flags |= flag::CLOSED;
            if let Some(merge) = &self.admission.merge {
                flags |= flag::MERGES;
                if self.extends_quorum(&merge.members) {
                    flags |= flag::EXTENDS_QUORUM;
                }
            }
        }
        Some(Mark { flags, incarnation: self.exchange.incarnation, ring_seq: self.confirmed().seq })
    }

    /// Handles a join or leave message.
    pub fn on_join(&mut self, frame: &[u8], order: Order, call: &mut Call<'_>) -> Option<Transition> {
        let Ok(join) = Join::decode(frame, order) else {
            self.counters.bad_frames += 1;
            return None;
        };
        let is_valid = join.from != NodeId(0) && join.ring_seq <= number::MAX;
        if !is_valid || join.from == call.env.me {
            return None;
        }
        let mark = frame.get(join.size()..).and_then(Mark::decode);

        let mut has_removed_member = false;
        if join.leaves {
            if join.ring_seq >= self.installed.seq && self.members.contains(&join.from) {
                let departure = self.leaves.record(join.from);
                call.outputs.push_back(departure.into());
            }
            let demand = self.on_leave(&join, call);
            if self.is_closed() {
                return self.on_demand(demand, call);
            }
            has_removed_member = matches!(demand, Demand::Gather(_));
        }

        // A join that is read right after a pause may be old. Ignore it, unless it is a leave message that has just
        // removed a member.
        if call.resumed && !has_removed_member {
            return None;
        }

        self.ring_seq_max = number::follow(self.ring_seq_max, join.ring_seq);
        if self.negotiation.is_leased {
            self.route_join(join, mark, call)
        } else {
            self.on_classic_join(join, call)
        }
    }

    /// Handles a leave message. One from an earlier run of the sender's daemon has a lower ring sequence number, and is
    /// ignored.
    fn on_leave(&mut self, join: &Join, call: &mut Call<'_>) -> Demand {
        self.monitor.leases.on_leave(join.from, join.ring_seq);
        if join.ring_seq >= self.monitor.leases.ring.seq {
            self.monitor.reject(join.from, Cause::Left, call.env.now, call.outputs);
        }
        self.handle_rejections(call).unwrap_or(Demand::Review)
    }

    fn sender(&self, join: &Join, mark: Option<Mark>) -> Sender {
        let watched = self.monitor.leases.get(join.from).filter(|member| !member.released);
        let Some(member) = watched else {
            return if self.admission.is_merging(join.from) { Sender::Guest } else { Sender::Foreign };
        };

        let has_restarted = mark.is_some_and(|mark| mark.incarnation != member.incarnation);
        let is_on_later_ring = mark.is_some_and(|mark| mark.ring_seq > self.ring.seq);
        if has_restarted || is_on_later_ring {
            Sender::Former
        } else if member.rejected.is_none() && join.ring_seq >= self.confirmed().seq {
            Sender::Member
        } else {
            Sender::Outdated
        }
    }

    /// Handles a join on a leased ring.
    fn route_join(&mut self, join: Join, mark: Option<Mark>, call: &mut Call<'_>) -> Option<Transition> {
        let sender = self.sender(&join, mark);
        let closed_mark = mark.filter(|mark| mark.has(flag::CLOSED));
        self.peers.on_mark(join.from, mark, call.env.now);

        if let Some(mark) = closed_mark {
            if sender == Sender::Foreign && self.is_invited_by(&join, mark, call.env) {
                self.accept_invitation(&join, call);
                return self.on_closed_join(join, mark, call);
            }
        }

        // A classic gather takes every join of a member, and the classic joins of all other nodes.
        let is_from_member = matches!(sender, Sender::Member | Sender::Outdated);
        if !self.is_closed() && (is_from_member || closed_mark.is_none()) {
            return self.on_classic_join(join, call);
        }

        match (sender, closed_mark) {
            (Sender::Member | Sender::Guest, Some(mark)) => {
                self.on_proposal(&join, mark, call);
                self.on_closed_join(join, mark, call)
            }
            (Sender::Member, None) => self.on_classic_join(join, call),
            (Sender::Guest, None) | (Sender::Outdated, _) => None,
            (Sender::Foreign, None) if self.opens_gather(&join, mark, call.env) => self.on_classic_join(join, call),
            (Sender::Foreign | Sender::Former, _) => {
                if mark.is_some() {
                    self.probe(join.from, Probe::UnlessInContact, call);
                }
                None
            }
        }
    }

    /// Whether the classic join of a foreign node makes this leased ring fall back to a classic gather.
    fn opens_gather(&self, join: &Join, mark: Option<Mark>, env: &Env) -> bool {
        let is_classic_daemon = mark.is_none();
        // A node with fast membership that has met a classic daemon waits for every node in its lists, until its
        // consensus timeout marks them failed.
        let needs_answer = is_classic_daemon || join.proc.contains(&env.me);
        needs_answer && self.is_open(env)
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
        let proposes_other_ring = matches!(&self.state, State::Commit(members) if *members != join.proc);
        let is_new = join.ring_seq >= self.ring.seq || proposes_other_ring;
        if let Some(members) = self.state.committed() {
            if !is_new || !members.contains(&join.from) {
                return None;
            }
        }

        let was_committed = self.state.committed().is_some();
        let begins_merge = self.is_operational() && self.admission.merge.is_some();
        let reason = if begins_merge { GatherReason::Merge } else { GatherReason::Join(join.from) };
        self.shift_to_gather(reason, call);
        // Entering gather has ended any merge of the abandoned commit. This join may begin the next merge, so it is
        // handled again. Its sender may never repeat it, because that node can still have this node's agreement to the
        // same ring.
        if was_committed {
            self.on_proposal(&join, mark, call);
        }
        self.round.count(join.from, lists);
        Some(self.announce(call))
    }

    fn on_classic_join(&mut self, join: Join, call: &mut Call<'_>) -> Option<Transition> {
        if !self.accepts_classic_join(&join, call) {
            return None;
        }
        let me = call.env.me;
        // This is false only in the simulator, whose model of corosync reacts to more joins.
        let limits_restarts = call.env.rules.on(Mutation::CalmGather);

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
        let own_lists = self.round.open(&self.members, me);
        let news = own_lists.merge(join.from, &lists, me, &self.members);

        // Only a list that grows restarts the consensus timeout. Two nodes from different rings, with different failed
        // lists, would otherwise restart each other's timeout without end.
        let restarts = !was_running || news == News::Growth;
        let restarts_like_corosync = news == News::Disagreement && !limits_restarts;
        if restarts || restarts_like_corosync {
            let reason = if join.leaves { GatherReason::Leave(join.from) } else { GatherReason::Join(join.from) };
            self.shift_to_gather(reason, call);
        }
        self.round.count(join.from, lists);
        if restarts {
            return Some(self.announce(call));
        }
        self.check_consensus(call)
    }

    fn accepts_classic_join(&self, join: &Join, call: &Call<'_>) -> bool {
        let is_current = join.ring_seq >= self.ring.seq;
        if let Some(members) = self.state.committed() {
            return is_current && members.contains(&join.from);
        }

        let marks_this_node = join.failed.contains(&call.env.me);
        if self.state == State::Gather {
            // Ignore a join that marks this node failed and whose sender is not among the proposed members. Merging the
            // lists of such a join would make this gather fail too, and two sets of nodes could keep excluding each
            // other in turn.
            if marks_this_node && call.env.rules.on(Mutation::CalmGather) {
                return self.round.proposed().contains(&join.from);
            }
            return true;
        }

        if marks_this_node {
            return false;
        }
        if self.members.contains(&join.from) {
            return is_current;
        }
        // The leave message of a node outside the ring would only make the same ring form again.
        !join.withdraws() && !self.is_settling(call)
    }

    /// Whether to ignore foreign classic nodes for the moment: the ring is so new that other members may still be in
    /// recovery, it is a new ring of one (see `singleton_time`), or this node is backing off after a stall. Nothing is
    /// lost, because foreign nodes repeat their messages.
    fn is_settling(&self, call: &Call<'_>) -> bool {
        let now = call.env.now;
        let others_may_be_recovering = call.syncing && call.env.rules.on(Mutation::CalmGather);
        let needs_to_settle = self.members.len() == 1 || others_may_be_recovering;
        let is_young = needs_to_settle && now < self.settles_by;
        let is_backing_off = now < self.backs_off_until;
        is_young || is_backing_off
    }

    /// Handles a multicast of a ring for which [`Membership::accepts_frames`] is false. A leased ring only polls the
    /// sender: if that is a classic daemon, it will react to this node's own traffic with a join.
    pub fn on_foreign_frame(&mut self, from: NodeId, ring: RingId, call: &mut Call<'_>) -> Option<Transition> {
        if self.is_operational() || self.state == State::Gather {
            self.counters.foreign += 1;
        }
        if self.is_stale(from, ring, call.env) {
            return None;
        }
        self.on_foreign_node(from, Approach::Poll, call)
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

        // A classic gather that is running takes any node. Only a foreign node may start one.
        let may_open = if self.round.is_closed() { !self.watches(from) && self.is_open(call.env) } else { true };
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
        let may_gather = is_gathering || (self.is_operational() && !self.is_settling(call));
        if !may_gather {
            return None;
        }

        let was_running = is_gathering && !self.round.is_closed();
        let lists = self.round.open(&self.members, call.env.me);
        let is_new_node = lists.add(&[node]);
        if was_running && !is_new_node {
            return None;
        }
        Some(self.enter_gather(GatherReason::ForeignNode(node), call))
    }

    pub(in crate::ring) fn send_merge_detect(&mut self, call: &mut Call<'_>) {
        let mut frame = frame::merge_detect(call.env.me, self.ring);
        let mark = self.mark();
        if let Some(mark) = mark {
            mark.encode(&mut frame);
        }
        let frame = Bytes::from(frame);

        // A leased ring that knows which nodes are absent can avoid the broadcast.
        let is_leased = mark.is_some();
        if let Some(absent) = call.env.absent(&self.members) {
            let is_in_contact = |node: &NodeId| self.peers.is_in_contact(*node, call.env.now);
            let has_found_all = is_leased && !absent.is_empty() && absent.iter().all(is_in_contact);
            if has_found_all {
                return;
            }
            if is_leased && absent.len() < self.members.len() {
                for node in absent {
                    send(call.outputs, node, frame.clone());
                }
                return;
            }
        }
        send(call.outputs, ALL, frame);
    }

    /// Starts or stops merge-detects. The representative sends them while the ring multicasts nothing else, unless
    /// every configured node is a member.
    pub fn set_idle(&mut self, idle: bool, env: &Env) {
        if !idle {
            self.merge_detect.stop();
            return;
        }
        let is_representative = self.ring.rep == env.me;
        if !is_representative || !self.is_operational() || self.merge_detect.is_running() {
            return;
        }
        let has_all_nodes = env.listed.as_ref() == Some(&self.members);
        if !has_all_nodes {
            let interval = env.merge_interval(self.members.len());
            self.merge_detect.set(env.now.after(interval));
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
