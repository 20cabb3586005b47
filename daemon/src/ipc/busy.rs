//! Holds a cpg join back until the ring has delivered its client's previous leave.
//!
//! The node would answer that join with `CS_ERR_BUSY`, and the libraries would repeat it until it succeeds. A join that
//! stays in its queue is executed as soon as the leave has been delivered instead. If that takes long, the node gets
//! the join after all, because it may have another answer by now, such as that of a membership change.

use evensong_core::time::{Instant, Span};

/// The longest wait of one request.
const WAIT_MAX: Span = Span::from_millis(20);

/// The wait of one client's join.
#[derive(Debug, Default)]
pub struct BusyJoin {
    waits_until: Option<Instant>,
}

impl BusyJoin {
    /// Whether the join must stay in its queue. `is_busy` says whether the node would answer it with `CS_ERR_BUSY`.
    pub fn must_wait(&mut self, is_busy: bool, now: Instant) -> bool {
        let until = self.waits_until.take().unwrap_or(now.after(WAIT_MAX));
        let must_wait = is_busy && now < until;
        if must_wait {
            self.waits_until = Some(until);
        }
        must_wait
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_request_waits_until_the_leave_is_delivered_or_its_time_is_up() {
        let mut join = BusyJoin::default();
        let mut must_wait = |(is_busy, ms)| join.must_wait(is_busy, Instant(1).after(Span::from_millis(ms)));
        assert_eq!([(true, 0), (true, 19), (true, 20)].map(&mut must_wait), [true, true, false]);
        assert_eq!([(true, 21), (false, 22)].map(&mut must_wait), [true, false]);
        assert_eq!([(true, 40), (true, 59)].map(&mut must_wait), [true, true]);
    }
}
