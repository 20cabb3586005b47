//! One connection to the daemon, shared by all threads of a client.
//!
//! Sending, synchronous calls and receiving are independent, and each has its own lock.
//!
//! After a fork, parent and child may use the connection alternately, as with corosync. So the ring buffer positions
//! and the call number are in shared memory, and a process trusts its private copies only while they match the shared
//! ones.

use std::io::IoSlice;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd, RawFd};
use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::Duration;

use evensong_proto::control::{ControlAnswer, ControlRequest};
use evensong_proto::cursor::DecodeError;
use evensong_proto::{fallible, Service, Status};
use evensong_shm::Memory;
use parking_lot::{Mutex, MutexGuard};

use crate::calls::Calls;
use crate::channel::Channel;
use crate::events::EventQueue;
use crate::mutex::{CheckedGuard, CheckedMutex};
use crate::requests::{Request, RequestQueue};
use crate::zero_copy::Allocator;
use crate::{connect, cpg, sys};

/// A connection for one service; closed and unmapped on drop.
pub struct Connection {
    pub(crate) channel: Channel,
    pub(crate) requests: RequestQueue,
    pub(crate) calls: Calls,
    events: CheckedMutex<EventQueue>,
    pub(crate) zero_copy: Allocator,
    pub(crate) buffers: cpg::BufferTable,
    /// Held while a message is sent in fragments, so that the fragments of two threads do not interleave.
    pub(crate) fragmenting: CheckedMutex<()>,
}

impl Connection {
    /// Connects to the daemon in `EVENSONG_RUN_DIR`, or in the default run directory.
    pub fn connect(service: Service) -> Result<Connection, Status> {
        Connection::connect_to(&connect::run_dir(), service, None)
    }

    /// Connects to the daemon in `run_dir`. [`Status::Timeout`] if it does not answer the handshake within `timeout`.
    pub fn connect_to(run_dir: &Path, service: Service, timeout: Option<Duration>) -> Result<Connection, Status> {
        let established = connect::establish(run_dir, connect::hello(service), timeout);
        established.map(|(socket, memory)| Connection::new(socket, memory))
    }

    /// Connects with the flag that admits an operator to the daemon's reserve.
    pub(crate) fn connect_command(service: Service, timeout: Duration) -> Result<Connection, Status> {
        let mut hello = connect::hello(service);
        hello.flags |= evensong_proto::Hello::COMMAND;
        connect::establish(&connect::run_dir(), hello, Some(timeout))
            .map(|(socket, memory)| Connection::new(socket, memory))
    }

    /// Makes calls return [`Status::Timeout`] if the daemon does not answer in time. It may still execute them.
    pub fn with_timeout(mut self, timeout: Duration) -> Connection {
        self.channel.timeout = Some(timeout);
        self
    }

    pub(crate) fn new(socket: OwnedFd, memory: Memory) -> Connection {
        Connection {
            requests: RequestQueue::new(memory.requests()),
            calls: Calls::default(),
            events: CheckedMutex::new(EventQueue::new(&memory)),
            zero_copy: Allocator::default(),
            buffers: cpg::BufferTable::default(),
            fragmenting: CheckedMutex::default(),
            channel: Channel::new(socket, memory),
        }
    }

    /// The descriptor to poll: readable while an event is pending or the connection has ended. From now on, each
    /// dispatch call that runs out of events checks whether the connection has ended, which takes a system call.
    #[inline]
    pub fn fd(&self) -> RawFd {
        self.channel.activity.note_shared_descriptor();
        self.channel.fd()
    }

    /// The same descriptor, only for the level-triggered wait that [`Next::Wait`](crate::Next::Wait) asks for.
    #[inline]
    pub fn fd_for_blocking_dispatch(&self) -> RawFd {
        self.channel.fd()
    }

    /// Declares that an event of this kind stands for a batch of callbacks. After such an event, the descriptor stays
    /// readable and dispatch calls receive [`evensong_proto::saf::Event::EventsPending`] again and again, until the
    /// caller ends the batch with [`Connection::set_batch_pending`].
    pub fn expect_batches(&self, kind: u16) {
        if let Some(mut events) = self.try_lock_events() {
            events.expect_batches(kind);
        }
    }

    /// Whether a batch has begun and not ended.
    pub fn is_batch_pending(&self) -> bool {
        self.try_lock_events().is_some_and(|events| events.is_batch_pending())
    }

