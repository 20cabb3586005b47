//! Runs `c/replica/journal.c` on three nodes through faults, and checks all that it has printed. Each fault hits one
//! node, except for the power failures that a group with directories must also survive.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use c_tests::dice::{seed, Dice};
use c_tests::lab::Lab;
use c_tests::Running;
use nix::sys::signal::Signal;

use crate::disk::{Disks, MOUNT_POINT};
use crate::{ask, build, cluster, numbers, ALL, TIMEOUT};

/// `EVENSONG_LOSS_KIND_STARTS_EMPTY`
const STARTS_EMPTY: u64 = 1;

#[derive(Clone, Copy, Debug)]
enum Fault {
    DaemonCrash,
    ProgramCrash,
    HostPause,
    ProgramPause,
    Split,
    Restart,
    /// All nodes lose power, and the victim returns only after the others have gone on.
    PowerFailure,
}

/// A successful campaign.
#[derive(Clone, Copy, Debug)]
struct Campaign {
    start: u64,
    end: u64,
    token: (u64, u64),
    leader: usize,
}

/// All that the programs have printed.
#[derive(Default)]
struct Record {
    /// The index of each acknowledged id.
    applied: BTreeMap<u64, u64>,
    refused: BTreeSet<u64>,
    unknown: usize,
    campaigns: Vec<Campaign>,
    losses: Vec<u64>,
    /// The nodes with an acknowledged update, and the leader that each node has named, since the last `await_service`.
    writers: BTreeSet<usize>,
    leaders: BTreeMap<usize, usize>,
    idle: BTreeSet<usize>,
}

impl Record {
    fn add(&mut self, node: usize, line: &str) {
        match (line.split(' ').next().unwrap_or_default(), &numbers(line)[..]) {
            ("applied", &[id, index]) => {
                assert_eq!(self.applied.insert(id, index), None, "two completions: {line}");
                self.writers.insert(node);
            }
            ("refused", &[id]) => _ = self.refused.insert(id),
            ("unknown", _) => self.unknown += 1,
            ("leader", &[start, end, history, position, leader]) => {
                self.campaigns.push(Campaign { start, end, token: (history, position), leader: leader as usize });
                self.leaders.insert(node, leader as usize);
            }
            ("loss", &[kind]) => self.losses.push(kind),
            ("idle", _) => _ = self.idle.insert(node),
            _ => panic!("node {node} has printed {line:?}"),
        }
    }

    fn check_updates(&self, journal: &[u64]) {
        let ids = BTreeSet::from_iter(journal.iter().copied());
        assert_eq!(ids.len(), journal.len(), "an update was repeated");
        for (id, index) in &self.applied {
            assert_eq!(journal.get(*index as usize), Some(id), "an acknowledged update was lost");
        }
        assert_eq!(ids.intersection(&self.refused).next(), None, "a refused update was applied");
    }

    /// Each token has one leader, and no campaign sees a lower token than one that had ended before its start. Returns
    /// the number of tokens.
    fn check_tokens(&self) -> usize {
        let (mut leaders, mut by_end) = (BTreeMap::new(), self.campaigns.clone());
        by_end.sort_by_key(|campaign| campaign.end);
        let mut greatest = Vec::new();
        for campaign in &by_end {
            assert_eq!(*leaders.entry(campaign.token).or_insert(campaign.leader), campaign.leader, "{campaign:?}");
            let ended = by_end.partition_point(|earlier| earlier.end < campaign.start);
            assert!(greatest[..ended].last() <= Some(&campaign.token), "the token has fallen: {campaign:?}");
            greatest.push(campaign.token.max(greatest.last().copied().unwrap_or_default()));
        }
        leaders.len()
    }
}

struct Run<'a> {
    lab: &'a Lab,
    /// `None` if the programs keep their state in memory.
    disks: Option<Disks<'a>>,
    programs: BTreeMap<usize, Running>,
    starts: usize,
    record: Record,
}

