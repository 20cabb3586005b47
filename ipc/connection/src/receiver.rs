//! A connection together with a `Dispatch` that lasts as long as the connection does. `evensong-client` receives its
//! events through this pair.

use std::ptr::NonNull;
use std::sync::Arc;

use evensong_proto::Status;

use crate::claim::Claimed;
use crate::{Connection, Decode, Dispatch, Mode, Next, Record};

/// Receives events in two steps, so that a caller can wait in a loop and then return a borrowed event.
pub struct Receiver {
    /// Borrows `connection`, and is dropped before it.
    dispatch: Box<Dispatch<'static>>,
    found: Option<Claimed>,
    connection: Arc<Connection>,
}

// SAFETY: `found` points to memory that `dispatch` owns or has claimed, and claims belong to no thread.
unsafe impl Send for Receiver {}
// SAFETY: a shared reference gives access only to the connection, which is `Sync`.
unsafe impl Sync for Receiver {}

impl Receiver {
    /// Starts receiving.
    pub fn new(connection: Connection) -> Receiver {
        let connection = Arc::new(connection);
        // SAFETY: the connection does not move, `self` keeps it alive, and no `'static` reference leaves this type.
        let borrowed = unsafe { &*Arc::as_ptr(&connection) };
        Receiver { dispatch: Box::new(Dispatch::new(borrowed, Mode::Blocking)), found: None, connection }
    }

    /// The connection.
    #[inline]
    pub fn connection(&self) -> &Arc<Connection> {
        &self.connection
    }

    /// Releases the event that was taken last, and returns whether there is another. An event that was found but not
    /// taken is found again. After `false`, wait for the descriptor.
    #[inline(always)]
    pub fn find(&mut self) -> Result<bool, Status> {
        if self.found.is_none() {
            let keep = |Record { header, body }: Record<'_>| Claimed { header, body: NonNull::from(body).cast() };
            if let Next::Event(claimed) = self.dispatch.next_record(keep)? {
                self.found = Some(claimed);
            }
        }
        Ok(self.found.is_some())
    }

    /// The record kind of the event that was found.
    pub fn kind(&self) -> Option<u16> {
        self.found.map(|claimed| claimed.header.kind)
    }

    /// The event that [`Receiver::find`] has found; [`Status::TryAgain`] if there is none.
    #[inline(always)]
    pub fn take<'e, E: Decode<'e>>(&'e mut self) -> Result<E, Status> {
        let Claimed { header, body } = self.found.take().ok_or(Status::TryAgain)?;
        // SAFETY: `dispatch` keeps these bytes valid until it is asked for the next event, and the borrow of `self` for
        // `'e` prevents that. Each event is taken once.
        let body = unsafe { std::slice::from_raw_parts_mut(body.as_ptr(), header.len as usize) };
        E::decode(Record { header, body })
    }
}
