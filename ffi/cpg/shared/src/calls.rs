//! The libcpg calls other than sending and dispatch: connecting, handle properties, joining, leaving and membership
//! queries. `G` selects the ABI version of the library.

use std::ffi::{c_int, c_void};
use std::sync::atomic::Ordering;

use evensong_connection::{cpg, Connection, Service};
use evensong_proto::ids::GroupName;
use evensong_proto::{reply, request, Status};
use evensong_runtime::{dispatch, guard, heap};

use crate::instance::{with, Generation, Instance};
use crate::names;
use crate::types::{cpg_address, cpg_flow_control_state_t, cpg_name, CPG_MEMBERS_MAX};

/// Converts a C group name. Fails with `CS_ERR_INVALID_PARAM` if it is NULL, and `CS_ERR_NAME_TOO_LONG` if it is too
/// long.
pub unsafe fn group_of(name: *const cpg_name) -> Result<GroupName, Status> {
    // SAFETY: the caller passes NULL or a valid pointer.
    let name = unsafe { name.as_ref() }.ok_or(Status::InvalidParam)?;
    names::group_name(name).ok_or(Status::NameTooLong)
}

/// Stores a successful result through `out`, which must not be NULL, and returns the status.
pub unsafe fn output<T>(out: *mut T, result: Result<T, Status>) -> Status {
    match result {
        Ok(value) => {
            // SAFETY: the caller guarantees that the pointers are valid.
            unsafe { out.write(value) };
            Status::Ok
        }
        Err(error) => error,
    }
}

/// Connects to the daemon and stores a new handle. Flags outside `known_flags` are rejected only after connecting, so a
/// missing daemon is reported first, as in corosync.
pub unsafe fn initialize<G: Generation>(
    handle: *mut u64,
    callbacks: G,
    flags: u32,
    known_flags: u32,
    context: *mut c_void,
) -> Status {
    guard(|| {
        if handle.is_null() {
            return Status::InvalidParam;
        }
        let new = Connection::connect(Service::Cpg).and_then(|connection| match flags & !known_flags {
            0 => G::handles().insert(Instance::new(connection, callbacks, flags, context)),
            _ => Err(Status::InvalidParam),
        });
        // SAFETY: checked for NULL above.
        unsafe { output(handle, new) }
    })
}

/// Sends the finalize request, then invalidates the handle and closes its connection, whatever the daemon replied.
pub fn finalize<G: Generation>(handle: u64) -> Status {
    guard(|| {
        let Some(instance) = G::handles().get(handle) else { return Status::BadHandle };
        if instance.finalized.swap(true, Ordering::AcqRel) {
            return Status::BadHandle;
        }
        let answer = instance.call(request::kind::CPG_FINALIZE, &[]);
        G::finalized(&instance);
        G::handles().remove(handle);
        dispatch::close(instance);
        match answer {
            // If the request could not be sent, the daemon cleans up when it sees the connection close.
            Ok(_) | Err(Status::TryAgain) => Status::Ok,
            Err(error) => error,
        }
    })
}

/// Reads a property of a handle and stores it through `out`.
pub unsafe fn get<G: Generation, T>(handle: u64, out: *mut T, property: impl FnOnce(&Instance<G>) -> T) -> Status {
    guard(|| {
        with(handle, |instance| {
            if out.is_null() {
                return Status::InvalidParam;
            }
            // SAFETY: checked for NULL above.
            unsafe { output(out, Ok(property(instance))) }
        })
    })
}

/// Stores the descriptor to poll.
pub unsafe fn fd_get<G: Generation>(handle: u64, fd: *mut c_int) -> Status {
    // SAFETY: the caller passes NULL or a valid pointer.
    unsafe { get::<G, _>(handle, fd, |instance| instance.connection.fd()) }
}

/// Stores the handle's context pointer.
pub unsafe fn context_get<G: Generation>(handle: u64, context: *mut *mut c_void) -> Status {
    // SAFETY: the caller passes NULL or a valid pointer.
    unsafe { get::<G, _>(handle, context, |instance| instance.context.load(Ordering::Relaxed)) }
}

/// Sets the handle's context pointer.
pub fn context_set<G: Generation>(handle: u64, context: *mut c_void) -> Status {
    guard(|| {
        with::<G>(handle, |instance| {
            instance.context.store(context, Ordering::Relaxed);
            Status::Ok
        })
    })
}

