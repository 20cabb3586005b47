//! The replication protocol. It does no I/O and reads no clock.
//!
//! The algorithm is viewstamped replication, with the group's total order in place of a leader. Every change of the
//! group or the ring starts a new *view*. Each member first sends a *report* with the *rank* of its log, which states
//! how recent that log is. The member with the highest rank is the *donor*, and the position in its report is the
//! view's *base*. All members continue from the base (see `view`), and those that lack it get it from the donor (see
//! `transfer`). Members acknowledge the entries that they hold, and apply those that a majority has acknowledged.
//! Two properties of the group make that safe:
//!
//! - A member's messages keep their order, so any message that it sent in an earlier view arrives before its report for
//!   the current view. Such a message is ignored, because a member takes part in a view only from its report on.
//!   Messages therefore need no view number.
//! - When a ring breaks, members may miss different messages just before the configuration change. But a message that
//!   is sent after such a gap is delivered only in the next view, and that includes an acknowledgement. The entries
//!   that some member has acknowledged within a view thus have no gap on any member, so a rank covers only those.
//!
//! A replica with a directory follows further rules, and so does a *note*, an acknowledgement outside the group's
//! order. `docs/internals/REPLICATION.md` explains both.
//!
//! `Protocol` routes events between these parts. Its caller passes in the time and the application's state, and takes
//! out the messages and the work for the disk.
//!
//! | part | decides |
//! |---|---|
//! | `Queue` | which of this replica's calls is sent next, and which have failed |
//! | `Active` | what the replica logs, acknowledges and applies in a view; its `Tally` decides what is committed |
//! | `Ledger` | how the log ranks, what is written to the directory, and what counts as held |
//! | `ViewChange` | when a view ends, and which one comes next |
//! | `Reporter` | what the replica reports about itself |
//! | `Comparer` | when the states are compared, and which of them is wrong |
//! | `Lease` | when a hung candidate of an election departs |

mod acknowledger;
mod active;
mod branches;
mod change;
mod cluster;
mod compaction;
mod comparer;
mod donors;
mod durable;
mod forming;
mod guarantee;
mod journal;
mod lease;
mod ledger;
mod lineage;
mod news;
mod notes;
mod older;
mod queue;
mod repair;
mod reporter;
mod snapshots;
mod speakers;
mod status;
mod tally;
mod view;
mod voters;

use std::collections::BTreeSet;
use std::panic::{catch_unwind, AssertUnwindSafe};
use std::time::{Duration, Instant};

use self::active::{Active, BUFFERED_MAX};
use self::change::{Transition, ViewChange};
pub use self::cluster::Cluster;
use self::comparer::Comparer;
pub use self::journal::Urgency;
use self::lease::Lease;
pub use self::lease::LeaseRequest;
use self::ledger::Ledger;
use self::lineage::Refusal;
pub use self::queue::Call;
use self::queue::Queue;
use self::reporter::Reporter;
#[cfg(test)]
pub use self::tally::Tally;
pub use self::view::View;
use crate::replica::model::current::{Current, Outcome};
use crate::replica::model::wire::{self, Audience, Frame, Note, Proposal};
use crate::replica::model::work::{Batch, Done, Recovered};
use crate::replica::public::{
    Loss, LossHandler, OnLoss, Position, Remark, ReplicaOptions, StateMachine, Version, Wait,
};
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

const OVERRUN: &str = "too many updates wait for its snapshot";

/// Sends a frame, and returns whether the daemon has accepted it.
type Outlet<'a> = dyn FnMut(Audience, Frame<'_>) -> Result<bool> + 'a;
/// The same for the frames of a view, which all have that view's audience.
type Offer<'a> = dyn FnMut(Frame<'_>) -> Result<bool> + 'a;

enum Phase {
    /// The replica is in no view, and `ViewChange` knows why.
    Changing,
    /// The view has a loss to report, and the loss handler must not run inside the state's method for a snapshot. The
    /// replica receives nothing until that method has returned.
    Deferred(Box<View>),
    /// The same for a loss with which the replica stops.
    Refused(Box<Refusal>),
    Active(Box<Active>),
}

impl Phase {
    fn active(&self) -> Option<&Active> {
        let Phase::Active(active) = self else { return None };
        Some(active)
    }

    fn active_mut(&mut self) -> Option<&mut Active> {
        let Phase::Active(active) = self else { return None };
        Some(active)
    }
}

