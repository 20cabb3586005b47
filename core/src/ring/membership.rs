//! The Totem membership protocol, with failure detection by leases (`docs/PROTOCOL.md`).
//!
//! In gather, nodes exchange join messages until they agree on a ring. The representative then sends the commit token, whose
//! first rotation collects each member's state on its old ring and whose second distributes it. After recovery the ring is
//! installed. [`Membership`] has the only [`State`], and asks its parts what to do:
//!
//! | part | decides |
//! |---|---|
//! | `Round` | when the members agree; beside a node without leases, its `Lists` also decide who they are |
//! | `Negotiation` | whether a ring is leased, and its timeouts |
//! | `Exchange` | which status frames are signs of life |
//! | `Monitor` | which members to give up, from `Leases`, their `Responses` and the functions of `verdict` |
//! | `Promises` | whether a ring is safe; it alone issues a `Permit` |
//! | `Suspension` | when clients are told that this node is not quorate |
//! | `Peers` | which foreign nodes may join, from the `Candidacy` and the stall `Budget` of each |
//! | `Admission` | when a merge has failed |
//!
//! Its own methods are in `gather`, `commit`, `routing`, `statuses`, `merging` and `report`.

mod admission;
mod budget;
mod candidacy;
mod cause;
mod commit;
mod exchange;
mod gather;
mod lists;
mod merging;
mod monitor;
mod negotiation;
mod origin;
mod pacer;
mod peers;
mod promises;
mod report;
mod responses;
mod round;
mod routing;
mod stall;
mod state;
mod statuses;
mod suspension;
mod table;
mod verdict;
mod visits;

use evensong_proto::ids::{NodeId, RingId};

use self::candidacy::PERIOD;
use self::cause::Cause;
use self::exchange::Exchange;
use self::merging::Admission;
use self::monitor::Monitor;
pub use self::monitor::SyncWait;
use self::negotiation::Negotiation;
use self::peers::Peers;
use self::round::Round;
pub use self::state::Transition;
use self::state::{Demand, State};
use super::detector::Suspicion;
use super::env::{log, Call, Env, Outputs, View};
use super::mutation::Mutation;
use super::notices::{self, Leaves};
use super::number;
use super::ordering::Reach;
use super::timer::Timer;
use crate::config::{Inherited, NodeConfig};
use crate::health::Disruptions;
use crate::output::LogLevel;
use crate::stats::RingCounters;
use crate::time::Instant;
use crate::votes::QuorumRule;
use crate::wire::token::Token;

/// Decides which ring to form.
#[derive(Debug, Default)]
pub struct Membership {
    state: State,
    /// The ring that this node is on or has committed to.
    ring: RingId,
    /// The highest ring sequence number known.
    ring_seq_max: u64,
    /// The last regular configuration; its members are sorted.
    installed: RingId,
    members: Vec<NodeId>,
    /// Until when that ring ignores classic nodes, and when it ended.
    settles_by: Instant,
    ended: Instant,
    /// Until then this node stays apart, because a classic ring has carried the token but not the data.
    backs_off_until: Instant,
    rule: QuorumRule,
    round: Round,
    negotiation: Negotiation,
    peers: Peers,
    exchange: Exchange,
    monitor: Monitor,
    admission: Admission,
    /// The predecessor's promises, until the start gives them a time.
    inherited: Inherited,
    /// When the proposal will be permitted.
    permit: Timer,
    merge_detect: Timer,
    leaves: Leaves,
    disruptions: Disruptions,
    counters: RingCounters,
}

impl Membership {
    pub fn new(config: &NodeConfig) -> Membership {
        // As in corosync, a start consumes one sequence number.
        let seq = Some(config.last_ring_seq).filter(|seq| number::may_be_stored(*seq)).unwrap_or(0) + 1;
        let (ring, seed) = (RingId { rep: config.node, seq }, config.seed ^ u64::from(config.node.0));
        Membership {
            ring,
            ring_seq_max: seq,
            round: Round::new(seed),
            negotiation: Negotiation::alone(config.ring_timers().failure.map(Into::into)),
            exchange: Exchange::new(config.seed),
            monitor: Monitor::new(seed),
            inherited: config.inherited.clone(),
            ..Membership::default()
        }
    }

    #[inline]
    pub fn is_started(&self) -> bool {
        !matches!(self.state, State::Idle | State::Left)
    }

    #[inline]
    pub fn is_operational(&self) -> bool {
        self.state.is_operational()
    }

    pub fn is_committing(&self) -> bool {
        matches!(self.state, State::Commit(_))
    }

    #[inline]
    pub fn is_singleton(&self) -> bool {
        self.members.len() == 1 && self.is_operational()
    }

    /// Members of the last regular configuration.
    #[inline]
    pub fn members(&self) -> &[NodeId] {
        &self.members
    }

