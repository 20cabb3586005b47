//! Tests of the lease, with which a hung replica departs.

use std::time::Duration;

use super::world::World;
use crate::replica::LeaseRequest;
use crate::ReplicaId;

const LEASE: Duration = Duration::from_secs(10);
const TICK: Duration = Duration::from_millis(100);

/// Three replicas with leases and some updates. None of them holds a lease.
fn leased() -> World {
    let mut world = World::new(1, 3);
    world.lease = Some(LEASE);
    for node in 0..3 {
        world.restart(node);
        assert!(world.update(node));
    }
    world
}

fn pass(world: &mut World, time: Duration) {
    for _ in 0..time.div_duration_f32(TICK).round() as u32 {
        world.now += TICK;
        world.pump();
    }
}

fn request(world: &mut World, node: u32, request: LeaseRequest) {
    let member = world.on(node);
    let now = world.now;
    world.process(member).protocol.request_lease(request, now);
}

fn members(world: &World) -> Vec<ReplicaId> {
    world.processes[&world.on(1)].protocol.members().collect()
}

#[test]
fn a_replica_departs_once_when_its_lease_ends_and_keeps_its_state() {
    let mut world = leased();
    let before = members(&world);
    let restores = world.processes[&world.on(0)].current.restores;
    for _ in 0..3 {
        request(&mut world, 0, LeaseRequest::Renew);
        pass(&mut world, LEASE - TICK);
        assert_eq!(members(&world), before);
    }
    pass(&mut world, 2 * TICK);
    let after = members(&world);
    assert!(after.len() == 3 && after[0] != before[0] && after[1..] == before[1..]);
    pass(&mut world, 2 * LEASE);
    assert_eq!((members(&world), world.processes[&world.on(0)].current.restores), (after, restores));
}

#[test]
fn a_stopped_replica_is_left_out_after_a_lease_and_the_report_timeout() {
    let mut world = leased();
    let before = members(&world);
    let stopped = world.on(0);
    world.process(stopped).is_stopped = true;
    world.submit(world.on(2), vec![99, 0, 0, 0], 99, None);
    for (time, expected) in
        [(LEASE / 2, &before[..]), (LEASE / 2 - TICK, &before), (Duration::from_secs(2), &before[1..])]
    {
        request(&mut world, 2, LeaseRequest::Renew);
        pass(&mut world, time);
        assert_eq!(members(&world), expected);
    }
}

#[test]
fn no_update_outlives_the_lease_under_which_it_was_submitted() {
    let mut world = leased();
    let member = world.on(0);
    let applied = world.applied.len();
    world.submit(member, vec![99, 0, 0, 0], 99, None);
    // The daemon accepts no message until the lease has ended.
    world.now += LEASE;
    world.run(member, usize::MAX, 0);
    world.settle();
    assert_eq!((world.applied.len(), world.refused.contains(&99)), (applied, true));
}
