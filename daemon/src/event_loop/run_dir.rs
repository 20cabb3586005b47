//! Switches to a new listening socket for native clients after the run directory was deleted and restored.

use std::io;
use std::os::unix::net::UnixListener;
use std::sync::Arc;
use std::time::{Duration, Instant};

use evensong_core::output::LogLevel;
use nix::sys::epoll::{Epoll, EpollFlags};

use super::key::Key;
use super::Environment;
use crate::failures::{self, Operation};
use crate::ipc::Acceptor;
use crate::process::RunDir;
use crate::tasks::{Task, Tasks};

/// The pause after a failed attempt.
const RETRY: Duration = Duration::from_secs(2);

/// Watches for the next deletion. The registration is one-shot, so that only one restore task runs at a time.
pub fn watch(dir: &RunDir, epoll: &Epoll) -> io::Result<()> {
    let Some(changes) = dir.changes() else { return Ok(()) };
    let mut event = Key::RunDir.event(EpollFlags::EPOLLIN | EpollFlags::EPOLLONESHOT);
    Ok(epoll.modify(changes, &mut event).or_else(|_| epoll.add(changes, event))?)
}

/// Starts the task that restores the directory if it was deleted.
pub fn on_change(dir: &Arc<RunDir>, tasks: &Tasks) {
    tasks.begin(Task::RestoreRunDir { dir: Arc::clone(dir), has_failed: false });
}

/// Follows the attempts to restore the run directory.
#[derive(Debug, Default)]
pub struct RunDirWatch {
    /// When to try again after a failed attempt.
    retry_at: Option<Instant>,
}

impl RunDirWatch {
    pub fn deadline(&self) -> Option<Instant> {
        self.retry_at
    }

    pub fn retry_if_due(&mut self, dir: &Arc<RunDir>, tasks: &Tasks) {
        if self.retry_at.is_some_and(|due| due <= Instant::now()) {
            self.retry_at = None;
            tasks.begin(Task::RestoreRunDir { dir: Arc::clone(dir), has_failed: true });
        }
    }

    /// Handles the `result` of the restore task, which has a new socket if the old one was deleted.
    pub fn on_restored(
        &mut self,
        result: io::Result<Option<UnixListener>>,
        acceptor: &mut Acceptor,
        epoll: &Epoll,
        env: &mut impl Environment,
    ) {
        let path = env.run_dir().socket_path();
        let replaced = result.and_then(|socket| socket.map(|socket| acceptor.replace_first(socket)).transpose());
        match replaced.and_then(|replaced| watch(env.run_dir(), epoll).map(|()| replaced)) {
            Ok(None) => {}
            Ok(Some(())) => {
                env.log(LogLevel::Warning, "IPC", &format!("{} was deleted, and is restored", path.display()));
            }
            Err(error) => {
                let text = format!(
                    "Cannot restore {}: {error}; if no command connects, stop the daemon with SIGTERM",
                    path.display()
                );
                if failures::record(Operation::RunDir, &error) {
                    env.log(LogLevel::Error, "IPC", &text);
                }
                // A missing parent directory belonged to a sandbox or a test that is over.
                let is_over = error.kind() == io::ErrorKind::NotFound;
                self.retry_at = if is_over { None } else { Some(Instant::now() + RETRY) };
            }
        }
    }
}
