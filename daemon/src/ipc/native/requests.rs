//! The daemon's end of a request ring buffer, of the call slot and of the reply area.
//!
//! The client can write to this memory at any time, so headers and arguments are copied before they are decoded.
//!
//! A *burst* is a series of adjacent short multicasts that is decoded as a unit. An *offer* is a message in a zero-copy
//! buffer that the client may withdraw until the daemon has claimed it.

use std::collections::VecDeque;
use std::rc::Rc;
use std::sync::atomic::{fence, AtomicU32, Ordering};
use std::time::Instant;

use evensong_proto::request::{self, BadRequest};
use evensong_proto::{
    is_later_call, reply, Payload, RecordHeader, Reply, ReplyBody, Request, Service, Status, LOAN_LEAST,
};
use evensong_shm::offer::Offer;
use evensong_shm::{futex_wake, record_size, signal, Body, Consumer, Control, Memory, Record, SENDS_ENDED};

use super::posted::PostedCalls;
use super::quota::Queue;
use crate::ipc::burst;
use crate::ipc::connection::{Buffer, Incoming, Leave};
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
    posted: PostedCalls,
    /// Whether that record stands for the first posted call.
    is_posted: bool,
    /// The call numbers (header field `b`) of the unanswered synchronous requests, oldest first.
    calls: VecDeque<u32>,
    /// The number of the overdue call that the next reply answers.
    overtaking: Option<u32>,
    /// The number of the latest call that was answered ahead of its place, until a later call is answered in its place.
    overtaken: Option<u32>,
    /// Whether a call has been refused, and the messages before it are still queued. The client's other threads may
    /// not send meanwhile, or its retries might never succeed.
    has_refused: bool,
    /// Whether the daemon is stopping.
    is_stopping: bool,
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
            posted: PostedCalls::default(),
            is_posted: false,
            calls: VecDeque::new(),
            overtaking: None,
            overtaken: None,
            has_refused: false,
            is_stopping: false,
            scratch: Vec::new(),
        }
    }

    /// Whether the client has published a record or posted a call that is not consumed yet.
    pub fn has_request(&mut self, memory: &Memory) -> bool {
        self.has_record(memory) || self.posted.first().is_some() || self.posted.has_new(Control(memory))
    }

    /// Whether a record comes next.
    #[inline]
    fn has_record(&mut self, memory: &Memory) -> bool {
        !self.consumer.is_empty(limit(&self.posted, memory))
    }

    /// Decodes the oldest request.
    #[inline]
    pub fn peek(&mut self, memory: &Rc<Memory>) -> Result<Option<Incoming>, Fault> {
        let control = Control(memory);
        if !self.has_record(memory) {
            self.posted.take(control, self.service)?;
            self.pass_barrier(memory);
        }
        let Some(record) = self.consumer.peek(memory, limit(&self.posted, memory))? else {
            return Ok(self.peek_posted(memory));
        };
        (self.current, self.is_posted) = (record, false);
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

    /// Answers a barrier that has reached its place.
    fn pass_barrier(&mut self, memory: &Memory) {
        let Some(barrier) = self.posted.first().filter(|call| call.request.is_none()) else { return };
        if self.consumer.is_empty(&barrier.place) {
            self.calls.push_back(barrier.header.b);
            self.posted.pop();
            self.reply(memory, &Reply::from(Ok(ReplyBody::None)));
        }
    }

    /// The posted call that comes next, now that no record does.
    fn peek_posted(&mut self, memory: &Rc<Memory>) -> Option<Incoming> {
        if self.has_refused && !self.posted.has_deferred_leave() {
            self.has_refused = false;
            self.publish_pause(memory);
        }
        let Some(call) = self.posted.first() else {
            self.posted.pop();
            return None;
        };
        let head = self.consumer.head();
        (self.current, self.is_posted) = (Record { header: call.header, at: head, end: head }, true);
        let buffer: Rc<Memory> = Rc::clone(memory);
        Some(Incoming { request: call.request.clone()?, buffer, at: 0, size: record_size(call.header.len) })
    }

    /// See [`crate::ipc::connection::Connection::overdue_call`].
    pub fn overdue_call(&mut self, memory: &Memory, now: Instant) -> Result<Option<Request>, Fault> {
        self.posted.take(Control(memory), self.service)?;
        let Some(call) = self.posted.overdue(now) else { return Ok(None) };
        if !call.needs_its_place() {
            return Ok(call.request.clone());
        }
        self.has_refused = true;
        self.publish_pause(memory);
        self.overtake(false);
        self.reply(memory, &Reply::from(Err(Status::TryAgain)));
        Ok(None)
    }

    /// Makes the next reply answer the overdue call.
    pub fn overtake(&mut self, defer: bool) {
        let Some(number) = self.posted.overtake(defer) else { return };
        self.overtaking = Some(number);
    }

    /// The state of a posted leave.
    pub fn leave(&self) -> Leave {
        match self.posted.has_leave() {
            true if self.posted.has_deferred_leave() => Leave::Deferred,
            true => Leave::Waiting,
            false => Leave::None,
        }
    }

    /// Pauses the client's sends for good.
    pub fn stop_accepting(&mut self, memory: &Memory) {
        self.is_stopping = true;
        Control(memory).sends_paused().store(1, Ordering::SeqCst);
    }

    /// A stop's pause never ends, so later refusals change nothing.
    fn publish_pause(&self, memory: &Memory) {
        if !self.is_stopping {
            Control(memory).sends_paused().store(self.has_refused.into(), Ordering::SeqCst);
        }
    }

    /// Counts the queued messages, up to the first invalid record. A send that ends too late to be counted fails.
    pub fn queued_messages(&self, memory: &Memory) -> u64 {
        Control(memory).sends_paused().store(SENDS_ENDED, Ordering::Relaxed);
        fence(Ordering::SeqCst);
        let tail = AtomicU32::new(Control(memory).request_tail().load(Ordering::Acquire));
        let mut ahead = self.consumer.clone();
        let records = std::iter::from_fn(|| ahead.peek(memory, &tail).ok()?.inspect(|record| ahead.advance(record)));
        // The limit holds even if the client rewrites its records meanwhile.
        let records = records.take((memory.requests().size() / record_size(0)) as usize);
        // An offer is reported as sent only after the daemon has read it.
        let is_accepted = |header: &RecordHeader| request::is_message(header.kind) && !request::is_offered(header);
        records.filter(|record| is_accepted(&record.header)).count() as u64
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
        if !self.has_record(memory) {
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
        if std::mem::take(&mut self.is_posted) {
            self.posted.pop();
        }
    }

    /// The state of the queue after the consumed records.
    pub fn queue(&self, memory: &Memory) -> Queue {
        let control = Control(memory);
        if control.request_tail().load(Ordering::Relaxed) == self.consumer.head() {
            Queue::Empty
        } else if control.request_space_wanted().load(Ordering::Relaxed) != 0 {
            Queue::Full
        } else {
            Queue::HasRequests
        }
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

    /// The number of the call that a reply is for. Returns `None` if the client no longer waits for that call, because
    /// it or a later one has been answered ahead of its place.
    fn next_to_answer(&mut self) -> Option<u32> {
        if let Some(number) = self.overtaking.take() {
            return Some(*self.overtaken.insert(number));
        }
        let number = self.calls.pop_front()?;
        self.overtaken.take_if(|overtaken| is_later_call(number, *overtaken));
        self.overtaken.is_none().then_some(number)
    }

    /// Answers the overdue call, or else the oldest synchronous request.
    pub fn reply(&mut self, memory: &Memory, answer: &Reply) {
        let Some(number) = self.next_to_answer() else { return };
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
        let idle = signal::announce(control.request_asleep(), control.request_tail()) == self.consumer.head()
            && self.posted.first().is_none()
            && !self.posted.has_new(control);
        if !idle {
            signal::withdraw(control.request_asleep());
        }
        idle
    }
}

/// The position up to which records are read: the place of the first posted call, or else the client's tail.
#[inline]
fn limit<'a>(posted: &'a PostedCalls, memory: &'a Memory) -> &'a AtomicU32 {
    posted.first().map_or(Control(memory).request_tail(), |call| &call.place)
}
