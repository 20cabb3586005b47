//! The list of services, and the routing of requests and ring messages to them.
//!
//! A new service needs a module that implements [`ControlService`], its declarations in `evensong-proto`,
//! and an entry in [`ENTRIES`]. The test-only `counter` service is a complete example.
//!
//! A service that the cluster can do without is wrapped in [`Optional`], so that its panic does not end the daemon. The
//! others are not: clients act on what cmap, cfg and the quorum services tell them, and `resources` fences a failed
//! node, so a daemon must not go on without one of them.

use std::any::Any;
use std::ops::Range;

use evensong_proto::control::{ControlAnswer, ControlRequest};
use evensong_proto::cursor::DecodeError;
use evensong_proto::ids::{ClientId, NodeId};
use evensong_proto::{Service, Status};

use super::cmap::Cmap;
use super::context::{Context, ControlService, Demand, Outcome, Outgoing};
use super::optional::Optional;
use super::saf::Saf;
use super::{cfg, pload, quorum, resources, summary, votequorum};
use crate::config::NodeConfig;
use crate::health::Refusal;
use crate::observation::Observation;
use crate::output::LogLevel;
use crate::time::Instant;
use crate::wire::service::Incoming;

/// A cmap change can trigger further changes. This limits the rounds of such changes in one [`Registry::settle`].
const ROUNDS_MAX: u32 = 16;

type Constructor = fn(&NodeConfig) -> Box<dyn ControlService>;

/// The description of a service.
#[derive(Debug)]
pub struct Entry {
    /// Its name under `runtime.services`; `None` if it is not listed there.
    pub name: Option<&'static str>,
    /// Its id in cmap and, if it has clients, in IPC.
    pub id: u16,
    /// The service id in its ring messages. Services may share one if their functions differ.
    pub wire_id: u32,
    /// The function ids of its ring messages.
    pub functions: Range<u32>,
    /// How many of the functions have counters under `runtime.services`. Functions that evensong has added to a service
    /// of corosync 3.1 have none.
    pub listed: u32,
    /// Whether clients may use it in this configuration.
    pub enabled: fn(&NodeConfig) -> bool,
    /// The function that creates the service, or `None` if the registry holds no instance for this entry.
    create: Option<Constructor>,
}

impl Entry {
    const fn new(name: &'static str, service: Service, functions: Range<u32>, create: Constructor) -> Entry {
        Entry { create: Some(create), ..Entry::without_instance(name, service as u16, functions) }
    }

    const fn without_instance(name: &'static str, id: u16, functions: Range<u32>) -> Entry {
        let listed = functions.end - functions.start;
        Entry { name: Some(name), id, wire_id: id as u32, functions, listed, enabled: |_| true, create: None }
    }
}

/// All services, in the order in which they are called. The node owns cpg and evs and calls them directly,
/// which keeps dynamic dispatch off the multicast path.
pub const ENTRIES: &[Entry] = &[
    Entry::new("cmap", Service::Cmap, 0..1, |_| Box::<Cmap>::default()),
    Entry::new("cfg", Service::Cfg, 0..5, |_| Box::<cfg::Cfg>::default()),
    Entry::without_instance("cpg", Service::Cpg as u16, 0..7),
    Entry::new("quorum", Service::Quorum, 0..0, |config| Box::new(quorum::Quorum::new(config))),
    Entry {
        wire_id: pload::wire::SERVICE,
        ..Entry::new("pload", Service::Pload, 2..4, |_| {
            Box::new(Optional::new("load test service", pload::Pload::default))
        })
    },
    Entry {
        enabled: |config| config.quorum.votequorum,
        listed: 4,
        ..Entry::new("votequorum", Service::Votequorum, 0..5, |config| Box::new(votequorum::Votequorum::new(config)))
    },
    // One instance does the work of corosync's mon and wd, whose service ids are 6 and 7.
    Entry { create: Some(|_| Box::<resources::Resources>::default()), ..Entry::without_instance("mon", 6, 0..0) },
    Entry::without_instance("wd", 7, 0..0),
    // Function 0 is an evs message, and function 1 the capability announcement. Other functions of this service id are
    // in use without an entry here: 4 for flow control, and 7 for session key salts (6 in release 0.3.0).
    Entry { name: None, ..Entry::without_instance("evs", Service::Evs as u16, 0..2) },
    Entry {
        name: None,
        ..Entry::new("saf", Service::Saf, 0..1, |config| {
            Box::new(Optional::new("SA Forum services", || Saf::new(config)))
        })
    },
    Entry {
        name: None,
        wire_id: Service::Evs as u32,
        create: Some(|_| Box::new(Optional::new("exchange of health summaries", summary::Summaries::default))),
        ..Entry::without_instance("summary", 22, summary::FUNCTION..summary::FUNCTION + 1)
    },
    #[cfg(test)]
    Entry::new("counter", Service::Counter, 0..2, |_| Box::<super::counter::Counter>::default()),
];

