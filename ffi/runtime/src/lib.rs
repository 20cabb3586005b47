//! Support code for every C library: handle tables, argument checks, event dispatch, and the guard
//! against panics and thread cancellation.
//!
//! This crate never starts a thread, installs a signal handler or prints.

pub mod arguments;
pub mod control;
pub mod dispatch;
mod fork;
mod forward;
mod guard;
mod handles;
pub mod heap;
mod iovecs;
mod numbering;
mod reserve;
mod slots;
mod sys;
mod thread_exit;

pub use forward::Successor;
pub use guard::{catch_panics, guard};
pub use handles::{Handles, Pinned};
pub use iovecs::with_iovecs;
pub use numbering::DispatchNumbering;
pub use slots::DispatchSlots;
