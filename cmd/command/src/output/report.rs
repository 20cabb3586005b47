//! Output of `evensong report`.

use std::path::Path;

use schemars::JsonSchema;
use serde::Serialize;

use super::cmap::Key;
use super::history::Event;
use super::status::Snapshot;

/// A diagnostic report.
#[derive(Serialize, JsonSchema)]
pub struct Report<'a> {
    /// The output of `evensong status`.
    pub status: &'a Snapshot,
    /// The configuration file; null if there is none.
    pub file: Option<File<'a>>,
    /// The latest events of the local history; empty if it cannot be read.
    pub history: Vec<Event>,
    /// The active configuration and runtime state.
    pub configuration: Vec<Key<'a>>,
    /// Statistics.
    pub figures: Vec<Key<'a>>,
}

/// A configuration file compared with the active configuration.
#[derive(Serialize, JsonSchema)]
pub struct File<'a> {
    /// Its path.
    pub path: &'a Path,
    /// Whether the daemon would accept it.
    pub good: bool,
    /// Errors and warnings.
    pub problems: &'a [String],
    /// Keys that a reload would change.
    pub differences: Vec<Difference<'a>>,
}

/// A key that a reload would change.
#[derive(Serialize, JsonSchema)]
pub struct Difference<'a> {
    /// Key name.
    pub key: &'a str,
    /// Active value; null if unset.
    pub in_force: Option<String>,
    /// Value in the file; null if unset.
    pub in_file: Option<String>,
}
