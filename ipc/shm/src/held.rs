//! The record that a consumer still uses after it has moved on.
//!
//! A callback reads its event in place, and may meanwhile dispatch any number of later events. The consumer can
//! therefore *hold* one record behind its head. The producer jumps over that record on each lap.

use std::sync::atomic::{AtomicU32, Ordering};

use evensong_proto::{MAX_BODY, RECORD_HEADER};

use crate::control::Control;
use crate::plan::record_size;

/// The offsets of a held record. The producer may overwrite its header with a filler record, but not its body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Held {
    /// The offset of the header.
    pub start: u32,
    /// The offset after the record.
    pub end: u32,
}

impl Held {
    /// No record is held.
    pub const NONE: Held = Held { start: 0, end: 0 };

    /// The size of the largest record that may be held in a ring buffer of `size` bytes. The held record and the head
    /// divide a drained buffer into three parts, and one of them must take any further record.
    pub const fn max_size(size: u32) -> u32 {
        size.saturating_sub(3 * (record_size(MAX_BODY) + RECORD_HEADER))
    }

    /// The bytes that the record takes.
    #[inline]
    pub fn size(self) -> u32 {
        self.end.saturating_sub(self.start)
    }

    /// Whether a record of `need` bytes at `at` would overlap this one.
    #[inline]
    pub fn obstructs(self, at: u32, need: u32) -> bool {
        at < self.end && at.saturating_add(need) > self.start
    }
}

/// What a producer can see of its consumer.
pub trait ReadPosition: Copy {
    /// The head, and the record that is held behind it. Neither is validated.
    fn read(self) -> (u32, Held);
}

/// The head of a consumer that never holds a record.
impl ReadPosition for &AtomicU32 {
    #[inline]
    fn read(self) -> (u32, Held) {
        (self.load(Ordering::Acquire), Held::NONE)
    }
}

/// The client's position in the event ring buffer.
///
/// The held record is written before the head and read after it. The producer may thus see a newer record than belongs
/// to the head, or a mix of two. Both are harmless: the older record has then been released, and the newer one lies
/// ahead of the head that the producer has read.
#[derive(Clone, Copy, Debug)]
pub struct EventPosition<'a>(pub Control<'a>);

impl EventPosition<'_> {
    /// Frees all records before `head`, except `held`.
    #[inline]
    pub fn publish(self, head: u32, held: Held) {
        self.0.event_held_start().store(held.start, Ordering::Release);
        self.0.event_held_end().store(held.end, Ordering::Release);
        self.0.event_head().store(head, Ordering::Release);
    }
}

impl ReadPosition for EventPosition<'_> {
    #[inline]
    fn read(self) -> (u32, Held) {
        let head = self.0.event_head().load(Ordering::Acquire);
        let start = self.0.event_held_start().load(Ordering::Acquire);
        (head, Held { start, end: self.0.event_held_end().load(Ordering::Acquire) })
    }
}
