//! Detects a host that is too busy to run the daemon on time.
//!
//! Such a daemon sends its pings and pongs late, so healthy links look slow or lossy from both ends. The diagnosis then
//! reports the overload instead of those links.
//!
//! A link counts as slow only if all its pongs are late throughout a period of several seconds. So a daemon makes a
//! link look slow only if it waits for a CPU much of the time. Occasional late wake-ups are normal in a virtual
//! machine, and must not hide a real link fault.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use super::summary::{Finding, Kind};

/// A wake-up counts as late if it is delayed by at least this much. A ping's round trip includes several wake-ups,
/// which together reach the 100 ms at which a link counts as slow.
const LATE: Duration = Duration::from_millis(25);
/// An overload with this typical delay is a problem even without a slow link, since the delay adds to every token
/// rotation.
const VERY_LATE: Duration = Duration::from_millis(100);
/// The number of late wake-ups from which the lost time is estimated.
const WAKEUPS: usize = 16;
/// An overload counts as ongoing for this long after it was last measured, so that its report does not flap.
const LASTS: Duration = Duration::from_secs(20);

/// The findings about a link that overload can cause.
pub const SYMPTOMS: [Kind; 3] = [Kind::Slow, Kind::Lossy, Kind::Recovering];

/// The latest late wake-ups of the event loop.
#[derive(Debug, Default)]
pub struct OverloadWatch {
    /// Their times and delays, newest first.
    late: VecDeque<(Instant, Duration)>,
    /// When they last amounted to an overload, and their median delay at that time.
    measured: Option<(Instant, Duration)>,
    is_reported: bool,
}

impl OverloadWatch {
    /// Records that the event loop woke up `delay` after its deadline.
    #[inline]
    pub fn on_wakeup(&mut self, delay: Duration, now: Instant) {
        if delay >= LATE {
            self.late.truncate(WAKEUPS - 1);
            self.late.push_front((now, delay));
            self.measured = self.overload_delay(now).map(|median| (now, median)).or(self.measured);
        }
    }

    /// Returns the median delay if the late wake-ups have cost at least a third of the time that they span. The median
    /// keeps a single long pause from counting as overload.
    fn overload_delay(&self, now: Instant) -> Option<Duration> {
        let (oldest, _) = *self.late.get(WAKEUPS - 1)?;
        let mut delays = Vec::from_iter(self.late.iter().map(|(_, delay)| *delay));
        delays.sort_unstable();
        let median = delays[WAKEUPS / 2];
        let lost = median * (WAKEUPS as u32 - 1);
        (3 * lost >= now - oldest).then_some(median)
    }

    /// Reports an overload from the time that it first has an effect, such as a slow link among `findings`, until the
    /// daemon runs on time again.
    pub fn finding(&mut self, findings: &[Finding], now: Instant) -> Option<Finding> {
        let delay = self.measured.filter(|(at, _)| now - *at < LASTS).map(|(_, delay)| delay);
        let has_symptom = findings.iter().any(|it| SYMPTOMS.contains(&it.kind));
        self.is_reported = delay.is_some_and(|delay| self.is_reported || has_symptom || delay >= VERY_LATE);
        let figure = delay.filter(|_| self.is_reported)?.as_millis() as u64;
        Some(Finding { figure, ..Finding::new(Kind::Overloaded, "") })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Lets the loop wake up every `period` ms for 100 s. `delay` maps the time of a wake-up to its delay, both in ms.
    /// A link is slow during the seconds that `is_slow` accepts. Returns the seconds in which an overload is reported.
    fn reported(period: usize, delay: impl Fn(u64) -> u64, is_slow: impl Fn(u64) -> bool) -> Vec<u64> {
        let (mut watch, start, slow) = (OverloadWatch::default(), Instant::now(), [Finding::new(Kind::Slow, "")]);
        let is_reported = |ms: &u64| {
            let now = start + Duration::from_millis(*ms);
            watch.on_wakeup(Duration::from_millis(delay(*ms)), now);
            watch.finding(if is_slow(ms / 1000) { &slow } else { &[] }, now).is_some()
        };
        let mut seconds = Vec::from_iter((0..100_000).step_by(period).filter(is_reported).map(|ms| ms / 1000));
        seconds.dedup();
        seconds
    }

    #[test]
    fn an_overload_is_reported_from_its_first_symptom_until_it_ends() {
        let seconds = reported(100, |ms| if ms < 60_000 { 50 } else { 1 }, |second| second == 10);
        assert_eq!(seconds, Vec::from_iter(10..80));
    }

    #[test]
    fn without_symptoms_only_long_delays_are_reported() {
        assert_eq!(reported(100, |_| 50, |_| false), [0; 0]);
        assert_eq!(reported(400, |_| 300, |_| false), Vec::from_iter(6..100));
    }

    #[test]
    fn occasional_late_wakeups_do_not_hide_a_slow_link() {
        assert_eq!(reported(300, |_| 60, |_| true), [0; 0]);
        assert_eq!(reported(1000, |ms| if ms == 50_000 { 20_000 } else { 30 }, |_| true), [0; 0]);
    }

    #[test]
    fn occasional_late_wakeups_do_not_prolong_an_overload() {
        let delay = |ms| if ms < 10_000 || ms % 1000 == 0 { 50 } else { 1 };
        assert_eq!(reported(100, delay, |_| true), Vec::from_iter(1..30));
    }
}
