//! Keeps a panic in the diagnosis from ending the daemon.
//!
//! All members diagnose the same summaries, so one that causes a panic would end the whole cluster. After a panic the
//! evidence may be inconsistent, and the diagnosis stops until the daemon is restarted. Only the history and the
//! daemon's own failures, which include the panic, remain.

use std::time::Instant;

use evensong_core::containment::contain_panic;
use evensong_core::node::Node;

use super::diagnosis::{self, Problem};
use super::listing::Listing;
use super::replicas::Replicas;
use super::roster::Roster;
use super::summary::Summary;
use super::{failure_findings, Health};
use crate::failures::{self, Operation};
use crate::history::{event, History, Record};
use crate::log::{self, Subsystem};

/// The event loop's only access to the diagnosis.
#[derive(Debug)]
pub struct Guarded {
    health: Health,
    is_stopped: bool,
}

impl Guarded {
    /// Takes a diagnosis that has just started.
    pub fn new(health: Health) -> Guarded {
        Guarded { health, is_stopped: false }
    }

    /// Runs `work`, unless the diagnosis has stopped.
    #[inline]
    pub fn with(&mut self, work: impl FnOnce(&mut Health)) {
        if !self.is_stopped {
            contain_panic(|| work(&mut self.health)).unwrap_or_else(|panic| self.stop(&panic));
        }
    }

    #[cold]
    fn stop(&mut self, panic: &str) {
        self.is_stopped = true;
        self.health.history.add(Record::new(event::PROBLEM, report_panic(panic)));
        self.list_failures(Instant::now());
        // The other members show this last summary, instead of findings that nothing would ever withdraw.
        let summary = Summary { ring: self.health.peers.ring.seq, ..self.health.summary.clone() };
        self.health.outgoing = Some(summary.encode()).filter(|_| self.health.synchronized);
    }

    /// Replaces a review.
    fn list_failures(&mut self, now: Instant) {
        let Health { summary, problems, reviewed, setup, .. } = &mut self.health;
        let findings = failure_findings(&[], now);
        *summary =
            Summary { findings, replicas: Replicas::default(), roster: Roster::default(), ..std::mem::take(summary) }
                .bounded();
        (*problems, *reviewed) = (diagnosis::own_problems(&setup.layout, setup.node, summary), Some(now));
    }

    /// The file that events are appended to.
    pub fn history(&mut self) -> &mut History {
        &mut self.health.history
    }

    /// The encoded summary that the event loop has yet to pass to the core for multicast.
    #[inline]
    pub fn take_outgoing(&mut self) -> Option<Vec<u8>> {
        self.health.outgoing.take()
    }

    /// Whether [`Health::review`] is due.
    #[inline]
    pub fn is_due(&self, now: Instant) -> bool {
        !self.is_stopped && now >= self.health.due
    }

    /// When the event loop must wake up for the next review, if at all.
    pub fn deadline(&self) -> Option<Instant> {
        (!self.is_stopped && self.health.urgent).then_some(self.health.due)
    }

    /// Called before a client reads the health data. Returns whether the caller must run a review first.
    pub fn on_query(&mut self, now: Instant) -> bool {
        let mut is_stale = false;
        self.with(|health| is_stale = health.on_query(now));
        if self.is_stopped {
            self.list_failures(now);
        }
        is_stale
    }

    /// Whether the problems may lack a change of the files, because the check that a query has started still runs.
    pub fn awaits_check(&self) -> bool {
        !self.is_stopped && self.health.awaits_check
    }

    /// The time of the last review.
    pub fn reviewed(&self) -> Option<Instant> {
        self.health.reviewed
    }

    /// The problems as of the last review, the worst first.
    pub fn problems(&self) -> &[Problem] {
        &self.health.problems
    }

    /// The record of each node, for `evensong status` and `corosync-cfgtool -R`; none once the diagnosis has stopped.
    pub fn records(&mut self, now: Instant) -> Vec<(u32, serde_json::Value)> {
        let mut records = Vec::new();
        self.with(|health| records = health.records(now));
        records
    }

    /// The records of the groups of replicas; none once the diagnosis has stopped.
    pub fn listing(&mut self, node: &Node) -> Listing {
        let mut listing = Listing::default();
        self.with(|health| listing = Listing::new(&health.cluster(node)));
        listing
    }
}

/// Logs and lists a panic in any thread of the diagnosis. Returns the line of the log.
pub(super) fn report_panic(panic: &str) -> String {
    let text = format!("The diagnosis has stopped with an internal error: {panic}. Please report this as a bug");
    log::error!(Subsystem::Main, "{text}");
    failures::set(Operation::Diagnosis, format!("internal error: {panic}"));
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{self, Source};
    use crate::health::{Kind, Setup};

    #[test]
    fn a_panic_stops_the_diagnosis_and_is_shown_to_this_node_and_the_others() {
        let (dir, now) = (tempfile::tempdir().expect("a directory"), Instant::now());
        let config = config::load(Source::BuiltIn, "").for_start().expect("the built-in configuration is valid");
        let mut guarded =
            Guarded::new(Health::start(Setup { state_dir: dir.path().into(), ..Setup::new(&config) }, "1"));
        guarded.with(|health| health.synchronized = true);
        guarded.with(|_| panic!("no such peer"));
        let mut has_run = false;
        guarded.with(|_| has_run = true);
        assert!(!has_run && !guarded.on_query(now) && !guarded.is_due(Instant::now()) && guarded.deadline().is_none());
        let is_shown = |it: &Problem| it.kind == Kind::DaemonError && it.what.contains("internal error: no such peer");
        assert!(guarded.problems().iter().any(is_shown), "{:?}", guarded.problems());
        let sent = guarded.take_outgoing().and_then(|bytes| Summary::decode(&bytes)).expect("a last summary");
        assert!(sent.findings.iter().any(|finding| finding.detail.contains("no such peer")));
    }
}
