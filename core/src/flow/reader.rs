//! Backpressure from one receiving client (a *reader*), in three stages of its backlog of unread events.
//!
//! 1. Below the soft limit, events are buffered. If the reader is fast and only needs to catch up, flooding senders
//!    are *paced*, that is, made to wait briefly. That is cheaper than buffering, because an event that passes through
//!    the backlog is copied twice more than one that goes straight into the client's ring buffer.
//! 2. Above it, the reader places a *hold* on its groups, which blocks their heavy senders. Near the hard limit, the
//!    token is also delayed if the senders ignore holds, as those on corosync do.
//! 3. The client is disconnected at the hard limit, or when it blocks senders without reading for the timeout.
//!
//! A client's own messages do not count towards these stages. Their only effect is that the client itself must stop
//! sending when its backlog, including those messages, reaches the hard limit.

use super::meter::{Meter, Rate};
use crate::config::ReaderLimits;
use crate::input::ReaderLevel;
use crate::time::{Instant, Span};

/// A reader counts as fast if it reads at least 50 MB/s, divided by `Rate::contention`.
const FAST_NS_PER_BYTE: u64 = 20;
/// Senders resume when the backlog has fallen a sixteenth below the limit at which they were blocked. This caps that
/// distance, in bytes.
const HYSTERESIS_MAX: u64 = 1 << 20;
/// A client that blocks senders for this long without reading, while it has requests of its own, is assumed to be
/// unable to read until those are accepted. A sixteenth of the reader timeout applies instead if that is shorter, so
/// that the client is unblocked before it would be disconnected.
const UNABLE_AFTER: Span = Span::from_millis(250);
/// A blocked sender reports that it is waiting (a *demand*) at shorter intervals than this. A longer gap between two
/// reports, as from a pause of the machine, counts only this much towards the reader's timeout.
const DEMAND_GAP_MAX: Span = Span::from_millis(500);

/// What a reader's hold asks of the senders of its groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Pressure {
    /// Heavy senders, which have used up their `Allowance`, wait.
    Block,
    /// Flooding senders wait for a moment.
    Pace,
}

/// The backpressure state of one reader.
#[derive(Debug, Default)]
pub struct Reader {
    level: ReaderLevel,
    /// When `level` was reported.
    reported: Instant,
    /// The last report at which the client had read something or was not yet blocking senders.
    progressed: Instant,
    speed: Meter,
    pressure: Option<Pressure>,
    /// Bytes that the client's process was allowed to send in spite of holds since the client last read.
    exempted: u64,
    /// How long senders have waited since the client last read.
    stalled: Span,
    /// When a sender last reported that it is waiting.
    demanded: Option<Instant>,
    /// While the client blocks senders: its total of bytes read at the start of the current interval of
    /// [`Reader::is_outrun`] and, except in the first interval, its backlog at that time.
    interval: Option<(u64, Option<u64>)>,
}

impl Reader {
    /// Records a new measurement of the backlog.
    pub fn update(&mut self, level: ReaderLevel, limits: &ReaderLimits, contention: u64, now: Instant) {
        // A reader that has kept up until now is presumed fast.
        let read = if self.level.behind { level.read.saturating_sub(self.level.read) } else { u64::MAX };
        self.speed.record(read, self.reported, now, Rate { ns_per_byte: FAST_NS_PER_BYTE, contention });
        if read > 0 {
            (self.exempted, self.stalled, self.demanded) = (0, Span(0), None);
        }
        if read > 0 || self.pressure != Some(Pressure::Block) {
            self.progressed = now;
        }
        (self.level, self.reported) = (level, now);
        let mut limit = limits.soft.min(self.budget() / 2);
        if self.pressure == Some(Pressure::Block) {
            limit -= (limit / 16).min(HYSTERESIS_MAX);
        }
        self.pressure = if self.foreign() > limit {
            Some(Pressure::Block)
        } else {
            (level.behind && self.speed.exceeds(now)).then_some(Pressure::Pace)
        };
    }

