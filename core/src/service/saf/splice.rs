//! Merges the entries of one event channel or message queue that exists in two partitions ("sides").
//!
//! The *winner* is the object of the higher-ranked side, and receives the entries of the *loser*. The work is spread
//! over event loop iterations, because each side may have half a million entries.

use std::collections::BTreeSet;
use std::sync::Arc;

use evensong_proto::saf::Event;

use super::entries::{Entries, Entry};
use super::id::{Handle, Id, Seen};
use super::local::Local;
use super::offers::Audience;

/// The total [`Entry::cost`] that is merged in one event loop iteration.
pub const COST_PER_ITERATION: u64 = 4 << 20;

/// One side's view of the object.
#[derive(Debug)]
pub struct Branch {
    /// The calls that the side has applied.
    pub saw: Arc<Seen>,
    /// The side's handles on this node. They are notified of the entries that only the other side has seen.
    pub readers: Audience,
}

#[derive(Debug)]
pub enum Content {
    /// Retained events. `once` says that a subscriber does not get an event that its side has already seen. It is false
    /// only in the simulator's self-test.
    Events { once: bool },
    /// Queued messages. If `unread` is `Some`, the ids of the loser's remaining messages are collected in it. A message
    /// that the loser has seen but no longer has was consumed, and is removed from the winner. If `unread` is `None`,
    /// the winner keeps all its messages.
    Messages { unread: Option<BTreeSet<Id>> },
}

/// The remaining work for one object.
#[derive(Debug)]
pub struct Splice {
    /// The object that gets the entries.
    pub id: Id,
    winner: Branch,
    loser: Branch,
    content: Content,
    /// The loser's entries that have not been moved.
    entries: Entries,
    /// The next position to visit in the loser's entries (index 0) and in the winner's (index 1). `None` means that the
    /// end has been reached.
    cursors: [Option<u64>; 2],
}

impl Splice {
    pub fn new(id: Id, [winner, loser]: [Branch; 2], content: Content, entries: Entries) -> Splice {
        Splice { id, winner, loser, content, entries, cursors: [Some(0); 2] }
    }

    /// Merges into the winner's `entries` until `budget` is used up. Returns whether the merge is finished.
    pub fn advance(&mut self, entries: &mut Entries, budget: &mut u64, local: &mut Local) -> bool {
        while *budget > 0 {
            let cost = self.note_unread().or_else(|| self.review(entries, local));
            let Some(cost) = cost.or_else(|| self.move_one(entries, local)) else { return true };
            *budget = budget.saturating_sub(cost);
        }
        false
    }

    /// Adds the id of the loser's next message to `unread`. Like `review` and `move_one`, it returns the cost of the
    /// entry that it has handled, or `None` if it has no entry left to handle.
    fn note_unread(&mut self) -> Option<u64> {
        let Content::Messages { unread: Some(unread) } = &mut self.content else { return None };
        let (_, message) = next(&self.entries, &mut self.cursors[0])?;
        unread.insert(message.label.id);
        Some(message.cost())
    }

    /// Announces the winner's next entry to the loser's readers if the loser's side has not seen it. Removes the entry
    /// if that side has consumed it.
    fn review(&mut self, entries: &mut Entries, local: &mut Local) -> Option<u64> {
        let (position, entry) = next(entries, &mut self.cursors[1])?;
        let (cost, id) = (entry.cost(), entry.label.id);
        match &self.content {
            content if !self.loser.saw.contains(id) || matches!(content, Content::Events { once: false }) => {
                content.announce(entry, &self.loser.readers, local);
            }
            Content::Messages { unread: Some(unread) } if !unread.contains(&id) => drop(entries.remove(position)),
            _ => {}
        }
        Some(cost)
    }

    /// Moves the loser's next entry to the winner, unless the winner has already seen it.
    fn move_one(&mut self, entries: &mut Entries, local: &mut Local) -> Option<u64> {
        let (priority, entry) = self.entries.pop()?;
        let cost = entry.cost();
        if !self.winner.saw.contains(entry.label.id) {
            self.content.announce(&entry, &self.winner.readers, local);
            entries.push(priority, entry);
        }
        Some(cost)
    }
}

impl Content {
    fn announce(&self, entry: &Entry, readers: &Audience, local: &mut Local) {
        match self {
            Content::Events { .. } => local.inboxes.offer(readers, || std::iter::once(entry.data.immutable_bytes())),
            Content::Messages { .. } => {
                let notify = |reader: &Handle| local.notify(*reader, Event::MessageReceived { handle: reader.number });
                readers.iter().for_each(notify);
            }
        }
    }
}

fn next<'a>(entries: &'a Entries, cursor: &mut Option<u64>) -> Option<(u64, &'a Entry)> {
    let found = entries.from((*cursor)?).next();
    *cursor = found.and_then(|(position, _)| position.checked_add(1));
    found
}
