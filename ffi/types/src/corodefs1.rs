//! The service ids of `corosync/corodefs.h` in corosync 1.

/// Service ids.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum corosync_service_types {
    EVS_SERVICE = 0,
    CLM_SERVICE = 1,
    AMF_SERVICE = 2,
    CKPT_SERVICE = 3,
    EVT_SERVICE = 4,
    LCK_SERVICE = 5,
    MSG_SERVICE = 6,
    CFG_SERVICE = 7,
    CPG_SERVICE = 8,
    CMAN_SERVICE = 9,
    PCMK_SERVICE = 10,
    CONFDB_SERVICE = 11,
    QUORUM_SERVICE = 12,
    PLOAD_SERVICE = 13,
    TMR_SERVICE = 14,
    VOTEQUORUM_SERVICE = 15,
    NTF_SERVICE = 16,
    AMF_V2_SERVICE = 17,
}
