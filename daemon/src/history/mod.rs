//! The history: a persistent record of the cluster events that this node saw, kept in the state directory for
//! `evensong history`.
//!
//! `record` defines the file format, and `writer` appends to the file on its own thread. `timeline` reads and merges
//! the files of several nodes, and `skew` corrects for differences between their clocks.

mod record;
mod skew;
mod timeline;
mod writer;

use std::path::{Path, PathBuf};

pub use record::{event, Record};
pub use timeline::Timeline;
pub use writer::History;

use crate::config::{self, Source};

/// A history file is named with this prefix and the node id. The rotated file has `.1` appended.
const FILE_PREFIX: &str = "history_";
/// A file is rotated before it exceeds this many bytes.
const FILE_MAX: u64 = 4 << 20;

/// The state directory that `config_file` selects, even if the file has errors. If `config_file` is `None`, the
/// daemon's default configuration file is read.
pub fn directory(config_file: Option<&Path>) -> PathBuf {
    config::state_dir(&Source::locate(config_file))
}

#[cfg(test)]
mod tests;
