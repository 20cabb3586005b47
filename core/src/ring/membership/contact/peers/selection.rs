//! Chooses among the foreign nodes: which to poll, which ring to join, and which candidates to admit.

use std::collections::BTreeSet;

use evensong_proto::ids::NodeId;

use super::Peers;
use crate::config::SEARCH_INTERVAL;
use crate::health::Fault;
use crate::ring::membership::contact::budget::SHORT_WAIT;
use crate::ring::membership::contact::candidacy::{Candidacy, Rank, OUTSIDE_TIMEOUT, PERIOD};
use crate::ring::membership::nodes::union;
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
        let polled = self.nodes(|_, candidacy| candidacy.is_polled(now));

        // Estimate the number of polling pairs: each node outside the largest ring exchanges statuses with all others.
        let ring_sizes = polled.iter().map(|node| self[*node].candidacy.members().len());
        let largest_ring = ring_sizes.fold(members, usize::max);
        let all_nodes = members + polled.len();
        let pairs = all_nodes.saturating_sub(largest_ring) * all_nodes;
        let periods = (pairs as u64 / FULL_RATE_PAIRS).clamp(1, PERIODS_MAX);

        let mut due = Vec::new();
        for node in polled {
            let peer = self.entry(node);
            let is_busy = peer.contact.is_busy(now);
            let has_turn = peer.candidacy.take_turn(periods, peer.contact.sent, now);
            if !has_turn && host != Some(node) {
                continue;
            }
            // A request that the node awaits releases a promise or establishes contact, so it goes out even if the
            // previous one is unanswered.
            let awaits_news = std::mem::take(&mut peer.awaits_news);
            if awaits_news || !is_busy {
                due.push(node);
            }
        }
        due
    }

    pub fn is_in_contact(&self, node: NodeId, now: Instant) -> bool {
        self[node].candidacy.contact(now).is_some()
    }

    /// The representative of this node's host ring. That is the highest-ranking ring that ranks above this node's `own`
    /// ring, is not deferred, and with all of whose members this node is in contact.
    pub fn host(&self, own: Rank, now: Instant) -> Option<NodeId> {
        self.iter()
            .map(|(node, peer)| (node, &peer.candidacy))
            .filter(|(node, candidacy)| candidacy.members().first() == Some(node))
            .filter(|(_, candidacy)| candidacy.rank(now) > Some(own))
            .filter(|(_, candidacy)| !candidacy.is_deferred())
            .filter(|(_, candidacy)| candidacy.members().iter().all(|member| self.is_in_contact(*member, now)))
            .max_by_key(|(_, candidacy)| candidacy.rank(now))
            .map(|(node, _)| node)
    }

    /// Defers merges with the rings of lossy nodes while this node's `own` ring can get quorum without them. Such a
    /// merge takes long and often fails, and healthy nodes would have no quorum meanwhile. The other nodes may not
    /// reach each other, so the deferral ends when a merge with them is overdue.
    pub fn defer_lossy(&mut self, own: &[NodeId], rule: &QuorumRule, terms: Terms, now: Instant) {
        let lossy = self.nodes(|node, _| self[node].contact.keeps_losing(terms));
        let mut deferred = Vec::new();
        let mut delay = Span::ZERO;
        if !lossy.is_empty() && !rule.could_be_quorate(own) {
            let has_lossy_member =
                |other: &Candidacy| other.members().iter().any(|node| lossy.binary_search(node).is_ok());
            // A node lists its contacts only to a higher-ranking ring.
            let may_reach_own =
                |other: &Candidacy| other.rank(now) > Some(Rank::of(0, own)) || other.hears_all(own, now);
            let healthy = self.nodes(|_, other| may_reach_own(other) && !has_lossy_member(other));
            if rule.could_be_quorate(&union(own, &healthy)) {
                deferred = self.nodes(|_, other| has_lossy_member(other));
                delay = healthy.iter().map(|node| self[*node].contact.delay()).max().unwrap_or_default();
            }
        }

        let longest = SHORT_WAIT + OUTSIDE_TIMEOUT + delay * 2;
        for (node, peer) in self.iter_mut() {
            let has_reason = deferred.binary_search(&node).is_ok();
            peer.candidacy.defer(has_reason, longest, now);
        }
    }

    /// Whether this node would accept an invitation from `node`. `hosts` is the number of nodes that it would join,
    /// which may be only a part of the inviting node's ring. That part must rank above this node's `own` ring, and the
    /// inviting node's ring must not rank below the current host ring.
    pub fn would_join(&self, node: NodeId, hosts: usize, own: Rank, now: Instant) -> bool {
        let Some(offered) = self[node].candidacy.rank(now) else { return false };
        if offered.part(hosts) <= own {
            return false;
        }
        let current = self.host(own, now).and_then(|host| self[host].candidacy.rank(now));
        current.is_none_or(|current| offered >= current)
    }

    /// The length of a node's probation. The members of a ring join together, so the shortest probation among them
    /// applies. Unless this node's ring is a majority with quorum (`is_strict`), the length is at most `SHORT_WAIT`.
    fn wait(&self, node: NodeId, now: Instant) -> Span {
        let own = if now < self.lenient_until { Span::ZERO } else { self[node].budget.wait(now) };
        let companions = self[node].candidacy.members().iter().map(|other| self[*other].budget.wait(now));
        let shortest = companions.fold(own, Span::min);
        if self.is_strict {
            shortest
        } else {
            shortest.min(SHORT_WAIT)
        }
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
        let waiting = self.nodes(|node, candidacy| candidacy.running(now).is_some() && needed(node) > Span::ZERO);
        waiting.into_iter().map(|node| (node, needed(node))).collect()
    }

    /// The fault to report if running nodes stay outside the ring for a reason other than probation.
    pub fn exclusion(&self, now: Instant) -> Option<Fault> {
        let behind_suspect_path =
            self.nodes(|node, candidacy| candidacy.is_unreachable(now) && self[node].needs_full_size);
        let unreachable = self.nodes(|_, candidacy| candidacy.is_unreachable(now));
        let not_admitted = self.nodes(|node, candidacy| {
            let is_overdue = candidacy.contact(now) > Some(self.wait(node, now) + OUTSIDE_TIMEOUT);
            is_overdue && candidacy.imposed(now) == Span::ZERO
        });

        if !behind_suspect_path.is_empty() {
            Some(Fault::MergeBackoff(behind_suspect_path))
        } else if !unreachable.is_empty() {
            Some(Fault::PartialConnectivity(unreachable))
        } else if !not_admitted.is_empty() {
            Some(Fault::NotAdmitted(not_admitted))
        } else {
            None
        }
    }

    /// Whether a candidate can share a ring with these other `guests`. Each guest must be on the candidate's ring, or
    /// in two-way contact with the candidate.
    fn fits(&self, node: NodeId, guests: &[NodeId], now: Instant) -> bool {
        let hears = |one: NodeId, other: NodeId| self[one].candidacy.hears_all(&[other], now);
        let is_companion = |guest: NodeId| self[node].candidacy.members().contains(&guest);
        let has_two_way_contact = |guest: NodeId| hears(node, guest) && hears(guest, node);
        guests.iter().all(|guest| is_companion(*guest) || has_two_way_contact(*guest))
    }

    /// The members of a foreign `ring` to admit to these `hosts`, or `None` while those members wait for each other.
    /// They join together, because the clients on one of them must not see another leave while the two are still
    /// connected. A companion is left behind if it is more than `COMPANION_WAIT` later than the others, because it does
    /// not reach all `hosts` or loses requests. One that is only slow is awaited.
    fn accepted_of(&self, ring: &[NodeId], hosts: &[NodeId], now: Instant) -> Option<Vec<NodeId>> {
        let is_accepted = |node: NodeId| {
            let candidacy = &self[node].candidacy;
            candidacy.says(flag::ACCEPTED, now) && candidacy.members() == ring && self.has_passed(node, now)
        };
        let (accepted, others): (Vec<NodeId>, Vec<NodeId>) = ring.iter().partition(|node| is_accepted(**node));

        // A companion's distance prolongs the wait, but its packet loss does not.
        let delays = accepted.iter().map(|node| self[*node].contact.delay());
        let distances = others.iter().map(|node| self[*node].contact.round_trip.limit());
        let delay = delays.chain(distances).max().unwrap_or_default();
        let wait = COMPANION_WAIT + delay * 2;
        let have_reached = accepted.iter().all(|node| self[*node].candidacy.has_reached_for(now) >= wait);
        let have_waited = accepted.iter().all(|node| self[*node].candidacy.has_been_accepted_for(now) >= wait + PERIOD);

        for node in others {
            let is_cut_off = have_reached && !self[node].candidacy.hears_all(hosts, now);
            let is_lossy = have_waited && self[node].contact.backoff > Span::ZERO;
            let is_left_behind = is_cut_off || is_lossy;
            if !is_left_behind {
                return None;
            }
        }
        Some(accepted)
    }

    /// Selects the nodes to admit: accepted candidates that are all in contact with each other. With
    /// `Trigger::Status`, it selects none while another candidate has only just made contact and is about to be
    /// accepted too.
    pub fn select(&self, hosts: &[NodeId], trigger: Trigger, now: Instant) -> Vec<NodeId> {
        let mut rings = BTreeSet::new();
        for (_, peer) in self.iter() {
            if peer.candidacy.says(flag::ACCEPTED, now) && !peer.candidacy.is_deferred() {
                rings.insert(peer.candidacy.members());
            }
        }

        let mut guests: Vec<NodeId> = Vec::new();
        for ring in rings {
            let Some(group) = self.accepted_of(ring, hosts, now) else { continue };
            // If this node's ring is a majority with quorum (`is_strict`), a foreign ring that had to serve a probation
            // is admitted alone, so that a failed merge is not attributed to other guests.
            if self.is_strict && group.iter().any(|node| self.wait(*node, now) > Span::ZERO) {
                return group;
            }
            if group.iter().all(|node| self.fits(*node, &guests, now)) {
                guests.extend(group);
            }
        }

        let newcomers = self.nodes(|node, candidacy| {
            let has_new_contact = candidacy.contact(now).is_some_and(|lasted| lasted < PERIOD);
            has_new_contact && !guests.contains(&node)
        });
        if trigger == Trigger::Status && !newcomers.is_empty() {
            return Vec::new();
        }
        guests
    }

    /// Selects candidates regardless of probation: those whose own ring is settled or only waits for its device, and
    /// that reach these `hosts` and each other.
    pub fn select_at_once(&self, hosts: &[NodeId], now: Instant) -> Vec<NodeId> {
        let candidates = self.nodes(|_, candidacy| {
            let is_stable = candidacy.says(flag::SETTLED | flag::DEVICE, now);
            is_stable && candidacy.hears_all(hosts, now)
        });
        self.fitting(candidates, now)
    }

    /// Selects candidates that reach these `hosts` and each other, whatever the state of their own rings.
    pub fn select_reaching(&self, hosts: &[NodeId], now: Instant) -> Vec<NodeId> {
        let candidates = self.nodes(|_, candidacy| candidacy.hears_all(hosts, now));
        self.fitting(candidates, now)
    }

    /// Each of the `candidates` that can share a ring with those that were chosen before it.
    fn fitting(&self, candidates: Vec<NodeId>, now: Instant) -> Vec<NodeId> {
        let mut guests: Vec<NodeId> = Vec::new();
        for node in candidates {
            if self.fits(node, &guests, now) {
                guests.push(node);
            }
        }
        guests
    }
}
