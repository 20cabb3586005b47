//! Replicates the SA Forum state: multicasts each node's records, applies them in ring order, and reconciles the
//! replicas on each new ring.
//!
//! The *participants* are the members that announced the SA Forum capability. After service synchronization they
//! compare the versions of their replicas, transfer the replicas that differ, and merge them (see [`Phase`]). The
//! comparison and the transfer use ordinary messages, so cpg and quorum continue meanwhile. They wait only during the
//! merge, which holds back the ring's deliveries.
//!
//! Each node's records form a byte stream that is valid on one ring only. If a node has sent a record completely, it
//! also delivers that record itself. So if the ring ends before the sender has delivered a record, that record was not
//! sent completely, and no node has applied it. The sender repeats exactly those of its clients' records on the next
//! ring.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use evensong_proto::coded::Coded;
use evensong_proto::cursor::{DecodeError, Order};
use evensong_proto::ids::{NodeId, RingId};
use evensong_proto::saf::evt::items;
use evensong_proto::saf::{ckpt, Op};
use evensong_proto::TotemConfchg;

use super::data::PAGE;
use super::id::Handle;
use super::local::Local;
use super::memory::{Guard, Share};
use super::merge::Merge;
use super::replica::{Replica, Version};
use super::rule::Rule;
use super::stream::{RecordAssembler, Records, Undelivered};
use super::transfer::Transfer;
use super::turns::Turns;
use super::wire::{self, Record, LENGTH};
use super::{evt, merge, splice};
use crate::service::context::Outgoing;
use crate::time::Instant;
use crate::wire::service::Incoming;

/// The maximum number of expired timers in one record.
const EXPIRED_MAX: usize = 1024;
/// Event publishers wait while this node has this many undelivered bytes.
const PUBLISH_WINDOW: usize = 2 << 20;
/// Event publishers also wait while this node has this many undelivered events, because every node has to match each
/// event.
const PUBLISH_EVENTS: usize = 4096;

#[derive(Debug, Default)]
enum Phase {
    /// Service synchronization has not ended yet.
    #[default]
    Synchronizing,
    /// The participants announce their replicas' versions. The map holds the versions that have arrived so far.
    Comparing(BTreeMap<NodeId, Version>),
    /// The replicas that differ are multicast.
    Transferring(Box<Transfer>),
    /// The ring's deliveries are held back during the merge. If one arrives anyway, the merge is completed at once.
    Merging(Merge),
    /// The replicas are equal, and the clients' records are applied.
    Serving,
}

/// The state that is discarded when the ring ends.
#[derive(Debug, Default)]
struct PerRingState {
    ring: RingId,
    phase: Phase,
    participants: BTreeMap<NodeId, RecordAssembler>,
    /// The memory share of each participant that has announced one. A share is the fraction of the services' full
    /// limits for which a node has enough memory.
    shares: BTreeMap<NodeId, Share>,
    unsent: Records,
    turns: Turns,
    /// Whether the transitional configuration that ends this ring has been delivered.
    ending: bool,
    /// The value of `Engine::quorate` that this node last reported to the participants. It is `None` before the first
    /// report on this ring, and `Some(None)` if the node reported that it has no quorum provider.
    reported_quorum: Option<Option<bool>>,
    /// Whether this node has asked the participants to pause their publishers.
    reported_pause: bool,
    /// The memory share that this node last reported to the participants.
    reported_share: Option<Share>,
    /// Whether a [`Record::Expire`] of this node is in flight.
    expiring: bool,
    /// The other nodes that have paused the publishers.
    pausing: BTreeSet<NodeId>,
}

#[derive(Debug, Default)]
pub struct Engine {
    pub replica: Replica,
    pub local: Local,
    /// Whether this node is quorate; `None` without a quorum provider.
    pub quorate: Option<bool>,
    /// A line for the log.
    pub notice: Option<String>,
    pub guard: Guard,
    /// Whether this node has run out of memory for the replica, which is then incomplete.
    pub is_out_of_memory: bool,
    epoch: PerRingState,
    undelivered: Undelivered,
}

impl Engine {
    pub fn is_serving(&self) -> bool {
        matches!(self.epoch.phase, Phase::Serving) && !self.epoch.ending
    }

    pub fn is_merging(&self) -> bool {
        matches!(self.epoch.phase, Phase::Merging(_))
    }

    pub fn undelivered_bytes(&self) -> usize {
        self.undelivered.bytes()
    }

    pub fn undelivered_events(&self) -> usize {
        self.undelivered.events()
    }

