//! The send queue: messages that wait for the token, already packed into frame payloads (see `pack`).
//!
//! A membership change may interrupt a fragmented message. Joining nodes never saw its start, so it is sent again from
//! the start if all members run evensong. corosync discards frames that do not continue its partial message. So with
//! corosync in the ring the message is continued instead, and frames that mix fragments with other messages are
//! repacked.

use std::collections::VecDeque;

use evensong_proto::cursor::Order;

use crate::config::MAX_MESSAGES;
use crate::pack::{
    chain_payload, next_fragment_number, Batch, Packed, Packer, PACK_HEADER, PAYLOAD_MAX, PAYLOAD_MIN, PIECE_COST,
};
use crate::run::Run;
use crate::wire::frame::MCAST_HEADER;

/// Packed payloads, each with room in front for the header of its frame.
#[derive(Debug)]
pub struct Waiting {
    /// The payloads, each preceded by the space for its header.
    pub batch: Batch,
    /// Whether they hold safe messages.
    pub safe: bool,
}

/// One send queue.
#[derive(Debug)]
pub struct Queue {
    packer: Packer,
    /// Whether the messages in the packer's unfinished payload are safe.
    staged_safe: bool,
    waiting: VecDeque<Waiting>,
    /// The number of payloads in `waiting`.
    count: usize,
    /// The number of payloads at which the queue is full.
    target: usize,
    /// The frames already sent of a fragmented message whose last fragment is still queued. The message is the last
    /// piece of the first frame, and fills all the others.
    begun: Vec<Run>,
    /// Whether that message is safe.
    begun_safe: bool,
}

impl Queue {
    /// An empty queue for payloads of at most `limit` bytes.
    pub fn new(limit: usize) -> Queue {
        Queue {
            packer: Packer::new(limit, MCAST_HEADER),
            staged_safe: false,
            waiting: VecDeque::new(),
            count: 0,
            target: MAX_MESSAGES as usize,
            begun: Vec::new(),
            begun_safe: false,
        }
    }

    /// Largest payload.
    pub fn limit(&self) -> usize {
        self.packer.limit()
    }

    /// Changes the size of future payloads. Messages that were already added keep the old size.
    pub fn set_limit(&mut self, limit: usize) {
        self.flush();
        self.packer.set_limit(limit);
    }

    /// Changes the payload size, and repacks the queued messages.
    pub fn resize(&mut self, limit: usize) {
        if limit.clamp(PAYLOAD_MIN, PAYLOAD_MAX) != self.limit() {
            self.set_limit(limit);
            self.repack(|_| {});
        }
    }

    /// How many payloads to send in a token visit that is limited to `frames` frames and `bytes` bytes.
    ///
    /// If the membership changes between two visits, the nodes that join miss a partly sent message. So the visit does
    /// not end within a message of up to `whole` bytes, and may exceed both limits to complete such a message if it is
    /// the visit's first.
    pub fn visit(&self, frames: u32, bytes: u64, whole: usize) -> u32 {
        // `fitting` counts the payloads within the limits. `before` counts those up to the last message boundary.
        let mut fitting = 0;
        let mut before = 0;
        // `message` counts the bytes since that boundary. A partly sent message counts as larger than `whole`.
        let mut total = 0;
        let mut message = if self.begun.is_empty() { 0 } else { whole };
        for (count, payload) in (1..).zip(self.waiting.iter().flat_map(|waiting| waiting.batch.each())) {
            total += payload.len() as u64;
            message += payload.len() - MCAST_HEADER - PACK_HEADER - PIECE_COST;
            let fits = count == 1 || count <= frames && total <= bytes;
            if fits {
                fitting = count;
            } else if message > whole {
                break;
            }
            if Self::fragment_info(payload).0 == 0 {
                if !fits {
                    return if before == 0 { count } else { before };
                }
                before = count;
                message = 0;
            }
        }
        fitting
    }

    /// Whether fragments may share a frame with other messages.
    pub fn fills(&self) -> bool {
        self.packer.fills()
    }

    /// Sets whether fragments may share a frame with other messages. That is allowed only on a ring without corosync.
    pub fn set_fills(&mut self, fills: bool) {
        if self.fills() == fills {
            return;
        }
        self.flush();
        self.packer.set_fills(fills);
        if !fills {
            self.repack(|_| {});
        }
    }

