//! A replica's part in a view that has formed.
//!
//! The replica first *adopts* the view's log, for which it may need a transfer. From then on it logs each entry that
//! the group delivers, acknowledges what it holds, and applies what a majority holds. It also helps other members to
//! get the log. The methods are in four groups: the path of an entry, acknowledgements, the adoption of the log, and
//! transfers.

use std::time::{Duration, Instant};

use super::acknowledger::{Acknowledger, Route};
use super::donors::Holders;
use super::ledger::Ledger;
use super::news::News;
use super::notes::Notes;
use super::queue::{Call, Queue};
use super::tally::Tally;
use super::view::View;
use super::Offer;
use crate::replica::model::current::{Current, Outcome};
use crate::replica::model::image;
use crate::replica::model::log::{Entry, Log};
use crate::replica::model::wire::{Ack, Chunk, Frame, Need, Note, Proposal};
use crate::replica::model::work::Done;
use crate::replica::public::{self, StateMachine, Version, Wait};
use crate::replica::transfer::{Donation, Reception, Refusal, Role};
use crate::{Error, Member, Result};

/// The maximum bytes of entries that a replica buffers while it waits for a snapshot, or while it writes one.
pub const BUFFERED_MAX: usize = 256 << 20;
/// A longer update carries no news, so that no message exceeds the size limit because of it.
const CARRIER_MAX: usize = 64 << 10;

pub struct Active {
    me: Member,
    view: View,
    tally: Tally,
    holding: Holding,
    donation: Donation,
    must_promise: bool,
    has_asked_to_vote: bool,
    acknowledger: Acknowledger,
    notes: Notes,
    /// The note that is to be sent, and its addressee.
    outgoing: Option<(Member, Note)>,
    news: News,
}

/// How much of the view's log a replica has. Its ledger stays as it was until the replica adopts that log.
enum Holding {
    Nothing(Box<Reception>),
    /// The ledger has the base, and this log has the view's entries. The view is not established yet, or the directory
    /// has no snapshot yet from which the log can continue.
    Base(Log),
    /// The ledger has the view's log.
    Log,
}

impl Active {
    /// `tag` is for this replica's notes, if its daemon carries any.
    pub fn new(me: Member, view: View, tag: Option<u64>, ledger: &Ledger, now: Instant) -> Active {
        let base = view.base().position;
        let mut entries = Log::new(Version::at(base));
        entries.push(view.first_entry());
        let holding = if ledger.log().contains(base) {
            Holding::Base(entries)
        } else {
            Holding::Nothing(Box::new(Reception::new(
                view.donor(),
                need_of(ledger, &view),
                view.committed(),
                entries,
                now,
            )))
        };
        let role = if view.donor() == me { Role::Donor } else { Role::Substitute };
        let must_promise = view.needs_promises();
        let tally = Tally::new(&view);
        let notes = Notes::new(tag, view.participants().len());
        Active {
            me,
            view,
            tally,
            holding,
            donation: Donation::new(role, now),
            must_promise,
            has_asked_to_vote: false,
            acknowledger: Acknowledger::default(),
            notes,
            outgoing: None,
            news: News::default(),
        }
    }

    /// Handles a frame that belongs to the view. After an error, the replica must stop.
    pub fn on_frame(&mut self, sender: Member, frame: Frame<'_>, ledger: &mut Ledger, now: Instant) -> Result<()> {
        if !self.view.participants().contains_key(&sender) {
            return Ok(());
        }
        // A member sends its promise first, so any frame of the view proves that promise.
        self.on_promise(sender, ledger);
        match frame {
            Frame::Entry(entry) => self.on_entry(sender, entry, ledger, now),
            Frame::Ack(ack) => self.on_ack(sender, ack, ledger, now)?,
            Frame::News { held, entry } => {
                self.on_news(&held, ledger, now)?;
                if let Some(entry) = entry {
                    self.on_entry(sender, entry, ledger, now);
                }
            }
            Frame::Request => self.on_request(sender, self.view.donor(), Need::Snapshot, now),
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
            Frame::Promise
            | Frame::Report(_)
            | Frame::Restart
            | Frame::Close
            | Frame::Compare
            | Frame::Digest { .. } => {}
        }
        Ok(())
    }

