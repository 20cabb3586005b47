//! All local clients, by number, and delivery to them.
//!
//! An event goes into the client's ring. When that is full it is kept (`backlog`), up to a limit for
//! the client and one for all: what comes from other nodes or tells of a change cannot be held
//! back as local senders can. A client beyond its limit is closed, never given a gap.

use std::collections::{BTreeMap, VecDeque};
use std::time::Instant;

use evensong_core::node::Node;
use evensong_core::output::Output;
use evensong_proto::cursor::{Order, Writer};
use evensong_proto::ids::{ClientId, NodeId};
use evensong_proto::{event, Payload, RecordHeader, Reply, Service};
use evensong_shm::{Body, Corrupt};

use super::backlog::{Account, Backlog};
use super::figures::Work;
use super::large::{Piece, Promise, Shared, Unfinished};
use super::link::Link;
use super::pace::Lag;
use super::Limits;
use crate::effects::Effects;

/// What happened so far, for the log and later for the statistics map.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Connections let in.
    pub connected: u64,
    /// Connections that ended.
    pub closed: u64,
    /// Requests taken.
    pub requests: u64,
    /// Events delivered.
    pub events: u64,
    /// Times that senders were held back for a member.
    pub held: u64,
    /// Clients closed because they did not read.
    pub closed_slow: u64,
    /// Clients closed because of what they sent.
    pub closed_bad: u64,
}

/// Why a client is closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// It does not read.
    Slow,
    /// It sent what cannot be.
    Bad,
}

/// One client.
#[derive(Debug)]
pub struct Client {
    /// Its wire.
    pub link: Link,
    /// The service it is connected for.
    pub service: Service,
    /// Its process id by the kernel's account, for the log.
    pub peer_pid: i32,
    /// Whether its request ring is looked at every turn.
    pub active: bool,
    /// Whether its sends are held back for a member that lags.
    pub held: bool,
    /// Whether its next request waits until the ring has room.
    pub full: bool,
    pub(super) lag: Option<Lag>,
    /// What its ring had no room for.
    pub(super) backlog: Backlog,
    /// That is so much that it has to read before it sends more.
    pub(super) has_to_read: bool,
    pub(super) dirty: bool,
    pub(super) closing: bool,
    /// Its process is gone: what it sent is still taken, and nobody waits for it to read.
    pub gone: bool,
    /// It has much to read: since when it has read nothing of it, and where it was then.
    pub(super) behind: Option<(Instant, u32)>,
    pub(super) work: Work,
    /// When it last got an answer.
    pub(super) answered: Option<Instant>,
    /// Large messages of which it has yet to hear.
    pub(super) unfinished: Box<Unfinished>,
}

/// All clients.
#[derive(Debug)]
pub struct Clients {
    pub(super) slots: Vec<Option<Box<Client>>>,
    pub(super) dirty: Vec<u32>,
    /// Who is left alone with its events, and since when.
    pub(super) alone: VecDeque<(u32, Instant)>,
    closing: Vec<(u32, String)>,
    /// Events that are kept beyond the rings.
    pub(super) account: Account,
    /// When to look next for large messages that do not become whole.
    pub(super) sweep: Option<Instant>,
    /// Memory for the rest of large messages that programs here have begun to send.
    pub(super) promised: BTreeMap<ClientId, Promise>,
    /// Shared memory.
    pub(super) memory: u64,
    count: usize,
    pub(super) limits: Limits,
    /// How much of its request ring each active client should use now.
    pub(super) share: u32,
    /// Messages go around a ring of several nodes.
    pub(super) around: bool,
    /// What happened so far.
    pub counters: Counters,
    /// Connections that had ended when somebody had the figures start anew.
    pub(super) closed_before: u64,
    encoded: Vec<u8>,
    /// Bytes delivered since nobody was behind, see [`Clients::want_a_pause`].
    pub(super) fresh: u64,
    /// When the daemon last looked at the time that members take.
    pub(super) looked: Instant,
    /// Who has lent the message that is being carried out, if it can have it back where it lies.
    pub(super) lent: Option<Lent>,
    /// The piece of a large message that is being carried out: all members get it, one after the other.
    pub(super) piece: Option<Shared>,
}

/// A message in memory that its sender lends.
#[derive(Clone, Copy, Debug)]
pub(super) struct Lent {
    /// The sender, and its only member of the group here.
    pub client: ClientId,
    /// Where the message lies.
    pub at: u32,
}

