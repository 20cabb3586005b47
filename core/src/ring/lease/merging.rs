//! The [`Supervisor`]'s part in a merge, as a host and as a candidate. `Admission` keeps the evidence.

use std::collections::BTreeSet;

use evensong_proto::ids::NodeId;

use super::demand::Demand;
use super::position::Phase;
use super::Supervisor;
use crate::output::LogLevel;
use crate::ring::env::{log, Call, Env};
use crate::ring::notices;
use crate::time::{Instant, Span};
use crate::wire::status::{flag, Incarnation, Status};

/// The time to agree on a merged ring, beyond four join intervals.
const MERGE_PATIENCE: Span = Span::from_millis(1200);
/// A candidate's promise to its hosts. It must run out within that time if the candidate chooses between them.
const CANDIDATE_PROMISE: Span = Span::from_millis(1000);

impl Supervisor {
    pub(super) fn on_foreign_status(
        &mut self,
        from: NodeId,
        run: Incarnation,
        status: Status,
        (sent, answers): (Instant, bool),
        call: &mut Call<'_>,
    ) -> Option<Demand> {
        let (env, now) = (call.env, call.env.now);
        if !self.negotiation.trusted {
            return None;
        }
        let is_apart =
            !status.members.is_empty() && !status.members.iter().any(|node| self.position.members.contains(node));
        call.outputs.extend(self.admission.compare_config(from, &status, env.config_version));
        if status.flags & flag::PROTECTED != 0 && answers {
            self.vouch_for(from, now);
        }
        if self.position.protected {
            self.monitor.leases.borrow(from, sent, Span::from_millis(status.promise_ms.into()).min(CANDIDATE_PROMISE));
        }
        self.admission.on_hearsay(status.members.iter().copied().filter(|_| is_apart), now);
        let was_willing = self.admission.is_willing(from, now);
        let raised = self.admission.on_status(from, run, status, answers, now);
        self.admission.poll(from, None, now);
        let is_invited =
            self.position.phase == Phase::Gather && self.proposes_merge() && self.admission.is_merging(from);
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
        if !is_left_out && !self.rule.could_be_quorate(&self.position.members) {
            self.monitor.leases.promises.lend(host, now + CANDIDATE_PROMISE, now);
        }
    }

    /// Whether this node and its ring can join another one.
    pub(super) fn is_available(&self) -> bool {
        !self.position.is_forming() && self.admission.newer_config.is_none() && !self.monitor.leases.has_rejected()
    }

    /// Whether this node can tell the representative of the ring that it wants to join that all its members are ready.
    pub(super) fn is_accepted_by(&self, host: NodeId, env: &Env) -> bool {
        let hosts = self.admission.ring_of(host);
        if !self.is_available() || !self.admission.is_accepted_by(host, env.now) {
            return false;
        }
        let mut members = [hosts, &self.position.members].concat();
        members.sort_unstable();
        self.ask_permit(&members, env).is_ok()
    }

    /// The representative proposes a merge with the accepted candidates.
    fn admit(&mut self, waited: bool, env: &Env) -> Option<Demand> {
        // During synchronization other members may still be in recovery, unless it only waits for a quorum device.
        let is_stable = match self.position.phase {
            Phase::Settled => self.position.members.len() == 1 || !self.monitor.stalls.is_stalled(env.now),
            phase => phase == Phase::Synchronizing && self.monitor.sync.device,
        };
        let is_candidate = self.admission.host(self.rank(), env.now).is_some();
        if self.position.members.first() != Some(&env.me) || !is_stable || is_candidate {
            return None;
        }
        let guests = self.admission.select(&self.position.members, waited, env.now);
        let members = Vec::from_iter(BTreeSet::from_iter(guests.iter().chain(&self.position.members).copied()));
        (!guests.is_empty() && self.ask_permit(&members, env).is_ok()).then(|| self.propose_merge(members, env))
    }

    fn propose_merge(&mut self, members: Vec<NodeId>, env: &Env) -> Demand {
        let patience = MERGE_PATIENCE + env.config.join * 4 + env.config.send_join + env.join_round();
        self.admission.begin_merge(members, Some(patience), self.rank(), env.now);
        Demand::Gather
    }

    /// Whether the members that remain of a protected ring are no majority.
    pub(super) fn is_losing_majority(&self, me: NodeId) -> bool {
        self.position.protected && self.is_closed() && !self.rule.is_majority(self.remaining(me))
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
        let blames = !self.admission.is_guest && !self.position.open && !self.monitor.leases.has_rejected();
        self.admission.abort_merge(blames.then(|| env.stall_budget()), env.now);
    }

    /// Asks the foreign nodes for their status, and advances admission.
    pub(super) fn check_foreign(&mut self, call: &mut Call<'_>) -> Option<Demand> {
        let (env, now) = (call.env, call.env.now);
        for node in self.admission.due(self.rank(), now) {
            self.request_status(node, call);
        }
        if let Some(merge) = &self.admission.merge {
            if !merge.has_failed(&self.position, |node| self.admission.is_in_contact(node, now), env) {
                return None;
            }
            self.abort_merge(env);
            return Some(Demand::Gather);
        }
        for node in self.admission.take_unreachable(now) {
            log(call.outputs, LogLevel::Warning, notices::unreachable(node));
        }
        // A member that a candidate cannot reach learns only from the others that it runs.
        for member in self.admission.unheard(&self.position.members, self.rank(), now) {
            if member != env.me {
                self.request_status(member, call);
            }
        }
        self.admit(true, env)
    }
}
