//! The check that foreign nodes pass before they join a ring.
//!
//! Rings have a [`Rank`], and each node is a candidate of the highest ring whose members it all reaches. That ring, the
//! host, ignores its joins and keeps running. Each member exchanges status frames with the candidate and tells it when
//! the contact has lasted long enough. When all have, the candidate tells the representative, which proposes the merged
//! ring. A merge that does not form promptly is abandoned as a whole.
//!
//! A ring that is about to lose its majority takes every candidate that reaches its remaining members, in the same change.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use evensong_proto::ids::{NodeId, NODES_MAX};

use super::quarantine::{Quarantine, SHORT_WAIT};
use crate::health::Fault;
use crate::observation::{Departure, Observation};
use crate::output::Output;
use crate::ring::env::Env;
use crate::ring::timer::Timer;
use crate::time::{Instant, Span};
use crate::wire::status::{flag, Incarnation, Mark, Status};

/// The interval of status requests to foreign nodes.
pub const PERIOD: Span = Span::from_millis(200);
/// A longer gap breaks the contact.
const GAP: Span = Span(3 * PERIOD.0);
/// The pairs of nodes that ask each other at that interval. More wait longer, or a large ring that starts would not form.
const FULL_RATE_PAIRS: u64 = 512;
/// The most periods between two requests.
const PERIODS_MAX: u64 = 32;
/// A foreign node is asked for this long after its last frame.
const INTEREST: Span = Span::from_millis(3000);
/// How long its flags are remembered.
const MEMORY: Span = Span::from_millis(10_000);
/// An accepted candidate waits this long for a member of its ring that does not reach all hosts.
const COMPANION_WAIT: Span = Span::from_millis(800);
/// The time after which a node that runs and stays outside is reported.
const PATIENCE: Span = Span::from_millis(2000);

/// Of two rings, the lower one joins the higher one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rank {
    /// 2 for a majority, and 1 for any other ring with quorum.
    claim: u8,
    size: usize,
    representative: Reverse<Option<NodeId>>,
}

impl Rank {
    /// The rank of a ring whose statuses have these `flags`.
    pub fn of(flags: u16, members: &[NodeId]) -> Rank {
        Rank {
            claim: if flags & flag::PROTECTED != 0 { 2 } else { u8::from(flags & flag::QUORATE != 0) },
            size: members.len(),
            representative: Reverse(members.first().copied()),
        }
    }
}

/// A node outside the ring.
#[derive(Debug, Default)]
struct Foreign {
    incarnation: Incarnation,
    /// The start of unbroken two-way contact, and its last proof.
    contact: Option<(Instant, Instant)>,
    /// Since when every request has been answered.
    steady_since: Instant,
    /// Since when it says that all members have accepted it.
    accepted_since: Instant,
    /// The same for signs that it runs, and whether the lack of contact has been logged since.
    running: Option<(Instant, Instant)>,
    reported: bool,
    poll_until: Instant,
    /// The periods between its last request and the next, and how many of them remain.
    periods: (u64, u64),
    /// What the pause between requests adds to the limits above.
    slack: Span,
    flags: u16,
    flags_at: Instant,
    members: Vec<NodeId>,
    hears: Vec<NodeId>,
}

impl Foreign {
    fn contact_since(&self, now: Instant) -> Option<Instant> {
        self.contact.filter(|(_, last)| now.since(*last).0 <= GAP.0 + self.slack.0).map(|(since, _)| since)
    }

    /// Whether it has been running for a while without any two-way contact.
    fn is_unreachable(&self, now: Instant) -> bool {
        let (patience, interest) = (Span(PATIENCE.0 + self.slack.0), Span(INTEREST.0 + self.slack.0));
        let running =
            self.running.is_some_and(|(since, last)| now.since(since) > patience && now.since(last) <= interest);
        running && self.contact.is_none_or(|(_, last)| now.since(last) > patience)
    }

