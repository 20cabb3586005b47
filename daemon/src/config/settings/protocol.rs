//! Assembles the settings of the protocol core.

use evensong_core::config::quorum::QuorumOptions;
use evensong_core::config::{DataPath, NodeConfig, ReaderLimits, TotemConfig};
use evensong_proto::ids::NodeId;

use super::system::{self, EvensongSection};
use super::{legacy, ring};
use crate::config::keys::tree::{Entry, Section};
use crate::config::problem::Problems;
use crate::net::TransportKind;

/// Name of the cluster when none is set.
pub const CLUSTER_NAME: &str = "evensong";
/// The default `netmtu`: (for udp and udpu, for knet). knet's default is also the maximum for every transport.
const MTU: (u32, u32) = (1500, 65_536);
/// The default `netmtu` for udp and udpu over IPv6. Outside recovery, a full frame is 45 bytes shorter than `netmtu`.
/// The IPv6 and UDP headers add 48 bytes, so `netmtu: 1500` would exceed an MTU of 1500 by three bytes.
const MTU_V6: u32 = 1497;
/// The minimum `netmtu`.
const MTU_MIN: u32 = 576;

/// The effective `netmtu` in bytes.
pub fn frame_size(root: &Section, transport: TransportKind, problems: &mut Problems) -> u32 {
    let (section, key) =
        if legacy::applies(root) { ("totem.interface", "bindnetaddr") } else { ("nodelist.node", "ring0_addr") };
    let is_v6 = |entry: &Entry| entry.value.parse::<std::net::Ipv6Addr>().is_ok();
    let v6 = || root.all(section).into_iter().filter_map(|section| section.get(key)).any(is_v6);
    let default = match transport {
        TransportKind::Knet => MTU.1,
        TransportKind::Udp | TransportKind::Udpu if v6() => MTU_V6,
        TransportKind::Udp | TransportKind::Udpu => MTU.0,
    };
    let entry = root.last("totem", "netmtu");
    let set = entry.and_then(|entry| entry.value.parse::<u32>().ok()).filter(|mtu| *mtu != 0);
    let mtu = set.unwrap_or(default);
    if let Some(entry) = entry.filter(|_| !(MTU_MIN..=MTU.1).contains(&mtu)) {
        let used = mtu.clamp(MTU_MIN, MTU.1);
        let text = format!("{mtu} is out of range ({MTU_MIN} to {} bytes); using {used}", MTU.1);
        problems.warning(&entry.at, "totem.netmtu", text);
    }
    mtu.clamp(MTU_MIN, MTU.1)
}

/// The core's settings, with defaults for quorum, readers and the key, which the caller reads separately.
pub fn node_config(
    root: &Section,
    transport: TransportKind,
    frame_size: u32,
    node: NodeId,
    nodes: Vec<NodeId>,
    own: &EvensongSection,
) -> NodeConfig {
    let name = root.last("totem", "cluster_name").map(|entry| entry.value.as_str()).filter(|name| !name.is_empty());
    let version = root.last("totem", "config_version").and_then(|entry| entry.value.parse().ok());
    let totem = TotemConfig::derive(&ring::options(root), nodes.len());
    NodeConfig {
        node,
        cluster_name: name.unwrap_or(CLUSTER_NAME).to_owned(),
        nodes,
        discovery: legacy::applies(root),
        last_ring_seq: 0,
        quorum_memory: None,
        inherited: Default::default(),
        frame_size,
        data_path: match transport {
            TransportKind::Udpu => DataPath::Unicast,
            TransportKind::Udp => DataPath::Multicast,
            TransportKind::Knet if root.last("totem", "knet_mtu").is_some_and(|entry| entry.value != "0") => {
                DataPath::FixedMtu
            }
            TransportKind::Knet => DataPath::Probed,
        },
        honour_safe: own.safe_delivery,
        always_frame: own.always_frame,
        config_version: version.unwrap_or(0),
        inline_key: None,
        quorum: QuorumOptions::default(),
        readers: ReaderLimits::default(),
        seed: 0,
        saf: system::saf(root),
        totem,
    }
}
