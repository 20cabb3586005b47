//! The dialogue with the operator: the question before a loss, the line that shows progress, and interruptions.

use std::io::{self, IsTerminal, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::Arc;
use std::time::Duration;

use evensong_client::offline::{Phase, Progress};
use evensong_command::{print, Failure};
use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::flag;

/// How often the progress is shown. An operation that ends sooner shows none.
const REFRESH: Duration = Duration::from_millis(200);
/// Returns to the start of the line, and clears it.
const CLEAR: &str = "\r\x1b[K";

#[derive(Clone, Copy)]
pub enum Question {
    Asked,
    Skipped,
}

impl Question {
    pub fn unless(yes: bool) -> Question {
        if yes {
            Question::Skipped
        } else {
            Question::Asked
        }
    }

    /// Fails unless the operator agrees.
    pub fn ask(self, text: &str) -> Result<(), Failure> {
        if let Question::Skipped = self {
            return Ok(());
        }
        if !io::stdin().is_terminal() {
            return Err(Failure::new("Nothing was changed, because there is no terminal to ask on: add --yes"));
        }
        print(&format!("{text} [y/N] "));
        let mut answer = String::new();
        io::stdin().read_line(&mut answer).map_err(|error| Failure::new(format!("Cannot read the answer: {error}")))?;
        match answer.trim().to_lowercase().as_str() {
            "y" | "yes" => Ok(()),
            _ => Err(Failure::new("Nothing was changed")),
        }
    }
}

/// Runs an operation, and shows its progress if standard error is a terminal. A signal cancels the operation, so that
/// it removes what it has written. A second signal, or one after the operation, ends the process.
pub fn with_progress<T>(operation: impl FnOnce(&Progress) -> io::Result<T>) -> io::Result<T> {
    let is_signalled = Arc::new(AtomicBool::new(false));
    for signal in [SIGINT, SIGTERM] {
        flag::register_conditional_default(signal, Arc::clone(&is_signalled))?;
        flag::register(signal, Arc::clone(&is_signalled))?;
    }
    let progress = Progress::default();
    let (running, ended) = mpsc::channel();
    let result = std::thread::scope(|scope| {
        let (progress, is_signalled) = (&progress, &is_signalled);
        scope.spawn(move || follow(progress, is_signalled, &ended));
        let result = operation(progress);
        drop(running);
        result
    });
    is_signalled.store(true, Ordering::SeqCst);
    result
}

/// Returns when the sender of `ended` is dropped.
fn follow(progress: &Progress, is_signalled: &AtomicBool, ended: &mpsc::Receiver<()>) {
    while ended.recv_timeout(REFRESH) == Err(RecvTimeoutError::Timeout) {
        if is_signalled.load(Ordering::SeqCst) {
            progress.cancel();
        }
        show(&match progress.current() {
            (Phase::Verifying, percent) => format!("Verifying: {percent} %"),
            (Phase::Copying, percent) => format!("Copying: {percent} %"),
            (Phase::Syncing, _) => "Syncing".to_owned(),
            _ => "Waiting for the replica to confirm that it is current".to_owned(),
        });
    }
    show("");
}

fn show(line: &str) {
    let mut terminal = io::stderr();
    if terminal.is_terminal() {
        // The operation goes on without its terminal.
        let _ = write!(terminal, "{CLEAR}{line}");
    }
}
