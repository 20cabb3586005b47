//! Receiving and delivering, and the ring of one.
//!
//! With one member the token never leaves the node: a visit happens whenever something waits.
//! Numbers, order, the rule for safe messages and delivery are those of any ring. Only the
//! building of frames may be skipped while nobody else would read them; the numbers that the
//! frames would have taken are used up all the same.

use std::ops::Range;

use bytes::Bytes;
use evensong_proto::cursor::Order;
use evensong_proto::ids::{NodeId, RingId};

use super::mutation::Mutation;
use super::progress::Progress;
use super::timers::Timer;
use super::window::{Entry, Share};
use super::{Delivery, Event, Opened, Outputs, Ring, State};
use crate::frames::Found;
use crate::pack::{check_mcast, frames_for, Packed, Piece};
use crate::run::Run;
use crate::seq::Seq;
use crate::time::Instant;
use crate::wire::frame::{self, follows, FrameHeader, FrameType, Mcast, MCAST_HEADER, ORDINARY, RECOVERY};

/// Guarantee of a safe frame on the wire (agreed is 0).
const WIRE_SAFE: u32 = 3;

/// The guarantee of a frame on the wire.
pub(super) fn guarantee(safe: bool) -> u32 {
    if safe {
        WIRE_SAFE
    } else {
        0
    }
}

/// What has its numbers.
#[derive(Debug)]
pub(super) enum Content<M> {
    /// One frame, header and all, or several of one sender with successive numbers.
    Frames(Run),
    /// A frame with a whole frame of an old ring in it.
    Copy(Bytes),
    /// A message that stays on this node.
    Local(M),
}

impl<M> Entry<Content<M>> {
    /// A frame as it goes to others, by its number.
    pub fn frame(&self, seq: Seq) -> Option<Bytes> {
        match &self.content {
            Content::Frames(run) => Some(run.bytes().slice_ref(run.frame(seq.distance_from(self.first) as usize))),
            Content::Copy(frame) => Some(frame.clone()),
            Content::Local(_) => None,
        }
    }
}

impl<M> Content<M> {
    /// Its bytes on the network.
    pub fn size(&self) -> u64 {
        match self {
            Content::Frames(run) => run.bytes().len() as u64,
            Content::Copy(frame) => frame.len() as u64,
            Content::Local(_) => 0,
        }
    }
}

impl<M> Share for Content<M> {
    fn share(&self) -> Option<Content<M>> {
        match self {
            Content::Frames(run) => Some(Content::Frames(run.clone())),
            Content::Copy(frame) => Some(Content::Copy(frame.clone())),
            Content::Local(_) => None,
        }
    }
}

impl<M> Ring<M> {
    /// A multicast frame; `None` if it makes no sense.
    pub(super) fn on_mcast(
        &mut self,
        frame: Bytes,
        header: FrameHeader,
        now: Instant,
        outputs: &mut Outputs,
    ) -> Option<()> {
        let mcast = Mcast::decode(&frame, header.order).ok()?;
        check_mcast(&frame).ok()?;
        self.beat(now);
        if mcast.from == self.me || mcast.from == NodeId(0) {
            // Another member has answered a retransmit request before it got here.
            if let Some(budget) = self.congestion.budget_mut().filter(|_| mcast.ring == self.ring) {
                budget.on_lost(mcast.seq);
            }
            return Some(());
        }
        let copy = header.encapsulated == RECOVERY;
        if !copy && header.encapsulated != ORDINARY {
            return None;
        }
        let right = mcast.ring == self.member_ring || !self.rules.on(Mutation::RingCheck);
        let own_ring = right && !self.members.is_empty();
        if copy && mcast.ring == self.ring {
            self.note_copy(&frame);
        }
        let content = if copy { Content::Copy(frame) } else { Content::Frames(frame.into()) };
        let entry = self.entry(mcast, content);
        let (window, members) = match &mut self.state {
            State::Recovery(recovery) if mcast.ring == self.ring => (&mut recovery.window, &recovery.members),
            // In gather as well: as long as this node has not said what it has, more of the old
            // ring is welcome.
            State::Operational | State::Gather if own_ring => (&mut self.window, &self.members),
            State::Operational | State::Gather => {
                let stale = self.members.contains(&mcast.from) && mcast.ring.seq < self.ring.seq;
                self.counters.foreign += 1;
                if !stale && !self.is_apart(mcast.from, now) && !self.backoff.ignores(mcast.from, false, now) {
                    self.on_stranger(mcast.from, now, outputs);
                }
                return Some(());
            }
            _ => return Some(()),
        };
        if members.contains(&mcast.from) {
            self.flow.rests_elsewhere = true;
            if window.insert(entry) {
                self.report_progress(now, outputs);
            }
        }
        Some(())
    }

