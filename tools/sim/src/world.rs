//! The simulator's state and event loop. It takes events from the queue, passes inputs to the nodes, executes their
//! outputs, and passes those to the checkers.
//!
//! Throughout the simulator, a host is identified by its index in [`World::hosts`], often named `at`. Where an event is
//! scheduled or taken from the queue, `at` can be its time instead.

mod transport;

use bytes::Bytes;
use evensong_core::config::TotemConfig;
use evensong_core::input::Input;
use evensong_core::output::Output;
use evensong_core::submit::{Admission, Decision, Wait};
use evensong_core::time::Instant;
use evensong_proto::ids::{ClientId, NodeId};
use evensong_proto::Status;
use evensong_proto::{Payload, Request};

use crate::check::flow::{self, Auditor, AUDIT_EVERY};
use crate::check::membership::Membership;
use crate::check::quorum::{OBSERVER, OPERATOR};
use crate::check::{Checker, Property, Wrong};
use crate::clients::Client;
use crate::contract::{Libknet, Qnetd, Witness};
use crate::failover::Replays;
use crate::faults::{Fault, Moment};
use crate::hard::Ambushes;
use crate::host::{Clock, Daemon, Host, NEVER};
use crate::knet::{Datagram, Endpoint, Injector, Knet, LinkEvent, Rollout};
use crate::network::Network;
use crate::options::Options;
use crate::queue::{Event, Queue};
use crate::quorum_device::Device;
use crate::reached::Reached;
use crate::recorder::Recording;
use crate::rng::Rng;
use crate::saf::Programs;
use crate::sentinel::Sentinel;
use crate::shaper::{Queued, Side};
use crate::submission::{Envelope, Payloads, Requests, Submitted};
use crate::trace::{hash, Trace};
use crate::workload::{Server, Workload};

/// The number of timer events at one instant after which a node counts as stuck in a loop.
const SPINNING: u32 = 10_000;

/// The complete state of a run.
#[derive(Debug)]
pub struct World {
    /// The parameters of the run.
    pub options: Options,
    /// The timeouts and other totem settings, which all nodes share.
    pub totem: TotemConfig,
    /// Nanoseconds since the beginning.
    pub now: u64,
    /// The scheduled events.
    pub queue: Queue,
    /// The machines.
    pub hosts: Vec<Host>,
    /// The network between them.
    pub network: Network,
    /// The state of the knet links between the hosts; `None` in a run without the knet transport.
    pub knet: Option<Box<Knet>>,
    /// The checkers of the invariants.
    pub checker: Checker,
    /// The checkers of fast membership.
    pub membership: Membership,
    /// Records what clients see, while a scenario of the membership contract is played.
    pub witness: Option<Witness>,
    /// The arbiter of a scenario with a quorum device.
    pub qnetd: Option<Qnetd>,
    /// Recorded status frames, which the simulator injects again later.
    pub replays: Replays,
    /// All clients, including those that have disconnected.
    pub clients: Vec<Client>,
    /// The simulated client programs that send and read at specified rates.
    pub workload: Workload,
    /// Programs that use the SA Forum services.
    pub saf: Programs,
    /// The hard states that the nodes have entered.
    pub reached: Reached,
    /// The hard states for which the profile `hard` waits.
    pub ambushes: Ambushes,
    /// The random stream for faults.
    pub faults_rng: Rng,
    /// The random stream for the clients' actions.
    pub clients_rng: Rng,
    /// Whether random faults are off: the fault phase is over, or the run has none.
    pub calm: bool,
    /// Whether the clients no longer send new messages and no longer exit.
    pub quiet: bool,
    /// By host: whether the configuration file's nodelist has it.
    pub listed: Vec<bool>,
    /// By host: the nodelist that its daemon last loaded.
    pub lists: Vec<Vec<bool>>,
    /// Counts network cuts, so that a scheduled repair is skipped if another cut has followed.
    pub cut_number: u32,
    /// The hash and log of the run.
    pub trace: Trace,
    /// Events so far.
    pub events: u64,
    /// The event count at which the simulation stops.
    pub events_end: u64,
    /// The number of daemon starts.
    pub lives: u64,
    /// The first violation of an invariant.
    pub wrong: Option<Box<Wrong>>,
    /// The host whose calls into its node are recorded, from the next start of its daemon on.
    pub recorded_host: Option<usize>,
    /// The recordings of daemons that have ended.
    pub recordings: Vec<Recording>,
    /// Deliveries that were part of an [`Output::BurstDeliver`].
    pub burst_deliveries: u64,
    /// The messages of the submission whose outputs are being drained.
    submitted: Submitted,
    /// The latest reply: the index of its client in `clients`, and its status.
    pub answer: Option<(u32, Status)>,
    /// A host whose node has asked to shut down. Its daemon stops once its outputs are drained.
    shut_down: Option<usize>,
    auditor: Auditor,
    /// The number of timer events since the time last advanced; see `SPINNING`.
    same_instant: u32,
    /// A node checks its internal invariants once in this many events.
    check_every: u64,
}

