//! The simulated network. Each ordered pair of hosts has its own delay and loss, and can be cut.
//!
//! The network may drop, delay, reorder, duplicate, truncate or extend a frame, or replace it with noise. It flips bits
//! in otherwise valid frames only if a run asks for that, because real datagrams carry a checksum.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use evensong_contract::{Packet, Passage, Wire};
use evensong_core::knet::LINKS_MAX;
use evensong_core::service::capability;
use evensong_core::wire::acknowledgement::is_acknowledgement;
use evensong_core::wire::frame::{FrameHeader, FrameType, MERGE_DETECT};
use evensong_core::wire::join::Join;
use evensong_core::wire::service::{GROUP_HEADER, SERVICE_HEADER};
use evensong_proto::cursor::Order;

use crate::nanos;
use crate::queue::{Event, Queue};
use crate::rng::Rng;
use crate::shaper::HEADERS;

/// The behaviour of the network in one direction between two hosts. It is not a knet link: over knet, it applies to all
/// links of the pair. Probabilities are per million frames.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Link {
    /// Shortest delay in nanoseconds.
    pub delay: u64,
    /// The maximum random addition to the delay.
    pub jitter: u64,
    /// Frames that are lost.
    pub loss: u32,
    /// Frames that are lost in addition, of those longer than [`Link::LONG`].
    pub long_loss: u32,
    /// `(lost, period)`: of every `period` frames, `lost` consecutive ones are dropped.
    pub periodic_loss: Option<(u32, u32)>,
    /// Frames that are delayed by up to `held_up`, so that later ones may overtake them.
    pub reorder: u32,
    /// The maximum extra delay of a reordered frame, in nanoseconds.
    pub held_up: u64,
    /// Frames that arrive twice.
    pub duplicate: u32,
    /// Frames that arrive truncated, extended or as noise.
    pub damage: u32,
    /// Frames that arrive with wrong bits.
    pub flip: u32,
    /// `(length, delay)`: frames longer than `length` bytes get this extra delay. Tests use a delay longer than the run
    /// to model a path that drops large packets.
    pub long_late: Option<(usize, u64)>,
}

impl Link {
    /// In a small ring, only frames with messages have more bytes than this.
    pub const LONG: usize = 1000;
}

#[derive(Clone, Copy, Debug, Default)]
struct Pair {
    link: Link,
    /// Whether this direction is cut, so that nothing passes.
    cut: bool,
    /// The number of frames sent in this direction.
    sent: u32,
    /// For each knet link, the arrival time of the last frame that was not reordered.
    last: [u64; LINKS_MAX],
}

/// Frame statistics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Sent, counted once per receiver.
    pub sent: u64,
    /// Dropped by random, periodic or scripted loss.
    pub lost: u64,
    /// Lost at a cut.
    pub cut: u64,
    /// Delivered twice.
    pub duplicated: u64,
    /// Delivered with changed content.
    pub damaged: u64,
}

/// The network.
#[derive(Debug)]
pub struct Network {
    hosts: usize,
    pairs: Vec<Pair>,
    rng: Rng,
    /// Frame statistics.
    pub counters: Counters,
    /// The frames that each host has sent, counted once per receiver.
    pub sent_by: Vec<u64>,
    /// The acknowledgements of safe frames that were sent, once per receiver. Over knet, they are not recognized.
    pub acknowledgements: u64,
    /// If set, the behaviour of every direction for those acknowledgements.
    pub acknowledgement_link: Option<Link>,
    /// The values of `counters.sent` at which to drop a frame, and the time of the first such drop; see `lose_one`.
    lose: (Range<u64>, Option<u64>),
    /// The network faults of a scenario, and when that scenario began.
    wire: Option<(Wire, u64)>,
}

impl Network {
    /// Creates a network in which all pairs of hosts have the same behaviour.
    pub fn new(hosts: usize, link: Link, rng: Rng) -> Network {
        let pair = Pair { link, ..Pair::default() };
        let (pairs, sent_by) = (vec![pair; hosts * hosts], vec![0; hosts]);
        Network {
            hosts,
            pairs,
            rng,
            counters: Counters::default(),
            sent_by,
            acknowledgements: 0,
            acknowledgement_link: None,
            lose: (0..0, None),
            wire: None,
        }
    }

