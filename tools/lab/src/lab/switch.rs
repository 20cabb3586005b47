//! A switch that can delay, reorder, duplicate and drop packets. Many kernels lack `netem`, so a thread carries the
//! Ethernet frames between TAP devices.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::{AsFd, AsRawFd};
use std::os::unix::fs::OpenOptionsExt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::Arc;
use std::time::{Duration, Instant};

use evensong_contract::{Packet, Passage};
use nix::libc;
use nix::poll::{ppoll, PollFd, PollFlags};

/// How often the thread checks whether it should end.
const IDLE: Duration = Duration::from_millis(100);
/// The most Ethernet frames that can be in transit. Further ones are dropped.
const CAPACITY: usize = 10_000;

/// The TAP device that leads to one link of a node.
pub(super) struct Port {
    pub node: usize,
    pub link: u8,
    /// The Ethernet address of the node on that link.
    pub address: [u8; 6],
    pub tap: File,
}

/// Keeps the forwarding thread running. Dropping it ends the thread, which cuts all nodes off.
#[must_use]
pub struct Switch {
    is_dropped: Arc<AtomicBool>,
}

impl Switch {
    pub(super) fn start(
        ports: Vec<Port>,
        route: impl FnMut(Packet, Instant) -> Option<Passage> + Send + 'static,
    ) -> Switch {
        let is_dropped = Arc::new(AtomicBool::new(false));
        let flag = is_dropped.clone();
        std::thread::spawn(move || carry(&ports, route, &flag));
        Switch { is_dropped }
    }
}

impl Drop for Switch {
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

fn carry(ports: &[Port], mut route: impl FnMut(Packet, Instant) -> Option<Passage>, is_dropped: &AtomicBool) {
    // The key is the time of arrival, and a number that keeps frames with equal times in order.
    let mut in_transit: BTreeMap<(Instant, u64), (&File, Vec<u8>)> = BTreeMap::new();
    let (mut buffer, mut count) = (vec![0; 1 << 16], 0);
    let mut polled = Vec::from_iter(ports.iter().map(|port| PollFd::new(port.tap.as_fd(), PollFlags::POLLIN)));
    while !is_dropped.load(Ordering::Relaxed) {
        let wait = in_transit.keys().next().map_or(IDLE, |(due, _)| due.saturating_duration_since(Instant::now()));
        // An interrupted poll is harmless: it only shortens the wait.
        let _ready = ppoll(&mut polled, Some(wait.min(IDLE).into()), None);
        let now = Instant::now();
        for (from, _) in ports.iter().zip(&polled).filter(|(_, polled)| polled.any() == Some(true)) {
            let Ok(length @ 1..) = (&from.tap).read(&mut buffer) else { continue };
            let (frame, is_multicast) = (&buffer[..length], buffer[0] & 1 == 1);
            let others = ports.iter().filter(|to| to.link == from.link && to.node != from.node);
            for to in others.filter(|to| is_multicast || frame.starts_with(&to.address)) {
                let packet = Packet { from: from.node, to: to.node, link: to.link, bytes: length as u32 };
                let Some(passage) = route(packet, now).filter(|_| in_transit.len() < CAPACITY) else { continue };
                for delay in [passage.delay].into_iter().chain(passage.duplicate) {
                    count += 1;
                    in_transit.insert((now + passage.wait + delay, count), (&to.tap, frame.to_vec()));
                }
            }
        }
        while let Some(arrived) = in_transit.first_entry().filter(|entry| entry.key().0 <= now) {
            let (mut to, frame) = arrived.remove();
            // A device that is down loses the frame.
            let _written = to.write(&frame);
        }
    }
}