    #[inline]
    pub fn view(&self) -> View<'_> {
        let members = if let State::Recovery { members, .. } = &self.state { members } else { &self.members };
        View { ring: self.ring, members, operational: self.is_operational() }
    }

    /// Whether the regular token of `ring` circulates through this node.
    pub fn expects_token(&self, ring: RingId) -> bool {
        let view = self.view();
        ring == self.ring
            && view.members.len() > 1
            && (view.operational || matches!(self.state, State::Recovery { .. }))
    }

    /// Whether multicasts of `ring` are stored. In gather, more frames of the old ring can only improve its recovery.
    #[inline]
    pub fn accepts_frames(&self, ring: RingId, env: &Env) -> bool {
        match self.state {
            State::Recovery { .. } => ring == self.ring,
            State::Synchronizing | State::Settled | State::Gather => {
                !self.members.is_empty() && (ring == self.installed || !env.rules.on(Mutation::RingCheck))
            }
            _ => false,
        }
    }

    /// Whether the next ring is formed in a closed gather.
    fn is_closed(&self) -> bool {
        self.negotiation.is_leased && self.round.is_closed()
    }

    /// The later of the installed ring and the last leased one whose regular token has arrived.
    fn confirmed(&self) -> RingId {
        std::cmp::max_by_key(self.monitor.leases.ring, self.installed, |ring| ring.seq)
    }

    fn watches(&self, node: NodeId) -> bool {
        self.monitor.leases.get(node).is_some()
    }

    pub fn start(&mut self, call: &mut Call<'_>) -> Option<Transition> {
        (self.state == State::Idle).then(|| {
            self.monitor.leases.promises.inherit(std::mem::take(&mut self.inherited), call.env.now);
            self.enter_gather(call)
        })
    }

    /// Replaces a working ring.
    pub fn re_form(&mut self, call: &mut Call<'_>) -> Option<Transition> {
        self.is_operational().then(|| self.enter_gather(call))
    }

    /// Stops for good. The leave message is a join that lists its sender as failed.
    pub fn leave(&mut self, env: &Env, outputs: &mut Outputs) {
        if env.has_peers && self.is_started() {
            self.send_withdrawal(true, env.me, outputs);
        }
        self.state = State::Left;
        self.merge_detect.stop();
        self.round.stop();
    }

    /// Applies changed settings through a new ring. Timeouts that only follow the size of the nodelist wait for the next.
    pub fn reconfigure(&mut self, resized: bool, env: &Env) {
        if self.members.len() == 1 && self.state == State::Settled {
            self.negotiation = Negotiation::alone(env.own_terms());
        } else if !resized || env.config.failure.is_some() != self.negotiation.terms.is_some() {
            self.negotiation.reconfigure(env.own_terms(), env.now);
        }
    }

    /// Takes the quorum rule of the last synchronized ring.
    pub fn set_rule(&mut self, rule: QuorumRule) {
        self.rule = rule;
        self.update_protection();
    }

    fn update_protection(&mut self) {
        let is_majority = self.members.len() > 1 && self.rule.is_majority(self.members.iter().copied());
        self.admission.is_protected = self.negotiation.is_leased && is_majority;
        self.peers.is_strict = self.admission.is_protected && !self.rule.lacks_quorum();
    }

    /// Takes the state of the service synchronization.
    pub fn set_sync_wait(&mut self, wait: SyncWait) {
        self.monitor.sync = wait;
    }

    /// A visit of the regular token that has `sent` frames.
    /// `progress`: the token's aru has advanced or is complete.
    #[inline]
    pub fn on_visit(&mut self, token: &mut Token, reach: Reach, progress: bool, sent: u32, env: &Env) {
        let Some(terms) = self.negotiation.terms else { return };
        if self.negotiation.agreement.is_some() {
            self.watch(env);
        }
        let is_productive = self.monitor.leases.on_visit(token, reach, env);
        let progress = progress && is_productive;
        self.monitor.on_visit(terms, progress && self.state == State::Settled, sent, env.now);
    }

    pub fn on_suspicion(&mut self, suspicion: Suspicion, call: &mut Call<'_>) -> Option<Transition> {
        let reason = match suspicion {
            // The leases of a ring replace its token timeout.
            Suspicion::TokenTimeout if self.is_closed() && self.monitor.leases.ring == self.ring => {
                return Some(Transition::AwaitToken)
            }
            Suspicion::TokenTimeout => "token timeout",
            Suspicion::HeartbeatTimeout => "heartbeat timeout",
            Suspicion::FailedToReceive { rotations } => {
                let text = notices::failed_to_receive(self.ring, call.entry.aru.next(), rotations);
                log(call.outputs, LogLevel::Error, text);
                return Some(self.resign(call));
            }
            Suspicion::FailedToSend => {
                log(call.outputs, LogLevel::Error, notices::FAILED_TO_SEND.to_owned());
                return Some(self.resign(call));
            }
            // That member removes itself.
            Suspicion::Stalled(_) => return None,
        };
        match self.state {
            State::Synchronizing | State::Settled if self.members.len() > 1 => {
                self.counters.token_lost += 1;
                let text = format!("A processor failed, forming new configuration ({reason})");
                log(call.outputs, LogLevel::Warning, text);
            }
            State::Commit(_) => self.counters.commit_lost += 1,
            State::Recovery { .. } => self.counters.recovery_lost += 1,
            _ => return None,
        }
        Some(self.enter_gather(call))
    }

    fn on_demand(&mut self, demand: Demand, call: &mut Call<'_>) -> Option<Transition> {
        let gathering = self.state == State::Gather;
        let ends_ring = self.is_operational() && matches!(demand, Demand::Gather | Demand::Resign);
        self.counters.token_lost += u64::from(ends_ring && self.monitor.leases.has_failed(&self.members));
        match demand {
            Demand::Gather | Demand::Review if gathering => self.review(call),
            Demand::Review => None,
            Demand::Gather => Some(self.enter_gather(call)),
            Demand::Refuse => {
                let refused = Vec::from_iter(self.round.awaited(call.env.me).filter(|_| self.is_closed()));
                let demand = self.give_up(|node| refused.contains(&node), Cause::Omitted, call)?;
                self.on_demand(demand, call)
            }
            Demand::Resign => Some(self.resign(call)),
        }
    }

    #[inline]
    pub fn next_timer(&self) -> Timer {
        let leases = self.monitor.pacer.next_timer().min(self.monitor.suspension.next_timer()).min(self.permit);
        let others =
            self.merge_detect.min(self.round.next_timer()).min(self.admission.timer).min(self.negotiation.renew);
        Some(leases.min(others)).filter(|_| self.is_started()).unwrap_or_default()
    }

    /// Handles one timer that expires at `due`.
    pub fn on_timer(&mut self, due: Instant, call: &mut Call<'_>) -> Option<Transition> {
        let env = call.env;
        if self.merge_detect.expire(due) && env.has_peers {
            if env.now >= self.backs_off_until {
                self.send_merge_detect(call);
            }
            self.look_for_peers(env);
            None
        } else if self.round.expire_join(due) {
            self.propose(call);
            self.send_join(call);
            self.check_consensus(call)
        } else if let Some(restarts) = self.round.expire_consensus(due, env) {
            self.counters.disagreed += 1;
            restarts.then(|| self.enter_gather(call))
        } else {
            let demand = self.on_lease_timer(due, call)?;
            self.on_demand(demand, call)
        }
    }

    fn on_lease_timer(&mut self, due: Instant, call: &mut Call<'_>) -> Option<Demand> {
        self.notice_pause(call.env.now);
        if self.monitor.pacer.expire(due) {
            self.check_members(call)
        } else if self.permit.expire(due) {
            Some(Demand::Review)
        } else if self.admission.timer.expire(due) {
            self.check_foreign(call)
        } else if self.monitor.suspension.expire(due) || !self.negotiation.renew.expire(due) {
            None
        } else if !self.is_operational() {
            self.negotiation.renew.set(call.env.now.after(PERIOD));
            None
        } else {
            Some(Demand::Gather)
        }
    }

    fn notice_pause(&mut self, now: Instant) {
        self.monitor.notice_pause(&self.peers, now);
        // A pause of this node breaks no contact, or a member that pauses often would keep every candidate out.
        if let Some(pause) = self.admission.timer.deadline().map(|due| now.since(due)).filter(|it| *it > PERIOD / 4) {
            self.admission.timer.set(now);
            self.peers.iter_mut().for_each(|(_, peer)| peer.candidacy.excuse(pause, now));
        }
    }

    /// Asserts the invariants.
    pub fn check(&self, env: &Env) {
        let me = env.me;
        assert!(self.members.is_sorted() && self.installed.seq <= self.ring.seq && self.ring.seq <= self.ring_seq_max);
        self.round.check(self.state == State::Gather);
        assert!(self.is_operational() || !self.merge_detect.is_running());
        match &self.state {
            State::Synchronizing | State::Settled => assert!(self.members.contains(&me) && self.ring == self.installed),
            State::Commit(members) => assert!(members.contains(&me) && members.is_sorted()),
            State::Recovery { members, transitional, .. } => {
                assert!(members.contains(&me) && members.is_sorted());
                assert!(transitional.iter().all(|node| members.contains(node)));
            }
            State::Idle | State::Gather | State::Left => {}
        }
    }
}
