//! Rejects a reload that brings a value which the daemon would ignore.
//!
//! A start tolerates some invalid values, because a node that does not start is worse. A reload has the better choice of
//! keeping the active configuration. A value that the daemon has already started with rejects nothing, so that it does
//! not block unrelated changes.

use evensong_proto::Value;

use crate::config::problem::{Problems, Severity};
use crate::config::settings::map::Keys;

/// Adds an error for each tolerated problem whose key has a new value.
pub fn check(before: &Keys, after: &Keys, problems: &mut Problems) {
    for flaw in problems.flaws() {
        let old: Vec<&Value> = values(before, &flaw.key);
        if values(after, &flaw.key).iter().any(|value| !old.contains(value)) {
            let text = format!("a reload cannot apply this value. A start would report: {}", flaw.text);
            problems.add(Severity::Error, flaw.at.as_ref(), &flaw.key, text);
        }
    }
}

/// The values in cmap of the key with this path in the file. cmap has a key of `logging` under the name of its subsystem.
fn values<'a>(keys: &'a Keys, path: &str) -> Vec<&'a Value> {
    let is_alike = |key: &str| {
        let is_logging = key.starts_with("logging.") && path.starts_with("logging.");
        key == path || (is_logging && key.rsplit('.').next() == path.rsplit('.').next())
    };
    keys.iter().filter(|(key, _)| is_alike(key)).map(|(_, value)| value).collect()
}
