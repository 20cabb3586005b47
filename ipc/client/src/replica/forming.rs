//! The collection of reports at the start of a view.

use std::time::{Duration, Instant};

use super::report::{Report, Reports};
use super::view::{Cluster, View};
use crate::Member;

/// How long the members wait for another report if they have enough, at first. A member that is left out has departed
/// for the state machine and needs a snapshot, so this must be much longer than a busy host delays a thread.
pub const PATIENCE: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub struct Forming {
    reports: Reports,
    /// When to propose a view without the silent members.
    close_at: Option<Instant>,
}

impl Forming {
    pub fn reports(&self) -> &Reports {
        &self.reports
    }

    pub fn add(&mut self, sender: Member, report: Report, patience: Duration, now: Instant) {
        self.reports.insert(sender, report);
        self.close_at = now.checked_add(patience);
    }

    /// Whether a member that has reported is to propose that now.
    pub fn must_close(&self, cluster: &Cluster, now: Instant) -> bool {
        self.close_at.is_some_and(|at| at <= now) && View::form(&self.reports, cluster).is_ok()
    }

    pub fn mark_closed(&mut self) {
        self.close_at = None;
    }
}
