//! The ring messages of votequorum (service 5). In this table, the number before each field is its offset from the
//! start of the service header.
//!
//! | function | size | fields |
//! |---|---|---|
//! | 0 nodeinfo | 32 | u32 each: 16 node, 20 votes, 24 expected votes, 28 flags; then an optional [`Report`] |
//! | 1 reconfigure | 32 | 16 node u32; 20 value u32; 24 kind u8: 1 expected votes, 2 votes, 3 cancel `wait_for_all` |
//! | 2 device | 280 | 16 u32: 1 registered, 0 unregistered; 20 name, 255 bytes |
//! | 3 device renamed | 528 | 16 old name, 255 bytes; 271 new name, 255 bytes |
//! | 4 extra info | 24 + n | 16 node u32; 20 length n u32; 24 n bytes. corosync 3.1 discards it with a warning. |
//!
//! Kind 4 of a reconfigure message is an extension of fast membership: see [`Message::EndWithholding`].
//!
//! A name ends with a NUL, and the bytes after it are undefined.

use evensong_proto::cursor::{DecodeError, Fault, Order, Reader, Writer};
use evensong_proto::ids::NodeId;
use evensong_proto::votequorum::EXTRA_INFO_MAX;

use super::report::Report;
use super::DEVICE_NAME_MAX;
use crate::wire::service::{begin, SERVICE_HEADER};

/// The service id.
pub const SERVICE: u32 = evensong_proto::Service::Votequorum as u32;
const NAME: usize = DEVICE_NAME_MAX + 1;
/// The size of a reconfigure message, and of a nodeinfo message without a report.
const SHORT: usize = SERVICE_HEADER + 16;
const DEVICE: usize = (SERVICE_HEADER + 4 + NAME).next_multiple_of(8);
const RENAMED: usize = (SERVICE_HEADER + 2 * NAME).next_multiple_of(8);
const _: () = assert!(SHORT == 32 && DEVICE == 280 && RENAMED == 528);

/// A message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// The state of a node or, with node id 0, the votes of the sender's quorum device.
    NodeInfo {
        /// The node, or 0.
        node: NodeId,
        /// Its votes.
        votes: u32,
        /// The votes that it expects in the whole cluster.
        expected: u32,
        /// Bits of `nodes::flag`.
        flags: u32,
        /// Evensong's extension. It is absent for a device, and in messages from corosync and evensong 0.1.0.
        report: Option<Report>,
    },
    /// Sets the expected votes on all members.
    Expect {
        /// The sender.
        node: NodeId,
        /// The new expected votes.
        votes: u32,
    },
    /// Sets the votes of a node.
    Votes {
        /// The node, or 0 for the quorum device.
        node: NodeId,
        /// Its votes.
        votes: u32,
    },
    /// Cancels `wait_for_all` on all members.
    CancelWait {
        /// The sender.
        node: NodeId,
    },
    /// The ring no longer withholds quorum for promises to absent nodes. As a message, that takes effect at the same
    /// point of the message order on all members.
    EndWithholding {
        /// The sender.
        node: NodeId,
        /// The low bits of the ring's sequence number.
        ring: u32,
    },
    /// A quorum device was registered or unregistered.
    Device {
        /// True for a registration.
        registered: bool,
        /// Its name.
        name: Vec<u8>,
    },
    /// The quorum device was renamed.
    Renamed {
        /// The old name.
        old: Vec<u8>,
        /// The new name.
        new: Vec<u8>,
    },
    /// The extra information of a node's device.
    ExtraInfo {
        /// The sender.
        node: NodeId,
        /// The information; empty if it was removed.
        info: Vec<u8>,
    },
}

