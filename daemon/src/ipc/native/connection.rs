//! The connection of a client that uses evensong's libraries: a request and an event ring buffer in shared memory, and
//! a socket for wake-ups.
//!
//! The [quota](super::quota) is the part of a ring buffer that the client should use. A large
//! message can bypass the request ring buffer in a zero-copy buffer. An *offer* is such a buffer that the client needs
//! back when its call returns: either the daemon claims and copies it, or the client withdraws it and sends a copy.

use std::os::fd::{AsRawFd, BorrowedFd};
use std::rc::Rc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use evensong_proto::{event, request, Payload, Reply, Request, Service, LOAN_LEAST};
use evensong_shm::offer::Offer;
use evensong_shm::{futex_wake, signal, Body, Control, Memory};
use nix::sys::socket::{shutdown, Shutdown};

use super::coalescing::Coalescing;
use super::events::EventQueue;
use super::notifier::Notifier;
use super::quota::Quota;
use super::requests::RequestQueue;
use super::wakeup::Wakeup;
use crate::ipc::backlog::{Backlog, Queued, SharedBody};
use crate::ipc::burst::Burst;
use crate::ipc::connection::{
    BacklogState, Connection, Event, Incoming, Leave, Liveness, Load, Loopback, QueueLevel, Waker,
};
use crate::ipc::fault::Fault;

/// Smallest quota of the request ring buffer, however many clients send.
const QUOTA_MIN: u32 = 16 * 1024;
/// Largest quota with several nodes. A client such as pmxcfs sleeps for 100 ms after `CS_ERR_TRY_AGAIN`, and its queued
/// messages should keep a link of 1 Gbit/s busy for most of that time.
const QUOTA_MULTI_NODE: u32 = 8 << 20;
/// The same for an SA Forum client. Its calls wait behind its published events, and programs do not retry them, so
/// those events must leave within a second even at 10 Mbit/s.
const QUOTA_SAF: u32 = 256 * 1024;
/// With more senders than this, zero-copy buffers are disabled because they bypass the quota.
const ZERO_COPY_SENDERS: usize = 4;
/// The smallest `cpg_zcb_*` message that a client should offer. From this size, waiting until the daemon has built the
/// frames is faster than a copy. On a single node an offer is never faster. There, the client copies the message into a
/// zero-copy buffer while the daemon does other work, and receives it back from that buffer without another copy.
const OFFER_MIN: u32 = 512 * 1024;

/// The zero-copy buffer of the request that is being executed.
#[derive(Clone, Copy, Debug)]
struct ZeroCopy {
    at: u32,
    len: u32,
    /// Whether the message may be delivered back to its sender from this buffer, without a copy.
    loopback: bool,
}

/// The connection of a client that uses evensong's libraries.
#[derive(Debug)]
pub struct NativeConnection {
    notifier: Notifier,
    memory: Rc<Memory>,
    requests: RequestQueue,
    events: EventQueue,
    wakeup: Wakeup,
    coalescing: Coalescing,
    /// Whether wake-ups may be deferred. Only cpg and evs clients poll often enough to gain from that.
    may_defer: bool,
    zero_copy: Option<ZeroCopy>,
    zero_copy_enabled: bool,
    /// Whether the request that is being executed is an offer that the daemon has claimed.
    claimed: bool,
    load: Load,
    quota: Quota,
    /// The largest quota with several nodes.
    quota_multi_node: u32,
}

impl NativeConnection {
    /// The connection that a handshake set up.
    pub fn new(notifier: Notifier, memory: Memory, service: Service) -> NativeConnection {
        NativeConnection {
            notifier,
            requests: RequestQueue::new(&memory, service),
            events: EventQueue::new(&memory),
            wakeup: Wakeup::default(),
            coalescing: Coalescing::default(),
            may_defer: matches!(service, Service::Cpg | Service::Evs),
            zero_copy: None,
            zero_copy_enabled: false,
            claimed: false,
            load: Load::default(),
            quota: Quota::new(memory.requests().size()),
            quota_multi_node: if service == Service::Saf { QUOTA_SAF } else { QUOTA_MULTI_NODE },
            memory: Rc::new(memory),
        }
    }

    fn control(&self) -> Control<'_> {
        Control(&self.memory)
    }

    fn notify_if_armed(&mut self) {
        self.notifier.notify_if_armed(Control(&self.memory));
    }

    fn is_wakeup_deferred(&self) -> bool {
        self.wakeup.is_deferred() || self.coalescing.is_holding()
    }
}

