//! The subscriptions of local sessions, and the backpressure of a subscriber that is catching up.
//!
//! A backlog above [`HIGH`] pauses all publishers until it is below [`LOW`]. If that takes longer than [`PATIENCE`],
//! the subscriber is too slow to wait for: it pauses nobody until it has caught up, and may lose events.

use std::cell::LazyCell;
use std::collections::BTreeMap;

use evensong_proto::saf::evt::{self, Delivery, Filter};
use evensong_proto::Status;

use super::backlog::{Backlog, Fate};
use super::entries::Entries;
use super::id::Handle;
use super::local::require;
use super::matching::{self, first_match, Candidates, Subscription};
use crate::time::{Instant, Span};

/// Most bytes of a backlog: usually, with retained events, and while all backlogs exceed [`TOTAL_MAX`].
const BACKLOG_MAX: usize = 16 << 20;
const REPLAY_MAX: usize = 80 << 20;
const SCARCE_MAX: usize = 256 << 10;
const TOTAL_MAX: usize = 256 << 20;
/// Matching runs in the event loop. These bound the number of subscriptions and their [`Subscription::cost`], and with
/// that the time for each event.
const PER_HANDLE_MAX: usize = 256;
const PER_NODE_MAX: usize = 4096;
const COST_MAX: usize = 1 << 20;
/// Most stored events times the cost of the subscriptions that one call compares them with.
const COMPARED_MAX: usize = 1 << 29;
const HIGH: usize = 2 << 20;
const LOW: usize = 1 << 20;
const PATIENCE: Span = Span::from_millis(200);

#[derive(Debug, Default)]
struct Inbox {
    /// By handle.
    subscriptions: BTreeMap<u64, Vec<Subscription>>,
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
    /// The bytes of all backlogs, and the number and cost of all subscriptions.
    total: usize,
    subscriptions: usize,
    cost: usize,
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
        let new = Subscription::new(id, &filters);
        require(subscriptions.iter().all(|old| old.id != id), Status::Exist)?;
        require(self.cost + new.cost() <= COST_MAX, Status::NoResources)?;
        require(subscriptions.len() < PER_HANDLE_MAX && self.subscriptions < PER_NODE_MAX, Status::NoResources)?;
        let compared = retained.len().saturating_mul(matching::cost(subscriptions) + new.cost());
        require(compared <= COMPARED_MAX, Status::NoResources)?;
        for entry in retained.iter() {
            let parsed = Candidates::parse([&entry.data[..]]);
            for event in parsed.iter().filter(|event| new.matches(event) && first_match(subscriptions, event).is_none())
            {
                let delivery = Delivery { handle: handle.number, subscription: id, event: event.encoded };
                inbox.backlog.push(event.priority, delivery, limit);
            }
        }
        self.cost += new.cost();
        subscriptions.push(new);
        self.subscriptions += 1;
        inbox.recount(&mut self.total);
        self.changed.push(handle.session);
        Ok(())
    }

    /// Unread events of the subscription pass to the next one that matches. Beyond [`COMPARED_MAX`] they are lost.
    pub fn unsubscribe(&mut self, handle: Handle, id: u32) -> Result<(), Status> {
        let inbox = self.sessions.get_mut(&handle.session).ok_or(Status::NotExist)?;
        let subscriptions = inbox.subscriptions.get_mut(&handle.number).ok_or(Status::NotExist)?;
        let at = subscriptions.iter().position(|subscription| subscription.id == id).ok_or(Status::NotExist)?;
        self.cost -= subscriptions.remove(at).cost();
        self.subscriptions -= 1;
        let fallback = subscriptions.first().map(|first| first.id);
        let mut budget = COMPARED_MAX / matching::cost(subscriptions).max(1);
        inbox.backlog.reassign(handle.number, fallback, &mut |delivery| {
            if delivery.subscription != id {
                return Fate::Keep(delivery.subscription);
            }
            let Some(left) = budget.checked_sub(1) else { return Fate::Lose };
            budget = left;
            let parsed = Candidates::parse([delivery.event]);
            let next = parsed.iter().find_map(|event| first_match(subscriptions, &event));
            next.map_or(Fate::Drop, Fate::Keep)
        });
        self.changed.push(handle.session);
        Ok(())
    }

    pub fn close(&mut self, handle: Handle) {
        let Some(inbox) = self.sessions.get_mut(&handle.session) else { return };
        let Some(subscriptions) = inbox.subscriptions.remove(&handle.number) else { return };
        self.cost -= matching::cost(&subscriptions);
        self.subscriptions -= subscriptions.len();
        inbox.backlog.reassign(handle.number, None, &mut |_| Fate::Drop);
        self.changed.push(handle.session);
    }

    pub fn remove(&mut self, session: u64) {
        let Some(inbox) = self.sessions.remove(&session) else { return };
        self.total -= inbox.counted;
        for subscriptions in inbox.subscriptions.values() {
            self.subscriptions -= subscriptions.len();
            self.cost -= matching::cost(subscriptions);
        }
        self.pausing.remove(&session);
    }

    /// Queues the events for each of the handles that has a matching subscription.
    pub fn offer<'a>(&mut self, handles: impl Iterator<Item = Handle>, events: impl IntoIterator<Item = &'a [u8]>) {
        let parsed = LazyCell::new(|| Candidates::parse(events));
        for handle in handles {
            let Some(inbox) = self.sessions.get_mut(&handle.session) else { continue };
            let Some(subscriptions) = inbox.subscriptions.get(&handle.number) else { continue };
            let limit = inbox.limit(self.total);
            for event in parsed.iter() {
                if let Some(subscription) = first_match(subscriptions, &event) {
                    let delivery = Delivery { handle: handle.number, subscription, event: event.encoded };
                    inbox.backlog.push(event.priority, delivery, limit);
                }
            }
            inbox.recount(&mut self.total);
            self.changed.push(handle.session);
        }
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
