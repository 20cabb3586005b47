//! A *reprieve* is a time for which a quorate ring postpones the removal of members that will probably be back at once.
//!
//! Some rings do harm even if they last only for a moment:
//!
//! - A daemon has crashed, and the rest cannot be quorate without it. A ring of the rest would stop all resources,
//!   although the daemon may be restarted within a second. Its promise binds its successor, so the rest can safely keep
//!   quorum until that promise lapses.
//! - This node was removed while it was paused, and could be quorate without the others, as with `two_node`. A ring
//!   without them would have pacemaker fence the healthy nodes.
//!
//! corosync forms neither ring, because its gather waits. During a reprieve this node likewise stays in gather, and
//! admits the returning nodes by a `rescue`. Clients see them leave and join in one membership change.

use evensong_proto::ids::NodeId;

use crate::ring::membership::cause::Cause;
use crate::ring::membership::lease::Member;
use crate::ring::membership::situation::Situation;
use crate::ring::terms::Terms;
use crate::time::Instant;
use crate::wire::status::flag;

/// A reprieve that is running.
#[derive(Debug)]
pub struct Reprieve {
    pub until: Instant,
    /// The former members that are expected back.
    pub awaited: Vec<NodeId>,
}

/// The reprieve that is running, if there is one.
pub fn running(situation: Situation<'_>, me: NodeId, now: Instant) -> Option<Reprieve> {
    let watched = situation.watched();
    let terms = watched.terms()?;
    if !situation.totem.is_in_closed_gather() || !situation.rule.has_quorum() {
        return None;
    }
    let is_final = |member: &Member| matches!(member.cause(), Some(Cause::Left | Cause::Resigned));
    if watched.all().any(|(_, member)| is_final(member)) {
        return None;
    }
    let remaining = situation.remaining(me);
    if situation.admission.is_demanded(&remaining) {
        return None;
    }

    let reprieve = if situation.rule.could_be_quorate(&remaining) {
        after_pause(situation, &remaining, terms)?
    } else {
        after_crash(situation, &remaining, terms, me, now)?
    };
    if reprieve.until <= now || reprieve.awaited.is_empty() {
        return None;
    }
    Some(reprieve)
}

/// The reprieve for the members that have removed this node while it was paused. It may have ended already.
fn after_pause(situation: Situation<'_>, remaining: &[NodeId], terms: Terms) -> Option<Reprieve> {
    let mut surprised = situation.monitor.pauses().surprised();
    // A majority that was not paused has not missed its own removal, so the others have really left.
    if surprised.is_some() && situation.rule.is_majority(remaining.iter().copied()) {
        surprised = None;
    }

    let awaited = situation.watched().nodes(|member| member.cause().is_some_and(|cause| cause != Cause::Ended));
    let began = situation.monitor.pauses().resumed().max(surprised)?;
    Some(Reprieve { until: began + terms.round(), awaited })
}

/// The reprieve for crashed daemons whose votes the `remaining` members need. It may have ended already.
fn after_crash(
    situation: Situation<'_>,
    remaining: &[NodeId],
    terms: Terms,
    me: NodeId,
    now: Instant,
) -> Option<Reprieve> {
    let watched = situation.watched();
    let awaited = watched.nodes(|member| matches!(member.cause(), Some(Cause::Ended | Cause::Reported(_))));

    // A restarted daemon that has quorum without this node will not take its old place.
    let has_own_quorum = |node: &NodeId| situation.peers[*node].candidacy.says(flag::QUORATE, now);
    let restored_ring = [remaining, &awaited].concat();
    let would_suffice = situation.rule.could_be_quorate(&restored_ring) && !awaited.iter().any(has_own_quorum);

    let awaited_members = awaited.iter().filter_map(|node| watched.get(*node));
    let lapses = awaited_members.map(|member| watched.lapses_at(member, terms));
    let own_expiry = situation.leases.expiry(me, situation.rule);
    let until = lapses.chain(own_expiry).min()?;
    if !would_suffice {
        return None;
    }
    Some(Reprieve { until, awaited })
}
