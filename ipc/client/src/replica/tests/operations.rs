//! What an operator does on purpose: upgrades the program, compares the states, and adds nodes.

use std::collections::BTreeSet;
use std::time::Duration;

use super::directories::start_all;
use super::finish;
use super::hosts::Directories;
use super::older::Release;
use super::world::World;
use crate::replica::public::{Figures, Role};
use crate::{Error, Remark, Wait};

fn group(nodes: usize, directories: Directories) -> World {
    let mut world = World::started(1, nodes, directories);
    assert!(world.update(0));
    world
}

fn figures(world: &World, node: u32) -> Figures {
    world.processes[&world.on(node)].protocol.figures()
}

fn restart_as(world: &mut World, node: u32, program: u32) {
    world.programs.insert(node, program);
    world.restart(node);
    world.settle();
}

#[test]
fn the_version_rises_when_every_voting_node_has_it_and_an_older_program_then_stops() {
    for directories in [Directories::None, Directories::All] {
        let mut world = group(3, directories);
        restart_as(&mut world, 0, 2);
        restart_as(&mut world, 1, 3);
        world.end(2);
        assert!(world.update(0));
        assert_eq!(figures(&world, 0).group_version, 0);
        restart_as(&mut world, 2, 2);
        assert!(world.update(0));
        assert_eq!([0, 1, 2].map(|node| figures(&world, node).group_version), [2; 3]);

        restart_as(&mut world, 2, 1);
        assert_eq!(world.stops, [(2, Error::TooOld { group: 2, own: 1 })]);
        restart_as(&mut world, 2, 2);
        assert_eq!((finish(&mut world).len(), figures(&world, 2).group_version), (12, 2));
    }
}

/// `World::check_version` compares a hash of each update's version with that of its first application.
#[test]
fn a_replay_gives_each_update_the_version_of_its_position() {
    let mut world = group(3, Directories::All);
    for node in 0..3 {
        restart_as(&mut world, node, 2);
    }
    assert!(world.update(0));
    world.cut_power(&[0, 1, 2]);
    start_all(&mut world);
    assert_eq!(finish(&mut world).len(), 8);
}

#[test]
fn a_group_in_memory_with_a_version_leaves_out_a_replica_of_0_7_0() {
    let mut world = group(3, Directories::None);
    for node in 0..3 {
        restart_as(&mut world, node, 2);
    }
    world.releases.insert(2, Release::V0_7);
    restart_as(&mut world, 2, 0);
    assert!(world.update(0));
    assert_eq!(world.process(world.on(0)).protocol.remarks(), [Remark::LeftOut(vec![world.on(2)])]);
}

fn diverge(world: &mut World, node: u32) {
    world.process(world.on(node)).current.state.digest ^= u64::from(node) + 1;
    world.hosts.damaged.insert(node);
    world.may_fork = true;
}

#[test]
fn a_replica_that_differs_from_a_majority_stops_keeps_its_files_and_gets_the_state_at_its_next_start() {
    let mut world = group(3, Directories::All);
    diverge(&mut world, 1);
    let wrong = world.on(1);
    let updates = world.applied.clone();
    world.process(world.on(2)).protocol.request_comparison();
    for value in 100..104_u32 {
        world.submit(world.on(0), value.to_le_bytes().to_vec(), value, None);
    }
    world.pump_with_news();
    assert!(matches!(world.stops[..], [(1, Error::Diverged(_))]));
    assert_eq!(figures(&world, 0).comparison.expect("a result").differing, [wrong]);
    world.start(1);
    assert!(world.hosts.disks[&1].subdirectories().contains("damaged-1/"));
    assert!(world.update(1) && world.applied.starts_with(&updates));
    assert_eq!(world.stops.len(), 1);
}

#[test]
fn the_states_are_compared_from_time_to_time() {
    let mut world = group(3, Directories::None);
    diverge(&mut world, 2);
    world.submit(world.on(0), vec![1; 4], 0x0101_0101, None);
    world.pump();
    world.now += Duration::from_secs(300);
    world.pump();
    world.pump();
    assert!(matches!(world.stops[..], [(2, Error::Diverged(_))]));
}

#[test]
fn without_a_majority_all_report_the_difference_and_none_stops() {
    let mut world = group(3, Directories::All);
    diverge(&mut world, 1);
    diverge(&mut world, 2);
    assert!(world.update(0) && world.stops.is_empty());
    assert!(world.processes.values().all(|process| matches!(process.protocol.remarks()[..], [Remark::Diverged(_)])));
}

#[test]
fn an_added_node_counts_only_once_its_replica_has_caught_up() {
    let mut world = group(3, Directories::All);
    world.add_node(3, 0);
    world.end(3);
    world.reload_all();
    world.settle();
    world.cut_power(&[0, 1, 2]);
    world.start(0);
    world.start(1);
    assert!(world.update(0));
    let before = figures(&world, 0);
    assert_eq!((before.voters, before.expected), (vec![0, 1, 2], vec![0, 1, 2, 3]));

    world.start(2);
    world.start(3);
    world.settle();
    assert_eq!((figures(&world, 3).role, figures(&world, 0).voters), (Role::Voter, vec![0, 1, 2, 3]));
}

#[test]
fn a_foreign_directory_does_not_serve_while_the_replicas_of_the_group_are_down() {
    let mut world = group(3, Directories::All);
    world.end(1);
    world.end(2);
    world.put_foreign_directory(0, 1);
    world.settle();
    assert_eq!(world.readiness(), [Err(Error::Unavailable(Wait::MoreReplicas { present: 1, nodes: 3 }))]);
}

#[test]
fn a_group_runs_on_three_of_seven_nodes_and_survives_the_failure_of_one() {
    for directories in [Directories::None, Directories::All] {
        let mut world = World::vacant(1, 7, directories);
        world.chosen = BTreeSet::from([1, 3, 5]);
        world.allows_loss = true;
        for node in [1, 3, 5] {
            world.start(node);
        }
        assert!(world.update(1));
        world.allows_loss = false;
        world.applied = world.histories().first().expect("a state").to_vec();
        world.end(3);
        assert!(world.update(5));
        assert_eq!(figures(&world, 1).expected, [1, 3, 5]);
    }
}
