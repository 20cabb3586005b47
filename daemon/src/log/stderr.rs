//! Direct writes to standard error, for errors that the logger cannot take.

use std::io::Write;
use std::time::Duration;

use evensong_proto::text::printable;

/// How long a daemon that does not start waits for standard error to be read.
const TELL_MAX: Duration = Duration::from_secs(3);

/// Writes to standard error without waiting for ever: whoever started the daemon may not read it, and has
/// to learn that it did not start.
pub fn tell_in_time(text: String) {
    let (done, wait) = std::sync::mpsc::channel();
    let write = move || {
        tell(&text);
        // Nobody waits any more when this took too long.
        let _late = done.send(());
    };
    if std::thread::Builder::new().spawn(write).is_ok() {
        // What is not written by then goes with the process.
        let _late = wait.recv_timeout(TELL_MAX);
    }
}

/// Writes to standard error, which may be closed.
pub fn tell(text: &str) {
    let text = text.split('\n').map(printable).collect::<Vec<_>>().join("\n");
    let _told = std::io::stderr().write_all(text.as_bytes());
}