    /// Counts a period, and returns whether a request is due. The intervals double up to `most` periods.
    fn take_turn(&mut self, most: u64) -> bool {
        let (interval, remaining) = self.periods;
        let is_due = remaining.min(most) <= 1;
        let next = (2 * interval).clamp(1, most);
        self.periods = if is_due { (next, next) } else { (interval, remaining.min(most) - 1) };
        if is_due {
            // The contact must last until the answer to this request.
            self.slack = Span(GAP.0 * (most.max(interval) - 1));
        }
        is_due
    }

    fn rank(&self) -> Rank {
        Rank::of(self.flags, &self.members)
    }

    fn says(&self, flag: u16, now: Instant) -> bool {
        self.flags & flag != 0 && self.contact_since(now).is_some()
    }
}

/// A merged ring that is being formed.
#[derive(Debug)]
pub struct Merge {
    pub members: Vec<NodeId>,
    began: Instant,
    is_proposer: bool,
    /// At the node that proposed it, all must have agreed by then.
    deadline: Option<Instant>,
}

impl Merge {
    /// Whether it is overdue, or has lost a node of the other side. Once all agree, the commit token gets its timeout.
    pub fn has_failed(&self, is_gathering: bool, is_present: impl Fn(NodeId) -> bool, env: &Env) -> bool {
        let deadline = self.deadline.unwrap_or(self.began.after(env.config.token).after(PATIENCE));
        is_gathering && env.now >= deadline || !self.members.iter().copied().all(is_present)
    }
}

/// The foreign nodes, on both sides of the check.
#[derive(Debug, Default)]
pub struct Admission {
    foreign: BTreeMap<NodeId, Foreign>,
    pub quarantine: Quarantine,
    /// The nodes whose path has dropped full-size frames.
    pub full_size: BTreeSet<NodeId>,
    pub merge: Option<Merge>,
    pub timer: Timer,
    /// This node's ring is a leased majority.
    pub is_protected: bool,
    /// It also has quorum to defend, so that a node which has used up its budget must wait long.
    pub is_strict: bool,
    /// This node was a guest of the last merge that began since its ring was installed.
    pub is_guest: bool,
    /// It has been on a ring with others.
    has_merged: bool,
    /// A higher `config_version` of the first ring that it tried to join.
    pub newer_config: Option<u64>,
}

impl Admission {
    fn entry(&mut self, node: NodeId, now: Instant) -> Option<&mut Foreign> {
        if self.foreign.len() >= NODES_MAX && !self.foreign.contains_key(&node) {
            self.foreign.retain(|_, foreign| foreign.contact_since(now).is_some());
        }
        (self.foreign.len() < NODES_MAX || self.foreign.contains_key(&node))
            .then(|| self.foreign.entry(node).or_default())
    }

    /// Asks a node for its status for `time`, or for the usual time.
    pub fn poll(&mut self, node: NodeId, time: Option<Span>, now: Instant) {
        if let Some(foreign) = self.entry(node, now) {
            foreign.poll_until = foreign.poll_until.max(now.after(time.unwrap_or(INTEREST)));
            if !self.timer.is_running() {
                self.timer.set(now.after(PERIOD));
            }
        }
    }

    /// The nodes to ask now, by a member of a ring with this `rank`. The timer runs while there are any to ask.
    pub fn due(&mut self, rank: Rank, now: Instant) -> Vec<NodeId> {
        let (members, host) = (rank.size, self.host(rank, now));
        let is_polled = |foreign: &Foreign| now < foreign.poll_until.after(foreign.slack);
        self.foreign.retain(|_, foreign| is_polled(foreign) || now < foreign.flags_at.after(MEMORY));
        let polled = self.nodes(is_polled).len();
        if polled > 0 || self.merge.is_some() {
            self.timer.set(now.after(PERIOD));
        }
        // The nodes outside the largest ring exchange statuses with all others.
        let largest = self.foreign.values().map(|foreign| foreign.members.len()).fold(members, usize::max);
        let pairs = (members + polled).saturating_sub(largest) * (members + polled);
        let periods = (pairs as u64 / FULL_RATE_PAIRS).clamp(1, PERIODS_MAX);
        let is_due = |(node, foreign): (&NodeId, &mut Foreign)| {
            // The host's representative decides from the latest statuses.
            (is_polled(foreign) && (foreign.take_turn(periods) || host == Some(*node))).then_some(*node)
        };
        self.foreign.iter_mut().filter_map(is_due).collect()
    }

