//! The native IPC protocol of evensong's libraries: two ring buffers and a reply area in a sealed memfd, and a socket
//! for wake-ups.
//!
//! The layout is in `evensong_proto`. The rest of the daemon does not access this protocol's ring buffers or zero-copy
//! buffers, except through the `Connection` trait.

mod coalescing;
mod connection;
mod events;
mod handshake;
mod notifier;
mod posted;
mod quota;
mod requests;
mod wakeup;

use evensong_proto::request::BadRequest;
use evensong_shm::Corrupt;
pub use handshake::listener;

use super::fault::Fault;

impl From<Corrupt> for Fault {
    fn from(_: Corrupt) -> Fault {
        Fault::invalid("invalid data in its shared-memory ring buffer")
    }
}

impl From<BadRequest> for Fault {
    fn from(bad: BadRequest) -> Fault {
        Fault::invalid(format!("it sent a {bad}"))
    }
}
