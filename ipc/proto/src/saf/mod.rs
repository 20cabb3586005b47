//! Requests, answers and events of the SA Forum services, which share one IPC service.
//!
//! A connection is a session: it owns handles, locks and subscriptions until it closes. The library numbers
//! handles and locks itself, uniquely within the session. Durations are nanoseconds. Wall-clock times come from the
//! library and are only stored. [`Status`](crate::Status) values up to 27 equal those of `SaAisErrorT`.
//!
//! An [`Op`] also travels on the ring, so its layout is part of the wire format.

#![allow(missing_docs, reason = "fields are named after the parameters of the SA Forum calls")]

pub mod ckpt;
pub mod clm;
pub mod evt;
pub mod lck;
pub mod msg;
mod parts;

pub use self::parts::{decode, encode, exchange, Blob, PART_MAX};
use crate::{coded, coded_field};

/// Longest name (`SA_MAX_NAME_LENGTH`).
pub const NAME_MAX: usize = 256;
/// A duration of this value (`SA_TIME_END`) or more is infinite.
pub const FOREVER: u64 = i64::MAX as u64;
/// The maximum bytes of data in one call, section or message.
pub const DATA_MAX: usize = 64 << 20;
/// The maximum size of an encoded request.
pub const REQUEST_MAX: usize = DATA_MAX + (1 << 20);
/// The record kind of [`Request::Publish`], the only request without a reply.
pub const PUBLISH: u16 = 0x1508;

coded! {
    /// The kind of a named object. Each kind has its own namespace.
    #[derive(Copy, PartialOrd, Ord)]
    pub enum Kind {
        0 => Checkpoint,
        1 => Channel,
        2 => Resource,
        3 => Queue,
        4 => Group,
    }
}

coded! {
    /// An operation on the replicated state. It has no answer unless a comment on the service's own `Op` names one.
    pub enum Op {
        /// Closes a handle of any kind.
        1 => Close { handle: u64 },
        /// Removes a name; open handles keep the object alive. For a queue group, deletes the group.
        2 => Unlink { kind: Kind, name: Blob },
        /// Sets the retention of a checkpoint or queue.
        3 => SetRetention { handle: u64, retention: u64 },
        /// Closes everything that the session has, as a disconnect does.
        4 => Finalize,
        5 => Ckpt { op: ckpt::Op },
        6 => Evt { op: evt::Op },
        7 => Lck { op: lck::Op },
        8 => Msg { op: msg::Op },
    }
}

coded! {
    /// A client's request.
    pub enum Request {
        /// Answered with [`Answer::Session`].
        0x1501 => Session,
        /// Makes this new connection act for the session of another connection, so that a blocking call does not block
        /// other threads. Events still go to the session's own connection.
        0x1502 => Attach { session: u64 },
        /// Replies when the operation has completed.
        0x1503 => Call { op: Op },
        /// Replies at once, unless the daemon expects the operation to fail: then the reply waits until the ring has
        /// delivered the operation. With a tag, [`Event::Done`] follows a successful reply.
        0x1504 => Submit { tag: Option<u64>, op: Op },
        /// A part of a large request; see [`exchange`].
        0x1505 => Part { offset: u32, last: bool, bytes: Blob },
        /// Asks for the next [`Answer::Part`].
        0x1506 => More,
        /// Answered with [`Answer::EventIds`].
        0x1507 => EventIds,
        /// Publishes an [`evt::EventRef`] without retention. No reply.
        0x1508 => Publish { handle: u64, event: Blob },
        /// Takes up to `count` queued events (0 counts as 1), highest priority first: [`Answer::Events`].
        0x1509 => TakeEvents { count: u32 },
        /// Answered with [`Answer::View`].
        0x150a => View,
        /// Asks for one [`Event::View`] with this tag.
        0x150b => SendView { tag: u64 },
        /// Starts or stops tracking, which sends an [`Event::View`] without a tag at each membership change.
        0x150c => TrackView { on: bool },
    }
}

coded! {
    /// The answer to a request.
    pub enum Answer {
        1 => Session { session: u64 },
        /// A part of a large answer; see [`exchange`].
        2 => Part { last: bool, bytes: Blob },
        /// Event ids that only this client will use.
        3 => EventIds { first: u64, count: u32 },
        /// See [`evt::Delivery::parse_all`]. May be empty.
        4 => Events { records: Blob },
        5 => View { view: clm::View },
        /// This element of a vector failed with this status code, and nothing has changed.
        6 => BadElement { index: u32, status: u32 },
        7 => Data { elements: Vec<Blob> },
        8 => Checkpoint { attributes: ckpt::Attributes, sections: u32, bytes: u64 },
        /// In creation order.
        9 => Sections { sections: Vec<ckpt::Section> },
        10 => SectionId { id: Blob },
        11 => Lock { status: lck::LockStatus },
        12 => Queue { status: msg::QueueStatus },
        /// `sender` is 0 unless the sender waits for a reply.
        13 => Message { message: msg::Message, sender: u64 },
        /// The message has this size, which exceeds the caller's `capacity`. After a `Get`, it stays in the queue.
        14 => BufferTooSmall { size: u64 },
        15 => Group { group: msg::GroupView },
        16 => Thresholds { thresholds: msg::Thresholds },
    }
}

coded! {
    /// A notification.
    pub enum Event {
        /// The result of [`Request::Submit`]: a status code and, for a lock request, the lock's status.
        0x1581 => Done { tag: u64, status: u32, lock: Option<lck::LockStatus> },
        /// Announces that the daemon has queued events for this session. Sent once, and again only after a
        /// [`Request::TakeEvents`].
        0x1582 => EventsPending,
        0x1583 => View { tag: Option<u64>, view: clm::View },
        /// A lock of this session blocks another request for a lock on the same resource.
        0x1584 => LockWaiter { lock: u64, signal: u64, held_exclusive: bool, wants_exclusive: bool },
        /// One per message, for a queue opened with `notify`.
        0x1585 => MessageReceived { handle: u64 },
        /// A tracked group has changed. `group` is `None` if it was deleted.
        0x1586 => Group { name: Blob, group: Option<msg::GroupView> },
    }
}

coded_field!(Kind, Op, Request, Answer, ckpt::Op, evt::Op, lck::Op, lck::LockStatus, msg::Op);

macro_rules! service_ops {
    ($($variant:ident in $module:ident),+) => {$(
        impl From<$module::Op> for Op {
            fn from(op: $module::Op) -> Op {
                Op::$variant { op }
            }
        }
    )+};
}

service_ops!(Ckpt in ckpt, Evt in evt, Lck in lck, Msg in msg);
