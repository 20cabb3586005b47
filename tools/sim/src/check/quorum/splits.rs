//! Finds disjoint rings that are quorate at once, and checks each pair against the conditions of "When two partitions
//! can be quorate" in docs/concepts/QUORUM.md.
//!
//! Such a pair is a *split*, and a ring that was quorate on some member is a *primary*. A condition other than
//! `two_node` excuses splits only until a ring of all nodes is quorate on every node. A client cannot see when
//! `last_man_standing_window` expires, so the checker assumes that any primary that lacks a node may have lowered the
//! votes needed for quorum. A ring that withholds quorum can lower them too, which only its stored memory shows.
//!
//! A node's memory of its latest primary must survive a restart and a boot. So only a daemon that starts without its
//! state directory, or one that emulates corosync, can excuse a split by what it has forgotten.

use std::collections::{BTreeMap, BTreeSet};

use evensong_core::config::quorum::QuorumOptions;
use evensong_core::service::votequorum::settings::{Settings, TieBreaker};
use evensong_proto::ids::{NodeId, RingId};

/// A node, and a number that changes each time its daemon starts.
pub type Incarnation = (NodeId, u32);

/// A ring that was quorate on some member.
#[derive(Debug)]
struct Primary {
    ring: RingId,
    members: Vec<Incarnation>,
    /// The members on which it was quorate.
    witnesses: BTreeSet<Incarnation>,
    /// Whether a witness went from this ring directly to one that lacks some of these members and has new ones.
    regrouped: bool,
}

impl Primary {
    fn nodes(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.members.iter().map(|(node, _)| *node)
    }

    fn overlaps(&self, other: &Primary) -> bool {
        self.nodes().any(|node| other.nodes().any(|member| member == node))
    }
}

#[derive(Debug, Default)]
pub struct Splits {
    /// In the order of their first verdicts. A *verdict* is a node's notification that its ring is quorate, or is not.
    primaries: Vec<Primary>,
    /// The primary of each node whose latest verdict is "quorate".
    current: BTreeMap<NodeId, usize>,
    /// The earlier and the later primary of each split.
    found: BTreeSet<(usize, usize)>,
    /// The daemons that have started without the memory of their predecessors.
    amnesic: BTreeSet<Incarnation>,
    /// The sequence numbers of the rings that have stored a lowered threshold.
    lowered: BTreeSet<u64>,
}

impl Splits {
    pub fn on_lowered_threshold(&mut self, ring_seq: u64) {
        self.lowered.insert(ring_seq);
    }

    pub fn on_lost_memory(&mut self, daemon: Incarnation) {
        self.amnesic.insert(daemon);
    }

    /// Whether two daemons ran on one node, and the memory was lost between them.
    fn has_forgotten(&self, earlier: Incarnation, later: Incarnation) -> bool {
        earlier.0 == later.0 && self.amnesic.iter().any(|daemon| earlier < *daemon && *daemon <= later)
    }

    /// Whether a daemon knows that a primary was quorate, because it or a predecessor was a witness.
    fn remembers(&self, daemon: Incarnation, primary: &Primary) -> bool {
        let mut own = primary.witnesses.iter().filter(|witness| witness.0 == daemon.0);
        own.any(|witness| !self.has_forgotten(*witness, daemon))
    }

    pub fn on_verdict(&mut self, witness: Incarnation, ring: RingId, members: Vec<Incarnation>, quorate: bool) {
        if let Some(old) = self.current.remove(&witness.0).map(|at| &mut self.primaries[at]) {
            let kept = members.iter().filter(|member| old.members.contains(member)).count();
            old.regrouped |= old.witnesses.contains(&witness) && kept < old.members.len() && kept < members.len();
        }
        if !quorate {
            return;
        }
        let known = self.primaries.iter().rposition(|primary| primary.ring == ring && primary.members == members);
        let at = known.unwrap_or_else(|| {
            self.primaries.push(Primary { ring, members, witnesses: BTreeSet::new(), regrouped: false });
            self.primaries.len() - 1
        });
        self.primaries[at].witnesses.insert(witness);
        self.current.insert(witness.0, at);
        if self.is_intact(at) {
            let rivals = self.current.values().filter(|other| **other != at && self.is_intact(**other));
            let pairs: Vec<_> = rivals.map(|other| (at.min(*other), at.max(*other))).collect();
            self.found.extend(pairs);
        }
    }

