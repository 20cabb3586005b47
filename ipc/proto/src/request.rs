//! The requests that a client writes into its request ring buffer, and their decoding in the daemon.
//!
//! In names, "lent" and "loan" refer to a message in the client's zero-copy area: only its offset and length pass
//! through the ring buffer.
//!
//! A request is a record with a header and a body. The header's `kind` is the type of the request, and its high byte is
//! the service's number. For each kind, the table gives the header's fields `flags` and `a`, and the layout of the
//! body. A "name" is a group name of 132 bytes: length u32, then 128 bytes.
//!
//! | kind | flags | a | body |
//! |---|---|---|---|
//! | `CPG_JOIN` | | | pid u32, model flags u32, name |
//! | `CPG_LEAVE` | | | pid u32, 0 u32, name |
//! | `CPG_MCAST` | guarantee | | message |
//! | the same, zero-copy | guarantee, [`LENT`] | offset in the zero-copy area | nothing; `b` is the length |
//! | the same, offered | guarantee, [`LENT`], [`OFFERED`] | as above | as above |
//! | `CPG_PARTIAL_MCAST` | guarantee, part << 8 | total length | fragment of the message |
//! | `CPG_NOTE` | | | the addressee's node u32 and pid u32, note |
//! | `CPG_MEMBERSHIP` | | | name |
//! | `CPG_ITERATION_START` | | | iteration kind u32, 0 u32, name |
//! | `CPG_ITERATION_NEXT`, `CPG_ITERATION_END` | | | iteration u64 |
//! | `CPG_FINALIZE`, `CPG_LOCAL_GET`, `EVS_MEMBERSHIP`, `EVS_ADDRESSES` | | | nothing |
//! | `EVS_JOIN`, `EVS_LEAVE` | | | groups, 32 bytes each |
//! | `EVS_MCAST_JOINED` | guarantee | | message |
//! | `EVS_MCAST_GROUPS` | guarantee | number of groups | groups, then message |
//! | control services | | | see `control.rs` |
//!
//! Synchronous requests carry their non-zero sequence number in `b`. The daemon copies header and arguments out of the
//! shared memory before it decodes them. It does not decode the message that a request carries, so it need not copy
//! that first.

use super::control::{self, ControlRequest};
use super::fields::{self, EVS_GROUP_SIZE};
use super::layout::{RecordHeader, Service, MAX_ATOMIC};
use crate::cursor::{DecodeError, Fault, Order, Reader, Writer};
use crate::ids::{EvsGroup, GroupName, NodeId};
use crate::{fallible, Guarantee, IterationKind, Note, Part, Payload, Request, Status, NOTE_MAX};

/// Whether groups and a message of `len` bytes fit into one evs message.
pub fn evs_fits(groups: usize, len: usize) -> bool {
    groups.saturating_mul(EVS_GROUP_SIZE).saturating_add(len) <= EVS_BYTES_MAX as usize
}

/// Kinds of requests.
#[allow(missing_docs)]
pub mod kind {
    /// Only as a posted call: succeeds once the messages before it are taken, and fails if that takes too long.
    pub const BARRIER: u16 = 0xffff;
    pub const CPG_JOIN: u16 = 0x0201;
    pub const CPG_LEAVE: u16 = 0x0202;
    pub const CPG_MCAST: u16 = 0x0203;
    pub const CPG_PARTIAL_MCAST: u16 = 0x0204;
    pub const CPG_MEMBERSHIP: u16 = 0x0205;
    pub const CPG_LOCAL_GET: u16 = 0x0206;
    pub const CPG_ITERATION_START: u16 = 0x0207;
    pub const CPG_ITERATION_NEXT: u16 = 0x0208;
    pub const CPG_ITERATION_END: u16 = 0x0209;
    pub const CPG_FINALIZE: u16 = 0x020a;
    pub const CPG_NOTE: u16 = 0x020b;
    pub const EVS_JOIN: u16 = 0x1401;
    pub const EVS_LEAVE: u16 = 0x1402;
    pub const EVS_MCAST_JOINED: u16 = 0x1403;
    pub const EVS_MCAST_GROUPS: u16 = 0x1404;
    pub const EVS_MEMBERSHIP: u16 = 0x1405;
    pub const EVS_ADDRESSES: u16 = 0x1406;
}

