//! Changes of the configuration file that have not been applied everywhere.
//!
//! The remedy follows what the operator is changing, and how far that has come. Members that have restarted with the new
//! file show which way the operator has chosen, so the others are told to follow them.

use std::collections::BTreeSet;

use super::advice::{Advice, Remedy};
use super::links::distinct;
use super::{Cluster, Problem};
use crate::health::summary::{Edit, Finding, Kind};

/// A rolling restart that gives a link new addresses, and is under way.
pub struct Readdressing {
    link: u8,
    restarted: Vec<u32>,
    pending: Vec<u32>,
}

impl Readdressing {
    /// Finds members whose file has the addresses that other members already use.
    pub fn find(cluster: &Cluster<'_>) -> Option<Readdressing> {
        cluster.layout.ports.keys().find_map(|link| Readdressing::of_link(cluster, *link))
    }

    fn of_link(cluster: &Cluster<'_>, link: u8) -> Option<Readdressing> {
        let digests = cluster.reporters().filter_map(|(node, summary)| Some((node, *summary.addresses.get(&link)?)));
        let active: Vec<(u32, u32)> = digests.collect();
        let in_use: BTreeSet<u32> = active.iter().map(|(_, digest)| *digest).collect();
        let (mut pending, mut target): (Vec<u32>, Option<u32>) = (Vec::new(), None);
        for (node, finding) in cluster.findings().filter(|(_, finding)| finding.figure != 0) {
            let Some(next) = finding.edit.as_ref().and_then(|edit| edit.addresses.get(&link)) else { continue };
            if in_use.contains(next) && !active.contains(&(node, *next)) && *target.get_or_insert(*next) == *next {
                pending.push(node);
            }
        }
        let target: u32 = target?;
        let restarted = active.iter().filter(|(_, digest)| *digest == target).map(|(node, _)| *node);
        Some(Readdressing { link, restarted: restarted.collect(), pending: distinct(pending) })
    }

    /// Replaces the problems that the change explains by one that describes it.
    pub fn explain(&self, cluster: &Cluster<'_>, problems: &mut Vec<Problem>) {
        problems.retain(|problem| !self.explains(problem));
        let (layout, link) = (cluster.layout, self.link);
        let what = format!(
            "The members use different addresses for link {link}: {} the new ones, and {} yet to restart",
            layout.subject(&self.restarted, "uses", "use"),
            layout.subject(&self.pending, "has", "have"),
        );
        let advice = Advice::new(Remedy::ContinueRollingRestart { pending: &layout.names(&self.pending) });
        problems.push(Problem { link: Some(link), ..Problem::new(Kind::FileChanged, &self.pending, what, advice) });
    }

    fn explains(&self, problem: &Problem) -> bool {
        match problem.kind {
            Kind::FileChanged | Kind::ReloadFailed => problem.nodes.iter().all(|node| self.pending.contains(node)),
            Kind::LinkDown | Kind::OneWay | Kind::Misaddressed | Kind::Flapping | Kind::Lossy => {
                problem.link == Some(self.link) && problem.absent.is_empty()
            }
            _ => false,
        }
    }
}

/// Describes the `FileChanged` finding that all of `nodes` have. Its `figure` is 1 if a reload cannot apply the change.
/// If a reload would even be refused, its `advice` has the remedy that the refusal names.
pub fn describe(cluster: &Cluster<'_>, nodes: &[u32], finding: &Finding) -> (String, Advice) {
    let Finding { detail, advice, figure, .. } = finding;
    let what = format!("The file on {} differs from the active configuration in {detail}", cluster.layout.names(nodes));
    let edits = || cluster.findings().filter(|(node, _)| nodes.contains(node)).filter_map(|(_, it)| it.edit.as_ref());
    if let Some(doubt) = edits().find_map(|edit: &Edit| edit.doubt.as_ref()) {
        return (format!("{what}, and the purpose of that is unclear: {doubt}"), Advice::none());
    }
    if !advice.is_empty() {
        return (
            format!("{what}, which a reload cannot apply"),
            Advice::new(Remedy::ApplyOrRestore { advice: &advice }),
        );
    }
    if *figure != 0 {
        let advice = Advice::new(Remedy::RestoreOrRestart);
        return (format!("{what}, which a reload cannot apply"), advice);
    }
    if let Some(node) = edits().filter_map(|edit| edit.dropped).find(|node| cluster.is_member(*node)) {
        let title = cluster.layout.title(node);
        let advice = Advice::new(Remedy::RestoreBeforeReload { title: &title });
        return (format!("{what}: it lacks the id with which {title} is running"), advice);
    }
    let advice = Advice::new(Remedy::RestoreOrReload);
    (what, advice)
}
