//! The cfg service: node and link status, shutting down this node, killing another one, and reloading the configuration
//! on all nodes.
//!
//! Shutdown, kill and reload are multicast, so that all nodes see them at the same point in the message order. Work
//! that needs I/O, such as reading the file, is passed to the daemon as an [`Output`], and the client's reply waits
//! until the daemon reports the result. A *ticket* is the number that matches that result to the client.

mod status;
mod vote;
pub mod wire;

use std::collections::{BTreeSet, VecDeque};

use vote::{Verdict, Vote};
pub use wire::CfgExec;

use evensong_proto::cfg::{Answer, Event, Request};
use evensong_proto::control::{ControlAnswer, ControlRequest};
use evensong_proto::cursor::DecodeError;
use evensong_proto::ids::{ClientId, NodeId};
use evensong_proto::{Reply, ReplyBody, Status, Value};

use super::clients::Clients;
use super::context::{Context, ControlService, Outcome, Outgoing};
use crate::input::Reload;
use crate::map::{RELOADING, RELOAD_STATUS};
use crate::observation::{Departure, Observation};
use crate::output::{CryptoPhase, LogLevel, Output};
use crate::time::{Instant, Span};
use crate::wire::service::Incoming;

const LOG: &str = "CFG";
/// The daemon's exit status when an operator has killed the node, as in corosync.
const KILLED: u8 = 255;
/// This key is 1 only while a reload changes the keys in cmap, whereas `RELOADING` is 1 for the whole reload.
const RELOAD_IN_PROGRESS: &str = "config.reload_in_progress";
/// How long opening the log's files may take before that counts as failed.
const REOPEN_MAX: Span = Span::from_millis(5000);

/// One client.
#[derive(Debug, Default)]
struct Client {
    /// Whether the client is consulted before the node shuts down.
    tracks: bool,
    /// The ticket of the request whose reply the client waits for.
    waits_for: Option<u64>,
}

/// The service.
#[derive(Debug, Default)]
pub struct Cfg {
    clients: Clients<Client>,
    vote: Option<Vote>,
    last_ticket: u64,
    /// The reload in progress, with the tickets of the local clients that wait for it.
    current_reload: Option<Vec<u64>>,
    /// A reload that was requested during the current one. It runs afterwards, because the file may have changed since.
    next: Option<Vec<u64>>,
    /// The unanswered requests to reopen the log files, oldest first: the ticket, and the time at which it fails.
    reopens: VecDeque<(u64, Instant)>,
    /// The members that have announced that they have loaded the new key, and those that have activated it.
    crypto_phases: [BTreeSet<NodeId>; 2],
}

impl Cfg {
    /// Handles a client's request.
    fn request(&mut self, client: ClientId, request: Request, context: &mut Context<'_>) -> Outcome<Answer> {
        if self.clients.get(client).is_none() {
            return Outcome::Refused(Status::BadHandle);
        }
        let own = context.config.node;
        match request {
            Request::LocalGet => Outcome::Done(Some(Answer::Node { node: own })),
            Request::RingStatus => Outcome::Done(Some(status::ring(context))),
            Request::NodeStatus { node } => status::node(node, context).map(Some).into(),
            Request::Addresses { node } => {
                let node = if node == NodeId(0) { own } else { node };
                status::addresses(node, context).map(Some).into()
            }
            Request::Kill { node, .. } if !context.members.contains(&node) => Outcome::Refused(Status::NotExist),
            Request::Kill { node, reason } => {
                send(&CfgExec::Kill { node, reason }, context);
                Outcome::Done(None)
            }
            Request::TryShutdown { flags } => self.try_shutdown(client, flags, context),
            Request::ReplyShutdown { yes } => {
                let Some(vote) = &mut self.vote else { return Outcome::Refused(Status::Access) };
                vote.answer(client, yes);
                self.count(context);
                Outcome::Done(None)
            }
            Request::TrackStart => {
                self.track(client, context);
                Outcome::Done(None)
            }
            Request::TrackStop => {
                self.untrack(client, context);
                Outcome::Done(None)
            }
            Request::Reload => {
                let ticket = self.ticket(client);
                send(&CfgExec::Reload { node: own, ticket }, context);
                Outcome::Later
            }
            Request::ReopenLogs => {
                let ticket = self.ticket(client);
                self.reopens.push_back((ticket, context.now.after(REOPEN_MAX)));
                context.outputs.push_back(Output::ReopenLogs { ticket });
                Outcome::Later
            }
        }
    }

    /// Issues a ticket for a client's request. The client id cannot serve as the ticket, because a new client may have
    /// reused that id by the time that the result arrives.
    fn ticket(&mut self, client: ClientId) -> u64 {
        self.last_ticket += 1;
        if let Some(client) = self.clients.get_mut(client) {
            client.waits_for = Some(self.last_ticket);
        }
        self.last_ticket
    }

    /// Replies to the client that holds `ticket`, if it is still connected.
    fn reply_to_ticket(&mut self, ticket: u64, status: Status, context: &mut Context<'_>) {
        let waiting = self.clients.iter_mut().find(|(_, client)| client.waits_for == Some(ticket));
        if let Some((id, client)) = waiting {
            client.waits_for = None;
            answer(id, status, context);
        }
    }

