//! Quorum: members of a ring agree, and separate rings are not both quorate.
//!
//! A client on each node receives every quorum notification, here called a *verdict*. The members of a ring must agree,
//! whatever the votequorum options are. With a fixed majority (no `two_node`, `last_man_standing` or tie-breaker), any
//! two rings that were ever quorate must share a member. With other options, no two may be quorate at once, except
//! under the conditions in `docs/concepts/QUORUM.md` (see `splits`). A quorum device moves its vote between rings, so a
//! ring that had its vote need not share a member with other quorate rings. In a run with a device, each quorate ring
//! must have had enough votes at the time.

mod splits;

use std::collections::{BTreeMap, BTreeSet};

use evensong_core::config::QuorumMemory;
use evensong_core::service::votequorum::settings::Settings;
use evensong_proto::control::ControlEvent;
use evensong_proto::ids::{ClientId, NodeId, RingId};
use evensong_proto::quorum::Event;

use self::splits::Splits;
use super::{wrong, Checked, Checker, Property};
use crate::quorum_options::Rule;

/// The connection of the client that receives quorum notifications. All other clients have higher ids.
pub const OBSERVER: ClientId = ClientId(0);
/// The connection through which a scenario overrides quorum.
pub const OPERATOR: ClientId = ClientId(u32::MAX - 1);

/// The latest verdict of a host.
#[derive(Debug)]
struct Last {
    ring: RingId,
    members: Vec<NodeId>,
    quorate: bool,
    /// The daemon's incarnation at that time, and its EVS configuration as an index in `Checker::configs`.
    given_in: (u32, Option<usize>),
}

/// The verdicts so far.
#[derive(Debug, Default)]
pub struct Verdicts {
    /// The configurations in which a member was paused before its service synchronization completed.
    interrupted: BTreeSet<usize>,
    /// The sequence number of the latest ring to which each host has committed.
    committed: BTreeMap<usize, u64>,
    /// The first verdict in each ring and configuration. The ring id alone is not unique, because hosts that lost their
    /// state can reuse one.
    rings: BTreeMap<(RingId, Option<usize>), bool>,
    last: BTreeMap<usize, Last>,
    /// The members of each quorate ring that did not have the vote of a quorum device.
    quorate: BTreeSet<Vec<NodeId>>,
    /// The rings that the quorum device has voted for.
    chosen: BTreeSet<(RingId, Vec<NodeId>)>,
    /// The members of each quorate ring that had the device's vote.
    quorate_with_device: BTreeSet<Vec<NodeId>>,
    /// A description of the first two disjoint rings in `quorate`.
    disjoint: Option<String>,
    splits: Splits,
}

impl Checker {
    /// Records that the quorum device votes for a ring.
    pub fn on_device_vote(&mut self, ring: (RingId, Vec<NodeId>)) {
        self.verdicts.chosen.insert(ring);
    }

    /// Whether the latest verdict of a host is "quorate".
    pub fn is_quorate(&self, host: usize) -> bool {
        self.verdicts.last.get(&host).is_some_and(|last| last.quorate)
    }

    /// The configuration in which the present daemon of a host gave its latest verdict, if that is "quorate".
    pub fn quorate_in(&self, host: usize) -> Option<usize> {
        let (life, config) = self.verdicts.last.get(&host).filter(|last| last.quorate)?.given_in;
        config.filter(|_| life == self.views[host].life)
    }

    /// Records that a host's daemon is paused. If the pause interrupts service synchronization, the other members can
    /// lose quorum between their first verdict and that of this host, so the first verdicts need not agree.
    pub fn on_pause(&mut self, host: usize) {
        self.verdicts.interrupted.extend(self.views[host].config.filter(|_| !self.views[host].synced));
    }

    /// Records that a host's new daemon does not know the latest quorate ring of the daemons before it.
    pub fn on_lost_memory(&mut self, host: usize) {
        self.verdicts.splits.on_lost_memory((self.views[host].node, self.views[host].life));
    }

