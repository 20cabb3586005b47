//! Sending. What is larger than the limits gets `CS_ERR_INVALID_PARAM`, as in the original.

use std::sync::atomic::Ordering;

use evensong_proto::ids::EvsGroup;
use evensong_proto::{request, Guarantee, Status};
use evensong_runtime::guard_quick;
use libc::iovec;

use crate::calls::{entries, groups_of};
use crate::instance::{with, Generation, Instance};
use crate::types::evs_group;

/// The guarantee of a C value; values that mean nothing count as agreed, as in the original.
fn guarantee(number: u32) -> Guarantee {
    match number {
        0 => Guarantee::Unordered,
        1 => Guarantee::Fifo,
        3 => Guarantee::Safe,
        _ => Guarantee::Agreed,
    }
}

/// Sends to the groups that the handle is in. Entries of the array with an address and a length
/// describe readable memory.
pub unsafe fn mcast_joined<G: Generation>(handle: u64, guarantee: u32, iov: *const iovec, iov_len: usize) -> Status {
    guard_quick(|| {
        with::<G>(handle, |instance| {
            // SAFETY: the caller's pointer.
            match unsafe { entries(iov, iov_len) } {
                // SAFETY: entries describe readable memory.
                Ok(parts) => unsafe { send(instance, request::kind::EVS_MCAST_JOINED, guarantee, &[], parts) },
                Err(error) => error,
            }
        })
    })
}

/// Sends to the groups named here, joined or not. The array is as for [`mcast_joined`].
pub unsafe fn mcast_groups<G: Generation>(
    handle: u64,
    guarantee: u32,
    groups: *const evs_group,
    count: usize,
    iov: *const iovec,
    iov_len: usize,
) -> Status {
    guard_quick(|| {
        with::<G>(handle, |instance| {
            // SAFETY: the caller's pointers.
            let (groups, parts) = unsafe { (groups_of(groups, count), entries(iov, iov_len)) };
            match (groups, parts) {
                // SAFETY: entries describe readable memory.
                (Ok(groups), Ok(parts)) => unsafe {
                    send(instance, request::kind::EVS_MCAST_GROUPS, guarantee, &groups, parts)
                },
                (Err(error), _) | (_, Err(error)) => error,
            }
        })
    })
}

/// # Safety
/// Every entry of `iov` with an address and a length describes readable memory.
unsafe fn send<G: Generation>(
    instance: &Instance<G>,
    kind: u16,
    number: u32,
    groups: &[EvsGroup],
    iov: &[iovec],
) -> Status {
    let mut total = 0usize;
    for part in iov {
        total = total.saturating_add(part.iov_len);
        if part.iov_base.is_null() && part.iov_len != 0 {
            return Status::InvalidParam;
        }
    }
    let carried = match kind {
        request::kind::EVS_MCAST_JOINED => instance.groups.load(Ordering::Relaxed),
        _ => groups.len(),
    };
    if total > instance.connection.max_atomic() as usize || !request::evs_fits(carried, total) {
        return Status::InvalidParam;
    }
    let a = groups.len() as u32;
    let head = if groups.is_empty() { Vec::new() } else { request::evs_groups(groups) };
    let flags = request::mcast_flags(guarantee(number));
    // SAFETY: the caller's promise; entries without an address have length 0.
    match unsafe { instance.connection.send(kind, flags, a, &head, iov) } {
        Ok(()) => Status::Ok,
        Err(error) => error,
    }
}
