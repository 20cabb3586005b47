//! The replication protocol on a simulated group with partitions, gaps, crashes, backpressure and failing snapshots.
//!
//! The module is compiled here, outside its crate, which also proves that it needs only the public interface.

#[allow(dead_code, unused_imports)]
#[path = "../src/replica/mod.rs"]
mod replica;

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::time::{Duration, Instant};

use evensong_client::{Change, Daemon, Error, Event, Group, Map, Member, Quorum, Result, Watch, MAX_MESSAGE_SIZE};
use evensong_lab::dice::Dice;
use replica::log::Position;
use replica::protocol::{Current, Outcome, Protocol};
use replica::transfer::Reception;
use replica::view::{Epoch, Rank, Report, View};

thread_local!(static TRANSFERS_FAIL: Cell<bool> = const { Cell::new(false) });

/// The updates so far.
struct History(Vec<u8>);

impl replica::State for History {
    type Output = usize;

    fn apply(&mut self, update: &[u8]) -> usize {
        self.0.extend_from_slice(update);
        self.0.len()
    }

    fn snapshot(&self) -> io::Result<Vec<u8>> {
        (!TRANSFERS_FAIL.get()).then(|| self.0.clone()).ok_or(io::ErrorKind::Other.into())
    }

    fn restore(snapshot: Vec<u8>) -> io::Result<History> {
        (!TRANSFERS_FAIL.get()).then_some(History(snapshot)).ok_or(io::ErrorKind::Other.into())
    }
}

#[derive(Clone)]
enum Delivery {
    Message(Member, Vec<u8>),
    Left(Member),
    Members(Vec<Member>),
    Ring(u64),
}

enum Call {
    Update(u32),
    /// With the length of the history that has succeeded before.
    Read(usize),
}

struct Process {
    protocol: Protocol<Call>,
    current: Current<History>,
    events: VecDeque<Delivery>,
    sent: VecDeque<Vec<u8>>,
    has_recovered: bool,
}

struct World {
    dice: Dice,
    now: Instant,
    /// Each node's ring.
    rings: Vec<u64>,
    processes: BTreeMap<Member, Process>,
    counter: u32,
    applied: Vec<u8>,
    succeeded: usize,
    refused: BTreeSet<u32>,
    unknown: usize,
    open_calls: BTreeMap<Member, usize>,
}

impl World {
    fn new(seed: u64, nodes: usize) -> World {
        let mut world = World {
            dice: Dice(seed),
            now: Instant::now(),
            rings: vec![4; nodes],
            processes: BTreeMap::new(),
            counter: 0,
            applied: Vec::new(),
            succeeded: 0,
            refused: BTreeSet::new(),
            unknown: 0,
            open_calls: BTreeMap::new(),
        };
        (0..nodes).for_each(|node| world.start(node as u32));
        world
    }

    fn ring(&self, member: Member) -> u64 {
        self.rings[member.node as usize]
    }

    fn members(&self, ring: u64) -> Vec<Member> {
        self.processes.keys().copied().filter(|member| self.ring(*member) == ring).collect()
    }

    fn any(&mut self) -> Member {
        *self.dice.of(&Vec::from_iter(self.processes.keys().copied()))
    }

    fn process(&mut self, member: Member) -> &mut Process {
        self.processes.get_mut(&member).expect("a process")
    }

    fn deliver(&mut self, members: &[Member], delivery: &Delivery) {
        members.iter().for_each(|member| self.process(*member).events.push_back(delivery.clone()));
    }

    fn announce(&mut self, ring: u64) {
        self.deliver(&self.members(ring), &Delivery::Members(self.members(ring)));
    }

    fn start(&mut self, node: u32) {
        self.counter += 1;
        let member = Member { node, pid: self.counter };
        let (protocol, state) = (Protocol::new(member, u64::from(self.counter) << 32), History(Vec::new()));
        let (events, sent, current) = (VecDeque::new(), VecDeque::new(), Current { state, restores: 0 });
        self.processes.insert(member, Process { protocol, current, events, sent, has_recovered: false });
        self.announce(self.ring(member));
        self.deliver(&[member], &Delivery::Ring(self.ring(member)));
    }

    /// Ends a process, unless half of the nodes would then have lost their state.
    fn crash(&mut self, member: Member) -> bool {
        let others = self.processes.iter().filter(|(other, process)| **other != member && process.has_recovered);
        let is_allowed = 2 * BTreeSet::from_iter(others.map(|(other, _)| other.node)).len() > self.rings.len();
        is_allowed && self.processes.remove(&member).is_some()
    }

    fn order(&mut self, sender: Member) {
        if let Some(message) = self.process(sender).sent.pop_front() {
            self.deliver(&self.members(self.ring(sender)), &Delivery::Message(sender, message));
        }
    }

