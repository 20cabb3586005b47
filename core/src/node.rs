//! The node: the ring and all services as one deterministic state machine, driven by a *caller* (the daemon or the
//! simulator).
//!
//! Two calls change it: [`Node::handle`] takes an event, and [`Node::submit`] the requests of a client. After each, the
//! caller drains [`Node::poll_output`]. One call delivers only as many messages as its `DeliveryBudget` allows, and the
//! following ticks deliver the rest. A ring of one that builds no frames never postpones a delivery: it delivers a
//! submitted message before the call returns.
//!
//! `Node` only routes between its parts: `Flow` admits requests, `Multicast` carries cpg and evs messages, `Control`
//! runs the other services, and `ServiceSync` synchronizes them after a membership change. This file follows a message:
//! first the inputs, then the requests on their way to the ring, and then the ring's events on their way to the
//! services. `quorum` connects votequorum with membership,
//! `queries` has the calls that change nothing, and `simulated` those that only the simulator makes.

mod budget;
mod control;
mod explain;
mod meter;
mod monitor;
mod multicast;
mod negotiation;
mod notes;
mod queries;
mod quorum;
mod service_sync;
mod shared;
#[cfg(any(feature = "mutation", feature = "simulated"))]
mod simulated;
mod statistics;
mod traffic;
mod unsent;

use std::collections::BTreeMap;
use std::mem::ManuallyDrop;
use std::sync::Arc;

use evensong_proto::control::ControlRequest;
use evensong_proto::cursor::{DecodeError, Order};
use evensong_proto::ids::{ClientId, NodeId};
use evensong_proto::{Payload, Request, Service, TotemConfchg};

use self::control::Control;
use self::explain::VotesLog;
use self::monitor::{Monitor, MonitorState};
use self::multicast::Multicast;
use self::service_sync::{Progress, ServiceSync};
pub use self::shared::Counters;
use self::shared::Shared;
use self::statistics::Statistics;
pub use self::unsent::Sender;
use crate::config::NodeConfig;
use crate::debug::Topics;
use crate::flow::wire::FlowMessage;
use crate::flow::{self, Flow};
use crate::health::Report;
use crate::input::{Input, Reload};
use crate::observation::Observation;
use crate::output::{Output, SessionStep};
use crate::ring::{Delivery, Event, SyncWait};
use crate::run::Run;
use crate::service::context::ControlService;
use crate::service::votequorum::Votequorum;
use crate::service::{capability, cpg, evs, registry, Message};
use crate::stats;
use crate::submit::{Admission, Burst, Decision, Source, Submission, Wait};
use crate::time::{Instant, Span};
use crate::wire::note::is_note;
use crate::wire::service::Incoming;
use crate::wire::sync::SyncMessage;

/// One node of a cluster.
#[derive(Debug)]
pub struct Node {
    shared: Shared,
    flow: Flow,
    multicast: Multicast,
    control: Control,
    sync: ServiceSync,
    statistics: Statistics,
    health: MonitorState,
    /// Whether votequorum has been told to suspend quorum.
    is_suspended: bool,
}

impl Node {
    /// A node that waits for [`Input::Start`].
    pub fn new(mut config: NodeConfig) -> Node {
        crate::ring::number::continue_from_quorum_memory(&mut config);
        Node {
            flow: Flow::new(&config),
            multicast: Multicast::new(config.node),
            control: Control::new(&config),
            sync: ServiceSync::default(),
            statistics: Statistics::default(),
            health: MonitorState::default(),
            is_suspended: false,
            shared: Shared::new(config),
        }
    }

