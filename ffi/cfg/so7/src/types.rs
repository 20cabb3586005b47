//! The C types for node status, which only `corosync/cfg.h` of corosync 3 has.

use std::ffi::{c_char, c_uint};

use evensong_types::CEnum;

/// Maximum size of an address string, including the terminating NUL.
pub const CFG_MAX_HOST_LEN: usize = 256;
/// Maximum number of links to a node.
pub const CFG_MAX_LINKS: usize = 8;

/// Version of the node status structure.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum corosync_cfg_node_status_version_t {
    /// `struct corosync_cfg_node_status_v1`.
    CFG_NODE_STATUS_V1 = 1,
}

/// Status of a link to a node.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct corosync_knet_link_status_v1 {
    /// Nonzero if the link is enabled.
    pub enabled: u8,
    /// Nonzero if the peer responds.
    pub connected: u8,
    /// Nonzero if the peer's address was learned dynamically.
    pub dynconnected: u8,
    /// Maximum packet size, in bytes.
    pub mtu: c_uint,
    /// Source address; with udp and udpu, the node's address.
    pub src_ipaddr: [c_char; CFG_MAX_HOST_LEN],
    /// Destination address; empty with udp and udpu.
    pub dst_ipaddr: [c_char; CFG_MAX_HOST_LEN],
}

/// Status of a node.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct corosync_cfg_node_status_v1 {
    /// Version of this structure.
    pub version: corosync_cfg_node_status_version_t,
    /// Node id.
    pub nodeid: c_uint,
    /// Nonzero if the node is reachable. With knet, a peer is reachable if any link to it is
    /// connected. In all other cases, a node is reachable if it is a member of the ring.
    pub reachable: u8,
    /// Nonzero if the node is reached through another node; always 0.
    pub remote: u8,
    /// Nonzero if the node is outside the cluster; always 0.
    pub external: u8,
    /// Lowest knet protocol version that the node supports; always 0.
    pub onwire_min: u8,
    /// Highest knet protocol version that the node supports; always 0.
    pub onwire_max: u8,
    /// The knet protocol version in use; always 0.
    pub onwire_ver: u8,
    /// Link status, indexed by link number.
    pub link_status: [corosync_knet_link_status_v1; CFG_MAX_LINKS],
}

// SAFETY: a `repr(C)` enum of four bytes, checked below.
unsafe impl CEnum for corosync_cfg_node_status_version_t {}
const _: () = {
    assert!(size_of::<corosync_cfg_node_status_version_t>() == 4);
    assert!(size_of::<corosync_knet_link_status_v1>() == 520);
    assert!(size_of::<corosync_cfg_node_status_v1>() == 4176);
};
