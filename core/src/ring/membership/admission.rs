//! The check that foreign nodes pass before they join a ring.
//!
//! Rings have a [`Rank`], and each node is a candidate of the highest ring whose members it all reaches. That ring, the
//! host, ignores its joins and keeps running. Each member exchanges status frames with the candidate and tells it when
//! the contact has lasted long enough. When all have, the candidate tells the representative, which proposes the merged
//! ring. A merge that does not form promptly is abandoned as a whole.
//!
//! A ring that is about to lose its quorum takes the candidates that reach its remaining members, in the same change.

use std::collections::BTreeSet;

use evensong_proto::ids::NodeId;

use super::budget::SHORT_WAIT;
use super::candidacy::{Rank, PATIENCE, PERIOD};
use super::peers::Peers;
use crate::health::Fault;
use crate::time::{Instant, Span};
use crate::wire::status::flag;

/// The pairs of nodes that ask each other in every period. More wait longer, or a large ring that starts would not form.
const FULL_RATE_PAIRS: u64 = 512;
/// The most periods between two requests.
const PERIODS_MAX: u64 = 32;
/// An accepted candidate waits this long for a member of its ring that does not reach all hosts.
const COMPANION_WAIT: Span = Span::from_millis(800);

impl Peers {
    /// The nodes to ask now, by one of so many `members`. The representative of its `host` needs its latest status.
    pub fn take_due(&mut self, members: usize, host: Option<NodeId>, now: Instant) -> Vec<NodeId> {
        let mut polled = self.nodes(|_, it| it.is_polled(now));
        // The nodes outside the largest ring exchange statuses with all others.
        let largest = polled.iter().map(|node| self[*node].candidacy.members.len()).fold(members, usize::max);
        let pairs = (members + polled.len()).saturating_sub(largest) * (members + polled.len());
        let periods = (pairs as u64 / FULL_RATE_PAIRS).clamp(1, PERIODS_MAX);
        polled.retain(|node| {
            let peer = self.entry(*node);
            peer.candidacy.take_turn(periods, peer.contact.sent, now) || host == Some(*node)
        });
        polled
    }

    pub fn is_in_contact(&self, node: NodeId, now: Instant) -> bool {
        self[node].candidacy.contact(now).is_some()
    }

    /// The representative of the highest ring above this node's `own` whose members it all reaches.
    pub fn host(&self, own: Rank, now: Instant) -> Option<NodeId> {
        let higher = self
            .iter()
            .filter(|(node, it)| it.candidacy.members.first() == Some(node) && it.candidacy.rank(now) > Some(own));
        let reached = higher.filter(|(_, it)| it.candidacy.members.iter().all(|node| self.is_in_contact(*node, now)));
        reached.max_by_key(|(_, it)| it.candidacy.rank(now)).map(|(node, _)| node)
    }

    /// Whether this node would follow a node's invitation to join so many `hosts`, which may be the rest of its ring.
    /// They must rank above its `own` ring, and not come from a lower one than its host's.
    pub fn would_join(&self, node: NodeId, hosts: usize, own: Rank, now: Instant) -> bool {
        let offered = self[node].candidacy.rank(now);
        offered.is_some_and(|rank| rank.part(hosts) > own)
            && offered >= self.host(own, now).and_then(|host| self[host].candidacy.rank(now))
    }

    /// The contact that a node needs. The members of a ring join together, so the most trusted one decides.
    fn wait(&self, node: NodeId) -> Span {
        let own = self[node].budget.wait();
        let least = self[node].candidacy.members.iter().map(|other| self[*other].budget.wait()).fold(own, Span::min);
        least.min(if self.is_strict { own } else { SHORT_WAIT })
    }

    /// Whether a candidate has had that contact.
    pub fn has_passed(&self, node: NodeId, now: Instant) -> bool {
        self[node].candidacy.remaining(self.wait(node), now) == Some(Span::ZERO)
    }

