//! The votequorum service: this partition may act when it has more than half of the votes, or
//! when an option says so (votequorum(5)).
//!
//! Every node tells the others its votes, what it expects in all, and whether it has quorum;
//! everyone counts by itself and comes to the same result. `settings` derives what counts from
//! the configuration, `decision` is the rule, `nodes` is what is known of everyone, `count` puts
//! them together and tells programs; `change` follows the membership, `hear` the messages of
//! others (`wire`), `device` the quorum device, `requests` the clients.
//!
//! Corosync's protocol leaves out state that the verdict depends on. Evensong adds it in a `report`, which draws on
//! the node's `history`. If all members report, the `ballot` decides; otherwise each counts as corosync does.

mod ballot;
mod change;
mod count;
mod decision;
mod device;
mod hear;
pub mod history;
mod nodes;
pub mod report;
mod requests;
pub mod settings;
pub mod wire;

use std::sync::Arc;

use evensong_proto::control::{ControlAnswer, ControlRequest};
use evensong_proto::cursor::DecodeError;
use evensong_proto::ids::{ClientId, NodeId, RingId};
use evensong_proto::votequorum::{Answer, Request};
use evensong_proto::{Status, TotemConfchg, Value};

use self::ballot::Ballot;
use self::device::Device;
use self::history::History;
use self::nodes::Nodes;
use self::settings::Settings;
use self::wire::Message;
use super::clients::Clients;
use super::context::{Context, ControlService, Outcome, Outgoing};
use crate::config::quorum::QuorumOptions;
use crate::config::NodeConfig;
use crate::map::{Change, RELOADING, RELOAD_STATUS};
use crate::output::{LogLevel, Output};
use crate::time::Instant;
use crate::wire::service::Incoming;

/// Longest name of a quorum device, in bytes.
pub const DEVICE_NAME_MAX: usize = 254;
/// What a daemon ends with whose services cannot start, as the original does.
const CANNOT_START: u8 = 20;
/// Key with which an operator ends the wait for all nodes.
const CANCEL_WAIT: &str = "quorum.cancel_wait_for_all";

/// One client.
#[derive(Clone, Debug, Default)]
struct Client {
    /// What it gave when it started tracking.
    tracks: Option<u64>,
    /// Whether it is told of members, too.
    lists: bool,
}

/// The service.
#[derive(Clone, Debug)]
pub struct Votequorum {
    clients: Clients<Client>,
    /// Whether this is the node's quorum provider.
    used: bool,
    options: QuorumOptions,
    settings: Settings,
    nodes: Nodes,
    device: Device,
    /// Votes needed.
    needed: u32,
    quorate: bool,
    /// Whether there is no quorum until all nodes were here.
    waits: bool,
    /// The ring, its members, those of the ring before.
    ring: RingId,
    members: Vec<NodeId>,
    before: Vec<NodeId>,
    /// Members of the last ring before this one with quorum: they may have it elsewhere.
    had_quorum: Vec<NodeId>,
    /// Whether a change of membership is being worked off: programs are told at its end.
    changing: bool,
    /// Whether a member of the ring that is coming about need not wait, and so this node neither.
    released: bool,
    /// Lowest and highest id when there was quorum last.
    ends: Option<(NodeId, NodeId)>,
    /// Votes to which nodes that leave may bring the expected ones down.
    floor: u32,
    /// Most votes ever expected, if that is remembered.
    tracked: u32,
    /// When those who are gone no longer count.
    window_end: Option<Instant>,
    ballot: Ballot,
    history: History,
    /// Whether this node has reported in the current synchronization, so that others can complete it.
    reported: bool,
    /// The votes of which a majority is needed, if `allow_downscale` keeps that above the expected votes; else 0.
    held_basis: u32,
    /// Whether `two_node` is suspended because a ring had more than two members.
    outgrown: bool,
    /// The verdict by votes, until the node has bound a local address. Before that its peers may be running without
    /// any way to reach it, so it is not quorate.
    withheld: Option<bool>,
    /// Highest expected votes that a quorate member announced in the current synchronization.
    inherited: Option<u32>,
    /// Whether the log already warns about a tie-breaker list in a mixed ring.
    warned: bool,
}

