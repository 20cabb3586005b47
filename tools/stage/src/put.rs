//! Installs and uninstalls the files of a plan.
//!
//! Every file is written under a temporary name and renamed over its target, so that running programs keep the library
//! that they have mapped. The installation includes a list of its files and of the directories that were created for
//! them. Uninstalling removes only the listed files, and an upgrade removes those that the new version lacks.

use crate::plan::{Item, Place, Source};
use crate::Directories;
use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::os::unix::fs::{symlink, PermissionsExt};
use std::path::{Path, PathBuf};

/// The result of an installation.
pub struct Report {
    /// The number of files and links in the installation.
    pub files: usize,
    /// How many of them this installation has created or changed.
    pub changed: usize,
}

/// Installs every item and writes the list.
pub fn install(items: &[Item], directories: &Directories) -> Result<Report, String> {
    let list = on_disk(directories, &list_path(directories));
    let before = read_list(&list, directories);
    let path_of = |item: &Item| place(directories, item.place).join(&item.name);
    let now: BTreeSet<PathBuf> = items.iter().map(path_of).collect();
    let mut dirs = before.dirs;
    dirs.extend(now.iter().chain([&list_path(directories)]).flat_map(|path| missing_above(path, directories)));
    // List both the old and the new files before installing any, so that an interrupted installation can be repeated or
    // removed.
    write_list(&list, &(&before.files | &now), &dirs, directories)?;
    let mut changed = 0;
    for item in items {
        changed += usize::from(put(item, &on_disk(directories, &path_of(item)), directories)?);
    }
    for path in before.files.difference(&now) {
        remove(&on_disk(directories, path))?;
    }
    write_list(&list, &now, &dirs, directories)?;
    Ok(Report { files: now.len(), changed })
}

fn write_list(
    list: &Path,
    files: &BTreeSet<PathBuf>,
    dirs: &BTreeSet<PathBuf>,
    directories: &Directories,
) -> Result<(), String> {
    // Paths are stored relative to the prefix, so that the list stays valid in a copy of the tree.
    let named = |path: &PathBuf| path.strip_prefix(&directories.prefix).unwrap_or(path).display().to_string();
    let files = files.iter().map(|path| named(path) + "\n");
    // The prefix itself is `./`.
    let dirs = dirs.iter().map(|path| match named(path) {
        name if name.is_empty() => "./\n".to_owned(),
        name => name + "/\n",
    });
    let text: String = files.chain(dirs).collect();
    write_over(list, text.as_bytes(), 0o644).map(drop)
}

/// The files of the existing installation, without DESTDIR.
pub fn installed_files(directories: &Directories) -> BTreeSet<PathBuf> {
    read_list(&on_disk(directories, &list_path(directories)), directories).files
}

/// Whether there is anything to uninstall.
pub fn is_installed(directories: &Directories) -> bool {
    on_disk(directories, &list_path(directories)).exists()
}

/// Removes the listed files and the list, and then the listed directories that are empty. Files for which `keep` is
/// true stay. Returns the number of removed files.
pub fn uninstall(directories: &Directories, keep: impl Fn(&Path) -> bool) -> Result<usize, String> {
    let list = on_disk(directories, &list_path(directories));
    let installed = read_list(&list, directories);
    if installed.files.is_empty() {
        return Err(format!("{} not found: evensong is not installed under this prefix", list.display()));
    }
    let mut removed = 0;
    for path in installed.files.iter().filter(|path| !keep(path)) {
        removed += usize::from(remove(&on_disk(directories, path))?);
    }
    remove(&list)?;
    for dir in installed.dirs.iter().rev() {
        // This fails for a directory that is not empty, which then stays.
        fs::remove_dir(on_disk(directories, dir)).ok();
    }
    Ok(removed)
}

/// Copies a file over `target` atomically; true if that changed it.
pub fn replace_file(target: &Path, source: &Path, mode: u32) -> Result<bool, String> {
    let bytes = fs::read(source).map_err(|e| format!("{}: {e}", source.display()))?;
    write_over(target, &bytes, mode)
}

