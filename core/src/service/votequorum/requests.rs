//! Handles the requests of votequorum clients, including those of the quorum device.

use evensong_proto::ids::{ClientId, NodeId};
use evensong_proto::votequorum::{Answer, Info, Request};
use evensong_proto::{Status, Value};

use super::device::validate_name;
use super::nodes::flag;
use super::state::LocalState;
use super::subscribers::Subscription;
use super::wire::Message;
use super::{send, set_key};
use crate::output::LogLevel;
use crate::service::context::{Context, Outcome};
use crate::service::track;

/// `VOTEQUORUM_INFO_*`.
#[allow(missing_docs, reason = "the names are those of `votequorum.h`")]
pub mod info {
    pub const TWO_NODE: u32 = 1;
    pub const QUORATE: u32 = 2;
    pub const WAIT_FOR_ALL: u32 = 4;
    pub const LAST_MAN_STANDING: u32 = 8;
    pub const AUTO_TIE_BREAKER: u32 = 16;
    pub const ALLOW_DOWNSCALE: u32 = 32;
    pub const DEVICE: u32 = 64;
    pub const DEVICE_ALIVE: u32 = 128;
    pub const DEVICE_VOTES: u32 = 256;
    pub const DEVICE_WINS: u32 = 512;
    pub const DEVICE_EXTRA: u32 = 1024;
}

pub fn handle(
    state: &mut LocalState,
    client: ClientId,
    request: Request,
    context: &mut Context<'_>,
) -> Result<Outcome<Answer>, Status> {
    let device_allowed = state.settings.device.may_vote;
    match request {
        Request::Info { node } => return Ok(Outcome::Done(Some(Answer::Info { info: describe(state, node)? }))),
        Request::TrackStart { context: cookie, flags, lists: nodelist } => {
            if track::wants_current(flags) {
                send_current(state, client, Subscription { cookie, nodelist }, context);
            }
            let subscription = track::wants_changes(flags).then_some(Subscription { cookie, nodelist });
            state.subscribers.start(client, subscription)?;
        }
        Request::TrackStop => state.subscribers.stop(client)?,
        Request::SetExpected { votes } => set_expected(state, votes, context)?,
        Request::SetVotes { node, votes } => set_votes(state, node, votes, context)?,
        Request::Register { name } => {
            validate_name(&name)?;
            if !device_allowed {
                let text = "Quorum device registration rejected: the quorum options do not allow a device";
                context.log(LogLevel::Warning, "VOTEQ", text.to_owned());
                return Err(Status::Access);
            }
            if state.device.register(client, &name)? {
                send(context, Message::Device { registered: true, name });
                return Ok(Outcome::Later);
            }
        }
        Request::Unregister { name } => {
            let had_info = !state.device.extra_info().is_empty();
            state.device.unregister(&name)?;
            if had_info {
                send_extra_info(state, context);
            }
            state.publish_device(context);
            send(context, Message::Device { registered: false, name });
        }
        Request::Rename { old, new } => {
            state.device.authorize(&old)?;
            validate_name(&new)?;
            send(context, Message::Renamed { old, new });
        }
        Request::Poll { .. } | Request::MasterWins { .. } if !device_allowed => return Err(Status::Access),
        Request::Poll { ring: Some(ring), .. } if state.device.is_registered() && ring != state.view.ring => {
            return Err(Status::MessageError);
        }
        Request::Poll { name, votes, .. } => {
            state.device.poll(&name, votes, context.now.after(state.settings.device.timeout))?;
            state.publish_device(context);
        }
        Request::MasterWins { name, wins } => {
            state.device.set_master_wins(&name, wins)?;
            state.publish_device(context);
            set_key(context, "qdevice_master_wins", Value::U8(u8::from(wins)));
        }
        Request::SetExtraInfo { info } => {
            state.extra.on_request(client);
            device_allowed.then_some(()).ok_or(Status::Access)?;
            state.device.set_extra_info(&info)?;
            send_extra_info(state, context);
            state.publish_device(context);
        }
        Request::ExtraInfo { node } => {
            state.extra.on_request(client);
            device_allowed.then_some(()).ok_or(Status::Access)?;
            let info = extra_info(state, describe(state, node)?.node).to_vec();
            return Ok(Outcome::Done(Some(Answer::ExtraInfo { info })));
        }
    }
    Ok(Outcome::Done(None))
}

