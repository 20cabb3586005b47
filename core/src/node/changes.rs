//! A change of the ring, worked off: the synchronization's steps, and what nodes say about
//! themselves in it (version of their configuration, what they can do).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use evensong_proto::cursor::{DecodeError, Order};
use evensong_proto::ids::{NodeId, RingId};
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

/// What the nodes of a ring said about themselves.
#[derive(Debug, Default)]
pub(super) struct Peers {
    /// The ring of the last regular configuration.
    ring: RingId,
    /// What the members can do.
    pub capabilities: BTreeMap<NodeId, Capability>,
    /// Members that asked for the capability step. This is known before any service synchronizes.
    evensong: BTreeSet<NodeId>,
    /// Whether cpg messages are queued in the compact form.
    pub compact: bool,
}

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
        }
        self.each_service(|service, context| service.on_config(change, context));
        if change.transitional {
            return;
        }
        self.peers.ring = change.ring;
        self.peers.capabilities.clear();
        self.peers.evensong.clear();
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
                Step::Activate(capability::SERVICE) => self.use_capabilities(),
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
        let mut members: Vec<_> = self.peers.capabilities.iter().map(|(node, told)| (*node, told.flags)).collect();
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
            ring: self.peers.ring,
            window: self.ring.receive_window(),
            max_messages: 0,
        }
    }

    /// A message of the synchronization's own group.
    pub(super) fn on_sync_message(&mut self, origin: NodeId, message: &SyncMessage) {
        if let SyncMessage::Build { ring, services } = message {
            if *ring == self.peers.ring
                && services.contains(&capability::SERVICE)
                && self.ring.members().contains(&origin)
            {
                self.peers.evensong.insert(origin);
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
                if let Some(told) = Capability::decode(function, bytes, order)? {
                    if told.ring == self.peers.ring {
                        self.peers.capabilities.insert(origin, told);
                    }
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

    /// Whether every member of this very ring is one of ours.
    pub(super) fn all_ours(&self) -> bool {
        match self.ring.members() {
            [] => false,
            [_] => true,
            many if self.sync.is_running() => many.iter().all(|node| self.peers.evensong.contains(node)),
            many => many.iter().all(|node| self.peers.capabilities.contains_key(node)),
        }
    }

    /// What is possible when every member of this very ring is one of ours; more frames at a
    /// time, if all said that they take them.
    fn use_capabilities(&mut self) {
        let told = &self.peers.capabilities;
        let members = self.ring.members();
        // One that is alone has told nobody.
        let all_ours = members.len() == 1 || members.iter().all(|node| told.contains_key(node));
        let capable =
            told.iter().filter(|(node, told)| **node != self.config.node && told.flags & capability::BACKPRESSURE != 0);
        self.flow.on_capabilities(members.len() - 1, capable.count());
        let reads_compact = |node| told.get(node).is_some_and(|told| told.flags & capability::COMPACT_CPG != 0);
        let compact = members.iter().all(reads_compact);
        self.ring.set_all_ours(all_ours);
        if std::mem::replace(&mut self.peers.compact, compact) && !compact {
            self.ring.rewrite_queued(|message| cpg::compact::expand(self.config.node, message));
        }
        let members = self.ring.members();
        if let Some(window) = capability::adaptive_window(members.iter().map(|node| told.get(node))) {
            self.ring.set_adaptive(window);
        }
    }
}
