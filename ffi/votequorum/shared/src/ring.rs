//! The ring id type, which `corosync/votequorum.h` has had since corosync 2.3.4.

/// Ring id.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct votequorum_ring_id_t {
    /// Node id of the ring's representative.
    pub nodeid: u32,
    /// Ring sequence number.
    pub seq: u64,
}
