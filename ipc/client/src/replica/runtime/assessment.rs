//! Turns the samples of a replica into its report for the daemon.
//!
//! Under load, every replica always lacks some entries. So a replica is *behind* only if it keeps lacking entries that
//! were committed seconds ago. Each replica judges the other voters too, because one that is frozen reports nothing.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use evensong_proto::replica::{Activity, Comparison, Measurements, Report};

use super::gauges::Gauges;
use crate::replica::public::{self, Figures, Remark, Role, Wait};
use crate::Error;

/// A replica is expected to have the entries that were committed this long ago.
const ALLOWED_LAG: Duration = Duration::from_secs(2);
/// Another voter is behind once it has missed that for this long. A new view starts without acknowledgements.
const CONFIRMATION: Duration = Duration::from_millis(900);

/// The values of a replica at one moment.
pub struct Sample {
    pub condition: Condition,
    pub figures: Figures,
    pub remarks: Vec<Remark>,
    pub at: Instant,
}

pub enum Condition {
    Ready { is_durable: bool },
    Waiting(Wait),
    Stopped(Error),
}

#[derive(Clone)]
pub struct Assessment {
    report: Report,
    /// `None` without a directory.
    gauges: Option<Arc<Gauges>>,
    lags: Lags,
}

impl Assessment {
    /// `group` is the name of the cpg group.
    pub fn new(group: &str, gauges: Option<Arc<Gauges>>) -> Assessment {
        let directory = gauges.as_ref().map(|gauges| gauges.path().display().to_string()).unwrap_or_default();
        let report = Report { group: group.to_owned(), pid: std::process::id(), directory, ..Report::default() };
        Assessment { report, gauges, lags: Lags::default() }
    }

    pub fn has_directory(&self) -> bool {
        self.gauges.is_some()
    }

    pub fn report(&self) -> &Report {
        &self.report
    }

    pub fn take(&mut self, sample: Sample) {
        let Sample { condition, figures, remarks, at } = sample;
        match condition {
            Condition::Ready { is_durable } => {
                self.report.is_durable = is_durable;
                self.judge_progress(&figures, at);
            }
            Condition::Waiting(wait) => self.pause(Activity::Waiting, format!("waits for {wait}")),
            Condition::Stopped(error) => self.pause(Activity::Stopped, reason_of(&error)),
        }
        self.report.measurements = Some(self.measure(&figures));
        let report = &mut self.report;
        report.role = role_name(figures.role).to_owned();
        report.is_protected = figures.is_protected;
        report.program_version = figures.program_version;
        report.group_version = figures.group_version;
        report.has_digest = figures.has_digest;
        report.comparison = figures.comparison.as_ref().map(comparison);
        report.voters = figures.voters;
        report.expected = figures.expected;
        report.is_diverged = remarks.iter().any(|remark| matches!(remark, Remark::Diverged(_)));
        report.remarks = remarks.iter().map(Remark::to_string).collect();
    }

    /// Records that the replica has not started, so that it has no figures.
    pub fn note_refusal(&mut self, program_version: u32, error: &Error) {
        self.pause(Activity::Stopped, reason_of(error));
        self.report.program_version = program_version;
    }

    /// Records that the replica's thread has sent no sample for seconds.
    pub fn note_silence(&mut self) {
        if self.report.activity != Activity::Waiting {
            self.report.activity = Activity::Behind;
            self.report.reason = format!("waits for {}", Wait::State);
            self.report.behind.clear();
        }
    }

    fn pause(&mut self, activity: Activity, reason: String) {
        self.report.activity = activity;
        self.report.reason = reason;
        self.report.behind.clear();
        self.lags = Lags::default();
    }

    fn judge_progress(&mut self, figures: &Figures, now: Instant) {
        self.report.activity = Activity::Serving;
        self.report.reason.clear();
        let Some(committed) = figures.committed else { return };
        let due = self.lags.due(committed, now);
        if due.is_some_and(|due| figures.applied.position < due) {
            self.report.activity = Activity::Behind;
            self.report.reason = "applies updates too slowly".to_owned();
        }
        let mut acknowledged = BTreeMap::from_iter(figures.voters.iter().map(|node| (*node, None)));
        for (member, index) in &figures.acknowledged {
            if let Some(highest) = acknowledged.get_mut(&member.node) {
                *highest = (*index).max(*highest);
            }
        }
        self.report.behind = self.lags.behind(&acknowledged, due, committed, now);
    }

