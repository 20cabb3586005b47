//! Adds network latency to a node. Many kernels lack `netem`, so a thread carries the Ethernet frames between two TAP
//! devices.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::{AsFd, AsRawFd};
use std::os::unix::fs::OpenOptionsExt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::Arc;
use std::time::{Duration, Instant};

use nix::libc;
use nix::poll::{ppoll, PollFd, PollFlags};

/// How often the thread checks whether it should end.
const IDLE: Duration = Duration::from_millis(100);
/// The most Ethernet frames that can be in transit. Further ones are dropped.
const CAPACITY: usize = 10_000;

/// Keeps the forwarding thread running. Dropping it ends the thread, which cuts the node off.
#[must_use]
pub struct Delay {
    is_dropped: Arc<AtomicBool>,
}

impl Delay {
    /// Delays the frames between two devices, in both directions.
    pub(super) fn between(taps: [File; 2], delay: Duration) -> Delay {
        let is_dropped = Arc::new(AtomicBool::new(false));
        let flag = is_dropped.clone();
        std::thread::spawn(move || carry(&taps, delay, &flag));
        Delay { is_dropped }
    }
}

impl Drop for Delay {
    fn drop(&mut self) {
        self.is_dropped.store(true, Ordering::Relaxed);
    }
}

/// Creates a TAP device in the network namespace of the calling thread. It exists for as long as the file is open.
pub(super) fn open_tap(name: &str) -> io::Result<File> {
    assert!(name.len() < libc::IFNAMSIZ, "{name} is too long for an interface");
    let file = File::options().read(true).write(true).custom_flags(libc::O_NONBLOCK).open("/dev/net/tun")?;
    // A `struct ifreq`: the name, and then the flags.
    let mut request = [0_u8; size_of::<libc::ifreq>()];
    request[..name.len()].copy_from_slice(name.as_bytes());
    request[libc::IFNAMSIZ..][..2].copy_from_slice(&((libc::IFF_TAP | libc::IFF_NO_PI) as u16).to_ne_bytes());
    // SAFETY: TUNSETIFF copies one `struct ifreq` in and out, and the buffer has that size.
    match unsafe { libc::ioctl(file.as_raw_fd(), libc::TUNSETIFF, request.as_mut_ptr()) } {
        0 => Ok(file),
        _ => Err(io::Error::last_os_error()),
    }
}

fn carry(taps: &[File; 2], delay: Duration, is_dropped: &AtomicBool) {
    let mut in_transit: VecDeque<(Instant, &File, Vec<u8>)> = VecDeque::new();
    let mut buffer = vec![0; 1 << 16];
    while !is_dropped.load(Ordering::Relaxed) {
        let wait = in_transit.front().map_or(IDLE, |(due, ..)| due.saturating_duration_since(Instant::now()));
        let mut polled = taps.each_ref().map(|tap| PollFd::new(tap.as_fd(), PollFlags::POLLIN));
        // An interrupted poll is harmless: it only shortens the wait.
        let _ready = ppoll(&mut polled, Some(wait.into()), None);
        for (mut from, to) in [(&taps[0], &taps[1]), (&taps[1], &taps[0])] {
            while let Ok(length) = from.read(&mut buffer) {
                if in_transit.len() < CAPACITY {
                    in_transit.push_back((Instant::now() + delay, to, buffer[..length].to_vec()));
                }
            }
        }
        let arrived = in_transit.partition_point(|(due, ..)| *due <= Instant::now());
        for (_, mut to, frame) in in_transit.drain(..arrived) {
            // A device that is down loses the frame.
            let _written = to.write(&frame);
        }
    }
}