    /// Breaks all rings. Nodes that stay together get the same last events: after a gap, only their own.
    fn repartition(&mut self, parts: usize) {
        let mut last = Vec::new();
        for _ in 0..self.dice.below(12) {
            let sender = self.any();
            match self.dice.below(12) == 0 && self.crash(sender) {
                true => last.push((sender, Delivery::Left(sender))),
                false => {
                    last.extend(self.process(sender).sent.pop_front().map(|it| (sender, Delivery::Message(sender, it))))
                }
            }
        }
        let base = self.rings.iter().max().expect("nodes") + 4;
        let next = Vec::from_iter(self.rings.iter().map(|_| base + self.dice.below(parts) as u64));
        for (old, new) in BTreeSet::from_iter(self.rings.iter().copied().zip(next.iter().copied())) {
            let stays = |member: &Member| next[member.node as usize] == new;
            let together = Vec::from_iter(self.members(old).into_iter().filter(stays));
            let mut has_gap = false;
            for (sender, delivery) in Vec::from_iter(last.iter().filter(|(sender, _)| self.ring(*sender) == old)) {
                has_gap |= !stays(sender) && self.dice.below(2) == 0;
                if stays(sender) || !has_gap {
                    self.deliver(&together, delivery);
                }
            }
        }
        self.rings = next;
        for ring in BTreeSet::from_iter(self.rings.clone()) {
            self.announce(ring);
            self.deliver(&self.members(ring), &Delivery::Ring(ring));
        }
    }

    fn call(&mut self, member: Member) {
        self.counter += 1;
        let (update, call) = match self.dice.below(5) {
            0 => (None, Call::Read(self.succeeded)),
            _ => (Some(self.counter.to_le_bytes().to_vec()), Call::Update(self.counter)),
        };
        let deadline = self.now.checked_add(Duration::from_secs(5)).filter(|_| self.dice.below(4) == 0);
        *self.open_calls.entry(member).or_default() += 1;
        self.process(member).protocol.submit(update, deadline, call);
    }

    /// Lets a process take some events, and send at most `space` messages.
    fn run(&mut self, member: Member, events: usize, mut space: usize) {
        let (now, nodes) = (self.now, self.rings.len() as u64);
        let Process { protocol, current, events: queue, sent, has_recovered } = self.process(member);
        for delivery in queue.drain(..events.min(queue.len())) {
            let handled = match delivery {
                Delivery::Message(sender, bytes) => protocol.on_message(sender, &bytes, now),
                Delivery::Left(left) => protocol.on_change(|cluster| cluster.members.retain(|member| *member != left)),
                Delivery::Members(members) => protocol.on_change(|cluster| cluster.members = members),
                Delivery::Ring(ring) => protocol.on_change(|cluster| (cluster.ring, cluster.nodes) = (ring, nodes)),
            };
            assert_eq!(handled, Ok(()));
        }
        let mut ended = Vec::new();
        protocol.advance(current, now, |call, outcome| ended.push((call.caller, outcome)));
        let send = |frame: &[u8]| {
            Ok(space.checked_sub(1).map(|left| (space = left, sent.push_back(frame.to_vec()))).is_some())
        };
        protocol.flush(now, send).expect("sending does not fail");
        protocol.expire(now);
        ended.extend(protocol.take_failed().into_iter().map(|(call, error)| (call.caller, Outcome::Failed(error))));
        *has_recovered |= protocol.readiness().is_ok();
        let history = current.state.0.clone();
        self.check(member, &history, ended);
    }

    fn check(&mut self, member: Member, history: &[u8], ended: Vec<(Call, Outcome<usize>)>) {
        assert!(history.starts_with(&self.applied) || self.applied.starts_with(history), "the replicas diverge");
        self.applied.extend(history.get(self.applied.len()..).unwrap_or_default());
        *self.open_calls.entry(member).or_default() -= ended.len();
        for ended in ended {
            match ended {
                (Call::Update(value), Outcome::Applied(len)) => {
                    assert!(history[..len].ends_with(&value.to_le_bytes()));
                    self.succeeded = self.succeeded.max(len);
                }
                (Call::Update(_), Outcome::Failed(Error::UnknownOutcome)) => self.unknown += 1,
                (Call::Update(value), Outcome::Failed(_)) => _ = self.refused.insert(value),
                (Call::Read(before), Outcome::Passed(_)) => assert!(history.len() >= before, "a stale read"),
                (Call::Read(_), Outcome::Failed(error)) => assert_ne!(error, Error::UnknownOutcome),
                _ => panic!("the outcome of another call"),
            }
        }
    }