    /// Takes one input. The caller drains the outputs afterwards.
    pub fn handle(&mut self, input: Input, now: Instant) {
        self.begin_call(now);
        let Node { shared, flow, multicast, control, .. } = self;
        match input {
            // These four inputs deliver nothing. They return early, because `drain_ring` would start the services'
            // bulk traffic, which may be waiting for a tick (see `Control::send_bulk`).
            Input::ReaderLevel { client, level } => {
                flow.on_level(client, level, &mut multicast.environment(shared));
                return;
            }
            Input::EndOfPass { active } => {
                flow.end_pass(active, &multicast.environment(shared));
                return;
            }
            Input::CheckHealth => {
                let report = Box::new(self.report());
                self.shared.outputs.push_back(Output::Health(report));
                return;
            }
            Input::Debug(topics) => {
                self.set_debug(topics);
                return;
            }

            // The ring.
            Input::Start => self.start(),
            Input::Stop => shared.ring.stop(&mut shared.outputs),
            Input::Tick => self.tick(),
            Input::Packet { bytes } => self.on_packets(&bytes.into()),
            Input::Packets { run } => self.on_packets(&run),
            Input::SocketBuffers { receive, send } => shared.ring.set_socket_buffers(receive, send),
            Input::DatagramPayload(bytes) => shared.ring.set_datagram_payload(bytes),
            Input::Salt(salt) => shared.negotiation.offer_salt(*salt),

            // Clients.
            Input::Connect { client, service, pid } => self.connect(client, service, pid),
            Input::Privileged { client } => control.call(shared, |registry, _| registry.cmap_mut().privilege(client)),
            Input::Disconnect { client } => self.disconnect(client),

            // The configuration.
            Input::Reconfigure(config) => {
                // `reconfigure` logs a rejection, and no caller waits for the result.
                control.reconfigure(*config, shared);
                self.update_quorum_rule_unless_syncing();
            }
            Input::Reloaded(reload) => self.on_reloaded(reload),
            Input::Map(edits) => {
                // No caller waits for the result, and the health report names a rejected key.
                _ = control.call(shared, |_, context| context.maps.edit(&edits));
            }

            // News for the services.
            Input::Links(links) => control.set_links(links, shared),
            Input::Crypto(phase) => control.call_each(shared, |service, context| service.on_crypto(phase, context)),
            Input::Summary(summary) => control.publish(summary, shared),
            Input::Dumped { ticket, path } => {
                control.call(shared, |registry, context| registry.cmap_mut().dumped(ticket, path, context));
            }
            Input::LogsReopened { ticket, status } => {
                control.call_each(shared, |service, context| service.logs_reopened(ticket, status, context));
            }
            Input::Drain => self.flow.drain(),
            Input::Leave => control.call_each(shared, |service, context| service.leave(context)),
        }
        self.drain_ring();
        self.follow_suspension();
    }

    /// Executes a client's oldest requests as far as flow control admits them. The caller must drain the outputs
    /// afterwards, while it still has the payloads.
    #[inline(always)]
    pub fn submit(&mut self, client: ClientId, submission: Submission<'_, impl Source>, now: Instant) -> Admission {
        self.begin_call(now);
        match submission {
            Submission::Request(request, source) => self.submit_request(client, request, source),
            Submission::Burst(burst, source) => {
                if self.shared.ring.builds_frames() {
                    self.queue_burst(client, burst, source)
                } else {
                    self.deliver_burst(client, burst, source)
                }
            }
        }
    }

    /// The next output, in order.
    #[inline(always)]
    pub fn poll_output(&mut self) -> Option<Output> {
        if matches!(self.shared.outputs.front()?, Output::Send { .. }) {
            self.count_next_send();
        }
        self.shared.outputs.pop_front()
    }

    /// Counts outgoing frames in the statistics. It is not inlined, so that the path of a delivery stays short.
    #[inline(never)]
    fn count_next_send(&mut self) {
        if let Some(Output::Send { frames, .. }) = self.shared.outputs.front() {
            for frame in frames.frames() {
                self.statistics.meter.sent(frame, self.shared.now);
            }
        }
    }

    #[inline]
    fn begin_call(&mut self, now: Instant) {
        self.shared.now = now;
        // Outputs point into received frames, so those are kept until the caller has taken all outputs.
        if self.shared.outputs.is_empty() {
            self.multicast.frames.release();
        }
    }
}