    /// Multicasts an entry, with the news if there is any. Returns whether the daemon has accepted it.
    pub fn send_entry(&mut self, entry: Proposal<'_>, offer: &mut Offer<'_>) -> Result<bool> {
        if self.news == News::Told {
            return offer(Frame::Entry(entry));
        }
        if entry.update.is_some_and(|update| update.len() > CARRIER_MAX) {
            self.send_news(None, offer)?;
            return offer(Frame::Entry(entry));
        }
        self.send_news(Some(entry), offer)
    }

    /// Logs an entry. Until the replica has adopted the view's log, it keeps the entry aside.
    fn on_entry(&mut self, sender: Member, Proposal { id, update }: Proposal<'_>, ledger: &mut Ledger, now: Instant) {
        let entry = Entry::new(id, self.view.participants()[&sender], update);
        match &mut self.holding {
            Holding::Nothing(reception) => reception.entries_mut().push(entry),
            Holding::Base(entries) => entries.push(entry),
            Holding::Log => ledger.push(entry),
        }
        self.acknowledger.on_entry(sender, self.end(ledger), now);
        self.count_notes(ledger);
    }

    /// Whether the entries that it has kept aside exceed their limit.
    pub fn is_overrun(&self) -> bool {
        match &self.holding {
            Holding::Nothing(reception) => reception.entries().bytes() > BUFFERED_MAX,
            Holding::Base(entries) => entries.bytes() > BUFFERED_MAX,
            Holding::Log => false,
        }
    }

    /// Handles the result of a batch or job, after the ledger has seen it.
    pub fn on_done(&mut self, done: Done, ledger: &mut Ledger, now: Instant) {
        match done {
            Done::Synced { .. } => self.count_own_log(ledger),
            Done::Extended { .. } => self.donation.on_growth(now),
            Done::Exported { file, bytes, total } => self.donation.on_exported(file, bytes, total),
            Done::Recalled { from, until, entries } if until == self.view.base().position => {
                self.donation.on_recalled(from, entries);
            }
            Done::Unpacked { file, image } => {
                if let Holding::Nothing(reception) = &mut self.holding {
                    reception.on_unpacked(file, image);
                }
            }
            Done::Failed { file, reason, .. } => self.on_failed_file(file, reason, ledger, now),
            Done::Recalled { .. } | Done::Sealed { .. } | Done::Removed { .. } => {}
        }
    }

    /// Applies the committed entries up to the index `limit` to the state, and calls `finish` for those that this replica has submitted.
    pub fn apply_committed<S: StateMachine, T>(
        &self,
        ledger: &mut Ledger,
        queue: &mut Queue<T>,
        current: &mut Current<S>,
        limit: u64,
        finish: &mut impl FnMut(Call<T>, Outcome<S::Output>),
    ) {
        let committed = self.tally.committed().unwrap_or(0).min(limit);
        while let Some(entry) = ledger.pop_until(committed) {
            let Some(outcome) = current.apply(&entry, ledger.log().start()) else { continue };
            if let Some(call) = queue.take(entry.id) {
                finish(call, outcome);
            }
        }
        current.version.clone_from(ledger.log().start());
    }

    /// The reason why pending calls have no result yet. It is `None` if the whole log is committed, or if this
    /// replica's own message has not come back.
    pub fn obstacle(&self, ledger: &Ledger) -> Option<Wait> {
        if let Some(wait) = self.reception().and_then(Reception::obstacle) {
            return Some(wait);
        }
        let end = self.end(ledger);
        if self.holds_log() && self.tally.committed() >= Some(end) {
            return None;
        }
        let is_unsynced = self.holds_log() && ledger.acknowledgeable(&self.view) < Some(end);
        let lacks_root = self.has_base() && !ledger.has_root();
        if is_unsynced || !ledger.has_promised() || lacks_root {
            return Some(Wait::Directory);
        }
        let members = self.tally.awaited(end);
        if members.is_empty() || members.contains(&self.me) {
            return None;
        }
        Some(Wait::Replicas(members))
    }

    /// The index of the view's last entry.
    pub fn end(&self, ledger: &Ledger) -> u64 {
        match &self.holding {
            Holding::Nothing(reception) => reception.entries().end().index,
            Holding::Base(entries) => entries.end().index,
            Holding::Log => ledger.log().end().index,
        }
    }

