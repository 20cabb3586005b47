//! Checks the `system` section.

use std::path::Path;

use crate::config::keys::tree::Section;
use crate::config::problem::{Problems, Severity};
use crate::config::settings::system::SystemConfig;
use crate::config::text::source::is_absent;

/// Checks the values of `system` that the daemon cannot use as written.
pub fn check(root: &Section, system: &SystemConfig, problems: &mut Problems) {
    let is_out_of_range = |value: &str| value.parse::<i32>().is_ok_and(|nice| !(-20..=19).contains(&nice));
    if let Some(entry) = root.last("system", "priority") {
        if is_out_of_range(&entry.value) {
            let text = format!("{} is out of range (-20 to 19); using {}", entry.value, system.priority.clamp(-20, 19));
            problems.warning(&entry.at, "system.priority", text);
        } else if system.round_robin {
            problems.warning(&entry.at, "system.priority", "has no effect without sched_rr: no");
        }
    }
    check_state_dir(root, system, problems);
}

fn check_state_dir(root: &Section, system: &SystemConfig, problems: &mut Problems) {
    let (key, dir) = ("system.state_dir", &system.state_dir);
    let Some(entry) = root.find(key).filter(|entry| !entry.value.is_empty()) else {
        for error in &system.unreadable_state_dirs {
            let text = format!("cannot search for stored ring ids and votes in {error}; using {}", dir.display());
            problems.add(Severity::Warning, None, key, text).hint("set it to the directory that has this node's state");
        }
        return;
    };
    if Path::new(&entry.value).is_relative() {
        problems.warning(&entry.at, key, "a relative path depends on the working directory");
    } else if let Some(file) = dir.ancestors().find(|path| path.exists()).filter(|path| !path.is_dir()) {
        let text = format!("{} is not a directory, so no state can be stored", file.display());
        problems.flaw(&entry.at, key, text);
    } else if let Err(error) = dir.metadata() {
        match is_absent(&error) {
            true => problems.info(&entry.at, key, format!("{} does not exist and will be created", dir.display())),
            false => problems.warning(&entry.at, key, format!("cannot use {}: {error}", dir.display())),
        };
    }
}
