//! The rules of the SA Forum protocol that can be switched off in the simulator.

/// A rule of the protocol that the simulator's self-test can switch off, to check that the simulator notices.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rule {
    /// State transfer carries entries in full.
    Transfer,
    /// Only nodes with quorum are granted locks.
    Quorum,
    /// When partitions merge, conflicting locks of the lower-ranked partition are revoked.
    Revocation,
    /// Undelivered calls keep their order on the next ring.
    ResendOrder,
    /// A merge does not deliver a retained event a second time.
    EventsOnce,
    /// A merge does not restore a message that was already consumed.
    MessagesOnce,
}
