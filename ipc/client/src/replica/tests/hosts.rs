//! The disks of the simulated nodes, the work that the replicas give them, and their faults.
//!
//! The real code for the files runs on each `Disk`. Its two threads are queues here, which advance at random.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::sync::Arc;
use std::time::Instant;

use super::disk::{Disk, Omitted, ERRORS};
use super::history::{History, TRANSFERS_FAIL};
use super::world::{Call, Process, World};
use crate::replica::disk::{self, JobRunner, LogWriter, Opened, Owner};
use crate::replica::model::current::Current;
use crate::replica::model::wire::Frame;
use crate::replica::model::work::{Batch, Done, Job, Limits};
use crate::replica::protocol::{Protocol, Urgency};
use crate::{Error, Found, Member, Result, StateMachine};

/// Small, so that every run has several segments and compactions.
pub const LIMITS: Limits = Limits { segment: 2000, log: 3000, catch_up: 5000, chunk: 700 };

const TOO_MANY_COPIES: &str = "move one of them out of the directory";

/// Which replicas have a directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Directories {
    None,
    /// Each start decides at random, and deletes the directory if it does without. Node 0 never has one, so the group
    /// never becomes durable.
    Some,
    All,
}

/// What a run has exercised.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Incident {
    PowerFailure,
    FailedWrite,
    DamageFound,
    CatchUp,
    Transfer,
    Compaction,
    FailedJob,
}

pub struct Hosts {
    pub directories: Directories,
    pub disks: BTreeMap<u32, Disk>,
    /// The nodes whose files were damaged after their last start.
    pub damaged: BTreeSet<u32>,
    /// The nodes that have started without a state, and have not acknowledged a log since.
    pub empty: BTreeSet<u32>,
    /// The nodes whose disks were made to fail after their last start.
    pub failing: BTreeSet<u32>,
    /// The nodes whose disks do nothing at present.
    pub slow: BTreeSet<u32>,
    /// The nodes that were given the directory of another cluster.
    pub foreign: BTreeSet<u32>,
    /// The states that processes have discarded, until a check has found them among the files that were set aside.
    pub discarded: BTreeMap<Member, Vec<u8>>,
    /// A node that never loses its directory.
    pub spared: Option<u32>,
    /// Whether the operator does what a refusal or a wait advises.
    pub is_attended: bool,
    pub incidents: BTreeMap<Incident, usize>,
    /// These two are mutations.
    pub omitted: Option<Omitted>,
    pub hides_transitional: bool,
}

impl Hosts {
    pub fn new(directories: Directories) -> Hosts {
        let (damaged, empty, failing, slow) = Default::default();
        let (disks, incidents, foreign, discarded) = Default::default();
        Hosts {
            directories,
            disks,
            damaged,
            empty,
            failing,
            slow,
            foreign,
            discarded,
            spared: None,
            is_attended: false,
            incidents,
            omitted: None,
            hides_transitional: false,
        }
    }

    pub fn end_faults(&mut self) {
        self.slow.clear();
        for disk in self.disks.values() {
            disk.fail_after(None);
            disk.set_glitch(None);
        }
    }

    /// Whether a node is certain to find its state at its next start.
    pub fn is_intact(&self, node: u32) -> bool {
        self.disks.contains_key(&node) && !self.damaged.contains(&node) && !self.empty.contains(&node)
    }

    /// Whether a process may have loaded the state of another cluster.
    pub fn is_foreign(&self, node: u32, process: &Process) -> bool {
        self.foreign.contains(&node) && process.disk.is_some() && !process.has_recovered
    }

    pub fn count(&mut self, incident: Incident) {
        *self.incidents.entry(incident).or_default() += 1;
    }
}

/// The disk's threads of one process.
pub struct DiskWork {
    writer: LogWriter,
    runner: JobRunner,
    batches: VecDeque<Batch>,
    jobs: VecDeque<Job>,
    results: VecDeque<io::Result<Done>>,
    /// What the state has yet to write of its snapshot, and the result of its method.
    snapshot: Option<(Vec<u8>, io::Result<()>)>,
}

