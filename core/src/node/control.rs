//! Runs the registered services (cmap, cfg, quorum, SA Forum and others), and carries out their effects.

use evensong_proto::control::ControlRequest;
use evensong_proto::cursor::DecodeError;
use evensong_proto::ids::{ClientId, NodeId};

use super::explain::VotesLog;
use super::shared::Shared;
use super::traffic;
use crate::config::NodeConfig;
use crate::debug::Topic;
use crate::health::Refusal;
use crate::links::Link;
use crate::output::{LogLevel, Output};
use crate::seq::Seq;
use crate::service::context::{Context, ControlService, Maps, Outcome, Outgoing};
use crate::service::optional::Optional;
use crate::service::registry::Registry;
use crate::service::summary::Summaries;
use crate::service::Message;
use crate::stats;
use crate::time::Instant;
use crate::wire::service::Incoming;

/// The registered services and the data that they share.
#[derive(Debug)]
pub struct Control {
    pub registry: Registry,
    pub maps: Maps,
    pub links: Vec<Link>,
    pub votes_log: VotesLog,
    /// Service messages that were sent during synchronization and are not yet delivered, except those that their
    /// service sends again in every synchronization.
    undelivered: Vec<Outgoing>,
    /// The token visit after which bulk traffic (see `send_bulk`) was last queued.
    bulk_visit: Seq,
    /// Whether more bulk traffic must be queued at the next tick.
    bulk_due: bool,
}

impl Control {
    pub fn new(config: &NodeConfig) -> Control {
        Control {
            registry: Registry::new(config),
            maps: Maps::default(),
            links: Vec::new(),
            votes_log: VotesLog::default(),
            undelivered: Vec::new(),
            bulk_visit: Seq(0),
            bulk_due: false,
        }
    }

