//! Send workers (`totem.threads`): threads that encrypt the next bursts of packets while the event loop sends earlier
//! ones. A *job* encrypts one burst, and a *round* is the list of jobs that the event loop submits together.
//!
//! Only the event loop writes to the sockets. With transmit packet steering, the kernel chooses the interface's queue
//! by the CPU that sends. If several threads sent, a token could therefore overtake earlier data that waits in another
//! queue, even if the system calls were in order.
//!
//! The event loop never blocks on a worker. It runs any job that no worker has claimed, and repeats the job of a worker
//! that has stalled. Workers therefore need no real-time priority, and a busy host cannot hold up the token.

mod buffers;
mod round;
#[cfg(test)]
mod tests;

use std::io;
use std::sync::{Arc, Mutex, Weak};
use std::thread::{self, JoinHandle};

use buffers::Buffers;
use bytes::BytesMut;
use round::Round;

/// The most jobs that are claimed but not yet consumed. It bounds each thread's memory.
const LOOKAHEAD: usize = 8;
/// Fewer jobs than this do not repay the wake-up of a worker.
const PARALLEL_MIN: usize = 4;
/// The most rounds that run without workers after a round in which the workers saved no time.
const BACKOFF_MAX: u32 = 256;
const STACK_SIZE: usize = 256 << 10;

/// Work without side effects, because it may run twice.
pub trait Job: Send + Sync + 'static {
    type Output: Send;

    /// The buffer capacity that [`Job::run`] needs.
    fn size(&self) -> usize;

    /// Writes to the empty `buffer`, and splits off what it wrote.
    fn run(&self, buffer: &mut BytesMut) -> Self::Output;
}

/// The round that a worker is to join. A worker exits when its mailbox is dropped.
type Mailbox<J> = Mutex<Weak<Round<J>>>;

/// A pool of zero or more threads that runs jobs in parallel and yields their outputs in order.
#[derive(Debug)]
pub struct Workers<J: Job> {
    threads: Vec<(Arc<Mailbox<J>>, JoinHandle<()>)>,
    buffers: Buffers,
    /// The value that `skip` gets after the next round in which the workers save no time, for example because no CPU is
    /// free. It doubles with each such round, and shrinks with each round in which they do save time.
    backoff: u32,
    /// Rounds left to run without workers.
    skip: u32,
}

impl<J: Job> Workers<J> {
    /// Starts `count` threads, but at most `LOOKAHEAD`, because more could not be kept busy.
    pub fn new(count: usize) -> io::Result<Workers<J>> {
        let mut workers = Workers { threads: Vec::new(), buffers: Buffers::default(), backoff: 0, skip: 0 };
        for number in 1..=count.min(LOOKAHEAD) {
            let mailbox = Arc::default();
            let weak = Arc::downgrade(&mailbox);
            let builder = thread::Builder::new().name(format!("send-{number}")).stack_size(STACK_SIZE);
            let thread = builder.spawn(move || work(&weak)).map_err(|error| {
                io::Error::new(error.kind(), format!("send worker {number}: {error}; lower totem.threads"))
            })?;
            workers.threads.push((mailbox, thread));
        }
        Ok(workers)
    }

    /// Drains `jobs` on the calling thread alone.
    pub fn run_inline(&mut self, jobs: &mut Vec<J>, mut consume: impl FnMut(&J, J::Output)) {
        for job in jobs.drain(..) {
            consume(&job, self.buffers.run(&job));
        }
    }

    /// Drains `jobs`. `consume` runs on the calling thread, once for each job and in their order.
    pub fn run(&mut self, jobs: &mut Vec<J>, mut consume: impl FnMut(&J, J::Output)) {
        if self.threads.is_empty() || jobs.len() < PARALLEL_MIN {
            return self.run_inline(jobs, consume);
        }
        if self.skip > 0 {
            self.skip -= 1;
            return self.run_inline(jobs, consume);
        }
        let count = jobs.len();
        let round = Arc::new(Round::new(std::mem::take(jobs)));
        let threads = &self.threads[..self.threads.len().min(count / PARALLEL_MIN)];
        for mut mailbox in threads.iter().filter_map(|(mailbox, _)| mailbox.try_lock().ok()) {
            *mailbox = Arc::downgrade(&round);
        }
        let wake = || threads.iter().for_each(|(_, thread)| thread.thread().unpark());
        if round.consume_in_order(&mut self.buffers, wake, &mut consume) {
            self.backoff -= self.backoff.div_ceil(8);
        } else {
            self.skip = self.backoff;
            self.backoff = (2 * self.backoff + 1).min(BACKOFF_MAX);
        }
    }
}

impl<J: Job> Drop for Workers<J> {
    /// Does not join the threads, which may not get a CPU for a long time.
    fn drop(&mut self) {
        for (mailbox, thread) in self.threads.drain(..) {
            drop(mailbox);
            thread.thread().unpark();
        }
    }
}

fn work<J: Job>(mailbox: &Weak<Mailbox<J>>) {
    let mut buffers = Buffers::default();
    loop {
        thread::park();
        let Some(mailbox) = mailbox.upgrade() else { return };
        let Some(round) = mailbox.lock().ok().and_then(|round| round.upgrade()) else { continue };
        while round.run_next(&mut buffers) {}
    }
}
