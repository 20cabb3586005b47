//! The connection table: clients by id, and which of them await a flush, a wake-up or a disconnect.
//!
//! A connection may defer a wake-up, because its client is busy reading and needs none, or because more messages are
//! arriving. The table rechecks deferred wake-ups at short intervals, during which the event loop does not sleep. A
//! wake-up that is *owed* is not urgent or cannot be sent at present, so it waits for a timer.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use evensong_proto::ids::ClientId;

use super::client::Client;
use super::fault::{Fault, FaultKind};
use super::reassembly::Reassembly;
use super::stats::{Counters, Stats};

/// The least time between deferring a wake-up and checking it, and between two such checks.
const DEFERRAL: Duration = Duration::from_micros(5);
/// The wait before an owed wake-up is sent. A client that keeps up has taken its events by then and needs none, and a
/// send that keeps failing costs next to no CPU time.
const OWED_DELAY: Duration = Duration::from_millis(5);

/// All clients.
#[derive(Debug, Default)]
pub struct Clients {
    slots: Vec<Option<Box<Client>>>,
    /// The clients that need a flush, in the order of their first events.
    dirty: VecDeque<ClientId>,
    /// Deferred wake-ups, oldest first.
    deferred: VecDeque<(ClientId, Instant)>,
    /// Owed wake-ups and when they are due, oldest first.
    owed: VecDeque<(ClientId, Instant)>,
    closing: Vec<(ClientId, Fault)>,
    /// Sum of the connections' memory sizes.
    memory: u64,
    pub(super) stats: Stats,
}

impl Clients {
    /// Adds a client under the lowest free id.
    pub(super) fn add(&mut self, client: Client) -> ClientId {
        self.memory += client.connection.memory_size();
        self.stats.active += 1;
        self.stats.connected += 1;
        let slot = self.slots.iter().position(Option::is_none).unwrap_or_else(|| {
            self.slots.push(None);
            self.slots.len() - 1
        });
        self.slots[slot] = Some(Box::new(client));
        ClientId(slot as u32)
    }

    /// Removes a client; dropping the result closes its connection.
    pub fn remove(&mut self, id: ClientId) -> Option<Box<Client>> {
        let client = self.slots.get_mut(id.0 as usize)?.take()?;
        self.memory -= client.connection.memory_size();
        self.stats.active -= 1;
        self.stats.closed += 1;
        self.dirty.retain(|other| *other != id);
        self.deferred.retain(|(other, _)| *other != id);
        self.owed.retain(|(other, _)| *other != id);
        self.closing.retain(|(other, _)| *other != id);
        Some(client)
    }

    /// A client by id.
    #[inline]
    pub fn get(&mut self, id: ClientId) -> Option<&mut Client> {
        self.slots.get_mut(id.0 as usize)?.as_deref_mut()
    }

    /// All ids that may be in use.
    pub fn ids(&self) -> impl Iterator<Item = ClientId> {
        (0..self.slots.len() as u32).map(ClientId)
    }

