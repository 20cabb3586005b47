//! The gather state: which ring this node proposes in its joins, and when that ring may be formed.
//!
//! [`Gather::enter`] takes four steps. Whenever a join, a status or a timer may have changed their result,
//! [`Gather::review`] repeats the last three.
//!
//! 1. **End the ring.** That can abort a merge, and so changes what is proposed.
//! 2. **Propose.** A closed gather proposes the members that are not rejected, or a merge. It asks for a `Permit`,
//!    which states that the ring breaks none of this node's promises.
//! 3. **Send the join.** A closed join is this node's agreement, so it leaves only with the permit.
//! 4. **Check for consensus.** Once all proposed members have sent the same join, the representative creates the commit
//!    token.
//!
//! A *classic* gather instead finds its members from the joins, as corosync does, and asks for the permit in step 4.

use evensong_proto::ids::NodeId;

use super::commit::Commit;
use super::joins;
use crate::debug::GatherReason;
use crate::marks::{HardState, Marks};
use crate::ring::env::Call;
use crate::ring::membership::decisions::reprieve;
use crate::ring::membership::decisions::rescue::Occasion;
use crate::ring::membership::fast::{Context, FastMembership, Merging, Removal};
use crate::ring::membership::journal::Journal;
use crate::ring::membership::lease::Permit;
use crate::ring::membership::situation::Situation;
use crate::ring::membership::totem::state::{Demand, State, Transition};
use crate::ring::membership::totem::Totem;
use crate::ring::mutation::Mutation;
use crate::time::Instant;
use crate::wire::commit::CommitToken;

/// The parts that a gather uses, borrowed for one input.
pub struct Gather<'a> {
    pub call: Call<'a>,
    pub totem: &'a mut Totem,
    pub fast: &'a mut FastMembership,
    pub journal: &'a mut Journal,
    pub marks: &'a mut Marks,
}

/// The ways into gather.
impl Gather<'_> {
    /// Carries out a demand of fast membership.
    pub fn on_demand(&mut self, demand: Demand) -> Option<Transition> {
        let ends_ring = self.totem.is_operational() && matches!(demand, Demand::Gather(_) | Demand::Resign);
        if ends_ring && self.situation().watched().has_failed(self.totem.members()) {
            self.journal.on_token_lost(self.totem.state());
        }

        match demand {
            Demand::Gather(_) | Demand::Review if self.totem.is_gathering() => self.review(),
            Demand::Review => None,
            Demand::Gather(reason) => Some(self.enter(reason)),
            Demand::Refuse => self.refuse(),
            Demand::Resign => Some(self.resign()),
        }
    }

    /// Ends the ring, or the attempt to form one, and proposes the next. The head of this file explains the steps.
    pub fn enter(&mut self, reason: GatherReason) -> Transition {
        self.end_ring(reason);
        self.announce()
    }

    /// Steps 2 to 4 of a gather that has just begun.
    pub fn announce(&mut self) -> Transition {
        let has_new_permit = self.propose();
        if has_new_permit || !self.totem.round().is_closed() {
            self.send_changed_join();
        }
        self.check_consensus().unwrap_or(Transition::Gather)
    }

    /// Steps 2 to 4 of a running gather. The join is sent only if the proposal has just got its permit.
    pub fn review(&mut self) -> Option<Transition> {
        let has_new_permit = self.propose();
        if has_new_permit {
            self.send_changed_join();
        }
        self.check_consensus()
    }

    /// Steps 2 to 4 when the join timer has expired.
    pub fn repeat_join(&mut self) -> Option<Transition> {
        self.propose();
        self.send_join();
        self.check_consensus()
    }

    /// Rejects all members, and forms a ring of one.
    pub fn resign(&mut self) -> Transition {
        let me = self.call.env.me;
        self.removal().resign();
        if !self.totem.is_closed() {
            joins::send_resignation(self.totem, me, self.call.outputs);
            self.totem.fail_all_others(me);
        }
        self.enter(GatherReason::Resignation)
    }

    /// Rejects the members that have not agreed in a closed gather.
    fn refuse(&mut self) -> Option<Transition> {
        let mut refused = Vec::new();
        if self.totem.is_closed() {
            refused.extend(self.totem.round().awaited(self.call.env.me));
        }
        let demand = self.removal().omit(&refused)?;
        self.on_demand(demand)
    }
}

