//! The parts of a configuration that the diagnosis needs.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use evensong_core::config::quorum::QuorumOptions;
use evensong_core::config::NodeConfig;
use evensong_proto::Value;

use super::diagnosis::{Layout, Listed};
use crate::config::{self, Concern, DaemonConfig, Keys, Source};
use crate::net::crypto::CryptoConfig;
use crate::net::TransportKind;

/// Keys whose values must be the same on all members, with their defaults.
const KEYS: [(&str, &str); 6] = [
    ("totem.token", "3000"),
    ("totem.token_coefficient", "650"),
    ("totem.consensus", "unset"),
    ("totem.link_mode", "passive"),
    // dlm_controld chooses between TCP and SCTP by this key. Nodes that choose differently hang in `mount`.
    ("totem.rrp_mode", "none"),
    ("evensong.failure_timeout_ms", "unset"),
];

/// A configuration as it was loaded.
#[derive(Clone, Debug)]
pub struct Setup {
    pub(super) source: Source,
    pub(super) node: u32,
    pub(super) layout: Layout,
    pub(super) crypto: Option<CryptoConfig>,
    pub(super) key_file: PathBuf,
    pub(super) state_dir: PathBuf,
    pub(super) has_peers: bool,
    /// The longest ping interval of any link; zero without knet.
    pub(super) ping_interval: Duration,
    /// The effective `netmtu`.
    pub(super) frame_size: u32,
    /// The settings that must be the same in the file and in the active configuration. Otherwise a restarted node would
    /// no longer match the cluster.
    pub(super) essentials: BTreeMap<String, String>,
    /// The quorum options in the file.
    pub(super) quorum: QuorumOptions,
    /// The quorum options with which the daemon started. A reload does not change most of them, although cmap then
    /// shows the new values.
    pub(super) quorum_at_start: QuorumOptions,
    /// The configuration as cmap keys.
    pub(super) keys: Keys,
    /// If this configuration comes from a reload, the changed keys that the reload could not apply.
    pub(super) not_applied: Vec<String>,
}

impl Setup {
    /// Extracts the setup from a validated configuration.
    pub fn new(config: &DaemonConfig) -> Setup {
        let text = |key: &str| config.keys.get(key).and_then(Value::as_text);
        let ports = match &config.net {
            Some(net) if net.transport == TransportKind::Knet => {
                net.knet.links.iter().map(|link| (link.number, link.port)).collect()
            }
            net => net.iter().map(|net| (0, net.port)).collect(),
        };
        let mut nodes = BTreeMap::new();
        for at in 0.. {
            let Some(Value::U32(id)) = config.keys.get(&format!("nodelist.node.{at}.nodeid")) else { break };
            let host = |link: u8| Some((link, text(&format!("nodelist.node.{at}.ring{link}_addr"))?.to_owned()));
            let name = text(&format!("nodelist.node.{at}.name")).unwrap_or_default().to_owned();
            nodes.insert(*id, Listed { name, hosts: (0..8).filter_map(host).collect() });
        }
        let crypto = config.net.as_ref().and_then(|net| net.knet.crypto.clone());
        let NodeConfig { data_path, discovery, .. } = config.node;
        let layout = Layout {
            transport: config.transport,
            data_path,
            ports,
            nodes,
            discovery,
            is_sandbox: config::is_in_sandbox(),
        };
        let mut essentials = shared_settings(&config.node, &layout, |key| config.keys.get(key));
        essentials.extend(start_options(&config.node.quorum, &config.node.quorum));
        let hosts: Vec<_> = layout.nodes.iter().map(|(id, node)| (id, &node.hosts)).collect();
        let group = config.net.as_ref().map(|net| (net.group, net.broadcast));
        essentials.extend(
            [
                ("totem.transport", layout.transport_name().to_owned()),
                ("totem.config_version", config.node.config_version.to_string()),
                ("the local nodeid", config.node.node.0.to_string()),
                ("the addresses", format!("{hosts:?} {group:?}")),
            ]
            .map(|(name, value)| (name.to_owned(), value)),
        );
        let not_applied = config.notes.iter().filter(|note| note.concern == Some(Concern::NotApplied));
        Setup {
            source: config.source.clone(),
            node: config.node.node.0,
            layout,
            crypto,
            key_file: config.system.state_dir.join(text("totem.keyfile").unwrap_or(config::DEFAULT_KEY_FILE)),
            state_dir: config.system.state_dir.clone(),
            has_peers: config.net.is_some(),
            ping_interval: config
                .net
                .iter()
                .flat_map(|net| &net.knet.links)
                .map(|link| link.ping_interval)
                .max()
                .unwrap_or_default(),
            frame_size: config.node.frame_size,
            essentials,
            quorum: config.node.quorum.clone(),
            quorum_at_start: config.node.quorum.clone(),
            keys: config.keys.clone(),
            not_applied: not_applied.map(|note| note.key.clone()).collect(),
        }
    }