impl World {
    /// Creates the hosts, and schedules their starts and the first faults.
    pub fn new(options: Options, trace_lines: usize) -> World {
        let seed = options.seed;
        let rng = &mut Rng::new(seed, 2);
        let drift = options.drift as i64;
        let mut hosts: Vec<Host> = options
            .ids
            .iter()
            .enumerate()
            .map(|(at, id)| {
                let gains = rng.between(0, 2 * options.drift) as i64 - drift;
                let clock = Clock { offset: 1_000_000_000 + rng.below(1 << 50), gains };
                let slow = if at < options.slow_hosts { options.slow } else { 0 };
                Host::new(NodeId(*id), clock, slow)
            })
            .collect();
        for host in options.corosync_hosts() {
            hosts[host].plain = true;
        }
        if let Some(host) = options.incapable {
            hosts[host].incapable = true;
        }
        let mut network = Network::new(hosts.len(), options.link, Rng::new(seed, 3));
        network.acknowledgement_link = options.acknowledgement_link;
        for _ in 0..options.bad_links {
            let (a, b) = (rng.index(hosts.len()), rng.index(hosts.len()));
            network.link_mut(a, b).loss = options.bad_loss;
        }
        let totem = TotemConfig::derive(&options.totem, hosts.len());
        let mut world = World {
            totem,
            membership: Membership::new(&options, &totem),
            witness: None,
            qnetd: None,
            replays: Replays::new(&options),
            now: 0,
            queue: Queue::default(),
            network,
            knet: options.knet.as_ref().map(|knet| Box::new(Knet::new(knet, hosts.len(), seed))),
            checker: Checker::new(&options.ids, options.load.groups, options.honour_safe, options.wiped > 0),
            clients: Vec::new(),
            workload: Workload::new(&options),
            saf: Programs::default(),
            auditor: Auditor::new(&options),
            reached: Reached::default(),
            ambushes: Ambushes::default(),
            faults_rng: Rng::new(seed, 4),
            clients_rng: Rng::new(seed, 5),
            calm: options.fault_every == 0,
            quiet: false,
            listed: vec![true; hosts.len()],
            lists: vec![vec![true; hosts.len()]; hosts.len()],
            cut_number: 0,
            trace: Trace::new(trace_lines),
            events: 0,
            events_end: u64::MAX,
            lives: 0,
            wrong: None,
            recorded_host: None,
            recordings: Vec::new(),
            burst_deliveries: 0,
            submitted: Submitted::default(),
            answer: None,
            shut_down: None,
            same_instant: 0,
            check_every: hosts.len().max(16) as u64,
            hosts,
            options,
        };
        world.checker.frame_size = world.options.frame_size as usize;
        world.checker.number_from(world.options.start());
        world.checker.plain = world.options.plain_hosts > 0;
        if !world.options.programs.is_empty() {
            world.queue.push(AUDIT_EVERY, Event::Audit);
        }
        for reshape in &world.options.shapes {
            world.queue.push(reshape.at, Event::Reshape(Box::new(*reshape)));
        }
        for host in 0..world.hosts.len() {
            let at = rng.below(world.options.late_start + 1);
            world.queue.push(at, Event::Start { host, life: 0 });
        }
        if world.options.fault_every > 0 && !world.options.faults.is_empty() {
            let at = rng.around(world.options.fault_every);
            world.queue.push(at, Event::Fault(Fault::Random));
        }
        if let Some(knet) = world.options.knet.as_ref().filter(|knet| !knet.faults.is_empty()) {
            world.queue.push(rng.around(knet.fault_every), Event::Link(LinkEvent::Random));
        }
        Ambushes::start(&mut world);
        world
    }

    /// The time on a host's clock.
    pub(crate) fn local(&self, at: usize) -> Instant {
        Instant(self.hosts[at].clock.local(self.now))
    }

