//! Explains why the ring has no quorum, and works out the commands that would give it quorum.
//!
//! No single command works everywhere. The expected votes never fall below the votes of the members and the quorum
//! device, nor below their tracked value, and `wait_for_all` holds back even a ring that has enough votes.

use evensong_core::service::votequorum::info_flag;
use evensong_proto::votequorum::Info;

use super::advice::{Advice, Remedy};
use super::groups::Group;
use super::{Cluster, Problem, Severity};
use crate::health::summary::Kind;

const CANCEL_WAIT: &str = "corosync-cmapctl -s quorum.cancel_wait_for_all u8 1";

/// Returns the problem of a ring without quorum.
pub fn problem(cluster: &Cluster<'_>, groups: &[Group<'_>]) -> Option<Problem> {
    let info = cluster.votes.as_ref()?;
    if info.flags & info_flag::QUORATE != 0 {
        return None;
    }
    let needs_nodes = groups.iter().any(|group| group.needs_absent_nodes(cluster));
    let tally = Tally { needs_nodes, ..Tally::new(cluster, info) };
    let (what, advice) = if cluster.is_isolated() {
        ("this node is isolated".to_owned(), Advice::new(Remedy::RepairLocalFault))
    } else if let Some(withheld) = &cluster.withheld {
        (withheld.what.clone(), Advice::passed_on(withheld.advice))
    } else if let Some(holder) = cluster.awaited_tie_breaker {
        let (votes, advice) = tally.describe();
        (format!("{votes}; waiting for {}, which decides the tie", cluster.layout.title(holder)), advice)
    } else {
        tally.describe()
    };
    let problem = Problem::new(Kind::NoQuorum, &[], format!("No quorum: {what}. Activity blocked"), advice);
    Some(Problem { severity: Severity::Critical, ..problem })
}

/// The votes of a ring, and the options that decide whether they suffice.
#[derive(Clone, Copy, Debug)]
struct Tally {
    /// The votes of the members, and those that the quorum device has cast.
    present: u32,
    /// The votes that the quorum device has not cast for this ring.
    uncast: u32,
    expected: u32,
    needed: u32,
    /// The lowest expected votes that tracking permits, or 0.
    tracked: u32,
    waits_for_all: bool,
    has_absent_nodes: bool,
    /// Whether a durable group lacks its majority without the absent nodes, however many votes the ring has.
    needs_nodes: bool,
    /// The id and the votes of the member that would get more votes. All members name the same one.
    first_member: (u32, u32),
}

/// A change of the votes that lets a ring reach the threshold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Override {
    Expect(u32),
    Votes { node: u32, votes: u32 },
}

impl Tally {
    fn new(cluster: &Cluster<'_>, info: &Info) -> Tally {
        // A vote that the device casts on one member counts for the whole ring, but only that member shows it.
        let is_cast_here = info.flags & info_flag::DEVICE_VOTES != 0;
        let mut flags = cluster.members.iter().filter_map(|member| member.flags);
        let is_cast = is_cast_here || flags.any(|flags| flags & info_flag::DEVICE_VOTES != 0);
        let cast_elsewhere = if is_cast && !is_cast_here { info.device_votes } else { 0 };

        let lacks_listed_node = cluster.layout.nodes.keys().any(|node| !cluster.is_member(*node));
        let first_member = cluster.members.first().map(|member| (member.node, member.votes));
        Tally {
            present: info.total.saturating_add(cast_elsewhere),
            uncast: if is_cast { 0 } else { info.device_votes },
            expected: info.highest_expected,
            needed: info.quorum,
            tracked: cluster.tracked_votes,
            waits_for_all: info.flags & info_flag::WAIT_FOR_ALL != 0,
            has_absent_nodes: lacks_listed_node || cluster.layout.discovery,
            needs_nodes: false,
            first_member: first_member.unwrap_or((info.node.0, info.votes)),
        }
    }

    fn describe(self) -> (String, Advice) {
        let Tally { present, expected, needed, .. } = self;
        if present < needed {
            return (format!("{present} of {expected} votes, {needed} needed"), self.advice());
        }
        let lacks_voters = present < expected || self.has_absent_nodes;
        if self.waits_for_all && lacks_voters {
            return (format!("waiting for all nodes (wait_for_all): {present} of {expected} votes"), self.advice());
        }
        // The ring is synchronizing, or this node may be cut off. No change of the votes would help.
        let what = format!("{present} of {expected} votes would suffice, but the ring has not confirmed them");
        (what, Advice::new(Remedy::RepairStalledRing))
    }

