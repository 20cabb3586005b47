//! A *rescue* is a merge by which a ring that is losing its majority replaces the lost votes in the same membership
//! change, so that its clients see no loss of quorum.
//!
//! The *hosts* are the members that remain, and the lowest of them proposes the rescue. `Occasion` says when it starts,
//! `ring_with` which nodes it takes, and `must_wait` why it may not start yet.

use evensong_proto::ids::NodeId;

use super::candidacy::Rank;
use super::merging::union;
use crate::ring::env::Env;
use crate::ring::membership::cause::Cause;
use crate::ring::membership::lease::Member;
use crate::ring::membership::totem::state::{Demand, State};
use crate::ring::membership::Membership;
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

impl Membership {
    /// Proposes a rescue, if the occasion calls for one and the right nodes are there.
    pub(in crate::ring) fn rescue(&mut self, occasion: Occasion, env: &Env) -> Option<Demand> {
        if !self.calls_for_rescue(occasion, env) {
            return None;
        }
        let hosts = self.remaining(env.me);
        let settled_candidates = self.peers.select_at_once(&hosts, env.now);
        let mut settled_ring = self.ring_with(&hosts, settled_candidates, env);

        let mut unsettled_ring = None;
        if occasion == Occasion::Consensus {
            self.admission.attempts.has_had_last_try = true;
            // The last try also takes nodes that are in a membership change. They may have followed the other end of a
            // broken link, whose merge ends now that the members have chosen.
            let candidates = self.peers.select_reaching(&hosts, env.now);
            if !self.rivals_come_first(&hosts, &candidates) {
                unsettled_ring = self.ring_with(&hosts, candidates, env);
            } else if settled_ring.is_some() && !self.calls_for_rescue(Occasion::WaitEnded, env) {
                // Hosts that yield to their rivals get no more than an ordinary try.
                settled_ring = None;
            }
        }

        let mut rings = [settled_ring, unsettled_ring].into_iter().flatten();
        let members = rings.find(|ring| !self.must_wait(&hosts, ring, env))?;
        if hosts.first() != Some(&env.me) {
            return None;
        }
        Some(self.propose_merge(members, env))
    }

    fn calls_for_rescue(&self, occasion: Occasion, env: &Env) -> bool {
        let Env { me, now, .. } = *env;
        if self.admission.merge.is_some() && occasion != Occasion::Rejection {
            return false;
        }

        let attempts = &self.admission.attempts;
        match occasion {
            Occasion::Rejection => self.is_losing_majority(me),
            Occasion::Answer(node) => self.reprieve(me, now).is_some() || self.can_replace(node),
            Occasion::WaitEnded => self.is_losing_majority(me) && self.state == State::Gather && !attempts.has_failed,
            Occasion::Consensus => self.is_losing_majority(me) && !attempts.has_had_last_try,
        }
    }

    /// Whether this node's ring had quorum or a majority, and the hosts of its closed gather are no majority.
    pub(super) fn is_losing_majority(&self, me: NodeId) -> bool {
        let had_quorum_or_majority = self.rank_flags() != 0;
        had_quorum_or_majority && self.is_closed() && !self.rule.is_majority(self.remaining(me))
    }

    /// Whether the restarted daemon of `node` can still take its place in the gather that its exit has caused. The ring
    /// has worked with that node, and may not form without it if the link between two other members is broken.
    pub(super) fn can_replace(&self, node: NodeId) -> bool {
        let has_exited = self.monitor.leases.get(node).is_some_and(Member::has_exited);
        let is_in_closed_gather = self.state == State::Gather && self.is_closed();
        has_exited && is_in_closed_gather && !self.admission.attempts.has_failed
    }

