//! Sending: one record for a message up to the atomic limit, pieces for a larger one.

use evensong_client::cpg;
use evensong_proto::{Guarantee, Status};
use evensong_runtime::{guard, guard_quick};

use crate::instance::{with, Generation, Instance};

/// The guarantee of a C value; values that mean nothing count as agreed, as in the original.
pub(crate) fn guarantee(number: u32) -> Guarantee {
    match number {
        0 => Guarantee::Unordered,
        1 => Guarantee::Fifo,
        3 => Guarantee::Safe,
        _ => Guarantee::Agreed,
    }
}

/// Sends a message to the group that the handle is in. Entries of the array with an address and a
/// length describe readable memory. `outside`: what a handle that is in no group is told; without
/// it the daemon decides.
pub unsafe fn mcast_joined<G: Generation>(
    handle: u64,
    guarantee: u32,
    iov: *const libc::iovec,
    iov_len: usize,
    outside: Option<Status>,
) -> Status {
    guard_quick(|| {
        with::<G>(handle, |instance| {
            if let Some(error) = outside.filter(|_| !instance.is_joined()) {
                return error;
            }
            let parts = match (iov.is_null(), iov_len) {
                (_, 0) => &[],
                (true, _) => return Status::InvalidParam,
                (_, len) if len > isize::MAX as usize / size_of::<libc::iovec>() => return Status::InvalidParam,
                // SAFETY: an array of that many entries.
                (false, len) => unsafe { std::slice::from_raw_parts(iov, len) },
            };
            // SAFETY: entries describe readable memory.
            unsafe { mcast(instance, guarantee, parts) }
        })
    })
}

/// The same, for what a generation sends itself.
pub unsafe fn mcast<G: Generation>(instance: &Instance<G>, number: u32, iov: &[libc::iovec]) -> Status {
    let mut total = 0usize;
    for part in iov {
        if part.iov_base.is_null() && part.iov_len != 0 {
            return Status::InvalidParam;
        }
        match total.checked_add(part.iov_len) {
            Some(sum) => total = sum,
            None => return Status::TooBig,
        }
    }
    let guarantee = guarantee(number);
    if total > instance.connection.max_atomic() as usize {
        // The pieces wait, sleep and take long, so cancellation has to be held off.
        // SAFETY: the caller's promise.
        let send = || unsafe { instance.fragmenter.send(&instance.connection, guarantee, total, iov) };
        return guard(|| send().err().unwrap_or(Status::Ok));
    }
    // SAFETY: the caller's promise; entries without an address have length 0.
    unsafe { cpg::send_atomic(&instance.connection, guarantee, total as u32, iov) }.err().unwrap_or(Status::Ok)
}
