//! Decides whether a ring is quorate (its *verdict*) if all members are evensong nodes that send a [`Report`].
//!
//! A ballot is a replicated state machine. Its only inputs are the ring's messages in agreed order and the end of
//! synchronization, so all members reach the same verdicts. A verdict must never depend on a node's local state.
//!
//! Terms used here (see also [`history`](super::history)):
//!
//! - A *primary* is a ring that was quorate.
//! - The *basis* is the number of votes of which a majority is needed, normally the expected votes.
//! - The *holder* is the tie-breaker node: under `auto_tie_breaker`, the half of the cluster that has it wins a tie.
//! - A threshold is *lowered* if `last_man_standing` has reduced the expected votes.
//! - A member is *fresh* if it has not been quorate since its start, so that it knows of primaries only from its disk.

use evensong_proto::ids::NodeId;

use super::history::{Epoch, Objections};
use super::nodes::{flag, Votes, DEVICE_ID};
use super::report::{claim, Report};
use super::state::{LocalState, Recount};
use super::wire::Message;
use super::{log_wait, Policy};
use crate::service::context::Context;

/// The state of one member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Entry {
    node: NodeId,
    expected: u32,
    /// Its report, updated by each decision of the ring.
    report: Report,
    votes: u32,
    device_flags: u32,
    quorate: bool,
    /// Whether `wait_for_all` withholds quorum from this member.
    waiting: bool,
    /// Whether the member has announced its shutdown under `allow_downscale`. Its votes then no longer count.
    left: bool,
}

impl Entry {
    /// The expected votes, without a lowered value that the member has only restored from its disk.
    fn own_expected(&self) -> u32 {
        if self.report.claims(claim::RESTORED_BASIS) {
            return self.expected.max(self.report.configured);
        }
        self.expected
    }

    /// Turns the entry of a fresh member into the one that it would have without its stored memory.
    fn forget(&mut self) {
        if self.report.claims(claim::RESTORED_BASIS) {
            self.expected = self.own_expected();
            self.report.basis = self.expected;
            self.report.flags &= !claim::LOWERED;
        }
        let has_holder = self.report.claims(claim::HAS_FIRST_LISTED);
        let tie = if has_holder { Epoch::default() } else { Epoch::START };
        self.report.epoch = Epoch::START;
        self.report.objections = Objections { tie, minority: Epoch::START, rival: Epoch::default() };
        self.report.primary_votes = 0;
        self.report.absent_holder = None;
    }
}

/// What the ring has decided.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Decision {
    /// The verdict.
    pub quorate: bool,
    /// Whether `wait_for_all` withholds quorum.
    waiting: bool,
    /// Votes present.
    pub total: u32,
    /// Votes needed without a tie-breaker.
    needed: u32,
    pub expected: u32,
    basis: u32,
    /// The tie-breaker node, if the ring has half of the votes and loses the tie because that node is absent.
    pub awaited_holder: Option<NodeId>,
}

/// A change that applies to all members. If it arrives during synchronization, it is deferred until the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Command {
    Expect(u32),
    Votes(NodeId, u32),
    CancelWait,
    Leave(NodeId),
    /// `last_man_standing_window` has expired, so the expected votes fall to those present.
    Lower,
}

impl Command {
    fn supersedes(self, earlier: Command) -> bool {
        match (self, earlier) {
            (Command::Expect(_), Command::Expect(_)) => true,
            (Command::Votes(node, _), Command::Votes(other, _)) => node == other,
            _ => self == earlier,
        }
    }
}

/// The votequorum state of one ring, equal on all its members.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Ballot {
    members: Vec<NodeId>,
    entries: Vec<Entry>,
    deferred: Vec<Command>,
    decision: Option<Decision>,
}

impl Ballot {
    /// An empty ballot for a new ring.
    pub fn new(members: &[NodeId]) -> Ballot {
        Ballot { members: members.to_vec(), ..Ballot::default() }
    }

    /// The latest decision. It is `None` during synchronization, and if a member runs corosync or evensong 0.1.0.
    pub fn decision(&self) -> Option<Decision> {
        self.decision
    }

    fn device_votes(&self) -> u32 {
        self.reports().map(|report| report.device_votes).max().unwrap_or(0)
    }

