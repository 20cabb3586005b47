//! Single mistakes of an operator with the directories of a durable group.

use std::collections::BTreeSet;

use super::directories::start_all;
use super::finish;
use super::history::History;
use super::hosts::Directories;
use super::older::Release;
use super::world::World;
use crate::{Error, Loss, Remark, Version, Wait};

/// Three nodes with four updates.
fn group() -> World {
    let mut world = World::started(1, 3, Directories::All);
    assert!(world.update(0));
    world
}

fn state(world: &World, node: u32) -> Vec<u8> {
    world.processes[&world.on(node)].current.state.bytes.clone()
}

fn wait_of(world: &World, node: u32) -> Wait {
    world.processes[&world.on(node)].protocol.obstacle()
}

fn discarders(world: &World) -> BTreeSet<u32> {
    let discards = world.losses.iter().filter(|(_, loss)| matches!(loss, Loss::Discards { .. }));
    discards.map(|(member, _)| member.node).collect()
}

/// Lets a node go on alone with a nodelist of its own, and gives it the whole list again.
fn branch_off(world: &mut World, node: u32, updates: usize) {
    world.allows_loss = true;
    world.split(&[0, 1, 2].map(|other| u64::from(other == node)));
    let member = world.on(node);
    world.process(member).protocol.set_nodes(1, &[node].into());
    world.settle();
    assert!((0..updates).all(|_| world.update(node)));
    world.process(member).protocol.set_nodes(3, &[0, 1, 2].into());
}

#[test]
fn a_foreign_directory_is_refused_with_both_histories_and_keeps_its_files() {
    for size in [1, 3] {
        let mut world = group();
        let own = world.process(world.on(1)).protocol.version().stamp().history;
        world.put_foreign_directory(0, size);
        let foreign = world.process(world.on(0)).protocol.version().stamp().history;
        let before = world.hosts.disks[&0].sizes();
        assert!(world.update(1));
        let [(0, reason)] = &world.refusals[..] else { panic!("{:?}", world.refusals) };
        assert!(reason.contains(&format!("history {own} ")) && reason.contains(&format!("history {foreign} ")));
        assert_eq!(world.hosts.disks[&0].sizes(), before);
        world.swap_disk(0, None);
        assert_eq!(finish(&mut world).len(), 8);
    }
}

#[test]
fn a_foreign_directory_beside_one_of_the_group_waits_for_the_third() {
    let mut world = group();
    world.end(2);
    world.put_foreign_directory(0, 1);
    world.settle();
    assert!(matches!(wait_of(&world, 1), Wait::Lineages(lineages) if lineages.len() == 2));
    world.start(2);
    assert!(world.update(2));
    assert_eq!((world.refusals.len(), finish(&mut world).len()), (1, 8));
}

#[test]
fn a_node_that_has_gone_on_alone_does_not_replace_the_majority() {
    let mut world = group();
    branch_off(&mut world, 0, 1);
    assert!(world.update(1));
    let expected = state(&world, 1);
    world.split(&[1; 3]);
    assert!(matches!(world.refusals[..], [(0, _)]));
    assert_eq!(world.histories(), BTreeSet::from([&expected[..]]));
}

#[test]
fn a_node_that_was_alone_without_an_update_follows_the_majority_again() {
    let mut world = group();
    branch_off(&mut world, 0, 0);
    assert!(world.update(1));
    world.split(&[1; 3]);
    assert_eq!((finish(&mut world).len(), world.refusals.len(), discarders(&world).len()), (8, 0, 0));
}

#[test]
fn the_removed_node_of_a_pair_can_be_added_again_with_its_directory() {
    let mut world = World::started(1, 2, Directories::All);
    assert!(world.update(0));
    world.allows_loss = true;
    world.shut_down(1);
    world.unlist(1);
    world.reload_all();
    assert!(world.update(0));
    world.add_node(1, 0);
    world.reload_all();
    assert_eq!((finish(&mut world).len(), world.refusals.len()), (8, 0));
}

/// Nodes 0 and 1 make updates and `views` further views without node 2. Node 1 is then put back to a backup, which node 2
/// cannot recognize, and both go on.
fn fork(views: usize, later_updates: usize) -> (World, Vec<u8>) {
    let mut world = group();
    let backup = world.back_up(1);
    world.end(2);
    for _ in 0..views {
        world.restart(0);
        world.settle();
    }
    assert!(world.update(0) && world.update(0));
    let lost = state(&world, 0);
    world.end(0);
    world.allows_loss = true;
    world.may_fork = true;
    world.swap_disk(1, backup);
    world.start(2);
    assert!((0..later_updates).all(|_| world.update(2)));
    (world, lost)
}

#[test]
fn the_branch_of_a_majority_prevails_and_the_other_is_reported_and_set_aside() {
    for (views, later_updates) in [(0, 1), (0, 5), (5, 1), (5, 5)] {
        let (mut world, lost) = fork(views, later_updates);
        let expected = state(&world, 2);
        let stamp = world.process(world.on(2)).protocol.version().stamp();
        world.start(0);
        finish(&mut world);
        assert_eq!(world.histories(), BTreeSet::from([&expected[..]]));
        assert_eq!(discarders(&world), [0].into());
        assert!(world.has_set_aside(0, &lost));
        assert!(world.process(world.on(0)).protocol.version().stamp().history > stamp.history);
    }
}

