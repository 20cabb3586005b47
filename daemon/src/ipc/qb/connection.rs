//! The [`Connection`] of a libqb client (corosync 2 and 3 libraries): three ring buffers and a socket.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};

use evensong_proto::{Reply, Service};

use super::codec::Codec;
use super::events::EventQueue;
use super::files::Directory;
use super::notifier::Notifier;
use super::requests::RequestQueue;
use super::ring::{self, Consumer, Producer, RingBuffer};
use super::size::Size;
use crate::ipc::backlog::{Backlog, Queued, SharedBody};
use crate::ipc::connection::{BacklogState, Connection, Event, Incoming, Liveness, Loopback, QueueLevel, Waker};
use crate::ipc::fault::Fault;
use crate::ipc::listener::Peer;
use crate::sys::mapping::page_size;

/// The names of the ring buffers, in the order of the handshake.
pub const RINGS: [&str; 3] = ["request", "response", "event"];

/// The connection of a client that uses corosync's libraries.
#[derive(Debug)]
pub struct QbConnection {
    /// The ring buffers' files. They are removed when the first request shows that the client has opened them.
    directory: Option<Directory>,
    size: Size,
    requests: RequestQueue,
    events: EventQueue,
    notifier: Notifier,
}

impl QbConnection {
    /// Creates the ring buffers. `event_max`: the largest event that the client can read.
    pub fn new(peer: &Peer, mut directory: Directory, service: Service, event_max: u32) -> io::Result<QbConnection> {
        let size = Size::of(service);
        let [requests, responses, events] = RINGS.map(|name| RingBuffer::create(&mut directory, name, size));
        let (requests, responses) = (Consumer::new(requests?), Producer::new(responses?));
        Ok(QbConnection {
            directory: Some(directory),
            size,
            requests: RequestQueue::new(requests, responses, Codec::new(service), peer.credentials.uid()),
            events: EventQueue::new(Producer::new(events?), event_max),
            notifier: Notifier::new(peer.stream.try_clone()?, service == Service::Cpg)?,
        })
    }

    /// Bytes that a connection takes in `/dev/shm`.
    pub fn memory(size: Size) -> u64 {
        RINGS.len() as u64 * u64::from(size.bytes() + ring::HEADER_SIZE.next_multiple_of(page_size()))
    }

    /// If a response is pending, publishes the events, frees the consumed requests and then publishes the response.
    /// This order ensures that the client finds its events and free space when the call returns.
    #[inline]
    fn complete_call(&mut self) {
        if self.requests.has_response() {
            self.notifier.socket.signal(self.events.ring.publish());
            self.requests.ring.release();
            self.requests.publish_response();
            self.notifier.on_call();
        }
    }
}

/// Fails if the client's libqb expects a different layout of the ring buffers than the daemon has created. The file
/// sizes reveal a mismatch, because libqb resizes the files to its own layout. With another word size, the client's
/// calls would never return. With another data size, every message that wraps around would be corrupted.
#[cold]
fn check_layout(directory: &Directory, data_size: Size) -> Result<(), Fault> {
    let size = |name: &str| std::fs::symlink_metadata(directory.path(name)).ok().map(|file| file.len());
    // The header contains a `sem_t`, which has 16 bytes in a 32-bit process and 32 in a 64-bit one.
    if size("request-header").is_some_and(|size| size.abs_diff(ring::HEADER_SIZE.into()) == 16) {
        return Err(Fault::invalid("its libqb has a different word size than the daemon; use evensong's libraries"));
    }
    let expected = u64::from(data_size.bytes());
    match RINGS.iter().filter_map(|ring| size(&format!("{ring}-data"))).find(|size| *size != expected) {
        Some(size) => Err(Fault::invalid(format!(
            "its libqb resized a ring buffer from {expected} to {size} bytes; use evensong's libraries"
        ))),
        None => Ok(()),
    }
}

impl Connection for QbConnection {
    fn fd(&self) -> BorrowedFd<'_> {
        self.notifier.socket.epoll.0.as_fd()
    }

    fn on_ready(&mut self) -> Result<Liveness, Fault> {
        let liveness = self.notifier.on_ready();
        self.requests.ring.refresh();
        Ok(liveness)
    }

    fn owes_wakeup(&self) -> bool {
        self.notifier.socket.has_failed()
    }

    fn send_owed_wakeup(&mut self) {
        self.notifier.socket.send_owed();
    }

    fn memory_size(&self) -> u64 {
        QbConnection::memory(self.size)
    }

    fn has_request(&mut self) -> bool {
        if !self.requests.ring.is_ready() && self.notifier.may_poll() {
            self.requests.ring.refresh();
        }
        self.requests.ring.is_ready()
    }

    fn peek(&mut self) -> Result<Option<Incoming>, Fault> {
        if !self.has_request() {
            return Ok(None);
        }
        if let Some(directory) = &self.directory {
            check_layout(directory, self.size)?;
            self.directory = None;
        }
        let peeked = self.requests.peek();
        self.complete_call();
        peeked
    }

    fn begin(&mut self, _loopback: Loopback) -> Result<(), Fault> {
        self.requests.begin()
    }

    fn consume(&mut self, _backlog: &mut Backlog) -> Result<(), Fault> {
        self.requests.consume().map(|()| self.complete_call())
    }

    fn end_batch(&mut self, _bytes: u32, _now: std::time::Instant) {
        self.requests.ring.release();
    }

    fn has_accepted_requests(&mut self) -> bool {
        self.requests.ring.refresh();
        self.requests.ring.is_ready()
    }

    fn hang_up(&mut self) {
        self.requests.on_hang_up();
        // This fails only if the client has closed the socket already.
        let _ = self.notifier.socket.stream.shutdown(std::net::Shutdown::Both);
    }

    fn queued_messages(&mut self) -> u64 {
        let RequestQueue { ring, codec, .. } = &mut self.requests;
        ring.count(|id| !codec.is_call(id))
    }

    fn reply(&mut self, reply: &Reply) -> Result<(), Fault> {
        self.requests.reply(reply).map(|()| self.complete_call())
    }

    fn push(&mut self, event: &Event<'_>, shared: SharedBody<'_>, backlog: &mut Backlog) -> Result<(), Fault> {
        self.events.push(event, self.requests.codec.quorum_model(), shared, backlog)
    }

    fn push_queued(&mut self, entry: Queued<'_>) -> Result<bool, Fault> {
        self.events.push_queued(entry)
    }

    fn fits(&mut self, len: u32) -> Result<bool, Fault> {
        self.events.ring.fits(len)
    }

    fn level(&mut self) -> Result<QueueLevel, Fault> {
        let (ring, in_call) = (&mut self.events.ring, self.requests.in_call()?);
        let unread = ring.unread()?;
        let read = ring.written() - u64::from(unread);
        Ok(QueueLevel { unread, occupied: unread, quota: self.size.bytes(), read, in_call })
    }

    fn notify_on_space(&mut self) {
        self.notifier.socket.notify_on_space();
    }

    fn flush(&mut self, _backlog: BacklogState) -> bool {
        self.notifier.socket.signal(self.events.ring.publish());
        false
    }

    fn set_flow_control(&mut self, blocked: bool) {
        self.requests.ring.set_flow_control(blocked);
    }

    fn waker(&self) -> Waker {
        if self.notifier.is_polling() {
            return Waker::Timer;
        }
        Waker::UnknownCpu
    }

    fn prepare_to_sleep(&mut self) -> bool {
        !self.has_request()
    }
}
