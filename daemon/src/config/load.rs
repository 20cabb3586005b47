//! Takes a configuration through the stages. The same code serves a start, a reload and the configuration test (`-t`).

use std::path::{Path, PathBuf};
use std::sync::Arc;

use evensong_core::config::NodeConfig;
use evensong_proto::ids::NodeId;

use super::checks;
use super::host::Host;
use super::keys::tree::Tree;
use super::keys::{parse, secret, validate};
use super::problem::{self, Place, Problem, Problems, Rejected, Severity};
use super::reload::{self, keep_fixed};
use super::settings::map::{self, Keys};
use super::settings::nodes::{self, effective_ids, Node};
use super::settings::protocol::{frame_size, node_config, CLUSTER_NAME};
use super::settings::system::{self, SystemConfig};
use super::settings::{crypto, legacy, logging, network, quorum, totem, uidgid};
use super::text::encoding;
use super::text::source::{self, Source, DEFAULT_FILE};
use crate::ipc::{Access, ForeignIpc, Limits};
use crate::log::LogConfig;
use crate::net::{NetConfig, TransportKind};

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

/// Reads a source for a reload. `before` is the active configuration, from `reload::active_keys`.
pub fn reload(source: Source, before: &Keys) -> Outcome {
    load_for(source, "", &Host::this(), Some(before))
}

/// The state directory that a source selects, even if the file has errors. For a file that cannot be read, as by an
/// unprivileged user, it is the default directory.
pub fn state_dir(source: &Source) -> PathBuf {
    let (Source::File(path), mut ignored) = (source, Problems::default()) else {
        return SystemConfig::default().state_dir;
    };
    let (file, text) = (Arc::from(path.as_path()), source::read(path).unwrap_or_default());
    let text = encoding::normalize(&text, &Place { file: Arc::clone(&file), line: 0 }, &mut ignored);
    system::system(&parse::parse(text.as_deref().map_or(&[], |text| text), &file, &mut ignored).root).state_dir
}

fn load_for(source: Source, ident: &str, host: &Host, before: Option<&Keys>) -> Outcome {
    let path = match &source {
        Source::BuiltIn => return built_in(ident),
        Source::File(path) => path.clone(),
    };
    let file: Arc<Path> = Arc::from(path.as_path());
    match source::read(&path) {
        Ok(text) => load_text(&text, &file, ident, host, before),
        Err(error) => {
            let mut problems = Problems::default();
            problems.error(&Place { file, line: 0 }, "", error);
            Outcome { config: None, problems: problems.into_sorted() }
        }
    }
}

fn built_in(ident: &str) -> Outcome {
    let file: Arc<Path> = Arc::from(Path::new(DEFAULT_FILE));
    let tree = parse::parse(b"", &file, &mut Problems::default());
    let own = system::EvensongSection::default();
    let text = format!(
        "no configuration file ({DEFAULT_FILE}): running a single node, id {}, cluster name {CLUSTER_NAME}",
        own.node_id
    );
    let mut problems = Problems::default();
    problems.add(Severity::Info, None, "", text);
    let system = SystemConfig::default();
    checks::system::check(&tree.root, &system, &mut problems);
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
    validate::check(&tree, &mut problems);
    if legacy::applies(&tree.root) {
        legacy::add_defaults(&mut tree.root);
    }
    if let Some(before) = before {
        keep_fixed(&mut tree.root, before, &mut problems);
        reload::check_quorum(&tree.root, before, &mut problems);
    }
    build(&tree, &text, ident, host, before, problems)
}

/// Turns the `tree` of `text` into settings and checks their meaning.
fn build(tree: &Tree, text: &[u8], ident: &str, host: &Host, before: Option<&Keys>, mut problems: Problems) -> Outcome {
    let file = &tree.root.at.file;
    let root = &tree.root;
    let log = logging::build(root, ident, &mut problems);
    checks::logging::check_files(root, &log, &mut problems);
    let system = system::system(root);
    checks::system::check(root, &system, &mut problems);
    checks::resources::check(root, &mut problems);
    let own = system::own(root);
    let limits = system::limits(root, &mut problems);
    let readers = system::readers(root, &limits, &mut problems);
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
            true => checks::legacy::read(root, host, &mut problems).unzip(),
            false => (checks::membership::check(tree, &mut nodes, &own, host, &mut problems), None),
        };
        let ids = effective_ids(&nodes, root);
        // `at` is the local node's index in the nodelist.
        let at = local.and_then(|local| ids.iter().position(|id| *id == local));
        net = at.and_then(|at| network::read(root, &nodes, at, &ids, &mut problems)).or(net);
        checks::knet::check_unsupported(root, &nodes, &mut problems);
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
            checks::quorum::check(root, local, &quorum::read(root, &nodes, &ids), &mut problems);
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
            reload::legacy::check(root, before, &keys, &mut problems);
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