/// The destination of a ring message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Route {
    /// Index into [`ENTRIES`].
    pub entry: usize,
    /// Index into that entry's functions.
    pub function: usize,
}

/// Finds the service that owns a ring message.
pub const fn route(service: u32, function: u32) -> Option<Route> {
    let mut entry = 0;
    while entry < ENTRIES.len() {
        let Entry { wire_id, functions, .. } = &ENTRIES[entry];
        if *wire_id == service && functions.start <= function && function < functions.end {
            return Some(Route { entry, function: (function - functions.start) as usize });
        }
        entry += 1;
    }
    None
}

/// Whether clients may connect to `service`.
pub fn offers(service: Service, config: &NodeConfig) -> bool {
    position(service).is_some_and(|entry| (ENTRIES[entry].enabled)(config))
}

fn position(service: Service) -> Option<usize> {
    ENTRIES.iter().position(|entry| entry.id == service as u16)
}

/// The service instances of one node.
#[derive(Debug)]
pub struct Registry {
    /// Parallel to [`ENTRIES`].
    instances: Vec<Option<Box<dyn ControlService>>>,
    /// The earliest deadline of all services. [`Registry::settle`] caches it, because the event loop reads it in every
    /// iteration.
    deadline: Option<Instant>,
    demand: Demand,
    /// Whether a service has asked for a new ring.
    wants_new_ring: bool,
}

impl Registry {
    /// Creates the services.
    pub fn new(config: &NodeConfig) -> Registry {
        let instances = ENTRIES.iter().map(|entry| entry.create.map(|create| create(config))).collect();
        Registry { instances, deadline: None, demand: Demand::default(), wants_new_ring: false }
    }

    /// All instances.
    pub fn iter(&self) -> impl Iterator<Item = &dyn ControlService> {
        self.instances.iter().filter_map(Option::as_deref)
    }

