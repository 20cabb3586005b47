//! Detects scheduling pauses: the process was stopped, or starved of CPU.
//!
//! A node that pauses for the token timeout makes the ring lose its token. As in corosync, the loop sleeps for at most
//! a third of that timeout, and a gap between iterations of more than 80 % of the timeout counts as a pause. Measuring
//! how late timers fire would miss pauses, because a node that waits for the token may have no timer other than the
//! token timeout itself. A pause that ends before that timeout would then make no timer late.

use std::collections::VecDeque;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use evensong_core::map::Map;
use evensong_proto::Value;

use crate::stats::Pause;

/// The number of pauses that `stats.schedmiss` keeps, as in corosync.
const KEPT: usize = 10;
/// A gap that exceeds the planned sleep by at most this is too short to be a pause under any token timeout. Ignoring
/// such gaps saves a cmap lookup in each iteration.
const NO_PAUSE: Duration = Duration::from_millis(10);

/// The latest pauses, newest first.
#[derive(Debug, Default)]
pub struct Delays {
    pauses: VecDeque<Pause>,
    /// The start of the previous iteration, and the longest sleep planned since. It is `None` before the first
    /// iteration, and always on a node without peers.
    previous: Option<(Instant, Duration)>,
}

/// A pause that has just been detected.
#[derive(Debug)]
pub struct Detected {
    /// When it ended, in milliseconds since 1970.
    ended: u64,
    length: Duration,
    /// The shortest gap that counts as a pause.
    threshold: Duration,
}

impl Detected {
    pub fn length(&self) -> Duration {
        self.length
    }

    /// Log monitors match this corosync message, so the wording must stay.
    pub fn warning(&self) -> String {
        format!(
            "Corosync main process was not scheduled (@{}) for {:.4} ms (threshold is {:.4} ms). \
             Consider token timeout increase.",
            self.ended,
            self.length.as_secs_f64() * 1000.0,
            self.threshold.as_secs_f64() * 1000.0
        )
    }

    /// crm_report matches the wording of this second message.
    pub fn notice(&self) -> String {
        format!("Process pause detected for {} ms", self.length.as_millis())
    }
}

impl Delays {
    /// Starts an iteration, and records a pause since the previous one. `map` has the token timeout.
    #[inline]
    pub fn on_iteration(&mut self, now: Instant, map: &Map) -> Option<Detected> {
        let length = self.gap(now)?;
        let threshold = token_timeout(map)? * 4 / 5;
        if length <= threshold {
            return None;
        }
        let ended = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as u64;
        self.add(Pause { ended, length });
        Some(Detected { ended, length, threshold })
    }

    /// Stops the detection until the next [`Delays::on_iteration`], so that the loop may sleep without a limit.
    pub fn suspend(&mut self) {
        self.previous = None;
    }

    /// Returns how long the loop may sleep: a third of the token timeout, which cannot be mistaken for a pause.
    pub fn plan_sleep(&mut self, map: &Map) -> Option<Duration> {
        let (previous, _) = self.previous?;
        let longest = token_timeout(map)? / 3;
        // A reload may shorten the token timeout before the next iteration, and this sleep could then look like a
        // pause. So its planned length is stored for `Delays::gap`.
        self.previous = Some((previous, longest));
        Some(longest)
    }

    pub fn pauses(&self) -> &VecDeque<Pause> {
        &self.pauses
    }

    /// Returns the gap since the previous iteration, unless a planned sleep explains it.
    fn gap(&mut self, now: Instant) -> Option<Duration> {
        let (previous, planned) = self.previous.replace((now, Duration::ZERO))?;
        Some(now - previous).filter(|gap| *gap > planned + NO_PAUSE)
    }

    fn add(&mut self, pause: Pause) {
        self.pauses.truncate(KEPT - 1);
        self.pauses.push_front(pause);
    }

    /// Forgets the pauses. Called after the node has removed their `stats.schedmiss` keys.
    pub fn clear(&mut self) {
        self.pauses.clear();
    }
}

fn token_timeout(map: &Map) -> Option<Duration> {
    map.get("runtime.config.totem.token").and_then(Value::as_u64).map(Duration::from_millis)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ten_latest_pauses_are_kept_newest_first() {
        let mut delays = Delays::default();
        (0..12).for_each(|ended| delays.add(Pause { ended, length: NO_PAUSE }));
        assert!(delays.pauses.iter().map(|pause| pause.ended).eq((2..12).rev()));
    }

    #[test]
    fn a_planned_sleep_is_no_pause() {
        let (start, second) = (Instant::now(), Duration::from_secs(1));
        let mut delays = Delays { previous: Some((start, second)), ..Delays::default() };
        assert_eq!(delays.gap(start + second), None);
        assert_eq!(delays.gap(start + 2 * second), Some(second));
    }
}
