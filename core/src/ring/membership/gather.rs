//! What a gathering node knows, and the two lists of its join messages that follow from it: who is
//! seen (`proc`), and who of them is given up (`failed`).
//!
//! In the original both lists only grow until a ring is formed. What was true a moment ago, one
//! node having given up another, so outlives its reason, is answered in kind, and nodes that have
//! long been able to talk can go on refusing each other. Here the lists are worked out anew each
//! time something is heard, and nothing in them is older than the patience of the protocol (the
//! `consensus` timeout):
//!
//! 1. A node of which nothing came for that long is given up, until something comes; one of which only
//!    other things than joins came, until a join comes.
//! 2. So is one that another node has given up, as long as nothing of it comes here either.
//! 3. So is one that never says the same as this node, until it says something else.
//! 4. If one node has given up another, and both are there, no ring can have both. Who must go is
//!    worked out by everyone from the same pairs: who is in most of them, then the highest id.
//!
//! Our nodes say behind their join whom they hear (`wire::hearing`). Of those of the original only
//! the lists are known.

use std::collections::{BTreeMap, BTreeSet};

use evensong_proto::ids::{NodeId, NODES_MAX};

use crate::time::{Instant, Span};
use crate::wire::hearing::Hearing;
use crate::wire::join::Join;

/// Above this many conflicting pairs, a review costs far more than receiving a join.
const MANY_CONFLICTS: usize = 64;

/// The last join of a node.
#[derive(Debug)]
struct LastJoin {
    /// Its lists, sorted.
    proc: Vec<NodeId>,
    failed: Vec<NodeId>,
    ring_seq: u64,
    hearing: Hearing,
    /// A node of the original, which does not say whom it hears.
    corosync: bool,
    /// Whether it fits what this node said at that edition of its lists; `None`: not looked at yet. In a
    /// large ring most joins are followed by others before it matters.
    fits: Option<(u64, bool)>,
    /// The frame that said it.
    frame: Vec<u8>,
}

impl LastJoin {
    fn is_same(&self, other: &LastJoin) -> bool {
        (self.ring_seq, &self.proc, &self.failed, &self.hearing)
            == (other.ring_seq, &other.proc, &other.failed, &other.hearing)
    }

    fn hears(&self, node: &NodeId) -> bool {
        self.hearing.hears.binary_search(node).is_ok()
    }

    /// Its lists are this node's as well.
    fn agrees(&self, proc: &[NodeId], failed: &[NodeId]) -> bool {
        self.proc == proc && self.failed == failed
    }

    /// It hears all who are to be on the ring, as far as is known.
    fn hears_all(&self, from: NodeId, proposed: &[NodeId]) -> bool {
        let mut heard = self.hearing.hears.iter().peekable();
        self.corosync
            || proposed.iter().filter(|node| **node != from).all(|node| {
                while heard.next_if(|other| *other < node).is_some() {}
                heard.next_if_eq(&node).is_some()
            })
    }
}

/// What a gathering node knows.
#[derive(Debug, Default)]
pub(super) struct GatherState {
    me: NodeId,
    /// When a join came of each node that is known, or when it was first named.
    known: BTreeMap<NodeId, Instant>,
    joins: BTreeMap<NodeId, LastJoin>,
    /// Nodes that somebody misses, and how many do.
    missed: BTreeMap<NodeId, usize>,
    /// How many say that they hear a node, of nodes for which that was asked.
    hearers: BTreeMap<NodeId, usize>,
    /// When anything came at first hand, of nodes of which it did.
    heard: BTreeMap<NodeId, Instant>,
    /// Given up, and when: nothing came of them.
    silent: BTreeMap<NodeId, Instant>,
    /// Given up: they never agreed, or never answered.
    refused: BTreeSet<NodeId>,
    /// Have said that they leave.
    gone: BTreeSet<NodeId>,
    /// The lists, sorted, and since when they are as they are.
    proc: Vec<NodeId>,
    failed: Vec<NodeId>,
    since: Instant,
    /// Counts how often lists, or who is wanted, changed.
    version: u64,
    /// Others do not know yet whom this node hears.
    has_news: bool,
    /// Nodes that are both there and cannot be on one ring.
    pairs: Vec<(NodeId, NodeId)>,
    /// This node is the one that must go.
    must_go: bool,
    /// Those who are to form the ring, sorted.
    proposed: Vec<NodeId>,
    /// One of them who did not agree when that was asked last.
    holdout: Option<NodeId>,
}

