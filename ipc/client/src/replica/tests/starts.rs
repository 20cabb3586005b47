//! What a program can say about the state from which its group goes on.

use std::collections::BTreeSet;

use super::finish;
use super::history::History;
use super::hosts::Directories;
use super::world::World;
use crate::{Error, Loss, Wait};

const DATA: [u8; 4] = [200, 0, 0, 0];

fn start_with_data(world: &mut World, node: u32) {
    world.initial_states.insert(node, History { bytes: DATA.to_vec(), digest: 0 });
    world.restart(node);
}

fn vacant(directories: Directories) -> World {
    let mut world = World::vacant(1, 3, directories);
    world.allows_loss = true;
    world
}

#[test]
fn the_initial_state_that_counts_is_adopted_and_never_replaces_later_updates() {
    for directories in [Directories::None, Directories::All] {
        let mut world = vacant(directories);
        start_with_data(&mut world, 1);
        world.start(0);
        world.start(2);
        world.settle();
        assert_eq!(world.histories(), BTreeSet::from([&DATA[..]]));
        assert!(world.losses.drain(..).all(|(_, loss)| loss == Loss::StartsEmpty { absent: 0 }));

        assert!(world.update(0));
        world.end(1);
        world.hosts.disks.remove(&1);
        start_with_data(&mut world, 1);
        assert_eq!((finish(&mut world).len(), world.losses.len()), (5, 0));
    }
}

#[test]
fn an_initial_state_that_comes_after_the_first_update_is_not_discarded_silently() {
    let mut world = vacant(Directories::None);
    world.start(0);
    world.start(2);
    assert!(world.update(0));
    world.losses.clear();
    start_with_data(&mut world, 1);
    assert_eq!(finish(&mut world).len(), 4);
    assert!(matches!(&world.losses[..], [(member, Loss::Discards { .. })] if member.node == 1));
}

#[test]
fn two_initial_states_that_count_stop_the_group_until_one_is_withdrawn() {
    let mut world = vacant(Directories::None);
    start_with_data(&mut world, 1);
    start_with_data(&mut world, 2);
    world.start(0);
    world.settle();
    let rivals = Wait::InitialStates(vec![world.on(1), world.on(2)]);
    assert_eq!(world.readiness(), vec![Err(Error::Unavailable(rivals)); 3]);
    world.restart(1);
    finish(&mut world);
    assert_eq!(world.histories(), BTreeSet::from([&DATA[..]]));
}

#[test]
fn one_program_ends_the_wait_for_an_absent_node_once() {
    let mut world = World::new(1, 3);
    world.allows_loss = true;
    for round in 1..=2 {
        assert!(world.update(0));
        world.end(2);
        world.restart(1);
        world.settle();
        assert_eq!(world.readiness(), vec![Err(Error::Unavailable(Wait::AbsentNodes(vec![2]))); 2]);
        world.process(world.on(0)).protocol.stop_waiting(&[2]);
        assert_eq!(finish(&mut world).len(), 4 * round);
        assert!(matches!(world.losses.last(), Some((_, Loss::Restarts { absent: 1, .. }))));
        world.start(2);
    }
}
