//! Multicast: one record for a message up to the atomic size, fragments for a larger one.

use std::time::Duration;

use evensong_proto::{request, Guarantee, Part, Status};

use crate::{Connection, Known};

/// Attempts to send one fragment, and the pause between them, as in corosync.
const RETRIES: u32 = 100;
const RETRY_AFTER: Duration = Duration::from_millis(10);

/// Sends a message of at most [`Connection::max_atomic`] bytes, through a zero-copy buffer if possible.
///
/// # Safety
/// Every entry of `iov` describes readable memory or has length 0, and the lengths add up to `len`.
#[inline]
pub unsafe fn send_atomic(
    connection: &Connection,
    guarantee: Guarantee,
    len: u32,
    iov: &[libc::iovec],
) -> Result<(), Status> {
    let (kind, flags) = (request::kind::CPG_MCAST, request::mcast_flags(guarantee));
    // SAFETY: both calls have this function's contract.
    unsafe { connection.lend(kind, flags, iov, len).unwrap_or_else(|| connection.send(kind, flags, 0, &[], iov)) }
}

/// Sends the large messages of one connection, one at a time: their fragments must not interleave.
pub struct Fragmenter(Known<()>);

impl Default for Fragmenter {
    fn default() -> Fragmenter {
        Fragmenter(Known::new(()))
    }
}

impl Fragmenter {
    /// Sends a message larger than [`Connection::max_atomic`]. Sleeps under backpressure, which is a
    /// cancellation point.
    ///
    /// # Safety
    /// Every entry of `iov` describes readable memory or has length 0, and the lengths add up to `total`.
    pub unsafe fn send(
        &self,
        connection: &Connection,
        guarantee: Guarantee,
        total: usize,
        iov: &[libc::iovec],
    ) -> Result<(), Status> {
        let announced = u32::try_from(total).map_err(|_| Status::TooBig)?;
        let limit = connection.max_atomic() as usize;
        let _exclusive = connection.hold(&self.0).ok_or(Status::TryAgain)?;
        connection.may_send()?;
        let mut cursor = Cursor { iov, offset: 0 };
        let mut sent = 0;
        while sent < total {
            let (fragment, len) = cursor.next(limit);
            let part = match sent {
                0 => Part::First,
                _ if sent + len == total => Part::Last,
                _ => Part::Continued,
            };
            // SAFETY: the fragment consists of parts of the caller's entries.
            unsafe { send_fragment(connection, request::partial_flags(guarantee, part), announced, &fragment) }?;
            sent += len;
        }
        Ok(())
    }
}

/// # Safety
/// Every entry of `fragment` describes readable memory.
unsafe fn send_fragment(
    connection: &Connection,
    flags: u16,
    total: u32,
    fragment: &[libc::iovec],
) -> Result<(), Status> {
    for _ in 0..RETRIES {
        // SAFETY: the call has this function's contract.
        let reply = unsafe { connection.call(request::kind::CPG_PARTIAL_MCAST, flags, total, &[], fragment) };
        match reply.map_or_else(|error| error, |(status, _)| status) {
            Status::Ok => return Ok(()),
            Status::TryAgain => std::thread::sleep(RETRY_AFTER),
            error => return Err(error),
        }
    }
    Err(Status::TryAgain)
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
