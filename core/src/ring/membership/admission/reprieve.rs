//! A *reprieve* is a time for which a quorate ring postpones the removal of members that will probably be back at once.
//!
//! Some rings do harm even if they last only for a moment:
//!
//! - A daemon has crashed, and the rest cannot be quorate without it. A ring of the rest would stop all resources,
//!   although the daemon may be restarted within a second. Its promise binds its successor, so the rest can safely keep
//!   quorum until that promise lapses.
//! - This node was removed while it was paused, and could be quorate without the others, as with `two_node`. A ring
//!   without them would have pacemaker fence the healthy nodes.
//!
//! corosync forms neither ring, because its gather waits. During a reprieve this node likewise stays in gather, and
//! admits the returning nodes by a `rescue`. Clients see them leave and join in one membership change.

use evensong_proto::ids::NodeId;

use crate::ring::membership::cause::Cause;
use crate::ring::membership::lease::Member;
use crate::ring::membership::totem::state::State;
use crate::ring::membership::Membership;
use crate::ring::terms::Terms;
use crate::time::Instant;
use crate::wire::status::flag;

/// A reprieve that is running.
#[derive(Debug)]
pub struct Reprieve {
    pub until: Instant,
    /// The former members that are expected back.
    pub awaited: Vec<NodeId>,
}

impl Membership {
    /// The reprieve that is running, if there is one.
    pub(in crate::ring) fn reprieve(&self, me: NodeId, now: Instant) -> Option<Reprieve> {
        let leases = &self.monitor.leases;
        let terms = leases.terms?;
        let is_in_closed_gather = self.state == State::Gather && self.is_closed();
        if !is_in_closed_gather || !self.rule.has_quorum() {
            return None;
        }
        let is_final = |member: &Member| matches!(member.rejected, Some(Cause::Left | Cause::Resigned));
        if leases.all().any(|(_, member)| is_final(member)) {
            return None;
        }
        let remaining = self.remaining(me);
        if remaining == self.admission.demanded {
            return None;
        }

        let reprieve = if self.rule.could_be_quorate(&remaining) {
            self.reprieve_after_pause(&remaining, terms)?
        } else {
            self.reprieve_after_crash(&remaining, terms, me, now)?
        };
        if reprieve.until <= now || reprieve.awaited.is_empty() {
            return None;
        }
        Some(reprieve)
    }

    /// The reprieve for the members that have removed this node while it was paused. It may have ended already.
    fn reprieve_after_pause(&self, remaining: &[NodeId], terms: Terms) -> Option<Reprieve> {
        let mut surprised = self.monitor.surprised();
        // A majority that was not paused has not missed its own removal, so the others have really left.
        if surprised.is_some() && self.rule.is_majority(remaining.iter().copied()) {
            surprised = None;
        }

        let awaited = self.monitor.leases.nodes(|member| member.rejected.is_some_and(|cause| cause != Cause::Ended));
        let began = self.monitor.resumed().max(surprised)?;
        Some(Reprieve { until: began + terms.round(), awaited })
    }

    /// The reprieve for crashed daemons whose votes the `remaining` members need. It may have ended already.
    fn reprieve_after_crash(&self, remaining: &[NodeId], terms: Terms, me: NodeId, now: Instant) -> Option<Reprieve> {
        let leases = &self.monitor.leases;
        let awaited = leases.nodes(|member| matches!(member.rejected, Some(Cause::Ended | Cause::Reported(_))));

        // A restarted daemon that has quorum without this node will not take its old place.
        let has_own_quorum = |node: &NodeId| self.peers[*node].candidacy.says(flag::QUORATE, now);
        let restored_ring = [remaining, &awaited].concat();
        let would_suffice = self.rule.could_be_quorate(&restored_ring) && !awaited.iter().any(has_own_quorum);

        let awaited_members = awaited.iter().filter_map(|node| leases.get(*node));
        let lapses = awaited_members.map(|member| leases.lapses_at(member, terms));
        let own_expiry = leases.expiry(me, &self.rule);
        let until = lapses.chain(own_expiry).min()?;
        if !would_suffice {
            return None;
        }
        Some(Reprieve { until, awaited })
    }
}
