//! Matches SA Forum events against the filters of subscriptions.
//!
//! Matching runs in the event loop, so its time must be bounded. Filters and patterns are truncated at their first NUL
//! in advance, so a comparison need not search for it, and reads no more of a pattern than the filter's length.
//! Comparing an event with a subscription thus takes time proportional to [`Subscription::cost`] at most, regardless of
//! the event's size.

use std::ops::Range;

use evensong_proto::saf::evt::{self, EventRef, Filter};

/// The cost of a subscription, and of each of its filters, in addition to the filters' bytes.
const OVERHEAD: usize = 64;

#[derive(Debug)]
pub struct Subscription {
    pub id: u32,
    /// The number of the first [`Offer`](super::offers::Offer) whose events it receives. It gets no earlier offer,
    /// even one that still awaits matching, because the ring delivered those before the subscription was made.
    pub since: u64,
    filters: Vec<Filter>,
}

impl Subscription {
    pub fn new(id: u32, filters: &[Filter]) -> Subscription {
        Subscription { id, since: 0, filters: filters.iter().map(Filter::trimmed).collect() }
    }

    /// A measure of both its memory and the time for one comparison.
    pub fn cost(&self) -> usize {
        OVERHEAD + self.filters.iter().map(|filter| OVERHEAD + filter.pattern.len()).sum::<usize>()
    }

    pub fn matches(&self, event: &Candidate<'_>) -> bool {
        evt::matches(&self.filters, event.patterns.iter().copied())
    }
}

/// The cost of comparing an event with all of these.
pub fn cost(subscriptions: &[Subscription]) -> usize {
    subscriptions.iter().map(Subscription::cost).sum()
}

/// The id of the first subscription that matches.
pub fn first_match(subscriptions: &[Subscription], event: &Candidate<'_>) -> Option<u32> {
    subscriptions.iter().find(|subscription| subscription.matches(event)).map(|found| found.id)
}

/// An event that is ready for matching.
#[derive(Debug)]
pub struct Candidate<'a> {
    pub encoded: &'a [u8],
    pub priority: u8,
    patterns: &'a [&'a [u8]],
}

/// Events that are parsed once for all subscribers.
#[derive(Debug, Default)]
pub struct Candidates<'a> {
    /// Each encoded event with its priority and its range in `patterns`.
    events: Vec<(&'a [u8], u8, Range<usize>)>,
    patterns: Vec<&'a [u8]>,
}

impl<'a> Candidates<'a> {
    /// Skips malformed events.
    pub fn parse(events: impl IntoIterator<Item = &'a [u8]>) -> Candidates<'a> {
        let mut parsed = Candidates::default();
        for encoded in events {
            let Some(event) = EventRef::parse(encoded) else { continue };
            let first = parsed.patterns.len();
            parsed.patterns.extend(evt::items(event.patterns).map(evt::text));
            parsed.events.push((encoded, event.priority, first..parsed.patterns.len()));
        }
        parsed
    }

    pub fn iter(&self) -> impl Iterator<Item = Candidate<'_>> {
        self.events.iter().map(|(encoded, priority, patterns)| Candidate {
            encoded,
            priority: *priority,
            patterns: &self.patterns[patterns.clone()],
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn filter(kind: u32, pattern: &[u8]) -> Filter {
        Filter { kind, pattern: pattern.into() }
    }

    #[test]
    fn filters_and_patterns_end_at_a_nul_and_surplus_ones_are_ignored() {
        let (mut patterns, mut event) = (Vec::new(), Vec::new());
        evt::push_item(&mut patterns, b"abc\0def");
        EventRef { patterns: &patterns, ..EventRef::default() }.encode(&mut event);
        let parsed = Candidates::parse([&event[..], b"malformed"]);
        let [event] = &Vec::from_iter(parsed.iter())[..] else { panic!("{parsed:?}") };
        for (kind, hit, miss) in
            [(evt::PREFIX, &b"ab\0x"[..], &b"bc"[..]), (evt::SUFFIX, b"bc\0x", b"def"), (evt::EXACT, b"abc\0x", b"ab")]
        {
            assert!(Subscription::new(1, &[filter(kind, hit), filter(evt::EXACT, b"surplus")]).matches(event));
            assert!(!Subscription::new(1, &[filter(kind, miss)]).matches(event));
        }
        assert!(Subscription::new(1, &[]).matches(event));
    }
}
