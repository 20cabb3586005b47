//! Diagnoses link faults between members. `absent` uses the same texts for link faults that keep a node out of the
//! ring.

use std::collections::{BTreeMap, BTreeSet};

use super::advice::{Advice, Remedy};
use super::{Cluster, Layout, Problem};
use crate::health::overload::SYMPTOMS;
use crate::health::summary::{Finding, Kind};
use crate::net::TransportKind;

/// Maximum number of node pairs that a message lists by name.
const PAIRS_NAMED: usize = 3;

/// The faults that one end can diagnose alone. The other end sees only that the link is down.
pub const ONE_SIDED: [Kind; 6] =
    [Kind::Incompatible, Kind::WrongKey, Kind::Misaddressed, Kind::Refused, Kind::Unresolved, Kind::MixedFamilies];

/// One kind of finding on one link, from all its reporters.
#[derive(Debug)]
pub struct Reports<'a> {
    /// The first of these findings. Its kind and detail stand for all.
    pub first: &'a Finding,
    /// Each reporter with the peer that its finding is about.
    pub pairs: Vec<(u32, u32)>,
    /// The highest measurement in any of the findings.
    pub worst: u64,
    /// The lowest one. For a countdown, that is the most recent.
    pub least: u64,
}

impl<'a> Reports<'a> {
    pub fn new(first: &'a Finding) -> Reports<'a> {
        Reports { first, pairs: Vec::new(), worst: 0, least: first.figure }
    }

    pub fn add(&mut self, reporter: u32, peer: u32, finding: &Finding) {
        self.pairs.push((reporter, peer));
        (self.worst, self.least) = (self.worst.max(finding.figure), self.least.min(finding.figure));
    }

    pub fn reporters(&self) -> Vec<u32> {
        distinct(self.pairs.iter().map(|pair| pair.0))
    }

    pub fn peers(&self) -> Vec<u32> {
        distinct(self.pairs.iter().map(|pair| pair.1))
    }
}

pub fn distinct<T: Ord>(items: impl IntoIterator<Item = T>) -> Vec<T> {
    let mut items: Vec<T> = items.into_iter().collect();
    items.sort_unstable();
    items.dedup();
    items
}

fn unordered((one, other): (u32, u32)) -> (u32, u32) {
    (one.min(other), one.max(other))
}

/// Returns one problem for each link and kind of fault. On each link, a pair of nodes appears only under its most
/// specific kind, which is the first in the order of `Kind`.
pub fn problems(cluster: &Cluster<'_>) -> Vec<Problem> {
    let broken: BTreeSet<_> = cluster.broken_links().into_iter().collect();
    let overloaded: BTreeSet<u32> = cluster.reporters_of(Kind::Overloaded).collect();
    let mut all: BTreeMap<(u8, Kind), Reports<'_>> = BTreeMap::new();
    for (node, finding) in cluster.findings() {
        let Some(link) = finding.link.or((finding.kind == Kind::PathMtu).then_some(0)) else { continue };
        let is_symptom =
            |peer: &u32| SYMPTOMS.contains(&finding.kind) && (overloaded.contains(&node) || overloaded.contains(peer));
        let counts =
            |peer: &&u32| cluster.is_member(**peer) && !broken.contains(&(**peer, Some(link))) && !is_symptom(peer);
        for peer in finding.peers.iter().filter(counts) {
            all.entry((link, finding.kind)).or_insert_with(|| Reports::new(finding)).add(node, *peer, finding);
        }
    }
    let mut explained: BTreeMap<u8, Vec<(u32, u32)>> = BTreeMap::new();
    for ((link, _), reports) in &mut all {
        let known = explained.entry(*link).or_default();
        reports.pairs.retain(|pair| known.binary_search(&unordered(*pair)).is_err());
        *known = distinct(known.iter().copied().chain(reports.pairs.iter().copied().map(unordered)));
    }
    let problem = |((link, kind), reports): (&(u8, Kind), &Reports<'_>)| {
        // Whether the pair has another link without a fault.
        let is_spare = |pair: &(u32, u32)| {
            let is_good = |other: &u8| {
                explained.get(other).is_none_or(|pairs| pairs.binary_search(&unordered(*pair)).is_err())
                    && [pair.0, pair.1].iter().all(|node| !broken.contains(&(*node, Some(*other))))
            };
            cluster.layout.ports.keys().any(is_good)
        };
        let effect = if reports.pairs.iter().all(is_spare) { "; traffic uses another link" } else { "" };
        let problem = match kind {
            _ if reports.pairs.is_empty() => return None,
            Kind::PathMtu => path_mtu(cluster.layout, reports),
            _ if ONE_SIDED.contains(kind) => one_sided(cluster.layout, *link, reports),
            _ => two_sided(cluster, *link, reports),
        };
        Some(Problem { link: Some(*link), what: problem.what + effect, ..problem })
    };
    all.iter().filter_map(problem).collect()
}

/// Builds the problem for a fault in [`ONE_SIDED`]. If the wrong setting could be on the reporters as well as on their
/// peers, it blames the smaller of these two sets, or both sets in a tie.
pub fn one_sided(layout: &Layout, link: u8, reports: &Reports<'_>) -> Problem {
    let (Finding { kind, detail, .. }, reporters, peers) = (reports.first, reports.reporters(), reports.peers());
    // If the reporters use knet and the other nodes form a udp or udpu ring, the reporters get packets only from that
    // ring's representative. That one peer may therefore stand for all other nodes.
    let is_ring = *kind == Kind::Incompatible && layout.transport == TransportKind::Knet;
    let others = peers.len().max(if is_ring { layout.nodes.len().saturating_sub(reporters.len()) } else { 0 });
    let (fewer, more) = if reporters.len() < others { (&reporters, &peers) } else { (&peers, &reporters) };
    let (by, of, port) = (layout.names(&reporters), layout.names(&peers), layout.ports(Some(link)));
    let (wrong, right) = (layout.names(fewer), layout.title(more.first().copied().unwrap_or_default()));
    let both = distinct(reporters.iter().chain(&peers).copied());
    let fewer = if reporters.len() == others { &both } else { fewer };
    let (nodes, what, advice) = match kind {
        Kind::Incompatible => (
            fewer,
            format!(
                "{} running but using {detail}, and {} {}",
                layout.subject(&peers, "is", "are"),
                layout.subject(&reporters, "uses", "use"),
                layout.transport_name()
            ),
            Advice::new(Remedy::MatchTransport { wrong: &wrong, right: &right }),
        ),
        Kind::WrongKey => (
            fewer,
            format!(
                "{} running with another key, cipher or hash than {by}: packets fail authentication",
                layout.subject(&peers, "is", "are")
            ),
            Advice::new(Remedy::CopyKey { right: &right, wrong: &wrong }),
        ),
        Kind::Misaddressed => (
            fewer,
            format!("{} packets of {of} on link {link}: {detail}", layout.subject(&reporters, "rejects", "reject")),
            Advice::new(Remedy::CompareNodelists { wrong: &wrong, right: &right }),
        ),
        Kind::Refused => (
            &reporters,
            format!("{by} cannot send to {of} on link {link}: {detail}"),
            Advice::new(Remedy::CheckLocalRoutes { by: &by, port: &port }),
        ),
        Kind::Unresolved => (
            &reporters,
            format!(
                "{by} cannot resolve {}, the address of {of} on link {link}",
                layout.host(peers.first().copied().unwrap_or_default(), Some(link))
            ),
            Advice::new(Remedy::AddName { by: &by }),
        ),
        _ => (
            fewer,
            format!("{by} cannot reach {of} on link {link}: {detail} mix IPv4 and IPv6"),
            Advice::new(Remedy::UseOneFamily),
        ),
    };
    let is_tie = reporters.len() == others && matches!(kind, Kind::Incompatible | Kind::WrongKey);
    let advice = if is_tie { advice.and(Advice::new(Remedy::ReverseDirection { right: &right })) } else { advice };
    Problem { link: Some(link), ..Problem::new(*kind, nodes, what, advice) }
}

/// Builds the problem for a link that works in one direction only: the reporters receive from their peers, but their
/// own packets are not answered.
pub fn one_way(layout: &Layout, link: Option<u8>, reports: &Reports<'_>) -> Problem {
    let (senders, receivers, ports) = (reports.reporters(), reports.peers(), layout.ports(link));
    let (from, to) = (layout.names(&senders), layout.names(&receivers));
    let (nodes, advice) = match senders.len().cmp(&receivers.len()) {
        std::cmp::Ordering::Less => {
            (senders, Advice::new(Remedy::CheckOutboundFirewall { from: &from, ports: &ports }))
        }
        std::cmp::Ordering::Greater => {
            (receivers, Advice::new(Remedy::CheckInboundFirewall { to: &to, ports: &ports }))
        }
        std::cmp::Ordering::Equal => (
            distinct(senders.into_iter().chain(receivers)),
            Advice::new(Remedy::CheckBothFirewalls { from: &from, to: &to, ports: &ports }),
        ),
    };
    let on = link.map(|link| format!(" on link {link}")).unwrap_or_default();
    let what = format!("Packets from {from} do not reach {to}{on}, although the other direction works");
    Problem { link, ..Problem::new(Kind::OneWay, &nodes, what, advice) }
}

/// Locates a fault that affects these pairs of nodes. If there are several pairs and one node is in all of them, the
/// fault is at that node. Otherwise it is "between all members" if every pair of members is affected, and else between
/// the two nodes of each pair. `members` is the size of the ring; 0 rules out "between all members". Returns the nodes
/// to check, and the text for the location.
pub fn locate(layout: &Layout, pairs: &[(u32, u32)], members: usize) -> (Vec<u32>, String) {
    let pairs = distinct(pairs.iter().copied().map(unordered));
    let is_shared = |node: &u32| pairs.len() > 1 && pairs.iter().all(|pair| pair.0 == *node || pair.1 == *node);
    if let Some(node) = pairs.first().and_then(|first| [first.0, first.1].into_iter().find(is_shared)) {
        return (vec![node], format!("to {}", layout.title(node)));
    }
    let nodes = distinct(pairs.iter().flat_map(|pair| [pair.0, pair.1]));
    if members > 2 && pairs.len() == members * (members - 1) / 2 && nodes.len() == members {
        return (nodes, "between all members".to_owned());
    }
    let name = |pair: &(u32, u32)| format!("{} and {}", layout.title(pair.0), layout.title(pair.1));
    let mut names: Vec<String> = pairs.iter().take(PAIRS_NAMED).map(name).collect();
    names.extend(pairs.get(PAIRS_NAMED).map(|_| format!("{} more pairs", pairs.len() - PAIRS_NAMED)));
    (nodes, format!("between {}", names.join(", ")))
}

/// Builds the problem for a fault that both ends of a link see.
pub fn two_sided(cluster: &Cluster<'_>, link: u8, reports: &Reports<'_>) -> Problem {
    let (layout, kind, worst) = (cluster.layout, reports.first.kind, reports.worst);
    let (nodes, place) = locate(layout, &reports.pairs, cluster.members.len());
    // The text names both ends of the route, because all members show the same text. With only one address, the node
    // that has this address would be told to check the route to itself.
    let (one, other) = reports.pairs.iter().copied().map(unordered).min().unwrap_or_default();
    let route = format!("the route between {} and {}", layout.host(one, Some(link)), layout.host(other, Some(link)));
    let cabling = Advice::new(Remedy::CheckLossyRoute { route: &route });
    let (state, advice) = match kind {
        Kind::OneWay => return one_way(layout, Some(link), reports),
        Kind::Flapping => ("keeps failing".to_owned(), cabling),
        Kind::Lossy => (format!("is lossy ({worst} % of pings lost)"), cabling),
        Kind::Slow => {
            (format!("is slow (round trip {worst} ms)"), Advice::new(Remedy::FindOtherTraffic { route: &route }))
        }
        Kind::Recovering => ("was slow or lossy".to_owned(), Advice::new(Remedy::WaitForRecovery)),
        Kind::DataPath => (
            "answers pings, but drops packets of the minimum MTU".to_owned(),
            Advice::new(Remedy::CheckMtu { route: &route }),
        ),
        _ => (
            "is down".to_owned(),
            Advice::new(Remedy::CheckDownRoute { route: &route, ports: &layout.ports(Some(link)) }),
        ),
    };
    Problem { link: Some(link), ..Problem::new(kind, &nodes, format!("Link {link} {place} {state}"), advice) }
}

fn path_mtu(layout: &Layout, reports: &Reports<'_>) -> Problem {
    let ((nodes, place), Finding { detail, figure, .. }) = (locate(layout, &reports.pairs, 0), reports.first);
    let advice = Advice::new(Remedy::LowerNetmtu { figure: &figure });
    Problem::new(Kind::PathMtu, &nodes, format!("Path MTU {place} is {detail}"), advice)
}
