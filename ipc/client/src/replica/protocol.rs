//! The replication protocol. It does no I/O and reads no clock.
//!
//! The algorithm is viewstamped replication, with the group's total order in place of a leader. Every change of the
//! group or the ring starts a new *view*. Each member first sends a *report* with the *rank* of its log, which states
//! how recent that log is. The member with the highest rank is the *donor*, and the position in its report is the
//! view's *base*. All members continue from the base (see `view`), and those that lack it get a snapshot from the donor
//! (see `transfer`). Members acknowledge the entries that they hold, and apply those that a majority has acknowledged.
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

use std::collections::BTreeSet;
use std::panic::{catch_unwind, AssertUnwindSafe};
use std::time::{Duration, Instant};

use super::current::Current;
use super::forming::{self, Forming};
use super::lease::{Lease, LeaseRequest};
use super::log::{Content, Entry, Log};
use super::nodes::NodeSets;
use super::options::LossHandler;
use super::queue::{Call, Queue};
use super::report::{Configuration, Extension, Rank, Report};
use super::transfer::{Donation, Reception};
use super::version::{Epoch, Position, Version};
use super::view::{Cluster, View};
use super::wire::Frame;
use super::{Loss, OnLoss, ReplicaId, ReplicaOptions, StateMachine, Update, Wait};
use crate::{Error, Member, Result};

/// The maximum bytes of entries that a replica buffers while it waits for a snapshot.
const RECEPTION_MAX: usize = 256 << 20;
/// No entries are sent while this many bytes are uncommitted. Together with `IN_FLIGHT_MAX`, that bounds every member's
/// log.
const UNCOMMITTED_MAX: usize = 64 << 20;
/// The maximum bytes of updates that all members together have sent and not received back.
const IN_FLIGHT_MAX: usize = 128 << 20;
/// How long a recipient waits for a silent donor before it starts a view, which leaves a stopped donor out. The time
/// doubles with each attempt, because the donor may just be slow to take its snapshot.
const DONOR_TIMEOUT: Duration = Duration::from_secs(60);

/// How a call has ended.
pub enum Outcome<O> {
    Applied(O),
    /// The barrier entry of a read was applied. The value is [`Current::restores`] at that time.
    Passed(u64),
    Failed(Error),
}

enum Phase {
    Forming(Forming),
    /// All members have reported, but they cannot form a view without replicas on further nodes.
    Blocked(Wait),
    /// The others have closed the view before this replica's report.
    Outside,
    Active(Box<Active>),
}

struct Active {
    view: View,
    /// The incoming state transfer, until this replica holds the view's log.
    reception: Option<Reception>,
    donation: Donation,
    /// The last index that this replica has acknowledged. One acknowledgement is in flight at a time, so each covers
    /// more entries as the load rises.
    sent_ack: Option<u64>,
}

