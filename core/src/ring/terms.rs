//! The *terms* of a ring with fast membership: the two timeouts that its members have agreed on, and derived times.
//!
//! Members give each other *promises*: "until this time, I will not be quorate in a ring without you". A node relies on
//! the promises that it holds, its *lease*, for slightly less time than they bind their makers. The difference lets
//! it give up quorum before the others remove it. See `membership` for the protocol.

use crate::config::{FailureConfig, Inherited, NodeConfig};
use crate::time::{Instant, Span};

/// A rotation that takes longer than this is late. A node marks the token if its last productive visit is longer ago
/// than this. The time is fixed, because it must fit into the 2 s by which a gap may exceed the failure timeout.
pub const PROMPT: Span = Span::from_millis(1000);
/// The longest tick. It follows no timeout, because the contract's fixed times (a return within 3 s, and a gap of at
/// most 2 s beyond the failure timeout) apply to every timeout.
const TICK_MAX: Span = Span::from_millis(200);
/// `Terms::hold` is at least this long, or two ticks if that is less. With a shorter hold, an idle daemon would use
/// more CPU time than corosync.
const HOLD_MIN: Span = Span::from_millis(80);
/// The longest hold. Two holds and a tick fit into the second by which a tolerated silence may fall short of the
/// failure timeout.
const HOLD_MAX: Span = Span::from_millis(350);
const MARGIN_MIN: Span = Span::from_millis(100);
/// The most by which a promise exceeds the failure timeout, so that a failure does not stop delivery for noticeably
/// longer than with corosync.
const GUARD_MAX: Span = Span::from_millis(250);
/// What a lossy guest may cost the others in timeouts. The contract allows a gap of 35 s beside heavy loss, with which
/// Proxmox HA still renews its lock, and 2 s of that are for the membership change.
const GUEST_GAP: Span = Span::from_millis(33_000);

/// The timeouts that the members have agreed on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Terms {
    /// The failure timeout: how long a member may be silent before it is removed.
    pub timeout: Span,
    /// How long a member whose machine still responds, for example with a hung daemon, may stop the ring.
    pub stall_limit: Span,
}

impl From<FailureConfig> for Terms {
    fn from(config: FailureConfig) -> Terms {
        Terms { timeout: config.timeout, stall_limit: config.stall_limit }
    }
}

impl Terms {
    /// How long a promise of full length binds its maker: the failure timeout plus a *guard time*. If the guard time
    /// were taken out of the timeout, the holder would give up quorum earlier than corosync would remove it.
    pub fn promise(self) -> Span {
        self.timeout + (self.margin() + self.timeout / 100).min(GUARD_MAX)
    }

    /// The limit on the promise that a status frame may state.
    pub fn longest_promise(self) -> Span {
        self.stall_limit.max(self.promise())
    }

    /// The length of `count` ticks. A tick is the interval at which members are polled while the token is late.
    pub fn ticks(self, count: u64) -> Span {
        (self.timeout / 25).min(TICK_MAX) * count
    }

    /// The part of the failure timeout that corresponds to `consensus`. By default `consensus` is 1.2 times `token`,
    /// and the failure timeout is their sum.
    pub fn round(self) -> Span {
        self.timeout * 6 / 11
    }

    /// For how long a member may keep missing a frame, however slowly the token rotates. At the stall limit a new ring
    /// would form, and restart the count of rotations towards `fail_recv_const`.
    pub fn longest_lag(self) -> Span {
        self.stall_limit / 8 * 7
    }

    /// For how long a guest that misses requests may keep a merged ring from synchronizing. Each step of that ring
    /// renews the promises, so the gap can last one failure timeout longer than this. The lower limit applies if the
    /// operator has chosen a timeout that leaves no such time.
    pub fn admission(self) -> Span {
        (GUEST_GAP - self.timeout).max(self.timeout / 10)
    }

