//! A replica's threads, and the handles through which an application reaches them.
//!
//! [`Replica`] is a `handle` to the `worker`, a thread with which it shares the state and its requests (`shared`). The
//! worker passes the group's events and the time to the protocol, and carries out what that returns. With a directory,
//! the `disk_threads` do the writing. The `announcer` tells the daemon of long waits, and the `reporter` sends it the
//! `assessment` of the replica, which includes the directory's `gauges`. A backup asks for one of the `barriers`.

mod announcer;
mod assessment;
mod barriers;
mod blocks;
mod disk_threads;
pub mod embedding;
mod gauges;
mod handle;
mod lock;
mod pending;
mod reporter;
mod shared;
mod start;
mod surroundings;
#[cfg(feature = "tokio")]
mod tasks;
mod worker;

pub use self::handle::Replica;
pub use self::pending::Pending;
#[cfg(feature = "tokio")]
pub use self::shared::{Inbox, Request, Shared};
#[cfg(feature = "tokio")]
pub use self::start::Start;
