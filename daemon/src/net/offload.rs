//! Keeps the ring working on a network path where GSO batches are lost although the kernel accepts them.
//!
//! Only new data, and a token right behind it, may leave in a batch. Retransmissions and membership frames are single
//! datagrams, so the ring makes progress wherever corosync does. Totem's retransmit requests and the token's aru show
//! what became of each batch, which needs no support from the peers. They do not show which peer lost a batch, so
//! offload is switched off for all peers.

mod losses;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use evensong_core::output::{LogEvent, LogLevel};
use evensong_core::run::Run;
use evensong_core::seq::Seq;
use evensong_core::wire::frame::{FrameHeader, FrameType, Mcast, RELAYED};
use evensong_core::wire::token::Token;
use evensong_proto::ids::RingId;

use self::losses::Losses;
use super::port::RUN_BYTES;
use super::{Event, Outbox};

/// A trial succeeds when this many batches have arrived. A path that loses a quarter of them fails long before that.
const TRIAL_BATCHES: u32 = 256;
/// The first pause until batches are tried again. The pause doubles with each failed trial, up to `PAUSE_MAX`.
const PAUSE_MIN: Duration = Duration::from_secs(30);
const PAUSE_MAX: Duration = Duration::from_secs(16 * 60);
/// The maximum number of batches that are tracked at a time.
const SAMPLES_MAX: usize = 64;
/// How many leading frames of a batch are tracked. The batch counts as lost only if members request the retransmission
/// of all of them. Other kinds of loss rarely hit them all: an overflowing queue drops the tail, and random loss spares
/// some frames.
const SAMPLE_FRAMES: usize = 4;
/// If the first frame of a batch needs this many retransmissions, single datagrams are being lost too, so the loss is
/// not blamed on GSO.
const RESENDS_MAX: u32 = 3;
/// If a token needs `RESENDS_MAX` retransmissions and no frame at all arrives for this long, the network is away. A late
/// token alone shows nothing, because it is lost together with the batch in which it travels.
const OUTAGE_MIN: Duration = Duration::from_secs(1);

/// The leading frames of a batch, tracked until all members have confirmed them.
#[derive(Debug)]
struct Sample {
    first: Seq,
    /// How many frames are tracked, at most `SAMPLE_FRAMES`.
    frames: u32,
    /// The size of the whole batch in bytes.
    bytes: usize,
    /// One bit for each frame that a member has requested.
    requested: u8,
    /// How often this node has retransmitted the first frame.
    resends: u32,
}

impl Sample {
    /// Samples the batch that starts with the first frame of the largest size in `outbox`. Returns `None` if `outbox`
    /// is empty or that frame is not a data frame. A batch consists of consecutive frames of one size, and may end with
    /// one shorter frame.
    fn of(outbox: &Outbox) -> Option<Sample> {
        let runs = outbox.runs();
        let size = runs.iter().map(|(_, run)| run.stride()).max()?;
        let runs = &runs[runs.iter().position(|(_, run)| run.stride() == size)?..];
        let first = data_header(runs[0].1.frame(0))?.seq;
        let mut sample = Sample { first, frames: 0, bytes: 0, requested: 0, resends: 0 };
        for (at, frame) in runs.iter().flat_map(|(_, run)| run.frames()).enumerate() {
            sample.frames += u32::from(at < SAMPLE_FRAMES && frame.len() == size && data_header(frame).is_some());
            sample.bytes = RUN_BYTES.min(sample.bytes + frame.len());
            if frame.len() < size || sample.bytes == RUN_BYTES {
                break;
            }
        }
        Some(sample)
    }

    fn last(&self) -> Seq {
        self.first.plus(self.frames - 1)
    }
}

/// Follows this node's batches on the current ring.
#[derive(Debug, Default)]
struct Tracker {
    /// The ring on which this node last sent.
    ring: RingId,
    /// The highest sequence number assigned so far. Outgoing frames up to it are retransmissions, unless they are
    /// relayed.
    highest: Option<Seq>,
    /// The `token_seq` (which counts hops) and aru of the last token received.
    token: Option<(Seq, Seq)>,
    /// How often this node has sent a token since that one arrived.
    tokens_sent: u32,
    /// When the last frame of any kind arrived; `None` before the first one on this ring.
    last_arrival: Option<Instant>,
    samples: VecDeque<Sample>,
}

