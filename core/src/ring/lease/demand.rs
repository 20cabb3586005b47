//! The requests of the lease protocol to the membership protocol.

use evensong_proto::ids::NodeId;

/// What the membership protocol must do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Demand {
    /// Leave the current ring or attempt, if any, and propose [`super::Supervisor::proposal`].
    Gather,
    /// The same with the classic protocol.
    Open,
    /// Merge with this node's ring by the classic protocol.
    Merge(NodeId),
    /// Install a ring of one now.
    Singleton,
    /// A proposal that had to wait may be permitted now.
    Review,
    /// A late member has answered.
    RetransmitToken,
}
