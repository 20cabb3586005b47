//! The receiving side of a state transfer, for a member that lacks the base of its view (see `donation`).
//!
//! The member asks the view's donor first. If that one is silent for too long, it asks the other members that have the
//! base, in turn. A member that was asked before is not given up: the first transfer that begins is accepted.

use std::time::{Duration, Instant};

use crate::replica::model::backoff::Backoff;
use crate::replica::model::current::Current;
use crate::replica::model::image;
use crate::replica::model::jobs::Jobs;
use crate::replica::model::log::Log;
use crate::replica::model::stored::Snapshot;
use crate::replica::model::wire::{Chunk, Frame, Need};
use crate::replica::model::work::{Job, Root};
use crate::replica::public::{StateMachine, Version, Wait};
use crate::Member;

/// How long a donor may be silent before another is asked, if no update can succeed meanwhile. Asking costs only a
/// second snapshot, and the time counts from the delivery of the request, so it holds on any network.
const URGENT_TIMEOUT: Duration = Duration::from_secs(2);
/// The same if updates do succeed. It is longer, because a second member that is busy with a snapshot could stop them.
const RELAXED_TIMEOUT: Duration = Duration::from_secs(15);

/// What a reception needs to know about the other members of its view.
pub trait Donors {
    /// The member to ask for a transfer after `previous`. The members that have the base take turns.
    fn next_after(&self, previous: Member) -> Option<Member>;
    /// Whether the members that hold the log can commit entries without this one.
    fn commits_without(&self, absent: Member) -> bool;
}

pub struct Reception {
    /// The entries of this view.
    entries: Log,
    need: Need,
    /// An index up to which the view's base is known to be committed.
    committed: u64,
    /// The donor that the view has chosen.
    first_donor: Member,
    /// The member that is asked, or whose transfer is accepted.
    donor: Member,
    request: Request,
    stage: Stage,
    /// The time of the last request's delivery, or of the donor's last sign of progress.
    progressed: Instant,
    /// How often a silent donor has been replaced. Each time doubles the timeout, because all may just be slow.
    replacements: u32,
    backoff: Backoff,
    /// Why the last attempt has failed.
    failure: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Request {
    /// It is to be sent at this time.
    Due(Instant),
    InFlight,
    /// It has been delivered, or a transfer has begun without it.
    Placed,
}

enum Stage {
    Waiting,
    Receiving {
        sender: Member,
        received: u64,
        sink: Sink,
    },
    /// The image in this file is being checked and synced.
    Unpacking(u64),
    /// The missed entries or the image.
    InMemory(Vec<u8>),
    InFile {
        file: u64,
        image: Box<(Snapshot, Log)>,
    },
}

enum Sink {
    Memory(Vec<u8>),
    File(u64),
}

impl Reception {
    pub fn new(donor: Member, need: Need, committed: u64, entries: Log, now: Instant) -> Reception {
        Reception {
            entries,
            need,
            committed,
            first_donor: donor,
            donor,
            request: Request::Due(now),
            stage: Stage::Waiting,
            progressed: now,
            replacements: 0,
            backoff: Backoff::default(),
            failure: None,
        }
    }

    pub fn entries(&self) -> &Log {
        &self.entries
    }

    pub fn entries_mut(&mut self) -> &mut Log {
        &mut self.entries
    }

    pub fn failure(&self) -> Option<&str> {
        self.failure.as_deref()
    }

    /// What this member waits for, unless it has it all.
    pub fn obstacle(&self) -> Option<Wait> {
        match (&self.stage, self.need) {
            (Stage::InMemory(_) | Stage::InFile { .. }, _) => None,
            (Stage::Unpacking(_), _) => Some(Wait::Directory),
            (_, Need::Snapshot) => Some(Wait::Snapshot(self.donor)),
            (_, Need::Entries(_)) => Some(Wait::Updates(self.donor)),
        }
    }

    pub fn needs_snapshot(&self) -> bool {
        self.need == Need::Snapshot
    }

    fn is_complete(&self) -> bool {
        !matches!(self.stage, Stage::Waiting | Stage::Receiving { .. })
    }

    /// The request that is to be sent now.
    pub fn due_request(&self, now: Instant) -> Option<Frame<'static>> {
        if !matches!(self.request, Request::Due(at) if at <= now) {
            return None;
        }
        if self.donor == self.first_donor && self.need == Need::Snapshot {
            return Some(Frame::Request);
        }
        Some(Frame::Ask { donor: self.donor, need: self.need })
    }

    pub fn mark_requested(&mut self) {
        self.request = Request::InFlight;
    }

