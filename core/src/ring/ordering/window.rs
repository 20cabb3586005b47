//! The frames of one ring, in sequence order: corosync's sort queue. It tracks the aru (all received up to), delivers
//! in order, and retains frames for retransmission.
//!
//! An entry holds consecutive frames of one sender. On a ring of one, it may instead hold a local message for which no
//! frames were built; such an entry takes as many sequence numbers as the message would need frames. Delivery follows
//! the sequence numbers and stops at the first gap. It also stops at a safe entry until that entry is known to have
//! reached every member, from the token or from acknowledgements. Delivered entries are retained until they are
//! *stable*, which means that the token has shown that.

use std::collections::VecDeque;

use bytes::Bytes;
use evensong_proto::ids::NodeId;

use crate::ring::env::Env;
use crate::ring::mutation::Mutation;
use crate::run::Run;
use crate::seq::Seq;
use crate::wire::frame::{direct, Mcast};

/// The most frames that may be in flight. This is the capacity of the sort queue, and not the congestion window.
pub const WINDOW: u32 = 16384;

/// What an entry carries.
#[derive(Debug)]
pub enum Content<M> {
    /// Consecutive frames of one sender, with their headers.
    Frames(Run),
    /// A recovery frame, which encapsulates a frame of an old ring.
    Copy(Bytes),
    /// A message that stays on this node.
    Local(M),
}

impl<M> Content<M> {
    /// Its size on the network, in bytes.
    pub fn size(&self) -> u64 {
        match self {
            Content::Frames(run) => run.bytes().len() as u64,
            Content::Copy(frame) => frame.len() as u64,
            Content::Local(_) => 0,
        }
    }
}

/// Consecutive frames, or one local message.
#[derive(Debug)]
pub struct Entry<M> {
    /// The first sequence number.
    pub first: Seq,
    /// How many sequence numbers the entry takes.
    pub frames: u32,
    /// The sender.
    pub origin: NodeId,
    /// Whether delivery waits until every member has the entry.
    pub safe: bool,
    /// The frames or the message.
    pub content: Content<M>,
}

impl<M> Entry<M> {
    /// The entry of one received frame.
    pub fn received(mcast: Mcast, content: Content<M>, env: &Env) -> Entry<M> {
        let safe = mcast.is_safe() && env.honour_safe && env.rules.on(Mutation::SafeWait);
        Entry { first: mcast.seq, frames: 1, origin: mcast.from, safe, content }
    }

    /// The frame `seq` of this entry, ready for retransmission to all members.
    pub fn frame(&self, seq: Seq) -> Option<Bytes> {
        match &self.content {
            Content::Frames(run) => {
                Some(direct(run.bytes().slice_ref(run.frame(seq.distance_from(self.first) as usize))))
            }
            Content::Copy(frame) => Some(frame.clone()),
            Content::Local(_) => None,
        }
    }

    #[inline]
    pub fn last(&self) -> Seq {
        self.first.plus(self.frames - 1)
    }
}

/// The frames of a ring that are undelivered or not yet stable.
#[derive(Debug)]
pub struct Window<M> {
    /// Sorted by sequence number, without overlaps. Gaps are missing frames.
    entries: VecDeque<Entry<M>>,
    /// How many entries at the front were delivered and are retained for retransmission.
    kept: usize,
    /// All frames up to here were received.
    my_aru: Seq,
    /// The highest sequence number received.
    high: Seq,
    /// All frames up to here were delivered.
    delivered: Seq,
    /// The token has shown that every member has all frames up to here.
    stable: Seq,
    /// The token or acknowledgements have shown that. It is never before `stable`.
    acknowledged: Seq,
}

impl<M> Window<M> {
    /// An empty window, whose first frame has the sequence number after `start`.
    pub fn behind(start: Seq) -> Window<M> {
        Window {
            entries: VecDeque::new(),
            kept: 0,
            my_aru: start,
            high: start,
            delivered: start,
            stable: start,
            acknowledged: start,
        }
    }

    /// All frames up to here were received.
    #[inline]
    pub fn my_aru(&self) -> Seq {
        self.my_aru
    }

