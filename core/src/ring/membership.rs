//! The membership protocol: Totem's gather, commit and recovery states, and evensong's "fast membership".
//!
//! Plain Totem needs one timeout to notice a lost token and a second one to find the failed node. With fast membership,
//! the members poll each other directly while the token is late. They also exchange timed promises, which ensure that a
//! cut-off node loses quorum before the others remove it. `docs/internals/PROTOCOL.md` has the full design.
//!
//! # Terms
//!
//! - A *promise* to node X says: "until time T, I will not be quorate in a ring without you". The promises that a node
//!   holds are its *lease*. When the lease expires, the node *steps down*: it gives up quorum. It does so by
//!   forming a ring without the members whose promises have lapsed, or by suspending quorum if that ring is late.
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
//! [`Membership`] mainly routes inputs. Fast membership decides *who* the members are, and returns a [`Demand`].
//! Formation then moves Totem through its states, and returns a [`Transition`] for the rest of the ring. Each module
//! imports nothing from the rows above its own:
//!
//! | modules | job |
//! |---|---|
//! | `formation` | The steps that gather, commit to and install a ring. |
//! | `fast` | The steps that exchange statuses, remove members and merge rings. |
//! | `journal`, `report`, `explain` | Tell the operator and the rest of the node what happens. |
//! | `decisions` | Functions that read a `Situation`, and change nothing. |
//! | `situation` | A read-only view of the parts below. |
//! | `monitor`, `admission` | When a member is rejected, and how far a merge has come. |
//! | `lease` | The promises made and held. It permits each ring, and says when quorum may be reported. |
//! | `totem`, `contact` | Totem's state machine, and the evidence about other nodes. |
//!
//! # One membership change
//!
//! Node 3 of three falls silent, is removed, and later returns. This is what node 1 does:
//!
//! 1. The token is late, so the monitor's timer expires. `Removal::check_members` polls both members in every tick.
//! 2. `Reception::run` renews the promise to node 2 for each of its answers. The promise to node 3 runs out.
//! 3. When it has expired, `Monitor::check` rejects node 3, and `Removal::act_on_rejections` demands a gather. Node 3's
//!    own lease has expired a little earlier, so it has already stepped down.
//! 4. `Gather::enter` proposes nodes 1 and 2. That ring breaks no promise, so it gets its permit, and the join leaves.
//! 5. Node 2 sends the same join. `Commit` takes the ring through commit and recovery, and installs it.
//! 6. Once the services have synchronized, `FastMembership::on_synchronized` makes node 3 a foreign node on probation.
//! 7. Node 3 answers again. `Merging` admits it after its probation and demands a gather, and steps 4 and 5 repeat.

mod admission;
mod cause;
mod contact;
mod decisions;
mod explain;
mod fast;
mod formation;
mod journal;
mod lease;
mod monitor;
mod nodes;
mod report;
mod situation;
mod totem;

use evensong_proto::cursor::Order;
use evensong_proto::ids::{NodeId, RingId};
use evensong_proto::TotemConfchg;

use self::contact::candidacy::PERIOD;
use self::decisions::rescue::Occasion;
pub use self::fast::VisitResult;
use self::fast::{Context, Expired, FastMembership, Merging, Reception, Removal};
use self::formation::{Commit, Gather, Routing};
use self::journal::Journal;
pub use self::monitor::SyncWait;
use self::situation::Situation;
use self::totem::round::ConsensusTimeout;
pub use self::totem::state::Transition;
use self::totem::state::{Demand, State};
use self::totem::Totem;
use super::detector::Suspicion;
use super::env::{log, Call, Env, Outputs, View};
use super::notices;
use super::terms::Terms;
use super::timer::Timer;
use super::token_sender::Pace;
use crate::config::NodeConfig;
use crate::debug::{GatherReason, Suspension};
use crate::health::{Disruptions, Fault, Standing};
use crate::marks::{HardState, Marks};
use crate::output::LogLevel;
use crate::stats::RingCounters;
use crate::time::Instant;
use crate::votes::QuorumRule;
use crate::wire::commit::CommitToken;
use crate::wire::frame;
use crate::wire::join::Join;
use crate::wire::status::{Mark, StatusFrame};
use crate::wire::token::Token;

