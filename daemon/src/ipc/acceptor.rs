//! Accepts connections from local processes ("peers") on all listening sockets, and drives their handshakes.
//!
//! Pending connections are limited in number and time, so peers that connect and stay silent cannot lock others out.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::{UnixListener, UnixStream};
use std::time::{Duration, Instant};

use evensong_proto::Status;
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags};
use nix::sys::socket::{getsockopt, sockopt::PeerCredentials};

use super::listener::{Answer, Continuation, Dialect, Gate, Listener, Peer, Progress, Refusal};
use super::shared::{is_closed, send};
use crate::failures::Operation;
use crate::log;
use crate::wakeup::ready;

/// Longest time from connect to a complete handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// Most pending connections; one more evicts the oldest.
const PENDING_MAX: usize = 256;
/// How long the listeners are not polled after `accept` has failed. The peer stays in the queue, and would otherwise wake
/// the event loop again at once.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

#[derive(Debug)]
struct Pending {
    peer: Peer,
    /// Index of its listener.
    listener: usize,
    request: Vec<u8>,
    continuation: Option<Box<dyn Continuation>>,
    expires: Instant,
}

impl Pending {
    fn deadline(&self) -> Instant {
        let deadline = self.continuation.as_ref().and_then(|rest| rest.deadline());
        deadline.map_or(self.expires, |deadline| deadline.min(self.expires))
    }

    fn proceed(&mut self, dialect: &dyn Dialect, gate: &Gate<'_>, now: Instant) -> Result<Progress, Refusal> {
        let Pending { peer, request, continuation, .. } = self;
        if let Some(rest) = continuation {
            return rest.proceed(peer);
        }
        while dialect.request_size(request) != Some(request.len()) {
            let missing = dialect.request_size(request).map_or(0, |size| size - request.len());
            match (&peer.stream).take(missing as u64).read_to_end(request) {
                Ok(1..) => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(Progress::Waiting),
                Err(error) if !is_closed(&error) => {
                    return Err(peer.failure(Status::NoResources, format!("cannot read its handshake: {error}")));
                }
                _ if request.is_empty() => return Ok(Progress::Ended(None)),
                _ => return dialect.malformed(peer).map_or(Ok(Progress::Ended(None)), Err),
            }
        }
        gate.authorize(peer)?;
        match dialect.answer(request, peer, gate, now)? {
            Answer::Final(progress) => return Ok(progress),
            Answer::Continue(rest) => *continuation = Some(rest),
        }
        Ok(Progress::Waiting)
    }
}

/// The listeners and their pending connections, behind one pollable descriptor.
#[derive(Debug)]
pub struct Acceptor {
    /// A listener's epoll key is its index. Pending connections get the following keys, in the order in which they
    /// connect.
    epoll: Epoll,
    listeners: Vec<Listener>,
    pending: BTreeMap<u64, Pending>,
    next_key: u64,
    /// A reserved descriptor. When the process is out of descriptors, it is closed for a moment, so that a peer can be
    /// accepted and refused.
    spare: Option<File>,
    /// Until when the listeners are not polled.
    paused_until: Option<Instant>,
}

impl Acceptor {
    /// Starts to watch the listeners.
    pub fn new(listeners: Vec<Listener>) -> io::Result<Acceptor> {
        let epoll = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?;
        for (key, listener) in (0..).zip(&listeners) {
            listener.socket.set_nonblocking(true)?;
            epoll.add(&listener.socket, EpollEvent::new(EpollFlags::EPOLLIN, key))?;
        }
        let (next_key, spare) = (listeners.len() as u64, Some(File::open("/dev/null")?));
        Ok(Acceptor { epoll, listeners, pending: BTreeMap::new(), next_key, spare, paused_until: None })
    }

    /// Replaces the socket of the first listener, whose file was deleted.
    pub fn replace_first(&mut self, socket: UnixListener) -> io::Result<()> {
        socket.set_nonblocking(true)?;
        self.epoll.add(&socket, EpollEvent::new(EpollFlags::EPOLLIN, 0))?;
        let old = std::mem::replace(&mut self.listeners[0].socket, socket);
        Ok(self.epoll.delete(&old)?)
    }

    /// When [`Acceptor::poll`] is due even if the descriptor is not ready.
    pub fn deadline(&self) -> Option<Instant> {
        self.pending.values().map(Pending::deadline).chain(self.paused_until).min()
    }

