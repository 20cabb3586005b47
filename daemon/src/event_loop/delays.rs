//! Times that the loop was due and did not run: somebody stopped the process, or other programs
//! had all processors. Other nodes take a node for dead that is away for longer than the token may
//! be, so the log and the statistics map (`stats.schedmiss`) tell of it.
//!
//! The loop notices by what is due, so a node without a network, which waits for nothing, has none.

use std::collections::VecDeque;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use evensong_core::input::{Input, MapEdit};
use evensong_core::output::LogLevel;
use evensong_proto::Value;

use super::{EventLoop, Surroundings};
use crate::ipc::Now;

/// Delays that are remembered, as in the original.
const KEPT: usize = 10;
/// No token is this short.
const NO_DELAY: Duration = Duration::from_millis(10);
const PREFIX: &str = "stats.schedmiss.";

/// The last delays, the newest first: when the loop ran again, in milliseconds since 1970, and how
/// many it was late.
#[derive(Debug, Default)]
pub struct Delays(VecDeque<(u64, f32)>);

impl Delays {
    fn add(&mut self, at: SystemTime, late: Duration) {
        let at = at.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as u64;
        self.0.truncate(KEPT - 1);
        self.0.push_front((at, late.as_secs_f32() * 1000.0));
    }

    fn figures(&self) -> Vec<MapEdit> {
        let set = |key, value| MapEdit::SetFigure { key, value };
        let keys = |(n, (at, late)): (usize, &(u64, f32))| {
            [
                set(format!("{PREFIX}{n}.timestamp"), Value::U64(*at)),
                set(format!("{PREFIX}{n}.delay"), Value::Float(late.to_bits())),
            ]
        };
        self.0.iter().enumerate().flat_map(keys).collect()
    }

    /// Forgets them; the node has taken them out of the map.
    pub fn clear(&mut self) {
        self.0.clear();
    }
}

impl<S: Surroundings> EventLoop<S> {
    /// For how long the node has waited for its [`Input::Tick`], if that is due.
    pub(super) fn late(&self, now: Now) -> Option<Duration> {
        let due = self.node.next_deadline().filter(|due| *due <= now.core)?;
        Some(Duration::from_nanos(now.core.since(due).0))
    }

    /// The loop runs this much later than it was due.
    pub(super) fn is_late(&mut self, late: Duration) {
        if late < NO_DELAY {
            return;
        }
        let token = self.node.map().get("runtime.config.totem.token").and_then(Value::as_u64);
        let Some(limit) = token.map(|token| Duration::from_millis(token) * 4 / 5).filter(|limit| late > *limit) else {
            return;
        };
        let now = SystemTime::now();
        self.delays.add(now, late);
        let at = now.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis();
        // Log monitors match this line of corosync.
        let text = format!(
            "Corosync main process was not scheduled (@{at}) for {:.4} ms (threshold is {:.4} ms). \
             Consider token timeout increase.",
            late.as_secs_f64() * 1000.0,
            limit.as_secs_f64() * 1000.0
        );
        self.around.log(LogLevel::Warning, "MAIN", &text);
        self.input(Input::Map(self.delays.figures()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_is_the_first_and_ten_are_kept() {
        let mut delays = Delays::default();
        (0..12).for_each(|n| delays.add(UNIX_EPOCH + Duration::from_secs(n), Duration::from_millis(n)));
        let figures = delays.figures();
        let is = |edit: &MapEdit, name: &str, what: Value| matches!(edit, MapEdit::SetFigure { key, value } if key == name && *value == what);
        assert_eq!(figures.len(), 20);
        assert!(is(&figures[0], "stats.schedmiss.0.timestamp", Value::U64(11_000)));
        assert!(is(&figures[19], "stats.schedmiss.9.delay", Value::Float(2.0f32.to_bits())));
    }
}