    /// Calls into the services, then propagates their changes and sends their messages.
    pub fn call<T>(&mut self, shared: &mut Shared, work: impl FnOnce(&mut Registry, &mut Context<'_>) -> T) -> T {
        let (mut sends, mut verdicts, mut adjusted) = (Vec::new(), Vec::new(), None);
        let mut context = Context {
            now: shared.now,
            config: &shared.config,
            members: shared.ring.members(),
            all_evensong: shared.negotiation.features().all_evensong,
            links: &self.links,
            maps: &mut self.maps,
            outputs: &mut shared.outputs,
            sends: &mut sends,
            verdicts: &mut verdicts,
            adjusted: &mut adjusted,
        };
        let result = work(&mut self.registry, &mut context);
        self.registry.settle(&mut context);
        if shared.ring.debug().has(Topic::Votes) {
            self.votes_log.follow(self.registry.instance(), shared);
        }
        if self.registry.demand().busy {
            shared.budget.exhaust();
        }
        if let Some(config) = adjusted {
            self.reconfigure(*config, shared);
        }
        if self.registry.take_new_ring_request() {
            shared.ring.form_planned_ring(shared.now, &mut shared.outputs);
        }
        for message in sends {
            self.send(message, shared);
        }
        result
    }

    /// Tells the services, and so their clients, about changes that the node has made to the maps directly.
    pub fn propagate_changes(&mut self, shared: &mut Shared) {
        self.call(shared, |_, _| ());
    }

    /// Stores the new list of links. A large ring reports hundreds of state changes as it starts, so if only the states
    /// of peers' links have changed, only the statistics keys of those links are updated.
    pub fn set_links(&mut self, links: Vec<Link>, shared: &mut Shared) {
        let (me, before) = (shared.config.node, std::mem::replace(&mut self.links, links));
        let layout = |link: &Link| (link.node, link.number, link.address, link.enabled, link.connected.is_some());
        if before.iter().map(layout).eq(self.links.iter().map(layout)) {
            let changed = self.links.iter().zip(&before).filter(|(link, before)| link != before).map(|(link, _)| link);
            if changed.clone().all(|link| link.node != me) {
                return changed.for_each(|link| stats::show_link_state(link, &mut self.maps.stats));
            }
        }
        stats::show_links(me, &self.links, &mut self.maps.stats);
        self.call_each(shared, |service, context| service.on_links(context));
    }

    /// Calls every service.
    pub fn call_each(&mut self, shared: &mut Shared, work: impl Fn(&mut dyn ControlService, &mut Context<'_>)) {
        self.call(shared, |registry, context| registry.iter_mut().for_each(|service| work(service, context)));
    }

    /// Sends a service's message. During service synchronization the message goes into the synchronization queue, until
    /// this node has queued its last barrier. Receivers reassemble anything after that barrier as a client message, so
    /// a later message goes into the client queue. From the synchronization queue, it could overtake the rest of a
    /// partly sent client message, and receivers would take it for that rest.
    fn send(&mut self, message: Outgoing, shared: &mut Shared) {
        if !shared.ring.is_synchronizing() || shared.is_past_last_barrier {
            Control::queue(message, shared);
        } else if shared.ring.members().len() == 1 && !shared.ring.is_installing() {
            // A single node synchronizes without sending.
            self.deliver_own(&message, shared);
        } else {
            shared.send_sync(&message.bytes);
            if !message.resent_each_sync {
                self.undelivered.push(message);
            }
        }
    }

    /// Queues a message behind those of clients. Even a single node delivers it only after the current call into the
    /// services has returned, so no service is re-entered.
    fn queue(message: Outgoing, shared: &mut Shared) {
        shared.traffic.sent(traffic::of_bytes(&message.bytes));
        let (len, safe) = (message.bytes.len() as u64, message.safe);
        if !shared.ring.builds_frames() {
            shared.ring.mcast_local(Message::Control(Box::new(message)), len, safe);
        } else if shared.ring.is_started() {
            shared.ring.mcast(&[&message.bytes], safe, shared.now, &mut shared.outputs);
        } else {
            shared.counters.not_sent += 1;
        }
    }

    /// Queues the `undelivered` messages again. A node that continues alone drops the queue of an aborted
    /// synchronization, but the messages that were sent on behalf of clients must still be delivered.
    pub fn resend_undelivered(&mut self, shared: &mut Shared) {
        self.undelivered.drain(..).for_each(|message| Control::queue(message, shared));
    }

    /// Queues bulk traffic, which services produce only when the ring has space for it. Returns whether any was queued.
    /// A quarter of the send queue stays free for cpg and evs. Only the first bulk message after each token visit may
    /// take space from that quarter.
    pub fn send_bulk(&mut self, shared: &mut Shared) -> bool {
        let Shared { ring, outputs, now, .. } = shared;
        // Let pending frames and the token leave first, so that this node encodes while the other nodes receive.
        self.bulk_due = ring.awaits_token() && outputs.iter().any(|output| matches!(output, Output::Send { .. }));
        if self.bulk_due {
            return false;
        }
        let mut any = false;
        loop {
            let (waiting, room) = ring.waiting();
            let is_first = room > 0 && self.bulk_visit != ring.originated_count();
            if ring.is_synchronizing() || !(is_first || waiting < 3 * room) {
                return any;
            }
            let size = (ring.visit_bytes() / 8).clamp(512, 64 * 1024);
            let Some(message) = self.registry.poll_message(size, *now) else { return any };
            ring.mcast(&[&message.bytes], false, *now, outputs);
            if self.registry.demand().events > 0 {
                ring.await_confirmation();
            }
            self.bulk_visit = ring.originated_count();
            any = true;
        }
    }

    /// Runs the services' expired timers.
    pub fn tick(&mut self, shared: &mut Shared) {
        self.bulk_due = false;
        self.call(shared, Registry::tick);
    }

    /// When [`Control::tick`] is due.
    pub fn deadline(&self, now: Instant) -> Option<Instant> {
        self.registry.deadline().into_iter().chain(self.bulk_due.then_some(now)).min()
    }

    /// Sends this node's health summary to the other members.
    pub fn publish(&mut self, summary: Vec<u8>, shared: &mut Shared) {
        self.call(shared, |registry, context| {
            registry.instance_mut::<Optional<Summaries>>().call(|service| service.publish(summary, context));
        });
    }

    /// Why the services or their maps refuse or drop work.
    pub fn refusals(&mut self) -> Vec<Refusal> {
        self.registry.refusals().into_iter().chain(self.maps.refusals()).collect()
    }

    /// Executes a client's request, and replies unless the service will do so later.
    pub fn execute(&mut self, client: ClientId, request: ControlRequest, shared: &mut Shared) {
        match self.call(shared, |registry, context| registry.request(client, request, context)) {
            Outcome::Later => {}
            Outcome::Done(answer) => shared.reply(client, Ok(answer.into())),
            Outcome::Refused(status) => shared.reply(client, Err(status)),
        }
    }

    /// Delivers a message that the ring has ordered.
    pub fn deliver(&mut self, origin: NodeId, message: &Incoming<'_>, shared: &mut Shared) -> Result<(), DecodeError> {
        shared.budget.charge(message.bytes.len());
        if origin == shared.config.node {
            if let Some(at) = self.undelivered.iter().position(|sent| sent.as_incoming().as_ref() == Some(message)) {
                self.undelivered.remove(at);
            }
        }
        self.call(shared, |registry, context| registry.deliver(origin, message, context))
    }

    /// Delivers a message that never left this node.
    pub fn deliver_own(&mut self, message: &Outgoing, shared: &mut Shared) {
        if message.as_incoming().is_none_or(|message| self.deliver(shared.config.node, &message, shared).is_err()) {
            shared.on_malformed(shared.config.node);
        }
    }

    /// Activates a configuration, except for the values that are fixed at startup. False if it is rejected.
    pub fn reconfigure(&mut self, mut config: NodeConfig, shared: &mut Shared) -> bool {
        if config.node != shared.config.node {
            let text = "The node id cannot be changed at run time; the new configuration is ignored".to_owned();
            shared.log(LogLevel::Error, "TOTEM", text);
            return false;
        }
        shared.ring.reconfigure(&config, shared.now);
        config.quorum.tracked_votes = shared.config.quorum.tracked_votes;
        shared.config = NodeConfig { last_ring_seq: shared.config.last_ring_seq, seed: shared.config.seed, ..config };
        self.call_each(shared, |service, context| service.on_reconfigure(context));
        true
    }
}
