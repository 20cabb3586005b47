//! Checks quorum in every possible partition of small clusters, with several combinations of options. Users of corosync
//! reported that a tie-breaker made both partitions of an odd-sized cluster quorate.

use proptest::prelude::*;

use super::*;

/// Every way to split `count` nodes into at most `parts` partitions.
fn splits(count: u32, parts: usize) -> Vec<Vec<Vec<u32>>> {
    let mut all: Vec<Vec<Vec<u32>>> = vec![vec![]];
    for node in 1..=count {
        let mut next = Vec::new();
        for split in all {
            for at in 0..=split.len().min(parts - 1) {
                let mut split = split.clone();
                if at == split.len() {
                    split.push(Vec::new());
                }
                split[at].push(node);
                next.push(split);
            }
        }
        all = next;
    }
    all
}

fn options(count: u32) -> Vec<(&'static str, QuorumOptions)> {
    let plain = listed(1..=count);
    let tie = |node: &str| QuorumOptions {
        auto_tie_breaker: true,
        auto_tie_breaker_node: Some(node.to_owned()),
        ..listed(1..=count)
    };
    let wait = |options: QuorumOptions| QuorumOptions { wait_for_all: Some(true), ..options };
    vec![
        ("plain", plain.clone()),
        ("wait_for_all", wait(plain.clone())),
        ("lowest", tie("lowest")),
        ("highest", tie("highest")),
        ("node 2", tie("2")),
        ("nodes 2 1", tie("2 1")),
        ("lowest, waiting", wait(tie("lowest"))),
        ("highest, waiting", wait(tie("highest"))),
        ("nodes 2 1, waiting", wait(tie("2 1"))),
        ("tracking", QuorumOptions { expected_votes_tracking: true, ..plain }),
    ]
}

/// The partitions that are quorate. Also checks that the members of each partition agree.
fn quorate<'a>(cluster: &Cluster, parts: &'a [Vec<u32>]) -> Vec<&'a [u32]> {
    let verdict = |part: &&Vec<u32>| {
        let says = |wanted: bool| part.iter().any(|node| cluster.quorate(*node) == wanted);
        assert!(!says(true) || !says(false), "the members {part:?} disagree on quorum");
        part.iter().any(|node| cluster.quorate(*node))
    };
    parts.iter().filter(verdict).map(Vec::as_slice).collect()
}

/// Whether votequorum(5) grants quorum to a partition of a cluster that was complete until now.
fn expected(name: &str, count: u32, part: &[u32]) -> bool {
    let size = part.len() as u32;
    let half = 2 * size == count;
    let tie_breaker = match name.split(',').next() {
        Some("lowest") => Some(1),
        Some("highest") => Some(count),
        Some("node 2" | "nodes 2 1") => Some(2),
        _ => None,
    };
    size > count / 2 || half && tie_breaker.is_some_and(|node| part.contains(&node))
}

/// Clusters of 2 to 6 nodes split into two or three partitions.
#[test]
fn every_partition_of_a_cluster() {
    let mut seen = 0;
    for (count, mixed) in (2..=6).map(|count| (count, false)).chain((2..=5).map(|count| (count, true))) {
        for (name, options) in options(count) {
            for parts in splits(count, 3) {
                let mut cluster = Cluster { mixed, ..Cluster::new(&options) };
                let all: Vec<u32> = (1..=count).collect();
                cluster.ring(&all);
                assert_eq!(quorate(&cluster, std::slice::from_ref(&all)).len(), 1, "{name}: full ring inquorate");
                parts.iter().for_each(|part| cluster.ring(part));
                let quorate = quorate(&cluster, &parts);
                assert!(quorate.len() < 2, "{name}: {quorate:?} are all quorate, with {count} nodes");
                for part in &parts {
                    let is = quorate.contains(&part.as_slice());
                    assert_eq!(is, expected(name, count, part), "{name}: wrong verdict for {part:?} of {parts:?}");
                }
                // The partitions merge again.
                cluster.ring(&all);
                assert!(cluster.quorate(1));
                seen += 1;
            }
        }
    }
    assert!(seen > 1500, "only {seen} splits were checked");
}

