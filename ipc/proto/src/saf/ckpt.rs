//! Operations of the checkpoint service. The default section has the empty id.

use super::Blob;
use crate::{coded, coded_struct};

/// Creation flags (`SA_CKPT_*`).
pub const ALL_REPLICAS: u32 = 1;
pub const ACTIVE_REPLICA: u32 = 2;
pub const ACTIVE_REPLICA_WEAK: u32 = 4;
pub const COLLOCATED: u32 = 8;
/// The maximum number of elements in a read or write vector.
pub const ELEMENTS_MAX: usize = 65_536;

coded_struct! {
    /// `SaCkptCheckpointCreationAttributesT`.
    pub struct Attributes {
        pub flags: u32,
        pub size: u64,
        pub retention: u64,
        pub max_sections: u32,
        pub max_section_size: u64,
        pub max_id_size: u64,
    }
}

coded_struct! {
    /// When a section expires.
    pub struct Expiry {
        /// The wall-clock time, which a section iteration reports and filters by.
        pub time: i64,
        /// The time from the call until the expiry, or `FOREVER`. The section's timer is set from this value.
        pub after: u64,
    }
}

coded_struct! {
    /// `SaCkptSectionDescriptorT`.
    pub struct Section { pub id: Blob, pub expires: i64, pub size: u64, pub updated: i64 }
}

coded_struct! {
    /// An element of a write vector.
    pub struct Write { pub id: Blob, pub offset: u64, pub data: Blob }
}

coded_struct! {
    /// An element of a read vector. The result is truncated at the end of the section.
    pub struct Read { pub id: Blob, pub offset: u64, pub size: u64 }
}

coded! {
    /// An operation. `time` is the caller's wall clock.
    pub enum Op {
        1 => Open { handle: u64, name: Blob, read: bool, write: bool, create: Option<Attributes> },
        /// Answer: `Checkpoint`.
        2 => Status { handle: u64 },
        3 => SetActiveReplica { handle: u64 },
        4 => Synchronize { handle: u64 },
        /// Without an id, one is generated. Answer: `SectionId`.
        5 => Create { handle: u64, id: Option<Blob>, expiry: Expiry, time: i64, data: Blob },
        6 => Delete { handle: u64, id: Blob },
        7 => SetExpiry { handle: u64, id: Blob, expiry: Expiry },
        /// Answer: `Sections`.
        8 => List { handle: u64 },
        /// Answer: none or `BadElement`.
        9 => Write { handle: u64, time: i64, elements: Vec<Write> },
        10 => Overwrite { handle: u64, id: Blob, time: i64, data: Blob },
        /// Answer: `Data` or `BadElement`.
        11 => Read { handle: u64, elements: Vec<Read> },
    }
}
