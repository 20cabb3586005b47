//! Types and constants of `saCkpt.h`.

use std::ffi::c_void;

use evensong_types::saais::*;

/// A connection to the checkpoint service.
pub type SaCkptHandleT = SaUint64T;
/// An open checkpoint.
pub type SaCkptCheckpointHandleT = SaUint64T;
/// An iteration over sections.
pub type SaCkptSectionIterationHandleT = SaUint64T;
/// Replication flags. Every node holds a replica, whichever flags are set.
pub type SaCkptCheckpointCreationFlagsT = SaUint32T;
/// Flags for opening a checkpoint.
pub type SaCkptCheckpointOpenFlagsT = SaUint32T;
/// An offset in bytes.
pub type SaOffsetT = SaUint64T;
/// Creation flag: a write updates all replicas.
pub const SA_CKPT_WR_ALL_REPLICAS: u32 = 1;
/// Creation flag: a write need only update the active replica before it returns.
pub const SA_CKPT_WR_ACTIVE_REPLICA: u32 = 2;
/// Creation flag: as `SA_CKPT_WR_ACTIVE_REPLICA`, and the update need not be atomic.
pub const SA_CKPT_WR_ACTIVE_REPLICA_WEAK: u32 = 4;
/// Creation flag: the application chooses the active replica.
pub const SA_CKPT_CHECKPOINT_COLLOCATED: u32 = 8;
/// Open flag: allow reading.
pub const SA_CKPT_CHECKPOINT_READ: u32 = 1;
/// Open flag: allow changes.
pub const SA_CKPT_CHECKPOINT_WRITE: u32 = 2;
/// Open flag: create the checkpoint if it does not exist.
pub const SA_CKPT_CHECKPOINT_CREATE: u32 = 4;

/// The attributes of a checkpoint.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaCkptCheckpointCreationAttributesT {
    /// Replication flags.
    pub creationFlags: SaCkptCheckpointCreationFlagsT,
    /// Total size in bytes, at most `maxSections * maxSectionSize`.
    pub checkpointSize: SaSizeT,
    /// How long the checkpoint outlives its last close.
    pub retentionDuration: SaTimeT,
    /// Maximum number of sections. With 1, the checkpoint has only the default section.
    pub maxSections: SaUint32T,
    /// Maximum size of a section, in bytes.
    pub maxSectionSize: SaSizeT,
    /// Maximum length of a section id, in bytes.
    pub maxSectionIdSize: SaSizeT,
}

/// The id of a section.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaCkptSectionIdT {
    /// Length in bytes; 0 for the default section.
    pub idLen: SaUint16T,
    /// The bytes.
    pub id: *mut SaUint8T,
}

/// The attributes of a new section.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaCkptSectionCreationAttributesT {
    /// Its id.
    pub sectionId: *mut SaCkptSectionIdT,
    /// Wall-clock time at which it is deleted, or `SA_TIME_END`.
    pub expirationTime: SaTimeT,
}

/// The state of a section.
#[repr(C)]
#[derive(Clone, Copy)]
pub enum SaCkptSectionStateT {
    /// The data is intact.
    SA_CKPT_SECTION_VALID = 1,
    /// Never reported, because writes are atomic.
    SA_CKPT_SECTION_CORRUPTED = 2,
}

/// A section, as an iteration reports it.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaCkptSectionDescriptorT {
    /// Its id.
    pub sectionId: SaCkptSectionIdT,
    /// Wall-clock time at which it is deleted.
    pub expirationTime: SaTimeT,
    /// Size in bytes.
    pub sectionSize: SaSizeT,
    /// Its state.
    pub sectionState: SaCkptSectionStateT,
    /// Wall-clock time of the last change.
    pub lastUpdate: SaTimeT,
}

/// Which sections an iteration visits.
#[repr(C)]
#[derive(Clone, Copy)]
pub enum SaCkptSectionsChosenT {
    /// Those that never expire.
    SA_CKPT_SECTIONS_FOREVER = 1,
    /// Those that expire at or before the given time.
    SA_CKPT_SECTIONS_LEQ_EXPIRATION_TIME = 2,
    /// Those that expire at or after the given time.
    SA_CKPT_SECTIONS_GEQ_EXPIRATION_TIME = 3,
    /// Corrupted sections.
    SA_CKPT_SECTIONS_CORRUPTED = 4,
    /// All sections.
    SA_CKPT_SECTIONS_ANY = 5,
}

/// One range to read or write.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaCkptIOVectorElementT {
    /// The section.
    pub sectionId: SaCkptSectionIdT,
    /// The data, or the buffer for it.
    pub dataBuffer: *mut c_void,
    /// Size of `dataBuffer`.
    pub dataSize: SaSizeT,
    /// Start of the range in the section.
    pub dataOffset: SaOffsetT,
    /// Set by a read to the number of bytes read.
    pub readSize: SaSizeT,
}

/// The status of a checkpoint.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct SaCkptCheckpointDescriptorT {
    /// Its attributes.
    pub checkpointCreationAttributes: SaCkptCheckpointCreationAttributesT,
    /// Current number of sections.
    pub numberOfSections: SaUint32T,
    /// Bytes of section data.
    pub memoryUsed: SaUint32T,
}

/// Reports the result of `saCkptCheckpointOpenAsync`.
pub type SaCkptCheckpointOpenCallbackT = Option<
    unsafe extern "C-unwind" fn(
        invocation: SaInvocationT,
        checkpointHandle: SaCkptCheckpointHandleT,
        error: SaAisErrorT,
    ),
>;

/// Reports the result of `saCkptCheckpointSynchronizeAsync`.
pub type SaCkptCheckpointSynchronizeCallbackT =
    Option<unsafe extern "C-unwind" fn(invocation: SaInvocationT, error: SaAisErrorT)>;

/// The callbacks of a handle. Each may be NULL.
#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct SaCkptCallbacksT {
    /// An asynchronous open has completed.
    pub saCkptCheckpointOpenCallback: SaCkptCheckpointOpenCallbackT,
    /// An asynchronous synchronization has completed.
    pub saCkptCheckpointSynchronizeCallback: SaCkptCheckpointSynchronizeCallbackT,
}

// SAFETY: a `repr(C)` enum with small values.
unsafe impl evensong_types::CEnum for SaCkptSectionsChosenT {}
