//! Unpacks the messages of delivered frames, and reassembles fragmented ones.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use evensong_proto::cursor::Order;
use evensong_proto::ids::NodeId;

use crate::frames::Found;
use crate::pack::{Assembler, MessageLocation};
use crate::run::Run;
use crate::wire::frame::{FrameHeader, MCAST_HEADER};

/// A message that was unpacked from frames. `Ring::found` returns its bytes until the next event is polled.
#[derive(Debug)]
pub struct Delivery {
    /// Its sender.
    pub origin: NodeId,
    /// The sender's byte order.
    pub order: Order,
    piece: MessageLocation,
}

/// Frames of one sender whose messages are being delivered.
#[derive(Debug)]
struct Open {
    origin: NodeId,
    order: Order,
    run: Run,
    /// The index in `run` of the next frame to unpack.
    next: usize,
    /// Whether the frame that is being unpacked, which has the index `next - 1`, belongs to service synchronization.
    sync: bool,
}

/// The frames that are being unpacked (the *open* frames), and all incomplete messages.
#[derive(Debug, Default)]
pub struct Reassembler {
    open: Option<Open>,
    /// Each sender has two assemblers: map 0 holds the one for its client messages, and map 1 the one for service
    /// synchronization.
    assemblers: [BTreeMap<NodeId, Assembler>; 2],
    syncing: bool,
    bad_frames: u64,
}

impl Reassembler {
    /// The old ring has ended: drops the incomplete messages of the nodes in `left`. The next frames belong to service
    /// synchronization.
    pub fn start_sync(&mut self, left: &[NodeId]) {
        self.assemblers.iter_mut().for_each(|assemblers| assemblers.retain(|node, _| !left.contains(node)));
        self.syncing = true;
    }

    pub fn end_sync(&mut self) {
        self.syncing = false;
    }

    #[inline]
    pub fn is_open(&self) -> bool {
        self.open.is_some()
    }

    /// Starts to unpack a batch of frames, and returns their first message.
    #[inline]
    pub fn open(&mut self, origin: NodeId, run: Run) -> Option<Delivery> {
        let order = FrameHeader::decode(run.frame(0)).ok()?.order;
        self.open = Some(Open { origin, order, run, next: 0, sync: false });
        self.next_message()
    }

    #[inline]
    pub fn next_message(&mut self) -> Option<Delivery> {
        let open = self.open.as_mut()?;
        let Open { origin, order, .. } = *open;
        if open.next > 0 {
            if let Some(assembler) = self.assemblers[usize::from(open.sync)].get_mut(&origin) {
                if let Some(piece) = assembler.next(open.run.bytes()) {
                    return Some(Delivery { origin, order, piece });
                }
                self.bad_frames += u64::from(assembler.take_discarded());
            }
        }
        // `syncing` can change only after a message has been returned, and the loop below ends at its first message.
        // All frames that the loop opens can therefore use the same assembler.
        open.sync = self.syncing;
        let assembler = self.assemblers[usize::from(open.sync)].entry(origin).or_default();
        while open.next < open.run.len() {
            let start = open.next * open.run.stride();
            let len = open.run.frame(open.next).len();
            open.next += 1;
            if len < MCAST_HEADER || assembler.open(open.run.bytes(), start + MCAST_HEADER..start + len, order).is_err()
            {
                self.bad_frames += 1;
                continue;
            }
            if let Some(piece) = assembler.next(open.run.bytes()) {
                return Some(Delivery { origin, order, piece });
            }
            self.bad_frames += u64::from(assembler.take_discarded());
        }
        self.open = None;
        None
    }

    /// Passes the complete client messages that remain in the open frame to `take`, until it returns false.
    #[inline]
    pub fn take_whole(&mut self, mut take: impl FnMut(&Bytes, Range<usize>) -> bool) {
        let Some(open) = self.open.as_ref().filter(|open| !open.sync) else { return };
        if let Some(assembler) = self.assemblers[0].get_mut(&open.origin) {
            assembler.take_whole(open.run.bytes(), |range| take(open.run.bytes(), range));
        }
    }

    /// The bytes of the message that was returned last.
    #[inline]
    pub fn found(&self, delivery: &Delivery) -> Option<Found<'_>> {
        let open = self.open.as_ref()?;
        Some(match &delivery.piece {
            MessageLocation::Inside(range) => Found::Inside(open.run.bytes(), range.clone()),
            MessageLocation::Joined => {
                Found::Joined(self.assemblers[usize::from(open.sync)].get(&open.origin)?.joined())
            }
        })
    }

    pub fn bad_frames(&self) -> u64 {
        self.bad_frames
    }
}
