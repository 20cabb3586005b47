//! Splits outgoing Totem frames into knet data packets, without copying the payload.

use evensong_proto::ids::NodeId;

use super::wire::{Data, DATA_HEADER};
use super::Overhead;
use crate::run::Run;

/// Frames that are sent together, with their knet sequence numbers and the fragment size.
#[derive(Clone, Debug)]
pub struct Batch {
    pub(super) node: NodeId,
    pub(super) frames: Run,
    /// The header of the first frame, without fragment numbers.
    pub(super) first: Data,
    /// The most bytes of a frame that one packet carries.
    pub(super) fragment: usize,
}

impl Batch {
    /// The frames.
    pub fn frames(&self) -> &Run {
        &self.frames
    }

    /// Header and payload of each packet, in sending order.
    pub fn packets(&self) -> impl Iterator<Item = ([u8; DATA_HEADER], &[u8])> + Clone {
        self.frames.bytes().chunks(self.frames.stride()).enumerate().flat_map(move |(index, frame)| {
            let seq = advance(self.first.seq, index);
            let count = frame.len().div_ceil(self.fragment) as u8;
            // Fragments are numbered from 1, but an unfragmented frame has the number 0.
            let numbered = frame.chunks(self.fragment).zip(u8::from(count > 1)..=count);
            numbered
                .map(move |(payload, number)| (Data { seq, count, number, ..self.first }.header(self.node), payload))
        })
    }

    /// The number of datagrams in the batch, and their total size including `overhead`.
    pub(super) fn size(&self, overhead: Overhead) -> (usize, usize) {
        let datagram = |payload| if payload == 0 { 0 } else { overhead.sealed_len(DATA_HEADER + payload) };
        let bytes = |frame: usize| frame / self.fragment * datagram(self.fragment) + datagram(frame % self.fragment);
        let (all, stride) = (self.frames.bytes().len(), self.frames.stride());
        let (full, last) = (all / stride, all % stride);
        (full * stride.div_ceil(self.fragment) + last.div_ceil(self.fragment), full * bytes(stride) + bytes(last))
    }
}

/// The sequence number `steps` after `seq`: 1 to 65535, then 1 again.
pub(super) fn advance(seq: u16, steps: usize) -> u16 {
    ((usize::from(seq) + steps + 65_534) % 65_535 + 1) as u16
}
