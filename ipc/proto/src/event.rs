//! The cpg and evs events that the daemon writes into a client's event ring buffer.
//!
//! The columns are the fields of the [`RecordHeader`], and the record's body. In names, "lent" and "loan" refer to a
//! message in the client's zero-copy area: only its offset and length pass through the ring buffer.
//!
//! | kind | flags | a | b | body |
//! |---|---|---|---|---|
//! | `CPG_DELIVER` | | node | pid | message |
//! | the same, zero-copy | [`LENT`] | node | pid | offset u32 in the zero-copy area, length u32 |
//! | `LOAN_BACK` | | offset | length | empty; the daemon has copied the message, so the client may free the block |
//! | `CPG_PARTIAL_DELIVER` | part | node | pid | prefix (16 bytes: total length u32, zeros), fragment |
//! | `CPG_NOTE` | | node | pid | note |
//! | `CPG_CONFCHG` | | | | name; counts of members, left, joined u32 each; the lists (node, pid, reason) |
//! | `CPG_TOTEM_CONFCHG`, `EVS_CONFCHG` | | | | see below |
//! | `EVS_DELIVER` | | node | | message |
//!
//! The body of a ring's configuration change is: transitional u32, representative u32, ring sequence number u64, the
//! counts of members, left and joined (u32 each), 0 u32, and then the three lists of node ids.
//!
//! A cpg handle is in one group at a time, so deliveries do not repeat its name. The library takes the name from the
//! last configuration change that it dispatched.

use super::fields;
use super::layout::RecordHeader;
use crate::cursor::{DecodeError, Fault, Order, Reader, Writer};
use crate::ids::{NodeId, RingId, NODES_MAX};
use crate::{CpgConfchg, Note, Part, TotemConfchg};

/// Kinds of events.
#[allow(missing_docs)]
pub mod kind {
    pub const CPG_DELIVER: u16 = 0x0281;
    pub const CPG_PARTIAL_DELIVER: u16 = 0x0282;
    pub const CPG_CONFCHG: u16 = 0x0283;
    pub const CPG_TOTEM_CONFCHG: u16 = 0x0284;
    pub const LOAN_BACK: u16 = 0x0285;
    pub const CPG_NOTE: u16 = 0x0286;
    pub const EVS_DELIVER: u16 = 0x1481;
    pub const EVS_CONFCHG: u16 = 0x1482;
}

/// The maximum length of a member list (`CPG_MEMBERS_MAX`).
pub const CPG_MEMBERS_MAX: usize = 128;
/// Bytes before the fragment in the body of `CPG_PARTIAL_DELIVER`.
pub const PARTIAL_PREFIX: usize = 16;

/// Header of a `CPG_DELIVER` record.
pub fn cpg_deliver(node: NodeId, pid: u32, len: u32) -> RecordHeader {
    RecordHeader { len, kind: kind::CPG_DELIVER, flags: 0, a: node.0, b: pid }
}

/// Header of a `CPG_NOTE` record.
pub fn cpg_note(note: &Note) -> RecordHeader {
    RecordHeader { len: note.data.len() as u32, kind: kind::CPG_NOTE, flags: 0, a: note.node.0, b: note.pid }
}

/// Flag of a `CPG_DELIVER` whose message is the client's own, still in its zero-copy area.
pub const LENT: u16 = 0x100;

/// The body size of an event with the flag `LENT`. That body holds the message's offset and length.
pub const PLACE: usize = 8;

/// Whether the message of an event is in the client's zero-copy area.
pub fn is_lent(header: &RecordHeader) -> bool {
    header.kind == kind::CPG_DELIVER && header.flags & LENT != 0
}

/// Decodes the offset and length of a zero-copy message.
pub fn place([at0, at1, at2, at3, len0, len1, len2, len3]: [u8; PLACE]) -> (u32, u32) {
    (u32::from_ne_bytes([at0, at1, at2, at3]), u32::from_ne_bytes([len0, len1, len2, len3]))
}

/// Header and body of a `CPG_DELIVER` record that refers to the client's own message in its zero-copy area.
pub fn cpg_deliver_lent(node: NodeId, pid: u32, at: u32, len: u32) -> (RecordHeader, [u8; PLACE]) {
    let mut body = [0; PLACE];
    body[..4].copy_from_slice(&at.to_ne_bytes());
    body[4..].copy_from_slice(&len.to_ne_bytes());
    (RecordHeader { len: PLACE as u32, kind: kind::CPG_DELIVER, flags: LENT, a: node.0, b: pid }, body)
}

/// Header of a `LOAN_BACK` record, which returns a zero-copy block to the client.
pub fn loan_back(at: u32, len: u32) -> RecordHeader {
    RecordHeader { len: 0, kind: kind::LOAN_BACK, flags: 0, a: at, b: len }
}