    /// A hold has stopped a message of this client's process. Returns true if `bytes` must be let through anyway.
    ///
    /// A process that sends from a callback cannot read until the send succeeds. Without an exemption, its own hold
    /// would block it until the timeout, or two such processes would block each other. The exemption ends when the
    /// exempted bytes and the backlog together reach the hard limit. That bound is needed because the sender may be
    /// another thread of the process, which has no backlog of its own that would stop it.
    pub fn claim_exemption(&mut self, bytes: u64, limits: &ReaderLimits, now: Instant) -> bool {
        let cannot_read = now.since(self.progressed) >= UNABLE_AFTER.min(Span(limits.timeout.0 / 16));
        let exempt =
            cannot_read && self.pressure == Some(Pressure::Block) && self.foreign() + self.exempted < limits.hard;
        self.exempted += if exempt { bytes } else { 0 };
        exempt
    }

    /// Whether senders that ignore the hold keep the backlog from draining, which would block all other senders
    /// forever. An interval ends when the client has read more than `slack / 2` bytes in it. The reader is outrun if
    /// its backlog has then shrunk by less than half of the bytes read. The first interval after the hold began, or
    /// after this function returned true, is skipped, because messages that were accepted earlier are still arriving.
    pub fn is_outrun(&mut self, limits: &ReaderLimits) -> bool {
        if self.pressure != Some(Pressure::Block) {
            self.interval = None;
            return false;
        }
        let (began, backlog) = *self.interval.get_or_insert((self.level.read, None));
        let read = self.level.read.saturating_sub(began);
        if read <= limits.slack / 2 {
            return false;
        }
        let outrun = backlog.is_some_and(|backlog| backlog.saturating_sub(self.foreign()) < read / 2);
        self.interval = Some((self.level.read, (!outrun).then(|| self.foreign())));
        outrun
    }

    /// What this reader asks of senders, if anything.
    pub fn pressure(&self) -> Option<Pressure> {
        self.pressure
    }

    /// Unread bytes from other senders, beyond those in the client's event queue.
    pub fn foreign(&self) -> u64 {
        self.level.backlog.saturating_sub(self.level.own)
    }

    /// Whether the client must read its events before it sends more.
    #[inline]
    pub fn must_read(&self, limits: &ReaderLimits) -> bool {
        self.level.own > 0 && self.level.backlog + self.level.in_flight >= limits.hard.min(self.budget() / 8 * 7)
    }

    /// Whether the backlog is so large that senders which ignore holds must be slowed by delaying the token.
    pub fn is_near_hard_limit(&self, limits: &ReaderLimits) -> bool {
        self.foreign() > limits.hard.min(self.budget()) / 4 * 3
    }

    /// Whether the backlog exceeds the hard limit by more than can have been in flight when senders were blocked. The
    /// client's own messages and fragmented messages do not count.
    pub fn overflows(&self, limits: &ReaderLimits) -> bool {
        self.foreign().saturating_sub(self.level.fragmented) > limits.hard.saturating_add(limits.slack)
    }

    /// Records that a sender is waiting for this reader. Returns how long senders have waited since it last read.
    pub fn demand(&mut self, now: Instant) -> Span {
        let gap = self.demanded.replace(now).map_or(Span(0), |before| now.since(before));
        self.stalled.0 += gap.min(DEMAND_GAP_MAX).0;
        self.stalled
    }

