//! The headers at the start of every service message on the wire.
//!
//! The totempg group header comes first: a u16 count of names, a u16 length for each, and the names. Services use the
//! single name "a". The service header follows without alignment:
//!
//! | offset | width | field |
//! |---|---|---|
//! | 0 | 4 | the service in the high 16 bits, the function in the low 16 |
//! | 4 | 4 | padding |
//! | 8 | 4 | size of the message, this header included |
//! | 12 | 4 | padding |
//!
//! Padding may hold anything. corosync reads only the first field. Evensong also validates the size, but only for the
//! services in `KNOWN`, because some of corosync's other services never set it.

use evensong_proto::cursor::{DecodeError, Fault, Order, Reader, Writer};
use evensong_proto::ids::{GroupName, GROUP_NAME_MAX};
use evensong_proto::Service;

/// Group header of a service message from this machine.
pub const GROUP_HEADER: [u8; 5] = match Order::NATIVE {
    Order::Little => [1, 0, 1, 0, b'a'],
    Order::Big => [0, 1, 0, 1, b'a'],
};
/// Size of the service header.
pub const SERVICE_HEADER: usize = 16;
/// Size of a cpg group name: a u32 length, 4 bytes of padding, and 128 bytes for the name.
pub const NAME: usize = 8 + GROUP_NAME_MAX;
/// The services whose messages are rejected if their size field is invalid.
const KNOWN: [Service; 5] = [Service::Cmap, Service::Cfg, Service::Cpg, Service::Votequorum, Service::Evs];
/// The maximum number of names in a group header.
const NAMES_MAX: usize = 64;

/// A message for a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Incoming<'a> {
    /// Number of the service.
    pub service: u32,
    /// Number of the function.
    pub function: u32,
    /// The message from its service header on, with the length that the header states. If that length is invalid but
    /// tolerated, this is the rest of the input.
    pub bytes: &'a [u8],
    /// The offset of `bytes` in the decoded input.
    pub offset: usize,
    /// Byte order of the sender.
    pub order: Order,
}

/// Appends group header and service header of a message of `size` bytes.
pub fn begin(out: &mut Vec<u8>, service: u32, function: u32, size: usize) {
    let mut writer = Writer::new(out, Order::NATIVE);
    writer.bytes(&GROUP_HEADER);
    writer.u32(service << 16 | function);
    writer.u32(0);
    writer.count(size);
    writer.u32(0);
}

/// Reads the totempg group header and the service header. Returns `None` if the message is not addressed to the totempg
/// group "a".
pub fn decode(bytes: &[u8], order: Order) -> Result<Option<Incoming<'_>>, DecodeError> {
    let Some(mut reader) = message_for(b"a", bytes, order)? else { return Ok(None) };
    let offset = reader.position();
    let id = reader.u32("id")?;
    reader.skip(4, "padding")?;
    let at_size = reader.clone();
    let mut size = reader.u32("size")? as usize;
    reader.skip(4, "padding")?;
    let service = id >> 16;
    if size < SERVICE_HEADER || size > bytes.len() - offset {
        if KNOWN.iter().any(|known| *known as u32 == service) {
            return Err(at_size.error("size", Fault::Value));
        }
        size = bytes.len() - offset;
    }
    Ok(Some(Incoming { service, function: id & 0xffff, bytes: &bytes[offset..offset + size], offset, order }))
}

/// Reads the totempg group header. Returns a reader at the message that follows, or `None` if `name` is not among the
/// groups.
#[inline]
pub(crate) fn message_for<'a>(name: &[u8], bytes: &'a [u8], order: Order) -> Result<Option<Reader<'a>>, DecodeError> {
    let mut reader = Reader::new(bytes, order);
    if order == Order::NATIVE && name == b"a" && bytes.starts_with(&GROUP_HEADER) {
        reader.skip(GROUP_HEADER.len(), "group header")?;
        return Ok(Some(reader));
    }
    let names = usize::from(reader.u16("number of names")?);
    if names > NAMES_MAX {
        return Err(DecodeError { field: "number of names", offset: 0, fault: Fault::TooMany });
    }
    let mut lengths = [0; NAMES_MAX];
    for length in &mut lengths[..names] {
        *length = usize::from(reader.u16("length of a name")?);
    }
    let mut named = false;
    for length in &lengths[..names] {
        named |= reader.take(*length, "name")? == name;
    }
    Ok(named.then_some(reader))
}

/// Appends the name of a cpg group.
pub fn write_name(writer: &mut Writer<'_>, name: &GroupName) {
    writer.count(name.bytes().len());
    writer.u32(0);
    writer.bytes(name.bytes());
    writer.zeros(GROUP_NAME_MAX - name.bytes().len());
}

/// Reads the name of a cpg group.
pub fn read_name(reader: &mut Reader<'_>) -> Result<GroupName, DecodeError> {
    let bad = reader.error("group name", Fault::Value);
    let len = reader.u32("length of the group name")? as usize;
    reader.skip(4, "padding")?;
    let value = reader.take(GROUP_NAME_MAX, "group name")?;
    value.get(..len).and_then(GroupName::new).ok_or(bad)
}
