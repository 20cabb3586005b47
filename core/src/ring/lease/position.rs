//! Where this node stands in the membership protocol, and what follows for the frames of other nodes.

use evensong_proto::ids::{NodeId, RingId};

use crate::ring::env::Env;
use crate::time::Instant;
use crate::wire::status::{flag, Mark};

/// The state of the membership protocol, as far as leases depend on it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Phase {
    #[default]
    Gather,
    /// Commit and recovery.
    Forming,
    Synchronizing,
    Settled,
}

/// What becomes of a join, a merge-detect or a multicast of another ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Route {
    Ignore,
    /// It only starts an exchange of status frames.
    Probe,
    /// It belongs to a closed gather, in which leases and admission decide the members.
    Closed,
    /// It belongs to an open gather, in which the classic protocol does.
    Open,
}

/// What the sender of a join is to this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sender {
    /// A member, whose join was sent on the watched ring or later.
    Member,
    /// A member that is rejected, or whose join is older.
    Outdated,
    /// Part of the merged ring that is being formed.
    Guest,
    /// It has a member's id, but has restarted or moved on. Status frames will prove that.
    Former,
    Foreign,
}

/// This node's ring and state.
#[derive(Debug, Default)]
pub struct Position {
    /// The members of the installed ring.
    pub members: Vec<NodeId>,
    /// They are a majority with leases.
    pub protected: bool,
    /// The later of the installed and the watched ring.
    pub ring: RingId,
    /// The sequence number of the last ring that this node has committed to.
    pub committed: u64,
    pub phase: Phase,
    /// When the last installed ring ended.
    ended: Instant,
    /// The next ring is being formed by the classic protocol.
    pub open: bool,
}

impl Position {
    /// A node that has not started.
    pub fn new() -> Position {
        Position::default()
    }

    /// Enters gather, and returns the phase before.
    pub fn gather(&mut self, now: Instant) -> Phase {
        if !self.is_forming() {
            self.ended = now;
        }
        std::mem::replace(&mut self.phase, Phase::Gather)
    }

    /// Whether the change of the ring has lasted a token timeout, beyond the joins of a large ring.
    pub fn is_slow(&self, env: &Env) -> bool {
        self.is_forming() && env.now.since(self.ended) >= env.gather_patience()
    }

    pub fn is_forming(&self) -> bool {
        matches!(self.phase, Phase::Gather | Phase::Forming)
    }

    /// Routes a join that is not an invitation. Only a member or a classic daemon opens a gather.
    pub fn route_join(&self, sender: Sender, mark: Option<Mark>) -> Route {
        match (sender, mark.is_some_and(|mark| mark.has(flag::CLOSED))) {
            (Sender::Member | Sender::Outdated, _) | (_, false) if self.open => Route::Open,
            (Sender::Member, false) => Route::Open,
            (Sender::Member | Sender::Guest, true) => Route::Closed,
            (Sender::Outdated | Sender::Guest, _) => Route::Ignore,
            (Sender::Foreign, false) if mark.is_none() && !self.is_forming() => Route::Open,
            _ => Route::Probe,
        }
    }
}
