//! Background tasks: blocking work that the event loop must not wait for, such as reading the configuration
//! or writing the blackbox. Each task runs on a thread of its own, and wakes the loop through an eventfd when it has
//! finished. The log files are reopened by the logging thread, which reports in the same way.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{channel, Receiver, Sender};
use std::sync::Arc;

use evensong_core::containment::contain_panic;
use evensong_proto::Status;

use crate::config::{self, DaemonConfig, Keys, Problem, Severity, Source};
use crate::failures::{self, Operation};
use crate::log::{self, flight, Subsystem};
use crate::process::{cluster_mark, RunDir};
use crate::wakeup::Wakeup;

/// A background task. A ticket is a number by which the node matches a result to its request.
#[derive(Clone, Debug)]
pub enum Task {
    /// Read the configuration for a reload. `Keys` holds the cmap keys of the active configuration.
    Read(Source, Keys),
    /// Write the flight recorder (the blackbox) into this directory. Ticket 0 means that no client waits for the
    /// result.
    Dump(u64, PathBuf),
    /// Restore the files of the run directory. After a failed attempt, the socket is replaced even if its file exists.
    RestoreRunDir { dir: Arc<RunDir>, has_failed: bool },
}

/// The result of a [`Task`], or of [`Tasks::reopen_logs`].
#[derive(Debug)]
pub enum TaskResult {
    /// The new configuration, or its first error. All errors have been logged.
    Read(Result<Box<DaemonConfig>, String>),
    /// The ticket, and the result for the client.
    LogsReopened(u64, Status),
    /// The ticket and the path of the file that was written. The path is `None` if the task failed; the failure has
    /// been logged.
    Dumped(u64, Option<PathBuf>),
    /// The new listening socket for native clients, if the old one had been deleted.
    RunDirRestored(io::Result<Option<UnixListener>>),
}

/// The event loop's handle for starting tasks and collecting their results.
#[derive(Debug)]
pub struct Tasks {
    sender: Sender<TaskResult>,
    done: Receiver<TaskResult>,
    wakeup_fd: Arc<Wakeup>,
}

impl Tasks {
    /// Creates the handle, with no task running.
    pub fn new() -> io::Result<Tasks> {
        let (sender, done) = channel();
        Ok(Tasks { sender, done, wakeup_fd: Arc::new(Wakeup::new()?) })
    }

    /// Starts a task. If no thread can be started, a failed result is queued instead.
    pub fn begin(&self, task: Task) {
        let (work, report) = (task.clone(), self.reporter());
        let run_and_report = move || report(run(work));
        if let Err(error) = std::thread::Builder::new().name("task".to_owned()).spawn(run_and_report) {
            log::error!(Subsystem::Main, "Cannot start a thread for a background task: {error}");
            let failed = match task {
                Task::Read(..) => TaskResult::Read(Err(format!("cannot start a thread: {error}"))),
                Task::Dump(ticket, _) => TaskResult::Dumped(ticket, None),
                Task::RestoreRunDir { .. } => TaskResult::RunDirRestored(Err(error)),
            };
            self.sender.send(failed).expect("this handle owns the receiver");
            self.wakeup_fd.try_signal();
        }
    }

    /// Has the log files reopened for the request with this ticket. The result may come with a later ticket instead.
    pub fn reopen_logs(&self, ticket: u64) {
        let report = self.reporter();
        log::reopen_then(move |status| report(TaskResult::LogsReopened(ticket, status)));
    }

    /// The function with which another thread passes a result to the loop.
    fn reporter(&self) -> impl FnOnce(TaskResult) + Send + 'static {
        let (sender, wakeup_fd) = (self.sender.clone(), Arc::clone(&self.wakeup_fd));
        move |result| {
            // The channel is closed only when the loop is gone.
            if sender.send(result).is_ok() {
                wakeup_fd.signal();
            }
        }
    }

    /// The eventfd that wakes the event loop.
    pub fn wakeup_fd(&self) -> Arc<Wakeup> {
        Arc::clone(&self.wakeup_fd)
    }

    /// Takes the results of the finished tasks.
    pub fn take(&self) -> Vec<TaskResult> {
        self.wakeup_fd.reset();
        self.done.try_iter().collect()
    }
}

impl AsFd for Tasks {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.wakeup_fd.as_fd()
    }
}

fn run(task: Task) -> TaskResult {
    match task {
        Task::Read(source, before) => TaskResult::Read(read(source, &before).inspect(cluster_mark::set).map(Box::new)),
        Task::Dump(ticket, dir) => TaskResult::Dumped(ticket, dump(&dir)),
        Task::RestoreRunDir { dir, has_failed } => TaskResult::RunDirRestored(dir.restore(has_failed)),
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
    // All nodes read the same file, so a panic in its parser must not end them.
    let reload = || contain_panic(|| config::reload(source, before));
    let outcome = failures::watch(Operation::Reload, "a file or the name service", reload).map_err(|panic| {
        log::error!(Subsystem::Config, "Reload failed with an internal error: {panic}");
        format!("internal error: {panic}")
    })?;
    let report = |problem: &Problem| log::log(problem.severity.into(), Subsystem::Config, problem.for_log());
    outcome
        .problems
        .iter()
        .filter(|problem| matches!(problem.severity, Severity::Warning | Severity::Flaw))
        .for_each(report);
    outcome.for_start().map_err(|rejected| {
        rejected.0.iter().for_each(report);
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
    fn a_finished_task_wakes_the_loop() {
        let tasks = Tasks::new().expect("a descriptor");
        tasks.begin(Task::Read(Source::File("/no/such/file".into()), Keys::new()));
        let mut fds = [PollFd::new(tasks.as_fd(), PollFlags::POLLIN)];
        assert_eq!(poll(&mut fds, PollTimeout::from(30_000u16)), Ok(1), "timed out waiting for the task");
        assert!(matches!(tasks.take()[..], [TaskResult::Read(Err(_))]));
    }
}
