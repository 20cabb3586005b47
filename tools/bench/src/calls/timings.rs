//! Collects the times of the calls, and pairs each time on evensong with corosync's in the same setting.

use std::fmt::{self, Display};

use super::SPEC;
use crate::plan::Goal;
use crate::report::Row;
use crate::target::Build;

/// A call that takes less than this many microseconds on both daemons has no goal. Such a call does not reach the
/// daemon, and makes at most one system call.
const NEGLIGIBLE_US: f64 = 2.0;

/// Whose libraries and commands the client uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Libraries {
    Evensong,
    Corosync,
}

impl Libraries {
    pub const ALL: [Libraries; 2] = [Libraries::Evensong, Libraries::Corosync];

    /// Corosync's libraries spend much of a call's time themselves, so a daemon can gain less with them.
    pub fn goal(self) -> Goal {
        match self {
            Libraries::Evensong => Goal::RatioAtMost { must: 1.0, aim: 0.5 },
            Libraries::Corosync => Goal::RatioAtMost { must: 1.1, aim: 0.67 },
        }
    }
}

impl Display for Libraries {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Libraries::Evensong => out.write_str("evensong's libraries"),
            Libraries::Corosync => out.write_str("corosync's libraries"),
        }
    }
}

/// What other processes do with the CPUs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Load {
    Idle,
    Busy,
}

impl Load {
    pub const ALL: [Load; 2] = [Load::Idle, Load::Busy];
}

impl Display for Load {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Load::Idle => out.write_str("idle host"),
            Load::Busy => out.write_str("busy host"),
        }
    }
}

/// The circumstances of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setting {
    pub nodes: usize,
    pub groups: usize,
    /// The keys in addition to the daemon's own.
    pub keys: usize,
    pub load: Load,
}

impl Display for Setting {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Setting { nodes, groups, load, .. } = self;
        write!(out, "{nodes} nodes, {groups} groups, {load}")
    }
}

/// The times of one call in one setting, with one set of libraries.
pub struct Call {
    pub name: String,
    pub setting: Setting,
    pub libraries: Libraries,
    pub row: Row,
}

impl Call {
    fn goal(&self) -> Goal {
        let is_negligible = |time: Option<f64>| time.is_some_and(|time| time < NEGLIGIBLE_US);
        if is_negligible(self.row.ours.median) && is_negligible(self.row.reference.median) {
            return Goal::None;
        }
        self.libraries.goal()
    }
}

/// The calls that have been measured so far.
#[derive(Default)]
pub struct Timings {
    calls: Vec<Call>,
    failures: Vec<String>,
}

impl Timings {
    /// Adds the results of one run. A run on corosync is the reference for both sets of libraries.
    pub fn add(&mut self, setting: Setting, daemon: Build, libraries: Libraries, times: &[(String, f64)]) {
        let concerned = if daemon == Build::Corosync { &Libraries::ALL[..] } else { &[libraries] };
        for (name, time) in times {
            for libraries in concerned {
                self.row(setting, *libraries, name).column(daemon.into()).push(*time);
            }
        }
    }

    /// Records why a run has no results.
    pub fn add_failure(&mut self, why: String) {
        self.failures.push(why);
    }

    pub fn failures(&self) -> &[String] {
        &self.failures
    }

    fn row(&mut self, setting: Setting, libraries: Libraries, name: &str) -> &mut Row {
        let is_same = |call: &Call| call.setting == setting && call.libraries == libraries && call.name == name;
        let position = self.calls.iter().position(is_same).unwrap_or(self.calls.len());
        if position == self.calls.len() {
            let row = Row::new(SPEC.key, &format!("{setting}, {libraries}: {name}"), "us", "corosync");
            self.calls.push(Call { name: name.to_owned(), setting, libraries, row });
        }
        &mut self.calls[position].row
    }

    /// The calls that have run on evensong, each checked against its goal.
    pub fn into_calls(mut self) -> Vec<Call> {
        self.calls.retain(|call| !call.row.ours.is_empty());
        for call in &mut self.calls {
            let goal = call.goal();
            call.row.judge(goal);
        }
        self.calls
    }
}