    /// A pause of this node breaks no contact, or a member that pauses often would keep every candidate out.
    pub fn notice_pause(&mut self, now: Instant) {
        let Some(pause) = self.timer.deadline().map(|due| now.since(due)).filter(|late| *late > PERIOD / 4) else {
            return;
        };
        self.timer.set(now);
        for (_, last) in self.foreign.values_mut().filter_map(|foreign| foreign.contact.as_mut()) {
            *last = now.min(*last + pause);
        }
    }

    fn nodes(&self, selected: impl Fn(&Foreign) -> bool) -> Vec<NodeId> {
        self.foreign.iter().filter(|(_, foreign)| selected(foreign)).map(|(node, _)| *node).collect()
    }

    /// A ring of these members is installed.
    pub fn on_install(&mut self, members: &[NodeId]) {
        (self.merge, self.is_guest, self.has_merged) = (None, false, self.has_merged || members.len() > 1);
        for node in members {
            self.forget(*node);
            self.quarantine.on_admission(*node);
        }
    }

    fn forget(&mut self, node: NodeId) {
        self.foreign.remove(&node);
        self.full_size.remove(&node);
    }

    /// Takes the mark of a join or merge-detect. A node without one runs the classic protocol.
    pub fn on_mark(&mut self, node: NodeId, mark: Option<Mark>, now: Instant) {
        if self.quarantine.forget_unless(node, mark.map(|mark| mark.incarnation)) {
            // It may have a lower `netmtu` now.
            self.full_size.remove(&node);
        }
        if mark.is_none() {
            self.forget(node);
        }
        self.on_sign(node, now);
        self.foreign.entry(node).and_modify(|foreign| foreign.flags_at = now);
    }

    /// As in corosync, a node with an older configuration must not join its first ring. Reports such a sender.
    pub fn compare_config(&mut self, node: NodeId, status: &Status, own: u64) -> Option<Output> {
        if status.flags & flag::PROTECTED != 0 && !self.has_merged && (1..status.config_version).contains(&own) {
            self.newer_config = Some(status.config_version);
        }
        (1..own).contains(&status.config_version).then(|| {
            let detail = format!("its config_version is {}, not {own}", status.config_version);
            Observation::Departure { node, reason: Departure::Outdated, detail }.into()
        })
    }

    /// Takes a fresh status. `answers`: it echoes a later stamp than any before. Returns the flags that it has raised.
    pub fn on_status(&mut self, node: NodeId, run: Incarnation, status: Status, answers: bool, now: Instant) -> u16 {
        self.quarantine.forget_unless(node, Some(run));
        let Some(foreign) = self.entry(node, now) else { return 0 };
        let since = foreign.contact_since(now).filter(|_| foreign.incarnation == run);
        let raised = status.flags & !since.map_or(0, |_| foreign.flags);
        // Without a list, the sender still counts this node as a member.
        if status.members.is_empty() {
            foreign.contact = None;
        } else if answers {
            let is_steady = |(_, last): (Instant, Instant)| now.since(last) <= PERIOD * 3 / 2 + foreign.slack;
            if since.is_none() || !foreign.contact.is_some_and(is_steady) {
                foreign.steady_since = now;
            }
            foreign.contact = Some((since.unwrap_or(now), now));
        }
        if raised & flag::ACCEPTED != 0 {
            foreign.accepted_since = now;
        }
        (foreign.incarnation, foreign.flags, foreign.flags_at) = (run, status.flags, now);
        (foreign.members, foreign.hears) = (status.members, status.hears);
        raised
    }

    /// Whether a merged ring with this node is being formed.
    pub fn is_merging(&self, node: NodeId) -> bool {
        self.merge.as_ref().is_some_and(|merge| merge.members.contains(&node))
    }

