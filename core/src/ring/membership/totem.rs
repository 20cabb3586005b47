//! The state machine of Totem's membership protocol, as corosync has it.
//!
//! ```text
//! Idle --> Gather --> Commit --> Recovery --> Synchronizing --> Settled
//!           |  ^________|___________|______________|_______________|
//!           |______________________________________^
//!                        a ring of one
//! ```
//!
//! In gather, nodes exchange join messages until they agree on a ring. The representative (the member with the lowest
//! id) then sends the commit token. Its first rotation collects each member's state on its old ring, and its second
//! rotation distributes the result. After recovery the ring is installed, and its services synchronize.
//!
//! Each arrow is one method of [`Totem`], and a debug build asserts the state that it starts from. `formation` decides
//! when to call them. Nothing here makes or checks a promise, and only a classic gather chooses members itself.

pub mod lists;
mod merge_detector;
pub mod negotiation;
pub mod origin;
pub mod round;
pub mod state;

use evensong_proto::ids::{NodeId, RingId};
use evensong_proto::TotemConfchg;

use self::lists::{Lists, News};
use self::merge_detector::MergeDetector;
use self::negotiation::{Agreement, Negotiation};
use self::origin::Origin;
use self::round::Round;
use self::state::State;
use super::nodes::without;
use crate::config::NodeConfig;
use crate::output::Output;
use crate::ring::env::{Env, Outputs, View};
use crate::ring::mutation::Mutation;
use crate::ring::number;
use crate::ring::terms::Terms;
use crate::ring::timer::Timer;
use crate::time::{Instant, Span};
use crate::wire::commit::{CommitEntry, CommitToken};
use crate::wire::status::Incarnation;

/// What a classic join does to this node's gather.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinEffect {
    /// The join only counts towards consensus.
    Counts,
    /// The gather starts, or starts again, with a new join of this node.
    Restarts,
    /// The gather starts again although this node's join is unchanged. Only the simulator's model of corosync does so.
    RestartsSilently,
}

/// The ring that this node is on, and the one that it is forming.
#[derive(Debug, Default)]
pub struct Totem {
    state: State,
    /// The ring that this node is on or has committed to.
    ring: RingId,
    /// The highest ring sequence number known.
    ring_seq_max: u64,
    /// The id of the last regular configuration.
    installed: RingId,
    /// The members of `installed`, sorted.
    members: Vec<NodeId>,
    /// When the last operational ring ended.
    ended: Instant,
    round: Round,
    /// Expires when the proposed ring, which has not got its permit, may get it.
    permit: Timer,
    negotiation: Negotiation,
    merge_detector: MergeDetector,
}

/// The changes of state, in the order of a membership change.
impl Totem {
    pub fn new(config: &NodeConfig, seed: u64) -> Totem {
        let last_seq = if number::may_be_stored(config.last_ring_seq) { config.last_ring_seq } else { 0 };
        // As in corosync, a start consumes one ring sequence number.
        let seq = last_seq + 1;
        Totem {
            ring: RingId { rep: config.node, seq },
            ring_seq_max: seq,
            round: Round::new(seed),
            negotiation: Negotiation::alone(config.ring_timers().failure.map(Into::into)),
            ..Totem::default()
        }
    }

    /// Ends the ring, or the attempt to form one, and begins a gather. Returns the state before.
    pub fn enter_gather(&mut self, env: &Env) -> State {
        debug_assert!(self.state != State::Left, "a node that has left forms no ring");
        let before = std::mem::replace(&mut self.state, State::Gather);
        if before.is_operational() {
            self.ended = env.now;
        }
        if !self.is_leased() {
            self.round.open(&self.members, env.me);
        }
        self.round.begin(env);
        self.negotiation.abandon();
        self.merge_detector.stop();
        before
    }

