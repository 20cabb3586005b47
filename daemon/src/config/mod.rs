//! Reads `corosync.conf` into validated settings. Reading does not stop at the first error, so that one run reports all
//! problems.
//!
//! `encoding` and `parse` turn the file into a tree, and `check` compares that with the table in `keys`. The other
//! modules each read and check one topic, and add what they find to [`Problems`]. The same code serves a start, a
//! reload and the configuration test (`-t`).
//!
//! The file is the one given by `-c`, else the one in `COROSYNC_MAIN_CONFIG_FILE` (as in corosync 1 and 2), else
//! `/etc/corosync/corosync.conf`. A daemon that is started as `aisexec` also tries the variable and the default file of
//! openais. An explicitly named file must exist. If none is named and no default file exists, the daemon runs a single
//! node with built-in defaults.

mod addresses;
mod blank;
mod check;
mod crypto;
mod encoding;
pub mod generated;
mod host;
mod interface;
mod keys;
mod knet;
mod legacy;
mod links;
mod logging;
mod lookup;
mod map;
mod network;
mod nodes;
mod parse;
mod problem;
mod quorum;
mod reload;
mod resources;
mod ring;
mod secret;
mod settings;
mod spelling;
mod totem;
mod uidgid;
pub mod upgrade;
mod votes;

use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use evensong_core::config::quorum::QuorumOptions;
use evensong_core::config::{DataPath, NodeConfig, ReaderLimits, TotemConfig};
use evensong_proto::ids::NodeId;
use evensong_proto::{DEFAULT_RUN_DIR, RUN_DIR_ENV, SANDBOX_ENV};
use zeroize::Zeroizing;

pub use crypto::DEFAULT_KEY_FILE;
pub use host::Host;
pub use links::standalone_links;
pub use logging::from_map as log;
pub use map::{edits, Keys};
pub use nodes::Node;
use parse::Section;
use parse::Tree;
pub use problem::{Concern, Place, Problem, Problems, Rejected, Severity};
pub use reload::active_keys;
pub use settings::{RootCgroup, SystemConfig};

use crate::ipc::{Access, ForeignIpc, Limits};
use crate::log::LogConfig;
use crate::net::{NetConfig, TransportKind};

/// The file that is read when none is named.
pub const DEFAULT_FILE: &str = "/etc/corosync/corosync.conf";
/// Environment variable that names the file.
pub const FILE_ENV: &str = "COROSYNC_MAIN_CONFIG_FILE";
/// The file that a daemon started as `aisexec` tries if `DEFAULT_FILE` is missing.
const OPENAIS_FILE: &str = "/etc/ais/openais.conf";
/// The environment variable that a daemon started as `aisexec` tries if `FILE_ENV` is unset.
const OPENAIS_FILE_ENV: &str = "OPENAIS_MAIN_CONFIG_FILE";
/// Name of the cluster when none is set.
const CLUSTER_NAME: &str = "evensong";
/// The default `netmtu`: (for udp and udpu, for knet). knet's default is also the maximum for every transport.
const MTU: (u32, u32) = (1500, 65_536);
/// The default `netmtu` for udp and udpu over IPv6. Outside recovery, a full frame is 45 bytes shorter than `netmtu`.
/// The IPv6 and UDP headers add 48 bytes, so `netmtu: 1500` would exceed an MTU of 1500 by three bytes.
const MTU_V6: u32 = 1497;
/// The minimum `netmtu`.
const MTU_MIN: u32 = 576;

/// The run directory of this instance: `EVENSONG_RUN_DIR`, or the usual one.
pub fn run_dir() -> PathBuf {
    let named = std::env::var_os(RUN_DIR_ENV).filter(|name| !name.is_empty());
    let dir = named.map_or_else(|| PathBuf::from(DEFAULT_RUN_DIR), PathBuf::from);
    // The path must be absolute, because the daemon changes its working directory later.
    std::path::absolute(&dir).unwrap_or(dir)
}

/// Whether this instance is a node of `evensong sandbox`.
pub fn is_in_sandbox() -> bool {
    std::env::var_os(SANDBOX_ENV).is_some_and(|sandbox| run_dir().parent() == Some(Path::new(&sandbox)))
}

