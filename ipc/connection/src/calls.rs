//! Synchronous calls: one request at a time, and its reply from the reply area.
//!
//! A call in the request ring buffer waits behind the client's queued messages. So the calls of the messaging services
//! are posted in the control page instead, or follow a barrier that is.

use std::sync::atomic::Ordering;

use evensong_proto::request::{self, kind};
use evensong_proto::{fallible, is_later_call, Status, POSTED_ARGUMENTS_MAX};
use evensong_shm::{futex_wait, signal, CallSlot};

use crate::channel::{Channel, Deadline};
use crate::mutex::CheckedMutex;
use crate::requests::{Request, RequestQueue, LIVENESS_INTERVAL};

/// How many times a call checks for its reply before it sleeps.
/// A running daemon answers sooner than a sleep and a wake-up would take.
const REPLY_SPINS: u32 = 400;

/// Serializes the calls of a connection.
#[derive(Default)]
pub struct Calls(CheckedMutex<()>);

impl Calls {
    /// Sends a request, and returns the status and body of its reply.
    pub fn call(
        &self,
        channel: &Channel,
        requests: &RequestQueue,
        mut request: Request<'_>,
    ) -> Result<(Status, Vec<u8>), Status> {
        let deadline = channel.deadline();
        let guard = self.0.lock(&channel.creator);
        // A signal handler that has interrupted a call proceeds without the lock. Its reply may overwrite that of the
        // interrupted call, which then fails. That rarely matters, because most such handlers end the process.
        let nested = guard.is_none();
        if nested && !self.0.is_held_by_this_thread() {
            // This is not a signal handler, but a forked child that has timed out waiting for the lock.
            return Err(Status::TryAgain);
        }
        if request::is_postable(request.header.kind) && request.arguments.len() <= POSTED_ARGUMENTS_MAX {
            return post(channel, request.header.kind, request.arguments, deadline);
        }
        let claim = requests.precedence.claim();
        if request::needs_barrier(&request.header) && channel.has_queued_requests() {
            match post(channel, kind::BARRIER, &[], deadline)? {
                (Status::Ok, _) => {}
                // The caller must not take this for the daemon's answer to its own request.
                (refusal, _) => return Err(refusal),
            }
        }
        let number = next_number(channel);
        request.header.b = number;
        // This request waits behind the client's earlier ones, whose events might not fit into the event ring buffer.
        // If this is the only thread that dispatches, the client cannot read events until the call returns. The flag
        // `call_waits` therefore makes the daemon queue those events in its backlog instead of waiting for the client
        // to read.
        let waits = channel.control().call_waits();
        waits.store(1, Ordering::Relaxed);
        let reply = requests.send_blocking(channel, request, deadline).and_then(|()| {
            drop(claim);
            wait_for_reply(channel, number, deadline)?;
            read_reply(channel, number)
        });
        // After a nested call the flag stays set, because the interrupted call may still be waiting.
        waits.store(u32::from(nested), Ordering::Relaxed);
        reply
    }
}

/// Takes the call number atomically, because a signal handler may interrupt this code. 0 is not a valid number.
fn next_number(channel: &Channel) -> u32 {
    let next = || channel.control().call_seq().fetch_add(1, Ordering::Relaxed).wrapping_add(1);
    Some(next()).filter(|number| *number != 0).unwrap_or_else(next)
}

/// Makes a call through the call slot.
fn post(channel: &Channel, kind: u16, arguments: &[u8], deadline: Deadline) -> Result<(Status, Vec<u8>), Status> {
    if channel.is_disconnected() {
        return Err(Status::Library);
    }
    let number = next_number(channel);
    if CallSlot(channel.control()).post(number, kind, arguments) {
        channel.wake_daemon();
        if channel.is_disconnected() {
            return Err(Status::Library);
        }
    }
    wait_for_reply(channel, number, deadline)?;
    read_reply(channel, number)
}

fn wait_for_reply(channel: &Channel, number: u32, deadline: Deadline) -> Result<(), Status> {
    let control = channel.control();
    let seq = control.reply_seq();
    for _ in 0..REPLY_SPINS {
        if is_answered(seq.load(Ordering::Acquire), number) {
            return Ok(());
        }
        std::hint::spin_loop();
    }
    loop {
        let now = signal::announce(control.reply_waiting(), seq);
        if is_answered(now, number) {
            signal::withdraw(control.reply_waiting());
            return Ok(());
        }
        futex_wait(seq, now, LIVENESS_INTERVAL);
        if !is_answered(seq.load(Ordering::Acquire), number) {
            channel.repeat_wake_up()?;
            // Timing out is safe: a late reply carries this call's number, so the next call cannot mistake it for its
            // own.
            deadline.check()?;
        }
    }
}

fn read_reply(channel: &Channel, number: u32) -> Result<(Status, Vec<u8>), Status> {
    let area = channel.memory.replies();
    let header = channel.memory.read_header(area, 0);
    let word = |at: usize| u32::from_ne_bytes([header[at], header[at + 1], header[at + 2], header[at + 3]]);
    let (answered, status, len, start) = (word(0), word(4), word(8), header.len() as u32);
    if answered != number && is_answered(answered, number) {
        // The reply to a concurrent call of a forked process or a signal handler has overwritten this one.
        return Err(Status::Library);
    }
    if answered != number || len > area.size() - start {
        channel.set_disconnected();
        return Err(Status::Library);
    }
    let mut body = fallible::with_capacity(len as usize)?;
    body.resize(len as usize, 0);
    channel.memory.read(area, start, &mut body);
    Ok((Status::from_code(status).unwrap_or(Status::Library), body))
}

/// Whether the call `number` has been answered. This is true if `last`, the number of the call that the daemon answered
/// last, equals `number` or comes after it.
fn is_answered(last: u32, number: u32) -> bool {
    !is_later_call(number, last)
}
