//! The event subscriptions of local SA Forum clients: matches events against them, queues the matches, and applies
//! backpressure for slow subscribers.
//!
//! Each session has a *backlog* of unread events. When a backlog rises above [`HIGH`], the publishers on all nodes
//! pause, unless their events have a retention time. They resume when the backlog is below [`LOW`], or after
//! [`PAUSE_MAX`] at the latest. In the second case the session may lose events, because it cannot cause another pause
//! until its backlog has been below [`LOW`].
//!
//! Matching runs in the event loop. It stops when it has done [`BUDGET`] of work, and continues in the next iteration.

use std::collections::BTreeMap;
use std::sync::Arc;

use evensong_proto::saf::evt::{self, Delivery, Filter};
use evensong_proto::Status;

use super::backlog::{Backlog, Fate};
use super::entries::Entries;
use super::id::{Handle, Id};
use super::matching::{self, first_match, Candidates, Subscription};
use super::memory::Share;
use super::offers::{Audience, Offer, Offers};
use super::outcome::require;
use crate::time::{Instant, Span};

/// The normal limit of one backlog, in bytes.
const BACKLOG_MAX: usize = 16 << 20;
/// The limit while a subscriber is catching up with retained events.
const REPLAY_MAX: usize = 80 << 20;
/// The limit of one backlog while all backlogs together have reached [`TOTAL_MAX`].
const SCARCE_MAX: usize = 256 << 10;
const TOTAL_MAX: usize = 256 << 20;
/// The maximum number of subscriptions of one handle. This limit and the next two bound the time that matching one
/// event takes.
const PER_HANDLE_MAX: usize = 256;
/// The maximum number of subscriptions on this node.
const PER_NODE_MAX: usize = 4096;
/// The maximum total [`Subscription::cost`] on this node.
const COST_MAX: usize = 1 << 20;
/// Limits the work of one subscribe or unsubscribe: the number of stored events times the cost of the subscriptions
/// that they are compared with.
const COMPARED_MAX: usize = 1 << 29;
/// The work of one iteration, in bytes compared or copied: a few milliseconds.
const BUDGET: usize = 16 << 20;
/// The work that is charged for visiting one handle or stored event.
const VISIT: usize = 256;
/// Publishers wait while this many bytes of events await matching. If more than [`REPLAY_MAX`] bytes await it, further
/// events are lost.
const UNMATCHED_HIGH: usize = 256 << 10;
const HIGH: usize = 2 << 20;
const LOW: usize = 1 << 20;
const PAUSE_MAX: Span = Span::from_millis(200);

#[derive(Debug, Default)]
struct Inbox {
    /// By handle.
    subscriptions: BTreeMap<u64, Vec<Subscription>>,
    backlog: Backlog,
    /// Whether the client has been notified of pending events and has not fetched them yet.
    notified: bool,
    /// Whether the backlog has risen above [`HIGH`] and not yet fallen below [`LOW`].
    behind: bool,
    /// Whether the backlog has received retained events, and has not been below [`LOW`] since.
    replaying: bool,
    /// The bytes of this backlog that are included in [`Inboxes::total`].
    counted: usize,
}

impl Inbox {
    fn limit(&self, total: usize, share: Share) -> usize {
        let total_max = share.of(TOTAL_MAX);
        match total_max.checked_sub(total) {
            None | Some(0) => SCARCE_MAX,
            _ if self.replaying => REPLAY_MAX.min(total_max),
            _ => BACKLOG_MAX.min(total_max),
        }
    }

    fn recount(&mut self, total: &mut usize) {
        *total = *total + self.backlog.bytes() - std::mem::replace(&mut self.counted, self.backlog.bytes());
    }
}

#[derive(Debug, Default)]
pub struct Inboxes {
    sessions: BTreeMap<u64, Inbox>,
    /// The bytes of all backlogs.
    total: usize,
    /// The number of subscriptions on this node.
    subscriptions: usize,
    /// The total cost of those subscriptions.
    cost: usize,
    /// Sessions whose backlog has changed.
    changed: Vec<u64>,
    /// The sessions that pause publishers, and until when.
    pausing: BTreeMap<u64, Instant>,
    /// Caches the subscribed handles of each channel, until a subscription is added or a merge moves handles.
    audiences: BTreeMap<Id, Audience>,
    /// The events that the ring has delivered and that await matching.
    unmatched: Offers,
    next_offer: u64,
    /// The work done since the last [`Inboxes::tick`].
    spent: usize,
    /// The fraction of the limits that this node has memory for.
    pub share: Share,
}

