//! The SA Forum services with a trap: they panic in a chosen callback, and again when they are dropped after that.

use std::cell::Cell;
use std::sync::Arc;

use evensong_proto::control::{ControlAnswer, ControlRequest};
use evensong_proto::cursor::DecodeError;
use evensong_proto::ids::{ClientId, NodeId};
use evensong_proto::TotemConfchg;

use crate::config::NodeConfig;
use crate::health::Refusal;
use crate::service::context::{Context, ControlService, Demand, Outcome, Outgoing, Verdict};
use crate::service::saf::Saf;
use crate::time::Instant;
use crate::wire::service::Incoming;

/// The callbacks that have a trap.
pub const CALLBACKS: &[&str] = &[
    "capabilities",
    "on_reconfigure",
    "connect",
    "disconnect",
    "on_config",
    "on_synchronized",
    "batch",
    "take_new_ring_request",
    "on_request",
    "deliver",
    "demand",
    "poll_message",
    "on_verdict",
    "refusals",
    "deadline",
    "tick",
];

#[derive(Debug)]
pub struct Faulty {
    saf: Saf,
    /// The callback that panics.
    pub armed: &'static str,
    has_panicked: Cell<bool>,
}

impl Faulty {
    pub fn new(config: &NodeConfig) -> Faulty {
        Faulty { saf: Saf::new(config), armed: "", has_panicked: Cell::new(false) }
    }

    fn trap(&self, callback: &str) {
        if callback == self.armed {
            self.has_panicked.set(true);
            panic!("trap in {callback}");
        }
    }
}

impl Drop for Faulty {
    fn drop(&mut self) {
        assert!(!self.has_panicked.get(), "trap in drop");
    }
}

impl ControlService for Faulty {
    fn capabilities(&self) -> u64 {
        self.trap("capabilities");
        self.saf.capabilities()
    }

    fn on_reconfigure(&mut self, context: &mut Context<'_>) {
        self.trap("on_reconfigure");
        self.saf.on_reconfigure(context);
    }

    fn connect(&mut self, client: ClientId, context: &mut Context<'_>) {
        self.trap("connect");
        self.saf.connect(client, context);
    }

    fn disconnect(&mut self, client: ClientId, context: &mut Context<'_>) {
        self.trap("disconnect");
        self.saf.disconnect(client, context);
    }

    fn on_config(&mut self, change: &Arc<TotemConfchg>, context: &mut Context<'_>) {
        self.trap("on_config");
        self.saf.on_config(change, context);
    }

    fn on_synchronized(&mut self, members: &[(NodeId, u64)], context: &mut Context<'_>) {
        self.trap("on_synchronized");
        self.saf.on_synchronized(members, context);
    }

    fn batch(&mut self, client: ClientId, request: &ControlRequest) -> bool {
        self.trap("batch");
        self.saf.batch(client, request)
    }

    fn take_new_ring_request(&mut self) -> bool {
        self.trap("take_new_ring_request");
        self.saf.take_new_ring_request()
    }

    fn on_request(
        &mut self,
        client: ClientId,
        request: ControlRequest,
        context: &mut Context<'_>,
    ) -> Outcome<ControlAnswer> {
        self.trap("on_request");
        self.saf.on_request(client, request, context)
    }

    fn deliver(
        &mut self,
        origin: NodeId,
        message: &Incoming<'_>,
        context: &mut Context<'_>,
    ) -> Result<(), DecodeError> {
        self.trap("deliver");
        self.saf.deliver(origin, message, context)
    }

    fn demand(&self) -> Demand {
        self.trap("demand");
        self.saf.demand()
    }

    fn poll_message(&mut self, size: usize, now: Instant) -> Option<Outgoing> {
        self.trap("poll_message");
        self.saf.poll_message(size, now)
    }

    fn on_verdict(&mut self, verdict: &Verdict, context: &mut Context<'_>) {
        self.trap("on_verdict");
        self.saf.on_verdict(verdict, context);
    }

    fn refusals(&self) -> Vec<Refusal> {
        self.trap("refusals");
        self.saf.refusals()
    }

    fn deadline(&self) -> Option<Instant> {
        self.trap("deadline");
        self.saf.deadline()
    }

    fn tick(&mut self, context: &mut Context<'_>) {
        self.trap("tick");
        self.saf.tick(context);
    }
}