    /// Commits to the ring of the `token`, and signs the token. `entry` is this node's state on its old ring, and
    /// [`Negotiation::sign`] explains `run` and `owed`.
    pub fn enter_commit(
        &mut self,
        token: &mut CommitToken,
        entry: CommitEntry,
        run: Incarnation,
        owed: Option<Span>,
        env: &Env,
        outputs: &mut Outputs,
    ) {
        self.adopt(token.ring, env, outputs);
        self.negotiation.sign(token, env.own_terms(), run, owed);
        self.origin(entry, env.me).sign(token);
        self.state = State::Commit(token.addrs.clone());
    }

    /// Adopts a ring id. Its sequence number is stored before it is sent, so that no two rings share an id.
    fn adopt(&mut self, ring: RingId, env: &Env, outputs: &mut Outputs) {
        debug_assert!(self.is_gathering(), "only a gather ends in a new ring");
        debug_assert!(ring.seq > self.ring.seq, "ring sequence numbers only grow");
        self.ring = ring;
        self.ring_seq_max = self.ring_seq_max.max(ring.seq);
        self.round.stop();
        if env.rules.on(Mutation::RingSeqStore) {
            outputs.push_back(Output::StoreRingSeq { seq: ring.seq });
        }
    }

    /// Begins recovery with the commit `token` of the second rotation. Returns the entries of the members that come
    /// from this node's old ring.
    pub fn enter_recovery(&mut self, token: &CommitToken, entry: CommitEntry, me: NodeId) -> Vec<CommitEntry> {
        debug_assert!(self.is_committing() && token.ring == self.ring, "recovery follows the commit to its ring");
        let (transitional, entries) = self.origin(entry, me).transitional(token);
        self.negotiation.conclude(token);
        self.state = State::Recovery { members: token.addrs.clone(), transitional, started: false };
        entries
    }

    /// This node, as the representative, creates the regular token of the ring in recovery.
    pub fn on_token_created(&mut self) {
        if let State::Recovery { started, .. } = &mut self.state {
            *started = true;
        }
    }

    /// Returns the agreement of a leased ring once, for the first visit of its regular token.
    #[inline]
    pub fn take_agreement(&mut self) -> Option<Agreement> {
        self.negotiation.take_agreement()
    }

    /// Installs the ring whose recovery is complete. Returns the transitional and the regular configuration.
    pub fn install_recovered(&mut self, env: &Env) -> [TotemConfchg; 2] {
        let before = std::mem::replace(&mut self.state, State::Synchronizing);
        let State::Recovery { members, transitional, .. } = before else {
            unreachable!("recovery ends only in the recovery state");
        };
        self.install(members, transitional, env)
    }

    /// Installs a ring of one, which needs neither a commit token nor recovery.
    pub fn install_singleton(&mut self, env: &Env, outputs: &mut Outputs) -> [TotemConfchg; 2] {
        self.adopt(self.next_ring(env.me), env, outputs);
        let stayed = if self.members.contains(&env.me) { vec![env.me] } else { Vec::new() };
        let changes = self.install(vec![env.me], stayed, env);
        self.look_for_peers(env);
        changes
    }

    /// `stayed` are the members that come from this node's old ring. A node that was away between the two rings is
    /// reported as having both left and joined.
    fn install(&mut self, members: Vec<NodeId>, stayed: Vec<NodeId>, env: &Env) -> [TotemConfchg; 2] {
        let ring = self.ring;
        let left = without(&self.members, &stayed);
        let joined = without(&members, &stayed);

        self.state = State::Synchronizing;
        self.installed = ring;
        self.members.clone_from(&members);
        self.round.finish();
        self.permit.stop();
        self.negotiation.on_install(members.len(), env.own_terms());
        self.merge_detector.on_install(members.len(), env);

        [
            TotemConfchg { transitional: true, ring, members: stayed, left, joined: Vec::new() },
            TotemConfchg { transitional: false, ring, members, left: Vec::new(), joined },
        ]
    }

