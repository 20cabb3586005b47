//! What is known of nodes, votes and the device, as `corosync/votequorum.h` of corosync 1 has it.

use std::ffi::{c_char, c_int, c_uint};

use evensong_proto::votequorum::Info;

/// Room for the name of a quorum device, its final NUL included.
pub const VOTEQUORUM_MAX_QDISK_NAME_LEN: usize = 255;

/// The node has something to lose when it is joined by others; never set any more.
pub const VOTEQUORUM_INFO_FLAG_HASSTATE: c_int = 1;
/// There are nodes that may not take part; never set any more.
pub const VOTEQUORUM_INFO_FLAG_DISALLOWED: c_int = 2;
/// One of two nodes is enough.
pub const VOTEQUORUM_INFO_FLAG_TWONODE: c_int = 4;
/// This partition has quorum.
pub const VOTEQUORUM_INFO_FLAG_QUORATE: c_int = 8;

/// Stands for the local node.
pub const VOTEQUORUM_NODEID_US: c_int = 0;
/// Stood for the quorum device.
pub const VOTEQUORUM_NODEID_QDEVICE: c_int = -1;

/// About to be a member; no longer seen.
pub const NODESTATE_JOINING: c_int = 1;
/// On the ring.
pub const NODESTATE_MEMBER: c_int = 2;
/// Gone.
pub const NODESTATE_DEAD: c_int = 3;
/// Said that it leaves.
pub const NODESTATE_LEAVING: c_int = 4;
/// May not take part; no longer seen.
pub const NODESTATE_DISALLOWED: c_int = 5;

/// What is known of a node, and of votes.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct votequorum_info {
    /// The node.
    pub node_id: c_uint,
    /// Its votes.
    pub node_votes: c_uint,
    /// Votes that it expects in the whole cluster.
    pub node_expected_votes: c_uint,
    /// Most votes that any member expects.
    pub highest_expected: c_uint,
    /// Votes in this partition.
    pub total_votes: c_uint,
    /// Votes needed.
    pub quorum: c_uint,
    /// Sum of `VOTEQUORUM_INFO_FLAG_*`.
    pub flags: c_uint,
}

/// What is known of the quorum device.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct votequorum_qdisk_info {
    /// Its votes.
    pub votes: c_uint,
    /// 1: they count.
    pub state: c_uint,
    /// Its name.
    pub name: [c_char; VOTEQUORUM_MAX_QDISK_NAME_LEN],
}

/// Flags of today's `struct votequorum_info`.
mod today {
    pub(super) const TWO_NODE: u32 = 1;
    pub(super) const QUORATE: u32 = 2;
    pub(super) const DEVICE: u32 = 64;
    pub(super) const DEVICE_VOTES: u32 = 256;
}

impl From<Info> for votequorum_info {
    fn from(info: Info) -> votequorum_info {
        let flag = |now: u32, then: c_int| if info.flags & now != 0 { then as c_uint } else { 0 };
        votequorum_info {
            node_id: info.node.0,
            node_votes: info.votes,
            node_expected_votes: info.expected,
            highest_expected: info.highest_expected,
            total_votes: info.total,
            quorum: info.quorum,
            flags: flag(today::TWO_NODE, VOTEQUORUM_INFO_FLAG_TWONODE)
                | flag(today::QUORATE, VOTEQUORUM_INFO_FLAG_QUORATE),
        }
    }
}

/// Whether the node has a device.
pub fn has_device(info: &Info) -> bool {
    info.flags & today::DEVICE != 0
}

impl From<Info> for votequorum_qdisk_info {
    fn from(info: Info) -> votequorum_qdisk_info {
        let mut name = [0; VOTEQUORUM_MAX_QDISK_NAME_LEN];
        // The last byte stays a NUL.
        for (place, byte) in name[..VOTEQUORUM_MAX_QDISK_NAME_LEN - 1].iter_mut().zip(&info.device) {
            *place = *byte as c_char;
        }
        let state = u32::from(info.flags & today::DEVICE_VOTES != 0);
        votequorum_qdisk_info { votes: info.device_votes, state, name }
    }
}

const _: () = assert!(size_of::<votequorum_info>() == 28 && size_of::<votequorum_qdisk_info>() == 264);
