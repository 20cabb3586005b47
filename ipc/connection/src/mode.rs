//! The modes of a dispatch call, and what they decide: when the call ends, and what it waits for.

/// How many events a dispatch call delivers, and whether it waits for them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Waits for one event.
    One,
    /// All pending events. It waits only for those that are already in the daemon's backlog.
    All,
    /// Events until the connection ends.
    Blocking,
    /// One event if there is one, else `CS_ERR_TRY_AGAIN`.
    OneNonblocking,
}

impl Mode {
    /// Whether a call ends after its first event.
    #[inline]
    pub fn is_limited_to_one(self) -> bool {
        matches!(self, Mode::One | Mode::OneNonblocking)
    }
}

/// How far a dispatch call has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// The call may take another event, and has not begun one.
    BetweenEvents,
    /// The call has taken some fragments of a message, and more are to come.
    InMessage,
    /// The call is limited to one event, and has delivered that event.
    LimitReached,
}

/// The mode of one dispatch call, and how far that call has come.
#[derive(Clone, Copy, Debug)]
pub struct CallProgress {
    mode: Mode,
    stage: Stage,
}

impl CallProgress {
    /// The progress of a call that has just started.
    #[inline]
    pub fn new(mode: Mode) -> CallProgress {
        CallProgress { mode, stage: Stage::BetweenEvents }
    }

    /// The mode of the call.
    #[inline]
    pub fn mode(self) -> Mode {
        self.mode
    }

    /// Records that the call has taken a fragment that does not complete its message.
    #[inline]
    pub fn count_fragment(&mut self) {
        self.stage = Stage::InMessage;
    }

    /// Records that the call has taken a complete event.
    #[inline]
    pub fn count_event(&mut self) {
        self.stage = if self.mode.is_limited_to_one() { Stage::LimitReached } else { Stage::BetweenEvents };
    }

    /// Whether the call has taken only a part of a message.
    #[inline]
    pub fn is_in_message(self) -> bool {
        self.stage == Stage::InMessage
    }

    /// Whether the call must take no further event.
    #[inline]
    pub fn is_limit_reached(self) -> bool {
        self.stage == Stage::LimitReached
    }

    /// Whether a nonblocking call that finds the ring buffer empty waits for the daemon's backlog. The events there are
    /// already pending, so the wait does not break the promise not to block. `had_backlog` is true if the daemon had a
    /// backlog just before the ring buffer was found empty.
    #[inline]
    pub fn awaits_backlog(self, had_backlog: bool) -> bool {
        // A call that has begun a fragmented message waits for the rest in any mode.
        if self.is_in_message() {
            return true;
        }
        self.mode == Mode::All && had_backlog
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_complete_event_ends_a_call_that_is_limited_to_one() {
        for mode in [Mode::One, Mode::OneNonblocking] {
            let mut progress = CallProgress::new(mode);
            progress.count_fragment();
            assert!(!progress.is_limit_reached());
            progress.count_event();
            assert!(progress.is_limit_reached());
        }
    }

    #[test]
    fn the_other_calls_continue_after_an_event() {
        for mode in [Mode::All, Mode::Blocking] {
            let mut progress = CallProgress::new(mode);
            progress.count_fragment();
            progress.count_event();
            assert!(!progress.is_limit_reached());
            assert!(!progress.is_in_message());
        }
    }

    #[test]
    fn between_events_only_a_call_for_all_events_awaits_a_backlog() {
        let had_backlog = true;
        assert!(CallProgress::new(Mode::All).awaits_backlog(had_backlog));
        assert!(!CallProgress::new(Mode::All).awaits_backlog(!had_backlog));
        assert!(!CallProgress::new(Mode::OneNonblocking).awaits_backlog(had_backlog));
    }

    #[test]
    fn a_call_awaits_the_rest_of_a_message() {
        let had_backlog = false;
        for mode in [Mode::All, Mode::OneNonblocking] {
            let mut progress = CallProgress::new(mode);
            progress.count_fragment();
            assert!(progress.awaits_backlog(had_backlog));
        }
    }
}
