//! What stands behind every C library of evensong: the connection to the daemon, the handle
//! table, and the guard that keeps panics and cancellation inside.
//!
//! The C packages hold entry points only; they convert arguments and call in here. Nothing in
//! this crate starts a thread, installs a signal handler or prints.

pub mod arguments;
mod connect;
mod connection;
pub mod control;
mod course;
mod guard;
mod handles;
mod known;
mod lend;
mod lock;
mod quiet;
mod session;
mod sys;
mod take;
mod turns;

pub use connection::Connection;
pub use course::{Course, Extent, Next};
pub use evensong_proto::Service;
pub use guard::{guard, guard_quick};
pub use handles::Handles;
pub use known::{Holding, Known};
pub use lock::lock_shortly;
pub use session::Session;
pub use sys::secure_env;
pub use take::{Event, Take, Ticket};
pub use turns::{wait, Active, Turn, Turns};