impl Run<'_> {
    fn start(&mut self, node: usize) {
        self.starts += 1;
        let mut program = self.lab.node(node).client(build("replica/journal.c", false)).arg(self.starts.to_string());
        if self.disks.is_some() {
            program = program.arg(format!("{MOUNT_POINT}/journal")).arg(format!("{MOUNT_POINT}/editor"));
        }
        self.programs.insert(node, program.timeout(60 * TIMEOUT).spawn());
    }

    /// Kills a program, and records all its output.
    fn end(&mut self, node: usize) {
        let mut program = self.programs.remove(&node).expect("a program");
        program.kill();
        std::iter::from_fn(|| program.line()).for_each(|line| self.record.add(node, &line));
        assert_eq!(program.stderr_text(), "");
    }

    fn listen(&mut self) {
        for (node, program) in &mut self.programs {
            std::iter::from_fn(|| program.line_within(Duration::ZERO)).for_each(|line| self.record.add(*node, &line));
            program.forget();
            assert_eq!(program.stderr_text(), "", "node {node}");
        }
    }

    /// Waits until each of these nodes has had a further update acknowledged, and has named a leader among them. They
    /// then hold both states.
    fn await_service(&mut self, nodes: &[usize]) {
        self.listen();
        self.record.writers.clear();
        self.record.leaders.clear();
        self.lab.wait_until(&format!("nodes {nodes:?} update and have a leader"), || {
            self.listen();
            let Record { writers, leaders, .. } = &self.record;
            nodes.iter().all(|node| writers.contains(node) && leaders.get(node).is_some_and(|it| nodes.contains(it)))
        });
    }

    fn signal(&mut self, node: usize, signal: Signal) {
        assert!(self.programs.get_mut(&node).is_some_and(|program| program.signal(signal)));
    }

    /// Cuts the power of all nodes while they update, and starts these again.
    fn cut_power(&mut self, returning: &[usize]) {
        self.disks.as_ref().expect("disks").cut_power();
        for node in ALL {
            self.end(node);
        }
        self.disks.as_ref().expect("disks").restore_power(returning);
        for node in returning {
            self.start(*node);
        }
    }

    fn suffer(&mut self, fault: Fault, victim: usize) {
        let (node, others) = (self.lab.node(victim), Vec::from_iter(ALL.into_iter().filter(|node| *node != victim)));
        match fault {
            Fault::DaemonCrash => node.kill(),
            Fault::ProgramCrash => self.end(victim),
            Fault::HostPause => node.signal_all(Signal::SIGSTOP),
            Fault::ProgramPause => self.signal(victim, Signal::SIGSTOP),
            Fault::Split => self.lab.split(&[&[victim], &others]),
            Fault::Restart => _ = node.stop(),
            Fault::PowerFailure => self.cut_power(&others),
        }
        if !matches!(fault, Fault::ProgramCrash | Fault::ProgramPause) {
            self.lab.wait_for_ring(&others);
        }
        self.await_service(&others);
        match fault {
            Fault::DaemonCrash | Fault::Restart => {
                let ended = self.programs.get_mut(&victim).and_then(|program| program.wait_within(TIMEOUT));
                assert_eq!(ended.and_then(|status| status.code()), Some(3));
                self.end(victim);
                node.restart();
                self.start(victim);
            }
            Fault::PowerFailure => {
                node.restart();
                self.start(victim);
            }
            Fault::ProgramCrash => self.start(victim),
            Fault::HostPause => node.signal_all(Signal::SIGCONT),
            Fault::ProgramPause => self.signal(victim, Signal::SIGCONT),
            Fault::Split => self.lab.heal(),
        }
        self.lab.wait_for_ring(&ALL);
        self.await_service(&ALL);
    }

    /// Ends the updates, and returns the journal on which all nodes agree.
    fn journal(&mut self) -> Vec<u64> {
        self.programs.values_mut().for_each(|program| program.say(""));
        self.lab.wait_until("all calls have ended", || {
            self.listen();
            self.record.idle.len() == ALL.len()
        });
        let journals = Vec::from_iter(self.programs.values_mut().map(|program| ask(program, "")));
        assert!(journals.iter().all(|journal| *journal == journals[0]), "the journals differ");
        numbers(&journals[0])
    }
}

