//! The interface between the IPC server and one client's wire protocol, or "dialect": native, openais or libqb.
//!
//! A connection decodes requests and encodes replies and events. It has a bounded event queue (a ring buffer, or socket
//! buffers); events that do not fit go to the client's [`Backlog`] as opaque records. No method may block. The methods
//! with a default implementation are for optimizations or features that only some dialects have.

use std::fmt::Debug;
use std::net::IpAddr;
use std::os::fd::BorrowedFd;
use std::rc::Rc;
use std::time::Instant;

use evensong_proto::control::ControlEvent;
use evensong_proto::ids::NodeId;
use evensong_proto::{CpgConfchg, Note, Payload, Reply, Request, TotemConfchg};
use evensong_shm::Body;

use super::backlog::{Backlog, Queued, SharedBody};
use super::burst::Burst;
use super::fault::Fault;

/// Memory that holds the payloads of requests. The server holds it through an `Rc`, because it reads a payload while it
/// pushes events to the same connection. It drops that reference before the next [`Connection::peek`].
pub trait Buffer {
    /// The `len` bytes at offset `at`, which the connection has validated.
    fn body(&self, at: u32, len: u32) -> Body<'_>;
}

impl Buffer for Vec<u8> {
    fn body(&self, at: u32, len: u32) -> Body<'_> {
        Body::of_slice(&self[at as usize..][..len as usize])
    }
}

/// A decoded request that has not been consumed yet.
pub struct Incoming {
    /// The request, which must belong to the connection's service. Its payload, if any, is a [`Payload::Caller`].
    pub request: Request,
    /// Holds the payload.
    pub buffer: Rc<dyn Buffer>,
    /// Offset of the payload in `buffer`.
    pub at: u32,
    /// Length of the request on the wire, for scheduling.
    pub size: u32,
}

/// An event for a client. A cpg message belongs to the group of the latest [`Event::CpgConfchg`].
#[derive(Clone, Copy, Debug)]
pub enum Event<'a> {
    /// A cpg message; `data` holds the bytes of `payload`.
    CpgDeliver { node: NodeId, pid: u32, payload: Payload, data: &'a [Body<'a>] },
    /// A note, which only a native client can ask for.
    CpgNote(&'a Note),
    /// An evs message.
    EvsDeliver { node: NodeId, data: Body<'a> },
    /// A membership change of the client's group.
    CpgConfchg(&'a CpgConfchg),
    /// A membership change of the ring, for a cpg client.
    CpgTotemConfchg(&'a TotemConfchg),
    /// A membership change of the ring, for an evs client.
    EvsConfchg(&'a TotemConfchg),
    /// An event of any other service.
    Control(&'a ControlEvent),
}

impl Event<'_> {
    /// The bytes of its message, if it has one.
    pub fn message(&self) -> &[Body<'_>] {
        match self {
            Event::CpgDeliver { data, .. } => data,
            Event::EvsDeliver { data, .. } => std::slice::from_ref(data),
            _ => &[],
        }
    }
}

/// The state of a connection's event queue.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QueueLevel {
    /// Unread bytes.
    pub unread: u32,
    /// Unread bytes plus space that is unusable until they are read.
    pub occupied: u32,
    /// The soft limit of the queue in bytes: senders are slowed down when it is reached.
    pub quota: u32,
    /// Bytes that the client has read since it connected.
    pub read: u64,
    /// Whether the client waits for a reply, and so may be unable to read events.
    pub in_call: bool,
}

/// Whether the client is still connected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Liveness {
    /// It is connected.
    Open,
    /// It closed the connection or died. Requests that it left behind are still served.
    HungUp,
}

/// The state of a client's backlog, for dialects that can report it to the client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BacklogState {
    /// All events are in the event queue.
    Empty,
    /// More events follow as the client reads.
    Pending,
    /// The client must read before it sends more.
    Full,
}

/// The state of a `cpg_leave` that does not depend on its place among the client's messages to be answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Leave {
    /// There is no such leave.
    None,
    /// The client is waiting for the answer.
    Waiting,
    /// It has been answered, and is executed after the messages before it.
    Deferred,
}

