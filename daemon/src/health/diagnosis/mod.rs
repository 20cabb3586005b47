//! The diagnosis: a pure function from the members' summaries to a list of problems.
//!
//! Each member shares a [`Summary`] of its findings, which are its own observations. A [`Problem`] combines the
//! findings of all members into a cause, the nodes to check and a remedy. The function does not know which member runs
//! it, so all members reach the same result from the same summaries. Results can differ while the ring is stalled,
//! because the summaries travel over the ring.

mod absent;
mod advice;
mod causes;
mod changes;
mod durable;
mod groups;
mod layout;
mod links;
mod members;
mod quorum;
mod replicas;
mod sandbox;

use std::collections::BTreeMap;

use evensong_core::health::Diagnosis;
use evensong_proto::text::printable;
use evensong_proto::votequorum::Info;
use serde::Serialize;

pub use self::advice::Advice;
pub use self::causes::Cause;
pub use self::durable::{margin, problem as group_problem};
pub use self::groups::{survey, Group, Seat};
pub use self::layout::{Layout, Listed};
use super::replicas::Replica;
use super::summary::{Finding, Kind, Summary};

/// Maximum number of problems that are reported.
const PROBLEMS_MAX: usize = 64;

/// A member of the ring.
#[derive(Clone, Debug, Default)]
pub struct Member<'a> {
    /// Its id.
    pub node: u32,
    /// Its `totem.config_version`, or 0.
    pub config_version: u64,
    /// Its `VOTEQUORUM_INFO_*` flags; `None` without votequorum.
    pub flags: Option<u32>,
    /// Its votes; 0 without votequorum.
    pub votes: u32,
    /// Its latest summary; `None` until one arrives. corosync and early evensong releases send none.
    pub summary: Option<&'a Summary>,
}

/// All that the diagnosis depends on.
#[derive(Clone, Debug)]
pub struct Cluster<'a> {
    /// The configured nodes and links.
    pub layout: &'a Layout,
    /// The ring's sequence number.
    pub ring: u64,
    /// The ring's members, sorted by id.
    pub members: Vec<Member<'a>>,
    /// The ring's votes; `None` without votequorum.
    pub votes: Option<Info>,
    /// The expected votes that `expected_votes_tracking` has stored; 0 without that option.
    pub tracked_votes: u32,
    /// The tie-breaker node, if the ring has half of the votes and lacks quorum because that node is absent.
    pub awaited_tie_breaker: Option<u32>,
    /// Why the ring withholds quorum despite its votes, if it does.
    pub withheld: Option<Diagnosis>,
    /// Whether a quorum device is configured.
    pub has_device: bool,
    /// The problems that the core has observed.
    pub observed: Vec<Problem>,
    /// The members (node, pid) of each cpg group of replicas, by its printable name.
    pub replica_groups: BTreeMap<String, Vec<(u32, u32)>>,
}

/// The impact of a problem.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// The ring has no quorum, or has stalled.
    Critical,
    /// Anything else.
    Warning,
}

/// Something that is wrong.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Problem {
    /// Its impact.
    pub severity: Severity,
    /// Its cause.
    pub kind: Kind,
    /// The nodes that the operator should check.
    pub nodes: Vec<u32>,
    /// The link concerned.
    pub link: Option<u8>,
    /// The text that tells the operator what is wrong.
    pub what: String,
    /// The remedy; empty if none is certain.
    pub advice: String,
    /// The replica concerned.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replica: Option<Replica>,
    /// The group of replicas concerned.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// The nodes whose absence it explains.
    #[serde(skip)]
    pub absent: Vec<u32>,
    /// The other problem of which it is a symptom.
    #[serde(skip)]
    pub cause: Option<Cause>,
}

impl Problem {
    /// Creates a problem with the severity `Warning`.
    pub fn new(kind: Kind, nodes: &[u32], what: impl Into<String>, advice: Advice) -> Problem {
        Problem {
            severity: Severity::Warning,
            kind,
            nodes: nodes.to_vec(),
            link: None,
            what: what.into(),
            advice: advice.into(),
            replica: None,
            group: None,
            absent: Vec::new(),
            cause: None,
        }
    }

    /// Escapes the control characters, since the texts quote what other nodes have sent.
    fn printable(self) -> Problem {
        Problem { what: printable(&self.what), advice: printable(&self.advice), ..self }
    }

