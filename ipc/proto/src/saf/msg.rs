//! Operations of the message service. Lists such as `sizes` and `used` have one item for each of the [`PRIORITIES`].

use super::Blob;
use crate::{coded, coded_struct};

pub const PRIORITIES: usize = 4;
/// Limits for `saMsgLimitGet`. A priority area, a message and a reply may each have `DATA_MAX` bytes.
pub const QUEUE_SIZE_MAX: u64 = (PRIORITIES * super::DATA_MAX) as u64;
pub const QUEUES_MAX: usize = 4096;
pub const GROUPS_MAX: usize = 1024;
pub const GROUP_MEMBERS_MAX: usize = 256;

/// Values of `SaMsgQueueGroupPolicyT`.
pub const ROUND_ROBIN: u32 = 1;
pub const LOCAL_ROUND_ROBIN: u32 = 2;
pub const LOCAL_BEST_QUEUE: u32 = 3;
pub const BROADCAST: u32 = 4;

coded_struct! {
    /// `SaMsgQueueCreationAttributesT`. Only a message's data counts against the sizes.
    pub struct Attributes { pub persistent: bool, pub sizes: Vec<u64>, pub retention: u64 }
}

coded_struct! {
    /// `SaMsgMessageT`, and the sender's wall clock.
    pub struct Message {
        pub kind: u32,
        pub version: u32,
        pub priority: u8,
        pub time: i64,
        pub sender_name: Blob,
        pub data: Blob,
    }
}

coded_struct! {
    /// `SaMsgQueueStatusT`.
    pub struct QueueStatus {
        pub attributes: Attributes,
        /// The time since the last close; `None` while the queue is open.
        pub closed_for: Option<u64>,
        pub used: Vec<u64>,
        pub messages: Vec<u32>,
    }
}

coded_struct! {
    /// `SaMsgQueueThresholdsT`.
    pub struct Thresholds { pub reached: Vec<u64>, pub available: Vec<u64> }
}

coded_struct! {
    /// A queue of a group; `change` is one of the constants in `clm`.
    pub struct GroupMember { pub name: Blob, pub change: u8 }
}

coded_struct! {
    /// The members of a group, and those just removed.
    pub struct GroupView { pub policy: u32, pub members: Vec<GroupMember> }
}

coded! {
    /// An operation.
    pub enum Op {
        /// Opens a queue. `notify` asks for an event for each message, and `empty` discards the queued messages.
        1 => Open { handle: u64, name: Blob, create: Option<Attributes>, notify: bool, empty: bool },
        /// Answer: `Queue`.
        2 => Status { name: Blob },
        /// Sends to a queue or group.
        3 => Send { to: Blob, message: Message },
        /// Sends, and waits for a reply of at most `capacity` bytes. Answer: `Message` or `BufferTooSmall`.
        4 => SendReceive { to: Blob, message: Message, capacity: u64, timeout: u64 },
        /// Answers a `SendReceive`. `sender` is the value that came with the received message.
        5 => Reply { sender: u64, message: Message },
        /// Waits for a message of at most `capacity` bytes from the queue. Answer: `Message` or `BufferTooSmall`.
        6 => Get { handle: u64, capacity: u64, timeout: u64 },
        /// Ends the blocked `Get`s with `Interrupt`.
        7 => Cancel { handle: u64 },
        8 => SetThresholds { handle: u64, thresholds: Thresholds },
        /// Answer: `Thresholds`.
        9 => Thresholds { handle: u64 },
        10 => CreateGroup { name: Blob, policy: u32 },
        11 => Insert { group: Blob, queue: Blob },
        12 => Remove { group: Blob, queue: Blob },
        /// Answer: `Group`. With `notify`, the group is also sent as an event. With `changes`, tracking starts.
        13 => Track { group: Blob, notify: bool, changes: bool },
        14 => StopTracking { group: Blob },
    }
}
