//! The register of the local replicas: those that run, and those with a directory that have run.
//!
//! A durable group must be missed even when no replica is left to say so. The register therefore keeps the last report
//! of each replica with a directory, in memory and in a file, until another one replaces it or the group is retired.

mod file;

use std::collections::BTreeMap;
use std::path::Path;

use evensong_core::observation::ReplicaEvent;
use evensong_proto::ids::ClientId;
use evensong_proto::replica::{Activity, Report};

use self::file::{Contents, Entry, RegisterFile};
use super::roster::{Retirements, Roster};
use crate::failures::{self, Operation};

/// Most groups that are remembered.
const GROUPS_MAX: usize = 1024;

#[derive(Debug)]
pub struct Register {
    /// The latest report on each connection.
    running: BTreeMap<ClientId, Report>,
    /// For each durable group, the report that stands for its replica once that has ended.
    remembered: BTreeMap<String, Entry>,
    retired: Retirements,
    file: RegisterFile,
    /// Whether the file lacks a change.
    is_unsaved: bool,
}

impl Register {
    /// Reads the node's file in the state directory `dir`.
    pub fn open(dir: &Path, node: u32) -> Register {
        let (file, contents) = RegisterFile::open(dir, node);
        let entries = contents.replicas.into_iter().take(GROUPS_MAX);
        let remembered = entries.map(|entry| (entry.report.group.clone(), entry)).collect();
        let mut retired = Retirements::default();
        retired.merge(&contents.retired);
        Register { running: BTreeMap::new(), remembered, retired, file, is_unsaved: false }
    }

    /// Records what a client has said. Returns whether that can change the problems.
    pub fn on_event(&mut self, event: ReplicaEvent) -> bool {
        match event {
            ReplicaEvent::Report(client, report) => return self.on_report(client, *report),
            ReplicaEvent::Closed(client) => {
                self.running.remove(&client);
            }
            ReplicaEvent::Retire(group) => {
                self.retired.add(group);
                self.forget_retired();
            }
        }
        true
    }

    fn on_report(&mut self, client: ClientId, mut report: Report) -> bool {
        if report.has_directory() && !self.is_failed_duplicate(client, &report) {
            self.remember(&mut report);
        }
        if !report.activity.is_running() {
            self.running.remove(&client);
            return true;
        }
        let is_news = self.running.get(&client).is_none_or(|before| !before.is_like(&report));
        self.running.insert(client, report);
        is_news
    }

    /// Whether this is the failure of a second replica beside a running one, as when a program is started twice.
    fn is_failed_duplicate(&self, client: ClientId, report: &Report) -> bool {
        if report.activity.is_running() || self.running.contains_key(&client) {
            return false;
        }
        self.running.values().any(|other| other.has_directory() && other.group == report.group)
    }

    /// A replica that is loading its directory does not know its group's nodes yet, so it gets the remembered ones.
    fn remember(&mut self, report: &mut Report) {
        let before = self.remembered.get(&report.group);
        if before.is_none() && self.remembered.len() >= GROUPS_MAX {
            let error = format!("this node has had {GROUPS_MAX} durable groups; retire those that no longer run");
            failures::record(Operation::Register, error);
            return;
        }
        if let Some(before) = before {
            let is_loading = before.report.is_protected && !report.is_protected && report.activity != Activity::Serving;
            if is_loading || report.expected.is_empty() {
                report.voters.clone_from(&before.report.voters);
                report.expected.clone_from(&before.report.expected);
                report.is_protected = before.report.is_protected;
            }
        }
        let entry = Entry { report: remains_of(report), known_retirement: self.retired.latest() };
        if before != Some(&entry) {
            self.remembered.insert(report.group.clone(), entry);
            self.is_unsaved = true;
        }
    }

    /// Takes over the retirements that another node knows.
    pub fn on_retirements(&mut self, retired: &Retirements) {
        let before = self.retired.clone();
        self.retired.merge(retired);
        if self.retired != before {
            self.forget_retired();
        }
    }

    /// A group is not retired on a node where it runs.
    fn forget_retired(&mut self) {
        for report in self.running.values().filter(|report| report.has_directory()) {
            if let Some(entry) = self.remembered.get_mut(&report.group) {
                entry.known_retirement = self.retired.latest();
            }
        }
        self.remembered.retain(|group, entry| !self.retired.is_retired_after(group, entry.known_retirement));
        self.is_unsaved = true;
    }

