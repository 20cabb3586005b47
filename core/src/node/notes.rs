//! The path of a note: from a client straight to one other member of its cpg group, without the token.
//!
//! Replicas acknowledge entries by notes (`docs/internals/REPLICATION.md`). A note travels in one frame, which the
//! transport encrypts and authenticates like any other. It is neither ordered nor retransmitted, and it goes only to a
//! node that has announced the capability. `service::cpg` decides which clients take part, and limits their rate.

use bytes::Bytes;
use evensong_proto::ids::ClientId;
use evensong_proto::Note;

use super::shared::Shared;
use crate::output::Output;
use crate::service::capability;
use crate::service::cpg::Cpg;
use crate::wire::note::NoteFrame;

/// Sends a client's note, or drops it.
pub fn send(client: ClientId, note: &Note, cpg: &mut Cpg, shared: &mut Shared) {
    let Some((group, pid)) = cpg.admit_note(client, note, shared.ring.seq()) else {
        shared.notes.dropped += 1;
        return;
    };
    let from = shared.config.node;
    let frame = NoteFrame { from, sender: pid, addressee: note.pid, group: cpg.name(group).bytes(), data: &note.data };
    if note.node == from {
        shared.notes.sent += 1;
        deliver(&frame, cpg, shared);
    } else if shared.ring.is_operational() && shared.negotiation.supports(note.node, capability::NOTES) {
        shared.notes.sent += 1;
        let frames = Box::new(Bytes::from(frame.encode()).into());
        shared.outputs.push_back(Output::Send { to: note.node, frames });
    } else {
        shared.notes.dropped += 1;
    }
}

/// Handles a received frame for which `is_note` holds.
pub fn receive(frame: &[u8], cpg: &Cpg, shared: &mut Shared) {
    match NoteFrame::decode(frame) {
        Ok(frame) => deliver(&frame, cpg, shared),
        Err(_) => shared.notes.dropped += 1,
    }
}

fn deliver(frame: &NoteFrame<'_>, cpg: &Cpg, shared: &mut Shared) {
    let Some(to) = cpg.note_recipient(frame.group, (frame.from, frame.sender), frame.addressee) else {
        shared.notes.dropped += 1;
        return;
    };
    shared.notes.delivered += 1;
    let note = Box::new(Note { node: frame.from, pid: frame.sender, data: frame.data.to_vec() });
    shared.outputs.push_back(Output::CpgNote { to, note });
}
