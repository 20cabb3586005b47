//! The inbound path: submits a bounded batch of one client's requests to the node.
//!
//! A message stays in the sender's buffer and is copied once, into Totem frames or into the recipient's event queue. On
//! a ring of one node with several recipients besides the sender, it is first copied to private memory; otherwise the
//! sender could modify it during delivery, and the recipients would get different bytes.

use evensong_core::node::Node;
use evensong_core::submit::{Admission, Behind, Burst, Decision, Recipients, Source, Submission, Wait};
use evensong_core::time::{Instant as CoreInstant, Span};
use evensong_proto::ids::{ClientId, NodeId};
use evensong_proto::{Part, Payload, Reply, Request, Status};
use evensong_shm::Body;

use super::burst::{next_payload, stride, Submitted};
use super::client::Client;
use super::connection::{Incoming, Leave};
use super::fault::Fault;
use super::overtaking::answer_overdue_call;
use super::reassembly::Fragment;
use super::router::Router;
use super::server::{Now, Server};

/// A batch ends once it has this many requests; its last burst may exceed the limit. Without this limit and
/// `BATCH_BYTES`, busy clients would delay the token until it counts as lost.
const BATCH_REQUESTS: u32 = 128;
/// A batch also ends once it has this many bytes in total; its last request or burst may exceed the limit.
const BATCH_BYTES: u32 = 128 * 1024;
/// A client whose call was refused with `Wait::Blocked` stays in flow control for this long, so that flow control does
/// not end between its retries.
const REFUSED_FOR: Span = Span::from_millis(50);

/// The result of a batch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Served {
    /// Requests executed or refused.
    pub requests: u32,
    /// Their bytes.
    pub bytes: u32,
    /// What the next request waits for. For `REFUSED_FOR` after a call was refused with `Wait::Blocked`, this defaults
    /// to `Wait::Blocked`, even if the client has no request queued.
    pub wait: Option<Wait>,
}

/// Executes requests; holds the buffers that are reused for each.
#[derive(Debug, Default)]
pub struct Requests {
    message: Vec<u8>,
    /// The lengths of the messages of a burst.
    lens: Vec<u32>,
}

impl Requests {
    /// Serves one batch of a client.
    pub fn serve(
        &mut self,
        id: ClientId,
        server: &mut Server,
        node: &mut Node,
        router: &mut impl Router,
        now: Now,
    ) -> Served {
        let mut served = Served::default();
        let mut result = self.batch(id, server, node, router, now.core, &mut served);
        if result.is_ok() && served != Served::default() {
            result = answer_overdue_call(id, server, node, router, now);
        }
        if let Err(fault) = result {
            server.clients.close(id, fault);
        }
        server.clients.stats.requests += u64::from(served.requests);
        let load = server.load;
        let Some(client) = server.clients.get(id) else { return served };
        client.connection.set_load(load);
        if served.requests > 0 {
            client.connection.end_batch();
        }
        if client.refused_until.is_some_and(|until| now.core < until) {
            served.wait.get_or_insert(Wait::Blocked);
        }
        server.clients.update_flow(id, |client| client.wait = served.wait);
        if served.requests > 0 {
            // Consuming a request may have added an event to the client's backlog: the return of a zero-copy buffer.
            server.poll_reader(id);
        } else {
            // A connection answers some requests by itself.
            server.clients.check_owed(id);
        }
        served
    }

    fn batch(
        &mut self,
        id: ClientId,
        server: &mut Server,
        node: &mut Node,
        router: &mut impl Router,
        now: CoreInstant,
        served: &mut Served,
    ) -> Result<(), Fault> {
        while served.requests < BATCH_REQUESTS && served.bytes < BATCH_BYTES {
            let Some(client) = server.clients.get(id).filter(|client| !client.closing) else { break };
            self.lens.clear();
            if let Some(burst) = &mut client.connection.peek_burst(&mut self.lens) {
                let done = self.execute_burst(id, burst, server, node, router, now);
                *served =
                    Served { requests: served.requests + done.requests, bytes: served.bytes + done.bytes, ..done };
                let Some(client) = server.clients.get(id) else { break };
                client.counters.requests += u64::from(done.requests);
                client.connection.consume_burst(done.bytes);
                if done.wait.is_some() {
                    break;
                }
                continue;
            }
            // `peeked` is used through a reference, because moving a value that was just written field by field stalls
            // the CPU.
            let mut peeked = client.connection.peek();
            let Ok(Some(incoming)) = &mut peeked else { return peeked.map(drop) };
            let size = incoming.size;
            served.wait = self.execute(id, incoming, server, node, router, now)?;
            drop(peeked);
            let Some(client) = server.clients.get(id).filter(|_| served.wait.is_none()) else { break };
            served.requests += 1;
            served.bytes += size;
            client.counters.requests += 1;
            client.connection.consume(&mut client.backlog)?;
        }
        Ok(())
    }

