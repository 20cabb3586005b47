//! The daemon's end of a request ring buffer and of the reply area.
//!
//! The client can write to this memory at any time, so headers and arguments are copied before they are decoded.
//!
//! A *burst* is a series of adjacent short multicasts that is decoded as a unit. An *offer* is a message in a zero-copy
//! buffer that the client may withdraw until the daemon has claimed it.

use std::collections::VecDeque;
use std::rc::Rc;
use std::sync::atomic::Ordering;

use evensong_proto::request::{self, BadRequest};
use evensong_proto::{reply, Payload, RecordHeader, Reply, Service, LOAN_LEAST};
use evensong_shm::offer::Offer;
use evensong_shm::{futex_wake, record_size, signal, Body, Consumer, Control, Memory, Record};

use crate::ipc::burst;
use crate::ipc::connection::{Buffer, Incoming};
use crate::ipc::fault::Fault;

/// The maximum number of unanswered synchronous requests of one client.
const CALLS_MAX: usize = 64;
/// The maximum number of messages in a burst.
const BURST_MESSAGES: usize = 256;
/// The maximum size of a burst, in bytes. A burst of this size stays in the L1 cache while it is copied to each
/// recipient.
const BURST_BYTES: u32 = 16 * 1024;
const _: () = assert!(BURST_BYTES >= record_size(LOAN_LEAST), "a burst must fit at least one record");
const _: () = assert!(burst::HEADER == record_size(0) && burst::stride(1) == record_size(1), "the layouts must agree");
/// The capacity to which `scratch` shrinks after each batch of requests.
const ARGUMENTS_KEPT: usize = 4096;

impl Buffer for Memory {
    fn body(&self, at: u32, len: u32) -> Body<'_> {
        Body::of_memory(self, at, len)
    }
}

/// Requests of one client.
#[derive(Debug)]
pub struct RequestQueue {
    consumer: Consumer,
    service: Service,
    /// The record that was peeked last.
    current: Record,
    /// The call numbers (header field `b`) of the unanswered synchronous requests, oldest first.
    calls: VecDeque<u32>,
    /// Holds copied arguments, and encoded replies.
    scratch: Vec<u8>,
}

impl RequestQueue {
    /// The queue of a new connection.
    pub fn new(memory: &Memory, service: Service) -> RequestQueue {
        RequestQueue {
            consumer: Consumer::new(memory.requests(), 0),
            service,
            current: Record { header: RecordHeader::default(), at: 0, end: 0 },
            calls: VecDeque::new(),
            scratch: Vec::new(),
        }
    }

    /// Whether the client has published a record that is not consumed yet.
    pub fn has_request(&mut self, memory: &Memory) -> bool {
        !self.consumer.is_empty(Control(memory).request_tail())
    }

    /// Decodes the oldest request.
    #[inline]
    pub fn peek(&mut self, memory: &Rc<Memory>) -> Result<Option<Incoming>, Fault> {
        let control = Control(memory);
        let Some(record) = self.consumer.peek(memory, control.request_tail())? else { return Ok(None) };
        self.current = record;
        let header = self.current.header;
        if request::service(header.kind) != Some(self.service) {
            return Err(BadRequest::Kind(header.kind).into());
        }
        let arguments = request::payload_offset(&header)?.unwrap_or(header.len);
        let zero_copy = request::lent(&header)?;
        let (at, len) = match zero_copy {
            None => (self.consumer.area().offset() + self.current.at + arguments, header.len - arguments),
            Some((at, len)) if at.saturating_add(len) <= memory.zero_copy().size() => {
                (memory.zero_copy().offset() + at, len)
            }
            Some(_) => return Err(request::outside_zero_copy_area().into()),
        };
        // A withdrawn offer is not sent, so it counts as an empty message.
        let len = if self.is_offer() && Offer(control.offer_state()).is_withdrawn() { 0 } else { len };
        self.scratch.clear();
        if arguments > 0 {
            self.scratch.resize(arguments as usize, 0);
            self.consumer.read(memory, &self.current, 0, &mut self.scratch);
        }
        let request = request::decode(&header, &self.scratch, Payload::Caller { key: 0, len })?;
        let buffer: Rc<Memory> = Rc::clone(memory);
        Ok(Some(Incoming { request, buffer, at, size: record_size(header.len) }))
    }

