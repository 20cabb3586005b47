//! The keys under `stats.membership`.

use std::collections::BTreeMap;

use evensong_proto::ids::NodeId;
use evensong_proto::Value;

use crate::health::Standing;
use crate::map::Map;
use crate::time::Span;

const PREFIX: &str = "stats.membership.";
/// The ring's failure timeout; 0 if it does not use fast membership.
pub const FAILURE_TIMEOUT: &str = "stats.membership.failure_timeout_ms";

/// The keys for the number of a node's recent stalls, the stall time that currently counts against its stall budget,
/// and the time until it is readmitted. The three keys exist only while at least one of these values is not 0.
pub fn standing_keys(node: NodeId) -> [String; 3] {
    ["stalls", "stalled_ms", "probation_ms"].map(|name| format!("{PREFIX}node{}.{name}", node.0))
}

/// Returns true if `prefix`, which may be a whole key, could select a key under `stats.membership`.
pub fn overlaps(prefix: &str) -> bool {
    super::selection::overlaps(prefix, PREFIX)
}

/// Sets these values in the map, and deletes all other keys under `stats.membership`.
pub fn show(map: &mut Map, failure_timeout: Option<Span>, standings: &[Standing]) {
    let ms = |span: Span| span.0.div_ceil(1_000_000);
    let values = |one: &Standing| [one.stalls.into(), ms(one.stalled), ms(one.probation)];
    let keys = standings.iter().flat_map(|one| standing_keys(one.node).into_iter().zip(values(one)));
    let keys: BTreeMap<String, u64> =
        keys.chain([(FAILURE_TIMEOUT.to_owned(), failure_timeout.map_or(0, ms))]).collect();
    let stale = map.iter(PREFIX).filter(|(key, _)| !keys.contains_key(*key));
    for key in stale.map(|(key, _)| key.to_owned()).collect::<Vec<_>>() {
        map.remove(&key);
    }
    for (key, value) in keys {
        map.put(&key, Value::U64(value));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_has_keys_only_while_it_has_a_standing() {
        let (mut map, ms) = (Map::default(), Span::from_millis);
        let listed = |map: &Map| map.iter("").filter_map(|(_, value)| value.as_u64()).collect::<Vec<_>>();
        show(&mut map, Some(ms(1000)), &[Standing { node: NodeId(3), stalls: 2, stalled: ms(1500), probation: ms(7) }]);
        // The keys sort as `failure_timeout_ms`, `probation_ms`, `stalled_ms`, `stalls`.
        assert_eq!(listed(&map), [1000, 7, 1500, 2]);
        assert_eq!(map.get("stats.membership.node3.stalls"), Some(&Value::U64(2)));
        show(&mut map, None, &[]);
        assert_eq!(listed(&map), [0]);
    }
}
