//! Takes a configuration through the stages. The same code serves a start, a reload and the configuration test (`-t`).

use std::path::{Path, PathBuf};
use std::sync::Arc;

use evensong_core::config::NodeConfig;
use evensong_proto::ids::NodeId;

use super::checks;
use super::host::Host;
use super::keys::tree::Section;
use super::keys::{parse, validate};
use super::problem::{self, Concern, Place, Problem, Problems, Rejected, Severity};
use super::settings::map::{self, Keys};
use super::settings::nodes::Node;
use super::settings::protocol::{frame_size, node_config, CLUSTER_NAME};
use super::settings::system::{self, SystemConfig};
use super::settings::{self, Context, Settings};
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
    if let (Source::BuiltIn, Source::File(path)) = (&source, Source::locate(None)) {
        let mut problems = Problems::default();
        let place = Place { file: Arc::from(path), line: 0 };
        let text = "a reload cannot apply a file to a daemon that has started without one";
        problems.error(&place, "", text).concern(Concern::Refused).hint("restart the daemon");
        return Outcome { config: None, problems: problems.into_sorted() };
    }
    load_for(source, "", &Host::this(), Some(before))
}

/// The state directory that a source selects, even if the file has errors. For a file that cannot be read, as by an
/// unprivileged user, it is the default directory.
pub fn state_dir(source: &Source) -> PathBuf {
    let Source::File(path) = source else { return SystemConfig::default().state_dir };
    system::system(&parse_despite_errors(path)).state_dir
}

/// The logging settings of a source, even if the file has errors. A pipe cannot be read again, and gives the defaults.
pub fn log_settings(source: &Source, ident: &str) -> LogConfig {
    match source {
        Source::File(path) if path.is_file() => {
            settings::logging::build(&parse_despite_errors(path), ident, &mut Problems::default())
        }
        _ => LogConfig::default(),
    }
}

/// The keys of a file, as far as it can be read and parsed.
fn parse_despite_errors(path: &Path) -> Section {
    let mut ignored = Problems::default();
    let file: Arc<Path> = Arc::from(path);
    let bytes = source::read(path).unwrap_or_default();
    let text = encoding::normalize(&bytes, &Place { file: Arc::clone(&file), line: 0 }, &mut ignored);
    parse::parse(text.as_deref().map_or(&[], |text| text), &file, &mut ignored).root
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
    let id = NodeId(own.node_id);
    let frame_size = frame_size(&tree.root, TransportKind::Udpu, &mut problems);
    let notes = problems.into_sorted();
    let config = DaemonConfig {
        source: Source::BuiltIn,
        node: node_config(&tree.root, TransportKind::Udpu, frame_size, id, vec![id], &own),
        keys: built_in_keys(id),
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
    let settings = build(text, file, &Context { ident, host, before }, &mut problems);
    let problems = problems.into_sorted();
    let config = settings.and_then(|settings| daemon_config(settings, file, &problems));
    Outcome { config, problems }
}

/// Takes the `bytes` of a file through the five stages. Returns `None` if the file is rejected.
fn build(bytes: &[u8], file: &Arc<Path>, context: &Context<'_>, problems: &mut Problems) -> Option<Settings> {
    // 1. The bytes become text. Only this stage can end the run early, so that one run reports all problems.
    let text = encoding::normalize(bytes, &Place { file: Arc::clone(file), line: 0 }, problems)?;

    // 2. The text becomes a tree of keys, and each key is validated by itself.
    let tree = parse::parse(&text, file, problems);
    validate::check(&tree, problems);

    // 3. The keys become settings. No later stage changes them.
    let settings = settings::read(tree, &text, context, problems);

    // 4. The checks compare the settings with each other and with the host.
    checks::check(&settings, context.host, problems);

    // 5. A reload also compares them with the active configuration.
    if let Some(before) = context.before {
        super::reload::check(&settings, before, context.host, problems);
    }

    if problems.rejected() {
        return None;
    }
    Some(settings)
}

/// Selects the parts of accepted `settings` that the daemon needs. Such settings always have a local node.
fn daemon_config(settings: Settings, file: &Path, notes: &[Problem]) -> Option<DaemonConfig> {
    let cluster = settings.cluster?;
    let has_peers = settings.nodes.len() > 1;
    let net = match cluster.net {
        Some(net) if has_peers || net.discovery => Some(net),
        _ => None,
    };
    Some(DaemonConfig {
        source: Source::File(file.to_path_buf()),
        node: cluster.local?,
        keys: cluster.keys,
        net,
        transport: settings.transport,
        nodes: settings.nodes,
        log: settings.log,
        system: settings.system,
        limits: settings.limits,
        socket_mode: settings.own.socket_mode,
        foreign_ipc: settings.own.foreign_ipc,
        notes: notes.to_vec(),
    })
}