/// Decides which ring to form.
#[derive(Debug)]
pub struct Membership {
    totem: Totem,
    fast: FastMembership,
    journal: Journal,
    /// The hard states that this node has entered, for the simulator.
    pub(crate) marks: Marks,
}

/// Timers.
impl Membership {
    #[inline]
    pub fn next_timer(&self) -> Timer {
        if !self.is_started() {
            return Timer::default();
        }
        self.totem.next_timer().min(self.fast.next_timer())
    }

    /// Handles one timer that expires at `due`.
    pub fn on_timer(&mut self, due: Instant, call: &mut Call<'_>) -> Option<Transition> {
        let env = call.env;
        let is_merge_detect_due = self.totem.expire_merge_detect(due);
        if is_merge_detect_due && env.has_peers {
            self.on_merge_detect_timer(env, call.outputs);
            return None;
        }

        let is_join_due = self.totem.round_mut().expire_join(due);
        if is_join_due {
            return self.gather(call).repeat_join();
        }

        if let Some(timeout) = self.totem.round_mut().expire_consensus(due, env) {
            self.journal.on_consensus_timeout();
            return match timeout {
                ConsensusTimeout::Restart => Some(self.gather(call).enter(GatherReason::ConsensusTimeout)),
                ConsensusTimeout::AwaitCommit => None,
            };
        }

        let demand = self.on_fast_timer(due, call)?;
        self.gather(call).on_demand(demand)
    }

    fn on_merge_detect_timer(&mut self, env: &Env, outputs: &mut Outputs) {
        if !self.totem.merge_detector().is_backing_off(env.now) {
            formation::send_merge_detect(self.situation(), env, outputs);
        }
        self.totem.look_for_peers(env);
    }

    /// Handles the first of fast membership's timers that expires at `due`.
    fn on_fast_timer(&mut self, due: Instant, call: &mut Call<'_>) -> Option<Demand> {
        self.fast.notice_pause(call.env);
        match self.fast.expire(due, &mut self.totem) {
            Some(Expired::Members) => self.removal(call).check_members(),
            Some(Expired::Permit) => {
                let rescue = self.merging(call).rescue(Occasion::WaitEnded);
                Some(rescue.unwrap_or(Demand::Review))
            }
            Some(Expired::ForeignNodes) => self.merging(call).check_foreign_nodes(),
            // The caller learns of this expiry from `take_withholding_due`.
            Some(Expired::Withholding) => None,
            None => self.renew_terms(due, call.env.now),
        }
    }

    /// Demands a new ring if changed settings are due to be applied. During a membership change, they wait.
    fn renew_terms(&mut self, due: Instant, now: Instant) -> Option<Demand> {
        let is_due = self.totem.negotiation_mut().expire(due);
        if !is_due {
            return None;
        }
        if !self.is_operational() {
            self.totem.negotiation_mut().postpone_renewal(now.after(PERIOD));
            return None;
        }
        self.journal.disruptions_mut().plan();
        Some(Demand::Gather(GatherReason::NewTimeouts))
    }
}

/// Frames.
impl Membership {
    /// Handles a status or sentinel frame.
    pub fn on_status(&mut self, frame: &[u8], call: &mut Call<'_>) -> Option<Transition> {
        let Ok(frame) = StatusFrame::decode(frame) else {
            self.journal.on_bad_frame();
            return None;
        };
        let uses_fast_membership = self.situation().exchange_terms(call.env).is_some();
        if frame.from == call.env.me || frame.from == NodeId(0) || !uses_fast_membership {
            return None;
        }

        self.fast.notice_pause(call.env);
        let demand = self.reception(call).run(frame)?;
        self.gather(call).on_demand(demand)
    }

    /// Handles a join or leave message.
    pub fn on_join(&mut self, frame: &[u8], order: Order, call: &mut Call<'_>) -> Option<Transition> {
        let Ok(join) = Join::decode(frame, order) else {
            self.journal.on_bad_frame();
            return None;
        };
        let mark = frame.get(join.size()..).and_then(Mark::decode);
        self.routing(call).on_join(&join, mark)
    }

