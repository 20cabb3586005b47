//! The gather state, and the `proc` and `failed` lists of join messages that follow from it.
//!
//! In corosync both lists only grow until a ring forms, so a failure mark outlives its cause and nodes can exclude each
//! other after connectivity has returned. Here the lists are recomputed from evidence no older than the consensus timeout:
//!
//! 1. A node that is silent for that long is marked failed until a frame arrives; one that sent no join, or only joins
//!    that hear nobody, until another join does.
//! 2. So is a node that another has marked failed, while nothing arrives from it here either.
//! 3. So is a node that never agrees with this one, until its join changes.
//! 4. If one live node has marked another failed, no ring can have both. All nodes resolve these conflicts alike:
//!    first against a node that hears nobody or has lossy links, then by the number of conflicts.
//!
//! Evensong nodes append to a join which nodes they receive from (`wire::hearing`). corosync sends only the lists.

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
    /// When they last changed.
    since: Instant,
    ring_seq: u64,
    hearing: Hearing,
    /// Sent by corosync, which does not list the nodes that it receives from.
    corosync: bool,
    /// Whether it agrees with that version of the proposal. Evaluated lazily, since most joins are soon replaced.
    fits: Option<(u64, bool)>,
    /// Its encoded form.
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

    /// Whether it waits for other nodes and receives from none.
    fn is_deaf(&self) -> bool {
        !self.corosync && self.hearing.hears.is_empty() && self.proc.len() > 1
    }

    /// Whether its lists equal this node's.
    fn agrees(&self, proposal: &Proposal) -> bool {
        self.proc == proposal.proc && self.failed == proposal.failed
    }

    /// Whether it receives from all proposed members, as far as is known.
    fn hears_all(&self, from: NodeId, proposed: &[NodeId]) -> bool {
        let mut heard = self.hearing.hears.iter().peekable();
        self.corosync
            || proposed.iter().filter(|node| **node != from).all(|node| {
                while heard.next_if(|other| *other < node).is_some() {}
                heard.next_if_eq(&node).is_some()
            })
    }
}

/// This node's sorted lists, and the ring that follows from them.
#[derive(Debug, Default)]
struct Proposal {
    proc: Vec<NodeId>,
    failed: Vec<NodeId>,
    /// When the lists last changed.
    since: Instant,
    /// This node has lost a conflict, and proposes a ring of one.
    excluded: bool,
    members: Vec<NodeId>,
    /// Counts the changes.
    version: u64,
}

/// The evidence that a gathering node has collected.
#[derive(Debug, Default)]
pub(super) struct GatherState {
    me: NodeId,
    /// The time of each known node's last join, or of its first mention.
    known: BTreeMap<NodeId, Instant>,
    joins: BTreeMap<NodeId, LastJoin>,
    /// How many joins report each node as unreachable.
    missed: BTreeMap<NodeId, usize>,
    /// A cache of how many joins report each node as reachable.
    hearers: BTreeMap<NodeId, usize>,
    /// When a frame last arrived from each node.
    heard: BTreeMap<NodeId, Instant>,
    /// Marked failed because nothing arrived, and when.
    silent: BTreeMap<NodeId, Instant>,
    /// Marked failed because they never agreed or sent no join, and when.
    refused: BTreeMap<NodeId, Instant>,
    /// Nodes whose latest join hears nobody. Unlike that join, this outlasts a failure mark.
    deaf: BTreeSet<NodeId>,
    /// The node whose links lose packets.
    suspect: Option<NodeId>,
    /// This node withholds its agreement, so that the others keep sending joins.
    listening: bool,
    /// Nodes that have sent a leave message.
    gone: BTreeSet<NodeId>,
    proposal: Proposal,
    /// The set of nodes that this one receives from has changed since its last join.
    changed: bool,
    /// The nodes that were added to it.
    unanswered: BTreeSet<NodeId>,
    /// Pairs of live nodes that cannot share a ring.
    conflicts: Vec<(NodeId, NodeId)>,
    /// The member that prevented consensus at the last check.
    holdout: Option<NodeId>,
}

