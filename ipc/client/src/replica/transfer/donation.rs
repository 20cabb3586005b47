//! The sending side of a state transfer. A member that has the view's base multicasts, in chunks, what other members
//! need to get that base: an `image` of its state, or the entries that they have missed. It serves one need at a time.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::replica::model::jobs::Jobs;
use crate::replica::model::wire::{Chunk, Frame, Need};
use crate::replica::model::work::{ExportPlan, Job};
use crate::replica::public::Position;

const CHUNK: usize = 256 * 1024;
/// The maximum number of chunks in flight. It limits how long the donor's own updates and acknowledgements queue behind
/// them.
const IN_FLIGHT: usize = 16;
/// The maximum number of characters of the error text that a donor sends if it cannot take a snapshot.
const REASON_MAX: usize = 500;
/// How often a donor says that its snapshot grows. A recipient waits several times as long before it asks another.
const PREPARING_PERIOD: Duration = Duration::from_millis(500);

/// The part that a replica has in the transfers of its view.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// The view's donor. Its snapshot has frames of its own (see `wire`).
    Donor,
    Substitute,
}

pub struct Donation {
    role: Role,
    /// The needs that are yet to be met. `stage` belongs to the first.
    needs: VecDeque<Need>,
    stage: Stage,
    /// When a snapshot's growth was last announced, and whether it is to be announced again.
    announced_at: Instant,
    must_announce: bool,
}

enum Stage {
    Waiting,
    /// The directory's snapshot is to be sent, after any compaction that is due.
    Preparing,
    /// The entries are being read from the log on disk.
    Recalling,
    Sending(Sending),
    Refusing(String),
}

struct Sending {
    source: Source,
    /// The size of the whole transfer. An export gives an estimate until it has read its last chunk.
    total: u64,
    sent: u64,
    /// The chunks that are sent and not delivered yet.
    in_flight: usize,
}

enum Source {
    Memory(Vec<u8>),
    Export(Export),
}

/// The fields of its jobs, and its chunks: how many have been asked of the disk, and those that are read but not sent.
struct Export {
    file: u64,
    plan: Arc<ExportPlan>,
    requested: usize,
    chunks: VecDeque<Vec<u8>>,
}

impl Stage {
    fn sending(source: Source, total: u64) -> Stage {
        Stage::Sending(Sending { source, total, sent: 0, in_flight: 0 })
    }

    fn sending_bytes(bytes: Vec<u8>) -> Stage {
        let total = bytes.len() as u64;
        Stage::sending(Source::Memory(bytes), total)
    }

    fn refusing(reason: &str) -> Stage {
        Stage::Refusing(reason.chars().take(REASON_MAX).collect())
    }
}

impl Donation {
    pub fn new(role: Role, now: Instant) -> Donation {
        Donation { role, needs: VecDeque::new(), stage: Stage::Waiting, announced_at: now, must_announce: false }
    }

    /// Notes a member's need. A request during a transfer for the same need starts no further one.
    pub fn request(&mut self, need: Need) {
        if !self.needs.contains(&need) {
            self.needs.push_back(need);
        }
    }

    /// The need whose transfer is to begin.
    pub fn next_need(&self) -> Option<Need> {
        match self.stage {
            Stage::Waiting => self.needs.front().copied(),
            _ => None,
        }
    }

    /// Begins to send an image from memory.
    pub fn on_image(&mut self, image: io::Result<Vec<u8>>) {
        self.stage = match image {
            Ok(image) => Stage::sending_bytes(image),
            Err(error) => Stage::refusing(&error.to_string()),
        };
    }

    /// Waits for `export`.
    pub fn prepare(&mut self) {
        self.stage = Stage::Preparing;
    }

    pub fn is_preparing(&self) -> bool {
        matches!(self.stage, Stage::Preparing)
    }

    /// Begins to send an image from the directory's files.
    pub fn export(&mut self, plan: ExportPlan, jobs: &mut Jobs) {
        let export =
            Export { file: jobs.new_transfer_file(), plan: Arc::new(plan), requested: 0, chunks: VecDeque::new() };
        self.stage = Stage::sending(Source::Export(export), u64::MAX);
    }

    /// The number of the export in progress.
    pub fn exported_file(&self) -> Option<u64> {
        let Stage::Sending(Sending { source: Source::Export(export), .. }) = &self.stage else { return None };
        Some(export.file)
    }

    /// Gives up the export in progress, and tells the recipients why.
    pub fn on_failed_export(&mut self, reason: &str, jobs: &mut Jobs) {
        let Some(file) = self.exported_file() else { return };
        jobs.discard(file);
        self.stage = Stage::refusing(reason);
    }