/// Runs a tool on this node until it has the group's state, and returns what it saves.
fn save_with_tool(world: &mut World, node: u32) -> (History, Version) {
    let tool = world.start_tool(node).expect("a listed node");
    world.settle();
    world.save(tool);
    let saved = world.saved.remove(&node).expect("a saved state");
    world.restart(node);
    world.settle();
    saved
}

/// Starts a tool on this node from a saved state.
fn resume_tool(world: &mut World, node: u32, saved: (History, Version)) {
    world.saved.insert(node, saved);
    world.start_tool(node);
    world.saved.remove(&node);
    world.settle();
}

#[test]
fn a_saved_state_of_the_same_branch_discards_nothing() {
    let mut world = group();
    let saved = save_with_tool(&mut world, 0);
    world.restart(1);
    assert!(world.update(0));
    resume_tool(&mut world, 2, saved);
    assert_eq!((world.histories().len(), world.losses.len()), (1, 0));
}

#[test]
fn a_saved_state_of_another_branch_reports_its_loss() {
    for later_views in 0..6 {
        let mut world = group();
        let backup = world.back_up(1);
        world.end(2);
        assert!(world.update(0));
        let saved = save_with_tool(&mut world, 0);
        world.end(0);
        world.allows_loss = true;
        world.may_fork = true;
        world.swap_disk(1, backup);
        world.start(2);
        for _ in 0..later_views {
            world.restart(2);
            world.settle();
        }
        assert!((0..9).all(|_| world.update(2)));
        let expected = state(&world, 2);
        resume_tool(&mut world, 0, saved);
        assert_eq!(world.histories(), BTreeSet::from([&expected[..]]));
        assert_eq!(discarders(&world), [0].into());
    }
}

#[test]
fn a_saved_state_with_the_last_update_discards_nothing_after_more_views_than_a_trail_keeps() {
    let mut world = group();
    let saved = save_with_tool(&mut world, 0);
    for _ in 0..300 {
        world.restart(0);
        world.pump();
    }
    resume_tool(&mut world, 2, saved);
    assert_eq!((world.histories().len(), world.losses.len()), (1, 0));
}

#[test]
fn a_group_without_its_directories_continues_from_the_latest_saved_state() {
    let mut world = group();
    let earlier = save_with_tool(&mut world, 0);
    assert!(world.update(0));
    let latest = save_with_tool(&mut world, 2);
    let expected = state(&world, 2);
    world.allows_loss = true;
    for node in 0..3 {
        world.end(node);
    }
    world.saved = [(0, earlier.clone()), (1, earlier), (2, latest)].into();
    world.hosts.disks.clear();
    start_all(&mut world);
    finish(&mut world);
    assert_eq!(world.histories(), BTreeSet::from([&expected[..]]));
}

#[test]
fn tools_that_resume_before_the_directories_discard_nothing() {
    let mut world = group();
    let saved = save_with_tool(&mut world, 0);
    assert!(world.update(0));
    world.allows_loss = true;
    for node in 0..3 {
        world.end(node);
    }
    for node in 0..3 {
        resume_tool(&mut world, node, saved.clone());
    }
    for node in 0..3 {
        world.start(node);
    }
    assert_eq!((finish(&mut world).len(), discarders(&world).len()), (8, 0));
}

#[test]
fn two_branches_on_one_node_each_wait_for_the_third() {
    let (mut world, _) = fork(5, 1);
    world.end(1);
    world.start(0);
    world.settle();
    assert_eq!((wait_of(&world, 0), world.losses.len()), (Wait::AbsentNodes(vec![1]), 0));
}

#[test]
fn a_node_that_has_missed_more_views_than_a_trail_keeps_discards_nothing() {
    let mut world = group();
    world.end(2);
    for _ in 0..300 {
        world.restart(0);
        world.pump();
    }
    assert!(world.update(0));
    world.start(2);
    assert_eq!(finish(&mut world).len(), 8);
}

/// Nodes 0 and 1 make updates without node 2. Node 1 then gets the `earlier` disk, and must not go on with node 2 alone.
fn waits_for_node_0(mut world: World, earlier: super::disk::Disk) {
    world.end(2);
    assert!(world.update(0));
    world.end(0);
    world.swap_disk(1, Some(earlier));
    world.start(2);
    world.settle();
    assert_eq!(wait_of(&world, 1), Wait::AbsentNodes(vec![0]));
    world.start(0);
    finish(&mut world);
    assert_eq!(world.histories(), BTreeSet::from([&world.applied[..]]));
    assert_eq!(world.process(world.on(1)).protocol.remarks(), [Remark::Outdated]);
}

#[test]
fn a_copy_from_earlier_in_the_same_view_does_not_vouch() {
    let mut world = group();
    let backup = world.back_up(1).expect("a disk");
    assert!(world.update(0));
    waits_for_node_0(world, backup);
}

