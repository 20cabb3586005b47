//! The `SA_TRACK_*` flags and notification buffers, which the membership service and the message service's queue groups
//! both use.

use evensong_proto::saf::clm::NO_CHANGE;
use evensong_proto::Status;
use evensong_types::saais::SaAisErrorT;

use crate::arguments::{ensure, fill};
use crate::Result;

/// Which entries a notification lists.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Listing {
    All,
    Changed,
}

impl Listing {
    pub fn includes(self, change: u8) -> bool {
        self == Listing::All || change != NO_CHANGE
    }
}

/// What a track call requests: the current members, in the client's buffer or by callback, and later changes.
pub struct Flags {
    pub current_in_buffer: bool,
    pub current_by_callback: bool,
    pub changes: Option<Listing>,
}

impl Flags {
    /// Validates a set of `SA_TRACK_CURRENT` (1), `SA_TRACK_CHANGES` (2) and `SA_TRACK_CHANGES_ONLY` (4).
    pub fn parse(flags: u8, has_buffer: bool, has_callback: bool) -> Result<Flags> {
        let current = flags & 1 != 0;
        let changes = match flags & !1 {
            0 if current => None,
            2 => Some(Listing::All),
            4 => Some(Listing::Changed),
            _ => return Err(Status::BadFlags),
        };
        ensure(has_callback || (has_buffer && changes.is_none()), Status::Init)?;
        Ok(Flags { current_in_buffer: current && has_buffer, current_by_callback: current && !has_buffer, changes })
    }
}

/// Fills the array and count of a notification buffer. If the array is NULL, the library allocates one. Otherwise
/// `count` gives the array's capacity, which must not be 0. The count is updated even if the array is too small.
pub unsafe fn report<T: Copy>(array: &mut *mut T, count: &mut u32, entries: &[T]) -> Result {
    let capacity = if array.is_null() { u32::MAX } else { *count };
    ensure(capacity != 0, Status::InvalidParam)?;
    *count = entries.len() as u32;
    // SAFETY: the client's array has the stated capacity.
    *array = unsafe { fill(*array, capacity.into(), entries) }?;
    Ok(())
}

/// The list and the error code for a track callback. If the list could not be built, the callback gets an empty one,
/// and the reason instead of `code`.
pub fn for_callback<T>(entries: Result<Vec<T>>, code: SaAisErrorT) -> (Vec<T>, SaAisErrorT) {
    match entries {
        Ok(entries) => (entries, code),
        Err(error) => (Vec::new(), SaAisErrorT::from_status(error)),
    }
}
