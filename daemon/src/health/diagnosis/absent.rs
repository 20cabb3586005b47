//! Explains why configured nodes are not members of the ring. For each absent node, it chooses the most specific cause
//! that the findings of any member support. Nodes with the same cause are reported as one problem.

use std::collections::BTreeMap;

use super::advice::{Advice, Remedy};
use super::links::{self, distinct, Reports, ONE_SIDED};
use super::{Cause, Cluster, Problem};
use crate::health::summary::{Finding, Kind};

/// The findings about one absent node, each with the member that reported it.
#[derive(Debug, Default)]
struct Evidence<'a>(Vec<(u32, &'a Finding)>);

impl<'a> Evidence<'a> {
    fn of(&self, kind: Kind) -> impl Iterator<Item = (u32, &'a Finding)> + '_ {
        self.0.iter().copied().filter(move |(_, finding)| finding.kind == kind)
    }

    fn has(&self, kind: Kind) -> bool {
        self.of(kind).next().is_some()
    }

    fn reporters(&self, kind: Kind) -> Vec<u32> {
        distinct(self.of(kind).map(|(node, _)| node))
    }

    /// Returns true if some member that reports `kind` has a fault on every link to the node. Both local faults and
    /// one-sided faults count. `broken` lists the members' local link faults.
    fn has_fault_on_every_link(&self, cluster: &Cluster<'_>, kind: Kind, broken: &[(u32, Option<u8>)]) -> bool {
        self.reporters(kind).into_iter().any(|reporter| {
            let own = self.0.iter().filter(|(node, finding)| *node == reporter && ONE_SIDED.contains(&finding.kind));
            let links =
                own.map(|(_, finding)| finding.link).chain(broken.iter().filter(|it| it.0 == reporter).map(|it| it.1));
            distinct(links).len() >= cluster.layout.ports.len()
        })
    }

    /// Chooses the cause of the absence, and returns it with the members whose findings show it. For
    /// `PartialConnectivity`, it returns instead the members that receive nothing from the node, each with `None` as
    /// its finding.
    fn choose_cause(
        &self,
        cluster: &Cluster<'_>,
        broken: &[(u32, Option<u8>)],
    ) -> (Kind, Vec<(u32, Option<&'a Finding>)>) {
        // Builds the result for the cause `kind`, with the findings of the kind `shown` as its evidence.
        let by =
            |kind: Kind, shown: Kind| (kind, self.of(shown).map(|(node, finding)| (node, Some(finding))).collect());
        let (heard, unreachable) = (self.reporters(Kind::Heard), self.reporters(Kind::Unreachable));
        let is_decisive = |kind: &Kind| match kind {
            // These faults explain the absence only if one of their reporters receives no valid packets from the node.
            // A reporter that does receive valid packets has another link that works.
            Kind::Incompatible | Kind::WrongKey | Kind::Misaddressed => {
                self.reporters(*kind).iter().any(|node| heard.binary_search(node).is_err())
            }
            Kind::Refused | Kind::Unresolved | Kind::MixedFamilies => {
                self.has_fault_on_every_link(cluster, *kind, broken)
            }
            Kind::Frozen => self.has(*kind) && heard.is_empty(),
            _ => self.has(*kind),
        };
        let specific =
            ONE_SIDED.into_iter().chain([Kind::Frozen, Kind::Lossy, Kind::Slow, Kind::DataPath]).find(is_decisive);
        let not_receiving: Vec<u32> =
            cluster.reporters().map(|(node, _)| node).filter(|node| heard.binary_search(node).is_err()).collect();
        let runs = !heard.is_empty() || !unreachable.is_empty() || self.has(Kind::Apart);
        let one_way = self.reporters(Kind::OneWay);
        let departures = [Kind::Outdated, Kind::Killed, Kind::Stopped, Kind::Crashed, Kind::Stalls, Kind::Silent];
        // The core reports a node as running for some seconds after its last frame. So if no member still receives the
        // node's packets, evidence that its daemon exited (the first four `departures`) takes precedence.
        let has_ended = heard.is_empty() && one_way.is_empty() && departures[..4].iter().any(|kind| self.has(*kind));
        match specific {
            // Such a daemon exits at its first contact with one member. To the others, that looks like a network fault.
            _ if self.has(Kind::OutdatedStart) => by(Kind::Outdated, Kind::Outdated),
            Some(kind) => by(kind, kind),
            None if !one_way.is_empty() && not_receiving.iter().all(|node| one_way.binary_search(node).is_ok()) => {
                by(Kind::OneWay, Kind::OneWay)
            }
            None if (runs || !one_way.is_empty()) && !not_receiving.is_empty() && !has_ended => {
                (Kind::PartialConnectivity, not_receiving.into_iter().map(|node| (node, None)).collect())
            }
            None if !heard.is_empty() && !unreachable.is_empty() => by(Kind::OneWay, Kind::Unreachable),
            None if !heard.is_empty() && self.has(Kind::Probation) => by(Kind::Probation, Kind::Probation),
            None if !heard.is_empty() => by(Kind::Apart, Kind::Heard),
            None => departures
                .into_iter()
                .find(|kind| self.has(*kind))
                .map_or((Kind::NeverSeen, Vec::new()), |kind| by(kind, kind)),
        }
    }
}

/// The absent nodes that share a cause.
#[derive(Debug)]
struct Group<'a> {
    nodes: Vec<u32>,
    reports: Reports<'a>,
}

/// Returns one problem for each cause of absence.
pub fn problems(cluster: &Cluster<'_>) -> Vec<Problem> {
    // Without a nodelist, a node counts as absent if any member has a finding about it.
    let former = cluster.findings().filter(|_| cluster.layout.discovery).flat_map(|(_, finding)| &finding.peers);
    let known = cluster.layout.nodes.keys().chain(former).filter(|node| !cluster.is_member(**node));
    let mut absent: BTreeMap<u32, Evidence<'_>> = known.map(|node| (*node, Evidence::default())).collect();
    for (reporter, finding) in cluster.findings() {
        for peer in &finding.peers {
            absent.get_mut(peer).into_iter().for_each(|evidence| evidence.0.push((reporter, finding)));
        }
    }
    let (none, broken) = (Finding::default(), cluster.broken_links());
    let mut groups: BTreeMap<(Kind, &str), Group<'_>> = BTreeMap::new();
    for (node, evidence) in &absent {
        let (kind, shown) = evidence.choose_cause(cluster, &broken);
        let first = shown.iter().find_map(|(_, finding)| *finding).unwrap_or(&none);
        // The `detail` of a one-sided link fault is only an example, so nodes with different details share a group. The
        // `detail` of a departure is part of the cause, so each detail has its own group.
        let detail = if ONE_SIDED.contains(&kind) { "" } else { &first.detail };
        let group =
            groups.entry((kind, detail)).or_insert_with(|| Group { nodes: Vec::new(), reports: Reports::new(first) });
        group.nodes.push(*node);
        shown.into_iter().for_each(|(reporter, finding)| group.reports.add(reporter, *node, finding.unwrap_or(&none)));
    }
    let is_cut_off = cluster.members.len() == 1 && groups.len() == 1 && absent.len() > 1;
    let kind = |kind: Kind| if kind == Kind::Silent && is_cut_off { Kind::NoContact } else { kind };
    let beyond = groups.iter().filter(|((cause, _), _)| may_be_cut_off(*cause)).map(|(_, it)| it.nodes.len()).sum();
    let problem = |((cause, _), group): (&(Kind, &str), &Group<'_>)| {
        let mut problem = describe(cluster, kind(*cause), group, beyond);
        if cluster.layout.discovery {
            let forget = Advice::new(Remedy::ForgetNode);
            problem.advice = Advice::passed_on(problem.advice).and(forget).into();
        }
        Problem { absent: group.nodes.clone(), cause: Cause::of_absence(cluster, *cause), ..problem }
    };
    groups.iter().map(problem).collect()
}

/// Whether this cause of an absence can be the result of a network fault. One such fault can show as several causes,
/// because packets may arrive from some nodes behind it and not from others.
fn may_be_cut_off(cause: Kind) -> bool {
    [Kind::Lossy, Kind::DataPath, Kind::Apart, Kind::Probation, Kind::Silent].contains(&cause)
}

/// Builds the problem for a group of absent nodes. `beyond` is the number of absent nodes that may be behind a network
/// fault.
fn describe(cluster: &Cluster<'_>, kind: Kind, Group { nodes, reports }: &Group<'_>, beyond: usize) -> Problem {
    let (layout, Finding { link, detail, .. }) = (cluster.layout, reports.first);
    let (names, are, ports) = (layout.names(nodes), layout.subject(nodes, "is", "are"), layout.ports(None));
    let members = cluster.ids();
    // A network fault has two sides: the members, and the absent nodes behind the fault. The side with fewer nodes is
    // blamed, even if the fault has shown on only one path between the sides. In a tie, the absent nodes are blamed.
    let fewer = if members.len() < beyond { &members } else { nodes };
    let outside = |problem: Problem| Problem { what: format!("{are} not in the ring. {}", problem.what), ..problem };
    let start = "systemctl start corosync";
    let (blamed, what, advice) = match (kind, link) {
        (Kind::Incompatible | Kind::WrongKey, Some(link)) => {
            return Problem { link: None, ..links::one_sided(layout, *link, reports) }
        }
        (_, Some(link)) if ONE_SIDED.contains(&kind) => return outside(links::one_sided(layout, *link, reports)),
        (Kind::Lossy | Kind::Slow | Kind::DataPath, Some(link)) => {
            return outside(links::two_sided(cluster, *link, reports))
        }
        (Kind::OneWay, _) => return outside(links::one_way(layout, None, reports)),
        (Kind::PartialConnectivity, _) => {
            let (blamed, place) = links::locate(layout, &reports.pairs, 0);
            let what = format!("{are} running, but there is no two-way connectivity {place}");
            (blamed, what, Advice::new(Remedy::CheckPath { ports: &ports }))
        }
        (Kind::DataPath, _) => (
            fewer.clone(),
            format!(
                "{are} not in the ring: at the last attempt, small packets passed to and from {}, but data did not",
                layout.names(&reports.reporters())
            ),
            Advice::passed_on(layout.data_path.remedy()),
        ),
        (Kind::Frozen, _) => (
            nodes.clone(),
            format!("{are} offline: the daemon exists, but does not run"),
            Advice::new(Remedy::CheckFrozenDaemon),
        ),
        (Kind::Probation, _) => (
            nodes.clone(),
            format!("{are} on probation after a removal; admission needs {} s more of stable contact", reports.least),
            Advice::new(Remedy::EndProbation),
        ),
        (Kind::Apart | Kind::Lossy, _) => {
            (nodes.clone(), format!("{are} running, but not in this ring"), Advice::new(Remedy::WaitForMerge))
        }
        (Kind::Outdated, _) => (
            nodes.clone(),
            format!("{are} offline with an outdated configuration: {detail}"),
            Advice::new(Remedy::CopyOutdatedFile { names: &names }),
        ),
        (Kind::Killed, _) => (
            nodes.clone(),
            format!("{are} offline: {detail} with corosync-cfgtool -k"),
            Advice::new(Remedy::StartDaemon { start: &start }),
        ),
        (Kind::Stopped, _) => (
            nodes.clone(),
            format!("{are} offline after a clean shutdown"),
            Advice::new(Remedy::StartDaemon { start: &start }),
        ),
        (Kind::Crashed, _) => (
            nodes.clone(),
            format!("{are} offline: the daemon crashed or was killed"),
            Advice::new(Remedy::StartAfterCrash { start: &start }),
        ),
        (Kind::Stalls, _) => (
            nodes.clone(),
            format!("{are} offline: removed for stalling the ring repeatedly"),
            Advice::new(Remedy::CheckStallingNode),
        ),
        (Kind::NoContact, _) => (
            members.clone(),
            format!("{} has lost contact with all other nodes: {are} offline", layout.names(&members)),
            Advice::new(Remedy::CheckOwnNetwork { ports: &ports }),
        ),
        _ => return offline(cluster, kind, nodes),
    };
    Problem::new(kind, &blamed, what, advice)
}

/// Builds the problem for nodes from which no packets arrive, for no known reason.
fn offline(cluster: &Cluster<'_>, kind: Kind, nodes: &[u32]) -> Problem {
    let layout = cluster.layout;
    let (are, ports) = (layout.subject(nodes, "is", "are"), layout.ports(None));
    let address = layout.host(nodes.first().copied().unwrap_or_default(), None);
    let what = format!("{are} offline{}", if kind == Kind::Silent { ": contact was lost" } else { " (never seen)" });
    let foreign_node = cluster.findings().find(|(_, finding)| finding.kind == Kind::Stranger);
    let mut advice = Advice::new(Remedy::CheckHost { address: &address, ports: &ports });
    if kind == Kind::Silent {
        advice = advice.and(Advice::new(Remedy::ConsiderPause));
    }
    if let Some((_, finding)) = foreign_node {
        advice = advice.and(Advice::new(Remedy::ConsiderOtherAddress { address: &finding.detail }));
    }
    Problem::new(kind, nodes, what, advice)
}
