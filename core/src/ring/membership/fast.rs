//! Fast membership: decides who the members of the next ring are, and whether that ring may form.
//!
//! [`FastMembership`] owns the parts for that. It never moves Totem to another state, and instead returns a `Demand` to
//! `formation`. Its own steps are four types. Each borrows the parts that it may change, and uses only those below it:
//!
//! | step | does |
//! |---|---|
//! | [`Reception`] | handles a status frame, and replies |
//! | [`Removal`] | rejects members, and demands a ring without them |
//! | [`Merging`] | polls foreign nodes, and begins or aborts a merge |
//! | `StatusSender` | sends a status frame |
//!
//! This file has the other direction: what the parts do when `formation` reports that a ring has ended, is committed
//! to, is installed or has synchronized.

mod context;
mod merging;
mod reception;
mod removal;
mod sender;

use std::collections::BTreeMap;

use evensong_proto::ids::NodeId;

pub use self::context::Context;
pub use self::merging::Merging;
pub use self::reception::Reception;
pub use self::removal::Removal;
use super::admission::{Admission, REUNION};
use super::cause::Cause;
use super::contact::budget::Probation;
use super::contact::candidacy::INTEREST;
use super::contact::peers::Peers;
use super::contact::stall::UNCHARGED;
use super::lease::{Leases, Member, Permit};
use super::monitor::{Monitor, SyncWait, TokenVisit};
use super::situation::Situation;
use super::totem::negotiation::Agreement;
use super::totem::state::State;
use super::totem::Totem;
use crate::config::{DataPath, NodeConfig};
use crate::output::{LogLevel, Output};
use crate::ring::env::{log, Env, Outputs};
use crate::ring::mutation::Mutation;
use crate::ring::notices;
use crate::ring::ordering::Reach;
use crate::ring::terms::Terms;
use crate::ring::timer::Timer;
use crate::time::{Instant, Span};
use crate::votes::QuorumRule;
use crate::wire::commit::CommitToken;
use crate::wire::status::Mark;
use crate::wire::token::Token;

/// What a visit of the regular token has achieved.
#[derive(Clone, Copy, Debug)]
pub struct VisitResult {
    pub reach: Reach,
    /// Whether the token's aru has advanced or equals its seq.
    pub has_progressed: bool,
    /// The frames that this node has sent.
    pub sent: u32,
}

/// The timer of [`FastMembership`] that has expired.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expired {
    /// The members must be checked.
    Members,
    /// The proposed ring has waited for its permit.
    Permit,
    /// The foreign nodes must be checked.
    ForeignNodes,
    /// The installed ring has withheld quorum for long enough.
    Withholding,
}

/// The promises and the evidence on which this node chooses its members.
#[derive(Debug)]
pub struct FastMembership {
    /// The quorum rule of the last synchronized ring.
    rule: QuorumRule,
    leases: Leases,
    monitor: Monitor,
    peers: Peers,
    admission: Admission,
}

/// Lending the parts.
impl FastMembership {
    /// `jitter` seeds the random delays.
    pub fn new(config: &NodeConfig, jitter: u64) -> FastMembership {
        FastMembership {
            rule: QuorumRule::default(),
            leases: Leases::new(config.inherited.clone()),
            monitor: Monitor::new(jitter),
            peers: Peers::new(config.seed),
            admission: Admission::default(),
        }
    }

    #[inline]
    pub fn situation<'a>(&'a self, totem: &'a Totem) -> Situation<'a> {
        let FastMembership { rule, leases, monitor, peers, admission } = self;
        Situation { totem, rule, leases, monitor, peers, admission }
    }

    pub fn reception<'a>(&'a mut self, context: Context<'a>) -> Reception<'a> {
        let FastMembership { rule, leases, monitor, peers, admission } = self;
        Reception { context, rule, leases, monitor, peers, admission }
    }

    pub fn removal<'a>(&'a mut self, context: Context<'a>) -> Removal<'a> {
        let FastMembership { rule, leases, monitor, peers, admission } = self;
        Removal { context, rule, leases, monitor, peers, admission }
    }

    pub fn merging<'a>(&'a mut self, context: Context<'a>) -> Merging<'a> {
        let FastMembership { rule, leases, monitor, peers, admission } = self;
        Merging { context, rule, leases, monitor, peers, admission }
    }
}

/// The formation of a ring, in the order of its events.
impl FastMembership {
    /// Takes over the promises of the previous daemon. Returns whether there were any.
    pub fn start(&mut self, now: Instant) -> bool {
        self.leases.start(now)
    }

