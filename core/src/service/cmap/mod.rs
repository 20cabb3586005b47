//! The cmap service, which gives clients access to the configuration map and the statistics map.
//!
//! Clients read, write, iterate over and track the keys of the map that their connection has selected.
//!
//! On the ring (service 0), nodes exchange their `totem.config_version`. If the cluster's version is higher than that
//! of a joining node, that node has an outdated file, and exits.

mod clients;
mod guarded;
mod members;
mod notifications;
mod settings;
mod trackers;
pub mod wire;

use std::collections::VecDeque;
use std::sync::Arc;

use evensong_proto::cmap::{Answer, Request, BULK_KEY};
use evensong_proto::control::{ControlAnswer, ControlRequest};
use evensong_proto::cursor::DecodeError;
use evensong_proto::ids::{ClientId, NodeId};
use evensong_proto::replica::Notice;
use evensong_proto::{Reply, ReplyBody, Status, TotemConfchg, Value};

use self::clients::Client;
pub use self::clients::{CONFIG, STATS};
use self::notifications::{Notification, Notifications};
use self::trackers::{Trackers, ADD, DELETE, MODIFY};
use self::wire::{ConfigVersion, Reason};
use super::clients::Clients;
use super::context::{Context, ControlService, Outcome, Outgoing};
use crate::health::Refusal;
use crate::map::{Change, DROP_FROM_KEY};
use crate::observation::{Observation, ReplicaEvent};
use crate::output::{LogLevel, Output, RuntimeSetting};
use crate::time::{Instant, Span};
use crate::wire::service::Incoming;

/// The key that holds the version of the configuration file.
const VERSION: &str = "totem.config_version";
/// How often tracked statistics are polled. corosync uses the same interval.
const POLL_INTERVAL: Span = Span::from_millis(1500);
/// The maximum number of tracked statistics that are read in one loop iteration.
const READS_MAX: usize = 16;
/// Keys that trigger an action when they are written.
const TRIGGERS: [&str; 3] = [DUMP, DUMP_STATE, FORCE_GATHER];
/// Writes the flight recorder (the blackbox) to its file.
const DUMP: &str = "runtime.blackbox.dump_flight_data";
/// Writes the daemon's state to the log.
const DUMP_STATE: &str = "runtime.blackbox.dump_state";
/// Forces a new membership round.
const FORCE_GATHER: &str = "runtime.force_gather";

/// The service.
#[derive(Debug, Default)]
pub struct Cmap {
    clients: Clients<Client>,
    trackers: Trackers,
    /// The id of the most recently started iteration.
    last_iteration: u64,
    /// The clients that wait for a flight recorder dump, each with the dump's ticket number.
    dumps: Vec<(u64, ClientId)>,
    last_dump: u64,
    /// Whether the last transitional configuration had members. That is false only for the node's first ring.
    came_from_ring: bool,
    /// The highest config version announced on the current ring, including this node's.
    highest_version: u64,
    /// Whether the config versions have been compared. That happens only once.
    compared: bool,
    /// Whether the daemon is exiting because its config version differs from the cluster's.
    refused: bool,
    /// Whether the node has a ring on which to announce a new config version.
    on_ring: bool,
    /// Which settings must be updated from changed keys: those of the ring, logging, the network and quorum.
    changed: [bool; 4],
    /// Why the current totem keys are not applied, if they are invalid.
    invalid_setting: Option<String>,
    /// Whether an operator has asked for a new membership round.
    force_gather: bool,
    /// When the tracked statistics are polled next.
    next_poll: Option<Instant>,
    /// Tracked keys and prefixes that remain to be read in the current poll.
    due: VecDeque<String>,
    notifications: Notifications,
}

fn send(message: ConfigVersion, context: &mut Context<'_>) {
    context.sends.push(Outgoing { resent_each_sync: true, ..Outgoing::new(|out| message.encode(out)) });
}

fn event_of(change: &Change) -> u32 {
    match (&change.old, &change.new) {
        (None, _) => ADD,
        (_, None) => DELETE,
        _ => MODIFY,
    }
}

impl Cmap {
    /// Stops the daemon because the cluster has another `config_version`.
    pub fn refuse_version(&mut self, version: u64, context: &mut Context<'_>) {
        if std::mem::replace(&mut self.refused, true) {
            return;
        }
        let own = context.config.config_version;
        let text = format!("Received config version ({version}) is different than my config version ({own})! Exiting");
        context.log(LogLevel::Error, "CMAP", text);
        let reason = "config_version differs from the cluster's";
        context.outputs.push_back(Output::Shutdown { reason, status: 0, drains: false });
    }

    /// Whether a change of this configuration key can cause notifications.
    fn is_tracked(&self, key: &str) -> bool {
        self.trackers.matching(CONFIG, key, ADD | MODIFY | DELETE).next().is_some()
    }