    /// Whether a foreign node wants to join this node's ring, or has followed its invitation.
    pub fn is_willing(&self, node: NodeId, now: Instant) -> bool {
        self.foreign.get(&node).is_some_and(|foreign| foreign.says(flag::ACCEPTED | flag::READY, now))
    }

    /// A foreign node asks for frames of full size.
    pub fn require_full_size(&mut self, node: NodeId) {
        if self.foreign.contains_key(&node) && self.full_size.len() < NODES_MAX {
            self.full_size.insert(node);
        }
    }

    pub fn is_in_contact(&self, node: NodeId, now: Instant) -> bool {
        self.foreign.get(&node).is_some_and(|foreign| foreign.contact_since(now).is_some())
    }

    pub fn in_contact(&self, now: Instant) -> Vec<NodeId> {
        self.nodes(|foreign| foreign.contact_since(now).is_some())
    }

    /// The members of a foreign node's ring, as it has last reported them.
    pub fn ring_of(&self, node: NodeId) -> &[NodeId] {
        self.foreign.get(&node).map_or(&[], |foreign| &foreign.members)
    }

    /// The rank of a foreign node's ring, if this node has contact with it.
    pub fn rank_of(&self, node: NodeId, now: Instant) -> Option<Rank> {
        self.foreign.get(&node).filter(|foreign| foreign.contact_since(now).is_some()).map(Foreign::rank)
    }

    /// The representative of the highest ring above this node's `own` whose members it all reaches.
    pub fn host(&self, own: Rank, now: Instant) -> Option<NodeId> {
        let mut best = (own, None);
        for (node, foreign) in self.foreign.iter().filter(|(node, foreign)| foreign.members.first() == Some(node)) {
            if foreign.rank() > best.0 && foreign.members.iter().all(|member| self.is_in_contact(*member, now)) {
                best = (foreign.rank(), Some(*node));
            }
        }
        best.1
    }

    /// Whether this node would follow a node's invitation to join these `hosts`, which may be the rest of its ring.
    /// They must rank above its `own` ring, and not come from a lower one than its host's.
    pub fn would_join(&self, node: NodeId, hosts: &[NodeId], own: Rank, now: Instant) -> bool {
        let (offered, host) = (self.rank_of(node, now), self.host(own, now));
        offered.is_some_and(|rank| Rank { size: hosts.len(), ..rank } > own)
            && offered >= host.and_then(|host| self.rank_of(host, now))
    }

    /// The contact that a node needs. The members of a ring join together, so the most trusted one decides.
    fn wait(&self, node: NodeId) -> Span {
        let own = self.quarantine.wait(node);
        let least = self.ring_of(node).iter().map(|other| self.quarantine.wait(*other)).fold(own, Span::min);
        least.min(if self.is_strict { own } else { SHORT_WAIT })
    }

    /// The rest of a candidate's probation; `None` without contact.
    pub fn remaining(&self, node: NodeId, now: Instant) -> Option<Span> {
        let foreign = self.foreign.get(&node)?;
        let wait = self.wait(node);
        Some((foreign.contact_since(now)? + wait).max(foreign.steady_since + wait.min(SHORT_WAIT)).since(now))
    }

    /// The nodes on probation that are known to run, with the contact that they still need.
    pub fn on_probation(&self, now: Instant) -> Vec<(NodeId, Span)> {
        let running = self.foreign.iter().filter(|(_, foreign)| now < foreign.flags_at.after(MEMORY));
        let needed =
            |(node, _): (&NodeId, &Foreign)| (*node, self.remaining(*node, now).unwrap_or_else(|| self.wait(*node)));
        running.map(needed).filter(|(_, time)| time.0 > 0).collect()
    }

    /// Another node has contact with these foreign ones, so this one tries too.
    pub fn on_hearsay(&mut self, nodes: impl IntoIterator<Item = NodeId>, now: Instant) {
        for node in nodes {
            self.poll(node, None, now);
            self.on_sign(node, now);
        }
    }

