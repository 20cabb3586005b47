//! The sending side of a state transfer. A member that has the view's base multicasts, in chunks, what other members
//! need to get that base: an `image` of its state, or the entries that they have missed. It serves one need at a time.

use std::collections::VecDeque;
use std::io;
use std::time::{Duration, Instant};

use crate::replica::model::jobs::Jobs;
use crate::replica::model::wire::{Chunk, Frame, Need};
use crate::replica::model::work::Job;
use crate::replica::public::Position;

const CHUNK: usize = 256 * 1024;
/// The maximum bytes of chunks in flight. It limits how long the donor's own updates and acknowledgements queue behind
/// them.
const IN_FLIGHT: u64 = 16 * CHUNK as u64;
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
    /// The state is writing its snapshot to this file.
    Writing(u64),
    /// The entries are being read from the log on disk.
    Recalling,
    Sending(Sending),
    Refusing(String),
}

struct Sending {
    source: Source,
    total: u64,
    sent: u64,
    delivered: u64,
}

enum Source {
    Memory(Vec<u8>),
    /// `requested` bytes have been asked of the disk, and the `chunks` have been read but not sent.
    File {
        file: u64,
        requested: u64,
        chunks: VecDeque<Vec<u8>>,
    },
}

impl Stage {
    fn sending(source: Source, total: u64) -> Stage {
        Stage::Sending(Sending { source, total, sent: 0, delivered: 0 })
    }

    fn sending_bytes(bytes: Vec<u8>) -> Stage {
        let total = bytes.len() as u64;
        Stage::sending(Source::Memory(bytes), total)
    }

    fn refusing(error: &io::Error) -> Stage {
        Stage::Refusing(error.to_string().chars().take(REASON_MAX).collect())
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
            Err(error) => Stage::refusing(&error),
        };
    }

    /// Returns the file to which the state is to write its snapshot.
    pub fn begin_file(&mut self, jobs: &mut Jobs) -> u64 {
        let file = jobs.new_transfer_file();
        self.stage = Stage::Writing(file);
        file
    }

    pub fn is_writing(&self, file: u64) -> bool {
        matches!(self.stage, Stage::Writing(current) if current == file)
    }

    /// Begins to send the image in the file from `begin_file`, which has this size.
    pub fn on_file(&mut self, size: io::Result<u64>, jobs: &mut Jobs) {
        let Stage::Writing(file) = self.stage else { return };
        match size {
            Ok(size) => self.stage = Stage::sending(Source::File { file, requested: 0, chunks: VecDeque::new() }, size),
            Err(error) => {
                jobs.discard(file);
                self.stage = Stage::refusing(&error);
            }
        }
    }

    /// Notes that any of this replica's snapshot files has grown. A compaction delays a transfer just like its own
    /// file.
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
        let Stage::Sending(Sending { source: Source::File { file, requested, .. }, total, delivered, .. }) =
            &mut self.stage
        else {
            return;
        };
        while *requested < (*total).min(*delivered + IN_FLIGHT) {
            jobs.push(Job::Read { file: *file, len: CHUNK });
            *requested += CHUNK as u64;
        }
    }

    pub fn on_read(&mut self, read_file: u64, bytes: Vec<u8>) {
        let Stage::Sending(Sending { source: Source::File { file, chunks, .. }, .. }) = &mut self.stage else { return };
        if *file == read_file {
            chunks.push_back(bytes);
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
            Stage::Waiting | Stage::Writing(_) | Stage::Recalling => None,
        }
    }

    /// Records that the frame from `next_frame` has been sent.
    pub fn mark_sent(&mut self) {
        if self.must_announce {
            self.must_announce = false;
        } else if let Stage::Sending(sending) = &mut self.stage {
            sending.sent += CHUNK as u64;
            if let Source::File { chunks, .. } = &mut sending.source {
                chunks.pop_front();
            }
        } else {
            self.finish(None);
        }
    }

    /// Called when the group has delivered one of this replica's chunks back to it.
    pub fn on_own_chunk(&mut self, jobs: Option<&mut Jobs>) {
        let Stage::Sending(sending) = &mut self.stage else { return };
        sending.delivered += CHUNK as u64;
        if sending.delivered >= sending.total {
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
        let file = match std::mem::replace(&mut self.stage, Stage::Waiting) {
            Stage::Writing(file) | Stage::Sending(Sending { source: Source::File { file, .. }, .. }) => file,
            _ => return,
        };
        if let Some(jobs) = jobs {
            jobs.discard(file);
        }
    }
}

impl Sending {
    fn next_chunk(&self) -> Option<Chunk<'_>> {
        if self.sent >= self.total.min(self.delivered + IN_FLIGHT) {
            return None;
        }
        let data = match &self.source {
            Source::Memory(bytes) => bytes[self.sent as usize..].chunks(CHUNK).next()?,
            Source::File { chunks, .. } => chunks.front()?,
        };
        Some(Chunk { total: self.total, offset: self.sent, data })
    }
}
