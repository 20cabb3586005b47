//! The messages of libvotequorum since corosync 2.4.

use evensong_proto::ids::RingId;
use evensong_proto::votequorum::{Answer, Event, Request};

use super::{Action, Decoded, Fields, Malformed, Message, STATUS};

const NAME_SIZE: usize = 255;

/// The ids of the requests.
mod request_id {
    pub const INFO: u32 = 0;
    pub const SET_EXPECTED: u32 = 1;
    pub const SET_VOTES: u32 = 2;
    pub const TRACK_START: u32 = 3;
    pub const TRACK_STOP: u32 = 4;
    pub const REGISTER: u32 = 5;
    pub const UNREGISTER: u32 = 6;
    pub const RENAME: u32 = 7;
    pub const POLL: u32 = 8;
    pub const MASTER_WINS: u32 = 9;
    pub const SET_EXTRA_INFO: u32 = 10;
    pub const EXTRA_INFO: u32 = 11;
}

/// The ids of the responses and events.
mod response_id {
    pub const STATUS: u32 = 0;
    pub const INFO: u32 = 1;
    pub const QUORUM_EVENT: u32 = 3;
    pub const EXPECTED_EVENT: u32 = 4;
    pub const NODES_EVENT: u32 = 5;
    pub const EXTRA_INFO: u32 = 6;
    pub const EXTRA_INFO_EVENT: u32 = 7;
}

/// The sizes of the responses and events in bytes, without a variable part.
mod size {
    pub const INFO: usize = 320;
    pub const QUORUM_EVENT: usize = 48;
    pub const EXPECTED_EVENT: usize = 40;
    pub const NODES_EVENT: usize = 56;
    pub const EXTRA_INFO: usize = 32;
    pub const EXTRA_INFO_EVENT: usize = 48;
}

pub(super) fn decode(id: u32, fields: Fields<'_>) -> Result<Decoded<'_>, Malformed> {
    let name = |at| fields.text(at, NAME_SIZE - 1).map(<[u8]>::to_vec);
    let request = match id {
        request_id::INFO => {
            return Ok(Action::control(Request::Info { node: fields.node(16)? }).answered(response_id::INFO, size::INFO))
        }
        request_id::SET_EXPECTED => Request::SetExpected { votes: fields.u32(16)? },
        request_id::SET_VOTES => Request::SetVotes { votes: fields.u32(16)?, node: fields.node(20)? },
        request_id::TRACK_START => {
            Request::TrackStart { context: fields.u64(16)?, flags: fields.u32(24)?, lists: true }
        }
        request_id::TRACK_STOP => Request::TrackStop,
        request_id::REGISTER => Request::Register { name: name(16)? },
        request_id::UNREGISTER => Request::Unregister { name: name(16)? },
        request_id::RENAME => Request::Rename { old: name(16)?, new: name(16 + NAME_SIZE)? },
        request_id::POLL => {
            let ring = Some(RingId { rep: fields.node(280)?, seq: fields.u64(288)? });
            Request::Poll { name: name(16)?, votes: fields.u32(272)? != 0, ring }
        }
        request_id::MASTER_WINS => Request::MasterWins { name: name(16)?, wins: fields.u32(272)? != 0 },
        request_id::SET_EXTRA_INFO => {
            Request::SetExtraInfo { info: fields.bytes(20, fields.u32(16)? as usize)?.to_vec() }
        }
        request_id::EXTRA_INFO => {
            return Ok(Action::control(Request::ExtraInfo { node: fields.node(16)? })
                .answered(response_id::EXTRA_INFO, size::EXTRA_INFO))
        }
        _ => return Ok(Action::unknown()),
    };
    Ok(Action::control(request).answered(response_id::STATUS, STATUS))
}

pub(super) fn answer(out: &mut Message, answer: &Answer) {
    match answer {
        Answer::Info { info } => {
            out.words(24, [info.node.0, info.state, info.votes, info.expected, info.highest_expected]);
            out.words(44, [info.total, info.quorum, info.flags, info.device_votes]).text(60, NAME_SIZE, &info.device)
        }
        Answer::ExtraInfo { info } => out.count(24, info.len()).bytes(28, info),
    };
}

/// Encodes an event.
pub fn event(out: &mut Message, event: &Event) {
    match event {
        Event::Quorum { context, quorate, nodes, .. } => {
            out.start(response_id::QUORUM_EVENT, size::QUORUM_EVENT)
                .u32(24, u32::from(*quorate))
                .u64(32, *context)
                .count(40, nodes.len());
            out.words(size::QUORUM_EVENT, nodes.iter().flat_map(|node| [node.node.0, node.state]))
        }
        Event::Expected { context, votes } => {
            out.start(response_id::EXPECTED_EVENT, size::EXPECTED_EVENT).u64(24, *context).u32(32, *votes)
        }
        Event::ExtraInfo { context, node, info } => out
            .start(response_id::EXTRA_INFO_EVENT, size::EXTRA_INFO_EVENT)
            .u64(24, *context)
            .u32(32, node.0)
            .count(40, info.len())
            .bytes(size::EXTRA_INFO_EVENT, info),
        Event::Nodes { context, ring, members } => out
            .start(response_id::NODES_EVENT, size::NODES_EVENT)
            .u64(24, *context)
            .ring(32, *ring)
            .count(48, members.len())
            .nodes(size::NODES_EVENT, members),
    };
}
