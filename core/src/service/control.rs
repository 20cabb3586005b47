//! What cmap, cfg, quorum and votequorum have in common.
//!
//! None of them is on the path of messages, so they share one way of working: a service is told
//! what happened (a request, a message of its kind out of the ring, a step of a change of
//! membership, a change of the configuration map, time), with a [`Context`] in which it finds what
//! it may read and leaves what it wants done. It keeps its own state and calls no other service;
//! they learn of each other through the map and through the order of the ring.

use std::collections::VecDeque;
use std::sync::Arc;

use evensong_proto::control::{ControlAnswer, ControlEvent, ControlRequest};
use evensong_proto::cursor::{DecodeError, Order};
use evensong_proto::ids::{ClientId, NodeId, RingId};
use evensong_proto::{Reply, ReplyBody, Service, Status, TotemConfchg};

use super::cfg::{self, Cfg, CfgExec};
use super::cmap::wire::ConfigVersion;
use super::cmap::{self, Cmap};
use super::pload::{self, wire::LoadExec, Pload};
use super::quorum::Quorum;
use super::resources::Resources;
use super::votequorum::{self, Votequorum};
use crate::config::NodeConfig;
use crate::input::{MapEdit, Reload};
use crate::links::Link;
use crate::map::{Change, Map};
use crate::output::{LogEvent, LogLevel, Output};
use crate::time::Instant;

/// Rounds in which services answer each other's changes of the map before that is cut off.
const ROUNDS_MAX: u32 = 16;

/// A message of one of these services on its way around the ring.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Exec {
    /// The version of a node's configuration.
    Version(ConfigVersion),
    /// Of the cfg service.
    Cfg(CfgExec),
    /// Of the load test.
    Load(LoadExec),
    /// What nodes tell each other about votes.
    Votequorum(votequorum::wire::Message),
}

impl Exec {
    /// Whether all members must have it before it counts: a node that stops does not send again.
    pub fn is_safe(&self) -> bool {
        matches!(self, Exec::Cfg(CfgExec::Shutdown))
    }

    /// Whether nodes say it in every change of membership.
    pub fn is_said_anew(&self) -> bool {
        matches!(self, Exec::Version(_) | Exec::Votequorum(votequorum::wire::Message::About { .. }))
    }

    /// Appends group header and message.
    pub fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Exec::Version(version) => version.encode(out),
            Exec::Cfg(message) => message.encode(out),
            Exec::Load(message) => message.encode(out),
            Exec::Votequorum(message) => message.encode(out),
        }
    }

    /// Reads a message from its service header on; `None` for what this build does not know.
    pub fn decode(service: u32, function: u32, bytes: &[u8], order: Order) -> Result<Option<Exec>, DecodeError> {
        Ok(match service {
            cmap::wire::SERVICE => ConfigVersion::decode(function, bytes, order)?.map(Exec::Version),
            cfg::wire::SERVICE => CfgExec::decode(function, bytes, order)?.map(Exec::Cfg),
            pload::wire::SERVICE => LoadExec::decode(function, bytes, order)?.map(Exec::Load),
            votequorum::wire::SERVICE => {
                votequorum::wire::Message::decode(function, bytes, order)?.map(Exec::Votequorum)
            }
            _ => None,
        })
    }
}

/// The two maps that cmap clients see.
#[derive(Debug, Default)]
pub struct Maps {
    /// The configuration, and what services tell.
    pub config: Map,
    /// Statistics.
    pub stats: Map,
}

impl Maps {
    /// Carries out changes of the caller. What the rules do not allow is left out.
    pub fn edit(&mut self, edits: &[MapEdit]) {
        for edit in edits {
            let _refused = match edit {
                MapEdit::Set { key, value } => self.config.set(key, value.clone()),
                MapEdit::Delete { key } => self.config.delete(key),
                MapEdit::SetFigure { key, value } => self.stats.set(key, value.clone()),
                MapEdit::DeleteFigure { key } => self.stats.delete(key),
            };
        }
    }
}

