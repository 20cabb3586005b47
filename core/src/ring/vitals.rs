//! A read-only view of the ring for health checks.

use super::{Ring, State};
use crate::config::TotemConfig;
use crate::health::{Disruptions, Fault};
use crate::time::{Instant, Span};

/// The ring at one instant.
#[derive(Debug)]
pub struct Vitals<'a, M> {
    ring: &'a Ring<M>,
    now: Instant,
}

impl<'a, M> Vitals<'a, M> {
    /// Views a ring.
    pub fn of(ring: &'a Ring<M>, now: Instant) -> Self {
        Vitals { ring, now }
    }

    /// The last token visit at which all members had every frame, or more frames than before.
    /// `None` during a membership change.
    #[inline]
    pub fn progress(&self) -> Option<Instant> {
        let ring = self.ring;
        let visit = if ring.is_alone() { self.now } else { ring.flow.stuck_since };
        (ring.is_operational() && !ring.syncing).then_some(visit)
    }

    /// Whether more time has passed since a token visit than an idle ring needs for a rotation.
    #[inline]
    pub fn is_overdue(&self, visit: Instant) -> bool {
        let TotemConfig { token, hold, .. } = self.ring.config;
        self.now.since(visit) > Span((token.0 / 2).max(hold.0.saturating_add(token.0 / 4)))
    }

    /// What keeps the ring itself from delivering; service synchronization is not its fault.
    pub fn fault(&self) -> Option<Fault> {
        let ring = self.ring;
        let stuck = self.is_overdue(ring.flow.stuck_since);
        let lagging = ring.stall.lagging.filter(|(_, visit)| stuck && !self.is_overdue(*visit));
        let not_receiving = lagging.map(|(member, _)| Fault::NotReceiving(member));
        match &ring.state {
            State::Gather => Some(Fault::NoConsensus(ring.forming.awaited())),
            State::Commit(members) => Some(Fault::NotInstalled(members.clone())),
            State::Recovery(recovery) => not_receiving.or_else(|| Some(Fault::NotInstalled(recovery.members.clone()))),
            State::Operational if stuck && !ring.is_alone() => not_receiving.or(Some(Fault::TokenLate)),
            State::Operational | State::Idle | State::Left => None,
        }
    }

    /// Why running nodes are kept out of the ring.
    pub fn exclusion(&self) -> Option<Fault> {
        let any = |nodes: Vec<_>| Some(nodes).filter(|nodes| !nodes.is_empty());
        let backoff = any(self.ring.backoff.excluded(self.now)).map(Fault::MergeBackoff);
        backoff.or_else(|| any(self.ring.apart.excluded(self.now)).map(Fault::PartialConnectivity))
    }

    /// Unplanned membership changes.
    pub fn disruptions(&self) -> &'a Disruptions {
        &self.ring.disruptions
    }
}