/// The steps.
impl Gather<'_> {
    /// Step 1: moves Totem to gather. The journal and the paths come first, because they depend on the old state.
    pub fn end_ring(&mut self, reason: GatherReason) {
        let env = self.call.env;
        let lagging = self.call.stalled;
        self.journal.on_gather(reason, lagging, self.fast.situation(self.totem), env, self.call.outputs);
        self.fast.suspect_paths(lagging, self.totem, env);
        if lagging.is_some() {
            self.totem.on_lagging_member(env);
        }

        let before = self.totem.enter_gather(env);
        self.marks.enter_if(HardState::Gather, !matches!(before, State::Idle | State::Gather));
        let context = Context::new(self.totem, self.journal.explained(), self.marks, &mut self.call);
        self.fast.on_gather(&before, context);
    }

    /// Step 2: recomputes the proposal of a closed gather. Returns whether this call has obtained a permit for it.
    fn propose(&mut self) -> bool {
        let env = self.call.env;
        let members = self.situation().proposal(env.me);
        self.totem.round_mut().propose(&members);
        self.journal.explained().explain_proposal(self.totem.round(), env, self.call.outputs);
        if !self.totem.round().needs_permit() {
            return false;
        }

        let permit = self.permit_or_wait(&members);
        if permit.is_none() {
            return false;
        }
        self.totem.round_mut().on_permit(env.now);
        true
    }

    /// Requests the permit for a ring of these sorted members. During a reprieve, only a merged ring gets one. If
    /// promises to other nodes forbid the ring, this node stops renewing them by rejecting the members that the ring
    /// lacks, and tries again when the promises have expired.
    fn permit_or_wait(&mut self, members: &[NodeId]) -> Option<Permit> {
        let env = self.call.env;
        let situation = self.situation();
        if situation.admission.merge().is_none() {
            if let Some(reprieve) = reprieve::running(situation, env.me, env.now) {
                self.await_permit(members, reprieve.awaited, reprieve.until);
                return None;
            }
        }

        match situation.ask_permit(members, env) {
            Ok(permit) => Some(permit),
            Err(permitted_from) => {
                self.await_permit(members, Vec::new(), permitted_from);
                // The demand for a gather is dropped, because this node is already in one.
                self.removal().keep_only(members);
                None
            }
        }
    }

    /// A ring of these `members` waits for the return of the `awaited` nodes or, if there are none, for promises.
    fn await_permit(&mut self, members: &[NodeId], awaited: Vec<NodeId>, until: Instant) {
        self.totem.await_permit(until);
        self.journal.explained().explain_wait(members, awaited, until, self.call.env, self.call.outputs);
    }

    /// Step 3: sends this node's join after it has changed, either at once or when the join timer expires.
    fn send_changed_join(&mut self) {
        let is_due = self.totem.round_mut().schedule_change(self.call.env);
        if is_due {
            self.send_join();
        }
    }

    /// Sends this node's join, unless it lacks its permit, and schedules its repetition.
    fn send_join(&mut self) {
        let env = self.call.env;
        let peers = self.situation().peers;
        let round_trip_to = |node: NodeId| peers[node].contact.current_round_trip(Instant(0), env.now);
        let longest_round_trip = self.totem.round().proposed().into_iter().map(round_trip_to).max().unwrap_or_default();

        let Some(lists) = self.totem.round_mut().take_join(longest_round_trip, env) else { return };
        if env.has_peers {
            joins::send_join(self.fast.situation(self.totem), lists, env, self.call.outputs);
        }
    }

    /// Step 4: on consensus, the representative creates the commit token. A ring of one is installed at once instead.
    pub fn check_consensus(&mut self) -> Option<Transition> {
        let env = self.call.env;
        let have_all_agreed = self.totem.round().awaited(env.me).next().is_none();
        if !have_all_agreed && env.rules.on(Mutation::Consensus) {
            return None;
        }

        // This node may have made further promises since step 2, so it asks again.
        let members = self.totem.round().proposed();
        let permit = self.permit_or_wait(&members)?;
        self.fast.on_consensus();
        if members.first() != Some(&env.me) {
            return None;
        }

        // A ring that is about to lose its majority gets a last try to replace the lost votes.
        let rescue = self.merging().rescue(Occasion::Consensus);
        if rescue.is_some() {
            return self.review();
        }
        if members.len() == 1 {
            return Some(self.commit().install_singleton(permit));
        }
        let token = CommitToken::new(self.totem.next_ring(env.me), members, self.totem.round().is_closed());
        self.commit_to(token, permit)
    }

    /// Handles the representative's commit `token` for the proposed ring. Each member needs a permit of its own.
    pub fn on_commit_token(&mut self, token: CommitToken) -> Option<Transition> {
        let permit = self.permit_or_wait(&token.addrs)?;
        self.commit_to(token, permit)
    }

    /// Leaves gather, unless the token is not meant for this node yet, or the last ring still waits for delivery.
    fn commit_to(&mut self, token: CommitToken, permit: Permit) -> Option<Transition> {
        let is_own_turn = token.addrs.get(token.memb_index as usize) == Some(&self.call.env.me);
        if !is_own_turn || self.call.installing {
            return None;
        }
        let entry = self.call.entry;
        Some(self.commit().enter(token, permit, entry))
    }
}

/// Lending the parts.
impl Gather<'_> {
    fn situation(&self) -> Situation<'_> {
        self.fast.situation(self.totem)
    }

    fn removal(&mut self) -> Removal<'_> {
        self.fast.removal(Context::new(self.totem, self.journal.explained(), self.marks, &mut self.call))
    }

    fn merging(&mut self) -> Merging<'_> {
        self.fast.merging(Context::new(self.totem, self.journal.explained(), self.marks, &mut self.call))
    }

    fn commit(&mut self) -> Commit<'_> {
        let Gather { call, totem, fast, journal, marks } = self;
        Commit { env: call.env, outputs: call.outputs, totem, fast, journal, marks }
    }
}
