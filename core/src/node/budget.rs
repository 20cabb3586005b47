//! Limits what one call delivers, because one input can release a whole window for a thousand readers.

use crate::time::{Instant, Span};

/// Outputs of one call. The daemon needs between 3 and 30 ms for them.
const OUTPUTS: usize = 32_768;
/// Applying this many bytes of a control service's messages costs about as much as one output.
const BYTES_PER_OUTPUT: usize = 32;

/// The work that is left until delivery pauses. Only a tick ends a pause, so the caller's other work gets its turn.
#[derive(Debug)]
pub struct DeliveryBudget {
    limit: usize,
    left: usize,
    /// The length of a pause: zero, except in the simulator.
    interval: Span,
    /// Set from a pause until everything is delivered.
    resume_at: Option<Instant>,
}

impl Default for DeliveryBudget {
    fn default() -> DeliveryBudget {
        DeliveryBudget::new(OUTPUTS, Span(0))
    }
}

impl DeliveryBudget {
    pub fn new(limit: usize, interval: Span) -> DeliveryBudget {
        DeliveryBudget { limit, left: limit, interval, resume_at: None }
    }

    /// Counts a message of a control service.
    pub fn charge(&mut self, bytes: usize) {
        self.left = self.left.saturating_sub(1 + bytes / BYTES_PER_OUTPUT);
    }

    /// Whether a call that has queued this many `outputs` should stop.
    #[inline]
    pub fn is_spent(&self, outputs: usize) -> bool {
        outputs >= self.left
    }

    pub fn exhaust(&mut self) {
        self.left = 0;
    }

    pub fn pause(&mut self, now: Instant) {
        self.exhaust();
        self.resume_at.get_or_insert(now.after(self.interval));
    }

    /// Everything is delivered. Returns whether that took a pause.
    #[inline]
    pub fn finish(&mut self) -> bool {
        self.left = self.limit;
        self.resume_at.take().is_some()
    }

    pub fn tick(&mut self, now: Instant) {
        if self.resume_at.is_some_and(|at| at <= now) {
            (self.left, self.resume_at) = (self.limit, Some(now.after(self.interval)));
        }
    }

    /// When [`DeliveryBudget::tick`] is due.
    pub fn deadline(&self) -> Option<Instant> {
        self.resume_at
    }
}