/// One replica. `T` is how the caller of an update or read is told its outcome. After an error from any method, the
/// replica must stop.
pub struct Protocol<T> {
    me: Member,
    quorate: bool,
    phase: Phase,
    queue: Queue<T>,
    ledger: Ledger,
    change: ViewChange,
    reporter: Reporter,
    comparer: Comparer,
    /// The file to which the state is writing a snapshot.
    saving: Option<u64>,
    lease: Option<Lease>,
    /// How long this replica waits for a silent donor.
    donor_timeout: Duration,
    /// Whether it has left a view in `on_overrun`, and has not held a view's log since.
    was_overrun: bool,
    /// The remarks about its start, which stay.
    remarks: Vec<Remark>,
    has_saved_state: bool,
    /// Bytes of its own updates that are sent and not delivered yet.
    in_flight: usize,
    /// Whether the daemon carries notes.
    has_notes: bool,
    /// The tag of this replica's notes in its last view.
    tag: u64,
    on_loss: LossHandler,
    loss: Option<Loss>,
    /// The buffer in which outgoing messages are encoded.
    frame: Vec<u8>,
}

/// The path of an update, in the order of its steps.
impl<T> Protocol<T> {
    /// Queues an update or, without one, a barrier.
    pub fn submit(&mut self, update: Option<Vec<u8>>, deadline: Option<Instant>, caller: T, now: Instant) {
        if let Some(lease) = &mut self.lease {
            // An update renews the lease, because it may elect this replica.
            if update.is_some() {
                lease.on_request(LeaseRequest::Renew, now);
            }
        }
        self.queue.push(update, deadline, caller);
    }