    pub fn view(&self) -> &View {
        &self.view
    }

    pub fn tally(&self) -> &Tally {
        &self.tally
    }

    /// Returns true once if this replica is a learner that has caught up. The next view then counts its node.
    pub fn take_promotion(&mut self) -> bool {
        let has_caught_up = self.is_ready() && self.tally.ack_of(self.me).is_some();
        if self.has_asked_to_vote || !has_caught_up || self.view.role(self.me) != public::Role::Learner {
            return false;
        }
        self.has_asked_to_vote = true;
        true
    }

    /// Whether the replica has the view's log, and a majority has its first entry.
    pub fn is_ready(&self) -> bool {
        self.holds_log() && self.tally.committed().is_some()
    }

    /// The highest index that all participants have acknowledged.
    pub fn held_by_all(&self) -> Option<u64> {
        let acks = self.view.participants().keys().map(|member| self.tally.ack_of(*member));
        acks.min().flatten()
    }
}

/// Acknowledgements: ordered ones, notes, and the news that repeats notes in order.
impl Active {
    /// Acknowledges all that the ledger allows, if that is due. **Rule 14: a note is covered before it leaves.** The
    /// replica counts its own note at once, which raises its rank.
    pub fn send_ack(&mut self, ledger: &mut Ledger, offer: &mut Offer<'_>, now: Instant) -> Result<()> {
        let Some(index) = ledger.acknowledgeable(&self.view) else { return Ok(()) };
        let Some(route) = self.acknowledger.route(index, self.notes.is_open(), now) else { return Ok(()) };
        match route {
            Route::Ordered => {
                let is_sent = offer(Frame::Ack(Ack { index, tag: self.notes.tag() }))?;
                if !is_sent {
                    return Ok(());
                }
            }
            Route::Note(writer) => {
                self.count(self.me, index, ledger);
                if writer == self.me {
                    self.news.on_note();
                } else {
                    self.outgoing = self.notes.tag().map(|tag| (writer, Note { tag, index }));
                }
            }
        }
        self.acknowledger.on_sent(route, index, now);
        Ok(())
    }

    pub fn take_note(&mut self) -> Option<(Member, Note)> {
        self.outgoing.take()
    }

    fn on_ack(&mut self, sender: Member, ack: Ack, ledger: &mut Ledger, now: Instant) -> Result<()> {
        self.count_ordered(sender, ack.index, ledger)?;
        if sender == self.me {
            self.acknowledger.on_own_ack(ack.index, now);
        }
        if self.held_by_all().is_some() {
            self.donation.cancel(ledger.jobs());
        }
        if let Some(tag) = ack.tag {
            self.notes.on_tag(sender, tag);
            self.count_notes(ledger);
        }
        Ok(())
    }

    pub fn on_note(&mut self, sender: Member, note: Note, ledger: &mut Ledger) {
        self.notes.on_note(sender, note);
        self.count_notes(ledger);
    }

    /// The ring has ended, and the view goes on until the next one, as it does only in memory.
    pub fn close_notes(&mut self) {
        self.notes.close();
    }

    fn count_notes(&mut self, ledger: &mut Ledger) {
        while let Some((member, index)) = self.notes.take_countable(self.end(ledger)) {
            self.count(member, index, ledger);
            self.news.on_note();
        }
    }

    /// Multicasts the news if it has waited in vain for an entry.
    pub fn send_due_news(&mut self, has_calls: bool, offer: &mut Offer<'_>, now: Instant) -> Result<()> {
        let is_due = self.news.poll(has_calls, now);
        if is_due {
            self.send_news(None, offer)?;
        }
        Ok(())
    }

    /// Multicasts any news at once, because the replica stops.
    pub fn send_last_news(&mut self, offer: &mut Offer<'_>) -> Result<()> {
        if self.news != News::Told {
            self.send_news(None, offer)?;
        }
        Ok(())
    }

    fn send_news(&mut self, entry: Option<Proposal<'_>>, offer: &mut Offer<'_>) -> Result<bool> {
        let acks = self.view.participants().keys().map(|member| self.tally.ack_of(*member));
        let held = acks.map(|ack| ack.expect("notes begin when all have acknowledged")).collect();
        let is_sent = offer(Frame::News { held, entry })?;
        if is_sent {
            self.news = News::Told;
        }
        Ok(is_sent)
    }

