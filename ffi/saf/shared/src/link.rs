//! One connection to the daemon, for requests and answers of any size.

use evensong_client::{Connection, Known};
use evensong_proto::saf::{exchange, Answer, Request};
use evensong_proto::{Service, Status};
use evensong_runtime::arguments::done;

use crate::Result;

pub struct Link {
    pub connection: Connection,
    /// Keeps the fragments of one exchange together.
    exchange: Known<()>,
}

impl Link {
    pub fn connect() -> Result<Link> {
        Ok(Link { connection: Connection::connect(Service::Saf)?, exchange: Known::new(()) })
    }

    pub fn ask(&self, request: &Request) -> Result<Option<Answer>> {
        let _exclusive = self.connection.hold(&self.exchange).ok_or(Status::TryAgain)?;
        exchange(request, |kind, body| {
            // SAFETY: no memory besides the slice is named.
            let (status, reply) = unsafe { self.connection.call(kind, 0, 0, body, &[]) }?;
            done(status).map(|()| reply)
        })
    }
}
