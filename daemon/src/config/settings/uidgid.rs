//! Reads the users and groups that may connect in addition to root, from `uidgid` sections and the files in `uidgid.d`.
//!
//! That directory is next to the configuration file. Files whose names mark them as backups are ignored.
//!
//! A reload fails if a file there has an error or cannot be read, because it would otherwise revoke that file's grants.
//! A starting daemon reports the file and goes on without it, whereas corosync would not start.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use nix::errno::Errno;
use nix::unistd::{Group, User};

use crate::config::keys::parse;
use crate::config::keys::tree::{Entry, Section};
use crate::config::problem::{Place, Problems, Severity};
use crate::config::text::encoding;
use crate::config::text::quote::quoted;
use crate::config::text::source::{self, is_absent};
use crate::ipc::Access;

/// The suffixes that editors and package managers give to backup files.
const BACKUP_SUFFIXES: &[&str] = &["~", ".bak", ".orig", ".old", ".save", ".swp", ".tmp", ".rej"];
/// Substrings that also mark a backup file.
const BACKUP_MARKERS: &[&str] = &[".rpmsave", ".rpmnew", ".rpmorig", ".dpkg-", ".ucf-"];
/// Maximum number of files read from the directory.
const FILES_MAX: usize = 1000;

/// Finds the id of a user or group by name.
type LookUp = fn(&str) -> nix::Result<Option<u32>>;

/// Reads the `uidgid` sections of the main file, and the `uidgid.d` next to it. Unlike an error in that directory, an
/// error in the sections prevents the start.
pub fn read(root: &Section, is_reload: bool, problems: &mut Problems) -> Access {
    let mut access = Access::default();
    for entry in root.all("uidgid").into_iter().flat_map(|section| &section.entries) {
        grant(&mut access, entry, problems);
    }
    directory(&root.at.file.with_file_name("uidgid.d"), is_reload, &mut access, problems);
    access
}

fn directory(dir: &Path, is_reload: bool, access: &mut Access, problems: &mut Problems) {
    let dir_place = Place { file: Arc::from(dir), line: 0 };
    let files = match list(dir) {
        Ok(files) => files,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return,
        Err(error) => {
            let severity = match is_reload {
                _ if is_absent(&error) => Severity::Warning,
                true => Severity::Error,
                false => Severity::Flaw,
            };
            problems.add(severity, Some(&dir_place), "", format!("cannot read the directory: {error}"));
            return;
        }
    };
    if files.len() > FILES_MAX {
        let severity = if is_reload { Severity::Error } else { Severity::Flaw };
        let text = format!("has {} files; only the first {FILES_MAX} are read", files.len());
        problems.add(severity, Some(&dir_place), "", text);
    }
    for path in files.iter().take(FILES_MAX) {
        let place = Place { file: Arc::from(path.as_path()), line: 0 };
        if is_backup(path) {
            problems.info(&place, "", "ignored: the name indicates a backup file");
            continue;
        }
        let mut own = Problems::default();
        let grants = file(path, &place, &mut own);
        if is_reload && own.rejected() {
            problems.append(own);
            continue;
        }
        if own.rejected() {
            problems.warning(&place, "", "the whole file is ignored because of its errors");
        } else {
            access.users.extend(grants.users);
            access.groups.extend(grants.groups);
        }
        problems.append_tolerated(own);
    }
}

/// The sorted paths in a directory, without those that are known not to be regular files.
fn list(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = std::fs::read_dir(dir)?.map(|file| Ok(file?.path())).collect::<io::Result<Vec<_>>>()?;
    paths.retain(|path| path.metadata().map_or(true, |data| data.is_file()));
    paths.sort();
    Ok(paths)
}

fn is_backup(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    name.starts_with(['.', '#'])
        || BACKUP_SUFFIXES.iter().any(|end| name.ends_with(end))
        || BACKUP_MARKERS.iter().any(|part| name.contains(part))
}

