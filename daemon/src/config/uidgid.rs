//! Reads the users and groups that may connect in addition to root, from `uidgid` sections and the files in `uidgid.d`.
//!
//! That directory is next to the configuration file. Files whose names mark them as backups are ignored. A file in that
//! directory that has an error is reported and grants nothing, but the daemon still starts, whereas corosync would not.

use std::path::Path;
use std::sync::Arc;

use nix::unistd::{Group, User};

use super::parse::{self, quoted, Entry, Section};
use super::problem::{Place, Problems, Severity};
use crate::ipc::Access;

/// The suffixes that editors and package managers give to backup files.
const BACKUP_SUFFIXES: &[&str] = &["~", ".bak", ".orig", ".old", ".save", ".swp", ".tmp", ".rej"];
/// Substrings that also mark a backup file.
const BACKUP_MARKERS: &[&str] = &[".rpmsave", ".rpmnew", ".rpmorig", ".dpkg-", ".ucf-"];
/// Maximum number of files read from the directory.
const FILES_MAX: usize = 1000;

/// Reads the `uidgid` sections of the main file. Unlike an error in `uidgid.d`, an error in these sections prevents the
/// start.
pub fn sections(root: &Section, problems: &mut Problems) -> Access {
    let mut access = Access::default();
    for section in root.all("uidgid") {
        for entry in &section.entries {
            grant(&mut access, entry, problems);
        }
    }
    access
}

/// Adds the users and groups from the `uidgid.d` next to the file `config`.
pub fn directory(config: &Path, access: &mut Access, problems: &mut Problems) {
    let dir = config.parent().unwrap_or(Path::new(".")).join("uidgid.d");
    let dir_place = Place { file: Arc::from(dir.as_path()), line: 0 };
    let list = match std::fs::read_dir(&dir) {
        Ok(list) => list,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return,
        Err(error) => {
            problems.warning(&dir_place, "", format!("cannot read the directory: {error}"));
            return;
        }
    };
    let mut files: Vec<_> = list.flatten().map(|file| file.path()).filter(|path| path.is_file()).collect();
    files.sort();
    if files.len() > FILES_MAX {
        problems.flaw(&dir_place, "", format!("has {} files; only the first {FILES_MAX} are read", files.len()));
    }
    for path in files.iter().take(FILES_MAX) {
        let place = Place { file: Arc::from(path.as_path()), line: 0 };
        if is_backup(path) {
            problems.info(&place, "", "ignored: the name indicates a backup file");
            continue;
        }
        let mut own = Problems::default();
        let granted = file(path, &place, &mut own);
        if own.rejected() {
            problems.warning(&place, "", "the whole file is ignored because of its errors");
        } else {
            access.users.extend(granted.users);
            access.groups.extend(granted.groups);
        }
        problems.append_tolerated(own);
    }
}

fn is_backup(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    name.starts_with(['.', '#'])
        || BACKUP_SUFFIXES.iter().any(|end| name.ends_with(end))
        || BACKUP_MARKERS.iter().any(|part| name.contains(part))
}

fn file(path: &Path, place: &Place, problems: &mut Problems) -> Access {
    let mut access = Access::default();
    let text = match super::read(path) {
        Ok(text) => text,
        Err(error) => {
            problems.error(place, "", error);
            return access;
        }
    };
    let Some(text) = super::encoding::normalize(&text, place, problems) else { return access };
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

/// Adds a user or group. Other keys and empty values are skipped, because earlier checks have reported them.
fn grant(access: &mut Access, entry: &Entry, problems: &mut Problems) {
    let value = entry.value.as_str();
    // Lookups stop once the list of errors is full, because each can be a query to a directory server.
    if value.is_empty() || problems.is_full(Severity::Error) {
        return;
    }
    let number = value.parse::<u32>().ok();
    let (ids, what, id) = match entry.key.as_str() {
        "uid" => (&mut access.users, "user", number.or_else(|| Some(User::from_name(value).ok()??.uid.as_raw()))),
        "gid" => (&mut access.groups, "group", number.or_else(|| Some(Group::from_name(value).ok()??.gid.as_raw()))),
        _ => return,
    };
    ids.extend(id);
    let (severity, text) = match id {
        Some(u32::MAX) => (Severity::Flaw, format!("{value} is reserved: no {what} can have it")),
        Some(_) => return,
        None if value.parse::<i128>().is_ok() => (Severity::Error, format!("{value} is out of range")),
        None => (Severity::Error, format!("unknown {what} {}", quoted(value))),
    };
    problems
        .add(severity, Some(&entry.at), &format!("uidgid.{}", entry.key), text)
        .hint("expected a name or a numeric id up to 4294967294");
}
