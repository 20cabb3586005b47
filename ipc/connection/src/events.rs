//! The client's end of the event ring buffer: claims records while callbacks use them (see `claims.rs`), releases them,
//! and reports the freed space to the daemon.

use std::ptr::NonNull;
use std::sync::atomic::Ordering;
use std::time::Duration;

use evensong_proto::event::{self, kind};
use evensong_proto::{event_quota, RecordHeader, Status};
use evensong_shm::zero_copy::Block;
use evensong_shm::{signal, Area, Consumer, Record};

use crate::channel::{Channel, Wakeup};
use crate::claims::{ClaimId, Claims};
use crate::readiness::Readiness;
use crate::reassembly::PartialMessage;
use crate::sys;
use crate::zero_copy::Allocator;

/// While events keep arriving, freed space is published in steps of this many bytes.
const PUBLISH_STEP: u32 = 32 * 1024;

/// A claimed event. Its holder has exclusive use of `header.len` bytes at `body` until it releases the claim.
#[derive(Clone, Copy)]
pub struct Claimed {
    pub header: RecordHeader,
    pub body: NonNull<u8>,
}

pub struct EventQueue {
    consumer: Consumer,
    claims: Claims,
    /// The head as last published to the daemon.
    published: u32,
    readiness: Readiness,
    liveness_checked: Duration,
    /// Kept here because different threads may take the fragments of one message.
    pub reassembly: PartialMessage,
}

impl EventQueue {
    pub fn new(area: Area) -> EventQueue {
        EventQueue {
            consumer: Consumer::new(area, 0),
            claims: Claims::default(),
            published: 0,
            readiness: Readiness::new(),
            liveness_checked: Duration::ZERO,
            reassembly: PartialMessage::default(),
        }
    }

    /// Called when a dispatch call starts, or resumes after a wait.
    #[inline]
    pub fn resume(&mut self, channel: &Channel) {
        // Another process may have dispatched after a fork. It has published all that it read, so continue from the
        // shared head.
        let head = channel.control().event_head().load(Ordering::Relaxed);
        if head != self.published && self.claims.is_empty() && self.consumer.follow(head).is_ok() {
            self.claims.restart_at(head);
            self.published = head;
        }
        self.readiness.detect_polling(channel);
    }

    /// The fast path: moves the claim `id` to the event that directly follows. It returns `None` in all but the
    /// simplest case, for example if there is another claim, or if that event is a fragment or refers to a zero-copy
    /// block. The claim is then unchanged, and the caller must take the slow path.
    #[inline(always)]
    pub fn claim_adjacent(&mut self, channel: &Channel, id: &ClaimId) -> Option<Claimed> {
        if self.readiness.is_byte_missing() {
            return None;
        }
        let record = self.claims.move_only(id, || {
            let record = self.consumer.peek_adjacent(&channel.memory)?;
            // Zero-copy messages and fragments have flags.
            (record.header.flags == 0 && record.header.kind != kind::LOAN_BACK).then_some((record.end, record))
        })?;
        self.consumer.advance(&record);
        let body = channel.memory.pointer(self.consumer.area(), record.at, record.header.len);
        self.report_progress(channel);
        Some(Claimed { header: record.header, body })
    }

