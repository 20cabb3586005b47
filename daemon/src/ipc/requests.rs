//! The inbound path: feeds a bounded batch of one client's requests to the node.
//!
//! A message stays in the sender's buffer and is copied once, into frames or into the recipient's event queue. With
//! several local recipients besides the sender it is copied aside first, or the sender could make them disagree.

use std::mem::ManuallyDrop;
use std::time::Instant;

use evensong_core::flow::{Admission, Wait};
use evensong_core::input::{Input, Placement};
use evensong_core::node::Node;
use evensong_core::time::{Instant as CoreInstant, Span};
use evensong_proto::ids::ClientId;
use evensong_proto::{Part, Payload, Reply, Request, Status};
use evensong_shm::Body;

use super::burst::{payloads, stride, Burst};
use super::connection::Incoming;
use super::fault::Fault;
use super::reassembly::Fragment;
use super::server::Server;

/// Most messages in a burst.
const BURST_MESSAGES: usize = 256;
/// A batch ends with the request or burst that reaches this many requests.
const BATCH_REQUESTS: u32 = 128;
/// A batch ends with the request that reaches this many bytes.
const BATCH_BYTES: u32 = 128 * 1024;
/// A client whose call was refused under backpressure stays in flow control for this long, which spans its retries.
const REFUSED_FOR: Span = Span::from_millis(50);

/// The result of a batch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Served {
    /// Requests executed.
    pub requests: u32,
    /// Their bytes.
    pub bytes: u32,
    /// What the next request waits for.
    pub wait: Option<Wait>,
}

/// Both clocks at the start of a loop iteration.
#[derive(Clone, Copy, Debug)]
pub struct Now {
    /// The system's.
    pub system: Instant,
    /// The core's.
    pub core: CoreInstant,
}

/// The event loop's part in executing a request.
pub trait Router {
    /// Drains the node's outputs; `body` holds the bytes of the request's payload.
    fn route(&mut self, node: &mut Node, server: &mut Server, body: Body<'_>);

    /// An input that updates the statistics whose keys start with `prefix`.
    fn refresh_stats(&mut self, prefix: &str, server: &mut Server) -> Input;
}

/// Executes requests; holds the buffers that are reused for each.
#[derive(Debug, Default)]
pub struct Requests {
    message: Vec<u8>,
    recipients: Vec<ClientId>,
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
        if let Err(fault) = self.batch(id, server, node, router, now.core, &mut served) {
            server.clients.close(id, fault);
        }
        server.clients.stats.requests += u64::from(served.requests);
        let load = server.load();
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
            // Consuming a request may have added to the backlog.
            server.poll_reader(id);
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
            // A request that had to wait probably still has to, so those behind it are not decoded yet.
            let most = if client.wait.is_some() && served.requests == 0 { 1 } else { BURST_MESSAGES };
            self.lens.clear();
            if let Some(burst) = &mut client.connection.peek_burst(most, &mut self.lens) {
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
            // Used in place: copying a value that was just written field by field stalls the CPU.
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

    /// Feeds the messages of a burst to the node until one has to wait.
    fn execute_burst(
        &mut self,
        id: ClientId,
        incoming: &mut Incoming,
        server: &mut Server,
        node: &mut Node,
        router: &mut impl Router,
        now: CoreInstant,
    ) -> Served {
        let Requests { message, recipients, lens } = self;
        recipients.clear();
        node.recipients(id, &incoming.request, recipients);
        let (own, local) = (recipients.contains(&id), node.placement() == Placement::Caller);
        let (guarantee, is_cpg) = match incoming.request {
            Request::CpgMcast { guarantee, .. } => (guarantee, true),
            Request::EvsMcastJoined { guarantee, .. } => (guarantee, false),
            _ => unreachable!("only multicasts to joined groups form bursts"),
        };
        let request = |len| match (Payload::Caller { key: 0, len }) {
            payload if is_cpg => Request::CpgMcast { guarantee, payload },
            payload => Request::EvsMcastJoined { guarantee, payload },
        };
        let mut send = |body: Body<'_>, server: &mut Server, node: &mut Node| {
            if let Some(client) = server.clients.get(id).filter(|_| own) {
                client.lag.sent(node.id(), body.len());
            }
            multicast(id, request(body.len()), body, node, now);
            router.route(node, server, body);
        };
        let (mut served, mut records) = (Served::default(), incoming.buffer.body(incoming.at, incoming.size));
        for body in payloads(lens, records) {
            // It owns nothing, and dropping it would cost a call.
            let request = ManuallyDrop::new(request(body.len()));
            if let Admission::Wait(wait) | Admission::Refuse(wait) =
                node.flow(now).admit(id, &request, || in_call(id, server))
            {
                served.wait = Some(wait);
                break;
            }
            served.requests += 1;
            served.bytes += stride(body.len());
            if !local {
                // The next admission depends on the queue in front of the token.
                send(body, server, node);
            }
        }
        if local && served.requests > 0 {
            let lens = &lens[..served.requests as usize];
            let records = stable(records.split_to(served.bytes), recipients.len() - usize::from(own), message);
            if node.order_burst(id, lens.iter().copied()) {
                let burst = Burst { node: node.id(), pid: node.sending_process(id), lens, records };
                recipients.iter().for_each(|to| server.deliver_burst(*to, &burst, *to == id));
                router.route(node, server, Body::of_slice(&[]));
            } else {
                payloads(lens, records).for_each(|body| send(body, server, node));
            }
        }
        served
    }

