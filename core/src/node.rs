//! The node: one deterministic state machine of ring and services. Inputs go in, outputs are
//! taken out; this file only leads them to the layer that handles them.
//!
//! A request is answered first, then its message goes to the ring; whatever the ring can
//! deliver is delivered before `handle` returns. With one member that is the message itself.

mod changes;
mod control;
mod framed;
mod meter;
mod monitor;
mod traffic;
mod views;

use std::collections::VecDeque;
use std::sync::Arc;

use evensong_proto::ids::{ClientId, NodeId};
use evensong_proto::request::evs_fits;
use evensong_proto::{Guarantee, Payload, Reply, ReplyBody, Request, Service, Status};

use crate::config::NodeConfig;
use crate::features::Negotiation;
use crate::flow::{self, Flow, FlowState};
use crate::frames::Frames;
use crate::input::{Input, Placement};
use crate::links::Link;
use crate::output::{LogEvent, LogLevel, Output};
use crate::ring::{Event, Ring, Vitals};
use crate::run::Run;
use crate::seq::Seq;
use crate::service::context::{ControlService, Maps, Outgoing};
use crate::service::cpg::{self, Cpg};
use crate::service::evs::Evs;
use crate::service::registry::{self, Registry};
use crate::service::Message;
use crate::stats::{self, RingKeys};
use crate::sync::{Step, Sync};
use crate::time::Instant;

/// One node of a cluster.
#[derive(Debug)]
pub struct Node {
    config: NodeConfig,
    ring: Ring<Message>,
    cpg: Cpg,
    evs: Evs,
    flow: FlowState,
    control: Registry,
    maps: Maps,
    links: Vec<Link>,
    sync: Sync,
    /// What is left to do for the change of membership, while a service is not through.
    steps: VecDeque<Step>,
    /// The service whose turn it is.
    in_process: Option<u32>,
    /// When the change is taken to stand still.
    stuck_at: Option<Instant>,
    negotiation: Negotiation,
    /// Service messages sent during synchronization and not yet delivered, except those resent in each one.
    unheard: Vec<Outgoing>,
    /// The visit of the token after which bulk traffic was last queued.
    paced_visit: Seq,
    /// Whether more of it must be queued at the next tick.
    refill_due: bool,
    frames: Frames,
    outputs: VecDeque<Output>,
    /// When the input that is being handled came.
    now: Instant,
    /// Headers of the message that is put into frames.
    head: Vec<u8>,
    counters: Counters,
    traffic: traffic::Traffic,
    meter: meter::Meter,
    health: monitor::MonitorState,
    ring_keys: RingKeys,
}

/// What was dropped and why, since the node was made.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Messages of clients that are in no group, that came before the ring was formed, or that
    /// with their groups are too large.
    pub not_sent: u64,
    /// Messages out of frames that made no sense.
    pub bad_messages: u64,
    /// Frames that made no sense, on this ring.
    pub bad_frames: u64,
    /// cpg messages of nodes without a process in the group.
    pub unknown_node: u64,
}

/// Whether a request goes with everyone else's or waits for all members.
fn is_safe(guarantee: Guarantee) -> bool {
    guarantee == Guarantee::Safe
}

impl Node {
    /// A node that waits for [`Input::Start`].
    pub fn new(config: NodeConfig) -> Node {
        Node {
            ring: Ring::new(&config),
            cpg: Cpg::new(config.node),
            evs: Evs::new(config.node),
            flow: FlowState::new(&config),
            control: Registry::new(&config),
            maps: Maps::default(),
            links: Vec::new(),
            sync: Sync::default(),
            steps: VecDeque::new(),
            in_process: None,
            stuck_at: None,
            negotiation: Negotiation::default(),
            unheard: Vec::new(),
            paced_visit: Seq(0),
            refill_due: false,
            frames: Frames::default(),
            outputs: VecDeque::new(),
            now: Instant(0),
            head: Vec::new(),
            counters: Counters::default(),
            traffic: traffic::Traffic::default(),
            meter: meter::Meter::default(),
            health: monitor::MonitorState::default(),
            ring_keys: RingKeys::default(),
            config,
        }
    }