    /// The highest sequence number received.
    pub fn high(&self) -> Seq {
        self.high
    }

    /// The sender of the frame with the highest sequence number, while that frame is retained; otherwise 0.
    pub fn last_sender(&self) -> NodeId {
        self.entries().next_back().map_or(NodeId(0), |entry| entry.origin)
    }

    /// All frames up to here were delivered.
    pub fn delivered(&self) -> Seq {
        self.delivered
    }

    /// All frames up to here belong to this ring's regular configuration: they were delivered, or have reached every
    /// member and will be delivered.
    pub fn due(&self) -> Seq {
        self.delivered.later(self.acknowledged)
    }

    /// Every member is known to have all frames up to here.
    pub fn acknowledged(&self) -> Seq {
        self.acknowledged
    }

    /// Records that every member has all frames up to `seq`, so that the safe ones can be delivered.
    #[inline]
    pub fn set_acknowledged(&mut self, seq: Seq) {
        self.acknowledged = self.acknowledged.later(seq);
    }

    /// Every member has all frames up to here, so none of them will be requested again.
    pub fn stable(&self) -> Seq {
        self.stable
    }

    /// Advances the stable sequence number, which never decreases, and frees the delivered entries up to it.
    #[inline]
    pub fn set_stable(&mut self, seq: Seq) {
        if self.stable.is_before(seq) {
            self.stable = seq;
            self.set_acknowledged(seq);
            if self.kept > 0 {
                self.release();
            }
        }
    }

    fn release(&mut self) {
        while self.kept > 0 && self.entries.front().is_some_and(|entry| entry.last().is_up_to(self.stable)) {
            self.entries.pop_front();
            self.kept -= 1;
        }
    }

    /// Stores an entry. Returns false for a duplicate, or for an entry that is too far ahead. An entry that directly
    /// follows the last one may take more than `WINDOW` sequence numbers, because a local message can be that long.
    #[inline(always)]
    pub fn insert(&mut self, entry: Entry<M>) -> bool {
        debug_assert!(entry.frames > 0);
        if !self.my_aru.is_before(entry.first) {
            return false;
        }
        if entry.first == self.my_aru.next() && self.my_aru == self.high {
            self.my_aru = entry.last();
            self.high = self.my_aru;
            self.entries.push_back(entry);
            return true;
        }
        self.insert_out_of_order(entry)
    }

    /// The number of consecutive frames from `first` on that are missing, and that the window can take.
    #[inline]
    pub fn free_from(&self, first: Seq) -> u32 {
        let end = if self.high.is_before(first) {
            self.my_aru.plus(WINDOW).next()
        } else {
            let next = self.entries.partition_point(|entry| entry.last().is_before(first));
            self.entries.get(next).map_or(first, |entry| entry.first)
        };
        if self.my_aru.is_before(first) && first.is_before(end) {
            end.distance_from(first)
        } else {
            0
        }
    }

    /// Counts the next `frames` sequence numbers as received, stable and delivered. Returns false, and changes nothing,
    /// if the window still holds earlier frames.
    #[inline]
    pub fn pass_through(&mut self, frames: u32) -> bool {
        let empty = self.entries.is_empty() && self.delivered == self.high;
        if empty {
            let last = self.high.plus(frames);
            self.my_aru = last;
            self.high = last;
            self.delivered = last;
            self.stable = last;
            self.acknowledged = last;
        }
        empty
    }

    /// Stores an entry that follows a gap or fills one.
    fn insert_out_of_order(&mut self, entry: Entry<M>) -> bool {
        if entry.last().distance_from(self.my_aru) > WINDOW {
            return false;
        }
        let at = self.entries.partition_point(|other| other.first.is_before(entry.first));
        let overlaps_next = self.entries.get(at).is_some_and(|other| other.first.is_up_to(entry.last()));
        let overlaps_previous = at > 0 && entry.first.is_up_to(self.entries[at - 1].last());
        if overlaps_next || overlaps_previous {
            return false;
        }
        if self.high.is_before(entry.last()) {
            self.high = entry.last();
        }
        self.entries.insert(at, entry);
        for entry in self.entries.iter().skip(at) {
            if entry.first != self.my_aru.next() {
                break;
            }
            self.my_aru = entry.last();
        }
        true
    }

