//! The history: what happened on this node, kept in the state directory for `evensong history`.
//!
//! `record` is the file format, `writer` appends on a thread of its own, and `timeline` reads and merges files,
//! with the corrections of `skew`.

mod record;
mod skew;
mod timeline;
mod writer;

use std::path::{Path, PathBuf};

pub use record::{event, Record};
pub use timeline::Timeline;
pub use writer::History;

use crate::config::{self, Source};

/// Files are named this and the node id; the previous one has `.1` appended.
const FILE_PREFIX: &str = "history_";
/// A file is rotated before it exceeds this.
const FILE_MAX: u64 = 4 << 20;

/// The state directory of a daemon with this configuration file, or the usual one, even if the file has errors.
pub fn directory(config_file: Option<&Path>) -> PathBuf {
    config::state_dir(&Source::locate(config_file))
}

#[cfg(test)]
mod tests;