    /// Handles a client's request.
    fn request(&mut self, client: ClientId, request: Request, context: &mut Context<'_>) -> Outcome<Answer> {
        // While notifications are pending, refuse a write that could add more.
        if let Request::Set { key, .. } | Request::Delete { key } | Request::Adjust { key, .. } = &request {
            if !self.notifications.is_empty() && self.is_tracked(key) {
                return Outcome::Refused(Status::TryAgain);
            }
        }
        let Some(state) = self.clients.get_mut(client) else { return Outcome::Refused(Status::BadHandle) };
        match state.replica_event(client, &request) {
            Ok(None) => {}
            Ok(Some(event)) => {
                context.observe(Observation::Replica(event));
                return Ok(None).into();
            }
            Err(status) => return Outcome::Refused(status),
        }
        let set = match &request {
            Request::Set { key, .. } if state.map == CONFIG => key.clone(),
            _ => String::new(),
        };
        let tracks = matches!(request, Request::TrackAdd { .. } | Request::TrackStats { .. });
        let values = (&mut *context.maps, context.config.inline_key.as_ref());
        let answer = state.request(client, request, &mut self.last_iteration, &mut self.trackers, values);
        if tracks && self.next_poll.is_none() && self.trackers.any_in(STATS) {
            self.next_poll = Some(context.now.after(POLL_INTERVAL));
        }
        match set.as_str() {
            DUMP if answer.is_ok() => {
                // The reply waits until the file is written, because the client will read it next.
                self.last_dump += 1;
                self.dumps.push((self.last_dump, client));
                context.outputs.push_back(Output::Dump { ticket: self.last_dump });
                return Outcome::Later;
            }
            DUMP_STATE if answer.is_ok() => context.outputs.push_back(Output::LogState),
            _ => {}
        }
        answer.into()
    }

    /// The daemon has finished a flight recorder dump, successfully or not. Replies to the waiting client with `path`,
    /// which evensong's tool uses and corosync's tools ignore.
    pub fn dumped(&mut self, ticket: u64, path: String, context: &mut Context<'_>) {
        if let Some(at) = self.dumps.iter().position(|(number, _)| *number == ticket) {
            let (_, client) = self.dumps.remove(at);
            let answer = ControlAnswer::from(Answer::Value { value: Value::text(path) });
            let reply = Box::new(Reply { error: Status::Ok as u32, body: ReplyBody::Control(Box::new(answer)) });
            context.outputs.push_back(Output::Reply { client, reply });
        }
    }

    /// Lets a client read `totem.key`, which holds the cluster's secret.
    pub fn privilege(&mut self, client: ClientId) {
        if let Some(state) = self.clients.get_mut(client) {
            state.privileged = true;
        }
    }

    /// Whether a client has selected the statistics map.
    pub fn reads_stats(&self, client: ClientId) -> bool {
        self.clients.get(client).is_some_and(|state| state.map == STATS)
    }

    /// The notices of the local replicas.
    pub fn replica_notices(&self) -> impl Iterator<Item = &Notice> {
        self.clients.iter().filter_map(|(_, state)| state.notice.as_deref())
    }

    /// Whether any client tracks statistics.
    pub fn tracks_stats(&self) -> bool {
        self.trackers.any_in(STATS)
    }

    /// Whether any client tracks the values of all statistics that start with `prefix`.
    pub fn tracks_stat_values(&self, prefix: &str) -> bool {
        self.trackers.matching(STATS, prefix, MODIFY).any(|tracker| tracker.polls)
    }

    /// Takes the next tracked statistics keys that the daemon must read. Returns none while notifications are pending.
    pub fn take_due(&mut self) -> Vec<String> {
        let count = if self.notifications.is_empty() { self.due.len().min(READS_MAX) } else { 0 };
        self.due.drain(..count).collect()
    }

    /// Notifies trackers that a statistic was added, deleted or changed. As in corosync, the old and the new value in
    /// the notification are both its latest value.
    pub fn notify_stat(&mut self, change: Change, context: &mut Context<'_>) {
        let event = event_of(&change);
        let value = change.new.or(change.old);
        let change = Change { key: change.key, old: value.clone(), new: value };
        self.notify_trackers(STATS, event, change, context);
    }

    /// Notifies trackers that a configuration key has changed.
    pub fn notify(&mut self, change: &Change, context: &mut Context<'_>) {
        self.notify_trackers(CONFIG, event_of(change), change.clone(), context);
    }

    fn notify_trackers(&mut self, map: u32, event: u32, change: Change, context: &mut Context<'_>) {
        let change = Arc::new(change);
        let due = (self.trackers.matching(map, &change.key, event))
            .filter(|tracker| map == CONFIG || event != MODIFY || tracker.polls)
            .filter(|tracker| self.clients.get(tracker.client).is_some_and(|state| state.can_see(&change.key)))
            .map(|to| Notification { client: to.client, mark: to.mark, event, change: Arc::clone(&change) });
        self.notifications.add(due, context);
    }

    /// Applies the settings that depend on changed keys. It is called once after each batch of changes.
    pub fn follow(&mut self, context: &mut Context<'_>) {
        let [ring, log, network, quorum] = std::mem::take(&mut self.changed);
        if ring {
            self.invalid_setting = settings::apply_totem(context).err();
        }
        if quorum {
            settings::apply_quorum(context);
        }
        for (changed, follower) in [(log, RuntimeSetting::Log), (network, RuntimeSetting::Network)] {
            if changed {
                context.outputs.push_back(Output::Follow(follower));
            }
        }
    }

