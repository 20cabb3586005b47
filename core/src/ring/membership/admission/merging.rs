//! Merges of leased rings, on both sides: in the *host ring*, which admits nodes, and at a *candidate* that joins it.
//!
//! `admission` explains the connectivity check that comes first. The host ring's representative then becomes the
//! *proposer*: its join lists the merged ring and so invites the candidates, which are *guests* until that ring is
//! installed. In identifiers, `host` means a member of the host ring. `membership` defines promises and leases, and
//! `rescue` the merge of a ring that is losing its majority.

use std::cmp::Reverse;

use evensong_proto::ids::{NodeId, RingId};

use super::candidacy::{Rank, GAP, INTEREST, OUTSIDE_TIMEOUT, PERIOD};
use super::rescue::Occasion;
use super::selection::Trigger;
use super::{Merge, Proof, Role};
use crate::debug::GatherReason;
use crate::marks::HardState;
use crate::observation::{Departure, Observation};
use crate::output::LogLevel;
use crate::ring::env::{log, Call, Env};
use crate::ring::membership::cause::Cause;
use crate::ring::membership::contact::budget::Probation;
use crate::ring::membership::contact::peers::Peer;
use crate::ring::membership::statuses::Probe;
use crate::ring::membership::totem::state::{Demand, State};
use crate::ring::membership::Membership;
use crate::ring::notices;
use crate::ring::timer::Jitter;
use crate::time::{Instant, Span};
use crate::wire::join::Join;
use crate::wire::status::{flag, Incarnation, Mark, Status};

/// The time to agree on a merged ring, in addition to four join intervals and two round trips.
const MERGE_TIMEOUT: Span = Span::from_millis(1200);
/// The length of a candidate's promise to the members of a ring that it may join, plus the delay of the path. It
/// must be shorter than `MERGE_TIMEOUT`: if the candidate has promised two rings and then joins one, its promise to the
/// other has to expire before that merge times out.
const CANDIDATE_PROMISE: Span = Span::from_millis(1000);

impl Membership {
    /// The status flags that determine the rank of this node's ring.
    pub(in crate::ring) fn rank_flags(&self) -> u16 {
        let mut flags = 0;
        if self.admission.is_protected() {
            flags |= flag::PROTECTED;
        }
        if self.rule.has_quorum() {
            flags |= flag::QUORATE;
        }
        flags
    }

    pub(in crate::ring) fn rank(&self) -> Rank {
        Rank::of(self.rank_flags(), &self.members)
    }

    /// Handles a fresh status of a node outside the ring.
    pub(in crate::ring) fn on_foreign_status(
        &mut self,
        from: NodeId,
        run: Incarnation,
        ring: RingId,
        status: Status,
        proof: Proof,
        call: &mut Call<'_>,
    ) -> Option<Demand> {
        let env = call.env;
        let now = env.now;
        if !self.negotiation.is_leased {
            return None;
        }
        let is_disjoint = !status.members.is_empty() && !status.members.iter().any(|node| self.shares_ring(*node));
        self.compare_config(from, &status, call);

        // Either node may be a candidate of the other's ring, and so make promises to it.
        let renounces = status.flags & (flag::PROTECTED | flag::QUORATE) == 0;
        self.monitor.leases.on_host_status(from, run, renounces);
        if proof.is_answer && !renounces && self.may_support(from, ring, now) {
            self.promise_to_host((from, run), ring, proof.sent, now);
        }
        if self.rank_flags() != 0 {
            self.monitor.leases.on_candidate_status(from, proof.sent, &status);
        }

        // The new ring's first token can reach the sender almost a rotation before this node. The sender then already
        // counts this node as a member, which must not look like a loss of contact and abort the merge.
        let is_on_next_ring = ring == self.ring && matches!(self.state, State::Recovery { .. });
        if is_on_next_ring && status.members.is_empty() {
            self.poll(from, INTEREST, now);
            return None;
        }

        if is_disjoint {
            self.on_hearsay(status.members.iter().copied(), now);
        }
        let peer = self.peers.meet(from, run);
        self.marks.enter_if(HardState::PendingAdmission, peer.candidacy.contact(now) == Some(Span::ZERO));
        let raised_flags = peer.candidacy.on_status(status, &self.members, now);
        self.poll(from, INTEREST, now);

        let is_gathering = self.state == State::Gather;
        let is_willing = self.peers[from].candidacy.is_willing(is_gathering, now);
        if !is_willing && self.is_answer_to_merge(from, proof.sent, env) {
            self.abort_merge(env);
            return Some(Demand::Gather(GatherReason::MergeFailed));
        }

        if raised_flags != 0 && self.peers[from].candidacy.rank(now) > Some(self.rank()) {
            self.approach_ring_of(from, call);
        }

        if let Some(demand) = self.rescue(Occasion::Answer(from), env) {
            return Some(demand);
        }
        if raised_flags & flag::ACCEPTED != 0 {
            return self.admit(Trigger::Status, env);
        }
        None
    }

