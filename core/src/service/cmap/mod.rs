//! The configuration map as clients and other nodes see it.
//!
//! Clients read, write, go through and track keys of the map that their connection is for. On
//! the ring (service 0) nodes tell each other the version of their configuration file: whoever
//! comes to a cluster with another version than it has must not stay.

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
use evensong_proto::{Reply, ReplyBody, Status, TotemConfchg, Value};

use self::clients::Client;
pub use self::clients::{CONFIG, STATS};
use self::notifications::{Notification, Notifications};
use self::trackers::{Trackers, ADD, DELETE, MODIFY};
use self::wire::{ConfigVersion, Reason};
use super::clients::Clients;
use super::context::{Context, ControlService, Outcome, Outgoing};
use crate::map::{Change, DROP_FROM_KEY};
use crate::output::{Follower, LogLevel, Output};
use crate::time::{Instant, Span};
use crate::wire::service::Incoming;

/// The key of the version.
const VERSION: &str = "totem.config_version";
/// How often figures are read that programs track, as in the original.
const READ_EVERY: Span = Span::from_millis(1500);
/// Most tracked statistics that are read in one loop iteration.
const READS_MAX: usize = 16;
/// Keys that are written to have something done.
const TRIGGERS: [&str; 3] = [DUMP, TELL, FORM_ANEW];
/// Writes the flight recorder to its file.
const DUMP: &str = "runtime.blackbox.dump_flight_data";
/// Writes into the log how things are.
const TELL: &str = "runtime.blackbox.dump_state";
/// Has the ring formed anew.
const FORM_ANEW: &str = "runtime.force_gather";

