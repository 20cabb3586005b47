//! A *rescue* is a merge by which a ring that is losing its majority replaces the lost votes in the same membership
//! change, so that its clients see no loss of quorum.
//!
//! The *hosts* are the members that remain, and the lowest of them proposes the rescue. `Occasion` says when it starts,
//! `ring_with` which nodes it takes, and `must_wait` why it may not start yet.

use evensong_proto::ids::NodeId;

use super::reprieve;
use crate::ring::env::Env;
use crate::ring::membership::cause::Cause;
use crate::ring::membership::contact::candidacy::Rank;
use crate::ring::membership::lease::Member;
use crate::ring::membership::nodes::union;
use crate::ring::membership::situation::Situation;
use crate::wire::status::flag;

/// When a rescue is tried.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Occasion {
    /// This node has rejected a member.
    Rejection,
    /// A foreign node has answered, for which a `reprieve` may be waiting.
    Answer(NodeId),
    /// A reprieve or another wait for the next ring has ended.
    WaitEnded,
    /// The hosts have agreed on a ring of their own. This is the last try, so that their ring does form if it fails.
    Consensus,
}

/// Whether the `occasion` calls for a rescue.
pub fn is_called_for(situation: Situation<'_>, occasion: Occasion, env: &Env) -> bool {
    let Env { me, now, .. } = *env;
    if situation.admission.merge().is_some() && occasion != Occasion::Rejection {
        return false;
    }

    let Situation { totem, admission, .. } = situation;
    match occasion {
        Occasion::Rejection => is_losing_majority(situation, me),
        Occasion::Answer(node) => reprieve::running(situation, me, now).is_some() || can_replace(situation, node),
        Occasion::WaitEnded => is_losing_majority(situation, me) && totem.is_gathering() && !admission.has_failed(),
        Occasion::Consensus => is_losing_majority(situation, me) && !admission.has_had_last_try(),
    }
}

/// The ring that this node proposes for a rescue that is called for; `None` unless the right nodes are there, and this
/// node is the lowest host.
pub fn merged_ring(situation: Situation<'_>, occasion: Occasion, env: &Env) -> Option<Vec<NodeId>> {
    let hosts = situation.remaining(env.me);
    if hosts.first() != Some(&env.me) {
        return None;
    }
    let settled_candidates = situation.peers.select_at_once(&hosts, env.now);
    let mut settled_ring = ring_with(situation, &hosts, settled_candidates, env);

    let mut unsettled_ring = None;
    if occasion == Occasion::Consensus {
        // The last try also takes nodes that are in a membership change. They may have followed the other end of a
        // broken link, whose merge ends now that the members have chosen.
        let candidates = situation.peers.select_reaching(&hosts, env.now);
        if !rivals_come_first(situation, &hosts, &candidates) {
            unsettled_ring = ring_with(situation, &hosts, candidates, env);
        } else if !is_called_for(situation, Occasion::WaitEnded, env) {
            // Hosts that yield to their rivals get no more than an ordinary try.
            settled_ring = None;
        }
    }

    let mut rings = [settled_ring, unsettled_ring].into_iter().flatten();
    rings.find(|ring| !must_wait(situation, &hosts, ring, env))
}

/// Whether this node's ring had quorum or a majority, and the hosts of its closed gather are no majority.
pub fn is_losing_majority(situation: Situation<'_>, me: NodeId) -> bool {
    let had_quorum_or_majority = situation.rank_flags() != 0;
    had_quorum_or_majority && situation.totem.is_closed() && !situation.rule.is_majority(situation.remaining(me))
}

/// Whether the restarted daemon of `node` can still take its place in the gather that its exit has caused. The ring
/// has worked with that node, and may not form without it if the link between two other members is broken.
pub fn can_replace(situation: Situation<'_>, node: NodeId) -> bool {
    let has_exited = situation.watched().get(node).is_some_and(Member::has_exited);
    has_exited && situation.totem.is_in_closed_gather() && !situation.admission.has_failed()
}

