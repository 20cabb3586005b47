//! corosync's gather, for the simulator's stand-in. A daemon never runs it.
//!
//! The `proc` and `failed` lists only grow until a ring is installed. Every change of either starts the gather again,
//! with a full consensus timeout, and a node that has not agreed by then is marked failed. Unlike evensong, the
//! stand-in also ends its ring for any frame of another one.

use std::collections::BTreeSet;

use evensong_proto::ids::NodeId;

use super::round::broadcast_join;
use super::{Membership, State, Timers, Transition};
use crate::ring::env::{Call, Env};
use crate::ring::mutation::Mutation;
use crate::ring::number;
use crate::ring::timer::Timer;
use crate::time::{Instant, Span};
use crate::wire::commit::CommitToken;
use crate::wire::join::Join;

/// corosync passes tokens to itself to form a ring of one, and ignores other nodes meanwhile. Without that time, two
/// nodes that have marked each other would answer each other's joins with new rings forever.
const SINGLETON_TIME: Span = Span::from_millis(1);

/// Two corosync nodes that do not adopt each other's marks answer every join with a join, as fast as their CPUs allow.
/// The stand-in repeats the same lists only after this time, so that such a flood can be simulated.
const REPEAT_AFTER: Span = Span::from_millis(5);

/// Whether this node is the stand-in.
#[inline]
pub fn is_stand_in(env: &Env) -> bool {
    !env.rules.on(Mutation::ExpiringMarks)
}

/// The two lists, and the nodes that have sent the same ones.
#[derive(Debug, Default)]
pub struct GrowingLists {
    proc: BTreeSet<NodeId>,
    failed: BTreeSet<NodeId>,
    agreeing: BTreeSet<NodeId>,
    join: Timer,
    consensus: Timer,
    /// All had agreed when the consensus timeout expired, so the commit token has one token timeout to arrive.
    awaits_commit: bool,
    /// When the ring of one that was installed last is complete.
    deaf_until: Option<Instant>,
    /// The time of the last join, and the sizes of its lists. Since they only grow, equal sizes mean equal lists.
    last_join: Option<(Instant, [usize; 2])>,
}

impl GrowingLists {
    /// The proposed members, sorted.
    pub fn proposed(&self) -> Vec<NodeId> {
        self.proc.difference(&self.failed).copied().collect()
    }

    fn has_consensus(&self) -> bool {
        self.proc.difference(&self.failed).all(|node| self.agreeing.contains(node))
    }

    /// Adds what is new in a join, or counts its agreement. Returns whether the gather must start again.
    fn merge(&mut self, join: &Join, me: NodeId, members: &[NodeId]) -> bool {
        let proc = BTreeSet::from_iter(join.proc.iter().copied());
        let failed = BTreeSet::from_iter(join.failed.iter().copied());
        if proc == self.proc && failed == self.failed && !join.leaves {
            self.agreeing.insert(join.from);
        }
        if proc.is_subset(&self.proc) && failed.is_subset(&self.failed) || self.failed.contains(&join.from) {
            return false;
        }
        self.proc.extend(proc);
        if failed.contains(&me) {
            self.failed.insert(join.from);
        } else if members.contains(&join.from) {
            self.failed.extend(failed);
        }
        true
    }

    /// A commit token was accepted. The lists stay, in case it is lost.
    pub fn stop(&mut self) {
        (self.join, self.consensus) = (Timer::default(), Timer::default());
    }

    pub fn on_install(&mut self, members: &[NodeId]) {
        *self = GrowingLists { proc: members.iter().copied().collect(), ..GrowingLists::default() };
    }

    pub fn next_timer(&self) -> Timer {
        self.join.min(self.consensus)
    }
}

impl Membership {
    pub(super) fn enter_corosync_gather(&mut self, call: &mut Call<'_>) -> Transition {
        let Env { me, now, .. } = *call.env;
        self.counters.gathered += 1;
        self.counters.gathered_in_vain += 1;
        (self.state, self.timers) = (State::Gather, Timers::default());
        self.lists.proc.insert(me);
        (self.lists.agreeing, self.lists.awaits_commit) = ([me].into(), false);
        self.lists.consensus.set(now.after(call.env.config.consensus));
        self.send_corosync_join(call).unwrap_or(Transition::Gather)
    }

