//! A simulated group with partitions, gaps, crashes, stopped processes, backpressure, failing snapshots and panics.
//!
//! The simulation runs the real `Protocol` for each process. `checks` has what must hold after every step,
//! `operator` changes the cluster's nodes, `hosts` gives them directories, and `datagrams` carries the notes.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use evensong_lab::dice::Dice;

use super::checks::Success;
use super::datagrams::{Datagram, Datagrams};
use super::history::{Callback, History, PANICS_IN, TRANSFERS_FAIL};
use super::hosts::{Directories, DiskWork, Hosts};
use super::older::Release;
use super::operator::{Nodelist, Nodelists};
use super::trace;
use crate::replica::disk::Opened;
use crate::replica::model::current::{Current, Outcome};
use crate::replica::protocol::Protocol;
use crate::{Error, Found, Loss, Member, OnLoss, ReplicaOptions, Result, Stamp, Version};

#[derive(Clone)]
pub enum Delivery {
    Message(Member, Vec<u8>),
    Note(Member, Vec<u8>),
    Left(Member),
    Members(Vec<Member>),
    /// The sequence number of a ring, and how many nodes it has.
    Ring(u64, usize),
    /// The ring has ended.
    Transitional,
    Reload(Nodelist),
}

pub enum Call {
    /// An update, with the numbers of losses that were reported and of updates that had succeeded before its
    /// submission.
    Update { value: u32, losses: usize, successes: usize },
    /// A read, with the number of updates that had succeeded before its submission.
    Read(usize),
}

pub struct Process {
    pub protocol: Protocol<Call>,
    pub current: Current<History>,
    /// `None` without a directory.
    pub disk: Option<DiskWork>,
    events: VecDeque<Delivery>,
    pub sent: VecDeque<Vec<u8>>,
    /// The nodelist and the size of the ring, as far as the process has received them.
    listed: Nodelist,
    ring_size: usize,
    pub losses: mpsc::Receiver<Loss>,
    /// The updates that it has applied, and must not lose unless its application is told.
    pub held: Vec<u8>,
    /// Whether its application was told of a `Loss::Discards` since the replica was last ready.
    pub is_warned: bool,
    /// Whether a directory of the process has had `held`.
    pub has_logged: bool,
    /// Whether the replica has been ready at least once.
    pub has_recovered: bool,
    pub is_stopped: bool,
    /// Whether it runs beside its node's replica, without a directory.
    pub is_tool: bool,
    /// The callback that panics at its next call, provided that the process may crash then.
    pub panics_in: Option<Callback>,
}

impl Process {
    /// The size of the cluster and the ids of its nodes, as `Worker` passes them to the protocol.
    fn configuration(&self, hides_ids: bool) -> (u64, Nodelist) {
        let nodes = if self.ring_size == 0 { 0 } else { self.ring_size.max(self.listed.len()) };
        (nodes as u64, if hides_ids { Nodelist::new() } else { self.listed.clone() })
    }

    fn receive(&mut self, delivery: Delivery, hides_ids: bool, now: Instant) -> Result<()> {
        match delivery {
            Delivery::Message(sender, bytes) => self.protocol.on_message(sender, &bytes, now),
            Delivery::Left(left) => self.protocol.on_change(|cluster| cluster.members.retain(|member| *member != left)),
            Delivery::Members(members) => self.protocol.on_change(|cluster| cluster.members = members),
            Delivery::Ring(ring, size) => {
                self.ring_size = size;
                let (nodes, listed) = self.configuration(hides_ids);
                self.protocol.on_change(|cluster| {
                    cluster.ring = ring;
                    cluster.nodes = nodes;
                    cluster.listed = listed;
                    cluster.is_transitional = false;
                })
            }
            Delivery::Transitional => self.protocol.on_transitional(),
            Delivery::Note(sender, bytes) => {
                self.protocol.on_note(sender, &bytes);
                Ok(())
            }
            Delivery::Reload(listed) => {
                self.listed = listed;
                let (nodes, listed) = self.configuration(hides_ids);
                self.protocol.set_nodes(nodes, &listed);
                Ok(())
            }
        }
    }
}

