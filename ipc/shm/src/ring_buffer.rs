//! The producer and the consumer of a ring buffer in shared memory. The producer writes at the tail, and the consumer
//! reads at the head.
//!
//! Each end keeps its own position privately and publishes it. It reads only the peer's position from shared memory,
//! and validates it, so a peer can corrupt only its own stream.

use std::marker::PhantomData;
use std::ptr::NonNull;
use std::sync::atomic::{AtomicU32, Ordering};

use evensong_proto::{RecordHeader, KIND_JUMP, RECORD_HEADER};

use crate::body::Body;
use crate::copy::{copy, prefetch};
use crate::held::{Held, ReadPosition};
use crate::memory::{Area, Memory};
use crate::plan::{place_around, record_size, Return};

/// The peer wrote an invalid position or record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Corrupt;

/// A record that a [`Consumer`] found: its header (a copy) and where its body lies.
#[derive(Clone, Copy, Debug)]
pub struct Record {
    /// Header, copied once.
    pub header: RecordHeader,
    /// Offset of the body in the ring buffer.
    pub at: u32,
    /// Position after the record.
    pub end: u32,
}

impl Record {
    /// The offsets that a consumer publishes in order to hold this record.
    #[inline]
    pub fn extent(&self) -> Held {
        Held { start: self.at - RECORD_HEADER, end: self.end }
    }
}

fn is_valid_position(at: u32, area: Area) -> bool {
    at <= area.size() && at.is_multiple_of(RECORD_HEADER)
}

/// How much of a ring buffer may be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// The part given to [`Producer::set_quota`].
    Quota,
    /// All of it.
    All,
}

/// The unwritten part of a record's body. It cannot be moved to another record:
///
/// ```compile_fail,E0521
/// # use evensong_shm::{Control, Memory, Producer, Reach};
/// fn swap(outer: &mut evensong_shm::BodyWriter<'_>, producer: &mut Producer, memory: &Memory) {
///     let head = Control(memory).event_head();
///     let _ = producer.push_with(memory, head, Default::default(), Reach::All, |inner| std::mem::swap(outer, inner));
/// }
/// ```
#[derive(Debug)]
pub struct BodyWriter<'a> {
    next: NonNull<u8>,
    left: usize,
    /// Makes the type invariant in `'a`. Otherwise the writers of two records could be swapped, and one of them could
    /// outlive the memory that it writes to.
    record: PhantomData<fn(&'a ()) -> &'a ()>,
}

impl BodyWriter<'_> {
    /// Appends bytes; panics if they exceed the record.
    #[inline]
    pub fn put(&mut self, part: Body<'_>) {
        // SAFETY: a `Body` is readable.
        unsafe { self.append(part.as_ptr(), part.len() as usize) }
    }

    /// As [`BodyWriter::put`], for a slice.
    #[inline]
    pub fn put_slice(&mut self, part: &[u8]) {
        // SAFETY: a slice is readable.
        unsafe { self.append(part.as_ptr(), part.len()) }
    }

    /// # Safety
    /// `len` bytes at `from` are readable.
    #[inline(always)]
    unsafe fn append(&mut self, from: *const u8, len: usize) {
        assert!(len <= self.left, "the parts must fit in the record");
        // SAFETY: this function's contract, and `left` bytes at `next` are reserved.
        unsafe {
            copy(from, self.next.as_ptr(), len);
            self.next = self.next.add(len);
        }
        self.left -= len;
    }
}

/// The writing end.
#[derive(Debug)]
pub struct Producer {
    area: Area,
    /// When to wrap to the start early.
    back: Return,
    /// Bytes at the start of the ring buffer that [`Reach::Quota`] allows.
    quota: u32,
    /// Where the next record goes; may be ahead of the published position.
    tail: u32,
    /// The consumer's position as last read.
    head: u32,
    /// Where the records ended when this producer last wrapped to the start.
    end: u32,
    /// The record that the consumer held when its position was last read.
    held: Held,
    skipped: u64,
}

impl Producer {
    /// The writing end of an empty ring buffer.
    pub fn new(area: Area, back: Return) -> Producer {
        Producer { area, back, quota: area.size(), tail: 0, head: 0, end: 0, held: Held::NONE, skipped: 0 }
    }

    /// Position to publish.
    pub fn tail(&self) -> u32 {
        self.tail
    }