impl GatherState {
    /// A ring has ended: its members are known, nothing else.
    pub fn begin(&mut self, me: NodeId, members: &[NodeId], now: Instant) {
        *self = GatherState { me, since: now, ..GatherState::default() };
        self.known = members.iter().chain([&me]).map(|node| (*node, now)).collect();
    }

    /// No ring came of what was agreed: everyone has to say it again. Who was not heard before has
    /// had its time.
    pub fn restart(&mut self, now: Instant) {
        for node in self.heard.keys() {
            self.known.insert(*node, now);
        }
        self.joins.clear();
        self.missed.clear();
        self.hearers.clear();
        self.heard.clear();
        self.refused.clear();
        self.since = now;
        self.holdout = None;
    }

    /// Something else than a join came of a node; false if that says nothing new. It may be on a ring
    /// and not think of leaving it, so it is waited for no longer than others.
    pub fn on_traffic(&mut self, node: NodeId, now: Instant) -> bool {
        let is_new = self.meet(node, now);
        if node == self.me || !self.known.contains_key(&node) {
            return false;
        }
        let is_back = self.silent.remove(&node).is_some();
        if is_back {
            self.known.insert(node, now);
        }
        let is_first = self.heard.insert(node, now).is_none();
        self.has_news |= is_first;
        is_first || is_back || is_new
    }

    /// A node is named; false if it was known.
    fn meet(&mut self, node: NodeId, now: Instant) -> bool {
        if self.known.contains_key(&node) || self.known.len() >= NODES_MAX || node == NodeId(0) {
            return false;
        }
        self.known.insert(node, now);
        true
    }

    /// Most joins are the last one of their sender once more, and on a ring of hundreds there are thousands a
    /// second: whether this is such a frame, which need not be read then.
    pub fn on_repeated_join(&mut self, from: NodeId, frame: &[u8], now: Instant) -> bool {
        let is_same = self.joins.get(&from).is_some_and(|last| last.frame == frame);
        if is_same {
            self.heard.insert(from, now);
            self.known.insert(from, now);
        }
        is_same
    }

    /// The join that was taken last came in this frame.
    pub fn set_frame(&mut self, from: NodeId, frame: &[u8]) {
        if let Some(last) = self.joins.get_mut(&from) {
            last.frame.clear();
            last.frame.extend_from_slice(frame);
        }
    }

    /// What a node says now, if anything.
    fn set_join(&mut self, from: NodeId, last: Option<LastJoin>) {
        for node in last.iter().flat_map(|last| &last.hearing.misses) {
            *self.missed.entry(*node).or_default() += 1;
        }
        for (node, count) in &mut self.hearers {
            *count += usize::from(last.as_ref().is_some_and(|last| last.hears(node)));
            *count -= usize::from(self.joins.get(&from).is_some_and(|last| last.hears(node)));
        }
        let before = match last {
            Some(last) => self.joins.insert(from, last),
            None => self.joins.remove(&from),
        };
        for node in before.iter().flat_map(|last| &last.hearing.misses) {
            match self.missed.get_mut(node) {
                Some(count) if *count > 1 => *count -= 1,
                _ => drop(self.missed.remove(node)),
            }
        }
    }

