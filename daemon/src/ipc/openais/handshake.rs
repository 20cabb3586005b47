//! Pairs the two sockets of a client.
//!
//! The first socket stays a pending connection until the second presents its cookie, so the acceptor's limits bound
//! half-open pairs too. A cookie is random, works once, and only with the credentials that it was issued to.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io::{self, ErrorKind, Read};
use std::os::unix::net::UnixStream;
use std::rc::{Rc, Weak};
use std::time::Instant;

use evensong_proto::{Service, Status};
use nix::sys::socket::UnixCredentials;

use super::channel::send;
use super::codec::setup::{self, Setup, COOKIE_MIN};
use super::codec::{Headers, Malformed};
use super::connection::Pair;
use super::greeting::{self, refusal};
use super::session::Session;
use super::shm::{accept_segment, Registry};
use crate::ipc::listener::{Accepted, Dialect, Gate, Handshake, Peer, Progress, Refusal};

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

impl Half {
    fn is_paired(&self) -> bool {
        self.stream.borrow().is_none()
    }
}

/// The dialect. Clones share the issued cookies.
#[derive(Clone, Debug)]
pub struct Openais {
    cookies: Rc<RefCell<BTreeMap<u32, Weak<Half>>>>,
    cpg_flow_control: bool,
    registry: Registry,
}

impl Openais {
    pub fn new(cpg_flow_control: bool, registry: Registry) -> Openais {
        Openais { cookies: Rc::default(), cpg_flow_control, registry }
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

    /// A failed attempt leaves the cookie valid for its owner.
    fn redeem(&self, cookie: u32, service: u32, peer: &Peer) -> Option<(UnixStream, Rc<Half>)> {
        let half = self.cookies.borrow().get(&cookie)?.upgrade().filter(|half| {
            half.credentials == peer.credentials && setup::service(half.headers, service) == Some(half.service)
        })?;
        Some((half.stream.take()?, half))
    }
}

impl Dialect for Openais {
    fn handshake(&mut self) -> Box<dyn Handshake> {
        Box::new(Pending { dialect: self.clone(), frame: Vec::new(), half: None })
    }

    fn refuse(&self, stream: &UnixStream, status: Status) {
        greeting::refuse(stream, status);
    }
}

/// The handshake of one socket.
#[derive(Debug)]
struct Pending {
    dialect: Openais,
    frame: Vec<u8>,
    /// Set once a first socket has its cookie.
    half: Option<Rc<Half>>,
}

impl Pending {
    fn step(&mut self, peer: &Peer, gate: &Gate<'_>, now: Instant) -> Result<Progress, Refusal> {
        let malformed = |error: Malformed| refusal(peer, Status::Library, error);
        if let Some(progress) = greeting::receive(peer, &mut self.frame, setup::size)? {
            return Ok(progress);
        }
        gate.authorize(peer)?;
        let capacity = gate.server.limits().ring_size;
        let failed = |error: io::Error| refusal(peer, Status::NoResources, error);
        let stream = peer.stream.try_clone().map_err(failed)?;
        match setup::decode(&self.frame).map_err(malformed)? {
            Setup::Segment { service, keys } => accept_segment(peer, gate, &self.dialect.registry, service, keys),
            Setup::Open { headers, service } => {
                let service = greeting::service(peer, headers, service)?;
                gate.admit(peer, service, Pair::memory(capacity))?;
                let stream = RefCell::new(Some(stream));
                let half = Rc::new(Half { stream, credentials: peer.credentials, headers, service, opened: now });
                let cookie = self.dialect.issue(&half).map_err(failed)?;
                send(&peer.stream, &setup::opened(headers, cookie)).map_err(failed)?;
                self.half = Some(half);
                Ok(Progress::Waiting)
            }
            Setup::Attach { service, cookie, unread } => {
                let unknown = || refusal(peer, Status::Access, "its cookie has expired or was not issued to it");
                let (first, half) = self.dialect.redeem(cookie, service, peer).ok_or_else(unknown)?;
                gate.admit(peer, half.service, Pair::memory(capacity))?;
                let session = Session::new(half.headers, half.service, self.dialect.cpg_flow_control);
                let connection = Box::new(Pair::new([first, stream], unread, session, capacity).map_err(failed)?);
                send(&peer.stream, &setup::attached(half.headers)).map_err(failed)?;
                let peer_pid = peer.credentials.pid();
                Ok(Progress::Accepted(Accepted {
                    connection,
                    service: half.service,
                    pid: peer_pid as u32,
                    peer_pid,
                    uid: peer.credentials.uid(),
                }))
            }
        }
    }
}

impl Handshake for Pending {
    fn proceed(&mut self, peer: &Peer, gate: &Gate<'_>, now: Instant) -> Progress {
        let result = match &self.half {
            None => self.step(peer, gate, now),
            Some(half) if half.is_paired() => Ok(Progress::Ended(None)),
            Some(_) => match (&peer.stream).read(&mut [0]) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(Progress::Waiting),
                _ => {
                    Err(refusal(peer, Status::Library, "it used or closed its first socket before opening the second"))
                }
            },
        };
        greeting::conclude(peer, result)
    }

    /// A first socket is due as soon as it is paired, so that the acceptor lets go of it.
    fn deadline(&self) -> Option<Instant> {
        self.half.as_ref().filter(|half| half.is_paired()).map(|half| half.opened)
    }
}