    /// Adopts the position that another process has published. After a fork, parent and child share this end.
    #[inline]
    pub fn follow(&mut self, tail: u32, head: impl ReadPosition) -> Result<(), Corrupt> {
        if tail == self.tail {
            return Ok(());
        }
        if !is_valid_position(tail, self.area) {
            return Err(Corrupt);
        }
        self.tail = tail;
        // The other process may have written past the cached head, so reload the head.
        self.refresh(head)
    }

    /// Changes the conditions for wrapping early.
    pub fn set_return(&mut self, back: Return) {
        self.back = back;
    }

    /// Sets how many bytes [`Reach::Quota`] allows. A `quota` of 0 allows the whole ring buffer.
    #[inline]
    pub fn set_quota(&mut self, quota: u32) {
        self.quota = if quota == 0 { self.area.size() } else { quota.min(self.area.size()) };
    }

    /// Finds a place for `need` bytes. If four times `need` exceeds the quota, that amount is the quota for this call.
    /// A held record does not count towards the quota.
    fn place(&self, need: u32, reach: Reach) -> Option<u32> {
        let quota = self.quota.max(need.saturating_mul(4)).saturating_add(self.held.size()).min(self.area.size());
        let within = |size: u32| place_around(self.held, self.tail, self.head, need, size, self.back);
        let placed = within(quota);
        if reach == Reach::Quota || quota == self.area.size() {
            return placed;
        }
        placed.or_else(|| within(self.area.size()))
    }

    fn refresh(&mut self, head: impl ReadPosition) -> Result<(), Corrupt> {
        let (head, held) = head.read();
        if !is_valid_position(head, self.area) || !is_valid_position(held.end, self.area) {
            return Err(Corrupt);
        }
        (self.head, self.held) = (head, held);
        Ok(())
    }

    /// Whether a record with a body of `len` bytes fits now; reads the consumer's position
    /// only if the cached one leaves too little space.
    #[inline]
    pub fn has_space(&mut self, head: impl ReadPosition, len: u32, reach: Reach) -> Result<bool, Corrupt> {
        let need = record_size(len);
        if self.place(need, reach).is_some() {
            return Ok(true);
        }
        self.refresh(head)?;
        Ok(self.place(need, reach).is_some())
    }

    /// The bytes before and in held records that the producer has jumped over so far. They count as unread until the
    /// consumer has passed them.
    pub fn skipped(&self) -> u64 {
        self.skipped
    }

    /// The bytes that the producer cannot use: unread records, and the space that it skipped when it wrapped.
    pub fn occupied(&mut self, head: impl ReadPosition) -> Result<u32, Corrupt> {
        self.refresh(head)?;
        if self.tail >= self.head {
            return Ok(self.tail - self.head);
        }
        let size = if self.head <= self.quota { self.quota } else { self.area.size() };
        Ok(size - (self.head - self.tail))
    }

    /// The unread bytes. Even if they are few, the buffer can be full, because the producer may have wrapped early.
    #[inline]
    pub fn unread(&mut self, head: impl ReadPosition) -> Result<u32, Corrupt> {
        self.refresh(head)?;
        let before = if self.tail >= self.head { 0 } else { self.end };
        Ok(before.saturating_add(self.tail).saturating_sub(self.head))
    }

    /// Writes a record made of `parts`; `Ok(false)` if it does not fit. The consumer sees it once the tail is
    /// published.
    ///
    /// # Panics
    /// If the lengths of `parts` do not add up to `header.len`.
    #[inline]
    pub fn push(
        &mut self,
        memory: &Memory,
        head: impl ReadPosition,
        header: RecordHeader,
        parts: &[Body<'_>],
        reach: Reach,
    ) -> Result<bool, Corrupt> {
        self.push_with(memory, head, header, reach, |body| parts.iter().for_each(|part| body.put(*part)))
    }

    /// As [`Producer::push`], with a body that `fill` writes.
    #[inline(always)]
    pub fn push_with(
        &mut self,
        memory: &Memory,
        head: impl ReadPosition,
        header: RecordHeader,
        reach: Reach,
        fill: impl for<'a> FnOnce(&mut BodyWriter<'a>),
    ) -> Result<bool, Corrupt> {
        let need = record_size(header.len);
        let Some(target) = self.reserve(memory, head, need, reach)? else { return Ok(false) };
        // SAFETY: `reserve` checked `need` bytes. They cover the header and the body unless `record_size` saturated,
        // and `reserve` finds no space for a saturated size in any area. A byte array needs no alignment.
        let next = unsafe {
            target.cast().write(self.area.framing().encode(header));
            target.add(RECORD_HEADER as usize)
        };
        let mut body = BodyWriter { next, left: header.len as usize, record: PhantomData };
        fill(&mut body);
        assert!(body.left == 0, "the parts must fill the record");
        self.tail += need;
        Ok(true)
    }