    /// A join came; false if it says nothing new.
    pub fn on_join(&mut self, join: &Join, hearing: Option<Hearing>, now: Instant) -> bool {
        let from = join.from;
        let is_new = self.on_traffic(from, now);
        if !self.heard.contains_key(&from) {
            return is_new;
        }
        self.known.insert(from, now);
        if join.leaves || join.failed.contains(&from) {
            self.gone.insert(from);
            self.set_join(from, None);
            return true;
        }
        let is_back = self.gone.remove(&from);
        let corosync = hearing.is_none();
        let (proc, failed) = (sorted(&join.proc), sorted(&join.failed));
        let hearing = hearing.unwrap_or_else(|| Hearing { hears: Vec::new(), misses: failed.clone() });
        let last = LastJoin { proc, failed, ring_seq: join.ring_seq, hearing, corosync, fits: None, frame: Vec::new() };
        if self.joins.get(&from).is_some_and(|before| before.is_same(&last)) {
            return is_new || is_back;
        }
        self.refused.remove(&from);
        if last.proc != self.proc {
            for node in &last.proc {
                self.meet(*node, now);
            }
        }
        self.set_join(from, Some(last));
        true
    }

    /// Gives up those of whom nothing came for `timeout`, and, if there are none, those who have
    /// said something else all the time.
    pub fn expire(&mut self, now: Instant, timeout: Span) {
        let late = |at: Instant, timeout: Span| now.since(at) >= timeout;
        let (mut found, mut mute) = (false, Vec::new());
        for (node, at) in &self.known {
            if !self.may_come(node) || !late(*at, timeout) {
                continue;
            }
            // One that is there and says nothing to this does not hear it.
            if self.heard.get(node).is_some_and(|at| !late(*at, timeout)) {
                found |= self.refused.insert(*node);
            } else {
                self.silent.insert(*node, now);
                self.heard.remove(node);
                found = true;
            }
            mute.push(*node);
        }
        mute.into_iter().for_each(|node| self.set_join(node, None));
        if !found && late(self.since, long(timeout)) {
            let other = |node: &NodeId| self.joins.get(node).is_some_and(|last| !last.agrees(&self.proc, &self.failed));
            let refused: Vec<NodeId> = self.proposed.iter().copied().filter(other).collect();
            self.refused.extend(refused);
        }
    }

    /// Whether something may come of this node, as far as is known.
    fn may_come(&self, node: &NodeId) -> bool {
        *node != self.me && !self.silent.contains_key(node) && !self.gone.contains(node)
    }

    /// When [`GatherState::expire`] is due.
    pub fn deadline(&self, timeout: Span) -> Instant {
        let waits = self.known.iter().filter(|(node, _)| self.may_come(node));
        let last = waits.map(|(node, at)| self.heard.get(node).filter(|_| self.refused.contains(node)).unwrap_or(at));
        let first = last.map(|at| at.after(timeout)).min();
        let opinion = self.since.after(long(timeout));
        first.map_or(opinion, |first| first.min(opinion))
    }

    /// Works out the lists; true if others have to know. Nodes that somebody misses get `grace` to
    /// be heard here.
    pub fn review(&mut self, now: Instant, grace: Span) -> bool {
        if self.is_calm() {
            self.hearers.clear();
            return std::mem::take(&mut self.has_news);
        }
        let unheard = |node: &&NodeId| {
            let named = self.known.get(node).is_some_and(|at| now.since(*at) >= grace);
            named && **node != self.me && !self.heard.contains_key(node)
        };
        let mut failed: BTreeSet<NodeId> = self.missed.keys().filter(unheard).copied().collect();
        failed.extend(self.silent.keys().chain(&self.refused).chain(&self.gone));
        self.pairs = self.find_pairs();
        // When a node dies while others gather, they give it up one after the other, and for a moment
        // one still says that it hears it.
        let is_sure = |node: &NodeId| self.silent.get(node).is_none_or(|at| at.after(grace) <= now);
        let sure: Vec<_> = self.pairs.iter().filter(|(one, other)| is_sure(one) && is_sure(other)).copied().collect();
        let out = who_must_go(&sure);
        let must_go = out.contains(&self.me);
        failed.extend(out);
        failed.remove(&self.me);
        let failed: Vec<NodeId> = failed.into_iter().collect();
        let has_news = std::mem::take(&mut self.has_news);
        // Nobody is forgotten while this node gathers.
        let is_new = self.known.len() != self.proc.len() || failed != self.failed;
        if is_new {
            self.proc = self.known.keys().copied().collect();
            (self.failed, self.since) = (failed, now);
        }
        if is_new || self.must_go != must_go {
            self.must_go = must_go;
            self.proposed = match must_go {
                true => vec![self.me],
                false => without(&self.proc, &self.failed),
            };
            self.holdout = None;
            self.version += 1;
        }
        is_new || has_news
    }