    /// Answers the first `count` requests to reopen the log files.
    fn end_reopens(&mut self, count: usize, status: Status, context: &mut Context<'_>) {
        let ended = Vec::from_iter(self.reopens.drain(..count));
        for (ticket, _) in ended {
            self.reply_to_ticket(ticket, status, context);
        }
    }

    fn try_shutdown(&mut self, client: ClientId, flags: u32, context: &mut Context<'_>) -> Outcome<Answer> {
        if flags != vote::IMMEDIATE && self.vote.is_some() {
            return Outcome::Refused(Status::Exist);
        }
        let voters = || self.clients.iter().filter(|(id, state)| state.tracks && *id != client).map(|(id, _)| id);
        if flags == vote::IMMEDIATE || voters().next().is_none() {
            send(&CfgExec::Shutdown, context);
            return Outcome::Done(None);
        }
        let set = context.maps.config.get("cfg.shutdown_timeout").and_then(Value::as_u64);
        let timeout = set.map_or(vote::DEFAULT_TIMEOUT, |ms| Span::from_millis(ms.min(u32::MAX.into())));
        self.vote = Some(Vote::new(client, flags, context.now.after(timeout), voters()));
        voters().for_each(|voter| context.send_event(voter, Event::ShutdownAsked { flags }));
        Outcome::Later
    }

    fn track(&mut self, client: ClientId, context: &mut Context<'_>) {
        let Some(state) = self.clients.get_mut(client) else { return };
        let is_new = !std::mem::replace(&mut state.tracks, true);
        if let Some(vote) = self.vote.as_mut().filter(|_| is_new) {
            vote.ask(client);
            context.send_event(client, Event::ShutdownAsked { flags: vote.flags });
        }
    }

    fn untrack(&mut self, client: ClientId, context: &mut Context<'_>) {
        if let Some(state) = self.clients.get_mut(client) {
            state.tracks = false;
        }
        if let Some(vote) = &mut self.vote {
            vote.forget(client);
            self.count(context);
        }
    }

    /// Ends the shutdown vote if it is decided.
    fn count(&mut self, context: &mut Context<'_>) {
        let Some((vote, verdict)) = self.vote.as_ref().and_then(|vote| Some((vote, vote.verdict(context.now)?))) else {
            return;
        };
        let (requester, flags, (yes, no)) = (vote.requester, vote.flags, vote.count());
        let result = if matches!(verdict, Verdict::Stop) { "accepted" } else { "vetoed" };
        self.vote = None;
        context.log(LogLevel::Debug, LOG, format!("Shutdown {result}: {yes} clients for, {no} against, flags {flags}"));
        match verdict {
            Verdict::Stop => {
                answer(requester, Status::Ok, context);
                send(&CfgExec::Shutdown, context);
            }
            Verdict::Veto => answer(requester, Status::Busy, context),
        }
    }

    /// Records a member's announcement of a key rotation phase. Notifies the transport when all members have announced
    /// the phase, and until then each time that another member has loaded the key.
    fn count_crypto_phase(&mut self, from: NodeId, number: u32, context: &mut Context<'_>) {
        let [loaded, activated] = &mut self.crypto_phases;
        let (phase, nodes, other) = match number {
            _ if number == CryptoPhase::Loaded as u32 => (CryptoPhase::Loaded, loaded, activated),
            _ if number == CryptoPhase::Activated as u32 => (CryptoPhase::Activated, activated, loaded),
            _ => return,
        };
        // Count a node for only one phase at a time. An announcement that arrived too late for its key rotation is thus
        // removed by the node's announcement of the other phase, and does not count for the next rotation.
        other.remove(&from);
        let is_new = nodes.insert(from);
        nodes.retain(|node| context.members.contains(node));
        if nodes.len() == context.members.len() {
            nodes.clear();
            context.outputs.push_back(Output::Crypto(phase));
        } else if is_new && phase == CryptoPhase::Loaded {
            context.outputs.push_back(Output::Crypto(CryptoPhase::Loading));
        }
    }

    /// Handles a cluster-wide reload message. `ticket` is set if a client of this node requested it.
    fn reload(&mut self, from: NodeId, ticket: Option<u64>, context: &mut Context<'_>) {
        context.log(LogLevel::Notice, LOG, format!("Config reload requested by node {}", from.0));
        context.observe(Observation::Reload(from));
        self.crypto_phases = Default::default();
        if self.current_reload.is_some() {
            self.next.get_or_insert_default().extend(ticket);
            return;
        }
        self.current_reload = Some(ticket.into_iter().collect());
        set(context, RELOADING, Value::U8(1));
        context.outputs.push_back(Output::Reload);
    }
}

fn send(message: &CfgExec, context: &mut Context<'_>) {
    // The shutdown message needs safe delivery, because its sender exits on delivery and cannot retransmit it then.
    let safe = matches!(message, CfgExec::Shutdown);
    context.sends.push(Outgoing { safe, ..Outgoing::new(|out| message.encode(out)) });
}

