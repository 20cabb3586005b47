//! Counting: how many votes are needed now, whether they are here, and who has to know.

use evensong_proto::ids::NodeId;
use evensong_proto::votequorum::{Event, NodeState};
use evensong_proto::Value;

use super::ballot::Decision;
use super::decision::{needed, Bounds, Half, Votes};
use super::history::History;
use super::nodes::flag;
use super::report::claim;
use super::settings::TieBreaker;
use super::{show, Votequorum};
use crate::output::{LogLevel, Output};
use crate::service::context::{Context, Verdict};

/// How the number of votes needed may change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Change {
    /// It may only grow.
    Grows,
    /// It is what comes out.
    Free,
    /// It is what those who are here need; nobody else counts any more.
    ToThoseHere,
}

fn log_wait(total: u32, expected: u32, context: &mut Context<'_>) {
    let text = format!(
        "Waiting for all cluster members. Current votes: {total} expected_votes: {expected} \
         (no quorum until all nodes have joined: wait_for_all)"
    );
    context.log(LogLevel::Notice, "VOTEQ", text);
}

impl Votequorum {
    /// The device's votes, if it votes for this node.
    pub(super) fn device_vote(&self) -> Option<u32> {
        (self.nodes.me().flags & flag::DEVICE_VOTES != 0).then_some(self.device.votes)
    }

    /// Counts again, and tells programs if the verdict is another one. While a change of
    /// membership is worked off not all are known yet: the verdict stays until its end.
    pub(super) fn count(&mut self, change: Change, context: &mut Context<'_>) {
        if self.ballot.decision().is_some() {
            self.grow(context);
            return;
        }
        let total = self.tally(change, context);
        if !self.changing && self.judge(total, context) {
            self.announce(context);
        }
    }

    /// The change of membership is worked off: everyone has introduced themselves.
    pub(super) fn conclude(&mut self, context: &mut Context<'_>) {
        self.changing = false;
        self.reported = false;
        let (released, inherited) = (std::mem::take(&mut self.released), self.inherited.take());
        self.ballot.conclude();
        if let Some(decision) = self.ballot.decision() {
            self.device.votes = self.ballot.device_votes();
            self.adopt(decision, context);
        } else {
            self.warn_of_mixed_ring(context);
            if released {
                self.set_waits(false, context);
            }
            // The threshold is that of the quorate members, whatever the order in which members reported.
            let inherited = inherited.filter(|_| !(self.quorate && self.settings.allow_downscale));
            if let Some(expected) = inherited {
                self.expect(expected.max(self.nodes.votes(Some(self.device.votes)).total));
            }
            let total = self.tally(if inherited.is_some() { Change::Free } else { Change::Grows }, context);
            self.judge(total, context);
        }
        self.announce(context);
    }

    fn warn_of_mixed_ring(&mut self, context: &mut Context<'_>) {
        let is_list = matches!(&self.settings.tie_breaker, Some(TieBreaker::Nodes(list)) if list.len() > 1);
        if is_list && !std::mem::replace(&mut self.warned, true) {
            let text = "quorum.auto_tie_breaker_node lists several nodes, and this ring has members that run corosync \
                        or evensong 0.1.0: both halves of a split can become quorate. Upgrade all nodes, or list one node";
            context.log(LogLevel::Warning, "VOTEQ", text.to_owned());
        }
    }

    /// Makes the ring's decision this node's state; true if the verdict has changed.
    pub(super) fn adopt(&mut self, decision: Decision, context: &mut Context<'_>) -> bool {
        for entry in self.ballot.entries() {
            if let Some(known) = self.nodes.get_mut(entry.node) {
                known.expected = entry.expected;
            }
            if entry.node == context.config.node {
                self.held_basis = if entry.report.basis > entry.expected { entry.report.basis } else { 0 };
            }
        }
        self.needed = decision.needed;
        self.track(context);
        if decision.waiting {
            log_wait(decision.total, decision.expected, context);
        } else if decision.quorate && decision.total >= decision.needed {
            self.note_ends(context);
        }
        self.set_verdict(decision.quorate, context)
    }

    /// `last_man_standing_window` has expired in a quorate ring.
    pub(super) fn end_window(&mut self, context: &mut Context<'_>) {
        if self.ballot.decision().is_none() {
            return self.count(Change::ToThoseHere, context);
        }
        // As with corosync, it takes effect here even if the token is already lost.
        self.tally(Change::ToThoseHere, context);
        self.send_nodeinfo(claim::WINDOW_EXPIRED, context);
    }

    /// Raises the expected votes to those present, and returns the latter.
    fn grow(&mut self, context: &mut Context<'_>) -> Votes {
        // The device's votes belong to the cluster whether they are for this partition or not.
        let all = self.nodes.votes((self.device.votes > 0).then_some(self.device.votes));
        if all.total > self.nodes.me().expected {
            self.nodes.me_mut().expected = all.total;
            self.tell_expected(context);
        }
        self.track(context);
        all
    }

