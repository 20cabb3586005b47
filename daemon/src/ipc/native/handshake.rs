//! The native socket and handshake: the client sends `Hello` and receives `Welcome` with its shared memory.

use std::io::{self, IoSlice};
use std::os::fd::AsRawFd;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::PathBuf;
use std::time::Instant;

use evensong_proto::{Hello, Service, Status, Welcome, HELLO_SIZE, VERSION};
use evensong_shm::Memory;
use nix::sys::socket::{sendmsg, ControlMessage, MsgFlags, UnixAddr};

use super::connection::NativeConnection;
use super::notifier::Notifier;
use crate::ipc::listener::{Answer, Dialect, Gate, Listener, Peer, Progress, Refusal};
use crate::ipc::shared::is_closed;

const OUTDATED_LIBRARY: &str =
    "it uses a library of evensong 0.5.0 or earlier. Restart the program, and first link it \
                                again if it is linked statically";

/// Creates the listener for native clients from a socket that is bound to `path`.
pub fn listener(socket: UnixListener, path: PathBuf) -> Listener {
    Listener { socket, dialect: Box::new(Native), path: Some(path) }
}

#[derive(Debug)]
struct Native;

impl Dialect for Native {
    fn library(&self) -> &'static str {
        "evensong"
    }

    fn request_size(&self, _received: &[u8]) -> Option<usize> {
        Some(HELLO_SIZE)
    }

    fn answer(&self, request: &[u8], peer: &Peer, gate: &Gate<'_>, _now: Instant) -> Result<Answer, Refusal> {
        let Some(hello) = request.first_chunk().and_then(Hello::from_bytes) else {
            return Ok(Answer::Final(Progress::Ended(peer.refusal(Status::Library, "invalid handshake").text)));
        };
        let Hello { version_min, version_max, service, pid, flags } = hello;
        if !(version_min..=version_max).contains(&VERSION) {
            let why = format!("it supports IPC versions {version_min} to {version_max}, this daemon version {VERSION}");
            return Err(peer.refusal(Status::Version, why));
        }
        if !hello.is_supported() {
            return Err(peer.refusal(Status::Version, OUTDATED_LIBRARY));
        }
        let unknown = || peer.refusal(Status::NotSupported, format!("unknown service {service}"));
        let service = Service::from_number(service).ok_or_else(unknown)?;
        let accept = if flags & Hello::SMALL_BUFFERS != 0 { Welcome::accept_small } else { Welcome::accept };
        let layout = accept(gate.server.limits().ring_buffer_size).for_service(service);
        let admit = if flags & Hello::COMMAND != 0 { Gate::admit_command } else { Gate::admit };
        admit(gate, peer, service, layout.size.into())?;
        let connection = welcome(&peer.stream, layout, service).map_err(|error| {
            let status = match error.raw_os_error() {
                Some(libc::EMFILE | libc::ENFILE | libc::ENOMEM | libc::EFBIG) => Status::NoResources,
                _ => Status::Library,
            };
            let refuse = if is_closed(&error) { Peer::refusal } else { Peer::failure };
            refuse(peer, status, format!("cannot set up shared memory: {error}"))
        })?;
        Ok(peer.accept(connection, service, Some(pid)))
    }

    fn encode_refusal(&self, status: Status) -> Vec<u8> {
        Welcome::refusal(status.code()).to_bytes().to_vec()
    }
}

fn welcome(stream: &UnixStream, layout: Welcome, service: Service) -> io::Result<NativeConnection> {
    // All other steps that can fail come before `Welcome` is sent, because the client then relies on being accepted.
    let notifier = Notifier::new(stream.try_clone()?.into());
    let (memory, fd) = Memory::create(layout)?;
    let (fds, flags) = ([fd.as_raw_fd()], MsgFlags::MSG_NOSIGNAL | MsgFlags::MSG_DONTWAIT);
    let rights = ControlMessage::ScmRights(&fds);
    sendmsg::<UnixAddr>(stream.as_raw_fd(), &[IoSlice::new(&layout.to_bytes())], &[rights], flags, None)?;
    Ok(NativeConnection::new(notifier, memory, service))
}
