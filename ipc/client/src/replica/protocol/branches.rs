//! Chooses among the logs of one lineage that lack each other's applied updates (rule 8 of
//! `docs/internals/REPLICATION.md`).
//!
//! That happens after a reported loss, and after a majority has trusted an earlier copy of a directory. The latest log
//! may then be on a single node, and must not replace what a majority has applied.

use std::collections::BTreeSet;

use super::cluster::Cluster;
use super::{guarantee, voters};
use crate::replica::model::report::{self, Report, Reports};
use crate::replica::public::Wait;
use crate::Member;

/// Withdraws the logs of all branches but one. Returns whether there were several.
pub fn choose(reports: &mut Reports, cluster: &Cluster) -> Result<bool, Wait> {
    let Some((latest, best)) = report::latest(reports) else { return Ok(false) };
    let electorate = voters::electorate(reports, best, cluster);
    let is_majority = |nodes: &BTreeSet<u32>| electorate.is_majority(electorate.count(nodes));
    let lacks_committed =
        |other: &Report| overrules(best, other) || truncates(best, other) && is_committed(other, reports);
    // A state without a trail may only seem to conflict, so it has no say in which log is the latest.
    if !reports.values().any(|other| !other.lacks_trail() && lacks_committed(other)) {
        return Ok(false);
    }
    let spares_all = |candidate: &Report| reports.values().all(|report| !truncates(candidate, report));
    let spares_majority =
        |candidate: &Report| is_majority(&nodes_with_directories(reports, |report| !truncates(candidate, report)));
    let (donor, remaining) = match latest_with(reports, spares_all).or_else(|| latest_with(reports, spares_majority)) {
        Some(chosen) => chosen,
        None => {
            // The absent nodes may decide. With too few present, the view waits for them in any case.
            let present = nodes_with_directories(reports, |_| true);
            let absent = BTreeSet::from_iter(electorate.named().difference(&present).copied());
            if is_majority(&present) && electorate.absent(&present) > 0 && !guarantee::is_waived(reports, &absent) {
                return Err(Wait::AbsentNodes(Vec::from_iter(absent)));
            }
            (latest, reports.clone())
        }
    };
    withdraw_others(reports, donor, &remaining);
    Ok(true)
}

/// The member with the latest log that is accepted, and the reports without those of later logs.
fn latest_with(reports: &Reports, is_accepted: impl Fn(&Report) -> bool) -> Option<(Member, Reports)> {
    let mut remaining = reports.clone();
    loop {
        let (member, candidate) = report::latest(&remaining)?;
        if is_accepted(candidate) {
            return Some((member, remaining));
        }
        remaining.remove(&member);
    }
}

/// Whether the last update in the log of `report` is committed, although no replica may have recorded that yet. It is if
/// a majority of that log's own voters has it from the same view.
fn is_committed(report: &Report, reports: &Reports) -> bool {
    let has_logged = |other: &Report| other.rank.epoch == report.rank.epoch && !truncates(other, report);
    let holders = nodes_with_directories(reports, |other| !other.is_bystander() && has_logged(other));
    !report.log_sets.is_empty() && report.log_sets.iter().all(|set| set.is_majority(set.count(&holders)))
}

/// Whether the log of `base` lacks an update in the log of `other`.
fn truncates(base: &Report, other: &Report) -> bool {
    other.has_data() && !base.has_updates_of(other, &other.version)
}

/// Whether the log of `base` lacks an update that the sender of `other` has applied.
fn overrules(base: &Report, other: &Report) -> bool {
    other.has_data() && !base.has_updates_of(other, other.applied())
}

fn nodes_with_directories(reports: &Reports, is_selected: impl Fn(&Report) -> bool) -> BTreeSet<u32> {
    let selected = reports.iter().filter(|(_, report)| report.has_directory && is_selected(report));
    selected.map(|(member, _)| member.node).collect()
}

/// Withdraws the logs that `donor` overrules, and those that are later than its own and so not `remaining`.
fn withdraw_others(reports: &mut Reports, donor: Member, remaining: &Reports) {
    for (member, report) in reports {
        if !remaining.contains_key(member) || overrules(&remaining[&donor], report) {
            report.withdraw_log();
        }
    }
}
