//! The flow-control state of one sending client: whether a hold stops it, and how long its requests have waited.
//!
//! A *hold* is a slow receiver's request that the senders of a group wait (see the parent module). An *obstacle* is one
//! of these reasons for which a request cannot be executed: a blocking hold, the client's own backlog, service
//! synchronization, or a missing token. Pacing and the scheduler's turns are not obstacles.

use super::allowance::Allowance;
use super::holds::Blocker;
use super::meter::{Meter, Rate};
use super::reader::Pressure;
use super::scheduler::Account;
use crate::config::ReaderLimits;
use crate::seq::Seq;
use crate::time::{Instant, Span};

/// The longest time that a synchronous call waits at an obstacle. Most membership changes are over sooner.
const CALL_WAIT: Span = Span::from_millis(100);
/// The token counts as missing after this long, which is more than a rotation takes on a saturated slow link.
const TOKEN_WAIT: Span = Span::from_millis(500);
/// A sender counts as flooding if it sends at least 10 MB/s, divided by `Rate::contention`.
const FLOOD_NS_PER_BYTE: u64 = 100;
/// Bytes that each waiting sender may send when a reader releases its hold, even if a new hold follows at once.
const GRANT: u64 = 64 * 1024;
/// How often a blocked sender reports to the readers of its group that it is waiting.
const DEMAND_EVERY: Span = Span::from_millis(100);
/// Least time between two log lines about one sender.
const LOG_EVERY: Span = Span::from_millis(30_000);

/// The flow-control state of one sender.
#[derive(Debug, Default)]
pub struct Sender {
    /// The client's position in the schedule.
    pub account: Account,
    speed: Meter,
    allowance: Allowance,
    /// Since when the client's requests have been waiting at an obstacle.
    waiting_since: Option<Instant>,
    /// The latest token visit after which the client found the send queue full, and the time at which it first found it
    /// full after that visit.
    queue_full: Option<(Seq, Instant)>,
    /// The serial number of the hold that blocks the client.
    blocked_by: Option<u64>,
    /// Bytes that the client may still send in spite of blocking holds; see [`GRANT`].
    grant: u64,
    /// Bytes accepted in spite of obstacles. Bytes that are accepted later without an obstacle reduce it.
    overdraft: u64,
    logged: Option<Instant>,
    demanded: Option<Instant>,
}

impl Sender {
    /// A client that has just connected.
    pub fn new(limits: &ReaderLimits, during_hold: bool) -> Sender {
        let allowance = if during_hold { Allowance::during_hold(limits) } else { Allowance::new(limits) };
        Sender { allowance, ..Sender::default() }
    }

    /// Whether a hold stops the client's next message, which costs `bytes`.
    pub fn is_stopped_by(&mut self, blocker: &Blocker, bytes: u64, shared: &mut Allowance, now: Instant) -> bool {
        if blocker.pressure == Pressure::Pace {
            return self.speed.exceeds(now);
        }
        // Another serial number means that the hold which stopped the client has been released or replaced.
        if self.blocked_by.take().is_some_and(|serial| serial != blocker.serial) {
            self.grant = GRANT;
        }
        let stopped = self.grant == 0 && !self.allowance.covers(bytes, shared, now);
        self.blocked_by = stopped.then_some(blocker.serial);
        stopped
    }

    /// Lets `bytes` of the client's messages pass all blocking holds.
    pub fn grant(&mut self, bytes: u64) {
        self.grant = bytes;
    }

    /// Records that a request is waiting at an obstacle. Returns true once that has lasted for [`CALL_WAIT`].
    pub fn is_overdue(&mut self, now: Instant) -> bool {
        now.since(*self.waiting_since.get_or_insert(now)) >= CALL_WAIT
    }

    /// Records that the send queue is full after the token visit `visit`. Returns true once the next visit is overdue.
    pub fn is_token_overdue(&mut self, visit: Seq, now: Instant) -> bool {
        self.queue_full.take_if(|(before, _)| *before != visit);
        now.since(self.queue_full.get_or_insert((visit, now)).1) >= TOKEN_WAIT
    }

