//! Protects the ring sequence number against exhaustion.
//!
//! Ring sequence numbers only grow, and every node adopts the highest one that it receives. A corrupt ring id file or a
//! forged join must not push them close to their maximum, where no new ring could be formed.
//!
//! Up to a value that no cluster reaches by itself, a node adopts a received number at once. Above it, each join raises
//! the node's number by a limited step. A forged join thus leaves the number far below its maximum, and the other nodes
//! still catch up, step by step, with a node that has received such a join.

use crate::config::NodeConfig;

/// Numbers of successive rings are this far apart, as in corosync.
pub(super) const STEP: u64 = 4;
/// Numbers up to this one are adopted at once. No cluster reaches it by itself: that would take 2^46 rings.
const USUAL: u64 = 1 << 48;
/// Above `USUAL`, one join raises a node's number by at most this much.
const LEAP: u64 = 1 << 20;
/// The highest number that a node accepts from its ring id file. The other nodes, of any release, must catch up with it
/// within one attempt to merge. A leased ring reads joins only during such an attempt, and waits longer after each
/// one that fails, so a node that is many steps ahead would stay outside.
const STORED_MAX: u64 = USUAL + 4 * LEAP;
/// Joins and commit tokens with a higher number than this are ignored.
pub(super) const MAX: u64 = 1 << 56;

/// Whether a node may continue from this stored number. Otherwise the sequence restarts from zero.
pub fn may_be_stored(seq: u64) -> bool {
    seq <= STORED_MAX
}

/// Makes sure that the node's next ring follows all rings in its quorum memory, even if the stored ring sequence number
/// was lost. The numbers order the quorate rings, so an old ring would otherwise pass for the latest. A memory from which
/// the numbers cannot continue is dropped.
pub(crate) fn continue_from_quorum_memory(config: &mut NodeConfig) {
    let Some(memory) = &config.quorum_memory else { return };
    let remembered = memory.last_ring_seq();
    if !may_be_stored(remembered) {
        config.quorum_memory = None;
        return;
    }
    let is_lost = config.last_ring_seq < remembered || !may_be_stored(config.last_ring_seq);
    if is_lost {
        config.last_ring_seq = remembered;
    }
}

/// The highest ring sequence number that a node knows after it has received `seq`. `seen` is the highest that it knew
/// before.
pub(super) fn follow(seen: u64, seq: u64) -> u64 {
    seen.max(seq.min(seen.max(USUAL) + LEAP))
}

#[cfg(test)]
mod tests {
    use evensong_proto::ids::NodeId;

    use super::*;
    use crate::config::{QuorumMemory, RememberedRing};

    #[test]
    fn ring_numbers_continue_from_the_quorum_memory_if_the_stored_number_is_lost() {
        let start = |last_ring_seq, seq| {
            let quorate = Some(RememberedRing { seq, members: vec![(NodeId(1), 1)] });
            let quorum_memory = Some(QuorumMemory { quorate, ..QuorumMemory::default() });
            let mut config = NodeConfig { last_ring_seq, quorum_memory, ..NodeConfig::default() };
            continue_from_quorum_memory(&mut config);
            (config.last_ring_seq, config.quorum_memory.is_some())
        };
        assert_eq!(start(300, 40), (300, true));
        assert_eq!(start(0, 40), (40, true));
        assert_eq!(start(u64::MAX, 40), (40, true));
        assert_eq!(start(300, u64::MAX), (300, false));
    }

    #[test]
    fn usual_numbers_are_followed_at_once() {
        assert_eq!((follow(1, 1000), follow(1000, 1), follow(5, USUAL)), (1000, 1000, USUAL));
        assert!(may_be_stored(USUAL) && !may_be_stored(1 << 50) && !may_be_stored(u64::MAX));
    }

    #[test]
    fn a_forged_number_advances_one_step_and_other_nodes_catch_up() {
        let led = follow(1000, MAX);
        assert_eq!(led, USUAL + LEAP);
        assert!(may_be_stored(led + 1000 * STEP), "a restarted node must accept the raised number from its file");
        let (mut other, next) = (9, led + STEP);
        for _ in 0..2 {
            other = follow(other, next);
        }
        assert_eq!(other, next);
    }
}
