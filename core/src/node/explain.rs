//! Explains service synchronization and the votes in the debug log.

use evensong_proto::ids::{NodeId, RingId};

use super::shared::Shared;
use crate::debug::{DebugEvent, SyncEvent, SyncStep, Tally, Topic, Voter, VotesEvent};
use crate::service::votequorum::Votequorum;
use crate::time::{Instant, Span};

/// A step that has lasted this long is reported while it waits, because it may never end.
const SLOW_STEP: Span = Span::from_millis(500);

/// What the running step has been reported to wait for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Wait {
    #[default]
    Nothing,
    Device,
    Members,
}

/// Follows the steps of a synchronization. It does so even while the debug log is off, so that a log that is switched
/// on during a slow step has the right times.
#[derive(Debug, Default)]
pub struct SyncLog {
    /// The running step, and its start.
    running: Option<(SyncStep, Instant)>,
    wait: Wait,
    /// The member whose message has completed the running step.
    last: Option<NodeId>,
}

impl SyncLog {
    pub fn on_start(&mut self, ring: RingId, members: &[NodeId], shared: &mut Shared) {
        *self = SyncLog::default();
        if members.len() > 1 {
            self.running = Some((SyncStep::Lists, shared.now));
        }
        report(shared, || SyncEvent::Started { ring });
    }

    pub fn on_last_message(&mut self, origin: NodeId) {
        self.last = Some(origin);
    }

    /// The running step has ended. `next` is the service that follows, if any does.
    pub fn on_step_done(&mut self, next: Option<u32>, shared: &mut Shared) {
        if let Some((step, began)) = self.running {
            let took = shared.now.since(began);
            // In a fast step, the order of the members is only that of the token.
            let last = if took >= SLOW_STEP { self.last } else { None };
            report(shared, || SyncEvent::StepDone { step, took, last });
        }
        let running = next.map(|service| (SyncStep::Service(service), shared.now));
        *self = SyncLog { running, ..SyncLog::default() };
    }

    /// The running step waits for the local quorum device.
    pub fn on_device_wait(&mut self, shared: &mut Shared) {
        let Some((step, _)) = self.running else { return };
        if self.wait != Wait::Device && shared.ring.debug().has(Topic::Sync) {
            self.wait = Wait::Device;
            report(shared, || SyncEvent::AwaitsDevice { step });
        }
    }

    /// The running step does not wait for the local quorum device.
    pub fn on_progress(&mut self, shared: &mut Shared) {
        let Some((step, began)) = self.running else { return };
        if self.wait == Wait::Device {
            self.wait = Wait::Nothing;
            let waited = shared.now.since(began);
            report(shared, || SyncEvent::DeviceWaitEnded { step, waited });
        }
    }

    /// Reports a slow step once, with the members that are `missing`.
    #[inline]
    pub fn tick(&mut self, missing: impl FnOnce() -> Vec<NodeId>, shared: &mut Shared) {
        let Some((step, began)) = self.running else { return };
        let waited = shared.now.since(began);
        let is_news = self.wait == Wait::Nothing && waited >= SLOW_STEP;
        if is_news && shared.ring.debug().has(Topic::Sync) {
            self.wait = Wait::Members;
            report(shared, || SyncEvent::AwaitsMembers { step, waited, missing: missing() });
        }
    }

    pub fn on_abort(&mut self, missing: impl FnOnce() -> Vec<NodeId>, shared: &mut Shared) {
        let Some((step, began)) = self.running.take() else { return };
        let waited = shared.now.since(began);
        report(shared, || SyncEvent::Aborted { step, waited, missing: missing() });
    }
}

fn report(shared: &mut Shared, event: impl FnOnce() -> SyncEvent) {
    if shared.ring.debug().has(Topic::Sync) {
        shared.outputs.push_back(DebugEvent::Sync(event()).into());
    }
}

/// The votes that the debug log has last reported.
#[derive(Debug, Default)]
pub struct VotesLog {
    voters: Vec<Voter>,
    tally: Option<Tally>,
}

impl VotesLog {
    /// Reports the members whose votes have changed, and then the count if that has changed.
    #[cold]
    pub fn follow(&mut self, votequorum: &Votequorum, shared: &mut Shared) {
        let Some((voters, tally)) = votequorum.count() else { return };
        if voters != self.voters {
            let changed = voters.iter().filter(|voter| !self.voters.contains(voter));
            shared.outputs.extend(changed.map(|voter| DebugEvent::Votes(VotesEvent::Voter(*voter)).into()));
            self.voters = voters;
        }
        if self.tally != Some(tally) {
            self.tally = Some(tally);
            shared.outputs.push_back(DebugEvent::Votes(VotesEvent::Tally(tally)).into());
        }
    }
}
