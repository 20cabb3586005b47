//! Sends the messages of `cpg_mcast_joined` and `cpg_zcb_mcast_joined`.

use std::io::IoSlice;

use evensong_connection::{cpg, Connection};
use evensong_proto::{Guarantee, Status};
use evensong_runtime::arguments::to_result;
use evensong_runtime::{catch_panics, guard, with_iovecs};

use crate::instance::{with, Generation};

/// Sends a message to the handle's group. Each non-empty entry of `iov` must describe readable memory.
///
/// `not_joined` is the error for a handle that is in no group. With `None`, the message goes to the daemon anyway.
pub unsafe fn mcast_joined<G: Generation>(
    handle: u64,
    guarantee: u32,
    iov: *const libc::iovec,
    iov_len: usize,
    not_joined: Option<Status>,
) -> Status {
    catch_panics(|| {
        with::<G>(handle, |instance| {
            if let Some(error) = not_joined {
                if !instance.is_joined() {
                    return error;
                }
            }
            // SAFETY: the caller guarantees that the pointers are valid.
            unsafe { mcast(&instance.connection, guarantee, iov, iov_len) }
        })
    })
}

/// As [`mcast_joined`], on a connection. `number` is the guarantee, a `cpg_guarantee_t` value.
pub(crate) unsafe fn mcast(connection: &Connection, number: u32, iov: *const libc::iovec, iov_len: usize) -> Status {
    let send = |message: &[IoSlice<'_>], len: usize| {
        let guarantee = Guarantee::from_c(number);
        if len > connection.max_atomic() as usize {
            return send_large(connection, guarantee, message);
        }
        cpg::send(connection, guarantee, message)
    };
    // SAFETY: the caller guarantees that the pointers are valid.
    let sent = unsafe { with_iovecs(iov, iov_len, send) };
    status_of(sent)
}

/// Sends a message in fragments. That may sleep, which is a cancellation point, so this function disables thread
/// cancellation through `guard`.
#[cold]
fn send_large(connection: &Connection, guarantee: Guarantee, message: &[IoSlice<'_>]) -> Result<(), Status> {
    let status = guard(|| status_of(cpg::send(connection, guarantee, message)));
    to_result(status)
}

#[inline(always)]
fn status_of(sent: Result<(), Status>) -> Status {
    match sent {
        Ok(()) => Status::Ok,
        Err(status) => status,
    }
}