    /// Whether a primary is still quorate on all its members. The result is false if one of them also belongs to a
    /// later primary: that member has left this ring, so its latest verdict is stale.
    fn is_intact(&self, at: usize) -> bool {
        let primary = &self.primaries[at];
        primary.nodes().all(|node| self.current.get(&node) == Some(&at))
            && !self.primaries[at + 1..].iter().any(|later| later.overlaps(primary))
    }

    /// Describes the first split that no documented condition explains.
    pub fn unexplained(&self, options: &QuorumOptions, settings: &Settings) -> Option<String> {
        let (one, other) = self.found.iter().find(|pair| !self.is_documented(**pair, options, settings))?;
        let name = |at: usize| {
            let primary = &self.primaries[at];
            format!("{:?} in ring {}", primary.nodes().map(|node| node.0).collect::<Vec<_>>(), primary.ring.seq)
        };
        Some(format!("{} and {} were quorate at once", name(*one), name(*other)))
    }

    fn is_documented(&self, (one, other): (usize, usize), options: &QuorumOptions, settings: &Settings) -> bool {
        let size = options.nodes.len();
        // Only the primaries since the last one that was quorate on all nodes can excuse the split.
        let since = self.primaries[..one].iter().rposition(|primary| primary.witnesses.len() == size).unwrap_or(0);
        let mut partial = (since..=other).filter(|at| self.primaries[*at].members.len() < size);
        // `last_man_standing` excuses the split only if a primary other than the two of the split may have lowered the
        // votes needed for quorum. With `wait_for_all`, a member of that primary must also have gone directly to a ring
        // that lost some members and gained others (`regrouped`).
        let may_have_lowered = |at: usize| settings.last_man_standing && at != one && at != other;
        let lowers_freely = settings.last_man_standing && !settings.wait_for_all;
        settings.two_node
            || lowers_freely && self.has_lowered_in_silence(since, one, other)
            || partial.any(|at| {
                may_have_lowered(at) && (!settings.wait_for_all || self.primaries[at].regrouped)
                    || self.follows_forgotten_primary(at, options, settings)
            })
    }

    /// Whether a ring that never reported quorum has lowered its threshold after the primary `since`, and before one of
    /// the two primaries of a split.
    fn has_lowered_in_silence(&self, since: usize, one: usize, other: usize) -> bool {
        let seq_of = |at: usize| self.primaries[at].ring.seq;
        let period = seq_of(since)..seq_of(one).max(seq_of(other));
        let is_reported = |seq: u64| self.primaries.iter().any(|primary| primary.ring.seq == seq);
        self.lowered.iter().any(|seq| period.contains(seq) && !is_reported(*seq))
    }

    /// Whether this primary can owe its quorum to a lost memory. That requires quorum options that depend on the members'
    /// memory of the latest primary. A member must also have forgotten a primary, and no member may still
    /// remember that primary or a later one.
    fn follows_forgotten_primary(&self, at: usize, options: &QuorumOptions, settings: &Settings) -> bool {
        let ring = &self.primaries[at];
        let listed = match &settings.tie_breaker {
            Some(TieBreaker::Nodes(list)) => BTreeSet::from_iter(list).len(),
            _ => 0,
        };
        // With one id in `auto_tie_breaker_node` and an even number of votes, the winner of a tie does not depend on
        // earlier primaries, so a lost memory cannot change it.
        let has_fixed_holder = listed == 1 && settings.expected.is_multiple_of(2);
        let needs_memory = settings.last_man_standing || settings.tie_breaker.is_some() && !has_fixed_holder;
        let voters = options.nodes.iter().filter(|listed| ring.nodes().any(|node| node == listed.node));
        let is_majority = 2 * voters.map(|listed| listed.votes).sum::<u32>() > settings.expected;

        let earlier = || self.primaries[..at].iter();
        let remembered = earlier().rposition(|old| ring.members.iter().any(|member| self.remembers(*member, old)));
        let has_forgotten = |then: &Incarnation| ring.members.iter().any(|now| self.has_forgotten(*then, *now));
        let forgotten = earlier().rposition(|old| old.members.iter().any(has_forgotten));
        // If no member remembers a primary, only several tie-breaker ids without `wait_for_all` are an excuse.
        let has_claim = remembered.is_some() || listed > 1 && !settings.wait_for_all;
        needs_memory && (!is_majority || settings.wait_for_all) && has_claim && forgotten > remembered
    }
}

