//! Marks the states in which a further fault is most likely to expose a mistake.
//!
//! Faults at random times rarely hit these states, because they last only for some rotations of the token. So a node
//! counts how often it enters each, and the simulator aims its faults at them and reports which ones a run has reached.
//! The protocol never reads the counts. Without the feature `simulated`, they take neither memory nor time.

/// A state that is hard to get right, and hard to reach by chance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HardState {
    /// A ring, or the attempt to form one, has ended.
    Gather,
    /// The node has agreed to a ring that is not installed yet.
    Commit,
    /// A recovery has begun in which the node must copy frames of its old ring.
    RecoveryWithCopies,
    /// Such a recovery has been abandoned for another gather.
    InterruptedRecovery,
    /// A ring of several nodes is installed, and its services synchronize.
    Synchronization,
    /// The node has come into contact with a node of another ring, so that one of them is a candidate.
    PendingAdmission,
    /// The node has begun to form a ring with candidates, as a host or as a guest.
    Merge,
    /// A daemon has started while promises of its predecessor are open.
    RestartWithPromises,
    /// The node has agreed to a ring that must withhold quorum for this node's promises.
    WithheldQuorum,
}

impl HardState {
    /// All of them, in the order of their declaration.
    pub const ALL: [HardState; 9] = [
        HardState::Gather,
        HardState::Commit,
        HardState::RecoveryWithCopies,
        HardState::InterruptedRecovery,
        HardState::Synchronization,
        HardState::PendingAdmission,
        HardState::Merge,
        HardState::RestartWithPromises,
        HardState::WithheldQuorum,
    ];
}

/// How often a node has entered each hard state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Marks {
    #[cfg(feature = "simulated")]
    counts: [u32; HardState::ALL.len()],
    #[cfg(feature = "simulated")]
    is_copying: bool,
}

impl Marks {
    /// Notes that the node enters a state.
    #[cfg(not(feature = "simulated"))]
    #[inline]
    pub(crate) fn enter(&mut self, _state: HardState) {}

    /// Notes that the node enters a state.
    #[cfg(feature = "simulated")]
    pub(crate) fn enter(&mut self, state: HardState) {
        if state == HardState::Gather && self.is_copying {
            self.counts[HardState::InterruptedRecovery as usize] += 1;
        }
        match state {
            HardState::RecoveryWithCopies => self.is_copying = true,
            HardState::Gather | HardState::Synchronization => self.is_copying = false,
            _ => {}
        }
        self.counts[state as usize] += 1;
    }

    /// Notes that the node enters a state, if the `condition` holds.
    #[inline]
    pub(crate) fn enter_if(&mut self, state: HardState, condition: bool) {
        if condition {
            self.enter(state);
        }
    }

    /// How often the node has entered a state.
    #[cfg(feature = "simulated")]
    pub fn count(&self, state: HardState) -> u32 {
        self.counts[state as usize]
    }
}

#[cfg(all(test, feature = "simulated"))]
mod tests {
    use super::HardState::{Gather, InterruptedRecovery, RecoveryWithCopies, Synchronization};
    use super::*;

    #[test]
    fn a_gather_interrupts_a_recovery_only_before_its_ring_is_installed() {
        let mut marks = Marks::default();
        for state in [RecoveryWithCopies, Synchronization, Gather, RecoveryWithCopies, Gather, Gather] {
            marks.enter(state);
        }
        assert_eq!(marks.count(InterruptedRecovery), 1);
    }
}
