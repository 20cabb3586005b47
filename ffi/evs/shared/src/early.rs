//! The libevs callbacks of corosync 0.95 to 0.99. They take no handle or ring id. Their lengths are declared as
//! `size_t`, which also serves the clients of 0.95 that read an `int` (see `ffi/evs/so3`).

use std::ffi::{c_uint, c_void};
use std::thread::LocalKey;

use evensong_proto::Status;
use evensong_runtime::{DispatchSlots, Handles};

use crate::{Configuration, DispatchState, Generation, Instance, Message};

/// Called for each delivered message. `msg` is valid until the callback returns.
pub type evs_deliver_fn_t = Option<unsafe extern "C-unwind" fn(nodeid: c_uint, msg: *const c_void, msg_len: usize)>;

/// Called for each configuration change, with the members and the nodes that left and joined.
pub type evs_confchg_fn_t = Option<
    unsafe extern "C-unwind" fn(
        member_list: *mut c_uint,
        member_list_entries: usize,
        left_list: *mut c_uint,
        left_list_entries: usize,
        joined_list: *mut c_uint,
        joined_list_entries: usize,
    ),
>;

/// Callbacks of `evs_initialize`; events without a callback are skipped.
#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct evs_callbacks_t {
    /// Message delivery callback.
    pub evs_deliver_fn: evs_deliver_fn_t,
    /// Configuration change callback.
    pub evs_confchg_fn: evs_confchg_fn_t,
}

impl evs_callbacks_t {
    /// Calls the client's delivery callback, if it has one.
    ///
    /// # Safety
    ///
    /// As [`Generation::deliver`].
    pub unsafe fn on_message(self, message: Message) {
        if let Some(call) = self.evs_deliver_fn {
            // SAFETY: the client supplied the callback, and the caller guarantees its arguments.
            unsafe { call(message.node, message.start, message.len) }
        }
    }

    /// Calls the client's configuration change callback, if it has one.
    ///
    /// # Safety
    ///
    /// As [`Generation::deliver`].
    pub unsafe fn on_configuration(self, change: Configuration) {
        let Some(call) = self.evs_confchg_fn else { return };
        let Configuration { members, left, joined, .. } = change;
        // SAFETY: the client supplied the callback, and the caller guarantees its arguments.
        unsafe {
            call(members.start, members.len, left.start, left.len, joined.start, joined.len);
        }
    }
}

static HANDLES: Handles<Instance<evs_callbacks_t>> = Handles::new();

thread_local! {
    static SLOTS: DispatchSlots<DispatchState<evs_callbacks_t>> = const { DispatchSlots::new() };
}

impl Generation for evs_callbacks_t {
    const FINALIZED: Status = Status::Ok;
    type Extras = ();

    fn handles() -> &'static Handles<Instance<Self>> {
        &HANDLES
    }

    fn slots() -> &'static LocalKey<DispatchSlots<DispatchState<Self>>> {
        &SLOTS
    }

    unsafe fn deliver(self, _: &Instance<Self>, _: u64, message: Message) {
        // SAFETY: the caller guarantees that the pointers are valid.
        unsafe { self.on_message(message) }
    }

    unsafe fn configuration(self, _: &Instance<Self>, _: u64, change: Configuration) {
        // SAFETY: the caller guarantees that the pointers are valid.
        unsafe { self.on_configuration(change) }
    }
}