    /// Service synchronization is complete.
    pub fn settle(&mut self) {
        debug_assert!(self.state == State::Synchronizing, "a ring settles once");
        self.state = State::Settled;
    }

    /// Stops permanently.
    pub fn leave(&mut self) {
        self.state = State::Left;
        self.merge_detector.stop();
        self.round.stop();
    }
}

/// The gather.
impl Totem {
    pub fn round(&self) -> &Round {
        &self.round
    }

    pub fn round_mut(&mut self) -> &mut Round {
        &mut self.round
    }

    /// Learns of the ring sequence number in a frame. One that is far ahead is only approached, because a forged frame
    /// must not exhaust the sequence numbers.
    pub fn follow_ring_seq(&mut self, seq: u64) {
        self.ring_seq_max = number::follow(self.ring_seq_max, seq);
    }

    /// Whether a frame's ring sequence number is near enough to the known ones to be followed in one step.
    pub fn is_plausible(&self, seq: u64) -> bool {
        number::follow(self.ring_seq_max, seq) >= seq
    }

    /// Switches to the classic gather, and merges the `lists` of a join of the node `from` into its own.
    pub fn merge_classic_join(&mut self, from: NodeId, lists: &Lists, env: &Env) -> JoinEffect {
        // This is false only in the simulator, whose model of corosync reacts to more joins.
        let limits_restarts = env.rules.on(Mutation::CalmGather);
        if let State::Recovery { members, .. } = &self.state {
            // The members install a ring one after another, and each then drops its lists. If this node kept its own,
            // it would hand their failed marks to the next gather, whose ring could be interrupted in the same way.
            if limits_restarts && self.round.has_ended_at(lists) {
                self.round.finish();
                self.round.open(members, env.me);
            }
        }

        let was_running = self.is_in_classic_gather();
        let own_lists = self.round.open(&self.members, env.me);
        let news = own_lists.merge(from, lists, env.me, &self.members);

        // Only a list that grows restarts the consensus timeout. Two nodes from different rings, with different failed
        // lists, would otherwise restart each other's timeout without end.
        if !was_running || news == News::Growth {
            JoinEffect::Restarts
        } else if news == News::Disagreement && !limits_restarts {
            JoinEffect::RestartsSilently
        } else {
            JoinEffect::Counts
        }
    }

    /// Switches to the classic gather, and adds a foreign `node` to it. Returns whether the gather must start again.
    pub fn add_to_classic_gather(&mut self, node: NodeId, me: NodeId) -> bool {
        let was_running = self.is_in_classic_gather();
        let is_new_node = self.round.open(&self.members, me).add(&[node]);
        !was_running || is_new_node
    }

    /// Switches to the classic gather, and marks all other nodes failed.
    pub fn fail_all_others(&mut self, me: NodeId) {
        let lists = self.round.open(&self.members, me);
        let others = Vec::from_iter(lists.proposed().filter(|node| *node != me));
        lists.fail(&others);
    }

    /// The proposed ring gets no permit before this time.
    pub fn await_permit(&mut self, until: Instant) {
        self.permit.set(until);
    }

    pub fn awaits_permit(&self) -> bool {
        self.permit.is_running()
    }

    /// Returns true if the wait for the permit ends at `due`.
    pub fn expire_permit(&mut self, due: Instant) -> bool {
        self.permit.expire(due)
    }

    pub fn next_ring(&self, me: NodeId) -> RingId {
        RingId { rep: me, seq: self.ring_seq_max + number::STEP }
    }

    /// The installed ring, on which this node has the state `entry`.
    pub fn origin(&self, entry: CommitEntry, me: NodeId) -> Origin<'_> {
        Origin { me, members: &self.members, entry: CommitEntry { ring: self.installed, ..entry } }
    }
}

/// The installed ring.
impl Totem {
    /// Starts or stops merge-detects. The representative sends them while the ring multicasts nothing else, unless
    /// every configured node is a member.
    pub fn set_idle(&mut self, idle: bool, env: &Env) {
        if !idle {
            self.merge_detector.stop();
        } else if self.ring.rep == env.me && self.is_operational() {
            self.merge_detector.start(&self.members, env);
        }
    }