    /// Switches a rule of the protocol off, for the simulator's self-test.
    #[cfg(feature = "mutation")]
    pub fn switch_off(&mut self, rule: crate::ring::mutation::Mutation) {
        use crate::ring::mutation::Mutation;
        use crate::service::saf::Rule;
        let rule = match rule {
            Mutation::SafTransfer => Rule::Transfer,
            Mutation::SafQuorum => Rule::Quorum,
            Mutation::SafRevocation => Rule::Revocation,
            Mutation::SafResendOrder => Rule::ResendOrder,
            Mutation::SafEventsOnce => Rule::EventsOnce,
            Mutation::SafMessagesOnce => Rule::MessagesOnce,
            _ => return self.ring.switch_off(rule),
        };
        self.control.saf_mut().switch_off(rule);
    }

    /// Lets frames and tokens of every ring be numbered from `start` on, for the simulator.
    #[cfg(feature = "simulated")]
    pub fn number_from(&mut self, start: Seq) {
        self.ring.number_from(start);
    }

    /// Makes this the simulator's stand-in for a corosync node.
    #[cfg(feature = "simulated")]
    pub fn emulate_corosync(&mut self) {
        self.ring.emulate_corosync();
    }

    /// Takes one input; afterwards the caller drains the outputs.
    pub fn handle(&mut self, input: Input, now: Instant) {
        self.now = now;
        self.frames.begin_input();
        match input {
            Input::Request { client, request } => self.on_request(client, request),
            Input::Start => {
                traffic::Traffic::begin(&self.config, &mut self.maps.config);
                self.show(self.ring_keys.all(&self.stats()));
                self.each_service(|service, context| service.start(context));
                self.ring.start(now, &mut self.outputs);
            }
            Input::Tick => {
                self.refill_due = false;
                self.monitor().check();
                self.flow(now).announce();
                self.ring.tick(now, &mut self.outputs);
                self.end_stuck_change();
                self.control(|control, context| control.tick(context));
                self.read_tracked();
            }
            Input::Packet { bytes } => self.on_packets(bytes.into()),
            Input::Packets { run } => self.on_packets(run),
            Input::Reconfigure(config) => {
                self.reconfigure(*config);
            }
            Input::Connect { client, service, pid } => {
                self.flow.connect(client, pid);
                match service {
                    Service::Cpg => self.cpg.connect(client),
                    Service::Evs => self.evs.connect(client, &mut self.outputs),
                    _ => self.control(|control, context| control.connect(client, service, context)),
                }
            }
            Input::Privileged { client } => self.control(|control, _| control.cmap_mut().privilege(client)),
            Input::Disconnect { client } => {
                self.flow(now).remove(client);
                self.evs.disconnect(client);
                self.each_service(|service, context| service.disconnect(client, context));
                if let Some(message) = self.cpg.disconnect(client) {
                    self.send(message, false);
                }
            }
            Input::Map(edits) => self.edit_maps(&edits),
            Input::Links(links) => {
                self.links = links;
                stats::show_links(self.config.node, &self.links, &mut self.maps.stats);
                self.each_service(|service, context| service.on_links(context));
            }
            Input::SocketBuffers { receive, send } => self.ring.set_socket_buffers(receive, send),
            Input::DatagramPayload(bytes) => self.ring.set_datagram_payload(bytes),
            Input::Crypto(phase) => self.each_service(|service, context| service.on_crypto(phase, context)),
            Input::Reloaded(reload) => self.on_reloaded(reload.map(|reload| *reload)),
            Input::Dumped { ticket, path } => {
                self.control(|control, context| control.cmap_mut().dumped(ticket, path, context));
            }
            Input::LogsReopened { ticket, done } => {
                self.each_service(|service, context| service.logs_reopened(ticket, done, context));
            }
            Input::Leave => self.each_service(|service, context| service.leave(context)),
            Input::Stop => self.ring.stop(&mut self.outputs),
        }
        self.drain_ring();
        self.frames.end_input();
    }