    /// Whether a status of the node `from` shows if that node takes part in the running merge. The status answers a
    /// request that this node has `sent` at that time.
    ///
    /// The request must have been sent after the inviting join had been repeated. Before that, the node may not have
    /// received the join. The proposer's promises can delay that join for some time.
    fn is_answer_to_merge(&self, from: NodeId, sent: Instant, env: &Env) -> bool {
        let Some(merge) = &self.admission.merge else { return false };
        let is_proposer = merge.proposer == env.me;
        let is_invited_by_this_node = is_proposer && merge.members.contains(&from);
        if merge.proposer != from && !is_invited_by_this_node {
            return false;
        }

        let invited = if is_proposer { self.round.permitted() } else { Some(merge.began) };
        let delay = self.peers[from].contact.delay();
        invited.is_some_and(|at| sent > at + env.config.join * 2 + delay)
    }

    /// Reacts to new flags of the node `from`, whose ring ranks above this node's: probes the other members of that
    /// ring, and reports this node's progress to the members that could propose the merge.
    fn approach_ring_of(&mut self, from: NodeId, call: &mut Call<'_>) {
        let env = call.env;
        let now = env.now;
        let hosts = self.peers[from].candidacy.members.clone();
        for &host in &hosts {
            if host == from || host == env.me {
                continue;
            }
            let is_ready = self.peers[host].candidacy.says(flag::READY, now);
            let probe = if is_ready { Probe::UnlessInContact } else { Probe::Urgent };
            self.probe(host, probe, call);
        }

        let Some(representative) = self.peers.host(self.rank(), now) else { return };
        if hosts.first() != Some(&representative) {
            return;
        }
        let is_new_contact = self.peers[from].candidacy.contact(now) == Some(Span::ZERO);
        if is_new_contact {
            // A rescue must know that this node now reaches all hosts. It is proposed by the representative, or by
            // the next member if the representative is the one that has failed.
            for &host in hosts.iter().take(2) {
                self.send_status(host, 0, None, call);
            }
        } else if self.is_accepted_by(representative, env) {
            self.send_status(representative, 0, None, call);
        }
    }

    /// Records which of the two nodes has an outdated `config_version`, if either has. As in corosync, a daemon that
    /// has not yet been on a ring with others must not join one with a newer configuration. Only a leased ring with a
    /// majority counts for that rule.
    fn compare_config(&mut self, node: NodeId, status: &Status, call: &mut Call<'_>) {
        let own = call.env.config_version;
        let theirs = status.config_version;
        // A version of 0 means that none is configured.
        let is_own_outdated = own != 0 && own < theirs;
        let is_theirs_outdated = theirs != 0 && theirs < own;
        let has_majority = status.flags & flag::PROTECTED != 0;

        if is_own_outdated && has_majority && !self.admission.has_merged() {
            self.admission.newer_config = Some(theirs);
        } else if is_theirs_outdated {
            let detail = format!("its config_version is {theirs}, not {own}");
            call.outputs.push_back(Observation::Departure { node, reason: Departure::Outdated, detail }.into());
        }
    }

