//! The outbound path: delivers replies and events, and enforces the memory limits over all clients.
//!
//! An event that does not fit into a client's event queue goes to its backlog. A client beyond its limit is
//! disconnected; it never sees a gap.

use std::net::IpAddr;
use std::rc::Rc;
use std::time::{Duration, Instant};

use evensong_proto::ids::{ClientId, NodeId};
use evensong_proto::{CpgConfchg, Part, Reply, Service, Status, TotemConfchg};
use evensong_shm::Body;

use super::backpressure::{Offer, Space, Verdict, ACTIVE, BEHIND};
use super::chunk::{Chunk, Pool};
use super::client::Client;
use super::clients::Clients;
use super::connection::{Event, Load};
use super::fault::Fault;
use super::listener::Accepted;
use super::reassembly::{Fragment, Outcome, Reservations, STALE};
use super::Limits;

/// The backlog from which a client must read before it sends.
const MUST_READ: u64 = 128 << 20;
/// How long a client may need after a call to be scheduled again.
const AFTER_CALL: Duration = Duration::from_millis(200);
/// The backlog that an active reader may have when the next large message starts.
const READ_AHEAD: u64 = 8 << 20;
/// The backlog from which the token is held, if the reader has made progress within the given time.
const TOKEN_HOLD: (u64, Duration) = (4 << 20, Duration::from_millis(500));
/// A longer gap between two loop iterations while a reader lags means that the daemon was not scheduled.
const PAUSED: Duration = Duration::from_millis(200);

/// The IPC server.
#[derive(Debug)]
pub struct Server {
    /// The connection table.
    pub clients: Clients,
    limits: Limits,
    pool: Pool,
    reservations: Reservations,
    /// The fragment that is being delivered to its recipients, and its shared bytes.
    fragment: Option<(Fragment, Option<Rc<Chunk>>)>,
    /// When incomplete messages are next checked for expiry.
    expiry: Option<Instant>,
    load: Load,
    /// Bytes delivered since no reader was found behind.
    fresh: u64,
    /// Start of the current loop iteration.
    now: Instant,
}

impl Server {
    /// A server without clients.
    pub fn new(limits: Limits) -> Server {
        Server {
            clients: Clients::default(),
            limits,
            pool: Pool::default(),
            reservations: Reservations::default(),
            fragment: None,
            expiry: None,
            load: Load::default(),
            fresh: 0,
            now: Instant::now(),
        }
    }

    /// The active limits.
    pub fn limits(&self) -> &Limits {
        &self.limits
    }

