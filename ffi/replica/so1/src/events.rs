//! A handle's queue of completions and changes, with the descriptor that is readable exactly while dispatch has work.

use std::collections::VecDeque;
use std::os::fd::{AsRawFd, RawFd};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};

use evensong_client::embedding::{Notice, Observer};
use evensong_client::{Error, Result};
use nix::sys::eventfd::{EfdFlags, EventFd};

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
    descriptor: EventFd,
}

#[derive(Default)]
struct Queue {
    events: VecDeque<Event>,
    /// The submitted calls whose completion has not been taken.
    outstanding: usize,
    /// Whether `events` has a `Changed`. One stands for all changes until it is taken.
    has_change: bool,
    has_stopped: bool,
    /// Whether the program has asked for the descriptor. Until then, the queue spares the system calls for it.
    is_polled: bool,
    is_readable: bool,
    /// Whether a thread has begun to wait for `has_work` since the last notification.
    has_sleepers: bool,
}

impl Queue {
    fn has_ended(&self) -> bool {
        self.has_stopped && self.outstanding == 0
    }
}

impl Events {
    pub fn new() -> Result<Arc<Events>> {
        let descriptor = EventFd::from_flags(EfdFlags::EFD_CLOEXEC | EfdFlags::EFD_NONBLOCK);
        let descriptor = descriptor.map_err(|error| Error::Refused(format!("cannot create an eventfd: {error}")))?;
        Ok(Arc::new(Events { queue: Mutex::default(), has_work: Condvar::new(), descriptor }))
    }

    pub fn descriptor(&self) -> RawFd {
        let mut queue = self.lock();
        queue.is_polled = true;
        self.signal(queue);
        self.descriptor.as_raw_fd()
    }

    pub fn observer(self: &Arc<Events>) -> Observer {
        let events = Arc::clone(self);
        Box::new(move |notice| {
            let mut queue = events.lock();
            if !queue.has_stopped && !std::mem::replace(&mut queue.has_change, true) {
                queue.events.push_back(Event::Changed);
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
        queue.events.push_back(event);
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

    /// Brings the descriptor and the waiting threads in line with the queue.
    fn signal(&self, mut queue: MutexGuard<'_, Queue>) {
        let has_work = !queue.events.is_empty() || queue.has_ended();
        let is_readable = has_work && queue.is_polled;
        // The counter alternates between 0 and 1, so both calls fail only if the program has used or closed the
        // descriptor. Dispatch does not depend on it.
        match (std::mem::replace(&mut queue.is_readable, is_readable), is_readable) {
            (false, true) => _ = self.descriptor.write(1),
            (true, false) => _ = self.descriptor.read(),
            _ => {}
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
