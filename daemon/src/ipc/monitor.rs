//! Watches the clients that are behind in reading their events: moves events from their backlogs to their event queues,
//! and reports their fill levels to the node's flow control. Flow control may *pace* senders, that is, hold them
//! briefly while a reader catches up.

use std::time::{Duration, Instant};

use evensong_core::input::{Input, ReaderLevel};
use evensong_core::node::Node;
use evensong_core::time::Instant as CoreInstant;
use evensong_proto::ids::ClientId;

use super::budget::CopyBudget;
use super::client::Client;
use super::clients::Clients;
use super::fault::Fault;

/// Least time between two polls of readers for which no sender is being paced.
const RELAXED: Duration = Duration::from_millis(1);
/// Longest sleep of the event loop while senders are paced on a ring of several nodes.
const PACED_MULTI_NODE: Duration = Duration::from_micros(150);
/// The same on a single node. It can be longer there, because the reader wakes the daemon when it has caught up.
const PACED_ONE_NODE: Duration = Duration::from_millis(5);

/// The readers that need attention.
#[derive(Debug, Default)]
pub struct Monitor {
    /// Readers to measure next, and whether their event queue was found full.
    due: Vec<(ClientId, bool)>,
    /// Readers that are behind, sorted by id. The flag (`urgent`) is true if senders are being paced for that reader.
    watched: Vec<(ClientId, bool)>,
    /// When all readers in `watched` were last polled.
    polled: Option<Instant>,
    /// The first reader with a backlog that `report` reached after the copy budget was spent. The next iteration starts
    /// there.
    resume_at: Option<ClientId>,
    /// The client id at which `report` starts in this iteration. Lower ids come last.
    first: u32,
}

impl Monitor {
    /// Includes a reader in the next [`Monitor::report`].
    pub fn schedule(&mut self, id: ClientId, full: bool) {
        if self.due.last() != Some(&(id, full)) {
            self.due.push((id, full));
        }
    }

    /// Schedules the readers that are behind. Those for which no sender is being paced are included only once per
    /// `RELAXED`, or if the last iteration ran out of time.
    pub fn schedule_watched(&mut self, now: Instant) {
        let resume_at = self.resume_at.take();
        if self.watched.is_empty() {
            return;
        }
        self.first = resume_at.map_or(0, |id| id.0);
        let all = resume_at.is_some() || self.polled.is_none_or(|at| now.duration_since(at) >= RELAXED);
        if all {
            self.polled = Some(now);
        }
        self.due.extend(self.watched.iter().filter(|(_, urgent)| all || *urgent).map(|(id, _)| (*id, false)));
    }

    /// Whether any reader is scheduled.
    #[inline]
    pub fn is_due(&self) -> bool {
        !self.due.is_empty()
    }

    /// The longest time for which the event loop may sleep. Returns `None` if no reader limits the sleep.
    pub fn longest_sleep(&self, multi_node: bool) -> Option<Duration> {
        if self.is_due() || self.resume_at.is_some() {
            return Some(Duration::ZERO);
        }
        self.watched.iter().any(|(_, urgent)| *urgent).then_some(if multi_node {
            PACED_MULTI_NODE
        } else {
            PACED_ONE_NODE
        })
    }

    /// Measures and reports the scheduled readers. `free` is the memory that is left for backlogs.
    pub fn report(
        &mut self,
        clients: &mut Clients,
        node: &mut Node,
        now: CoreInstant,
        budget: &mut CopyBudget,
        free: u64,
        multi_node: bool,
    ) {
        self.due.sort_unstable_by_key(|(id, full)| (id.0.wrapping_sub(self.first), !*full));
        self.due.dedup_by_key(|(id, _)| *id);
        for (id, full) in self.due.drain(..) {
            if clients.get(id).is_some_and(|client| !client.backlog.is_empty()) {
                clients.mark_dirty(id);
                self.resume_at = self.resume_at.or(budget.is_spent().then_some(id));
            }
            // A client that has hung up counts as caught up.
            let level = clients.with(id, |client| measure(client, full, multi_node, budget)).unwrap_or_default();
            clients.check_owed(id);
            node.handle(Input::ReaderLevel { client: id, level: ReaderLevel { free, ..level } }, now);
            let state = node.reader_state(id);
            clients.update_flow(id, |client| client.must_read = state.must_read);
            match (self.watched.binary_search_by_key(&id, |(id, _)| *id), level.behind) {
                (Ok(at), true) => self.watched[at].1 = state.urgent,
                (Ok(at), false) => drop(self.watched.remove(at)),
                (Err(at), true) => self.watched.insert(at, (id, state.urgent)),
                (Err(_), false) => {}
            }
        }
    }
}

fn measure(client: &mut Client, full: bool, multi_node: bool, budget: &mut CopyBudget) -> Result<ReaderLevel, Fault> {
    let Client { connection, backlog, lag, .. } = client;
    let (before, may_copy) = (backlog.bytes(), !budget.is_spent());
    backlog.drain(|entry| Ok(may_copy && connection.push_queued(entry)?))?;
    lag.measure(connection.level()?, full || !backlog.is_empty(), multi_node);
    if !backlog.is_empty() || (lag.is_behind() && !multi_node) {
        // Space that the client freed before `notify_on_space` causes no notification, so the backlog is drained and
        // the level measured once more.
        connection.notify_on_space();
        backlog.drain(|entry| Ok(may_copy && connection.push_queued(entry)?))?;
    }
    budget.charge(before - backlog.bytes());
    let level = connection.level()?;
    lag.measure(level, !backlog.is_empty(), multi_node);
    Ok(ReaderLevel {
        behind: lag.is_behind(),
        read: level.read,
        backlog: backlog.bytes(),
        own: backlog.own_bytes(),
        fragmented: backlog.fragment_bytes(),
        in_flight: lag.in_flight(),
        free: 0,
    })
}
