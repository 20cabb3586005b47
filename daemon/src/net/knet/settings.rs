//! Translates the configuration file and cmap into the settings of the knet protocol engine.

use std::net::IpAddr;
use std::time::Duration;

use evensong_core::knet::{LinkSettings, Overhead, PeerSettings, Settings};
use evensong_core::map::{Map, DROP_FROM_KEY};
use evensong_core::time::Span;
use evensong_proto::ids::LinkId;
use evensong_proto::Value;

use crate::net::compress::{Compression, Model};
use crate::net::plan::{LinkConfig, NetConfig};

/// The engine's settings. `peers` have their addresses resolved, and `overhead` is the bytes that encryption with the
/// active key adds to a packet.
pub fn for_engine(config: &NetConfig, peers: Vec<PeerSettings>, overhead: Overhead) -> Settings {
    let span = |duration: Duration| Span(duration.as_nanos() as u64);
    let link = |link: &LinkConfig| LinkSettings {
        number: LinkId(link.number),
        priority: link.priority,
        ping_interval: span(link.ping_interval),
        ping_timeout: span(link.ping_timeout),
        ping_precision: link.ping_precision,
        pong_count: link.pong_count,
    };
    Settings {
        policy: config.knet.link_mode,
        links: config.knet.links.iter().map(link).collect(),
        peers,
        pmtud_interval: span(config.knet.pmtud_interval),
        mtu: config.knet.mtu.map(u32::from),
        block_unlisted: config.block_unlisted,
        overhead,
    }
}

/// Copies the settings that clients can change at run time from cmap into `config`.
pub fn apply_map(config: &mut NetConfig, map: &Map) {
    let value = |name: &str| map.get(&format!("runtime.config.totem.{name}"));
    let number = |name: &str| value(name).and_then(Value::as_u64);
    let set = |duration: &mut Duration, name: &str, unit: fn(u64) -> Duration| {
        *duration = number(name).filter(|count| *count > 0).map_or(*duration, unit);
    };
    config.block_unlisted = map.get("totem.block_unlisted_ips").and_then(Value::as_text) != Some("no");
    set(&mut config.downcheck, "downcheck", Duration::from_millis);
    let knet = &mut config.knet;
    set(&mut knet.token_timeout, "token", Duration::from_millis);
    set(&mut knet.pmtud_interval, "knet_pmtud_interval", Duration::from_secs);
    for link in &mut knet.links {
        set(&mut link.ping_interval, &format!("interface.{}.knet_ping_interval", link.number), Duration::from_millis);
        set(&mut link.ping_timeout, &format!("interface.{}.knet_ping_timeout", link.number), Duration::from_millis);
    }
    if let Some(mtu) = number("knet_mtu").and_then(|mtu| u16::try_from(mtu).ok()) {
        knet.mtu = (mtu > 0).then_some(mtu);
    }
    if let Some(name) = value("knet_compression_model").and_then(Value::as_text) {
        let threshold = number("knet_compression_threshold").unwrap_or(0) as u32;
        let level = if let Some(&Value::I32(level)) = value("knet_compression_level") { level } else { 0 };
        knet.compression = Model::from_name(name).map(|model| Compression { model, threshold, level });
    }
}

/// The addresses whose packets are dropped. `evensong sandbox` lists them in a cmap key to simulate a partition. Any
/// address other than a loopback address is ignored, so the key cannot split a real cluster.
pub fn cut_off(map: &Map) -> Vec<IpAddr> {
    let words = map.get(DROP_FROM_KEY).and_then(Value::as_text).unwrap_or_default().split_whitespace();
    words.filter_map(|word| word.parse().ok()).filter(IpAddr::is_loopback).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_node_on_this_host_can_be_cut_off() {
        let mut map = Map::default();
        map.set(DROP_FROM_KEY, Value::text("192.0.2.1 127.1.2.3 node2")).expect("there is room");
        assert_eq!(cut_off(&map), [IpAddr::from([127, 1, 2, 3])]);
    }
}
