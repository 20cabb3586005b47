//! The requests of the lease protocol to the membership protocol.

/// What the membership protocol must do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Demand {
    /// Leave the current ring or attempt, if any, and propose [`super::Supervisor::proposal`].
    Gather,
    /// Give up the members that have not agreed to that proposal.
    Refuse,
    /// Install a ring of one now.
    Singleton,
    /// A proposal that had to wait may be permitted now.
    Review,
    /// A late member has answered.
    RetransmitToken,
}