    /// Starts merge-detects on a ring of one if other nodes are configured. On larger rings a visit of the token starts
    /// them, but a ring of one has no token.
    pub fn look_for_peers(&mut self, env: &Env) {
        if env.has_peers && self.is_singleton() {
            self.set_idle(true, env);
        }
    }

    pub fn merge_detector(&self) -> &MergeDetector {
        &self.merge_detector
    }

    /// Returns true if a merge-detect is due at this time.
    pub fn expire_merge_detect(&mut self, due: Instant) -> bool {
        self.merge_detector.expire(due)
    }

    /// The ring ends while a member receives the token but not the data.
    pub fn on_lagging_member(&mut self, env: &Env) {
        if !self.is_leased() && env.rules.on(Mutation::CalmGather) {
            self.merge_detector.back_off(env);
        }
    }

    pub fn negotiation(&self) -> &Negotiation {
        &self.negotiation
    }

    pub fn negotiation_mut(&mut self) -> &mut Negotiation {
        &mut self.negotiation
    }
}

/// Queries.
impl Totem {
    #[inline]
    pub fn state(&self) -> &State {
        &self.state
    }

    /// The ring that this node is on or has committed to.
    pub fn ring(&self) -> RingId {
        self.ring
    }

    /// The id of the last regular configuration.
    pub fn installed(&self) -> RingId {
        self.installed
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

    #[inline]
    pub fn is_started(&self) -> bool {
        !matches!(self.state, State::Idle | State::Left)
    }

    #[inline]
    pub fn is_operational(&self) -> bool {
        self.state.is_operational()
    }

    #[inline]
    pub fn is_singleton(&self) -> bool {
        self.members.len() == 1 && self.is_operational()
    }

    pub fn is_committing(&self) -> bool {
        matches!(self.state, State::Commit(_))
    }

    #[inline]
    pub fn is_settled(&self) -> bool {
        matches!(self.state, State::Settled)
    }

    pub fn is_gathering(&self) -> bool {
        matches!(self.state, State::Gather)
    }

    pub fn is_in_closed_gather(&self) -> bool {
        self.is_gathering() && self.is_closed()
    }

    fn is_in_classic_gather(&self) -> bool {
        self.is_gathering() && !self.round.is_closed()
    }

    /// Whether the next ring is formed in a closed gather.
    pub fn is_closed(&self) -> bool {
        self.is_leased() && self.round.is_closed()
    }

    /// See [`Negotiation::is_leased`].
    pub fn is_leased(&self) -> bool {
        self.negotiation.is_leased()
    }

    /// See [`Negotiation::terms`].
    #[inline]
    pub fn terms(&self) -> Option<Terms> {
        self.negotiation.terms()
    }

    /// Whether the membership change has lasted a token timeout, plus the time that a large ring needs for its joins.
    pub fn is_slow(&self, env: &Env) -> bool {
        !self.is_operational() && env.now.since(self.ended) >= env.gather_timeout()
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

    #[inline]
    pub fn next_timer(&self) -> Timer {
        let gather = self.round.next_timer().min(self.permit);
        gather.min(self.merge_detector.next_timer()).min(self.negotiation.next_timer())
    }

    /// Asserts the invariants.
    pub fn check(&self, me: NodeId) {
        assert!(self.members.is_sorted());
        assert!(self.installed.seq <= self.ring.seq);
        assert!(self.ring.seq <= self.ring_seq_max);
        self.round.check(&self.state, me);
        if !self.is_operational() {
            assert!(!self.merge_detector.next_timer().is_running(), "only an operational ring sends merge-detects");
        }
        if self.is_gathering() && self.round.is_closed() {
            assert!(self.is_leased(), "only a leased ring is followed by a closed gather");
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
}
