//! Detects a cluster daemon on the host.
//!
//! The libraries of openais and corosync ignore the sandbox's variables, and so does any program that clears its
//! environment. Outside of namespaces, such a program would join the groups of the host's real cluster.

use std::io::ErrorKind;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use evensong_command::listening_socket_names;
use evensong_proto::{DEFAULT_RUN_DIR, SOCKET_NAME};

/// The sockets on which programs look for their daemon, as abstract names or in one of `DIRECTORIES`.
const NAMES: [&str; 8] =
    ["cpg", "cmap", "cfg", "quorum", "votequorum", "libais.socket", "libcorosync.socket", "corosync.ipc"];
const DIRECTORIES: [&str; 4] = ["@", "/run/", "/var/run/", "/tmp/"];
/// The time between two checks of a `Watch`.
pub const INTERVAL: Duration = Duration::from_millis(250);

pub const APPEARED: &str = "A cluster daemon has started on this host, and the sandbox's programs could reach it. \
    The sandbox has therefore stopped. Start it again, and it will be isolated";

/// Whether a daemon listens where a program of this process would look for one.
pub fn has_daemon() -> bool {
    if listening_socket_names().iter().any(|name| is_daemon_socket(name)) {
        return true;
    }
    // The table lacks a daemon in another network namespace, whose run directory a container may share.
    match UnixStream::connect(native_socket()) {
        Ok(_) => true,
        Err(error) => error.kind() == ErrorKind::PermissionDenied && native_socket().exists(),
    }
}

fn native_socket() -> PathBuf {
    Path::new(DEFAULT_RUN_DIR).join(SOCKET_NAME)
}

fn is_daemon_socket(path: &str) -> bool {
    let name: Option<&str> = DIRECTORIES.iter().find_map(|directory| path.strip_prefix(directory));
    name.is_some_and(|name| NAMES.contains(&name)) || Path::new(path) == native_socket()
}

/// Watches for a daemon that starts after a sandbox that is not isolated.
pub struct Watch {
    checked_at: Instant,
}

impl Watch {
    pub fn new() -> Watch {
        Watch { checked_at: Instant::now() }
    }

    /// Whether such a daemon runs. Most calls return false without a check.
    pub fn has_found_daemon(&mut self) -> bool {
        if self.checked_at.elapsed() < INTERVAL {
            return false;
        }
        self.checked_at = Instant::now();
        has_daemon()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_fixed_names_show_a_daemon() {
        for path in ["@cpg", "@libais.socket", "/tmp/cmap", "/run/evensong/ipc.sock"] {
            assert!(is_daemon_socket(path), "{path}");
        }
        for path in ["", "@cpg-other", "/tmp/evensong-sandbox/1/ipc.sock", "/opt/cpg"] {
            assert!(!is_daemon_socket(path), "{path}");
        }
    }
}
