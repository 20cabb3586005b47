//! Decides whether too many GSO batches are lost, from the ratio of lost to arrived ones.
//!
//! Some faults hit only certain batches, such as those without a short last segment. A good batch therefore offsets
//! only a fraction of a loss. The count starts at a loss, and ends when the arrivals have offset all losses, so that a
//! long healthy period does not delay the detection.

/// This many arrivals offset one loss, so a path may lose one batch in seven. Congestion stays below that ratio,
/// because the window shrinks after each loss.
const ARRIVALS_PER_LOSS: u64 = 6;
/// How many losses beyond the tolerated ratio are excessive.
pub const EXCESS_MAX: u32 = 8;

/// The batches since the first loss that is not yet offset.
#[derive(Debug, Default)]
pub struct Losses {
    pub lost: u64,
    /// The number of arrived batches of at least `smallest` bytes.
    pub arrived: u64,
    /// The size in bytes of the smallest lost batch, or 0 if none is lost. A smaller batch proves nothing, because a
    /// faulty path may still pass a batch that fits into one packet.
    pub smallest: usize,
}

impl Losses {
    pub fn add_loss(&mut self, bytes: usize) {
        self.smallest = if self.lost == 0 { bytes } else { self.smallest.min(bytes) };
        self.lost += 1;
    }

    pub fn add_arrival(&mut self, bytes: usize) {
        if bytes >= self.smallest {
            self.arrived += 1;
        }
        if self.arrived >= self.lost * ARRIVALS_PER_LOSS {
            *self = Losses::default();
        }
    }

    /// Forgets the losses, because a batch of this size has shown that they have another cause.
    pub fn dismiss(&mut self, bytes: usize) {
        if bytes >= self.smallest {
            *self = Losses::default();
        }
    }

    pub fn is_excessive(&self) -> bool {
        self.lost >= u64::from(EXCESS_MAX) + self.arrived / ARRIVALS_PER_LOSS
    }
}
