//! Real-time scheduling for the switch. A real network never waits for a CPU, so the thread must preempt the daemons.

use std::os::unix::thread::JoinHandleExt;

use nix::errno::Errno;
use nix::libc;

use super::Switch;
use crate::lab::Node;

/// The highest real-time priority of Linux, which is also that of both daemons.
const HIGHEST: libc::c_int = 99;

impl Switch {
    /// Makes delays exact on busy CPUs. The forwarding thread gets the highest real-time priority, which also removes
    /// its timer slack. The threads of these nodes' running daemons that have that priority get the next lower one.
    pub fn run_above(&self, nodes: &[Node]) -> Result<(), String> {
        // SAFETY: `self.thread` is neither joined nor detached, so its id is valid. The call only reads the parameter.
        match unsafe { libc::pthread_setschedparam(self.thread.as_pthread_t() as _, libc::SCHED_FIFO, &at(HIGHEST)) } {
            0 => nodes.iter().try_for_each(|node| lower_threads(node.pid())),
            code => Err(format!("no real-time priority for the switch: {}", Errno::from_raw(code))),
        }
    }
}

fn lower_threads(pid: u32) -> Result<(), String> {
    let threads = std::fs::read_dir(format!("/proc/{pid}/task")).map_err(|e| format!("process {pid}: {e}"))?;
    for thread in threads.flatten().filter_map(|entry| entry.file_name().to_str()?.parse().ok()) {
        let mut current = at(0);
        // SAFETY: the first call writes one `sched_param`, and the second reads one. Both fail without an effect if the
        // thread has ended.
        unsafe {
            if libc::sched_getparam(thread, &mut current) == 0 && current.sched_priority == HIGHEST {
                libc::sched_setparam(thread, &at(HIGHEST - 1));
            }
        }
    }
    Ok(())
}

fn at(priority: libc::c_int) -> libc::sched_param {
    // SAFETY: the struct consists of integers, for which zero is valid. Its other fields depend on the C library.
    let mut parameter: libc::sched_param = unsafe { std::mem::zeroed() };
    parameter.sched_priority = priority;
    parameter
}
