//! Sends the messages of `evs_mcast_joined` and `evs_mcast_groups`. An oversized message gives `CS_ERR_INVALID_PARAM`,
//! as in corosync.

use std::io::IoSlice;
use std::sync::atomic::Ordering;

use evensong_connection::evs;
use evensong_proto::ids::EvsGroup;
use evensong_proto::{request, Guarantee, Status};
use evensong_runtime::{catch_panics, with_iovecs};
use libc::iovec;

use crate::calls::groups_of;
use crate::instance::{with, Generation, Instance};
use crate::types::evs_group;

/// Sends a message to the handle's groups. Each non-empty entry of `iov` must describe readable memory.
pub unsafe fn mcast_joined<G: Generation>(handle: u64, guarantee: u32, iov: *const iovec, iov_len: usize) -> Status {
    // SAFETY: the caller guarantees that the pointers are valid.
    catch_panics(|| with::<G>(handle, |instance| unsafe { send(instance, guarantee, None, iov, iov_len) }))
}

/// Sends a message to the given groups, which need not be joined. `iov` is as for [`mcast_joined`].
pub unsafe fn mcast_groups<G: Generation>(
    handle: u64,
    guarantee: u32,
    groups: *const evs_group,
    count: usize,
    iov: *const iovec,
    iov_len: usize,
) -> Status {
    catch_panics(|| {
        // SAFETY: the caller guarantees that the pointers are valid.
        with::<G>(handle, |instance| unsafe {
            match groups_of(groups, count) {
                Ok(groups) => send(instance, guarantee, Some(&groups), iov, iov_len),
                Err(error) => error,
            }
        })
    })
}

/// Sends a message to `groups`, or to the joined groups if `groups` is `None`. `number` is the `evs_guarantee_t` value.
///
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
        // The daemon adds the names of the joined groups to the message, so they count against the size limit.
        if groups.is_none() && !request::evs_fits(instance.groups.load(Ordering::Relaxed), len) {
            return Err(Status::TooBig);
        }
        evs::send(&instance.connection, Guarantee::from_c(number), groups, message)
    };
    // SAFETY: the caller guarantees that the pointers are valid.
    match unsafe { with_iovecs(iov, iov_len, send) } {
        Ok(()) => Status::Ok,
        Err(Status::TooBig) => Status::InvalidParam,
        Err(error) => error,
    }
}
