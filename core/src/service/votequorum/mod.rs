//! The votequorum service: a ring is quorate if it has more than half of the votes, or if an option grants it quorum
//! (docs/concepts/QUORUM.md).
//!
//! The *verdict* is whether a ring is quorate, and the *threshold* is the number of votes needed for that. Evensong
//! nodes append a [`report`] to their nodeinfo messages, so that all members can compute the verdict from the same
//! data. corosync sends no report. [`Votequorum`] routes events between these parts:
//!
//! | type | owns |
//! |---|---|
//! | `LocalState` | state that outlives a ring: settings, vote table (`Nodes`), threshold, verdict and `History` |
//! | `Stored` | the form in which the `History` outlives the daemon |
//! | `Ballot` | the verdict of a ring whose members all send a [`report`] |
//! | `Counter` | the verdict of any other ring, which each node counts by itself as corosync does |
//! | `Device` | registration, vote and timeouts of the local quorum device |
//! | `ExtraInfo` | the extra information of the members' devices |
//! | `Subscribers` | the clients that track changes |

mod ballot;
mod counter;
mod device;
mod explain;
mod extra;
pub mod history;
mod memory;
mod nodes;
pub mod report;
mod requests;
pub mod settings;
mod state;
mod subscribers;
pub mod wire;

use std::sync::Arc;

use evensong_proto::control::{ControlAnswer, ControlRequest};
use evensong_proto::cursor::DecodeError;
use evensong_proto::ids::{ClientId, NodeId};
use evensong_proto::votequorum::{Answer, Event, Info, Request};
use evensong_proto::{Status, TotemConfchg, Value};

use self::ballot::Ballot;
use self::counter::Counter;
use self::memory::Stored;
use self::nodes::{flag, Presence, DEVICE_ID};
use self::report::claim;
pub use self::requests::info as info_flag;
use self::state::{LocalState, Recount};
use self::wire::Message;
use super::context::{Context, ControlService, Outcome, Outgoing};
use crate::config::NodeConfig;
use crate::map::{Change, RELOADING, RELOAD_STATUS};
use crate::output::{LogLevel, Output};
use crate::time::Instant;
use crate::votes::QuorumRule;
use crate::wire::service::Incoming;

/// Longest name of a quorum device, in bytes.
pub const DEVICE_NAME_MAX: usize = 254;
/// Corosync's exit status when a service cannot start.
const CANNOT_START: u8 = 20;
/// The cmap key with which an operator cancels `wait_for_all`.
const CANCEL_WAIT: &str = "quorum.cancel_wait_for_all";

