//! One of the two sockets of an openais client: splits its input into requests and queues its output.

use std::io::{self, ErrorKind, Read};
use std::net::Shutdown;
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::rc::Rc;

use nix::sys::epoll::{Epoll, EpollEvent, EpollFlags};

use super::codec::{Headers, Malformed};
use super::outbox::Outbox;
use crate::failures::Operation;
use crate::ipc::fault::Fault;
use crate::ipc::shared::{is_closed, send, INPUT};
use crate::log;
use crate::sys::socket::peer_has_read_all;

/// The most bytes to read while the size of a request is still unknown.
const READ_AHEAD: usize = 16 * 1024;
/// Most bytes of replies that may wait behind a full socket. The libraries make one call at a time.
const REPLIES_MAX: usize = 64 * 1024;

/// A non-blocking socket with its buffers.
#[derive(Debug)]
pub struct Channel {
    stream: UnixStream,
    headers: Headers,
    /// Its key in the connection's epoll set.
    key: u64,
    /// Whether the socket may have input.
    pub readable: bool,
    awaits_space: bool,
    /// Whether the last write has failed although the socket was not full, so that no `EPOLLOUT` may follow.
    has_failed: bool,
    closed: bool,
    /// Starts with the oldest request; `filled` bytes are valid.
    input: Rc<Vec<u8>>,
    filled: usize,
    pub outbox: Outbox,
    /// Bytes of replies since the outbox was last empty.
    replies: usize,
    /// Bytes that the client left unread in the socket, and will read as the start of its next reply.
    surplus: usize,
    /// The rest of a reply, held back until a probe shows which form the client expects. See `reply`.
    withheld: Option<Vec<u8>>,
}

impl Channel {
    pub fn new(stream: UnixStream, headers: Headers, surplus: usize, epoll: &Epoll, key: u64) -> io::Result<Channel> {
        epoll.add(&stream, EpollEvent::new(INPUT, key))?;
        Ok(Channel {
            stream,
            headers,
            key,
            readable: false,
            awaits_space: false,
            has_failed: false,
            closed: false,
            input: Rc::default(),
            filled: 0,
            outbox: Outbox::default(),
            replies: 0,
            surplus,
            withheld: None,
        })
    }

    /// Reads until a request is complete and returns its size; `None` if the socket runs out of input first.
    pub fn receive(&mut self) -> Result<Option<usize>, Malformed> {
        loop {
            let size = self.headers.request_size(&self.input[..self.filled])?;
            let complete = size.filter(|size| *size <= self.filled);
            if complete.is_some() || !self.readable {
                return Ok(complete);
            }
            let (input, end) = (Rc::make_mut(&mut self.input), size.unwrap_or(READ_AHEAD));
            if input.len() < end {
                input.reserve_exact(end - input.len());
                input.resize(end, 0);
            }
            match self.stream.read(&mut input[self.filled..end]) {
                Ok(count @ 1..) => {
                    self.filled += count;
                    // A short read has emptied the socket.
                    self.readable = self.filled == end;
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock => self.readable = false,
                Ok(0) if self.filled > 0 => return Err(Malformed::Truncated(self.filled)),
                _ => {
                    self.readable = false;
                    self.hang_up();
                }
            }
        }
    }

    /// The buffer that starts with the received request.
    pub fn input(&self) -> &Rc<Vec<u8>> {
        &self.input
    }

    /// Drops the received request.
    pub fn consume(&mut self, size: usize) {
        if size < self.filled {
            // The remaining bytes move to a new buffer, because the server may still hold the old one. At most
            // `READ_AHEAD` bytes are copied.
            self.input = Rc::new(self.input[size..self.filled].to_vec());
        }
        self.filled -= size;
    }

    /// Queues a reply.
    ///
    /// The reply to `evs_membership_get` has a short and a long form, and the request does not show which one the
    /// library expects. For that reply, `short` is the length of the short form, and the client at first gets only that
    /// many bytes plus one, as a probe. A client that expects the long form reads the extra byte at once, and then gets
    /// the rest. A client that expects the short form sends its next request first, and later reads the byte as part of
    /// the next reply's size field. That is harmless, because the library ignores this field. Neither case depends on
    /// timing.
    pub fn reply(&mut self, reply: &[u8], short: Option<usize>) -> Result<(), Fault> {
        self.replies = reply.len() + if self.outbox.is_empty() { 0 } else { self.replies };
        if self.replies > REPLIES_MAX {
            return Err(Fault::invalid("it sends requests without reading the replies"));
        }
        let (now, later) = reply.split_at(short.map_or(reply.len(), |short| short + 1));
        self.outbox.push(&now[std::mem::take(&mut self.surplus)..], &[]);
        self.withheld = short.map(|_| later.to_vec());
        Ok(())
    }

    /// Ends a probe if the client has shown which form it reads; true for the short form.
    pub fn resolve_probe(&mut self) -> Result<Option<bool>, Malformed> {
        if self.withheld.is_none() {
            return Ok(None);
        }
        // `probe_read` must be determined before the socket is read below. A client that expects the short form also
        // reads the probe byte, but only after it has sent its next request. In this order, the read finds that
        // request, and the client is not mistaken for one that expects the long form.
        let probe_read = self.outbox.is_empty() && peer_has_read_all(self.stream.as_fd());
        self.readable = true;
        self.receive()?;
        let short = self.filled > 0;
        let Some(rest) = self.withheld.take_if(|_| short || probe_read) else { return Ok(None) };
        if short {
            self.surplus = 1;
        } else {
            self.outbox.push(&rest, &[]);
        }
        Ok(Some(short))
    }

    /// Writes what the socket accepts. Asks `epoll` to report free space in the socket if output remains, if the rest
    /// of a reply is withheld, or if `more` is true because further events wait in the backlog.
    pub fn flush(&mut self, epoll: &Epoll, more: bool) {
        let error = self.outbox.drain(|bytes| send(&self.stream, bytes)).err();
        self.has_failed = error.as_ref().is_some_and(|error| !is_closed(error));
        if error.as_ref().is_some_and(is_closed) {
            self.hang_up();
            self.outbox = Outbox::default();
        }
        let awaits_space = more || !self.outbox.is_empty() || self.withheld.is_some();
        if std::mem::replace(&mut self.awaits_space, awaits_space) != awaits_space {
            let flags = if awaits_space { INPUT | EpollFlags::EPOLLOUT } else { INPUT };
            if log::ok_or_report(Operation::Poll, epoll.modify(&self.stream, &mut EpollEvent::new(flags, self.key)))
                .is_none()
            {
                self.hang_up();
            }
        }
    }

    pub fn has_failed(&self) -> bool {
        self.has_failed
    }

    /// Ends the stream. Both the client and epoll see a hang-up, which is also how I/O errors surface.
    pub fn hang_up(&mut self) {
        // The socket is shut down only once, because every further shutdown would make the descriptor ready again.
        if !std::mem::replace(&mut self.closed, true) {
            let _peer_may_be_gone = self.stream.shutdown(Shutdown::Both);
        }
    }
}