    /// Has the file's thread store the changes.
    pub fn save(&mut self) {
        if !self.is_unsaved {
            return;
        }
        let contents =
            Contents { replicas: self.remembered.values().cloned().collect(), retired: self.retired.clone() };
        self.is_unsaved = !self.file.offer(contents);
    }

    /// Whether `save` must be called.
    pub fn is_unsaved(&self) -> bool {
        self.is_unsaved
    }

    /// The part of the summary.
    pub fn roster(&self) -> Roster {
        let mut ended = BTreeMap::from_iter(self.remembered.iter().map(|(group, entry)| (group, &entry.report)));
        for report in self.running.values().filter(|report| report.has_directory()) {
            ended.remove(&report.group);
        }
        Roster::new(self.running.values().chain(ended.into_values()), self.retired.clone())
    }
}

/// What is remembered of a replica. While that runs, this leaves out all that changes often, so that the file does not.
fn remains_of(report: &Report) -> Report {
    if !report.activity.is_running() {
        return Report { behind: BTreeMap::new(), ..report.clone() };
    }
    Report {
        group: report.group.clone(),
        pid: report.pid,
        activity: Activity::Ended,
        directory: report.directory.clone(),
        is_protected: report.is_protected,
        voters: report.voters.clone(),
        expected: report.expected.clone(),
        program_version: report.program_version,
        group_version: report.group_version,
        ..Report::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(register: &mut Register, client: u32, text: &str) {
        let report = Report::decode(text).expect("a valid report");
        register.on_event(ReplicaEvent::Report(ClientId(client), Box::new(report)));
    }

    fn listed(register: &Register) -> Vec<String> {
        register.roster().reports.iter().map(Report::encode).collect()
    }

    #[test]
    fn only_a_replica_with_a_directory_is_remembered_or_replaces_a_remembered_one() {
        let dir = tempfile::tempdir().expect("a directory");
        let mut register = Register::open(dir.path(), 1);
        let stopped = "group=g\tis=stopped\treason=full\tdir=/d\tvoters=1,2";
        report(&mut register, 1, stopped);
        report(&mut register, 2, "group=g\tis=serving");
        register.on_event(ReplicaEvent::Closed(ClientId(2)));
        assert_eq!(listed(&register), [stopped]);

        report(&mut register, 3, "group=g\tis=waiting\tdir=/d");
        register.on_event(ReplicaEvent::Closed(ClientId(3)));
        assert_eq!(listed(&register), ["group=g\tis=ended\tdir=/d\tvoters=1,2"]);
    }

    #[test]
    fn a_refused_start_is_remembered_with_the_groups_nodes_unless_a_replica_runs() {
        let dir = tempfile::tempdir().expect("a directory");
        let mut register = Register::open(dir.path(), 1);
        let refusal = "group=g\tis=stopped\treason=refused\tdir=/d";
        report(&mut register, 1, "group=g\tis=serving\tdir=/d\tvoters=1,2");
        report(&mut register, 2, refusal);
        register.on_event(ReplicaEvent::Closed(ClientId(1)));
        assert_eq!(listed(&register), ["group=g\tis=ended\tdir=/d\tvoters=1,2"]);
        report(&mut register, 3, refusal);
        assert_eq!(listed(&register), [format!("{refusal}\tvoters=1,2")]);
    }

    #[test]
    fn a_retirement_does_not_cover_a_replica_that_runs_during_or_after_it() {
        let dir = tempfile::tempdir().expect("a directory");
        let mut register = Register::open(dir.path(), 1);
        report(&mut register, 1, "group=during\tdir=/d");
        report(&mut register, 2, "group=before\tis=stopped\tdir=/d");
        let mut retired = Retirements::default();
        for group in ["before", "during", "after"] {
            retired.add(group.to_owned());
        }
        register.on_retirements(&retired);
        register.on_event(ReplicaEvent::Closed(ClientId(1)));
        report(&mut register, 3, "group=after\tis=stopped\tdir=/d");
        retired.add("other".to_owned());
        register.on_retirements(&retired);
        assert_eq!(listed(&register), ["group=after\tis=stopped\tdir=/d", "group=during\tis=ended\tdir=/d"]);
    }
}
