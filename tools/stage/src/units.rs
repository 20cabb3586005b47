//! Keeps the links made by `systemctl enable` valid when units are installed or removed.

use std::fs;
use std::path::{Path, PathBuf};

use crate::dist::UNIT_ALIAS;
use crate::plan::Place;
use crate::{put, Directories};

const LINKS: &str = "/etc/systemd/system";
/// The directories that systemd searches for units. A unit in one of them needs no link to be found.
const SEARCH_PATH: [&str; 4] =
    [LINKS, "/usr/local/lib/systemd/system", "/lib/systemd/system", "/usr/lib/systemd/system"];

/// A symbolic link below `LINKS` whose target is in the installation's unit directory.
struct Link {
    path: PathBuf,
    target: PathBuf,
    /// Whether the link is in a directory such as `multi-user.target.wants`. Otherwise it is directly in `LINKS`, and
    /// makes the unit known under the link's name.
    is_dependency: bool,
}

fn links(directories: &Directories) -> Vec<Link> {
    let entries = |path: &Path| fs::read_dir(path).into_iter().flatten().flatten().map(|entry| entry.path());
    let top = put::on_disk(directories, Path::new(LINKS));
    // /lib may be a link to /usr/lib.
    let resolved = |path: &Path| put::on_disk(directories, path).canonicalize().ok();
    let units = put::place(directories, Place::Unit);
    let link = |path: PathBuf| {
        let name = fs::read_link(&path).ok().filter(|target| target.is_absolute())?;
        let target = units.join(name.file_name()?);
        let is_dependency = path.parent() != Some(&top);
        (name == target || resolved(name.parent()?)? == resolved(&units)?).then_some(Link {
            path,
            target,
            is_dependency,
        })
    };
    entries(&top).flat_map(|path| entries(&path).chain([path])).filter_map(link).collect()
}

/// Refuses to change an installation of release 0.1.0. There, the alias was the unit, so its links would form a loop.
pub fn refuse_first_release(directories: &Directories) -> Result<(), String> {
    let alias = put::on_disk(directories, &put::place(directories, Place::Unit).join(UNIT_ALIAS));
    if alias.symlink_metadata().is_ok_and(|data| data.is_file()) {
        return Err(format!("{} is the unit of evensong 0.1.0: upgrade to 0.7.0 first", alias.display()));
    }
    Ok(())
}

/// Removes the links to uninstalled units. A dependency link is replaced by one to the distribution's unit, if that
/// exists.
pub fn hand_back(directories: &Directories, was_installed: impl Fn(&Path) -> bool) -> Result<(), String> {
    let exists = |path: &PathBuf| put::on_disk(directories, path).symlink_metadata().is_ok_and(|data| data.is_file());
    for link in links(directories).iter().filter(|link| was_installed(&link.target) && !exists(&link.target)) {
        put::remove(&link.path)?;
        if !link.is_dependency {
            continue;
        }
        let Some(name) = link.target.file_name() else { continue };
        let successor = SEARCH_PATH.iter().map(|path| Path::new(path).join(name)).find(exists);
        if let Some(successor) = successor {
            put::link_over(&link.path.with_file_name(name), &successor.to_string_lossy())?;
        }
    }
    Ok(())
}
