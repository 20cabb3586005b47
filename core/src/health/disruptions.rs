//! Detects a ring that re-forms repeatedly. Joins and clean shutdowns do not count.

use evensong_proto::ids::NodeId;

use super::{membership_change_time, Fault};
use crate::config::TotemConfig;
use crate::time::{Instant, Span};

/// This many disruptions in a series make the membership unstable.
const UNSTABLE: u32 = 3;
/// A series ends after a quiet period of this many times the sum of `token` and `consensus`.
const QUIET: u64 = 10;

/// The latest series of disruptions: new rings that lost a failed member, or that re-formed with the same members.
#[derive(Debug, Default)]
pub struct Disruptions {
    count: u32,
    first: Instant,
    until: Instant,
    last_lost: Vec<NodeId>,
}

impl Disruptions {
    /// Records one disruption.
    pub fn record(&mut self, lost: &[NodeId], config: &TotemConfig, now: Instant) {
        if now >= self.until {
            *self = Disruptions { first: now, ..Disruptions::default() };
        }
        self.count = self.count.saturating_add(1);
        self.until = now.after(Span(membership_change_time(config).0.saturating_mul(QUIET)));
        if !lost.is_empty() {
            self.last_lost = lost.to_vec();
        }
    }

    /// Whether a series of at least `UNSTABLE` disruptions is in progress.
    #[inline]
    pub fn is_unstable(&self, now: Instant) -> bool {
        self.count >= UNSTABLE && now < self.until
    }

    /// Describes the series.
    pub fn fault(&self, now: Instant) -> Fault {
        Fault::Unstable { count: self.count, within: now.since(self.first), last_lost: self.last_lost.clone() }
    }
}