    /// Describes why the running nodes are not yet in one synchronized ring; `None` if they are. A node that has begun
    /// to form another ring does not count as a member.
    pub fn missing_ring(&self) -> Option<String> {
        self.checker.missing_ring().or_else(|| {
            let leaves = |host: &&Host| host.daemon.as_ref().is_some_and(|daemon| !daemon.node.is_ring_operational());
            self.hosts.iter().find(leaves).map(|host| format!("node {} is still forming a new ring", host.id.0))
        })
    }

    /// Adds a line to the trace.
    pub fn note(&mut self, text: &str) {
        self.trace.line(self.now, text);
    }

    /// Processes events until the time `until`, the first violation or the event limit.
    pub fn run_until(&mut self, until: u64) {
        while self.wrong.is_none() && self.events < self.events_end {
            let Some((at, event)) = self.queue.pop(until) else {
                self.now = self.now.max(until);
                return;
            };
            if at > self.now {
                self.same_instant = 0;
            }
            self.now = at;
            self.events += 1;
            self.on_event(event);
        }
    }

    fn on_event(&mut self, event: Event) {
        match event {
            Event::Packet { host, frame } if self.hosts[host].port.is_transparent() => self.on_packet(host, frame),
            Event::Packet { host, frame } => self.enqueue(host, Side::Port, Queued { frame, to: Vec::new() }),
            Event::Departure { host, side } => self.on_departure(host, side),
            Event::Reshape(reshape) => {
                for host in reshape.host.map_or(0..self.hosts.len(), |host| host..host + 1) {
                    self.hosts[host].shaper(reshape.side).shape = Some(reshape.shape);
                }
            }
            Event::Audit => {
                let mut auditor = std::mem::take(&mut self.auditor);
                self.wrong = auditor.audit(self).err();
                self.auditor = auditor;
                self.queue.push(self.now + AUDIT_EVERY, Event::Audit);
            }
            Event::Serve { host } => Server::run(self, host),
            Event::Tick { host, life } => {
                if self.hosts[host].life == life {
                    self.on_tick(host);
                    if self.hosts[host].busy_until <= self.now {
                        Server::run(self, host);
                    }
                }
            }
            Event::Run { host, life } => {
                if self.hosts[host].life == life {
                    self.on_run(host);
                    Server::run(self, host);
                }
            }
            Event::Device { host, life } if self.hosts[host].life == life => Device::run(self, host),
            Event::Sentinel { host, life } if self.hosts[host].life == life => Sentinel::watch(self, host),
            Event::Heartbeat { host, life } if self.hosts[host].life == life => Libknet::beat(self, host),
            Event::Emit { from, to, packet } => self.emit(from, to, packet),
            Event::Saf { program } => Programs::run(self, program),
            Event::Reread { host } => self.reread(host),
            Event::Client { client } => self.on_client(client),
            Event::Fault(fault) => self.on_fault(fault),
            Event::Hard(step) => step.take(self),
            Event::Link(event) => Injector::run(self, event),
            Event::Key { host, event } => Rollout::run(self, host, event),
            Event::Start { host, life } if self.hosts[host].life == life => self.start(host),
            Event::Device { .. } | Event::Sentinel { .. } | Event::Heartbeat { .. } | Event::Start { .. } => {}
        }
    }

    /// Sends a frame or a knet datagram through a host's uplink to one other host.
    fn emit(&mut self, at: usize, to: usize, frame: Bytes) {
        if self.hosts[to].is_off() {
            if let Some(stack) = self.hosts[at].stack() {
                stack.neighbours.hold(to, Queued { frame, to: vec![to] }, self.now);
                return;
            }
        }
        if self.hosts[at].uplink.is_transparent() {
            self.propagate(at, to, &frame);
        } else {
            self.enqueue(at, Side::Uplink, Queued { frame, to: vec![to] });
        }
    }

    fn enqueue(&mut self, host: usize, side: Side, queued: Queued) {
        if let Some(at) = self.hosts[host].shaper(side).push(queued, self.now) {
            self.queue.push(at, Event::Departure { host, side });
        }
    }

    fn on_departure(&mut self, host: usize, side: Side) {
        let (Queued { frame, to }, next) = self.hosts[host].shaper(side).pop(self.now);
        if let Some(at) = next {
            self.queue.push(at, Event::Departure { host, side });
        }
        match side {
            Side::Uplink => {
                for receiver in to {
                    self.propagate(host, receiver, &frame);
                }
            }
            Side::Port => self.on_packet(host, frame),
        }
    }

