//! The messages of libquorum. The size of an event is that of its C structure plus that of its node list. The list
//! starts in the structure's last four bytes, however, so four unused bytes follow it.

use evensong_proto::quorum::{Answer, Event, Request};

use super::{Action, Decoded, Fields, Malformed, Message, STATUS};

/// The ids of the requests.
mod request_id {
    pub const QUORATE: u32 = 0;
    pub const TRACK_START: u32 = 1;
    pub const TRACK_STOP: u32 = 2;
    pub const TYPE: u32 = 3;
    pub const MODEL: u32 = 4;
}

/// The ids of the responses and events.
pub(super) mod response_id {
    pub const QUORATE: u32 = 0;
    pub const TRACK_START: u32 = 1;
    pub const TRACK_STOP: u32 = 2;
    pub const QUORUM_V0_EVENT: u32 = 3;
    pub const TYPE: u32 = 4;
    pub const MODEL: u32 = 5;
    pub const QUORUM_V1_EVENT: u32 = 6;
    pub const NODES_EVENT: u32 = 7;
}

/// The sizes of the responses and events in bytes, without a variable part.
mod size {
    pub const QUORATE: usize = 32;
    pub const QUORUM_V0_EVENT: usize = 48;
    pub const TYPE: usize = 32;
    pub const MODEL: usize = 32;
    pub const QUORUM_V1_EVENT: usize = 56;
    pub const NODES_EVENT: usize = 64;
}

pub(super) fn decode(id: u32, fields: Fields<'_>) -> Result<Decoded<'_>, Malformed> {
    Ok(match id {
        request_id::QUORATE => Action::control(Request::Quorate).answered(response_id::QUORATE, size::QUORATE),
        request_id::TRACK_START => {
            Action::control(Request::TrackStart { flags: fields.u32(16)? }).answered(response_id::TRACK_START, STATUS)
        }
        request_id::TRACK_STOP => Action::control(Request::TrackStop).answered(response_id::TRACK_STOP, STATUS),
        request_id::TYPE => Action::control(Request::Model { model: 0 }).answered(response_id::TYPE, size::TYPE),
        request_id::MODEL => {
            let model = fields.u32(16)?;
            Action::control(Request::Model { model }).answered_with(response_id::MODEL, size::MODEL, model.into())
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
            out.start(response_id::QUORUM_V0_EVENT, size::QUORUM_V0_EVENT + 4 * members.len())
                .u32(24, u32::from(*quorate))
                .u64(32, ring.seq);
            out.count(40, members.len()).nodes(44, members);
        }
        Event::Quorum { quorate, ring, members } => {
            out.start(response_id::QUORUM_V1_EVENT, size::QUORUM_V1_EVENT + 4 * members.len())
                .u32(24, u32::from(*quorate))
                .ring(32, *ring);
            out.count(48, members.len()).nodes(52, members);
        }
        Event::Nodes { ring, members, joined, left } => {
            let nodes = [&members[..], joined, left].concat();
            out.start(response_id::NODES_EVENT, size::NODES_EVENT + 4 * nodes.len()).ring(24, *ring);
            out.count(40, members.len()).count(48, joined.len()).count(56, left.len()).nodes(60, &nodes);
        }
    }
}
