//! Recognizes clients that *stream*: they send without waiting for a reply or a delivery.
//!
//! Each poll of a request queue takes its cache lines away from the client's CPU. A streaming client is therefore
//! faster if the loop polls less often, and takes more requests each time. A client that waits for each of its messages
//! would only be delayed by that.

use std::time::Duration;

/// The least time between two polls of a streaming client's queue.
pub const STREAM_POLL: Duration = Duration::from_micros(2);

/// The number of requests that the last two iterations have served.
#[derive(Debug, Default)]
pub struct Streaming {
    previous: u32,
    current: u32,
}

impl Streaming {
    #[inline]
    pub fn start_iteration(&mut self) {
        self.previous = self.current;
        self.current = 0;
    }

    #[inline]
    pub fn on_served(&mut self, requests: u32) {
        self.current = self.current.saturating_add(requests);
    }

    /// Whether both iterations have found requests, and one of them several. A client that waits never queues several.
    #[inline]
    pub fn is_evident(&self) -> bool {
        let is_unbroken = self.previous > 0 && self.current > 0;
        let found_several = self.previous > 1 || self.current > 1;
        is_unbroken && found_several
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neither_single_requests_nor_a_lone_burst_are_a_stream() {
        let mut streaming = Streaming::default();
        let verdicts = [1, 1, 1, 0, 9, 0, 1, 2, 1, 1].map(|requests| {
            streaming.start_iteration();
            streaming.on_served(requests);
            streaming.is_evident()
        });
        assert_eq!(verdicts, [false, false, false, false, false, false, false, true, true, false]);
    }
}
