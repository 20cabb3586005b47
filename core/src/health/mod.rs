//! Observes whether the ring delivers messages, and logs when it does not. It never affects the protocol.
//!
//! Health checks have no timer of their own. In every state, a node with peers handles a packet or a tick several times
//! per token timeout. The check runs then, and before a client reads the result.

mod disruptions;
mod fault;
mod refusal;
mod remedy;

use evensong_proto::ids::NodeId;

pub use self::disruptions::Disruptions;
pub use self::fault::{Diagnosis, Fault};
pub use self::refusal::Refusal;
pub use self::remedy::Remedy;
use crate::config::TotemConfig;
use crate::time::{Instant, Span};

/// Interval at which a lasting fault is logged again.
const REMINDER: Span = Span::from_millis(30_000);

/// Whether the ring delivers messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Delivery {
    /// The token circulates and all members receive.
    Running,
    /// Delivery has stopped, but not for longer than a membership change may take.
    Interrupted,
    /// Delivery has stopped, and the protocol should have recovered by now.
    Stalled,
}

/// A node's health at one instant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// Whether messages are delivered.
    pub delivery: Delivery,
    /// Time since a token last showed that all members had every frame, or had received more than before.
    pub since_progress: Span,
    /// Why messages are not delivered.
    pub ring: Option<Diagnosis>,
    /// Repeated unplanned membership changes.
    pub membership: Option<Diagnosis>,
    /// Why running nodes are kept out of the ring.
    pub exclusion: Option<Diagnosis>,
    /// Why the ring withholds quorum.
    pub quorum: Option<Diagnosis>,
    /// A group under backpressure.
    pub group: Option<Diagnosis>,
    /// Why services refuse or drop work. The fault of each is a [`Fault::Refusal`].
    pub services: Vec<Diagnosis>,
}

/// One node's failure history: the stalls (periods without delivery) that it has caused, or its probation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Standing {
    /// The node.
    pub node: NodeId,
    /// The number of recent stalls that are charged to the node.
    pub stalls: u32,
    /// Their total duration.
    pub stalled: Span,
    /// How much longer a removed node must stay in contact before it is admitted.
    pub probation: Span,
}

/// The time that the protocol needs to form a new ring after a member has failed.
pub fn membership_change_time(config: &TotemConfig) -> Span {
    Span(config.token.0.saturating_add(config.consensus.0))
}

/// What to log about a condition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Notice {
    /// The condition has outlasted its grace period, or a reminder is due.
    Raised,
    /// The condition was logged and has ended.
    Cleared,
}

/// Times one condition and limits the rate of its log lines.
#[derive(Debug, Default)]
pub struct Alarm {
    since: Option<Instant>,
    logged: Option<Instant>,
}

impl Alarm {
    /// Records whether the condition holds, and returns what to log. A condition is first logged after it has held for
    /// `grace`.
    #[inline]
    pub fn update(&mut self, holds: bool, grace: Span, now: Instant) -> Option<Notice> {
        if !holds {
            return std::mem::take(self).logged.map(|_| Notice::Cleared);
        }
        let since = *self.since.get_or_insert(now);
        (now >= self.logged.map_or(since.after(grace), |at| at.after(REMINDER))).then(|| {
            self.logged = Some(now);
            Notice::Raised
        })
    }

    /// Whether the condition held at the last update.
    pub fn holds(&self) -> bool {
        self.since.is_some()
    }

    /// Whether it has outlasted its grace period.
    pub fn is_raised(&self) -> bool {
        self.logged.is_some()
    }
}
