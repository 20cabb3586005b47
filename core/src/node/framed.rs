//! Messages as bytes: into frames on the way out, out of them on the way in.

use std::ops::Range;
use std::sync::Arc;

use evensong_proto::cursor::{DecodeError, Order};
use evensong_proto::ids::{ClientId, NodeId};
use evensong_proto::Payload;

use super::traffic::CPG_MCAST;
use super::Node;
use crate::flow::wire::{self as flow, FlowMessage};
use crate::frames::Found;
use crate::ring::Delivery;
use crate::service::cpg::wire::{Exec as CpgExec, Piece};
use crate::service::registry::route;
use crate::service::{capability, cpg, evs, GroupIndex, Message};
use crate::wire::service::{self as wire, Incoming};
use crate::wire::sync::SyncMessage;

/// Stands in a decoded message until its data are held.
const NOT_YET: Payload = Payload::Frame { key: u64::MAX, len: 0 };

impl Node {
    /// Whether the bytes of a message are where they have to be.
    pub(super) fn can_take(&self, payload: Payload) -> bool {
        !self.ring.builds_frames() || self.data(payload).is_some()
    }

    fn data(&self, payload: Payload) -> Option<&[u8]> {
        self.frames.bytes(payload).or(payload.is_empty().then_some(&[]))
    }

    /// Puts a message into frames. One whose bytes are not in our memory, or that comes while
    /// there is no ring, is dropped.
    pub(super) fn send_framed(&mut self, message: &Message, safe: bool) {
        let me = self.config.node;
        let mut head = std::mem::take(&mut self.head);
        head.clear();
        match message {
            Message::CpgMcast { group, pid, payload } => {
                self.encode_mcast(*group, *pid, payload.len(), &mut head);
            }
            Message::CpgPartial { group, pid, part, total, payload } => {
                let piece = Piece { pid: *pid, part: *part, total: *total, len: payload.len() };
                cpg::wire::encode_partial(me, self.cpg.name(*group), piece, &mut head);
            }
            Message::CpgJoin(membership) => cpg::wire::encode_membership(membership, false, &mut head),
            Message::CpgLeave(membership) => cpg::wire::encode_membership(membership, true, &mut head),
            Message::EvsMcast { groups, payload } => evs::wire::encode(groups, payload.len(), &mut head),
            Message::Control(message) => head.extend_from_slice(&message.bytes),
        }
        // `Node::data` would borrow all of the node.
        let data = match message.payload() {
            Some(payload) if !payload.is_empty() => self.frames.bytes(payload),
            _ => Some(&[][..]),
        };
        match data {
            Some(data) if self.ring.is_started() => {
                self.ring.mcast(&[&head, data], safe, self.now, &mut self.outputs);
            }
            _ => self.counters.not_sent += 1,
        }
        self.head = head;
    }

    /// Puts a cpg message into frames, of which the caller has the bytes.
    pub(super) fn send_filled(&mut self, client: ClientId, safe: bool, len: u32, fill: &mut dyn FnMut(&mut [u8])) {
        let sender = self.cpg.sender(client);
        let Some((group, pid)) = sender.ok().filter(|_| self.ring.is_started()) else {
            self.counters.not_sent += 1;
            return;
        };
        let mut head = std::mem::take(&mut self.head);
        head.clear();
        self.encode_mcast(group, pid, len, &mut head);
        self.traffic.sent(CPG_MCAST);
        self.ring.mcast_filled(&head, len as usize, fill, safe, self.now, &mut self.outputs);
        self.head = head;
    }

    #[inline]
    fn encode_mcast(&self, group: GroupIndex, pid: u32, len: u32, head: &mut Vec<u8>) {
        if self.negotiation.features().compact_cpg {
            cpg::compact::encode(self.cpg.name(group), pid, head);
        } else {
            cpg::wire::encode_mcast(self.config.node, self.cpg.name(group), pid, len, head);
        }
    }

