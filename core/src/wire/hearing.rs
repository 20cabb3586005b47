//! Whom a node hears: what our nodes add behind a join and behind a merge detect. The original
//! passes over bytes behind what it knows, and sends none.
//!
//! Behind a join whose processor list names p nodes:
//!
//! | offset | width | field |
//! |---|---|---|
//! | 0 | 4 | `eve1` |
//! | 4 | (p+7)/8 | a bit for each node of the processor list: the sender hears it |
//! | ... | (p+7)/8 | the same: the sender has given it up |
//!
//! Behind a merge detect:
//!
//! | offset | width | field |
//! |---|---|---|
//! | 0 | 4 | `eve1` |
//! | 4 | 4 | how many nodes follow, at most 384 |
//! | 8 | 4 each | nodes that are not on the sender's ring and that it hears |
//! | ... | 4 | how many nodes follow, at most 384 |
//! | ... | 4 each | members of the sender's ring |

use evensong_proto::cursor::{Order, Reader, Writer};
use evensong_proto::ids::{NodeId, NODES_MAX};

use super::frame::{read_nodes, write_nodes, MERGE_DETECT};
use super::join::Join;

const MARK: [u8; 4] = *b"eve1";

/// What a gathering node knows at first hand. Both lists are sorted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Hearing {
    /// Nodes that it hears.
    pub hears: Vec<NodeId>,
    /// Nodes that it has given up because nothing, or nothing useful, came of them.
    pub misses: Vec<NodeId>,
}

impl Hearing {
    /// Appends what `self` says of the nodes in `proc` to a join with that list.
    pub fn encode(&self, proc: &[NodeId], out: &mut Vec<u8>) {
        out.extend_from_slice(&MARK);
        for list in [&self.hears, &self.misses] {
            for eight in proc.chunks(8) {
                let bits = eight.iter().enumerate().filter(|(_, node)| list.binary_search(node).is_ok());
                out.push(bits.fold(0, |byte, (bit, _)| byte | 1 << bit));
            }
        }
    }

    /// Reads what stands behind a join; `None` if the sender is not one of ours.
    pub fn decode(bytes: &[u8], join: &Join) -> Option<Hearing> {
        let rest = bytes.get(join.size()..)?;
        let bits = rest.strip_prefix(&MARK)?;
        let (hears, rest) = bits.split_at_checked(join.proc.len().div_ceil(8))?;
        let misses = rest.get(..hears.len())?;
        let nodes = |bits: &[u8]| {
            let mut nodes = Vec::with_capacity(bits.iter().map(|byte| byte.count_ones() as usize).sum());
            for (eight, byte) in join.proc.chunks(8).zip(bits).filter(|(_, byte)| **byte != 0) {
                nodes.extend(eight.iter().enumerate().filter(|(bit, _)| byte & 1 << bit != 0).map(|(_, node)| *node));
            }
            nodes.sort_unstable();
            nodes
        };
        Some(Hearing { hears: nodes(hears), misses: nodes(misses) })
    }
}

/// What the sender of a merge detect says about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Surroundings {
    /// Nodes that are not on its ring and that it hears.
    pub strangers: Vec<NodeId>,
    /// Members of its ring.
    pub members: Vec<NodeId>,
}

impl Surroundings {
    /// Appends them to a merge detect.
    pub fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&MARK);
        let mut writer = Writer::new(out, Order::NATIVE);
        for nodes in [&self.strangers, &self.members] {
            let nodes = &nodes[..nodes.len().min(NODES_MAX)];
            writer.count(nodes.len());
            write_nodes(&mut writer, nodes);
        }
    }

    /// Reads what stands behind a merge detect, if the sender says it.
    pub fn decode(bytes: &[u8], order: Order) -> Option<Surroundings> {
        let rest = bytes.get(MERGE_DETECT..)?.strip_prefix(&MARK)?;
        let mut reader = Reader::new(rest, order);
        let mut nodes = || {
            let count = reader.u32("nodes").ok()? as usize;
            read_nodes(&mut reader, Some(count).filter(|count| *count <= NODES_MAX)?, "nodes").ok()
        };
        Some(Surroundings { strangers: nodes()?, members: nodes()? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::frame::{decode_merge_detect, merge_detect};
    use evensong_proto::ids::RingId;

    fn nodes(ids: impl IntoIterator<Item = u32>) -> Vec<NodeId> {
        ids.into_iter().map(NodeId).collect()
    }

    #[test]
    fn behind_a_join() {
        for count in [1, 7, 8, 9, 384] {
            let proc = nodes((1..=count).rev());
            let join = Join { from: NodeId(1), leaves: false, proc, failed: nodes([3]), ring_seq: 9 };
            let said = Hearing { hears: nodes((1..=count).filter(|n| n % 3 == 1)), misses: nodes([count]) };
            let mut bytes = Vec::new();
            join.encode(Order::Big, &mut bytes);
            let plain = bytes.len();
            assert_eq!(Hearing::decode(&bytes, &join), None, "a node of the original");
            said.encode(&join.proc, &mut bytes);
            assert_eq!(Join::decode(&bytes, Order::Big), Ok(join.clone()));
            assert_eq!(Hearing::decode(&bytes, &join), Some(said));
            assert!((plain..bytes.len()).all(|len| Hearing::decode(&bytes[..len], &join).is_none()));
        }
    }

    #[test]
    fn behind_a_merge_detect() {
        let ring = RingId { rep: NodeId(1), seq: 48 };
        let mut bytes = merge_detect(NodeId(1), ring);
        assert_eq!(Surroundings::decode(&bytes, Order::NATIVE), None);
        let said = Surroundings { strangers: nodes([4, 2]), members: nodes([1]) };
        said.encode(&mut bytes);
        assert_eq!(decode_merge_detect(&bytes, Order::NATIVE), Ok((NodeId(1), ring)));
        assert_eq!(Surroundings::decode(&bytes, Order::NATIVE), Some(said));
        assert!((0..bytes.len()).all(|len| Surroundings::decode(&bytes[..len], Order::NATIVE).is_none()));
        let at = MERGE_DETECT + MARK.len();
        bytes[at..at + 4].copy_from_slice(&u32::MAX.to_ne_bytes());
        assert_eq!(Surroundings::decode(&bytes, Order::NATIVE), None);
    }
}
