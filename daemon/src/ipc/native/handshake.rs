//! The native socket and handshake: the client sends `Hello` and receives `Welcome` with its shared memory.

use std::fs::Permissions;
use std::io::{self, ErrorKind, IoSlice, Read};
use std::os::fd::AsRawFd;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::time::Instant;

use evensong_proto::{Hello, Service, Status, Welcome, HELLO_SIZE, VERSION};
use evensong_shm::Memory;
use nix::sys::socket::{sendmsg, ControlMessage, MsgFlags, UnixAddr};

use super::connection::NativeConnection;
use crate::ipc::listener::{Accepted, Dialect, Gate, Handshake, Listener, Peer, Progress, Refusal};

/// Listens at `path` with the permissions `mode`. The instance lock protects the path, so a socket found there was
/// left by a killed daemon and is removed.
pub fn listen(path: &Path, mode: u32) -> io::Result<Listener> {
    match std::fs::remove_file(path) {
        Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let socket = UnixListener::bind(path)?;
    let dialect = Box::new(Native { path: path.to_owned() });
    std::fs::set_permissions(path, Permissions::from_mode(mode))?;
    Ok(Listener { socket, dialect })
}

#[derive(Debug)]
struct Native {
    /// Removed on drop.
    path: PathBuf,
}

impl Dialect for Native {
    fn handshake(&mut self) -> Box<dyn Handshake> {
        Box::new(NativeHandshake { hello: [0; HELLO_SIZE], received: 0 })
    }

    fn refuse(&self, stream: &UnixStream, status: Status) {
        refuse(stream, status);
    }
}

impl Drop for Native {
    fn drop(&mut self) {
        // It may be gone already.
        let _gone = std::fs::remove_file(&self.path);
    }
}

#[derive(Debug)]
struct NativeHandshake {
    hello: [u8; HELLO_SIZE],
    received: usize,
}

impl Handshake for NativeHandshake {
    fn proceed(&mut self, peer: &Peer, gate: &Gate<'_>, _now: Instant) -> Progress {
        while self.received < HELLO_SIZE {
            match (&peer.stream).read(&mut self.hello[self.received..]) {
                Ok(count @ 1..) => self.received += count,
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Progress::Waiting,
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Ok(0) | Err(_) => return Progress::Ended(None),
            }
        }
        answer(&self.hello, peer, gate).unwrap_or_else(|refusal| {
            refuse(&peer.stream, refusal.status);
            Progress::Ended(refusal.text)
        })
    }
}

fn answer(hello: &[u8; HELLO_SIZE], peer: &Peer, gate: &Gate<'_>) -> Result<Progress, Refusal> {
    gate.authorize(peer)?;
    let peer_pid = peer.credentials.pid();
    let line = |why: &str| Some(format!("Process {peer_pid} refused: {why}"));
    let refusal = |status: Status, why: String| Refusal { status, text: line(&why) };
    let Some(Hello { version_min, version_max, service, pid }) = Hello::from_bytes(hello) else {
        return Ok(Progress::Ended(line("invalid handshake")));
    };
    if !(version_min..=version_max).contains(&VERSION) {
        let why = format!("it supports IPC versions {version_min} to {version_max}, this daemon version {VERSION}");
        return Err(refusal(Status::Version, why));
    }
    let unknown = || refusal(Status::NotSupported, format!("unknown service {service}"));
    let service = Service::from_number(service).ok_or_else(unknown)?;
    let layout = Welcome::accept(gate.server.limits().ring_size).for_service(service);
    gate.admit(peer, service, layout.size.into())?;
    let connection = welcome(&peer.stream, layout, service).map_err(|error| {
        let exhausted = matches!(error.raw_os_error(), Some(libc::EMFILE | libc::ENFILE | libc::ENOMEM | libc::EFBIG));
        let status = if exhausted { Status::NoResources } else { Status::Library };
        refusal(status, format!("cannot set up shared memory: {error}"))
    })?;
    Ok(Progress::Accepted(Accepted {
        connection: Box::new(connection),
        service,
        pid,
        peer_pid,
        uid: peer.credentials.uid(),
    }))
}

fn welcome(stream: &UnixStream, layout: Welcome, service: Service) -> io::Result<NativeConnection> {
    // Everything that can fail comes first: after the welcome the client relies on being accepted.
    let socket = stream.try_clone()?.into();
    let (memory, fd) = Memory::create(layout)?;
    send(stream, layout, &[ControlMessage::ScmRights(&[fd.as_raw_fd()])])?;
    Ok(NativeConnection::new(socket, memory, service))
}

fn refuse(stream: &UnixStream, status: Status) {
    // The peer may be gone already.
    let _sent = send(stream, Welcome::refusal(status.code()), &[]);
}

fn send(stream: &UnixStream, welcome: Welcome, control: &[ControlMessage<'_>]) -> nix::Result<usize> {
    let flags = MsgFlags::MSG_NOSIGNAL | MsgFlags::MSG_DONTWAIT;
    sendmsg::<UnixAddr>(stream.as_raw_fd(), &[IoSlice::new(&welcome.to_bytes())], control, flags, None)
}
