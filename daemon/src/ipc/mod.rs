//! The IPC server: accepts local clients, submits their requests to the node, and delivers replies and events.
//!
//! A *dialect* is one IPC wire protocol; it implements the traits in `listener` and `connection`. `native` is
//! evensong's own. `openais` is that of statically linked openais and corosync 1 clients, and `qb` (libqb) that of the
//! corosync 2 and 3 libraries. `shared` guards access to the memory and files that these *foreign* clients control.
//!
//! The rest is common to all dialects: `clients` is the connection table, `requests` the inbound path and `server`
//! the outbound one. The node reads a request through `source`. `backlog`, `lag`, `reassembly` and `refusal` hold
//! per-client state and do not know the table. `monitor` tells the node which clients are behind in reading their
//! events, and the node makes all flow-control decisions.

mod acceptor;
mod access;
mod backlog;
mod budget;
mod burst;
mod chunk;
mod client;
mod clients;
mod connection;
mod fault;
mod foreign;
mod lag;
mod listener;
mod monitor;
pub mod native;
mod openais;
mod overtaking;
mod qb;
mod reassembly;
mod refusal;
mod requests;
mod router;
mod server;
mod shared;
mod source;
mod stats;
#[cfg(test)]
mod tests;

pub use acceptor::Acceptor;
pub use access::{may_connect, Access};
pub use burst::{Burst, Submitted};
pub use client::Accepted;
pub use connection::{Event, Liveness, Load, Waker};
pub use fault::Fault;
pub use foreign::ForeignIpc;
pub use listener::{Gate, Listener, Progress};
pub use reassembly::Fragment;
pub use requests::{Requests, Served};
pub use router::Router;
pub use server::{Now, Server};
pub use stats::{ClientStats, Stats};

use std::time::Duration;

/// Limits of the local clients, from the `evensong` section.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Size of each of the two ring buffers of a connection, in bytes.
    pub ring_buffer_size: u32,
    /// Most connections at a time.
    pub clients_max: usize,
    /// Most bytes of shared memory and backlogs (events queued in the daemon) over all connections.
    pub memory_max: u64,
    /// Most bytes of backlogs alone, derived from the host's memory.
    pub backlog_max: u64,
    /// Longest time that the daemon spins for the next request before it sleeps.
    pub spin_max: Duration,
}

impl Limits {
    /// The connections by which an operator's commands may exceed the limits. `evensong status` takes up to five.
    pub const RESERVE: usize = 16;

    /// Shared memory of one connection, in bytes.
    pub fn connection_size(&self) -> u64 {
        u64::from(evensong_proto::Welcome::accept(self.ring_buffer_size).size)
    }
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            ring_buffer_size: evensong_proto::DEFAULT_RING,
            clients_max: 1024,
            memory_max: 32 << 30,
            backlog_max: u64::MAX,
            spin_max: Duration::from_micros(50),
        }
    }
}
