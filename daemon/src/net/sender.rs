//! A sending socket with a queue for the frames that do not fit into its send buffer.

use std::collections::VecDeque;
use std::os::fd::{AsFd, BorrowedFd};

use evensong_core::run::Run;
use evensong_core::transport::outbox::count;
use nix::errno::Errno;
use nix::sys::epoll::{Epoll, EpollEvent, EpollFlags};

use super::port::{Destination, Port};
use super::stats::Stats;
use crate::failures::Operation;
use crate::log;
use crate::sys::socket::send_queue_memory;

/// The maximum number of bytes in the queue. Frames that do not fit are dropped.
const WAITING_MAX: usize = 4 << 20;

/// The socket and its queue. Frames are queued as runs: buffers of consecutive frames of one size.
#[derive(Debug)]
pub struct Sender {
    port: Port,
    batching: bool,
    /// Each entry keeps the value that `batching` had when it was queued.
    waiting: VecDeque<(Destination, Vec<Run>, bool)>,
    bytes: usize,
    /// Whether the socket is in the epoll set that reports free space.
    is_watched: bool,
    /// Whether nothing was sent since [`Sender::unsent_bytes`] found the socket and the queue empty.
    is_drained: bool,
}

impl Sender {
    /// Wraps a socket, with an empty queue.
    pub fn new(port: Port) -> Sender {
        Sender { port, batching: true, waiting: VecDeque::new(), bytes: 0, is_watched: false, is_drained: true }
    }

    /// See [`Port::retry_offload`].
    pub fn retry_offload(&mut self) {
        self.port.retry_offload();
    }

    /// Allows or forbids GSO batches for the frames that follow.
    pub fn set_batching(&mut self, batching: bool) {
        self.batching = batching;
    }

    /// Whether frames are queued.
    pub fn has_queued(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Sends frames, and queues those that do not fit into the send buffer.
    pub fn send(&mut self, to: &Destination, list: &[&Run], stats: &mut Stats) {
        self.is_drained = false;
        // New frames must not overtake queued ones.
        let left = if self.waiting.is_empty() {
            self.port.send(to, list, self.batching, stats)
        } else {
            list.iter().map(|run| (*run).clone()).collect()
        };
        if !left.is_empty() {
            self.enqueue(to, left, stats);
        }
    }

    fn enqueue(&mut self, to: &Destination, mut runs: Vec<Run>, stats: &mut Stats) {
        let (all, mut room) = (count(&runs), WAITING_MAX - self.bytes);
        let fits = |run: &Run| {
            let fits = run.bytes().len() <= room;
            room -= if fits { run.bytes().len() } else { 0 };
            fits
        };
        let kept = runs.iter().map(fits).take_while(|fits| *fits).count();
        runs.truncate(kept);
        stats.lost(Errno::EAGAIN, all - count(&runs));
        self.bytes = WAITING_MAX - room;
        if !runs.is_empty() {
            self.waiting.push_back((*to, runs, self.batching));
        }
    }

    /// Has `epoll` report free space under `key` if frames are queued. Call it after every send, because it can fail.
    #[inline]
    pub fn await_space(&mut self, epoll: &Epoll, key: u64) {
        if self.has_queued() && !self.is_watched {
            let added = epoll.add(&*self, EpollEvent::new(EpollFlags::EPOLLOUT, key));
            self.is_watched = log::ok_or_report(Operation::Poll, added).is_some();
        }
    }

    /// Uses the space that `epoll` has reported, and leaves that set once the queue is empty.
    pub fn resume(&mut self, epoll: &Epoll, stats: &mut Stats) {
        self.send_queued(stats);
        if !self.has_queued() && self.is_watched {
            self.is_watched = log::ok_or_report(Operation::Poll, epoll.delete(&*self)).is_none();
        }
    }

    /// Sends queued frames until the send buffer is full.
    fn send_queued(&mut self, stats: &mut Stats) {
        while let Some((to, runs, batching)) = self.waiting.front_mut() {
            let bytes = |runs: &[Run]| runs.iter().map(|run| run.bytes().len()).sum::<usize>();
            let list: Vec<&Run> = runs.iter().collect();
            let left = self.port.send(to, &list, *batching, stats);
            self.bytes -= bytes(runs) - bytes(&left);
            if !left.is_empty() {
                *runs = left;
                return;
            }
            self.waiting.pop_front();
        }
    }

    /// The bytes that wait in this queue or in the kernel.
    pub fn unsent_bytes(&mut self) -> usize {
        if self.is_drained {
            return 0;
        }
        // Only a sandbox that forbids the call makes it fail. The token then does not wait for the kernel's queue,
        // which costs no more than retransmissions.
        let in_kernel = send_queue_memory(&self.port).unwrap_or(0);
        let unsent = self.bytes + in_kernel;
        self.is_drained = unsent == 0;
        unsent
    }

    /// The number of queued frames.
    pub fn waiting(&self) -> usize {
        self.waiting.iter().map(|(_, runs, _)| count(runs)).sum()
    }
}

impl AsFd for Sender {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.port.as_fd()
    }
}
