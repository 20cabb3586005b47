//! The C types of `corosync/quorum.h` that are the same in every version of the library.

/// Connection handle from `quorum_initialize`. 0 is never valid.
pub type quorum_handle_t = u64;

/// Called with the quorum state and the members whenever the quorum provider reports them.
pub type quorum_notification_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: quorum_handle_t,
        quorate: u32,
        ring_seq: u64,
        view_list_entries: u32,
        view_list: *mut u32,
    ),
>;

/// Callbacks of `quorum_initialize`.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct quorum_callbacks_t {
    /// May be NULL.
    pub quorum_notify_fn: quorum_notification_fn_t,
}
