//! Reads the `system` and `evensong` sections, and chooses the state directory.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::{Duration, SystemTime};

use evensong_core::config::{ReaderLimits, SafConfig};
use evensong_core::time::Span;
use evensong_proto::{DEFAULT_RUN_DIR, RUN_DIR_ENV};

use crate::config::instance::run_dir;
use crate::config::keys::tree::Section;
use crate::config::keys::value::{parse_int, parse_mode, parse_priority, parse_size};
use crate::config::problem::Problems;
use crate::config::text::source::is_absent;
use crate::ipc::{ForeignIpc, Limits};

/// The candidates for the default state directory: corosync's, and one for hosts without corosync.
const STATE_DIRS: [&str; 2] = ["/var/lib/corosync", "/var/lib/evensong"];

/// The default state directory. An instance with its own run directory keeps its state below that directory, because
/// instances on one host must not share persistent state.
fn default_state_dir(unreadable: &mut Vec<String>) -> PathBuf {
    let own = std::env::var_os(RUN_DIR_ENV).filter(|dir| !dir.is_empty() && dir != DEFAULT_RUN_DIR);
    if own.is_some() {
        return run_dir().join("state");
    }
    last_used(STATE_DIRS.map(PathBuf::from), unreadable)
}

/// Chooses the directory with the most recently written ring id file, so that installing corosync does not hide
/// existing state. If neither has such a file, chooses corosync's directory if that exists.
/// The error of a directory that cannot be searched is added to `unreadable`.
fn last_used([corosync, evensong]: [PathBuf; 2], unreadable: &mut Vec<String>) -> PathBuf {
    let mut search = |dir: &Path| {
        last_ring(dir).unwrap_or_else(|error| {
            unreadable.extend((!is_absent(&error)).then(|| format!("{}: {error}", dir.display())));
            None
        })
    };
    if search(&corosync) >= search(&evensong) && corosync.is_dir() {
        corosync
    } else {
        evensong
    }
}

/// When a ring id file in the directory was last written.
fn last_ring(dir: &Path) -> io::Result<Option<SystemTime>> {
    let mut last = None;
    for file in std::fs::read_dir(dir)? {
        let file = file?;
        if file.file_name().to_string_lossy().starts_with("ringid_") {
            match file.metadata() {
                // A running daemon has just renamed its temporary file.
                Err(error) if is_absent(&error) => {}
                data => last = last.max(Some(data?.modified()?)),
            }
        }
    }
    Ok(last)
}

/// The first directory of systemd's `StateDirectory=`.
fn service_state_dir() -> Option<PathBuf> {
    std::path::absolute(std::env::split_paths(&std::env::var_os("STATE_DIRECTORY")?).next()?).ok()
}

/// Settings that concern the process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SystemConfig {
    /// Whether the event loop's thread requests real-time scheduling (`SCHED_RR`).
    pub round_robin: bool,
    /// The nice value without real-time scheduling. 0 leaves it unchanged, and other values are clamped to the valid
    /// range.
    pub priority: i32,
    /// Whether to lock memory.
    pub lock_memory: bool,
    /// Whether to leave the control group that systemd made for the daemon.
    pub root_cgroup: RootCgroup,
    /// Directory for what must survive a restart.
    pub state_dir: PathBuf,
    /// The default state directory, if systemd's `STATE_DIRECTORY` overrides it. It may hold state from earlier runs.
    pub previous_state_dir: Option<PathBuf>,
    /// The errors of the default state directories that could not be searched for earlier state.
    pub unreadable_state_dirs: Vec<String>,
}

impl Default for SystemConfig {
    fn default() -> SystemConfig {
        let mut unreadable_state_dirs = Vec::new();
        let (service, default) = (service_state_dir(), default_state_dir(&mut unreadable_state_dirs));
        SystemConfig {
            round_robin: true,
            priority: 0,
            lock_memory: true,
            root_cgroup: RootCgroup::Auto,
            previous_state_dir: service.is_some().then(|| default.clone()),
            state_dir: service.unwrap_or(default),
            unreadable_state_dirs,
        }
    }
}

/// When to move to the root control group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RootCgroup {
    /// Always.
    Yes,
    /// Never.
    No,
    /// Only if the daemon cannot get real-time scheduling in its own control group.
    #[default]
    Auto,
}

