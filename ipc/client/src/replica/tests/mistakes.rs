//! Random mistakes of an operator, together with all other faults.

use std::collections::{BTreeMap, BTreeSet};

use super::directories::start_all;
use super::disk::Disk;
use super::history::TRANSFERS_FAIL;
use super::hosts::Directories;
use super::world::World;
use super::{finish, seed_range, seeds};
use crate::{Loss, Wait};

const STEPS: usize = 1500;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Mistake {
    Foreign,
    Restored,
    /// The node starts without its volume, which a later `Restored` may bring back.
    Unmounted,
    /// The end of the log is lost together with its marks.
    Truncated,
    /// The directory is deleted under the running replica.
    Deleted,
    /// A further replica without a directory starts.
    Tool,
}

const MISTAKES: [Mistake; 7] = [
    Mistake::Foreign,
    Mistake::Restored,
    Mistake::Restored,
    Mistake::Unmounted,
    Mistake::Truncated,
    Mistake::Deleted,
    Mistake::Tool,
];

/// The earlier disks of each node.
type Shelf = BTreeMap<u32, Vec<Disk>>;

fn commit(world: &mut World, mistake: Mistake, node: u32, shelf: &mut Shelf) {
    let transfers_fail = TRANSFERS_FAIL.get();
    let copies = shelf.entry(node).or_default();
    match mistake {
        Mistake::Foreign => {
            let size = 1 + world.dice.below(2);
            world.put_foreign_directory(node, size);
        }
        Mistake::Restored if copies.is_empty() => {}
        Mistake::Restored => {
            let copy = world.dice.of(copies).copy("");
            world.swap_disk(node, Some(copy));
        }
        Mistake::Unmounted => {
            let volume = world.swap_disk(node, None);
            if world.may_fork {
                copies.extend(volume);
            }
        }
        Mistake::Truncated => {
            let Some(disk) = world.back_up(node) else { return };
            let Some((name, size)) = disk.sizes().into_iter().rfind(|(name, _)| name.starts_with("log-")) else {
                return;
            };
            let kept = world.dice.below(size + 1);
            disk.edit(&name, |bytes| {
                bytes.truncate(kept);
                bytes.iter_mut().take(28).for_each(|byte| *byte = 0);
            });
            disk.delete("synced");
            world.swap_disk(node, Some(disk));
        }
        Mistake::Deleted => {
            let Some(disk) = world.hosts.disks.get(&node) else { return };
            disk.delete_all("");
            world.hosts.damaged.insert(node);
        }
        Mistake::Tool => _ = world.start_tool(node),
    }
    TRANSFERS_FAIL.set(transfers_fail);
}

fn durable(seed: u64) -> World {
    println!("seed {seed}");
    let mut world = World::started(seed, [3, 5, 3, 4][seed as usize / 2 % 4], Directories::All);
    world.hosts.is_attended = true;
    assert!(world.update(0));
    world
}

pub fn heal(world: &mut World) {
    for process in world.processes.values_mut() {
        process.is_stopped = false;
        if let Some(work) = &mut process.disk {
            work.verify();
        }
    }
    start_all(world);
    world.settle();
}

/// Every present replica knows that an earlier copy is one, and a majority keeps its directories.
fn play_recognizable(seed: u64) -> World {
    let mut world = durable(seed);
    let mut shelf = Shelf::new();
    for _ in 0..3 {
        for node in 0..world.nodes() as u32 {
            shelf.entry(node).or_default().extend(world.back_up(node));
        }
        heal(&mut world);
        assert!(world.update(0), "{:?}", world.readiness());
        for _ in 0..STEPS / 3 {
            let node = world.dice.below(world.nodes()) as u32;
            let mistake = *world.dice.of(&MISTAKES);
            // Only the node itself may know of the batches that a truncation removes. And new tools on a majority of the
            // nodes cannot know that the group is durable while they meet no directory. `play_any` draws both.
            let is_recognizable = mistake != Mistake::Truncated && (mistake != Mistake::Tool || node == 0);
            if world.dice.below(100) == 0 && world.may_forget(node) && is_recognizable {
                commit(&mut world, mistake, node, &mut shelf);
            }
            world.step();
        }
        heal(&mut world);
    }
    finish(&mut world);
    assert_eq!(world.histories(), BTreeSet::from([&world.applied[..]]));
    world
}

