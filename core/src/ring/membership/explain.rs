//! Explains the membership protocol in the debug log.
//!
//! The protocol calls these functions where its state may have changed. They compare that state with what they have
//! last reported, and change nothing but that record, the [`Explained`].

use std::collections::{BTreeMap, BTreeSet};

use evensong_proto::ids::NodeId;

use super::contact::verdict::SUSPECT_AFTER;
use super::lease::Member;
use super::situation::Situation;
use super::totem::negotiation::Agreement;
use super::totem::round::Round;
use super::totem::state::State;
use super::totem::Totem;
use crate::debug::{ContactEvent, DebugEvent, GatherReason, MembershipEvent, Occasion, Topic};
use crate::ring::env::{Env, Outputs};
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

/// The states.
impl Explained {
    /// Forgets what has been reported, because the debug log is switched on or off.
    pub fn reset(&mut self) {
        *self = Explained::default();
    }

    /// This node is about to enter gather.
    pub fn explain_gather(&mut self, reason: GatherReason, situation: Situation<'_>, env: &Env, outputs: &mut Outputs) {
        self.proposal = None;
        self.waiting.clear();
        let is_restart = situation.totem.is_gathering();
        let topic = if is_restart { Topic::Contact } else { Topic::Membership };
        if !env.debug.has(topic) {
            return;
        }

        let occasion = Occasion { reason, nodes: nodes_behind(situation, reason) };
        if is_restart {
            return report(outputs, MembershipEvent::GatherRestarts(occasion));
        }
        if situation.totem.is_operational() || *situation.totem.state() == State::Idle {
            self.began = Some((env.now, occasion.clone()));
        }
        report(
            outputs,
            MembershipEvent::Gather {
                before: state_name(situation.totem.state()),
                ring: situation.totem.ring(),
                occasion,
            },
        );
    }

    /// Reports the proposal of the running gather, if it has changed.
    pub fn explain_proposal(&mut self, round: &Round, env: &Env, outputs: &mut Outputs) {
        if !env.debug.has(Topic::Contact) {
            return;
        }
        let failed = if round.is_closed() { None } else { Some(round.failed().to_vec()) };
        let proposal = MembershipEvent::Proposal { members: round.proposed(), failed };
        if self.proposal.as_ref() != Some(&proposal) {
            self.proposal = Some(proposal.clone());
            report(outputs, proposal);
        }
    }

    /// A ring of these `members` may not form before `until`. It waits for the return of the `awaited` nodes or, if
    /// there are none, for promises to expire.
    pub fn explain_wait(
        &mut self,
        members: &[NodeId],
        awaited: Vec<NodeId>,
        until: Instant,
        env: &Env,
        outputs: &mut Outputs,
    ) {
        if !env.debug.has(Topic::Membership) || self.waiting == members {
            return;
        }
        self.waiting = members.to_vec();
        let remaining = until.since(env.now);
        if awaited.is_empty() {
            report(outputs, MembershipEvent::AwaitsPromises { members: members.to_vec(), remaining });
        } else {
            report(outputs, MembershipEvent::AwaitsReturn { awaited, remaining });
        }
    }

    /// This node has entered commit or recovery, or has installed a ring.
    pub fn explain_state(&mut self, totem: &Totem, env: &Env, outputs: &mut Outputs) {
        if !env.debug.has(Topic::Membership) {
            return;
        }
        let ring = totem.ring();
        let event = match totem.state() {
            State::Commit(members) => MembershipEvent::Commit { ring, members: members.clone() },
            State::Recovery { transitional, .. } => {
                let timeout = totem.terms().map(|terms| terms.timeout);
                MembershipEvent::Recovery { ring, transitional: transitional.clone(), timeout }
            }
            State::Synchronizing => {
                let began = self.began.take().map(|(at, occasion)| (env.now.since(at), occasion));
                let rejected = Vec::from_iter(std::mem::take(&mut self.rejected_in_change));
                MembershipEvent::Operational { me: env.me, ring, members: totem.members().to_vec(), began, rejected }
            }
            State::Idle | State::Gather | State::Settled | State::Left => return,
        };
        report(outputs, event);
    }

    /// The ring of this `agreement` becomes the watched one, so any earlier rejection of its members is over.
    pub fn on_watch(&mut self, agreement: &Agreement) {
        for (node, _) in &agreement.members {
            self.rejected.remove(node);
        }
    }
}

/// The other nodes.
impl Explained {
    /// Reports what has changed about the other nodes: first the evidence, and then the rejections that follow from it.
    pub fn explain_nodes(&mut self, situation: Situation<'_>, env: &Env, outputs: &mut Outputs) {
        if env.debug.has(Topic::Contact) {
            self.explain_members(situation, env, outputs);
            self.explain_foreign_nodes(situation, env, outputs);
        }
        if env.debug.has(Topic::Membership) {
            self.explain_rejections(situation, env, outputs);
        }
    }

