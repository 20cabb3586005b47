//! Writes directly to standard error, for errors that cannot go through the logger.

use std::io::Write;
use std::time::Duration;

use evensong_proto::text::printable;

/// Timeout for writing a startup error.
const WRITE_TIMEOUT: Duration = Duration::from_secs(3);

/// Writes to standard error with a timeout. The parent process may not be reading it, and a daemon that cannot start
/// must still exit so that the parent sees the failure.
pub fn write_stderr_with_timeout(text: String) {
    with_timeout(move || write_stderr(&text));
}

/// Runs `write` on another thread, and waits for it for at most `WRITE_TIMEOUT`.
pub(super) fn with_timeout(write: impl FnOnce() + Send + 'static) {
    let (done, wait) = std::sync::mpsc::channel();
    let write = move || {
        write();
        // The receiver is gone if the write timed out.
        let _timed_out = done.send(());
    };
    if std::thread::Builder::new().spawn(write).is_ok() {
        // After the timeout, any unwritten text is lost when the process exits.
        let _timed_out = wait.recv_timeout(WRITE_TIMEOUT);
    }
}

/// Writes to standard error, escaping all control characters but newlines. Errors are ignored, because the descriptor
/// may be closed.
pub fn write_stderr(text: &str) {
    let text = text.split('\n').map(printable).collect::<Vec<_>>().join("\n");
    let _ignored = std::io::stderr().write_all(text.as_bytes());
}
