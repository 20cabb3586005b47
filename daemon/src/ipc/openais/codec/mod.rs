//! The wire formats of openais and of corosync up to 1.4, without I/O.
//!
//! A *frame* is one IPC request, reply or event, not a Totem frame. Fields are in host byte order, and most have 4
//! bytes. Every frame starts with its size, header included, and an id. Replies, events and some requests add an error
//! code. Padding in requests is uninitialized.
//!
//! | releases | headers | evs: how a node is named, capacity of node lists | cpg fields |
//! |---|---|---|---|
//! | July 2005, 0.70.1 | `Packed` | IPv4 address, 16 | |
//! | 0.73 to 0.75 | `Packed` | not supported: the handshake is that of 2005, but the events differ | `Packed` |
//! | 0.76 | `Padded` | node id, 32 | `Packed` |
//! | 0.77 | `Wide` | node id, 32 | `Packed` |
//! | 0.78 to 0.80 | `Wide` | node id, 32 | `Aligned` |
//! | 0.80.1 | `Wide` | node id, 384 | `Aligned` |
//! | 0.80.2 to 0.80.5, corosync 0.92 | `Wide` | node id, 384 | `FlowControl` |
//! | 0.80.6, corosync 0.97 to 1.4 ([`Library`]) | `Wide` | node id, 384 | `Aligned` |
//!
//! The fuzz target compiles this directory on its own, so it imports nothing from the daemon.

pub mod cpg;
pub mod evs;
#[cfg(test)]
mod fuzz;
pub mod setup;
pub mod shm;
#[cfg(test)]
mod tests;

use evensong_proto::{Payload, Request, Status};

/// Largest request, as in openais 0.80.
pub const REQUEST_MAX: usize = 1 << 20;
/// Largest event for openais: its libraries copy events into a stack buffer of this size without a check.
pub const EVENT_MAX: usize = 512_000;

/// A frame that no library sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    #[error("invalid handshake")]
    Handshake,
    #[error("handshake with the unsupported buffer size {0}")]
    BufferSize(u32),
    #[error("path without a terminator")]
    Path,
    #[error("request of {0} bytes is too short")]
    Short(usize),
    #[error("request truncated after {0} bytes")]
    Truncated(usize),
    #[error("request of {0} bytes exceeds the limit of {REQUEST_MAX} bytes")]
    Oversized(usize),
    #[error("request with unknown id {0}")]
    UnknownId(u32),
    #[error("request of {size} bytes whose fields require {expected} bytes")]
    Length { size: usize, expected: u64 },
}

/// An event or reply that would overflow a buffer of the client's library.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Overflow {
    #[error("a message of {len} bytes exceeds the {max} bytes that its library can receive")]
    Message { len: usize, max: usize },
    #[error("a list of {len} members exceeds the {max} that its library can receive")]
    List { len: usize, max: usize },
}

/// The library of a client that uses shared memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Library {
    /// openais 0.80.6.
    Openais,
    /// corosync 0.97 to 1.4, which reads events in place. `wide` is true if the client is a 64-bit process.
    Corosync { wide: bool, event_max: usize },
}

impl Library {
    pub fn event_max(self) -> usize {
        match self {
            Library::Openais => EVENT_MAX,
            Library::Corosync { event_max, .. } => event_max,
        }
    }
}

/// Layout of the frame headers; the handshake reveals it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Headers {
    /// Size at 0, id at 4, error at 8.
    Packed,
    /// As `Packed`, with structures padded to a multiple of 8 bytes.
    Padded,
    /// Size at 0, id at 8, error at 16; structures are padded.
    Wide,
}

impl Headers {
    fn stride(self) -> usize {
        match self {
            Headers::Packed | Headers::Padded => 4,
            Headers::Wide => 8,
        }
    }

    /// Size of a structure that starts with a header and whose fields end at `end`.
    fn pad(self, end: usize) -> usize {
        match self {
            Headers::Packed => end,
            Headers::Padded | Headers::Wide => end.next_multiple_of(8),
        }
    }

    /// Size of a header without an error code.
    fn request(self) -> usize {
        2 * self.stride()
    }