    /// Passes the pending messages to `send`, which returns false to refuse one. Returns whether it has accepted all.
    pub fn flush(&mut self, now: Instant, mut send: impl FnMut(&[u8]) -> Result<bool>) -> Result<bool> {
        let mut buffer = std::mem::take(&mut self.frame);
        // This becomes false once `send` has refused a message, so that no later message overtakes that one.
        let mut is_open = true;
        let mut outlet = |audience: Audience, frame: Frame<'_>| -> Result<bool> {
            if is_open {
                buffer.clear();
                frame.encode(audience, &mut buffer);
                is_open = send(&buffer)?;
            }
            Ok(is_open)
        };
        self.change.send(&self.reporter, &self.ledger, &mut outlet, now)?;
        if let Some(active) = self.phase.active() {
            let audience = active.view().audience();
            self.send_in_view(&mut |frame| outlet(audience, frame), now)?;
        }
        self.frame = buffer;
        Ok(is_open)
    }

    /// Sends the promise before anything else. The acknowledgement precedes new entries, and a transfer for another
    /// member comes last, so that backpressure delays a commit as little as possible.
    fn send_in_view(&mut self, offer: &mut Offer<'_>, now: Instant) -> Result<()> {
        let can_receive = self.can_receive();
        let Some(active) = self.phase.active_mut() else { return Ok(()) };
        if !can_receive {
            active.excuse_donor(now);
        }
        let has_promised = active.send_promise(&self.ledger, offer)?;
        if !has_promised {
            return Ok(());
        }
        if active.holds_log() {
            active.send_ack(&mut self.ledger, offer, now)?;
            self.comparer.send(offer)?;
            self.send_entries(offer)?;
        } else {
            self.ask_for_base(offer, now)?;
        }
        let Some(active) = self.phase.active_mut() else { return Ok(()) };
        active.send_due_news(self.queue.has_calls(), offer, now)?;
        active.send_donation(&mut self.ledger, offer)
    }

    /// The note that `flush` has produced, and its addressee. The caller may drop it.
    pub fn take_note(&mut self) -> Option<(Member, Vec<u8>)> {
        let (addressee, note) = self.phase.active_mut()?.take_note()?;
        Some((addressee, note.encode()))
    }

    /// Tells the group what only this replica knows to be committed, because it stops. Without it, the others may be no
    /// majority, and could then not apply an update that has succeeded.
    pub fn send_last_news(&mut self, mut send: impl FnMut(&[u8]) -> Result<bool>) -> Result<()> {
        let Some(active) = self.phase.active_mut() else { return Ok(()) };
        let audience = active.view().audience();
        active.send_last_news(&mut |frame| {
            let mut bytes = Vec::new();
            frame.encode(audience, &mut bytes);
            send(&bytes)
        })
    }

    /// When `flush` is due even without an event.
    pub fn deadline(&self) -> Option<Instant> {
        self.phase.active()?.deadline()
    }

    /// Multicasts the queued calls. Even their sender logs them only when the group delivers them.
    fn send_entries(&mut self, offer: &mut Offer<'_>) -> Result<()> {
        if self.lacks_quorum() || self.ledger.log().bytes() >= UNCOMMITTED_MAX {
            return Ok(());
        }
        let quota = IN_FLIGHT_MAX / self.change.cluster().members.len().max(1);
        let Some(active) = self.phase.active_mut() else { return Ok(()) };
        while self.in_flight < quota {
            let Some(call) = self.queue.next_unsent() else { break };
            let is_sent = active.send_entry(Proposal { id: call.id, update: call.update.as_deref() }, offer)?;
            if !is_sent {
                break;
            }
            self.in_flight += call.len();
            self.queue.mark_sent();
        }
        Ok(())
    }

    /// Handles a message that the group has delivered. All members get the same messages in the same order.
    pub fn on_message(&mut self, sender: Member, bytes: &[u8], now: Instant) -> Result<()> {
        // A membership event lists only 128 members, so all ignore the same senders beyond those.
        if self.change.cluster().members.binary_search(&sender).is_err() {
            return Ok(());
        }
        let Some(frame) = Frame::decode(bytes) else { return self.on_unknown_message(sender, bytes, now) };
        if sender == self.me {
            self.on_own_frame(&frame);
        }
        if self.may_follow_gap() {
            return Ok(());
        }
        let transition = match frame {
            Frame::Restart => return self.on_change(|_| {}),
            Frame::Close => self.change.on_close(),
            Frame::Report(report) => self.change.on_report(sender, *report, &mut self.reporter, now),
            frame => return self.on_frame_of_view(sender, frame, now),
        };
        self.follow(transition, now)
    }

    /// Handles a note, which has no place in the group's order.
    pub fn on_note(&mut self, sender: Member, bytes: &[u8]) {
        let Some(note) = Note::decode(bytes) else { return };
        if let Some(active) = self.phase.active_mut() {
            active.on_note(sender, note, &mut self.ledger);
        }
    }

    fn on_own_frame(&mut self, frame: &Frame<'_>) {
        match frame {
            Frame::Entry(entry) | Frame::News { entry: Some(entry), .. } => {
                self.in_flight = self.in_flight.saturating_sub(entry.update.map_or(0, <[u8]>::len));
            }
            Frame::Report(_) => self.change.on_own_report(),
            _ => {}
        }
    }

    /// **Rule 2: log nothing that may follow a gap.** Whether the ring has ended, so that messages are ignored until
    /// the next one. That applies only to a replica with a directory (see `on_transitional`).
    fn may_follow_gap(&self) -> bool {
        let is_transitional = self.change.cluster().is_transitional;
        let is_in_view = !matches!(self.phase, Phase::Changing);
        assert!(!(is_transitional && is_in_view), "no view goes on or begins between two rings");
        is_transitional
    }

    /// Passes an entry, an acknowledgement, a promise or a part of a transfer to the view.
    fn on_frame_of_view(&mut self, sender: Member, frame: Frame<'_>, now: Instant) -> Result<()> {
        let Some(active) = self.phase.active_mut() else { return Ok(()) };
        let is_ack = matches!(frame, Frame::Ack(_));
        match frame {
            _ if !active.view().participants().contains_key(&sender) => {}
            Frame::Compare => self.comparer.on_compare(active.end(&self.ledger), now),
            Frame::Digest { index, digest } => {
                let judged = self.comparer.on_digest(self.me, (sender, index, digest), active.view(), active.tally());
                if judged.is_err() {
                    self.ledger.mark_diverged();
                }
                judged?;
            }
            frame => active.on_frame(sender, frame, &mut self.ledger, now)?,
        }
        active.try_adopt(&mut self.ledger, &mut self.queue, now);
        if is_ack && active.held_by_all().is_some() {
            self.change.reset_timeout();
        }
        if is_ack && active.take_promotion() {
            self.change.request_restart();
        }
        if active.is_overrun() {
            return self.on_overrun();
        }
        Ok(())
    }

    /// Drops the entries that wait for a snapshot, because they are too many. A replica with a directory still has its
    /// previous state there, so it tries again in a new view.
    fn on_overrun(&mut self) -> Result<()> {
        if !self.ledger.has_directory() {
            return Err(Error::Stopped(OVERRUN));
        }
        self.was_overrun = true;
        self.end_view();
        self.change.request_restart();
        Ok(())
    }

    /// The next batch for the log on disk. Its result goes to `on_done`.
    pub fn take_batch(&mut self, urgency: Urgency, now: Instant) -> Option<Batch> {
        self.ledger.take_batch(urgency, now)
    }

    /// Handles the result of a batch or a job.
    pub fn on_done(&mut self, done: Done, now: Instant) {
        self.ledger.on_done(&done, now);
        if let Some(active) = self.phase.active_mut() {
            active.on_done(done, &mut self.ledger, now);
            active.try_adopt(&mut self.ledger, &mut self.queue, now);
        }
    }

    /// Performs the steps that need the application's state: restores it, applies committed entries, and takes a
    /// requested snapshot in memory. `finish` gets this replica's calls among those entries. Fails if the state panics.
    pub fn advance<S: StateMachine>(
        &mut self,
        current: &mut Current<S>,
        now: Instant,
        mut finish: impl FnMut(Call<T>, Outcome<S::Output>),
    ) -> Result<()> {
        current.call(|current| {
            let Some(active) = self.phase.active_mut() else { return };
            let is_restored = active.try_restore(&mut self.ledger, current, now);
            if is_restored {
                self.donor_timeout = DONOR_TIMEOUT;
                // If the replica first asked for the missed entries, `enter` has not failed its sent updates.
                self.queue.fail_sent_updates();
            }
            if !active.holds_log() {
                return;
            }
            self.was_overrun = false;
            if let Some(index) = self.comparer.awaited_index() {
                active.apply_committed(&mut self.ledger, &mut self.queue, current, index, &mut finish);
                self.comparer.on_applied(self.ledger.log().start().position.index, || current.state.state_digest());
            }
            active.apply_committed(&mut self.ledger, &mut self.queue, current, u64::MAX, &mut finish);
            if !self.ledger.has_directory() && active.must_donate_snapshot() {
                active.donate(&current.state, self.ledger.log());
            }
        })
    }
}

