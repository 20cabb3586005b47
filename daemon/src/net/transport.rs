//! The interface between the event loop and a transport.

use std::fmt::Debug;
use std::io;
use std::os::fd::AsFd;
use std::time::Instant;

use evensong_core::links::Link;
use evensong_core::map::Map;
use evensong_core::output::{CryptoPhase, LogEvent, SessionStep};
use evensong_core::run::Run;
use evensong_core::stats::knet::{KnetStats, Peers};
use evensong_core::transport::Outbox;
use evensong_proto::ids::{LinkId, NodeId};

use super::plan::NetConfig;
use super::port::SocketBuffers;
use super::route::Route;
use super::stats::Stats;
use super::symptom::Symptoms;

/// Carries Totem frames between nodes, which are addressed by node id.
///
/// Link choice, encryption, fragmentation and path MTU discovery are internal to an implementation. No method
/// blocks. Network errors are counted, reported as events and retried; Totem retransmits lost frames.
/// The descriptor is readable whenever [`receive`](Self::receive) or [`handle_ready`](Self::handle_ready) has work.
pub trait Transport: AsFd + Debug + Send {
    /// Sends or queues all frames and empties `outbox`. Order is kept per destination.
    fn send(&mut self, outbox: &mut Outbox);

    /// The bytes that [`send`](Self::send) has taken, and that have not left this host yet. They include the kernel's
    /// overhead for each packet. [`evensong_core::transport::unsent`] decides which sockets count. Costs a system call
    /// for each such socket that was used since it was last found empty.
    fn unsent_bytes(&mut self) -> usize;

    /// Appends a bounded batch of received frames. Returns true if more may be waiting.
    fn receive(&mut self, frames: &mut Vec<Run>) -> bool;

    /// Handles readiness other than incoming frames: writable sockets, interface changes, resolver results.
    fn handle_ready(&mut self, now: Instant);

    /// When [`tick`](Self::tick) must be called next.
    fn deadline(&self) -> Option<Instant>;

    /// Runs expired timers.
    fn tick(&mut self, now: Instant);

    /// Takes the next event. The caller drains them regularly.
    fn poll_event(&mut self) -> Option<Event>;

    /// Applies a reloaded configuration of the same kind of transport. On error the old one stays active.
    fn reconfigure(&mut self, config: NetConfig, now: Instant) -> io::Result<()>;

    /// Sets whether a reload is in progress, which may bring a new key.
    fn set_reloading(&mut self, _reloading: bool) {}

    /// Reports the members' progress in a key rotation. `Loaded` and `Activated` mean that all members have reached
    /// that phase, and `Loading` that one more member has loaded the key.
    fn confirm_crypto(&mut self, _phase: CryptoPhase, _now: Instant) {}

    /// Whether the next ring may use session keys: per-ring AES-GCM keys that replace knet's standard encryption.
    fn offers_session(&self) -> bool {
        false
    }

    /// Changes the session keys.
    fn step_session(&mut self, _step: SessionStep) {}

    /// Applies the settings that clients can change through cmap.
    fn apply_map(&mut self, map: &Map);

    /// Sets the members of the ring. The transport must not change the addresses at which it reaches these nodes, and
    /// must not stop sending to one only because it is silent.
    fn set_members(&mut self, _members: &[NodeId]) {}

    /// Resolves all host names and checks the local addresses again. Working links keep their addresses.
    fn refresh(&mut self, now: Instant);

    /// Encodes and encrypts a small frame as a datagram that the sentinel process can send, at any time and any number
    /// of times. The datagram is valid until the next [`Event`].
    fn seal_detached(&self, frame: &[u8]) -> Vec<u8> {
        frame.to_vec()
    }

    /// How such a datagram reaches `peers` on each link. Valid until the next [`Event`] or reload.
    fn routes(&self, peers: &[NodeId]) -> Vec<Route>;

    /// The buffer sizes granted to the sockets that carry frames. Returns `None` if no socket is bound or the sizes
    /// cannot be read. With knet, all peers share one send buffer, and `send` is one peer's share. The sizes change
    /// only together with an [`Event`].
    fn socket_buffers(&self) -> Option<SocketBuffers>;

    /// Takes the send and receive failures observed since the last call.
    fn take_symptoms(&mut self) -> Symptoms;

    /// The links that cannot work on this node, and why.
    fn local_faults(&self) -> Vec<(LinkId, String)>;

    /// Counters since the transport started.
    fn stats(&self) -> &Stats;

    /// knet's counters since they were last cleared; `None` for other transports.
    fn knet_stats(&self) -> Option<KnetStats> {
        self.knet_stats_of(Peers::All)
    }

    /// The same with only the links to these peers.
    fn knet_stats_of(&self, _peers: Peers) -> Option<KnetStats> {
        None
    }

    /// Resets knet's counters.
    fn clear_knet_stats(&mut self) {}
}

/// A change that a transport reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A log message.
    Log(LogEvent),
    /// A configured node uses an incompatible protocol.
    Foreign {
        /// The sender.
        node: NodeId,
        /// The protocol's name.
        protocol: &'static str,
    },
    /// Why none of this node's links can work, for example because the local address is missing. `None` means that the
    /// fault has ended.
    Fault(Option<String>),
    /// The new state of all links of all nodes, the local one included.
    Links(Vec<Link>),
    /// The frame size that the transport prefers. Only a transport that can fragment larger frames reports it.
    DatagramPayload(u32),
    /// This node has reached a phase of a key rotation.
    Crypto(CryptoPhase),
    /// The cipher that replaces the configured one for the ring's frames, or `None` when the configured one is used
    /// again.
    SessionCipher(Option<&'static str>),
}
