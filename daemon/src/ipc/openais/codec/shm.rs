//! The messages that only the shared-memory transports have: the handshake of corosync 1, its zero-copy requests, and
//! notices on the socket. The decoders read only the first 4 bytes of a `size_t` field, because in a 32-bit client the
//! rest of the field is padding.

use super::{expect_size, long, word, Malformed, Shape, REQUEST_MAX};

/// Size of the control file.
pub const CONTROL_SIZE: u32 = 8192;
/// The smallest buffer size that is accepted, which is that of a corosync built for small memory. Every reply and
/// configuration change fits into it.
const BUFFER_MIN: u32 = 64 * 1024;
/// How the names of the four files start.
pub const PREFIXES: [&str; 4] = ["control_buffer-", "request_buffer-", "response_buffer-", "dispatch_buffer-"];
/// Size of the handshake up to corosync 1.2.5.
const SHORT: usize = 304;
/// Size of the handshake in later releases.
const LONG: usize = 16432;
/// The reply to a zero-copy request.
pub const STATUS: Shape = Shape { id: 0, size: 24 };

/// The handshake of corosync 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Files<'a> {
    pub service: u32,
    /// Up to corosync 1.0.0, the key of a System V semaphore set. Later releases leave the field uninitialized.
    pub semaphores: u32,
    /// Path and size, in the order of [`PREFIXES`].
    pub files: [(&'a [u8], u32); 4],
}

impl Files<'_> {
    /// The number of bytes that the handshake needs, as far as its first `bytes` show.
    pub fn size(bytes: &[u8]) -> usize {
        // The short handshake has the path of the request buffer at offset 80, and the size of the control file at 272.
        let name = text(bytes, 80, 64).ok().and_then(|path| path.rsplit(|byte| *byte == b'/').next());
        let named = name.is_some_and(|name| name.starts_with(PREFIXES[1].as_bytes()));
        match bytes.len() < SHORT || (named && word(bytes, 272) == Ok(CONTROL_SIZE)) {
            true => SHORT,
            false => LONG,
        }
    }

    /// Decodes a complete handshake.
    pub fn decode(frame: &[u8]) -> Result<Files<'_>, Malformed> {
        let path_max = match frame.len() {
            SHORT => 64,
            LONG => 4096,
            _ => return Err(Malformed::Handshake),
        };
        let file = |index: usize| {
            let size = word(frame, 16 + 4 * path_max + 8 * index)?;
            let sizes = if index == 0 { CONTROL_SIZE..=CONTROL_SIZE } else { BUFFER_MIN..=REQUEST_MAX as u32 };
            if !sizes.contains(&size) || !size.is_multiple_of(8) {
                return Err(Malformed::BufferSize(size));
            }
            Ok((text(frame, 16 + index * path_max, path_max)?, size))
        };
        let files = [file(0)?, file(1)?, file(2)?, file(3)?];
        Ok(Files { service: word(frame, 0)?, semaphores: word(frame, 8)?, files })
    }
}

/// A request about a zero-copy buffer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ZeroCopy<'a> {
    Map {
        path: &'a [u8],
        size: u32,
    },
    Unmap {
        key: u64,
    },
    /// The actual request is in the buffer.
    Execute {
        key: u64,
    },
}

impl ZeroCopy<'_> {
    /// Decodes a complete request. Returns `None` if it is an ordinary request for the service, and not about a
    /// zero-copy buffer.
    pub fn decode(frame: &[u8]) -> Result<Option<ZeroCopy<'_>>, Malformed> {
        let (request, size) = match word(frame, 8)? as i32 {
            -1 => (ZeroCopy::Map { size: word(frame, 16)?, path: text(frame, 24, 128)? }, 152),
            -2 => (ZeroCopy::Unmap { key: long(frame, 24)? }, 32),
            -3 => (ZeroCopy::Execute { key: long(frame, 16)? }, 24),
            _ => return Ok(None),
        };
        expect_size(frame, size, 0).map(|()| Some(request))
    }
}

/// Size of the notice with which a client reports its new effective user and group.
pub const NOTICE_SIZE: usize = 17;

/// Decodes the notice of a client's new user and group, or returns `None` while it is incomplete. Clients send other
/// notices only after the daemon has signalled flow control on the socket, which evensong never does.
pub fn new_owner(bytes: &[u8]) -> Result<Option<(u32, u32)>, Malformed> {
    match bytes.first() {
        Some(1) if bytes.len() == NOTICE_SIZE => Ok(Some((word(bytes, 1)?, word(bytes, 9)?))),
        None | Some(1) => Ok(None),
        Some(&other) => Err(Malformed::UnknownId(other.into())),
    }
}

fn text(frame: &[u8], at: usize, max: usize) -> Result<&[u8], Malformed> {
    let field = frame.get(at..at + max).ok_or(Malformed::Short(frame.len()))?;
    field.iter().position(|byte| *byte == 0).map(|len| &field[..len]).ok_or(Malformed::Path)
}
