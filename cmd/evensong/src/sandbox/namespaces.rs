//! The namespaces of `evensong sandbox --isolate`.
//!
//! The libraries of openais and corosync find their daemon under fixed names, which no variable can redirect. An
//! isolated sandbox therefore has its own copy of each place that holds such a name: a network namespace for abstract
//! sockets, an IPC namespace for System V objects, and a mount namespace for files (see `mounts`).
//!
//! The kernel lets only a process with a single thread change its user or mount namespace.

use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixDatagram;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::libc;
use nix::sched::{setns, unshare, CloneFlags};
use nix::sys::socket::{getsockopt, sockopt::PeerCredentials};
use nix::unistd::{getegid, geteuid};

use super::directory::Directory;
use super::mounts;

/// A file that only the directory of an isolated sandbox has. It holds the identity of the network namespace.
const MARKER: &str = "isolated";
/// The namespaces, as `/proc` names them. The user namespace is first, because it gives the right to join the others.
const KINDS: [&str; 4] = ["user", "net", "ipc", "mnt"];
const OWN: &str = "/proc/self/ns";

const ADVICE_FOR_USER: &str = "This host forbids or restricts user namespaces: see the sysctls \
    user.max_user_namespaces, kernel.unprivileged_userns_clone and kernel.apparmor_restrict_unprivileged_userns, or \
    the container's settings.\nRoot on a host needs none, so try sudo there.";
const ADVICE_FOR_ROOT: &str = "Root needs CAP_SYS_ADMIN for that, which a container lacks by default: start the \
    container with that capability, and without a security profile that forbids mounts.";
const OTHER_WAYS: &str = "Or omit --isolate for a dynamically linked program, or start a daemon with \
    foreign_ipc: yes, as ISOLATION in `man evensong` shows";
const NO_OTHER_WAY: &str = "A cluster daemon runs on this host, and without namespaces the sandbox's programs could \
    join its groups. Otherwise use another host";

/// Why a sandbox is isolated.
#[derive(Clone, Copy)]
pub enum Reason {
    Asked,
    HostDaemon,
}

/// Whether a running sandbox is isolated.
pub fn exist(directory: &Directory) -> bool {
    directory.path().join(MARKER).exists()
}

/// Moves this process into new namespaces. The paths in `needed` stay visible there.
pub fn create(directory: &Directory, needed: &[PathBuf], reason: Reason) -> Result<(), String> {
    let other_ways: &str = match reason {
        Reason::Asked => OTHER_WAYS,
        Reason::HostDaemon => NO_OTHER_WAY,
    };
    let advice = if geteuid().is_root() { ADVICE_FOR_ROOT } else { ADVICE_FOR_USER };
    // Some security modules allow a user namespace, but deny the first use of its privileges.
    leave_host().and_then(|()| mounts::stop_propagation()).and_then(|()| enable_loopback()).map_err(|error| {
        format!("Cannot create the namespaces that isolate the sandbox: {error}.\n{advice}\n{other_ways}")
    })?;
    mounts::hide_host(needed, &directory.node(super::FIRST_NODE))?;
    let marker = directory.path().join(MARKER);
    identity(OWN, "net")
        .and_then(|network| fs::write(&marker, network))
        .map_err(|error| format!("Cannot write {}: {error}", marker.display()))
}

fn leave_host() -> io::Result<()> {
    let kinds = CloneFlags::CLONE_NEWNET | CloneFlags::CLONE_NEWIPC | CloneFlags::CLONE_NEWNS;
    // In a user namespace, root would lose its access to the files of other users, so this is tried without one first.
    if unshare(kinds).is_ok() {
        return Ok(());
    }
    let (user, group) = (geteuid(), getegid());
    unshare(kinds | CloneFlags::CLONE_NEWUSER).map_err(|error| match error {
        Errno::ENOSPC => io::Error::other("the limit on their number is reached"),
        _ => error.into(),
    })?;
    // The ids stay the same, so an ordinary user's programs do not inherit this process's new capabilities.
    fs::write("/proc/self/setgroups", "deny")?;
    fs::write("/proc/self/uid_map", format!("{user} {user} 1"))?;
    fs::write("/proc/self/gid_map", format!("{group} {group} 1"))
}

/// Brings up the loopback interface, which is down in a new network namespace.
fn enable_loopback() -> io::Result<()> {
    let socket = UnixDatagram::unbound()?;
    // SAFETY: `ifreq` consists of integers and raw pointers, for which zero is valid.
    let mut request: libc::ifreq = unsafe { std::mem::zeroed() };
    request.ifr_name[..2].copy_from_slice(&b"lo".map(|byte| byte as libc::c_char));
    request.ifr_ifru.ifru_flags = libc::IFF_UP as libc::c_short;
    // SAFETY: `SIOCSIFFLAGS` reads one `ifreq`, which outlives the call.
    Errno::result(unsafe { libc::ioctl(socket.as_raw_fd(), libc::SIOCSIFFLAGS, &raw const request) })?;
    Ok(())
}

/// Moves this process into the namespaces of a running sandbox, unless that has none or the process is in them.
pub fn join(directory: &Directory) -> Result<(), String> {
    let failed = |error| {
        format!("Cannot enter the isolated sandbox: {error}. Run this command on the host or in the container that started it")
    };
    let network = match fs::read_to_string(directory.path().join(MARKER)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        read => read.map_err(failed)?,
    };
    if identity(OWN, "net").map_err(failed)? == network {
        return Ok(());
    }
    let owner = getsockopt(&directory.connect()?, PeerCredentials).map_err(|error| failed(error.into()))?;
    // Joining a mount namespace resets the working directory.
    let start = std::env::current_dir().map_err(|error| format!("Cannot find the working directory: {error}"))?;
    enter(&format!("/proc/{}/ns", owner.pid())).map_err(failed)?;
    std::env::set_current_dir(&start).map_err(|error| {
        format!("Cannot use {} in the isolated sandbox: {error}. Change to another directory", start.display())
    })
}

fn enter(namespaces: &str) -> io::Result<()> {
    for kind in KINDS {
        // A kernel without user namespaces has no such entry for either process.
        if identity(namespaces, kind).ok() != identity(OWN, kind).ok() {
            setns(File::open(Path::new(namespaces).join(kind))?, CloneFlags::empty())?;
        }
    }
    Ok(())
}

/// A text such as `net:[4026531840]`, which differs between any two namespaces.
fn identity(namespaces: &str, kind: &str) -> io::Result<String> {
    Ok(fs::read_link(Path::new(namespaces).join(kind))?.display().to_string())
}
