//! Small clusters, enumerated: every way to fall apart, with every option.

use proptest::prelude::*;

use super::*;

/// Every way to put `count` nodes into up to `parts` parts.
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

/// Which of the parts have quorum; all members of a part must say the same.
fn quorate<'a>(cluster: &Cluster, parts: &'a [Vec<u32>]) -> Vec<&'a [u32]> {
    let verdict = |part: &&Vec<u32>| {
        let says = |wanted: bool| part.iter().any(|node| cluster.quorate(*node) == wanted);
        assert!(!says(true) || !says(false), "{part:?} do not agree");
        part.iter().any(|node| cluster.quorate(*node))
    };
    parts.iter().filter(verdict).map(Vec::as_slice).collect()
}

/// What votequorum(5) says about a part of a cluster that was whole a moment ago.
fn expected(name: &str, count: u32, part: &[u32]) -> bool {
    let size = part.len() as u32;
    let waits = name.contains("waiting");
    let half = size == count / 2 && (count.is_multiple_of(2) || waits && count - size < count / 2 + 1);
    let tie_breaker = match name.split(',').next() {
        Some("lowest") => Some(1),
        Some("highest") => Some(count),
        Some("node 2" | "nodes 2 1") => Some(2),
        _ => None,
    };
    size > count / 2 || half && tie_breaker.is_some_and(|node| part.contains(&node))
}

/// Case B45, its table: 2 to 6 nodes fall into two or three parts.
#[test]
fn b45_a_cluster_that_falls_apart() {
    let mut seen = 0;
    for (count, mixed) in (2..=6).map(|count| (count, false)).chain((2..=5).map(|count| (count, true))) {
        for (name, options) in options(count) {
            for parts in splits(count, 3) {
                let mut cluster = Cluster { mixed, ..Cluster::new(&options) };
                let all: Vec<u32> = (1..=count).collect();
                cluster.ring(&all);
                assert_eq!(quorate(&cluster, std::slice::from_ref(&all)).len(), 1, "{name}: all are there");
                parts.iter().for_each(|part| cluster.ring(part));
                let quorate = quorate(&cluster, &parts);
                assert!(quorate.len() < 2, "{name}: {quorate:?} of {count}");
                for part in &parts {
                    let is = quorate.contains(&part.as_slice());
                    assert_eq!(is, expected(name, count, part), "{name}: {part:?} of {parts:?}");
                }
                // And together again.
                cluster.ring(&all);
                assert!(cluster.quorate(1));
                seen += 1;
            }
        }
    }
    assert!(seen > 1500, "{seen}");
}

/// Case B45: a part whose ring breaks and comes about again, once before it is worked off, is the part that it
/// was. Who was there when there was quorum last may still have it elsewhere.
#[test]
fn b45_parts_that_form_their_rings_anew() {
    for (count, mixed) in (2..=6).map(|count| (count, false)).chain((2..=5).map(|count| (count, true))) {
        for (name, options) in options(count) {
            for parts in splits(count, 2) {
                let mut cluster = Cluster { mixed, ..Cluster::new(&options) };
                cluster.ring(&(1..=count).collect::<Vec<_>>());
                for turn in 0..3 {
                    parts.iter().for_each(|part| cluster.begin(part));
                    parts.iter().for_each(|part| cluster.ring(part));
                    let quorate = quorate(&cluster, &parts);
                    for part in &parts {
                        let is = quorate.contains(&part.as_slice());
                        assert_eq!(is, expected(name, count, part), "{name}: {part:?} of {parts:?}, turn {turn}");
                    }
                }
            }
        }
    }
}

/// Case B45 with nodes of one to three votes: a tie-breaker gives nothing to a part when the others can have quorum.
#[test]
fn b45_a_tie_breaker_between_nodes_with_other_votes() {
    for (count, all) in (2..=4).flat_map(|count| (0..3_u32.pow(count)).map(move |all| (count, all))) {
        for (name, mut options) in options(count).into_iter().filter(|(_, options)| options.auto_tie_breaker) {
            (0..count).for_each(|node| options.nodes[node as usize].votes = 1 + all / 3_u32.pow(node) % 3);
            for parts in splits(count, 2) {
                let mut cluster = Cluster::new(&options);
                cluster.ring(&(1..=count).collect::<Vec<_>>());
                parts.iter().for_each(|part| cluster.ring(part));
                let quorate = quorate(&cluster, &parts);
                assert!(quorate.len() < 2, "{name}: {quorate:?} of {:?}", options.nodes);
            }
        }
    }
}

/// One step of a cluster's life: who is restarted, and who is with whom then.
#[derive(Clone, Debug)]
struct Turn {
    restarted: Vec<bool>,
    /// Before that, all of them see each other, but not long enough.
    glimpse: bool,
    parts: Vec<usize>,
}

fn life(count: u32) -> impl Strategy<Value = Vec<Turn>> {
    let count = count as usize;
    let restarted = prop::collection::vec(prop::bool::weighted(0.3), count);
    let parts = prop::collection::vec(0..2_usize, count);
    let turn = (restarted, prop::bool::weighted(0.3), parts);
    prop::collection::vec(turn.prop_map(|(restarted, glimpse, parts)| Turn { restarted, glimpse, parts }), 1..8)
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    /// Whatever happens to a cluster, and in whatever order: no two parts have quorum, and all
    /// members of a part agree. A tie-breaker promises that only for a cluster that was whole: with
    /// the next split, halves of different memberships could each have the one they remember.
    #[test]
    fn never_two_with_quorum((count, which, life) in (2..=6_u32, 0..10_usize).prop_flat_map(|(count, which)| {
        (Just(count), Just(which), life(count))
    })) {
        let (name, options) = options(count).swap_remove(which);
        let mut cluster = Cluster::new(&options);
        cluster.ring(&(1..=count).collect::<Vec<_>>());
        for turn in life {
            let mut parts = vec![Vec::new(); 2];
            for node in 1..=count {
                let at = node as usize - 1;
                if turn.restarted[at] {
                    cluster.start(node, &options);
                }
                parts[turn.parts[at]].push(node);
            }
            parts.retain(|part| !part.is_empty());
            if turn.glimpse {
                cluster.begin(&(1..=count).collect::<Vec<_>>());
            }
            parts.iter().for_each(|part| cluster.ring(part));
let quorate = quorate(&cluster, &parts);
            prop_assert!(quorate.len() < 2, "{}: {:?}", name, quorate);
            if options.auto_tie_breaker {
                cluster.ring(&(1..=count).collect::<Vec<_>>());
                prop_assert!(cluster.quorate(1));
            }
        }
    }
}
