//! One client's wire: our own dialect of the local protocol.
//!
//! Requests come in through [`Link::next`], answers and events go out through
//! [`Link::reply`] and [`Link::push`]; nothing outside this file knows about rings. A second
//! dialect implements the same operations.

use std::os::fd::{AsRawFd, OwnedFd};
use std::sync::atomic::Ordering;
use std::sync::Arc;
use std::time::Duration;

use evensong_proto::{event_share, reply, RecordHeader, Reply};
use evensong_shm::{
    futex_wake, record_size, signal, Body, Consumer, Control, Corrupt, Memory, Producer, Reach, Record, Return,
};
use nix::errno::Errno;
use nix::sys::socket::{recv, send, MsgFlags};

/// Part of the event ring that is preferred while the client keeps pace.
const WARM: Return = Return::within(256 * 1024);
/// On a ring of several nodes events come a visit of the token at a time, and the client takes as long to read them:
/// there must be room for both.
const WARM_AROUND: Return = Return { free: 2_000_000, unread: 2_000_000 };
/// How long a client that looks by itself may take for that before it is rung.
pub const ALONE_MAX: Duration = Duration::from_micros(5);
/// How often a client is rung at once after it was left alone in vain: at first, and at most. It
/// doubles from one time to the next.
const AT_ONCE: (u32, u32) = (16, 4096);
/// Most synchronous requests of one client that wait for their reply.
const CALLS_MAX: usize = 64;

/// A request that waits in the ring.
pub type Incoming = Record;

/// What the socket of a client had to say.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bell {
    /// Bytes: look at the rings.
    Rung,
    /// Nothing (any more).
    Quiet,
    /// The peer is gone.
    HungUp,
}

/// What is due beyond the events in a client's ring.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Follows {
    /// Nothing.
    Nothing = 0,
    /// Something, for which there is no room yet.
    Some = 1,
    /// So much that the program has to read before it sends more.
    Much = 2,
}

/// The wire to one client.
#[derive(Debug)]
pub struct Link {
    socket: OwnedFd,
    memory: Arc<Memory>,
    requests: Consumer,
    events: Producer,
    /// Request numbers of synchronous requests whose reply is due, oldest first.
    calls: std::collections::VecDeque<u32>,
    reply: Vec<u8>,
    /// Bytes of events written in all.
    delivered: u64,
    /// Up to where events may be seen.
    shown: u32,
    /// What the client knows of events that are due beyond those in its ring.
    follows: Follows,
    /// The client is left alone with events that it will find by itself: where it read at that time.
    alone: Option<u32>,
    /// How often it is to be rung at once yet, and how often after the next time in vain.
    at_once: (u32, u32),
    /// The client may lend the memory of its messages.
    loans_open: bool,
    /// How much of the request ring the client should use.
    share: u32,
    /// How much of the event ring senders should fill.
    event_share: u32,
}

impl Link {
    /// The wire over a handshake's socket and memory.
    pub fn new(socket: OwnedFd, memory: Memory) -> Link {
        Link {
            requests: Consumer::new(memory.requests(), 0),
            events: Producer::new(memory.events(), WARM),
            socket,
            calls: std::collections::VecDeque::new(),
            reply: Vec::new(),
            delivered: 0,
            shown: 0,
            follows: Follows::Nothing,
            alone: None,
            at_once: (0, AT_ONCE.0),
            loans_open: false,
            share: memory.requests().size,
            event_share: memory.events().size,
            memory: Arc::new(memory),
        }
    }

    /// The socket, for polling.
    pub fn socket(&self) -> &OwnedFd {
        &self.socket
    }

    /// The memory, to be held while bodies of this client are in use.
    pub fn memory(&self) -> Arc<Memory> {
        Arc::clone(&self.memory)
    }

    /// Shared memory of this link in bytes.
    pub fn memory_size(&self) -> u64 {
        u64::from(self.memory.layout().size)
    }

    /// The next request, without taking it.
    pub fn next(&mut self) -> Result<Option<Incoming>, Corrupt> {
        self.requests.peek(&self.memory, Control(&self.memory).request_tail())
    }

    /// Takes the request that `next` showed; its memory stays valid until [`Link::give_back`].
    pub fn took(&mut self, request: &Incoming) {
        self.requests.advance(request);
    }

    /// Copies the first bytes of a request's body.
    pub fn arguments(&self, request: &Incoming, len: u32, into: &mut Vec<u8>) {
        into.clear();
        into.resize(len as usize, 0);
        self.requests.read(&self.memory, request, 0, into);
    }

