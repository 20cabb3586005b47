//! Process helpers: pidfds, closing inherited descriptors, and process names.

use std::os::fd::{FromRawFd, OwnedFd, RawFd};

use nix::errno::Errno;
use nix::unistd::Pid;

/// A descriptor that becomes readable when all threads of the process have exited.
pub fn pidfd(pid: Pid) -> nix::Result<OwnedFd> {
    // SAFETY: the system call takes no pointer.
    let fd = Errno::result(unsafe { libc::syscall(libc::SYS_pidfd_open, pid.as_raw(), 0) })?;
    // SAFETY: the descriptor is new, and nothing else owns it.
    Ok(unsafe { OwnedFd::from_raw_fd(fd as RawFd) })
}

/// Closes all descriptors but the standard streams. Call it before the program opens any.
pub fn close_inherited() {
    let entries = std::fs::read_dir("/proc/self/fd").into_iter().flatten().flatten();
    let listed: Vec<RawFd> = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect();
    // Descriptors 3 to 63 are closed even if they are not listed, as a best guess for when /proc is not mounted.
    for fd in listed.into_iter().filter(|fd| *fd >= 64).chain(3..64) {
        let _unused = nix::unistd::close(fd);
    }
}

/// The name of a process; empty if it has exited.
pub fn name(pid: i32) -> String {
    // The kernel may truncate a name in the middle of a character.
    String::from_utf8_lossy(&std::fs::read(format!("/proc/{pid}/comm")).unwrap_or_default()).trim_end().to_owned()
}
