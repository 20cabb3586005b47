//! knet's log lines. Those about links keep libknet's wording, which log analysers match.

use std::collections::HashMap;
use std::mem::{discriminant, Discriminant};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use evensong_core::debug::{DebugEvent, Topic};
use evensong_core::knet::{self, Engine, Path, Rejected};
use evensong_core::output::LogEvent;
use evensong_core::output::LogLevel::{self, Error, Info, Warning};
use evensong_core::time::Instant as CoreInstant;
use evensong_proto::ids::NodeId;

use super::receive::{Cause, Rejection};
use crate::log::debug;
use crate::net::reports::Reports;
use crate::net::{Event, Symptom};

/// Shortest interval between lines about one sender and cause.
const INTERVAL: Duration = Duration::from_secs(30);

#[track_caller]
fn line(level: LogLevel, text: String) -> Event {
    Event::Log(LogEvent::new(level, "KNET", text))
}

/// The line for an event of the engine.
pub fn describe(event: knet::Event) -> Event {
    use knet::Event::*;
    let name = |path: Path| format!("host: {} link: {}", path.node.0, path.link.0);
    let (level, text) = match event {
        LinkUp(path) => (Info, format!("rx: {} is up", name(path))),
        LinkDown(path) => (Info, format!("link: {} is down", name(path))),
        Failing(path) => (Warning, format!("link: {} loses most packets and stays down until that ends", name(path))),
        Impaired(path, quality) => (
            Warning,
            format!(
                "link: {} is {} (round trip {} ms, {} % of pings lost); data prefers other links",
                name(path),
                quality.condition.name(),
                quality.round_trip_us / 1000,
                quality.loss_percent
            ),
        ),
        Recovered(path) => (Info, format!("link: {} has recovered", name(path))),
        BestLink { path: Path { node, link }, priority } => {
            (Info, format!("host: host: {} (passive) best link: {} (pri: {priority})", node.0, link.0))
        }
        ActiveLinks { node, count } => (Info, format!("host: host: {} has {count} active links", node.0)),
        Unreachable(node) => (Warning, format!("host: host: {} has no active links", node.0)),
        LinkMtu { path, from, to } => {
            (Info, format!("pmtud: PMTUD link change for {} from {from} to {to}", name(path)))
        }
        DataMtu(mtu) => (Info, format!("pmtud: Global data MTU changed to: {mtu}")),
        BlackHole { path, route, found } => (
            Warning,
            format!(
                "pmtud: possible MTU misconfiguration detected. The route to {} has an MTU of {route} bytes, but \
                 packets above about {found} bytes are lost. Check the MTU of each interface and switch on the path",
                name(path)
            ),
        ),
        MtuTooSmall(path) => {
            (Warning, format!("pmtud: {} drops packets of the minimum MTU and is unusable", name(path)))
        }
    };
    line(level, text)
}

/// Adds the debug line with the evidence for an event that the `engine` has just returned.
pub fn explain(event: knet::Event, engine: &Engine, now: CoreInstant, reports: &mut Reports) {
    if !debug::is_on(Topic::Links) {
        return;
    }
    let Some(evidence) = engine.explain(event, now) else { return };
    if let Some(written) = debug::line(&DebugEvent::Link(evidence)) {
        reports.push(line(written.level, written.text));
    }
}

/// Turns a dropped packet into evidence for the health diagnosis: the suspected node (0 if unknown) and the symptom.
/// `node` is the peer that has the packet's source address.
fn symptom(node: Option<NodeId>, from: IpAddr, cause: &Cause) -> (NodeId, Symptom) {
    match (node, cause) {
        // The engine reports this cause only if the node that the packet names as its sender is in the nodelist. That
        // node can therefore be the suspect.
        (_, Cause::Protocol(Rejected::Address(claimed))) => {
            (node.unwrap_or(*claimed), Symptom::Rejected(format!("{from} calls itself node {}", claimed.0)))
        }
        (None, _) => (NodeId(0), Symptom::unlisted(from)),
        (Some(node), Cause::Crypto(_) | Cause::Protocol(Rejected::Format)) => (node, Symptom::Authentication),
        (Some(node), Cause::Protocol(reason)) => (node, Symptom::Rejected(reason.to_string())),
        (Some(node), Cause::Compression(error)) => (node, Symptom::Rejected(error.to_string())),
    }
}

/// Logs dropped packets at a limited rate. All senders that are not in the nodelist share one limit, which also bounds
/// the size of `logged`.
#[derive(Debug, Default)]
pub struct RejectionLog {
    logged: HashMap<(Option<NodeId>, Discriminant<Cause>), Instant>,
    /// The foreign protocol that each peer's last dropped packet looked like, if any.
    protocols: HashMap<NodeId, Option<&'static str>>,
}

impl RejectionLog {
    /// Records a symptom for a dropped packet, and logs the packet unless the rate limit applies. `node` is the peer
    /// that has the packet's source address, if any.
    pub fn report(&mut self, rejection: Rejection, node: Option<NodeId>, reports: &mut Reports, now: Instant) {
        let Rejection { origin, size, cause, protocol } = rejection;
        let from = origin.from;
        if let Some(node) = node {
            // A foreign protocol is reported only if two dropped packets in a row look like it, since a random IV can
            // look like any header.
            match (self.protocols.insert(node, protocol) == Some(protocol), protocol) {
                (true, Some(protocol)) => {
                    reports.note(node, origin.link, Symptom::Protocol(protocol));
                    return reports.foreign(node, from.ip(), protocol);
                }
                (false, Some(_)) => return,
                (_, None) => {}
            }
        }
        let (suspect, symptom) = symptom(node, from.ip(), &cause);
        reports.note(suspect, origin.link, symptom);
        let key = (node, discriminant(&cause));
        if self.logged.get(&key).is_some_and(|at| now.duration_since(*at) < INTERVAL) {
            return;
        }
        self.logged.insert(key, now);
        let rejected = |reason: &str| line(Warning, format!("rx: Packet rejected from {from}: {reason}"));
        reports.push(match cause {
            _ if node.is_none() => rejected("address not in the nodelist"),
            Cause::Crypto(error) => {
                line(Error, format!("rx: Unable to decrypt packet from {from} (size {size}): {error}"))
            }
            Cause::Protocol(Rejected::Format) => rejected(
                "not a clear-text knet packet. The peer may use encryption; set the same crypto_cipher and \
                 crypto_hash (or secauth) on every node",
            ),
            Cause::Protocol(reason) => rejected(&reason.to_string()),
            Cause::Compression(error) => rejected(&error.to_string()),
        });
    }
}