/// The maximum number of groups in one `evs_join`; more yield `CS_ERR_TOO_MANY_GROUPS`.
pub const EVS_JOIN_GROUPS_MAX: usize = 50;
/// The maximum size of an evs message together with its groups (32 bytes each). It matches corosync's limit: a request
/// of 1 MiB, less a header of 48 bytes.
pub const EVS_BYTES_MAX: u32 = 1024 * 1024 - 48;
/// The maximum number of groups in one `evs_mcast_groups`. That many groups leave almost no space for a message.
pub const EVS_MCAST_GROUPS_MAX: usize = EVS_BYTES_MAX as usize / EVS_GROUP_SIZE;
/// The maximum size of any request's arguments, in bytes.
pub const ARGS_MAX: u32 = super::layout::MAX_BODY;

/// Flag of a `CPG_JOIN`: the group can do without this client, so one that stops reading is disconnected early instead
/// of blocking the senders. Only native clients can set it.
pub const JOIN_EXPENDABLE: u32 = 1 << 16;
/// Flag of a `CPG_JOIN`: the client also gets each transitional configuration as a `CPG_TOTEM_CONFCHG`. Only messages
/// between that event and the next regular configuration can follow a message that the client has missed. The initial
/// configuration is sent twice, first as a transitional one. Daemons up to 0.6.0 ignore the flag, and the client
/// recognizes them by that.
pub const JOIN_TRANSITIONAL: u32 = 1 << 17;
/// Flag of a `CPG_JOIN`: the client sends and receives notes. The daemon confirms that with an empty note from the
/// client itself, after the events of its join. Daemons up to 0.7.0 ignore the flag, and disconnect a client that sends
/// a note.
pub const JOIN_NOTES: u32 = 1 << 18;
/// The flags of a `CPG_JOIN` that only native clients can set.
pub const JOIN_NATIVE_FLAGS: u32 = JOIN_EXPENDABLE | JOIN_TRANSITIONAL | JOIN_NOTES;

/// Flag of a `CPG_MCAST` whose message is in the client's zero-copy area.
pub const LENT: u16 = 0x100;
/// With [`LENT`]: the client keeps the buffer. It waits until the daemon has copied the message, unless it withdraws
/// the offer first (see `ipc/shm/src/offer.rs`).
pub const OFFERED: u16 = 0x200;

/// Whether a request has both [`LENT`] and [`OFFERED`].
pub fn is_offered(header: &RecordHeader) -> bool {
    header.kind == kind::CPG_MCAST && header.flags & (LENT | OFFERED) == LENT | OFFERED
}

/// The offset and length of a request's message in the zero-copy area. Returns `None` unless the request is a zero-copy
/// cpg multicast.
pub fn lent(header: &RecordHeader) -> Result<Option<(u32, u32)>, BadRequest> {
    match (header.kind == kind::CPG_MCAST && header.flags & LENT != 0, header.len, header.b) {
        (false, ..) => Ok(None),
        (true, 1.., _) => Err(header_fault("inline length of a zero-copy message", Fault::Value)),
        (true, _, len) if len > MAX_ATOMIC => Err(BadRequest::MessageSize(len)),
        (true, _, len) => Ok(Some((header.a, len))),
    }
}

/// The error for a zero-copy request that points outside the zero-copy area.
pub fn outside_zero_copy_area() -> BadRequest {
    header_fault("offset of the zero-copy buffer", Fault::Value)
}

/// Why a request is refused. The client is at fault, and no state has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadRequest {
    /// No request has this kind.
    #[error("request of unknown type {0:#06x}")]
    Kind(u16),
    /// A field of the header or of the body is wrong.
    #[error("malformed request: {0}")]
    Field(DecodeError),
    /// The message is larger than the atomic limit.
    #[error("message of {0} bytes, above the limit of {MAX_ATOMIC} bytes")]
    MessageSize(u32),
}

