//! The client's end of the event ring buffer: claims records while callbacks use them (see `claim.rs`), releases them,
//! and reports the freed space to the daemon.

use std::ptr::NonNull;
use std::sync::atomic::Ordering;
use std::time::Duration;

use evensong_proto::coded::Coded;
use evensong_proto::event::{self, kind};
use evensong_proto::{event_quota, saf, Part, RecordHeader, Status};
use evensong_shm::zero_copy::Block;
use evensong_shm::{signal, Consumer, Control, EventPosition, Held, Memory, Record};

use crate::channel::Channel;
use crate::claim::{Claim, Claimed, CopyBuffer, TERMINATOR};
use crate::readiness::Readiness;
use crate::reassembly::PartialMessage;
use crate::sys;
use crate::zero_copy::Allocator;

/// While events keep arriving, freed space is published in steps of this many bytes.
/// Publishing after each event would write to a cache line that the daemon reads.
const PUBLISH_STEP: u32 = 32 * 1024;

pub struct EventQueue {
    consumer: Consumer,
    /// The record that a dispatch call uses in place.
    held: Held,
    /// The size of the largest record that the daemon can spare.
    held_max: u32,
    /// The head as last published to the daemon.
    published: u32,
    /// The kind of event that announces a batch; see [`crate::Connection::expect_batches`].
    batch_kind: Option<u16>,
    is_batch_pending: bool,
    readiness: Readiness,
    liveness_checked: Duration,
    /// Kept here because different threads may take the fragments of one message.
    pub reassembly: PartialMessage,
}

impl EventQueue {
    pub fn new(memory: &Memory) -> EventQueue {
        EventQueue {
            consumer: Consumer::new(memory.events(), 0),
            held: Held::NONE,
            held_max: Control(memory).event_held_max().load(Ordering::Relaxed),
            published: 0,
            batch_kind: None,
            is_batch_pending: false,
            readiness: Readiness::new(),
            liveness_checked: Duration::ZERO,
            reassembly: PartialMessage::default(),
        }
    }

    pub fn expect_batches(&mut self, kind: u16) {
        self.batch_kind = Some(kind);
    }

    pub fn is_batch_pending(&self) -> bool {
        self.is_batch_pending
    }

    pub fn set_batch_pending(&mut self, channel: &Channel, pending: bool) {
        self.is_batch_pending = pending;
        self.report_progress(channel);
    }

    /// Called when a dispatch call starts, or resumes after a wait.
    #[inline]
    pub fn resume(&mut self, channel: &Channel) {
        // Another process may have dispatched after a fork. It has published all that it read, so continue from the
        // shared head. An invalid one is ignored, and is overwritten when this process publishes its own.
        let head = channel.control().event_head().load(Ordering::Relaxed);
        if head != self.published && self.consumer.follow(head).is_ok() {
            self.published = head;
        }
        self.readiness.detect_polling(channel);
    }

    /// The fast path for the call that has the [`Claim::Record`]: moves that claim to the event that directly follows.
    /// It returns `None` in all but the simplest case, for example if that event is a fragment or refers to a zero-copy
    /// block. The claim is then unchanged, and the caller must take the slow path.
    #[inline(always)]
    pub fn claim_adjacent(&mut self, channel: &Channel) -> Option<Claimed> {
        let record = self.consumer.peek_adjacent(&channel.memory)?;
        // Zero-copy messages and fragments have flags.
        let is_plain = record.header.flags == 0 && record.header.kind != kind::LOAN_BACK;
        if !is_plain || self.batch_kind.is_some() || record.extent().size() > self.held_max {
            return None;
        }
        self.held = record.extent();
        self.consumer.advance(&record);
        let body = channel.memory.pointer(self.consumer.area(), record.at, record.header.len);
        self.report_progress(channel);
        Some(Claimed { header: record.header, body })
    }

