//! Imports state into `STATE_DIRECTORY` from the default directory, which evensong 0.1.0 used regardless of that
//! variable.

use super::State;
use crate::log::{self, Subsystem};

/// Returns the last ring sequence number and the tracked expected votes. `state` is the active state directory, and
/// `previous` is the default directory if that is a different one.
///
/// Until `state` has a higher ring sequence number than `previous`, each result is the higher of the two directories'
/// values. From then on `previous` is ignored, so that an operator can lower or reset the tracked votes. The files in
/// `previous` are kept for a downgrade.
pub fn restore(state: &State, previous: Option<&State>) -> (u64, u32) {
    previous.into_iter().chain([state]).for_each(State::migrate_expected_votes);
    let (seq, votes) = (state.ring_seq(), state.expected_votes());
    let Some(previous) = previous else { return (seq, votes) };
    let previous_seq = previous.ring_seq();
    if previous_seq < seq {
        return (seq, votes);
    }
    let merged_votes = votes.max(previous.expected_votes());
    // Store the merged votes now. Once the daemon has stored a higher ring sequence number in `state`, later starts
    // ignore `previous`.
    if merged_votes > votes {
        state.store_expected_votes(merged_votes);
    }
    if (previous_seq, merged_votes) != (seq, votes) {
        let (from, to) = (previous.dir().display(), state.dir().display());
        log::notice!(Subsystem::Main, "Importing the state in {from} into STATE_DIRECTORY {to}");
    }
    (previous_seq, merged_votes)
}
