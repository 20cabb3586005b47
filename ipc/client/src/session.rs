//! A connection for Rust programs: requests and answers as values, events one by one. The tools use
//! it; the C libraries have handles and callbacks instead (`ffi/runtime`).

use std::os::fd::{AsFd, BorrowedFd, RawFd};
use std::time::{Duration, Instant};

use evensong_proto::control::{fields, ControlAnswer, ControlEvent, ControlRequest};
use evensong_proto::{Service, Status};
use nix::poll::{poll, PollFd, PollFlags, PollTimeout};

use crate::{Connection, Take};

/// How long the daemon may take to answer a new connection. It does so in less than a millisecond, and
/// whoever sits before a command wants to know of one that hangs.
const PATIENCE: Duration = Duration::from_secs(10);

/// One connection for one service. Errors are `cs_error_t` values.
pub struct Session {
    connection: Connection,
    service: Service,
}

impl Session {
    /// Connects; a daemon that hangs is [`Status::Timeout`].
    pub fn open(service: Service) -> Result<Session, Status> {
        Ok(Session { connection: Connection::connect_within(service, Some(PATIENCE))?, service })
    }

    /// Asks cmap, cfg, quorum or votequorum; an answer without a value is `None`.
    pub fn ask(&self, request: impl Into<ControlRequest>) -> Result<Option<ControlAnswer>, Status> {
        self.connection.ask(self.service, &request.into())
    }

    /// A request of another service that carries no message: its kind and arguments, the body of the
    /// answer.
    pub fn call(&self, kind: u16, arguments: &[u8]) -> Result<Vec<u8>, Status> {
        // SAFETY: no memory besides the slice is named.
        match unsafe { self.connection.call(kind, 0, 0, arguments, &[]) }? {
            (Status::Ok, body) => Ok(body),
            (error, _) => Err(error),
        }
    }

    /// The next event of cmap, cfg, quorum or votequorum; `None` when none comes within `patience`.
    pub fn event(&self, patience: Duration) -> Result<Option<ControlEvent>, Status> {
        let deadline = Instant::now() + patience;
        loop {
            match self.connection.take() {
                Take::Event(event) => {
                    // SAFETY: just taken, so the body lies in the ring and is ours until it is released.
                    let body = unsafe { std::slice::from_raw_parts(event.body, event.len as usize) };
                    let decoded = ControlEvent::decode(event.kind, body).map_err(|_| Status::Library);
                    self.connection.release(event.ticket);
                    self.connection.returning();
                    return decoded.map(Some);
                }
                Take::Empty if Instant::now() >= deadline => return Ok(None),
                Take::Empty if self.connection.prepare_wait() => self.wait(deadline),
                Take::Empty => {}
                Take::Gone => return Err(Status::Library),
            }
        }
    }

    fn wait(&self, deadline: Instant) {
        let left = deadline.saturating_duration_since(Instant::now()).as_millis() + 1;
        let timeout = PollTimeout::try_from(left).unwrap_or(PollTimeout::MAX);
        // An interrupted wait is one that ended early.
        let _count = poll(&mut [PollFd::new(self.as_fd(), PollFlags::POLLIN)], timeout);
    }

    /// Readable while [`Session::event`] has something.
    pub fn fd(&self) -> RawFd {
        self.connection.fd()
    }
}

impl AsFd for Session {
    fn as_fd(&self) -> BorrowedFd<'_> {
        // SAFETY: the descriptor is open as long as the connection.
        unsafe { BorrowedFd::borrow_raw(self.fd()) }
    }
}

impl Connection {
    /// Asks one of the services with plain values.
    pub fn ask(&self, service: Service, request: &ControlRequest) -> Result<Option<ControlAnswer>, Status> {
        let arguments = fields(|writer| request.write_fields(writer));
        // SAFETY: no memory besides the slice is named.
        let (error, body) = unsafe { self.call(request.kind(), 0, 0, &arguments, &[]) }?;
        match error {
            Status::Ok if body.is_empty() => Ok(None),
            Status::Ok => ControlAnswer::decode(service, &body).map(Some).map_err(|_| Status::Library),
            error => Err(error),
        }
    }
}
