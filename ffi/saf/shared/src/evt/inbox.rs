//! Events that have been fetched from the daemon but not yet delivered.

use std::collections::BTreeMap;
use std::sync::Arc;

use evensong_proto::saf::evt::{self, Delivery, EventRef, Filter, LOST_ID};
use evensong_proto::Status;

use super::event;
use crate::arguments::ensure;
use crate::object::Object;
use crate::Result;

#[derive(Default)]
pub struct Inbox {
    records: Arc<Vec<u8>>,
    next: usize,
    /// By channel handle and id. A callback may cancel a subscription in the middle of a batch.
    subscriptions: BTreeMap<(u64, u32), (Object, Vec<Filter>)>,
}

impl Inbox {
    pub fn subscribe(&mut self, channel: &Object, id: u32, filters: &[Filter]) -> Result {
        ensure(!self.subscriptions.contains_key(&(channel.handle, id)), Status::Exist)?;
        self.subscriptions
            .insert((channel.handle, id), (channel.clone(), filters.iter().map(Filter::trimmed).collect()));
        Ok(())
    }

    pub fn unsubscribe(&mut self, channel: u64, id: u32) {
        self.subscriptions.remove(&(channel, id));
    }

    pub fn release(&mut self, is_closed: &dyn Fn(&Object) -> bool) {
        self.subscriptions.retain(|_, (channel, _)| !is_closed(channel));
    }

    pub fn push(&mut self, records: Vec<u8>) {
        let unread = &self.records[self.next..];
        self.records = Arc::new(if unread.is_empty() { records } else { [unread, &records].concat() });
        self.next = 0;
    }

    /// The subscription id, a new handle and the data size of the next event that still has a subscription.
    pub fn pop(&mut self) -> Option<(u32, u64, u64)> {
        for delivery in Delivery::parse_all(&self.records[self.next..]) {
            self.next += delivery.size();
            let event = EventRef::parse(delivery.event)?;
            let subscription =
                self.subscriptions.get_key_value(&(delivery.handle, delivery.subscription)).or_else(|| {
                    let mut others = self.subscriptions.range((delivery.handle, 0)..=(delivery.handle, u32::MAX));
                    let patterns = || evt::items(event.patterns).map(evt::text);
                    others.find(|(_, (_, filters))| event.id == LOST_ID || evt::matches(filters, patterns()))
                });
            if let Some(((_, id), (channel, _))) = subscription {
                let encoded = (self.records.clone(), self.next - delivery.event.len()..self.next);
                return Some((*id, event::delivered(channel, encoded).ok()?, event.data.len() as u64));
            }
        }
        None
    }
}
