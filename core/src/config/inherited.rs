//! What a daemon owes to the nodes that rely on the promises of its predecessor.

use evensong_proto::ids::NodeId;

use super::NodeConfig;
use crate::ring::Terms;
use crate::time::Span;

/// The promises of an ended daemon. By default there are none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Inherited {
    /// For how long the last of them is still valid.
    pub left: Span,
    /// The nodes that got them; `None` if that could be any.
    pub holders: Option<Vec<NodeId>>,
}

impl Inherited {
    /// The most that a daemon with this configuration can have promised, if it has only just ended.
    pub fn unknown(config: &NodeConfig) -> Inherited {
        let left = config.ring_timers().failure.map_or(Span::ZERO, |failure| Terms::from(failure).promise());
        Inherited { left, holders: None }
    }
}