    /// Size of a header with an error code.
    fn response(self) -> usize {
        self.pad(3 * self.stride())
    }

    /// The size of the request that `bytes` start with, once its first field has arrived.
    pub fn request_size(self, bytes: &[u8]) -> Result<Option<usize>, Malformed> {
        match word(bytes, 0).ok().map(|size| size as usize) {
            Some(size) if size < self.request() => Err(Malformed::Short(size)),
            Some(size) if size > REQUEST_MAX => Err(Malformed::Oversized(size)),
            size => Ok(size),
        }
    }

    /// Appends a zeroed frame with its header filled in.
    fn frame(self, out: &mut Vec<u8>, shape: Shape, error: u32) -> Frame<'_> {
        let start = out.len();
        out.resize(start + shape.size, 0);
        let mut frame = Frame(&mut out[start..]);
        frame.words(0, self.stride(), [shape.size as u32, shape.id, error]);
        frame
    }

    /// Appends the part of a delivery that precedes its message of `len` bytes.
    fn delivery(self, out: &mut Vec<u8>, shape: Shape, len: usize, max: usize) -> Result<Frame<'_>, Overflow> {
        if len > max {
            return Err(Overflow::Message { len, max });
        }
        let mut frame = self.frame(out, shape, Status::Ok.code());
        frame.word(0, (shape.size + len) as u32);
        Ok(frame)
    }

    /// Appends a reply that carries only an error code.
    pub fn status(self, out: &mut Vec<u8>, shape: Shape, error: u32) {
        self.frame(out, shape, error);
    }
}

/// Id and size of a frame. The libraries read a reply by the size they expect and ignore the size and
/// id in its header, so an error reply has the full size too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shape {
    pub id: u32,
    pub size: usize,
}

/// A decoded request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call {
    /// The request for the node, or the status to reply with when the node is not involved. That status may be
    /// `Status::Ok`.
    pub request: Result<Request, Status>,
    /// Length of the multicast message at the end of the frame; 0 for other requests.
    pub message: usize,
    pub reply: Shape,
}

/// A frame under construction.
struct Frame<'a>(&'a mut [u8]);

impl Frame<'_> {
    fn bytes(&mut self, at: usize, bytes: &[u8]) {
        self.0[at..at + bytes.len()].copy_from_slice(bytes);
    }

    fn word(&mut self, at: usize, value: u32) {
        self.bytes(at, &value.to_ne_bytes());
    }

    fn words(&mut self, at: usize, stride: usize, values: impl IntoIterator<Item = u32>) {
        for (index, value) in values.into_iter().enumerate() {
            self.word(at + index * stride, value);
        }
    }
}

fn word(frame: &[u8], at: usize) -> Result<u32, Malformed> {
    let bytes = frame.get(at..).and_then(<[u8]>::first_chunk);
    bytes.map(|bytes| u32::from_ne_bytes(*bytes)).ok_or(Malformed::Short(frame.len()))
}

fn long(frame: &[u8], at: usize) -> Result<u64, Malformed> {
    let bytes = frame.get(at..).and_then(<[u8]>::first_chunk);
    bytes.map(|bytes| u64::from_ne_bytes(*bytes)).ok_or(Malformed::Short(frame.len()))
}

/// Checks that a frame consists of exactly a fixed and a variable part.
fn expect_size(frame: &[u8], fixed: usize, variable: u64) -> Result<(), Malformed> {
    let (size, expected) = (frame.len(), fixed as u64 + variable);
    (size as u64 == expected).then_some(()).ok_or(Malformed::Length { size, expected })
}

fn expect_capacity(lengths: &[usize], max: usize) -> Result<(), Overflow> {
    lengths.iter().find(|len| **len > max).map_or(Ok(()), |&len| Err(Overflow::List { len, max }))
}

/// Rejects a message that the sender's own library could not receive.
fn payload(len: u32, max: usize) -> Result<Payload, Status> {
    (len as usize <= max).then_some(Payload::Caller { key: 0, len }).ok_or(Status::InvalidParam)
}
