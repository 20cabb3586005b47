//! The messages of libcfg.

use std::net::IpAddr;

use evensong_proto::cfg::{Answer, Event, Request};
use evensong_proto::Status;

use super::{Action, Decoded, Fields, Malformed, Message, REQUEST_HEADER, STATUS};

const NODE_STATUS_VERSION: u32 = 1;
const LINKS_MAX: usize = 8;
const AF_INET: u32 = 2;
const AF_INET6: u32 = 10;

pub(super) fn decode(id: u32, fields: Fields<'_>) -> Result<Decoded<'_>, Malformed> {
    // The argument of this closure is the id of the response.
    let unsupported = |id| Ok(Action::Refuse(Status::NotSupported).answered(id, STATUS));
    // Each request id maps to the request, and to the id and size of its response.
    let (request, id, size) = match id {
        0 => (Request::RingStatus, 0, 10272),
        // `corosync_cfg_ring_reenable` of corosync 2.
        1 => return unsupported(1),
        2 => (Request::Kill { node: fields.node(16)?, reason: fields.text(26, 255)?.to_vec() }, 8, STATUS),
        3 => (Request::TryShutdown { flags: fields.u32(16)? }, 9, STATUS),
        4 => (Request::ReplyShutdown { yes: fields.u32(16)? != 0 }, 13, STATUS),
        5 => (Request::Addresses { node: fields.node(16)? }, 11, 32),
        6 => (Request::LocalGet, 12, 32),
        7 => (Request::Reload, 14, STATUS),
        // corosync 2 uses id 8 for a different request, which can be recognized by having arguments.
        8 if fields.0.len() > REQUEST_HEADER as usize => return unsupported(14),
        8 => (Request::ReopenLogs, 15, STATUS),
        9 if fields.u32(24)? != NODE_STATUS_VERSION => return unsupported(16),
        9 => {
            let node = fields.node(16)?;
            return Ok(Action::control(Request::NodeStatus { node }).answered_with(16, 4200, node.0.into()));
        }
        10 => (Request::TrackStart, 2, STATUS),
        11 => (Request::TrackStop, 3, STATUS),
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
    out.start(10, 32).u32(24, *flags);
}
