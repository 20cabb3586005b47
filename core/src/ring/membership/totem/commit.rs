//! The steps from consensus to a working ring: the commit token, the first regular token, installation, and the end of
//! service synchronization.
//!
//! On a leased ring (see `membership` for the terms), these steps also start the leases of the new ring and put
//! the removed members on probation.

use std::collections::BTreeMap;

use evensong_proto::ids::{NodeId, RingId};
use evensong_proto::TotemConfchg;

use super::negotiation::Negotiation;
use super::origin::Origin;
use super::state::{State, Transition};
use crate::config::DataPath;
use crate::debug::GatherReason;
use crate::marks::HardState;
use crate::observation::{Departure, Observation};
use crate::output::{LogLevel, Output};
use crate::ring::env::{log, Call, Env, Outputs};
use crate::ring::membership::admission::candidacy::INTEREST;
use crate::ring::membership::admission::reunion::REUNION;
use crate::ring::membership::cause::Cause;
use crate::ring::membership::contact::budget::Probation;
use crate::ring::membership::contact::peers::Peer;
use crate::ring::membership::contact::stall::UNCHARGED;
use crate::ring::membership::lease::Member;
use crate::ring::membership::lease::Permit;
use crate::ring::membership::Membership;
use crate::ring::mutation::Mutation;
use crate::ring::terms::Terms;
use crate::ring::{notices, number};
use crate::time::Span;
use crate::wire::commit::{CommitEntry, CommitToken};

/// How long corosync takes to form a ring of one. It passes tokens to itself during that time, and ignores other nodes.
const COROSYNC_SINGLETON_TIME: Span = Span::from_millis(1);

/// How long a new ring of one ignores classic nodes. The ring forms while the joins of its gather are still in flight.
/// If the node reacted to them, their failed lists would end its next gather too, and so on indefinitely.
fn singleton_time(env: &Env) -> Span {
    if env.rules.on(Mutation::CalmGather) {
        // The time must be short enough that a peer in gather does not mark this node failed.
        env.config.join.min(env.config.consensus / 4)
    } else {
        COROSYNC_SINGLETON_TIME
    }
}

impl Membership {
    pub(in crate::ring) fn next_ring(&self, me: NodeId) -> RingId {
        RingId { rep: me, seq: self.ring_seq_max + number::STEP }
    }

    /// Adopts a ring id. Its sequence number is stored before it is sent, so that no two rings share an id.
    fn adopt(&mut self, ring: RingId, members: &[NodeId], permit: Permit, call: &mut Call<'_>) {
        assert_eq!(members, permit.members(), "the permit must be for this ring");
        self.monitor.leases.adopt(permit);
        self.ring = ring;
        self.ring_seq_max = self.ring_seq_max.max(ring.seq);
        self.round.stop();
        self.counters.consecutive_gathers = 0;
        if call.env.rules.on(Mutation::RingSeqStore) {
            call.outputs.push_back(Output::StoreRingSeq { seq: ring.seq });
        }
    }

