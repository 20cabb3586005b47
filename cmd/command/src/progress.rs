//! Distinguishes a slow daemon from an unresponsive one. A query that consists of many requests may take any time, as
//! long as the daemon keeps replying.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

/// The number of replies that `note_answer` has recorded in this process.
static ANSWERS: AtomicU64 = AtomicU64::new(0);
/// How many times that count is checked during one timeout.
const CHECKS: u32 = 10;

/// Records that the daemon has replied to a request.
pub fn note_answer() {
    ANSWERS.fetch_add(1, Relaxed);
}

/// Waits for the result of a thread that queries the daemon. Gives up once no reply has arrived for `timeout`.
pub fn wait<T>(result: &Receiver<T>, timeout: Duration) -> Result<T, RecvTimeoutError> {
    let (mut answers, mut since) = (ANSWERS.load(Relaxed), Instant::now());
    loop {
        match result.recv_timeout(timeout / CHECKS) {
            Err(RecvTimeoutError::Timeout) if answers != ANSWERS.load(Relaxed) => {
                (answers, since) = (ANSWERS.load(Relaxed), Instant::now());
            }
            Err(RecvTimeoutError::Timeout) if since.elapsed() < timeout => {}
            other => return other,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_wait_times_out_only_without_answers() {
        let ((sender, result), timeout) = (std::sync::mpsc::channel(), Duration::from_secs(1));
        let (thread_sender, began) = (sender.clone(), Instant::now());
        std::thread::spawn(move || {
            while began.elapsed() < 2 * timeout {
                note_answer();
                std::thread::sleep(timeout / 100);
            }
            thread_sender.send(())
        });
        assert_eq!([(); 2].map(|()| wait(&result, timeout)), [Ok(()), Err(RecvTimeoutError::Timeout)]);
    }
}