    pub fn on_own_request(&mut self, now: Instant) {
        if self.request == Request::InFlight {
            self.request = Request::Placed;
            self.progressed = now;
        }
    }

    /// How long this member has been waiting for its donor.
    pub fn silence(&self, now: Instant) -> Duration {
        if self.request != Request::Placed || self.is_complete() {
            return Duration::ZERO;
        }
        now.duration_since(self.progressed)
    }

    /// Turns to another member if the donor has been silent for too long.
    pub fn replace_silent_donor(&mut self, donors: &impl Donors, now: Instant) {
        let silence = self.silence(now);
        if silence < URGENT_TIMEOUT {
            return;
        }
        let timeout = if donors.commits_without(self.donor) { RELAXED_TIMEOUT } else { URGENT_TIMEOUT };
        if silence < timeout.saturating_mul(2_u32.saturating_pow(self.replacements)) {
            return;
        }
        if let Some(next) = donors.next_after(self.donor) {
            self.donor = next;
            self.replacements += 1;
            self.request = Request::Due(now);
        }
    }

    pub fn restart_timeout(&mut self, now: Instant) {
        self.progressed = now;
    }

    /// Notes that a member is at work on a transfer, be it for another recipient.
    pub fn on_progress(&mut self, sender: Member, now: Instant) {
        if sender == self.donor {
            self.progressed = now;
        }
    }

    /// Accepts a chunk of any transfer for this member's need whose start it has seen, even if another member has
    /// requested that transfer.
    pub fn on_chunk(
        &mut self,
        sender: Member,
        need: Need,
        chunk: Chunk<'_>,
        mut jobs: Option<&mut Jobs>,
        now: Instant,
    ) {
        self.on_progress(sender, now);
        if need != self.need || self.is_complete() {
            return;
        }
        // A transfer in progress gives way only if its sender has been replaced, or starts again.
        let has_live_transfer = matches!(self.stage, Stage::Receiving { sender: current, .. } if current == self.donor);
        if chunk.offset == 0 && (!has_live_transfer || sender == self.donor) {
            self.begin(sender, chunk.total, jobs.as_deref_mut(), now);
        }
        let is_last = chunk.offset.saturating_add(chunk.data.len() as u64) >= chunk.total;
        match &mut self.stage {
            Stage::Receiving { sender: current, received, sink } if *current == sender && *received == chunk.offset => {
                sink.extend(chunk.data, jobs.as_deref_mut());
                *received += chunk.data.len() as u64;
                self.donor = sender;
                self.request = Request::Placed;
                self.progressed = now;
                if is_last {
                    self.complete(jobs);
                }
            }
            // This member has missed the start, and its donor has ignored the request during the transfer.
            _ if is_last && sender == self.donor && self.request == Request::Placed => self.request = Request::Due(now),
            _ => {}
        }
    }

    fn begin(&mut self, sender: Member, total: u64, mut jobs: Option<&mut Jobs>, now: Instant) {
        self.abandon(jobs.as_deref_mut());
        let sink = match (jobs, self.need) {
            (Some(jobs), Need::Snapshot) => Sink::File(jobs.new_transfer_file()),
            _ => {
                let mut bytes = Vec::new();
                let reserved = bytes.try_reserve_exact(usize::try_from(total).unwrap_or(usize::MAX));
                if reserved.is_err() {
                    return self.fail(format!("no memory for a transfer of {total} bytes"), None, now);
                }
                Sink::Memory(bytes)
            }
        };
        self.stage = Stage::Receiving { sender, received: 0, sink };
    }

    fn complete(&mut self, jobs: Option<&mut Jobs>) {
        let Stage::Receiving { sink, .. } = std::mem::replace(&mut self.stage, Stage::Waiting) else { return };
        match (sink, jobs) {
            (Sink::Memory(bytes), _) => self.stage = Stage::InMemory(bytes),
            (Sink::File(file), Some(jobs)) => {
                jobs.push(Job::Unpack { file, committed: self.committed });
                self.stage = Stage::Unpacking(file);
            }
            (Sink::File(_), None) => unreachable!("only a replica with a directory has files"),
        }
    }

    pub fn on_unpacked(&mut self, file: u64, image: Box<(Snapshot, Log)>) {
        if self.file() == Some(file) {
            self.stage = Stage::InFile { file, image };
        }
    }

    /// Called when the directory has failed to write, check or sync a file.
    pub fn on_failed_file(&mut self, file: u64, reason: String, jobs: &mut Jobs, now: Instant) {
        if self.file() == Some(file) {
            self.fail(reason, Some(jobs), now);
        }
    }

