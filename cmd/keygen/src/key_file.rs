//! Writes the key file.
//!
//! A new file is written beside the old one and then renamed, so that the key is never partly written. Where a new file
//! cannot stand in for the old one, the old one is overwritten, as corosync always does.

use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

use evensong_command::Failure;

/// The mode of a key file while it is opened, and afterwards.
const WRITABLE: u32 = 0o600;
const READ_ONLY: u32 = 0o400;

/// A step that can fail. Its value is the exit status.
#[derive(Clone, Copy)]
enum Step {
    Create = 2,
    Protect = 3,
    Write = 4,
}

type Outcome<T> = Result<T, (Step, io::Error)>;

/// Writes the key to a file that only its owner can read. An existing file keeps its owner and group.
pub fn write(path: &Path, key: &[u8]) -> Result<(), Failure> {
    // The existing key file may be a symlink. Replace its target, not the link.
    let target = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    let written = if target.exists() && !target.is_file() {
        // A device or a pipe is neither replaced nor protected.
        fs::write(&target, key).map_err(|error| (Step::Write, error))
    } else {
        replace(&target, key).and_then(|is_replaced| if is_replaced { Ok(()) } else { overwrite(&target, key) })
    };
    written.map_err(|(step, error)| {
        let what = match step {
            Step::Create => "Could not create",
            Step::Protect => "Failed to set the permissions of",
            Step::Write => "Could not write",
        };
        Failure::new(format!("{what} {}: {error}", path.display())).status(step as u8)
    })
}

/// Replaces `target` with a new file. Returns false, with nothing changed, if its directory is not writable, if it is a
/// mount point, or if the new file would have another owner or group.
fn replace(target: &Path, key: &[u8]) -> Outcome<bool> {
    let mut temporary = target.to_owned().into_os_string();
    temporary.push(format!(".{}", std::process::id()));
    let temporary = PathBuf::from(temporary);
    let file = match OpenOptions::new().write(true).create_new(true).mode(WRITABLE).open(&temporary) {
        Ok(file) => file,
        Err(error) if matches!(error.kind(), ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem) => {
            return Ok(false)
        }
        Err(error) => return Err((Step::Create, error)),
    };
    let outcome = move_over(file, &temporary, target, key);
    if !matches!(outcome, Ok(true)) {
        // The outcome is what matters to the caller, so a failed cleanup is ignored.
        let _ignored = fs::remove_file(&temporary);
    }
    outcome
}

/// Fills the new `file` and renames it from `temporary` to `target`. The result is that of `replace`.
fn move_over(file: File, temporary: &Path, target: &Path, key: &[u8]) -> Outcome<bool> {
    let new = file.metadata().map_err(|error| (Step::Create, error))?;
    if fs::metadata(target).is_ok_and(|old| (old.uid(), old.gid()) != (new.uid(), new.gid())) {
        return Ok(false);
    }
    fill(file, key)?;
    match fs::rename(temporary, target) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == ErrorKind::ResourceBusy => Ok(false),
        Err(error) => Err((Step::Write, error)),
    }
}

/// Writes the key over the contents of `target`.
fn overwrite(target: &Path, key: &[u8]) -> Outcome<()> {
    // With `create`, the kernel's `fs.protected_regular` refuses a file that another user has planted in /tmp. Without
    // `truncate`, the old key stays if a step before the write fails.
    let open = || OpenOptions::new().write(true).create(true).truncate(false).mode(WRITABLE).open(target);
    let file = match open() {
        // A key is read-only even for its owner.
        Err(error) if error.kind() == ErrorKind::PermissionDenied && is_read_only(target) => {
            fs::set_permissions(target, Permissions::from_mode(WRITABLE)).map_or(Err(error), |()| open())
        }
        opened => opened,
    };
    fill(file.map_err(|error| (Step::Create, error))?, key)
}

fn is_read_only(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|about| about.permissions().readonly())
}

/// Protects the file, and makes the key its whole contents.
fn fill(mut file: File, key: &[u8]) -> Outcome<()> {
    file.set_permissions(Permissions::from_mode(READ_ONLY)).map_err(|error| (Step::Protect, error))?;
    let written = file.write_all(key).and_then(|()| file.set_len(key.len() as u64)).and_then(|()| file.sync_all());
    written.map_err(|error| (Step::Write, error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_replaces_the_old_one_as_a_whole() {
        let dir = std::env::temp_dir().join(format!("keygen-{}", std::process::id()));
        fs::create_dir_all(&dir).expect("a directory");
        let path = dir.join("authkey");
        for key in [&[1_u8; 300][..], &[2; 128]] {
            write(&path, key).expect("the key is written");
            assert_eq!(fs::read(&path).expect("the file exists"), key);
            assert_eq!(fs::metadata(&path).expect("the file exists").permissions().mode() & 0o777, 0o400);
        }
        assert_eq!(fs::read_dir(&dir).expect("a directory").count(), 1, "a temporary file was left behind");
        assert_eq!(write(&dir.join("no/such/directory"), b"").map_err(|failure| failure.status), Err(2));
        fs::remove_dir_all(&dir).expect("the directory can be removed");
    }
}
