//! Requests, answers and events of quorum clients.

use crate::coded;
use crate::ids::{NodeId, RingId};

coded! {
    /// What a program asks.
    pub enum Request {
        /// quorum_getquorate.
        0x0301 => Quorate,
        /// quorum_trackstart.
        0x0302 => TrackStart {
            /// Sum of `CS_TRACK_*`.
            flags: u32,
        },
        /// quorum_trackstop.
        0x0303 => TrackStop,
        /// quorum_initialize: which kind of events, and whether there is a provider.
        0x0304 => Model {
            /// 0 or 1, `QUORUM_MODEL_*`.
            model: u32,
        },
    }
}

coded! {
    /// What is answered.
    pub enum Answer {
        /// To `Quorate`.
        1 => Quorate {
            /// Whether this partition has quorum.
            quorate: bool,
        },
        /// To `Model`.
        2 => Provider {
            /// Whether there is a quorum provider: `QUORUM_SET` or `QUORUM_FREE`.
            there: bool,
        },
    }
}

coded! {
    /// What a program is told.
    pub enum Event {
        /// quorum_v1_quorum_notification_fn_t, and that of model 0.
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
            /// Those that were not on the ring before, or were away since.
            joined: Vec<NodeId>,
            /// Those that were on the ring before and went away.
            left: Vec<NodeId>,
        },
    }
}
