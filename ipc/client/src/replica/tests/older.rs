//! Groups with replicas of earlier releases.
//!
//! All simulated processes run the current protocol. A process of an earlier release differs in its report, which the
//! current processes receive as that release encodes it. It receives all reports as 0.7.0 encodes them, and no message of
//! a group with a charter. So it forms views as 0.7.0 does, also with members of 0.6.0 or earlier.

use std::collections::BTreeSet;
use std::time::Duration;

use super::hosts::Directories;
use super::world::{Delivery, World};
use super::{finish, rank, report, seed_range, seeds};
use crate::replica::model::report::{Highest, Report};
use crate::replica::model::wire::{self, Audience, Frame};
use crate::{Error, Member, Remark, Result, Wait};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Release {
    V0_3,
    V0_4,
    V0_6,
    V0_7,
    Current,
}

const OLDER: [Release; 3] = [Release::V0_3, Release::V0_4, Release::V0_6];

impl Release {
    /// Makes a message what this release reads of it if it comes from `sender`. Returns false if it reads nothing.
    pub fn receive(self, sender: Release, message: &mut Vec<u8>) -> bool {
        if self == Release::Current {
            sender.shorten_report(message);
            return true;
        }
        if message.first() == Some(&(Audience::Later as u8)) {
            return false;
        }
        Release::V0_7.shorten_report(message);
        true
    }

    /// Cuts off the fields that this release lacks, if the message is a report.
    fn shorten_report(self, message: &mut Vec<u8>) {
        if self == Release::Current {
            return;
        }
        let Some(Frame::Report(mut report)) = Frame::decode(message) else { return };
        report.account = None;
        message.clear();
        Frame::Report(report.clone()).encode(Audience::All, message);
        let waived = report.waived.as_ref().map_or(0, BTreeSet::len);
        let len = match self {
            Release::V0_3 if report.witnessed.is_none() => 2 + 8 * 5,
            Release::V0_3 => 2 + 8 * 9,
            Release::V0_4 => 2 + 8 * (15 + report.version.fields().count()),
            Release::V0_6 => message.len() - 8 * (3 + waived),
            Release::V0_7 | Release::Current => message.len(),
        };
        message.truncate(len);
    }
}

/// In memory, the earlier releases neither send promises nor wait for any.
impl World {
    fn omits_promises(&self, member: Member) -> bool {
        self.started[&member] != Release::Current && self.hosts.directories == Directories::None
    }

    pub fn is_unsent_promise(&self, delivery: &Delivery) -> bool {
        let Delivery::Message(sender, bytes) = delivery else { return false };
        self.omits_promises(*sender) && matches!(Frame::decode(bytes), Some(Frame::Promise))
    }

    /// The promises that establish a view at once, in case `delivery` lets `receiver` enter one.
    pub fn assumed_promises(&self, receiver: Member, delivery: &Delivery) -> Vec<Delivery> {
        let Delivery::Message(_, bytes) = delivery else { return Vec::new() };
        if !self.omits_promises(receiver) || !matches!(Frame::decode(bytes), Some(Frame::Report(_) | Frame::Close)) {
            return Vec::new();
        }
        let mut promise = Vec::new();
        Frame::Promise.encode(Audience::All, &mut promise);
        self.started.keys().map(|member| Delivery::Message(*member, promise.clone())).collect()
    }
}

fn restart_as(world: &mut World, node: u32, release: Release) {
    world.releases.insert(node, release);
    world.end(node);
    if release != Release::Current {
        world.hosts.disks.remove(&node);
    }
    world.start(node);
}

/// A group with some updates, whose nodes run these releases.
fn group(releases: &[Release], directories: Directories) -> World {
    let mut world = World::vacant(1, releases.len(), directories);
    world.releases = (0..).zip(releases.iter().copied()).collect();
    world.start_for_the_first_time();
    assert!(world.update(0));
    world
}

fn refusal(world: &World, nodes: &[u32]) -> Result<()> {
    Err(Error::Unavailable(Wait::OlderReplicas(nodes.iter().map(|node| world.on(*node)).collect())))
}

fn state(world: &World, node: u32) -> Vec<u8> {
    world.processes[&world.on(node)].current.state.bytes.clone()
}

#[test]
fn a_report_of_each_older_release_is_recognized_with_its_highest_numbers() {
    let report = Report { last_epoch: rank(12, 0).epoch, last_history: 70, started: 90, ..report(rank(8, 5), None) };
    for (release, (ring, history)) in OLDER.into_iter().zip([(8, 0), (12, 90), (12, 90)]) {
        let mut message = Vec::new();
        Frame::Report(Box::new(report.clone())).encode(Audience::All, &mut message);
        release.shorten_report(&mut message);
        assert_eq!(Frame::decode(&message), None);
        assert_eq!(wire::older_report(&message), Some(Highest { epoch: rank(ring, 0).epoch, history }));
    }
}

