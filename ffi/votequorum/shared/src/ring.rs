//! The ring, which programs know since corosync 2.3.4.

/// Identity of a ring.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct votequorum_ring_id_t {
    /// The node that formed it.
    pub nodeid: u32,
    /// Its number.
    pub seq: u64,
}
