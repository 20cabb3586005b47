//! Computes the results of one failover trial from the memberships, quorum states and test messages (probes) that the
//! clients on its nodes received. A *victim* is a node that the fault is applied to. The properties of the
//! membership contract are judged by `evensong-contract`.

use std::time::Duration;

use evensong_contract::{removed_while_quorate, Group, Nodes, Scenario};
use evensong_lab::observer::{History, View};
use evensong_lab::scenario::record;

use super::case::Case;

/// A probe is on time if it is delivered within this many seconds.
pub const TIMELY: f64 = 0.5;

/// The history of each node, from just before the fault.
pub struct Histories {
    pub case: Case,
    /// The steps of the fault, whose times count from `start`.
    pub scenario: Scenario,
    pub start: f64,
    pub nodes: Vec<History>,
}

impl Histories {
    fn healthy(&self) -> impl Iterator<Item = (usize, &History)> {
        self.case.healthy(self.nodes.len()).into_iter().map(|node| (node, &self.nodes[node - 1]))
    }

    /// The same records in the contract's form, and the healthy nodes.
    fn for_the_contract(&self) -> (evensong_contract::History, Group) {
        let records = self.nodes.iter().map(|history| record([history], self.start)).collect();
        let nodes = Nodes::from_iter(self.case.healthy(self.nodes.len()));
        let healthy = Group { nodes, has_votes: 2 * nodes.len() > self.nodes.len() };
        (evensong_contract::History { records, ..Default::default() }, healthy)
    }

    /// The time by which every healthy node had reported a membership of exactly the healthy nodes.
    pub fn recovered(&self) -> Option<f64> {
        let healthy = self.case.healthy(self.nodes.len());
        let time = |history: &History| Some(history.views.iter().find(|view| view.members == healthy)?.time);
        self.healthy().try_fold(0.0, |latest: f64, (_, history)| Some(latest.max(time(history)?)))
    }

    /// The most removals that any node reported.
    pub fn removals(&self) -> usize {
        self.nodes.iter().map(|history| history.removals().count()).max().unwrap_or(0)
    }

    /// The percentage of the probes that reached all healthy nodes in time.
    pub fn service(&self, probes: usize) -> f64 {
        let timely = |index: &usize| {
            self.healthy().all(|(_, history)| history.delays.get(index).is_some_and(|delay| *delay <= TIMELY))
        };
        100.0 * (0..probes).filter(timely).count() as f64 / probes as f64
    }

    /// The longest time in the first `seconds` in which a healthy node delivered no probe. Node 1 sends them.
    pub fn longest_gap(&self, seconds: f64) -> f64 {
        let (history, healthy) = self.for_the_contract();
        healthy.longest_gap(Nodes::one(1), &history, &(Duration::ZERO..Duration::from_secs_f64(seconds))).as_secs_f64()
    }

    /// Since when all nodes have been in one quorate ring, if they are.
    pub fn reunited(&self) -> Option<f64> {
        let is_whole = |view: &&View| view.quorate && view.members.len() == self.nodes.len();
        let since = |history: &History| Some(history.views.iter().rev().take_while(is_whole).last()?.time);
        self.nodes.iter().try_fold(0.0, |latest: f64, history| Some(latest.max(since(history)?)))
    }

    /// The healthy nodes that lost another healthy node, or lost quorum although the healthy nodes are a majority.
    pub fn harmed(&self) -> Vec<usize> {
        let (history, healthy) = self.for_the_contract();
        healthy.harmed(&history, &(Duration::ZERO..Duration::MAX)).iter().collect()
    }

    /// The nodes that were still quorate when another node had a quorate ring without them.
    pub fn removed_while_quorate(&self) -> Vec<usize> {
        removed_while_quorate(&self.scenario, &self.for_the_contract().0).iter().collect()
    }
}

#[cfg(test)]
mod tests {
    use evensong_contract::Cluster;

    use super::*;

    fn of(case: Case, nodes: Vec<History>) -> Histories {
        Histories {
            case,
            scenario: Scenario::new(Cluster::new(3), Vec::new(), Duration::from_secs(20)),
            start: 0.0,
            nodes,
        }
    }

    /// Three nodes, each of which reports one change: its time and the new members.
    fn after(case: Case, changes: [(f64, &[usize]); 3]) -> Histories {
        let view =
            |time, members: &[usize]| View { time, ring: 0, quorate: members.len() > 1, members: members.to_vec() };
        let history =
            |(time, members)| History { views: vec![view(0.0, &[1, 2, 3]), view(time, members)], ..History::default() };
        of(case, changes.map(history).into())
    }

    #[test]
    fn recovery_ends_with_the_last_removal_and_the_victim_must_lose_quorum_before_the_first() {
        // The healthy nodes 1 and 3 remove node 2 at 8.0 s and 8.2 s. `victim` is the time when node 2 loses quorum.
        let silent = |victim| after(Case::Silent, [(8.0, &[1, 3]), (victim, &[2]), (8.2, &[1, 3])]);
        assert_eq!((silent(9.0).recovered(), silent(9.0).removals(), silent(9.0).harmed()), (Some(8.2), 2, vec![]));
        assert_eq!([7.9, 8.1].map(|time| silent(time).removed_while_quorate()), [vec![], vec![2]]);
    }

    #[test]
    fn healthy_nodes_must_keep_each_other_but_a_minority_need_not_keep_quorum() {
        let separated = |case| after(case, [(8.0, &[1]), (9.0, &[2]), (8.0, &[3])]);
        assert_eq!((separated(Case::Deaf).harmed(), separated(Case::Deaf).recovered()), (vec![1, 3], None));
        assert_eq!((separated(Case::TwoSilent).harmed(), separated(Case::TwoSilent).recovered()), (vec![], Some(8.0)));
    }

    #[test]
    fn the_longest_gap_is_that_of_a_healthy_node_and_may_last_until_the_end() {
        let history =
            |times: &[f64]| History { deliveries: times.iter().map(|time| (*time, 1)).collect(), ..History::default() };
        let nodes = vec![history(&[1.0, 4.0, 9.0]), history(&[]), history(&[1.0, 4.0])];
        assert_eq!(of(Case::Lossy, nodes).longest_gap(10.0), 6.0);
    }

    #[test]
    fn the_ring_is_complete_when_the_last_node_reports_all_members() {
        let back = |last: &[usize]| after(Case::Silent, [(8.0, &[1, 2, 3]), (9.0, last), (8.0, &[1, 2, 3])]);
        let mut histories = back(&[2]);
        assert_eq!(histories.reunited(), None);
        let whole = View { time: 11.0, ..histories.nodes[1].views[0].clone() };
        histories.nodes[1].views.push(whole);
        assert_eq!(histories.reunited(), Some(11.0));
    }

    #[test]
    fn a_probe_counts_if_every_healthy_node_gets_it_in_time() {
        let history = |delays: &[f64]| History { delays: (0..).zip(delays.to_vec()).collect(), ..History::default() };
        let nodes = vec![history(&[0.1; 4]), history(&[]), history(&[0.1, 0.6, 0.5])];
        // Node 2 is the victim and does not count. Node 3 gets the second probe too late and misses the fourth.
        assert_eq!(of(Case::Lossy, nodes).service(4), 50.0);
    }
}
