//! Detects a ring that re-forms repeatedly. Joins, clean shutdowns and planned rings do not count.
//!
//! A ring is *planned* if a node has formed it on purpose, for example to apply a reloaded timeout. To the other
//! members that looks like a lost token, so the node tells them during service synchronization. A ring with unchanged
//! members therefore counts only when that has ended.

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
    /// Whether the installed ring has the members of its predecessor, and no member has yet called it planned.
    is_unexplained: bool,
    /// Whether this node has asked for a new ring on purpose since the last completed synchronization.
    has_planned: bool,
}

impl Disruptions {
    /// This node ends its ring on purpose.
    pub fn plan(&mut self) {
        self.has_planned = true;
    }

    /// Whether this node must announce that it has planned the new ring.
    pub fn has_planned(&self) -> bool {
        self.has_planned
    }

    /// A member has announced that it has planned the installed ring.
    pub fn excuse(&mut self) {
        self.is_unexplained = false;
    }

    /// A ring is installed. `lost` are the nodes that have left, if any of them has failed. `repeats` is true if no
    /// node has left or joined.
    pub fn on_install(&mut self, lost: Option<&[NodeId]>, repeats: bool, config: &TotemConfig, now: Instant) {
        // The previous ring counts if it has ended before its synchronization could explain it.
        if std::mem::replace(&mut self.is_unexplained, repeats) {
            self.record(&[], config, now);
        }
        if let Some(lost) = lost {
            self.record(lost, config, now);
        }
    }

    /// Service synchronization has ended on the installed ring.
    pub fn on_synchronized(&mut self, config: &TotemConfig, now: Instant) {
        self.has_planned = false;
        if std::mem::take(&mut self.is_unexplained) {
            self.record(&[], config, now);
        }
    }

    /// Records one disruption.
    fn record(&mut self, lost: &[NodeId], config: &TotemConfig, now: Instant) {
        if now >= self.until {
            (self.count, self.first, self.last_lost) = (0, now, Vec::new());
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rings_with_the_same_members_count_unless_a_member_has_planned_them() {
        let (config, now) = (TotemConfig::default(), Instant(1));
        for (is_planned, synchronizes, is_unstable) in [(true, true, false), (false, true, true), (false, false, true)]
        {
            let mut disruptions = Disruptions::default();
            for _ in 0..=UNSTABLE {
                disruptions.on_install(None, true, &config, now);
                if is_planned {
                    disruptions.excuse();
                }
                if synchronizes {
                    disruptions.on_synchronized(&config, now);
                }
            }
            assert_eq!(disruptions.is_unstable(now), is_unstable, "{disruptions:?}");
        }
    }
}
