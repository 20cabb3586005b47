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

/// `cs_error_t` values that this crate itself returns.
pub mod code {
    /// Success.
    pub const OK: u32 = 1;
    /// The daemon is gone, or something broke inside.
    pub const LIBRARY: u32 = 2;
    /// The daemon is there and does not answer.
    pub const TIMEOUT: u32 = 5;
    /// Not now; the same call may work later.
    pub const TRY_AGAIN: u32 = 6;
    /// An argument is wrong.
    pub const INVALID_PARAM: u32 = 7;
    /// No memory.
    pub const NO_MEMORY: u32 = 8;
    /// No such handle, or it was finalized.
    pub const BAD_HANDLE: u32 = 9;
    /// The daemon does not let this user in.
    pub const ACCESS: u32 = 11;
    /// No such thing.
    pub const NOT_EXIST: u32 = 12;
    /// A name or text is too long.
    pub const NAME_TOO_LONG: u32 = 13;
    /// It is there already.
    pub const EXIST: u32 = 14;
    /// A limit of the daemon is reached.
    pub const NO_RESOURCES: u32 = 18;
    /// There is no such thing any more, or not yet.
    pub const NOT_SUPPORTED: u32 = 19;
    /// Larger than any record can be.
    pub const TOO_BIG: u32 = 26;
}
