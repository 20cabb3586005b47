//! Gathering: nodes tell each other whom they see and whom they gave up, until all that are left
//! say the same; then the lowest of them starts the commit token. What they say is worked out in
//! `forming`.

use bytes::Bytes;
use evensong_proto::cursor::Order;
use evensong_proto::ids::{NodeId, RingId};

use super::mutation::Mutation;
use super::timers::Timer;
use super::{number, Outputs, Ring, State};
use crate::output::LogLevel;
use crate::time::{Instant, Span};
use crate::wire::frame::FrameHeader;
use crate::wire::hearing::Hearing;
use crate::wire::join::Join;

/// Joins that a node may miss before it believes others who say that somebody is gone.
const JOINS_MISSED: u64 = 3;
/// Least time between two joins for each node that is known: when many start at once, each hears
/// of all others within moments, and does not tell so one by one.
const JOIN_GAP: Span = Span(50_000);
/// A join is repeated after one configured interval for each this many known nodes. Every join goes to every node,
/// so this keeps the packet rate of each node constant.
const JOINS_OF_ONE_INTERVAL: u64 = 8;
/// So many joins it sends all the same before it could be given up.
const JOINS_IN_TIME: u64 = 4;

impl<M> Ring<M> {
    /// Somebody wants the ring formed anew, for no reason that nodes could see.
    pub fn form_anew(&mut self, now: Instant, outputs: &mut Outputs) {
        if matches!(self.state, State::Operational) {
            self.enter_gather(now, outputs);
        }
    }

    /// From anywhere: the ring, if there was one, is over.
    pub(super) fn enter_gather(&mut self, now: Instant, outputs: &mut Outputs) {
        self.begin_gather(now);
        self.say_first(now, outputs);
    }

    /// The same, without a word yet.
    fn begin_gather(&mut self, now: Instant) {
        for timer in [Timer::Token, Timer::TokenRetransmit, Timer::Hold, Timer::Pace, Timer::Heartbeat] {
            self.timers.stop(timer);
        }
        self.timers.stop(Timer::Throttle);
        self.timers.stop(Timer::MergeDetect);
        self.timers.stop(Timer::Probe);
        self.counters.gathered += 1;
        self.counters.gathered_in_vain += 1;
        self.flow.held = None;
        if let Some(member) = self.stall.end() {
            let peers = if member == self.me { self.ring_members().to_vec() } else { vec![member] };
            self.backoff.stalled(peers.into_iter().filter(|node| *node != self.me), now);
        }
        match self.state {
            State::Commit(_) | State::Recovery(_) => self.forming.again(now),
            _ => self.forming.begin(self.me, &self.members, now),
        }
        self.state = State::Gather;
        self.timers.set(Timer::Consensus, now.after(self.config.consensus));
    }

    /// The first join of a gathering.
    fn say_first(&mut self, now: Instant, outputs: &mut Outputs) {
        self.forming.review(now, self.grace());
        match self.chance(self.config.send_join.0) {
            0 => self.send_join(now, outputs),
            wait => self.timers.set(Timer::Join, now.after(Span(wait))),
        }
        self.when_all_agree(now, outputs);
    }

    /// How long a node waits before it says the same again.
    fn join_interval(&self) -> Span {
        let interval = self.config.join.0 * (self.forming.known_nodes() as u64 / JOINS_OF_ONE_INTERVAL);
        Span(interval.min(self.config.consensus.0 / JOINS_IN_TIME).max(self.config.join.0))
    }

    /// The least time between joins that report a change. Without it, each peer's first join would trigger one to all.
    fn join_gap(&self) -> Span {
        let nodes = self.forming.known_nodes() as u64;
        // The time to exchange one round of joins grows with the square of the nodes.
        Span((JOIN_GAP.0 * nodes * (nodes / 2).max(1)).min(self.join_interval().0 / 4))
    }

    fn grace(&self) -> Span {
        Span(JOINS_MISSED * self.join_interval().0)
    }

