//! The configuration file beside a daemon that runs, for the tool that shows both.

use std::path::{Path, PathBuf};

use evensong_core::input::MapEdit;
use evensong_core::map::{Map, SECRET_KEY};

use crate::config::{self, Severity, Source};
pub use crate::stats::CONFIG_FILE as FILE_FIGURE;

/// What reading the file again would come to.
#[derive(Clone, Debug)]
pub struct Comparison {
    /// The file.
    pub file: PathBuf,
    /// What is wrong with it, or needs a restart.
    pub problems: Vec<String>,
    /// Whether it would be taken on.
    pub good: bool,
    /// What would change in the configuration map.
    pub changes: Vec<MapEdit>,
}

/// Compares a file, or the usual one, with the configuration map of a daemon. None: there is no file.
pub fn compare(named: Option<&Path>, map: &Map) -> Option<Comparison> {
    let source = Source::locate(named);
    let Source::File(file) = source.clone() else { return None };
    let outcome = config::reload(source, &config::in_force(map));
    let told = outcome.problems.iter().filter(|problem| problem.severity >= Severity::Warning);
    let problems = told.map(ToString::to_string).collect();
    let changes = outcome.config.map(|mut config| {
        // The map is what a privileged client has read, so it has the key and not its fingerprint.
        config.keys.extend(config.node.inline_key.map(|key| (SECRET_KEY.to_owned(), key.reveal())));
        config::edits(map, &config.keys)
    });
    Some(Comparison { file, problems, good: changes.is_some(), changes: changes.unwrap_or_default() })
}
