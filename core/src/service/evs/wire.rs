//! The ring message of the evs service, whose id is 20. corosync has no service with that id, and ignores the message.
//!
//! | offset | width | field |
//! |---|---|---|
//! | 0 | 16 | service header: 20 << 16 |
//! | 16 | 4 | version, 1 |
//! | 20 | 4 | number of groups |
//! | 24 | 4 | length of the data |
//! | 28 | 4 | zero |
//! | 32 | 32 each | groups |
//! | | | data |

use std::ops::Range;

use evensong_proto::cursor::{DecodeError, Fault, Order, Reader, Writer};
use evensong_proto::ids::EvsGroup;

use crate::wire::service::{begin, SERVICE_HEADER};

/// The service id.
pub const SERVICE: u32 = evensong_proto::Service::Evs as u32;
/// Function id of a multicast.
pub const MCAST: u32 = 0;
const VERSION: u32 = 1;
const FIXED: usize = SERVICE_HEADER + 16;
const GROUP: usize = 32;

/// The size of a message with this many groups, without its payload.
pub fn size(groups: usize) -> usize {
    FIXED + GROUP * groups
}

/// Appends the headers and groups of a message. The caller appends the `len` bytes of payload.
pub fn encode(groups: &[EvsGroup], len: u32, out: &mut Vec<u8>) {
    begin(out, SERVICE, MCAST, size(groups.len()) + len as usize);
    let mut writer = Writer::new(out, Order::NATIVE);
    writer.u32(VERSION);
    writer.count(groups.len());
    writer.u32(len);
    writer.u32(0);
    for group in groups {
        writer.bytes(&group.0);
    }
}

/// Decodes a message that starts at its service header. Returns the groups and the position of the payload, or `None`
/// for an unknown function or version.
#[allow(clippy::type_complexity)]
pub fn decode(function: u32, bytes: &[u8], order: Order) -> Result<Option<(Vec<EvsGroup>, Range<usize>)>, DecodeError> {
    let mut reader = Reader::new(bytes, order);
    reader.skip(SERVICE_HEADER, "service header")?;
    if function != MCAST || reader.u32("version")? != VERSION {
        return Ok(None);
    }
    let at_count = reader.clone();
    let count = reader.u32("number of groups")? as usize;
    let len = reader.u32("length")? as usize;
    reader.skip(4, "filler")?;
    if count > reader.left() / GROUP {
        return Err(at_count.error("number of groups", Fault::Short));
    }
    let mut groups = Vec::with_capacity(count);
    for key in reader.take(count * GROUP, "groups")?.chunks_exact(GROUP) {
        let mut group = EvsGroup([0; GROUP]);
        group.0.copy_from_slice(key);
        groups.push(group);
    }
    let start = reader.position();
    reader.skip(len, "data")?;
    Ok(Some((groups, start..start + len)))
}
