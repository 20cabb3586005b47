//! `struct votequorum_info` and its constants, as in `corosync/votequorum.h` of corosync 2.0.

use std::ffi::{c_int, c_uint};

use evensong_proto::votequorum::Info;

/// The option `two_node` is on: one node of a two-node cluster is quorate on its own.
pub const VOTEQUORUM_INFO_FLAG_TWONODE: c_int = 1;
/// This partition has quorum.
pub const VOTEQUORUM_INFO_FLAG_QUORATE: c_int = 2;
/// The option `wait_for_all` is on: no quorum until all nodes have joined once.
pub const VOTEQUORUM_INFO_WAIT_FOR_ALL: c_int = 4;
/// The option `last_man_standing` is on: expected votes are lowered some time after nodes fail.
pub const VOTEQUORUM_INFO_LAST_MAN_STANDING: c_int = 8;
/// The option `auto_tie_breaker` is on: a designated node decides an even split.
pub const VOTEQUORUM_INFO_AUTO_TIE_BREAKER: c_int = 16;
/// The option `allow_downscale` is on: expected votes are lowered when a node leaves cleanly.
pub const VOTEQUORUM_INFO_LEAVE_REMOVE: c_int = 32;
/// The node has a quorum device.
pub const VOTEQUORUM_INFO_QDEVICE: c_int = 64;

/// Node id of the quorum device in node lists.
pub const VOTEQUORUM_NODEID_QDEVICE: c_int = 0;
/// Maximum size of a quorum device name, including the terminating NUL.
pub const VOTEQUORUM_MAX_QDEVICE_NAME_LEN: c_int = 255;

/// The node is a member.
pub const NODESTATE_MEMBER: c_int = 1;
/// The node is no longer a member.
pub const NODESTATE_DEAD: c_int = 2;
/// The node has announced that it is leaving.
pub const NODESTATE_LEAVING: c_int = 3;

/// Vote and quorum information for a node.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct votequorum_info {
    /// Node id.
    pub node_id: c_uint,
    /// One of `NODESTATE_*`.
    pub node_state: c_uint,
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
    /// Bitwise OR of `VOTEQUORUM_INFO_*`.
    pub flags: c_uint,
}

impl From<Info> for votequorum_info {
    fn from(info: Info) -> votequorum_info {
        votequorum_info {
            node_id: info.node.0,
            node_state: info.state,
            node_votes: info.votes,
            node_expected_votes: info.expected,
            highest_expected: info.highest_expected,
            total_votes: info.total,
            quorum: info.quorum,
            // Drop the quorum device flags that corosync 2.0 does not define.
            flags: info.flags & 0x7f,
        }
    }
}

const _: () = assert!(size_of::<votequorum_info>() == 32);
