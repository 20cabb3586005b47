//! The gather state: which ring this node proposes in its joins, and when that ring may be formed.
//!
//! A *classic* gather finds the members from the joins, as corosync does. In a *closed* gather, this node proposes the
//! members that it has not rejected, plus the guests of a merge. In both kinds of gather, the proposed ring needs a
//! `Permit`, which states that the ring breaks none of this node's promises. `membership` defines these terms.

use bytes::Bytes;
use evensong_proto::cursor::Order;
use evensong_proto::ids::NodeId;

use super::state::{State, Transition};
use crate::debug::GatherReason;
use crate::marks::HardState;
use crate::ring::env::{send, successor, Call, Env, Outputs, ALL};
use crate::ring::membership::admission::rescue::Occasion;
use crate::ring::membership::cause::Cause;
use crate::ring::membership::lease::{Change, Permit};
use crate::ring::membership::Membership;
use crate::ring::mutation::Mutation;
use crate::time::Instant;
use crate::wire::commit::CommitToken;
use crate::wire::join::Join;
use crate::wire::status::Mark;

/// Why this node sends a join that lists itself as failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Withdrawal {
    /// The daemon stops. The join is its leave message, which also omits this node from the `proc` list.
    Leave,
    /// The daemon keeps running, and forms a ring of one.
    Resignation,
}

impl Membership {
    /// Enters gather, a closed one if possible, and sends the first join if it is due.
    pub(in crate::ring) fn enter_gather(&mut self, reason: GatherReason, call: &mut Call<'_>) -> Transition {
        self.shift_to_gather(reason, call);
        self.announce(call)
    }

    /// After entering gather, sends this node's join if it is due, and checks for consensus.
    pub(in crate::ring) fn announce(&mut self, call: &mut Call<'_>) -> Transition {
        let has_new_permit = self.propose(call);
        if has_new_permit || !self.round.is_closed() {
            self.send_changed_join(call);
        }
        self.check_consensus(call).unwrap_or(Transition::Gather)
    }

    /// Sends this node's join after it has changed, either at once or when the join timer expires.
    fn send_changed_join(&mut self, call: &mut Call<'_>) {
        let is_due = self.round.schedule_change(call.env);
        if is_due {
            self.send_join(call);
        }
    }

    /// Ends the ring, or the attempt to form one, and enters gather. A classic gather that is running starts again.
    pub(in crate::ring) fn shift_to_gather(&mut self, reason: GatherReason, call: &mut Call<'_>) {
        self.explain_gather(reason, call);
        let env = call.env;
        self.counters.gathered += 1;
        self.counters.consecutive_gathers += 1;

        if let Some(member) = call.stalled {
            self.on_lagging_member(member, env);
        }
        if let State::Commit(members) = &self.state {
            // The commit token may have been dropped for its size, so test the paths to these nodes with full-size
            // frames.
            if self.is_slow(env) {
                self.peers.suspect_paths(members);
            }
        }

        let before = std::mem::replace(&mut self.state, State::Gather);
        self.marks.enter_if(HardState::Gather, !matches!(before, State::Idle | State::Gather));
        if before.is_operational() {
            self.ended = env.now;
        }
        if !self.negotiation.is_leased {
            self.round.open(&self.members, env.me);
        }

        // A rescue may begin during the commit of another ring, and must outlast that. So a closed gather ends only a
        // merge to whose own ring this node had committed.
        let merge = self.admission.merge.as_ref();
        let had_committed_to_merge = merge.is_some_and(|merge| before.committed() == Some(&merge.members));
        if had_committed_to_merge || !self.is_closed() {
            self.abort_merge(env);
        }

        self.monitor.leases.abandon();
        self.negotiation.agreement = None;
        self.round.begin(env);
        self.merge_detect.stop();
    }

    /// Records that the ring ends while `member` receives the token but not the data.
    fn on_lagging_member(&mut self, member: NodeId, env: &Env) {
        self.lagging = Some(member);
        let suspects = if member == env.me { self.view().members.to_vec() } else { vec![member] };
        self.peers.suspect_paths(&suspects);

        if !self.negotiation.is_leased && env.rules.on(Mutation::CalmGather) {
            // A classic ring cannot test a path before a merge. Without a pause as long as corosync's membership
            // change, a path that drops large packets would break the ring several times as often as among corosync
            // nodes.
            self.backs_off_until = env.now + env.config.token + env.config.consensus;
        }
    }

    /// Whether the membership change has lasted a token timeout, plus the time that a large ring needs for its joins.
    pub(in crate::ring) fn is_slow(&self, env: &Env) -> bool {
        !self.is_operational() && env.now.since(self.ended) >= env.gather_timeout()
    }

    /// Rejects all members, and forms a ring of one.
    pub(in crate::ring) fn resign(&mut self, call: &mut Call<'_>) -> Transition {
        let me = call.env.me;
        self.reject_members(|_| true, Cause::Resigned, call);
        // A merge must not delay the ring of one, because installing that ring may be the only way to tell clients that
        // this node is cut off.
        self.abort_merge(call.env);
        self.admission.attempts.has_had_last_try = true;
        if !self.is_closed() {
            self.send_withdrawal(Withdrawal::Resignation, me, call.outputs);
            let lists = self.round.open(&self.members, me);
            let others = Vec::from_iter(lists.proposed().filter(|node| *node != me));
            lists.fail(&others);
        }
        self.enter_gather(GatherReason::Resignation, call)
    }

    /// Sends a join that lists this node as failed.
    pub(in crate::ring) fn send_withdrawal(&self, withdrawal: Withdrawal, me: NodeId, outputs: &mut Outputs) {
        let leaves = withdrawal == Withdrawal::Leave;
        let mut proc = self.members.clone();
        if leaves {
            proc.retain(|node| *node != me);
        }
        let join = Join { from: me, leaves, proc, failed: vec![me], ring_seq: self.ring.seq };
        send(outputs, ALL, encode(&join, None));
    }

