//! The messages of libcfg.

use std::net::IpAddr;

use evensong_proto::cfg::{Answer, Event, Request};
use evensong_proto::Status;

use super::{Action, Decoded, Fields, Malformed, Message, REQUEST_HEADER, STATUS};

const NODE_STATUS_VERSION: u32 = 1;
const LINKS_MAX: usize = 8;
const AF_INET: u32 = 2;
const AF_INET6: u32 = 10;

/// The ids of the requests.
mod request_id {
    pub const RING_STATUS: u32 = 0;
    pub const RING_REENABLE: u32 = 1;
    pub const KILL: u32 = 2;
    pub const TRY_SHUTDOWN: u32 = 3;
    pub const REPLY_SHUTDOWN: u32 = 4;
    pub const ADDRESSES: u32 = 5;
    pub const LOCAL_GET: u32 = 6;
    pub const RELOAD: u32 = 7;
    pub const REOPEN_LOGS: u32 = 8;
    pub const NODE_STATUS: u32 = 9;
    pub const TRACK_START: u32 = 10;
    pub const TRACK_STOP: u32 = 11;
}

/// The ids of the responses and events.
mod response_id {
    pub const RING_STATUS: u32 = 0;
    pub const RING_REENABLE: u32 = 1;
    pub const TRACK_START: u32 = 2;
    pub const TRACK_STOP: u32 = 3;
    pub const KILL: u32 = 8;
    pub const TRY_SHUTDOWN: u32 = 9;
    pub const SHUTDOWN_EVENT: u32 = 10;
    pub const ADDRESSES: u32 = 11;
    pub const LOCAL_GET: u32 = 12;
    pub const REPLY_SHUTDOWN: u32 = 13;
    pub const RELOAD: u32 = 14;
    pub const REOPEN_LOGS: u32 = 15;
    pub const NODE_STATUS: u32 = 16;
}

/// The sizes of the responses and events in bytes, without a variable part.
mod size {
    pub const RING_STATUS: usize = 10272;
    pub const SHUTDOWN_EVENT: usize = 32;
    pub const ADDRESSES: usize = 32;
    pub const LOCAL_GET: usize = 32;
    pub const NODE_STATUS: usize = 4200;
}

pub(super) fn decode(id: u32, fields: Fields<'_>) -> Result<Decoded<'_>, Malformed> {
    // The argument of this closure is the id of the response.
    let unsupported = |id| Ok(Action::Refuse(Status::NotSupported).answered(id, STATUS));
    // Each request id maps to the request, and to the id and size of its response.
    let (request, id, size) = match id {
        request_id::RING_STATUS => (Request::RingStatus, response_id::RING_STATUS, size::RING_STATUS),
        // `corosync_cfg_ring_reenable` of corosync 2.
        request_id::RING_REENABLE => return unsupported(response_id::RING_REENABLE),
        request_id::KILL => (
            Request::Kill { node: fields.node(16)?, reason: fields.text(26, 255)?.to_vec() },
            response_id::KILL,
            STATUS,
        ),
        request_id::TRY_SHUTDOWN => {
            (Request::TryShutdown { flags: fields.u32(16)? }, response_id::TRY_SHUTDOWN, STATUS)
        }
        request_id::REPLY_SHUTDOWN => {
            (Request::ReplyShutdown { yes: fields.u32(16)? != 0 }, response_id::REPLY_SHUTDOWN, STATUS)
        }
        request_id::ADDRESSES => {
            (Request::Addresses { node: fields.node(16)? }, response_id::ADDRESSES, size::ADDRESSES)
        }
        request_id::LOCAL_GET => (Request::LocalGet, response_id::LOCAL_GET, size::LOCAL_GET),
        request_id::RELOAD => (Request::Reload, response_id::RELOAD, STATUS),
        // corosync 2 uses this id for a different request, which can be recognized by having arguments.
        request_id::REOPEN_LOGS if fields.0.len() > REQUEST_HEADER as usize => return unsupported(response_id::RELOAD),
        request_id::REOPEN_LOGS => (Request::ReopenLogs, response_id::REOPEN_LOGS, STATUS),
        request_id::NODE_STATUS if fields.u32(24)? != NODE_STATUS_VERSION => {
            return unsupported(response_id::NODE_STATUS)
        }
        request_id::NODE_STATUS => {
            let node = fields.node(16)?;
            return Ok(Action::control(Request::NodeStatus { node }).answered_with(
                response_id::NODE_STATUS,
                size::NODE_STATUS,
                node.0.into(),
            ));
        }
        request_id::TRACK_START => (Request::TrackStart, response_id::TRACK_START, STATUS),
        request_id::TRACK_STOP => (Request::TrackStop, response_id::TRACK_STOP, STATUS),
        _ => return Ok(Action::unknown()),
    };
    Ok(Action::control(request).answered(id, size))
}

/// Encodes the fields of a response. `asked` is the id of the node whose status was requested.
pub(super) fn answer(out: &mut Message, answer: &Answer, asked: u32) {
    match answer {
        Answer::Node { node } => _ = out.u32(24, node.0),
        Answer::Links { links } => {
            for (index, link) in links.iter().take(LINKS_MAX).enumerate() {
                out.count(24, index + 1).text(32 + 128 * index, 128, link.name.as_bytes());
                out.text(2080 + 512 * index, 512, link.status.as_bytes());
            }
        }
        Answer::NodeStatus { reachable, versions, links } => {
            out.words(24, [NODE_STATUS_VERSION, asked]).bytes(32, &[u8::from(*reachable)]);
            out.bytes(35, &versions[..versions.len().min(3)]);
            for link in links.iter().filter(|link| usize::from(link.number.0) < LINKS_MAX) {
                let at = 40 + 520 * usize::from(link.number.0);
                out.bytes(at, &[link.enabled, link.connected, link.dynamic].map(u8::from)).u32(at + 4, link.mtu);
                out.text(at + 8, 256, link.source.as_bytes()).text(at + 264, 256, link.destination.as_bytes());
            }
        }
        Answer::Addresses { addresses } => {
            // The response can state only one address family, so addresses of the other family are left out.
            let is_v6 = addresses.first().is_some_and(IpAddr::is_ipv6);
            out.u32(24, if is_v6 { AF_INET6 } else { AF_INET });
            for (index, address) in addresses.iter().filter(|address| address.is_ipv6() == is_v6).enumerate() {
                let bits = match address {
                    IpAddr::V4(address) => u128::from(address.to_bits()) << 96,
                    IpAddr::V6(address) => address.to_bits(),
                };
                out.count(28, index + 1).bytes(32 + 16 * index, &bits.to_be_bytes());
            }
        }
    }
}

/// Encodes an event.
pub fn event(out: &mut Message, Event::ShutdownAsked { flags }: &Event) {
    out.start(response_id::SHUTDOWN_EVENT, size::SHUTDOWN_EVENT).u32(24, *flags);
}
