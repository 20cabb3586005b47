//! Fast membership: failure detection by leases, apart from the token (`docs/PROTOCOL.md`).
//!
//! The [`Supervisor`] tells the membership protocol which ring to propose and when it may be formed:
//!
//! | part | decides |
//! |---|---|
//! | `Negotiation` | whether a ring is leased, and its timeouts |
//! | `Position` | which joins and merge-detects go to the classic protocol |
//! | `Exchange` | which status frames are signs of life |
//! | `Monitor` | which members to give up, from `Leases`, the `StallBudget` and conflicts |
//! | `Admission` | which foreign nodes may join, after their `Probation` |

mod admission;
mod cause;
mod demand;
mod exchange;
mod monitor;
mod negotiation;
mod pacer;
mod position;
mod promises;
mod quarantine;
mod responses;
mod stall;
mod suspension;
mod table;
mod verdict;
mod visits;

use std::collections::BTreeMap;

use bytes::Bytes;
use evensong_proto::cursor::Order;
use evensong_proto::ids::{NodeId, RingId};

use self::admission::Admission;
use self::cause::Cause;
pub use self::demand::Demand;
use self::exchange::{Exchange, Receipt};
pub use self::monitor::SyncWait;
use self::monitor::{Monitor, Poll, Scene};
use self::negotiation::Negotiation;
pub use self::position::Route;
use self::position::{Phase, Position, Sender};
pub use self::promises::Permit;
use self::table::Member;
use super::env::{log, send, Call, Env, Outputs};
use super::mutation::Mutation;
use super::notices;
use super::terms::Terms;
use super::timer::Timer;
use crate::config::{DataPath, Inherited, NodeConfig};
use crate::health::{Fault, Standing};
use crate::output::{LogLevel, Output};
use crate::seq::Seq;
use crate::time::{Instant, Span};
use crate::votes::QuorumRule;
use crate::wire::commit::CommitToken;
use crate::wire::join::Join;
use crate::wire::status::{flag, Body, Incarnation, Mark, Status, StatusFrame};
use crate::wire::token::Token;

/// Frames after a request that give both sides a promise, if neither has a recent stamp of the other.
const HANDSHAKE: u8 = 3;
/// The time to agree on a merged ring, beyond four join intervals.
const MERGE_PATIENCE: Span = Span::from_millis(1200);
/// A candidate's promise to its hosts. It must run out within that time if the candidate chooses between them.
const CANDIDATE_PROMISE: Span = Span::from_millis(1000);

/// The lease protocol of one node.
#[derive(Debug)]
pub struct Supervisor {
    exchange: Exchange,
    negotiation: Negotiation,
    monitor: Monitor,
    admission: Admission,
    pub(super) rule: QuorumRule,
    position: Position,
    /// When the proposal will be permitted.
    permit: Timer,
    /// The predecessor's promises, until the start gives them a time.
    inherited: Inherited,
}

/// Transitions of the membership protocol.
impl Supervisor {
    /// The protocol of a node that has not started.
    pub fn new(config: &NodeConfig) -> Supervisor {
        let mut negotiation = Negotiation::default();
        negotiation.reset(config.ring_timers().failure);
        Supervisor {
            exchange: Exchange::new(config.seed),
            negotiation,
            monitor: Monitor::new(config.seed ^ u64::from(config.node.0)),
            admission: Admission::default(),
            rule: QuorumRule::default(),
            position: Position::new(),
            permit: Timer::default(),
            inherited: config.inherited.clone(),
        }
    }

    /// The node starts.
    pub fn start(&mut self, now: Instant) {
        self.monitor.leases.promises.inherit(std::mem::take(&mut self.inherited), now);
    }

    /// Applies changed settings through a new ring. Timeouts that only follow the size of the nodelist wait for the next.
    pub fn reconfigure(&mut self, resized: bool, env: &Env) {
        if self.position.members.len() == 1 && self.position.phase == Phase::Settled {
            self.negotiation.reset(env.config.failure);
        } else if !resized || env.config.failure.is_some() != self.negotiation.terms.is_some() {
            self.negotiation.reconfigure(env.config.failure, env.now);
        }
    }

    /// Takes the quorum rule of the last synchronized ring.
    pub fn set_rule(&mut self, rule: QuorumRule) {
        self.rule = rule;
        self.update_protection();
    }

    fn update_protection(&mut self) {
        let is_majority =
            self.position.members.len() > 1 && self.rule.is_majority(self.position.members.iter().copied());
        self.position.protected = self.negotiation.trusted && is_majority;
        let lacks_quorum = self.rule.quorate_ring.as_ref().is_some_and(Vec::is_empty);
        self.admission.is_strict = self.position.protected && !lacks_quorum;
    }

    /// Takes the state of the service synchronization.
    pub fn set_sync_wait(&mut self, wait: SyncWait) {
        self.monitor.sync = wait;
    }

