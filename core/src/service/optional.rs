//! Runs a service that the cluster can do without, and stops only that service if it panics.
//!
//! All nodes get the same messages, so a panic that ended the daemon could end all daemons at once. After a panic,
//! [`Optional`] calls the service no more, because its state is unknown, and answers in its place. At the next tick it
//! drops the service and disconnects its clients, whose calls would otherwise wait forever. If the service has
//! announced a capability, the other members rely on it, so a new ring then tells them that it is gone.

use std::cell::{Cell, OnceCell};
use std::collections::BTreeSet;
use std::sync::Arc;

use evensong_proto::control::{ControlAnswer, ControlRequest};
use evensong_proto::cursor::DecodeError;
use evensong_proto::ids::{ClientId, NodeId};
use evensong_proto::request::is_synchronous;
use evensong_proto::{Status, TotemConfchg};

use super::context::{Context, ControlService, Demand, Outcome, Outgoing, Verdict};
use crate::containment::contain_panic;
use crate::health::Refusal;
use crate::input::Reload;
use crate::map::Change;
use crate::output::{CryptoPhase, LogLevel, Output};
use crate::time::Instant;
use crate::wire::service::Incoming;

/// The characters of a panic's message that are kept. The message becomes part of the health summary.
const MESSAGE_MAX: usize = 200;

/// An optional service.
#[derive(Debug)]
pub struct Optional<S> {
    /// The service's name for operators, without an article.
    title: &'static str,
    /// `None` once the service has been dropped.
    service: Option<S>,
    /// The message of the first panic.
    panic: OnceCell<String>,
    /// The connected clients, until the stop.
    clients: BTreeSet<ClientId>,
    /// Whether the service has ever announced a capability.
    has_announced: Cell<bool>,
    /// Whether the stop has been carried out.
    is_stopped: bool,
    wants_new_ring: bool,
}

impl<S> Optional<S> {
    /// Runs the service that `create` returns.
    pub fn new(title: &'static str, create: impl FnOnce() -> S) -> Optional<S> {
        let panic = OnceCell::new();
        let service = guard(&panic, create);
        let (clients, has_announced) = (BTreeSet::new(), Cell::new(false));
        Optional { title, service, panic, clients, has_announced, is_stopped: false, wants_new_ring: false }
    }

    /// Calls the service. Returns `None` if it panics now or has done so before.
    #[inline]
    pub fn call<T>(&mut self, work: impl FnOnce(&mut S) -> T) -> Option<T> {
        let service = self.service.as_mut()?;
        guard(&self.panic, || work(service))
    }

    /// Like [`Optional::call`], without changing the service.
    #[inline]
    pub fn ask<T>(&self, work: impl FnOnce(&S) -> T) -> Option<T> {
        let service = self.service.as_ref()?;
        guard(&self.panic, || work(service))
    }

    /// The message of a panic that still has to be followed by [`Optional::stop`].
    fn pending_stop(&self) -> Option<&String> {
        self.panic.get().filter(|_| !self.is_stopped)
    }

    fn stop(&mut self, context: &mut Context<'_>) {
        let (Some(message), title) = (self.pending_stop(), self.title) else { return };
        let text =
            format!("Stopped the {title} on this node until the daemon restarts, after an internal error: {message}");
        context.log(LogLevel::Error, "MAIN", text);
        for client in std::mem::take(&mut self.clients) {
            let reason = format!("an internal error has stopped the {title}");
            context.outputs.push_back(Output::Disconnect { client, reason });
        }
        (self.is_stopped, self.wants_new_ring) = (true, self.has_announced.get());
        self.drop_service();
    }

    fn drop_service(&mut self) {
        let service = self.service.take();
        // A panic here only leaks memory. Either the service has already been reported, or the node is ending.
        let _leaked = contain_panic(|| drop(service));
    }
}

impl<S> Drop for Optional<S> {
    fn drop(&mut self) {
        self.drop_service();
    }
}

/// Runs `work` unless `panic` is set, and sets it if `work` panics.
#[inline]
fn guard<T>(panic: &OnceCell<String>, work: impl FnOnce() -> T) -> Option<T> {
    if panic.get().is_some() {
        return None;
    }
    contain_panic(work).map_err(|message| panic.get_or_init(|| message.chars().take(MESSAGE_MAX).collect())).ok()
}

#[deny(clippy::missing_trait_methods, reason = "a default method would silently bypass the service")]
impl<S: ControlService> ControlService for Optional<S> {
    fn connect(&mut self, client: ClientId, context: &mut Context<'_>) {
        if !self.is_stopped {
            self.clients.insert(client);
        }
        self.call(|service| service.connect(client, context));
    }

    fn disconnect(&mut self, client: ClientId, context: &mut Context<'_>) {
        self.clients.remove(&client);
        self.call(|service| service.disconnect(client, context));
    }

