//! Files that a client creates, and whose paths it sends to the daemon. The daemon writes to them and removes them with
//! its own privileges, so it accepts only the kind of file that the client libraries create.

use std::ffi::OsStr;
use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};

use crate::sys::mapping::{Mapping, MAPPINGS_MAX};

const DIRECTORIES: [&str; 3] = ["/dev/shm/", "/run/", "/var/run/"];

/// A validated file that no longer has a name.
#[derive(Debug)]
pub struct ClientFile(pub File);

impl ClientFile {
    /// Opens and unlinks a file of at least `len` bytes whose name starts with `prefix`. The file must belong to `uid`.
    /// If `uid` is 0, any owner is accepted, because a client that connected as root may have changed its user since. A
    /// refused file is left untouched.
    pub fn claim(path: &[u8], prefix: &str, uid: u32, len: u64) -> io::Result<ClientFile> {
        let named = |error: io::Error| io::Error::new(error.kind(), format!("\"{}\": {error}", path.escape_ascii()));
        open(path, prefix, uid, len).map(ClientFile).map_err(named)
    }

    /// Maps its first `len` bytes, for a zero-copy buffer. Fails once two thirds of `MAPPINGS_MAX` are in use, because
    /// the rest is reserved for new connections.
    pub fn map(&self, len: u32) -> io::Result<Mapping> {
        if Mapping::count() >= MAPPINGS_MAX / 3 * 2 {
            return Err(nix::Error::ENOMEM.into());
        }
        Mapping::new(&self.0, len)
    }
}

fn open(path: &[u8], prefix: &str, uid: u32, len: u64) -> io::Result<File> {
    let name = DIRECTORIES.iter().find_map(|directory| path.strip_prefix(directory.as_bytes()));
    if !name.is_some_and(|name| name.starts_with(prefix.as_bytes()) && !name.contains(&b'/')) {
        return Err(io::Error::other(format!("expected {prefix}* in /dev/shm or /run")));
    }
    let path = OsStr::from_bytes(path);
    // Opening a device can have side effects, so the file is checked before it is opened. It is checked again
    // afterwards, because the client can replace it in between.
    check(&fs::symlink_metadata(path)?, uid, len)?;
    // Without O_NONBLOCK, a file lease (F_SETLEASE in fcntl(2)) would block the event loop.
    let flags = libc::O_NOFOLLOW | libc::O_NONBLOCK | libc::O_NOCTTY;
    let file = File::options().read(true).write(true).custom_flags(flags).open(path)?;
    check(&file.metadata()?, uid, len)?;
    fs::remove_file(path)?;
    Ok(file)
}

fn check(file: &Metadata, uid: u32, len: u64) -> io::Result<()> {
    let problem = if !file.is_file() || file.nlink() != 1 {
        "not a regular file with one link".to_owned()
    } else if uid != 0 && file.uid() != uid {
        format!("owned by uid {}, not {uid}", file.uid())
    } else if file.len() < len {
        format!("{} bytes instead of {len}", file.len())
    } else {
        return Ok(());
    };
    Err(io::Error::other(problem))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn only_a_plain_file_of_the_client_is_claimed() -> io::Result<()> {
        let mut names = tempfile::Builder::new();
        let file = names.prefix("claim-").tempfile_in("/dev/shm")?;
        let (path, uid) = (file.path(), file.as_file().metadata()?.uid());
        let claim = |path: &Path, prefix, uid, len| ClientFile::claim(path.as_os_str().as_bytes(), prefix, uid, len);
        let refused = |path: &Path, prefix, uid, len, why: &str| {
            let error = claim(path, prefix, uid, len).expect_err(why).to_string();
            assert!(error.contains(why) && path.exists(), "{error}");
        };
        refused(path, "other-", uid, 0, "expected other-*");
        refused(path, "claim-", uid + 1, 0, "owned by uid");
        refused(path, "claim-", uid, 1, "0 bytes instead of 1");
        let directory = names.tempdir_in("/dev/shm")?;
        refused(directory.path(), "claim-", uid, 0, "regular file");
        refused(names.tempfile_in(directory.path())?.path(), "claim-", uid, 0, "expected claim-*");
        let symlink = names.make_in("/dev/shm", |link| std::os::unix::fs::symlink(path, link))?;
        refused(symlink.path(), "claim-", uid, 0, "regular file");
        refused(names.make_in("/dev/shm", |link| fs::hard_link(path, link))?.path(), "claim-", uid, 0, "one link");
        claim(path, "claim-", uid, 0)?;
        assert!(!path.exists());
        Ok(())
    }
}
