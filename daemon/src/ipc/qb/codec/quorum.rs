//! The messages of libquorum. The size of an event is that of its C structure plus that of its node list. The list
//! starts in the structure's last four bytes, however, so four unused bytes follow it.

use evensong_proto::quorum::{Answer, Event, Request};

use super::{Action, Decoded, Fields, Malformed, Message, STATUS};

pub const MODEL_RESPONSE: u32 = 5;

pub(super) fn decode(id: u32, fields: Fields<'_>) -> Result<Decoded<'_>, Malformed> {
    Ok(match id {
        0 => Action::control(Request::Quorate).answered(0, 32),
        1 => Action::control(Request::TrackStart { flags: fields.u32(16)? }).answered(1, STATUS),
        2 => Action::control(Request::TrackStop).answered(2, STATUS),
        3 => Action::control(Request::Model { model: 0 }).answered(4, 32),
        4 => {
            let model = fields.u32(16)?;
            Action::control(Request::Model { model }).answered_with(MODEL_RESPONSE, 32, model.into())
        }
        _ => Action::unknown(),
    })
}

pub(super) fn answer(out: &mut Message, answer: &Answer) {
    let (Answer::Quorate { quorate: flag } | Answer::Provider { there: flag }) = *answer;
    out.u32(24, flag.into());
}

/// Encodes an event for a client that has initialized with `model` (0 is `QUORUM_MODEL_V0`).
pub fn event(out: &mut Message, event: &Event, model: u32) {
    match event {
        Event::Quorum { quorate, ring, members } if model == 0 => {
            out.start(3, 48 + 4 * members.len()).u32(24, u32::from(*quorate)).u64(32, ring.seq);
            out.count(40, members.len()).nodes(44, members);
        }
        Event::Quorum { quorate, ring, members } => {
            out.start(6, 56 + 4 * members.len()).u32(24, u32::from(*quorate)).ring(32, *ring);
            out.count(48, members.len()).nodes(52, members);
        }
        Event::Nodes { ring, members, joined, left } => {
            let nodes = [&members[..], joined, left].concat();
            out.start(7, 64 + 4 * nodes.len()).ring(24, *ring);
            out.count(40, members.len()).count(48, joined.len()).count(56, left.len()).nodes(60, &nodes);
        }
    }
}