    fn own_version(context: &Context<'_>) -> Option<u64> {
        Some(context.config.config_version).filter(|version| *version != 0)
    }
}

impl ControlService for Cmap {
    fn on_request(
        &mut self,
        client: ClientId,
        request: ControlRequest,
        context: &mut Context<'_>,
    ) -> Outcome<ControlAnswer> {
        let ControlRequest::Cmap(request) = request else { return Outcome::Refused(Status::InvalidParam) };
        self.request(client, request, context).widen()
    }

    fn on_links(&mut self, context: &mut Context<'_>) {
        members::on_links(context);
    }

    fn in_sync(&self) -> Option<u32> {
        Some(wire::SERVICE)
    }

    fn start(&mut self, context: &mut Context<'_>) {
        for key in TRIGGERS {
            context.maps.config.put(key, Value::text("no"));
        }
        context.maps.stats.put(BULK_KEY, Value::U8(1));
        settings::publish_runtime_keys(&context.config.totem, context);
    }

    fn on_change(&mut self, change: &Change, context: &mut Context<'_>) {
        let key = change.key.as_str();
        self.changed[0] |= settings::concerns(key);
        self.changed[1] |= key.starts_with("logging.");
        self.changed[2] |= key.starts_with("totem.") || key == DROP_FROM_KEY;
        self.changed[3] |= key.starts_with("quorum.");
        if key == FORCE_GATHER && change.new.as_ref().and_then(Value::as_text) != Some("no") {
            context.maps.config.put(FORCE_GATHER, Value::text("no"));
            context.log(LogLevel::Warning, "MAIN", format!("Forming a new ring because {FORCE_GATHER} was set"));
            self.force_gather = true;
        }
        if key == VERSION && self.on_ring {
            let version = change.new.as_ref().and_then(Value::as_u64);
            send(ConfigVersion { reason: Reason::NewVersion, version }, context);
        }
    }

    fn take_new_ring_request(&mut self) -> bool {
        std::mem::take(&mut self.force_gather)
    }

    fn refusals(&self) -> Vec<Refusal> {
        self.invalid_setting.iter().cloned().map(Refusal::SettingsIgnored).collect()
    }

    fn deadline(&self) -> Option<Instant> {
        let idle = self.notifications.is_empty() && self.due.is_empty();
        if idle {
            self.next_poll
        } else {
            Some(Instant(0))
        }
    }

    fn tick(&mut self, context: &mut Context<'_>) {
        self.notifications.send_batch(context);
        if !self.due.is_empty() || self.next_poll.is_none_or(|at| at > context.now) {
            return;
        }
        self.due = self.trackers.polled(STATS).map(str::to_owned).collect();
        self.next_poll = (!self.due.is_empty()).then(|| context.now.after(POLL_INTERVAL));
    }

    fn connect(&mut self, client: ClientId, _: &mut Context<'_>) {
        self.clients.insert(client, Client::default());
    }

    fn disconnect(&mut self, client: ClientId, context: &mut Context<'_>) {
        if self.clients.get(client).is_some_and(|state| state.has_reported) {
            context.observe(Observation::Replica(ReplicaEvent::Closed(client)));
        }
        self.dumps.retain(|(_, waiting)| *waiting != client);
        self.notifications.disconnect(client);
        self.trackers.disconnect(client);
        self.clients.remove(client);
    }

    fn on_config(&mut self, change: &Arc<TotemConfchg>, context: &mut Context<'_>) {
        if change.transitional {
            self.came_from_ring = !change.members.is_empty();
            change.left.iter().for_each(|node| members::left(*node, context));
        } else {
            self.highest_version = context.config.config_version;
            self.on_ring = true;
            change.joined.iter().for_each(|node| members::joined(*node, context));
        }
    }

    fn process(&mut self, context: &mut Context<'_>) {
        let version = Cmap::own_version(context);
        send(ConfigVersion { reason: Reason::Sync, version }, context);
    }

    /// A node whose config version is below the cluster's has an outdated file, and exits. As in corosync, this is
    /// checked only once, on the ring that follows the node's initial ring of one. A node whose file has no version
    /// skips the check.
    fn activate(&mut self, context: &mut Context<'_>) {
        let own = context.config.config_version;
        if let [alone] = context.members {
            // A single node does not send its version over the ring, so it records it here.
            members::version(*alone, Some(own), context);
        }
        if !self.came_from_ring || std::mem::replace(&mut self.compared, true) {
            return;
        }
        if own != 0 && self.highest_version != own {
            self.refuse_version(self.highest_version, context);
        }
    }

    fn deliver(
        &mut self,
        origin: NodeId,
        message: &Incoming<'_>,
        context: &mut Context<'_>,
    ) -> Result<(), DecodeError> {
        let Some(announced) = ConfigVersion::decode(message.function, message.bytes, message.order)? else {
            return Ok(());
        };
        members::version(origin, announced.version, context);
        self.highest_version = self.highest_version.max(announced.version.unwrap_or(0));
        Ok(())
    }
}
