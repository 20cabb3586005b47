//! The start of a view (see `protocol`): collects each member's report, and times out members that stay silent.

use std::time::{Duration, Instant};

use super::cluster::Cluster;
use super::view::View;
use crate::replica::model::report::{Report, Reports};
use crate::Member;

/// How long a replica waits for further reports once there are enough to form a view. `change` doubles this time when
/// a member that was left out proves to be merely slow. The state machine treats a member that is left out as departed,
/// and that member later needs a snapshot. So the timeout must be much longer than the scheduling delays on a busy
/// host.
pub const REPORT_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub struct Forming {
    reports: Reports,
    /// When to *close* the view: to propose that it forms without the silent members. Each report restarts the timeout.
    close_at: Option<Instant>,
}

impl Forming {
    pub fn reports(&self) -> &Reports {
        &self.reports
    }

    pub fn add(&mut self, sender: Member, report: Report, timeout: Duration, now: Instant) {
        self.reports.insert(sender, report);
        self.close_at = now.checked_add(timeout);
    }

    /// Whether the timeout has passed and the reports suffice, so that this member should propose a view without the
    /// silent members.
    pub fn must_close(&self, cluster: &Cluster, now: Instant) -> bool {
        self.close_at.is_some_and(|at| at <= now) && View::form(&self.reports, cluster).is_ok()
    }

    /// Records that this member has sent its proposal.
    pub fn mark_closed(&mut self) {
        self.close_at = None;
    }
}