    fn on_news(&mut self, held: &[u64], ledger: &mut Ledger, now: Instant) -> Result<()> {
        let participants = Vec::from_iter(self.view.participants().keys().copied());
        for (member, &index) in participants.into_iter().zip(held) {
            self.count_ordered(member, index, ledger)?;
            if member == self.me {
                self.acknowledger.on_news(index, now);
            }
        }
        Ok(())
    }

    /// The order has the entries before any message that speaks of them.
    fn count_ordered(&mut self, member: Member, index: u64, ledger: &mut Ledger) -> Result<()> {
        if index > self.end(ledger) {
            return Err(Error::Stopped("it has missed an update"));
        }
        self.count(member, index, ledger);
        Ok(())
    }

    /// Counts that a participant holds the log up to `index`, however that has become known.
    fn count(&mut self, member: Member, index: u64, ledger: &mut Ledger) {
        self.tally.on_ack(member, index);
        if self.view.counts(member) {
            ledger.on_reached(member.node, &self.view, index);
        }
        self.count_own_log(ledger);
    }

    /// Counts what this replica holds towards a commit, and brings its rank up to date.
    fn count_own_log(&mut self, ledger: &mut Ledger) {
        if !self.holds_log() {
            return;
        }
        if let Some(index) = ledger.held(&self.view, &self.tally) {
            self.tally.on_held(self.me, index);
        }
        // The commit may have ended a change of the view's sets, so the rank comes second.
        ledger.update_rank(&self.view, &self.tally);
    }

    /// When an ordered acknowledgement or the news becomes due.
    pub fn deadline(&self) -> Option<Instant> {
        [self.acknowledger.deadline(), self.news.deadline()].into_iter().flatten().min()
    }
}

/// The adoption of the view's log.
impl Active {
    /// Sends this replica's promise. Returns whether it may send anything else in the view.
    pub fn send_promise(&mut self, ledger: &Ledger, offer: &mut Offer<'_>) -> Result<bool> {
        if self.must_promise && ledger.has_promised() {
            let is_sent = offer(Frame::Promise)?;
            self.must_promise = !is_sent;
        }
        Ok(!self.must_promise)
    }

    /// Once the view is established, all later ones have higher epochs. A speaker that lacks its node's log then
    /// supersedes the directory that has it.
    fn on_promise(&mut self, sender: Member, ledger: &mut Ledger) {
        if self.tally.is_established() {
            return;
        }
        self.tally.on_promise(sender);
        let Some(durable) = self.view.durable() else { return };
        if self.tally.is_established() {
            for node in durable.speakers().successors() {
                ledger.on_reached(node, &self.view, 0);
            }
        }
    }

    /// **Rule 3: use an epoch only when a majority has promised it.** Whether the ledger may take the view's log, and
    /// with it the view's epoch.
    fn may_use_epoch(&self) -> bool {
        let is_established = self.tally.is_established();
        assert!(is_established || !self.holds_log(), "the log changes only in an established view");
        is_established
    }

    /// Adopts the view's log if that is allowed, and needs no snapshot to be loaded.
    pub fn try_adopt<T>(&mut self, ledger: &mut Ledger, queue: &mut Queue<T>, now: Instant) {
        if !self.may_use_epoch() {
            return;
        }
        match &mut self.holding {
            Holding::Base(entries) if ledger.has_root() => ledger.continue_from_base(&self.view, &self.tally, entries),
            Holding::Nothing(reception) => {
                let Some(log) = reception.take_missed(ledger.log().start(), now) else { return };
                ledger.replace_log(&self.view, &self.tally, log, None);
            }
            Holding::Base(_) | Holding::Log => return,
        }
        queue.resend_missing(ledger.log());
        self.holding = Holding::Log;
        self.count_own_log(ledger);
    }