    pub fn pauses_publishers(&self) -> bool {
        let window_full = self.undelivered.bytes() >= PUBLISH_WINDOW || self.undelivered.events() >= PUBLISH_EVENTS;
        window_full || self.epoch.reported_pause || !self.epoch.pausing.is_empty()
    }

    pub fn on_config(&mut self, change: &TotemConfchg) {
        self.continue_merge(u64::MAX);
        self.replica.suspend_grants(&mut self.local);
        self.epoch.ending = true;
        if !change.transitional {
            let ended =
                std::mem::replace(&mut self.epoch, PerRingState { ring: change.ring, ..PerRingState::default() });
            if let Phase::Transferring(transfer) = ended.phase {
                transfer.into_objects().for_each(|object| self.local.garbage.push(object.entries));
            }
        }
    }

    /// Starts to reconcile the replicas after service synchronization. `used` is true if any participant has state.
    pub fn begin(&mut self, participants: &[(NodeId, Option<Share>)], used: bool) {
        self.epoch.participants.extend(participants.iter().map(|(node, _)| (*node, RecordAssembler::default())));
        self.epoch.shares.extend(participants.iter().filter_map(|(node, share)| Some((*node, (*share)?))));
        self.epoch.reported_share = self.epoch.shares.get(&self.local.node).copied();
        if !used {
            return self.serve();
        }
        self.epoch.phase = Phase::Comparing(BTreeMap::new());
        self.send(Record::Hello { version: self.replica.version });
    }

    /// The lowest memory share of this node and all participants that have announced one.
    pub fn lowest_share(&self) -> Share {
        self.epoch.shares.values().copied().fold(self.guard.share(), Share::min)
    }

    /// Whether every participant has announced a memory share. If so, every participant scales its limits by the lowest
    /// share. Otherwise every participant applies the full limits.
    fn agrees_on_shares(&self) -> bool {
        self.epoch.shares.len() == self.epoch.participants.len()
    }

    fn apply_shares(&mut self) {
        let lowest = self.epoch.shares.values().copied().min().filter(|_| self.agrees_on_shares());
        self.replica.store.share = lowest.unwrap_or_default();
    }

    /// The bytes used by the replica, by replicas that are being received, and by incomplete records.
    fn held(&self) -> u64 {
        let received = if let Phase::Transferring(transfer) = &self.epoch.phase { transfer.bytes() } else { 0 };
        self.replica.store.bytes()
            + received
            + self.epoch.participants.values().map(RecordAssembler::bytes).sum::<u64>()
    }

    /// Whether this node is the only participant. It then applies its records at once, without the ring.
    fn is_alone(&self) -> bool {
        self.epoch.participants.len() == 1
    }

    /// Enters `Phase::Serving`, and sends this node's undelivered records on the new ring.
    fn serve(&mut self) {
        self.epoch.phase = Phase::Serving;
        self.apply_shares();
        if self.epoch.ending || !(self.replica.is_used() || self.undelivered.bytes() > 0) {
            return;
        }
        self.report_quorum();
        let mut waiting = std::mem::take(&mut self.undelivered);
        if !self.local.obeys(Rule::ResendOrder) {
            waiting.reverse();
        }
        while let Some((bytes, events)) = waiting.pop() {
            if !self.is_alone() {
                self.enqueue(bytes, events);
            } else {
                let (record, tail) = Record::decode(&bytes[LENGTH..], Order::NATIVE).expect("this node has encoded it");
                self.apply(self.local.node, record, tail);
            }
        }
    }

    fn report_quorum(&mut self) {
        if self.epoch.reported_quorum.replace(self.quorate) != Some(self.quorate) {
            self.send(Record::Quorum { quorate: self.quorate });
        }
    }

    /// Reports changes in this node's memory, quorum and backpressure to the participants.
    pub fn report(&mut self) {
        let share = self.guard.share();
        if self.is_serving() && self.agrees_on_shares() && self.epoch.reported_share.replace(share) != Some(share) {
            self.send(Record::Share { steps: share.steps() });
        }
        if self.is_serving() && self.replica.is_used() {
            self.report_quorum();
            let on = self.local.inboxes.pauses_publishers();
            if std::mem::replace(&mut self.epoch.reported_pause, on) != on {
                self.send(Record::Pause { on });
            }
        }
    }

    /// Sends a record that is valid only on this ring.
    fn send(&mut self, record: Record) {
        if self.is_alone() {
            self.receive(self.local.node, record, &[]);
        } else {
            self.epoch.unsent.push(encode(&record, &[]));
        }
    }