    /// Polls a foreign node for its status during the next `time`.
    pub(in crate::ring) fn poll(&mut self, node: NodeId, time: Span, now: Instant) {
        self.peers.entry(node).candidacy.poll_until(now + time);
        if !self.admission.timer.is_running() {
            self.admission.timer.set(now + PERIOD);
        }
    }

    /// Starts to poll foreign nodes that another node reports as running.
    pub(in crate::ring) fn on_hearsay(&mut self, nodes: impl IntoIterator<Item = NodeId>, now: Instant) {
        for node in nodes {
            self.poll(node, INTEREST, now);
            self.peers.entry(node).candidacy.on_sign(now);
        }
    }

    /// As a candidate, promises not to be quorate in a ring without `host`. If the host ring loses a member, that ring
    /// can then keep its quorum until this node has replaced that member, because this node and the lost member cannot
    /// be quorate without `host`. Where the quorum threshold has been lowered, the promise also prevents a second
    /// quorate ring. No promise is made if this node's own ring could be quorate, or during a membership change other
    /// than a merge with `host`.
    ///
    /// The host has answered the request that this node has `sent` at that time.
    fn promise_to_host(&mut self, (host, run): (NodeId, Incarnation), ring: RingId, sent: Instant, now: Instant) {
        let is_free = self.state == State::Settled || self.admission.is_merging(host);
        if is_free && !self.rule.could_be_quorate(&self.members) {
            // The answer of a host that has just woken up measures its pause, and not the path. A promise of that
            // length could keep this node from forming any ring for seconds, if the merge fails.
            let Peer { contact, candidacy, .. } = &self.peers[host];
            let delay = if candidacy.was_silent_at(sent) { Span::ZERO } else { contact.spacing() * 2 };
            let until = now + CANDIDATE_PROMISE + delay;
            self.monitor.leases.promise_as_candidate((host, run), ring.seq, until, now);
        }
    }

    /// Whether this node's vote may keep up the lease of `host`, which is on `ring`.
    ///
    /// A host that was paused can have missed a later quorate ring. That ring may have moved the tie-breaker or lowered
    /// the threshold, so that a part of it stays quorate even without this node. The host counts by the rule of its own
    /// ring, and cannot see that.
    fn may_support(&self, host: NodeId, ring: RingId, now: Instant) -> bool {
        let is_superseded = ring.seq < self.rule.latest_quorate_seq;
        !is_superseded && !self.may_count_without(host, now)
    }

    /// Whether a ring without `host` may still be quorate with this node's vote, because a member of it holds a promise
    /// of this node or of its previous daemon. A promise to `host` would then let a second ring count the same vote.
    ///
    /// The members that `host` lists prove nothing, because it may have been paused during its own removal. Each holder
    /// must itself report a ring with `host`, unless this node's promise as a fellow member of `host` still lasts. That
    /// promise has kept this node out of every quorate ring without `host`.
    fn may_count_without(&self, host: NodeId, now: Instant) -> bool {
        if self.monitor.leases.has_promised_as_member(host, now) {
            return false;
        }
        let is_with_host = |node: NodeId| {
            let candidacy = &self.peers[node].candidacy;
            candidacy.contact(now).is_some() && candidacy.members.contains(&host)
        };
        let holders = self.monitor.leases.holders(now);
        holders.into_iter().any(|node| node != host && !self.shares_ring(node) && !is_with_host(node))
    }

    /// Whether this node and its ring can join another one.
    pub(in crate::ring) fn is_available(&self) -> bool {
        self.is_operational() && self.admission.newer_config.is_none() && !self.monitor.leases.has_rejected()
    }

    /// Whether this node may report `flag::ACCEPTED` to `host`, the representative of its host ring: all members of
    /// that ring are ready for it, and its own state and promises allow the merge.
    pub(in crate::ring) fn is_accepted_by(&self, host: NodeId, env: &Env) -> bool {
        let hosts = &self.peers[host].candidacy.members;
        let are_ready = hosts.iter().all(|node| self.peers[*node].candidacy.says(flag::READY, env.now));
        let is_free = self.is_available() && self.discovery_left(env.now) == Span::ZERO;
        are_ready && is_free && self.ask_permit(&union(hosts, &self.members), env).is_ok()
    }

