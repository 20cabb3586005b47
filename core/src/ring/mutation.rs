//! What only the simulator can set. Rules of the protocol can be switched off, one at a time, to show that
//! its checkers notice (feature `mutation`); numbers can start just before they wrap, and a node can stand in for one of
//! the original (feature `simulated`). Without these features the answers are constants and cost nothing.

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
}

impl Mutation {
    /// All of them.
    pub const ALL: [Mutation; 27] = [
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
    ];
}

/// Which rule is off, and where numbers start.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Switch {
    #[cfg(feature = "mutation")]
    off: Option<Mutation>,
    #[cfg(feature = "simulated")]
    start: Seq,
    #[cfg(feature = "simulated")]
    plain: bool,
}

impl Switch {
    /// Whether the rule holds.
    #[cfg(feature = "mutation")]
    pub fn on(self, rule: Mutation) -> bool {
        self.off != Some(rule)
    }

    /// Whether the rule holds: always.
    #[cfg(not(feature = "mutation"))]
    #[inline]
    pub fn on(self, _rule: Mutation) -> bool {
        true
    }

    /// Switches a rule off.
    #[cfg(feature = "mutation")]
    pub fn switch_off(&mut self, rule: Mutation) {
        self.off = Some(rule);
    }

    /// The number before the first frame of a ring, and that of the first hop of its token.
    #[cfg(feature = "simulated")]
    pub fn start(self) -> Seq {
        self.start
    }

    /// The same: always 0.
    #[cfg(not(feature = "simulated"))]
    #[inline]
    pub fn start(self) -> Seq {
        Seq(0)
    }

    /// Whether nodes that cannot be on this ring are passed over until they can: not by the original.
    #[cfg(feature = "simulated")]
    pub fn sets_apart(self) -> bool {
        !self.plain
    }

    /// The same: always.
    #[cfg(not(feature = "simulated"))]
    #[inline]
    pub fn sets_apart(self) -> bool {
        true
    }

    /// Whether copies of the token count as visits without a new frame: with the original.
    #[cfg(feature = "simulated")]
    pub fn counts_copies(self) -> bool {
        self.plain
    }

    /// The same: never.
    #[cfg(not(feature = "simulated"))]
    #[inline]
    pub fn counts_copies(self) -> bool {
        false
    }

    /// Whether this node stands in for corosync, whose window is fixed.
    pub fn has_fixed_window(self) -> bool {
        self.counts_copies()
    }

    /// Makes this a stand-in for a node of the original.
    #[cfg(feature = "simulated")]
    pub fn be_plain(&mut self) {
        self.plain = true;
    }

    /// Lets numbers start elsewhere; all nodes must do the same.
    #[cfg(feature = "simulated")]
    pub fn start_at(&mut self, start: Seq) {
        self.start = start;
    }
}

#[cfg(any(feature = "mutation", feature = "simulated"))]
impl<M> super::Ring<M> {
    /// Switches a rule of the protocol off.
    #[cfg(feature = "mutation")]
    pub fn switch_off(&mut self, rule: Mutation) {
        self.rules.switch_off(rule);
    }

    /// This node answers every sign of life from outside of its ring, as one of the original does.
    #[cfg(feature = "simulated")]
    pub fn emulate_corosync(&mut self) {
        self.rules.be_plain();
    }

    /// Lets the numbers of every ring start here instead of at 0; before the node starts.
    #[cfg(feature = "simulated")]
    pub fn number_from(&mut self, start: Seq) {
        self.rules.start_at(start);
        self.flow = super::flow::Flow::new(start);
        self.window = super::window::Window::behind(start);
    }
}
