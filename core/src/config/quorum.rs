//! The `quorum` section and the votes in the nodelist, as written in the configuration file. The votequorum service
//! derives the effective values (`service/votequorum/settings.rs`).

use evensong_proto::coded_struct;
use evensong_proto::ids::NodeId;

coded_struct! {
    /// A node of the nodelist.
    pub struct NodeVotes {
        /// The node.
        pub node: NodeId,
        /// `quorum_votes`; 1 if it is not set.
        pub votes: u32,
    }
}

coded_struct! {
    /// The section `quorum.device`, if it names a model.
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
    /// The section `quorum`. `None` means that an option is not set.
    pub struct QuorumOptions {
        /// Whether `provider` is `corosync_votequorum`. Otherwise there is no provider, and every partition is quorate.
        pub votequorum: bool,
        /// The nodes of the nodelist; empty without one.
        pub nodes: Vec<NodeVotes>,
        /// `votes`: the votes of this node if there is no nodelist.
        pub votes: Option<u32>,
        /// `expected_votes`; 0 counts as not set.
        pub expected_votes: Option<u32>,
        /// `two_node`.
        pub two_node: bool,
        /// `wait_for_all`; if it is not set, it follows `two_node`.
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
        /// The highest expected votes so far, as stored by the previous daemon; 0 if unknown.
        pub tracked_votes: u32,
        /// `device`.
        pub device: Option<DeviceOptions>,
    }
}

impl QuorumOptions {
    /// Whether quorum depends on the latest quorate ring, so that the node stores its
    /// [`QuorumMemory`](super::QuorumMemory).
    pub fn needs_memory(&self) -> bool {
        self.votequorum && (self.auto_tie_breaker || self.last_man_standing)
    }
}