    /// Gather begins or continues. It is open if `classic`, and stays so until a ring is installed.
    pub fn on_gather(&mut self, classic: bool, env: &Env) {
        self.monitor.leases.promises.abandon();
        self.position.open |= classic || !self.negotiation.trusted;
        if self.position.gather(env.now) == Phase::Forming || self.position.open {
            self.abort_merge(env);
        }
        self.negotiation.agreement = None;
    }

    /// A merge has failed. Its hosts blame the guests, unless a member or a classic daemon has interfered.
    fn abort_merge(&mut self, env: &Env) {
        let blames = self.position.protected && !self.position.open && !self.monitor.leases.has_rejected();
        self.admission.abort_merge(blames.then(|| env.stall_budget()), env.now);
    }

    /// All proposed members agree. The commit token may take long to come.
    pub fn on_consensus(&mut self) {
        if let Some(merge) = &mut self.admission.merge {
            merge.deadline = None;
        }
    }

    /// Large frames do not pass between this node and `peers`.
    pub fn suspect_paths(&mut self, peers: &[NodeId]) {
        self.admission.full_size.extend(peers);
    }

    /// This node adopts a ring.
    pub fn on_adoption(&mut self, permit: &Permit) {
        self.monitor.leases.promises.adopt(permit);
        self.negotiation.owed = permit.owed();
    }

    /// This node, the member at index `at` of the adopted ring, forwards a commit token in its first rotation.
    pub fn on_commit(&mut self, token: &mut CommitToken, at: usize, env: &Env) {
        self.negotiation.sign(token, at, env.config.failure, self.exchange.incarnation);
        if let Some(offer) = &mut token.lease {
            offer.owed_ms = offer.owed_ms.max(u32::try_from(self.negotiation.owed.as_millis()).unwrap_or(u32::MAX));
            offer.extends_quorum |= self.rule.extends_quorum(&token.addrs);
        }
        self.monitor.leases.reinstate(&token.addrs, env.now);
        (self.position.phase, self.position.committed) = (Phase::Forming, token.ring.seq);
    }

    /// The commit token has come for the second time.
    pub fn on_recovery(&mut self, token: &CommitToken) {
        self.negotiation.conclude(token);
        self.update_protection();
    }

    /// A visit of the regular token that has `sent` frames. This node has all frames up to `aru`.
    /// `progress`: the token's aru has advanced or is complete.
    #[inline]
    pub fn on_visit(
        &mut self,
        token: &mut Token,
        aru: Seq,
        progress: bool,
        sent: u32,
        env: &Env,
        outputs: &mut Outputs,
    ) {
        let Some(terms) = self.negotiation.terms else { return };
        if self.negotiation.agreement.is_some() {
            self.watch(env, outputs);
        }
        let is_productive = self.monitor.leases.on_visit(token, aru, env);
        let progress = progress && is_productive;
        self.monitor.on_visit(terms, progress && self.position.phase == Phase::Settled, sent, env.now);
    }

    #[cold]
    fn watch(&mut self, env: &Env, outputs: &mut Outputs) {
        let Some(agreement) = self.negotiation.agreement.take() else { return };
        if self.monitor.leases.terms.is_none() {
            self.monitor.stalls.on_progress(env.now);
        }
        outputs.push_back(Output::Sentinel(Box::new(agreement.sentinel_orders(env.me, self.exchange.incarnation))));
        (self.position.ring, self.admission.merge) = (agreement.ring, None);
        self.monitor.leases.watch(agreement, env.me, env.now);
    }

    /// A ring is installed, and its services begin to synchronize.
    pub fn on_install(&mut self, ring: RingId, members: &[NodeId], env: &Env, outputs: &mut Outputs) {
        let owed = self.negotiation.owed;
        self.monitor.suspension.on_install(owed, env.now);
        if owed > Span::ZERO && self.rule.quorate_ring.is_some() && self.rule.could_be_quorate(members) {
            log(outputs, LogLevel::Notice, notices::owed(owed));
        } else if owed == Span::ZERO && members.len() > 1 && self.negotiation.terms.is_some() {
            self.monitor.leases.promises.settle_inheritance();
        }
        if members.len() == 1 {
            self.negotiation.reset(env.config.failure);
        } else {
            self.negotiation.trusted = self.negotiation.terms.is_some();
        }
        (self.position.ring, self.position.committed, self.position.phase, self.position.open) =
            (ring, ring.seq, Phase::Synchronizing, false);
        (self.position.members, self.permit) = (members.to_vec(), Timer::default());
        self.update_protection();
        if let (None, Some(watched)) = (self.negotiation.terms, self.monitor.leases.terms) {
            let former = self.monitor.leases.clear();
            self.monitor.start_over();
            self.dismiss(former, watched, env);
            outputs.push_back(Output::Sentinel(Box::default()));
        }
        self.admission.on_install(members);
    }

