//! Replicas with directories, through power failures and faults of their disks.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::catch_unwind;
use std::time::Duration;

use super::disk::Omitted;
use super::hosts::{Directories, Incident, LIMITS};
use super::world::World;
use super::{finish, seed_range, seeds};
use crate::{Error, Loss, Wait};

const STEPS: usize = 3000;

fn durable(seed: u64, nodes: usize) -> World {
    World::started(seed, nodes, Directories::All)
}

pub fn start_all(world: &mut World) {
    for node in 0..world.nodes() as u32 {
        world.start(node);
    }
    world.form_rings(vec![1; world.nodes()]);
}

/// Injects faults, cuts the power of all nodes, and lets a bare majority go on before the others return.
fn play(mut world: World) -> World {
    for _ in 0..STEPS {
        world.step();
    }
    let mut nodes = Vec::from_iter(0..world.nodes() as u32);
    world.cut_power(&nodes);
    nodes.retain(|node| world.hosts.is_intact(*node));
    while nodes.len() > world.nodes() / 2 + 1 {
        nodes.remove(world.dice.below(nodes.len()));
    }
    for node in &nodes {
        world.start(*node);
    }
    world.form_rings(vec![1; world.nodes()]);
    world.end_faults();
    // No time passes here, so the majority waits for no timeout.
    world.pump();
    assert!(world.readiness().iter().all(Result::is_ok), "{:?}", world.readiness());
    assert!(world.update(nodes[0]));

    start_all(&mut world);
    finish(&mut world);
    assert_eq!(world.histories(), BTreeSet::from([&world.applied[..]]));
    world
}

/// Checks that a directory has one snapshot, and a log whose size follows that of the state.
fn check_disk_space(world: &World) {
    for (node, disk) in world.hosts.disks.iter().filter(|(node, _)| world.hosts.is_intact(**node)) {
        let sizes = disk.sizes();
        let of = |prefix| Vec::from_iter(sizes.iter().filter(|(name, _)| name.starts_with(prefix)).map(|it| *it.1));
        let [snapshot] = of("snapshot-")[..] else { panic!("node {node} has {sizes:?}") };
        let log: usize = of("log-").iter().sum();
        assert!(log <= 10 * snapshot.max(LIMITS.log as usize), "node {node} has {sizes:?}");
    }
}

#[test]
fn no_power_failure_and_no_disk_fault_of_a_minority_loses_or_repeats_an_update() {
    let mut incidents = BTreeMap::<Incident, usize>::new();
    let mut updates = 0;
    for seed in seed_range() {
        println!("seed {seed}");
        let world = play(durable(seed, [3, 2, 3, 4, 5, 1, 3][seed as usize % 7]));
        check_disk_space(&world);
        updates += world.succeeded.len();
        for (incident, count) in &world.hosts.incidents {
            *incidents.entry(*incident).or_default() += count;
        }
    }
    println!("{updates} acknowledged updates, {incidents:?}");
    // Each kind of incident must have occurred at least once in ten seeds.
    assert!(incidents.len() == 7 && incidents.values().all(|count| 10 * count >= seeds() as usize), "{incidents:?}");
}

#[test]
fn a_replica_stops_if_the_disk_changes_a_received_snapshot_before_the_state_has_loaded_it() {
    let mut world = durable(1, 3);
    assert!(world.update(0));
    world.end(1);
    let disk = world.hosts.disks[&1].clone();
    for name in disk.sizes().keys() {
        disk.delete(name);
    }
    world.start(1);
    let receiver = world.on(1);
    let transfers = |world: &World| world.hosts.incidents.get(&Incident::Transfer).copied();
    let before = transfers(&world);
    // The receiver takes the disk's results only in its next run.
    while !world.has_unpacked(receiver) {
        for member in Vec::from_iter(world.processes.keys().copied()) {
            world.run(member, usize::MAX, usize::MAX);
            for _ in 0..world.process(member).sent.len() {
                world.order(member);
            }
            world.finish_disk_work(member);
        }
    }
    assert_eq!(transfers(&world), before);
    let name = disk.sizes().into_keys().rfind(|name| name.starts_with("snapshot-")).expect("a snapshot");
    disk.edit(&name, |bytes| bytes[0] ^= 4);
    world.hosts.damaged.insert(1);

    world.settle();
    assert_ne!(world.on(1), receiver, "the replica must have stopped");
    assert_eq!(world.histories(), BTreeSet::from([&world.applied[..]]));
}

