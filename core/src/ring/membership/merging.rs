//! Merges, as a host and as a candidate. `Admission` keeps the evidence.

use std::collections::BTreeSet;

use evensong_proto::ids::NodeId;

use super::admission::Rank;
use super::cause::Cause;
use super::state::{Demand, State};
use super::Membership;
use crate::output::LogLevel;
use crate::ring::env::{log, Call, Env};
use crate::ring::notices;
use crate::time::{Instant, Span};
use crate::wire::join::Join;
use crate::wire::status::{flag, Incarnation, Mark, Status};

/// The time to agree on a merged ring, beyond four join intervals.
const MERGE_PATIENCE: Span = Span::from_millis(1200);
/// A candidate's promise to its hosts. It must run out within that time if the candidate chooses between them.
const CANDIDATE_PROMISE: Span = Span::from_millis(1000);

impl Membership {
    /// The flags that rank this node's ring.
    pub(super) fn rank_flags(&self) -> u16 {
        let is_quorate = self.rule.quorate_ring.as_ref().is_some_and(|ring| !ring.is_empty());
        (flag::PROTECTED * u16::from(self.admission.is_protected)) | (flag::QUORATE * u16::from(is_quorate))
    }

    pub(super) fn rank(&self) -> Rank {
        Rank::of(self.rank_flags(), &self.members)
    }

    pub(super) fn on_foreign_status(
        &mut self,
        from: NodeId,
        run: Incarnation,
        status: Status,
        (sent, answers): (Instant, bool),
        call: &mut Call<'_>,
    ) -> Option<Demand> {
        let (env, now) = (call.env, call.env.now);
        if !self.negotiation.is_leased {
            return None;
        }
        let is_apart = !status.members.is_empty() && !status.members.iter().any(|node| self.members.contains(node));
        call.outputs.extend(self.admission.compare_config(from, &status, env.config_version));
        if status.flags & flag::PROTECTED != 0 && answers {
            self.vouch_for(from, now);
        }
        if self.admission.is_protected {
            self.monitor.leases.borrow(from, sent, Span::from_millis(status.promise_ms.into()).min(CANDIDATE_PROMISE));
        }
        self.admission.on_hearsay(status.members.iter().copied().filter(|_| is_apart), now);
        let was_willing = self.admission.is_willing(from, now);
        let raised = self.admission.on_status(from, run, status, answers, now);
        self.admission.poll(from, None, now);
        let is_invited = self.state == State::Gather && self.admission.is_proposer() && self.admission.is_merging(from);
        if is_invited && was_willing && !self.admission.is_willing(from, now) {
            self.abort_merge(env);
            return Some(Demand::Gather);
        }
        if raised != 0 && self.admission.rank_of(from, now) > Some(self.rank()) {
            let hosts = self.admission.ring_of(from).to_vec();
            hosts.iter().filter(|host| **host != from && **host != env.me).for_each(|host| self.probe(*host, call));
            let host = self.admission.host(self.rank(), now).filter(|host| hosts.first() == Some(host));
            if let Some(host) = host.filter(|host| self.is_accepted_by(*host, env)) {
                self.send_status(host, 0, None, call);
            }
        }
        (raised & flag::ACCEPTED != 0).then(|| self.admit(false, env)).flatten()
    }

    /// Promises a host to be quorate in no ring without it. If that host loses a member, it can then keep its quorum
    /// until this node has replaced that member.
    fn vouch_for(&mut self, host: NodeId, now: Instant) {
        let is_left_out = self.admission.merge.is_some() && !self.admission.is_merging(host);
        if !is_left_out && !self.rule.could_be_quorate(&self.members) {
            self.monitor.leases.promises.lend(host, now + CANDIDATE_PROMISE, now);
        }
    }

    /// Whether this node and its ring can join another one.
    pub(super) fn is_available(&self) -> bool {
        self.is_operational() && self.admission.newer_config.is_none() && !self.monitor.leases.has_rejected()
    }

    /// Whether this node can tell the representative of the ring that it wants to join that all its members are ready.
    pub(super) fn is_accepted_by(&self, host: NodeId, env: &Env) -> bool {
        let hosts = self.admission.ring_of(host);
        if !self.is_available() || !self.admission.is_accepted_by(host, env.now) {
            return false;
        }
        let mut members = [hosts, &self.members].concat();
        members.sort_unstable();
        self.ask_permit(&members, env).is_ok()
    }

    /// The representative proposes a merge with the accepted candidates.
    fn admit(&mut self, waited: bool, env: &Env) -> Option<Demand> {
        // During synchronization other members may still be in recovery, unless it only waits for a quorum device.
        let is_stable = match self.state {
            State::Settled => self.members.len() == 1 || !self.monitor.stalls.is_stalled(env.now),
            _ => self.state == State::Synchronizing && self.monitor.sync.device,
        };
        let is_candidate = self.admission.host(self.rank(), env.now).is_some();
        if self.members.first() != Some(&env.me) || !is_stable || is_candidate {
            return None;
        }
        let guests = self.admission.select(&self.members, waited, env.now);
        let members = Vec::from_iter(BTreeSet::from_iter(guests.iter().chain(&self.members).copied()));
        (!guests.is_empty() && self.ask_permit(&members, env).is_ok()).then(|| self.propose_merge(members, env))
    }

