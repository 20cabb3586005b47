//! Decides whether a ring is quorate (its *verdict*) in the same way as corosync: each node counts the votes in its own
//! table. This is used if some member, such as a corosync node, does not send evensong's [`report`](super::report).

use evensong_proto::ids::NodeId;

use super::nodes::{flag, DEVICE_ID};
use super::settings::TieBreaker;
use super::state::{LocalState, Recount};
use super::wire::Message;
use super::{log_wait, Policy};
use crate::output::LogLevel;
use crate::service::context::Context;

/// The values that this node takes over from quorate members at the end of the current synchronization.
#[derive(Clone, Copy, Debug, Default, Hash)]
pub struct Inherited {
    /// Their highest expected votes.
    expected: Option<u32>,
    /// Whether one of them has stopped waiting for all nodes (`wait_for_all`), which ends this node's wait too.
    ends_wait: bool,
}

#[derive(Clone, Debug, Default)]
pub struct Counter {
    /// The members of the previous synchronized ring.
    previous: Vec<NodeId>,
    /// The members of the latest quorate ring before the current one.
    last_quorate: Vec<NodeId>,
    inherited: Inherited,
    /// Whether the warning about an `auto_tie_breaker_node` list has been logged.
    warned: bool,
}

impl Counter {
    /// Called when a new ring forms, while `state` still describes the old one.
    pub fn start_ring(&mut self, state: &LocalState) {
        if !state.view.synchronizing {
            if state.quorate {
                self.last_quorate.clone_from(&state.view.members);
            }
            self.previous.clone_from(&state.view.members);
        }
        self.inherited = Inherited::default();
    }

    /// For the state hash of the exhaustive search. No other field affects a cluster in which all nodes send reports.
    #[cfg(test)]
    pub fn inherited(&self) -> Inherited {
        let Counter { inherited, previous: _, last_quorate: _, warned: _ } = self;
        *inherited
    }

    /// Updates the threshold and, outside synchronization, the verdict.
    pub fn count(&self, state: &mut LocalState, recount: Recount, context: &mut Context<'_>) {
        state.update_threshold(recount, context);
        if !state.view.synchronizing && self.decide(state, context) {
            state.announce(context);
        }
    }

    /// Decides whether the node is quorate, and returns true if the verdict has changed. While `wait_for_all` is still
    /// waiting for votes, the verdict stays as it is.
    fn decide(&self, state: &mut LocalState, context: &mut Context<'_>) -> bool {
        let (total, expected) = (state.present().total, state.nodes.me().expected);
        if state.settings.wait_for_all && state.waiting {
            if total != expected {
                log_wait(total, expected, context);
                return false;
            }
            state.set_waiting(false, context);
        }
        let enough = total >= state.threshold.needed;
        if enough {
            state.record_id_range(context);
        }
        let device_wins = state.device.master_wins() && state.nodes.any_member(flag::DEVICE_WINS | flag::DEVICE_VOTES);
        let quorate = enough || device_wins || self.wins_tie(state, total, !context.all_evensong);
        state.set_verdict(quorate, context)
    }

    /// Whether the ring has half of the votes and the tie-breaker decides for it.
    fn wins_tie(&self, state: &LocalState, total: u32, with_corosync: bool) -> bool {
        let Some(tie_breaker) = &state.settings.tie_breaker else { return false };
        let (nodes, members, expected) = (&state.nodes, &state.view.members, state.nodes.me().expected);
        // If the expected votes are odd, `expected / 2` is less than half. The members of the previous ring that are
        // now absent may then be a majority, and this ring must not win. corosync checks only how many they are;
        // evensong also checks their votes.
        let absent = self.previous.iter().filter(|node| !members.contains(node)).filter_map(|node| nodes.get(*node));
        let absent = absent.fold(0_u32, |votes, voter| votes.saturating_add(voter.votes));
        let absent = absent.max(self.previous.len().saturating_sub(members.len()) as u32);
        if total != expected / 2 || absent >= state.threshold.needed {
            return false;
        }
        // Whether a node is a member whose votes count.
        let votes = |node| nodes.members().any(|voter| voter.node == node);
        // A listed node may be running elsewhere if it was in the last quorate ring. corosync looks at the previous
        // ring instead, quorate or not. In a ring with corosync, this node must deny quorum whenever corosync does, so
        // it checks both rings.
        let may_be_running = |node| self.last_quorate.contains(node) || with_corosync && self.previous.contains(node);
        match tie_breaker {
            TieBreaker::Lowest => state.id_range.is_some_and(|(lowest, _)| votes(lowest)),
            TieBreaker::Highest => state.id_range.is_some_and(|(_, highest)| votes(highest)),
            TieBreaker::Nodes(list) => match list.iter().position(|node| members.contains(node)) {
                // After a restart, this node remembers no quorate ring. It can then rule out a second quorate ring only
                // if its own ring has exactly half of the votes and contains the first listed node. corosync does not
                // check this, so in a ring with corosync the check is skipped to reach the same verdict.
                Some(first) if state.id_range.is_none() && !with_corosync => first == 0 && expected.is_multiple_of(2),
                // The ring wins through its first listed member, unless a node that comes earlier in the list may be
                // running elsewhere.
                Some(first) => !list[..first].iter().any(may_be_running),
                None => false,
            },
        }
    }

