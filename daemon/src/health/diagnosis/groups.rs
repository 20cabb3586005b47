//! Combines the members' reports into one picture of each group of replicas.
//!
//! A member of the cpg group need not have a report: it or its daemon may be of release 0.7.0, or its node may have
//! more reports than fit into a summary. Such a replica counts as working, unless the others say that it is behind.

use std::collections::{BTreeMap, BTreeSet};

use evensong_proto::replica::{Activity, Report};
use serde::Serialize;

use super::Cluster;

/// The condition of a replica, or of a node that should have one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum State {
    Serving,
    /// It is in the group, and no report of it has arrived.
    Unreported,
    Behind,
    Waiting,
    Stopped,
    Missing,
}

impl State {
    pub fn is_running(self) -> bool {
        !matches!(self, State::Stopped | State::Missing)
    }

    pub fn is_working(self) -> bool {
        matches!(self, State::Serving | State::Unreported)
    }
}

/// A replica, or a node that should have one.
#[derive(Clone, Copy, Debug)]
pub struct Seat<'a> {
    pub node: u32,
    /// `None` if no replica is known to have run there.
    pub pid: Option<u32>,
    pub state: State,
    /// The number of committed entries that it lacks.
    pub lag: Option<u64>,
    pub report: Option<&'a Report>,
}

/// One group of replicas.
#[derive(Clone, Debug)]
pub struct Group<'a> {
    /// The name of its cpg group.
    pub name: &'a str,
    /// Sorted by node.
    pub seats: Vec<Seat<'a>>,
    /// The report that is most likely to be current.
    pub best: Option<&'a Report>,
    /// Whether any replica has a directory. Only then are its replicas missed.
    pub has_directories: bool,
}

/// All groups, by name.
pub fn survey<'a>(cluster: &'a Cluster<'_>) -> Vec<Group<'a>> {
    let mut reports: BTreeMap<&str, Vec<(u32, &Report)>> = BTreeMap::new();
    for name in cluster.replica_groups.keys() {
        reports.insert(name, Vec::new());
    }
    for member in &cluster.members {
        let Some(summary) = member.summary else { continue };
        for report in &summary.roster.reports {
            reports.entry(&report.group).or_default().push((member.node, report));
        }
    }
    reports.into_iter().map(|(name, reports)| Group::new(cluster, name, &reports)).collect()
}

