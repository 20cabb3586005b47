//! Imports state into `STATE_DIRECTORY` from the default directory, which evensong 0.1.0 used regardless of that
//! variable.

use evensong_core::config::NodeConfig;

use super::{QuorumRecord, State};
use crate::log::{self, Subsystem};

/// Puts the last ring sequence number, the tracked expected votes and the quorum memory into `config`. `state` is the
/// active state directory, and `previous` is the default directory if that is a different one.
///
/// Until `state` has a higher ring sequence number than `previous`, each number is the higher of the two directories'
/// values. From then on `previous` is ignored, so that an operator can lower or reset the tracked votes. The quorum
/// memory comes from the directory that was used last. The files in `previous` are kept for a downgrade.
pub fn restore(state: &State, previous: Option<&State>, config: &mut NodeConfig) {
    previous.into_iter().chain([state]).for_each(State::migrate_expected_votes);
    let (seq, votes) = (state.ring_seq(), state.expected_votes());
    config.last_ring_seq = seq;
    config.quorum.tracked_votes = votes;
    let previous_seq = previous.map_or(0, State::ring_seq);
    if let Some(previous) = previous {
        if previous_seq >= seq {
            import_numbers(state, previous, previous_seq, config);
        }
    }
    match previous {
        Some(previous) if previous_seq > seq => import_quorum_memory(state, previous, config),
        _ => config.quorum_memory = state.quorum_memory(config),
    }
}

/// Raises the numbers in `config`, which are those of `state`, to those of `previous`.
fn import_numbers(state: &State, previous: &State, previous_seq: u64, config: &mut NodeConfig) {
    let (seq, votes) = (config.last_ring_seq, config.quorum.tracked_votes);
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
    config.last_ring_seq = previous_seq;
    config.quorum.tracked_votes = merged_votes;
}

/// The memory is copied now, because the node stores it again only when it changes.
fn import_quorum_memory(state: &State, previous: &State, config: &mut NodeConfig) {
    config.quorum_memory = previous.quorum_memory(config);
    if let Some(memory) = &config.quorum_memory {
        state.store_quorum_memory(&QuorumRecord::new(&config.cluster_name, memory));
    }
}
