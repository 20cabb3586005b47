//! The openais handshake messages. A client opens one socket, receives a cookie, and presents it on a second socket.
//! openais 0.80.6 uses only one socket, and its handshake starts with a service id. In the other releases, the
//! handshake starts with its own size.

use evensong_proto::{Service, Status};

use super::{word, Headers, Malformed, Shape};

/// Smallest cookie. An `Open` and an `Attach` handshake can both have 24 bytes, and the `Attach` has its cookie where
/// the `Open` has its service id, so cookies must be larger than any service id.
pub const COOKIE_MIN: u32 = 256;
/// Largest handshake.
pub const SETUP_MAX: usize = 32;

/// The first frame on a socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Setup {
    /// On the first socket.
    Open { headers: Headers, service: u32 },
    /// On the second socket. The last `unread` bytes of the reply to `Open` are still unread on the first socket (see
    /// `opened`).
    Attach { service: u32, cookie: u32, unread: usize },
    /// The only handshake of openais 0.80.6, with the keys of a System V segment and of a semaphore set.
    Segment { service: u32, keys: (u32, u32) },
}

/// The number of bytes that the handshake needs, as far as its first `bytes` show.
pub fn size(bytes: &[u8]) -> Result<usize, Malformed> {
    match word(bytes, 0) {
        Err(_) => Ok(4),
        // A value too small to be a size is the service id that starts the handshake of openais 0.80.6.
        Ok(0..12) => Ok(24),
        Ok(size @ (12 | 16 | 24 | 32)) => Ok(size as usize),
        Ok(_) => Err(Malformed::Handshake),
    }
}

/// Decodes a complete handshake.
pub fn decode(frame: &[u8]) -> Result<Setup, Malformed> {
    let at = |offset| word(frame, offset);
    Ok(match (frame.len(), at(4)?, at(8)?) {
        (24, _, segment) if at(0)? < 12 => Setup::Segment { service: at(0)?, keys: (segment, at(16)?) },
        (12, 0, service) => Setup::Open { headers: Headers::Packed, service },
        (16, 0, service) => Setup::Open { headers: Headers::Padded, service },
        (24, _, 0) if at(16)? < COOKIE_MIN => Setup::Open { headers: Headers::Wide, service: at(16)? },
        (16, 1, service) => Setup::Attach { service, cookie: at(12)?, unread: 8 },
        (24, 1, service) => Setup::Attach { service, cookie: at(16)?, unread: 0 },
        (32, _, 1) => Setup::Attach { service: at(16)?, cookie: at(24)?, unread: 0 },
        _ => return Err(Malformed::Handshake),
    })
}

/// The service with this id, if the dialect serves it. cpg had id 9 in 0.73 and 0.74.
pub fn service(headers: Headers, id: u32) -> Option<Service> {
    match (id, headers) {
        (0, _) => Some(Service::Evs),
        (8, _) | (9, Headers::Packed) => Some(Service::Cpg),
        _ => None,
    }
}

/// The reply to [`Setup::Open`].
///
/// With packed headers a 32-bit client reads 16 bytes and a 64-bit client 24, and only the second handshake reveals the
/// word size. Both get 24 bytes, with the cookie at offset 12 for a 32-bit client and at 16 for a 64-bit one. A 32-bit
/// client later reads the 8 surplus bytes as the size and id of its next reply, which it ignores.
pub fn opened(headers: Headers, cookie: u32) -> Vec<u8> {
    let (mut out, aligned) = (Vec::new(), headers.response().next_multiple_of(8));
    let mut frame = headers.frame(&mut out, Shape { id: 0, size: aligned + 8 }, Status::Ok.code());
    frame.word(headers.response(), cookie);
    frame.word(aligned, cookie);
    out
}

/// The reply to [`Setup::Attach`].
pub fn attached(headers: Headers) -> Vec<u8> {
    let mut out = Vec::new();
    headers.status(&mut out, Shape { id: 0, size: headers.response() }, Status::Ok.code());
    out
}

/// The reply to `Setup::Segment`, the handshake that names shared memory.
pub fn mapped() -> Vec<u8> {
    [Status::Ok.code(), 0].map(u32::to_ne_bytes).concat()
}

/// A rejection that every release reads as `status` on either socket: 0.80.6 and later expect the error code at
/// offset 0, the others at 8 or 16.
pub fn rejected(status: Status) -> [u8; SETUP_MAX] {
    let mut out = [0; SETUP_MAX];
    super::Frame(&mut out).words(0, 8, [status.code(); 3]);
    out
}
