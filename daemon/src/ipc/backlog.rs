//! Events that are kept for a client beyond its ring.
//!
//! There are two accounts. What counts against a member that does not read has a limit for each
//! (`reader_backlog_max`). What it could not read is excused: pieces of a large message, and what comes
//! while it waits in a call. That is bounded by the memory that all clients together may take.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::{Duration, Instant};

use evensong_proto::event::kind;
use evensong_proto::ids::ClientId;
use evensong_proto::{RecordHeader, RECORD_HEADER};
use evensong_shm::{Body, Corrupt};

use super::clients::{Client, Clients, Fault};
use super::link::{Follows, Link};
use crate::sys::pages::Pages;

/// Bytes of small events that are kept together.
const BUNDLE: usize = 256 * 1024;
/// From so many bytes on that a program has not read it is told to try again, whatever it sends.
const MUCH: u64 = 128 << 20;
/// How long a program that comes out of a call may take before it reads on: it may not get the processor.
const BACK_FROM_CALL: Duration = Duration::from_millis(200);

/// Room for a piece of a large message, and how many of them are held ready for the next ones: fresh memory
/// takes longer than what is written into it.
const PIECE: usize = 1024 * 1024;
const SPARES: usize = 16;

/// The memory of kept events, for all clients together.
#[derive(Clone, Debug, Default)]
pub(super) struct Account(Rc<Store>);

#[derive(Debug, Default)]
struct Store {
    /// Bytes in use.
    bytes: Cell<u64>,
    spares: RefCell<Vec<Pages>>,
}

impl Account {
    pub fn bytes(&self) -> u64 {
        self.0.bytes.get()
    }

    /// Memory for `size` bytes; `None` when the system has none.
    fn pages(&self, size: usize) -> Option<Pages> {
        let spare = (size > PIECE / 2 && size <= PIECE).then(|| self.0.spares.borrow_mut().pop()).flatten();
        let pages = spare.or_else(|| Pages::new(size).ok())?;
        self.0.bytes.set(self.bytes() + pages.size() as u64);
        Some(pages)
    }

    fn give_back(&self, pages: Pages) {
        self.0.bytes.set(self.bytes() - pages.size() as u64);
        let mut spares = self.0.spares.borrow_mut();
        if pages.size() == PIECE && spares.len() < SPARES {
            spares.push(pages);
        }
    }

    /// No large messages are under way: the system gets back what was held ready for them.
    pub fn rest(&self) {
        self.0.spares.borrow_mut().clear();
    }
}

/// Events one behind the other, each as it goes into a ring. A piece of a large message is alone in one, and
/// all who get it have the same.
#[derive(Debug)]
pub(super) struct Bundle {
    pages: Pages,
    account: Account,
}

impl Bundle {
    /// An empty one; `None` when the system has no memory.
    fn new(size: usize, account: &Account) -> Option<Bundle> {
        Some(Bundle { pages: account.pages(size)?, account: account.clone() })
    }

    /// One with a single event.
    pub fn of<'a>(
        header: RecordHeader,
        parts: impl Iterator<Item = Body<'a>>,
        account: &Account,
    ) -> Option<Rc<Bundle>> {
        let mut bundle = Bundle::new((RECORD_HEADER + header.len) as usize, account)?;
        bundle.add(header, parts).then(|| Rc::new(bundle))
    }

    /// Whether there was room for the event.
    fn add<'a>(&mut self, header: RecordHeader, parts: impl Iterator<Item = Body<'a>>) -> bool {
        let Some(event) = self.pages.extend((RECORD_HEADER + header.len) as usize) else { return false };
        let (head, mut body) = event.split_at_mut(RECORD_HEADER as usize);
        head.copy_from_slice(&header.to_bytes());
        for part in parts {
            let (place, rest) = body.split_at_mut(part.len() as usize);
            part.copy_to(place);
            body = rest;
        }
        // Nothing of another message, whatever the header says.
        body.fill(0);
        true
    }

    /// The event that lies `at` bytes from the start, and where the next one does.
    fn event(&self, at: usize) -> (RecordHeader, &[u8], usize) {
        let (head, rest) = self.pages[at..].split_at(RECORD_HEADER as usize);
        let header = RecordHeader::from_bytes(head.try_into().expect("split at its length"));
        (header, &rest[..header.len as usize], at + (RECORD_HEADER + header.len) as usize)
    }
}