    /// Applies a delivered message. The caller drops reports that describe another ring.
    pub fn record(&mut self, origin: NodeId, message: &Message) {
        match *message {
            Message::NodeInfo { node, votes, expected, flags, report: Some(report) }
                if node == origin && self.members.contains(&node) =>
            {
                let (quorate, waiting) = (flags & flag::QUORATE != 0, flags & flag::WAITING != 0);
                let device_flags = flags & flag::OF_DEVICE;
                self.enter(Entry { node, expected, report, votes, device_flags, quorate, waiting, left: false });
                if flags & flag::LEAVING != 0 {
                    self.submit(Command::Leave(node));
                } else if report.claims(claim::WINDOW_EXPIRED) {
                    self.submit(Command::Lower);
                } else if self.decision.is_some() {
                    self.decide();
                }
            }
            Message::Expect { votes, .. } if votes > 0 => self.submit(Command::Expect(votes)),
            Message::Votes { node, votes } if node == DEVICE_ID || self.members.contains(&node) => {
                self.submit(Command::Votes(node, votes));
            }
            Message::CancelWait { .. } => self.submit(Command::CancelWait),
            _ => {}
        }
    }

    /// Synchronization has ended. Reaches the first decision if all members have reported.
    pub fn close(&mut self) {
        if self.entries.len() < self.members.len() {
            return;
        }
        // If the members differ in the device's votes, the value of those that are already quorate prevails.
        let quorate_device_votes =
            self.entries.iter().filter(|entry| entry.quorate).map(|entry| entry.report.device_votes).max();
        let votes = quorate_device_votes.unwrap_or_else(|| self.device_votes());
        self.entries.iter_mut().for_each(|entry| entry.report.device_votes = votes);
        self.decide();
        for command in std::mem::take(&mut self.deferred) {
            self.submit(command);
        }
    }

    fn enter(&mut self, new: Entry) {
        match self.entries.binary_search_by_key(&new.node, |entry| entry.node) {
            Err(at) => self.entries.insert(at, new),
            Ok(at) if self.decision.is_none() => self.entries[at] = new,
            Ok(at) => {
                // The ring may have made further decisions since the message was sent. So take only the sender's votes
                // and options from it, and keep the fields that decisions update.
                let old = self.entries[at];
                let Report { epoch, objections, primary_votes, basis, absent_holder, .. } = old.report;
                let flags = new.report.flags & !claim::OF_RESTART | old.report.flags & claim::OF_RESTART;
                let report = Report { flags, epoch, objections, primary_votes, basis, absent_holder, ..new.report };
                let waiting = old.waiting && report.claims(claim::WAIT_FOR_ALL);
                self.entries[at] = Entry { votes: new.votes, device_flags: new.device_flags, report, waiting, ..old };
            }
        }
    }

    fn submit(&mut self, command: Command) {
        let Some(decision) = self.decision else {
            self.deferred.retain(|earlier| !command.supersedes(*earlier));
            self.deferred.push(command);
            return;
        };
        let tracked = self.reports().map(|report| report.tracked).min().unwrap_or(0);
        for entry in &mut self.entries {
            match command {
                Command::Expect(votes) => {
                    (entry.expected, entry.report.basis) = (votes.max(tracked), votes.max(tracked));
                    entry.report.floor = if entry.report.floor > 0 { votes } else { 0 };
                    entry.report.flags &= !(claim::LOWERED | claim::RESTORED_BASIS);
                }
                Command::Votes(DEVICE_ID, votes) => entry.report.device_votes = votes,
                Command::Votes(node, votes) if node == entry.node => entry.votes = votes,
                Command::CancelWait => {
                    entry.waiting = false;
                    entry.report.objections.rival = Epoch::default();
                    entry.report.flags &= !claim::LOWERED;
                }
                Command::Leave(node) if node == entry.node => entry.left = true,
                _ => {}
            }
        }
        // Only a quorate ring lowers its expected votes, because an inquorate one must not gain quorum by shrinking.
        if decision.quorate && matches!(command, Command::Leave(_) | Command::Lower) {
            let floor = self.reports().map(|report| report.floor).min().unwrap_or(0).min(decision.basis);
            let present = self.votes_of(|_| true);
            if present > 0 {
                for entry in &mut self.entries {
                    (entry.expected, entry.report.basis) = (present, present.max(floor));
                }
            }
        }
        self.decide();
    }