    /// All instances. Call [`Registry::settle`] afterwards.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut dyn ControlService> {
        self.instances.iter_mut().filter_map(Option::as_deref_mut)
    }

    /// The instance of a registered service.
    pub fn instance<T: ControlService>(&self) -> &T {
        self.iter().find_map(|service| (service as &dyn Any).downcast_ref()).expect("the service must be registered")
    }

    /// See [`Registry::instance`].
    pub fn instance_mut<T: ControlService>(&mut self) -> &mut T {
        self.iter_mut()
            .find_map(|service| (service as &mut dyn Any).downcast_mut())
            .expect("the service must be registered")
    }

    /// The cmap service, which serves the node's maps to clients.
    pub fn cmap(&self) -> &Cmap {
        self.instance()
    }

    /// See [`Registry::cmap`].
    pub fn cmap_mut(&mut self) -> &mut Cmap {
        self.instance_mut()
    }

    /// The combined [`Demand`] of all services.
    #[inline]
    pub fn demand(&self) -> Demand {
        self.demand
    }

    /// See [`ControlService::poll_message`].
    pub fn poll_message(&mut self, size: usize, now: Instant) -> Option<Outgoing> {
        let message = self.iter_mut().find_map(|service| service.poll_message(size, now));
        self.demand.has_output = message.is_some();
        if message.is_none() {
            self.update_deadline();
        }
        message
    }

    fn serving(&mut self, service: Service) -> Option<&mut dyn ControlService> {
        self.instances[position(service)?].as_deref_mut()
    }

    /// Passes a new client to the service that it has connected to.
    pub fn connect(&mut self, client: ClientId, service: Service, context: &mut Context<'_>) {
        if let Some(service) = self.serving(service) {
            service.connect(client, context);
        }
    }

    /// See [`ControlService::defers`].
    #[inline]
    pub fn defers(&mut self, request: &ControlRequest) -> bool {
        self.demand.congested && self.serving(request.service()).is_some_and(|service| service.defers(request))
    }

    /// See [`ControlService::batch`].
    pub fn batch(&mut self, client: ClientId, request: &ControlRequest) -> bool {
        self.serving(request.service()).is_some_and(|service| service.batch(client, request))
    }

    /// Routes a request.
    pub fn request(
        &mut self,
        client: ClientId,
        request: ControlRequest,
        context: &mut Context<'_>,
    ) -> Outcome<ControlAnswer> {
        match self.serving(request.service()) {
            Some(service) => service.on_request(client, request, context),
            None => Outcome::Refused(Status::NotSupported),
        }
    }

    /// Routes a ring message. Unknown services and functions are ignored: a later release may send them.
    pub fn deliver(
        &mut self,
        origin: NodeId,
        message: &Incoming<'_>,
        context: &mut Context<'_>,
    ) -> Result<(), DecodeError> {
        let service = route(message.service, message.function).and_then(|route| self.instances[route.entry].as_mut());
        service.map_or(Ok(()), |service| service.deliver(origin, message, context))
    }

    /// The ids of the synchronization steps that this node asks for. Each step belongs to one service, and runs on all
    /// members if any member asks for it.
    pub fn in_sync(&self) -> impl Iterator<Item = u32> + '_ {
        self.iter().filter(|service| service.needs_sync()).filter_map(ControlService::in_sync)
    }

    /// Starts synchronization step `id`.
    pub fn process(&mut self, id: u32, context: &mut Context<'_>) {
        self.iter_mut().filter(|service| service.in_sync() == Some(id)).for_each(|service| service.process(context));
    }

    /// Whether this node may send the barrier of step `id`.
    pub fn is_sync_complete(&self, id: u32) -> bool {
        self.iter().filter(|service| service.in_sync() == Some(id)).all(ControlService::is_sync_complete)
    }

    /// Completes step `id`: all members have passed its barrier.
    pub fn activate(&mut self, id: u32, context: &mut Context<'_>) {
        self.iter_mut().filter(|service| service.in_sync() == Some(id)).for_each(|service| service.activate(context));
    }

    /// See [`ControlService::refusals`].
    pub fn refusals(&mut self) -> Vec<Refusal> {
        let refusals = self.iter().flat_map(ControlService::refusals).collect();
        self.update_deadline();
        refusals
    }

    /// See [`ControlService::take_new_ring_request`].
    pub fn take_new_ring_request(&mut self) -> bool {
        std::mem::take(&mut self.wants_new_ring)
    }

    /// Replaces a service, so that a test can inject faults into it.
    #[cfg(test)]
    pub fn replace(&mut self, service: Service, instance: Box<dyn ControlService>) {
        self.instances[position(service).expect("a registered service")] = Some(instance);
    }

    /// When [`Registry::tick`] must be called next.
    pub fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    /// Runs the expired timers.
    pub fn tick(&mut self, context: &mut Context<'_>) {
        for service in self.iter_mut() {
            if service.deadline().is_some_and(|deadline| deadline <= context.now) {
                service.tick(context);
            }
        }
    }

    /// Passes quorum decisions and cmap changes on to the services and to tracking clients, and updates the cached
    /// deadline and demand. Must follow every call into a service.
    pub fn settle(&mut self, context: &mut Context<'_>) {
        for verdict in std::mem::take(context.verdicts) {
            self.iter_mut().for_each(|service| service.on_verdict(&verdict, context));
            context.observe(Observation::Quorum(verdict.quorate));
        }
        for change in context.maps.stats.take_changes() {
            self.cmap_mut().notify_stat(change, context);
        }
        self.propagate_changes(context);
        let wants_new_ring = self.iter_mut().any(ControlService::take_new_ring_request);
        self.wants_new_ring |= wants_new_ring;
        self.demand = self.iter().map(ControlService::demand).fold(Demand::default(), |all, one| Demand {
            has_output: all.has_output || one.has_output,
            congested: all.congested || one.congested,
            busy: all.busy || one.busy,
            events: all.events + one.events,
        });
        self.update_deadline();
    }

    /// Must be the last call into the services, because any call can make an optional one panic and need a tick.
    fn update_deadline(&mut self) {
        self.deadline = self.iter().filter_map(ControlService::deadline).min();
    }

    fn propagate_changes(&mut self, context: &mut Context<'_>) {
        for _ in 0..ROUNDS_MAX {
            let changes = context.maps.config.take_changes();
            if changes.is_empty() {
                return;
            }
            for change in &changes {
                self.cmap_mut().notify(change, context);
                self.iter_mut().for_each(|service| service.on_change(change, context));
            }
            self.cmap_mut().follow(context);
        }
        let text = format!("cmap changes still trigger further changes after {ROUNDS_MAX} rounds; deferring the rest");
        context.log(LogLevel::Error, "CMAP", text);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_do_not_overlap() {
        for (index, entry) in ENTRIES.iter().enumerate() {
            assert_eq!(ENTRIES.iter().filter(|other| other.id == entry.id).count(), 1, "{entry:?}");
            for (function, id) in entry.functions.clone().enumerate() {
                assert_eq!(route(entry.wire_id, id), Some(Route { entry: index, function }));
            }
        }
        assert_eq!(route(Service::Cfg as u32, 5), None);
    }

    #[test]
    fn every_service_is_offered_but_votequorum_only_if_it_is_configured() {
        let mut config = NodeConfig::default();
        assert!(!offers(Service::Votequorum, &config));
        config.quorum.votequorum = true;
        assert!(Service::ALL.into_iter().all(|service| offers(service, &config)));
    }
}
