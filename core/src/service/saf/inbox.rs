//! The subscriptions of local sessions, and the backpressure of a subscriber that is catching up.
//!
//! A backlog above [`HIGH`] pauses all publishers until it is below [`LOW`]. If that takes longer than [`PATIENCE`],
//! the subscriber is too slow to wait for: it pauses nobody until it has caught up, and may lose events.

use std::collections::BTreeMap;

use evensong_proto::saf::evt::{self, Delivery, EventRef, Filter};
use evensong_proto::Status;

use super::backlog::Backlog;
use super::entries::Entries;
use super::id::Handle;
use super::local::require;
use crate::time::{Instant, Span};

/// Most bytes of a backlog: usually, with retained events, and while all backlogs exceed [`TOTAL_MAX`].
const BACKLOG_MAX: usize = 16 << 20;
const REPLAY_MAX: usize = 80 << 20;
const SCARCE_MAX: usize = 256 << 10;
const TOTAL_MAX: usize = 256 << 20;
/// Matching runs in the event loop. These bound the subscriptions, and the retained bytes compared for a new one.
const PER_HANDLE_MAX: usize = 256;
const PER_NODE_MAX: usize = 4096;
const COMPARED_MAX: u64 = 1 << 30;
const HIGH: usize = 2 << 20;
const LOW: usize = 1 << 20;
const PATIENCE: Span = Span::from_millis(200);
/// Most memory for the subscriptions of a session, where each subscription and filter counts [`OVERHEAD`] more.
const SUBSCRIPTIONS_MAX: usize = 1 << 20;
const OVERHEAD: usize = 64;

#[derive(Debug)]
struct Subscription {
    id: u32,
    filters: Vec<Filter>,
}

impl Subscription {
    fn cost(&self) -> usize {
        OVERHEAD + self.filters.iter().map(|filter| OVERHEAD + filter.pattern.len()).sum::<usize>()
    }
}

fn first_match(subscriptions: &[Subscription], event: &EventRef<'_>) -> Option<u32> {
    subscriptions.iter().find(|subscription| event.matches(&subscription.filters)).map(|found| found.id)
}

#[derive(Debug, Default)]
struct Inbox {
    /// By handle.
    subscriptions: BTreeMap<u64, Vec<Subscription>>,
    cost: usize,
    backlog: Backlog,
    /// Whether the client was told of pending events and has not asked for them yet.
    notified: bool,
    /// Whether the backlog has passed [`HIGH`] and not yet [`LOW`].
    behind: bool,
    /// Whether it has not been below [`LOW`] since it got retained events.
    replaying: bool,
    /// Its part of [`Inboxes::total`].
    counted: usize,
}

impl Inbox {
    fn limit(&self, total: usize) -> usize {
        match total {
            TOTAL_MAX.. => SCARCE_MAX,
            _ if self.replaying => REPLAY_MAX,
            _ => BACKLOG_MAX,
        }
    }

    fn recount(&mut self, total: &mut usize) {
        *total = *total + self.backlog.bytes() - std::mem::replace(&mut self.counted, self.backlog.bytes());
    }
}

#[derive(Debug, Default)]
pub struct Inboxes {
    sessions: BTreeMap<u64, Inbox>,
    /// The bytes of all backlogs, and the number of subscriptions.
    total: usize,
    subscriptions: usize,
    /// Sessions whose backlog has changed.
    changed: Vec<u64>,
    /// The sessions that pause publishers, and until when.
    pausing: BTreeMap<u64, Instant>,
}

impl Inboxes {
    /// Adds a subscription, which gets the retained events that no other subscription of the handle matches.
    pub fn subscribe(
        &mut self,
        handle: Handle,
        id: u32,
        filters: Vec<Filter>,
        retained: &Entries,
    ) -> Result<(), Status> {
        require(
            filters.iter().all(|filter| (evt::PREFIX..=evt::PASS_ALL).contains(&filter.kind)),
            Status::InvalidParam,
        )?;
        let size: usize = filters.iter().map(|filter| 4 + filter.pattern.len()).sum();
        require(size <= evt::PATTERNS_MAX, Status::TooBig)?;
        let inbox = self.sessions.entry(handle.session).or_default();
        inbox.replaying |= retained.len() > 0;
        let limit = inbox.limit(self.total);
        let subscriptions = inbox.subscriptions.entry(handle.number).or_default();
        let new = Subscription { id, filters };
        require(subscriptions.iter().all(|old| old.id != id), Status::Exist)?;
        require(inbox.cost + new.cost() <= SUBSCRIPTIONS_MAX, Status::NoResources)?;
        require(subscriptions.len() < PER_HANDLE_MAX && self.subscriptions < PER_NODE_MAX, Status::NoResources)?;
        require(subscriptions.len() as u64 * retained.cost() <= COMPARED_MAX, Status::NoResources)?;
        for entry in retained.iter() {
            let Some(event) = EventRef::parse(&entry.data).filter(|event| event.matches(&new.filters)) else {
                continue;
            };
            if first_match(subscriptions, &event).is_none() {
                let delivery = Delivery { handle: handle.number, subscription: id, event: &entry.data };
                inbox.backlog.push(event.priority, delivery, limit);
            }
        }
        inbox.cost += new.cost();
        subscriptions.push(new);
        self.subscriptions += 1;
        inbox.recount(&mut self.total);
        self.changed.push(handle.session);
        Ok(())
    }

