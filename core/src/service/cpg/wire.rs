//! The ring messages of the cpg service (service 2). Offsets (`@`) count from the start of the service header.
//!
//! | function | size | layout |
//! |---|---|---|
//! | 0 procjoin, 1 procleave | 168 | name @16, pid u32 @152, reason u32 @160 |
//! | 2 joinlist | 24 + 144 n | error u32 @16, then entries: pid u32, padding, name |
//! | 3 mcast | 184 + n | name @16, n u32 @152, pid u32 @160, source @168, data @184 |
//! | 4 old downlist | 1560 | count u32 @16, nodes u32 × 384 @24; obsolete, and ignored |
//! | 5 downlist | 1568 | old member count u32 @16, count u32 @24, nodes that left u32 × 384 @32 |
//! | 6 partial mcast | 200 + n | name @16; u32 each: total @152, n @160, pid @168, part @176; source @184, data @200 |
//!
//! The source field holds a node id (u32), padding and a connection (u64). Receivers ignore it, and take the sender
//! from the frame.

use std::ops::Range;

use evensong_proto::cursor::{DecodeError, Fault, Order, Reader, Writer};
use evensong_proto::ids::{GroupName, NodeId, GROUP_NAME_MAX, NODES_MAX};
use evensong_proto::Part;

use crate::service::Membership;
use crate::wire::frame::{read_nodes, write_nodes};
use crate::wire::service::{begin, message_for, read_name, write_name, GROUP_HEADER, NAME, SERVICE_HEADER};

/// The service id.
pub const SERVICE: u32 = evensong_proto::Service::Cpg as u32;
const PROCJOIN: u32 = 0;
const PROCLEAVE: u32 = 1;
const JOINLIST: u32 = 2;
/// The function id of a mcast, which carries a complete, unfragmented client message.
pub const MCAST: u32 = 3;
const OLD_DOWNLIST: u32 = 4;
const DOWNLIST: u32 = 5;
const PARTIAL: u32 = 6;

/// Size of a procjoin or procleave.
pub const MEMBERSHIP_SIZE: usize = 168;
/// Size of a mcast without its data.
pub const MCAST_SIZE: usize = 184;
/// The number of leading bytes of a mcast that [`decode_mcast_head`] needs.
pub const MCAST_HEAD: usize = GROUP_HEADER.len() + MCAST_SIZE;
/// Size of a partial mcast without its data.
pub const PARTIAL_SIZE: usize = 200;
const _: () = assert!(SERVICE_HEADER + NAME + 2 * 8 == MEMBERSHIP_SIZE);
const _: () = assert!(MEMBERSHIP_SIZE + 16 == MCAST_SIZE && MCAST_SIZE + 2 * 8 == PARTIAL_SIZE);

/// Size of a joinlist without entries.
pub const JOINLIST_SIZE: usize = 24;
/// Size of an entry of a joinlist.
pub const JOINLIST_ENTRY: usize = 8 + NAME;
/// Size of a downlist.
pub const DOWNLIST_SIZE: usize = 1568;
const _: () = assert!(JOINLIST_ENTRY == 144 && SERVICE_HEADER + 2 * 8 + 4 * NODES_MAX == DOWNLIST_SIZE);

/// A decoded message; `data` is a range of the bytes that were decoded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Exec {
    /// A process joins.
    Join(Membership),
    /// A process leaves.
    Leave(Membership),
    /// A message.
    Mcast {
        /// Its group.
        group: GroupName,
        /// Sending process.
        pid: u32,
        /// The position of the payload.
        data: Range<usize>,
    },
    /// A fragment of a large message.
    Partial {
        /// Its group.
        group: GroupName,
        /// Sending process.
        pid: u32,
        /// The fragment's position in its message: first, middle or last.
        part: Part,
        /// Length of the whole message.
        total: u32,
        /// The position of the payload.
        data: Range<usize>,
    },
    /// Processes of the sender's node, each with its pid and group. A node splits a long list into several messages, so
    /// its complete list is the union of the joinlists that it sends in one synchronization.
    Joinlist(Vec<(u32, GroupName)>),
    /// The sender's view of the membership change.
    Downlist(Downlist),
}

