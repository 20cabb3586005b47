//! A cpg or evs group with member processes on the nodes of a lab.
//!
//! The members send numbered messages and print every event that they receive. [`Group::check`] then compares their
//! output; [`super::stream`] lists the properties that must hold.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::{Duration, Instant};

use super::compare;
use super::node::Daemon;
use super::stream::{Address, Event, Stream};
use super::{Engine, Lab, Node, RingId};
use crate::compile::{compile, source, Against};
use crate::process::Running;

/// The timeout for each wait on the members.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Members of one group, including those whose daemon is gone.
pub struct Group {
    name: String,
    program: &'static str,
    members: Vec<Member>,
    /// The daemons of the members, by node.
    daemons: BTreeMap<usize, Daemon>,
    /// How many rounds of marker messages `settle` has sent. The count gives each round its own text.
    marks: u32,
}

/// One member: a process on a node.
pub struct Member {
    node: usize,
    running: Running,
    stream: Stream,
}

impl Group {
    /// Starts a cpg member on each of these nodes, and waits until all see each other. The members are numbered from 0,
    /// in this order.
    pub fn join(lab: &Lab, name: &str, nodes: &[usize]) -> Group {
        Group::of("lab/member.c", lab, name, nodes)
    }

    /// The same with evs clients (`lab/evs.c`).
    pub fn join_evs(lab: &Lab, nodes: &[usize]) -> Group {
        Group::of("lab/evs.c", lab, "evs", nodes)
    }

    fn of(program: &'static str, lab: &Lab, name: &str, nodes: &[usize]) -> Group {
        let mut group =
            Group { name: name.to_owned(), program, members: Vec::new(), daemons: BTreeMap::new(), marks: 0 };
        let all: Vec<usize> = nodes.iter().map(|number| group.add(lab.node(*number))).collect();
        group.wait_for_members(&all);
        group
    }

    /// Starts one more member, which joins as soon as the node's daemon accepts it. Returns its number.
    pub fn add(&mut self, node: &Node) -> usize {
        self.add_executable(node, &compile(&source(self.program), Against::Staged))
    }

    /// As `add`, with another build of the member program.
    pub fn add_executable(&mut self, node: &Node, executable: &Path) -> usize {
        self.add_program(node, node.client(executable))
    }

    /// As `add`, with a member program whose environment the caller has prepared.
    pub fn add_program(&mut self, node: &Node, program: crate::Program) -> usize {
        let stream = Stream { on_corosync: node.engine() == Some(Engine::Corosync), ..Stream::default() };
        let running = program.arg(&self.name).timeout(Duration::from_secs(3600)).spawn();
        self.members.push(Member { node: node.number(), running, stream });
        self.daemons.insert(node.number(), node.daemon());
        self.members.len() - 1
    }

    /// The events that a member has received so far.
    pub fn stream(&mut self, member: usize) -> &Stream {
        self.members[member].read(Duration::ZERO);
        &self.members[member].stream
    }

    /// The members that are still running.
    pub fn living(&mut self) -> Vec<usize> {
        (0..self.members.len()).filter(|n| self.members[*n].running.ended().is_none()).collect()
    }

    /// Node of a member.
    pub fn node(&self, member: usize) -> usize {
        self.members[member].node
    }

    /// Sends a command to a member; `lab/member.c` lists the commands.
    pub fn say(&mut self, member: usize, line: &str) {
        self.members[member].running.say(line);
    }

    /// Makes members send `rate` messages per second of `size` bytes each. With a `rate` of -1 they send as fast as
    /// possible, and with 0 they stop sending. A `size` of 0 selects a mix from 32 bytes to 200 kB.
    pub fn talk(&mut self, members: &[usize], rate: i64, size: usize) {
        for member in members {
            self.say(*member, &format!("size {size}"));
            self.say(*member, &format!("rate {rate}"));
        }
    }

    /// Makes a member exit cleanly, and returns all its events.
    pub fn end(&mut self, member: usize) -> &Stream {
        self.members[member].running.close_stdin();
        self.members[member].running.wait_within(TIMEOUT);
        // Its last output may still be in the pipe. Read until the pipe closes, or for at most 5 s per line.
        self.members[member].read(Duration::from_secs(5));
        &self.members[member].stream
    }

    /// Kills a member with SIGKILL.
    pub fn kill(&mut self, member: usize) {
        let running = &mut self.members[member].running;
        running.signal(nix::sys::signal::Signal::SIGKILL);
        running.wait_within(TIMEOUT);
    }

    /// Waits until each of these members reports exactly these members in the group.
    pub fn wait_for_members(&mut self, members: &[usize]) {
        let (mut all, mut seen) = (BTreeSet::new(), Vec::new());
        let met = self.wait(members, |group| {
            all = members.iter().map(|n| group.members[*n].stream.own).collect();
            seen = members.iter().map(|n| group.members[*n].stream.members()).collect::<Vec<_>>();
            all.len() == members.len() && !all.contains(&(0, 0)) && seen.iter().all(|view| *view == all)
        });
        assert!(met, "members {all:?} do not see each other: {seen:?}\n{}", self.log_tails());
    }

