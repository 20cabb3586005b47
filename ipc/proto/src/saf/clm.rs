//! The membership as the cluster membership service reports it.

use std::net::IpAddr;

use crate::coded_struct;
use crate::ids::NodeId;

/// Values of `SaClmClusterChangesT` and `SaMsgQueueGroupChangesT`.
pub const NO_CHANGE: u8 = 1;
pub const JOINED: u8 = 2;
pub const LEFT: u8 = 3;

coded_struct! {
    /// A member, or a node that has just left.
    pub struct Member {
        pub node: NodeId,
        pub address: Option<IpAddr>,
        /// The nanoseconds since the local node saw it join.
        pub age: u64,
        /// The number of the view in which it joined.
        pub initial_view: u64,
        /// `NO_CHANGE`, `JOINED` or `LEFT`.
        pub change: u8,
    }
}

coded_struct! {
    /// A membership. Its number is equal on all members, and grows with each membership change.
    pub struct View { pub number: u64, pub local: NodeId, pub nodes: Vec<Member> }
}
