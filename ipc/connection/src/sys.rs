//! Thin wrappers of system calls and libc functions. None of them may be a cancellation point.
//!
//! `pthread_cancel` unwinds the stack out of libc's `send`, `recv`, `poll` and `close`. Such an unwind must not cross
//! the Rust frames under a C entry point's panic guard. Raw system calls are not cancellation points.

use std::ffi::{CStr, OsStr, OsString};
use std::io;
use std::os::fd::{IntoRawFd, OwnedFd, RawFd};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicU32, Ordering};
use std::time::Duration;

use nix::errno::Errno;

/// The pause before a system call is repeated that has failed without waiting.
pub const RETRY_PAUSE: Duration = Duration::from_millis(2);

/// A non-zero number that identifies a running thread within its process. Cheap, and safe in signal handlers.
#[inline]
pub fn thread_id() -> usize {
    // SAFETY: takes no pointer; always succeeds.
    unsafe { libc::pthread_self() as usize }
}

/// The CPU that the thread runs on, which is only a hint. If it is unknown, the result is `u32::MAX - 1` rather than
/// `u32::MAX`, because the caller adds 1 before it stores the number in the shared memory.
pub fn cpu() -> u32 {
    // SAFETY: takes no pointer.
    u32::try_from(unsafe { libc::sched_getcpu() }).unwrap_or(u32::MAX - 1)
}

/// A socket whose closing is not a cancellation point. That is needed because any library call may drop the last
/// reference to the connection, and so close its socket.
pub struct Socket(AtomicI32);

impl Socket {
    /// Takes ownership of the descriptor.
    pub fn new(fd: OwnedFd) -> Socket {
        Socket(AtomicI32::new(fd.into_raw_fd()))
    }

    /// The descriptor, or -1 after [`Socket::close`].
    #[inline]
    pub fn fd(&self) -> RawFd {
        self.0.load(Ordering::Relaxed)
    }

    /// Closes the descriptor.
    ///
    /// # Safety
    /// No earlier result of [`Socket::fd`] is used afterwards.
    pub unsafe fn close(&self) {
        if let fd @ 0.. = self.0.swap(-1, Ordering::Relaxed) {
            // SAFETY: `self` owned the descriptor.
            unsafe { libc::syscall(libc::SYS_close, fd) };
        }
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        // SAFETY: the descriptor is used only while its socket exists.
        unsafe { self.close() };
    }
}

fn check(result: libc::c_long) -> io::Result<usize> {
    if result < 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(result as usize)
}

/// Sends a few bytes without blocking and without SIGPIPE.
pub fn send(fd: RawFd, bytes: &[u8]) -> io::Result<usize> {
    let flags = libc::MSG_DONTWAIT | libc::MSG_NOSIGNAL;
    // SAFETY: the call reads only `bytes`.
    check(unsafe { libc::syscall(libc::SYS_sendto, fd, bytes.as_ptr(), bytes.len(), flags, 0usize, 0usize) })
}

/// Receives without blocking, with these further `flags`. `Ok(0)` is the end of the stream.
pub fn receive(fd: RawFd, into: &mut [u8], flags: libc::c_int) -> io::Result<usize> {
    let flags = flags | libc::MSG_DONTWAIT;
    // SAFETY: the call writes only to `into`.
    check(unsafe { libc::syscall(libc::SYS_recvfrom, fd, into.as_mut_ptr(), into.len(), flags, 0usize, 0usize) })
}

/// Whether a socket call has failed because of a signal or a lack of kernel memory, and may succeed later.
pub fn is_transient(error: &io::Error) -> bool {
    matches!(error.raw_os_error(), Some(libc::EINTR | libc::ENOBUFS | libc::ENOMEM))
}

/// Sleeps until `duration` has passed or a signal arrives. It works where `poll` fails, and in a signal handler.
pub fn pause(duration: Duration) {
    evensong_shm::futex_wait(&AtomicU32::new(0), 0, duration);
}

