//! `struct votequorum_info` and its constants, as in `corosync/votequorum.h` of corosync 2.1 and later.

use std::ffi::{c_char, c_int, c_uint};

use evensong_proto::votequorum::Info;

/// The option `two_node` is on: one node of a two-node cluster is quorate on its own.
pub const VOTEQUORUM_INFO_TWONODE: c_int = 1;
/// This partition has quorum.
pub const VOTEQUORUM_INFO_QUORATE: c_int = 2;
/// The option `wait_for_all` is on: no quorum until all nodes have joined once.
pub const VOTEQUORUM_INFO_WAIT_FOR_ALL: c_int = 4;
/// The option `last_man_standing` is on: expected votes are lowered some time after nodes fail.
pub const VOTEQUORUM_INFO_LAST_MAN_STANDING: c_int = 8;
/// The option `auto_tie_breaker` is on: a designated node decides an even split.
pub const VOTEQUORUM_INFO_AUTO_TIE_BREAKER: c_int = 16;
/// The option `allow_downscale` is on: expected votes are lowered when a node leaves cleanly.
pub const VOTEQUORUM_INFO_ALLOW_DOWNSCALE: c_int = 32;
/// The node has a quorum device.
pub const VOTEQUORUM_INFO_QDEVICE_REGISTERED: c_int = 64;
/// The quorum device is sending heartbeats.
pub const VOTEQUORUM_INFO_QDEVICE_ALIVE: c_int = 128;
/// The device votes for the node's partition.
pub const VOTEQUORUM_INFO_QDEVICE_CAST_VOTE: c_int = 256;
/// The device's vote alone gives quorum.
pub const VOTEQUORUM_INFO_QDEVICE_MASTER_WINS: c_int = 512;

/// Node id of the quorum device in node lists.
pub const VOTEQUORUM_QDEVICE_NODEID: c_int = 0;
/// Maximum size of a quorum device name, including the terminating NUL.
pub const VOTEQUORUM_QDEVICE_MAX_NAME_LEN: usize = 255;
/// Default heartbeat timeout of a quorum device, in milliseconds.
pub const VOTEQUORUM_QDEVICE_DEFAULT_TIMEOUT: c_int = 10000;
/// Default heartbeat timeout of a quorum device during a membership change, in milliseconds.
pub const VOTEQUORUM_QDEVICE_DEFAULT_SYNC_TIMEOUT: c_int = 30000;

/// The node is a member.
pub const VOTEQUORUM_NODESTATE_MEMBER: c_int = 1;
/// The node is no longer a member.
pub const VOTEQUORUM_NODESTATE_DEAD: c_int = 2;
/// The node has announced that it is leaving.
pub const VOTEQUORUM_NODESTATE_LEAVING: c_int = 3;

/// Vote and quorum information for a node.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct votequorum_info {
    /// Node id.
    pub node_id: c_uint,
    /// One of `VOTEQUORUM_NODESTATE_*`.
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
    /// Votes of the quorum device.
    pub qdevice_votes: c_uint,
    /// Name of the quorum device.
    pub qdevice_name: [c_char; VOTEQUORUM_QDEVICE_MAX_NAME_LEN],
}

impl From<Info> for votequorum_info {
    fn from(info: Info) -> votequorum_info {
        let mut name = [0; VOTEQUORUM_QDEVICE_MAX_NAME_LEN];
        // Leave the last byte as the terminating NUL.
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
