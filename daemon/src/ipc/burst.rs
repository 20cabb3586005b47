//! Consecutive short multicasts of one client, which are decoded and delivered as a unit.
//!
//! Each message is a record: an opaque header, the payload and padding. A dialect whose events have this layout
//! delivers a whole burst with one copy.

use evensong_proto::ids::NodeId;
use evensong_shm::Body;

/// The size of a header, and the alignment of records.
pub const HEADER: u32 = 16;

/// The bytes that a message of `len` bytes takes in a burst.
pub const fn stride(len: u32) -> u32 {
    HEADER + len.next_multiple_of(HEADER)
}

/// The messages of a burst.
#[derive(Clone, Copy, Debug)]
pub struct Burst<'a> {
    /// The sender's node.
    pub node: NodeId,
    /// The sender of cpg messages; `None` for evs.
    pub pid: Option<u32>,
    /// The validated length of each message.
    pub lens: &'a [u32],
    /// Their records, whose headers are untrusted.
    pub records: Body<'a>,
}

/// The payloads in `records`.
#[inline]
pub fn payloads<'a>(lens: &'a [u32], mut records: Body<'a>) -> impl Iterator<Item = Body<'a>> {
    lens.iter().map(move |len| {
        let mut record = records.split_to(stride(*len));
        record.split_to(HEADER);
        record.split_to(*len)
    })
}