impl Tracker {
    fn enter(&mut self, ring: RingId) {
        if ring != self.ring {
            *self = Tracker { ring, ..Tracker::default() };
        }
    }

    fn advance(&mut self, seq: Seq) {
        self.highest = self.highest.filter(|highest| seq.is_before(*highest)).or(Some(seq));
    }

    /// Records outgoing frames, and returns whether they may leave in a batch. A token may do so only if
    /// `follows_batch` says that the frames before it may.
    fn on_send(&mut self, run: &Run, follows_batch: bool) -> bool {
        if let Some(token) = token(run.frame(0)) {
            self.enter(token.ring);
            self.tokens_sent = self.tokens_sent.saturating_add(1);
            return follows_batch;
        }
        let Some(Mcast { ring, seq, encapsulated, .. }) = data_header(run.frame(0)) else { return false };
        self.enter(ring);
        // A relayed frame (one that each member forwards to its successor) is new even if `highest` covers it. The
        // token that follows the frame may have been read already, and has then raised `highest`.
        let is_new = encapsulated == RELAYED || self.highest.is_none_or(|highest| highest.is_before(seq));
        if is_new {
            self.advance(seq.plus(run.len() as u32 - 1));
        } else if let Some(sample) = self.samples.iter_mut().find(|sample| sample.first == seq) {
            sample.resends += 1;
        }
        is_new
    }

    fn on_request(&mut self, ring: RingId, seq: Seq) {
        let covers = |sample: &&mut Sample| seq.distance_from(sample.first) < sample.frames;
        if let Some(sample) = self.samples.iter_mut().find(covers).filter(|_| ring == self.ring) {
            sample.requested |= 1 << seq.distance_from(sample.first);
        }
    }

    /// Counts a retransmission by another member as a request. That member has removed the request from the token, so
    /// this node would not see it otherwise.
    fn on_data(&mut self, run: &Run) {
        let Some(newest) = self.samples.back().map(Sample::last) else { return };
        // Retransmissions precede the new frames of a visit.
        for header in run.frames().map_while(data_header).take_while(|header| header.seq.is_up_to(newest)) {
            self.on_request(header.ring, header.seq);
        }
    }

    /// Records that a frame has arrived, and returns whether it ends an outage.
    fn ends_outage(&mut self, now: Instant) -> bool {
        let Some(previous) = self.last_arrival.replace(now) else { return false };
        self.tokens_sent > RESENDS_MAX && now - previous >= OUTAGE_MIN
    }

    fn take_confirmed(&mut self, stable: Seq) -> Option<Sample> {
        self.samples.front().filter(|sample| sample.last().is_up_to(stable))?;
        self.samples.pop_front()
    }

    /// Records a received token. Returns the sequence number up to which all members have all frames: the lower aru of
    /// the last two tokens. Returns `None` for the first token of a ring, for a token that is not newer than the last
    /// one, and for another ring's token.
    fn on_token(&mut self, token: &Token) -> Option<Seq> {
        if token.ring != self.ring || self.token.is_some_and(|(hops, _)| token.token_seq.is_up_to(hops)) {
            return None;
        }
        self.advance(token.seq);
        self.tokens_sent = 0;
        token.rtr.iter().for_each(|(ring, seq)| self.on_request(*ring, *seq));
        let (_, previous) = self.token.replace((token.token_seq, token.aru))?;
        Some(if token.aru.is_before(previous) { token.aru } else { previous })
    }
}

/// The time from switching offload off until batches have proved to work again.
#[derive(Debug)]
struct Trial {
    /// For how long offload was switched off.
    pause: Duration,
    /// The size in bytes of the smallest lost batch. Smaller batches do not count.
    bytes: usize,
    /// How many batches have arrived since the pause.
    arrived: u32,
}

/// Decides which frames may leave in GSO batches.
#[derive(Debug, Default)]
pub struct OffloadGuard {
    tracker: Tracker,
    losses: Losses,
    trial: Option<Trial>,
    paused_until: Option<Instant>,
    /// Consecutive outgoing frames. Batching is either allowed for all of them or forbidden for all of them.
    part: Outbox,
    event: Option<Event>,
}

