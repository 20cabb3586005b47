//! A *rescue* is a merge by which a ring that is losing its majority replaces the lost votes at once.
//!
//! The lowest remaining member proposes it when it rejects a member, and when a node answers for which a `reprieve`
//! waits. It tries again when a wait for the next ring ends, unless a merge has failed meanwhile. The last try comes
//! when the members have agreed on a ring without a majority, and there is only one, so that this ring does form.

use evensong_proto::ids::NodeId;

use super::candidacy::Rank;
use super::merging::union;
use crate::ring::env::Env;
use crate::ring::membership::cause::Cause;
use crate::ring::membership::totem::state::{Demand, State};
use crate::ring::membership::Membership;
use crate::wire::status::flag;

impl Membership {
    /// Returns true if this node's ring had quorum or a majority, the next ring is formed in a closed gather, and the
    /// members that this node has not rejected are not a majority.
    pub(in crate::ring) fn is_losing_majority(&self, me: NodeId) -> bool {
        self.rank_flags() != 0 && self.is_closed() && !self.rule.is_majority(self.remaining(me))
    }

    /// Whether the restarted daemon of `node` can still take its place in the gather that its exit has caused. The ring
    /// has worked with that node, and may not form without it if the link between two other members is broken.
    pub(super) fn can_replace(&self, node: NodeId) -> bool {
        let has_exited = self.monitor.leases.get(node).is_some_and(|member| member.has_exited());
        has_exited && self.state == State::Gather && self.is_closed() && !self.admission.has_failed
    }

    /// At the lowest remaining member, replaces the lost votes with candidates in the same membership change, so that
    /// no ring without quorum is installed in between.
    pub(in crate::ring) fn rescue(&mut self, env: &Env) -> Option<Demand> {
        self.rescue_with(self.peers.select_at_once(&self.remaining(env.me), env.now), env)
    }

    fn rescue_with(&mut self, candidates: Vec<NodeId>, env: &Env) -> Option<Demand> {
        let hosts = self.remaining(env.me);
        let (reprieve, is_viable) = (self.reprieve(env.me, env.now), self.rule.could_be_quorate(&hosts));
        // Nodes that have quorum without these hosts have outvoted them, unless both sides can be quorate.
        let is_free = |node: &NodeId| {
            !self.watches(*node) && (is_viable || !self.peers[*node].candidacy.says(flag::QUORATE, env.now))
        };
        let guests = candidates.into_iter().filter(is_free);
        let members = union(&Vec::from_iter(guests), &hosts);
        // After the threshold has been lowered, only former members are known not to raise it again.
        let keeps_threshold = self.rule.counts_absent_nodes() || members.iter().all(|node| self.members.contains(node));
        let suffices = members.len() > hosts.len() && keeps_threshold && self.rule.could_be_quorate(&members);
        // Unless quorum is about to end, former members return together: one that is left out could be fenced, and the
        // others would withhold quorum for their promises to it. The loser of a conflict cannot come with the others.
        let has_time = reprieve.is_some() || self.rule.is_certain(&hosts);
        let former =
            self.monitor.leases.nodes(|it| it.rejected.is_some_and(|cause| !matches!(cause, Cause::Conflict(_))));
        let has_former = is_viable || former.iter().any(|node| members.contains(node));
        let awaits_former = has_time && has_former && !former.iter().all(|node| members.contains(node));
        // Nor is a guest taken from its companions then, or by a node whose lease has ended during a pause.
        let mut companions = members.iter().flat_map(|node| &self.peers[*node].candidacy.members);
        let keeps_rings_whole = has_time || self.monitor.was_removed_in_pause(env.now);
        let awaits_companion = keeps_rings_whole && !companions.all(|node| members.contains(node));
        (hosts.first() == Some(&env.me) && suffices && !awaits_former && !awaits_companion)
            .then(|| self.propose_merge(members, env))
    }

    /// Tries a rescue once more when the members have agreed on a ring without a majority. Unless former members have
    /// a better claim, it does so even after a failed one, and with candidates that are in a membership change. Those
    /// may have followed the other end of a broken link, whose merge ends now that the members have chosen.
    pub(in crate::ring) fn rescue_after_consensus(&mut self, env: &Env) -> Option<Demand> {
        let is_open = self.admission.merge.is_none() && self.is_losing_majority(env.me);
        if !is_open || std::mem::replace(&mut self.admission.has_had_last_try, true) {
            return None;
        }
        let hosts = self.remaining(env.me);
        let candidates = self.peers.select_reaching(&hosts, env.now);
        if self.rivals_come_first(&hosts, &candidates) {
            return self.rescue_after_wait(env);
        }
        self.rescue(env).or_else(|| self.rescue_with(candidates, env))
    }

    /// Whether former members could get quorum with those of the `candidates` that reach them, and these `hosts` must
    /// yield. Two sides that compete for the same candidates can both fail, and two that yield both lose quorum. So
    /// only the higher-ranking side goes on, and only if it needs the votes.
    fn rivals_come_first(&self, hosts: &[NodeId], candidates: &[NodeId]) -> bool {
        let reaches = |node: &NodeId, rival: &NodeId| self.peers[*node].candidacy.reaches(*rival);
        let mut rivals = self.monitor.leases.nodes(|member| member.rejected.is_some());
        rivals.retain(|rival| !candidates.contains(rival) && candidates.iter().any(|node| reaches(node, rival)));
        let allies = candidates.iter().copied().filter(|node| rivals.iter().any(|rival| reaches(node, rival)));
        let has_claim = Rank::of(0, hosts) > Rank::of(0, &rivals) && !self.rule.could_be_quorate(hosts);
        !has_claim && !rivals.is_empty() && self.rule.could_be_quorate(&union(&rivals, &Vec::from_iter(allies)))
    }

    /// Tries a rescue with the candidates that there are, when a reprieve or another wait for the next ring ends.
    pub(in crate::ring) fn rescue_after_wait(&mut self, env: &Env) -> Option<Demand> {
        let is_open = self.state == State::Gather && self.admission.merge.is_none() && !self.admission.has_failed;
        (is_open && self.is_losing_majority(env.me)).then(|| self.rescue(env))?
    }
}
