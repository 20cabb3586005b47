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
    pub(in crate::ring) fn reprieve(&self, me: NodeId, now: Instant) -> Option<Reprieve> {
        let (leases, terms) = (&self.monitor.leases, self.monitor.leases.terms?);
        let is_final = |member: &Member| matches!(member.rejected, Some(Cause::Left | Cause::Resigned));
        let is_possible = self.state == State::Gather && self.is_closed() && self.rule.has_quorum();
        if !is_possible || leases.all().any(|(_, member)| is_final(member)) {
            return None;
        }
        let remaining = Some(self.remaining(me)).filter(|ring| *ring != self.admission.demanded)?;
        let reprieve = if self.rule.could_be_quorate(&remaining) {
            // A majority that was not paused has not missed its own removal, so the others have really left.
            let surprised = self.monitor.surprised().filter(|_| !self.rule.is_majority(remaining));
            let awaited = leases.nodes(|member| member.rejected.is_some_and(|cause| cause != Cause::Ended));
            Reprieve { until: self.monitor.resumed().max(surprised)? + terms.round(), awaited }
        } else {
            let awaited = leases.nodes(|member| matches!(member.rejected, Some(Cause::Ended | Cause::Reported(_))));
            let lapses = awaited.iter().filter_map(|node| leases.get(*node)).map(|it| leases.lapses_at(it, terms));
            // A successor that has quorum without this node will not take its old place.
            let would_suffice = self.rule.could_be_quorate(&[&remaining[..], &awaited].concat())
                && !awaited.iter().any(|node| self.peers[*node].candidacy.says(flag::QUORATE, now));
            Reprieve { until: lapses.chain(leases.expiry(me, &self.rule)).min().filter(|_| would_suffice)?, awaited }
        };
        (reprieve.until > now && !reprieve.awaited.is_empty()).then_some(reprieve)
    }
}