impl From<DecodeError> for BadRequest {
    fn from(error: DecodeError) -> BadRequest {
        BadRequest::Field(error)
    }
}

/// The placeholder that errors report as the offset of a header field. Offsets count from the start of the body, so
/// such a field has no real offset.
const IN_HEADER: u32 = 0;

fn header_fault(field: &'static str, fault: Fault) -> BadRequest {
    BadRequest::Field(DecodeError { field, offset: IN_HEADER, fault })
}

/// The service that serves a kind.
pub fn service(kind: u16) -> Option<Service> {
    match kind {
        kind::CPG_JOIN..=kind::CPG_NOTE => Some(Service::Cpg),
        kind::EVS_JOIN..=kind::EVS_ADDRESSES => Some(Service::Evs),
        _ => control::service(kind),
    }
}

/// Whether a request of this kind is answered by a reply.
pub fn is_synchronous(kind: u16) -> bool {
    service(kind).is_some() && !is_message(kind) && kind != kind::CPG_NOTE
}

/// Whether a request of this kind is a message that its library reports as sent without a reply.
pub fn is_message(kind: u16) -> bool {
    matches!(kind, kind::CPG_MCAST | kind::EVS_MCAST_JOINED | kind::EVS_MCAST_GROUPS | crate::saf::PUBLISH)
}

/// Whether a call of this kind may be posted in the control page. It then need not wait behind queued messages.
pub fn is_postable(kind: u16) -> bool {
    matches!(kind, kind::CPG_JOIN | kind::CPG_LEAVE | kind::CPG_MEMBERSHIP..=kind::CPG_FINALIZE)
        || matches!(kind, kind::EVS_MEMBERSHIP | kind::EVS_ADDRESSES)
}

/// Whether a call that is too large to be posted should follow a `BARRIER`, which can fail without any effect.
pub fn needs_barrier(header: &RecordHeader) -> bool {
    match header.kind {
        kind::CPG_PARTIAL_MCAST => part(header.flags >> 8) == Some(Part::First),
        other => matches!(other, kind::EVS_JOIN | kind::EVS_LEAVE),
    }
}

/// Validates a request header, and returns the offset of the message in the body. The bytes before that offset are
/// arguments. Returns `None` for a request that is not a multicast; its whole body is arguments.
#[inline]
pub fn payload_offset(header: &RecordHeader) -> Result<Option<u32>, BadRequest> {
    let Some(service) = service(header.kind) else { return Err(BadRequest::Kind(header.kind)) };
    if is_synchronous(header.kind) && header.b == 0 {
        return Err(header_fault("request number", Fault::Value));
    }
    let offset = match header.kind {
        kind::CPG_MCAST | kind::CPG_PARTIAL_MCAST | kind::EVS_MCAST_JOINED => 0,
        kind::EVS_MCAST_GROUPS => {
            if header.a as usize > EVS_MCAST_GROUPS_MAX {
                return Err(header_fault("number of groups", Fault::TooMany));
            }
            if header.len > EVS_BYTES_MAX {
                return Err(header_fault("groups and message", Fault::TooMany));
            }
            header.a * EVS_GROUP_SIZE as u32
        }
        _ => {
            let limit = match service {
                Service::Evs | Service::Saf => ARGS_MAX,
                // The largest cpg arguments are 140 bytes: two words and a group name.
                Service::Cpg => 256,
                _ => control::ARGUMENTS_MAX,
            };
            return if header.len > limit { Err(header_fault("arguments", Fault::TooMany)) } else { Ok(None) };
        }
    };
    match header.len.checked_sub(offset) {
        None => Err(header_fault("groups", Fault::Short)),
        Some(len) if len > MAX_ATOMIC => Err(BadRequest::MessageSize(len)),
        Some(_) => Ok(Some(offset)),
    }
}

