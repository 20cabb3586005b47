//! Requests of votequorum clients.

use evensong_proto::ids::{ClientId, NodeId};
use evensong_proto::votequorum::{Answer, Info, Request};
use evensong_proto::Status;

use super::decision::{needed, Bounds};
use super::nodes::flag;
use super::wire::Message;
use super::{say, Votequorum};
use crate::service::context::{Context, Outcome};
use crate::service::track;

/// `VOTEQUORUM_INFO_*`.
mod info {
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
}

impl Votequorum {
    pub(super) fn carry_out(
        &mut self,
        client: ClientId,
        request: Request,
        context: &mut Context<'_>,
    ) -> Outcome<Answer> {
        let done = match request {
            Request::Info { node } => return self.info(node).map(|info| Some(Answer::Info { info })).into(),
            Request::Register { name } => match self.register(client, name, context) {
                Ok(true) => return Outcome::Later,
                answer => answer.map(|_| ()),
            },
            Request::TrackStart { context: mark, flags, lists } => {
                self.track_start(client, mark, flags, lists, context)
            }
            Request::TrackStop => {
                let tracks = self.clients.get_mut(client).and_then(|state| state.tracks.take());
                tracks.map(|_| ()).ok_or(Status::NotExist)
            }
            Request::SetExpected { votes } => self.set_expected(votes, context),
            Request::SetVotes { node, votes } => self.set_votes(node, votes, context),
            Request::Unregister { name } => self.unregister(name, context),
            Request::Rename { old, new } => self.rename_device(old, new, context),
            Request::Poll { name, votes, ring } => self.poll(&name, votes, ring, context),
            Request::MasterWins { name, wins } => self.set_device_wins(&name, wins, context),
        };
        done.map(|()| None).into()
    }

    fn track_start(
        &mut self,
        client: ClientId,
        mark: u64,
        flags: u32,
        lists: bool,
        context: &mut Context<'_>,
    ) -> Result<(), Status> {
        if track::starts_with_now(flags) {
            if lists {
                context.tell(client, self.nodes_event(mark));
            }
            context.tell(client, self.quorum_event(mark));
        }
        let state = self.clients.get_mut(client).ok_or(Status::BadHandle)?;
        if state.tracks.is_some() {
            return Err(Status::Exist);
        }
        state.tracks = track::goes_on(flags).then_some(mark);
        state.lists = lists;
        Ok(())
    }

    fn info(&self, node: NodeId) -> Result<Info, Status> {
        let node = if node == NodeId(0) { self.nodes.me().node } else { node };
        let known = self.nodes.get(node).ok_or(Status::NotExist)?;
        let has = |flag: u32| known.flags & flag != 0;
        let votes = self.nodes.votes(has(flag::DEVICE_VOTES).then_some(self.device.votes));
        let settings = &self.settings;
        let flags = [
            (self.two_node(), info::TWO_NODE),
            (self.quorate, info::QUORATE),
            (settings.wait_for_all, info::WAIT_FOR_ALL),
            (settings.last_man_standing, info::LAST_MAN_STANDING),
            (settings.tie_breaker.is_some(), info::AUTO_TIE_BREAKER),
            (settings.allow_downscale, info::ALLOW_DOWNSCALE),
            (has(flag::DEVICE), info::DEVICE),
            (has(flag::DEVICE_ALIVE), info::DEVICE_ALIVE),
            (has(flag::DEVICE_VOTES), info::DEVICE_VOTES),
            (has(flag::DEVICE_WINS), info::DEVICE_WINS),
        ];
        Ok(Info {
            node,
            state: known.state as u32,
            votes: known.votes,
            expected: known.expected,
            highest_expected: votes.expected,
            total: votes.total,
            quorum: self.needed,
            flags: flags.into_iter().filter(|(is, _)| *is).map(|(_, flag)| flag).sum(),
            device_votes: self.device.votes,
            device: self.device.name.clone(),
        })
    }

    /// Expecting fewer votes than are here makes no sense, and quorum must not be lost by it.
    fn set_expected(&mut self, votes: u32, context: &mut Context<'_>) -> Result<(), Status> {
        let here = self.nodes.votes(self.device_vote());
        let bounds = Bounds { expected: votes, least: 0, two_node: self.two_node() };
        if votes < here.total || self.quorate && needed(here, bounds) > here.total {
            return Err(Status::InvalidParam);
        }
        self.expect(votes);
        say(context, Message::Expect { node: context.config.node, votes });
        Ok(())
    }

    fn set_votes(&mut self, node: NodeId, votes: u32, context: &mut Context<'_>) -> Result<(), Status> {
        let place = match node {
            NodeId(0) => Some(&mut self.device.votes),
            node => self.nodes.get_mut(node).map(|known| &mut known.votes),
        };
        let before = std::mem::replace(place.ok_or(Status::NameNotFound)?, votes);
        let here = self.nodes.votes(self.device_vote());
        let needed = needed(here, Bounds { expected: 0, least: 0, two_node: self.two_node() });
        if needed < here.total / 2 || needed > here.total {
            match node {
                NodeId(0) => self.device.votes = before,
                node => self.nodes.open(node).votes = before,
            }
            return Err(Status::InvalidParam);
        }
        say(context, Message::Votes { node, votes });
        Ok(())
    }
}