    fn on_nodeinfo(
        &mut self,
        state: &mut LocalState,
        (node, votes, expected, flags): (NodeId, u32, u32, u32),
        context: &mut Context<'_>,
    ) {
        let (own, synchronizing) = (node == state.nodes.me().node, state.view.synchronizing);
        let (quorate, leaving) = (flags & flag::QUORATE != 0, flags & flag::LEAVING != 0);
        // Outside synchronization, an inquorate node adopts the expected votes of a quorate sender at once. During
        // synchronization, every node only notes them, and `conclude` applies them.
        let adopts = quorate && !state.quorate && !synchronizing;
        if adopts {
            state.nodes.me_mut().expected = expected;
        } else if quorate && synchronizing {
            self.inherited.expected = self.inherited.expected.max(Some(expected));
        }
        // The table stores the expected votes of a quorate sender. With `expected_votes_tracking`, an inquorate node
        // also stores those of another inquorate node. In other cases, and for this node's own message during
        // synchronization, the sender's row gets this node's current value.
        let trusted = quorate || state.settings.tracking && !state.quorate && !own;
        let expected = if trusted && !(own && synchronizing) { expected } else { state.nodes.me().expected };
        if state.nodes.update(node, votes, Some(expected), flags) {
            let recount = match (leaving, adopts) {
                // Absent nodes are not dropped during synchronization, because members whose nodeinfo has not arrived
                // would be dropped too.
                (true, _) if !synchronizing => Recount::DropAbsent,
                (false, true) => Recount::Exact,
                _ => Recount::RaiseOnly,
            };
            self.count(state, recount, context);
        }
        if state.settings.wait_for_all && !own && quorate && flags & flag::WAITING == 0 {
            // A quorate member ends the wait, but only once synchronization has completed. If that is interrupted, the
            // quorate member may be lost again.
            self.inherited.ends_wait = synchronizing;
            if !synchronizing {
                state.set_waiting(false, context);
            }
        }
    }
}

impl Policy for Counter {
    fn deliver(&mut self, state: &mut LocalState, origin: NodeId, message: &Message, context: &mut Context<'_>) {
        let applied = state.apply_command(message, context);
        match *message {
            Message::NodeInfo { node: DEVICE_ID, votes, .. } => {
                let quorate = state.nodes.get(origin).is_some_and(|voter| voter.flags & flag::QUORATE != 0);
                let votes = if quorate && !state.quorate { votes } else { state.nodes.device_votes.max(votes) };
                if state.nodes.replace_votes(DEVICE_ID, votes) != Some(votes) {
                    self.count(state, Recount::RaiseOnly, context);
                }
            }
            Message::NodeInfo { node, votes, expected, flags, .. } => {
                self.on_nodeinfo(state, (node, votes, expected, flags), context);
            }
            Message::Expect { votes, .. } => {
                self.inherited.expected = self.inherited.expected.map(|_| votes);
                if state.settings.tracking {
                    let me = state.nodes.me_mut();
                    me.expected = me.expected.max(state.threshold.tracked);
                }
                self.count(state, Recount::Exact, context);
            }
            Message::Votes { .. } if applied => self.count(state, Recount::Exact, context),
            Message::CancelWait { .. } => self.count(state, Recount::RaiseOnly, context),
            _ => {}
        }
    }

    fn conclude(&mut self, state: &mut LocalState, context: &mut Context<'_>) {
        let is_list = matches!(&state.settings.tie_breaker, Some(TieBreaker::Nodes(list)) if list.len() > 1);
        if is_list && !std::mem::replace(&mut self.warned, true) {
            let text = "quorum.auto_tie_breaker_node lists several nodes, and this ring has members that run corosync \
                        or evensong 0.1.0: both halves of a split can become quorate. Upgrade all nodes, or list one node";
            context.log(LogLevel::Warning, "VOTEQ", text.to_owned());
        }
        let Inherited { expected, ends_wait } = std::mem::take(&mut self.inherited);
        if ends_wait {
            state.set_waiting(false, context);
        }
        // Use the quorate members' expected votes, regardless of the order in which the nodeinfo messages arrived. A
        // node that is quorate and has `allow_downscale` keeps its own.
        let expected = expected.filter(|_| !(state.quorate && state.settings.allow_downscale));
        if let Some(expected) = expected {
            state.nodes.expect(expected.max(state.nodes.votes(true).total));
        }
        state.update_threshold(if expected.is_some() { Recount::Exact } else { Recount::RaiseOnly }, context);
        self.decide(state, context);
    }

    fn expire_lms_window(&mut self, state: &mut LocalState, context: &mut Context<'_>) {
        self.count(state, Recount::DropAbsent, context);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::NodeConfig;

    #[test]
    fn with_corosync_the_tie_is_lost_if_a_remembered_ring_has_an_earlier_listed_node() {
        let mut state = LocalState::new(&NodeConfig::default(), None);
        state.settings.tie_breaker = Some(TieBreaker::Nodes(vec![NodeId(5), NodeId(2)]));
        state.view.members = [1, 2, 3].map(NodeId).to_vec();
        (state.nodes.me_mut().expected, state.threshold.needed) = (6, 4);
        // Each remembered ring consists of node 2 and the node given here. Node 5 is listed before node 2.
        for (previous, last_quorate, wins) in [(4, 4, true), (5, 4, false), (4, 5, false)] {
            let [previous, last_quorate] = [previous, last_quorate].map(|other| vec![NodeId(2), NodeId(other)]);
            let counter = Counter { previous, last_quorate, ..Counter::default() };
            assert_eq!(counter.wins_tie(&state, 3, true), wins, "{counter:?}");
        }
    }
}
