//! The replication protocol. It does no I/O and reads no clock.
//!
//! The algorithm is viewstamped replication, with the group's total order in place of a leader. Every change of the
//! group or the ring starts a new *view*. Each member first sends a *report* with the *rank* of its log, which states
//! how recent that log is. The member with the highest rank is the *donor*, and the position in its report is the
//! view's *base*. All members continue from the base (see `view`), and those that lack it get it from the donor (see
//! `reception`). Members acknowledge the entries that they hold, and apply those that a majority has acknowledged.
//! Two properties of the group make that safe:
//!
//! - A member's messages keep their order, so any message that it sent in an earlier view arrives before its report for
//!   the current view. Such a message is ignored, because a member takes part in a view only from its report on.
//!   Messages therefore need no view number.
//! - When a ring breaks, members may miss different messages just before the configuration change. But a message that
//!   is sent after such a gap is delivered only in the next view, and that includes an acknowledgement. The entries
//!   that some member has acknowledged within a view thus have no gap on any member, so a rank covers only those.
//!
//! A member that is stopped does not report. The others then *close* the view, which means that they form it without
//! that member (see `forming`). Its late report starts the next view. A reload that changes the cluster's nodes starts
//! a view too (see `nodes`).
//!
//! A replica with a directory follows further rules, which `docs/internals/REPLICATION.md` explains.

use std::collections::BTreeSet;
use std::io;
use std::panic::{catch_unwind, AssertUnwindSafe};
use std::time::{Duration, Instant};

use super::active::{Active, Offer, BUFFERED_MAX};
use super::current::{Current, Outcome};
use super::disk::{Batch, Done, Job, Recovered};
use super::forming::{self, Forming};
use super::journal::Urgency;
use super::lease::{Lease, LeaseRequest};
use super::ledger::Ledger;
use super::older::OlderMembers;
use super::options::LossHandler;
use super::queue::{Call, Queue};
use super::report::{Rank, Report};
use super::saving::Saving;
use super::version::{Epoch, Position, Version};
use super::view::{Cluster, View};
use super::wire::{self, Frame};
use super::{Loss, OnLoss, ReplicaId, ReplicaOptions, StateMachine, Wait};
use crate::{Error, Member, Result};

/// A replica receives nothing while this many bytes wait for its disk. The daemon's flow control then takes over.
/// It also bounds a batch. A slow disk must sync one within the second for which the daemon waits for a replica to
/// read.
const BACKLOG_MAX: usize = 16 << 20;
/// No entries are sent while this many bytes are uncommitted. Together with `IN_FLIGHT_MAX`, that bounds every member's
/// log.
const UNCOMMITTED_MAX: usize = 64 << 20;
/// The maximum bytes of updates that all members together have sent and not received back.
const IN_FLIGHT_MAX: usize = 128 << 20;
/// How long a recipient waits for a silent donor that no other member replaces. It then starts a view, which leaves a
/// stopped donor out. The time doubles with each attempt, because the donor may just be slow to take its snapshot.
const DONOR_TIMEOUT: Duration = Duration::from_secs(60);

enum Phase {
    Forming(Forming),
    /// All members have reported, but they cannot form a view without replicas on further nodes.
    Blocked(Wait),
    /// The others have closed the view before this replica's report.
    Outside,
    /// The group has had an older member since the last start of a view (see `older`).
    Refusing,
    /// The view has a loss to report, and the loss handler must not run inside the state's method for a snapshot. The
    /// replica receives nothing until that method has returned.
    Deferred(Box<View>),
    Active(Box<Active>),
}

