//! Decides from the members' reports whether a view may form, and whether it is *guaranteed*: whether its base is
//! certain to contain every committed entry. A view that is not guaranteed reports a loss and starts a new history (see
//! `version`).
//!
//! A view always needs a majority of the configured nodes. Its guarantee is judged by the nodes under which its base
//! was committed (see `model::nodes`).

use std::collections::BTreeSet;

use super::cluster::Cluster;
use crate::replica::model::nodes::{NodeSet, NodeSets, SETS_MAX};
use crate::replica::model::report::{Report, Reports};
use crate::replica::public::Wait;

/// The terms on which a view forms.
#[derive(Debug)]
pub struct Terms {
    pub is_guaranteed: bool,
    /// The number of nodes that have no replica in the view, and may have a newer log than its base.
    pub absent: u64,
    /// Whether a majority of the nodes under which the base was written takes part.
    pub is_inherited: bool,
    /// Whether every configured node takes part.
    pub is_complete: bool,
    /// The sets of a log that ends at the base.
    pub base_sets: NodeSets,
    /// The sets that must each commit the view's first entry. The last one is the configured set.
    pub sets: NodeSets,
    /// The nodes that are configured, but not in that set (see `voters`).
    pub learners: BTreeSet<u32>,
    /// How many further nodes are not in that set, and have no known id because there is no nodelist.
    pub unnamed_learners: u64,
}

/// The nodes that take part.
pub struct Attendance {
    present: BTreeSet<u32>,
    /// The present nodes with a member that `vouches`.
    vouching: BTreeSet<u32>,
}

/// The terms of a view that continues the log of the report `best`, or what the view must wait for.
pub fn decide(
    reports: &Reports,
    best: &Report,
    attendance: &Attendance,
    configured: NodeSet,
    cluster: &Cluster,
) -> Result<Terms, Wait> {
    let silent = cluster.silent(reports);
    let present = configured.count(&attendance.present);
    let nodes = configured.size();
    let base_sets = best.log_sets.clone();
    let earlier = if base_sets.is_empty() { vec![configured.clone()] } else { earlier_sets(reports, best) };
    let joint = NodeSets::from_iter(earlier.iter().filter(|set| **set != configured).chain([&configured]).cloned());
    // An initial or saved state has no sets. Nothing is known about what was committed after it.
    let is_guaranteed =
        !base_sets.is_empty() && joint.len() <= SETS_MAX && earlier.iter().all(|set| attendance.guarantees(set));
    let is_majority = configured.is_majority(present);
    // The view may form without the silent members only if it is guaranteed, because one of them could otherwise hold
    // the only copy of a committed entry.
    let can_close = is_majority && is_guaranteed;
    if !silent.is_empty() && !can_close {
        return Err(Wait::Replicas(silent));
    }
    if !is_majority {
        if reports.keys().any(|member| !attendance.present.contains(&member.node)) {
            return Err(Wait::MoreDirectories { present, nodes });
        }
        return Err(Wait::MoreReplicas { present, nodes });
    }
    if best.version.is_initial_state() {
        let offers = reports.iter().filter(|(_, report)| report.offers_initial_state());
        let rivals = Vec::from_iter(offers.map(|(member, _)| *member));
        if rivals.len() > 1 {
            return Err(Wait::InitialStates(rivals));
        }
    }
    if !is_guaranteed && present < nodes {
        let waits_for_all = reports.values().any(|report| report.waits_for_all);
        let can_recover = |set| attendance.guarantees(set) || attendance.can_recover(set, &configured);
        let nodes = if best.is_chartered() { configured.named() } else { &cluster.listed };
        let absent = BTreeSet::from_iter(nodes.difference(&attendance.present).copied());
        let should_wait = waits_for_all || earlier.iter().all(can_recover);
        if should_wait && !is_waived(reports, &absent) {
            return Err(Wait::AbsentNodes(Vec::from_iter(absent)));
        }
    }
    let absent = joint.iter().map(|set| set.absent(&attendance.present)).fold(0, u64::max);
    let is_inherited = earlier.iter().all(|set| set.is_majority(set.count(&attendance.present)));
    let sets = if is_guaranteed { joint } else { NodeSets::from([configured]) };
    Ok(Terms {
        is_guaranteed,
        absent,
        is_inherited,
        is_complete: present >= nodes,
        base_sets,
        sets,
        learners: BTreeSet::new(),
        unnamed_learners: 0,
    })
}