    /// Nobody misses anybody, and the lists say so already: what is heard then, for the most part of a
    /// gathering, changes nothing.
    fn is_calm(&self) -> bool {
        let nobody_lacks = self.missed.is_empty() && self.silent.is_empty() && self.refused.is_empty();
        let was_so = self.failed.is_empty() && self.pairs.is_empty() && !self.must_go;
        nobody_lacks && self.gone.is_empty() && was_so && self.known.len() == self.proc.len()
    }

    /// Pairs of nodes that are there, one of which has given up the other.
    fn find_pairs(&mut self) -> Vec<(NodeId, NodeId)> {
        let GatherState { me, joins, hearers, heard, gone, missed, silent, refused, .. } = self;
        let own = silent.keys().chain(&*refused);
        let mut is_there = |node: &NodeId| {
            // Asked anew for each join of hundreds, who hears whom would be most of the work.
            let mut others_hear = || {
                let count = || joins.values().filter(|last| last.hears(node)).count();
                *hearers.entry(*node).or_insert_with(count) > 0
            };
            node == me || !gone.contains(node) && (heard.contains_key(node) || others_hear())
        };
        let there: BTreeSet<NodeId> = missed.keys().chain(own.clone()).copied().filter(|node| is_there(node)).collect();
        if there.is_empty() {
            return Vec::new();
        }
        let theirs = joins.iter().flat_map(|(node, last)| last.hearing.misses.iter().map(move |other| (*node, *other)));
        let mut pairs: Vec<(NodeId, NodeId)> = theirs
            .chain(own.map(|other| (*me, *other)))
            .filter(|(one, other)| one != other && there.contains(other))
            .map(|(one, other)| (one.min(other), one.max(other)))
            .collect();
        pairs.sort_unstable();
        pairs.dedup();
        pairs
    }

    /// Those who are to form the ring, sorted.
    pub fn proposed(&self) -> &[NodeId] {
        &self.proposed
    }

    /// Whether all of those have said the same as this node, the last time they were heard, and hear
    /// each other: a commit token would come to an end otherwise, and a token timeout be lost.
    pub fn has_consensus(&mut self) -> bool {
        let GatherState { me, proc, failed, proposed, joins, holdout, version, .. } = self;
        let mut fits = |node: NodeId| {
            let fit = |last: &mut LastJoin| {
                let known = last.fits.filter(|(of, _)| of == version).map(|(_, fits)| fits);
                let fits = known.unwrap_or_else(|| last.agrees(proc, failed) && last.hears_all(node, proposed));
                last.fits = Some((*version, fits));
                fits
            };
            node == *me || joins.get_mut(&node).is_some_and(fit)
        };
        if holdout.is_some_and(|node| !fits(node)) {
            return false;
        }
        // Those before the last one did agree: begun with them each time, it would take the square of all.
        let (before, rest) = proposed.split_at(proposed.partition_point(|node| Some(*node) < *holdout));
        *holdout = rest.iter().chain(before).copied().find(|node| !fits(*node));
        holdout.is_none()
    }

    /// What this node has to say. One that must go only says whom it misses.
    pub fn join_message(&self, ring_seq: u64) -> (Join, Hearing) {
        let misses: BTreeSet<NodeId> = self.silent.keys().chain(&self.refused).copied().collect();
        let failed = match self.must_go {
            true => misses.union(&self.gone).copied().collect(),
            false => self.failed.clone(),
        };
        let join = Join { from: self.me, leaves: false, proc: self.proc.clone(), failed, ring_seq };
        let hears = self.heard.keys().copied().collect();
        (join, Hearing { hears, misses: misses.into_iter().collect() })
    }

