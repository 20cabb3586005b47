//! A *rescue* is a merge by which a ring that is losing its majority replaces the lost votes in the same membership
//! change, so that its clients see no loss of quorum.
//!
//! The *hosts* are the members that remain, and the lowest of them proposes the rescue. `Occasion` says when it starts,
//! `ring_with` whom it takes, and `must_wait` why it may not start yet.

use evensong_proto::ids::NodeId;

use super::candidacy::Rank;
use super::merging::union;
use crate::ring::env::Env;
use crate::ring::membership::cause::Cause;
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
        let hosts = self.calls_for_rescue(occasion, env).then(|| self.remaining(env.me))?;
        let mut settled = self.ring_with(&hosts, self.peers.select_at_once(&hosts, env.now), env);
        let mut unsettled = None;
        if occasion == Occasion::Consensus {
            self.admission.attempts.has_had_last_try = true;
            // The last try also takes nodes that are in a membership change. They may have followed the other end of a
            // broken link, whose merge ends now that the members have chosen.
            let candidates = self.peers.select_reaching(&hosts, env.now);
            match self.rivals_come_first(&hosts, &candidates) {
                true => settled = settled.filter(|_| self.calls_for_rescue(Occasion::WaitEnded, env)),
                false => unsettled = self.ring_with(&hosts, candidates, env),
            }
        }
        let members = settled.into_iter().chain(unsettled).find(|ring| !self.must_wait(&hosts, ring, env))?;
        (hosts.first() == Some(&env.me)).then(|| self.propose_merge(members, env))
    }

    fn calls_for_rescue(&self, occasion: Occasion, &Env { me, now, .. }: &Env) -> bool {
        let admission = &self.admission;
        match occasion {
            Occasion::Rejection => self.is_losing_majority(me),
            _ if admission.merge.is_some() => false,
            Occasion::Answer(node) => self.reprieve(me, now).is_some() || self.can_replace(node),
            Occasion::WaitEnded => {
                self.is_losing_majority(me) && self.state == State::Gather && !admission.attempts.has_failed
            }
            Occasion::Consensus => self.is_losing_majority(me) && !admission.attempts.has_had_last_try,
        }
    }

    /// Whether this node's ring had quorum or a majority, and the hosts of its closed gather are no majority.
    pub(super) fn is_losing_majority(&self, me: NodeId) -> bool {
        self.rank_flags() != 0 && self.is_closed() && !self.rule.is_majority(self.remaining(me))
    }

    /// Whether the restarted daemon of `node` can still take its place in the gather that its exit has caused. The ring
    /// has worked with that node, and may not form without it if the link between two other members is broken.
    pub(super) fn can_replace(&self, node: NodeId) -> bool {
        let has_exited = self.monitor.leases.get(node).is_some_and(|member| member.has_exited());
        has_exited && self.state == State::Gather && self.is_closed() && !self.admission.attempts.has_failed
    }

    /// The `hosts` and those `candidates` that are free to join them; `None` unless that ring could be quorate.
    fn ring_with(&self, hosts: &[NodeId], mut candidates: Vec<NodeId>, env: &Env) -> Option<Vec<NodeId>> {
        // Nodes that have quorum without these hosts have outvoted them, unless both sides can be quorate.
        let has_won = |node: NodeId| self.peers[node].candidacy.says(flag::QUORATE, env.now);
        candidates.retain(|node| !self.watches(*node) && (self.rule.could_be_quorate(hosts) || !has_won(*node)));
        let ring = union(&candidates, hosts);
        // After the threshold has been lowered, only former members are known not to raise it again.
        let keeps_threshold = self.rule.counts_absent_nodes() || ring.iter().all(|node| self.members.contains(node));
        (ring.len() > hosts.len() && keeps_threshold && self.rule.could_be_quorate(&ring)).then_some(ring)
    }

    /// Whether the rescue waits for a node that `ring` lacks. Usually it does so only while quorum is not about to end.
    fn must_wait(&self, hosts: &[NodeId], ring: &[NodeId], env: &Env) -> bool {
        let has_time = self.reprieve(env.me, env.now).is_some() || self.rule.is_certain(hosts);
        let is_in = |node: &NodeId| ring.contains(node);
        // Former members return together: one that is left out could be fenced, and the others would withhold quorum
        // for their promises to it. The loser of a conflict cannot come with the others.
        let former =
            self.monitor.leases.nodes(|it| it.rejected.is_some_and(|cause| !matches!(cause, Cause::Conflict(_))));
        let lacks_former = (self.rule.could_be_quorate(hosts) || former.iter().any(is_in)) && !former.iter().all(is_in);
        // A guest keeps its companions. A node that was removed during a pause may not part them even without time.
        let lacks_companion = !ring.iter().flat_map(|node| &self.peers[*node].candidacy.members).all(is_in);
        has_time && lacks_former || (has_time || self.monitor.was_removed_in_pause(env.now)) && lacks_companion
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
}