    /// Claims the next event, if there is one. The caller must then call [`EventQueue::report_progress`]. A fragment is
    /// valid only until then, because the caller copies it anyway.
    ///
    /// `CS_ERR_LIBRARY` once the connection has ended and no event is left. After `CS_ERR_NO_MEMORY`, the event is still
    /// pending.
    #[inline]
    pub fn claim(
        &mut self,
        channel: &Channel,
        zero_copy: &Allocator,
        copy: &mut CopyBuffer,
    ) -> Result<Option<(Claim, Claimed)>, Status> {
        if self.is_batch_pending {
            let header = RecordHeader { kind: saf::Event::EventsPending.kind(), ..RecordHeader::default() };
            return Ok(Some((Claim::Nothing, Claimed { header, body: NonNull::dangling() })));
        }
        loop {
            let Ok(record) = self.consumer.peek(&channel.memory, channel.control().event_tail()) else {
                return Err(corrupt(channel));
            };
            let Some(record) = record else {
                match self.check_liveness(channel) {
                    // The daemon has published more events between the `peek` above and its hangup.
                    Err(_) if !self.is_empty(channel) => continue,
                    liveness => return liveness.map(|()| None),
                }
            };
            let mut header = record.header;
            let (claim, body) = if header.kind == kind::LOAN_BACK || event::is_lent(&header) {
                let block = block_of(channel, &record).ok_or_else(|| corrupt(channel))?;
                header.len = block.len;
                (Claim::Block(block), channel.memory.pointer(channel.memory.zero_copy(), block.at, block.len))
            } else {
                self.hold_or_copy(channel, &record, copy)?
            };
            self.consumer.advance(&record);
            if header.kind == kind::LOAN_BACK {
                // This record only returns a zero-copy block to the client, so free the block and deliver nothing.
                self.release(channel, zero_copy, claim);
                continue;
            }
            self.is_batch_pending = self.batch_kind == Some(header.kind);
            return Ok(Some((claim, Claimed { header, body })));
        }
    }

    #[inline]
    fn hold_or_copy(
        &mut self,
        channel: &Channel,
        record: &Record,
        copy: &mut CopyBuffer,
    ) -> Result<(Claim, NonNull<u8>), Status> {
        let body = channel.memory.pointer(self.consumer.area(), record.at, record.header.len);
        if record.header.kind == kind::CPG_PARTIAL_DELIVER {
            // SAFETY: `pointer` has checked the range, and the record is not consumed yet.
            let fragment = unsafe { std::slice::from_raw_parts(body.as_ptr(), record.header.len as usize) };
            if let Ok((Part::First, total)) = event::decode_partial(record.header.flags, fragment) {
                self.reassembly.begin(total)?;
            }
            return Ok((Claim::Nothing, body));
        }
        if self.held == Held::NONE && record.extent().size() <= self.held_max {
            self.held = record.extent();
            return Ok((Claim::Record, body));
        }
        let target = copy.reserve(record.header.len)?;
        // SAFETY: `pointer` has checked the source, and the target is private memory of that length.
        unsafe { target.copy_from_nonoverlapping(body, record.header.len as usize) };
        Ok((Claim::Nothing, target))
    }

    /// Fails if the daemon is gone. To save system calls, a client that sends between its dispatch calls, and has not
    /// asked for the descriptor, polls the socket only once per tick of the coarse clock.
    #[inline]
    fn check_liveness(&mut self, channel: &Channel) -> Result<(), Status> {
        if channel.is_disconnected() {
            return Err(Status::Library);
        }
        let may_skip = channel.activity.may_skip_liveness_check();
        let now = sys::coarse_now();
        if may_skip && now == self.liveness_checked {
            return Ok(());
        }
        self.liveness_checked = now;
        channel.check_alive().then_some(()).ok_or(Status::Library)
    }

    #[inline(always)]
    pub fn release(&mut self, channel: &Channel, zero_copy: &Allocator, claim: Claim) {
        match claim {
            Claim::Record => self.held = Held::NONE,
            Claim::Block(block) => zero_copy.free(channel, block),
            Claim::Nothing => {}
            Claim::Inherited { is_record } => self.release_inherited(channel, is_record),
        }
    }

