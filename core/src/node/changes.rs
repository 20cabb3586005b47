//! A change of the ring, worked off: the synchronization's steps, and what nodes say about
//! themselves in it (version of their configuration, what they can do).

use std::sync::Arc;

use evensong_proto::cursor::{DecodeError, Order};
use evensong_proto::ids::NodeId;
use evensong_proto::TotemConfchg;

use super::Node;
use crate::output::{LogEvent, LogLevel, Output};
use crate::service::capability::{self, Capability};
use crate::service::cpg;
use crate::service::cpg::wire::Exec;
use crate::sync::Step;
use crate::time::Span;
use crate::wire::service::Incoming;
use crate::wire::sync::SyncMessage;

/// Services of this node that take part in the synchronization, besides those of the registry.
const SERVICES: [u32; 2] = [cpg::wire::SERVICE, capability::SERVICE];

/// How long a change may stand still, beyond the time that a quorum device may take.
const PATIENCE: Span = Span::from_millis(30_000);
/// The time that a quorum device may take where this node's configuration says less, or has none: others may have one.
const DEVICE_MS: u32 = 30_000;

impl Node {
    pub(super) fn on_config(&mut self, change: &Arc<TotemConfchg>) {
        self.flow.on_config(change);
        self.cpg.on_config(change);
        self.evs.on_config(change, &mut self.outputs);
        if change.transitional {
            self.sync.abort();
            self.steps.clear();
            self.in_process = None;
            self.stuck_at = None;
        } else {
            self.negotiation.start(change.ring, &change.members);
        }
        self.each_service(|service, context| service.on_config(change, context));
        if change.transitional {
            return;
        }
        let services: Vec<u32> = SERVICES.into_iter().chain(self.control.in_sync()).collect();
        self.steps = self.sync.start(change.ring, &change.members, &services).into();
        self.take_steps();
        if change.members.len() == 1 {
            self.say_unheard();
        }
    }

    /// Goes on with the change as far as services are through; whether anything was done.
    pub(super) fn take_steps(&mut self) -> bool {
        let mut any = false;
        if self.sync.is_running() {
            let device = self.config.quorum.device.as_ref().and_then(|device| device.sync_timeout_ms).unwrap_or(0);
            let device = Span::from_millis(device.max(DEVICE_MS).into());
            self.stuck_at = Some(self.now.after(device).after(PATIENCE));
        }
        while self.in_process.is_none_or(|service| self.control.is_through(service)) {
            let Some(step) = self.steps.pop_front() else { break };
            any = true;
            match step {
                Step::Send(message) => {
                    let mut out = Vec::new();
                    message.encode(&mut out);
                    self.send_change(&out);
                }
                Step::Process(service) => self.process(service),
                Step::Activate(cpg::wire::SERVICE) => self.cpg.activate(&mut self.outputs),
                Step::Activate(capability::SERVICE) => self.apply_features(),
                Step::Activate(service) => self.control(|control, context| control.activate(service, context)),
                Step::Done => {
                    self.in_process = None;
                    self.stuck_at = None;
                    self.ring.sync_done();
                    self.on_synchronized();
                    let text = "Completed service synchronization, ready to provide service.".to_owned();
                    let event = LogEvent { level: LogLevel::Notice, subsystem: "MAIN", text };
                    self.outputs.push_back(Output::Log(Box::new(event)));
                    self.monitor().check();
                }
            }
        }
        any
    }

    fn on_synchronized(&mut self) {
        let mut members = self.negotiation.flags();
        if members.is_empty() {
            // A node that is alone has announced nothing.
            members.push((self.config.node, self.capability().flags));
        }
        self.each_service(|service, context| service.on_synchronized(&members, context));
    }

    /// A change that stands still keeps all programs of the ring waiting, while its token goes around and nobody sees
    /// a reason for a new one: a message that was damaged on its way is enough. A new ring begins the change anew.
    pub(super) fn end_stuck_change(&mut self) {
        if self.stuck_at.take_if(|at| *at <= self.now).is_none() {
            return;
        }
        let missing: Vec<String> = self.sync.missing().iter().map(|node| node.0.to_string()).collect();
        let who = if missing.is_empty() { "this node".to_owned() } else { format!("nodes {}", missing.join(" ")) };
        let text = format!("Service synchronization stalled waiting for {who}; forming a new ring");
        self.outputs.push_back(Output::Log(Box::new(LogEvent { level: LogLevel::Warning, subsystem: "TOTEM", text })));
        self.ring.form_anew(self.now, &mut self.outputs);
    }

    pub(super) fn send_change(&mut self, message: &[u8]) {
        self.traffic.sent(super::traffic::of_bytes(message));
        self.ring.mcast_change(&[message], self.now, &mut self.outputs);
    }

    fn process(&mut self, service: u32) {
        self.in_process = Some(service);
        let mut out = Vec::new();
        match service {
            // What they say is for others only.
            cpg::wire::SERVICE | capability::SERVICE if self.ring.members().len() == 1 => {}
            cpg::wire::SERVICE => {
                for message in self.cpg.sync_messages() {
                    self.send_change(&message);
                }
            }
            capability::SERVICE => self.capability().encode(&mut out),
            _ => self.control(|control, context| control.process(service, context)),
        }
        if !out.is_empty() {
            self.send_change(&out);
        }
    }

    /// What this node announces for the current ring.
    pub(super) fn capability(&self) -> Capability {
        Capability {
            version: capability::VERSION,
            flags: self.control.iter().fold(0, |flags, service| flags | service.capabilities())
                | capability::BACKPRESSURE
                | capability::CONGESTION_CONTROL
                | capability::COMPACT_CPG,
            ring: self.negotiation.ring(),
            window: self.ring.receive_window(),
            max_messages: 0,
        }
    }

    /// A message of the synchronization's own group.
    pub(super) fn on_sync_message(&mut self, origin: NodeId, message: &SyncMessage) {
        if let SyncMessage::Build { ring, services } = message {
            if services.contains(&capability::SERVICE) {
                self.negotiation.on_service_listed(origin, *ring);
            }
        }
        self.steps.extend(self.sync.take(origin, message));
        self.take_steps();
    }

    /// Messages that only belong to a change; false for others.
    pub(super) fn take_change(
        &mut self,
        origin: NodeId,
        incoming: &Incoming<'_>,
        order: Order,
    ) -> Result<bool, DecodeError> {
        let Incoming { service, function, bytes, .. } = *incoming;
        match service {
            capability::SERVICE if function == capability::ANNOUNCE => {
                if let Some(capability) = Capability::decode(function, bytes, order)? {
                    self.negotiation.on_announcement(origin, capability);
                }
                Ok(true)
            }
            cpg::wire::SERVICE => match cpg::wire::decode(function, bytes, order)? {
                Some(Exec::Joinlist(list)) => {
                    self.cpg.on_joinlist(origin, list);
                    Ok(true)
                }
                Some(Exec::Downlist(_)) => Ok(true),
                _ => Ok(false),
            },
            _ => Ok(false),
        }
    }

    /// Ends the negotiation and passes its result down.
    fn apply_features(&mut self) {
        let was_compact = self.negotiation.features().compact_cpg;
        let features = self.negotiation.finish(self.config.node);
        self.flow.set_features(features);
        self.ring.set_features(features);
        if was_compact && !features.compact_cpg {
            self.ring.rewrite_queued(|message| cpg::compact::expand(self.config.node, message));
        }
    }
}