    /// Decodes a message out of frames and delivers it. Messages for services or groups that
    /// nobody here knows are passed over.
    #[inline]
    pub(super) fn deliver_framed(&mut self, delivery: &Delivery) -> Result<(), DecodeError> {
        let Delivery { origin, order, .. } = *delivery;
        let Some(found) = self.ring.found(delivery) else { return Ok(()) };
        let all = self.frames.hold(found);
        self.flow.on_message(|| self.negotiation.supports(origin, capability::BACKPRESSURE));
        // Ordinary cpg messages need not be contiguous.
        let mut space = [0; cpg::wire::MCAST_HEAD];
        let (head, len) = (self.frames.head(all, &mut space), all.len() as usize);
        let compact = cpg::compact::decode(head).map(|(name, pid, start)| (name, pid, start..len));
        let Some((name, pid, data)) = compact.or_else(|| cpg::wire::decode_mcast_head(head, len, order)) else {
            return self.deliver_other(origin, order, all);
        };
        self.traffic.received(CPG_MCAST);
        if let Some(group) = self.cpg.find(name) {
            let payload = self.frames.narrow(all, data);
            self.deliver(origin, Message::CpgMcast { group, pid, payload });
            self.deliver_following(origin, group);
        }
        Ok(())
    }

    /// Delivers the compact messages to the same group that follow in the frame, without a lookup for each.
    #[inline(never)]
    fn deliver_following(&mut self, origin: NodeId, group: GroupIndex) {
        let Node { ring, cpg, frames, traffic, outputs, .. } = self;
        ring.take_whole_messages(|memory, range| {
            let decoded = cpg::compact::decode(&memory[range.clone()]);
            let Some((_, pid, start)) = decoded.filter(|(name, ..)| *name == cpg.name(group).bytes()) else {
                return false;
            };
            traffic.received(CPG_MCAST);
            let payload = frames.hold(Found::Inside(memory, range.start + start..range.end));
            cpg.on_mcast(origin, group, pid, payload, outputs);
            true
        });
    }

    fn deliver_other(&mut self, origin: NodeId, order: Order, all: Payload) -> Result<(), DecodeError> {
        let bytes = self.frames.join(all);
        let Some(incoming) = wire::decode(&bytes, order)? else {
            if let Some(message) = SyncMessage::decode(&bytes, order)? {
                self.on_sync_message(origin, &message);
            }
            return Ok(());
        };
        self.traffic.received(route(incoming.service, incoming.function));
        if self.sync.is_running() && self.take_change(origin, &incoming, order)? {
            return Ok(());
        }
        let Incoming { service, function, bytes, .. } = incoming;
        let decoded = match (service, function) {
            (cpg::wire::SERVICE, _) => {
                cpg::wire::decode(function, bytes, order)?.and_then(|exec| self.cpg_message_of(exec))
            }
            (evs::wire::SERVICE, evs::wire::MCAST) => evs::wire::decode(function, bytes, order)?
                .map(|(groups, data)| (Message::EvsMcast { groups: Arc::from(groups), payload: NOT_YET }, data)),
            (flow::SERVICE, flow::FUNCTION) => {
                if let Some(message) = FlowMessage::decode(bytes, order)? {
                    self.flow(self.now).deliver(origin, &message);
                }
                None
            }
            _ => return self.deliver_control(origin, &incoming),
        };
        let Some((mut message, data)) = decoded else { return Ok(()) };
        if message.payload().is_some() {
            let range = incoming.offset + data.start..incoming.offset + data.end;
            message = message.with_payload(self.frames.narrow(all, range));
        }
        self.deliver(origin, message);
        Ok(())
    }

    fn cpg_message_of(&self, exec: CpgExec) -> Option<(Message, Range<usize>)> {
        Some(match exec {
            CpgExec::Join(membership) => (Message::CpgJoin(Box::new(membership)), 0..0),
            CpgExec::Leave(membership) => (Message::CpgLeave(Box::new(membership)), 0..0),
            CpgExec::Mcast { group, pid, data } => {
                (Message::CpgMcast { group: self.cpg.find(group.bytes())?, pid, payload: NOT_YET }, data)
            }
            CpgExec::Partial { group, pid, part, total, data } => {
                (Message::CpgPartial { group: self.cpg.find(group.bytes())?, pid, part, total, payload: NOT_YET }, data)
            }
            CpgExec::Joinlist(_) | CpgExec::Downlist(_) => return None,
        })
    }
}
