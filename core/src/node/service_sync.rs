//! Service synchronization after a membership change: executes the steps of [`Sync`], and negotiates the ring's
//! features in one of them.
//!
//! The ring's session keys are derived from *salts*, which are random bytes. Each member sends its salt while cpg
//! synchronizes, and takes all members' salts at cpg's barrier. The barrier of the capability service comes later, so
//! it proves that every member has taken them.

use std::collections::VecDeque;

use evensong_proto::cursor::{DecodeError, Order};
use evensong_proto::ids::NodeId;
use evensong_proto::TotemConfchg;

use super::control::Control;
use super::explain::SyncLog;
use super::shared::Shared;
use crate::config::DataPath;
use crate::flow::Flow;
use crate::observation::Observation;
use crate::output::{LogLevel, SessionStep};
use crate::service::capability::{self, Capability};
use crate::service::cpg::wire::Exec;
use crate::service::cpg::{self, Cpg};
use crate::service::registry::Registry;
use crate::service::salt;
use crate::sync::{Step, Sync};
use crate::time::{Instant, Span};
use crate::wire::service::Incoming;
use crate::wire::sync::SyncMessage;

/// The services that synchronize, besides those of the registry.
const SERVICES: [u32; 2] = [cpg::wire::SERVICE, capability::SERVICE];
const _: () = assert!(cpg::wire::SERVICE < capability::SERVICE, "cpg must have the lower id, to synchronize first");
/// How long synchronization may make no progress, beyond the time that a quorum device may take.
const TIMEOUT: Span = Span::from_millis(30_000);
/// The time is at least this many token timeouts, because each rotation of a step may take nearly that long.
const STEP_ROTATIONS: u64 = 4;
/// The least time that is allowed for a quorum device: other nodes may have one that this node's configuration lacks.
const DEVICE_MS: u32 = 30_000;

/// The result of [`ServiceSync::advance`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// No step could be taken.
    None,
    /// Steps were taken, and more will follow.
    Advanced,
    /// Synchronization has ended.
    Completed,
}

/// The synchronization of one node.
#[derive(Debug, Default)]
pub struct ServiceSync {
    barriers: Sync,
    /// The steps that remain to be executed. They wait until the current service is complete.
    steps: VecDeque<Step>,
    /// The service that is synchronizing.
    current: Option<u32>,
    /// When synchronization counts as stalled.
    deadline: Option<Instant>,
    /// Whether all members have sent a salt, so that the ring gets session keys.
    has_session: bool,
    log: SyncLog,
}

impl ServiceSync {
    /// A transitional configuration aborts the synchronization.
    pub fn abort(&mut self, shared: &mut Shared) {
        shared.is_past_last_barrier = false;
        self.log.on_abort(|| self.barriers.missing(), shared);
        self.barriers.abort();
        self.steps.clear();
        (self.current, self.deadline) = (None, None);
    }

    /// Starts to synchronize a regular configuration.
    pub fn start(&mut self, change: &TotemConfchg, registry: &Registry, shared: &mut Shared) {
        self.log.on_start(change.ring, &change.members, shared);
        let services: Vec<u32> = SERVICES.into_iter().chain(registry.in_sync()).collect();
        self.steps = self.barriers.start(change.ring, &change.members, &services).into();
    }

    /// Whether [`ServiceSync::advance`] may have a step to take.
    #[inline]
    pub fn has_steps(&self) -> bool {
        !self.steps.is_empty()
    }

    /// Whether all members have passed the barrier of `service`, so that [`ServiceSync::advance`] will activate it.
    pub fn is_due_to_activate(&self, service: u32) -> bool {
        self.steps.iter().any(|step| matches!(step, Step::Activate(due) if *due == service))
    }

    /// The service that is synchronizing.
    pub fn current(&self) -> Option<u32> {
        self.current
    }

    /// The members whose service list or barrier is outstanding.
    pub fn missing(&self) -> Vec<NodeId> {
        self.barriers.missing()
    }

