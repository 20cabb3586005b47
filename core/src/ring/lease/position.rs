//! Where this node stands in the membership protocol, and what follows for the frames of other nodes.

use evensong_proto::ids::{NodeId, RingId};

use crate::ring::env::{Call, Env};
use crate::time::Instant;
use crate::wire::commit::CommitToken;
use crate::wire::status::{flag, Mark};

/// The further rounds of joins from all to all that an open gather may take.
const JOIN_ROUNDS: u64 = 5;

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
    /// The largest commit token that a slow change has needed since this node was last on a protected ring.
    pub padding: usize,
    /// The next ring is being formed by the classic protocol.
    pub open: bool,
}

impl Position {
    /// A node that has not started.
    pub fn new() -> Position {
        Position { open: true, ..Position::default() }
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
        let joins = if self.open { JOIN_ROUNDS * env.join_round().0 } else { 0 };
        self.is_forming() && env.now.since(self.ended).0 >= env.gather_patience().0 + joins
    }

    /// The least size of a membership frame that concerns `nodes`. A path that passes these frames but not the larger
    /// commit token would fail every attempt. So they become as large, and the node behind that path falls silent.
    pub fn pad(&mut self, nodes: usize, call: &Call<'_>) -> usize {
        if self.is_slow(call.env) {
            self.padding = self.padding.max(CommitToken::leased_size(nodes));
        }
        self.padding.min(call.full_frame)
    }

    pub fn is_forming(&self) -> bool {
        matches!(self.phase, Phase::Gather | Phase::Forming)
    }

    /// Routes a join that is not an invitation. `role`: this node's `PROTECTED` or `CANDIDATE` flag.
    pub fn route_join(&self, sender: Sender, mark: Option<Mark>, role: u16) -> Route {
        let has = |flag: u16| mark.is_some_and(|mark| mark.has(flag));
        match (sender, has(flag::CLOSED)) {
            (Sender::Member | Sender::Outdated, _) | (_, false) if self.open => Route::Open,
            (Sender::Member, false) => Route::Open,
            (Sender::Member | Sender::Guest, true) => Route::Closed,
            (Sender::Outdated | Sender::Guest, _) => Route::Ignore,
            // A protected ring opens a gather only for a classic daemon or another protected ring.
            (Sender::Foreign, false) if has(flag::PROTECTED) && !self.is_forming() => Route::Open,
            (_, false) => self.route_traffic(sender, mark.map(|mark| mark.flags != 0), role),
            (_, true) if has(flag::PROTECTED) || role != 0 => Route::Probe,
            (_, true) => Route::Ignore,
        }
    }

    /// Routes any other frame of a former member or foreign node. `has_role`: whether it has one of those flags, or
    /// `None` if it runs the classic protocol.
    pub fn route_traffic(&self, sender: Sender, has_role: Option<bool>, role: u16) -> Route {
        match has_role {
            Some(true) => Route::Probe,
            _ if self.open => Route::Open,
            _ if sender != Sender::Foreign => Route::Probe,
            Some(false) if role != 0 => Route::Probe,
            // Its sender will repeat it.
            _ if self.is_forming() => Route::Ignore,
            _ => Route::Open,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn route(phase: Phase, role: u16, sender: Sender, flags: Option<u16>) -> Route {
        let mark = flags.map(|flags| Mark { flags, ..Mark::default() });
        Position { phase, ..Position::default() }.route_join(sender, mark, role)
    }

    #[test]
    fn only_a_classic_daemon_or_another_majority_breaks_a_protected_ring() {
        let foreign = |flags| route(Phase::Settled, flag::PROTECTED, Sender::Foreign, flags);
        assert_eq!([None, Some(flag::PROTECTED)].map(foreign), [Route::Open; 2]);
        assert_eq!([0, flag::CANDIDATE, flag::CLOSED].map(Some).map(foreign), [Route::Probe; 3]);
        assert_eq!(route(Phase::Settled, flag::PROTECTED, Sender::Former, Some(flag::PROTECTED)), Route::Probe);
    }

    #[test]
    fn minorities_merge_unless_one_is_a_candidate_or_busy() {
        assert_eq!(route(Phase::Settled, 0, Sender::Foreign, Some(0)), Route::Open);
        assert_eq!(route(Phase::Settled, flag::CANDIDATE, Sender::Foreign, Some(0)), Route::Probe);
        assert_eq!(route(Phase::Gather, 0, Sender::Foreign, Some(0)), Route::Ignore);
    }

    #[test]
    fn only_a_member_opens_a_closed_gather() {
        let senders = [Sender::Member, Sender::Outdated, Sender::Guest, Sender::Foreign];
        let routes = senders.map(|sender| route(Phase::Gather, flag::PROTECTED, sender, None));
        assert_eq!(routes, [Route::Open, Route::Ignore, Route::Ignore, Route::Ignore]);
    }
}
