//! What an application is told when updates are lost, and what it can answer.

use std::fmt;

use super::version::Version;

/// Why acknowledged updates are gone, or may be.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Loss {
    /// No replica has any update, so the group starts from an initial state. That is expected only when the group
    /// starts for the first time.
    StartsEmpty {
        /// How many nodes have no replica, including removed ones. Their state is adopted if they return before the
        /// first update.
        absent: u64,
    },
    /// At least half of the nodes have lost their state, have resumed a saved one, or were removed from the cluster. So
    /// the newest copy may lack the latest updates.
    Restarts {
        /// The copy from which the group continues.
        from: Version,
        /// How many nodes have no replica, including removed ones. One of them may have a newer copy.
        absent: u64,
    },
    /// This replica has applied updates that the group lacks, and is about to discard them. If an operator has
    /// restored or recovered the group, a replica with a directory stops instead, whatever the answer.
    Discards {
        /// The state of this replica.
        own: Version,
        /// The state that replaces it.
        adopted: Version,
    },
    /// An operator has restored the group from a backup, or has recovered it from one survivor. The operator has accepted
    /// the loss, so the handler's answer has no effect.
    Recovered {
        /// The copy from which the group continues.
        from: Version,
    },
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Loss::StartsEmpty { absent } => {
                write!(f, "the replicas start from their initial state, with {absent} node(s) absent")
            }
            Loss::Restarts { from, absent } => write!(
                f,
                "the replicas on at least half of the nodes have restarted or were removed, and the group continues \
                 from position {}, which may lack the latest updates, with {absent} node(s) absent",
                from.stamp().position
            ),
            Loss::Discards { own, .. } => write!(
                f,
                "the other replicas have continued without updates that this one has applied up to position {}",
                own.stamp().position
            ),
            Loss::Recovered { from } => write!(
                f,
                "an operator has restored or recovered the group, which continues from position {} without any later \
                 updates",
                from.stamp().position
            ),
        }
    }
}

/// The application's answer to a [`Loss`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnLoss {
    /// Accept it.
    Continue,
    /// Leave the group with the state unchanged, and fail all calls with [`Error::Lost`](crate::Error::Lost).
    Stop,
}

pub type LossHandler = Box<dyn FnMut(&Loss) -> OnLoss + Send>;