    /// Packs the queue again with the current settings. `rewrite` may change each message that is wholly unsent.
    pub fn repack(&mut self, rewrite: impl Fn(&mut Vec<u8>)) {
        self.flush();
        let frames = std::mem::take(&mut self.waiting);
        self.count = 0;
        let mut message = Vec::new();
        // If the queue starts with the rest of a partly sent message, the number of its last sent fragment; otherwise
        // 0.
        let mut begun = 0;
        let payloads = frames.iter().flat_map(|waiting| waiting.batch.each().map(|payload| (payload, waiting.safe)));
        for (at, (payload, safe)) in payloads.enumerate() {
            let payload = &payload[MCAST_HEADER..];
            let packed = Self::unpack(payload);
            if at == 0 {
                begun = packed.continuation;
            }
            for (number, range) in packed.ranges().enumerate() {
                message.extend_from_slice(&payload[range]);
                if packed.fragmented != 0 && number + 1 == packed.count() {
                    continue;
                }
                match std::mem::take(&mut begun) {
                    0 => {
                        rewrite(&mut message);
                        self.push(&[&message], safe);
                    }
                    step => self.push_rest(&message, safe, step),
                }
                message.clear();
            }
        }
        self.flush();
    }

    /// Adds the rest of a message whose last sent fragment had the number `step`.
    fn push_rest(&mut self, rest: &[u8], safe: bool, mut step: u8) {
        let room = self.packer.limit() - PACK_HEADER - PIECE_COST;
        let mut pieces = rest.chunks(room).peekable();
        while let Some(piece) = pieces.next() {
            let next = if pieces.peek().is_some() { next_fragment_number(step) } else { 0 };
            let batch = Batch::single(chain_payload(MCAST_HEADER, next, step, piece));
            self.add(Waiting { batch, safe });
            step = next;
        }
    }

    fn add(&mut self, waiting: Waiting) {
        self.count += waiting.batch.len();
        self.waiting.push_back(waiting);
    }

    /// Adds a message that is the concatenation of `parts`.
    pub fn push(&mut self, parts: &[&[u8]], safe: bool) {
        self.add_with(safe, |packer, emit| packer.push(parts, emit));
    }

    /// Adds a message that consists of `head` and `len` bytes that `fill` writes. See [`Packer::push_filled`].
    #[inline]
    pub fn push_filled(&mut self, head: &[u8], len: usize, fill: &mut dyn FnMut(&mut [u8]), safe: bool) {
        self.add_with(safe, |packer, emit| packer.push_filled(head, len, fill, emit));
    }

    #[inline]
    fn add_with(&mut self, safe: bool, pack: impl FnOnce(&mut Packer, &mut dyn FnMut(Batch))) {
        if self.staged_safe != safe {
            self.flush();
            self.staged_safe = safe;
        }
        let Queue { packer, waiting, count, .. } = self;
        pack(packer, &mut |batch| {
            *count += batch.len();
            waiting.push_back(Waiting { batch, safe });
        });
    }

    /// Drops all queued messages.
    pub fn clear(&mut self) {
        self.packer.clear();
        self.waiting.clear();
        self.count = 0;
        self.begun.clear();
    }

    /// Closes the packer's unfinished payload, so that it can be sent.
    pub fn flush(&mut self) {
        let Queue { packer, waiting, count, staged_safe, .. } = self;
        packer.flush(|batch| {
            *count += batch.len();
            waiting.push_back(Waiting { batch, safe: *staged_safe });
        });
    }

    /// Removes the next payloads: at most `most`, and only from one batch. Safe payloads are returned one at a time,
    /// because each safe frame waits separately until all members have it.
    pub fn pop(&mut self, most: usize) -> Option<Waiting> {
        let first = self.waiting.front_mut()?;
        let most = if first.safe { 1 } else { most.max(1) };
        let next = if first.batch.len() > most {
            Waiting { batch: first.batch.split_to(most), safe: first.safe }
        } else {
            self.waiting.pop_front()?
        };
        self.count -= next.batch.len();
        Some(next)
    }

    /// Whether any complete payload holds safe messages.
    pub fn has_safe(&self) -> bool {
        self.waiting.iter().any(|waiting| waiting.safe)
    }

    /// Records that the payloads from `pop` were sent as these frames, so that `restart` can resend a partial message.
    pub fn sent(&mut self, frames: &Run, safe: bool) {
        let step = |at: usize| Self::fragment_info(frames.frame(at));
        let last = frames.len() - 1;
        if step(last).0 == 0 {
            return self.begun.clear();
        }
        match (0..=last).rev().find(|at| step(*at).1) {
            Some(first) => {
                self.begun.clear();
                self.begun.push(frames.part(first..last + 1));
            }
            None => self.begun.push(frames.clone()),
        }
        self.begun_safe = safe;
    }

