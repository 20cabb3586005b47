//! Diagnoses problems for a daemon older than 0.3.
//!
//! Such a daemon keeps running after a package upgrade, but has no diagnosis of its own. The command therefore builds a
//! health summary from the daemon's statistics, and runs the current diagnosis on that.

use evensong_command::output::status::{Node, Problem, Snapshot};
use evensong_command::quorum::Cluster as Votes;
use evensong_core::stats::health as keys;
use evensong_daemon::health::diagnosis::{self, diagnose, Advice, Cluster, Layout, Listed, Member, Severity};
use evensong_daemon::health::{Finding, Kind, Summary};
use evensong_daemon::net::TransportKind;
use evensong_proto::Value;

use crate::source::Keys;

/// Diagnoses problems from the local node's view alone. `votes` is used to query votequorum, and `has_device` says
/// whether a quorum device is configured. `tracked_votes` are the stored expected votes, or 0.
pub fn problems(
    snapshot: &Snapshot,
    statistics: &Keys,
    votes: &Votes,
    has_device: bool,
    tracked_votes: u32,
) -> Vec<Problem> {
    let (layout, summary) = (layout(snapshot), summary(snapshot, statistics));
    let info = |node: u32| votes.info(node).and_then(Result::ok);
    let member = |node: &Node| Member {
        node: node.node,
        config_version: node.config_version,
        flags: info(node.node).map(|info| info.flags),
        votes: info(node.node).map_or(0, |info| info.votes),
        summary: node.local.then_some(&summary),
    };
    let text = |key: &str| statistics.get(key).and_then(Value::as_text).unwrap_or_default();
    let observed = |(subject, kind): (&&str, Kind)| {
        let [what, advice] = keys::diagnosis_keys(subject).map(|key| text(&key));
        let is_stalled = kind == Kind::Delivery && text(keys::DELIVERY) == "stalled";
        let severity = if is_stalled { Severity::Critical } else { Severity::Warning };
        (!what.is_empty()).then(|| diagnosis::Problem {
            severity,
            ..diagnosis::Problem::new(kind, &[], what, Advice::passed_on(advice))
        })
    };
    // The kind of problem for each of `keys::SUBJECTS`, in the same order.
    let kinds = [Kind::Delivery, Kind::Unstable, Kind::PartialConnectivity, Kind::BlockedGroup];
    let cluster = Cluster {
        layout: &layout,
        ring: 0,
        members: snapshot.nodes.iter().filter(|node| node.member).map(member).collect(),
        votes: info(snapshot.node),
        tracked_votes,
        awaited_tie_breaker: None,
        withheld: None,
        has_device,
        observed: keys::SUBJECTS.iter().zip(kinds).filter_map(observed).collect(),
    };
    // The daemon's `Problem` type is converted to that of the command through their common JSON form.
    diagnose(&cluster).iter().filter_map(|problem| serde_json::from_value(serde_json::json!(problem)).ok()).collect()
}

fn layout(snapshot: &Snapshot) -> Layout {
    let listed = |node: &Node| {
        // The snapshot has no link numbers for the local node, so the local addresses are numbered from 0.
        let links = node.links.iter().map(|link| link.link).chain(0..);
        (node.node, Listed { name: node.name.clone(), hosts: links.zip(node.addresses.iter().cloned()).collect() })
    };
    let links = snapshot.nodes.iter().flat_map(|node| &node.links).map(|link| link.link);
    Layout {
        transport: match snapshot.ring.transport.as_str() {
            "knet" => TransportKind::Knet,
            "udp" => TransportKind::Udp,
            _ => TransportKind::Udpu,
        },
        ports: links.map(|link| (link, (snapshot.ring.port as u16).wrapping_add(link.into()))).collect(),
        nodes: snapshot.nodes.iter().map(listed).collect(),
        ..Layout::default()
    }
}

fn summary(snapshot: &Snapshot, statistics: &Keys) -> Summary {
    let mut findings = Vec::new();
    // This key describes a fault of the local network without naming a link, so the finding is added for every link.
    let trouble = statistics.get("stats.network.trouble").and_then(Value::as_text);
    for (link, trouble) in layout(snapshot).ports.into_keys().filter_map(|link| Some((link, trouble?))) {
        findings.push(Finding { link: Some(link), ..Finding::new(Kind::LocalLink, trouble) });
    }
    for node in snapshot.nodes.iter().filter(|node| !node.local) {
        let mut add =
            |finding: Finding, link| Finding { peers: vec![node.node], link, ..finding }.merge_into(&mut findings);
        match &node.speaks {
            Some(protocol) => add(Finding::new(Kind::Incompatible, protocol), Some(0)),
            None if !node.member && node.seen => add(Finding::new(Kind::Silent, ""), None),
            None => {}
        }
        for link in node.links.iter().filter(|link| node.member && !link.connected) {
            add(Finding::new(Kind::LinkDown, ""), Some(link.link));
        }
    }
    // The latest scheduling pause of the daemon counts as a finding for ten minutes.
    let pause = statistics.get("stats.schedmiss.0.timestamp").and_then(Value::as_u64);
    let is_recent = pause.is_some_and(|at| chrono::Utc::now().timestamp_millis().abs_diff(at as i64) < 600_000);
    if let Some(Value::Float(bits)) = statistics.get("stats.schedmiss.0.delay").filter(|_| is_recent) {
        findings.push(Finding { figure: f32::from_bits(*bits) as u64, ..Finding::new(Kind::Paused, "") });
    }
    Summary { findings, ..Summary::default() }
}
