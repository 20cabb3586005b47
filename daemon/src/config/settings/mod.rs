//! The third stage: turns the keys into typed settings and cmap keys, with one module for each topic.
//!
//! This stage derives everything that the daemon needs, including the node ids and the local node. A module reports the
//! problems that it meets while it reads, such as a key file that cannot be opened.

pub mod binding;
mod crypto;
mod fixed;
mod ids;
pub mod interface;
mod knet;
pub mod legacy;
mod local;
pub mod logging;
pub mod map;
pub mod membership;
pub mod network;
pub mod nodes;
pub mod protocol;
pub mod quorum;
pub mod ring;
pub mod system;
pub mod totem;
mod uidgid;

use evensong_core::config::{NodeConfig, ReaderLimits};
use evensong_proto::ids::NodeId;

use self::map::Keys;
use self::membership::{Layout, Membership};
use self::nodes::Node;
use self::system::{EvensongSection, SystemConfig};
use crate::config::host::Host;
use crate::config::keys::secret;
use crate::config::keys::tree::{Section, Tree};
use crate::config::problem::{Problems, Topic};
use crate::ipc::{Access, Limits};
use crate::log::LogConfig;
use crate::net::{NetConfig, TransportKind};

/// The circumstances in which a file is read.
pub struct Context<'a> {
    /// The program's name in the log.
    pub ident: &'a str,
    /// The host on which the settings apply.
    pub host: &'a Host,
    /// The cmap keys of the active configuration for a reload; `None` for a start.
    pub before: Option<&'a Keys>,
}

/// The settings of a file, which have yet to pass the checks.
pub struct Settings {
    /// The keys in effect: those of the file, the defaults of a legacy file, and the values that a reload has kept.
    pub root: Section,
    /// The logging settings.
    pub log: LogConfig,
    /// The process settings.
    pub system: SystemConfig,
    /// The settings of the `evensong` section.
    pub own: EvensongSection,
    /// The limits of local clients.
    pub limits: Limits,
    /// The limits on the unread events of local clients.
    pub readers: ReaderLimits,
    /// The users and groups that may connect.
    pub access: Access,
    /// The configured transport.
    pub transport: TransportKind,
    /// The nodelist.
    pub nodes: Vec<Node>,
    /// The settings that depend on several sections. They are `None` if the braces are unbalanced, because keys then
    /// end up in the wrong sections, and messages about these settings would mislead.
    pub cluster: Option<Cluster>,
}

/// The cluster as seen from this host.
pub struct Cluster {
    /// The way in which the file describes the cluster.
    pub layout: Layout,
    /// The node ids, in the order of the nodelist.
    pub ids: Vec<NodeId>,
    /// The settings of the local node's protocol core; `None` if that node or its id is unknown.
    pub local: Option<NodeConfig>,
    /// The transport's settings, even if the node has no peers; `None` if the node has no known address.
    pub net: Option<NetConfig>,
    /// All settings as cmap keys.
    pub keys: Keys,
}

/// Reads all settings from the `tree` of `text`.
pub fn read(tree: Tree, text: &[u8], context: &Context<'_>, problems: &mut Problems) -> Settings {
    let mut root = tree.root;
    if legacy::applies(&root) {
        legacy::add_defaults(&mut root);
    }
    if let Some(before) = context.before {
        fixed::keep_keys(&mut root, before, problems.about(Topic::File));
    }

    let log = logging::build(&root, context.ident, problems.about(Topic::Logging));
    let system = system::system(&root);
    let own = system::own(&root);
    let limits = system::limits(&root, problems.about(Topic::Clients));
    let readers = system::readers(&root, &limits, problems.about(Topic::Clients));
    let is_reload = context.before.is_some();
    let access = uidgid::read(&root, is_reload, problems.about(Topic::Clients));
    let transport = totem::transport(&root);
    let mut nodes = nodes::read(&root, problems.about(Topic::Nodelist));
    if let Some(before) = context.before {
        fixed::keep_derived_ids(&root, &mut nodes, before);
    }

    let mut settings = Settings { root, log, system, own, limits, readers, access, transport, nodes, cluster: None };
    if tree.balanced {
        let membership = membership::read(&settings.root, &mut settings.nodes, &own, context.host, problems);
        settings.cluster = Some(read_cluster(&settings, membership, text, context.host, problems));
    }
    settings
}

/// Reads the settings that depend on the members of the cluster.
fn read_cluster(
    settings: &Settings,
    membership: Membership,
    text: &[u8],
    host: &Host,
    problems: &mut Problems,
) -> Cluster {
    let Settings { root, nodes, .. } = settings;
    let mut net = membership.network(root, nodes, problems.about(Topic::Network));

    // The key is read even if the local node is unknown, so that the same run reports the problems with the key.
    if matches!(membership.layout, Layout::Nodelist { .. } | Layout::Legacy(_)) {
        let source = crypto::KeySource {
            text,
            state_dir: &settings.system.state_dir,
            has_peers: nodes.len() > 1,
            is_fips: host.is_fips(),
        };
        let crypto = crypto::read(root, &source, problems.about(Topic::Crypto));
        if let Some(net) = &mut net {
            net.knet.crypto = crypto;
        }
    }

    let frame_size = protocol::frame_size(root, settings.transport, problems.about(Topic::FrameSize));
    let local = local_node_config(settings, &membership, frame_size, text);
    let keys = cmap_keys(settings, &membership, net.as_ref(), text, problems.about(Topic::Cmap));
    Cluster { layout: membership.layout, ids: membership.ids, local, net, keys }
}

/// Assembles the settings of the protocol core, if the id of the local node is known.
fn local_node_config(settings: &Settings, membership: &Membership, frame_size: u32, text: &[u8]) -> Option<NodeConfig> {
    let root = &settings.root;
    let local = membership.local?;
    let mut ids = membership.ids.clone();
    if ids.is_empty() {
        ids.push(local);
    }
    ids.sort();
    Some(NodeConfig {
        quorum: quorum::read(root, &settings.nodes, &membership.ids),
        readers: settings.readers,
        inline_key: secret::inline_key(root, text),
        ..protocol::node_config(root, settings.transport, frame_size, local, ids, &settings.own)
    })
}

/// Converts the file, and the values that are derived from it, into cmap keys.
fn cmap_keys(
    settings: &Settings,
    membership: &Membership,
    net: Option<&NetConfig>,
    text: &[u8],
    problems: &mut Problems,
) -> Keys {
    let facts = map::Facts { ids: &membership.ids, local: membership.local_position(), net, access: &settings.access };
    let mut keys = map::keys(&settings.root, &facts, problems);
    keys.extend(secret::cmap_entry(&settings.root, text));
    if let (Layout::Legacy(_), Some(id), Some(net)) = (&membership.layout, membership.local, net) {
        keys.extend(legacy::keys(id, net));
    }
    keys
}