    /// The area that [`Body::of_area`] needs for bodies of requests.
    pub fn request_area(&self) -> evensong_shm::Area {
        self.requests.area()
    }

    /// Says whether the client gets its own large messages back where they lie.
    pub fn open_loans(&mut self, open: bool) {
        if self.loans_open != open {
            self.loans_open = open;
            Control(&self.memory).loans_open().store(u32::from(open), Ordering::Relaxed);
        }
    }

    /// Gives the memory of all taken requests back and wakes a thread that waits for room,
    /// once there is a good deal of it.
    pub fn give_back(&mut self) {
        let control = Control(&self.memory);
        let head = self.requests.head();
        control.request_head().store(head, Ordering::Release);
        let tail = control.request_tail().load(Ordering::Relaxed);
        let waiting = if tail >= head { tail - head } else { self.share.saturating_sub(head - tail) };
        if waiting <= self.share / 2 && signal::must_wake(control.request_room_wanted()) {
            futex_wake(control.request_head());
        }
    }

    /// Says how much of its request ring the client should use from now on, and so how much of
    /// its event ring senders should fill. `around`: events come from a ring of several nodes.
    pub fn set_share(&mut self, share: u32, around: bool) {
        self.events.set_return(if around { WARM_AROUND } else { WARM });
        if share != self.share {
            self.share = share;
            self.event_share = event_share(share, self.memory.events().size);
            self.events.set_share(self.event_share);
            Control(&self.memory).request_share().store(share, Ordering::Relaxed);
        }
    }

    /// How much of its event ring senders should fill.
    pub fn event_share(&self) -> u32 {
        self.event_share
    }

    /// Notes that a synchronous request waits for its reply; false when there are too many.
    pub fn expect_reply(&mut self, number: u32) -> bool {
        let fits = self.calls.len() < CALLS_MAX;
        if fits {
            self.calls.push_back(number);
        }
        fits
    }

    /// Answers the oldest synchronous request.
    pub fn reply(&mut self, answer: &Reply) {
        let Some(number) = self.calls.pop_front() else { return };
        self.reply.clear();
        reply::encode(answer, number, &mut self.reply);
        let control = Control(&self.memory);
        self.memory.write(self.memory.replies(), 0, &self.reply);
        if signal::publish(control.reply_seq(), number, control.reply_waiting()) {
            futex_wake(control.reply_seq());
        }
    }