    /// All clients.
    pub fn iter(&self) -> impl Iterator<Item = (ClientId, &Client)> {
        self.ids().zip(&self.slots).filter_map(|(id, slot)| Some((id, slot.as_deref()?)))
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = &mut Client> {
        self.slots.iter_mut().flatten().map(Box::as_mut)
    }

    /// Runs `action` on a client, unless the client has hung up or is about to be disconnected. If `action` returns a
    /// fault, the client is marked for disconnection.
    #[inline(always)]
    pub fn with<T>(&mut self, id: ClientId, action: impl FnOnce(&mut Client) -> Result<T, Fault>) -> Option<T> {
        let client = self.get(id).filter(|client| !client.closing && !client.gone)?;
        action(client).map_err(|fault| self.close(id, fault)).ok()
    }

    /// Applies a change that may block or unblock a client, and updates its flow-control state.
    #[inline]
    pub(super) fn update_flow(&mut self, id: ClientId, change: impl FnOnce(&mut Client)) {
        let Some(client) = self.get(id) else { return };
        let before = client.is_blocked();
        change(client);
        let blocked = client.is_blocked();
        if blocked != before {
            client.connection.set_flow_control(blocked);
            client.counters.blocked += u64::from(blocked);
            self.stats.blocked += u64::from(blocked);
        }
    }

    /// Makes a client's library refuse further messages.
    pub(super) fn stop_accepting(&mut self, id: ClientId) {
        let Some(client) = self.get(id).filter(|client| client.sends_messages()) else { return };
        client.connection.stop_accepting();
        self.update_flow(id, |client| client.is_stopping = true);
        self.mark_dirty(id);
    }

    /// The sum of `Connection::memory_size` over all current connections.
    pub(super) fn memory(&self) -> u64 {
        self.memory
    }

    /// The totals.
    pub fn stats(&self) -> Stats {
        self.stats
    }

    /// Resets the counters that the cmap key `stats.clear.ipc` covers.
    pub fn clear_stats(&mut self) {
        self.stats.closed = 0;
        for client in self.iter_mut() {
            client.counters = Counters::default();
        }
    }

    /// Marks a client for disconnection and frees its backlog. The client gets no further event, so the dropped backlog
    /// leaves no gap among the events that it receives.
    #[cold]
    pub fn close(&mut self, id: ClientId, fault: Fault) {
        let Some(client) = self.get(id).filter(|client| !client.closing) else { return };
        client.closing = true;
        client.backlog.clear();
        *client.reassembly = Reassembly::default();
        match fault.kind() {
            FaultKind::Slow => self.stats.closed_slow += 1,
            FaultKind::Invalid => self.stats.closed_invalid += 1,
        }
        self.closing.push((id, fault));
    }

    /// The next client that is marked for disconnection.
    pub fn next_closing(&mut self) -> Option<(ClientId, Fault)> {
        self.closing.pop()
    }

    /// Includes a client in the next flush.
    #[inline]
    pub(super) fn mark_dirty(&mut self, id: ClientId) {
        if self.get(id).is_some_and(|client| !std::mem::replace(&mut client.dirty, true)) {
            self.dirty.push_back(id);
        }
    }

    /// Publishes delivered events, with at most one wake-up per client. The client whose event came first goes first,
    /// because a program with two handles may look at one as soon as the other has a later event.
    pub fn flush(&mut self) {
        while let Some(id) = self.dirty.pop_front() {
            let Some(client) = self.get(id) else { continue };
            client.dirty = false;
            if client.flush() {
                self.deferred.push_back((id, Instant::now()));
            }
            self.check_owed(id);
        }
    }

    /// Whether any wake-up is deferred.
    pub fn has_deferred(&self) -> bool {
        !self.deferred.is_empty()
    }

    /// Checks the wake-ups that have been deferred for at least `DEFERRAL`. Each connection decides whether to send its
    /// wake-up, drop it or defer it again.
    pub fn poll_deferred(&mut self, now: Instant) {
        while let Some(&(id, _)) = self.deferred.front().filter(|(_, since)| now.duration_since(*since) >= DEFERRAL) {
            self.deferred.pop_front();
            if self.get(id).is_some_and(|client| client.connection.poll_wakeup()) {
                self.deferred.push_back((id, now));
            }
            self.check_owed(id);
        }
    }

    /// Sends all deferred wake-ups.
    pub fn wake_deferred(&mut self) {
        while let Some((id, _)) = self.deferred.pop_front() {
            if let Some(client) = self.get(id) {
                client.connection.wake();
            }
            self.check_owed(id);
        }
    }

    /// Starts the timer if a client is owed a wake-up. Call this after its connection may have written to its socket.
    #[inline]
    pub(super) fn check_owed(&mut self, id: ClientId) {
        let Some(client) = self.get(id).filter(|client| !client.is_owed && !client.gone) else { return };
        if client.connection.owes_wakeup() {
            client.is_owed = true;
            self.owed.push_back((id, Instant::now() + OWED_DELAY));
        }
    }

    /// When the next owed wake-up is due.
    pub(super) fn owed_deadline(&self) -> Option<Instant> {
        self.owed.front().map(|(_, due)| *due)
    }

    /// Sends the owed wake-ups that are due.
    pub(super) fn send_owed(&mut self, now: Instant) {
        for _ in 0..self.owed.len() {
            let Some(&(id, _)) = self.owed.front().filter(|(_, due)| *due <= now) else { return };
            self.owed.pop_front();
            if let Some(client) = self.get(id) {
                client.is_owed = false;
                client.connection.send_owed_wakeup();
            }
            self.check_owed(id);
        }
    }
}