    /// Adds the network faults of a scenario that begins `now`.
    pub(crate) fn follow(&mut self, wire: Wire, now: u64) {
        self.wire = Some((wire, now));
    }

    /// What the scenario, if any, does to a packet. `None` if the packet is lost.
    fn passage(&mut self, packet: Packet, now: u64) -> Option<Passage> {
        let Some((wire, start)) = &mut self.wire else { return Some(Passage::default()) };
        let now = Duration::from_nanos(now - *start);
        (!wire.loses(packet, now)).then(|| wire.carry(packet, now))?
    }

    /// The direction `from` → `to`.
    pub fn link_mut(&mut self, from: usize, to: usize) -> &mut Link {
        &mut self.pairs[from * self.hosts + to].link
    }

    /// Changes all directions.
    pub fn for_all(&mut self, mut change: impl FnMut(&mut Link)) {
        self.pairs.iter_mut().for_each(|pair| change(&mut pair.link));
    }

    /// Cuts or restores the direction `from` → `to`. A cut from a host to itself drops nothing. But `is_whole` then
    /// returns false, which makes the flow-control checker tolerate stalls.
    pub fn set_cut(&mut self, from: usize, to: usize, cut: bool) {
        self.pairs[from * self.hosts + to].cut = cut;
    }

    /// Whether the direction is cut.
    pub fn is_cut(&self, from: usize, to: usize) -> bool {
        self.pairs[from * self.hosts + to].cut
    }

    /// Removes all cuts.
    pub fn heal(&mut self) {
        self.pairs.iter_mut().for_each(|pair| pair.cut = false);
    }

    /// Whether no direction is cut.
    pub fn is_whole(&self) -> bool {
        self.pairs.iter().all(|pair| !pair.cut)
    }

    /// Whether every frame arrives, once, and in time.
    pub fn is_good(&self) -> bool {
        let good = |link: &Link| *link == Link { delay: link.delay, jitter: link.jitter, ..Link::default() };
        self.acknowledgement_link.iter().all(good) && self.pairs.iter().all(|pair| !pair.cut && good(&pair.link))
    }

    /// The longest one-way delay, including jitter but not faults.
    pub fn max_delay(&self) -> u64 {
        self.pairs.iter().map(|pair| pair.link.delay + pair.link.jitter).max().unwrap_or(0)
    }

    /// Lets `after` more packets pass, and then drops up to `copies` packets that are sent at the same instant. This
    /// loses one token, or one multicast for some or all of its receivers.
    pub fn lose_one(&mut self, after: u64, copies: u64) {
        let first = self.counters.sent + 1 + after;
        self.lose = (first..first + copies, None);
    }

    fn loses(&mut self, now: u64) -> bool {
        let (copies, lost_at) = &mut self.lose;
        copies.contains(&self.counters.sent) && *lost_at.get_or_insert(now) == now
    }

    /// Sends a frame at `now`.
    pub fn send(&mut self, queue: &mut Queue, now: u64, from: usize, to: usize, frame: &Bytes) {
        self.send_on(0, queue, now, from, to, frame);
    }

