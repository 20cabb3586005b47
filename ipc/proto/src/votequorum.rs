//! Requests, answers and events of votequorum clients.

use crate::ids::{NodeId, RingId};
use crate::{coded, coded_struct};

/// The maximum size of a quorum device's extra information.
pub const EXTRA_INFO_MAX: usize = 4096;

coded_struct! {
    /// A node and its state.
    pub struct NodeState {
        /// The node.
        pub node: NodeId,
        /// `VOTEQUORUM_NODESTATE_*`.
        pub state: u32,
    }
}

coded_struct! {
    /// The fields of `struct votequorum_info`.
    pub struct Info {
        /// The node.
        pub node: NodeId,
        /// `VOTEQUORUM_NODESTATE_*`.
        pub state: u32,
        /// Its votes.
        pub votes: u32,
        /// The votes that it expects.
        pub expected: u32,
        /// The highest expected votes of any member.
        pub highest_expected: u32,
        /// Votes in this partition.
        pub total: u32,
        /// Votes needed.
        pub quorum: u32,
        /// Bitwise OR of `VOTEQUORUM_INFO_*`.
        pub flags: u32,
        /// Votes of the quorum device.
        pub device_votes: u32,
        /// Name of the quorum device.
        pub device: Vec<u8>,
    }
}

coded! {
    /// A client's request.
    pub enum Request {
        /// votequorum_trackstop.
        0x0501 => TrackStop,
        /// votequorum_trackstart.
        0x0502 => TrackStart {
            /// The client's value, which the daemon returns in every event.
            context: u64,
            /// Bitwise OR of `CS_TRACK_*`.
            flags: u32,
            /// Whether the client wants [`Event::Nodes`]. Libraries before corosync 2.4 lack that callback.
            lists: bool,
        },
        /// votequorum_getinfo.
        0x0503 => Info {
            /// The node to query; 0 stands for the local node.
            node: NodeId,
        },
        /// votequorum_setexpected.
        0x0504 => SetExpected {
            /// Votes expected in the whole cluster.
            votes: u32,
        },
        /// votequorum_setvotes.
        0x0505 => SetVotes {
            /// The node.
            node: NodeId,
            /// Its votes.
            votes: u32,
        },
        /// votequorum_qdevice_register.
        0x0506 => Register {
            /// Name of the device.
            name: Vec<u8>,
        },
        /// votequorum_qdevice_unregister.
        0x0507 => Unregister {
            /// Name of the device.
            name: Vec<u8>,
        },
        /// votequorum_qdevice_update.
        0x0508 => Rename {
            /// Name of the device.
            old: Vec<u8>,
            /// Its new name.
            new: Vec<u8>,
        },
        /// votequorum_qdevice_poll.
        0x0509 => Poll {
            /// Name of the device.
            name: Vec<u8>,
            /// Whether it votes for this node's partition.
            votes: bool,
            /// The ring that the vote is for. Devices built for corosync before 2.3.4 pass none.
            ring: Option<RingId>,
        },
        /// votequorum_qdevice_master_wins.
        0x050a => MasterWins {
            /// Name of the device.
            name: Vec<u8>,
            /// Whether the device's vote alone makes the partition quorate.
            wins: bool,
        },
        /// votequorum_set_qdevice_extra_info. After this request or [`Request::ExtraInfo`], a client also gets
        /// [`Event::ExtraInfo`].
        0x050b => SetExtraInfo {
            /// The extra information; empty to remove it.
            info: Vec<u8>,
        },
        /// votequorum_get_qdevice_extra_info.
        0x050c => ExtraInfo {
            /// The node to query; 0 stands for the local node.
            node: NodeId,
        },
    }
}

coded! {
    /// The daemon's answer to a request.
    pub enum Answer {
        /// Answers `Info`.
        1 => Info {
            /// The node's votes and state.
            info: Info,
        },
        /// Answers `ExtraInfo`.
        2 => ExtraInfo {
            /// The extra information of the node's device; empty if there is none.
            info: Vec<u8>,
        },
    }
}

coded! {
    /// An event for a client.
    pub enum Event {
        /// votequorum_quorum_notification_fn_t.
        0x0581 => Quorum {
            /// The context from `TrackStart`.
            context: u64,
            /// Whether this partition has quorum.
            quorate: bool,
            /// The ring.
            ring: RingId,
            /// All nodes that were ever seen, and the device as node 0.
            nodes: Vec<NodeState>,
        },
        /// votequorum_nodelist_notification_fn_t.
        0x0582 => Nodes {
            /// The context from `TrackStart`.
            context: u64,
            /// The ring.
            ring: RingId,
            /// Its members.
            members: Vec<NodeId>,
        },
        /// votequorum_expectedvotes_notification_fn_t.
        0x0583 => Expected {
            /// The context from `TrackStart`.
            context: u64,
            /// Votes expected in the whole cluster.
            votes: u32,
        },
        /// votequorum_qdevice_extra_info_fn_t.
        0x0584 => ExtraInfo {
            /// The context from `TrackStart`.
            context: u64,
            /// The node whose device has set the extra information.
            node: NodeId,
            /// The extra information; empty if it was removed.
            info: Vec<u8>,
        },
    }
}
