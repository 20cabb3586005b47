//! The socket and the shared memory of a connection, and whether the daemon is still there.

use std::io::ErrorKind;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd, RawFd};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use evensong_proto::Status;
use evensong_shm::{Control, Memory};

use crate::activity::Activity;
use crate::fork::Creator;
use crate::snapshot::MovableMemory;
use crate::sys;

/// What the sending, calling and dispatching parts of a connection have in common.
pub struct Channel {
    pub socket: sys::Socket,
    pub memory: MovableMemory,
    pub creator: Creator,
    pub activity: Activity,
    /// How long a call waits for the daemon. The C libraries have no limit, as in corosync.
    pub timeout: Option<Duration>,
    disconnected: AtomicBool,
}

/// The end of a call's wait for the daemon.
#[derive(Clone, Copy)]
pub struct Deadline(Option<Instant>);

impl Deadline {
    /// [`Status::Timeout`] once it has passed.
    pub fn check(self) -> Result<(), Status> {
        self.0.is_none_or(|end| Instant::now() < end).then_some(()).ok_or(Status::Timeout)
    }
}

// SAFETY: only `memory` is not `Sync`, and this crate orders all access to its areas, which are disjoint. Requests are
// written under the lock of `RequestQueue`. Events are read under the lock of `EventQueue`, or by the one `Dispatch`
// that has claimed them. A zero-copy block has one owner at a time. This process never writes to the reply area.
// The memory moves only while the process has a single thread.
unsafe impl Sync for Channel {}

impl Channel {
    pub fn new(socket: OwnedFd, memory: Memory) -> Channel {
        Channel {
            socket: sys::Socket::new(socket),
            memory: MovableMemory::new(memory),
            creator: Creator::current(),
            activity: Activity::default(),
            timeout: None,
            disconnected: AtomicBool::new(false),
        }
    }

    /// The deadline of a call that starts now.
    pub fn deadline(&self) -> Deadline {
        Deadline(self.timeout.and_then(|timeout| Instant::now().checked_add(timeout)))
    }

    #[inline]
    pub fn fd(&self) -> RawFd {
        self.socket.fd()
    }

    #[inline]
    pub fn control(&self) -> Control<'_> {
        Control(&self.memory)
    }

    /// Whether the daemon has events that did not fit into the ring buffer.
    #[inline]
    pub fn has_backlog(&self) -> bool {
        self.control().event_backlog().load(Ordering::Acquire) != 0
    }

    /// Whether the backlog is so long that the daemon accepts no message from this client until it has read events.
    #[inline]
    pub fn must_read(&self) -> bool {
        self.control().event_backlog().load(Ordering::Relaxed) > 1
    }

    /// Whether the daemon accepts no message from this client at present.
    #[inline]
    pub fn is_paused(&self) -> bool {
        self.must_read() || self.control().sends_paused().load(Ordering::Relaxed) != 0
    }

    /// Whether the request ring buffer has records that the daemon has not released.
    pub fn has_queued_requests(&self) -> bool {
        self.control().request_head().load(Ordering::Relaxed) != self.control().request_tail().load(Ordering::Relaxed)
    }

    #[inline]
    pub fn is_disconnected(&self) -> bool {
        self.disconnected.load(Ordering::Relaxed)
    }

    pub fn set_disconnected(&self) {
        self.disconnected.store(true, Ordering::Relaxed);
    }

    /// Polls the socket; false if the connection has ended.
    pub fn check_alive(&self) -> bool {
        if !self.is_disconnected() && sys::hung_up(self.fd()) {
            self.set_disconnected();
        }
        !self.is_disconnected()
    }

    /// Wakes the daemon, because there are new requests or space for events. The work is already published and cannot
    /// be taken back, so a wake-up that fails for lack of kernel memory is repeated for as long as a call may wait.
    pub fn wake_daemon(&self) {
        // A daemon that wakes up on this thread's CPU would preempt the thread. Report the CPU, so that the daemon can
        // move to another one.
        self.control().client_cpu().store(sys::cpu() + 1, Ordering::Relaxed);
        let mut deadline: Option<Deadline> = None;
        while let Err(error) = sys::send(self.fd(), b".") {
            if error.kind() == ErrorKind::WouldBlock {
                // The socket is full, so the daemon has bytes to read.
                return;
            }
            let is_late = deadline.get_or_insert_with(|| self.deadline()).check().is_err();
            if !sys::is_transient(&error) || is_late || !self.check_alive() {
                return self.shut_down();
            }
            sys::pause(sys::RETRY_PAUSE);
        }
    }

    /// Wakes the daemon after a call has waited for it in vain, and fails if the connection has ended.
    ///
    /// Only the caller that finds the daemon asleep wakes it, and later callers rely on that one. But if a signal handler
    /// has interrupted it before the wake-up, the handler's own call would wait forever.
    #[cold]
    pub fn repeat_wake_up(&self) -> Result<(), Status> {
        if !self.check_alive() {
            return Err(Status::Library);
        }
        // The caller repeats this for as long as it waits, so a failure must neither delay it nor end the connection.
        let _ = sys::send(self.fd(), b".");
        Ok(())
    }

    /// Ends the connection and wakes the threads that poll it.
    pub fn shut_down(&self) {
        self.set_disconnected();
        // On a connected Unix socket, this fails only if the client has already closed the descriptor.
        let _ = nix::sys::socket::shutdown(self.fd(), nix::sys::socket::Shutdown::Both);
    }
}

impl AsFd for Channel {
    fn as_fd(&self) -> BorrowedFd<'_> {
        // SAFETY: the socket is open as long as `self` exists, or until `Connection::close`, whose caller rules this out.
        unsafe { BorrowedFd::borrow_raw(self.fd()) }
    }
}