    pub fn on_commit_token(&mut self, token: CommitToken, call: &mut Call<'_>) -> Option<Transition> {
        let me = call.env.me;
        let nodes = token.addrs.len();
        let own_index = token.addrs.iter().position(|node| *node == me)?;
        let is_sorted = token.addrs.is_sorted_by(|one, next| one < next);
        let has_valid_members = is_sorted && nodes >= 2 && token.addrs[0] == token.ring.rep;
        if !has_valid_members || token.ring.seq > number::MAX {
            return None;
        }

        // As with joins, a forged token must not exhaust the sequence numbers.
        let followed = number::follow(self.ring_seq_max, token.ring.seq);
        if followed < token.ring.seq {
            self.ring_seq_max = followed;
            return None;
        }

        let is_complete = self.origin(call).is_complete(&token, own_index);
        let is_same_ring = token.ring == self.ring;
        let is_later_ring = token.ring.seq > self.ring.seq;
        // `token_seq` counts the hops, and so distinguishes the token of the second rotation from a retransmitted token
        // of the first.
        let is_back_after_second_rotation = self.ring.rep == me && token.token_seq.0 as usize > nodes;
        match &mut self.state {
            State::Gather if self.round.proposed() == token.addrs && is_later_ring => {
                let permit = self.permit(&token.addrs, call)?;
                self.shift_to_commit(token, permit, call)
            }
            State::Commit(members) if is_same_ring && is_complete && *members == token.addrs => {
                Some(self.shift_to_recovery(token, call))
            }
            // A retransmitted token of the first rotation is ignored here: it means that the token of the second
            // rotation was lost, so this node must keep retransmitting that one.
            State::Recovery { started, .. } if is_same_ring && is_back_after_second_rotation && !*started => {
                *started = true;
                Some(Transition::CreateToken)
            }
            // The representative has abandoned the ring and sent a new commit token. Its join for the new attempt
            // arrived before the old token, while this node was still in gather. This node then accepted the old token,
            // and so has committed to the abandoned ring.
            State::Commit(members) | State::Recovery { members, .. } if *members == token.addrs && is_later_ring => {
                Some(self.enter_gather(GatherReason::NewCommitToken, call))
            }
            _ => None,
        }
    }

    pub(in crate::ring) fn shift_to_commit(
        &mut self,
        mut token: CommitToken,
        permit: Permit,
        call: &mut Call<'_>,
    ) -> Option<Transition> {
        let env = call.env;
        let is_own_turn = token.addrs.get(token.memb_index as usize) == Some(&env.me);
        if !is_own_turn || call.installing {
            return None;
        }
        self.adopt(token.ring, &token.addrs, permit, call);

        let for_promises = self.monitor.leases.owed();
        let for_reunion = self.reunion_wait(&token.addrs, env.now);
        let owed = if self.extends_quorum(&token.addrs) { None } else { Some(for_promises.max(for_reunion)) };
        self.negotiation.sign(&mut token, env.own_terms(), self.exchange.incarnation, owed);
        self.origin(call).sign(&mut token);

        if !self.is_closed() {
            self.monitor.leases.reinstate(&token.addrs, env.now);
        }
        self.counters.committed += 1;
        self.state = State::Commit(token.addrs.clone());
        self.marks.enter(HardState::Commit);
        self.marks.enter_if(HardState::WithheldQuorum, owed.is_some() && for_promises > Span::ZERO);
        self.explain_state(env, call.outputs);
        Some(Transition::Commit(token))
    }

    /// Whether a ring of these `members` includes this node's quorate ring, so that it need not withhold quorum. A
    /// member that has restarted or moved on may have been on another quorate ring since.
    pub(in crate::ring) fn extends_quorum(&self, members: &[NodeId]) -> bool {
        self.members.iter().all(|node| self.shares_ring(*node)) && self.rule.extends_quorum(members)
    }

