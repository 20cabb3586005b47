//! The *quota*: the part of the request ring buffer that a client should use.
//!
//! A stop must send all that the clients have queued, and on a slow link a full ring buffer takes a minute. A client
//! that has filled its quota sends faster than the ring does, so a long queue gains it nothing. Its quota therefore
//! follows the rate at which its messages leave, until its queue is empty. A burst that fits is never limited.

use std::time::{Duration, Instant};

/// The time over which the rate is measured.
const PERIOD: Duration = Duration::from_secs(1);
/// The quota holds the messages of this many periods. That leaves most of the 9 s of an ordinary stop for its other steps.
const PERIODS: u32 = 3;
/// The rate never lowers the quota below this size, because the library also derives its wake-ups for events from it.
const PACED_MIN: u32 = 256 * 1024;

/// The state of a client's queue after a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Queue {
    Empty,
    HasRequests,
    /// The client has had to wait for space.
    Full,
}

/// How fast the requests of a client leave its queue.
#[derive(Clone, Copy, Debug)]
struct Pace {
    since: Instant,
    /// The bytes of the current period.
    bytes: u32,
    /// The bytes of the previous period.
    before: u32,
}

/// The quota of one client.
#[derive(Debug)]
pub struct Quota {
    /// The client's share among the node's senders.
    share: u32,
    /// Present from the time that the queue is full until it is empty.
    pace: Option<Pace>,
}

impl Quota {
    pub fn new(share: u32) -> Quota {
        Quota { share, pace: None }
    }

    pub fn set_share(&mut self, share: u32) {
        self.share = share;
    }

    /// The quota in bytes.
    pub fn bytes(&self) -> u32 {
        let Some(pace) = self.pace else { return self.share };
        let paced = pace.before.max(pace.bytes).saturating_mul(PERIODS);
        paced.max(PACED_MIN).min(self.share)
    }

    /// Records a batch that has taken `bytes` from the queue.
    pub fn on_batch(&mut self, bytes: u32, queue: Queue, now: Instant) {
        match (queue, &mut self.pace) {
            (Queue::Empty, _) => self.pace = None,
            (Queue::HasRequests, None) => {}
            (Queue::Full, None) => self.pace = Some(Pace { since: now, bytes: 0, before: u32::MAX }),
            (_, Some(pace)) => {
                pace.bytes = pace.bytes.saturating_add(bytes);
                let elapsed = now - pace.since;
                if elapsed >= PERIOD {
                    let before = f64::from(pace.bytes) / elapsed.div_duration_f64(PERIOD);
                    *pace = Pace { since: now, bytes: 0, before: before as u32 };
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHARE: u32 = 8_000_000;

    /// The quota after these batches, each given as its time in milliseconds, its bytes and the state of the queue.
    fn after(batches: &[(u64, u32, Queue)]) -> u32 {
        let (start, mut quota) = (Instant::now(), Quota::new(SHARE));
        for (ms, bytes, queue) in batches {
            quota.on_batch(*bytes, *queue, start + Duration::from_millis(*ms));
        }
        quota.bytes()
    }

    #[test]
    fn a_client_that_never_fills_its_queue_keeps_its_share_on_a_slow_link() {
        assert_eq!(after(&[(0, 100, Queue::HasRequests), (5000, 100, Queue::HasRequests)]), SHARE);
    }

    #[test]
    fn a_full_queue_holds_three_seconds_of_messages_until_it_is_empty() {
        let batches = [(0, 1, Queue::Full), (2000, 1_000_000, Queue::HasRequests), (2001, 1, Queue::Empty)];
        assert_eq!(after(&batches[..1]), SHARE);
        assert_eq!(after(&batches[..2]), 1_500_000);
        assert_eq!(after(&batches), SHARE);
    }

    #[test]
    fn the_quota_returns_at_once_after_a_stall() {
        let batches = [(0, 1, Queue::Full), (7000, 1, Queue::Full), (7010, 3_000_000, Queue::Full)];
        assert_eq!(after(&batches[..2]), PACED_MIN);
        assert_eq!(after(&batches), SHARE);
    }
}