/// Whether any of the first seeds fails after this change to its world.
fn is_noticed(mutate: fn(&mut World)) -> bool {
    let fails = |seed| {
        let run = || {
            let mut world = World::vacant(seed, 3, Directories::All);
            mutate(&mut world);
            world.start_for_the_first_time();
            play(world);
        };
        catch_unwind(run).is_err()
    };
    (1..=5000).any(fails)
}

#[test]
fn the_checks_notice_a_missing_sync() {
    assert!(is_noticed(|world| world.hosts.omitted = Some(Omitted::Files("log-"))));
    assert!(is_noticed(|world| world.hosts.omitted = Some(Omitted::Files("snapshot-"))));
    assert!(is_noticed(|world| world.hosts.omitted = Some(Omitted::Directory)));
}

#[test]
fn the_checks_notice_a_log_with_a_gap() {
    assert!(is_noticed(|world| world.hosts.hides_transitional = true));
}

#[test]
fn after_any_loss_of_directories_an_update_survives_or_the_application_is_told() {
    for seed in seed_range() {
        println!("seed {seed}");
        let directories = [Directories::All, Directories::Some][seed as usize % 2];
        let mut world = World::started(seed, 2 + seed as usize / 2 % 4, directories);
        world.allows_loss = true;
        world.hosts.is_attended = true;
        for _ in 0..STEPS {
            world.step();
        }
        // The only protected directory may belong to a replica that is not running.
        start_all(&mut world);
        // A group that has started empty on the nodes with directories is durable, and needs them on the others too.
        if world.processes.values().any(|process| process.protocol.figures().is_protected) {
            world.hosts.directories = Directories::All;
            world.processes.retain(|_, process| process.disk.is_some());
        }
        start_all(&mut world);
        finish(&mut world);
    }
}

/// The first view ends before its log, which would have had the charter, is adopted.
#[test]
fn a_group_that_needs_directories_after_an_unfinished_first_view_reports_that_it_is_protected() {
    let mut world = World::vacant(1, 3, Directories::All);
    world.allows_loss = true;
    start_all(&mut world);
    let is_protected = |world: &World| world.processes[&world.on(2)].protocol.figures().is_protected;
    for member in [2, 1, 0].map(|node| world.on(node)).repeat(20) {
        world.run(member, usize::MAX, usize::MAX);
        if is_protected(&world) {
            break;
        }
        for _ in 0..world.process(member).sent.len() {
            world.order(member);
        }
        world.finish_disk_work(member);
    }
    assert!(is_protected(&world), "no view has begun: {:?}", world.readiness());
    world.hosts.slow = [2].into();
    world.hosts.directories = Directories::None;
    world.restart(0);
    world.restart(1);
    world.pump();
    world.settle();

    let needs_directories = Err(Error::Unavailable(Wait::MoreDirectories { present: 1, nodes: 3 }));
    assert_eq!(world.readiness(), vec![needs_directories; 3]);
    assert!(is_protected(&world));
}

#[test]
fn a_group_with_only_some_directories_keeps_the_guarantee_of_memory() {
    for seed in seed_range() {
        println!("seed {seed}");
        let mut world = World::started(seed, 3 + seed as usize % 3, Directories::Some);
        for _ in 0..STEPS {
            world.step();
        }
        start_all(&mut world);
        finish(&mut world);
        assert_eq!(world.histories(), BTreeSet::from([&world.applied[..]]));
    }
}

#[test]
fn nodes_are_added_and_removed_between_power_failures_without_a_loss() {
    for seed in seed_range().step_by(3) {
        println!("seed {seed}");
        let mut world = durable(seed, 3);
        for _ in 0..4 {
            world.change_one_node(3, false);
            for _ in 0..STEPS / 6 {
                world.reload_sometimes(40);
                world.step();
            }
            world.complete_change();
            let node = world.any().node;
            assert!(world.update(node), "{:?}", world.readiness());
        }
        finish(&mut world);
    }
}

