//! Tests in which two histories meet. The one that prevails must have every committed update of the other, or a replica
//! must report the loss.

use super::world::{Delivery, World};
use super::{finish, seed_range};
use crate::Loss;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Start {
    Empty,
    /// From a saved copy that is older than the history of the last node.
    FromEarlierHistory,
}

/// All nodes but the last have begun a history that the last does not know. It has the lower id, because their clocks are
/// behind.
fn beside_a_later_clock(nodes: u32, start: Start) -> World {
    let mut world = World::new(1, nodes as usize);
    assert!(world.update(0));
    world.allows_loss = true;
    if start == Start::FromEarlierHistory {
        for node in 0..nodes {
            world.save(world.on(node));
        }
        world.wipe(&Vec::from_iter(0..nodes));
        assert!(world.update(0));
    }
    for _ in 0..10 {
        world.split(&vec![1; nodes as usize]);
    }
    let last = nodes - 1;
    world.split(&Vec::from_iter((0..nodes).map(|node| u64::from(node == last))));
    world.wipe(&Vec::from_iter(0..last));
    world.settle();
    let history = |node| world.processes[&world.on(node)].current.version.history();
    assert!(history(0) < history(last));
    world
}

/// Lets an update of node 0 succeed, and ends that node before the `followers` learn that the update is committed.
fn end_writer_after_its_update(world: &mut World, followers: &[u32]) {
    let writer = world.on(0);
    let before = world.succeeded.len();
    world.submit(writer, vec![9, 0, 0, 0], 9, None);
    world.run(writer, usize::MAX, usize::MAX);
    world.order(writer);
    for node in followers {
        let follower = world.on(*node);
        world.run(follower, usize::MAX, usize::MAX);
        world.carry_notes();
        world.order(follower);
    }
    world.run(writer, usize::MAX, usize::MAX);
    assert_eq!(world.succeeded.len(), before + 1);
    world.end(0);
}

/// Joins the remaining nodes, and checks that the state of the last prevails, and that the `witnesses` are told of the loss.
fn assert_told_when_the_earlier_history_prevails(mut world: World, witnesses: &[u32]) {
    let nodes = world.nodes();
    let earlier = world.processes[&world.on(nodes as u32 - 1)].current.state.bytes.clone();
    for witness in witnesses {
        let own = &world.processes[&world.on(*witness)].current.state.bytes;
        assert!(earlier.starts_with(own), "the witness has applied nothing of the later history");
    }
    let before = world.losses.len();
    world.split(&vec![1; nodes]);
    assert_eq!(world.histories(), [&earlier[..]].into());
    let mut told = Vec::new();
    for (member, loss) in &world.losses[before..] {
        assert!(matches!(loss, Loss::Restarts { absent: 1, .. }), "{loss:?}");
        told.push(member.node);
    }
    told.sort_unstable();
    assert_eq!(told, witnesses);
}

#[test]
fn an_acknowledged_update_is_not_dropped_silently_because_the_replica_has_yet_to_apply_it() {
    for start in [Start::Empty, Start::FromEarlierHistory] {
        let mut world = beside_a_later_clock(3, start);
        end_writer_after_its_update(&mut world, &[1]);
        assert_told_when_the_earlier_history_prevails(world, &[1]);
    }
}

#[test]
fn updates_are_not_dropped_silently_because_a_restarted_replica_has_yet_to_receive_them() {
    for start in [Start::Empty, Start::FromEarlierHistory] {
        let mut world = beside_a_later_clock(4, start);
        assert!(world.update(0));
        world.restart(2);
        // The new replica enters a view, whose other members end before it has a snapshot.
        let members = [0, 1, 2].map(|node| world.on(node));
        for member in members {
            world.run(member, usize::MAX, usize::MAX);
            world.order(member);
        }
        world.run(members[2], usize::MAX, usize::MAX);
        world.end(0);
        world.restart(1);
        assert_told_when_the_earlier_history_prevails(world, &[2]);
    }
}