/// Inputs.
impl Node {
    fn start(&mut self) {
        self.statistics.start(&mut self.control.maps, &self.shared);
        self.control.call_each(&mut self.shared, |service, context| service.start(context));
        self.update_quorum_rule();
        self.shared.ring.start(self.shared.now, &mut self.shared.outputs);
    }

    /// Switches topics of the debug log. The parts forget what they have reported, because they have not followed the
    /// changes of a topic that was off.
    fn set_debug(&mut self, topics: Topics) {
        if topics == self.shared.ring.debug() {
            return;
        }
        self.shared.ring.set_debug(topics);
        self.multicast.cpg.debug = topics;
        self.flow.reset_explained();
        self.control.votes_log = VotesLog::default();
    }

    fn connect(&mut self, client: ClientId, service: Service, pid: u32) {
        self.flow.connect(client, pid);
        match service {
            Service::Cpg => self.multicast.cpg.connect(client),
            Service::Evs => self.multicast.evs.connect(client, &mut self.shared.outputs),
            _ => self.control.call(&mut self.shared, |registry, context| registry.connect(client, service, context)),
        }
    }

    fn disconnect(&mut self, client: ClientId) {
        self.flow.remove(client, &mut self.multicast.environment(&mut self.shared));
        self.control.call_each(&mut self.shared, |service, context| service.disconnect(client, context));
        self.multicast.disconnect(client, &mut self.shared);
    }

    /// Applies a reloaded configuration. `reload` is `None` if the daemon has refused the file.
    fn on_reloaded(&mut self, reload: Option<Box<Reload>>) {
        let mut accepted = None;
        if let Some(reload) = &reload {
            let is_applied = self.control.reconfigure(reload.config.clone(), &mut self.shared);
            if is_applied {
                accepted = Some(&**reload);
            }
        }
        self.control.call_each(&mut self.shared, |service, context| service.reloaded(accepted, context));
        self.update_quorum_rule_unless_syncing();
    }

    fn on_packets(&mut self, run: &Run) {
        self.monitor().log_faults();
        // The token may be among these frames. Queue any pending backpressure message first, so that it can leave
        // during that visit.
        self.flow.announce(&mut self.multicast.environment(&mut self.shared));

        let (waiting, _) = self.shared.ring.waiting();
        for frame in run.frames() {
            self.statistics.meter.received(frame, waiting, self.shared.now);
            if is_note(frame) {
                notes::receive(frame, &self.multicast.cpg, &mut self.shared);
            }
        }
        let Shared { ring, outputs, now, .. } = &mut self.shared;
        ring.set_backpressure(self.flow.is_blocked());
        ring.packets(run, *now, outputs);

        if ring.membership().is_singleton() {
            // A token that arrives now is a late one of an earlier ring.
            self.statistics.meter.forget_token();
        }
        if let Some(version) = ring.membership().newer_config() {
            self.control
                .call(&mut self.shared, |registry, context| registry.cmap_mut().refuse_version(version, context));
        }
    }

    /// Runs the expired timers of all parts. Flow control comes before the ring, so that its announcement can leave
    /// with a token that the ring's timer releases.
    fn tick(&mut self) {
        self.shared.budget.tick(self.shared.now);
        self.monitor().log_faults();
        self.flow.announce(&mut self.multicast.environment(&mut self.shared));
        self.tick_ring();
        self.sync.tick(&mut self.shared);
        self.tick_services();
        self.update_tracked_statistics();
    }

    fn tick_ring(&mut self) {
        // Membership attributes a stall to the members for which service synchronization waits.
        if self.shared.ring.is_synchronizing() {
            let wait = SyncWait { device: self.monitor().awaits_device, missing: self.sync.missing() };
            self.shared.ring.membership_mut().set_sync_wait(wait);
        }
        self.shared.ring.tick(self.shared.now, &mut self.shared.outputs);

        let ends_withholding = self.shared.ring.membership_mut().take_withholding_due();
        if ends_withholding {
            self.control
                .call(&mut self.shared, |registry, context| registry.instance::<Votequorum>().end_withholding(context));
        }
    }