/// Where the configuration comes from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Source {
    /// An explicitly named file, or the default one.
    File(PathBuf),
    /// Built-in defaults: no file was named, and the default file is missing.
    BuiltIn,
}

impl Source {
    /// Finds the source, given the value of `-c`.
    pub fn locate(named: Option<&Path>) -> Source {
        let program = std::env::args_os().next().map(PathBuf::from);
        Source::locate_as(named, program.is_some_and(|path| path.ends_with("aisexec")))
    }

    fn locate_as(named: Option<&Path>, is_aisexec: bool) -> Source {
        let variable = |name| std::env::var_os(name).filter(|name| !name.is_empty()).map(PathBuf::from);
        let env = variable(FILE_ENV).or_else(|| variable(OPENAIS_FILE_ENV).filter(|_| is_aisexec));
        match named.map(Path::to_owned).or(env) {
            // The path must be absolute, because the daemon changes its working directory before any reload. If that
            // directory is unknown, the path stays relative, and reading it reports any error.
            Some(path) => Source::File(std::path::absolute(&path).unwrap_or(path)),
            None if may_exist(DEFAULT_FILE) => Source::File(PathBuf::from(DEFAULT_FILE)),
            None if is_aisexec && may_exist(OPENAIS_FILE) => Source::File(PathBuf::from(OPENAIS_FILE)),
            None => Source::BuiltIn,
        }
    }
}

/// Whether a default file must be read. A broken link, or a file that cannot be examined, must cause an error: a member
/// of a cluster would otherwise start as a quorate single node.
fn may_exist(path: &str) -> bool {
    !Path::new(path).symlink_metadata().is_err_and(|error| is_absent(&error))
}

/// Whether an error shows that a file does not exist. Any other error says nothing about the file.
fn is_absent(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory)
}

/// All settings, checked.
#[derive(Clone, Debug)]
pub struct DaemonConfig {
    /// Where the settings come from.
    pub source: Source,
    /// The settings of the protocol core. `last_ring_seq` and `seed` are 0 here; the caller fills them in from the
    /// state directory and from a random source.
    pub node: NodeConfig,
    /// The settings as cmap keys.
    pub keys: Keys,
    /// The network settings; `None` if the node has no peers and does not discover any. A node with a legacy file
    /// discovers its peers.
    pub net: Option<NetConfig>,
    /// The configured transport, even if the node has no peers.
    pub transport: TransportKind,
    /// The nodelist.
    pub nodes: Vec<Node>,
    /// The logging settings.
    pub log: LogConfig,
    /// The process settings.
    pub system: SystemConfig,
    /// Limits of local clients.
    pub limits: Limits,
    /// Permissions of the listening socket.
    pub socket_mode: u32,
    /// The settings for the IPC protocols of corosync and openais, which the daemon serves in addition to its own.
    pub foreign_ipc: ForeignIpc,
    /// The problems that do not prevent the start, in file order.
    pub notes: Vec<Problem>,
}

/// The outcome of reading: settings, unless the file is rejected, and all problems.
#[derive(Debug)]
pub struct Outcome {
    /// The settings; `None` if a problem has the severity `Error`.
    pub config: Option<DaemonConfig>,
    /// All problems, in file order.
    pub problems: Vec<Problem>,
}

impl Outcome {
    /// For a starting daemon: the settings, or the errors.
    pub fn for_start(self) -> Result<DaemonConfig, Rejected> {
        self.config.ok_or_else(|| Rejected::from_all(self.problems))
    }

    /// For `-t`: the problems to print, and whether the file passes. The daemon can start with any file that passes.
    /// With `strict`, warnings fail the test too.
    pub fn for_test(mut self, strict: bool) -> (Vec<Problem>, bool) {
        let limit = if strict { Severity::Warning } else { Severity::Flaw };
        let passes = self.config.is_some() && self.problems.iter().all(|problem| problem.severity < limit);
        self.problems.extend(problem::one_edit_note(&self.problems));
        (self.problems, passes)
    }
}

/// Reads and checks a source. `ident` is the program's name in the log.
pub fn load(source: Source, ident: &str) -> Outcome {
    load_for(source, ident, &Host::this(), None)
}