/// Sends the reply to a request that returned [`Outcome::Later`].
fn answer(client: ClientId, status: Status, context: &mut Context<'_>) {
    let reply = Box::new(Reply { error: status as u32, body: ReplyBody::None });
    context.outputs.push_back(Output::Reply { client, reply });
}

fn set(context: &mut Context<'_>, key: &str, value: Value) {
    context.maps.config.put(key, value);
}

impl ControlService for Cfg {
    fn on_request(
        &mut self,
        client: ClientId,
        request: ControlRequest,
        context: &mut Context<'_>,
    ) -> Outcome<ControlAnswer> {
        let ControlRequest::Cfg(request) = request else { return Outcome::Refused(Status::InvalidParam) };
        self.request(client, request, context).widen()
    }

    fn reloaded(&mut self, reload: Option<&Reload>, context: &mut Context<'_>) {
        // A reload that a signal has caused has not set this key yet. Services act when it returns to 0.
        if self.current_reload.is_none() {
            set(context, RELOADING, Value::U8(1));
        }
        let edited = reload.map(|reload| {
            set(context, RELOAD_IN_PROGRESS, Value::U8(1));
            context.maps.reload(&reload.edits)
        });
        if let Some(Err(refused)) = edited {
            let text = format!("The reload is incomplete: a key could not be stored, because {}", refused.reason());
            context.log(LogLevel::Error, LOG, text);
        }
        let status = if edited == Some(Ok(())) { Status::Ok } else { Status::InvalidParam };
        set(context, RELOAD_STATUS, Value::I32(status as i32));
        set(context, RELOADING, Value::U8(0));
        set(context, RELOAD_IN_PROGRESS, Value::U8(0));
        for ticket in self.current_reload.take().unwrap_or_default() {
            self.reply_to_ticket(ticket, status, context);
        }
        if let Some(next) = self.next.take() {
            self.current_reload = Some(next);
            set(context, RELOADING, Value::U8(1));
            context.outputs.push_back(Output::Reload);
        }
    }

    fn on_crypto(&mut self, phase: CryptoPhase, context: &mut Context<'_>) {
        send(&CfgExec::Keys { phase: phase as u32 }, context);
    }

    fn logs_reopened(&mut self, ticket: u64, status: Status, context: &mut Context<'_>) {
        let served = self.reopens.partition_point(|(waiting, _)| *waiting <= ticket);
        self.end_reopens(served, status, context);
    }

    fn connect(&mut self, client: ClientId, _: &mut Context<'_>) {
        self.clients.insert(client, Client::default());
    }

    fn disconnect(&mut self, client: ClientId, context: &mut Context<'_>) {
        if self.clients.remove(client).is_none() {
            return;
        }
        if self.vote.as_ref().is_some_and(|vote| vote.requester == client) {
            self.vote = None;
        }
        self.untrack(client, context);
    }

    fn deliver(
        &mut self,
        origin: NodeId,
        message: &Incoming<'_>,
        context: &mut Context<'_>,
    ) -> Result<(), DecodeError> {
        let Some(message) = CfgExec::decode(message.function, message.bytes, message.order)? else { return Ok(()) };
        let own = context.config.node;
        match &message {
            CfgExec::Kill { node, reason } if *node == own => {
                let reason = String::from_utf8_lossy(reason);
                context.log(LogLevel::Notice, LOG, format!("Killed by node {} : {reason}", origin.0));
                context.outputs.push_back(Output::Shutdown {
                    reason: "killed by an operator",
                    status: KILLED,
                    drains: false,
                });
            }
            CfgExec::Kill { node, .. } => {
                context.log(LogLevel::Debug, LOG, format!("request to kill node {} (us={})", node.0, own.0));
                let detail = format!("killed from node {}", origin.0);
                context.observe(Observation::Departure { node: *node, reason: Departure::Killed, detail });
            }
            CfgExec::Shutdown => {
                context.log(LogLevel::Notice, LOG, format!("Node {} was shut down by sysadmin", origin.0));
                if origin == own {
                    context.outputs.push_back(Output::Shutdown {
                        reason: "shut down by an operator",
                        status: 0,
                        drains: true,
                    });
                }
            }
            CfgExec::Reload { node, ticket } => {
                self.reload(origin, (*node == own && origin == own).then_some(*ticket), context);
            }
            CfgExec::Keys { phase } => {
                self.count_crypto_phase(origin, *phase, context);
                context.log(
                    LogLevel::Debug,
                    LOG,
                    format!("Node {} is reconfiguring its crypto keys, phase {phase}", origin.0),
                );
            }
        }
        Ok(())
    }

    fn deadline(&self) -> Option<Instant> {
        let vote = self.vote.as_ref().map(|vote| vote.until);
        let reopen = self.reopens.front().map(|(_, until)| *until);
        vote.into_iter().chain(reopen).min()
    }

    fn tick(&mut self, context: &mut Context<'_>) {
        self.count(context);
        let expired = self.reopens.partition_point(|(_, until)| *until <= context.now);
        self.end_reopens(expired, Status::Library, context);
    }
}
