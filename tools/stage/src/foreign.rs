//! Handles files of other software at the paths where evensong is installed. It finds the Debian package that owns such
//! a file, and backs up and restores files that no package owns.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::plan::Place;
use crate::{put, Directories};

/// The package of each path that has one. Empty on a system without dpkg.
pub fn owners(paths: &BTreeSet<PathBuf>, directories: &Directories) -> BTreeMap<PathBuf, String> {
    let database = put::on_disk(directories, Path::new("/var/lib/dpkg"));
    // With a merged /usr, dpkg may know a file by its path without `/usr`, such as `/lib/x` for `/usr/lib/x`.
    let unmerged = |path: &Path| Path::new("/").join(path.strip_prefix("/usr").unwrap_or(path));
    let names: BTreeMap<_, _> = paths.iter().flat_map(|path| [(path.clone(), path), (unmerged(path), path)]).collect();
    if names.is_empty() || !database.exists() {
        return BTreeMap::new();
    }
    let mut query = Command::new("dpkg-query");
    query.env("LC_ALL", "C").arg("--admindir").arg(database).arg("--search").args(names.keys());
    let output = query.output().map(|output| output.stdout).unwrap_or_default();
    let owner = |line: &str| {
        let (package, name) = line.split_once(": ").filter(|(package, _)| !package.contains("diversion "))?;
        Some((names.get(Path::new(name))?.to_path_buf(), package.to_owned()))
    };
    String::from_utf8_lossy(&output).lines().filter_map(owner).collect()
}

/// The directory for backups. It is outside the library directory, because ldconfig would create links to any backups
/// there.
fn backups(directories: &Directories) -> PathBuf {
    put::on_disk(directories, &put::place(directories, Place::Data).join("evensong/replaced"))
}

fn backup_of(path: &Path, directories: &Directories) -> PathBuf {
    backups(directories).join(path.strip_prefix("/").unwrap_or(path))
}

/// Saves a file that is about to be replaced.
pub fn back_up(path: &Path, directories: &Directories) -> Result<(), String> {
    let (file, backup) = (put::on_disk(directories, path), backup_of(path, directories));
    backup.parent().map_or(Ok(()), put::make_dir)?;
    copy(&file, &backup)?;
    println!("replacing {}; make uninstall restores it", file.display());
    Ok(())
}

/// Puts the saved file back, if there is one and its place is free.
pub fn restore(path: &Path, directories: &Directories) -> Result<(), String> {
    let (file, backup) = (put::on_disk(directories, path), backup_of(path, directories));
    if backup.symlink_metadata().is_err() || file.symlink_metadata().is_ok() {
        return Ok(());
    }
    copy(&backup, &file)?;
    put::remove(&backup)?;
    let data = put::on_disk(directories, &put::place(directories, Place::Data));
    for parent in backup.ancestors().skip(1).take_while(|parent| *parent != data) {
        // This fails for a directory that holds other backups, which then stays.
        fs::remove_dir(parent).ok();
    }
    Ok(())
}

/// Copies a file, and preserves links, owner, mode and extended attributes.
fn copy(from: &Path, to: &Path) -> Result<(), String> {
    match Command::new("cp").args(["-aT", "--remove-destination", "--"]).args([from, to]).status() {
        Ok(status) if status.success() => Ok(()),
        _ => Err(format!("cannot copy {} to {}", from.display(), to.display())),
    }
}
