//! Recognizes a host that is too busy to run the daemon on time.
//!
//! Its pings and pongs are late then, so that healthy links look slow or lossy from both ends.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use super::summary::{Finding, Kind};

/// A round trip has several wake-ups, and a link is slow when those add 100 ms.
const LATE: Duration = Duration::from_millis(25);
/// Such a delay in most wake-ups is a problem by itself, since it adds to every token rotation.
const VERY_LATE: Duration = Duration::from_millis(100);
/// So many late wake-ups within [`WINDOW`] are no single pause.
const WAKEUPS: usize = 16;
const WINDOW: Duration = Duration::from_secs(20);

/// The findings about a link that overload can cause.
pub const SYMPTOMS: [Kind; 3] = [Kind::Slow, Kind::Lossy, Kind::Recovering];

/// The latest late wake-ups of the event loop.
#[derive(Debug, Default)]
pub struct OverloadWatch {
    /// Their times and delays, newest first.
    late: VecDeque<(Instant, Duration)>,
    is_reported: bool,
}

impl OverloadWatch {
    /// The event loop has woken up `delay` after its deadline.
    #[inline]
    pub fn on_wakeup(&mut self, delay: Duration, now: Instant) {
        if delay >= LATE {
            self.late.truncate(WAKEUPS - 1);
            self.late.push_front((now, delay));
        }
    }

    /// An overload is reported from its first effect, such as one of the `findings`, until the daemon runs on time again.
    pub fn finding(&mut self, findings: &[Finding], now: Instant) -> Option<Finding> {
        // Fewer late wake-ups keep it going, or it would come and go.
        let needed = if self.is_reported { WAKEUPS / 4 } else { WAKEUPS };
        let is_late = self.late.get(needed - 1).is_some_and(|(at, _)| now - *at < WINDOW);
        let is_severe = self.late.iter().filter(|(_, delay)| *delay >= VERY_LATE).count() > WAKEUPS / 2;
        let has_effect = is_severe || findings.iter().any(|it| SYMPTOMS.contains(&it.kind));
        self.is_reported = is_late && (self.is_reported || has_effect);
        let figure = self.late.iter().map(|(_, delay)| delay.as_millis() as u64).max().filter(|_| self.is_reported)?;
        Some(Finding { figure, ..Finding::new(Kind::Overloaded, "") })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_overload_is_reported_from_its_first_symptom_until_it_ends() {
        let (mut watch, start, slow) = (OverloadWatch::default(), Instant::now(), [Finding::new(Kind::Slow, "")]);
        let reported = (0..100).filter(|second| {
            let now = start + Duration::from_secs(*second);
            watch.on_wakeup(Duration::from_millis(if *second < 60 { 50 } else { 1 }), now);
            watch.finding(if second % 10 == 0 { &slow } else { &[] }, now).is_some()
        });
        assert_eq!(Vec::from_iter(reported), Vec::from_iter(20..76));
    }

    #[test]
    fn without_symptoms_only_long_delays_are_reported() {
        let reports = |ms| {
            let (mut watch, now) = (OverloadWatch::default(), Instant::now());
            (0..WAKEUPS).for_each(|_| watch.on_wakeup(Duration::from_millis(ms), now));
            watch.finding(&[], now).is_some()
        };
        assert_eq!([50, 300].map(reports), [false, true]);
    }
}
