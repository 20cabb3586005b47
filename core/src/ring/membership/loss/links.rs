//! Packet loss from each peer, and what follows from it and from the peers' reports.
//!
//! A sample is a packet that arrived, and records whether its predecessor did. Under random loss the share of such
//! gaps equals the loss rate, while an outage of any length is a single gap.

use std::collections::{BTreeMap, BTreeSet};

use evensong_proto::ids::{NodeId, NODES_MAX};

use crate::time::{Instant, Span};
use crate::wire::probe::{Probe, Reception};

/// The samples that classify a link, and the gaps among them that make it lossy.
const RECENT: u32 = 16;
const LOSSY_GAPS: u32 = 4;
/// Packets lost in a row that indicate heavy loss.
const LONG_GAP: u64 = 4;
/// A clean link has at least this many samples, and at most one gap in `SAMPLES_PER_GAP`.
const CLEAN_SAMPLES: u32 = 8;
const SAMPLES_PER_GAP: u32 = 12;
/// The samples that prove a recovery, and the gaps allowed among them.
const PROOF: u32 = 48;
const PROOF_GAPS: u32 = 8;
/// A counter this far behind belongs to a duplicate or overtaken probe, and one further behind to a restarted daemon.
const REORDERING: u32 = 16;

/// What arrives from one peer.
#[derive(Debug, Default)]
struct Link {
    /// One bit per sample, the latest lowest.
    gaps: u64,
    samples: u32,
    heard: Instant,
    probe: Option<Probe>,
    /// The last join of the current gather.
    join: Option<Instant>,
}

impl Link {
    /// Records a packet that follows `missed` lost ones. Under heavy loss samples are rare, so a long gap counts
    /// several times, unless it `may_be_outage`.
    fn record(&mut self, missed: u64, may_be_outage: bool) {
        let weight = if missed >= LONG_GAP && !may_be_outage { LOSSY_GAPS - 1 } else { 1 };
        self.gaps = self.gaps << weight | if missed > 0 { (1 << weight) - 1 } else { 0 };
        self.samples = self.samples.saturating_add(weight);
    }

    fn gaps_in(&self, samples: u32) -> u32 {
        (self.gaps & ((1 << samples) - 1)).count_ones()
    }

    fn is_lossy(&self) -> bool {
        self.gaps_in(RECENT) >= LOSSY_GAPS
    }

    fn loses_probes(&self) -> bool {
        self.probe.is_some() && self.is_lossy()
    }

    /// Whether two adjacent recent samples have no gap.
    fn has_run(&self) -> bool {
        let good = !self.gaps & ((1 << self.samples.min(RECENT)) - 1);
        good & good >> 1 != 0
    }

    fn is_doubtful(&self) -> bool {
        self.gaps_in(RECENT) >= LOSSY_GAPS / 2
    }

    fn is_clean(&self) -> bool {
        self.samples >= CLEAN_SAMPLES && self.gaps_in(RECENT) * SAMPLES_PER_GAP <= self.samples.min(RECENT)
    }

    fn is_steady(&self, within: Span, now: Instant) -> bool {
        self.samples >= 2 && self.gaps_in(2) == 0 && now.since(self.heard) < within
    }

    fn has_recovered(&self) -> bool {
        self.samples >= PROOF && self.gaps_in(PROOF) <= PROOF_GAPS
    }
}

/// The peers that were heard recently.
#[derive(Debug, Default)]
pub(super) struct Links(BTreeMap<NodeId, Link>);

impl Links {
    fn entry(&mut self, node: NodeId) -> Option<&mut Link> {
        (self.0.len() < NODES_MAX || self.0.contains_key(&node)).then(|| self.0.entry(node).or_default())
    }

    /// Records a probe; false if it is not new.
    pub fn on_probe(&mut self, from: NodeId, probe: Probe, now: Instant) -> bool {
        let Some(link) = self.entry(from) else { return false };
        match link.probe {
            Some(last) if last.counter.wrapping_sub(probe.counter) < REORDERING => return false,
            Some(last) => link.record((probe.counter.wrapping_sub(last.counter) - 1).into(), link.gaps_in(1) == 0),
            None => {}
        }
        (link.probe, link.heard) = (Some(probe), now);
        true
    }

