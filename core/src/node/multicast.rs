//! The path of cpg and evs messages: from a request into the ring, and from the ring to the local recipients.
//!
//! A ring of one normally builds no frames. It assigns sequence numbers to a client's message and delivers it at once,
//! without reading its payload. A *burst* is a series of multicasts that one client submits together.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use evensong_proto::cursor::{DecodeError, Order};
use evensong_proto::ids::{ClientId, NodeId};
use evensong_proto::request::evs_fits;
use evensong_proto::{Guarantee, Payload, ReplyBody, Request, Service, Status};

use super::shared::Shared;
use super::traffic::{route_of, CPG_MCAST};
use crate::flow::Environment;
use crate::frames::{Found, Frames};
use crate::links::Link;
use crate::output::Output;
use crate::service::cpg::wire::{Exec, Piece};
use crate::service::cpg::{self, Cpg};
use crate::service::evs::{self, Evs};
use crate::service::{GroupIndex, Message};
use crate::submit::{Burst, Recipients};
use crate::wire::service::Incoming;

/// Fills a buffer with the next part of a payload.
type Fill<'a> = &'a mut dyn FnMut(&mut [u8]);

/// Stands for a payload that is not known yet.
const NO_PAYLOAD: Payload = Payload::Caller { key: 0, len: 0 };

/// The cpg and evs services, and the payloads that they have delivered.
#[derive(Debug)]
pub struct Multicast {
    pub cpg: Cpg,
    pub evs: Evs,
    pub frames: Frames,
    /// Reused for the headers of each message that goes into frames.
    head: Vec<u8>,
    /// Reused for the recipients of each evs submission.
    evs_recipients: Vec<ClientId>,
}

impl Multicast {
    pub fn new(node: NodeId) -> Multicast {
        Multicast {
            cpg: Cpg::new(node),
            evs: Evs::new(node),
            frames: Frames::default(),
            head: Vec::new(),
            evs_recipients: Vec::new(),
        }
    }

    /// The parts of the node that flow control uses.
    #[inline(always)]
    pub fn environment<'a>(&'a self, shared: &'a mut Shared) -> Environment<'a> {
        let Shared { ring, outputs, now, .. } = shared;
        Environment { cpg: &self.cpg, evs: &self.evs, ring, outputs, now: *now }
    }

    /// Handles the disconnect of a client of any service. If it is in a cpg group, it leaves that group.
    pub fn disconnect(&mut self, client: ClientId, shared: &mut Shared) {
        self.evs.disconnect(client);
        if let Some(message) = self.cpg.disconnect(client) {
            self.send(message, false, &mut |_| {}, shared);
        }
    }

    /// Summarizes the local clients that would receive a request's message now.
    #[inline]
    pub fn recipients(&mut self, client: ClientId, request: &Request, shared: &Shared) -> Recipients {
        if request.payload().is_none() {
            return Recipients::default();
        }
        let (clients, pid) = self.list_recipients(client, request);
        let sender = clients.contains(&client);
        Recipients { sender, others: clients.len() - usize::from(sender), in_place: !shared.ring.builds_frames(), pid }
    }

    /// The local recipients of a message, and its sender's pid if it is a cpg message.
    #[inline]
    fn list_recipients(&mut self, client: ClientId, request: &Request) -> (&[ClientId], Option<u32>) {
        let groups = match request {
            Request::EvsMcastGroups { groups, .. } => &groups[..],
            Request::EvsMcastJoined { .. } => match self.evs.groups(client) {
                Ok(groups) => &groups[..],
                Err(_) => &[],
            },
            _ => {
                let Ok((group, pid)) = self.cpg.sender(client) else { return (&[], None) };
                return (self.cpg.listeners(group), Some(pid));
            }
        };
        self.evs_recipients.clear();
        self.evs.receivers(groups, &mut self.evs_recipients);
        (&self.evs_recipients, None)
    }

