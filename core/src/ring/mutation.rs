//! Settings that only the simulator changes. Its self-test disables one rule at a time, to show that the checkers
//! notice (feature `mutation`). Its stand-in for corosync lacks some rules, and sequence numbers can start just before
//! they wrap (feature `simulated`). Without these features, every rule is a constant.

use crate::seq::Seq;

/// A rule that can be switched off.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mutation {
    /// Frames that the token asks for are sent again.
    RetransmitList,
    /// Missing frames are asked for.
    Asking,
    /// A node that lacks frames lowers the token's aru.
    LowerAru,
    /// Frames are let go, and safe messages delivered, only after two rotations confirm them.
    TwoRotations,
    /// Safe messages wait.
    SafeWait,
    /// Frames of the old ring are copied in recovery.
    RecoveryCopies,
    /// Recovery ends only when all were seen to have all, twice.
    InstallWait,
    /// Behind a gap of the old ring only senders that are still there count.
    TransitionalFilter,
    /// The number of a ring is stored before it is used.
    RingSeqStore,
    /// A ring needs everyone's agreement.
    Consensus,
    /// Copies of a token are recognized.
    TokenCopies,
    /// Frames of other rings are not stored.
    RingCheck,
    /// Parts of messages of nodes that left are forgotten.
    ForgetParts,
    /// The window follows delay and loss.
    Congestion,
    /// The change of membership is worked off before messages of clients go out.
    HoldBack,
    /// Local clients take turns for the queue in front of the token.
    FairScheduling,
    /// Senders wait for a reader beyond its soft limit.
    Backpressure,
    /// A reader is disconnected only at the hard limit or after the timeout.
    ReaderLimits,
    /// knet sends data on other links than the preferred one. The simulator applies this and the next two.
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
    /// Undelivered calls keep their order on the next ring.
    SafResendOrder,
    /// A merge delivers no retained event again.
    SafEventsOnce,
    /// A merge restores no consumed message.
    SafMessagesOnce,
    /// Duplicate tokens do not count towards an idle ring.
    IdleCount,
    /// A node whose lease has expired steps down.
    StepDown,
    /// A silent member is removed only when the promise to it has expired.
    PromiseWait,
    /// A member that stalls the ring again and again is removed.
    StallBudget,
    /// Each ring gets a new salt for its session keys. The simulator applies this.
    FreshSalts,
    /// A classic gather does not start for a stale frame, during synchronization, after a stall, or again for a join that
    /// adds nothing.
    CalmGather,
    /// A lost token is retransmitted after a few rotation times.
    QuickRetransmit,
    /// A silent member is removed as soon as the promise to it has expired.
    SilentRemoval,
    /// The first removal of a node earns only a short probation.
    ShortProbation,
    /// Nodes that step down get time to form a ring together.
    MinorityRing,
}

impl Mutation {
    /// The rules that the stand-in for corosync lacks.
    pub const NOT_IN_COROSYNC: [Mutation; 2] = [Mutation::IdleCount, Mutation::CalmGather];
    /// The rules of the self-test.
    pub const ALL: [Mutation; 33] = [
        Mutation::RetransmitList,
        Mutation::Asking,
        Mutation::LowerAru,
        Mutation::TwoRotations,
        Mutation::SafeWait,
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

    /// The number before the first frame of a ring, and that of the first hop of its token.
    pub fn start(self) -> Seq {
        self.start
    }

    #[cfg(feature = "simulated")]
    pub fn start_at(&mut self, start: Seq) {
        self.start = start;
    }
}
