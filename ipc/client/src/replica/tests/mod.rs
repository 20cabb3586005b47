//! The replication protocol on a simulated group.

mod backups;
mod carelessness;
mod changes;
mod checks;
mod datagrams;
mod directories;
mod disk;
mod donors;
mod files;
mod history;
mod hosts;
mod housekeeping;
mod leases;
mod lineages;
mod losses;
mod mistakes;
mod notes;
mod older;
mod operations;
mod operator;
mod recoveries;
mod rivals;
mod starts;
mod trace;
mod world;

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use self::history::{Callback, SNAPSHOTS};
use self::world::{Delivery, World};
use super::model::log::Log;
use super::model::nodes::NodeSet;
use super::model::report::{Account, Rank, Report, Reports};
use super::model::wire::{Chunk, Need};
use super::protocol::{Cluster, Tally, View};
use super::public::{Epoch, Position, Version};
use super::transfer::Reception;
use crate::{Error, Loss, Member, Result, Wait};

fn seeds() -> u64 {
    std::env::var("EVENSONG_REPLICA_SEEDS").map_or(300, |count| count.parse().expect("a number"))
}

/// The seeds of a test, from `EVENSONG_SEED` on.
fn seed_range() -> std::ops::Range<u64> {
    let first = evensong_lab::dice::seed(1);
    first..first + seeds()
}

/// Injects random faults, and heals the partitions.
fn play(seed: u64, allows_loss: bool) -> World {
    println!("seed {seed}");
    let mut world = World::new(seed, 2 + seed as usize % 4);
    world.allows_loss = allows_loss;
    for _ in 0..2000 {
        world.step();
    }
    // One process is stopped during the last change of the ring, and all others run.
    let sleeper = world.any();
    for (member, process) in world.processes.iter_mut() {
        process.is_stopped = *member == sleeper;
    }
    world.repartition(1);
    world.settle();
    world
}

/// Lets the stopped processes continue, and checks that all agree. Returns the values of the applied updates.
fn finish(world: &mut World) -> BTreeSet<u32> {
    for process in world.processes.values_mut() {
        process.is_stopped = false;
    }
    world.settle();
    assert!(world.readiness().iter().all(Result::is_ok), "{:?}", world.readiness());
    assert!(world.processes.keys().all(|member| world.open_calls[member] == 0), "a call has no result");
    let [history] = Vec::from_iter(world.histories())[..] else { panic!("the replicas differ") };
    for member in world.processes.keys() {
        world.check_survival(*member, world.succeeded.len());
    }
    let values = BTreeSet::from_iter(history.as_chunks().0.iter().map(|bytes| u32::from_le_bytes(*bytes)));
    // Each update has 4 bytes and a unique value. None may be applied twice, or after its call was refused.
    assert!(4 * values.len() == history.len() && values.is_disjoint(&world.refused));
    values
}

#[test]
fn no_fault_of_a_minority_loses_repeats_or_reorders_an_update_or_stops_the_rest() {
    let mut updates = 0;
    let mut unknown = 0;
    let mut refused = 0;
    let mut beside_stopped = 0;
    let mut notes = 0;
    for seed in seed_range() {
        let mut world = play(seed, false);
        let stopped =
            BTreeSet::from_iter(world.processes.iter().filter(|(_, it)| it.is_stopped).map(|(it, _)| it.node));
        let healthy = world.processes.iter().filter(|(member, it)| it.has_recovered && !stopped.contains(&member.node));
        let healthy = BTreeSet::from_iter(healthy.map(|(member, _)| member.node));
        if 2 * healthy.len() > world.nodes() {
            assert!(healthy.first().is_some_and(|node| world.update(*node)), "{:?}", world.readiness());
            beside_stopped += usize::from(!stopped.is_empty());
        }
        updates += finish(&mut world).len();
        assert_eq!(world.histories(), BTreeSet::from([&world.applied[..]]));
        unknown += world.unknown;
        notes += world.datagrams.sent.len();
        refused += world.refused.len();
    }
    // Each case must have occurred more than once per seed on average. For `beside_stopped`, which counts the seeds in
    // which updates succeeded while a process was stopped, more than one seed in five is enough.
    let counts = [updates, unknown, refused, notes, 5 * beside_stopped];
    assert!(counts.iter().all(|count| *count > seeds() as usize), "{counts:?}");
}