/// Installs one item at `target`; true when that changed the target.
fn put(item: &Item, target: &Path, directories: &Directories) -> Result<bool, String> {
    match &item.source {
        Source::File(source) => replace_file(target, source, item.mode),
        Source::Template(text) => write_over(target, filled(text, directories)?.as_bytes(), item.mode),
        Source::Bytes(bytes) => write_over(target, bytes, item.mode),
        Source::Link(to) => link_over(target, to),
    }
}

/// Writes a file atomically. Returns false, and writes nothing, if `target` is already a regular file with these bytes
/// and this mode.
pub fn write_over(target: &Path, bytes: &[u8], mode: u32) -> Result<bool, String> {
    let same = target.symlink_metadata().is_ok_and(|m| m.is_file() && m.permissions().mode() & 0o7777 == mode)
        && fs::read(target).is_ok_and(|old| old == bytes);
    if same {
        return Ok(false);
    }
    let failed = |e: io::Error| format!("{}: {e}", target.display());
    let beside = beside(target)?;
    fs::write(&beside, bytes).map_err(failed)?;
    fs::set_permissions(&beside, fs::Permissions::from_mode(mode)).map_err(failed)?;
    fs::rename(&beside, target).map_err(failed)?;
    Ok(true)
}

pub fn link_over(target: &Path, to: &str) -> Result<bool, String> {
    if fs::read_link(target).is_ok_and(|old| old == Path::new(to)) {
        return Ok(false);
    }
    let failed = |e: io::Error| format!("{}: {e}", target.display());
    let beside = beside(target)?;
    symlink(to, &beside).map_err(failed)?;
    fs::rename(&beside, target).map_err(failed)?;
    Ok(true)
}

/// Returns an unused temporary name in the target's directory, and creates that directory if needed.
fn beside(target: &Path) -> Result<PathBuf, String> {
    let (Some(dir), Some(name)) = (target.parent(), target.file_name()) else {
        return Err(format!("{}: not a file name", target.display()));
    };
    make_dir(dir)?;
    let beside = dir.join(format!(".{}.{}", name.to_string_lossy(), std::process::id()));
    remove(&beside)?;
    Ok(beside)
}

/// Creates a directory and its parents. New ones are world-readable, like the files in them, whatever the umask.
pub fn make_dir(dir: &Path) -> Result<(), String> {
    let missing = dir.ancestors().take_while(|one| !one.as_os_str().is_empty() && !one.exists());
    let missing: Vec<&Path> = missing.collect();
    fs::create_dir_all(dir).map_err(|e| format!("{}: {e}", dir.display()))?;
    for new in missing {
        let made_readable = new.metadata().and_then(|now| {
            let mode = now.permissions().mode() | 0o755;
            fs::set_permissions(new, fs::Permissions::from_mode(mode))
        });
        made_readable.map_err(|e| format!("{}: {e}", new.display()))?;
    }
    Ok(())
}

/// Removes a file or link; true when it existed.
pub fn remove(path: &Path) -> Result<bool, String> {
    match fs::remove_file(path) {
        Ok(()) => Ok(true),
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(e) => Err(format!("{}: {e}", path.display())),
    }
}

/// The contents of the list, as paths without DESTDIR.
#[derive(Default)]
struct Installed {
    files: BTreeSet<PathBuf>,
    /// The directories that the installation created; their lines end with a slash.
    dirs: BTreeSet<PathBuf>,
}

fn read_list(list: &Path, directories: &Directories) -> Installed {
    let mut installed = Installed::default();
    for line in fs::read_to_string(list).unwrap_or_default().lines() {
        let into = if line.ends_with('/') { &mut installed.dirs } else { &mut installed.files };
        // Rebuild the path from its components, to drop a trailing slash or dot.
        into.insert(directories.prefix.join(line).components().collect());
    }
    installed
}

/// The ancestors of a path that do not exist yet.
fn missing_above(path: &Path, directories: &Directories) -> Vec<PathBuf> {
    let above = path.ancestors().skip(1).filter(|dir| dir.parent().is_some());
    above.take_while(|dir| !on_disk(directories, dir).exists()).map(Path::to_owned).collect()
}

