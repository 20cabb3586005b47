//! Backpressure for one reader: takes queue levels and the time, and accepts, blocks or disconnects.
//!
//! A local sender is blocked while a recipient's event queue is full, and a recipient that then makes no progress
//! for `reader_timeout_ms` is disconnected. A client's own messages, and events that arrive while it waits in a
//! call, go to its backlog after a short pause, since it may be unable to read. Remote senders cannot be blocked
//! individually, so the token is held for a reader that is far behind but reading.

use std::time::{Duration, Instant};

use super::Limits;

/// Bytes that count as progress.
const PROGRESS: u32 = 64 * 1024;
/// How long a sender is blocked for a reader that may be unable to read.
const OWN_PAUSE: Duration = Duration::from_millis(20);
/// How long senders are blocked for a reader that is only over its quota.
const QUOTA_PAUSE: Duration = Duration::from_millis(300);
/// Blocked senders retry more often than this.
const RETRY_MAX: Duration = Duration::from_millis(200);
/// Factor on the timeout for a reader that is always in a call.
const IN_CALLS: u32 = 10;
/// Unread bytes from which the token is held for an active reader, so that events stay in the CPU cache.
pub const BEHIND: u32 = 2_000_000;
/// A reader is active if it has read within this time.
pub const ACTIVE: Duration = Duration::from_millis(5);

/// Whether a message fits into an event queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Space {
    /// It fits within the quota.
    Free,
    /// It fits beyond the quota.
    OverQuota,
    /// It would go to the backlog.
    Full,
}

/// The state of a connection's event queue.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QueueLevel {
    /// Unread bytes.
    pub unread: u32,
    /// Unread bytes plus space that is unusable until they are read.
    pub occupied: u32,
    /// Bytes that senders should fill.
    pub quota: u32,
    /// Bytes that the client has read since it connected.
    pub read: u64,
    /// The client waits for a reply, so it may be unable to read.
    pub in_call: bool,
}

/// A message that a local sender offers to this reader.
#[derive(Clone, Copy, Debug)]
pub struct Offer {
    /// Whether it fits.
    pub space: Space,
    /// The reader is the sender.
    pub own: bool,
    /// The backlog including this message.
    pub backlog: u64,
    /// The backlog that a reader in a call may reach.
    pub in_call_max: u64,
}

/// The decision on an [`Offer`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Take the message.
    Accept,
    /// Leave it with the sender for now.
    Block,
    /// Disconnect the reader, which has been stalled for this long.
    Disconnect(Duration),
}

#[derive(Clone, Copy, Debug)]
struct Lag {
    /// Time and read count of the last progress.
    progressed: Instant,
    read: u64,
    /// Since when senders have waited while the client could have read.
    blocking_since: Instant,
    /// When another sender was last blocked.
    blocked: Option<Instant>,
    /// The queue is full, not just over its quota.
    full: bool,
}

/// The backpressure state of one reader.
#[derive(Debug, Default)]
pub struct Backpressure {
    lag: Option<Lag>,
    /// Time and read count of the last read while more than [`BEHIND`] was unread.
    behind: Option<(Instant, u64)>,
}

impl Backpressure {
    /// For how long a lagging reader has made no progress; `None` if it keeps up.
    #[inline]
    pub fn stalled(&self, now: Instant) -> Option<Duration> {
        self.lag.map(|lag| now.saturating_duration_since(lag.progressed))
    }

    /// Decides on a message of a local sender.
    pub fn decide(&mut self, offer: Offer, level: QueueLevel, limits: &Limits, now: Instant) -> Verdict {
        // A full queue must drain to half: refilling it message by message would cost a wake-up each.
        if offer.space == Space::Free && (self.lag.is_none() || level.occupied <= level.quota / 2) {
            self.lag = None;
            return Verdict::Accept;
        }
        self.lags(level, offer.space == Space::Full, !offer.own, now);
        let Some(lag) = self.lag else { return Verdict::Accept };
        let stalled = now.saturating_duration_since(lag.progressed);
        let accept = match lag.full {
            false => stalled >= QUOTA_PAUSE,
            true if stalled < OWN_PAUSE => false,
            true if level.in_call => offer.backlog < offer.in_call_max,
            true => offer.own && offer.backlog <= limits.backlog_max,
        };
        let timeout = limits.reader_timeout;
        let timed_out = now.duration_since(lag.blocking_since) >= timeout || stalled >= timeout * IN_CALLS;
        match accept {
            true => Verdict::Accept,
            false if lag.full && !offer.own && timed_out => Verdict::Disconnect(stalled),
            false => Verdict::Block,
        }
    }

    /// Records that the reader lags; `blocking`: another client waits for it.
    pub fn lags(&mut self, level: QueueLevel, full: bool, blocking: bool, now: Instant) {
        let fresh = Lag { progressed: now, read: level.read, blocking_since: now, blocked: None, full };
        let lag = self.lag.get_or_insert(fresh);
        if level.read.saturating_sub(lag.read) >= PROGRESS.min(level.quota / 4).into() || (full && !lag.full) {
            *lag = Lag { blocked: lag.blocked, ..fresh };
        }
        if blocking && (lag.blocked.replace(now).is_none_or(|at| now.duration_since(at) > RETRY_MAX) || level.in_call) {
            lag.blocking_since = now;
        }
    }

    /// Stops watching a reader that has caught up, or that has neither read nor blocked a sender for `idle`.
    pub fn relax(&mut self, caught_up: bool, idle: Duration, now: Instant) {
        let last = |lag: &Lag| lag.blocked.map_or(lag.progressed, |at| at.max(lag.progressed));
        self.lag.take_if(|lag| caught_up || now.duration_since(last(lag)) > idle);
    }

    /// Discounts time in which the daemon, and probably the whole host, did not run.
    pub fn discount(&mut self, pause: Duration) {
        if let Some(lag) = &mut self.lag {
            lag.progressed += pause;
            lag.blocking_since += pause;
        }
    }

    /// Whether the reader is far behind but active.
    pub fn is_catching_up(&mut self, level: QueueLevel, now: Instant) -> bool {
        let unchanged = self.behind.filter(|(_, read)| *read == level.read);
        self.behind = (level.unread >= BEHIND).then(|| unchanged.unwrap_or((now, level.read)));
        self.behind.is_some_and(|(since, _)| now.duration_since(since) < ACTIVE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The verdicts on a full queue, every 100 ms for 10 s.
    fn verdicts(own: bool, backlog: u64, read_per_step: u64) -> Vec<Verdict> {
        let (mut reader, start) = (Backpressure::default(), Instant::now());
        let offer = Offer { space: Space::Full, own, backlog, in_call_max: 0 };
        let step = |step: u64| {
            let level = QueueLevel { quota: 8 << 20, read: step * read_per_step, ..QueueLevel::default() };
            reader.decide(offer, level, &Limits::default(), start + Duration::from_millis(100 * step))
        };
        (0..100).map(step).collect()
    }

    #[test]
    fn only_a_stalled_reader_is_disconnected() {
        assert_eq!(verdicts(false, 0, 0)[39..41], [Verdict::Block, Verdict::Disconnect(Duration::from_secs(4))]);
        assert_eq!(verdicts(false, 0, 10_000), [Verdict::Block; 100]);
    }

    #[test]
    fn own_messages_are_queued_up_to_the_limit_and_never_disconnect() {
        assert_eq!(verdicts(true, 0, 0)[..2], [Verdict::Block, Verdict::Accept]);
        assert_eq!(verdicts(true, u64::MAX, 0), [Verdict::Block; 100]);
    }
}