    /// Services are synchronized, so the quorum verdict no longer depends on former members.
    pub fn on_synchronized(&mut self, env: &Env) {
        if self.position.phase != Phase::Synchronizing {
            return;
        }
        self.position.phase = Phase::Settled;
        self.monitor.suspension.on_synchronized();
        self.monitor.leases.forget_borrowed();
        self.position.padding *= usize::from(!self.position.protected);
        if let Some(terms) = self.monitor.leases.terms {
            let former = self.monitor.leases.take_rejected();
            self.dismiss(former, terms, env);
        }
        // Former members may be waiting for the confirmation.
        self.admission.timer.hasten(env.now);
    }

    /// Former members become foreign nodes.
    fn dismiss(&mut self, former: BTreeMap<NodeId, Member>, terms: Terms, env: &Env) {
        let stall = env.now.since(self.monitor.stalls.progress()) - terms.hold();
        for (node, member) in former {
            if matches!(member.rejected, Some(Cause::Ended | Cause::Left)) {
                continue;
            }
            self.admission.poll(node, Some(terms.timeout), env.now);
            let quarantine = &mut self.admission.quarantine;
            // A ring without a majority cannot tell whose fault it was.
            if self.position.protected && member.rejected != Some(Cause::Omitted) {
                quarantine.charge(node, member.incarnation, stall, env.stall_budget(), env.now);
            }
            quarantine.on_removal(node, member.incarnation, env.rules.on(Mutation::ShortProbation));
        }
    }

    /// Gives up all members; false if the next ring is not this type's to propose.
    pub fn resign(&mut self, call: &mut Call<'_>) -> bool {
        let is_closed = self.is_closed();
        if is_closed {
            self.monitor.reject_all(|_| true, Cause::Resigned, call.env.now, call.outputs);
            self.report_news(call);
        }
        is_closed
    }

    /// The members to propose in a closed gather, sorted.
    pub fn proposal(&self, me: NodeId) -> Vec<NodeId> {
        self.admission.merge.as_ref().map_or_else(|| self.remaining(me), |merge| merge.members.clone())
    }

    /// This node and the members that it has not given up, sorted.
    fn remaining(&self, me: NodeId) -> Vec<NodeId> {
        let mut members = self.monitor.leases.nodes(|member| member.rejected.is_none());
        members.insert(members.partition_point(|node| *node < me), me);
        members
    }

    /// The lowest of these nodes that is on this node's ring, if that is protected.
    pub fn first_host(&self, nodes: &[NodeId]) -> Option<NodeId> {
        nodes.iter().copied().find(|node| self.position.protected && self.position.members.binary_search(node).is_ok())
    }

    fn ask_permit(&self, members: &[NodeId], env: &Env) -> Result<Permit, Instant> {
        let now = if env.rules.on(Mutation::PromiseWait) { env.now } else { Instant(u64::MAX) };
        self.monitor.leases.promises.permit(members, &self.monitor.leases.rivals(env.me), &self.rule, now)
    }

    /// Permits a ring of these sorted members. If promises forbid it, this node stops renewing them, and a review
    /// follows when they have expired.
    pub fn permit(&mut self, members: &[NodeId], call: &mut Call<'_>) -> Option<Permit> {
        let permit = self.ask_permit(members, call.env);
        if let Err(from) = permit {
            self.permit.set(from);
            self.monitor.reject_all(|node| !members.contains(&node), Cause::Omitted, call.env.now, call.outputs);
            self.report_news(call);
        }
        permit.ok()
    }

    /// Permits a ring of one at once.
    pub fn permit_alone(&self, env: &Env) -> Permit {
        self.monitor.leases.promises.permit_alone(env.me, &self.monitor.leases.rivals(env.me), &self.rule, env.now)
    }
}

/// Frames of the membership protocol.
impl Supervisor {
    /// The end of this node's joins and merge-detects.
    pub fn mark(&self, now: Instant) -> Option<Mark> {
        let closed = if self.is_closed() && self.position.phase == Phase::Gather { flag::CLOSED } else { 0 };
        let mark = Mark {
            flags: self.role(now) | closed,
            incarnation: self.exchange.incarnation,
            ring_seq: self.position.ring.seq,
        };
        self.negotiation.trusted.then_some(mark)
    }

    /// The least size of a join or merge-detect that concerns `nodes`.
    pub fn padding(&mut self, nodes: usize, call: &Call<'_>) -> usize {
        self.position.pad(nodes, call) * usize::from(self.negotiation.trusted)
    }

    fn role(&self, now: Instant) -> u16 {
        match self.position.protected {
            true => flag::PROTECTED,
            false if self.negotiation.trusted && self.admission.is_candidate(now) => flag::CANDIDATE,
            false => 0,
        }
    }

    /// Whether the next ring is formed in a closed gather.
    pub fn is_closed(&self) -> bool {
        self.negotiation.trusted && !self.position.open
    }

    /// Takes a leave message. The leave of an earlier run has a lower ring number.
    pub fn on_leave(&mut self, join: &Join, call: &mut Call<'_>) -> Option<Demand> {
        if join.ring_seq >= self.monitor.leases.ring.seq {
            self.monitor.reject(join.from, Cause::Left, call.env.now, call.outputs);
        }
        self.report_news(call).or(Some(Demand::Review))
    }

