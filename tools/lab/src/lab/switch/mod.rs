//! A switch that can delay, reorder, duplicate and drop packets. Many kernels lack `netem`, so a thread carries the
//! Ethernet frames between the nodes' links.
//!
//! A delay counts from the time at which the node sent the frame, so reading the frame late adds nothing. A GSO batch
//! is routed as one packet.

mod priority;
mod socket;

use std::collections::{BTreeMap, VecDeque};
use std::os::fd::AsFd;
use std::rc::Rc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::{Duration, Instant, SystemTime};

use evensong_contract::{Packet, Passage};
use nix::poll::{ppoll, PollFd, PollFlags};

use crate::dice::Dice;
use socket::Frame;
pub(super) use socket::{passes_batches, PacketSocket};

/// How often the thread checks whether it should end.
const IDLE: Duration = Duration::from_millis(100);
/// The most Ethernet frames that can be in transit. Further ones are dropped.
const CAPACITY: usize = 10_000;
/// The most frames that are read from one port before those that have arrived are delivered.
const READS_PER_POLL: usize = 32;

/// The percentage of packets that are lost, by sender, receiver and link.
pub(super) type PathLosses = Arc<Mutex<BTreeMap<(usize, usize, u8), u8>>>;

/// The switch's end of one link of a node.
pub(super) struct Port {
    pub node: usize,
    pub link: u8,
    /// The Ethernet address of the node on that link.
    pub address: [u8; 6],
    pub socket: PacketSocket,
}

/// Keeps the forwarding thread running. Dropping it ends the thread, which cuts all nodes off.
#[must_use]
pub struct Switch {
    shared: Arc<Shared>,
    thread: JoinHandle<()>,
}

#[derive(Default)]
struct Shared {
    is_dropped: AtomicBool,
    packets: AtomicU64,
    has_overflowed: AtomicBool,
}

impl Switch {
    pub(super) fn start(
        ports: Vec<Port>,
        losses: PathLosses,
        route: impl FnMut(Packet, Instant) -> Option<Passage> + Send + 'static,
    ) -> Switch {
        let shared = Arc::new(Shared::default());
        let theirs = shared.clone();
        let thread = std::thread::spawn(move || {
            let dice = Dice(std::process::id().into());
            Forwarder { ports: &ports, route, losses, dice, in_transit: VecDeque::new(), latest: BTreeMap::new() }
                .run(&theirs);
        });
        Switch { shared, thread }
    }

    /// Whether this kernel lets a switch pass GSO batches whole.
    pub fn passes_batches() -> bool {
        passes_batches()
    }

    /// The number of packets that the nodes have sent so far. Each packet of a GSO batch counts.
    pub fn packets(&self) -> u64 {
        self.shared.packets.load(Ordering::Relaxed)
    }

    /// Whether the switch has been full at some time, and so may have dropped frames that it should have carried.
    pub fn has_overflowed(&self) -> bool {
        self.shared.has_overflowed.load(Ordering::Relaxed)
    }
}

impl Drop for Switch {
    fn drop(&mut self) {
        self.shared.is_dropped.store(true, Ordering::Relaxed);
    }
}

/// A frame on its way to one port.
struct Transit<'a> {
    arrival: Instant,
    from: usize,
    to: &'a Port,
    frame: Rc<Frame>,
}

/// The state of the forwarding thread.
struct Forwarder<'a, R> {
    ports: &'a [Port],
    route: R,
    losses: PathLosses,
    dice: Dice,
    /// Sorted by arrival. Frames with equal times are in the order in which they were sent.
    in_transit: VecDeque<Transit<'a>>,
    /// For each sending node, the last time that was passed to `route`.
    latest: BTreeMap<usize, Instant>,
}

impl<'a, R: FnMut(Packet, Instant) -> Option<Passage>> Forwarder<'a, R> {
    fn run(mut self, shared: &Shared) {
        let ports = self.ports;
        let mut polled = Vec::from_iter(ports.iter().map(|port| PollFd::new(port.socket.as_fd(), PollFlags::POLLIN)));
        let (mut buffer, mut received) = (socket::Buffer::new(), Vec::new());
        while !shared.is_dropped.load(Ordering::Relaxed) {
            let next = self.in_transit.front();
            let wait = next.map_or(IDLE, |next| next.arrival.saturating_duration_since(Instant::now()));
            // An interrupted poll is harmless: it only shortens the wait.
            if let Ok(1..) = ppoll(&mut polled, Some(wait.min(IDLE).into()), None) {
                for (from, _) in ports.iter().zip(&polled).filter(|(_, polled)| polled.any() == Some(true)) {
                    let frames = std::iter::from_fn(|| from.socket.receive(&mut buffer)).take(READS_PER_POLL);
                    received.extend(frames.map(|frame| (from, frame)));
                }
                // The kernel's timestamps are wall-clock times. If the thread is interrupted between these two
                // readings, a frame seems to have been sent later, and never earlier.
                let (wall, now) = (SystemTime::now(), Instant::now());
                for (from, frame) in received.drain(..) {
                    let age = wall.duration_since(frame.sent).unwrap_or_default();
                    shared.packets.fetch_add(frame.packets.into(), Ordering::Relaxed);
                    self.admit(from, Rc::new(frame), now.checked_sub(age).unwrap_or(now));
                }
                shared.has_overflowed.fetch_or(self.in_transit.len() >= CAPACITY, Ordering::Relaxed);
            }
            self.deliver(Instant::now());
        }
    }

    /// Routes a frame to each port that it is addressed to.
    fn admit(&mut self, from: &Port, frame: Rc<Frame>, sent: Instant) {
        // A node's times must not run backwards, or `route` would reorder its packets.
        let sent = *self.latest.entry(from.node).and_modify(|latest| *latest = sent.max(*latest)).or_insert(sent);
        let destination = frame.destination();
        let is_multicast = destination[0] & 1 == 1;
        for to in self.ports {
            if to.link != from.link || to.node == from.node || !(is_multicast || destination == to.address) {
                continue;
            }
            let packet = Packet { from: from.node, to: to.node, link: to.link, bytes: frame.bytes };
            let Some(passage) = (self.route)(packet, sent) else { continue };
            if self.in_transit.len() >= CAPACITY {
                continue;
            }
            for delay in [Some(passage.delay), passage.duplicate].into_iter().flatten() {
                let arrival = sent + passage.wait + delay;
                self.enqueue(Transit { arrival, from: from.node, to, frame: frame.clone() });
            }
        }
    }

    fn enqueue(&mut self, transit: Transit<'a>) {
        if self.in_transit.back().is_none_or(|last| last.arrival <= transit.arrival) {
            return self.in_transit.push_back(transit);
        }
        let index = self.in_transit.partition_point(|other| other.arrival <= transit.arrival);
        self.in_transit.insert(index, transit);
    }

    /// Passes on the frames that have arrived, except those that their path loses.
    fn deliver(&mut self, now: Instant) {
        while self.in_transit.front().is_some_and(|first| first.arrival <= now) {
            let Some(Transit { from, to, frame, .. }) = self.in_transit.pop_front() else { return };
            let path = (from, to.node, to.link);
            let loss = self.losses.lock().expect("the mutex must not be poisoned").get(&path).copied();
            if loss.is_none_or(|percent| self.dice.below(100) >= percent.into()) {
                to.socket.send(&frame);
            }
        }
    }
}