/// A partition keeps its quorum state when its ring forms again, even if synchronization is interrupted in between. In
/// particular, it must not gain quorum that way, because the other members of the last quorate ring may still be
/// quorate in their own partition.
#[test]
fn partitions_that_form_their_rings_again() {
    for (count, mixed) in (2..=6).map(|count| (count, false)).chain((2..=5).map(|count| (count, true))) {
        for (name, options) in options(count) {
            for parts in splits(count, 2) {
                let mut cluster = Cluster { mixed, ..Cluster::new(&options) };
                cluster.ring(&(1..=count).collect::<Vec<_>>());
                for step in 0..3 {
                    parts.iter().for_each(|part| cluster.begin(part));
                    parts.iter().for_each(|part| cluster.ring(part));
                    let quorate = quorate(&cluster, &parts);
                    for part in &parts {
                        let is = quorate.contains(&part.as_slice());
                        assert_eq!(is, expected(name, count, part), "{name}: {part:?} of {parts:?}, round {step}");
                    }
                }
            }
        }
    }
}

/// With one to three votes per node, a tie-breaker must not grant quorum if the other nodes can have it.
#[test]
fn a_tie_breaker_with_unequal_votes() {
    // Each base-3 digit of `all` selects the votes of one node.
    for (count, all) in (2..=4).flat_map(|count| (0..3_u32.pow(count)).map(move |all| (count, all))) {
        for (name, mut options) in options(count).into_iter().filter(|(_, options)| options.auto_tie_breaker) {
            (0..count).for_each(|node| options.nodes[node as usize].votes = 1 + all / 3_u32.pow(node) % 3);
            for parts in splits(count, 2) {
                let mut cluster = Cluster::new(&options);
                cluster.ring(&(1..=count).collect::<Vec<_>>());
                parts.iter().for_each(|part| cluster.ring(part));
                let quorate = quorate(&cluster, &parts);
                assert!(quorate.len() < 2, "{name}: {quorate:?} are all quorate, with the votes {:?}", options.nodes);
            }
        }
    }
}

/// One step of a random history: the nodes that restart, and the partition of each node afterwards.
#[derive(Clone, Debug)]
struct Step {
    restarted: Vec<bool>,
    /// Whether all nodes first form one ring, whose synchronization is interrupted.
    interrupted_merge: bool,
    parts: Vec<usize>,
}

fn random_history(count: u32) -> impl Strategy<Value = Vec<Step>> {
    let count = count as usize;
    let restarted = prop::collection::vec(prop::bool::weighted(0.3), count);
    let parts = prop::collection::vec(0..2_usize, count);
    let step = (restarted, prop::bool::weighted(0.3), parts);
    prop::collection::vec(
        step.prop_map(|(restarted, interrupted_merge, parts)| Step { restarted, interrupted_merge, parts }),
        1..8,
    )
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    /// In any history, at most one partition is quorate at a time, and the members of a partition agree. With a
    /// tie-breaker, the test merges the cluster after each split. The tie-breaker node is chosen from the latest
    /// quorate ring that a partition remembers. So without the merge, two halves could remember different rings, choose
    /// different nodes, and both win the tie.
    #[test]
    fn never_two_with_quorum((count, which, random_history) in (2..=6_u32, 0..10_usize).prop_flat_map(|(count, which)| {
        (Just(count), Just(which), random_history(count))
    })) {
        let (name, options) = options(count).swap_remove(which);
        let mut cluster = Cluster::new(&options);
        cluster.ring(&(1..=count).collect::<Vec<_>>());
        for step in random_history {
            let mut parts = vec![Vec::new(); 2];
            for node in 1..=count {
                let at = node as usize - 1;
                if step.restarted[at] {
                    cluster.start(node, &options);
                }
                parts[step.parts[at]].push(node);
            }
            parts.retain(|part| !part.is_empty());
            if step.interrupted_merge {
                cluster.begin(&(1..=count).collect::<Vec<_>>());
            }
            parts.iter().for_each(|part| cluster.ring(part));
            let quorate = quorate(&cluster, &parts);
            prop_assert!(quorate.len() < 2, "{}: {:?} are all quorate", name, quorate);
            if options.auto_tie_breaker {
                cluster.ring(&(1..=count).collect::<Vec<_>>());
                prop_assert!(cluster.quorate(1));
            }
        }
    }
}