/// What the quorum provider has decided about this partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Verdict {
    /// Whether it may act.
    pub quorate: bool,
    /// Its ring.
    pub ring: RingId,
    /// Its members.
    pub members: Vec<NodeId>,
}

/// What a service works with while it handles something.
pub struct Context<'a> {
    /// When it happens.
    pub now: Instant,
    /// The node's configuration.
    pub config: &'a NodeConfig,
    /// Members of the ring as of the last regular configuration.
    pub members: &'a [NodeId],
    /// Whether all of them are nodes of ours.
    pub all_ours: bool,
    /// What is known of the network.
    pub links: &'a [Link],
    /// The maps; whoever tracks a key is told of changes.
    pub maps: &'a mut Maps,
    /// What the caller of the node is to do.
    pub outputs: &'a mut VecDeque<Output>,
    /// Messages for all members, this node included.
    pub sends: &'a mut Vec<Exec>,
    /// Verdicts of the quorum provider; the quorum service tells programs.
    pub verdicts: &'a mut Vec<Verdict>,
    /// The configuration, if it is another one from now on.
    pub adjusted: &'a mut Option<Box<NodeConfig>>,
}

impl Context<'_> {
    /// Tells a client something.
    pub fn tell(&mut self, to: ClientId, event: impl Into<ControlEvent>) {
        self.outputs.push_back(Output::ControlEvent { to, event: Box::new(event.into()) });
    }

    /// Answers a request for which [`Outcome::Later`] was returned.
    pub fn answer(&mut self, client: ClientId, answer: Result<Option<ControlAnswer>, Status>) {
        self.outputs.push_back(Output::Reply { client, reply: Box::new(Reply::from(answer.map(ReplyBody::from))) });
    }

    /// A line for the log.
    pub fn log(&mut self, level: LogLevel, subsystem: &'static str, text: String) {
        self.outputs.push_back(Output::Log(Box::new(LogEvent { level, subsystem, text })));
    }
}

/// How a request ends.
#[derive(Debug)]
pub enum Outcome<A> {
    /// With this answer, if any.
    Done(Option<A>),
    /// With an error.
    Refused(Status),
    /// The service answers later by an [`Output::Reply`] of its own.
    Later,
}

impl<A> From<Result<Option<A>, Status>> for Outcome<A> {
    fn from(result: Result<Option<A>, Status>) -> Outcome<A> {
        match result {
            Ok(answer) => Outcome::Done(answer),
            Err(status) => Outcome::Refused(status),
        }
    }
}

impl<A> Outcome<A> {
    fn widen<B: From<A>>(self) -> Outcome<B> {
        match self {
            Outcome::Done(answer) => Outcome::Done(answer.map(B::from)),
            Outcome::Refused(status) => Outcome::Refused(status),
            Outcome::Later => Outcome::Later,
        }
    }
}

/// What a service can be told; it says nothing to what does not concern it.
pub trait ControlService {
    /// Its number in the synchronization, if it takes part.
    fn in_sync(&self) -> Option<u32> {
        None
    }

