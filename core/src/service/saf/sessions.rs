//! The local SA Forum clients: their connections and sessions, and the large requests and answers that they transfer in
//! parts.
//!
//! A session is one initialized library handle. Each connection starts with a session of its own, and may attach to
//! another connection's session instead.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use evensong_proto::cursor::Order;
use evensong_proto::ids::ClientId;
use evensong_proto::saf::{self, Answer, Blob, PART_MAX};
use evensong_proto::Status;

use super::data::Buffer;
use super::memory::Share;
use super::outcome::{require, Reply};
use super::parts::Parts;
use super::stream::append;
use crate::service::clients::Clients;

/// The maximum size of all incomplete requests and answers on a node, before scaling by its [`Share`].
const BUFFERED_MAX: usize = 256 << 20;

/// What a connection is transferring in parts.
#[derive(Debug, Default)]
enum Transfer {
    #[default]
    None,
    Request(Vec<u8>),
    /// An answer, and the buffers that it keeps alive.
    Answer(Parts, Vec<Buffer>),
}

/// Identifies a buffer while it is alive.
fn address(buffer: &Buffer) -> usize {
    Arc::as_ptr(buffer) as usize
}

#[derive(Debug, Default)]
pub struct Connection {
    pub session: u64,
    /// The call whose reply it waits for.
    pub call: Option<u64>,
    /// Whether it has an expensive call that is queued and has not started yet.
    pub waits: bool,
    /// The size of the last block of event ids that it was given.
    pub lease: u32,
    transfer: Transfer,
}

#[derive(Debug)]
pub struct Session {
    /// The connection that gets its events.
    pub client: ClientId,
    /// Whether it has made a call and has not finalized since. If so, the replicas may hold state for it.
    pub used: bool,
}

#[derive(Debug, Default)]
pub struct Sessions {
    connections: Clients<Connection>,
    sessions: BTreeMap<u64, Session>,
    /// The number of the most recent session.
    last: u64,
    /// The bytes of all transfers. A buffer that several answers share counts once.
    buffered: usize,
    /// The number of answers that use each buffer, by its address.
    users: BTreeMap<usize, usize>,
    /// The connections with an incomplete request, oldest first.
    uploading: VecDeque<ClientId>,
    /// The fraction of the limits that this node has memory for.
    pub share: Share,
}

impl Sessions {
    /// Session numbers start at random, so that a client of an earlier daemon cannot attach to a new session.
    pub fn new(seed: u64) -> Sessions {
        Sessions { last: seed >> 1, ..Sessions::default() }
    }

    pub fn clients(&self) -> Vec<ClientId> {
        self.connections.iter().map(|(client, _)| client).collect()
    }

    pub fn connect(&mut self, client: ClientId) {
        self.last += 1;
        self.connections.insert(client, Connection { session: self.last, ..Connection::default() });
        self.sessions.insert(self.last, Session { client, used: false });
    }

    /// Removes and returns the connection. If the connection owns its session, the session is removed and returned too.
    pub fn disconnect(&mut self, client: ClientId) -> Option<(Connection, Option<Session>)> {
        self.end_transfer(client);
        let connection = self.connections.remove(client)?;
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

    /// Moves a connection to another session, and deletes the session that the connection started with. That session
    /// must be unused.
    pub fn attach(&mut self, client: ClientId, session: u64) -> Result<(), Status> {
        self.session(session)?;
        let old = self.connection(client)?.session;
        let own = self.session(old)?;
        require(own.client == client && !own.used && old != session, Status::BadOperation)?;
        self.sessions.remove(&old);
        self.connection(client)?.session = session;
        Ok(())
    }

    /// Ends a connection's transfer, and returns the request bytes received so far.
    pub fn end_transfer(&mut self, client: ClientId) -> Vec<u8> {
        match self.connections.get_mut(client).map(|connection| std::mem::take(&mut connection.transfer)) {
            Some(Transfer::Request(request)) => {
                self.uploading.retain(|other| *other != client);
                self.buffered -= request.len();
                return request;
            }
            Some(Transfer::Answer(_, buffers)) => buffers.iter().for_each(|buffer| self.release(buffer)),
            Some(Transfer::None) | None => {}
        }
        Vec::new()
    }

    fn release(&mut self, buffer: &Buffer) {
        let Some(users) = self.users.get_mut(&address(buffer)) else { return };
        *users -= 1;
        if *users == 0 {
            self.users.remove(&address(buffer));
            self.buffered -= buffer.len();
        }
    }

    /// Appends a part to a request of at most `max` bytes. An `offset` of 0 starts a new request. After an error the
    /// caller must end the transfer.
    pub fn collect(&mut self, client: ClientId, offset: u32, part: &[u8], max: usize) -> Result<(), Status> {
        if offset == 0 {
            self.end_transfer(client);
            require(!self.is_full(), Status::TryAgain)?;
            self.connection(client)?.transfer = Transfer::Request(Vec::new());
            self.uploading.push_back(client);
        }
        // The oldest request may continue beyond the limit for all transfers. Otherwise many large requests could keep
        // filling that limit together, and none of them would ever complete.
        let has_room = self.buffered + part.len() <= self.buffered_max() || self.uploading.front() == Some(&client);
        let Transfer::Request(request) = &mut self.connection(client)?.transfer else {
            return Err(Status::InvalidParam);
        };
        require(request.len() == offset as usize, Status::InvalidParam)?;
        require(request.len() + part.len() <= max, Status::NoResources)?;
        require(has_room, Status::TryAgain)?;
        append(request, part);
        self.buffered += part.len();
        Ok(())
    }

    /// The answer itself if it fits into a reply, or else its first part.
    pub fn split(&mut self, client: ClientId, mut parts: Parts) -> Reply {
        if parts.len() <= PART_MAX {
            return saf::decode::<Answer>(&parts.take(PART_MAX), Order::NATIVE).map(Some).map_err(|_| Status::Library);
        }
        self.end_transfer(client);
        self.connection(client)?;
        let buffers = parts.buffers();
        let new: usize =
            buffers.iter().filter(|one| !self.users.contains_key(&address(one))).map(|one| one.len()).sum();
        // A checkpoint read can be rejected and repeated. Receiving a message cannot be repeated, because the message
        // has already left its queue.
        let has_room = self.buffered == 0 || self.buffered + new <= self.buffered_max();
        require(has_room || !parts.is_repeatable, Status::TryAgain)?;
        self.buffered += new;
        buffers.iter().for_each(|buffer| *self.users.entry(address(buffer)).or_default() += 1);
        self.connection(client)?.transfer = Transfer::Answer(parts, buffers);
        self.next_part(client)
    }

    fn buffered_max(&self) -> usize {
        self.share.of(BUFFERED_MAX)
    }

    pub fn is_full(&self) -> bool {
        self.buffered > self.buffered_max()
    }

    pub fn next_part(&mut self, client: ClientId) -> Reply {
        let Transfer::Answer(parts, _) = &mut self.connection(client)?.transfer else {
            return Err(Status::BadOperation);
        };
        let (bytes, last) = (Blob(parts.take(PART_MAX)), parts.len() == 0);
        if last {
            self.end_transfer(client);
        }
        Ok(Some(Answer::Part { last, bytes }))
    }
}
