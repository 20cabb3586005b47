//! Fast membership: failure detection by leases, apart from the token (`docs/PROTOCOL.md`).
//!
//! The [`Supervisor`] tells the membership protocol which ring to propose and when it may be formed:
//!
//! | part | decides |
//! |---|---|
//! | `Negotiation` | whether a ring is leased, and its timeouts |
//! | `Position` | which joins and merge-detects go to the classic protocol |
//! | `Exchange` | which status frames are signs of life |
//! | `Monitor` | which members to give up, from `Leases`, their `Responses` and the functions of `verdict` |
//! | `Promises` | whether a ring is safe; it alone issues a `Permit` |
//! | `Suspension` | when clients are told that this node is not quorate |
//! | `Admission` | which foreign nodes may join, after their `Quarantine` |

mod admission;
mod cause;
mod demand;
mod exchange;
mod merging;
mod monitor;
mod negotiation;
mod pacer;
mod position;
mod promises;
mod quarantine;
mod responses;
mod routing;
mod stall;
mod statuses;
mod suspension;
mod table;
mod verdict;
mod visits;

use std::collections::BTreeMap;

use evensong_proto::ids::{NodeId, RingId};

use self::admission::Admission;
use self::cause::Cause;
pub use self::demand::Demand;
use self::exchange::Exchange;
pub use self::monitor::SyncWait;
use self::monitor::{Monitor, Poll, Scene};
use self::negotiation::Negotiation;
pub use self::position::Route;
use self::position::{Phase, Position};
pub use self::promises::Permit;
use self::table::Member;
use super::env::{log, Call, Env, Outputs};
use super::mutation::Mutation;
use super::notices;
use super::terms::Terms;
use super::timer::Timer;
use crate::config::{Inherited, NodeConfig};
use crate::health::{Fault, Standing};
use crate::output::{LogLevel, Output};
use crate::seq::Seq;
use crate::time::{Instant, Span};
use crate::votes::QuorumRule;
use crate::wire::commit::CommitToken;
use crate::wire::token::Token;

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
        self.admission.is_strict = self.position.protected && !self.rule.lacks_quorum();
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
        } else if owed == Span::ZERO && members.len() > 1 {
            self.monitor.leases.promises.settle();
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
        if let Some(terms) = self.monitor.leases.terms {
            let former = self.monitor.leases.take_rejected();
            self.dismiss(former, terms, env);
        }
        // Former members may be waiting for the confirmation.
        self.admission.timer.hasten(env.now);
    }

    /// Former members become foreign nodes.
    fn dismiss(&mut self, former: BTreeMap<NodeId, Member>, terms: Terms, env: &Env) {
        let stall = env.now.since(self.monitor.stalls.progress()) - stall::UNCHARGED;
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

    /// Whether this node has proposed the merged ring that is being formed.
    pub fn proposes_merge(&self) -> bool {
        self.admission.merge.as_ref().is_some_and(|merge| merge.is_proposer)
    }

    /// Gives up the members that do not agree to the proposal of a closed gather.
    pub fn refuse(&mut self, nodes: &[NodeId], call: &mut Call<'_>) -> Option<Demand> {
        let is_closed = self.is_closed();
        self.monitor.reject_all(|node| is_closed && nodes.contains(&node), Cause::Omitted, call.env.now, call.outputs);
        self.report_news(call)
    }

    fn ask_permit(&self, members: &[NodeId], env: &Env) -> Result<Permit, Instant> {
        let now = if env.rules.on(Mutation::PromiseWait) { env.now } else { Instant(u64::MAX) };
        let promises = &self.monitor.leases.promises;
        let is_merge =
            self.is_closed() && members.iter().any(|node| self.position.members.binary_search(node).is_err());
        match is_merge && self.rule.lacks_quorum() {
            true => promises.permit_merge(members, &self.rule, now),
            false => promises.permit(members, &self.monitor.leases.rivals(env.me), &self.rule, now),
        }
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

/// Timers.
impl Supervisor {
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
        let Supervisor { rule, exchange, position: Position { phase, members, .. }, .. } = self;
        let (phase, hosts) = (*phase, (!self.admission.is_guest).then_some(&members[..]));
        let mut scene = Scene { env, outputs: call.outputs, rule, exchange, phase, high: call.high, quarantine, hosts };
        let (poll, demand) = self.monitor.check(&mut scene);
        let news = self.report_news(call);
        if poll != Poll::None && news.is_none() {
            self.poll_members(poll == Poll::All, call);
        }
        demand.or(news)
    }

    fn notice_pause(&mut self, now: Instant) {
        self.monitor.notice_pause(&self.exchange, now);
        self.admission.notice_pause(now);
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
        self.notice_pause(call.env.now);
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
    /// Whether the next ring is formed in a closed gather.
    pub fn is_closed(&self) -> bool {
        self.negotiation.trusted && !self.position.open
    }

    fn watches(&self, node: NodeId) -> bool {
        self.monitor.leases.get(node).is_some()
    }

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

    /// Whether the members of this `ring` are watched, so that their leases replace the token timeout.
    pub fn excuses_token(&self, ring: RingId) -> bool {
        self.is_closed() && self.monitor.leases.ring == ring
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
    pub fn exclusion(&self, now: Instant) -> Option<Fault> {
        self.admission.exclusion(self.position.protected, now)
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
