//! The outbound path: delivers replies and events, and enforces the memory limit over all clients.
//!
//! An event that does not fit into a client's event queue goes to its backlog, a queue in the daemon's memory. The
//! node's flow control enforces the limits of each single client.

use std::net::IpAddr;
use std::rc::Rc;
use std::time::{Duration, Instant};

use evensong_core::node::Node;
use evensong_proto::ids::{ClientId, NodeId};
use evensong_proto::{CpgConfchg, Part, Payload, Reply, Service, Status, TotemConfchg};
use evensong_shm::Body;

use super::backlog::SharedBody;
use super::budget::CopyBudget;
use super::burst::{next_payload, Burst};
use super::chunk::{Chunk, Pool};
use super::client::{Accepted, Client};
use super::clients::Clients;
use super::connection::{Event, Load};
use super::fault::Fault;
use super::monitor::Monitor;
use super::reassembly::{Fragment, Outcome, Reservations, STALE};
use super::Limits;

/// How often cached chunks are returned to the system.
const TRIM_EVERY: Duration = Duration::from_secs(1);
/// A client whose backlog has at most this many bytes is never disconnected to free memory for a fragment.
const BACKLOG_SPARED: u64 = 8 << 20;

/// Both clocks at the start of a loop iteration.
#[derive(Clone, Copy, Debug)]
pub struct Now {
    /// The monotonic system clock.
    pub system: Instant,
    /// The clock of the protocol core, which includes suspend.
    pub core: evensong_core::time::Instant,
}

/// Where a client's event has gone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Placement {
    EventQueue,
    Backlog,
}

/// The result of an attempt to copy a whole burst into a client's event queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum BurstOutcome {
    Pushed,
    /// The event queue cannot take the burst as a whole, or earlier events wait in the backlog.
    NoSpace,
    /// The client has hung up or is being disconnected.
    ClientGone,
}

/// The result of an attempt to free memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Relief {
    /// Backlogs have shrunk, or a client has been disconnected.
    Freed,
    /// A further attempt would be useless.
    Exhausted,
}

/// The copy of a payload that all its recipients share.
#[derive(Debug)]
struct SharedCopy {
    payload: Payload,
    /// It is `None` if there was no memory for the copy.
    chunk: Option<Rc<Chunk>>,
}

/// The IPC server.
#[derive(Debug)]
pub struct Server {
    /// The connection table.
    pub clients: Clients,
    limits: Limits,
    pool: Pool,
    /// When the cache of the pool was last emptied.
    trimmed: Instant,
    reservations: Reservations,
    /// The copy of the payload that is being delivered.
    shared: Option<SharedCopy>,
    budget: CopyBudget,
    /// When incomplete messages are next checked for expiry.
    expiry: Option<Instant>,
    /// The load that is reported to active clients' connections.
    pub load: Load,
    monitor: Monitor,
    /// Whether [`Server::stop_accepting`] has been called.
    is_stopping: bool,
    /// See [`Server::drain_progress`].
    pub(super) drain_progress: u64,
    /// See [`Server::notes`].
    pub(super) notes: u64,
    /// Start of the current loop iteration.
    now: Now,
}

impl Server {
    /// A server without clients.
    pub fn new(limits: Limits) -> Server {
        Server {
            clients: Clients::default(),
            limits,
            pool: Pool::default(),
            trimmed: Instant::now(),
            reservations: Reservations::default(),
            shared: None,
            budget: CopyBudget::new(Instant::now()),
            expiry: None,
            load: Load::default(),
            monitor: Monitor::default(),
            is_stopping: false,
            drain_progress: 0,
            notes: 0,
            now: Now { system: Instant::now(), core: evensong_core::time::Instant(0) },
        }
    }

    /// The active limits.
    pub fn limits(&self) -> &Limits {
        &self.limits
    }

