//! Notes: datagrams from one member of a cpg group to another (see `node::notes`).
//!
//! A note starts as a hold cancel frame whose ring id is all zeros. No such ring exists, so the ring ignores it.
//!
//! | offset | width | field |
//! |---|---|---|
//! | 25 | 4 | the tag `evn1` |
//! | 29 | 4 | the sender's process id |
//! | 33 | 4 | the addressee's process id |
//! | 37 | 1 | the length of the group's name, at most 128 |
//! | 38 | | the name, and then the note of at most 32 bytes |

use evensong_proto::cursor::{DecodeError, Fault, Order, Reader, Writer};
use evensong_proto::ids::{NodeId, RingId, GROUP_NAME_MAX};
use evensong_proto::NOTE_MAX;

use super::frame::{hold_cancel, FrameHeader, FrameType, HOLD_CANCEL};

const TAG: [u8; 4] = *b"evn1";
const TYPE_AT: usize = 3;
const BODY_AT: usize = HOLD_CANCEL + TAG.len();

/// A note on its way between two daemons.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NoteFrame<'a> {
    /// The sender's node.
    pub from: NodeId,
    /// The sender's process id.
    pub sender: u32,
    /// The process id of the addressee, on the node to which the frame is sent.
    pub addressee: u32,
    /// The name of their group.
    pub group: &'a [u8],
    /// The note.
    pub data: &'a [u8],
}

/// Whether a frame is a note.
#[inline]
pub fn is_note(frame: &[u8]) -> bool {
    frame.get(TYPE_AT) == Some(&(FrameType::HoldCancel as u8)) && frame.get(HOLD_CANCEL..BODY_AT) == Some(&TAG)
}

impl<'a> NoteFrame<'a> {
    /// Builds the frame.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = hold_cancel(self.from, RingId::default());
        let mut writer = Writer::new(&mut out, Order::NATIVE);
        writer.bytes(&TAG);
        writer.u32(self.sender);
        writer.u32(self.addressee);
        writer.u8(self.group.len() as u8);
        writer.bytes(self.group);
        writer.bytes(self.data);
        out
    }

    /// Reads a frame for which [`is_note`] holds.
    pub fn decode(frame: &'a [u8]) -> Result<NoteFrame<'a>, DecodeError> {
        let header = FrameHeader::decode(frame)?;
        let mut reader = Reader::new(frame, header.order);
        reader.skip(BODY_AT, "tag")?;
        let sender = reader.u32("sender")?;
        let addressee = reader.u32("addressee")?;
        let name_len = usize::from(reader.u8("length of the name")?);
        if name_len > GROUP_NAME_MAX {
            return Err(reader.error("name", Fault::TooMany));
        }
        let group = reader.take(name_len, "name")?;
        if reader.left() > NOTE_MAX {
            return Err(reader.error("note", Fault::TooMany));
        }
        let data = reader.take(reader.left(), "note")?;
        Ok(NoteFrame { from: header.node, sender, addressee, group, data })
    }
}

impl std::fmt::Display for NoteFrame<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let NoteFrame { sender, addressee, group, .. } = self;
        write!(f, "process {sender} to process {addressee} in group {}", group.escape_ascii())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOTE: NoteFrame<'_> = NoteFrame { from: NodeId(2), sender: 7, addressee: 9, group: b"group", data: &[] };

    #[test]
    fn a_note_is_read_back_and_a_truncated_one_is_an_error() {
        let frame = NOTE.encode();
        assert!(is_note(&frame) && !is_note(&frame[..HOLD_CANCEL]));
        assert_eq!(NoteFrame::decode(&frame), Ok(NOTE));
        assert!((0..frame.len()).all(|len| NoteFrame::decode(&frame[..len]).is_err()));
    }

    #[test]
    fn the_name_and_the_note_have_limits() {
        let bytes = [1; GROUP_NAME_MAX + 1];
        let is_valid = |name_len: usize, len: usize| {
            let note = NoteFrame { group: &bytes[..name_len], data: &bytes[..len], ..NOTE };
            NoteFrame::decode(&note.encode()) == Ok(note)
        };
        assert!(is_valid(GROUP_NAME_MAX, NOTE_MAX));
        assert!(!is_valid(GROUP_NAME_MAX + 1, 0) && !is_valid(0, NOTE_MAX + 1));
    }
}