    /// Executes a cpg or evs request.
    #[inline(always)]
    pub fn execute(&mut self, client: ClientId, request: Request, fill: Fill<'_>, links: &[Link], shared: &mut Shared) {
        let (message, guarantee) = match request {
            Request::CpgMcast { guarantee, payload } => {
                // Most traffic takes this arm. With its own inlined `send`, it tests the kind of message only once.
                match self.cpg_message(client, payload) {
                    Some(message) => self.send(message, guarantee == Guarantee::Safe, fill, shared),
                    None => shared.counters.not_sent += 1,
                }
                return;
            }
            Request::EvsMcastJoined { guarantee, payload } => (self.evs_message(client, payload), guarantee),
            Request::EvsMcastGroups { guarantee, groups, payload } => {
                if self.evs.groups(client).is_err() {
                    shared.counters.not_sent += 1;
                    return;
                }
                (Some(Message::EvsMcast { groups: Arc::from(groups), payload }), guarantee)
            }
            call => {
                self.answer(client, call, fill, links, shared);
                return;
            }
        };
        match message {
            Some(message) => self.send(message, guarantee == Guarantee::Safe, fill, shared),
            None => shared.counters.not_sent += 1,
        }
    }

    /// A message to the cpg group of `client`, or `None` if the client is in no group.
    #[inline(always)]
    fn cpg_message(&self, client: ClientId, payload: Payload) -> Option<Message> {
        let (group, pid) = self.cpg.sender(client).ok()?;
        Some(Message::CpgMcast { group, pid, payload })
    }

    /// A message to the evs groups that `client` has joined. Returns `None` if the client is unknown, or if the message
    /// and its groups exceed the size limit.
    #[inline(always)]
    fn evs_message(&self, client: ClientId, payload: Payload) -> Option<Message> {
        let groups = self.evs.groups(client).ok()?;
        if !evs_fits(groups.len(), payload.len() as usize) {
            return None;
        }
        Some(Message::EvsMcast { groups: Arc::clone(groups), payload })
    }

    /// Executes a request that gets a reply. The reply precedes the message that the request sends.
    fn answer(&mut self, client: ClientId, request: Request, fill: Fill<'_>, links: &[Link], shared: &mut Shared) {
        if !cpg::requests::sends(&request) {
            let answer = match request.service() {
                Service::Evs => self.evs.answer(client, request, links),
                _ => cpg::requests::answer(&mut self.cpg, client, request),
            };
            shared.reply(client, answer);
            return;
        }
        if !shared.ring.is_started() {
            shared.reply(client, Err(Status::TryAgain));
            return;
        }
        match cpg::requests::message(&mut self.cpg, client, request) {
            Ok((message, safe)) => {
                shared.reply(client, Ok(ReplyBody::None));
                self.send(message, safe, fill, shared);
            }
            Err(status) => shared.reply(client, Err(status)),
        }
    }

    /// Assigns sequence numbers to a burst and delivers it as a unit, on a node that builds no frames. Returns false
    /// and does nothing if earlier messages are queued, or if any message of the burst would be dropped.
    #[inline]
    pub fn deliver_burst(&mut self, client: ClientId, burst: Burst<'_>, shared: &mut Shared) -> bool {
        let Some(empty) = self.empty_message_of(client, &burst) else { return false };
        let headers = empty.wire_len();
        // The burst is never numbered in part: `number_next` fails only if other messages are queued, and it queues
        // none itself, so it can fail only for the first message.
        for &len in burst.lens {
            let is_numbered = shared.ring.number_next(headers + u64::from(len));
            if !is_numbered {
                return false;
            }
        }
        shared.traffic.looped_back(route_of(&empty), burst.lens.len() as u64);
        let (clients, pid) = self.list_recipients(client, &burst.request(0));
        for &to in clients {
            shared.outputs.push_back(Output::BurstDeliver { to, node: shared.config.node, pid, own: to == client });
        }
        true
    }

