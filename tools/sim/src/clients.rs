//! Simulated cpg and evs clients, which connect, join, send, leave and exit at random.
//!
//! A client connects after its node's first service synchronization, as the real daemon requires. It sends while its
//! node's send queue has free space, and drops a request that flow control does not admit. The clients of the
//! [workload](crate::workload) connect and join here too, but send at set rates.

use evensong_core::input::Input;
use evensong_core::submit::Burst;
use evensong_proto::ids::{ClientId, EvsGroup, GroupName, NodeId};
use evensong_proto::{quorum, Guarantee, Part, Payload, Request, Service, Status};

use crate::check::quorum::OBSERVER;
use crate::check::{Property, Wrong};
use crate::payload::NUMBERED;
use crate::queue::Event;
use crate::submission::{Envelope, Requests};
use crate::workload::Server;
use crate::world::World;

const MILLI: u64 = 1_000_000;
/// The number of evs groups. A set of them is a bit mask. The checkers' evs client on each host joins all of them.
const EVS_GROUPS: u8 = 4;

/// The state of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// Not connected yet.
    New,
    /// Connected, in no group.
    Connected,
    /// Its join request was accepted.
    Joining,
    /// In its group.
    Member,
    /// Its leave request was accepted.
    Leaving,
    /// Disconnected.
    Gone,
}

/// A simulated cpg or evs client.
#[derive(Clone, Debug)]
pub struct Client {
    /// Its host.
    pub host: usize,
    /// The incarnation of the daemon that it belongs to.
    pub life: u32,
    /// Its connection id on its node; 0 before it connects.
    pub id: ClientId,
    /// The number of its cpg group, or 0 if it is an evs client.
    pub channel: usize,
    /// Its process id.
    pub pid: u32,
    /// Groups of an evs client, one bit each.
    pub groups: u8,
    /// The workload program that it belongs to; `None` for a client that acts at random.
    pub program: Option<usize>,
    /// Its state.
    pub state: State,
    /// The number of unsent fragments of its large message, and that message's total length.
    fragments: (u32, u32),
    /// When it leaves or disconnects.
    exits_at: u64,
    /// The reply to its last membership request.
    pub membership: Vec<(NodeId, u32)>,
}

/// The name of a cpg group. Group 2 has a name of the maximum length, 128 bytes.
pub fn group_name(channel: usize) -> GroupName {
    let name = if channel == 2 { vec![b'x'; 128] } else { format!("group {channel}").into_bytes() };
    GroupName::new(&name).expect("the group name must fit")
}

/// The evs groups of a set of bits.
fn evs_groups(bits: u8) -> Vec<EvsGroup> {
    (0..EVS_GROUPS).filter(|bit| bits & 1 << bit != 0).map(|bit| EvsGroup([bit + 1; 32])).collect()
}

impl World {
    pub(crate) fn add_client(&mut self, at: usize, channel: usize, groups: u8) -> usize {
        let host = &mut self.hosts[at];
        let pid = host.next_pid;
        host.next_pid += 1;
        let number = self.checker.connect(at, pid, channel, groups) as usize;
        let life = self.options.load.life;
        let exits_at = if life == 0 { u64::MAX } else { self.now + self.clients_rng.around(life) };
        self.clients.push(Client {
            host: at,
            life: host.life,
            id: ClientId(0),
            channel,
            pid,
            groups,
            program: None,
            state: State::New,
            fragments: (0, 0),
            exits_at,
            membership: Vec::new(),
        });
        debug_assert_eq!(number + 1, self.clients.len());
        number
    }

    pub(crate) fn connect(&mut self, client: usize, service: Service) {
        let at = self.clients[client].host;
        let Some(daemon) = &mut self.hosts[at].daemon else { return };
        daemon.clients.push(client as u32);
        let id = ClientId(daemon.clients.len() as u32);
        self.clients[client].id = id;
        self.clients[client].state = State::Connected;
        let pid = self.clients[client].pid;
        self.feed(at, Input::Connect { client: id, service, pid });
    }

    /// Connects the observers, which are the checkers' quorum, evs and cpg clients. Call it before the node starts.
    pub fn connect_observers(&mut self, at: usize) {
        self.feed(at, Input::Connect { client: OBSERVER, service: Service::Quorum, pid: 1 });
        // The flag 4 is `CS_TRACK_CHANGES_ONLY`.
        let request = Request::Control(Box::new(quorum::Request::TrackStart { flags: 4 }.into()));
        self.request(at, OBSERVER, request);
        let all = (1 << EVS_GROUPS) - 1;
        let evs = self.add_client(at, 0, all);
        self.checker.views[at].observer = evs as u32;
        self.connect(evs, Service::Evs);
        self.ask(evs, Request::EvsJoin { groups: evs_groups(all) });
        self.clients[evs].state = State::Member;
        let cpg = self.add_client(at, 1, 0);
        self.checker.views[at].cpg_observer = cpg as u32;
        self.connect(cpg, Service::Cpg);
    }

