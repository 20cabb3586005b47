//! The measured round trip of a path.

use crate::time::Span;

/// The latest round trip, and how long one may take. Jitter and queues make single round trips much longer than the
/// usual one, so a packet must not count as lost until the longest recent one has passed (compare RFC 9002).
#[derive(Clone, Copy, Debug, Default)]
pub struct RoundTrip {
    latest: Span,
    /// The longest recent sample. Each further sample lowers it by an eighth.
    peak: Span,
}

impl RoundTrip {
    pub fn record(&mut self, sample: Span) {
        (self.latest, self.peak) = (sample, sample.max(self.peak - self.peak / 8));
    }

    pub fn forget_peak(&mut self) {
        self.peak = self.latest;
    }

    pub fn latest(self) -> Span {
        self.latest
    }

    /// The time after which an answer is probably lost rather than late.
    pub fn limit(self) -> Span {
        self.peak * 2
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_rises_at_once_and_falls_slowly() {
        let mut round_trip = RoundTrip::default();
        let limits = [10, 800, 10, 10].map(|ms| {
            round_trip.record(Span::from_millis(ms));
            round_trip.limit().as_millis()
        });
        assert_eq!(limits, [20, 1600, 1400, 1225]);
    }
}
