//! Switches to a new listening socket for native clients after the run directory was deleted and restored.

use std::io;
use std::os::unix::net::UnixListener;

use evensong_core::output::LogLevel;
use nix::sys::epoll::{EpollEvent, EpollFlags};

use super::{Environment, EventLoop, TOKEN_RUN_DIR};

impl<S: Environment> EventLoop<S> {
    /// Watches for the next deletion. The registration is one-shot, so that only one restore task runs at a time.
    pub(super) fn watch_run_dir(&self) -> io::Result<()> {
        let Some(changes) = self.env.run_dir().changes() else { return Ok(()) };
        let mut event = EpollEvent::new(EpollFlags::EPOLLIN | EpollFlags::EPOLLONESHOT, TOKEN_RUN_DIR);
        Ok(self.epoll.modify(changes, &mut event).or_else(|_| self.epoll.add(changes, event))?)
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
                self.env.log(LogLevel::Error, "IPC", &text);
            }
        }
    }
}
