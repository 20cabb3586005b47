//! The transport's settings, as derived from the configuration file.

use std::ffi::c_char;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Duration;

pub use evensong_core::knet::Policy as LinkMode;
use evensong_proto::ids::NodeId;

use super::compress::Compression;
use super::crypto::CryptoConfig;

/// How nodes talk to each other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TransportKind {
    /// Kronosnet.
    #[default]
    Knet,
    /// Multicast.
    Udp,
    /// Unicast to a list of members.
    Udpu,
}

/// The address family to use when a name is resolved (`totem.ip_version`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum IpVersion {
    /// IPv4 only.
    V4,
    /// IPv6 only.
    V6,
    /// IPv4, or else IPv6.
    V4First,
    /// IPv6, or else IPv4.
    #[default]
    V6First,
}

impl IpVersion {
    /// Chooses one of the addresses that a name resolves to. Loopback and link-local addresses are the last resort: a
    /// host often resolves its own name to such an address, while its peers resolve that name to a different one.
    pub fn choose(self, addresses: &[IpAddr]) -> Option<IpAddr> {
        let is_second_choice =
            |address: &IpAddr| address.is_ipv4() != matches!(self, IpVersion::V4 | IpVersion::V4First);
        let is_link_local = |address: &IpAddr| matches!(address, IpAddr::V6(v6) if v6.is_unicast_link_local());
        let takes_both = matches!(self, IpVersion::V4First | IpVersion::V6First);
        let allowed = addresses.iter().copied().filter(|address| takes_both || !is_second_choice(address));
        allowed.min_by_key(|address| (address.is_loopback(), is_link_local(address), is_second_choice(address)))
    }
}

/// Another node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer {
    /// Its id.
    pub node: NodeId,
    /// Its address or name on the link.
    pub host: String,
}

/// All network settings of the configuration file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NetConfig {
    /// The transport.
    pub transport: TransportKind,
    /// Address or name of this node on the link with the lowest number.
    pub own: String,
    /// The other nodes.
    pub peers: Vec<Peer>,
    /// Whether node ids are learned from the network. With udpu, all `peers` then have id 0; with udp, the list is
    /// empty.
    pub discovery: bool,
    /// The UDP port. The `udp` transport sends from `port - 1`.
    pub port: u16,
    /// Multicast group, if set; otherwise it follows from the cluster's name.
    pub group: Option<IpAddr>,
    /// Name of the cluster.
    pub cluster_name: String,
    /// The TTL of multicasts.
    pub ttl: u8,
    /// Whether broadcast is used instead of multicast.
    pub broadcast: bool,
    /// Whether packets from addresses that are not in the nodelist are dropped.
    pub block_unlisted: bool,
    /// The address family to use when a name is resolved.
    pub ip_version: IpVersion,
    /// How often a missing local address is checked again.
    pub downcheck: Duration,
    /// Whether UDP segmentation and receive offload (GSO and GRO) may be used.
    pub offload: bool,
    /// The DSCP of outgoing packets, up to 63; 0 keeps the transport's default.
    pub dscp: u8,
    /// The knet settings. Their list of links is empty with other transports.
    pub knet: KnetConfig,
}

/// The settings of the knet transport.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KnetConfig {
    /// The links by ascending number. Link 0 may be absent.
    pub links: Vec<LinkConfig>,
    /// The link policy.
    pub link_mode: LinkMode,
    /// The effective token timeout.
    pub token_timeout: Duration,
    /// The interval of path MTU discovery.
    pub pmtud_interval: Duration,
    /// A fixed IP MTU, which disables discovery.
    pub mtu: Option<u16>,
    /// Cipher, hash and key; `None` for clear text.
    pub crypto: Option<CryptoConfig>,
    /// Whether this node offers AES-GCM session keys to the next ring, in place of knet's standard encryption.
    pub aes_gcm: bool,
    /// The library that corosync would use. It appears only in the log.
    pub crypto_model: &'static str,
    /// Compression of outgoing frames.
    pub compression: Option<Compression>,
    /// The number of send workers; `None` for the transport's default.
    pub threads: Option<u32>,
}