    /// Creates the clients that generate load on a host. They connect at random times.
    pub fn connect_clients(&mut self, at: usize) {
        for _ in 0..self.options.load.cpg {
            let channel = 1 + self.clients_rng.index(self.options.load.groups);
            self.spawn_client(at, channel, 0);
        }
        for _ in 0..self.options.load.evs {
            let groups = self.clients_rng.between(1, (1 << EVS_GROUPS) - 1) as u8;
            self.spawn_client(at, 0, groups);
        }
        for program in 0..self.workload.programs.len() {
            if self.workload.programs[program].spec.host == at {
                self.launch(program);
            }
        }
    }

    /// Lets a program of the workload connect and join its group.
    pub(crate) fn launch(&mut self, program: usize) {
        let (spec, client) = (self.workload.programs[program].spec, self.clients.len());
        let (channel, groups) = if spec.evs { (0, 1 << (spec.group - 1)) } else { (spec.group, 0) };
        self.spawn_client(spec.host, channel, groups);
        self.clients[client].program = Some(program);
        self.workload.programs[program].attach(client, self.now);
    }

    fn spawn_client(&mut self, at: usize, channel: usize, groups: u8) {
        let client = self.add_client(at, channel, groups);
        let wait = self.clients_rng.below(20 * MILLI);
        self.queue.push(self.now + wait, Event::Client { client });
    }

    /// Lets a client take its next step.
    pub fn on_client(&mut self, client: usize) {
        let Client { host: at, life, state, program, .. } = self.clients[client];
        let host = &self.hosts[at];
        if host.life != life || host.daemon.is_none() {
            self.clients[client].state = State::Gone;
            return;
        }
        if host.busy_until > self.now {
            self.queue.push(host.next_poll(self.now), Event::Client { client });
            return;
        }
        match state {
            State::New if self.checker.views[at].synced => {
                let evs = self.clients[client].channel == 0;
                self.connect(client, if evs { Service::Evs } else { Service::Cpg });
                self.act_later(client, 1);
            }
            State::New => self.act_later(client, 5 * MILLI),
            State::Connected => self.join(client),
            State::Joining => {
                if self.checker.stream(client as u32).is_some() {
                    self.clients[client].state = State::Member;
                } else if program.is_none() && !self.quiet && self.clients_rng.one_in(4) {
                    self.send_burst(client, false);
                }
                self.act_later(client, MILLI);
            }
            State::Member if program.is_some() => Server::run(self, at),
            State::Member => self.act(client),
            State::Leaving => {
                let left = self.checker.views[at].members.iter().all(|other| *other as usize != client);
                if left {
                    self.disconnect(client);
                } else {
                    self.act_later(client, MILLI);
                }
            }
            State::Gone => {}
        }
    }

    fn act_later(&mut self, client: usize, wait: u64) {
        self.queue.push(self.now + wait, Event::Client { client });
    }

    /// Submits a synchronous request and returns its status. The node replies within the same call.
    pub(crate) fn ask(&mut self, client: usize, request: Request) -> Status {
        let Client { host, id, .. } = self.clients[client];
        self.answer = None;
        self.request(host, id, request);
        match self.answer {
            Some((recipient, error)) if recipient as usize == client => error,
            // The request was not admitted, or the host has died.
            _ => Status::TryAgain,
        }
    }

    fn join(&mut self, client: usize) {
        let Client { host: at, channel, pid, groups, .. } = self.clients[client];
        if channel == 0 {
            if !self.checker.senders[client].told {
                self.record_violation(Property::EvsClients, format!("client {client} received no evs configuration"));
                return;
            }
            self.ask(client, Request::EvsJoin { groups: evs_groups(groups) });
            self.checker.views[at].evs_clients.push(client as u32);
            self.clients[client].state = State::Member;
            return self.act_later(client, MILLI);
        }
        match self.ask(client, Request::CpgJoin { pid, group: Box::new(group_name(channel)), flags: 0 }) {
            Status::Ok => self.clients[client].state = State::Joining,
            Status::TryAgain => {}
            error => self.record_violation(Property::Groups, format!("a join returned {error}")),
        }
        let wait = self.clients_rng.between(1, 3) * MILLI;
        self.act_later(client, wait);
    }

    fn record_violation(&mut self, property: Property, text: String) {
        if self.wrong.is_none() {
            self.wrong = Some(Box::new(Wrong { property, text }));
        }
    }