pub struct World {
    pub dice: Dice,
    pub now: Instant,
    /// Whether updates may be lost: any process may crash, and daemons may lose their ring sequence numbers.
    pub allows_loss: bool,
    /// Whether replicas have reported a loss while other nodes could be a majority of another nodelist. Two histories
    /// can then go on side by side, and neither has the other's updates.
    pub has_rivals: bool,
    /// Whether an operator has made a mistake that the present replicas may be unable to recognize. A history can then
    /// fork, and only the replicas that have applied its lost branch can report that.
    pub may_fork: bool,
    /// The history that `start_for_the_first_time` has begun.
    pub first_history: Option<u64>,
    /// The nodes whose directories were refused, and the errors.
    pub refusals: Vec<(u32, String)>,
    pub nodelists: Nodelists,
    pub hosts: Hosts,
    pub datagrams: Datagrams,
    /// The initial states that count, for the next process on each node.
    pub initial_states: BTreeMap<u32, History>,
    /// The release of the next process on each node, unless that is the current one.
    pub releases: BTreeMap<u32, Release>,
    /// The program version of the next process on each node, unless that is 0.
    pub programs: BTreeMap<u32, u32>,
    /// The nodes on which the next processes run the group; empty for all.
    pub chosen: BTreeSet<u32>,
    /// The processes that have stopped because their programs were too old or had diverged.
    pub stops: Vec<(u32, Error)>,
    /// The lease of the processes that start from now on.
    pub lease: Option<Duration>,
    /// The `wait_for_all` option of the next process that resumes a saved state.
    waits_for_all: bool,
    /// The partition of each node.
    parts: Vec<u64>,
    /// The ring sequence number of each node.
    numbers: Vec<u64>,
    pub processes: BTreeMap<Member, Process>,
    /// The release of every process so far, because a message can outlive its sender.
    pub started: BTreeMap<Member, Release>,
    /// The state that the application on each node has saved.
    pub saved: BTreeMap<u32, (History, Version)>,
    /// The source of unique pids and update values.
    pub counter: u32,
    /// The longest sequence of updates that any replica has applied. It is kept current only while `allows_loss` is
    /// false.
    pub applied: Vec<u8>,
    /// The digest of the state at each stamp.
    pub digests: BTreeMap<Stamp, u64>,
    pub succeeded: Vec<Success>,
    pub losses: Vec<(Member, Loss)>,
    /// The values of the updates that have failed for certain.
    pub refused: BTreeSet<u32>,
    /// The number of updates with an unknown outcome.
    pub unknown: usize,
    /// The callbacks that have panicked.
    pub panics: BTreeSet<Callback>,
    pub open_calls: BTreeMap<Member, usize>,
}

impl World {
    pub fn new(seed: u64, nodes: usize) -> World {
        World::started(seed, nodes, Directories::None)
    }

    /// A world in which a replica on each node is ready.
    pub fn started(seed: u64, nodes: usize, directories: Directories) -> World {
        let mut world = World::vacant(seed, nodes, directories);
        world.start_for_the_first_time();
        world
    }

    pub fn start_for_the_first_time(&mut self) {
        for node in 0..self.nodes() {
            self.start(node as u32);
        }
        // The first start reports `Loss::StartsEmpty`, which is expected and not recorded.
        self.allows_loss = true;
        self.settle();
        self.allows_loss = false;
        self.losses.clear();
        self.first_history = self.processes.values().next().map(|process| process.current.version.history());
    }

    pub fn vacant(seed: u64, nodes: usize, directories: Directories) -> World {
        World {
            dice: Dice(seed),
            now: Instant::now(),
            allows_loss: false,
            has_rivals: false,
            may_fork: false,
            first_history: None,
            refusals: Vec::new(),
            nodelists: Nodelists::new(nodes),
            hosts: Hosts::new(directories),
            datagrams: Datagrams::new(seed),
            initial_states: BTreeMap::new(),
            releases: BTreeMap::new(),
            programs: BTreeMap::new(),
            chosen: BTreeSet::new(),
            stops: Vec::new(),
            lease: None,
            waits_for_all: false,
            parts: vec![4; nodes],
            numbers: vec![4; nodes],
            processes: BTreeMap::new(),
            started: BTreeMap::new(),
            saved: BTreeMap::new(),
            counter: 0,
            applied: Vec::new(),
            digests: BTreeMap::new(),
            succeeded: Vec::new(),
            losses: Vec::new(),
            refused: BTreeSet::new(),
            unknown: 0,
            panics: BTreeSet::new(),
            open_calls: BTreeMap::new(),
        }
    }

