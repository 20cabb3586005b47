//! The Totem membership protocol.
//!
//! In gather, nodes exchange join messages until they reach consensus (`round`). The representative then sends the
//! commit token, whose first rotation collects each member's state on its old ring and whose second distributes it.
//! After recovery the ring is installed. On a leased ring, the [`Supervisor`] decides which nodes leave and join.

mod classic;
mod origin;
mod round;

use bytes::Bytes;
use evensong_proto::cursor::Order;
use evensong_proto::ids::{NodeId, RingId};
use evensong_proto::TotemConfchg;

use self::classic::News;
use self::origin::Origin;
use self::round::Round;
use super::detector::Suspicion;
use super::env::{log, send, successor, Call, Env, Outputs, View, ALL};
use super::lease::{Demand, Permit, Route, Supervisor};
use super::mutation::Mutation;
use super::notices::{self, Leaves};
use super::number;
use super::timer::Timer;
use crate::config::NodeConfig;
use crate::health::{Disruptions, Fault};
use crate::output::{LogLevel, Output};
use crate::stats::RingCounters;
use crate::time::{Instant, Span};
use crate::wire::commit::{CommitEntry, CommitToken};
use crate::wire::frame;
use crate::wire::join::Join;
use crate::wire::status::{Mark, StatusFrame};

/// corosync passes tokens to itself to form a ring of one, and ignores other nodes meanwhile. Without that time, two
/// nodes that have marked each other would answer each other's joins with new rings forever.
const SINGLETON_TIME: Span = Span::from_millis(1);

#[derive(Debug, PartialEq, Eq)]
enum State {
    Idle,
    Gather,
    Commit(Vec<NodeId>),
    /// `transitional`: the members that come from this node's old ring. `started`: the regular token was created.
    Recovery {
        members: Vec<NodeId>,
        transitional: Vec<NodeId>,
        started: bool,
    },
    Operational,
    Left,
}

/// A state change that the other parts of the ring must follow.
#[derive(Debug)]
pub enum Transition {
    /// The current ring, or the attempt to form one, has ended.
    Gather,
    /// This node has agreed to a new ring. The token must be forwarded.
    Commit(CommitToken),
    /// The token must be forwarded again. The entries are those of the transitional members.
    Recovery(CommitToken, Vec<CommitEntry>),
    /// The representative must create the regular token.
    CreateToken,
    /// A ring of one was installed, with these transitional and regular configurations.
    Singleton(Box<[TotemConfchg; 2]>),
    /// The ring continues, and its token gets another timeout.
    AwaitToken,
    /// The ring continues, and the last token is to be retransmitted soon.
    RetransmitToken,
}

/// Decides which ring to form.
#[derive(Debug)]
pub struct Membership {
    state: State,
    /// The ring that this node is on or has committed to.
    ring: RingId,
    /// The highest ring sequence number known.
    ring_seq_max: u64,
    /// The last regular configuration; its members are sorted.
    installed: RingId,
    members: Vec<NodeId>,
    round: Round,
    pub supervisor: Supervisor,
    /// Until then, a new ring ignores classic nodes.
    settles_by: Instant,
    merge_detect: Timer,
    leaves: Leaves,
    disruptions: Disruptions,
    counters: RingCounters,
}

impl Membership {
    pub fn new(config: &NodeConfig) -> Membership {
        // As in corosync, a start consumes one sequence number.
        let seq = Some(config.last_ring_seq).filter(|seq| number::may_be_stored(*seq)).unwrap_or(0) + 1;
        let ring = RingId { rep: config.node, seq };
        Membership {
            state: State::Idle,
            ring,
            ring_seq_max: seq,
            installed: ring,
            members: Vec::new(),
            round: Round::new(config.seed ^ u64::from(config.node.0)),
            supervisor: Supervisor::new(config),
            settles_by: Instant(0),
            merge_detect: Timer::default(),
            leaves: Leaves::default(),
            disruptions: Disruptions::default(),
            counters: RingCounters::default(),
        }
    }

    #[inline]
    pub fn is_started(&self) -> bool {
        !matches!(self.state, State::Idle | State::Left)
    }

    #[inline]
    pub fn is_operational(&self) -> bool {
        matches!(self.state, State::Operational)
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
        ring == self.ring && view.members.len() > 1 && matches!(self.state, State::Recovery { .. } | State::Operational)
    }

