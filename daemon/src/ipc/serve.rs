//! Taking a client's requests and feeding them to the node.
//!
//! A turn takes a bounded number of requests and bytes from one client, so that one flood does
//! not starve the others. The bytes of a message stay in the sender's request ring and are
//! copied once, into the member's event ring, or into frames. With several members they are copied aside
//! first: the sender could change them between two copies, and members must see the same.

use std::time::Instant;

use evensong_core::input::{Input, Placement};
use evensong_core::node::Node;
use evensong_core::time::Instant as CoreInstant;
use evensong_proto::ids::ClientId;
use evensong_proto::{event, request, Part, Payload, RecordHeader, Reply, Request, Status, LOAN_LEAST, RECORD_HEADER};
use evensong_shm::{Body, Corrupt, Memory};

use super::clients::{Clients, Fault, Lent};
use super::link::Incoming;
use super::pace::Verdict;
use crate::effects::Effects;

/// Most requests of one client in one turn.
const TURN_REQUESTS: u32 = 128;
/// Most bytes of one client in one turn; the request that passes it is the last.
const TURN_BYTES: u32 = 128 * 1024;
/// How often a turn that took something looks for more before it ends (some 200 ns), where the client
/// dispatches without being told: it gets its events several at a time, which costs both sides less.
const LINGER: u32 = 8;
/// A turn that leaves requests behind has taken at least this many bytes of the ring.
pub const TURN_LEAST: u32 = TURN_REQUESTS * RECORD_HEADER;

/// How a turn for one client ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Served {
    /// There was nothing.
    Nothing,
    /// Requests were taken.
    Some,
    /// The next request waits for a member that lags; `taken` says whether others went before.
    Held {
        /// Whether requests were taken first.
        taken: bool,
    },
    /// The next request waits until the ring has room; `taken` as above.
    Full {
        /// Whether requests were taken first.
        taken: bool,
    },
}

/// Whether a request was taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Taken {
    Yes,
    /// Not yet: a member lags.
    Held,
    /// Not yet: the ring has no room.
    Full,
}

/// Space that is used again and again.
#[derive(Debug, Default)]
pub struct Scratch {
    arguments: Vec<u8>,
    message: Vec<u8>,
    recipients: Vec<ClientId>,
    /// What is not for clients.
    pub effects: Effects,
}

/// Both clocks at the start of a turn.
#[derive(Clone, Copy, Debug)]
pub struct Now {
    /// The system's.
    pub system: Instant,
    /// The core's.
    pub core: CoreInstant,
}

/// Serves one client for one turn.
pub fn serve(id: ClientId, clients: &mut Clients, node: &mut Node, scratch: &mut Scratch, now: Now) -> Served {
    let Some(client) = clients.get(id) else { return Served::Nothing };
    let memory = client.link.memory();
    let (mut requests, mut bytes, mut looks) = (0, 0, 0);
    let mut last = Taken::Yes;
    while requests < TURN_REQUESTS && bytes < TURN_BYTES {
        let Some(client) = clients.get(id) else { break };
        let incoming = match client.link.next() {
            Ok(Some(incoming)) => incoming,
            Ok(None) if requests > 0 && looks < LINGER && client.link.looks_itself() => {
                looks += 1;
                std::hint::spin_loop();
                continue;
            }
            Ok(None) => break,
            Err(Corrupt) => {
                clients.close_corrupt(id);
                break;
            }
        };
        looks = 0;
        match take(id, &incoming, &memory, clients, node, scratch, now) {
            Ok(Taken::Yes) => {}
            Ok(wait) => {
                last = wait;
                break;
            }
            Err(bad) => {
                clients.close(id, Fault::Bad, format!("it sent a {bad}"));
                break;
            }
        }
        requests += 1;
        bytes += incoming.header.len;
        if let Some(client) = clients.get(id) {
            client.link.took(&incoming);
            client.work.requests += 1;
        }
    }
    clients.counters.requests += u64::from(requests);
    finish(id, clients, requests > 0, last)
}

fn finish(id: ClientId, clients: &mut Clients, taken: bool, last: Taken) -> Served {
    let held = last == Taken::Held;
    let (share, around) = (clients.share, clients.around);
    if let Some(client) = clients.get(id) {
        client.link.set_share(share, around);
        if taken {
            client.link.give_back();
        }
        if client.held != held {
            client.held = held;
            client.work.held += u64::from(held);
            client.link.set_flow(held);
        }
        client.full = last == Taken::Full;
    }
    match (last, taken) {
        (Taken::Held, taken) => Served::Held { taken },
        (Taken::Full, taken) => Served::Full { taken },
        (Taken::Yes, true) => Served::Some,
        (Taken::Yes, false) => Served::Nothing,
    }
}