    pub fn on_commit_token(&mut self, token: CommitToken, call: &mut Call<'_>) -> Option<Transition> {
        self.routing(call).on_commit_token(token)
    }

    pub fn on_merge_detect(&mut self, frame: &[u8], order: Order, call: &mut Call<'_>) -> Option<Transition> {
        let Ok((from, ring)) = frame::decode_merge_detect(frame, order) else {
            self.journal.on_bad_frame();
            return None;
        };
        let mark = frame.get(frame::MERGE_DETECT..).and_then(Mark::decode);
        self.routing(call).on_merge_detect(from, ring, mark)
    }

    /// Handles a multicast of a ring for which [`Membership::accepts_frames`] is false.
    pub fn on_foreign_frame(&mut self, from: NodeId, ring: RingId, call: &mut Call<'_>) -> Option<Transition> {
        self.routing(call).on_foreign_frame(from, ring)
    }
}

/// The regular token.
impl Membership {
    /// Handles a `visit` of the token. On a leased ring, the first visit starts the leases, and each renews them.
    #[inline]
    pub fn on_visit(&mut self, token: &mut Token, visit: VisitResult, env: &Env, outputs: &mut Outputs) {
        if let Some(agreement) = self.totem.take_agreement() {
            self.journal.explained().on_watch(&agreement);
            self.fast.watch(agreement, env);
        }
        self.fast.on_visit(token, visit, &self.totem, env, outputs);
    }

    /// Installs the ring whose recovery is complete. Returns the transitional and the regular configuration.
    pub fn finish_recovery(&mut self, env: &Env, outputs: &mut Outputs) -> [TotemConfchg; 2] {
        let Membership { totem, fast, journal, marks } = self;
        let mut commit = Commit { env, outputs, totem, fast, journal, marks };
        commit.finish_recovery()
    }

    /// Starts or stops merge-detects, which the representative sends while the ring multicasts nothing else.
    #[inline]
    pub fn set_idle(&mut self, idle: bool, env: &Env) {
        self.totem.set_idle(idle, env);
    }

    /// The ring's path limits its packet rate, so status requests must leave room for the token and the data.
    pub fn slow_down(&mut self, now: Instant) {
        self.fast.slow_down(now);
    }

    /// Handles a failure that Totem's own detector has found.
    pub fn on_suspicion(&mut self, suspicion: Suspicion, call: &mut Call<'_>) -> Option<Transition> {
        let is_watched = self.totem.is_closed() && self.situation().watched().ring() == self.totem.ring();
        match suspicion {
            // A leased ring detects failures by its leases, so a token timeout does not end it.
            Suspicion::TokenTimeout if is_watched => Some(Transition::AwaitToken),
            Suspicion::TokenTimeout => self.on_token_lost(GatherReason::TokenTimeout, "token timeout", call),
            Suspicion::HeartbeatTimeout => {
                self.on_token_lost(GatherReason::HeartbeatTimeout, "heartbeat timeout", call)
            }
            Suspicion::StuckRecovery => self.on_token_lost(GatherReason::StuckRecovery, "stuck recovery", call),
            Suspicion::FailedToReceive { rotations } => {
                let text = notices::failed_to_receive(self.totem.ring(), call.entry.aru.next(), rotations);
                log(call.outputs, LogLevel::Error, text);
                Some(self.gather(call).resign())
            }
            Suspicion::FailedToSend => {
                log(call.outputs, LogLevel::Error, notices::FAILED_TO_SEND.to_owned());
                Some(self.gather(call).resign())
            }
            // This node need not act, because the member that fails to receive will leave the ring by itself.
            Suspicion::Stalled(_) => None,
        }
    }

    /// Enters gather, if this node has been waiting for a token. The log names the `timeout` that has expired.
    fn on_token_lost(&mut self, reason: GatherReason, timeout: &str, call: &mut Call<'_>) -> Option<Transition> {
        match self.totem.state() {
            State::Synchronizing | State::Settled if self.members().len() > 1 => {
                let text = format!("A processor failed, forming new configuration ({timeout})");
                log(call.outputs, LogLevel::Warning, text);
            }
            State::Commit(_) | State::Recovery { .. } => {}
            _ => return None,
        }
        self.journal.on_token_lost(self.totem.state());
        Some(self.gather(call).enter(reason))
    }
}