    /// The number of nodes, including those that were shut down.
    pub fn nodes(&self) -> usize {
        self.parts.len()
    }

    pub fn part(&self, member: Member) -> u64 {
        self.parts[member.node as usize]
    }

    fn members(&self, part: u64) -> Vec<Member> {
        self.processes.keys().copied().filter(|member| self.part(*member) == part).collect()
    }

    pub fn any(&mut self) -> Member {
        *self.dice.of(&Vec::from_iter(self.processes.keys().copied()))
    }

    /// The first process of a node.
    pub fn on(&self, node: u32) -> Member {
        self.processes.keys().copied().find(|member| member.node == node).expect("a process")
    }

    pub fn process(&mut self, member: Member) -> &mut Process {
        self.processes.get_mut(&member).expect("a process")
    }

    pub fn deliver(&mut self, members: &[Member], delivery: &Delivery) {
        for member in members {
            let mut delivery = delivery.clone();
            if let Delivery::Message(sender, bytes) = &mut delivery {
                let is_read = self.started[member].receive(self.started[sender], bytes);
                if !is_read {
                    continue;
                }
            }
            if self.is_unsent_promise(&delivery) {
                continue;
            }
            let promises = self.assumed_promises(*member, &delivery);
            let events = &mut self.process(*member).events;
            events.push_back(delivery);
            events.extend(promises);
        }
    }

    pub fn announce(&mut self, part: u64) {
        self.deliver(&self.members(part), &Delivery::Members(self.members(part)));
    }

    /// Whether two nodes are in the same partition.
    pub fn is_beside(&self, node: u32, other: u32) -> bool {
        self.parts[node as usize] == self.parts[other as usize]
    }

    fn ring(&self, node: u32) -> Delivery {
        let running = (0..self.nodes() as u32).filter(|other| self.nodelists.active(*other).is_some());
        Delivery::Ring(self.numbers[node as usize], running.filter(|other| self.is_beside(node, *other)).count())
    }

    /// Starts a process, from the state that its node has saved if there is one. Does nothing on a node that was shut
    /// down.
    pub fn start(&mut self, node: u32) {
        let Some(listed) = self.nodelists.active(node).cloned() else { return };
        // A directory has one replica.
        let is_taken = |(member, process): (&Member, &Process)| member.node == node && !process.is_tool;
        if self.hosts.directories != Directories::None && self.processes.iter().any(is_taken) {
            return;
        }
        let opened = self.open_directory(node);
        self.spawn(node, listed, opened);
    }

    /// Starts a further process on a node, which has no directory.
    pub fn start_tool(&mut self, node: u32) -> Option<Member> {
        let listed = self.nodelists.active(node).cloned()?;
        let member = self.spawn(node, listed, None);
        self.processes.get_mut(&member)?.is_tool = true;
        Some(member)
    }

