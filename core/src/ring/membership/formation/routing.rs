//! Passes Totem's membership frames to the step that they belong to: joins, commit tokens, and signs of other rings.
//!
//! `decisions::routes` decides what each frame means.

use evensong_proto::ids::{NodeId, RingId};

use super::commit::Commit;
use super::gather::Gather;
use crate::debug::GatherReason;
use crate::marks::Marks;
use crate::ring::env::Call;
use crate::ring::membership::decisions::routes::{self, Approach, CommitRoute, JoinRoute};
use crate::ring::membership::fast::{Context, FastMembership, Merging, Removal};
use crate::ring::membership::journal::Journal;
use crate::ring::membership::situation::Situation;
use crate::ring::membership::totem::lists::Lists;
use crate::ring::membership::totem::state::{Demand, Transition};
use crate::ring::membership::totem::{JoinEffect, Totem};
use crate::ring::number;
use crate::wire::commit::CommitToken;
use crate::wire::join::Join;
use crate::wire::status::Mark;

/// The parts that the handling of a frame uses, borrowed for its duration.
pub struct Routing<'a> {
    pub call: Call<'a>,
    pub totem: &'a mut Totem,
    pub fast: &'a mut FastMembership,
    pub journal: &'a mut Journal,
    pub marks: &'a mut Marks,
}

/// Joins.
impl Routing<'_> {
    /// Handles a join or leave message. `mark` is the trailer of a sender with fast membership.
    pub fn on_join(&mut self, join: &Join, mark: Option<Mark>) -> Option<Transition> {
        let is_valid = join.from != NodeId(0) && join.ring_seq <= number::MAX;
        if !is_valid || join.from == self.call.env.me {
            return None;
        }
        if join.leaves {
            return self.on_leave(join, mark);
        }
        // A join that is read right after a pause may be old.
        if self.call.resumed {
            return None;
        }
        self.route_join(join, mark)
    }

    /// A leave message rejects its sender. A classic gather also needs its lists, like those of any other join.
    fn on_leave(&mut self, join: &Join, mark: Option<Mark>) -> Option<Transition> {
        if join.ring_seq >= self.totem.installed().seq && self.totem.members().contains(&join.from) {
            self.journal.on_leave(join.from, self.call.outputs);
        }
        let demand = self.removal().on_leave(join);
        if self.totem.is_closed() {
            // Even without a rejection, the end of a promise may have permitted the proposed ring.
            return self.gather().on_demand(demand.unwrap_or(Demand::Review));
        }

        // A message that is read right after a pause may be old, but not if it has just removed a member.
        let has_removed_member = demand.is_some();
        if self.call.resumed && !has_removed_member {
            return None;
        }
        self.route_join(join, mark)
    }

    fn route_join(&mut self, join: &Join, mark: Option<Mark>) -> Option<Transition> {
        let env = self.call.env;
        self.totem.follow_ring_seq(join.ring_seq);
        if !self.totem.is_leased() {
            return self.on_classic_join(join);
        }

        self.fast.on_mark(join.from, mark, env.now);
        match routes::of_join(self.situation(), join, mark, env) {
            JoinRoute::Closed(mark) => {
                self.follow_proposal(join, mark);
                self.on_closed_join(join, mark)
            }
            JoinRoute::Invitation(mark) => {
                // The members of this node's own ring that are not invited stay behind.
                self.removal().keep_only(&join.proc);
                self.merging().follow(join);
                self.on_closed_join(join, mark)
            }
            JoinRoute::Classic => self.on_classic_join(join),
            JoinRoute::Poll => {
                self.merging().probe(join.from);
                None
            }
            JoinRoute::Ignore => None,
        }
    }

    /// Adapts this node's choice of members to the closed join of a member or guest.
    fn follow_proposal(&mut self, join: &Join, mark: Mark) {
        self.merging().on_proposal(join, mark);

        // If the sender has abandoned the newest leased ring without ever receiving its regular token, no node has
        // installed that ring, because that token must visit every member first. Fall back to the members of the
        // installed one.
        if !self.totem.is_operational() && mark.ring_seq < self.situation().confirmed().seq {
            let installed = self.totem.members().to_vec();
            self.removal().keep_only(&installed);
        }
    }

    /// Counts a closed join towards consensus. Outside gather, it first ends the ring.
    fn on_closed_join(&mut self, join: &Join, mark: Mark) -> Option<Transition> {
        let lists = Lists::new(&join.proc, &[]);
        if self.totem.is_gathering() {
            self.totem.round_mut().count(join.from, lists);
            return self.gather().review();
        }
        if !routes::interrupts(self.totem, join) {
            return None;
        }

        let was_committed = self.totem.state().committed().is_some();
        let begins_merge = self.totem.is_operational() && self.situation().admission.merge().is_some();
        let reason = if begins_merge { GatherReason::Merge } else { GatherReason::Join(join.from) };
        self.gather().end_ring(reason);
        // Entering gather has ended any merge of the abandoned commit. This join may begin the next merge, so it is
        // handled again. Its sender may never repeat it, because that node can still have this node's agreement to the
        // same ring.
        if was_committed {
            self.follow_proposal(join, mark);
        }
        self.totem.round_mut().count(join.from, lists);
        Some(self.gather().announce())
    }

    /// Merges the lists of a classic join into this node's. The join is counted only after a restart of the gather,
    /// because a restart forgets all earlier joins.
    fn on_classic_join(&mut self, join: &Join) -> Option<Transition> {
        if !routes::accepts_classic_join(self.totem, join, &self.call) {
            return None;
        }
        let lists = Lists::new(&join.proc, &join.failed);
        let effect = self.totem.merge_classic_join(join.from, &lists, self.call.env);
        if effect != JoinEffect::Counts {
            let reason = if join.leaves { GatherReason::Leave(join.from) } else { GatherReason::Join(join.from) };
            self.gather().end_ring(reason);
        }

        self.totem.round_mut().count(join.from, lists);
        match effect {
            JoinEffect::Restarts => Some(self.gather().announce()),
            JoinEffect::Counts | JoinEffect::RestartsSilently => self.gather().check_consensus(),
        }
    }
}