    /// The `hosts` and those `candidates` that are free to join them; `None` unless that ring could be quorate.
    fn ring_with(&self, hosts: &[NodeId], mut candidates: Vec<NodeId>, env: &Env) -> Option<Vec<NodeId>> {
        // Nodes that have quorum without these hosts have outvoted them, unless both sides can be quorate.
        let has_outvoted_hosts = |node: NodeId| {
            !self.rule.could_be_quorate(hosts) && self.peers[node].candidacy.says(flag::QUORATE, env.now)
        };
        candidates.retain(|node| !self.watches(*node) && !has_outvoted_hosts(*node));
        let ring = union(&candidates, hosts);

        let has_guests = ring.len() > hosts.len();
        if !has_guests || !self.could_keep_quorum(&ring) {
            return None;
        }
        Some(ring)
    }

    /// Whether the next `ring` could take over the quorum of the installed one.
    ///
    /// A lowered threshold counts only the votes of the installed ring. Other votes count towards the threshold of the
    /// full configuration instead. The absent members know nothing of those votes, and on release 0.7.0 do not step
    /// down for them. So they must be known to have left the ring, and must be too few for a quorum of their own.
    fn could_keep_quorum(&self, ring: &[NodeId]) -> bool {
        let rule = &self.rule;
        if rule.counts_absent_nodes() {
            return rule.could_be_quorate(ring);
        }
        let (present, absent): (Vec<NodeId>, Vec<NodeId>) = self.members.iter().partition(|node| ring.contains(node));
        if rule.could_be_quorate(&present) {
            return true;
        }

        let all_votes = rule.sum(rule.votes.keys().copied());
        let is_full_majority = 2 * rule.sum(ring.iter().copied()) > all_votes;
        let have_absent_left = absent.iter().all(|node| !self.shares_ring(*node));
        is_full_majority && have_absent_left && !rule.could_be_quorate(&absent)
    }

    /// Whether the rescue waits for a node that `ring` lacks. Usually it does so only while quorum is not about to end.
    fn must_wait(&self, hosts: &[NodeId], ring: &[NodeId], env: &Env) -> bool {
        let has_time = self.reprieve(env.me, env.now).is_some() || self.rule.is_certain(hosts);
        let is_in_ring = |node: &NodeId| ring.contains(node);

        // Former members return together: one that is left out could be fenced, and the others would withhold quorum
        // for their promises to it. The loser of a conflict cannot come with the others.
        let may_return = |cause: Cause| !matches!(cause, Cause::Conflict(_));
        let former = self.monitor.leases.nodes(|member| member.rejected.is_some_and(may_return));
        let expects_former = self.rule.could_be_quorate(hosts) || former.iter().any(is_in_ring);
        let lacks_former = expects_former && !former.iter().all(is_in_ring);

        // A guest brings the other members of its own ring, which are its companions.
        let mut companions = ring.iter().flat_map(|node| &self.peers[*node].candidacy.members);
        let lacks_companion = !companions.all(is_in_ring);

        if has_time {
            lacks_former || lacks_companion
        } else {
            // If this node was removed during a pause, it must not split a guest's ring even to keep its quorum.
            self.monitor.was_removed_in_pause(env.now) && lacks_companion
        }
    }

    /// Whether former members could get quorum with those of the `candidates` that reach them, and these `hosts` must
    /// yield. Two sides that compete for the same candidates can both fail, and two that yield both lose quorum. So
    /// only the higher-ranking side goes on, and only if it needs the votes.
    fn rivals_come_first(&self, hosts: &[NodeId], candidates: &[NodeId]) -> bool {
        let reaches = |node: &NodeId, rival: &NodeId| self.peers[*node].candidacy.reaches(*rival);
        let is_reached = |rival: &NodeId| candidates.iter().any(|node| reaches(node, rival));
        let mut rivals = self.monitor.leases.nodes(|member| member.rejected.is_some());
        rivals.retain(|rival| !candidates.contains(rival) && is_reached(rival));

        let hosts_rank_higher = Rank::of(0, hosts) > Rank::of(0, &rivals);
        let hosts_come_first = hosts_rank_higher && !self.rule.could_be_quorate(hosts);
        if hosts_come_first || rivals.is_empty() {
            return false;
        }

        let mut allies = candidates.to_vec();
        allies.retain(|node| rivals.iter().any(|rival| reaches(node, rival)));
        self.rule.could_be_quorate(&union(&rivals, &allies))
    }
}