/// Any mistake happens at any time. `World::check_state` finds a replica that drops an update in silence.
fn play_any(seed: u64) -> World {
    let mut world = durable(seed);
    world.allows_loss = true;
    world.may_fork = true;
    let mut shelf = Shelf::new();
    for _ in 0..STEPS {
        let node = world.dice.below(world.nodes()) as u32;
        match world.dice.below(400) {
            0..=5 => shelf.entry(node).or_default().extend(world.back_up(node)),
            6..=9 => {
                let mistake = *world.dice.of(&MISTAKES);
                commit(&mut world, mistake, node, &mut shelf);
            }
            10 | 11 => work_without(&mut world, node),
            12 => stop_waiting(&mut world),
            13 => restore_behind_a_partition(&mut world, node),
            _ => world.step(),
        }
        check_copies(&mut world);
    }
    heal(&mut world);
    finish(&mut world);
    check_copies(&mut world);
    world
}

/// Cuts off a node, and lets the others make updates.
fn work_without(world: &mut World, node: u32) {
    let parts = Vec::from_iter((0..world.nodes() as u32).map(|other| u64::from(other == node)));
    world.split(&parts);
    if world.processes.is_empty() {
        return;
    }
    let writer = world.any().node;
    world.update(writer);
}

/// Puts a node back to a backup after updates that another node has missed, and cuts off a third.
fn restore_behind_a_partition(world: &mut World, node: u32) {
    let nodes = world.nodes() as u32;
    let backup = world.back_up(node);
    work_without(world, (node + 1) % nodes);
    world.end(node);
    work_without(world, (node + 2) % nodes);
    world.swap_disk(node, backup);
    for _ in 0..world.dice.below(3) {
        world.update(node);
    }
}

fn stop_waiting(world: &mut World) {
    let member = world.any();
    let protocol = &mut world.process(member).protocol;
    if let Wait::AbsentNodes(absent) = protocol.obstacle() {
        protocol.stop_waiting(&absent);
    }
}

/// Checks that the directory of a replica that has discarded updates still has them.
fn check_copies(world: &mut World) {
    for (member, updates) in std::mem::take(&mut world.hosts.discarded) {
        let Some(process) = world.processes.get(&member) else { continue };
        if world.hosts.damaged.contains(&member.node) || world.hosts.failing.contains(&member.node) {
            continue;
        }
        if process.disk.as_ref().is_some_and(|work| work.is_idle()) && process.protocol.readiness().is_ok() {
            let transfers_fail = TRANSFERS_FAIL.replace(false);
            assert!(world.has_set_aside(member.node, &updates), "{member} has deleted a last copy");
            TRANSFERS_FAIL.set(transfers_fail);
        } else {
            world.hosts.discarded.insert(member, updates);
        }
    }
}

#[test]
fn after_any_mistake_an_update_survives_or_each_replica_that_has_it_reports_the_loss_and_keeps_its_files() {
    let mut refusals = 0;
    let mut discards = 0;
    for seed in seed_range() {
        let world = if seed % 2 == 0 { play_recognizable(seed) } else { play_any(seed) };
        refusals += world.refusals.len() as u64;
        discards += world.losses.iter().filter(|(_, loss)| matches!(loss, Loss::Discards { .. })).count() as u64;
    }
    println!("{refusals} refused directories, {discards} reports of discarded updates");
    assert!(10 * refusals > seeds() && 50 * discards > seeds(), "{refusals}, {discards}");
}