    fn tick_services(&mut self) {
        let votequorum_deadline = self.control.registry.instance::<Votequorum>().deadline();
        let is_votequorum_due = votequorum_deadline.is_some_and(|due| due <= self.shared.now);
        self.control.tick(&mut self.shared);
        // The end of `last_man_standing_window` lowers the threshold without a message, even while the ring is stalled.
        if is_votequorum_due && !self.shared.ring.is_synchronizing() {
            self.update_quorum_rule();
            self.shared.ring.membership_mut().request_check(self.shared.now);
        }
    }

    /// Refreshes the statistics keys that clients track, and notifies those clients.
    fn update_tracked_statistics(&mut self) {
        for key in self.control.registry.cmap_mut().take_due() {
            self.statistics.update(&key, &mut self.control.maps, &self.shared);
            self.update_health_keys(&key);
            // Only the caller knows the other statistics, and it answers with `Input::Map`.
            if !stats::is_ring_stats_key(&key) {
                self.shared.outputs.push_back(Output::ReadStat { key });
            }
        }
        self.control.propagate_changes(&mut self.shared);
    }
}

/// From a client's request to the ring.
impl Node {
    #[inline]
    fn submit_request(&mut self, client: ClientId, request: Request, source: &mut impl Source) -> Admission {
        let decision = self.admit(client, &request, source);
        if decision != Decision::Accept {
            return Admission { executed: 0, decision };
        }
        let is_committed = self.commit(client, &request, source);
        if !is_committed {
            return Admission { executed: 0, decision };
        }
        match request {
            Request::Control(request) => self.execute_control(client, *request),
            Request::CpgNote(note) => notes::send(client, &note, &mut self.multicast.cpg, &mut self.shared),
            request => {
                let len = request.payload().map_or(0, Payload::len);
                let fill = &mut source.next_payload(len);
                self.multicast.execute(client, request, fill, &self.control.links, &mut self.shared);
            }
        }
        self.drain_ring();
        Admission { executed: 1, decision }
    }

    /// Puts a burst's messages into frames, as far as flow control admits them. Each is queued at once, because the
    /// next admission depends on the free space that it leaves in the send queue.
    #[inline]
    fn queue_burst(&mut self, client: ClientId, burst: Burst<'_>, source: &mut impl Source) -> Admission {
        let mut admission = Admission { executed: 0, decision: Decision::Accept };
        for &len in burst.lens {
            let is_admitted = self.admit_from_burst(client, &burst, len, &mut admission, source);
            if !is_admitted {
                break;
            }
            self.queue_from_burst(&burst, client, len, source);
        }
        admission
    }

    /// On a ring of one that builds no frames, delivers the admitted messages of a burst together, straight from the
    /// client's memory.
    #[inline]
    fn deliver_burst(&mut self, client: ClientId, burst: Burst<'_>, source: &mut impl Source) -> Admission {
        let mut admission = Admission { executed: 0, decision: Decision::Accept };
        for &len in burst.lens {
            let is_admitted = self.admit_from_burst(client, &burst, len, &mut admission, source);
            if !is_admitted {
                break;
            }
        }
        if admission.executed == 0 {
            return admission;
        }
        let admitted = Burst { lens: &burst.lens[..admission.executed], ..burst };
        let is_delivered = self.multicast.deliver_burst(client, admitted, &mut self.shared);
        if !is_delivered {
            // Earlier messages are still queued, or one of these would be dropped, so each takes the ordinary path.
            for &len in admitted.lens {
                self.queue_from_burst(&burst, client, len, source);
            }
        }
        admission
    }

