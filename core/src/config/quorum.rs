//! The section `quorum` and the votes in the list of nodes, as they stand in a file. What counts
//! is derived by the votequorum service (`service/votequorum/settings.rs`).

use evensong_proto::coded_struct;
use evensong_proto::ids::NodeId;

coded_struct! {
    /// A node of the list.
    pub struct NodeVotes {
        /// The node.
        pub node: NodeId,
        /// `quorum_votes`; 1 where nothing is set.
        pub votes: u32,
    }
}

coded_struct! {
    /// The section `quorum.device`, where it names a model.
    pub struct DeviceOptions {
        /// `votes`.
        pub votes: Option<u32>,
        /// `timeout`, in milliseconds.
        pub timeout_ms: Option<u32>,
        /// `sync_timeout`, in milliseconds.
        pub sync_timeout_ms: Option<u32>,
    }
}

coded_struct! {
    /// The section `quorum`; 0 and `None` both mean that a number is not set.
    pub struct QuorumOptions {
        /// `provider` is `corosync_votequorum`; else there is none, and every partition may act.
        pub votequorum: bool,
        /// The nodes of the list; empty without a list.
        pub nodes: Vec<NodeVotes>,
        /// `votes`: of this node, where there is no list.
        pub votes: Option<u32>,
        /// `expected_votes`.
        pub expected_votes: Option<u32>,
        /// `two_node`.
        pub two_node: bool,
        /// `wait_for_all`; where it is not set it follows `two_node`.
        pub wait_for_all: Option<bool>,
        /// `last_man_standing`.
        pub last_man_standing: bool,
        /// `last_man_standing_window`, in milliseconds.
        pub last_man_standing_window_ms: Option<u32>,
        /// `auto_tie_breaker`.
        pub auto_tie_breaker: bool,
        /// `auto_tie_breaker_node`: `lowest`, `highest` or ids.
        pub auto_tie_breaker_node: Option<String>,
        /// `allow_downscale`.
        pub allow_downscale: bool,
        /// `expected_votes_tracking`.
        pub expected_votes_tracking: bool,
        /// Most votes that were ever expected, kept from the last run; 0: none known.
        pub tracked_votes: u32,
        /// `device`.
        pub device: Option<DeviceOptions>,
    }
}