#[test]
fn a_volume_that_was_missing_once_does_not_vouch_even_if_its_successor_had_acknowledged_nothing() {
    let mut world = group();
    let volume = world.swap_disk(1, None).expect("a disk");
    // Node 2 sees the view, but the new directory gets the state only afterwards.
    world.hosts.slow.insert(1);
    world.pump();
    waits_for_node_0(world, volume);
}

#[test]
fn a_group_whose_directories_are_all_damaged_starts_empty_only_when_the_copies_are_moved_away() {
    let mut world = group();
    world.cut_power(&[0, 1, 2]);
    for node in 0..3 {
        world.hosts.disks[&node].delete_all("snapshot-");
        world.hosts.damaged.insert(node);
    }
    start_all(&mut world);
    world.settle();
    assert_eq!(world.readiness(), vec![Err(Error::Unavailable(Wait::SetAside(vec![0, 1, 2]))); 3]);
    world.allows_loss = true;
    world.hosts.is_attended = true;
    assert!(finish(&mut world).is_empty());
}

#[test]
fn a_member_without_a_directory_submits_and_the_updates_survive_a_power_failure() {
    let mut world = group();
    let tool = world.start_tool(0).expect("a running node");
    world.submit(tool, vec![1, 1, 1, 1], 0x0101_0101, None);
    world.settle();
    assert_eq!(world.succeeded.len(), 5);
    assert!(world.processes.values().all(|process| process.protocol.is_durable()));
    world.cut_power(&[0, 1, 2]);
    world.start(0);
    world.start(1);
    assert_eq!(finish(&mut world).len(), 5);
}

#[test]
fn a_member_without_a_directory_makes_no_majority() {
    let mut world = group();
    world.end(2);
    world.start_tool(2);
    world.hosts.slow.insert(1);
    world.submit(world.on(0), vec![1, 1, 1, 1], 0x0101_0101, None);
    world.pump();
    assert_eq!(world.succeeded.len(), 4);
    world.end(1);
    world.settle();
    assert_eq!(wait_of(&world, 0), Wait::MoreDirectories { present: 1, nodes: 3 });
}

#[test]
fn tools_that_have_started_empty_before_the_directories_do_not_prevail() {
    let mut world = group();
    let expected = state(&world, 0);
    world.allows_loss = true;
    world.cut_power(&[0, 1, 2]);
    world.start_tool(0);
    world.start_tool(1);
    assert!(world.update(0));
    for node in 0..3 {
        world.start(node);
        world.settle();
    }
    assert_eq!((world.histories(), world.refusals.len()), (BTreeSet::from([&expected[..]]), 0));
}

#[test]
fn a_foreign_directory_beside_an_empty_one_waits_while_a_tool_knows_the_group() {
    let mut world = group();
    world.end(2);
    world.start_tool(2);
    world.settle();
    world.end(0);
    world.swap_disk(1, None);
    world.put_foreign_directory(0, 1);
    world.settle();
    assert!(matches!(wait_of(&world, 0), Wait::Lineages(_)));
}

#[test]
fn a_branch_from_before_the_upgrade_does_not_replace_the_majority() {
    let mut world = World::vacant(1, 3, Directories::All);
    world.releases = (0..3).map(|node| (node, Release::V0_7)).collect();
    world.start_for_the_first_time();
    assert!(world.update(0));
    branch_off(&mut world, 0, 1);
    assert!(world.update(1));
    let expected = state(&world, 1);
    world.cut_power(&[0, 1, 2]);
    world.releases.clear();
    world.split(&[1; 3]);
    start_all(&mut world);
    world.settle();
    assert_eq!((world.histories(), discarders(&world)), (BTreeSet::from([&expected[..]]), [0].into()));
}

#[test]
fn a_branch_without_an_update_yields_to_the_node_that_has_more() {
    let (mut world, expected) = fork(0, 0);
    world.settle();
    world.restart(2);
    world.settle();
    world.start(0);
    finish(&mut world);
    assert_eq!((world.histories(), discarders(&world)), (BTreeSet::from([&expected[..]]), BTreeSet::new()));
}

#[test]
fn an_update_that_a_majority_has_logged_prevails_although_none_has_recorded_that_it_was_applied() {
    let (mut world, _) = fork(5, 0);
    world.settle();
    world.submit(world.on(2), vec![1, 1, 1, 1], 0x0101_0101, None);
    world.pump();
    world.cut_power(&[1, 2]);
    start_all(&mut world);
    assert!(finish(&mut world).contains(&0x0101_0101));
}

#[test]
fn a_majority_of_superseded_directories_does_not_roll_back_the_lineage_that_has_replaced_them() {
    let mut world = group();
    let old = [1, 2].map(|node| world.back_up(node));
    world.end(1);
    world.end(2);
    branch_off(&mut world, 0, 1);
    world.split(&[1; 3]);
    for node in [1, 2] {
        world.swap_disk(node, None);
    }
    assert!(world.update(0));
    world.end(1);
    world.end(2);
    for (node, disk) in [1, 2].into_iter().zip(old) {
        world.swap_disk(node, disk);
    }
    assert_eq!((finish(&mut world).len(), world.refusals.len()), (12, 0));
}
