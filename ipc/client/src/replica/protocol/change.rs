//! Decides when a view ends, and which view comes next. `Protocol` follows the `Transition` that it returns.
//!
//! Every change of the group or the ring ends the view, and so does a `Restart` message. Each member then sends its
//! report. All members receive the same reports in the same order, so they form the same view from them (see `view`).
//!
//! A member that is stopped does not report. The others then *close* the view, which means that they form it without
//! that member (see `forming`). Its late report starts the next view. A reload that changes the cluster's nodes starts
//! a view too (see `model::nodes`).

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use super::cluster::Cluster;
use super::forming::{Forming, REPORT_TIMEOUT};
use super::ledger::Ledger;
use super::lineage::{self, Refusal};
use super::older::OlderMembers;
use super::reporter::Reporter;
use super::view::{View, HISTORY_SPREAD};
use super::Outlet;
use crate::replica::model::report::{Highest, Report, Reports};
use crate::replica::model::wire::{Audience, Frame};
use crate::replica::public::Wait;
use crate::{Error, Member, Result};

/// What a message means for the replica's view.
#[must_use]
pub enum Transition {
    Stay,
    /// The view has ended.
    End,
    /// The view has ended, and the replica has used up the numbers of a view that it refuses (see `older`).
    Refuse,
    Enter(Box<View>),
    /// The replica's directory does not belong to the group.
    Stop(Box<Refusal>),
}

enum Stage {
    Collecting(Forming),
    /// All members have reported, but they cannot form a view without replicas on further nodes.
    Blocked(Wait),
    /// The others have closed the view before this replica's report.
    Outside,
    /// The group has had an older member since the last start of a view (see `older`).
    Refusing,
    /// A view has formed with this replica, and without some other members.
    Partial,
    /// A view has formed with all members.
    Whole,
}

pub struct ViewChange {
    me: Member,
    cluster: Cluster,
    /// The nodes to which the application has restricted the group, if any.
    chosen: BTreeSet<u32>,
    stage: Stage,
    older: OlderMembers,
    /// Whether this replica's report is sent and not delivered yet. A report is valid for whichever view delivers it,
    /// because its sender's rank cannot change while it is in flight.
    report_in_flight: bool,
    /// Whether this replica has yet to send a `Restart`.
    restart_is_due: bool,
    /// How long this replica waits for a silent member's report.
    report_timeout: Duration,
}

impl ViewChange {
    pub fn new(me: Member, chosen: BTreeSet<u32>) -> ViewChange {
        ViewChange {
            me,
            chosen,
            cluster: Cluster::default(),
            stage: Stage::Collecting(Forming::default()),
            older: OlderMembers::default(),
            report_in_flight: false,
            restart_is_due: false,
            report_timeout: REPORT_TIMEOUT,
        }
    }

    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// Asks for a new view, which a `Restart` message starts at the same point for all members.
    pub fn request_restart(&mut self) {
        self.restart_is_due = true;
    }

    /// Sets the configured nodes. No view has to end for that before the first ring event, when `nodes` is 0.
    pub fn set_nodes(&mut self, nodes: u64, listed: &BTreeSet<u32>) {
        let mut next = Cluster { nodes, listed: listed.clone(), ..self.cluster.clone() };
        next.restrict(&self.chosen);
        let has_changed = self.cluster.nodes != next.nodes || self.cluster.listed != next.listed;
        if nodes > 0 && has_changed {
            self.request_restart();
        }
        self.cluster = next;
    }

    /// Applies a change of the group or the ring, which always ends the view.
    pub fn on_change(&mut self, change: impl FnOnce(&mut Cluster)) -> Result<()> {
        let nodes = self.cluster.nodes;
        change(&mut self.cluster);
        self.cluster.restrict(&self.chosen);
        // A ring with unlisted nodes changes the cluster's size. A report in flight still has the previous size.
        if self.report_in_flight && self.cluster.nodes != nodes {
            self.request_restart();
        }
        self.older.retain(&self.cluster.members);
        self.stage = if self.older.is_empty() { Stage::Collecting(Forming::default()) } else { Stage::Refusing };
        // A membership event lists at most 128 members, so this replica can be missing from it.
        if !self.cluster.members.contains(&self.me) {
            return Err(Error::Stopped("the group has too many members"));
        }
        Ok(())
    }

