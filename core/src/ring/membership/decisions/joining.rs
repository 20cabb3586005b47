//! The candidate's side of admission: its promises to the host ring, and when it is willing to join that ring.
//!
//! `admission` explains the connectivity check and its terms. In identifiers, `host` means a member of the host ring.

use evensong_proto::ids::{NodeId, RingId};

use crate::ring::env::Env;
use crate::ring::membership::contact::peers::Peer;
use crate::ring::membership::nodes::{union, without};
use crate::ring::membership::situation::Situation;
use crate::time::{Instant, Span};
use crate::wire::join::Join;
use crate::wire::status::{flag, Mark};

/// The length of a candidate's promise to the members of a ring that it may join, plus the delay of the path. It
/// must be shorter than `MERGE_TIMEOUT`: if the candidate has promised two rings and then joins one, its promise to the
/// other has to expire before that merge times out.
const CANDIDATE_PROMISE: Span = Span::from_millis(1000);

/// Until when this node, as a candidate, promises not to be quorate in a ring without `host`, if it makes a promise.
/// The host is on `ring`, and has answered the request that this node has `sent` at that time.
///
/// If the host ring loses a member, that ring can then keep its quorum until this node has replaced that member,
/// because this node and the lost member cannot be quorate without `host`. Where the quorum threshold has been lowered,
/// the promise also prevents a second quorate ring. No promise is made if this node's own ring could be quorate, or
/// during a membership change other than a merge with `host`.
pub fn promise_end(
    situation: Situation<'_>,
    host: NodeId,
    ring: RingId,
    sent: Instant,
    now: Instant,
) -> Option<Instant> {
    if !may_support(situation, host, ring, now) {
        return None;
    }
    let is_free = situation.totem.is_settled() || situation.admission.is_merging(host);
    if !is_free || situation.rule.could_be_quorate(situation.totem.members()) {
        return None;
    }

    // The answer of a host that has just woken up measures its pause, and not the path. A promise of that length could
    // keep this node from forming any ring for seconds, if the merge fails.
    let Peer { contact, candidacy, .. } = &situation.peers[host];
    let delay = if candidacy.was_silent_at(sent) { Span::ZERO } else { contact.spacing() * 2 };
    Some(now + CANDIDATE_PROMISE + delay)
}

/// Whether this node's vote may keep up the lease of `host`, which is on `ring`.
///
/// A host that was paused can have missed a later quorate ring. That ring may have moved the tie-breaker or lowered
/// the threshold, so that a part of it stays quorate even without this node. The host counts by the rule of its own
/// ring, and cannot see that.
fn may_support(situation: Situation<'_>, host: NodeId, ring: RingId, now: Instant) -> bool {
    let is_superseded = ring.seq < situation.rule.latest_quorate_seq;
    !is_superseded && !may_count_without(situation, host, now)
}

/// Whether a ring without `host` may still be quorate with this node's vote, because a member of it holds a promise
/// of this node or of its previous daemon. A promise to `host` would then let a second ring count the same vote.
///
/// The members that `host` lists prove nothing, because it may have been paused during its own removal. Each holder
/// must itself report a ring with `host`, unless this node's promise as a fellow member of `host` still lasts. That
/// promise has kept this node out of every quorate ring without `host`.
fn may_count_without(situation: Situation<'_>, host: NodeId, now: Instant) -> bool {
    if situation.leases.has_promised_as_member(host, now) {
        return false;
    }
    let is_with_host = |node: NodeId| {
        let candidacy = &situation.peers[node].candidacy;
        candidacy.contact(now).is_some() && candidacy.members().contains(&host)
    };
    let holders = situation.leases.holders(now);
    holders.into_iter().any(|node| node != host && !situation.shares_ring(node) && !is_with_host(node))
}

/// Whether this node may report `flag::ACCEPTED` to `host`, the representative of its host ring: all members of
/// that ring are ready for it, and its own state and promises allow the merge.
pub fn is_accepted_by(situation: Situation<'_>, host: NodeId, env: &Env) -> bool {
    let hosts = situation.peers[host].candidacy.members();
    let are_ready = hosts.iter().all(|node| situation.peers[*node].candidacy.says(flag::READY, env.now));
    let is_free = is_available(situation) && situation.discovery_left(env.now) == Span::ZERO;
    are_ready && is_free && situation.ask_permit(&union(hosts, situation.totem.members()), env).is_ok()
}

/// Whether the join of a foreign node invites this node into a higher-ranking ring that it can join.
pub fn is_invited_by(situation: Situation<'_>, join: &Join, mark: Mark, env: &Env) -> bool {
    let Env { me, now, .. } = *env;
    let is_invitation = mark.has(flag::MERGES) && join.proc.contains(&me);
    if !is_invitation {
        return false;
    }

    // Only the proposer's join counts, because a host that has lost contact with the proposer keeps repeating the
    // join of a failed merge.
    let hosts = without(&join.proc, situation.totem.members());
    let senders_ring = situation.peers[join.from].candidacy.members();
    let mut inviting = senders_ring.iter().copied().filter(|node| hosts.contains(node));
    let proposer = inviting.next();
    if proposer != Some(join.from) {
        return false;
    }

    let reaches_other_hosts = inviting.all(|node| situation.peers.is_in_contact(node, now));
    let is_better_ring = situation.peers.would_join(join.from, hosts.len(), situation.rank(), now);
    reaches_other_hosts && is_better_ring && is_available(situation)
}

/// Whether this node and its ring can join another one.
fn is_available(situation: Situation<'_>) -> bool {
    let is_intact = situation.totem.is_operational() && !situation.watched().has_rejected();
    is_intact && situation.admission.newer_config().is_none()
}
