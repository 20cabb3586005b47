//! What is known of a node and of votes, as `corosync/votequorum.h` of corosync 2.0 has it.

use std::ffi::{c_int, c_uint};

use evensong_proto::votequorum::Info;

/// One of two nodes is enough.
pub const VOTEQUORUM_INFO_FLAG_TWONODE: c_int = 1;
/// This partition has quorum.
pub const VOTEQUORUM_INFO_FLAG_QUORATE: c_int = 2;
/// There is no quorum before all nodes were there once.
pub const VOTEQUORUM_INFO_WAIT_FOR_ALL: c_int = 4;
/// After a while nodes that are gone no longer count.
pub const VOTEQUORUM_INFO_LAST_MAN_STANDING: c_int = 8;
/// One node decides between two halves.
pub const VOTEQUORUM_INFO_AUTO_TIE_BREAKER: c_int = 16;
/// Nodes that leave in order no longer count.
pub const VOTEQUORUM_INFO_LEAVE_REMOVE: c_int = 32;
/// The node has a quorum device.
pub const VOTEQUORUM_INFO_QDEVICE: c_int = 64;

/// Stands for the quorum device in lists of nodes.
pub const VOTEQUORUM_NODEID_QDEVICE: c_int = 0;
/// Room for the name of a quorum device, its final NUL included.
pub const VOTEQUORUM_MAX_QDEVICE_NAME_LEN: c_int = 255;

/// On the ring.
pub const NODESTATE_MEMBER: c_int = 1;
/// Gone.
pub const NODESTATE_DEAD: c_int = 2;
/// Said that it leaves.
pub const NODESTATE_LEAVING: c_int = 3;

/// What is known of a node, and of votes.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct votequorum_info {
    /// The node.
    pub node_id: c_uint,
    /// One of `NODESTATE_*`.
    pub node_state: c_uint,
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
    /// Sum of `VOTEQUORUM_INFO_*`.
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
            // What came later about devices has no name here.
            flags: info.flags & 0x7f,
        }
    }
}

const _: () = assert!(size_of::<votequorum_info>() == 32);