#[test]
fn after_any_restart_or_panic_an_update_survives_or_the_application_is_told() {
    let mut counts = [0; 3];
    let mut panics = BTreeSet::new();
    for seed in seed_range() {
        let mut world = play(seed, true);
        let vacant = (0..world.nodes() as u32).filter(|node| world.processes.keys().all(|it| it.node != *node));
        for node in Vec::from_iter(vacant) {
            world.start(node);
        }
        finish(&mut world);
        panics.append(&mut world.panics);
        for (_, loss) in &world.losses {
            counts[match loss {
                Loss::StartsEmpty { .. } => 0,
                Loss::Restarts { .. } => 1,
                Loss::Discards { .. } | Loss::Recovered { .. } => 2,
            }] += 1;
        }
    }
    // Each kind of loss must have occurred more than once per 30 seeds.
    assert!(counts.iter().all(|count| 30 * count > seeds()), "{counts:?}");
    assert_eq!(panics, Callback::ALL.into());
}

#[test]
fn a_majority_waits_for_the_only_node_that_has_the_latest_updates() {
    let mut world = World::new(1, 3);
    world.split(&[1, 1, 2]);
    assert!(world.update(0));
    world.split(&[1, 2, 3]);
    world.restart(1);
    world.split(&[1, 2, 2]);
    let waits = [Wait::MoreReplicas { present: 1, nodes: 3 }, Wait::AbsentNodes(vec![0]), Wait::AbsentNodes(vec![0])];
    assert_eq!(world.readiness(), waits.map(|wait| Err(Error::Unavailable(wait))));
    world.split(&[1; 3]);
    assert_eq!(world.histories(), BTreeSet::from([&world.applied[..]]));
}

#[test]
fn donors_whose_snapshots_outlast_a_change_of_the_group_do_not_abort_each_other_for_ever() {
    for (nodes, seconds) in [(3, 2), (3, 30), (5, 7), (3, 100)] {
        let mut world = World::new(1, nodes);
        world.restart(nodes as u32 - 1);
        let start = world.now;
        let mut busy_until = BTreeMap::new();
        for tick in 0.. {
            for member in Vec::from_iter(world.processes.keys().copied()).repeat(4) {
                if busy_until.get(&member).is_none_or(|until| *until <= world.now) {
                    for _ in 0..world.process(member).sent.len() {
                        world.order(member);
                    }
                    let before = SNAPSHOTS.get();
                    world.run(member, usize::MAX, usize::MAX);
                    busy_until
                        .insert(member, world.now + Duration::from_secs(seconds) * (SNAPSHOTS.get() - before) as u32);
                }
            }
            if tick == 2 {
                world.form_rings(vec![1; nodes]);
            } else if tick > 2 && world.readiness().iter().all(Result::is_ok) {
                break;
            }
            // The replicas must become ready within the time of 20 snapshots.
            assert!(world.now - start < Duration::from_secs(20 * seconds), "{nodes} nodes, snapshots of {seconds} s");
            world.now += Duration::from_millis(250);
        }
    }
}

#[test]
fn malformed_messages_are_ignored() {
    let mut world = World::new(1, 3);
    let sender = world.any();
    for bytes in [&[][..], &[1], &[3, 2, 0, 0, 0, 0, 0, 0, 0, 0], &[1, 2, 0], &[1, 4], &[1, 1, 9], &[1, 99]] {
        world.process(sender).sent.push_back(bytes.to_vec());
    }
    assert!(world.update(0) && world.histories().len() == 1);
}

