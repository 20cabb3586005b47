//! Types that only today's `corosync/cfg.h` has, as they lie in the memory of C programs.

use std::ffi::{c_char, c_uint};

use evensong_types::CEnum;

/// Most bytes of an address as text, its final NUL included.
pub const CFG_MAX_HOST_LEN: usize = 256;
/// Most links to a node.
pub const CFG_MAX_LINKS: usize = 8;

/// Which structure tells the state of a node.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum corosync_cfg_node_status_version_t {
    /// `struct corosync_cfg_node_status_v1`.
    CFG_NODE_STATUS_V1 = 1,
}

/// A link to a node.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct corosync_knet_link_status_v1 {
    /// It can be used.
    pub enabled: u8,
    /// The other end answers.
    pub connected: u8,
    /// The other end told its address itself.
    pub dynconnected: u8,
    /// Most bytes in one packet.
    pub mtu: c_uint,
    /// Where packets start; with udp and udpu the address of the node.
    pub src_ipaddr: [c_char; CFG_MAX_HOST_LEN],
    /// Where they go; with udp and udpu empty.
    pub dst_ipaddr: [c_char; CFG_MAX_HOST_LEN],
}

/// The state of a node.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct corosync_cfg_node_status_v1 {
    /// Which structure this is.
    pub version: corosync_cfg_node_status_version_t,
    /// The node.
    pub nodeid: c_uint,
    /// It is a member of the ring.
    pub reachable: u8,
    /// It is reached through another node.
    pub remote: u8,
    /// It is outside of the cluster.
    pub external: u8,
    /// Lowest version of knet's packets that it knows.
    pub onwire_min: u8,
    /// Highest version of knet's packets that it knows.
    pub onwire_max: u8,
    /// Version of knet's packets in use.
    pub onwire_ver: u8,
    /// Its links by number.
    pub link_status: [corosync_knet_link_status_v1; CFG_MAX_LINKS],
}

// SAFETY: a `repr(C)` enum of four bytes, checked below.
unsafe impl CEnum for corosync_cfg_node_status_version_t {}
const _: () = {
    assert!(size_of::<corosync_cfg_node_status_version_t>() == 4);
    assert!(size_of::<corosync_knet_link_status_v1>() == 520);
    assert!(size_of::<corosync_cfg_node_status_v1>() == 4176);
};