/// `count` faults, which are each kind of fault of one node in turn.
fn faults_of_one_node(count: usize) -> Vec<Fault> {
    use Fault::{DaemonCrash, HostPause, ProgramCrash, ProgramPause, Restart, Split};

    [DaemonCrash, ProgramPause, Split, ProgramCrash, HostPause, Restart].into_iter().cycle().take(count).collect()
}

fn survives(lab: &Lab, disks: Option<Disks>, faults: &[Fault]) {
    /// The first faults, which include each kind, hit the leader. A later one hits any node.
    const FAULTS_OF_THE_LEADER: usize = 7;

    let mut run = Run { lab, disks, programs: BTreeMap::new(), starts: 0, record: Record::default() };
    let mut dice = Dice(seed(1));
    ALL.into_iter().for_each(|node| run.start(node));
    run.await_service(&ALL);
    assert!(std::mem::take(&mut run.record.losses).iter().all(|kind| *kind == STARTS_EMPTY));
    let mut depositions = 0;
    for fault in faults.iter().copied() {
        let leader = run.record.campaigns.iter().max_by_key(|campaign| campaign.token).expect("a leader").leader;
        let victim = if depositions < FAULTS_OF_THE_LEADER { leader } else { *dice.of(&ALL) };
        println!("{fault:?} on node {victim}");
        run.suffer(fault, victim);
        depositions += usize::from(victim == leader);
    }
    let (journal, record) = (run.journal(), &run.record);
    record.check_updates(&journal);
    let tokens = record.check_tokens();
    assert!(tokens > depositions, "{tokens} tokens after {depositions} faults of the leader");
    assert_eq!(record.losses, [0; 0]);
    let (applied, refused, unknown) = (record.applied.len(), record.refused.len(), record.unknown);
    println!("{applied} updates acknowledged, {refused} refused, {unknown} unknown; {tokens} tokens");
}

#[test]
fn no_update_is_lost_or_repeated_and_tokens_grow_through_each_kind_of_fault() {
    let Some(lab) = cluster() else { return };
    survives(&lab, None, &faults_of_one_node(6));
}

#[test]
#[ignore = "takes minutes: make test-replica"]
fn no_update_is_lost_or_repeated_and_tokens_grow_through_50_faults() {
    let Some(lab) = cluster() else { return };
    survives(&lab, None, &faults_of_one_node(50));
}

/// Runs `rounds` times through four faults of one node and a power failure.
fn survives_with_directories(rounds: usize) {
    let Some(lab) = cluster() else { return };
    let Some(disks) = Disks::new(&lab) else { return };
    let mut faults = Vec::new();
    for four in faults_of_one_node(4 * rounds).chunks(4) {
        faults.extend_from_slice(four);
        faults.push(Fault::PowerFailure);
    }
    survives(&lab, Some(disks), &faults);
    for node in lab.nodes() {
        let files = node.shell(&format!("ls {MOUNT_POINT}/journal"));
        assert!(!files.contains("damaged"), "a fault was mistaken for damage: {files}");
        assert!(!files.contains("log-0000000000000001"), "the log was never compacted: {files}");
    }
}

#[test]
fn directories_lose_no_update_and_tokens_grow_through_each_kind_of_fault() {
    survives_with_directories(2);
}

#[test]
#[ignore = "takes minutes: make test-replica"]
fn directories_lose_no_update_and_tokens_grow_through_50_faults_with_10_power_failures() {
    survives_with_directories(10);
}