    fn spawn(&mut self, node: u32, listed: Nodelist, opened: Option<Opened>) -> Member {
        self.counter += 1;
        let member = Member { node, pid: self.counter };
        let (loss_sender, losses) = mpsc::channel();
        let options = ReplicaOptions::new(move |loss| {
            loss_sender.send(loss.clone()).expect("the process has the receiver");
            Callback::OnLoss.may_panic();
            OnLoss::Continue
        });
        let (state, options) = match self.saved.get(&node).cloned() {
            Some((state, version)) => (state, options.resume(version).wait_for_all(self.waits_for_all)),
            None => match self.initial_states.remove(&node) {
                Some(state) => (state, options.initial_state_counts()),
                None => (History::default(), options),
            },
        };
        let options = if opened.is_some() { options.directory("simulated") } else { options };
        let program = self.programs.get(&node).copied().unwrap_or(0);
        let options =
            ReplicaOptions { lease: self.lease, ..options.program_version(program).nodes(self.chosen.clone()) };
        // The clocks of the nodes are far apart.
        let clock = (u64::from(self.counter) + 100 * u64::from(node)) << 32;
        let mut protocol = Protocol::new(member, u64::from(self.counter) << 32, clock, options);
        let mut current = protocol.wrap_state(state);
        let has_logged = opened.as_ref().is_some_and(|opened| opened.found == Found::Intact);
        let disk =
            match opened.map(|opened| DiskWork::recover(opened, &mut protocol, &mut current, self.now)).transpose() {
                Ok(disk) => disk,
                Err(error) => {
                    self.on_stop(member, error);
                    return member;
                }
            };
        let held = current.state.bytes.clone();
        let release = self.release_for(node);
        self.started.insert(member, release);
        if release == Release::Current && !self.datagrams.older_daemons.contains(&node) {
            protocol.enable_notes();
        }
        let process = Process {
            protocol,
            current,
            disk,
            events: VecDeque::new(),
            sent: VecDeque::new(),
            listed,
            ring_size: 0,
            losses,
            held,
            is_warned: false,
            has_logged,
            has_recovered: false,
            is_stopped: false,
            is_tool: false,
            panics_in: None,
        };
        self.processes.insert(member, process);
        self.open_calls.insert(member, 0);
        self.announce(self.part(member));
        self.deliver(&[member], &self.ring(node));
        member
    }

    /// The release of a process that starts. No earlier release opens a directory that the current one has migrated.
    fn release_for(&self, node: u32) -> Release {
        let wanted = self.releases.get(&node).copied().unwrap_or(Release::Current);
        let Some(disk) = self.hosts.disks.get(&node) else { return wanted };
        if wanted == Release::Current {
            disk.mark_migrated();
        }
        if disk.is_migrated() {
            return Release::Current;
        }
        wanted
    }

    /// Lets an application save its state, if the replica hands it out.
    pub fn save(&mut self, member: Member) {
        let Ok((state, version)) = self.processes[&member].current.intact() else { return };
        let saved = (state.clone(), version.to_string().parse().expect("a version"));
        self.check_version(member);
        if self.processes[&member].disk.is_none() {
            self.saved.insert(member.node, saved);
        }
    }

    /// Whether a majority of the nodes has another process that has been ready at least once. With `allows_loss`, it is
    /// enough that any other process remains, and so it is if all have directories.
    pub fn may_crash(&self, member: Member) -> bool {
        let others = self.processes.iter().filter(|(other, process)| **other != member && process.has_recovered);
        let keeps_guarantee = self.nodelists.is_majority(&others.map(|(other, _)| other.node).collect());
        let is_free = self.allows_loss || self.hosts.directories == Directories::All;
        keeps_guarantee || is_free && self.processes.keys().any(|other| other.node != member.node)
    }

    /// Ends a process if it may crash, and returns whether it has ended.
    fn crash(&mut self, member: Member) -> bool {
        self.may_crash(member) && self.processes.remove(&member).is_some()
    }

    pub fn end(&mut self, node: u32) {
        self.processes.retain(|member, _| member.node != node);
        self.announce(self.parts[node as usize]);
    }

    pub fn restart(&mut self, node: u32) {
        self.end(node);
        self.start(node);
    }

    /// Restarts these nodes without their daemons' state directories, so their ring sequence numbers start again. They
    /// form a ring of their own.
    pub fn wipe(&mut self, nodes: &[u32]) {
        let part = self.parts.iter().max().expect("nodes") + 1;
        for node in nodes {
            self.end(*node);
            self.parts[*node as usize] = part;
            self.numbers[*node as usize] = 4;
            self.start(*node);
        }
    }

    /// Delivers the oldest message that `sender` has in flight to all processes of its partition.
    pub fn order(&mut self, sender: Member) {
        if let Some(message) = self.process(sender).sent.pop_front() {
            self.deliver(&self.members(self.part(sender)), &Delivery::Message(sender, message));
        }
    }

