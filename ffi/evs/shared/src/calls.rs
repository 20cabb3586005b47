//! The libevs calls other than sending and dispatch: connecting, handle properties, joining, leaving and membership
//! queries. `G` selects the ABI version of the library.

use std::ffi::{c_int, c_void};
use std::sync::atomic::Ordering;

use evensong_connection::{Connection, Service};
use evensong_proto::ids::{EvsGroup, NodeId};
use evensong_proto::{fallible, reply, request, Status, MAX_BODY};
use evensong_runtime::arguments::array;
use evensong_runtime::{catch_panics, dispatch, guard, heap};

use crate::instance::{with, Generation, Instance};
use crate::types::evs_group;

/// The largest number of groups that fits in one request.
const GROUPS_MAX: usize = MAX_BODY as usize / size_of::<EvsGroup>();

/// Converts a C array of groups. At most `GROUPS_MAX + 1` are read, which is enough for the caller or the daemon to see
/// that there are too many.
///
/// # Safety
/// As [`array()`].
pub(crate) unsafe fn groups_of(start: *const evs_group, len: usize) -> Result<Vec<EvsGroup>, Status> {
    // SAFETY: the caller guarantees that the pointers are valid.
    let groups = unsafe { array(start, len) }?;
    fallible::collect(groups.iter().take(GROUPS_MAX + 1).map(|group| EvsGroup(group.key.map(|byte| byte as u8))))
}

/// Connects to the daemon and stores a new handle. If the daemon is not running, returns `CS_ERR_TRY_AGAIN` like every
/// upstream libevs, because clients retry on that code to wait for the daemon.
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

/// Invalidates a handle and closes its connection. Like corosync, it sends no request to the daemon.
pub fn finalize<G: Generation>(handle: u64) -> Status {
    guard(|| {
        let Some(instance) = G::handles().get(handle) else { return Status::BadHandle };
        if instance.finalized.swap(true, Ordering::AcqRel) {
            return Status::BadHandle;
        }
        G::handles().remove(handle);
        dispatch::close(instance);
        Status::Ok
    })
}

/// The callbacks of a handle.
pub fn callbacks<G: Generation>(handle: u64) -> Result<G, Status> {
    let mut callbacks = Err(Status::BadHandle);
    let error = catch_panics(|| {
        with::<G>(handle, |instance| {
            callbacks = Ok(instance.callbacks);
            Status::Ok
        })
    });
    callbacks.map_err(|_| error)
}

/// Reads a property of a handle and stores it through `out`.
///
/// # Safety
/// `out` is NULL or writable.
unsafe fn get<G: Generation, T>(handle: u64, out: *mut T, property: impl FnOnce(&Instance<G>) -> T) -> Status {
    guard(|| {
        with(handle, |instance| {
            if out.is_null() {
                return Status::InvalidParam;
            }
            // SAFETY: checked for NULL above.
            unsafe { out.write(property(instance)) };
            Status::Ok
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

/// Joins groups. The daemon rejects a request with more than `EVS_JOIN_GROUPS_MAX` groups. A longer list is truncated
/// to one group more than that, which is enough for the daemon to reject it.
pub unsafe fn join<G: Generation>(handle: u64, groups: *const evs_group, count: usize) -> Status {
    guard(|| {
        with::<G>(handle, |instance| {
            // SAFETY: the caller passes NULL or a valid pointer.
            let groups = match heap::may_grow().and_then(|()| unsafe { groups_of(groups, count) }) {
                Ok(groups) => groups,
                Err(error) => return error,
            };
            let sent = &groups[..groups.len().min(request::EVS_JOIN_GROUPS_MAX + 1)];
            let Some(mut joined) = instance.connection.lock_checked(&instance.joined) else { return Status::TryAgain };
            let error = call_with_groups(instance, request::kind::EVS_JOIN, sent);
            if error == Status::Ok {
                joined.join(&groups);
                instance.groups.store(joined.count(), Ordering::Relaxed);
            }
            error
        })
    })
}

/// Leaves groups, stopping at the first one that the handle has not joined.
pub unsafe fn leave<G: Generation>(handle: u64, groups: *const evs_group, count: usize) -> Status {
    guard(|| {
        with::<G>(handle, |instance| {
            // SAFETY: the caller passes NULL or a valid pointer.
            let groups = match unsafe { groups_of(groups, count) } {
                Ok(groups) if groups.len() <= GROUPS_MAX => groups,
                Ok(_) => return Status::InvalidParam,
                Err(error) => return error,
            };
            let Some(mut joined) = instance.connection.lock_checked(&instance.joined) else { return Status::TryAgain };
            let error = call_with_groups(instance, request::kind::EVS_LEAVE, &groups);
            if matches!(error, Status::Ok | Status::NotExist) {
                // `CS_ERR_NOT_EXIST` means that the daemon stopped at a group that the handle had not joined. The
                // handle has still left the groups that come earlier in the list.
                joined.leave(&groups);
                instance.groups.store(joined.count(), Ordering::Relaxed);
            }
            error
        })
    })
}

fn call_with_groups<G: Generation>(instance: &Instance<G>, kind: u16, groups: &[EvsGroup]) -> Status {
    let result = request::try_evs_groups(groups).and_then(|arguments| instance.call(kind, &arguments));
    result.map_or_else(|error| error, |(error, _)| error)
}

/// Stores the local node and as many members of the last reported configuration as fit in `members`.
///
/// On entry, `capacity` holds the number of entries that fit in `members`. On return, it holds the number of members,
/// but no more than it held on entry. `local` and `members` may be NULL. `N` and `C` are the library's C types for a
/// node and a count, and `node` converts a node id to `N`.
pub unsafe fn membership<G: Generation, N, C: Copy + TryInto<usize> + TryFrom<usize>>(
    handle: u64,
    local: *mut N,
    members: *mut N,
    capacity: *mut C,
    node: impl Fn(&Instance<G>, u32) -> N,
) -> Status {
    guard(|| {
        with::<G>(handle, |instance| {
            if capacity.is_null() {
                return Status::InvalidParam;
            }
            // SAFETY: checked for NULL above.
            let Ok(fits) = unsafe { capacity.read() }.try_into() else { return Status::InvalidParam };
            let (own, all) = match query_membership(instance) {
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
                    // SAFETY: the client's list holds at least `fits` entries.
                    unsafe { members.add(at).write(node(instance, member.0)) };
                }
            }
            let Ok(fits) = fits.try_into() else { return Status::Library };
            // SAFETY: checked for NULL above.
            unsafe { capacity.write(fits) };
            Status::Ok
        })
    })
}

fn query_membership<G: Generation>(instance: &Instance<G>) -> Result<(NodeId, Vec<NodeId>), Status> {
    match instance.call(request::kind::EVS_MEMBERSHIP, &[])? {
        (Status::Ok, body) => reply::decode_evs_membership(&body).map_err(|_| Status::Library),
        (error, _) => Err(error),
    }
}
