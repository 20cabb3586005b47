//! The queue of SA Forum events that one client session has not read yet. It is bounded and ordered by priority, and
//! stores the events already encoded for the reply.

use std::collections::{BTreeMap, VecDeque};

use evensong_proto::saf::evt::{self, Delivery, EventRef};
use evensong_proto::saf::PART_MAX;

/// Events are stored in segments of at most this size, so that a segment fits into one reply.
const SEGMENT: usize = PART_MAX - 64;

#[derive(Debug, Default)]
struct Segment {
    records: Vec<u8>,
    /// The number of leading bytes of `records` that the client has already fetched.
    taken: usize,
}

impl Segment {
    fn deliveries(&self) -> impl Iterator<Item = Delivery<'_>> {
        Delivery::parse_all(&self.records[self.taken..])
    }
}

/// What becomes of an unread event when the subscriptions change.
#[derive(Clone, Copy, Debug)]
pub enum Fate {
    /// It stays queued, for the subscription with this id.
    Keep(u32),
    Drop,
    /// It is dropped, and the subscriber is notified of the loss.
    Lose,
}

#[derive(Debug, Default)]
pub struct Backlog {
    /// One queue for each priority. Index 0 is the highest priority.
    queues: [VecDeque<Segment>; evt::LOWEST_PRIORITY as usize + 1],
    bytes: usize,
    /// The handles that have lost events, each with an affected subscription.
    lost: BTreeMap<u64, u32>,
}

impl Backlog {
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn is_empty(&self) -> bool {
        self.bytes == 0 && self.lost.is_empty()
    }

    /// Whether events were dropped, and the client has not fetched the notification yet.
    pub fn has_lost(&self) -> bool {
        !self.lost.is_empty()
    }

    /// Queues an event. To stay within `limit` bytes, it drops whole segments of lower priorities, the lowest priority
    /// and newest segment first. If that is not enough, it drops this event. Each affected handle gets a loss
    /// notification.
    pub fn push(&mut self, priority: u8, delivery: Delivery<'_>, limit: usize) {
        let priority = usize::from(priority);
        while self.bytes + delivery.size() > limit {
            let Some(segment) = self.queues[priority + 1..].iter_mut().rev().find_map(VecDeque::pop_back) else {
                self.lost.insert(delivery.handle, delivery.subscription);
                return;
            };
            for dropped in segment.deliveries() {
                self.bytes -= dropped.size();
                self.lost.insert(dropped.handle, dropped.subscription);
            }
        }
        let queue = &mut self.queues[priority];
        if queue.back().is_none_or(|last| last.records.len() + delivery.size() > SEGMENT) {
            let capacity = if queue.is_empty() { delivery.size() } else { SEGMENT };
            queue.push_back(Segment { records: Vec::with_capacity(capacity), taken: 0 });
        }
        delivery.encode(&mut queue.back_mut().expect("the queue must have a segment").records);
        self.bytes += delivery.size();
    }

    pub fn report_loss(&mut self, handle: u64, subscription: u32) {
        self.lost.insert(handle, subscription);
    }

    /// Takes up to `count` encoded events from the oldest segment of the highest queued priority. If a loss
    /// notification is pending, it is returned instead.
    pub fn take(&mut self, count: usize) -> Vec<u8> {
        if let Some((handle, subscription)) = self.lost.pop_first() {
            let (mut patterns, mut event, mut record) = (Vec::new(), Vec::new(), Vec::new());
            evt::push_item(&mut patterns, evt::LOST_PATTERN);
            EventRef { id: evt::LOST_ID, patterns: &patterns, ..EventRef::default() }.encode(&mut event);
            Delivery { handle, subscription, event: &event }.encode(&mut record);
            return record;
        }
        let Some(queue) = self.queues.iter_mut().find(|queue| !queue.is_empty()) else { return Vec::new() };
        let segment = &mut queue[0];
        // A segment has fewer events than bytes, so a `count` that reaches its length covers all of its events.
        let records = if segment.taken == 0 && count >= segment.records.len() {
            std::mem::take(&mut segment.records)
        } else {
            let len: usize = segment.deliveries().take(count).map(|delivery| delivery.size()).sum();
            segment.taken += len;
            segment.records[segment.taken - len..segment.taken].to_vec()
        };
        if segment.taken == segment.records.len() {
            queue.pop_front();
        }
        self.bytes -= records.len();
        records
    }

    /// Lets `fate` decide on each queued event of a handle, after the handle's subscriptions have changed. A new or
    /// still pending loss is reported to the subscription `fallback`, or not at all if that is `None`.
    pub fn reassign(&mut self, handle: u64, fallback: Option<u32>, fate: &mut dyn FnMut(&Delivery<'_>) -> Fate) {
        let mut lost = self.lost.remove(&handle).is_some();
        self.bytes = 0;
        for (priority, queue) in (0..).zip(std::mem::take(&mut self.queues)) {
            for segment in queue {
                for delivery in segment.deliveries() {
                    match if delivery.handle == handle { fate(&delivery) } else { Fate::Keep(delivery.subscription) } {
                        Fate::Keep(subscription) => {
                            self.push(priority, Delivery { subscription, ..delivery }, usize::MAX)
                        }
                        Fate::Drop => {}
                        Fate::Lose => lost = true,
                    }
                }
            }
        }
        self.lost.extend(fallback.filter(|_| lost).map(|subscription| (handle, subscription)));
    }
}
