//! The promises that a restarted daemon inherits from the previous daemon on its machine.
//!
//! With fast membership, a node promises the other members not to be quorate without them for a certain time. They rely
//! on that even if its daemon restarts, so the next daemon must keep those promises.

use evensong_proto::ids::NodeId;

use crate::time::Span;

/// The promises of a daemon: each holder, with the time until its promise expires. After a boot there are none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Inherited(pub Vec<(NodeId, Span)>);

impl Inherited {
    /// Stands for a holder that could be any node.
    pub const ANYONE: NodeId = NodeId(0);

    /// The promises that remain when `time` has passed.
    pub fn after(&self, time: Span) -> Inherited {
        Inherited(self.0.iter().filter(|(_, left)| *left > time).map(|(node, left)| (*node, *left - time)).collect())
    }
}
