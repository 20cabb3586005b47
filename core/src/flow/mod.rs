//! Flow control of local clients: which request goes next, and what happens when a client does not read its events.
//!
//! The daemon (the node's *caller*) owns the clients' queues. It reports the backlog of each client that is behind, and
//! submits requests, which the node executes if they are admitted here. One sweep of the daemon over all active clients
//! is a *pass*.
//!
//! - `reader` turns the backlog of a receiving client (a *reader*) into *holds*, which ask the senders of its groups to
//!   wait. A hold either *blocks* heavy senders, or briefly *paces* flooding ones while a fast reader catches up.
//! - `announcer` and `wire` carry the holds to the other nodes.
//! - `sender` applies blocking holds only to the clients that have used up their `allowance`. Light senders thus keep
//!   sending.
//! - `scheduler` shares the ring fairly among the senders that remain.
//!
//! corosync ignores holds. Its senders can be slowed only by delaying (*throttling*) the token. A *call* is a request
//! whose client waits for a reply, such as `cpg_join`. See `docs/reference/LIMITS.md` for the limits.

mod allowance;
mod announcer;
mod environment;
mod explain;
mod holds;
mod meter;
mod reader;
mod scheduler;
mod sender;
mod token;
mod weight;
pub(crate) mod wire;

use std::collections::{BTreeMap, BTreeSet};

use evensong_proto::ids::{ClientId, GroupName, NodeId};
use evensong_proto::text::printable;
use evensong_proto::{Part, Request, TotemConfchg};

use self::allowance::Allowance;
use self::announcer::Announcer;
pub(crate) use self::environment::Environment;
use self::explain::Explained;
use self::holds::{Blocker, GroupKey, Hold, Holds, HOLDS_MAX};
use self::reader::{Pressure, Reader};
use self::scheduler::Scheduler;
use self::sender::Sender;
pub use self::token::ends_with_token;
use self::weight::Weight;
use self::wire::FlowMessage;
use crate::config::{NodeConfig, ReaderLimits};
use crate::features::RingFeatures;
use crate::health::Fault;
use crate::input::ReaderLevel;
use crate::output::Output;
use crate::ring::mutation::Mutation;
use crate::service::clients::Clients;
use crate::submit::{Behind, Decision, Wait};
use crate::time::{Instant, Span};

/// Most bytes of one client in a round of the scheduler.
const QUANTUM_MAX: u64 = 128 * 1024;
/// The upper limit of `Flow::contention`.
const CONTENTION_MAX: u64 = 16;
/// How long senders that ignore holds count as a cause of a reader's backlog after they have added to it. This time
/// covers the slow rotations of a throttled token.
const UNCONTROLLED_FOR: Span = Span::from_millis(5000);
/// Least time between two log lines about blocked senders.
const LOG_EVERY: Span = Span::from_millis(1000);

/// What the caller must do about a reader.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReaderState {
    /// Tell the client that it must read its events before it sends more.
    pub must_read: bool,
    /// Report the client's backlog again soon, because senders or the token are briefly waiting for it.
    pub urgent: bool,
}

#[derive(Debug, Default)]
struct Client {
    pid: u32,
    reader: Reader,
    sender: Sender,
    weight: Weight,
    /// The `Hold::episode` of this client's blocking holds.
    episode: u32,
    /// The value of [`Flow::uncontrolled`] when this client's backlog was last reported.
    uncontrolled: u64,
    /// Until when senders that ignore holds count as a cause of this client's backlog.
    uncontrolled_until: Instant,
}

/// Flow control of a node.
#[derive(Debug)]
pub(crate) struct Flow {
    me: NodeId,
    limits: ReaderLimits,
    clients: Clients<Client>,
    scheduler: Scheduler,
    wants_pass: bool,
    /// Whether the node is stopping, and only sends the messages that it has accepted.
    is_draining: bool,
    /// The allowance that clients share if they connect during a hold.
    shared: Allowance,
    /// Until when some client counts as a heavy sender by its `Weight`, which is independent of its allowance.
    heavy_until: Instant,
    /// The holds of local readers.
    local: BTreeMap<ClientId, Vec<Hold>>,
    /// The holds of all nodes, including this one.
    holds: Holds,
    announcer: Announcer,
    /// The number of delivered messages from *uncontrolled* nodes, that is, nodes that ignore holds.
    uncontrolled: u64,
    /// The reader that last asked the ring to throttle the token.
    throttling_reader: Option<ClientId>,
    /// The factor by which competition for the CPUs scales the rates and times of pacing: half the number of active
    /// clients, between 1 and `CONTENTION_MAX`.
    contention: u64,
    logged: Option<Instant>,
    explained: Explained,
}