    /// Passes a frame or a knet datagram from its sender's uplink to the network.
    fn propagate(&mut self, from: usize, to: usize, bytes: &Bytes) {
        let Some(knet) = &mut self.knet else { return self.network.send(&mut self.queue, self.now, from, to, bytes) };
        let datagram = Datagram(bytes.clone());
        knet.injector.record(to, &datagram);
        if let Some(delay) = knet.fabric.carry(&datagram, to, self.now) {
            self.network.send_on(datagram.link(), &mut self.queue, self.now + delay, from, to, bytes);
        }
    }

    /// Handles a packet or batch that a daemon has read from its socket.
    fn receive(&mut self, at: usize, input: Input) {
        if let (Input::Packet { bytes }, Some(_)) = (&input, self.hosts[at].libknet()) {
            return Libknet::receive(self, at, bytes);
        }
        let now = self.local(at);
        match (input, &self.knet, self.hosts[at].endpoint()) {
            (Input::Packet { bytes }, Some(knet), Some(endpoint)) => {
                let datagram = Datagram(bytes);
                match endpoint.receive(&datagram, &knet.file, now) {
                    Ok(Some(frame)) => self.admit(at, Input::Packet { bytes: self.hosts[at].strip_extensions(frame) }),
                    Ok(None) => {}
                    Err(rejected) => self.note(&format!("{}: knet: {rejected}", self.hosts[at].id.0)),
                }
                self.poll_knet(at);
            }
            (input, ..) => self.admit(at, input),
        }
    }

    /// Sends the datagrams of a daemon's knet transport.
    fn flush_knet(&mut self, at: usize) {
        let now = self.local(at);
        while let (Some(knet), Some(endpoint)) = (&self.knet, self.hosts[at].endpoint()) {
            let Some((node, Datagram(frame))) = endpoint.poll(&knet.fabric, now) else { break };
            let to = self.host_of(node).expect("a peer must be a host");
            self.trace.step(frame.len() as u64, to as u64);
            self.emit(at, to, frame);
        }
        if let (Some(knet), Some(endpoint)) = (&mut self.knet, self.hosts[at].endpoint()) {
            let checked = endpoint.reservations.drain(..).try_for_each(|(key, used)| knet.nonces.record(key, used));
            self.wrong = self.wrong.take().or(checked.err());
        }
        self.plan_tick(at);
    }

    /// Like `flush_knet`, and also reports a new MTU or progress in a key rotation to the node.
    pub(crate) fn poll_knet(&mut self, at: usize) {
        if self.knet.is_none() {
            return;
        }
        let id = self.hosts[at].id.0;
        self.flush_knet(at);
        let Some(endpoint) = self.hosts[at].endpoint() else { return };
        while let Some(event) = endpoint.engine.poll_event() {
            if let (evensong_core::knet::Event::Unreachable(peer), Some(witness)) = (&event, &mut self.witness) {
                witness.on_unreachable(at, *peer);
            }
            if self.trace.is_enabled() {
                self.trace.line(self.now, &format!("{id}: knet: {event:?}"));
            }
        }
        while let Some(input) = self.hosts[at].endpoint().and_then(Endpoint::poll_input) {
            self.feed(at, input);
        }
    }

    fn on_packet(&mut self, at: usize, frame: Bytes) {
        let host = &mut self.hosts[at];
        if host.daemon.is_none() {
            return;
        }
        let frame = if self.knet.is_some() || host.libknet().is_some() { frame } else { host.strip_extensions(frame) };
        if host.busy_until <= self.now && host.inbox.is_empty() && host.slow == 0 {
            self.receive(at, Input::Packet { bytes: frame });
            return Server::run(self, at);
        }
        if host.inbox_bytes + frame.len() <= self.options.socket_buffer {
            host.inbox_bytes += frame.len();
            host.inbox.push_back(frame);
        } else {
            host.overruns += 1;
        }
        self.run_later(at);
    }

    /// Schedules the processing of a host's queued packets for when its daemon can run.
    fn run_later(&mut self, at: usize) {
        let host = &mut self.hosts[at];
        if !host.run_due {
            host.run_due = true;
            self.queue.push(host.next_poll(self.now), Event::Run { host: at, life: host.life });
        }
    }

    fn on_run(&mut self, at: usize) {
        self.hosts[at].run_due = false;
        if self.hosts[at].busy_until > self.now {
            return self.run_later(at);
        }
        self.flush_outbox(at);
        while self.hosts[at].busy_until <= self.now && self.wrong.is_none() {
            let host = &mut self.hosts[at];
            let Some(input) = host.read() else { return };
            if host.slow > 0 {
                host.busy_until = self.now + host.slow;
            }
            self.receive(at, input);
        }
        if !self.hosts[at].inbox.is_empty() {
            self.run_later(at);
        }
    }

