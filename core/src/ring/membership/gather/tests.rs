//! Who agrees with whom, depending on who hears whom.

use super::*;

const TIMEOUT: Span = Span(1000);
const GRACE: Span = Span(100);

/// Nodes with a clock, who hear each other where `hears` says so.
struct Cluster {
    nodes: BTreeMap<u32, GatherState>,
    now: Instant,
}

impl Cluster {
    fn new(nodes: u32) -> Cluster {
        let members: Vec<NodeId> = (1..=nodes).map(NodeId).collect();
        let gather = |node: u32| {
            let mut gather = GatherState::default();
            gather.begin(NodeId(node), &members, Instant(0));
            (node, gather)
        };
        Cluster { nodes: (1..=nodes).map(gather).collect(), now: Instant(0) }
    }

    /// Everyone speaks every 50 for `time`.
    fn talk(&mut self, time: u64, hears: impl Fn(u32, u32) -> bool) {
        for _ in 0..time / 50 {
            self.now = self.now.after(Span(50));
            for from in self.nodes.keys().copied().collect::<Vec<_>>() {
                let (join, hearing) = self.nodes[&from].join_message(4);
                for (node, gather) in self.nodes.iter_mut().filter(|(node, _)| **node != from) {
                    if hears(*node, from) {
                        gather.on_join(&join, Some(hearing.clone()), self.now);
                    }
                    gather.expire(self.now, TIMEOUT);
                    gather.review(self.now, GRACE);
                    gather.check();
                }
            }
        }
    }

    /// The rings that are agreed upon.
    fn proposed(&mut self) -> Vec<Vec<u32>> {
        let ids = |gather: &mut GatherState| gather.proposed().iter().map(|node| node.0).collect::<Vec<u32>>();
        let mut all: Vec<_> =
            self.nodes.values_mut().filter_map(|node| node.has_consensus().then(|| ids(node))).collect();
        all.sort_unstable();
        all.dedup();
        all
    }
}

#[test]
fn those_who_hear_each_other_agree() {
    let mut cluster = Cluster::new(4);
    cluster.talk(200, |_, _| true);
    assert_eq!(cluster.proposed(), [[1, 2, 3, 4]]);
    let mut cluster = Cluster::new(4);
    cluster.nodes.remove(&3);
    cluster.talk(900, |_, _| true);
    assert_eq!(cluster.proposed(), [[0; 0]; 0], "3 may come yet");
    cluster.talk(300, |_, _| true);
    assert_eq!(cluster.proposed(), [[1, 2, 4]]);
}

/// However one pair is cut, everyone comes to the same opinion, and to another one at once when
/// the two hear each other again.
#[test]
fn of_two_who_cannot_talk_the_higher_one_goes() {
    for (one, other) in [(1, 2), (1, 5), (3, 4)] {
        for both in [true, false] {
            let mut cluster = Cluster::new(5);
            let cut = |a, b| (a, b) == (one, other) || both && (a, b) == (other, one);
            cluster.talk(1300, |a, b| !cut(a, b));
            let rest: Vec<u32> = (1..=5).filter(|node| *node != other).collect();
            assert_eq!(cluster.proposed(), [rest, vec![other]], "{one} {other} {both}");
            cluster.talk(150, |_, _| true);
            assert_eq!(cluster.proposed(), [[1, 2, 3, 4, 5]]);
        }
    }
}

#[test]
fn who_hears_few_goes() {
    let pairs = |pairs: &[(u32, u32)]| {
        let pairs: Vec<_> = pairs.iter().map(|(a, b)| (NodeId(*a), NodeId(*b))).collect();
        conflict_losers(&pairs).iter().map(|node| node.0).collect::<Vec<_>>()
    };
    assert_eq!(pairs(&[(1, 3), (1, 4), (1, 5)]), [1]);
    assert_eq!(pairs(&[(1, 3), (2, 4)]), [3, 4]);
    assert_eq!(pairs(&[(1, 2), (2, 3), (3, 4)]), [2, 3], "1 and 4 can talk");
    assert_eq!(pairs(&[]), [0; 0]);
}

/// corosync sends only its lists, which may be stale.
#[test]
fn one_that_never_agrees_is_given_up_until_it_says_something_else() {
    let mut gather = GatherState::default();
    gather.begin(NodeId(2), &[], Instant(0));
    let nodes = |ids: &[u32]| ids.iter().copied().map(NodeId).collect::<Vec<_>>();
    let mut join = Join { from: NodeId(1), leaves: false, proc: nodes(&[1, 2]), failed: Vec::new(), ring_seq: 4 };
    join.proc.push(NodeId(9));
    join.failed.push(NodeId(9));
    let mut now = Instant(0);
    for _ in 0..30 {
        gather.on_join(&join, None, now);
        gather.expire(now, TIMEOUT);
        gather.review(now, GRACE);
        now = now.after(Span(50));
    }
    assert!(gather.has_consensus());
    assert_eq!(gather.proposed(), nodes(&[1, 2]), "9 is gone for both");
    join.failed = nodes(&[2]);
    gather.on_join(&join, None, now);
    gather.review(now, GRACE);
    assert_eq!(gather.proposed(), nodes(&[2]), "it does not want this node");
    join.failed = nodes(&[9]);
    gather.on_join(&join, None, now);
    gather.review(now, GRACE);
    assert_eq!(gather.proposed(), nodes(&[1, 2]));
    join.leaves = true;
    gather.on_join(&join, None, now);
    gather.review(now, GRACE);
    assert_eq!(gather.proposed(), nodes(&[2]));
}

#[test]
fn a_node_that_hears_nobody_or_has_lossy_links_loses_a_tie() {
    let [bad, me, third] = [1, 2, 3].map(NodeId);
    for is_deaf in [true, false] {
        let mut gather = GatherState::default();
        gather.begin(me, &[bad, me, third], Instant(0));
        gather.advise((!is_deaf).then_some(bad), false);
        let join = |from| Join { from, leaves: false, proc: vec![bad, me, third], failed: Vec::new(), ring_seq: 4 };
        for now in (0..1500).step_by(50).map(Instant) {
            if is_deaf {
                gather.on_join(&join(bad), Some(Hearing::default()), now);
            }
            gather.on_join(&join(third), Some(Hearing { hears: vec![bad, me], misses: Vec::new() }), now);
            gather.expire(now, TIMEOUT);
            gather.review(now, GRACE);
            assert!(gather.proposed().contains(&third), "at {now:?}");
        }
        assert_eq!(gather.proposed(), [me, third]);
    }
}

#[test]
fn a_node_that_changes_its_lists_late_is_not_given_up() {
    let nodes = [1, 2, 3].map(NodeId);
    let mut gather = GatherState::default();
    gather.begin(nodes[0], &nodes, Instant(0));
    for now in (0..2000).step_by(50).map(Instant) {
        for from in [nodes[1], nodes[2]] {
            let failed = if from == nodes[1] && now >= Instant(1200) { vec![nodes[2]] } else { Vec::new() };
            let join = Join { from, leaves: false, proc: nodes.to_vec(), failed, ring_seq: 4 };
            gather.on_join(&join, Some(Hearing { hears: vec![nodes[0]], misses: Vec::new() }), now);
        }
        gather.expire(now, TIMEOUT);
        gather.review(now, GRACE);
        assert_eq!(gather.proposed(), nodes, "at {now:?}");
    }
}
