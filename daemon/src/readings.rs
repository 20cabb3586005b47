//! Measures the host's memory use and load for corosync's resource monitoring (the `resources.system` keys).

use std::fs::read_to_string;

use evensong_core::input::MapEdit;
use evensong_core::output::Reading;
use evensong_proto::Value;
use nix::time::{clock_gettime, ClockId};

use crate::failures::Operation;
use crate::log;

/// Returns the cmap edits that publish a resource's current value; none if it cannot be read.
pub fn measure(reading: Reading) -> Vec<MapEdit> {
    let read = |path: &str| {
        log::ok_or_report(Operation::Measure, read_to_string(path).map_err(|error| format!("{path}: {error}")))
    };
    let value = match reading {
        Reading::MemoryUsed => read("/proc/meminfo").and_then(|text| memory_used(&text)).map(Value::U32),
        Reading::Load15Min => {
            read("/proc/loadavg").and_then(|text| load(&text)).map(|load| Value::Double(load.to_bits()))
        }
    };
    let keys = value.map(|value| [("current", value), ("last_updated", Value::U64(monotonic_nanos()))]);
    let edit = |(key, value)| MapEdit::Set { key: format!("{}{key}", reading.prefix()), value };
    keys.into_iter().flatten().map(edit).collect()
}

/// `CLOCK_MONOTONIC` in nanoseconds, the clock that monitored processes also use for `last_updated`.
fn monotonic_nanos() -> u64 {
    let now = clock_gettime(ClockId::CLOCK_MONOTONIC).map(std::time::Duration::from);
    now.map_or(0, |now| now.as_nanos() as u64)
}

/// Memory and swap in use, in percent. Memory that the kernel can reclaim (`MemAvailable`) counts as free.
fn memory_used(text: &str) -> Option<u32> {
    let of = |name: &str| {
        let line = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))?;
        line.split_whitespace().next()?.parse::<u64>().ok()
    };
    let (total, free) = (of("MemTotal")? + of("SwapTotal")?, of("MemAvailable")? + of("SwapFree")?);
    (total.saturating_sub(free) * 100).checked_div(total)?.try_into().ok()
}

fn load(text: &str) -> Option<f64> {
    text.split_whitespace().nth(2)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn meminfo_and_loadavg_are_parsed() {
        let text = "MemTotal:        1000 kB\nMemFree:   1 kB\nMemAvailable:  600 kB\nSwapTotal:  1000 kB\nSwapFree: 1000 kB\n";
        assert_eq!(memory_used(text), Some(20));
        assert_eq!((memory_used(""), load("0.10 0.20 0.35 1/200 4711\n")), (None, Some(0.35)));
        assert_eq!(Reading::ALL.map(|reading| measure(reading).len()), [2; 2]);
    }
}