fn list_path(directories: &Directories) -> PathBuf {
    let name = if directories.lib32 { "installed-files-lib32" } else { "installed-files" };
    directories.prefix.join("share/evensong").join(name)
}

/// The directory of a place, without DESTDIR.
pub fn place(directories: &Directories, place: Place) -> PathBuf {
    let or = |given: &Option<PathBuf>, name: &str| given.clone().unwrap_or_else(|| directories.prefix.join(name));
    let lib = || or(&directories.libdir, if directories.lib32 { "lib32" } else { "lib" });
    match place {
        Place::Lib => lib(),
        Place::PkgConfig => lib().join("pkgconfig"),
        Place::Sbin => or(&directories.sbindir, "sbin"),
        Place::Bin => or(&directories.bindir, "bin"),
        Place::Include => or(&directories.includedir, "include"),
        Place::Data => directories.prefix.join("share"),
        Place::Man => or(&directories.mandir, "share/man"),
        Place::Unit => or(&directories.unitdir, "lib/systemd/system"),
    }
}

/// Prefixes a path with DESTDIR.
pub fn on_disk(directories: &Directories, path: &Path) -> PathBuf {
    if directories.destdir.as_os_str().is_empty() {
        return path.to_owned();
    }
    directories.destdir.join(path.strip_prefix("/").unwrap_or(path))
}