    /// The longest hold of an idle token: half of corosync's, which is a twelfth of the default failure timeout.
    ///
    /// A lease can be two holds old when an outage begins, so a longer hold would tolerate shorter outages than
    /// corosync. A shorter one would send more packets than corosync, whose members get a token and a merge-detect in
    /// each hold.
    pub fn hold(self) -> Span {
        (self.timeout / 24).clamp(self.shortest_hold(), HOLD_MAX)
    }

    /// The hold on a ring whose `rotation` takes this long. A rotation ages the lease as much as a hold, and spaces the
    /// packets as well, so it counts towards the hold.
    pub fn hold_beside(self, rotation: Span) -> Span {
        (self.hold() - rotation).max(self.shortest_hold())
    }

    pub fn shortest_hold(self) -> Span {
        self.ticks(2).min(HOLD_MIN).max(self.ticks(1))
    }

    /// When the token's last renewal of the lease is this old, status frames take over. This time covers two holds,
    /// because each visit proves only promises that count from the previous visit. On an idle ring, that earlier visit
    /// is up to two holds old by the time of the next renewal. A lost token is retransmitted one tick after its hold,
    /// and that copy gets a head start, so that the status frames do not crowd it out of a narrow path.
    pub fn late(self) -> Span {
        self.hold() * 2 + self.ticks(1) * 5 / 4
    }

    /// Whether the failure timeout is configured below its default. The stall limit then equals that default.
    pub fn is_shortened(self) -> bool {
        self.timeout < self.stall_limit
    }

    /// The time that a node has to react to the expiry of its lease. The node must have given up quorum within the
    /// first half of that time.
    pub fn margin(self) -> Span {
        self.ticks(1).max(MARGIN_MIN)
    }

    /// How long the holder of a full-length promise relies on it.
    pub fn lease(self) -> Span {
        self.lease_end(Instant(0), self.promise()).since(Instant(0))
    }

    /// Until when the holder relies on a `promise` of any length that counts from `start`. The two nodes' clock rates
    /// may differ by 1 %. The holder always needs the whole margin, so a very short lease ends before its `start`.
    pub fn lease_end(self, start: Instant, promise: Span) -> Instant {
        start + (promise - promise / 100) - self.margin()
    }
}

impl Inherited {
    /// The worst case if the previous daemon's record is damaged: that daemon has only just exited, and its ring may
    /// have used the default timeout even if this node has a lower one.
    pub fn unknown(config: &NodeConfig) -> Inherited {
        let promise = |FailureConfig { stall_limit, .. }| Terms { timeout: stall_limit, stall_limit }.promise();
        Inherited(Vec::from_iter(config.ring_timers().failure.map(|failure| (Inherited::ANYONE, promise(failure)))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rotation_counts_towards_the_hold() {
        let terms = Terms { timeout: Span::from_millis(7200), stall_limit: Span::from_millis(7200) };
        let holds = [0, 60, 500].map(|ms| terms.hold_beside(Span::from_millis(ms)));
        assert_eq!(holds, [300, 240, 200].map(Span::from_millis));
    }

    #[test]
    fn a_guest_gets_what_the_failure_timeout_leaves_of_the_longest_gap() {
        let terms = |ms| Terms { timeout: Span::from_millis(ms), stall_limit: Span::from_millis(ms) };
        let times = [8000, 26_620, 30_000, 66_000].map(|ms| terms(ms).admission().as_millis());
        assert_eq!(times, [25_000, 6380, 3000, 6600]);
    }

    /// A lease is shorter than its promise by the margin of 200 ms, and by 1 % for the difference of the clock rates.
    #[test]
    fn the_whole_margin_is_deducted_even_from_a_short_promise() {
        let terms = Terms { timeout: Span::from_millis(8000), stall_limit: Span::from_millis(8000) };
        let at = |ms| Instant(0) + Span::from_millis(ms);
        let ends = [8000, 1000, 100, 0].map(|ms| terms.lease_end(at(1000), Span::from_millis(ms)));
        assert_eq!(ends, [8720, 1790, 899, 800].map(at));
    }
}
