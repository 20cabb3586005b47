//! A thread that blocks on a client's request semaphore and makes an eventfd readable, because epoll cannot wait for a
//! semaphore.
//!
//! The event loop *arms* the thread to have it wait for one request. The thread then signals the eventfd once and parks
//! until it is armed again. So a client cannot keep it running, and it stays parked while the event loop polls the
//! semaphore itself.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::Arc;
use std::thread::{self, JoinHandle};

use super::semaphores::Semaphores;
use crate::sys::futex::Timeout;
use crate::sys::scheduling::share_class;
use crate::wakeup::Wakeup;

const STACK_SIZE: usize = 128 * 1024;
/// How long the client's wake semaphore is ignored; see [`Semaphores::wait_for_request`]. The semaphore cannot overflow
/// in this time, because that would take 2³¹ dispatch calls with a system call each.
const LIMITED_SECS: i32 = 60;

#[derive(Debug)]
struct State {
    armed: AtomicBool,
    stopped: AtomicBool,
    ready: Wakeup,
    unlimited: Timeout,
    limited: Timeout,
}

impl State {
    fn run(&self, semaphores: &Semaphores) {
        while !self.stopped.load(SeqCst) {
            if self.armed.load(SeqCst) {
                semaphores.wait_for_request(&self.unlimited, &self.limited);
                self.armed.store(false, SeqCst);
                self.report();
            } else {
                thread::park();
            }
        }
    }

    fn report(&self) {
        self.ready.signal();
    }
}

/// The handle of the thread. Its eventfd is never read and so stays readable after the first signal. It must therefore
/// be polled edge-triggered.
#[derive(Debug)]
pub struct Waiter {
    state: Arc<State>,
    thread: JoinHandle<()>,
}

impl Waiter {
    /// Starts an armed thread.
    pub fn start(semaphores: Semaphores) -> io::Result<Waiter> {
        let state = Arc::new(State {
            armed: true.into(),
            stopped: false.into(),
            ready: Wakeup::new()?,
            unlimited: Timeout::from_secs(i32::MAX)?,
            limited: Timeout::from_secs(LIMITED_SECS)?,
        });
        let (builder, shared) = (thread::Builder::new().name("ipc-wait".to_owned()), state.clone());
        let thread = builder.stack_size(STACK_SIZE).spawn(move || shared.run(&semaphores))?;
        let _only_affects_latency = share_class(&thread);
        Ok(Waiter { state, thread })
    }

    /// Makes the descriptor ready as soon as there is a request. It may also become ready without one.
    pub fn arm(&self) {
        if !self.state.armed.swap(true, SeqCst) {
            self.thread.thread().unpark();
        }
    }

    /// Makes the descriptor ready now.
    pub fn report(&self) {
        self.state.report();
    }
}

impl AsFd for Waiter {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.state.ready.as_fd()
    }
}

impl Drop for Waiter {
    /// Does not join the thread, because the event loop must not block.
    fn drop(&mut self) {
        self.state.stopped.store(true, SeqCst);
        self.state.limited.cancel(&self.thread);
        self.state.unlimited.cancel(&self.thread);
        self.thread.thread().unpark();
    }
}