    fn origin(&self, call: &Call<'_>) -> Origin<'_> {
        Origin { me: call.env.me, members: &self.members, entry: CommitEntry { ring: self.installed, ..call.entry } }
    }

    fn shift_to_recovery(&mut self, token: CommitToken, call: &mut Call<'_>) -> Transition {
        let (transitional, entries) = self.origin(call).transitional(&token);
        self.counters.recovered += 1;
        self.negotiation.conclude(&token);
        self.monitor.leases.agree(token.lease.as_ref());

        // The other members make promises to this node before it gets the first regular token. So from now on, its
        // sentinel must be able to report an exit of the daemon to them.
        if let Some(agreement) = &self.negotiation.agreement {
            let orders = agreement.sentinel_orders(call.env.me, self.exchange.incarnation);
            call.outputs.push_back(Output::Sentinel(Box::new(orders)));
        }

        self.update_protection();
        self.state = State::Recovery { members: token.addrs.clone(), transitional, started: false };
        self.explain_state(call.env, call.outputs);
        Transition::Recovery(token, entries)
    }

    /// Starts the leases of a new ring, when its first regular token arrives.
    #[cold]
    pub(in crate::ring) fn watch(&mut self, env: &Env) {
        let Some(agreement) = self.negotiation.agreement.take() else { return };
        self.admission.merge = None;
        for &(node, run) in &agreement.members {
            self.peers.meet(node, run);
            self.explained.on_watch(node);
        }
        self.monitor.watch(agreement, env.me, env.now);
    }

    pub(in crate::ring) fn install_singleton(&mut self, permit: Permit, call: &mut Call<'_>) -> Transition {
        let me = call.env.me;
        self.adopt(self.next_ring(me), &[me], permit, call);
        let transitional = self.members.iter().copied().filter(|node| *node == me).collect();
        let changes = self.install(vec![me], transitional, call.env, call.outputs);
        self.look_for_peers(call.env);
        Transition::Singleton(Box::new(changes))
    }

    /// Installs the ring whose recovery is complete. Returns the transitional and the regular configuration.
    pub fn finish_recovery(&mut self, env: &Env, outputs: &mut Outputs) -> [TotemConfchg; 2] {
        let before = std::mem::replace(&mut self.state, State::Synchronizing);
        let State::Recovery { members, transitional, .. } = before else {
            unreachable!("recovery ends only in the recovery state");
        };
        self.marks.enter(HardState::Synchronization);
        self.install(members, transitional, env, outputs)
    }

    /// Installs a ring, and returns the transitional and the regular configuration. `stayed` are the members that come
    /// from this node's old ring. A node that was away between the two rings is reported as having both left and
    /// joined.
    fn install(
        &mut self,
        members: Vec<NodeId>,
        stayed: Vec<NodeId>,
        env: &Env,
        outputs: &mut Outputs,
    ) -> [TotemConfchg; 2] {
        let ring = self.ring;
        let others = |nodes: &[NodeId]| nodes.iter().copied().filter(|node| !stayed.contains(node)).collect::<Vec<_>>();
        let left = others(&self.members);
        let joined = others(&members);
        let is_unchanged = left.is_empty() && self.members == members;

        self.members = members.clone();
        self.state = State::Synchronizing;
        self.installed = ring;
        let settling_time = if members.len() == 1 { singleton_time(env) } else { env.config.token };
        self.settles_by = env.now + settling_time;

        self.round.finish();
        self.permit.stop();
        self.install_leases(env, outputs);
        self.admission.on_install(&members);
        self.peers.on_install(&members);

        self.explain_state(env, outputs);
        log(outputs, LogLevel::Notice, notices::formed(ring, &joined, &left));
        self.report_lagging(&left, env.me, outputs);
        let failure_notice = self.leaves.finish(&left);
        let lost = if failure_notice.is_some() { Some(left.as_slice()) } else { None };
        self.disruptions.on_install(lost, is_unchanged, &env.config, env.now);
        if let Some(line) = failure_notice {
            log(outputs, LogLevel::Notice, line);
        }
        self.counters.rings += 1;

        [
            TotemConfchg { transitional: true, ring, members: stayed, left, joined: Vec::new() },
            TotemConfchg { transitional: false, ring, members, left: Vec::new(), joined },
        ]
    }

    /// Reports which nodes have `left` because the last ring carried the token but not the data. If this node was the
    /// one that lacked the data, that holds for all of them.
    fn report_lagging(&mut self, left: &[NodeId], me: NodeId, outputs: &mut Outputs) {
        let Some(lagging) = self.lagging.take() else { return };
        for &node in left {
            if lagging == node || lagging == me {
                let detail = "the token passed, but the data did not".to_owned();
                outputs.push_back(Observation::Departure { node, reason: Departure::NoData, detail }.into());
            }
        }
    }

    /// Suspends quorum for as long as the installed ring must withhold it (`owed`). Ends the leases if the ring is
    /// classic or has only this node.
    fn install_leases(&mut self, env: &Env, outputs: &mut Outputs) {
        let owed = self.monitor.leases.owed();
        let is_alone = self.members.len() == 1;
        self.monitor.leases.on_install(is_alone, env.now);
        self.admission.reunion.on_install(owed);
        self.peers.lenient_until = env.now + owed.min(REUNION);
        self.monitor.leases.record(env.now, outputs);

        let has_quorum_provider = self.rule.quorate_members.is_some();
        if owed > Span::ZERO && has_quorum_provider && self.rule.could_be_quorate(&self.members) {
            log(outputs, LogLevel::Notice, notices::owed(owed));
        }

        if is_alone {
            self.negotiation = Negotiation::alone(env.own_terms());
        } else {
            self.negotiation.is_leased = self.negotiation.terms.is_some();
        }
        self.update_protection();

        let Some(watched_terms) = self.monitor.leases.terms else { return };
        if self.negotiation.terms.is_none() {
            let former = self.monitor.leases.clear();
            self.dismiss(former, watched_terms, env);
            outputs.push_back(Output::Sentinel(Box::default()));
        }
    }

    /// The quorum provider is about to count the votes of the installed ring.
    pub fn on_vote_count(&mut self) {
        if self.state == State::Synchronizing {
            self.monitor.on_vote_count();
        }
    }

    /// Service synchronization is complete, so the quorum state no longer depends on former members.
    pub fn on_synchronized(&mut self, env: &Env) {
        if self.state != State::Synchronizing {
            return;
        }
        self.state = State::Settled;
        // Every member has got its messages through, so none of them has to answer for the time that the change took.
        self.monitor.stalls.restart_wait(env.now);
        self.disruptions.on_synchronized(&env.config, env.now);
        let former = self.monitor.leases.on_synchronized(self.exchange.last_stamp());
        if let Some(terms) = self.monitor.leases.terms {
            self.dismiss(former, terms, env);
        }
        // Former members may be waiting for a status that confirms the new ring, so poll them at once.
        self.admission.timer.hasten(env.now);
    }

    /// Turns former members into foreign nodes: polls them, puts them on probation, and may charge the stall to them.
    /// Members whose daemon has exited or left are skipped.
    fn dismiss(&mut self, former: BTreeMap<NodeId, Member>, terms: Terms, env: &Env) {
        let stall = env.now.since(self.monitor.stalls.progress()) - UNCHARGED;
        for (node, member) in former {
            if member.has_exited() {
                self.admission.reunion.forget(node);
                continue;
            }

            // Polling continues while merge-detects of the node arrive, but none do if IP multicast has stopped
            // working. In that case, `statuses` continues the polling for each status that fails to prove two-way
            // contact (`exchange::Receipt::Unproven`). The first such status can take a failure timeout to come,
            // because the stamp that it echoes must first become too old. So this polling must last longer than that.
            let extra = if env.data_path == DataPath::Multicast { INTEREST } else { Span::ZERO };
            self.poll(node, terms.timeout + extra, env.now);
            let Peer { budget, candidacy, awaits_news, .. } = self.peers.meet(node, member.incarnation);
            *awaits_news = true;
            candidacy.on_removal(env.now);

            // A ring without a majority charges nothing, because it cannot tell which side caused the stall. A member
            // that was merely omitted from the ring is not charged either.
            if self.admission.is_protected() && member.rejected != Some(Cause::Omitted) {
                budget.charge(stall, env.stall_budget(), env.now);
                let stayed = self.monitor.stalls.progress().since(member.since);
                budget.on_loss(stayed, env.link_up_time(), env.now);
            }
            if env.rules.on(Mutation::ShortProbation) {
                budget.on_removal(Probation::ByBudget);
            } else {
                budget.on_removal(Probation::AlwaysLong);
            }
        }
    }
}