#[test]
fn entries_after_a_gap_do_not_outrank_a_committed_update() {
    let mut world = World::vacant(1, 3, hosts::Directories::None);
    world.datagrams.older_daemons.insert(0);
    world.start_for_the_first_time();
    let [first, second, third] = [0, 1, 2].map(|node| world.on(node));
    let submit = |world: &mut World, member, value: u32| {
        world.submit(member, value.to_le_bytes().to_vec(), value, None);
        world.run(member, usize::MAX, usize::MAX);
    };
    let order = |world: &mut World, sender, members: &[Member]| {
        for message in std::mem::take(&mut world.process(sender).sent) {
            world.deliver(members, &Delivery::Message(sender, message));
        }
        for member in members {
            world.run(*member, usize::MAX, usize::MAX);
        }
    };
    for value in 1..=3 {
        submit(&mut world, second, value);
    }
    submit(&mut world, third, 4);
    order(&mut world, third, &[first, second, third]);
    // The second replica misses update 5. It then receives its own three updates, and its own acknowledgement of update
    // 4.
    submit(&mut world, third, 5);
    for sender in [third, first].repeat(3) {
        order(&mut world, sender, &[first, third]);
    }
    order(&mut world, second, &[second]);
    assert_eq!(world.succeeded.len(), 2);
    world.split(&[1, 1, 2]);
    assert!(world.process(second).current.state.bytes.starts_with(&[4, 0, 0, 0, 5, 0, 0, 0]));
}

/// The rank of a log with `index` entries, from a view on the ring with this sequence number. With 0 for `ring`, it is
/// the rank of a replica that has only its initial state.
fn rank(ring: u64, index: u64) -> Rank {
    Rank { epoch: Epoch { ring, count: ring.min(1) }, position: Position { index, digest: 1 } }
}

/// The report of a replica in memory, whose log was written by the nodes 1 to 3.
fn report(rank: Rank, witnessed: Option<Rank>) -> Report {
    let listed = BTreeSet::from([1, 2, 3]);
    Report {
        rank,
        witnessed,
        nodes: 3,
        incarnation: 1,
        started: 0,
        waits_for_all: false,
        last_epoch: rank.epoch,
        last_history: 0,
        version: Version::at(rank.position),
        log_sets: [NodeSet::new(3, listed.clone())].into(),
        listed,
        has_directory: false,
        waived: None,
        account: None,
    }
}

/// Forms a view of three nodes from the rank and the witnessed rank of each member.
fn form(reports: &[(Member, Rank, Option<Rank>)]) -> Option<View> {
    let report = |&(member, rank, witnessed)| (member, report(rank, witnessed));
    let reports = Reports::from_iter(reports.iter().map(report));
    View::form(&reports, &Cluster { members: reports.keys().copied().collect(), ring: 12, ..Cluster::default() }).ok()
}

#[test]
fn a_node_counts_with_the_lowest_acknowledgement_of_its_replicas() {
    let members = [(1, 1), (2, 1), (2, 2)].map(|(node, pid)| Member { node, pid });
    let view = form(&members.map(|member| (member, rank(4, 0), None))).expect("a majority");
    let mut tally = Tally::new(&view);
    let committed = [(0, 5), (1, 5), (2, 3)].map(|(at, index)| {
        tally.on_ack(members[at], index);
        tally.committed()
    });
    assert_eq!(committed, [None, None, Some(3)]);
}

/// A view of three nodes forms only if two vouch for its log. A node vouches if the log is certain to have every
/// committed entry that the node has acknowledged. Here the first node has the log, up to index 7. The second has no
/// state, so it vouches only if it has witnessed a view, and that view began no later than the end of this log.
#[test]
fn a_replica_without_state_vouches_only_for_a_log_as_late_as_its_last_view() {
    let [first, second] = [1, 2].map(|node| Member { node, pid: 1 });
    let forms = [None, Some(rank(4, 7)), Some(rank(4, 8)), Some(rank(8, 0))]
        .map(|witnessed| form(&[(first, rank(4, 7), None), (second, rank(0, 0), witnessed)]).is_some());
    assert_eq!(forms, [false, true, false, false]);
}

#[test]
fn a_state_that_came_through_release_0_3_0_outranks_a_stale_replica_and_no_loss_is_reported() {
    // Builds the report of a replica that took over a 0.3.0 state at index `from`, entered a view with this history and
    // ring, and then applied `updates` updates.
    let report = |from: u64, history: u64, ring: u64, updates: u64| {
        let mut version = Version::at(rank(0, from).position);
        let epoch = Epoch { ring, count: 1 };
        version.position = version.position.after(history);
        version.enter(history, epoch);
        for id in 0..updates {
            version.position = version.position.after(id);
            version.mark_written();
        }
        let rank = Rank { epoch, position: version.position };
        Report { last_history: history, version, ..report(rank, None) }
    };
    for updates in [0, 1] {
        let [first, second] = [1, 2].map(|node| Member { node, pid: 1 });
        let stale = report(5, 100, 8, 2);
        let reports = Reports::from([(first, stale.clone()), (second, report(20, 200, 16, updates))]);
        let cluster = Cluster { members: vec![first, second], ring: 20, ..Cluster::default() };
        let view = View::form(&reports, &cluster).expect("a majority");
        assert_eq!((view.donor(), view.loss_of(first, &stale.version)), (second, None));
    }
}