    /// Sends the frames that a daemon queued while it was paused, if it has resumed.
    fn flush_outbox(&mut self, at: usize) {
        while self.hosts[at].busy_until <= self.now {
            let Some((to, frame)) = self.hosts[at].outbox.pop_front() else { break };
            self.transmit(at, to, &frame);
        }
        self.flush_stack(at);
    }

    /// Sends a frame to the node `to`; node id 0 stands for all other hosts.
    fn transmit(&mut self, at: usize, to: NodeId, frame: &Bytes) {
        let now = self.local(at);
        self.replays.record(self.host_of(to), frame);
        if let Some(witness) = &mut self.witness {
            witness.on_frame(self.now);
        }
        if let Some(stack) = self.hosts[at].stack() {
            stack.push(to, frame.clone().into());
            return;
        }
        if self.hosts[at].libknet().is_some() {
            return Libknet::send(self, at, to, frame);
        }
        if let Some(endpoint) = self.hosts[at].endpoint() {
            endpoint.send(to, frame, now);
            return self.flush_knet(at);
        }
        let mut shaped = Vec::new();
        for other in 0..self.hosts.len() {
            if self.is_receiver(at, to, other) {
                if self.hosts[at].uplink.is_transparent() {
                    self.network.send(&mut self.queue, self.now, at, other, frame);
                } else {
                    shaped.push(other);
                }
            }
        }
        for to in shaped.chunks(if self.options.multicast { usize::MAX } else { 1 }) {
            self.enqueue(at, Side::Uplink, Queued { frame: frame.clone(), to: to.to_vec() });
        }
    }

    /// Whether the host `other` gets a frame that the host `at` sends to the node `to` without knet. Each of the two
    /// hosts must be in the nodelist of the other.
    fn is_receiver(&self, at: usize, to: NodeId, other: usize) -> bool {
        let are_listed = self.lists[at][other] && self.lists[other][at];
        let is_addressed = to.0 == 0 || to.0 == self.options.ids[other];
        other != at && are_listed && is_addressed
    }

    fn on_tick(&mut self, at: usize) {
        let host = &mut self.hosts[at];
        let gate_deadline = host.gate_deadline();
        let next_poll_at = host.next_poll(self.now);
        let Some(daemon) = &mut host.daemon else { return };
        if daemon.tick_at != self.now {
            return;
        }
        daemon.tick_at = NEVER;
        if host.busy_until > self.now {
            daemon.tick_at = next_poll_at;
            self.queue.push(next_poll_at, Event::Tick { host: at, life: host.life });
            return;
        }
        let now = Instant(host.clock.local(self.now));
        let is_due = |deadline: Option<Instant>| deadline.is_some_and(|deadline| now >= deadline);
        if !is_due(daemon.deadline()) && !is_due(gate_deadline) {
            return self.plan_tick(at);
        }
        self.same_instant += 1;
        if self.same_instant > SPINNING {
            let text = format!("node {} busy-loops on an expired timer", self.hosts[at].id.0);
            self.wrong = Some(Box::new(Wrong { property: Property::Liveness, text }));
            return;
        }
        if let Some(endpoint) = &mut daemon.knet {
            endpoint.tick(now);
        }
        if is_due(daemon.node.next_deadline()) {
            self.feed(at, Input::Tick);
        }
        self.poll_knet(at);
        self.release_token(at);
    }

    fn plan_tick(&mut self, at: usize) {
        let host = &mut self.hosts[at];
        let gate_deadline = host.gate_deadline();
        let Some(daemon) = &mut host.daemon else { return };
        let Some(deadline) = daemon.deadline().into_iter().chain(gate_deadline).min() else { return };
        let when = host.clock.instant(deadline.0).max(self.now);
        if when < daemon.tick_at {
            daemon.tick_at = when;
            self.queue.push(when, Event::Tick { host: at, life: host.life });
        }
    }

    /// Passes an input to a node and executes all its outputs.
    pub fn feed(&mut self, at: usize, input: Input) {
        self.flush_outbox(at);
        let host = &mut self.hosts[at];
        let Some(daemon) = &mut host.daemon else { return };
        let local = host.clock.local(self.now);
        if self.trace.is_enabled() {
            let text = format!("{}: {}", host.id.0, crate::describe::input(&input));
            self.trace.line(self.now, &text);
        }
        self.trace.step(self.now, at as u64);
        daemon.node.handle(input, Instant(local));
        self.drain(at);
    }

