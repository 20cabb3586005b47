//! The async tasks that wait for the lock of the state (see `lock`).

use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use tokio::sync::futures::Notified;
use tokio::sync::Notify;

/// How long the replica's thread waits for the tasks that it has woken. An idle runtime needs a small part of this
/// time. The limit keeps a busy runtime, or a future that is no longer polled, from stalling the replica.
const HANDOVER: Duration = Duration::from_millis(5);

#[derive(Default)]
pub struct Tasks {
    released: Notify,
    queue: Mutex<Queue>,
    emptied: Condvar,
}

#[derive(Default)]
struct Queue {
    /// The number of places in the current round.
    waiting: usize,
    /// A round ends with each handover. A task that has missed it delays no further one, unless it tries again.
    round: u64,
}

/// A task's place in the queue, until the task has the lock or is cancelled.
pub struct Place<'a> {
    tasks: &'a Tasks,
    round: u64,
}

/// Wakes the tasks when it is dropped.
pub struct Wakeup<'a>(&'a Notify);

impl Tasks {
    /// Completes when the lock is next released.
    pub fn released(&self) -> Notified<'_> {
        self.released.notified()
    }

    pub fn wakeup(&self) -> Wakeup<'_> {
        Wakeup(&self.released)
    }

    pub fn queue(&self) -> Place<'_> {
        let mut queue = self.queue.lock();
        queue.waiting += 1;
        Place { tasks: self, round: queue.round }
    }

    /// Blocks until the queue is empty, or for `HANDOVER`.
    pub fn give_way(&self) {
        let mut queue = self.queue.lock();
        if queue.waiting > 0 {
            // The round ends after a timeout too.
            self.emptied.wait_while_for(&mut queue, |queue| queue.waiting > 0, HANDOVER);
            *queue = Queue { waiting: 0, round: queue.round + 1 };
        }
    }
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        let mut queue = self.tasks.queue.lock();
        queue.waiting -= usize::from(queue.round == self.round);
        if queue.waiting == 0 {
            self.tasks.emptied.notify_one();
        }
    }
}

impl Drop for Wakeup<'_> {
    fn drop(&mut self) {
        self.0.notify_waiters();
    }
}