    /// Whether a safe entry after `seq` is waiting for its delivery.
    pub fn has_undelivered_safe_after(&self, seq: Seq) -> bool {
        self.entries.iter().skip(self.kept).any(|entry| entry.safe && seq.is_before(entry.last()))
    }

    /// The frame with this number, if it is here.
    pub fn frame(&self, seq: Seq) -> Option<Bytes> {
        let at = self.entries.partition_point(|entry| entry.last().is_before(seq));
        self.entries.get(at).filter(|entry| entry.first.is_up_to(seq))?.frame(seq)
    }

    /// Calls `missing` for each missing sequence number between the aru and `last`, at most `most` times.
    pub fn each_missing(&self, last: Seq, most: usize, mut missing: impl FnMut(Seq)) {
        let mut at = self.entries.partition_point(|entry| entry.first.is_up_to(self.my_aru));
        let mut seq = self.my_aru.next();
        let mut left = most;
        while seq.is_up_to(last) && left > 0 {
            match self.entries.get(at) {
                Some(entry) if entry.first == seq => {
                    seq = entry.last().next();
                    at += 1;
                }
                _ => {
                    missing(seq);
                    left -= 1;
                    seq = seq.next();
                }
            }
        }
    }

    /// All entries in the order of their numbers.
    pub fn entries(&self) -> impl DoubleEndedIterator<Item = &Entry<M>> {
        self.entries.iter()
    }

    /// Asserts the invariants.
    pub fn check(&self) {
        assert!(self.delivered.is_up_to(self.my_aru) && self.my_aru.is_up_to(self.high));
        assert!(self.kept <= self.entries.len() && self.stable.is_up_to(self.acknowledged));
        for (entry, next) in self.entries.iter().zip(self.entries.iter().skip(1)) {
            assert!(entry.last().is_before(next.first));
        }
        for (at, entry) in self.entries.iter().enumerate() {
            assert_eq!(at < self.kept, entry.last().is_up_to(self.delivered));
        }
        assert!(self.entries.back().is_none_or(|entry| entry.last().is_up_to(self.high)));
    }

    /// The next entry in order, if it is a recovery copy.
    pub fn deliver_copy(&mut self) -> Option<Entry<M>> {
        let next = self.entries.get(self.kept)?;
        if !matches!(next.content, Content::Copy(_)) {
            return None;
        }
        self.deliver()
    }

    /// The next entry in sequence, if it can be delivered.
    #[inline]
    pub fn deliver(&mut self) -> Option<Entry<M>> {
        let next = self.entries.get(self.kept)?;
        let last = next.last();
        let follows_gap = next.first != self.delivered.next();
        let awaits_members = next.safe && !last.is_up_to(self.acknowledged);
        if follows_gap || awaits_members {
            return None;
        }
        self.delivered = last;
        if self.kept == 0 && last.is_up_to(self.stable) {
            return self.entries.pop_front();
        }
        let content = match &next.content {
            Content::Frames(run) => Content::Frames(run.clone()),
            Content::Copy(frame) => Content::Copy(frame.clone()),
            Content::Local(_) => return None,
        };
        let entry = Entry { first: next.first, frames: next.frames, origin: next.origin, safe: next.safe, content };
        self.kept += 1;
        Some(entry)
    }

