//! The timeouts of a leased ring, and those that follow from them.

use crate::config::{FailureConfig, Inherited, NodeConfig};
use crate::time::Span;

const TICK_MAX: Span = Span::from_millis(200);
/// With a shorter hold, an idle daemon would use more CPU time than corosync.
const HOLD_MIN: Span = Span::from_millis(80);
const MARGIN_MIN: Span = Span::from_millis(100);
/// The most by which a promise exceeds the failure timeout, so that no gap is noticeably longer than on corosync.
const GUARD_MAX: Span = Span::from_millis(250);

/// The timeouts that the members have agreed on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Terms {
    /// The failure timeout.
    pub timeout: Span,
    pub stall_limit: Span,
}

impl From<FailureConfig> for Terms {
    fn from(config: FailureConfig) -> Terms {
        Terms { timeout: config.timeout, stall_limit: config.stall_limit }
    }
}

impl Terms {
    /// How long a whole promise binds its maker. Its holder needs a guard time to step down, and would leave before
    /// corosync removes it if that were taken from the timeout.
    pub fn promise(self) -> Span {
        self.timeout + (self.margin() + self.timeout / 100).min(GUARD_MAX)
    }

    /// No status is believed that states a longer one.
    pub fn longest_promise(self) -> Span {
        self.stall_limit.max(self.promise())
    }

    pub fn ticks(self, count: u64) -> Span {
        (self.timeout / 25).min(TICK_MAX) * count
    }

    /// The longest hold of an idle token.
    pub fn hold(self) -> Span {
        self.ticks(2).min(HOLD_MIN).max(self.ticks(1))
    }

    /// A lease of this age is renewed by status. The token of an idle ring renews it from the visit before the last.
    pub fn late(self) -> Span {
        self.hold() * 2 + self.ticks(1)
    }

    /// Whether the setting is below the default.
    pub fn is_shortened(self) -> bool {
        self.timeout < self.stall_limit
    }

    /// The time that a node has to react, of which stepping down may take half.
    pub fn margin(self) -> Span {
        self.ticks(1).max(MARGIN_MIN)
    }

    /// How long the holder of a whole promise relies on it.
    pub fn lease(self) -> Span {
        self.lease_of(self.promise())
    }

    /// The same for a promise of any length. Clock rates may differ by 1 %.
    pub fn lease_of(self, promise: Span) -> Span {
        promise - self.margin() - promise / 100
    }
}

impl Inherited {
    /// The most that a daemon with this configuration can have promised, if it has only just ended.
    pub fn unknown(config: &NodeConfig) -> Inherited {
        let left = config.ring_timers().failure.map_or(Span::ZERO, |failure| Terms::from(failure).promise());
        Inherited { left, holders: None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rest_of_a_promise_keeps_the_whole_margin() {
        let terms = Terms { timeout: Span::from_millis(8000), stall_limit: Span::from_millis(8000) };
        let leases = [8000, 1000, 150].map(|ms| terms.lease_of(Span::from_millis(ms)));
        assert_eq!(leases, [7720, 790, 0].map(Span::from_millis));
    }
}