/// Decodes a request from its header and a copy of its arguments. `payload` locates the message, and is ignored for
/// requests without one.
pub fn decode(header: &RecordHeader, args: &[u8], payload: Payload) -> Result<Request, BadRequest> {
    let mut reader = Reader::new(args, Order::NATIVE);
    let request = match header.kind {
        kind::CPG_MCAST => Request::CpgMcast { guarantee: guarantee(header)?, payload },
        kind::EVS_MCAST_JOINED => Request::EvsMcastJoined { guarantee: guarantee(header)?, payload },
        kind::EVS_MCAST_GROUPS => decode_mcast_groups(header, &mut reader, payload)?,
        kind::CPG_PARTIAL_MCAST => decode_partial(header, payload)?,
        kind::CPG_JOIN => {
            let (pid, flags) = (reader.u32("pid")?, reader.u32("flags")?);
            Request::CpgJoin { pid, flags, group: Box::new(fields::read_name(&mut reader)?) }
        }
        kind::CPG_LEAVE => {
            let pid = reader.u32("pid")?;
            reader.skip(4, "filler")?;
            Request::CpgLeave { pid, group: Box::new(fields::read_name(&mut reader)?) }
        }
        kind::CPG_MEMBERSHIP => Request::CpgMembership { group: Box::new(fields::read_name(&mut reader)?) },
        kind::CPG_LOCAL_GET => Request::CpgLocalGet,
        kind::CPG_ITERATION_START => {
            let kind = iteration_kind(reader.u32("iteration kind")?)?;
            reader.skip(4, "filler")?;
            Request::CpgIterationStart { kind, group: Box::new(fields::read_name(&mut reader)?) }
        }
        kind::CPG_ITERATION_NEXT => Request::CpgIterationNext { iteration: reader.u64("iteration")? },
        kind::CPG_ITERATION_END => Request::CpgIterationEnd { iteration: reader.u64("iteration")? },
        kind::CPG_FINALIZE => Request::CpgFinalize,
        kind::CPG_NOTE => decode_note(&mut reader)?,
        kind::EVS_JOIN => Request::EvsJoin { groups: decode_groups(&mut reader, EVS_JOIN_GROUPS_MAX + 1)? },
        kind::EVS_LEAVE => Request::EvsLeave { groups: decode_groups(&mut reader, usize::MAX)? },
        kind::EVS_MEMBERSHIP => Request::EvsMembership,
        kind::EVS_ADDRESSES => Request::EvsAddresses,
        other if control::service(other).is_some() => {
            return Ok(Request::Control(Box::new(ControlRequest::decode(other, args)?)));
        }
        other => return Err(BadRequest::Kind(other)),
    };
    reader.finish("arguments")?;
    Ok(request)
}

fn guarantee(header: &RecordHeader) -> Result<Guarantee, BadRequest> {
    match header.flags & 0xff {
        0 => Ok(Guarantee::Unordered),
        1 => Ok(Guarantee::Fifo),
        2 => Ok(Guarantee::Agreed),
        3 => Ok(Guarantee::Safe),
        _ => Err(header_fault("guarantee", Fault::Value)),
    }
}

fn iteration_kind(value: u32) -> Result<IterationKind, BadRequest> {
    match value {
        1 => Ok(IterationKind::NameOnly),
        2 => Ok(IterationKind::OneGroup),
        3 => Ok(IterationKind::All),
        _ => Err(header_fault("iteration kind", Fault::Value)),
    }
}

/// Decodes a fragment's position in its message.
pub fn part(value: u16) -> Option<Part> {
    [Part::First, Part::Continued, Part::Last].into_iter().find(|part| *part as u16 == value)
}

fn decode_partial(header: &RecordHeader, payload: Payload) -> Result<Request, BadRequest> {
    let part = part(header.flags >> 8).ok_or(header_fault("part", Fault::Value))?;
    if payload.len() > header.a {
        return Err(header_fault("total length", Fault::Value));
    }
    Ok(Request::CpgPartialMcast { guarantee: guarantee(header)?, part, total: header.a, payload })
}

