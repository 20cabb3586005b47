//! Decides whether the event loop should spin for a client that waits for a reply to each message (a "call"), as the
//! openais and corosync 1 libraries do.
//!
//! Spinning on a client's CPU gains nothing, and delays that client. Native clients report their CPU, so the loop can
//! avoid such a spin (see `neighbour`). A client that makes calls reports no CPU, but it normally sends its next
//! message right after the reply. If a spin finds no message, the client has therefore either paused or been kept off
//! the CPU by the spin itself. After such failed spins, the loop skips the spin for an exponentially growing number of
//! calls.

/// The fewest calls for which the loop skips the spin after spins have failed repeatedly.
const BACKOFF_MIN: u32 = 4;
/// The most calls for which the loop skips the spin.
const BACKOFF_MAX: u32 = 256;

/// The backoff state for spinning after calls.
#[derive(Debug, Default)]
pub struct Calls {
    /// Whether the last request was a call, so that its client is due to send the next one.
    due: bool,
    /// The number of further calls for which the loop skips the spin.
    skip: u32,
    /// The value that `skip` gets when the next spin fails. It starts at 0, so a single failure skips no spin.
    backoff: u32,
}

impl Calls {
    /// Records that requests of a client were served.
    pub fn on_request(&mut self, is_call: bool) {
        (self.due, self.skip) = (is_call, self.skip.saturating_sub(1));
    }

    pub fn may_spin(&self) -> bool {
        !self.due || self.skip == 0
    }

    pub fn on_work_found(&mut self) {
        self.backoff = 0;
    }

    /// Records that a spin of maximum length found no work. Returns whether that has happened repeatedly after calls,
    /// in which case the loop should try another CPU.
    pub fn on_spin_failed(&mut self) -> bool {
        if self.due {
            self.skip = self.backoff;
            self.backoff = (2 * self.backoff).clamp(BACKOFF_MIN, BACKOFF_MAX);
        }
        self.due && self.skip > 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_loop_hardly_spins_on_the_cpu_of_a_caller() {
        // Every spin fails. With calls, the backoff reaches 256 after a few spins, and about 10,000 / 256 = 39 more
        // spins follow. Without calls, the loop spins every time.
        for (is_call, expected) in [(true, 40..50), (false, 10_000..10_001)] {
            let mut calls = Calls::default();
            let spins = (0..10_000).filter(|_| {
                calls.on_request(is_call);
                let spins = calls.may_spin();
                if spins {
                    calls.on_spin_failed();
                }
                spins
            });
            assert!(expected.contains(&spins.count()));
        }
    }
}
