//! Events that are delivered but not yet matched with the subscriptions, because an iteration's budget was spent.

use std::collections::VecDeque;
use std::sync::Arc;

use evensong_proto::saf::evt;

use super::id::Handle;

/// What an offer counts besides its events.
const OVERHEAD: usize = 128;

/// The local handles of a channel that have subscriptions.
pub type Audience = Arc<[Handle]>;

/// How far some events have been offered to an audience.
#[derive(Debug)]
pub struct Offer {
    /// Subscriptions that were made after it do not get its events.
    pub number: u64,
    pub audience: Audience,
    /// The indexes of the next handle, and of its next event.
    pub handle: usize,
    pub event: usize,
}

/// Offers in delivery order, each with its events as [`evt::items`].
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
