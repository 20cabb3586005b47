//! Keeps the event loop off the CPU of a busy client.
//!
//! If a client wakes the real-time loop on the client's own CPU, the loop preempts it at its first message, serves only
//! that one, and sleeps again. Every message then costs a wake-up and two context switches, while another CPU may be
//! idle. The kernel moves neither thread, because both look busy. So after a few such wake-ups, the loop moves itself
//! to another CPU.

use std::time::{Duration, Instant};

use crate::sys::scheduling::{current_cpu, move_to_other_cpu};

/// Consecutive wake-ups from the loop's own CPU after which the loop moves.
const WAKEUPS_BEFORE_MOVE: u32 = 4;
/// Minimum time between two moves. With as many busy clients as CPUs, no CPU is better than another, and without this
/// limit the loop would move constantly.
const MOVE_INTERVAL: Duration = Duration::from_millis(5);

/// Tracks whether clients wake the loop from the CPU that it runs on.
#[derive(Debug, Default)]
pub struct Neighbour {
    /// Consecutive wake-ups from the loop's own CPU.
    wakeups: u32,
    moved: Option<Instant>,
}

impl Neighbour {
    /// Records a wake-up by a client. `client` is the CPU that the client ran on, if known.
    pub fn on_wakeup_from(&mut self, client: Option<usize>) {
        if client.is_none() || client != current_cpu() {
            self.wakeups = 0;
            return;
        }
        self.wakeups += 1;
        if self.wakeups >= WAKEUPS_BEFORE_MOVE {
            self.move_to_other_cpu();
        }
    }

    /// Moves to another CPU, unless the loop has just moved.
    fn move_to_other_cpu(&mut self) {
        if self.moved.is_some_and(|at| at.elapsed() < MOVE_INTERVAL) {
            return;
        }
        self.wakeups = 0;
        self.moved = Some(Instant::now());
        // If the thread may not change its affinity, it stays on this CPU.
        let _moved = move_to_other_cpu();
    }

    /// Whether the last wake-up came from the loop's own CPU, and the loop has not tried to move since. Spinning on
    /// that CPU would only keep the client from sending its next message.
    pub fn shares_cpu_with_client(&self) -> bool {
        self.wakeups > 0
    }
}