#[cfg(test)]
mod tests {
    use evensong_core::config::quorum::NodeVotes;

    use super::*;

    /// Whether the splits of a history of five nodes are documented. In `history`, `123` is a quorate ring of nodes 1,
    /// 2 and 3, `r1` is a restart of node 1, and `w1` is one with a wiped state directory. `l` is a ring that lowers its
    /// threshold while it withholds quorum.
    fn is_excused(options: &QuorumOptions, history: &str) -> bool {
        let (mut splits, mut lives) = (Splits::default(), [0; 6]);
        for (seq, step) in (0..).zip(history.split(' ')) {
            if step == "l" {
                splits.on_lowered_threshold(seq);
            }
            let nodes = step.chars().filter_map(|digit| digit.to_digit(10));
            let is_restart = step.starts_with(['r', 'w']);
            nodes.clone().for_each(|node| lives[node as usize] += u32::from(is_restart));
            let members: Vec<Incarnation> = nodes.map(|node| (NodeId(node), lives[node as usize])).collect();
            for member in &members {
                if step.starts_with('w') {
                    splits.on_lost_memory(*member);
                }
                splits.on_verdict(*member, RingId { rep: members[0].0, seq }, members.clone(), !is_restart);
            }
        }
        assert!(!splits.found.is_empty(), "{history} has no split");
        let nodes = (1..=5).map(|node| NodeVotes { node: NodeId(node), votes: 1 }).collect();
        let options = QuorumOptions { nodes, ..options.clone() };
        let (settings, _) = Settings::at_start(NodeId(1), &options).expect("valid options");
        splits.unexplained(&options, &settings).is_none()
    }

    #[test]
    fn a_lost_state_directory_excuses_a_split_only_if_it_held_the_latest_primary() {
        let options = QuorumOptions { auto_tie_breaker: true, wait_for_all: Some(true), ..QuorumOptions::default() };
        assert!(is_excused(&options, "12345 123 12 w3 345"));
        assert!(
            !is_excused(&options, "12345 12 w3 345"),
            "the loss must not explain the split: nodes 4 and 5 remember the primary that node 3 has forgotten"
        );
        assert!(!is_excused(&options, "12345 123 12 w3 345 12345 12 345"), "a ring of all nodes must end the excuse");
    }

    #[test]
    fn a_restart_excuses_no_split() {
        let options = QuorumOptions { auto_tie_breaker: true, wait_for_all: Some(true), ..QuorumOptions::default() };
        assert!(!is_excused(&options, "12345 123 12 r3 345"));
        assert!(!is_excused(&options, "12345 w3 123 12 r3 345"), "a loss before the primary must not count");
    }

    #[test]
    fn last_man_standing_excuses_a_split_only_after_a_smaller_primary() {
        let options = |wait| QuorumOptions { last_man_standing: true, wait_for_all: Some(wait), ..Default::default() };
        assert!(is_excused(&options(false), "12345 1234 123 12 3"));
        assert!(!is_excused(&options(false), "12345 12 345"));
        assert!(is_excused(&options(false), "12345 l 12 345"));
        assert!(!is_excused(&options(false), "1234 l 12345 12 345"), "a ring of all nodes must end the excuse");
        assert!(!is_excused(&options(true), "12345 l 12 345"));
        // Node 3 may have left the ring 123 just before `last_man_standing_window` expired on it.
        assert!(is_excused(&options(true), "12345 123 12 345"), "node 3's regrouping must excuse the split");
        assert!(!is_excused(&options(true), "12345 1234 123 12 3"));
    }
}
