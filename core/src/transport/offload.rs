//! Keeps the ring working on a network path where GSO batches are lost although the kernel accepts them.
//!
//! Only new data, and a token right behind it, may leave in a batch. Retransmissions and membership frames are single
//! datagrams, so the ring makes progress wherever corosync does. Totem's retransmit requests and the token's aru show
//! what became of each batch, which needs no support from the peers. They do not show which peer lost a batch, so
//! offload is switched off for all peers.

mod losses;
mod sample;
#[cfg(test)]
mod tests;
mod tracker;

use self::losses::Losses;
use self::sample::{Sample, Verdict};
use self::tracker::{Outgoing, Reception, Tracker};
use super::headers::token;
use super::outbox::Outbox;
use crate::output::{LogEvent, LogLevel};
use crate::run::Run;
use crate::time::{Instant, Span};

/// A trial succeeds when this many batches have arrived. A path that loses a quarter of them fails long before that.
const TRIAL_BATCHES: u32 = 256;
/// The first pause until batches are tried again. The pause doubles with each failed trial, up to `PAUSE_MAX`.
const PAUSE_MIN: Span = Span::from_millis(30_000);
const PAUSE_MAX: Span = Span::from_millis(16 * 60_000);

/// The time from switching offload off until batches have proved to work again.
#[derive(Debug)]
struct Trial {
    /// For how long offload was switched off.
    pause: Span,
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
    log: Option<LogEvent>,
}

impl OffloadGuard {
    /// Empties `outbox` through `send`, in order, in parts that either allow batches or do not. `send` empties a part
    /// and returns whether it made a batch.
    pub fn send(&mut self, outbox: &mut Outbox, now: Instant, mut send: impl FnMut(&mut Outbox) -> bool) {
        if self.paused_until.is_some_and(|until| until <= now) {
            self.paused_until = None;
        }
        let mut batching = false;
        for (to, run) in outbox.drain() {
            batching = match self.tracker.on_send(&run) {
                Outgoing::NewData => self.paused_until.is_none(),
                // A token may join the batch of the frames before it.
                Outgoing::Token => batching,
                Outgoing::Other => false,
            };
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
        let is_tracked = self.part.batching() && self.tracker.has_room();
        let sample = if is_tracked { Sample::of(&self.part) } else { None };
        let has_made_batch = send(&mut self.part);
        if !has_made_batch {
            return;
        }
        if let Some(sample) = sample {
            self.tracker.add(sample);
        }
    }

    /// Inspects received frames before the ring handles them.
    pub fn receive(&mut self, run: &Run, now: Instant) {
        // The losses of several outages must not add up. An outage either breaks the ring or holds up its token.
        let reception = self.tracker.on_arrival(now);
        if reception == Reception::StartsOver {
            self.losses = Losses::default();
        }
        self.tracker.on_data(run);
        let Some(token) = token(run.frame(run.len() - 1)) else { return };
        let Some(stable) = self.tracker.on_token(&token) else { return };
        while let Some(sample) = self.tracker.take_confirmed(stable) {
            self.count(&sample, now);
        }
    }

    /// Takes the pending log message.
    #[inline]
    pub fn poll_log(&mut self) -> Option<LogEvent> {
        self.log.take()
    }

    fn count(&mut self, sample: &Sample, now: Instant) {
        let bytes = sample.bytes();
        match sample.verdict() {
            Verdict::Arrived => {
                self.losses.add_arrival(bytes);
                self.advance_trial(bytes);
            }
            Verdict::SuggestsRandomLoss => {
                self.losses.dismiss(bytes);
                self.advance_trial(bytes);
            }
            Verdict::Lost => self.on_loss(bytes, now),
            Verdict::Inconclusive => {}
        }
    }

    /// Counts a batch of this size that was not lost as a whole.
    fn advance_trial(&mut self, bytes: usize) {
        let Some(trial) = &mut self.trial else { return };
        if bytes < trial.bytes {
            return;
        }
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
            Some(failed) => (LogLevel::Info, PAUSE_MAX.min(failed.pause * 2)),
        };
        self.trial = Some(Trial { pause, bytes: smallest, arrived: 0 });
        self.paused_until = Some(now + pause);
        self.tracker.clear();
        let text = format!(
            "Single datagrams from this node arrive, but {lost} of {} GSO batches did not: segmentation offload is \
             off, and is tried again in {} s. Check the kernel, the network driver and the path, or set \
             evensong.offload to no",
            lost + arrived,
            pause.as_millis() / 1000
        );
        self.log(level, text);
    }

    #[track_caller]
    fn log(&mut self, level: LogLevel, text: String) {
        self.log = Some(LogEvent::new(level, "TOTEM", text));
    }
}
