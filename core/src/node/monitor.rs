//! Checks the health of a node's ring, synchronization and flow control.

use std::collections::VecDeque;

use super::service_sync::ServiceSync;
use crate::config::NodeConfig;
use crate::flow::Flow;
use crate::health::{membership_change_time, Alarm, Delivery, Diagnosis, Fault, Notice, Refusal, Report};
use crate::observation::Observation;
use crate::output::{LogEvent, LogLevel, Output};
use crate::ring::{is_overdue, Ring};
use crate::service::cpg::Cpg;
use crate::service::Message;
use crate::time::{Instant, Span};

/// The state that is kept between checks.
#[derive(Debug, Default)]
pub struct MonitorState {
    /// The latest time that `Ring::progress` has returned; until it returns one, the time of the first check.
    progress: Option<Instant>,
    /// Whether the ring is still the same as at `progress`, with no membership change begun since.
    same_ring: bool,
    /// The alarm for interrupted delivery.
    interrupted: Alarm,
    /// The alarm for an unstable membership.
    unstable: Alarm,
    /// The alarm for a group that is blocked by backpressure.
    blocked: Alarm,
}

/// The observed parts of a node at one instant.
pub struct Monitor<'a> {
    pub state: &'a mut MonitorState,
    pub config: &'a NodeConfig,
    pub ring: &'a Ring<Message>,
    pub sync: &'a ServiceSync,
    /// Whether a local service delays synchronization. Only votequorum does, for its device.
    pub awaits_device: bool,
    pub flow: &'a Flow,
    pub cpg: &'a Cpg,
    pub outputs: &'a mut VecDeque<Output>,
    pub now: Instant,
}

impl Monitor<'_> {
    /// Logs lasting faults, and their end.
    #[inline]
    pub fn log_faults(&mut self) {
        let (now, grace, progress) =
            (self.now, membership_change_time(&self.config.totem), self.ring.progress(self.now));
        let interrupted = progress.is_none_or(|visit| is_overdue(visit, &self.config.totem, now));
        if let Some(notice) = self.state.interrupted.update(interrupted, grace, now) {
            let ended = format!("Message delivery resumed after {} ms", self.since_progress().0 / 1_000_000);
            self.log(notice, self.interruption(), &ended);
        }
        if let Some((before, visit)) = self.state.progress.zip(progress) {
            if self.state.same_ring && is_overdue(before, &self.config.totem, visit) {
                self.report_stall(visit.since(before));
            }
        }
        self.state.same_ring = progress.is_some();
        self.state.progress = progress.or(self.state.progress).or(Some(now));
        if let Some(notice) =
            self.state.unstable.update(self.ring.membership().disruptions().is_unstable(now), Span(0), now)
        {
            self.log(notice, self.instability(), "Membership is stable again");
        }
        if let Some(notice) = self.state.blocked.update(self.flow.is_blocked(), grace, now) {
            self.log(notice, self.blocked_group(), "No group is blocked any more");
        }
    }

    /// Checks, and returns all current faults, which include the services' `refusals`.
    pub fn report(&mut self, refusals: Vec<Refusal>) -> Report {
        self.log_faults();
        Report {
            delivery: match &self.state.interrupted {
                alarm if alarm.is_raised() => Delivery::Stalled,
                _ if self.is_interrupted() => Delivery::Interrupted,
                _ => Delivery::Running,
            },
            since_progress: self.since_progress(),
            ring: self.interruption(),
            membership: self.instability(),
            exclusion: self.ring.membership().exclusion(self.now).map(|it| self.diagnose(it)),
            quorum: self.ring.membership().withholding(self.now).map(|it| self.diagnose(it)),
            group: self.blocked_group(),
            services: refusals.into_iter().map(|refusal| self.diagnose(Fault::Refusal(refusal))).collect(),
        }
    }

    /// Reports a period without delivery on a ring without fast membership. With fast membership, the ring reports such
    /// periods itself, and names the members to blame.
    #[cold]
    fn report_stall(&mut self, duration: Span) {
        if self.ring.members().len() > 1 && self.ring.membership().terms().is_none() {
            self.outputs.push_back(Observation::Stall { duration, charged: Vec::new() }.into());
        }
    }

    /// Time since a token last showed that all members had every frame, or had received more than before.
    pub fn since_progress(&self) -> Span {
        self.now.since(self.state.progress.unwrap_or(self.now))
    }

    /// The alarm waits for half of the token timeout, but the wait for a member can begin, and even end, before that.
    fn is_interrupted(&self) -> bool {
        self.state.interrupted.holds() || self.ring.awaits_member(self.now)
    }

    fn interruption(&self) -> Option<Diagnosis> {
        self.is_interrupted().then(|| {
            let sync =
                || if self.awaits_device { Fault::QuorumDevice } else { Fault::Synchronizing(self.sync.missing()) };
            let cause = self.diagnose(self.ring.fault(self.now).unwrap_or_else(sync));
            let state = if self.state.interrupted.is_raised() { "stalled" } else { "interrupted" };
            let ms = self.since_progress().0 / 1_000_000;
            Diagnosis { what: format!("Message delivery {state} for {ms} ms. {}", cause.what), ..cause }
        })
    }

    fn instability(&self) -> Option<Diagnosis> {
        self.state.unstable.holds().then(|| self.diagnose(self.ring.membership().disruptions().fault(self.now)))
    }

    fn blocked_group(&self) -> Option<Diagnosis> {
        self.flow.fault(self.cpg.names()).map(|fault| self.diagnose(fault))
    }

    fn diagnose(&self, fault: Fault) -> Diagnosis {
        fault.diagnosis(self.config.data_path)
    }

    #[cold]
    #[track_caller]
    fn log(&mut self, notice: Notice, diagnosis: Option<Diagnosis>, ended: &str) {
        let (level, text) = match (notice, diagnosis) {
            (Notice::Raised, Some(Diagnosis { what, advice, .. })) => (LogLevel::Warning, format!("{what}. {advice}")),
            _ => (LogLevel::Notice, ended.to_owned()),
        };
        self.outputs.push_back(Output::Log(Box::new(LogEvent::new(level, "MAIN", text))));
    }
}