    /// The ring is about to end. If the way in which it ends suggests a path that drops large frames, that path must
    /// pass full-size statuses before the next merge. A `lagging` member has received the token but not the data.
    pub fn suspect_paths(&mut self, lagging: Option<NodeId>, totem: &Totem, env: &Env) {
        match lagging {
            Some(member) if member == env.me => self.peers.suspect_paths(totem.view().members),
            Some(member) => self.peers.suspect_paths(&[member]),
            None => {}
        }
        if let State::Commit(members) = totem.state() {
            // The commit token may have been dropped for its size.
            if totem.is_slow(env) {
                self.peers.suspect_paths(members);
            }
        }
    }

    /// Totem has entered gather from the state `before`.
    pub fn on_gather(&mut self, before: &State, context: Context<'_>) {
        // A rescue may begin during the commit of another ring, and must outlast that. So a closed gather ends only a
        // merge to whose own ring this node had committed.
        let had_committed_to_merge =
            self.admission.merge().is_some_and(|merge| before.committed() == Some(merge.members()));
        if had_committed_to_merge || !context.totem.is_closed() {
            self.merging(context).abort();
        }
        self.leases.abandon();
    }

    /// See [`Peers::on_mark`].
    pub fn on_mark(&mut self, node: NodeId, mark: Option<Mark>, now: Instant) {
        self.peers.on_mark(node, mark, now);
    }

    /// All proposed members have agreed.
    pub fn on_consensus(&mut self) {
        self.admission.on_consensus();
    }

    /// This node adopts a ring of these `members`. From now on, it makes no promise that the ring would break.
    pub fn adopt(&mut self, members: &[NodeId], permit: Permit) {
        assert_eq!(members, permit.members(), "the permit must be for this ring");
        self.leases.adopt(permit);
    }

    /// This node commits to the adopted ring of these `members`. Returns for how long it needs that ring to withhold
    /// quorum, or `None` if the ring includes its quorate one.
    pub fn on_commit(&mut self, members: &[NodeId], totem: &Totem, now: Instant) -> Option<Span> {
        let for_promises = self.leases.owed();
        let for_reunion = self.admission.reunion_wait(members, &self.rule, &self.peers, now);
        let extends_quorum = self.situation(totem).extends_quorum(members);
        if !totem.is_closed() {
            self.leases.reinstate(members, now);
        }
        if extends_quorum {
            return None;
        }
        Some(for_promises.max(for_reunion))
    }

    /// Totem has entered recovery, with the commit `token` of the second rotation.
    pub fn on_recovery(&mut self, token: &CommitToken, totem: &Totem, env: &Env, outputs: &mut Outputs) {
        self.leases.agree(token.lease.as_ref());
        // The other members make promises to this node before it gets the first regular token. So from now on, its
        // sentinel must be able to report an exit of the daemon to them.
        if let Some(agreement) = totem.negotiation().agreement() {
            let orders = agreement.sentinel_orders(env.me, self.peers.own_incarnation());
            outputs.push_back(Output::Sentinel(Box::new(orders)));
        }
        self.update_protection(totem);
    }

    /// Starts the leases of a new ring, when its first regular token arrives.
    #[cold]
    pub fn watch(&mut self, agreement: Agreement, env: &Env) {
        self.admission.on_watch();
        for &(node, run) in &agreement.members {
            self.peers.meet(node, run);
        }
        self.monitor.on_watch(self.leases.watched(), env.now);
        self.leases.watch(agreement, env.me, env.now);
    }

    /// Totem has installed the adopted ring.
    pub fn on_install(&mut self, totem: &Totem, env: &Env, outputs: &mut Outputs) {
        self.withhold_quorum(totem.members(), env, outputs);
        self.update_protection(totem);
        // Neither a classic ring nor a ring of one has leases.
        if totem.terms().is_none() {
            self.end_leases(env, outputs);
        }
        self.admission.on_install(totem.members());
        self.peers.on_install(totem.members());
    }

    /// Suspends quorum for the time that the installed ring of these `members` owes, if it owes any.
    fn withhold_quorum(&mut self, members: &[NodeId], env: &Env, outputs: &mut Outputs) {
        let owed = self.leases.owed();
        let is_alone = members.len() == 1;
        self.leases.on_install(is_alone, env.now);
        self.admission.reunion_mut().on_install(owed);
        self.peers.waive_probation(env.now + owed.min(REUNION));
        self.leases.record(env.now, outputs);

        let has_quorum_provider = self.rule.quorate_members.is_some();
        if owed > Span::ZERO && has_quorum_provider && self.rule.could_be_quorate(members) {
            log(outputs, LogLevel::Notice, notices::owed(owed));
        }
    }

    /// Stops watching the last leased ring, if there is one.
    fn end_leases(&mut self, env: &Env, outputs: &mut Outputs) {
        let Some(terms) = self.leases.watched().terms() else { return };
        let former = self.leases.clear();
        self.dismiss(former, terms, env);
        outputs.push_back(Output::Sentinel(Box::default()));
    }

