//! A minimal client for the socket protocol of openais 0.80.5, which a test drives one message at a time. "Frame" here
//! means such an IPC message, not a Totem frame.
//!
//! A connection is a pair of sockets: one for calls and one for events. The daemon answers the handshake of the first
//! with a cookie, which the second presents.

use std::io::{ErrorKind, Read, Write};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixStream};
use std::time::Duration;

use c_tests::lab::Node;

// The ids of openais's services.
pub const EVS: u32 = 0;
pub const CPG: u32 = 8;
// The status codes `CS_OK` and `CS_ERR_TRY_AGAIN`.
pub const OK: u32 = 1;
pub const TRY_AGAIN: u32 = 6;

pub fn address() -> SocketAddr {
    SocketAddr::from_abstract_name(format!("{:\0<107}", "libais.socket")).expect("the name fits")
}

/// A request of `size` bytes, with its size at offset 0, its id at offset 8, and these 32-bit (offset, value) fields.
/// All other bytes are zero.
pub fn frame(size: usize, id: u32, fields: &[(usize, u32)]) -> Vec<u8> {
    let mut bytes = vec![0; size];
    for (at, value) in [(0, size as u32), (8, id)].iter().chain(fields) {
        bytes[*at..at + 4].copy_from_slice(&value.to_ne_bytes());
    }
    bytes
}

/// The 32-bit field at this offset of a frame.
pub fn word(frame: &[u8], at: usize) -> u32 {
    u32::from_ne_bytes(*frame[at..].first_chunk().expect("inside the frame"))
}

pub struct Socket(pub UnixStream);

impl Socket {
    pub fn connect(node: &Node) -> Socket {
        let stream = node.within(|| UnixStream::connect_addr(&address())).expect("the daemon listens");
        stream.set_read_timeout(Some(Duration::from_secs(30))).expect("a valid timeout");
        stream.set_write_timeout(Some(Duration::from_secs(30))).expect("a valid timeout");
        Socket(stream)
    }

    /// The first socket of a pair, and its cookie.
    pub fn open(node: &Node, service: u32) -> (Socket, u32) {
        let mut socket = Socket::connect(node);
        socket.send(&frame(24, 0, &[(16, service)]));
        let reply = socket.read(32);
        assert_eq!(word(&reply, 16), OK);
        (socket, word(&reply, 24))
    }

    /// The second socket of a pair, and the status of its handshake.
    pub fn attach(node: &Node, service: u32, cookie: u32) -> (Socket, u32) {
        let mut socket = Socket::connect(node);
        let status = socket.call(&frame(32, 1, &[(16, service), (24, cookie)]), 24);
        (socket, status)
    }

    pub fn send(&mut self, bytes: &[u8]) {
        self.0.write_all(bytes).expect("the daemon reads");
    }

    pub fn read(&mut self, len: usize) -> Vec<u8> {
        let mut bytes = vec![0; len];
        self.0.read_exact(&mut bytes).expect("the daemon writes");
        bytes
    }

    /// Sends a request, and returns the status in its reply.
    pub fn call(&mut self, request: &[u8], reply_size: usize) -> u32 {
        self.send(request);
        word(&self.read(reply_size), 16)
    }

    /// Skips to the next cpg delivery and returns the length of its message; `None` once disconnected.
    pub fn delivery(&mut self) -> Option<usize> {
        loop {
            let mut header = [0; 24];
            match self.0.read_exact(&mut header) {
                Err(error) if error.kind() == ErrorKind::UnexpectedEof => return None,
                other => other.expect("an event"),
            }
            let size = word(&header, 0) as usize;
            self.read(size - 24);
            // Event 5 is a cpg delivery, whose message follows 192 bytes of headers.
            if word(&header, 8) == 5 {
                return Some(size - 192);
            }
        }
    }

    #[track_caller]
    pub fn expect_closed(mut self) {
        let end = self.0.read_to_end(&mut Vec::new()).map_err(|error| error.kind());
        assert!(matches!(end, Ok(_) | Err(ErrorKind::ConnectionReset)), "still open: {end:?}");
    }
}

pub struct Pair {
    pub calls: Socket,
    pub events: Socket,
}

impl Pair {
    pub fn connect(node: &Node, service: u32) -> Pair {
        let (calls, cookie) = Socket::open(node, service);
        let (events, status) = Socket::attach(node, service, cookie);
        assert_eq!(status, OK);
        Pair { calls, events }
    }

    /// A member of the cpg group "g" whose join is complete.
    pub fn member(node: &Node, pid: u32) -> Pair {
        let mut pair = Pair::connect(node, CPG);
        // The fields are the length of the group name, the name (only its first byte counts), and the pid.
        let join = frame(160, 0, &[(16, 1), (24, u32::from_ne_bytes(*b"gggg")), (152, pid)]);
        crate::eventually("the join succeeds", || pair.calls.call(&join, 24) == OK);
        // Skip the first event, the configuration change that reports this join.
        let size = word(&pair.events.read(24), 0);
        pair.events.read(size as usize - 24);
        pair
    }

    /// Sends a cpg message of `len` zero bytes with agreed ordering, and returns the status in the reply.
    pub fn mcast(&mut self, len: usize) -> u32 {
        self.calls.call(&frame(40 + len, 2, &[(24, 2), (32, len as u32)]), 32)
    }

    /// Multicasts a message and receives it.
    pub fn echo(&mut self, len: usize) {
        crate::eventually("the multicast is accepted", || self.mcast(len) != TRY_AGAIN);
        assert_eq!(self.events.delivery(), Some(len));
    }
}