    /// Records a join. A gathering node sends one per `interval`, which measures peers that send no probes.
    pub fn on_join(&mut self, from: NodeId, interval: Span, now: Instant) {
        let Some(link) = self.entry(from).filter(|link| link.probe.is_none()) else { return };
        link.heard = now;
        // A join that announces a change comes early, and says nothing about loss.
        if let Some(waited) = link.join.replace(now).map(|at| now.since(at)).filter(|it| it.0 > interval.0 / 2) {
            let missed = ((waited.0 + interval.0 / 4) / interval.0.max(1)).saturating_sub(1);
            link.record(missed, link.samples > 0 && link.gaps_in(1) == 0);
        }
    }

    /// This node starts a gather, so the joins of `peers` are due from now.
    pub fn expect_joins(&mut self, peers: impl Iterator<Item = NodeId>, now: Instant) {
        for node in peers {
            if let Some(link) = self.entry(node).filter(|link| link.probe.is_none()) {
                (link.join, link.heard) = (Some(now), now);
            }
        }
    }

    /// Forgets the peers that were silent for `timeout`. Joins are periodic only while the nodes are `gathering`.
    pub fn expire(&mut self, timeout: Span, gathering: bool, now: Instant) {
        self.0.retain(|_, link| now.since(link.heard) < timeout);
        self.0.values_mut().filter(|_| !gathering).for_each(|link| link.join = None);
    }

    /// The peers that have not withdrawn.
    fn present(&self) -> impl Iterator<Item = (NodeId, &Link)> {
        let present = self.0.iter().filter(|(_, link)| link.probe.is_none_or(|probe| !probe.withdrawn));
        present.map(|(node, link)| (*node, link))
    }

    /// Those of them that have been measured.
    pub fn peers(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.present().filter(|(_, link)| link.samples > 0).map(|(node, _)| node)
    }

