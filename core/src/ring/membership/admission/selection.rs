//! Chooses among the foreign nodes: which to poll, which ring to join, and which candidates to admit.

use std::collections::BTreeSet;

use evensong_proto::ids::NodeId;

use super::candidacy::{Candidacy, Rank, OUTSIDE_TIMEOUT, PERIOD};
use super::merging::union;
use crate::config::SEARCH_INTERVAL;
use crate::health::Fault;
use crate::ring::membership::contact::budget::SHORT_WAIT;
use crate::ring::membership::contact::peers::Peers;
use crate::ring::terms::Terms;
use crate::time::{Instant, Span};
use crate::votes::QuorumRule;
use crate::wire::status::flag;

/// Up to this many pairs of nodes poll each other in every `PERIOD`. With more pairs, each polls less often, because
/// polling at the full rate would keep a large cluster from forming its first ring.
const FULL_RATE_PAIRS: u64 = 512;
/// The most periods between two status requests to one node.
const PERIODS_MAX: u64 = 32;
/// By how much a candidate can be ahead of a healthy *companion*, which is another member of its own ring. The
/// companion's links come up with its next ping, and its contact shows in its next status.
const COMPANION_WAIT: Span = Span(SEARCH_INTERVAL.0 + PERIOD.0);

/// Why the representative looks for candidates to admit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trigger {
    /// A candidate has just reported that it is accepted.
    Status,
    /// The periodic timer has expired.
    Timer,
}

impl Peers {
    /// Returns the foreign nodes that are due for a status request. `members` is the size of this node's ring. The
    /// representative of the host ring (`host`) is always due, because it needs this node's latest status.
    pub fn take_due(&mut self, members: usize, host: Option<NodeId>, now: Instant) -> Vec<NodeId> {
        let mut polled = self.nodes(|_, it| it.is_polled(now));
        // Estimate the number of polling pairs: each node outside the largest ring exchanges statuses with all others.
        let largest = polled.iter().map(|node| self[*node].candidacy.members.len()).fold(members, usize::max);
        let pairs = (members + polled.len()).saturating_sub(largest) * (members + polled.len());
        let periods = (pairs as u64 / FULL_RATE_PAIRS).clamp(1, PERIODS_MAX);
        polled.retain(|node| {
            let peer = self.entry(*node);
            let waits = peer.contact.is_busy(now);
            // News releases a promise or establishes contact, so it does not wait.
            (peer.candidacy.take_turn(periods, peer.contact.sent, now) || host == Some(*node))
                && (std::mem::take(&mut peer.awaits_news) || !waits)
        });
        polled
    }

    pub fn is_in_contact(&self, node: NodeId, now: Instant) -> bool {
        self[node].candidacy.contact(now).is_some()
    }

    /// The representative of this node's host ring. That is the highest-ranking ring that ranks above this node's `own`
    /// ring, is not deferred, and with all of whose members this node is in contact.
    pub fn host(&self, own: Rank, now: Instant) -> Option<NodeId> {
        let higher = self
            .iter()
            .filter(|(node, it)| it.candidacy.members.first() == Some(node) && it.candidacy.rank(now) > Some(own))
            .filter(|(_, it)| !it.candidacy.is_deferred());
        let reached = higher.filter(|(_, it)| it.candidacy.members.iter().all(|node| self.is_in_contact(*node, now)));
        reached.max_by_key(|(_, it)| it.candidacy.rank(now)).map(|(node, _)| node)
    }

