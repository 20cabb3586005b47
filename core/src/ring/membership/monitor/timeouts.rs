//! The two rules that follow from the failure timeout, one for each end of a promise.
//!
//! - When the promises that this node *holds* have lapsed, its lease has expired. It steps down, and rejects the
//!   members that have not renewed them ([`lapsing_members`]).
//! - When the promise that this node has *made* to a member has expired, that member is silent and is rejected
//!   ([`silent_members`]). A member whose daemon hangs gets longer.

use std::collections::BTreeSet;

use evensong_proto::ids::NodeId;

use super::scene::Scene;
use super::silence::CommonSilence;
use crate::ring::env::Env;
use crate::ring::membership::cause::Cause;
use crate::ring::membership::lease::Member;
use crate::ring::mutation::Mutation;
use crate::ring::terms::Terms;
use crate::time::{Instant, Span};

/// The active members to which this node's promise has expired.
pub fn silent_members(scene: Scene<'_>, terms: Terms) -> Vec<(NodeId, Cause)> {
    let Env { now, rules, .. } = *scene.env;
    let delay = if rules.on(Mutation::SilentRemoval) { Span::ZERO } else { terms.stall_limit };

    let mut silent = Vec::new();
    for (node, member) in scene.watched().active() {
        let silence = now.since(member.responses().answered());
        let is_silent = if rules.on(Mutation::PromiseWait) {
            scene.leases.silent_at(node, member).after(delay) <= now
        } else {
            silence >= terms.timeout / 2
        };
        if is_silent {
            silent.push((node, Cause::Silent(silence)));
        }
    }
    silent
}

/// The members that this node rejects when it steps down: those whose promises lapse, and then the other members of
/// their common `silence`.
pub fn lapsing_members(scene: Scene<'_>, silence: &CommonSilence, terms: Terms) -> Vec<(NodeId, Cause)> {
    let now = scene.env.now;
    let mut rejected = Vec::new();
    let mut companions: BTreeSet<NodeId> = BTreeSet::new();
    for (node, member) in scene.watched().active() {
        if is_lapsing(scene, member, terms, now) {
            let silent_for = now.since(member.responses().answered());
            rejected.push((node, Cause::Outvoted(silent_for)));
            companions.extend(silence.companions(node, now));
        }
    }
    for node in companions {
        rejected.push((node, Cause::Omitted));
    }
    rejected
}

/// Whether a node that steps down must reject this member, because its promise has lapsed. If the
/// member has just missed a request, it suffices that its promise is about to lapse.
fn is_lapsing(scene: Scene<'_>, member: &Member, terms: Terms, now: Instant) -> bool {
    // Reinstated and hung members are kept, because they will renew their promises. A reinstated member does so
    // when it forwards the new ring's token, and a hung one does so when it resumes.
    if member.is_reinstated() || member.is_hung(terms, now) {
        return false;
    }
    // Rejecting a member that answers would end every new ring in its first rotation, before the token has renewed
    // the lease. One that does not answer gets no such time, because sbd needs the ring without it.
    if member.awaits_second_visit() && !member.responses().is_missing() {
        return false;
    }
    let has_just_missed = member.responses().has_missed_within(terms.late(), now);
    let horizon = if has_just_missed { now + terms.late() } else { now };
    scene.watched().lapses_at(member, terms) <= horizon
}

/// By when this node must have given up quorum after its lease expired at `expiry`; `None` if its ring could not be
/// quorate anyway.
pub fn hard_deadline(scene: Scene<'_>, expiry: Instant, terms: Terms) -> Option<Instant> {
    let nodes = BTreeSet::from_iter(scene.watched().voters().map(|(node, _)| node).chain([scene.env.me]));
    if !scene.rule.could_be_quorate(&Vec::from_iter(nodes)) {
        return None;
    }
    let time = if scene.env.rules.on(Mutation::MinorityRing) { terms.margin() / 2 } else { Span::ZERO };
    Some(expiry + time)
}

/// The next time at which a promise or this node's lease expires, so that the rules must be applied again.
pub fn next_expiry(scene: Scene<'_>, terms: Terms) -> Option<Instant> {
    let expiry = scene.leases.expiry(scene.env.me, scene.rule);
    let hard_deadline = expiry.and_then(|expiry| hard_deadline(scene, expiry, terms));
    let removals = scene.watched().active().map(|(node, member)| scene.leases.silent_at(node, member));

    let times = removals.chain(expiry).chain(hard_deadline);
    times.filter(|at| *at > scene.env.now).min()
}

/// Whether a large ring must poll all members without its usual pause between rounds (`WatchedRing::slack`), because
/// this node's lease is about to expire.
pub fn needs_round(scene: Scene<'_>, terms: Terms) -> bool {
    let Env { me, now, .. } = *scene.env;
    let is_large_ring = scene.watched().slack() > Span::ZERO;
    if !is_large_ring {
        return false;
    }
    let Some(expiry) = scene.leases.expiry(me, scene.rule) else { return false };
    now < expiry && expiry <= now.after(terms.late())
}