    fn reports(&self) -> impl Iterator<Item = &Report> {
        self.entries.iter().map(|entry| &entry.report)
    }

    fn all_claim(&self, bit: u32) -> bool {
        self.reports().all(|report| report.claims(bit))
    }

    fn any_device(&self, flags: u32) -> bool {
        self.entries.iter().any(|entry| !entry.left && entry.device_flags & flags == flags)
    }

    fn votes_of(&self, selected: impl Fn(&Entry) -> bool) -> u32 {
        let voters = self.entries.iter().filter(|entry| !entry.left && selected(entry));
        voters.fold(0, |sum, entry| sum.saturating_add(entry.votes))
    }

    /// The highest basis among the selected members, and the expected votes of the member that has it.
    fn highest(&self, selected: impl Fn(&Entry) -> bool) -> Option<(u32, u32)> {
        self.entries.iter().filter(|entry| selected(entry)).map(|entry| (entry.report.basis, entry.expected)).max()
    }

    /// Reaches a verdict and updates the entries of all members with it.
    fn decide(&mut self) {
        let known = self.votes_of(|_| true).saturating_add(self.device_votes());
        for entry in &mut self.entries {
            entry.expected = entry.expected.max(known);
            entry.report.basis = entry.report.basis.max(entry.expected);
        }
        let decision = self.count();
        for entry in &mut self.entries {
            let report = &mut entry.report;
            entry.quorate = decision.quorate;
            entry.waiting = !decision.quorate && report.claims(claim::WAIT_FOR_ALL);
            if decision.quorate {
                (entry.expected, report.basis) = (decision.expected, decision.basis);
                // This ring is the latest primary now, and all members belong to it. The largest possible epoch
                // represents it, so that it is later than every primary in the reports.
                report.epoch = Epoch(u64::MAX);
                report.flags &= !claim::OF_RESTART;
                let tie = if report.claims(claim::KEEPS_HOLDER) { Epoch::default() } else { report.epoch };
                report.objections = Objections { tie, ..Objections::default() };
            }
            if report.tracked > 0 {
                report.tracked = report.tracked.max(entry.expected);
            }
        }
        self.decision = Some(decision);
    }

    /// Counts the votes. A stored memory may be incomplete or outdated, so it has only a veto: the ring must be quorate
    /// both with and without the memory of its fresh members.
    fn count(&self) -> Decision {
        let informed = Count::new(self).decision();
        let has_fresh_member = self.reports().any(|report| report.claims(claim::FRESH));
        if !has_fresh_member || !self.all_claim(claim::TELLS_FRESH) {
            return informed;
        }

        let mut ballot = self.clone();
        for entry in ballot.entries.iter_mut().filter(|entry| entry.report.claims(claim::FRESH)) {
            entry.forget();
        }
        let forgetful = Count::new(&ballot).decision();
        if !forgetful.quorate {
            return Decision { awaited_holder: informed.awaited_holder.or(forgetful.awaited_holder), ..forgetful };
        }
        if self.has_whole_quorate_ring() {
            return forgetful;
        }
        if !informed.quorate || informed.basis > forgetful.basis {
            return informed;
        }
        forgetful
    }

    /// Whether all members of some primary are present, and still quorate in it. A veto against their growing ring would
    /// protect nothing. A later primary can then exist only because an operator has declared its members dead, and that
    /// is the ring which such a node remembers when it boots.
    fn has_whole_quorate_ring(&self) -> bool {
        self.entries.iter().filter(|entry| entry.quorate).any(|member| {
            let is_companion = |entry: &Entry| entry.quorate && entry.report.epoch == member.report.epoch;
            self.votes_of(is_companion) >= member.report.primary_votes
        })
    }

    /// Copies the decision into the local node's state. Returns true if the verdict has changed.
    fn adopt(&self, state: &mut LocalState, context: &mut Context<'_>) -> bool {
        let decision = self.decision.expect("the ballot must have a decision");
        for entry in &self.entries {
            if let Some(voter) = state.nodes.get_mut(entry.node) {
                voter.expected = entry.own_expected();
            }
            if entry.node == context.config.node {
                state.threshold.held_basis = if entry.report.basis > entry.expected { entry.report.basis } else { 0 };
            }
        }
        state.threshold.needed = decision.needed;
        state.track_expected(context);
        if decision.waiting {
            log_wait(decision.total, decision.expected, context);
        } else if decision.quorate && decision.total >= decision.needed {
            state.record_id_range(context);
        }
        state.set_verdict(decision.quorate, context)
    }
}

