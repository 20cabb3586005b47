//! Routes the node's outputs: replies and events to the IPC server, everything else into [`Effects`].

use std::time::Instant;

use evensong_core::health::Report;
use evensong_core::input::Input;
use evensong_core::node::Node;
use evensong_core::output::{Output, SessionStep};
use evensong_core::stats::refresh_knet;
use evensong_core::time::Instant as CoreInstant;
use evensong_proto::Payload;
use evensong_shm::Body;

use super::iteration::IterationTimer;
use super::network::Network;
use crate::effects::{Effects, Stop};
use crate::health::{Guarded, Health};
use crate::ipc::{Burst, Event, Fault, Fragment, Router, Server, Submitted};
use crate::log::debug;
use crate::stats::{longest_iteration, HealthKeys, IpcKeys, ReplicaKeys};

/// The destination of all outputs.
#[derive(Debug)]
pub struct Outputs {
    /// Work that the event loop has yet to do.
    pub effects: Effects,
    /// The statistics keys of the connections.
    pub ipc_keys: IpcKeys,
    /// Measures `stats.loop.longest_iteration_us`.
    pub iterations: IterationTimer,
    /// The health diagnosis, which receives the node's observations.
    pub health: Guarded,
    /// The statistics keys of the diagnosis.
    pub health_keys: HealthKeys,
    /// The keys of the groups of replicas in the statistics map.
    replica_keys: ReplicaKeys,
    /// The node's health report, on its way to [`Health::review`].
    report: Option<Box<Report>>,
}

impl Outputs {
    /// Starts with no pending work.
    pub fn new(health: Guarded) -> Outputs {
        let (effects, ipc_keys, iterations, health_keys) = Default::default();
        Outputs {
            effects,
            ipc_keys,
            iterations,
            health,
            health_keys,
            replica_keys: ReplicaKeys::default(),
            report: None,
        }
    }

    /// Drains the node's outputs. Before a cpg message is copied to a client, `send` is called for the pending frames,
    /// because these may include the token, which the other nodes wait for.
    #[inline]
    pub fn route_sending(
        &mut self,
        node: &mut Node,
        server: &mut Server,
        Submitted { body, lens }: Submitted<'_>,
        mut send: impl FnMut(&mut Effects),
    ) {
        let effects = &mut self.effects;
        loop {
            let Some(output) = node.poll_output() else {
                if server.end_outputs(node) {
                    continue;
                }
                return;
            };
            let copies = matches!(output, Output::CpgDeliver { .. } | Output::CpgPartialDeliver { .. });
            if copies && !effects.outbox.is_empty() {
                send(effects);
            }
            match output {
                Output::CpgDeliver { to, node: from, pid, payload } => with_data(node, payload, body, |data| {
                    server.deliver_message(to, payload, &Event::CpgDeliver { node: from, pid, payload, data });
                }),
                Output::CpgPartialDeliver { to, node: from, pid, part, total, payload } => {
                    let fragment = Fragment { from: (from, pid), part, total, payload };
                    with_data(node, payload, body, |data| server.deliver_fragment(to, fragment, data));
                }
                Output::EvsDeliver { to, node: from, payload } => {
                    let data = match payload {
                        Payload::Caller { .. } => body,
                        Payload::Frame { .. } => Body::of_slice(node.payload(payload)),
                    };
                    server.deliver_message(to, payload, &Event::EvsDeliver { node: from, data });
                }
                Output::BurstDeliver { to, node, pid, own } => {
                    server.deliver_burst(to, &Burst { node, pid, lens, records: body }, own);
                }
                Output::CpgNote { to, note } => server.deliver(to, &Event::CpgNote(&note)),
                Output::CpgConfchg { to, change } => server.deliver_confchg(to, &change, node.is_in_group(to)),
                Output::CpgTotemConfchg { to, change } => server.deliver(to, &Event::CpgTotemConfchg(&change)),
                Output::EvsConfchg { to, change } => server.deliver_evs_confchg(to, &change, &node.addresses()),
                Output::ControlEvent { to, event } => server.deliver(to, &Event::Control(&event)),
                Output::Reply { client, reply } => server.reply(client, &reply),
                Output::Disconnect { client, reason } => server.clients.close(client, Fault::slow(reason)),
                Output::Observed(observation) => {
                    self.health.with(|health| health.observe(*observation, Instant::now()));
                    self.health_keys.on_observation();
                }
                Output::Health(report) => self.report = Some(report),
                Output::Log(event) => effects.log.push(*event),
                Output::Debug(event) => effects.log.extend(debug::line(&event)),
                Output::StoreRingSeq { seq } => effects.ring_seq = Some(seq),
                Output::StorePromises(promises) => effects.promises = Some(promises),
                Output::StoreExpectedVotes { votes } => effects.expected_votes = Some(votes),
                Output::StoreQuorumMemory(memory) => effects.quorum_memory = Some(memory),
                Output::Shutdown { reason, status, drains } => {
                    effects.shutdown = Some((reason, Stop { status, drains }))
                }
                Output::Reload => effects.reload = true,
                Output::Crypto(phase) => effects.crypto.push(phase),
                Output::Session(step) => {
                    effects.wants_salt |= *step == SessionStep::End;
                    effects.session.push(*step);
                }
                Output::Follow(follower) => effects.followers.push(follower),
                Output::ReadStat { key } => effects.stats_keys.push(key),
                Output::ClearStats(cleared) => {
                    effects.clear_schedmiss |= cleared.schedmiss;
                    if cleared.schedmiss {
                        self.iterations.clear();
                        self.health.with(Health::forget_pause);
                    }
                    effects.clear_knet |= cleared.knet;
                    if cleared.ipc {
                        server.clients.clear_stats();
                    }
                }
                Output::ReopenLogs { ticket } => effects.reopen.push(ticket),
                Output::Dump { ticket } => effects.dump.push(ticket),
                Output::LogState => effects.log_stats = true,
                Output::Measure(reading) => effects.readings.push(reading),
                Output::Recover(recovery) => effects.recoveries.push(recovery),
                Output::Sentinel(orders) => effects.sentinel = Some(orders),
                Output::Send { to, frames, .. } => effects.outbox.push(to, *frames),
            }
        }
    }