    fn settle(&mut self) {
        TRANSFERS_FAIL.set(false);
        self.now += Duration::from_secs(100);
        for member in Vec::from_iter(self.processes.keys().copied()).repeat(12) {
            self.run(member, usize::MAX, usize::MAX);
            (0..self.process(member).sent.len()).for_each(|_| self.order(member));
        }
    }

    fn step(&mut self) {
        let member = self.any();
        self.now += Duration::from_millis(20);
        match self.dice.below(400) {
            0..=3 => self.repartition(1),
            4..=6 => self.repartition(2),
            7 => self.repartition(3),
            8 | 9 if self.crash(member) => self.announce(self.ring(member)),
            10..=12 if self.processes.len() <= self.rings.len() => {
                let node = self.dice.below(self.rings.len());
                self.start(node as u32);
            }
            13 => {
                let (nodes, protocol) = (self.rings.len() as u64, &mut self.process(member).protocol);
                // A reload, which starts a view.
                if protocol.readiness().is_ok() {
                    protocol.set_nodes(nodes + 1);
                    protocol.set_nodes(nodes);
                }
            }
            14..=22 => TRANSFERS_FAIL.set(self.dice.below(8) == 0),
            23..=80 => self.call(member),
            81..=250 => self.order(member),
            _ => {
                let (events, space) = (self.dice.below(12), self.dice.below(5));
                self.run(member, events, space);
            }
        }
    }

    fn histories(&self) -> BTreeSet<&[u8]> {
        self.processes.values().map(|process| &process.current.state.0[..]).collect()
    }

    fn readiness(&self) -> Vec<Result<()>> {
        self.processes.values().map(|process| process.protocol.readiness()).collect()
    }

    fn update(&mut self) {
        let member = *self.processes.keys().next().expect("a process");
        (0..8).for_each(|_| self.call(member));
        self.settle();
    }

    /// Moves the nodes to these new rings, with nothing in flight.
    fn split(&mut self, rings: &[u64]) {
        self.rings = rings.to_vec();
        for ring in BTreeSet::from_iter(self.rings.clone()) {
            self.announce(ring);
            self.deliver(&self.members(ring), &Delivery::Ring(ring));
        }
        self.settle();
    }

    fn restart(&mut self, node: u32) {
        self.processes.retain(|member, _| member.node != node);
        self.announce(self.rings[node as usize]);
        self.start(node);
    }
}

#[test]
fn no_fault_loses_repeats_or_reorders_an_update() {
    let seeds = std::env::var("EVENSONG_REPLICA_SEEDS").map_or(400, |count| count.parse().expect("a number"));
    let (mut updates, mut unknown, mut refused) = (0, 0, 0);
    for seed in 1..=seeds {
        println!("seed {seed}");
        let mut world = World::new(seed, 2 + seed as usize % 4);
        world.settle();
        (0..2000).for_each(|_| world.step());
        world.repartition(1);
        world.settle();
        assert!(world.readiness().iter().all(Result::is_ok), "{:?}", world.readiness());
        assert_eq!(world.histories(), BTreeSet::from([&world.applied[..]]));
        assert!(world.processes.keys().all(|member| world.open_calls[member] == 0), "a call has no result");
        let values = BTreeSet::from_iter(world.applied.as_chunks().0.iter().map(|bytes| u32::from_le_bytes(*bytes)));
        assert!(4 * values.len() == world.applied.len() && values.is_disjoint(&world.refused));
        (updates, unknown, refused) = (updates + values.len(), unknown + world.unknown, refused + world.refused.len());
    }
    assert!([updates, unknown, refused].iter().all(|count| *count > seeds as usize), "{updates} {unknown} {refused}");
}

#[test]
fn a_majority_waits_for_the_only_node_that_has_the_latest_updates() {
    let mut world = World::new(1, 3);
    world.settle();
    world.split(&[8, 8, 9]);
    world.update();
    world.split(&[12, 13, 14]);
    world.restart(1);
    world.split(&[16, 17, 17]);
    assert_eq!(world.readiness(), [const { Err(Error::NoQuorum) }; 3]);
    world.split(&[20; 3]);
    assert!(!world.applied.is_empty() && world.histories() == BTreeSet::from([&world.applied[..]]));
}

#[test]
fn one_survivor_restores_the_others_unless_they_have_gone_on_without_it() {
    for (rings, survives) in [([8, 8, 8], true), ([8, 9, 9], false)] {
        let mut world = World::new(1, 3);
        world.update();
        assert!(!world.applied.is_empty());
        world.split(&[5, 6, 7]);
        [1, 2].into_iter().for_each(|node| world.restart(node));
        world.split(&rings);
        world.split(&[12; 3]);
        assert_eq!(world.histories(), BTreeSet::from([if survives { &world.applied[..] } else { &[] }]));
    }
}

