//! Restores and recoveries, and random operations together with all other faults.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::carelessness::updates_in;
use super::disk::Disk;
use super::history::TRANSFERS_FAIL;
use super::hosts::Directories;
use super::mistakes::heal;
use super::world::World;
use super::{finish, seed_range, seeds};
use crate::offline::Progress;
use crate::replica::disk::{self, Archive, Recovery};
use crate::{Error, Loss, Wait};

fn group(seed: u64, nodes: usize) -> World {
    let mut world = World::started(seed, nodes, Directories::All);
    assert!(world.update(0));
    world
}

/// The operator's clock, which is later than the start of every process so far.
fn clock(world: &mut World) -> u64 {
    world.counter += 1;
    (u64::from(world.counter) + 1000) << 32
}

/// `None` if the directory is damaged or has no state.
fn back_up(world: &World, node: u32) -> Option<Vec<u8>> {
    let mut file = Vec::new();
    disk::backup(&world.back_up(node)?, &mut file, u64::MAX, 0, &Progress::default()).ok()?;
    Some(file)
}

/// Restarts a node with a directory that the operator has made, and returns the updates in it.
fn start_with(world: &mut World, node: u32, disk: Disk) -> Vec<u8> {
    world.allows_loss = true;
    world.may_fork = true;
    world.hosts.spared = Some(node);
    TRANSFERS_FAIL.set(false);
    let updates = updates_in(&disk.copy(""), node);
    world.swap_disk(node, Some(disk));
    updates
}

fn restore(world: &mut World, node: u32, file: &[u8]) -> Vec<u8> {
    let disk = Disk::new(1, None);
    let archive = Archive::open(file).expect("a backup");
    let clock = clock(world);
    disk::restore(archive, Arc::new(disk.clone()), node, clock, clock, &Progress::default()).expect("an intact backup");
    start_with(world, node, disk)
}

fn recover(world: &mut World, node: u32) -> Option<Vec<u8>> {
    let disk = world.back_up(node)?;
    let recovery = Recovery::prepare(Arc::new(disk.clone()), &Progress::default()).ok()?;
    recovery.commit(clock(world)).expect("room for a batch");
    Some(start_with(world, node, disk))
}

fn told(world: &World, is_selected: fn(&Loss) -> bool) -> BTreeSet<u32> {
    world.losses.iter().filter(|(_, loss)| is_selected(loss)).map(|(member, _)| member.node).collect()
}

#[test]
fn a_survivor_goes_on_without_quorum_and_the_old_majority_stops_reports_its_loss_and_keeps_its_files() {
    let mut world = group(1, 3);
    world.split(&[1, 2, 2]);
    assert!(world.update(1));
    let old = world.process(world.on(1)).protocol.version().stamp();
    let kept = recover(&mut world, 0).expect("an intact directory");
    world.process(world.on(0)).protocol.set_quorate(false);
    assert!(world.update(0));
    assert!(world.process(world.on(0)).protocol.version().stamp() > old);
    assert_eq!(told(&world, |loss| matches!(loss, Loss::Recovered { .. })), [0].into());

    let lost = world.process(world.on(1)).current.state.bytes.clone();
    world.split(&[1; 3]);
    assert_eq!((told(&world, |loss| matches!(loss, Loss::Discards { .. })), world.refusals.len()), ([1, 2].into(), 2));
    assert_eq!(updates_in(&world.hosts.disks[&1].copy(""), 1), lost);
    assert!(world.update(0) && world.process(world.on(0)).current.state.bytes.starts_with(&kept));

    for node in [1, 2] {
        world.swap_disk(node, None);
    }
    world.settle();
    assert_eq!(world.process(world.on(0)).protocol.figures().voters, [0, 1, 2]);
    assert_eq!(world.readiness()[0], Err(Error::Unavailable(Wait::Quorum)));
}

#[test]
fn without_a_nodelist_survivors_need_no_quorum_until_they_are_a_majority_again() {
    let mut world = World::vacant(1, 5, Directories::All);
    world.nodelists.hides_ids = true;
    world.start_for_the_first_time();
    assert!(world.update(0));
    world.split(&[1, 2, 3, 4, 5]);
    recover(&mut world, 0).expect("an intact directory");
    let works_without_quorum = |world: &mut World| {
        world.settle();
        world.process(world.on(0)).protocol.set_quorate(false);
        let is_ready = world.readiness()[0].is_ok();
        world.process(world.on(0)).protocol.set_quorate(true);
        assert!(world.update(0), "{:?}", world.readiness());
        is_ready
    };
    assert!(works_without_quorum(&mut world));
    world.restart(0);
    assert!(works_without_quorum(&mut world));
    world.split(&[1, 1, 3, 4, 5]);
    assert!(works_without_quorum(&mut world));
    assert_eq!(world.process(world.on(0)).protocol.figures().voters, [0, 1]);
    world.split(&[1, 1, 1, 4, 5]);
    assert!(!works_without_quorum(&mut world));
    world.split(&[1; 5]);
    finish(&mut world);
    assert_eq!(world.process(world.on(0)).protocol.figures().voters, [0, 1, 2, 3, 4]);
}