    /// Records a sign that a polled node runs, which proves no contact.
    pub fn on_sign(&mut self, node: NodeId, now: Instant) {
        let Some(foreign) = self.foreign.get_mut(&node) else { return };
        let interest = Span(INTEREST.0 + foreign.slack.0);
        let since = foreign.running.filter(|(_, last)| now.since(*last) <= interest).map(|(since, _)| since);
        foreign.reported &= since.is_some();
        foreign.running = Some((since.unwrap_or(now), now));
    }

    /// The nodes that have become unreachable since the last call.
    pub fn take_unreachable(&mut self, now: Instant) -> Vec<NodeId> {
        let is_new =
            |foreign: &mut Foreign| foreign.is_unreachable(now) && !std::mem::replace(&mut foreign.reported, true);
        self.foreign.iter_mut().filter_map(|(node, foreign)| is_new(foreign).then_some(*node)).collect()
    }

    /// The nodes in contact that stay outside although their probation is over.
    fn kept_apart(&self, now: Instant) -> Vec<NodeId> {
        let is_apart = |(node, foreign): &(&NodeId, &Foreign)| {
            let due = |since: Instant| since.after(self.wait(**node)).after(PATIENCE);
            foreign.contact_since(now).is_some_and(|since| due(since) < now)
        };
        self.foreign.iter().filter(is_apart).map(|(node, _)| *node).collect()
    }

    /// Why running nodes stay outside. Only a protected ring enforces probation.
    pub fn exclusion(&self, now: Instant) -> Option<Fault> {
        let any = |nodes: Vec<NodeId>| Some(nodes).filter(|nodes| !nodes.is_empty());
        // A path that has dropped data stays suspect until full-size status frames pass.
        let unreachable = self.nodes(|foreign| foreign.is_unreachable(now));
        let suspect = unreachable.iter().copied().filter(|node| self.full_size.contains(node)).collect();
        let unreachable =
            any(suspect).map(Fault::MergeBackoff).or_else(|| any(unreachable).map(Fault::PartialConnectivity));
        let waiting = self.on_probation(now);
        let remaining = waiting.iter().map(|(_, time)| *time).max().filter(|_| self.is_protected);
        let probation =
            remaining.map(|remaining| Fault::Probation { nodes: waiting.iter().map(|it| it.0).collect(), remaining });
        unreachable.or_else(|| any(self.kept_apart(now)).map(Fault::NotAdmitted)).or(probation)
    }

    /// Those of the `members` that a candidate in lasting contact with this node does not hear.
    pub fn unheard(&self, members: &[NodeId], own: Rank, now: Instant) -> Vec<NodeId> {
        let lasts =
            |it: &&Foreign| it.rank() < own && it.contact_since(now).is_some_and(|since| now.since(since) > GAP);
        let misses =
            |member: &NodeId| self.foreign.values().filter(lasts).any(|it| it.hears.binary_search(member).is_err());
        members.iter().copied().filter(misses).collect()
    }

    /// Whether this node has passed the check of every member of `host`'s ring.
    pub fn is_accepted_by(&self, host: NodeId, now: Instant) -> bool {
        let is_ready = |node: &NodeId| self.foreign.get(node).is_some_and(|foreign| foreign.says(flag::READY, now));
        is_ready(&host) && self.ring_of(host).iter().all(is_ready)
    }

    fn hears_all(&self, node: NodeId, others: &[NodeId], now: Instant) -> bool {
        let hears = |foreign: &Foreign| others.iter().all(|other| foreign.hears.binary_search(other).is_ok());
        self.is_in_contact(node, now) && self.foreign.get(&node).is_some_and(hears)
    }

    /// Whether two candidates can be on one ring.
    fn are_connected(&self, one: NodeId, other: NodeId, now: Instant) -> bool {
        self.ring_of(one).contains(&other) || self.hears_all(one, &[other], now) && self.hears_all(other, &[one], now)
    }