impl Attendance {
    pub fn new(present: BTreeSet<u32>, vouching: BTreeSet<u32>) -> Attendance {
        Attendance { present, vouching }
    }

    /// The attendance in a group without a charter, where every member counts. A node with a silent member is absent,
    /// because that member may represent the node in the next view.
    pub fn of(reports: &Reports, best: &Report, cluster: &Cluster) -> Attendance {
        let silent = cluster.silent(reports);
        let mut attendance = Attendance { present: BTreeSet::new(), vouching: BTreeSet::new() };
        for (member, report) in reports {
            if silent.iter().any(|other| other.node == member.node) {
                continue;
            }
            attendance.present.insert(member.node);
            if vouches(report, best) {
                attendance.vouching.insert(member.node);
            }
        }
        attendance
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
        let present = set.count(&self.present);
        let vouching = set.count(&self.vouching);
        let awaited = set.awaited(&self.present, configured);
        set.is_half(vouching + awaited) && set.is_majority(present + awaited) && !set.is_half(present - vouching)
    }
}

/// Whether the log of `best` is certain to have every committed entry that the node of `other` has acknowledged.
fn vouches(other: &Report, best: &Report) -> bool {
    other.rank.is_live() || has_witnessed(other, best)
}

/// Whether the log of `best` is as late as the base of the last view of `other`.
pub fn has_witnessed(other: &Report, best: &Report) -> bool {
    let Some(witnessed) = other.witnessed else { return false };
    witnessed.key() <= best.rank.key() && other.last_history <= best.version.history()
}

/// Whether an application has stopped waiting for these nodes.
pub fn is_waived(reports: &Reports, absent: &BTreeSet<u32>) -> bool {
    let mut waivers = reports.values().filter_map(|report| report.waived.as_ref());
    waivers.any(|waived| absent.is_subset(waived))
}

/// The set that the view is to have. While a reload has reached only some members, it has the nodes of all their
/// configurations.
pub fn configured_set(reports: &Reports, best: &Report, cluster: &Cluster) -> NodeSet {
    // In a durable group, a replica without a directory has no say, and a replica on a node that none lists has none.
    let has_directory = reports.values().any(|report| report.has_directory);
    let is_durable = has_directory && best.is_chartered();
    let counted = || reports.values().filter(|report| report.has_directory || !is_durable);
    let size = counted().map(|report| report.nodes).fold(0, u64::max);
    let mut named = BTreeSet::from_iter(counted().flat_map(|report| &report.listed).copied());
    if !is_durable || named.is_empty() {
        named.extend(cluster.members.iter().map(|member| member.node));
    }
    let mut set = NodeSet::new(size.max(named.len() as u64), named);
    // Without a nodelist, the set keeps the names of the absent nodes, so that those count when they return.
    if let Some(last) = best.log_sets.last() {
        set.fill(last.named());
    }
    set
}

/// The sets that may have committed entries which the log of `best` lacks: its own, and those of later histories. A
/// later history is ignored if no member has an update of it, but the absent nodes of its sets may have some.
fn earlier_sets(reports: &Reports, best: &Report) -> Vec<NodeSet> {
    let history = best.version.history();
    let later = reports.values().filter(|report| report.version.history() > history);
    let sets = later.chain([best]).flat_map(|report| report.log_sets.iter());
    Vec::from_iter(BTreeSet::from_iter(sets).into_iter().cloned())
}