/// The settings of the `evensong` section other than process settings and client limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EvensongSection {
    /// Whether the node runs standalone (`single_node: yes`).
    pub single_node: bool,
    /// The id of a standalone node.
    pub node_id: u32,
    /// Whether messages that request safe delivery get that guarantee.
    pub safe_delivery: bool,
    /// Whether Totem frames are built even if the node has no peer.
    pub always_frame: bool,
    /// Permissions of the listening socket.
    pub socket_mode: u32,
    /// The settings for the IPC protocols of corosync and openais, which the daemon serves in addition to its own.
    pub foreign_ipc: ForeignIpc,
}

impl Default for EvensongSection {
    fn default() -> EvensongSection {
        EvensongSection {
            single_node: false,
            node_id: 1,
            safe_delivery: true,
            always_frame: false,
            socket_mode: 0o666,
            foreign_ipc: ForeignIpc { enabled: None, openais_cpg_flow_control: true },
        }
    }
}

/// Resolves a relative path against the directory in which the daemon was started, even after it has changed directory.
pub fn resolve_in_start_dir(path: impl AsRef<Path>) -> PathBuf {
    static START: OnceLock<PathBuf> = OnceLock::new();
    // If that directory was deleted, the path stays relative, and opening it reports any error.
    START.get_or_init(|| std::env::current_dir().unwrap_or_default()).join(path)
}

/// Reads `system` and the keys of `evensong` that concern the process.
pub fn system(root: &Section) -> SystemConfig {
    let defaults = SystemConfig::default();
    let text = |key: &str| root.last("system", key).map(|entry| entry.value.as_str()).filter(|text| !text.is_empty());
    SystemConfig {
        round_robin: text("sched_rr") != Some("no") && yes(root, "rt", true),
        priority: text("priority").and_then(parse_priority).unwrap_or(defaults.priority),
        lock_memory: yes(root, "lock_memory", true),
        root_cgroup: match text("move_to_root_cgroup") {
            Some("yes") => RootCgroup::Yes,
            Some("no") => RootCgroup::No,
            _ => RootCgroup::Auto,
        },
        state_dir: resolve_in_start_dir(text("state_dir").map_or(defaults.state_dir, PathBuf::from)),
        previous_state_dir: defaults.previous_state_dir.filter(|_| text("state_dir").is_none()),
        unreadable_state_dirs: defaults.unreadable_state_dirs,
    }
}

/// Reads the keys of evensong's own section, `evensong`, that `EvensongSection` holds.
pub fn own(root: &Section) -> EvensongSection {
    let defaults = EvensongSection::default();
    let last = |key: &str| root.last("evensong", key).map(|entry| entry.value.as_str());
    EvensongSection {
        single_node: yes(root, "single_node", defaults.single_node),
        node_id: last("nodeid").and_then(|id| id.parse().ok()).filter(|id| *id > 0).unwrap_or(defaults.node_id),
        safe_delivery: yes(root, "safe_delivery", defaults.safe_delivery),
        always_frame: yes(root, "always_frame", defaults.always_frame),
        socket_mode: last("ipc_socket_mode").and_then(parse_mode).unwrap_or(defaults.socket_mode),
        foreign_ipc: ForeignIpc {
            enabled: explicit(root, "foreign_ipc"),
            openais_cpg_flow_control: yes(
                root,
                "openais_cpg_flow_control",
                defaults.foreign_ipc.openais_cpg_flow_control,
            ),
        },
    }
}

/// Reads the limits for local clients from `evensong`. Invalid values have already been reported.
pub fn limits(root: &Section, problems: &mut Problems) -> Limits {
    let defaults = Limits::default();
    let last = |key: &str| root.last("evensong", key);
    let size = |key: &str| last(key).and_then(|entry| parse_size(&entry.value));
    let int = |key: &str| last(key).and_then(|entry| parse_int(&entry.value)).and_then(|n| u64::try_from(n).ok());
    // Round up to whole pages, because the buffers of a connection are adjacent in one mapping.
    let ring = size("ipc_ring_size").and_then(|size| u32::try_from(size.next_multiple_of(4096)).ok());
    let limits = Limits {
        ring_buffer_size: ring.unwrap_or(defaults.ring_buffer_size),
        clients_max: int("ipc_clients_max").map_or(defaults.clients_max, |n| n as usize),
        memory_max: size("ipc_memory_max").unwrap_or(defaults.memory_max),
        backlog_max: defaults.backlog_max,
        spin_max: int("spin_us").map_or(defaults.spin_max, Duration::from_micros),
    };
    let one = limits.connection_size();
    if let Some(entry) = last("ipc_memory_max").filter(|_| limits.memory_max < one * 2) {
        let text = format!("{} bytes is less than two connections need ({one} bytes each)", limits.memory_max);
        problems.error(&entry.at, "evensong.ipc_memory_max", text);
    }
    limits
}

