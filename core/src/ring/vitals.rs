//! A read-only view of the ring for health checks.

use super::Ring;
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
        let visit = if ring.membership.is_singleton() { self.now } else { ring.detector.progress_at() };
        ring.sends_regular().then_some(visit)
    }

    /// Whether more time has passed since a token visit than an idle ring needs for a rotation.
    #[inline]
    pub fn is_overdue(&self, visit: Instant) -> bool {
        let TotemConfig { token, hold, .. } = self.ring.env.config;
        self.now.since(visit) > Span((token.0 / 2).max(hold.0.saturating_add(token.0 / 4)))
    }

    /// What keeps the ring itself from delivering; service synchronization is not its fault.
    pub fn fault(&self) -> Option<Fault> {
        let ring = self.ring;
        let stuck = self.is_overdue(ring.detector.progress_at());
        let lagging = ring.detector.lagging().filter(|(_, visit)| stuck && !self.is_overdue(*visit));
        let late = (stuck && ring.has_peers()).then_some(Fault::TokenLate);
        lagging.map(|(member, _)| Fault::NotReceiving(member)).or_else(|| ring.membership.fault()).or(late)
    }

    /// Why running nodes are kept out of the ring.
    pub fn exclusion(&self) -> Option<Fault> {
        self.ring.membership.exclusion(self.now)
    }

    /// Unplanned membership changes.
    pub fn disruptions(&self) -> &'a Disruptions {
        self.ring.membership.disruptions()
    }
}