    /// Accepts `bytes` in spite of an obstacle, unless `limit` is used up.
    pub fn overdraw(&mut self, bytes: u64, limit: u64) -> bool {
        let allowed = self.overdraft < limit;
        self.overdraft += if allowed { bytes } else { 0 };
        allowed
    }

    /// A request of `bytes` was accepted without an obstacle.
    #[inline]
    pub fn sent(&mut self, bytes: u64, contention: u64, now: Instant) {
        self.speed.record(bytes, now, now, Rate { ns_per_byte: FLOOD_NS_PER_BYTE, contention });
        (self.waiting_since, self.queue_full, self.blocked_by) = (None, None, None);
        self.allowance.charge(bytes, now);
        self.grant = self.grant.saturating_sub(bytes);
        self.overdraft = self.overdraft.saturating_sub(bytes);
    }

    /// Whether it is time to report again to the readers that this client is waiting.
    pub fn is_wait_report_due(&mut self, now: Instant) -> bool {
        is_due(&mut self.demanded, DEMAND_EVERY, now)
    }

    /// Whether another log line about this client is allowed.
    pub fn may_log(&mut self, now: Instant) -> bool {
        is_due(&mut self.logged, LOG_EVERY, now)
    }
}

/// Whether `interval` has passed since `last`; if so, it starts again.
fn is_due(last: &mut Option<Instant>, interval: Span, now: Instant) -> bool {
    let due = last.is_none_or(|last| now.since(last) >= interval);
    if due {
        *last = Some(now);
    }
    due
}

#[cfg(test)]
mod tests {
    use evensong_proto::ids::NodeId;

    use super::*;
    use crate::flow::holds::GroupKey;

    fn shared() -> Allowance {
        Allowance::new(&ReaderLimits::default())
    }

    fn blocker(pressure: Pressure, serial: u64) -> Blocker {
        Blocker { pressure, serial, group: GroupKey(1), node: NodeId(2), pid: 3 }
    }

    #[test]
    fn a_waiting_sender_gets_a_grant_when_one_hold_replaces_another() {
        let (mut sender, now) = (Sender::new(&ReaderLimits::default(), false), Instant(0));
        assert_eq!(
            [1, 1, 2, 2].map(|serial| sender.is_stopped_by(
                &blocker(Pressure::Block, serial),
                1 << 20,
                &mut shared(),
                now
            )),
            [true, true, false, false]
        );
        sender.sent(GRANT, 1, now);
        assert!(sender.is_stopped_by(&blocker(Pressure::Block, 2), 1 << 20, &mut shared(), now));
    }

    #[test]
    fn a_client_that_connects_during_a_hold_passes_only_small_messages() {
        let stopped = |(during_hold, bytes)| {
            let mut sender = Sender::new(&ReaderLimits::default(), during_hold);
            sender.is_stopped_by(&blocker(Pressure::Block, 1), bytes, &mut shared(), Instant(0))
        };
        assert_eq!([(false, 200_000), (true, 200_000), (true, 10_000)].map(stopped), [false, true, false]);
    }

    #[test]
    fn each_token_visit_restarts_the_wait_for_the_token() {
        let mut sender = Sender::default();
        let missed = [(1, 0), (2, 400), (2, 800), (2, 900), (3, 901)]
            .map(|(visit, ms)| sender.is_token_overdue(Seq(visit), Instant(ms * 1_000_000)));
        assert_eq!(missed, [false, false, false, true, false]);
    }

    #[test]
    fn only_a_flooding_sender_is_paced() {
        let paced = |bytes_per_ms| {
            let mut sender = Sender::default();
            (0..=100).for_each(|ms| sender.sent(bytes_per_ms, 1, Instant(ms * 1_000_000)));
            sender.is_stopped_by(&blocker(Pressure::Pace, 1), 1, &mut shared(), Instant(100_000_000))
        };
        assert_eq!([9_000, 20_000].map(paced), [false, true]);
    }
}
