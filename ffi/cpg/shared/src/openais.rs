//! The types of `cpg.h` in openais 0.73 to 0.80, and the behaviour in which openais differs from corosync.

use std::ffi::{c_int, c_void};
use std::thread::LocalKey;

use evensong_proto::Status;
use evensong_runtime::{DispatchSlots, Handles};
use evensong_types::{openais, CEnum};

use crate::types::{cpg_address, cpg_handle_t, cpg_name};
use crate::{Change, DispatchState, Generation, Instance, List, Message, Mode};

/// Dispatch mode: how many events `cpg_dispatch` delivers, and whether it blocks.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum cpg_dispatch_t {
    /// Wait for one event and deliver it.
    CPG_DISPATCH_ONE,
    /// Deliver all pending events, without waiting for new ones.
    CPG_DISPATCH_ALL,
    /// Deliver events until the handle is finalized.
    CPG_DISPATCH_BLOCKING,
}

/// Result of a call.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum cpg_error_t {
    /// The call succeeded.
    CPG_OK = 1,
    /// The connection was lost, or an internal error occurred.
    CPG_ERR_LIBRARY = 2,
    /// The operation timed out.
    CPG_ERR_TIMEOUT = 5,
    /// Temporary failure; the same call may succeed later.
    CPG_ERR_TRY_AGAIN = 6,
    /// An argument is invalid.
    CPG_ERR_INVALID_PARAM = 7,
    /// Out of memory.
    CPG_ERR_NO_MEMORY = 8,
    /// The handle is unknown or finalized.
    CPG_ERR_BAD_HANDLE = 9,
    /// The resource is busy.
    CPG_ERR_BUSY = 10,
    /// Permission denied.
    CPG_ERR_ACCESS = 11,
    /// The object does not exist.
    CPG_ERR_NOT_EXIST = 12,
    /// The object already exists.
    CPG_ERR_EXIST = 14,
    /// Not supported.
    CPG_ERR_NOT_SUPPORTED = 20,
    /// Refused for security reasons.
    CPG_ERR_SECURITY = 29,
    /// More groups than allowed.
    CPG_ERR_TOO_MANY_GROUPS = 30,
}

impl cpg_error_t {
    /// Converts a status to the closest code in this enum.
    pub fn from_status(status: Status) -> cpg_error_t {
        match openais::error_number(status.code()) {
            1 => cpg_error_t::CPG_OK,
            5 => cpg_error_t::CPG_ERR_TIMEOUT,
            6 => cpg_error_t::CPG_ERR_TRY_AGAIN,
            7 => cpg_error_t::CPG_ERR_INVALID_PARAM,
            8 => cpg_error_t::CPG_ERR_NO_MEMORY,
            9 => cpg_error_t::CPG_ERR_BAD_HANDLE,
            10 => cpg_error_t::CPG_ERR_BUSY,
            11 => cpg_error_t::CPG_ERR_ACCESS,
            12 => cpg_error_t::CPG_ERR_NOT_EXIST,
            14 => cpg_error_t::CPG_ERR_EXIST,
            20 => cpg_error_t::CPG_ERR_NOT_SUPPORTED,
            29 => cpg_error_t::CPG_ERR_SECURITY,
            30 => cpg_error_t::CPG_ERR_TOO_MANY_GROUPS,
            _ => cpg_error_t::CPG_ERR_LIBRARY,
        }
    }
}

/// Called for each delivered message. `msg` is writable, and valid until the callback returns.
pub type cpg_deliver_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: cpg_handle_t,
        group_name: *mut cpg_name,
        nodeid: u32,
        pid: u32,
        msg: *mut c_void,
        msg_len: c_int,
    ),
>;

/// Called when the group's membership changes, with the new membership and the processes that left
/// and joined.
pub type cpg_confchg_fn_t = Option<
    unsafe extern "C-unwind" fn(
        handle: cpg_handle_t,
        group_name: *mut cpg_name,
        member_list: *mut cpg_address,
        member_list_entries: c_int,
        left_list: *mut cpg_address,
        left_list_entries: c_int,
        joined_list: *mut cpg_address,
        joined_list_entries: c_int,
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
    type Extras = ();

    fn handles() -> &'static Handles<Instance<Self>> {
        &HANDLES
    }

    fn slots() -> &'static LocalKey<DispatchSlots<DispatchState<Self>>> {
        &SLOTS
    }

    unsafe fn deliver(self, handle: u64, message: Message) {
        let Message { group, node, pid, start, len } = message;
        // Skip a message of 2 GiB or more, because its length does not fit an `int`. evensong's libcpg refuses to send
        // one, but other client libraries can.
        if let (Some(call), Ok(len)) = (self.cpg_deliver_fn, c_int::try_from(len)) {
            // SAFETY: the client supplied the callback, and the caller guarantees its arguments. The name is a copy,
            // because this ABI lets the callback modify it.
            unsafe {
                let mut group = group.read();
                call(handle, &raw mut group, node, pid, start, len);
            }
        }
    }

    unsafe fn change(self, handle: u64, change: Change) {
        let Some(call) = self.cpg_confchg_fn else { return };
        let entries = |list: List| list.len as c_int;
        let Change { group, members: all, left, joined } = change;
        // SAFETY: as above.
        unsafe {
            let mut group = group.read();
            let group = &raw mut group;
            call(handle, group, all.start, entries(all), left.start, entries(left), joined.start, entries(joined));
        }
    }
}

/// Converts a `cpg_dispatch_t` value. Unknown values act as blocking, as in openais.
pub fn mode(number: u32) -> Mode {
    match number {
        0 => Mode::One,
        1 => Mode::All,
        _ => Mode::Blocking,
    }
}

/// Connects to the daemon and stores a new handle. If the daemon is not running, returns `CPG_ERR_TRY_AGAIN` like every
/// release of openais, because clients retry on that code to wait for the daemon.
pub unsafe fn initialize(handle: *mut cpg_handle_t, callbacks: *const cpg_callbacks_t) -> cpg_error_t {
    // SAFETY: the client passes NULL or a valid callback structure.
    let callbacks = unsafe { callbacks.as_ref() }.copied().unwrap_or_default();
    // SAFETY: the caller passes NULL or a valid pointer.
    cpg_error_t::from_status(match unsafe { crate::initialize(handle, callbacks, 0, 0, std::ptr::null_mut()) } {
        Status::Library => Status::TryAgain,
        error => error,
    })
}

// SAFETY: a `repr(C)` enum of four bytes, checked below.
unsafe impl CEnum for cpg_dispatch_t {}
const _: () = assert!(size_of::<cpg_dispatch_t>() == 4 && size_of::<cpg_error_t>() == 4);
