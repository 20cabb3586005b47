//! What the calls do.

use std::ffi::{c_char, c_int, c_uint, CStr};
use std::mem::MaybeUninit;
use std::thread::LocalKey;

use evensong_connection::Service;
use evensong_proto::cfg::{Answer, Event, Request};
use evensong_proto::control::{ControlAnswer, ControlEvent};
use evensong_proto::ids::NodeId;
use evensong_proto::Status;
use evensong_runtime::arguments::{answer, needed, status};
use evensong_runtime::control::{Instance, Library, Turn};
use evensong_runtime::{guard, Handles, Turns};

use crate::address::socket_address;
use crate::types::*;
use crate::Words;

/// Most bytes of a reason, its NUL included (`CS_MAX_NAME_LENGTH`).
const REASON_MAX: usize = 256;

static HANDLES: Handles<Instance<Cfg>> = Handles::new();

thread_local! {
    static TURNS: Turns<Turn<Cfg>> = const { Turns::new() };
}

/// Where generations answer differently.
pub struct Ways {
    /// How links are told of.
    pub links: Words,
    /// What `corosync_cfg_initialize` says when there is no daemon.
    pub no_daemon: Status,
    /// What `corosync_cfg_kill_node` says of a node that is no member.
    pub killed_stranger: Status,
    /// What `corosync_cfg_get_node_addrs` says of a node that nobody knows.
    pub unknown_node: Status,
}

/// This library.
pub struct Cfg;

/// A call of the program's function.
#[derive(Clone, Copy)]
pub struct Ask {
    call: corosync_cfg_shutdown_callback_t,
    flags: u32,
}

impl Library for Cfg {
    const SERVICE: Service = Service::Cfg;
    type State = corosync_cfg_shutdown_callback_t;
    type Call = Ask;
    type Held = ();

    fn handles() -> &'static Handles<Instance<Cfg>> {
        &HANDLES
    }

    fn turns() -> &'static LocalKey<Turns<Turn<Cfg>>> {
        &TURNS
    }

    fn call(instance: &Instance<Cfg>, event: ControlEvent) -> Option<(Ask, Box<()>)> {
        let ControlEvent::Cfg(Event::ShutdownAsked { flags }) = event else { return None };
        instance.state.map(|_| (Ask { call: instance.state, flags }, Box::new(())))
    }
}

impl Ask {
    /// Calls the program.
    pub fn run(self, handle: corosync_cfg_handle_t) {
        let mut flags = MaybeUninit::<corosync_cfg_shutdown_flags_t>::uninit();
        // SAFETY: the enum has the size and alignment of this number.
        unsafe { flags.as_mut_ptr().cast::<u32>().write(self.flags) };
        if let Some(call) = self.call {
            // SAFETY: the program's function.
            unsafe { call(handle, flags) }
        }
    }
}

/// Asks for something that has an answer.
pub fn ask(handle: u64, request: Request) -> Result<Answer, Status> {
    match Instance::<Cfg>::get(handle)?.ask(request)? {
        Some(ControlAnswer::Cfg(answer)) => Ok(answer),
        _ => Err(Status::Library),
    }
}

/// Asks for something that is done or not.
pub fn tell(handle: u64, request: Request) -> Result<(), Status> {
    Instance::<Cfg>::get(handle)?.ask(request).map(|_| ())
}

/// Puts another code in the place of one.
fn instead<T>(result: Result<T, Status>, of: Status, say: Status) -> Result<T, Status> {
    result.map_err(|error| if error == of { say } else { error })
}

/// Connects and makes a handle; `call` is asked before the node stops.
pub unsafe fn initialize(handle: *mut u64, call: corosync_cfg_shutdown_callback_t, ways: &Ways) -> Status {
    let connect = || instead(Instance::<Cfg>::initialize(call), Status::Library, ways.no_daemon);
    // SAFETY: NULL is refused, else writable.
    status(|| unsafe { answer(handle, connect) })
}

/// Ends a handle and its connection.
pub fn finalize(handle: u64) -> Status {
    guard(|| Instance::<Cfg>::finalize(handle))
}

/// The descriptor, as wide as the generation has it.
pub unsafe fn fd_get<T: From<c_int>>(handle: u64, fd: *mut T) -> Status {
    // SAFETY: NULL is refused, else writable.
    status(|| unsafe { answer(fd, || Ok(Instance::<Cfg>::get(handle)?.connection.fd().into())) })
}

/// The id of this node.
pub unsafe fn local_get(handle: u64, node: *mut c_uint) -> Status {
    let local = || match ask(handle, Request::LocalGet)? {
        Answer::Node { node } => Ok(node.0),
        _ => Err(Status::Library),
    };
    // SAFETY: NULL is refused, else writable.
    status(|| unsafe { answer(node, local) })
}

/// The addresses of a node: as many as there is room for, and how many there are.
pub unsafe fn node_addresses(
    handle: u64,
    node: c_uint,
    room: usize,
    count: *mut c_int,
    list: *mut corosync_cfg_node_address_t,
    ways: &Ways,
) -> Status {
    status(|| {
        let count = needed(count)?;
        if list.is_null() && room > 0 {
            return Err(Status::InvalidParam);
        }
        let addresses = match ask(handle, Request::Addresses { node: NodeId(node) }) {
            Ok(Answer::Addresses { addresses }) => addresses,
            Err(Status::NotExist) if ways.unknown_node == Status::Ok => Vec::new(),
            Err(error) => return Err(error),
            Ok(_) => return Err(Status::Library),
        };
        for (at, address) in addresses.iter().take(room).enumerate() {
            // SAFETY: the program's list has room for so many.
            unsafe { list.add(at).write(socket_address(*address)) };
        }
        // SAFETY: not NULL, so writable.
        unsafe { count.write(addresses.len() as c_int) };
        Ok(())
    })
}

/// Ends the daemon of a member; `reason` goes to its log.
pub unsafe fn kill(handle: u64, node: c_uint, reason: *const c_char, ways: &Ways) -> Status {
    let told = status(|| {
        let reason = needed(reason.cast_mut())?;
        // SAFETY: not NULL, so a text.
        let reason = unsafe { CStr::from_ptr(reason) }.to_bytes();
        if reason.len() >= REASON_MAX {
            return Err(Status::NameTooLong);
        }
        tell(handle, Request::Kill { node: NodeId(node), reason: reason.to_vec() })
    });
    if told == Status::NotExist {
        ways.killed_stranger
    } else {
        told
    }
}

/// Answers the question of the shutdown callback. It is no error when nobody wants to know any more.
pub fn reply_to_shutdown(handle: u64, yes: bool) -> Status {
    status(|| instead(tell(handle, Request::ReplyShutdown { yes }), Status::Access, Status::Ok))
}
