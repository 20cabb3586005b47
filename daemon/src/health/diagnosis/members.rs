//! Faults of the members themselves: their configuration, quorum device, daemon and clients.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use evensong_core::service::votequorum::info_flag::{DEVICE, DEVICE_ALIVE, DEVICE_VOTES};

use super::advice::{Advice, Remedy};
use super::{changes, Cause, Cluster, Layout, Problem};
use crate::health::summary::{Finding, Kind};

/// Of the settings that members compare, those that a reload does not change.
const NEED_RESTART: [&str; 8] = [
    "totem.cluster_name",
    "totem.netmtu",
    "totem.link_mode",
    "totem.interface",
    "quorum.provider",
    "quorum.last_man_standing",
    "quorum.allow_downscale",
    "quorum.auto_tie_breaker",
];

pub fn problems(cluster: &Cluster<'_>) -> Vec<Problem> {
    let mut problems: Vec<Problem> = own_findings(cluster).chain(config_version(cluster)).collect();
    problems.extend(settings(cluster).into_iter().chain(device(cluster)).chain(unstable(cluster)));
    problems.extend(stalling(cluster));
    problems
}

/// Names the members that keep stalling the ring. A node with a bad link may blame its peers in turn, so only those
/// count that the most members blame.
fn stalling(cluster: &Cluster<'_>) -> Option<Problem> {
    let mut blame: BTreeMap<u32, (usize, u64)> = BTreeMap::new();
    for (_, finding) in cluster.findings().filter(|(_, finding)| finding.kind == Kind::Stalling) {
        for node in finding.peers.iter().filter(|node| cluster.is_member(**node)) {
            let (reporters, ms) = blame.entry(*node).or_default();
            (*reporters, *ms) = (*reporters + 1, finding.figure.max(*ms));
        }
    }
    let (most, ms) = *blame.values().max()?;
    let nodes = Vec::from_iter(blame.iter().filter(|(_, (reporters, _))| *reporters == most).map(|(node, _)| *node));
    let subject = cluster.layout.subject(&nodes, "keeps", "keep");
    let what = format!("{subject} stalling the ring: about {} s without delivery recently", ms.div_ceil(1000));
    let advice = Advice::new(Remedy::CheckOrStopStallingNode);
    Some(Problem::new(Kind::Stalling, &nodes, what, advice))
}

/// Turns the members' findings about themselves into problems. Members with the same finding share one problem.
fn own_findings<'a>(cluster: &'a Cluster<'_>) -> impl Iterator<Item = Problem> + 'a {
    let mut groups: BTreeMap<_, (Vec<u32>, u64)> = BTreeMap::new();
    let misnamed: Vec<u32> = cluster.reporters_of(Kind::WrongName).collect();
    // A host that runs as the wrong node lacks that node's addresses, so its local link faults are only a symptom.
    let is_cause =
        |(node, it): &(u32, &Finding)| it.peers.is_empty() && !(it.kind == Kind::LocalLink && misnamed.contains(node));
    for (node, Finding { kind, link, detail, advice, figure, .. }) in cluster.findings().filter(is_cause) {
        let (nodes, worst) = groups.entry((*kind, *link, detail, advice)).or_default();
        nodes.push(node);
        *worst = (*worst).max(*figure);
    }
    groups.into_iter().filter_map(|((kind, link, detail, advice), (nodes, figure))| {
        let finding = Finding { link, figure, advice: advice.clone(), ..Finding::new(kind, detail) };
        let (what, advice) = match kind {
            Kind::LocalLink => local_link(cluster, &nodes, &finding),
            Kind::FileChanged => changes::describe(cluster, &nodes, &finding),
            Kind::Service => (format!("On {}: {detail}", cluster.layout.names(&nodes)), Advice::passed_on(advice)),
            _ => describe(cluster.layout, &nodes, &finding)?,
        };
        let cause = Cause::of_own_finding(cluster, &nodes, &finding);
        Some(Problem { link, cause, ..Problem::new(kind, &nodes, what, advice) })
    })
}

fn local_link(cluster: &Cluster<'_>, nodes: &[u32], Finding { link, detail, .. }: &Finding) -> (String, Advice) {
    let port = link.and_then(|link| cluster.layout.ports.get(&link)).copied().unwrap_or_default();
    let advice = if detail.contains("in use") {
        Advice::new(Remedy::FreePort { port: &port })
    } else if detail.contains("resolve") {
        Advice::new(Remedy::CorrectOwnAddress)
    } else {
        Advice::new(Remedy::CheckInterface)
    };
    match cluster.is_isolated() {
        true => (format!("This node is isolated. {detail}"), advice),
        false => (
            format!("Link {} is unusable on {}. {detail}", link.unwrap_or_default(), cluster.layout.names(nodes)),
            advice,
        ),
    }
}

