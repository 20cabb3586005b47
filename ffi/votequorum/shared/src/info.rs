//! What is known of a node and of votes, as `corosync/votequorum.h` has it since corosync 2.1.

use std::ffi::{c_char, c_int, c_uint};

use evensong_proto::votequorum::Info;

/// One of two nodes is enough.
pub const VOTEQUORUM_INFO_TWONODE: c_int = 1;
/// This partition has quorum.
pub const VOTEQUORUM_INFO_QUORATE: c_int = 2;
/// There is no quorum before all nodes were there once.
pub const VOTEQUORUM_INFO_WAIT_FOR_ALL: c_int = 4;
/// After a while nodes that are gone no longer count.
pub const VOTEQUORUM_INFO_LAST_MAN_STANDING: c_int = 8;
/// One node decides between two halves.
pub const VOTEQUORUM_INFO_AUTO_TIE_BREAKER: c_int = 16;
/// Nodes that leave in order no longer count.
pub const VOTEQUORUM_INFO_ALLOW_DOWNSCALE: c_int = 32;
/// The node has a quorum device.
pub const VOTEQUORUM_INFO_QDEVICE_REGISTERED: c_int = 64;
/// The device gives signs of life.
pub const VOTEQUORUM_INFO_QDEVICE_ALIVE: c_int = 128;
/// The device votes for the node's partition.
pub const VOTEQUORUM_INFO_QDEVICE_CAST_VOTE: c_int = 256;
/// The device's vote alone is enough.
pub const VOTEQUORUM_INFO_QDEVICE_MASTER_WINS: c_int = 512;

/// Stands for the quorum device in lists of nodes.
pub const VOTEQUORUM_QDEVICE_NODEID: c_int = 0;
/// Room for the name of a quorum device, its final NUL included.
pub const VOTEQUORUM_QDEVICE_MAX_NAME_LEN: usize = 255;
/// Longest time between two signs of life of a device, in milliseconds, unless configured.
pub const VOTEQUORUM_QDEVICE_DEFAULT_TIMEOUT: c_int = 10000;
/// The same while the membership changes.
pub const VOTEQUORUM_QDEVICE_DEFAULT_SYNC_TIMEOUT: c_int = 30000;

/// On the ring.
pub const VOTEQUORUM_NODESTATE_MEMBER: c_int = 1;
/// Gone.
pub const VOTEQUORUM_NODESTATE_DEAD: c_int = 2;
/// Said that it leaves.
pub const VOTEQUORUM_NODESTATE_LEAVING: c_int = 3;

/// What is known of a node, and of votes.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct votequorum_info {
    /// The node.
    pub node_id: c_uint,
    /// One of `VOTEQUORUM_NODESTATE_*`.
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
    /// Votes of the quorum device.
    pub qdevice_votes: c_uint,
    /// Name of the quorum device.
    pub qdevice_name: [c_char; VOTEQUORUM_QDEVICE_MAX_NAME_LEN],
}

impl From<Info> for votequorum_info {
    fn from(info: Info) -> votequorum_info {
        let mut name = [0; VOTEQUORUM_QDEVICE_MAX_NAME_LEN];
        // The last byte stays a NUL.
        for (place, byte) in name[..VOTEQUORUM_QDEVICE_MAX_NAME_LEN - 1].iter_mut().zip(&info.device) {
            *place = *byte as c_char;
        }
        votequorum_info {
            node_id: info.node.0,
            node_state: info.state,
            node_votes: info.votes,
            node_expected_votes: info.expected,
            highest_expected: info.highest_expected,
            total_votes: info.total,
            quorum: info.quorum,
            flags: info.flags,
            qdevice_votes: info.device_votes,
            qdevice_name: name,
        }
    }
}

const _: () = assert!(size_of::<votequorum_info>() == 292);
