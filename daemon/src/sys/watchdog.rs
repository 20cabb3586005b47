//! The ioctls that set and read the timeout of a watchdog device.

use std::fs::File;
use std::os::fd::AsRawFd;

use nix::libc::c_int;

nix::ioctl_readwrite!(wdioc_settimeout, b'W', 6, c_int);
nix::ioctl_read!(wdioc_gettimeout, b'W', 7, c_int);

/// Requests a timeout of `seconds`, and returns the device's actual timeout. Returns `None` if the device does not
/// report its timeout, or if `seconds` does not fit in a C `int`.
pub fn set_timeout(device: &File, seconds: u32) -> Option<u32> {
    let mut wanted = c_int::try_from(seconds).ok()?;
    // A failure is ignored, because the device may have a fixed timeout. The actual value is read below.
    // SAFETY: the descriptor is open, and the argument is an `int`, as `linux/watchdog.h` specifies.
    let _set_result = unsafe { wdioc_settimeout(device.as_raw_fd(), &mut wanted) };
    let mut actual_seconds: c_int = 0;
    // SAFETY: as above; the kernel writes the `int`.
    unsafe { wdioc_gettimeout(device.as_raw_fd(), &mut actual_seconds) }.ok()?;
    u32::try_from(actual_seconds).ok()
}
