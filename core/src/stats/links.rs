//! Figures of links in the statistics map, `stats.knet`: one set for each node on each link whose
//! transport knows how the link is, and one for the transport.
//!
//! What is known of them today is what [`Link`] tells, of a node that is alone: nothing is sent
//! over such a link, so its counts are 0, and a least time that was never measured is the greatest
//! number there is, as in the original.

use std::collections::BTreeMap;

use evensong_proto::Value;

use crate::links::Link;
use crate::map::Map;

const LINKS: &str = "stats.knet.node";
const HANDLE: &str = "stats.knet.handle.";
/// Kinds of packets of which packets and bytes are counted, both ways.
const KINDS: [&str; 5] = ["data", "ping", "pong", "pmtu", "total"];
/// What can take time on the way out and in.
const TIMED: [&str; 4] = ["tx_compress", "rx_compress", "tx_crypt", "rx_crypt"];
/// Other counts of the transport.
const COUNTED: [&str; 10] = [
    "tx_uncompressed_packets",
    "tx_compressed_packets",
    "tx_compressed_original_bytes",
    "tx_compressed_size_bytes",
    "rx_compressed_packets",
    "rx_compressed_original_bytes",
    "rx_compressed_size_bytes",
    "tx_crypt_byte_overhead",
    "tx_crypt_packets",
    "rx_crypt_packets",
];

/// Has the map show these links, and no others.
pub fn show(links: &[Link], map: &mut Map) {
    let known = links.iter().filter(|link| link.connected.is_some());
    let mut keys: BTreeMap<String, Value> = known.flat_map(of_link).collect();
    if !keys.is_empty() {
        keys.extend(of_transport());
    }
    let there = map.iter("stats.knet.").map(|(key, _)| key);
    let gone: Vec<String> = there.filter(|key| !keys.contains_key(*key)).map(str::to_owned).collect();
    for key in gone {
        // It was there a moment ago.
        let _gone = map.delete(&key);
    }
    for (key, value) in keys {
        // Fails only when the map is full.
        let _full = map.set(&key, value);
    }
}

fn of_link(link: &Link) -> Vec<(String, Value)> {
    let connected = link.connected.unwrap_or_default();
    let mut values = vec![
        ("enabled".to_owned(), Value::U8(u8::from(link.enabled))),
        ("connected".to_owned(), Value::U8(u8::from(connected))),
        ("mtu".to_owned(), Value::U32(link.mtu.unwrap_or_default())),
        ("tx_total_errors".to_owned(), Value::U64(0)),
        ("rx_total_retries".to_owned(), Value::U64(0)),
        ("latency_min".to_owned(), Value::U32(u32::MAX)),
        ("latency_max".to_owned(), Value::U32(0)),
        ("latency_ave".to_owned(), Value::U32(0)),
        ("latency_samples".to_owned(), Value::U32(0)),
        ("down_count".to_owned(), Value::U32(0)),
        ("up_count".to_owned(), Value::U32(u32::from(connected))),
    ];
    for kind in KINDS {
        for what in ["packets", "bytes"] {
            values.extend(["tx", "rx"].map(|way| (format!("{way}_{kind}_{what}"), Value::U64(0))));
        }
        if kind != "total" {
            values.extend(["errors", "retries"].map(|what| (format!("tx_{kind}_{what}"), Value::U32(0))));
        }
    }
    let prefix = format!("{LINKS}{}.link{}.", link.node.0, link.number.0);
    values.into_iter().map(|(name, value)| (format!("{prefix}{name}"), value)).collect()
}

fn of_transport() -> impl Iterator<Item = (String, Value)> {
    let times = TIMED.into_iter().flat_map(|what| {
        [("min", u64::MAX), ("max", 0), ("ave", 0)].map(|(kind, value)| (format!("{HANDLE}{what}_time_{kind}"), value))
    });
    let counts = COUNTED.into_iter().map(|name| (format!("{HANDLE}{name}"), 0));
    times.chain(counts).map(|(key, value)| (key, Value::U64(value)))
}
