//! A settled ring in which one node goes bad, and perhaps a second one fails meanwhile. The profile `large` and
//! scripted tests play such trials.

mod draw;
mod fault;
mod incident;
mod replays;
mod trial;

pub(crate) use draw::{draw_large, DRIFT};
pub use draw::{draw_small, options};
pub use fault::{Direction, NodeFault};
pub use replays::Replays;
pub use trial::Trial;

use crate::faults::Trap;

/// The faults of one run. Times are in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Plan {
    /// The bad host.
    pub bad: usize,
    /// Its fault.
    pub fault: NodeFault,
    /// How long the ring runs before the fault begins.
    pub after: u64,
    /// How long the fault lasts.
    pub lasts: u64,
    /// A second host that fails, and the protocol event that triggers its failure. The trigger is armed when the first
    /// fault begins.
    pub second: Option<(usize, Trap)>,
    /// A host whose daemon is killed and restarted beforehand, so that frames of an earlier incarnation exist.
    pub restarted: Option<usize>,
    /// Mean time between replayed status and sentinel frames. If it is 0, no frames are replayed.
    pub replay_every: u64,
    /// Time between the messages of a healthy node.
    pub message_every: u64,
}

impl Plan {
    /// One fault, while a healthy node sends four messages per second.
    pub fn new(bad: usize, fault: NodeFault, lasts: u64) -> Plan {
        Plan { bad, fault, after: 0, lasts, second: None, restarted: None, replay_every: 0, message_every: 250_000_000 }
    }

    /// Whether a host has no part in any fault. Such a host must not be removed. Neither end of a single broken path
    /// counts as healthy, because the ring cannot tell which end is at fault.
    pub fn is_healthy(&self, host: usize) -> bool {
        let is_other_end =
            matches!(self.fault, NodeFault::Partial { peers, .. } if Some(peers) == 1u32.checked_shl(host as u32));
        host != self.bad && !is_other_end && self.second.is_none_or(|(second, _)| second != host)
    }
}