    /// The nodes on probation that are known to run, with the contact that they still need.
    pub fn on_probation(&self, now: Instant) -> Vec<(NodeId, Span)> {
        let needed = |node: NodeId| self[node].candidacy.remaining(self.wait(node), now).unwrap_or(self.wait(node));
        let waiting = self.nodes(|node, it| it.running(now).is_some() && needed(node) > Span::ZERO);
        waiting.into_iter().map(|node| (node, needed(node))).collect()
    }

    /// Why running nodes stay outside for another reason.
    pub fn exclusion(&self, now: Instant) -> Option<Fault> {
        let any = |nodes: Vec<NodeId>| Some(nodes).filter(|nodes| !nodes.is_empty());
        let suspect = any(self.nodes(|node, it| it.is_unreachable(now) && self[node].needs_full_size));
        let unreachable = any(self.nodes(|_, it| it.is_unreachable(now)));
        let apart = any(self.nodes(|node, it| it.contact(now) > Some(self.wait(node) + PATIENCE)));
        suspect
            .map(Fault::MergeBackoff)
            .or(unreachable.map(Fault::PartialConnectivity))
            .or(apart.map(Fault::NotAdmitted))
    }

    /// Whether a candidate can be on one ring with these other `guests`.
    fn fits(&self, node: NodeId, guests: &[NodeId], now: Instant) -> bool {
        let hears = |one: NodeId, other: NodeId| self[one].candidacy.hears_all(&[other], now);
        guests
            .iter()
            .all(|guest| self[node].candidacy.members.contains(guest) || hears(node, *guest) && hears(*guest, node))
    }

    /// The members of a foreign ring to admit to these `hosts`. They wait for each other, because clients must not see
    /// nodes part that belong together. A member that does not reach all hosts is left behind.
    fn accepted_of(&self, ring: &[NodeId], hosts: &[NodeId], now: Instant) -> Option<Vec<NodeId>> {
        let of = |node: &NodeId| &self[*node].candidacy;
        let is_accepted = |node: &NodeId| {
            of(node).says(flag::ACCEPTED, now) && of(node).members == ring && self.has_passed(*node, now)
        };
        let (accepted, others): (Vec<NodeId>, Vec<NodeId>) = ring.iter().partition(|node| is_accepted(node));
        let has_waited = accepted.iter().all(|node| now.since(of(node).accepted_since) >= COMPANION_WAIT);
        others.iter().all(|node| has_waited && !of(node).hears_all(hosts, now)).then_some(accepted)
    }

    /// The nodes to admit: accepted candidates that all hear each other. Unless they have `waited`, none while another
    /// candidate is about to be accepted.
    pub fn select(&self, hosts: &[NodeId], waited: bool, now: Instant) -> Vec<NodeId> {
        let accepted = self.iter().map(|(_, peer)| &peer.candidacy).filter(|it| it.says(flag::ACCEPTED, now));
        let rings = BTreeSet::from_iter(accepted.map(|it| &it.members));
        let mut guests: Vec<NodeId> = Vec::new();
        for group in rings.into_iter().filter_map(|ring| self.accepted_of(ring, hosts, now)) {
            // A node with a record comes alone, so that a failure is charged to no other.
            if self.is_strict && group.iter().any(|node| self.wait(*node) > Span::ZERO) {
                return group;
            } else if group.iter().all(|node| self.fits(*node, &guests, now)) {
                guests.extend(group);
            }
        }
        let newcomers =
            self.nodes(|node, it| it.contact(now).is_some_and(|time| time < PERIOD) && !guests.contains(&node));
        guests.retain(|_| waited || newcomers.is_empty());
        guests
    }

    /// The candidates that are in no change and reach these `hosts` and each other, whatever they would have to wait for.
    pub fn select_at_once(&self, hosts: &[NodeId], now: Instant) -> Vec<NodeId> {
        let mut guests: Vec<NodeId> = Vec::new();
        for node in self.nodes(|_, it| it.says(flag::SETTLED, now) && it.hears_all(hosts, now)) {
            guests.extend(self.fits(node, &guests, now).then_some(node));
        }
        guests
    }
}
