//! Installs the default files in `/etc` from their templates. A file that the administrator has changed is never
//! replaced or removed.

use std::fs;
use std::path::{Path, PathBuf};

use crate::dist::DEFAULTS;
use crate::plan::{files_below, Place};
use crate::{put, Directories};

/// Each installed template, and its copy in `/etc`. Empty for the 32-bit libraries, and for a prefix that is not
/// system-wide.
fn pairs(directories: &Directories) -> Result<Vec<(PathBuf, PathBuf)>, String> {
    if !directories.is_system_wide() || directories.lib32 {
        return Ok(Vec::new());
    }
    let templates = put::on_disk(directories, &put::place(directories, Place::Data).join(DEFAULTS));
    let etc = put::on_disk(directories, Path::new("/etc"));
    let pair = |path: PathBuf| Some((path.clone(), etc.join(path.strip_prefix(&templates).ok()?)));
    Ok(files_below(&templates)?.into_iter().filter_map(pair).collect())
}

/// The files in `/etc` that are equal to their installed templates. Call it before the templates are replaced or
/// removed.
pub fn unmodified(directories: &Directories) -> Result<Vec<PathBuf>, String> {
    let is_equal = |(template, copy): &(PathBuf, PathBuf)| fs::read(template).ok() == fs::read(copy).ok();
    Ok(pairs(directories)?.into_iter().filter(is_equal).map(|(_, copy)| copy).collect())
}

/// Creates the missing files and updates the `unmodified` ones.
pub fn install(directories: &Directories, unmodified: &[PathBuf]) -> Result<(), String> {
    let pairs = pairs(directories)?;
    for (template, copy) in &pairs {
        if copy.symlink_metadata().is_err() || unmodified.contains(copy) {
            put::replace_file(copy, template, 0o644)?;
        }
    }
    if !pairs.is_empty() {
        // corosync-keygen and the configuration that pcs writes rely on these directories.
        for path in ["/etc/corosync", "/var/log/corosync"] {
            put::make_dir(&put::on_disk(directories, Path::new(path)))?;
        }
    }
    Ok(())
}