/// Whether a request's message is delivered back to its sender before [`Connection::consume`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loopback {
    /// The request has no message, or the sender gets the message later or not at all.
    None,
    /// The sender gets the message straight from its own memory.
    InPlace,
}

/// What wakes the daemon for a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Waker {
    /// The client, which has reported that it runs on this CPU.
    Cpu(usize),
    /// The client, whose library does not report its CPU.
    UnknownCpu,
    /// A timer, with which the daemon polls a client that floods it.
    Timer,
}

/// The daemon's load, from which a dialect may derive how much of its queues a client should use.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Load {
    /// The number of clients that may be sending at the same time.
    pub senders: usize,
    /// Whether messages go into Totem frames and wait for the token, as they do on a ring of several nodes.
    pub multi_node: bool,
}

/// One client's connection.
pub trait Connection: Debug {
    /// The descriptor that the event loop polls for input, level-triggered. A dialect with several sockets, or one
    /// that waits for writability, returns an epoll descriptor of its own.
    fn fd(&self) -> BorrowedFd<'_>;

    /// Handles readiness of [`Connection::fd`]. After this call, the server drains the backlog and polls for requests.
    /// The descriptor must not stay ready merely because a request is blocked.
    fn on_ready(&mut self) -> Result<Liveness, Fault>;

    /// Bytes that the connection may occupy, charged against `ipc_memory_max`. The value must not change.
    fn memory_size(&self) -> u64;

    /// Returns true if [`Connection::peek`] has something to return, be it a request or a fault. Called in the spin
    /// loop.
    fn has_request(&mut self) -> bool;

    /// Decodes the oldest request. A blocked request is peeked again later.
    fn peek(&mut self) -> Result<Option<Incoming>, Fault>;

    /// If the oldest requests form a [`Burst`], appends the lengths of its messages to `lens`. The result holds the
    /// burst's first request, and the offset and size of all its records together.
    fn peek_burst(&mut self, _lens: &mut Vec<u32>) -> Option<Incoming> {
        None
    }

    /// Consumes the first `size` bytes of the peeked burst.
    fn consume_burst(&mut self, _size: u32) {}

    /// Writes a whole burst into the event queue and returns true. Returns false if it has written nothing, and the
    /// messages must then be pushed one by one. Called only while the backlog is empty.
    fn push_burst(&mut self, _burst: &Burst<'_>) -> Result<bool, Fault> {
        Ok(false)
    }

    /// Takes ownership of the peeked message's payload. A client that has offered a message in a zero-copy buffer can
    /// withdraw it until this call. Returns false if the client has done so; the request is then consumed without being
    /// executed.
    fn claim(&mut self) -> bool {
        true
    }

    /// Called before the peeked request is executed or refused.
    fn begin(&mut self, _loopback: Loopback) -> Result<(), Fault> {
        Ok(())
    }

    /// Removes the peeked request, after it has been executed and its payload is no longer needed. The node does not
    /// reply to unfragmented multicasts: a dialect that acknowledges them does so here.
    fn consume(&mut self, backlog: &mut Backlog) -> Result<(), Fault>;

    /// Ends a batch of one or more consumed requests, which had this size together.
    fn end_batch(&mut self, _bytes: u32, _now: Instant) {}

    /// A call that has waited too long behind the client's messages, in a dialect that can answer it ahead of them.
    /// The caller then calls [`Connection::overtake`] and replies. Calls that can only fail are refused here.
    fn overdue_call(&mut self, _now: Instant) -> Result<Option<Request>, Fault> {
        Ok(None)
    }

