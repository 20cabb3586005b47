//! The libevs callbacks of openais 0.75 to 0.80.6, which identify nodes by their ids.

use std::ffi::{c_int, c_uint, c_void};
use std::thread::LocalKey;

use evensong_proto::Status;
use evensong_runtime::{DispatchSlots, Handles};

use crate::{Configuration, DispatchState, Generation, Instance, List, Message};

/// Called for each delivered message. `msg` is writable, and valid until the callback returns.
pub type evs_deliver_fn_t = Option<unsafe extern "C-unwind" fn(nodeid: c_uint, msg: *mut c_void, msg_len: c_int)>;

/// Called for each configuration change, with the members and the nodes that left and joined.
pub type evs_confchg_fn_t = Option<
    unsafe extern "C-unwind" fn(
        member_list: *mut c_uint,
        member_list_entries: c_int,
        left_list: *mut c_uint,
        left_list_entries: c_int,
        joined_list: *mut c_uint,
        joined_list_entries: c_int,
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
            unsafe { call(message.node, message.start, message.len as c_int) }
        }
    }

    /// Calls the client's configuration change callback, if it has one.
    ///
    /// # Safety
    ///
    /// As [`Generation::deliver`].
    pub unsafe fn on_configuration(self, change: Configuration) {
        let Some(call) = self.evs_confchg_fn else { return };
        let entries = |list: List| list.len as c_int;
        let Configuration { members, left, joined, .. } = change;
        // SAFETY: the client supplied the callback, and the caller guarantees its arguments.
        unsafe {
            call(members.start, entries(members), left.start, entries(left), joined.start, entries(joined));
        }
    }
}

static HANDLES: Handles<Instance<evs_callbacks_t>> = Handles::new();

thread_local! {
    static SLOTS: DispatchSlots<DispatchState<evs_callbacks_t>> = const { DispatchSlots::new() };
}

impl Generation for evs_callbacks_t {
    const FINALIZED: Status = super::FINALIZED;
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