impl Inboxes {
    /// Adds a subscription, and queues the retained events that match it but none of the handle's other subscriptions.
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
        let limit = inbox.limit(self.total, self.share);
        let subscriptions = inbox.subscriptions.entry(handle.number).or_default();
        let mut new = Subscription::new(id, &filters);
        new.since = self.next_offer;
        require(subscriptions.iter().all(|old| old.id != id), Status::Exist)?;
        require(self.cost + new.cost() <= COST_MAX, Status::NoResources)?;
        require(subscriptions.len() < PER_HANDLE_MAX && self.subscriptions < PER_NODE_MAX, Status::NoResources)?;
        let compared = retained.len().saturating_mul(matching::cost(subscriptions) + new.cost());
        require(compared <= COMPARED_MAX, Status::NoResources)?;
        self.spent = self.spent.saturating_add(compared + retained.len() * VISIT + retained.bytes()[0] as usize);
        self.audiences.clear();
        for entry in retained.iter() {
            let parsed = Candidates::parse([entry.data.immutable_bytes()]);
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

    /// Removes a subscription. Each of its unread events passes to the first remaining subscription that matches, or is
    /// dropped if none does. Events that cannot be compared within [`COMPARED_MAX`] are reported as lost.
    pub fn unsubscribe(&mut self, handle: Handle, id: u32) -> Result<(), Status> {
        let inbox = self.sessions.get_mut(&handle.session).ok_or(Status::NotExist)?;
        let subscriptions = inbox.subscriptions.get_mut(&handle.number).ok_or(Status::NotExist)?;
        let at = subscriptions.iter().position(|subscription| subscription.id == id).ok_or(Status::NotExist)?;
        self.cost -= subscriptions.remove(at).cost();
        self.subscriptions -= 1;
        let fallback = subscriptions.first().map(|first| first.id);
        let mut budget = COMPARED_MAX / matching::cost(subscriptions).max(1);
        let allowed = budget;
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
        let work = (allowed - budget) * matching::cost(subscriptions) + inbox.counted;
        self.spent = self.spent.saturating_add(work);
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

    /// Filters `handles` down to those that have subscriptions.
    pub fn subscribers(&self, handles: impl Iterator<Item = Handle>) -> Audience {
        let inbox = |handle: &Handle| self.sessions.get(&handle.session);
        handles
            .filter(|handle| inbox(handle).is_some_and(|inbox| inbox.subscriptions.contains_key(&handle.number)))
            .collect()
    }

    /// The handles on this node that subscribe to a channel. The list may include handles that have been closed.
    /// `readers` lists the channel's local handles that may subscribe, and is called only if the result is not cached.
    pub fn audience_of<I: Iterator<Item = Handle>>(&mut self, channel: Id, readers: impl FnOnce() -> I) -> Audience {
        if let Some(audience) = self.audiences.get(&channel) {
            return Arc::clone(audience);
        }
        // Deleting a channel does not remove its cache entry, so clear the cache when it has grown large.
        if self.audiences.len() >= PER_NODE_MAX {
            self.forget_audiences();
        }
        let audience = self.subscribers(readers());
        self.audiences.insert(channel, Arc::clone(&audience));
        audience
    }

    pub fn forget_audiences(&mut self) {
        self.audiences.clear();
    }

    /// Queues the events for each handle that has a matching subscription, now or in a later iteration. If too many
    /// events already await matching, it reports a loss to each handle instead.
    pub fn offer<'a, I: Iterator<Item = &'a [u8]>>(&mut self, audience: &Audience, events: impl Fn() -> I) {
        if audience.is_empty() {
            return;
        }
        let mut offer = Offer { number: self.next_offer, audience: Arc::clone(audience), handle: 0, event: 0 };
        self.next_offer += 1;
        if self.unmatched.bytes() > self.share.of(REPLAY_MAX) {
            audience.iter().for_each(|handle| self.report_loss(*handle));
        } else if self.is_busy() || !self.advance(&mut offer, events()) {
            self.unmatched.push(offer, events());
        }
    }

    fn report_loss(&mut self, handle: Handle) {
        let Some(inbox) = self.sessions.get_mut(&handle.session) else { return };
        if let Some(first) = inbox.subscriptions.get(&handle.number).and_then(|all| all.first()) {
            inbox.backlog.report_loss(handle.number, first.id);
            self.changed.push(handle.session);
        }
    }

    /// Matches the events against the subscriptions of each handle in the offer's audience. Returns true if that is
    /// complete, and false if the budget ran out first.
    fn advance<'a>(&mut self, offer: &mut Offer, events: impl Iterator<Item = &'a [u8]>) -> bool {
        let parsed = Candidates::parse(events);
        while let Some(&handle) = offer.audience.get(offer.handle) {
            self.spent += VISIT;
            if !self.advance_handle(handle, offer, &parsed) {
                return false;
            }
            (offer.handle, offer.event) = (offer.handle + 1, 0);
        }
        true
    }

    fn advance_handle(&mut self, handle: Handle, offer: &mut Offer, events: &Candidates<'_>) -> bool {
        let Some(inbox) = self.sessions.get_mut(&handle.session) else { return self.spent < BUDGET };
        let Some(all) = inbox.subscriptions.get(&handle.number) else { return self.spent < BUDGET };
        let subscriptions = &all[..all.partition_point(|subscription| subscription.since <= offer.number)];
        let (cost, limit) = (matching::cost(subscriptions), inbox.limit(self.total, self.share));
        let mut events = events.iter().skip(offer.event).peekable();
        while let Some(event) = events.next_if(|_| self.spent < BUDGET) {
            offer.event += 1;
            self.spent += cost;
            if let Some(subscription) = first_match(subscriptions, &event) {
                let delivery = Delivery { handle: handle.number, subscription, event: event.encoded };
                self.spent += delivery.size();
                inbox.backlog.push(event.priority, delivery, limit);
            }
        }
        inbox.recount(&mut self.total);
        self.changed.push(handle.session);
        events.peek().is_none()
    }

    /// Whether this iteration's budget is used up, so that [`Inboxes::tick`] must be called.
    pub fn is_spent(&self) -> bool {
        self.spent >= BUDGET
    }

    fn is_busy(&self) -> bool {
        self.is_spent() || !self.unmatched.is_empty()
    }

    /// Whether publishers must wait, because a subscriber or the matching has fallen behind.
    pub fn pauses_publishers(&self) -> bool {
        !self.pausing.is_empty() || self.unmatched.bytes() > UNMATCHED_HIGH
    }

    /// The number of sessions that have lost events, and have not fetched the notification yet.
    pub fn losing(&self) -> usize {
        self.sessions.values().filter(|inbox| inbox.backlog.has_lost()).count()
    }

    pub fn take(&mut self, session: u64, count: u32) -> Vec<u8> {
        let Some(inbox) = self.sessions.get_mut(&session) else { return Vec::new() };
        inbox.notified = false;
        self.changed.push(session);
        inbox.backlog.take(count.max(1) as usize)
    }

    /// Updates the backpressure, and returns the next session that must be notified of pending events.
    pub fn poll(&mut self, now: Instant) -> Option<u64> {
        while let Some(session) = self.changed.pop() {
            let Some(inbox) = self.sessions.get_mut(&session) else { continue };
            inbox.recount(&mut self.total);
            inbox.replaying &= inbox.backlog.bytes() >= LOW;
            if inbox.backlog.bytes() > HIGH && !std::mem::replace(&mut inbox.behind, true) {
                self.pausing.insert(session, now.after(PAUSE_MAX));
            } else if inbox.backlog.bytes() < LOW && std::mem::take(&mut inbox.behind) {
                self.pausing.remove(&session);
            }
            if !inbox.backlog.is_empty() && !std::mem::replace(&mut inbox.notified, true) {
                return Some(session);
            }
        }
        None
    }

    /// The earliest time at which a subscriber will have paused the publishers for [`PAUSE_MAX`]. Returns `None` if no
    /// subscriber is pausing them.
    pub fn deadline(&self) -> Option<Instant> {
        self.pausing.values().copied().min()
    }

    pub fn tick(&mut self, now: Instant) {
        self.pausing.retain(|_, until| *until > now);
        self.spent = 0;
    }

    /// Continues to match the queued events. They get a fresh budget, so that subscribe calls cannot starve them.
    pub fn resume(&mut self) {
        if self.unmatched.is_empty() {
            return;
        }
        self.spent = 0;
        let mut unmatched = std::mem::take(&mut self.unmatched);
        unmatched.resume(|offer, events| self.advance(offer, evt::items(events)));
        self.unmatched = unmatched;
    }
}
