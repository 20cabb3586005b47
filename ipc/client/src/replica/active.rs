//! A replica's part in a view that has formed: it gets the view's log, acknowledges entries, and helps other members to
//! get that log.

use std::time::{Duration, Instant};

use super::current::Current;
use super::disk::Done;
use super::donation::{Donation, Role};
use super::image;
use super::ledger::Ledger;
use super::log::{Entry, Log};
use super::queue::Queue;
use super::reception::{Reception, Refusal};
use super::version::Version;
use super::view::View;
use super::wire::{Chunk, Frame, Need};
use super::{StateMachine, Wait};
use crate::{Error, Member, Result};

/// The maximum bytes of entries that a replica buffers while it waits for a snapshot, or while it writes one.
pub const BUFFERED_MAX: usize = 256 << 20;

/// Sends a frame, and returns whether the daemon has accepted it.
pub type Offer<'a> = dyn FnMut(Frame<'_>) -> Result<bool> + 'a;

pub struct Active {
    me: Member,
    pub view: View,
    holding: Holding,
    pub donation: Donation,
    must_promise: bool,
    /// The last index that this replica has acknowledged. One acknowledgement is in flight at a time, so each covers
    /// more entries as the load rises.
    sent_ack: Option<u64>,
}

/// How much of the view's log a replica has. Its ledger stays as it was until the replica adopts that log.
enum Holding {
    Nothing(Box<Reception>),
    /// The ledger has the base, and this log has the view's entries. The view is not established yet, or the ledger has
    /// no root.
    Base(Log),
    /// The ledger has the view's log.
    Log,
}

impl Active {
    pub fn new(me: Member, view: View, ledger: &Ledger, now: Instant) -> Active {
        let base = view.base.position;
        let mut entries = Log::new(Version::at(base));
        entries.push(view.first_entry());
        let holding = if ledger.log().contains(base) {
            Holding::Base(entries)
        } else {
            Holding::Nothing(Box::new(Reception::new(&view, need_of(ledger, &view), entries, now)))
        };
        let role = if view.donor == me { Role::Donor } else { Role::Substitute };
        let must_promise = view.needs_promises();
        Active { me, view, holding, donation: Donation::new(role, now), must_promise, sent_ack: None }
    }

    pub fn holds_log(&self) -> bool {
        matches!(self.holding, Holding::Log)
    }

    /// Whether the state is that of the view's log, or of its base.
    pub fn has_base(&self) -> bool {
        self.reception().is_none()
    }

    pub fn reception(&self) -> Option<&Reception> {
        let Holding::Nothing(reception) = &self.holding else { return None };
        Some(reception)
    }

    /// Handles a frame that belongs to the view. After an error, the replica must stop.
    pub fn on_frame(&mut self, sender: Member, frame: Frame<'_>, ledger: &mut Ledger, now: Instant) -> Result<()> {
        let Some(&author) = self.view.participants.get(&sender) else { return Ok(()) };
        self.view.on_promise(sender);
        match frame {
            Frame::Entry { id, update } => self.on_entry(Entry::new(id, author, update), ledger)?,
            Frame::Ack(index) => self.on_ack(sender, index, ledger)?,
            Frame::Request => self.on_request(sender, self.view.donor, Need::Snapshot, now),
            Frame::Ask { donor, need } => self.on_request(sender, donor, need, now),
            Frame::Chunk(chunk) => self.on_chunk(sender, Need::Snapshot, chunk, ledger, now),
            Frame::Answer { need, chunk } => self.on_chunk(sender, need, chunk, ledger, now),
            Frame::Failure(reason) => self.on_refusal(Refusal { sender, need: Need::Snapshot, reason }, ledger, now),
            Frame::Refusal { need, reason } => self.on_refusal(Refusal { sender, need, reason }, ledger, now),
            Frame::Preparing => {
                if let Holding::Nothing(reception) = &mut self.holding {
                    reception.on_progress(sender, now);
                }
            }
            Frame::Promise | Frame::Report(_) | Frame::Restart | Frame::Close => {}
        }
        Ok(())
    }

    fn on_entry(&mut self, entry: Entry, ledger: &mut Ledger) -> Result<()> {
        let entries = match &mut self.holding {
            Holding::Nothing(reception) => &mut reception.entries,
            Holding::Base(entries) => entries,
            Holding::Log => {
                ledger.push(entry);
                return Ok(());
            }
        };
        if entries.bytes() > BUFFERED_MAX {
            return Err(Error::Stopped("too many updates wait for its snapshot"));
        }
        entries.push(entry);
        Ok(())
    }