/// The start, and changes of the view.
impl<T> Protocol<T> {
    /// `seed` must be random, and `clock` is the time in nanoseconds since 1970.
    pub fn new(me: Member, seed: u64, clock: u64, options: ReplicaOptions) -> Protocol<T> {
        let has_saved_state = options.saved.is_some();
        let outlives_restarts = has_saved_state || options.directory.is_some();
        let waits_for_all = options.waits_for_all.unwrap_or(outlives_restarts);
        let version = match options.saved {
            Some(version) => version,
            None if options.initial_state_counts => Version::of_initial_state(seed),
            None => Version::at(Position { index: 0, digest: seed }),
        };
        Protocol {
            me,
            quorate: true,
            phase: Phase::Changing,
            queue: Queue::new(seed),
            ledger: Ledger::new(me, version),
            change: ViewChange::new(me, options.nodes),
            reporter: Reporter::new(seed, clock, waits_for_all, options.program_version),
            saving: None,
            lease: options.lease.map(Lease::new),
            donor_timeout: DONOR_TIMEOUT,
            was_overrun: false,
            remarks: Vec::new(),
            has_saved_state,
            comparer: Comparer::default(),
            in_flight: 0,
            has_notes: false,
            tag: seed,
            on_loss: options.on_loss,
            loss: None,
            frame: Vec::new(),
        }
    }

    /// Wraps the state with which this replica starts.
    pub fn wrap_state<S>(&self, state: S) -> Current<S> {
        let mut current = Current::new(state, self.version().clone());
        current.program = self.reporter.program();
        current
    }

    /// Continues from the contents of a directory. It must be called before the first event.
    pub fn recover(&mut self, recovered: Recovered, now: Instant) {
        if self.has_saved_state && recovered.state.is_some() {
            self.remarks.push(Remark::IgnoredVersion);
        }
        self.reporter.recover(&recovered.standing);
        self.ledger.recover(recovered, now);
    }

    pub fn set_quorate(&mut self, quorate: bool) {
        self.quorate = quorate;
    }

