//! Flow control of local clients: which request goes next, and what happens when a client does not read.
//!
//! The caller owns the queues. It reports the level of each reader that is behind, and asks before it feeds a request
//! to the node. `reader` turns levels into holds on groups, `peers` and `wire` carry those to the other nodes,
//! `sender` applies them to clients that have used up their `allowance`, and `scheduler` shares the ring among the
//! senders that remain. See `docs/FLOW-CONTROL.md`.

mod allowance;
mod context;
mod holds;
mod meter;
mod peers;
mod reader;
mod scheduler;
mod sender;
mod token;
mod weight;
pub(crate) mod wire;

use std::collections::BTreeMap;

use evensong_proto::ids::{ClientId, GroupName, NodeId};
use evensong_proto::text::printable;
use evensong_proto::{saf, Part, Request, TotemConfchg};

use self::allowance::Allowance;
pub(crate) use self::context::Context;
use self::holds::{Blocker, GroupKey, Hold, Holds};
use self::peers::Peers;
pub use self::reader::ReaderLevel;
use self::reader::{Pressure, Reader};
use self::scheduler::Scheduler;
use self::sender::Sender;
pub use self::token::ends_with_token;
use self::weight::Weight;
use self::wire::FlowMessage;
use crate::config::{NodeConfig, ReaderLimits};
use crate::features::RingFeatures;
use crate::health::Fault;
use crate::output::Output;
use crate::ring::mutation::Mutation;
use crate::service::clients::Clients;
use crate::time::{Instant, Span};

/// Most bytes of one client in a round of the scheduler.
const QUANTUM_MAX: u64 = 128 * 1024;
/// Most that competition for the CPUs stretches the times of pacing.
const CONTENTION_MAX: u64 = 16;
/// A sender that ignores holds counts as active for this long, which spans the rotations of a held token.
const UNCONTROLLED_FOR: Span = Span::from_millis(5000);
/// Least time between two log lines about blocked senders.
const LOG_EVERY: Span = Span::from_millis(1000);

/// What a request waits for. The caller asks again after each input, and every few milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wait {
    /// Its turn in the queue in front of the token. That comes with an input or [`Flow::end_pass`].
    Turn,
    /// The end of service synchronization.
    Sync,
    /// A fast reader that is catching up.
    Paced,
    /// A reader beyond its limit, which may be the sender itself.
    Blocked,
}

/// The decision on a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Admission {
    /// Feed it to the node now.
    Accept,
    /// Leave it with the client.
    Wait(Wait),
    /// Answer the call with `CS_ERR_TRY_AGAIN`.
    Refuse(Wait),
}

/// What the caller must do about a reader.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReaderState {
    /// Tell it that it must read before it sends.
    pub must_read: bool,
    /// Report its level again soon: senders or the token wait for a moment.
    pub urgent: bool,
}

#[derive(Debug, Default)]
struct Client {
    pid: u32,
    reader: Reader,
    sender: Sender,
    weight: Weight,
    episode: u32,
    /// [`FlowState::uncontrolled`] at its last report.
    uncontrolled: u64,
    /// Until when senders that ignore holds count as a cause of its backlog.
    uncontrolled_until: Instant,
}

/// The flow-control state of a node.
#[derive(Debug)]
pub(crate) struct FlowState {
    me: NodeId,
    limits: ReaderLimits,
    clients: Clients<Client>,
    scheduler: Scheduler,
    /// The allowance that clients share if they connect during a hold.
    shared: Allowance,
    /// Until when some client counts as a heavy sender.
    heavy_until: Instant,
    /// The holds of local readers, and those of all nodes.
    local: BTreeMap<ClientId, Vec<Hold>>,
    holds: Holds,
    peers: Peers,
    /// Counts the messages from nodes that ignore holds.
    uncontrolled: u64,
    /// The reader that last asked the ring to throttle the token.
    token_for: Option<ClientId>,
    contention: u64,
    logged: Option<Instant>,
}

impl FlowState {
    pub fn new(config: &NodeConfig) -> FlowState {
        FlowState {
            me: config.node,
            limits: config.readers,
            clients: Clients::default(),
            scheduler: Scheduler::default(),
            shared: Allowance::new(&config.readers),
            heavy_until: Instant(0),
            local: BTreeMap::new(),
            holds: Holds::default(),
            peers: Peers::default(),
            uncontrolled: 0,
            token_for: None,
            contention: 1,
            logged: None,
        }
    }

    pub fn connect(&mut self, client: ClientId, pid: u32) {
        let sender = Sender::new(&self.limits, !self.holds.is_empty());
        self.clients.insert(client, Client { pid, sender, ..Client::default() });
    }

