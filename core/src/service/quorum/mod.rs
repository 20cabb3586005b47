//! The quorum service: reports to clients the members of the ring, and whether this partition is quorate.
//!
//! The quorum provider, votequorum, makes that decision and leaves it in the [`Context`] as a [`Verdict`], which this
//! service passes on. Without a provider, every partition is quorate. The service (number 3) sends no ring messages. It
//! takes part in service synchronization for one purpose: to notify clients of the new members in `sync_activate`.

use std::sync::Arc;

use evensong_proto::control::{ControlAnswer, ControlRequest};
use evensong_proto::ids::{ClientId, NodeId, RingId};
use evensong_proto::quorum::{Answer, Event, Request};
use evensong_proto::{Status, TotemConfchg};

use super::clients::Clients;
use super::context::{Context, ControlService, Outcome, Verdict};
use super::track;
use crate::config::NodeConfig;
use crate::output::LogLevel;

/// The service id.
pub const SERVICE: u32 = evensong_proto::Service::Quorum as u32;
/// `QUORUM_MODEL_V1`, whose clients also receive node list events.
const MODEL_1: u32 = 1;
/// The maximum number of node ids in one log line.
const LINE_MAX: usize = 20;

/// One client.
#[derive(Debug, Default)]
struct Client {
    model: u32,
    tracks: bool,
}

/// The memberships from which node list events are computed.
#[derive(Debug, Default)]
struct Members {
    /// The ring of the latest regular configuration.
    ring: RingId,
    /// The members that the tracking clients were last notified of.
    reported: Vec<NodeId>,
    /// The members of the latest regular configuration. Tracking clients are notified of them after synchronization.
    next: Vec<NodeId>,
    /// The nodes that were in every transitional configuration since clients were last notified; `None` if no
    /// transitional configuration has been delivered since then.
    survivors: Option<Vec<NodeId>>,
}

/// The service.
#[derive(Debug)]
pub struct Quorum {
    clients: Clients<Client>,
    members: Members,
    /// Whether a quorum provider is configured.
    provider: bool,
    verdict: Verdict,
}

impl Quorum {
    /// The state before the first ring.
    pub fn new(config: &NodeConfig) -> Quorum {
        let provider = config.quorum.votequorum;
        let verdict = Verdict { quorate: !provider, ..Verdict::default() };
        Quorum { clients: Clients::default(), members: Members::default(), provider, verdict }
    }

    /// Handles a client's request.
    fn request(&mut self, client: ClientId, request: Request, context: &mut Context<'_>) -> Outcome<Answer> {
        let Some(state) = self.clients.get_mut(client) else { return Outcome::Refused(Status::BadHandle) };
        match request {
            Request::Quorate => Outcome::Done(Some(Answer::Quorate { quorate: self.verdict.quorate })),
            Request::Model { model: model @ 0..=MODEL_1 } => {
                state.model = model;
                Outcome::Done(Some(Answer::Provider { there: self.provider }))
            }
            Request::Model { .. } => Outcome::Refused(Status::InvalidParam),
            Request::TrackStart { flags } => {
                let (model, tracked) = (state.model, state.tracks);
                state.tracks |= track::wants_changes(flags);
                if track::wants_current(flags) {
                    let Members { ring, next, .. } = &self.members;
                    self.notify_members(client, model, (*ring, next, &[], &[]), context);
                    context.send_event(client, event_of(&self.verdict));
                }
                if tracked {
                    return Outcome::Refused(Status::Exist);
                }
                Outcome::Done(None)
            }
            Request::TrackStop => {
                state.tracks = false;
                Outcome::Done(None)
            }
        }
    }

    /// Logs the provider's decision and sends it to the tracking clients.
    fn announce(&mut self, verdict: Verdict, context: &mut Context<'_>) {
        let line = match (self.verdict.quorate, verdict.quorate) {
            (false, true) => Some("This node is within the primary component and will provide service."),
            (true, false) => Some("This node is within the non-primary component and will NOT provide any services."),
            _ => None,
        };
        if let Some(line) = line {
            context.log(LogLevel::Notice, "QUORUM", line.to_owned());
        }
        log_nodes("Members", &verdict.members, context);
        self.verdict = verdict;
        for (client, _) in self.clients.iter().filter(|(_, state)| state.tracks) {
            context.send_event(client, event_of(&self.verdict));
        }
    }

