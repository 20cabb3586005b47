//! Applies changed cmap keys to the running node, whether a reload or a client changed them.
//!
//! The `totem` keys set the ring's timers and limits. As in corosync, the effective values are published under
//! `runtime.config`. Of the `quorum` keys, only those that may change at run time are applied. Invalid totem settings
//! are logged and ignored.

use std::ops::RangeInclusive;

use evensong_proto::Value;

use crate::config::quorum::{DeviceOptions, QuorumOptions};
use crate::config::{
    faults, NodeConfig, TotemConfig, TotemOptions, KNET_COMPRESSION_THRESHOLD, KNET_MTU, KNET_PMTUD_INTERVAL,
};
use crate::map::Map;
use crate::output::LogLevel;
use crate::service::context::Context;
use crate::time::Span;

/// The maximum number of links.
const LINKS_MAX: u32 = 8;
/// The default of `knet_pong_count`.
const PONG_COUNT: u32 = 2;

/// Keys that are copied unchanged to `runtime.config.totem`: the name, the default, and whether 0 is a valid value
/// rather than a request for the default.
const PLAIN: [(&str, u32, bool); 17] = [
    ("downcheck", 1000, false),
    ("fail_recv_const", 2500, false),
    ("heartbeat_failures_allowed", 0, true),
    ("join", 50, false),
    ("knet_compression_threshold", 0, true),
    ("knet_mtu", 0, true),
    ("knet_pmtud_interval", 30, false),
    ("max_messages", 17, false),
    ("max_network_delay", 50, false),
    ("merge", 200, false),
    ("miss_count_const", 5, false),
    ("send_join", 0, true),
    ("seqno_unchanged_const", 30, false),
    ("token_retransmits_before_loss_const", 4, false),
    ("token_warning", 75, true),
    ("window_size", 50, false),
    ("cancel_token_hold_on_retransmit", 0, true),
];

/// Those of these keys for which a value out of range selects the default.
const RANGES: [(&str, RangeInclusive<u32>); 3] = [
    ("knet_compression_threshold", KNET_COMPRESSION_THRESHOLD),
    ("knet_mtu", KNET_MTU),
    ("knet_pmtud_interval", KNET_PMTUD_INTERVAL),
];

/// Whether a key affects the totem settings. The nodelist does, because timeouts grow with the number of nodes.
pub fn concerns(key: &str) -> bool {
    ["totem.", "evensong.", "nodelist."].iter().any(|section| key.starts_with(section))
}

/// Applies the current totem keys, unless they are invalid. The error names the first invalid key and its fault.
pub fn apply_totem(context: &mut Context<'_>) -> Result<(), String> {
    let map = &context.maps.config;
    let options = TotemOptions::read(|key| number(map, key));
    let nodes = context.config.nodes.len();
    let reasons = Vec::from_iter(faults(&options, nodes).iter().map(|fault| format!("{}: {fault}", fault.path())));
    for reason in &reasons {
        context.log(LogLevel::Error, "TOTEM", format!("{reason}; keeping the current settings"));
    }
    if let Some(reason) = reasons.into_iter().next() {
        return Err(reason);
    }
    let totem = TotemConfig::derive(&options, nodes);
    publish_runtime_keys(&totem, context);
    let config_version = context.maps.config.get("totem.config_version").and_then(Value::as_u64).unwrap_or(0);
    if totem != context.config.totem || config_version != context.config.config_version {
        adjust(context, |config| (config.totem, config.config_version) = (totem, config_version));
    }
    Ok(())
}

/// Applies the current quorum keys.
pub fn apply_quorum(context: &mut Context<'_>) {
    let get = |key: &str| context.maps.config.get(&format!("quorum.{key}"));
    let number = |key: &str| match get(key) {
        Some(Value::U32(number)) => Some(*number),
        _ => None,
    };
    let model = get("device.model").and_then(Value::as_text).filter(|model| !model.is_empty());
    let quorum = QuorumOptions {
        votes: number("votes"),
        expected_votes: number("expected_votes"),
        two_node: matches!(get("two_node"), Some(Value::U8(1..))),
        device: model.map(|_| DeviceOptions {
            votes: number("device.votes"),
            timeout_ms: number("device.timeout"),
            sync_timeout_ms: number("device.sync_timeout"),
        }),
        ..context.config.quorum.clone()
    };
    if quorum != context.config.quorum {
        adjust(context, |config| config.quorum = quorum);
    }
}

/// Changes the node's configuration, on top of any change that is already pending.
fn adjust(context: &mut Context<'_>, change: impl FnOnce(&mut NodeConfig)) {
    change(context.adjusted.get_or_insert_with(|| Box::new(context.config.clone())));
}

/// Writes the `runtime.config` keys.
pub fn publish_runtime_keys(totem: &TotemConfig, context: &mut Context<'_>) {
    for (key, value) in runtime(&context.maps.config, totem) {
        context.maps.config.put(&format!("runtime.config.totem.{key}"), value);
    }
}

/// The value of a `u32` key. The texts `yes` and `no` count as 1 and 0.
fn number(map: &Map, key: &str) -> Option<u32> {
    match map.get(key)? {
        Value::U32(number) => Some(*number),
        value => match value.as_text()? {
            "yes" => Some(1),
            "no" => Some(0),
            _ => None,
        },
    }
}

/// The keys below `runtime.config.totem`.
fn runtime(map: &Map, totem: &TotemConfig) -> Vec<(String, Value)> {
    let ms = |span: Span| Value::U32(u32::try_from(span.0 / 1_000_000).unwrap_or(u32::MAX));
    let mut keys = vec![
        ("token".to_owned(), ms(totem.token)),
        ("token_retransmit".to_owned(), ms(totem.token_retransmit)),
        ("hold".to_owned(), ms(totem.hold)),
        ("consensus".to_owned(), ms(totem.consensus)),
        ("block_unlisted_ips".to_owned(), Value::U32(number(map, "totem.block_unlisted_ips").unwrap_or(1))),
    ];
    for (key, default, zero) in PLAIN {
        let set = number(map, &format!("totem.{key}")).filter(|number| zero || *number != 0);
        let range = RANGES.iter().find(|(name, _)| *name == key);
        let set = set.filter(|number| range.is_none_or(|(_, range)| range.contains(number)));
        keys.push((key.to_owned(), Value::U32(set.unwrap_or(default))));
    }
    let level = map.get("totem.knet_compression_level").cloned().unwrap_or(Value::I32(0));
    let model = map.get("totem.knet_compression_model").cloned().unwrap_or_else(|| Value::text("none"));
    keys.extend([("knet_compression_level".to_owned(), level), ("knet_compression_model".to_owned(), model)]);
    for link in (0..LINKS_MAX).filter(|link| map.iter(&format!("totem.interface.{link}.")).next().is_some()) {
        let set = |key: &str| number(map, &format!("totem.interface.{link}.{key}")).filter(|number| *number != 0);
        let token = u32::try_from(totem.token.0 / 1_000_000).unwrap_or(u32::MAX);
        let pongs = set("knet_pong_count").unwrap_or(PONG_COUNT);
        let timeout = set("knet_ping_timeout").unwrap_or(token / pongs);
        let interval = set("knet_ping_interval").unwrap_or(token / pongs.saturating_mul(2));
        keys.push((format!("interface.{link}.knet_ping_timeout"), Value::U32(timeout)));
        keys.push((format!("interface.{link}.knet_ping_interval"), Value::U32(interval)));
    }
    keys
}