    /// When [`ServiceSync::tick`] is due.
    pub fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    /// Executes steps until the synchronization must wait for a local service or for another member.
    pub fn advance(&mut self, cpg: &mut Cpg, control: &mut Control, flow: &mut Flow, shared: &mut Shared) -> Progress {
        if self.barriers.is_running() {
            let device = shared.config.quorum.device.as_ref().and_then(|device| device.sync_timeout_ms).unwrap_or(0);
            self.deadline = Some(
                shared
                    .now
                    .after(Span::from_millis(device.max(DEVICE_MS).into()))
                    .after(TIMEOUT.max(shared.config.totem.token * STEP_ROTATIONS)),
            );
        }
        let mut progress = Progress::None;
        while self.current.is_none_or(|service| control.registry.is_sync_complete(service)) {
            let Some(step) = self.steps.pop_front() else { break };
            progress = Progress::Advanced;
            self.log.on_progress(shared);
            match step {
                Step::Send(message) => {
                    send(shared, |out| message.encode(out));
                    shared.is_past_last_barrier = self.barriers.is_at_last_service();
                }
                Step::Process(service) => {
                    self.log.on_step_done(Some(service), shared);
                    self.current = Some(service);
                    process(service, cpg, control, shared);
                }
                Step::Activate(cpg::wire::SERVICE) => {
                    cpg.activate(&mut shared.outputs);
                    let accept = shared.negotiation.take_salts(shared.config.node);
                    self.has_session = accept.is_some();
                    shared.outputs.extend(accept.map(Into::into));
                }
                Step::Activate(capability::SERVICE) => {
                    apply_features(flow, shared);
                    shared.outputs.extend(self.has_session.then(|| SessionStep::Start.into()));
                }
                Step::Activate(service) => {
                    control.call(shared, |registry, context| registry.activate(service, context))
                }
                Step::Done => {
                    self.log.on_step_done(None, shared);
                    (self.current, self.deadline) = (None, None);
                    complete(control, shared);
                    progress = Progress::Completed;
                }
            }
        }
        // Steps remain only if the current service is not complete, and only votequorum can be so, for its device.
        if self.has_steps() {
            self.log.on_device_wait(shared);
        }
        progress
    }

    /// Forms a new ring if synchronization has timed out. One corrupt message can stall it, and with it all clients,
    /// while the token circulates and no node sees a failure.
    pub fn tick(&mut self, shared: &mut Shared) {
        self.log.tick(|| self.barriers.missing(), shared);
        if self.deadline.take_if(|at| *at <= shared.now).is_none() {
            return;
        }
        let missing: Vec<String> = self.missing().iter().map(|node| node.0.to_string()).collect();
        let nodes = if missing.is_empty() { "this node".to_owned() } else { format!("nodes {}", missing.join(" ")) };
        let text = format!("Service synchronization stalled waiting for {nodes}; forming a new ring");
        shared.log(LogLevel::Warning, "TOTEM", text);
        shared.ring.form_new_ring(shared.now, &mut shared.outputs);
    }

    /// Handles a member's service list or barrier.
    pub fn on_sync_message(&mut self, origin: NodeId, message: &SyncMessage, shared: &mut Shared) {
        if let SyncMessage::Build { ring, services } = message {
            if services.contains(&capability::SERVICE) {
                shared.negotiation.on_service_listed(origin, *ring);
            }
        }
        let steps = self.barriers.take(origin, message);
        if !steps.is_empty() {
            self.log.on_last_message(origin);
        }
        self.steps.extend(steps);
    }

    /// Handles the service messages that exist only during synchronization: announcements, salts and cpg's lists.
    /// Returns false for any other message, and for all messages while no synchronization is running.
    pub fn on_service_message(
        &self,
        origin: NodeId,
        incoming: &Incoming<'_>,
        order: Order,
        cpg: &mut Cpg,
        shared: &mut Shared,
    ) -> Result<bool, DecodeError> {
        let Incoming { service, function, bytes, .. } = *incoming;
        match service {
            _ if !self.barriers.is_running() => return Ok(false),
            capability::SERVICE if function == capability::ANNOUNCE => {
                if let Some(capability) = Capability::decode(function, bytes, order)? {
                    shared.negotiation.on_announcement(origin, capability);
                }
            }
            capability::SERVICE if function == salt::FUNCTION => {
                let (ring, salt) = salt::decode(bytes, order)?;
                shared.negotiation.on_salt(origin, ring, salt);
            }
            cpg::wire::SERVICE => match cpg::wire::decode(function, bytes, order)? {
                Some(Exec::Joinlist(list)) => cpg.on_joinlist(origin, list),
                Some(Exec::Downlist(_)) => {}
                _ => return Ok(false),
            },
            _ => return Ok(false),
        }
        Ok(true)
    }
}

