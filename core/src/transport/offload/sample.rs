//! Follows one GSO batch, and judges from the retransmit requests whether it was lost as a whole.

use crate::seq::Seq;
use crate::transport::headers::data_header;
use crate::transport::outbox::{Outbox, RUN_BYTES};

/// How many leading frames of a batch are tracked. The batch counts as lost only if members request the retransmission
/// of all of them. Other kinds of loss rarely hit them all: an overflowing queue drops the tail, and random loss spares
/// some frames.
const SAMPLE_FRAMES: usize = 4;
/// If the first frame of a batch needs this many retransmissions, single datagrams are being lost too, so the loss is
/// not blamed on GSO.
pub const RESENDS_MAX: u32 = 3;

/// What became of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Several frames were tracked, and all have arrived.
    Arrived,
    /// Only some frames were lost, or the only tracked frame has arrived. Random loss of single datagrams hits some
    /// frames of a batch, and often the only frame of the shortest ones. So it may explain the earlier losses too.
    SuggestsRandomLoss,
    /// All tracked frames were lost, and their retransmissions as single datagrams have arrived.
    Lost,
    /// The retransmissions were lost too, so the batch shows nothing about GSO.
    Inconclusive,
}

/// The leading frames of a batch, tracked until all members have confirmed them.
#[derive(Debug)]
pub struct Sample {
    first: Seq,
    /// How many frames are tracked, from 1 to `SAMPLE_FRAMES`.
    frames: u32,
    /// The size of the whole batch in bytes.
    bytes: usize,
    /// One bit for each frame that a member has requested.
    requested: u8,
    /// How often this node has retransmitted the first frame.
    resends: u32,
}

impl Sample {
    /// Samples the batch that starts with the first frame of the largest size in `outbox`. Returns `None` if `outbox`
    /// is empty or that frame is not a data frame. A batch consists of consecutive frames of one size, and may end with
    /// one shorter frame.
    pub fn of(outbox: &Outbox) -> Option<Sample> {
        let runs = outbox.runs();
        let size = runs.iter().map(|(_, run)| run.stride()).max()?;
        let start = runs.iter().position(|(_, run)| run.stride() == size)?;
        let (_, first_run) = &runs[start];
        let first = data_header(first_run.frame(0))?.seq;

        let mut sample = Sample { first, frames: 0, bytes: 0, requested: 0, resends: 0 };
        let frames = runs[start..].iter().flat_map(|(_, run)| run.frames());
        for (at, frame) in frames.enumerate() {
            let is_leading = at < SAMPLE_FRAMES && frame.len() == size;
            if is_leading && data_header(frame).is_some() {
                sample.frames += 1;
            }
            sample.bytes = RUN_BYTES.min(sample.bytes + frame.len());
            if frame.len() < size || sample.bytes == RUN_BYTES {
                break;
            }
        }
        Some(sample)
    }

    /// The first tracked frame.
    pub fn first(&self) -> Seq {
        self.first
    }

    /// The last tracked frame.
    pub fn last(&self) -> Seq {
        self.first.plus(self.frames - 1)
    }

    /// The size of the whole batch in bytes.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Whether `seq` is one of the tracked frames.
    pub fn covers(&self, seq: Seq) -> bool {
        seq.distance_from(self.first) < self.frames
    }

    /// Records a retransmit request for a frame that the sample covers.
    pub fn on_request(&mut self, seq: Seq) {
        self.requested |= 1 << seq.distance_from(self.first);
    }

    /// Records that this node has retransmitted the first frame.
    pub fn on_resend(&mut self) {
        self.resends += 1;
    }

    /// Judges the batch, once all members have confirmed the tracked frames.
    pub fn verdict(&self) -> Verdict {
        let are_all_requested = self.requested.count_ones() >= self.frames;
        if are_all_requested {
            return if self.resends < RESENDS_MAX { Verdict::Lost } else { Verdict::Inconclusive };
        }
        if self.requested != 0 || self.frames == 1 {
            return Verdict::SuggestsRandomLoss;
        }
        Verdict::Arrived
    }
}
