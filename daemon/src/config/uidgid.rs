//! Who besides root may connect: `uidgid` sections, and the files of `uidgid.d`.
//!
//! The directory lies beside the configuration file. A file there that is a backup by its name
//! is passed over; one that has an error grants nothing and is reported, but does not stop
//! the daemon (the original stops).

use std::path::Path;
use std::sync::Arc;

use nix::unistd::{Group, User};

use super::parse::{self, quoted, Entry, Section};
use super::problem::{Place, Problems, Severity};
use crate::ipc::Access;

/// Endings of names that editors and package managers give to old copies.
const STRAY: &[&str] = &["~", ".bak", ".orig", ".old", ".save", ".swp", ".tmp", ".rej"];
/// Parts of such names.
const STRAY_PARTS: &[&str] = &[".rpmsave", ".rpmnew", ".rpmorig", ".dpkg-", ".ucf-"];
/// Most files read.
const FILES_MAX: usize = 1000;

/// Reads the sections of the main file; errors there are errors.
pub fn sections(root: &Section, problems: &mut Problems) -> Access {
    let mut access = Access::default();
    for section in root.all("uidgid") {
        for entry in &section.entries {
            grant(&mut access, entry, problems);
        }
    }
    access
}

/// Adds what the directory beside `config` grants.
pub fn directory(config: &Path, access: &mut Access, problems: &mut Problems) {
    let dir = config.parent().unwrap_or(Path::new(".")).join("uidgid.d");
    let whole = Place { file: Arc::from(dir.as_path()), line: 0 };
    let list = match std::fs::read_dir(&dir) {
        Ok(list) => list,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return,
        Err(error) => {
            problems.warning(&whole, "", format!("cannot read the directory: {error}"));
            return;
        }
    };
    let mut files: Vec<_> = list.flatten().map(|file| file.path()).filter(|path| path.is_file()).collect();
    files.sort();
    if files.len() > FILES_MAX {
        problems.flaw(&whole, "", format!("has {} files; only the first {FILES_MAX} are read", files.len()));
    }
    for path in files.iter().take(FILES_MAX) {
        let place = Place { file: Arc::from(path.as_path()), line: 0 };
        if is_stray(path) {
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

fn is_stray(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    name.starts_with(['.', '#'])
        || STRAY.iter().any(|end| name.ends_with(end))
        || STRAY_PARTS.iter().any(|part| name.contains(part))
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

/// Adds a user or group. Other keys and empty values have been reported.
fn grant(access: &mut Access, entry: &Entry, problems: &mut Problems) {
    let value = entry.value.as_str();
    // Each lookup can be a query to a directory server.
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