    /// Like [`World::feed`], for flow-control inputs, which are too frequent for the trace.
    pub(crate) fn report(&mut self, at: usize, input: Input) {
        let now = self.local(at);
        if let Some(daemon) = &mut self.hosts[at].daemon {
            daemon.node.handle(input, now);
            self.drain(at);
        }
    }

    /// Reports the end of a pass of the event loop over a host's `active` clients. Returns whether the node wants
    /// another.
    pub(crate) fn end_pass(&mut self, at: usize, active: usize) -> bool {
        self.report(at, Input::EndOfPass { active });
        self.hosts[at].daemon.as_ref().is_some_and(|daemon| daemon.node.wants_pass())
    }

    /// Submits a request without a message.
    pub(crate) fn request(&mut self, at: usize, client: ClientId, request: Request) {
        self.submit_alone(at, client, &Requests::One(request), None);
    }

    /// Submits for a client that is the only active one. If it must wait for its turn, this ends the pass and retries.
    pub(crate) fn submit_alone(
        &mut self,
        at: usize,
        client: ClientId,
        requests: &Requests,
        envelope: Option<Envelope>,
    ) {
        let flow_control = self.hosts[at].is_capable();
        let waits = Some(Admission { executed: 0, decision: Decision::Wait(Wait::Turn) });
        while self.submit(at, client, requests, envelope, flow_control) == waits && self.end_pass(at, 1) {}
    }

    /// Submits a client's requests and carries out the outputs; `None` if no daemon runs. `envelope` is `None` for a
    /// request without a message. `flow_control` says whether the client is subject to flow control.
    pub(crate) fn submit(
        &mut self,
        at: usize,
        client: ClientId,
        requests: &Requests,
        envelope: Option<Envelope>,
        flow_control: bool,
    ) -> Option<Admission> {
        self.flush_outbox(at);
        let (now, id) = (self.local(at), self.hosts[at].id.0);
        let node = &mut self.hosts[at].daemon.as_mut()?.node;
        let (checker, not_sent) = (&mut self.checker, node.counters().not_sent);
        let mut source = Payloads { checker, envelope, flow_control, bytes: Vec::new(), numbers: Vec::new() };
        let admission = node.submit(client, requests, &mut source, now);
        if admission.executed == 0 {
            return Some(admission);
        }
        if node.counters().not_sent != not_sent && envelope.is_some() {
            let text = format!("node {id} accepted a message and dropped it");
            self.wrong.get_or_insert(Box::new(Wrong { property: Property::SelfDelivery, text }));
        }
        if self.trace.is_enabled() {
            self.trace.line(self.now, &format!("{id}: {}", crate::describe::requests(client, requests)));
        }
        self.trace.step(self.now, at as u64);
        let Some(Envelope { sender, .. }) = envelope else {
            self.drain(at);
            return Some(admission);
        };
        let mut lens = requests.lens();
        lens.truncate(admission.executed);
        // `source` creates a payload only when the node reads it. The node reads none of a burst that it delivers as a
        // unit, so create those payloads here.
        for &len in &lens[source.numbers.len()..] {
            source.create(len);
        }
        let Payloads { bytes, numbers, .. } = source;
        for number in numbers {
            if self.trace.is_enabled() {
                let text =
                    format!("sends {} to channel {}", self.checker.name_of(number), self.clients[sender].channel);
                self.trace.line(self.now, &text);
            }
            if let Some(program) = self.clients[sender].program {
                self.workload.accept(program, number, self.now);
            }
        }
        self.submitted = Submitted { sender, bytes, lens };
        self.drain(at);
        self.submitted = Submitted::default();
        Some(admission)
    }