    /// Removes and returns the undelivered entries when the ring ends: all of them up to the first gap, and after it
    /// only those whose sender is `wanted`.
    pub fn drain(&mut self, wanted: impl Fn(NodeId) -> bool) -> Vec<Entry<M>> {
        let rest = self.entries.split_off(self.kept);
        self.entries.clear();
        self.kept = 0;
        let mut contiguous = true;
        let mut out = Vec::new();
        let mut next = self.delivered.next();
        for entry in rest {
            contiguous &= entry.first == next;
            next = entry.last().next();
            if contiguous || wanted(entry.origin) {
                out.push(entry);
            }
        }
        out
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(first: u32, frames: u32, safe: bool) -> Entry<u32> {
        Entry { first: Seq(first), frames, origin: NodeId(1), safe, content: Content::Copy(Bytes::new()) }
    }

    fn delivered(window: &mut Window<u32>) -> Vec<u32> {
        window.check();
        let out = std::iter::from_fn(|| window.deliver()).map(|entry| entry.first.0).collect();
        window.check();
        out
    }

    #[test]
    fn order_and_gaps() {
        let mut window = Window::behind(Seq(0));
        assert!(window.insert(entry(3, 1, false)));
        assert!(window.insert(entry(1, 1, false)));
        assert_eq!((window.my_aru(), delivered(&mut window)), (Seq(1), vec![1]));
        assert!(!window.insert(entry(3, 1, false)), "a duplicate of a stored frame must be refused");
        assert!(!window.insert(entry(1, 1, false)), "a duplicate of a delivered frame must be refused");
        assert!(window.insert(entry(4, 1, false)));
        assert!(window.insert(entry(2, 1, false)));
        assert_eq!((window.my_aru(), delivered(&mut window)), (Seq(4), vec![2, 3, 4]));
        assert!(!window.insert(entry(4 + WINDOW + 1, 1, false)), "a frame that is too far ahead must be refused");
        window.set_stable(Seq(3));
        assert!(window.frame(Seq(3)).is_none() && window.frame(Seq(4)).is_some());
    }

    #[test]
    fn safe_waits_for_all_and_holds_back_the_rest() {
        let mut window = Window::behind(Seq(0));
        for seq in 1..=3 {
            assert!(window.insert(entry(seq, 1, seq == 2)));
        }
        assert_eq!(delivered(&mut window), [1]);
        window.set_stable(Seq(2));
        assert_eq!(delivered(&mut window), [2, 3]);
    }

    #[test]
    fn entries_span_the_sequence_number_wrap() {
        let mut window = Window::behind(Seq(u32::MAX - 1));
        assert!(window.insert(entry(u32::MAX, 800, false)));
        assert_eq!(window.my_aru(), Seq(798));
        assert!(window.insert(entry(799, 1, false)));
        assert_eq!(delivered(&mut window), [u32::MAX, 799]);
    }

    #[test]
    fn a_batch_may_fill_a_gap_but_never_cover_a_known_frame() {
        for start in [Seq(0), Seq(u32::MAX - 5)] {
            let mut window = Window::behind(start);
            for (first, frames) in [(1, 2), (6, 3), (12, 1)] {
                assert!(window.insert(entry(start.plus(first).0, frames, false)));
            }
            let free = Vec::from_iter((1..=12).map(|first| window.free_from(start.plus(first))));
            assert_eq!(free, [0, 0, 3, 2, 1, 0, 0, 0, 3, 2, 1, 0]);
            let beyond = [13, WINDOW + 2, WINDOW + 3].map(|first| window.free_from(start.plus(first)));
            assert_eq!(beyond, [WINDOW - 10, 1, 0]);
        }
    }

    #[test]
    fn missing_frames_are_listed() {
        let mut window = Window::behind(Seq(0));
        for seq in [1, 4, 6] {
            window.insert(entry(seq, 1, false));
        }
        let missing = |last, most| {
            let mut out = Vec::new();
            window.each_missing(Seq(last), most, |seq| out.push(seq.0));
            out
        };
        assert_eq!(missing(8, 100), [2, 3, 5, 7, 8]);
        assert_eq!(missing(8, 2), [2, 3]);
        assert_eq!(missing(1, 100), [0; 0]);
        assert_eq!(window.high(), Seq(6));
    }

    #[test]
    fn draining_filters_by_sender_after_the_first_gap() {
        let mut window = Window::behind(Seq(0));
        for (seq, origin) in [(1, 1), (2, 9), (4, 9), (5, 1)] {
            window.insert(Entry { origin: NodeId(origin), ..entry(seq, 1, seq == 2) });
        }
        assert_eq!(delivered(&mut window), [1]);
        let rest: Vec<u32> = window.drain(|origin| origin == NodeId(1)).iter().map(|entry| entry.first.0).collect();
        assert_eq!(rest, [2, 5], "after the gap at frame 3, only the frames of node 1 may remain");
        window.check();
    }
}
