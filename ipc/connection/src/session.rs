//! A connection to a control service, for the command-line tools. Its handshake has a timeout, and its events are owned
//! values that do not borrow the shared memory.

use std::os::fd::{AsFd, BorrowedFd, RawFd};
use std::time::{Duration, Instant};

use evensong_proto::control::{ControlAnswer, ControlEvent, ControlRequest};
use evensong_proto::{Service, Status};

use crate::{connect, Connection, Dispatch, Mode, Next};

/// How long a command waits for the handshake before it reports that the daemon hangs. A handshake normally takes less
/// than a millisecond.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// One connection for one service.
pub struct Session {
    connection: Connection,
    service: Service,
}

impl Session {
    /// Connects; [`Status::Timeout`] if the daemon hangs.
    pub fn open(service: Service) -> Result<Session, Status> {
        let connection = Connection::connect_to(&connect::run_dir(), service, Some(HANDSHAKE_TIMEOUT))?;
        Ok(Session { connection, service })
    }

    /// The same for one of evensong's commands, which an operator can run although the daemon has reached its limits.
    pub fn open_command(service: Service) -> Result<Session, Status> {
        Connection::connect_command(service, HANDSHAKE_TIMEOUT).map(|connection| Session { connection, service })
    }

    /// Calls cmap, cfg, quorum or votequorum. An answer without a value is `None`.
    pub fn ask(&self, request: impl Into<ControlRequest>) -> Result<Option<ControlAnswer>, Status> {
        self.connection.ask(self.service, &request.into())
    }

    /// Calls another service with encoded arguments, and returns the body of the reply.
    pub fn call(&self, kind: u16, arguments: &[u8]) -> Result<Vec<u8>, Status> {
        match self.connection.call(kind, arguments)? {
            (Status::Ok, body) => Ok(body),
            (error, _) => Err(error),
        }
    }

    /// The next event of cmap, cfg, quorum or votequorum; `None` if there is none within `timeout`.
    pub fn event(&self, timeout: Duration) -> Result<Option<ControlEvent>, Status> {
        let deadline = Instant::now() + timeout;
        let mut dispatch = Dispatch::new(&self.connection, Mode::One);
        loop {
            match (dispatch.next_event()?, deadline.checked_duration_since(Instant::now())) {
                (Next::Event(event), _) => return Ok(Some(event)),
                (Next::Wait, Some(left)) => self.connection.wait(left),
                _ => return Ok(None),
            }
        }
    }

    /// Readable while an event is pending.
    pub fn fd(&self) -> RawFd {
        self.connection.fd()
    }
}

impl AsFd for Session {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.connection.as_fd()
    }
}