    /// The file with what has been received.
    fn file(&self) -> Option<u64> {
        match self.stage {
            Stage::Receiving { sink: Sink::File(file), .. } | Stage::Unpacking(file) | Stage::InFile { file, .. } => {
                Some(file)
            }
            _ => None,
        }
    }

    /// Called when a member reports that it cannot meet a need.
    pub fn on_refusal(&mut self, refusal: Refusal<'_>, donors: &impl Donors, jobs: Option<&mut Jobs>, now: Instant) {
        let is_awaited = self.request == Request::Placed && !self.is_complete();
        if !is_awaited || refusal.sender != self.donor || refusal.need != self.need {
            return;
        }
        if self.need != Need::Snapshot {
            return self.fall_back_to_snapshot(now);
        }
        self.fail(format!("snapshot: {}", String::from_utf8_lossy(refusal.reason)), jobs, now);
        self.donor = donors.next_after(self.donor).unwrap_or(self.donor);
    }

    fn fall_back_to_snapshot(&mut self, now: Instant) {
        self.need = Need::Snapshot;
        self.stage = Stage::Waiting;
        self.request = Request::Due(now);
    }

    /// The view's log from the `applied` state on, once the missed entries have arrived.
    pub fn take_missed(&mut self, applied: &Version, now: Instant) -> Option<Log> {
        if self.needs_snapshot() {
            return None;
        }
        let Stage::InMemory(bytes) = &mut self.stage else { return None };
        let bytes = std::mem::take(bytes);
        let mut log = Log::new(applied.clone());
        let mut rest = &bytes[..];
        while let Some(entry) = image::take_entry(&mut rest) {
            log.push(entry);
        }
        if !self.entries.contains(log.end()) {
            self.fall_back_to_snapshot(now);
            return None;
        }
        log.append(&mut self.entries);
        Some(log)
    }

    /// Loads the state once the snapshot has arrived. Returns the view's log from there on, and the snapshot's file.
    pub fn restore(
        &mut self,
        current: &mut Current<impl StateMachine>,
        jobs: Option<&mut Jobs>,
        now: Instant,
    ) -> Option<(Log, Option<Root>)> {
        if self.need != Need::Snapshot || self.obstacle().is_some() {
            return None;
        }
        match self.load(current) {
            Ok((mut log, root)) => {
                log.append(&mut self.entries);
                Some((log, root))
            }
            Err(reason) => {
                self.fail(reason, jobs, now);
                None
            }
        }
    }

    fn load(&mut self, current: &mut Current<impl StateMachine>) -> Result<(Log, Option<Root>), String> {
        let refused = |error| format!("restore: {error}");
        match &mut self.stage {
            Stage::InMemory(image) => {
                let (len, log) = image::parse(image).ok_or(MISMATCH)?;
                if !self.entries.contains(log.end()) {
                    return Err(MISMATCH.to_owned());
                }
                image.truncate(len);
                current.state.load(std::mem::take(image)).map_err(refused)?;
                Ok((log, None))
            }
            Stage::InFile { file, image } if self.entries.contains(image.1.end()) => {
                let (snapshot, log) = &mut **image;
                current.load_from(snapshot).map_err(refused)?;
                let empty = Log::new(log.start().clone());
                Ok((std::mem::replace(log, empty), Some(Root::of(*file, snapshot))))
            }
            _ => Err(MISMATCH.to_owned()),
        }
    }

    /// Keeps the reason for the callers and the status, and schedules another request.
    fn fail(&mut self, reason: String, jobs: Option<&mut Jobs>, now: Instant) {
        self.abandon(jobs);
        self.failure = Some(reason);
        self.request = Request::Due(self.backoff.next_attempt(now));
    }

    /// Drops what has been received.
    fn abandon(&mut self, jobs: Option<&mut Jobs>) {
        if let (Some(file), Some(jobs)) = (self.file(), jobs) {
            jobs.discard(file);
        }
        self.stage = Stage::Waiting;
    }
}

const MISMATCH: &str = "the donor's log does not match";

/// A member's report that it cannot meet a need.
#[derive(Clone, Copy)]
pub struct Refusal<'a> {
    pub sender: Member,
    pub need: Need,
    pub reason: &'a [u8],
}

impl Sink {
    fn extend(&mut self, data: &[u8], jobs: Option<&mut Jobs>) {
        match (self, jobs) {
            (Sink::Memory(bytes), _) => bytes.extend_from_slice(data),
            (Sink::File(file), Some(jobs)) => jobs.push(Job::Extend { file: *file, bytes: data.to_vec() }),
            (Sink::File(_), None) => unreachable!("only a replica with a directory has files"),
        }
    }
}