    /// Takes one step of one handshake. Returns `None` if there is nothing to do for now.
    pub fn poll(&mut self, gate: &Gate<'_>, now: Instant) -> Option<Progress> {
        if self.paused_until.is_some_and(|until| until <= now) {
            self.paused_until = (!self.watch_listeners(EpollFlags::EPOLLIN)).then(|| now + ACCEPT_PAUSE);
        }
        if let Some((key, _)) = self.pending.iter().find(|(_, pending)| pending.deadline() <= now) {
            return self.proceed(*key, gate, now);
        }
        let mut events = [EpollEvent::empty()];
        let key = ready(&self.epoll, &mut events).first()?.data();
        if key >= self.listeners.len() as u64 {
            return self.proceed(key, gate, now);
        }
        let added = match self.listeners[key as usize].socket.accept() {
            Ok((stream, _)) => self.add(key as usize, stream, now),
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => return None,
            Err(error) => {
                let lacks_descriptors = matches!(error.raw_os_error(), Some(libc::EMFILE | libc::ENFILE));
                if !(lacks_descriptors && self.refuse_next(key as usize)) {
                    self.watch_listeners(EpollFlags::empty());
                    self.paused_until = Some(now + ACCEPT_PAUSE);
                }
                Err(error)
            }
        };
        match added {
            // The first message usually arrives with the connection.
            Ok(key) => self.proceed(key, gate, now),
            Err(error) => {
                log::report_failure(Operation::Accept, error);
                Some(Progress::Ended(None))
            }
        }
    }

    /// Sets the events for which the listeners are polled. Returns whether that has succeeded.
    fn watch_listeners(&self, flags: EpollFlags) -> bool {
        let watch = |(key, it): (u64, &Listener)| self.epoll.modify(&it.socket, &mut EpollEvent::new(flags, key));
        log::ok_or_report(Operation::Poll, (0..).zip(&self.listeners).try_for_each(watch)).is_some()
    }

    fn add(&mut self, listener: usize, stream: UnixStream, now: Instant) -> io::Result<u64> {
        if let Some(oldest) = self.pending.keys().next().filter(|_| self.pending.len() >= PENDING_MAX) {
            self.remove(*oldest);
            log::report_failure(Operation::Accept, format!("{PENDING_MAX} others have not finished their handshake"));
        }
        stream.set_nonblocking(true)?;
        let library = self.listeners[listener].dialect.library();
        let peer = Peer { credentials: getsockopt(&stream, PeerCredentials)?, stream, library };
        let key = self.next_key;
        self.next_key += 1;
        self.epoll.add(&peer.stream, EpollEvent::new(EpollFlags::EPOLLIN, key))?;
        let expires = now + HANDSHAKE_TIMEOUT;
        self.pending.insert(key, Pending { peer, listener, request: Vec::new(), continuation: None, expires });
        Ok(key)
    }

    fn proceed(&mut self, key: u64, gate: &Gate<'_>, now: Instant) -> Option<Progress> {
        let pending = self.pending.get_mut(&key)?;
        let dialect = &*self.listeners[pending.listener].dialect;
        let progress = match pending.proceed(dialect, gate, now) {
            Ok(Progress::Waiting) if now < pending.expires => return Some(Progress::Waiting),
            Ok(Progress::Waiting) => {
                let reason = format!("no complete handshake within {} s", HANDSHAKE_TIMEOUT.as_secs());
                Progress::Ended(pending.peer.refusal(Status::Timeout, reason).text)
            }
            Ok(done) => done,
            Err(Refusal { status, text }) => {
                let _peer_sees_the_close = send(&pending.peer.stream, &dialect.encode_refusal(status));
                Progress::Ended(text)
            }
        };
        self.remove(key);
        Some(progress)
    }

    fn remove(&mut self, key: u64) {
        if let Some(pending) = self.pending.remove(&key) {
            // The socket is removed from epoll explicitly. Closing this descriptor would not do that if the handshake
            // has succeeded, because the client's connection then holds a duplicate of it.
            log::ok_or_report(Operation::Poll, self.epoll.delete(&pending.peer.stream));
        }
    }

    /// Refuses the next peer, using the spare descriptor. Returns whether that peer could be accepted.
    fn refuse_next(&mut self, listener: usize) -> bool {
        self.spare = None;
        let Listener { socket, dialect, .. } = &self.listeners[listener];
        let refuse = |(stream, _): (UnixStream, _)| {
            let _peer_sees_the_close = send(&stream, &dialect.encode_refusal(Status::NoResources));
        };
        let is_refused = socket.accept().map(refuse).is_ok();
        // If this fails, the next call tries again.
        self.spare = File::open("/dev/null").ok();
        is_refused
    }
}

impl AsFd for Acceptor {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.epoll.0.as_fd()
    }
}