    fn propose_merge(&mut self, members: Vec<NodeId>, env: &Env) -> Demand {
        let patience = MERGE_PATIENCE + env.config.join * 4 + env.config.send_join + env.join_round();
        self.admission.begin_merge(members, Some(patience), self.rank(), env.now);
        Demand::Gather
    }

    /// Whether a foreign node's closed join invites this node to a higher ring. It leaves the members that are not invited.
    pub(super) fn accept_invitation(&mut self, join: &Join, call: &mut Call<'_>) -> bool {
        let Env { me, now, .. } = *call.env;
        let hosts = Vec::from_iter(join.proc.iter().copied().filter(|node| !self.members.contains(node)));
        let accepts = join.proc.contains(&me)
            && self.is_available()
            && self.admission.would_join(join.from, &hosts, self.rank(), now);
        if accepts {
            self.give_up(|node| !join.proc.contains(&node), Cause::Omitted, call);
            self.admission.begin_merge(join.proc.clone(), None, self.rank(), now);
        }
        accepts
    }

    /// Takes the closed join of a member or guest.
    pub(super) fn on_proposal(&mut self, join: &Join, mark: Mark, call: &mut Call<'_>) {
        let (env, members) = (call.env, self.members.clone());
        let (remaining, is_rescue) = (self.remaining(env.me), self.is_losing_majority(env.me));
        let is_guest = |node: &&NodeId| !remaining.contains(node);
        let is_welcome = |node: &NodeId| !self.watches(*node) && self.admission.is_in_contact(*node, env.now);
        match &self.admission.merge {
            // The other members propose a ring without guests until they have the first one's join.
            Some(_) if is_rescue && remaining.first() == Some(&env.me) => {}
            Some(merge) if merge.members != join.proc => self.abort_merge(env),
            // Only the first member's join counts then, or two members would keep taking up each other's failed merge.
            None if (self.is_operational() || is_rescue && remaining.first() == Some(&join.from))
                && join.proc.len() > remaining.len()
                && remaining.iter().all(|node| join.proc.contains(node))
                && join.proc.iter().filter(is_guest).all(is_welcome) =>
            {
                self.admission.begin_merge(join.proc.clone(), None, self.rank(), env.now);
            }
            _ => {}
        }
        // Its sender has abandoned the watched ring without a token, so nobody has installed that.
        if !self.is_operational() && mark.ring_seq < self.confirmed().seq {
            self.give_up(|node| !members.contains(&node), Cause::Omitted, call);
        }
    }

    /// Whether the members that remain of a protected ring are no majority.
    pub(super) fn is_losing_majority(&self, me: NodeId) -> bool {
        self.admission.is_protected && self.is_closed() && !self.rule.is_majority(self.remaining(me))
    }

    /// The first of those members replaces the missing votes by candidates, so that no ring without quorum comes between.
    pub(super) fn rescue(&mut self, env: &Env) {
        let hosts = self.remaining(env.me);
        let guests = self.admission.select_at_once(&hosts, env.now).into_iter().filter(|node| !self.watches(*node));
        let members = Vec::from_iter(guests.chain(hosts.iter().copied()));
        let has_guests = members.len() > hosts.len();
        let suffices = has_guests && self.rule.counts_absent_nodes() && self.rule.could_be_quorate(&members);
        if hosts.first() == Some(&env.me) && suffices {
            self.propose_merge(members, env);
        }
    }

    /// A merge has failed. Its hosts blame the guests, unless a member or a classic daemon has interfered.
    pub(super) fn abort_merge(&mut self, env: &Env) {
        let blames = !self.admission.is_guest && self.round.is_closed() && !self.monitor.leases.has_rejected();
        self.admission.abort_merge(blames.then(|| env.stall_budget()), env.now);
    }

    /// Asks the foreign nodes for their status, and advances admission.
    pub(super) fn check_foreign(&mut self, call: &mut Call<'_>) -> Option<Demand> {
        let (env, now) = (call.env, call.env.now);
        for node in self.admission.due(self.rank(), now) {
            self.request_status(node, call);
        }
        if let Some(merge) = &self.admission.merge {
            let is_present = |node| self.members.contains(&node) || self.admission.is_in_contact(node, now);
            if !merge.has_failed(self.state == State::Gather, is_present, env) {
                return None;
            }
            self.abort_merge(env);
            return Some(Demand::Gather);
        }
        for node in self.admission.take_unreachable(now) {
            log(call.outputs, LogLevel::Warning, notices::unreachable(node));
        }
        // A member that a candidate cannot reach learns only from the others that it runs.
        for member in self.admission.unheard(&self.members, self.rank(), now) {
            if member != env.me {
                self.request_status(member, call);
            }
        }
        self.admit(true, env)
    }
}