    /// The setup that is in effect after a daemon with the `active` one has reloaded this one.
    pub(super) fn reloaded_over(mut self, active: &Setup) -> Setup {
        self.quorum_at_start.clone_from(&active.quorum_at_start);
        self.essentials.extend(start_options(&self.quorum, &self.quorum_at_start));
        self
    }

    /// The active settings that all members must share, by name. `config` is the node's current configuration, which
    /// clients can change, and `get` reads a key of the configuration map.
    pub(super) fn shared_settings<'a>(
        &self,
        config: &NodeConfig,
        get: impl Fn(&str) -> Option<&'a Value>,
    ) -> BTreeMap<String, String> {
        let mut settings = shared_settings(config, &self.layout, get);
        settings.extend(start_options(&config.quorum, &self.quorum_at_start));
        settings
    }
}

fn flag(is_set: bool) -> String {
    u8::from(is_set).to_string()
}

/// The shared quorum options that votequorum reads only at the start. An unset `wait_for_all` follows the `current`
/// value of `two_node`.
fn start_options(current: &QuorumOptions, at_start: &QuorumOptions) -> [(String, String); 4] {
    let chosen = at_start.auto_tie_breaker_node.as_deref().unwrap_or("lowest");
    let tie_breaker = if at_start.auto_tie_breaker { chosen } else { "0" };
    let options = [
        ("quorum.wait_for_all", flag(at_start.wait_for_all.unwrap_or(current.two_node))),
        ("quorum.last_man_standing", flag(at_start.last_man_standing)),
        ("quorum.allow_downscale", flag(at_start.allow_downscale)),
        ("quorum.auto_tie_breaker", tie_breaker.to_owned()),
    ];
    options.map(|(name, value)| (name.to_owned(), value))
}

/// The other settings that all members must share, by name. `get` reads a key of the configuration map.
fn shared_settings<'a>(
    config: &NodeConfig,
    layout: &Layout,
    get: impl Fn(&str) -> Option<&'a Value>,
) -> BTreeMap<String, String> {
    let quorum = &config.quorum;
    let number =
        |number: Option<u32>| number.filter(|number| *number > 0).map_or("unset".to_owned(), |it| it.to_string());
    let key = |(key, default): (&'static str, &str)| {
        let shown = |value: &Value| match value.as_u64() {
            // 0 selects the default, except in the coefficient.
            Some(0) if key != "totem.token_coefficient" => None,
            Some(number) => Some(number.to_string()),
            None => value.as_text().map(str::to_owned),
        };
        (key, get(key).and_then(shown).unwrap_or_else(|| default.to_owned()))
    };
    let ports: Vec<String> = layout.ports.iter().map(|(link, port)| format!("link {link} on port {port}")).collect();
    let device = quorum.device.as_ref().map(|device| format!("a device with votes {}", number(device.votes)));
    let typed = [
        ("totem.cluster_name", config.cluster_name.clone()),
        ("totem.netmtu", config.frame_size.to_string()),
        ("totem.interface", ports.join(" and ")),
        ("evensong.fast_membership", if config.totem.failure.is_some() { "yes" } else { "no" }.to_owned()),
        ("quorum.provider", if quorum.votequorum { "corosync_votequorum" } else { "none" }.to_owned()),
        ("quorum.expected_votes", number(quorum.expected_votes)),
        ("quorum.two_node", flag(quorum.two_node)),
        ("quorum.device", device.unwrap_or_else(|| "none".to_owned())),
    ];
    let nodelist = (!config.discovery).then(|| ("nodelist", nodelist_digest(config)));
    KEYS.map(key).into_iter().chain(typed).chain(nodelist).map(|(name, value)| (name.to_owned(), value)).collect()
}

/// Summarizes the node ids and votes. Addresses are left out, because each node may spell them differently, and a wrong
/// one shows as a link fault.
fn nodelist_digest(config: &NodeConfig) -> String {
    let mut votes: BTreeMap<u32, u32> = config.nodes.iter().map(|node| (node.0, 1)).collect();
    votes.extend(config.quorum.nodes.iter().map(|entry| (entry.node.0, entry.votes)));
    let bytes: Vec<u8> =
        votes.iter().flat_map(|(node, votes)| [node.to_be_bytes(), votes.to_be_bytes()]).flatten().collect();
    let total: u64 = votes.values().copied().map(u64::from).sum();
    format!("{} nodes with {total} votes (digest {:08x})", votes.len(), crc32fast::hash(&bytes))
}