    /// The largest backlog that free memory allows. The limits are capped at fractions of it, so they fall as other
    /// clients' backlogs grow.
    fn budget(&self) -> u64 {
        self.level.backlog.saturating_add(self.level.free)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    fn at(ms: u64) -> Instant {
        Instant(Span::from_millis(ms).0)
    }

    fn unread(mib: u64) -> ReaderLevel {
        ReaderLevel { behind: true, backlog: mib * MIB, free: u64::MAX, ..ReaderLevel::default() }
    }

    /// A reader after these levels, 100 ms apart.
    fn after(levels: &[ReaderLevel]) -> Reader {
        let mut reader = Reader::default();
        for (step, level) in (0..).zip([unread(0)].iter().chain(levels)) {
            reader.update(*level, &ReaderLimits::default(), 1, at(100 * step));
        }
        reader
    }

    /// By default the soft limit is 160 MiB, with a hysteresis of 1 MiB. The hard limit is 256 MiB, and a backlog may
    /// exceed it by 16 MiB.
    #[test]
    fn the_stages_follow_the_limits() {
        let limits = ReaderLimits::default();
        let stage = |mib| {
            let reader = after(&[unread(mib)]);
            (reader.pressure(), reader.is_near_hard_limit(&limits), reader.overflows(&limits))
        };
        let block = Some(Pressure::Block);
        assert_eq!([160, 161].map(stage), [(None, false, false), (block, false, false)]);
        assert_eq!([256, 273].map(stage), [(block, true, false), (block, true, true)]);
        assert_eq!(after(&[unread(161), unread(160)]).pressure(), block);
        assert_eq!(after(&[unread(161), unread(159)]).pressure(), None);
        assert!(!after(&[ReaderLevel { fragmented: 300 * MIB, ..unread(300) }]).overflows(&limits));
    }

    #[test]
    fn own_messages_only_stop_their_sender_at_the_hard_limit() {
        let limits = ReaderLimits::default();
        for (mib, in_flight, must_read) in [(255, 0, false), (255, MIB, true), (1000, 0, true)] {
            let reader = after(&[ReaderLevel { own: mib * MIB, in_flight, ..unread(mib) }]);
            assert_eq!(
                (reader.must_read(&limits), reader.pressure(), reader.overflows(&limits)),
                (must_read, None, false)
            );
        }
    }

    /// The client starts to block senders at 100 ms, so `UNABLE_AFTER` has passed at 350 ms.
    #[test]
    fn only_a_client_that_blocks_senders_without_reading_is_exempt_from_holds() {
        let exempt = |(mib, ms)| after(&[unread(mib)]).claim_exemption(1, &ReaderLimits::default(), at(ms));
        assert_eq!([(161, 349), (161, 350), (160, 9000)].map(exempt), [false, true, false]);
    }

    #[test]
    fn an_exemption_ends_at_the_hard_limit_and_is_renewed_after_the_client_reads() {
        let (mut reader, limits) = (after(&[unread(161)]), ReaderLimits::default());
        assert_eq!([94, 1, 1].map(|mib| reader.claim_exemption(mib * MIB, &limits, at(350))), [true, true, false]);
        reader.update(ReaderLevel { read: 1, ..unread(161) }, &limits, 1, at(1000));
        assert!(reader.claim_exemption(MIB, &limits, at(1250)));
    }

    #[test]
    fn scarce_memory_blocks_senders_earlier() {
        assert_eq!(after(&[ReaderLevel { free: 9 * MIB, ..unread(10) }]).pressure(), Some(Pressure::Block));
    }

    #[test]
    fn only_a_fast_reader_paces() {
        let reading = |bytes: u64| after(&[1, 2, 3].map(|step| ReaderLevel { read: step * bytes, ..unread(1) }));
        assert_eq!([0, 4 * MIB, 10 * MIB].map(|bytes| reading(bytes).pressure()), [None, None, Some(Pressure::Pace)]);
    }

    #[test]
    fn a_stall_counts_only_while_senders_wait() {
        let mut reader = after(&[unread(161)]);
        assert_eq!([9000, 9100, 60_000].map(|ms| reader.demand(at(ms))), [0, 100, 600].map(Span::from_millis));
        reader.update(ReaderLevel { read: 1, ..unread(161) }, &ReaderLimits::default(), 1, at(60_001));
        assert_eq!(reader.demand(at(60_002)), Span(0));
    }
}