/// Like [`load`], but for `-t`: it also resolves every host name.
pub fn verify(source: Source, ident: &str) -> Outcome {
    load_for(source, ident, &Host::this().verifying(), None)
}

/// Reads a source for a reload. `before` is the active configuration, from [`active_keys`].
pub fn reload(source: Source, before: &Keys) -> Outcome {
    load_for(source, "", &Host::this(), Some(before))
}

/// The state directory that a source selects, even if the file has errors. For a file that cannot be read, as by an
/// unprivileged user, it is the default directory.
pub fn state_dir(source: &Source) -> PathBuf {
    let (Source::File(path), mut ignored) = (source, Problems::default()) else {
        return SystemConfig::default().state_dir;
    };
    let (file, text) = (Arc::from(path.as_path()), read(path).unwrap_or_default());
    let text = encoding::normalize(&text, &Place { file: Arc::clone(&file), line: 0 }, &mut ignored);
    settings::system(&parse::parse(text.as_deref().map_or(&[], |text| text), &file, &mut ignored).root).state_dir
}

fn load_for(source: Source, ident: &str, host: &Host, before: Option<&Keys>) -> Outcome {
    let path = match &source {
        Source::BuiltIn => return built_in(ident),
        Source::File(path) => path.clone(),
    };
    let file: Arc<Path> = Arc::from(path.as_path());
    match read(&path) {
        Ok(text) => load_text(&text, &file, ident, host, before),
        Err(error) => {
            let mut problems = Problems::default();
            problems.error(&Place { file, line: 0 }, "", error);
            Outcome { config: None, problems: problems.into_sorted() }
        }
    }
}

/// Reads a file up to one byte beyond the size limit, so that `encoding` can report a file that is too large.
fn read(path: &Path) -> Result<Zeroizing<Vec<u8>>, String> {
    let failed = |error| format!("cannot read the file: {error}");
    let file = std::fs::File::open(path).map_err(failed)?;
    let limit = parse::FILE_MAX as u64 + 1;
    // Without a known size, the buffer is made large enough for any file.
    let size = file.metadata().ok().filter(|data| data.is_file()).map_or(limit, |data| data.len().min(limit));
    // Allocate the whole buffer at once: the text may hold the cluster key, and a reallocation would leave a copy.
    let mut text = Zeroizing::new(Vec::with_capacity(size as usize + 4096));
    file.take(limit).read_to_end(&mut text).map_err(failed)?;
    Ok(text)
}

fn built_in(ident: &str) -> Outcome {
    let file: Arc<Path> = Arc::from(Path::new(DEFAULT_FILE));
    let tree = parse::parse(b"", &file, &mut Problems::default());
    let own = settings::EvensongSection::default();
    let text = format!(
        "no configuration file ({DEFAULT_FILE}): running a single node, id {}, cluster name {CLUSTER_NAME}",
        own.node_id
    );
    let mut problems = Problems::default();
    problems.add(Severity::Info, None, "", text);
    let system = SystemConfig::default();
    settings::check_system(&tree.root, &system, &mut problems);
    let notes = problems.into_sorted();
    let config = DaemonConfig {
        source: Source::BuiltIn,
        node: node_config(&tree.root, TransportKind::Udpu, NodeId(own.node_id), vec![NodeId(own.node_id)], &own),
        keys: built_in_keys(NodeId(own.node_id)),
        net: None,
        transport: TransportKind::Udpu,
        nodes: Vec::new(),
        log: LogConfig { ident: ident.to_owned(), ..LogConfig::default() },
        system,
        limits: Limits::default(),
        socket_mode: own.socket_mode,
        foreign_ipc: own.foreign_ipc,
        notes: notes.clone(),
    };
    Outcome { config: Some(config), problems: notes }
}

/// The cmap keys of a node without a configuration file: those that clients expect to find.
fn built_in_keys(node: NodeId) -> Keys {
    let text = format!(
        "totem {{\nversion: 2\ncluster_name: {CLUSTER_NAME}\ntransport: udpu\n}}\n\
         nodelist {{\nnode {{\nname: {}\nnodeid: {}\nring0_addr: 127.0.0.1\n}}\n}}\n",
        Host::this().name(),
        node.0
    );
    let tree = parse::parse(text.as_bytes(), &Arc::from(Path::new("")), &mut Problems::default());
    let facts = map::Facts { ids: &[node], local: Some(0), net: None, access: &Access::default() };
    map::keys(&tree.root, &facts, &mut Problems::default())
}