/// Reads the limits on unread events; invalid values have been reported.
pub fn readers(root: &Section, limits: &Limits, problems: &mut Problems) -> ReaderLimits {
    let defaults = ReaderLimits::default();
    let last = |key: &str| root.last("evensong", key);
    let size = |key: &str| last(key).and_then(|entry| parse_size(&entry.value));
    let hard = size("reader_backlog_max").unwrap_or(defaults.hard);
    let default_soft = if hard < defaults.hard { hard / 2 } else { defaults.soft };
    let soft = size("reader_backlog_soft").unwrap_or(default_soft);
    if let Some(entry) = last("reader_backlog_soft").filter(|_| soft > hard / 4 * 3) {
        let text =
            format!("{soft} bytes exceed three quarters of reader_backlog_max ({hard} bytes); lower it, or raise that");
        problems.error(&entry.at, "evensong.reader_backlog_soft", text);
    }
    let time = |key: &str| u64::try_from(parse_int(&last(key)?.value)?).ok().map(Span::from_millis);
    ReaderLimits {
        soft,
        hard,
        slack: 2 * u64::from(limits.ring_buffer_size),
        timeout: time("reader_timeout_ms").unwrap_or(defaults.timeout),
        replica_timeout: time("replica_timeout_ms").unwrap_or(defaults.replica_timeout),
    }
}

/// Reads whether the SA Forum services are enabled, and the usable memory from which their limits are derived.
pub fn saf(root: &Section) -> SafConfig {
    SafConfig { enabled: yes(root, "sa_forum", true), memory: crate::sys::memory::usable() }
}

/// Reads a yes/no key of the `evensong` section.
fn yes(root: &Section, key: &str, default: bool) -> bool {
    explicit(root, key).unwrap_or(default)
}

/// The value of a yes-or-no key of `evensong`, if the file gives a valid one.
fn explicit(root: &Section, key: &str) -> Option<bool> {
    match root.last("evensong", key).map(|entry| entry.value.as_str()) {
        Some("yes") => Some(true),
        Some("no") => Some(false),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_state_directory_is_the_one_that_was_used_last() {
        let root = tempfile::tempdir().expect("a temporary directory");
        let dirs = ["corosync", "evensong"].map(|name| root.path().join(name));
        let store = |dir: &PathBuf, second: u64| {
            let file = std::fs::File::create(dir.join("ringid_1")).expect("a file");
            file.set_modified(SystemTime::UNIX_EPOCH + std::time::Duration::from_secs(second)).expect("a time");
        };
        assert_eq!(last_used(dirs.clone(), &mut Vec::new()), dirs[1]);
        dirs.iter().for_each(|dir| std::fs::create_dir(dir).expect("a directory"));
        assert_eq!(last_used(dirs.clone(), &mut Vec::new()), dirs[0]);
        store(&dirs[1], 1);
        assert_eq!(last_used(dirs.clone(), &mut Vec::new()), dirs[1]);
        store(&dirs[0], 2);
        assert_eq!(last_used(dirs.clone(), &mut Vec::new()), dirs[0]);
    }

    #[test]
    fn a_state_directory_that_cannot_be_searched_is_reported() {
        let root = tempfile::tempdir().expect("a temporary directory");
        let dirs = ["loop", "missing"].map(|name| root.path().join(name));
        std::os::unix::fs::symlink(&dirs[0], &dirs[0]).expect("a link");
        let mut unreadable_state_dirs = Vec::new();
        let state_dir = last_used(dirs, &mut unreadable_state_dirs);
        let system = SystemConfig { state_dir, unreadable_state_dirs, ..SystemConfig::default() };
        let (at, mut problems) =
            (crate::config::problem::Place { file: root.path().into(), line: 0 }, Problems::default());
        crate::config::checks::system::check(&Section::new("", &at), &system, &mut problems);
        let problems = problems.into_sorted();
        assert!(matches!(&problems[..], [problem] if problem.text.contains("loop: Too many levels")), "{problems:?}");
    }
}
