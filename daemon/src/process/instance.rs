//! Ensures that only one daemon uses a run directory: creates the directory, and locks the pid file in it.

use std::fs::{DirBuilder, File, OpenOptions};
use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::os::unix::net::SocketAddr;
use std::path::{Path, PathBuf};

use evensong_proto::{RUN_DIR_ENV, SOCKET_NAME};
use nix::errno::Errno;
use nix::fcntl::{Flock, FlockArg};

use crate::error::Error;

const PID_FILE: &str = "evensongd.pid";
/// The longest path that fits into `sockaddr_un`.
const SOCKET_PATH_MAX: usize = 107;

/// The exclusive claim on a run directory. The flock(2) lock belongs to the open file, so it survives a fork and is
/// released however the process ends.
#[derive(Debug)]
pub struct Instance {
    file: Flock<File>,
    path: PathBuf,
}

impl Instance {
    /// Makes the directory if it is missing and claims it.
    pub fn claim(dir: &Path) -> Result<Instance, Error> {
        let unusable = |reason: String| Error::Directory { path: dir.to_owned(), reason };
        if SocketAddr::from_pathname(dir.join(SOCKET_NAME)).is_err() {
            return Err(unusable(format!(
                "the socket path would be longer than {SOCKET_PATH_MAX} bytes: set {RUN_DIR_ENV} to a \
             shorter directory"
            )));
        }
        match DirBuilder::new().recursive(true).mode(0o755).create(dir) {
            Err(error) => return Err(unusable(format!("cannot be created: {}", with_advice(error)))),
            Ok(()) => trusted(dir).map_err(unusable)?,
        }
        let path = dir.join(PID_FILE);
        let lock = |source| Error::Lock { path: path.clone(), source };
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(false).mode(0o644).custom_flags(libc::O_NOFOLLOW);
        let file = options.open(&path).map_err(with_advice).map_err(lock)?;
        match Flock::lock(file, FlockArg::LockExclusiveNonblock) {
            Ok(file) => Ok(Instance { file, path }),
            Err((mut file, Errno::EWOULDBLOCK)) => {
                let mut text = String::new();
                // If the pid cannot be read, the message still names the locked file.
                let _read = file.read_to_string(&mut text);
                Err(Error::AlreadyRunning { pid: text.trim().parse().ok(), path })
            }
            Err((_, errno)) => Err(lock(errno.into())),
        }
    }

    /// Whether the pid file's path still leads to the locked file, which it does not after a deletion or rename.
    pub fn is_in_place(&self) -> bool {
        let identity = |data: std::fs::Metadata| (data.dev(), data.ino());
        self.path.symlink_metadata().is_ok_and(|found| self.file.metadata().map(identity).ok() == Some(identity(found)))
    }

    /// Writes this process's id into the file.
    pub fn write_pid(&mut self) -> Result<(), Error> {
        let mut write = || {
            self.file.set_len(0)?;
            self.file.seek(SeekFrom::Start(0))?;
            writeln!(self.file, "{}", std::process::id())
        };
        write().map_err(|source| Error::Lock { path: self.path.clone(), source })
    }
}

impl Drop for Instance {
    fn drop(&mut self) {
        // The file is emptied, not removed. A starting daemon that has just opened it would otherwise lock an unlinked
        // file, and two daemons could run.
        let _emptied = self.file.set_len(0);
    }
}

/// Adds the remedy to an error which means that this user cannot write to the run directory.
fn with_advice(error: io::Error) -> io::Error {
    if !matches!(error.kind(), ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem) {
        return error;
    }
    let advice = format!(
        "set {RUN_DIR_ENV} to a writable directory, for the daemon and its clients, or run `evensong sandbox`; \
         neither needs root"
    );
    io::Error::new(error.kind(), format!("{error}; {advice}"))
}

/// Checks the directory's owner and mode. Any user who can write to it could replace the socket and pose as the daemon.
fn trusted(dir: &Path) -> Result<(), String> {
    let data = std::fs::metadata(dir).map_err(|error| match error.kind() {
        ErrorKind::NotFound => "vanished".to_owned(),
        _ => error.to_string(),
    })?;
    let me = nix::unistd::geteuid().as_raw();
    if !data.is_dir() {
        return Err("is not a directory".to_owned());
    }
    if data.uid() != me && data.uid() != 0 {
        return Err(format!("is owned by uid {}, which could replace the socket in it", data.uid()));
    }
    // A world-writable directory is accepted if it has the sticky bit (0o1000).
    if data.mode() & 0o002 != 0 && data.mode() & 0o1000 == 0 {
        return Err("is world-writable: remove that permission (chmod o-w)".to_owned());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn a_second_claim_fails_with_the_pid_of_the_first() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let place = dir.path().join("deep/run");
        let mut first = Instance::claim(&place).expect("the directory is unclaimed");
        first.write_pid().expect("it can be written");
        let Err(Error::AlreadyRunning { pid, .. }) = Instance::claim(&place) else { panic!("must be refused") };
        assert_eq!(pid, Some(std::process::id() as i32));
        drop(first);
        Instance::claim(&place).expect("free again");
    }

    #[test]
    fn a_world_writable_directory_is_refused() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        std::fs::set_permissions(dir.path(), std::fs::Permissions::from_mode(0o777))
            .expect("the test owns the directory");
        let error = Instance::claim(dir.path()).expect_err("must be refused").to_string();
        assert!(error.contains("chmod o-w"), "{error}");
    }

    #[test]
    fn a_name_too_long_for_a_socket_is_refused_before_anything_is_made() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let place = dir.path().join("x".repeat(SOCKET_PATH_MAX));
        let error = Instance::claim(&place).expect_err("must be refused").to_string();
        assert!(error.contains("107 bytes") && !place.exists(), "{error}");
    }

    #[test]
    fn the_error_names_a_file_that_is_in_place_of_the_directory() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let place = dir.path().join("file");
        std::fs::write(&place, "x").expect("it can be written");
        let error = Instance::claim(&place).expect_err("must be refused").to_string();
        assert!(error.contains("file"), "{error}");
    }
}
