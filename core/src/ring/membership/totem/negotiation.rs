//! Negotiates, in the commit token, whether a new ring is *leased* (uses fast membership) and with which timeouts.
//!
//! The representative appends a `LeaseOffer` to the commit token, and each member raises any timeout in it that is
//! below its own. A daemon without fast membership forwards the token without the offer. So the ring is leased if the
//! token still has the offer in its second rotation, which all members see. The agreed timeouts are the ring's `Terms`.

use evensong_proto::cursor::Order;
use evensong_proto::ids::{NodeId, RingId};

use crate::output::SentinelOrders;
use crate::ring::terms::Terms;
use crate::ring::timer::Timer;
use crate::time::{Instant, Span};
use crate::wire::commit::{CommitToken, LeaseOffer};
use crate::wire::status::{Body, Incarnation, StatusFrame};

/// The delay before a new ring is formed to apply a lowered timeout. A ring uses the highest timeout of its members, so
/// the delay gives the other nodes time to reload too, and one new ring then suffices.
const RELOAD_SPREAD: Span = Span::from_millis(2000);

/// The result of the negotiation for a leased ring that is in recovery.
#[derive(Debug)]
pub struct Agreement {
    pub ring: RingId,
    pub terms: Terms,
    pub members: Vec<(NodeId, Incarnation)>,
}

impl Agreement {
    /// The frames that this node's sentinel process sends to the other members if the daemon exits or hangs.
    pub fn sentinel_orders(&self, from: NodeId, incarnation: Incarnation) -> SentinelOrders {
        let frame = |body| {
            let frame = StatusFrame { from, to: NodeId(0), incarnation, ring: self.ring, body };
            frame.encode(Order::NATIVE).into()
        };
        let peers = self.members.iter().map(|(node, _)| *node).filter(|node| *node != from).collect();
        SentinelOrders { peers, ended: frame(Body::Ended), stalled: frame(Body::Stalled), tick: self.terms.ticks(1) }
    }
}

/// The terms that this node has offered, and the outcome of the negotiation.
#[derive(Debug, Default)]
pub struct Negotiation {
    offered: Option<Terms>,
    /// The terms from a configuration reload since that offer.
    reloaded: Option<Terms>,
    terms: Option<Terms>,
    /// The agreement for the ring in recovery, kept until its first regular token arrives.
    agreement: Option<Agreement>,
    is_leased: bool,
    /// Expires when a new ring must be formed to apply changed settings.
    renew: Timer,
}

impl Negotiation {
    /// During the commit token's first rotation, adds this node's timeouts (`own`) and incarnation (`run`) to the
    /// offer. A node without fast membership passes `None`, which removes the offer. `owed` is how long this node
    /// needs the ring to withhold quorum. It is `None` if the new ring includes all members of a ring in which this
    /// node is already quorate, so that no member's promises to other nodes matter.
    pub(super) fn sign(&mut self, token: &mut CommitToken, own: Option<Terms>, run: Incarnation, owed: Option<Span>) {
        self.offered = own;
        self.reloaded = None;
        self.renew.stop();
        self.agreement = None;

        let is_representative = token.memb_index == 0;
        if is_representative {
            let incarnations = vec![Incarnation::default(); token.addrs.len()];
            token.lease = Some(LeaseOffer { incarnations, ..LeaseOffer::default() });
        }
        let Some(own) = own else {
            token.lease = None;
            return;
        };
        let Some(offer) = &mut token.lease else { return };

        let ms = |span: Span| u32::try_from(span.as_millis()).unwrap_or(u32::MAX);
        offer.timeout_ms = offer.timeout_ms.max(ms(own.timeout));
        offer.stall_limit_ms = offer.stall_limit_ms.max(ms(own.stall_limit));
        match owed {
            Some(owed) => offer.owed_ms = offer.owed_ms.max(ms(owed)),
            None => offer.extends_quorum = true,
        }
        offer.incarnations[token.memb_index as usize] = run;
    }