    /// Feeds one request to the node, or says what it waits for.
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
        match node.flow(now).admit(id, request, || in_call(id, server)) {
            Admission::Accept => {}
            Admission::Wait(wait) => return Ok(Some(wait)),
            Admission::Refuse(wait) => {
                if let Some(client) = server.clients.get(id).filter(|_| wait == Wait::Blocked) {
                    client.refused_until = Some(now.after(REFUSED_FOR));
                }
                begin(id, server, false)?;
                server.reply(id, &Reply::from(Err(Status::TryAgain)));
                return Ok(None);
            }
        }
        let Some(payload) = request.payload() else {
            begin(id, server, false)?;
            if let Some(prefix) = node.reads_figures(id, request) {
                node.handle(router.refresh_stats(prefix, server), now);
            }
            node.handle(Input::Request { client: id, request: take(request) }, now);
            router.route(node, server, Body::of_slice(&[]));
            return Ok(None);
        };
        if !server.clients.get(id).is_some_and(|client| client.connection.claim()) {
            return Ok(None);
        }
        self.recipients.clear();
        node.recipients(id, request, &mut self.recipients);
        let local = node.placement() == Placement::Caller;
        let own = self.recipients.contains(&id);
        let fragment = match *request {
            // The node refuses a sender that is in no group.
            Request::CpgPartialMcast { part, total, .. } => {
                node.sending_process(id).map(|pid| Fragment { from: (node.id(), pid), part, total, payload })
            }
            _ => None,
        };
        begin(id, server, local && own)?;
        if let Some(Err(status)) = fragment.map(|fragment| server.admit_fragment(id, fragment)) {
            server.reply(id, &Reply::from(Err(status)));
            return Ok(None);
        }
        if let Some(client) = server.clients.get(id).filter(|_| own) {
            match fragment {
                None => client.lag.sent(node.id(), payload.len()),
                Some(Fragment { part: Part::Last, total, .. }) => client.lag.sent(node.id(), total),
                Some(_) => {}
            }
        }
        let mut body = buffer.body(*at, payload.len());
        if local && fragment.is_none() {
            body = stable(body, self.recipients.len() - usize::from(own), &mut self.message);
        }
        multicast(id, take(request), body, node, now);
        router.route(node, server, body);
        Ok(None)
    }
}

/// Whether a call waits behind a client's messages. A client that has hung up or is being closed is in a hurry too.
fn in_call(id: ClientId, server: &mut Server) -> bool {
    server.clients.with(id, |client| Ok(client.connection.level()?.in_call)) != Some(false)
}

/// Bytes that are the same for all `others`, the recipients besides the sender.
#[inline]
fn stable<'a>(body: Body<'a>, others: usize, copy: &'a mut Vec<u8>) -> Body<'a> {
    if others <= 1 {
        return body;
    }
    copy.clear();
    body.append_to(copy);
    Body::of_slice(copy)
}

/// Moves a request out of its [`Incoming`], which is not used afterwards.
#[inline]
fn take(request: &mut Request) -> Request {
    std::mem::replace(request, Request::CpgLocalGet)
}

#[inline]
fn begin(id: ClientId, server: &mut Server, loopback: bool) -> Result<(), Fault> {
    server.clients.get(id).map_or(Ok(()), |client| client.connection.begin(loopback))
}

/// Gives a message to the node, and copies it there if the node builds frames.
#[inline]
fn multicast(client: ClientId, request: Request, mut body: Body<'_>, node: &mut Node, now: CoreInstant) {
    match (node.placement(), request) {
        (Placement::Caller, request) => node.handle(Input::Request { client, request }, now),
        (Placement::Frame, Request::CpgMcast { guarantee, payload }) => {
            let mut fill = |into: &mut [u8]| body.split_to(into.len() as u32).copy_to(into);
            node.mcast_filled(client, guarantee, payload.len(), &mut fill, now);
        }
        (Placement::Frame, request) => {
            let (payload, memory) = node.reserve(body.len());
            body.copy_to(memory);
            node.handle(Input::Request { client, request: request.with_payload(payload) }, now);
        }
    }
}
