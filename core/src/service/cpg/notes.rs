//! Decides which clients may send and receive notes, and how many. `node::notes` carries them.
//!
//! Notes bypass flow control and the token, so nothing else would limit them. A replica sends one only for entries that
//! the ring has delivered. A client therefore earns its notes with the ring's frames, and their rate follows the ring's
//! congestion control on any path.

use std::collections::VecDeque;

use evensong_proto::ids::{ClientId, NodeId};
use evensong_proto::Note;

use super::Cpg;
use crate::output::Output;
use crate::seq::Seq;
use crate::service::GroupIndex;

/// A replica can acknowledge the entries of one frame in several steps.
const NOTES_PER_FRAME: u32 = 2;
/// The most notes that a client can save up.
pub const NOTE_BURST: u32 = 64;

/// How many notes a client may send.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Credit {
    /// How much of `NOTE_BURST` is used up.
    spent: u32,
    /// The ring's newest frame at the last attempt.
    seq: Seq,
}

impl Credit {
    /// Returns whether a note may leave, now that the ring's newest frame is `seq`. A new ring numbers its frames from
    /// the start, which restores the whole credit.
    fn take(&mut self, seq: Seq) -> bool {
        let earned = seq.distance_from(self.seq).saturating_mul(NOTES_PER_FRAME);
        self.seq = seq;
        self.spent = self.spent.saturating_sub(earned);
        if self.spent == NOTE_BURST {
            return false;
        }
        self.spent += 1;
        true
    }
}

impl Cpg {
    /// Charges a client for a note, and returns the client's group and pid. Returns `None` if the client has not asked
    /// for notes or has no credit, or if the addressee is not in its group.
    pub fn admit_note(&mut self, client: ClientId, note: &Note, seq: Seq) -> Option<(GroupIndex, u32)> {
        let (group, pid) = self.sender(client).ok()?;
        if !self.groups.get(group).has(note.node, note.pid) {
            return None;
        }
        let has_credit = self.clients.get_mut(client)?.note_credit.as_mut()?.take(seq);
        if !has_credit {
            return None;
        }
        Some((group, pid))
    }

    /// The client that gets a note for the local process `addressee`. Returns `None` unless both processes are in the
    /// group, and the addressee has asked for notes.
    pub fn note_recipient(&self, group: &[u8], (node, pid): (NodeId, u32), addressee: u32) -> Option<ClientId> {
        let group = self.groups.get(self.groups.find(group)?);
        if !group.has(node, pid) {
            return None;
        }
        group.listeners.iter().copied().find(|client| self.takes_notes(*client, addressee))
    }

    /// Tells a local process whose join has completed that this daemon carries notes, if it has asked for them.
    pub(super) fn confirm_notes(&self, group: GroupIndex, pid: u32, outputs: &mut VecDeque<Output>) {
        for &to in self.listeners(group) {
            if self.takes_notes(to, pid) {
                let note = Box::new(Note { node: self.me, pid, data: Vec::new() });
                outputs.push_back(Output::CpgNote { to, note });
            }
        }
    }

    fn takes_notes(&self, client: ClientId, pid: u32) -> bool {
        let Some(state) = self.clients.get(client) else { return false };
        state.note_credit.is_some() && state.joined.is_some_and(|joined| joined.pid == pid)
    }
}