    /// Notes that any of this replica's snapshot files has grown, as in the compaction that precedes an export.
    pub fn on_growth(&mut self, now: Instant) {
        let is_awaited = !self.needs.is_empty();
        if is_awaited && now.duration_since(self.announced_at) >= PREPARING_PERIOD {
            self.announced_at = now;
            self.must_announce = true;
        }
    }

    /// Begins to fetch the entries from a position to the view's `base`. Only a log on disk has applied entries.
    pub fn recall(&mut self, from: Position, base: Position, jobs: Option<&mut Jobs>) {
        let Some(jobs) = jobs else {
            self.stage = Stage::Refusing(String::new());
            return;
        };
        jobs.push(Job::Recall { from, until: base });
        self.stage = Stage::Recalling;
    }

    pub fn on_recalled(&mut self, from: Position, entries: Option<Vec<u8>>) {
        let is_awaited = matches!(self.stage, Stage::Recalling) && self.needs.front() == Some(&Need::Entries(from));
        if !is_awaited {
            return;
        }
        self.stage = match entries {
            Some(entries) if !entries.is_empty() => Stage::sending_bytes(entries),
            _ => Stage::Refusing(String::new()),
        };
    }

    /// Asks the disk for the chunks that may be sent next.
    pub fn read_ahead(&mut self, jobs: &mut Jobs) {
        let Stage::Sending(sending) = &mut self.stage else { return };
        let Source::Export(Export { file, plan, requested, chunks }) = &mut sending.source else { return };
        let read: u64 = chunks.iter().map(|chunk| chunk.len() as u64).sum();
        let has_all = sending.sent + read >= sending.total;
        while !has_all && *requested + chunks.len() + sending.in_flight < IN_FLIGHT {
            jobs.push(Job::Export { file: *file, plan: Arc::clone(plan) });
            *requested += 1;
        }
    }

    pub fn on_exported(&mut self, file: u64, bytes: Vec<u8>, total: u64) {
        let Stage::Sending(sending) = &mut self.stage else { return };
        let Source::Export(export) = &mut sending.source else { return };
        if export.file != file {
            return;
        }
        export.requested -= 1;
        sending.total = total;
        if !bytes.is_empty() {
            export.chunks.push_back(bytes);
        }
    }

    pub fn next_frame(&self) -> Option<Frame<'_>> {
        if self.must_announce {
            return Some(Frame::Preparing);
        }
        let need = *self.needs.front()?;
        let is_donors_snapshot = self.role == Role::Donor && need == Need::Snapshot;
        match &self.stage {
            Stage::Sending(sending) if is_donors_snapshot => Some(Frame::Chunk(sending.next_chunk()?)),
            Stage::Sending(sending) => Some(Frame::Answer { need, chunk: sending.next_chunk()? }),
            Stage::Refusing(reason) if is_donors_snapshot => Some(Frame::Failure(reason.as_bytes())),
            Stage::Refusing(reason) => Some(Frame::Refusal { need, reason: reason.as_bytes() }),
            Stage::Waiting | Stage::Preparing | Stage::Recalling => None,
        }
    }

    /// Records that the frame from `next_frame` has been sent.
    pub fn mark_sent(&mut self) {
        if self.must_announce {
            self.must_announce = false;
        } else if let Stage::Sending(sending) = &mut self.stage {
            sending.mark_sent();
        } else {
            self.finish(None);
        }
    }

    /// Called when the group has delivered one of this replica's chunks back to it.
    pub fn on_own_chunk(&mut self, jobs: Option<&mut Jobs>) {
        let Stage::Sending(sending) = &mut self.stage else { return };
        // A chunk of a transfer that has failed can arrive during the next one.
        sending.in_flight = sending.in_flight.saturating_sub(1);
        if sending.in_flight == 0 && sending.sent >= sending.total {
            self.finish(jobs);
        }
    }

    /// Ends all transfers, because every member has the log.
    pub fn cancel(&mut self, jobs: Option<&mut Jobs>) {
        self.finish(jobs);
        self.needs.clear();
    }

    fn finish(&mut self, jobs: Option<&mut Jobs>) {
        self.needs.pop_front();
        if let (Some(file), Some(jobs)) = (self.exported_file(), jobs) {
            jobs.discard(file);
        }
        self.stage = Stage::Waiting;
    }
}

impl Sending {
    fn next_chunk(&self) -> Option<Chunk<'_>> {
        if self.in_flight >= IN_FLIGHT {
            return None;
        }
        let data = match &self.source {
            Source::Memory(bytes) => bytes[self.sent as usize..].chunks(CHUNK).next()?,
            Source::Export(export) => export.chunks.front()?,
        };
        Some(Chunk { total: self.total, offset: self.sent, data })
    }

    fn mark_sent(&mut self) {
        self.sent += self.next_chunk().map_or(0, |chunk| chunk.data.len() as u64);
        self.in_flight += 1;
        if let Source::Export(export) = &mut self.source {
            export.chunks.pop_front();
        }
    }
}
