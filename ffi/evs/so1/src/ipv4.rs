//! The libevs callbacks of openais of June 2005, 0.68, 0.69 and 0.70.1, which identify nodes by their IPv4 addresses.

use std::ffi::{c_int, c_void};

use evensong_evs::{Configuration, List, Message};
use libc::in_addr;

/// Called for each delivered message. `msg` is writable, and valid until the callback returns.
pub type evs_deliver_fn_t = Option<unsafe extern "C-unwind" fn(source_addr: in_addr, msg: *mut c_void, msg_len: c_int)>;

/// Called for each configuration change, with the members and the nodes that left and joined.
pub type evs_confchg_fn_t = Option<
    unsafe extern "C-unwind" fn(
        member_list: *mut in_addr,
        member_list_entries: c_int,
        left_list: *mut in_addr,
        left_list_entries: c_int,
        joined_list: *mut in_addr,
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
    /// Calls the client's delivery callback, with `source` as the sender.
    ///
    /// # Safety
    ///
    /// As `Generation::deliver`.
    pub unsafe fn on_message(self, source: in_addr, message: Message) {
        if let Some(call) = self.evs_deliver_fn {
            // SAFETY: the client supplied the callback, and the caller guarantees its arguments.
            unsafe { call(source, message.start, message.len as c_int) }
        }
    }

    /// Calls the client's configuration change callback. `address` converts each node id in the lists to an IPv4
    /// address. Both have the same size, so the lists are converted in place.
    ///
    /// # Safety
    ///
    /// As `Generation::deliver`.
    pub unsafe fn on_configuration(self, address: impl Fn(u32) -> in_addr, change: Configuration) {
        let Some(call) = self.evs_confchg_fn else { return };
        let convert = |list: List| {
            for at in 0..list.len {
                // SAFETY: the caller guarantees that the list has this length and is writable.
                unsafe {
                    let entry = list.start.add(at);
                    entry.write(address(entry.read()).s_addr);
                }
            }
            (list.start.cast::<in_addr>(), list.len as c_int)
        };
        let (members, left, joined) = (convert(change.members), convert(change.left), convert(change.joined));
        // SAFETY: the client supplied the callback, and the lists are valid until it returns.
        unsafe { call(members.0, members.1, left.0, left.1, joined.0, joined.1) }
    }
}