    /// A message with the headers of those in `burst`, and no payload. Returns `None` if any of them would be dropped.
    #[inline(always)]
    fn empty_message_of(&self, client: ClientId, burst: &Burst<'_>) -> Option<Message> {
        if burst.evs {
            let groups = self.evs.groups(client).ok()?;
            let all_fit = burst.lens.iter().all(|len| evs_fits(groups.len(), *len as usize));
            if !all_fit {
                return None;
            }
            return Some(Message::EvsMcast { groups: Arc::clone(groups), payload: NO_PAYLOAD });
        }
        let (group, pid) = self.cpg.sender(client).ok()?;
        if !self.cpg.has_local_member(group) {
            return None;
        }
        Some(Message::CpgMcast { group, pid, payload: NO_PAYLOAD })
    }

    /// Sends one message of a burst in frames, even on a node that otherwise builds none.
    #[inline]
    pub fn frame_part_of(
        &mut self,
        burst: &Burst<'_>,
        client: ClientId,
        len: u32,
        fill: Fill<'_>,
        shared: &mut Shared,
    ) {
        let payload = Payload::Caller { key: 0, len };
        let message = if burst.evs { self.evs_message(client, payload) } else { self.cpg_message(client, payload) };
        match message {
            Some(message) => self.send_in_frames(&message, burst.guarantee == Guarantee::Safe, fill, shared),
            None => shared.counters.not_sent += 1,
        }
    }

    #[inline(always)]
    fn send(&mut self, message: Message, safe: bool, fill: Fill<'_>, shared: &mut Shared) {
        if shared.ring.builds_frames() {
            self.send_in_frames(&message, safe, fill, shared);
            return;
        }
        let len = message.wire_len();
        let route = route_of(&message);
        // Only a multicast may skip the ring's queue.
        let is_numbered = if message.payload().is_some() { shared.ring.number_next(len) } else { false };
        if is_numbered {
            shared.traffic.looped_back(route, 1);
            self.deliver(shared.config.node, message, shared);
        } else {
            shared.traffic.sent(route);
            shared.ring.mcast_local(message, len, safe);
        }
    }

    /// Encodes a message into the ring's queue. It is dropped if the ring has not started or has stopped.
    #[inline(always)]
    fn send_in_frames(&mut self, message: &Message, safe: bool, fill: Fill<'_>, shared: &mut Shared) {
        if !shared.ring.is_started() {
            shared.counters.not_sent += 1;
            return;
        }
        let me = shared.config.node;
        let len = message.payload().map_or(0, Payload::len);
        let head = &mut self.head;
        head.clear();
        match *message {
            Message::CpgMcast { group, pid, .. } if shared.negotiation.features().compact_cpg => {
                cpg::compact::encode(self.cpg.name(group), pid, head);
            }
            Message::CpgMcast { group, pid, .. } => cpg::wire::encode_mcast(me, self.cpg.name(group), pid, len, head),
            Message::CpgPartial { group, pid, part, total, .. } => {
                cpg::wire::encode_partial(me, self.cpg.name(group), Piece { pid, part, total, len }, head);
            }
            Message::CpgJoin(ref membership) => cpg::wire::encode_membership(membership, false, head),
            Message::CpgLeave(ref membership) => cpg::wire::encode_membership(membership, true, head),
            Message::EvsMcast { ref groups, .. } => evs::wire::encode(groups, len, head),
            Message::Control(_) => unreachable!("control services send their own messages"),
        }
        shared.traffic.sent(route_of(message));
        shared.ring.mcast_filled(head, len as usize, fill, safe, shared.now, &mut shared.outputs);
        if message.payload().is_some() {
            shared.ring.await_confirmation();
        }
    }

    /// Delivers a message that the ring has ordered.
    #[inline(always)]
    pub fn deliver(&mut self, origin: NodeId, message: Message, shared: &mut Shared) {
        let outputs = &mut shared.outputs;
        match message {
            Message::CpgMcast { group, pid, payload } => self.cpg.on_mcast(origin, group, pid, payload, outputs),
            Message::CpgPartial { group, pid, part, total, payload } => {
                self.cpg.on_partial(origin, group, pid, cpg::Piece { part, total, payload }, outputs);
            }
            Message::CpgJoin(membership) => self.cpg.on_join(origin, &membership, outputs),
            Message::CpgLeave(membership) => self.cpg.on_leave(origin, &membership, outputs),
            Message::EvsMcast { groups, payload } => self.evs.on_mcast(origin, &groups, payload, outputs),
            Message::Control(_) => unreachable!("control services receive their own messages"),
        }
    }

