//! Detects a host that is too busy to run the daemon on time.
//!
//! Such a daemon sends its pings and pongs late, so healthy links look slow or lossy from both ends. The diagnosis then
//! reports the overload instead of those links.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use super::summary::{Finding, Kind};

/// A wake-up counts as late if it is delayed by at least this much. A ping's round trip includes several wake-ups,
/// which together reach the 100 ms at which a link counts as slow.
const LATE: Duration = Duration::from_millis(25);
/// If most of the last `WAKEUPS` late wake-ups reach this delay, that is a problem even without a slow link, since the
/// delay adds to every token rotation.
const VERY_LATE: Duration = Duration::from_millis(100);
/// This many late wake-ups within [`WINDOW`] indicate overload rather than a single pause.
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
    /// Records that the event loop woke up `delay` after its deadline.
    #[inline]
    pub fn on_wakeup(&mut self, delay: Duration, now: Instant) {
        if delay >= LATE {
            self.late.truncate(WAKEUPS - 1);
            self.late.push_front((now, delay));
        }
    }

    /// Reports an overload from the time that it first has an effect, such as a slow link among `findings`, until the
    /// daemon runs on time again.
    pub fn finding(&mut self, findings: &[Finding], now: Instant) -> Option<Finding> {
        // Hysteresis: a reported overload needs fewer late wake-ups to persist, so that it does not flap.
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
        // Second 20 has the first slow link after 16 late wake-ups. The last four late wake-ups are at seconds 56 to
        // 59, and the first of them leaves the window at second 76.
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