    /// Submits a burst.
    fn execute_burst(
        &mut self,
        id: ClientId,
        incoming: &mut Incoming,
        server: &mut Server,
        node: &mut Node,
        router: &mut impl Router,
        now: CoreInstant,
    ) -> Served {
        let burst = Burst::like(&incoming.request, &self.lens).expect("a burst must multicast to a joined group");
        let mut records = incoming.buffer.body(incoming.at, incoming.size);
        let mut source = BurstSource { id, server, origin: node.id(), records, recipients: Recipients::default() };
        let Admission { executed, decision } = node.submit(id, Submission::Burst(burst, &mut source), now);
        let (lens, recipients) = (&self.lens[..executed], source.recipients);
        let bytes = if executed == self.lens.len() { incoming.size } else { lens.iter().copied().map(stride).sum() };
        let body = copy_if_shared(records.split_to(bytes), recipients, &mut self.message);
        router.route(node, server, Submitted { body, lens });
        let wait = if let Decision::Wait(wait) | Decision::Refuse(wait) = decision { Some(wait) } else { None };
        Served { requests: executed as u32, bytes, wait }
    }

    /// Submits one request. Returns what it must wait for, or `None` if it was executed or refused.
    #[inline]
    fn execute(
        &mut self,
        id: ClientId,
        incoming: &mut Incoming,
        server: &mut Server,
        node: &mut Node,
        router: &mut impl Router,
        now: CoreInstant,
    ) -> Result<Option<Wait>, Fault> {
        let Incoming { request, buffer, at, .. } = incoming;
        if let Some(prefix) = node.statistics_read_by(id, request) {
            let update = router.refresh_stats(prefix, node, server, now);
            node.handle(update, now);
        }
        match precheck(id, request, server, node) {
            Decision::Accept => {}
            Decision::Wait(wait) => return Ok(Some(wait)),
            Decision::Refuse(_) => return refuse(id, server).map(|()| None),
        }
        let (payload, origin) = (request.payload(), node.id());
        let body = payload.map_or(Body::of_slice(&[]), |payload| buffer.body(*at, payload.len()));
        let part = if let Request::CpgPartialMcast { part, total, .. } = *request { Some((part, total)) } else { None };
        let mut source = RequestSource { id, server, origin, payload, part, body, recipients: Recipients::default() };
        // `CpgLocalGet` is only a placeholder, because the `Incoming` is not used again.
        let request = std::mem::replace(request, Request::CpgLocalGet);
        match node.submit(id, Submission::Request(request, &mut source), now).decision {
            Decision::Accept => {
                // A fragment needs no private copy here, because the server stores one copy for all recipients.
                let body =
                    if part.is_none() { copy_if_shared(body, source.recipients, &mut self.message) } else { body };
                router.route(node, server, Submitted { body, lens: &[] });
            }
            Decision::Wait(wait) => return Ok(Some(wait)),
            Decision::Refuse(wait) => {
                let Some(client) = server.clients.get(id) else { return Ok(None) };
                if client.connection.leave() != Leave::None {
                    // Such a leave succeeds as an overdue call, and then waits here.
                    return Ok(Some(wait));
                }
                if wait == Wait::Blocked {
                    client.refused_until = Some(now.after(REFUSED_FOR));
                }
                refuse(id, server)?;
            }
        }
        Ok(None)
    }
}

/// Decides on a request from the state of the connections, which the node's flow control does not know.
#[inline]
fn precheck(id: ClientId, request: &Request, server: &mut Server, node: &mut Node) -> Decision {
    // A process stays in the group until the queued messages of its earlier connection are sent.
    if node.earlier_join(request).and_then(|other| server.clients.get(other)).is_some_and(|it| it.is_departing()) {
        return Decision::Refuse(Wait::Turn);
    }
    let Some(client) = server.clients.get(id) else { return Decision::Accept };
    match request {
        Request::CpgJoin { .. } if client.is_stopping => Decision::Refuse(Wait::Blocked),
        // In the other dialects, the library has already accepted a message.
        _ if client.is_stopping && request.payload().is_some() && client.connection.is_call_and_reply() => {
            Decision::Refuse(Wait::Blocked)
        }
        Request::CpgLeave { group, .. }
            if client.connection.leave() != Leave::None && node.check_leave(id, group) == Err(Status::Busy) =>
        {
            Decision::Wait(Wait::Turn)
        }
        _ => Decision::Accept,
    }
}

