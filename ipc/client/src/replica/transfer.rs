//! State transfer within one view. The donor (the member with the latest log) multicasts its snapshot, encoded as an
//! `image`, in chunks to the members that lack that log.

use std::time::{Duration, Instant};

use super::image::{self, Format};
use super::log::Log;
use super::version::{Position, Version};
use super::wire::Frame;
use super::StateMachine;

const CHUNK: usize = 256 * 1024;
/// The maximum bytes of chunks in flight. It limits how long the donor's own updates and acknowledgements queue behind
/// them.
const IN_FLIGHT: usize = 16 * CHUNK;
/// The pause after a failed transfer doubles from `FIRST_RETRY` up to `LAST_RETRY`.
const FIRST_RETRY: Duration = Duration::from_secs(1);
const LAST_RETRY: Duration = Duration::from_secs(64);
/// The maximum number of characters of the error text that a donor sends if it cannot take a snapshot.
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
    /// Notes a member's request for a snapshot. A request during a transfer starts no further one.
    pub fn request(&mut self) {
        if matches!(self, Donation::Idle) {
            *self = Donation::Requested;
        }
    }

    /// Takes the snapshot, if one was requested. `log` starts at `state`, and the view starts at log index `base`.
    pub fn prepare(&mut self, state: &impl StateMachine, log: &Log, base: u64, format: Format) {
        if matches!(self, Donation::Requested) {
            *self = match state.save() {
                Ok(snapshot) => {
                    Donation::Sending { image: image::build(snapshot, log, base, format), sent: 0, delivered: 0 }
                }
                Err(error) => Donation::Failed(error.to_string().chars().take(REASON_MAX).collect()),
            };
        }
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

    /// Called when the group has delivered one of the donor's chunks back to the donor.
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
    format: Format,
    is_complete: bool,
    /// The time of the last request or chunk.
    progressed: Instant,
    /// When a request is to be sent.
    request_at: Option<Instant>,
    backoff: Duration,
    /// Why the last attempt has failed.
    pub failure: Option<String>,
}

impl Reception {
    pub fn new(base: Position, format: Format, now: Instant) -> Reception {
        Reception {
            log: Log::new(Version::at(base)),
            image: Vec::new(),
            format,
            is_complete: false,
            progressed: now,
            request_at: Some(now),
            backoff: FIRST_RETRY,
            failure: None,
        }
    }

    pub fn must_request(&self, now: Instant) -> bool {
        self.request_at.is_some_and(|at| at <= now)
    }

    pub fn mark_requested(&mut self, now: Instant) {
        (self.request_at, self.progressed) = (None, now);
    }

    /// How long this member has been waiting for the next chunk. Zero if the image is complete, or if a request has yet
    /// to be sent.
    pub fn silence(&self, now: Instant) -> Duration {
        if self.request_at.is_none() && !self.is_complete {
            now.duration_since(self.progressed)
        } else {
            Duration::ZERO
        }
    }

    /// Accepts a chunk of any transfer whose start this member has seen, even if another member requested that
    /// transfer.
    pub fn on_chunk(&mut self, total: u64, offset: u64, data: &[u8], now: Instant) {
        self.progressed = now;
        if self.is_complete || offset != self.image.len() as u64 {
            // This member has its image already, or it missed the start of the transfer. In the second case it requests
            // again after the last chunk, because the donor ignores requests during a transfer.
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

    /// Called when the donor reports that it could not take a snapshot.
    pub fn on_failure(&mut self, reason: &[u8], now: Instant) {
        if !self.is_complete && self.request_at.is_none() {
            self.fail(format!("snapshot: {}", String::from_utf8_lossy(reason)), now);
        }
    }

    /// Loads the state and returns its log, once the image is complete and valid.
    pub fn restore(&mut self, state: &mut impl StateMachine, now: Instant) -> Option<Log> {
        let mut image = self.is_complete.then(|| std::mem::take(&mut self.image))?;
        let restored = match image::parse(&image, self.format).filter(|(_, log)| self.log.contains(log.end())) {
            Some((len, log)) => {
                image.truncate(len);
                state.load(image).map(|()| log).map_err(|error| format!("restore: {error}"))
            }
            None => Err("the donor's log does not match".to_owned()),
        };
        // `fail` keeps the reason for the callers and the status, and schedules another request.
        let mut log = restored.map_err(|reason| self.fail(reason, now)).ok()?;
        log.append(&mut self.log);
        Some(log)
    }

    fn fail(&mut self, reason: String, now: Instant) {
        (self.image, self.is_complete, self.failure) = (Vec::new(), false, Some(reason));
        (self.request_at, self.backoff) = (Some(now + self.backoff), LAST_RETRY.min(2 * self.backoff));
    }
}