    /// Inspects the memory that a host stores.
    pub fn on_quorum_memory(&mut self, memory: &QuorumMemory) {
        if let (Some(ring), Some(_)) = (&memory.quorate, memory.lowered_votes) {
            self.verdicts.splits.on_lowered_threshold(ring.seq);
        }
    }

    /// Records that a host has committed to the ring `seq`.
    pub fn on_commit(&mut self, host: usize, seq: u64) {
        self.verdicts.committed.insert(host, seq);
    }

    /// Checks an event that a host's quorum observer receives.
    pub fn on_quorum(&mut self, host: usize, event: &ControlEvent) -> Checked {
        let ControlEvent::Quorum(Event::Quorum { quorate, ring, members }) = event else { return Ok(()) };
        if members.is_empty() {
            // The member list is empty before the node's first ring.
            return Ok(());
        }
        let (node, life) = (self.views[host].node.0, self.views[host].life);
        // Use the members' incarnations from when the ring was installed, because a member may have restarted since.
        let installed = self.views[host].config.map_or(&[][..], |config| &self.configs[config].lives);
        let incarnations = self.views.iter().enumerate().filter(|(_, view)| members.contains(&view.node));
        let incarnations = incarnations.map(|(at, view)| {
            (view.node, installed.iter().find(|(host, _)| *host == at).map_or(view.life, |(_, life)| *life))
        });
        let verdicts = &mut self.verdicts;
        verdicts.splits.on_verdict((NodeId(node), life), *ring, incarnations.collect(), *quorate);
        let given_in = (life, self.views[host].config);
        let last = Last { ring: *ring, members: members.clone(), quorate: *quorate, given_in };
        let before = verdicts.last.insert(host, last);
        // A host gives a further verdict in the same ring only when its quorum changes. So it is enough to compare the
        // members' first verdicts here, and their last ones in `check_quorum`.
        let is_first = members.len() > 1 && before.is_none_or(|before| before.ring != *ring);
        // The next ring's recovery can complete the synchronization of a ring in which this host's lease has expired.
        let may_have_lapsed = !quorate && verdicts.committed.get(&host).is_some_and(|seq| *seq > ring.seq);
        let is_comparable = !may_have_lapsed && given_in.1.is_none_or(|config| !verdicts.interrupted.contains(&config));
        if is_first && is_comparable && verdicts.rings.entry((*ring, given_in.1)).or_insert(*quorate) != quorate {
            let text = format!("node {node} has quorate={quorate} in ring {}:{}, unlike peers", ring.rep.0, ring.seq);
            return wrong(Property::Quorum, text);
        }
        if *quorate && verdicts.chosen.contains(&(*ring, members.clone())) {
            verdicts.quorate_with_device.insert(members.clone());
        } else if *quorate {
            verdicts.quorate.insert(members.clone());
            if let Some(other) = verdicts.quorate.iter().find(|other| !other.iter().any(|id| members.contains(id))) {
                verdicts.disjoint.get_or_insert_with(|| format!("{members:?} and {other:?} both had quorum"));
            }
        }
        Ok(())
    }