/// Whether the process locks its new mappings into memory, as after `mlockall(MCL_FUTURE)`.
///
/// The kernel refuses to discard a locked page. This test needs no `/proc`, and only system calls that `malloc` makes
/// too, so that a seccomp filter allows them.
pub fn locks_memory() -> bool {
    // SAFETY: the page is mapped here, and nothing else refers to it.
    unsafe {
        let page = libc::mmap(std::ptr::null_mut(), 1, libc::PROT_NONE, libc::MAP_PRIVATE | libc::MAP_ANONYMOUS, -1, 0);
        if page == libc::MAP_FAILED {
            return false;
        }
        let refusal = Errno::result(libc::madvise(page, 1, libc::MADV_DONTNEED));
        libc::munmap(page, 1);
        refusal == Err(Errno::EINVAL)
    }
}

/// Waits until the socket is readable or hung up, and returns the poll events. The result is 0 after the timeout, and
/// may be 0 earlier, as after a signal.
pub fn poll_in(fd: RawFd, timeout: Duration) -> i16 {
    let mut entry = libc::pollfd { fd, events: libc::POLLIN, revents: 0 };
    let mut left = libc::timespec {
        tv_sec: timeout.as_secs().min(i32::MAX as u64) as libc::time_t,
        tv_nsec: timeout.subsec_nanos() as libc::c_long,
    };
    // SAFETY: the entry and the timeout are on the stack. Unlike libc's wrapper, the system call writes to both.
    match check(unsafe { libc::syscall(libc::SYS_ppoll, &raw mut entry, 1usize, &raw mut left, 0usize, 0usize) }) {
        Ok(_) => entry.revents,
        Err(error) if error.kind() == io::ErrorKind::Interrupted => 0,
        Err(_) => probe(fd, timeout),
    }
}

/// Stands in for a failed poll, so that the caller neither spins nor misses the end of the connection. A poll fails
/// every time in a process that has lowered its limit of open files to 0, as some sandboxes do.
#[cold]
fn probe(fd: RawFd, timeout: Duration) -> i16 {
    // An empty send reaches no peer, but detects a hangup even behind unread bytes.
    if send(fd, &[]).is_err_and(|error| !is_transient(&error) && error.kind() != io::ErrorKind::WouldBlock) {
        return libc::POLLIN | libc::POLLHUP;
    }
    if receive(fd, &mut [0], libc::MSG_PEEK).is_ok() {
        return libc::POLLIN;
    }
    if !timeout.is_zero() {
        pause(timeout.min(RETRY_PAUSE));
    }
    0
}

/// Whether the other end of the socket is gone.
pub fn hung_up(fd: RawFd) -> bool {
    poll_in(fd, Duration::ZERO) & (libc::POLLHUP | libc::POLLERR | libc::POLLNVAL) != 0
}

/// A clock that is cheap and coarse (a few milliseconds): for deciding when to check again.
#[inline]
pub fn coarse_now() -> Duration {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: the call writes only to `time`.
    unsafe { libc::clock_gettime(libc::CLOCK_MONOTONIC_COARSE, &raw mut time) };
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}

/// The value of an environment variable, unless this is a set-uid or set-gid program.
///
/// libc's `secure_getenv` would bypass the lock that makes `std::env::set_var` safe.
pub fn secure_env(name: &CStr) -> Option<Vec<u8>> {
    // SAFETY: takes no pointer.
    let privileged = unsafe { libc::getauxval(libc::AT_SECURE) } != 0;
    std::env::var_os(OsStr::from_bytes(name.to_bytes())).filter(|_| !privileged).map(OsString::into_vec)
}

/// A value that changes at each fork, in both the parent and the child. The first call of this function starts the
/// tracking of forks. Returns `None` if they cannot be tracked.
pub fn fork_epoch() -> Option<u64> {
    static FORKS: AtomicU32 = AtomicU32::new(0);
    static REGISTERED: AtomicBool = AtomicBool::new(false);
    extern "C" fn count() {
        FORKS.fetch_add(1, Ordering::SeqCst);
    }
    // Racing threads may both register, which is harmless.
    // SAFETY: the handler only increments a counter, and libc removes it when the library is unloaded.
    if !REGISTERED.load(Ordering::Acquire) && unsafe { libc::pthread_atfork(Some(count), Some(count), None) } != 0 {
        return None;
    }
    REGISTERED.store(true, Ordering::Release);
    Some(u64::from(std::process::id()) << 32 | u64::from(FORKS.load(Ordering::SeqCst)))
}