    /// Reads a payload that this queue has packed.
    fn unpack(payload: &[u8]) -> Packed<'_> {
        Packed::decode(payload, Order::NATIVE).expect("the packer must write valid payloads")
    }

    /// A frame's `fragmented` field (0 if its last message ends in it), and whether its last piece starts a message.
    fn fragment_info(frame: &[u8]) -> (u8, bool) {
        let packed = Self::unpack(&frame[MCAST_HEADER..]);
        (packed.fragmented, packed.continuation == 0 || packed.count() > 1)
    }

    /// The sent part of a fragmented message whose last fragment is still queued.
    fn sent_part(&self) -> Vec<u8> {
        let mut message = Vec::new();
        for frame in self.begun.iter().flat_map(Run::frames) {
            let payload = &frame[MCAST_HEADER..];
            if let Some(piece) = Self::unpack(payload).ranges().last() {
                message.extend_from_slice(&payload[piece]);
            }
        }
        message
    }

    /// Passes each message that is wholly or partly unsent to `visit`.
    pub fn visit_messages(&mut self, mut visit: impl FnMut(&[u8])) {
        self.flush();
        let mut message = self.sent_part();
        for payload in self.waiting.iter().flat_map(|waiting| waiting.batch.each()) {
            let payload = &payload[MCAST_HEADER..];
            let packed = Self::unpack(payload);
            for (number, range) in packed.ranges().enumerate() {
                message.extend_from_slice(&payload[range]);
                if packed.fragmented == 0 || number + 1 < packed.count() {
                    visit(&message);
                    message.clear();
                }
            }
        }
    }

    /// If a fragmented message is partly sent, puts the sent part back at the front of the queue.
    pub fn restart(&mut self) {
        let message = self.sent_part();
        let begun = std::mem::take(&mut self.begun);
        let last = begun.iter().flat_map(Run::frames).last();
        let Some((last_step, _)) = last.map(Self::fragment_info) else { return };
        let room = self.packer.limit() - PACK_HEADER - PIECE_COST;
        // Number the fragments backwards from the last one sent, so that the queued fragments still continue them.
        let mut step = last_step;
        let pieces: Vec<&[u8]> = message.chunks(room).collect();
        for (at, piece) in pieces.iter().enumerate().rev() {
            let before = if at == 0 { 0 } else { step.checked_sub(1).filter(|step| *step != 0).unwrap_or(u8::MAX) };
            let batch = Batch::single(chain_payload(MCAST_HEADER, step, before, piece));
            self.count += 1;
            self.waiting.push_front(Waiting { batch, safe: self.begun_safe });
            step = before;
        }
    }

    /// How many payloads wait.
    pub fn len(&self) -> usize {
        self.count
    }

    /// Whether the queue is empty, including the packer's unfinished payload.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.waiting.is_empty() && self.packer.is_empty()
    }

    /// Sets the number of payloads at which the queue is full.
    pub fn set_target(&mut self, payloads: u32) {
        self.target = payloads as usize;
    }

    /// How many more full payloads clients may add.
    #[inline]
    pub fn room(&self) -> usize {
        self.target.saturating_sub(self.count + self.packer.complete())
    }

    /// Whether clients may add messages to the queue.
    #[inline]
    pub fn has_room(&self) -> bool {
        self.room() > 0
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::pack::Assembler;
    use crate::wire::frame::{Mcast, ORDINARY};

    /// A flushed queue for payloads of 100 bytes, with messages of these lengths.
    fn queued(fills: bool, lengths: &[usize]) -> Queue {
        let mut queue = Queue::new(100);
        queue.set_fills(fills);
        lengths.iter().for_each(|length| queue.push(&[&vec![7; *length]], false));
        queue.flush();
        queue
    }

    fn send(queue: &mut Queue) -> Option<Bytes> {
        let waiting = queue.pop(1)?;
        let (from, seq) = (evensong_proto::ids::NodeId(1), crate::seq::Seq(1));
        let ring = evensong_proto::ids::RingId::default();
        let mut frame = Vec::new();
        Mcast { encapsulated: ORDINARY, from, seq, sent: 0, ring, guarantee: 0 }.encode(Order::NATIVE, &mut frame);
        frame.extend_from_slice(&waiting.batch.bytes[MCAST_HEADER..]);
        let frame = Bytes::from(frame);
        queue.sent(&frame.clone().into(), waiting.safe);
        Some(frame)
    }

    fn take(assembler: &mut Assembler, frame: &Bytes) -> Vec<usize> {
        let messages = assembler.take(&frame.slice(MCAST_HEADER..), Order::NATIVE).expect("malformed payload");
        messages.iter().map(Bytes::len).collect()
    }

    /// However many frames were sent before corosync joins (`set_fills(false)`), the old members get every message, and
    /// a new member loses only the message that was partly sent. No later frame mixes a fragment with other messages,
    /// so corosync discards no more than that.
    #[test]
    fn filled_frames_are_repacked_for_corosync() {
        for before in 0..9 {
            let mut queue = queued(true, &[30, 600, 20, 5, 200, 40]);
            let mut old = Assembler::default();
            let mut seen: Vec<usize> = Vec::new();
            for _ in 0..before {
                seen.extend(take(&mut old, &send(&mut queue).expect("the queue ran out of frames")));
            }
            queue.set_fills(false);
            let (mut new, mut later) = (Assembler::default(), Vec::new());
            while let Some(frame) = send(&mut queue) {
                let packed = Packed::decode(&frame[MCAST_HEADER..], Order::NATIVE).expect("malformed payload");
                assert!(packed.count() == 1 || packed.fragmented == 0 && packed.continuation == 0);
                seen.extend(take(&mut old, &frame));
                later.extend(take(&mut new, &frame));
            }
            assert_eq!(seen, [30, 600, 20, 5, 200, 40], "after {before} frames");
            assert!(seen.ends_with(&later) || later.len() == 6, "{later:?}");
        }
    }

    /// However much of a message was sent before the restart, new members get all of it, old members get it once, and
    /// the later messages are unchanged.
    #[test]
    fn a_partly_sent_message_is_restarted() {
        for before in 0..8 {
            let mut queue = queued(before % 2 == 0, &[30, 600, 20, 5]);
            let mut old = Assembler::default();
            let mut seen: Vec<usize> = Vec::new();
            for _ in 0..before {
                seen.extend(take(&mut old, &send(&mut queue).expect("the queue ran out of frames")));
            }
            queue.restart();
            let mut new = Assembler::default();
            let mut later = Vec::new();
            while let Some(frame) = send(&mut queue) {
                let got = take(&mut old, &frame);
                assert_eq!(got, take(&mut new, &frame));
                later.extend(got);
            }
            seen.extend(&later);
            assert_eq!(seen, [30, 600, 20, 5], "after {before} frames");
            assert!(queue.begun.is_empty());
        }
    }

    #[test]
    fn a_visit_ends_only_within_a_large_message() {
        // The messages take 3, 3 and 10 payloads.
        let queue = queued(false, &[270, 270, 900]);
        let (limits, taken) = ([1, 3, 5, 6, 8, 99], [3, 3, 3, 6, 8, 16]);
        assert_eq!(limits.map(|frames| queue.visit(frames, u64::MAX, 300)), taken);
        assert_eq!(limits.map(|frames| queue.visit(99, u64::from(frames) * (100 + MCAST_HEADER as u64), 300)), taken);
    }

    #[test]
    fn messages_survive_a_resize_after_every_frame() {
        let (mut queue, mut assembler, mut seen) = (Queue::new(100), Assembler::default(), Vec::new());
        let lengths = [30, 90_000, 20, 5, 300, 700];
        lengths.into_iter().for_each(|length| queue.push(&[&vec![7; length]], length == 300));
        for limit in [400, 100, 200].into_iter().cycle() {
            queue.resize(limit);
            let Some(frame) = send(&mut queue) else { break };
            assert!(frame.len() <= MCAST_HEADER + limit);
            seen.extend(take(&mut assembler, &frame));
        }
        assert_eq!(seen, lengths);
    }

    /// The payloads are the same however many of them are taken at a time.
    #[test]
    fn payloads_do_not_depend_on_how_many_are_popped_at_once() {
        let taken = |most: usize| {
            let mut queue = Queue::new(100);
            queue.set_fills(true);
            for (length, safe) in [(30, false), (9000, false), (600, true), (5, false)] {
                queue.push(&[&vec![length as u8; length]], safe);
            }
            queue.flush();
            let (all, mut payloads) = (queue.len(), Vec::new());
            while let Some(waiting) = queue.pop(most) {
                assert!(waiting.batch.len() <= if waiting.safe { 1 } else { most });
                payloads.extend(waiting.batch.each().map(|payload| (payload.to_vec(), waiting.safe)));
                assert_eq!(queue.len(), all - payloads.len());
            }
            assert!(queue.is_empty() && queue.count == 0);
            payloads
        };
        let singly = taken(1);
        assert!(singly.len() > 100 && taken(7) == singly && taken(usize::MAX) == singly);
    }
}
