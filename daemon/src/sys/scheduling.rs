//! Scheduling class, niceness, CPU time and CPU placement of threads.

use std::io;
use std::os::unix::thread::JoinHandleExt;
use std::thread::JoinHandle;
use std::time::Duration;

use nix::sched::{sched_getaffinity, sched_setaffinity, CpuSet};
use nix::unistd::Pid;

/// Puts the calling thread into the round-robin real-time class at its highest priority, and
/// returns that priority. Threads that the caller starts later run in the ordinary class.
pub fn set_round_robin() -> io::Result<i32> {
    // SAFETY: takes no pointer.
    let priority = unsafe { libc::sched_get_priority_max(libc::SCHED_RR) };
    if priority == -1 {
        return Err(io::Error::last_os_error());
    }
    let param = libc::sched_param { sched_priority: priority };
    // SAFETY: `param` outlives the call, and 0 names the calling thread.
    let answer = unsafe { libc::sched_setscheduler(0, libc::SCHED_RR | libc::SCHED_RESET_ON_FORK, &param) };
    if answer == -1 {
        return Err(io::Error::last_os_error());
    }
    Ok(priority)
}

/// The scheduling class and priority of the calling thread.
fn class() -> io::Result<(libc::c_int, libc::sched_param)> {
    let mut param = libc::sched_param { sched_priority: 0 };
    // SAFETY: `param` outlives the call, and 0 names the calling thread.
    let (policy, status) = unsafe { (libc::sched_getscheduler(0), libc::sched_getparam(0, &mut param)) };
    if policy == -1 || status == -1 {
        return Err(io::Error::last_os_error());
    }
    Ok((policy, param))
}

/// Gives the main thread of process `pid` the scheduling class and priority of the calling thread.
pub fn share_class_with_process(pid: u32) -> io::Result<()> {
    let (policy, param) = class()?;
    // SAFETY: `param` outlives the call.
    if unsafe { libc::sched_setscheduler(pid as libc::pid_t, policy, &param) } == -1 {
        return Err(io::Error::last_os_error());
    }
    Ok(())
}

/// Gives `thread` the scheduling class and priority of the calling thread.
pub fn share_class<T>(thread: &JoinHandle<T>) -> io::Result<()> {
    let (policy, param) = class()?;
    // SAFETY: the borrowed handle keeps the thread id valid, and `param` outlives the call.
    match unsafe { libc::pthread_setschedparam(thread.as_pthread_t(), policy, &param) } {
        // The thread may have ended already.
        0 | libc::ESRCH => Ok(()),
        errno => Err(io::Error::from_raw_os_error(errno)),
    }
}

/// Whether the calling thread is in a real-time class.
pub fn is_real_time() -> bool {
    // SAFETY: takes no pointer; 0 names the calling thread.
    matches!(unsafe { libc::sched_getscheduler(0) } & !libc::SCHED_RESET_ON_FORK, libc::SCHED_RR | libc::SCHED_FIFO)
}

/// The CPU time that the calling thread has used.
pub fn cpu_time() -> Duration {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: `time` outlives the call.
    unsafe { libc::clock_gettime(libc::CLOCK_THREAD_CPUTIME_ID, &mut time) };
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}

/// The CPU that the calling thread runs on.
pub fn current_cpu() -> Option<usize> {
    nix::sched::sched_getcpu().ok()
}

/// Moves the calling thread to another CPU in its affinity mask, if there is one. The mask is restored, so the
/// scheduler may move the thread back later.
pub fn move_to_other_cpu() -> io::Result<()> {
    let this = Pid::from_raw(0);
    let here = nix::sched::sched_getcpu()?;
    let allowed = sched_getaffinity(this)?;
    let mut others = allowed;
    others.unset(here)?;
    if (0..CpuSet::count()).any(|cpu| others.is_set(cpu) == Ok(true)) {
        sched_setaffinity(this, &others)?;
        sched_setaffinity(this, &allowed)?;
    }
    Ok(())
}

/// Sets the niceness of the calling thread, -20 (most favoured) to 19.
pub fn set_nice(nice: i32) -> io::Result<()> {
    // SAFETY: takes no pointer; 0 names the calling thread.
    let answer = unsafe { libc::setpriority(libc::PRIO_PROCESS, 0, nice) };
    if answer == -1 {
        return Err(io::Error::last_os_error());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn moving_keeps_the_affinity_mask() {
        let this = Pid::from_raw(0);
        let before = sched_getaffinity(this).expect("the affinity is readable");
        move_to_other_cpu().expect("threads may move");
        assert_eq!(sched_getaffinity(this).expect("the affinity is readable"), before);
    }

    #[test]
    fn a_thread_may_always_be_nicer() {
        std::thread::spawn(|| set_nice(19)).join().expect("no panic").expect("raising the nice value is allowed");
    }
}
