//! The client side of the native IPC: a [`Connection`] to the daemon, and the safe [`Session`] on top of it.
//!
//! The C libraries link this crate into other programs, so it never starts a thread, installs a signal
//! handler or prints.

mod connect;
mod connection;
mod course;
pub mod cpg;
mod known;
mod lend;
mod lock;
mod quiet;
mod session;
mod sys;
mod take;

pub use connection::Connection;
pub use course::{Course, Extent, Next};
pub use evensong_proto::Service;
pub use known::{Holding, Known};
pub use lock::{lock_shortly, CHILD_WAIT};
pub use session::Session;
pub use sys::secure_env;
pub use take::{Event, Take, Ticket};