impl Connection for NativeConnection {
    fn fd(&self) -> BorrowedFd<'_> {
        self.notifier.fd()
    }

    fn on_ready(&mut self) -> Result<Liveness, Fault> {
        Ok(self.notifier.on_ready())
    }

    fn memory_size(&self) -> u64 {
        self.memory.layout().size.into()
    }

    fn has_request(&mut self) -> bool {
        self.requests.has_request(&self.memory)
    }

    fn peek(&mut self) -> Result<Option<Incoming>, Fault> {
        self.requests.peek(&self.memory)
    }

    fn peek_burst(&mut self, lens: &mut Vec<u32>) -> Option<Incoming> {
        self.requests.peek_burst(&self.memory, lens)
    }

    fn consume_burst(&mut self, size: u32) {
        self.requests.consume_burst(size);
    }

    fn push_burst(&mut self, burst: &Burst<'_>) -> Result<bool, Fault> {
        self.coalescing.count(burst.lens.len(), burst.records.len());
        self.events.push_burst(&self.memory, burst)
    }

    fn claim(&mut self) -> bool {
        self.claimed = self.requests.is_offer() && Offer(self.control().offer_state()).claim();
        self.claimed || !self.requests.is_offer()
    }

    fn begin(&mut self, loopback: Loopback) -> Result<(), Fault> {
        let loopback = loopback == Loopback::InPlace;
        let header = self.requests.begin()?;
        self.zero_copy = request::lent(header)?.map(|(at, len)| ZeroCopy { at, len, loopback });
        let len = self.zero_copy.map_or(header.len, |buffer| buffer.len);
        // The client keeps an offered buffer, so no event has to return it.
        self.zero_copy.take_if(|_| self.claimed);
        // Each large cpg message updates whether the client should use zero-copy buffers. It should if its messages are
        // delivered back to it in place, and few clients send.
        let enable = loopback && self.load.senders <= ZERO_COPY_SENDERS;
        if len >= LOAN_LEAST && header.kind == request::kind::CPG_MCAST && enable != self.zero_copy_enabled {
            self.zero_copy_enabled = enable;
            self.control().zero_copy_enabled().store(enable.into(), Ordering::Relaxed);
        }
        Ok(())
    }

    fn consume(&mut self, backlog: &mut Backlog) -> Result<(), Fault> {
        self.requests.consume();
        let control = Control(&self.memory);
        if std::mem::take(&mut self.claimed) && Offer(control.offer_state()).complete(control.offer_waiting()) {
            futex_wake(control.offer_state());
        }
        // If the message was copied or dropped rather than delivered in place, an event returns its zero-copy buffer to
        // the client.
        let Some(ZeroCopy { at, len, .. }) = self.zero_copy.take() else { return Ok(()) };
        self.events.push_record(&self.memory, event::loan_back(at, len), &[], None, backlog)
    }

    fn end_batch(&mut self, bytes: u32, now: Instant) {
        let before = self.quota.bytes();
        self.quota.on_batch(bytes, self.requests.queue(&self.memory), now);
        let quota = self.quota.bytes();
        if quota != before {
            self.control().request_quota().store(quota, Ordering::Relaxed);
        }
        self.requests.end_batch(&self.memory, quota);
    }

    fn overdue_call(&mut self, now: Instant) -> Result<Option<Request>, Fault> {
        self.requests.overdue_call(&self.memory, now)
    }

    fn overtake(&mut self, defer: bool) {
        self.requests.overtake(defer);
    }

    fn leave(&self) -> Leave {
        self.requests.leave()
    }

    fn stop_accepting(&mut self) {
        self.requests.stop_accepting(&self.memory);
    }

    fn queued_messages(&mut self) -> u64 {
        self.requests.queued_messages(&self.memory)
    }

    fn reply(&mut self, reply: &Reply) -> Result<(), Fault> {
        self.requests.reply(&self.memory, reply);
        Ok(())
    }

    fn push(&mut self, event: &Event<'_>, shared: SharedBody<'_>, backlog: &mut Backlog) -> Result<(), Fault> {
        match event {
            Event::CpgDeliver { payload, .. } => self.coalescing.count(1, payload.len()),
            Event::EvsDeliver { data, .. } => self.coalescing.count(1, data.len()),
            _ => {}
        }
        if let Event::CpgDeliver { node, pid, payload: Payload::Caller { .. }, .. } = *event {
            if let Some(ZeroCopy { at, len, .. }) = self.zero_copy.take_if(|buffer| buffer.loopback) {
                let (header, place) = event::cpg_deliver_lent(node, pid, at, len);
                return self.events.push_record(&self.memory, header, &[Body::of_slice(&place)], shared, backlog);
            }
        }
        self.events.push(&self.memory, event, shared, backlog)
    }

    fn push_queued(&mut self, entry: Queued<'_>) -> Result<bool, Fault> {
        self.events.push_queued(&self.memory, entry)
    }

    fn fits(&mut self, len: u32) -> Result<bool, Fault> {
        self.events.fits(&self.memory, len)
    }

    fn level(&mut self) -> Result<QueueLevel, Fault> {
        self.events.level(&self.memory)
    }

    fn notify_on_space(&mut self) {
        signal::announce(self.control().event_space_wanted(), self.control().event_head());
    }

    fn flush(&mut self, backlog: BacklogState) -> bool {
        self.events.publish(&self.memory, backlog);
        self.notifier.on_published(self.events.tail());
        if self.is_wakeup_deferred() {
            return false;
        }
        let control = Control(&self.memory);
        if self.may_defer && control.event_armed().load(Ordering::Relaxed) != 0 {
            let deferred = if control.event_polling().load(Ordering::Relaxed) != 0 {
                self.wakeup.defer(control.event_head().load(Ordering::Relaxed))
            } else {
                // Holding the wake-up collects deliveries into a batch. With several nodes, the token already does
                // that.
                !self.load.multi_node && self.coalescing.try_hold(Instant::now)
            };
            if self.coalescing.is_holding() {
                self.events.expect_stream();
            }
            if deferred {
                return true;
            }
            self.coalescing.release();
        }
        self.notify_if_armed();
        if !self.may_defer {
            self.notifier.notify_again(Control(&self.memory));
        }
        false
    }

    fn poll_wakeup(&mut self) -> bool {
        if self.coalescing.is_holding() {
            if self.coalescing.is_due(Instant::now()) {
                self.wake();
            }
            return self.coalescing.is_holding();
        }
        let head = self.control().event_head().load(Ordering::Acquire);
        if self.wakeup.missed(head, self.events.tail()) {
            self.notify_if_armed();
        }
        self.wakeup.is_deferred()
    }

    fn wake(&mut self) {
        if self.wakeup.take() || self.coalescing.is_holding() {
            self.coalescing.release();
            self.notify_if_armed();
        }
        self.notifier.notify_again(Control(&self.memory));
    }

    fn owes_wakeup(&self) -> bool {
        self.notifier.has_failed() || (!self.is_wakeup_deferred() && self.notifier.has_unseen_news(self.control()))
    }

    fn send_owed_wakeup(&mut self) {
        self.notifier.retry(Control(&self.memory));
        self.notifier.notify_again(Control(&self.memory));
    }

    fn set_flow_control(&mut self, blocked: bool) {
        self.control().flow_state().store(blocked.into(), Ordering::Relaxed);
    }

    /// Limits each sender to a part of its ring buffers. Without that limit, the client that happens to be running
    /// could queue so much that sending it would take several seconds at its fair share of the throughput.
    fn set_load(&mut self, load: Load) {
        if std::mem::replace(&mut self.load, load) == load {
            return;
        }
        let size = self.memory.requests().size();
        let most = if load.multi_node { size.min(self.quota_multi_node) } else { size };
        let share = (size / (load.senders as u32).next_power_of_two()).max(QUOTA_MIN).min(most);
        self.quota.set_share(share);
        self.control().request_quota().store(self.quota.bytes(), Ordering::Relaxed);
        self.control().offer_min().store(if load.multi_node { OFFER_MIN } else { 0 }, Ordering::Relaxed);
        self.events.set_quota(&self.memory, share, load.multi_node);
    }

    fn prepare_to_sleep(&mut self) -> bool {
        self.requests.prepare_to_sleep(&self.memory)
    }

    fn resume(&mut self) {
        self.control().request_asleep().store(0, Ordering::Relaxed);
    }

    fn waker(&self) -> Waker {
        let reported = self.control().client_cpu().load(Ordering::Relaxed) as usize;
        reported.checked_sub(1).map_or(Waker::UnknownCpu, Waker::Cpu)
    }

    fn hang_up(&mut self) {
        // This fails only if the client has closed the socket already.
        let _ = shutdown(self.fd().as_raw_fd(), Shutdown::Both);
    }

    fn mark_closed(&mut self) {
        self.control().closed().store(1, Ordering::Release);
    }
}