#[test]
fn an_update_is_not_dropped_silently_because_its_history_took_over_from_another_without_a_loss() {
    let mut world = World::new(1, 5);
    assert!(world.update(0));
    world.allows_loss = true;
    for node in 0..5 {
        world.save(world.on(node));
    }
    // Node 3 stays in the first history, and node 4 in the second, which has the latest clock.
    world.split(&[1, 1, 1, 2, 1]);
    world.wipe(&[0, 1, 2, 4]);
    assert!(world.update(0));
    world.split(&[1, 1, 1, 2, 3]);
    world.wipe(&[0, 1, 2]);
    world.settle();
    let history = |world: &World, node| world.processes[&world.on(node)].current.version.history();
    let third = history(&world, 0);
    world.split(&[1, 1, 1, 1, 2]);
    assert!(third < history(&world, 0) && history(&world, 0) < history(&world, 4));
    world.split(&[1, 1, 1, 2, 3]);
    end_writer_after_its_update(&mut world, &[1, 2]);
    assert_told_when_the_earlier_history_prevails(world, &[1, 2]);
}

/// Five nodes, of which node 0 has missed a loss. Its return begins a new history.
fn with_a_stale_node(seed: u64) -> World {
    let mut world = World::new(seed, 5);
    world.allows_loss = true;
    world.split(&[1, 2, 2, 2, 2]);
    world.wipe(&[1, 2, 3, 4]);
    assert!(world.update(1));
    world.allows_loss = false;
    world
}

/// Submits an update on the first of these nodes, and lets only those receive what they send.
fn update_among(world: &mut World, nodes: [u32; 2], value: u8) {
    let minority = nodes.map(|node| world.on(node));
    world.submit(minority[0], vec![value, 0, 0, 0], value.into(), None);
    for member in minority.repeat(5) {
        world.run(member, usize::MAX, usize::MAX);
        for message in std::mem::take(&mut world.process(member).sent) {
            world.deliver(&minority, &Delivery::Message(member, message));
        }
    }
}

fn assert_survives_a_merge(mut world: World, node: u32) {
    let committed = world.processes[&world.on(node)].current.state.bytes.clone();
    world.split(&[1; 5]);
    assert!(world.histories().iter().all(|state| state.starts_with(&committed)));
}

#[test]
fn a_history_that_only_a_minority_has_entered_cannot_overrule_the_majority() {
    let mut world = with_a_stale_node(1);
    world.form_rings(vec![1; 5]);
    for member in [1, 2, 3, 4].map(|node| world.on(node)) {
        world.run(member, usize::MAX, usize::MAX);
        world.order(member);
    }
    // Only these two receive the report of node 0, which is the last.
    update_among(&mut world, [1, 0], 99);
    world.split(&[1, 1, 2, 2, 2]);
    assert!(world.update(2));
    assert_survives_a_merge(world, 2);
}

#[test]
fn an_update_that_a_new_history_has_only_committed_outranks_an_uncommitted_one() {
    let mut world = with_a_stale_node(1);
    let before = world.succeeded.len();
    update_among(&mut world, [3, 4], 98);
    world.split(&[1, 1, 1, 2, 2]);
    update_among(&mut world, [1, 0], 99);
    assert_eq!(world.succeeded.len(), before);
    world.split(&[1, 1, 2, 2, 2]);
    assert!(world.processes[&world.on(2)].current.state.bytes.ends_with(&[98, 0, 0, 0]));
    assert_survives_a_merge(world, 2);
}

#[test]
fn an_uncommitted_update_is_dropped_without_a_report_if_no_loss_has_parted_the_histories() {
    let mut world = World::new(1, 5);
    assert!(world.update(0));
    for node in 0..5 {
        world.save(world.on(node));
    }
    world.allows_loss = true;
    world.split(&[1, 2, 2, 2, 2]);
    world.wipe(&[1, 2, 3, 4]);
    world.settle();
    world.allows_loss = false;
    world.split(&[1, 1, 1, 2, 2]);
    update_among(&mut world, [1, 0], 99);
    world.split(&[1, 1, 2, 2, 2]);
    assert!(world.update(2));
    assert_survives_a_merge(world, 2);
}

#[test]
fn no_partition_loses_an_update_while_a_stale_node_returns() {
    for seed in seed_range() {
        println!("seed {seed}");
        let mut world = with_a_stale_node(seed);
        for _ in 0..1500 {
            let member = world.any();
            match world.dice.below(200) {
                0 | 1 => world.repartition(2),
                2 => world.isolate(member),
                3 => world.repartition(1),
                4..=15 => world.call(member),
                16..=105 => world.order(member),
                _ => world.run(member, usize::MAX, usize::MAX),
            }
        }
        world.repartition(1);
        finish(&mut world);
    }
}