impl OffloadGuard {
    /// Empties `outbox` through `send`, in order, in parts that either allow batches or do not. `send` empties a part
    /// and returns whether it made a batch.
    pub fn send(&mut self, outbox: &mut Outbox, now: Instant, mut send: impl FnMut(&mut Outbox) -> bool) {
        self.paused_until.take_if(|until| *until <= now);
        let mut batching = false;
        for (to, run) in outbox.drain() {
            batching = self.tracker.on_send(&run, batching) && self.paused_until.is_none();
            if batching != self.part.batching() {
                self.flush(&mut send);
                self.part.set_batching(batching);
            }
            self.part.push(to, run);
        }
        self.flush(&mut send);
    }

    fn flush(&mut self, send: &mut impl FnMut(&mut Outbox) -> bool) {
        if self.part.is_empty() {
            return;
        }
        let is_tracked = self.part.batching() && self.tracker.samples.len() < SAMPLES_MAX;
        let sample = is_tracked.then(|| Sample::of(&self.part)).flatten();
        if send(&mut self.part) {
            self.tracker.samples.extend(sample);
        }
    }

    /// Inspects received frames before the ring handles them.
    pub fn receive(&mut self, run: &Run, now: Instant) {
        // The losses of several outages must not add up. An outage either breaks the ring or holds up its token.
        let is_new_ring = self.tracker.last_arrival.is_none();
        let ends_outage = self.tracker.ends_outage(now);
        if ends_outage {
            self.tracker.samples.clear();
        }
        if is_new_ring || ends_outage {
            self.losses = Losses::default();
        }
        self.tracker.on_data(run);
        let Some(stable) = token(run.frame(run.len() - 1)).and_then(|token| self.tracker.on_token(&token)) else {
            return;
        };
        while let Some(sample) = self.tracker.take_confirmed(stable) {
            if sample.requested.count_ones() < sample.frames {
                self.on_arrival(&sample);
            } else if sample.resends < RESENDS_MAX {
                self.on_loss(sample.bytes, now);
            }
        }
    }

    /// Takes the pending log message.
    pub fn poll_event(&mut self) -> Option<Event> {
        self.event.take()
    }

    fn on_arrival(&mut self, sample: &Sample) {
        // Random loss of single datagrams hits some frames of a batch, and often the only frame of the shortest ones.
        // Either kind of sample shows that this may explain the earlier losses.
        if sample.requested != 0 || sample.frames == 1 {
            self.losses.dismiss(sample.bytes);
        } else {
            self.losses.add_arrival(sample.bytes);
        }
        let Some(trial) = self.trial.as_mut().filter(|trial| trial.bytes <= sample.bytes) else { return };
        trial.arrived += 1;
        if trial.arrived == TRIAL_BATCHES {
            self.trial = None;
            self.log(LogLevel::Notice, "GSO batches arrive again; segmentation offload is on".to_owned());
        }
    }

    fn on_loss(&mut self, bytes: usize, now: Instant) {
        self.losses.add_loss(bytes);
        if !self.losses.is_excessive() {
            return;
        }
        let Losses { lost, arrived, smallest } = std::mem::take(&mut self.losses);
        let (level, pause) = match &self.trial {
            None => (LogLevel::Warning, PAUSE_MIN),
            Some(failed) => (LogLevel::Info, PAUSE_MAX.min(2 * failed.pause)),
        };
        self.trial = Some(Trial { pause, bytes: smallest, arrived: 0 });
        self.paused_until = Some(now + pause);
        self.tracker.samples.clear();
        let text = format!(
            "Single datagrams from this node arrive, but {lost} of {} GSO batches did not: segmentation offload is \
             off, and is tried again in {} s. Check the kernel, the network driver and the path, or set \
             evensong.offload to no",
            lost + arrived,
            pause.as_secs()
        );
        self.log(level, text);
    }

    #[track_caller]
    fn log(&mut self, level: LogLevel, text: String) {
        self.event = Some(Event::Log(LogEvent::new(level, "TOTEM", text)));
    }
}

fn data_header(frame: &[u8]) -> Option<Mcast> {
    let header = FrameHeader::decode(frame).ok().filter(|header| header.kind == FrameType::Mcast)?;
    Mcast::decode(frame, header.order).ok()
}

/// Decodes a frame if it is a regular token.
pub(super) fn token(frame: &[u8]) -> Option<Token> {
    let header = FrameHeader::decode(frame).ok().filter(|header| header.kind == FrameType::Token)?;
    Token::decode(frame, header.order).ok()
}
