//! Loss probes, which the nodes of a classic ring exchange while it does not deliver.
//!
//! A probe is a hold cancel frame for ring 0, which corosync and earlier releases ignore, followed by:
//!
//! | offset | width | field |
//! |---|---|---|
//! | 0 | 4 | `evl1` |
//! | 4 | 4 | counter |
//! | 8 | 8 | the sender's ring sequence number |
//! | 16 | 1 | flags: 1 asks, 2 withdrawn, 4 majority, 8 recovered |
//! | 17 | 1 | reception: 1 good, 2 poor, 3 lossy from one node; otherwise unknown |
//! | 18 | 4 | that node |
//! | 22 | 4 | the weakest node, or 0 |

use evensong_proto::cursor::{Order, Reader, Writer};
use evensong_proto::ids::{NodeId, RingId};

use super::frame::{hold_cancel, HOLD_CANCEL};

const MAGIC: [u8; 4] = *b"evl1";

/// How a node receives from its peers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Reception {
    /// There are too few samples, or they point to no single node.
    #[default]
    Unknown,
    /// Without heavy loss.
    Good,
    /// With heavy loss from all.
    Poor,
    /// With heavy loss from only this one.
    LossyFrom(NodeId),
}

/// A loss probe.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Probe {
    /// Counts the sender's probes.
    pub counter: u32,
    /// The ring that the sender is on or has committed to.
    pub ring_seq: u64,
    /// The sender wants probes in return.
    pub asks: bool,
    /// It stays out of all rings because its links lose packets.
    pub withdrawn: bool,
    /// Its ring has most of the configured nodes.
    pub majority: bool,
    /// It receives the addressee's probes with little loss.
    pub recovered: bool,
    /// How it receives.
    pub reception: Reception,
    /// The only node that it does not hear steadily, or itself if it hears none so.
    pub weakest: Option<NodeId>,
}

impl Probe {
    /// The whole frame.
    pub fn encode(&self, from: NodeId) -> Vec<u8> {
        let mut out = hold_cancel(from, RingId::default());
        out.extend_from_slice(&MAGIC);
        let mut writer = Writer::new(&mut out, Order::NATIVE);
        writer.u32(self.counter);
        writer.u64(self.ring_seq);
        let flags = [self.asks, self.withdrawn, self.majority, self.recovered];
        writer.u8(flags.into_iter().rfold(0, |byte, flag| byte << 1 | u8::from(flag)));
        let (reception, node) = match self.reception {
            Reception::Unknown => (0, 0),
            Reception::Good => (1, 0),
            Reception::Poor => (2, 0),
            Reception::LossyFrom(node) => (3, node.0),
        };
        writer.u8(reception);
        writer.u32(node);
        writer.u32(self.weakest.map_or(0, |node| node.0));
        out
    }

    /// Reads a hold cancel frame; `None` if it is not a complete probe.
    pub fn decode(bytes: &[u8], order: Order) -> Option<Probe> {
        let mut reader = Reader::new(bytes.get(HOLD_CANCEL..)?.strip_prefix(&MAGIC)?, order);
        let (counter, ring_seq) = (reader.u32("counter").ok()?, reader.u64("ring_seq").ok()?);
        let flags = reader.u8("flags").ok()?;
        let [asks, withdrawn, majority, recovered] = [1, 2, 4, 8].map(|bit| flags & bit != 0);
        let reception = match (reader.u8("reception").ok()?, reader.u32("node").ok()?) {
            (1, _) => Reception::Good,
            (2, _) => Reception::Poor,
            (3, node) => Reception::LossyFrom(NodeId(node)),
            _ => Reception::Unknown,
        };
        let weakest = Some(NodeId(reader.u32("weakest").ok()?)).filter(|node| node.0 != 0);
        Some(Probe { counter, ring_seq, asks, withdrawn, majority, recovered, reception, weakest })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::frame::decode_hold_cancel;

    #[test]
    fn a_probe_cancels_no_hold_and_only_a_complete_one_decodes() {
        let receptions = [Reception::Unknown, Reception::Good, Reception::Poor, Reception::LossyFrom(NodeId(7))];
        for (at, reception) in receptions.into_iter().enumerate() {
            let [asks, withdrawn, majority, recovered] = [0, 1, 2, 3].map(|flag| flag == at);
            let weakest = asks.then_some(NodeId(9));
            let probe = Probe { counter: 5, ring_seq: 48, asks, withdrawn, majority, recovered, reception, weakest };
            let bytes = probe.encode(NodeId(1));
            assert_eq!(decode_hold_cancel(&bytes, Order::NATIVE), Ok(RingId { rep: NodeId(0), seq: 0 }));
            assert_eq!(Probe::decode(&bytes, Order::NATIVE), Some(probe));
            assert!((0..bytes.len()).all(|len| Probe::decode(&bytes[..len], Order::NATIVE).is_none()));
        }
    }
}