    /// Breaks all rings, and moves the nodes at random to at most `count` partitions. Nodes that stay together receive
    /// the same last events of their old ring. They may miss an event whose sender moves to another partition. After
    /// such a gap, they receive only the events of senders that stay with them.
    pub fn repartition(&mut self, count: usize) {
        let mut last = Vec::new();
        for _ in 0..self.dice.below(12) {
            let sender = self.any();
            let has_crashed = if self.dice.below(12) == 0 { self.crash(sender) } else { false };
            if has_crashed {
                last.push((sender, Delivery::Left(sender)));
            } else if let Some(message) = self.process(sender).sent.pop_front() {
                last.push((sender, Delivery::Message(sender, message)));
            }
        }
        let next = Vec::from_iter(self.parts.iter().map(|_| self.dice.below(count) as u64));
        for (old, new) in BTreeSet::from_iter(self.parts.iter().copied().zip(next.iter().copied())) {
            let stays = |member: &Member| next[member.node as usize] == new;
            let together = Vec::from_iter(self.members(old).into_iter().filter(stays));
            let mut has_gap = false;
            for (sender, delivery) in Vec::from_iter(last.iter().filter(|(sender, _)| self.part(*sender) == old)) {
                has_gap |= !stays(sender) && self.dice.below(2) == 0;
                if has_gap || self.dice.below(8) == 0 {
                    self.deliver_transitional(&together);
                }
                if stays(sender) || !has_gap {
                    self.deliver(&together, delivery);
                }
            }
        }
        self.form_rings(next);
    }

    /// Lets a process miss all that the others of its partition do for a while. Its ring then ends, and it receives its
    /// own last messages after that gap.
    pub fn isolate(&mut self, deaf: Member) {
        // The processes of a node share their daemon's events.
        if self.processes.keys().any(|other| other.node == deaf.node && *other != deaf) {
            return;
        }
        let part = self.part(deaf);
        let others = Vec::from_iter(self.members(part).into_iter().filter(|member| *member != deaf));
        for _ in 0..self.dice.below(12) {
            self.call(deaf);
        }
        self.run(deaf, usize::MAX, usize::MAX);
        if !self.processes.contains_key(&deaf) {
            return;
        }
        let mut parts = self.parts.clone();
        parts[deaf.node as usize] = parts.iter().max().expect("nodes") + 1;
        self.parts = parts.clone();
        for member in others.repeat(self.dice.below(6)) {
            if self.processes.contains_key(&member) {
                for _ in 0..self.dice.below(2) {
                    self.call(member);
                }
                for _ in 0..self.process(member).sent.len() {
                    self.order(member);
                }
                self.finish_disk_work(member);
                self.run(member, usize::MAX, usize::MAX);
            }
        }
        self.deliver_transitional(&[deaf]);
        for _ in 0..self.process(deaf).sent.len() {
            self.order(deaf);
        }
        self.form_rings(parts);
    }

    fn deliver_transitional(&mut self, members: &[Member]) {
        if !self.hosts.hides_transitional {
            self.deliver(members, &Delivery::Transitional);
        }
    }

    pub fn form_rings(&mut self, parts: Vec<u64>) {
        self.deliver_transitional(&Vec::from_iter(self.processes.keys().copied()));
        self.parts = parts;
        for part in BTreeSet::from_iter(self.parts.clone()) {
            let nodes = Vec::from_iter((0..self.nodes()).filter(|node| self.parts[*node] == part));
            let number = nodes.iter().map(|node| self.numbers[*node]).max().expect("a node") + 4;
            for node in &nodes {
                self.numbers[*node] = number;
            }
            self.announce(part);
            self.deliver(&self.members(part), &self.ring(nodes[0] as u32));
        }
    }

    /// Moves a node, which may be a new one, to the partition of node `beside`. All partitions form new rings.
    pub fn connect(&mut self, node: u32, beside: u32) {
        let count = self.nodes().max(node as usize + 1);
        self.parts.resize(count, 0);
        self.numbers.resize(count, 4);
        self.parts[node as usize] = self.parts[beside as usize];
        self.form_rings(self.parts.clone());
    }

    /// Moves node `n` to the partition `parts[n]`, with no message in flight, and lets the replicas settle. Nodes count
    /// from 0, so `[1, 1, 2]` cuts off node 2.
    pub fn split(&mut self, parts: &[u64]) {
        self.form_rings(parts.to_vec());
        self.settle();
    }

    pub fn submit(&mut self, member: Member, update: Vec<u8>, value: u32, deadline: Option<Instant>) {
        *self.open_calls.entry(member).or_default() += 1;
        let call = Call::Update { value, losses: self.losses.len(), successes: self.succeeded.len() };
        let now = self.now;
        self.process(member).protocol.submit(Some(update), deadline, call, now);
    }

