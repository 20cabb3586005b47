//! The addresses with which the sentinel, the daemon's child process, sends datagrams to the peers.

use std::io;
use std::net::SocketAddr;

use socket2::Socket;

use super::port::{set_dscp_and_priority, Port, SOCKET_BUFFER};

/// The addresses of some peers on one link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Route {
    /// The local address and the link's port.
    pub from: SocketAddr,
    /// The DSCP of outgoing packets.
    pub dscp: u8,
    /// The peers.
    pub to: Vec<SocketAddr>,
}

impl Route {
    /// A non-blocking socket at the local address, on any port. The port does not matter, because receivers check the
    /// sender's IP address but not its port.
    pub fn open(&self) -> io::Result<Socket> {
        let (socket, mut from) = (Port::unbound(self.from.ip())?, self.from);
        from.set_port(0);
        socket.bind(&from.into())?;
        socket.set_nonblocking(true)?;
        socket.set_recv_buffer_size(1)?;
        socket.set_send_buffer_size(SOCKET_BUFFER)?;
        set_dscp_and_priority(&socket, self.dscp)?;
        Ok(socket)
    }
}