    /// Carries out a node's outputs and plans its next tick.
    fn drain(&mut self, at: usize) {
        // Checking the node's invariants after every call would cost more than the run itself under load.
        if self.events.is_multiple_of(self.check_every) {
            if let Some(daemon) = &self.hosts[at].daemon {
                daemon.node.check();
            }
        }
        self.follow_marks(at);
        if let Some(Daemon { node, knet: Some(endpoint), .. }) = self.hosts[at].daemon.as_deref_mut() {
            endpoint.engine.set_members(node.members());
        }
        let mut burst = Vec::new();
        while let Some(output) = self.hosts[at].daemon.as_mut().and_then(|daemon| daemon.node.poll_output()) {
            match output {
                // Split the batch, so that a fault can be injected between any two frames.
                Output::Send { to, frames } => {
                    for frame in frames.frames() {
                        let frames = Box::new(frames.bytes().slice_ref(frame).into());
                        self.carry_out(at, Output::Send { to, frames });
                    }
                }
                Output::BurstDeliver { to, node, pid, own } => {
                    assert_eq!(own, to == self.clients[self.submitted.sender].id, "`own` must mark the sender's copy");
                    burst.push((to, node, pid));
                }
                _ if !burst.is_empty() => panic!("BurstDeliver must be the last kind of output of a submission"),
                output => self.carry_out(at, output),
            }
            if self.wrong.is_some() {
                return;
            }
        }
        self.flush_stack(at);
        if !burst.is_empty() {
            self.deliver_burst(at, &burst);
        }
        if self.hosts[at].daemon.is_none() || (!burst.is_empty() && self.wrong.is_some()) {
            return;
        }
        let checked = self.checker.drained(at);
        if let Err(wrong) = checked.and_then(|()| self.membership.check(&self.checker, &self.hosts, at, self.now)) {
            self.wrong = Some(wrong);
        }
        self.plan_tick(at);
        self.wake_clients(at);
        if self.shut_down.take() == Some(at) {
            self.stop(at);
        }
    }

    /// Counts the hard states that a node has entered since the last call, and springs the ambushes for them.
    fn follow_marks(&mut self, at: usize) {
        let Some(daemon) = &mut self.hosts[at].daemon else { return };
        let marks = *daemon.node.marks();
        if marks == daemon.marks {
            return;
        }
        let entered = Reached::between(&daemon.marks, &marks);
        daemon.marks = marks;
        self.reached.add(entered);
        Ambushes::on_entry(self, at, entered);
    }

    /// Delivers the submitted burst one message at a time, because the checkers know only single deliveries.
    fn deliver_burst(&mut self, at: usize, recipients: &[(ClientId, NodeId, Option<u32>)]) {
        for payload in self.submitted.payloads() {
            for &(to, node, pid) in recipients {
                self.burst_deliveries += 1;
                let evs = Output::EvsDeliver { to, node, payload };
                self.carry_out(at, pid.map_or(evs, |pid| Output::CpgDeliver { to, node, pid, payload }));
                if self.wrong.is_some() {
                    return;
                }
            }
        }
    }

    fn wake_clients(&mut self, at: usize) {
        let Some(daemon) = &mut self.hosts[at].daemon else { return };
        if !daemon.waiting.is_empty() && daemon.node.has_room() {
            for client in daemon.waiting.drain(..) {
                self.queue.push(self.now, Event::Client { client });
            }
        }
    }

    fn carry_out(&mut self, at: usize, output: Output) {
        if let Some(program) = Programs::recipient(&output) {
            if let Err(wrong) = self.saf.deliver(program, output, &self.checker, self.options.quorum) {
                self.wrong = Some(wrong);
            }
            return;
        }
        let Some(mut trap) = self.hosts[at].trap else { return self.do_output(at, output) };
        let triggered = trap.is_triggered_by(&output);
        self.hosts[at].trap = Some(trap);
        if !triggered {
            return self.do_output(at, output);
        }
        self.hosts[at].trap = None;
        let before = matches!(trap.moment, Moment::BeforeStore);
        if !before {
            self.do_output(at, output);
            self.strike(at, trap);
        } else {
            self.strike(at, trap);
            self.do_output(at, output);
        }
    }

    fn on_reply(&mut self, at: usize, client: ClientId, reply: evensong_proto::Reply) {
        let client = self.hosts[at].daemon.as_ref().expect("the daemon must be running").clients[client.0 as usize - 1];
        self.answer = Some((client, Status::from_code(reply.error).expect("a cs_error_t value")));
        if let evensong_proto::ReplyBody::CpgMembership(members) = reply.body {
            self.clients[client as usize].membership = members.iter().map(|member| (member.node, member.pid)).collect();
        }
    }

