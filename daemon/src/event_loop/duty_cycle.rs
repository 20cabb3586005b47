//! Keeps a real-time event loop below the kernel's limit of 950 ms of CPU time per second.
//!
//! At that limit, the kernel throttles the thread for the rest of the second, which stalls clients and the token for up
//! to 50 ms. A saturated loop therefore gives up that time voluntarily, in short pauses.

use std::time::{Duration, Instant};

/// The share of a CPU that the loop may use, in percent.
const SHARE: u32 = 94;
/// The CPU time above `SHARE` that may accumulate before the loop pauses. A saturated loop exceeds its share by 6 % of
/// the elapsed time, so it takes about 80 ms to accumulate this much.
const TOLERANCE: Duration = Duration::from_millis(5);
/// Time between two checks.
const INTERVAL: Duration = Duration::from_millis(4);
/// Longest pause.
const PAUSE_MAX: Duration = Duration::from_millis(1);

/// A leaky bucket of CPU time.
#[derive(Debug)]
pub struct DutyCycle {
    checked: Instant,
    /// The thread's CPU time at the last check.
    used: Duration,
    excess: Duration,
}

impl DutyCycle {
    /// Creates an empty bucket. `used` is the CPU time that the thread has used so far.
    pub fn new(now: Instant, used: Duration) -> DutyCycle {
        DutyCycle { checked: now, used, excess: Duration::ZERO }
    }

    /// How long the loop must pause now, if at all.
    pub fn pause(&mut self, now: Instant, cpu_time: impl FnOnce() -> Duration) -> Option<Duration> {
        let elapsed = Some(now - self.checked).filter(|elapsed| *elapsed >= INTERVAL)?;
        let used = cpu_time();
        let excess = (self.excess + used.saturating_sub(self.used)).saturating_sub(elapsed * SHARE / 100);
        *self = DutyCycle { checked: now, used, excess: excess.min(2 * TOLERANCE) };
        excess.checked_sub(TOLERANCE).map(|pause| pause.min(PAUSE_MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The CPU time and the longest pause in one second of a loop that wants `percent` of a CPU, after a long sleep.
    fn run(percent: u32) -> (Duration, Duration) {
        let (start, step) = (Instant::now(), Duration::from_micros(100));
        let mut cycle = DutyCycle::new(start, Duration::ZERO);
        let (mut time, mut used, mut longest) = (Duration::from_secs(60), Duration::ZERO, Duration::ZERO);
        while time < Duration::from_secs(61) {
            let pause = cycle.pause(start + time, || used).unwrap_or_default();
            (time, used, longest) = (time + pause + step, used + step * percent / 100, longest.max(pause));
        }
        (used, longest)
    }

    #[test]
    fn only_a_saturated_loop_pauses_and_only_briefly() {
        assert_eq!(run(93), (Duration::from_millis(930), Duration::ZERO));
        let (used, longest) = run(100);
        assert!((940..950).contains(&used.as_millis()) && longest < Duration::from_micros(300), "{used:?} {longest:?}");
    }
}