    /// Checks at the end of a run that there was no split brain beyond what the options allow, and that each node's
    /// last verdict matches its ring.
    pub fn check_quorum(&self, rule: Rule) -> Checked {
        let ids: BTreeSet<NodeId> = self.views.iter().map(|view| view.node).collect();
        let options = rule.options(&Vec::from_iter(ids), 0);
        if !options.votequorum {
            return Ok(());
        }
        let (settings, _) = Settings::at_start(self.views[0].node, &options).expect("drawn options must be valid");
        let fixed = !settings.two_node && !settings.last_man_standing && settings.tie_breaker.is_none();
        let split =
            if fixed { self.verdicts.disjoint.clone() } else { self.verdicts.splits.unexplained(&options, &settings) };
        if let Some(text) = split {
            return wrong(Property::Quorum, format!("{text} with {options:?}"));
        }
        let listed: u32 = options.nodes.iter().map(|node| node.votes).sum();
        let expected = settings.expected.max(listed + settings.device.votes.unwrap_or(0));
        // `cast` is whether the quorum device votes for the ring.
        let votes = |members: &[NodeId], cast: bool| {
            let nodes = options.nodes.iter().filter(|node| members.contains(&node.node)).map(|node| node.votes);
            nodes.chain(settings.device.votes.filter(|_| cast)).sum::<u32>()
        };
        let suffices = |members: &[NodeId], cast| 2 * votes(members, cast) > expected || cast && rule.master_wins();
        let has_device = options.device.is_some();
        for (rings, cast) in [(&self.verdicts.quorate, false), (&self.verdicts.quorate_with_device, true)] {
            if let Some(members) = rings.iter().find(|members| has_device && !suffices(members, cast)) {
                let text = format!("{members:?} was quorate on {} votes with {options:?}", votes(members, cast));
                return wrong(Property::Quorum, text);
            }
        }
        let mut settled = BTreeMap::new();
        for (host, view) in self.views.iter().enumerate().filter(|(_, view)| view.alive) {
            let Some(config) = view.config.map(|config| &self.configs[config]) else { continue };
            let said = self.verdicts.last.get(&host);
            let right = said.is_some_and(|said| {
                // Only one ring is left, so it must have the device's vote.
                let (present, majority) = (votes(&said.members, has_device), suffices(&said.members, has_device));
                // With a tie-breaker, `two_node` or `last_man_standing`, a ring may be quorate without a majority. With
                // `wait_for_all`, a majority may lack quorum while votes are missing.
                let allowed = if said.quorate {
                    majority || !fixed
                } else {
                    !majority || settings.wait_for_all && present < expected
                };
                said.ring == config.ring && allowed && *settled.entry(said.ring).or_insert(said.quorate) == said.quorate
            });
            if !right {
                let text = format!("node {} in {}: wrong quorum {said:?} with {options:?}", view.node.0, config.name());
                return wrong(Property::Quorum, text);
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn notify(checker: &mut Checker, host: usize, seq: u64, members: &[u32], quorate: bool) -> Checked {
        let members: Vec<NodeId> = members.iter().copied().map(NodeId).collect();
        let ring = RingId { rep: members[0], seq };
        checker.on_quorum(host, &Event::Quorum { quorate, ring, members }.into())
    }

    #[test]
    fn a_split_cluster_is_noticed() {
        let mut checker = Checker::new(&[1, 2, 3], 1, true, false);
        assert!(notify(&mut checker, 0, 4, &[1, 2], true).is_ok());
        assert!(notify(&mut checker, 2, 4, &[3], false).is_ok());
        assert!(notify(&mut checker, 1, 8, &[2, 3], true).is_ok(), "two quorate rings that share node 2 must pass");
        let is_fixed = |rule: &Rule| {
            let options = rule.options(&[1, 2, 3].map(NodeId), 0);
            !options.last_man_standing && !options.auto_tie_breaker
        };
        let rule = (0..).map(Rule::Drawn).find(is_fixed).expect("some seed generates these options");
        assert!(checker.check_quorum(rule).is_ok());
        assert!(notify(&mut checker, 0, 8, &[1], true).is_ok());
        assert!(checker.check_quorum(rule).is_err());
    }

    #[test]
    fn a_device_vote_that_outlives_its_ring_is_noticed() {
        let has_device =
            |rule: &Rule| rule.options(&[1, 2].map(NodeId), 0).device.is_some_and(|device| device.votes.is_none());
        let rule = (0..).map(Rule::Drawn).find(has_device).expect("some seed generates these options");
        let mut checker = Checker::new(&[1, 2], 1, true, false);
        checker.on_device_vote((RingId { rep: NodeId(1), seq: 4 }, vec![NodeId(1)]));
        for (seq, allowed) in [(4, true), (8, false)] {
            assert!(notify(&mut checker, 0, seq, &[1], true).is_ok());
            assert_eq!(checker.check_quorum(rule).is_ok(), allowed);
        }
    }

    #[test]
    fn members_that_do_not_agree_are_noticed() {
        let mut checker = Checker::new(&[1, 2, 3], 1, true, false);
        assert!(notify(&mut checker, 0, 4, &[1, 2], true).is_ok());
        assert!(notify(&mut checker, 1, 4, &[1, 2], false).is_err());
    }
}
