//! The calls that ask the daemon and wait for its answer.

use std::ffi::{c_int, c_void};
use std::sync::atomic::Ordering;

use evensong_connection::{cpg, Connection, Service};
use evensong_proto::ids::GroupName;
use evensong_proto::{reply, request, Status};
use evensong_runtime::guard;

use crate::instance::{with, Generation, Instance};
use crate::names;
use crate::types::{cpg_address, cpg_flow_control_state_t, cpg_name, CPG_MEMBERS_MAX};

/// The group of a C name, or the error it deserves.
pub unsafe fn group_of(name: *const cpg_name) -> Result<GroupName, Status> {
    // SAFETY: the caller's pointer.
    let name = unsafe { name.as_ref() }.ok_or(Status::InvalidParam)?;
    names::group_name(name).ok_or(Status::NameTooLong)
}

/// Stores an answer; `place` is not NULL.
pub unsafe fn answer<T>(place: *mut T, result: Result<T, Status>) -> Status {
    match result {
        Ok(value) => {
            // SAFETY: the caller's promise.
            unsafe { place.write(value) };
            Status::Ok
        }
        Err(error) => error,
    }
}

/// Connects and makes a handle. Flags other than `known_flags` are refused after connecting, as in
/// the original: without a daemon that is the error.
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
        unsafe { answer(handle, new) }
    })
}

/// Ends a handle and its connection, whatever the daemon says.
pub fn finalize<G: Generation>(handle: u64) -> Status {
    guard(|| {
        let Some(instance) = G::handles().get(handle) else { return Status::BadHandle };
        if instance.finalized.swap(true, Ordering::AcqRel) {
            return Status::BadHandle;
        }
        let answer = instance.call(request::kind::CPG_FINALIZE, &[]);
        G::finalized(&instance);
        G::handles().remove(handle);
        instance.connection.shut_down();
        match answer {
            // Who could not be asked sees the connection closed.
            Ok(_) | Err(Status::TryAgain) => Status::Ok,
            Err(error) => error,
        }
    })
}

/// Something of a handle, stored where the program wants it.
pub unsafe fn get<G: Generation, T>(handle: u64, place: *mut T, what: impl FnOnce(&Instance<G>) -> T) -> Status {
    guard(|| {
        with(handle, |instance| {
            if place.is_null() {
                return Status::InvalidParam;
            }
            // SAFETY: checked for NULL above.
            unsafe { answer(place, Ok(what(instance))) }
        })
    })
}

/// The descriptor to poll.
pub unsafe fn fd_get<G: Generation>(handle: u64, fd: *mut c_int) -> Status {
    // SAFETY: the caller's pointer.
    unsafe { get::<G, _>(handle, fd, |instance| instance.connection.fd()) }
}

/// The pointer that the program keeps with the handle.
pub unsafe fn context_get<G: Generation>(handle: u64, context: *mut *mut c_void) -> Status {
    // SAFETY: the caller's pointer.
    unsafe { get::<G, _>(handle, context, |instance| instance.context.load(Ordering::Relaxed)) }
}

/// Sets that pointer.
pub fn context_set<G: Generation>(handle: u64, context: *mut c_void) -> Status {
    guard(|| {
        with::<G>(handle, |instance| {
            instance.context.store(context, Ordering::Relaxed);
            Status::Ok
        })
    })
}

/// Whether messages should be held back for a member that lags behind.
pub unsafe fn flow_control<G: Generation>(handle: u64, state: *mut cpg_flow_control_state_t) -> Status {
    let now = |instance: &Instance<G>| match instance.connection.flow_control() {
        false => cpg_flow_control_state_t::CPG_FLOW_CONTROL_DISABLED,
        true => cpg_flow_control_state_t::CPG_FLOW_CONTROL_ENABLED,
    };
    // SAFETY: the caller's pointer.
    unsafe { get(handle, state, now) }
}

/// Joins a group. The process id is that of now: after a fork it is the child's.
pub unsafe fn join<G: Generation>(handle: u64, group: *const cpg_name) -> Status {
    guard(|| {
        // SAFETY: the caller's pointer.
        let group = match unsafe { group_of(group) } {
            Ok(group) => group,
            Err(error) => return error,
        };
        with::<G>(handle, |instance| {
            let error = cpg::join(&instance.connection, &group, instance.flags).err().unwrap_or(Status::Ok);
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
        // SAFETY: the caller's pointer.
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

/// Members of a group. `list` has room for `CPG_MEMBERS_MAX` entries. `outside` is as in
/// [`crate::mcast_joined`].
pub unsafe fn membership<G: Generation>(
    handle: u64,
    group: *const cpg_name,
    list: *mut cpg_address,
    entries: *mut c_int,
    outside: Option<Status>,
) -> Status {
    guard(|| {
        // SAFETY: the caller's pointer.
        let group = match unsafe { group_of(group) } {
            Ok(group) => group,
            Err(error) => return error,
        };
        if list.is_null() || entries.is_null() {
            return Status::InvalidParam;
        }
        with::<G>(handle, |instance| {
            if let Some(error) = outside.filter(|_| !instance.is_joined()) {
                return error;
            }
            let (error, members) = match members(instance, &group) {
                Ok(answer) => answer,
                Err(error) => return error,
            };
            let members = &members[..members.len().min(CPG_MEMBERS_MAX)];
            for (at, member) in members.iter().enumerate() {
                // SAFETY: the program's list has room for so many.
                unsafe { list.add(at).write(*member) };
            }
            // SAFETY: checked for NULL above.
            unsafe { entries.write(members.len() as c_int) };
            error
        })
    })
}

/// The daemon's error and the list, empty when it sent none.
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

/// Node id of the local node.
pub unsafe fn local_get<G: Generation>(handle: u64, node: *mut u32) -> Status {
    guard(|| {
        with::<G>(handle, |instance| match node.is_null() {
            true => Status::InvalidParam,
            // SAFETY: checked for NULL.
            false => unsafe { answer(node, local(instance)) },
        })
    })
}

fn local<G: Generation>(instance: &Instance<G>) -> Result<u32, Status> {
    match instance.call(request::kind::CPG_LOCAL_GET, &[])? {
        (Status::Ok, body) => reply::decode_node(&body).map(|node| node.0).map_err(|_| Status::Library),
        (error, _) => Err(error),
    }
}