impl Drop for Bundle {
    fn drop(&mut self) {
        self.account.give_back(self.pages.take());
    }
}

/// What is kept for one client, oldest first.
#[derive(Debug, Default)]
pub(super) struct Backlog {
    /// Each with the place of its next event.
    bundles: VecDeque<(Rc<Bundle>, usize)>,
    events: usize,
    bytes: u64,
    /// Bytes of pieces of large messages.
    large: u64,
    /// Bytes of other events that came while the client could not read.
    excused: u64,
}

impl Backlog {
    /// How many events there are.
    pub fn len(&self) -> usize {
        self.events
    }

    pub fn is_empty(&self) -> bool {
        self.events == 0
    }

    /// All bytes.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Bytes besides those of large messages.
    pub fn ordinary(&self) -> u64 {
        self.bytes - self.large
    }

    /// Bytes that count against a client that does not read.
    pub fn counted(&self) -> u64 {
        self.ordinary().saturating_sub(self.excused)
    }

    /// Keeps an event; false when the system has no memory.
    fn keep(&mut self, header: RecordHeader, parts: &[Body<'_>], excused: bool, account: &Account) -> bool {
        let size = (RECORD_HEADER + header.len) as usize;
        let last = self.bundles.back_mut().and_then(|(bundle, _)| Rc::get_mut(bundle));
        if !last.is_some_and(|bundle| bundle.add(header, parts.iter().copied())) {
            let Some(mut bundle) = Bundle::new(size.max(BUNDLE), account) else { return false };
            bundle.add(header, parts.iter().copied());
            self.bundles.push_back((Rc::new(bundle), 0));
        }
        self.events += 1;
        self.bytes += size as u64;
        self.excused += if excused { size as u64 } else { 0 };
        true
    }

    /// Adds the pieces of a large message that is whole.
    fn add_message(&mut self, pieces: Vec<Rc<Bundle>>) {
        let len = pieces.iter().map(|piece| piece.pages.len() as u64).sum::<u64>();
        self.events += pieces.len();
        self.bytes += len;
        self.large += len;
        self.bundles.extend(pieces.into_iter().map(|piece| (piece, 0)));
    }

    /// Moves events into the client's ring, as many as fit; whether any did.
    fn move_into(&mut self, link: &mut Link) -> Result<bool, Corrupt> {
        let before = self.events;
        while let Some((bundle, at)) = self.bundles.front_mut() {
            let (header, body, next) = bundle.event(*at);
            if !link.push(header, &[Body::of_slice(body)])? {
                break;
            }
            if header.kind != kind::LOAN_BACK {
                link.show();
            }
            let size = (next - *at) as u64;
            *at = next;
            if next == bundle.pages.len() {
                self.bundles.pop_front();
            }
            self.events -= 1;
            self.bytes -= size;
            if header.kind == kind::CPG_PARTIAL_DELIVER {
                self.large -= size;
            } else {
                self.excused = self.excused.saturating_sub(size);
            }
        }
        Ok(self.events != before)
    }
}

impl Clients {
    /// Bytes kept for all clients together.
    pub(super) fn kept(&self) -> u64 {
        self.account.bytes()
    }

    /// Most bytes that may be kept for all of them now.
    pub(super) fn kept_max(&self) -> u64 {
        self.limits.kept_max.min(self.limits.memory_max.saturating_sub(self.memory))
    }

    /// How much a client may leave unread before it is told to try again, whatever it sends.
    pub(super) fn much(&self) -> u64 {
        MUCH.min(self.kept_max() / 4)
    }

