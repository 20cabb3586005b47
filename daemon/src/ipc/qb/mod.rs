//! libqb's shared-memory IPC, which the client libraries of corosync 2 and 3 speak.
//!
//! Each service has a socket (`sockets`). The `handshake` names three ring buffers (`ring`) in a directory of their own
//! (`files`): requests, responses and events. Each request and event is also signalled by one byte on the socket
//! (`notifier`, `flood`). `codec` translates the messages; `requests` and `events` are the directions of a
//! `connection`.

mod codec;
mod connection;
mod events;
mod files;
mod flood;
mod handshake;
mod notifier;
mod requests;
mod ring;
mod sockets;

pub use sockets::listen;

use super::fault::Fault;

impl From<codec::Malformed> for Fault {
    fn from(error: codec::Malformed) -> Fault {
        Fault::invalid(format!("libqb protocol error: {error}"))
    }
}
