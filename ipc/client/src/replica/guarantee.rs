//! Decides from the members' reports whether a view may form, and whether it is *guaranteed*: whether its base is
//! certain to contain every committed entry. A view that is not guaranteed reports a loss and starts a new history (see
//! `version`).
//!
//! A view always needs a majority of the configured nodes. Its guarantee is judged by the nodes under which its base
//! was committed (see `nodes`). Releases 0.3.0 and 0.4.0 do not report those. All members must reach the same decision,
//! so a view with a replica of such a release is judged by the configured nodes, as that replica does.

use std::collections::BTreeSet;

use super::nodes::{NodeSet, NodeSets, SETS_MAX};
use super::report::{self, Rank, Report, Reports};
use super::view::Cluster;
use super::Wait;

/// The terms on which a view forms.
#[derive(Debug)]
pub struct Terms {
    pub is_guaranteed: bool,
    /// The number of nodes that have no replica in the view, and may have a newer log than its base.
    pub absent: u64,
    /// The sets of a log that ends at the base.
    pub base_sets: NodeSets,
    /// The sets that must each commit the view's first entry. The last one is the configured set.
    pub sets: NodeSets,
}

/// The nodes that have reported. A node with a silent member is not among them, because that member may represent the
/// node in the next view.
struct Attendance {
    present: BTreeSet<u32>,
    /// The present nodes with a member that `vouches`.
    vouching: BTreeSet<u32>,
}

/// The terms of a view that continues the log of the report `best`, or what the view must wait for.
pub fn decide(reports: &Reports, best: &Report, cluster: &Cluster) -> Result<Terms, Wait> {
    let (silent, extensions) = (cluster.silent(reports), report::extensions(reports));
    let (attendance, configured) = (Attendance::of(reports, best, cluster), configured_set(reports, best, cluster));
    let (present, nodes) = (attendance.present.len() as u64, configured.size());
    let (base_sets, earlier) = match best.log_sets().filter(|_| all_report_sets(reports)) {
        Some(sets) if sets.is_empty() => (sets.clone(), vec![configured.clone()]),
        Some(sets) => (sets.clone(), earlier_sets(reports, best)),
        None => (NodeSets::from([configured.clone()]), vec![configured.clone()]),
    };
    let joint = NodeSets::from_iter(earlier.iter().filter(|set| **set != configured).chain([&configured]).cloned());
    // An initial or saved state has no sets. Nothing is known about what was committed after it.
    let is_guaranteed =
        !base_sets.is_empty() && joint.len() <= SETS_MAX && earlier.iter().all(|set| attendance.guarantees(set));
    let is_majority = configured.is_majority(present);
    // The view may form without the silent members only if it is guaranteed, because one of them could otherwise hold
    // the only copy of a committed entry. It must also have no replica of release 0.3.0, because that release waits for
    // every report.
    let can_close = is_majority && is_guaranteed && extensions.is_some();
    if !silent.is_empty() && !can_close {
        return Err(Wait::Replicas(silent));
    }
    if !is_majority {
        return Err(Wait::MoreReplicas { present, nodes });
    }
    if best.version().is_initial_state() {
        let offers = reports.iter().filter(|(_, report)| report.offers_initial_state());
        let rivals = Vec::from_iter(offers.map(|(member, _)| *member));
        if rivals.len() > 1 {
            return Err(Wait::InitialStates(rivals));
        }
    }
    if !is_guaranteed && present < nodes {
        let waits_for_all = extensions.iter().flatten().any(|it| it.waits_for_all);
        let can_recover = |set| attendance.guarantees(set) || attendance.can_recover(set, &configured);
        let absent = BTreeSet::from_iter(cluster.listed.difference(&attendance.present).copied());
        let should_wait = waits_for_all || earlier.iter().all(can_recover);
        if should_wait && !is_waived(reports, &absent) {
            return Err(Wait::AbsentNodes(Vec::from_iter(absent)));
        }
    }
    let absent = joint.iter().map(|set| set.absent(&attendance.present)).fold(0, u64::max);
    let sets = if is_guaranteed { joint } else { NodeSets::from([configured]) };
    Ok(Terms { is_guaranteed, absent, base_sets, sets })
}

