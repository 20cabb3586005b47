//! Switches to a new listening socket for native clients after the run directory was deleted and restored.

use std::io;
use std::os::unix::net::UnixListener;
use std::sync::Arc;
use std::time::{Duration, Instant};

use evensong_core::output::LogLevel;
use nix::sys::epoll::{EpollEvent, EpollFlags};

use super::{Environment, EventLoop, TOKEN_RUN_DIR};
use crate::failures::{self, Operation};
use crate::tasks::Task;

/// The pause after a failed attempt.
const RETRY: Duration = Duration::from_secs(2);

impl<S: Environment> EventLoop<S> {
    /// Watches for the next deletion. The registration is one-shot, so that only one restore task runs at a time.
    pub(super) fn watch_run_dir(&self) -> io::Result<()> {
        let Some(changes) = self.env.run_dir().changes() else { return Ok(()) };
        let mut event = EpollEvent::new(EpollFlags::EPOLLIN | EpollFlags::EPOLLONESHOT, TOKEN_RUN_DIR);
        Ok(self.epoll.modify(changes, &mut event).or_else(|_| self.epoll.add(changes, event))?)
    }

    pub(super) fn restore_run_dir(&self, has_failed: bool) {
        self.tasks.begin(Task::RestoreRunDir { dir: Arc::clone(self.env.run_dir()), has_failed });
    }

    pub(super) fn on_run_dir_restored(&mut self, result: io::Result<Option<UnixListener>>) {
        let path = self.env.run_dir().socket_path();
        let replaced = result.and_then(|socket| socket.map(|socket| self.acceptor.replace_first(socket)).transpose());
        match replaced.and_then(|replaced| self.watch_run_dir().map(|()| replaced)) {
            Ok(None) => {}
            Ok(Some(())) => {
                self.env.log(LogLevel::Warning, "IPC", &format!("{} was deleted, and is restored", path.display()));
            }
            Err(error) => {
                let text = format!(
                    "Cannot restore {}: {error}; if no command connects, stop the daemon with SIGTERM",
                    path.display()
                );
                if failures::record(Operation::RunDir, &error) {
                    self.env.log(LogLevel::Error, "IPC", &text);
                }
                // A missing parent directory belonged to a sandbox or a test that is over.
                self.restore_at = (error.kind() != io::ErrorKind::NotFound).then(|| Instant::now() + RETRY);
            }
        }
    }
}