    pub fn unsubscribe(&mut self, handle: Handle, id: u32) -> Result<(), Status> {
        let inbox = self.sessions.get_mut(&handle.session).ok_or(Status::NotExist)?;
        let subscriptions = inbox.subscriptions.get_mut(&handle.number).ok_or(Status::NotExist)?;
        let at = subscriptions.iter().position(|subscription| subscription.id == id).ok_or(Status::NotExist)?;
        inbox.cost -= subscriptions.remove(at).cost();
        self.subscriptions -= 1;
        let fallback = subscriptions.first().map(|first| first.id);
        inbox.backlog.reassign(handle.number, fallback, &|event| first_match(subscriptions, event));
        self.changed.push(handle.session);
        Ok(())
    }

    pub fn close(&mut self, handle: Handle) {
        let Some(inbox) = self.sessions.get_mut(&handle.session) else { return };
        let Some(subscriptions) = inbox.subscriptions.remove(&handle.number) else { return };
        inbox.cost -= subscriptions.iter().map(Subscription::cost).sum::<usize>();
        self.subscriptions -= subscriptions.len();
        inbox.backlog.reassign(handle.number, None, &|_| None);
        self.changed.push(handle.session);
    }

    pub fn remove(&mut self, session: u64) {
        let Some(inbox) = self.sessions.remove(&session) else { return };
        self.total -= inbox.counted;
        self.subscriptions -= inbox.subscriptions.values().map(Vec::len).sum::<usize>();
        self.pausing.remove(&session);
    }

    /// Queues the events that a subscription of the handle matches.
    pub fn offer(&mut self, handle: Handle, events: &mut dyn Iterator<Item = &[u8]>) {
        let Some(inbox) = self.sessions.get_mut(&handle.session) else { return };
        let Some(subscriptions) = inbox.subscriptions.get(&handle.number) else { return };
        let limit = inbox.limit(self.total);
        for bytes in events {
            let Some(event) = EventRef::parse(bytes) else { continue };
            if let Some(subscription) = first_match(subscriptions, &event) {
                inbox.backlog.push(
                    event.priority,
                    Delivery { handle: handle.number, subscription, event: bytes },
                    limit,
                );
            }
        }
        inbox.recount(&mut self.total);
        self.changed.push(handle.session);
    }

    pub fn take(&mut self, session: u64, count: u32) -> Vec<u8> {
        let Some(inbox) = self.sessions.get_mut(&session) else { return Vec::new() };
        inbox.notified = false;
        self.changed.push(session);
        inbox.backlog.take(count.max(1) as usize)
    }

    /// Updates the backpressure, and returns the next session that must be told of pending events.
    pub fn poll(&mut self, now: Instant) -> Option<u64> {
        while let Some(session) = self.changed.pop() {
            let Some(inbox) = self.sessions.get_mut(&session) else { continue };
            inbox.recount(&mut self.total);
            inbox.replaying &= inbox.backlog.bytes() >= LOW;
            if inbox.backlog.bytes() > HIGH && !std::mem::replace(&mut inbox.behind, true) {
                self.pausing.insert(session, now.after(PATIENCE));
            } else if inbox.backlog.bytes() < LOW && std::mem::take(&mut inbox.behind) {
                self.pausing.remove(&session);
            }
            if !inbox.backlog.is_empty() && !std::mem::replace(&mut inbox.notified, true) {
                return Some(session);
            }
        }
        None
    }

    /// When the next subscriber has paused the publishers for too long; `None` if none pauses them.
    pub fn deadline(&self) -> Option<Instant> {
        self.pausing.values().copied().min()
    }

    pub fn tick(&mut self, now: Instant) {
        self.pausing.retain(|_, until| *until > now);
    }
}