/// The service.
#[derive(Debug, Default)]
pub struct Cmap {
    clients: Clients<Client>,
    trackers: Trackers,
    /// Number of the iteration started last.
    last_iteration: u64,
    /// Clients that wait for the flight recorder to be written, by number, and the last number.
    dumps: Vec<(u64, ClientId)>,
    last_dump: u64,
    /// Whether this node came to the present ring together with others, or from a ring of its own.
    came_from_ring: bool,
    /// Highest version told for the present ring, this node's own included.
    highest_version: u64,
    /// Whether versions were compared once.
    compared: bool,
    /// The daemon is stopping because of that version.
    refused: bool,
    /// Whether there is a ring to tell a new version to.
    on_ring: bool,
    /// What settings follow from has changed: the ring's, the log's, the network's, those of quorum.
    changed: [bool; 4],
    /// An operator wants the ring formed anew.
    form_anew: bool,
    /// When figures that programs track are read again, and those that are due.
    read_at: Option<Instant>,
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
        context.outputs.push_back(Output::Shutdown { reason: "config_version differs from the cluster's", status: 0 });
    }

    /// Whether a change of this configuration key can cause notifications.
    fn is_tracked(&self, key: &str) -> bool {
        self.trackers.matching(CONFIG, key, ADD | MODIFY | DELETE).next().is_some()
    }

    /// A request of a client.
    fn request(&mut self, client: ClientId, request: Request, context: &mut Context<'_>) -> Outcome<Answer> {
        if let Request::Set { key, .. } | Request::Delete { key } | Request::Adjust { key, .. } = &request {
            if !self.notifications.is_empty() && self.is_tracked(key) {
                return Outcome::Refused(Status::TryAgain);
            }
        }
        let Some(state) = self.clients.get_mut(client) else { return Outcome::Refused(Status::BadHandle) };
        let set = match &request {
            Request::Set { key, .. } if state.map == CONFIG => key.clone(),
            _ => String::new(),
        };
        let tracks = matches!(request, Request::TrackAdd { .. } | Request::TrackFigures { .. });
        let values = (&mut *context.maps, context.config.inline_key.as_ref());
        let answer = state.request(client, request, &mut self.last_iteration, &mut self.trackers, values);
        if tracks && self.read_at.is_none() && self.trackers.any_in(STATS) {
            self.read_at = Some(context.now.after(READ_EVERY));
        }
        match set.as_str() {
            DUMP if answer.is_ok() => {
                // Whoever asks for a dump looks for the file next.
                self.last_dump += 1;
                self.dumps.push((self.last_dump, client));
                context.outputs.push_back(Output::Dump { ticket: self.last_dump });
                return Outcome::Later;
            }
            TELL if answer.is_ok() => context.outputs.push_back(Output::TellState),
            _ => {}
        }
        answer.into()
    }

    /// The flight recorder was written to this file, or could not be. The answer says where: no program
    /// of the original looks at it, ours does.
    pub fn dumped(&mut self, ticket: u64, path: String, context: &mut Context<'_>) {
        if let Some(at) = self.dumps.iter().position(|(number, _)| *number == ticket) {
            let (_, client) = self.dumps.remove(at);
            let answer = ControlAnswer::from(Answer::Value { value: Value::text(path) });
            let reply = Box::new(Reply { error: Status::Ok as u32, body: ReplyBody::Control(Box::new(answer)) });
            context.outputs.push_back(Output::Reply { client, reply });
        }
    }

    /// Lets a client read the secret key.
    pub fn privilege(&mut self, client: ClientId) {
        if let Some(state) = self.clients.get_mut(client) {
            state.privileged = true;
        }
    }

    /// Whether a client reads the statistics.
    pub fn reads_figures(&self, client: ClientId) -> bool {
        self.clients.get(client).is_some_and(|state| state.map == STATS)
    }

    /// Whether a client wants to hear of new statistics.
    pub fn tracks_figures(&self) -> bool {
        self.trackers.any_in(STATS)
    }

    /// Figures that programs track and that are due to be read.
    pub fn take_due(&mut self) -> Vec<String> {
        let count = if self.notifications.is_empty() { self.due.len().min(READS_MAX) } else { 0 };
        self.due.drain(..count).collect()
    }

    /// Tells those who track it that a figure has come, gone, or is another. Both values are what it
    /// is or was last, as in the original.
    pub fn notify_figure(&mut self, change: Change, context: &mut Context<'_>) {
        let event = event_of(&change);
        let value = change.new.or(change.old);
        let change = Change { key: change.key, old: value.clone(), new: value };
        self.notify_trackers(STATS, event, change, context);
    }

    /// Tells those who track it that a key of the configuration has changed.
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

    /// Has what follows from the map take effect, after all changes that came together.
    pub fn follow(&mut self, context: &mut Context<'_>) {
        let [ring, log, network, quorum] = std::mem::take(&mut self.changed);
        if ring {
            settings::follow(context);
        }
        if quorum {
            settings::follow_quorum(context);
        }
        for (changed, follower) in [(log, Follower::Log), (network, Follower::Network)] {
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
            // Fails only when the map is full.
            let _full = context.maps.config.set(key, Value::text("no"));
        }
        let _full = context.maps.stats.set(BULK_KEY, Value::U8(1));
        settings::tell(&context.config.totem, context);
    }

    fn on_change(&mut self, change: &Change, context: &mut Context<'_>) {
        let key = change.key.as_str();
        self.changed[0] |= settings::concerns(key);
        self.changed[1] |= key.starts_with("logging.");
        self.changed[2] |= key.starts_with("totem.") || key == DROP_FROM_KEY;
        self.changed[3] |= key.starts_with("quorum.");
        if key == FORM_ANEW && change.new.as_ref().and_then(Value::as_text) != Some("no") {
            // Fails only when the map is full.
            let _full = context.maps.config.set(FORM_ANEW, Value::text("no"));
            context.log(LogLevel::Warning, "MAIN", format!("Forming a new ring because {FORM_ANEW} was set"));
            self.form_anew = true;
        }
        if key == VERSION && self.on_ring {
            let version = change.new.as_ref().and_then(Value::as_u64);
            send(ConfigVersion { reason: Reason::NewVersion, version }, context);
        }
    }

    fn take_new_ring_request(&mut self) -> bool {
        std::mem::take(&mut self.form_anew)
    }

    fn deadline(&self) -> Option<Instant> {
        let idle = self.notifications.is_empty() && self.due.is_empty();
        if idle {
            self.read_at
        } else {
            Some(Instant(0))
        }
    }

    fn tick(&mut self, context: &mut Context<'_>) {
        self.notifications.send_portion(context);
        if !self.due.is_empty() || self.read_at.is_none_or(|at| at > context.now) {
            return;
        }
        self.due = self.trackers.polled(STATS).map(str::to_owned).collect();
        self.read_at = (!self.due.is_empty()).then(|| context.now.after(READ_EVERY));
    }

    fn connect(&mut self, client: ClientId, _: &mut Context<'_>) {
        self.clients.insert(client, Client::default());
    }

    fn disconnect(&mut self, client: ClientId, _: &mut Context<'_>) {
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

    /// A node with another version than a cluster that it comes to must not stay: it has an
    /// old file. Only once in its life, as in the original, and never without a version.
    fn activate(&mut self, context: &mut Context<'_>) {
        let own = context.config.config_version;
        if let [alone] = context.members {
            // There was nobody to tell it to, so it did not come around the ring.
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
        let Some(told) = ConfigVersion::decode(message.function, message.bytes, message.order)? else { return Ok(()) };
        members::version(origin, told.version, context);
        self.highest_version = self.highest_version.max(told.version.unwrap_or(0));
        Ok(())
    }
}