    /// Decides what becomes of any other join.
    pub fn route_join(&mut self, join: &Join, mark: Option<Mark>, call: &mut Call<'_>) -> Route {
        let (from, now) = (join.from, call.env.now);
        if !self.negotiation.trusted {
            return Route::Open;
        }
        let is_run = |member: &Member| {
            mark.is_none_or(|it| it.incarnation == member.incarnation && it.ring_seq <= self.position.committed)
        };
        let sender = match self.monitor.leases.get(from) {
            Some(member) if !is_run(member) => Sender::Former,
            Some(member) if member.rejected.is_none() && join.ring_seq >= self.position.ring.seq => Sender::Member,
            Some(_) => Sender::Outdated,
            None if self.admission.is_merging(from) => Sender::Guest,
            None => Sender::Foreign,
        };
        self.admission.on_mark(from, mark, now);
        if sender == Sender::Foreign && self.accept_invitation(join, mark, call) {
            return Route::Closed;
        }
        let route = self.position.route_join(sender, mark, self.role(now));
        match (route, mark) {
            (Route::Probe, _) => self.probe(from, call),
            (Route::Closed, Some(mark)) => self.on_proposal(join, mark, call),
            _ => {}
        }
        route
    }

    fn watches(&self, node: NodeId) -> bool {
        self.monitor.leases.get(node).is_some()
    }

    /// Whether a merge-detect with this mark is for the classic protocol.
    pub fn passes_merge_detect(&mut self, from: NodeId, mark: Option<Mark>, call: &mut Call<'_>) -> bool {
        self.admission.on_mark(from, mark, call.env.now);
        self.passes(from, mark.map(|mark| mark.flags != 0), call)
    }

    /// The same for a multicast of another ring. A classic daemon answers this node's own traffic with a join.
    pub fn passes_multicast(&mut self, from: NodeId, call: &mut Call<'_>) -> bool {
        self.passes(from, Some(self.admission.ignores_joins(from, call.env.now)), call)
    }

    fn passes(&mut self, from: NodeId, has_role: Option<bool>, call: &mut Call<'_>) -> bool {
        if !self.negotiation.trusted {
            return true;
        }
        let sender = if self.watches(from) { Sender::Former } else { Sender::Foreign };
        let is_checked = has_role.is_none() || self.position.open || self.admission.may_merge(from, call.env.now);
        let route = match self.position.route_traffic(sender, has_role, self.role(call.env.now)) {
            Route::Open if !is_checked => Route::Probe,
            route => route,
        };
        if route == Route::Probe {
            self.probe(from, call);
        }
        route == Route::Open
    }

    /// Asks a node that is not known to be a member for its status.
    fn probe(&mut self, node: NodeId, call: &mut Call<'_>) {
        let now = call.env.now;
        if !self.watches(node) {
            self.admission.poll(node, None, now);
        }
        if self.exchange.contact(node).sent.is_none_or(|sent| now.since(sent) > admission::PERIOD) {
            self.send_status(node, HANDSHAKE, None, call);
        }
    }

    /// Whether a foreign node's join invites this node to a protected ring. It leaves the members that are not invited.
    fn accept_invitation(&mut self, join: &Join, mark: Option<Mark>, call: &mut Call<'_>) -> bool {
        let Env { me, now, .. } = *call.env;
        let is_invited =
            mark.is_some_and(|it| it.has(flag::PROTECTED) && it.has(flag::CLOSED)) && join.proc.contains(&me);
        let accepts = is_invited && self.is_available() && self.admission.is_in_contact(join.from, now);
        if accepts {
            self.position.open = false;
            self.monitor.reject_all(|node| !join.proc.contains(&node), Cause::Omitted, now, call.outputs);
            self.report_news(call);
            self.admission.begin_merge(join.proc.clone(), None, now);
        }
        accepts
    }

    /// Whether this node and its ring can join a protected one.
    fn is_available(&self) -> bool {
        let is_busy =
            self.position.phase == Phase::Forming || self.position.phase == Phase::Gather && !self.position.open;
        !is_busy
            && !self.position.protected
            && self.admission.newer_config.is_none()
            && !self.monitor.leases.has_rejected()
    }