/// One replica. `T` is how the caller of an update or read is told its outcome.
pub struct Protocol<T> {
    me: Member,
    cluster: Cluster,
    quorate: bool,
    phase: Phase,
    /// This field and the next three are the contents of this replica's report. The extension's version and
    /// configuration are filled in for each report.
    rank: Rank,
    log_sets: NodeSets,
    witnessed: Option<Rank>,
    extension: Extension,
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
    /// The log starts at the applied state, and includes `rank.position`.
    log: Log,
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
        let waits_for_all = options.waits_for_all.unwrap_or(options.saved.is_some());
        let version = options.saved.unwrap_or_else(|| Version::at(Position { index: 0, digest: seed }));
        Protocol {
            me,
            cluster: Cluster::default(),
            quorate: true,
            phase: Phase::Forming(Forming::default()),
            // A saved state may lack entries that its node acknowledged after saving it, so it ranks like an initial
            // state.
            rank: Rank { epoch: Epoch::default(), position: version.position },
            log_sets: NodeSets::default(),
            witnessed: None,
            log: Log::new(version.clone()),
            extension: Extension {
                incarnation: seed,
                started: clock,
                waits_for_all,
                last_epoch: Epoch::default(),
                last_history: 0,
                version,
                configuration: None,
            },
            report_in_flight: false,
            restart_is_due: false,
            report_timeout: forming::REPORT_TIMEOUT,
            donor_timeout: DONOR_TIMEOUT,
            in_flight: 0,
            queue: Queue::new(seed),
            on_loss: options.on_loss,
            loss: None,
            lease: options.lease.map(Lease::new),
            frame: Vec::new(),
        }
    }

    /// Wraps the state with which this replica starts.
    pub fn adopt<S>(&self, state: S) -> Current<S> {
        Current::new(state, self.version().clone())
    }

    pub fn id(&self) -> ReplicaId {
        ReplicaId { node: self.me.node, pid: self.me.pid, incarnation: self.extension.incarnation }
    }

    /// The version of the applied state.
    pub fn version(&self) -> &Version {
        self.log.start()
    }

    /// The participants of its view.
    pub fn members(&self) -> impl Iterator<Item = ReplicaId> + Clone + '_ {
        let view = if let Phase::Active(active) = &self.phase { Some(&active.view) } else { None };
        view.into_iter().flat_map(|view| view.participants.values().copied())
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
        self.phase = Phase::Forming(Forming::default());
        // A membership event lists at most 128 members, so this replica can be missing from it.
        self.cluster.members.contains(&self.me).then_some(()).ok_or(Error::Stopped("the group has too many members"))
    }

    pub fn on_message(&mut self, sender: Member, bytes: &[u8], now: Instant) -> Result<()> {
        let is_member = self.cluster.members.binary_search(&sender).is_ok();
        // All members ignore the same messages: those of a later release or of a program that is no replica, and those
        // of a sender beyond the 128 listed members.
        let Some(frame) = Frame::decode(bytes).filter(|_| is_member) else { return Ok(()) };
        if let (Frame::Entry { update: Some(update), .. }, true) = (&frame, sender == self.me) {
            self.in_flight = self.in_flight.saturating_sub(update.len());
        }
        let (active, frame) = match (&mut self.phase, frame) {
            (_, Frame::Restart) => return self.on_change(|_| {}),
            (_, Frame::Close) => return self.on_close(now),
            (_, Frame::Report(report)) => return self.on_report(sender, *report, now),
            (Phase::Active(active), frame) => (&mut **active, frame),
            _ => return Ok(()),
        };
        let Active { view, reception, donation, .. } = active;
        let Some(&author) = view.participants.get(&sender) else { return Ok(()) };
        let is_overrun = reception.as_ref().is_some_and(|reception| reception.log.bytes() > RECEPTION_MAX);
        let log = reception.as_mut().map_or(&mut self.log, |reception| &mut reception.log);
        match frame {
            Frame::Entry { .. } if is_overrun => return Err(Error::Stopped("too many updates wait for its snapshot")),
            Frame::Entry { id, update } => log.push(Entry::new(id, author, update)),
            Frame::Ack(index) if index > log.end().index => return Err(Error::Stopped("it has missed an update")),
            Frame::Ack(index) => {
                view.on_ack(sender, index);
                if view.held_by_all().is_some() {
                    self.report_timeout = forming::REPORT_TIMEOUT;
                }
                self.raise_rank();
            }
            Frame::Request if view.donor == self.me => donation.request(),
            Frame::Chunk { .. } if sender == self.me => donation.on_chunk(),
            Frame::Chunk { total, offset, data } => {
                reception.iter_mut().for_each(|it| it.on_chunk(total, offset, data, now))
            }
            Frame::Failure(reason) => reception.iter_mut().for_each(|it| it.on_failure(reason, now)),
            Frame::Request | Frame::Report(_) | Frame::Restart | Frame::Close => {}
        }
        Ok(())
    }

    fn on_report(&mut self, sender: Member, report: Report, now: Instant) -> Result<()> {
        self.report_in_flight &= sender != self.me;
        if matches!(&self.phase, Phase::Outside) || matches!(&self.phase, Phase::Active(it) if it.view.is_partial()) {
            // A member that was left out has reported, so it was only slow. Double the timeout: if snapshots take long,
            // each donor would otherwise be left out in turn, and its return would abort the next donor's transfer.
            self.report_timeout = self.report_timeout.saturating_mul(2);
            self.phase = Phase::Forming(Forming::default());
        }
        let Phase::Forming(forming) = &mut self.phase else { return Ok(()) };
        forming.add(sender, report, self.report_timeout, now);
        if forming.reports().len() == self.cluster.members.len() {
            match View::form(forming.reports(), &self.cluster) {
                Ok(view) => self.enter(view, now)?,
                Err(wait) => self.phase = Phase::Blocked(wait),
            }
        }
        Ok(())
    }

    /// Handles a proposal to form the view without the silent members. A replica that is collecting reports forms the
    /// view if they suffice.
    ///
    /// Several members may send a proposal for the same view, so a proposal may arrive after the view has formed. A
    /// replica of release 0.3.0 reads each proposal as `Restart`, and newer replicas must then start a new view with
    /// it. They therefore ignore a late proposal only if they are outside the view, or if their active view has no
    /// replica of that release.
    fn on_close(&mut self, now: Instant) -> Result<()> {
        let view = match &self.phase {
            // If the reports do not suffice, the view starts again, and `on_report` finds what it waits for.
            Phase::Forming(forming) => View::form(forming.reports(), &self.cluster).ok(),
            Phase::Outside => return Ok(()),
            Phase::Active(active) if active.view.roster.is_some() => return Ok(()),
            Phase::Active(_) | Phase::Blocked(_) => None,
        };
        match view {
            Some(view) if view.participants.contains_key(&self.me) => return self.enter(view, now),
            Some(_) => self.phase = Phase::Outside,
            None => self.phase = Phase::Forming(Forming::default()),
        }
        Ok(())
    }

    fn enter(&mut self, view: View, now: Instant) -> Result<()> {
        let base = view.base.position;
        let has_base = self.log.contains(base);
        for loss in view.shared_loss().into_iter().chain(view.loss_of(self.log.start()).filter(|_| !has_base)) {
            // The panic hook has printed the message of a panic, here and in `advance`.
            let answer = catch_unwind(AssertUnwindSafe(|| (self.on_loss)(&loss)));
            if answer.map_err(|_| Error::Stopped("its loss handler has panicked"))? == OnLoss::Stop {
                return Err(Error::Lost(Box::new(loss)));
            }
            self.loss = Some(loss);
        }
        self.lease.iter_mut().for_each(Lease::on_view);
        self.witnessed = Some(view.base);
        self.extension.last_epoch = self.extension.last_epoch.max(view.epoch);
        self.extension.last_history = view.roster.as_ref().map_or(self.extension.last_history, |it| it.history);
        let mut reception = (!has_base).then(|| Reception::new(base, view.format(), now));
        if has_base {
            self.log.truncate(base.index);
            self.queue.resend_missing(&self.log);
        } else {
            self.queue.fail_sent_updates();
        }
        if let Some(entry) = view.first_entry() {
            reception.as_mut().map_or(&mut self.log, |reception| &mut reception.log).push(entry);
        }
        self.phase = Phase::Active(Box::new(Active { view, reception, donation: Donation::Idle, sent_ack: None }));
        self.raise_rank();
        Ok(())
    }

    /// Once this replica holds the view's log, its rank is the view's highest acknowledged position, or else the view's
    /// base.
    fn raise_rank(&mut self) {
        let Phase::Active(active) = &self.phase else { return };
        let Active { view, reception: None, .. } = &**active else { return };
        let acknowledged = view.acknowledged.and_then(|index| self.log.position(index));
        (self.rank, self.log_sets) = match acknowledged {
            Some(position) => (Rank { epoch: view.epoch, position }, view.sets().clone()),
            None => (view.base, view.base_sets().clone()),
        };
    }

    /// Performs the steps that need the application's state: restores it, applies committed entries, and takes a
    /// requested snapshot. Fails if the state panics, and the replica must then stop.
    pub fn advance<S: StateMachine>(
        &mut self,
        current: &mut Current<S>,
        now: Instant,
        finish: impl FnMut(Call<T>, Outcome<S::Output>),
    ) -> Result<()> {
        current.has_panicked |= catch_unwind(AssertUnwindSafe(|| self.call_state(current, now, finish))).is_err();
        current.intact().map(drop)
    }

    fn call_state<S: StateMachine>(
        &mut self,
        current: &mut Current<S>,
        now: Instant,
        mut finish: impl FnMut(Call<T>, Outcome<S::Output>),
    ) {
        if let Phase::Active(active) = &mut self.phase {
            if let Some(log) = active.reception.as_mut().and_then(|it| it.restore(&mut current.state, now)) {
                (self.log, active.reception, self.donor_timeout) = (log, None, DONOR_TIMEOUT);
                (current.restores, current.changes) = (current.restores + 1, current.changes + 1);
                self.raise_rank();
            }
        }
        let Phase::Active(active) = &mut self.phase else { return };
        let Active { view, reception: None, donation, .. } = &mut **active else { return };
        while let Some(Entry { id, content }) = self.log.pop_until(view.committed.unwrap_or(0)) {
            let stamp = self.log.start().stamp();
            current.changes += u64::from(!matches!(content, Content::Barrier));
            let outcome = match content {
                Content::Update { sender, data } => {
                    Outcome::Applied(current.state.execute(Update::new(&data, sender, stamp)))
                }
                Content::Barrier => Outcome::Passed(current.restores),
                Content::Roster(roster) => {
                    current.state.set_members(&roster.members, stamp);
                    continue;
                }
            };
            if let Some(call) = self.queue.take(id) {
                finish(call, outcome);
            }
        }
        current.version.clone_from(self.log.start());
        donation.prepare(&current.state, &self.log, view.base.position.index, view.format());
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
            // Incarnations are random, so the next number is as unique as the first. Release 0.3.0 has the number 0.
            self.extension.incarnation = self.extension.incarnation.wrapping_add(1).max(1);
            self.restart_is_due = true;
            // The next view would send a pending candidacy again, and so elect an id that has no lease.
            self.queue.fail_all(&Error::Unavailable(self.obstacle()));
        }
        if let (Some(lease), Phase::Active(active)) = (&mut self.lease, &self.phase) {
            let (held, end) = (active.view.held_by_all(), self.log.end().index);
            self.restart_is_due |= active.reception.is_none() && lease.finds_silence(held, end, now);
        }
    }

    /// Fails all calls, because the replica stops.
    pub fn stop(&mut self, error: &Error) {
        self.queue.fail_all(error);
    }

    /// The calls that have failed or cannot be served.
    pub fn take_failed(&mut self) -> Vec<(Call<T>, Error)> {
        match self.readiness() {
            Err(error) if matches!(self.phase, Phase::Blocked(_)) => self.queue.fail_all(&error),
            Err(error @ (Error::Unavailable(Wait::Quorum) | Error::Transfer(_))) => self.queue.fail_unsent(&error),
            _ => {}
        }
        std::mem::take(&mut self.queue.failed)
    }

    /// Succeeds if the replica is current and accepts updates; otherwise the error says why not.
    pub fn readiness(&self) -> Result<()> {
        if let (Phase::Active(active), true) = (&self.phase, self.quorate) {
            match &active.reception {
                Some(Reception { failure: Some(reason), .. }) => return Err(Error::Transfer(reason.clone())),
                None if active.view.committed.is_some() => return Ok(()),
                _ => {}
            }
        }
        Err(Error::Unavailable(self.obstacle()))
    }

    /// The reason why pending calls have no result yet.
    pub fn obstacle(&self) -> Wait {
        let members = match &self.phase {
            _ if !self.quorate => return Wait::Quorum,
            Phase::Blocked(wait) => return wait.clone(),
            Phase::Outside => return Wait::Daemon,
            Phase::Forming(forming) => self.cluster.silent(forming.reports()),
            Phase::Active(active) if active.reception.is_some() => return Wait::Snapshot(active.view.donor),
            Phase::Active(active) if active.view.committed >= Some(self.log.end().index) => return Wait::Daemon,
            Phase::Active(active) => active.view.behind(self.log.end().index),
        };
        // If this replica's own message has not come back, the others cannot be blamed.
        if members.is_empty() || members.contains(&self.me) {
            Wait::Daemon
        } else {
            Wait::Replicas(members)
        }
    }

    /// Sends pending messages until `send` refuses one by returning false. Returns false if that happened, and true
    /// otherwise.
    pub fn flush(&mut self, now: Instant, mut send: impl FnMut(&[u8]) -> Result<bool>) -> Result<bool> {
        // This becomes false once `send` has refused a message, so that no later message overtakes that one.
        let mut is_open = true;
        let mut offer = |frame: Frame<'_>| -> Result<bool> {
            self.frame.clear();
            frame.encode(&mut self.frame);
            is_open = is_open && send(&self.frame)?;
            Ok(is_open)
        };
        self.restart_is_due = self.restart_is_due && !offer(Frame::Restart)?;
        match &mut self.phase {
            Phase::Forming(forming) if forming.reports().contains_key(&self.me) => {
                if forming.must_close(&self.cluster, now) && offer(Frame::Close)? {
                    forming.mark_closed();
                }
            }
            // Before the first ring event, the number of nodes is not known.
            Phase::Forming(_) | Phase::Outside if !self.report_in_flight && self.cluster.nodes > 0 => {
                let version = self.log.version(self.rank.position.index);
                let (listed, log_sets) = (self.cluster.listed.clone(), self.log_sets.clone());
                let configuration = Some(Configuration { listed, log_sets });
                let extension = Some(Extension { version, configuration, ..self.extension.clone() });
                let report =
                    Report { rank: self.rank, witnessed: self.witnessed, nodes: self.cluster.nodes, extension };
                self.report_in_flight = offer(Frame::Report(Box::new(report)))?;
            }
            Phase::Forming(_) | Phase::Outside | Phase::Blocked(_) => {}
            Phase::Active(active) => match &mut **active {
                Active { reception: Some(reception), .. } => {
                    if reception.must_request(now) && offer(Frame::Request)? {
                        reception.mark_requested(now);
                    } else if reception.silence(now) >= self.donor_timeout && offer(Frame::Restart)? {
                        self.donor_timeout = self.donor_timeout.saturating_mul(2);
                    }
                }
                Active { view, donation, sent_ack, .. } => {
                    let end = self.log.end().index;
                    if *sent_ack == view.ack_of(self.me) && *sent_ack < Some(end) && offer(Frame::Ack(end))? {
                        *sent_ack = Some(end);
                    }
                    let may_send = self.quorate && self.log.bytes() < UNCOMMITTED_MAX;
                    let share = IN_FLIGHT_MAX / self.cluster.members.len().max(1);
                    while let Some(call) = self.queue.next_unsent().filter(|_| may_send && self.in_flight < share) {
                        if !offer(Frame::Entry { id: call.id, update: call.update.as_deref() })? {
                            break;
                        }
                        self.in_flight += call.len();
                        self.queue.mark_sent();
                    }
                    while donation.next_frame().map_or(Ok(false), &mut offer)? {
                        donation.mark_sent();
                    }
                }
            },
        }
        Ok(is_open)
    }
}