    /// Makes the next reply answer the overdue call. With `defer`, that call is a leave, which [`Connection::peek`]
    /// still returns in its place. Its reply there is dropped.
    fn overtake(&mut self, _defer: bool) {}

    /// The state of a leave that [`Connection::overdue_call`] has returned or may return.
    fn leave(&self) -> Leave {
        Leave::None
    }

    /// Makes the client's library refuse further messages, if [`Connection::set_flow_control`] does not.
    fn stop_accepting(&mut self) {}

    /// Whether requests are queued that the client's library may have reported as done.
    fn has_accepted_requests(&mut self) -> bool {
        !self.is_call_and_reply() && self.has_request()
    }

    /// Counts the queued messages that the client's library has reported as sent. It may send no further ones.
    fn queued_messages(&mut self) -> u64 {
        0
    }

    /// Answers the oldest unanswered request.
    fn reply(&mut self, reply: &Reply) -> Result<(), Fault>;

    /// Reports the nodes' addresses before each [`Event::EvsConfchg`], for dialects that identify nodes by address.
    fn set_addresses(&mut self, _addresses: &[(NodeId, IpAddr)]) {}

    /// Encodes an event into the event queue or, if that is full or [`Backlog::may_bypass`] forbids it, into `backlog`.
    fn push(&mut self, event: &Event<'_>, shared: SharedBody<'_>, backlog: &mut Backlog) -> Result<(), Fault>;

    /// Moves an entry of the backlog into the event queue; false if it does not fit yet.
    fn push_queued(&mut self, entry: Queued<'_>) -> Result<bool, Fault>;

    /// Whether a message of `len` bytes fits into the event queue's quota.
    fn fits(&mut self, len: u32) -> Result<bool, Fault>;

    /// How full the event queue is.
    fn level(&mut self) -> Result<QueueLevel, Fault>;

    /// Makes [`Connection::fd`] ready once the client has freed space in the event queue.
    fn notify_on_space(&mut self);

    /// Publishes pushed events and wakes the client. Returns true if this call has deferred the wake-up instead. The
    /// server must then call [`Connection::poll_wakeup`] or [`Connection::wake`] before it sleeps.
    fn flush(&mut self, backlog: BacklogState) -> bool;

    /// Sends a deferred wake-up, unless the client is reading or the wake-up is held for further messages. Returns true
    /// if it stays deferred.
    fn poll_wakeup(&mut self) -> bool {
        false
    }

    /// Sends a deferred wake-up now.
    fn wake(&mut self) {}

    /// Whether the client is still to be woken, and no readiness of [`Connection::fd`] will prompt that. This is so after
    /// the kernel has refused a write for lack of memory, and while a native client leaves new events unread.
    fn owes_wakeup(&self) -> bool {
        false
    }

    /// Tries to send what [`Connection::owes_wakeup`] has reported.
    fn send_owed_wakeup(&mut self) {}

    /// Reports to the client whether its messages are under backpressure.
    fn set_flow_control(&mut self, blocked: bool);

    /// Reports the daemon's load.
    fn set_load(&mut self, _load: Load) {}

    /// Arranges for [`Connection::fd`] to become ready at the next request. Returns false if a request is already
    /// pending, in which case the event loop must not sleep.
    fn prepare_to_sleep(&mut self) -> bool;

    /// Called when the server is awake and polls for requests again. The client then no longer needs to signal them.
    fn resume(&mut self) {}

    /// What has last made [`Connection::fd`] ready.
    fn waker(&self) -> Waker {
        Waker::UnknownCpu
    }

    /// Whether the client waits for a reply to each message, and so sends the next one as soon as it can run.
    fn is_call_and_reply(&self) -> bool {
        false
    }

    /// Called before the daemon drops the connection because of a fault.
    fn mark_closed(&mut self) {}

    /// Lets the client see the end of the connection, while its [queued messages](Connection::queued_messages) stay.
    fn hang_up(&mut self) {}
}
