//! The daemon's run directory, with its socket and pid file. Both are restored if they are deleted.
//!
//! Without the socket, no command reaches the daemon, not even the systemd unit's stop command, while its peers see a
//! healthy member. Without the pid file, a second daemon could start.

use std::fs::Permissions;
use std::io::{self, ErrorKind};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use evensong_proto::SOCKET_NAME;
use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify};

use super::instance::Instance;
use crate::error::Error;
use crate::log::{self, Subsystem};

/// The delay before deleted files are restored. `rm -r` would fail if they came back before it removes the directory.
const SETTLING: Duration = Duration::from_millis(500);

/// A claimed run directory.
#[derive(Debug)]
pub struct RunDir {
    path: PathBuf,
    socket_mode: u32,
    instance: Mutex<Instance>,
    /// Reports deletions in the directory. Its creation fails if the user's inotify instances are used up.
    watch: nix::Result<Inotify>,
}

impl RunDir {
    /// Creates the directory if necessary, and claims it.
    pub fn claim(path: PathBuf, socket_mode: u32) -> Result<RunDir, Error> {
        let instance = Mutex::new(claim_with_pid(&path)?);
        let watch = Inotify::init(InitFlags::IN_CLOEXEC | InitFlags::IN_NONBLOCK);
        Ok(RunDir { path, socket_mode, instance, watch })
    }

    /// Its absolute path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The path of the native socket.
    pub fn socket_path(&self) -> PathBuf {
        self.path.join(SOCKET_NAME)
    }

    /// Binds the native socket. The claim protects its path, so a socket found there was left by a killed daemon.
    pub fn listen(&self) -> io::Result<UnixListener> {
        let path = self.socket_path();
        match std::fs::remove_file(&path) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        self.start_watching();
        let socket = UnixListener::bind(&path)?;
        std::fs::set_permissions(&path, Permissions::from_mode(self.socket_mode))?;
        Ok(socket)
    }

    fn start_watching(&self) {
        let changes = AddWatchFlags::IN_DELETE | AddWatchFlags::IN_MOVED_FROM | AddWatchFlags::IN_MOVE_SELF;
        if let Err(error) = self.watch.as_ref().map_err(|error| *error).and_then(|it| it.add_watch(&self.path, changes))
        {
            let path = self.path.display();
            log::warning!(
                Subsystem::Main,
                "Cannot watch {path}: {error}; its files are not restored if they are deleted"
            );
        }
    }

    /// A descriptor that becomes readable when [`RunDir::restore`] may be needed.
    pub fn changes(&self) -> Option<BorrowedFd<'_>> {
        self.watch.as_ref().ok().map(AsFd::as_fd)
    }

    /// Recreates the directory, pid file and socket where missing, and returns the socket if it is new. With
    /// `renews_socket`, an existing socket is replaced too. This blocks.
    pub fn restore(&self, renews_socket: bool) -> io::Result<Option<UnixListener>> {
        std::thread::sleep(SETTLING);
        // Events that an error leaves unread only cause another call.
        while self.watch.as_ref().is_ok_and(|watch| watch.read_events().is_ok()) {}
        // If the parent directory is gone too, nothing is restored: it belonged to a sandbox or a test that is over.
        self.path.parent().map_or(Ok(()), |parent| parent.metadata().map(drop))?;
        let mut instance = self.instance.lock().unwrap_or_else(PoisonError::into_inner);
        if !instance.is_in_place() {
            *instance = claim_with_pid(&self.path).map_err(io::Error::other)?;
        }
        (renews_socket || self.socket_path().symlink_metadata().is_err()).then(|| self.listen()).transpose()
    }
}

fn claim_with_pid(path: &Path) -> Result<Instance, Error> {
    let mut instance = Instance::claim(path)?;
    instance.write_pid()?;
    Ok(instance)
}