    /// What is known has changed, or time has passed: says so, if it changes what this node says,
    /// and goes on if all agree.
    fn review(&mut self, now: Instant, outputs: &mut Outputs) {
        let earliest = self.said_at.after(self.join_gap());
        if self.forming.has_many_conflicts() {
            // The join timer reviews everything that has arrived by then at once.
            return self.timers.set(Timer::Join, earliest.max(now));
        }
        if self.forming.review(now, self.grace()) {
            if earliest <= now {
                self.send_join(now, outputs);
            } else {
                self.timers.set(Timer::Join, earliest);
            }
        }
        self.when_all_agree(now, outputs);
    }

    /// Says whom this node sees, and again after a while.
    pub(super) fn send_join(&mut self, now: Instant, outputs: &mut Outputs) {
        if !matches!(self.state, State::Gather) {
            return;
        }
        self.timers.set(Timer::Join, now.after(self.join_interval()));
        self.said_at = now;
        if self.has_peers {
            let (join, hearing) = self.forming.say(self.ring.seq);
            Self::send_join_message(&join, Some(&hearing), outputs);
        }
    }

    /// The join message is due again.
    pub(super) fn on_join_timer(&mut self, now: Instant, outputs: &mut Outputs) {
        self.forming.review(now, self.grace());
        self.send_join(now, outputs);
        self.when_all_agree(now, outputs);
    }

    /// Says that this node leaves: a join without it, in which it counts as failed.
    pub(super) fn send_leave(&self, outputs: &mut Outputs) {
        let (mut proc, mut failed) = match self.state {
            State::Operational => (self.members.clone(), Vec::new()),
            _ => {
                let (join, _) = self.forming.say(self.ring.seq);
                (join.proc, join.failed)
            }
        };
        proc.retain(|node| *node != self.me);
        failed.push(self.me);
        let leave = Join { from: self.me, leaves: true, proc, failed, ring_seq: self.ring.seq };
        Self::send_join_message(&leave, None, outputs);
    }

    fn send_join_message(join: &Join, hearing: Option<&Hearing>, outputs: &mut Outputs) {
        let mut out = Vec::new();
        join.encode(Order::NATIVE, &mut out);
        if let Some(hearing) = hearing {
            hearing.encode(&join.proc, &mut out);
        }
        Self::send(outputs, NodeId(0), Bytes::from(out));
    }

    /// If everyone who is left says the same: the lowest starts the commit token, or the ring
    /// has one member.
    fn when_all_agree(&mut self, now: Instant, outputs: &mut Outputs) {
        if !matches!(self.state, State::Gather) || !self.forming.all_agree() && self.rules.on(Mutation::Consensus) {
            return;
        }
        let wanted = self.forming.wanted();
        if wanted == [self.me] {
            self.install_alone(now, outputs);
        } else if wanted.first() == Some(&self.me) {
            self.start_commit(wanted.to_vec(), now, outputs);
        }
    }

    /// This node does not receive what others do: it says so and goes on alone.
    pub(super) fn give_up_self(&mut self, now: Instant, outputs: &mut Outputs) {
        let (proc, failed) = (self.members.clone(), vec![self.me]);
        let join = Join { from: self.me, leaves: false, proc, failed, ring_seq: self.ring.seq };
        Self::send_join_message(&join, None, outputs);
        self.begin_gather(now);
        self.install_alone(now, outputs);
    }

    /// The number of the next ring that this node founds.
    pub(super) fn next_ring(&self) -> RingId {
        RingId { rep: self.me, seq: self.seen_seq + number::STEP }
    }

    /// A frame with a join or leave message; `None` if it makes no sense.
    pub(super) fn on_join_frame(
        &mut self,
        frame: &[u8],
        header: FrameHeader,
        now: Instant,
        outputs: &mut Outputs,
    ) -> Option<()> {
        let gathers = matches!(self.state, State::Gather) && self.dozed.is_none_or(|at| at != now);
        if gathers && self.forming.hears_again(header.node, frame, now) {
            return Some(());
        }
        let join = Join::decode(frame, header.order).ok()?;
        if self.on_join(&join, Hearing::decode(frame, &join), now, outputs) {
            self.forming.came_as(join.from, frame);
        }
        Some(())
    }