    /// Asks flow control about a burst's next message, which has `len` bytes, and adds the answer to `admission`.
    /// Returns whether the message is to be executed.
    #[inline(always)]
    fn admit_from_burst(
        &mut self,
        client: ClientId,
        burst: &Burst<'_>,
        len: u32,
        admission: &mut Admission,
        source: &mut impl Source,
    ) -> bool {
        // This request owns no memory, so skip the cost of calling its destructor.
        let request = ManuallyDrop::new(burst.request(len));
        admission.decision = self.admit(client, &request, source);
        if admission.decision != Decision::Accept {
            return false;
        }
        // All messages of a burst have the same recipients, so the source commits only once.
        if admission.executed == 0 {
            let is_committed = self.commit(client, &request, source);
            if !is_committed {
                return false;
            }
        }
        admission.executed += 1;
        true
    }

    /// Asks flow control whether a request may be executed now.
    #[inline(always)]
    fn admit(&mut self, client: ClientId, request: &Request, source: &mut impl Source) -> Decision {
        if !source.obeys_flow_control() {
            return Decision::Accept;
        }
        if let Request::Control(request) = request {
            if self.control.registry.defers(request) {
                return Decision::Wait(Wait::Paced);
            }
        }
        let environment = &mut self.multicast.environment(&mut self.shared);
        self.flow.admit(client, request, || source.behind(), environment)
    }

    /// Tells the source which local clients will receive an admitted request's message, so that it can decide where the
    /// payload is copied. Returns false if the source withdraws the request.
    #[inline(always)]
    fn commit(&mut self, client: ClientId, request: &Request, source: &mut impl Source) -> bool {
        let recipients = self.multicast.recipients(client, request, &self.shared);
        source.commit(recipients)
    }

    /// Puts the next message of a burst, which has `len` bytes, into frames.
    #[inline]
    fn queue_from_burst(&mut self, burst: &Burst<'_>, client: ClientId, len: u32, source: &mut impl Source) {
        self.multicast.frame_part_of(burst, client, len, &mut source.next_payload(len), &mut self.shared);
        self.drain_ring();
    }

    fn execute_control(&mut self, client: ClientId, request: ControlRequest) {
        let is_batched = self.control.registry.batch(client, &request);
        if is_batched {
            return;
        }
        // Statistics are computed only when a client reads them.
        self.monitor().log_faults();
        if let ControlRequest::Cmap(request) = &request {
            if let Some(prefix) = statistics::keys_read_by(request) {
                self.update_health_keys(prefix);
            }
            let stats_map = self.control.registry.cmap().reads_stats(client);
            self.statistics.before_request(request, stats_map, &mut self.control.maps, &mut self.shared);
        }
        self.control.execute(client, request, &mut self.shared);
    }
}

/// From the ring's events to the services.
impl Node {
    /// Passes the ring's events to the services until none remain, including those that the services' reactions cause.
    /// It returns earlier if the `DeliveryBudget` is spent.
    fn drain_ring(&mut self) {
        loop {
            if self.shared.budget.is_spent(self.shared.outputs.len()) {
                let is_paused = self.shared.ring.pause_delivery(self.shared.now);
                if is_paused {
                    self.shared.budget.pause(self.shared.now);
                    // A lasting backlog of deliveries must not keep the services from sending.
                    self.send_bulk();
                    return;
                }
            }
            match self.shared.ring.poll_event() {
                Some(Event::Local { origin, message }) => self.deliver_local(origin, message),
                Some(Event::Delivery(delivery)) => self.deliver(&delivery),
                Some(Event::Config(change)) => self.on_config(&change),
                None => {
                    let may_have_events = self.continue_services();
                    if !may_have_events {
                        break;
                    }
                }
            }
        }
        let was_paused = self.shared.budget.finish();
        if was_paused {
            self.shared.ring.resume_delivery(self.shared.now);
        }
    }