impl GatherState {
    /// Starts with the members of the ring that has ended.
    pub fn begin(&mut self, me: NodeId, members: &[NodeId], now: Instant) {
        *self = GatherState { me, proposal: Proposal { since: now, ..Proposal::default() }, ..GatherState::default() };
        self.known = members.iter().chain([&me]).map(|node| (*node, now)).collect();
    }

    /// Commit or recovery has failed, so all must agree again. Silent nodes get no more time.
    pub fn restart(&mut self, now: Instant) {
        for node in self.heard.keys() {
            self.known.insert(*node, now);
        }
        self.joins.clear();
        self.missed.clear();
        self.hearers.clear();
        self.heard.clear();
        self.refused.clear();
        self.deaf.clear();
        self.proposal.since = now;
        self.holdout = None;
    }

    /// Names the node that loses all its conflicts, and sets whether agreement is withheld. True if either changes.
    pub fn advise(&mut self, suspect: Option<NodeId>, listening: bool) -> bool {
        self.changed |= self.listening != listening;
        let is_new = (self.suspect, self.listening) != (suspect, listening);
        (self.suspect, self.listening) = (suspect, listening);
        is_new
    }

    /// A known node has left without a leave message; false if nothing changes.
    pub fn on_gone(&mut self, node: NodeId) -> bool {
        self.set_join(node, None);
        self.known.contains_key(&node) && self.gone.insert(node)
    }

    /// Takes a frame other than a join; false if nothing changes. Its sender may stay on its ring, so no timeout restarts.
    pub fn on_traffic(&mut self, node: NodeId, now: Instant) -> bool {
        let is_new = self.add_node(node, now);
        if node == self.me || !self.known.contains_key(&node) {
            return false;
        }
        let is_back = self.silent.remove(&node).is_some();
        if is_back {
            self.known.insert(node, now);
        }
        let is_first = self.heard.insert(node, now).is_none();
        self.changed |= is_first;
        self.unanswered.extend(is_first.then_some(node));
        is_first || is_back || is_new
    }

    /// Adds a node that a frame mentions; false if it was known.
    fn add_node(&mut self, node: NodeId, now: Instant) -> bool {
        if self.known.contains_key(&node) || self.known.len() >= NODES_MAX || node == NodeId(0) {
            return false;
        }
        self.known.insert(node, now);
        true
    }

    /// Whether a frame repeats its sender's last join, and need not be decoded. Large rings have thousands per second.
    pub fn on_repeated_join(&mut self, from: NodeId, frame: &[u8], now: Instant) -> bool {
        let is_same = self.joins.get(&from).is_some_and(|last| last.frame == frame);
        if is_same {
            self.heard.insert(from, now);
            if !self.deaf.contains(&from) {
                self.known.insert(from, now);
            }
        }
        is_same
    }

    /// Records the encoded form of the last join.
    pub fn set_frame(&mut self, from: NodeId, frame: &[u8]) {
        if let Some(last) = self.joins.get_mut(&from) {
            last.frame.clear();
            last.frame.extend_from_slice(frame);
        }
    }

    /// Replaces a node's last join.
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

    /// Takes a join; false if nothing changes.
    pub fn on_join(&mut self, join: &Join, hearing: Option<Hearing>, now: Instant) -> bool {
        let from = join.from;
        let is_new = self.on_traffic(from, now);
        if !self.heard.contains_key(&from) {
            return is_new;
        }
        if join.withdraws() {
            self.gone.insert(from);
            self.set_join(from, None);
            return true;
        }
        let is_back = self.gone.remove(&from);
        let corosync = hearing.is_none();
        let (proc, failed) = (sorted(&join.proc), sorted(&join.failed));
        let hearing = hearing.unwrap_or_else(|| Hearing { hears: Vec::new(), misses: failed.clone() });
        let same_lists = self.joins.get(&from).filter(|before| before.proc == proc && before.failed == failed);
        let since = same_lists.map_or(now, |before| before.since);
        let last =
            LastJoin { proc, failed, since, ring_seq: join.ring_seq, hearing, corosync, fits: None, frame: Vec::new() };
        let is_deaf = last.is_deaf();
        if is_deaf {
            self.deaf.insert(from);
        } else {
            self.deaf.remove(&from);
        }
        if !is_deaf || is_back {
            self.known.insert(from, now);
        }
        if self.joins.get(&from).is_some_and(|before| before.is_same(&last)) {
            return is_new || is_back;
        }
        if !is_deaf {
            self.refused.remove(&from);
        }
        if last.proc != self.proposal.proc {
            for node in &last.proc {
                self.add_node(*node, now);
            }
        }
        self.set_join(from, Some(last));
        true
    }

