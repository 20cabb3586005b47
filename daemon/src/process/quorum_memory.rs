//! The format of the file `quorum_NODE`, which keeps a node's memory of the latest quorate ring across a restart and a
//! boot (docs/reference/FORMATS.md).
//!
//! The file has one line: a tag, the CRC-32 of a JSON object, and that object. The types here are the permanent format,
//! so they are separate from those of the core.

use evensong_core::config::{QuorumMemory, RememberedRing};
use evensong_core::ring::number;
use evensong_proto::ids::NodeId;
use serde::{Deserialize, Serialize};

/// Names the format and its version. A later release may add fields under the same tag.
const TAG: &str = "evq1";

/// The content of the file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuorumRecord {
    cluster: String,
    quorate: Option<Ring>,
    interrupted: Vec<Ring>,
    dropped: Option<u64>,
    lowered_votes: Option<u32>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Ring {
    seq: u64,
    /// The id and the votes of each member.
    members: Vec<(u32, u32)>,
}

impl Ring {
    fn new(ring: &RememberedRing) -> Ring {
        Ring { seq: ring.seq, members: ring.members.iter().map(|(node, votes)| (node.0, *votes)).collect() }
    }

    fn remembered(&self) -> RememberedRing {
        let members = self.members.iter().map(|(node, votes)| (NodeId(*node), *votes)).collect();
        RememberedRing { seq: self.seq, members }
    }
}

impl QuorumRecord {
    /// The record of a node in the cluster with this name.
    pub fn new(cluster: &str, memory: &QuorumMemory) -> QuorumRecord {
        QuorumRecord {
            cluster: cluster.to_owned(),
            quorate: memory.quorate.as_ref().map(Ring::new),
            interrupted: memory.interrupted.iter().map(Ring::new).collect(),
            dropped: memory.dropped,
            lowered_votes: memory.lowered_votes,
        }
    }

    /// The name of the cluster to which the rings belong.
    pub fn cluster(&self) -> &str {
        &self.cluster
    }

    /// The memory, as the core takes it.
    pub fn memory(&self) -> QuorumMemory {
        QuorumMemory {
            quorate: self.quorate.as_ref().map(Ring::remembered),
            interrupted: self.interrupted.iter().map(Ring::remembered).collect(),
            dropped: self.dropped,
            lowered_votes: self.lowered_votes,
        }
    }

    pub(super) fn encode(&self) -> String {
        let json = serde_json::to_string(self).expect("the record has only numbers and text");
        format!("{TAG} {} {json}\n", checksum(&json))
    }

    /// Returns `None` if the bytes are damaged, or hold values that no daemon stores.
    pub(super) fn decode(bytes: &[u8]) -> Option<QuorumRecord> {
        let line = std::str::from_utf8(bytes).ok()?.strip_suffix('\n')?;
        let (tag, rest) = line.split_once(' ')?;
        let (stated, json) = rest.split_once(' ')?;
        if tag != TAG || stated != checksum(json) {
            return None;
        }
        let record: QuorumRecord = serde_json::from_str(json).ok()?;
        if !record.is_valid() {
            return None;
        }
        Some(record)
    }

    fn is_valid(&self) -> bool {
        let mut rings = self.quorate.iter().chain(&self.interrupted);
        let has_empty_ring = rings.any(|ring| ring.members.is_empty());
        let can_continue = number::may_be_stored(self.memory().last_ring_seq());
        can_continue && !has_empty_ring && self.lowered_votes != Some(0)
    }
}

fn checksum(json: &str) -> String {
    format!("{:08x}", crc32fast::hash(json.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A file of format version 1. It must open in every later release.
    const RECORDED: &[u8] = include_bytes!("fixtures/quorum_4");

    fn ring(seq: u64, members: &[u32]) -> RememberedRing {
        RememberedRing { seq, members: members.iter().map(|node| (NodeId(*node), 1)).collect() }
    }

    fn recorded_memory() -> QuorumMemory {
        QuorumMemory {
            quorate: Some(ring(21, &[2, 3, 4])),
            interrupted: vec![ring(29, &[3, 4])],
            dropped: Some(25),
            lowered_votes: Some(3),
        }
    }

    #[test]
    fn a_recorded_file_opens_and_the_format_is_unchanged() {
        let record = QuorumRecord::decode(RECORDED).expect("an intact file");
        assert_eq!((record.cluster(), record.memory()), ("demo", recorded_memory()));
        assert_eq!(QuorumRecord::new("demo", &recorded_memory()).encode().as_bytes(), RECORDED);
    }

    #[test]
    fn every_truncation_and_every_flipped_bit_is_noticed() {
        for at in 0..RECORDED.len() {
            assert_eq!(QuorumRecord::decode(&RECORDED[..at]), None, "cut at {at}");
            for bit in 0..8 {
                let mut damaged = RECORDED.to_vec();
                damaged[at] ^= 1 << bit;
                assert_eq!(QuorumRecord::decode(&damaged), None, "bit {bit} of byte {at}");
            }
        }
    }

    #[test]
    fn impossible_values_count_as_damage() {
        let impossible = [
            QuorumMemory { dropped: Some(u64::MAX), ..recorded_memory() },
            QuorumMemory { quorate: Some(ring(21, &[])), ..recorded_memory() },
            QuorumMemory { lowered_votes: Some(0), ..recorded_memory() },
        ];
        for memory in impossible {
            let bytes = QuorumRecord::new("demo", &memory).encode();
            assert_eq!(QuorumRecord::decode(bytes.as_bytes()), None, "{memory:?}");
        }
    }

    #[test]
    fn fields_of_a_later_release_are_ignored() {
        let json = r#"{"cluster":"demo","quorate":null,"interrupted":[],"dropped":null,"lowered_votes":null,"new":1}"#;
        let record = QuorumRecord::decode(format!("{TAG} {} {json}\n", checksum(json)).as_bytes());
        assert_eq!(record.map(|record| record.memory()), Some(QuorumMemory::default()));
    }
}