#[test]
fn a_replica_that_joins_older_ones_names_them_and_refuses_updates() {
    for release in OLDER {
        let mut world = group(&[release; 3], Directories::None);
        restart_as(&mut world, 2, Release::Current);
        assert!(world.update(0));
        assert_eq!(world.readiness(), [Ok(()), Ok(()), refusal(&world, &[0, 1])]);
        assert!(!world.update(2));
        assert_eq!((world.refused.len(), state(&world, 2).len()), (4, 0));
    }
}

#[test]
fn replicas_keep_their_state_while_an_older_one_is_present_and_continue_when_it_has_left() {
    for release in OLDER {
        for directories in [Directories::None, Directories::All] {
            let mut world = group(&[Release::Current; 3], directories);
            let before = state(&world, 0);
            restart_as(&mut world, 2, release);
            assert!(!world.update(0) && !world.update(2));
            assert_eq!(world.readiness()[..2], [refusal(&world, &[2]), refusal(&world, &[2])]);
            assert_eq!([state(&world, 0), state(&world, 1)], [before.clone(), before.clone()]);
            world.end(2);
            assert!(world.update(0));
            assert_eq!(finish(&mut world).len(), 8);
        }
    }
}

#[test]
fn a_replica_gets_the_updates_that_0_7_0_has_made_with_an_older_member() {
    let mut world = group(&[Release::Current, Release::V0_7, Release::V0_7], Directories::None);
    restart_as(&mut world, 2, Release::V0_6);
    assert!(world.update(1));
    assert_eq!(world.readiness(), [refusal(&world, &[2]), Ok(()), Ok(())]);
    restart_as(&mut world, 2, Release::V0_7);
    assert!(world.update(0));
    assert_eq!(finish(&mut world).len(), 12);
}

/// The others ignore a late `Close`. If it made the current replicas form a view of their own, their acknowledgements
/// would count in the view of the others.
#[test]
fn no_message_and_no_change_makes_a_replica_send_while_an_older_one_is_present() {
    let mut world = group(&[Release::Current; 3], Directories::None);
    restart_as(&mut world, 2, Release::V0_6);
    world.settle();
    let [current, older] = [0, 2].map(|node| world.on(node));
    let message = |frame: Frame<'_>| {
        let mut bytes = Vec::new();
        frame.encode(Audience::All, &mut bytes);
        Delivery::Message(older, bytes)
    };
    let reload = Delivery::Reload([0, 1, 2, 3].into());
    for delivery in [message(Frame::Close), message(Frame::Restart), Delivery::Ring(40, 3), reload] {
        world.deliver(&[current], &delivery);
        world.run(current, usize::MAX, usize::MAX);
        assert_eq!((world.process(current).sent.len(), &world.readiness()[0]), (0, &refusal(&world, &[2])));
    }
}

#[test]
fn a_current_report_from_the_pid_of_an_older_member_ends_the_refusal() {
    let mut world = group(&[Release::Current; 3], Directories::None);
    let all = [0, 1, 2].map(|node| world.on(node));
    let mut whole = Vec::new();
    Frame::Report(Box::new(report(rank(0, 0), None))).encode(Audience::All, &mut whole);
    let mut short = whole.clone();
    Release::V0_6.shorten_report(&mut short);
    world.deliver(&all, &Delivery::Message(all[2], short));
    assert!(!world.update(0));
    world.deliver(&all, &Delivery::Message(all[2], whole));
    world.pump();
    assert!(world.update(0));
}

/// The replica of 0.7.0 logs entries in a view that counts the reports of the current ones. Those then go on without
/// it, on the same ring. Its longer log must not outrank what they commit.
#[test]
fn a_refused_view_cannot_outrank_a_later_one() {
    let mut world = group(&[Release::V0_7, Release::Current, Release::Current], Directories::None);
    world.releases.insert(0, Release::V0_6);
    world.start(0);
    let previous = world.on(0);
    let older = *world.processes.keys().rfind(|member| member.node == 0).expect("a process");
    for value in 100..120_u32 {
        world.submit(previous, value.to_le_bytes().to_vec(), value, None);
    }
    // The current replicas send their reports before they receive that of the older one.
    for member in Vec::from_iter(world.processes.keys().copied()) {
        world.run(member, usize::MAX, usize::MAX);
    }
    world.pump();
    assert_eq!(world.process(previous).protocol.members().count(), 4);
    world.process(previous).is_stopped = true;
    world.processes.remove(&older);
    world.announce(world.part(previous));
    world.pump();
    world.now += Duration::from_secs(2);
    assert!(world.update(1));
    finish(&mut world);
}

