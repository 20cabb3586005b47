//! One IPC connection to the daemon's SA Forum service. It fragments large requests and reassembles large replies.

use evensong_connection::{CheckedMutex, Connection};
use evensong_proto::saf::{exchange, Answer, Request};
use evensong_proto::{Service, Status};
use evensong_runtime::arguments::to_result;

use crate::Result;

/// A session's main connection or one of its side connections (see `session.rs`). It is unrelated to network links.
pub struct IpcConnection {
    pub connection: Connection,
    /// Held for a whole request and reply, so that the fragments of different threads do not interleave.
    exchange: CheckedMutex<()>,
}

impl IpcConnection {
    pub fn connect() -> Result<IpcConnection> {
        Ok(IpcConnection { connection: Connection::connect(Service::Saf)?, exchange: CheckedMutex::new(()) })
    }

    pub fn ask(&self, request: &Request) -> Result<Option<Answer>> {
        let _exclusive = self.connection.lock_checked(&self.exchange).ok_or(Status::TryAgain)?;
        exchange(request, |kind, body| {
            let (status, reply) = self.connection.call(kind, body)?;
            to_result(status).map(|()| reply)
        })
    }
}
