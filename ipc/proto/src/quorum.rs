//! Requests, answers and events of quorum clients.

use crate::coded;
use crate::ids::{NodeId, RingId};

coded! {
    /// A client's request.
    pub enum Request {
        /// quorum_getquorate.
        0x0301 => Quorate,
        /// quorum_trackstart.
        0x0302 => TrackStart {
            /// Bitwise OR of `CS_TRACK_*`.
            flags: u32,
        },
        /// quorum_trackstop.
        0x0303 => TrackStop,
        /// quorum_initialize: selects the callback model, and asks whether a quorum provider is configured.
        0x0304 => Model {
            /// 0 or 1, `QUORUM_MODEL_*`.
            model: u32,
        },
    }
}

coded! {
    /// The daemon's answer to a request.
    pub enum Answer {
        /// Answers `Quorate`.
        1 => Quorate {
            /// Whether this partition has quorum.
            quorate: bool,
        },
        /// Answers `Model`.
        2 => Provider {
            /// True if a quorum provider is configured (`QUORUM_SET`), false if not (`QUORUM_FREE`).
            there: bool,
        },
    }
}

coded! {
    /// An event for a client.
    pub enum Event {
        /// quorum_v1_quorum_notification_fn_t, or the quorum callback of model 0.
        0x0381 => Quorum {
            /// Whether this partition has quorum.
            quorate: bool,
            /// Its ring.
            ring: RingId,
            /// Its members.
            members: Vec<NodeId>,
        },
        /// quorum_v1_nodelist_notification_fn_t.
        0x0382 => Nodes {
            /// The ring.
            ring: RingId,
            /// Its members.
            members: Vec<NodeId>,
            /// The nodes that are new, or that left and have rejoined.
            joined: Vec<NodeId>,
            /// The members of the previous ring that left.
            left: Vec<NodeId>,
        },
    }
}
