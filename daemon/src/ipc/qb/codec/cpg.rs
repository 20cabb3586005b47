//! The messages of libcpg. A group name is a length at offset 0 and 128 bytes at offset 8. A member has its node id at
//! offset 0, its pid at 8 and the reason at 16.

use evensong_proto::event::CPG_MEMBERS_MAX;
use evensong_proto::ids::{GroupName, NodeId, GROUP_NAME_MAX};
use evensong_proto::request::JOIN_NATIVE_FLAGS;
use evensong_proto::{
    request, CpgConfchg, CpgMember, Guarantee, IterationKind, Part, Payload, ReplyBody, Request, Status, TotemConfchg,
    MAX_ATOMIC,
};

use super::{Action, Decoded, Fields, Malformed, Message, STATUS};

/// The longest request without its payload.
pub const ARGUMENTS_MAX: usize = 168;
const NAME_SIZE: usize = 8 + GROUP_NAME_MAX;
const MCAST_PAYLOAD: u32 = 40;
const FRAGMENT_PAYLOAD: u32 = 56;

/// Offsets in a zero-copy buffer, which holds three things: an `int`, then the daemon's 64-bit key for the buffer, and
/// then a multicast request.
pub const BUFFER_KEY: u32 = align_of::<u64>() as u32;
const BUFFER_REQUEST: u32 = BUFFER_KEY + 8;
pub const BUFFER_PAYLOAD: u32 = BUFFER_REQUEST + MCAST_PAYLOAD;

/// The ids of the requests.
pub(super) mod request_id {
    pub const JOIN: u32 = 0;
    pub const LEAVE: u32 = 1;
    pub const MCAST: u32 = 2;
    pub const MEMBERSHIP: u32 = 3;
    pub const LOCAL_GET: u32 = 4;
    pub const ITERATION_START: u32 = 5;
    pub const ITERATION_NEXT: u32 = 6;
    pub const ITERATION_END: u32 = 7;
    pub const FINALIZE: u32 = 8;
    pub const MAP_BUFFER: u32 = 9;
    pub const UNMAP_BUFFER: u32 = 10;
    pub const SEND_BUFFER: u32 = 11;
    pub const FRAGMENT: u32 = 12;
}

/// The ids of the responses and events.
pub(super) mod response_id {
    pub const JOIN: u32 = 0;
    pub const LEAVE: u32 = 1;
    pub const MEMBERSHIP: u32 = 3;
    pub const CONFCHG_EVENT: u32 = 4;
    pub const DELIVER_EVENT: u32 = 5;
    pub const LOCAL_GET: u32 = 7;
    pub const ITERATION_START: u32 = 9;
    pub const ITERATION_NEXT: u32 = 10;
    pub const ITERATION_END: u32 = 11;
    pub const FINALIZE: u32 = 12;
    pub const TOTEM_CONFCHG_EVENT: u32 = 13;
    pub const MAP_BUFFER: u32 = 14;
    pub const UNMAP_BUFFER: u32 = 15;
    pub const SEND_BUFFER: u32 = 16;
    pub const FRAGMENT_EVENT: u32 = 17;
    pub const FRAGMENT: u32 = 18;
}

/// The sizes of the responses and events in bytes, without a variable part.
mod size {
    pub const MEMBERSHIP: usize = 32;
    pub const CONFCHG_EVENT: usize = 184;
    pub const DELIVER_EVENT: usize = 184;
    pub const LOCAL_GET: usize = 32;
    pub const ITERATION_START: usize = 32;
    pub const ITERATION_NEXT: usize = 168;
    pub const TOTEM_CONFCHG_EVENT: usize = 48;
    pub const FRAGMENT_EVENT: usize = 200;
}

