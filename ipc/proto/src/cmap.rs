//! Requests, answers and events of cmap clients.

use crate::{coded, coded_struct, Value};

coded! {
    /// What a program asks of the map that its connection is for.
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
            /// What is added.
            step: i32,
        },
        /// cmap_iter_init.
        0x0005 => IterationStart {
            /// What the keys begin with.
            prefix: String,
        },
        /// cmap_iter_next.
        0x0006 => IterationNext {
            /// Number that the start answered.
            iteration: u64,
        },
        /// cmap_iter_finalize.
        0x0007 => IterationEnd {
            /// Number that the start answered.
            iteration: u64,
        },
        /// cmap_track_add.
        0x0008 => TrackAdd {
            /// The key, or what the keys begin with; nothing: all keys.
            key: String,
            /// Sum of `CMAP_TRACK_*`.
            events: u32,
            /// What the library calls it; comes back in events.
            mark: u64,
        },
        /// cmap_track_delete.
        0x0009 => TrackDelete {
            /// What the library calls it.
            mark: u64,
        },
        /// cmap_initialize_map.
        0x000a => UseMap {
            /// 0: the configuration, 1: statistics.
            map: u32,
        },
        /// Figures as programs of corosync 1 track them, on a connection for either map.
        0x000b => TrackFigures {
            /// What the keys begin with.
            prefix: String,
            /// Whether their values are wanted too: they are read now and then.
            values: bool,
            /// What the library calls it; comes back in events.
            mark: u64,
        },
        /// As many further keys of an iteration as fit into a reply. Only a daemon with [`BULK_KEY`] knows this.
        0x000c => IterationBulk {
            /// Number that the start answered.
            iteration: u64,
        },
    }
}

/// A key of the statistics map. An earlier daemon lacks it, and would close the connection for `IterationBulk`.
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
    /// What is answered.
    pub enum Answer {
        /// To `Get`; to `Adjust`, what it is then.
        1 => Value {
            /// The value.
            value: Value,
        },
        /// To `IterationStart`.
        2 => Iteration {
            /// Its number.
            iteration: u64,
        },
        /// To `IterationNext`.
        3 => Item {
            /// The key.
            key: String,
            /// Its value.
            value: Value,
        },
        /// To `IterationBulk`.
        4 => Items {
            /// The keys; none at the end of the iteration.
            entries: Vec<Entry>,
        },
    }
}

coded! {
    /// What a program is told.
    pub enum Event {
        /// A tracked key has changed.
        0x0081 => Changed {
            /// What the library calls the tracking.
            mark: u64,
            /// One of `CMAP_TRACK_ADD` (4), `CMAP_TRACK_MODIFY` (2), `CMAP_TRACK_DELETE` (1).
            event: u32,
            /// The key.
            key: String,
            /// Its value before, if it was there.
            old: Option<Value>,
            /// Its value now, if it is there.
            new: Option<Value>,
        },
    }
}
