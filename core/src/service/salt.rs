//! The message in which a member contributes random bytes (its salt) to the [session keys](crate::knet::session) of a
//! ring: service 20, function 8. corosync and earlier evensong releases ignore it.
//!
//! | offset | width | field |
//! |---|---|---|
//! | 0 | 16 | service header |
//! | 16 | 12 | ring id |
//! | 28 | 32 | salt |
//!
//! A ring uses session keys only if every member sends this message. A change to the key derivation or the packet
//! format must use a new function id, so that incompatible nodes ignore each other's salt and use no session keys.
//! Functions 6 and 7 are reserved, because earlier releases send them.

use evensong_proto::cursor::{DecodeError, Order, Reader, Writer};
use evensong_proto::ids::RingId;

use super::capability::SERVICE;
use crate::output::Salt;
use crate::wire::frame::{read_ring, write_ring, RING_ID};
use crate::wire::service::{begin, SERVICE_HEADER};

/// The function id.
pub const FUNCTION: u32 = 8;

/// Appends group header and message.
pub fn encode(ring: RingId, salt: &Salt, out: &mut Vec<u8>) {
    begin(out, SERVICE, FUNCTION, SERVICE_HEADER + RING_ID + size_of::<Salt>());
    let mut writer = Writer::new(out, Order::NATIVE);
    write_ring(&mut writer, ring);
    writer.bytes(salt);
}

/// Decodes a message that starts at its service header.
pub fn decode(bytes: &[u8], order: Order) -> Result<(RingId, Salt), DecodeError> {
    let (mut reader, mut salt) = (Reader::new(bytes, order), Salt::default());
    reader.skip(SERVICE_HEADER, "service header")?;
    let ring = read_ring(&mut reader)?;
    salt.copy_from_slice(reader.take(size_of::<Salt>(), "salt")?);
    Ok((ring, salt))
}