    /// The quorum provider is about to count the votes of the installed ring.
    pub fn on_vote_count(&mut self) {
        self.monitor.on_vote_count(self.leases.watched());
        self.leases.on_vote_count();
    }

    /// Service synchronization is complete, so the quorum state no longer depends on former members.
    pub fn on_synchronized(&mut self, env: &Env) {
        self.monitor.on_synchronized(env.now);
        let former = self.leases.on_synchronized(self.peers.last_stamp());
        if let Some(terms) = self.leases.watched().terms() {
            self.dismiss(former, terms, env);
        }
        // Former members may be waiting for a status that confirms the new ring, so poll them at once.
        self.admission.hasten_check(env.now);
    }

    /// Turns former members into foreign nodes, which are polled and put on probation. A member whose daemon has exited
    /// or left is simply forgotten.
    fn dismiss(&mut self, former: BTreeMap<NodeId, Member>, terms: Terms, env: &Env) {
        // Polling continues while merge-detects of the node arrive, but none do if IP multicast has stopped working. In
        // that case, `reception` continues the polling for each status that fails to prove two-way contact
        // (`Receipt::Unproven`). The first such status can take a failure timeout to come, because the stamp that it
        // echoes must first become too old. So this polling must last longer than that.
        let extra = if env.data_path == DataPath::Multicast { INTEREST } else { Span::ZERO };

        for (node, member) in former {
            if member.has_exited() {
                self.admission.reunion_mut().forget(node);
            } else {
                self.admission.poll(node, terms.timeout + extra, &mut self.peers, env.now);
                self.begin_probation(node, &member, env);
            }
        }
    }

    /// Puts a former `member` on probation, and may charge the stall that has ended in its removal to it.
    fn begin_probation(&mut self, node: NodeId, member: &Member, env: &Env) {
        let peer = self.peers.meet(node, member.incarnation());
        peer.owe_news();
        peer.candidacy.on_removal(env.now);

        // A ring without a majority charges nothing, because it cannot tell which side caused the stall. A member that
        // was merely omitted from the ring is not charged either.
        if self.admission.is_protected() && member.cause() != Some(Cause::Omitted) {
            let progress = self.monitor.stalls().progress();
            peer.budget.charge(env.now.since(progress) - UNCHARGED, env.stall_budget(), env.now);
            peer.budget.on_loss(progress.since(member.since()), env.link_up_time(), env.now);
        }
        let probation =
            if env.rules.on(Mutation::ShortProbation) { Probation::ByBudget } else { Probation::AlwaysLong };
        peer.budget.on_removal(probation);
    }
}

/// The running ring.
impl FastMembership {
    /// Renews the promises among all members by a `visit` of the token, if the ring is leased.
    #[inline]
    pub fn on_visit(&mut self, token: &mut Token, visit: VisitResult, totem: &Totem, env: &Env, outputs: &mut Outputs) {
        let Some(terms) = totem.terms() else { return };
        // Both values describe the previous visit, so they are read before this one is recorded.
        let previous_visit = self.leases.watched().visit();
        let is_quiet = self.leases.watched().seq() == Some(token.seq);

        // A visit is productive in two cases. Either this node has all frames and no safe message is stuck, or it can
        // deliver more frames than at the previous visit, including those that have waited during a stall.
        let is_productive = self.leases.on_visit(token, visit.reach, env);
        if is_productive && !visit.has_progressed {
            self.monitor.on_local_progress(env.now.since(previous_visit));
        }
        self.leases.record(env.now, outputs);

        let is_delivering = visit.has_progressed && is_productive && totem.is_settled();
        let visit = TokenVisit { is_delivering, is_quiet, sent: visit.sent };
        self.monitor.on_visit(visit, terms, self.leases.watched(), env.now);
    }

    /// The ring's path limits its packet rate, so status requests must leave room for the token and the data.
    #[cold]
    pub fn slow_down(&mut self, now: Instant) {
        let Some(terms) = self.leases.watched().terms() else { return };
        for (node, _) in self.leases.watched().active() {
            self.peers.entry(node).contact.slow_down(terms, now);
        }
    }

    /// The operator has chosen these timeouts for this node.
    pub fn reconfigure(&mut self, own: Option<Terms>) {
        self.leases.watched_mut().reconfigure(own);
    }

    pub fn set_sync_wait(&mut self, wait: SyncWait) {
        self.monitor.set_sync_wait(wait);
    }

    pub fn request_check(&mut self, now: Instant) {
        self.monitor.request_check(now);
    }

    /// Excuses the silence of the other nodes if an overdue timer shows that this node has not run for a while. This
    /// must precede every decision that a timer or a status leads to.
    pub fn notice_pause(&mut self, env: &Env) {
        self.monitor.notice_pause(&mut self.leases, &self.peers, &self.rule, env);
        self.admission.notice_pause(&mut self.peers, env.now);
    }