    /// Claims the next event, if there is one. `CS_ERR_LIBRARY` once the connection has ended and none is left.
    #[inline]
    pub fn claim(&mut self, channel: &Channel, zero_copy: &Allocator) -> Result<Option<(ClaimId, Claimed)>, Status> {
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
            let (body, block) = if header.kind == kind::LOAN_BACK || event::is_lent(&header) {
                let block = block_of(channel, &record).ok_or_else(|| corrupt(channel))?;
                header.len = block.len;
                (channel.memory.pointer(channel.memory.zero_copy(), block.at, block.len), Some(block))
            } else {
                (channel.memory.pointer(self.consumer.area(), record.at, header.len), None)
            };
            self.consumer.advance(&record);
            let id = self.claims.claim(record.end, block);
            if header.kind == kind::LOAN_BACK {
                // This record only returns a zero-copy block to the client, so free the block and deliver nothing.
                self.release(channel, zero_copy, id);
                continue;
            }
            if self.readiness.is_byte_missing() {
                self.readiness.restore(channel, &mut self.consumer);
            }
            return Ok(Some((id, Claimed { header, body })));
        }
    }

    /// Fails if the daemon is gone. To save system calls, a client that sends between its dispatch calls polls the
    /// socket only once per tick of the coarse clock.
    #[inline]
    fn check_liveness(&mut self, channel: &Channel) -> Result<(), Status> {
        if channel.is_disconnected() {
            return Err(Status::Library);
        }
        let (sent, now) = (channel.activity.take_sent(), sys::coarse_now());
        if sent && now == self.liveness_checked {
            return Ok(());
        }
        self.liveness_checked = now;
        channel.check_alive().then_some(()).ok_or(Status::Library)
    }

    #[inline(always)]
    pub fn release(&mut self, channel: &Channel, zero_copy: &Allocator, id: ClaimId) {
        if let Some(block) = self.claims.release(id) {
            zero_copy.free(channel, block);
        }
        self.report_progress(channel);
    }

    #[inline(always)]
    fn report_progress(&mut self, channel: &Channel) {
        // While the daemon has a backlog, publish after every event. Otherwise the daemon would mistake a slow reader
        // for a stalled one.
        if self.claims.freed().abs_diff(self.published) >= PUBLISH_STEP || channel.has_backlog() {
            self.publish_head(channel);
        }
    }

    #[inline]
    fn publish_head(&mut self, channel: &Channel) {
        let head = self.claims.freed();
        if head == self.published {
            return;
        }
        self.published = head;
        let (control, size) = (channel.control(), self.consumer.area().size());
        control.event_head().store(head, Ordering::Release);
        // A daemon that waits for space is woken when half of the quota is free, not for each event.
        let quota = event_quota(control.request_quota().load(Ordering::Relaxed), size);
        let tail = control.event_tail().load(Ordering::Relaxed);
        // The offset at which the daemon is assumed to have wrapped: the quota, unless the head is beyond that.
        let end = if head <= quota { quota } else { size };
        let unread = if tail >= head { tail - head } else { end - (head - tail) };
        if unread <= quota / 2 && signal::must_wake(control.event_space_wanted()) {
            channel.wake_daemon(Wakeup::Work);
        }
    }

    pub fn is_empty(&mut self, channel: &Channel) -> bool {
        self.consumer.is_empty(channel.control().event_tail())
    }

    /// Prepares a blocking wait on the socket. Returns false if the caller must not wait, because an event has arrived
    /// or arming the socket has shown that the connection has ended.
    pub fn prepare_wait(&mut self, channel: &Channel) -> bool {
        channel.activity.note_dispatcher();
        if !self.is_empty(channel) {
            return false;
        }
        self.readiness.set_polling(channel, false);
        self.publish_head(channel);
        self.readiness.arm(channel, &mut self.consumer)
    }

    /// Tries to end a dispatch call that has drained the queue. Returns false if arming the socket shows that the
    /// connection has ended, or if an event has arrived meanwhile. The call dispatches such an event too, which is
    /// cheaper than having the daemon make the socket readable again.
    #[inline]
    pub fn try_finish(&mut self, channel: &Channel) -> bool {
        channel.activity.note_dispatcher();
        self.publish_head(channel);
        let armed = self.is_empty(channel) && self.readiness.arm(channel, &mut self.consumer);
        if armed {
            self.readiness.detect_ping_pong(channel);
        }
        armed
    }

    /// Ends a dispatch call: publishes the freed space, and leaves the socket readable exactly if an event is pending.
    #[inline]
    pub fn finish(&mut self, channel: &Channel) {
        channel.activity.note_dispatcher();
        self.publish_head(channel);
        if self.is_empty(channel) {
            self.readiness.arm(channel, &mut self.consumer);
            self.readiness.detect_ping_pong(channel);
        }
        if self.readiness.is_byte_missing() && !self.is_empty(channel) {
            self.readiness.request_byte(channel);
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
    (at.checked_add(len)? <= channel.memory.zero_copy().size()).then_some(Block { at, len })
}

#[cold]
fn corrupt(channel: &Channel) -> Status {
    channel.set_disconnected();
    Status::Library
}