/// Decodes a request of `len` bytes. `joined` is true if the client is a member of a group.
#[inline]
pub(super) fn decode(id: u32, fields: Fields<'_>, len: u32, joined: bool) -> Result<Decoded<'_>, Malformed> {
    let node = Action::node;
    Ok(match id {
        request_id::MCAST => (Action::Node { request: mcast(fields, len)?, payload_at: MCAST_PAYLOAD }, None),
        request_id::JOIN => {
            let (pid, flags) = (fields.u32(152)?, fields.u32(160)? & !JOIN_NATIVE_FLAGS);
            with_group(fields, |group| Request::CpgJoin { pid, group, flags })?.answered(response_id::JOIN, STATUS)
        }
        request_id::LEAVE => {
            let pid = fields.u32(152)?;
            with_group(fields, |group| Request::CpgLeave { pid, group })?.answered(response_id::LEAVE, STATUS)
        }
        request_id::MEMBERSHIP => with_group(fields, |group| Request::CpgMembership { group })?
            .answered(response_id::MEMBERSHIP, size::MEMBERSHIP),
        request_id::LOCAL_GET => node(Request::CpgLocalGet).answered(response_id::LOCAL_GET, size::LOCAL_GET),
        request_id::ITERATION_START => iteration(fields)?.answered(response_id::ITERATION_START, size::ITERATION_START),
        request_id::ITERATION_NEXT => node(Request::CpgIterationNext { iteration: fields.u64(16)? })
            .answered(response_id::ITERATION_NEXT, size::ITERATION_NEXT),
        request_id::ITERATION_END => {
            node(Request::CpgIterationEnd { iteration: fields.u64(16)? }).answered(response_id::ITERATION_END, STATUS)
        }
        request_id::FINALIZE => node(Request::CpgFinalize).answered(response_id::FINALIZE, STATUS),
        request_id::MAP_BUFFER => Action::MapBuffer { size: fields.size(16)? as u64, path: fields.text(24, 128)? }
            .answered(response_id::MAP_BUFFER, STATUS),
        request_id::UNMAP_BUFFER => {
            Action::UnmapBuffer { key: fields.u64(24)? }.answered(response_id::UNMAP_BUFFER, STATUS)
        }
        request_id::SEND_BUFFER if joined => {
            Action::SendBuffer { key: fields.u64(16)? }.answered(response_id::SEND_BUFFER, STATUS)
        }
        request_id::SEND_BUFFER => Action::Refuse(Status::NotExist).answered(response_id::SEND_BUFFER, STATUS),
        request_id::FRAGMENT => Action::Node { request: fragment(fields, len)?, payload_at: FRAGMENT_PAYLOAD }
            .answered(response_id::FRAGMENT, STATUS),
        _ => Action::unknown(),
    })
}

/// Decodes the message in a zero-copy buffer of `size` bytes. `head` is a copy of the start of that buffer.
pub fn decode_buffer(head: &[u8], size: u32) -> Result<Request, Status> {
    let fields = Fields(head.get(BUFFER_REQUEST as usize..).unwrap_or_default());
    if fields.u32(32).is_ok_and(|len| len > MAX_ATOMIC) {
        return Err(Status::TooBig);
    }
    mcast(fields, size.saturating_sub(BUFFER_REQUEST)).map_err(|_| Status::InvalidParam)
}

fn with_group(
    fields: Fields<'_>,
    request: impl FnOnce(Box<GroupName>) -> Request,
) -> Result<Action<'static>, Malformed> {
    let group = fields.bytes(24, GROUP_NAME_MAX)?.get(..fields.u32(16)? as usize).and_then(GroupName::new);
    Ok(group.map_or(Action::Refuse(Status::NameTooLong), |group| Action::node(request(Box::new(group)))))
}