    fn act(&mut self, client: usize) {
        // After the clients have stopped sending, a client only completes the large message that it has begun.
        if self.quiet && self.clients[client].fragments.0 == 0 {
            return;
        }
        if self.now >= self.clients[client].exits_at && !self.quiet {
            return self.replace_client(client);
        }
        if self.send_burst(client, true) {
            let wait = self.clients_rng.around(self.options.load.think) + 1;
            self.act_later(client, wait);
        }
    }

    /// Makes a client either leave its group or disconnect without leaving. Creates a new client in its place, unless
    /// the node rejects the leave request.
    fn replace_client(&mut self, client: usize) {
        let Client { host: at, channel, groups, .. } = self.clients[client];
        if channel != 0 && self.clients_rng.one_in(2) {
            self.leave(client);
            self.act_later(client, MILLI);
        } else {
            self.disconnect(client);
        }
        if self.clients[client].state != State::Member {
            self.spawn_client(at, channel, groups);
        }
    }

    /// Sends a client's leave request. If the node rejects it, the client stays a member.
    pub(crate) fn leave(&mut self, client: usize) {
        let Client { channel, pid, .. } = self.clients[client];
        self.checker.senders[client].leaves = true;
        if self.ask(client, Request::CpgLeave { pid, group: Box::new(group_name(channel)) }) == Status::Ok {
            self.clients[client].state = State::Leaving;
        } else {
            self.checker.senders[client].leaves = false;
        }
    }

    pub(crate) fn disconnect(&mut self, client: usize) {
        let Client { host, id, channel, .. } = self.clients[client];
        if channel != 0 && self.clients_rng.one_in(3) {
            self.ask(client, Request::CpgFinalize);
        }
        self.clients[client].state = State::Gone;
        self.checker.disconnect(client as u32);
        self.feed(host, Input::Disconnect { client: id });
    }

    /// Sends a random number of messages. If the node's send queue is full and `waits` is set, returns false and
    /// schedules the client for when the queue has space.
    fn send_burst(&mut self, client: usize, waits: bool) -> bool {
        let messages = self.clients_rng.between(1, self.options.load.burst);
        for left in (1..=messages).rev() {
            let Client { host: at, life, .. } = self.clients[client];
            let host = &mut self.hosts[at];
            let Some(daemon) = host.daemon.as_mut().filter(|_| host.life == life && self.wrong.is_none()) else {
                return true;
            };
            if !daemon.node.has_room() {
                if waits {
                    daemon.waiting.push(client);
                }
                return !waits;
            }
            if host.busy_until > self.now {
                return true;
            }
            let fragmenting = self.clients[client].fragments.0 > 0;
            if left > 1 && host.is_capable() && !fragmenting && self.clients_rng.one_in(4) {
                self.send_together(client, left);
                break;
            }
            self.send(client);
        }
        true
    }

    /// Submits `count` multicasts to the client's groups as one burst.
    fn send_together(&mut self, client: usize, count: u64) {
        let Client { host, id, channel, groups, .. } = self.clients[client];
        // A message shorter than `NUMBERED` carries no message number, so the checkers cannot look up its evs groups
        // and assume the first group. A client that is in any other group must therefore send longer messages.
        let least = if groups > 1 { NUMBERED as u32 } else { 0 };
        let lens = (0..count).map(|_| self.length().max(least)).collect();
        let safe = self.clients_rng.chance(self.options.load.safe);
        let guarantee = if safe { Guarantee::Safe } else { Guarantee::Agreed };
        let first = Burst { evs: channel == 0, guarantee, lens: &[] }.request(0);
        self.submit_alone(host, id, &Requests::Burst(first, lens), Some(Envelope { sender: client, groups, safe }));
    }

    fn length(&mut self) -> u32 {
        let load = &self.options.load;
        let rng = &mut self.clients_rng;
        if rng.chance(load.long) {
            return rng.between(NUMBERED as u64, load.longest) as u32;
        }
        match rng.below(40) {
            0 if self.options.plain_hosts == 0 => rng.below(NUMBERED as u64) as u32,
            1 => rng.between(1000, 1600).min(load.longest) as u32,
            _ => rng.between(NUMBERED as u64, 100) as u32,
        }
    }

