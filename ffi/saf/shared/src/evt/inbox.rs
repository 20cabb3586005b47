//! SA Forum events that the library has fetched from the daemon in a batch, but not yet passed to the client's
//! callback.

use std::collections::BTreeMap;
use std::sync::Arc;

use evensong_proto::saf::evt::{self, Delivery, EventRef, Filter, LOST_ID};
use evensong_proto::saf::Blob;
use evensong_proto::{fallible, Status};
use evensong_runtime::heap;

use super::event;
use crate::arguments::ensure;
use crate::object::Object;
use crate::Result;

#[derive(Default)]
pub struct Inbox {
    /// The encoded deliveries of the batch.
    records: Arc<Vec<u8>>,
    /// The offset in `records` of the first unread delivery.
    next: usize,
    /// The subscriptions, by channel handle and subscription id. The library keeps this copy because a callback may
    /// cancel a subscription in the middle of a batch, and the rest of the batch must then be matched again.
    subscriptions: BTreeMap<(u64, u32), (Object, Vec<Filter>)>,
}

impl Inbox {
    pub fn subscribe(&mut self, channel: &Object, id: u32, filters: &[Filter]) -> Result {
        ensure(!self.subscriptions.contains_key(&(channel.handle, id)), Status::Exist)?;
        let mut trimmed = fallible::with_capacity(filters.len())?;
        for Filter { kind, pattern } in filters {
            trimmed.push(Filter { kind: *kind, pattern: Blob::try_copy(evt::text(pattern))? });
        }
        heap::may_grow()?;
        self.subscriptions.insert((channel.handle, id), (channel.clone(), trimmed));
        Ok(())
    }

    pub fn unsubscribe(&mut self, channel: u64, id: u32) {
        self.subscriptions.remove(&(channel, id));
    }

    pub fn release(&mut self, is_closed: &dyn Fn(&Object) -> bool) {
        self.subscriptions.retain(|_, (channel, _)| !is_closed(channel));
    }

    pub fn is_empty(&self) -> bool {
        self.next == self.records.len()
    }

    /// Replaces a batch that has been read.
    pub fn refill(&mut self, records: Vec<u8>) {
        debug_assert!(self.is_empty());
        (self.records, self.next) = (Arc::new(records), 0);
    }

    /// Takes the next event that still matches a subscription. Returns the subscription id, a new event handle and the
    /// size of the event's data. If the handle cannot be created, the event is dropped.
    pub fn pop(&mut self) -> Option<Result<(u32, u64, u64)>> {
        for delivery in Delivery::parse_all(&self.records[self.next..]) {
            self.next += delivery.size();
            let event = EventRef::parse(delivery.event)?;
            // If the subscription that the daemon chose has been cancelled, look for another one on the same channel
            // handle that matches. The event that reports lost events matches any subscription.
            let subscription =
                self.subscriptions.get_key_value(&(delivery.handle, delivery.subscription)).or_else(|| {
                    let mut others = self.subscriptions.range((delivery.handle, 0)..=(delivery.handle, u32::MAX));
                    let patterns = || evt::items(event.patterns).map(evt::text);
                    others.find(|(_, (_, filters))| event.id == LOST_ID || evt::matches(filters, patterns()))
                });
            if let Some(((_, id), (channel, _))) = subscription {
                let encoded = (self.records.clone(), self.next - delivery.event.len()..self.next);
                return Some(event::delivered(channel, encoded).map(|handle| (*id, handle, event.data.len() as u64)));
            }
        }
        self.next = self.records.len();
        None
    }
}
