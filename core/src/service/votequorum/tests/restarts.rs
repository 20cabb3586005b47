//! What the quorum memory keeps across a restart, and what it must not hold back. `play` explains the steps.

use super::agreement::{last_man, play, tie_breaker};
use super::*;

fn awaited_holder(cluster: &Cluster, node: u32) -> Option<u32> {
    cluster.nodes[&node].service.awaited_tie_breaker().map(|holder| holder.0)
}

#[test]
fn a_restarted_node_remembers_that_the_tie_breaker_has_moved() {
    play(4, &tie_breaker(4, "lowest"), "234+ 1- 23+ 4- r4 14- r4 14- 124+");
    play(4, &tie_breaker(4, "highest"), "123+ 4- 23+ r1 14-");
    play(4, &tie_breaker(4, "1 3"), "234+ 1- 34+ r2 12- r1 12-");
}

#[test]
fn a_node_without_its_memory_follows_the_other_members() {
    play(4, &tie_breaker(4, "lowest"), "234+ 1- f4 14+");
    play(4, &tie_breaker(4, "lowest"), "234+ 1- f3 23+");
}

#[test]
fn a_ring_that_was_synchronizing_at_the_restart_may_have_been_quorate() {
    play(4, &tie_breaker(4, "lowest"), "234? 23! r4 14-");
    play(4, &tie_breaker(4, "lowest"), "34? r4 14+");
}

#[test]
fn a_restarted_node_remembers_a_lowered_threshold() {
    // Nodes 4 and 5 have not noticed the split, so they do not wait for all nodes by themselves.
    play(5, &last_man(5, true), "123+ w 12+ r3 345- 12345+");
    play(5, &last_man(5, true), "123+ w 12+ f3 345+");
}

#[test]
fn a_cold_start_gains_no_quorum_from_the_memory() {
    play(2, &tie_breaker(2, "lowest"), "1+ r12 1- 12+");
    play(4, &tie_breaker(4, "lowest"), "12+ r1234 12- 123+ 12+");
    play(4, &tie_breaker(4, "1 3"), "234+ r1234 34- 134+");
    play(5, &last_man(5, false), "123+ w 12+ w r12345 12- 123+");
    play(5, &last_man(5, true), "123+ w r12345 123- 1234- 12345+");
}

#[test]
fn a_node_that_missed_the_lowering_does_not_revive_a_stored_threshold() {
    play(7, &last_man(7, false), "123456+ 7- 1234+ w 123+ w 12+ w r123456 3456+ 127-");
}

#[test]
fn a_node_that_boots_costs_no_quorum_to_a_ring_that_an_operator_has_rescued() {
    let options = last_man(5, true);
    let mut cluster = play(5, &options, "345+ w 12-");
    assert_eq!(cluster.ask(1, Request::SetExpected { votes: 2 }), Ok(None));
    cluster.start(3, &options);
    cluster.ring(&[1, 2, 3]);
    assert!((1..=3).all(|node| cluster.quorate(node)));
}

#[test]
fn the_first_listed_node_still_wins_a_tie_after_a_cold_start() {
    play(4, &tie_breaker(4, "1 3"), "234+ 123+ r1234 14+");
}

#[test]
fn a_ring_of_all_nodes_is_quorate_after_nodes_were_replaced() {
    let waiting_list = QuorumOptions { wait_for_all: Some(true), ..tie_breaker(4, "1 3") };
    for options in [tie_breaker(4, "lowest"), waiting_list, last_man(4, true)] {
        for ids in [4..=7, 4..=5, 4..=4] {
            let mut cluster = play(4, &options, "123+ w 1234+ 234+ w");
            let replaced = QuorumOptions { nodes: listed(ids.clone()).nodes, ..options.clone() };
            let members: Vec<u32> = ids.collect();
            members.iter().for_each(|node| cluster.start(*node, &replaced));
            cluster.ring(&members);
            assert!(members.iter().all(|node| cluster.quorate(*node)), "{replaced:?}");
        }
    }
}

#[test]
fn all_members_know_the_node_that_their_ring_waits_for() {
    let mut cluster = play(4, &tie_breaker(4, "lowest"), "234+ 1- r4 14-");
    assert_eq!([1, 4].map(|node| awaited_holder(&cluster, node)), [Some(2); 2]);
    cluster.ring(&[4]);
    assert_eq!(awaited_holder(&cluster, 4), None, "a ring with less than half of the votes is no tie");
    cluster.ring(&[1, 3, 4]);
    assert_eq!(awaited_holder(&cluster, 4), None);
}

#[test]
fn setting_the_expected_votes_replaces_the_memory() {
    let options = tie_breaker(4, "lowest");
    let mut cluster = play(4, &options, "234+ 1- r4 14-");
    assert_eq!(cluster.ask(1, Request::SetExpected { votes: 2 }), Ok(None));
    cluster.start(4, &options);
    cluster.ring(&[1, 4]);
    assert!(cluster.quorate(1) && cluster.quorate(4));
}

#[test]
fn fast_membership_sees_the_restored_tie_breaker_node() {
    let cluster = play(4, &tie_breaker(4, "lowest"), "234+ 3- r4");
    let holders = |node| cluster.nodes[&node].service.quorum_rule(&cluster.nodes[&node].config).tie_holders;
    assert_eq!([3, 4].map(holders), [Some(vec![NodeId(2)]), Some(vec![NodeId(2)])]);
}

#[test]
fn other_options_neither_store_nor_restore_a_memory() {
    let memory = play(4, &tie_breaker(4, "lowest"), "234+").nodes[&4].disk.clone();
    let mut cluster = play(4, &listed(1..=4), "234+");
    assert_eq!(cluster.nodes[&4].disk, None);
    cluster.start_with(4, &listed(1..=4), memory);
    assert_eq!(cluster.nodes[&4].service.state.history, history::History::default());
}
