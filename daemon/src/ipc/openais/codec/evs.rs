//! Requests, replies and events of evs in the wire formats of openais and corosync 1.

use std::collections::BTreeMap;
use std::net::IpAddr;

use evensong_proto::ids::{EvsGroup, NodeId, NODES_MAX};
use evensong_proto::{Guarantee, Request, Status, TotemConfchg};

use super::{expect_capacity, expect_size, payload, word};
use super::{Call, Headers, Library, Malformed, Overflow, Shape, EVENT_MAX};

const JOIN: u32 = 0;
const LEAVE: u32 = 1;
const MCAST_JOINED: u32 = 2;
const MCAST_GROUPS: u32 = 3;
const MEMBERSHIP: u32 = 4;
/// A reply's id is that of its request plus this.
const REPLY: u32 = 2;
const DELIVER: u32 = 0;
const CONFCHG: u32 = 1;
const GROUP_SIZE: usize = 32;
/// Capacity of node lists in the openais of 2005.
const ADDRESS_LIST: usize = 16;
/// Capacity of node lists since openais 0.76. Release 0.80.1 enlarged them.
const SHORT_LIST: usize = 32;

/// The evs format of one client.
///
/// The socket-based libraries with wide headers have node lists of either 32 entries (the short form) or 384 (the long
/// form), and send identical requests. Until the form is known, a frame has the long form and, if its lists are short
/// enough, also serves as the short form: the fields whose offsets differ are repeated at the short form's offsets,
/// which lie in the unused tail of the first long list.
#[derive(Clone, Debug)]
pub struct Evs {
    headers: Headers,
    /// Capacity of the client's lists, if known.
    capacity: Option<usize>,
    /// Size of counts and lengths, which are `size_t` in corosync 1.
    stride: usize,
    event_max: usize,
    addresses: BTreeMap<NodeId, IpAddr>,
}

impl Evs {
    pub fn new(headers: Headers) -> Evs {
        let capacity = match headers {
            Headers::Packed => Some(ADDRESS_LIST),
            Headers::Padded => Some(SHORT_LIST),
            Headers::Wide => None,
        };
        Evs { headers, capacity, stride: 4, event_max: EVENT_MAX, addresses: BTreeMap::new() }
    }

    pub fn shared_memory(library: Library) -> Evs {
        let stride = if matches!(library, Library::Corosync { wide: true, .. }) { 8 } else { 4 };
        Evs { capacity: Some(NODES_MAX), stride, event_max: library.event_max(), ..Evs::new(Headers::Wide) }
    }

    /// Sets the nodes' addresses, by which the openais of 2005 identifies nodes.
    pub fn set_addresses(&mut self, addresses: &[(NodeId, IpAddr)]) {
        // Old addresses are kept, because a node that was removed from the configuration may still have to be reported
        // as having left. They are dropped only when the table grows too large.
        if self.addresses.len() > 2 * NODES_MAX {
            self.addresses.clear();
        }
        self.addresses.extend(addresses.iter().copied());
    }

    /// The size of the short form of a reply, if the client may read either form.
    pub fn short_form(&self, reply: Shape) -> Option<usize> {
        (reply.id == MEMBERSHIP + REPLY && self.capacity.is_none()).then(|| self.membership_shape(SHORT_LIST).size)
    }

    /// Records which form the client reads.
    pub fn set_short_form(&mut self, short: bool) {
        self.capacity = Some(if short { SHORT_LIST } else { NODES_MAX });
    }