    /// Takes the closed join of a member or guest.
    fn on_proposal(&mut self, join: &Join, mark: Mark, call: &mut Call<'_>) {
        let (env, members) = (call.env, self.position.members.clone());
        let (remaining, is_rescue) = (self.remaining(env.me), self.is_losing_majority(env.me));
        let is_guest = |node: &&NodeId| !remaining.contains(node);
        let is_welcome = |node: &NodeId| !self.watches(*node) && self.admission.is_in_contact(*node, env.now);
        match &self.admission.merge {
            // The other members propose a ring without guests until they have the first one's join.
            Some(_) if is_rescue && remaining.first() == Some(&env.me) => {}
            Some(merge) if merge.members != join.proc => self.abort_merge(env),
            None if (!self.position.is_forming() || is_rescue)
                && join.proc.len() > remaining.len()
                && remaining.iter().all(|node| join.proc.contains(node))
                && join.proc.iter().filter(is_guest).all(is_welcome) =>
            {
                self.admission.begin_merge(join.proc.clone(), None, env.now);
            }
            _ => {}
        }
        // Its sender has abandoned the watched ring without a token, so nobody has installed that.
        if self.position.is_forming() && mark.ring_seq < self.position.ring.seq {
            self.monitor.reject_all(|node| !members.contains(&node), Cause::Omitted, env.now, call.outputs);
            self.report_news(call);
        }
    }
}

/// Status frames and timers.
impl Supervisor {
    /// Takes a status or sentinel frame.
    pub fn on_status(&mut self, frame: StatusFrame, call: &mut Call<'_>) -> Option<Demand> {
        let (&Env { me, now, .. }, StatusFrame { from, to, incarnation, ring, body }) = (call.env, frame);
        if from == me || from == NodeId(0) || call.env.config.failure.is_none() && self.monitor.leases.terms.is_none() {
            return None;
        }
        self.monitor.notice_pause(&self.exchange, now);
        self.monitor.leases.update();
        let demand = match body {
            Body::Ended => self.release(from, incarnation, u64::MAX, Cause::Ended, call),
            Body::Stalled if ring == self.monitor.leases.ring => {
                self.monitor.leases.on_stalled(from, incarnation, now);
                None
            }
            Body::Status(status) if to == me => self.on_report(from, incarnation, ring, status, call),
            _ => None,
        };
        self.report_news(call).or(demand)
    }

    /// An incarnation has ended, or has left the rings before `ring_seq`.
    fn release(
        &mut self,
        node: NodeId,
        run: Incarnation,
        ring_seq: u64,
        cause: Cause,
        call: &mut Call<'_>,
    ) -> Option<Demand> {
        if self.monitor.leases.release(node, run, ring_seq) {
            self.monitor.reject(node, cause, call.env.now, call.outputs);
        }
        self.permit.is_running().then_some(Demand::Review)
    }

    fn on_report(
        &mut self,
        from: NodeId,
        run: Incarnation,
        ring: RingId,
        status: Status,
        call: &mut Call<'_>,
    ) -> Option<Demand> {
        let (&Env { me, now, .. }, has) = (call.env, |flag: u16| status.flags & flag != 0);
        let (stamp, replies, is_foreign) = (status.stamp, status.replies.min(HANDSHAKE), !status.members.is_empty());
        // A confirmation is a fact, however old the frame is.
        let moved_on = has(flag::SETTLED) && is_foreign && !status.members.contains(&me);
        let mut demand = moved_on.then(|| self.release(from, run, ring.seq, Cause::MovedOn, call)).flatten();
        self.admission.on_sign(from, now);
        if has(flag::FULL_SIZE) {
            self.admission.require_full_size(from);
        }
        let needs_padding = !self.watches(from) && self.admission.full_size.contains(&from);
        let answered = self.exchange.contact(from).answered;
        let receipt = match needs_padding && !has(flag::PADDED) {
            true => Receipt::Unproven,
            false => self.exchange.receive(from, run, &status, self.monitor.leases.terms, now),
        };
        match receipt {
            Receipt::Duplicate => return demand,
            Receipt::Unproven => {}
            Receipt::Fresh(sent) if self.watches(from) => {
                demand = self.on_member_status(from, run, ring, status, sent, call).or(demand);
            }
            Receipt::Fresh(sent) => {
                let answers = sent > answered && self.monitor.tolerates(now.since(sent), &self.exchange);
                demand = self.on_foreign_status(from, run, status, (sent, answers), call).or(demand)
            }
        }
        if replies > 0 {
            // A node that still waits for this one must get a small frame, which must not pass for a large one.
            let echo = if needs_padding && !is_foreign { 0 } else { stamp };
            self.send_status(from, replies - 1, Some(echo), call);
        }
        demand
    }