    /// New frames have arrived; see [`Progress`].
    #[inline]
    fn report_progress(&mut self, now: Instant, outputs: &mut Outputs) {
        let report = self.flow.progress.on_frame(self.config.token, now);
        if let Some(report) = report.filter(|_| self.features.adaptive_window.is_some() && self.is_operational()) {
            Self::send(outputs, NodeId(0), Bytes::from(frame::progress(self.me, self.ring, report)));
            self.on_progress(self.me, self.ring, report, now);
        }
    }

    /// A member still receives new frames, so the token is late and not lost.
    pub(super) fn on_progress(&mut self, from: NodeId, ring: RingId, report: Seq, now: Instant) {
        let of_ring = ring == self.ring && self.is_operational() && self.members.contains(&from);
        // The reports are part of congestion control, and its mutation disables them too.
        if of_ring && self.rules.on(Mutation::Congestion) && self.flow.progress.accept(from, report) {
            self.timers.postpone(Timer::Token, Progress::deadline(self.config.token, now));
        }
    }

    /// Takes frames of a run in as one entry, from frame `at` on: those that a member sent one after
    /// the other on this ring, when nothing is missing before them. How many there were; what is not
    /// like that goes the way of single frames. Safe ones do as well: each waits for itself.
    pub(super) fn take_run(&mut self, run: &Run, at: usize, now: Instant, outputs: &mut Outputs) -> usize {
        if run.len() - at < 2 || !self.is_operational() {
            return 0;
        }
        let first = run.frame(at);
        let Ok(header) = FrameHeader::decode(first) else { return 0 };
        let Ok(mcast) = Mcast::decode(first, header.order) else { return 0 };
        let ordinary = header.kind == FrameType::Mcast && mcast.encapsulated == ORDINARY;
        let goes_on = mcast.seq == self.window.my_aru().next() && self.window.my_aru() == self.window.high();
        let of_ring = mcast.ring == self.member_ring && mcast.from != self.me && self.members.contains(&mcast.from);
        if !ordinary || !goes_on || !of_ring || mcast.guarantee == WIRE_SAFE {
            return 0;
        }
        let follows = |(nth, frame): &(usize, &[u8])| {
            follows(first, frame, header.order, *nth as u32)
                && Packed::decode(&frame[MCAST_HEADER..], header.order).is_ok()
        };
        let count = (at..run.len()).map(|at| run.frame(at)).enumerate().take_while(follows).count();
        if count > 0 {
            self.stay_awake(now);
            self.beat(now);
            self.flow.rests_elsewhere = self.features.adaptive_window.is_some();
            let (frames, content) = (count as u32, Content::Frames(run.part(at..at + count)));
            self.window.insert(Entry { first: mcast.seq, frames, origin: mcast.from, safe: false, content });
            self.report_progress(now, outputs);
        }
        count
    }

    /// A frame with its place in the window.
    pub(super) fn entry(&self, mcast: Mcast, content: Content<M>) -> Entry<Content<M>> {
        let safe = mcast.guarantee == WIRE_SAFE && self.honour_safe && self.rules.on(Mutation::SafeWait);
        Entry { first: mcast.seq, frames: 1, origin: mcast.from, safe, content }
    }

    /// A message that nobody else needs, `len` bytes long as it would stand on the wire. It
    /// gets its numbers at once: with one member the token is always here.
    #[inline]
    pub(super) fn number_local(&mut self, message: M, len: u64, safe: bool) {
        if !self.regular.is_empty() || !self.change.is_empty() {
            self.visit_alone();
        }
        let frames = frames_for(len, self.regular.limit());
        self.number_alone(frames, safe, Content::Local(message));
    }

    /// Numbers a local message of `len` bytes that the caller delivers itself; false if anything precedes it.
    #[inline]
    pub fn number_next(&mut self, len: u64) -> bool {
        let frames = frames_for(len, self.regular.limit());
        let queued =
            self.opened.is_some() || !self.pending.is_empty() || !self.regular.is_empty() || !self.change.is_empty();
        let next = !queued && self.window.pass_through(frames);
        if next {
            self.sent = self.sent.wrapping_add(frames);
        }
        next
    }

    /// The token of a ring of one is here: everything that waits gets its numbers.
    fn visit_alone(&mut self) {
        self.regular.flush();
        self.change.flush();
        loop {
            let (waiting, regular) = match self.change.pop(usize::MAX) {
                Some(waiting) => (waiting, false),
                None if self.syncing => return,
                None => match self.regular.pop(usize::MAX) {
                    Some(waiting) => (waiting, true),
                    None => return,
                },
            };
            let mcast = Mcast {
                encapsulated: ORDINARY,
                from: self.me,
                seq: self.window.high().next(),
                sent: self.sent,
                ring: self.ring,
                guarantee: guarantee(waiting.safe),
            };
            let frames = Self::fill_headers(waiting.batch, mcast);
            if regular {
                self.regular.sent(&frames, waiting.safe);
            }
            self.number_alone(frames.len() as u32, waiting.safe, Content::Frames(frames));
        }
    }