    /// A configuration was delivered. A node that joins may have restarted, and the holds of its former life may have
    /// arrived as late as the transitional configuration. If it has any now, it sends them again.
    pub fn on_config(&mut self, change: &TotemConfchg) {
        self.holds.retain(|node| node == self.me || (change.members.contains(&node) && !change.joined.contains(&node)));
    }

    /// See [`Peers::on_ring`].
    pub fn set_features(&mut self, features: RingFeatures) {
        self.peers.on_ring(features);
    }

    /// The ring delivers a message. `obeys_holds` tells whether its node has the capability.
    #[inline]
    pub fn on_message(&mut self, obeys_holds: impl FnOnce() -> bool) {
        if self.peers.any_incapable() && !obeys_holds() {
            self.uncontrolled += 1;
        }
    }

    /// When a message must be sent.
    pub fn deadline(&self, now: Instant) -> Option<Instant> {
        self.peers.is_due().then_some(now)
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

    /// The group that has been blocked longest. `names` are the known process groups.
    pub fn fault<'a>(&self, mut names: impl Iterator<Item = &'a GroupName>) -> Option<Fault> {
        let Blocker { group, node, pid, .. } = self.holds.oldest_block?;
        let name = names.find(|name| GroupKey::cpg(name) == group).map(GroupName::bytes);
        Some(Fault::Blocked { group: name.map(|name| printable(name.strip_suffix(b"\0").unwrap_or(name))), node, pid })
    }

    /// Lets a blocked client, whose message costs `bytes`, pass the holds if its process cannot read before; see
    /// [`Reader::claim_exemption`].
    fn exempt(&mut self, id: ClientId, bytes: u64, now: Instant) -> bool {
        let Some(pid) = self.clients.get(id).map(|client| client.pid) else { return false };
        // About what its request queue holds.
        let grant = (self.limits.slack / 8).max(1);
        let mut exempt = false;
        for &holder in self.local.keys() {
            // All processes outside the daemon's pid namespace have the id 0.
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
            self.peers.holds_changed();
        }
    }
}

/// Flow control of a node at one instant. Calls may leave outputs and move the node's deadline.
#[derive(Debug)]
pub struct Flow<'a> {
    pub(crate) state: &'a mut FlowState,
    pub(crate) node: Context<'a>,
}