    fn measure(&self, figures: &Figures) -> Measurements {
        let reached = figures.applied.position.min(figures.logged);
        Measurements {
            applied: (figures.applied.history, figures.applied.position),
            lag: figures.committed.map(|committed| committed.saturating_sub(reached)),
            disk_bytes: self.gauges.as_ref().and_then(|gauges| gauges.bytes()),
            sync_us: self.gauges.as_ref().and_then(|gauges| gauges.sync_us()),
        }
    }
}

/// The status says itself that the replica has stopped.
fn reason_of(error: &Error) -> String {
    let text = error.to_string();
    text.strip_prefix("the replica has stopped, because ").unwrap_or(&text).to_owned()
}

fn role_name(role: Role) -> &'static str {
    match role {
        Role::Voter => "voter",
        Role::Learner => "learner",
        Role::Follower => "follower",
    }
}

fn comparison(comparison: &public::Comparison) -> Comparison {
    Comparison {
        count: comparison.count,
        stamp: (comparison.stamp.history, comparison.stamp.position),
        agreeing: comparison.agreeing.len() as u64,
        differing: comparison.differing.iter().map(|member| member.node).collect(),
        has_majority: comparison.has_majority,
    }
}

/// Follows the commit index, to find the voters that lag behind it.
#[derive(Clone, Default)]
struct Lags {
    /// The commit index of the samples since the last one that is at least `ALLOWED_LAG` old.
    commits: VecDeque<(Instant, u64)>,
    /// Since when each voter has lacked entries that are due.
    suspects: BTreeMap<u32, Instant>,
}

impl Lags {
    /// Records the commit index, and returns the one that every replica should have reached.
    fn due(&mut self, committed: u64, now: Instant) -> Option<u64> {
        // A new history can have lower indexes.
        self.commits.retain(|(_, earlier)| *earlier <= committed);
        self.commits.push_back((now, committed));
        let old = self.commits.iter().take_while(|(at, _)| now.duration_since(*at) >= ALLOWED_LAG).count();
        self.commits.drain(..old.checked_sub(1)?);
        self.commits.front().map(|(_, index)| *index)
    }

    /// The voters that are behind, each with the number of entries that it lacks.
    fn behind(
        &mut self,
        acknowledged: &BTreeMap<u32, Option<u64>>,
        due: Option<u64>,
        committed: u64,
        now: Instant,
    ) -> BTreeMap<u32, Option<u64>> {
        let before = std::mem::take(&mut self.suspects);
        let mut behind = BTreeMap::new();
        for (node, index) in acknowledged {
            if *index >= due {
                continue;
            }
            let since = before.get(node).copied().unwrap_or(now);
            self.suspects.insert(*node, since);
            if now.duration_since(since) >= CONFIRMATION {
                behind.insert(*node, index.map(|index| committed.saturating_sub(index)));
            }
        }
        behind
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The seconds at which a voter is behind, if the group commits 1,000 entries per second.
    fn seconds_behind(acknowledged: impl Fn(u64) -> Option<u64>) -> Vec<u64> {
        let start = Instant::now();
        let mut lags = Lags::default();
        let mut seconds = Vec::new();
        for second in 10..20 {
            let now = start + Duration::from_secs(second);
            let due = lags.due(1000 * second, now);
            if !lags.behind(&BTreeMap::from([(2, acknowledged(second))]), due, 1000 * second, now).is_empty() {
                seconds.push(second);
            }
            assert!(lags.commits.len() <= 3);
        }
        seconds
    }

    #[test]
    fn a_voter_is_behind_only_while_it_keeps_lacking_old_entries() {
        assert_eq!(seconds_behind(|second| Some(1000 * second - 1500)), [0_u64; 0]);
        assert_eq!(seconds_behind(|second| if second == 15 { None } else { Some(1000 * second) }), [0_u64; 0]);
        assert_eq!(seconds_behind(|second| Some(1000 * second - 5000)), Vec::from_iter(13..20));
        assert_eq!(seconds_behind(|second| Some(if second < 17 { 11_000 } else { 1000 * second })), [15, 16]);
    }
}