    /// Delivers `message` if it is a cpg multicast that its client sent in one piece; it may still span several frames.
    /// For any other message, returns its bytes for the caller to route.
    #[inline]
    pub fn deliver_cpg(
        &mut self,
        origin: NodeId,
        order: Order,
        message: Payload,
        shared: &mut Shared,
    ) -> Option<Bytes> {
        let mut space = [0; cpg::wire::MCAST_HEAD];
        let head = self.frames.head(message, &mut space);
        let len = message.len() as usize;
        let decoded = match cpg::compact::decode(head) {
            Some((name, pid, start)) => Some((name, pid, start..len)),
            None => cpg::wire::decode_mcast_head(head, len, order),
        };
        let Some((name, pid, data)) = decoded else {
            return Some(self.frames.join(message));
        };
        shared.traffic.received(CPG_MCAST);
        if let Some(group) = self.cpg.find(name) {
            let payload = self.frames.narrow(message, data);
            self.cpg.on_mcast(origin, group, pid, payload, &mut shared.outputs);
            self.deliver_following(origin, group, shared);
        }
        None
    }

    /// Fast path: delivers the following messages of the frame as long as they have the compact cpg header and the same
    /// group, without looking the group up for each.
    #[inline(never)]
    fn deliver_following(&mut self, origin: NodeId, group: GroupIndex, shared: &mut Shared) {
        let Multicast { cpg, frames, .. } = self;
        let Shared { ring, traffic, outputs, budget, .. } = shared;
        ring.take_whole_messages(|memory, range| {
            if budget.is_spent(outputs.len()) {
                return false;
            }
            let Some((name, pid, start)) = cpg::compact::decode(&memory[range.clone()]) else { return false };
            if name != cpg.name(group).bytes() {
                return false;
            }
            traffic.received(CPG_MCAST);
            let payload = frames.hold(Found::Inside(memory, range.start + start..range.end));
            cpg.on_mcast(origin, group, pid, payload, outputs);
            true
        });
    }

    /// Decodes a cpg or evs message that `deliver_cpg` has not delivered, and whose bytes are the payload `held`.
    /// Returns `Ok(None)` if there is nothing to deliver, as for a multicast to a cpg group that this node does not
    /// know.
    pub fn decode(
        &mut self,
        incoming: &Incoming<'_>,
        order: Order,
        held: Payload,
    ) -> Result<Option<Message>, DecodeError> {
        let Incoming { service, function, bytes, offset, .. } = *incoming;
        let mut payload = |data: Range<usize>| self.frames.narrow(held, offset + data.start..offset + data.end);
        if service == evs::wire::SERVICE {
            let Some((groups, data)) = evs::wire::decode(function, bytes, order)? else { return Ok(None) };
            return Ok(Some(Message::EvsMcast { groups: groups.into(), payload: payload(data) }));
        }
        let message = match cpg::wire::decode(function, bytes, order)? {
            Some(Exec::Join(membership)) => Message::CpgJoin(Box::new(membership)),
            Some(Exec::Leave(membership)) => Message::CpgLeave(Box::new(membership)),
            Some(Exec::Mcast { group, pid, data }) => {
                let Some(group) = self.cpg.find(group.bytes()) else { return Ok(None) };
                Message::CpgMcast { group, pid, payload: payload(data) }
            }
            Some(Exec::Partial { group, pid, part, total, data }) => {
                let Some(group) = self.cpg.find(group.bytes()) else { return Ok(None) };
                Message::CpgPartial { group, pid, part, total, payload: payload(data) }
            }
            Some(Exec::Joinlist(_) | Exec::Downlist(_)) | None => return Ok(None),
        };
        Ok(Some(message))
    }
}
