//! The membership protocol: Totem's gather, commit and recovery states, and evensong's "fast membership".
//!
//! In gather, nodes exchange join messages until they agree on a ring. The representative (the member with the lowest
//! id) then sends the commit token. Its first rotation collects each member's state on its old ring, and its second
//! rotation distributes the result. After recovery the ring is installed.
//!
//! Plain Totem needs one timeout to notice a lost token and a second one to find the failed node. With fast membership,
//! the members poll each other directly while the token is late. They also exchange timed promises, which ensure that a
//! cut-off node loses quorum before the others remove it. `docs/internals/PROTOCOL.md` has the full design.
//!
//! # Terms
//!
//! - A *promise* to node X says: "until time T, I will not be quorate in a ring without you". The promises that a node
//!   holds are its *lease*. When the lease expires, the node *steps down*: it gives up quorum.
//! - A *leased ring* is one whose members all use fast membership. The *watched ring* is the latest leased ring whose
//!   regular token has reached this node. Its `Terms` are the timeouts that its members have agreed on.
//! - A *classic* node, ring or gather follows corosync's rules and has no leases.
//! - In a *closed gather*, each node proposes a member list that leases and admission have already decided. The joins
//!   only confirm that list, and joins of other nodes are ignored.
//! - A *status* is a unicast frame that proves two-way contact and carries a promise. A *visit* is one stay of the
//!   token at a node. A *stall* is a period in which the ring cannot deliver messages.
//! - To *reject* (or *give up*) a member is to stop renewing the promise to it and to leave it out of the next ring.
//! - An *incarnation* is a random number that identifies one run of a daemon. A daemon's *sentinel* is a companion
//!   process that tells the other members when the daemon exits or hangs.
//! - A *foreign* node is not a member of this node's ring. A *candidate* is a node that wants to join another ring, its
//!   *host ring*. While the merged ring forms, the admitted candidates are *guests*. In identifiers, `host` means a
//!   member of the host ring.
//!
//! # Structure
//!
//! [`Membership`] owns the [`State`], and connects four parts:
//!
//! | directory | job |
//! |---|---|
//! | `totem` | Gather, commit and recovery form a ring, as in corosync. |
//! | `lease` | `Leases` has the promises made and held. It permits each ring, and says when quorum may be reported. |
//! | `contact` | Answers, round trips and stalls are evidence, with no power to act. |
//! | `admission` | Foreign nodes are checked, and rings merge. |
//!
//! `statuses` passes the status frames to these parts. `Monitor::reject` is the only way to reject a member, and its
//! `Cause` names the proof, timeout or setting that allows it. `explain` reports all of this to the debug log.

mod admission;
mod cause;
mod contact;
mod explain;
mod lease;
mod monitor;
mod report;
mod statuses;
mod totem;

use evensong_proto::ids::{NodeId, RingId};

use self::admission::candidacy::PERIOD;
use self::admission::rescue::Occasion;
use self::admission::Admission;
use self::cause::Cause;
use self::contact::exchange::Exchange;
use self::contact::peers::Peers;
use self::explain::Explained;
use self::monitor::Monitor;
pub use self::monitor::SyncWait;
use self::totem::gather::Withdrawal;
use self::totem::negotiation::Negotiation;
use self::totem::round::{ConsensusTimeout, Round};
pub use self::totem::state::Transition;
use self::totem::state::{Demand, State};
use super::detector::Suspicion;
use super::env::{log, Call, Env, Outputs, View};
use super::mutation::Mutation;
use super::notices::{self, Leaves};
use super::number;
use super::ordering::Reach;
use super::timer::Timer;
use crate::config::{Inherited, NodeConfig};
use crate::debug::GatherReason;
use crate::health::Disruptions;
use crate::marks::{HardState, Marks};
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
    /// The id of the last regular configuration.
    installed: RingId,
    /// The members of `installed`, sorted.
    members: Vec<NodeId>,
    /// Until when the installed ring may ignore foreign classic nodes (see `is_settling`).
    settles_by: Instant,
    /// When the last operational ring ended.
    ended: Instant,
    /// Until this time, this node neither sends merge-detects nor merges with classic nodes. It is set when a classic
    /// ring has ended because it carried the token but not the data.
    backs_off_until: Instant,
    /// The member that received the token but not the data when the last ring ended.
    lagging: Option<NodeId>,
    rule: QuorumRule,
    round: Round,
    negotiation: Negotiation,
    peers: Peers,
    exchange: Exchange,
    monitor: Monitor,
    admission: Admission,
    /// The promises of the previous daemon on this machine. `start` moves them to `Promises`, with an absolute expiry.
    inherited: Inherited,
    /// Expires when the promises that forbid the proposed ring have run out.
    permit: Timer,
    merge_detect: Timer,
    leaves: Leaves,
    disruptions: Disruptions,
    counters: RingCounters,
    explained: Explained,
    pub(crate) marks: Marks,
}

