//! Decides which notes count in a view. A *note* is an acknowledgement that travels outside the group's order.
//!
//! A note may be lost, late, repeated or of another view, and it may overtake its entries. Rules 11 to 13 of
//! `docs/internals/REPLICATION.md` are here. `acknowledger` decides when this replica sends a note.

use std::collections::BTreeMap;

use crate::replica::model::wire::Note;
use crate::Member;

pub struct Notes {
    /// The tag of this replica's notes; `None` if its daemon carries none, or once the ring has ended.
    tag: Option<u64>,
    /// The number of participants in the view.
    participants: usize,
    /// The participants that have announced a tag, including this replica.
    senders: BTreeMap<Member, Sender>,
}

struct Sender {
    tag: u64,
    /// The highest index in its notes, and how much of that has been counted.
    noted: u64,
    counted: u64,
}

impl Notes {
    pub fn new(tag: Option<u64>, participants: usize) -> Notes {
        Notes { tag, participants, senders: BTreeMap::new() }
    }

    /// The tag that this replica's ordered acknowledgements announce.
    pub fn tag(&self) -> Option<u64> {
        self.tag
    }

    /// The group has delivered an acknowledgement of a participant, with this tag.
    pub fn on_tag(&mut self, participant: Member, tag: u64) {
        self.senders.entry(participant).or_insert(Sender { tag, noted: 0, counted: 0 });
    }

    /// **Rule 11: a note belongs to the view in which its tag was announced.**
    pub fn on_note(&mut self, member: Member, note: Note) {
        let Some(sender) = self.senders.get_mut(&member) else { return };
        if sender.tag == note.tag {
            sender.noted = sender.noted.max(note.index);
        }
    }

    /// **Rule 12: notes begin when every participant has announced a tag.** Whether notes are sent and counted.
    pub fn is_open(&self) -> bool {
        self.tag.is_some() && self.senders.len() == self.participants
    }

    /// **Rule 13: a note covers only entries that follow no gap.** The ring has ended, so further entries may.
    pub fn close(&mut self) {
        self.tag = None;
    }

    /// A member whose notes cover more of this replica's log than has been counted, and the index that they reach in
    /// it. The log ends at the index `end`.
    pub fn take_countable(&mut self, end: u64) -> Option<(Member, u64)> {
        if !self.is_open() {
            return None;
        }
        for (member, sender) in &mut self.senders {
            let index = sender.noted.min(end);
            if index > sender.counted {
                sender.counted = index;
                return Some((*member, index));
            }
        }
        None
    }
}