    /// The setting that forbids another connection of `memory` bytes, if any.
    pub(super) fn exhausted_limit(&self, memory: u64) -> Option<&'static str> {
        if self.clients.stats.active >= self.limits.clients_max as u64 {
            return Some("ipc_clients_max");
        }
        (self.clients.memory() + self.pool.used() + memory > self.limits.memory_max).then_some("ipc_memory_max")
    }

    /// Adds a client.
    pub fn add(&mut self, accepted: Accepted) -> ClientId {
        let (load, mut client) = (self.idle_load(), Client::new(accepted, self.pool.clone()));
        client.connection.set_load(load);
        if load.senders.is_power_of_two() {
            self.clients.iter_mut().for_each(|client| client.connection.set_load(load));
        }
        self.clients.add(client)
    }

    /// Sets the load that active clients are told.
    pub fn set_load(&mut self, senders: usize, multi_node: bool) {
        self.load = Load { senders, multi_node };
    }

    pub(super) fn load(&self) -> Load {
        self.load
    }

    /// An idle client may start to send together with all others.
    fn idle_load(&self) -> Load {
        Load { senders: self.clients.stats.active as usize, ..self.load }
    }

    /// Stops polling a client; false if it has a pending request.
    pub fn deactivate(&mut self, id: ClientId) -> bool {
        let load = self.idle_load();
        let Some(client) = self.clients.get(id) else { return true };
        client.active = client.wait.is_some() || !client.connection.prepare_to_sleep();
        if !client.active {
            client.connection.set_load(load);
        }
        !client.active
    }

    /// Starts a loop iteration.
    pub fn tick(&mut self, now: Instant) {
        let gap = now.duration_since(std::mem::replace(&mut self.now, now));
        if gap >= PAUSED {
            self.clients.iter_mut().for_each(|client| client.backpressure.discount(gap));
        }
        if self.expiry.take_if(|due| now >= *due).is_some() {
            self.clients.iter_mut().for_each(|client| client.reassembly.expire(now, false));
            self.pool.trim();
            self.expiry = self.clients.iter().any(|(_, client)| !client.reassembly.is_empty()).then(|| now + STALE);
        }
        if self.pool.has_cache() {
            self.expiry.get_or_insert(now + STALE);
        }
        self.clients.poll_deferred(now);
    }

    /// When [`Server::tick`] is due at the latest.
    pub fn deadline(&self) -> Option<Instant> {
        self.expiry
    }

    /// Answers a client's oldest call. Earlier events can be dispatched when the call returns.
    pub fn reply(&mut self, id: ClientId, reply: &Reply) {
        if self.clients.get(id).is_some_and(|client| !matches!(client.service, Service::Cpg | Service::Evs)) {
            // So can those of other connections, which may track a key that this call has set.
            self.clients.flush();
        }
        let Some(client) = self.clients.get(id) else { return };
        if client.dirty && client.flush() {
            client.connection.wake();
        }
        client.counters.responses += 1;
        client.answered = Some(self.now);
        if let Err(fault) = client.connection.reply(reply) {
            self.clients.close(id, fault);
        }
    }

    /// Delivers an event.
    #[inline]
    pub fn deliver(&mut self, to: ClientId, event: &Event<'_>) {
        let pushed = self.clients.with(to, |client| {
            let before = client.backlog.record_bytes();
            client.counters.events += 1;
            client.connection.push(event, &mut client.backlog)?;
            Ok(client.backlog.record_bytes() - before)
        });
        let Some(queued) = pushed else { return };
        self.fresh += u64::from(match event {
            Event::CpgDeliver { payload, .. } => payload.len(),
            Event::EvsDeliver { data, .. } => data.len(),
            _ => 0,
        });
        self.clients.stats.events += 1;
        self.clients.mark_dirty(to);
        if queued > 0 {
            self.on_backlogged(to, queued);
        }
    }

    /// Delivers a change of the client's group; `stays`: it is still a member.
    pub fn deliver_confchg(&mut self, to: ClientId, change: &CpgConfchg, stays: bool) {
        if let Some(client) = self.clients.get(to) {
            client.reassembly.on_confchg(change, stays, self.now);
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
        if self.fragment.as_ref().is_none_or(|(current, _)| *current != fragment) {
            self.fragment = Some((fragment, self.store(fragment.payload.len(), data)));
        }
        let (now, stored) = (self.now, self.fragment.as_ref().and_then(|(_, stored)| stored.clone()));
        self.expiry.get_or_insert(now + STALE);
        self.clients.stats.events += 1;
        self.fresh += u64::from(fragment.payload.len());
        self.clients.with(to, |client| {
            client.counters.events += 1;
            match client.reassembly.add(fragment, stored, now) {
                Outcome::Incomplete => {}
                Outcome::Complete(fragments) => client.backlog.push_message(fragments),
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
        self.drain_backlog(to);
        let Limits { backlog_max, reader_timeout, .. } = self.limits;
        self.clients.with(to, |client| {
            if client.backlog.bytes() > backlog_max {
                client.backpressure.lags(client.connection.level()?, true, false, now);
                if client.backpressure.stalled(now) >= Some(reader_timeout)
                    && !client.was_in_call(reader_timeout, now)?
                {
                    return Err(backlog_exceeded());
                }
            }
            Ok(())
        });
    }

    /// Ends the outputs of one input; payloads lose their identity.
    #[inline]
    pub fn end_outputs(&mut self) {
        if self.fragment.is_some() {
            self.fragment = None;
        }
    }

    /// Stores a delivered fragment. Clients with a large backlog make way for it, or all recipients would lose it.
    fn store(&mut self, len: u32, data: &[Body<'_>]) -> Option<Rc<Chunk>> {
        while !self.has_fragment_memory(len.into()) {
            self.close_largest_backlog(READ_AHEAD)?;
        }
        let mut chunk = self.pool.allocate(len as usize)?;
        chunk.append(data);
        Some(Rc::new(chunk))
    }

    /// Checks that there is memory for a fragment of a local sender.
    pub(super) fn admit_fragment(&mut self, id: ClientId, fragment: Fragment) -> Result<(), Status> {
        let first = fragment.part == Part::First;
        if first && u64::from(fragment.total) > self.fragments_max() {
            return Err(Status::TooBig);
        }
        if !first && self.clients.get(id).is_some_and(|client| client.reassembly.has_lost(fragment.from)) {
            return Err(Status::Interrupt);
        }
        let needed = self.reservations.needed(id, fragment, self.now);
        if !self.has_fragment_memory(needed) {
            return Err(Status::TryAgain);
        }
        self.reservations.accept(id, fragment, self.now);
        Ok(())
    }

    fn has_fragment_memory(&mut self, len: u64) -> bool {
        if self.pool.used() + len > self.fragments_max() {
            self.clients.iter_mut().for_each(|client| client.reassembly.expire(self.now, true));
        }
        self.pool.used() + len <= self.fragments_max()
    }

    /// The limit on all backlogs and fragments together.
    fn pool_max(&self) -> u64 {
        self.limits.kept_max.min(self.limits.memory_max.saturating_sub(self.clients.memory()))
    }

    /// Fragments leave a part of the pool to other events.
    fn fragments_max(&self) -> u64 {
        self.pool_max() / 4 * 3
    }

    fn must_read_from(&self) -> u64 {
        MUST_READ.min(self.pool_max() / 4)
    }

    /// Enforces the limits after a backlog has grown by `bytes`.
    pub(super) fn on_backlogged(&mut self, id: ClientId, bytes: u64) {
        if self.pool.used() > self.pool_max() {
            self.close_largest_backlog(0);
        }
        self.clients.with(id, |client| {
            client.counters.backlogged += 1;
            if client.was_in_call(AFTER_CALL, self.now)? {
                client.excused += bytes;
            } else if client.backlog.record_bytes().saturating_sub(client.excused) > self.limits.backlog_max {
                return Err(backlog_exceeded());
            }
            Ok(())
        });
        self.drain_backlog(id);
    }

    /// Disconnects the client with the largest backlog, if that exceeds `least` bytes.
    fn close_largest_backlog(&mut self, least: u64) -> Option<ClientId> {
        let sizes = self.clients.iter().map(|(id, client)| (client.backlog.bytes(), id));
        let (bytes, id) = sizes.max().filter(|(bytes, _)| *bytes > least)?;
        let reason = format!(
            "the memory for unread events is exhausted (evensong.ipc_memory_max), and its backlog of {bytes} bytes \
             is the largest"
        );
        self.clients.close(id, Fault::slow(reason));
        Some(id)
    }

    /// Moves as much of a client's backlog into its event queue as fits.
    pub fn drain_backlog(&mut self, id: ClientId) {
        if self.clients.get(id).is_none_or(|client| client.backlog.is_empty()) {
            return;
        }
        let must_read_from = self.must_read_from();
        self.clients.with(id, |client| {
            let before = client.backlog.len();
            client.drain_backlog()?;
            client.must_read = client.backlog.record_bytes() >= must_read_from;
            if (1..before).contains(&client.backlog.len()) {
                client.backpressure.lags(client.connection.level()?, true, false, self.now);
            }
            Ok(())
        });
        self.clients.mark_dirty(id);
    }

    /// Whether all recipients accept a message of `len` bytes from a local sender.
    #[inline]
    pub(super) fn accepts(&mut self, from: ClientId, recipients: &[ClientId], len: u32) -> bool {
        let now = self.now;
        // Every recipient is asked, so that their timeouts run concurrently.
        let mut accepted = true;
        for to in recipients {
            let lags = |client: &mut Client| {
                Ok(client.backpressure.stalled(now).is_some() || client.space(len)? != Space::Free)
            };
            accepted &= self.clients.with(*to, lags) != Some(true) || self.lagging_accepts(from, *to, len);
        }
        for to in recipients.iter().filter(|to| !accepted && **to != from) {
            // Stalled readers fill up within a few messages of each other.
            self.clients.with(*to, |client| {
                let level = client.connection.level()?;
                if client.backpressure.stalled(now).is_none() && level.occupied > self.limits.ring_size / 2 {
                    client.backpressure.lags(level, true, true, now);
                }
                Ok(())
            });
        }
        accepted
    }

    fn lagging_accepts(&mut self, from: ClientId, to: ClientId, len: u32) -> bool {
        self.drain_backlog(to);
        let sender_in_call = self.clients.with(from, |sender| Ok(sender.connection.level()?.in_call)) == Some(true);
        let in_call_max = self.must_read_from() * if sender_in_call { 2 } else { 1 } + u64::from(len) + 256;
        let accepts = self.clients.with(to, |client| {
            client.connection.notify_on_space();
            let (level, backlog) = (client.connection.level()?, client.backlog.record_bytes() + u64::from(len) + 256);
            let offer = Offer { space: client.space(len)?, own: to == from, backlog, in_call_max };
            match client.backpressure.decide(offer, level, &self.limits, self.now) {
                Verdict::Disconnect(stalled) => Err(Fault::slow(format!(
                    "it has not read its events for {} ms while senders were blocked (evensong.reader_timeout_ms)",
                    stalled.as_millis()
                ))),
                verdict => Ok(verdict == Verdict::Accept),
            }
        });
        accepts != Some(false)
    }

    /// Whether a reader is fast enough for the next large message to start while it reads.
    pub(super) fn keeps_up(&mut self, id: ClientId) -> bool {
        let keeps_up = |client: &Client| {
            client.backlog.bytes() < READ_AHEAD && client.backpressure.stalled(self.now) < Some(ACTIVE)
        };
        self.clients.get(id).is_some_and(|client| keeps_up(client))
    }

    /// The shortest stall among lagging readers, which the loop must poll.
    pub fn shortest_stall(&self, now: Instant) -> Option<Duration> {
        self.clients.iter().filter_map(|(_, client)| client.backpressure.stalled(now)).min()
    }

    /// Drains the backlogs of lagging readers.
    pub fn poll_lagging(&mut self, now: Instant) {
        for id in self.clients.ids() {
            if self.clients.get(id).is_some_and(|client| client.backpressure.stalled(now).is_some()) {
                self.drain_backlog(id);
                self.clients.with(id, |client| {
                    let level = client.connection.level()?;
                    let caught_up = client.backlog.is_empty() && level.occupied <= level.quota / 2;
                    client.backpressure.relax(caught_up, self.limits.reader_timeout * 2, now);
                    Ok(())
                });
            }
        }
    }

    /// Whether the token should be held for a reader that is behind but reading.
    pub fn holds_token(&mut self, now: Instant) -> bool {
        if self.fresh >= u64::from(BEHIND / 2) {
            let catching_up = |client: &mut Client| {
                client.connection.level().is_ok_and(|level| client.backpressure.is_catching_up(level, now))
            };
            if self.clients.iter_mut().any(catching_up) {
                return true;
            }
            self.fresh = 0;
        }
        if self.pool.used() < TOKEN_HOLD.0 {
            return false;
        }
        self.poll_lagging(now);
        self.clients.iter().any(|(_, client)| {
            client.backpressure.stalled(now).is_some_and(|stalled| stalled < TOKEN_HOLD.1)
                && client.backlog.bytes() >= TOKEN_HOLD.0.min(self.limits.backlog_max / 4)
        })
    }
}

fn backlog_exceeded() -> Fault {
    Fault::slow("its unread events exceed evensong.reader_backlog_max")
}
