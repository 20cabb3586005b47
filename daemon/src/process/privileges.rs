//! Raises resource limits, locks memory and sets the scheduling class. The daemon works without any of these, so no
//! failure is fatal.

use std::path::Path;

use nix::sys::mman::{mlockall, MlockAllFlags};
use nix::sys::resource::{getrlimit, setrlimit, Resource, RLIM_INFINITY};

use crate::config::{RootCgroup, SystemConfig};
use crate::log::{self, Subsystem};
use crate::sys::resident::lock_program;
use crate::sys::scheduling::{set_nice, set_round_robin};
use evensong_proto::ids::NODES_MAX;

/// Descriptors that do not belong to clients: one per peer with udpu, plus a reserve.
const OWN_DESCRIPTORS: u64 = 64 + NODES_MAX as u64;
/// Descriptors per client: an openais client has two sockets and an epoll set; a libqb client has a socket, an epoll
/// set, and its directory or a timer.
const CLIENT_DESCRIPTORS: u64 = 3;
/// Descriptors of pending connections: up to 256 connections, with two descriptors each.
const PENDING_DESCRIPTORS: u64 = 512;

/// Locks each page of a later mapping when it is first used.
const FUTURE_ON_FAULT: MlockAllFlags = MlockAllFlags::from_bits_retain(libc::MCL_FUTURE | libc::MCL_ONFAULT);

/// Applies the configured process settings. Call it in the event loop's thread after the log thread has started, so
/// that the log thread keeps the normal scheduling class.
pub fn prepare(config: &SystemConfig, clients_max: usize) {
    descriptors(clients_max as u64 * CLIENT_DESCRIPTORS + PENDING_DESCRIPTORS + OWN_DESCRIPTORS);
    raise_file_size_limit();
    if config.lock_memory {
        lock_memory();
    }
    if config.root_cgroup == RootCgroup::Yes {
        leave_cgroup();
    }
    if config.round_robin {
        round_robin(config.root_cgroup);
    } else if config.priority != 0 {
        if let Err(error) = set_nice(config.priority.clamp(-20, 19)) {
            log::warning!(Subsystem::Main, "Could not set priority {}: {error}", config.priority);
        }
    }
}

fn descriptors(wanted: u64) {
    let Ok((soft, hard)) = getrlimit(Resource::RLIMIT_NOFILE) else { return };
    if soft >= wanted {
        return;
    }
    if setrlimit(Resource::RLIMIT_NOFILE, wanted, hard.max(wanted)).is_ok() {
        return;
    }
    let reachable = hard.min(wanted);
    if setrlimit(Resource::RLIMIT_NOFILE, reachable, hard).is_err() || reachable < wanted {
        log::warning!(
            Subsystem::Main,
            "The open file limit is {reachable}, but the maximum number of clients needs {wanted}: raise \
             RLIMIT_NOFILE"
        );
    }
}

/// Raises `RLIMIT_FSIZE`. The memory that is shared with a client is a file, so a low limit on file sizes would prevent
/// the daemon from creating it.
fn raise_file_size_limit() {
    if setrlimit(Resource::RLIMIT_FSIZE, RLIM_INFINITY, RLIM_INFINITY).is_ok() {
        return;
    }
    if let Ok((_, hard)) = getrlimit(Resource::RLIMIT_FSIZE) {
        // If the hard limit is too low, clients are refused and the log says why.
        let _raised = setrlimit(Resource::RLIMIT_FSIZE, hard, hard);
    }
}

fn lock_memory() {
    let is_unlimited =
        setrlimit(Resource::RLIMIT_MEMLOCK, RLIM_INFINITY, RLIM_INFINITY).is_ok() || may_exceed_lock_limit();
    match (lock_program(), is_unlimited) {
        (Ok(()), true) => {}
        (Err(error), true) => log::warning!(Subsystem::Main, "Could not load and lock the program code: {error}"),
        // Under a limit, locking future mappings would make allocations fail.
        (locked, false) => {
            let exception = if locked.is_ok() { ", except for the program code" } else { "" };
            log::info!(
                Subsystem::Main,
                "Memory is not locked{exception}: cannot raise RLIMIT_MEMLOCK, and CAP_IPC_LOCK is missing"
            );
            return;
        }
    }
    // All memory except the program code is locked only on first use, because the clients' ring buffers and the
    // threads' stacks are large and mostly untouched. Their first use does not wait for the disk, as the first use of
    // code could.
    if let Err(error) = mlockall(MlockAllFlags::MCL_CURRENT | FUTURE_ON_FAULT) {
        log::warning!(Subsystem::Main, "Could not lock memory: {error}");
    }
}

/// Whether `CAP_IPC_LOCK` exempts this process from `RLIMIT_MEMLOCK`. In a user namespace, the capability is listed
/// but has no such effect. So this asks the kernel, which refuses all locking under a limit of 0 to any other process.
fn may_exceed_lock_limit() -> bool {
    let Ok((soft, hard)) = getrlimit(Resource::RLIMIT_MEMLOCK) else { return false };
    let is_exempt = setrlimit(Resource::RLIMIT_MEMLOCK, 0, hard).and_then(|()| mlockall(FUTURE_ON_FAULT)).is_ok();
    // A process may always raise a limit back up to the hard one.
    let _restored = setrlimit(Resource::RLIMIT_MEMLOCK, soft, hard);
    is_exempt
}

fn round_robin(cgroup: RootCgroup) {
    let mut outcome = set_round_robin();
    if outcome.is_err() && cgroup == RootCgroup::Auto && leave_cgroup() {
        outcome = set_round_robin();
    }
    match outcome {
        Ok(priority) => log::info!(Subsystem::Main, "Scheduling class SCHED_RR, priority {priority}"),
        Err(error) => {
            log::warning!(Subsystem::Main, "Could not set scheduling class SCHED_RR: {error}");
            if let Err(error) = set_nice(-20) {
                log::info!(Subsystem::Main, "Could not set nice level -20 as a fallback: {error}");
            }
        }
    }
}

/// Moves the process to the root cgroup, because a cgroup without a real-time budget refuses `SCHED_RR`. Returns
/// whether the process was moved.
fn leave_cgroup() -> bool {
    let pid = std::process::id().to_string();
    let files = ["/sys/fs/cgroup/cpu/tasks", "/sys/fs/cgroup/cgroup.procs"];
    let moved = files.iter().filter(|file| Path::new(file).exists()).any(|file| std::fs::write(file, &pid).is_ok());
    if !moved {
        log::info!(Subsystem::Main, "Could not move to the root cgroup");
    }
    moved
}