impl Clients {
    /// Nobody yet.
    pub fn new(limits: Limits) -> Clients {
        Clients {
            slots: Vec::new(),
            dirty: Vec::new(),
            alone: VecDeque::new(),
            closing: Vec::new(),
            account: Account::default(),
            sweep: None,
            promised: BTreeMap::new(),
            memory: 0,
            count: 0,
            share: limits.ring_size,
            around: false,
            limits,
            counters: Counters::default(),
            closed_before: 0,
            encoded: Vec::new(),
            fresh: 0,
            looked: Instant::now(),
            lent: None,
            piece: None,
        }
    }

    /// The limits in force.
    pub fn limits(&self) -> &Limits {
        &self.limits
    }

    /// How many clients there are.
    pub fn len(&self) -> usize {
        self.count
    }

    /// Whether one more client may come.
    pub fn has_room(&self) -> bool {
        let next = self.limits.connection_size();
        self.count < self.limits.clients_max && self.memory + self.kept() + next <= self.limits.memory_max
    }

    /// Adds a client.
    pub fn add(&mut self, link: Link, service: Service, peer_pid: i32) -> ClientId {
        self.memory += link.memory_size();
        self.count += 1;
        self.counters.connected += 1;
        let client = Box::new(Client {
            link,
            service,
            peer_pid,
            active: false,
            held: false,
            full: false,
            lag: None,
            backlog: Backlog::default(),
            has_to_read: false,
            unfinished: Box::default(),
            answered: None,
            dirty: false,
            closing: false,
            gone: false,
            behind: None,
            work: Work::default(),
        });
        let slot = match self.slots.iter().position(Option::is_none) {
            Some(slot) => {
                self.slots[slot] = Some(client);
                slot
            }
            None => {
                self.slots.push(Some(client));
                self.slots.len() - 1
            }
        };
        if self.count.is_power_of_two() {
            (0..self.slots.len() as u32).for_each(|slot| self.share_asleep(ClientId(slot)));
        } else {
            self.share_asleep(ClientId(slot as u32));
        }
        ClientId(slot as u32)
    }

    /// Takes a client out; its wire is closed when the result is dropped.
    pub fn remove(&mut self, id: ClientId) -> Option<Box<Client>> {
        let client = self.slots.get_mut(id.0 as usize)?.take()?;
        self.memory -= client.link.memory_size();
        self.count -= 1;
        self.counters.closed += 1;
        self.dirty.retain(|slot| *slot != id.0);
        self.alone.retain(|(slot, _)| *slot != id.0);
        self.closing.retain(|(slot, _)| *slot != id.0);
        Some(client)
    }

    /// A client by number.
    pub fn get(&mut self, id: ClientId) -> Option<&mut Client> {
        self.slots.get_mut(id.0 as usize)?.as_deref_mut()
    }

    /// Marks a client for closing, with the reason for the log; the event loop does it.
    pub fn close(&mut self, id: ClientId, fault: Fault, reason: String) {
        let Some(client) = self.get(id).filter(|client| !client.closing) else { return };
        client.closing = true;
        // It gets no more, and others may need the memory.
        (client.backlog, client.unfinished) = Default::default();
        self.closing.push((id.0, reason));
        match fault {
            Fault::Slow => self.counters.closed_slow += 1,
            Fault::Bad => self.counters.closed_bad += 1,
        }
    }

    /// The next client marked for closing.
    pub fn next_closing(&mut self) -> Option<(ClientId, String)> {
        self.closing.pop().map(|(slot, reason)| (ClientId(slot), reason))
    }

    /// Carries out what the node asks for; `body` is where the bytes of a
    /// [`Payload::Caller`] are. What is not for clients is added to `effects`.
    pub fn carry_out(&mut self, node: &mut Node, body: Body<'_>, effects: &mut Effects) {
        self.carry_out_later(node, body, effects, |_| {});
    }

