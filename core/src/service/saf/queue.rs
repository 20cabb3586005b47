//! The state of one SA Forum message queue besides its messages, and the calls that wait for a message from it.

use evensong_proto::saf::msg::{Message, Op, Thresholds};
use evensong_proto::saf::{Answer, Blob};
use evensong_proto::{coded_struct, Status};

use super::entries::{Entries, Entry, Info};
use super::id::{Call, Id};
use super::local::Local;
use super::outcome::{require, Applied, Progress};
use super::parts::Parts;

/// The maximum number of blocked receivers of one queue.
const RECEIVERS_MAX: usize = 256;

coded_struct! {
    /// A call that waits for a message of at most `capacity` bytes.
    pub struct Waiter { pub call: Call, pub capacity: u64 }
}

coded_struct! {
    /// A queue without its messages.
    pub struct Queue {
        pub persistent: bool,
        /// The capacity of each priority area, in bytes.
        pub sizes: Vec<u64>,
        pub thresholds: Thresholds,
        pub receivers: Vec<Waiter>,
        /// The last `saMsgQueueOpen` call that discarded messages because it had `SA_MSG_QUEUE_EMPTY` set.
        pub emptied: Option<Id>,
    }
}

impl Queue {
    /// Fails all blocked receivers.
    pub fn interrupt(&mut self, status: Status, local: &mut Local) {
        self.receivers.drain(..).for_each(|receiver| local.complete(receiver.call.id, Err(status)));
    }

    /// Gives messages to blocked receivers. If the next message is too large for a receiver, that call ends with
    /// `Answer::BufferTooSmall`, and the message stays queued.
    pub fn serve(&mut self, messages: &mut Entries, local: &mut Local) {
        self.receivers.retain(|receiver| {
            let Some(size) = messages.iter().next().map(|next| next.data.len() as u64) else { return true };
            match (size <= receiver.capacity).then(|| pop(messages)).flatten() {
                Some(message) => local.complete_in_parts(receiver.call.id, message),
                None => local.complete(receiver.call.id, Ok(Some(Answer::BufferTooSmall { size }))),
            }
            false
        });
    }

    /// Applies a call that concerns only the queue's own state.
    pub fn apply(&mut self, call: Call, op: Op, local: &mut Local) -> Applied {
        match op {
            Op::Get { capacity, .. } => {
                require(self.receivers.len() < RECEIVERS_MAX, Status::NoResources)?;
                self.receivers.push(Waiter { call, capacity });
                return Ok(Progress::Blocked);
            }
            Op::Cancel { .. } => {
                require(!self.receivers.is_empty(), Status::NotExist)?;
                self.interrupt(Status::Interrupt, local);
            }
            Op::SetThresholds { thresholds, .. } => {
                let below = |low: &[u64], high: &[u64]| {
                    low.len() == high.len() && low.iter().zip(high).all(|(low, high)| low <= high)
                };
                let Thresholds { available, reached } = &thresholds;
                require(below(available, reached) && below(reached, &self.sizes), Status::InvalidParam)?;
                self.thresholds = thresholds;
            }
            Op::Thresholds { .. } => {
                return Ok(Progress::Answer(Answer::Thresholds { thresholds: self.thresholds.clone() }))
            }
            _ => return Err(Status::BadOperation),
        }
        Ok(Progress::Done)
    }
}

fn pop(messages: &mut Entries) -> Option<Parts> {
    let (priority, Entry { label, data }) = messages.pop()?;
    let Info::Message { kind, version, time, sender, sender_name } = label.info else { return None };
    Some(Parts::message(Message { kind, version, priority, time, sender_name, data: Blob::default() }, &data, sender))
}