/// Stores the flow control state: enabled while the handle is under backpressure.
pub unsafe fn flow_control<G: Generation>(handle: u64, state: *mut cpg_flow_control_state_t) -> Status {
    let current = |instance: &Instance<G>| match instance.connection.flow_control() {
        false => cpg_flow_control_state_t::CPG_FLOW_CONTROL_DISABLED,
        true => cpg_flow_control_state_t::CPG_FLOW_CONTROL_ENABLED,
    };
    // SAFETY: the caller passes NULL or a valid pointer.
    unsafe { get(handle, state, current) }
}

/// Joins a group. The request carries the current process id, which after a fork is the child's.
pub unsafe fn join<G: Generation>(handle: u64, group: *const cpg_name) -> Status {
    guard(|| {
        // SAFETY: the caller passes NULL or a valid pointer.
        let group = match unsafe { group_of(group) } {
            Ok(group) => group,
            Err(error) => return error,
        };
        with::<G>(handle, |instance| {
            // The handle keeps the name of every group that it joins.
            let joined = heap::may_grow().and_then(|()| cpg::join(&instance.connection, &group, instance.flags));
            let error = joined.err().unwrap_or(Status::Ok);
            if error == Status::Ok {
                instance.joined.store(true, Ordering::Relaxed);
            }
            error
        })
    })
}

/// Leaves a group.
pub unsafe fn leave<G: Generation>(handle: u64, group: *const cpg_name) -> Status {
    guard(|| {
        // SAFETY: the caller passes NULL or a valid pointer.
        let group = match unsafe { group_of(group) } {
            Ok(group) => group,
            Err(error) => return error,
        };
        with::<G>(handle, |instance| {
            let error = cpg::leave(&instance.connection, &group).err().unwrap_or(Status::Ok);
            if error == Status::Ok {
                instance.joined.store(false, Ordering::Relaxed);
            }
            error
        })
    })
}

/// Stores the members of a group, truncated to the `CPG_MEMBERS_MAX` entries that `list` must hold. `not_joined` is the
/// error for a handle that is in no group. If `not_joined` is `None`, such a handle gets the members too.
pub unsafe fn membership<G: Generation>(
    handle: u64,
    group: *const cpg_name,
    list: *mut cpg_address,
    entries: *mut c_int,
    not_joined: Option<Status>,
) -> Status {
    guard(|| {
        // SAFETY: the caller passes NULL or a valid pointer.
        let group = match unsafe { group_of(group) } {
            Ok(group) => group,
            Err(error) => return error,
        };
        if list.is_null() || entries.is_null() {
            return Status::InvalidParam;
        }
        with::<G>(handle, |instance| {
            if let Some(error) = not_joined.filter(|_| !instance.is_joined()) {
                return error;
            }
            let (error, members) = match members(instance, &group) {
                Ok(answer) => answer,
                Err(error) => return error,
            };
            let members = &members[..members.len().min(CPG_MEMBERS_MAX)];
            for (at, member) in members.iter().enumerate() {
                // SAFETY: the client's list holds `CPG_MEMBERS_MAX` entries.
                unsafe { list.add(at).write(*member) };
            }
            // SAFETY: checked for NULL above.
            unsafe { entries.write(members.len() as c_int) };
            error
        })
    })
}

/// Returns the status of the daemon's reply and its member list, which is empty if the reply has none.
fn members<G: Generation>(instance: &Instance<G>, group: &GroupName) -> Result<(Status, Vec<cpg_address>), Status> {
    let (error, body) = instance.call(request::kind::CPG_MEMBERSHIP, &request::cpg_membership(group))?;
    if error != Status::Ok && body.is_empty() {
        return Ok((error, Vec::new()));
    }
    let members = reply::decode_cpg_membership(&body).map_err(|_| Status::Library)?;
    let address = |member: &evensong_proto::CpgMember| cpg_address {
        nodeid: member.node.0,
        pid: member.pid,
        reason: member.reason,
    };
    Ok((error, members.iter().map(address).collect()))
}

/// Stores the id of the local node.
pub unsafe fn local_get<G: Generation>(handle: u64, node: *mut u32) -> Status {
    guard(|| {
        with::<G>(handle, |instance| match node.is_null() {
            true => Status::InvalidParam,
            // SAFETY: checked for NULL.
            false => unsafe { output(node, local(instance)) },
        })
    })
}

fn local<G: Generation>(instance: &Instance<G>) -> Result<u32, Status> {
    match instance.call(request::kind::CPG_LOCAL_GET, &[])? {
        (Status::Ok, body) => reply::decode_node(&body).map(|node| node.0).map_err(|_| Status::Library),
        (error, _) => Err(error),
    }
}