/// Service synchronization and quorum.
impl Membership {
    /// Records what the service synchronization is waiting for.
    pub fn set_sync_wait(&mut self, wait: SyncWait) {
        self.fast.set_sync_wait(wait);
    }

    /// The quorum provider is about to count the votes of the installed ring.
    pub fn on_vote_count(&mut self) {
        if *self.totem.state() == State::Synchronizing {
            self.fast.on_vote_count();
        }
    }

    /// Service synchronization is complete, which ends the membership change.
    pub fn on_synchronized(&mut self, env: &Env) {
        if *self.totem.state() != State::Synchronizing {
            return;
        }
        self.totem.settle();
        self.fast.on_synchronized(env);
        self.journal.on_synchronized(env);
    }

    /// Stores the quorum rule of the last synchronized ring.
    pub fn set_rule(&mut self, rule: QuorumRule, env: &Env) {
        self.fast.set_rule(rule, &self.totem, env);
    }

    /// Makes the next check of the members due at once. A new rule can have ended this node's lease.
    pub fn request_check(&mut self, now: Instant) {
        self.fast.request_check(now);
    }

    /// Returns true once when this node must announce that the ring has withheld quorum for long enough. The first
    /// announcement counts for all members: their timers differ, and a client must not get a message that another has
    /// sent with quorum before it has quorum itself.
    #[inline]
    pub fn take_withholding_due(&mut self) -> bool {
        self.fast.take_withholding_due()
    }

    /// Handles the delivery of the announcement that `take_withholding_due` has asked a member for. `ring` has the low
    /// bits of the sequence number of the ring for which it was sent.
    pub fn end_withholding(&mut self, ring: u32) {
        if self.totem.installed().seq as u32 == ring {
            self.fast.end_withholding(&self.totem);
        }
    }
}

/// Life cycle and configuration.
impl Membership {
    pub fn new(config: &NodeConfig) -> Membership {
        let jitter = config.seed ^ u64::from(config.node.0);
        Membership {
            totem: Totem::new(config, jitter),
            fast: FastMembership::new(config, jitter),
            journal: Journal::default(),
            marks: Marks::default(),
        }
    }

    pub fn start(&mut self, call: &mut Call<'_>) -> Option<Transition> {
        if *self.totem.state() != State::Idle {
            return None;
        }
        let has_inherited = self.fast.start(call.env.now);
        self.marks.enter_if(HardState::RestartWithPromises, has_inherited);
        Some(self.gather(call).enter(GatherReason::Start))
    }

    /// Ends an operational ring and starts to form a new one.
    pub fn re_form(&mut self, reason: GatherReason, call: &mut Call<'_>) -> Option<Transition> {
        if !self.is_operational() {
            return None;
        }
        Some(self.gather(call).enter(reason))
    }

    /// Sends the leave message, and stops permanently.
    pub fn leave(&mut self, env: &Env, outputs: &mut Outputs) {
        if env.has_peers && self.is_started() {
            formation::send_leave(&self.totem, env.me, outputs);
        }
        self.totem.leave();
    }

    /// Plans a new ring if a reload has changed the lease timeouts. Unless the operator has `chosen` that change, it
    /// follows only from the size of the nodelist, and waits until a ring forms for another reason.
    pub fn reconfigure(&mut self, chosen: bool, env: &Env) {
        if self.members().len() == 1 && self.totem.is_settled() {
            self.totem.negotiation_mut().reset(env.own_terms());
        } else if chosen {
            self.totem.negotiation_mut().reconfigure(env.own_terms(), env.now);
            self.fast.reconfigure(env.own_terms());
        }
        // The new nodelist may have given a ring of one its first peers.
        self.totem.look_for_peers(env);
    }

    /// Forgets what the debug log has reported, because it is switched on or off.
    pub fn reset_explained(&mut self) {
        self.journal.explained().reset();
    }

    /// Asserts the invariants. The simulator, the tests and the fuzzers call this, but the daemon does not.
    pub fn check(&self, env: &Env) {
        self.totem.check(env.me);
        if self.is_started() {
            self.fast.check(&self.totem, env.me);
        }
    }
}

