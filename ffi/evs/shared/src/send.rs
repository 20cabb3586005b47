//! Sends the messages of C callers. One above the limits gets `CS_ERR_INVALID_PARAM`, as in corosync.

use std::io::IoSlice;
use std::sync::atomic::Ordering;

use evensong_connection::evs;
use evensong_proto::ids::EvsGroup;
use evensong_proto::{request, Guarantee, Status};
use evensong_runtime::{guard_quick, with_iovecs};
use libc::iovec;

use crate::calls::groups_of;
use crate::instance::{with, Generation, Instance};
use crate::types::evs_group;

/// Sends to the handle's groups. Entries of the array with an address and a length describe readable memory.
pub unsafe fn mcast_joined<G: Generation>(handle: u64, guarantee: u32, iov: *const iovec, iov_len: usize) -> Status {
    // SAFETY: this function's contract.
    guard_quick(|| with::<G>(handle, |instance| unsafe { send(instance, guarantee, None, iov, iov_len) }))
}

/// Sends to the given groups, joined or not. The array is as for [`mcast_joined`].
pub unsafe fn mcast_groups<G: Generation>(
    handle: u64,
    guarantee: u32,
    groups: *const evs_group,
    count: usize,
    iov: *const iovec,
    iov_len: usize,
) -> Status {
    guard_quick(|| {
        // SAFETY: this function's contract.
        with::<G>(handle, |instance| unsafe {
            match groups_of(groups, count) {
                Ok(groups) => send(instance, guarantee, Some(&groups), iov, iov_len),
                Err(error) => error,
            }
        })
    })
}

/// # Safety
/// As [`mcast_joined`].
#[inline(always)]
unsafe fn send<G: Generation>(
    instance: &Instance<G>,
    number: u32,
    groups: Option<&[EvsGroup]>,
    iov: *const iovec,
    iov_len: usize,
) -> Status {
    let send = |message: &[IoSlice<'_>], len| {
        // The daemon adds the joined groups to the message.
        if groups.is_none() && !request::evs_fits(instance.groups.load(Ordering::Relaxed), len) {
            return Err(Status::TooBig);
        }
        evs::send(&instance.connection, Guarantee::from_c(number), groups, message)
    };
    // SAFETY: this function's contract.
    match unsafe { with_iovecs(iov, iov_len, send) } {
        Ok(()) => Status::Ok,
        Err(Status::TooBig) => Status::InvalidParam,
        Err(error) => error,
    }
}