/// Checks the text of a file against `host`. `before` is `None` for a start, and the active configuration for a reload.
pub fn load_text(text: &[u8], file: &Arc<Path>, ident: &str, host: &Host, before: Option<&Keys>) -> Outcome {
    let mut problems = Problems::default();
    let Some(text) = encoding::normalize(text, &Place { file: file.clone(), line: 0 }, &mut problems) else {
        return Outcome { config: None, problems: problems.into_sorted() };
    };
    let mut tree = parse::parse(&text, file, &mut problems);
    check::check(&tree, &mut problems);
    if legacy::applies(&tree.root) {
        legacy::add_defaults(&mut tree.root);
    }
    if let Some(before) = before {
        reload::keep_fixed(&mut tree.root, before, &mut problems);
        reload::check_quorum(&tree.root, before, &mut problems);
    }
    build(&tree, &text, ident, host, before, problems)
}

/// Turns the `tree` of `text` into settings and checks their meaning.
fn build(tree: &Tree, text: &[u8], ident: &str, host: &Host, before: Option<&Keys>, mut problems: Problems) -> Outcome {
    let file = &tree.root.at.file;
    let root = &tree.root;
    let log = logging::build(root, ident, &mut problems);
    logging::check_files(root, &log, &mut problems);
    let system = settings::system(root);
    settings::check_system(root, &system, &mut problems);
    resources::check(root, &mut problems);
    let own = settings::own(root);
    let limits = settings::limits(root, &mut problems);
    let readers = settings::readers(root, &limits, &mut problems);
    let access = uidgid::read(root, before.is_some(), &mut problems);
    let mut nodes = nodes::read(root, &mut problems);
    if let Some(before) = before {
        reload::keep_derived_ids(root, &mut nodes, before);
    }
    let transport = totem::transport(root);
    let mut local = None;
    let mut net = None;
    let mut keys = Keys::new();
    // With unbalanced braces, keys end up in the wrong sections, so these checks would mislead.
    if tree.balanced {
        let is_legacy = legacy::applies(root);
        (local, net) = match is_legacy {
            true => legacy::read(root, host, &mut problems).unzip(),
            false => (membership(tree, &mut nodes, &own, host, &mut problems), None),
        };
        let ids = effective_ids(&nodes, root);
        // `at` is the local node's index in the nodelist.
        let at = local.and_then(|local| ids.iter().position(|id| *id == local));
        net = at.and_then(|at| network::read(root, &nodes, at, &ids, &mut problems)).or(net);
        knet::check_unsupported(root, &nodes, &mut problems);
        if is_legacy || !nodes.is_empty() {
            let source = crypto::KeySource {
                text,
                state_dir: &system.state_dir,
                has_peers: nodes.len() > 1,
                is_fips: host.is_fips(),
            };
            let crypto = crypto::read(root, &source, &mut problems);
            if let Some(net) = &mut net {
                net.knet.crypto = crypto;
            }
        }
        if let Some(local) = local {
            quorum::check(root, local, &quorum::read(root, &nodes, &ids), &mut problems);
            if let Some(before) = before {
                reload::check(local, &nodes, &ids, before, host, &mut problems);
            }
        }
        frame_size(root, transport, &mut problems);
        let facts = map::Facts { ids: &ids, local: at, net: net.as_ref(), access: &access };
        keys = map::keys(root, &facts, &mut problems);
        keys.extend(secret::cmap_entry(root, text));
        if let Some((id, net)) = local.zip(net.as_ref()).filter(|_| is_legacy) {
            keys.extend(legacy::keys(id, net));
        }
        if let Some(before) = before {
            legacy::check_reload(root, before, &keys, &mut problems);
        }
    }
    let rejected = problems.rejected();
    let problems = problems.into_sorted();
    let node = local.filter(|_| !rejected).map(|local| {
        let mut ids = if nodes.is_empty() { vec![local] } else { effective_ids(&nodes, root) };
        ids.sort();
        let quorum = quorum::read(root, &nodes, &effective_ids(&nodes, root));
        NodeConfig {
            quorum,
            readers,
            inline_key: secret::inline_key(root, text),
            ..node_config(root, transport, local, ids, &own)
        }
    });
    let config = node.map(|node| DaemonConfig {
        source: Source::File(file.to_path_buf()),
        node,
        keys,
        net: net.filter(|net| net.discovery || nodes.len() > 1),
        transport,
        log,
        system,
        limits,
        socket_mode: own.socket_mode,
        foreign_ipc: own.foreign_ipc,
        notes: problems.clone(),
        nodes,
    });
    Outcome { config, problems }
}