    fn on_member_status(
        &mut self,
        from: NodeId,
        run: Incarnation,
        ring: RingId,
        status: Status,
        sent: Instant,
        call: &mut Call<'_>,
    ) -> Option<Demand> {
        let (&Env { me, now, .. }, leases) = (call.env, &mut self.monitor.leases);
        // Every member had committed to the watched ring before its token came here.
        let applies = ring == leases.ring || sent >= leases.since;
        let was_late = leases.is_late(leases.get(from)?, stall::STALL, sent);
        let member = leases.get_mut(from)?;
        if member.incarnation != run {
            let (old, is_successor) = (member.incarnation, sent >= member.since);
            return is_successor.then(|| self.release(from, old, u64::MAX, Cause::Ended, call)).flatten();
        }
        let (is_active, is_news) = (member.rejected.is_none(), applies && status.rejected != member.rejects);
        if is_news {
            member.rejects_since = if member.rejects.is_empty() { now } else { member.rejects_since };
            member.rejects.clone_from(&status.rejected);
        }
        member.flags = status.flags;
        leases.on_answer(from, sent, Span::from_millis(status.promise_ms.into()));
        if is_news && status.rejected.contains(&me) {
            self.monitor.reject(from, Cause::RejectsThisNode, now, call.outputs);
        } else if applies && is_active {
            for node in status.released.into_iter().filter(|node| *node != from) {
                self.monitor.reject(node, Cause::Reported(from), now, call.outputs);
            }
        }
        self.admission.on_hearsay(status.hears.into_iter().filter(|node| !self.position.members.contains(node)), now);
        self.monitor.leases.reward(from, sent, self.exchange.contact(from).allowance(), now);
        let demand = is_news.then(|| self.check(call)).flatten();
        demand.or(self.permit.is_running().then_some(Demand::Review)).or(was_late.then_some(Demand::RetransmitToken))
    }

    fn on_foreign_status(
        &mut self,
        from: NodeId,
        run: Incarnation,
        status: Status,
        (sent, answers): (Instant, bool),
        call: &mut Call<'_>,
    ) -> Option<Demand> {
        let (env, now) = (call.env, call.env.now);
        if !self.negotiation.trusted {
            return None;
        }
        let is_apart =
            !status.members.is_empty() && !status.members.iter().any(|node| self.position.members.contains(node));
        let is_host = status.flags & flag::PROTECTED != 0;
        call.outputs.extend(self.admission.compare_config(from, &status, env.config_version));
        if is_host && answers {
            self.vouch_for(from, now);
        }
        if self.position.protected {
            self.monitor.leases.borrow(from, sent, Span::from_millis(status.promise_ms.into()).min(CANDIDATE_PROMISE));
            self.admission.on_hearsay(status.members.iter().copied().filter(|_| is_apart), now);
        }
        let raised = self.admission.on_status(from, run, status, answers, now);
        if is_host || self.role(now) != 0 {
            self.admission.poll(from, None, now);
        }
        if is_host && self.position.protected {
            // Both sides of a split can have a majority only if they count differently.
            let is_current = self.position.phase == Phase::Settled && !self.monitor.stalls.is_stalled(now);
            return (is_apart && is_current).then_some(Demand::Merge(from));
        }
        if is_host && raised != 0 {
            let hosts = self.admission.ring_of(from).to_vec();
            hosts.iter().filter(|host| **host != from && **host != env.me).for_each(|host| self.probe(*host, call));
            if let Some(first) = hosts.first().filter(|first| self.is_accepted_by(**first, env)) {
                self.send_status(*first, 0, None, call);
            }
        }
        (raised & flag::ACCEPTED != 0).then(|| self.admit(false, env)).flatten()
    }

    /// Promises a host to be quorate in no ring without it. If that host loses a member, it can then keep its quorum
    /// until this node has replaced that member.
    fn vouch_for(&mut self, host: NodeId, now: Instant) {
        let is_left_out = self.admission.merge.is_some() && !self.admission.is_merging(host);
        if !is_left_out && !self.rule.could_be_quorate(&self.position.members) {
            self.monitor.leases.promises.lend(host, now + CANDIDATE_PROMISE, now);
        }
    }

    /// Whether this node can tell the representative of a protected ring that all its members are ready.
    fn is_accepted_by(&self, host: NodeId, env: &Env) -> bool {
        let hosts = self.admission.ring_of(host);
        if hosts.first() != Some(&host) || !self.is_available() || !self.admission.is_accepted_by(host, env.now) {
            return false;
        }
        let mut members = [hosts, &self.position.members].concat();
        members.sort_unstable();
        self.ask_permit(&members, env).is_ok()
    }

    /// The representative of a protected ring proposes a merge with the accepted candidates.
    fn admit(&mut self, waited: bool, env: &Env) -> Option<Demand> {
        // During synchronization other members may still be in recovery, unless it only waits for a quorum device.
        let is_stable = match self.position.phase {
            Phase::Settled => !self.monitor.stalls.is_stalled(env.now),
            phase => phase == Phase::Synchronizing && self.monitor.sync.device,
        };
        if !self.position.protected || self.position.members.first() != Some(&env.me) || !is_stable {
            return None;
        }
        let guests = self.admission.select(&self.position.members, waited, env.now);
        (!guests.is_empty()).then(|| self.propose_merge([guests, self.position.members.clone()].concat(), env))
    }

    fn propose_merge(&mut self, members: Vec<NodeId>, env: &Env) -> Demand {
        let patience = MERGE_PATIENCE + env.config.join * 4 + env.config.send_join + env.join_round();
        self.admission.begin_merge(members, Some(patience), env.now);
        Demand::Gather
    }

    /// Whether the members that remain of a protected ring are no majority.
    fn is_losing_majority(&self, me: NodeId) -> bool {
        self.position.protected && self.is_closed() && !self.rule.is_majority(self.remaining(me))
    }

