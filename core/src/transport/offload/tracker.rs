//! Follows this node's batches on the current ring, from the frames that it sends and receives.
//!
//! The tracker tells new frames from retransmissions, collects the retransmit requests for each sampled batch, and
//! hands a sample over once the token shows that all members have its frames.

use std::collections::VecDeque;

use evensong_proto::ids::RingId;

use super::sample::{Sample, RESENDS_MAX};
use crate::run::Run;
use crate::seq::Seq;
use crate::time::{Instant, Span};
use crate::transport::headers::{data_header, token};
use crate::wire::frame::{Mcast, RELAYED};
use crate::wire::token::Token;

/// The maximum number of batches that are tracked at a time.
const SAMPLES_MAX: usize = 64;
/// If a token needs `RESENDS_MAX` retransmissions and no frame at all arrives for this long, the network is away. A
/// late token alone shows nothing, because it is lost together with the batch in which it travels.
const OUTAGE_MIN: Span = Span::from_millis(1000);

/// The kind of an outgoing run of frames.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outgoing {
    NewData,
    Token,
    /// Retransmissions and membership frames.
    Other,
}

/// How a received frame relates to the ones before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reception {
    Continues,
    /// It is the first on this ring, or the first after an outage of the network.
    StartsOver,
}

/// The latest token that this node has received.
#[derive(Clone, Copy, Debug)]
struct Received {
    /// It counts the token's hops.
    token_seq: Seq,
    aru: Seq,
}

/// The batches that not all members have confirmed yet.
#[derive(Debug, Default)]
pub struct Tracker {
    /// The ring on which this node last sent.
    ring: RingId,
    /// The highest sequence number assigned so far. Outgoing frames up to it are retransmissions, unless they are
    /// relayed.
    highest: Option<Seq>,
    token: Option<Received>,
    /// How often this node has sent a token since that one arrived.
    tokens_sent: u32,
    /// When the last frame of any kind arrived; `None` before the first one on this ring.
    last_arrival: Option<Instant>,
    samples: VecDeque<Sample>,
}

impl Tracker {
    /// Records outgoing frames, and returns their kind.
    pub fn on_send(&mut self, run: &Run) -> Outgoing {
        if let Some(token) = token(run.frame(0)) {
            self.enter(token.ring);
            self.tokens_sent = self.tokens_sent.saturating_add(1);
            return Outgoing::Token;
        }
        let Some(Mcast { ring, seq, encapsulated, .. }) = data_header(run.frame(0)) else { return Outgoing::Other };
        self.enter(ring);
        // A relayed frame (one that each member forwards to its successor) is new even if `highest` covers it. The
        // token that follows the frame may have been read already, and has then raised `highest`.
        let is_new = encapsulated == RELAYED || self.highest.is_none_or(|highest| highest.is_before(seq));
        if is_new {
            self.advance(seq.plus(run.len() as u32 - 1));
            return Outgoing::NewData;
        }
        if let Some(sample) = self.samples.iter_mut().find(|sample| sample.first() == seq) {
            sample.on_resend();
        }
        Outgoing::Other
    }

    /// Whether another batch can be tracked.
    pub fn has_room(&self) -> bool {
        self.samples.len() < SAMPLES_MAX
    }

    /// Tracks a batch that has just been sent.
    pub fn add(&mut self, sample: Sample) {
        self.samples.push_back(sample);
    }

    /// Forgets all batches.
    pub fn clear(&mut self) {
        self.samples.clear();
    }

    /// Records that a frame has arrived. If it ends an outage, the tracked batches are forgotten.
    pub fn on_arrival(&mut self, now: Instant) -> Reception {
        let Some(previous) = self.last_arrival.replace(now) else { return Reception::StartsOver };
        let ends_outage = self.tokens_sent > RESENDS_MAX && now.since(previous) >= OUTAGE_MIN;
        if !ends_outage {
            return Reception::Continues;
        }
        self.clear();
        Reception::StartsOver
    }

    /// Counts a retransmission by another member as a request. That member has removed the request from the token, so
    /// this node would not see it otherwise.
    pub fn on_data(&mut self, run: &Run) {
        let Some(newest) = self.samples.back().map(Sample::last) else { return };
        for frame in run.frames() {
            let Some(header) = data_header(frame) else { return };
            // Retransmissions precede the new frames of a visit.
            if !header.seq.is_up_to(newest) {
                return;
            }
            self.on_request(header.ring, header.seq);
        }
    }

    /// Records a received token. Returns the sequence number up to which all members have all frames: the lower aru of
    /// the last two tokens. Returns `None` for the first token of a ring, for a token that is not newer than the last
    /// one, and for another ring's token.
    pub fn on_token(&mut self, token: &Token) -> Option<Seq> {
        let is_old = self.token.is_some_and(|latest| token.token_seq.is_up_to(latest.token_seq));
        if token.ring != self.ring || is_old {
            return None;
        }
        self.advance(token.seq);
        self.tokens_sent = 0;
        for (ring, seq) in token.rtr.iter() {
            self.on_request(*ring, *seq);
        }
        let previous = self.token.replace(Received { token_seq: token.token_seq, aru: token.aru })?;
        Some(if token.aru.is_before(previous.aru) { token.aru } else { previous.aru })
    }

    /// Takes the oldest sample, if all its frames are among those up to `stable`.
    pub fn take_confirmed(&mut self, stable: Seq) -> Option<Sample> {
        let oldest = self.samples.front()?;
        if !oldest.last().is_up_to(stable) {
            return None;
        }
        self.samples.pop_front()
    }

    fn enter(&mut self, ring: RingId) {
        if ring != self.ring {
            *self = Tracker { ring, ..Tracker::default() };
        }
    }

    fn advance(&mut self, seq: Seq) {
        let is_covered = self.highest.is_some_and(|highest| seq.is_before(highest));
        if !is_covered {
            self.highest = Some(seq);
        }
    }

    fn on_request(&mut self, ring: RingId, seq: Seq) {
        if ring != self.ring {
            return;
        }
        if let Some(sample) = self.samples.iter_mut().find(|sample| sample.covers(seq)) {
            sample.on_request(seq);
        }
    }
}