fn send(shared: &mut Shared, encode: impl FnOnce(&mut Vec<u8>)) {
    let mut message = Vec::new();
    encode(&mut message);
    shared.send_sync(&message);
}

/// Sends a service's state to the other members.
fn process(service: u32, cpg: &mut Cpg, control: &mut Control, shared: &mut Shared) {
    match service {
        cpg::wire::SERVICE | capability::SERVICE if shared.ring.members().len() == 1 => {}
        cpg::wire::SERVICE => {
            // Only corosync reads downlists, and a ring with fast membership has no corosync node.
            let downlist = shared.ring.membership().terms().is_none().then(|| cpg.downlist());
            downlist.into_iter().chain(cpg.joinlists()).for_each(|message| shared.send_sync(&message));
            if let Some(own) = shared.negotiation.own_salt() {
                let ring = shared.negotiation.ring();
                send(shared, |out| salt::encode(ring, &own, out));
            }
        }
        capability::SERVICE => {
            let capability = announcement(&control.registry, shared);
            send(shared, |out| capability.encode(out));
        }
        _ => control.call(shared, |registry, context| registry.process(service, context)),
    }
}

/// What this node announces for the current ring.
pub fn announcement(registry: &Registry, shared: &Shared) -> Capability {
    // IP multicast needs no relaying, since it sends only one copy.
    let relays = shared.config.totem.relay && shared.config.data_path != DataPath::Multicast;
    let has_planned = shared.ring.membership().disruptions().has_planned();
    Capability {
        version: capability::VERSION,
        flags: registry.iter().fold(0, |flags, service| flags | service.capabilities())
            | capability::BACKPRESSURE
            | capability::CONGESTION_CONTROL
            | capability::COMPACT_CPG
            | capability::SENDER_HOLD
            | capability::OVERLAP
            | capability::ACKNOWLEDGEMENTS
            | capability::NOTES
            | if relays { capability::RELAY } else { 0 }
            | if has_planned { capability::PLANNED_RING } else { 0 },
        ring: shared.negotiation.ring(),
        window: shared.ring.receive_window(),
        // With any other value, release 0.1.0 would use `window` as a fixed window.
        max_messages: 0,
    }
}

/// Ends the feature negotiation, and passes its result to flow control and the ring.
fn apply_features(flow: &mut Flow, shared: &mut Shared) {
    let (me, was_compact) = (shared.config.node, shared.negotiation.features().compact_cpg);
    let features = shared.negotiation.finish(me);
    flow.set_features(features);
    shared.ring.set_features(features);
    if was_compact && !features.compact_cpg {
        shared.ring.rewrite_queued(|message| cpg::compact::expand(me, message));
    }
}

fn complete(control: &mut Control, shared: &mut Shared) {
    shared.is_past_last_barrier = false;
    let mut members = shared.negotiation.flags();
    if members.is_empty() {
        // A single node sends no announcement.
        members.push((shared.config.node, announcement(&control.registry, shared).flags));
    }
    if members.iter().any(|(_, flags)| flags & capability::PLANNED_RING != 0) {
        shared.ring.membership_mut().disruptions_mut().excuse();
    }
    shared.ring.sync_done();
    control.call(shared, |registry, context| {
        registry.iter_mut().for_each(|service| service.on_synchronized(&members, context));
        context.observe(Observation::Synchronized(members));
    });
    shared.log(LogLevel::Notice, "MAIN", "Completed service synchronization, ready to provide service.".to_owned());
}