    pub fn call(&mut self, member: Member) {
        self.counter += 1;
        let deadline = if self.dice.below(4) == 0 { Some(self.now + Duration::from_secs(5)) } else { None };
        if self.dice.below(5) > 0 {
            return self.submit(member, self.counter.to_le_bytes().to_vec(), self.counter, deadline);
        }
        *self.open_calls.entry(member).or_default() += 1;
        let call = Call::Read(self.succeeded.len());
        let now = self.now;
        self.process(member).protocol.submit(None, deadline, call, now);
    }

    /// Makes four updates on the first process of a node, and returns whether all have succeeded.
    pub fn update(&mut self, node: u32) -> bool {
        let before = self.succeeded.len();
        for _ in 0..4 {
            self.counter += 1;
            self.submit(self.on(node), self.counter.to_le_bytes().to_vec(), self.counter, None);
        }
        self.settle();
        self.succeeded.len() >= before + 4
    }

    /// Lets a process take at most `events` events, and send at most `space` messages. A stopped process does nothing.
    /// After a panic, the application tries to save its state, and is restarted.
    pub fn run(&mut self, member: Member, events: usize, space: usize) {
        // The restart of a node's replica also ends its tools.
        if self.processes.get(&member).is_none_or(|process| process.is_stopped) {
            return;
        }
        let planned = if self.may_crash(member) { self.processes[&member].panics_in } else { None };
        PANICS_IN.set(planned);
        let result = self.serve(member, events, space);
        // A panic clears the plan.
        let unused = PANICS_IN.take();
        let panicked = if unused.is_none() { planned } else { None };
        let reason = |callback| match callback {
            Callback::OnLoss => Error::Stopped("its loss handler has panicked"),
            _ => Error::Stopped("its state has panicked"),
        };
        if let Err(Error::Storage(reason)) = &result {
            return self.on_storage_failure(member, reason);
        }
        if let Err(error @ (Error::TooOld { .. } | Error::Diverged(_))) = result {
            return self.on_stop(member, error);
        }
        if let Err(Error::Foreign(reason)) = result {
            return self.on_refusal(member, reason);
        }
        assert_eq!(result.err(), panicked.map(reason));
        if let Some(callback) = panicked {
            self.panics.insert(callback);
            self.save(member);
            self.processes.remove(&member);
            self.announce(self.part(member));
            self.start(member.node);
        }
    }

    fn serve(&mut self, member: Member, events: usize, mut space: usize) -> Result<()> {
        let now = self.now;
        let hides_ids = self.nodelists.hides_ids;
        self.take_disk_results(member)?;
        for _ in 0..events {
            let process = self.process(member);
            if !process.protocol.can_receive() {
                break;
            }
            let Some(delivery) = process.events.pop_front() else { break };
            let received = process.receive(delivery, hides_ids, now);
            self.collect_losses(member);
            received?;
        }
        let is_saving = self.continue_snapshot(member)?;
        let Process { protocol, current, sent, .. } = self.process(member);
        let mut ended = Vec::new();
        let mut advanced = Ok(());
        if !is_saving {
            advanced = protocol.advance(current, now, |call, outcome| ended.push((call.caller, outcome)));
        }
        if let Err(error) = advanced {
            // The updates before the panic have succeeded. A read finds no state to return.
            ended.retain(|(call, _)| matches!(call, Call::Update { .. }));
            for (call, outcome) in ended {
                self.check_call(member, call, outcome);
            }
            return Err(error);
        }
        let send = |frame: &[u8]| {
            trace::record("send", &[member.pid.into(), space.min(1) as u64], frame);
            if space == 0 {
                return Ok(false);
            }
            space -= 1;
            sent.push_back(frame.to_vec());
            Ok(true)
        };
        protocol.flush(now, send).expect("sending does not fail");
        let note = protocol.take_note();
        protocol.expire(now);
        ended.extend(protocol.take_failed().into_iter().map(|(call, error)| (call.caller, Outcome::Failed(error))));
        if let Some((to, bytes)) = note {
            trace::record("note", &[member.pid.into(), to.pid.into()], &bytes);
            self.datagrams.send(Datagram { from: member, to, bytes });
        }
        // `Worker` tells its callers that the replica is ready only after it has applied the committed entries.
        if !is_saving {
            self.check_state(member);
        }
        for (call, outcome) in ended {
            self.check_call(member, call, outcome);
        }
        self.give_disk_work(member)
    }