    /// Their latest probes.
    pub fn reports(&self) -> impl Iterator<Item = (NodeId, Probe)> + '_ {
        self.present().filter_map(|(node, link)| Some((node, link.probe?)))
    }

    pub fn withdrawn(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.0.iter().filter(|(_, link)| link.probe.is_some_and(|probe| probe.withdrawn)).map(|(node, _)| *node)
    }

    /// The peers that have asked for probes `within` this time, and whether the link from each has recovered.
    pub fn askers(&self, within: Span, now: Instant) -> impl Iterator<Item = (NodeId, bool)> + '_ {
        let asks = move |link: &Link| link.probe.is_some_and(|probe| probe.asks) && now.since(link.heard) < within;
        self.0.iter().filter(move |(_, link)| asks(link)).map(|(node, link)| (*node, link.has_recovered()))
    }

    pub fn reception(&self) -> Reception {
        let count = |is: fn(&Link) -> bool| self.present().filter(|(_, link)| is(link)).count();
        let mut lossy = self.present().filter(|(_, link)| link.is_lossy()).map(|(node, _)| node);
        match (lossy.next(), lossy.next(), count(Link::is_clean)) {
            (None, _, 1..) => Reception::Good,
            (Some(node), None, 1..) => Reception::LossyFrom(node),
            (Some(_), _, 0) if count(Link::is_doubtful) >= 2 => Reception::Poor,
            _ => Reception::Unknown,
        }
    }

    /// Whether the loss is on the links of `me`, and on no others.
    pub fn blame(&self, me: NodeId) -> bool {
        let count = |reception| self.reports().filter(|(_, probe)| probe.reception == reception).count();
        let (accusers, content) = (count(Reception::LossyFrom(me)), count(Reception::Good));
        accusers + content == self.reports().count()
            && match self.reception() {
                // Without a report, all nodes may have the same loss.
                Reception::Poor => accusers + content > 0,
                // Both ends of a single lossy link would leave.
                Reception::LossyFrom(_) => false,
                Reception::Good | Reception::Unknown => accusers > content,
            }
    }

    /// Whether this node receives steadily from none of the `peers`, while a report over a lossy link has just said that
    /// all of them arrive steadily elsewhere. Under heavy loss, too few joins arrive for [`Links::blame`].
    pub fn misses_what_others_hear(
        &self,
        me: NodeId,
        mut peers: impl Iterator<Item = NodeId> + Clone,
        token: Span,
        now: Instant,
    ) -> bool {
        // With more peers, a report also names no weakest one if several are weak.
        let is_unambiguous = peers.clone().count() == 2;
        let hears_all = |probe: Probe| {
            probe.asks
                && [Reception::Good, Reception::LossyFrom(me)].contains(&probe.reception)
                && probe.weakest.map_or(is_unambiguous, |node| node == me)
        };
        let is_witness =
            |link: &Link| link.probe.is_some() && link.is_lossy() && now.since(link.heard).0 < token.0 / 16;
        self.present().any(|(_, link)| is_witness(link))
            && self.reports().all(|(_, probe)| hears_all(probe))
            && !peers.any(|node| self.0.get(&node).is_some_and(|link| link.is_steady(Span(token.0 / 2), now)))
    }

    /// Whether a peer that sends probes, and so can withdraw, may be the cause of this node's loss.
    pub fn may_blame_peer(&self) -> bool {
        self.reception() != Reception::Poor && self.present().any(|(_, link)| link.loses_probes())
    }

    /// The peers whose probes are lossy, and have arrived `within` this time.
    pub fn lossy_probers(&self, within: Span, now: Instant) -> impl Iterator<Item = NodeId> + '_ {
        let is_witness = move |link: &Link| link.loses_probes() && now.since(link.heard) < within;
        self.present().filter(move |(_, link)| is_witness(link)).map(|(node, _)| node)
    }

    /// Whether no other link has carried three packets in a row lately, and no peer reports the same. That is all that
    /// corosync may send between two attempts to commit.
    pub fn alone_hears_none_well(&self) -> bool {
        self.0.values().all(|link| link.loses_probes() || !link.has_run())
            && self.reports().all(|(_, probe)| probe.reception != Reception::Poor)
    }

    /// Whether there is loss, and one of `peers` can only be measured by more of its joins.
    pub fn need_joins(&self, mut peers: impl Iterator<Item = NodeId>) -> bool {
        let is_measured = |link: &Link| link.probe.is_some() || link.samples >= RECENT;
        self.present().any(|(_, link)| link.is_doubtful())
            && peers.any(|node| !self.0.get(&node).is_some_and(is_measured))
    }

    /// Whether both directions to most peers work again.
    pub fn have_recovered(&self) -> bool {
        let works = |link: &Link| link.has_recovered() && link.probe.is_some_and(|probe| probe.recovered);
        2 * self.present().filter(|(_, link)| works(link)).count() > self.reports().count()
    }

    /// See [`Probe::weakest`]. Unlike [`Links::reception`], this needs no packet from a node with almost total loss.
    pub fn weakest(&self, me: NodeId, members: &[NodeId], within: Span, now: Instant) -> Option<NodeId> {
        let is_steady = |link: &Link| link.is_steady(within, now);
        let peers: BTreeSet<&NodeId> = members.iter().chain(self.0.keys()).filter(|node| **node != me).collect();
        let weak: Vec<_> = peers.iter().filter(|node| !self.0.get(node).is_some_and(is_steady)).collect();
        match weak[..] {
            _ if peers.len() < 2 => None,
            [node] => Some(**node),
            _ => (weak.len() == peers.len()).then_some(me),
        }
    }

    /// The only node that two nodes find weakest, or else the only one that finds itself so. `own`: this node's choice.
    pub fn suspect(&self, me: NodeId, own: Option<NodeId>) -> Option<NodeId> {
        let mut votes: BTreeMap<NodeId, (usize, bool)> = BTreeMap::new();
        for (voter, node) in self.reports().map(|(node, probe)| (node, probe.weakest)).chain([(me, own)]) {
            if let Some(node) = node {
                let (count, by_itself) = votes.entry(node).or_default();
                (*count, *by_itself) = (*count + 1, *by_itself || voter == node);
            }
        }
        let only = |is: fn(&(usize, bool)) -> bool| {
            let mut nodes = votes.iter().filter(|(_, votes)| is(votes)).map(|(node, _)| *node);
            nodes.next().filter(|_| nodes.next().is_none())
        };
        only(|(count, _)| *count >= 2).or_else(|| only(|(_, by_itself)| *by_itself))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ME: NodeId = NodeId(1);

    /// Peers 2 and 3 send 100 probes with these reports, of which every nth arrives.
    fn measured(peers: [(usize, Reception); 2]) -> Links {
        let mut links = Links::default();
        for (node, (nth, reception)) in (2..).map(NodeId).zip(peers) {
            for counter in (0..100).step_by(nth) {
                assert!(links.on_probe(node, Probe { counter, reception, ..Probe::default() }, Instant(0)));
            }
        }
        links
    }

    #[test]
    fn a_node_is_blamed_only_for_loss_that_the_others_do_not_share() {
        use Reception::{Good, LossyFrom, Poor, Unknown};
        for (peers, blamed) in [
            ([(2, Good), (5, Good)], true),
            ([(1, LossyFrom(ME)), (1, LossyFrom(ME))], true),
            ([(2, Poor), (2, Good)], false),
            ([(2, Unknown), (2, Unknown)], false),
            ([(1, LossyFrom(ME)), (1, Good)], false),
            ([(2, Good), (1, LossyFrom(NodeId(2)))], false),
        ] {
            assert_eq!(measured(peers).blame(ME), blamed, "{peers:?}");
        }
    }

    #[test]
    fn loss_without_a_witness_blames_nobody() {
        let mut links = Links::default();
        for (at, node) in (0..20).flat_map(|at| [(at, 2), (at, 3)]) {
            links.on_join(NodeId(node), Span(100), Instant(200 * at));
        }
        assert_eq!((links.reception(), links.blame(ME)), (Reception::Poor, false));
    }

    #[test]
    fn a_report_without_a_weakest_peer_vouches_only_for_one_other() {
        let mut links = Links::default();
        for counter in (0..100).step_by(5) {
            let probe = Probe { counter, asks: true, reception: Reception::Good, ..Probe::default() };
            links.on_probe(NodeId(2), probe, Instant(0));
        }
        let blamed =
            [3, 4].map(|last| links.misses_what_others_hear(ME, (2..=last).map(NodeId), Span(1000), Instant(0)));
        assert_eq!(blamed, [true, false]);
    }

    #[test]
    fn an_outage_and_replayed_probes_are_not_loss() {
        let mut links = measured([(1, Reception::Good); 2]);
        for node in [2, 3].map(NodeId) {
            let new = [5000, 5000, 4990].map(|counter| Probe { counter, ..Probe::default() });
            assert_eq!(new.map(|probe| links.on_probe(node, probe, Instant(0))), [true, false, false]);
        }
        assert_eq!(links.reception(), Reception::Good);
    }

    #[test]
    fn a_few_joins_in_a_row_show_that_the_loss_is_the_peers() {
        let hears_none_well = |joins: &[u64]| {
            let mut links = Links::default();
            for counter in (0..100).step_by(5) {
                links.on_probe(NodeId(2), Probe { counter, ..Probe::default() }, Instant(0));
            }
            joins.iter().for_each(|at| links.on_join(NodeId(3), Span(100), Instant(100 * at)));
            links.alone_hears_none_well()
        };
        assert!(hears_none_well(&[]) && hears_none_well(&[0, 1, 5, 9, 10, 16]));
        assert!(!hears_none_well(&[0, 1, 2, 14, 15, 27]));
        assert!(!measured([(1, Reception::Good); 2]).alone_hears_none_well());
        let all_lose = measured([(2, Reception::Poor); 2]);
        assert!(!all_lose.alone_hears_none_well());
        assert_eq!([9, 10].map(|now| all_lose.lossy_probers(Span(10), Instant(now)).count()), [2, 0]);
    }

    #[test]
    fn the_number_of_peers_is_bounded() {
        let mut links = Links::default();
        (1..1000).for_each(|node| links.on_join(NodeId(node), Span(1), Instant(0)));
        assert_eq!(links.0.len(), NODES_MAX);
    }
}
