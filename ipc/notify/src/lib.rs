//! Notifications for the service manager, as in sd_notify(3).
//!
//! This crate is used instead of sd-notify 0.5, which does not support abstract sockets.

use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::time::Duration;

/// Reports that the program is ready.
pub fn notify_ready() -> io::Result<()> {
    let Some(address) = address()? else { return Ok(()) };
    UnixDatagram::unbound()?.send_to_addr(b"READY=1\n", &address).map(drop)
}

/// Asks the service manager to wait for at least `time` from now before it kills the program. The call never blocks.
pub fn extend_timeout(time: Duration) -> io::Result<()> {
    let Some(address) = address()? else { return Ok(()) };
    let socket = UnixDatagram::unbound()?;
    socket.set_nonblocking(true)?;
    socket.send_to_addr(format!("EXTEND_TIMEOUT_USEC={}\n", time.as_micros()).as_bytes(), &address).map(drop)
}

/// The value of `NOTIFY_SOCKET`, if set: a path, or an abstract name after `@`.
fn address() -> io::Result<Option<SocketAddr>> {
    let Some(name) = std::env::var_os("NOTIFY_SOCKET").filter(|name| !name.is_empty()) else { return Ok(None) };
    match name.as_bytes().strip_prefix(b"@") {
        Some(name) => SocketAddr::from_abstract_name(name).map(Some),
        None => SocketAddr::from_pathname(&name).map(Some),
    }
}