    /// The index of the view's last entry.
    fn end(&self, ledger: &Ledger) -> u64 {
        match &self.holding {
            Holding::Nothing(reception) => reception.entries.end().index,
            Holding::Base(entries) => entries.end().index,
            Holding::Log => ledger.log().end().index,
        }
    }

    fn on_ack(&mut self, sender: Member, index: u64, ledger: &mut Ledger) -> Result<()> {
        if index > self.end(ledger) {
            return Err(Error::Stopped("it has missed an update"));
        }
        self.view.on_ack(sender, index);
        self.count_own_log(ledger);
        if self.view.held_by_all().is_some() {
            self.donation.cancel(ledger.jobs());
        }
        Ok(())
    }

    /// Counts what this replica holds towards a commit, and brings its rank up to date.
    fn count_own_log(&mut self, ledger: &mut Ledger) {
        if !self.holds_log() {
            return;
        }
        if let Some(index) = ledger.held(&self.view) {
            self.view.on_held(self.me, index);
        }
        // The commit may have ended a change of the view's sets, so the rank comes second.
        ledger.raise_rank(&self.view);
    }

    fn on_request(&mut self, sender: Member, donor: Member, need: Need, now: Instant) {
        if donor == self.me {
            self.donation.request(need);
        }
        if let (true, Holding::Nothing(reception)) = (sender == self.me, &mut self.holding) {
            reception.on_own_request(now);
        }
    }

    fn on_chunk(&mut self, sender: Member, need: Need, chunk: Chunk<'_>, ledger: &mut Ledger, now: Instant) {
        if sender == self.me {
            self.donation.on_own_chunk(ledger.jobs());
        } else if let Holding::Nothing(reception) = &mut self.holding {
            reception.on_chunk(sender, need, chunk, ledger.jobs(), now);
        }
    }

    fn on_refusal(&mut self, refusal: Refusal<'_>, ledger: &mut Ledger, now: Instant) {
        if let Holding::Nothing(reception) = &mut self.holding {
            reception.on_refusal(refusal, &self.view, ledger.jobs(), now);
        }
    }

    /// Handles the result of a batch or job, after the ledger's storage has seen it.
    pub fn on_done(&mut self, done: Done, ledger: &mut Ledger, now: Instant) {
        match done {
            Done::Synced { .. } => self.count_own_log(ledger),
            Done::Extended { .. } => self.donation.on_growth(now),
            Done::Read { file, bytes } => self.donation.on_read(file, bytes),
            Done::Recalled { from, until, entries } if until == self.view.base.position => {
                self.donation.on_recalled(from, entries);
            }
            Done::Unpacked { file, image } => {
                if let (Holding::Nothing(reception), Some(jobs)) = (&mut self.holding, ledger.jobs()) {
                    reception.on_unpacked(file, image, jobs, now);
                }
            }
            Done::Recalled { .. } | Done::Sealed { .. } | Done::Removed => {}
        }
    }

    /// Adopts the view's log if that is allowed, and needs no snapshot to be loaded.
    pub fn try_adopt<T>(&mut self, ledger: &mut Ledger, queue: &mut Queue<T>, now: Instant) {
        if !self.view.is_established() {
            return;
        }
        match &mut self.holding {
            Holding::Base(entries) if ledger.has_root() => ledger.continue_from_base(&self.view, entries),
            Holding::Nothing(reception) => {
                let Some(log) = reception.take_missed(ledger.log().start(), now) else { return };
                ledger.replace(&self.view, log);
            }
            Holding::Base(_) | Holding::Log => return,
        }
        queue.resend_missing(ledger.log());
        self.holding = Holding::Log;
        self.count_own_log(ledger);
    }

    /// Loads a snapshot that has arrived, and adopts the view's log with it. Returns whether it has done so.
    pub fn try_restore<S: StateMachine>(
        &mut self,
        ledger: &mut Ledger,
        current: &mut Current<S>,
        now: Instant,
    ) -> bool {
        let Holding::Nothing(reception) = &mut self.holding else { return false };
        if !self.view.is_established() {
            return false;
        }
        let Some((log, root)) = reception.restore(current, ledger.jobs(), now) else { return false };
        current.on_restore(log.start());
        if let (Some(storage), Some(root)) = (&mut ledger.storage, root) {
            storage.replace_root(root);
        }
        ledger.replace(&self.view, log);
        self.holding = Holding::Log;
        self.count_own_log(ledger);
        true
    }

