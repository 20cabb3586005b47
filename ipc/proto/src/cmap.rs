//! Requests, answers and events of cmap clients.

use crate::{coded, coded_struct, Value};

coded! {
    /// A client's request. It applies to the map that the connection has selected with `UseMap`.
    pub enum Request {
        /// cmap_set.
        0x0001 => Set {
            /// The key.
            key: String,
            /// Its new value.
            value: Value,
        },
        /// cmap_delete.
        0x0002 => Delete {
            /// The key.
            key: String,
        },
        /// cmap_get.
        0x0003 => Get {
            /// The key.
            key: String,
        },
        /// cmap_inc, cmap_dec.
        0x0004 => Adjust {
            /// The key.
            key: String,
            /// The amount to add.
            step: i32,
        },
        /// cmap_iter_init.
        0x0005 => IterationStart {
            /// The key prefix.
            prefix: String,
        },
        /// cmap_iter_next.
        0x0006 => IterationNext {
            /// The id that `IterationStart` returned.
            iteration: u64,
        },
        /// cmap_iter_finalize.
        0x0007 => IterationEnd {
            /// The id that `IterationStart` returned.
            iteration: u64,
        },
        /// cmap_track_add.
        0x0008 => TrackAdd {
            /// The key or key prefix; empty for all keys.
            key: String,
            /// Bitwise OR of `CMAP_TRACK_*`.
            events: u32,
            /// The library's id for this tracker, which the daemon returns in each event.
            mark: u64,
        },
        /// cmap_track_delete.
        0x0009 => TrackDelete {
            /// The library's id for the tracker.
            mark: u64,
        },
        /// cmap_initialize_map.
        0x000a => UseMap {
            /// 0: the configuration, 1: statistics.
            map: u32,
        },
        /// Tracks statistics by prefix for confdb clients of corosync 1, whichever map the connection has selected.
        0x000b => TrackStats {
            /// The key prefix.
            prefix: String,
            /// Whether the daemon should also poll the statistics periodically, to report changed values.
            values: bool,
            /// The library's id for this tracker, which the daemon returns in each event.
            mark: u64,
        },
        /// Fetches as many further keys of an iteration as fit into a reply.
        0x000c => IterationBulk {
            /// The id that `IterationStart` returned.
            iteration: u64,
        },
    }
}

/// A statistics key that advertises `IterationBulk`. The commands of release 0.7.0 need it to use that request.
pub const BULK_KEY: &str = "stats.api.bulk_iteration";

coded_struct! {
    /// A key with its value.
    pub struct Entry {
        /// The key.
        pub key: String,
        /// Its value.
        pub value: Value,
    }
}

coded! {
    /// The daemon's answer to a request.
    pub enum Answer {
        /// Answers `Get`, and `Adjust` with the new value.
        1 => Value {
            /// The value.
            value: Value,
        },
        /// Answers `IterationStart`.
        2 => Iteration {
            /// The iteration's id.
            iteration: u64,
        },
        /// Answers `IterationNext`.
        3 => Item {
            /// The key.
            key: String,
            /// Its value.
            value: Value,
        },
        /// Answers `IterationBulk`.
        4 => Items {
            /// The keys; none at the end of the iteration.
            entries: Vec<Entry>,
        },
    }
}

coded! {
    /// An event for a client.
    pub enum Event {
        /// A tracked key has changed.
        0x0081 => Changed {
            /// The library's id for the tracker.
            mark: u64,
            /// One of `CMAP_TRACK_ADD` (4), `CMAP_TRACK_MODIFY` (2), `CMAP_TRACK_DELETE` (1).
            event: u32,
            /// The key.
            key: String,
            /// The old value, or `None` if a configuration key was added. For a statistic, `old` and `new` both hold
            /// its latest value.
            old: Option<Value>,
            /// The new value, or `None` if a configuration key was deleted.
            new: Option<Value>,
        },
    }
}