    /// A join or leave message; whether it was taken into account.
    fn on_join(&mut self, join: &Join, hearing: Option<Hearing>, now: Instant, outputs: &mut Outputs) -> bool {
        if join.from == self.me || join.from == NodeId(0) || join.ring_seq > number::MAX {
            return false;
        }
        if join.leaves && join.ring_seq >= self.member_ring.seq && self.members.contains(&join.from) {
            self.leaves.record(join.from);
        }
        // A node that was stopped reads what was meant for its former self.
        if self.dozed.is_some_and(|at| at == now) {
            return false;
        }
        self.seen_seq = number::follow(self.seen_seq, join.ring_seq);
        let is_current = |members: &[NodeId]| members.contains(&join.from) && join.ring_seq >= self.ring.seq;
        let counts = match &self.state {
            State::Operational if self.backoff.ignores_join(join, self.me, now) => false,
            // A node of the original joins for any sign of life of a ring that it cannot be on.
            State::Operational if hearing.is_none() && self.apart.says_nothing(join, self.me) => false,
            State::Operational => self.is_worth_a_new_ring(join, now),
            State::Gather => true,
            State::Commit(members) => is_current(members),
            State::Recovery(recovery) => is_current(&recovery.members),
            State::Idle | State::Left => false,
        };
        if !counts {
            return false;
        }
        if matches!(self.state, State::Gather) {
            // What only time changes is looked at whenever this node speaks.
            if self.forming.take(join, hearing, now) {
                self.review(now, outputs);
            }
        } else {
            self.begin_gather(now);
            self.forming.take(join, hearing, now);
            self.say_first(now, outputs);
        }
        true
    }

    /// Whether a join breaks the ring that this node is on.
    fn is_worth_a_new_ring(&self, join: &Join, now: Instant) -> bool {
        if self.members.contains(&join.from) {
            return join.ring_seq >= self.ring.seq && !join.failed.contains(&self.me);
        }
        // Whoever has given up a member will think better of it, or cannot come.
        let wants_all = !join.failed.iter().any(|node| self.members.contains(node));
        wants_all && !join.leaves && !self.is_settling(now) && !self.apart.is_old_word(join.from, now)
    }

    /// The ring was installed here a moment ago, and perhaps not yet everywhere.
    /// Strangers say again that they are there.
    fn is_settling(&self, now: Instant) -> bool {
        self.is_operational() && self.syncing && now < self.settles_by
    }

    /// Something came of somebody who is not on this ring.
    pub(super) fn on_stranger(&mut self, node: NodeId, now: Instant, outputs: &mut Outputs) {
        match self.state {
            State::Operational if !self.is_settling(now) => {
                self.begin_gather(now);
                self.forming.hear(node, now);
                self.say_first(now, outputs);
            }
            State::Gather if self.forming.hear(node, now) => self.review(now, outputs),
            _ => {}
        }
    }

    /// Looks for rings that this node does not know of.
    pub(super) fn look_for_others(&mut self, now: Instant, outputs: &mut Outputs) {
        if self.is_operational() && self.ring.rep == self.me && self.has_peers {
            self.send_merge_detect(now, outputs);
            if self.members.len() == 1 {
                self.timers.set(Timer::MergeDetect, now.after(self.config.merge));
            }
        }
    }

    /// Those of whom nothing came, or who do not agree, are given up.
    pub(super) fn on_consensus_timeout(&mut self, now: Instant, outputs: &mut Outputs) {
        if !matches!(self.state, State::Gather) {
            return;
        }
        self.counters.disagreed += 1;
        self.forming.expire(now, self.config.consensus);
        let again = self.forming.deadline(self.config.consensus).max(now.after(self.config.join));
        self.timers.set(Timer::Consensus, again);
        self.review(now, outputs);
    }

    /// The token did not come.
    pub(super) fn on_token_loss(&mut self, what: &str, now: Instant, outputs: &mut Outputs) {
        match self.state {
            State::Operational if self.members.len() > 1 => {
                self.counters.token_lost += 1;
                let text = format!("A processor failed, forming new configuration ({what})");
                Self::log(outputs, LogLevel::Warning, text);
                self.enter_gather(now, outputs);
            }
            State::Commit(_) => {
                self.counters.commit_lost += 1;
                self.enter_gather(now, outputs);
            }
            State::Recovery(_) => {
                self.counters.recovery_lost += 1;
                self.enter_gather(now, outputs);
            }
            _ => {}
        }
    }
}