    /// Nodes that are there and not on the ring of `members`, and for each the members it cannot be
    /// with.
    pub fn outside(&self, members: &[NodeId]) -> Vec<(NodeId, Vec<NodeId>)> {
        let nodes: BTreeSet<NodeId> = self.pairs.iter().flat_map(|(one, other)| [*one, *other]).collect();
        let partner = |node: NodeId| {
            move |(one, other): &(NodeId, NodeId)| match node {
                _ if *one == node => Some(*other),
                _ if *other == node => Some(*one),
                _ => None,
            }
        };
        let heard = self.heard.keys().copied();
        let all: BTreeSet<NodeId> = nodes.into_iter().chain(heard.filter(|_| !self.pairs.is_empty())).collect();
        all.into_iter()
            .filter(|node| !members.contains(node))
            .map(|node| {
                let partners = self.pairs.iter().filter_map(partner(node));
                (node, partners.filter(|other| members.contains(other)).collect())
            })
            .collect()
    }

    /// The wanted nodes that have not agreed yet.
    pub fn awaited(&self) -> Vec<NodeId> {
        let agrees = |node: &NodeId| self.joins.get(node).is_some_and(|last| last.agrees(&self.proc, &self.failed));
        self.proposed.iter().copied().filter(|node| *node != self.me && !agrees(node)).collect()
    }

    /// Whether reviews should be batched. In an overloaded ring, conflicts grow with the square of the nodes.
    pub fn has_many_conflicts(&self) -> bool {
        self.pairs.len() > MANY_CONFLICTS
    }

    /// How many nodes are known.
    pub fn known_nodes(&self) -> usize {
        self.known.len()
    }

    /// Restates what must always hold.
    pub fn check(&self) {
        assert!(self.known.contains_key(&self.me));
        assert!(self.known.len() <= NODES_MAX + 1);
        assert!(self.joins.keys().chain(self.silent.keys()).all(|node| self.known.contains_key(node)));
    }
}

/// A node of the original needs its own timeouts to come to the same opinion.
fn long(timeout: Span) -> Span {
    Span(timeout.0 + timeout.0 / 4)
}

/// Nodes of one sorted list that are not in another one.
fn without(nodes: &[NodeId], others: &[NodeId]) -> Vec<NodeId> {
    nodes.iter().copied().filter(|node| others.binary_search(node).is_err()).collect()
}

fn sorted(nodes: &[NodeId]) -> Vec<NodeId> {
    let mut nodes = nodes.to_vec();
    nodes.sort_unstable();
    nodes.dedup();
    nodes
}

/// Of each pair one must go: whoever is in most pairs first, the highest id among equals. Who has
/// nobody left that it cannot be with may stay after all.
fn who_must_go(pairs: &[(NodeId, NodeId)]) -> BTreeSet<NodeId> {
    let mut others: BTreeMap<NodeId, BTreeSet<NodeId>> = BTreeMap::new();
    for (one, other) in pairs {
        others.entry(*one).or_default().insert(*other);
        others.entry(*other).or_default().insert(*one);
    }
    let all = others.clone();
    let mut out = BTreeSet::new();
    while let Some((worst, _)) = others.iter().max_by_key(|(node, others)| (others.len(), **node)) {
        let worst = *worst;
        let freed = others.remove(&worst).unwrap_or_default();
        if freed.is_empty() {
            break;
        }
        out.insert(worst);
        for other in freed {
            others.entry(other).and_modify(|others| {
                others.remove(&worst);
            });
        }
    }
    for node in out.clone() {
        if all[&node].iter().all(|other| out.contains(other)) {
            out.remove(&node);
        }
    }
    out
}

#[cfg(test)]
mod tests;
