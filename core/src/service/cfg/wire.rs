//! The ring messages of the cfg service (service 1). Offsets count from the start of the service header.
//!
//! | function | size | message | fields |
//! |---|---|---|---|
//! | 1 | 288 | kill a node | node u32 at 16; reason at 24: length u16, padding, 256 bytes |
//! | 2 | 16 | the sender shuts down | |
//! | 3 | 32 | reload the configuration | sender u32 at 16; the sender's id for the request u64 at 24 |
//! | 4 | 24 | key rotation | phase u32 at 16: 1 activate the new key, 2 drop the old key |
//!
//! The length of a reason includes its final NUL. Function 0 is obsolete, and no node sends it.

use evensong_proto::cursor::{DecodeError, Order, Reader, Writer};
use evensong_proto::ids::NodeId;

use crate::wire::service::{begin, SERVICE_HEADER};

/// The service id.
pub const SERVICE: u32 = evensong_proto::Service::Cfg as u32;
/// The maximum length of a kill reason, without its NUL.
pub const REASON_MAX: usize = 255;
const REASON: usize = REASON_MAX + 1;
const KILL_SIZE: usize = SERVICE_HEADER + 8 + 8 + REASON;
const RELOAD_SIZE: usize = SERVICE_HEADER + 8 + 8;
const KEYS_SIZE: usize = SERVICE_HEADER + 8;
const _: () = assert!(KILL_SIZE == 288 && RELOAD_SIZE == 32 && KEYS_SIZE == 24);

/// A cfg message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CfgExec {
    /// Orders a node's daemon to exit.
    Kill {
        /// The node to kill.
        node: NodeId,
        /// The reason, which that node logs.
        reason: Vec<u8>,
    },
    /// The sender is shutting down.
    Shutdown,
    /// All nodes reload their configuration.
    Reload {
        /// The node whose client requested the reload.
        node: NodeId,
        /// That node's id for the request, by which it finds the waiting client.
        ticket: u64,
    },
    /// The sender has reached the next phase of a key rotation (corosync's `crypto_reconfig`).
    Keys {
        /// 1: the sender has loaded the new key, which may be activated. 2: it has activated the new key, and the old
        /// one may be dropped.
        phase: u32,
    },
}

impl CfgExec {
    /// Appends the totempg group header and the message.
    pub fn encode(&self, out: &mut Vec<u8>) {
        let (function, size) = match self {
            CfgExec::Kill { .. } => (1, KILL_SIZE),
            CfgExec::Shutdown => (2, SERVICE_HEADER),
            CfgExec::Reload { .. } => (3, RELOAD_SIZE),
            CfgExec::Keys { .. } => (4, KEYS_SIZE),
        };
        begin(out, SERVICE, function, size);
        let mut writer = Writer::new(out, Order::NATIVE);
        match self {
            CfgExec::Kill { node, reason } => {
                let reason = &reason[..reason.len().min(REASON_MAX)];
                writer.u32(node.0);
                writer.u32(0);
                writer.u16(reason.len() as u16 + 1);
                writer.zeros(6);
                writer.bytes(reason);
                writer.zeros(REASON - reason.len());
            }
            CfgExec::Shutdown => {}
            CfgExec::Reload { node, ticket } => {
                writer.u32(node.0);
                writer.u32(0);
                writer.u64(*ticket);
            }
            CfgExec::Keys { phase } => {
                writer.u32(*phase);
                writer.u32(0);
            }
        }
    }

    /// Decodes a message that starts at its service header; `None` for unknown functions.
    pub fn decode(function: u32, bytes: &[u8], order: Order) -> Result<Option<CfgExec>, DecodeError> {
        let mut reader = Reader::new(bytes, order);
        reader.skip(SERVICE_HEADER, "service header")?;
        Ok(Some(match function {
            1 => {
                let node = NodeId(reader.u32("nodeid")?);
                reader.skip(4 + 8, "length of the reason")?;
                // Like corosync, ignore the length field and read up to the NUL.
                let value = reader.take(REASON, "reason")?;
                let reason = value.split(|byte| *byte == 0).next().unwrap_or_default().to_vec();
                CfgExec::Kill { node, reason }
            }
            2 => CfgExec::Shutdown,
            3 => {
                let node = NodeId(reader.u32("source")?);
                reader.skip(4, "padding")?;
                CfgExec::Reload { node, ticket: reader.u64("source")? }
            }
            4 => {
                let phase = reader.u32("phase")?;
                reader.skip(4, "padding")?;
                CfgExec::Keys { phase }
            }
            _ => return Ok(None),
        }))
    }
}
