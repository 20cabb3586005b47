//! The memory that one client and the daemon share, and the ring buffers in it.
//!
//! A connection has two ring buffers of variable-length records, each with one producer and one consumer: requests
//! (client to daemon) and events (daemon to client). [`evensong_proto`] defines the layout; this crate holds what
//! needs `unsafe`: the mapping, the copies in and out, the atomics and the futex.
//!
//! The peer can write to the memory at any time. So each side keeps its own positions privately and validates the
//! peer's before use, headers are read once with volatile loads, and the only references into the memory that any
//! function returns are to atomics. A concurrent write can change the bytes of a copy and nothing else. Invalid data
//! yields [`Corrupt`].

mod body;
#[cfg(not(loom))]
mod call_slot;
mod control;
mod copy;
mod futex;
mod held;
mod memory;
pub mod offer;
mod plan;
mod ring_buffer;
pub mod signal;
pub mod wakeup_bytes;
pub mod zero_copy;

pub use body::Body;
#[cfg(not(loom))]
pub use call_slot::CallSlot;
pub use control::{Control, SENDS_ENDED};
pub use futex::{futex_wait, futex_wake, futex_wake_one};
pub use held::{EventPosition, Held, ReadPosition};
pub use memory::{Area, Memory};
pub use plan::{place, record_size, Place, Return};
pub use ring_buffer::{BodyWriter, Consumer, Corrupt, Producer, Reach, Record};