    /// At the representative, proposes a merge with the accepted candidates.
    fn admit(&mut self, trigger: Trigger, env: &Env) -> Option<Demand> {
        // No merge starts during synchronization, because other members may still be in recovery. The exception is a
        // synchronization that only waits for the quorum device. A stalled ring starts no merge either.
        let is_stable = match self.state {
            State::Settled => self.members.len() == 1 || !self.monitor.stalls.is_stalled(env.now),
            State::Synchronizing => self.monitor.sync.device,
            _ => false,
        };
        let is_candidate = self.peers.host(self.rank(), env.now).is_some();
        let is_representative = self.members.first() == Some(&env.me);
        if !is_representative || !is_stable || is_candidate {
            return None;
        }

        let guests = self.peers.select(&self.members, trigger, env.now);
        let members = union(&guests, &self.members);
        if guests.is_empty() || self.ask_permit(&members, env).is_err() {
            return None;
        }
        Some(self.propose_merge(members, env))
    }

    pub(super) fn propose_merge(&mut self, members: Vec<NodeId>, env: &Env) -> Demand {
        let deadline = env.now + self.merge_timeout(&members, env);
        self.begin_merge(members, Some(deadline), env);
        Demand::Gather(GatherReason::Merge)
    }

    /// The time that these `members` get to agree on their ring.
    fn merge_timeout(&self, members: &[NodeId], env: &Env) -> Span {
        let round_trip = members.iter().map(|node| self.peers[*node].contact.delay()).max().unwrap_or_default();
        MERGE_TIMEOUT + env.config.join * 4 + env.config.send_join + env.join_round() + round_trip * 2
    }

    /// Starts to form a merged ring. Only its proposer has a `deadline`.
    fn begin_merge(&mut self, mut members: Vec<NodeId>, deadline: Option<Instant>, env: &Env) {
        // Only a damaged frame names node id 0, and no gather proposes it.
        members.retain(|node| *node != NodeId(0));

        let Env { me, now, .. } = *env;
        let rank = |node| if self.shares_ring(node) { Some(self.rank()) } else { self.peers[node].candidacy.rank(now) };
        let first_host = members.iter().copied().max_by_key(|node| (rank(*node), Reverse(*node)));
        let proposer = if deadline.is_some() { me } else { first_host.unwrap_or(me) };

        self.admission.attempts.role = if self.members.contains(&proposer) { Role::Host } else { Role::Guest };
        self.admission.timer.set(now + PERIOD);
        self.marks.enter(HardState::Merge);
        self.admission.merge = Some(Merge { members, began: now, proposer, deadline });
    }

    /// Whether the join of a foreign node invites this node into a higher-ranking ring that it can join.
    pub(in crate::ring) fn is_invited_by(&self, join: &Join, mark: Mark, env: &Env) -> bool {
        let Env { me, now, .. } = *env;
        let hosts = join.proc.iter().filter(|node| !self.members.contains(node)).count();
        let is_invitation = mark.has(flag::MERGES) && join.proc.contains(&me);

        // Only the proposer's join counts, because a host that has lost contact with the proposer keeps repeating the
        // join of a failed merge.
        let senders_ring = self.peers[join.from].candidacy.members.iter().copied();
        let mut inviting = senders_ring.filter(|node| join.proc.contains(node) && !self.members.contains(node));
        let proposer = inviting.next();
        if proposer != Some(join.from) {
            return false;
        }
        let reaches_other_hosts = inviting.all(|node| self.peers.is_in_contact(node, now));
        if !is_invitation || !reaches_other_hosts {
            return false;
        }

        self.is_available() && self.peers.would_join(join.from, hosts, self.rank(), now)
    }