    /// The first of those members replaces the missing votes by candidates, so that no ring without quorum comes between.
    fn rescue(&mut self, env: &Env) {
        let hosts = self.remaining(env.me);
        let guests = self.admission.select_at_once(&hosts, env.now).into_iter().filter(|node| !self.watches(*node));
        let members = Vec::from_iter(guests.chain(hosts.iter().copied()));
        if hosts.first() == Some(&env.me) && self.rule.is_majority(members.iter().copied()) {
            self.propose_merge(members, env);
        }
    }

    /// Asks a node for its status.
    fn request_status(&mut self, to: NodeId, call: &mut Call<'_>) {
        let is_current = self.exchange.contact(to).is_current(self.monitor.leases.terms, call.env.now);
        self.send_status(to, if is_current { 1 } else { HANDSHAKE }, None, call);
    }

    /// Sends a status. A reply has the stamp to `echo`.
    fn send_status(&mut self, to: NodeId, replies: u8, echo: Option<u64>, call: &mut Call<'_>) {
        let (env, now, contact, leases) = (call.env, call.env.now, self.exchange.contact(to), &self.monitor.leases);
        let (echo, is_member) = (echo.unwrap_or(contact.echo.stamp), self.watches(to));
        let full_size = !is_member && self.admission.full_size.contains(&to);
        let is_ready = !self.position.is_forming() && self.admission.remaining(to, now) == Some(Span::ZERO);
        let flags = [
            (flag::SETTLED, self.position.phase == Phase::Settled),
            (flag::READY, is_ready || self.admission.is_merging(to)),
            (flag::ACCEPTED, !is_member && self.is_accepted_by(to, env)),
            (flag::FULL_SIZE, full_size),
            (flag::PADDED, full_size && (echo != 0 || replies == HANDSHAKE)),
        ];
        let flags = flags.iter().filter(|(_, set)| *set).fold(self.role(now), |all, (flag, _)| all | flag);
        let promise = if echo == contact.echo.stamp { leases.promise_since(to, contact.echo) } else { Span(0) };
        let listed = |selected: fn(&Member) -> bool| if is_member { leases.nodes(selected) } else { Vec::new() };
        let status = Status {
            flags: flags | self.monitor.flags(self.position.phase, now),
            replies,
            echo,
            promise_ms: u32::try_from(promise.0 / 1_000_000).unwrap_or(u32::MAX),
            config_version: env.config_version,
            rejected: listed(|member| member.rejected.is_some()),
            released: listed(|member| member.released),
            members: if self.position.members.contains(&to) { Vec::new() } else { self.position.members.clone() },
            hears: if is_member == self.position.protected { self.admission.in_contact(now) } else { Vec::new() },
            stamp: self.exchange.stamp(to, now),
        };
        let (incarnation, body) = (self.exchange.incarnation, Body::Status(status));
        let mut frame =
            StatusFrame { from: env.me, to, incarnation, ring: self.position.ring, body }.encode(Order::NATIVE);
        let nodes = (is_member && self.position.is_slow(env)).then(|| self.monitor.leases.active().count() + 1);
        let padding = nodes.map_or(0, |nodes| self.padding(nodes, call));
        frame.resize(frame.len().max(if flags & flag::PADDED != 0 { call.full_frame } else { padding }), 0);
        send(call.outputs, to, Bytes::from(frame));
    }

    /// Asks the members whose status is due, or `all` that run.
    fn poll_members(&mut self, all: bool, call: &mut Call<'_>) {
        // A busy large ring takes some time to rotate, and longer to change. A round of requests would prolong both.
        let usual = self.monitor.leases.slack().0 * if self.position.phase == Phase::Settled { 1 } else { 2 };
        let stalled = self.monitor.stalls.is_stalled(Instant(call.env.now.0.saturating_sub(usual)));
        let asked = self.monitor.leases.ask(all, stalled, call.env.now);
        asked.into_iter().for_each(|node| self.request_status(node, call));
    }

    /// Follows up on members that were given up.
    fn report_news(&mut self, call: &mut Call<'_>) -> Option<Demand> {
        let (is_urgent, env) = (self.monitor.take_news()?, call.env);
        self.abort_merge(env);
        if self.is_losing_majority(env.me) {
            self.rescue(env);
        }
        if is_urgent {
            self.poll_members(true, call);
        }
        // The next ring usually forms before then.
        self.monitor.pacer.postpone_poll(env.now.after(self.monitor.leases.terms?.ticks(1)));
        self.monitor.pacer.set_deadline(Some(env.now));
        Some(Demand::Gather)
    }