    /// Copies consecutive `records` with a single copy, and overwrites their headers with `headers`. Each new header
    /// must give its record the same size as before. `Ok(false)` if the records do not fit.
    #[inline]
    pub fn push_records(
        &mut self,
        memory: &Memory,
        head: impl ReadPosition,
        headers: impl Iterator<Item = RecordHeader>,
        records: Body<'_>,
    ) -> Result<bool, Corrupt> {
        let Some(target) = self.reserve(memory, head, records.len(), Reach::All)? else { return Ok(false) };
        // The first byte can be the terminating zero of the reader's current message, so the first header is skipped.
        let skipped = RECORD_HEADER.min(records.len()) as usize;
        // SAFETY: `reserve` checked the range, and `skipped` is within it.
        unsafe { copy(records.as_ptr().add(skipped), target.as_ptr().add(skipped), records.len() as usize - skipped) };
        let (mut at, framing) = (0, self.area.framing());
        for header in headers {
            assert!(record_size(header.len) <= records.len() - at, "header lengths must fit in the records");
            // SAFETY: the record lies inside the reserved range, and a byte array needs no alignment.
            unsafe { target.add(at as usize).cast().write(framing.encode(header)) };
            at += record_size(header.len);
            // Clear the padding: it holds bytes of the sender's earlier messages, perhaps to other groups.
            let padding = header.len.wrapping_neg() % RECORD_HEADER;
            if padding != 0 {
                // SAFETY: the last 16 bytes of the same record.
                unsafe {
                    let last = target.add(at as usize).cast::<u128>().sub(1);
                    last.write_unaligned(last.read_unaligned() & (u128::MAX >> (8 * padding)).to_le());
                }
            }
        }
        assert!(at == records.len(), "header lengths must cover all the records");
        self.tail += at;
        Ok(true)
    }

    /// Returns the address of `need` contiguous free bytes at the tail, after moving the tail to where `place`
    /// says. The caller advances the tail past those bytes. Returns `None` if the free space within `reach` is too
    /// small.
    #[inline(always)]
    fn reserve(
        &mut self,
        memory: &Memory,
        head: impl ReadPosition,
        need: u32,
        reach: Reach,
    ) -> Result<Option<NonNull<u8>>, Corrupt> {
        let limit = if self.tail < self.head { self.head } else { self.back.free }.min(self.quota);
        let fits = u64::from(self.tail) + u64::from(need) + u64::from(RECORD_HEADER) <= u64::from(limit)
            && !self.held.obstructs(self.tail, need);
        Ok((fits || self.find_space(memory, head, need, reach)?).then(|| memory.pointer(self.area, self.tail, need)))
    }

    #[inline]
    fn find_space(
        &mut self,
        memory: &Memory,
        head: impl ReadPosition,
        need: u32,
        reach: Reach,
    ) -> Result<bool, Corrupt> {
        self.refresh(head)?;
        let chosen = self.place(need, reach);
        if let Some(target) = chosen.filter(|target| *target != self.tail) {
            let jump = RecordHeader { kind: KIND_JUMP, a: target, ..RecordHeader::default() };
            memory.write(self.area, self.tail, &self.area.framing().encode(jump));
            if target < self.tail {
                (self.end, self.tail) = (self.tail, 0);
            }
            self.skipped += u64::from(target - self.tail);
            self.tail = target;
        }
        Ok(chosen.is_some())
    }
}

/// The reading end.
#[derive(Clone, Debug)]
pub struct Consumer {
    area: Area,
    /// Where the next record is; may be ahead of the published position.
    head: u32,
    /// The producer's position as last read.
    tail: u32,
}

impl Consumer {
    /// The reading end of a ring buffer, from `head` on.
    pub fn new(area: Area, head: u32) -> Consumer {
        Consumer { area, head, tail: head }
    }

    /// Adopts the position that another process has published. After a fork, parent and child share this end.
    #[inline]
    pub fn follow(&mut self, head: u32) -> Result<(), Corrupt> {
        if !is_valid_position(head, self.area) {
            return Err(Corrupt);
        }
        // The next `peek` reloads the producer's position.
        (self.head, self.tail) = (head, head);
        Ok(())
    }

    /// Position of the next record: everything before it has been consumed.
    pub fn head(&self) -> u32 {
        self.head
    }

    /// Whether no record is left. Reloads the producer's position if needed.
    #[inline]
    pub fn is_empty(&mut self, tail: &AtomicU32) -> bool {
        if self.head == self.tail {
            self.tail = tail.load(Ordering::Acquire);
        }
        self.head == self.tail
    }