/// One replica. `T` is how the caller of an update or read is told its outcome.
pub struct Protocol<T> {
    me: Member,
    cluster: Cluster,
    quorate: bool,
    phase: Phase,
    older: OlderMembers,
    /// This field and the next seven are the contents of this replica's report.
    ledger: Ledger,
    witnessed: Option<Rank>,
    incarnation: u64,
    started: u64,
    waits_for_all: bool,
    last_epoch: Epoch,
    last_history: u64,
    waived: Option<BTreeSet<u32>>,
    /// Whether this replica's report is sent and not delivered yet. A report is valid for whichever view delivers it,
    /// because its sender's rank cannot change while it is in flight.
    report_in_flight: bool,
    /// Whether this replica has yet to send a `Restart`, for a change of the configured nodes or for a lease.
    restart_is_due: bool,
    /// How long this replica waits for a silent member's report.
    report_timeout: Duration,
    /// How long this replica waits for a silent donor.
    donor_timeout: Duration,
    /// Bytes of its own updates that are sent and not delivered yet.
    in_flight: usize,
    /// The snapshot that the state is writing to the directory.
    saving: Option<Saving>,
    queue: Queue<T>,
    on_loss: LossHandler,
    loss: Option<Loss>,
    lease: Option<Lease>,
    /// The buffer in which outgoing messages are encoded.
    frame: Vec<u8>,
}

impl<T> Protocol<T> {
    /// `seed` must be random, and `clock` is the time in nanoseconds since 1970.
    pub fn new(me: Member, seed: u64, clock: u64, options: ReplicaOptions) -> Protocol<T> {
        let outlives_restarts = options.saved.is_some() || options.directory.is_some();
        let waits_for_all = options.waits_for_all.unwrap_or(outlives_restarts);
        let version = match options.saved {
            Some(version) => version,
            None if options.initial_state_counts => Version::of_initial_state(seed),
            None => Version::at(Position { index: 0, digest: seed }),
        };
        Protocol {
            me,
            cluster: Cluster::default(),
            quorate: true,
            phase: Phase::Forming(Forming::default()),
            ledger: Ledger::new(version),
            witnessed: None,
            older: OlderMembers::default(),
            incarnation: seed,
            started: clock,
            waits_for_all,
            last_epoch: Epoch::default(),
            last_history: 0,
            waived: None,
            report_in_flight: false,
            restart_is_due: false,
            report_timeout: forming::REPORT_TIMEOUT,
            donor_timeout: DONOR_TIMEOUT,
            in_flight: 0,
            saving: None,
            queue: Queue::new(seed),
            on_loss: options.on_loss,
            loss: None,
            lease: options.lease.map(Lease::new),
            frame: Vec::new(),
        }
    }

    /// Continues from the contents of a directory. It must be called before the first event.
    pub fn recover(&mut self, recovered: Recovered, now: Instant) {
        self.last_epoch = recovered.standing.promised;
        self.last_history = recovered.standing.last_history;
        self.ledger.recover(recovered, now);
    }

    /// Wraps the state with which this replica starts.
    pub fn adopt<S>(&self, state: S) -> Current<S> {
        Current::new(state, self.version().clone())
    }

    pub fn id(&self) -> ReplicaId {
        ReplicaId { node: self.me.node, pid: self.me.pid, incarnation: self.incarnation }
    }

    /// The version of the applied state.
    pub fn version(&self) -> &Version {
        self.ledger.log().start()
    }

