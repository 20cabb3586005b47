//! Tests in which most replicas restart or stop. An empty or older state must not silently replace one with
//! acknowledged updates, and a stopped replica must not stop the others.

use std::collections::BTreeSet;

use super::history::Callback;
use super::world::{Delivery, World};
use crate::{Error, Loss, Wait};

/// Three replicas with some updates, in a simulation that permits the loss of updates. Also returns those updates.
fn written() -> (World, Vec<u8>) {
    let mut world = World::new(1, 3);
    assert!(world.update(0));
    world.allows_loss = true;
    let written = world.applied.clone();
    (world, written)
}

/// The nodes on which the application was told of a loss for which `selected` is true.
fn told(world: &World, selected: fn(&Loss) -> bool) -> BTreeSet<u32> {
    world.losses.iter().filter(|(_, loss)| selected(loss)).map(|(member, _)| member.node).collect()
}

fn discarders(world: &World) -> BTreeSet<u32> {
    told(world, |loss| matches!(loss, Loss::Discards { .. }))
}

#[test]
fn an_empty_history_gives_way_to_one_with_updates() {
    let (mut world, written) = written();
    world.split(&[1, 1, 2]);
    world.restart(0);
    world.settle();
    assert_eq!(world.readiness()[0], Err(Error::Unavailable(Wait::AbsentNodes(vec![2]))));
    world.restart(1);
    world.settle();
    assert_eq!(told(&world, |loss| *loss == Loss::StartsEmpty { absent: 1 }), [0, 1].into());
    world.split(&[1; 3]);
    assert_eq!((world.histories(), discarders(&world)), ([&written[..]].into(), [].into()));
}

#[test]
fn the_newest_saved_copy_wins_in_any_order() {
    for order in [[0, 1, 2], [2, 1, 0], [1, 2, 0]] {
        let (mut world, _) = written();
        for node in 0..3 {
            assert!(world.update(0));
            world.save(world.on(node));
        }
        let newest = world.processes[&world.on(2)].current.state.bytes.clone();
        for node in 0..3 {
            world.end(node);
        }
        for node in order {
            world.start(node);
            world.settle();
        }
        assert_eq!((world.histories(), discarders(&world)), ([&newest[..]].into(), [].into()));
        assert!(!told(&world, |loss| matches!(loss, Loss::Restarts { .. })).is_empty());
    }
}

#[test]
fn a_stopped_minority_holds_up_nobody_and_catches_up() {
    let mut world = World::new(1, 5);
    let stopped = world.on(0);
    world.process(stopped).is_stopped = true;
    world.restart(4);
    world.pump();
    assert_eq!(world.readiness()[1], Err(Error::Unavailable(Wait::Replicas(vec![stopped]))));
    assert!(world.update(4));
    world.process(stopped).is_stopped = false;
    assert!(world.update(1) && world.update(0) && world.histories().len() == 1);
}

#[test]
fn restarted_replicas_wait_for_a_stopped_one_that_has_the_state() {
    let (mut world, written) = written();
    let stopped = world.on(2);
    world.process(stopped).is_stopped = true;
    for node in [0, 1] {
        world.restart(node);
    }
    world.settle();
    assert_eq!(world.readiness()[0], Err(Error::Unavailable(Wait::Replicas(vec![stopped]))));
    world.process(stopped).is_stopped = false;
    world.settle();
    assert_eq!(world.histories(), [&written[..]].into());
}

#[test]
fn the_later_history_wins_whatever_its_ring_numbers_and_the_other_side_is_told() {
    let (mut world, written) = written();
    // Raise the ring sequence number well above that with which the wiped nodes start again.
    for _ in 0..10 {
        world.split(&[1; 3]);
    }
    world.split(&[2, 1, 1]);
    world.wipe(&[1, 2]);
    assert!(world.update(1));
    let later = world.processes[&world.on(1)].current.state.bytes.clone();
    world.split(&[1; 3]);
    assert!(!later.starts_with(&written));
    assert_eq!((world.histories(), discarders(&world)), ([&later[..]].into(), [0].into()));
}

#[test]
fn a_survivor_that_is_merely_behind_is_not_told_that_it_discards_updates() {
    let (mut world, _) = written();
    world.split(&[1, 1, 2]);
    assert!(world.update(0));
    world.save(world.on(0));
    for node in [0, 1] {
        world.restart(node);
    }
    assert!(world.update(0));
    world.split(&[1; 3]);
    assert!(world.histories().len() == 1 && discarders(&world).is_empty());
}

#[test]
fn a_new_history_is_distinct_from_an_earlier_one_whose_start_only_one_replica_saw() {
    let (mut world, written) = written();
    for node in [1, 2] {
        world.restart(node);
    }
    let all = [0, 1, 2].map(|node| world.on(node));
    for member in &all {
        world.run(*member, usize::MAX, usize::MAX);
    }
    for member in all[1..].iter() {
        world.order(*member);
    }
    // The ring breaks, so the report and the acknowledgement of node 0, which has kept its state, reach only node 0.
    for _ in 0..3 {
        for message in std::mem::take(&mut world.process(all[0]).sent) {
            world.deliver(&all[..1], &Delivery::Message(all[0], message));
        }
        world.run(all[0], usize::MAX, usize::MAX);
    }
    world.split(&[1, 2, 2]);
    world.split(&[1; 3]);
    assert_eq!(world.histories(), [&written[..]].into());
}

#[test]
fn stamps_grow_when_a_stale_copy_from_a_node_with_a_fast_clock_is_adopted() {
    let (mut world, _) = written();
    let stamp = |world: &World, node| world.processes[&world.on(node)].current.version.stamp();
    world.split(&[1, 1, 2]);
    assert!(world.update(0));
    let before = stamp(&world, 0);
    for node in [0, 1] {
        world.restart(node);
    }
    world.settle();
    world.split(&[1; 3]);
    assert!(world.update(2) && stamp(&world, 2) > before);
}

#[test]
fn a_state_that_has_panicked_halfway_is_not_saved_with_the_previous_version() {
    let (mut world, written) = written();
    for node in 0..3 {
        world.save(world.on(node));
    }
    let victim = world.on(0);
    world.process(victim).panics_in = Some(Callback::Execute);
    world.submit(world.on(1), vec![9, 0, 0, 0], 9, None);
    world.pump_with_news();
    assert_eq!(world.panics, [Callback::Execute].into());
    for node in 0..3 {
        world.end(node);
    }
    for node in 0..3 {
        world.start(node);
    }
    world.settle();
    let digests = BTreeSet::from_iter(world.processes.values().map(|process| process.current.state.digest));
    assert_eq!((world.histories(), digests.len()), ([&written[..]].into(), 1));
}

#[test]
fn a_saved_copy_beside_a_stale_replica_waits_for_the_node_that_has_kept_the_state() {
    let mut world = World::new(1, 3);
    world.split(&[1, 2, 2]);
    assert!(world.update(1));
    world.save(world.on(1));
    assert!(world.update(1));
    world.restart(1);
    world.split(&[1, 1, 2]);
    assert_eq!(world.readiness()[0], Err(Error::Unavailable(Wait::AbsentNodes(vec![2]))));
}