/// The `hosts` and those `candidates` that are free to join them; `None` unless that ring could be quorate.
fn ring_with(
    situation: Situation<'_>,
    hosts: &[NodeId],
    mut candidates: Vec<NodeId>,
    env: &Env,
) -> Option<Vec<NodeId>> {
    // Nodes that have quorum without these hosts have outvoted them, unless both sides can be quorate.
    let has_outvoted_hosts = |node: NodeId| {
        !situation.rule.could_be_quorate(hosts) && situation.peers[node].candidacy.says(flag::QUORATE, env.now)
    };
    candidates.retain(|node| !situation.watches(*node) && !has_outvoted_hosts(*node));
    let ring = union(&candidates, hosts);

    let has_guests = ring.len() > hosts.len();
    if !has_guests || !could_keep_quorum(situation, &ring) {
        return None;
    }
    Some(ring)
}

/// Whether the next `ring` could take over the quorum of the installed one.
///
/// A lowered threshold counts only the votes of the installed ring. Other votes count towards the threshold of the
/// full configuration instead. The absent members know nothing of those votes, and on release 0.7.0 do not step
/// down for them. So they must be known to have left the ring, and must be too few for a quorum of their own.
fn could_keep_quorum(situation: Situation<'_>, ring: &[NodeId]) -> bool {
    let rule = situation.rule;
    if rule.counts_absent_nodes() {
        return rule.could_be_quorate(ring);
    }
    let (present, absent): (Vec<NodeId>, Vec<NodeId>) =
        situation.totem.members().iter().partition(|node| ring.contains(node));
    if rule.could_be_quorate(&present) {
        return true;
    }

    let all_votes = rule.sum(rule.votes.keys().copied());
    let is_full_majority = 2 * rule.sum(ring.iter().copied()) > all_votes;
    let have_absent_left = absent.iter().all(|node| !situation.shares_ring(*node));
    is_full_majority && have_absent_left && !rule.could_be_quorate(&absent)
}

/// Whether the rescue waits for a node that `ring` lacks. Usually it does so only while quorum is not about to end.
fn must_wait(situation: Situation<'_>, hosts: &[NodeId], ring: &[NodeId], env: &Env) -> bool {
    let has_time = reprieve::running(situation, env.me, env.now).is_some() || situation.rule.is_certain(hosts);
    let is_in_ring = |node: &NodeId| ring.contains(node);

    // Former members return together: one that is left out could be fenced, and the others would withhold quorum
    // for their promises to it. The loser of a conflict cannot come with the others.
    let may_return = |cause: Cause| !matches!(cause, Cause::Conflict(_));
    let former = situation.watched().nodes(|member| member.cause().is_some_and(may_return));
    let expects_former = situation.rule.could_be_quorate(hosts) || former.iter().any(is_in_ring);
    let lacks_former = expects_former && !former.iter().all(is_in_ring);

    // A guest brings the other members of its own ring, which are its companions.
    let mut companions = ring.iter().flat_map(|node| situation.peers[*node].candidacy.members());
    let lacks_companion = !companions.all(is_in_ring);

    if has_time {
        lacks_former || lacks_companion
    } else {
        // If this node was removed during a pause, it must not split a guest's ring even to keep its quorum.
        situation.monitor.pauses().was_removed_in_pause(situation.watched(), env.now) && lacks_companion
    }
}

/// Whether former members could get quorum with those of the `candidates` that reach them, and these `hosts` must
/// yield. Two sides that compete for the same candidates can both fail, and two that yield both lose quorum. So
/// only the higher-ranking side goes on, and only if it needs the votes.
fn rivals_come_first(situation: Situation<'_>, hosts: &[NodeId], candidates: &[NodeId]) -> bool {
    let reaches = |node: &NodeId, rival: &NodeId| situation.peers[*node].candidacy.reaches(*rival);
    let is_reached = |rival: &NodeId| candidates.iter().any(|node| reaches(node, rival));
    let mut rivals = situation.watched().nodes(|member| member.is_rejected());
    rivals.retain(|rival| !candidates.contains(rival) && is_reached(rival));

    let hosts_rank_higher = Rank::of(0, hosts) > Rank::of(0, &rivals);
    let hosts_come_first = hosts_rank_higher && !situation.rule.could_be_quorate(hosts);
    if hosts_come_first || rivals.is_empty() {
        return false;
    }

    let mut allies = candidates.to_vec();
    allies.retain(|node| rivals.iter().any(|rival| reaches(node, rival)));
    situation.rule.could_be_quorate(&union(&rivals, &allies))
}
