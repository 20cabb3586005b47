//! The client side of the native IPC. This crate is internal and changes without notice: use `evensong-client`.
//!
//! A [`Connection`] serves one service. [`cpg`] and [`evs`] send messages on it, and a [`Dispatch`] receives its
//! events, which borrow the shared memory. [`Session`] is a shorthand for the control services. The daemon is
//! trusted not to modify an event that it has published, and everything else is validated.
//!
//! ```no_run
//! use std::io::IoSlice;
//!
//! use evensong_connection::{cpg, Connection, Dispatch, Mode, Next, Service};
//! use evensong_proto::{ids::GroupName, Guarantee};
//!
//! let connection = Connection::connect(Service::Cpg)?;
//! cpg::join(&connection, &GroupName::new(b"example").unwrap(), 0)?;
//! cpg::send(&connection, Guarantee::Agreed, &[IoSlice::new(b"hello")])?;
//! let mut dispatch = Dispatch::new(&connection, Mode::Blocking);
//! loop {
//!     match dispatch.next_event()? {
//!         Next::Event(cpg::Event::Message(message)) => break assert_eq!(message.data, b"hello"),
//!         Next::Wait => connection.wait(std::time::Duration::from_secs(1)),
//!         _ => {}
//!     }
//! }
//! # Ok::<(), evensong_proto::Status>(())
//! ```
//!
//! The C libraries link this crate into other programs, so it never starts a thread, installs a signal handler or
//! prints.

mod activity;
mod calls;
mod channel;
mod claim;
mod connect;
mod connection;
pub mod cpg;
mod dispatch;
mod event;
mod events;
pub mod evs;
mod fork;
mod mode;
mod mutex;
mod precedence;
mod readiness;
mod reassembly;
mod receiver;
mod requests;
mod session;
mod snapshot;
mod sys;
#[cfg(test)]
mod tests;
mod zero_copy;

pub use connect::run_dir;
pub use connection::Connection;
pub use dispatch::{Dispatch, Next};
pub use evensong_proto::Service;
pub use event::{Decode, Record, RingChange};
pub use fork::lock_with_timeout;
pub use mode::Mode;
pub use mutex::{CheckedGuard, CheckedMutex};
pub use receiver::Receiver;
pub use session::Session;
pub use snapshot::Snapshot;
pub use sys::{pause, secure_env, RETRY_PAUSE};