    /// Follows the merge that `join` proposes, and rejects the members of this node's own ring that are not invited.
    pub(in crate::ring) fn accept_invitation(&mut self, join: &Join, call: &mut Call<'_>) {
        self.reject_members(|node| !join.proc.contains(&node), Cause::Omitted, call);
        self.begin_merge(union(&join.proc, &[]), None, call.env);
    }

    /// Handles the closed join of a member or guest, which may start or abort a merge on this node.
    pub(in crate::ring) fn on_proposal(&mut self, join: &Join, mark: Mark, call: &mut Call<'_>) {
        let env = call.env;
        let installed_members = self.members.clone();
        let remaining = self.remaining(env.me);
        // This must be evaluated before `demanded` is set, because that ends a reprieve.
        let is_rescue = self.is_losing_majority(env.me) || self.reprieve(env.me, env.now).is_some();
        if join.proc == remaining {
            // The sender no longer waits for the rejected members, so this node stops waiting too.
            self.admission.demanded.clone_from(&remaining);
        }

        let mut guests = join.proc.iter().filter(|node| !remaining.contains(node));
        let is_replacement = guests.all(|node| self.can_replace(*node));
        if let Some(merge) = &self.admission.merge {
            if self.is_aborted_by(merge, join, env.me) {
                self.abort_merge(env);
            }
        } else if mark.has(flag::MERGES) {
            // Follow a merge that another member has begun. In a rescue only the join of the lowest remaining member
            // counts, or two members would keep restarting each other's failed merge.
            let leads_rescue = is_rescue && remaining.first() == Some(&join.from);
            let may_follow = self.is_operational() || is_replacement || leads_rescue;
            if may_follow && self.is_admissible(&join.proc, &remaining, env.now) {
                self.begin_merge(union(&join.proc, &[]), None, env);
            }
        }

        // If the sender has abandoned the newest leased ring without ever receiving its regular token, no node has
        // installed that ring, because that token must visit every member first. Fall back to the members of the
        // installed one.
        if !self.is_operational() && mark.ring_seq < self.confirmed().seq {
            self.reject_members(|node| !installed_members.contains(&node), Cause::Omitted, call);
        }
    }

    /// Whether a join aborts the running `merge`.
    ///
    /// If the proposer's join lists a different ring than the merged one, the merge is aborted. Such a join from any
    /// other node aborts the merge only at the proposer, and not in a rescue: there the other members propose a ring
    /// without guests until they get the proposer's join.
    fn is_aborted_by(&self, merge: &Merge, join: &Join, me: NodeId) -> bool {
        if merge.proposer == join.from {
            return merge.members != join.proc;
        }
        if merge.proposer != me {
            return false;
        }
        let is_rescue = self.monitor.leases.has_rejected();
        !is_rescue && merge.members != join.proc
    }

    /// Whether the `proposed` ring consists of all `remaining` members and at least one guest, and every guest is a
    /// foreign node that is in contact.
    fn is_admissible(&self, proposed: &[NodeId], remaining: &[NodeId], now: Instant) -> bool {
        if proposed.len() <= remaining.len() {
            return false;
        }
        if !remaining.iter().all(|node| proposed.contains(node)) {
            return false;
        }
        let mut guests = proposed.iter().filter(|node| !remaining.contains(node));
        guests.all(|node| !self.watches(*node) && self.peers.is_in_contact(*node, now))
    }

    /// Abandons a merge. The host ring charges the lost time to the guests' stall budgets, unless a member has been
    /// rejected or a classic daemon has turned the gather into a classic one.
    pub(in crate::ring) fn abort_merge(&mut self, env: &Env) {
        let Some(Merge { members, began, .. }) = self.admission.merge.take() else { return };
        self.admission.attempts.has_failed = true;
        // A member that has followed the merge drops the commit token of another ring until it gets this node's join.
        self.round.forget_joins();

        let is_host = self.admission.attempts.role == Role::Host;
        let are_guests_to_blame = is_host && self.round.is_closed() && !self.monitor.leases.has_rejected();
        for node in members {
            if self.shares_ring(node) {
                continue;
            }
            let peer = self.peers.entry(node);
            peer.candidacy.start_over();
            if are_guests_to_blame {
                peer.candidacy.discard_contact();
                peer.budget.charge(env.now.since(began), env.stall_budget(), env.now);
                peer.budget.on_removal(Probation::ByBudget);
            }
        }
    }