/// No member has the position of a withdrawn log, so nobody could send it.
#[test]
fn a_view_continues_an_initial_state_rather_than_a_withdrawn_log() {
    let [first, second] = [1, 2].map(|node| Member { node, pid: 1 });
    let mut withdrawn = report(rank(4, 7), None);
    withdrawn.withdraw_log();
    let reports = Reports::from([(first, withdrawn), (second, report(rank(0, 0), None))]);
    let cluster = Cluster { members: vec![first, second], ring: 20, ..Cluster::default() };
    assert_eq!(View::form(&reports, &cluster).expect("a majority").donor(), second);
}

#[test]
fn a_request_during_a_transfer_whose_start_was_missed_is_repeated() {
    let now = Instant::now();
    let [donor, other] = [1, 2].map(|node| Member { node, pid: 1 });
    let view = form(&[(donor, rank(4, 7), None), (other, rank(4, 0), None)]).expect("a majority");
    let mut reception =
        Reception::new(view.donor(), Need::Snapshot, 0, Log::new(Version::at(view.base().position)), now);
    reception.mark_requested();
    reception.on_own_request(now);
    let asks = [2, 4].map(|offset| {
        reception.on_chunk(donor, Need::Snapshot, Chunk { total: 6, offset, data: &[0; 2] }, None, now);
        reception.due_request(now).is_some()
    });
    assert_eq!(asks, [false, true]);
}

#[test]
fn updates_that_time_out_do_not_fill_the_log() {
    let mut world = World::new(1, 2);
    let member = world.on(0);
    let mut sent = 0;
    for value in 0..100 {
        world.submit(member, vec![0; 1 << 20], value, Some(world.now));
        // The other replica does not run, so nothing is committed.
        world.run(member, usize::MAX, usize::MAX);
        for message in std::mem::take(&mut world.process(member).sent) {
            sent += message.len() >> 20;
            world.deliver(&[member], &Delivery::Message(member, message));
        }
    }
    // The replica stops sending at 64 MiB of uncommitted updates. Those 64 time out with an unknown outcome, and the
    // other 36 fail without being sent.
    assert_eq!((sent, world.unknown, world.refused.len()), (64, 64, 36));
}

/// Three of five nodes have uncommitted updates of three views, and a fourth has the log of a later one.
#[test]
fn different_uncommitted_updates_on_a_majority_of_the_nodes_are_no_branch() {
    let listed = BTreeSet::from_iter(1..=5);
    let with_update = |from: &Version, ring: u64| {
        let mut version = from.clone();
        version.position = version.position.after(ring);
        version.enter(100, rank(ring, 0).epoch);
        version.position = version.position.after(ring);
        version.mark_written();
        version
    };
    let applied = with_update(&Version::at(Position::default()), 4);
    let report_of = |node: u32| {
        let version = with_update(&applied, u64::from(4 + 4 * node));
        let account = Account {
            applied: applied.clone(),
            charter: None,
            register: None,
            is_bystander: false,
            has_copies: false,
            last_restart: Some(7),
            program: 0,
        };
        let report = Report {
            nodes: 5,
            listed: listed.clone(),
            log_sets: [NodeSet::new(5, listed.clone())].into(),
            has_directory: true,
            last_history: 100,
            account: Some(account),
            version: version.clone(),
            ..report(Rank { epoch: version.epoch(), position: version.position }, None)
        };
        (Member { node, pid: 1 }, report)
    };
    let reports = Reports::from_iter((1..=4).map(report_of));
    let cluster = Cluster { members: reports.keys().copied().collect(), ring: 40, listed, ..Cluster::default() };
    let view = View::form(&reports, &cluster).expect("four of five nodes");
    assert_eq!((view.donor().node, view.history(), view.shared_loss()), (4, 100, None));
}
