//! Checks that the log files can be written.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use crate::config::keys::tree::Section;
use crate::config::problem::{Problems, Severity};
use crate::config::settings::system::resolve_in_start_dir;
use crate::log::LogConfig;

/// Checks that the directory of each enabled log file exists. If one does not, `-t` rejects the configuration, but a
/// daemon still starts, without that log file. This check can block, so `from_map` skips it and leaves the files to the
/// logging thread.
pub fn check_files(root: &Section, config: &LogConfig, problems: &mut Problems) {
    let mut sections = root.all("logging");
    sections.extend(root.all("logging.logger_subsys"));
    sections.extend(root.all("logging.logging_daemon"));
    let targets = config.subsystems.values().chain([&config.general]).filter(|target| target.to_logfile);
    let mut unchecked: BTreeSet<&PathBuf> = targets.filter_map(|target| target.logfile.as_ref()).collect();
    let entries = sections.into_iter().flat_map(|section| section.entries.iter().map(move |entry| (section, entry)));
    for (section, entry) in entries.filter(|(_, entry)| entry.key == "logfile" && !entry.value.is_empty()) {
        let path = resolve_in_start_dir(&entry.value);
        if !unchecked.remove(&path) {
            continue;
        }
        let dir = path.parent().unwrap_or(Path::new("/"));
        let trouble = if path.is_dir() {
            Some(format!("{} is a directory", path.display()))
        } else {
            std::fs::read_dir(dir).err().map(|error| format!("cannot write {}: {error}", path.display()))
        };
        if let Some(trouble) = trouble {
            problems
                .add(Severity::Flaw, Some(&entry.at), &section.key_path("logfile"), trouble)
                .hint("the daemon will start without this log file");
        }
    }
    if config.general.to_logfile && config.general.logfile.is_none() {
        if let Some(entry) = root.last("logging", "to_logfile") {
            problems.warning(&entry.at, "logging.to_logfile", "logfile is not set, so no log file is written");
        }
    }
}