    /// Marks the nodes failed that were silent for `timeout` or, if there are none, that have kept disagreeing.
    pub fn expire(&mut self, now: Instant, timeout: Span) {
        let late = |at: Instant, timeout: Span| now.since(at) >= timeout;
        let (mut found, mut mute) = (false, Vec::new());
        for (node, at) in &self.known {
            if !self.is_awaited(node) || !late(*at, timeout) {
                continue;
            }
            // A live node that sends no join does not receive ours.
            if self.heard.get(node).is_some_and(|at| !late(*at, timeout)) {
                found |= !self.refused.contains_key(node);
                self.refused.entry(*node).or_insert(now);
            } else {
                self.silent.insert(*node, now);
                self.heard.remove(node);
                found = true;
            }
            mute.push(*node);
        }
        mute.into_iter().for_each(|node| self.set_join(node, None));
        if !found && late(self.proposal.since, disagreement_timeout(timeout)) {
            // A node that has just changed its lists may know more than this one.
            let persists =
                |last: &LastJoin| late(last.since, disagreement_timeout(timeout)) && !last.agrees(&self.proposal);
            let other = |node: &NodeId| self.joins.get(node).is_some_and(persists);
            let refused: Vec<NodeId> = self.proposal.members.iter().copied().filter(other).collect();
            self.refused.extend(refused.into_iter().map(|node| (node, now)));
        }
    }

    /// Whether a join of this node is still expected.
    fn is_awaited(&self, node: &NodeId) -> bool {
        *node != self.me && !self.silent.contains_key(node) && !self.gone.contains(node)
    }

    /// When [`GatherState::expire`] is due.
    pub fn deadline(&self, timeout: Span) -> Instant {
        let waits = self.known.iter().filter(|(node, _)| self.is_awaited(node));
        let last =
            waits.map(|(node, at)| self.heard.get(node).filter(|_| self.refused.contains_key(node)).unwrap_or(at));
        let first = last.map(|at| at.after(timeout)).min();
        let disagreement = self.proposal.since.after(disagreement_timeout(timeout));
        first.map_or(disagreement, |first| first.min(disagreement))
    }

    /// Recomputes the lists; true if a join must be sent. Nodes that others miss get `grace` to reach this one.
    pub fn review(&mut self, now: Instant, grace: Span) -> bool {
        if self.is_undisputed() {
            self.hearers.clear();
            return std::mem::take(&mut self.changed);
        }
        let unheard = |node: &&NodeId| {
            let named = self.known.get(node).is_some_and(|at| now.since(*at) >= grace);
            named && **node != self.me && !self.heard.contains_key(node)
        };
        let mut failed: BTreeSet<NodeId> = self.missed.keys().filter(unheard).copied().collect();
        failed.extend(self.silent.keys().chain(self.refused.keys()).chain(&self.gone));
        self.conflicts = self.find_conflicts();
        let out = self.losers(now, grace);
        let excluded = out.contains(&self.me);
        failed.extend(out);
        failed.remove(&self.me);
        let failed: Vec<NodeId> = failed.into_iter().collect();
        let changed = std::mem::take(&mut self.changed);
        // `known` only grows during gather.
        let is_new = self.known.len() != self.proposal.proc.len() || failed != self.proposal.failed;
        if is_new {
            self.proposal.proc = self.known.keys().copied().collect();
            (self.proposal.failed, self.proposal.since) = (failed, now);
        }
        if is_new || self.proposal.excluded != excluded {
            self.proposal.excluded = excluded;
            self.proposal.members = match excluded {
                true => vec![self.me],
                false => without(&self.proposal.proc, &self.proposal.failed),
            };
            self.holdout = None;
            self.proposal.version += 1;
        }
        is_new || changed
    }

