//! The join message (type 3), which also serves as the leave message. Offsets are from the start of the frame.
//!
//! | offset | width | field |
//! |---|---|---|
//! | 0 | 13 | header; its node is the sender, or 0 in a leave message |
//! | 13 | 4 | the sender |
//! | 17 | 4 | number p of nodes in the processor list, at most 384 |
//! | 21 | 4 | number f of nodes in the failed list, at most 384 |
//! | 25 | 8 | the sender's ring sequence number |
//! | 33 | 4p | processor list, unordered |
//! | 33+4p | 4f | failed list |
//!
//! Bytes after the lists are ignored, as in corosync.

use evensong_proto::cursor::{DecodeError, Fault, Order, Reader, Writer};
use evensong_proto::ids::{NodeId, NODES_MAX};

use super::frame::{read_nodes, write_nodes, FrameHeader, FrameType, HEADER};

/// Size of a join with empty lists.
pub const JOIN: usize = 33;
const _: () = assert!(HEADER + 3 * 4 + 8 == JOIN);

/// A node's proposal for the next membership, or its leave message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Join {
    /// The sender.
    pub from: NodeId,
    /// Whether this is a leave message. The sender is then in `failed`, and not in `proc`.
    pub leaves: bool,
    /// Nodes that the sender knows of.
    pub proc: Vec<NodeId>,
    /// The nodes among them that the sender considers failed.
    pub failed: Vec<NodeId>,
    /// The sender's ring sequence number.
    pub ring_seq: u64,
}

impl Join {
    /// Returns true if the sender declares itself failed, which it does both to leave and to continue alone.
    pub fn withdraws(&self) -> bool {
        self.leaves || self.failed.contains(&self.from)
    }

    /// The size of the frame, without the trailer that evensong nodes append.
    pub fn size(&self) -> usize {
        JOIN + 4 * (self.proc.len() + self.failed.len())
    }

    /// Appends the frame, addressed to all.
    pub fn encode(&self, order: Order, out: &mut Vec<u8>) {
        debug_assert!(self.proc.len() <= NODES_MAX && self.failed.len() <= NODES_MAX);
        out.reserve(self.size());
        let node = if self.leaves { NodeId(0) } else { self.from };
        FrameHeader { order, kind: FrameType::Join, encapsulated: 0, node, target: NodeId(0) }.encode(out);
        let mut writer = Writer::new(out, order);
        writer.u32(self.from.0);
        writer.count(self.proc.len());
        writer.count(self.failed.len());
        writer.u64(self.ring_seq);
        write_nodes(&mut writer, &self.proc);
        write_nodes(&mut writer, &self.failed);
    }

    /// Reads a frame.
    pub fn decode(bytes: &[u8], order: Order) -> Result<Join, DecodeError> {
        let leaves = FrameHeader::decode(bytes)?.node == NodeId(0);
        let mut reader = Reader::new(bytes, order);
        reader.skip(HEADER, "header")?;
        let from = NodeId(reader.u32("system_from")?);
        let mut counts = [0; 2];
        for (count, field) in counts.iter_mut().zip(["proc_list_entries", "failed_list_entries"]) {
            let at_count = reader.clone();
            *count = reader.u32(field)? as usize;
            if *count > NODES_MAX {
                return Err(at_count.error(field, Fault::TooMany));
            }
        }
        let ring_seq = reader.u64("ring_seq")?;
        let proc = read_nodes(&mut reader, counts[0], "proc_list")?;
        let failed = read_nodes(&mut reader, counts[1], "failed_list")?;
        Ok(Join { from, leaves, proc, failed, ring_seq })
    }
}