    /// Defers merges with the rings of lossy nodes while this node's `own` ring can get quorum without them. Such a
    /// merge takes long and often fails, and healthy nodes would have no quorum meanwhile. The other nodes may not
    /// reach each other, so the deferral ends when a merge with them is overdue.
    pub fn defer_lossy(&mut self, own: &[NodeId], rule: &QuorumRule, terms: Terms, now: Instant) {
        let lossy = self.nodes(|node, _| self[node].contact.keeps_losing(terms));
        let (mut deferred, mut delay): (Vec<NodeId>, Span) = Default::default();
        if !lossy.is_empty() && !rule.could_be_quorate(own) {
            let has_lossy = |it: &Candidacy| it.members.iter().any(|node| lossy.binary_search(node).is_ok());
            // A node lists its contacts only to a higher-ranking ring.
            let may_reach = |it: &Candidacy| it.rank(now) > Some(Rank::of(0, own)) || it.hears_all(own, now);
            let others = self.nodes(|_, it| may_reach(it) && !has_lossy(it));
            if rule.could_be_quorate(&union(own, &others)) {
                deferred = self.nodes(|_, it| has_lossy(it));
                delay = others.iter().map(|node| self[*node].contact.delay()).max().unwrap_or_default();
            }
        }
        let longest = SHORT_WAIT + OUTSIDE_TIMEOUT + delay * 2;
        for (node, peer) in self.iter_mut() {
            peer.candidacy.defer(deferred.binary_search(&node).is_ok(), longest, now);
        }
    }

    /// Whether this node would accept an invitation from `node`. `hosts` is the number of nodes that it would join,
    /// which may be only a part of the inviting node's ring. That part must rank above this node's `own` ring, and the
    /// inviting node's ring must not rank below the current host ring.
    pub fn would_join(&self, node: NodeId, hosts: usize, own: Rank, now: Instant) -> bool {
        let offered = self[node].candidacy.rank(now);
        offered.is_some_and(|rank| rank.part(hosts) > own)
            && offered >= self.host(own, now).and_then(|host| self[host].candidacy.rank(now))
    }

    /// The length of a node's probation. The members of a ring join together, so the shortest probation among them
    /// applies. Unless this node's ring is a majority with quorum (`is_strict`), the length is at most `SHORT_WAIT`.
    fn wait(&self, node: NodeId, now: Instant) -> Span {
        let own = if now < self.lenient_until { Span::ZERO } else { self[node].budget.wait(now) };
        let least = self[node].candidacy.members.iter().map(|other| self[*other].budget.wait(now)).fold(own, Span::min);
        least.min(if self.is_strict { own } else { SHORT_WAIT })
    }

    /// Whether a candidate has completed its probation.
    pub fn has_passed(&self, node: NodeId, now: Instant) -> bool {
        self[node].candidacy.remaining(self.wait(node, now), now) == Some(Span::ZERO)
    }

    /// The time that remains of a node's probation. Without contact, that is all of it.
    pub fn probation_left(&self, node: NodeId, now: Instant) -> Span {
        let wait = self.wait(node, now);
        self[node].candidacy.remaining(wait, now).unwrap_or(wait)
    }

    /// The running nodes that are on probation, each with the time that remains of it.
    pub fn on_probation(&self, now: Instant) -> Vec<(NodeId, Span)> {
        let needed = |node: NodeId| self.probation_left(node, now);
        let waiting = self.nodes(|node, it| it.running(now).is_some() && needed(node) > Span::ZERO);
        waiting.into_iter().map(|node| (node, needed(node))).collect()
    }

    /// The fault to report if running nodes stay outside the ring for a reason other than probation.
    pub fn exclusion(&self, now: Instant) -> Option<Fault> {
        let any = |nodes: Vec<NodeId>| Some(nodes).filter(|nodes| !nodes.is_empty());
        let suspect = any(self.nodes(|node, it| it.is_unreachable(now) && self[node].needs_full_size));
        let unreachable = any(self.nodes(|_, it| it.is_unreachable(now)));
        let is_overdue = |node: NodeId, it: &Candidacy| it.contact(now) > Some(self.wait(node, now) + OUTSIDE_TIMEOUT);
        let not_admitted = any(self.nodes(|node, it| is_overdue(node, it) && it.imposed(now) == Span::ZERO));
        suspect
            .map(Fault::MergeBackoff)
            .or(unreachable.map(Fault::PartialConnectivity))
            .or(not_admitted.map(Fault::NotAdmitted))
    }

    /// Whether a candidate can share a ring with these other `guests`. Each guest must be on the candidate's ring, or
    /// in two-way contact with the candidate.
    fn fits(&self, node: NodeId, guests: &[NodeId], now: Instant) -> bool {
        let hears = |one: NodeId, other: NodeId| self[one].candidacy.hears_all(&[other], now);
        guests
            .iter()
            .all(|guest| self[node].candidacy.members.contains(guest) || hears(node, *guest) && hears(*guest, node))
    }

