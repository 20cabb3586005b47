//! Checks that no nonce is used twice under a session key, by any daemon that ever ran.

use std::collections::BTreeMap;
use std::ops::Range;

use super::key::SimSessionKey;
use crate::check::{wrong, Checked, Property};

/// The counters used under each key.
#[derive(Debug, Default)]
pub struct Nonces {
    /// The end of the last reservation.
    used: BTreeMap<SimSessionKey, u64>,
    /// Packets sealed with session keys.
    pub packets: u64,
}

impl Nonces {
    /// Records the counters of one batch. They must rise, which is stricter than being unique.
    pub fn record(&mut self, key: SimSessionKey, counters: Range<u64>) -> Checked {
        self.packets += counters.end - counters.start;
        match self.used.insert(key, counters.end).filter(|end| counters.start < *end) {
            Some(end) => wrong(Property::UniqueNonces, format!("counters {counters:?} after {end} under {key:?}")),
            None => Ok(()),
        }
    }

    /// The keys that have sealed a packet.
    pub fn keys(&self) -> impl Iterator<Item = &SimSessionKey> {
        self.used.keys()
    }
}
