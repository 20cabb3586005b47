//! What a daemon owes to the nodes that rely on the promises of its predecessor.

use evensong_proto::ids::NodeId;

use crate::time::Span;

/// The promises of an ended daemon. By default there are none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Inherited {
    /// For how long the last of them is still valid.
    pub left: Span,
    /// The nodes that got them; `None` if that could be any.
    pub holders: Option<Vec<NodeId>>,
}
