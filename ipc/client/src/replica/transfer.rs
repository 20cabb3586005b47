//! State transfer within one view.
//!
//! The donor multicasts an *image*: the snapshot of its applied state, that state's position, the entries from there
//! to the start of the view (each a length and a frame), and the snapshot's length. A recipient has collected the
//! later entries itself.

use std::time::{Duration, Instant};

use super::log::{Entry, Log, Position};
use super::wire::{take_u64, Frame};
use super::State;

const CHUNK: usize = 256 * 1024;
/// The donor's own updates and acknowledgements queue behind at most this much.
const IN_FLIGHT: usize = 16 * CHUNK;
const FIRST_RETRY: Duration = Duration::from_secs(1);
const LAST_RETRY: Duration = Duration::from_secs(64);
const REASON_MAX: usize = 500;

/// The donor's side.
#[derive(Debug, Default)]
pub enum Donation {
    #[default]
    Idle,
    Requested,
    Sending {
        image: Vec<u8>,
        sent: usize,
        delivered: usize,
    },
    Failed(String),
}

impl Donation {
    /// A request during a transfer is served by that transfer.
    pub fn request(&mut self) {
        if matches!(self, Donation::Idle) {
            *self = Donation::Requested;
        }
    }

    /// Takes the snapshot, if one was requested. `log` starts at `state`, and the view at `base`.
    pub fn prepare(&mut self, state: &impl State, log: &Log, base: u64) {
        if !matches!(self, Donation::Requested) {
            return;
        }
        let mut image = match state.snapshot() {
            Ok(snapshot) => snapshot,
            Err(error) => return *self = Donation::Failed(error.to_string().chars().take(REASON_MAX).collect()),
        };
        let (len, mut frame) = (image.len() as u64, Vec::new());
        image.extend([log.start().index, log.start().digest].into_iter().flat_map(u64::to_le_bytes));
        for entry in log.until(base) {
            Frame::Entry { id: entry.id, update: entry.update.as_deref() }.encode(&mut frame);
            image.extend((frame.len() as u64).to_le_bytes());
            image.append(&mut frame);
        }
        image.extend(len.to_le_bytes());
        *self = Donation::Sending { image, sent: 0, delivered: 0 };
    }

    pub fn next_frame(&self) -> Option<Frame<'_>> {
        match self {
            Donation::Sending { image, sent, delivered } if *sent < image.len() && *sent < delivered + IN_FLIGHT => {
                let data = &image[*sent..image.len().min(sent + CHUNK)];
                Some(Frame::Chunk { total: image.len() as u64, offset: *sent as u64, data })
            }
            Donation::Failed(reason) => Some(Frame::Failure(reason.as_bytes())),
            _ => None,
        }
    }

    pub fn mark_sent(&mut self) {
        match self {
            Donation::Sending { sent, .. } => *sent += CHUNK,
            _ => *self = Donation::Idle,
        }
    }

    /// One of its chunks has been delivered.
    pub fn on_chunk(&mut self) {
        match self {
            Donation::Sending { image, delivered, .. } if *delivered + CHUNK < image.len() => *delivered += CHUNK,
            _ => *self = Donation::Idle,
        }
    }
}

/// The side of a member that lacks the view's log.
#[derive(Debug)]
pub struct Reception {
    /// The entries of this view.
    pub log: Log,
    image: Vec<u8>,
    is_complete: bool,
    /// When a request is to be sent.
    request_at: Option<Instant>,
    backoff: Duration,
    /// Why the last attempt has failed.
    pub failure: Option<String>,
}

impl Reception {
    pub fn new(base: Position, now: Instant) -> Reception {
        let (log, request_at) = (Log::new(base), Some(now));
        Reception { log, image: Vec::new(), is_complete: false, request_at, backoff: FIRST_RETRY, failure: None }
    }

    pub fn must_request(&self, now: Instant) -> bool {
        self.request_at.is_some_and(|at| at <= now)
    }

    pub fn mark_requested(&mut self) {
        self.request_at = None;
    }

    /// Takes a chunk of any transfer whose start it has seen, also one that another member has requested.
    pub fn on_chunk(&mut self, total: u64, offset: u64, data: &[u8], now: Instant) {
        if self.is_complete || offset != self.image.len() as u64 {
            // The donor has taken a request during this transfer for served.
            if !self.is_complete && offset.saturating_add(data.len() as u64) >= total {
                self.request_at.get_or_insert(now);
            }
            return;
        }
        if offset == 0 && !usize::try_from(total).is_ok_and(|total| self.image.try_reserve_exact(total).is_ok()) {
            return self.fail(format!("no memory for a snapshot of {total} bytes"), now);
        }
        self.image.extend_from_slice(data);
        (self.is_complete, self.request_at) = (self.image.len() as u64 >= total, None);
    }

    /// The donor's snapshot has failed.
    pub fn on_failure(&mut self, reason: &[u8], now: Instant) {
        if !self.is_complete && self.request_at.is_none() {
            self.fail(format!("snapshot: {}", String::from_utf8_lossy(reason)), now);
        }
    }

    /// The state and its log, once the image is complete and valid.
    pub fn restore<S: State>(&mut self, now: Instant) -> Option<(S, Log)> {
        let mut image = self.is_complete.then(|| std::mem::take(&mut self.image))?;
        let restored = match parse(&image).filter(|(_, log)| self.log.contains(log.end())) {
            Some((len, log)) => {
                image.truncate(len);
                S::restore(image).map(|state| (state, log)).map_err(|error| format!("restore: {error}"))
            }
            None => Err("the donor's log does not match".to_owned()),
        };
        let (state, mut log) = restored.map_err(|reason| self.fail(reason, now)).ok()?;
        log.append(&mut self.log);
        Some((state, log))
    }

    fn fail(&mut self, reason: String, now: Instant) {
        (self.image, self.is_complete, self.failure) = (Vec::new(), false, Some(reason));
        (self.request_at, self.backoff) = (Some(now + self.backoff), LAST_RETRY.min(2 * self.backoff));
    }
}

/// The length of the snapshot, and the log after it.
fn parse(image: &[u8]) -> Option<(usize, Log)> {
    let (body, len) = image.split_last_chunk()?;
    let (snapshot, mut rest) = body.split_at_checked(usize::try_from(u64::from_le_bytes(*len)).ok()?)?;
    let mut log = Log::new(Position { index: take_u64(&mut rest)?, digest: take_u64(&mut rest)? });
    while let Some(len) = take_u64(&mut rest) {
        let frame = rest.split_off(..usize::try_from(len).ok()?)?;
        let Frame::Entry { id, update } = Frame::decode(frame)? else { return None };
        log.push(Entry { id, update: update.map(<[u8]>::to_vec) });
    }
    Some((snapshot.len(), log))
}
