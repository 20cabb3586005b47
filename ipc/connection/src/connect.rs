//! Connects to the daemon's socket, performs the handshake and maps the shared memory.

use std::ffi::OsString;
use std::io::{self, IoSliceMut};
use std::os::fd::{AsFd, AsRawFd, FromRawFd, OwnedFd};
use std::os::unix::ffi::OsStringExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use evensong_proto::{Hello, Service, Status, Welcome, DEFAULT_RUN_DIR, SOCKET_NAME, VERSION, WELCOME_SIZE};
use evensong_shm::Memory;
use nix::errno::Errno;
use nix::sys::socket::sockopt::SendTimeout;
use nix::sys::socket::{
    connect, recvmsg, send, setsockopt, socket, AddressFamily, ControlMessageOwned, MsgFlags, SockFlag, SockType,
    UnixAddr,
};
use nix::sys::time::{TimeVal, TimeValLike};

use crate::sys;

/// `EVENSONG_RUN_DIR` or the default. Set-uid programs ignore the environment.
pub fn run_dir() -> PathBuf {
    let dir = sys::secure_env(c"EVENSONG_RUN_DIR").filter(|dir| !dir.is_empty());
    dir.map_or_else(|| PathBuf::from(DEFAULT_RUN_DIR), |dir| PathBuf::from(OsString::from_vec(dir)))
}

/// Connects to the daemon and maps the shared memory. Fails with [`Status::Timeout`] if the daemon does not answer
/// within `timeout`, and with [`Status::Version`] if it is too old.
pub fn establish(run_dir: &Path, hello: Hello, timeout: Option<Duration>) -> Result<(OwnedFd, Memory), Status> {
    let address = UnixAddr::new(&run_dir.join(SOCKET_NAME)).map_err(|_| Status::Library)?;
    let fd = socket(AddressFamily::Unix, SockType::Stream, SockFlag::SOCK_CLOEXEC, None).map_err(error_code)?;
    // The listen backlog of a stalled daemon fills up, and `connect` then blocks for as long as the send timeout
    // allows.
    if let Some(timeout) = timeout {
        let milliseconds = i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX).max(1);
        setsockopt(&fd, SendTimeout, &TimeVal::milliseconds(milliseconds.into())).map_err(error_code)?;
    }
    retry(|| connect(fd.as_raw_fd(), &address)).map_err(|error| match error {
        Errno::EAGAIN if timeout.is_some() => Status::Timeout,
        _ => error_code(error),
    })?;
    match retry(|| send(fd.as_raw_fd(), &hello.to_bytes(), MsgFlags::MSG_NOSIGNAL)) {
        // `EPIPE`: a daemon that is out of descriptors sends its refusal and closes the socket without reading the
        // hello. The refusal can still be read.
        Ok(_) | Err(Errno::EPIPE) => {}
        Err(error) => return Err(error_code(error)),
    }
    if timeout.is_some_and(|timeout| !becomes_readable(&fd, timeout)) {
        return Err(Status::Timeout);
    }
    let (welcome, memory) = receive_welcome(&fd)?;
    if welcome.status != Status::Ok.code() {
        return Err(Status::from_code(welcome.status).unwrap_or(Status::Library));
    }
    if !welcome.is_supported() {
        return Err(Status::Version);
    }
    let memory = Memory::receive(memory.ok_or(Status::Library)?.as_fd(), welcome);
    let memory = memory.map_err(|error| match error.raw_os_error() {
        // EAGAIN: the client uses `mlockall`, and the mapping exceeds its limit of locked memory.
        Some(libc::ENOMEM | libc::EAGAIN) => Status::NoMemory,
        _ => Status::Library,
    })?;
    Ok((fd, memory))
}

/// The request for an ordinary connection.
pub fn hello(service: Service) -> Hello {
    // Buffers are normally resident only as far as they are used, but a process that locks its memory pays for all of
    // them. It may do so after it has connected, so services without bulk data never ask for large ones.
    let has_bulk_data = matches!(service, Service::Cpg | Service::Evs | Service::Saf);
    let size = if has_bulk_data && !sys::locks_memory() { 0 } else { Hello::SMALL_BUFFERS };
    let flags = Hello::REQUIRED | size;
    Hello { version_min: VERSION, version_max: VERSION, service: service as u32, pid: std::process::id(), flags }
}

/// Returns true if the socket becomes readable, is closed or fails within `timeout`, and false otherwise.
fn becomes_readable(fd: &OwnedFd, timeout: Duration) -> bool {
    let start = Instant::now();
    loop {
        let left = timeout.saturating_sub(start.elapsed());
        // `poll_in` also returns 0 when a signal interrupts it.
        if sys::poll_in(fd.as_raw_fd(), left) != 0 {
            return true;
        }
        if left.is_zero() {
            return false;
        }
    }
}

fn receive_welcome(fd: &OwnedFd) -> Result<(Welcome, Option<OwnedFd>), Status> {
    let mut bytes = [0; WELCOME_SIZE];
    let mut space = nix::cmsg_space!([std::os::fd::RawFd; 1]);
    let mut memory = None;
    let got = retry(|| {
        let mut parts = [IoSliceMut::new(&mut bytes)];
        let flags = MsgFlags::MSG_CMSG_CLOEXEC | MsgFlags::MSG_WAITALL;
        let message = recvmsg::<UnixAddr>(fd.as_raw_fd(), &mut parts, Some(&mut space), flags)?;
        for control in message.cmsgs()? {
            if let ControlMessageOwned::ScmRights(fds) = control {
                // SAFETY: the kernel has just created these descriptors, so they have no other owner.
                memory = fds.into_iter().map(|fd| unsafe { OwnedFd::from_raw_fd(fd) }).fold(None, |_, fd| Some(fd));
            }
        }
        Ok(message.bytes)
    })
    .map_err(error_code)?;
    if got != WELCOME_SIZE {
        return Err(Status::Library);
    }
    Ok((Welcome::from_bytes(&bytes).ok_or(Status::Library)?, memory))
}

fn retry<T>(mut call: impl FnMut() -> nix::Result<T>) -> nix::Result<T> {
    loop {
        match call() {
            Err(Errno::EINTR) => {}
            other => return other,
        }
    }
}

/// Maps a failed connect to the error that corosync's libraries return. An absent daemon is `CS_ERR_LIBRARY`.
fn error_code(error: Errno) -> Status {
    match io::Error::from(error).kind() {
        io::ErrorKind::WouldBlock => Status::TryAgain,
        io::ErrorKind::PermissionDenied => Status::Access,
        io::ErrorKind::OutOfMemory => Status::NoMemory,
        _ => Status::Library,
    }
}