    /// How many votes are needed; returns those that are here.
    fn tally(&mut self, change: Change, context: &mut Context<'_>) -> u32 {
        let all = self.grow(context);
        let here = if change == Change::ToThoseHere { all.voters } else { 0 };
        let expected = if self.settings.allow_downscale && here > 0 { here.max(self.floor) } else { here };
        let least = if change == Change::Grows { self.needed } else { 0 };
        let votes = self.nodes.votes(self.device_vote());
        self.needed = needed(votes, Bounds { expected, least, two_node: self.two_node() });
        if change != Change::Grows {
            self.held_basis = if expected > here { expected } else { 0 };
        }
        if here > 0 {
            self.expect(here);
        }
        votes.total
    }

    /// All members expect this many votes.
    pub(super) fn expect(&mut self, votes: u32) {
        if votes > 0 {
            self.nodes.members_mut().for_each(|known| known.expected = votes);
        }
    }

    /// Remembers the highest number of expected votes, also beyond the life of this node.
    fn track(&mut self, context: &mut Context<'_>) {
        let expected = self.nodes.me().expected;
        if self.settings.tracking && expected > self.tracked {
            self.tracked = expected;
            context.outputs.push_back(Output::StoreExpectedVotes { votes: expected });
        }
        if self.settings.tracking {
            show(context, "ev_tracking_barrier", Value::U32(self.tracked));
        }
    }

    /// Whether this partition may act; true if that has changed.
    fn judge(&mut self, total: u32, context: &mut Context<'_>) -> bool {
        let expected = self.nodes.me().expected;
        if self.settings.wait_for_all && self.waits {
            if total != expected {
                log_wait(total, expected, context);
                return false;
            }
            self.set_waits(false, context);
        }
        let enough = total >= self.needed;
        if enough {
            self.note_ends(context);
        }
        let quorate = enough || self.breaks_tie(total, expected, !context.all_ours) || self.device_decides();
        self.set_verdict(quorate, context)
    }

    fn note_ends(&mut self, context: &mut Context<'_>) {
        let (lowest, highest) = self.nodes.ends();
        self.ends = Some((lowest, highest));
        show(context, "lowest_node_id", Value::U32(lowest.0));
        show(context, "highest_node_id", Value::U32(highest.0));
    }

    /// Every verdict passes through here; true if it has changed.
    pub(super) fn set_verdict(&mut self, quorate: bool, context: &mut Context<'_>) -> bool {
        if let Some(withheld) = &mut self.withheld {
            *withheld = quorate;
            return false;
        }
        if quorate {
            self.history = History::starting_at(self.as_primary());
        }
        let changed = std::mem::replace(&mut self.quorate, quorate) != quorate;
        if self.settings.wait_for_all {
            self.set_waits(!quorate, context);
        }
        changed
    }

    fn breaks_tie(&self, total: u32, expected: u32, with_corosync: bool) -> bool {
        let Some(tie_breaker) = &self.settings.tie_breaker else { return false };
        let voters: Vec<NodeId> = self.nodes.members().map(|known| known.node).collect();
        let (needed, ends) = (self.needed, self.ends);
        let (members, before, had_quorum) = (&self.members, &self.before, &self.had_quorum);
        let gone = self.before.iter().filter(|node| !members.contains(node)).filter_map(|node| self.nodes.get(*node));
        let gone = gone.fold(0_u32, |votes, known| votes.saturating_add(known.votes));
        Half { total, expected, needed, voters: &voters, members, before, gone, had_quorum, ends, with_corosync }
            .wins(tie_breaker)
    }

    /// Whether the device's vote is enough, and some member has it.
    fn device_decides(&self) -> bool {
        let both = flag::DEVICE_WINS | flag::DEVICE_VOTES;
        self.device.wins && self.nodes.members().any(|known| known.flags & both == both)
    }

    /// Tells the quorum service, and those who track.
    pub(super) fn announce(&mut self, context: &mut Context<'_>) {
        let (quorate, ring, members) = (self.quorate, self.ring, self.members.clone());
        context.verdicts.push(Verdict { quorate, ring, members });
        for (client, state) in self.clients.iter() {
            if let Some(mark) = state.tracks {
                context.tell(client, self.quorum_event(mark));
            }
        }
    }

    pub(super) fn quorum_event(&self, context: u64) -> Event {
        let state = |node: NodeId, state: u32| NodeState { node, state };
        let mut nodes: Vec<NodeState> = self.nodes.iter().map(|known| state(known.node, known.state as u32)).collect();
        if self.nodes.me().flags & flag::DEVICE != 0 {
            // The original gives the device no state.
            nodes.push(state(NodeId(0), 0));
        }
        Event::Quorum { context, quorate: self.quorate, ring: self.ring, nodes }
    }

    pub(super) fn nodes_event(&self, context: u64) -> Event {
        Event::Nodes { context, ring: self.ring, members: self.members.clone() }
    }

    pub(super) fn tell_expected(&self, context: &mut Context<'_>) {
        let votes = self.nodes.me().expected;
        for (client, state) in self.clients.iter() {
            if let Some(mark) = state.tracks {
                context.tell(client, Event::Expected { context: mark, votes });
            }
        }
    }
}
