//! The promises that a restarted daemon inherits from the previous daemon on its machine.
//!
//! With fast membership, a node promises the other members not to be quorate without them for a certain time. They rely
//! on that even if its daemon restarts, so the next daemon must keep those promises.

use evensong_proto::ids::NodeId;

use crate::time::Span;

/// The promises of a daemon that has exited. By default there are none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Inherited {
    /// The time until the last of them expires.
    pub left: Span,
    /// The nodes to which the promises were made. `None` means that any node may hold one.
    pub holders: Option<Vec<NodeId>>,
}