impl DiskWork {
    pub fn recover(
        opened: Opened,
        protocol: &mut Protocol<Call>,
        current: &mut Current<History>,
        now: Instant,
    ) -> Result<Self> {
        let runner = JobRunner::new(opened.contents.home().clone());
        let transfers_fail = TRANSFERS_FAIL.replace(false);
        let replayed = opened.contents.replay(current);
        TRANSFERS_FAIL.set(transfers_fail);
        protocol.recover(replayed?, now);
        let (batches, jobs, results) = Default::default();
        Ok(DiskWork { writer: opened.writer, runner, batches, jobs, results, snapshot: None })
    }

    /// Writes the last batch of a replica that stops.
    pub fn close(mut self, protocol: &mut Protocol<Call>, now: Instant) {
        self.batches.extend(protocol.take_batch(Urgency::Closing, now));
        while !self.batches.is_empty() {
            self.append();
        }
    }

    pub fn is_idle(&self) -> bool {
        self.batches.is_empty() && self.results.is_empty()
    }

    fn has_failed(&self) -> bool {
        self.results.iter().any(io::Result::is_err)
    }

    fn append(&mut self) {
        let Some(batch) = self.batches.pop_front() else { return };
        if !self.has_failed() {
            self.results.push_back(self.writer.append(&batch).map(|obsolete| Done::Synced { obsolete }));
        }
    }

    /// Checks the files, as the log's thread does each second.
    pub fn verify(&mut self) {
        if let Err(error) = self.writer.verify() {
            self.results.push_back(Err(error));
        }
    }

    fn perform(&mut self) {
        if let Some(job) = self.jobs.pop_front() {
            self.results.push_back(Ok(self.runner.perform(job)));
        }
    }
}

impl World {
    /// Opens the directory of a process that starts, if it is to have one. The start may be interrupted at first.
    pub fn open_directory(&mut self, node: u32) -> Option<Opened> {
        match self.hosts.directories {
            Directories::None => return None,
            Directories::Some if node == 0 || self.dice.below(4) == 0 => {
                self.hosts.disks.remove(&node);
                return None;
            }
            Directories::Some | Directories::All => {}
        }
        let seed = self.dice.below(usize::MAX) as u64;
        let omitted = self.hosts.omitted;
        let disk = self.hosts.disks.entry(node).or_insert_with(|| Disk::new(seed, omitted)).clone();
        let opened = loop {
            let fault = self.dice.below(8);
            disk.fail_after(if fault < 2 { Some(self.dice.below(12)) } else { None });
            disk.set_glitch(if fault == 2 { Some(self.glitch(40)) } else { None });
            let salt = self.dice.below(usize::MAX) as u64;
            match disk::open(Arc::new(disk.clone()), Owner { group: "test", node }, salt, LIMITS) {
                Ok(opened) => break opened,
                Err(error) if error.to_string().contains(TOO_MANY_COPIES) => self.remove_copies(node),
                Err(error) => assert!(disk.has_failed() || fault == 2 && !disk.awaits_glitch(), "{error}"),
            }
            if self.dice.below(2) == 0 {
                disk.cut_power();
            }
        };
        disk.fail_after(None);
        disk.set_glitch(None);
        self.hosts.failing.remove(&node);
        let was_damaged = self.hosts.damaged.remove(&node);
        if opened.found == Found::Damaged {
            assert!(was_damaged, "node {node} has taken a crash for damage: {:?}", opened.damage);
            self.hosts.count(Incident::DamageFound);
        }
        if opened.found != Found::Intact {
            self.hosts.empty.insert(node);
        }
        Some(opened)
    }

    /// An error for one of the next `count` operations.
    fn glitch(&mut self, count: usize) -> (usize, io::ErrorKind) {
        (self.dice.below(count), *self.dice.of(&ERRORS))
    }

    /// Removes the files that a node has set aside, as an operator does who no longer needs them.
    pub fn remove_copies(&mut self, node: u32) {
        self.hosts.discarded.retain(|member, _| member.node != node);
        let disk = &self.hosts.disks[&node];
        for subdirectory in disk.subdirectories() {
            disk.delete_all(&subdirectory);
        }
    }

