//! Checks that no nonce is used twice under a session key, by any daemon that ever ran.

use std::collections::BTreeMap;
use std::ops::Range;

use super::key::SimSessionKey;
use crate::check::{wrong, Checked, Property};

/// The counters used under each key.
#[derive(Debug, Default)]
pub struct Nonces {
    /// For each key, the end of the last range of counters that was recorded.
    used: BTreeMap<SimSessionKey, u64>,
    /// Packets sealed with session keys.
    pub packets: u64,
}

impl Nonces {
    /// Records the counters of one batch. They must rise, which is stricter than being unique.
    pub fn record(&mut self, key: SimSessionKey, counters: Range<u64>) -> Checked {
        self.packets += counters.end - counters.start;
        match self.used.insert(key, counters.end).filter(|end| counters.start < *end) {
            Some(end) => wrong(Property::UniqueNonces, format!("nonces {counters:?} start below {end} for {key:?}")),
            None => Ok(()),
        }
    }

    /// The keys that have sealed a packet.
    pub fn keys(&self) -> impl Iterator<Item = &SimSessionKey> {
        self.used.keys()
    }
}

#[cfg(test)]
mod tests {
    use evensong_proto::ids::NodeId;

    use super::*;

    #[test]
    fn a_counter_may_repeat_only_under_another_key() {
        let key = SimSessionKey { cluster_key: 1, salt: Default::default(), node: NodeId(1), phase: 0 };
        let mut nonces = Nonces::default();
        let batches = [(key, 0..5), (key, 5..9), (SimSessionKey { phase: 1, ..key }, 0..5), (key, 8..10)];
        assert_eq!(batches.map(|(key, counters)| nonces.record(key, counters).is_ok()), [true, true, true, false]);
    }
}
