//! A handle's queue of completions and changes, with the descriptor that is readable exactly while dispatch has work.

use std::collections::VecDeque;
use std::os::fd::RawFd;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};

use evensong_client::embedding::{Notice, Observer};
use evensong_client::{Error, Result};

use crate::descriptor::Descriptor;
use crate::failure;
use crate::machine::Pointer;
use crate::types::{evensong_done_fn_t, evensong_leader_fn_t, evensong_leader_t};

/// The most calls that may be submitted and not dispatched yet. It bounds the queue of a program that never dispatches.
const OUTSTANDING_MAX: usize = 4096;

pub enum Event {
    Changed,
    Done(evensong_done_fn_t, Pointer, Result<Vec<u8>>),
    Leader(evensong_leader_fn_t, Pointer, failure::Result<evensong_leader_t>),
}

pub enum Next {
    Event(Event),
    Empty,
    /// The replica has stopped, and all its events are taken.
    End,
}

pub struct Events {
    queue: Mutex<Queue>,
    has_work: Condvar,
}

struct Queue {
    events: VecDeque<Event>,
    /// The submitted calls whose completion has not been taken.
    outstanding: usize,
    /// Whether `events` has a `Changed`. One stands for all changes until it is taken.
    has_change: bool,
    has_stopped: bool,
    /// Whether the program has asked for the descriptor. Until then, the queue spares the system calls for it.
    is_polled: bool,
    descriptor: Descriptor,
    /// Whether a thread has begun to wait for `has_work` since the last notification.
    has_sleepers: bool,
}

impl Queue {
    fn has_ended(&self) -> bool {
        self.has_stopped && self.outstanding == 0
    }

    /// Whether dispatch has an event to deliver, or the end to report.
    fn has_work(&self) -> bool {
        !self.events.is_empty() || self.has_ended()
    }

    fn push(&mut self, event: Event) {
        self.events.push_back(event);
        if self.is_polled {
            self.descriptor.wake();
        }
    }
}

impl Events {
    pub fn new() -> Result<Arc<Events>> {
        let descriptor = Descriptor::new();
        let queue = Queue {
            events: VecDeque::new(),
            outstanding: 0,
            has_change: false,
            has_stopped: false,
            is_polled: false,
            descriptor: descriptor.map_err(|error| Error::Refused(format!("cannot create a socket pair: {error}")))?,
            has_sleepers: false,
        };
        Ok(Arc::new(Events { queue: Mutex::new(queue), has_work: Condvar::new() }))
    }

    pub fn descriptor(&self) -> RawFd {
        let mut queue = self.lock();
        queue.is_polled = true;
        let fd = queue.descriptor.fd();
        self.signal(queue);
        fd
    }

    pub fn observer(self: &Arc<Events>) -> Observer {
        let events = Arc::clone(self);
        Box::new(move |notice| {
            let mut queue = events.lock();
            if !queue.has_stopped && !queue.has_change {
                queue.has_change = true;
                queue.push(Event::Changed);
            }
            queue.has_stopped |= notice == Notice::Stopped;
            events.signal(queue);
        })
    }

    /// Runs `submit` unless too many calls are outstanding. If it succeeds, one `complete` must follow.
    pub fn admit<E: From<Error>>(
        &self,
        submit: impl FnOnce() -> std::result::Result<(), E>,
    ) -> std::result::Result<(), E> {
        let mut queue = self.lock();
        if queue.outstanding >= OUTSTANDING_MAX {
            return Err(Error::Full.into());
        }
        queue.outstanding += 1;
        self.signal(queue);
        submit().inspect_err(|_| {
            let mut queue = self.lock();
            queue.outstanding -= 1;
            self.signal(queue);
        })
    }

    pub fn complete(&self, event: Event) {
        let mut queue = self.lock();
        queue.push(event);
        self.signal(queue);
    }

    pub fn len(&self) -> usize {
        self.lock().events.len()
    }

    pub fn take(&self, must_wait: bool) -> Next {
        let is_idle = |queue: &mut Queue| {
            let is_idle = must_wait && queue.events.is_empty() && !queue.has_ended();
            queue.has_sleepers |= is_idle;
            is_idle
        };
        let mut queue = self.has_work.wait_while(self.lock(), is_idle).unwrap_or_else(PoisonError::into_inner);
        let Some(event) = queue.events.pop_front() else {
            return if queue.has_ended() { Next::End } else { Next::Empty };
        };
        match event {
            Event::Changed => queue.has_change = false,
            Event::Done(..) | Event::Leader(..) => queue.outstanding -= 1,
        }
        self.signal(queue);
        Next::Event(event)
    }

    /// Ends a dispatch call. If that leaves work, an edge-triggered waiter needs a new wake-up, because it may have
    /// taken all earlier ones before the call.
    pub fn end_dispatch(&self) {
        let mut queue = self.lock();
        if queue.is_polled && queue.has_work() {
            queue.descriptor.renew();
        }
    }

    /// Brings the descriptor and the waiting threads in line with the queue.
    fn signal(&self, mut queue: MutexGuard<'_, Queue>) {
        let has_work = queue.has_work();
        if !has_work {
            queue.descriptor.clear();
        } else if queue.is_polled && !queue.descriptor.is_readable() {
            queue.descriptor.wake();
        }
        if has_work && std::mem::take(&mut queue.has_sleepers) {
            drop(queue);
            self.has_work.notify_all();
        }
    }

    /// No code under this lock can panic, so the queue is always consistent.
    fn lock(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
