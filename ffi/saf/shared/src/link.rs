//! One connection to the daemon, for requests and answers of any size.

use evensong_connection::{CheckedMutex, Connection};
use evensong_proto::saf::{exchange, Answer, Request};
use evensong_proto::{Service, Status};
use evensong_runtime::arguments::done;

use crate::Result;

pub struct Link {
    pub connection: Connection,
    /// Keeps the fragments of one exchange together.
    exchange: CheckedMutex<()>,
}

impl Link {
    pub fn connect() -> Result<Link> {
        Ok(Link { connection: Connection::connect(Service::Saf)?, exchange: CheckedMutex::new(()) })
    }

    pub fn ask(&self, request: &Request) -> Result<Option<Answer>> {
        let _exclusive = self.connection.lock_checked(&self.exchange).ok_or(Status::TryAgain)?;
        exchange(request, |kind, body| {
            let (status, reply) = self.connection.call(kind, body)?;
            done(status).map(|()| reply)
        })
    }
}