impl Message {
    /// Appends the totempg group header and the encoded message to `out`.
    pub fn encode(&self, out: &mut Vec<u8>) {
        let change = |out: &mut Vec<u8>, kind: u8, node: NodeId, value: u32| {
            begin(out, SERVICE, 1, SHORT);
            let mut writer = Writer::new(out, Order::NATIVE);
            writer.u32(node.0);
            writer.u32(value);
            writer.u8(kind);
            writer.zeros(7);
        };
        match self {
            Message::NodeInfo { node, votes, expected, flags, report } => {
                begin(out, SERVICE, 0, SHORT + report.map_or(0, |report| report.size()));
                let mut writer = Writer::new(out, Order::NATIVE);
                [node.0, *votes, *expected, *flags].into_iter().for_each(|value| writer.u32(value));
                if let Some(report) = report {
                    report.encode(&mut writer);
                }
            }
            Message::Expect { node, votes } => change(out, 1, *node, *votes),
            Message::Votes { node, votes } => change(out, 2, *node, *votes),
            Message::CancelWait { node } => change(out, 3, *node, 0),
            Message::EndWithholding { node, ring } => change(out, 4, *node, *ring),
            Message::Device { registered, name } => {
                begin(out, SERVICE, 2, DEVICE);
                let mut writer = Writer::new(out, Order::NATIVE);
                writer.u32(u32::from(*registered));
                write_name(&mut writer, name);
                writer.zeros(DEVICE - SERVICE_HEADER - 4 - NAME);
            }
            Message::ExtraInfo { node, info } => {
                begin(out, SERVICE, 4, SERVICE_HEADER + 8 + info.len());
                let mut writer = Writer::new(out, Order::NATIVE);
                writer.u32(node.0);
                writer.u32(info.len() as u32);
                writer.bytes(info);
            }
            Message::Renamed { old, new } => {
                begin(out, SERVICE, 3, RENAMED);
                let mut writer = Writer::new(out, Order::NATIVE);
                write_name(&mut writer, old);
                write_name(&mut writer, new);
                writer.zeros(RENAMED - SERVICE_HEADER - 2 * NAME);
            }
        }
    }

    /// Decodes a message that starts at its service header; `None` for an unknown function or operation.
    pub fn decode(function: u32, bytes: &[u8], order: Order) -> Result<Option<Message>, DecodeError> {
        let mut reader = Reader::new(bytes, order);
        reader.skip(SERVICE_HEADER, "service header")?;
        let message = match function {
            0 => Message::NodeInfo {
                node: NodeId(reader.u32("node")?),
                votes: reader.u32("votes")?,
                expected: reader.u32("expected votes")?,
                flags: reader.u32("flags")?,
                report: Report::decode(&mut reader)?,
            },
            1 => {
                let node = NodeId(reader.u32("node")?);
                let votes = reader.u32("value")?;
                let kind = reader.u8("what")?;
                reader.skip(7, "padding")?;
                match kind {
                    1 => Message::Expect { node, votes },
                    2 => Message::Votes { node, votes },
                    3 => Message::CancelWait { node },
                    4 => Message::EndWithholding { node, ring: votes },
                    _ => return Ok(None),
                }
            }
            2 => {
                let operation = reader.u32("operation")?;
                let name = read_name(&mut reader)?;
                reader.skip(DEVICE - SERVICE_HEADER - 4 - NAME, "padding")?;
                match operation {
                    0 | 1 => Message::Device { registered: operation == 1, name },
                    _ => return Ok(None),
                }
            }
            3 => {
                let (old, new) = (read_name(&mut reader)?, read_name(&mut reader)?);
                reader.skip(RENAMED - SERVICE_HEADER - 2 * NAME, "padding")?;
                Message::Renamed { old, new }
            }
            4 => {
                let (node, too_long) = (NodeId(reader.u32("node")?), reader.error("length", Fault::Value));
                let len = Some(reader.u32("length")? as usize).filter(|len| *len <= EXTRA_INFO_MAX).ok_or(too_long)?;
                Message::ExtraInfo { node, info: reader.take(len, "extra info")?.to_vec() }
            }
            _ => return Ok(None),
        };
        Ok(Some(message))
    }
}

fn write_name(writer: &mut Writer<'_>, name: &[u8]) {
    let name = &name[..name.len().min(DEVICE_NAME_MAX)];
    writer.bytes(name);
    writer.zeros(NAME - name.len());
}

fn read_name(reader: &mut Reader<'_>) -> Result<Vec<u8>, DecodeError> {
    let unterminated = reader.error("name", Fault::Value);
    let bytes = reader.take(NAME, "name")?;
    let end = bytes.iter().position(|byte| *byte == 0).ok_or(unterminated)?;
    Ok(bytes[..end].to_vec())
}