/// Header of a `CPG_PARTIAL_DELIVER` record with a fragment of `len` bytes.
pub fn cpg_partial_deliver(node: NodeId, pid: u32, part: Part, len: u32) -> RecordHeader {
    let flags = u16::from(part as u8);
    RecordHeader { len: len + PARTIAL_PREFIX as u32, kind: kind::CPG_PARTIAL_DELIVER, flags, a: node.0, b: pid }
}

/// Header of an `EVS_DELIVER` record.
pub fn evs_deliver(node: NodeId, len: u32) -> RecordHeader {
    RecordHeader { len, kind: kind::EVS_DELIVER, flags: 0, a: node.0, b: 0 }
}

/// The bytes before the fragment of a partial delivery.
pub fn partial_prefix(total: u32) -> [u8; PARTIAL_PREFIX] {
    let mut out = [0; PARTIAL_PREFIX];
    out[..4].copy_from_slice(&total.to_ne_bytes());
    out
}

/// Decodes a partial delivery: the kind of fragment from the record's flags, and the total message length from its
/// body.
pub fn decode_partial(flags: u16, body: &[u8]) -> Result<(Part, u32), DecodeError> {
    let mut reader = Reader::new(body, Order::NATIVE);
    let part = super::request::part(flags).ok_or(reader.error("part", Fault::Value))?;
    let total = reader.u32("total length")?;
    reader.skip(PARTIAL_PREFIX - 4, "filler")?;
    Ok((part, total))
}

/// Appends the body of a `CPG_CONFCHG`.
pub fn encode_cpg_confchg(change: &CpgConfchg, out: &mut Vec<u8>) {
    let mut writer = Writer::new(out, Order::NATIVE);
    fields::write_name(&mut writer, &change.group);
    for list in [&change.members, &change.left, &change.joined] {
        writer.count(list.len());
    }
    for list in [&change.members, &change.left, &change.joined] {
        fields::write_members(&mut writer, list);
    }
}

/// Reads the body of a `CPG_CONFCHG`.
pub fn decode_cpg_confchg(body: &[u8]) -> Result<CpgConfchg, DecodeError> {
    let mut reader = Reader::new(body, Order::NATIVE);
    let group = fields::read_name(&mut reader)?;
    let members = fields::read_count(&mut reader, CPG_MEMBERS_MAX, "number of members")?;
    let left = fields::read_count(&mut reader, CPG_MEMBERS_MAX, "number of departed members")?;
    let joined = fields::read_count(&mut reader, CPG_MEMBERS_MAX, "number of joined members")?;
    let members = fields::read_members(&mut reader, members)?;
    let left = fields::read_members(&mut reader, left)?;
    let joined = fields::read_members(&mut reader, joined)?;
    reader.finish("configuration change")?;
    Ok(CpgConfchg { group, members, left, joined })
}

/// Appends the body of a `CPG_TOTEM_CONFCHG`.
pub fn encode_totem_confchg(change: &TotemConfchg, out: &mut Vec<u8>) {
    let mut writer = Writer::new(out, Order::NATIVE);
    writer.u32(u32::from(change.transitional));
    writer.u32(change.ring.rep.0);
    writer.u64(change.ring.seq);
    for list in [&change.members, &change.left, &change.joined] {
        writer.count(list.len());
    }
    writer.u32(0);
    for list in [&change.members, &change.left, &change.joined] {
        fields::write_nodes(&mut writer, list);
    }
}

/// Reads the body of a `CPG_TOTEM_CONFCHG`.
pub fn decode_totem_confchg(body: &[u8]) -> Result<TotemConfchg, DecodeError> {
    let mut reader = Reader::new(body, Order::NATIVE);
    let bad = reader.error("transitional", Fault::Value);
    let transitional = match reader.u32("transitional")? {
        0 => false,
        1 => true,
        _ => return Err(bad),
    };
    let ring = RingId { rep: NodeId(reader.u32("representative")?), seq: reader.u64("ring sequence number")? };
    let members = fields::read_count(&mut reader, NODES_MAX, "number of members")?;
    let left = fields::read_count(&mut reader, NODES_MAX, "number of departed members")?;
    let joined = fields::read_count(&mut reader, NODES_MAX, "number of joined members")?;
    reader.skip(4, "filler")?;
    let members = fields::read_nodes(&mut reader, members)?;
    let left = fields::read_nodes(&mut reader, left)?;
    let joined = fields::read_nodes(&mut reader, joined)?;
    reader.finish("configuration change")?;
    Ok(TotemConfchg { transitional, ring, members, left, joined })
}

/// Appends the body of an `EVS_CONFCHG`: the same as that of a `CPG_TOTEM_CONFCHG`.
pub fn encode_evs_confchg(change: &TotemConfchg, out: &mut Vec<u8>) {
    encode_totem_confchg(change, out);
}

/// Reads the body of an `EVS_CONFCHG`.
pub fn decode_evs_confchg(body: &[u8]) -> Result<TotemConfchg, DecodeError> {
    decode_totem_confchg(body)
}
