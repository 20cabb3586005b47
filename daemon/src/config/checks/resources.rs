//! Checks the `resources` section: the limits for memory and load, and the watchdog. The daemon starts even if these
//! checks find problems. The watchdog device is not opened, because that would arm it.

use std::os::unix::fs::FileTypeExt;

use evensong_core::output::Reading;

use crate::config::keys::tree::{Entry, Section};
use crate::config::problem::{Problems, Severity};
use crate::config::text::quote::quoted;

/// The recovery actions for a failed resource. The last two are libsam's.
const RECOVERIES: [&str; 6] = ["none", "watchdog", "reboot", "shutdown", "quit", "restart"];

/// Checks the whole section.
pub fn check(root: &Section, problems: &mut Problems) {
    if let Some(entry) = root.last("resources", "watchdog_timeout") {
        range(entry, "resources.watchdog_timeout", (2, 120), "seconds; using 6", problems);
    }
    if let Some(entry) = root.last("resources", "watchdog_device").filter(|entry| !off(&entry.value)) {
        let problem = match std::fs::metadata(&entry.value) {
            Ok(device) if device.file_type().is_char_device() => None,
            Ok(_) => Some("is not a character device: it cannot reset this host".to_owned()),
            Err(error) => Some(format!("cannot be used: {error}; the daemon runs without a watchdog")),
        };
        if let Some(problem) = problem {
            let text = format!("{} {problem}", quoted(&entry.value));
            problems
                .warning(&entry.at, "resources.watchdog_device", text)
                .hint("load the watchdog driver, or set the value to off");
        }
    }
    for path in ["resources.system.memory_used", "resources.system.load_15min"] {
        if let Some(entry) = root.last(path, "poll_period") {
            range(entry, &format!("{path}.poll_period"), (500, 120_000), "ms; using 3000", problems);
        }
        if let Some(entry) = root.last(path, "max") {
            check_max(entry, path, problems);
        }
        if let Some(entry) = root.last(path, "recovery").filter(|entry| !RECOVERIES.contains(&entry.value.as_str())) {
            let text = format!("{} has no effect; expected one of {}", quoted(&entry.value), RECOVERIES.join(", "));
            problems.warning(&entry.at, &format!("{path}.recovery"), text);
        }
    }
}

fn off(value: &str) -> bool {
    matches!(value, "" | "off")
}

/// Reports a number that is out of range. `rest` ends the message with the unit and the value that is used instead.
fn range(entry: &Entry, key: &str, (least, most): (u64, u64), rest: &str, problems: &mut Problems) {
    // `keys::validate` has already reported a value that is not a number.
    if entry.value.parse::<u64>().is_ok_and(|number| !(least..=most).contains(&number)) {
        let text = format!("is {}; it must be between {least} and {most} {rest}", entry.value);
        problems.add(Severity::Flaw, Some(&entry.at), key, text);
    }
}

fn check_max(entry: &Entry, path: &str, problems: &mut Problems) {
    let (key, is_percent) = (format!("{path}.max"), path.ends_with("memory_used"));
    match Reading::limit(&entry.value) {
        Some(most) if most >= 0.0 => {
            if is_percent && most >= 100.0 {
                problems.warning(&entry.at, &key, format!("is {most} percent, which can never be exceeded"));
            }
        }
        _ => {
            let text = format!("{} is not a valid limit; the resource is not monitored", quoted(&entry.value));
            problems.add(Severity::Flaw, Some(&entry.at), &key, text);
        }
    }
}