/// Answers a client's current request with `CS_ERR_TRY_AGAIN`.
#[cold]
fn refuse(id: ClientId, server: &mut Server) -> Result<(), Fault> {
    server.clients.get(id).map_or(Ok(()), |client| client.connection.begin(false))?;
    server.reply(id, &Reply::from(Err(Status::TryAgain)));
    Ok(())
}

/// A client's side of one submitted request.
struct RequestSource<'a> {
    id: ClientId,
    server: &'a mut Server,
    origin: NodeId,
    payload: Option<Payload>,
    /// For a fragment, its position and the length of its message.
    part: Option<(Part, u32)>,
    body: Body<'a>,
    recipients: Recipients,
}

impl Source for RequestSource<'_> {
    fn behind(&mut self) -> Behind {
        behind(self.id, self.server)
    }

    #[inline]
    fn commit(&mut self, recipients: Recipients) -> bool {
        let RequestSource { id, origin, payload, part, ref mut server, .. } = *self;
        let Some(Client { connection, .. }) = server.clients.get(id) else { return false };
        if payload.is_some() && !connection.claim() {
            return false;
        }
        if let Err(fault) = connection.begin(recipients.in_place && recipients.sender) {
            server.clients.close(id, fault);
            return false;
        }
        let Some(payload) = payload else { return true };
        let mut len = Some(payload.len());
        // A sender that is in no group has no `pid`. Its fragments need no memory, because the node refuses them.
        if let Some(((part, total), pid)) = part.zip(recipients.pid) {
            if let Err(status) = server.admit_fragment(id, Fragment { from: (origin, pid), part, total, payload }) {
                server.reply(id, &Reply::from(Err(status)));
                return false;
            }
            // A fragmented message counts as sent once, with its full length, at its last fragment.
            len = (part == Part::Last).then_some(total);
        }
        if let Some((client, len)) = server.clients.get(id).zip(len).filter(|_| recipients.sender) {
            client.lag.sent(origin, len);
        }
        self.recipients = recipients;
        true
    }

    #[inline]
    fn next_payload(&mut self, _: u32) -> impl FnMut(&mut [u8]) {
        reader(self.body)
    }
}

/// A client's side of a submitted burst.
struct BurstSource<'a> {
    id: ClientId,
    server: &'a mut Server,
    origin: NodeId,
    /// The records that the node has not read.
    records: Body<'a>,
    recipients: Recipients,
}

impl Source for BurstSource<'_> {
    fn behind(&mut self) -> Behind {
        behind(self.id, self.server)
    }

    fn commit(&mut self, recipients: Recipients) -> bool {
        self.recipients = recipients;
        true
    }

    #[inline]
    fn next_payload(&mut self, len: u32) -> impl FnMut(&mut [u8]) {
        if let Some(client) = self.server.clients.get(self.id).filter(|_| self.recipients.sender) {
            client.lag.sent(self.origin, len);
        }
        reader(next_payload(&mut self.records, len))
    }
}

#[inline]
fn reader(mut body: Body<'_>) -> impl FnMut(&mut [u8]) + '_ {
    move |into| body.split_to(into.len() as u32).copy_to(into)
}

/// What waits behind a client's queued messages. A client that is gone or is being closed counts as departing, and so
/// does one whose check fails with a fault, which closes it.
fn behind(id: ClientId, server: &mut Server) -> Behind {
    let waiting = server.clients.with(id, |client| {
        Ok(match client.connection.level()?.in_call {
            true => Behind::Call,
            false if client.is_stopping || client.connection.leave() != Leave::None => Behind::Departure,
            false => Behind::Nothing,
        })
    });
    waiting.unwrap_or(Behind::Departure)
}

/// Returns the payload, copied to `copy` if several other clients would read it straight from the sender's memory.
#[inline]
fn copy_if_shared<'a>(body: Body<'a>, recipients: Recipients, copy: &'a mut Vec<u8>) -> Body<'a> {
    if !recipients.in_place || recipients.others <= 1 {
        return body;
    }
    copy.clear();
    body.append_to(copy);
    Body::of_slice(copy)
}
