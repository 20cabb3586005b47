//! Decides who speaks for each node of a durable group, and who vouches.
//!
//! **Rule 10: a durable group stays durable.** One member with a directory speaks for a node, and no other counts.
//!
//! **Rule 7: a directory vouches only while nobody present knows better.** The registers of the members say how far each
//! node has come.

use std::collections::{BTreeMap, BTreeSet};

use super::guarantee::{self, Attendance};
use crate::replica::model::register::{Reached, Register};
use crate::replica::model::report::{Report, Reports};
use crate::Member;

/// On what grounds a member vouches. The better ones come later.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Grounds {
    None,
    /// It lacks its node's log, but has been in a view whose base had it.
    Witness,
    Log,
}

#[derive(Debug)]
pub struct Speakers {
    by_node: BTreeMap<u32, (Member, Grounds)>,
    /// The members whose logs end before what their nodes have acknowledged.
    outdated: BTreeSet<Member>,
    /// What all members know together.
    register: Register,
}

impl Speakers {
    /// `best` has the log that the view continues, in this `lineage`.
    pub fn choose(reports: &Reports, best: &Report, lineage: u64) -> Speakers {
        let mut register = Register::new(lineage);
        for known in reports.values().filter_map(Report::register) {
            register.merge(known);
        }
        let mut speakers = Speakers { by_node: BTreeMap::new(), outdated: BTreeSet::new(), register };
        for (member, report) in reports.iter().filter(|(_, report)| report.has_directory) {
            let grounds = speakers.grounds(*member, report, best);
            let is_better = |(other, theirs): &(Member, Grounds)| {
                (grounds, report.rank.key()) > (*theirs, reports[other].rank.key())
            };
            if speakers.by_node.get(&member.node).is_none_or(is_better) {
                speakers.by_node.insert(member.node, (*member, grounds));
            }
        }
        speakers
    }

    fn grounds(&mut self, member: Member, report: &Report, best: &Report) -> Grounds {
        let known = self.register.reached(member.node);
        if is_log_of_speaker(report, best) {
            let history = report.version.history();
            if (Reached { history, epoch: report.rank.epoch, index: report.rank.position.index }) >= known {
                return Grounds::Log;
            }
            self.outdated.insert(member);
        }
        let last_view = Reached { history: report.last_history, epoch: report.last_epoch, index: 0 };
        let is_of_lineage = report.register().is_none_or(|own| own.lineage() == self.register.lineage());
        if is_of_lineage && last_view >= known && guarantee::has_witnessed(report, best) {
            return Grounds::Witness;
        }
        Grounds::None
    }

    pub fn attendance(&self) -> Attendance {
        let vouching = self.by_node.iter().filter(|(_, (_, grounds))| *grounds != Grounds::None);
        Attendance::new(self.by_node.keys().copied().collect(), vouching.map(|(node, _)| *node).collect())
    }

    pub fn members(&self) -> impl Iterator<Item = Member> + '_ {
        self.by_node.values().map(|(member, _)| *member)
    }

    /// The speakers that vouch with their own logs.
    pub fn with_logs(&self) -> impl Iterator<Item = Member> + '_ {
        self.by_node.values().filter(|(_, grounds)| *grounds == Grounds::Log).map(|(member, _)| *member)
    }

    pub fn contains(&self, member: Member) -> bool {
        self.by_node.get(&member.node).is_some_and(|(speaker, _)| *speaker == member)
    }

    /// The nodes whose speakers take the place of an earlier directory, if there was one.
    pub fn successors(&self) -> impl Iterator<Item = u32> + '_ {
        self.by_node.iter().filter(|(_, (_, grounds))| *grounds != Grounds::Log).map(|(node, _)| *node)
    }

    pub fn is_outdated(&self, member: Member) -> bool {
        self.outdated.contains(&member)
    }

    pub fn register(&self) -> &Register {
        &self.register
    }
}

/// Whether the sender has written its log in a view of this group, in which it counted for its node.
fn is_log_of_speaker(report: &Report, best: &Report) -> bool {
    // A log without applied updates and without a charter names no lineage. The group's own such logs precede its charter.
    let is_later = |since: u64| {
        report.charter().is_none() && report.applied().origin().is_none() && report.version.history() > since
    };
    let is_foreign = best.charter().is_some_and(|charter| is_later(charter.since().history));
    report.rank.is_live() && !report.is_bystander() && !is_foreign
}