    /// Sends a node list event, if the client uses model 1.
    fn notify_members(
        &self,
        client: ClientId,
        model: u32,
        (ring, members, joined, left): (RingId, &[NodeId], &[NodeId], &[NodeId]),
        context: &mut Context<'_>,
    ) {
        if model == MODEL_1 {
            let (members, joined, left) = (members.to_vec(), joined.to_vec(), left.to_vec());
            context.send_event(client, Event::Nodes { ring, members, joined, left });
        }
    }
}

fn event_of(verdict: &Verdict) -> Event {
    Event::Quorum { quorate: verdict.quorate, ring: verdict.ring, members: verdict.members.clone() }
}

/// Logs a list of nodes in corosync's format. A long list continues on further lines.
fn log_nodes(label: &str, nodes: &[NodeId], context: &mut Context<'_>) {
    let count = nodes.len();
    let mut lines = nodes.chunks(LINE_MAX).peekable();
    if nodes.is_empty() {
        context.log(LogLevel::Notice, "QUORUM", format!("{label}[0]:"));
    }
    while let Some(line) = lines.next() {
        let ids: String = line.iter().map(|node| format!(" {}", node.0)).collect();
        let more = if lines.peek().is_some() { "\\" } else { "" };
        context.log(LogLevel::Notice, "QUORUM", format!("{label}[{count}]:{ids}{more}"));
    }
}

impl Members {
    /// The nodes that have left and that have joined since clients were last notified. A node that left and came back
    /// is in both lists.
    fn changes(&self) -> (Vec<NodeId>, Vec<NodeId>) {
        let stayed = |node: &NodeId| {
            let survivors = self.survivors.as_ref().is_none_or(|survivors| survivors.contains(node));
            survivors && self.next.contains(node)
        };
        let left: Vec<NodeId> = self.reported.iter().copied().filter(|node| !stayed(node)).collect();
        let joins = |node: &NodeId| !self.reported.contains(node) || left.contains(node);
        let joined = self.next.iter().copied().filter(joins).collect();
        (left, joined)
    }
}

impl ControlService for Quorum {
    fn on_request(
        &mut self,
        client: ClientId,
        request: ControlRequest,
        context: &mut Context<'_>,
    ) -> Outcome<ControlAnswer> {
        let ControlRequest::Quorum(request) = request else { return Outcome::Refused(Status::InvalidParam) };
        self.request(client, request, context).widen()
    }

    fn on_verdict(&mut self, verdict: &Verdict, context: &mut Context<'_>) {
        self.announce(verdict.clone(), context);
    }

    fn in_sync(&self) -> Option<u32> {
        Some(SERVICE)
    }

    fn connect(&mut self, client: ClientId, _: &mut Context<'_>) {
        self.clients.insert(client, Client::default());
    }

    fn disconnect(&mut self, client: ClientId, _: &mut Context<'_>) {
        self.clients.remove(client);
    }

    fn on_config(&mut self, change: &Arc<TotemConfchg>, context: &mut Context<'_>) {
        let members = &mut self.members;
        if change.transitional {
            let stays = |node: &NodeId| change.members.contains(node);
            members.survivors = Some(match members.survivors.take() {
                Some(survivors) => survivors.into_iter().filter(stays).collect(),
                None => change.members.clone(),
            });
            return;
        }
        members.ring = change.ring;
        members.next.clone_from(&change.members);
        let (left, joined) = members.changes();
        log_nodes("Sync members", &change.members, context);
        for (label, nodes) in [("Sync joined", &joined), ("Sync left", &left)] {
            if !nodes.is_empty() {
                log_nodes(label, nodes, context);
            }
        }
    }

    fn activate(&mut self, context: &mut Context<'_>) {
        let (left, joined) = self.members.changes();
        self.members.survivors = None;
        self.members.reported.clone_from(&self.members.next);
        let Members { ring, reported, .. } = &self.members;
        for (client, state) in self.clients.iter().filter(|(_, state)| state.tracks) {
            self.notify_members(client, state.model, (*ring, reported, &joined, &left), context);
        }
    }
}

#[cfg(test)]
mod tests;