impl Default for KnetConfig {
    fn default() -> KnetConfig {
        KnetConfig {
            links: Vec::new(),
            link_mode: LinkMode::Passive,
            token_timeout: Duration::from_secs(3),
            pmtud_interval: Duration::from_secs(30),
            mtu: None,
            crypto: None,
            aes_gcm: true,
            crypto_model: "nss",
            compression: None,
            threads: None,
        }
    }
}

/// One knet link. Defaults are resolved, so no timer or count is zero.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LinkConfig {
    /// The link number, 0 to 7.
    pub number: u8,
    /// The local address or name.
    pub own: String,
    /// The other nodes.
    pub peers: Vec<Peer>,
    /// The UDP port on all nodes.
    pub port: u16,
    /// In passive mode the highest priority wins.
    pub priority: u8,
    /// The time between pings.
    pub ping_interval: Duration,
    /// The time without a pong after which the link is down.
    pub ping_timeout: Duration,
    /// The number of samples in the mean latency.
    pub ping_precision: u32,
    /// The number of pongs needed to bring the link up.
    pub pong_count: u32,
}

impl NetConfig {
    /// The multicast or broadcast address. A group that is derived from the cluster's name has the family of `own`.
    /// `None` if broadcast is configured and `own` is IPv6, which has no broadcast.
    pub fn group(&self, own: IpAddr) -> Option<IpAddr> {
        if self.broadcast {
            return own.is_ipv4().then_some(IpAddr::V4(Ipv4Addr::BROADCAST));
        }
        Some(self.group.unwrap_or_else(|| derived_group(&self.cluster_name, own.is_ipv4())))
    }
}

/// The multicast group that corosync derives from the cluster's name: a 16-bit hash over its bytes as C's `char`, whose
/// sign depends on the architecture. The last byte of the IPv4 form is the hash modulo 255, not 256.
pub fn derived_group(name: &str, v4: bool) -> IpAddr {
    group_of(name.bytes().map(|byte| c_char::from_ne_bytes([byte])), v4)
}

fn group_of(name: impl Iterator<Item = impl Into<i32>>, v4: bool) -> IpAddr {
    let hash = name.fold(0, |hash: i32, letter| hash.wrapping_shl(1).wrapping_add(letter.into())) as u16;
    if v4 {
        return IpAddr::V4(Ipv4Addr::new(239, 192, (hash >> 8) as u8, (hash % 255) as u8));
    }
    IpAddr::V6(Ipv6Addr::new(0xff15, 0, 0, 0, 0, 0, 0, hash))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn derived_groups_match_corosync() {
        assert_eq!(derived_group("lab", true), IpAddr::from([239, 192, 2, 214]));
        assert_eq!(derived_group("lab", false).to_string(), "ff15::2d4");
    }

    #[test]
    fn the_group_follows_the_sign_of_char() {
        let name = "\u{e9}";
        let (signed, unsigned) = (group_of(name.bytes().map(|byte| byte as i8), false), group_of(name.bytes(), false));
        assert_eq!([signed, unsigned].map(|group| group.to_string()), ["ff15::ff2f", "ff15::22f"]);
        assert_eq!(derived_group(name, false), if c_char::MIN == 0 { unsigned } else { signed });
    }

    #[test]
    fn ip_version_selects_the_address_family() {
        let both = [IpAddr::from([10, 0, 0, 1]), IpAddr::from([0xfd00, 0, 0, 0, 0, 0, 0, 1])];
        assert_eq!(IpVersion::V6First.choose(&both), Some(both[1]));
        assert_eq!(IpVersion::V4First.choose(&both), Some(both[0]));
        assert_eq!(IpVersion::V6.choose(&both[..1]), None);
        assert_eq!(IpVersion::V6First.choose(&both[..1]), Some(both[0]));
    }
}
