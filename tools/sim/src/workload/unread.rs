//! The events that one connection has not read: a bounded event queue, and the daemon's backlog behind it.

use std::collections::VecDeque;

use evensong_core::input::ReaderLevel;

/// The unread messages of one connection.
#[derive(Debug, Default)]
pub struct Unread {
    capacity: u64,
    /// The length of each message, and whether the reader sent it itself.
    messages: VecDeque<(u64, bool)>,
    /// How many of the oldest `messages` are in the event queue. The rest are the backlog.
    queued: usize,
    /// The total length of the messages in the event queue.
    queued_bytes: u64,
    level: ReaderLevel,
}

impl Unread {
    /// Creates the state for an event queue that is full above `capacity` bytes.
    pub fn new(capacity: u64) -> Unread {
        Unread { capacity, level: ReaderLevel { free: u64::MAX, ..ReaderLevel::default() }, ..Unread::default() }
    }

    /// The backlog statistics that the daemon would report to its node.
    pub fn level(&self) -> ReaderLevel {
        self.level
    }

    /// The bytes in the backlog that the reader did not send itself.
    pub fn foreign(&self) -> u64 {
        self.level.backlog - self.level.own
    }

    /// Whether everything has been read.
    pub fn is_empty(&self) -> bool {
        self.messages.is_empty()
    }

    /// Records that the reader has sent a message, which will also be delivered to it.
    pub fn expect(&mut self, len: u64) {
        self.level.in_flight += len;
    }

    /// Appends a delivered message.
    pub fn push(&mut self, len: u64, own: bool) {
        self.messages.push_back((len, own));
        self.level.backlog += len;
        if own {
            self.level.own += len;
            self.level.in_flight -= len;
        }
        self.refill();
    }

    /// Removes the oldest message, which the client has read.
    pub fn pop(&mut self) {
        let Some((len, _)) = self.messages.pop_front() else { return };
        self.queued -= 1;
        self.queued_bytes -= len;
        self.level.read += len;
        self.refill();
    }

    fn refill(&mut self) {
        while let Some(&(len, own)) = self.messages.get(self.queued).filter(|_| self.queued_bytes <= self.capacity) {
            self.queued += 1;
            self.queued_bytes += len;
            self.level.backlog -= len;
            self.level.own -= if own { len } else { 0 };
        }
        // A reader falls behind when its event queue is over half full, and has caught up when it is down to a quarter.
        self.level.behind = self.queued_bytes > self.capacity / if self.level.behind { 4 } else { 2 };
    }
}
