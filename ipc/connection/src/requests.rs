//! The client's end of the request ring buffer, shared by all threads.

use std::io::IoSlice;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use evensong_proto::{RecordHeader, Status, MAX_BODY};
use evensong_shm::{futex_wait, signal, Area, Producer, Reach, Return, SENDS_ENDED};

use crate::channel::{Channel, Deadline};
use crate::mutex::CheckedMutex;
use crate::precedence::Precedence;
use crate::sys;

/// Longest wait for free space before `CS_ERR_TRY_AGAIN`.
/// A client that retried at once would compete for the CPU with the daemon and the readers that free the space.
const SPACE_TIMEOUT: Duration = Duration::from_micros(400);
/// How often a sender checks that the daemon is alive.
pub const LIVENESS_INTERVAL: Duration = Duration::from_millis(100);
/// While the daemon keeps up, only this first part of the ring buffer is used, so that it stays in the cache.
const WARM: Return = Return::within(256 * 1024);
/// How many times a ping-pong client (one that waits for an event after each message) checks for the next event in
/// shared memory.
const EVENT_SPINS: u32 = 200;
/// How many times that client then polls the socket for the daemon's wake-up byte, if the event has arrived.
const EVENT_POLLS: u32 = 40;

/// The total length of a message; `CS_ERR_TOO_BIG` at 4 GiB or more.
#[inline]
pub fn total_len(parts: &[IoSlice<'_>]) -> Result<u32, Status> {
    let total = match parts {
        [one] => Some(one.len()),
        _ => parts.iter().try_fold(0usize, |sum, part| sum.checked_add(part.len())),
    };
    total.and_then(|total| u32::try_from(total).ok()).ok_or(Status::TooBig)
}

/// A request whose body is `arguments` followed by `message`.
#[derive(Clone, Copy)]
pub struct Request<'a> {
    pub header: RecordHeader,
    pub arguments: &'a [u8],
    pub message: &'a [IoSlice<'a>],
}

impl<'a> Request<'a> {
    /// `CS_ERR_TOO_BIG` if the body exceeds what a record can hold.
    #[inline]
    pub fn new(kind: u16, flags: u16, a: u32, arguments: &'a [u8], message: &'a [IoSlice<'a>]) -> Result<Self, Status> {
        let len = u64::from(total_len(message)?) + arguments.len() as u64;
        if len > u64::from(MAX_BODY) {
            return Err(Status::TooBig);
        }
        Ok(Request { header: RecordHeader { len: len as u32, kind, flags, a, b: 0 }, arguments, message })
    }
}

struct Writer {
    producer: Producer,
    liveness_checked: Duration,
}

impl Writer {
    #[inline(always)]
    fn check_liveness(&mut self, channel: &Channel) -> Result<(), Status> {
        let now = sys::coarse_now();
        if now != self.liveness_checked && now - self.liveness_checked >= LIVENESS_INTERVAL {
            self.liveness_checked = now;
            channel.check_alive();
        }
        if channel.is_disconnected() {
            return Err(Status::Library);
        }
        Ok(())
    }
}

pub struct RequestQueue {
    writer: CheckedMutex<Writer>,
    pub precedence: Precedence,
}

impl RequestQueue {
    pub fn new(area: Area) -> RequestQueue {
        let writer = Writer { producer: Producer::new(area, WARM), liveness_checked: sys::coarse_now() };
        RequestQueue { writer: CheckedMutex::new(writer), precedence: Precedence::default() }
    }

    /// Sends a request that has no reply, waiting briefly for space. After `CS_ERR_TRY_AGAIN` the daemon has not seen
    /// the request; after any other error it may have.
    #[inline(always)]
    pub fn send(&self, channel: &Channel, request: Request<'_>) -> Result<(), Status> {
        self.check_pause(channel)?;
        if !self.precedence.admits(&request.header) || !self.try_send(channel, request)? {
            self.retry(channel, request.header, request.arguments, request.message)?;
        }
        check_not_ended(channel)?;
        if channel.activity.note_message() {
            spin_for_event(channel);
        }
        Ok(())
    }

    /// As [`RequestQueue::send`], without any waiting.
    #[inline(always)]
    pub fn send_now(&self, channel: &Channel, request: Request<'_>) -> Result<(), Status> {
        self.check_pause(channel)?;
        let is_sent = self.precedence.admits(&request.header) && self.try_send(channel, request)?;
        is_sent.then_some(()).ok_or(Status::TryAgain)?;
        check_not_ended(channel)
    }