impl Flow {
    pub fn new(config: &NodeConfig) -> Flow {
        Flow {
            me: config.node,
            limits: config.readers,
            clients: Clients::default(),
            scheduler: Scheduler::default(),
            wants_pass: false,
            is_draining: false,
            shared: Allowance::new(&config.readers),
            heavy_until: Instant(0),
            local: BTreeMap::new(),
            holds: Holds::default(),
            announcer: Announcer::default(),
            uncontrolled: 0,
            throttling_reader: None,
            contention: 1,
            logged: None,
            explained: Explained::default(),
        }
    }

    pub fn connect(&mut self, client: ClientId, pid: u32) {
        let sender = Sender::new(&self.limits, !self.holds.is_empty());
        self.clients.insert(client, Client { pid, sender, ..Client::default() });
    }

    /// Drops the holds of nodes that have left or joined. A node that joins may have restarted, so its holds may be
    /// those of its previous daemon, which can arrive as late as the transitional configuration. Each node sends its
    /// current holds again on the new ring.
    pub fn on_config(&mut self, change: &TotemConfchg) {
        self.holds.retain(|node| node == self.me || (change.members.contains(&node) && !change.joined.contains(&node)));
    }

    /// See [`Announcer::on_ring`].
    pub fn set_features(&mut self, features: RingFeatures) {
        self.announcer.on_ring(features);
    }

    /// Counts a delivered message if its node ignores holds. `obeys_holds` returns whether that node supports them.
    #[inline]
    pub fn on_message(&mut self, obeys_holds: impl FnOnce() -> bool) {
        if self.announcer.any_ignores_holds() && !obeys_holds() {
            self.uncontrolled += 1;
        }
    }

    /// When a backpressure message must be sent.
    pub fn deadline(&self, now: Instant) -> Option<Instant> {
        self.announcer.is_due().then_some(now)
    }

    #[cfg(feature = "simulated")]
    pub fn has_holds(&self) -> bool {
        !self.holds.is_empty()
    }

    /// Whether a reader on any node blocks a group.
    #[inline]
    pub fn is_blocked(&self) -> bool {
        self.holds.oldest_block.is_some()
    }

