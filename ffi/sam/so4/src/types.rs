//! Types of `corosync/sam.h`.

use std::ffi::c_int;

use evensong_types::CEnum;

/// The bits of a recovery policy. The C header has a separately written declaration of this enum, which adds aliases
/// and combinations.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the header describes them")]
pub enum sam_recovery_policy_t {
    SAM_RECOVERY_POLICY_QUIT = 1,
    SAM_RECOVERY_POLICY_RESTART = 2,
    SAM_RECOVERY_POLICY_QUORUM = 8,
    SAM_RECOVERY_POLICY_CMAP = 16,
}

/// Health check callback. Returns 0 if the process is healthy.
pub type sam_hc_callback_t = Option<unsafe extern "C-unwind" fn() -> c_int>;

// SAFETY: a `repr(C)` enum of four bytes, checked below.
unsafe impl CEnum for sam_recovery_policy_t {}
const _: () = assert!(size_of::<sam_recovery_policy_t>() == 4);
