//! Detects that the host stalled for long enough to cause a token loss. `table.rs` uses this to tell a fault from an
//! overloaded machine.

use std::time::Duration;

use c_tests::lab::Lab;
use c_tests::stall::HostMonitor;

/// Both evensong and corosync log this after a pause of 80 % of the token timeout.
const PAUSE: &str = "was not scheduled";

/// Watches for stalls. A stall is a pause that a daemon logs, or a monitor thread that oversleeps by more than half of
/// the token timeout.
pub struct StallMonitor<'a> {
    lab: &'a Lab,
    host: HostMonitor,
    token: Duration,
    /// How many pauses each node had logged at the end of the previous step.
    pauses: Vec<usize>,
    /// Whether the host stalled in the previous step.
    in_previous_step: bool,
}

impl StallMonitor<'_> {
    pub fn start(lab: &Lab, token: Duration) -> StallMonitor<'_> {
        let pauses = vec![0; lab.nodes().len()];
        StallMonitor { lab, host: HostMonitor::start(), token, pauses, in_previous_step: false }
    }

    /// Ends a step of the test, and returns true if the host stalled in this step or the previous one. The previous one
    /// counts because a new ring forms only some timeouts after the stall.
    pub fn end_step(&mut self) -> bool {
        let pauses: Vec<usize> = self.lab.nodes().iter().map(|node| node.log().matches(PAUSE).count()).collect();
        let paused = pauses.iter().zip(&self.pauses).any(|(now, before)| now > before);
        let stalled = self.host.take_longest() > self.token / 2 || paused;
        self.pauses = pauses;
        std::mem::replace(&mut self.in_previous_step, stalled) || stalled
    }
}
