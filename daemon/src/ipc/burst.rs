//! Consecutive short multicasts of one client, which are decoded and delivered as a unit.
//!
//! Each message is a record: an opaque header, the payload and padding. If a recipient's IPC protocol uses the same
//! layout for events, that recipient gets a whole burst with one copy.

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
    /// The sender's process id for cpg messages; `None` for evs messages.
    pub pid: Option<u32>,
    /// The validated length of each message.
    pub lens: &'a [u32],
    /// The messages' records, whose headers are untrusted.
    pub records: Body<'a>,
}

/// The payloads of the request or burst that the node has just executed. Its delivery outputs refer to these bytes.
#[derive(Clone, Copy, Debug)]
pub struct Submitted<'a> {
    /// The payload of a request, or the records of a burst.
    pub body: Body<'a>,
    /// The lengths of a burst's messages.
    pub lens: &'a [u32],
}

impl Default for Submitted<'_> {
    fn default() -> Self {
        Submitted { body: Body::of_slice(&[]), lens: &[] }
    }
}

/// Removes the first record from `records`, and returns its payload of `len` bytes.
#[inline]
pub fn next_payload<'a>(records: &mut Body<'a>, len: u32) -> Body<'a> {
    let mut record = records.split_to(stride(len));
    record.split_to(HEADER);
    record.split_to(len)
}
