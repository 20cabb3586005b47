//! The client's side of a submission, which the node calls during `Node::submit`.
//!
//! The node knows neither connections nor shared memory, so it asks a [`Source`]:
//!
//! - `behind` reports what else the client is waiting for, if flow control cannot admit a request at once.
//! - `commit` announces that a request is admitted. This is the last moment at which the request can be withdrawn.
//! - `next_payload` copies a message from the client's memory straight into the node's frames.

use evensong_core::submit::{Behind, Recipients, Source};
use evensong_proto::ids::{ClientId, NodeId};
use evensong_proto::{Part, Payload, Reply, Request};
use evensong_shm::Body;

use super::burst::next_payload;
use super::connection::{Leave, Loopback};
use super::reassembly::Fragment;
use super::server::Server;

/// The client whose requests are submitted.
pub struct Sender<'a> {
    id: ClientId,
    server: &'a mut Server,
    /// The local node, from which the client's messages are delivered.
    origin: NodeId,
}

impl<'a> Sender<'a> {
    /// The client `id` of the node `origin`.
    #[inline]
    pub fn new(id: ClientId, server: &'a mut Server, origin: NodeId) -> Sender<'a> {
        Sender { id, server, origin }
    }

    /// Counts a message of `len` bytes as in flight, if it will be delivered back to this client.
    #[inline]
    fn count_sent(&mut self, len: u32, recipients: Recipients) {
        if !recipients.sender {
            return;
        }
        if let Some(client) = self.server.clients.get(self.id) {
            client.lag.sent(self.origin, len);
        }
    }
}

/// The source of a single request.
pub struct RequestSource<'a> {
    sender: Sender<'a>,
    /// The request's payload, if it has one.
    payload: Option<Payload>,
    /// For a fragment, its position and the length of its message.
    part: Option<(Part, u32)>,
    /// The bytes of the payload.
    body: Body<'a>,
    recipients: Recipients,
}

impl<'a> RequestSource<'a> {
    /// The source of `request`, whose payload has the bytes `body`.
    #[inline]
    pub fn new(sender: Sender<'a>, request: &Request, body: Body<'a>) -> RequestSource<'a> {
        let part = match *request {
            Request::CpgPartialMcast { part, total, .. } => Some((part, total)),
            _ => None,
        };
        RequestSource { sender, payload: request.payload(), part, body, recipients: Recipients::default() }
    }

    /// Whether the request is a fragment of a large message.
    #[inline]
    pub fn is_fragment(&self) -> bool {
        self.part.is_some()
    }

    /// The local recipients of the request's message. There are none unless the message has been committed.
    #[inline]
    pub fn recipients(&self) -> Recipients {
        self.recipients
    }

    /// Begins the request on its connection. Returns false if the client has withdrawn its message or has a fault.
    #[inline]
    fn begin(&mut self, recipients: Recipients) -> bool {
        let clients = &mut self.sender.server.clients;
        let Some(client) = clients.get(self.sender.id) else { return false };
        if self.payload.is_some() {
            let is_claimed = client.connection.claim();
            if !is_claimed {
                return false;
            }
        }
        let loopback = if recipients.in_place && recipients.sender { Loopback::InPlace } else { Loopback::None };
        if let Err(fault) = client.connection.begin(loopback) {
            clients.close(self.sender.id, fault);
            return false;
        }
        true
    }

    /// The request as a fragment for which the server needs memory, if it is one.
    #[inline]
    fn fragment_to_store(&self, payload: Payload, recipients: Recipients) -> Option<Fragment> {
        let (part, total) = self.part?;
        // A sender that is in no group has no `pid`. Its fragments need no memory, because the node refuses them.
        let pid = recipients.pid?;
        Some(Fragment { from: (self.sender.origin, pid), part, total, payload })
    }
}

impl Source for RequestSource<'_> {
    #[inline]
    fn behind(&mut self) -> Behind {
        behind(self.sender.id, self.sender.server)
    }

    #[inline]
    fn commit(&mut self, recipients: Recipients) -> bool {
        // The request begins first, because only then can it get the reply that refuses a fragment.
        if !self.begin(recipients) {
            return false;
        }
        let Some(payload) = self.payload else { return true };
        if let Some(fragment) = self.fragment_to_store(payload, recipients) {
            if let Err(status) = self.sender.server.admit_fragment(self.sender.id, fragment) {
                self.sender.server.reply(self.sender.id, &Reply::from(Err(status)));
                return false;
            }
            // A fragmented message counts as sent once, with its full length, at its last fragment.
            if fragment.part == Part::Last {
                self.sender.count_sent(fragment.total, recipients);
            }
        } else {
            self.sender.count_sent(payload.len(), recipients);
        }
        self.recipients = recipients;
        true
    }

    #[inline]
    fn next_payload(&mut self, _len: u32) -> impl FnMut(&mut [u8]) {
        reader(self.body)
    }
}

/// The source of a burst. Its messages are short and have no reply, so they need neither a claim nor memory.
pub struct BurstSource<'a> {
    sender: Sender<'a>,
    /// The records that the node has not read.
    records: Body<'a>,
    recipients: Recipients,
}

impl<'a> BurstSource<'a> {
    /// The source of the burst whose messages are in `records`.
    #[inline]
    pub fn new(sender: Sender<'a>, records: Body<'a>) -> BurstSource<'a> {
        BurstSource { sender, records, recipients: Recipients::default() }
    }

    /// The local recipients of the burst. There are none unless its first message has been committed.
    #[inline]
    pub fn recipients(&self) -> Recipients {
        self.recipients
    }
}

impl Source for BurstSource<'_> {
    #[inline]
    fn behind(&mut self) -> Behind {
        behind(self.sender.id, self.sender.server)
    }

    #[inline]
    fn commit(&mut self, recipients: Recipients) -> bool {
        self.recipients = recipients;
        true
    }

    #[inline]
    fn next_payload(&mut self, len: u32) -> impl FnMut(&mut [u8]) {
        self.sender.count_sent(len, self.recipients);
        reader(next_payload(&mut self.records, len))
    }
}

/// Returns a function that fills each buffer that it gets with the next bytes of `body`.
#[inline]
fn reader(mut body: Body<'_>) -> impl FnMut(&mut [u8]) + '_ {
    move |into| body.split_to(into.len() as u32).copy_to(into)
}

/// What waits behind a client's queued messages. A client that is gone or is being closed counts as departing, and so
/// does one whose check fails with a fault, which closes it.
fn behind(id: ClientId, server: &mut Server) -> Behind {
    let waiting = server.clients.with(id, |client| {
        let level = client.connection.level()?;
        if level.in_call {
            return Ok(Behind::Call);
        }
        if client.is_stopping || client.connection.leave() != Leave::None {
            return Ok(Behind::Departure);
        }
        Ok(Behind::Nothing)
    });
    waiting.unwrap_or(Behind::Departure)
}