    /// The fault that describes the group that has been blocked longest. `names` are the known process groups.
    pub fn fault<'a>(&self, mut names: impl Iterator<Item = &'a GroupName>) -> Option<Fault> {
        let Blocker { group, node, pid, .. } = self.holds.oldest_block?;
        let name = names.find(|name| GroupKey::cpg(name) == group).map(GroupName::bytes);
        Some(Fault::Blocked { group: name.map(|name| printable(name.strip_suffix(b"\0").unwrap_or(name))), node, pid })
    }

    /// Whether a blocked client may send a message that costs `bytes` in spite of the holds, because its process cannot
    /// read until that message is accepted. See [`Reader::claim_exemption`].
    fn exempt(&mut self, id: ClientId, bytes: u64, now: Instant) -> bool {
        let Some(pid) = self.clients.get(id).map(|client| client.pid) else { return false };
        // One exemption lets a quarter of `ipc_ring_size` pass, since `slack` is twice that size.
        let grant = (self.limits.slack / 8).max(1);
        let mut exempt = false;
        for &holder in self.local.keys() {
            // Pid 0 does not identify a process, because all processes outside the daemon's pid namespace have it.
            if let Some(own) = self.clients.get_mut(holder).filter(|own| holder == id || (pid != 0 && own.pid == pid)) {
                exempt |= own.reader.claim_exemption(grant.max(bytes), &self.limits, now);
            }
        }
        if let Some(client) = self.clients.get_mut(id).filter(|_| exempt) {
            client.sender.grant(grant);
        }
        exempt
    }

    fn set_holds(&mut self, client: ClientId, holds: Vec<Hold>) {
        if self.local.get(&client).map_or(&[][..], Vec::as_slice) == holds {
            return;
        }
        if holds.is_empty() {
            self.local.remove(&client);
        } else {
            self.local.insert(client, holds);
        }
        if self.holds.replace(self.me, &self.local.values().flatten().copied().collect::<Vec<_>>()) {
            self.announcer.holds_changed();
        }
    }

    /// Decides on a client's oldest request. `behind` returns what is queued behind that request.
    #[inline]
    pub fn admit(
        &mut self,
        id: ClientId,
        request: &Request,
        behind: impl FnOnce() -> Behind,
        node: &mut Environment<'_>,
    ) -> Decision {
        let Some(client) = self.clients.get_mut(id).filter(|_| request.needs_ring()) else { return Decision::Accept };
        let cost = node.cost(id, request);
        if !node.ring.takes_messages() {
            return self.obstructed(id, request, Wait::Sync, behind(), node);
        }
        if starts_message(request) && !self.is_draining {
            if client.reader.must_read(&self.limits) {
                self.on_blocked(id, None, node);
                return self.obstructed(id, request, Wait::Blocked, behind(), node);
            }
            // `obeys` is always true outside the simulator.
            let held = !self.holds.is_empty() && node.ring.obeys(Mutation::Backpressure);
            let blocker = held.then(|| node.blocker(id, request, &self.holds)).flatten();
            let stops = |blocker: &Blocker| {
                client.sender.is_stopped_by(blocker, whole_cost(request, cost), &mut self.shared, node.now)
            };
            if let Some(blocker) = blocker.filter(stops) {
                if blocker.pressure == Pressure::Pace {
                    return Decision::Wait(Wait::Paced);
                }
                return self.held(id, request, blocker, behind(), node);
            }
        }
        self.take_turn(id, request, cost, behind, node)
    }

    /// Admits a request that costs `cost` bytes if it is the client's turn.
    #[inline(always)]
    fn take_turn(
        &mut self,
        id: ClientId,
        request: &Request,
        cost: u64,
        behind: impl FnOnce() -> Behind,
        node: &mut Environment<'_>,
    ) -> Decision {
        let Some(client) = self.clients.get_mut(id) else { return Decision::Accept };
        let space = node.ring.has_room();
        let fair = node.ring.obeys(Mutation::FairScheduling);
        if !(if fair { self.scheduler.admit(&mut client.sender.account, cost, space) } else { space }) {
            // If the token is overdue, a request goes to `obstructed`, which may refuse it. A later fragment of a
            // message keeps waiting instead, because refusing it would waste the fragments that were already sent.
            let begun = request.payload().is_some() && !starts_message(request);
            if !space && !begun && client.sender.is_token_overdue(node.ring.originated_count(), node.now) {
                return self.obstructed(id, request, Wait::Turn, behind(), node);
            }
            return Decision::Wait(Wait::Turn);
        }
        client.sender.sent(cost, self.contention, node.now);
        if node.ring.members().len() > 1 {
            let heavy_until = client.weight.add(cost, node.ring.originated_count(), node.now);
            self.heavy_until = self.heavy_until.max(heavy_until);
            if heavy_until <= node.now {
                node.ring.on_light_message(node.now < self.heavy_until, node.now);
            }
        }
        Decision::Accept
    }

    /// Handles a message that a blocking hold has stopped. Messages pass in order to reach a call (see `obstructed`),
    /// and in their turn so that the group learns of a departure. Together, those of all local senders are limited to
    /// about `slack` bytes per hold.
    #[cold]
    fn held(
        &mut self,
        id: ClientId,
        request: &Request,
        blocker: Blocker,
        behind: Behind,
        node: &mut Environment<'_>,
    ) -> Decision {
        if self.exempt(id, whole_cost(request, node.cost(id, request)), node.now) {
            return self.admit(id, request, || behind, node);
        }
        self.on_blocked(id, Some(blocker), node);
        let cost = node.cost(id, request);
        let decision = match behind {
            _ if self.holds.overdrawn(&blocker) >= self.limits.slack => {
                self.obstructed(id, request, Wait::Blocked, Behind::Nothing, node)
            }
            Behind::Departure => self.take_turn(id, request, cost, || behind, node),
            _ => self.obstructed(id, request, Wait::Blocked, behind, node),
        };
        if decision == Decision::Accept {
            self.holds.overdraw(&blocker, cost);
        }
        decision
    }

    /// Lets all further messages pass slow readers, which could otherwise hold up a stop without limit. The clients'
    /// queues bound their amount.
    pub fn drain(&mut self) {
        self.is_draining = true;
    }

    /// Ends a pass over all `active` clients.
    pub fn end_pass(&mut self, active: usize, node: &Environment<'_>) {
        self.contention = (active as u64 / 2).clamp(1, CONTENTION_MAX);
        let ring = &*node.ring;
        let quantum = if ring.builds_frames() { QUANTUM_MAX.min(ring.visit_bytes() as u64) } else { QUANTUM_MAX };
        self.wants_pass = self.scheduler.end_pass(ring.has_room(), quantum);
    }

    /// Whether another pass is needed, because the scheduler made clients wait in the latest one and the send queue has
    /// free space.
    #[inline]
    pub fn wants_pass(&self) -> bool {
        self.wants_pass
    }

    /// Handles a report of a reader's backlog, which comes when it falls behind, as the backlog changes, and when it
    /// has caught up.
    pub fn on_level(&mut self, id: ClientId, level: ReaderLevel, node: &mut Environment<'_>) {
        let Some(client) = self.clients.get_mut(id) else { return };
        let (before, foreign) = (client.reader.pressure(), client.reader.foreign());
        let had_to_read = client.reader.must_read(&self.limits);
        client.reader.update(level, &self.limits, self.contention, node.now);
        let (pressure, grew) = (client.reader.pressure(), client.reader.foreign() > foreign);
        let blocks = pressure == Some(Pressure::Block);
        // A new episode number lets each waiting sender send `sender::GRANT` bytes. An episode starts when the reader
        // begins to block. One also starts when senders that ignore holds outrun the reader, since the senders that
        // obey holds would otherwise wait forever.
        let outrun = client.reader.is_outrun(&self.limits) && self.announcer.any_ignores_holds();
        client.episode = client.episode.wrapping_add((outrun || (blocks && pressure != before)).into());
        if std::mem::replace(&mut client.uncontrolled, self.uncontrolled) != self.uncontrolled && grew {
            client.uncontrolled_until = node.now.after(UNCONTROLLED_FOR);
        }
        // Throttling the token delays all groups, so it is done only if senders that ignore holds have recently added
        // to the backlog. Growth from light evensong senders alone does not justify it.
        let uncontrolled = self.announcer.any_ignores_holds() && node.now < client.uncontrolled_until;
        if !client.reader.is_near_hard_limit(&self.limits) {
            if self.throttling_reader.take_if(|other| *other == id).is_some() {
                node.ring.throttle_token(false, node.now);
            }
        } else if grew && uncontrolled && !node.groups_of(id).is_empty() {
            self.throttling_reader = Some(id);
            node.ring.throttle_token(true, node.now);
        }
        let holds_token = self.throttling_reader == Some(id) && node.ring.is_token_throttled();
        let must_read = client.reader.must_read(&self.limits);
        // The second condition is never true outside the simulator.
        if client.reader.overflows(&self.limits) || (blocks && !node.ring.obeys(Mutation::ReaderLimits)) {
            let limit = self.limits.hard;
            self.disconnect(id, format!("its unread events exceed {limit} bytes (evensong.reader_backlog_max)"), node);
        } else if pressure != before || outrun || (blocks && grew) {
            // The holds are also updated if the backlog grows in spite of them, because the growth may come from a
            // group that the client has joined since.
            self.update_holds(id, node);
        }
        if must_read && !had_to_read {
            // Log the blocking here: the client library refuses further messages itself, so the daemon may never get a
            // message that has to wait.
            self.on_blocked(id, None, node);
        }
        // The throttled token makes senders wait for this reader, which counts towards its timeout.
        if holds_token {
            self.demand(id, node);
        }
        self.explain(node);
        debug_assert!(pressure.is_some() || !self.local.contains_key(&id), "a caught-up reader must have no holds");
    }

    /// What the daemon must do after a reader's latest backlog report. `throttled`: the ring is delaying the token.
    pub fn reader_state(&self, id: ClientId, throttled: bool) -> ReaderState {
        self.clients.get(id).map_or_else(ReaderState::default, |Client { reader, .. }| ReaderState {
            must_read: reader.must_read(&self.limits),
            urgent: (throttled && self.throttling_reader == Some(id)) || reader.pressure() == Some(Pressure::Pace),
        })
    }

    /// Sends the next pending backpressure message, if any.
    #[inline]
    pub fn announce(&mut self, node: &mut Environment<'_>) {
        let Flow { announcer, holds, me, .. } = self;
        if let Some(message) = announcer.poll_message(|| holds.of(*me)) {
            node.ring.mcast(&[&message.encode()], false, node.now, node.outputs);
        }
    }

    /// Handles a backpressure message that the ring has delivered.
    pub fn deliver(&mut self, origin: NodeId, message: &FlowMessage, node: &mut Environment<'_>) {
        match message {
            _ if origin == self.me => self.announcer.delivered(),
            FlowMessage::Holds(holds) => drop(self.holds.replace(origin, holds)),
            FlowMessage::Waiting(groups) => self.on_waiting(groups, node),
        }
        self.explain(node);
    }

    /// Decides on a request that must `wait`. A call is refused only after it has waited too long, whereas corosync
    /// refuses it immediately. A fragment is refused like a call. Messages queued ahead of a call cannot be refused,
    /// because the library has already accepted them. So if a call is queued `behind` this request, as with the
    /// libraries of corosync, a bounded amount of them is let through to reach the call.
    #[cold]
    fn obstructed(
        &mut self,
        id: ClientId,
        request: &Request,
        wait: Wait,
        behind: Behind,
        node: &mut Environment<'_>,
    ) -> Decision {
        let Some(Client { sender, .. }) = self.clients.get_mut(id) else { return Decision::Wait(wait) };
        if !sender.is_overdue(node.now) {
            return Decision::Wait(wait);
        }
        let ring = &*node.ring;
        let expects_free_space = !ring.has_room() && !sender.is_token_overdue(ring.originated_count(), node.now);
        match request.payload().filter(|_| !matches!(request, Request::CpgPartialMcast { .. })) {
            None => Decision::Refuse(wait),
            Some(_) if behind != Behind::Call || !node.ring.is_started() => Decision::Wait(wait),
            Some(_) if wait == Wait::Blocked && expects_free_space => Decision::Wait(wait),
            Some(_) if sender.overdraw(node.cost(id, request), self.limits.slack) => Decision::Accept,
            Some(_) => Decision::Wait(wait),
        }
    }

    /// Logs that a sender is blocked by a reader or, without a `blocker`, by its own backlog. In the first case, it
    /// also tells the group's readers on all nodes that a sender is waiting.
    #[cold]
    fn on_blocked(&mut self, id: ClientId, blocker: Option<Blocker>, node: &mut Environment<'_>) {
        self.explain_blocked(id, blocker, node);
        let now = node.now;
        let Some(Client { pid, sender, .. }) = self.clients.get_mut(id) else { return };
        if self.logged.is_none_or(|at| now.since(at) >= LOG_EVERY) && sender.may_log(now) {
            self.logged = Some(now);
            node.warn(match blocker {
                Some(Blocker { node: NodeId(holder), pid: reader, .. }) => format!(
                    "Backpressure: process {pid} cannot send until process {reader} on node {holder} has read its \
                     backlog (evensong.reader_backlog_soft on that node)"
                ),
                None => format!(
                    "Backpressure: process {pid} cannot send until it has read its own backlog \
                     (evensong.reader_backlog_max)"
                ),
            });
        }
        if let Some(Blocker { group, .. }) = blocker.filter(|_| sender.is_wait_report_due(now)) {
            self.announcer.waiting(group);
            self.on_waiting(&[group], node);
            self.explain(node);
        }
    }

    /// Senders are waiting for these groups. That advances the timeout of every local reader that blocks one of them.
    fn on_waiting(&mut self, groups: &[GroupKey], node: &mut Environment<'_>) {
        let blocks = |holds: &Vec<Hold>| {
            holds.iter().any(|hold| hold.pressure == Pressure::Block && groups.contains(&hold.group))
        };
        let readers: Vec<ClientId> = self.local.iter().filter(|(_, holds)| blocks(holds)).map(|(id, _)| *id).collect();
        for id in readers {
            // The reader may have left the group.
            self.update_holds(id, node);
            if self.local.get(&id).is_some_and(blocks) {
                self.demand(id, node);
            }
        }
    }

    /// Records that a sender is waiting for this reader, and disconnects the reader if senders have waited too long
    /// since it last read.
    fn demand(&mut self, id: ClientId, node: &mut Environment<'_>) {
        let stalled = self.clients.get_mut(id).map(|client| client.reader.demand(node.now));
        let (timeout, source) = match node.cpg.is_expendable(id) {
            true => (self.limits.replica_timeout, "evensong.replica_timeout_ms"),
            false => (self.limits.timeout, "evensong.reader_timeout_ms"),
        };
        if let Some(stalled) = stalled.filter(|stalled| *stalled >= timeout) {
            let ms = stalled.0 / 1_000_000;
            let reason = format!("it has not read its events for {ms} ms while senders were blocked ({source})");
            self.disconnect(id, reason, node);
        }
    }

    /// Forgets a client and withdraws its holds.
    pub fn remove(&mut self, client: ClientId, node: &mut Environment<'_>) {
        self.clients.remove(client);
        self.release_senders(client, node);
    }

    /// Ends all waits for this reader.
    fn release_senders(&mut self, client: ClientId, node: &mut Environment<'_>) {
        self.set_holds(client, Vec::new());
        if self.throttling_reader.take_if(|other| *other == client).is_some() {
            node.ring.throttle_token(false, node.now);
        }
        self.explain(node);
    }

    /// The client stays known as a sender, because its queued messages are still sent in their turn.
    fn disconnect(&mut self, client: ClientId, reason: String, node: &mut Environment<'_>) {
        if let Some(known) = self.clients.get_mut(client) {
            known.reader = Reader::default();
        }
        self.release_senders(client, node);
        node.outputs.push_back(Output::Disconnect { client, reason });
    }

    fn update_holds(&mut self, id: ClientId, node: &mut Environment<'_>) {
        let Some(&Client { pid, episode, ref reader, .. }) = self.clients.get(id) else { return };
        let holds = reader.pressure().map(|pressure| {
            // Pacing holds carry no pid, so that those of a group's readers merge into one.
            let (pid, episode) = if pressure == Pressure::Block { (pid, episode) } else { (0, 0) };
            node.groups_of(id).into_iter().map(|group| Hold { group, pressure, pid, episode }).collect()
        });
        self.set_holds(id, holds.unwrap_or_default());
    }

    /// Asserts all invariants.
    pub fn check(&self) {
        self.holds.check();
        assert!((1..=CONTENTION_MAX).contains(&self.contention));
        assert!(
            self.throttling_reader.is_none_or(|id| self.clients.get(id).is_some()),
            "the token must wait only for a connected client"
        );
        for (id, holds) in &self.local {
            let pressure = self.clients.get(*id).expect("a reader with holds must be connected").reader.pressure();
            assert!(
                !holds.is_empty() && holds.iter().all(|hold| Some(hold.pressure) == pressure),
                "a reader's holds must match its pressure"
            );
        }
        // This node's entry in the table, which is what it announces, must equal the holds of the local readers.
        let local: Vec<Hold> = self.local.values().flatten().copied().take(HOLDS_MAX).collect();
        assert_eq!(
            BTreeSet::from_iter(local),
            BTreeSet::from_iter(self.holds.of(self.me)),
            "the announced holds must equal those of the local readers"
        );
    }
}

/// The cost of the whole message, if the request with this `cost` is its first fragment.
fn whole_cost(request: &Request, cost: u64) -> u64 {
    match request {
        Request::CpgPartialMcast { total, .. } => cost.max(u64::from(*total)),
        _ => cost,
    }
}

/// Whether a request starts a message. A fragmented message is blocked at its first fragment or not at all.
#[inline]
fn starts_message(request: &Request) -> bool {
    match request {
        Request::CpgPartialMcast { part, .. } => *part == Part::First,
        _ => request.payload().is_some(),
    }
}