impl Flow<'_> {
    /// Decides on a client's oldest request. `in_call`: a call or a disconnect of the client waits behind it.
    #[inline]
    pub fn admit(&mut self, id: ClientId, request: &Request, in_call: impl FnOnce() -> bool) -> Admission {
        let Flow { state, node } = self;
        if node.congested && matches!(request, Request::Control(request) if request.kind() == saf::PUBLISH) {
            return Admission::Wait(Wait::Paced);
        }
        let Some(client) = state.clients.get_mut(id).filter(|_| request.needs_ring()) else { return Admission::Accept };
        let cost = node.cost(id, request);
        if !node.ring.takes_messages() {
            return self.obstructed(id, request, Wait::Sync, in_call());
        }
        if starts_message(request) {
            if client.reader.must_read(&state.limits) {
                self.on_blocked(id, None);
                return self.obstructed(id, request, Wait::Blocked, in_call());
            }
            let held = !state.holds.is_empty() && node.ring.obeys(Mutation::Backpressure);
            let blocker = held.then(|| node.blocker(id, request, &state.holds)).flatten();
            let stops = |blocker: &Blocker| {
                client.sender.is_stopped_by(blocker, whole_cost(request, cost), &mut state.shared, node.now)
            };
            if let Some(blocker) = blocker.filter(stops) {
                if blocker.pressure == Pressure::Pace {
                    return Admission::Wait(Wait::Paced);
                }
                return self.held(id, request, blocker, in_call());
            }
        }
        let space = node.ring.has_room();
        let fair = node.ring.obeys(Mutation::FairScheduling);
        if !(if fair { state.scheduler.admit(&mut client.sender.account, cost, space) } else { space }) {
            // Refusing a later fragment would waste those that were sent.
            let begun = request.payload().is_some() && !starts_message(request);
            if !space && !begun && client.sender.misses_token(node.ring.last_visit(), node.now) {
                return self.obstructed(id, request, Wait::Turn, in_call());
            }
            return Admission::Wait(Wait::Turn);
        }
        client.sender.sent(cost, state.contention, node.now);
        if node.ring.members().len() > 1 {
            let heavy_until = client.weight.add(cost, node.ring.last_visit(), node.now);
            state.heavy_until = state.heavy_until.max(heavy_until);
            if heavy_until <= node.now {
                node.ring.on_light_message(node.now < state.heavy_until, node.now);
            }
        }
        Admission::Accept
    }

    /// A blocking hold stops a message.
    #[cold]
    fn held(&mut self, id: ClientId, request: &Request, blocker: Blocker, in_call: bool) -> Admission {
        if self.state.exempt(id, whole_cost(request, self.node.cost(id, request)), self.node.now) {
            return self.admit(id, request, || in_call);
        }
        self.on_blocked(id, Some(blocker));
        let may_pass = in_call && *self.state.holds.overdrawn(&blocker) < self.state.limits.slack;
        let admission = self.obstructed(id, request, Wait::Blocked, may_pass);
        if admission == Admission::Accept {
            *self.state.holds.overdrawn(&blocker) += self.node.cost(id, request);
        }
        admission
    }

    /// Ends a pass over all `active` clients. True: some that wait for their turn may send now.
    pub fn end_pass(&mut self, active: usize) -> bool {
        self.state.contention = (active as u64 / 2).clamp(1, CONTENTION_MAX);
        let ring = &self.node.ring;
        let quantum = if ring.builds_frames() { QUANTUM_MAX.min(ring.visit_bytes() as u64) } else { QUANTUM_MAX };
        self.state.scheduler.end_pass(ring.has_room(), quantum)
    }

    /// Takes the level of a reader: when it falls behind, as its backlog changes, and when it has caught up.
    pub fn report(&mut self, id: ClientId, level: ReaderLevel) -> ReaderState {
        let state = &mut *self.state;
        let Some(client) = state.clients.get_mut(id) else { return ReaderState::default() };
        let (before, foreign) = (client.reader.pressure(), client.reader.foreign());
        let had_to_read = client.reader.must_read(&state.limits);
        client.reader.update(level, &state.limits, state.contention, self.node.now);
        let (pressure, grew) = (client.reader.pressure(), client.reader.foreign() > foreign);
        let blocks = pressure == Some(Pressure::Block);
        // A new episode gives each waiting sender a grant.
        let outrun = client.reader.is_outrun(&state.limits) && state.peers.any_incapable();
        client.episode = client.episode.wrapping_add((outrun || (blocks && pressure != before)).into());
        if std::mem::replace(&mut client.uncontrolled, state.uncontrolled) != state.uncontrolled && grew {
            client.uncontrolled_until = self.node.now.after(UNCONTROLLED_FOR);
        }
        // Growth from light senders on evensong nodes alone is no reason to delay all groups.
        let uncontrolled = state.peers.any_incapable() && self.node.now < client.uncontrolled_until;
        if !client.reader.is_near_hard_limit(&state.limits) {
            if state.token_for.take_if(|other| *other == id).is_some() {
                self.node.ring.throttle_token(false, self.node.now);
            }
        } else if grew && uncontrolled && !self.node.groups_of(id).is_empty() {
            state.token_for = Some(id);
            self.node.ring.throttle_token(true, self.node.now);
        }
        let holds_token = state.token_for == Some(id) && self.node.ring.is_token_throttled();
        let must_read = client.reader.must_read(&state.limits);
        if client.reader.overflows(&state.limits) || (blocks && !self.node.ring.obeys(Mutation::ReaderLimits)) {
            let limit = state.limits.hard;
            self.disconnect(id, format!("its unread events exceed {limit} bytes (evensong.reader_backlog_max)"));
        } else if pressure != before || outrun || (blocks && grew) {
            // A backlog that grows in spite of its holds may come from a group that the client has joined since.
            self.update_holds(id);
        }
        if must_read && !had_to_read {
            // The library refuses further messages itself, so none may ever be seen waiting.
            self.on_blocked(id, None);
        }
        if holds_token {
            self.demand(id);
        }
        ReaderState { must_read, urgent: holds_token || pressure == Some(Pressure::Pace) }
    }

    /// Sends what the other nodes have yet to learn.
    #[inline]
    pub(crate) fn announce(&mut self) {
        let FlowState { peers, holds, me, .. } = self.state;
        if let Some(message) = peers.poll_message(|| holds.of(*me)) {
            self.node.ring.mcast(&[&message.encode()], false, self.node.now, self.node.outputs);
        }
    }

    /// Takes a message that the ring has delivered.
    pub(crate) fn deliver(&mut self, origin: NodeId, message: &FlowMessage) {
        match message {
            _ if origin == self.state.me => self.state.peers.delivered(),
            FlowMessage::Holds(holds) => drop(self.state.holds.replace(origin, holds)),
            FlowMessage::Waiting(groups) => self.on_waiting(groups),
        }
    }

    /// A call is refused once it is overdue, as corosync refuses it at once. Messages in front of a call have been
    /// accepted by the library and cannot be refused, so a bounded amount of them passes.
    #[cold]
    fn obstructed(&mut self, id: ClientId, request: &Request, wait: Wait, in_call: bool) -> Admission {
        let Some(Client { sender, .. }) = self.state.clients.get_mut(id) else { return Admission::Wait(wait) };
        if !sender.is_overdue(self.node.now) {
            return Admission::Wait(wait);
        }
        let ring = &self.node.ring;
        let room_soon = !ring.has_room() && !sender.misses_token(ring.last_visit(), self.node.now);
        match request.payload().filter(|_| !matches!(request, Request::CpgPartialMcast { .. })) {
            None => Admission::Refuse(wait),
            Some(_) if !in_call || !self.node.ring.is_started() => Admission::Wait(wait),
            Some(_) if wait == Wait::Blocked && room_soon => Admission::Wait(wait),
            Some(_) if sender.overdraw(self.node.cost(id, request), self.state.limits.slack) => Admission::Accept,
            Some(_) => Admission::Wait(wait),
        }
    }

    /// A sender is blocked by a reader or, without a `blocker`, by its own backlog.
    #[cold]
    fn on_blocked(&mut self, id: ClientId, blocker: Option<Blocker>) {
        let (state, now) = (&mut *self.state, self.node.now);
        let Some(Client { pid, sender, .. }) = state.clients.get_mut(id) else { return };
        if state.logged.is_none_or(|at| now.since(at) >= LOG_EVERY) && sender.may_log(now) {
            state.logged = Some(now);
            self.node.warn(match blocker {
                Some(Blocker { node: NodeId(node), pid: reader, .. }) => format!(
                    "Backpressure: process {pid} cannot send until process {reader} on node {node} has read its \
                     backlog (evensong.reader_backlog_soft on that node)"
                ),
                None => format!(
                    "Backpressure: process {pid} cannot send until it has read its own backlog \
                     (evensong.reader_backlog_max)"
                ),
            });
        }
        if let Some(Blocker { group, .. }) = blocker.filter(|_| sender.may_demand(now)) {
            state.peers.waiting(group);
            self.on_waiting(&[group]);
        }
    }

    /// Senders wait for these groups, which runs the timeout of every local reader that blocks one of them.
    fn on_waiting(&mut self, groups: &[GroupKey]) {
        let blocks = |holds: &Vec<Hold>| {
            holds.iter().any(|hold| hold.pressure == Pressure::Block && groups.contains(&hold.group))
        };
        let readers: Vec<ClientId> =
            self.state.local.iter().filter(|(_, holds)| blocks(holds)).map(|(id, _)| *id).collect();
        for id in readers {
            // It may have left the group.
            self.update_holds(id);
            if self.state.local.get(&id).is_some_and(blocks) {
                self.demand(id);
            }
        }
    }

    fn demand(&mut self, id: ClientId) {
        let stalled = self.state.clients.get_mut(id).map(|client| client.reader.demand(self.node.now));
        if let Some(stalled) = stalled.filter(|stalled| *stalled >= self.state.limits.timeout) {
            let ms = stalled.0 / 1_000_000;
            let reason = format!(
                "it has not read its events for {ms} ms while senders were blocked (evensong.reader_timeout_ms)"
            );
            self.disconnect(id, reason);
        }
    }

    /// Forgets a client and withdraws its holds.
    pub(crate) fn remove(&mut self, client: ClientId) {
        self.state.clients.remove(client);
        self.state.set_holds(client, Vec::new());
        if self.state.token_for.take_if(|other| *other == client).is_some() {
            self.node.ring.throttle_token(false, self.node.now);
        }
    }

    fn disconnect(&mut self, client: ClientId, reason: String) {
        self.remove(client);
        self.node.outputs.push_back(Output::Disconnect { client, reason });
    }

    fn update_holds(&mut self, id: ClientId) {
        let Some(&Client { pid, episode, ref reader, .. }) = self.state.clients.get(id) else { return };
        let holds = reader.pressure().map(|pressure| {
            // Pacing is anonymous, so that the holds of a group's readers merge into one.
            let (pid, episode) = if pressure == Pressure::Block { (pid, episode) } else { (0, 0) };
            self.node.groups_of(id).into_iter().map(|group| Hold { group, pressure, pid, episode }).collect()
        });
        self.state.set_holds(id, holds.unwrap_or_default());
    }
}

/// The cost of the whole message that a request of this `cost` starts.
fn whole_cost(request: &Request, cost: u64) -> u64 {
    match request {
        Request::CpgPartialMcast { total, .. } => cost.max(u64::from(*total)),
        _ => cost,
    }
}

/// A fragmented message is blocked at its start or not at all.
#[inline]
fn starts_message(request: &Request) -> bool {
    match request {
        Request::CpgPartialMcast { part, .. } => *part == Part::First,
        _ => request.payload().is_some(),
    }
}
