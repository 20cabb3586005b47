//! Readiness notification for the service manager, as in sd_notify(3).
//!
//! This crate is used instead of sd-notify 0.5, which does not support abstract sockets.

use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};

/// Sends `READY=1` to `NOTIFY_SOCKET`, if set: a path, or an abstract name after `@`.
pub fn notify_ready() -> io::Result<()> {
    let Some(name) = std::env::var_os("NOTIFY_SOCKET").filter(|name| !name.is_empty()) else { return Ok(()) };
    let address = match name.as_bytes().strip_prefix(b"@") {
        Some(name) => SocketAddr::from_abstract_name(name),
        None => SocketAddr::from_pathname(&name),
    }?;
    UnixDatagram::unbound()?.send_to_addr(b"READY=1\n", &address).map(drop)
}