/// Lending the parts to a step.
impl Membership {
    #[inline]
    fn situation(&self) -> Situation<'_> {
        self.fast.situation(&self.totem)
    }

    fn reception<'a>(&'a mut self, call: &'a mut Call<'_>) -> Reception<'a> {
        self.fast.reception(Context::new(&mut self.totem, self.journal.explained(), &mut self.marks, call))
    }

    fn removal<'a>(&'a mut self, call: &'a mut Call<'_>) -> Removal<'a> {
        self.fast.removal(Context::new(&mut self.totem, self.journal.explained(), &mut self.marks, call))
    }

    fn merging<'a>(&'a mut self, call: &'a mut Call<'_>) -> Merging<'a> {
        self.fast.merging(Context::new(&mut self.totem, self.journal.explained(), &mut self.marks, call))
    }

    fn routing<'a>(&'a mut self, call: &'a mut Call<'_>) -> Routing<'a> {
        let Membership { totem, fast, journal, marks } = self;
        Routing { call: call.reborrow(), totem, fast, journal, marks }
    }

    fn gather<'a>(&'a mut self, call: &'a mut Call<'_>) -> Gather<'a> {
        let Membership { totem, fast, journal, marks } = self;
        Gather { call: call.reborrow(), totem, fast, journal, marks }
    }
}

/// Queries. Those without a comment are described in `Totem` or `report`.
impl Membership {
    #[inline]
    pub fn is_started(&self) -> bool {
        self.totem.is_started()
    }

    #[inline]
    pub fn is_operational(&self) -> bool {
        self.totem.is_operational()
    }

    pub fn is_committing(&self) -> bool {
        self.totem.is_committing()
    }

    #[inline]
    pub fn is_singleton(&self) -> bool {
        self.totem.is_singleton()
    }

    #[inline]
    pub fn members(&self) -> &[NodeId] {
        self.totem.members()
    }

    #[inline]
    pub fn view(&self) -> View<'_> {
        self.totem.view()
    }

    pub fn expects_token(&self, ring: RingId) -> bool {
        self.totem.expects_token(ring)
    }

    #[inline]
    pub fn accepts_frames(&self, ring: RingId, env: &Env) -> bool {
        self.totem.accepts_frames(ring, env)
    }

    /// The timeouts that the members of the last ring to reach recovery have agreed on, if that ring is leased.
    pub fn terms(&self) -> Option<Terms> {
        self.totem.terms()
    }

    /// Whether this node must tell its clients that it is not quorate.
    #[inline]
    pub fn suspends_quorum(&self) -> bool {
        self.situation().leases.suspends_quorum()
    }

    /// The `config_version` that a foreign ring with a majority has reported, if it is higher than this node's. Only
    /// reports from before this daemon's first ring with other nodes count.
    #[inline]
    pub fn newer_config(&self) -> Option<u64> {
        self.situation().admission.newer_config()
    }

    pub fn suspension(&self, now: Instant) -> Option<Suspension> {
        report::suspension(self.situation(), now)
    }

    pub fn pace(&self, successor: NodeId, since: Instant, now: Instant) -> Pace {
        report::pace(self.situation(), successor, since, now)
    }

    pub fn is_spare(&self, me: NodeId) -> bool {
        report::is_spare(self.situation(), me)
    }

    pub fn awaits_member(&self, now: Instant) -> bool {
        report::awaits_member(self.situation(), now)
    }

    pub fn fault(&self, me: NodeId, now: Instant) -> Option<Fault> {
        report::fault(self.situation(), me, now)
    }

    pub fn withholding(&self, now: Instant) -> Option<Fault> {
        report::withholding(self.situation(), now)
    }

    pub fn exclusion(&self, now: Instant) -> Option<Fault> {
        report::exclusion(self.situation(), now)
    }

    pub fn standings(&self, now: Instant) -> Vec<Standing> {
        report::standings(self.situation(), now)
    }

    #[inline]
    pub fn disruptions(&self) -> &Disruptions {
        self.journal.disruptions()
    }

    pub fn disruptions_mut(&mut self) -> &mut Disruptions {
        self.journal.disruptions_mut()
    }

    pub fn counters(&self) -> RingCounters {
        self.journal.counters()
    }
}
