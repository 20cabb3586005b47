//! Decides for how long a loop without work spins before it sleeps.
//!
//! A spin that finds the next request saves a sleep and a wake-up, and one that finds none wastes CPU time. So the time
//! follows how soon recent requests have arrived. Following only the success of spins would not suffice: once spins are
//! short they all fail, even if each request arrives just after the spin has ended. The length of the sleeps therefore
//! counts too.

use std::time::Duration;

/// The shortest spin, unless the operator allows even less.
const SHORTEST: Duration = Duration::from_micros(1);

/// The limit of the next spin. `longest` is always the operator's limit, `evensong.spin_us`.
#[derive(Debug)]
pub struct SpinTime {
    limit: Duration,
}

impl SpinTime {
    pub fn new(longest: Duration) -> SpinTime {
        SpinTime { limit: longest }
    }

    pub fn limit(&self) -> Duration {
        self.limit
    }

    /// A spin has found work.
    pub fn on_success(&mut self, longest: Duration) {
        self.limit = (self.limit * 2).min(longest);
    }

    /// The loop has `slept` for this long. If that is less than the `longest` spin, spinning would have found the work.
    pub fn on_sleep(&mut self, slept: Duration, longest: Duration) {
        let wanted = if slept < longest { self.limit * 4 } else { self.limit / 2 };
        self.limit = wanted.clamp(SHORTEST.min(longest), longest);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LONGEST: Duration = Duration::from_micros(50);

    #[test]
    fn long_sleeps_shorten_the_spin_and_short_ones_restore_it() {
        let mut spin = SpinTime::new(LONGEST);
        for _ in 0..10 {
            spin.on_sleep(Duration::from_millis(1), LONGEST);
        }
        assert_eq!(spin.limit(), SHORTEST);
        spin.on_success(LONGEST);
        let limits = [20, 20, 20].map(|slept| {
            spin.on_sleep(Duration::from_micros(slept), LONGEST);
            spin.limit().as_micros()
        });
        assert_eq!(limits, [8, 32, 50]);
    }

    #[test]
    fn an_operator_can_turn_spinning_off() {
        let mut spin = SpinTime::new(Duration::ZERO);
        spin.on_success(Duration::ZERO);
        spin.on_sleep(Duration::ZERO, Duration::ZERO);
        assert_eq!(spin.limit(), Duration::ZERO);
    }
}
