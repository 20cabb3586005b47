//! The simulator's event queue. Events are ordered by time, and those with the same time by insertion.

use std::cmp::{Ordering, Reverse};
use std::collections::BinaryHeap;

use bytes::Bytes;

use crate::faults::Fault;
use crate::hard::Step;
use crate::knet::{KeyEvent, LinkEvent};
use crate::options::Reshape;
use crate::shaper::Side;

/// A scheduled event.
#[derive(Debug)]
pub enum Event {
    /// A frame reaches a host.
    Packet {
        /// Which host.
        host: usize,
        /// Its bytes.
        frame: Bytes,
    },
    /// A timer of a host's daemon may be due.
    Tick {
        /// Which host.
        host: usize,
        /// The incarnation of its daemon. The event is ignored if that has changed.
        life: u32,
    },
    /// A daemon that was busy or paused processes its queued packets.
    Run {
        /// Which host.
        host: usize,
        /// The incarnation of its daemon. The event is ignored if that has changed.
        life: u32,
    },
    /// A host reloads its nodelist and knet configuration.
    Reread {
        /// Which host.
        host: usize,
    },
    /// A key rotation takes a step.
    Key {
        /// On which host.
        host: usize,
        /// The step.
        event: KeyEvent,
    },
    /// A client acts.
    Client {
        /// Number of the client in the whole run.
        client: usize,
    },
    /// An SA Forum program acts.
    Saf {
        /// Its number in the run.
        program: usize,
    },
    /// A host's quorum device acts.
    Device {
        /// Which host.
        host: usize,
        /// The incarnation of its daemon. The event is ignored if that has changed.
        life: u32,
    },
    /// A host's [sentinel](crate::sentinel) checks whether its daemon is hung.
    Sentinel {
        /// Which host.
        host: usize,
        /// The incarnation of its daemon. The event is ignored if that has changed.
        life: u32,
    },
    /// The heartbeat thread of libknet wakes up.
    Heartbeat {
        /// Which host.
        host: usize,
        /// The incarnation of its daemon. The event is ignored if that has changed.
        life: u32,
    },
    /// A sentinel sends a packet.
    Emit {
        /// Its host.
        from: usize,
        /// The receiver.
        to: usize,
        /// A frame or a knet datagram.
        packet: Bytes,
    },
    /// A fault of the profile `hard` takes a step.
    Hard(Box<Step>),
    /// A frame leaves a link's queue.
    Departure {
        /// The host that the link belongs to.
        host: usize,
        /// Which direction.
        side: Side,
    },
    /// The capacity of links changes.
    Reshape(Box<Reshape>),
    /// A daemon serves the programs of its host.
    Serve {
        /// Which host.
        host: usize,
    },
    /// The flow-control checks are due.
    Audit,
    /// A fault begins or ends.
    Fault(Fault),
    /// A link fault begins.
    Link(LinkEvent),
    /// A host's daemon starts.
    Start {
        /// Which host.
        host: usize,
        /// The host's incarnation when the start was scheduled. The event is ignored if that has changed.
        life: u32,
    },
}

#[derive(Debug)]
struct Entry {
    at: u64,
    order: u64,
    event: Event,
}

impl PartialEq for Entry {
    fn eq(&self, other: &Entry) -> bool {
        self.cmp(other) == Ordering::Equal
    }
}
impl Eq for Entry {}
impl PartialOrd for Entry {
    fn partial_cmp(&self, other: &Entry) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
impl Ord for Entry {
    fn cmp(&self, other: &Entry) -> Ordering {
        (self.at, self.order).cmp(&(other.at, other.order))
    }
}

/// Events in the order of time.
#[derive(Debug, Default)]
pub struct Queue {
    heap: BinaryHeap<Reverse<Entry>>,
    order: u64,
}

impl Queue {
    /// Schedules an event.
    pub fn push(&mut self, at: u64, event: Event) {
        self.order += 1;
        self.heap.push(Reverse(Entry { at, order: self.order, event }));
    }

    /// Takes the next event that is due by `until`.
    pub fn pop(&mut self, until: u64) -> Option<(u64, Event)> {
        if self.heap.peek()?.0.at > until {
            return None;
        }
        self.heap.pop().map(|Reverse(entry)| (entry.at, entry.event))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_are_ordered_by_time_and_then_by_insertion() {
        let mut queue = Queue::default();
        for (at, host) in [(5, 0), (3, 1), (5, 2), (3, 3)] {
            queue.push(at, Event::Start { host, life: 0 });
        }
        let mut order = Vec::new();
        while let Some((at, Event::Start { host, .. })) = queue.pop(4) {
            order.push((at, host));
        }
        while let Some((at, Event::Start { host, .. })) = queue.pop(9) {
            order.push((at, host));
        }
        assert_eq!(order, [(3, 1), (3, 3), (5, 0), (5, 2)]);
    }
}
