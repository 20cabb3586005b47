//! Listening sockets, the handshake interface that each IPC protocol ("dialect") implements, and the admission rules
//! that all dialects share.
//!
//! The sockets let any process connect, so that an unauthorized client gets a refusal, which it can tell from a missing
//! daemon. The peer's credentials (`SO_PEERCRED`) then decide whether the daemon accepts the peer.

use std::fmt::{Debug, Display};
use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixListener, UnixStream};
use std::path::PathBuf;
use std::time::Instant;

use evensong_core::node::Node;
use evensong_proto::{Service, Status};
use nix::sys::socket::UnixCredentials;
use nix::unistd::geteuid;

use super::client::Accepted;
use super::connection::Connection;
use super::{may_connect, Limits, Server};
use crate::failures::{self, Operation};

/// A listening socket and the dialect spoken on it.
#[derive(Debug)]
pub struct Listener {
    /// The socket.
    pub socket: UnixListener,
    /// Its dialect.
    pub dialect: Box<dyn Dialect>,
    /// Its socket file, which is removed on drop.
    pub path: Option<PathBuf>,
}

impl Drop for Listener {
    fn drop(&mut self) {
        let _may_be_gone = self.path.as_ref().map(std::fs::remove_file);
    }
}

/// Binds an abstract socket name, padded with NULs to the 107 bytes that `sun_path` has for it. The libraries of
/// openais and corosync connect with the full size of `sockaddr_un`, which makes the padding part of the name.
pub fn bind_abstract(name: &str) -> io::Result<UnixListener> {
    UnixListener::bind_addr(&SocketAddr::from_abstract_name(format!("{name:\0<107}"))?)
}

/// The listening side of a wire dialect. The acceptor reads the request, authorizes the peer and sends any refusal.
pub trait Dialect: Debug {
    /// Whose client libraries speak this dialect, as `evensong status` shows it.
    fn library(&self) -> &'static str;

    /// The size of the handshake request, as far as the bytes in `received` show it. The size may grow as more bytes
    /// arrive. Returns `None` if those bytes are not the start of a valid request.
    fn request_size(&self, received: &[u8]) -> Option<usize>;

    /// The refusal for an invalid or truncated request; without one, the socket is closed silently.
    fn malformed(&self, _peer: &Peer) -> Option<Refusal> {
        None
    }

    /// Answers an authorized peer. The acceptor closes `peer.stream` after the handshake, so a connection that needs
    /// the socket must keep a duplicate of it.
    fn answer(&self, request: &[u8], peer: &Peer, gate: &Gate<'_>, now: Instant) -> Result<Answer, Refusal>;

    /// Encodes the reply to a refused peer.
    fn encode_refusal(&self, status: Status) -> Vec<u8>;
}

/// The result of a handshake request.
#[derive(Debug)]
pub enum Answer {
    /// The handshake is over.
    Final(Progress),
    /// The connection stays pending.
    Continue(Box<dyn Continuation>),
}

/// The rest of a handshake that takes more than one request. The acceptor bounds its lifetime.
pub trait Continuation: Debug {
    /// Continues when the peer's socket is readable, and at [`Continuation::deadline`].
    fn proceed(&self, peer: &Peer) -> Result<Progress, Refusal>;

    /// When to continue even without input. The acceptor calls this again after every step of any handshake, so one
    /// handshake can change the deadline of another.
    fn deadline(&self) -> Option<Instant>;
}

/// The other end of a pending connection.
#[derive(Debug)]
pub struct Peer {
    /// Its socket, non-blocking.
    pub stream: UnixStream,
    /// Its process id and its effective user and group ids, according to the kernel.
    pub credentials: UnixCredentials,
    /// The [`Dialect::library`] of the socket that it has connected to.
    pub library: &'static str,
}

impl Peer {
    /// Accepts this peer as a client. `pid` is the peer's process id in its own pid namespace, if the dialect transmits
    /// that.
    pub fn accept(&self, connection: impl Connection + 'static, service: Service, pid: Option<u32>) -> Answer {
        let (connection, peer_pid, uid) = (Box::new(connection), self.credentials.pid(), self.credentials.uid());
        let pid = pid.unwrap_or(peer_pid as u32);
        Answer::Final(Progress::Accepted(Accepted { connection, service, pid, peer_pid, uid, library: self.library }))
    }

    /// A refusal with a log line.
    pub fn refusal(&self, status: Status, reason: impl Display) -> Refusal {
        Refusal { status, text: Some(format!("Process {} refused: {reason}", self.credentials.pid())) }
    }

    /// The same for an error of the daemon's host, which `evensong status` then shows.
    pub fn failure(&self, status: Status, reason: impl Display) -> Refusal {
        failures::record(Operation::Accept, &reason);
        self.refusal(status, reason)
    }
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
        let text =
            format!("Denied connection attempt from {uid}:{gid}; uidgid lists neither the user nor its primary group");
        Err(Refusal { status: Status::Access, text: Some(text) })
    }

    /// Checks that the service is available and that the limits allow another connection of `memory` bytes.
    pub fn admit(&self, peer: &Peer, service: Service, memory: u64) -> Result<(), Refusal> {
        self.admit_beyond(0, peer, service, memory)
    }

    /// The same for one of evensong's commands. An operator must be able to examine and to stop a daemon that has
    /// reached a limit, so root and the daemon's own user have a reserve.
    pub fn admit_command(&self, peer: &Peer, service: Service, memory: u64) -> Result<(), Refusal> {
        let is_operator = [0, geteuid().as_raw()].contains(&peer.credentials.uid());
        self.admit_beyond(if is_operator { Limits::RESERVE } else { 0 }, peer, service, memory)
    }

    fn admit_beyond(&self, reserve: usize, peer: &Peer, service: Service, memory: u64) -> Result<(), Refusal> {
        if !self.node.offers(service) {
            // corosync opens no socket for a service that is not loaded, which its libraries report as
            // `CS_ERR_LIBRARY`.
            return Err(Refusal { status: Status::Library, text: None });
        }
        let Some(setting) = self.server.exhausted_limit(memory, reserve) else { return Ok(()) };
        Err(peer.refusal(Status::NoResources, format!("the limit evensong.{setting} is reached")))
    }
}