    /// The same, but frames are sent before messages are copied to clients: `send` is called with
    /// what there is of them. Other nodes wait for the token behind them.
    pub fn carry_out_later(
        &mut self,
        node: &mut Node,
        body: Body<'_>,
        effects: &mut Effects,
        mut send: impl FnMut(&mut Effects),
    ) {
        while let Some(output) = node.poll_output() {
            let copies = matches!(output, Output::CpgDeliver { .. } | Output::CpgPartialDeliver { .. });
            if copies && !effects.outbox.is_empty() {
                send(effects);
            }
            let of = |payload: Payload| match payload {
                Payload::Caller { .. } => body,
                Payload::Frame { .. } => Body::of_slice(node.payload(payload)),
            };
            match output {
                Output::CpgDeliver { to, node: from, pid, payload } => {
                    let header = event::cpg_deliver(from, pid, payload.len());
                    if self.lent.is_some_and(|lent| lent.client == to) && matches!(payload, Payload::Caller { .. }) {
                        self.hand_back(from, pid, payload.len());
                    } else if matches!(payload, Payload::Caller { .. }) {
                        self.deliver(to, header, &[body]);
                    } else {
                        self.deliver_pieces(to, header, node.payload_pieces(payload));
                    }
                }
                Output::CpgPartialDeliver { to, node: from, pid, part, total, payload } => {
                    self.take_piece(to, Piece { from: (from, pid), part, total, payload }, node, body);
                }
                Output::EvsDeliver { to, node, payload } => {
                    self.deliver(to, event::evs_deliver(node, payload.len()), &[of(payload)]);
                }
                Output::CpgConfchg { to, change } => {
                    self.follow_change(to, &change, node.is_in_group(to));
                    self.tell(to, event::kind::CPG_CONFCHG, |out| event::encode_cpg_confchg(&change, out));
                }
                Output::CpgTotemConfchg { to, change } => {
                    self.tell(to, event::kind::CPG_TOTEM_CONFCHG, |out| event::encode_totem_confchg(&change, out));
                }
                Output::EvsConfchg { to, change } => {
                    self.tell(to, event::kind::EVS_CONFCHG, |out| event::encode_evs_confchg(&change, out));
                }
                Output::ControlEvent { to, event } => {
                    self.tell(to, event.kind(), |out| event.write_fields(&mut Writer::new(out, Order::NATIVE)));
                }
                Output::Reply { client, reply } => {
                    let now = self.looked;
                    if self.get(client).is_some_and(|client| !matches!(client.service, Service::Cpg | Service::Evs)) {
                        // Who tracks a key that was set can dispatch it when the call returns.
                        self.flush();
                    }
                    if let Some(client) = self.get(client) {
                        // What came before the answer can be dispatched when the call returns.
                        if client.dirty && client.flush() {
                            client.link.leave_alone_no_more();
                        }
                        client.answer(&reply, now);
                    }
                }
                Output::Log(event) => effects.log.push(*event),
                Output::StoreRingSeq { seq } => effects.ring_seq = Some(seq),
                Output::StoreExpectedVotes { votes } => effects.expected_votes = Some(votes),
                Output::Shutdown { reason, status } => effects.shutdown = Some((reason, status)),
                Output::Reload => effects.reload = true,
                Output::Follow(follower) => effects.followers.push(follower),
                Output::ReadFigure { key } => effects.figures.push(key),
                Output::ClearFigures(cleared) => {
                    effects.forget_delays |= cleared.schedmiss;
                    if cleared.ipc {
                        self.clear_figures();
                    }
                }
                Output::ReopenLogs { ticket } => effects.reopen.push(ticket),
                Output::Dump { ticket } => effects.dump.push(ticket),
                Output::TellState => effects.tell = true,
                Output::Measure(reading) => effects.readings.push(reading),
                Output::Recover(recovery) => effects.recoveries.push(recovery),
                Output::Send { to, frames, .. } => effects.outbox.push(to, *frames),
            }
        }
        if self.piece.is_some() {
            self.piece = None;
        }
    }

    fn tell(&mut self, to: ClientId, kind: u16, encode: impl FnOnce(&mut Vec<u8>)) {
        let mut encoded = std::mem::take(&mut self.encoded);
        encoded.clear();
        encode(&mut encoded);
        let header = RecordHeader { len: encoded.len() as u32, kind, ..RecordHeader::default() };
        self.deliver(to, header, &[Body::of_slice(&encoded)]);
        self.encoded = encoded;
    }

