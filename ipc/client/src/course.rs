//! The course of one call of a dispatch function, as far as the connection goes: the same for all
//! libraries and generations. What an event means, and which of the program's functions it is for,
//! the library knows.

use evensong_proto::Status;

use crate::take::{End, Event, Take, Ticket};
use crate::Connection;

/// How much a dispatch does. Each generation has its own numbers for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Extent {
    /// Waits for one event.
    One,
    /// All that is due, without waiting.
    All,
    /// Events until the handle is finalized.
    Blocking,
    /// One event if there is one, else `CS_ERR_TRY_AGAIN`.
    OneNonblocking,
}

/// What comes next in a dispatch.
#[derive(Clone, Copy, Debug)]
pub enum Next {
    /// An event, valid until the next step.
    Event(Event),
    /// Nothing is due: poll this descriptor, then go on.
    Wait(i32),
    /// Return this code.
    Over(Status),
    /// The daemon is gone, or the handle was finalized.
    Gone,
}

/// One call of a dispatch function. Plain data: its thread may end in a callback (see `ffi/runtime`).
#[derive(Clone, Copy, Debug)]
pub struct Course {
    extent: Extent,
    /// The event whose callback has returned.
    done: Option<Ticket>,
    /// The program was called.
    served: bool,
    /// A message was begun, and the rest of it is due.
    begun: bool,
    end: End,
}

impl Course {
    /// At its beginning.
    pub fn new(extent: Extent) -> Course {
        Course { extent, done: None, served: false, begun: false, end: End::default() }
    }

    /// Lets the last event go and looks for the next. `note` sees each event in the ring's order,
    /// whichever threads take them.
    #[inline(always)]
    pub fn next(&mut self, connection: &Connection, mut note: impl FnMut(&Event)) -> Next {
        if self.has_enough() {
            return Next::Over(Status::Ok);
        }
        if let Some(event) = self.done.and_then(|done| connection.take_adjacent(done, &mut note)) {
            self.done = Some(event.ticket);
            return Next::Event(event);
        }
        self.search(connection, note)
    }

    #[inline(never)]
    fn search(&mut self, connection: &Connection, mut note: impl FnMut(&Event)) -> Next {
        if self.extent == Extent::All && self.done.is_none() && !self.begun && connection.is_still_quiet() {
            self.end.tidy = true;
            return Next::Over(Status::Ok);
        }
        loop {
            let end = (self.extent == Extent::All).then_some(&mut self.end);
            match connection.take_next(self.done.take(), end, &mut note) {
                Take::Event(event) => {
                    self.done = Some(event.ticket);
                    return Next::Event(event);
                }
                Take::Gone => return Next::Gone,
                Take::Empty if self.has_more(connection) => self.end.tidy = false,
                Take::Empty if self.extent == Extent::All => return Next::Over(Status::Ok),
                Take::Empty if self.extent == Extent::OneNonblocking => return Next::Over(Status::TryAgain),
                Take::Empty if connection.prepare_wait() => return Next::Wait(connection.fd()),
                Take::Empty => {}
            }
        }
    }

    /// Whether this goes on though the ring is empty, as the daemon has more for which there was no room: the
    /// rest of a message, or all that is due is asked for. Who may wait does that as for any event.
    #[inline]
    fn has_more(&self, connection: &Connection) -> bool {
        let more = match self.extent {
            Extent::All => self.begun || connection.more_follows(),
            Extent::OneNonblocking => self.begun,
            Extent::One | Extent::Blocking => false,
        };
        more && connection.await_the_rest()
    }

    /// Whether the program was called just now, not the descriptor polled.
    pub fn has_called(&self) -> bool {
        self.done.is_some()
    }

    /// Whether a dispatch of one has had its event.
    fn has_enough(&self) -> bool {
        self.served && matches!(self.extent, Extent::One | Extent::OneNonblocking)
    }

    /// The program is called for the last event, or has no function for it.
    pub fn serves(&mut self) {
        (self.served, self.begun) = (true, false);
    }

    /// The last event was a piece of a message, and more of them come behind it.
    pub fn begins(&mut self) {
        self.begun = true;
    }

    /// The dispatch returns to the program.
    #[inline]
    pub fn end(&mut self, connection: &Connection) {
        self.abandon(connection);
        if !self.end.tidy {
            connection.returning();
        }
    }

    /// The thread ends in a callback: what it had is given back.
    #[inline]
    pub fn abandon(&mut self, connection: &Connection) {
        if let Some(ticket) = self.done.take() {
            connection.release(ticket);
        }
    }
}