    /// Writes an event; `Ok(false)` when the ring is full. Visible after [`Link::show`] and
    /// [`Link::flush`].
    pub fn push(&mut self, header: RecordHeader, parts: &[Body<'_>]) -> Result<bool, Corrupt> {
        let pushed = self.events.push(&self.memory, Control(&self.memory).event_head(), header, parts, Reach::Ring)?;
        if pushed {
            self.delivered += u64::from(record_size(header.len));
        }
        Ok(pushed)
    }

    /// Bytes of events that were written in all.
    #[cfg(test)]
    pub fn delivered(&self) -> u64 {
        self.delivered
    }

    /// All that was written may be seen from the next flush on.
    pub fn show(&mut self) {
        self.shown = self.events.tail();
    }

    /// Whether an event with a body of `len` bytes fits now, into the ring or into the share of it
    /// that senders should fill.
    pub fn has_room(&mut self, len: u32, reach: Reach) -> Result<bool, Corrupt> {
        self.events.has_room(Control(&self.memory).event_head(), len, reach)
    }

    /// How far the client has read: changes whenever it reads.
    pub fn consumed(&mut self) -> Result<u32, Corrupt> {
        self.events.consumed(Control(&self.memory).event_head())
    }

    /// Bytes of events that the client has not given back yet.
    pub fn unread(&mut self) -> Result<u32, Corrupt> {
        self.events.unread(Control(&self.memory).event_head())
    }

    /// The same, with what cannot be filled before it has: how full the ring is.
    pub fn occupied(&mut self) -> Result<u32, Corrupt> {
        self.events.occupied(Control(&self.memory).event_head())
    }

    /// Whether one of its threads waits in a call, by its own account.
    pub fn is_in_call(&self) -> bool {
        Control(&self.memory).call_waits().load(Ordering::Relaxed) != 0
    }

    /// Asks the client to ring when it has made room. There may be some by now: look once more.
    pub fn ask_for_room(&self) {
        let control = Control(&self.memory);
        signal::announce(control.event_room_wanted(), control.event_head());
    }

    /// The same; false when there is a good deal already.
    pub fn want_room(&mut self) -> Result<bool, Corrupt> {
        self.ask_for_room();
        Ok(self.occupied()? > self.event_share / 2)
    }

    /// Makes events visible. True: the client looks by itself, and is left alone for a moment. It takes
    /// them with no system call on either side, and an empty ring needs no readable descriptor; but
    /// [`Link::look_after`] must follow.
    ///
    /// `follows`: what is due besides. Said before what is in the ring can be seen, and taken back after the
    /// last of it can: who finds neither has everything.
    pub fn flush(&mut self, follows: Follows) -> bool {
        let control = Control(&self.memory);
        let (known, now) = (std::mem::replace(&mut self.follows, follows), follows);
        if now != known && now != Follows::Nothing {
            control.event_follows().store(now as u32, Ordering::Relaxed);
        }
        control.event_tail().store(self.shown, Ordering::Release);
        if now != known && now == Follows::Nothing {
            control.event_follows().store(now as u32, Ordering::Release);
        }
        if self.alone.is_some() {
            return false;
        }
        let quiet = control.event_armed().load(Ordering::Relaxed) != 0;
        if quiet && self.looks_itself() {
            if self.at_once.0 == 0 {
                self.alone = Some(control.event_head().load(Ordering::Relaxed));
                return true;
            }
            self.at_once.0 -= 1;
        }
        self.ring_if_quiet();
        false
    }

    /// Whether the program dispatches without being told that something is due, by its own account.
    pub fn looks_itself(&self) -> bool {
        Control(&self.memory).event_looks().load(Ordering::Relaxed) != 0
    }

    /// Looks whether a client that was left alone for [`ALONE_MAX`] has taken its events, and rings it
    /// if it does not read. True: it is still left alone, as it reads on.
    pub fn look_after(&mut self) -> bool {
        let Some(mark) = self.alone.take() else { return false };
        let head = Control(&self.memory).event_head().load(Ordering::Acquire);
        if head == self.shown {
            self.at_once.1 = AT_ONCE.0;
        } else if head != mark {
            self.alone = Some(head);
        } else {
            self.at_once = (self.at_once.1, (self.at_once.1 * 2).min(AT_ONCE.1));
            self.ring_if_quiet();
        }
        self.alone.is_some()
    }

    /// Rings the client now if it has not taken its events.
    pub fn leave_alone_no_more(&mut self) {
        if self.alone.take().is_some() {
            self.ring_if_quiet();
        }
    }

    /// Rings the client if its descriptor is quiet though something is due.
    fn ring_if_quiet(&self) {
        let control = Control(&self.memory);
        if signal::must_ring(control.event_armed(), control.event_head(), self.shown) {
            self.ring();
        }
    }

    /// Puts one byte into the client's socket: its descriptor becomes readable.
    pub fn ring(&self) {
        // Full (a client that never reads back: its loss) or gone (the poll will tell).
        let _sent = send(self.socket.as_raw_fd(), b"!", MsgFlags::MSG_DONTWAIT | MsgFlags::MSG_NOSIGNAL);
    }

    /// Says to the client whether its sends are held back.
    pub fn set_flow(&self, held: bool) {
        Control(&self.memory).flow_state().store(u32::from(held), Ordering::Relaxed);
    }

    /// Announces that the daemon will not look at the request ring until it is rung; false when
    /// there is a request after all.
    pub fn fall_asleep(&mut self) -> bool {
        let control = Control(&self.memory);
        let tail = signal::announce(control.request_asleep(), control.request_tail());
        if tail == self.requests.head() {
            return true;
        }
        signal::withdraw(control.request_asleep());
        false
    }

    /// The daemon looks at the request ring again.
    pub fn wake_up(&mut self) {
        Control(&self.memory).request_asleep().store(0, Ordering::Relaxed);
    }

    /// Reads the doorbell; a request to ring back is honoured at once.
    pub fn answer_bell(&self) -> Bell {
        let mut bytes = [0; 64];
        match recv(self.socket.as_raw_fd(), &mut bytes, MsgFlags::MSG_DONTWAIT) {
            Ok(0) => Bell::HungUp,
            Ok(count) => {
                if bytes[..count].contains(&b'R') {
                    self.ring();
                }
                Bell::Rung
            }
            Err(Errno::EAGAIN | Errno::EINTR) => Bell::Quiet,
            Err(_) => Bell::HungUp,
        }
    }

    /// The processor on which the client last rang, by its own account.
    pub fn processor(&self) -> Option<usize> {
        let word = Control(&self.memory).client_cpu().load(Ordering::Relaxed);
        usize::try_from(word.checked_sub(1)?).ok()
    }

    /// Tells the client, in its memory, that the daemon closed the connection.
    pub fn mark_closed(&self) {
        Control(&self.memory).closed().store(1, Ordering::Release);
    }
}