fn iteration(fields: Fields<'_>) -> Result<Action<'static>, Malformed> {
    // The library leaves the group name uninitialized unless the iteration is over one group.
    let unnamed = Fields(&[0; ARGUMENTS_MAX]);
    let (kind, fields) = match fields.u32(152)? {
        1 => (IterationKind::NameOnly, unnamed),
        2 => (IterationKind::OneGroup, fields),
        3 => (IterationKind::All, unnamed),
        _ => return Ok(Action::Refuse(Status::InvalidParam)),
    };
    with_group(fields, |group| Request::CpgIterationStart { kind, group })
}

#[inline]
fn mcast(fields: Fields<'_>, size: u32) -> Result<Request, Malformed> {
    let payload = payload(MCAST_PAYLOAD, fields.u32(32)?, size)?;
    Ok(Request::CpgMcast { guarantee: Guarantee::from_c(fields.u32(24)?), payload })
}

fn fragment(fields: Fields<'_>, size: u32) -> Result<Request, Malformed> {
    let (total, payload) = (fields.u32(32)?, payload(FRAGMENT_PAYLOAD, fields.u32(40)?, size)?);
    let part = u16::try_from(fields.u32(48)?).ok().and_then(request::part).ok_or(Malformed::Field("fragment type"))?;
    if payload.len() > total {
        return Err(Malformed::Field("total length"));
    }
    Ok(Request::CpgPartialMcast { guarantee: Guarantee::from_c(fields.u32(24)?), part, total, payload })
}

/// Checks that a payload of `len` bytes at offset `at` fits into a request of `size` bytes and into `MAX_ATOMIC`.
fn payload(at: u32, len: u32, size: u32) -> Result<Payload, Malformed> {
    let valid = len <= MAX_ATOMIC && at + len <= size;
    valid.then_some(Payload::Caller { key: 0, len }).ok_or(Malformed::Field("message length"))
}

pub(super) fn answer(out: &mut Message, body: &ReplyBody) {
    match body {
        ReplyBody::CpgMembership(list) => {
            out.count(24, capped(list).len()).words(size::MEMBERSHIP, members(capped(list)))
        }
        ReplyBody::NodeId(node) => out.u32(24, node.0),
        ReplyBody::Iteration(iteration) => out.u64(24, *iteration),
        ReplyBody::IterationItem { group, node, pid } => name(out, group).words(160, [node.0, *pid]),
        _ => out,
    };
}

/// Cuts a list to the size of the library's array. The library copies lists to its stack without checking their length.
fn capped<T>(list: &[T]) -> &[T] {
    &list[..list.len().min(CPG_MEMBERS_MAX)]
}

fn members(list: &[CpgMember]) -> impl Iterator<Item = u32> + '_ {
    list.iter().flat_map(|member| [member.node.0, 0, member.pid, 0, member.reason, 0])
}

fn name<'a>(out: &'a mut Message, group: &GroupName) -> &'a mut Message {
    out.count(24, group.bytes().len()).bytes(32, group.bytes())
}

/// Encodes a change of the group. The counts are in the order members, joined, left, but the lists are in the order
/// members, left, joined.
pub fn confchg(out: &mut Message, change: &CpgConfchg) {
    let lists @ [all, left, joined] = [&change.members, &change.left, &change.joined].map(|list| capped(list));
    name(out.start(response_id::CONFCHG_EVENT, size::CONFCHG_EVENT), &change.group)
        .count(160, all.len())
        .count(168, joined.len())
        .count(176, left.len());
    out.words(size::CONFCHG_EVENT, lists.into_iter().flat_map(members));
}

/// Encodes a membership change of the Totem ring.
pub fn totem_confchg(out: &mut Message, change: &TotemConfchg) {
    let nodes = capped(&change.members);
    out.start(response_id::TOTEM_CONFCHG_EVENT, size::TOTEM_CONFCHG_EVENT + 4 * nodes.len())
        .ring(24, change.ring)
        .count(40, nodes.len())
        .nodes(44, nodes);
}

/// The encoded group name that every delivery repeats.
#[derive(Clone, Copy, Debug)]
pub struct Group([u8; NAME_SIZE]);

impl Default for Group {
    fn default() -> Group {
        Group([0; NAME_SIZE])
    }
}

impl Group {
    /// If the encoded event is a configuration change, stores its group name for the following deliveries.
    #[inline]
    pub fn follow(&mut self, event: &[u8]) {
        if let (Ok(response_id::CONFCHG_EVENT), Ok(name)) = (Fields(event).u32(0), Fields(event).bytes(24, NAME_SIZE)) {
            self.0.copy_from_slice(name);
        }
    }

    /// Encodes what precedes a message of `len` bytes.
    #[inline]
    pub fn deliver(&self, out: &mut Message, (node, pid): (NodeId, u32), len: u32) {
        out.start(response_id::DELIVER_EVENT, size::DELIVER_EVENT)
            .followed_by(len)
            .bytes(24, &self.0)
            .u32(160, len)
            .u32(168, node.0)
            .u32(176, pid);
    }

    /// Encodes what precedes a fragment of `len` bytes.
    pub fn deliver_fragment(&self, out: &mut Message, (node, pid): (NodeId, u32), part: Part, total: u32, len: u32) {
        out.start(response_id::FRAGMENT_EVENT, size::FRAGMENT_EVENT)
            .followed_by(len)
            .bytes(24, &self.0)
            .u32(160, total)
            .u32(168, len);
        out.u32(176, node.0).u32(184, pid).u32(192, part as u32);
    }
}
