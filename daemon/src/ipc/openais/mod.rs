//! The stream protocol of openais, July 2005 to 0.80.5, for evs and cpg clients that are linked statically.
//!
//! A client has two sockets, one for synchronous calls and one for events. `handshake` pairs them, `channel`
//! buffers one of them, `session` translates between frames (`codec`) and the node's types, and `connection` offers
//! the pair to the IPC server.

mod channel;
mod codec;
mod connection;
mod handshake;
mod outbox;
mod session;

use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixListener};

use super::fault::Fault;
use super::listener::Listener;

/// Name of the socket in the abstract namespace.
pub const SOCKET_NAME: &str = "libais.socket";

/// Listens on [`SOCKET_NAME`]. `cpg_flow_control`: cpg clients are of 0.80.2 or later, not of 0.78 to 0.80.1.
pub fn listen(cpg_flow_control: bool) -> io::Result<Listener> {
    // Clients connect with the full size of `sockaddr_un`, which makes the padding part of the name.
    let address = SocketAddr::from_abstract_name(format!("{SOCKET_NAME:\0<107}"))?;
    let dialect = Box::new(handshake::Openais::new(cpg_flow_control));
    Ok(Listener { socket: UnixListener::bind_addr(&address)?, dialect })
}

impl From<codec::Malformed> for Fault {
    fn from(error: codec::Malformed) -> Fault {
        Fault::invalid(format!("openais protocol error: {error}"))
    }
}

impl From<codec::Overflow> for Fault {
    fn from(error: codec::Overflow) -> Fault {
        Fault::slow(format!("{error}; link the client dynamically"))
    }
}
