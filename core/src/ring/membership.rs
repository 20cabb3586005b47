//! The Totem membership protocol.
//!
//! In gather, nodes exchange join messages until they reach consensus (`round`). The representative then sends the
//! commit token, whose first rotation collects each member's state on its old ring and whose second distributes it.
//! After recovery the ring is installed. `exclusions` and `backoff` keep foreign nodes out that would break it again.
//! On a leased ring, the [`Supervisor`] decides which nodes leave and join.

mod backoff;
mod corosync;
mod exclusions;
mod gather;
mod loss;
mod origin;
mod round;

use bytes::Bytes;
use evensong_proto::cursor::Order;
use evensong_proto::ids::{NodeId, RingId};
use evensong_proto::TotemConfchg;

use self::backoff::{Announce, Backoff};
use self::corosync::{is_stand_in, GrowingLists};
use self::exclusions::{Exclusions, PROBE};
use self::gather::GatherState;
use self::loss::{Action, LossMonitor, Situation};
use self::origin::Origin;
use self::round::{broadcast_join, Round};
use super::detector::Suspicion;
use super::env::{log, send, Call, Env, Outputs, View, ALL};
use super::lease::{Demand, Permit, Route, Supervisor};
use super::mutation::Mutation;
use super::notices::{self, Leaves};
use super::number;
use super::timer::Timer;
use crate::config::NodeConfig;
use crate::health::{Disruptions, Fault};
use crate::output::{LogLevel, Output};
use crate::stats::RingCounters;
use crate::time::Instant;
use crate::wire::commit::{CommitEntry, CommitToken};
use crate::wire::frame::{self, FrameHeader};
use crate::wire::hearing::{Hearing, Surroundings};
use crate::wire::join::Join;
use crate::wire::probe::Probe;
use crate::wire::status::{Mark, StatusFrame};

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

