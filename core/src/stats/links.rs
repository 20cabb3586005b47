//! The keys under `stats.knet`, `stats.network.dropped` and `stats.network.quality`.
//!
//! Link state is written when it changes, so that trackers miss no transition. Counters are fetched from the
//! transport when a client reads them.

use std::collections::BTreeMap;

use evensong_proto::ids::{LinkId, NodeId};
use evensong_proto::Value;

use super::knet::{DropCounters, HandleCounters, KnetStats, LinkCounters, LinkQuality, PacketCounters, Peers};
use super::selection::{self, overlaps, Values};
use crate::input::MapEdit;
use crate::links::Link;
use crate::map::Map;

const KNET: &str = "stats.knet.";
const LINKS: &str = "stats.knet.node";
const HANDLE: &str = "stats.knet.handle.";
const DROPPED: &str = "stats.network.dropped.";
/// Not under [`KNET`], which has exactly the keys of corosync.
const QUALITY: &str = "stats.network.quality.node";

/// Creates and removes keys to match `links`, and sets each link's state. `own` is this node. A link gets no keys if
/// its transport sends no pings (`connected` is `None`).
pub fn show(own: NodeId, links: &[Link], map: &mut Map) {
    let has_peers = links.iter().any(|link| link.node != own);
    // As in corosync, a node with peers shows a single link to itself, numbered 0.
    let number = |link: &Link| if has_peers && link.node == own { LinkId(0) } else { link.number };
    let monitored = links.iter().filter(|link| link.connected.is_some());
    let shown: BTreeMap<String, &Link> = monitored.rev().map(|link| (prefix(link.node, number(link)), link)).collect();
    let is_stale = |key: &&str| shown.is_empty() || link_prefix(key).is_some_and(|link| !shown.contains_key(link));
    let mut stale: Vec<String> = map.iter(KNET).map(|(key, _)| key).filter(is_stale).map(str::to_owned).collect();
    let has_no_link = |key: &&str| is_stale(&key.replacen(QUALITY, LINKS, 1).as_str());
    stale.extend(map.iter(QUALITY).map(|(key, _)| key).filter(has_no_link).map(str::to_owned));
    for key in stale {
        map.remove(&key);
    }
    if !has_peers {
        map.delete_all(DROPPED);
    }
    if !shown.is_empty() && map.next(HANDLE, None).is_none() {
        set(map, HANDLE, of_handle(&HandleCounters::default()));
    }
    for (prefix, link) in shown {
        let connected = link.connected == Some(true);
        if map.next(&prefix, None).is_none() {
            set(map, &prefix, of_link(&LinkCounters { up_count: connected.into(), ..LinkCounters::default() }));
        }
        set(map, &prefix, of_state(link));
    }
}

/// Sets the state keys of a peer's link, which [`show`] must have created.
pub fn show_state(link: &Link, map: &mut Map) {
    if link.connected.is_some() {
        set(map, &prefix(link.node, link.number), of_state(link));
    }
}

fn of_state(link: &Link) -> Values {
    vec![
        ("enabled", Value::U8(link.enabled.into())),
        ("connected", Value::U8((link.connected == Some(true)).into())),
        ("mtu", Value::U32(link.mtu.unwrap_or_default())),
    ]
}

/// Edits that update the counters whose keys start with `wanted`. Calls `fetch` only if that prefix can select a key of
/// the transport, and only for the peers that it can select.
pub fn refresh(wanted: &str, fetch: impl FnOnce(Peers) -> Option<KnetStats>) -> Vec<MapEdit> {
    if ![KNET, DROPPED, QUALITY].iter().any(|prefix| overlaps(wanted, prefix)) {
        return Vec::new();
    }
    let Some(stats) = fetch(peers_of(wanted)) else { return Vec::new() };
    let mut edits = selection::edits(wanted, HANDLE, || of_handle(&stats.handle));
    edits.extend(selection::edits(wanted, DROPPED, || of_drops(&stats.dropped)));
    for (node, link, counters) in &stats.links {
        edits.extend(selection::edits(wanted, &prefix(*node, *link), || of_link(counters)));
        edits.extend(selection::edits(wanted, &quality_prefix(*node, *link), || of_quality(counters)));
    }
    edits
}

fn prefix(node: NodeId, link: LinkId) -> String {
    format!("{LINKS}{}.link{}.", node.0, link.0)
}

/// The start of the keys that describe the quality of a link.
fn quality_prefix(node: NodeId, link: LinkId) -> String {
    format!("{QUALITY}{}.link{}.", node.0, link.0)
}