    /// The setting that forbids another connection of `memory` bytes, if any. Both limits are raised by a `reserve`
    /// of such connections.
    pub fn exhausted_limit(&self, memory: u64, reserve: usize) -> Option<&'static str> {
        if self.clients.stats.active >= (self.limits.clients_max + reserve) as u64 {
            return Some("ipc_clients_max");
        }
        let memory_max = self.limits.memory_max.saturating_add(memory * reserve as u64);
        if self.clients.memory() + self.pool.used() + memory > memory_max {
            return Some("ipc_memory_max");
        }
        None
    }

    /// Adds a client.
    pub fn add(&mut self, accepted: Accepted) -> ClientId {
        let load = self.idle_load();
        let mut client = Client::new(accepted, self.pool.clone());
        client.connection.set_load(load);
        // A native connection's quota depends on the number of senders rounded up to a power of two, so the other
        // clients need an update only at those steps.
        if load.senders.is_power_of_two() {
            for other in self.clients.iter_mut() {
                other.connection.set_load(load);
            }
        }
        let id = self.clients.add(client);
        if self.is_stopping {
            self.clients.stop_accepting(id);
        }
        id
    }

    /// Refuses all further messages and joins, because the daemon is stopping.
    pub fn stop_accepting(&mut self) {
        self.is_stopping = true;
        for id in self.clients.ids() {
            self.clients.stop_accepting(id);
        }
        self.clients.flush();
    }

    /// Whether a client may have queued messages that its library has reported as sent.
    pub fn has_messages(&mut self) -> bool {
        self.clients.iter_mut().any(|client| client.sends_messages() && client.connection.has_accepted_requests())
    }

    /// How often the queue of such a client has advanced since [`Server::stop_accepting`].
    pub fn drain_progress(&self) -> u64 {
        self.drain_progress
    }

    /// How many notes the clients have submitted.
    pub fn notes(&self) -> u64 {
        self.notes
    }

    /// The process id of each client that has such messages, and their number.
    pub fn queued_messages(&mut self) -> impl Iterator<Item = (u32, u64)> + '_ {
        let counts = self.clients.iter_mut().map(|client| (client.pid, client.connection.queued_messages()));
        counts.filter(|(_, count)| *count > 0)
    }

    /// The load for an idle client. It assumes that all clients send, because they may all start at once.
    fn idle_load(&self) -> Load {
        Load { senders: self.clients.stats.active as usize, ..self.load }
    }

    /// Stops polling a client. Returns false, and leaves it active, if it has a pending request or waits for flow
    /// control.
    pub fn deactivate(&mut self, id: ClientId) -> bool {
        let load = self.idle_load();
        let Some(client) = self.clients.get(id) else { return true };
        let may_sleep = if client.wait.is_some() { false } else { client.connection.prepare_to_sleep() };
        client.active = !may_sleep;
        if may_sleep {
            client.connection.set_load(load);
        }
        may_sleep
    }

    /// Starts a loop iteration, and schedules a check of the clients that are behind in reading. That check runs in
    /// `end_outputs`, so the caller must route the node's outputs afterwards.
    pub fn tick(&mut self, now: Now) {
        self.now = now;
        let now = now.system;
        self.budget = CopyBudget::new(now);
        self.monitor.schedule_watched(now);
        if self.expiry.is_some_and(|due| now >= due) {
            self.expire_incomplete_messages(now);
        }
        if self.trim_due().is_some_and(|due| now >= due) {
            self.pool.trim();
            self.trimmed = now;
        }
        self.clients.poll_deferred(now);
        self.clients.send_owed(now);
    }

    fn expire_incomplete_messages(&mut self, now: Instant) {
        self.expiry = None;
        for client in self.clients.iter_mut() {
            client.reassembly.expire(now, false);
            if !client.reassembly.is_empty() {
                self.expiry = Some(now + STALE);
            }
        }
    }

    /// When [`Server::tick`] is due at the latest.
    pub fn deadline(&self) -> Option<Instant> {
        let poll = self.monitor.longest_sleep(self.load.multi_node).map(|sleep| self.now.system + sleep);
        poll.into_iter().chain(self.expiry).chain(self.trim_due()).chain(self.clients.owed_deadline()).min()
    }

    fn trim_due(&self) -> Option<Instant> {
        if !self.pool.has_cache() {
            return None;
        }
        Some(self.trimmed + TRIM_EVERY)
    }

    /// Answers a client's oldest call. The client's earlier events are published first, so that it can dispatch them as
    /// soon as the call returns.
    pub fn reply(&mut self, id: ClientId, reply: &Reply) {
        if self.clients.get(id).is_some_and(|client| !matches!(client.service, Service::Cpg | Service::Evs)) {
            // For services other than cpg and evs, the events of all other connections are published first too, because
            // those connections may track a key that this call has set.
            self.clients.flush();
        }
        self.clients.stats.responses += 1;
        let Some(client) = self.clients.get(id) else { return };
        if client.dirty {
            client.flush();
        }
        client.connection.wake();
        client.counters.responses += 1;
        if let Err(fault) = client.connection.reply(reply) {
            self.clients.close(id, fault);
        }
        self.clients.check_owed(id);
    }

    /// Whether this iteration has used up its time for copying events.
    pub fn is_over_budget(&self) -> bool {
        self.budget.is_spent()
    }

    /// Delivers the event for a message. Once the copy budget is spent, the remaining recipients share one copy in
    /// their backlogs, provided that this saves memory and fits below `pool_target`.
    #[inline(always)]
    pub fn deliver_message(&mut self, to: ClientId, payload: Payload, event: &Event<'_>) {
        if self.budget.is_spent() {
            let is_worth_sharing = self.budget.is_worth_sharing(payload);
            if is_worth_sharing {
                self.deliver_shared(to, payload, event);
                return;
            }
        }
        self.deliver(to, event);
    }

    #[cold]
    fn deliver_shared(&mut self, to: ClientId, payload: Payload, event: &Event<'_>) {
        let fits_in_pool = self.pool.used() + u64::from(payload.len()) <= self.pool_target();
        let body = if fits_in_pool { self.share(payload, event.message()) } else { None };
        self.deliver_event(to, event, body.as_ref());
    }

    /// The copy of a payload that all its recipients share. The first recipient's call makes it.
    fn share(&mut self, payload: Payload, data: &[Body<'_>]) -> Option<Rc<Chunk>> {
        if let Some(copy) = &self.shared {
            if copy.payload == payload {
                return copy.chunk.clone();
            }
        }
        let chunk = self.store(payload.len(), data);
        self.shared = Some(SharedCopy { payload, chunk: chunk.clone() });
        chunk
    }

    /// Delivers an event.
    #[inline(always)]
    pub fn deliver(&mut self, to: ClientId, event: &Event<'_>) {
        self.deliver_event(to, event, None);
    }

    /// Delivers an event. If its message has a `shared` copy, the event goes to the backlog and refers to that copy.
    #[inline(always)]
    fn deliver_event(&mut self, to: ClientId, event: &Event<'_>, shared: SharedBody<'_>) {
        let (origin, len) = match *event {
            Event::CpgDeliver { node, payload, .. } => (Some(node), payload.len()),
            Event::EvsDeliver { node, data } => (Some(node), data.len()),
            _ => (None, 0),
        };
        let placement = self.clients.with(to, |client| {
            let before = client.backlog.bytes();
            client.counters.events += 1;
            client.connection.push(event, shared, &mut client.backlog)?;
            let queued = client.backlog.bytes() - before;
            let is_own = match origin {
                Some(origin) => client.lag.claim(origin, len),
                None => false,
            };
            if is_own && queued > 0 {
                client.backlog.mark_own(queued);
            }
            let is_full = is_nearly_full(client, len)?;
            let is_measurement_due = client.lag.delivered(len);
            let starts_backlog = before == 0 && queued > 0;
            if is_measurement_due || is_full || starts_backlog {
                self.monitor.schedule(to, is_full);
            }
            if queued == 0 {
                return Ok(Placement::EventQueue);
            }
            client.counters.backlogged += 1;
            Ok(Placement::Backlog)
        });
        self.budget.charge(len.into());
        self.clients.stats.events += 1;
        self.clients.mark_dirty(to);
        if placement == Some(Placement::Backlog) {
            self.enforce_pool_max();
        }
    }

    /// If the backlogs have grown beyond their common limit, frees memory until they fit again.
    #[inline(always)]
    fn enforce_pool_max(&mut self) {
        while self.pool.used() > self.pool_max() {
            let relief = self.free_memory(0);
            if relief == Relief::Exhausted {
                return;
            }
        }
    }

    /// Delivers a burst that has just been ordered. `own` is true if `to` is its sender.
    pub fn deliver_burst(&mut self, to: ClientId, burst: &Burst<'_>, own: bool) {
        match self.push_burst(to, burst) {
            BurstOutcome::Pushed | BurstOutcome::ClientGone => {
                self.clients.stats.events += burst.lens.len() as u64;
                self.clients.mark_dirty(to);
            }
            BurstOutcome::NoSpace => self.deliver_one_by_one(to, burst, own),
        }
    }

    /// Copies a burst into a client's event queue, either as a whole or not at all.
    #[inline(always)]
    fn push_burst(&mut self, to: ClientId, burst: &Burst<'_>) -> BurstOutcome {
        let size = burst.records.len();
        let outcome = self.clients.with(to, |client| {
            if !client.backlog.is_empty() {
                return Ok(BurstOutcome::NoSpace);
            }
            let is_pushed = client.connection.push_burst(burst)?;
            if !is_pushed {
                return Ok(BurstOutcome::NoSpace);
            }
            client.counters.events += burst.lens.len() as u64;
            let is_full = is_nearly_full(client, size)?;
            let is_measurement_due = client.lag.delivered(size);
            if is_measurement_due || is_full {
                self.monitor.schedule(to, is_full);
            }
            Ok(BurstOutcome::Pushed)
        });
        outcome.unwrap_or(BurstOutcome::ClientGone)
    }

    /// Delivers each message of a burst as an event of its own, which can go to the backlog.
    #[inline(always)]
    fn deliver_one_by_one(&mut self, to: ClientId, burst: &Burst<'_>, own: bool) {
        let node = burst.node;
        let mut records = burst.records;
        for &len in burst.lens {
            let data = next_payload(&mut records, len);
            if own {
                if let Some(client) = self.clients.get(to) {
                    client.lag.sent(node, data.len());
                }
            }
            let payload = Payload::Caller { key: 0, len: data.len() };
            match burst.pid {
                Some(pid) => self.deliver(to, &Event::CpgDeliver { node, pid, payload, data: &[data] }),
                None => self.deliver(to, &Event::EvsDeliver { node, data }),
            }
        }
    }

    /// Delivers a change of the client's group. `stays` is true if the client is still a member.
    pub fn deliver_confchg(&mut self, to: ClientId, change: &CpgConfchg, stays: bool) {
        if let Some(client) = self.clients.get(to) {
            client.reassembly.on_confchg(change, stays, self.now.system);
        }
        self.deliver(to, &Event::CpgConfchg(change));
    }

    /// Delivers a change of the ring to an evs client.
    pub fn deliver_evs_confchg(&mut self, to: ClientId, change: &TotemConfchg, addresses: &[(NodeId, IpAddr)]) {
        if let Some(client) = self.clients.get(to) {
            client.connection.set_addresses(addresses);
        }
        self.deliver(to, &Event::EvsConfchg(change));
    }

    /// Takes a fragment for a client, which gets the message once it is complete.
    #[cold]
    pub fn deliver_fragment(&mut self, to: ClientId, fragment: Fragment, data: &[Body<'_>]) {
        let now = self.now.system;
        let stored = self.share(fragment.payload, data);
        self.expiry.get_or_insert(now + STALE);
        self.clients.stats.events += 1;
        self.clients.with(to, |client| {
            client.counters.events += 1;
            match client.reassembly.add(fragment, stored, now) {
                Outcome::Incomplete => {}
                Outcome::Complete(fragments) => {
                    client.backlog.push_message(fragments);
                    let is_own = client.lag.claim(fragment.from.0, fragment.total);
                    if is_own {
                        client.backlog.mark_own(fragment.total.into());
                    }
                    self.monitor.schedule(to, false);
                }
                Outcome::Lost => {
                    let Fragment { from: (NodeId(node), pid), total, .. } = fragment;
                    return Err(Fault::slow(format!(
                        "no memory for a message of {total} bytes from process {pid} on node {node} \
                         (evensong.ipc_memory_max)"
                    )));
                }
            }
            Ok(())
        });
    }

    /// Called after the last output of an input. Drops the shared payload copy, whose `Payload` handle is valid only
    /// for that input, and reports the scheduled readers to the node. Returns true if the node may have new outputs.
    #[inline]
    pub fn end_outputs(&mut self, node: &mut Node) -> bool {
        let due = self.shared.is_some() || self.monitor.is_due();
        if due {
            self.report(node);
        }
        due
    }

    #[inline(never)]
    fn report(&mut self, node: &mut Node) {
        self.shared = None;
        let free = self.pool_target().saturating_sub(self.pool.used());
        self.monitor.report(&mut self.clients, node, self.now.core, &mut self.budget, free, self.load.multi_node);
    }

    /// Whether the levels of readers wait to be reported.
    pub fn has_reports(&self) -> bool {
        self.monitor.is_due()
    }

    /// If a client is behind or has a backlog, schedules it to have its backlog drained and its level reported after
    /// the next outputs. Also schedules a wake-up that the client is owed.
    pub fn poll_reader(&mut self, id: ClientId) {
        self.clients.check_owed(id);
        if self.clients.get(id).is_some_and(|client| client.lag.is_behind() || !client.backlog.is_empty()) {
            self.monitor.schedule(id, false);
        }
    }

    /// Stores a delivered payload. If memory is short, clients with a large backlog are disconnected, because otherwise
    /// all recipients would lose the message.
    fn store(&mut self, len: u32, data: &[Body<'_>]) -> Option<Rc<Chunk>> {
        while !self.has_fragment_memory(len.into()) {
            let relief = self.free_memory(BACKLOG_SPARED);
            if relief == Relief::Exhausted {
                return None;
            }
        }
        let mut chunk = self.pool.allocate(len as usize)?;
        chunk.append(data);
        Some(Rc::new(chunk))
    }

    /// Checks that there is memory for a fragment of a local sender, and reserves memory for the rest of its message.
    /// Fails with `CS_ERR_INTERRUPT` if earlier fragments of that message have been dropped.
    pub(super) fn admit_fragment(&mut self, id: ClientId, fragment: Fragment) -> Result<(), Status> {
        let first = fragment.part == Part::First;
        if first && u64::from(fragment.total) > self.pool_target() {
            return Err(Status::TooBig);
        }
        if !first && self.clients.get(id).is_some_and(|client| client.reassembly.has_lost(fragment.from)) {
            return Err(Status::Interrupt);
        }
        let needed = self.reservations.needed(id, fragment, self.now.system);
        if !self.has_fragment_memory(needed) {
            return Err(Status::TryAgain);
        }
        self.reservations.accept(id, fragment, self.now.system);
        Ok(())
    }

    /// Whether `len` more bytes fit below `pool_target`. If they do not fit at first, stalled messages are expired.
    fn has_fragment_memory(&mut self, len: u64) -> bool {
        if self.pool.used() + len > self.pool_target() {
            for client in self.clients.iter_mut() {
                client.reassembly.expire(self.now.system, true);
            }
        }
        self.pool.used() + len <= self.pool_target()
    }

    /// The limit on all backlogs and fragments together.
    fn pool_max(&self) -> u64 {
        self.limits.backlog_max.min(self.limits.memory_max.saturating_sub(self.clients.memory()))
    }

    /// The pool usage at which senders are blocked. The remainder is for events that flow control cannot stop.
    fn pool_target(&self) -> u64 {
        self.pool_max() / 4 * 3
    }

    /// Moves as much as fits from all backlogs into the event queues, even if the copy budget is spent: a long
    /// iteration is better than a lost client. If that frees nothing, it disconnects the client with the largest
    /// backlog, provided that this backlog exceeds `least` bytes. Messages that a client has sent itself do not count
    /// towards its backlog here.
    #[cold]
    fn free_memory(&mut self, least: u64) -> Relief {
        let before = self.pool.used();
        for id in self.clients.ids() {
            self.clients.with(id, |client| client.backlog.drain(|entry| client.connection.push_queued(entry)));
            self.clients.mark_dirty(id);
        }
        if self.pool.used() < before {
            return Relief::Freed;
        }
        let sizes = self.clients.iter().map(|(id, client)| (client.backlog.bytes() - client.backlog.own_bytes(), id));
        let Some((bytes, id)) = sizes.max() else { return Relief::Exhausted };
        if bytes <= least {
            return Relief::Exhausted;
        }
        let reason = format!(
            "the memory for unread events is exhausted (evensong.ipc_memory_max), and its backlog of {bytes} bytes \
             is the largest"
        );
        self.clients.close(id, Fault::slow(reason));
        Relief::Freed
    }
}

/// Whether a client's event queue is about to fill up, after an event of `len` bytes. Reporting that slows the senders
/// before the next message has to go through the backlog. The queue is probed only at intervals.
#[inline(always)]
fn is_nearly_full(client: &mut Client, len: u32) -> Result<bool, Fault> {
    let Some(needed) = client.lag.probe(len) else { return Ok(false) };
    let fits = client.connection.fits(needed)?;
    Ok(!fits)
}
