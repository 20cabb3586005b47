//! Sequences of membership changes that could make the members of a ring disagree on quorum, or make two rings quorate.
//! Each test states the correct result. A *primary* is a ring that was quorate.

use super::*;

/// Forms the ring of all nodes, and then runs `steps`, in which each digit is a node id:
///
/// - `12+` forms a ring that must be quorate on all members, and `12-` one that must not be.
/// - `12?` forms a ring whose synchronization is interrupted, and `1!` completes it on node 1 only.
/// - `r12` restarts nodes, and `f12` restarts them without their quorum memory.
/// - `w` lets `last_man_standing_window` expire.
pub fn play(nodes: u32, options: &QuorumOptions, steps: &str) -> Cluster {
    let mut cluster = Cluster::new(options);
    (1..=nodes).for_each(|node| cluster.start(node, options));
    cluster.ring(&(1..=nodes).collect::<Vec<_>>());
    for (at, step) in steps.split(' ').enumerate() {
        let members: Vec<u32> = step.chars().filter_map(|digit| digit.to_digit(10)).collect();
        match step.trim_matches(char::is_numeric) {
            "w" => cluster.pass(10_000),
            "r" => members.iter().for_each(|node| cluster.start(*node, options)),
            "f" => members.iter().for_each(|node| cluster.start_with(*node, options, None)),
            "!" => cluster.finish(&members),
            "?" => cluster.begin(&members),
            verdict => {
                cluster.ring(&members);
                for node in members {
                    assert_eq!(cluster.quorate(node), verdict == "+", "node {node} in step {at} ({step}) of {steps}");
                }
            }
        }
    }
    cluster
}

/// Options with `rule` as `auto_tie_breaker_node`. If `nodes` is 0, there is no nodelist.
pub fn tie_breaker(nodes: u32, rule: &str) -> QuorumOptions {
    QuorumOptions { auto_tie_breaker: true, auto_tie_breaker_node: Some(rule.to_owned()), ..listed(1..=nodes) }
}

pub fn last_man(nodes: u32, wait: bool) -> QuorumOptions {
    QuorumOptions { last_man_standing: true, wait_for_all: Some(wait), ..listed(1..=nodes) }
}

fn reload(cluster: &mut Cluster, node: u32, options: &QuorumOptions) {
    let one = cluster.nodes.get_mut(&node).expect("a started node");
    one.service.state.options = options.clone();
    one.with(cluster.now, |service, context| service.state.reload(context));
    cluster.settle();
}

#[test]
fn nodes_that_rejoin_take_the_lowered_threshold() {
    play(6, &last_man(6, false), "1345+ w r26 26- 345+ w 23456+ 256+ w 256+");
}

#[test]
fn dropped_nodes_do_not_count_towards_a_lowered_threshold() {
    play(5, &last_man(5, false), "123+ 45- w 12+ 34-");
    play(5, &last_man(5, true), "123+ 45- w 12+ 345- 12345+");
    play(3, &last_man(3, true), "12+ 3- w 13+ 2-");
    let ties = |nodes| QuorumOptions { auto_tie_breaker: true, ..last_man(nodes, true) };
    play(4, &ties(4), "12+ w 13? 3! 1+ 234-");
    play(3, &ties(3), "12+ w 13+ 3- 1+ 23-");
    play(5, &QuorumOptions { allow_downscale: true, ..ties(5) }, "123+ w 13+ 245-");
}

#[test]
fn a_shrunken_cluster_survives_the_restart_of_a_member() {
    for wait in [false, true] {
        play(5, &last_man(5, wait), "123+ w 12+ w r2 12+ 1- r2 12+");
    }
}

#[test]
fn setting_the_expected_votes_overrules_the_history_of_primaries() {
    let mut cluster = play(5, &last_man(5, true), "123+ 45- w 34-");
    assert_eq!(cluster.ask(3, Request::SetExpected { votes: 2 }), Ok(None));
    assert!(cluster.quorate(3) && cluster.quorate(4));
    cluster.ring(&[3, 4]);
    assert!(cluster.quorate(3) && cluster.quorate(4));
}

#[test]
fn a_restarted_node_shares_the_verdict_of_its_half() {
    play(4, &tie_breaker(4, "1 3"), "234+ 34+ r4 3- 34+ r3 34+");
    play(4, &tie_breaker(4, "1 3"), "12+ 34- 3- 4- 34- r4 34-");
    play(4, &tie_breaker(4, "lowest"), "12+ 34- r2 12+");
}

#[test]
fn the_latest_primary_names_the_tie_breaker_node() {
    play(4, &tie_breaker(4, "lowest"), "234+ 1- 23+ 14-");
    play(4, &tie_breaker(4, "1 3"), "234+ 1- 34+ 12-");
    play(6, &tie_breaker(6, "lowest"), "2345+ 16- 236+ 145-");
    play(4, &tie_breaker(4, "lowest"), "234? 14-");
    play(4, &tie_breaker(4, "lowest"), "34? 14+");
}

#[test]
fn in_an_odd_cluster_a_majority_and_the_winner_of_a_tie_are_never_both_quorate() {
    let options = QuorumOptions { wait_for_all: Some(true), ..tie_breaker(5, "lowest") };
    play(5, &options, "1234+ 5- 12+ 345- 12345+");
    play(5, &options, "123+ 45- 145+ 23-");
    let mut weighted = QuorumOptions { nodes: listed(1..=4).nodes, ..options };
    weighted.nodes[1].votes = 2;
    play(4, &weighted, "12+ 134? 1! 14+ 23-");
    play(5, &QuorumOptions { expected_votes: Some(5), ..tie_breaker(0, "lowest") }, "1234+ 12- 345+");
}