    /// The slow path of `send`. It takes the request's fields separately, so that the fast path need not store the
    /// request in memory.
    #[cold]
    fn retry(
        &self,
        channel: &Channel,
        header: RecordHeader,
        arguments: &[u8],
        message: &[IoSlice<'_>],
    ) -> Result<(), Status> {
        if must_dispatch_first(channel) {
            // Do not poll the socket here to check that the daemon is alive, because that would cost more than sending
            // the message. `try_send` makes that check periodically.
            return Err(if channel.is_disconnected() { Status::Library } else { Status::TryAgain });
        }
        let deadline = Instant::now() + SPACE_TIMEOUT;
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return Err(if channel.check_alive() { Status::TryAgain } else { Status::Library });
            }
            wait_for_space(channel, left);
            let request = Request { header, arguments, message };
            if self.precedence.admits(&request.header) && self.try_send(channel, request)? {
                return Ok(());
            }
        }
    }

    /// Sends the request of a synchronous call, waiting for space while the daemon is alive.
    pub fn send_blocking(&self, channel: &Channel, request: Request<'_>, deadline: Deadline) -> Result<(), Status> {
        while !self.try_send(channel, request)? {
            wait_for_space(channel, LIVENESS_INTERVAL);
            channel.repeat_wake_up()?;
            deadline.check()?;
        }
        Ok(())
    }

    /// Fails while the daemon accepts no messages, as when the client must first read its backlog of events.
    #[inline]
    pub fn check_pause(&self, channel: &Channel) -> Result<(), Status> {
        if !channel.is_paused() {
            return Ok(());
        }
        self.reject_for_pause(channel)
    }

    #[cold]
    fn reject_for_pause(&self, channel: &Channel) -> Result<(), Status> {
        // A dead daemon never ends the pause, so check that it is alive.
        self.writer.lock(&channel.creator).ok_or(Status::TryAgain)?.check_liveness(channel)?;
        Err(Status::TryAgain)
    }

    /// False if the request does not fit.
    #[inline(always)]
    fn try_send(&self, channel: &Channel, request: Request<'_>) -> Result<bool, Status> {
        let control = channel.control();
        let mut writer = self.writer.lock(&channel.creator).ok_or(Status::TryAgain)?;
        writer.check_liveness(channel)?;
        let (producer, head) = (&mut writer.producer, control.request_head());
        producer.follow(control.request_tail().load(Ordering::Relaxed), head).map_err(|_| Status::Library)?;
        producer.set_quota(control.request_quota().load(Ordering::Relaxed));
        let pushed = producer.push_with(
            &channel.memory,
            head,
            request.header,
            Reach::Quota,
            #[inline(always)]
            |body| {
                if !request.arguments.is_empty() {
                    body.put_slice(request.arguments);
                }
                for part in request.message {
                    body.put_slice(part);
                }
            },
        );
        if !pushed.map_err(|_| Status::Library)? {
            return Ok(false);
        }
        channel.activity.note_request();
        if signal::publish(control.request_tail(), producer.tail(), control.request_asleep()) {
            channel.wake_daemon();
            if channel.is_disconnected() {
                return Err(Status::Library);
            }
        }
        Ok(true)
    }
}

/// Fails if a stopping daemon may have missed the message that was just published. The fence of that publication and
/// one in the daemon ensure that either this check fails, or the daemon sees the message.
#[inline(always)]
fn check_not_ended(channel: &Channel) -> Result<(), Status> {
    (channel.control().sends_paused().load(Ordering::Relaxed) != SENDS_ENDED).then_some(()).ok_or(Status::Library)
}

/// Whether waiting for free space is probably futile, because the daemon is waiting for this thread to dispatch. That
/// is assumed if this thread dispatched last, and the unread events span a quarter of the event ring buffer. If they
/// wrap around to its start, the span includes the space that the daemon has skipped at its end. Without this check, a
/// client that sends in a loop and dispatches on `CS_ERR_TRY_AGAIN` would wait in vain for the whole `SPACE_TIMEOUT`
/// each time. If another thread dispatches, waiting is better: an immediate retry would only compete with it.
pub fn must_dispatch_first(channel: &Channel) -> bool {
    if !channel.activity.this_thread_dispatches() {
        return false;
    }
    let (tail, head) = (channel.control().event_tail(), channel.control().event_head());
    tail.load(Ordering::Relaxed).wrapping_sub(head.load(Ordering::Relaxed)) >= channel.memory.events().size() / 4
}

pub fn wait_for_space(channel: &Channel, timeout: Duration) {
    let control = channel.control();
    let before = control.request_head().load(Ordering::Acquire);
    if signal::announce(control.request_space_wanted(), control.request_head()) == before {
        futex_wait(control.request_head(), before, timeout);
    }
}

/// Waits a few microseconds for the event that a ping-pong client is about to poll for. The event would otherwise
/// arrive just after the client has gone to sleep, and the wake-up costs many times as much. If no event arrives, the
/// client no longer counts as a ping-pong client.
fn spin_for_event(channel: &Channel) {
    for _ in 0..EVENT_SPINS {
        if channel.control().event_armed().load(Ordering::Relaxed) == 0 {
            let _readable = (0..EVENT_POLLS).any(|_| sys::poll_in(channel.fd(), Duration::ZERO) != 0);
            return;
        }
        std::hint::spin_loop();
    }
    channel.activity.set_ping_pong(false);
}