#[test]
fn a_backup_that_is_restored_on_one_node_or_on_all_replaces_the_state_and_stamps_keep_rising() {
    for restored in [1, 3] {
        let mut world = group(1, 3);
        let file = back_up(&world, 1).expect("an intact directory");
        assert!(world.update(0));
        let old = world.process(world.on(0)).protocol.version().stamp();
        world.cut_power(&[0, 1, 2]);
        for node in 0..3 {
            if node < restored {
                restore(&mut world, node, &file);
            } else {
                world.swap_disk(node, None);
            }
            world.settle();
        }
        assert_eq!((finish(&mut world).len(), world.refusals.len()), (4, 0));
        assert!(world.process(world.on(2)).protocol.version().stamp() > old);
    }
}

#[test]
fn a_restored_backup_of_another_cluster_does_not_stop_a_group() {
    let mut world = group(1, 3);
    let mut other = World::vacant(2, 1, Directories::All);
    other.counter = 5000;
    other.start_for_the_first_time();
    assert!(other.update(0));
    restore(&mut world, 0, &back_up(&other, 0).expect("an intact directory"));
    assert!(world.update(1));
    assert!(matches!(world.refusals[..], [(0, _)]));
}

/// Takes random steps, between which the operator upgrades programs, reloads nodes, and has the states compared.
fn operate(world: &mut World, steps: usize) {
    for _ in 0..steps {
        if world.processes.is_empty() {
            heal(world);
        }
        let member = world.any();
        match world.dice.below(200) {
            0..=2 => {
                *world.programs.entry(member.node).or_default() += 1;
                world.restart(member.node);
            }
            3 => {
                world.programs.remove(&member.node);
                world.restart(member.node);
            }
            4..=7 => world.process(member).protocol.request_comparison(),
            8..=12 => world.reload(member.node),
            _ => world.step(),
        }
    }
}

fn group_version(world: &World) -> u32 {
    world.processes.values().map(|process| process.protocol.figures().group_version).max().expect("a process")
}

/// Upgrades and changes of the nodes lose nothing, and the version never falls.
fn play_growth(mut world: World) -> World {
    let mut version = 0;
    for _ in 0..3 {
        world.change_one_node(3, false);
        operate(&mut world, 400);
        world.complete_change();
        let writer = world.any().node;
        assert!(world.update(writer), "{:?}", world.readiness());
        assert_eq!(
            BTreeSet::from_iter(world.process(world.on(writer)).protocol.figures().voters),
            *world.nodelists.latest()
        );
        assert!(group_version(&world) >= version);
        version = group_version(&world);
    }
    finish(&mut world);
    world
}

/// No directory overrides a restore or a recovery, whatever has happened before and beside it.
fn play_mandates(mut world: World) -> World {
    let mut backups = Vec::new();
    for _ in 0..2 {
        for _ in 0..3 {
            operate(&mut world, 100);
            let node = world.dice.below(world.nodes()) as u32;
            backups.extend(back_up(&world, node));
        }
        let node = world.dice.below(world.nodes()) as u32;
        let earlier = world.processes.values().map(|process| process.protocol.version().stamp()).max();
        let mandated = if backups.is_empty() || world.dice.below(2) == 0 {
            recover(&mut world, node)
        } else {
            let file = world.dice.of(&backups).clone();
            Some(restore(&mut world, node, &file))
        };
        let Some(mandated) = mandated else { continue };
        operate(&mut world, 300);
        heal(&mut world);
        finish(&mut world);
        let process = world.process(world.on(node));
        assert!(process.current.state.bytes.starts_with(&mandated), "an earlier directory has prevailed");
        assert!(Some(process.protocol.version().stamp()) > earlier, "a token has fallen");
    }
    world
}

#[test]
fn restores_recoveries_upgrades_and_additions_keep_their_promises_through_any_fault() {
    let mut mandates = 0;
    let mut upgrades = 0;
    for seed in seed_range() {
        println!("seed {seed}");
        let mut world = World::vacant(seed, [3, 3, 4, 5][seed as usize / 2 % 4], Directories::All);
        world.nodelists.hides_ids = seed % 6 == 5;
        world.start_for_the_first_time();
        assert!(world.update(0));
        world.hosts.is_attended = true;
        let world = if seed % 2 == 0 { play_growth(world) } else { play_mandates(world) };
        mandates += told(&world, |loss| matches!(loss, Loss::Recovered { .. })).len() as u64;
        upgrades += u64::from(world.processes.values().any(|process| process.protocol.figures().group_version > 0));
    }
    assert!(3 * mandates > seeds() && 10 * upgrades > seeds(), "{mandates}, {upgrades}");
}