    /// Waits until every one of these members has received `count` messages since it joined. Panics if messages stop
    /// arriving.
    pub fn wait_for_messages(&mut self, members: &[usize], count: u64) {
        let (mut counts, mut before) = (Vec::new(), 0);
        loop {
            let all_arrived = self.wait(members, |group| {
                counts = members.iter().map(|n| group.members[*n].stream.count()).collect();
                counts.iter().all(|got| *got >= count)
            });
            if all_arrived {
                return;
            }
            let sum = counts.iter().sum::<u64>();
            assert!(sum > before, "{counts:?} messages instead of {count}, and no more come\n{}", self.log_tails());
            before = sum;
        }
    }

    /// Stops these members' sending, and waits until all their messages are delivered. Each sends a marker message,
    /// which all the others must receive. A member misses markers that are sent while it is on another ring, so all
    /// members send new markers after each ring change.
    pub fn settle(&mut self, members: &[usize]) {
        members.iter().for_each(|member| self.say(*member, "rate 0"));
        let (mut rings, mut text, mut missing) = (Vec::new(), String::new(), Vec::new());
        let markers_seen = self.wait(members, |group| {
            let now: Vec<usize> = members.iter().map(|n| group.members[*n].stream.changes()).collect();
            if text.is_empty() || now != rings {
                rings = now;
                group.marks += 1;
                text = format!("end {}", group.marks);
                members.iter().for_each(|member| group.say(*member, &format!("mark {text}")));
            }
            let all: BTreeSet<Address> = members.iter().map(|n| group.members[*n].stream.own).collect();
            missing.clear();
            for member in members {
                let stream = &group.members[*member].stream;
                let mark = |event: &Event| match event {
                    Event::Mark(sender, said) if *said == text => Some(*sender),
                    _ => None,
                };
                let marker_senders: BTreeSet<Address> = stream.events.iter().rev().filter_map(mark).collect();
                missing.extend(all.difference(&marker_senders).map(|sender| (stream.own, *sender)));
            }
            missing.is_empty()
        });
        if !markers_seen {
            let last_events = |n: &usize| {
                format!("{:?} last received:\n{}", self.members[*n].stream.own, self.members[*n].stream.tail())
            };
            let last_events: String = members.iter().map(last_events).collect();
            panic!("members that did not receive another's marker: {missing:?}\n{last_events}{}", self.log_tails());
        }
    }

    /// Compares the events of all members, including those that have exited. Panics on a violation.
    pub fn check(&mut self) {
        self.check_streams(|_| true);
    }

    /// As `check`, but ignores the members on corosync nodes.
    pub fn check_evensong_members(&mut self) {
        self.check_streams(|stream| !stream.on_corosync);
    }

    fn check_streams(&mut self, counts: impl Fn(&Stream) -> bool) {
        self.members.iter_mut().for_each(|member| member.read(Duration::ZERO));
        let streams: Vec<&Stream> =
            self.members.iter().map(|member| &member.stream).filter(|one| counts(one)).collect();
        compare::check(&streams).unwrap_or_else(|why| panic!("group {}: {why}", self.name));
    }

    /// Drops old events, so that a test can run for hours. A running member keeps those of its last two rings. Call it
    /// after `settle` and `check`. Returns the number of dropped messages, summed over all members.
    pub fn forget(&mut self) -> u64 {
        let mut count = 0;
        for Member { running, stream, .. } in &mut self.members {
            count += stream.count();
            running.forget();
            match running.ended() {
                None => stream.forget(),
                Some(_) => {
                    running.close_stdin();
                    stream.events.clear();
                }
            }
            count -= stream.count();
        }
        count
    }

    /// The current ring of these members. `None` unless all of them report the same ring, and each reports that the
    /// group consists of exactly these members.
    pub fn ring(&mut self, members: &[usize]) -> Option<RingId> {
        self.members.iter_mut().for_each(|member| member.read(Duration::ZERO));
        let streams: Vec<&Stream> = members.iter().map(|member| &self.members[*member].stream).collect();
        let all: BTreeSet<Address> = streams.iter().map(|stream| stream.own).collect();
        let ring = streams.first()?.ring();
        let common = streams.iter().all(|stream| stream.ring() == ring && stream.members() == all);
        ring.filter(|_| common)
    }

    /// The engine, condition and last log lines of the members' daemons.
    fn log_tails(&self) -> String {
        self.daemons.iter().map(|(node, daemon)| format!("node {node}: {}", daemon.report())).collect()
    }

    /// Reads the members' output until `done` is true. Returns false if `TIMEOUT` passes first. Panics when one of
    /// `members` ends.
    fn wait(&mut self, members: &[usize], mut done: impl FnMut(&mut Group) -> bool) -> bool {
        let began = Instant::now();
        loop {
            self.members.iter_mut().for_each(|member| member.read(Duration::ZERO));
            if done(self) {
                return true;
            }
            for member in members {
                let Member { node, running, stream } = &mut self.members[*member];
                if let Some(status) = running.ended() {
                    let (gone, bad) = (stream.gone.as_deref().unwrap_or("no call"), &stream.bad);
                    let what = format!("the member on node {node} ended ({status}) by {gone}: {bad:?}");
                    let stderr_text = running.stderr_text();
                    panic!("{what}\n{stderr_text}{}", self.log_tails());
                }
            }
            if began.elapsed() > TIMEOUT {
                return false;
            }
            crate::poll::pause(began);
        }
    }
}

impl Member {
    /// Parses its output so far, waiting at most `timeout` for each line.
    fn read(&mut self, timeout: Duration) {
        while let Some(line) = self.running.line_within(timeout) {
            self.stream.take(&line);
        }
    }
}