    pub fn on_own_report(&mut self) {
        self.report_in_flight = false;
    }

    pub fn on_report(&mut self, sender: Member, report: Report, reporter: &mut Reporter, now: Instant) -> Transition {
        match &mut self.stage {
            Stage::Collecting(forming) => {
                forming.add(sender, report, self.report_timeout, now);
                self.form_if_complete(reporter)
            }
            Stage::Outside | Stage::Partial => {
                // A member that was left out has reported, so it was only slow. Double the timeout: if snapshots take
                // long, each donor would otherwise be left out in turn, and its return would abort the next transfer.
                self.report_timeout = self.report_timeout.saturating_mul(2);
                let mut forming = Forming::default();
                forming.add(sender, report, self.report_timeout, now);
                self.stage = Stage::Collecting(forming);
                Transition::End
            }
            Stage::Refusing => {
                let was_last = self.older.remove(sender);
                if was_last {
                    // The others have seen no member leave, so they do not start a view by themselves.
                    self.request_restart();
                }
                self.refuse(report.highest(), reporter)
            }
            Stage::Blocked(_) | Stage::Whole => Transition::Stay,
        }
    }

    fn form_if_complete(&mut self, reporter: &mut Reporter) -> Transition {
        let Stage::Collecting(forming) = &self.stage else { return Transition::Stay };
        let reports = forming.reports();
        if reports.len() != self.cluster.members.len() {
            return Transition::Stay;
        }
        if let Some(refusal) = self.refusal(reports) {
            return Transition::Stop(refusal);
        }
        match View::form(reports, &self.cluster) {
            // Release 0.7.0 has not read the report of a refused member, and waits for it (see `lineage`).
            Ok(view) if view.is_partial() => Transition::Stay,
            Ok(view) => self.enter(view),
            Err(wait) => {
                // A waiver that has had no effect must not end a later wait.
                if reports.get(&self.me).is_some_and(|report| report.waived.is_some()) {
                    reporter.withdraw_waiver();
                }
                self.stage = Stage::Blocked(wait);
                Transition::Stay
            }
        }
    }

    fn refusal(&self, reports: &Reports) -> Option<Box<Refusal>> {
        lineage::admit(reports, &self.cluster).ok()?.refused.remove(&self.me).map(Box::new)
    }

    /// Handles a proposal to form the view without the silent members. Several members may send one for the same view,
    /// so it may arrive after the view has formed.
    pub fn on_close(&mut self) -> Transition {
        let view = match &self.stage {
            Stage::Collecting(forming) => match self.refusal(forming.reports()) {
                Some(refusal) => return Transition::Stop(refusal),
                None => View::form(forming.reports(), &self.cluster).ok(),
            },
            Stage::Blocked(_) => None,
            Stage::Outside | Stage::Refusing | Stage::Partial | Stage::Whole => return Transition::Stay,
        };
        match view {
            Some(view) if view.participants().contains_key(&self.me) => return self.enter(view),
            Some(_) => self.stage = Stage::Outside,
            // The reports do not suffice, so the view starts again, and `on_report` finds what it waits for.
            None => self.stage = Stage::Collecting(Forming::default()),
        }
        Transition::Stay
    }

    fn enter(&mut self, view: View) -> Transition {
        assert!(self.older.is_empty(), "a replica joins no view beside an older member");
        self.stage = if view.is_partial() { Stage::Partial } else { Stage::Whole };
        Transition::Enter(Box::new(view))
    }

