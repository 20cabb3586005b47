//! What the node wants done and the loop must not wait for: reading files, looking names up. Each
//! errand has a thread of its own while it lasts.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{channel, Receiver, Sender};
use std::sync::Arc;
use std::time::Duration;

use nix::sys::eventfd::{EfdFlags, EventFd};

use crate::config::{self, DaemonConfig, Keys, Problem, Severity, Source};
use crate::log::{self, flight, Subsystem};
use crate::process::RunDir;

/// How long opening the log's files may take before that counts as failed.
const REOPEN_MAX: Duration = Duration::from_secs(5);

/// One errand.
#[derive(Clone, Debug)]
pub enum Errand {
    /// Read the configuration again; the keys are those in force.
    Read(Source, Keys),
    /// Open the log's files again; the number is the node's.
    ReopenLogs(u64),
    /// Write the flight recorder into this directory; the number is the node's, 0: nobody waits.
    Dump(u64, PathBuf),
    /// Restore the files of the run directory.
    RestoreRunDir(Arc<RunDir>),
}

/// What came of it.
#[derive(Debug)]
pub enum Done {
    /// The configuration, or the first of its errors, which are all in the log.
    Read(Result<Box<DaemonConfig>, String>),
    /// Whether the files are open.
    LogsReopened(u64, bool),
    /// The flight recorder is in this file, or the log says why not.
    Dumped(u64, Option<PathBuf>),
    /// The new native socket, if the old one was gone.
    RunDirRestored(io::Result<Option<UnixListener>>),
}

/// Errands under way, seen from the loop.
#[derive(Debug)]
pub struct Errands {
    sender: Sender<Done>,
    done: Receiver<Done>,
    bell: Arc<EventFd>,
}

impl Errands {
    /// None yet.
    pub fn new() -> io::Result<Errands> {
        let (sender, done) = channel();
        Ok(Errands {
            sender,
            done,
            bell: Arc::new(EventFd::from_flags(EfdFlags::EFD_CLOEXEC | EfdFlags::EFD_NONBLOCK)?),
        })
    }

    /// Begins one. Where no thread can be started it fails, which is an outcome too.
    pub fn begin(&self, errand: Errand) {
        let (sender, bell) = (self.sender.clone(), Arc::clone(&self.bell));
        let tell = move |done| {
            // Both fail only when the loop is gone.
            let _told = sender.send(done);
            let _rung = bell.arm();
        };
        let (work, tell_later) = (errand.clone(), tell.clone());
        let thread = std::thread::Builder::new().name("errand".to_owned());
        if let Err(error) = thread.spawn(move || tell_later(run(work))) {
            log::error!(Subsystem::Main, "Cannot start a thread for a background task: {error}");
            tell(match errand {
                Errand::Read(..) => Done::Read(Err(format!("cannot start a thread: {error}"))),
                Errand::ReopenLogs(ticket) => Done::LogsReopened(ticket, false),
                Errand::Dump(ticket, _) => Done::Dumped(ticket, None),
                Errand::RestoreRunDir(_) => Done::RunDirRestored(Err(error)),
            });
        }
    }

    /// What wakes the loop up.
    pub fn bell(&self) -> Arc<EventFd> {
        Arc::clone(&self.bell)
    }

    /// Those that have ended.
    pub fn take(&self) -> Vec<Done> {
        // It fails when nobody has rung.
        let _quiet = self.bell.read();
        self.done.try_iter().collect()
    }
}

impl AsFd for Errands {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.bell.as_fd()
    }
}

fn run(errand: Errand) -> Done {
    match errand {
        Errand::Read(source, before) => Done::Read(read(source, &before).map(Box::new)),
        Errand::ReopenLogs(ticket) => Done::LogsReopened(ticket, log::reopen_and_wait(REOPEN_MAX)),
        Errand::Dump(ticket, dir) => Done::Dumped(ticket, dump(&dir)),
        Errand::RestoreRunDir(dir) => Done::RunDirRestored(dir.restore()),
    }
}

fn dump(dir: &Path) -> Option<PathBuf> {
    match flight::dump(dir) {
        Ok(path) => {
            log::notice!(Subsystem::Main, "Blackbox written to {}", path.display());
            Some(path)
        }
        Err(error) => {
            log::error!(Subsystem::Main, "Can't store blackbox file in {}: {error}", dir.display());
            None
        }
    }
}

fn read(source: Source, before: &Keys) -> Result<DaemonConfig, String> {
    let outcome = config::reload(source, before);
    let tell = |problem: &Problem| log::log(problem.severity.into(), Subsystem::Config, problem.for_log());
    outcome
        .problems
        .iter()
        .filter(|problem| matches!(problem.severity, Severity::Warning | Severity::Flaw))
        .for_each(tell);
    outcome.for_start().map_err(|rejected| {
        rejected.0.iter().for_each(tell);
        log::error!(
            Subsystem::Config,
            "Reload failed: the configuration has errors; the previous configuration remains active"
        );
        rejected.first()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use nix::poll::{poll, PollFd, PollFlags, PollTimeout};

    #[test]
    fn an_errand_ends_with_a_bell() {
        let errands = Errands::new().expect("a descriptor");
        errands.begin(Errand::Read(Source::File("/no/such/file".into()), Keys::new()));
        let mut fds = [PollFd::new(errands.as_fd(), PollFlags::POLLIN)];
        assert_eq!(poll(&mut fds, PollTimeout::from(30_000u16)), Ok(1), "it ends");
        assert!(matches!(errands.take()[..], [Done::Read(Err(_))]));
    }
}
