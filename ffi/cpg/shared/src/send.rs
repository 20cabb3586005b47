//! Sending: one record for a message up to the atomic limit, pieces for a larger one.

use std::time::Duration;

use evensong_client::{guard, guard_quick};
use evensong_proto::{request, Guarantee, Part, Status};

use crate::instance::{with, Generation, Instance};

/// How often the sending of a piece is tried again, and how long apart, as in the original.
const RETRIES: u32 = 100;
const RETRY_AFTER: Duration = Duration::from_millis(10);

/// The guarantee of a C value; values that mean nothing count as agreed, as in the original.
fn guarantee(number: u32) -> Guarantee {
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
        return guard(|| unsafe { mcast_pieces(instance, guarantee, total, iov) });
    }
    let (kind, flags) = (request::kind::CPG_MCAST, request::mcast_flags(guarantee));
    // SAFETY: the caller's promise; entries without an address have length 0.
    let lent = unsafe { instance.connection.lend(kind, flags, iov, total as u32) };
    // SAFETY: as above.
    match lent.unwrap_or_else(|| unsafe { instance.connection.send(kind, flags, 0, &[], iov) }) {
        Ok(()) => Status::Ok,
        Err(error) => error,
    }
}

/// # Safety
/// As [`mcast`].
unsafe fn mcast_pieces<G: Generation>(
    instance: &Instance<G>,
    guarantee: Guarantee,
    total: usize,
    iov: &[libc::iovec],
) -> Status {
    let Ok(announced) = u32::try_from(total) else { return Status::TooBig };
    let limit = instance.connection.max_atomic() as usize;
    let Some(_whole) = instance.connection.hold(&instance.large) else { return Status::TryAgain };
    if let Err(error) = instance.connection.may_send() {
        return error;
    }
    let mut cursor = Cursor { iov, offset: 0 };
    let mut sent = 0;
    while sent < total {
        let (piece, len) = cursor.next(limit);
        let part = match sent {
            0 => Part::First,
            _ if sent + len == total => Part::Last,
            _ => Part::Continued,
        };
        let flags = request::partial_flags(guarantee, part);
        // SAFETY: parts of the caller's entries.
        let error = unsafe { send_piece(instance, flags, announced, &piece) };
        if error != Status::Ok {
            return error;
        }
        sent += len;
    }
    Status::Ok
}

/// # Safety
/// As [`mcast`].
unsafe fn send_piece<G: Generation>(instance: &Instance<G>, flags: u16, total: u32, piece: &[libc::iovec]) -> Status {
    for _ in 0..RETRIES {
        // SAFETY: the caller's promise.
        let answer = unsafe { instance.connection.call(request::kind::CPG_PARTIAL_MCAST, flags, total, &[], piece) };
        match answer.map_or_else(|error| error, |(error, _)| error) {
            Status::TryAgain => std::thread::sleep(RETRY_AFTER),
            error => return error,
        }
    }
    Status::TryAgain
}

/// Walks through the entries in pieces.
struct Cursor<'a> {
    iov: &'a [libc::iovec],
    /// Bytes of the first entry that are done.
    offset: usize,
}

impl Cursor<'_> {
    /// The next piece, of `limit` bytes unless fewer are left, and its length.
    fn next(&mut self, limit: usize) -> (Vec<libc::iovec>, usize) {
        let mut piece = Vec::new();
        let mut len = 0;
        while let Some((first, rest)) = self.iov.split_first() {
            let take = (first.iov_len - self.offset).min(limit - len);
            if take > 0 {
                let iov_base = first.iov_base.wrapping_byte_add(self.offset);
                piece.push(libc::iovec { iov_base, iov_len: take });
                len += take;
                self.offset += take;
            }
            if self.offset < first.iov_len {
                break;
            }
            self.iov = rest;
            self.offset = 0;
        }
        (piece, len)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cut(parts: &[&[u8]], limit: usize) -> Vec<Vec<u8>> {
        let iov: Vec<libc::iovec> = parts
            .iter()
            .map(|part| libc::iovec { iov_base: part.as_ptr().cast_mut().cast(), iov_len: part.len() })
            .collect();
        let mut cursor = Cursor { iov: &iov, offset: 0 };
        let mut out = Vec::new();
        loop {
            let (piece, len) = cursor.next(limit);
            if len == 0 {
                return out;
            }
            let mut bytes = Vec::new();
            for part in &piece {
                // SAFETY: the entries are parts of `parts`.
                bytes
                    .extend_from_slice(unsafe { std::slice::from_raw_parts(part.iov_base.cast::<u8>(), part.iov_len) });
            }
            assert_eq!(bytes.len(), len);
            out.push(bytes);
        }
    }

    #[test]
    fn pieces_go_over_the_ends_of_entries() {
        assert_eq!(cut(&[b"ab", b"", b"cdefg", b"h"], 3), [&b"abc"[..], b"def", b"gh"]);
        assert_eq!(cut(&[b"abcdef"], 3), [b"abc", b"def"]);
        assert!(cut(&[b"", b""], 3).is_empty());
    }
}
