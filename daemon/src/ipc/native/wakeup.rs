//! Deferred wake-ups for clients that poll their event ring buffer.
//!
//! Such a client takes its events without a system call on either side, so its wake-up is deferred for a moment. If
//! it does not read in that time, its next wake-ups are sent immediately, twice as many after each further miss.

/// Immediate wake-ups after the first miss.
const PENALTY_MIN: u32 = 16;
/// Most immediate wake-ups after a miss.
const PENALTY_MAX: u32 = 4096;

/// The wake-up state of one client.
#[derive(Debug, Default)]
pub struct Wakeup {
    /// The client's read position when the pending wake-up was deferred.
    deferred_at: Option<u32>,
    /// Wake-ups that remain to be sent immediately.
    immediate: u32,
    /// The value of `immediate` after the latest miss; 0 after a hit.
    penalty: u32,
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

    /// Checks the client's progress; true if it has not read and must be woken.
    pub fn missed(&mut self, head: u32, tail: u32) -> bool {
        match self.deferred_at.take() {
            None => {}
            Some(_) if head == tail => self.penalty = 0,
            Some(before) if head != before => self.deferred_at = Some(head),
            Some(_) => {
                self.penalty = (self.penalty * 2).clamp(PENALTY_MIN, PENALTY_MAX);
                self.immediate = self.penalty;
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
    fn misses_double_the_penalty_and_a_hit_resets_it() {
        let mut wakeup = Wakeup::default();
        let miss = |wakeup: &mut Wakeup| {
            assert!(wakeup.missed(0, 64));
            (0..).find(|_| wakeup.defer(0))
        };
        assert!(wakeup.defer(0));
        assert_eq!([miss(&mut wakeup), miss(&mut wakeup)], [Some(16), Some(32)]);
        assert!(!wakeup.missed(32, 64) && wakeup.is_deferred(), "it is reading");
        assert!(!wakeup.missed(64, 64) && !wakeup.is_deferred(), "it has read everything");
        assert!(wakeup.defer(0));
        assert_eq!(miss(&mut wakeup), Some(16));
    }
}