fn describe(
    layout: &Layout,
    nodes: &[u32],
    Finding { kind, detail, figure, .. }: &Finding,
) -> Option<(String, Advice)> {
    let names = layout.names(nodes);
    let (what, advice) = match kind {
        Kind::StartFails => (
            format!("The next start on {names} would fail: {detail}"),
            Advice::new(Remedy::RepairBeforeRestart),
        ),
        Kind::ReloadFailed => (
            format!("The last reload failed on {names}, so the previous configuration remains active: {detail}"),
            Advice::new(Remedy::RepairAndReload),
        ),
        Kind::KeyChanged => (
            format!("The key, cipher or hash on disk on {names} is not the one in use, so a restart would isolate the node"),
            Advice::new(Remedy::RestoreKey),
        ),
        Kind::NameMoved => (
            format!("On {names}, {detail}"),
            Advice::new(Remedy::CorrectMovedName),
        ),
        Kind::WrongName => (
            format!("This node runs as {names}: {detail}"),
            Advice::new(Remedy::CorrectHostName),
        ),
        Kind::ExposedKey => (
            format!("On {names}, {detail}"),
            Advice::new(Remedy::ProtectKey),
        ),
        Kind::Fips => (
            format!("FIPS mode is on for {names}, but evensong's cryptography is not FIPS-validated"),
            Advice::new(Remedy::UseValidatedCryptography),
        ),
        Kind::StateDir => (
            format!("{names} cannot write to the state directory {detail}"),
            Advice::new(Remedy::RepairStateDirectory),
        ),
        Kind::Paused => (
            format!("The daemon on {names} was not scheduled for {figure} ms within the last 10 minutes"),
            Advice::new(Remedy::ClearPause),
        ),
        Kind::Overloaded => (
            format!("{} overloaded: the daemon keeps running about {figure} ms late, which delays messages and can make links look slow or lossy", layout.subject(nodes, "is", "are")),
            Advice::new(Remedy::CheckLoad),
        ),
        Kind::Probation => (
            format!("{} on probation after a removal; admission needs {figure} s more of stable contact", layout.subject(nodes, "is", "are")),
            Advice::new(Remedy::EndProbation),
        ),
        Kind::NoSentinel => (
            format!("The sentinel is not running on {names}: a crash there is noticed only after the failure timeout"),
            Advice::new(Remedy::ReplaceSentinel),
        ),
        Kind::DaemonError => (
            format!("The daemon on {names} {detail}"),
            Advice::new(Remedy::CheckResources),
        ),
        Kind::Retransmits => (
            format!("{} {figure} % of the data frames again: the network is dropping packets", layout.subject(nodes, "must request", "must request")),
            Advice::new(Remedy::CheckLossyPort),
        ),
        Kind::ClientBlocked => (
            format!("On {names}, {detail}"),
            Advice::new(Remedy::AwaitDisconnection),
        ),
        Kind::ClientBehind => (
            format!("On {names}, {detail} is behind and not reading: {figure} events queued"),
            Advice::new(Remedy::WaitForReader),
        ),
        Kind::ClientLimit => (
            format!("{} new clients: evensong.{detail} is reached", layout.subject(nodes, "refuses", "refuse")),
            Advice::new(Remedy::FindLeakingClient),
        ),
        Kind::Other => (
            format!("{} a problem that this release does not know: {detail}", layout.subject(nodes, "reports", "report")),
            Advice::new(Remedy::RunStatusThere),
        ),
        _ => return None,
    };
    Some((what, advice))
}

fn config_version(cluster: &Cluster<'_>) -> Option<Problem> {
    let newest = cluster.members.iter().min_by_key(|member| Reverse(member.config_version))?;
    let older = cluster.members.iter().filter(|member| member.config_version != newest.config_version);
    let older = Some(older.map(|member| member.node).collect::<Vec<u32>>()).filter(|older| !older.is_empty())?;
    let (title, version) = (cluster.layout.title(newest.node), newest.config_version);
    let what =
        format!("Configurations differ: {title} has version {version}, {} an older one", cluster.layout.names(&older));
    let advice = Advice::new(Remedy::CopyFileToAll { title: &title });
    let cause = Cause::of_outdated_settings(cluster, &older, &["totem.config_version"]);
    Some(Problem { cause, ..Problem::new(Kind::SettingsDiffer, &older, what, advice) })
}

/// How the settings of some members differ from the most common ones.
#[derive(Debug, Default)]
struct Differences<'a> {
    /// The settings that differ.
    names: Vec<&'a str>,
    /// A description of each difference.
    texts: Vec<String>,
    /// The members that have the most common values.
    others: &'a [u32],
}