#[derive(Debug, Default)]
struct Timers {
    merge_detect: Timer,
    /// Looks for excluded nodes.
    probe: Timer,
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
    /// Replaces `round` in the simulator's stand-in for corosync.
    lists: GrowingLists,
    pub supervisor: Supervisor,
    exclusions: Exclusions,
    backoff: Backoff,
    loss: LossMonitor,
    /// Until then, foreign nodes are ignored during service synchronization.
    settles_by: Instant,
    timers: Timers,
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
            lists: GrowingLists::default(),
            supervisor: Supervisor::new(config),
            exclusions: Exclusions::default(),
            backoff: Backoff::default(),
            loss: LossMonitor::default(),
            settles_by: Instant(0),
            timers: Timers::default(),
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
            let (mut join, _) = self.round.open.join_message(self.ring.seq);
            if self.is_operational() || self.round.is_closed() {
                join.proc.clone_from(&self.members);
            }
            join.proc.retain(|node| *node != env.me);
            join.failed.push(env.me);
            broadcast_join(&Join { from: env.me, leaves: true, ..join }, outputs);
        }
        (self.state, self.timers) = (State::Left, Timers::default());
        self.loss.stop();
        self.round.stop();
        self.lists.stop();
    }

    pub fn on_suspicion(&mut self, suspicion: Suspicion, call: &mut Call<'_>) -> Option<Transition> {
        let reason = match suspicion {
            Suspicion::TokenTimeout if self.supervisor.excuses_token(call.env) => return Some(Transition::AwaitToken),
            Suspicion::TokenTimeout => "token timeout",
            Suspicion::HeartbeatTimeout => "heartbeat timeout",
            Suspicion::FailedToReceive { .. } if self.loss.excuses_failure_to_receive(call.env) => "packet loss",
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
        if self.loss.is_withdrawn() {
            return None;
        }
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
            Demand::Open => Some(self.enter_open_gather(call, |_| {})),
            Demand::Merge(node) => self.on_foreign_node(node, call),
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
        self.withdraw(call)
    }

    fn withdraw(&mut self, call: &mut Call<'_>) -> Transition {
        let (me, seq) = (call.env.me, self.ring.seq);
        let join = Join { from: me, leaves: false, proc: self.members.clone(), failed: vec![me], ring_seq: seq };
        broadcast_join(&join, call.outputs);
        self.shift_to_gather(true, call);
        self.install_singleton(call)
    }

    /// Enters gather, a closed one if possible, and sends the first join.
    fn enter_gather(&mut self, call: &mut Call<'_>) -> Transition {
        if is_stand_in(call.env) {
            return self.enter_corosync_gather(call);
        }
        self.shift_to_gather(false, call);
        self.announce(call)
    }

    /// The same for an open gather. `record` adds what caused this to the new state.
    fn enter_open_gather(&mut self, call: &mut Call<'_>, record: impl FnOnce(&mut GatherState)) -> Transition {
        self.shift_to_gather(true, call);
        record(&mut self.round.open);
        self.loss.advise(&mut self.round.open, call.env.now);
        self.announce(call)
    }

    fn announce(&mut self, call: &mut Call<'_>) -> Transition {
        self.round.announce(&mut self.supervisor, call);
        self.check_consensus(call).unwrap_or(Transition::Gather)
    }

    fn shift_to_gather(&mut self, open: bool, call: &Call<'_>) {
        let Env { me, now, .. } = *call.env;
        self.loss.on_progress(call.progress);
        self.counters.gathered += 1;
        self.counters.gathered_in_vain += 1;
        if let Some(member) = call.stalled {
            let mut peers = if member == me { self.view().members.to_vec() } else { vec![member] };
            peers.retain(|node| *node != me);
            self.supervisor.suspect_paths(&peers);
            self.backoff.stalled(peers.into_iter(), now);
        }
        let before = std::mem::replace(&mut self.state, State::Gather);
        if let (State::Commit(members), 1..) = (&before, self.supervisor.padding(0, call)) {
            // Whichever of them stays outside may have lost the commit token for its size.
            self.supervisor.suspect_paths(members);
        }
        let failed = matches!(before, State::Commit(_) | State::Recovery { .. });
        self.supervisor.on_gather(open, call.env);
        self.round.begin(&self.members, self.ring.seq, failed, self.supervisor.is_closed(), call.env);
        self.timers = Timers::default();
    }

    /// Recomputes the proposal, announces a change, and checks for consensus.
    fn review(&mut self, call: &mut Call<'_>) -> Option<Transition> {
        self.round.review(&mut self.supervisor, call).then(|| self.check_consensus(call)).flatten()
    }

    /// On consensus, the representative creates the commit token.
    fn check_consensus(&mut self, call: &mut Call<'_>) -> Option<Transition> {
        let (me, agreed) = (call.env.me, self.round.has_consensus(call.env));
        let members = self.round.proposed();
        let permit = agreed.then(|| self.supervisor.permit(members, call)).flatten()?;
        self.supervisor.on_consensus();
        if members.first() != Some(&me) {
            return None;
        }
        if members.len() == 1 {
            self.loss.doubts(&self.round.open, call.env, call.outputs);
            return Some(self.install_singleton(call));
        }
        let token = CommitToken::new(self.next_ring(me), members.to_vec(), self.round.is_marked());
        self.shift_to_commit(token, permit, call)
    }

    fn next_ring(&self, me: NodeId) -> RingId {
        RingId { rep: me, seq: self.ring_seq_max + number::STEP }
    }

    /// Adopts a ring id. It is stored before it is sent, so that no two rings share one.
    fn adopt(&mut self, ring: RingId, members: &[NodeId], permit: Permit, call: &mut Call<'_>) {
        assert_eq!(members, permit.members(), "the permit is for another ring");
        self.supervisor.on_adoption(&permit);
        (self.ring, self.ring_seq_max, self.timers) = (ring, self.ring_seq_max.max(ring.seq), Timers::default());
        self.round.stop();
        self.lists.stop();
        self.counters.gathered_in_vain = 0;
        if call.env.rules.on(Mutation::RingSeqStore) {
            call.outputs.push_back(Output::StoreRingSeq { seq: ring.seq });
        }
    }

    /// Takes a join or leave message.
    pub fn on_join(&mut self, frame: &[u8], header: FrameHeader, call: &mut Call<'_>) -> Option<Transition> {
        let Env { me, now, .. } = *call.env;
        let gathering = self.state == State::Gather && !self.round.is_closed() && !is_stand_in(call.env);
        if self.loss.is_withdrawn() {
            return None;
        } else if gathering {
            self.loss.on_join(header.node, self.round.join_interval(call.env), call.env);
        }
        if gathering && !call.resumed && self.round.open.on_repeated_join(header.node, frame, now) {
            return None;
        }
        let Ok(join) = Join::decode(frame, header.order) else {
            self.counters.bad_frames += 1;
            return None;
        };
        if join.from == me || join.from == NodeId(0) || join.ring_seq > number::MAX {
            return None;
        }
        if join.leaves && join.ring_seq >= self.installed.seq && self.members.contains(&join.from) {
            call.outputs.push_back(self.leaves.record(join.from).into());
        }
        if is_stand_in(call.env) {
            return self.on_corosync_join(&join, call);
        }
        let mark = frame.get(join.size()..).and_then(Mark::decode);
        self.round.on_mark(join.from, mark.is_some());
        let demand = join.leaves.then(|| self.supervisor.on_leave(&join, call)).flatten();
        if join.leaves && self.supervisor.is_closed() {
            return self.on_demand(demand?, call);
        }
        if call.resumed && demand != Some(Demand::Gather) {
            return None;
        }
        self.ring_seq_max = number::follow(self.ring_seq_max, join.ring_seq);
        match self.supervisor.route_join(&join, mark, call) {
            Route::Ignore | Route::Probe => return None,
            Route::Closed => return self.on_closed_join(join, call),
            Route::Open => {}
        }
        let hearing = Hearing::decode(frame, &join);
        let transition = if gathering {
            self.round.open.on_join(&join, hearing, now).then(|| self.review(call)).flatten()
        } else if self.state == State::Gather || self.ends_ring(&join, hearing.is_none(), call) {
            Some(self.enter_open_gather(call, |gather| _ = gather.on_join(&join, hearing, now)))
        } else {
            return None;
        };
        self.round.open.set_frame(join.from, frame);
        transition
    }

    fn on_closed_join(&mut self, join: Join, call: &mut Call<'_>) -> Option<Transition> {
        let ends = match &self.state {
            State::Gather if self.round.is_closed() => {
                self.round.on_closed_join(join);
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
            self.round.on_closed_join(join);
            self.announce(call)
        })
    }

    /// Whether a join ends the ring that this node is on or has committed to.
    fn ends_ring(&self, join: &Join, from_corosync: bool, call: &Call<'_>) -> bool {
        let Env { me, now, .. } = *call.env;
        let is_current = join.ring_seq >= self.ring.seq;
        match &self.state {
            // A member that proposes a further node will not accept the commit token.
            State::Commit(members) if !from_corosync && members.contains(&join.from) => {
                is_current || join.proc.iter().any(|node| !members.contains(node) && !join.failed.contains(node))
            }
            State::Commit(members) | State::Recovery { members, .. } => is_current && members.contains(&join.from),
            _ if self.backoff.ignores_join(join, me, now) => false,
            _ if from_corosync && self.exclusions.ignores_corosync_join(join, me) => false,
            _ if self.members.contains(&join.from) => is_current && !join.failed.contains(&me),
            _ => {
                // A foreign node that has marked a member failed either withdraws that or cannot join.
                let may_join = !join.withdraws() && !join.failed.iter().any(|node| self.members.contains(node));
                may_join && !self.is_settling(call) && !self.exclusions.is_stale_join(join.from, now)
            }
        }
    }

    /// Whether other members may still be in recovery. Foreign nodes repeat their messages, so they can wait.
    fn is_settling(&self, call: &Call<'_>) -> bool {
        call.syncing && call.env.now < self.settles_by
    }

    /// Takes a multicast of a ring for which [`Membership::accepts_frames`] is false.
    pub fn on_foreign_frame(&mut self, from: NodeId, ring: RingId, call: &mut Call<'_>) -> Option<Transition> {
        if !matches!(self.state, State::Operational | State::Gather) {
            return None;
        }
        self.counters.foreign += 1;
        if is_stand_in(call.env) {
            return self.on_corosync_stranger(from, call);
        }
        let now = call.env.now;
        if self.is_stale(from, ring) || !self.supervisor.passes_multicast(from, call) {
            return None;
        }
        if self.excludes(from, now) || self.backoff.ignores(from, false, now) {
            return None;
        }
        self.on_foreign_node(from, call)
    }

    pub fn on_merge_detect(&mut self, frame: &[u8], order: Order, call: &mut Call<'_>) -> Option<Transition> {
        let Env { me, now, .. } = *call.env;
        let Ok((from, ring)) = frame::decode_merge_detect(frame, order) else {
            self.counters.bad_frames += 1;
            return None;
        };
        if is_stand_in(call.env) && ring != self.ring {
            return self.on_corosync_stranger(from, call);
        }
        let is_probe = frame.len() >= call.full_frame;
        if ring == self.ring || from == me || self.is_stale(from, ring) {
            return None;
        }
        let mark = frame.get(frame::MERGE_DETECT..).and_then(Mark::decode);
        if !self.supervisor.passes_merge_detect(from, mark, call) || self.backoff.ignores(from, is_probe, now) {
            return None;
        }
        if self.excludes(from, now) {
            let report = Surroundings::decode(frame, order);
            let restored = self.exclusions.is_restored(from, report.as_ref(), me, self.members.len() == 1);
            if restored || self.exclusions.should_answer(from, report.is_some(), now) {
                self.send_merge_detect(call);
            }
            if !restored {
                return None;
            }
            self.exclusions = Exclusions::default();
        }
        self.on_foreign_node(from, call)
    }

    /// Whether a member's frame was in flight when this ring formed.
    fn is_stale(&self, from: NodeId, ring: RingId) -> bool {
        self.members.contains(&from) && ring.seq < self.ring.seq
    }

    fn excludes(&mut self, node: NodeId, now: Instant) -> bool {
        self.is_operational() && self.exclusions.on_traffic(node, now)
    }

    fn on_foreign_node(&mut self, node: NodeId, call: &mut Call<'_>) -> Option<Transition> {
        let now = call.env.now;
        match self.state {
            State::Operational if !self.is_settling(call) && !self.loss.is_withdrawn() => {
                Some(self.enter_open_gather(call, |gather| _ = gather.on_traffic(node, now)))
            }
            State::Gather if self.round.open.on_traffic(node, now) => self.review(call),
            _ => None,
        }
    }

    fn send_merge_detect(&mut self, call: &mut Call<'_>) {
        let mut frame = frame::merge_detect(call.env.me, self.ring);
        self.exclusions.append_report(&self.members, call.env.now, &mut frame);
        let mark = self.supervisor.mark(call.env.now);
        let size = match self.backoff.announce(call.env.now) {
            _ if self.loss.is_withdrawn() => return,
            Announce::Normal => self.supervisor.padding(self.members.len(), call),
            Announce::Probe => call.full_frame,
            Announce::Silent => return,
        };
        frame.resize(frame.len().max(size.saturating_sub(mark.map_or(0, |_| Mark::SIZE))), 0);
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
            self.timers.merge_detect.stop();
        } else if self.ring.rep == env.me
            && self.is_operational()
            && !self.timers.merge_detect.is_running()
            && env.listed.as_ref() != Some(&self.members)
        {
            self.timers.merge_detect.set(env.now.after(env.merge_interval(self.members.len())));
        }
    }

    /// A ring of one has no token visits, and is idle for as long as peers are configured.
    pub fn look_for_peers(&mut self, env: &Env) {
        if env.has_peers && self.is_singleton() {
            self.loss.start(env);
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
        let is_proposed = match is_stand_in(call.env) {
            true => self.lists.proposed() == token.addrs,
            false => self.round.proposed() == token.addrs,
        };
        match &mut self.state {
            State::Gather if is_proposed && token.ring.seq > self.ring.seq => {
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
        self.settles_by = env.now.after(env.config.token);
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
        if is_stand_in(env) {
            self.lists.on_install(&members);
        }
        self.backoff.installed(&members, env.now);
        self.supervisor.on_install(self.ring, &members, env, outputs);
        let outside = self.round.finish(&members);
        self.exclusions = Exclusions::new(outside, members.len() == 1, env, outputs);
        if self.exclusions.has_unreachable() {
            self.timers.probe.set(env.now.after(PROBE));
        }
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
        self.timers
            .merge_detect
            .min(self.timers.probe)
            .min(self.round.next_timer())
            .min(self.lists.next_timer())
            .min(supervisor)
            .min(self.loss.next_timer())
    }

    /// Handles one timer that expires at `due`.
    pub fn on_timer(&mut self, due: Instant, call: &mut Call<'_>) -> Option<Transition> {
        let env @ Env { now, .. } = call.env;
        if self.timers.merge_detect.expire(due) && env.has_peers {
            self.send_merge_detect(call);
            self.look_for_peers(env);
        } else if self.timers.probe.expire(due) && self.exclusions.has_unreachable() {
            self.send_merge_detect(call);
            self.timers.probe.set(now.after(PROBE));
        } else if is_stand_in(env) && self.lists.next_timer().deadline() == Some(due) {
            return self.on_corosync_timer(due, call);
        } else if self.round.poll_join(due, &mut self.supervisor, call) {
            return self.check_consensus(call);
        } else if self.round.poll_consensus(due, env) {
            self.counters.disagreed += u64::from(!self.round.is_closed());
            let doubts = self.loss.doubts(&self.round.open, env, call.outputs);
            return if doubts { Some(self.withdraw(call)) } else { self.review(call) };
        } else if self.loss.expire(due) {
            return self.poll_loss(call);
        } else if let Some(demand) = self.supervisor.on_timer(due, call) {
            return self.on_demand(demand, call);
        }
        None
    }

    fn poll_loss(&mut self, call: &mut Call<'_>) -> Option<Transition> {
        // Leases handle loss on their own.
        let is_leased = self.supervisor.is_closed();
        self.loss.on_progress(is_leased.then_some(call.env.now).or(call.progress));
        let gathering = self.state == State::Gather && !self.round.is_closed();
        let (members, named, rule) = (&self.members, self.round.open.named(), &self.supervisor.rule);
        let ring = Situation { members, named, rule, ring_seq: self.ring.seq, gathering };
        match self.loss.poll(ring, call.env, call.outputs) {
            Some(Action::Withdraw) => Some(self.withdraw(call)),
            Some(Action::Listen) => Some(self.enter_open_gather(call, |_| {})),
            None => (gathering && self.loss.advise(&mut self.round.open, call.env.now)).then(|| self.review(call))?,
        }
    }

    /// Takes a loss probe. That of a withdrawn node replaces its last join, which was probably lost.
    pub fn on_probe(&mut self, from: NodeId, probe: Probe, call: &mut Call<'_>) -> Option<Transition> {
        if is_stand_in(call.env) {
            return None;
        }
        let has_left = self.loss.on_probe(from, probe, (self.installed.seq, &self.members), call.env, call.outputs);
        let members = match &self.state {
            _ if !has_left || self.supervisor.is_closed() => return None,
            State::Gather => return self.round.open.on_gone(from).then(|| self.review(call))?,
            State::Commit(members) | State::Recovery { members, .. } => members,
            _ => &self.members,
        };
        members.contains(&from).then(|| self.enter_open_gather(call, |gather| _ = gather.on_gone(from)))
    }

    /// The members that keep the ring from running, or why no ring is installed.
    pub fn fault(&self, me: NodeId, now: Instant) -> Option<Fault> {
        let unresponsive = self.supervisor.unresponsive(now);
        match &self.state {
            _ if self.supervisor.is_closed() && !unresponsive.is_empty() => Some(Fault::Unresponsive(unresponsive)),
            State::Gather => Some(Fault::NoConsensus(self.round.awaited(me))),
            State::Commit(members) | State::Recovery { members, .. } => Some(Fault::NotInstalled(members.clone())),
            State::Operational | State::Idle | State::Left => None,
        }
    }

    /// Why running nodes are kept out of the ring.
    pub fn exclusion(&self, now: Instant) -> Option<Fault> {
        let any = |nodes: Vec<_>| Some(nodes).filter(|nodes| !nodes.is_empty());
        let backoff = any(self.backoff.excluded(now)).map(Fault::MergeBackoff);
        let classic = backoff.or_else(|| any(self.exclusions.nodes(now)).map(Fault::NotAdmitted));
        self.loss.fault().or(classic).or_else(|| self.supervisor.exclusion(now))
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
        self.round.check(self.state == State::Gather && !is_stand_in(env));
        assert!(self.is_operational() || !self.timers.merge_detect.min(self.timers.probe).is_running());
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