    /// Gives the next numbers to a frame, or to the frames that a message would have taken.
    #[inline]
    fn number_alone(&mut self, frames: u32, safe: bool, content: Content<M>) {
        let first = self.window.high().next();
        self.sent = self.sent.wrapping_add(frames);
        let taken = self.window.insert(Entry { first, frames, origin: self.me, safe, content });
        debug_assert!(taken, "own frames come in order");
        self.window.set_stable(self.window.my_aru());
    }

    /// The next event, in order.
    #[inline]
    pub fn poll_event(&mut self) -> Option<Event<M>> {
        if self.opened.is_some() || !self.pending.is_empty() {
            if let Some(event) = self.next_pending() {
                return Some(event);
            }
        }
        if !self.is_operational() {
            return None;
        }
        loop {
            if self.members.len() == 1 && (!self.regular.is_empty() || !self.change.is_empty()) {
                self.visit_alone();
            }
            let entry = self.window.deliver()?;
            if let Some(event) = self.open(entry.origin, entry.content) {
                return Some(event);
            }
        }
    }

    /// The first message of an entry whose turn has come; more follow out of `opened`.
    #[inline]
    pub(super) fn open(&mut self, origin: NodeId, content: Content<M>) -> Option<Event<M>> {
        match content {
            Content::Local(message) => Some(Event::Local { origin, message }),
            Content::Frames(run) => {
                self.opened = Some(Opened { origin, run, next: 0, order: Order::NATIVE, of_change: false });
                self.next_message()
            }
            Content::Copy(_) => None,
        }
    }

    /// The next message of the frames whose turn has come.
    #[inline]
    pub(super) fn next_message(&mut self) -> Option<Event<M>> {
        let opened = self.opened.as_mut()?;
        if opened.next > 0 {
            let assemblers = if opened.of_change { &mut self.change_assemblers } else { &mut self.assemblers };
            if let Some(assembler) = assemblers.get_mut(&opened.origin) {
                if let Some(piece) = assembler.next(opened.run.bytes()) {
                    let Opened { origin, order, .. } = *opened;
                    return Some(Event::Delivery(Delivery { origin, order, piece }));
                }
                self.counters.bad_frames += u64::from(assembler.take_discarded());
            }
        }
        // That only changes between two messages, so it holds for all frames up to the next one.
        opened.of_change = self.receives_change;
        let assemblers = if opened.of_change { &mut self.change_assemblers } else { &mut self.assemblers };
        let assembler = assemblers.entry(opened.origin).or_default();
        while opened.next < opened.run.len() {
            let frame = opened.run.frame(opened.next);
            let start = opened.next * opened.run.stride();
            opened.next += 1;
            if opened.next == 1 {
                // All frames of a run are of one sender.
                let Ok(header) = FrameHeader::decode(frame) else { continue };
                opened.order = header.order;
            }
            let payload = start + MCAST_HEADER..start + frame.len();
            if frame.len() < MCAST_HEADER || assembler.open(opened.run.bytes(), payload, opened.order).is_err() {
                self.counters.bad_frames += 1;
                continue;
            }
            if let Some(piece) = assembler.next(opened.run.bytes()) {
                let Opened { origin, order, .. } = *opened;
                return Some(Event::Delivery(Delivery { origin, order, piece }));
            }
            self.counters.bad_frames += u64::from(assembler.take_discarded());
        }
        self.opened = None;
        None
    }

    /// Offers the whole messages that remain in the open frame to `take`, with their memory, until it declines one.
    #[inline]
    pub fn take_whole_messages(&mut self, mut take: impl FnMut(&Bytes, Range<usize>) -> bool) {
        let Some(opened) = self.opened.as_ref().filter(|opened| opened.next > 0 && !opened.of_change) else { return };
        if let Some(assembler) = self.assemblers.get_mut(&opened.origin) {
            let memory = opened.run.bytes();
            assembler.take_whole(memory, |range| take(memory, range));
        }
    }

    /// Where the message lies that was delivered last.
    #[inline]
    pub fn found(&self, delivery: &Delivery) -> Option<Found<'_>> {
        let opened = self.opened.as_ref()?;
        Some(match &delivery.piece {
            Piece::Inside(range) => Found::Inside(opened.run.bytes(), range.clone()),
            Piece::Joined => {
                let assemblers = if opened.of_change { &self.change_assemblers } else { &self.assemblers };
                Found::Joined(assemblers.get(&opened.origin)?.joined())
            }
        })
    }
}