impl Policy for Ballot {
    fn deliver(&mut self, state: &mut LocalState, origin: NodeId, message: &Message, context: &mut Context<'_>) {
        let before = self.decision;
        self.record(origin, message);
        let updated = match *message {
            Message::NodeInfo { node, votes, flags, .. } if node != DEVICE_ID => {
                state.nodes.update(node, votes, None, flags)
            }
            _ => state.apply_command(message, context),
        };
        if updated {
            state.raise_expected(context);
        }
        // Adopt an unchanged decision only for these commands. After another message, adopting it would undo a local
        // change of the expected votes whose message is still in flight.
        let overrides = matches!(message, Message::Expect { .. } | Message::CancelWait { .. });
        if (overrides || self.decision != before) && self.adopt(state, context) {
            state.announce(context);
        }
    }

    fn conclude(&mut self, state: &mut LocalState, context: &mut Context<'_>) {
        state.nodes.device_votes = self.device_votes();
        self.adopt(state, context);
    }

    fn expire_lms_window(&mut self, state: &mut LocalState, context: &mut Context<'_>) {
        // As in corosync, this node lowers its threshold at once. It does not wait for the delivery of the message
        // below, so the threshold falls even if the token is already lost.
        state.update_threshold(Recount::DropAbsent, context);
        state.send_nodeinfo(claim::WINDOW_EXPIRED, context);
    }
}

/// One evaluation of a ballot.
struct Count<'a> {
    ballot: &'a Ballot,
    /// The newest primary that any member remembers.
    latest: Epoch,
    /// The quorum device's votes if it has cast them, and otherwise 0. The device's arbiter grants its vote to a whole
    /// ring, so a vote that is cast on one member counts for all members.
    cast: u32,
    total: u32,
    /// Whether the latest primary had a lowered threshold.
    lowered: bool,
    /// Whether the ring contains the tie-breaker node of the latest primary.
    has_tie_breaker_node: bool,
    /// Whether the ring lacks a majority of the latest primary.
    minority: bool,
    /// Whether the nodes outside the ring are a majority of the latest primary.
    rival: bool,
}

