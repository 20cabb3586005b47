//! What a replica tells its daemon about itself and its group, for `evensong replica status`.

use super::ids::Stamp;
use crate::Member;

/// What a replica's acknowledgements count for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Voter,
    /// Its node counts as soon as it has caught up.
    Learner,
    /// It has no directory, another replica speaks for its node, or the group does not run on its node.
    Follower,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Figures {
    pub applied: Stamp,
    /// The last index of its log.
    pub logged: u64,
    pub committed: Option<u64>,
    pub role: Role,
    /// Whether the group has a charter.
    pub is_protected: bool,
    /// The nodes that count, as last known.
    pub voters: Vec<u32>,
    /// The nodes on which the group is to run, including those that do not count yet.
    pub expected: Vec<u32>,
    /// What each participant of its view has acknowledged.
    pub acknowledged: Vec<(Member, Option<u64>)>,
    /// The version that its program has declared.
    pub program_version: u32,
    pub group_version: u32,
    /// False once the state has been asked for a digest, and has had none.
    pub has_digest: bool,
    pub comparison: Option<Comparison>,
}

/// The result of a comparison of digests. A member without a digest is in neither list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Comparison {
    pub stamp: Stamp,
    /// Grows with each result.
    pub count: u64,
    /// The members with the digest of the majority, or with the only digest.
    pub agreeing: Vec<Member>,
    pub differing: Vec<Member>,
    pub has_majority: bool,
}