    fn check(&mut self, call: &mut Call<'_>) -> Option<Demand> {
        let (env, quarantine) = (call.env, &mut self.admission.quarantine);
        let Supervisor { rule, exchange, position: Position { phase, members, protected, .. }, .. } = self;
        let (phase, hosts) = (*phase, protected.then_some(&members[..]));
        let mut scene = Scene { env, outputs: call.outputs, rule, exchange, phase, high: call.high, quarantine, hosts };
        let (poll, demand) = self.monitor.check(&mut scene);
        let news = self.report_news(call);
        if poll != Poll::None && news.is_none() {
            self.poll_members(poll == Poll::All, call);
        }
        demand.or(news)
    }

    /// Asks the foreign nodes for their status, and advances admission.
    fn check_foreign(&mut self, call: &mut Call<'_>) -> Option<Demand> {
        let (env, now) = (call.env, call.env.now);
        self.admission
            .due(self.position.members.len(), now)
            .into_iter()
            .for_each(|node| self.request_status(node, call));
        if let Some(merge) = &self.admission.merge {
            if !merge.has_failed(&self.position, |node| self.admission.is_in_contact(node, now), env) {
                return None;
            }
            self.abort_merge(env);
            return Some(Demand::Gather);
        }
        for node in self.admission.take_unreachable(&self.position.members, now) {
            log(call.outputs, LogLevel::Warning, notices::unreachable(node));
        }
        // A member that a candidate cannot reach learns only from the others that it runs.
        if self.position.protected {
            for member in self.admission.unheard(&self.position.members, now).into_iter().filter(|it| *it != env.me) {
                self.request_status(member, call);
            }
        }
        self.admit(true, env)
    }

    /// When [`Supervisor::on_timer`] is due.
    #[inline]
    pub fn next_timer(&self) -> Timer {
        self.monitor
            .pacer
            .next_timer()
            .min(self.admission.timer)
            .min(self.permit)
            .min(self.negotiation.renew)
            .min(self.monitor.suspension.next_timer())
    }

    /// Handles one timer that expires at `due`.
    pub fn on_timer(&mut self, due: Instant, call: &mut Call<'_>) -> Option<Demand> {
        self.monitor.notice_pause(&self.exchange, call.env.now);
        if self.monitor.pacer.expire(due) {
            self.check(call)
        } else if self.permit.expire(due) {
            Some(Demand::Review)
        } else if self.admission.timer.expire(due) {
            self.check_foreign(call)
        } else if self.monitor.suspension.expire(due) || !self.negotiation.renew.expire(due) {
            None
        } else if self.position.is_forming() {
            self.negotiation.renew.set(call.env.now.after(admission::PERIOD));
            None
        } else {
            Some(Demand::Gather)
        }
    }
}

/// Queries.
impl Supervisor {
    /// The terms of the ring in recovery or operation, if it is leased.
    pub fn terms(&self) -> Option<Terms> {
        self.negotiation.terms
    }

    /// Whether this node must tell its clients that it is not quorate.
    #[inline]
    pub fn suspends_quorum(&self) -> bool {
        self.monitor.suspension.is_active()
    }

    /// What a daemon inherits that replaces this one at `now`.
    pub fn bequest(&self, now: Instant) -> Inherited {
        self.monitor.leases.promises.bequest(now)
    }

    /// Whether at least two other members of a leased ring have a majority without this node.
    pub fn is_spare(&self, me: NodeId) -> bool {
        let others = self.position.members.iter().copied().filter(|node| *node != me);
        self.is_closed() && self.position.members.len() > 2 && self.rule.is_majority(others)
    }

    /// Whether a token timeout is left to the leases.
    pub fn excuses_token(&self, env: &Env) -> bool {
        self.is_closed() && self.monitor.excuses_token(env)
    }

    /// The members whose daemons are known to have exited.
    pub fn ended(&self) -> Vec<NodeId> {
        self.monitor.leases.nodes(|member| member.rejected == Some(Cause::Ended))
    }

    /// Whether a member was given up that has not left in order.
    pub fn has_failures(&self) -> bool {
        self.monitor.leases.has_failed(&self.position.members)
    }

    /// The members that do not answer, or whose promise this node waits out.
    pub fn unresponsive(&self, now: Instant) -> Vec<NodeId> {
        self.monitor.leases.unresponsive(now)
    }

    /// The higher `config_version` of the first ring that this node has tried to join.
    #[inline]
    pub fn newer_config(&self) -> Option<u64> {
        self.admission.newer_config
    }

    /// Why running nodes are not admitted.
    pub fn exclusion(&self, path: DataPath, now: Instant) -> Option<Fault> {
        self.admission.exclusion(self.position.protected, path, now)
    }

    /// The nodes with recent stalls or on probation.
    pub fn standings(&self, now: Instant) -> Vec<Standing> {
        let charged = self.monitor.leases.active().filter_map(|(node, _)| {
            let (stalls, stalled) = self.admission.quarantine.charges(node, now);
            (stalls > 0).then_some(Standing { node, stalls, stalled, probation: Span(0) })
        });
        let waiting = self.admission.on_probation(now).into_iter().filter(|_| self.position.protected);
        charged.chain(waiting.map(|(node, probation)| Standing { node, probation, ..Standing::default() })).collect()
    }
}