    /// Flow control of the local clients.
    #[inline]
    pub fn flow(&mut self, now: Instant) -> Flow<'_> {
        let congested = self.control.demand().congested;
        let Node { flow, cpg, evs, ring, outputs, .. } = self;
        Flow { state: flow, node: flow::Context { cpg, evs, ring, outputs, now, congested } }
    }

    /// The node's health as of the last input.
    pub fn health(&mut self) -> crate::health::Report {
        self.monitor().report()
    }

    #[inline]
    fn monitor(&mut self) -> monitor::Monitor<'_> {
        monitor::Monitor {
            state: &mut self.health,
            config: &self.config.totem,
            ring: Vitals::of(&self.ring, self.now),
            sync: &self.sync,
            awaits_device: self.in_process.is_some_and(|service| !self.control.is_through(service)),
            flow: &self.flow,
            cpg: &self.cpg,
            outputs: &mut self.outputs,
            now: self.now,
        }
    }

    fn on_packets(&mut self, run: Run) {
        self.monitor().check();
        // The token may be among these frames.
        self.flow(self.now).announce();
        let waiting = self.ring.waiting().0;
        run.frames().for_each(|frame| self.meter.received(frame, waiting, self.now));
        self.ring.set_backpressure(self.flow.is_blocked());
        self.ring.packets(&run, self.now, &mut self.outputs);
    }

    /// A cpg message of a client, for which its memory is wanted in frames ([`Node::placement`]): `fill` writes its
    /// `len` bytes straight into them, a part at a time. Otherwise the same as [`Request::CpgMcast`] by
    /// [`Node::handle`].
    pub fn mcast_filled(
        &mut self,
        client: ClientId,
        guarantee: Guarantee,
        len: u32,
        fill: &mut dyn FnMut(&mut [u8]),
        now: Instant,
    ) {
        self.now = now;
        self.frames.begin_input();
        self.send_filled(client, is_safe(guarantee), len, fill);
        self.drain_ring();
        self.frames.end_input();
    }

    /// On a ring of one, orders a client's multicasts of the lengths `lens` to its joined groups. There are no outputs:
    /// the caller delivers them to the [`Node::recipients`]. False: nothing was done, and they need [`Node::handle`].
    #[inline]
    pub fn order_burst(&mut self, client: ClientId, mut lens: impl Iterator<Item = u32> + Clone) -> bool {
        let payload = Payload::Caller { key: 0, len: 0 };
        let empty = match (self.cpg.sender(client), self.evs.groups(client)) {
            _ if self.ring.builds_frames() => return false,
            (Ok((group, pid)), _) if self.cpg.has_local_member(group) => Message::CpgMcast { group, pid, payload },
            (_, Ok(groups)) if lens.clone().all(|len| evs_fits(groups.len(), len as usize)) => {
                Message::EvsMcast { groups: Arc::clone(groups), payload }
            }
            _ => return false,
        };
        let (headers, route) = (empty.wire_len(), traffic::route_of(&empty));
        // Only the first can fail: numbering a message leaves the ring as idle as it was.
        lens.all(|len| {
            let numbered = self.ring.number_next(headers + u64::from(len));
            if numbered {
                self.traffic.sent(route);
                self.traffic.received(route);
            }
            numbered
        })
    }

    /// The next output, in order.
    #[inline(always)]
    pub fn poll_output(&mut self) -> Option<Output> {
        if matches!(self.outputs.front()?, Output::Send { .. }) {
            self.count_next_send();
        }
        self.outputs.pop_front()
    }

    #[inline(never)]
    fn count_next_send(&mut self) {
        if let Some(Output::Send { frames, .. }) = self.outputs.front() {
            frames.frames().for_each(|frame| self.meter.sent(frame, self.now));
        }
    }

    /// When [`Input::Tick`] is due.
    pub fn next_deadline(&self) -> Option<Instant> {
        let refill = self.refill_due.then_some(self.now);
        [self.ring.next_deadline(), self.control.deadline(), self.stuck_at, refill, self.flow.deadline(self.now)]
            .into_iter()
            .flatten()
            .min()
    }

    /// Where the bytes of the next message have to be.
    #[inline]
    pub fn placement(&self) -> Placement {
        if self.ring.builds_frames() {
            Placement::Frame
        } else {
            Placement::Caller
        }
    }

    /// Memory for a message of `len` bytes that the caller fills and names in the next request.
    /// It holds anything before; it is let go with the input after that request.
    pub fn reserve(&mut self, len: u32) -> (Payload, &mut [u8]) {
        self.frames.reserve(len)
    }

    /// The bytes of a [`Payload::Frame`] while the outputs of the last input are drained;
    /// empty for payloads that are with the caller and for keys no longer held.
    pub fn payload(&self, payload: Payload) -> &[u8] {
        self.frames.bytes(payload).unwrap_or_default()
    }

    /// The same in the pieces that it came in.
    #[inline]
    pub fn payload_pieces(&self, payload: Payload) -> impl Iterator<Item = &[u8]> {
        self.frames.pieces(payload)
    }

    /// Adds to `into` the local clients that would get the message of `request` now.
    pub fn recipients(&self, client: ClientId, request: &Request, into: &mut Vec<ClientId>) {
        match request {
            Request::CpgMcast { .. } | Request::CpgPartialMcast { .. } => {
                if let Ok((group, _)) = self.cpg.sender(client) {
                    into.extend_from_slice(self.cpg.listeners(group));
                }
            }
            Request::EvsMcastJoined { .. } => {
                if let Ok(groups) = self.evs.groups(client) {
                    self.evs.receivers(groups, into);
                }
            }
            Request::EvsMcastGroups { groups, .. } => self.evs.receivers(groups, into),
            _ => {}
        }
    }

    /// The process in whose name a cpg client sends now.
    pub fn sending_process(&self, client: ClientId) -> Option<u32> {
        self.cpg.sender(client).ok().map(|(_, pid)| pid)
    }

    /// The first known address of each node.
    pub fn addresses(&self) -> Vec<(NodeId, std::net::IpAddr)> {
        crate::links::addresses(&self.links)
    }

    /// Whether a cpg client is in a group, or on its way in or out.
    pub fn is_in_group(&self, client: ClientId) -> bool {
        self.cpg.is_in_group(client)
    }

    /// Whether messages of clients can be taken now: not while a change of membership is worked
    /// off or too much waits for the token. Whoever sends all the same is not refused; what
    /// waits only grows.
    #[inline]
    pub fn has_room(&self) -> bool {
        self.ring.has_room()
    }

    /// Whether all have heard what services said on [`Input::Leave`].
    pub fn has_taken_leave(&self) -> bool {
        self.control.iter().all(ControlService::has_taken_leave)
    }

    /// Whether there is such a service: votequorum only if it is the quorum provider.
    pub fn offers(&self, service: Service) -> bool {
        registry::offers(service, &self.config)
    }

    /// Whether the new settings are in use; not those that belong to the life of the node.
    fn reconfigure(&mut self, config: NodeConfig) -> bool {
        if config.node != self.config.node {
            let text = "The node id cannot be changed at run time; the new configuration is ignored".to_owned();
            self.outputs.push_back(Output::Log(Box::new(LogEvent {
                level: LogLevel::Error,
                subsystem: "TOTEM",
                text,
            })));
            return false;
        }
        self.ring.reconfigure(&config, self.now);
        let NodeConfig { last_ring_seq, seed, .. } = self.config;
        let tracked_votes = self.config.quorum.tracked_votes;
        self.config = NodeConfig { last_ring_seq, seed, ..config };
        self.config.quorum.tracked_votes = tracked_votes;
        self.each_service(|service, context| service.on_reconfigure(context));
        true
    }

    #[inline]
    fn on_request(&mut self, client: ClientId, request: Request) {
        match request {
            Request::CpgMcast { guarantee, payload } => match self.cpg.sender(client) {
                Ok((group, pid)) => self.send(Message::CpgMcast { group, pid, payload }, is_safe(guarantee)),
                Err(_) => self.counters.not_sent += 1,
            },
            Request::EvsMcastJoined { guarantee, payload } => match self.evs.groups(client) {
                Ok(groups) if evs_fits(groups.len(), payload.len() as usize) => {
                    let groups = Arc::clone(groups);
                    self.send(Message::EvsMcast { groups, payload }, is_safe(guarantee));
                }
                _ => self.counters.not_sent += 1,
            },
            Request::EvsMcastGroups { guarantee, groups, payload } => {
                if self.evs.groups(client).is_ok() {
                    self.send(Message::EvsMcast { groups: Arc::from(groups), payload }, is_safe(guarantee));
                } else {
                    self.counters.not_sent += 1;
                }
            }
            Request::Control(request) => self.on_control(client, *request),
            other => self.on_synchronous(client, other),
        }
    }

    /// A cpg or evs request that gets a reply. The reply precedes the message that the request sends.
    fn on_synchronous(&mut self, client: ClientId, request: Request) {
        if !cpg::requests::sends(&request) {
            let answer = match request.service() {
                Service::Evs => self.evs.answer(client, request, &self.links),
                _ => cpg::requests::answer(&mut self.cpg, client, request),
            };
            return self.reply(client, answer);
        }
        let message = match request {
            _ if !self.ring.is_started() => Err(Status::TryAgain),
            Request::CpgPartialMcast { payload, .. } if !self.can_take(payload) => Err(Status::InvalidParam),
            _ => cpg::requests::message(&mut self.cpg, client, request),
        };
        self.reply(client, message.as_ref().map(|_| ReplyBody::None).map_err(|status| *status));
        if let Ok((message, safe)) = message {
            self.send(message, safe);
        }
    }

    fn reply(&mut self, client: ClientId, answer: Result<ReplyBody, Status>) {
        self.outputs.push_back(Output::Reply { client, reply: Box::new(Reply::from(answer)) });
    }

    /// Gives a message to the ring, in frames if anyone else may need it.
    #[inline(always)]
    fn send(&mut self, message: Message, safe: bool) {
        self.traffic.sent(traffic::route_of(&message));
        if !self.ring.builds_frames() {
            let len = message.wire_len();
            // Only clients' messages: a service that sends must not be re-entered.
            if message.payload().is_some() && self.ring.number_next(len) {
                self.traffic.received(traffic::route_of(&message));
                self.deliver(self.config.node, message);
            } else {
                self.ring.mcast_local(message, len, safe);
            }
        } else {
            self.send_framed(&message, safe);
        }
    }

    /// The next event of the ring; what is left of a change may bring about more of them.
    #[inline]
    fn next_event(&mut self) -> Option<Event<Message>> {
        loop {
            let event = self.ring.poll_event();
            if event.is_some() {
                return event;
            }
            let stepped = !self.steps.is_empty() && self.take_steps();
            if !(stepped || (self.control.demand().has_output && self.send_paced())) {
                return None;
            }
        }
    }

    /// Hands everything that the ring delivers to the services.
    #[inline]
    fn drain_ring(&mut self) {
        while let Some(event) = self.next_event() {
            match event {
                Event::Local { origin, message } => {
                    self.traffic.received(traffic::route_of(&message));
                    self.deliver(origin, message);
                }
                Event::Delivery(delivery) => {
                    if self.deliver_framed(&delivery).is_err() {
                        self.counters.bad_messages += 1;
                    }
                }
                Event::Config(change) => self.on_config(&change),
            }
        }
    }

    #[inline(always)]
    fn deliver(&mut self, origin: NodeId, message: Message) {
        let outputs = &mut self.outputs;
        match message {
            Message::CpgMcast { group, pid, payload } => self.cpg.on_mcast(origin, group, pid, payload, outputs),
            Message::CpgPartial { group, pid, part, total, payload } => {
                let piece = cpg::Piece { part, total, payload };
                self.cpg.on_partial(origin, group, pid, piece, outputs);
            }
            Message::CpgJoin(membership) => self.cpg.on_join(origin, &membership, outputs),
            Message::CpgLeave(membership) => self.cpg.on_leave(origin, &membership, outputs),
            Message::EvsMcast { groups, payload } => self.evs.on_mcast(origin, &groups, payload, outputs),
            Message::Control(message) => self.deliver_own(&message),
        }
    }
}

#[cfg(test)]
mod tests;
