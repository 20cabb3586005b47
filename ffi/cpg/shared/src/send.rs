//! Sends the messages of C callers.

use std::io::IoSlice;

use evensong_connection::{cpg, Connection};
use evensong_proto::{Guarantee, Status};
use evensong_runtime::arguments::done;
use evensong_runtime::{guard, guard_quick, with_iovecs};

use crate::instance::{with, Generation};

/// Sends a message to the handle's group. Entries of the array with an address and a length describe readable memory.
/// `outside` is the error for a handle that is in no group; without it the daemon decides.
pub unsafe fn mcast_joined<G: Generation>(
    handle: u64,
    guarantee: u32,
    iov: *const libc::iovec,
    iov_len: usize,
    outside: Option<Status>,
) -> Status {
    guard_quick(|| {
        with::<G>(handle, |instance| match outside.filter(|_| !instance.is_joined()) {
            Some(error) => error,
            // SAFETY: this function's contract.
            None => unsafe { mcast(&instance.connection, guarantee, iov, iov_len) },
        })
    })
}

/// As [`mcast_joined`], on a connection.
pub(crate) unsafe fn mcast(connection: &Connection, number: u32, iov: *const libc::iovec, iov_len: usize) -> Status {
    let send = |message: &[IoSlice<'_>], len: usize| match len > connection.max_atomic() as usize {
        false => cpg::send(connection, Guarantee::from_c(number), message),
        true => send_large(connection, Guarantee::from_c(number), message),
    };
    // SAFETY: this function's contract.
    unsafe { with_iovecs(iov, iov_len, send) }.err().unwrap_or(Status::Ok)
}

/// Sending fragments may sleep, so cancellation must be disabled.
#[cold]
fn send_large(connection: &Connection, guarantee: Guarantee, message: &[IoSlice<'_>]) -> Result<(), Status> {
    done(guard(|| cpg::send(connection, guarantee, message).err().unwrap_or(Status::Ok)))
}