    /// The nodes that the conflicts exclude.
    fn losers(&self, now: Instant, grace: Span) -> BTreeSet<NodeId> {
        // Nodes mark a faulty one failed at different times, so for a moment it conflicts with only the first.
        let is_sure = |node: &NodeId| {
            let marked = self.silent.get(node).into_iter().chain(self.refused.get(node)).min();
            marked.is_none_or(|at| at.after(grace) <= now)
        };
        let is_faulty = |node: &NodeId| self.deaf.contains(node) || self.suspect == Some(*node);
        let (mut out, mut open) = (BTreeSet::new(), Vec::new());
        for pair in self.conflicts.iter().filter(|(one, other)| is_sure(one) && is_sure(other)) {
            match [pair.0, pair.1].into_iter().rfind(is_faulty) {
                Some(node) => _ = out.insert(node),
                None => open.push(*pair),
            }
        }
        out.extend(conflict_losers(&open));
        out
    }

    /// Whether no node is missing and the lists are current, as during most of a gather.
    fn is_undisputed(&self) -> bool {
        let none_missing = self.missed.is_empty() && self.silent.is_empty() && self.refused.is_empty();
        let lists_agree = self.proposal.failed.is_empty() && self.conflicts.is_empty() && !self.proposal.excluded;
        none_missing && self.gone.is_empty() && lists_agree && self.known.len() == self.proposal.proc.len()
    }

    /// Pairs of live nodes, one of which has marked the other failed.
    fn find_conflicts(&mut self) -> Vec<(NodeId, NodeId)> {
        let GatherState { me, joins, hearers, heard, gone, missed, silent, refused, .. } = self;
        let own = silent.keys().chain(refused.keys());
        let mut is_alive = |node: &NodeId| {
            // With hundreds of nodes, counting again for each join would dominate the work.
            let mut others_hear = || {
                let count = || joins.values().filter(|last| last.hears(node)).count();
                *hearers.entry(*node).or_insert_with(count) > 0
            };
            node == me || !gone.contains(node) && (heard.contains_key(node) || others_hear())
        };
        let alive: BTreeSet<NodeId> = missed.keys().chain(own.clone()).copied().filter(|node| is_alive(node)).collect();
        if alive.is_empty() {
            return Vec::new();
        }
        let theirs = joins.iter().flat_map(|(node, last)| last.hearing.misses.iter().map(move |other| (*node, *other)));
        let mut pairs: Vec<(NodeId, NodeId)> = theirs
            .chain(own.map(|other| (*me, *other)))
            .filter(|(one, other)| one != other && alive.contains(other))
            .map(|(one, other)| (one.min(other), one.max(other)))
            .collect();
        pairs.sort_unstable();
        pairs.dedup();
        pairs
    }

    /// All nodes that take part or are named, sorted.
    pub fn named(&self) -> &[NodeId] {
        &self.proposal.proc
    }

    /// Whether this node has itself marked `node` failed.
    pub fn misses(&self, node: NodeId) -> bool {
        self.silent.contains_key(&node) || self.refused.contains_key(&node)
    }

    /// The proposed members, sorted.
    pub fn proposed(&self) -> &[NodeId] {
        &self.proposal.members
    }

    /// Whether all proposed members agree and receive from each other. Otherwise a commit token would be lost.
    pub fn has_consensus(&mut self) -> bool {
        if self.listening {
            return false;
        }
        let GatherState { me, proposal, joins, holdout, .. } = self;
        let Proposal { members: proposed, version, .. } = &*proposal;
        let mut fits = |node: NodeId| {
            let fit = |last: &mut LastJoin| {
                let known = last.fits.filter(|(of, _)| of == version).map(|(_, fits)| fits);
                let fits = known.unwrap_or_else(|| last.agrees(proposal) && last.hears_all(node, proposed));
                last.fits = Some((*version, fits));
                fits
            };
            node == *me || joins.get_mut(&node).is_some_and(fit)
        };
        if holdout.is_some_and(|node| !fits(node)) {
            return false;
        }
        // Resuming at the last holdout avoids quadratic work.
        let (before, rest) = proposed.split_at(proposed.partition_point(|node| Some(*node) < *holdout));
        *holdout = rest.iter().chain(before).copied().find(|node| !fits(*node));
        holdout.is_none()
    }

