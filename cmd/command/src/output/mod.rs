//! The types that commands print with `--json`. Field names and enumerated values are a stable interface, and
//! the doc comments become the descriptions in `evensong schema`.

pub mod cfg;
pub mod cmap;
pub mod history;
pub mod inspection;
pub mod quorum;
pub mod record;
pub mod replica;
pub mod report;
mod schema;
pub mod status;

use std::path::Path;

use schemars::JsonSchema;
use serde::Serialize;

pub use schema::schema;

/// A process group, as listed by `corosync-cpgtool`.
#[derive(Serialize, JsonSchema)]
pub struct Group {
    /// Name, with unprintable bytes escaped.
    pub group: String,
    /// Members; absent with `-n`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub members: Vec<status::Process>,
}

/// A flight recorder entry.
#[derive(Serialize, JsonSchema)]
pub struct Record<'a> {
    /// RFC 3339 timestamp.
    pub time: String,
    /// Log priority.
    pub priority: &'a str,
    /// Subsystem that logged it.
    pub place: &'a str,
    /// Message.
    pub text: &'a str,
}

/// A generated key.
#[derive(Serialize, JsonSchema)]
pub struct KeyFile<'a> {
    /// Path of the key file.
    pub file: &'a Path,
    /// Key length.
    pub bytes: usize,
}
