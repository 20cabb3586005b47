//! Callbacks that know nodes by a structure: 0.70 and 0.71 to 0.74.

use std::ffi::{c_int, c_void};
use std::mem::MaybeUninit;

use evensong_evs::openais::evs_address;
use evensong_evs::{Configuration, List, Message};
use evensong_proto::ids::NODES_MAX;

/// Called for each delivered message. `msg` is writable, and valid until the callback returns.
pub type evs_deliver_fn_t =
    Option<unsafe extern "C-unwind" fn(source_addr: *mut evs_address, msg: *mut c_void, msg_len: c_int)>;

/// Called for each configuration change, with the members and the nodes that left and joined.
pub type evs_confchg_fn_t = Option<
    unsafe extern "C-unwind" fn(
        member_list: *mut evs_address,
        member_list_entries: c_int,
        left_list: *mut evs_address,
        left_list_entries: c_int,
        joined_list: *mut evs_address,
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

/// Room for the longest list there is. It lies in the frame that calls back, which may not have
/// anything to destroy.
struct Room([MaybeUninit<evs_address>; NODES_MAX]);

impl Room {
    /// # Safety
    /// The list is readable.
    unsafe fn fill(&mut self, address: &impl Fn(u32) -> evs_address, list: List) -> (*mut evs_address, c_int) {
        let len = list.len.min(NODES_MAX);
        for (at, place) in self.0.iter_mut().enumerate().take(len) {
            // SAFETY: the caller's promise.
            place.write(address(unsafe { list.start.add(at).read() }));
        }
        (self.0.as_mut_ptr().cast(), len as c_int)
    }
}

impl evs_callbacks_t {
    /// Calls the function for a message of a node with this address.
    ///
    /// # Safety
    ///
    /// As `Generation::deliver`.
    pub unsafe fn on_message(self, mut source: evs_address, message: Message) {
        if let Some(call) = self.evs_deliver_fn {
            // SAFETY: the program's function and, by the caller's promise, its arguments.
            unsafe { call(&raw mut source, message.start, message.len as c_int) }
        }
    }

    /// Calls the function for a configuration.
    ///
    /// # Safety
    ///
    /// As `Generation::deliver`.
    pub unsafe fn on_configuration(self, address: impl Fn(u32) -> evs_address, change: Configuration) {
        let Some(call) = self.evs_confchg_fn else { return };
        let mut rooms = [const { Room([MaybeUninit::uninit(); NODES_MAX]) }; 3];
        let [members, left, joined] = &mut rooms;
        // SAFETY: by the caller's promise the lists are readable.
        let (members, left, joined) = unsafe {
            (
                members.fill(&address, change.members),
                left.fill(&address, change.left),
                joined.fill(&address, change.joined),
            )
        };
        // SAFETY: the program's function and lists that hold until it returns.
        unsafe { call(members.0, members.1, left.0, left.1, joined.0, joined.1) }
    }
}