    /// Sets the configured nodes after a reload. `nodes` is 0 before the first ring event.
    pub fn set_nodes(&mut self, nodes: u64, listed: &BTreeSet<u32>) {
        self.change.set_nodes(nodes, listed);
    }

    /// Lets the next view form without these absent nodes, unless the group has stopped waiting by itself.
    pub fn stop_waiting(&mut self, absent: &[u32]) {
        if self.phase.active().is_none() {
            self.reporter.waive(absent);
            self.change.request_restart();
        }
    }

    /// Applies a change of the group or the ring, and starts a view.
    pub fn on_change(&mut self, change: impl FnOnce(&mut Cluster)) -> Result<()> {
        self.end_view();
        self.change.on_change(change)
    }

    /// The ring has ended, so the next messages may follow a gap. A replica with a directory leaves its view (rule 2).
    /// One in memory goes on with ordered acknowledgements, which prove that there is no gap (rule 13).
    pub fn on_transitional(&mut self) -> Result<()> {
        if self.ledger.has_directory() {
            return self.on_change(|cluster| cluster.is_transitional = true);
        }
        if let Some(active) = self.phase.active_mut() {
            active.close_notes();
        }
        Ok(())
    }

    /// The daemon carries notes, and reports each transitional configuration. The next view may use notes.
    pub fn enable_notes(&mut self) {
        self.has_notes = true;
    }

    /// Handles bytes that are no frame. All members ignore those of a later release or of a program that is no replica.
    fn on_unknown_message(&mut self, sender: Member, bytes: &[u8], now: Instant) -> Result<()> {
        let Some(highest) = wire::older_report(bytes) else { return Ok(()) };
        let transition = self.change.on_older_report(sender, highest, &mut self.reporter);
        self.follow(transition, now)
    }

    fn follow(&mut self, transition: Transition, now: Instant) -> Result<()> {
        match transition {
            Transition::Stay => {}
            Transition::End => self.end_view(),
            Transition::Refuse => {
                self.end_view();
                self.reporter.promise(&mut self.ledger);
            }
            Transition::Enter(view) => self.enter(view, now)?,
            Transition::Stop(refusal) => return self.obey(refusal),
        }
        Ok(())
    }

    /// Stops the replica, whatever its application says to the loss.
    fn obey(&mut self, refusal: Box<Refusal>) -> Result<()> {
        if self.saving.is_some() {
            self.phase = Phase::Refused(refusal);
            return Ok(());
        }
        if let Some(loss) = &refusal.loss {
            self.tell(loss)?;
        }
        Err(refusal.error)
    }

    fn end_view(&mut self) {
        self.phase = Phase::Changing;
        self.comparer.end_view();
        if let Some(jobs) = self.ledger.jobs() {
            jobs.discard_transfers();
        }
    }

    /// Reports the losses first, because the application may refuse them, and the replica must then be unchanged.
    fn enter(&mut self, view: Box<View>, now: Instant) -> Result<()> {
        if view.program() > self.reporter.program() {
            return Err(Error::TooOld { group: view.program(), own: self.reporter.program() });
        }
        let mut losses = Vec::from_iter(view.shared_loss());
        let replaces_log = !self.ledger.log().contains(view.base().position);
        let mut own_loss = if replaces_log { view.loss_of(self.me, self.version()) } else { None };
        if own_loss.is_none() && losses.is_empty() {
            own_loss = self.reporter.foreign_loss(&view, &self.ledger);
        }
        let is_overruled = replaces_log && own_loss.is_some();
        losses.extend(own_loss);
        if !losses.is_empty() && self.saving.is_some() {
            self.phase = Phase::Deferred(view);
            return Ok(());
        }
        for loss in losses {
            self.report_loss(loss)?;
        }
        if let Some(lease) = &mut self.lease {
            lease.on_view();
        }
        let is_outdated = view.durable().is_some_and(|durable| durable.speakers().is_outdated(self.me));
        if is_outdated && !self.remarks.contains(&Remark::Outdated) {
            self.remarks.push(Remark::Outdated);
        }
        self.ledger.enter(&view, is_overruled);
        self.reporter.on_view(&view, self.me);
        self.reporter.promise(&mut self.ledger);

        self.tag = self.tag.wrapping_add(1);
        let tag = if self.has_notes { Some(self.tag) } else { None };
        let mut active = Active::new(self.me, *view, tag, &self.ledger, now);
        if active.reception().is_some_and(|reception| reception.needs_snapshot()) {
            self.queue.fail_sent_updates();
        }
        active.try_adopt(&mut self.ledger, &mut self.queue, now);
        self.phase = Phase::Active(Box::new(active));
        Ok(())
    }

