//! Admission: the connectivity check that foreign nodes pass before they join a leased ring.
//!
//! A failed merge stops delivery on the ring that was working, so the paths are first tested with status frames while
//! both rings keep running. Rings have a `Rank`. A node is a *candidate* of the highest-ranking ring whose members it
//! can all reach, its *host ring*. (In identifiers, `hosts` are that ring's members and `guests` are the candidates
//! being admitted.)
//!
//! The host ring ignores a candidate's joins. Each of its members exchanges status frames with the candidate, and sets
//! `flag::READY` once their two-way contact has lasted long enough (the *probation*). When all members have done so,
//! the candidate is *accepted* and sends `flag::ACCEPTED` to the representative, which proposes the merged ring. A
//! merge that does not form promptly is abandoned as a whole, and tried again. The times of these steps follow the
//! round trip and not the timeouts, because together they must fit into the 3 s that the contract allows for a return.
//!
//! A ring that is about to lose its quorum skips the probation: in the same membership change, it admits the candidates
//! that reach its remaining members.

pub mod candidacy;
mod discovery;
mod merging;
mod reprieve;
pub mod rescue;
pub mod reunion;
mod selection;

use evensong_proto::ids::NodeId;

use self::discovery::Discovery;
use self::reunion::Reunion;
use super::totem::state::State;
use crate::ring::timer::Timer;
use crate::time::Instant;

/// A merged ring that is being formed.
#[derive(Debug)]
pub struct Merge {
    /// Sorted.
    pub members: Vec<NodeId>,
    began: Instant,
    /// The member of the host ring with the lowest id.
    proposer: NodeId,
    /// When all nodes must have agreed. Only the proposer has this deadline; the other nodes wait longer.
    deadline: Option<Instant>,
}

/// The two-way contact that a fresh status proves.
#[derive(Clone, Copy, Debug)]
pub struct Proof {
    /// When this node sent the timestamp that the status echoes.
    pub sent: Instant,
    /// Whether that echo is new and came back fast enough to count as an answer.
    pub is_answer: bool,
}

/// What kind of ring this daemon is on, as far as admission is concerned.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Footing {
    /// This daemon has not yet been on a ring with other nodes.
    #[default]
    NeverMerged,
    /// This daemon has been on a ring with other nodes, but its present ring is not protected.
    Unprotected,
    /// This node's ring is leased, has several members and holds a majority of the votes.
    Protected,
}

/// The side on which this node takes part in a merge.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    #[default]
    Host,
    Guest,
}

/// The merges that were tried since the last ring was installed. The two flags are independent of each other: a merge
/// can fail before or after the last try, and the last try may find no candidate to merge with.
#[derive(Debug, Default)]
pub struct Attempts {
    /// This node's role in the last merge that began, or `Role::Host` if none has begun.
    pub role: Role,
    /// Whether a merge has been abandoned.
    has_failed: bool,
    /// Whether a `rescue` has had its last try, or must not have it.
    pub has_had_last_try: bool,
}

/// This node's admission state, both as a member of a host ring and as a candidate.
#[derive(Debug, Default)]
pub struct Admission {
    pub merge: Option<Merge>,
    /// Expires when the next status requests to foreign nodes are due.
    pub timer: Timer,
    footing: Footing,
    pub attempts: Attempts,
    /// The ring that another member has proposed without a `reprieve`. This node then grants none for that ring.
    demanded: Vec<NodeId>,
    pub discovery: Discovery,
    pub reunion: Reunion,
    /// The `config_version` that a foreign ring with a majority has reported, if it is higher than this daemon's own.
    /// It is recorded only in the state `Footing::NeverMerged`.
    pub newer_config: Option<u64>,
}

impl Admission {
    /// Whether this node's ring is leased, has several members and holds a majority of the votes.
    pub fn is_protected(&self) -> bool {
        self.footing == Footing::Protected
    }

    pub fn set_protected(&mut self, is_protected: bool) {
        if is_protected {
            self.footing = Footing::Protected;
        } else if self.footing == Footing::Protected {
            self.footing = Footing::Unprotected;
        }
    }

    /// Whether this daemon has been on a ring with other nodes.
    fn has_merged(&self) -> bool {
        self.footing != Footing::NeverMerged
    }

    /// Whether a merged ring that includes `node` is being formed.
    pub fn is_merging(&self, node: NodeId) -> bool {
        self.merge.as_ref().is_some_and(|merge| merge.members.contains(&node))
    }

    pub fn is_proposer(&self, node: NodeId) -> bool {
        self.merge.as_ref().is_some_and(|merge| merge.proposer == node)
    }

    /// All proposed members have agreed. The deadline is cancelled, because the commit token may take long to arrive.
    pub fn on_consensus(&mut self) {
        if let Some(merge) = &mut self.merge {
            merge.deadline = None;
        }
    }

    pub fn on_install(&mut self, members: &[NodeId]) {
        self.merge = None;
        self.attempts = Attempts::default();
        self.demanded = Vec::new();
        if members.len() > 1 && self.footing == Footing::NeverMerged {
            self.footing = Footing::Unprotected;
        }
    }

    /// Asserts the invariants. `members` are those of the installed ring.
    pub fn check(&self, state: &State, members: &[NodeId], me: NodeId) {
        if self.is_protected() {
            assert!(members.len() > 1, "a ring of one is not protected");
        }
        if members.len() > 1 {
            assert!(self.has_merged());
        }
        if state.is_operational() {
            assert!(self.merge.is_none(), "a merge begins by ending the ring");
            assert!(!self.attempts.has_failed, "each membership change gets its own attempts");
            assert!(!self.attempts.has_had_last_try, "each membership change gets its own last try");
        }

        let Some(merge) = &self.merge else { return };
        assert!(merge.members.is_sorted());
        assert!(merge.members.contains(&me));
        assert!(merge.members.contains(&merge.proposer));
        assert!(self.timer.is_running(), "only the timer ends a merge whose nodes fall silent");
        if merge.deadline.is_some() {
            assert_eq!(merge.proposer, me, "only the proposer has a deadline");
        }
    }
}
