//! Tells a slow daemon from one that does not answer at all.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

/// The answers that this process has got.
static ANSWERS: AtomicU64 = AtomicU64::new(0);
/// How often that count is looked at during one timeout.
const LOOKS: u32 = 10;

/// The daemon has answered.
pub fn note_answer() {
    ANSWERS.fetch_add(1, Relaxed);
}

/// Waits for the result of a thread that asks the daemon, until no answer has come for `patience`.
pub fn wait<T>(result: &Receiver<T>, patience: Duration) -> Result<T, RecvTimeoutError> {
    let (mut answers, mut since) = (ANSWERS.load(Relaxed), Instant::now());
    loop {
        match result.recv_timeout(patience / LOOKS) {
            Err(RecvTimeoutError::Timeout) if answers != ANSWERS.load(Relaxed) => {
                (answers, since) = (ANSWERS.load(Relaxed), Instant::now());
            }
            Err(RecvTimeoutError::Timeout) if since.elapsed() < patience => {}
            other => return other,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn case_vm_3_the_wait_ends_only_without_answers() {
        let ((sender, result), patience) = (std::sync::mpsc::channel(), Duration::from_secs(1));
        let (theirs, began) = (sender.clone(), Instant::now());
        std::thread::spawn(move || {
            while began.elapsed() < 2 * patience {
                note_answer();
                std::thread::sleep(patience / 100);
            }
            theirs.send(())
        });
        assert_eq!([(); 2].map(|()| wait(&result, patience)), [Ok(()), Err(RecvTimeoutError::Timeout)]);
    }
}