impl Attendance {
    fn of(reports: &Reports, best: &Report, cluster: &Cluster) -> Attendance {
        let (silent, has_histories) = (cluster.silent(reports), report::extensions(reports).is_some());
        let nodes = |selected: &dyn Fn(&Report) -> bool| {
            let found = reports.iter().filter(|(_, report)| selected(report)).map(|(member, _)| member.node);
            BTreeSet::from_iter(found.filter(|node| silent.iter().all(|it| it.node != *node)))
        };
        Attendance { present: nodes(&|_| true), vouching: nodes(&|other| vouches(other, best, has_histories)) }
    }

    /// Whether the base has every entry that `set` has committed, and no other view of `set` can form meanwhile.
    ///
    /// Any half of the nodes overlaps every majority. So if half of them vouch, each committed entry was acknowledged
    /// by one of those. But two halves do not overlap, and each could be reconfigured to go on alone. A majority must
    /// therefore be present as well.
    fn guarantees(&self, set: &NodeSet) -> bool {
        set.is_half(set.count(&self.vouching)) && set.is_majority(set.count(&self.present))
    }

    /// Whether it is worth waiting for the absent nodes of `set`: those that are still configured would restore the
    /// guarantee. The wait also ends once half of the set has lost its state, because the rest is then no majority.
    fn can_recover(&self, set: &NodeSet, configured: &NodeSet) -> bool {
        let (present, vouching) = (set.count(&self.present), set.count(&self.vouching));
        let awaited = set.awaited(&self.present, configured);
        set.is_half(vouching + awaited) && set.is_majority(present + awaited) && !set.is_half(present - vouching)
    }
}

/// Whether the log of `best` is certain to have every committed entry that the node of `other` has acknowledged.
fn vouches(other: &Report, best: &Report, has_histories: bool) -> bool {
    let last_history = other.extension.as_ref().filter(|_| has_histories).map_or(0, |it| it.last_history);
    let is_covered = |base: Rank| base.key() <= best.rank.key() && last_history <= best.version().history();
    other.rank.is_live() || other.witnessed.is_some_and(is_covered)
}

/// Whether an application has stopped waiting for these nodes. A replica of an earlier release would go on waiting, and
/// all members must reach the same decision.
fn is_waived(reports: &Reports, absent: &BTreeSet<u32>) -> bool {
    let Some(features) = reports.values().map(Report::features).collect::<Option<Vec<_>>>() else { return false };
    features.iter().filter_map(|it| it.waived.as_ref()).any(|waived| absent.is_subset(waived))
}

fn all_report_sets(reports: &Reports) -> bool {
    reports.values().all(|report| report.log_sets().is_some())
}

/// The set that the view is to have. While a reload has reached only some members, it has the nodes of all their
/// configurations.
fn configured_set(reports: &Reports, best: &Report, cluster: &Cluster) -> NodeSet {
    let size = reports.values().map(|report| report.nodes).fold(0, u64::max);
    let members = BTreeSet::from_iter(cluster.members.iter().map(|member| member.node));
    let listed = reports.values().filter_map(Report::listed).flatten();
    let named = BTreeSet::from_iter(listed.chain(&members).copied());
    let mut set = match all_report_sets(reports) {
        true => NodeSet::new(size.max(named.len() as u64), named.clone()),
        false => NodeSet::new(size, members),
    };
    set.fill(&named);
    // Without a nodelist, the set keeps the names of the absent nodes, so that those count when they return.
    best.log_sets().and_then(|sets| sets.last()).into_iter().for_each(|last| set.fill(last.named()));
    set
}

/// The sets that may have committed entries which the log of `best` lacks: its own, and those of later histories. A
/// later history is ignored if no member has an update of it, but the absent nodes of its sets may have some.
fn earlier_sets(reports: &Reports, best: &Report) -> Vec<NodeSet> {
    let history = best.version().history();
    let later = reports.values().filter(|report| report.version().history() > history);
    let sets = later.chain([best]).filter_map(Report::log_sets).flat_map(|sets| sets.iter());
    Vec::from_iter(BTreeSet::from_iter(sets).into_iter().cloned())
}
