//! The callbacks of `libcpg.so.3`.
//!
//! Until 22 April 2009, upstream's `cpg_callbacks_t` had a third member. No upstream library with this soname called
//! that member, so evensong's library does not read it.

use std::ffi::{c_int, c_void};
use std::thread::LocalKey;

use evensong_cpg::types::{cpg_address, cpg_handle_t, cpg_name};
use evensong_cpg::{Buffers, Change, DispatchState, Generation, Instance, Message, ZeroCopy};
use evensong_proto::Status;
use evensong_runtime::{DispatchSlots, Handles};

/// Called for each delivered message. `msg` is valid until the callback returns.
pub type cpg_deliver_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: cpg_handle_t,
        group_name: *const cpg_name,
        nodeid: u32,
        pid: u32,
        msg: *const c_void,
        msg_len: usize,
    ),
>;

/// Called when the group's membership changes, with the new membership and the processes that left
/// and joined.
pub type cpg_confchg_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: cpg_handle_t,
        group_name: *const cpg_name,
        member_list: *const cpg_address,
        member_list_entries: usize,
        left_list: *const cpg_address,
        left_list_entries: usize,
        joined_list: *const cpg_address,
        joined_list_entries: usize,
    ),
>;

/// Callbacks of `cpg_initialize`; events without a callback are skipped.
#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct cpg_callbacks_t {
    /// Message delivery callback.
    pub cpg_deliver_fn: cpg_deliver_fn_t,
    /// Group membership callback.
    pub cpg_confchg_fn: cpg_confchg_fn_t,
}

static HANDLES: Handles<Instance<cpg_callbacks_t>> = Handles::new();

thread_local! {
    static SLOTS: DispatchSlots<DispatchState<cpg_callbacks_t>> = const { DispatchSlots::new() };
}

impl Generation for cpg_callbacks_t {
    const FINALIZED: Status = Status::Ok;
    type Extras = Buffers;

    fn handles() -> &'static Handles<Instance<Self>> {
        &HANDLES
    }

    fn slots() -> &'static LocalKey<DispatchSlots<DispatchState<Self>>> {
        &SLOTS
    }

    unsafe fn deliver(self, handle: u64, message: Message) {
        let Message { group, node, pid, start, len } = message;
        // Clients of corosync 0.95 read the length as an `int`, so skip a message that is too long for that.
        if let Some(call) = self.cpg_deliver_fn.filter(|_| c_int::try_from(len).is_ok()) {
            // SAFETY: the client supplied the callback, and the caller guarantees its arguments. The name is a copy,
            // because clients of corosync 0.95 may modify it.
            unsafe {
                let mut group = group.read();
                call(handle, &raw mut group, node, pid, start, len);
            }
        }
    }

    unsafe fn change(self, handle: u64, change: Change) {
        let Some(call) = self.cpg_confchg_fn else { return };
        let Change { group, members: all, left, joined } = change;
        // SAFETY: as above.
        unsafe {
            let mut group = group.read();
            let group = &raw mut group;
            call(handle, group, all.start, all.len, left.start, left.len, joined.start, joined.len);
        }
    }
}

impl ZeroCopy for cpg_callbacks_t {
    fn buffers(instance: &Instance<Self>) -> &Buffers {
        &instance.extras
    }
}