impl<'a> Count<'a> {
    fn new(ballot: &'a Ballot) -> Count<'a> {
        let latest = ballot.reports().map(|report| report.epoch).max().unwrap_or(Epoch::START);
        let current = || ballot.reports().filter(|report| report.epoch == latest);
        // If the ring has a majority of the latest primary, including its tie-breaker node, no newer primary can exist,
        // because one of those members would know of it. In that case (`certain`), the objections of members that
        // remember an older primary are ignored.
        let lacks_holder = |report: &Report| report.claims(claim::TIE_BREAKER) && report.objections.tie >= latest;
        let latest_primary_votes = ballot.votes_of(|entry| entry.report.epoch == latest);
        let certain = current().all(|report| latest_primary_votes > report.primary_votes / 2 && !lacks_holder(report));
        let relevant = || ballot.reports().filter(|report| !certain || report.epoch == latest);
        let cast = if ballot.any_device(flag::DEVICE_VOTES) { ballot.device_votes() } else { 0 };
        Count {
            ballot,
            latest,
            cast,
            total: ballot.votes_of(|_| true).saturating_add(cast),
            lowered: latest > Epoch::START && current().any(|report| report.claims(claim::LOWERED)),
            has_tie_breaker_node: ballot.reports().all(|report| report.objections.tie < latest),
            minority: relevant().any(|report| report.objections.minority >= latest),
            rival: relevant().any(|report| report.objections.rival >= latest),
        }
    }

    /// Members can differ in their expected votes. Tries each value that the ring may validly use, until one gives
    /// quorum.
    fn decision(&self) -> Decision {
        let ballot = self.ballot;
        let highest = ballot.highest(|_| true).unwrap_or_default();
        let strictest = self.evaluate(highest, self.total);
        if self.lowered && self.minority {
            // A lowered threshold holds only for a majority of the primary that lowered it. This ring lacks that
            // majority, so it must reach the threshold of the full configuration.
            let full = ballot.reports().map(|report| report.configured).fold(highest.0, u32::max);
            let decision = self.evaluate((full, full), self.total);
            return if decision.quorate || strictest.quorate { decision } else { strictest };
        }
        let is_current = |entry: &Entry| self.latest > Epoch::START && entry.report.epoch == self.latest;
        // The ring may inherit the threshold of members that are already quorate. Once a threshold has been lowered,
        // the ring may inherit only the threshold of the latest primary. A member that misses the end of this
        // synchronization keeps the lowered threshold. If the others adopted an outdated member's threshold instead,
        // they would not know of that any more, and both sides of a later split could be quorate.
        let has_lapsed = |entry: &Entry| !is_current(entry) && (self.lowered || entry.report.claims(claim::LOWERED));
        let inherited = [
            ballot.highest(|entry| entry.quorate && !has_lapsed(entry)),
            ballot.highest(|entry| is_current(entry) && (entry.quorate || self.lowered)),
        ];
        let inherited = inherited.into_iter().flatten().map(|threshold| self.evaluate(threshold, self.total));
        // A member whose outdated configuration gives it a higher basis must not block members that would be quorate by
        // themselves. So try each member's basis that is below the highest, and count only the votes of the members
        // whose own basis is no higher. A basis is skipped if it is below the tracked expected votes of any member, or
        // below the basis of a member of the latest primary.
        let decide_on_lower_basis = || {
            let known = ballot.highest(is_current).map_or(0, |(basis, _)| basis);
            let least = ballot.reports().map(|report| report.tracked).fold(known, u32::max);
            let lower = ballot.entries.iter().filter(|entry| (least..highest.0).contains(&entry.report.basis));
            let decisions = lower.map(|entry| {
                let support = ballot.votes_of(|other| other.report.basis <= entry.report.basis);
                self.evaluate((entry.report.basis, entry.expected), support.saturating_add(self.cast))
            });
            decisions.filter(|decision| decision.quorate).max_by_key(|decision| decision.basis)
        };
        inherited
            .chain([strictest])
            .find(|decision| decision.quorate)
            .or_else(decide_on_lower_basis)
            .unwrap_or(strictest)
    }

    /// The verdict if `support` votes are counted against this basis and these expected votes.
    fn evaluate(&self, (basis, expected): (u32, u32), support: u32) -> Decision {
        let Count { ballot, total, .. } = *self;
        let nodes = ballot.entries.iter().filter(|entry| !entry.left).count() as u32;
        let votes = Votes { total, voters: nodes + u32::from(ballot.any_device(flag::DEVICE_VOTES)), expected: basis };
        let needed = votes.needed(0, ballot.all_claim(claim::TWO_NODE));

        let ties = ballot.all_claim(claim::TIE_BREAKER);
        // With an odd basis, half is rounded down: a ring with 2 of 5 votes can win a tie.
        let odd_ties = ties && !basis.is_multiple_of(2) && ballot.all_claim(claim::ODD_TIES);
        let may_tie = ties && basis.is_multiple_of(2) || odd_ties && !self.minority;
        let is_tie = may_tie && support == basis / 2;
        let wins_tie = is_tie && self.has_tie_breaker_node;

        // The absent part of the latest primary may be quorate without a majority of the cluster: through a lowered
        // threshold, or by winning a tie with an odd basis. In that case `wait_for_all` applies again.
        let contested = self.rival && (self.lowered || odd_ties && !self.has_tie_breaker_node && total <= needed);
        let waits = |entry: &Entry| entry.waiting || contested && entry.report.claims(claim::WAIT_FOR_ALL);
        let awaited = if contested { basis } else { expected };
        let waiting = total < awaited && ballot.entries.iter().all(waits);

        let enough = support >= needed || wins_tie || ballot.any_device(flag::DEVICE_VOTES | flag::DEVICE_WINS);
        let lacks_only_holder = is_tie && !enough && !waiting;
        let awaited_holder = if lacks_only_holder { self.absent_holder() } else { None };
        Decision { quorate: enough && !waiting, waiting, total, needed, expected, basis, awaited_holder }
    }

    /// The tie-breaker node of the newest primary that objects to a tie, if a member names it.
    fn absent_holder(&self) -> Option<NodeId> {
        let objecting = self.ballot.reports().filter(|report| report.objections.tie >= self.latest);
        let named = objecting.filter(|report| report.absent_holder.is_some());
        named.max_by_key(|report| report.objections.tie)?.absent_holder
    }
}