    /// Drains the node and leaves its frames in the outbox.
    pub fn route(&mut self, node: &mut Node, server: &mut Server, submitted: Submitted<'_>) {
        self.route_sending(node, server, submitted, |_| {});
    }

    /// The router for clients' requests.
    pub fn router<'a>(&'a mut self, network: &'a mut Option<Network>) -> RequestRouter<'a> {
        RequestRouter { outputs: self, network }
    }
}

/// [`Outputs`] together with the transport, whose statistics a request may read.
pub struct RequestRouter<'a> {
    outputs: &'a mut Outputs,
    network: &'a mut Option<Network>,
}

impl RequestRouter<'_> {
    /// Updates the diagnosis.
    pub fn review(&mut self, node: &mut Node, server: &mut Server, now: (Instant, CoreInstant)) {
        node.handle(Input::CheckHealth, now.1);
        self.outputs.route(node, server, Submitted::default());
        let report = self.outputs.report.take().expect("the node must answer every health check");
        let net = self.network.as_mut().map(|network| &mut *network.net as _);
        self.outputs.health.with(|health| health.review(node, *report, net, server, now.0));
    }

    /// Resets knet's counters if a client has asked for that.
    pub fn apply_clear(&mut self) {
        if !std::mem::take(&mut self.outputs.effects.clear_knet) {
            return;
        }
        if let Some(network) = &mut self.network {
            network.net.clear_knet_stats();
        }
    }
}

impl Router for RequestRouter<'_> {
    #[inline]
    fn route(&mut self, node: &mut Node, server: &mut Server, submitted: Submitted<'_>) {
        self.outputs.route(node, server, submitted);
    }

    fn refresh_stats(&mut self, prefix: &str, node: &mut Node, server: &mut Server, now: CoreInstant) -> Input {
        // A request to clear the statistics may precede this read in the same batch.
        self.apply_clear();
        let mut edits = self.outputs.ipc_keys.refresh(prefix, server);
        edits.extend(refresh_knet(prefix, |peers| self.network.as_ref()?.net.knet_stats_of(peers)));
        edits.extend(longest_iteration(prefix, self.outputs.iterations.longest()));
        let system = Instant::now();
        let reads_health = HealthKeys::overlap(prefix);
        let reads_replicas = ReplicaKeys::overlap(prefix);
        if (reads_health || reads_replicas) && self.outputs.health.on_query(system) {
            self.review(node, server, (system, now));
        }
        if reads_health {
            edits.extend(self.outputs.health_keys.refresh(&mut self.outputs.health, system));
        }
        if reads_replicas {
            edits.extend(self.outputs.replica_keys.refresh(&mut self.outputs.health, node));
        }
        Input::Map(edits)
    }
}

/// Calls `deliver` with the bytes of a payload. `caller` holds them if the message is still in its sender's memory.
/// Allocates only for a message that spans many frames.
#[inline]
fn with_data(node: &Node, payload: Payload, caller: Body<'_>, deliver: impl FnOnce(&[Body<'_>])) {
    if matches!(payload, Payload::Caller { .. }) {
        return deliver(&[caller]);
    }
    let mut parts = node.payload_pieces(payload).map(Body::of_slice);
    let mut on_stack = [Body::of_slice(&[]); 8];
    for count in 0..on_stack.len() {
        let Some(part) = parts.next() else { return deliver(&on_stack[..count]) };
        on_stack[count] = part;
    }
    let mut all = Vec::with_capacity(2 * on_stack.len() + payload.len() as usize / 1024);
    all.extend(on_stack);
    all.extend(parts);
    deliver(&all);
}