    /// Like [`Network::send`], on the knet link `number`. Frames on different links may overtake each other.
    pub fn send_on(&mut self, number: usize, queue: &mut Queue, now: u64, from: usize, to: usize, frame: &Bytes) {
        self.counters.sent += 1;
        self.sent_by[from] += 1;
        let loses = self.loses(now);
        let packet =
            Packet { from: from + 1, to: to + 1, link: number as u8, bytes: (frame.len() as u64 + HEADERS) as u32 };
        let Some(passage) = self.passage(packet, now) else {
            self.counters.lost += 1;
            return;
        };
        let pair = &mut self.pairs[from * self.hosts + to];
        if pair.cut {
            self.counters.cut += 1;
            return;
        }
        let mut link = pair.link;
        if is_acknowledgement(frame) {
            self.acknowledgements += 1;
            link = self.acknowledgement_link.unwrap_or(link);
        }
        let rng = &mut self.rng;
        pair.sent = pair.sent.wrapping_add(1);
        if loses || link.periodic_loss.is_some_and(|(lost, period)| pair.sent % period < lost) || rng.chance(link.loss)
        {
            self.counters.lost += 1;
            return;
        }
        if frame.len() > Link::LONG && rng.chance(link.long_loss) {
            self.counters.lost += 1;
            return;
        }
        let mut at = now + nanos(passage.wait) + link.delay;
        if link.jitter > 0 {
            at += rng.below(link.jitter + 1);
        }
        if let Some((_, late)) = link.long_late.filter(|(length, _)| frame.len() > *length) {
            at += late;
        }
        if rng.chance(link.reorder) {
            at += rng.below(link.held_up + 1);
        } else if link.long_late.is_none() {
            at = at.max(pair.last[number]);
            pair.last[number] = at;
        }
        if let Some(delay) = passage.duplicate {
            self.counters.duplicated += 1;
            queue.push(at + nanos(delay), Event::Packet { host: to, frame: frame.clone() });
        }
        at += nanos(passage.delay);
        if rng.chance(link.duplicate) {
            self.counters.duplicated += 1;
            let again = at + rng.below(link.jitter + link.held_up + 1);
            queue.push(again, Event::Packet { host: to, frame: frame.clone() });
        }
        let mut frame = frame.clone();
        if rng.chance(link.damage) {
            self.counters.damaged += 1;
            frame = damaged(&frame, rng);
        }
        if rng.chance(link.flip) && !frame.is_empty() {
            self.counters.damaged += 1;
            frame = flipped(&frame, rng);
        }
        queue.push(at, Event::Packet { host: to, frame });
    }
}

/// Removes evensong's extensions from a frame, so that its sender and receiver treat each other as corosync nodes.
/// Joins and merge-detects lose their appended data, and a capability announcement gets a version that no node
/// understands.
pub fn without_extensions(frame: Bytes) -> Bytes {
    let bare = match FrameHeader::decode(&frame).map(|header| header.kind) {
        Ok(FrameType::Join) => Join::decode(&frame, Order::NATIVE).ok().map(|join| join.size()),
        Ok(FrameType::MergeDetect) => Some(MERGE_DETECT),
        _ => None,
    };
    if let Some(size) = bare {
        return frame.slice(..size.min(frame.len()));
    }
    // Overwrite the announcement's minimum reader version.
    patch_announcement(frame, 4, &u32::MAX.to_ne_bytes())
}

/// Undoes what [`without_extensions`] did to a capability announcement, if `is_evensong` is true for the node that
/// first sent the frame. A real corosync node would retransmit such a frame unchanged, so its simulated stand-in must
/// too.
pub fn with_announcement_restored(frame: Bytes, is_evensong: impl Fn(u32) -> bool) -> Bytes {
    use evensong_core::wire::frame::{MCAST_HEADER, RECOVERY};
    let header = |at: usize| FrameHeader::decode(frame.get(at..)?).ok().filter(|found| found.kind == FrameType::Mcast);
    match header(0).and_then(|outer| header(if outer.encapsulated == RECOVERY { MCAST_HEADER } else { 0 })) {
        Some(first) if is_evensong(first.node.0) => patch_announcement(frame, 4, &1_u32.to_ne_bytes()),
        _ => frame,
    }
}

/// Clears the capability bits in a frame's capability announcement, if it has one.
pub fn without_capabilities(frame: Bytes) -> Bytes {
    patch_announcement(frame, 8, &0u64.to_ne_bytes())
}

/// Overwrites the field at `offset` in the body of a frame's capability announcement, if the frame has one.
fn patch_announcement(frame: Bytes, offset: usize, value: &[u8]) -> Bytes {
    let id = capability::SERVICE << 16 | capability::ANNOUNCE;
    let head = [&GROUP_HEADER[..], &id.to_ne_bytes()].concat();
    // Use the last announcement in the frame. Earlier ones are left over from other rings.
    let Some(at) = frame.windows(head.len()).rposition(|bytes| bytes[0] == head[0] && bytes == head) else {
        return frame;
    };
    let start = at + GROUP_HEADER.len() + SERVICE_HEADER + offset;
    let mut bytes = frame.to_vec();
    if let Some(field) = bytes.get_mut(start..start + value.len()) {
        field.copy_from_slice(value);
    }
    Bytes::from(bytes)
}

