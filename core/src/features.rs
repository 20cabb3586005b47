//! The extensions that a ring may use. The node negotiates them from its members' capabilities.

/// What the members of a ring support. The default is a ring of corosync nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RingFeatures {
    /// Every member runs evensong.
    pub all_evensong: bool,
    /// Every member decodes compact cpg messages.
    pub compact_cpg: bool,
    /// If every member has congestion control: the frames per rotation that all can receive.
    pub adaptive_window: Option<u32>,
    /// The ring has three or more members, and all can relay frames to their successor.
    pub relay: bool,
    /// Some other member obeys backpressure messages.
    pub peer_obeys_backpressure: bool,
    /// Some other member ignores backpressure messages, as corosync does.
    pub peer_ignores_backpressure: bool,
}
