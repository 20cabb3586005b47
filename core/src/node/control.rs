//! The services around the configuration map, quorum and control: giving them what concerns them,
//! and doing what they leave.

use evensong_proto::cmap::Request;
use evensong_proto::control::ControlRequest;
use evensong_proto::cursor::DecodeError;
use evensong_proto::ids::{ClientId, NodeId};
use evensong_proto::{saf, Value};

use super::Node;
use crate::input::{MapEdit, Reload};
use crate::output::Output;
use crate::service::context::{Context, ControlService, Outcome, Outgoing};
use crate::service::registry::Registry;
use crate::service::Message;
use crate::stats::{cleared_by, health, is_ring_key, SCHEDMISS};
use crate::wire::service::Incoming;

impl Node {
    /// Lets the services work, tells what they changed in the maps, and returns what they want
    /// said on the ring.
    fn consult<T>(&mut self, work: impl FnOnce(&mut Registry, &mut Context<'_>) -> T) -> (T, Vec<Outgoing>) {
        let (mut sends, mut verdicts, mut adjusted) = (Vec::new(), Vec::new(), None);
        let mut context = Context {
            now: self.now,
            config: &self.config,
            members: self.ring.members(),
            all_ours: self.negotiation.features().all_evensong,
            links: &self.links,
            maps: &mut self.maps,
            outputs: &mut self.outputs,
            sends: &mut sends,
            verdicts: &mut verdicts,
            adjusted: &mut adjusted,
        };
        let result = work(&mut self.control, &mut context);
        self.control.settle(&mut context);
        if let Some(config) = adjusted {
            self.reconfigure(*config);
        }
        if self.control.cmap_mut().take_form_anew() || self.control.saf_mut().take_form_anew() {
            self.ring.form_anew(self.now, &mut self.outputs);
        }
        (result, sends)
    }

    /// As [`Node::consult`]; messages go out in their turn. While a change of membership is
    /// worked off they belong to it.
    pub(super) fn control<T>(&mut self, work: impl FnOnce(&mut Registry, &mut Context<'_>) -> T) -> T {
        let (result, sends) = self.consult(work);
        for message in sends {
            if !self.ring.is_changing() {
                let safe = message.safe;
                self.send(Message::Control(Box::new(message)), safe);
            } else if self.ring.members().len() == 1 {
                // The change to a ring of one sends nothing: there is nobody else to hear it.
                self.deliver_own(&message);
            } else {
                self.send_change(&message.bytes);
                if !message.resent_each_sync {
                    self.unheard.push(message);
                }
            }
        }
        result
    }

    /// Sends the services' bulk traffic as the ring takes it; true if there was any. A part of the queue in front of
    /// the token stays free for cpg and evs, which in turn cannot keep out one message per visit.
    pub(super) fn send_paced(&mut self) -> bool {
        // Frames and token leave first, so that this node encodes while the others receive.
        let sends = |output: &Output| matches!(output, Output::Send { .. });
        self.refill_due = self.ring.awaits_token() && self.outputs.iter().any(sends);
        if self.refill_due {
            return false;
        }
        let mut any = false;
        loop {
            let (waiting, room) = self.ring.waiting();
            let is_first = room > 0 && self.paced_visit != self.ring.last_visit();
            if self.ring.is_changing() || !(is_first || waiting < 3 * room) {
                return any;
            }
            let size = (self.ring.visit_bytes() / 8).clamp(512, 64 * 1024);
            let Some(message) = self.control.poll_message(size, self.now) else { return any };
            self.ring.mcast(&[&message.bytes], false, self.now, &mut self.outputs);
            self.paced_visit = self.ring.last_visit();
            any = true;
        }
    }

    /// The SA Forum services, for the simulator.
    #[cfg(any(test, feature = "simulated"))]
    pub fn saf(&mut self) -> &mut crate::service::saf::Saf {
        self.control.saf_mut()
    }

    /// Calls every registered service.
    pub(super) fn each_service(&mut self, call: impl Fn(&mut dyn ControlService, &mut Context<'_>)) {
        self.control(|registry, context| registry.iter_mut().for_each(|service| call(service, context)));
    }

    /// A node that goes on alone drops what a change that was broken off had to say: what was said for programs
    /// is said again.
    pub(super) fn say_unheard(&mut self) {
        for message in std::mem::take(&mut self.unheard) {
            let safe = message.safe;
            self.send(Message::Control(Box::new(message)), safe);
        }
    }

    /// A request of a client of these services.
    pub(super) fn on_control(&mut self, client: ClientId, request: ControlRequest) {
        if let ControlRequest::Saf(saf::Request::Publish { handle, event }) = &request {
            if self.control.saf_mut().extend_batch(client, *handle, event) {
                return;
            }
        }
        self.monitor().check();
        if let ControlRequest::Cmap(request) = &request {
            self.prepare(client, request);
        }
        match self.control(|control, context| control.request(client, request, context)) {
            Outcome::Later => {}
            Outcome::Done(answer) => self.reply(client, Ok(answer.into())),
            Outcome::Refused(status) => self.reply(client, Err(status)),
        }
    }

    /// Figures are worked out when somebody is about to read them.
    fn prepare(&mut self, client: ClientId, request: &Request) {
        let stats = self.stats();
        self.maps.config.refresh("runtime.config.totem.window_size", Value::U32(stats.window.frames));
        self.maps.config.refresh("runtime.config.totem.max_messages", Value::U32(stats.window.visit_frames));
        if let Request::Get { key } | Request::IterationStart { prefix: key } | Request::TrackAdd { key, .. } = request
        {
            self.show_health(key);
        }
        match (self.control.cmap().reads_figures(client), request) {
            (false, Request::Get { key }) => {
                if let Some(value) = self.traffic.value(key) {
                    self.maps.config.refresh(key, value);
                }
            }
            (false, Request::IterationStart { prefix }) => self.traffic.show(prefix, &mut self.maps.config),
            (true, Request::Get { key }) => {
                let value = self.ring_keys.value(key, &stats);
                self.show(value.map(|value| (key.clone(), value)));
            }
            (true, Request::IterationStart { .. }) => self.show(self.ring_keys.all(&stats)),
            (true, Request::Set { key, .. }) => {
                let Some(cleared) = cleared_by(key) else { return };
                if cleared.totem {
                    self.ring_keys.clear(stats);
                    self.meter.restart_averages();
                }
                if cleared.schedmiss {
                    self.maps.stats.delete_all(SCHEDMISS);
                }
                self.outputs.push_back(Output::ClearFigures(cleared));
            }
            _ => {}
        }
    }

    /// Updates the health keys if `prefix` selects any.
    fn show_health(&mut self, prefix: &str) {
        if health::overlaps(prefix) {
            let report = self.health();
            self.show(health::keys(report));
        }
    }

    pub(super) fn show(&mut self, figures: impl IntoIterator<Item = (String, Value)>) {
        for (key, value) in figures {
            // They are there, so there is room.
            let _full = self.maps.stats.set(&key, value);
        }
    }

    /// What the request of a client is about to read of the statistics that the caller keeps: a key, or
    /// what keys begin with. They are to be fed in first.
    pub fn reads_figures<'a>(&self, client: ClientId, request: &'a super::Request) -> Option<&'a str> {
        let super::Request::Control(request) = request else { return None };
        match &**request {
            ControlRequest::Cmap(
                Request::Get { key: name }
                | Request::IterationStart { prefix: name }
                | Request::TrackAdd { key: name, .. },
            ) if self.control.cmap().reads_figures(client) => Some(name),
            ControlRequest::Cmap(Request::TrackFigures { prefix, .. }) => Some(prefix),
            _ => None,
        }
    }

    /// Whether anybody wants to hear of new keys of statistics: they are to be fed in when they come up.
    pub fn tracks_figures(&self) -> bool {
        self.control.cmap().tracks_figures()
    }

    /// Reads the figures that programs track, or has the caller read them.
    pub(super) fn read_tracked(&mut self) {
        let stats = self.stats();
        for key in self.control.cmap_mut().take_due() {
            let own = self.ring_keys.all(&stats).into_iter().filter(|(name, _)| name.starts_with(&key));
            self.show(own);
            self.show_health(&key);
            if !is_ring_key(&key) {
                self.outputs.push_back(Output::ReadFigure { key });
            }
        }
        self.control(|_, _| ());
    }

    /// A message out of the ring.
    pub(super) fn deliver_control(&mut self, origin: NodeId, message: &Incoming<'_>) -> Result<(), DecodeError> {
        if origin == self.config.node {
            if let Some(at) = self.unheard.iter().position(|unheard| unheard.as_incoming().as_ref() == Some(message)) {
                self.unheard.remove(at);
            }
        }
        self.control(|control, context| control.deliver(origin, message, context))
    }

    /// Delivers a service message that never left this node.
    pub(super) fn deliver_own(&mut self, message: &Outgoing) {
        if message.as_incoming().is_none_or(|message| self.deliver_control(self.config.node, &message).is_err()) {
            self.counters.bad_messages += 1;
        }
    }

    /// The caller changes the maps: the configuration was read, or there are new figures.
    pub(super) fn edit_maps(&mut self, edits: &[MapEdit]) {
        self.control(|_, context| context.maps.edit(edits));
    }

    /// The configuration was read again, or could not be.
    pub(super) fn on_reloaded(&mut self, reload: Option<Reload>) {
        let reload = reload.filter(|reload| self.reconfigure(reload.config.clone()));
        self.each_service(|service, context| service.reloaded(reload.as_ref(), context));
    }
}
