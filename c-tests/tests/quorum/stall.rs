//! Evidence that the host stalled for long enough to lose a token.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::Arc;
use std::time::{Duration, Instant};

use c_tests::lab::Lab;

const SLEEP: Duration = Duration::from_millis(10);
/// Both daemons log this after a pause of 80 % of the token timeout.
const PAUSE: &str = "was not scheduled";

/// A stall is a pause in a daemon's log, or a monitor thread that oversleeps by half of the token timeout.
pub struct StallMonitor<'a> {
    lab: &'a Lab,
    /// The thread ends when this is dropped.
    overslept: Arc<AtomicBool>,
    pauses: Vec<usize>,
    in_previous_step: bool,
}

impl StallMonitor<'_> {
    pub fn start(lab: &Lab, token: Duration) -> StallMonitor<'_> {
        let overslept = Arc::new(AtomicBool::new(false));
        let shared = Arc::downgrade(&overslept);
        std::thread::spawn(move || {
            let mut woke = Instant::now();
            while let Some(overslept) = shared.upgrade() {
                std::thread::sleep(SLEEP);
                let before = std::mem::replace(&mut woke, Instant::now());
                overslept.fetch_or(woke - before > SLEEP + token / 2, Ordering::Relaxed);
            }
        });
        StallMonitor { lab, overslept, pauses: vec![0; lab.nodes().len()], in_previous_step: false }
    }

    /// Whether the host stalled in this step or the previous one: a new ring follows a stall after some timeouts.
    pub fn end_step(&mut self) -> bool {
        let pauses: Vec<usize> = self.lab.nodes().iter().map(|node| node.log().matches(PAUSE).count()).collect();
        let paused = pauses.iter().zip(&self.pauses).any(|(now, before)| now > before);
        let stalled = self.overslept.swap(false, Ordering::Relaxed) || paused;
        self.pauses = pauses;
        std::mem::replace(&mut self.in_previous_step, stalled) || stalled
    }
}
