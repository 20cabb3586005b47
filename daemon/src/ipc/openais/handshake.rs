//! Pairs the two sockets of a client.
//!
//! The first socket stays a pending connection until the second presents its cookie, so the acceptor's limits bound
//! half-open pairs too. A cookie is random, works once, and only with the credentials that it was issued to.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::io::{self, ErrorKind, Read};
use std::os::unix::net::UnixStream;
use std::rc::{Rc, Weak};
use std::time::Instant;

use evensong_proto::{Service, Status};
use nix::sys::socket::UnixCredentials;

use super::channel::send;
use super::codec::setup::{self, Setup, COOKIE_MIN, SETUP_MAX};
use super::codec::{Headers, Malformed};
use super::connection::Pair;
use super::session::Session;
use super::SOCKET_NAME;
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
}

impl Openais {
    pub fn new(cpg_flow_control: bool) -> Openais {
        Openais { cookies: Rc::default(), cpg_flow_control }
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
        Box::new(Pending { dialect: self.clone(), frame: [0; SETUP_MAX], filled: 0, half: None })
    }

    fn refuse(&self, stream: &UnixStream, status: Status) {
        let _peer_may_be_gone = send(stream, &setup::rejected(status));
    }
}

/// The handshake of one socket.
#[derive(Debug)]
struct Pending {
    dialect: Openais,
    frame: [u8; SETUP_MAX],
    filled: usize,
    /// Set once a first socket has its cookie.
    half: Option<Rc<Half>>,
}

impl Pending {
    fn step(&mut self, peer: &Peer, gate: &Gate<'_>, now: Instant) -> Result<Progress, Refusal> {
        let malformed = |error: Malformed| refusal(peer, Status::Library, error);
        loop {
            let size = setup::size(&self.frame[..self.filled]).map_err(malformed)?;
            if size == self.filled {
                break;
            }
            match (&peer.stream).read(&mut self.frame[self.filled..size]) {
                Ok(count @ 1..) => self.filled += count,
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(Progress::Waiting),
                _ if self.filled == 0 => return Ok(Progress::Ended(None)),
                _ => return Err(malformed(Malformed::Handshake)),
            }
        }
        gate.authorize(peer)?;
        let capacity = gate.server.limits().ring_size;
        let failed = |error: io::Error| refusal(peer, Status::NoResources, error);
        let stream = peer.stream.try_clone().map_err(failed)?;
        match setup::decode(&self.frame[..self.filled]).map_err(malformed)? {
            Setup::Open { headers, service: id } => {
                let service = setup::service(headers, id).ok_or_else(|| {
                    refusal(peer, Status::NotSupported, format!("service {id} is not supported, only evs and cpg are"))
                })?;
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
                Ok(Progress::Accepted(Accepted { connection, service: half.service, pid: peer_pid as u32, peer_pid }))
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
        result.unwrap_or_else(|refusal| {
            self.dialect.refuse(&peer.stream, refusal.status);
            Progress::Ended(refusal.text)
        })
    }

    /// A first socket is due as soon as it is paired, so that the acceptor lets go of it.
    fn deadline(&self) -> Option<Instant> {
        self.half.as_ref().filter(|half| half.is_paired()).map(|half| half.opened)
    }
}

fn refusal(peer: &Peer, status: Status, reason: impl Display) -> Refusal {
    Refusal { status, text: Some(format!("Process {} refused on {SOCKET_NAME}: {reason}", peer.credentials.pid())) }
}
