//! The service ids of `corosync/corodefs.h`.

/// Service ids.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum corosync_service_types {
    /// Configuration map.
    CMAP_SERVICE = 0,
    /// Cluster control.
    CFG_SERVICE = 1,
    /// Closed process groups.
    CPG_SERVICE = 2,
    /// Quorum.
    QUORUM_SERVICE = 3,
    /// Load generator.
    PLOAD_SERVICE = 4,
    /// Vote-based quorum.
    VOTEQUORUM_SERVICE = 5,
    /// Resource monitor.
    MON_SERVICE = 6,
    /// Watchdog.
    WD_SERVICE = 7,
}