fn file(path: &Path, place: &Place, problems: &mut Problems) -> Access {
    let mut access = Access::default();
    let text = match path.metadata() {
        Ok(_) => source::read(path),
        Err(error) if is_absent(&error) => {
            problems.warning(place, "", "ignored: the link leads to no file");
            return access;
        }
        // The file is not opened, because it could be a FIFO.
        Err(error) => Err(format!("cannot read the file: {error}")),
    };
    let text = match text {
        Ok(text) => text,
        Err(error) => {
            problems.error(place, "", error);
            return access;
        }
    };
    let Some(text) = encoding::normalize(&text, place, problems) else { return access };
    let tree = parse::parse(&text, &place.file, problems);
    for entry in &tree.root.entries {
        problems.error(&entry.at, &entry.key, "key outside of a uidgid section");
    }
    for section in &tree.root.sections {
        if section.path != "uidgid" {
            problems.error(&section.at, &section.path, "only uidgid sections are allowed here");
            continue;
        }
        for inner in &section.sections {
            problems.error(&inner.at, &inner.path, "subsections are not allowed here");
        }
        if section.entries.is_empty() {
            problems.warning(&section.at, "uidgid", "grants nothing: it has no uid or gid");
        }
        for entry in &section.entries {
            if !matches!(entry.key.as_str(), "uid" | "gid") {
                problems.error(&entry.at, &section.key_path(&entry.key), "only uid and gid are allowed here");
            } else if entry.value.is_empty() {
                problems.flaw(&entry.at, &section.key_path(&entry.key), "the name or numeric id is missing");
            }
            grant(&mut access, entry, problems);
        }
    }
    access
}

fn look_up_user(name: &str) -> nix::Result<Option<u32>> {
    match User::from_name(name)? {
        Some(user) => Ok(Some(user.uid.as_raw())),
        None => confirm_unknown("/etc/passwd"),
    }
}

fn look_up_group(name: &str) -> nix::Result<Option<u32>> {
    match Group::from_name(name)? {
        Some(group) => Ok(Some(group.gid.as_raw())),
        None => confirm_unknown("/etc/group"),
    }
}

/// Fails if the local `database` cannot be opened. The C library reports only the answer of the last name service that
/// it has asked. With `passwd: files systemd`, a failure to read the file therefore looks like an unknown name.
fn confirm_unknown(database: &str) -> nix::Result<Option<u32>> {
    match std::fs::File::open(database) {
        Ok(_) => Ok(None),
        Err(error) => Err(error.raw_os_error().map_or(Errno::EIO, Errno::from_raw)),
    }
}

/// Adds a user or group. Other keys and empty values are skipped, because earlier checks have reported them.
fn grant(access: &mut Access, entry: &Entry, problems: &mut Problems) {
    let value = entry.value.as_str();
    // Lookups stop once the list of errors is full, because each can be a query to a directory server.
    if value.is_empty() || problems.is_full(Severity::Error) {
        return;
    }
    let (ids, what, look_up): (_, _, LookUp) = match entry.key.as_str() {
        "uid" => (&mut access.users, "user", look_up_user),
        "gid" => (&mut access.groups, "group", look_up_group),
        _ => return,
    };
    let key = format!("uidgid.{}", entry.key);
    let id = match value.parse().map_or_else(|_| look_up(value), |number| Ok(Some(number))) {
        Ok(id) => id,
        // Some name services report an unknown name with these errors; see getpwnam(3). A host may also lack the file.
        Err(Errno::ENOENT | Errno::ESRCH) => None,
        Err(errno) => {
            let text = format!("cannot look up the {what} {}: {}", quoted(value), io::Error::from(errno));
            return problems.error(&entry.at, &key, text).hint("check the name service, or use the numeric id");
        }
    };
    ids.extend(id);
    let (severity, text) = match id {
        Some(u32::MAX) => (Severity::Flaw, format!("{value} is reserved: no {what} can have it")),
        Some(_) => return,
        None if value.parse::<i128>().is_ok() => (Severity::Error, format!("{value} is out of range")),
        None => (Severity::Error, format!("unknown {what} {}", quoted(value))),
    };
    problems.add(severity, Some(&entry.at), &key, text).hint("expected a name or a numeric id up to 4294967294");
}
