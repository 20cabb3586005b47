//! corosync's pid file. Init scripts read it, and its fcntl(2) lock keeps corosync and evensong from running together.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::fcntl::{fcntl, FcntlArg};

use crate::error::Error;

const WRITE_LOCK: libc::flock =
    libc::flock { l_type: libc::F_WRLCK as _, l_whence: libc::SEEK_SET as _, l_start: 0, l_len: 0, l_pid: 0 };
const OPEN_FLAGS: i32 = libc::O_NOFOLLOW | libc::O_NONBLOCK;

/// A locked pid file, removed on drop.
#[derive(Debug)]
pub struct PidFile {
    file: File,
    path: PathBuf,
}

impl PidFile {
    /// The file of the default instance.
    pub const DEFAULT: &str = "/run/corosync.pid";

    /// Fails if another process has locked `path`. Do not call it after a successful [`PidFile::claim`]: it opens and
    /// closes the file, and closing any descriptor of a file releases this process's lock.
    pub fn check_unlocked(path: &Path) -> Result<(), Error> {
        let Ok(file) = File::options().read(true).custom_flags(OPEN_FLAGS).open(path) else { return Ok(()) };
        let mut lock = WRITE_LOCK;
        if fcntl(&file, FcntlArg::F_GETLK(&mut lock)).is_err() || i32::from(lock.l_type) == libc::F_UNLCK {
            return Ok(());
        }
        // The pid is 0 for a process of another pid namespace.
        Err(Error::AlreadyRunning { pid: Some(lock.l_pid).filter(|pid| *pid > 0), path: path.to_owned() })
    }

    /// Locks the file and writes this process's id. The lock does not survive a fork.
    pub fn claim(path: &Path) -> Result<PidFile, Error> {
        if let Some(claimed) =
            PidFile::try_claim(path).map_err(|source| Error::Lock { path: path.to_owned(), source })?
        {
            return Ok(claimed);
        }
        PidFile::check_unlocked(path)?;
        Err(Error::AlreadyRunning { pid: None, path: path.to_owned() })
    }

    /// Locks the file and writes this process's id to it. Returns `None` if another process holds the lock, or has just
    /// removed or replaced the file.
    fn try_claim(path: &Path) -> io::Result<Option<PidFile>> {
        // `drop` needs an absolute path, because the working directory changes later.
        let path = std::path::absolute(path)?;
        // As with corosync, other users may not read the file. Otherwise they could take a read lock on a stale file,
        // and so keep the daemon from starting.
        let file = File::options()
            .write(true)
            .create(true)
            .truncate(false)
            .mode(0o640)
            .custom_flags(OPEN_FLAGS)
            .open(&path)?;
        if !file.metadata()?.is_file() {
            return Err(io::Error::other("not a regular file"));
        }
        match fcntl(&file, FcntlArg::F_SETLK(&WRITE_LOCK)) {
            Err(Errno::EAGAIN | Errno::EACCES) => return Ok(None),
            result => result?,
        };
        let mut claimed = PidFile { file, path };
        // An exiting daemon may have removed the file between the open and the lock above.
        if !claimed.is_linked() {
            return Ok(None);
        }
        claimed.file.set_len(0)?;
        writeln!(claimed.file, "{}", std::process::id())?;
        Ok(Some(claimed))
    }

    /// Whether `path` still leads to the open file.
    fn is_linked(&self) -> bool {
        let id = |data: io::Result<fs::Metadata>| data.ok().map(|data| (data.dev(), data.ino()));
        id(self.file.metadata()) == id(fs::symlink_metadata(&self.path))
    }
}

impl Drop for PidFile {
    fn drop(&mut self) {
        if self.is_linked() {
            // A stale file is harmless, because only the lock counts.
            let _removed = fs::remove_file(&self.path);
        }
    }
}