#[test]
fn a_group_moves_to_directories_one_node_at_a_time() {
    let mut world = World::new(1, 3);
    assert!(world.update(0));
    world.hosts.directories = Directories::All;
    for node in 0..3 {
        assert!(world.processes.values().all(|process| !process.protocol.is_durable()));
        world.restart(node);
        assert!(world.update(node));
    }
    assert!(world.processes.values().all(|process| process.protocol.is_durable()));
    world.cut_power(&[0, 1, 2]);
    world.start(0);
    world.start(2);
    assert!(world.update(2));
    assert_eq!(finish(&mut world).len(), 20);
}

#[test]
fn an_update_waits_for_the_disks_of_a_majority_and_for_no_other() {
    let mut world = durable(1, 3);
    world.hosts.slow = [0, 1].into();
    world.submit(world.on(0), vec![1, 0, 0, 0], 1, None);
    world.pump();
    let obstacles = [0, 2].map(|node| world.processes[&world.on(node)].protocol.obstacle());
    assert_eq!(obstacles, [Wait::Directory, Wait::Replicas(vec![world.on(0), world.on(1)])]);
    assert_eq!(world.succeeded.len(), 0);
    world.hosts.slow = [0].into();
    world.pump();
    assert_eq!(world.succeeded.len(), 1);
}

#[test]
fn a_replica_whose_disk_hangs_is_left_out_even_if_its_log_is_the_longest() {
    let mut world = durable(1, 3);
    world.hosts.slow = [0, 1, 2].into();
    world.submit(world.on(0), vec![1, 0, 0, 0], 1, None);
    world.pump();
    world.cut_power(&[1, 2]);
    world.hosts.slow = [0].into();
    start_all(&mut world);
    for _ in 0..2 {
        world.now += Duration::from_secs(1);
        world.pump();
    }
    assert_eq!(world.readiness(), [Err(Error::Unavailable(Wait::Directory)), Ok(()), Ok(())]);
    finish(&mut world);
}

#[test]
fn a_replica_that_returns_gets_the_missed_updates_while_the_log_has_them_and_else_a_snapshot() {
    for (rounds, expected) in [(1, Incident::CatchUp), (40, Incident::Transfer)] {
        let mut world = durable(1, 3);
        world.cut_power(&[2]);
        for _ in 0..rounds {
            assert!(world.update(0));
        }
        world.hosts.incidents.clear();
        world.start(2);
        finish(&mut world);
        world.hosts.incidents.remove(&Incident::Compaction);
        assert_eq!(world.hosts.incidents, [(expected, 1)].into());
    }
}

#[test]
fn a_restart_of_all_nodes_needs_no_transfer() {
    let mut world = durable(1, 3);
    assert!(world.update(0));
    world.cut_power(&[0, 1, 2]);
    world.hosts.incidents.clear();
    start_all(&mut world);
    world.pump();
    world.hosts.incidents.remove(&Incident::Compaction);
    assert_eq!((world.readiness(), world.hosts.incidents), (vec![Ok(()); 3], BTreeMap::new()));
}

#[test]
fn replicas_with_empty_directories_wait_for_a_node_that_may_have_its_own() {
    let mut world = durable(1, 3);
    assert!(world.update(0));
    world.cut_power(&[0, 1, 2]);
    for node in [0, 1] {
        world.hosts.disks.remove(&node);
        world.start(node);
    }
    world.settle();
    assert_eq!(world.readiness(), vec![Err(Error::Unavailable(Wait::AbsentNodes(vec![2]))); 2]);
    world.allows_loss = true;
    world.start(2);
    assert_eq!(finish(&mut world).len(), 4);
    assert!(world.losses.iter().all(|(_, loss)| matches!(loss, Loss::Restarts { absent: 0, .. })));
}

/// The first node enters a view and would log its own updates, while the other two crash before they have entered it.
/// Their next view has the same epoch.
#[test]
fn a_view_that_only_one_node_has_entered_cannot_outrank_a_later_one() {
    let mut world = durable(1, 3);
    world.form_rings(vec![1; 3]);
    for member in [0, 1, 2].map(|node| world.on(node)) {
        world.run(member, usize::MAX, usize::MAX);
        world.order(member);
    }
    for node in [1, 2] {
        world.process(world.on(node)).is_stopped = true;
    }
    for value in 100..120_u32 {
        world.submit(world.on(0), value.to_le_bytes().to_vec(), value, None);
    }
    world.pump();
    world.cut_power(&[0, 1, 2]);
    world.start(1);
    world.start(2);
    assert!(world.update(1));
    world.start(0);
    assert_eq!(finish(&mut world).len(), 4);
}