    /// Sends a client's record, which is repeated on the next ring if this one does not deliver it.
    pub fn submit(&mut self, record: Record, tail: &[u8]) {
        if self.is_serving() {
            self.report_quorum();
            if self.is_alone() {
                return self.apply(self.local.node, record, tail);
            }
        }
        let events = if matches!(record, Record::Events { .. }) { items(tail).count() } else { 0 };
        self.enqueue(encode(&record, tail), events);
    }

    fn enqueue(&mut self, record: Bytes, events: usize) {
        if self.is_serving() {
            self.epoch.unsent.push(record.clone());
        }
        self.undelivered.push(record, events);
    }

    /// The largest request that a local client may make.
    pub fn request_max(&self) -> usize {
        self.lowest_share().request_max(self.epoch.participants.len())
    }

    pub fn has_output(&self) -> bool {
        let PerRingState { phase, unsent, ending, .. } = &self.epoch;
        let transfers = matches!(phase, Phase::Transferring(transfer) if transfer.has_output(self.local.node));
        !ending && (transfers || unsent.bytes() > 0 && !self.awaits_turn())
    }

    /// Whether the rest of a large record must wait for those of other nodes. A transfer has only one sender at a time.
    fn awaits_turn(&self) -> bool {
        let PerRingState { turns, unsent, participants, .. } = &self.epoch;
        let is_begun = unsent.begun() > 0 && self.is_serving();
        is_begun && !turns.allows(self.local.node, unsent.begun(), self.lowest_share(), participants.len())
    }

    /// The next message, with about `size` bytes at most.
    pub fn poll_message(&mut self, size: usize) -> Option<Outgoing> {
        /// Extra space, so that a record with `size` bytes of data fits into one message with its header.
        const SLACK: usize = 256;
        if !self.has_output() {
            return None;
        }
        let PerRingState { phase, unsent, ring, turns, .. } = &mut self.epoch;
        if let (Phase::Transferring(transfer), 0) = (phase, unsent.bytes()) {
            unsent.push(transfer.encode(&self.replica, size, self.local.now.0).into());
        }
        let before = unsent.bytes();
        let message = unsent.cut(*ring, size + SLACK);
        turns.on_sent(before - unsent.bytes());
        message
    }

    /// Handles a message from the ring. A malformed record is skipped.
    pub fn deliver(&mut self, origin: NodeId, message: &Incoming<'_>) -> Result<(), DecodeError> {
        let Some((_, mut input)) = wire::decode(message)?.filter(|(ring, _)| *ring == self.epoch.ring) else {
            return Ok(());
        };
        let (mut result, before) = (Ok(()), self.held());
        if origin == self.local.node {
            self.epoch.turns.on_returned(input.len());
        }
        while let Some(stream) = self.epoch.participants.get_mut(&origin) {
            let Some(next) = stream.next(&mut input, message.order).transpose() else {
                if let Some(length) = stream.expected(message.order) {
                    self.epoch.turns.on_part(origin, length);
                }
                break;
            };
            self.epoch.turns.on_end(origin);
            let bytes = next?;
            match Record::decode(&bytes[LENGTH..], message.order) {
                Ok((record, tail)) => self.receive(origin, record, tail),
                Err(error) => result = Err(error),
            }
        }
        self.check_growth(origin, before);
        result
    }

    /// Sets `is_out_of_memory` if the data from `origin` has left this node without enough memory. `before` is the
    /// value of `held` before that data arrived.
    fn check_growth(&mut self, origin: NodeId, before: u64) {
        // `copy` is the size of the incomplete record from `origin`. It counts a second time, because decoding will
        // copy it.
        let (held, copy) = (self.held(), self.epoch.participants.get(&origin).map_or(0, RecordAssembler::bytes));
        let is_excessive = !self.guard.admits(held + copy);
        self.is_out_of_memory |= held > before && (is_excessive || !self.guard.can_allocate(held, copy));
    }

    fn receive(&mut self, origin: NodeId, record: Record, tail: &[u8]) {
        self.continue_merge(u64::MAX);
        match (&mut self.epoch.phase, record) {
            (Phase::Serving, record) => {
                if origin == self.local.node && record.is_resent_on_next_ring() {
                    self.undelivered.pop();
                }
                self.is_out_of_memory |= !self.guard.can_fill(write_allocation_bound(&record));
                if !self.is_out_of_memory {
                    self.apply(origin, record, tail);
                }
                return;
            }
            (Phase::Comparing(versions), Record::Hello { version }) => {
                versions.insert(origin, version);
                if versions.len() == self.epoch.participants.len() {
                    self.epoch.phase = Phase::Transferring(Box::new(Transfer::new(versions)));
                }
            }
            (Phase::Transferring(transfer), Record::State { state }) => {
                transfer.receive(origin, state, tail, &self.local)
            }
            _ => {}
        }
        match std::mem::take(&mut self.epoch.phase) {
            Phase::Transferring(transfer) if transfer.is_complete() => self.install(*transfer),
            other => self.epoch.phase = other,
        }
    }

