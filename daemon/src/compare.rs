//! Compares a configuration file with the configuration of a running daemon, so that the `evensong` command can show
//! what a reload would change.

use std::path::{Path, PathBuf};

use evensong_core::input::MapEdit;
use evensong_core::map::{Map, SECRET_KEY};

use crate::config::{self, Severity, Source};
pub use crate::stats::CONFIG_FILE as CONFIG_FILE_KEY;

/// The predicted result of a reload.
#[derive(Clone, Debug)]
pub struct Comparison {
    /// The file.
    pub file: PathBuf,
    /// Errors and warnings about the file, including changes that need a restart.
    pub problems: Vec<String>,
    /// Whether a reload would accept the file.
    pub good: bool,
    /// What would change in the configuration map.
    pub changes: Vec<MapEdit>,
}

/// Compares the `named` file, or the default one, with a daemon's cmap. Returns `None` if neither `named` nor the
/// environment selects a file and no default file exists. A selected file that is missing is reported as a problem in
/// the result.
pub fn compare(named: Option<&Path>, map: &Map) -> Option<Comparison> {
    let source = Source::locate(named);
    let Source::File(file) = source.clone() else { return None };
    let outcome = config::reload(source, &config::active_keys(map));
    let reported = outcome.problems.iter().filter(|problem| problem.severity >= Severity::Warning);
    let problems = reported.map(ToString::to_string).collect();
    let changes = outcome.config.map(|mut config| {
        // `config.keys` has only a fingerprint for `totem.key`. But `map` was read by a privileged client and has the
        // real key, so compare it with the real key of the file.
        config.keys.extend(config.node.inline_key.map(|key| (SECRET_KEY.to_owned(), key.reveal())));
        config::edits(map, &config.keys)
    });
    Some(Comparison { file, problems, good: changes.is_some(), changes: changes.unwrap_or_default() })
}