/// An algorithm that decides whether a ring is quorate. It passes each verdict to [`LocalState::set_verdict`].
trait Policy {
    /// Applies a nodeinfo message or a command, and announces a changed verdict unless the ring is synchronizing.
    fn deliver(&mut self, state: &mut LocalState, origin: NodeId, message: &Message, context: &mut Context<'_>);

    /// Reaches the first verdict of the ring, at the end of synchronization. The caller announces it.
    fn conclude(&mut self, state: &mut LocalState, context: &mut Context<'_>);

    /// `last_man_standing_window` has expired in a quorate ring.
    fn expire_lms_window(&mut self, state: &mut LocalState, context: &mut Context<'_>);
}

/// The service.
#[derive(Clone, Debug)]
pub struct Votequorum {
    /// Whether this is the node's quorum provider.
    enabled: bool,
    state: LocalState,
    ballot: Ballot,
    counter: Counter,
    stored: Stored,
    /// Whether this node has sent its report in the current synchronization. If so, other members may complete the
    /// synchronization even if it is interrupted here.
    reported: bool,
    /// When `last_man_standing_window` expires.
    lms_window_end: Option<Instant>,
    /// If the last delivered message was an `EndWithholding`, the ring that it names.
    ended_withholding: Option<u32>,
}

impl Votequorum {
    /// The service before the node starts.
    pub fn new(config: &NodeConfig) -> Votequorum {
        let stored = Stored::at_start(config);
        Votequorum {
            enabled: config.quorum.votequorum,
            state: LocalState::new(config, stored.memory()),
            stored,
            ballot: Ballot::default(),
            counter: Counter::default(),
            reported: false,
            lms_window_end: None,
            ended_withholding: None,
        }
    }

    /// If the message that was just delivered lets a ring stop withholding quorum, returns the low 32 bits of that
    /// ring's sequence number.
    pub fn take_ended_withholding(&mut self) -> Option<u32> {
        self.ended_withholding.take()
    }

    /// Describes which sets of nodes could be quorate, given the votes and options of the current ring.
    pub fn quorum_rule(&self, config: &NodeConfig) -> QuorumRule {
        if !self.enabled {
            return if config.discovery { QuorumRule::default() } else { QuorumRule::majority_of(&config.nodes) };
        }
        let LocalState { nodes, settings, threshold, options, .. } = &self.state;
        let listed = options.nodes.iter().map(|entry| (entry.node, entry.votes));
        let votes = listed.chain(nodes.members().map(|voter| (voter.node, voter.votes))).collect();
        let present = nodes.votes(true);
        let basis = present.expected.max(present.total).max(threshold.held_basis);
        let unaided = basis / 2 + 1;
        let with_help = match settings.tie_breaker {
            _ if nodes.any_member(flag::DEVICE_WINS) => 0,
            // With an odd total, half of the votes, rounded down, counts as a tie. A later ring can win such a tie only
            // if it also has at least half of the votes of the current ring.
            Some(_) => threshold.needed.min((basis / 2).max(present.total.div_ceil(2))),
            None => threshold.needed.min(unaided).saturating_sub(nodes.device_votes),
        };
        QuorumRule {
            votes,
            is_listed: !options.nodes.is_empty(),
            total: basis.saturating_sub(nodes.device_votes),
            with_help,
            unaided,
            tie_holders: self.state.tie_holders(),
            tie_rings: self.state.tie_rings(),
            quorate_members: Some(if self.state.shows_quorum() {
                self.state.shown.members.clone()
            } else {
                Vec::new()
            }),
            has_votes: self.state.quorate,
            latest_quorate_seq: self.state.history.latest_seq(),
        }
    }

    /// While `suspends` is true, reports this node to clients as not quorate regardless of the votes. The membership
    /// protocol requests this when the node may have been cut off.
    pub fn suspend(&mut self, suspends: bool, context: &mut Context<'_>) {
        if self.enabled {
            self.state.suspend(suspends, context);
        }
    }

    /// Tells all members that their promises to absent nodes have expired.
    pub fn end_withholding(&self, context: &mut Context<'_>) {
        self.state.end_withholding(context);
    }

    /// The votes and the quorum device of a node, which need not be a member. Id 0 means the local node. Returns `None`
    /// if the node is unknown, or if votequorum is not the quorum provider.
    pub fn info(&self, node: NodeId) -> Option<Info> {
        requests::describe(&self.state, node).ok().filter(|_| self.enabled)
    }

    /// The tie-breaker node, if this node's ring has half of the votes and lacks quorum because that node is absent.
    pub fn awaited_tie_breaker(&self) -> Option<NodeId> {
        self.ballot.decision()?.awaited_holder
    }

    /// The policy that currently decides. During synchronization that is the counter, because it is not yet known
    /// whether all members send a report.
    fn policy(&mut self) -> (&mut dyn Policy, &mut LocalState) {
        (if self.ballot.decision().is_some() { &mut self.ballot } else { &mut self.counter }, &mut self.state)
    }

    fn request(&mut self, client: ClientId, request: Request, context: &mut Context<'_>) -> Outcome<Answer> {
        if !self.enabled || !self.state.subscribers.contains(client) {
            return Outcome::Refused(Status::BadHandle);
        }
        requests::handle(&mut self.state, client, request, context).unwrap_or_else(Outcome::Refused)
    }

    fn route(&mut self, origin: NodeId, message: &Message, context: &mut Context<'_>) {
        let state = &mut self.state;
        if let Message::NodeInfo { report: Some(report), .. } = message {
            // A report for another ring was queued before this ring formed. The report that was sent during this ring's
            // synchronization supersedes it.
            if report.ring != state.view.ring.seq {
                return;
            }
            if state.view.synchronizing && report.claims(claim::OUTGROWN) {
                state.set_outgrown(true, context);
            }
        }
        // A node that has restarted sends no message to remove its device's extra information, so infer the removal
        // from its flags.
        if matches!(*message, Message::NodeInfo { node, flags, .. } if node == origin && flags & flag::DEVICE_EXTRA == 0)
            && !state.extra.of(origin).is_empty()
        {
            on_extra_info(state, origin, &[], context);
        }
        match *message {
            Message::ExtraInfo { node, ref info } if node == origin => {
                // The messages that a node sends during synchronization overtake those that it had queued earlier, so
                // this message may replace newer information. If it is this node's own and is outdated, send the
                // current information again.
                if node == context.config.node && info != state.device.extra_info() {
                    requests::send_extra_info(state, context);
                }
                return on_extra_info(state, node, info, context);
            }
            Message::ExtraInfo { .. } | Message::EndWithholding { .. } => return,
            Message::Device { registered: true, ref name } => return state.on_device_registered(origin, name, context),
            Message::Device { registered: false, .. } => {
                return state.device.on_unregistered(state.nodes.any_member(flag::DEVICE));
            }
            Message::Renamed { ref old, ref new } => return state.device.on_renamed(old, new),
            Message::NodeInfo { node: DEVICE_ID, .. } => {}
            Message::NodeInfo { node, .. } if node != origin => return,
            Message::NodeInfo { votes: 2.., .. } if state.settings.last_man_standing => {
                let text = "last_man_standing is disabled: it requires exactly one vote per node";
                context.log(LogLevel::Warning, "VOTEQ", text.to_owned());
                state.settings.last_man_standing = false;
                self.lms_window_end = None;
            }
            _ => {}
        }
        if self.ballot.decision().is_none() {
            self.ballot.record(origin, message);
        }
        let (policy, state) = self.policy();
        policy.deliver(state, origin, message, context);
    }

    /// If the ring's synchronization were interrupted on this node now, whether other members could still complete it
    /// and become quorate, which would make the ring a *primary* (see `history`). This matters only with a tie-breaker
    /// or `last_man_standing`, so without them the result is false.
    fn may_be_primary(&self) -> bool {
        if !self.reported {
            return false;
        }
        if self.state.settings.tie_breaker.is_none() && !self.state.settings.last_man_standing {
            return false;
        }
        let mut ballot = self.ballot.clone();
        ballot.close();
        ballot.decision().map_or_else(|| self.state.could_be_quorate(), |decision| decision.quorate)
    }
}

fn on_extra_info(state: &mut LocalState, node: NodeId, info: &[u8], context: &mut Context<'_>) {
    if state.nodes.get(node).is_none() {
        return;
    }
    state.extra.set(node, info);
    for (client, wants) in state.subscribers.active().filter(|(client, _)| state.extra.is_aware(*client)) {
        context.send_event(client, Event::ExtraInfo { context: wants.cookie, node, info: info.to_vec() });
    }
}

/// Sets a key of `runtime.votequorum`.
fn set_key(context: &mut Context<'_>, key: &str, value: Value) {
    context.maps.config.put(&["runtime.votequorum.", key].concat(), value);
}

fn send(context: &mut Context<'_>, message: Message) {
    let resent_each_sync = matches!(message, Message::NodeInfo { .. } | Message::ExtraInfo { .. });
    context.sends.push(Outgoing { resent_each_sync, ..Outgoing::new(|out| message.encode(out)) });
}

fn log_wait(total: u32, expected: u32, context: &mut Context<'_>) {
    let text = format!(
        "Waiting for all cluster members. Current votes: {total} expected_votes: {expected} \
         (no quorum until all nodes have joined: wait_for_all)"
    );
    context.log(LogLevel::Notice, "VOTEQ", text);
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
        self.enabled.then_some(wire::SERVICE)
    }

    fn start(&mut self, context: &mut Context<'_>) {
        if !self.enabled {
            return;
        }
        if let Err(conflict) = self.state.start(context) {
            context.log(LogLevel::Error, "VOTEQ", format!("Invalid quorum configuration: {}", conflict.text()));
            context.outputs.push_back(Output::Shutdown {
                reason: "conflicting quorum options",
                status: CANNOT_START,
                drains: false,
            });
            return;
        }
        self.counter.count(&mut self.state, Recount::RaiseOnly, context);
    }

    fn on_links(&mut self, context: &mut Context<'_>) {
        self.state.on_links(context);
        self.store_memory(context);
    }

    fn connect(&mut self, client: ClientId, _: &mut Context<'_>) {
        self.state.subscribers.connect(client);
    }

    fn disconnect(&mut self, client: ClientId, _: &mut Context<'_>) {
        self.state.subscribers.disconnect(client);
        self.state.device.disconnect(client);
        self.state.extra.disconnect(client);
    }

    /// With `allow_downscale`, announces the shutdown, so that the remaining members lower their expected votes.
    fn leave(&mut self, context: &mut Context<'_>) {
        if self.enabled && self.state.settings.allow_downscale {
            self.state.nodes.me_mut().flags |= flag::LEAVING;
            self.state.send_nodeinfo(0, context);
        }
    }

    fn is_leave_delivered(&self) -> bool {
        let me = self.state.nodes.me();
        me.flags & flag::LEAVING == 0 || me.presence == Presence::Leaving
    }

    fn on_reconfigure(&mut self, context: &mut Context<'_>) {
        if self.enabled && self.state.options != context.config.quorum {
            self.state.options.clone_from(&context.config.quorum);
            // If the configuration file is being reloaded, `on_change` applies the options when the reload ends.
            if context.maps.config.get(RELOADING) != Some(&Value::U8(1)) {
                self.state.reload(context);
            }
        }
    }

    fn on_config(&mut self, change: &Arc<TotemConfchg>, context: &mut Context<'_>) {
        if !self.enabled || change.transitional {
            return;
        }
        if self.may_be_primary() {
            self.state.history.interrupt(self.state.as_primary());
        }
        self.reported = false;
        self.ballot = Ballot::new(&change.members);
        self.counter.start_ring(&self.state);
        let shrank = self.state.start_ring(change.ring, &change.members, context);
        if self.state.starts_lms_window(shrank) {
            self.lms_window_end = Some(context.now.after(self.state.settings.window));
        }
    }

    fn process(&mut self, context: &mut Context<'_>) {
        self.reported = true;
        let state = &mut self.state;
        state.send_nodeinfo(0, context);
        if !state.device.extra_info().is_empty() {
            requests::send_extra_info(state, context);
        }
        state.send_device_votes(context);
        if !state.device.name().is_empty() {
            send(context, Message::Device { registered: true, name: state.device.name().to_vec() });
        }
        state.subscribers.notify_nodelist(context, |cookie| state.nodelist_event(cookie));
        self.store_memory(context);
    }

    fn is_sync_complete(&self) -> bool {
        !self.state.device.is_awaited()
    }

    fn activate(&mut self, context: &mut Context<'_>) {
        self.state.end_synchronization();
        self.reported = false;
        self.ballot.close();
        let (policy, state) = self.policy();
        policy.conclude(state, context);
        state.announce(context);
        self.store_memory(context);
    }

    fn deliver(
        &mut self,
        origin: NodeId,
        message: &Incoming<'_>,
        context: &mut Context<'_>,
    ) -> Result<(), DecodeError> {
        self.ended_withholding = None;
        if let Some(message) = Message::decode(message.function, message.bytes, message.order)? {
            if let Message::EndWithholding { ring, .. } = message {
                self.ended_withholding = Some(ring);
            }
            if self.enabled {
                self.route(origin, &message, context);
                self.store_memory(context);
            }
        }
        Ok(())
    }

    fn on_change(&mut self, change: &Change, context: &mut Context<'_>) {
        if self.enabled && matches!(change.new, Some(Value::U8(1..))) && change.key == CANCEL_WAIT {
            // The key is a trigger: reset it for the next use.
            context.maps.config.put(CANCEL_WAIT, Value::U8(0));
            send(context, Message::CancelWait { node: context.config.node });
        }
        // A reload discards run-time changes of the votes, even if the file is unchanged.
        let reloaded = change.key == RELOADING && change.old == Some(Value::U8(1)) && change.new == Some(Value::U8(0));
        if self.enabled && reloaded && context.maps.config.get(RELOAD_STATUS) == Some(&Value::I32(Status::Ok as i32)) {
            self.state.reload(context);
        }
    }

    fn deadline(&self) -> Option<Instant> {
        // The window cannot expire during synchronization: `last_man_standing` must not drop absent nodes before it is
        // known whether the ring is quorate without them.
        let window = self.lms_window_end.filter(|_| !self.state.view.synchronizing);
        [window, self.state.device.deadline()].into_iter().flatten().min()
    }

    fn tick(&mut self, context: &mut Context<'_>) {
        let expired =
            !self.state.view.synchronizing && self.lms_window_end.take_if(|end| *end <= context.now).is_some();
        let (policy, state) = self.policy();
        if expired && state.quorate {
            policy.expire_lms_window(state, context);
            self.store_memory(context);
        }
        let state = &mut self.state;
        if state.device.tick(context.now) {
            let name = state.device.name().escape_ascii();
            let text = format!("lost contact with quorum device {name}; its votes no longer count");
            context.log(LogLevel::Warning, "VOTEQ", text);
            state.publish_device(context);
        }
    }
}

#[cfg(test)]
mod tests;