    pub fn take_disk_results(&mut self, member: Member) -> Result<()> {
        let Some(Process { protocol, disk: Some(disk), .. }) = self.processes.get_mut(&member) else { return Ok(()) };
        for result in disk.results.drain(..) {
            let done = result.map_err(|error| Error::Storage(error.to_string()))?;
            match &done {
                Done::Recalled { entries: Some(_), .. } => self.hosts.count(Incident::CatchUp),
                Done::Unpacked { .. } => self.hosts.count(Incident::Transfer),
                Done::Sealed { .. } => self.hosts.count(Incident::Compaction),
                Done::Failed { .. } => self.hosts.count(Incident::FailedJob),
                _ => {}
            }
            protocol.on_done(done, self.now);
        }
        Ok(())
    }

    /// Lets the disk of a process do a job that its protocol has not asked for.
    pub fn perform(&mut self, member: Member, job: Job) -> Done {
        self.process(member).disk.as_mut().expect("a directory").runner.perform(job)
    }

    /// Whether the disk has verified a received snapshot, and the process has yet to take that result.
    pub fn has_unpacked(&self, member: Member) -> bool {
        let mut results = self.processes[&member].disk.iter().flat_map(|disk| &disk.results);
        results.any(|result| matches!(result, Ok(Done::Unpacked { .. })))
    }

    /// Lets the state write a part of its snapshot. Returns whether it is still in that method.
    pub fn continue_snapshot(&mut self, member: Member) -> Result<bool> {
        let Some(Process { protocol, disk: Some(disk), .. }) = self.processes.get_mut(&member) else {
            return Ok(false);
        };
        let Some((mut rest, mut result)) = disk.snapshot.take() else { return Ok(false) };
        let later = rest.split_off(rest.len().min(self.dice.below(400)));
        if !protocol.extend_snapshot(rest) {
            result = Err(io::ErrorKind::Other.into());
        } else if !later.is_empty() {
            disk.snapshot = Some((later, result));
            return Ok(true);
        }
        let ended = protocol.end_snapshot(result, self.now);
        self.collect_losses(member);
        ended.map(|()| false)
    }

    /// Collects the batch and the jobs of a process, and lets its state begin a snapshot.
    pub fn give_disk_work(&mut self, member: Member) -> Result<()> {
        let Some(Process { protocol, current, sent, disk: Some(disk), .. }) = self.processes.get_mut(&member) else {
            return Ok(());
        };
        let has_acknowledged = sent.iter().any(|frame| matches!(Frame::decode(frame), Some(Frame::Ack(_))));
        if has_acknowledged {
            self.hosts.empty.remove(&member.node);
        }
        disk.batches.extend(protocol.take_batch(Urgency::Normal, self.now));
        disk.jobs.extend(std::iter::from_fn(|| protocol.take_job(self.now)));
        if disk.snapshot.is_none() && protocol.begin_snapshot(self.now) {
            let mut bytes = Vec::new();
            let result = current.call(|current| current.state.save_to(&mut bytes))?;
            disk.snapshot = Some((bytes, result));
        }
        Ok(())
    }

    /// Does all the work that a process has for its disk. Returns whether the process has more to do.
    pub fn finish_disk_work(&mut self, member: Member) -> bool {
        let Some(Process { disk: Some(disk), is_stopped: false, .. }) = self.processes.get_mut(&member) else {
            return false;
        };
        if !self.hosts.slow.contains(&member.node) {
            for _ in 0..disk.batches.len() {
                disk.append();
            }
            for _ in 0..disk.jobs.len() {
                disk.perform();
            }
        }
        !disk.results.is_empty() || disk.snapshot.is_some()
    }

    /// Restarts a process whose disk has failed, sometimes after a power failure.
    pub fn on_storage_failure(&mut self, member: Member, reason: &str) {
        let disk = self.hosts.disks[&member.node].clone();
        let has_fault = self.hosts.failing.contains(&member.node) || self.hosts.damaged.contains(&member.node);
        if reason.contains(TOO_MANY_COPIES) {
            self.remove_copies(member.node);
        } else {
            assert!(has_fault, "{member} has stopped: {reason}");
        }
        self.hosts.count(Incident::FailedWrite);
        self.end(member.node);
        if self.dice.below(2) == 0 {
            disk.cut_power();
        }
        self.start(member.node);
    }

