//! The knet (kronosnet) protocol of libknet 1.x: Totem frames over up to eight monitored links per peer. A frame that
//! does not fit into one packet is sent in fragments. The *data MTU* is the path MTU less all headers.
//!
//! The [`Engine`] sees packets in clear text. To *seal* a packet is to encrypt and authenticate it, and to *open* a
//! datagram is the reverse. The [`Keyring`] rotates keys, and the [`Opener`] selects the key of each datagram. The
//! caller owns sockets, time, compression and the cryptography behind [`PacketKey`].
//!
//! knet neither acknowledges nor orders frames, and its deduplication does not stop replayed packets. Totem's sequence
//! numbers provide acknowledgement, order and protection against replay. libknet's format for encrypted packets is
//! called the *envelope*. A ring of only evensong nodes can use [`session`] keys instead, and this layer then rejects
//! replayed packets too.

mod batch;
mod dedup;
mod derived;
mod engine;
mod event;
mod explain;
mod heartbeat;
mod host;
mod keyring;
mod link;
mod opener;
mod packet_key;
mod pings;
mod pmtu;
mod quality;
mod ration;
mod reassembly;
mod replay;
pub mod session;
mod settings;
#[cfg(test)]
mod tests;
pub mod wire;

pub use batch::Batch;
pub use engine::{Engine, Frame};
pub use event::{Control, Event, Kind, LinkStatus, Path};
pub use keyring::{Activation, Keyring, CONFIRM_TIMEOUT};
pub use opener::{OpenedPacket, Opener, Protection};
pub use packet_key::{Overhead, PacketKey};
pub use reassembly::REASSEMBLY_MAX;
pub use settings::{LinkSettings, PeerSettings, Policy, Settings};
pub use wire::Rejected;

/// The maximum number of links per peer.
pub const LINKS_MAX: usize = 8;
/// The maximum size of a frame, in bytes.
pub const FRAME_MAX: usize = 65_536;