    /// The node starts: the configuration is in the map, there is no ring yet.
    fn start(&mut self, _context: &mut Context<'_>) {}

    /// The node is about to leave the ring for good.
    fn leave(&mut self, _context: &mut Context<'_>) {}

    /// Whether all have heard what it said on leaving.
    fn has_taken_leave(&self) -> bool {
        true
    }

    /// The node's configuration is another one now.
    fn on_reconfigure(&mut self, _context: &mut Context<'_>) {}

    /// A client connected for this service.
    fn connect(&mut self, client: ClientId, context: &mut Context<'_>);

    /// A client of this service is gone.
    fn disconnect(&mut self, client: ClientId, context: &mut Context<'_>);

    /// The ring's configuration changed: transitional, then regular.
    fn on_config(&mut self, _change: &Arc<TotemConfchg>, _context: &mut Context<'_>) {}

    /// The synchronization has come to this service: say what others have to know.
    fn process(&mut self, _context: &mut Context<'_>) {}

    /// Whether it has said all; the change of membership waits for it.
    fn is_through(&self) -> bool {
        true
    }

    /// All members have said it: take effect.
    fn activate(&mut self, _context: &mut Context<'_>) {}

    /// The ring delivered a message; it may be for another service.
    fn deliver(&mut self, _origin: NodeId, _message: &Exec, _context: &mut Context<'_>) {}

    /// A key of the configuration map has changed, whoever changed it.
    fn on_change(&mut self, _change: &Change, _context: &mut Context<'_>) {}

    /// When `tick` is due.
    fn deadline(&self) -> Option<Instant> {
        None
    }

    /// Time has passed; may come early.
    fn tick(&mut self, _context: &mut Context<'_>) {}
}

/// The services.
#[derive(Debug)]
pub struct Control {
    cmap: Cmap,
    cfg: Cfg,
    quorum: Quorum,
    pload: Pload,
    votequorum: Votequorum,
    resources: Resources,
}

impl Control {
    /// The services of a node before it starts.
    pub fn new(config: &NodeConfig) -> Control {
        Control {
            cmap: Cmap::default(),
            cfg: Cfg::default(),
            quorum: Quorum::new(config),
            pload: Pload::default(),
            votequorum: Votequorum::new(config),
            resources: Resources::default(),
        }
    }

    fn all(&mut self) -> [&mut dyn ControlService; 6] {
        [&mut self.cmap, &mut self.cfg, &mut self.quorum, &mut self.pload, &mut self.votequorum, &mut self.resources]
    }

    fn each(&self) -> [&dyn ControlService; 6] {
        [&self.cmap, &self.cfg, &self.quorum, &self.pload, &self.votequorum, &self.resources]
    }

    fn of(&mut self, service: Service) -> Option<&mut dyn ControlService> {
        match service {
            Service::Cmap => Some(&mut self.cmap),
            Service::Cfg => Some(&mut self.cfg),
            Service::Quorum => Some(&mut self.quorum),
            Service::Pload => Some(&mut self.pload),
            Service::Votequorum => Some(&mut self.votequorum),
            Service::Cpg | Service::Evs => None,
        }
    }

    /// Numbers of those that take part in the synchronization.
    pub fn in_sync(&self) -> impl Iterator<Item = u32> + '_ {
        self.each().into_iter().filter_map(ControlService::in_sync)
    }

    /// Whether an operator has asked for the ring to be formed anew since this was last asked.
    pub fn take_form_anew(&mut self) -> bool {
        self.cmap.take_form_anew()
    }

    /// Whether a client reads the statistics.
    pub fn reads_figures(&self, client: ClientId) -> bool {
        self.cmap.reads_figures(client)
    }

    /// Whether a client wants to hear of new statistics.
    pub fn tracks_figures(&self) -> bool {
        self.cmap.tracks_figures()
    }

    /// Figures that programs track and that are due to be read.
    pub fn take_due(&mut self) -> Vec<String> {
        self.cmap.take_due()
    }

    /// What is known of the network has changed.
    pub fn on_links(&mut self, context: &mut Context<'_>) {
        cmap::on_links(context);
    }

    /// A client connected.
    pub fn connect(&mut self, client: ClientId, service: Service, context: &mut Context<'_>) {
        if let Some(service) = self.of(service) {
            service.connect(client, context);
        }
    }

    /// A client is gone; whose it was the services know.
    pub fn disconnect(&mut self, client: ClientId, context: &mut Context<'_>) {
        self.all().into_iter().for_each(|service| service.disconnect(client, context));
    }

    /// A client asks for something.
    pub fn request(
        &mut self,
        client: ClientId,
        request: ControlRequest,
        context: &mut Context<'_>,
    ) -> Outcome<ControlAnswer> {
        match request {
            ControlRequest::Cmap(request) => self.cmap.request(client, request, context).widen(),
            ControlRequest::Cfg(request) => self.cfg.request(client, request, context).widen(),
            ControlRequest::Quorum(request) => self.quorum.request(client, request, context).widen(),
            ControlRequest::Pload(request) => self.pload.request(request, context),
            ControlRequest::Votequorum(request) => self.votequorum.request(client, request, context).widen(),
        }
    }

    /// The node starts.
    pub fn start(&mut self, context: &mut Context<'_>) {
        self.all().into_iter().for_each(|service| service.start(context));
    }

    /// The node is about to leave the ring for good.
    pub fn leave(&mut self, context: &mut Context<'_>) {
        self.all().into_iter().for_each(|service| service.leave(context));
    }

    /// Whether all have heard what services said on leaving.
    pub fn has_taken_leave(&self) -> bool {
        self.each().into_iter().all(ControlService::has_taken_leave)
    }

    /// The node's configuration is another one now.
    pub fn on_reconfigure(&mut self, context: &mut Context<'_>) {
        self.all().into_iter().for_each(|service| service.on_reconfigure(context));
    }

    /// The ring's configuration changed.
    pub fn on_config(&mut self, change: &Arc<TotemConfchg>, context: &mut Context<'_>) {
        self.all().into_iter().for_each(|service| service.on_config(change, context));
    }

    /// The synchronization has come to a service.
    pub fn process(&mut self, number: u32, context: &mut Context<'_>) {
        let its = |service: &&mut dyn ControlService| service.in_sync() == Some(number);
        self.all().into_iter().filter(its).for_each(|service| service.process(context));
    }

    /// Whether a service has said all that others have to know.
    pub fn is_through(&self, number: u32) -> bool {
        self.each().into_iter().filter(|service| service.in_sync() == Some(number)).all(ControlService::is_through)
    }

    /// All members are through with a service.
    pub fn activate(&mut self, number: u32, context: &mut Context<'_>) {
        let its = |service: &&mut dyn ControlService| service.in_sync() == Some(number);
        self.all().into_iter().filter(its).for_each(|service| service.activate(context));
    }

    /// The ring delivered a message of one of the services.
    pub fn deliver(&mut self, origin: NodeId, message: &Exec, context: &mut Context<'_>) {
        self.all().into_iter().for_each(|service| service.deliver(origin, message, context));
    }

    /// The configuration was read again, or could not be.
    pub fn reloaded(&mut self, reload: Option<&Reload>, context: &mut Context<'_>) {
        self.cfg.reloaded(reload, context);
    }

    /// The flight recorder was written.
    pub fn dumped(&mut self, ticket: u64, path: String, context: &mut Context<'_>) {
        self.cmap.dumped(ticket, path, context);
    }

    /// The log's files were opened again.
    pub fn logs_reopened(&mut self, ticket: u64, done: bool, context: &mut Context<'_>) {
        self.cfg.logs_reopened(ticket, done, context);
    }

    /// When `tick` is due.
    pub fn deadline(&self) -> Option<Instant> {
        self.each().into_iter().filter_map(ControlService::deadline).min()
    }

    /// Time has passed.
    pub fn tick(&mut self, context: &mut Context<'_>) {
        let now = context.now;
        let due = |service: &&mut dyn ControlService| service.deadline().is_some_and(|deadline| deadline <= now);
        self.all().into_iter().filter(due).for_each(|service| service.tick(context));
    }

    /// Tells clients that track keys, and services, what has changed in the maps, until nobody
    /// changes anything more.
    pub fn settle(&mut self, context: &mut Context<'_>) {
        for verdict in std::mem::take(context.verdicts) {
            self.quorum.announce(verdict, context);
        }
        for change in context.maps.stats.take_changes() {
            self.cmap.notify_figure(&change, context);
        }
        for _ in 0..ROUNDS_MAX {
            let changes = context.maps.config.take_changes();
            if changes.is_empty() {
                return;
            }
            for change in &changes {
                self.cmap.notify(change, context);
                self.all().into_iter().for_each(|service| service.on_change(change, context));
            }
            self.cmap.follow(context);
        }
        // Whatever is left is told with the next change.
        context.log(LogLevel::Error, "CMAP", "Changes of the configuration map answer each other".to_owned());
    }
}