    /// The members of a foreign ring to admit to these `hosts`. They wait for each other, because clients must not see
    /// nodes part that belong together. A member that does not reach all hosts is left behind.
    fn accepted_of(&self, ring: &[NodeId], hosts: &[NodeId], now: Instant) -> Vec<NodeId> {
        let is_accepted = |node: &NodeId| {
            let says_so = |foreign: &Foreign| foreign.says(flag::ACCEPTED, now) && foreign.members == ring;
            self.remaining(*node, now) == Some(Span::ZERO) && self.foreign.get(node).is_some_and(says_so)
        };
        let (accepted, others): (Vec<NodeId>, Vec<NodeId>) = ring.iter().partition(|node| is_accepted(node));
        let has_waited = accepted.iter().all(|node| now.since(self.foreign[node].accepted_since) >= COMPANION_WAIT);
        let is_complete = others.iter().all(|node| has_waited && !self.hears_all(*node, hosts, now));
        if is_complete {
            accepted
        } else {
            Vec::new()
        }
    }

    /// The nodes to admit: accepted candidates that all hear each other. Unless they have `waited`, none while another
    /// candidate is about to be accepted.
    pub fn select(&self, hosts: &[NodeId], waited: bool, now: Instant) -> Vec<NodeId> {
        let accepted = self.foreign.values().filter(|foreign| foreign.says(flag::ACCEPTED, now));
        let mut guests: Vec<NodeId> = Vec::new();
        for ring in BTreeSet::from_iter(accepted.map(|foreign| &foreign.members)) {
            let group = self.accepted_of(ring, hosts, now);
            if group.iter().all(|node| guests.iter().all(|guest| self.are_connected(*node, *guest, now))) {
                // A node with a record comes alone, so that a failure is charged to no other.
                if self.is_strict && group.iter().any(|node| self.wait(*node) > Span::ZERO) {
                    return group;
                }
                guests.extend(group);
            }
        }
        let is_new = |foreign: &Foreign| foreign.contact_since(now).is_some_and(|since| now.since(since) < PERIOD);
        if !waited && self.nodes(is_new).iter().any(|node| !guests.contains(node)) {
            guests.clear();
        }
        guests
    }

    /// The candidates that reach these `hosts` and each other, whatever they would have to wait for.
    pub fn select_at_once(&self, hosts: &[NodeId], now: Instant) -> Vec<NodeId> {
        let mut guests: Vec<NodeId> = Vec::new();
        for node in self.foreign.keys().copied().filter(|node| self.hears_all(*node, hosts, now)) {
            if guests.iter().all(|guest| self.are_connected(node, *guest, now)) {
                guests.push(node);
            }
        }
        guests
    }

    /// Starts to form a merged ring.
    pub fn begin_merge(&mut self, mut members: Vec<NodeId>, patience: Option<Span>, own: Rank, now: Instant) {
        self.is_guest = patience.is_none() && members.iter().any(|node| self.rank_of(*node, now) > Some(own));
        members.sort_unstable();
        members.dedup();
        self.merge = Some(Merge {
            members,
            began: now,
            is_proposer: patience.is_some(),
            deadline: patience.map(|patience| now.after(patience)),
        });
        self.timer.set(now.after(PERIOD));
    }

    /// Whether this node has proposed the merged ring that is being formed.
    pub fn is_proposer(&self) -> bool {
        self.merge.as_ref().is_some_and(|merge| merge.is_proposer)
    }

    /// All proposed members agree. The commit token may take long to come.
    pub fn on_consensus(&mut self) {
        if let Some(merge) = &mut self.merge {
            merge.deadline = None;
        }
    }

    /// Abandons the merge. Its guests must pass the check again. If they are to blame, the time counts against the `budget`.
    pub fn abort_merge(&mut self, budget: Option<Span>, now: Instant) {
        let Some(Merge { members, began, .. }) = self.merge.take() else { return };
        for node in members {
            let Some(foreign) = self.foreign.get_mut(&node) else { continue };
            foreign.flags &= !(flag::ACCEPTED | flag::READY);
            if let Some(budget) = budget {
                foreign.contact = None;
                self.quarantine.charge(node, foreign.incarnation, now.since(began), budget, now);
                self.quarantine.on_removal(node, foreign.incarnation, true);
            }
        }
    }
}
