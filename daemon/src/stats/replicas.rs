//! The daemon's keys under `stats.replica`, with the records of the groups of replicas. Each value is one JSON object.

use std::collections::BTreeSet;
use std::time::Instant;

use evensong_core::input::MapEdit;
use evensong_core::node::Node;
use evensong_core::stats::selection::overlaps;
use evensong_proto::Value;

use crate::health::Guarded;

/// The prefix of the groups' records, which are numbered.
pub const GROUPS: &str = "stats.replica.groups.";
/// The prefix of the replicas' records, which are numbered.
pub const MEMBERS: &str = "stats.replica.members.";
/// The number of groups without a record. A daemon of release 0.7.0 lacks this key.
pub const UNLISTED: &str = "stats.replica.unlisted";

/// Remembers which of these keys are in the statistics map, so that obsolete ones can be deleted.
#[derive(Debug, Default)]
pub struct ReplicaKeys {
    keys: BTreeSet<String>,
    /// The time of the review that the keys reflect.
    review: Option<Instant>,
}

impl ReplicaKeys {
    /// Whether a query for this key or prefix may match one of these keys.
    pub fn overlap(prefix: &str) -> bool {
        [GROUPS, MEMBERS, UNLISTED].iter().any(|own| overlaps(prefix, own))
    }

    /// Edits that make the map show the groups as of the last review.
    pub fn refresh(&mut self, health: &mut Guarded, node: &Node) -> Vec<MapEdit> {
        if self.review == health.reviewed() {
            return Vec::new();
        }
        self.review = health.reviewed();
        let listing = health.listing(node);
        let mut edits = vec![MapEdit::SetStat { key: UNLISTED.to_owned(), value: Value::U64(listing.unlisted as u64) }];
        let mut gone = std::mem::take(&mut self.keys);
        for (prefix, records) in [(GROUPS, listing.groups), (MEMBERS, listing.replicas)] {
            for (at, record) in records.iter().enumerate() {
                let key = format!("{prefix}{at:04}");
                gone.remove(&key);
                self.keys.insert(key.clone());
                edits.push(MapEdit::SetStat { key, value: Value::text(record.to_string()) });
            }
        }
        edits.extend(gone.into_iter().map(|key| MapEdit::DeleteStat { key }));
        edits
    }
}