/// Replaces the placeholders of a template, such as `@LIBDIR@`. An unknown placeholder is reported as an error.
fn filled(text: &str, directories: &Directories) -> Result<String, String> {
    let mut text = text.replace("@VERSION@", env!("CARGO_PKG_VERSION"));
    for (mark, path) in [
        ("@PREFIX@", directories.prefix.clone()),
        ("@LIBDIR@", place(directories, Place::Lib)),
        ("@SBINDIR@", place(directories, Place::Sbin)),
        ("@BINDIR@", place(directories, Place::Bin)),
        ("@INCLUDEDIR@", place(directories, Place::Include)),
    ] {
        let lower = mark.to_lowercase();
        let path = path.to_string_lossy();
        text = text.replace(mark, &path).replace(&lower, &path);
    }
    match text.split('@').nth(1) {
        Some(word) if text.matches('@').count() > 1 && word.chars().all(|c| c.is_ascii_uppercase()) => {
            Err(format!("a template has an unknown placeholder @{word}@"))
        }
        _ => Ok(text),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn directories(destdir: &Path) -> Directories {
        let mut directories = Directories::staged(PathBuf::from("/opt/e"));
        directories.destdir = destdir.to_owned();
        directories.libdir = Some(PathBuf::from("/opt/e/lib64"));
        directories
    }

    fn temp_dir(name: &str) -> PathBuf {
        let dir = std::env::temp_dir().join(format!("evensong-stage-{name}-{}", std::process::id()));
        fs::remove_dir_all(&dir).ok();
        fs::create_dir_all(&dir).expect("a temporary directory");
        dir
    }

    fn items(source: &Path, names: &[&str]) -> Vec<Item> {
        let mut items: Vec<Item> = names
            .iter()
            .map(|name| Item {
                place: Place::Lib,
                name: name.into(),
                mode: 0o755,
                source: Source::File(source.to_owned()),
            })
            .collect();
        items.push(Item {
            place: Place::Lib,
            name: "liba.so".into(),
            mode: 0o777,
            source: Source::Link(names[0].to_owned()),
        });
        items
    }

    #[test]
    fn what_is_installed_is_removed_and_nothing_else() {
        let dir = temp_dir("remove");
        let source = dir.join("source");
        fs::write(&source, b"bytes").expect("written");
        let directories = directories(&dir.join("root"));
        let lib = dir.join("root/opt/e/lib64");
        fs::create_dir_all(&lib).expect("made");
        fs::write(lib.join("foreign"), b"stays").expect("written");

        let report = install(&items(&source, &["liba.so.1.0", "libb.so.1"]), &directories).expect("installed");
        assert_eq!((report.files, report.changed), (3, 3));
        assert_eq!(fs::read_link(lib.join("liba.so")).expect("a link"), Path::new("liba.so.1.0"));

        // An upgrade removes the files that only the older version had, and leaves equal files untouched.
        let report = install(&items(&source, &["liba.so.1.0"]), &directories).expect("installed");
        assert_eq!((report.files, report.changed), (2, 0));
        assert!(!lib.join("libb.so.1").exists());

        assert_eq!(uninstall(&directories, |_| false).expect("removed"), 2);
        let left: Vec<_> = fs::read_dir(&lib).expect("listed").map(|e| e.expect("an entry").file_name()).collect();
        assert_eq!(left, ["foreign"]);
        assert!(uninstall(&directories, |_| false).is_err());
        fs::remove_dir_all(&dir).expect("removed");
    }

    #[test]
    fn uninstall_removes_only_the_directories_that_install_created() {
        let dir = temp_dir("dirs");
        let source = dir.join("source");
        fs::write(&source, b"bytes").expect("written");
        let directories = directories(&dir.join("root"));
        // An empty directory that exists before the installation.
        let existing = dir.join("root/opt/e/sbin");
        fs::create_dir_all(&existing).expect("made");
        let deep = Item {
            place: Place::Include,
            name: "new/old/a.h".into(),
            mode: 0o644,
            source: Source::File(source.clone()),
        };
        let there = Item { place: Place::Sbin, name: "d".into(), mode: 0o755, source: Source::File(source) };
        let items = [deep, there];
        install(&items, &directories).expect("installed");
        install(&items, &directories).expect("installed again");
        assert_eq!(uninstall(&directories, |_| false).expect("removed"), 2);
        let left = fs::read_dir(dir.join("root/opt/e")).expect("listed");
        let left: Vec<_> = left.map(|entry| entry.expect("an entry").path()).collect();
        assert_eq!(left, [existing]);
        fs::remove_dir_all(&dir).expect("removed");
    }

    #[test]
    fn a_copied_tree_does_not_touch_the_one_it_came_from() {
        let dir = temp_dir("copied");
        let source = dir.join("source");
        fs::write(&source, b"bytes").expect("written");
        let [first, second] = ["first", "second"].map(|name| dir.join(name));
        install(&items(&source, &["liba.so.1", "libb.so.1"]), &Directories::staged(first.clone())).expect("installed");
        let copied = std::process::Command::new("cp").arg("-a").arg(&first).arg(&second).status();
        assert!(copied.expect("cp runs").success());
        install(&items(&source, &["liba.so.1"]), &Directories::staged(second.clone())).expect("installed");
        assert!(first.join("lib/libb.so.1").exists() && !second.join("lib/libb.so.1").exists());
        fs::remove_dir_all(&dir).expect("removed");
    }

    #[test]
    fn a_mapped_file_keeps_its_bytes() {
        let dir = temp_dir("mapped");
        let (source, target) = (dir.join("source"), dir.join("target"));
        fs::write(&target, b"old").expect("written");
        let mut open = fs::File::open(&target).expect("opened");
        fs::write(&source, b"new").expect("written");
        assert!(replace_file(&target, &source, 0o644).expect("replaced"));
        let mut text = String::new();
        io::Read::read_to_string(&mut open, &mut text).expect("read");
        assert_eq!(text, "old");
        assert_eq!(fs::read(&target).expect("read"), b"new");
        fs::remove_dir_all(&dir).expect("removed");
    }

    #[test]
    fn templates_are_filled_or_refused() {
        let directories = directories(Path::new(""));
        let text = filled("prefix=@PREFIX@\nlibdir=@LIBDIR@\nVersion: @VERSION@\n", &directories).expect("filled");
        assert_eq!(text, format!("prefix=/opt/e\nlibdir=/opt/e/lib64\nVersion: {}\n", env!("CARGO_PKG_VERSION")));
        assert!(filled("x=@WHAT@\n", &directories).is_err());
        assert!(filled("mail a@b\n", &directories).is_ok());
    }
}
