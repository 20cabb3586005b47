//! Decides which of the configured nodes count in a durable group. The others are *learners*.
//!
//! A node that counted before its replica had the log would raise the majority without adding a copy. So an added node
//! becomes a voter only in a view for which it reports the latest log. Any change of the voters is a change of the view's
//! set, which `model::nodes` makes safe.

use std::collections::BTreeSet;

use super::cluster::Cluster;
use super::guarantee::{self, Terms};
use super::speakers::Speakers;
use crate::replica::model::charter::Purpose;
use crate::replica::model::nodes::NodeSet;
use crate::replica::model::report::{Report, Reports};
use crate::replica::public::Wait;
use crate::Member;

/// The terms of a view with a charter that continues the log of `donor`, or what it must wait for.
pub fn decide(reports: &Reports, donor: Member, speakers: &Speakers, cluster: &Cluster) -> Result<Terms, Wait> {
    let best = &reports[&donor];
    let all = guarantee::configured_set(reports, best, cluster);
    let attendance = speakers.attendance();
    let with_voters = |voters: NodeSet| -> Result<Terms, Wait> {
        let learners = all.named().difference(voters.named()).copied().collect();
        let unnamed_learners = if voters == all || !best.listed.is_empty() { 0 } else { unnamed(&all) };
        Ok(Terms { learners, unnamed_learners, ..guarantee::decide(reports, best, &attendance, voters, cluster)? })
    };
    if best.charter().is_some_and(|charter| charter.purpose() == Some(Purpose::Recover)) {
        return with_voters(NodeSet::new(1, [donor.node].into()));
    }
    let Some(voters) = without_learners(reports, best, speakers, &all) else { return with_voters(all.clone()) };
    match with_voters(voters) {
        Ok(terms) if terms.is_guaranteed => Ok(terms),
        // After a loss, the nodes of the configuration decide.
        Ok(_) => with_voters(all.clone()),
        Err(wait) => match with_voters(all.clone()) {
            Err(Wait::MoreReplicas { .. } | Wait::MoreDirectories { .. }) => Err(wait),
            decided => decided,
        },
    }
}

/// The voters, unless `all` nodes count.
fn without_learners(reports: &Reports, best: &Report, speakers: &Speakers, all: &NodeSet) -> Option<NodeSet> {
    let last = best.log_sets.last()?;
    // Without a nodelist, an added node cannot be told from one that has never been seen. After a recovery, neither
    // counts until the voters are a majority again.
    let is_recovering = best.charter().is_some_and(|charter| charter.needs_no_quorum());
    let counts_all = best.listed.is_empty() && !is_recovering;
    if counts_all || last.size() != last.named().len() as u64 {
        return None;
    }
    let mut voters = last.named().clone();
    let current = speakers.with_logs().filter(|member| reports[member].rank.epoch == best.rank.epoch);
    voters.extend(current.map(|member| member.node));
    voters.retain(|node| all.named().contains(node));
    let learners = BTreeSet::from_iter(all.named().difference(&voters).copied());
    let has_unnamed_learners = best.listed.is_empty() && unnamed(all) > 0;
    if voters.is_empty() || learners.is_empty() && !has_unnamed_learners {
        return None;
    }
    // A directory that wakes up in a larger cluster may be a foreign one, and must not serve on its own.
    let present = speakers.members().map(|member| member.node).collect();
    let has_seen_growth = speakers.with_logs().any(|member| reports[&member].witnessed.is_some());
    let knows_learners = best.charter().is_some_and(|charter| learners.is_subset(charter.learners()));
    if !has_seen_growth && !knows_learners && !all.is_majority(all.count(&present)) {
        return None;
    }
    Some(NodeSet::new(voters.len() as u64, voters))
}

/// How many nodes of the set have no known id.
fn unnamed(set: &NodeSet) -> u64 {
    set.size().saturating_sub(set.named().len() as u64)
}

/// The nodes of which a majority decides for or against the log of `best`. Absent learners have no say.
pub fn electorate(reports: &Reports, best: &Report, cluster: &Cluster) -> NodeSet {
    let all = guarantee::configured_set(reports, best, cluster);
    let Some(charter) = best.charter() else { return all };
    let is_present = |node: u32| reports.iter().any(|(member, report)| member.node == node && report.has_directory);
    let mut named = all.named().clone();
    named.retain(|node| is_present(*node) || !charter.learners().contains(node));
    let dropped = all.named().len() - named.len();
    NodeSet::new(all.size() - dropped as u64, named)
}