impl Votequorum {
    /// Before the node starts.
    pub fn new(config: &NodeConfig) -> Votequorum {
        Votequorum {
            clients: Clients::default(),
            used: config.quorum.votequorum,
            options: config.quorum.clone(),
            settings: Settings::default(),
            nodes: Nodes::new(config.node),
            device: Device::default(),
            needed: 0,
            quorate: false,
            waits: false,
            ring: RingId::default(),
            members: Vec::new(),
            before: Vec::new(),
            had_quorum: Vec::new(),
            changing: false,
            released: false,
            ends: None,
            floor: 0,
            tracked: config.quorum.tracked_votes,
            window_end: None,
            ballot: Ballot::default(),
            history: History::default(),
            reported: false,
            held_basis: 0,
            outgrown: false,
            withheld: None,
            inherited: None,
            warned: false,
        }
    }

    /// A request of a client.
    fn request(&mut self, client: ClientId, request: Request, context: &mut Context<'_>) -> Outcome<Answer> {
        if !self.used || self.clients.get(client).is_none() {
            return Outcome::Refused(Status::BadHandle);
        }
        self.carry_out(client, request, context)
    }

    /// What the configuration says, at the start and when it has changed.
    fn take_settings(&mut self, context: &mut Context<'_>) {
        let me = self.nodes.me_mut();
        (me.votes, me.expected) = (self.settings.votes, self.settings.expected);
        if let Some(votes) = self.settings.device.votes {
            self.device.votes = votes;
        }
        self.set_floor(self.settings.expected, context);
        self.set_outgrown(self.outgrown, context);
        if self.options.device.is_some() {
            show(context, "qdevice_can_operate", Value::U8(u8::from(self.settings.device.may_vote)));
        }
    }

    fn two_node(&self) -> bool {
        self.settings.two_node && !self.outgrown
    }

    fn set_outgrown(&mut self, outgrown: bool, context: &mut Context<'_>) {
        if outgrown && self.two_node() {
            log_remarks(&[settings::Remark::TwoNodeOutgrown], context);
        }
        self.outgrown = outgrown && self.settings.two_node;
        show(context, "two_node", Value::U8(u8::from(self.two_node())));
    }

    fn show_tie_breaker(&self, context: &mut Context<'_>) {
        let number = self.settings.tie_breaker.as_ref().map_or(0, |tie_breaker| tie_breaker.number());
        show(context, "atb_type", Value::U32(number));
    }

    fn set_floor(&mut self, votes: u32, context: &mut Context<'_>) {
        self.floor = votes;
        show(context, "ev_barrier", Value::U32(votes));
    }

    fn set_waits(&mut self, waits: bool, context: &mut Context<'_>) {
        self.waits = waits;
        show(context, "wait_for_all_status", Value::U8(u8::from(waits)));
    }
}

/// Sets a key of `runtime.votequorum`.
fn show(context: &mut Context<'_>, key: &str, value: Value) {
    // Only a full map can refuse it; it holds no part of the service's state.
    let _refused = context.maps.config.set(&["runtime.votequorum.", key].concat(), value);
}

fn say(context: &mut Context<'_>, message: Message) {
    let resent_each_sync = matches!(message, Message::About { .. });
    context.sends.push(Outgoing { resent_each_sync, ..Outgoing::new(|out| message.encode(out)) });
}

fn log_remarks(remarks: &[settings::Remark], context: &mut Context<'_>) {
    for remark in remarks {
        context.log(LogLevel::Error, "VOTEQ", format!("quorum.{}: {}", remark.key(), remark.text()));
    }
}

/// Whether the local node has links, none of which is enabled.
fn lacks_address(context: &Context<'_>) -> bool {
    crate::links::of(context.links, context.config.node).map(|link| link.enabled).max() == Some(false)
}

impl ControlService for Votequorum {
    fn on_request(
        &mut self,
        client: ClientId,
        request: ControlRequest,
        context: &mut Context<'_>,
    ) -> Outcome<ControlAnswer> {
        let ControlRequest::Votequorum(request) = request else { return Outcome::Refused(Status::InvalidParam) };
        self.request(client, request, context).widen()
    }

    fn in_sync(&self) -> Option<u32> {
        self.used.then_some(wire::SERVICE)
    }

