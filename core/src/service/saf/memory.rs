//! Scales the limits of the SA Forum services to the memory of the members, and detects when this node cannot hold its
//! replica.

use evensong_proto::saf::REQUEST_MAX;

use crate::service::capability::{SAF_SHARE, SAF_SHARE_SHIFT};

/// The memory that the full limits need, for the replica, a second replica during a merge, and the buffers.
const FULL_MEMORY: u64 = 2 << 30;
const STEPS: u32 = 256;
/// The memory that must remain allocatable. A trial allocation checks it each time that the services have grown by a
/// quarter of this.
const RESERVE: u64 = 32 << 20;

/// The fraction of the full limits that applies, in 256ths.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Share(u32);

impl Default for Share {
    fn default() -> Share {
        Share(STEPS)
    }
}

impl Share {
    pub fn new(steps: u32) -> Share {
        Share(steps.clamp(1, STEPS))
    }

    pub fn of_memory(bytes: u64) -> Share {
        Share::new((bytes.min(FULL_MEMORY) / (FULL_MEMORY / u64::from(STEPS))) as u32)
    }

    /// The share in a node's capability flags; `None` if that node does not support shares.
    pub fn of_flags(flags: u64) -> Option<Share> {
        (flags & SAF_SHARE != 0).then(|| Share::new(((flags & SAF_SHARE) >> SAF_SHARE_SHIFT) as u32))
    }

    pub fn flags(self) -> u64 {
        u64::from(self.0) << SAF_SHARE_SHIFT
    }

    pub fn steps(self) -> u32 {
        self.0
    }

    /// How many 256ths below the full limits this share is.
    pub fn shortfall(self) -> u64 {
        (STEPS - self.0).into()
    }

    /// Scales a limit.
    pub fn of(self, full: usize) -> usize {
        full / STEPS as usize * self.0 as usize
    }

    /// The largest request. With the full share, it is [`REQUEST_MAX`] for any number of `participants`, because they
    /// take turns with large requests (see `turns`). Below that share it also leaves room for one request of each, and
    /// for the copy that decoding makes, because releases up to 0.4.0 do not wait for their turn.
    /// `docs/programming/SAF.md` gives the formula and an example under "Memory".
    pub fn request_max(self, participants: usize) -> usize {
        let each = if self == Share::default() { REQUEST_MAX } else { self.of(768 << 20) / (participants + 1) };
        self.of(256 << 20).min(each).min(REQUEST_MAX)
    }
}

/// Detects when memory runs short although the limits are obeyed. That can happen through a state transfer, the calls
/// of daemons that do not support shares, or an address space limit that was lowered at run time.
#[derive(Debug, Default)]
pub struct Guard {
    /// The number of bytes that the daemon may use. It is `None` if that is unknown, and the node then has the full
    /// share.
    pub memory: Option<u64>,
    /// The memory use at the last trial allocation, or the lowest use since then if that is less.
    probed: u64,
    /// The bytes that checkpoint writes may have allocated since `can_fill` last made a trial allocation.
    filled: u64,
}

impl Guard {
    pub fn share(&self) -> Share {
        self.memory.map_or_else(Share::default, Share::of_memory)
    }

    /// Whether using `held` bytes leaves a quarter of the memory for the rest of the daemon.
    pub fn admits(&self, held: u64) -> bool {
        self.memory.is_none_or(|memory| held <= memory / 4 * 3)
    }

    /// Whether the allocator can supply `more` bytes beyond the `held` ones. It makes a trial allocation only if their
    /// sum exceeds `probed` by at least a quarter of `RESERVE`, and otherwise returns true.
    pub fn can_allocate(&mut self, held: u64, more: u64) -> bool {
        self.probed = self.probed.min(held + more);
        if held + more < self.probed + RESERVE / 4 {
            return true;
        }
        self.probed = held + more;
        has_spare(more)
    }

    /// Whether a checkpoint write can allocate `bytes`. Writes need this check besides `can_allocate`, because filling
    /// a gap in a sparse section takes memory although the accounted size of the replica stays the same.
    pub fn can_fill(&mut self, bytes: u64) -> bool {
        self.filled += bytes;
        self.filled < RESERVE / 4 || has_spare(std::mem::take(&mut self.filled))
    }
}

/// Whether the allocator can supply `bytes` and the reserve.
fn has_spare(bytes: u64) -> bool {
    let mut probe = Vec::<u8>::new();
    let is_available = usize::try_from(bytes + RESERVE).is_ok_and(|bytes| probe.try_reserve_exact(bytes).is_ok());
    // The compiler may remove an allocation that is never used.
    std::hint::black_box(&probe);
    is_available
}