    fn explain_members(&mut self, situation: Situation<'_>, env: &Env, outputs: &mut Outputs) {
        let now = env.now;
        let mut reported = std::mem::take(&mut self.members);
        let Some(terms) = situation.watched().terms() else { return };
        for (node, member) in situation.watched().all() {
            // A member that has exited or is on another ring needs no promise, and owes no answer.
            if member.is_released() {
                continue;
            }
            let before = reported.remove(&node).unwrap_or_default();
            let condition = condition(situation, node, member, before.response, terms, now);

            let mut events = Vec::new();
            if condition.response != before.response && member.is_active() {
                events.push(response_event(situation, condition.response, node, member, terms, now));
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
            outputs.extend(events.into_iter().map(|event| DebugEvent::Contact(node, event).into()));
            self.members.insert(node, condition);
        }
    }

    fn explain_foreign_nodes(&mut self, situation: Situation<'_>, env: &Env, outputs: &mut Outputs) {
        let now = env.now;
        let is_foreign = |node: NodeId| !situation.shares_ring(node) && !situation.watches(node);
        let found = situation.peers.nodes(|node, candidacy| is_foreign(node) && candidacy.contact(now).is_some());
        let found = BTreeSet::from_iter(found);

        for &node in found.difference(&self.found) {
            let ring = situation.peers[node].candidacy.members().to_vec();
            // Other rings impose only a short probation, which is part of every merge.
            let probation =
                if situation.admission.is_protected() { situation.peers.probation_left(node, now) } else { Span::ZERO };
            outputs.push_back(DebugEvent::Contact(node, ContactEvent::Found { ring, probation }).into());
        }
        for &node in self.found.difference(&found) {
            if is_foreign(node) {
                outputs.push_back(DebugEvent::Contact(node, ContactEvent::Lost).into());
            }
        }
        self.found = found;
    }

    fn explain_rejections(&mut self, situation: Situation<'_>, env: &Env, outputs: &mut Outputs) {
        let now = env.now;
        let leases = situation.leases;
        let reported = std::mem::take(&mut self.rejected);
        for (node, member) in leases.watched().all() {
            let Some(cause) = member.cause() else { continue };
            self.rejected.insert(node);
            if reported.contains(&node) {
                continue;
            }
            if !situation.totem.is_operational() {
                self.rejected_in_change.insert(node);
            }
            let answered = now.since(member.responses().answered());
            let promised = leases.promised_until(node, member).unwrap_or_default().since(now);
            report(outputs, MembershipEvent::Rejected { node, cause: cause.to_string(), answered, promised });
        }
    }
}

fn nodes_behind(situation: Situation<'_>, reason: GatherReason) -> Vec<NodeId> {
    match (reason, situation.admission.merge()) {
        (GatherReason::Rejection, _) => situation.watched().nodes(|member| member.is_rejected()),
        (GatherReason::Merge, Some(merge)) => {
            merge.members().iter().copied().filter(|node| !situation.shares_ring(*node)).collect()
        }
        _ => Vec::new(),
    }
}

fn condition(
    situation: Situation<'_>,
    node: NodeId,
    member: &Member,
    before: Response,
    terms: Terms,
    now: Instant,
) -> Condition {
    let leases = situation.leases;
    Condition {
        response: response(situation, node, member, before, terms, now),
        rejects: member.rejects().to_vec(),
        has_own_promise_expired: leases.promised_until(node, member).is_some_and(|until| until <= now),
        has_held_promise_expired: leases.watched().lapses_at(member, terms) <= now,
    }
}

fn response(
    situation: Situation<'_>,
    node: NodeId,
    member: &Member,
    before: Response,
    terms: Terms,
    now: Instant,
) -> Response {
    // A short wait is common on a busy host, so it is no news. The monitor may excuse a longer one, but only an
    // answer ends it here.
    let responses = member.responses();
    let is_short = before == Response::Answers && responses.waited(now) < SUSPECT_AFTER;
    if !responses.is_missing() || is_short {
        return Response::Answers;
    }
    if member.hung_at().is_some_and(|at| at > responses.answered()) {
        return Response::Hangs;
    }
    // A member that waits for the token sends a request at every tick.
    let arrived = situation.peers[node].contact.echo.arrived;
    let is_still_sending = arrived > responses.answered() + SUSPECT_AFTER && now.since(arrived) < terms.lease() / 2;
    if is_still_sending {
        Response::Deaf
    } else {
        Response::Silent
    }
}

fn response_event(
    situation: Situation<'_>,
    response: Response,
    node: NodeId,
    member: &Member,
    terms: Terms,
    now: Instant,
) -> ContactEvent {
    let answered = now.since(member.responses().answered());
    let removal = situation.leases.silent_at(node, member).since(now);
    match response {
        Response::Answers => ContactEvent::Answers,
        Response::Silent => ContactEvent::Silent { answered, removal },
        Response::Deaf => ContactEvent::Deaf { answered, removal },
        Response::Hangs => ContactEvent::Hangs { answered, stall_limit: terms.stall_limit },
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