/// The [`prefix`] with which a link's key starts. Returns `None` if `key` is not under `stats.knet.node`.
fn link_prefix(key: &str) -> Option<&str> {
    if !key.starts_with(LINKS) {
        return None;
    }
    key.rfind('.').map(|dot| &key[..=dot])
}

/// The peers whose keys can start with `wanted`. A node id selects one peer only if a dot follows it, because it could
/// otherwise be the start of several ids.
fn peers_of(wanted: &str) -> Peers {
    if !overlaps(wanted, LINKS) && !overlaps(wanted, QUALITY) {
        return Peers::None;
    }
    let from_id = wanted.strip_prefix(LINKS).or(wanted.strip_prefix(QUALITY));
    let Some((id, _)) = from_id.and_then(|rest| rest.split_once('.')) else { return Peers::All };
    id.parse().map_or(Peers::None, |id| Peers::One(NodeId(id)))
}

fn set(map: &mut Map, prefix: &str, values: Values) {
    for (name, value) in values {
        map.put(&format!("{prefix}{name}"), value);
    }
}

fn named<T>(kind: fn(T) -> Value, values: impl IntoIterator<Item = (&'static str, T)>) -> Values {
    values.into_iter().map(|(name, value)| (name, kind(value))).collect()
}

/// The values of one type of datagram. This is a macro so that the names are built at compile time.
macro_rules! of_packets {
    ($kind:literal, $packets:expr) => {
        [
            (concat!("tx_", $kind, "_packets"), Value::U64($packets.tx_packets)),
            (concat!("tx_", $kind, "_bytes"), Value::U64($packets.tx_bytes)),
            (concat!("rx_", $kind, "_packets"), Value::U64($packets.rx_packets)),
            (concat!("rx_", $kind, "_bytes"), Value::U64($packets.rx_bytes)),
            (concat!("tx_", $kind, "_errors"), Value::U32($packets.tx_errors as u32)),
            (concat!("tx_", $kind, "_retries"), Value::U32($packets.tx_retries as u32)),
        ]
    };
}

fn of_link(link: &LinkCounters) -> Values {
    let kinds = [&link.data, &link.ping, &link.pong, &link.pmtu];
    let total = |counter: fn(&PacketCounters) -> u64| kinds.into_iter().map(counter).sum();
    let totals = [
        ("tx_total_packets", total(|packets| packets.tx_packets)),
        ("tx_total_bytes", total(|packets| packets.tx_bytes)),
        ("rx_total_packets", total(|packets| packets.rx_packets)),
        ("rx_total_bytes", total(|packets| packets.rx_bytes)),
        ("tx_total_errors", total(|packets| packets.tx_errors)),
        // corosync's name for the sum of the send retries.
        ("rx_total_retries", total(|packets| packets.tx_retries)),
    ];
    let health = [
        ("latency_min", if link.latency_samples == 0 { u32::MAX } else { link.latency_min }),
        ("latency_max", link.latency_max),
        ("latency_ave", link.latency_ave),
        ("latency_samples", link.latency_samples),
        ("down_count", link.down_count),
        ("up_count", link.up_count),
    ];
    let mut values = named(Value::U64, totals);
    values.extend(named(Value::U32, health));
    values.extend(of_packets!("data", link.data));
    values.extend(of_packets!("ping", link.ping));
    values.extend(of_packets!("pong", link.pong));
    values.extend(of_packets!("pmtu", link.pmtu));
    values
}

fn of_quality(link: &LinkCounters) -> Values {
    let LinkQuality { condition, round_trip_us, loss_percent } = link.quality;
    let numbers =
        [("round_trip_us", round_trip_us), ("loss_percent", loss_percent), ("impaired_count", link.impaired_count)];
    let mut values = named(Value::U32, numbers);
    values.push(("condition", Value::text(condition.name())));
    values
}

fn of_handle(handle: &HandleCounters) -> Values {
    let counts = [
        ("tx_crypt_packets", handle.tx_crypt_packets),
        ("tx_crypt_byte_overhead", handle.tx_crypt_byte_overhead),
        ("rx_crypt_packets", handle.rx_crypt_packets),
        ("tx_uncompressed_packets", handle.tx_uncompressed_packets),
        ("tx_compressed_packets", handle.tx_compressed.packets),
        ("tx_compressed_original_bytes", handle.tx_compressed.original_bytes),
        ("tx_compressed_size_bytes", handle.tx_compressed.size_bytes),
        ("rx_compressed_packets", handle.rx_compressed.packets),
        ("rx_compressed_original_bytes", handle.rx_compressed.original_bytes),
        ("rx_compressed_size_bytes", handle.rx_compressed.size_bytes),
    ];
    let times = [
        (["tx_crypt_time_min", "tx_crypt_time_max", "tx_crypt_time_ave"], handle.tx_crypt_time),
        (["rx_crypt_time_min", "rx_crypt_time_max", "rx_crypt_time_ave"], handle.rx_crypt_time),
        (["tx_compress_time_min", "tx_compress_time_max", "tx_compress_time_ave"], handle.tx_compressed.time),
        (["rx_compress_time_min", "rx_compress_time_max", "rx_compress_time_ave"], handle.rx_compressed.time),
    ];
    let mut values = named(Value::U64, counts);
    for (names, time) in times {
        values.extend(named(Value::U64, names.into_iter().zip(time.summary())));
    }
    values
}

fn of_drops(dropped: &DropCounters) -> Values {
    let DropCounters { crypto, unlisted, malformed, duplicate, stale } = *dropped;
    named(
        Value::U64,
        [
            ("crypto", crypto),
            ("unlisted", unlisted),
            ("malformed", malformed),
            ("duplicate", duplicate),
            ("stale", stale),
        ],
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn link(node: u32, number: u8, connected: bool) -> Link {
        Link { node: NodeId(node), number: LinkId(number), connected: Some(connected), ..Link::default() }
    }

    #[test]
    fn a_state_change_keeps_the_counters_and_a_removed_link_loses_its_keys() {
        let mut map = Map::default();
        show(NodeId(1), &[link(1, 3, true), link(2, 3, true), link(20, 3, true)], &mut map);
        assert_eq!(map.get("stats.knet.node1.link0.connected"), Some(&Value::U8(1)));
        map.refresh("stats.knet.node20.link3.rx_data_bytes", Value::U64(7));
        for node in [2, 20] {
            set(&mut map, &quality_prefix(NodeId(node), LinkId(3)), of_quality(&LinkCounters::default()));
        }
        show(NodeId(1), &[link(1, 3, true), link(20, 3, false)], &mut map);
        assert_eq!(["2.", "20."].map(|node| map.iter(&format!("{QUALITY}{node}")).count()), [0, 4]);
        assert_eq!(map.get("stats.knet.node20.link3.rx_data_bytes"), Some(&Value::U64(7)));
        assert_eq!(map.get("stats.knet.node20.link3.connected"), Some(&Value::U8(0)));
        assert_eq!(map.next("stats.knet.node2.", None), None);
        show(NodeId(1), &[], &mut map);
        assert_eq!(map.next("", None), None);
    }

    #[test]
    fn only_the_wanted_counters_are_refreshed() {
        let packets = PacketCounters { tx_bytes: 5, ..PacketCounters::default() };
        let counters = LinkCounters { data: packets, pong: packets, ..LinkCounters::default() };
        let links = [2, 20].map(|node| (NodeId(node), LinkId(0), counters));
        let fetch = |_| Some(KnetStats { links: links.to_vec(), ..KnetStats::default() });
        let key = "stats.knet.node2.link0.tx_total_bytes";
        assert_eq!(refresh(key, fetch), [MapEdit::SetStat { key: key.to_owned(), value: Value::U64(10) }]);
        // A link has 36 counters, and the second prefix also selects node 20. The empty prefix selects both links, and
        // also 22 keys under `HANDLE`, 5 under `DROPPED`, and 4 for each link under `QUALITY`.
        assert_eq!(["stats.knet.node2.", "stats.knet.node2", ""].map(|key| refresh(key, fetch).len()), [36, 72, 107]);
        assert_eq!(refresh("stats.srp.", |_| unreachable!("not a key of the transport")), []);
    }

    #[test]
    fn one_statistic_fetches_the_links_of_at_most_one_peer() {
        for (wanted, expected) in [
            ("stats.knet.node2.link0.rx_data_bytes", Peers::One(NodeId(2))),
            ("stats.network.quality.node20.link1.condition", Peers::One(NodeId(20))),
            ("stats.knet.handle.tx_crypt_packets", Peers::None),
            ("stats.network.dropped.crypto", Peers::None),
            ("stats.knet.nodeX.link0.mtu", Peers::None),
            ("stats.knet.node2", Peers::All),
            ("stats.network.", Peers::All),
            ("", Peers::All),
        ] {
            let mut fetched = None;
            refresh(wanted, |peers| {
                fetched = Some(peers);
                None
            });
            assert_eq!(fetched, Some(expected), "{wanted}");
        }
    }
}