    /// Decodes a complete request.
    pub fn decode(&self, frame: &[u8]) -> Result<Call, Malformed> {
        let (id, base) = (word(frame, self.headers.stride())?, self.headers.response());
        let field = |index: usize| word(frame, base + self.stride * index);
        let (fields, count, len) = match id {
            JOIN | LEAVE => (1, field(0)?, 0),
            MCAST_JOINED => (2, 0, field(1)?),
            MCAST_GROUPS => (3, field(2)?, field(1)?),
            MEMBERSHIP => {
                expect_size(frame, self.headers.request(), 0)?;
                let reply = self.membership_shape(self.capacity());
                return Ok(Call { request: Ok(Request::EvsMembership), message: 0, reply });
            }
            _ => return Err(Malformed::UnknownId(id)),
        };
        let fixed = self.headers.pad(base + self.stride * fields);
        expect_size(frame, fixed, u64::from(count) * GROUP_SIZE as u64 + u64::from(len))?;
        let groups = frame[fixed..].as_chunks().0.iter().take(count as usize).copied().map(EvsGroup).collect();
        let (guarantee, payload) = (Guarantee::from_c(field(0)?), payload(len, self.message_max()));
        let request = match id {
            JOIN => Ok(Request::EvsJoin { groups }),
            LEAVE => Ok(Request::EvsLeave { groups }),
            MCAST_JOINED => payload.map(|payload| Request::EvsMcastJoined { guarantee, payload }),
            _ => payload.map(|payload| Request::EvsMcastGroups { guarantee, groups, payload }),
        };
        Ok(Call { request, message: len as usize, reply: Shape { id: id + REPLY, size: base } })
    }

    /// Appends the reply to `evs_membership_get`.
    pub fn membership(&self, out: &mut Vec<u8>, local: NodeId, members: &[NodeId]) -> Result<(), Overflow> {
        expect_capacity(&[members.len()], self.capacity())?;
        let base = self.headers.response();
        let mut frame = self.headers.frame(out, self.membership_shape(self.capacity()), Status::Ok.code());
        frame.words(base, 4, [local].iter().chain(members).map(|node| self.name(*node)));
        for capacity in self.forms(&[members.len()]) {
            frame.word(base + self.stride + 4 * capacity, members.len() as u32);
        }
        Ok(())
    }

    /// Appends the part of a delivery that precedes its message of `len` bytes.
    pub fn deliver(&self, out: &mut Vec<u8>, sender: NodeId, len: usize) -> Result<(), Overflow> {
        let mut frame = self.headers.delivery(out, self.delivery_shape(), len, self.message_max())?;
        frame.words(self.headers.response(), self.stride, [self.name(sender), len as u32]);
        Ok(())
    }

    /// Appends a configuration change.
    pub fn confchg(&self, out: &mut Vec<u8>, change: &TotemConfchg) -> Result<(), Overflow> {
        let lists = [&change.members, &change.left, &change.joined];
        let lengths = lists.map(Vec::len);
        expect_capacity(&lengths, self.capacity())?;
        let base = self.headers.response();
        let list_at = |index: usize, capacity: usize| base + 3 * self.stride + index * 4 * capacity;
        let shape = Shape { id: CONFCHG, size: self.headers.pad(list_at(3, self.capacity())) };
        let mut frame = self.headers.frame(out, shape, Status::Ok.code());
        frame.words(base, self.stride, lengths.map(|len| len as u32));
        for capacity in self.forms(&lengths) {
            for (index, list) in lists.iter().enumerate() {
                frame.words(list_at(index, capacity), 4, list.iter().map(|node| self.name(*node)));
            }
        }
        Ok(())
    }

    fn capacity(&self) -> usize {
        self.capacity.unwrap_or(NODES_MAX)
    }

    /// The list capacity of each form in which to write lists of these lengths. Both forms are written while the form
    /// of the client is unknown, if the lists fit the short one.
    fn forms(&self, lengths: &[usize]) -> impl Iterator<Item = usize> {
        let both = self.capacity.is_none() && expect_capacity(lengths, SHORT_LIST).is_ok();
        both.then_some(SHORT_LIST).into_iter().chain([self.capacity()])
    }

    fn membership_shape(&self, capacity: usize) -> Shape {
        Shape { id: MEMBERSHIP + REPLY, size: self.headers.response() + 2 * self.stride + 4 * capacity }
    }

    fn message_max(&self) -> usize {
        self.event_max - self.delivery_shape().size
    }

    fn delivery_shape(&self) -> Shape {
        Shape { id: DELIVER, size: self.headers.response() + 2 * self.stride }
    }

    /// The value by which the client identifies a node: its id, or its IPv4 address for the openais of 2005. If the
    /// node has no IPv4 address, its id takes the address's place, as in `libevs.so.1`.
    fn name(&self, node: NodeId) -> u32 {
        if self.headers != Headers::Packed {
            return node.0;
        }
        match self.addresses.get(&node) {
            Some(IpAddr::V4(address)) => address.to_bits().to_be(),
            _ => node.0.to_be(),
        }
    }
}
