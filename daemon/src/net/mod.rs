//! The transports, which carry Totem frames to and from other nodes.
//!
//! The event loop sees only [`Transport`]; `udp` implements it for udp and udpu, and `knet` for knet. The rest is
//! shared between transports: sockets with GSO and GRO (`port`), send queues (`sender`), receive buffers (`buffers`),
//! the resolver (`names`), the interface watch (`interface`) and protocol detection (`foreign`). `crypto` and
//! `compress` are knet's algorithms. They lie below the settings (`plan`), which name them.
//!
//! The rules of [`evensong_core::transport`] decide which frames a transport may batch, and when a token waits for the
//! frames that it has overtaken. A transport only reports what its sockets hold.
//!
//! Frames are passed around in runs: a `Run` is a buffer of consecutive frames of one size, as GSO and GRO use it.

mod buffers;
pub mod compress;
pub mod crypto;
mod foreign;
mod interface;
mod knet;
pub mod links;
mod names;
pub mod path_mtu;
mod peers;
mod plan;
mod port;
mod reports;
mod route;
mod sender;
mod stats;
mod symptom;
mod transport;
mod udp;

use std::io;
use std::time::Instant;

pub use evensong_core::transport::Outbox;
use evensong_proto::ids::NodeId;
pub use plan::{derived_group, IpVersion, KnetConfig, LinkConfig, LinkMode, NetConfig, Peer, TransportKind};
pub use port::SocketBuffers;
pub use route::Route;
pub use stats::Stats;
pub use symptom::{Symptom, Symptoms};
pub use transport::{Event, Transport};

/// Starts the configured transport for the local node `node`.
pub fn open(node: NodeId, config: NetConfig, now: Instant) -> io::Result<Box<dyn Transport>> {
    match config.transport {
        TransportKind::Udp | TransportKind::Udpu => Ok(Box::new(udp::Udp::new(node, config, now)?)),
        TransportKind::Knet => Ok(Box::new(knet::Knet::new(node, config, now)?)),
    }
}