    /// Lets the services do the work that waits until the ring has no events: synchronization first, and otherwise bulk
    /// traffic. Returns whether they did any.
    #[inline(always)]
    fn continue_services(&mut self) -> bool {
        if self.sync.has_steps() {
            let has_advanced = self.advance_sync();
            if has_advanced {
                return true;
            }
        }
        self.send_bulk()
    }

    /// Queues the services' bulk traffic, if they have any. Returns whether a message was queued.
    #[inline(always)]
    fn send_bulk(&mut self) -> bool {
        if !self.control.registry.demand().has_output {
            return false;
        }
        self.control.send_bulk(&mut self.shared)
    }

    /// Delivers a message that has never left this node.
    #[inline(always)]
    fn deliver_local(&mut self, origin: NodeId, message: Message) {
        self.shared.traffic.received(traffic::route_of(&message));
        match message {
            Message::Control(message) => {
                self.control.deliver_own(&message, &mut self.shared);
                if let Some(incoming) = message.as_incoming() {
                    self.follow_votes(&incoming);
                }
            }
            message => self.multicast.deliver(origin, message, &mut self.shared),
        }
    }

    /// Delivers a message that came in frames. Most are cpg multicasts, which take a shortcut around [`Node::route`].
    #[inline]
    fn deliver(&mut self, delivery: &Delivery) {
        let Delivery { origin, order, .. } = *delivery;
        let Some(found) = self.shared.ring.message_bytes(delivery) else { return };
        let payload = self.multicast.frames.hold(found);
        self.flow.on_message(|| self.shared.negotiation.supports(origin, capability::BACKPRESSURE));

        let other_message = self.multicast.deliver_cpg(origin, order, payload, &mut self.shared);
        if let Some(bytes) = other_message {
            let result = self.route(origin, order, &bytes, payload);
            if result.is_err() {
                self.shared.on_malformed(origin);
            }
        }
    }

    /// Passes a message to the part that owns it. `payload` refers to the same `bytes`, for use in outputs. Messages of
    /// unknown services and groups are ignored.
    fn route(&mut self, origin: NodeId, order: Order, bytes: &[u8], payload: Payload) -> Result<(), DecodeError> {
        if let Some(incoming) = crate::wire::service::decode(bytes, order)? {
            return self.route_to_service(origin, &incoming, payload);
        }
        if let Some(message) = SyncMessage::decode(bytes, order)? {
            self.sync.on_sync_message(origin, &message, &mut self.shared);
            self.advance_sync();
        }
        Ok(())
    }

    fn route_to_service(
        &mut self,
        origin: NodeId,
        incoming: &Incoming<'_>,
        payload: Payload,
    ) -> Result<(), DecodeError> {
        let Node { shared, multicast, .. } = self;
        let order = incoming.order;
        shared.traffic.received(registry::route(incoming.service, incoming.function));
        let is_part_of_sync = self.sync.on_service_message(origin, incoming, order, &mut multicast.cpg, shared)?;
        if is_part_of_sync {
            return Ok(());
        }
        match (incoming.service, incoming.function) {
            (cpg::wire::SERVICE, _) | (evs::wire::SERVICE, evs::wire::MCAST) => {
                if let Some(message) = multicast.decode(incoming, order, payload)? {
                    multicast.deliver(origin, message, shared);
                }
            }
            (flow::wire::SERVICE, flow::wire::FUNCTION) => {
                if let Some(message) = FlowMessage::decode(incoming.bytes, order)? {
                    self.flow.deliver(origin, &message, &mut multicast.environment(shared));
                }
            }
            _ => self.control.deliver(origin, incoming, shared)?,
        }
        self.follow_votes(incoming);
        Ok(())
    }

    /// Handles a configuration change. Each membership change brings two: the transitional configuration ends the old
    /// ring, and the regular one starts the new ring and its service synchronization.
    fn on_config(&mut self, change: &Arc<TotemConfchg>) {
        self.flow.on_config(change);
        self.flow.explain(&mut self.multicast.environment(&mut self.shared));
        self.multicast.cpg.on_config(change, &mut self.shared.outputs);
        self.multicast.evs.on_config(change, &mut self.shared.outputs);
        if change.transitional {
            self.sync.abort(&mut self.shared);
            self.control.call_each(&mut self.shared, |service, context| service.on_config(change, context));
        } else {
            self.announce_ring(change);
            self.control.call_each(&mut self.shared, |service, context| service.on_config(change, context));
            self.start_sync(change);
        }
    }

