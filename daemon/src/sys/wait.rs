//! An epoll wait with a timeout finer than a millisecond, through epoll_pwait2(2).

use std::os::fd::AsRawFd;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::epoll::{Epoll, EpollEvent, EpollTimeout};

/// Set once `epoll_pwait2` has proved unavailable. Linux before 5.11 lacks it, and older seccomp filters of containers
/// refuse it.
static MISSING: AtomicBool = AtomicBool::new(false);

/// Waits for events for at most `timeout`, or without a limit if `timeout` is `None`. Returns the number of events.
pub fn epoll_wait(epoll: &Epoll, events: &mut [EpollEvent], timeout: Option<Duration>) -> nix::Result<usize> {
    if timeout == Some(Duration::ZERO) || timeout.is_none() || MISSING.load(Ordering::Relaxed) {
        return epoll.wait(events, rounded(timeout));
    }
    match wait_precise(epoll, events, timeout.unwrap_or_default()) {
        Err(Errno::ENOSYS | Errno::EPERM) => {
            MISSING.store(true, Ordering::Relaxed);
            epoll.wait(events, rounded(timeout))
        }
        other => other,
    }
}

/// The timeout for plain epoll_wait(2): rounded up to whole milliseconds, and limited to one minute.
fn rounded(timeout: Option<Duration>) -> EpollTimeout {
    let Some(timeout) = timeout else { return EpollTimeout::NONE };
    let ms = timeout.as_nanos().div_ceil(1_000_000).min(60_000);
    EpollTimeout::try_from(ms as u64).unwrap_or(EpollTimeout::ZERO)
}

fn wait_precise(epoll: &Epoll, events: &mut [EpollEvent], timeout: Duration) -> nix::Result<usize> {
    // The kernel's `__kernel_timespec` has two 64-bit fields on every architecture, unlike `libc::timespec`.
    let time: [i64; 2] = [timeout.as_secs().try_into().unwrap_or(i64::MAX), timeout.subsec_nanos().into()];
    let len = libc::c_int::try_from(events.len()).unwrap_or(libc::c_int::MAX);
    let none: *const libc::sigset_t = std::ptr::null();
    // SAFETY: `EpollEvent` has the layout of `epoll_event`, and the kernel writes at most `len` of them. It only reads
    // `time`, and ignores the mask size because the mask is null.
    let count = unsafe {
        libc::syscall(
            libc::SYS_epoll_pwait2,
            epoll.0.as_raw_fd(),
            events.as_mut_ptr(),
            len,
            std::ptr::from_ref(&time),
            none,
            0usize,
        )
    };
    Errno::result(count).map(|count| count as usize)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sys::refuse::refuse;
    use nix::sys::epoll::EpollCreateFlags;

    #[test]
    fn a_wait_below_a_millisecond_does_not_end_early() {
        let epoll = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC).expect("epoll is there");
        let mut events = [EpollEvent::empty(); 4];
        let start = std::time::Instant::now();
        assert_eq!(epoll_wait(&epoll, &mut events, Some(Duration::from_micros(300))), Ok(0));
        assert!(start.elapsed() >= Duration::from_micros(300));
        assert_eq!(epoll_wait(&epoll, &mut events, Some(Duration::ZERO)), Ok(0));
    }

    #[test]
    fn a_container_that_refuses_the_call_gets_the_older_one() {
        let wait = || {
            refuse(libc::SYS_epoll_pwait2, Errno::EPERM);
            let epoll = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC).expect("epoll is there");
            epoll_wait(&epoll, &mut [EpollEvent::empty(); 4], Some(Duration::from_micros(300)))
        };
        assert_eq!(std::thread::spawn(wait).join().expect("no panic"), Ok(0));
    }
}