    /// Reads the result from the commit token's second rotation.
    pub(super) fn conclude(&mut self, token: &CommitToken) {
        let ms = |ms: u32| Span::from_millis(ms.into());
        self.agreement = token.lease.as_ref().map(|offer| Agreement {
            ring: token.ring,
            terms: Terms { timeout: ms(offer.timeout_ms), stall_limit: ms(offer.stall_limit_ms) },
            members: token.addrs.iter().copied().zip(offer.incarnations.iter().copied()).collect(),
        });
        self.terms = self.agreement.as_ref().map(|agreement| agreement.terms);
        if self.terms.is_none() {
            self.is_leased = false;
        }

        // If this node reloaded after it had made its offer, but another member has offered the new terms already, no
        // further ring is needed.
        if self.reloaded.is_some() && self.terms == self.reloaded {
            self.renew.stop();
        }
    }

    /// The ring in recovery has ended before its first regular token arrived.
    pub(super) fn abandon(&mut self) {
        self.agreement = None;
    }

    pub fn agreement(&self) -> Option<&Agreement> {
        self.agreement.as_ref()
    }

    /// Returns the agreement once, when the ring's first regular token arrives.
    #[inline]
    pub(super) fn take_agreement(&mut self) -> Option<Agreement> {
        self.agreement.take()
    }

    /// A ring with this number of `members` has been installed. `own` are this node's timeouts.
    pub(super) fn on_install(&mut self, members: usize, own: Option<Terms>) {
        if members == 1 {
            self.reset(own);
        } else {
            self.is_leased = self.terms.is_some();
        }
    }

    /// The terms of the last ring that reached recovery; `None` if that ring is classic, and on a ring of one.
    #[inline]
    pub fn terms(&self) -> Option<Terms> {
        self.terms
    }

    /// Whether leases may replace corosync's timeouts. That requires every node that may be quorate with this one to
    /// obey its lease. It holds from the installation of a leased ring until a classic ring reaches recovery. On a ring
    /// of one, it holds if this node has fast membership.
    pub fn is_leased(&self) -> bool {
        self.is_leased
    }

    /// A ring of one has nothing to negotiate, and simply takes this node's `own` timeouts.
    pub fn reset(&mut self, own: Option<Terms>) {
        *self = Negotiation::alone(own);
    }

    /// The state for a ring of one.
    pub fn alone(own: Option<Terms>) -> Negotiation {
        Negotiation { offered: own, is_leased: own.is_some(), ..Negotiation::default() }
    }

    /// Schedules a new ring if the reloaded settings (`own`) would change the terms of the current one. A lower stall
    /// limit alone schedules none.
    pub fn reconfigure(&mut self, own: Option<Terms>, now: Instant) {
        self.reloaded = own;

        let exceeds = |own: Terms, terms: Terms| own.timeout > terms.timeout || own.stall_limit > terms.stall_limit;
        match (self.offered, own, self.terms) {
            // The reload has switched fast membership on.
            (None, Some(_), _) => self.renew.set(now),
            // The reload has switched fast membership off, and the ring is leased.
            (Some(_), None, Some(_)) => self.renew.set(now),
            // This node needs a longer timeout than the ring has.
            (_, Some(own), Some(terms)) if exceeds(own, terms) => self.renew.set(now),
            // This node's offer may have determined the ring's failure timeout, and the reload has lowered it.
            (Some(old), Some(own), Some(terms)) if old.timeout == terms.timeout && own.timeout < old.timeout => {
                self.renew.set(now.after(RELOAD_SPREAD));
            }
            _ => self.renew.stop(),
        }
    }

    #[inline]
    pub fn next_timer(&self) -> Timer {
        self.renew
    }

    /// Returns true if a new ring for changed settings is due at this time.
    pub fn expire(&mut self, due: Instant) -> bool {
        self.renew.expire(due)
    }

    pub fn postpone_renewal(&mut self, until: Instant) {
        self.renew.set(until);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reload_during_the_commit_needs_another_ring_only_for_other_terms() {
        let config = |ms| Terms { timeout: Span::from_millis(ms), stall_limit: Span::from_millis(ms) };
        for (agreed, renews) in [(6600, false), (2200, true)] {
            let lease = Some(LeaseOffer { timeout_ms: agreed, stall_limit_ms: agreed, ..LeaseOffer::default() });
            let token = CommitToken { lease, ..CommitToken::new(RingId::default(), Vec::new(), false) };
            let terms = Some(config(2200));
            let mut negotiation = Negotiation { offered: Some(config(2200)), terms, ..Negotiation::default() };
            negotiation.reconfigure(Some(config(6600)), Instant(1));
            negotiation.conclude(&token);
            assert_eq!(negotiation.renew.is_running(), renews);
        }
    }
}
