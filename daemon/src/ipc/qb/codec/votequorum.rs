//! The messages of libvotequorum since corosync 2.4.

use evensong_proto::ids::RingId;
use evensong_proto::votequorum::{Answer, Event, Request};

use super::{Action, Decoded, Fields, Malformed, Message, STATUS};

const NAME_SIZE: usize = 255;

pub(super) fn decode(id: u32, fields: Fields<'_>) -> Result<Decoded<'_>, Malformed> {
    let name = |at| fields.text(at, NAME_SIZE - 1).map(<[u8]>::to_vec);
    let request = match id {
        0 => return Ok(Action::control(Request::Info { node: fields.node(16)? }).answered(1, 320)),
        1 => Request::SetExpected { votes: fields.u32(16)? },
        2 => Request::SetVotes { votes: fields.u32(16)?, node: fields.node(20)? },
        3 => Request::TrackStart { context: fields.u64(16)?, flags: fields.u32(24)?, lists: true },
        4 => Request::TrackStop,
        5 => Request::Register { name: name(16)? },
        6 => Request::Unregister { name: name(16)? },
        7 => Request::Rename { old: name(16)?, new: name(16 + NAME_SIZE)? },
        8 => {
            let ring = Some(RingId { rep: fields.node(280)?, seq: fields.u64(288)? });
            Request::Poll { name: name(16)?, votes: fields.u32(272)? != 0, ring }
        }
        9 => Request::MasterWins { name: name(16)?, wins: fields.u32(272)? != 0 },
        10 => Request::SetExtraInfo { info: fields.bytes(20, fields.u32(16)? as usize)?.to_vec() },
        11 => return Ok(Action::control(Request::ExtraInfo { node: fields.node(16)? }).answered(6, 32)),
        _ => return Ok(Action::unknown()),
    };
    Ok(Action::control(request).answered(0, STATUS))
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
            out.start(3, 48).u32(24, u32::from(*quorate)).u64(32, *context).count(40, nodes.len());
            out.words(48, nodes.iter().flat_map(|node| [node.node.0, node.state]))
        }
        Event::Expected { context, votes } => out.start(4, 40).u64(24, *context).u32(32, *votes),
        Event::ExtraInfo { context, node, info } => {
            out.start(7, 48).u64(24, *context).u32(32, node.0).count(40, info.len()).bytes(48, info)
        }
        Event::Nodes { context, ring, members } => {
            out.start(5, 56).u64(24, *context).ring(32, *ring).count(48, members.len()).nodes(56, members)
        }
    };
}
