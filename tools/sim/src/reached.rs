//! Counts the [hard states](HardState) that the nodes of a run have entered, so that a campaign can tell whether its
//! seeds test them at all.

use evensong_core::marks::{HardState, Marks};

/// How often each hard state was entered.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Reached([u64; HardState::ALL.len()]);

impl Reached {
    /// The states that a node has entered between two readings of its marks.
    pub(crate) fn between(before: &Marks, after: &Marks) -> Reached {
        Reached(HardState::ALL.map(|state| u64::from(after.count(state) - before.count(state))))
    }

    /// How often a state was entered.
    pub fn count(self, state: HardState) -> u64 {
        self.0[state as usize]
    }

    /// Adds the counts of `other`.
    pub fn add(&mut self, other: Reached) {
        for (sum, count) in self.0.iter_mut().zip(other.0) {
            *sum += count;
        }
    }

    /// Counts each state at most once. A sum of such values is the number of runs that have reached each state.
    pub fn once(self) -> Reached {
        Reached(self.0.map(|count| count.min(1)))
    }

    /// The name and the count of every state, including those that were never entered.
    pub fn iter(self) -> impl Iterator<Item = (&'static str, u64)> {
        HardState::ALL.into_iter().map(move |state| (name(state), self.count(state)))
    }
}

fn name(state: HardState) -> &'static str {
    match state {
        HardState::Gather => "gather",
        HardState::Commit => "commit",
        HardState::RecoveryWithCopies => "recovery with frames to copy",
        HardState::InterruptedRecovery => "interrupted recovery",
        HardState::Synchronization => "synchronization",
        HardState::PendingAdmission => "pending admission",
        HardState::Merge => "merge",
        HardState::RestartWithPromises => "restart with open promises",
        HardState::WithheldQuorum => "withheld quorum",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sum_of_runs_counts_a_state_once_for_each_run_that_reached_it() {
        let mut run = Reached::default();
        run.0[HardState::Commit as usize] = 7;
        let mut runs = Reached::default();
        for reached in [run, Reached::default(), run] {
            runs.add(reached.once());
        }
        assert_eq!(Vec::from_iter(runs.iter().filter(|(_, count)| *count > 0)), [("commit", 2)]);
    }
}