impl Membership {
    pub fn new(config: &NodeConfig) -> Membership {
        let last_seq = if number::may_be_stored(config.last_ring_seq) { config.last_ring_seq } else { 0 };
        // As in corosync, a start consumes one ring sequence number.
        let seq = last_seq + 1;
        let seed = config.seed ^ u64::from(config.node.0);
        Membership {
            ring: RingId { rep: config.node, seq },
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
        let has_token = view.operational || matches!(self.state, State::Recovery { .. });
        ring == self.ring && view.members.len() > 1 && has_token
    }

    /// Whether multicasts of `ring` are stored. Gather still stores frames of the old ring, because that can only
    /// improve its recovery.
    #[inline]
    pub fn accepts_frames(&self, ring: RingId, env: &Env) -> bool {
        match self.state {
            State::Recovery { .. } => ring == self.ring,
            State::Synchronizing | State::Settled | State::Gather => {
                if self.members.is_empty() {
                    return false;
                }
                ring == self.installed || !env.rules.on(Mutation::RingCheck)
            }
            _ => false,
        }
    }

    /// Whether the next ring is formed in a closed gather.
    fn is_closed(&self) -> bool {
        self.negotiation.is_leased && self.round.is_closed()
    }

    /// The last ring known to have formed: the later of the installed ring and the watched ring.
    fn confirmed(&self) -> RingId {
        std::cmp::max_by_key(self.monitor.leases.ring, self.installed, |ring| ring.seq)
    }

    /// Whether `node` is an active or rejected member of the watched ring. Once its daemon has ended or is on another
    /// ring, the node is foreign.
    fn watches(&self, node: NodeId) -> bool {
        self.monitor.leases.get(node).is_some_and(|member| !member.released)
    }

    /// Whether `node` is a member of the installed ring, and is not known to have ended or to be on another ring.
    fn shares_ring(&self, node: NodeId) -> bool {
        self.members.binary_search(&node).is_ok() && self.monitor.leases.get(node).is_none_or(|member| !member.released)
    }

    pub fn start(&mut self, call: &mut Call<'_>) -> Option<Transition> {
        if self.state != State::Idle {
            return None;
        }
        let inherited = std::mem::take(&mut self.inherited);
        self.marks.enter_if(HardState::RestartWithPromises, !inherited.0.is_empty());
        self.monitor.leases.inherit(inherited, call.env.now);
        Some(self.enter_gather(GatherReason::Start, call))
    }

    /// Ends an operational ring and starts to form a new one.
    pub fn re_form(&mut self, reason: GatherReason, call: &mut Call<'_>) -> Option<Transition> {
        if !self.is_operational() {
            return None;
        }
        Some(self.enter_gather(reason, call))
    }

    /// Sends the leave message, which is a join that lists its sender as failed, and stops permanently.
    pub fn leave(&mut self, env: &Env, outputs: &mut Outputs) {
        if env.has_peers && self.is_started() {
            self.send_withdrawal(Withdrawal::Leave, env.me, outputs);
        }
        self.state = State::Left;
        self.merge_detect.stop();
        self.round.stop();
    }

    /// Plans a new ring if a reload has changed the lease timeouts. Unless the operator has `chosen` that change, it
    /// follows only from the size of the nodelist, and waits until a ring forms for another reason.
    pub fn reconfigure(&mut self, chosen: bool, env: &Env) {
        if self.members.len() == 1 && self.state == State::Settled {
            self.negotiation = Negotiation::alone(env.own_terms());
        } else if chosen {
            self.negotiation.reconfigure(env.own_terms(), env.now);
            self.monitor.leases.reconfigure(env.own_terms());
        }
    }

    /// Stores the quorum rule of the last synchronized ring. If the installed ring has just reported quorum, this
    /// asserts the safety rule.
    pub fn set_rule(&mut self, rule: QuorumRule, env: &Env) {
        let has_quorum = |rule: &QuorumRule| rule.quorate_members.as_ref() == Some(&self.members);
        let is_reported = self.state == State::Settled && has_quorum(&rule) && !has_quorum(&self.rule);
        if is_reported && env.rules.on(Mutation::PromiseWait) {
            self.monitor.leases.assert_may_be_quorate(env.now);
        }

        self.admission.discovery.on_rule(&rule, env);
        self.rule = rule;
        self.follow_votes(env.now);
        self.update_protection();
    }

    /// Makes the next check of the members due at once. A new rule can have ended this node's lease.
    pub fn request_check(&mut self, now: Instant) {
        self.monitor.pacer.set_deadline(Some(now));
    }

    /// Recomputes whether this ring is leased and holds a majority of the votes. That affects its rank in merges, and
    /// how long a removed node must wait to be readmitted (its probation, see `budget`).
    fn update_protection(&mut self) {
        let is_majority = self.members.len() > 1 && self.rule.is_majority(self.members.iter().copied());
        self.admission.set_protected(self.negotiation.is_leased && is_majority);
        self.peers.is_strict = self.admission.is_protected() && !self.rule.lacks_quorum();
    }

    /// Returns true once when this node must announce that the ring has withheld quorum for long enough. The first
    /// announcement counts for all members: their timers differ, and a client must not get a message that another has
    /// sent with quorum before it has quorum itself.
    #[inline]
    pub fn take_withholding_due(&mut self) -> bool {
        self.monitor.leases.take_withholding_due()
    }

    /// Handles the delivery of the announcement that `take_withholding_due` has asked a member for. `ring` has the low
    /// bits of the sequence number of the ring for which it was sent.
    pub fn end_withholding(&mut self, ring: u32) {
        if self.installed.seq as u32 != ring {
            return;
        }
        let members = if self.is_operational() { Some(self.members.as_slice()) } else { None };
        self.monitor.leases.end_withholding(members);
    }

    /// The ring's path limits its packet rate, so status requests must leave room for the token and the data.
    #[cold]
    pub fn slow_down(&mut self, now: Instant) {
        let Some(terms) = self.monitor.leases.terms else { return };
        for (node, _) in self.monitor.leases.active() {
            self.peers.entry(node).contact.slow_down(terms, now);
        }
    }

    /// Records what the service synchronization is waiting for.
    pub fn set_sync_wait(&mut self, wait: SyncWait) {
        self.monitor.sync = wait;
    }

    /// Handles a visit of the regular token in which this node has `sent` frames. `progress` is true if the token's aru
    /// has advanced or equals its seq.
    #[inline]
    pub fn on_visit(
        &mut self,
        token: &mut Token,
        reach: Reach,
        progress: bool,
        sent: u32,
        env: &Env,
        outputs: &mut Outputs,
    ) {
        let Some(terms) = self.negotiation.terms else { return };
        if self.negotiation.agreement.is_some() {
            self.watch(env);
        }

        // Both values describe the previous visit, so they are read before this one is recorded.
        let previous_visit = self.monitor.leases.visit();
        let is_quiet = self.monitor.leases.seq() == Some(token.seq);

        // A visit is productive in two cases. Either this node has all frames and no safe message is stuck, or it can
        // deliver more frames than at the previous visit, including those that have waited during a stall.
        let is_productive = self.monitor.leases.on_visit(token, reach, env);
        if is_productive && !progress {
            self.monitor.stalls.on_local_progress(env.now.since(previous_visit));
        }
        self.monitor.leases.record(env.now, outputs);

        let is_delivering = progress && is_productive && self.state == State::Settled;
        self.monitor.on_visit(terms, is_delivering, is_quiet, sent, env.now);
    }

    pub fn on_suspicion(&mut self, suspicion: Suspicion, call: &mut Call<'_>) -> Option<Transition> {
        let (reason, timeout) = match suspicion {
            // A leased ring detects failures by its leases, so a token timeout does not end it.
            Suspicion::TokenTimeout if self.is_closed() && self.monitor.leases.ring == self.ring => {
                return Some(Transition::AwaitToken)
            }
            Suspicion::TokenTimeout => (GatherReason::TokenTimeout, "token timeout"),
            Suspicion::HeartbeatTimeout => (GatherReason::HeartbeatTimeout, "heartbeat timeout"),
            Suspicion::StuckRecovery => (GatherReason::StuckRecovery, "stuck recovery"),
            Suspicion::FailedToReceive { rotations } => {
                let text = notices::failed_to_receive(self.ring, call.entry.aru.next(), rotations);
                log(call.outputs, LogLevel::Error, text);
                return Some(self.resign(call));
            }
            Suspicion::FailedToSend => {
                log(call.outputs, LogLevel::Error, notices::FAILED_TO_SEND.to_owned());
                return Some(self.resign(call));
            }
            // This node need not act, because the member that fails to receive will leave the ring by itself.
            Suspicion::Stalled(_) => return None,
        };

        match self.state {
            State::Synchronizing | State::Settled if self.members.len() > 1 => {
                self.counters.token_lost += 1;
                let text = format!("A processor failed, forming new configuration ({timeout})");
                log(call.outputs, LogLevel::Warning, text);
            }
            State::Commit(_) => self.counters.commit_lost += 1,
            State::Recovery { .. } => self.counters.recovery_lost += 1,
            _ => return None,
        }
        Some(self.enter_gather(reason, call))
    }

    fn on_demand(&mut self, demand: Demand, call: &mut Call<'_>) -> Option<Transition> {
        let ends_ring = self.is_operational() && matches!(demand, Demand::Gather(_) | Demand::Resign);
        if ends_ring && self.monitor.leases.has_failed(&self.members) {
            self.counters.token_lost += 1;
        }

        let is_gathering = self.state == State::Gather;
        match demand {
            Demand::Gather(_) | Demand::Review if is_gathering => self.review(call),
            Demand::Review => None,
            Demand::Gather(reason) => Some(self.enter_gather(reason, call)),
            Demand::Refuse => {
                let refused = if self.is_closed() { self.round.awaited(call.env.me).collect() } else { Vec::new() };
                let demand = self.reject_members(|node| refused.contains(&node), Cause::Omitted, call)?;
                self.on_demand(demand, call)
            }
            Demand::Resign => Some(self.resign(call)),
        }
    }

    #[inline]
    pub fn next_timer(&self) -> Timer {
        if !self.is_started() {
            return Timer::default();
        }
        let leases = self.monitor.pacer.next_timer().min(self.monitor.leases.next_timer()).min(self.permit);
        let totem = self.merge_detect.min(self.round.next_timer()).min(self.negotiation.renew);
        leases.min(totem).min(self.admission.timer)
    }

    /// Handles one timer that expires at `due`.
    pub fn on_timer(&mut self, due: Instant, call: &mut Call<'_>) -> Option<Transition> {
        let env = call.env;
        let is_merge_detect_due = self.merge_detect.expire(due);
        if is_merge_detect_due && env.has_peers {
            if env.now >= self.backs_off_until {
                self.send_merge_detect(call);
            }
            self.look_for_peers(env);
            return None;
        }

        if self.round.expire_join(due) {
            self.propose(call);
            self.send_join(call);
            return self.check_consensus(call);
        }

        if let Some(timeout) = self.round.expire_consensus(due, env) {
            self.counters.disagreed += 1;
            return match timeout {
                ConsensusTimeout::Restart => Some(self.enter_gather(GatherReason::ConsensusTimeout, call)),
                ConsensusTimeout::AwaitCommit => None,
            };
        }

        let demand = self.on_lease_timer(due, call)?;
        self.on_demand(demand, call)
    }

    /// Handles the first of fast membership's timers that expires at `due`. Any others stay due for the next call.
    fn on_lease_timer(&mut self, due: Instant, call: &mut Call<'_>) -> Option<Demand> {
        self.notice_pause(call.env);

        if self.monitor.pacer.expire(due) {
            return self.check_members(call);
        }
        if self.permit.expire(due) {
            let rescue = self.rescue(Occasion::WaitEnded, call.env);
            return Some(rescue.unwrap_or(Demand::Review));
        }
        if self.admission.timer.expire(due) {
            return self.check_foreign(call);
        }
        if self.monitor.leases.expire(due) {
            // The caller learns of this expiry from `take_withholding_due`.
            return None;
        }
        if self.negotiation.renew.expire(due) {
            return self.renew_terms(call.env.now);
        }
        None
    }

    /// Requests a new ring to apply changed settings. During a membership change, this is tried again later.
    fn renew_terms(&mut self, now: Instant) -> Option<Demand> {
        if !self.is_operational() {
            self.negotiation.renew.set(now.after(PERIOD));
            return None;
        }
        self.disruptions.plan();
        Some(Demand::Gather(GatherReason::NewTimeouts))
    }

    fn notice_pause(&mut self, env: &Env) {
        let now = env.now;
        self.monitor.notice_pause(&self.peers, &self.rule, env);

        // A pause of this node must not count as a gap in its contact with candidates. Otherwise a member that pauses
        // often would keep every candidate out.
        let Some(due) = self.admission.timer.deadline() else { return };
        let pause = now.since(due);
        if pause > PERIOD / 4 {
            self.admission.timer.set(now);
            for (_, peer) in self.peers.iter_mut() {
                peer.candidacy.excuse(pause, now);
            }
        }
    }

    /// Asserts the invariants. The simulator, the tests and the fuzzers call this, but the daemon does not.
    pub fn check(&self, env: &Env) {
        let me = env.me;
        assert!(self.members.is_sorted());
        assert!(self.installed.seq <= self.ring.seq);
        assert!(self.ring.seq <= self.ring_seq_max);

        self.round.check(&self.state, me);
        if self.is_started() {
            self.admission.check(&self.state, &self.members, me);
            self.monitor.assert_invariants(&self.state, &self.members, me);
            self.check_proposal(me);
        }
        if !self.is_operational() {
            assert!(!self.merge_detect.is_running());
        }

        match &self.state {
            State::Synchronizing | State::Settled => {
                assert!(self.members.contains(&me));
                assert_eq!(self.ring, self.installed);
            }
            State::Commit(members) => {
                assert!(members.contains(&me));
                assert!(members.is_sorted());
            }
            State::Recovery { members, transitional, .. } => {
                assert!(members.contains(&me));
                assert!(members.is_sorted());
                assert!(transitional.iter().all(|node| members.contains(node)));
            }
            State::Idle | State::Gather | State::Left => {}
        }
    }

    /// Asserts that the gather follows the decisions of the monitor and of admission.
    fn check_proposal(&self, me: NodeId) {
        if self.state != State::Gather {
            return;
        }
        if !self.round.is_closed() {
            assert!(self.admission.merge.is_none(), "a classic gather chooses its members itself");
            return;
        }
        assert!(self.negotiation.is_leased, "only a leased ring is followed by a closed gather");
        let decided = match &self.admission.merge {
            Some(merge) => merge.members.clone(),
            None => self.remaining(me),
        };
        assert_eq!(self.round.proposed(), decided, "a closed gather proposes the remaining members, or a merge");
    }
}
