//! Predicts a pause in the traffic from the latest pauses of the same kind.

use crate::time::Span;

/// Stands for a pause that did not end in the expected way.
pub(super) const ENDLESS: Span = Span(u64::MAX);

/// The latest four pauses. Two of them make a prediction. A single late message therefore changes nothing, and a new
/// pattern is learnt within three messages.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pauses([Span; 4]);

impl Default for Pauses {
    fn default() -> Pauses {
        Pauses([ENDLESS; 4])
    }
}

impl Pauses {
    /// Just enough pauses of this length to predict another.
    pub fn of(pause: Span) -> Pauses {
        Pauses([pause, pause, ENDLESS, ENDLESS])
    }

    #[inline]
    pub fn record(&mut self, pause: Span) {
        let [first, second, third, _] = self.0;
        self.0 = [pause, first, second, third];
    }

    /// If the next pause is likely to end within `limit`, returns the longest recent pause that did.
    pub fn expected_within(&self, limit: Span) -> Option<Span> {
        let short = || self.0.into_iter().filter(|pause| *pause <= limit);
        if 2 * short().count() < self.0.len() {
            return None;
        }
        short().max()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn half_of_the_latest_pauses_make_a_prediction() {
        let mut pauses = Pauses::default();
        let expected = [3, 5, 90, 4, 90, 90].map(|pause| {
            pauses.record(Span(pause));
            pauses.expected_within(Span(10)).map(|pause| pause.0)
        });
        assert_eq!(expected, [None, Some(5), Some(5), Some(5), Some(5), None]);
    }
}