    /// Runs all processes until nothing is in flight, without letting time pass.
    pub fn pump(&mut self) {
        let mut is_busy = true;
        while std::mem::take(&mut is_busy) {
            for member in Vec::from_iter(self.processes.keys().copied()) {
                self.run(member, usize::MAX, usize::MAX);
                // If the process has ended, the others have an event to receive.
                let sent = self.processes.get(&member).map(|process| process.sent.len());
                is_busy |= sent != Some(0);
                for _ in 0..sent.unwrap_or(0) {
                    self.order(member);
                }
                is_busy |= sent.is_some() && self.finish_disk_work(member);
                is_busy |= self.carry_notes();
            }
        }
    }

    /// Ends the faults of the applications and the disks.
    pub fn end_faults(&mut self) {
        for process in self.processes.values_mut() {
            process.panics_in = None;
        }
        TRANSFERS_FAIL.set(false);
        self.hosts.end_faults();
        self.datagrams.end_faults();
    }

    /// Ends the faults. Then repeats `pump` and advances the time, until the timeouts for a failed
    /// transfer, a silent donor and a silent member have all passed.
    pub fn settle(&mut self) {
        self.end_faults();
        for _ in 0..5 {
            self.pump();
            self.follow_advice();
            self.now += Duration::from_secs(10_000);
        }
        self.pump();
    }

    pub fn step(&mut self) {
        let member = self.any();
        let node = self.dice.below(self.parts.len()) as u32;
        self.now += Duration::from_millis(20);
        if self.step_notes() {
            return;
        }
        if self.hosts.directories != Directories::None && self.step_host(member) {
            return;
        }
        match self.dice.below(800) {
            0..=3 => self.repartition(1),
            4..=6 => self.repartition(2),
            7 => self.repartition(3),
            8..=10 if self.crash(member) => self.announce(self.part(member)),
            11..=16 if self.processes.len() <= self.nodelists.latest().len() => self.start(node),
            17 => {
                let (nodes, listed) = self.processes[&member].configuration(self.nodelists.hides_ids);
                let protocol = &mut self.process(member).protocol;
                // Simulate a reload. A change in the number of nodes makes the replicas start a new view, even if the
                // number is changed back at once.
                if protocol.readiness().is_ok() {
                    protocol.set_nodes(nodes + 1, &listed);
                    protocol.set_nodes(nodes, &listed);
                }
            }
            18..=32 => TRANSFERS_FAIL.set(self.dice.below(8) == 0),
            33..=45 => self.process(member).is_stopped = self.dice.below(4) == 0,
            46..=49 => self.save(member),
            50 => {
                self.saved.remove(&node);
                self.waits_for_all = self.dice.below(3) == 0;
            }
            51 | 52 if self.allows_loss => self.restart_most_nodes(),
            53..=55 => self.pump(),
            56..=58 => self.process(member).panics_in = Some(*self.dice.of(&Callback::ALL)),
            59..=61 if self.processes.keys().all(|member| member.node != node) => self.start(node),
            62..=160 => self.call(member),
            161..=500 => self.order(member),
            _ => {
                let events = self.dice.below(12);
                let space = self.dice.below(5);
                self.run(member, events, space);
            }
        }
    }

    /// Restarts most or all nodes, with or without their state directories.
    fn restart_most_nodes(&mut self) {
        let spared = self.dice.below(self.nodes() + 1) as u32;
        let nodes = Vec::from_iter((0..self.nodes() as u32).filter(|node| *node != spared));
        match self.dice.below(2) {
            0 => self.wipe(&nodes),
            _ => {
                for node in nodes {
                    self.restart(node);
                }
            }
        }
    }

    pub fn histories(&self) -> BTreeSet<&[u8]> {
        self.processes.values().map(|process| &process.current.state.bytes[..]).collect()
    }

    pub fn readiness(&self) -> Vec<Result<()>> {
        self.processes.values().map(|process| process.protocol.readiness()).collect()
    }
}
