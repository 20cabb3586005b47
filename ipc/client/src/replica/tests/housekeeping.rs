//! Compactions, transfers and removals that fail, and the room that a directory needs.

use std::io::ErrorKind;

use super::finish;
use super::history::History;
use super::hosts::{Directories, Incident};
use super::world::World;
use crate::replica::model::work::{Done, Job};

const STATE: usize = 100_000;

/// Three ready replicas with a state that is much larger than a segment.
fn large_group() -> World {
    let mut world = World::vacant(1, 3, Directories::All);
    let values = (1_000_000_u32..).take(STATE / 4);
    world.initial_states.insert(0, History { bytes: values.flat_map(u32::to_le_bytes).collect(), digest: 0 });
    world.start_for_the_first_time();
    world
}

fn replace_disk(world: &mut World, node: u32) {
    world.end(node);
    world.hosts.disks.remove(&node);
    world.start(node);
}

fn count(world: &World, incident: Incident) -> usize {
    world.hosts.incidents.get(&incident).copied().unwrap_or(0)
}

fn failure(world: &World, node: u32) -> Option<String> {
    world.processes[&world.on(node)].protocol.housekeeping_failure().map(|error| error.to_string())
}

#[test]
fn replicas_without_room_for_a_snapshot_go_on_and_donate_and_compact_once_there_is_room() {
    let mut world = large_group();
    for node in [0, 1] {
        world.hosts.disks[&node].set_capacity(Some(2 * STATE));
    }
    let donors = [world.on(0), world.on(1)];
    while failure(&world, 0).is_none() || failure(&world, 1).is_none() {
        assert!(world.update(0));
    }
    replace_disk(&mut world, 2);
    assert!(world.update(2));
    assert_eq!([world.on(0), world.on(1)], donors);

    world.hosts.disks[&0].set_capacity(None);
    finish(&mut world);
    assert!(failure(&world, 0).is_none() && failure(&world, 1).is_some());
}

#[test]
fn the_log_takes_the_room_of_an_unfinished_snapshot() {
    let mut world = large_group();
    let member = world.on(0);
    let disk = world.hosts.disks[&0].clone();
    let extension = || Job::Extend { file: 99, bytes: vec![0; STATE] };
    assert!(matches!(world.perform(member, extension()), Done::Extended { .. }));
    disk.set_capacity(Some(disk.used()));
    for _ in 0..10 {
        assert!(world.update(0));
    }
    assert_eq!(world.on(0), member);
    let done = world.perform(member, extension());
    assert!(matches!(&done, Done::Failed { reason, .. } if reason.contains("no room for both")), "{done:?}");
}

#[test]
fn a_directory_needs_less_than_three_times_its_state() {
    let mut world = large_group();
    for disk in world.hosts.disks.values() {
        disk.set_capacity(Some(3 * STATE));
    }
    world.hosts.incidents.clear();
    while count(&world, Incident::Compaction) < 6 {
        assert!(world.update(0));
    }
    assert_eq!((count(&world, Incident::FailedJob), count(&world, Incident::FailedWrite)), (0, 0));
}

#[test]
fn a_donor_whose_snapshot_has_rotted_writes_a_new_one() {
    let mut world = large_group();
    for node in [0, 1] {
        let disk = &world.hosts.disks[&node];
        let name = disk.sizes().into_keys().find(|name| name.starts_with("snapshot-")).expect("a snapshot");
        disk.edit(&name, |bytes| bytes[STATE / 2] ^= 1);
    }
    replace_disk(&mut world, 2);
    finish(&mut world);
    assert!(count(&world, Incident::FailedJob) > 0);
}

#[test]
fn a_failed_removal_is_shown_and_repeated() {
    let mut world = large_group();
    let member = world.on(0);
    let disk = world.hosts.disks[&0].clone();
    world.perform(member, Job::Extend { file: 99, bytes: vec![0] });
    let before = disk.sizes().len();
    // The first operation empties the file, and the second removes it.
    disk.set_glitch(Some((1, ErrorKind::PermissionDenied)));
    let done = world.perform(member, Job::Discard { file: 99 });
    let now = world.now;
    world.process(member).protocol.on_done(done, now);
    assert!(failure(&world, 0).is_some());
    world.settle();
    assert_eq!((failure(&world, 0), disk.sizes().len()), (None, before - 1));
}

#[test]
fn a_replica_stops_when_a_file_that_it_needs_is_deleted() {
    for prefix in ["", "identity", "log-", "snapshot-"] {
        let mut world = World::started(1, 3, Directories::All);
        let member = world.on(0);
        world.process(member).disk.as_mut().expect("a directory").verify();
        assert_eq!(world.take_disk_results(member), Ok(()));
        world.hosts.disks[&0].delete_all(prefix);
        world.process(member).disk.as_mut().expect("a directory").verify();
        let error = world.take_disk_results(member).expect_err("a stop");
        assert!(error.to_string().contains("was deleted, moved or replaced"), "{error}");
    }
}
