//! Tests in which the operator adds and removes nodes.

use std::collections::BTreeSet;

use super::world::{Delivery, World};
use super::{finish, seed_range, seeds};
use crate::replica::model::wire::Frame;
use crate::{Error, Loss, Member, Stamp, Wait};

fn stamp(world: &World, node: u32) -> Stamp {
    world.processes[&world.on(node)].current.version.stamp()
}

fn told(world: &World) -> BTreeSet<u32> {
    world.losses.iter().map(|(member, _)| member.node).collect()
}

fn remove(world: &mut World, nodes: &[u32]) {
    for node in nodes {
        world.shut_down(*node);
        world.unlist(*node);
    }
    world.reload_all();
    world.settle();
}

/// Runs all processes for some rounds, and drops each message of theirs that `is_dropped` selects.
fn pump_without(world: &mut World, is_dropped: impl Fn(Member, Frame<'_>) -> bool) {
    for member in Vec::from_iter(world.processes.keys().copied()).repeat(10) {
        world.run(member, usize::MAX, usize::MAX);
        for message in std::mem::take(&mut world.process(member).sent) {
            if is_dropped(member, Frame::decode(&message).expect("a frame")) {
                continue;
            }
            world.process(member).sent.push_back(message);
            world.order(member);
        }
    }
}

#[test]
fn after_any_change_of_the_nodes_an_update_survives_or_the_application_is_told() {
    let mut updates = 0;
    let mut without_rivals = 0;
    for seed in seed_range() {
        println!("seed {seed}");
        let mut world = World::new(seed, 2 + seed as usize % 4);
        world.allows_loss = true;
        world.nodelists.hides_ids = seed % 3 == 0;
        // Some histories have a few changes that the replicas can follow, and others a rapid series.
        let period = *world.dice.of(&[60, 200, 600]);
        for _ in 0..1500 {
            if world.dice.below(period) == 0 {
                world.change_one_node(1, true);
                // Half of the changes reach all daemons at once, and take effect before the next fault.
                if world.dice.below(2) == 0 {
                    world.reload_all();
                    world.pump();
                }
            }
            world.reload_sometimes(20);
            world.step();
        }
        world.complete_change();
        finish(&mut world);
        updates += world.succeeded.len();
        without_rivals += u64::from(!world.has_rivals && !world.losses.is_empty());
    }
    // Rivals excuse most losses, so more than one seed in ten must have had a loss without them.
    assert!(updates as u64 > 10 * seeds() && 10 * without_rivals > seeds(), "{updates} {without_rivals}");
}

#[test]
fn changes_of_one_node_at_a_time_lose_nothing_and_report_nothing() {
    for seed in seed_range().take(seeds() as usize / 3) {
        println!("seed {seed}");
        let mut world = World::new(seed, 2 + seed as usize % 4);
        for _ in 0..4 {
            world.change_one_node(2, false);
            for _ in 0..400 {
                world.reload_sometimes(40);
                world.step();
            }
            world.complete_change();
            let node = world.any().node;
            assert!(world.update(node), "{:?}", world.readiness());
        }
        finish(&mut world);
        assert_eq!(world.histories(), BTreeSet::from([&world.applied[..]]));
    }
}

#[test]
fn removing_the_only_node_with_the_latest_updates_is_a_loss() {
    for hides_ids in [false, true] {
        let mut world = World::new(1, 3);
        world.nodelists.hides_ids = hides_ids;
        assert!(world.update(0));
        world.split(&[1, 2, 1]);
        assert!(world.update(0));
        let before = stamp(&world, 0);
        world.shut_down(2);
        world.restart(0);
        world.split(&[1; 3]);
        assert!(matches!(world.readiness()[0], Err(Error::Unavailable(Wait::AbsentNodes(_)))));
        world.allows_loss = true;
        remove(&mut world, &[2]);
        assert!(world.losses.iter().all(|(_, loss)| matches!(loss, Loss::Restarts { absent: 1, .. })));
        assert_eq!(told(&world), [0, 1].into());
        assert!(world.update(0) && stamp(&world, 0).history > before.history);
    }
}

#[test]
fn two_halves_that_remove_each_other_are_both_told() {
    let mut world = World::new(1, 2);
    assert!(world.update(0));
    world.split(&[1, 2]);
    world.allows_loss = true;
    for node in [0, 1] {
        world.deliver(&[world.on(node)], &Delivery::Reload([node].into()));
        world.settle();
        assert!(world.update(node));
    }
    assert_eq!(told(&world), [0, 1].into());
    assert_ne!(stamp(&world, 0).history, stamp(&world, 1).history);
}

#[test]
fn new_nodes_do_not_outvote_nodes_that_have_missed_the_reload() {
    let mut world = World::new(1, 3);
    world.split(&[1, 1, 2]);
    for node in [3, 4] {
        world.add_node(node, 2);
    }
    world.reload(2);
    assert!(world.update(0) && !world.update(2));
    assert_eq!(world.readiness()[2], Err(Error::Unavailable(Wait::AbsentNodes(vec![0, 1]))));
    world.complete_change();
    assert!(world.update(4) && world.histories().len() == 1);
}

#[test]
fn nodes_that_have_missed_a_reload_do_not_go_on_without_the_new_nodes() {
    let mut world = World::new(1, 3);
    for node in [3, 4] {
        world.add_node(node, 2);
    }
    world.reload(2);
    assert!(world.update(2));
    world.split(&[1, 1, 2, 2, 2]);
    // Nodes 0 and 1 are a majority of the list that their daemons still have, but not of the set in their logs.
    assert!(world.update(2) && !world.update(0));
    assert_eq!(world.readiness()[0], Err(Error::Unavailable(Wait::AbsentNodes(vec![2]))));
}

#[test]
fn nodes_that_have_missed_a_reload_wait_while_a_listed_node_can_restore_the_guarantee() {
    let mut world = World::new(1, 3);
    world.add_node(3, 0);
    assert!(world.update(3));
    world.split(&[1, 1, 2, 2]);
    world.restart(1);
    world.settle();
    assert_eq!(world.readiness()[0], Err(Error::Unavailable(Wait::AbsentNodes(vec![2]))));
    world.split(&[1, 1, 1, 2]);
    assert!(world.update(1));
}

#[test]
fn new_nodes_commit_nothing_before_a_majority_of_the_previous_ones_has_acknowledged_the_change() {
    let mut world = World::new(1, 3);
    for node in [3, 4] {
        world.add_node(node, 2);
    }
    world.reload_all();
    world.submit(world.on(2), vec![9, 0, 0, 0], 9, None);
    pump_without(&mut world, |sender, frame| sender.node < 2 && matches!(frame, Frame::Ack(_)));
    let behind = Wait::Replicas(vec![world.on(0), world.on(1)]);
    assert_eq!((world.succeeded.len(), &world.readiness()[2]), (0, &Err(Error::Unavailable(behind))));
}

#[test]
fn going_back_to_an_earlier_history_is_a_loss_if_the_nodes_of_the_later_one_are_absent() {
    let mut world = World::new(1, 3);
    world.allows_loss = true;
    world.split(&[1, 2, 1]);
    assert!(world.update(0));
    for node in [0, 2] {
        world.unlist(node);
    }
    for node in [3, 4] {
        world.add_node(node, 1);
    }
    world.reload_all();
    world.settle();
    // Node 1 knows the later history, but misses its updates. It then gets its previous file back.
    world.split(&[1, 2, 1, 3, 3]);
    assert!(world.update(3));
    let losses = world.losses.len();
    world.deliver(&[world.on(1)], &Delivery::Reload([0, 1, 2].into()));
    world.split(&[1, 1, 1, 3, 3]);
    assert!(world.update(1));
    assert_eq!(BTreeSet::from_iter(world.losses[losses..].iter().map(|(member, _)| member.node)), [0, 1, 2].into());
}

#[test]
fn a_single_node_grows_to_three_without_a_loss() {
    let mut world = World::new(1, 1);
    assert!(world.update(0));
    for node in [1, 2] {
        world.add_node(node, 0);
    }
    world.reload_all();
    world.end(2);
    assert!(world.update(1));
    assert_eq!(world.histories(), BTreeSet::from([&world.applied[..]]));
}

#[test]
fn every_node_can_be_replaced_without_a_loss() {
    let mut world = World::new(1, 3);
    for node in 0..3 {
        assert!(world.update(node));
        world.add_node(node + 3, node);
        world.complete_change();
        remove(&mut world, &[node]);
    }
    assert!(world.update(5));
    assert_eq!(world.histories(), BTreeSet::from([&world.applied[..]]));
}