    fn start(&mut self, context: &mut Context<'_>) {
        if !self.used {
            return;
        }
        match Settings::at_start(context.config.node, &self.options) {
            Ok((settings, remarks)) => {
                log_remarks(&remarks, context);
                self.settings = settings;
            }
            Err(conflict) => {
                context.log(LogLevel::Error, "VOTEQ", format!("Invalid quorum configuration: {}", conflict.text()));
                context
                    .outputs
                    .push_back(Output::Shutdown { reason: "conflicting quorum options", status: CANNOT_START });
                return;
            }
        }
        self.withheld = lacks_address(context).then_some(false);
        show(context, "this_node_id", Value::U32(context.config.node.0));
        self.take_settings(context);
        if self.options.auto_tie_breaker {
            self.show_tie_breaker(context);
        }
        if self.settings.wait_for_all {
            self.set_waits(true, context);
        }
        self.count(count::Change::Grows, context);
    }

    fn on_links(&mut self, context: &mut Context<'_>) {
        let released = self.withheld.take_if(|_| !lacks_address(context));
        if released == Some(true) && !self.changing && self.set_verdict(true, context) {
            self.announce(context);
        }
    }

    fn connect(&mut self, client: ClientId, _: &mut Context<'_>) {
        self.clients.insert(client, Client::default());
    }

    fn disconnect(&mut self, client: ClientId, _: &mut Context<'_>) {
        self.clients.remove(client);
        self.device.forget(client);
    }

    /// Those who stay can do with fewer votes, if they are told.
    fn leave(&mut self, context: &mut Context<'_>) {
        if self.used && self.settings.allow_downscale {
            self.nodes.me_mut().flags |= nodes::flag::LEAVING;
            self.say_own(context);
        }
    }

    fn has_taken_leave(&self) -> bool {
        let me = self.nodes.me();
        me.flags & nodes::flag::LEAVING == 0 || me.state == nodes::State::Leaving
    }

    fn on_reconfigure(&mut self, context: &mut Context<'_>) {
        if self.used && self.options != context.config.quorum {
            self.options.clone_from(&context.config.quorum);
            // While the file is read again, its end counts.
            if context.maps.config.get(RELOADING) != Some(&Value::U8(1)) {
                self.renew(context);
            }
        }
    }

    fn on_config(&mut self, change: &Arc<TotemConfchg>, context: &mut Context<'_>) {
        if self.used && !change.transitional {
            self.follow(change, context);
        }
    }

    fn process(&mut self, context: &mut Context<'_>) {
        self.introduce(context);
    }

    fn is_through(&self) -> bool {
        !self.device.is_awaited()
    }

    fn activate(&mut self, context: &mut Context<'_>) {
        self.conclude(context);
    }

    fn deliver(
        &mut self,
        origin: NodeId,
        message: &Incoming<'_>,
        context: &mut Context<'_>,
    ) -> Result<(), DecodeError> {
        if let Some(message) = Message::decode(message.function, message.bytes, message.order)? {
            if self.used {
                self.hear(origin, &message, context);
            }
        }
        Ok(())
    }

    fn on_change(&mut self, change: &Change, context: &mut Context<'_>) {
        let asked = matches!(change.new, Some(Value::U8(asked)) if asked > 0);
        if self.used && asked && change.key == CANCEL_WAIT {
            // It is a button: ready to be pressed again.
            let _there = context.maps.config.set(CANCEL_WAIT, Value::U8(0));
            say(context, Message::WaitNoLonger { node: context.config.node });
        }
        // Whatever was set besides the file is over when that has been read, also if it is the same.
        let read = change.key == RELOADING && change.old == Some(Value::U8(1)) && change.new == Some(Value::U8(0));
        if self.used && read && context.maps.config.get(RELOAD_STATUS) == Some(&Value::I32(Status::Ok as i32)) {
            self.renew(context);
        }
    }

    fn deadline(&self) -> Option<Instant> {
        // Nobody is forgotten before it is known whether there is quorum without them.
        let window = self.window_end.filter(|_| !self.changing);
        [window, self.device.deadline].into_iter().flatten().min()
    }

    fn tick(&mut self, context: &mut Context<'_>) {
        let due = |at: &mut Instant| *at <= context.now;
        let window = !self.changing && self.window_end.take_if(due).is_some();
        let device = self.device.deadline.take_if(due).is_some();
        if window && self.quorate {
            self.end_window(context);
        }
        if device {
            self.lose_device(context);
        }
    }
}

#[cfg(test)]
mod tests;
