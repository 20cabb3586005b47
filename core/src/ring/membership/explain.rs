//! Explains the membership protocol in the debug log.
//!
//! The protocol calls these functions where its state may have changed. They compare that state with what they have
//! last reported, and change nothing but that record, the [`Explained`].

use std::collections::{BTreeMap, BTreeSet};

use evensong_proto::ids::NodeId;

use super::contact::verdict::SUSPECT_AFTER;
use super::lease::Member;
use super::totem::state::State;
use super::Membership;
use crate::debug::{ContactEvent, DebugEvent, GatherReason, MembershipEvent, Occasion, Suspension, Topic};
use crate::ring::env::{Call, Env, Outputs};
use crate::ring::terms::Terms;
use crate::time::{Instant, Span};

/// How a member responds to this node's status requests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Response {
    #[default]
    Answers,
    Silent,
    /// Its own statuses arrive, but show that this node's do not.
    Deaf,
    Hangs,
}

/// What the debug log says about a member.
#[derive(Clone, Debug, Default)]
struct Condition {
    response: Response,
    rejects: Vec<NodeId>,
    has_own_promise_expired: bool,
    has_held_promise_expired: bool,
}

/// What the debug log has last reported.
#[derive(Debug, Default)]
pub struct Explained {
    /// When the running membership change began, and why.
    began: Option<(Instant, Occasion)>,
    /// The nodes that were rejected since then.
    rejected_in_change: BTreeSet<NodeId>,
    proposal: Option<MembershipEvent>,
    /// The proposed members whose ring has been reported as waiting.
    waiting: Vec<NodeId>,
    rejected: BTreeSet<NodeId>,
    members: BTreeMap<NodeId, Condition>,
    /// The foreign nodes that have two-way contact.
    found: BTreeSet<NodeId>,
}

impl Explained {
    /// A node is a member of a new watched ring, so an earlier rejection of it is over.
    pub fn on_watch(&mut self, node: NodeId) {
        self.rejected.remove(&node);
    }
}

/// The states.
impl Membership {
    /// Forgets what has been reported, because the debug log is switched on or off.
    pub fn reset_explained(&mut self) {
        self.explained = Explained::default();
    }

    /// This node is about to enter gather.
    pub(super) fn explain_gather(&mut self, reason: GatherReason, call: &mut Call<'_>) {
        self.explained.proposal = None;
        self.explained.waiting.clear();
        let is_restart = self.state == State::Gather;
        let topic = if is_restart { Topic::Contact } else { Topic::Membership };
        if !call.env.debug.has(topic) {
            return;
        }

        let occasion = Occasion { reason, nodes: self.nodes_behind(reason) };
        if is_restart {
            return report(call.outputs, MembershipEvent::GatherRestarts(occasion));
        }
        if self.is_operational() || self.state == State::Idle {
            self.explained.began = Some((call.env.now, occasion.clone()));
        }
        report(call.outputs, MembershipEvent::Gather { before: state_name(&self.state), ring: self.ring, occasion });
    }

