//! The implementation of the libcfg calls, shared by all versions of the library.

use std::ffi::{c_char, c_int, c_uint, CStr};
use std::mem::MaybeUninit;
use std::thread::LocalKey;

use evensong_connection::Service;
use evensong_proto::cfg::{Answer, Event, Request};
use evensong_proto::control::{ControlAnswer, ControlEvent};
use evensong_proto::ids::NodeId;
use evensong_proto::Status;
use evensong_runtime::arguments::{output, required, status};
use evensong_runtime::control::{DispatchState, Instance, Library};
use evensong_runtime::{guard, DispatchSlots, Handles};

use crate::address::socket_address;
use crate::types::*;
use crate::StatusFormat;

/// The maximum size of the reason for killing a node, including its NUL (`CS_MAX_NAME_LENGTH`).
const REASON_MAX: usize = 256;

static HANDLES: Handles<Instance<Cfg>> = Handles::new();

thread_local! {
    static SLOTS: DispatchSlots<DispatchState<Cfg>> = const { DispatchSlots::new() };
}

/// The results in which the versions of libcfg differ.
pub struct Quirks {
    /// The format of the link status strings.
    pub links: StatusFormat,
    /// The result of `corosync_cfg_initialize` if the daemon is not running.
    pub no_daemon: Status,
    /// The result of `corosync_cfg_kill_node` for a node that is not a member.
    pub kill_non_member: Status,
    /// The result of `corosync_cfg_get_node_addrs` for an unknown node. With `Ok`, the call returns no addresses.
    pub unknown_node: Status,
}

/// The marker type that specializes `Instance` for libcfg.
pub struct Cfg;

/// The client's shutdown callback with its argument.
#[derive(Clone, Copy)]
pub struct ShutdownCall {
    call: corosync_cfg_shutdown_callback_t,
    flags: u32,
}

impl Library for Cfg {
    const SERVICE: Service = Service::Cfg;
    type State = corosync_cfg_shutdown_callback_t;
    type Call = ShutdownCall;
    type Held = ();

    fn handles() -> &'static Handles<Instance<Cfg>> {
        &HANDLES
    }

    fn slots() -> &'static LocalKey<DispatchSlots<DispatchState<Cfg>>> {
        &SLOTS
    }

    fn call(instance: &Instance<Cfg>, event: ControlEvent) -> Option<(ShutdownCall, Box<()>)> {
        let ControlEvent::Cfg(Event::ShutdownAsked { flags }) = event else { return None };
        instance.state.map(|_| (ShutdownCall { call: instance.state, flags }, Box::new(())))
    }
}

impl ShutdownCall {
    /// Runs the client's callback.
    pub fn run(self, handle: corosync_cfg_handle_t) {
        let mut flags = MaybeUninit::<corosync_cfg_shutdown_flags_t>::uninit();
        // SAFETY: the enum has the size and alignment of this number.
        unsafe { flags.as_mut_ptr().cast::<u32>().write(self.flags) };
        if let Some(call) = self.call {
            // SAFETY: the client supplied the callback.
            unsafe { call(handle, flags) }
        }
    }
}

/// Sends a request and returns the value in the reply.
pub fn ask(handle: u64, request: Request) -> Result<Answer, Status> {
    match Instance::<Cfg>::get(handle)?.ask(request)? {
        Some(ControlAnswer::Cfg(answer)) => Ok(answer),
        _ => Err(Status::Library),
    }
}

/// Sends a request whose reply carries only a status.
pub fn execute(handle: u64, request: Request) -> Result<(), Status> {
    Instance::<Cfg>::get(handle)?.ask(request).map(|_| ())
}

/// Replaces the error `from` with `to`, and leaves any other result unchanged.
fn replace_error<T>(result: Result<T, Status>, from: Status, to: Status) -> Result<T, Status> {
    result.map_err(|error| if error == from { to } else { error })
}

/// Connects to the daemon and stores a new handle. `call` is the client's shutdown callback.
pub unsafe fn initialize(handle: *mut u64, call: corosync_cfg_shutdown_callback_t, quirks: &Quirks) -> Status {
    let connect = || replace_error(Instance::<Cfg>::initialize(call), Status::Library, quirks.no_daemon);
    // SAFETY: the output pointer is checked for NULL, and is otherwise writable.
    status(|| unsafe { output(handle, connect) })
}

/// Invalidates a handle and closes its connection.
pub fn finalize(handle: u64) -> Status {
    guard(|| Instance::<Cfg>::finalize(handle))
}

/// Stores the descriptor to poll. `T` is the integer type that this version of the library uses for it.
pub unsafe fn fd_get<T: From<c_int>>(handle: u64, fd: *mut T) -> Status {
    // SAFETY: the output pointer is checked for NULL, and is otherwise writable.
    status(|| unsafe { output(fd, || Ok(Instance::<Cfg>::get(handle)?.connection.fd().into())) })
}

/// Stores the id of the local node.
pub unsafe fn local_get(handle: u64, node: *mut c_uint) -> Status {
    let local = || match ask(handle, Request::LocalGet)? {
        Answer::Node { node } => Ok(node.0),
        _ => Err(Status::Library),
    };
    // SAFETY: the output pointer is checked for NULL, and is otherwise writable.
    status(|| unsafe { output(node, local) })
}

/// Stores up to `capacity` addresses of a node in `list`. `count` receives the node's total number of addresses.
pub unsafe fn node_addresses(
    handle: u64,
    node: c_uint,
    capacity: usize,
    count: *mut c_int,
    list: *mut corosync_cfg_node_address_t,
    quirks: &Quirks,
) -> Status {
    status(|| {
        let count = required(count)?;
        if list.is_null() && capacity > 0 {
            return Err(Status::InvalidParam);
        }
        let addresses = match ask(handle, Request::Addresses { node: NodeId(node) }) {
            Ok(Answer::Addresses { addresses }) => addresses,
            Err(Status::NotExist) if quirks.unknown_node == Status::Ok => Vec::new(),
            Err(error) => return Err(error),
            Ok(_) => return Err(Status::Library),
        };
        for (at, address) in addresses.iter().take(capacity).enumerate() {
            // SAFETY: the client's list holds `capacity` entries.
            unsafe { list.add(at).write(socket_address(*address)) };
        }
        // SAFETY: checked for NULL above, and otherwise writable.
        unsafe { count.write(addresses.len() as c_int) };
        Ok(())
    })
}

/// Terminates the daemon on a member node, which logs `reason`.
pub unsafe fn kill(handle: u64, node: c_uint, reason: *const c_char, quirks: &Quirks) -> Status {
    let result = status(|| {
        let reason = required(reason.cast_mut())?;
        // SAFETY: the pointer is checked for NULL, and is otherwise a NUL-terminated string.
        let reason = unsafe { CStr::from_ptr(reason) }.to_bytes();
        if reason.len() >= REASON_MAX {
            return Err(Status::NameTooLong);
        }
        execute(handle, Request::Kill { node: NodeId(node), reason: reason.to_vec() })
    });
    if result == Status::NotExist {
        quirks.kill_non_member
    } else {
        result
    }
}

/// Sends the client's reply to a shutdown request. Succeeds even if the request is no longer pending.
pub fn reply_to_shutdown(handle: u64, yes: bool) -> Status {
    // The daemon returns `CS_ERR_ACCESS` if no shutdown request is pending.
    status(|| replace_error(execute(handle, Request::ReplyShutdown { yes }), Status::Access, Status::Ok))
}