/// One node's view of a membership change. It is only informational, because each receiver uses its own view.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Downlist {
    /// The number of members before the change.
    pub old_members: u32,
    /// Nodes that left, at most [`NODES_MAX`].
    pub left: Vec<NodeId>,
}

/// Writes a 32-bit integer, padded to 8 bytes.
fn slot(writer: &mut Writer<'_>, value: u32) {
    writer.u32(value);
    writer.u32(0);
}

fn read_slot(reader: &mut Reader<'_>, field: &'static str) -> Result<u32, DecodeError> {
    let value = reader.u32(field)?;
    reader.skip(4, "padding")?;
    Ok(value)
}

fn source(writer: &mut Writer<'_>, node: NodeId) {
    slot(writer, node.0);
    writer.u64(0);
}

/// Appends a procjoin or, with `leaves`, a procleave.
pub fn encode_membership(membership: &Membership, leaves: bool, out: &mut Vec<u8>) {
    begin(out, SERVICE, if leaves { PROCLEAVE } else { PROCJOIN }, MEMBERSHIP_SIZE);
    let mut writer = Writer::new(out, Order::NATIVE);
    write_name(&mut writer, &membership.group);
    slot(&mut writer, membership.pid);
    slot(&mut writer, membership.reason);
}

/// Appends the headers of a mcast. The caller appends the `len` bytes of payload.
pub fn encode_mcast(node: NodeId, group: &GroupName, pid: u32, len: u32, out: &mut Vec<u8>) {
    begin(out, SERVICE, MCAST, MCAST_SIZE + len as usize);
    let mut writer = Writer::new(out, Order::NATIVE);
    write_name(&mut writer, group);
    slot(&mut writer, len);
    slot(&mut writer, pid);
    source(&mut writer, node);
}

/// The header fields of a partial mcast, which carries one fragment of a large message.
#[derive(Clone, Copy, Debug)]
pub struct Piece {
    /// Sending process.
    pub pid: u32,
    /// The fragment's position in its message: first, middle or last.
    pub part: Part,
    /// Length of the whole message.
    pub total: u32,
    /// Length of this fragment.
    pub len: u32,
}

/// Appends the headers of a partial mcast. The caller appends the payload.
pub fn encode_partial(node: NodeId, group: &GroupName, piece: Piece, out: &mut Vec<u8>) {
    begin(out, SERVICE, PARTIAL, PARTIAL_SIZE + piece.len as usize);
    let mut writer = Writer::new(out, Order::NATIVE);
    write_name(&mut writer, group);
    slot(&mut writer, piece.total);
    slot(&mut writer, piece.len);
    slot(&mut writer, piece.pid);
    slot(&mut writer, piece.part as u32);
    source(&mut writer, node);
}

/// Appends a joinlist.
pub fn encode_joinlist(processes: &[(u32, GroupName)], out: &mut Vec<u8>) {
    begin(out, SERVICE, JOINLIST, JOINLIST_SIZE + JOINLIST_ENTRY * processes.len());
    let mut writer = Writer::new(out, Order::NATIVE);
    slot(&mut writer, 0);
    for (pid, group) in processes {
        slot(&mut writer, *pid);
        write_name(&mut writer, group);
    }
}

/// Appends a downlist.
pub fn encode_downlist(downlist: &Downlist, out: &mut Vec<u8>) {
    assert!(downlist.left.len() <= NODES_MAX, "a downlist must have at most NODES_MAX nodes");
    begin(out, SERVICE, DOWNLIST, DOWNLIST_SIZE);
    let mut writer = Writer::new(out, Order::NATIVE);
    slot(&mut writer, downlist.old_members);
    writer.count(downlist.left.len());
    writer.u32(0);
    write_nodes(&mut writer, &downlist.left);
    writer.zeros(4 * (NODES_MAX - downlist.left.len()));
}

