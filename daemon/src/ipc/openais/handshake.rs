//! Answers the handshakes of openais and corosync 1 clients, and pairs the two sockets of a socket-based client.
//!
//! The client receives a cookie on its first socket, and presents it on the second. Until then the first socket stays a
//! pending connection, so the acceptor's limits on those also apply to half-open pairs. A cookie is random, works once,
//! and is valid only with the credentials that it was issued to.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io::{self, ErrorKind, Read};
use std::os::unix::net::UnixStream;
use std::rc::{Rc, Weak};
use std::time::Instant;

use evensong_proto::{Service, Status};
use nix::sys::socket::UnixCredentials;

use super::codec::setup::{self, Setup, COOKIE_MIN};
use super::codec::shm::Files;
use super::codec::{Headers, Malformed};
use super::connection::Pair;
use super::refusal::{failure, refusal, supported_service};
use super::session::Session;
use super::shm::{accept_files, accept_segment, Registry};
use crate::ipc::listener::{Answer, Continuation, Dialect, Gate, Peer, Progress, Refusal};
use crate::ipc::shared::send;

/// A first socket that waits for its second.
#[derive(Debug)]
struct Half {
    /// Taken by the second socket's handshake.
    stream: RefCell<Option<UnixStream>>,
    credentials: UnixCredentials,
    headers: Headers,
    service: Service,
    opened: Instant,
}

impl Continuation for Rc<Half> {
    fn proceed(&self, peer: &Peer) -> Result<Progress, Refusal> {
        if self.stream.borrow().is_none() {
            return Ok(Progress::Ended(None));
        }
        match (&peer.stream).read(&mut [0]) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(Progress::Waiting),
            _ => Err(refusal(peer, Status::Library, "it used or closed its first socket before opening the second")),
        }
    }

    /// Once the first socket is paired, its deadline is in the past, so that the acceptor drops its pending entry.
    fn deadline(&self) -> Option<Instant> {
        self.stream.borrow().is_none().then_some(self.opened)
    }
}

/// The handshakes that a listening socket accepts.
#[derive(Clone, Copy, Debug)]
pub enum Protocol {
    /// The handshakes of openais and corosync 0.92. `cpg_flow_control` is true if socket-based cpg clients are assumed
    /// to expect the flow-control fields that openais 0.80.2 added.
    Openais { cpg_flow_control: bool },
    /// The handshake of corosync 1.
    Corosync1,
}

/// The dialect of one listening socket.
#[derive(Debug)]
pub struct Openais {
    cookies: RefCell<BTreeMap<u32, Weak<Half>>>,
    protocol: Protocol,
    registry: Registry,
}

impl Openais {
    pub fn new(protocol: Protocol, registry: Registry) -> Openais {
        Openais { cookies: RefCell::default(), protocol, registry }
    }

    fn issue(&self, half: &Rc<Half>) -> io::Result<u32> {
        let mut cookies = self.cookies.borrow_mut();
        cookies.retain(|_, half| half.strong_count() > 0);
        loop {
            let cookie = getrandom::u32().map_err(|error| io::Error::other(error.to_string()))?;
            if cookie >= COOKIE_MIN && !cookies.contains_key(&cookie) {
                cookies.insert(cookie, Rc::downgrade(half));
                return Ok(cookie);
            }
        }
    }

    /// Exchanges a cookie for the first socket of its pair. A failed attempt leaves the cookie valid for its owner.
    fn redeem(&self, cookie: u32, service: u32, peer: &Peer) -> Option<(UnixStream, Rc<Half>)> {
        let half = self.cookies.borrow().get(&cookie)?.upgrade().filter(|half| {
            half.credentials == peer.credentials && setup::service(half.headers, service) == Some(half.service)
        })?;
        Some((half.stream.take()?, half))
    }
}

impl Dialect for Openais {
    fn library(&self) -> &'static str {
        match self.protocol {
            Protocol::Openais { .. } => "openais",
            Protocol::Corosync1 => "corosync-1",
        }
    }

    fn request_size(&self, received: &[u8]) -> Option<usize> {
        match self.protocol {
            Protocol::Openais { .. } => setup::size(received).ok(),
            Protocol::Corosync1 => Some(Files::size(received)),
        }
    }

    fn malformed(&self, peer: &Peer) -> Option<Refusal> {
        Some(refusal(peer, Status::Library, Malformed::Handshake))
    }

    fn answer(&self, request: &[u8], peer: &Peer, gate: &Gate<'_>, now: Instant) -> Result<Answer, Refusal> {
        let malformed = |error: Malformed| refusal(peer, Status::Library, error);
        let Protocol::Openais { cpg_flow_control } = self.protocol else {
            return accept_files(peer, gate, &self.registry, Files::decode(request).map_err(malformed)?);
        };
        let capacity = gate.server.limits().ring_buffer_size;
        let failed = |error: io::Error| failure(peer, &error);
        let stream = peer.stream.try_clone().map_err(failed)?;
        match setup::decode(request).map_err(malformed)? {
            Setup::Segment { service, keys } => accept_segment(peer, gate, &self.registry, service, keys),
            Setup::Open { headers, service } => {
                let service = supported_service(peer, headers, service)?;
                gate.admit(peer, service, Pair::memory(capacity))?;
                let stream = RefCell::new(Some(stream));
                let half = Rc::new(Half { stream, credentials: peer.credentials, headers, service, opened: now });
                let cookie = self.issue(&half).map_err(failed)?;
                send(&peer.stream, &setup::opened(headers, cookie)).map_err(failed)?;
                Ok(Answer::Continue(Box::new(half)))
            }
            Setup::Attach { service, cookie, unread } => {
                let unknown = || refusal(peer, Status::Access, "its cookie has expired or was not issued to it");
                let (first, half) = self.redeem(cookie, service, peer).ok_or_else(unknown)?;
                gate.admit(peer, half.service, Pair::memory(capacity))?;
                let session = Session::new(half.headers, half.service, cpg_flow_control);
                let connection = Pair::new([first, stream], unread, session, capacity).map_err(failed)?;
                send(&peer.stream, &setup::attached(half.headers)).map_err(failed)?;
                Ok(peer.accept(connection, half.service, None))
            }
        }
    }

    fn encode_refusal(&self, status: Status) -> Vec<u8> {
        setup::rejected(status).to_vec()
    }
}
