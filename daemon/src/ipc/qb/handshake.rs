//! libqb's handshake: the client states its buffer size and receives the names of its ring buffers.

use std::io;
use std::time::Instant;

use evensong_proto::{Service, Status};

use super::codec::setup;
use super::connection::{QbConnection, RINGS};
use super::files::Directory;
use super::size::Size;
use crate::ipc::listener::{Answer, Dialect, Gate, Peer, Progress, Refusal};
use crate::ipc::shared::{is_closed, send};

/// The dialect on the socket of one service.
#[derive(Debug)]
pub struct Qb(pub Service);

impl Dialect for Qb {
    fn library(&self) -> &'static str {
        "corosync"
    }

    fn request_size(&self, _received: &[u8]) -> Option<usize> {
        Some(setup::REQUEST_SIZE)
    }

    fn answer(&self, request: &[u8], peer: &Peer, gate: &Gate<'_>, _now: Instant) -> Result<Answer, Refusal> {
        let buffer = setup::decode(request).ok_or_else(|| peer.refusal(Status::Library, "invalid libqb handshake"))?;
        let memory = QbConnection::memory(Size::of(self.0));
        gate.admit(peer, self.0, memory)?;
        accept(peer, self.0, buffer).map_err(|error| {
            let kib = memory / 1024;
            let refuse = if is_closed(&error) { Peer::refusal } else { Peer::failure };
            refuse(peer, Status::NoResources, format!("cannot set up {kib} KiB of shared memory in /dev/shm: {error}"))
        })
    }

    /// Encodes the errno that corosync's libraries translate to `status`, or to the closest code that they know.
    fn encode_refusal(&self, status: Status) -> Vec<u8> {
        let errno = match status {
            Status::Access => libc::EACCES,
            Status::NoResources => libc::ENOSPC,
            _ => libc::ECONNREFUSED,
        };
        setup::refuse(errno).to_vec()
    }
}

fn accept(peer: &Peer, service: Service, buffer: u32) -> io::Result<Answer> {
    let size = Size::of(service);
    let directory = Directory::create(peer.credentials.uid(), peer.credentials.gid(), QbConnection::memory(size))?;
    let response = setup::accept(&RINGS.map(|ring| directory.path(ring)), size.message_max());
    let connection = QbConnection::new(peer, directory, service, buffer.min(size.message_max()))?;
    // libqb needs the response in a single write, and waits for it without a timeout. If the peer is gone, epoll reports
    // the hangup.
    Ok(match send(&peer.stream, &response) {
        Err(error) if !is_closed(&error) => {
            let refusal = peer.refusal(Status::Library, format!("cannot answer its handshake: {error}"));
            Answer::Final(Progress::Ended(refusal.text))
        }
        _ => peer.accept(connection, service, None),
    })
}
