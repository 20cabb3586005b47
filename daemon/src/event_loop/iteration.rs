//! Measures the iterations of the event loop.

use std::time::{Duration, Instant};

/// Tracks the longest iteration, in elapsed time rather than CPU time. Sleeps in epoll do not count.
#[derive(Debug, Default)]
pub struct IterationTimer {
    /// The start of the current iteration; `None` while the loop sleeps.
    start: Option<Instant>,
    longest: Duration,
}

impl IterationTimer {
    /// Ends the current iteration, if there is one, and starts the next.
    pub fn start(&mut self, now: Instant) {
        self.stop(now);
        self.start = Some(now);
    }

    /// Ends the current iteration before a sleep.
    pub fn stop(&mut self, now: Instant) {
        if let Some(start) = self.start.take() {
            self.longest = self.longest.max(now - start);
        }
    }

    /// The longest iteration since the last [`IterationTimer::clear`].
    pub fn longest(&self) -> Duration {
        self.longest
    }

    /// Forgets the completed iterations.
    pub fn clear(&mut self) {
        self.longest = Duration::ZERO;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sleeps_do_not_count() {
        let (epoch, mut timer) = (Instant::now(), IterationTimer::default());
        let at = |ms| epoch + Duration::from_millis(ms);
        timer.start(at(0));
        timer.start(at(3));
        timer.stop(at(10));
        timer.start(at(1000));
        timer.start(at(1002));
        assert_eq!(timer.longest(), Duration::from_millis(7));
        timer.clear();
        timer.stop(at(1003));
        assert_eq!(timer.longest(), Duration::from_millis(1));
    }
}