/// Truncates or extends a frame, replaces it with noise, or corrupts its header.
fn damaged(frame: &Bytes, rng: &mut Rng) -> Bytes {
    let mut bytes = frame.to_vec();
    match rng.below(6) {
        0 => bytes.truncate(rng.index(bytes.len() + 1)),
        1 => bytes.truncate(bytes.len() - rng.index(bytes.len().min(100) + 1)),
        2 => {
            for _ in 0..rng.between(1, 100) {
                bytes.push(rng.draw() as u8);
            }
        }
        3 => {
            let length = rng.index(201);
            bytes = (0..length).map(|_| rng.draw() as u8).collect();
        }
        4 => {
            // Corrupt the magic number or the version.
            let at = rng.index(3);
            bytes[at] ^= 1 << rng.below(8);
        }
        _ => {
            // Set an unknown frame type.
            bytes[3] = rng.between(6, 255) as u8;
        }
    }
    Bytes::from(bytes)
}

fn flipped(frame: &Bytes, rng: &mut Rng) -> Bytes {
    let mut bytes = frame.to_vec();
    for _ in 0..rng.between(1, 4) {
        let at = if rng.one_in(2) { rng.index(bytes.len().min(64)) } else { rng.index(bytes.len()) };
        bytes[at] = match rng.below(3) {
            0 => bytes[at] ^ 1 << rng.below(8),
            1 => rng.pick(&[0, 1, 0x7f, 0x80, 0xff]),
            _ => rng.draw() as u8,
        };
    }
    Bytes::from(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn arrivals(link: Link, frames: u8) -> Vec<(u64, u8)> {
        let mut queue = Queue::default();
        let mut network = Network::new(2, link, Rng::new(1, 1));
        for n in 0..frames {
            network.send(&mut queue, u64::from(n), 0, 1, &Bytes::from(vec![n; 50]));
        }
        std::iter::from_fn(|| queue.pop(u64::MAX))
            .map(|(at, event)| match event {
                Event::Packet { host: 1, frame } => (at, frame[0]),
                other => panic!("{other:?}"),
            })
            .collect()
    }

    #[test]
    fn jitter_keeps_the_order_and_reordering_does_not() {
        let link = Link { delay: 100, jitter: 50, ..Link::default() };
        let order: Vec<u8> = arrivals(link, 100).into_iter().map(|(_, n)| n).collect();
        assert!(order.is_sorted() && order.len() == 100);
        let link = Link { reorder: 300_000, held_up: 500, ..link };
        let order: Vec<u8> = arrivals(link, 100).into_iter().map(|(_, n)| n).collect();
        assert!(!order.is_sorted() && order.len() == 100);
    }

    #[test]
    fn loss_and_duplication_roughly_match_their_probabilities() {
        let lost = arrivals(Link { loss: 500_000, ..Link::default() }, 200).len();
        assert!((60..140).contains(&lost), "{lost} of 200 frames arrived");
        let doubled = arrivals(Link { duplicate: 500_000, ..Link::default() }, 200).len();
        assert!((260..340).contains(&doubled), "200 frames caused {doubled} arrivals");
    }

    #[test]
    fn a_frame_that_was_truncated_to_nothing_has_no_bit_to_flip() {
        let link = Link { damage: 1_000_000, flip: 1_000_000, ..Link::default() };
        let (mut queue, mut network) = (Queue::default(), Network::new(2, link, Rng::new(1, 1)));
        (0..200).for_each(|_| network.send(&mut queue, 0, 0, 1, &Bytes::from_static(b"four")));
        let mut events = std::iter::from_fn(|| queue.pop(0));
        assert!(events.any(|(_, event)| matches!(event, Event::Packet { frame, .. } if frame.is_empty())));
    }

    #[test]
    fn a_cut_has_a_direction() {
        let mut queue = Queue::default();
        let mut network = Network::new(2, Link::default(), Rng::new(1, 1));
        network.set_cut(0, 1, true);
        network.send(&mut queue, 0, 0, 1, &Bytes::from_static(b"lost"));
        network.send(&mut queue, 0, 1, 0, &Bytes::from_static(b"there"));
        assert!(matches!(queue.pop(9), Some((0, Event::Packet { host: 0, .. }))));
        assert!(queue.pop(9).is_none());
        network.heal();
        assert!(!network.is_cut(0, 1));
    }
}