/// Sends a new subscriber the events that describe the current state.
fn send_current(state: &LocalState, client: ClientId, subscription: Subscription, context: &mut Context<'_>) {
    let Subscription { cookie, nodelist } = subscription;
    if nodelist {
        context.send_event(client, state.nodelist_event(cookie));
    }
    context.send_event(client, state.quorum_event(cookie));
    state.extra.events(client, cookie).for_each(|event| context.send_event(client, event));
}

/// The extra information of a node's quorum device. The local value is returned even before its message is delivered.
fn extra_info(state: &LocalState, node: NodeId) -> &[u8] {
    if node == state.nodes.me().node {
        state.device.extra_info()
    } else {
        state.extra.of(node)
    }
}

pub fn send_extra_info(state: &LocalState, context: &mut Context<'_>) {
    send(context, Message::ExtraInfo { node: context.config.node, info: state.device.extra_info().to_vec() });
}

/// The result of `votequorum_getinfo`. Node id 0 means the local node here.
pub fn describe(state: &LocalState, node: NodeId) -> Result<Info, Status> {
    let voter = if node == NodeId(0) { state.nodes.me() } else { state.nodes.get(node).ok_or(Status::NotExist)? };
    let has = |flag: u32| voter.flags & flag != 0;
    let votes = state.nodes.votes(has(flag::DEVICE_VOTES));
    let settings = &state.settings;
    let flags = [
        (state.two_node(), info::TWO_NODE),
        (state.shows_quorum(), info::QUORATE),
        (settings.wait_for_all, info::WAIT_FOR_ALL),
        (settings.last_man_standing, info::LAST_MAN_STANDING),
        (settings.tie_breaker.is_some(), info::AUTO_TIE_BREAKER),
        (settings.allow_downscale, info::ALLOW_DOWNSCALE),
        (has(flag::DEVICE), info::DEVICE),
        (has(flag::DEVICE_ALIVE), info::DEVICE_ALIVE),
        (has(flag::DEVICE_VOTES), info::DEVICE_VOTES),
        (has(flag::DEVICE_WINS), info::DEVICE_WINS),
        (!extra_info(state, voter.node).is_empty(), info::DEVICE_EXTRA),
    ];
    Ok(Info {
        node: voter.node,
        state: voter.presence as u32,
        votes: voter.votes,
        expected: voter.expected,
        highest_expected: votes.expected,
        total: votes.total,
        quorum: state.threshold.needed,
        flags: flags.into_iter().filter(|(set, _)| *set).map(|(_, flag)| flag).sum(),
        device_votes: state.nodes.device_votes,
        device: state.device.name().to_vec(),
    })
}

/// Sets the expected votes. Rejects a value below the votes present, or one with which the ring would lose quorum.
fn set_expected(state: &mut LocalState, votes: u32, context: &mut Context<'_>) -> Result<(), Status> {
    let present = state.present();
    if votes < present.total || state.quorate && present.expecting(votes).needed(0, state.two_node()) > present.total {
        return Err(Status::InvalidParam);
    }
    state.nodes.expect(votes);
    send(context, Message::Expect { node: context.config.node, votes });
    // An operator who lowers the expected votes vouches that the absent nodes are off.
    if votes < present.expected {
        state.end_withholding(context);
    }
    Ok(())
}

/// Sets the votes of a node or of the device. Rejects a value with which the votes present would miss the threshold.
fn set_votes(state: &mut LocalState, node: NodeId, votes: u32, context: &mut Context<'_>) -> Result<(), Status> {
    let old = state.nodes.replace_votes(node, votes).ok_or(Status::NameNotFound)?;
    let present = state.present();
    let needed = present.needed(0, state.two_node());
    if needed < present.total / 2 || needed > present.total {
        state.nodes.replace_votes(node, old);
        return Err(Status::InvalidParam);
    }
    send(context, Message::Votes { node, votes });
    Ok(())
}