impl<'a> Group<'a> {
    fn new(cluster: &Cluster<'_>, name: &'a str, reports: &[(u32, &'a Report)]) -> Group<'a> {
        let best = reports.iter().map(|(_, report)| *report).max_by_key(|report| authority(report));
        let has_directories = reports.iter().any(|(_, report)| report.has_directory());
        let seats = reports.iter().map(|(node, report)| Seat::reported(*node, report)).collect();
        let mut group = Group { name, seats, best, has_directories };
        group.add_unreported(cluster.replica_groups.get(name).map_or(&[], Vec::as_slice));
        if has_directories {
            group.add_missing(cluster);
        }
        group.mark_behind(reports);
        group.seats.sort_by_key(|seat| (seat.node, seat.pid));
        group
    }

    /// Adds the `members` of the cpg group that have no report. They replace an ended replica of their node, but not
    /// the failure of one: a tool that joins there must not hide that.
    fn add_unreported(&mut self, members: &[(u32, u32)]) {
        // A replica may lose the connection for its reports, and go on working.
        let seats = self.seats.iter().filter(|seat| seat.state != State::Missing);
        let reported = BTreeSet::from_iter(seats.map(|seat| (seat.node, seat.pid)));
        let mut nodes = BTreeSet::new();
        for &(node, pid) in members {
            if !reported.contains(&(node, Some(pid))) {
                self.seats.push(Seat { node, pid: Some(pid), state: State::Unreported, lag: None, report: None });
                nodes.insert(node);
            }
        }
        self.seats.retain(|seat| seat.state != State::Missing || !nodes.contains(&seat.node));
    }

    fn add_missing(&mut self, cluster: &Cluster<'_>) {
        let seated = self.nodes_with(|_| true);
        for &node in self.expected() {
            let is_listed = cluster.layout.discovery || cluster.layout.nodes.contains_key(&node);
            if is_listed && !seated.contains(&node) {
                self.seats.push(Seat { node, pid: None, state: State::Missing, lag: None, report: None });
            }
        }
    }

    /// A replica whose process is frozen, or whose disk hangs, does not know that it is behind. The others do.
    fn mark_behind(&mut self, reports: &[(u32, &Report)]) {
        let mut behind: BTreeMap<u32, Option<u64>> = BTreeMap::new();
        for (node, lag) in reports.iter().flat_map(|(_, report)| &report.behind) {
            let highest = behind.entry(*node).or_default();
            *highest = (*highest).max(*lag);
        }
        let is_protected = self.is_protected();
        for seat in &mut self.seats {
            let Some(lag) = behind.get(&seat.node) else { continue };
            if seat.state.is_working() && seat.can_count(is_protected) {
                seat.state = State::Behind;
                seat.lag = seat.lag.max(*lag);
            }
        }
    }

    pub fn is_protected(&self) -> bool {
        self.best.is_some_and(|report| report.is_protected)
    }

    /// The nodes that count for its majority; empty if they are unknown.
    pub fn voters(&self) -> &'a [u32] {
        self.best.map_or(&[], |report| &report.voters)
    }

    /// The nodes on which it is to run; empty if they are unknown.
    pub fn expected(&self) -> &'a [u32] {
        self.best.map_or(&[], |report| &report.expected)
    }

    /// The smallest majority of the voters.
    pub fn majority(&self) -> usize {
        self.voters().len() / 2 + 1
    }

    /// The nodes with a replica that can count, and whose state is wanted.
    pub fn nodes_with(&self, is_wanted: impl Fn(State) -> bool) -> BTreeSet<u32> {
        let seats = self.seats.iter().filter(|seat| is_wanted(seat.state) && seat.can_count(self.is_protected()));
        seats.map(|seat| seat.node).collect()
    }

    /// The number of voters with a replica whose state is wanted.
    pub fn voters_with(&self, is_wanted: impl Fn(State) -> bool) -> usize {
        let nodes = self.nodes_with(is_wanted);
        self.voters().iter().filter(|node| nodes.contains(node)).count()
    }

    /// How many more voters may fail before the group stops. It is negative if the group has stopped, and `None` if the
    /// voters are unknown.
    pub fn spare(&self) -> Option<i64> {
        if self.voters().is_empty() {
            return None;
        }
        Some(self.voters_with(State::is_working) as i64 - self.majority() as i64)
    }

    /// Whether the group is durable, and the ring lacks the nodes for its majority.
    pub fn needs_absent_nodes(&self, cluster: &Cluster<'_>) -> bool {
        let present = self.voters().iter().filter(|node| cluster.is_member(**node)).count();
        self.has_directories && !self.voters().is_empty() && present < self.majority()
    }
}

/// The greatest value is that of the report which knows the group's nodes best.
fn authority(report: &Report) -> impl Ord {
    let applied = report.measurements.map(|measurements| measurements.applied);
    // A replica that has stopped may belong to another history.
    let has_failed = report.activity == Activity::Stopped;
    let is_serving = report.activity == Activity::Serving;
    (!report.expected.is_empty(), is_serving, report.is_protected, report.has_directory(), !has_failed, applied)
}

impl<'a> Seat<'a> {
    fn reported(node: u32, report: &'a Report) -> Seat<'a> {
        let state = match report.activity {
            Activity::Serving => State::Serving,
            Activity::Behind => State::Behind,
            Activity::Waiting => State::Waiting,
            Activity::Stopped => State::Stopped,
            Activity::Ended => State::Missing,
        };
        let mut lag = None;
        if state.is_running() {
            lag = report.measurements.and_then(|measurements| measurements.lag);
        }
        Seat { node, pid: Some(report.pid), state, lag, report: Some(report) }
    }

    /// In a protected group, a replica without a directory only follows.
    pub fn can_count(&self, is_protected: bool) -> bool {
        !is_protected || self.report.is_none_or(Report::has_directory)
    }
}
