//! Settles *conflicts*: one member has rejected another, so only one of the two can stay.
//!
//! The other members hear both parties, for example because only the link between those two has failed. This file
//! collects the evidence against each party, and `verdict` compares it.

use std::collections::{BTreeMap, BTreeSet};

use evensong_proto::ids::NodeId;

use super::scene::{Scene, RECENTLY};
use crate::ring::env::Env;
use crate::ring::membership::cause::Cause;
use crate::ring::membership::contact::verdict::{self, Record};
use crate::ring::membership::lease::{Member, WatchedRing};
use crate::ring::terms::Terms;
use crate::time::{Instant, Span};
use crate::wire::status::flag;

/// Members that joined within this time of each other count as equally old, as when they start together.
const SAME_AGE: Span = Span::from_millis(3000);

pub fn any_open(watched: &WatchedRing) -> bool {
    open(watched).next().is_some()
}

/// The open conflicts, as (active member, its entry in the table, an active member that it has rejected).
fn open(watched: &WatchedRing) -> impl Iterator<Item = (NodeId, &Member, NodeId)> {
    watched.active().flat_map(move |(node, member)| {
        let accused = member.rejects().iter().filter(|other| watched.is_active(**other));
        accused.map(move |other| (node, member, *other))
    })
}

/// One party of each conflict. Unless the loser is evident, there is none until the other members have had time to
/// report their own rejections.
pub fn losers(scene: Scene<'_>, terms: Terms) -> Vec<(NodeId, Cause)> {
    let Env { me, now, .. } = *scene.env;
    let watched = scene.watched();
    let ages = open(watched).map(|(_, accuser, _)| now.since(accuser.rejects_since()));
    let Some(age) = ages.max() else { return Vec::new() };

    let pairs = BTreeSet::from_iter(open(watched).map(|(accuser, _, accused)| (accuser, accused)));
    let parties = BTreeSet::from_iter(pairs.iter().flat_map(|(accuser, accused)| [*accuser, *accused]));
    let mut records = BTreeMap::new();
    for node in parties {
        records.insert(node, record(scene, node, terms));
    }

    let mut losers = verdict::evident_losers(&pairs, &records);
    if losers.is_empty() {
        let is_lowest_uninvolved = watched.active().all(|(node, _)| node > me || records.contains_key(&node));
        let wait = terms.margin() * verdict::margins_to_wait(&records, is_lowest_uninvolved);
        if age >= wait {
            losers = verdict::losers(&pairs, &records);
        }
    }
    losers.into_iter().map(|(node, opponent)| (node, cause(scene, node, &records[&node], opponent))).collect()
}

/// The cause for which `node`, which has this `record`, loses against its `opponent`.
fn cause(scene: Scene<'_>, node: NodeId, record: &Record, opponent: NodeId) -> Cause {
    if record.is_guest {
        return Cause::Omitted;
    }
    match scene.watched().get(node) {
        Some(member) if record.is_silent && member.responses().is_missing() => {
            Cause::Silent(scene.env.now.since(member.responses().answered()))
        }
        _ => Cause::Conflict(opponent),
    }
}

/// Collects the evidence against one party of a conflict.
fn record(scene: Scene<'_>, node: NodeId, terms: Terms) -> Record {
    let now = scene.env.now;
    let Some(member) = scene.watched().get(node) else { return Record::default() };
    let earliest_since = scene.watched().active().map(|(_, other)| other.since()).min().unwrap_or(now);
    let accusers = || open(scene.watched()).filter(|(_, _, accused)| *accused == node).map(|(_, accuser, _)| accuser);

    // A member is silent only if it has missed a request, because during short stalls a large ring polls only the
    // suspects.
    let is_silent_here = member.responses().is_missing() && scene.watched().is_late(member, terms.lease() / 2, now);
    let is_silent = is_silent_here || accusers().any(|accuser| shares_side(scene, accuser, terms, now));

    Record {
        is_guest: scene.is_guest(node),
        is_silent,
        is_convicted: accusers().any(|accuser| shares_verdict(scene, accuser)),
        waits_for_many: !scene.symptoms.has_suspects() && member.says(flag::WAITING_FOR_MANY),
        is_spare: scene.can_spare(&[node]),
        is_replaceable: scene.rule.could_be_quorate(&scene.with_substitutes(node)),
        is_faulty: is_faulty(member, now),
        loss: member.responses().loss(),
        is_no_accuser: !member.says(flag::ACCUSES),
        stalled: scene.peers[node].budget.level_at(now),
        is_joining: member.since() > scene.symptoms.stalls().progress(),
        juniority: member.since().since(earliest_since).0 / SAME_AGE.0,
    }
}

/// Whether `accuser` was on this node's side of a split that has ended too late for it: it has rejected several
/// members, and each of them has kept this node waiting for long too. The silence of a single member says nothing
/// about a conflict once it has ended, because the other members may not have noticed it.
fn shares_side(scene: Scene<'_>, accuser: &Member, terms: Terms, now: Instant) -> bool {
    if accuser.rejects().len() <= 1 {
        return false;
    }
    let mut accused = scene.watched().all().filter(|(node, _)| accuser.rejects().contains(node));
    accused.all(|(_, member)| member.responses().waited(now) >= terms.lease() / 2)
}

/// Whether `accuser` has rejected nodes for their stalls, and this node's own evidence agrees for all of them.
fn shares_verdict(scene: Scene<'_>, accuser: &Member) -> bool {
    let accuses_of_stalls = accuser.says(flag::ACCUSES);
    if !accuses_of_stalls || !scene.can_spare(accuser.rejects()) {
        return false;
    }

    let now = scene.env.now;
    let half_budget = scene.env.stall_budget().unwrap_or_default() / 2;
    let mut accused = scene.watched().active().filter(|(node, _)| accuser.rejects().contains(node));
    accused.all(|(node, member)| is_faulty(member, now) && scene.peers[node].budget.level_at(now) >= half_budget)
}

fn is_faulty(member: &Member, now: Instant) -> bool {
    member.responses().is_evidently_faulty() && member.responses().has_missed_within(RECENTLY, now)
}
