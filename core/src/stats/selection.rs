//! Selects the statistics that a client reads, so that only their keys are built.
//!
//! A client names a key or a prefix, which is called `wanted`. The statistics come in groups whose keys share a prefix.

use evensong_proto::Value;

use crate::input::MapEdit;

/// The statistics of one group. Each name is the rest of a key, after the group's prefix.
pub type Values = Vec<(&'static str, Value)>;

/// Whether `wanted` can select a key that starts with `prefix`.
pub fn overlaps(wanted: &str, prefix: &str) -> bool {
    prefix.starts_with(wanted) || wanted.starts_with(prefix)
}

/// Edits that set those keys of a group which start with `wanted`. Calls `values` only if there can be any.
pub fn edits(wanted: &str, prefix: &str, values: impl FnOnce() -> Values) -> Vec<MapEdit> {
    if !overlaps(wanted, prefix) {
        return Vec::new();
    }
    let wanted_name = wanted.strip_prefix(prefix).unwrap_or("");
    let selected = values().into_iter().filter(|(name, _)| name.starts_with(wanted_name));
    selected.map(|(name, value)| MapEdit::SetStat { key: [prefix, name].concat(), value }).collect()
}