#[test]
fn malformed_messages_are_ignored() {
    let mut world = World::new(1, 3);
    world.update();
    let (before, sender) = (world.applied.len(), world.any());
    for bytes in [&[][..], &[1], &[2, 2, 0, 0, 0, 0, 0, 0, 0, 0], &[1, 2, 0], &[1, 4], &[1, 1, 9], &[1, 99]] {
        world.process(sender).sent.push_back(bytes.to_vec());
    }
    world.update();
    assert!(world.applied.len() > before && world.histories().len() == 1);
}

#[test]
fn entries_after_a_gap_do_not_outrank_a_committed_update() {
    let mut world = World::new(1, 3);
    world.settle();
    let [first, second, third] = Vec::from_iter(world.processes.keys().copied())[..] else { panic!("three") };
    let submit = |world: &mut World, member, value: u32| {
        *world.open_calls.entry(member).or_default() += 1;
        world.process(member).protocol.submit(Some(value.to_le_bytes().to_vec()), None, Call::Update(value));
        world.run(member, usize::MAX, usize::MAX);
    };
    let order = |world: &mut World, sender, members: &[Member]| {
        for message in std::mem::take(&mut world.process(sender).sent) {
            world.deliver(members, &Delivery::Message(sender, message));
        }
        members.iter().for_each(|member| world.run(*member, usize::MAX, usize::MAX));
    };
    (1..=3).for_each(|value| submit(&mut world, second, value));
    submit(&mut world, third, 4);
    order(&mut world, third, &[first, second, third]);
    // The second misses this update, and then gets its own three and its acknowledgement of the one before.
    submit(&mut world, third, 5);
    [third, first].repeat(3).into_iter().for_each(|sender| order(&mut world, sender, &[first, third]));
    order(&mut world, second, &[second]);
    assert_eq!(world.succeeded, 8);
    world.split(&[8, 8, 9]);
    assert!(world.process(second).current.state.0.starts_with(&[4, 0, 0, 0, 5, 0, 0, 0]));
}

fn rank(ring: u64, index: u64) -> Rank {
    Rank { epoch: Epoch { ring, count: ring.min(1) }, position: Position { index, digest: 0 } }
}

#[test]
fn a_node_holds_only_what_all_its_replicas_hold() {
    let members = [(1, 1), (2, 1), (2, 2)].map(|(node, pid)| Member { node, pid });
    let report = Report { rank: rank(4, 0), witnessed: None, nodes: 3 };
    let mut view = View::form(&members.map(|member| (member, report)).into(), 8).expect("a majority");
    let committed = [(0, 5), (1, 5), (2, 3)].map(|(at, index)| {
        view.on_ack(members[at], index);
        view.committed
    });
    assert_eq!(committed, [None, None, Some(3)]);
}

#[test]
fn a_replica_without_state_vouches_only_for_a_log_as_late_as_its_last_view() {
    let forms = [None, Some(rank(4, 7)), Some(rank(4, 8)), Some(rank(8, 0))].map(|witnessed| {
        let reports = [(1, rank(4, 7), None), (2, rank(0, 0), witnessed)];
        let reports =
            reports.map(|(node, rank, witnessed)| (Member { node, pid: 1 }, Report { rank, witnessed, nodes: 3 }));
        View::form(&reports.into(), 12).is_some()
    });
    assert_eq!(forms, [false, true, false, false]);
}

#[test]
fn a_request_during_a_transfer_whose_start_was_missed_is_repeated() {
    let now = Instant::now();
    let mut reception = Reception::new(rank(0, 0).position, now);
    reception.mark_requested();
    let asks = [2, 4].map(|offset| {
        reception.on_chunk(6, offset, &[0; 2], now);
        reception.must_request(now)
    });
    assert_eq!(asks, [false, true]);
}

#[test]
fn updates_that_time_out_do_not_fill_the_log() {
    let mut world = World::new(1, 2);
    world.settle();
    let (member, mut sent) = (*world.processes.keys().next().expect("a process"), 0);
    for value in 0..100 {
        *world.open_calls.entry(member).or_default() += 1;
        let deadline = Some(world.now);
        world.process(member).protocol.submit(Some(vec![0; 1 << 20]), deadline, Call::Update(value));
        // The other replica does not run, so nothing is committed.
        world.run(member, usize::MAX, usize::MAX);
        for message in std::mem::take(&mut world.process(member).sent) {
            sent += message.len() >> 20;
            world.deliver(&[member], &Delivery::Message(member, message));
        }
    }
    assert_eq!((sent, world.unknown, world.refused.len()), (64, 64, 36));
}
