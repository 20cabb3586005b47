//! The node and quorum device structures of `corosync/votequorum.h` in corosync 1, with their constants.

use std::ffi::{c_char, c_int, c_uint};

use evensong_proto::votequorum::Info;

/// Maximum size of a quorum device name, including the terminating NUL.
pub const VOTEQUORUM_MAX_QDISK_NAME_LEN: usize = 255;

/// The node holds application state; never set.
pub const VOTEQUORUM_INFO_FLAG_HASSTATE: c_int = 1;
/// Some nodes are in `NODESTATE_DISALLOWED`; never set.
pub const VOTEQUORUM_INFO_FLAG_DISALLOWED: c_int = 2;
/// The option `two_node` is on: one node of a two-node cluster is quorate on its own.
pub const VOTEQUORUM_INFO_FLAG_TWONODE: c_int = 4;
/// This partition has quorum.
pub const VOTEQUORUM_INFO_FLAG_QUORATE: c_int = 8;

/// Node id that denotes the local node.
pub const VOTEQUORUM_NODEID_US: c_int = 0;
/// Node id of the quorum device in corosync 1. In evensong's node lists, the device has id 0.
pub const VOTEQUORUM_NODEID_QDEVICE: c_int = -1;

/// The node is joining; never reported.
pub const NODESTATE_JOINING: c_int = 1;
/// The node is a member.
pub const NODESTATE_MEMBER: c_int = 2;
/// The node is no longer a member.
pub const NODESTATE_DEAD: c_int = 3;
/// The node has announced that it is leaving.
pub const NODESTATE_LEAVING: c_int = 4;
/// The node was refused when partitions merged; never reported.
pub const NODESTATE_DISALLOWED: c_int = 5;

/// Vote and quorum information for a node.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct votequorum_info {
    /// Node id.
    pub node_id: c_uint,
    /// Number of votes.
    pub node_votes: c_uint,
    /// The node's expected votes.
    pub node_expected_votes: c_uint,
    /// Highest expected votes of any member.
    pub highest_expected: c_uint,
    /// Votes in this partition.
    pub total_votes: c_uint,
    /// Votes needed for quorum.
    pub quorum: c_uint,
    /// Bitwise OR of `VOTEQUORUM_INFO_FLAG_*`.
    pub flags: c_uint,
}

/// Quorum device information.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct votequorum_qdisk_info {
    /// Number of votes.
    pub votes: c_uint,
    /// 1 if the device's votes count.
    pub state: c_uint,
    /// Device name.
    pub name: [c_char; VOTEQUORUM_MAX_QDISK_NAME_LEN],
}

/// The flags that the daemon reports, which are those of the current `struct votequorum_info`.
mod current {
    pub(super) const TWO_NODE: u32 = 1;
    pub(super) const QUORATE: u32 = 2;
    /// A quorum device is registered.
    pub(super) const DEVICE: u32 = 64;
    /// The device casts its vote for the node's partition.
    pub(super) const DEVICE_VOTES: u32 = 256;
}

impl From<Info> for votequorum_info {
    fn from(info: Info) -> votequorum_info {
        let flag = |current_flag: u32, legacy_flag: c_int| {
            if info.flags & current_flag != 0 {
                legacy_flag as c_uint
            } else {
                0
            }
        };
        votequorum_info {
            node_id: info.node.0,
            node_votes: info.votes,
            node_expected_votes: info.expected,
            highest_expected: info.highest_expected,
            total_votes: info.total,
            quorum: info.quorum,
            flags: flag(current::TWO_NODE, VOTEQUORUM_INFO_FLAG_TWONODE)
                | flag(current::QUORATE, VOTEQUORUM_INFO_FLAG_QUORATE),
        }
    }
}

/// Whether the node has a device.
pub fn has_device(info: &Info) -> bool {
    info.flags & current::DEVICE != 0
}

impl From<Info> for votequorum_qdisk_info {
    fn from(info: Info) -> votequorum_qdisk_info {
        let mut name = [0; VOTEQUORUM_MAX_QDISK_NAME_LEN];
        // Leave the last byte as the terminating NUL.
        for (place, byte) in name[..VOTEQUORUM_MAX_QDISK_NAME_LEN - 1].iter_mut().zip(&info.device) {
            *place = *byte as c_char;
        }
        let state = u32::from(info.flags & current::DEVICE_VOTES != 0);
        votequorum_qdisk_info { votes: info.device_votes, state, name }
    }
}

const _: () = assert!(size_of::<votequorum_info>() == 28 && size_of::<votequorum_qdisk_info>() == 264);
