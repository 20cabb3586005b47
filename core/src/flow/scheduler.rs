//! Fair scheduling of local clients for the ring's send queue: deficit round robin, by bytes.
//!
//! In each round a client may queue one quantum. A longer message leaves a debt that later rounds pay off. The daemon
//! polls all clients in turn, and one such sweep is a *pass*. The next round starts only after a pass in which the
//! queue refused no client that still had credit. A client that is polled last therefore gets its quantum too. A
//! client's first few bytes in a round are accepted even into a full queue, so a light sender never waits for another
//! client's turn.

/// Bytes per client and round that a full queue still accepts.
pub const LIGHT: u64 = 2048;

/// One client's position in the schedule: a byte counter that is compared with the bounds of the current round.
#[derive(Clone, Copy, Debug, Default)]
pub struct Account(u64);

/// The schedule of one node.
#[derive(Debug)]
pub struct Scheduler {
    /// The current round covers the positions from `start` to `end`.
    start: u64,
    end: u64,
    /// The lowest position among the clients that ran out of credit in this pass.
    next: Option<u64>,
    /// Whether a client with credit found the queue full in this pass.
    unserved: bool,
}

impl Default for Scheduler {
    fn default() -> Scheduler {
        Scheduler { start: 0, end: LIGHT, next: None, unserved: false }
    }
}

impl Scheduler {
    /// Whether a client may queue `bytes` now; if so, they are charged. `space` is true if the queue is not full.
    #[inline]
    pub fn admit(&mut self, account: &mut Account, bytes: u64, space: bool) -> bool {
        // Unused credit does not accumulate.
        let position = account.0.max(self.start);
        if position >= self.end {
            self.next = Some(self.next.map_or(position, |next| next.min(position)));
            return false;
        }
        if !space && position + bytes > self.start + LIGHT {
            self.unserved = true;
            return false;
        }
        debug_assert!(bytes > 0, "a request must have a cost, or its round would never end");
        account.0 = position + bytes;
        true
    }

    /// Ends a pass over all clients, and starts a round of `quantum` bytes if the current one is used up and the queue
    /// has `space`. Returns whether another pass is needed.
    pub fn end_pass(&mut self, space: bool, quantum: u64) -> bool {
        let (next, unserved) = (self.next.take(), std::mem::take(&mut self.unserved));
        if let Some(next) = next.filter(|_| space && !unserved) {
            assert!(next >= self.end, "rounds must not overlap");
            (self.start, self.end) = (next, next + quantum.max(LIGHT));
        }
        space && (unserved || next.is_some())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Lets one client for each of the message `sizes` flood a queue that drains `visit` bytes at a time. Returns the
    /// bytes that each client has queued.
    fn flood(sizes: &[u64], visit: u64) -> Vec<u64> {
        let (mut scheduler, mut queued) = (Scheduler::default(), 0u64);
        let mut clients = vec![(Account::default(), 0); sizes.len()];
        for _ in 0..100_000_000 / visit {
            queued = queued.saturating_sub(visit);
            loop {
                for ((account, sent), size) in clients.iter_mut().zip(sizes) {
                    while scheduler.admit(account, *size, queued < visit) {
                        (queued, *sent) = (queued + size, *sent + size);
                    }
                }
                if !scheduler.end_pass(queued < visit, visit) {
                    break;
                }
            }
            let longest = sizes.iter().max().expect("a client");
            assert!((visit..=visit + longest + LIGHT * sizes.len() as u64).contains(&queued), "{queued} bytes queued");
        }
        clients.into_iter().map(|(_, sent)| sent).collect()
    }

    #[test]
    fn clients_get_equal_bytes_whatever_their_sizes_and_order() {
        for visit in [3000, 28_000, 1_400_000] {
            for sizes in [[1_000_000, 20_000, 300], [300, 20_000, 1_000_000]] {
                let sent = flood(&sizes, visit);
                assert!(sent.iter().all(|bytes| (31_000_000..36_000_000).contains(bytes)), "{visit}: {sent:?}");
            }
        }
    }

    #[test]
    fn a_full_queue_accepts_a_light_sender_but_not_without_limit() {
        let (mut scheduler, mut light) = (Scheduler::default(), Account::default());
        assert!(scheduler.admit(&mut Account::default(), 1_000_000, true));
        let mut accepted = 0;
        for _ in 0..100 {
            accepted += u64::from(scheduler.admit(&mut light, 256, false));
            assert!(!scheduler.end_pass(false, 28_000));
        }
        assert_eq!(accepted, LIGHT / 256);
    }
}
