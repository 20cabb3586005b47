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

/// Withdraws the logs of all branches but one.
pub fn choose(reports: &mut Reports, cluster: &Cluster) -> Result<(), Wait> {
    let Some((_, latest)) = report::latest(reports) else { return Ok(()) };
    if reports.values().all(|report| !overrules(latest, report)) {
        return Ok(());
    }
    let configured = voters::electorate(reports, latest, cluster);
    let is_majority = |nodes: &BTreeSet<u32>| configured.is_majority(configured.count(nodes));
    let present = nodes_with_directories(reports, |_| true);
    let mut remaining = reports.clone();
    while let Some((member, candidate)) = report::latest(&remaining) {
        if is_majority(&nodes_with_directories(reports, |report| !overrules(candidate, report))) {
            withdraw_others(reports, member, &remaining);
            return Ok(());
        }
        remaining.remove(&member);
    }
    // The absent nodes may decide. With too few present, the view waits for them in any case.
    let absent = BTreeSet::from_iter(configured.named().difference(&present).copied());
    if is_majority(&present) && configured.absent(&present) > 0 && !guarantee::is_waived(reports, &absent) {
        return Err(Wait::AbsentNodes(Vec::from_iter(absent)));
    }
    let all = reports.clone();
    if let Some((member, _)) = report::latest(&all) {
        withdraw_others(reports, member, &all);
    }
    Ok(())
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