    /// The parent releases the shared memory, and may have dispatched further events since the fork.
    #[cold]
    fn release_inherited(&mut self, channel: &Channel, is_record: bool) {
        if is_record {
            self.held = Held::NONE;
        }
        self.resume(channel);
    }

    /// Called after an event is taken and before its callback runs, because the callback or another thread may poll the
    /// socket for the next event.
    #[inline(always)]
    pub fn report_progress(&mut self, channel: &Channel) {
        if self.is_empty(channel) {
            self.arm(channel);
        } else if self.consumer.head().abs_diff(self.published) >= PUBLISH_STEP || channel.has_backlog() {
            // While the daemon has a backlog, it would mistake a slow reader for a stalled one unless each event is
            // published.
            self.publish_head(channel);
        }
    }

    #[inline(never)]
    fn arm(&mut self, channel: &Channel) {
        self.publish_head(channel);
        self.readiness.arm(channel, self.consumer.head());
    }

    #[inline]
    fn publish_head(&mut self, channel: &Channel) {
        // The daemon sends no wake-up for an event that it sees as read, so a batch counts as unread until it ends.
        if self.is_batch_pending {
            return;
        }
        let head = self.consumer.head();
        // The daemon can always write around a held record, so its release alone is not worth a write to the shared
        // cache line.
        if head == self.published {
            return;
        }
        let (control, size) = (channel.control(), self.consumer.area().size());
        EventPosition(control).publish(head, self.held);
        self.published = head;
        // A daemon that waits for space is woken when half of the quota is free, not for each event.
        let quota = event_quota(control.request_quota().load(Ordering::Relaxed), size);
        let tail = control.event_tail().load(Ordering::Relaxed);
        // The offset at which the daemon is assumed to have wrapped: the quota, unless the head is beyond that.
        let end = if head <= quota { quota } else { size };
        let unread = if tail >= head { tail - head } else { end - (head - tail) };
        if unread <= quota / 2 && signal::must_wake(control.event_space_wanted()) {
            channel.wake_daemon();
        }
    }

    #[inline]
    pub fn is_empty(&mut self, channel: &Channel) -> bool {
        self.consumer.is_empty(channel.control().event_tail()) && !self.is_batch_pending
    }

    /// Prepares a blocking wait on the socket. Returns false if the caller must not wait, because an event has arrived
    /// or arming the socket has shown that the connection has ended.
    pub fn prepare_wait(&mut self, channel: &Channel) -> bool {
        channel.activity.note_dispatcher();
        if !self.is_empty(channel) {
            return false;
        }
        self.readiness.set_polling(channel, false);
        self.arm(channel);
        self.is_empty(channel) && !channel.is_disconnected()
    }

    /// Ends a dispatch call: publishes the freed space, and leaves the socket readable exactly if an event is pending.
    #[inline]
    pub fn finish(&mut self, channel: &Channel) {
        channel.activity.note_dispatcher();
        if self.is_empty(channel) {
            self.arm(channel);
            self.readiness.detect_ping_pong(channel);
        } else {
            self.publish_head(channel);
            self.readiness.trim(channel);
        }
    }
}

/// The block that a zero-copy record names, if it is inside the zero-copy area.
fn block_of(channel: &Channel, record: &Record) -> Option<Block> {
    let (at, len) = match record.header {
        RecordHeader { kind: kind::LOAN_BACK, a, b, .. } => (a, b),
        RecordHeader { len, .. } if len as usize == event::PLACE => {
            let mut place = [0; event::PLACE];
            channel.memory.read(channel.memory.events(), record.at, &mut place);
            event::place(place)
        }
        _ => return None,
    };
    (at.checked_add(len)?.checked_add(TERMINATOR)? <= channel.memory.zero_copy().size()).then_some(Block { at, len })
}

/// Ends the connection. That wakes the client's other threads, and makes the daemon remove it from its groups.
#[cold]
fn corrupt(channel: &Channel) -> Status {
    channel.shut_down();
    Status::Library
}
