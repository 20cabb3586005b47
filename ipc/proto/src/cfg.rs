//! Requests, answers and events of cfg clients.

use std::net::IpAddr;

use crate::ids::{LinkId, NodeId};
use crate::{coded, coded_struct};

coded! {
    /// A client's request.
    pub enum Request {
        /// corosync_cfg_local_get.
        0x0101 => LocalGet,
        /// corosync_cfg_ring_status_get.
        0x0102 => RingStatus,
        /// corosync_cfg_node_status_get.
        0x0103 => NodeStatus {
            /// The node.
            node: NodeId,
        },
        /// corosync_cfg_get_node_addrs.
        0x0104 => Addresses {
            /// The node to query; 0 stands for the local node.
            node: NodeId,
        },
        /// corosync_cfg_kill_node.
        0x0105 => Kill {
            /// The node.
            node: NodeId,
            /// The reason for that node's log; any bytes but NUL.
            reason: Vec<u8>,
        },
        /// corosync_cfg_try_shutdown.
        0x0106 => TryShutdown {
            /// `COROSYNC_CFG_SHUTDOWN_FLAG_*`.
            flags: u32,
        },
        /// corosync_cfg_replyto_shutdown.
        0x0107 => ReplyShutdown {
            /// Whether the client agrees to the shutdown.
            yes: bool,
        },
        /// corosync_cfg_trackstart.
        0x0108 => TrackStart,
        /// corosync_cfg_trackstop.
        0x0109 => TrackStop,
        /// corosync_cfg_reload_config.
        0x010a => Reload,
        /// corosync_cfg_reopen_log_files.
        0x010b => ReopenLogs,
    }
}

/// Whether executing a request of this kind sends a message on the ring.
pub fn goes_to_the_ring(kind: u16) -> bool {
    // `Kill`, `TryShutdown` and `Reload`.
    matches!(kind, 0x0105 | 0x0106 | 0x010a)
}

coded_struct! {
    /// A link as `corosync_cfg_ring_status_get` reports it.
    pub struct LinkText {
        /// The link's number and this node's address on it.
        pub name: String,
        /// `OK`, or one status character for each node.
        pub status: String,
    }
}

coded_struct! {
    /// A link to a node as `corosync_cfg_node_status_get` reports it.
    pub struct LinkStatus {
        /// The link number.
        pub number: LinkId,
        /// Whether it can be used.
        pub enabled: bool,
        /// Whether the other end answers.
        pub connected: bool,
        /// Whether the peer's address was learned from the peer instead of being configured.
        pub dynamic: bool,
        /// The MTU, in bytes.
        pub mtu: u32,
        /// With knet, the link's source address. With other transports, the address of the queried node.
        pub source: String,
        /// The destination address; empty except with knet.
        pub destination: String,
    }
}

coded! {
    /// The daemon's answer to a request.
    pub enum Answer {
        /// Answers `LocalGet`.
        1 => Node {
            /// This node.
            node: NodeId,
        },
        /// Answers `RingStatus`.
        2 => Links {
            /// The links.
            links: Vec<LinkText>,
        },
        /// Answers `NodeStatus`.
        3 => NodeStatus {
            /// Whether the node is reachable: over a connected link with knet, and otherwise as a ring member.
            reachable: bool,
            /// The transport's wire format versions: the lowest and highest supported, and the one in use. The daemon
            /// reports 0 for all three.
            versions: Vec<u8>,
            /// Its links.
            links: Vec<LinkStatus>,
        },
        /// Answers `Addresses`.
        4 => Addresses {
            /// The node's address on each link that has one.
            addresses: Vec<IpAddr>,
        },
    }
}

coded! {
    /// An event for a client.
    pub enum Event {
        /// corosync_cfg_shutdown_callback_t: asks whether the node may shut down.
        0x0181 => ShutdownAsked {
            /// `COROSYNC_CFG_SHUTDOWN_FLAG_*`.
            flags: u32,
        },
    }
}