    /// Starts to negotiate the features of a new ring, and tells the caller about that ring.
    fn announce_ring(&mut self, change: &TotemConfchg) {
        self.shared.negotiation.start(change.ring, &change.members);
        if self.shared.config.data_path.is_knet() {
            self.shared.outputs.push_back(SessionStep::End.into());
        }
        let observation = Observation::Ring {
            ring: change.ring,
            members: change.members.clone(),
            joined: change.joined.clone(),
            interruption: self.monitor().since_progress(),
        };
        self.shared.outputs.push_back(observation.into());
    }

    fn start_sync(&mut self, change: &Arc<TotemConfchg>) {
        self.update_quorum_rule();
        self.follow_suspension();
        self.sync.start(change, &self.control.registry, &mut self.shared);
        self.advance_sync();
        if change.members.len() == 1 {
            self.statistics.meter.forget_token();
            self.control.resend_undelivered(&mut self.shared);
        }
    }

    /// Continues service synchronization. Returns whether it has taken a step.
    fn advance_sync(&mut self) -> bool {
        // A node that has stepped down on its old ring must report the same quorum as the other members of the new one.
        if self.sync.is_due_to_activate(Service::Votequorum as u32) && !self.shared.ring.is_installing() {
            self.shared.ring.membership_mut().on_vote_count();
            self.follow_suspension();
        }
        let progress = self.sync.advance(&mut self.multicast.cpg, &mut self.control, &mut self.flow, &mut self.shared);
        if progress == Progress::Completed {
            self.update_quorum_rule();
            self.monitor().log_faults();
        }
        progress != Progress::None
    }
}

/// The node's health, and its invariants.
impl Node {
    fn update_health_keys(&mut self, prefix: &str) {
        if stats::health::overlaps(prefix) {
            let report = self.report();
            statistics::set_keys(&mut self.control.maps, stats::health::keys(report));
        }
        if stats::membership::overlaps(prefix) {
            let timeout = self.failure_timeout();
            let standings = self.standings();
            stats::membership::show(&mut self.control.maps.stats, timeout, &standings);
        }
    }

    fn report(&mut self) -> Report {
        let mut refusals = self.control.refusals();
        refusals.extend(self.multicast.cpg.refusals().chain(self.shared.refusal()));
        self.monitor().report(refusals)
    }

    #[inline]
    fn monitor(&mut self) -> Monitor<'_> {
        Monitor {
            state: &mut self.health,
            config: &self.shared.config,
            ring: &self.shared.ring,
            sync: &self.sync,
            awaits_device: self.sync.current().is_some_and(|service| !self.control.registry.is_sync_complete(service)),
            flow: &self.flow,
            cpg: &self.multicast.cpg,
            outputs: &mut self.shared.outputs,
            now: self.shared.now,
        }
    }

    /// The number of clients' messages that have not left this node, by sender.
    pub fn unsent_messages(&mut self) -> BTreeMap<Sender, u64> {
        unsent::count(&mut self.shared.ring, self.control.registry.demand().events)
    }

    /// The time since the ring last made progress.
    pub fn since_progress(&mut self) -> Span {
        self.monitor().since_progress()
    }

    /// Asserts all invariants, for tests and the simulator.
    pub fn check(&self) {
        self.check_protocol();
        for service in self.control.registry.iter() {
            service.check();
        }
    }

    /// Asserts the invariants that hold even after an optional service has panicked.
    fn check_protocol(&self) {
        self.shared.ring.check();
        self.flow.check();
    }
}

#[cfg(test)]
mod tests;
