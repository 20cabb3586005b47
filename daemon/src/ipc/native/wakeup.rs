//! Deferred wake-ups for clients that poll their event ring buffer.
//!
//! Such a client usually finds its events by itself. Its wake-up is therefore deferred for a moment, which can save a
//! system call on both sides. If the client does not read in that time, its next wake-ups are sent immediately.

/// The number of immediate wake-ups after a client has failed to read during a deferral.
const PENALTY: u32 = 16;

/// The wake-up state of one client.
#[derive(Debug, Default)]
pub struct Wakeup {
    /// The client's read position when the pending wake-up was deferred.
    deferred_at: Option<u32>,
    /// Wake-ups that remain to be sent immediately.
    immediate: u32,
}

impl Wakeup {
    /// Whether a deferred wake-up is pending.
    pub fn is_deferred(&self) -> bool {
        self.deferred_at.is_some()
    }

    /// Tries to defer the wake-up of a polling client whose read position is `head`.
    pub fn defer(&mut self, head: u32) -> bool {
        match self.immediate {
            0 => self.deferred_at = Some(head),
            _ => self.immediate -= 1,
        }
        self.is_deferred()
    }

    /// Checks the client's progress. Returns true if the client must be woken, because its wake-up was deferred and it
    /// has read none of its pending events since the deferral or the previous check.
    pub fn missed(&mut self, head: u32, tail: u32) -> bool {
        match self.deferred_at.take() {
            None => {}
            Some(_) if head == tail => {}
            Some(before) if head != before => self.deferred_at = Some(head),
            Some(_) => {
                self.immediate = PENALTY;
                return true;
            }
        }
        false
    }

    /// Ends the deferral; true if a wake-up was pending.
    pub fn take(&mut self) -> bool {
        self.deferred_at.take().is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_miss_suspends_deferral() {
        let mut wakeup = Wakeup::default();
        assert!(wakeup.defer(0) && wakeup.missed(0, 64));
        assert_eq!((0..).find(|_| wakeup.defer(0)), Some(PENALTY));
        assert!(!wakeup.missed(32, 64) && wakeup.is_deferred(), "a reading client must stay deferred");
        assert!(!wakeup.missed(64, 64) && !wakeup.is_deferred(), "an emptied queue must end the deferral");
        assert!(wakeup.defer(0));
    }
}