    /// A problem from a fault that the core has diagnosed and described.
    pub fn of_core(kind: Kind, diagnosis: Diagnosis, is_critical: bool) -> Problem {
        let nodes: Vec<u32> = diagnosis.fault.nodes().iter().map(|node| node.0).collect();
        let severity = if is_critical { Severity::Critical } else { Severity::Warning };
        Problem { severity, ..Problem::new(kind, &nodes, diagnosis.what, Advice::passed_on(diagnosis.advice)) }
    }
}

impl Cluster<'_> {
    fn ids(&self) -> Vec<u32> {
        self.members.iter().map(|member| member.node).collect()
    }

    fn is_member(&self, node: u32) -> bool {
        self.members.binary_search_by_key(&node, |member| member.node).is_ok()
    }

    /// The members whose summaries were made for this ring.
    fn reporters(&self) -> impl Iterator<Item = (u32, &Summary)> {
        let current = self.members.iter().filter_map(|member| Some((member.node, member.summary?)));
        current.filter(|(_, summary)| summary.ring == self.ring)
    }

    /// Each finding with the member that reported it. Findings about peers are skipped if they were made for another
    /// ring.
    fn findings(&self) -> impl Iterator<Item = (u32, &Finding)> {
        let summaries = self.members.iter().filter_map(|member| Some((member.node, member.summary?)));
        summaries.flat_map(move |(node, summary)| {
            let holds = move |finding: &&Finding| finding.peers.is_empty() || summary.ring == self.ring;
            summary.findings.iter().filter(holds).map(move |finding| (node, finding))
        })
    }

    /// The members that have a finding of this kind.
    fn reporters_of(&self, kind: Kind) -> impl Iterator<Item = u32> + '_ {
        self.findings().filter(move |(_, finding)| finding.kind == kind).map(|(node, _)| node)
    }

    /// The member and the link of each `Kind::LocalLink` finding, which reports a fault on the member's own side.
    fn broken_links(&self) -> Vec<(u32, Option<u8>)> {
        let local = self.findings().filter(|(_, finding)| finding.kind == Kind::LocalLink);
        local.map(|(node, finding)| (node, finding.link)).collect()
    }

    /// Whether the ring is a single node without a usable link. Such a node has no evidence about the others.
    fn is_isolated(&self) -> bool {
        self.members.len() == 1 && self.broken_links().len() >= self.layout.ports.len().max(1)
    }
}

/// Returns up to `PROBLEMS_MAX` problems, the most severe first.
pub fn diagnose(cluster: &Cluster<'_>) -> Vec<Problem> {
    let groups = survey(cluster);
    let mut problems: Vec<Problem> =
        quorum::problem(cluster, &groups).into_iter().chain(cluster.observed.iter().cloned()).collect();
    if !cluster.is_isolated() {
        problems.extend(absent::problems(cluster));
    }
    problems.extend(links::problems(cluster));
    // If a link or delivery problem exists, retransmits are only its symptom.
    let is_explained = problems.iter().any(|problem| problem.link.is_some() || problem.kind == Kind::Delivery);
    problems.extend(members::problems(cluster).into_iter().filter(|it| it.kind != Kind::Retransmits || !is_explained));
    if let Some(readdressing) = changes::Readdressing::find(cluster) {
        readdressing.explain(cluster, &mut problems);
    }
    causes::merge_symptoms(&mut problems);
    if cluster.layout.is_sandbox {
        problems = problems.into_iter().map(sandbox::advise).collect();
    }
    // The replicas come last, because a fault of the cluster makes all of them wait.
    problems.extend(durable::problems(cluster, &groups));
    problems.extend(replicas::problems(cluster));
    problems.sort_by_key(|problem| problem.severity);
    problems.into_iter().take(PROBLEMS_MAX).map(Problem::printable).collect()
}

/// The problems that one node's summary shows about that node alone.
pub fn own_problems(layout: &Layout, node: u32, summary: &Summary) -> Vec<Problem> {
    let members = vec![Member { node, summary: Some(summary), ..Member::default() }];
    let cluster = Cluster {
        layout,
        ring: summary.ring,
        members,
        votes: None,
        tracked_votes: 0,
        awaited_tie_breaker: None,
        withheld: None,
        has_device: false,
        observed: Vec::new(),
        replica_groups: BTreeMap::new(),
    };
    members::problems(&cluster).into_iter().map(Problem::printable).collect()
}

#[cfg(test)]
mod tests;