    fn report_loss(&mut self, loss: Loss) -> Result<()> {
        let answer = self.tell(&loss)?;
        if answer == OnLoss::Stop && !matches!(loss, Loss::Recovered { .. }) {
            return Err(Error::Lost(Box::new(loss)));
        }
        self.loss = Some(loss);
        Ok(())
    }

    fn tell(&mut self, loss: &Loss) -> Result<OnLoss> {
        // The panic hook has printed the message of a panic.
        let answer = catch_unwind(AssertUnwindSafe(|| (self.on_loss)(loss)));
        answer.map_err(|_| Error::Stopped("its loss handler has panicked"))
    }

    /// Asks for a transfer, and starts a view if no donor answers for too long.
    fn ask_for_base(&mut self, offer: &mut Offer<'_>, now: Instant) -> Result<()> {
        let Some(active) = self.phase.active_mut() else { return Ok(()) };
        let silence = active.send_request(offer, now)?;
        if silence < self.donor_timeout {
            return Ok(());
        }
        self.change.request_restart();
        active.excuse_donor(now);
        self.donor_timeout = self.donor_timeout.saturating_mul(2);
        Ok(())
    }
}

/// Timeouts and failed calls.
impl<T> Protocol<T> {
    /// Fails the calls whose time is up, and acts on the leases that have ended.
    pub fn expire(&mut self, now: Instant) {
        self.queue.expire(now, &Error::Unavailable(self.obstacle()));
        self.check_lease(now);
        if let Some(active) = self.phase.active() {
            self.comparer.expire(active.view(), active.tally(), now);
            self.comparer.check_period(self.me, active.view(), self.ledger.log().start().position.index, now);
        }
    }

    /// Has all members compare their digests.
    pub fn request_comparison(&mut self) {
        self.comparer.request();
    }

    pub fn request_lease(&mut self, request: LeaseRequest, now: Instant) {
        if let Some(lease) = &mut self.lease {
            lease.on_request(request, now);
        }
        self.check_lease(now);
    }

    /// Starts a view if this replica's lease has ended, or if a participant has been silent for as long (see `lease`).
    fn check_lease(&mut self, now: Instant) {
        let Some(lease) = &mut self.lease else { return };
        let has_ended = lease.take_end(now);
        let finds_silence = match self.phase.active() {
            Some(active) if active.holds_log() => {
                lease.finds_silence(active.held_by_all(), self.ledger.log().end().index, now)
            }
            _ => false,
        };
        if has_ended || finds_silence {
            self.change.request_restart();
        }
        if has_ended {
            self.reporter.change_incarnation();
            // The next view would send a pending candidacy again, and so elect an id that has no lease.
            self.queue.fail_all(&Error::Unavailable(self.obstacle()));
        }
    }

    /// Fails all calls, because the replica stops.
    pub fn stop(&mut self, error: &Error) {
        self.queue.fail_all(error);
    }

    /// The calls that have failed or cannot be served.
    pub fn take_failed(&mut self) -> Vec<(Call<T>, Error)> {
        match self.readiness() {
            Err(error) if self.change.is_blocked() => self.queue.fail_all(&error),
            Err(error @ (Error::Unavailable(Wait::Quorum) | Error::Transfer(_))) => self.queue.fail_unsent(&error),
            _ => {}
        }
        self.queue.take_failed()
    }

    /// The last loss since the previous call.
    pub fn take_loss(&mut self) -> Option<Loss> {
        self.loss.take()
    }

    /// Whether the next event may be passed on. If not, that changes after a result of the disk or the end of a
    /// snapshot.
    pub fn can_receive(&self) -> bool {
        let backlog = self.ledger.log_backlog() + self.ledger.snapshot_backlog();
        let is_overrun = self.saving.is_some() && self.ledger.log().bytes() > BUFFERED_MAX;
        backlog < BACKLOG_MAX && !is_overrun && !matches!(self.phase, Phase::Deferred(_) | Phase::Refused(_))
    }
}
