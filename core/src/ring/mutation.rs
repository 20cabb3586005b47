//! Switches that only the simulator changes.
//!
//! With the feature `mutation`, the simulator's self-test disables one protocol rule at a time, to show that its
//! checkers detect the resulting violation. With the feature `simulated`, its model of corosync lacks some rules, and
//! sequence numbers can start just before they wrap. Without these features, every rule is always on.

use crate::seq::Seq;

/// A rule that can be switched off. Each variant describes the correct behaviour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mutation {
    /// Frames in the token's retransmit list are retransmitted.
    RetransmitList,
    /// A node requests the retransmission of frames that it misses.
    Asking,
    /// A node that lacks frames lowers the token's aru.
    LowerAru,
    /// Frames are freed, and safe messages delivered, only after two rotations confirm that all members have them.
    TwoRotations,
    /// A safe message is delivered only when all members have it.
    SafeWait,
    /// A safe message is delivered only when every other member has acknowledged it, and not one acknowledgement
    /// earlier.
    LastAcknowledgement,
    /// Frames of the old ring are retransmitted in recovery.
    RecoveryCopies,
    /// Recovery ends only after two rotations have shown that all members have all frames.
    InstallWait,
    /// After a gap in the old ring, only messages from members of the transitional configuration are delivered.
    TransitionalFilter,
    /// A ring sequence number is stored before it is used.
    RingSeqStore,
    /// A ring is formed only when all its members have agreed.
    Consensus,
    /// Duplicate tokens are dropped.
    TokenCopies,
    /// Frames of other rings are not stored.
    RingCheck,
    /// Incomplete fragmented messages of nodes that have left are discarded.
    ForgetParts,
    /// The window follows delay and loss.
    Congestion,
    /// Client messages are not sent until service synchronization is complete.
    HoldBack,
    /// Local clients take turns for the send queue.
    FairScheduling,
    /// Senders are blocked while a receiving client's backlog exceeds its soft limit.
    Backpressure,
    /// A client that does not read is disconnected only at the hard limit of its backlog or after the timeout.
    ReaderLimits,
    /// knet fails over from the preferred link to another. The simulator itself applies this rule and the next two.
    Failover,
    /// A link without pongs goes down.
    LinkTimeout,
    /// Path MTU discovery is repeated.
    MtuDiscovery,
    /// SA Forum state transfer carries entries in full.
    SafTransfer,
    /// Only nodes with quorum are granted locks.
    SafQuorum,
    /// A merge revokes conflicting locks.
    SafRevocation,
    /// Undelivered SA Forum calls keep their order on the next ring.
    SafResendOrder,
    /// A merge delivers no retained event again.
    SafEventsOnce,
    /// A merge restores no consumed message.
    SafMessagesOnce,
    /// Duplicate tokens do not count towards an idle ring.
    IdleCount,
    /// A node gives up quorum when its lease has expired. The lease is the other members' promises not to remove it.
    StepDown,
    /// A silent member is removed only when this node's promise not to remove it has expired.
    PromiseWait,
    /// A member that stalls the ring again and again is removed.
    StallBudget,
    /// Each ring gets a new salt for its session keys. The simulator applies this.
    FreshSalts,
    /// A classic gather is not started by a stale frame. Foreign nodes do not start one either while a new ring
    /// synchronizes or right after a stall. A join that adds nothing does not restart a gather.
    CalmGather,
    /// A lost token is retransmitted after a few rotation times.
    QuickRetransmit,
    /// A silent member is removed as soon as the promise to it has expired.
    SilentRemoval,
    /// A removed node that has not used up its stall budget needs only a short period of good contact to be readmitted.
    ShortProbation,
    /// Nodes whose leases expire get time to form a ring together.
    MinorityRing,
}

impl Mutation {
    /// The rules that the simulator's model of corosync lacks.
    pub const NOT_IN_COROSYNC: [Mutation; 2] = [Mutation::IdleCount, Mutation::CalmGather];
    /// The rules that the self-test disables, one at a time.
    pub const ALL: [Mutation; 34] = [
        Mutation::RetransmitList,
        Mutation::Asking,
        Mutation::LowerAru,
        Mutation::TwoRotations,
        Mutation::SafeWait,
        Mutation::LastAcknowledgement,
        Mutation::RecoveryCopies,
        Mutation::InstallWait,
        Mutation::TransitionalFilter,
        Mutation::RingSeqStore,
        Mutation::Consensus,
        Mutation::TokenCopies,
        Mutation::RingCheck,
        Mutation::ForgetParts,
        Mutation::Congestion,
        Mutation::HoldBack,
        Mutation::FairScheduling,
        Mutation::Backpressure,
        Mutation::ReaderLimits,
        Mutation::Failover,
        Mutation::LinkTimeout,
        Mutation::MtuDiscovery,
        Mutation::SafTransfer,
        Mutation::SafQuorum,
        Mutation::SafRevocation,
        Mutation::SafResendOrder,
        Mutation::SafEventsOnce,
        Mutation::SafMessagesOnce,
        Mutation::StepDown,
        Mutation::PromiseWait,
        Mutation::StallBudget,
        Mutation::SilentRemoval,
        Mutation::ShortProbation,
        Mutation::MinorityRing,
    ];
}

/// The disabled rules, and where sequence numbers start.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Rules {
    off: u64,
    start: Seq,
}

impl Rules {
    #[inline]
    pub fn on(self, rule: Mutation) -> bool {
        !cfg!(any(feature = "mutation", feature = "simulated")) || self.off & 1 << rule as u32 == 0
    }

    #[cfg(any(feature = "mutation", feature = "simulated"))]
    pub fn switch_off(&mut self, rule: Mutation) {
        self.off |= 1 << rule as u32;
    }

    /// The sequence number before a ring's first frame. It is also the `token_seq` of the token's first hop.
    pub fn start(self) -> Seq {
        self.start
    }

    #[cfg(feature = "simulated")]
    pub fn start_at(&mut self, start: Seq) {
        self.start = start;
    }
}
