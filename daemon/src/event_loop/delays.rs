//! Detects scheduling pauses: the process was stopped, or starved of CPU.
//!
//! A node that pauses for the token timeout makes the ring lose its token. As in corosync, the loop sleeps for at most
//! a third of that timeout, and a gap between iterations of more than 80 % of the timeout counts as a pause. Measuring
//! how late timers fire would miss pauses, because a node that waits for the token may have no timer other than the
//! token timeout itself. A pause that ends before that timeout would then make no timer late.

use std::collections::VecDeque;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use evensong_core::input::Input;
use evensong_core::output::LogLevel;
use evensong_proto::Value;

use super::{Environment, EventLoop};
use crate::ipc::Now;
use crate::stats::{self, Pause};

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

impl Delays {
    /// Starts an iteration. Returns the gap since the previous one, unless a planned sleep explains it.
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

impl<S: Environment> EventLoop<S> {
    /// Whether the node's [`Input::Tick`] is due.
    pub(super) fn tick_is_due(&self, now: Now) -> bool {
        self.node.next_deadline().is_some_and(|due| due <= now.core)
    }

    fn token_timeout(&self) -> Option<Duration> {
        self.node.map().get("runtime.config.totem.token").and_then(Value::as_u64).map(Duration::from_millis)
    }

    /// Returns how long the loop may sleep: a third of the token timeout, which cannot be mistaken for a pause.
    pub(super) fn longest_sleep(&mut self) -> Option<Duration> {
        let (previous, _) = self.delays.previous?;
        let longest = self.token_timeout()? / 3;
        // A reload may shorten the token timeout before the next iteration, and this sleep could then look like a
        // pause. So its planned length is stored for `Delays::gap`.
        self.delays.previous = Some((previous, longest));
        Some(longest)
    }

    /// Logs and records a pause since the previous iteration.
    pub(super) fn detect_pause(&mut self, now: Instant) {
        if self.network.is_none() {
            self.delays.previous = None;
            return;
        }
        let Some(length) = self.delays.gap(now) else { return };
        let Some(limit) = self.token_timeout().map(|token| token * 4 / 5).filter(|limit| length > *limit) else {
            return;
        };
        let ended = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as u64;
        self.delays.add(Pause { ended, length });
        self.outputs.health.with(|health| health.on_pause(length, now));
        // Log monitors match this corosync message, so the wording must stay.
        let text = format!(
            "Corosync main process was not scheduled (@{ended}) for {:.4} ms (threshold is {:.4} ms). \
             Consider token timeout increase.",
            length.as_secs_f64() * 1000.0,
            limit.as_secs_f64() * 1000.0
        );
        self.env.log(LogLevel::Warning, "MAIN", &text);
        // crm_report matches the wording of this second message.
        self.env.log(LogLevel::Notice, "TOTEM", &format!("Process pause detected for {} ms", length.as_millis()));
        self.input(Input::Map(stats::pauses(&self.delays.pauses)));
    }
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
