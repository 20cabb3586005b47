//! The times of the contract. Every check takes them from here: the scenarios, the simulator's fault profiles and the
//! failover benchmark.

use std::time::Duration;

/// The time that a membership change may take, in addition to the timeout that detects the fault.
pub(crate) const CHANGE: Duration = Duration::from_secs(2);
/// What the contract means by "at once" and "at the same time".
pub const AT_ONCE: Duration = Duration::from_millis(500);
/// Each bound grows by this many rotations of the token.
const ROTATIONS: u32 = 20;

/// Why delivery stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// A daemon has ended on a running host, and the other nodes can keep quorum.
    Crash,
    /// A daemon hangs on a running host.
    Hang,
    /// Any other fault of a node or link.
    Silence,
}

/// The operator's timeouts and the speed of the network, from which the bounds follow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// The failure timeout *F*.
    pub failure: Duration,
    /// *S*, the limit for a hung daemon.
    pub stall_limit: Duration,
    /// The longest time that the network needs to carry the token around the ring.
    pub rotation: Duration,
}

impl Bounds {
    fn grown(self, time: Duration) -> Duration {
        time + ROTATIONS * self.rotation
    }

    /// The time for something that must happen at once.
    pub fn at_once(self) -> Duration {
        self.grown(AT_ONCE)
    }

    /// For how long one fault may stop delivery among the other nodes.
    pub fn gap(self, cause: Cause) -> Duration {
        match cause {
            Cause::Crash => self.at_once(),
            Cause::Hang => self.grown(self.stall_limit + CHANGE),
            Cause::Silence => self.grown(self.failure + CHANGE),
        }
    }

    /// A single fault that is shorter than this removes no node. It is the timeout less the time for a membership
    /// change, and at least the half that the manual promises for a short timeout.
    pub fn survived(self, cause: Cause) -> Duration {
        let timeout = match cause {
            Cause::Crash => Duration::ZERO,
            Cause::Hang => self.stall_limit,
            Cause::Silence => self.failure,
        };
        timeout.saturating_sub(CHANGE).max(timeout / 2)
    }

    /// The time within which a node that has contact again must be back.
    pub fn back(self) -> Duration {
        self.grown(Duration::from_secs(3))
    }

    /// The same for a node that has used up a stall budget, or whose ring is disturbed meanwhile.
    pub fn longest_wait(self) -> Duration {
        self.grown(Duration::from_secs(15))
    }

    /// The time after the last contact by which the failure timeout has acted: a silent host is out, and a promise to
    /// it has ended.
    pub fn expiry(self) -> Duration {
        self.failure + self.at_once()
    }

    /// The time after a pause within which a node must report that it has lost quorum. If its clock has stood still,
    /// it also gets the time that the clock has `missed`, up to *F* in all.
    pub fn resume(self, missed: Duration) -> Duration {
        let usual = Duration::from_millis(1600);
        self.grown((usual + missed).min(self.failure).max(usual))
    }
}
