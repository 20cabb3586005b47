//! Bandwidth: a token bucket with a finite queue, like Linux's `tbf`. Each host has one for its uplink and one for the
//! switch port that leads to it.

use std::collections::VecDeque;

use bytes::Bytes;

/// Ethernet, IPv4 and UDP headers.
pub(crate) const HEADERS: u64 = 42;

/// The capacity of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shape {
    /// Rate in Mbit/s; not 0.
    pub mbit: u64,
    /// Bytes that may be queued. Further frames are dropped.
    pub queue: u64,
    /// Bytes that an idle link passes without delay.
    pub burst: u64,
}

impl Shape {
    /// Nanoseconds that `bytes` occupy the link.
    pub fn time_for(self, bytes: u64) -> u64 {
        bytes * 8000 / self.mbit
    }
}

/// Where a host's traffic is shaped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    /// The host's outgoing traffic.
    Uplink,
    /// The host's incoming traffic, at the switch port.
    Port,
}

/// The order in which a queue sends its frames. A *flow* is the frames that have the same receivers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Discipline {
    /// The order of their arrival.
    #[default]
    Fifo,
    /// The flows take turns, as in Linux's `fq_codel`.
    Fair,
    /// The flow to one host goes before all others.
    Priority {
        /// That host.
        host: usize,
    },
}

/// A frame in a queue.
#[derive(Debug)]
pub struct Queued {
    /// Its bytes.
    pub frame: Bytes,
    /// In an uplink's queue, the hosts that it is for. Empty at a switch port, which leads to one host.
    pub to: Vec<usize>,
}

impl Queued {
    pub(crate) fn wire_bytes(&self) -> u64 {
        self.frame.len() as u64 + HEADERS
    }
}

/// One direction of a link.
#[derive(Debug, Default)]
pub struct Shaper {
    /// Its capacity, or `None` if it is unlimited. A change also applies to the frames that are queued.
    pub shape: Option<Shape>,
    /// The order of its queue.
    pub discipline: Discipline,
    /// Frames that found the queue full.
    pub dropped: u64,
    frames: VecDeque<Queued>,
    bytes: u64,
    /// In a fair queue, the flows in the order of their latest turns.
    served: Vec<Vec<usize>>,
    /// When the bucket has enough tokens for the frame at the head.
    head_ready_at: u64,
}

impl Shaper {
    /// Whether frames may skip the queue.
    pub fn is_transparent(&self) -> bool {
        self.shape.is_none() && self.frames.is_empty()
    }

    /// The bytes in the queue.
    pub fn queued_bytes(&self) -> u64 {
        self.bytes
    }

    /// The frames in the queue.
    pub(crate) fn frames(&self) -> impl Iterator<Item = &Queued> {
        self.frames.iter()
    }

    /// Queues or drops a frame. If it is now at the head, returns when it departs.
    pub fn push(&mut self, queued: Queued, now: u64) -> Option<u64> {
        if self.shape.is_some_and(|shape| self.bytes + queued.wire_bytes() > shape.queue) {
            self.dropped += 1;
            return None;
        }
        self.bytes += queued.wire_bytes();
        self.frames.push_back(queued);
        if self.frames.len() > 1 {
            return None;
        }
        self.start_head(now)
    }

    /// The frame that departs now, and when the next one does.
    pub fn pop(&mut self, now: u64) -> (Queued, Option<u64>) {
        let queued = self.frames.pop_front().expect("a departure is planned only for a queued frame");
        self.bytes -= queued.wire_bytes();
        self.choose_head(&queued.to);
        (queued, self.start_head(now))
    }

    /// Moves the frame that departs next to the head, after a frame of the flow `departed` has left.
    fn choose_head(&mut self, departed: &[usize]) {
        let next = match self.discipline {
            Discipline::Fifo => return,
            Discipline::Priority { host } => self.frames.iter().position(|queued| queued.to == [host]),
            Discipline::Fair => {
                self.served.retain(|flow| flow != departed);
                self.served.push(departed.to_vec());
                // A flow that has had no turn yet has no position, and so goes first.
                let latest_turn = |index: &usize| self.served.iter().position(|flow| *flow == self.frames[*index].to);
                (0..self.frames.len()).min_by_key(latest_turn)
            }
        };
        let Some(index) = next else { return };
        let head = self.frames.remove(index).expect("the index must be in the queue");
        self.frames.push_front(head);
    }

    fn start_head(&mut self, now: u64) -> Option<u64> {
        let bytes = self.frames.front()?.wire_bytes();
        if let Some(shape) = self.shape {
            self.head_ready_at =
                self.head_ready_at.max(now.saturating_sub(shape.time_for(shape.burst))) + shape.time_for(bytes);
        }
        Some(self.head_ready_at.max(now))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MILLI: u64 = 1_000_000;
    /// One frame of 1000 bytes per millisecond.
    const SHAPE: Shape = Shape { mbit: 8, queue: 4000, burst: 0 };

    /// Offers five frames at 10 ms to a link with `shape`, and then changes the link to `later`. Returns the departure
    /// times in milliseconds, and the number of dropped frames.
    fn departures(shape: Shape, later: Shape) -> (Vec<u64>, u64) {
        let mut shaper = Shaper { shape: Some(shape), ..Shaper::default() };
        // With `HEADERS`, a frame has 1000 bytes.
        let frame = || Queued { frame: vec![0; 958].into(), to: Vec::new() };
        let first = (0..5).filter_map(|_| shaper.push(frame(), 10 * MILLI)).max();
        shaper.shape = Some(later);
        let times = std::iter::successors(first, |now| shaper.pop(*now).1).map(|at| at / MILLI).collect();
        (times, shaper.dropped)
    }

    #[test]
    fn frames_leave_at_the_rate_and_a_full_queue_drops() {
        assert_eq!(departures(SHAPE, SHAPE), (vec![11, 12, 13, 14], 1));
    }

    #[test]
    fn an_idle_link_passes_a_burst() {
        let shape = Shape { burst: 2000, ..SHAPE };
        assert_eq!(departures(shape, shape).0, [10, 10, 11, 12]);
    }

    #[test]
    fn a_new_rate_applies_to_queued_frames() {
        assert_eq!(departures(SHAPE, Shape { mbit: 2, ..SHAPE }).0, [11, 15, 19, 23]);
    }
}