fn decode_note(reader: &mut Reader<'_>) -> Result<Request, BadRequest> {
    let node = NodeId(reader.u32("node")?);
    let pid = reader.u32("pid")?;
    if reader.left() > NOTE_MAX {
        return Err(reader.error("note", Fault::TooMany).into());
    }
    let data = reader.take(reader.left(), "note")?.to_vec();
    Ok(Request::CpgNote(Box::new(Note { node, pid, data })))
}

fn decode_mcast_groups(
    header: &RecordHeader,
    reader: &mut Reader<'_>,
    payload: Payload,
) -> Result<Request, BadRequest> {
    if header.a as usize > EVS_MCAST_GROUPS_MAX {
        return Err(header_fault("number of groups", Fault::TooMany));
    }
    let bytes = reader.take(header.a as usize * EVS_GROUP_SIZE, "groups")?;
    let groups = fields::read_groups(bytes, EVS_MCAST_GROUPS_MAX);
    Ok(Request::EvsMcastGroups { guarantee: guarantee(header)?, groups, payload })
}

/// Reads the remaining bytes as groups, and keeps the first `limit`. A limit of one more than the maximum is enough to
/// detect a join with too many groups.
fn decode_groups(reader: &mut Reader<'_>, limit: usize) -> Result<Vec<EvsGroup>, BadRequest> {
    let whole = reader.left() / EVS_GROUP_SIZE * EVS_GROUP_SIZE;
    Ok(fields::read_groups(reader.take(whole, "groups")?, limit))
}

fn body(write: impl FnOnce(&mut Writer<'_>)) -> Vec<u8> {
    let mut out = Vec::new();
    write(&mut Writer::new(&mut out, Order::NATIVE));
    out
}

/// Flags of a request that carries a message.
pub fn mcast_flags(guarantee: Guarantee) -> u16 {
    guarantee as u32 as u16
}

/// Flags of a fragment of a large message.
pub fn partial_flags(guarantee: Guarantee, part: Part) -> u16 {
    mcast_flags(guarantee) | u16::from(part as u8) << 8
}

/// Arguments of `CPG_JOIN`.
pub fn cpg_join(pid: u32, group: &GroupName, flags: u32) -> Vec<u8> {
    body(|writer| {
        writer.u32(pid);
        writer.u32(flags);
        fields::write_name(writer, group);
    })
}

/// Arguments of `CPG_LEAVE`.
pub fn cpg_leave(pid: u32, group: &GroupName) -> Vec<u8> {
    cpg_join(pid, group, 0)
}

/// Arguments of `CPG_NOTE`.
pub fn cpg_note(node: NodeId, pid: u32, data: &[u8]) -> Vec<u8> {
    body(|writer| {
        writer.u32(node.0);
        writer.u32(pid);
        writer.bytes(data);
    })
}

/// Arguments of `CPG_MEMBERSHIP`.
pub fn cpg_membership(group: &GroupName) -> Vec<u8> {
    body(|writer| fields::write_name(writer, group))
}

/// Arguments of `CPG_ITERATION_START`.
pub fn cpg_iteration_start(kind: IterationKind, group: &GroupName) -> Vec<u8> {
    // The layout is that of a join, with the iteration kind in place of the pid.
    cpg_join(kind as u32, group, 0)
}

/// Arguments of `CPG_ITERATION_NEXT` and `CPG_ITERATION_END`.
pub fn cpg_iteration(iteration: u64) -> Vec<u8> {
    body(|writer| writer.u64(iteration))
}

/// Arguments of `EVS_JOIN` and `EVS_LEAVE`, and those of `EVS_MCAST_GROUPS`.
pub fn evs_groups(groups: &[EvsGroup]) -> Vec<u8> {
    body(|writer| fields::write_groups(writer, groups))
}

/// As [`evs_groups`], but fails with [`Status::NoMemory`] if the arguments cannot be allocated.
pub fn try_evs_groups(groups: &[EvsGroup]) -> Result<Vec<u8>, Status> {
    fallible::encode(size_of_val(groups), |writer| fields::write_groups(writer, groups))
}