    /// Sends one message from a client, or one fragment of a large cpg message.
    pub fn send(&mut self, client: usize) {
        let channel = self.clients[client].channel;
        let len = self.length();
        let safe = self.clients_rng.chance(self.options.load.safe);
        let guarantee = if safe { Guarantee::Safe } else { Guarantee::Agreed };
        if channel != 0 {
            let (left, _) = self.clients[client].fragments;
            if left > 0 || self.clients_rng.chance(self.options.load.partial) {
                return self.send_fragment(client, guarantee, safe);
            }
            self.put(client, len, 0, safe, |payload| Request::CpgMcast { guarantee, payload });
            return;
        }
        let own = self.clients[client].groups;
        if self.clients_rng.one_in(2) {
            // A short message has no number by which the checkers could look up its groups, so they assume the first
            // group. A client with other groups therefore sends a longer message.
            let len = if own == 1 { len } else { len.max(NUMBERED as u32) };
            self.put(client, len, own, safe, |payload| Request::EvsMcastJoined { guarantee, payload });
            return;
        }
        let drawn = self.clients_rng.between(1, (1 << EVS_GROUPS) - 1) as u8;
        let groups = if (len as usize) < NUMBERED { 1 } else { drawn };
        let list = evs_groups(groups);
        self.put(client, len, groups, safe, |payload| Request::EvsMcastGroups { guarantee, groups: list, payload });
    }

    /// Whether a client of a running daemon has yet to send fragments of a large message.
    pub(crate) fn has_unfinished_message(&self) -> bool {
        self.clients.iter().any(|client| {
            let host = &self.hosts[client.host];
            let is_connected = host.life == client.life && host.daemon.is_some();
            is_connected && client.state == State::Member && client.fragments.0 > 0
        })
    }

    /// Sends the next fragment of a large cpg message, or starts such a message.
    fn send_fragment(&mut self, client: usize, guarantee: Guarantee, safe: bool) {
        let (left, total) = self.clients[client].fragments;
        let (part, left, total) = match left {
            0 => {
                let fragments = self.clients_rng.between(2, 5) as u32;
                let each = self.clients_rng.between(NUMBERED as u64, self.options.load.longest / 4) as u32;
                (Part::First, fragments - 1, each * fragments)
            }
            1 => (Part::Last, 0, total),
            left => (Part::Continued, left - 1, total),
        };
        let len = self.clients_rng.between(NUMBERED as u64, u64::from(total / 5).max(NUMBERED as u64)) as u32;
        self.answer = None;
        self.put(client, len, 0, safe, |payload| Request::CpgPartialMcast { guarantee, part, total, payload });
        match self.answer {
            Some((_, Status::Ok)) => self.clients[client].fragments = (left, total),
            Some((_, Status::TryAgain)) => self.checker.undo_send(client as u32, len),
            Some((_, Status::Interrupt)) => {
                self.checker.undo_send(client as u32, len);
                self.clients[client].fragments = (0, 0);
            }
            Some((_, error)) => self.record_violation(Property::Groups, format!("sending a fragment returned {error}")),
            None => {}
        }
    }

    /// Submits a message of `len` bytes, in the request that `request` builds. `groups` and `safe` only inform the
    /// checkers.
    pub(crate) fn put(
        &mut self,
        client: usize,
        len: u32,
        groups: u8,
        safe: bool,
        request: impl FnOnce(Payload) -> Request,
    ) {
        let Client { host, id, .. } = self.clients[client];
        let request = Requests::One(request(Payload::Caller { key: 0, len }));
        self.submit_alone(host, id, &request, Some(Envelope { sender: client, groups, safe }));
    }

    /// Returns the members of each cpg group according to the checkers' records. Also asks every running node for the
    /// members, and records a violation if its reply differs.
    pub fn group_lists(&mut self) -> std::collections::BTreeMap<usize, Vec<(NodeId, u32)>> {
        let mut actual: std::collections::BTreeMap<usize, Vec<(NodeId, u32)>> = Default::default();
        for (number, client) in self.clients.iter().enumerate() {
            let runs = self.hosts[client.host].life == client.life && self.hosts[client.host].daemon.is_some();
            if runs && client.channel != 0 && self.checker.views[client.host].members.contains(&(number as u32)) {
                actual.entry(client.channel).or_default().push((self.hosts[client.host].id, client.pid));
            }
        }
        actual.values_mut().for_each(|members| members.sort_unstable());
        for at in 0..self.hosts.len() {
            if self.hosts[at].daemon.is_none() {
                continue;
            }
            let observer = self.checker.views[at].cpg_observer as usize;
            for channel in 1..self.checker.channels {
                self.ask(observer, Request::CpgMembership { group: Box::new(group_name(channel)) });
                let expected = actual.get(&channel).cloned().unwrap_or_default();
                if self.clients[observer].membership != expected {
                    let shown = &self.clients[observer].membership;
                    let text = format!(
                        "node {} lists the members {shown:?} in group {channel}, expected {expected:?}",
                        self.hosts[at].id.0
                    );
                    self.record_violation(Property::Groups, text);
                }
            }
        }
        actual
    }
}
