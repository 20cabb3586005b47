//! Sends cpg messages: as one record up to `Connection::max_atomic` bytes, and in fragments above that size.

use std::io::IoSlice;
use std::sync::atomic::Ordering;
use std::time::Duration;

use evensong_proto::request::{self, kind};
use evensong_proto::{fallible, Guarantee, Part, RecordHeader, Status, LOAN_LEAST};
use evensong_shm::zero_copy::Block;

use crate::requests::{total_len, Request};
use crate::Connection;

/// The number of attempts to send one fragment, and the pause between them, as in corosync.
const RETRIES: u32 = 100;
const RETRY_AFTER: Duration = Duration::from_millis(10);

/// Sends the concatenation of `message` to the connection's group. [`Status::TryAgain`] under backpressure.
///
/// Above [`Connection::max_atomic`] bytes the call waits for the daemon and may sleep, which is a cancellation point.
#[inline(always)]
pub fn send(connection: &Connection, guarantee: Guarantee, message: &[IoSlice<'_>]) -> Result<(), Status> {
    let len = total_len(message)?;
    if len > connection.max_atomic() {
        return send_fragments(connection, guarantee, len, message);
    }
    send_atomic::<true>(connection, guarantee, len, message)
}

/// As [`send`], but does not wait for space in the request ring buffer, and returns [`Status::TooBig`] above
/// [`Connection::max_atomic`] bytes.
#[inline(always)]
pub fn try_send(connection: &Connection, guarantee: Guarantee, message: &[IoSlice<'_>]) -> Result<(), Status> {
    let len = Some(total_len(message)?).filter(|len| *len <= connection.max_atomic()).ok_or(Status::TooBig)?;
    send_atomic::<false>(connection, guarantee, len, message)
}

#[inline(always)]
fn enqueue<const WAITS: bool>(connection: &Connection, request: Request<'_>) -> Result<(), Status> {
    match WAITS {
        true => connection.requests.send(&connection.channel, request),
        false => connection.requests.send_now(&connection.channel, request),
    }
}

#[inline(always)]
fn send_atomic<const WAITS: bool>(
    connection: &Connection,
    guarantee: Guarantee,
    len: u32,
    message: &[IoSlice<'_>],
) -> Result<(), Status> {
    let (channel, flags) = (&connection.channel, request::mcast_flags(guarantee));
    if len >= LOAN_LEAST && channel.control().zero_copy_enabled().load(Ordering::Relaxed) != 0 {
        if let Some(block) = connection.zero_copy.allocate(channel, len) {
            return send_in_block::<WAITS>(connection, flags, block, message);
        }
    }
    let header = RecordHeader { len, kind: kind::CPG_MCAST, flags, a: 0, b: 0 };
    enqueue::<WAITS>(connection, Request { header, arguments: &[], message })
}

/// Copies a message into a zero-copy block, and sends a request that names the block. A later event returns the block
/// to the client.
fn send_in_block<const WAITS: bool>(
    connection: &Connection,
    flags: u16,
    block: Block,
    message: &[IoSlice<'_>],
) -> Result<(), Status> {
    let (channel, mut at) = (&connection.channel, block.at);
    for part in message {
        channel.memory.write(channel.memory.zero_copy(), at, part);
        at += part.len() as u32;
    }
    let sent = enqueue::<WAITS>(connection, block_request(flags, block));
    // Only `TryAgain` guarantees that the daemon has not seen the request. After any other error the daemon may still
    // deliver the block, so the block must not be reused.
    if sent == Err(Status::TryAgain) {
        connection.zero_copy.free(channel, block);
    }
    sent
}

/// The request for a message in the zero-copy area.
#[inline]
pub(super) fn block_request(flags: u16, Block { at, len }: Block) -> Request<'static> {
    let header = RecordHeader { len: 0, kind: kind::CPG_MCAST, flags: flags | request::LENT, a: at, b: len };
    Request { header, arguments: &[], message: &[] }
}

#[cold]
fn send_fragments(
    connection: &Connection,
    guarantee: Guarantee,
    total: u32,
    message: &[IoSlice<'_>],
) -> Result<(), Status> {
    let _exclusive = connection.lock_checked(&connection.fragmenting).ok_or(Status::TryAgain)?;
    connection.requests.check_pause(&connection.channel)?;
    let _claim = connection.requests.precedence.claim();
    let mut fragments = Fragments { parts: message, offset: 0, limit: connection.max_atomic() as usize }.peekable();
    let mut part = Part::First;
    while let Some(fragment) = fragments.next() {
        if fragments.peek().is_none() {
            part = Part::Last;
        }
        let flags = request::partial_flags(guarantee, part);
        send_fragment(connection, Request::new(kind::CPG_PARTIAL_MCAST, flags, total, &[], &fragment?)?)?;
        part = Part::Continued;
    }
    Ok(())
}

fn send_fragment(connection: &Connection, request: Request<'_>) -> Result<(), Status> {
    for _ in 0..RETRIES {
        // Only the daemon's refusal of the fragment itself is retried here, not that of a barrier.
        match connection.calls.call(&connection.channel, &connection.requests, request)?.0 {
            Status::Ok => return Ok(()),
            Status::TryAgain => std::thread::sleep(RETRY_AFTER),
            error => return Err(error),
        }
    }
    Err(Status::TryAgain)
}

/// Splits a message into fragments of `limit` bytes. The last fragment may be shorter.
struct Fragments<'a> {
    parts: &'a [IoSlice<'a>],
    /// The number of bytes of `parts[0]` that are already in earlier fragments.
    offset: usize,
    limit: usize,
}

impl<'a> Iterator for Fragments<'a> {
    type Item = Result<Vec<IoSlice<'a>>, Status>;

    fn next(&mut self) -> Option<Self::Item> {
        let (mut fragment, mut space) = (Vec::new(), self.limit);
        while let Some((first, rest)) = self.parts.split_first() {
            let len = (first.len() - self.offset).min(space);
            if len > 0 {
                if let Err(error) = fallible::push(&mut fragment, IoSlice::new(&first[self.offset..][..len])) {
                    return Some(Err(error));
                }
                space -= len;
                self.offset += len;
            }
            if self.offset < first.len() {
                break;
            }
            (self.parts, self.offset) = (rest, 0);
        }
        (!fragment.is_empty()).then_some(Ok(fragment))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split(parts: &[&[u8]], limit: usize) -> Vec<Vec<u8>> {
        let parts: Vec<_> = parts.iter().map(|part| IoSlice::new(part)).collect();
        let concat = |fragment: Vec<IoSlice<'_>>| fragment.iter().flat_map(|part| part.to_vec()).collect();
        Fragments { parts: &parts, offset: 0, limit }.map(|fragment| concat(fragment.expect("memory"))).collect()
    }

    #[test]
    fn fragments_span_parts() {
        assert_eq!(split(&[b"ab", b"", b"cdefg", b"h"], 3), [&b"abc"[..], b"def", b"gh"]);
        assert_eq!(split(&[b"abcdef", b""], 3), [b"abc", b"def"]);
        assert!(split(&[b"", b""], 3).is_empty());
    }
}
