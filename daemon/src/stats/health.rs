//! The daemon's keys under `stats.health`. Each value is one JSON object, so that a reader never sees half of it.

use std::collections::BTreeSet;
use std::time::Instant;

use evensong_core::input::MapEdit;
use evensong_core::node::Node;
use evensong_core::stats::selection::overlaps;
use evensong_proto::Value;

use crate::health::Guarded;

/// The prefix of the diagnosed problems, which are numbered with the most severe first.
pub const PROBLEMS: &str = "stats.health.problems.";
/// The prefix of the nodes' records, by node id.
const NODES: &str = "stats.health.nodes.";
/// 1 while the problems await a check of the configuration file.
pub const CHECKING: &str = "stats.health.checking";

/// Whether the keys of the nodes' records show what the diagnosis knows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Records {
    #[default]
    Current,
    /// The records may have changed, and [`HealthKeys::must_notify`] has not been asked since.
    Changed,
    /// The records may have changed, but no client has tracked them. They are built when a client reads them.
    Outdated,
}

/// Remembers which health keys are in the statistics map, so that obsolete ones can be deleted.
#[derive(Debug, Default)]
pub struct HealthKeys {
    keys: BTreeSet<String>,
    /// The time of the diagnosis run ("review") that the keys reflect.
    review: Option<Instant>,
    records: Records,
}

impl HealthKeys {
    /// Whether a query for this key or prefix may match a health key.
    pub fn overlap(prefix: &str) -> bool {
        [PROBLEMS, NODES, CHECKING].iter().any(|own| overlaps(prefix, own))
    }

    /// Records that the diagnosis has learned something about a node, such as the result of its reload.
    pub fn on_observation(&mut self) {
        self.records = Records::Changed;
    }

    /// Whether the caller must refresh the keys now, because a client waits for a change of the records.
    #[inline]
    pub fn must_notify(&mut self, node: &Node) -> bool {
        if self.records != Records::Changed {
            return false;
        }
        self.records = Records::Outdated;
        node.tracks_stat_values(NODES)
    }

    /// Edits that make the map show the problems of the last diagnosis run, and the current records.
    pub fn refresh(&mut self, health: &mut Guarded, now: Instant) -> Vec<MapEdit> {
        let mut edits =
            vec![MapEdit::SetStat { key: CHECKING.to_owned(), value: Value::U8(health.awaits_check().into()) }];
        if self.review == health.reviewed() && self.records == Records::Current {
            return edits;
        }
        self.review = health.reviewed();
        self.records = Records::Current;
        let nodes = health.records(now).into_iter().map(|(node, record)| (format!("{NODES}{node}"), record));
        let problems = health.problems().iter().enumerate();
        let problems = problems.map(|(at, problem)| (format!("{PROBLEMS}{at:02}"), serde_json::json!(problem)));
        let mut gone = std::mem::take(&mut self.keys);
        for (key, json) in problems.chain(nodes) {
            gone.remove(&key);
            self.keys.insert(key.clone());
            edits.push(MapEdit::SetStat { key, value: Value::text(json.to_string()) });
        }
        edits.extend(gone.into_iter().map(|key| MapEdit::DeleteStat { key }));
        edits
    }
}