    /// Reports whether events of a batch are still to be passed to a callback.
    pub fn set_batch_pending(&self, pending: bool) {
        if let Some(mut events) = self.try_lock_events() {
            events.set_batch_pending(&self.channel, pending);
        }
    }

    /// Waits until the descriptor is readable, a signal arrives or `timeout` has passed.
    pub fn wait(&self, timeout: Duration) {
        sys::poll_in(self.channel.fd(), timeout);
    }

    /// Waits until the daemon has taken requests or `timeout` has passed. It may return early.
    pub fn wait_for_space(&self, timeout: Duration) {
        crate::requests::wait_for_space(&self.channel, timeout);
    }

    /// Whether sends fail until this connection's events have been read.
    pub fn must_read(&self) -> bool {
        self.channel.must_read()
    }

    /// Largest message that is sent without fragmentation.
    #[inline]
    pub fn max_atomic(&self) -> u32 {
        self.channel.memory.layout().max_atomic
    }

    /// Whether flow control blocks this connection's messages.
    #[inline]
    pub fn flow_control(&self) -> bool {
        self.channel.control().flow_state().load(Ordering::Relaxed) != 0
    }

    /// Locks state that the threads of this connection share. Returns `None` only in a forked child, if the mutex stays
    /// locked for a second. The caller should then return `CS_ERR_TRY_AGAIN`.
    #[inline]
    pub fn lock<'a, T>(&self, mutex: &'a Mutex<T>) -> Option<MutexGuard<'a, T>> {
        mutex.try_lock().or_else(|| self.channel.creator.lock_contended(mutex))
    }

    /// As [`Connection::lock`], and also `None` if this thread already holds the mutex, as in a signal handler.
    #[inline]
    pub fn lock_checked<'a, T>(&self, mutex: &'a CheckedMutex<T>) -> Option<CheckedGuard<'a, T>> {
        mutex.lock(&self.channel.creator)
    }

    #[inline]
    pub(crate) fn try_lock_events(&self) -> Option<CheckedGuard<'_, EventQueue>> {
        self.lock_checked(&self.events)
    }

    /// Whether the connection is known to have ended.
    #[inline]
    pub fn is_disconnected(&self) -> bool {
        self.channel.is_disconnected()
    }

    /// Polls the socket; false if the connection has ended.
    pub fn check_alive(&self) -> bool {
        self.channel.check_alive()
    }

    /// Ends the connection and wakes the threads that poll it. The descriptor and the memory stay valid until drop.
    pub fn shut_down(&self) {
        self.channel.shut_down();
    }

    /// Closes the descriptor of a connection that has been shut down. The memory stays valid until drop.
    ///
    /// # Safety
    /// No other thread is using the connection, and it is not borrowed as a descriptor, now or later.
    pub unsafe fn close(&self) {
        // SAFETY: this function's contract.
        unsafe { self.channel.socket.close() };
    }

    /// The size of the shared memory in bytes.
    pub fn memory_size(&self) -> usize {
        self.channel.memory.layout().size as usize
    }

    /// Sends a request that has no reply. `CS_ERR_TRY_AGAIN` under backpressure.
    ///
    /// Callers cannot set header flags, here or in [`Connection::call`]. With those they could forge a zero-copy
    /// request, and the daemon would then hand a block of the zero-copy area back to the client while it is still in
    /// use.
    pub fn send(&self, kind: u16, body: &[IoSlice<'_>]) -> Result<(), Status> {
        self.requests.send(&self.channel, Request::new(kind, 0, 0, &[], body)?)
    }

    /// Sends a request, and returns the status and body of its reply. Concurrent calls are serialized.
    pub fn call(&self, kind: u16, arguments: &[u8]) -> Result<(Status, Vec<u8>), Status> {
        self.calls.call(&self.channel, &self.requests, Request::new(kind, 0, 0, arguments, &[])?)
    }

    /// Calls a control service, such as cmap, cfg or quorum. An answer without a value is `None`.
    pub fn ask(&self, service: Service, request: &ControlRequest) -> Result<Option<ControlAnswer>, Status> {
        let arguments = fallible::encode(request.fields_size_hint(), |writer| request.write_fields(writer))?;
        match self.call(request.kind(), &arguments)? {
            (Status::Ok, body) if body.is_empty() => Ok(None),
            (Status::Ok, body) => ControlAnswer::decode(service, &body).map(Some).map_err(DecodeError::client_status),
            (error, _) => Err(error),
        }
    }
}

impl AsFd for Connection {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.channel.activity.note_shared_descriptor();
        self.channel.as_fd()
    }
}