/// The commit token.
impl Routing<'_> {
    pub fn on_commit_token(&mut self, token: CommitToken) -> Option<Transition> {
        let own_index = token.addrs.iter().position(|node| *node == self.call.env.me)?;
        let is_sorted = token.addrs.is_sorted_by(|one, next| one < next);
        let has_valid_members = is_sorted && token.addrs.len() >= 2 && token.addrs[0] == token.ring.rep;
        if !has_valid_members || token.ring.seq > number::MAX {
            return None;
        }
        // As with joins, a forged token must not exhaust the sequence numbers.
        if !self.totem.is_plausible(token.ring.seq) {
            self.totem.follow_ring_seq(token.ring.seq);
            return None;
        }

        match routes::of_commit_token(self.totem, &token, own_index, &self.call)? {
            CommitRoute::Commit => self.gather().on_commit_token(token),
            CommitRoute::Recover => {
                let entry = self.call.entry;
                Some(self.commit().enter_recovery(token, entry))
            }
            CommitRoute::CreateToken => {
                self.totem.on_token_created();
                Some(Transition::CreateToken)
            }
            CommitRoute::Abandon => Some(self.gather().enter(GatherReason::NewCommitToken)),
        }
    }
}

/// Signs of other rings.
impl Routing<'_> {
    /// Handles a multicast of another `ring`. A leased ring only polls the sender: if that is a classic daemon, it will
    /// react to this node's own traffic with a join.
    pub fn on_foreign_frame(&mut self, from: NodeId, ring: RingId) -> Option<Transition> {
        if self.totem.is_operational() || self.totem.is_gathering() {
            self.journal.on_foreign_frame();
        }
        if routes::is_stale(self.totem, from, ring, self.call.env) {
            return None;
        }
        self.on_foreign_node(from, Approach::Poll)
    }

    pub fn on_merge_detect(&mut self, from: NodeId, ring: RingId, mark: Option<Mark>) -> Option<Transition> {
        let env = self.call.env;
        if ring == self.totem.ring() || from == env.me || routes::is_stale(self.totem, from, ring, env) {
            return None;
        }
        self.fast.on_mark(from, mark, env.now);
        let approach = routes::of_merge_detect(self.situation(), from, mark, env);
        self.on_foreign_node(from, approach)
    }

    /// Reacts to a node of another ring. A classic ring ignores the `approach`, and always adds the node to a
    /// classic gather.
    fn on_foreign_node(&mut self, node: NodeId, approach: Approach) -> Option<Transition> {
        if self.totem.is_leased() && approach == Approach::Poll {
            self.merging().probe(node);
            return None;
        }
        if !routes::may_gather(self.totem, &self.call) {
            return None;
        }
        let must_restart = self.totem.add_to_classic_gather(node, self.call.env.me);
        if !must_restart {
            return None;
        }
        Some(self.gather().enter(GatherReason::ForeignNode(node)))
    }
}

/// Lending the parts.
impl Routing<'_> {
    fn situation(&self) -> Situation<'_> {
        self.fast.situation(self.totem)
    }

    fn removal(&mut self) -> Removal<'_> {
        self.fast.removal(Context::new(self.totem, self.journal.explained(), self.marks, &mut self.call))
    }

    fn merging(&mut self) -> Merging<'_> {
        self.fast.merging(Context::new(self.totem, self.journal.explained(), self.marks, &mut self.call))
    }

    fn gather(&mut self) -> Gather<'_> {
        let Routing { call, totem, fast, journal, marks } = self;
        Gather { call: call.reborrow(), totem, fast, journal, marks }
    }

    fn commit(&mut self) -> Commit<'_> {
        let Routing { call, totem, fast, journal, marks } = self;
        Commit { env: call.env, outputs: call.outputs, totem, fast, journal, marks }
    }
}
