//! Keys about the daemon's process: scheduling pauses, the event loop and the configuration file.

use std::time::Duration;

use evensong_core::input::MapEdit;
use evensong_proto::Value;

/// The key that holds the path of the configuration file. It is absent if the file has the default path.
pub const CONFIG_FILE: &str = "stats.config.file";

/// The edit that sets the statistic for the longest loop iteration; `None` unless that statistic's key starts with
/// `prefix`.
pub fn longest_iteration(prefix: &str, length: Duration) -> Option<MapEdit> {
    const KEY: &str = "stats.loop.longest_iteration_us";
    let value = Value::U64(length.as_micros() as u64);
    KEY.starts_with(prefix).then(|| MapEdit::SetStat { key: KEY.to_owned(), value })
}

/// Records whether the sentinel (the child process that reports a crash) runs. The sentinel is started together with
/// the transport, so a node that never had a transport lacks this key.
pub fn sentinel(running: bool) -> MapEdit {
    MapEdit::SetStat { key: "stats.sentinel.running".to_owned(), value: Value::U8(running.into()) }
}

/// A period in which the event loop did not run.
#[derive(Clone, Copy, Debug)]
pub struct Pause {
    /// Its end, in milliseconds since the Unix epoch.
    pub ended: u64,
    /// Its length.
    pub length: Duration,
}

/// The keys of `pauses`, which are given newest first.
pub fn pauses<'a>(pauses: impl IntoIterator<Item = &'a Pause>) -> Vec<MapEdit> {
    let keys = |(index, pause): (usize, &Pause)| {
        let delay = pause.length.as_secs_f32() * 1000.0;
        [("timestamp", Value::U64(pause.ended)), ("delay", Value::Float(delay.to_bits()))]
            .map(|(name, value)| MapEdit::SetStat { key: format!("stats.schedmiss.{index}.{name}"), value })
    };
    pauses.into_iter().enumerate().flat_map(keys).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_have_the_keys_and_units_of_corosync() {
        let edits = pauses(&[Pause { ended: 11_000, length: Duration::from_millis(2) }; 2]);
        let set = |key: &str, value| MapEdit::SetStat { key: key.to_owned(), value };
        assert_eq!(edits.len(), 4);
        assert_eq!(edits[0], set("stats.schedmiss.0.timestamp", Value::U64(11_000)));
        assert_eq!(edits[3], set("stats.schedmiss.1.delay", Value::Float(2.0f32.to_bits())));
    }
}
