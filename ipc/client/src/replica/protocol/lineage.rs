//! **Rule 6: a directory belongs to one lineage.** Decides which members may take part in a view, and by whose rules.
//!
//! Ranks and histories order only logs that majorities have handed on to each other. Any other log would win or lose by
//! the accident of its clock, so the lineage is decided first, and by the number of nodes.

use std::collections::{BTreeMap, BTreeSet};

use super::cluster::Cluster;
use super::voters;
use crate::replica::model::report::{self, Report, Reports};
use crate::replica::public::{Loss, Stamp, Wait};
use crate::{Error, Member};

/// The rules by which a view forms.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rules {
    /// A member of release 0.7.0 must compute the same view.
    Previous,
    /// The group has no charter yet.
    Plain,
    Chartered,
}

pub struct Admission {
    pub rules: Rules,
    /// The reports of the participants. Those of another lineage are without their logs.
    pub reports: Reports,
    /// The cluster, without the members for which the view does not wait.
    pub cluster: Cluster,
    pub refused: BTreeMap<Member, Refusal>,
    /// The members of release 0.7.0 that cannot take part.
    pub left_out: Vec<Member>,
}

/// Why a member must stop, and what it reports first.
#[derive(Debug)]
pub struct Refusal {
    pub error: Error,
    pub loss: Option<Loss>,
}

/// The reports of one lineage.
struct Camp<'a> {
    lineage: u64,
    /// The nodes with any of its replicas, and those with a directory that counts for it.
    nodes: BTreeSet<u32>,
    votes: BTreeSet<u32>,
    best: &'a Report,
}

pub fn admit(all: &Reports, cluster: &Cluster) -> Result<Admission, Wait> {
    let has_previous = all.values().any(|report| report.account.is_none());
    let has_program_version = all.values().any(|report| !report.is_chartered() && report.is_exclusive());
    let rules = if has_previous && !has_program_version { Rules::Previous } else { Rules::Plain };
    let refused = BTreeMap::new();
    let mut admission =
        Admission { rules, reports: all.clone(), cluster: cluster.clone(), refused, left_out: Vec::new() };
    let has_only_directories = !has_previous && all.values().all(|report| report.has_directory);
    if has_only_directories || all.values().any(Report::is_chartered) {
        if let Some(winner) = prevailing(all, cluster)? {
            admission.follow(&winner, all);
        }
    }
    if admission.rules != Rules::Previous {
        for (member, _) in all.iter().filter(|(_, report)| report.account.is_none()) {
            admission.left_out.push(*member);
            admission.exclude(*member);
        }
    }
    Ok(admission)
}

impl Admission {
    fn follow(&mut self, winner: &Camp<'_>, all: &Reports) {
        let of_winner = |report: &Report| report.lineage() == Some(winner.lineage);
        if all.values().any(|report| of_winner(report) && report.is_chartered()) {
            self.rules = Rules::Chartered;
        }
        for (member, report) in all {
            if report.account.is_some() && report.lineage().is_some() && !of_winner(report) {
                self.take_stranger(*member, report, winner);
            }
        }
    }

    /// Decides on a member of another lineage. It may follow the winner if it has nothing to lose. A replica in memory, or
    /// with a state that its program has saved, has no files to keep, so its loss handler decides.
    fn take_stranger(&mut self, member: Member, report: &Report, winner: &Camp<'_>) {
        if self.rules == Rules::Previous && !report.is_chartered() {
            return;
        }
        let has_files = report.has_directory && !report.lacks_trail();
        let would_lose = has_files && !winner.best.has_updates_of(report, &report.version);
        // Its reports would keep any member of release 0.7.0 out of the group.
        let brings_charter = report.is_chartered() && self.rules != Rules::Chartered;
        if would_lose || brings_charter {
            self.refused.insert(member, refusal(report, winner));
            self.exclude(member);
        } else if let Some(report) = self.reports.get_mut(&member) {
            report.withdraw_log();
        }
    }

    fn exclude(&mut self, member: Member) {
        self.reports.remove(&member);
        // To release 0.7.0, a member with a charter is a silent one.
        if self.rules != Rules::Previous {
            self.cluster.members.retain(|other| *other != member);
        }
    }
}