    fn nodes_behind(&self, reason: GatherReason) -> Vec<NodeId> {
        match (reason, &self.admission.merge) {
            (GatherReason::Rejection, _) => self.monitor.leases.nodes(|member| member.rejected.is_some()),
            (GatherReason::Merge, Some(merge)) => {
                merge.members.iter().copied().filter(|node| !self.shares_ring(*node)).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Reports the proposal of the running gather, if it has changed.
    pub(super) fn explain_proposal(&mut self, call: &mut Call<'_>) {
        if !call.env.debug.has(Topic::Contact) {
            return;
        }
        let failed = if self.round.is_closed() { None } else { Some(self.round.failed().to_vec()) };
        let proposal = MembershipEvent::Proposal { members: self.round.proposed(), failed };
        if self.explained.proposal.as_ref() != Some(&proposal) {
            self.explained.proposal = Some(proposal.clone());
            report(call.outputs, proposal);
        }
    }

    /// A ring of these `members` may not form before `until`. It waits for the return of the `awaited` nodes or, if
    /// there are none, for promises to expire.
    pub(super) fn explain_wait(
        &mut self,
        members: &[NodeId],
        awaited: Vec<NodeId>,
        until: Instant,
        call: &mut Call<'_>,
    ) {
        if !call.env.debug.has(Topic::Membership) || self.explained.waiting == members {
            return;
        }
        self.explained.waiting = members.to_vec();
        let remaining = until.since(call.env.now);
        if awaited.is_empty() {
            report(call.outputs, MembershipEvent::AwaitsPromises { members: members.to_vec(), remaining });
        } else {
            report(call.outputs, MembershipEvent::AwaitsReturn { awaited, remaining });
        }
    }

    /// This node has entered commit or recovery, or has installed a ring.
    pub(super) fn explain_state(&mut self, env: &Env, outputs: &mut Outputs) {
        if !env.debug.has(Topic::Membership) {
            return;
        }
        let ring = self.ring;
        let event = match &self.state {
            State::Commit(members) => MembershipEvent::Commit { ring, members: members.clone() },
            State::Recovery { transitional, .. } => {
                let timeout = self.negotiation.terms.map(|terms| terms.timeout);
                MembershipEvent::Recovery { ring, transitional: transitional.clone(), timeout }
            }
            State::Synchronizing => {
                let began = self.explained.began.take().map(|(at, occasion)| (env.now.since(at), occasion));
                let rejected = Vec::from_iter(std::mem::take(&mut self.explained.rejected_in_change));
                MembershipEvent::Operational { me: env.me, ring, members: self.members.clone(), began, rejected }
            }
            State::Idle | State::Gather | State::Settled | State::Left => return,
        };
        report(outputs, event);
    }

    /// Why this node suspends quorum, if it does.
    pub fn suspension(&self, now: Instant) -> Option<Suspension> {
        let leases = &self.monitor.leases;
        if !leases.suspends_quorum() {
            None
        } else if let Some(until) = leases.withholds_until() {
            Some(Suspension::Withheld(until.since(now)))
        } else if leases.awaits_vote() {
            Some(Suspension::AwaitsDevice)
        } else {
            Some(Suspension::LeaseExpired)
        }
    }
}

/// The other nodes.
impl Membership {
    /// Reports what has changed about the other nodes: first the evidence, and then the rejections that follow from it.
    pub(super) fn explain_nodes(&mut self, call: &mut Call<'_>) {
        if call.env.debug.has(Topic::Contact) {
            self.explain_members(call);
            self.explain_foreign_nodes(call);
        }
        if call.env.debug.has(Topic::Membership) {
            self.explain_rejections(call);
        }
    }

    fn explain_members(&mut self, call: &mut Call<'_>) {
        let now = call.env.now;
        let mut reported = std::mem::take(&mut self.explained.members);
        let Some(terms) = self.monitor.leases.terms else { return };
        for (node, member) in self.monitor.leases.all() {
            // A member that has exited or is on another ring needs no promise, and owes no answer.
            if member.released {
                continue;
            }
            let before = reported.remove(&node).unwrap_or_default();
            let condition = self.condition(node, member, before.response, terms, now);

            let mut events = Vec::new();
            if condition.response != before.response && member.rejected.is_none() {
                events.push(self.response_event(condition.response, node, member, terms, now));
            }
            if condition.rejects != before.rejects && !condition.rejects.is_empty() {
                events.push(ContactEvent::Rejects(condition.rejects.clone()));
            }
            if condition.has_held_promise_expired && !before.has_held_promise_expired {
                events.push(ContactEvent::HeldPromiseExpired);
            }
            if condition.has_own_promise_expired && !before.has_own_promise_expired {
                events.push(ContactEvent::OwnPromiseExpired);
            }
            call.outputs.extend(events.into_iter().map(|event| DebugEvent::Contact(node, event).into()));
            self.explained.members.insert(node, condition);
        }
    }

    fn condition(&self, node: NodeId, member: &Member, before: Response, terms: Terms, now: Instant) -> Condition {
        let leases = &self.monitor.leases;
        Condition {
            response: self.response(node, member, before, terms, now),
            rejects: member.rejects.clone(),
            has_own_promise_expired: leases.promised_until(node, member).is_some_and(|until| until <= now),
            has_held_promise_expired: leases.lapses_at(member, terms) <= now,
        }
    }

    fn response(&self, node: NodeId, member: &Member, before: Response, terms: Terms, now: Instant) -> Response {
        // A short wait is common on a busy host, so it is no news. The monitor may excuse a longer one, but only an
        // answer ends it here.
        let responses = &member.responses;
        let is_short = before == Response::Answers && responses.waited(now) < SUSPECT_AFTER;
        if !responses.is_missing() || is_short {
            return Response::Answers;
        }
        if member.hung_at().is_some_and(|at| at > responses.answered()) {
            return Response::Hangs;
        }
        // A member that waits for the token sends a request at every tick.
        let arrived = self.peers[node].contact.echo.arrived;
        let is_still_sending = arrived > responses.answered() + SUSPECT_AFTER && now.since(arrived) < terms.lease() / 2;
        if is_still_sending {
            Response::Deaf
        } else {
            Response::Silent
        }
    }

    fn response_event(
        &self,
        response: Response,
        node: NodeId,
        member: &Member,
        terms: Terms,
        now: Instant,
    ) -> ContactEvent {
        let answered = now.since(member.responses.answered());
        let removal = self.monitor.leases.silent_at(node, member).since(now);
        match response {
            Response::Answers => ContactEvent::Answers,
            Response::Silent => ContactEvent::Silent { answered, removal },
            Response::Deaf => ContactEvent::Deaf { answered, removal },
            Response::Hangs => ContactEvent::Hangs { answered, stall_limit: terms.stall_limit },
        }
    }

    fn explain_foreign_nodes(&mut self, call: &mut Call<'_>) {
        let now = call.env.now;
        let is_foreign = |node: NodeId| !self.shares_ring(node) && !self.watches(node);
        let found = self.peers.nodes(|node, candidacy| is_foreign(node) && candidacy.contact(now).is_some());
        let found = BTreeSet::from_iter(found);

        for &node in found.difference(&self.explained.found) {
            let ring = self.peers[node].candidacy.members.clone();
            // Other rings impose only a short probation, which is part of every merge.
            let probation =
                if self.admission.is_protected() { self.peers.probation_left(node, now) } else { Span::ZERO };
            call.outputs.push_back(DebugEvent::Contact(node, ContactEvent::Found { ring, probation }).into());
        }
        for &node in self.explained.found.difference(&found) {
            if is_foreign(node) {
                call.outputs.push_back(DebugEvent::Contact(node, ContactEvent::Lost).into());
            }
        }
        self.explained.found = found;
    }

    fn explain_rejections(&mut self, call: &mut Call<'_>) {
        let now = call.env.now;
        let leases = &self.monitor.leases;
        let reported = std::mem::take(&mut self.explained.rejected);
        for (node, member) in leases.all() {
            let Some(cause) = member.rejected else { continue };
            self.explained.rejected.insert(node);
            if reported.contains(&node) {
                continue;
            }
            if !self.state.is_operational() {
                self.explained.rejected_in_change.insert(node);
            }
            let answered = now.since(member.responses.answered());
            let promised = leases.promised_until(node, member).unwrap_or_default().since(now);
            report(call.outputs, MembershipEvent::Rejected { node, cause: cause.to_string(), answered, promised });
        }
    }
}

fn report(outputs: &mut Outputs, event: MembershipEvent) {
    outputs.push_back(DebugEvent::Membership(event).into());
}

/// The name that Totem has for a state.
fn state_name(state: &State) -> &'static str {
    match state {
        State::Idle | State::Left => "the start",
        State::Gather => "GATHER",
        State::Commit(_) => "COMMIT",
        State::Recovery { .. } => "RECOVERY",
        State::Synchronizing | State::Settled => "OPERATIONAL",
    }
}
