//! A listening socket, the handshake interface of a dialect, and the admission rules that all dialects share.
//!
//! Any process may connect, so that it can tell a refusal from a missing daemon. The peer's credentials
//! (`SO_PEERCRED`) decide whether it is accepted.

use std::fmt::Debug;
use std::os::unix::net::{UnixListener, UnixStream};
use std::time::Instant;

use evensong_core::node::Node;
use evensong_proto::{Service, Status};
use nix::sys::socket::UnixCredentials;

use super::connection::Connection;
use super::{may_connect, Server};

/// A listening socket and the dialect spoken on it.
#[derive(Debug)]
pub struct Listener {
    /// The socket.
    pub socket: UnixListener,
    /// Its dialect.
    pub dialect: Box<dyn Dialect>,
}

/// The listening side of a wire dialect.
pub trait Dialect: Debug {
    /// The handshake for a new peer.
    fn handshake(&mut self) -> Box<dyn Handshake>;

    /// Refuses a peer without reading from it, if the dialect has a way to.
    fn refuse(&self, _stream: &UnixStream, _status: Status) {}
}

/// The state of one pending connection. The acceptor bounds their number and lifetime.
pub trait Handshake: Debug {
    /// Continues after the peer connected, when its socket is readable, and at [`Handshake::deadline`].
    /// The acceptor closes `peer.stream` afterwards, so an accepted connection keeps a duplicate.
    fn proceed(&mut self, peer: &Peer, gate: &Gate<'_>, now: Instant) -> Progress;

    /// When to continue even without input. Checked after every step of any handshake.
    fn deadline(&self) -> Option<Instant> {
        None
    }
}

/// The other end of a pending connection.
#[derive(Debug)]
pub struct Peer {
    /// Its socket, non-blocking.
    pub stream: UnixStream,
    /// Its process and effective ids according to the kernel.
    pub credentials: UnixCredentials,
}

/// The result of a handshake step.
#[derive(Debug)]
pub enum Progress {
    /// More input is needed.
    Waiting,
    /// The client is accepted.
    Accepted(Accepted),
    /// The handshake ended without a client, with a log line if it deserves one.
    Ended(Option<String>),
}

/// A client that completed its handshake.
#[derive(Debug)]
pub struct Accepted {
    /// Its connection.
    pub connection: Box<dyn Connection>,
    /// The service that it uses.
    pub service: Service,
    /// Its process id in its own pid namespace.
    pub pid: u32,
    /// Its process id according to the kernel.
    pub peer_pid: i32,
    /// Its user id.
    pub uid: u32,
}

/// Why a peer is not accepted.
#[derive(Debug)]
pub struct Refusal {
    /// The error for the peer.
    pub status: Status,
    /// The line for the log.
    pub text: Option<String>,
}

/// Decides which peers are accepted.
#[derive(Clone, Copy, Debug)]
pub struct Gate<'a> {
    /// Knows the permitted users and the available services.
    pub node: &'a Node,
    /// Knows the limits.
    pub server: &'a Server,
}

impl Gate<'_> {
    /// Checks the peer's credentials.
    pub fn authorize(&self, peer: &Peer) -> Result<(), Refusal> {
        let (uid, gid) = (peer.credentials.uid(), peer.credentials.gid());
        if may_connect(self.node.map(), uid, gid) {
            return Ok(());
        }
        Err(Refusal { status: Status::Access, text: Some(format!("Denied connection attempt from {uid}:{gid}")) })
    }

    /// Checks that the service is available and that the limits allow another connection of `memory` bytes.
    pub fn admit(&self, peer: &Peer, service: Service, memory: u64) -> Result<(), Refusal> {
        if !self.node.offers(service) {
            // corosync has no socket for such a service, which its libraries report like this.
            return Err(Refusal { status: Status::Library, text: None });
        }
        let Some(setting) = self.server.exhausted_limit(memory) else { return Ok(()) };
        let text = format!("Process {} refused: the limit evensong.{setting} is reached", peer.credentials.pid());
        Err(Refusal { status: Status::NoResources, text: Some(text) })
    }
}
