//! Reaching the daemon: the socket of the instance and the handshake.

use std::ffi::OsString;
use std::io::{self, IoSliceMut};
use std::os::fd::{AsFd, AsRawFd, FromRawFd, OwnedFd};
use std::os::unix::ffi::OsStringExt;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use evensong_proto::{Hello, Service, Status, Welcome, DEFAULT_RUN_DIR, SOCKET_NAME, VERSION, WELCOME_SIZE};
use evensong_shm::Memory;
use nix::errno::Errno;
use nix::sys::socket::{
    connect, recvmsg, send, socket, AddressFamily, ControlMessageOwned, MsgFlags, SockFlag, SockType, UnixAddr,
};

use crate::sys;

/// Path of the instance's socket: `EVENSONG_RUN_DIR` or the default; set-uid programs do not
/// listen to the environment.
fn socket_path() -> PathBuf {
    let dir = sys::secure_env(c"EVENSONG_RUN_DIR").filter(|dir| !dir.is_empty());
    let dir = dir.map_or_else(|| PathBuf::from(DEFAULT_RUN_DIR), |dir| PathBuf::from(OsString::from_vec(dir)));
    dir.join(SOCKET_NAME)
}

/// Connects to the daemon and maps the shared memory. The error is a `cs_error_t` value, [`Status::Timeout`]
/// when the daemon is there and says nothing for as long as `patience`; without that it is waited for.
pub fn establish(service: Service, patience: Option<Duration>) -> Result<(OwnedFd, Memory), Status> {
    let address = UnixAddr::new(&socket_path()).map_err(|_| Status::Library)?;
    let fd = socket(AddressFamily::Unix, SockType::Stream, SockFlag::SOCK_CLOEXEC, None).map_err(error_code)?;
    retry(|| connect(fd.as_raw_fd(), &address)).map_err(error_code)?;
    let hello = Hello { version_min: VERSION, version_max: VERSION, service: service as u32, pid: std::process::id() };
    match retry(|| send(fd.as_raw_fd(), &hello.to_bytes(), MsgFlags::MSG_NOSIGNAL)) {
        // A daemon that is out of descriptors says so before it has heard anything.
        Ok(_) | Err(Errno::EPIPE) => {}
        Err(error) => return Err(error_code(error)),
    }
    if patience.is_some_and(|patience| !speaks(&fd, patience)) {
        return Err(Status::Timeout);
    }
    let (welcome, memory) = receive_welcome(&fd)?;
    if welcome.status != Status::Ok.code() {
        return Err(Status::from_code(welcome.status).unwrap_or(Status::Library));
    }
    let memory = Memory::receive(memory.ok_or(Status::Library)?.as_fd(), welcome);
    let memory = memory.map_err(|error| match error.raw_os_error() {
        // EAGAIN: the program locks all its memory, and may not lock that much.
        Some(libc::ENOMEM | libc::EAGAIN) => Status::NoMemory,
        _ => Status::Library,
    })?;
    Ok((fd, memory))
}

/// Whether there is something to receive, or an end, within that time.
fn speaks(fd: &OwnedFd, patience: Duration) -> bool {
    let deadline = Instant::now() + patience;
    loop {
        let left = deadline.saturating_duration_since(Instant::now());
        // 0 is also a wait that a signal ended.
        if sys::poll_in(fd.as_raw_fd(), i32::try_from(left.as_millis()).unwrap_or(i32::MAX)) != 0 {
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
                // SAFETY: the kernel has just made these descriptors for us; nobody else owns them.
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

/// What the original's programs see for a failed connect: no daemon is `CS_ERR_LIBRARY`.
fn error_code(error: Errno) -> Status {
    match io::Error::from(error).kind() {
        io::ErrorKind::WouldBlock => Status::TryAgain,
        io::ErrorKind::PermissionDenied => Status::Access,
        io::ErrorKind::OutOfMemory => Status::NoMemory,
        _ => Status::Library,
    }
}
