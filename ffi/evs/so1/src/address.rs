//! The libevs callbacks of openais 0.70 to 0.74 (except 0.70.1), which identify nodes by a `struct evs_address`.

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

/// A buffer for the longest possible node list. It is a plain array, because the stack frame that runs a callback must
/// have no destructors.
struct AddressList([MaybeUninit<evs_address>; NODES_MAX]);

impl AddressList {
    /// Converts a list of node ids to addresses in this buffer. Returns its start and the number of entries.
    ///
    /// # Safety
    /// The list is readable.
    unsafe fn fill(&mut self, address: &impl Fn(u32) -> evs_address, list: List) -> (*mut evs_address, c_int) {
        let len = list.len.min(NODES_MAX);
        for (at, entry) in self.0.iter_mut().enumerate().take(len) {
            // SAFETY: the caller guarantees that the pointers are valid.
            entry.write(address(unsafe { list.start.add(at).read() }));
        }
        (self.0.as_mut_ptr().cast(), len as c_int)
    }
}

impl evs_callbacks_t {
    /// Calls the client's delivery callback, with `source` as the sender.
    ///
    /// # Safety
    ///
    /// As `Generation::deliver`.
    pub unsafe fn on_message(self, mut source: evs_address, message: Message) {
        if let Some(call) = self.evs_deliver_fn {
            // SAFETY: the client supplied the callback, and the caller guarantees its arguments.
            unsafe { call(&raw mut source, message.start, message.len as c_int) }
        }
    }

    /// Calls the client's configuration change callback. `address` converts the node ids.
    ///
    /// # Safety
    ///
    /// As `Generation::deliver`.
    pub unsafe fn on_configuration(self, address: impl Fn(u32) -> evs_address, change: Configuration) {
        let Some(call) = self.evs_confchg_fn else { return };
        let mut buffers = [const { AddressList([MaybeUninit::uninit(); NODES_MAX]) }; 3];
        let [members, left, joined] = &mut buffers;
        // SAFETY: the caller guarantees that the lists are readable.
        let (members, left, joined) = unsafe {
            (
                members.fill(&address, change.members),
                left.fill(&address, change.left),
                joined.fill(&address, change.joined),
            )
        };
        // SAFETY: the client supplied the callback, and the lists are valid until it returns.
        unsafe { call(members.0, members.1, left.0, left.1, joined.0, joined.1) }
    }
}