#[test]
fn two_node_is_ignored_however_the_cluster_grew() {
    let two_node = |nodes| QuorumOptions { two_node: true, ..listed(1..=nodes) };
    let unlisted = |votes| QuorumOptions { expected_votes: Some(votes), ..two_node(0) };
    for options in [two_node(3), two_node(2), unlisted(3), unlisted(2)] {
        let cluster = play(3, &options, "12+ 3- r2 12+ 1- 2-");
        let names_it = |output: &Output| matches!(output, Output::Log(line) if line.text.contains("two_node"));
        assert!(cluster.nodes.values().all(|one| one.outputs.iter().any(names_it)));
    }
    let mut cluster = play(2, &two_node(2), "1+ 2+ 12+");
    for (nodes, quorate) in [(3, false), (2, true)] {
        cluster.ring(&[1, 2]);
        (1..=2).for_each(|node| reload(&mut cluster, node, &two_node(nodes)));
        cluster.ring(&[1]);
        assert_eq!(cluster.quorate(1), quorate);
    }
}

#[test]
fn an_outdated_file_neither_blocks_a_majority_nor_makes_one() {
    let mut cluster = Cluster::new(&listed(1..=3));
    // Node 3 has the outdated configuration file, which lists nine nodes instead of three.
    cluster.start(3, &listed(1..=9));
    cluster.ring(&[1, 3]);
    assert!(!cluster.quorate(1) && !cluster.quorate(3));
    cluster.ring(&[1, 2, 3]);
    assert!((1..=3).all(|node| cluster.quorate(node)));
}

#[test]
fn a_reload_does_not_impose_stored_votes_on_a_quorate_ring() {
    let options = QuorumOptions { expected_votes_tracking: true, ..listed(1..=3) };
    let mut cluster = play(3, &options, "12+");
    cluster.nodes.remove(&3);
    cluster.start(3, &QuorumOptions { tracked_votes: 9, ..options.clone() });
    cluster.ring(&[1, 2, 3]);
    reload(&mut cluster, 3, &options);
    assert!((1..=3).all(|node| cluster.quorate(node)));
}

#[test]
fn a_device_vote_counts_for_the_whole_ring() {
    let mut cluster = play(4, &QuorumOptions { device: Some(DeviceOptions::default()), ..listed(1..=4) }, "12-");
    assert_eq!(cluster.ask(1, Request::Register { name: b"Q".to_vec() }), Ok(None));
    for votes in [true, false] {
        assert_eq!(cluster.ask(1, Request::Poll { name: b"Q".to_vec(), votes, ring: None }), Ok(None));
        assert_eq!([cluster.quorate(1), cluster.quorate(2)], [votes; 2]);
    }
}

#[test]
fn a_device_is_added_and_removed_one_node_at_a_time() {
    let plain = QuorumOptions { two_node: true, ..listed(1..=2) };
    let device =
        QuorumOptions { device: Some(DeviceOptions { votes: Some(1), ..Default::default() }), ..listed(1..=2) };
    let mut cluster = play(2, &plain, "12+");
    for (options, votes) in [(&device, (3, 2, 1)), (&plain, (2, 1, 0))] {
        (1..=2).for_each(|node| reload(&mut cluster, node, options));
        for node in 1..=2 {
            let info = cluster.info(node, 0);
            assert_eq!((info.highest_expected, info.quorum, info.device_votes), votes);
            assert!(cluster.nodes[&node].verdicts[1..].iter().all(|verdict| verdict.quorate));
        }
    }
}

#[test]
fn configured_device_votes_count_from_a_cold_start() {
    let device = Some(DeviceOptions { votes: Some(1), ..DeviceOptions::default() });
    let mut cluster = Cluster::new(&QuorumOptions { device, ..listed(1..=3) });
    assert_eq!(cluster.ask(1, Request::Register { name: b"Q".to_vec() }), Ok(None));
    assert_eq!(cluster.ask(1, Request::Poll { name: b"Q".to_vec(), votes: true, ring: None }), Ok(None));
    cluster.ring(&[2, 3]);
    assert!((1..=3).all(|node| !cluster.quorate(node) && cluster.info(node, 0).quorum == 3));
}

#[test]
fn a_report_decodes_in_both_byte_orders_and_is_ignored_if_truncated_or_wrongly_tagged() {
    use evensong_proto::cursor::{Order, Reader, Writer};
    use history::{Epoch, Objections};
    use report::Report;
    let objections = Objections { tie: Epoch(4), minority: Epoch(5), rival: Epoch(6) };
    let report = Report {
        flags: 1,
        ring: 2,
        epoch: Epoch(3),
        objections,
        primary_votes: 7,
        basis: 8,
        configured: 9,
        floor: 10,
        tracked: 11,
        device_votes: 12,
        absent_holder: None,
    };
    for order in [Order::Little, Order::Big] {
        let decode = |bytes: &[u8]| Report::decode(&mut Reader::new(bytes, order)).expect("no error");
        let mut bytes = Vec::new();
        report.encode(&mut Writer::new(&mut bytes, order));
        assert_eq!(bytes.len(), Report::SIZE);
        assert!((0..Report::SIZE).all(|len| decode(&bytes[..len]).is_none()));
        bytes.push(0);
        assert_eq!((decode(&bytes), decode(&bytes[1..])), (Some(report), None));

        let naming = Report { absent_holder: Some(NodeId(13)), ..report };
        let mut bytes = Vec::new();
        naming.encode(&mut Writer::new(&mut bytes, order));
        assert_eq!((bytes.len(), decode(&bytes)), (naming.size(), Some(naming)));
        assert_eq!(decode(&bytes[..Report::SIZE]), Some(report), "the fields of release 0.7.0 must come first");
    }
}
