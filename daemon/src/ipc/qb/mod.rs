//! libqb's shared-memory IPC, which the client libraries of corosync 2 and 3 speak.
//!
//! Each service has a listening socket. In the handshake, the daemon gives the client the names of three ring buffers,
//! for requests, responses and events. Each request and event is also signalled by one byte on the client's socket.
//!
//! - `sockets`, `handshake`: accept new clients
//! - `ring`, `size`, `files`: the ring buffers, their size, and the directory that holds those of one connection
//! - `notifier`, `flood`: the signalling bytes, and polling instead of wake-ups for a client that floods the daemon
//! - `codec`: decodes and encodes the messages
//! - `connection`: one client's connection, with `requests` as its inbound and `events` as its outbound direction

mod codec;
mod connection;
mod events;
mod files;
mod flood;
mod handshake;
mod notifier;
mod requests;
mod ring;
mod size;
mod sockets;

pub use sockets::listen;

use super::fault::Fault;

impl From<codec::Malformed> for Fault {
    fn from(error: codec::Malformed) -> Fault {
        Fault::invalid(format!("libqb protocol error: {error}"))
    }
}
