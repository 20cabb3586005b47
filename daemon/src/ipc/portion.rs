//! Fair portions for many clients that send all the time.
//!
//! Whoever gets a processor beside the daemon has its messages taken as fast as it sends them, until the
//! members' rings are full. In a crowd that is many times what the others get when it is their turn, and they are
//! held back until all of it is read. So there a client sends a portion at a time, its share of the request ring.
//! The next one begins when it has read what there was for it when the last one began: its own messages come back to
//! it, so nobody gets far ahead of those who are to run in between.
//!
//! Only clients are held in which one thread sends and another reads. Whoever sends and reads in turn, or sends
//! out of a callback, cannot read while it is held. And it holds nobody for long: a callback may wait for the
//! thread that sends, so who reads nothing is let go after a pause, until it reads.

use std::time::{Duration, Instant};

use evensong_proto::ids::ClientId;
use evensong_shm::Corrupt;

use super::clients::{Client, Clients};

/// With up to so many clients that send, events may fill whole rings, and there are no portions.
const FEW: u32 = 16;
/// How long a client that reads nothing is held.
const PAUSE: Duration = Duration::from_millis(100);

/// How far a client is with its portion.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Portion {
    /// Bytes that it has sent of it.
    sent: u32,
    /// Bytes of events that it had got in all when this portion began.
    began: u64,
    /// How many it had read when it was held, and since when it has not read on.
    still: Option<(u64, Instant)>,
}

impl Portion {
    /// So many bytes were taken from the client.
    pub fn took(&mut self, bytes: u32) {
        self.sent = self.sent.saturating_add(bytes);
    }

    /// Whether a client may send on that has got and read so many bytes of events in all; `size`: of a portion.
    fn goes_on(&mut self, size: u32, got: u64, read: u64, now: Instant) -> bool {
        if self.sent < size {
            return true;
        }
        if read >= self.began {
            *self = Portion { began: got, ..Portion::default() };
            return true;
        }
        match self.still {
            Some((mark, since)) if mark == read => now.saturating_duration_since(since) >= PAUSE,
            _ => {
                self.still = Some((read, now));
                false
            }
        }
    }
}

impl Clients {
    /// Whether a client may send its next message, as far as its own portion is concerned.
    pub(super) fn may_send(&mut self, id: ClientId, now: Instant) -> bool {
        let crowd = !self.around && self.share < self.limits.ring_size / FEW;
        let size = self.share;
        let Some(client) = self.get(id).filter(|_| crowd) else { return true };
        match client.may_send(size, now) {
            Ok(may) => may,
            Err(Corrupt) => {
                self.close_corrupt(id);
                true
            }
        }
    }
}

impl Client {
    fn may_send(&mut self, size: u32, now: Instant) -> Result<bool, Corrupt> {
        if self.portion.sent < size
            || self.gone
            || !self.link.reads_apart()
            || self.link.is_in_call()
            || self.goes_on(size, now)?
        {
            return Ok(true);
        }
        // It rings when it has read on, which may have been just now.
        self.link.ask_for_room();
        self.goes_on(size, now)
    }

    fn goes_on(&mut self, size: u32, now: Instant) -> Result<bool, Corrupt> {
        let got = self.link.delivered();
        let read = got.saturating_sub(u64::from(self.link.unread()?));
        Ok(self.portion.goes_on(size, got, read, now))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PORTION: u32 = 8192;

    /// A client that has sent its second portion; it has got 1000 bytes and read none.
    fn second(now: Instant) -> Portion {
        let mut portion = Portion::default();
        portion.took(PORTION);
        assert!(portion.goes_on(PORTION, 1000, 0, now), "there was nothing to read when the first one began");
        portion.took(PORTION);
        portion
    }

    #[test]
    fn the_next_portion_begins_when_what_there_was_is_read() {
        let now = Instant::now();
        let mut portion = second(now);
        assert!(!portion.goes_on(PORTION, 3000, 999, now));
        assert!(portion.goes_on(PORTION, 3000, 1000, now));
        portion.took(PORTION - 1);
        assert!(portion.goes_on(PORTION, 5000, 1000, now), "it is not over");
        portion.took(1);
        assert!(!portion.goes_on(PORTION, 5000, 2999, now));
        assert!(portion.goes_on(PORTION, 5000, 3000, now));
    }

    #[test]
    fn who_reads_on_is_held_and_who_does_not_is_let_go_until_it_does() {
        let start = Instant::now();
        let mut portion = second(start);
        assert!(!portion.goes_on(PORTION, 1000, 0, start));
        assert!(!portion.goes_on(PORTION, 1000, 500, start + PAUSE), "it has read on");
        assert!(!portion.goes_on(PORTION, 1000, 500, start + PAUSE * 2 - Duration::from_millis(1)));
        assert!(portion.goes_on(PORTION, 1000, 500, start + PAUSE * 2));
        portion.took(PORTION * 10);
        assert!(portion.goes_on(PORTION, 90_000, 500, start + PAUSE * 2));
        assert!(!portion.goes_on(PORTION, 90_000, 600, start + PAUSE * 2), "it reads again");
    }
}