    /// This node and the members that it has not rejected, sorted.
    pub(in crate::ring) fn remaining(&self, me: NodeId) -> Vec<NodeId> {
        let mut members = self.monitor.leases.nodes(|member| member.rejected.is_none());
        let own_place = members.partition_point(|node| *node < me);
        members.insert(own_place, me);
        members
    }

    /// Recomputes the proposal of a closed gather. Returns whether this call has obtained a permit for it.
    pub(in crate::ring) fn propose(&mut self, call: &mut Call<'_>) -> bool {
        let members = match &self.admission.merge {
            Some(merge) => merge.members.clone(),
            None => self.remaining(call.env.me),
        };
        self.round.propose(&members);
        self.explain_proposal(call);
        if !self.round.needs_permit() {
            return false;
        }

        let permit = self.permit(&members, call);
        if permit.is_none() {
            return false;
        }
        self.round.on_permit(call.env.now);
        true
    }

    /// Recomputes the proposal, announces a change, and checks for consensus.
    pub(in crate::ring) fn review(&mut self, call: &mut Call<'_>) -> Option<Transition> {
        let has_new_permit = self.propose(call);
        if has_new_permit {
            self.send_changed_join(call);
        }
        self.check_consensus(call)
    }

    /// Sends this node's join. Joins from all nodes to all others have a quadratic cost, so a closed gather broadcasts
    /// only two: the representative's, which starts the gather, and that of a merge's proposer, which invites the
    /// guests. Every other node sends its join to the representative. It also sends it to its own successor, in case
    /// the successor has received neither broadcast. In a classic gather, and in a closed one that has lasted
    /// `Env::gather_timeout`, every join is broadcast.
    pub(in crate::ring) fn send_join(&mut self, call: &mut Call<'_>) {
        let env = call.env;
        let me = env.me;
        let round_trip_to = |node: NodeId| self.peers[node].contact.current_round_trip(Instant(0), env.now);
        let longest_round_trip = self.round.proposed().into_iter().map(round_trip_to).max().unwrap_or_default();
        let Some(lists) = self.round.take_join(longest_round_trip, env) else { return };
        if !env.has_peers {
            return;
        }

        let (proc, failed) = lists.into_parts();
        let is_for_all = self.round.broadcasts_joins(env) || self.admission.is_proposer(me);
        let mut recipients = if is_for_all || proc[0] == me { vec![ALL] } else { vec![proc[0], successor(&proc, me)] };
        recipients.dedup();

        let join = Join { from: me, leaves: false, proc, failed, ring_seq: self.ring.seq };
        let frame = encode(&join, self.mark());
        for node in recipients {
            send(call.outputs, node, frame.clone());
        }
    }

    /// On consensus, the representative creates the commit token. A ring of one is installed at once instead.
    pub(in crate::ring) fn check_consensus(&mut self, call: &mut Call<'_>) -> Option<Transition> {
        let me = call.env.me;
        let have_all_agreed = self.round.awaited(me).next().is_none();
        if !have_all_agreed && call.env.rules.on(Mutation::Consensus) {
            return None;
        }

        let members = self.round.proposed();
        let permit = self.permit(&members, call)?;
        self.admission.on_consensus();
        if members.first() != Some(&me) {
            return None;
        }

        let rescue = self.rescue(Occasion::Consensus, call.env);
        if rescue.is_some() {
            return self.review(call);
        }
        if members.len() == 1 {
            return Some(self.install_singleton(permit, call));
        }
        let token = CommitToken::new(self.next_ring(me), members, self.round.is_closed());
        self.shift_to_commit(token, permit, call)
    }

    /// Returns the permit for a ring of these sorted members, or the time from which there will be one. Unlike
    /// `permit`, this changes nothing.
    pub(in crate::ring) fn ask_permit(&self, members: &[NodeId], env: &Env) -> Result<Permit, Instant> {
        let now = if env.rules.on(Mutation::PromiseWait) { env.now } else { Instant(u64::MAX) };
        let has_guests = members.iter().any(|node| *node != env.me && !self.watches(*node));
        let change = if self.is_closed() && has_guests { Change::Merge } else { Change::Other };
        self.monitor.leases.permit(members, change, env.me, &self.rule, now)
    }

    /// Requests the permit for a ring of these sorted members. If promises to other nodes forbid the ring, this node
    /// rejects those of its current members that are not in `members`, and tries again when the promises have expired.
    /// During a reprieve, only a merged ring gets a permit.
    pub(in crate::ring) fn permit(&mut self, members: &[NodeId], call: &mut Call<'_>) -> Option<Permit> {
        if let Some(reprieve) = self.reprieve(call.env.me, call.env.now) {
            if self.admission.merge.is_none() {
                self.permit.set(reprieve.until);
                self.explain_wait(members, reprieve.awaited, reprieve.until, call);
                return None;
            }
        }

        match self.ask_permit(members, call.env) {
            Ok(permit) => Some(permit),
            Err(permitted_from) => {
                self.permit.set(permitted_from);
                self.explain_wait(members, Vec::new(), permitted_from, call);
                self.reject_members(|node| !members.contains(&node), Cause::Omitted, call);
                None
            }
        }
    }
}

/// Encodes a join. The `mark` is the trailer that identifies a node with fast membership.
fn encode(join: &Join, mark: Option<Mark>) -> Bytes {
    let mut frame = Vec::new();
    join.encode(Order::NATIVE, &mut frame);
    if let Some(mark) = mark {
        mark.encode(&mut frame);
    }
    frame.into()
}
