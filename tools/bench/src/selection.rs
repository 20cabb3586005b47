//! Selects the rows that the reference page shows. The published report keeps all rows.
//!
//! A row is shown if it helps a reader to decide something, and is therefore listed here. So that the choice cannot
//! flatter evensong, a row is also shown whenever a peer is about as good or better in it.

use crate::advantage::more_is_better;
use crate::report::Row;
use crate::section::Section;

/// The references that are other products. The others are variants of evensong, or show what the machine can do.
const PEERS: [&str; 4] = ["corosync", "libraft", "etcd", "TCP relay"];

/// The same build on both sides gives ratios up to this, so a smaller advantage counts as none.
const NOISE: f64 = 1.2;

/// The names of the chosen rows. A section that is not listed shows all its rows.
const CHOSEN: &[(Section, &[&str])] = &[
    (
        Section::Setups,
        &[
            "three nodes, encrypted knet with GRO, 40000 B: CPU time of the sending daemon",
            "three nodes, encrypted knet at 1 Gbit/s, 1400 B: share of the link",
            "three nodes, encrypted knet without offload, 1400 B",
            "three nodes, encrypted knet without offload, 40000 B",
            "three nodes, encrypted knet with offload, 1400 B",
            "one node, sender alone, 1400 B",
            "noise: three nodes, encrypted knet with GRO, 64 B",
            "noise: three nodes, encrypted knet with GRO, 1400 B",
            "limit: three nodes, encrypted knet with GRO, 1400 B",
            "cost: three nodes, encrypted knet with offload, 1400 B",
        ],
    ),
    (
        Section::Everyday,
        &[
            "3 nodes, 5 ms: flood",
            "3 nodes, 1 ms: light sender at 10 msg/s",
            "3 nodes, 1 ms: light sender beside a serial writer",
            "3 nodes, 0.25 ms: 32 MB with pmxcfs's backoff",
            "3 nodes, 0.25 ms: flood beside 50 msg/s, p99 of the light sender",
            "3 nodes, 1 ms: flood with 1 % loss",
            "4 nodes, 1 ms: evsbench's pattern, 1001 B",
            "4 nodes, 0.25 ms: evsbench's pattern, 49001 B",
            "8 nodes, 1 ms: first 500 kB on a new ring",
            "8 nodes, 1 ms: serial writer",
            "8 nodes, 1 ms: a writer on every node",
            "16 nodes, 1 ms: request and answer after idling",
            "16 nodes, 1 ms: safe message",
        ],
    ),
    (
        Section::Failover,
        &[
            "3 nodes, defaults: silent host, back after the repair",
            "3 nodes, defaults: short cut of 6.0 s, removals",
            "3 nodes, defaults: daemon stopped for 6 s, removals",
            "3 nodes, defaults: idle, CPU time per daemon",
            "3 nodes, defaults: healthy nodes that lost quorum or each other",
            "3 nodes, defaults: nodes removed while still quorate",
            "3 nodes, 1 s timeout: flapping node, service",
            "3 nodes, 1 s timeout: idle, CPU time per daemon",
            "3 nodes, stall budget: flapping node, service",
            "16 nodes, defaults: daemon killed, new membership",
            "16 nodes, defaults: silent host, new membership",
            "16 nodes, defaults: daemon stopped for 12 s, removals",
            "16 nodes, defaults: flapping node, service",
            "16 nodes, 1 s timeout: silent host, new membership",
            "16 nodes, stall budget: flapping node, service",
        ],
    ),
    (
        Section::Shaped,
        &[
            "3 nodes: one sender's share of the link",
            "16 nodes: round trip p50 on the idle ring",
            "16 nodes: one sender's share of the link",
        ],
    ),
    (
        Section::Network,
        &[
            "100 Mbit/s, deep queue: packets dropped",
            "100 Mbit/s, deep queue: token losses",
            "light group, round trip p50: flood from another node",
            "light group, round trip p50: flood on its own node",
        ],
    ),
    (
        Section::Scale,
        &[
            "ring of 32: cold start",
            "ring of 32: idle CPU per daemon",
            "ring of 32: idle RSS per daemon",
            "ring of 32: recovery after a kill",
            "ring of 32: throughput at 1400 B",
            "ring of 64: throughput at 1400 B",
            "ring of 128: cold start",
            "ring of 128: idle RSS per daemon",
            "ring of 128: recovery after a kill",
            "ring of 128: throughput at 1400 B",
        ],
    ),
    (
        Section::Crate,
        &[
            "one node, 64 B",
            "three nodes, 1400 B",
            "a snapshot of 100 MB reaches a new replica",
            "512 pipelined updates of 100 B",
        ],
    ),
    (Section::Lat, &["poll p50", "poll p99", "spin p50"]),
    (
        Section::Resources,
        &["exec to first cpg_join", "wake-ups with 10 idle clients", "RSS at start", "RSS after many messages"],
    ),
    (
        Section::Evs,
        &[
            "four nodes, udpu, 1 B",
            "four nodes, udpu, 49001 B",
            "four nodes, udpu, static binary, 1 B",
            "four nodes, udpu, static binary, 49001 B",
        ],
    ),
    (Section::Zc, &["1400 B", "three nodes, 262144 B"]),
    (Section::Copy, &["evsbench, evensong, 40000 B"]),
    (Section::Chat, &["10 rooms, 300 messages, boost 0", "10 rooms, 300 messages, boost 0, beside TCP"]),
];

pub fn includes(row: &Row) -> bool {
    match CHOSEN.iter().find(|(section, _)| section.key() == row.section) {
        Some((_, names)) => names.contains(&row.name.as_str()) || peer_keeps_up(row),
        None => true,
    }
}

/// Whether a peer is better, or worse by less than the noise. A cost that is zero on both sides does not count.
fn peer_keeps_up(row: &Row) -> bool {
    if !PEERS.contains(&row.reference_name.as_str()) {
        return false;
    }
    match (row.ours.value(), row.reference.value()) {
        (Some(ours), Some(peer)) if more_is_better(row) => ours < peer * NOISE,
        (Some(ours), Some(peer)) => ours * NOISE > peer,
        (None, Some(_)) => true,
        (_, None) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::{load, JSON, PUBLISHED};

    #[test]
    fn a_row_that_is_not_chosen_is_shown_unless_evensong_is_clearly_better() {
        let is_shown = |unit, ours: &[f64], peer| {
            let mut row = Row::new(Section::Failover.key(), "not chosen", unit, "corosync");
            ours.iter().for_each(|value| row.ours.push(*value));
            row.reference.push(peer);
            includes(&row)
        };
        assert_eq!([9.0, 11.0, 13.0].map(|rate| is_shown("msg/s", &[rate], 10.0)), [true, true, false]);
        assert_eq!([11.0, 9.0, 8.0].map(|time| is_shown("s", &[time], 10.0)), [true, true, false]);
        assert_eq!([1.0, 0.0].map(|faults| is_shown("", &[faults], 0.0)), [true, false]);
        assert!(is_shown("s", &[], 10.0), "only the peer has a result");
    }

    #[test]
    fn every_chosen_row_is_published() {
        let report = load(&evensong_lab::stage::root().join(PUBLISHED).join(JSON)).expect("a published report");
        for (section, names) in CHOSEN {
            for name in *names {
                assert!(report.rows_of(section.key()).any(|row| row.name == *name), "{}: {name}", section.key());
            }
        }
    }
}
