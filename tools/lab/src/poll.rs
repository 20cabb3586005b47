//! The pause between two checks of a condition.

use std::time::{Duration, Instant};

const SHORTEST: Duration = Duration::from_millis(1);
const LONGEST: Duration = Duration::from_millis(50);

/// Sleeps for a sixteenth of the time since the wait `began`, but at least 1 ms and at most 50 ms. A short wait thus
/// ends promptly, and a long one leaves the CPUs to the other tests.
pub fn pause(began: Instant) {
    std::thread::sleep((began.elapsed() / 16).clamp(SHORTEST, LONGEST));
}