    /// Whether a member waits for a snapshot of this replica's state.
    pub fn must_donate_snapshot(&self) -> bool {
        self.holds_log() && self.donation.next_need() == Some(Need::Snapshot)
    }

    /// Takes a snapshot in memory, and begins to send it.
    pub fn donate(&mut self, state: &impl StateMachine, log: &Log) {
        let mut image = state.save();
        if let Ok(image) = &mut image {
            image.extend(self.image_suffix(image.len() as u64, log));
        }
        self.donation.on_image(image);
    }

    pub fn image_suffix(&self, snapshot_size: u64, log: &Log) -> Vec<u8> {
        image::suffix(snapshot_size, log, self.view.base.position.index)
    }

    /// The reason why pending calls have no result yet. `None` if this replica's own message has not come back.
    pub fn obstacle(&self, ledger: &Ledger) -> Option<Wait> {
        if let Some(wait) = self.reception().and_then(Reception::obstacle) {
            return Some(wait);
        }
        let end = self.end(ledger);
        if self.holds_log() && self.view.committed >= Some(end) {
            return None;
        }
        let is_unsynced = self.holds_log() && ledger.acknowledgeable() < Some(end);
        if is_unsynced || !ledger.has_promised() || self.has_base() && !ledger.has_root() {
            return Some(Wait::Directory);
        }
        let members = if self.view.is_established() { self.view.behind(end) } else { self.view.without_promise() };
        if members.is_empty() || members.contains(&self.me) {
            return None;
        }
        Some(Wait::Replicas(members))
    }

    /// Sends this replica's promise. Returns whether it may send anything else in the view.
    pub fn send_promise(&mut self, ledger: &Ledger, offer: &mut Offer<'_>) -> Result<bool> {
        if self.must_promise && ledger.has_promised() && offer(Frame::Promise)? {
            self.must_promise = false;
        }
        Ok(!self.must_promise)
    }

    /// Notes that this replica is waiting for its own disk, so that it cannot tell whether its donor makes progress.
    pub fn excuse_donor(&mut self, now: Instant) {
        if let Holding::Nothing(reception) = &mut self.holding {
            reception.restart_timeout(now);
        }
    }

    /// Asks for what this replica needs to get the base. Returns how long its donor has been silent.
    pub fn send_request(&mut self, offer: &mut Offer<'_>, now: Instant) -> Result<Duration> {
        let Holding::Nothing(reception) = &mut self.holding else { return Ok(Duration::ZERO) };
        reception.replace_silent_donor(&self.view, now);
        if let Some(request) = reception.due_request(&self.view, now) {
            if offer(request)? {
                reception.mark_requested();
            }
        }
        Ok(reception.silence(now))
    }

    pub fn send_ack(&mut self, ledger: &Ledger, offer: &mut Offer<'_>) -> Result<()> {
        let Some(index) = ledger.acknowledgeable() else { return Ok(()) };
        let is_in_flight = self.sent_ack != self.view.ack_of(self.me);
        if !is_in_flight && self.sent_ack < Some(index) && offer(Frame::Ack(index))? {
            self.sent_ack = Some(index);
        }
        Ok(())
    }

    pub fn send_donation(&mut self, ledger: &mut Ledger, offer: &mut Offer<'_>) -> Result<()> {
        // Missed entries are read from the disk, so the base must be synced first.
        if let (Some(Need::Entries(from)), Some(_)) = (self.donation.next_need(), ledger.acknowledgeable()) {
            self.donation.recall(from, self.view.base.position, ledger.jobs());
        }
        if let Some(jobs) = ledger.jobs() {
            self.donation.read_ahead(jobs);
        }
        while let Some(frame) = self.donation.next_frame() {
            if !offer(frame)? {
                break;
            }
            self.donation.mark_sent();
        }
        Ok(())
    }
}

/// What a replica without the base asks for first. Its applied entries are committed, so the base usually continues
/// them.
fn need_of(ledger: &Ledger, view: &View) -> Need {
    let applied = ledger.log().start().position;
    let has_log_on_disk = ledger.storage.as_ref().is_some_and(|storage| storage.has_log());
    if has_log_on_disk && applied.index < view.base.position.index {
        return Need::Entries(applied);
    }
    Need::Snapshot
}
