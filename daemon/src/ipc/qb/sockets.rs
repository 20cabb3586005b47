//! The listening sockets for libqb clients, one per service.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{FileTypeExt, PermissionsExt};
use std::os::unix::net::{UnixDatagram, UnixListener};
use std::path::Path;

use super::codec::SERVICES;
use super::files;
use super::handshake::Qb;
use crate::ipc::listener::{bind_abstract, Listener};
use crate::log::{self, Subsystem};

/// If this file exists, libqb connects to socket files instead of abstract names.
const FORCE_FILES: &str = "/etc/libqb/force-filesystem-sockets";
/// The directory of the socket files is compiled into libqb. These are libqb's default and Debian's choice.
const SOCKET_DIRECTORIES: [&str; 2] = ["/run", "/tmp"];

/// Removes what a killed daemon left behind, and opens the sockets. A socket that cannot be bound is skipped with a
/// warning.
pub fn listen(is_default_instance: bool) -> Vec<Listener> {
    files::remove_stale();
    let directories = if Path::new(FORCE_FILES).exists() { &SOCKET_DIRECTORIES[..] } else { &[] };
    let mut listeners = Vec::new();
    for (service, name) in SERVICES {
        for path in directories.iter().map(|directory| Some(Path::new(directory).join(name))).chain([None]) {
            match path.as_deref().map_or_else(|| bind_abstract(name), |path| bind_file(path, is_default_instance)) {
                Ok(socket) => listeners.push(Listener { socket, dialect: Box::new(Qb(service)), path }),
                Err(error) => log::warning!(
                    Subsystem::Main,
                    "Cannot listen on {}: {error}. Clients with corosync's lib{name} will not reach this daemon \
                     there. Free the name (ss -xlp) and restart, or set evensong.foreign_ipc to no",
                    path.map_or(format!("the abstract socket {name}"), |path| path.display().to_string())
                ),
            }
        }
    }
    listeners
}

/// Binds a socket file. Any user can listen in `/tmp`, so the default instance replaces every socket that it finds.
/// Another instance replaces only a stale one, because it must not take the clients of the host's cluster.
fn bind_file(path: &Path, is_default_instance: bool) -> io::Result<UnixListener> {
    let is_socket = fs::symlink_metadata(path).is_ok_and(|file| file.file_type().is_socket());
    if is_socket && (is_default_instance || is_stale(path)) {
        fs::remove_file(path)?;
    }
    let socket = UnixListener::bind(path)?;
    fs::set_permissions(path, Permissions::from_mode(0o666))?;
    Ok(socket)
}

/// Whether no process is bound to a socket file. A datagram socket finds that out without blocking or disturbing a
/// listener, for which it gets `EPROTOTYPE`.
fn is_stale(path: &Path) -> bool {
    let attempt = UnixDatagram::unbound().and_then(|probe| probe.connect(path));
    attempt.is_err_and(|error| error.kind() == io::ErrorKind::ConnectionRefused)
}
