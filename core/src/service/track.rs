//! Interprets the `CS_TRACK_*` flags with which a client starts to track quorum or votequorum.

const CURRENT: u32 = 1;
const CHANGES: u32 = 2;
const CHANGES_ONLY: u32 = 4;

/// Whether the client first gets an event with the current state. corosync sends it for `CS_TRACK_CHANGES` too, and
/// clients wait for that event.
pub fn wants_current(flags: u32) -> bool {
    flags & (CURRENT | CHANGES) != 0
}

/// Whether the client gets events for later changes.
pub fn wants_changes(flags: u32) -> bool {
    flags & (CHANGES | CHANGES_ONLY) != 0
}
