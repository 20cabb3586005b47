//! The times of the contract. Every check takes them from here: the scenarios, the simulator's fault profiles and the
//! failover benchmark.

use std::time::Duration;

/// The time that a membership change may take, in addition to the timeout that detects the fault.
pub(crate) const CHANGE: Duration = Duration::from_secs(2);
/// What the contract means by "at once" and "at the same time".
pub const AT_ONCE: Duration = Duration::from_millis(500);
/// Cuts that happen within this time of each other count as one split.
pub(crate) const ONE_SPLIT: Duration = Duration::from_millis(100);
/// No gap beside a node with heavy loss may be longer. With this one, Proxmox HA still renews its lock in time.
const GAP_UNDER_HEAVY_LOSS: Duration = Duration::from_secs(35);
/// The longest silences that never remove a node, by the timeout, in milliseconds (`docs/reference/LIMITS.md`). Beyond
/// the last timeout, the silence grows by 0.99 of the difference.
const SILENCES: [(u32, u32); 6] = [(0, 0), (500, 270), (1000, 650), (2000, 1500), (5000, 3950), (4_005_000, 3_963_950)];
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

    /// No gap inside the fault model may be longer, even where [`Bounds::gap`] is only measured.
    pub fn longest_gap(self, cause: Cause) -> Duration {
        let timeout = if cause == Cause::Hang { self.stall_limit } else { self.failure };
        self.grown(2 * (timeout + CHANGE))
    }

    /// The longest gap beside a node with heavy loss, which is outside the model. If the operator's timeout leaves no room
    /// for that limit, a token that gets through at the last moment may add a second timeout.
    pub fn gap_under_heavy_loss(self) -> Duration {
        let usual = self.gap(Cause::Silence);
        match self.failure + CHANGE < GAP_UNDER_HEAVY_LOSS {
            true => self.grown(GAP_UNDER_HEAVY_LOSS),
            false => usual + self.failure,
        }
    }

    /// A single fault that is no longer than this removes no node. A distant member gets two round trips less.
    pub fn survived(self, cause: Cause) -> Duration {
        let timeout = match cause {
            Cause::Crash => Duration::ZERO,
            Cause::Hang => self.stall_limit,
            Cause::Silence => self.failure,
        };
        let ms = |ms: u32| Duration::from_millis(ms.into());
        let next = SILENCES.partition_point(|(known, _)| ms(*known) <= timeout).min(SILENCES.len() - 1);
        let ((from, least), (to, most)) = (SILENCES[next - 1], SILENCES[next]);
        (ms(least) + (timeout - ms(from)) * (most - least) / (to - from)).saturating_sub(2 * self.rotation)
    }

    /// The time within which a node that has contact again must be back, after a fault that was alone.
    pub fn promised_return(self) -> Duration {
        self.grown(Duration::from_secs(5))
    }

    /// The shorter time against which all returns inside the fault model are measured.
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

    /// By how much a pause of this `length` may delay the loss of quorum further, if the node then reaches no peer that
    /// has gone on. The other machines may have paused too.
    pub fn extension(self, length: Duration) -> Duration {
        self.failure / 3 * u32::from(length >= self.failure / 2)
    }

    /// The time after a pause within which a node must report that it has lost quorum. If its clock has stood still,
    /// it also gets the time that the clock has `missed`, up to *F* in all.
    pub fn resume(self, missed: Duration) -> Duration {
        let usual = Duration::from_millis(1600);
        self.grown((usual + missed).min(self.failure).max(usual))
    }
}