    /// An event of which the body lies in pieces, few of them as a rule.
    #[inline]
    fn deliver_pieces<'a>(&mut self, to: ClientId, header: RecordHeader, mut pieces: impl Iterator<Item = &'a [u8]>) {
        let mut few = [Body::of_slice(&[]); 8];
        let mut count = 0;
        while count < few.len() {
            let Some(piece) = pieces.next() else { return self.deliver(to, header, &few[..count]) };
            few[count] = Body::of_slice(piece);
            count += 1;
        }
        // In one go: a list that is moved as it grows takes longer than what it is for.
        let mut all = Vec::with_capacity(2 * few.len() + header.len as usize / 1024);
        all.extend(few);
        all.extend(pieces.map(Body::of_slice));
        self.deliver(to, header, &all);
    }

    /// Delivers a message to its sender in the memory that this has lent.
    fn hand_back(&mut self, node: NodeId, pid: u32, len: u32) {
        if let Some(lent) = self.lent.take() {
            let (header, place) = event::cpg_deliver_lent(node, pid, lent.at, len);
            self.deliver(lent.client, header, &[Body::of_slice(&place)]);
        }
    }

    /// Gives memory back that a client has lent for a message that was copied or went nowhere. That is
    /// no reason to wake it.
    pub(super) fn give_loan_back(&mut self, to: ClientId, at: u32, len: u32) {
        self.put(to, event::loan_back(at, len), &[], false);
    }

    fn deliver(&mut self, to: ClientId, header: RecordHeader, parts: &[Body<'_>]) {
        self.put(to, header, parts, true);
    }

    /// Puts an event into a client's ring, or keeps it when that is full. One that is not `shown` stays
    /// unseen until the next one that is: it is no reason to wake the program.
    fn put(&mut self, to: ClientId, header: RecordHeader, parts: &[Body<'_>], shown: bool) {
        let Some(client) = self.slots.get_mut(to.0 as usize).and_then(Option::as_deref_mut) else { return };
        if client.closing || client.gone {
            return;
        }
        self.counters.events += 1;
        client.work.events += 1;
        self.fresh += u64::from(header.len);
        if client.backlog.is_empty() {
            match client.link.push(header, parts) {
                Ok(true) => {
                    if shown {
                        client.link.show();
                        if !client.dirty {
                            client.dirty = true;
                            self.dirty.push(to.0);
                        }
                    }
                    return;
                }
                Ok(false) => {}
                Err(Corrupt) => return self.close_corrupt(to),
            }
        }
        self.keep(to, header, parts);
    }

    /// A client is told at the next flush what there is for it.
    pub(super) fn has_news(&mut self, to: ClientId) {
        let Some(client) = self.slots.get_mut(to.0 as usize).and_then(Option::as_deref_mut) else { return };
        if !client.dirty {
            client.dirty = true;
            self.dirty.push(to.0);
        }
    }

    pub(super) fn close_corrupt(&mut self, id: ClientId) {
        self.close(id, Fault::Bad, "it wrote what cannot be into its shared memory".into());
    }

    /// All of them.
    pub(super) fn each(&self) -> impl Iterator<Item = &Client> {
        self.slots.iter().flatten().map(Box::as_ref)
    }

    /// Makes what was delivered visible; rings each client at most once.
    pub fn flush(&mut self) {
        while let Some(slot) = self.dirty.pop() {
            if let Some(client) = self.slots.get_mut(slot as usize).and_then(Option::as_deref_mut) {
                client.dirty = false;
                if !client.flush() {
                    continue;
                }
                if matches!(client.service, Service::Cpg | Service::Evs) {
                    self.alone.push_back((slot, Instant::now()));
                } else {
                    client.link.leave_alone_no_more();
                }
            }
        }
    }
}

impl Client {
    /// Whether its next request has to wait for something else than the daemon.
    pub fn waits(&self) -> bool {
        self.held || self.full
    }

    /// Makes visible what is to be; see [`Link::flush`].
    fn flush(&mut self) -> bool {
        self.link.flush(self.follows())
    }

    /// Answers its oldest call.
    pub(super) fn answer(&mut self, reply: &Reply, now: Instant) {
        self.link.reply(reply);
        self.work.responses += 1;
        self.answered = Some(now);
    }

    /// Whether events are kept for it beyond its ring.
    pub fn has_backlog(&self) -> bool {
        !self.backlog.is_empty()
    }

    /// How many events are kept for it.
    pub(super) fn kept(&self) -> usize {
        self.backlog.len()
    }
}