    fn install(&mut self, transfer: Transfer) {
        let sides = transfer.finish(self.local.node, std::mem::take(&mut self.replica));
        if let [first, _, ..] = &sides[..] {
            let nodes: Vec<String> = first.nodes.iter().map(|node| node.0.to_string()).collect();
            let (count, nodes) = (sides.len(), nodes.join(" "));
            self.notice = Some(format!("Merged {count} SA Forum replicas; that of nodes {nodes} takes precedence"));
        }
        let (replica, rest) = merge::merge(sides, self.epoch.ring.seq, &mut self.local);
        (self.replica, self.epoch.phase) = (replica, Phase::Merging(rest));
        self.continue_merge(splice::COST_PER_ITERATION);
    }

    fn continue_merge(&mut self, budget: u64) {
        let Phase::Merging(rest) = &mut self.epoch.phase else { return };
        if rest.advance(&mut self.replica, budget, &mut self.local) {
            self.serve();
        }
    }

    fn apply(&mut self, origin: NodeId, record: Record, tail: &[u8]) {
        if let Record::Share { steps } = record {
            self.epoch.shares.entry(origin).and_modify(|share| *share = Share::new(steps));
            return self.apply_shares();
        }
        let Engine { replica, local, epoch, .. } = self;
        if !matches!(record, Record::Events { .. } | Record::Pause { .. }) {
            let incarnation = if let Record::Call { call, .. } = &record { call.id.incarnation } else { 0 };
            // The memory limits affect the result of a call, so they are included in the history hash.
            let kind = replica.store.share.shortfall() << 32 | u64::from(record.kind()) << 1 | u64::from(epoch.ending);
            replica.advance(&[epoch.ring.seq, origin.0.into(), incarnation, kind], local);
        }
        match record {
            Record::Quorum { quorate } if !epoch.ending => replica.set_quorum(origin, quorate, epoch.ring.seq, local),
            Record::Call { call, op } if call.id.node == origin => replica.call(call, op, local),
            Record::Timeout { call, handle } if call.id.node == origin => replica.time_out(call, handle, local),
            Record::Events { session, handle } => {
                evt::deliver_batch(&replica.store, Handle { node: origin, session, number: handle }, tail, local);
            }
            Record::Expire { timers } => {
                epoch.expiring = false;
                timers.iter().for_each(|timer| replica.store.expire(timer, local));
                replica.report_groups(local);
            }
            Record::Pause { on: true } if origin != local.node => drop(epoch.pausing.insert(origin)),
            Record::Pause { on: false } => drop(epoch.pausing.remove(&origin)),
            _ => {}
        }
    }

    /// When this node must announce that timers have expired. Only the participant with the lowest node id does so.
    pub fn deadline(&self) -> Option<Instant> {
        let at = self.replica.store.deadline()?;
        let is_lowest = self.epoch.participants.keys().next() == Some(&self.local.node);
        (is_lowest && self.is_serving() && !self.epoch.expiring).then_some(Instant(at))
    }

    pub fn tick(&mut self) {
        self.continue_merge(splice::COST_PER_ITERATION);
        let now = self.local.now;
        if self.deadline().is_some_and(|at| at <= now) {
            self.epoch.expiring = true;
            self.send(Record::Expire { timers: self.replica.store.expired(now.0, EXPIRED_MAX) });
        }
    }
}

fn encode(record: &Record, tail: &[u8]) -> Bytes {
    let mut out = Vec::new();
    record.encode(tail, &mut out);
    out.into()
}

/// An upper bound on the memory that a checkpoint write allocates, capped at the limit for all checkpoints. Each
/// element of the write's I/O vector counts with its data plus up to one page, because the bytes from the start of a
/// page to the element's offset may have to be allocated too.
fn write_allocation_bound(record: &Record) -> u64 {
    let Record::Call { op: Op::Ckpt { op: ckpt::Op::Write { elements, .. } }, .. } = record else { return 0 };
    let bytes = elements.iter().map(|element| element.offset.min(PAGE as u64) + element.data.len() as u64);
    bytes.sum::<u64>().min(256 << 20)
}
