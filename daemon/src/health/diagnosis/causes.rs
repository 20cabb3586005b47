//! Merges a problem into another one that causes it, so that the operator gets one remedy.
//!
//! While a change is rolled out, the members that have applied it look like the faulty ones, and the remedy for that
//! symptom would undo the change or do nothing. The cause is that the other members have yet to apply their files.

use super::{Cluster, Problem};
use crate::health::summary::{Finding, Kind};

/// A description of this many bytes gets no further symptoms. Each member can have one of its own.
const DESCRIPTION_MAX: usize = 600;

/// Identifies the problem that explains another one: its kind, and one of its nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cause {
    kind: Kind,
    node: u32,
}

impl Cause {
    /// The cause `kind`, if each of `nodes` has such a finding that `explains` accepts.
    fn shared_by(
        cluster: &Cluster<'_>,
        nodes: &[u32],
        kind: Kind,
        explains: impl Fn(&Finding) -> bool,
    ) -> Option<Cause> {
        let findings = cluster.findings().filter(|(_, finding)| finding.kind == kind && explains(finding));
        let reporters = super::links::distinct(findings.map(|(node, _)| node));
        if !nodes.iter().all(|node| reporters.binary_search(node).is_ok()) {
            return None;
        }
        Some(Cause { kind, node: *nodes.first()? })
    }

    /// The files of all `nodes` have new values for all these settings.
    fn changed_files(cluster: &Cluster<'_>, nodes: &[u32], settings: &[&str]) -> Option<Cause> {
        let names_all =
            |finding: &Finding| settings.iter().all(|name| finding.detail.split(", ").any(|it| it == *name));
        Cause::shared_by(cluster, nodes, Kind::FileChanged, names_all)
    }

    /// Why `nodes` still use earlier values of these settings, if they are known to.
    pub fn of_outdated_settings(cluster: &Cluster<'_>, nodes: &[u32], settings: &[&str]) -> Option<Cause> {
        let changed = Cause::changed_files(cluster, nodes, settings);
        changed.or_else(|| Cause::shared_by(cluster, nodes, Kind::ReloadFailed, |_| true))
    }

    /// What explains a member's `finding` about itself, which all of `nodes` have.
    pub fn of_own_finding(cluster: &Cluster<'_>, nodes: &[u32], finding: &Finding) -> Option<Cause> {
        match finding.kind {
            // The file is valid, but a reload cannot apply it.
            Kind::ReloadFailed => Cause::shared_by(cluster, nodes, Kind::FileChanged, |it| it.figure != 0),
            Kind::StartFails => Cause::shared_by(cluster, nodes, Kind::ReloadFailed, |it| it.detail == finding.detail),
            _ => None,
        }
    }

    /// What explains that nodes are absent for the reason `kind`.
    pub fn of_absence(cluster: &Cluster<'_>, kind: Kind) -> Option<Cause> {
        match kind {
            Kind::Incompatible => Cause::changed_files(cluster, &cluster.ids(), &["totem.transport"]),
            Kind::WrongKey => Cause::shared_by(cluster, &cluster.ids(), Kind::KeyChanged, |_| true),
            _ => None,
        }
    }

    fn is(self, problem: &Problem) -> bool {
        problem.kind == self.kind && problem.nodes.contains(&self.node)
    }
}

/// Replaces each problem whose cause is in the list by a sentence in the description of that cause.
pub fn merge_symptoms(problems: &mut Vec<Problem>) {
    // A symptom can itself explain others. Those come later in the list, so they are merged first.
    for at in (0..problems.len()).rev() {
        let Some(cause) = problems[at].cause else { continue };
        let Some(target) = problems.iter().position(|problem| cause.is(problem)) else { continue };
        let symptom = problems[at].clone();
        let explained = &mut problems[target];
        if explained.what.len() < DESCRIPTION_MAX {
            explained.what += &consequence(&symptom);
        }
        explained.absent.extend(symptom.absent);
        problems.remove(at);
    }
}

fn consequence(symptom: &Problem) -> String {
    if symptom.kind == Kind::StartFails {
        // Its cause already quotes the error.
        return ". The next start would fail too".to_owned();
    }
    format!(". As a result: {}", symptom.what)
}