    /// Returns the next record without consuming it.
    #[inline]
    pub fn peek(&mut self, memory: &Memory, tail: &AtomicU32) -> Result<Option<Record>, Corrupt> {
        if self.is_empty(tail) {
            return Ok(None);
        }
        if !is_valid_position(self.tail, self.area) {
            return Err(Corrupt);
        }
        let mut header = self.header_at_head(memory)?;
        if header.kind == KIND_JUMP {
            // The target must lie between the head and the tail, or else the consumer could run in circles.
            let distance = |to: u32| to.wrapping_sub(self.head);
            if !is_valid_position(header.a, self.area) || distance(header.a) >= distance(self.tail) {
                return Err(Corrupt);
            }
            self.head = header.a;
            header = self.header_at_head(memory)?;
        }
        let limit = if self.tail > self.head { self.tail } else { self.area.size() };
        let end = u64::from(self.head) + u64::from(RECORD_HEADER) + u64::from(header.len);
        let end = end.next_multiple_of(u64::from(RECORD_HEADER));
        if header.kind == KIND_JUMP || end > u64::from(limit) {
            return Err(Corrupt);
        }
        Ok(Some(Record { header, at: self.head + RECORD_HEADER, end: end as u32 }))
    }

    /// The next record, if it is valid, known to be published, and follows the previous one without a gap.
    #[inline(always)]
    pub fn peek_adjacent(&self, memory: &Memory) -> Option<Record> {
        let limit = if self.tail >= self.head { self.tail.min(self.area.size()) } else { self.area.size() };
        let space = limit.checked_sub(self.head + RECORD_HEADER)? / RECORD_HEADER * RECORD_HEADER;
        let header = self.area.framing().decode(&memory.read_header(self.area, self.head));
        if header.kind == KIND_JUMP || header.len > space || !is_valid_position(self.tail, self.area) {
            return None;
        }
        let size = record_size(header.len);
        // Prefetch the eighth record from here. Its position is unknown until the headers before it are read, so assume
        // that all these records have the current one's size.
        let ahead = size.saturating_mul(8);
        if ahead < space {
            prefetch(memory.pointer(self.area, self.head, RECORD_HEADER).as_ptr().wrapping_add(ahead as usize), false);
        }
        Some(Record { header, at: self.head + RECORD_HEADER, end: self.head + size })
    }

    #[inline]
    fn header_at_head(&self, memory: &Memory) -> Result<RecordHeader, Corrupt> {
        if self.head + RECORD_HEADER > self.area.size() {
            return Err(Corrupt);
        }
        Ok(self.area.framing().decode(&memory.read_header(self.area, self.head)))
    }

    /// Consumes the record that `peek` returned.
    pub fn advance(&mut self, record: &Record) {
        self.head = record.end;
    }

    /// Consumes `size` bytes of adjacent records that a clone of this consumer has peeked.
    pub fn skip(&mut self, size: u32) {
        self.head += size;
    }

    /// Copies `into.len()` bytes of a record's body, from `skip` on.
    pub fn read(&self, memory: &Memory, record: &Record, skip: u32, into: &mut [u8]) {
        memory.read(self.area, record.at + skip, into);
    }

    /// The area this end reads.
    pub fn area(&self) -> Area {
        self.area
    }
}

#[cfg(test)]
mod tests {
    use evensong_proto::Welcome;

    use super::*;

    #[test]
    fn a_ring_buffer_can_be_full_after_an_early_wrap_though_little_is_unread() {
        let (memory, _fd) = Memory::create(Welcome::accept(2 << 20)).expect("shared memory");
        let area = memory.events();
        let mut producer = Producer::new(area, Return::within(256 << 10));
        let (head, data) = (AtomicU32::new(0), vec![0; 60_000]);
        let header = RecordHeader { len: data.len() as u32, ..RecordHeader::default() };
        let push = |producer: &mut Producer| {
            producer.push(&memory, &head, header, &[Body::of_slice(&data)], Reach::All).expect("valid positions")
        };
        (0..5).for_each(|_| assert!(push(&mut producer)));
        head.store(4 * record_size(header.len), Ordering::Release);
        assert!(push(&mut producer) && producer.tail() == record_size(header.len), "the producer must wrap");
        while push(&mut producer) {}
        assert!(producer.unread(&head).expect("a valid head") < area.size() / 2);
        assert!(producer.occupied(&head).expect("a valid head") > area.size() / 2);
    }
}
