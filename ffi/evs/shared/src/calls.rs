//! The calls that ask the daemon and wait for its answer.

use std::ffi::{c_int, c_void};
use std::sync::atomic::Ordering;

use evensong_connection::{Connection, Service};
use evensong_proto::ids::{EvsGroup, NodeId};
use evensong_proto::{reply, request, Status, MAX_BODY};
use evensong_runtime::arguments::array;
use evensong_runtime::{guard, guard_quick};

use crate::instance::{with, Generation, Instance};
use crate::types::evs_group;

/// Most groups that one request can name at all.
const GROUPS_MAX: usize = MAX_BODY as usize / size_of::<EvsGroup>();

/// Groups as the core has them; no more than a message could name, whose surplus the daemon
/// or the caller refuses.
///
/// # Safety
/// As [`array()`].
pub(crate) unsafe fn groups_of(start: *const evs_group, len: usize) -> Result<Vec<EvsGroup>, Status> {
    // SAFETY: the caller's promise.
    let groups = unsafe { array(start, len) }?;
    Ok(groups.iter().take(GROUPS_MAX + 1).map(|group| EvsGroup(group.key.map(|byte| byte as u8))).collect())
}

/// Connects and makes a handle; without callbacks all events are skipped. A daemon that is not
/// there is `CS_ERR_TRY_AGAIN`, as in every release that had evs: programs wait for it that way.
pub unsafe fn initialize<G: Generation>(handle: *mut u64, callbacks: G) -> Status {
    guard(|| {
        if handle.is_null() {
            return Status::InvalidParam;
        }
        let new = match Connection::connect(Service::Evs) {
            Ok(connection) => {
                let instance = Instance::new(connection, callbacks);
                G::initialized(&instance);
                G::handles().insert(instance)
            }
            Err(Status::Library) => Err(Status::TryAgain),
            Err(error) => Err(error),
        };
        match new {
            Ok(new) => {
                // SAFETY: checked for NULL above.
                unsafe { handle.write(new) };
                Status::Ok
            }
            Err(error) => error,
        }
    })
}

/// Ends a handle and its connection. The daemon is not asked, as in the original.
pub fn finalize<G: Generation>(handle: u64) -> Status {
    guard(|| {
        let Some(instance) = G::handles().get(handle) else { return Status::BadHandle };
        if instance.finalized.swap(true, Ordering::AcqRel) {
            return Status::BadHandle;
        }
        G::handles().remove(handle);
        instance.connection.shut_down();
        Status::Ok
    })
}

/// The callbacks of a handle.
pub fn callbacks<G: Generation>(handle: u64) -> Result<G, Status> {
    let mut callbacks = Err(Status::BadHandle);
    let error = guard_quick(|| {
        with::<G>(handle, |instance| {
            callbacks = Ok(instance.callbacks);
            Status::Ok
        })
    });
    callbacks.map_err(|_| error)
}

/// Something of a handle, stored where the program wants it.
///
/// # Safety
/// `place` is NULL or writable.
unsafe fn get<G: Generation, T>(handle: u64, place: *mut T, what: impl FnOnce(&Instance<G>) -> T) -> Status {
    guard(|| {
        with(handle, |instance| {
            if place.is_null() {
                return Status::InvalidParam;
            }
            // SAFETY: checked for NULL above.
            unsafe { place.write(what(instance)) };
            Status::Ok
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

/// Joins groups; too many are for the daemon to refuse, which needs to see one too many.
pub unsafe fn join<G: Generation>(handle: u64, groups: *const evs_group, count: usize) -> Status {
    guard(|| {
        with::<G>(handle, |instance| {
            // SAFETY: the caller's pointer.
            let groups = match unsafe { groups_of(groups, count) } {
                Ok(groups) => groups,
                Err(error) => return error,
            };
            let shown = &groups[..groups.len().min(request::EVS_JOIN_GROUPS_MAX + 1)];
            let Some(mut joined) = instance.connection.lock_checked(&instance.joined) else { return Status::TryAgain };
            let error = answer(instance.call(request::kind::EVS_JOIN, &request::evs_groups(shown)));
            if error == Status::Ok {
                joined.join(&groups);
                instance.groups.store(joined.count(), Ordering::Relaxed);
            }
            error
        })
    })
}

/// Leaves groups. At the first that was not joined it stops.
pub unsafe fn leave<G: Generation>(handle: u64, groups: *const evs_group, count: usize) -> Status {
    guard(|| {
        with::<G>(handle, |instance| {
            // SAFETY: the caller's pointer.
            let groups = match unsafe { groups_of(groups, count) } {
                Ok(groups) if groups.len() <= GROUPS_MAX => groups,
                Ok(_) => return Status::InvalidParam,
                Err(error) => return error,
            };
            let Some(mut joined) = instance.connection.lock_checked(&instance.joined) else { return Status::TryAgain };
            let error = answer(instance.call(request::kind::EVS_LEAVE, &request::evs_groups(&groups)));
            if matches!(error, Status::Ok | Status::NotExist) {
                joined.leave(&groups);
                instance.groups.store(joined.count(), Ordering::Relaxed);
            }
            error
        })
    })
}

fn answer(result: Result<(Status, Vec<u8>), Status>) -> Status {
    result.map_or_else(|error| error, |(error, _)| error)
}

/// Local node and members of the configuration told last, as many as fit, in the generation's own
/// type of a node. `room` says how many fit into `members` and gets how many are in it, in the
/// generation's own type of a count; the other two may be NULL.
pub unsafe fn membership<G: Generation, N, C: Copy + TryInto<usize> + TryFrom<usize>>(
    handle: u64,
    local: *mut N,
    members: *mut N,
    room: *mut C,
    node: impl Fn(&Instance<G>, u32) -> N,
) -> Status {
    guard(|| {
        with::<G>(handle, |instance| {
            if room.is_null() {
                return Status::InvalidParam;
            }
            // SAFETY: checked for NULL above.
            let Ok(fits) = unsafe { room.read() }.try_into() else { return Status::InvalidParam };
            let (own, all) = match told_last(instance) {
                Ok(answer) => answer,
                Err(error) => return error,
            };
            let fits = all.len().min(fits);
            if !local.is_null() {
                // SAFETY: checked for NULL.
                unsafe { local.write(node(instance, own.0)) };
            }
            if !members.is_null() {
                for (at, member) in all.iter().take(fits).enumerate() {
                    // SAFETY: the program's list has room for so many.
                    unsafe { members.add(at).write(node(instance, member.0)) };
                }
            }
            let Ok(fits) = fits.try_into() else { return Status::Library };
            // SAFETY: checked for NULL above.
            unsafe { room.write(fits) };
            Status::Ok
        })
    })
}

fn told_last<G: Generation>(instance: &Instance<G>) -> Result<(NodeId, Vec<NodeId>), Status> {
    match instance.call(request::kind::EVS_MEMBERSHIP, &[])? {
        (Status::Ok, body) => reply::decode_evs_membership(&body).map_err(|_| Status::Library),
        (error, _) => Err(error),
    }
}
