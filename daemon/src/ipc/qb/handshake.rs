//! The handshake: the client states its buffer size and receives the names of its ring buffers.

use std::io::{self, ErrorKind, Read};
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixStream;
use std::time::Instant;

use evensong_proto::{Service, Status};
use nix::sys::socket::{send, MsgFlags};

use super::codec::setup;
use super::connection::{QbConnection, RINGS};
use super::files::Directory;
use crate::ipc::listener::{Accepted, Gate, Handshake, Peer, Progress, Refusal};

/// One pending connection.
#[derive(Debug)]
pub struct QbHandshake {
    service: Service,
    request: [u8; setup::REQUEST_SIZE],
    received: usize,
}

impl QbHandshake {
    /// A peer on the socket of `service`.
    pub fn new(service: Service) -> QbHandshake {
        QbHandshake { service, request: [0; setup::REQUEST_SIZE], received: 0 }
    }

    fn answer(&self, peer: &Peer, gate: &Gate<'_>) -> Result<Progress, Refusal> {
        gate.authorize(peer)?;
        let (service, peer_pid) = (self.service, peer.credentials.pid());
        let refusal = |status, why: &str| Refusal { status, text: Some(format!("Process {peer_pid} refused: {why}")) };
        let buffer = setup::decode(&self.request).ok_or_else(|| refusal(Status::Library, "invalid libqb handshake"))?;
        gate.admit(peer, service, QbConnection::memory())?;
        let connection = Box::new(self.accept(peer, buffer).map_err(|error| {
            let kib = QbConnection::memory() / 1024;
            refusal(Status::NoResources, &format!("cannot set up {kib} KiB of shared memory in /dev/shm: {error}"))
        })?);
        Ok(Progress::Accepted(Accepted {
            connection,
            service,
            pid: peer_pid as u32,
            peer_pid,
            uid: peer.credentials.uid(),
        }))
    }

    fn accept(&self, peer: &Peer, buffer: u32) -> io::Result<QbConnection> {
        let directory = Directory::create(peer.credentials.uid(), peer.credentials.gid(), QbConnection::memory())?;
        let response = setup::accept(&RINGS.map(|ring| directory.path(ring)));
        let connection = QbConnection::new(peer, directory, self.service, buffer)?;
        respond(&peer.stream, &response);
        Ok(connection)
    }
}

impl Handshake for QbHandshake {
    fn proceed(&mut self, peer: &Peer, gate: &Gate<'_>, _now: Instant) -> Progress {
        while self.received < self.request.len() {
            match (&peer.stream).read(&mut self.request[self.received..]) {
                Ok(count @ 1..) => self.received += count,
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Progress::Waiting,
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Ok(0) | Err(_) => return Progress::Ended(None),
            }
        }
        self.answer(peer, gate).unwrap_or_else(|refusal| {
            refuse(&peer.stream, refusal.status);
            Progress::Ended(refusal.text)
        })
    }
}

/// Sends the error number that the libraries translate to `status`, or to the closest code that they can.
pub fn refuse(stream: &UnixStream, status: Status) {
    let errno = match status {
        Status::Access => libc::EACCES,
        Status::NoResources => libc::ENOSPC,
        _ => libc::ECONNREFUSED,
    };
    respond(stream, &setup::refuse(errno));
}

/// libqb needs the response in one piece.
fn respond(stream: &UnixStream, response: &[u8]) {
    // The socket is empty, so this fails only if the peer is gone, which polling reports.
    let _sent = send(stream.as_raw_fd(), response, MsgFlags::MSG_NOSIGNAL | MsgFlags::MSG_DONTWAIT);
}