    /// Keeps an event for which the client's ring has no room.
    pub(super) fn keep(&mut self, to: ClientId, header: RecordHeader, parts: &[Body<'_>]) {
        let size = u64::from(RECORD_HEADER + header.len);
        if self.kept() + size > self.kept_max() {
            self.close_the_fullest(0);
        }
        let (now, limit, much, account) = (self.looked, self.limits.backlog_max, self.much(), self.account.clone());
        let Some(client) = self.get(to).filter(|client| !client.closing) else { return };
        let excused = client.could_not_read(now);
        if !excused && client.backlog.counted() + size > limit {
            let reason = "it does not read its events and the limit of kept ones is reached";
            return self.close(to, Fault::Slow, reason.into());
        }
        if !client.backlog.keep(header, parts, excused, &account) {
            return self.close(to, Fault::Slow, "there is no memory to keep its events".into());
        }
        client.work.kept += 1;
        client.has_to_read |= client.backlog.ordinary() >= much;
        self.has_news(to);
        self.move_backlog(to);
    }

    /// Adds a large message that is whole to what a client has to get. It may take as long as it reads on.
    pub(super) fn keep_message(&mut self, to: ClientId, pieces: Vec<Rc<Bundle>>) {
        let (now, limits) = (self.looked, self.limits);
        let Some(client) = self.get(to) else { return };
        client.backlog.add_message(pieces);
        self.has_news(to);
        self.move_backlog(to);
        let Some(client) = self.get(to).filter(|client| client.backlog.bytes() > limits.backlog_max) else { return };
        let Ok(lag) = client.lags(true, false, now) else { return self.close_corrupt(to) };
        // Between two calls it may not get to read either.
        let is_late = |since: Instant| now.saturating_duration_since(since) >= limits.reader_timeout;
        let could_read = !client.link.is_in_call() && client.answered.is_none_or(is_late);
        if could_read && lag.stands_still(now) >= limits.reader_timeout {
            let reason = "it does not read its large messages and the limit of kept events is reached";
            self.close(to, Fault::Slow, reason.into());
        }
    }

    /// All memory for kept events is taken: whoever has left most of it unread has to go, if that is more than `least`
    /// bytes. False: there is nobody.
    pub(super) fn close_the_fullest(&mut self, least: u64) -> bool {
        let size = |slot: &u32| self.slots[*slot as usize].as_ref().map_or(0, |client| client.backlog.bytes());
        let fullest = (0..self.slots.len() as u32).max_by_key(size).filter(|slot| size(slot) > least);
        if let Some(slot) = fullest {
            let reason = "it has most unread events, and no more can be kept for anybody";
            self.close(ClientId(slot), Fault::Slow, reason.into());
        }
        fullest.is_some()
    }

    /// Moves kept events into the client's ring, as many as fit. Where some are left, the client rings when
    /// it has made room: it was asked to before the last look, so none is overlooked.
    pub fn move_backlog(&mut self, id: ClientId) {
        let (now, much) = (self.looked, self.much());
        let Some(client) = self.slots.get_mut(id.0 as usize).and_then(Option::as_deref_mut) else { return };
        let (mut moved, mut asked) = (false, false);
        while !client.backlog.is_empty() {
            match client.backlog.move_into(&mut client.link) {
                Ok(some) => moved |= some,
                Err(Corrupt) => return self.close_corrupt(id),
            }
            if asked || client.backlog.is_empty() {
                break;
            }
            client.link.ask_for_room();
            asked = true;
        }
        if moved {
            client.has_to_read &= client.backlog.ordinary() >= much;
            // Whoever reads on sets the pace; the token asks for that, too.
            if !client.backlog.is_empty() && client.lags(true, false, now).is_err() {
                return self.close_corrupt(id);
            }
            self.has_news(id);
        }
    }

    /// How long ago the last of the clients that lag has read something, if any does: then the loop looks again soon.
    pub fn shortest_lag(&self, now: Instant) -> Option<Duration> {
        self.each().filter_map(|client| Some(client.lag?.stands_still(now))).min()
    }

    /// Looks after clients that lag: moves kept events as far as they fit, and lets those be whom
    /// nobody waits for any more.
    pub fn look_after_backlogs(&mut self, now: Instant) {
        for slot in 0..self.slots.len() as u32 {
            if self.slots[slot as usize].as_ref().is_some_and(|client| client.lag.is_some()) {
                self.move_backlog(ClientId(slot));
                self.forgive(ClientId(slot), now);
            }
        }
    }
}

impl Client {
    /// Whether it waits in a call, or has just come out of one: its only thread cannot have read meanwhile.
    fn could_not_read(&self, now: Instant) -> bool {
        let is_back = |answered| now.saturating_duration_since(answered) < BACK_FROM_CALL;
        self.link.is_in_call() || self.answered.is_some_and(is_back)
    }

    /// What the client is told of events beyond those in its ring.
    #[inline]
    pub(super) fn follows(&self) -> Follows {
        match self.has_to_read {
            _ if self.backlog.is_empty() => Follows::Nothing,
            true => Follows::Much,
            false => Follows::Some,
        }
    }
}