    /// Whether multicasts of `ring` are stored. In gather, more frames of the old ring can only improve its recovery.
    #[inline]
    pub fn accepts_frames(&self, ring: RingId, env: &Env) -> bool {
        match self.state {
            State::Recovery { .. } => ring == self.ring,
            State::Operational | State::Gather => {
                !self.members.is_empty() && (ring == self.installed || !env.rules.on(Mutation::RingCheck))
            }
            _ => false,
        }
    }

    pub fn start(&mut self, call: &mut Call<'_>) -> Option<Transition> {
        (self.state == State::Idle).then(|| {
            self.supervisor.start(call.env.now);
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
            let proc = self.members.iter().copied().filter(|node| *node != env.me).collect();
            let join = Join { from: env.me, leaves: true, proc, failed: vec![env.me], ring_seq: self.ring.seq };
            send(outputs, ALL, encode(&join, None));
        }
        self.state = State::Left;
        self.merge_detect.stop();
        self.round.stop();
    }

    pub fn on_suspicion(&mut self, suspicion: Suspicion, call: &mut Call<'_>) -> Option<Transition> {
        let reason = match suspicion {
            Suspicion::TokenTimeout if self.supervisor.excuses_token(self.ring) => return Some(Transition::AwaitToken),
            Suspicion::TokenTimeout => "token timeout",
            Suspicion::HeartbeatTimeout => "heartbeat timeout",
            Suspicion::FailedToReceive { rotations } => {
                return Some(
                    self.resign(notices::failed_to_receive(self.ring, call.entry.aru.next(), rotations), call),
                );
            }
            Suspicion::FailedToSend => return Some(self.resign(notices::FAILED_TO_SEND.to_owned(), call)),
            // That member removes itself.
            Suspicion::Stalled(_) => return None,
        };
        match self.state {
            State::Operational if self.members.len() > 1 => {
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

    /// Takes a status or sentinel frame.
    pub fn on_status(&mut self, frame: &[u8], call: &mut Call<'_>) -> Option<Transition> {
        let Ok(frame) = StatusFrame::decode(frame) else {
            self.counters.bad_frames += 1;
            return None;
        };
        let demand = self.supervisor.on_status(frame, call)?;
        self.on_demand(demand, call)
    }

    fn on_demand(&mut self, demand: Demand, call: &mut Call<'_>) -> Option<Transition> {
        let gathering = self.state == State::Gather;
        let ends_ring = self.is_operational() && matches!(demand, Demand::Gather | Demand::Singleton);
        self.counters.token_lost += u64::from(ends_ring && self.supervisor.has_failures());
        match demand {
            Demand::Gather | Demand::Review if gathering => self.review(call),
            Demand::Review => None,
            Demand::Gather => Some(self.enter_gather(call)),
            Demand::Refuse => {
                let demand = self.supervisor.refuse(&Vec::from_iter(self.round.awaited(call.env.me)), call)?;
                self.on_demand(demand, call)
            }
            Demand::Singleton => {
                self.shift_to_gather(false, call);
                Some(self.install_singleton(call))
            }
            Demand::RetransmitToken => (!gathering).then_some(Transition::RetransmitToken),
        }
    }

    /// Declares this node failed and continues alone.
    fn resign(&mut self, text: String, call: &mut Call<'_>) -> Transition {
        log(call.outputs, LogLevel::Error, text);
        if self.supervisor.resign(call) {
            return self.enter_gather(call);
        }
        let (me, proc) = (call.env.me, self.members.clone());
        let join = Join { from: me, leaves: false, proc, failed: vec![me], ring_seq: self.ring.seq };
        send(call.outputs, ALL, encode(&join, None));
        self.shift_to_gather(true, call);
        self.install_singleton(call)
    }

    /// Enters gather, a closed one if possible, and sends the first join.
    fn enter_gather(&mut self, call: &mut Call<'_>) -> Transition {
        self.shift_to_gather(false, call);
        self.announce(call)
    }

    fn announce(&mut self, call: &mut Call<'_>) -> Transition {
        if (self.propose(call) || !self.round.is_closed()) && self.round.is_change_due(call.env) {
            self.send_join(call);
        }
        self.check_consensus(call).unwrap_or(Transition::Gather)
    }

    fn shift_to_gather(&mut self, open: bool, call: &Call<'_>) {
        let me = call.env.me;
        self.counters.gathered += 1;
        self.counters.gathered_in_vain += 1;
        if let Some(member) = call.stalled {
            let mut peers = if member == me { self.view().members.to_vec() } else { vec![member] };
            peers.retain(|node| *node != me);
            self.supervisor.suspect_paths(&peers);
        }
        let before = std::mem::replace(&mut self.state, State::Gather);
        if let (State::Commit(members), true) = (&before, self.supervisor.is_slow(call.env)) {
            // Whichever of them stays outside may have lost the commit token for its size.
            self.supervisor.suspect_paths(members);
        }
        self.supervisor.on_gather(open, call.env);
        if !self.supervisor.is_closed() {
            self.round.open(&self.members, me);
        }
        self.round.begin(call.env);
        self.merge_detect.stop();
    }

    /// Recomputes the proposal of a closed gather. Returns whether it has become permitted.
    fn propose(&mut self, call: &mut Call<'_>) -> bool {
        let supervisor = &mut self.supervisor;
        self.round.propose(supervisor.proposal(call.env.me), |members| supervisor.permit(members, call).is_some())
    }

    /// Recomputes the proposal, announces a change, and checks for consensus.
    fn review(&mut self, call: &mut Call<'_>) -> Option<Transition> {
        if self.propose(call) && self.round.is_change_due(call.env) {
            self.send_join(call);
        }
        self.check_consensus(call)
    }

    /// Joins from all to all are a quadratic cost. The representative's closed join starts the gather, and that of a
    /// merge's proposer invites the guests. The others go only to the representative, and to their sender's successor in
    /// case that hears neither.
    fn send_join(&mut self, call: &mut Call<'_>) {
        let env @ &Env { me, .. } = call.env;
        let Some((proc, failed)) = self.round.take_join(env).filter(|_| env.has_peers) else { return };
        let is_for_all = !self.round.is_closed() || self.round.is_late(env) || self.supervisor.proposes_merge();
        let mut audience = if is_for_all || proc[0] == me { vec![ALL] } else { vec![proc[0], successor(&proc, me)] };
        audience.dedup();
        let join = Join { from: me, leaves: false, proc, failed, ring_seq: self.ring.seq };
        let frame = encode(&join, self.supervisor.mark());
        audience.into_iter().for_each(|node| send(call.outputs, node, frame.clone()));
    }

    /// On consensus, the representative creates the commit token.
    fn check_consensus(&mut self, call: &mut Call<'_>) -> Option<Transition> {
        let me = call.env.me;
        if self.round.awaited(me).next().is_some() && call.env.rules.on(Mutation::Consensus) {
            return None;
        }
        let members = self.round.proposed();
        let permit = self.supervisor.permit(&members, call)?;
        self.supervisor.on_consensus();
        if members.first() != Some(&me) {
            return None;
        }
        if members.len() == 1 {
            return Some(self.install_singleton(call));
        }
        self.shift_to_commit(CommitToken::new(self.next_ring(me), members, self.round.is_closed()), permit, call)
    }

    fn next_ring(&self, me: NodeId) -> RingId {
        RingId { rep: me, seq: self.ring_seq_max + number::STEP }
    }

    /// Adopts a ring id. It is stored before it is sent, so that no two rings share one.
    fn adopt(&mut self, ring: RingId, members: &[NodeId], permit: Permit, call: &mut Call<'_>) {
        assert_eq!(members, permit.members(), "the permit is for another ring");
        self.supervisor.on_adoption(&permit);
        (self.ring, self.ring_seq_max) = (ring, self.ring_seq_max.max(ring.seq));
        self.round.stop();
        self.counters.gathered_in_vain = 0;
        if call.env.rules.on(Mutation::RingSeqStore) {
            call.outputs.push_back(Output::StoreRingSeq { seq: ring.seq });
        }
    }

    /// Takes a join or leave message.
    pub fn on_join(&mut self, frame: &[u8], order: Order, call: &mut Call<'_>) -> Option<Transition> {
        let me = call.env.me;
        let Ok(join) = Join::decode(frame, order) else {
            self.counters.bad_frames += 1;
            return None;
        };
        if join.from == me || join.from == NodeId(0) || join.ring_seq > number::MAX {
            return None;
        }
        if join.leaves && join.ring_seq >= self.installed.seq && self.members.contains(&join.from) {
            call.outputs.push_back(self.leaves.record(join.from).into());
        }
        let mark = frame.get(join.size()..).and_then(Mark::decode);
        let demand = join.leaves.then(|| self.supervisor.on_leave(&join, call)).flatten();
        if join.leaves && self.supervisor.is_closed() {
            return self.on_demand(demand?, call);
        }
        if call.resumed && demand != Some(Demand::Gather) {
            return None;
        }
        self.ring_seq_max = number::follow(self.ring_seq_max, join.ring_seq);
        match self.supervisor.route_join(&join, mark, call) {
            Route::Ignore | Route::Probe => None,
            Route::Closed => self.on_closed_join(join, call),
            Route::Open => self.on_classic_join(join, call),
        }
    }

    fn on_closed_join(&mut self, join: Join, call: &mut Call<'_>) -> Option<Transition> {
        let ends = match &self.state {
            State::Gather if self.round.is_closed() => {
                self.round.count(join);
                return self.review(call);
            }
            // Its sender will not accept the commit token.
            State::Commit(members) if *members != join.proc => members.contains(&join.from),
            State::Commit(members) | State::Recovery { members, .. } => {
                join.ring_seq >= self.ring.seq && members.contains(&join.from)
            }
            _ => true,
        };
        ends.then(|| {
            self.shift_to_gather(false, call);
            self.round.count(join);
            self.announce(call)
        })
    }

    fn on_classic_join(&mut self, join: Join, call: &mut Call<'_>) -> Option<Transition> {
        let (me, is_current) = (call.env.me, join.ring_seq >= self.ring.seq);
        let is_heeded = match &self.state {
            State::Gather => true,
            State::Commit(members) | State::Recovery { members, .. } => is_current && members.contains(&join.from),
            _ if join.failed.contains(&me) => false,
            _ if self.members.contains(&join.from) => is_current,
            _ => !join.withdraws() && !self.is_settling(call),
        };
        if !is_heeded {
            return None;
        }
        let was_running = self.state == State::Gather && !self.round.is_closed();
        let news = self.round.open(&self.members, me).merge(&join, me, &self.members);
        let restarts = !was_running || news == News::Growth;
        if restarts || news == News::Disagreement && !call.env.rules.on(Mutation::CalmGather) {
            self.shift_to_gather(true, call);
        }
        self.round.count(join);
        if restarts {
            return Some(self.announce(call));
        }
        self.check_consensus(call)
    }

    /// Whether other members may still be in recovery. Foreign nodes repeat their messages, so they can wait.
    fn is_settling(&self, call: &Call<'_>) -> bool {
        let is_young = self.members.len() == 1 || call.syncing && call.env.rules.on(Mutation::CalmGather);
        is_young && call.env.now < self.settles_by
    }

    /// Takes a multicast of a ring for which [`Membership::accepts_frames`] is false. A classic daemon answers this node's
    /// own traffic with a join, so a leased ring need not react to it.
    pub fn on_foreign_frame(&mut self, from: NodeId, ring: RingId, call: &mut Call<'_>) -> Option<Transition> {
        self.counters.foreign += u64::from(matches!(self.state, State::Operational | State::Gather));
        if self.is_stale(from, ring, call.env) || !self.supervisor.passes_multicast(from, call) {
            return None;
        }
        self.on_classic_node(from, call)
    }

    pub fn on_merge_detect(&mut self, frame: &[u8], order: Order, call: &mut Call<'_>) -> Option<Transition> {
        let Ok((from, ring)) = frame::decode_merge_detect(frame, order) else {
            self.counters.bad_frames += 1;
            return None;
        };
        if ring == self.ring || from == call.env.me || self.is_stale(from, ring, call.env) {
            return None;
        }
        let mark = frame.get(frame::MERGE_DETECT..).and_then(Mark::decode);
        self.supervisor.passes_merge_detect(from, mark, call).then(|| self.on_classic_node(from, call))?
    }

    /// Whether a member's frame was in flight when this ring formed.
    fn is_stale(&self, from: NodeId, ring: RingId, env: &Env) -> bool {
        self.members.contains(&from) && ring.seq < self.ring.seq && env.rules.on(Mutation::CalmGather)
    }

    /// A node of another ring takes part in the next classic gather.
    fn on_classic_node(&mut self, node: NodeId, call: &mut Call<'_>) -> Option<Transition> {
        let is_gathering = self.state == State::Gather;
        if !is_gathering && (!self.is_operational() || self.is_settling(call)) {
            return None;
        }
        (self.round.open(&self.members, call.env.me).add(node) || !is_gathering).then(|| {
            self.shift_to_gather(true, call);
            self.announce(call)
        })
    }

    fn send_merge_detect(&mut self, call: &mut Call<'_>) {
        let (mut frame, mark) = (frame::merge_detect(call.env.me, self.ring), self.supervisor.mark());
        mark.inspect(|mark| mark.encode(&mut frame));
        let frame = Bytes::from(frame);
        match call.env.absent(&self.members).filter(|absent| mark.is_some() && absent.len() < self.members.len()) {
            Some(absent) => absent.into_iter().for_each(|node| send(call.outputs, node, frame.clone())),
            None => send(call.outputs, ALL, frame),
        }
    }

    /// The representative sends merge-detects while the ring multicasts nothing else, unless every node is a member.
    pub fn set_idle(&mut self, idle: bool, env: &Env) {
        if !idle {
            self.merge_detect.stop();
        } else if self.ring.rep == env.me
            && self.is_operational()
            && !self.merge_detect.is_running()
            && env.listed.as_ref() != Some(&self.members)
        {
            self.merge_detect.set(env.now.after(env.merge_interval(self.members.len())));
        }
    }

    /// A ring of one has no token visits, and is idle for as long as peers are configured.
    pub fn look_for_peers(&mut self, env: &Env) {
        if env.has_peers && self.is_singleton() {
            self.set_idle(true, env);
        }
    }

    pub fn on_commit_token(&mut self, token: CommitToken, call: &mut Call<'_>) -> Option<Transition> {
        let (me, nodes) = (call.env.me, token.addrs.len());
        let own = token.addrs.iter().position(|node| *node == me)?;
        let sorted = token.addrs.is_sorted_by(|one, next| one < next);
        if !sorted || nodes < 2 || token.addrs[0] != token.ring.rep || token.ring.seq > number::MAX {
            return None;
        }
        // As with joins, a forged token must not exhaust the sequence numbers.
        let followed = number::follow(self.ring_seq_max, token.ring.seq);
        if followed < token.ring.seq {
            self.ring_seq_max = followed;
            return None;
        }
        let complete = self.origin(call).is_complete(&token, own);
        match &mut self.state {
            State::Gather if self.round.proposed() == token.addrs && token.ring.seq > self.ring.seq => {
                let permit = self.supervisor.permit(&token.addrs, call)?;
                self.shift_to_commit(token, permit, call)
            }
            State::Commit(members) if token.ring == self.ring && complete && *members == token.addrs => {
                Some(self.shift_to_recovery(token, call))
            }
            // A retransmission of the first rotation means that the second was lost, and must be sent again.
            State::Recovery { started: started @ false, .. }
                if self.ring.rep == me && token.ring == self.ring && token.token_seq.0 as usize > nodes =>
            {
                *started = true;
                Some(Transition::CreateToken)
            }
            // The representative has started over, and its join has overtaken the token that it abandoned.
            State::Commit(members) | State::Recovery { members, .. }
                if *members == token.addrs && token.ring.seq > self.ring.seq =>
            {
                Some(self.enter_gather(call))
            }
            _ => None,
        }
    }

    fn shift_to_commit(&mut self, mut token: CommitToken, permit: Permit, call: &mut Call<'_>) -> Option<Transition> {
        let at = token.memb_index as usize;
        token.addrs.get(at).filter(|node| **node == call.env.me && !call.installing)?;
        self.origin(call).sign(&mut token, at);
        self.adopt(token.ring, &token.addrs, permit, call);
        self.supervisor.on_commit(&mut token, at, call.env);
        self.counters.committed += 1;
        self.state = State::Commit(token.addrs.clone());
        Some(Transition::Commit(token))
    }

    fn origin(&self, call: &Call<'_>) -> Origin<'_> {
        Origin { me: call.env.me, members: &self.members, entry: CommitEntry { ring: self.installed, ..call.entry } }
    }

    fn shift_to_recovery(&mut self, token: CommitToken, call: &Call<'_>) -> Transition {
        let (transitional, entries) = self.origin(call).transitional(&token);
        self.counters.recovered += 1;
        self.supervisor.on_recovery(&token);
        self.state = State::Recovery { members: token.addrs.clone(), transitional, started: false };
        Transition::Recovery(token, entries)
    }

    fn install_singleton(&mut self, call: &mut Call<'_>) -> Transition {
        let me = call.env.me;
        self.adopt(self.next_ring(me), &[me], self.supervisor.permit_alone(call.env), call);
        let transitional = self.members.iter().copied().filter(|node| *node == me).collect();
        let changes = self.install(vec![me], transitional, call.env, call.outputs);
        self.look_for_peers(call.env);
        Transition::Singleton(Box::new(changes))
    }

    /// Installs the ring whose recovery is complete. Returns the transitional and the regular configuration.
    pub fn finish_recovery(&mut self, env: &Env, outputs: &mut Outputs) -> [TotemConfchg; 2] {
        let State::Recovery { members, transitional, .. } = std::mem::replace(&mut self.state, State::Operational)
        else {
            unreachable!("recovery ends only in the recovery state");
        };
        self.install(members, transitional, env, outputs)
    }

    /// A node that was away between the two rings is reported as having both left and joined.
    fn install(
        &mut self,
        members: Vec<NodeId>,
        stayed: Vec<NodeId>,
        env: &Env,
        outputs: &mut Outputs,
    ) -> [TotemConfchg; 2] {
        self.supervisor.on_install(self.ring, &members, env, outputs);
        self.round.close();
        self.settles_by = env.now + if members.len() == 1 { SINGLETON_TIME } else { env.config.token };
        let others = |nodes: &[NodeId]| nodes.iter().copied().filter(|node| !stayed.contains(node)).collect::<Vec<_>>();
        let (ring, left, joined) = (self.ring, others(&self.members), others(&members));
        log(outputs, LogLevel::Notice, notices::formed(ring, &joined, &left));
        let failed = self.leaves.finish(&left);
        if failed.is_some() || (left.is_empty() && members == self.members) {
            self.disruptions.record(&left, &env.config, env.now);
        }
        if let Some(line) = failed {
            log(outputs, LogLevel::Notice, line);
        }
        (self.state, self.installed, self.members) = (State::Operational, ring, members.clone());
        self.counters.rings += 1;
        [
            TotemConfchg { transitional: true, ring, members: stayed, left, joined: Vec::new() },
            TotemConfchg { transitional: false, ring, members, left: Vec::new(), joined },
        ]
    }

    pub fn next_timer(&self) -> Timer {
        let supervisor = if self.is_started() { self.supervisor.next_timer() } else { Timer::default() };
        self.merge_detect.min(self.round.next_timer()).min(supervisor)
    }

    /// Handles one timer that expires at `due`.
    pub fn on_timer(&mut self, due: Instant, call: &mut Call<'_>) -> Option<Transition> {
        let env = call.env;
        if self.merge_detect.expire(due) && env.has_peers {
            self.send_merge_detect(call);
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
            let demand = self.supervisor.on_timer(due, call)?;
            self.on_demand(demand, call)
        }
    }

    /// The members that keep the ring from running, or why no ring is installed.
    pub fn fault(&self, me: NodeId, now: Instant) -> Option<Fault> {
        let unresponsive = self.supervisor.unresponsive(now);
        match &self.state {
            _ if self.supervisor.is_closed() && !unresponsive.is_empty() => Some(Fault::Unresponsive(unresponsive)),
            State::Gather => Some(Fault::NoConsensus(self.round.awaited(me).collect())),
            State::Commit(members) | State::Recovery { members, .. } => Some(Fault::NotInstalled(members.clone())),
            State::Operational | State::Idle | State::Left => None,
        }
    }

    /// Why running nodes are kept out of the ring.
    pub fn exclusion(&self, now: Instant) -> Option<Fault> {
        self.supervisor.exclusion(now)
    }

    #[inline]
    pub fn disruptions(&self) -> &Disruptions {
        &self.disruptions
    }

    pub fn counters(&self) -> RingCounters {
        self.counters
    }

    /// Asserts the invariants.
    pub fn check(&self, env: &Env) {
        let me = env.me;
        assert!(self.members.is_sorted() && self.installed.seq <= self.ring.seq && self.ring.seq <= self.ring_seq_max);
        self.round.check(self.state == State::Gather);
        assert!(self.is_operational() || !self.merge_detect.is_running());
        match &self.state {
            State::Operational => assert!(self.members.contains(&me) && self.ring == self.installed),
            State::Commit(members) => assert!(members.contains(&me) && members.is_sorted()),
            State::Recovery { members, transitional, .. } => {
                assert!(members.contains(&me) && members.is_sorted());
                assert!(transitional.iter().all(|node| members.contains(node)));
            }
            State::Idle | State::Gather | State::Left => {}
        }
    }
}

/// A join, which ends with its sender's mark if that has one.
fn encode(join: &Join, mark: Option<Mark>) -> Bytes {
    let mut frame = Vec::new();
    join.encode(Order::NATIVE, &mut frame);
    mark.inspect(|mark| mark.encode(&mut frame));
    frame.into()
}