    /// Handles the report of a member of release 0.6.0 or earlier, which has these `highest` numbers.
    pub fn on_older_report(&mut self, sender: Member, mut highest: Highest, reporter: &mut Reporter) -> Transition {
        if let Stage::Collecting(forming) = &self.stage {
            highest = forming.reports().values().map(Report::highest).fold(highest, Highest::max);
        }
        self.older.add(sender);
        self.refuse(highest, reporter)
    }

    /// Stays out of the view that the others may form, and uses up the epoch and the history ids that they can derive
    /// from the `reported` numbers.
    fn refuse(&mut self, reported: Highest, reporter: &mut Reporter) -> Transition {
        self.stage = Stage::Refusing;
        reporter.use_up_epoch(reported.epoch.next(self.cluster.ring));
        reporter.use_up_history(reported.history.saturating_add(HISTORY_SPREAD));
        Transition::Refuse
    }

    /// Called when all participants have acknowledged the view's log, so none of them is slow.
    pub fn reset_timeout(&mut self) {
        self.report_timeout = REPORT_TIMEOUT;
    }

    /// Sends whichever of a `Restart`, this replica's report and a `Close` is due.
    pub fn send(&mut self, reporter: &Reporter, ledger: &Ledger, offer: &mut Outlet<'_>, now: Instant) -> Result<()> {
        if !self.older.is_empty() {
            return Ok(());
        }
        if self.restart_is_due {
            let is_sent = offer(Audience::All, Frame::Restart)?;
            self.restart_is_due = !is_sent;
        }
        // The number of nodes is not known before the first ring event.
        let knows_ring = self.cluster.nodes > 0 && !self.cluster.is_transitional;
        // A replica whose disk hangs must stay silent, so that the others go on without it. It could otherwise become a
        // donor that never serves.
        let can_report = knows_ring && !self.report_in_flight && !ledger.is_writing();
        match &mut self.stage {
            Stage::Collecting(forming) if forming.reports().contains_key(&self.me) => {
                if !forming.must_close(&self.cluster, now) {
                    return Ok(());
                }
                let is_sent = offer(close_audience(forming.reports(), &self.cluster), Frame::Close)?;
                if is_sent {
                    forming.mark_closed();
                }
            }
            Stage::Collecting(_) | Stage::Outside if can_report => {
                let report = reporter.report(ledger, &self.cluster);
                let audience = if report.is_exclusive() { Audience::Later } else { Audience::All };
                self.report_in_flight = offer(audience, Frame::Report(Box::new(report)))?;
            }
            _ => {}
        }
        Ok(())
    }

    /// Whether no view can form until the group or the cluster changes.
    pub fn is_blocked(&self) -> bool {
        matches!(self.stage, Stage::Blocked(_) | Stage::Refusing)
    }

    /// Why the replica is in no view.
    pub fn obstacle(&self, ledger: &Ledger) -> Wait {
        // If this replica's own report has not come back, the others cannot be blamed.
        let own_delay = if ledger.is_writing() { Wait::Directory } else { Wait::Daemon };
        match &self.stage {
            Stage::Collecting(forming) => {
                let silent = self.cluster.silent(forming.reports());
                if silent.contains(&self.me) {
                    own_delay
                } else if silent.is_empty() {
                    Wait::Daemon
                } else {
                    Wait::Replicas(silent)
                }
            }
            Stage::Blocked(wait) => wait.clone(),
            Stage::Outside => own_delay,
            Stage::Refusing if !self.older.is_empty() => Wait::OlderReplicas(self.older.to_vec()),
            Stage::Refusing | Stage::Partial | Stage::Whole => Wait::Daemon,
        }
    }
}

/// A member of release 0.7.0 would answer the closing of a view that it cannot form with a new report, which would end
/// that view again.
fn close_audience(reports: &Reports, cluster: &Cluster) -> Audience {
    View::form(reports, cluster).map_or(Audience::All, |view| view.audience())
}