/// Decodes a message that starts at its service header; `None` for an unknown or obsolete function.
pub fn decode(function: u32, bytes: &[u8], order: Order) -> Result<Option<Exec>, DecodeError> {
    let mut reader = Reader::new(bytes, order);
    reader.skip(SERVICE_HEADER, "service header")?;
    let exec = match function {
        PROCJOIN | PROCLEAVE => {
            let group = read_name(&mut reader)?;
            let pid = read_slot(&mut reader, "pid")?;
            let membership = Membership { group, pid, reason: read_slot(&mut reader, "reason")? };
            if function == PROCJOIN {
                Exec::Join(membership)
            } else {
                Exec::Leave(membership)
            }
        }
        MCAST => {
            let group = read_name(&mut reader)?;
            let len = read_slot(&mut reader, "length")?;
            let pid = read_slot(&mut reader, "pid")?;
            reader.skip(16, "source")?;
            Exec::Mcast { group, pid, data: data(&mut reader, len)? }
        }
        PARTIAL => {
            let group = read_name(&mut reader)?;
            let total = read_slot(&mut reader, "total length")?;
            let len = read_slot(&mut reader, "length")?;
            let pid = read_slot(&mut reader, "pid")?;
            let bad = reader.error("part", Fault::Value);
            let number = read_slot(&mut reader, "part")?;
            let parts = [Part::First, Part::Continued, Part::Last];
            let part = parts.into_iter().find(|part| *part as u32 == number).ok_or(bad)?;
            reader.skip(16, "source")?;
            Exec::Partial { group, pid, part, total, data: data(&mut reader, len)? }
        }
        JOINLIST => Exec::Joinlist(joinlist(&mut reader)?),
        OLD_DOWNLIST => {
            nodes(&mut reader)?;
            return Ok(None);
        }
        DOWNLIST => {
            let old_members = read_slot(&mut reader, "old member count")?;
            Exec::Downlist(Downlist { old_members, left: nodes(&mut reader)? })
        }
        _ => return Ok(None),
    };
    Ok(Some(exec))
}

/// Decodes a mcast of `total` bytes from its first bytes, which start with the header that names the Totem process
/// group "a". Returns the name of the cpg group, the sending process and the position of the payload. For any other or
/// invalid message it returns `None`, and the caller must decode the complete message.
#[inline]
pub fn decode_mcast_head(head: &[u8], total: usize, order: Order) -> Option<(&[u8], u32, Range<usize>)> {
    let mut reader = message_for(b"a", head, order).ok()??;
    let start = reader.position();
    let is_mcast = reader.u32("id").ok()? == SERVICE << 16 | MCAST;
    reader.skip(4, "padding").ok()?;
    let end = start.checked_add(reader.u32("size").ok()? as usize)?;
    reader.skip(4, "padding").ok()?;
    let name = read_slot(&mut reader, "length of the group name").ok()? as usize;
    let group = reader.take(GROUP_NAME_MAX, "group name").ok()?.get(..name)?;
    let len = read_slot(&mut reader, "length").ok()? as usize;
    let pid = read_slot(&mut reader, "pid").ok()?;
    reader.skip(16, "source").ok()?;
    let data = reader.position()..reader.position().checked_add(len)?;
    (is_mcast && data.end <= end && end <= total).then_some((group, pid, data))
}

fn joinlist(reader: &mut Reader<'_>) -> Result<Vec<(u32, GroupName)>, DecodeError> {
    reader.skip(JOINLIST_SIZE - SERVICE_HEADER, "error")?;
    if !reader.left().is_multiple_of(JOINLIST_ENTRY) {
        return Err(reader.error("entries", Fault::Short));
    }
    let count = reader.left() / JOINLIST_ENTRY;
    let mut processes = Vec::with_capacity(count);
    for _ in 0..count {
        let pid = read_slot(reader, "pid")?;
        processes.push((pid, read_name(reader)?));
    }
    Ok(processes)
}

/// Reads the nodes of a downlist. The array always has [`NODES_MAX`] entries, used or not.
fn nodes(reader: &mut Reader<'_>) -> Result<Vec<NodeId>, DecodeError> {
    let at_count = reader.clone();
    let count = read_slot(reader, "number of nodes")? as usize;
    if count > NODES_MAX {
        return Err(at_count.error("number of nodes", Fault::TooMany));
    }
    let mut list = reader.clone();
    reader.skip(4 * NODES_MAX, "nodes")?;
    read_nodes(&mut list, count, "nodes")
}

fn data(reader: &mut Reader<'_>, len: u32) -> Result<Range<usize>, DecodeError> {
    let start = reader.position();
    reader.skip(len as usize, "data")?;
    Ok(start..start + len as usize)
}
