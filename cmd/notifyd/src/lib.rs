//! The parts of `corosync-notifyd` that do no I/O. Their tests build without the D-Bus library.

pub mod arguments;
pub mod event;
