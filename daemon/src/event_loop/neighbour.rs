//! Keeps the event loop off the CPU of a busy client.
//!
//! If a client wakes the real-time loop on the client's own CPU, the loop preempts it at its first message, serves only
//! that one, and sleeps again. Every message then costs a wake-up and two context switches, while another CPU may be
//! idle. A spin is worse, because the client cannot even read its reply until the spin has ended. The kernel moves
//! neither thread, because both look busy. So the loop does not spin there, and after a few such wake-ups it moves
//! itself to another CPU.
//!
//! Evensong's libraries report their CPU. With the others, the loop must infer it: a client that is silent for a whole
//! spin, and sends just after the loop has gone to sleep, has been waiting for the loop's CPU.

use std::time::{Duration, Instant};

use crate::ipc::Waker;
use crate::sys::scheduling::{current_cpu, move_to_other_cpu};

/// Consecutive wake-ups from the loop's own CPU after which the loop moves.
const WAKEUPS_BEFORE_MOVE: u32 = 4;
/// Minimum time between two moves. With as many busy clients as CPUs, no CPU is better than another, and without this
/// limit the loop would move constantly.
const MOVE_INTERVAL: Duration = Duration::from_millis(5);
/// A client that has waited for the loop's CPU sends within this time after the end of a spin. That takes two context
/// switches and a few system calls.
const HANDOVER: Duration = Duration::from_micros(50);

/// Tracks whether clients wake the loop from the CPU that it runs on.
#[derive(Debug, Default)]
pub struct Neighbour {
    /// Consecutive wake-ups from the loop's own CPU.
    wakeups: u32,
    moved: Option<Instant>,
    /// The end of the last spin, if it had the longest length, found no work, and no wake-up has followed yet.
    spin_failed: Option<Instant>,
}

impl Neighbour {
    /// Records that a spin of the longest length has found no work.
    pub fn on_failed_spin(&mut self, now: Instant) {
        self.spin_failed = Some(now);
    }

    /// Records that a client's descriptor has become ready, and moves the loop if that is due.
    pub fn on_wakeup(&mut self, waker: Waker) {
        let must_move = self.count_wakeup(waker, current_cpu(), Instant::now());
        if must_move {
            // If the thread may not change its affinity, it stays on this CPU.
            let _moved = move_to_other_cpu();
        }
    }

    /// Whether the last wake-up came from the loop's own CPU, and the loop has not tried to move since. Spinning on
    /// that CPU would only keep the client from sending its next message.
    pub fn shares_cpu_with_client(&self) -> bool {
        self.wakeups > 0
    }

    /// Returns whether the loop must move to another CPU now.
    fn count_wakeup(&mut self, waker: Waker, own_cpu: Option<usize>, now: Instant) -> bool {
        let spin_failed = self.spin_failed.take();
        let follows_failed_spin = spin_failed.is_some_and(|end| now.saturating_duration_since(end) < HANDOVER);
        let is_from_own_cpu = match waker {
            Waker::Cpu(cpu) => own_cpu == Some(cpu),
            // Only a spin yields evidence, so the conclusion stands until the next one, which follows the move.
            Waker::UnknownCpu => follows_failed_spin || self.shares_cpu_with_client(),
            Waker::Timer => false,
        };
        if !is_from_own_cpu {
            self.wakeups = 0;
            return false;
        }
        self.wakeups = self.wakeups.saturating_add(1);
        let has_just_moved = self.moved.is_some_and(|at| now.saturating_duration_since(at) < MOVE_INTERVAL);
        if self.wakeups < WAKEUPS_BEFORE_MOVE || has_just_moved {
            return false;
        }
        self.wakeups = 0;
        self.moved = Some(now);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWN_CPU: Option<usize> = Some(0);

    #[test]
    fn only_a_wakeup_from_an_unknown_cpu_just_after_a_failed_spin_is_evidence() {
        let start = Instant::now();
        let shares_cpu = |waker, delay| {
            let mut neighbour = Neighbour::default();
            neighbour.on_failed_spin(start);
            neighbour.count_wakeup(waker, OWN_CPU, start + delay);
            neighbour.shares_cpu_with_client()
        };
        assert!(shares_cpu(Waker::UnknownCpu, HANDOVER / 2));
        assert!(!shares_cpu(Waker::UnknownCpu, HANDOVER));
        assert!(!shares_cpu(Waker::Cpu(1), HANDOVER / 2));
        assert!(!shares_cpu(Waker::Timer, HANDOVER / 2));
        assert!(shares_cpu(Waker::Cpu(0), HANDOVER));
    }

    #[test]
    fn a_client_that_cannot_be_escaped_waits_for_one_spin_between_two_moves() {
        let start = Instant::now();
        let mut neighbour = Neighbour::default();
        let mut spins = 0;
        let mut moves = 0;
        for call in 0..1000 {
            let now = start + MOVE_INTERVAL * call / 100;
            if !neighbour.shares_cpu_with_client() {
                spins += 1;
                neighbour.on_failed_spin(now);
            }
            if neighbour.count_wakeup(Waker::UnknownCpu, OWN_CPU, now) {
                moves += 1;
            }
        }
        assert_eq!((spins, moves), (11, 10));
    }
}
