//! The decisions of [`Leases`] about rings and quorum. They keep the safety rule, whatever the rest of the membership
//! code decides: a node reports quorum only if that breaks none of its promises, and only while its own lease lasts.

use evensong_proto::ids::NodeId;

use super::expiry::lease_expiry;
use super::{Change, Leases, Permit};
use crate::output::Output;
use crate::ring::env::Outputs;
use crate::ring::timer::Timer;
use crate::time::{Instant, Span};
use crate::votes::QuorumRule;
use crate::wire::commit::{LeaseOffer, FAILURE_TIMEOUT_MS};

impl Leases {
    /// Takes over the promises of the daemon that ran here before. Returns whether there were any.
    pub fn start(&mut self, now: Instant) -> bool {
        let inherited = std::mem::take(&mut self.inherited);
        let has_inherited = !inherited.0.is_empty();
        self.promises.inherit(inherited, now);
        has_inherited
    }

    /// Updates the record for the next daemon. This must precede every frame that makes a promise.
    #[inline]
    pub fn record(&mut self, now: Instant, outputs: &mut Outputs) {
        if let Some(promises) = self.promises.take_record(now) {
            outputs.push_back(Output::StorePromises(Box::new(promises)));
        }
    }

    /// Permits a ring of these sorted `members`, or returns the time from which it will be permitted.
    pub fn permit(
        &self,
        members: &[NodeId],
        change: Change,
        me: NodeId,
        rule: &QuorumRule,
        now: Instant,
    ) -> Result<Permit, Instant> {
        let rivals = self.watched.nodes(|member| member.rejects().binary_search(&me).is_ok());
        self.promises.permit(members, &rivals, change, rule, now)
    }

    /// Records the ring that this node commits to.
    pub fn adopt(&mut self, permit: Permit) {
        self.owed = permit.owed();
        self.promises.adopt(permit);
    }

    /// The adopted ring has ended, or was never installed.
    pub fn abandon(&mut self) {
        self.promises.abandon();
    }

    /// For how long the adopted ring must withhold quorum.
    pub fn owed(&self) -> Span {
        self.owed
    }

    /// Takes the time that all members together owe from the commit token's second rotation. A ring that extends a
    /// quorate one owes nothing, and a classic ring, which has no `offer`, cannot withhold quorum. The promises may
    /// come from a ring with a longer timeout, so only the highest possible one limits a corrupt value.
    pub fn agree(&mut self, offer: Option<&LeaseOffer>) {
        self.owed = match offer {
            Some(offer) if !offer.extends_quorum => {
                let owed_ms = offer.owed_ms.min(2 * FAILURE_TIMEOUT_MS.end());
                Span::from_millis(owed_ms.into())
            }
            _ => Span::ZERO,
        };
    }

    /// The adopted ring is installed. It withholds quorum for the time that it owes.
    pub fn on_install(&mut self, is_alone: bool, now: Instant) {
        self.suspension.on_install(self.owed, now);
        if self.owed > Span::ZERO {
            self.promises.share(self.owed, now);
        } else if !is_alone {
            self.promises.settle();
        }
    }

    /// Whether quorum is suspended in advance, because the ring lacks only the vote of its quorum device.
    pub fn awaits_vote(&self) -> bool {
        self.suspension.awaits_vote()
    }

    pub fn set_awaits_vote(&mut self, awaits_vote: bool) {
        self.suspension.set_awaits_vote(awaits_vote);
    }

    pub fn withhold_until(&mut self, until: Instant) {
        self.suspension.withhold_until(until);
    }

    /// Whether this node must tell its clients that it is not quorate.
    #[inline]
    pub fn suspends_quorum(&self) -> bool {
        self.suspension.is_active()
    }

    /// When this node's lease expires; see [`lease_expiry`].
    pub fn expiry(&self, me: NodeId, rule: &QuorumRule) -> Option<Instant> {
        lease_expiry(&self.watched, &self.from_candidates, me, rule)
    }

    /// Suspends quorum, because the lease has expired.
    pub fn suspend_quorum(&mut self) {
        self.suspension.step_down();
    }

    /// Ends that suspension if the members have renewed the lease.
    pub fn step_up(&mut self, me: NodeId, rule: &QuorumRule, now: Instant) {
        if self.suspension.is_active() && self.expiry(me, rule).is_none_or(|expiry| expiry > now) {
            self.suspension.on_renewal();
        }
    }

    pub fn next_timer(&self) -> Timer {
        self.suspension.next_timer()
    }

    /// Returns true if the timer expires at `due`.
    pub fn expire(&mut self, due: Instant) -> bool {
        self.suspension.expire(due)
    }

    /// Until when the installed ring withholds quorum, if it does.
    pub fn withholds_until(&self) -> Option<Instant> {
        self.suspension.owed_until()
    }

    /// Returns true once when that time has come.
    #[inline]
    pub fn take_withholding_due(&mut self) -> bool {
        self.suspension.take_due()
    }

    /// A member has announced that the promises to absent nodes have expired, or that an operator has overridden them.
    /// `members` are those of the ring, unless it has ended meanwhile.
    pub fn end_withholding(&mut self, members: Option<&[NodeId]>) {
        if let Some(members) = members {
            if self.withholds_until().is_some() {
                self.promises.keep_only(members);
            }
        }
        self.suspension.end_withholding();
    }

    /// Asserts the safety rule, when the installed ring reports quorum.
    pub fn assert_may_be_quorate(&self, now: Instant) {
        assert!(self.withholds_until().is_none(), "quorum must wait for the promises of all members");
        assert!(!self.promises.is_broken_by_quorum(now), "quorum must not break a promise");
    }
}
