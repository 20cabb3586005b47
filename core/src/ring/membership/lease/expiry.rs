//! The second half of the safety rule: when this node's lease expires, so that it must give up quorum.
//!
//! The *lease* consists of the promises that this node holds from members and from candidates. `promises` has the first
//! half of the rule, which says when the other nodes may be quorate without this one.

use std::collections::BTreeMap;

use evensong_proto::ids::NodeId;

use super::candidates::CandidatePromises;
use super::watched::WatchedRing;
use crate::ring::terms::Terms;
use crate::time::Instant;
use crate::votes::QuorumRule;

/// When this node's lease expires. That is the first time at which some member's promise has lapsed and this node
/// is outvoted. Its side consists of itself and the nodes whose promises it still holds. It is outvoted if that
/// side could not be quorate, but all other nodes together could.
pub fn lease_expiry(
    watched: &WatchedRing,
    candidates: &CandidatePromises,
    me: NodeId,
    rule: &QuorumRule,
) -> Option<Instant> {
    let terms = watched.terms()?;
    let needed = watched.voters().filter(|(_, member)| !member.is_replaced());
    let first_lapse = needed.map(|(_, member)| watched.lapses_at(member, terms)).min()?;

    let held = held_promises(watched, candidates, terms, rule);
    let mut lapses = Vec::from_iter(held.iter().map(|(node, until)| (*until, *node)));
    // This entry removes no votes. It covers the case that this node is outvoted even before any promise lapses.
    lapses.push((Instant(0), NodeId(0)));
    lapses.sort_unstable();

    let mut votes = rule.sum(held.keys().copied().chain([me]));
    for (at, lost) in lapses {
        votes -= rule.votes_of(lost);
        let is_on_own_side = |node| node == me || held.get(&node).is_some_and(|until| *until > at);
        if rule.is_outvoted(votes, is_on_own_side) {
            return Some(at.max(first_lapse));
        }
    }
    None
}

/// The nodes whose promises count for this node's lease, each with the time until which this node relies on them.
fn held_promises(
    watched: &WatchedRing,
    candidates: &CandidatePromises,
    terms: Terms,
    rule: &QuorumRule,
) -> BTreeMap<NodeId, Instant> {
    // A lowered quorum threshold counts only the votes of the quorate ring. The promises of candidates, and of the
    // guests of a merge, then rule out no quorum.
    let is_lowered = !rule.counts_absent_nodes();
    let mut held = if is_lowered { BTreeMap::new() } else { candidates.held().clone() };
    for (node, member) in watched.voters() {
        if is_lowered && rule.has_quorum_without(node) {
            continue;
        }
        let until = held.entry(node).or_default();
        *until = watched.held_until(member, terms).max(*until);
    }
    held
}