    fn advice(self) -> Advice {
        if !self.has_absent_nodes && self.uncast == 0 {
            return self.advice_for_complete_ring();
        }
        if self.has_absent_nodes && self.needs_nodes {
            return Advice::new(Remedy::RestoreDurableVoters);
        }
        let change = self.change();
        let commands = self.commands(change);
        let ways_out = if self.has_absent_nodes {
            let voters = if self.uncast > 0 { "nodes or the quorum device" } else { "nodes" };
            Advice::new(Remedy::RestoreVoters { voters: &voters, commands: &commands })
        } else {
            Advice::new(Remedy::RestoreDevice { commands: &commands })
        };
        if change.is_none() {
            return ways_out;
        }
        if self.tracked > 0 {
            return ways_out.and(Advice::new(Remedy::UndoBeforeReturn));
        }
        ways_out.and(Advice::new(Remedy::UndoAfterReturn))
    }

    /// The remedy if every voter is present, so that the expected votes must be too high.
    fn advice_for_complete_ring(self) -> Advice {
        let present = self.present;
        if self.tracked > present {
            return Advice::new(Remedy::ResetTrackedVotes);
        }
        Advice::new(Remedy::CorrectExpectedVotes { present: &present })
    }

    /// The change of the votes that the ring needs, if any. Lower expected votes are preferred, because they rise again
    /// by themselves when nodes join.
    fn change(self) -> Option<Override> {
        if self.present >= self.needed {
            return None;
        }
        if self.present > self.lowest_expected() / 2 {
            return Some(Override::Expect(self.present));
        }
        // The added votes may raise the expected votes, so the ring must also outvote the device.
        let enough = self.needed.max(self.uncast.saturating_add(1));
        let (node, votes) = self.first_member;
        Some(Override::Votes { node, votes: votes.saturating_add(enough - self.present) })
    }

    fn lowest_expected(self) -> u32 {
        self.present.saturating_add(self.uncast).max(self.tracked)
    }

    /// The command line that gives quorum. The wait is cancelled last, because it begins again whenever the votes do
    /// not suffice.
    fn commands(self, change: Option<Override>) -> String {
        let (first, ends_wait) = match change {
            None => return CANCEL_WAIT.to_owned(),
            Some(Override::Expect(votes)) => {
                (format!("corosync-quorumtool -e {votes}"), votes == self.lowest_expected())
            }
            Some(Override::Votes { node, votes }) => (format!("corosync-quorumtool -v {votes} -n {node}"), false),
        };
        if self.waits_for_all && !ends_wait {
            return format!("{first} && {CANCEL_WAIT}");
        }
        first
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ONE_OF_THREE: Tally = Tally {
        present: 1,
        uncast: 0,
        expected: 3,
        needed: 2,
        tracked: 0,
        waits_for_all: false,
        has_absent_nodes: true,
        needs_nodes: false,
        first_member: (7, 1),
    };

    fn commands(tally: Tally) -> String {
        tally.commands(tally.change())
    }

    #[test]
    fn the_votes_are_raised_if_the_expected_votes_cannot_fall_far_enough() {
        assert_eq!(commands(ONE_OF_THREE), "corosync-quorumtool -e 1");
        assert_eq!(commands(Tally { uncast: 1, ..ONE_OF_THREE }), "corosync-quorumtool -v 2 -n 7");
        assert_eq!(commands(Tally { tracked: 3, ..ONE_OF_THREE }), "corosync-quorumtool -v 2 -n 7");
        assert_eq!(commands(Tally { uncast: 4, ..ONE_OF_THREE }), "corosync-quorumtool -v 5 -n 7");
        let without_votes = Tally { present: 0, first_member: (7, 0), ..ONE_OF_THREE };
        assert_eq!(commands(without_votes), "corosync-quorumtool -v 2 -n 7");
    }

    #[test]
    fn the_wait_is_cancelled_unless_the_ring_gets_all_expected_votes() {
        let waiting = Tally { waits_for_all: true, ..ONE_OF_THREE };
        assert_eq!(commands(waiting), "corosync-quorumtool -e 1");
        assert_eq!(commands(Tally { present: 2, ..waiting }), CANCEL_WAIT);
        let with_device = Tally { present: 2, uncast: 1, expected: 5, needed: 3, ..waiting };
        assert_eq!(commands(with_device), format!("corosync-quorumtool -e 2 && {CANCEL_WAIT}"));
    }
}