/// Feeds one request to the node, or leaves it for later.
fn take(
    id: ClientId,
    incoming: &Incoming,
    memory: &Memory,
    clients: &mut Clients,
    node: &mut Node,
    scratch: &mut Scratch,
    now: Now,
) -> Result<Taken, request::BadRequest> {
    let header = incoming.header;
    let Some(client) = clients.get(id) else { return Ok(Taken::Yes) };
    if request::service(header.kind) != Some(client.service) {
        return Err(request::BadRequest::Kind(header.kind));
    }
    if request::goes_to_the_ring(header.kind) && !node.has_room() {
        return Ok(Taken::Full);
    }
    let start = request::payload_offset(&header)?;
    let lent = request::lent(&header)?;
    let (arguments, message) = match (start, lent) {
        (_, Some((_, len))) => (0, len),
        (Some(start), None) => (start, header.len - start),
        (None, None) => (header.len, 0),
    };
    if arguments > 0 {
        client.link.arguments(incoming, arguments, &mut scratch.arguments);
    } else {
        scratch.arguments.clear();
    }
    let area = client.link.request_area();
    let payload = Payload::Caller { key: 0, len: message };
    let mut asked = request::decode(&header, &scratch.arguments, payload)?;
    let mut body = match lent {
        Some((at, len)) => lent_body(memory, at, len)?,
        None => Body::of_area(memory, area, incoming.at + arguments, message),
    };
    let mut alone = false;
    if start.is_some() {
        scratch.recipients.clear();
        node.recipients(id, &asked, &mut scratch.recipients);
        // Nobody else here gets a copy: it can have its message back where it lies.
        alone = node.placement() == Placement::Caller && scratch.recipients == [id];
        let room = if alone && lent.is_some() { 0 } else { message } + event::PARTIAL_PREFIX as u32;
        let piece = match asked {
            Request::CpgPartialMcast { part, total, .. } => Some((part, total, message)),
            _ => None,
        };
        // Whoever began a large message can end it.
        let begins = piece.is_none_or(|(part, ..)| part == Part::First);
        let goes_on = |to: &ClientId| piece.is_some() && clients.keeps_up(*to, now.system);
        let begins = begins && !scratch.recipients.iter().all(goes_on);
        if begins && !have_room(id, &scratch.recipients, clients, room, now.system) {
            return Ok(Taken::Held);
        }
        if let Some(status) = piece.and_then(|piece| refusal(id, piece, clients, node)) {
            return refuse(id, header, clients, status, now.system);
        }
        if node.placement() == Placement::Frame {
            if !matches!(asked, Request::CpgMcast { .. }) {
                asked = reframe(asked, body, node);
            }
        } else if scratch.recipients.len() > 1 && piece.is_none() {
            scratch.message.clear();
            body.append_to(&mut scratch.message);
            body = Body::of_slice(&scratch.message);
        }
    }
    if request::is_synchronous(header.kind) {
        let expected = clients.get(id).is_some_and(|client| client.link.expect_reply(header.b));
        if !expected {
            return Err(request::BadRequest::Kind(header.kind));
        }
        if let Some(name) = node.reads_figures(id, &asked) {
            node.handle(Input::Map(clients.figures(name)), now.core);
        }
    }
    clients.lent = lent.filter(|_| alone).map(|(at, _)| Lent { client: id, at });
    feed(id, asked, body, node, now);
    clients.carry_out(node, body, &mut scratch.effects);
    if let Some((at, len)) = lent.filter(|_| !alone || clients.lent.take().is_some()) {
        clients.give_loan_back(id, at, len);
    }
    if message >= LOAN_LEAST && header.kind == request::kind::CPG_MCAST {
        clients.open_loans(id, alone);
    }
    Ok(Taken::Yes)
}

/// Whether all members have room for a message of `len` bytes.
fn have_room(from: ClientId, members: &[ClientId], clients: &mut Clients, len: u32, now: Instant) -> bool {
    // All of them, so that the time of each begins now and not when the one before is gone.
    let judged = |to: &ClientId| clients.judge(*to, from, len, now);
    let waits = members.iter().map(judged).filter(|verdict| *verdict == Verdict::Wait).count();
    if waits > 0 {
        members.iter().filter(|to| **to != from).for_each(|to| clients.watch_the_late(*to, now));
    }
    waits == 0
}

/// What is wrong with a piece of a large message, if it cannot be taken.
fn refusal(id: ClientId, piece: (Part, u32, u32), clients: &mut Clients, node: &Node) -> Option<Status> {
    // Who is in no group is told so by the node.
    let from = (node.id(), node.sending_process(id)?);
    clients.admit(id, from, piece).err()
}

/// Answers a call without asking the node.
fn refuse(
    id: ClientId,
    header: RecordHeader,
    clients: &mut Clients,
    status: Status,
    now: Instant,
) -> Result<Taken, request::BadRequest> {
    let Some(client) = clients.get(id) else { return Ok(Taken::Yes) };
    if !client.link.expect_reply(header.b) {
        return Err(request::BadRequest::Kind(header.kind));
    }
    client.answer(&Reply::from(Err(status)), now);
    Ok(Taken::Yes)
}

/// Where a message that its sender lends lies.
fn lent_body(memory: &Memory, at: u32, len: u32) -> Result<Body<'_>, request::BadRequest> {
    let area = memory.loans();
    let inside = at.checked_add(len).is_some_and(|end| end <= area.size);
    if inside {
        Ok(Body::of_area(memory, area, at, len))
    } else {
        Err(request::outside_the_loans())
    }
}

/// Gives a request to the node. Messages of cpg are copied once where frames are built: into them.
fn feed(id: ClientId, asked: Request, body: Body<'_>, node: &mut Node, now: Now) {
    match asked {
        Request::CpgMcast { guarantee, .. } if node.placement() == Placement::Frame => {
            let mut left = body;
            let mut fill = |into: &mut [u8]| left.split_to(into.len() as u32).copy_to(into);
            node.mcast_filled(id, guarantee, body.len(), &mut fill, now.core);
        }
        asked => node.handle(Input::Request { client: id, request: asked }, now.core),
    }
}

/// Puts the message into memory of the node, from which frames are built.
fn reframe(asked: Request, body: Body<'_>, node: &mut Node) -> Request {
    let (framed, memory) = node.reserve(body.len());
    body.copy_to(memory);
    asked.with_payload(framed)
}