    /// Loads a snapshot that has arrived, and adopts the view's log with it. Returns whether it has done so.
    pub fn try_restore(&mut self, ledger: &mut Ledger, current: &mut Current<impl StateMachine>, now: Instant) -> bool {
        if !self.may_use_epoch() {
            return false;
        }
        let Holding::Nothing(reception) = &mut self.holding else { return false };
        let Some((log, root)) = reception.restore(current, ledger.jobs(), now) else { return false };
        current.on_restore(log.start());
        ledger.replace_log(&self.view, &self.tally, log, root);
        self.holding = Holding::Log;
        self.count_own_log(ledger);
        true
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
}

/// Transfers in both directions.
impl Active {
    fn on_failed_file(&mut self, file: u64, reason: String, ledger: &mut Ledger, now: Instant) {
        let Some(jobs) = ledger.jobs() else { return };
        if self.donation.exported_file() == Some(file) {
            self.donation.on_failed_export(&reason, jobs);
            // The files may be damaged, and a new snapshot replaces them.
            ledger.demand_compaction();
        } else if let Holding::Nothing(reception) = &mut self.holding {
            reception.on_failed_file(file, reason, jobs, now);
        }
    }

    /// Returns the file for a snapshot of the applied state, if a compaction is due. An export needs the present files.
    pub fn begin_compaction(&self, ledger: &mut Ledger, now: Instant) -> Option<u64> {
        if !self.has_base() || self.donation.exported_file().is_some() {
            return None;
        }
        let members = self.view.participants();
        ledger.begin_compaction(members.range(..self.me).count(), members.len(), now)
    }

    fn on_request(&mut self, sender: Member, donor: Member, need: Need, now: Instant) {
        if donor == self.me {
            self.donation.request(need);
        }
        if sender != self.me {
            return;
        }
        if let Holding::Nothing(reception) = &mut self.holding {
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
            let holders = Holders { view: &self.view, tally: &self.tally };
            reception.on_refusal(refusal, &holders, ledger.jobs(), now);
        }
    }

    /// Whether a member waits for a snapshot of this replica's state.
    pub fn must_donate_snapshot(&self) -> bool {
        self.holds_log() && self.donation.next_need() == Some(Need::Snapshot)
    }

    /// Takes a snapshot in memory, and begins to send it.
    pub fn donate(&mut self, state: &impl StateMachine, log: &Log) {
        let mut image = state.save();
        if let Ok(image) = &mut image {
            image.extend(image::suffix(image.len() as u64, log, self.view.base().position.index));
        }
        self.donation.on_image(image);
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
        reception.replace_silent_donor(&Holders { view: &self.view, tally: &self.tally }, now);
        if let Some(request) = reception.due_request(now) {
            let is_sent = offer(request)?;
            if is_sent {
                reception.mark_requested();
            }
        }
        Ok(reception.silence(now))
    }

    pub fn send_donation(&mut self, ledger: &mut Ledger, offer: &mut Offer<'_>) -> Result<()> {
        // A directory serves a transfer from its files, so the base must be synced first.
        if ledger.acknowledgeable(&self.view).is_some() {
            self.read_donation(ledger);
        }
        while let Some(frame) = self.donation.next_frame() {
            let is_sent = offer(frame)?;
            if !is_sent {
                break;
            }
            self.donation.mark_sent();
        }
        Ok(())
    }

    /// Gives the directory the jobs for the next need.
    fn read_donation(&mut self, ledger: &mut Ledger) {
        let base = self.view.base().position;
        if let Some(Need::Entries(from)) = self.donation.next_need() {
            self.donation.recall(from, base, ledger.jobs());
        }
        if !ledger.has_directory() {
            return;
        }
        if self.donation.next_need() == Some(Need::Snapshot) {
            ledger.prepare_export();
            self.donation.prepare();
        }
        let plan = if self.donation.is_preparing() { ledger.plan_export(base) } else { None };
        let Some(jobs) = ledger.jobs() else { return };
        if let Some(plan) = plan {
            self.donation.export(plan, jobs);
        }
        self.donation.read_ahead(jobs);
    }
}

/// What a replica without the base asks for first. Its applied entries are committed, so the base usually continues
/// them.
fn need_of(ledger: &Ledger, view: &View) -> Need {
    let applied = ledger.log().start().position;
    if ledger.has_log_on_disk() && applied.index < view.base().position.index {
        return Need::Entries(applied);
    }
    Need::Snapshot
}
