//! The node: the ring and all services as one deterministic state machine, driven by a *caller* (the daemon or the
//! simulator).
//!
//! Two calls change it: [`Node::handle`] takes an event, and [`Node::submit`] the requests of a client. After each, the
//! caller drains [`Node::poll_output`]. One call delivers only as many messages as its `DeliveryBudget` allows, and the
//! following ticks deliver the rest. A ring of one that builds no frames never postpones a delivery: it delivers a
//! submitted message before the call returns.
//!
//! `Node` only routes between its parts: `Flow` admits requests, `Multicast` carries cpg and evs messages, `Control`
//! runs the other services, and `ServiceSync` synchronizes them after a membership change.

mod budget;
mod control;
mod meter;
mod monitor;
mod multicast;
mod negotiation;
mod service_sync;
mod shared;
mod statistics;
mod traffic;
mod unsent;

use std::collections::BTreeMap;
use std::mem::ManuallyDrop;
use std::sync::Arc;

use evensong_proto::control::ControlRequest;
use evensong_proto::cursor::{DecodeError, Order};
use evensong_proto::ids::{ClientId, GroupName, NodeId};
use evensong_proto::votequorum::Info;
use evensong_proto::{cmap, Payload, Request, Service, Status, TotemConfchg};

use self::control::Control;
use self::monitor::{Monitor, MonitorState};
use self::multicast::Multicast;
use self::service_sync::{Progress, ServiceSync};
pub use self::shared::Counters;
use self::shared::Shared;
use self::statistics::Statistics;
pub use self::unsent::Sender;
use crate::config::NodeConfig;
use crate::flow::wire::FlowMessage;
use crate::flow::{self, Flow, ReaderState};
use crate::health::{Report, Standing};
use crate::input::Input;
use crate::map::Map;
use crate::observation::Observation;
use crate::output::{Output, SessionStep};
use crate::ring::{Delivery, Event, SyncWait};
use crate::run::Run;
use crate::service::context::ControlService;
#[cfg(any(feature = "mutation", feature = "simulated"))]
use crate::service::optional::Optional;
use crate::service::votequorum::{self, Votequorum};
use crate::service::{capability, cpg, evs, registry, Message};
use crate::stats::{self, RingCounters, Stats};
use crate::submit::{Admission, Burst, Decision, Source, Submission, Wait};
use crate::time::{Instant, Span};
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
    pub fn new(config: NodeConfig) -> Node {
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

    /// A new node in which the given protocol rule is switched off, for the simulator's self-test.
    #[cfg(feature = "mutation")]
    pub fn without_rule(mut self, rule: crate::ring::mutation::Mutation) -> Node {
        use crate::ring::mutation::Mutation;
        use crate::service::saf::{Rule, Saf};
        let rule = match rule {
            Mutation::SafTransfer => Rule::Transfer,
            Mutation::SafQuorum => Rule::Quorum,
            Mutation::SafRevocation => Rule::Revocation,
            Mutation::SafResendOrder => Rule::ResendOrder,
            Mutation::SafEventsOnce => Rule::EventsOnce,
            Mutation::SafMessagesOnce => Rule::MessagesOnce,
            _ => {
                self.shared.ring.switch_off(rule);
                return self;
            }
        };
        self.control.registry.instance_mut::<Optional<Saf>>().call(|saf| saf.switch_off(rule));
        self
    }

    /// A new node that numbers the frames and tokens of every ring from `start`, for the simulator.
    #[cfg(feature = "simulated")]
    pub fn numbering_from(mut self, start: crate::seq::Seq) -> Node {
        self.shared.ring.number_from(start);
        self
    }

    /// Makes a new node the simulator's model of a corosync node.
    #[cfg(feature = "simulated")]
    pub fn emulating_corosync(mut self) -> Node {
        self.shared.ring.emulate_corosync();
        self
    }

    /// A new node that retransmits a lost token only after `token_retransmit`, as corosync does, for the simulator.
    #[cfg(feature = "simulated")]
    pub fn retransmitting_slowly(mut self) -> Node {
        self.shared.ring.retransmit_slowly();
        self
    }

    /// A new node that pauses delivery for `interval` each time that it has queued this many `outputs`, for the
    /// simulator.
    #[cfg(feature = "simulated")]
    pub fn delivering_slowly(mut self, outputs: usize, interval: crate::time::Span) -> Node {
        self.shared.budget = budget::DeliveryBudget::new(outputs, interval);
        self
    }

    /// Takes one input. The caller drains the outputs afterwards.
    pub fn handle(&mut self, input: Input, now: Instant) {
        self.begin_call(now);
        let is_reload = matches!(input, Input::Reconfigure(_) | Input::Reloaded(_));
        let Node { shared, flow, multicast, control, .. } = self;
        match input {
            // The first three arms deliver nothing, so they need no `drain_ring`. They return early, because
            // `drain_ring` would start the services' bulk traffic, which may be waiting for a tick (see
            // `Control::send_bulk`).
            Input::ReaderLevel { client, level } => {
                return flow.on_level(client, level, &mut multicast.environment(shared));
            }
            Input::EndOfPass { active } => return flow.end_pass(active, &multicast.environment(shared)),
            Input::CheckHealth => {
                let report = Box::new(self.report());
                return self.shared.outputs.push_back(Output::Health(report));
            }
            Input::Start => {
                self.statistics.start(&mut control.maps, shared);
                control.call_each(shared, |service, context| service.start(context));
                self.update_quorum_rule();
                self.shared.ring.start(now, &mut self.shared.outputs);
            }
            Input::Tick => self.tick(),
            Input::Packet { bytes } => self.on_packets(&bytes.into()),
            Input::Packets { run } => self.on_packets(&run),
            // `reconfigure` logs a rejection, and no caller waits for the result.
            Input::Reconfigure(config) => _ = control.reconfigure(*config, shared),
            Input::Connect { client, service, pid } => {
                flow.connect(client, pid);
                match service {
                    Service::Cpg => multicast.cpg.connect(client),
                    Service::Evs => multicast.evs.connect(client, &mut shared.outputs),
                    _ => control.call(shared, |registry, context| registry.connect(client, service, context)),
                }
            }
            Input::Privileged { client } => control.call(shared, |registry, _| registry.cmap_mut().privilege(client)),
            Input::Disconnect { client } => {
                flow.remove(client, &mut multicast.environment(shared));
                control.call_each(shared, |service, context| service.disconnect(client, context));
                multicast.disconnect(client, shared);
            }
            // No caller waits for the result, and the health report names a rejected key.
            Input::Map(edits) => _ = control.call(shared, |_, context| context.maps.edit(&edits)),
            Input::Links(links) => control.set_links(links, shared),
            Input::SocketBuffers { receive, send } => shared.ring.set_socket_buffers(receive, send),
            Input::DatagramPayload(bytes) => shared.ring.set_datagram_payload(bytes),
            Input::Crypto(phase) => control.call_each(shared, |service, context| service.on_crypto(phase, context)),
            Input::Salt(salt) => shared.negotiation.offer_salt(*salt),
            Input::Summary(summary) => control.publish(summary, shared),
            Input::Reloaded(reload) => {
                let reload = reload.filter(|reload| control.reconfigure(reload.config.clone(), shared));
                control.call_each(shared, |service, context| service.reloaded(reload.as_deref(), context));
            }
            Input::Dumped { ticket, path } => {
                control.call(shared, |registry, context| registry.cmap_mut().dumped(ticket, path, context));
            }
            Input::LogsReopened { ticket, done } => {
                control.call_each(shared, |service, context| service.logs_reopened(ticket, done, context));
            }
            Input::Leave => control.call_each(shared, |service, context| service.leave(context)),
            Input::Stop => shared.ring.stop(&mut shared.outputs),
        }
        if is_reload && !self.shared.ring.is_synchronizing() {
            self.update_quorum_rule();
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
            Submission::Burst(burst, source) => self.submit_burst(client, burst, source),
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

    #[inline(never)]
    fn count_next_send(&mut self) {
        if let Some(Output::Send { frames, .. }) = self.shared.outputs.front() {
            frames.frames().for_each(|frame| self.statistics.meter.sent(frame, self.shared.now));
        }
    }

    #[inline]
    fn begin_call(&mut self, now: Instant) {
        self.shared.now = now;
        if self.shared.outputs.is_empty() {
            self.multicast.frames.release();
        }
    }

    #[inline]
    fn submit_request(&mut self, client: ClientId, request: Request, source: &mut impl Source) -> Admission {
        let decision = self.admit(client, &request, source);
        if decision != Decision::Accept || !source.commit(self.multicast.recipients(client, &request, &self.shared)) {
            return Admission { executed: 0, decision };
        }
        match request {
            Request::Control(request) => self.execute_control(client, *request),
            request => {
                let fill = &mut source.next_payload(request.payload().map_or(0, Payload::len));
                self.multicast.execute(client, request, fill, &self.control.links, &mut self.shared);
            }
        }
        self.drain_ring();
        Admission { executed: 1, decision }
    }

    #[inline]
    fn submit_burst(&mut self, client: ClientId, burst: Burst<'_>, source: &mut impl Source) -> Admission {
        let builds_frames = self.shared.ring.builds_frames();
        let mut admission = Admission { executed: 0, decision: Decision::Accept };
        for &len in burst.lens {
            // This request owns no memory, so skip the cost of calling its destructor.
            let request = ManuallyDrop::new(burst.request(len));
            admission.decision = self.admit(client, &request, source);
            if admission.decision != Decision::Accept
                || (admission.executed == 0
                    && !source.commit(self.multicast.recipients(client, &request, &self.shared)))
            {
                break;
            }
            admission.executed += 1;
            if builds_frames {
                // Queue each message now, because the next admission depends on the free space in the send queue.
                self.frame_part_of(&burst, client, len, source);
            }
        }
        if !builds_frames && admission.executed > 0 {
            let admitted = Burst { lens: &burst.lens[..admission.executed], ..burst };
            if !self.multicast.deliver_burst(client, admitted, &mut self.shared) {
                admitted.lens.iter().for_each(|len| self.frame_part_of(&burst, client, *len, source));
            }
        }
        admission
    }

    /// Puts the next message of a burst, which has `len` bytes, into frames.
    #[inline]
    fn frame_part_of(&mut self, burst: &Burst<'_>, client: ClientId, len: u32, source: &mut impl Source) {
        self.multicast.frame_part_of(burst, client, len, &mut source.next_payload(len), &mut self.shared);
        self.drain_ring();
    }

    #[inline(always)]
    fn admit(&mut self, client: ClientId, request: &Request, source: &mut impl Source) -> Decision {
        match request {
            _ if !source.obeys_flow_control() => Decision::Accept,
            Request::Control(request) if self.control.registry.defers(request) => Decision::Wait(Wait::Paced),
            _ => {
                self.flow.admit(client, request, || source.behind(), &mut self.multicast.environment(&mut self.shared))
            }
        }
    }

    fn execute_control(&mut self, client: ClientId, request: ControlRequest) {
        if self.control.registry.batch(client, &request) {
            return;
        }
        self.monitor().check();
        if let ControlRequest::Cmap(request) = &request {
            if let Some(prefix) = statistics::keys_read_by(request) {
                self.update_health_keys(prefix);
            }
            let stats_map = self.control.registry.cmap().reads_stats(client);
            self.statistics.before_request(request, stats_map, &mut self.control.maps, &mut self.shared);
        }
        self.control.execute(client, request, &mut self.shared);
    }

    fn tick(&mut self) {
        self.shared.budget.tick(self.shared.now);
        self.monitor().check();
        self.flow.announce(&mut self.multicast.environment(&mut self.shared));
        if self.shared.ring.is_synchronizing() {
            let wait = SyncWait { device: self.monitor().awaits_device, missing: self.sync.missing() };
            self.shared.ring.membership_mut().set_sync_wait(wait);
        }
        self.shared.ring.tick(self.shared.now, &mut self.shared.outputs);
        if self.shared.ring.membership_mut().take_withholding_due() {
            self.control
                .call(&mut self.shared, |registry, context| registry.instance::<Votequorum>().end_withholding(context));
        }
        self.sync.tick(&mut self.shared);
        // The end of `last_man_standing_window` lowers the threshold without a message, even while the ring is stalled.
        let votes_deadline = self.control.registry.instance::<Votequorum>().deadline();
        self.control.tick(&mut self.shared);
        if votes_deadline.is_some_and(|due| due <= self.shared.now) && !self.shared.ring.is_synchronizing() {
            self.update_quorum_rule();
            self.shared.ring.membership_mut().request_check(self.shared.now);
        }
        for key in self.control.registry.cmap_mut().take_due() {
            self.statistics.update(&key, &mut self.control.maps, &self.shared);
            self.update_health_keys(&key);
            if !stats::is_ring_stats_key(&key) {
                self.shared.outputs.push_back(Output::ReadStat { key });
            }
        }
        // `Control::call` propagates changes even if its closure does nothing. This notifies the clients that track the
        // keys updated above.
        self.control.call(&mut self.shared, |_, _| ());
    }

    fn update_health_keys(&mut self, prefix: &str) {
        if stats::health::overlaps(prefix) {
            let report = self.report();
            statistics::set_keys(&mut self.control.maps, stats::health::keys(report));
        }
        if stats::membership::overlaps(prefix) {
            let (timeout, standings) = (self.failure_timeout(), self.standings());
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

    fn on_packets(&mut self, run: &Run) {
        self.monitor().check();
        // The token may be among these frames. Queue any pending backpressure message first, so that it can leave
        // during that visit.
        self.flow.announce(&mut self.multicast.environment(&mut self.shared));
        let Shared { ring, outputs, now, .. } = &mut self.shared;
        let waiting = ring.waiting().0;
        run.frames().for_each(|frame| self.statistics.meter.received(frame, waiting, *now));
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

    /// Tells the membership protocol which sets of nodes can be quorate.
    fn update_quorum_rule(&mut self) {
        let rule = self.control.registry.instance::<Votequorum>().quorum_rule(&self.shared.config);
        self.shared.ring.set_quorum_rule(rule);
    }

    /// Tells votequorum when the membership protocol starts or stops suspending this node's quorum.
    #[inline]
    fn follow_suspension(&mut self) {
        let ring = &self.shared.ring;
        // Stay suspended until the services have seen the new ring, or the old ring's quorum would briefly return.
        let suspends = ring.membership().suspends_quorum() || self.is_suspended && ring.is_installing();
        if std::mem::replace(&mut self.is_suspended, suspends) != suspends {
            self.control.call(&mut self.shared, |registry, context| {
                registry.instance_mut::<Votequorum>().suspend(suspends, context);
            });
            self.update_quorum_rule();
        }
    }

    /// Passes the ring's events to the services until none remain, including those that the services' reactions cause.
    fn drain_ring(&mut self) {
        loop {
            let Shared { ring, outputs, budget, now, .. } = &mut self.shared;
            if budget.is_spent(outputs.len()) && ring.pause_delivery(*now) {
                budget.pause(*now);
                // A lasting backlog of deliveries must not keep the services from sending.
                if self.control.registry.demand().has_output {
                    self.control.send_bulk(&mut self.shared);
                }
                return;
            }
            match ring.poll_event() {
                Some(Event::Local { origin, message }) => {
                    self.shared.traffic.received(traffic::route_of(&message));
                    match message {
                        Message::Control(message) => {
                            self.control.deliver_own(&message, &mut self.shared);
                            message.as_incoming().inspect(|incoming| self.follow_votes(incoming));
                        }
                        message => self.multicast.deliver(origin, message, &mut self.shared),
                    }
                }
                Some(Event::Delivery(delivery)) => self.deliver(&delivery),
                Some(Event::Config(change)) => self.on_config(&change),
                None if self.sync.has_steps() && self.advance_sync() => {}
                None if self.control.registry.demand().has_output && self.control.send_bulk(&mut self.shared) => {}
                None => break,
            }
        }
        if self.shared.budget.finish() {
            self.shared.ring.resume_delivery(self.shared.now);
        }
    }

    /// Delivers a message that came in frames.
    #[inline]
    fn deliver(&mut self, delivery: &Delivery) {
        let Delivery { origin, order, .. } = *delivery;
        let Some(found) = self.shared.ring.found(delivery) else { return };
        let held = self.multicast.frames.hold(found);
        self.flow.on_message(|| self.shared.negotiation.supports(origin, capability::BACKPRESSURE));
        if let Some(bytes) = self.multicast.deliver_cpg(origin, order, held, &mut self.shared) {
            if self.route(origin, order, &bytes, held).is_err() {
                self.shared.on_malformed(origin);
            }
        }
    }

    /// Passes a message to the part that owns it. Messages of unknown services and groups are ignored.
    fn route(&mut self, origin: NodeId, order: Order, bytes: &[u8], held: Payload) -> Result<(), DecodeError> {
        let Node { shared, multicast, .. } = self;
        let Some(incoming) = crate::wire::service::decode(bytes, order)? else {
            if let Some(message) = SyncMessage::decode(bytes, order)? {
                self.sync.on_sync_message(origin, &message, shared);
                self.advance_sync();
            }
            return Ok(());
        };
        shared.traffic.received(registry::route(incoming.service, incoming.function));
        if self.sync.on_service_message(origin, &incoming, order, &mut multicast.cpg, shared)? {
            return Ok(());
        }
        match (incoming.service, incoming.function) {
            (cpg::wire::SERVICE, _) | (evs::wire::SERVICE, evs::wire::MCAST) => {
                if let Some(message) = multicast.decode(&incoming, order, held)? {
                    multicast.deliver(origin, message, shared);
                }
            }
            (flow::wire::SERVICE, flow::wire::FUNCTION) => {
                if let Some(message) = FlowMessage::decode(incoming.bytes, order)? {
                    self.flow.deliver(origin, &message, &mut multicast.environment(shared));
                }
            }
            _ => self.control.deliver(origin, &incoming, shared)?,
        }
        self.follow_votes(&incoming);
        Ok(())
    }

    /// Tells the membership protocol what a delivered message of votequorum has changed.
    fn follow_votes(&mut self, incoming: &Incoming<'_>) {
        use votequorum::wire::{Message, SERVICE};
        if incoming.service != SERVICE {
            return;
        }
        // Votequorum has decoded this message before, and a malformed one was reported then.
        if let Ok(Some(Message::EndWithholding { ring, .. })) =
            Message::decode(incoming.function, incoming.bytes, incoming.order)
        {
            self.shared.ring.membership_mut().end_withholding(ring);
            self.follow_suspension();
        }
        if !self.shared.ring.is_synchronizing() {
            self.update_quorum_rule();
        }
    }

    fn on_config(&mut self, change: &Arc<TotemConfchg>) {
        self.flow.on_config(change);
        self.multicast.cpg.on_config(change);
        self.multicast.evs.on_config(change, &mut self.shared.outputs);
        if change.transitional {
            self.sync.abort(&mut self.shared);
        } else {
            self.shared.negotiation.start(change.ring, &change.members);
            self.shared.outputs.extend(self.shared.config.data_path.is_knet().then(|| SessionStep::End.into()));
            let (ring, members, joined) = (change.ring, change.members.clone(), change.joined.clone());
            let interruption = self.monitor().since_progress();
            self.shared.outputs.push_back(Observation::Ring { ring, members, joined, interruption }.into());
        }
        self.control.call_each(&mut self.shared, |service, context| service.on_config(change, context));
        if !change.transitional {
            self.update_quorum_rule();
            self.follow_suspension();
            self.sync.start(change, &self.control.registry);
            self.advance_sync();
            if change.members.len() == 1 {
                self.statistics.meter.forget_token();
                self.control.resend_undelivered(&mut self.shared);
            }
        }
    }

    /// Continues service synchronization; true if a step was taken.
    fn advance_sync(&mut self) -> bool {
        // A node that has stepped down on its old ring must report the same quorum as the other members of the new one.
        if self.sync.is_due_to_activate(Service::Votequorum as u32) && !self.shared.ring.is_installing() {
            self.shared.ring.membership_mut().on_vote_count();
            self.follow_suspension();
        }
        let progress = self.sync.advance(&mut self.multicast.cpg, &mut self.control, &mut self.flow, &mut self.shared);
        if progress == Progress::Completed {
            self.update_quorum_rule();
            self.monitor().check();
        }
        progress != Progress::None
    }

    /// When [`Input::Tick`] is due.
    pub fn next_deadline(&self) -> Option<Instant> {
        let Shared { ring, budget, now, .. } = &self.shared;
        let deadlines =
            [ring.next_deadline(), self.control.deadline(*now), self.sync.deadline(), self.flow.deadline(*now)];
        deadlines.into_iter().chain([budget.deadline()]).flatten().min()
    }

    /// The bytes of a [`Payload::Frame`] in an output. They stay valid until all outputs have been drained and `handle`
    /// or `submit` is called again. The result is empty for any other payload.
    pub fn payload(&self, payload: Payload) -> &[u8] {
        self.multicast.frames.bytes(payload).unwrap_or_default()
    }

    /// Like `payload`, but without reassembly: returns one part for each frame.
    #[inline]
    pub fn payload_pieces(&self, payload: Payload) -> impl Iterator<Item = &[u8]> {
        self.multicast.frames.pieces(payload)
    }

    /// What the caller must do after a client's latest [`Input::ReaderLevel`].
    pub fn reader_state(&self, client: ClientId) -> ReaderState {
        self.flow.reader_state(client, self.shared.ring.is_token_throttled())
    }

    /// Whether the latest [`Input::EndOfPass`] has given waiting clients a new turn, so that they should be polled
    /// again.
    #[inline]
    pub fn wants_pass(&self) -> bool {
        self.flow.wants_pass()
    }

    /// Whether messages go into frames. If not, the node is alone and delivers them from the caller's memory.
    #[inline]
    pub fn builds_frames(&self) -> bool {
        self.shared.ring.builds_frames()
    }

    /// Whether the send queue accepts more messages. It does not during service synchronization.
    #[inline]
    pub fn has_room(&self) -> bool {
        self.shared.ring.has_room()
    }

    /// Whether a new message would leave at once, because this node holds the token or is alone.
    pub fn has_token(&self) -> bool {
        self.shared.ring.has_token()
    }

    /// Whether new messages will leave soon but not at once: the token is on its way, or waits here for more messages.
    pub fn awaits_token(&self) -> bool {
        self.shared.ring.awaits_token()
    }

    /// Whether the ring is in the operational state.
    pub fn is_ring_operational(&self) -> bool {
        self.shared.ring.is_operational()
    }

    /// Whether the messages that services sent on [`Input::Leave`] have been delivered.
    pub fn is_leave_delivered(&self) -> bool {
        self.control.registry.iter().all(ControlService::is_leave_delivered)
    }

    /// Whether all members have every message that this node has accepted from a client. The node's own traffic, which
    /// may be waiting for a broken ring, does not count.
    pub fn is_flushed(&self) -> bool {
        self.control.registry.demand().events == 0 && self.shared.ring.is_confirmed()
    }

    /// The number of clients' messages that have not left this node, by sender.
    pub fn unsent_messages(&mut self) -> BTreeMap<Sender, u64> {
        unsent::count(&mut self.shared.ring, self.control.registry.demand().events)
    }

    /// The time since the ring last made progress.
    pub fn since_progress(&mut self) -> Span {
        let mut monitor = self.monitor();
        monitor.check();
        monitor.since_progress()
    }

    /// This node's id.
    pub fn id(&self) -> NodeId {
        self.shared.config.node
    }

    /// The members of the ring.
    pub fn members(&self) -> &[NodeId] {
        self.shared.ring.members()
    }

    /// The first known address of each node.
    pub fn addresses(&self) -> Vec<(NodeId, std::net::IpAddr)> {
        crate::links::addresses(&self.control.links)
    }

    /// Returns true if a cpg client is a member of a group. A client that is joining or leaving counts as a member.
    pub fn is_in_group(&self, client: ClientId) -> bool {
        self.multicast.cpg.is_in_group(client)
    }

    /// Whether clients may connect to a service: votequorum only if it is the quorum provider.
    pub fn offers(&self, service: Service) -> bool {
        registry::offers(service, &self.shared.config)
    }

    /// The configuration map.
    pub fn map(&self) -> &Map {
        &self.control.maps.config
    }

    /// The statistics key or prefix that a request reads. Before it submits that request, the caller must send the
    /// current values of its own statistics with [`Input::Map`].
    #[inline]
    pub fn statistics_read_by<'a>(&self, client: ClientId, request: &'a Request) -> Option<&'a str> {
        let Request::Control(request) = request else { return None };
        match &**request {
            ControlRequest::Cmap(cmap::Request::TrackStats { prefix, .. }) => Some(prefix),
            ControlRequest::Cmap(request) if self.control.registry.cmap().reads_stats(client) => {
                statistics::keys_read_by(request)
            }
            _ => None,
        }
    }

    /// For a cpg join, the client through which the same process is already a member of that group.
    #[inline]
    pub fn earlier_join(&self, request: &Request) -> Option<ClientId> {
        let Request::CpgJoin { pid, group, .. } = request else { return None };
        self.multicast.cpg.client_in(group, *pid)
    }

    /// The result that a cpg client's leave would have now.
    pub fn check_leave(&self, client: ClientId, group: &GroupName) -> Result<(), Status> {
        self.multicast.cpg.check_leave(client, group)
    }

    /// Whether any client tracks the creation of statistics keys. If so, the caller must report each new key at once.
    pub fn tracks_stats(&self) -> bool {
        self.control.registry.cmap().tracks_stats()
    }

    /// The ring's statistics as of the latest call.
    pub fn stats(&self) -> Stats {
        self.statistics.current(&self.shared)
    }

    /// The ring's counters.
    pub fn ring_counters(&self) -> RingCounters {
        self.shared.ring.counters()
    }

    /// The failure timeout of the ring; `None` unless it uses fast membership.
    pub fn failure_timeout(&self) -> Option<Span> {
        self.shared.ring.membership().terms().map(|terms| terms.timeout)
    }

    /// The members that have recently stalled the ring, and the removed nodes that await readmission, as of the latest
    /// call.
    pub fn standings(&self) -> Vec<Standing> {
        self.shared.ring.membership().standings(self.shared.now)
    }

    /// The votes and the quorum device of a member. Returns `None` if the node is unknown, or if votequorum is not the
    /// quorum provider.
    pub fn votes_of(&self, node: NodeId) -> Option<Info> {
        self.control.registry.instance::<Votequorum>().info(node)
    }

    /// The active configuration.
    pub fn config(&self) -> &NodeConfig {
        &self.shared.config
    }

    /// The addresses and states of all links.
    pub fn links(&self) -> &[crate::links::Link] {
        &self.control.links
    }

    /// The counts of dropped messages and frames.
    pub fn counters(&self) -> Counters {
        let (bad_frames, unknown_node) = (self.ring_counters().bad_frames, self.multicast.cpg.unknown_node);
        Counters { bad_frames, unknown_node, ..self.shared.counters }
    }

    /// Whether this node knows of backpressure from any client, for the simulator.
    #[cfg(feature = "simulated")]
    pub fn has_holds(&self) -> bool {
        self.flow.has_holds()
    }

    /// How many copies of old frames the running recovery has sent so far, for the simulator.
    #[cfg(feature = "simulated")]
    pub fn copies_sent(&self) -> u32 {
        self.shared.ring.copies_sent()
    }

    /// The hash of the SA Forum replica's history and the hash of its contents, for the simulator.
    #[cfg(feature = "simulated")]
    pub fn saf_digest(&self) -> Option<(u64, u64)> {
        use crate::service::saf::Saf;
        self.control.registry.instance::<Optional<Saf>>().ask(Saf::digest)?
    }

    /// Asserts all invariants, for tests and the simulator.
    pub fn check(&self) {
        self.check_protocol();
        self.control.registry.iter().for_each(ControlService::check);
    }

    /// Asserts the invariants that hold even after an optional service has panicked.
    fn check_protocol(&self) {
        self.shared.ring.check();
        self.flow.check();
    }
}

#[cfg(test)]
mod tests;