    /// The members of a foreign `ring` to admit to these `hosts`, or `None` while those members wait for each other.
    /// They join together, because the clients on one of them must not see another leave while the two are still
    /// connected. A companion is left behind if it is more than `COMPANION_WAIT` later than the others, because it does
    /// not reach all `hosts` or loses requests. One that is only slow is awaited.
    fn accepted_of(&self, ring: &[NodeId], hosts: &[NodeId], now: Instant) -> Option<Vec<NodeId>> {
        let of = |node: &NodeId| &self[*node].candidacy;
        let is_accepted = |node: &NodeId| {
            of(node).says(flag::ACCEPTED, now) && of(node).members == ring && self.has_passed(*node, now)
        };
        let (accepted, others): (Vec<NodeId>, Vec<NodeId>) = ring.iter().partition(|node| is_accepted(node));
        // A companion's distance prolongs the wait, but its packet loss does not.
        let distances = others.iter().map(|node| self[*node].contact.round_trip.limit());
        let delay = accepted.iter().map(|node| self[*node].contact.delay()).chain(distances).max().unwrap_or_default();
        let wait = COMPANION_WAIT + delay * 2;
        let have_reached = accepted.iter().all(|node| of(node).has_reached_for(now) >= wait);
        let have_waited = accepted.iter().all(|node| of(node).has_been_accepted_for(now) >= wait + PERIOD);
        let is_left_behind = |node: &NodeId| {
            have_reached && !of(node).hears_all(hosts, now) || have_waited && self[*node].contact.backoff > Span::ZERO
        };
        others.iter().all(is_left_behind).then_some(accepted)
    }

    /// Selects the nodes to admit: accepted candidates that are all in contact with each other. With
    /// `Trigger::Status`, it selects none while another candidate has only just made contact and is about to be
    /// accepted too.
    pub fn select(&self, hosts: &[NodeId], trigger: Trigger, now: Instant) -> Vec<NodeId> {
        let accepted = self.iter().map(|(_, peer)| &peer.candidacy).filter(|it| it.says(flag::ACCEPTED, now));
        let rings = BTreeSet::from_iter(accepted.filter(|it| !it.is_deferred()).map(|it| &it.members));
        let mut guests: Vec<NodeId> = Vec::new();
        for group in rings.into_iter().filter_map(|ring| self.accepted_of(ring, hosts, now)) {
            // If this node's ring is a majority with quorum (`is_strict`), a foreign ring that had to serve a probation
            // is admitted alone, so that a failed merge is not charged to other guests.
            if self.is_strict && group.iter().any(|node| self.wait(*node, now) > Span::ZERO) {
                return group;
            } else if group.iter().all(|node| self.fits(*node, &guests, now)) {
                guests.extend(group);
            }
        }
        let newcomers =
            self.nodes(|node, it| it.contact(now).is_some_and(|time| time < PERIOD) && !guests.contains(&node));
        if trigger == Trigger::Status && !newcomers.is_empty() {
            return Vec::new();
        }
        guests
    }

    /// Selects candidates regardless of probation: those whose own ring is settled or only waits for its device, and
    /// that reach these `hosts` and each other.
    pub fn select_at_once(&self, hosts: &[NodeId], now: Instant) -> Vec<NodeId> {
        self.fitting(self.nodes(|_, it| it.says(flag::SETTLED | flag::DEVICE, now) && it.hears_all(hosts, now)), now)
    }

    /// Selects candidates that reach these `hosts` and each other, whatever the state of their own rings.
    pub fn select_reaching(&self, hosts: &[NodeId], now: Instant) -> Vec<NodeId> {
        self.fitting(self.nodes(|_, it| it.hears_all(hosts, now)), now)
    }

    /// Each of the `candidates` that can share a ring with those that were chosen before it.
    fn fitting(&self, candidates: Vec<NodeId>, now: Instant) -> Vec<NodeId> {
        let mut guests: Vec<NodeId> = Vec::new();
        for node in candidates {
            guests.extend(self.fits(node, &guests, now).then_some(node));
        }
        guests
    }
}
