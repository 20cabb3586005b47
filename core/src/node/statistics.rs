//! The node's statistics as cmap keys. A value is computed when a client is about to read it.

use evensong_proto::cmap::Request;
use evensong_proto::Value;

use super::meter::Meter;
use super::shared::Shared;
use super::traffic::Traffic;
use crate::output::Output;
use crate::service::context::Maps;
use crate::stats::{cleared_by, RingStatsKeys, Stats, SCHEDMISS};

/// The source of `stats.srp` and `stats.pg`.
#[derive(Debug, Default)]
pub struct Statistics {
    pub meter: Meter,
    ring_keys: RingStatsKeys,
}

impl Statistics {
    /// The ring's statistics now.
    pub fn current(&self, shared: &Shared) -> Stats {
        let ring = &shared.ring;
        let measured = self.meter.stats(ring.counters(), ring.waiting().1, shared.now);
        Stats { window: ring.window_stats(), notes: shared.notes, ..measured }
    }

    /// Creates all keys.
    pub fn start(&self, maps: &mut Maps, shared: &Shared) {
        Traffic::begin(&shared.config, &mut maps.config);
        self.update("", maps, shared);
    }

    /// Updates the ring's keys that start with `prefix`.
    pub fn update(&self, prefix: &str, maps: &mut Maps, shared: &Shared) {
        for (key, value) in self.ring_keys.all(&self.current(shared)) {
            if key.starts_with(prefix) {
                maps.stats.put(key, value);
            }
        }
    }

    /// Updates or clears the keys that a request concerns. `stats_map` is true if its client uses the statistics map.
    pub fn before_request(&mut self, request: &Request, stats_map: bool, maps: &mut Maps, shared: &mut Shared) {
        match (stats_map, request) {
            (false, Request::Get { key }) => {
                if let Some(value) = shared.traffic.value(key) {
                    maps.config.refresh(key, value);
                }
            }
            (false, Request::IterationStart { prefix }) => shared.traffic.show(prefix, &mut maps.config),
            (true, Request::Get { key }) => {
                if let Some(value) = self.ring_keys.value(key, &self.current(shared)) {
                    maps.stats.put(key, value);
                }
            }
            (true, Request::IterationStart { prefix }) => self.update(prefix, maps, shared),
            (true, Request::Set { key, .. }) => {
                let Some(cleared) = cleared_by(key) else { return };
                if cleared.totem {
                    self.ring_keys.clear(self.current(shared));
                    self.meter.restart_averages();
                }
                if cleared.schedmiss {
                    maps.stats.delete_all(SCHEDMISS);
                }
                shared.outputs.push_back(Output::ClearStats(cleared));
            }
            _ => {}
        }
    }
}

/// The key that a request reads, or the prefix if it reads several keys.
pub fn keys_read_by(request: &Request) -> Option<&str> {
    match request {
        Request::Get { key } | Request::IterationStart { prefix: key } | Request::TrackAdd { key, .. } => Some(key),
        _ => None,
    }
}

/// Sets keys of the statistics map.
pub fn set_keys(maps: &mut Maps, keys: impl IntoIterator<Item = (String, Value)>) {
    for (key, value) in keys {
        maps.stats.put(&key, value);
    }
}
