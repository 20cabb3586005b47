//! Requests, answers and events of cfg clients.

use std::net::IpAddr;

use crate::ids::{LinkId, NodeId};
use crate::{coded, coded_struct};

coded! {
    /// What a program asks.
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
            /// The node; 0: this one.
            node: NodeId,
        },
        /// corosync_cfg_kill_node.
        0x0105 => Kill {
            /// The node.
            node: NodeId,
            /// For its log; any bytes but NUL.
            reason: Vec<u8>,
        },
        /// corosync_cfg_try_shutdown.
        0x0106 => TryShutdown {
            /// `COROSYNC_CFG_SHUTDOWN_FLAG_*`.
            flags: u32,
        },
        /// corosync_cfg_replyto_shutdown.
        0x0107 => ReplyShutdown {
            /// Whether this program agrees.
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

/// Whether carrying out a request of this kind puts a message on the ring.
pub fn goes_to_the_ring(kind: u16) -> bool {
    matches!(kind, 0x0105 | 0x0106 | 0x010a)
}

coded_struct! {
    /// A link as `corosync_cfg_ring_status_get` tells it.
    pub struct LinkText {
        /// Number and address of this node.
        pub name: String,
        /// `OK`, or a character for each node.
        pub status: String,
    }
}

coded_struct! {
    /// A link to a node as `corosync_cfg_node_status_get` tells it.
    pub struct LinkStatus {
        /// Which link.
        pub number: LinkId,
        /// Whether it can be used.
        pub enabled: bool,
        /// Whether the other end answers.
        pub connected: bool,
        /// Whether the other end told its address itself.
        pub dynamic: bool,
        /// Most bytes that go in one packet.
        pub mtu: u32,
        /// Where packets start from; where links are not told apart, the address of the node.
        pub source: String,
        /// Where they go.
        pub destination: String,
    }
}

coded! {
    /// What is answered.
    pub enum Answer {
        /// To `LocalGet`.
        1 => Node {
            /// This node.
            node: NodeId,
        },
        /// To `RingStatus`.
        2 => Links {
            /// The links.
            links: Vec<LinkText>,
        },
        /// To `NodeStatus`.
        3 => NodeStatus {
            /// Whether it is a member.
            reachable: bool,
            /// Versions of the transport's packets: the lowest and highest it knows, the one in use.
            versions: Vec<u8>,
            /// Its links.
            links: Vec<LinkStatus>,
        },
        /// To `Addresses`.
        4 => Addresses {
            /// One for each link that has one.
            addresses: Vec<IpAddr>,
        },
    }
}

coded! {
    /// What a program is told.
    pub enum Event {
        /// corosync_cfg_shutdown_callback_t: may the node stop?
        0x0181 => ShutdownAsked {
            /// `COROSYNC_CFG_SHUTDOWN_FLAG_*`.
            flags: u32,
        },
    }
}
