//! Decides when a busy loop polls its descriptors.
//!
//! A busy loop finds requests in shared memory and frames in the sockets without epoll. It needs epoll only for the
//! rest: inactive and new clients, signals and background tasks. A poll is a system call, so it is made only now and
//! then.

use std::time::{Duration, Instant};

/// The most iterations between two polls.
const ITERATIONS_MAX: u32 = 64;
/// The longest time between two polls. On a host that is starved of CPU, `ITERATIONS_MAX` iterations can take seconds,
/// during which the transport's timers would not run.
const INTERVAL_MAX: Duration = Duration::from_millis(5);

/// The iterations since the last poll.
#[derive(Debug, Default)]
pub struct PollSchedule {
    iterations: u32,
    /// When the first of them began.
    first_began: Option<Instant>,
}

impl PollSchedule {
    /// Counts an iteration that `began` at this time. Returns whether a poll must follow it.
    #[inline]
    pub fn on_iteration(&mut self, began: Instant) -> bool {
        self.iterations += 1;
        let first_began = *self.first_began.get_or_insert(began);
        self.iterations >= ITERATIONS_MAX || began.saturating_duration_since(first_began) >= INTERVAL_MAX
    }

    /// Starts the count again, because the loop has polled. A spin that finds work at once has not.
    #[inline]
    pub fn restart(&mut self) {
        *self = PollSchedule::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The number of the first iteration that is followed by a poll, if each takes `step`.
    fn first_poll(schedule: &mut PollSchedule, start: Instant, step: Duration) -> u32 {
        (1..).find(|number| schedule.on_iteration(start + step * *number)).expect("a poll")
    }

    #[test]
    fn fast_iterations_poll_by_count_and_slow_ones_by_time() {
        let start = Instant::now();
        let mut schedule = PollSchedule::default();
        assert_eq!(first_poll(&mut schedule, start, Duration::from_micros(1)), 64);
        schedule.restart();
        assert_eq!(first_poll(&mut schedule, start + Duration::from_secs(9), Duration::from_millis(2)), 4);
    }
}