    fn do_output(&mut self, at: usize, output: Output) {
        let World { hosts, checker, trace, .. } = self;
        let host = &mut hosts[at];
        let Some(daemon) = &host.daemon else { return };
        let submitted = &self.submitted.bytes;
        let bytes = |payload: Payload| match payload {
            Payload::Caller { key, len } => &submitted[key as usize..][..len as usize],
            Payload::Frame { .. } => daemon.node.payload(payload),
        };
        if trace.is_enabled() {
            if let Some(text) = crate::describe::output(&output, bytes) {
                trace.line(self.now, &format!("{}: -> {text}", host.id.0));
            }
        }
        let number = |client: ClientId| daemon.clients[client.0 as usize - 1];
        if let Some(witness) = &mut self.witness {
            witness.on_output(at, &output, self.now);
        }
        if let Output::CpgDeliver { to, payload, .. } | Output::EvsDeliver { to, payload, .. } = output {
            if let Some(program) = self.clients[number(to) as usize].program {
                self.workload.deliver(program, bytes(payload), self.now);
            }
        }
        let checked = match output {
            Output::Send { to, frames } => return self.send_frame(at, to, frames.bytes().clone()),
            Output::StoreRingSeq { seq } => {
                host.stored = seq;
                checker.on_commit(at, seq);
                // A slow write to the disk blocks the daemon.
                if self.options.store > 0 && !self.calm {
                    let until = self.now + self.faults_rng.below(self.options.store);
                    Sentinel::block(self, at, until);
                }
                Ok(())
            }
            Output::StorePromises(_) | Output::StoreQuorumMemory(_) | Output::StoreExpectedVotes { .. } => {
                return host.store(output, checker, self.now);
            }
            Output::ControlEvent { to: OBSERVER, event } => self.saf.on_verdict(at, &event, checker),
            Output::Reply { client: OBSERVER | OPERATOR, .. } => Ok(()),
            _ if Device::receives(&output) => return Device::on_output(self, at, &output),
            Output::Reply { client, reply } => return self.on_reply(at, client, *reply),
            Output::CpgDeliver { to, node, pid, payload }
            | Output::CpgPartialDeliver { to, node, pid, payload, .. } => {
                checker.on_cpg(at, number(to), (node, pid), bytes(payload))
            }
            Output::EvsDeliver { to, node, payload } => {
                if let Some(service) = &mut self.membership.service {
                    service.on_evs(checker, at, number(to), bytes(payload), self.now);
                }
                checker.on_evs(at, number(to), node, bytes(payload))
            }
            Output::CpgConfchg { to, change } => checker.on_change(at, number(to), &change),
            Output::CpgTotemConfchg { to, change } => checker.on_ring(at, number(to), &change),
            Output::EvsConfchg { to, change } => {
                let client = number(to);
                if client == checker.views[at].observer {
                    checker.on_config(at, &change)
                } else {
                    checker.on_evs_config(at, client, &change)
                }
            }
            Output::Disconnect { client, reason } => {
                let program = self.clients[number(client) as usize].program.map(|index| self.workload.evict(index));
                flow::check_disconnect(program, host, &self.options.readers, self.now, &reason)
            }
            Output::Sentinel(orders) => {
                host.daemon.as_mut().expect("the daemon must be running").sentinel.orders = *orders;
                Ok(())
            }
            Output::Reload => return Rollout::on_reload(self, at),
            Output::Crypto(phase) => {
                let now = Instant(host.clock.local(self.now));
                return host.endpoint().expect("only knet announces keys").confirm(phase, now);
            }
            Output::Session(step) => {
                let capable = host.is_capable();
                return host.endpoint().expect("only knet has session keys").step_session(*step, capable);
            }
            Output::BurstDeliver { .. } => unreachable!("`drain` splits it into messages"),
            Output::CpgNote { .. } => unreachable!("no simulated client asks for notes"),
            Output::Shutdown { .. } => {
                self.shut_down = Some(at);
                Ok(())
            }
            Output::ControlEvent { .. }
            | Output::Observed(_)
            | Output::Debug(_)
            | Output::Health(_)
            | Output::Follow(_)
            | Output::ReadStat { .. }
            | Output::ClearStats(_)
            | Output::ReopenLogs { .. }
            | Output::Dump { .. }
            | Output::LogState
            | Output::Measure(_)
            | Output::Recover(_)
            | Output::Log(_) => Ok(()),
        };
        if let Err(wrong) = checked {
            self.wrong = Some(wrong);
        }
    }

    /// Checks a frame, and transmits it once its host is no longer busy.
    fn send_frame(&mut self, at: usize, to: NodeId, frame: Bytes) {
        let host = &mut self.hosts[at];
        self.trace.step(hash(&frame), u64::from(to.0));
        let frame = host.strip_sent_extensions(frame, &self.options);
        let checked = self.checker.on_frame(at, to, &frame);
        if host.busy_until > self.now {
            host.outbox.push_back((to, frame));
            self.run_later(at);
        } else {
            self.transmit(at, to, &frame);
        }
        self.wrong = checked.err().or(self.wrong.take());
    }
}
