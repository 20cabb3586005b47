//! The queue of SA Forum events that the ring has delivered, but that still have to be matched against the local
//! subscriptions. Events wait here when an event loop iteration has used up its budget for matching.

use std::collections::VecDeque;
use std::sync::Arc;

use evensong_proto::saf::evt;

use super::id::Handle;

/// The bytes that an offer counts for in addition to its events.
const OVERHEAD: usize = 128;

/// The local handles of a channel that have subscriptions.
pub type Audience = Arc<[Handle]>;

/// An *offer* is a batch of events that is matched against each handle of an audience. This records its progress.
#[derive(Debug)]
pub struct Offer {
    /// The serial number of the offer. A subscription that is made later does not receive this offer's events.
    pub number: u64,
    pub audience: Audience,
    /// The index in `audience` of the handle at which matching continues.
    pub handle: usize,
    /// The index of the next event to match against that handle.
    pub event: usize,
}

/// Offers in delivery order, each with its events (encoded as [`evt::items`]) and the amount that it adds to `bytes`.
#[derive(Debug, Default)]
pub struct Offers {
    queue: VecDeque<(Offer, Vec<u8>, usize)>,
    bytes: usize,
}

impl Offers {
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    pub fn push<'a>(&mut self, offer: Offer, events: impl Iterator<Item = &'a [u8]>) {
        let mut items = Vec::new();
        events.for_each(|event| evt::push_item(&mut items, event));
        // Consecutive offers that share one audience count its memory only once.
        let is_shared = self.queue.back().is_some_and(|(last, ..)| Arc::ptr_eq(&last.audience, &offer.audience));
        let cost = OVERHEAD + items.len() + if is_shared { 0 } else { size_of_val(&*offer.audience) };
        self.bytes += cost;
        self.queue.push_back((offer, items, cost));
    }

    /// Works on the offers in their order, until `work` leaves one unfinished by returning false.
    pub fn resume(&mut self, mut work: impl FnMut(&mut Offer, &[u8]) -> bool) {
        while let Some((offer, items, cost)) = self.queue.front_mut() {
            if !work(offer, items) {
                return;
            }
            self.bytes -= *cost;
            self.queue.pop_front();
        }
    }
}
