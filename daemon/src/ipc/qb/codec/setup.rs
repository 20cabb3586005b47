//! The request and the response of libqb's connection handshake.

use super::{Fields, Message};

pub const REQUEST_SIZE: usize = 24;
const RESPONSE_SIZE: usize = 40 + 3 * PATH_SIZE;
const PATH_SIZE: usize = 4096;
const AUTHENTICATE: u32 = u32::MAX;
const SHARED_MEMORY: u32 = 1;

/// Decodes the request, and returns the size of the client's buffer for a message; `None` if the bytes are not a
/// handshake.
pub fn decode(request: &[u8]) -> Option<u32> {
    let fields = Fields(request);
    let valid = fields.u32(0) == Ok(AUTHENTICATE) && fields.u32(8) == Ok(REQUEST_SIZE as u32);
    if !valid {
        return None;
    }
    fields.u32(16).ok()
}

/// The response that accepts a client. It names the request, response and event ring buffers. The client derives their
/// size from `message_max`, whatever size it has requested.
pub fn accept(rings: &[String; 3], message_max: u32) -> Message {
    let mut out = Message::default();
    out.start(AUTHENTICATE, RESPONSE_SIZE).status(0).words(24, [SHARED_MEMORY, message_max]);
    for (index, ring) in rings.iter().enumerate() {
        out.text(40 + index * PATH_SIZE, PATH_SIZE, ring.as_bytes());
    }
    out
}

/// Refuses the connection.
pub fn refuse(errno: i32) -> Message {
    let mut out = Message::default();
    out.start(AUTHENTICATE, RESPONSE_SIZE).status(-errno as u32);
    out
}