    /// Ends the processes of these nodes, and drops what their disks have not synced.
    pub fn cut_power(&mut self, nodes: &[u32]) {
        for node in nodes {
            self.end(*node);
            if let Some(disk) = self.hosts.disks.get(node) {
                disk.cut_power();
            }
        }
        self.hosts.count(Incident::PowerFailure);
    }

    /// Whether a majority of the nodes is certain to keep its state if this node loses its own.
    pub fn may_forget(&self, node: u32) -> bool {
        if self.hosts.spared == Some(node) {
            return false;
        }
        let intact = (0..self.nodes() as u32).filter(|other| *other != node && self.hosts.is_intact(*other));
        self.allows_loss || self.hosts.directories == Directories::All && self.nodelists.is_majority(&intact.collect())
    }

    /// Sometimes lets the disk of a process work, or brings about a fault. Returns whether it has taken this step.
    pub fn step_host(&mut self, member: Member) -> bool {
        let node = member.node;
        let may_all_crash = self.allows_loss || self.hosts.directories == Directories::All;
        let Some(disk) = self.hosts.disks.get(&node).cloned() else { return false };
        match self.dice.below(1600) {
            0 | 1 if may_all_crash => self.cut_power_of_many(),
            2 | 3 if self.may_crash(member) => {
                self.cut_power(&[node]);
                self.repartition(1);
            }
            4 | 5 if may_all_crash => {
                disk.fail_after(Some(self.dice.below(8)));
                self.hosts.failing.insert(node);
            }
            6 if self.may_forget(node) && self.hosts.damaged.insert(node) => disk.damage(&mut self.dice),
            7 if self.may_forget(node) => {
                self.end(node);
                self.hosts.disks.remove(&node);
                self.start(node);
            }
            451..=454 if may_all_crash => {
                disk.set_glitch(Some(self.glitch(20)));
                self.hosts.failing.insert(node);
            }
            455..=470 => {
                if let Some(work) = &mut self.process(member).disk {
                    work.verify();
                }
            }
            471..=520 => self.fail_job(member),
            8..=10 => _ = self.hosts.slow.insert(node),
            11..=30 => _ = self.hosts.slow.remove(&node),
            31..=33 => disk.write_back(),
            // Most runs would otherwise spend all their time in changes of the view.
            34..=50 => self.pump(),
            roll @ 51..=450 if !self.hosts.slow.contains(&node) => match &mut self.process(member).disk {
                Some(work) if roll % 2 == 0 => work.append(),
                Some(work) => work.perform(),
                None => {}
            },
            _ => return false,
        }
        true
    }

    /// Lets an operation of the next job fail. That excuses no stop of the replica.
    fn fail_job(&mut self, member: Member) {
        let disk = self.hosts.disks[&member.node].clone();
        let glitch = self.glitch(6);
        let Some(work) = &mut self.process(member).disk else { return };
        disk.set_glitch(Some(glitch));
        work.perform();
        disk.set_glitch(None);
    }

    /// Cuts the power of all nodes or of most, perhaps just after their ring has broken. Some start again.
    fn cut_power_of_many(&mut self) {
        if self.dice.below(2) == 0 {
            let member = self.any();
            match self.dice.below(2) {
                0 => self.repartition(3),
                _ => self.isolate(member),
            }
            for member in Vec::from_iter(self.processes.keys().copied()) {
                let events = self.dice.below(40);
                self.run(member, events, 0);
                self.finish_disk_work(member);
            }
        }
        let spared = self.dice.below(2 * self.nodes()) as u32;
        let nodes = Vec::from_iter(self.nodelists.running().filter(|node| *node != spared));
        self.cut_power(&nodes);
        if self.dice.below(4) == 0 {
            return self.wipe(&nodes);
        }
        for node in nodes {
            if self.processes.is_empty() || self.dice.below(4) > 0 {
                self.start(node);
            }
        }
        self.repartition(1);
    }
}