    /// This node's join. An excluded node lists only the nodes that it misses itself, and a listening one none.
    pub fn join_message(&self, ring_seq: u64) -> (Join, Hearing) {
        if self.listening {
            let join = Join { from: self.me, leaves: false, proc: vec![self.me], failed: Vec::new(), ring_seq };
            return (join, Hearing::default());
        }
        let misses: BTreeSet<NodeId> = self.silent.keys().chain(self.refused.keys()).copied().collect();
        let failed = match self.proposal.excluded {
            true => misses.union(&self.gone).copied().collect(),
            false => self.proposal.failed.clone(),
        };
        let join = Join { from: self.me, leaves: false, proc: self.proposal.proc.clone(), failed, ring_seq };
        let hears = self.heard.keys().copied().collect();
        (join, Hearing { hears, misses: misses.into_iter().collect() })
    }

    /// The nodes that need a changed join: the representative, and those that were heard for the first time.
    /// `None`: all do, because this node is the representative or some node is missed.
    pub fn take_audience(&mut self) -> Option<BTreeSet<NodeId>> {
        let mut audience = std::mem::take(&mut self.unanswered);
        let first = self.proposal.members.first().filter(|first| **first != self.me)?;
        audience.insert(*first);
        (self.is_undisputed() && !self.listening).then_some(audience)
    }

    /// The live nodes outside `members`, each with the members that it conflicts with.
    pub fn outside(&self, members: &[NodeId]) -> Vec<(NodeId, Vec<NodeId>)> {
        let nodes: BTreeSet<NodeId> = self.conflicts.iter().flat_map(|(one, other)| [*one, *other]).collect();
        let partner = |node: NodeId| {
            move |(one, other): &(NodeId, NodeId)| match node {
                _ if *one == node => Some(*other),
                _ if *other == node => Some(*one),
                _ => None,
            }
        };
        let heard = self.heard.keys().copied();
        let all: BTreeSet<NodeId> = nodes.into_iter().chain(heard.filter(|_| !self.conflicts.is_empty())).collect();
        all.into_iter()
            .filter(|node| !members.contains(node))
            .map(|node| {
                let partners = self.conflicts.iter().filter_map(partner(node));
                (node, partners.filter(|other| members.contains(other)).collect())
            })
            .collect()
    }

    /// The proposed members that have not agreed yet.
    pub fn awaited(&self) -> Vec<NodeId> {
        let agrees = |node: &NodeId| self.joins.get(node).is_some_and(|last| last.agrees(&self.proposal));
        self.proposal.members.iter().copied().filter(|node| *node != self.me && !agrees(node)).collect()
    }

    /// Whether reviews should be batched. In an overloaded ring, conflicts grow with the square of the nodes.
    pub fn has_many_conflicts(&self) -> bool {
        self.conflicts.len() > MANY_CONFLICTS
    }

    /// How many nodes are known.
    pub fn known_nodes(&self) -> usize {
        self.known.len()
    }

    /// Asserts the invariants.
    pub fn check(&self) {
        assert!(self.known.contains_key(&self.me));
        assert!(self.known.len() <= NODES_MAX + 1);
        assert!(self.joins.keys().chain(self.silent.keys()).all(|node| self.known.contains_key(node)));
    }
}

/// corosync needs its own timeouts to reach the same lists.
fn disagreement_timeout(timeout: Span) -> Span {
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

/// Excludes one node of each conflict: most conflicts first, then the highest id. A node whose rivals are all excluded stays.
fn conflict_losers(pairs: &[(NodeId, NodeId)]) -> BTreeSet<NodeId> {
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