    /// corosync receives its own join too, so it checks for consensus each time.
    fn send_corosync_join(&mut self, call: &mut Call<'_>) -> Option<Transition> {
        let Env { me, now, has_peers, .. } = *call.env;
        let sizes = [self.lists.proc.len(), self.lists.failed.len()];
        let repeated = self.lists.last_join.filter(|(at, last)| *last == sizes && now < at.after(REPEAT_AFTER));
        self.lists.join.set(repeated.map_or(now.after(call.env.config.join), |(at, _)| at.after(REPEAT_AFTER)));
        if has_peers && repeated.is_none() {
            self.lists.last_join = Some((now, sizes));
            let [proc, failed] = [&self.lists.proc, &self.lists.failed].map(|list| list.iter().copied().collect());
            broadcast_join(&Join { from: me, leaves: false, proc, failed, ring_seq: self.ring.seq }, call.outputs);
        }
        self.check_corosync_consensus(call)
    }

    fn check_corosync_consensus(&mut self, call: &mut Call<'_>) -> Option<Transition> {
        let (me, members) = (call.env.me, self.lists.proposed());
        if !self.lists.has_consensus() || members.first() != Some(&me) {
            return None;
        }
        if members.len() == 1 {
            let transition = self.install_singleton(call);
            self.lists.deaf_until = Some(call.env.now.after(SINGLETON_TIME));
            return Some(transition);
        }
        let permit = self.supervisor.permit(&members, call)?;
        self.shift_to_commit(CommitToken::new(self.next_ring(me), members, false), permit, call)
    }

    pub(super) fn on_corosync_join(&mut self, join: &Join, call: &mut Call<'_>) -> Option<Transition> {
        if call.resumed || self.lists.deaf_until.is_some_and(|until| call.env.now < until) {
            return None;
        }
        self.ring_seq_max = number::follow(self.ring_seq_max, join.ring_seq);
        let (me, is_current) = (call.env.me, join.ring_seq >= self.ring.seq);
        let is_heeded = match &self.state {
            State::Operational => !join.failed.contains(&me) && (is_current || !self.members.contains(&join.from)),
            State::Commit(members) | State::Recovery { members, .. } => is_current && members.contains(&join.from),
            State::Gather => true,
            State::Idle | State::Left => false,
        };
        if !is_heeded {
            return None;
        }
        match self.lists.merge(join, me, &self.members) || self.state != State::Gather {
            true => Some(self.enter_corosync_gather(call)),
            false => self.check_corosync_consensus(call),
        }
    }

    /// Takes a multicast or merge-detect of another ring.
    pub(super) fn on_corosync_stranger(&mut self, node: NodeId, call: &mut Call<'_>) -> Option<Transition> {
        let restarts = match self.state {
            State::Operational => true,
            State::Gather => !self.lists.proc.contains(&node),
            _ => false,
        };
        restarts.then(|| {
            self.lists.proc.insert(node);
            self.enter_corosync_gather(call)
        })
    }

    pub(super) fn on_corosync_timer(&mut self, due: Instant, call: &mut Call<'_>) -> Option<Transition> {
        if self.lists.join.expire(due) {
            return self.send_corosync_join(call);
        }
        let lists = &mut self.lists;
        if !lists.consensus.expire(due) {
            return None;
        }
        self.counters.disagreed += 1;
        if !lists.has_consensus() {
            lists.failed.extend(lists.proc.difference(&lists.agreeing));
        } else if !lists.awaits_commit {
            (lists.agreeing, lists.awaits_commit) = ([call.env.me].into(), true);
            lists.consensus.set(call.env.now.after(call.env.config.token));
            return None;
        }
        Some(self.enter_corosync_gather(call))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nodes(ids: &[u32]) -> Vec<NodeId> {
        ids.iter().copied().map(NodeId).collect()
    }

    /// Gives node 1, which comes from the ring of 1, 2 and 3, these joins. Returns its proposal.
    fn proposal(joins: &[(u32, &[u32], &[u32])]) -> Vec<NodeId> {
        let (mut lists, members) = (GrowingLists::default(), nodes(&[1, 2, 3]));
        lists.on_install(&members);
        for &(from, proc, failed) in joins {
            let join =
                Join { from: NodeId(from), leaves: false, proc: nodes(proc), failed: nodes(failed), ring_seq: 8 };
            lists.merge(&join, NodeId(1), &members);
        }
        lists.proposed()
    }

    #[test]
    fn a_failure_mark_outlives_its_cause() {
        assert_eq!(proposal(&[(2, &[1, 2, 3], &[3]), (2, &[1, 2, 3], &[]), (3, &[1, 2, 3], &[])]), nodes(&[1, 2]));
    }

    #[test]
    fn only_a_member_can_mark_another_node() {
        assert_eq!(proposal(&[(4, &[3, 4], &[3])]), nodes(&[1, 2, 3, 4]));
    }

    #[test]
    fn a_node_that_marks_this_one_is_marked_and_then_ignored() {
        assert_eq!(proposal(&[(2, &[1, 2, 3], &[1, 3]), (2, &[1, 2, 3, 4], &[3])]), nodes(&[1, 3]));
    }
}