    /// Runs periodically: polls the foreign nodes, aborts a merge that has failed, and admits accepted candidates.
    pub(in crate::ring) fn check_foreign(&mut self, call: &mut Call<'_>) -> Option<Demand> {
        let env = call.env;
        let now = env.now;
        self.schedule_foreign_check(now);
        self.explain_nodes(call);

        if let Some(terms) = self.exchange_terms(env) {
            self.peers.defer_lossy(&self.members, &self.rule, terms, now);
        }
        let host = self.peers.host(self.rank(), now);
        let due = self.peers.take_due(self.members.len(), host, now);
        for node in due {
            self.request_status(node, call);
        }

        if self.admission.merge.is_some() {
            return self.check_merge(env);
        }

        for (node, peer) in self.peers.iter_mut() {
            if peer.candidacy.take_unreachable(now) {
                log(call.outputs, LogLevel::Warning, notices::unreachable(node));
            }
        }
        self.introduce_candidates(call);
        self.admit(Trigger::Timer, env)
    }

    /// Schedules the next `check_foreign`, unless there is neither a merge nor a foreign node to poll.
    fn schedule_foreign_check(&mut self, now: Instant) {
        let is_polled = |peer: &Peer| peer.candidacy.is_polled(now);
        if self.admission.merge.is_none() && !self.peers.iter().any(|(_, peer)| is_polled(peer)) {
            return;
        }

        // Requests at fixed intervals could all fall into the outages of a link that flaps.
        let is_lossy = self.peers.iter().any(|(_, peer)| is_polled(peer) && peer.contact.backoff > Span::ZERO);
        let period = if is_lossy { PERIOD / 8 + Jitter::new(now.0).below(PERIOD * 7 / 4) } else { PERIOD };
        self.admission.timer.set(now + period);
    }

    /// Aborts the running merge if its nodes have not agreed in time, or if contact with one of them is lost.
    fn check_merge(&mut self, env: &Env) -> Option<Demand> {
        let now = env.now;
        let merge = self.admission.merge.as_ref()?;
        if let Some(deadline) = merge.deadline {
            if deadline > now {
                self.admission.timer.hasten(deadline);
            }
        }

        let deadline = merge.deadline.unwrap_or(merge.began + env.config.token + OUTSIDE_TIMEOUT);
        let is_late = self.state == State::Gather && now >= deadline;
        let is_reached = |node: &NodeId| self.shares_ring(*node) || self.peers.is_in_contact(*node, now);
        let are_all_reached = merge.members.iter().all(is_reached);
        if !is_late && are_all_reached {
            return None;
        }
        self.abort_merge(env);
        Some(Demand::Gather(GatherReason::MergeFailed))
    }

    /// Sends a status request to each member that some candidate cannot reach. Such a member learns of the candidate
    /// only from this node's status, which the request carries.
    fn introduce_candidates(&mut self, call: &mut Call<'_>) {
        let Env { me, now, .. } = *call.env;
        let own_rank = self.rank();
        let candidates =
            self.peers.nodes(|_, other| other.contact(now) > Some(GAP) && other.rank(now) < Some(own_rank));

        for member in self.members.clone() {
            if member == me {
                continue;
            }
            let is_unreached = candidates.iter().any(|node| !self.peers[*node].candidacy.hears_all(&[member], now));
            // Until the next ring is installed, `members` still includes the nodes that have left this ring.
            if is_unreached && self.shares_ring(member) {
                self.request_status(member, call);
            }
        }
    }
}

/// The nodes of both lists, sorted.
pub(super) fn union(one: &[NodeId], other: &[NodeId]) -> Vec<NodeId> {
    let mut nodes = [one, other].concat();
    nodes.sort_unstable();
    nodes.dedup();
    nodes
}
