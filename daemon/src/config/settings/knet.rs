//! The settings of the knet transport, with corosync's defaults. The `crypto` module reads cipher, hash and key.

use std::ops::RangeInclusive;
use std::time::Duration;

use evensong_core::config::{TotemConfig, KNET_COMPRESSION_THRESHOLD, KNET_MTU, KNET_PMTUD_INTERVAL};
use evensong_proto::ids::NodeId;

use super::interface::{self, Interface};
use super::nodes::{endpoints, Node, LINKS_MAX};
use super::ring;
use crate::config::keys::tree::Section;
use crate::config::problem::{Problems, Severity};
use crate::net::compress::{Compression, Model};
use crate::net::{KnetConfig, LinkConfig, LinkMode};

const PONG_COUNT: u32 = 2;
const PING_PRECISION: u32 = 2048;
const THREADS_MAX: u32 = 16;

/// Reads the settings for the node at index `local`; `ids` are the node ids of `nodes`.
pub fn read(root: &Section, nodes: &[Node], local: usize, ids: &[NodeId], problems: &mut Problems) -> KnetConfig {
    let defaults = KnetConfig::default();
    let text = |key| root.last("totem", key).map(|entry| entry.value.as_str());
    let timers = TotemConfig::derive(&ring::options(root), nodes.len());
    let links = (0..LINKS_MAX as u8).filter_map(|number| link(root, number, nodes, local, ids, &timers));
    let links: Vec<LinkConfig> = links.collect();
    check_ports(root, &links, nodes.len() > 1, problems);
    let threshold = in_range(root, "knet_compression_threshold", KNET_COMPRESSION_THRESHOLD, problems).unwrap_or(0);
    let level = text("knet_compression_level").and_then(|level| level.parse().ok()).unwrap_or(0);
    let model = text("knet_compression_model").and_then(Model::from_name);
    let config = KnetConfig {
        links,
        link_mode: match text("link_mode") {
            Some("active") => LinkMode::Active,
            Some("rr") => LinkMode::RoundRobin,
            _ => LinkMode::Passive,
        },
        token_timeout: Duration::from_nanos(timers.token.0),
        pmtud_interval: in_range(root, "knet_pmtud_interval", KNET_PMTUD_INTERVAL, problems)
            .map_or(defaults.pmtud_interval, |seconds| Duration::from_secs(seconds.into())),
        mtu: in_range(root, "knet_mtu", KNET_MTU, problems).and_then(|mtu| mtu.try_into().ok()),
        crypto: None,
        aes_gcm: root.last("evensong", "aes_gcm").is_none_or(|entry| entry.value != "no"),
        crypto_model: match text("crypto_model") {
            Some("openssl") => "openssl",
            Some("gcrypt") => "gcrypt",
            _ => defaults.crypto_model,
        },
        compression: model.map(|model| Compression { model, threshold, level }),
        threads: threads(root, problems),
    };
    check_pings(root, &config, problems);
    config
}

fn link(
    root: &Section,
    number: u8,
    nodes: &[Node],
    local: usize,
    ids: &[NodeId],
    timers: &TotemConfig,
) -> Option<LinkConfig> {
    let (own, peers) = endpoints(nodes, local, ids, number.into())?;
    let interface = Interface::new(root, number);
    let pong_count = interface.nonzero("knet_pong_count").unwrap_or(PONG_COUNT);
    let timeout_ms = timers.token.0 / 1_000_000 / u64::from(pong_count);
    let millis = |key, default: u64| Duration::from_millis(interface.nonzero(key).unwrap_or(default.max(1)));
    Some(LinkConfig {
        number,
        own,
        peers,
        port: interface::port(root, number),
        priority: interface.nonzero("knet_link_priority").unwrap_or(1),
        ping_interval: millis("knet_ping_interval", timeout_ms / 2),
        ping_timeout: millis("knet_ping_timeout", timeout_ms),
        ping_precision: interface.nonzero("knet_ping_precision").unwrap_or(PING_PRECISION),
        pong_count,
    })
}

/// Reads a key of `totem`; 0 counts as unset. Corosync starts despite a value that is out of range, so such a value
/// fails only `-t`.
fn in_range(root: &Section, key: &str, range: RangeInclusive<u32>, problems: &mut Problems) -> Option<u32> {
    let entry = root.last("totem", key)?;
    let value = entry.value.parse().ok().filter(|value| *value != 0)?;
    if !range.contains(&value) {
        let text = format!("{value} is out of range ({} to {}); using the default", range.start(), range.end());
        problems.flaw(&entry.at, &format!("totem.{key}"), text);
        return None;
    }
    Some(value)
}

fn threads(root: &Section, problems: &mut Problems) -> Option<u32> {
    let entry = root.last("totem", "threads")?;
    let count: u32 = entry.value.parse().ok()?;
    if count > THREADS_MAX {
        problems.warning(&entry.at, "totem.threads", format!("{count} is above the limit; using {THREADS_MAX}"));
    }
    Some(count.min(THREADS_MAX))
}

/// Reports links that use the same port. Links on different addresses can share one, so they cause a warning only if
/// one of them has no `mcastport`: taking another link's default port is rarely intended.
fn check_ports(root: &Section, links: &[LinkConfig], has_peers: bool, problems: &mut Problems) {
    for (index, second) in links.iter().enumerate() {
        for first in links[..index].iter().filter(|first| first.port == second.port) {
            let set = [second, first].map(|link| Interface::new(root, link.number).get("mcastport"));
            let mut text = format!("links {} and {} both use port {}", first.number, second.number, first.port);
            let same_socket = first.own == second.own;
            if same_socket {
                text += &format!(" on {}", first.own);
            } else if set.iter().all(Option::is_some) {
                continue;
            }
            let severity = if same_socket && has_peers { Severity::Error } else { Severity::Warning };
            problems
                .add(severity, set[0].or(set[1]).map(|entry| &entry.at), "totem.interface.mcastport", text)
                .hint(format!("set mcastport for both; the default is {} + linknumber", interface::PORT));
        }
    }
}

fn check_pings(root: &Section, config: &KnetConfig, problems: &mut Problems) {
    let token = config.token_timeout.as_millis();
    let fails_over = config.links.len() > 1 && config.link_mode == LinkMode::Passive;
    for link in &config.links {
        let (interval, timeout) = (link.ping_interval.as_millis(), link.ping_timeout.as_millis());
        let text = if timeout <= interval {
            format!("is not above the ping interval of {interval} ms, so the link goes down between pings")
        } else if fails_over && timeout >= token {
            format!("is not below the token timeout of {token} ms, so the ring breaks before the link fails over")
        } else {
            continue;
        };
        let interface = Interface::new(root, link.number);
        let keys = ["knet_ping_timeout", "knet_ping_interval", "knet_pong_count"];
        if let Some(entry) = keys.into_iter().find_map(|key| interface.get(key)) {
            let text = format!("link {}: the ping timeout of {timeout} ms {text}", link.number);
            problems.warning(&entry.at, &format!("totem.interface.{}", entry.key), text);
        }
    }
}
