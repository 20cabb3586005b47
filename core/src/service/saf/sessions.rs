//! The local connections: their sessions, and the requests and answers that they transfer in parts.

use std::collections::BTreeMap;

use evensong_proto::cursor::Order;
use evensong_proto::ids::ClientId;
use evensong_proto::saf::{self, Answer, Request, PART_MAX, REQUEST_MAX};
use evensong_proto::Status;

use super::local::{require, Reply};
use crate::service::clients::Clients;

/// Most bytes of incomplete requests and answers on a node.
const BUFFERED_MAX: usize = 256 << 20;

#[derive(Debug, Default)]
pub struct Connection {
    pub session: u64,
    /// The call whose reply it waits for.
    pub call: Option<u64>,
    /// The size of its last lease of event ids.
    pub lease: u32,
    /// A request so far, or an answer.
    buffer: Vec<u8>,
    /// For an answer, the bytes that were sent.
    sent: Option<usize>,
}

#[derive(Debug)]
pub struct Session {
    /// The connection that gets its events.
    pub client: ClientId,
    /// Whether the replicas may hold anything of it.
    pub used: bool,
}

#[derive(Debug, Default)]
pub struct Sessions {
    connections: Clients<Connection>,
    sessions: BTreeMap<u64, Session>,
    last: u64,
    buffered: usize,
}

impl Sessions {
    /// Session numbers start at random, so that a client of an earlier daemon cannot attach to a new session.
    pub fn new(seed: u64) -> Sessions {
        Sessions { last: seed >> 1, ..Sessions::default() }
    }

    pub fn connect(&mut self, client: ClientId) {
        self.last += 1;
        self.connections.insert(client, Connection { session: self.last, ..Connection::default() });
        self.sessions.insert(self.last, Session { client, used: false });
    }

    /// Returns the connection, and its session if that ends with it.
    pub fn disconnect(&mut self, client: ClientId) -> Option<(Connection, Option<Session>)> {
        let connection = self.connections.remove(client)?;
        self.buffered -= connection.buffer.len();
        let owns = self.client(connection.session) == Some(client);
        let session = owns.then(|| self.sessions.remove(&connection.session)).flatten();
        Some((connection, session))
    }

    pub fn connection(&mut self, client: ClientId) -> Result<&mut Connection, Status> {
        self.connections.get_mut(client).ok_or(Status::BadHandle)
    }

    pub fn session(&mut self, session: u64) -> Result<&mut Session, Status> {
        self.sessions.get_mut(&session).ok_or(Status::BadHandle)
    }

    pub fn client(&self, session: u64) -> Option<ClientId> {
        self.sessions.get(&session).map(|session| session.client)
    }

    pub fn attach(&mut self, client: ClientId, session: u64) -> Result<(), Status> {
        self.session(session)?;
        let old = self.connection(client)?.session;
        let own = self.session(old)?;
        require(own.client == client && !own.used && old != session, Status::BadOperation)?;
        self.sessions.remove(&old);
        self.connection(client)?.session = session;
        Ok(())
    }

    fn swap(&mut self, client: ClientId, buffer: Vec<u8>, sent: Option<usize>) -> (Vec<u8>, Option<usize>) {
        let Some(connection) = self.connections.get_mut(client) else { return (Vec::new(), None) };
        self.buffered = self.buffered + buffer.len() - connection.buffer.len();
        (std::mem::replace(&mut connection.buffer, buffer), std::mem::replace(&mut connection.sent, sent))
    }

    /// Takes a part of a request, and returns the request with the last one.
    pub fn collect(
        &mut self,
        client: ClientId,
        offset: u32,
        last: bool,
        part: &[u8],
    ) -> Result<Option<Request>, Status> {
        let mut whole = match self.swap(client, Vec::new(), None) {
            _ if offset == 0 => Vec::new(),
            (start, None) if start.len() == offset as usize => start,
            _ => return Err(Status::InvalidParam),
        };
        require(whole.len() + part.len() <= REQUEST_MAX, Status::NoResources)?;
        require(self.buffered + whole.len() + part.len() <= BUFFERED_MAX, Status::TryAgain)?;
        whole.extend_from_slice(part);
        if !last {
            self.swap(client, whole, None);
            return Ok(None);
        }
        match saf::decode(&whole, Order::NATIVE) {
            Ok(request @ (Request::Call { .. } | Request::Submit { .. })) => Ok(Some(request)),
            _ => Err(Status::InvalidParam),
        }
    }

    /// The answer itself if it fits into a reply, or else its first part.
    pub fn split(&mut self, client: ClientId, answer: Answer) -> Reply {
        let whole = saf::encode(&answer);
        if whole.len() <= PART_MAX {
            return Ok(Some(answer));
        }
        // A read can be repeated, but a message has already left its queue.
        let is_read = matches!(answer, Answer::Data { .. } | Answer::Sections { .. });
        require(!is_read || self.buffered + whole.len() <= BUFFERED_MAX, Status::TryAgain)?;
        self.swap(client, whole, Some(0));
        self.next_part(client)
    }

    pub fn is_full(&self) -> bool {
        self.buffered > BUFFERED_MAX
    }

    pub fn next_part(&mut self, client: ClientId) -> Reply {
        let (whole, Some(start)) = self.swap(client, Vec::new(), None) else { return Err(Status::BadOperation) };
        let end = whole.len().min(start + PART_MAX);
        let part = Answer::Part { last: end == whole.len(), bytes: whole[start..end].into() };
        if end < whole.len() {
            self.swap(client, whole, Some(end));
        }
        Ok(Some(part))
    }
}
