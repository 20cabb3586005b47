//! Limits the deliveries of one call into the node. A single input, such as a retransmission, can otherwise release a
//! whole window of messages for a thousand clients.

use crate::time::{Instant, Span};

/// Delivery pauses once a call has queued this many outputs. The daemon needs between 3 and 30 ms to carry them out.
const OUTPUTS: usize = 32_768;
/// Applying this many bytes of a control service's messages costs about as much as one output.
const BYTES_PER_OUTPUT: usize = 32;

/// The work that is left until delivery pauses. Only a tick ends a pause, so the daemon can do other work in between.
#[derive(Debug)]
pub struct DeliveryBudget {
    limit: usize,
    /// The number of queued outputs at which delivery pauses: `limit` less the charges, or 0 during a pause.
    left: usize,
    /// The length of a pause: zero, except in the simulator.
    interval: Span,
    /// When delivery resumes. The field stays `Some` from the first pause until everything is delivered.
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

    /// Charges the budget for delivering a control service's message of this many `bytes`.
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

    /// Resets the budget after everything was delivered. Returns whether delivery had been paused.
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