    /// Whether the peeked request offers a buffer.
    pub fn is_offer(&self) -> bool {
        request::is_offered(&self.current.header)
    }

    /// Decodes adjacent short multicasts with the same flags. Anything invalid is left for [`RequestQueue::peek`].
    #[inline]
    pub fn peek_burst(&mut self, memory: &Rc<Memory>, lens: &mut Vec<u32>) -> Option<Incoming> {
        let kind = match self.service {
            Service::Cpg => request::kind::CPG_MCAST,
            Service::Evs => request::kind::EVS_MCAST_JOINED,
            _ => return None,
        };
        if !self.has_request(memory) {
            return None;
        }
        let is_short = |record: &Record| record.header.kind == kind && record.header.len < LOAN_LEAST;
        let first = self.consumer.peek_adjacent(memory).filter(is_short)?;
        if first.header.flags & request::LENT != 0 {
            return None;
        }
        let request = request::decode(&first.header, &[], Payload::Caller { key: 0, len: first.header.len }).ok()?;
        let (start, mut ahead, mut next) = (self.consumer.head(), self.consumer.clone(), Some(first));
        while let Some(record) = next.filter(|record| lens.len() < BURST_MESSAGES && record.end - start <= BURST_BYTES)
        {
            lens.push(record.header.len);
            ahead.advance(&record);
            next = ahead.peek_adjacent(memory).filter(|next| is_short(next) && next.header.flags == first.header.flags);
        }
        let buffer: Rc<Memory> = Rc::clone(memory);
        Some(Incoming { request, buffer, at: ahead.area().offset() + start, size: ahead.head() - start })
    }

    /// Advances past `size` bytes of the peeked burst.
    pub fn consume_burst(&mut self, size: u32) {
        self.consumer.skip(size);
    }

    /// Registers the peeked request for a reply if it expects one, and returns its header.
    #[inline]
    pub fn begin(&mut self) -> Result<&RecordHeader, Fault> {
        let header = &self.current.header;
        if request::is_synchronous(header.kind) {
            if self.calls.len() >= CALLS_MAX {
                return Err(Fault::invalid(format!("it has more than {CALLS_MAX} unanswered requests")));
            }
            self.calls.push_back(header.b);
        }
        Ok(header)
    }

    /// Advances past the peeked request.
    pub fn consume(&mut self) {
        self.consumer.advance(&self.current);
    }

    /// Releases the consumed records. If a thread of the client waits for space, wakes it once half of `quota` is free.
    pub fn end_batch(&mut self, memory: &Memory, quota: u32) {
        self.scratch.clear();
        self.scratch.shrink_to(ARGUMENTS_KEPT);
        let control = Control(memory);
        let head = self.consumer.head();
        control.request_head().store(head, Ordering::Release);
        let tail = control.request_tail().load(Ordering::Relaxed);
        // If the client has wrapped around, `head - tail` is its free space, and the rest of the quota counts as
        // queued.
        let queued = if tail >= head { tail - head } else { quota.saturating_sub(head - tail) };
        if queued <= quota / 2 && signal::must_wake(control.request_space_wanted()) {
            futex_wake(control.request_head());
        }
    }

    /// Answers the oldest synchronous request.
    pub fn reply(&mut self, memory: &Memory, answer: &Reply) {
        let Some(number) = self.calls.pop_front() else { return };
        self.scratch.clear();
        reply::encode(answer, number, &mut self.scratch);
        memory.write(memory.replies(), 0, &self.scratch);
        let control = Control(memory);
        if signal::publish(control.reply_seq(), number, control.reply_waiting()) {
            futex_wake(control.reply_seq());
        }
    }

    /// Asks the client to signal its next request; false if one is already pending.
    pub fn prepare_to_sleep(&self, memory: &Memory) -> bool {
        let control = Control(memory);
        let idle = signal::announce(control.request_asleep(), control.request_tail()) == self.consumer.head();
        if !idle {
            signal::withdraw(control.request_asleep());
        }
        idle
    }
}