    #[inline]
    pub fn next_timer(&self) -> Timer {
        self.monitor.next_timer().min(self.leases.next_timer()).min(self.admission.next_timer())
    }

    /// Stops and returns the first timer that expires at `due`. Any others stay due for the next call.
    pub fn expire(&mut self, due: Instant, totem: &mut Totem) -> Option<Expired> {
        if self.monitor.expire(due) {
            Some(Expired::Members)
        } else if totem.expire_permit(due) {
            Some(Expired::Permit)
        } else if self.admission.expire(due) {
            Some(Expired::ForeignNodes)
        } else if self.leases.expire(due) {
            Some(Expired::Withholding)
        } else {
            None
        }
    }
}

/// Quorum.
impl FastMembership {
    /// Stores the quorum rule of the last synchronized ring. If the installed ring has just reported quorum, this
    /// asserts the safety rule.
    pub fn set_rule(&mut self, rule: QuorumRule, totem: &Totem, env: &Env) {
        let has_quorum = |rule: &QuorumRule| rule.quorate_members.as_deref() == Some(totem.members());
        let is_reported = totem.is_settled() && has_quorum(&rule) && !has_quorum(&self.rule);
        if is_reported && env.rules.on(Mutation::PromiseWait) {
            self.leases.assert_may_be_quorate(env.now);
        }

        self.rule = rule;
        self.admission.on_rule(&self.rule, env);
        if totem.is_settled() {
            self.follow_device_vote(totem, env.now);
        }
        self.update_protection(totem);
    }

    /// The vote of a quorum device can make a ring quorate without any merge. So a ring that lacks only that vote, and
    /// must wait for former members (see `reunion`), suspends quorum in advance. Its wait begins when the vote arrives.
    fn follow_device_vote(&mut self, totem: &Totem, now: Instant) {
        let rule = &self.rule;
        let may_wait = totem.is_leased() && rule.depends_on_device(totem.members());
        let must_wait = may_wait && rule.lacks_quorum() && self.admission.reunion().lacks_former(totem.members());
        let has_vote_arrived = self.leases.awaits_vote() && rule.has_votes;

        self.leases.set_awaits_vote(must_wait && !rule.has_votes);
        if must_wait && has_vote_arrived {
            self.leases.withhold_until(now + REUNION);
            self.peers.waive_probation(now + REUNION);
        }
    }

    /// Recomputes whether this ring is leased and holds a majority of the votes. That affects its rank in merges, and
    /// how long a removed node must wait to be readmitted (its probation, see `budget`).
    fn update_protection(&mut self, totem: &Totem) {
        let members = totem.members();
        let is_majority = members.len() > 1 && self.rule.is_majority(members.iter().copied());
        self.admission.set_protected(totem.is_leased() && is_majority);
        self.peers.set_strict(self.admission.is_protected() && !self.rule.lacks_quorum());
    }

    #[inline]
    pub fn take_withholding_due(&mut self) -> bool {
        self.leases.take_withholding_due()
    }

    /// A member has announced that the installed ring has withheld quorum for long enough.
    pub fn end_withholding(&mut self, totem: &Totem) {
        let members = if totem.is_operational() { Some(totem.members()) } else { None };
        self.leases.end_withholding(members);
    }
}

/// The invariants.
impl FastMembership {
    /// Asserts the invariants of each part, and that Totem follows their decisions.
    pub fn check(&self, totem: &Totem, me: NodeId) {
        self.admission.check(totem.state(), totem.members(), me);
        self.leases.check();
        self.monitor.assert_invariants(self.leases.watched());
        self.assert_members(totem, me);
        if totem.is_gathering() {
            self.assert_proposal(totem, me);
        }
    }

    fn assert_members(&self, totem: &Totem, me: NodeId) {
        let watched = self.leases.watched();
        assert!(watched.get(me).is_none(), "a node does not watch itself");
        if watched.terms().is_none() {
            return;
        }
        if totem.is_operational() {
            let others = totem.members().iter().copied().filter(|node| *node != me);
            let active = watched.active().map(|(node, _)| node);
            assert!(active.eq(others), "an operational ring has exactly the members that are not rejected");
        }
        if totem.is_settled() {
            assert!(!watched.has_rejected(), "a ring that has synchronized has dismissed its former members");
        }
    }

    fn assert_proposal(&self, totem: &Totem, me: NodeId) {
        if totem.round().is_closed() {
            let decided = self.situation(totem).proposal(me);
            assert_eq!(totem.round().proposed(), decided, "a closed gather proposes the remaining members, or a merge");
        } else {
            assert!(self.admission.merge().is_none(), "a classic gather chooses its members itself");
        }
    }
}
