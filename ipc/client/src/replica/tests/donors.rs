//! Transfers whose sender is stopped or slow.

use std::time::Duration;

use super::finish;
use super::hosts::Directories;
use super::world::World;

const TICK: Duration = Duration::from_millis(100);

/// Restarts the last node without its state, and stops the donor as soon as it has reported.
fn stop_donor(world: &mut World) {
    let last = world.nodes() as u32 - 1;
    assert!(world.update(0));
    world.end(last);
    world.hosts.disks.remove(&last);
    world.start(last);
    let donor = world.on(0);
    world.run(donor, usize::MAX, usize::MAX);
    world.order(donor);
    world.process(donor).is_stopped = true;
}

/// How long it takes until the last node is ready.
fn time_until_ready(world: &mut World) -> Duration {
    let start = world.now;
    while world.readiness().last() != Some(&Ok(())) {
        assert!(world.now - start < Duration::from_secs(60), "{:?}", world.readiness());
        world.now += TICK;
        world.pump();
    }
    world.now - start
}

#[test]
fn another_member_replaces_a_stopped_donor_and_updates_resume_within_five_seconds() {
    for directories in [Directories::None, Directories::All] {
        let mut world = World::started(1, 3, directories);
        stop_donor(&mut world);
        assert!(time_until_ready(&mut world) < Duration::from_secs(5));
        // The donor has not departed, so it keeps its locks.
        assert_eq!(world.processes[&world.on(2)].protocol.members().count(), 3);
        assert!(world.update(2));
        finish(&mut world);
    }
}

#[test]
fn a_stopped_donor_is_also_replaced_if_updates_go_on_without_it() {
    let mut world = World::new(1, 5);
    stop_donor(&mut world);
    assert!(time_until_ready(&mut world) < Duration::from_secs(20));
}

#[test]
fn a_donor_that_was_only_slow_is_still_accepted() {
    let mut world = World::new(1, 3);
    stop_donor(&mut world);
    world.pump();
    world.process(world.on(1)).is_stopped = true;
    world.now += Duration::from_secs(3);
    world.pump();
    world.process(world.on(0)).is_stopped = false;
    assert!(time_until_ready(&mut world) <= TICK);
}
