//! The extensions that a ring may use. The node negotiates them from its members' capabilities.

/// What the members of a ring support. The default is a ring of corosync nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RingFeatures {
    /// Whether every member runs evensong.
    pub all_evensong: bool,
    /// Whether every member decodes compact cpg messages.
    pub compact_cpg: bool,
    /// If every member has congestion control: the frames per rotation that all can receive.
    pub adaptive_window: Option<u32>,
    /// Whether the ring has three or more members, and all can relay frames to their successor.
    pub relay: bool,
    /// Whether the token waits at a sender instead of the representative.
    pub sender_hold: bool,
    /// Whether the token may travel ahead of a visit's frames, and a visit may use the whole window on a long path.
    pub overlap: bool,
    /// Whether members acknowledge safe frames directly.
    pub acknowledgements: bool,
    /// Whether some other member obeys backpressure messages.
    pub peer_obeys_backpressure: bool,
    /// Whether some other member ignores backpressure messages, as corosync does.
    pub peer_ignores_backpressure: bool,
}
