//! The configuration of the knet engine. Most fields correspond to options in corosync.conf.

use std::net::IpAddr;

use evensong_proto::ids::{LinkId, NodeId};

use super::{Overhead, LINKS_MAX};
use crate::time::Span;

/// Which links carry data (`totem.link_mode`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Policy {
    /// The usable link with the highest priority; among equals, the lowest number. Slow and lossy links are avoided.
    #[default]
    Passive,
    /// All usable links at once.
    Active,
    /// The usable links in turn. Slow and lossy links are avoided.
    RoundRobin,
}

/// Options of one link number, the same for all peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LinkSettings {
    /// 0 to 7.
    pub number: LinkId,
    /// `knet_link_priority`; higher is preferred.
    pub priority: u8,
    /// `knet_ping_interval`.
    pub ping_interval: Span,
    /// `knet_ping_timeout`.
    pub ping_timeout: Span,
    /// `knet_ping_precision`: the number of samples over which the latency is averaged.
    pub ping_precision: u32,
    /// `knet_pong_count`: the link comes up after more than this many pongs.
    pub pong_count: u32,
}

impl LinkSettings {
    /// corosync's defaults. `token` is the token timeout, including the part that `token_coefficient` adds.
    pub fn new(number: LinkId, token: Span) -> LinkSettings {
        let (ping_interval, ping_timeout) = (Span(token.0 / 4), Span(token.0 / 2));
        LinkSettings { number, priority: 1, ping_interval, ping_timeout, ping_precision: 2048, pong_count: 2 }
    }
}

/// Another node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerSettings {
    /// 1 to 65535.
    pub node: NodeId,
    /// The peer's addresses by link number. An entry is `None` if the peer has no address on that link, if its name is
    /// unresolved, or if the link is not bound on this node.
    pub addresses: [Option<IpAddr>; LINKS_MAX],
}

/// Everything that a reload can change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// `link_mode`.
    pub policy: Policy,
    /// The configured links.
    pub links: Vec<LinkSettings>,
    /// The other nodes.
    pub peers: Vec<PeerSettings>,
    /// `knet_pmtud_interval`.
    pub pmtud_interval: Span,
    /// `knet_mtu`: a fixed IP MTU instead of discovery.
    pub mtu: Option<u32>,
    /// `block_unlisted_ips`. Even if it is off, data must come from one of the sender's configured addresses.
    pub block_unlisted: bool,
    /// The overhead of the active key.
    pub overhead: Overhead,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            policy: Policy::default(),
            links: Vec::new(),
            peers: Vec::new(),
            pmtud_interval: Span::from_millis(30_000),
            mtu: None,
            block_unlisted: true,
            overhead: Overhead::NONE,
        }
    }
}