    /// The participants of its view.
    pub fn members(&self) -> impl Iterator<Item = ReplicaId> + Clone + '_ {
        let view = if let Phase::Active(active) = &self.phase { Some(&active.view) } else { None };
        view.into_iter().flat_map(|view| view.participants.values().copied())
    }

    /// Whether each participant of its view has a directory.
    pub fn is_durable(&self) -> bool {
        matches!(&self.phase, Phase::Active(active) if active.view.is_durable())
    }

    /// The last loss since the previous call.
    pub fn take_loss(&mut self) -> Option<Loss> {
        self.loss.take()
    }

    /// Queues an update or, without one, a barrier. An update renews the lease, because it may elect this replica.
    pub fn submit(&mut self, update: Option<Vec<u8>>, deadline: Option<Instant>, caller: T, now: Instant) {
        if let (Some(lease), Some(_)) = (&mut self.lease, &update) {
            lease.on_request(LeaseRequest::Renew, now);
        }
        self.queue.push(update, deadline, caller);
    }

    /// Lets the next view form without these absent nodes, unless the group has stopped waiting by itself.
    pub fn stop_waiting(&mut self, absent: &[u32]) {
        if !matches!(self.phase, Phase::Active(_)) {
            self.waived = Some(absent.iter().copied().collect());
            self.restart_is_due = true;
        }
    }

    pub fn set_quorate(&mut self, quorate: bool) {
        self.quorate = quorate;
    }

    /// Sets the configured nodes after a reload. A change needs a new view, which a `Restart` message starts at the
    /// same point for all members. No view has to end for it before the first ring event, when `nodes` is 0.
    pub fn set_nodes(&mut self, nodes: u64, listed: &BTreeSet<u32>) {
        self.restart_is_due |= nodes > 0 && (self.cluster.nodes != nodes || self.cluster.listed != *listed);
        self.cluster.nodes = nodes;
        self.cluster.listed.clone_from(listed);
    }

    /// Applies a change of the group or the ring, and starts a view. After an error from this method or from
    /// `on_message`, the replica must stop.
    pub fn on_change(&mut self, change: impl FnOnce(&mut Cluster)) -> Result<()> {
        let nodes = self.cluster.nodes;
        change(&mut self.cluster);
        // A ring with unlisted nodes changes the cluster's size. A report in flight still has the previous size.
        self.restart_is_due |= self.report_in_flight && self.cluster.nodes != nodes;
        self.older.retain(&self.cluster.members);
        self.start_forming();
        // A membership event lists at most 128 members, so this replica can be missing from it.
        self.cluster.members.contains(&self.me).then_some(()).ok_or(Error::Stopped("the group has too many members"))
    }

    fn start_forming(&mut self) {
        self.phase = if self.older.is_empty() { Phase::Forming(Forming::default()) } else { Phase::Refusing };
        if let Some(jobs) = self.ledger.jobs() {
            jobs.discard_transfers();
        }
    }

    /// Whether the next event may be passed on. If not, that changes after a result of the disk or the end of a
    /// snapshot.
    pub fn can_receive(&self) -> bool {
        let Some(storage) = &self.ledger.storage else { return true };
        let is_overrun = self.saving.is_some() && self.ledger.log().bytes() > BUFFERED_MAX;
        storage.backlog() < BACKLOG_MAX && !is_overrun && !matches!(self.phase, Phase::Deferred(_))
    }

    pub fn on_message(&mut self, sender: Member, bytes: &[u8], now: Instant) -> Result<()> {
        let is_member = self.cluster.members.binary_search(&sender).is_ok();
        // All members ignore the same messages: those of a later release or of a program that is no replica, and those
        // of a sender beyond the 128 listed members.
        if !is_member {
            return Ok(());
        }
        let Some(frame) = Frame::decode(bytes) else {
            if let Some(epoch) = wire::older_report(bytes) {
                self.on_older_report(sender, epoch);
            }
            return Ok(());
        };
        if sender == self.me {
            self.on_own_frame(&frame);
        }
        if self.cluster.is_transitional {
            return Ok(());
        }
        match frame {
            Frame::Restart => self.on_change(|_| {}),
            Frame::Close => self.on_close(now),
            Frame::Report(report) => self.on_report(sender, *report, now),
            frame => self.on_frame_of_view(sender, frame, now),
        }
    }

    fn on_own_frame(&mut self, frame: &Frame<'_>) {
        match frame {
            Frame::Entry { update: Some(update), .. } => self.in_flight = self.in_flight.saturating_sub(update.len()),
            Frame::Report(_) => self.report_in_flight = false,
            _ => {}
        }
    }

    fn on_frame_of_view(&mut self, sender: Member, frame: Frame<'_>, now: Instant) -> Result<()> {
        let Phase::Active(active) = &mut self.phase else { return Ok(()) };
        let is_ack = matches!(frame, Frame::Ack(_));
        active.on_frame(sender, frame, &mut self.ledger, now)?;
        active.try_adopt(&mut self.ledger, &mut self.queue, now);
        if is_ack && active.view.held_by_all().is_some() {
            self.report_timeout = forming::REPORT_TIMEOUT;
        }
        Ok(())
    }

    fn on_older_report(&mut self, sender: Member, mut epoch: Epoch) {
        if let Phase::Forming(forming) = &self.phase {
            epoch = forming.reports().values().map(Report::highest_epoch).fold(epoch, Epoch::max);
        }
        self.older.add(sender);
        self.start_forming();
        self.avoid_epoch_after(epoch);
    }

    /// Makes sure that this replica never uses the epoch that the others may derive from a `reported` one.
    fn avoid_epoch_after(&mut self, reported: Epoch) {
        self.last_epoch = self.last_epoch.max(reported.next(self.cluster.ring));
        if let Some(storage) = &mut self.ledger.storage {
            storage.promise(self.last_epoch, self.last_history);
        }
    }

    fn on_report(&mut self, sender: Member, report: Report, now: Instant) -> Result<()> {
        if matches!(self.phase, Phase::Refusing) {
            self.avoid_epoch_after(report.highest_epoch());
            // The others have seen no member leave, so only a `Restart` starts a view at the same point for all.
            self.restart_is_due |= self.older.remove(sender);
            return Ok(());
        }
        if matches!(&self.phase, Phase::Outside) || matches!(&self.phase, Phase::Active(it) if it.view.is_partial()) {
            // A member that was left out has reported, so it was only slow. Double the timeout: if snapshots take long,
            // each donor would otherwise be left out in turn, and its return would abort the next donor's transfer.
            self.report_timeout = self.report_timeout.saturating_mul(2);
            self.start_forming();
        }
        let Phase::Forming(forming) = &mut self.phase else { return Ok(()) };
        forming.add(sender, report, self.report_timeout, now);
        if forming.reports().len() == self.cluster.members.len() {
            match View::form(forming.reports(), &self.cluster) {
                Ok(view) => self.enter(view, now)?,
                Err(wait) => {
                    // A waiver that has had no effect must not end a later wait.
                    let own = forming.reports().get(&self.me);
                    if own.is_some_and(|report| report.waived.is_some()) {
                        self.waived = None;
                    }
                    self.phase = Phase::Blocked(wait);
                }
            }
        }
        Ok(())
    }

    /// Handles a proposal to form the view without the silent members. A replica that is collecting reports forms the
    /// view if they suffice.
    ///
    /// Several members may send a proposal for the same view, so a proposal may arrive after the view has formed.
    fn on_close(&mut self, now: Instant) -> Result<()> {
        let view = match &self.phase {
            // If the reports do not suffice, the view starts again, and `on_report` finds what it waits for.
            Phase::Forming(forming) => View::form(forming.reports(), &self.cluster).ok(),
            Phase::Outside | Phase::Refusing | Phase::Active(_) | Phase::Deferred(_) => return Ok(()),
            Phase::Blocked(_) => None,
        };
        match view {
            Some(view) if view.participants.contains_key(&self.me) => return self.enter(view, now),
            Some(_) => self.phase = Phase::Outside,
            None => self.start_forming(),
        }
        Ok(())
    }

    fn enter(&mut self, view: View, now: Instant) -> Result<()> {
        let mut losses = Vec::from_iter(view.shared_loss());
        if !self.ledger.log().contains(view.base.position) {
            losses.extend(view.loss_of(self.version()));
        }
        if !losses.is_empty() && self.saving.is_some() {
            self.phase = Phase::Deferred(Box::new(view));
            return Ok(());
        }
        for loss in losses {
            self.report_loss(loss)?;
        }
        self.lease.iter_mut().for_each(Lease::on_view);
        self.waived = None;
        self.witnessed = Some(view.base);
        self.last_epoch = self.last_epoch.max(view.epoch);
        self.last_history = view.roster.history;
        if let Some(storage) = &mut self.ledger.storage {
            storage.promise(self.last_epoch, self.last_history);
        }

        let mut active = Active::new(self.me, view, &self.ledger, now);
        if active.reception().is_some_and(|reception| reception.needs_snapshot()) {
            self.queue.fail_sent_updates();
        }
        active.try_adopt(&mut self.ledger, &mut self.queue, now);
        self.phase = Phase::Active(Box::new(active));
        Ok(())
    }

    fn report_loss(&mut self, loss: Loss) -> Result<()> {
        // The panic hook has printed the message of a panic.
        let answer = catch_unwind(AssertUnwindSafe(|| (self.on_loss)(&loss)));
        if answer.map_err(|_| Error::Stopped("its loss handler has panicked"))? == OnLoss::Stop {
            return Err(Error::Lost(Box::new(loss)));
        }
        self.loss = Some(loss);
        Ok(())
    }

    /// Performs the steps that need the application's state: restores it, applies committed entries, and takes a
    /// requested snapshot in memory. Fails if the state panics, and the replica must then stop.
    pub fn advance<S: StateMachine>(
        &mut self,
        current: &mut Current<S>,
        now: Instant,
        finish: impl FnMut(Call<T>, Outcome<S::Output>),
    ) -> Result<()> {
        current.call(|current| self.call_state(current, now, finish))
    }

    fn call_state<S: StateMachine>(
        &mut self,
        current: &mut Current<S>,
        now: Instant,
        mut finish: impl FnMut(Call<T>, Outcome<S::Output>),
    ) {
        let Phase::Active(active) = &mut self.phase else { return };
        if active.try_restore(&mut self.ledger, current, now) {
            self.donor_timeout = DONOR_TIMEOUT;
            // The replica may have expected to get the missed entries instead.
            self.queue.fail_sent_updates();
        }
        if !active.holds_log() {
            return;
        }
        while let Some(entry) = self.ledger.pop_until(active.view.committed.unwrap_or(0)) {
            let Some(outcome) = current.apply(&entry, self.ledger.log().start()) else { continue };
            if let Some(call) = self.queue.take(entry.id) {
                finish(call, outcome);
            }
        }
        current.version.clone_from(self.ledger.log().start());
        if self.ledger.storage.is_none() && active.must_donate_snapshot() {
            active.donate(&current.state, self.ledger.log());
        }
    }

    /// Returns true if the state is to write a snapshot to the directory now. Its bytes go to `extend_snapshot`, and
    /// its result to `end_snapshot`. In between, the protocol can do everything except `advance`.
    pub fn begin_snapshot(&mut self, now: Instant) -> bool {
        if let Phase::Active(active) = &mut self.phase {
            self.saving = Saving::begin(self.me, active, &mut self.ledger, now);
        }
        self.saving.is_some()
    }

    /// Returns false if the snapshot is no longer needed.
    pub fn extend_snapshot(&mut self, bytes: Vec<u8>) -> bool {
        let active = if let Phase::Active(active) = &self.phase { Some(&**active) } else { None };
        self.saving.as_mut().is_some_and(|saving| saving.extend(bytes, active, &mut self.ledger))
    }

    /// After an error, the replica must stop.
    pub fn end_snapshot(&mut self, result: io::Result<()>, now: Instant) -> Result<()> {
        let active = if let Phase::Active(active) = &mut self.phase { Some(&mut **active) } else { None };
        if let Some(saving) = self.saving.take() {
            saving.end(result, active, &mut self.ledger, now);
        }
        match std::mem::replace(&mut self.phase, Phase::Outside) {
            Phase::Deferred(view) => return self.enter(*view, now),
            phase => self.phase = phase,
        }
        Ok(())
    }

    /// The bytes that wait to be written to snapshot files.
    pub fn snapshot_backlog(&self) -> usize {
        self.ledger.storage.as_ref().map_or(0, |storage| storage.jobs.backlog())
    }

    /// Why the state has failed to write the snapshot that its directory needs.
    pub fn snapshot_failure(&self) -> Option<Error> {
        let reason = self.ledger.storage.as_ref()?.compaction.failure()?;
        Some(Error::Storage(format!("its snapshot has failed: {reason}")))
    }

    /// The next batch for the log on disk. Its result goes to `on_done`.
    pub fn take_batch(&mut self, urgency: Urgency, now: Instant) -> Option<Batch> {
        let applied = self.version().position.index;
        self.ledger.storage.as_mut()?.take_batch(applied, urgency, now)
    }

    /// The next job for the directory. Its result goes to `on_done`.
    pub fn take_job(&mut self) -> Option<Job> {
        self.ledger.jobs()?.pop()
    }

    pub fn on_done(&mut self, mut done: Done, now: Instant) {
        let Some(storage) = &mut self.ledger.storage else { return };
        match &mut done {
            Done::Synced { obsolete } => storage.on_synced(std::mem::take(obsolete)),
            Done::Extended { len } => storage.jobs.on_extended(*len),
            Done::Sealed { file, size } => storage.on_sealed(*file, *size),
            Done::Unpacked { .. } | Done::Read { .. } | Done::Recalled { .. } | Done::Removed => {}
        }
        if let Phase::Active(active) = &mut self.phase {
            active.on_done(done, &mut self.ledger, now);
            active.try_adopt(&mut self.ledger, &mut self.queue, now);
        }
    }

    /// Fails the calls whose time is up, and acts on the leases that have ended.
    pub fn expire(&mut self, now: Instant) {
        self.queue.expire(now, &Error::Unavailable(self.obstacle()));
        self.check_lease(now);
    }

    pub fn request_lease(&mut self, request: LeaseRequest, now: Instant) {
        self.lease.iter_mut().for_each(|lease| lease.on_request(request, now));
        self.check_lease(now);
    }

    /// Starts a view if this replica's lease has ended, or if a participant has been silent for as long (see `lease`).
    fn check_lease(&mut self, now: Instant) {
        if self.lease.as_mut().is_some_and(|lease| lease.take_end(now)) {
            // Incarnations are random, so the next number is as unique as the first. The number 0 is reserved.
            self.incarnation = self.incarnation.wrapping_add(1).max(1);
            self.restart_is_due = true;
            // The next view would send a pending candidacy again, and so elect an id that has no lease.
            self.queue.fail_all(&Error::Unavailable(self.obstacle()));
        }
        if let (Some(lease), Phase::Active(active)) = (&mut self.lease, &self.phase) {
            let (held, end) = (active.view.held_by_all(), self.ledger.log().end().index);
            self.restart_is_due |= active.holds_log() && lease.finds_silence(held, end, now);
        }
    }

    /// Fails all calls, because the replica stops.
    pub fn stop(&mut self, error: &Error) {
        self.queue.fail_all(error);
    }

    /// The calls that have failed or cannot be served.
    pub fn take_failed(&mut self) -> Vec<(Call<T>, Error)> {
        match self.readiness() {
            Err(error) if matches!(self.phase, Phase::Blocked(_) | Phase::Refusing) => self.queue.fail_all(&error),
            Err(error @ (Error::Unavailable(Wait::Quorum) | Error::Transfer(_))) => self.queue.fail_unsent(&error),
            _ => {}
        }
        std::mem::take(&mut self.queue.failed)
    }

    /// Succeeds if the replica is current and accepts updates; otherwise the error says why not.
    pub fn readiness(&self) -> Result<()> {
        if let (Phase::Active(active), true) = (&self.phase, self.quorate) {
            if let Some(reason) = active.reception().and_then(|reception| reception.failure.as_ref()) {
                return Err(Error::Transfer(reason.clone()));
            }
            if active.holds_log() && active.view.committed.is_some() {
                return Ok(());
            }
        }
        Err(Error::Unavailable(self.obstacle()))
    }

    /// The reason why pending calls have no result yet.
    pub fn obstacle(&self) -> Wait {
        if !self.quorate {
            return Wait::Quorum;
        }
        match &self.phase {
            Phase::Blocked(wait) => wait.clone(),
            Phase::Outside if self.ledger.is_writing() => Wait::Directory,
            Phase::Outside => Wait::Daemon,
            Phase::Refusing if self.older.is_empty() => Wait::Daemon,
            Phase::Refusing => Wait::OlderReplicas(self.older.to_vec()),
            Phase::Deferred(_) => Wait::State,
            Phase::Active(active) => active.obstacle(&self.ledger).unwrap_or(Wait::Daemon),
            Phase::Forming(forming) => {
                let silent = self.cluster.silent(forming.reports());
                if silent.contains(&self.me) && self.ledger.is_writing() {
                    return Wait::Directory;
                }
                // If this replica's own report has not come back, the others cannot be blamed.
                if silent.is_empty() || silent.contains(&self.me) {
                    return Wait::Daemon;
                }
                Wait::Replicas(silent)
            }
        }
    }

    /// Sends pending messages until `send` refuses one by returning false. Returns false if that happened, and true
    /// otherwise.
    pub fn flush(&mut self, now: Instant, mut send: impl FnMut(&[u8]) -> Result<bool>) -> Result<bool> {
        let mut buffer = std::mem::take(&mut self.frame);
        // This becomes false once `send` has refused a message, so that no later message overtakes that one.
        let mut is_open = true;
        let mut offer = |frame: Frame<'_>| -> Result<bool> {
            if is_open {
                buffer.clear();
                frame.encode(&mut buffer);
                is_open = send(&buffer)?;
            }
            Ok(is_open)
        };
        if self.restart_is_due && self.older.is_empty() && offer(Frame::Restart)? {
            self.restart_is_due = false;
        }
        self.send_for_next_view(&mut offer, now)?;
        self.send_in_view(&mut offer, now)?;
        self.frame = buffer;
        Ok(is_open)
    }

    fn send_for_next_view(&mut self, offer: &mut Offer<'_>, now: Instant) -> Result<()> {
        // The number of nodes is not known before the first ring event.
        let knows_ring = self.cluster.nodes > 0 && !self.cluster.is_transitional;
        // A replica whose disk hangs must stay silent, so that the others go on without it. It could otherwise become a
        // donor that never serves.
        let can_report = knows_ring && !self.report_in_flight && !self.ledger.is_writing();
        match &mut self.phase {
            Phase::Forming(forming) if forming.reports().contains_key(&self.me) => {
                let must_close = forming.must_close(&self.cluster, now);
                if must_close && offer(Frame::Close)? {
                    forming.mark_closed();
                }
            }
            Phase::Forming(_) | Phase::Outside if can_report => {
                self.report_in_flight = offer(Frame::Report(Box::new(self.report())))?;
            }
            _ => {}
        }
        Ok(())
    }

    fn report(&self) -> Report {
        let rank = self.ledger.rank();
        Report {
            rank,
            witnessed: self.witnessed,
            nodes: self.cluster.nodes,
            incarnation: self.incarnation,
            started: self.started,
            waits_for_all: self.waits_for_all,
            last_epoch: self.last_epoch,
            last_history: self.last_history,
            version: self.ledger.log().version(rank.position.index),
            listed: self.cluster.listed.clone(),
            log_sets: self.ledger.sets().clone(),
            has_directory: self.ledger.storage.is_some(),
            waived: self.waived.clone(),
        }
    }

    fn send_in_view(&mut self, offer: &mut Offer<'_>, now: Instant) -> Result<()> {
        let can_receive = self.can_receive();
        let Phase::Active(active) = &mut self.phase else { return Ok(()) };
        if !can_receive {
            active.excuse_donor(now);
        }
        if !active.send_promise(&self.ledger, offer)? {
            return Ok(());
        }
        if !active.holds_log() {
            let silence = active.send_request(offer, now)?;
            if silence >= self.donor_timeout && offer(Frame::Restart)? {
                self.donor_timeout = self.donor_timeout.saturating_mul(2);
            }
            return active.send_donation(&mut self.ledger, offer);
        }
        active.send_ack(&self.ledger, offer)?;

        let may_send = self.quorate && self.ledger.log().bytes() < UNCOMMITTED_MAX;
        let share = IN_FLIGHT_MAX / self.cluster.members.len().max(1);
        while may_send && self.in_flight < share {
            let Some(call) = self.queue.next_unsent() else { break };
            if !offer(Frame::Entry { id: call.id, update: call.update.as_deref() })? {
                break;
            }
            self.in_flight += call.len();
            self.queue.mark_sent();
        }
        active.send_donation(&mut self.ledger, offer)
    }
}