/// The lineage that the view continues. `None` if no member has one.
fn prevailing<'a>(all: &'a Reports, cluster: &Cluster) -> Result<Option<Camp<'a>>, Wait> {
    let mut camps = camps(all);
    camps.retain(|camp| !all.values().any(|other| supersedes(other, camp.best)));
    // A lineage without updates yields, as a history does.
    if camps.iter().any(|camp| camp.best.has_data()) {
        camps.retain(|camp| camp.best.has_data());
    }
    if camps.len() <= 1 {
        return Ok(camps.pop());
    }
    let has_majority = |camp: &Camp<'_>| {
        let configured = voters::electorate(all, camp.best, cluster);
        configured.is_majority(configured.count(&camp.votes))
    };
    if let Some(place) = camps.iter().position(has_majority) {
        return Ok(Some(camps.swap_remove(place)));
    }
    let listed =
        Vec::from_iter(camps.iter().map(|camp| (camp.best.version.stamp(), Vec::from_iter(camp.nodes.clone()))));
    camps.retain(|camp| costs_nothing(camp, all, cluster));
    let latest = camps.into_iter().max_by_key(|camp| camp.best.version.recency());
    latest.map(Some).ok_or(Wait::Lineages(listed))
}

fn camps(all: &Reports) -> Vec<Camp<'_>> {
    let mut camps = Vec::new();
    for lineage in BTreeSet::from_iter(all.values().filter_map(Report::lineage)) {
        let mut own = all.clone();
        own.retain(|_, report| report.lineage() == Some(lineage));
        let Some((best, _)) = report::latest(&own) else { continue };
        let nodes = own.keys().map(|member| member.node).collect();
        own.retain(|member, report| report.has_directory && !has_moved_on(member.node, report, all));
        camps.push(Camp { lineage, nodes, votes: own.keys().map(|member| member.node).collect(), best: &all[&best] });
    }
    camps
}

/// Whether a member knows that this node has gone on in another lineage of the same group since the log of `report`.
fn has_moved_on(node: u32, report: &Report, all: &Reports) -> bool {
    let family = |report: &Report| report.descent().map(|(family, _)| family);
    let mut relatives = all.values().filter(|other| family(other) == family(report)).filter_map(Report::register);
    relatives.any(|known| {
        Some(known.lineage()) != report.lineage() && known.reached(node).history > report.version.history()
    })
}

/// Whether this lineage has all updates of the others. A replica in memory counts only while a node lacks a directory,
/// because it may be the last that knows of that directory's lineage.
fn costs_nothing(camp: &Camp<'_>, all: &Reports, cluster: &Cluster) -> bool {
    let directories = all.iter().filter(|(_, report)| report.has_directory).map(|(member, _)| member.node).collect();
    let is_complete = voters::electorate(all, camp.best, cluster).absent(&directories) == 0;
    let others = all.values().filter(|other| other.has_data() && other.lineage() != Some(camp.lineage));
    let mut counted = others.filter(|other| other.has_directory || !is_complete);
    counted.all(|other| camp.best.has_updates_of(other, &other.version) || supersedes(camp.best, other))
}

/// Whether an operator has restored or recovered the group since the log of `earlier`, and `later` comes from that. This
/// is the one exception to the rule of the majority.
fn supersedes(later: &Report, earlier: &Report) -> bool {
    match (later.descent(), earlier.descent()) {
        (Some((family, generation)), Some((other, previous))) => family == other && generation > previous,
        _ => false,
    }
}

fn refusal(report: &Report, winner: &Camp<'_>) -> Refusal {
    let describe = |stamp: Stamp| format!("history {} up to position {}", stamp.history, stamp.position);
    let own = describe(report.version.stamp());
    let theirs = describe(winner.best.version.stamp());
    let nodes = Vec::from_iter(winner.nodes.iter().map(u32::to_string)).join(" and ");
    let mut cause = "The directory comes from another cluster, or one of the two has gone on without a majority";
    let mut loss = None;
    if supersedes(winner.best, report) {
        cause = "An operator has restored or recovered the group without the last updates of this directory";
        loss = Some(Loss::Discards { own: report.version.clone(), adopted: winner.best.version.clone() });
    }
    let error = Error::Foreign(format!(
        "its directory has {own}, but the group has {theirs} on node {nodes}. {cause}. Its files are unchanged. To \
         follow the group, rename the directory and start the replica again. To keep this directory instead, do \
         that on node {nodes}, which loses the updates that only the group has"
    ));
    Refusal { error, loss }
}
