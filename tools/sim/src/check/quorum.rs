//! Quorum: partitions that may act at the same time would be a split cluster.
//!
//! A program on each node hears every verdict. What the options drawn here promise does not depend
//! on time: any two memberships that ever had quorum have a member in common, so the second can
//! only have come about when that member had left the first. All members of a ring say the same.
//! (`two_node`, `last_man_standing` and tie-breakers promise less; the tests of the service itself
//! go through those.)

use std::collections::BTreeMap;

use evensong_core::config::quorum::{NodeVotes, QuorumOptions};
use evensong_proto::control::ControlEvent;
use evensong_proto::ids::{ClientId, NodeId, RingId};
use evensong_proto::quorum::Event;

use super::{wrong, Checked, Checker, Property};
use crate::rng::Rng;

/// The connection of the program that hears verdicts; clients that make load have higher numbers.
pub const OBSERVER: ClientId = ClientId(0);

/// Which options of quorum the nodes have.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Rule {
    /// No quorum provider.
    #[default]
    None,
    /// More than half of the votes.
    Majority,
    /// The same, once all were there.
    WaitForAll,
    /// The same, and the most votes ever expected are remembered.
    Tracking,
}

impl Rule {
    /// Draws one, with chance of its own: seeds stay what they are otherwise.
    pub fn draw(seed: u64) -> Rule {
        Rng::new(seed, 7).pick(&[Rule::None, Rule::Majority, Rule::Majority, Rule::WaitForAll, Rule::Tracking])
    }

    /// For the configuration of nodes with these ids.
    pub fn options(self, nodes: &[NodeId], tracked_votes: u32) -> QuorumOptions {
        QuorumOptions {
            votequorum: self != Rule::None,
            nodes: nodes.iter().map(|node| NodeVotes { node: *node, votes: 1 }).collect(),
            wait_for_all: Some(self == Rule::WaitForAll),
            expected_votes_tracking: self == Rule::Tracking,
            tracked_votes,
            ..QuorumOptions::default()
        }
    }
}

/// What was said so far.
#[derive(Debug, Default)]
pub struct Verdicts {
    /// For each ring, and its members: two rings of a host that lost its memory can have one id.
    rings: BTreeMap<(RingId, Vec<NodeId>), bool>,
    /// What each host said last.
    last: BTreeMap<usize, (RingId, bool)>,
}

impl Checker {
    /// The program on a host that hears verdicts is told something.
    pub fn on_quorum(&mut self, host: usize, event: &ControlEvent) -> Checked {
        let ControlEvent::Quorum(Event::Quorum { quorate, ring, members }) = event else { return Ok(()) };
        if members.is_empty() {
            // Before the first ring.
            return Ok(());
        }
        let node = self.views[host].node.0;
        let verdicts = &mut self.verdicts;
        verdicts.last.insert(host, (*ring, *quorate));
        let others = verdicts.rings.entry((*ring, members.clone())).or_insert(*quorate);
        if *others != *quorate {
            let text = format!("node {node} says {quorate} in ring {}:{}, others did not", ring.rep.0, ring.seq);
            return wrong(Property::Quorum, text);
        }
        let apart = |other: &Vec<NodeId>| !other.iter().any(|node| members.contains(node));
        let quorate_ones = verdicts.rings.iter().filter(|(_, quorate)| **quorate).map(|((_, members), _)| members);
        match quorate_ones.filter(|_| *quorate).find(|other| apart(other)) {
            Some(other) => wrong(Property::Quorum, format!("{members:?} and {other:?} both had quorum")),
            None => Ok(()),
        }
    }

    /// When all is settled: a ring of more than half has quorum, unless it waits for the others.
    pub fn check_quorum(&self, rule: Rule) -> Checked {
        for (host, view) in self.views.iter().enumerate().filter(|(_, view)| view.alive && rule != Rule::None) {
            let Some(config) = view.config.map(|config| &self.configs[config]) else { continue };
            let (here, all) = (config.members.len(), self.views.len());
            let said = self.verdicts.last.get(&host);
            let enough = 2 * here > all && (rule != Rule::WaitForAll || here == all);
            let excused = rule == Rule::WaitForAll && 2 * here > all;
            let right = said.is_some_and(|(ring, quorate)| *ring == config.ring && (*quorate == enough || excused));
            if !right {
                let text = format!("node {} is in {}, and says {said:?}", view.node.0, config.name());
                return wrong(Property::Quorum, text);
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn say(checker: &mut Checker, host: usize, seq: u64, members: &[u32], quorate: bool) -> Checked {
        let members: Vec<NodeId> = members.iter().copied().map(NodeId).collect();
        let ring = RingId { rep: members[0], seq };
        checker.on_quorum(host, &Event::Quorum { quorate, ring, members }.into())
    }

    #[test]
    fn a_split_cluster_is_noticed() {
        let mut checker = Checker::new(&[1, 2, 3], 1, true, false);
        assert!(say(&mut checker, 0, 4, &[1, 2], true).is_ok());
        assert!(say(&mut checker, 2, 4, &[3], false).is_ok());
        assert!(say(&mut checker, 1, 8, &[2, 3], true).is_ok(), "node 2 has left the first");
        assert!(say(&mut checker, 0, 8, &[1], true).is_err());
    }

    #[test]
    fn members_that_do_not_agree_are_noticed() {
        let mut checker = Checker::new(&[1, 2, 3], 1, true, false);
        assert!(say(&mut checker, 0, 4, &[1, 2], true).is_ok());
        assert!(say(&mut checker, 1, 4, &[1, 2], false).is_err());
    }
}
