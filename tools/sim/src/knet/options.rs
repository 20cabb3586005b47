//! The knet configuration of a run.

use std::net::{IpAddr, Ipv4Addr};

use evensong_core::knet::{LinkSettings, Overhead, PeerSettings, Policy, Settings, LINKS_MAX};
use evensong_core::ring::mutation::Mutation;
use evensong_core::time::Span;
use evensong_proto::ids::{LinkId, NodeId};

use super::LinkFault;
use crate::options::Options;

/// Longer than any run, so a timer with this interval never expires.
const DAY: Span = Span::from_millis(86_400_000);

/// The properties of one link, which are the same on all hosts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LinkSpec {
    /// Whether the configuration file lists it.
    pub configured: bool,
    /// `knet_link_priority`.
    pub priority: u8,
    /// Whether the link uses IPv6 instead of IPv4.
    pub ipv6: bool,
    /// The initial MTU of its interfaces.
    pub mtu: u32,
    /// Nanoseconds that it adds to the network's delay.
    pub delay: u64,
}

impl LinkSpec {
    /// The lowest MTU of a working link.
    pub fn minimum_mtu(&self) -> u32 {
        match self.ipv6 {
            true => 1280,
            false => 576,
        }
    }
}

/// Links, their settings and their faults.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KnetOptions {
    /// By link number.
    pub links: [LinkSpec; LINKS_MAX],
    /// `link_mode`.
    pub policy: Policy,
    /// The bytes that the initial key adds to each packet.
    pub overhead: Overhead,
    /// `knet_pong_count`; the ping timers follow from it and the token timeout.
    pub pong_count: u32,
    /// `knet_pmtud_interval`.
    pub pmtud_interval: Span,
    /// Where knet's sequence numbers begin at a daemon's first start, if not at random.
    pub first_seq: Option<u16>,
    /// The kinds of link faults.
    pub faults: Vec<LinkFault>,
    /// Mean nanoseconds between two link faults.
    pub fault_every: u64,
    /// Whether every pair of hosts keeps a working link and nothing else fails. The membership must then not change.
    pub redundant: bool,
    /// Models a host that is restored from a snapshot: it generates the same session key salts as in the run without
    /// this option, while the other hosts generate new ones. Nothing else differs between the two runs.
    pub reverted: Option<usize>,
}

impl KnetOptions {
    /// Equal links without faults, with corosync's defaults and aes256/sha256.
    pub fn new(links: usize) -> KnetOptions {
        let link = |number| LinkSpec { configured: number < links, priority: 1, ipv6: false, mtu: 1500, delay: 0 };
        KnetOptions {
            links: std::array::from_fn(link),
            policy: Policy::Passive,
            overhead: Overhead::cbc_hmac(32),
            pong_count: 2,
            pmtud_interval: Settings::default().pmtud_interval,
            first_seq: None,
            faults: Vec::new(),
            fault_every: 0,
            redundant: false,
            reverted: None,
        }
    }

    /// The numbers of the links in the file.
    pub fn configured(&self) -> impl Iterator<Item = usize> + '_ {
        (0..LINKS_MAX).filter(|link| self.links[*link].configured)
    }

    /// The address of a host on a link.
    pub fn address(&self, host: usize, link: usize) -> IpAddr {
        let address = Ipv4Addr::new(10, link as u8, (host >> 8) as u8, host as u8);
        match self.links[link].ipv6 {
            true => address.to_ipv6_compatible().into(),
            false => address.into(),
        }
    }

    /// `knet_ping_timeout`, which follows from the `token` timeout.
    pub fn ping_timeout(&self, token: Span) -> Span {
        token / u64::from(self.pong_count)
    }

    /// The engine's settings on a host whose nodelist has the `listed` hosts. The settings omit the encryption overhead
    /// per packet, which `Endpoint` fills in from the key.
    pub fn settings(&self, options: &Options, listed: &[bool], token: Span) -> Settings {
        let unless_off = |rule, span| if options.rule_off == Some(rule) { DAY } else { span };
        let Span(timeout) = self.ping_timeout(token);
        let link = |number: usize| LinkSettings {
            priority: self.links[number].priority,
            ping_interval: Span(timeout / 2),
            ping_timeout: unless_off(Mutation::LinkTimeout, Span(timeout)),
            pong_count: self.pong_count,
            ..LinkSettings::new(LinkId(number as u8), token)
        };
        let peer = |host: usize| PeerSettings {
            node: NodeId(options.ids[host]),
            addresses: std::array::from_fn(|link| Some(self.address(host, link))),
        };
        Settings {
            policy: self.policy,
            links: self.configured().map(link).collect(),
            peers: (0..listed.len()).filter(|host| listed[*host]).map(peer).collect(),
            pmtud_interval: unless_off(Mutation::MtuDiscovery, self.pmtud_interval),
            ..Settings::default()
        }
    }
}