/// The older member returns from another history, so the view of the others starts a new one.
#[test]
fn the_history_of_a_refused_view_cannot_outrank_a_later_one() {
    let current = Release::Current;
    let mut world = group(&[Release::V0_7, current, current, current, Release::V0_7], Directories::None);
    world.allows_loss = true;
    world.split(&[2, 1, 1, 1, 1]);
    for node in 1..5 {
        world.end(node);
    }
    for node in 1..5 {
        world.start(node);
    }
    world.settle();
    assert!(world.update(1));

    let previous = world.on(4);
    let older = world.on(0);
    world.started.insert(older, Release::V0_6);
    world.form_rings(vec![1; 5]);
    for member in Vec::from_iter(world.processes.keys().copied()) {
        world.run(member, usize::MAX, usize::MAX);
    }
    world.submit(previous, 1000_u32.to_le_bytes().to_vec(), 1000, None);
    world.pump();
    assert_eq!(world.process(previous).protocol.members().count(), 5);

    world.process(previous).is_stopped = true;
    world.end(0);
    world.pump();
    world.now += Duration::from_secs(2);
    assert!(world.update(1));
    let committed = state(&world, 1);
    world.process(previous).is_stopped = false;
    world.settle();
    assert_eq!(world.histories(), BTreeSet::from([&committed[..]]));
}

#[test]
fn no_mixture_of_releases_loses_or_reorders_an_update() {
    let releases = [Release::V0_3, Release::V0_4, Release::V0_6, Release::V0_7, Release::V0_7, Release::Current];
    let mut steps_with_both = 0;
    for seed in seed_range() {
        println!("seed {seed}");
        let directories = [Directories::None, Directories::None, Directories::All][seed as usize % 3];
        let nodes = 3 + seed as usize / 3 % 3;
        let mut world = World::vacant(seed, nodes, directories);
        world.releases = (1..nodes as u32).map(|node| (node, Release::V0_7)).collect();
        world.start_for_the_first_time();
        for _ in 0..2000 {
            if world.dice.below(100) == 0 {
                let node = world.dice.below(nodes) as u32;
                let release = if world.dice.below(3) == 0 { Release::Current } else { *world.dice.of(&releases) };
                world.releases.insert(node, release);
            }
            world.step();
            let readiness = world.readiness();
            let refuses = readiness.iter().any(|it| matches!(it, Err(Error::Unavailable(Wait::OlderReplicas(_)))));
            steps_with_both += u64::from(refuses && readiness.contains(&Ok(())));
        }
        upgrade_all(&mut world);
        finish(&mut world);
        assert_eq!(world.histories(), BTreeSet::from([&world.applied[..]]));
    }
    // Some replicas must have been ready while others were refusing, in ten steps of a seed on average.
    assert!(steps_with_both > 10 * seeds(), "{steps_with_both}");
}

/// Lets the older processes send current reports from now on. A restart instead could lose the state of a majority.
fn upgrade_all(world: &mut World) {
    world.releases.clear();
    for member in Vec::<Member>::from_iter(world.processes.keys().copied()) {
        if OLDER.contains(&world.started[&member]) {
            world.started.insert(member, Release::V0_7);
        }
    }
    for node in 0..world.nodes() as u32 {
        // A group with a charter leaves out a replica of 0.7.0.
        if world.hosts.directories == Directories::All {
            world.end(node);
        }
        if world.processes.keys().all(|member| member.node != node) {
            world.start(node);
        }
    }
    world.form_rings(vec![1; world.nodes()]);
}

fn remarks(world: &World, node: u32) -> Vec<Remark> {
    world.processes[&world.on(node)].protocol.remarks()
}

#[test]
fn the_protection_begins_when_the_last_node_is_upgraded_and_the_status_says_so_until_then() {
    let mut world = group(&[Release::V0_7; 3], Directories::All);
    for node in 0..2 {
        restart_as(&mut world, node, Release::Current);
        assert!(world.update(2));
        assert_eq!(remarks(&world, 0), [Remark::Unprotected { nodes: (node + 1..3).collect() }]);
    }
    world.end(2);
    assert!(world.update(0));
    assert_eq!(remarks(&world, 0), [Remark::Unprotected { nodes: vec![2] }]);
    restart_as(&mut world, 2, Release::Current);
    assert_eq!((finish(&mut world).len(), remarks(&world, 0)), (16, Vec::new()));
}

#[test]
fn a_protected_group_leaves_out_a_replica_of_0_7_0_even_beside_a_stopped_member() {
    let mut world = group(&[Release::Current; 5], Directories::All);
    world.process(world.on(3)).is_stopped = true;
    restart_as(&mut world, 4, Release::V0_7);
    assert!(world.update(0));
    assert_eq!(remarks(&world, 0), [Remark::LeftOut(vec![world.on(4)])]);
    assert!(world.readiness()[4].is_err() && state(&world, 4).is_empty());
    restart_as(&mut world, 4, Release::Current);
    assert_eq!(finish(&mut world).len(), 8);
}

#[test]
fn a_foreign_directory_does_not_harm_a_group_during_its_upgrade() {
    let mut world = group(&[Release::V0_7, Release::Current, Release::Current], Directories::All);
    world.put_foreign_directory(2, 1);
    assert!(world.update(0));
    assert_eq!(world.refusals.len(), 1);
    world.hosts.disks.remove(&2);
    world.start(2);
    assert_eq!(finish(&mut world).len(), 8);
}
