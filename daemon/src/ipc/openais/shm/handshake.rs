//! Takes over the shared memory and semaphores that an openais 0.80.6 or corosync 1 client names in its handshake.
//!
//! Most libraries do not remove these objects when their connection is refused. So the daemon claims the valid objects
//! of an authorized peer before it reports an error, and it removes every object that it has claimed.

use std::io;
use std::rc::Rc;

use evensong_proto::{Service, Status};
use nix::errno::Errno;
use nix::fcntl::{fallocate, FallocateFlags};

use super::connection::{Resources, SharedMemory};
use super::objects::{claim_segment, Registry};
use super::ring::{Indexes, Region, RingBuffer};
use super::semaphores::{Posix, Semaphores};
use crate::ipc::listener::{Answer, Gate, Peer, Refusal};
use crate::ipc::openais::codec::shm::{Files, PREFIXES};
use crate::ipc::openais::codec::{setup, Headers, Library};
use crate::ipc::openais::refusal::{failure, refusal, supported_service};
use crate::ipc::shared::{send, ClientFile};
use crate::sys::mapping::{Mapping, SharedWords};

/// Size of each of the three buffers in the segment of openais; the read and write index of the event ring buffer
/// follow them.
const BUFFER: u32 = 1_000_000;

/// Accepts an authorized client of openais 0.80.6, which has sent the keys of its segment and semaphore set.
pub fn accept_segment(
    peer: &Peer,
    gate: &Gate<'_>,
    registry: &Registry,
    service: u32,
    (segment, semaphores): (u32, u32),
) -> Result<Answer, Refusal> {
    // The segment is claimed first, because only a segment records its creator's process id. A match with the peer
    // shows that both keys refer to the daemon's IPC namespace. Without a match, the semaphore set is left untouched.
    let memory = Rc::new(claim_segment(segment, 3 * BUFFER + 8, &peer.credentials).map_err(unusable(peer))?);
    let set = registry.claim(semaphores, &peer.credentials).map_err(unusable(peer))?;
    let region = |index, len| Region { memory: memory.clone(), at: index * BUFFER, len };
    let resources = Resources {
        request: region(0, BUFFER),
        response: region(1, BUFFER),
        ring: RingBuffer::new(region(2, BUFFER), Indexes::Segment(region(3, 8))),
        semaphores: Semaphores::SystemV(set.set),
        _set: Some(set),
    };
    accept(peer, gate, supported_service(peer, Headers::Wide, service)?, Library::Openais, resources)
}

/// Accepts an authorized client of corosync 1, which has sent the names of its files.
pub fn accept_files(peer: &Peer, gate: &Gate<'_>, registry: &Registry, setup: Files<'_>) -> Result<Answer, Refusal> {
    let [control, request, response, events] =
        std::array::from_fn(|at| map(setup.files[at], PREFIXES[at], peer.credentials.uid()).map_err(unusable(peer)));
    let control = SharedWords::from(control?);
    let (wide, semaphores, _set) = match Posix::detect(&control) {
        Some(posix) => (Ok(posix.is_wide()), Semaphores::Posix(posix), None),
        None => {
            let set = registry.claim(setup.semaphores, &peer.credentials).map_err(|error| {
                refusal(peer, Status::Library, format!("no semaphores of glibc 2.21 or later, and no {error}"))
            })?;
            (is_wide(peer.credentials.pid()), Semaphores::SystemV(set.set), Some(set))
        }
    };
    let wide = wide.map_err(|error| {
        refusal(peer, Status::Library, format!("cannot read its word size from /proc: {error}; link it dynamically"))
    })?;
    let whole = |memory: Mapping| Region { at: 0, len: memory.size(), memory: Rc::new(memory) };
    let ring = RingBuffer::new(whole(events?), Indexes::Control(control));
    let library = Library::Corosync { wide, event_max: ring.capacity() as usize };
    let resources = Resources { request: whole(request?), response: whole(response?), ring, semaphores, _set };
    let service = supported_service(peer, Headers::Wide, setup.service)
        .map_err(|refusal| Refusal { status: Status::NotExist, ..refusal })?;
    accept(peer, gate, service, library, resources)
}

fn accept(
    peer: &Peer,
    gate: &Gate<'_>,
    service: Service,
    library: Library,
    resources: Resources,
) -> Result<Answer, Refusal> {
    gate.admit(peer, service, resources.memory())?;
    let failed = |error: io::Error| failure(peer, &error);
    let connection = SharedMemory::new(peer, service, library, resources).map_err(failed)?;
    send(&peer.stream, &setup::mapped()).map_err(failed)?;
    Ok(peer.accept(connection, service, None))
}

fn unusable(peer: &Peer) -> impl Fn(io::Error) -> Refusal + '_ {
    move |error| {
        let exhausted = matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::OutOfMemory);
        let status = if exhausted { Status::NoResources } else { Status::Library };
        refusal(peer, status, format!("cannot use its shared memory: {error}"))
    }
}

fn map((path, len): (&[u8], u32), prefix: &str, uid: u32) -> io::Result<Mapping> {
    let ClientFile(file) = ClientFile::claim(path, prefix, uid, len.into())?;
    // Early libraries create sparse files, which would fault later on a full file system.
    match fallocate(&file, FallocateFlags::empty(), 0, len as libc::off_t) {
        Ok(()) | Err(Errno::EOPNOTSUPP) => Mapping::new(&file, len),
        Err(error) => Err(error.into()),
    }
}

/// Whether a process is a 64-bit one. Its auxiliary vector consists of pairs of words, each a small type number and a
/// value. Read as 64-bit words, the type numbers are all small only in a 64-bit process. Reading the executable instead
/// could block on its file system.
fn is_wide(pid: i32) -> io::Result<bool> {
    let vector = std::fs::read(format!("/proc/{pid}/auxv"))?;
    Ok(vector.as_chunks().0.iter().step_by(2).all(|kind| u64::from_ne_bytes(*kind) < 1 << 16))
}