    fn on_request(
        &mut self,
        client: ClientId,
        request: ControlRequest,
        context: &mut Context<'_>,
    ) -> Outcome<ControlAnswer> {
        if self.is_stopped && is_synchronous(request.kind()) {
            return Outcome::Refused(Status::Library);
        }
        // A call that panics may have replied already. It gets no second reply, because its client is disconnected.
        self.call(|service| service.on_request(client, request, context)).unwrap_or(Outcome::Later)
    }

    fn deliver(
        &mut self,
        origin: NodeId,
        message: &Incoming<'_>,
        context: &mut Context<'_>,
    ) -> Result<(), DecodeError> {
        self.call(|service| service.deliver(origin, message, context)).unwrap_or(Ok(()))
    }

    fn capabilities(&self) -> u64 {
        let flags = self.ask(S::capabilities).unwrap_or(0);
        self.has_announced.set(self.has_announced.get() || flags != 0);
        flags
    }

    fn take_new_ring_request(&mut self) -> bool {
        self.call(S::take_new_ring_request).unwrap_or_else(|| std::mem::take(&mut self.wants_new_ring))
    }

    fn deadline(&self) -> Option<Instant> {
        self.ask(S::deadline).unwrap_or_else(|| self.pending_stop().map(|_| Instant(0)))
    }

    fn tick(&mut self, context: &mut Context<'_>) {
        self.call(|service| service.tick(context));
        self.stop(context);
    }

    fn refusals(&self) -> Vec<Refusal> {
        let stopped = |message: &String| Refusal::Stopped { service: self.title, message: message.clone() };
        self.ask(S::refusals).unwrap_or_else(|| Vec::from_iter(self.panic.get().map(stopped)))
    }

    /// A contained panic is still a bug, which must fail the test that causes it.
    fn check(&self) {
        self.ask(S::check);
        assert_eq!(self.panic.get(), None, "a panic in the {}", self.title);
    }

    fn in_sync(&self) -> Option<u32> {
        self.ask(S::in_sync)?
    }

    fn needs_sync(&self) -> bool {
        self.ask(S::needs_sync).unwrap_or(false)
    }

    fn is_sync_complete(&self) -> bool {
        self.ask(S::is_sync_complete).unwrap_or(true)
    }

    fn is_leave_delivered(&self) -> bool {
        self.ask(S::is_leave_delivered).unwrap_or(true)
    }

    fn demand(&self) -> Demand {
        self.ask(S::demand).unwrap_or_default()
    }

    fn poll_message(&mut self, size: usize, now: Instant) -> Option<Outgoing> {
        self.call(|service| service.poll_message(size, now))?
    }

    fn defers(&self, request: &ControlRequest) -> bool {
        self.ask(|service| service.defers(request)).unwrap_or(false)
    }

    fn batch(&mut self, client: ClientId, request: &ControlRequest) -> bool {
        self.call(|service| service.batch(client, request)).unwrap_or(false)
    }

    fn start(&mut self, context: &mut Context<'_>) {
        self.call(|service| service.start(context));
    }

    fn leave(&mut self, context: &mut Context<'_>) {
        self.call(|service| service.leave(context));
    }

    fn on_reconfigure(&mut self, context: &mut Context<'_>) {
        self.call(|service| service.on_reconfigure(context));
    }

    fn on_config(&mut self, change: &Arc<TotemConfchg>, context: &mut Context<'_>) {
        self.call(|service| service.on_config(change, context));
    }

    fn process(&mut self, context: &mut Context<'_>) {
        self.call(|service| service.process(context));
    }

    fn activate(&mut self, context: &mut Context<'_>) {
        self.call(|service| service.activate(context));
    }

    fn on_synchronized(&mut self, members: &[(NodeId, u64)], context: &mut Context<'_>) {
        self.call(|service| service.on_synchronized(members, context));
    }

    fn on_verdict(&mut self, verdict: &Verdict, context: &mut Context<'_>) {
        self.call(|service| service.on_verdict(verdict, context));
    }

    fn on_links(&mut self, context: &mut Context<'_>) {
        self.call(|service| service.on_links(context));
    }

    fn reloaded(&mut self, reload: Option<&Reload>, context: &mut Context<'_>) {
        self.call(|service| service.reloaded(reload, context));
    }

    fn logs_reopened(&mut self, ticket: u64, status: Status, context: &mut Context<'_>) {
        self.call(|service| service.logs_reopened(ticket, status, context));
    }

    fn on_crypto(&mut self, phase: CryptoPhase, context: &mut Context<'_>) {
        self.call(|service| service.on_crypto(phase, context));
    }

    fn on_change(&mut self, change: &Change, context: &mut Context<'_>) {
        self.call(|service| service.on_change(change, context));
    }
}