impl Differences<'_> {
    fn needs_restart(&self) -> bool {
        // A reload changes `wait_for_all` only through `two_node`, which is its default.
        let has_own_wait = self.names.contains(&"quorum.wait_for_all") && !self.names.contains(&"quorum.two_node");
        has_own_wait || self.names.iter().any(|name| NEED_RESTART.contains(name))
    }

    /// The problem of `nodes`, whose settings differ from those of the member `model`.
    fn problem(&self, cluster: &Cluster<'_>, nodes: &[u32], model: u32) -> Problem {
        let (names, model) = (cluster.layout.names(nodes), cluster.layout.title(model));
        let texts = self.texts[..self.texts.len().min(6)].join("; ");
        let what = format!("Settings on {names} differ from those on {model}: {texts}");
        let advice = if self.needs_restart() {
            Advice::new(Remedy::AlignAndRestart)
        } else {
            Advice::new(Remedy::AlignAndReload)
        };
        // Early in a rollout, it is the majority that has the outdated values.
        let outdated = |side: &[u32]| Cause::of_outdated_settings(cluster, side, &self.names);
        let cause = outdated(nodes).or_else(|| outdated(self.others));
        Problem { cause, ..Problem::new(Kind::SettingsDiffer, nodes, what, advice) }
    }
}

/// One problem for each set of members whose settings differ from the most common ones.
fn settings(cluster: &Cluster<'_>) -> Vec<Problem> {
    let mut values: BTreeMap<&str, BTreeMap<&str, Vec<u32>>> = BTreeMap::new();
    for (node, summary) in cluster.members.iter().filter_map(|member| Some((member.node, member.summary?))) {
        for (name, value) in &summary.settings {
            values.entry(name).or_default().entry(value).or_default().push(node);
        }
    }
    let mut differences: BTreeMap<(&[u32], u32), Differences<'_>> = BTreeMap::new();
    for (name, sides) in &values {
        let Some((usual, most)) = sides.iter().min_by_key(|(_, nodes)| (Reverse(nodes.len()), nodes[0])) else {
            continue;
        };
        for (value, nodes) in sides.iter().filter(|(value, _)| *value != usual) {
            let found = differences.entry((nodes, most[0])).or_default();
            found.names.push(name);
            found.texts.push(format!("{name} is {value} instead of {usual}"));
            found.others = most;
        }
    }
    differences.iter().map(|((nodes, model), found)| found.problem(cluster, nodes, *model)).collect()
}

/// Reports quorum devices that are not registered, not alive or not voting. This uses the votequorum flags, which are
/// also known for members that run corosync.
fn device(cluster: &Cluster<'_>) -> Vec<Problem> {
    let flags = || cluster.members.iter().filter_map(|member| Some((member.node, member.flags?)));
    if !cluster.has_device && flags().all(|(_, flags)| flags & DEVICE == 0) {
        return Vec::new();
    }
    let states = [
        (0, Kind::DeviceMissing, "is not registered", Advice::new(Remedy::InstallDevice)),
        (DEVICE, Kind::DeviceSilent, "is not responding", Advice::new(Remedy::CheckDevice)),
        (DEVICE | DEVICE_ALIVE, Kind::DeviceNotVoting, "is not voting", Advice::new(Remedy::CheckDeviceVote)),
    ];
    let problem = |(state, kind, words, advice): (u32, Kind, &str, Advice)| {
        let nodes = flags().filter(|(_, flags)| flags & (DEVICE | DEVICE_ALIVE | DEVICE_VOTES) == state);
        let nodes = Some(nodes.map(|(node, _)| node).collect::<Vec<u32>>()).filter(|nodes| !nodes.is_empty())?;
        Some(Problem::new(
            kind,
            &nodes,
            format!("The quorum device {words} on {}", cluster.layout.names(&nodes)),
            advice,
        ))
    };
    states.into_iter().filter_map(problem).collect()
}

/// Reports an unstable membership. The members disagree about the cause, because to a node that keeps leaving it seems
/// that the other nodes leave. The problem therefore names the nodes that most members saw leave.
fn unstable(cluster: &Cluster<'_>) -> Option<Problem> {
    let mut views: BTreeMap<&[u32], Vec<&Finding>> = BTreeMap::new();
    for (_, finding) in cluster.findings().filter(|(_, finding)| finding.kind == Kind::Unstable) {
        views.entry(&finding.peers).or_default().push(finding);
    }
    let (lost, findings) = views.into_iter().min_by_key(|(lost, findings)| (Reverse(findings.len()), lost.len()))?;
    let advice = Advice::new(Remedy::CheckUnstableMembers);
    Some(Problem::new(Kind::Unstable, lost, &findings[0].detail, advice))
}