/// Checks the `totem` section and the nodelist, and returns the id of the local node.
fn membership(
    tree: &Tree,
    nodes: &mut [Node],
    own: &settings::EvensongSection,
    host: &Host,
    problems: &mut Problems,
) -> Option<NodeId> {
    let root = &tree.root;
    if root.entries.is_empty() && root.sections.is_empty() {
        if !problems.rejected() {
            problems
                .error(&root.at, "", "the file is empty or has only comments")
                .hint("see corosync.conf(5); without a file the daemon runs a single node");
        }
        return None;
    }
    if nodes.is_empty() && own.single_node {
        let mut timers = Problems::default();
        ring::check(root, 1, &mut timers);
        problems.append_tolerated(timers);
        return Some(NodeId(own.node_id));
    }
    if let Some(entry) = root.last("evensong", "nodeid") {
        problems.warning(&entry.at, "evensong.nodeid", "ignored: it applies only to single_node without a nodelist");
    }
    totem::check(root, nodes, problems);
    legacy::check_redundancy(root, problems);
    if nodes.is_empty() {
        problems.error(&root.at, "nodelist", "the file lists no nodes").hint(
            "list every node in nodelist { node { } }, or set evensong { single_node: \
             yes } for a standalone node",
        );
        return None;
    }
    if let Some(entry) = root.last("evensong", "single_node").filter(|_| own.single_node && nodes.len() > 1) {
        let text = format!("the nodelist has {} nodes", nodes.len());
        problems.error(&entry.at, "evensong.single_node", text);
    }
    let clear = totem::clears_high_bit(root);
    if totem::transport(root) != TransportKind::Knet {
        network::derive_ids(nodes, clear, host, problems);
    }
    let local = nodes::check(nodes, root.last("evensong", "local_node"), host, problems)?;
    addresses::check(root, nodes, local, host, problems);
    let node = &nodes[local];
    let id = node.effective_id(clear).map(NodeId);
    // Report only a missing address here. An address from which no id can be derived has already been reported.
    if id.is_none() && node.addresses[0].is_none() {
        let text = format!("{} has no nodeid, and no ring0_addr to derive one from", node.label());
        problems.error(&node.at, "nodelist.node.nodeid", text);
    }
    id
}

/// The node ids, configured or derived, in the order of the nodelist.
fn effective_ids(nodes: &[Node], root: &Section) -> Vec<NodeId> {
    let clear = totem::clears_high_bit(root);
    // A node without an id has already been reported. It gets a placeholder, so that it still counts as a node.
    let unknown = |n: usize| u32::MAX - n as u32;
    nodes.iter().enumerate().map(|(n, node)| NodeId(node.effective_id(clear).unwrap_or(unknown(n)))).collect()
}

/// The effective `netmtu` in bytes.
fn frame_size(root: &Section, transport: TransportKind, problems: &mut Problems) -> u32 {
    let (section, key) =
        if legacy::applies(root) { ("totem.interface", "bindnetaddr") } else { ("nodelist.node", "ring0_addr") };
    let is_v6 = |entry: &parse::Entry| entry.value.parse::<std::net::Ipv6Addr>().is_ok();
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

fn node_config(
    root: &Section,
    transport: TransportKind,
    node: NodeId,
    nodes: Vec<NodeId>,
    own: &settings::EvensongSection,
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
        inherited: Default::default(),
        frame_size: frame_size(root, transport, &mut Problems::default()),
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
        saf: settings::saf(root),
        totem,
    }
}

#[cfg(test)]
mod tests;
