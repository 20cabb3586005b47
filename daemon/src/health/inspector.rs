//! Predicts problems of the daemon's next start, such as an invalid or edited configuration file, a changed key or a
//! host name that resolves to another address. The checks read files and resolve names, so they run on their own
//! thread.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{sync_channel, Receiver, RecvTimeoutError, SyncSender, TrySendError};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use evensong_core::containment::contain_panic;
use evensong_core::health::Remedy;
use evensong_proto::Value;
use nix::sys::statvfs::statvfs;
use nix::unistd::{access, AccessFlags};

use super::setup::Setup;
use super::summary::{Edit, Finding, Kind};
use crate::config::{self, Concern, Host, Problem, Source};
use crate::failures::{self, Operation};
use crate::log::{self, Subsystem};
use crate::net::path_mtu::path_mtu_to;
use crate::net::TransportKind;

/// How often a node with peers checks for changed files. A node without peers checks only on request.
const POLL: Duration = Duration::from_secs(2);
/// How often the checks are repeated although no file has changed, because DNS entries and directories change too.
const RECHECK: Duration = Duration::from_secs(60);
/// Replaces `RECHECK` while a check has a finding. The operator may repair the fault in DNS or in a file that is not
/// watched, and only a repeated check notices that.
const RECHECK_FAULT: Duration = Duration::from_secs(10);
const HOSTS: &str = "/etc/hosts";
/// The number of bytes by which a full IPv6 packet exceeds `netmtu`.
pub const IPV6_EXTRA: u32 = 3;

/// The address in use for each node and link.
pub type Addresses = BTreeMap<(u32, u8), IpAddr>;

/// The active configuration, addresses and members, which the files are compared with.
#[derive(Debug)]
struct Baseline {
    setup: Arc<Setup>,
    addresses: Addresses,
    members: Vec<u32>,
}

#[derive(Clone, Debug)]
struct Shared {
    baseline: Arc<Baseline>,
    findings: Vec<Finding>,
    /// When the thread last published the findings about the files.
    checked_at: Option<Instant>,
}

/// The event loop's handle to the inspector thread.
#[derive(Debug)]
pub struct Inspector {
    shared: Arc<Mutex<Shared>>,
    /// The event loop's copy of the shared state. The loop must not wait for the lock, because the thread that holds it
    /// has no real-time priority.
    own: Shared,
    wake: SyncSender<()>,
}

fn lock(shared: &Mutex<Shared>) -> MutexGuard<'_, Shared> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Inspector {
    pub fn start(setup: Arc<Setup>) -> Inspector {
        let baseline = Arc::new(Baseline { setup, addresses: Addresses::new(), members: Vec::new() });
        let own = Shared { baseline, findings: Vec::new(), checked_at: None };
        let (shared, (wake, woken)) = (Arc::new(Mutex::new(own.clone())), sync_channel(1));
        let for_thread = Arc::clone(&shared);
        let work = move || {
            if let Err(panic) = contain_panic(|| run(&for_thread, &woken)) {
                lock(&for_thread).findings.clear();
                super::guard::report_panic(&panic);
            }
        };
        if let Err(error) = std::thread::Builder::new().name("inspector".to_owned()).spawn(work) {
            failures::set(Operation::Diagnosis, &error);
            log::warning!(Subsystem::Main, "Cannot start a thread to check the configuration file: {error}");
        }
        Inspector { shared, own, wake }
    }

    /// Tells the thread which configuration, addresses and members are active, and returns its latest findings for that
    /// configuration.
    pub fn compare_with(&mut self, setup: &Arc<Setup>, addresses: Addresses, members: &[u32]) -> Vec<Finding> {
        let is_reloaded = !Arc::ptr_eq(setup, &self.own.baseline.setup);
        if is_reloaded {
            self.own.findings.clear();
        }
        if is_reloaded || addresses != self.own.baseline.addresses || members != self.own.baseline.members {
            self.own.baseline = Arc::new(Baseline { setup: Arc::clone(setup), addresses, members: members.to_vec() });
        }
        if let Ok(mut shared) = self.shared.try_lock() {
            if Arc::ptr_eq(setup, &shared.baseline.setup) {
                self.own.findings.clone_from(&shared.findings);
            }
            if !Arc::ptr_eq(&self.own.baseline, &shared.baseline) {
                self.own.checked_at = None;
                *shared = self.own.clone();
                self.hurry();
            }
        }
        self.own.findings.clone()
    }

    /// When the thread last finished a check of the files.
    pub fn checked_at(&mut self) -> Option<Instant> {
        if let Ok(shared) = self.shared.try_lock() {
            if Arc::ptr_eq(&self.own.baseline.setup, &shared.baseline.setup) {
                self.own.findings.clone_from(&shared.findings);
                self.own.checked_at = shared.checked_at;
            }
        }
        self.own.checked_at
    }

    /// Wakes the thread, so that it checks for changed files at once. Returns false if the thread does not run.
    pub fn hurry(&self) -> bool {
        !matches!(self.wake.try_send(()), Err(TrySendError::Disconnected(())))
    }
}

fn run(shared: &Mutex<Shared>, woken: &Receiver<()>) {
    let (mut files, mut names) = (Check::default(), Check::default());
    loop {
        let has_peers = lock(shared).baseline.setup.has_peers;
        let signal = if has_peers { woken.recv_timeout(POLL) } else { woken.recv().map_err(RecvTimeoutError::from) };
        if signal == Err(RecvTimeoutError::Disconnected) {
            return;
        }
        let baseline = Arc::clone(&lock(shared).baseline);
        let setup = &baseline.setup;
        files.renew(&baseline, &watched_files(setup), next_start);
        let mut findings = files.findings.clone();
        if setup.has_peers {
            let error = state_dir(&setup.state_dir).err();
            let detail = error.map(|error| format!("{}: {error}", setup.state_dir.display()));
            findings.extend(detail.map(|detail| Finding::new(Kind::StateDir, detail)));
            findings.extend(path_mtu(&baseline));
        }
        let publish = |names: &Check| {
            let mut shared = lock(shared);
            if Arc::ptr_eq(setup, &shared.baseline.setup) {
                shared.findings = findings.iter().chain(&names.findings).cloned().collect();
                shared.checked_at = Some(Instant::now());
            }
        };
        // Publish before resolving names too, so that a slow name server does not delay the other findings.
        publish(&names);
        names.renew(&baseline, &[HOSTS.into()], |baseline| [moved_name(baseline), wrong_name(baseline)].concat());
        publish(&names);
    }
}

/// A file's inode, size and ctime, which change whenever it is replaced, written or given other permissions.
type Stamp = Option<(u64, u64, i64, i64)>;

fn stamp(path: &Path) -> Stamp {
    path.metadata().ok().map(|data| (data.ino(), data.size(), data.ctime(), data.ctime_nsec()))
}

/// The cached result of an expensive check, and the inputs that it depends on.
#[derive(Default)]
struct Check {
    /// The baseline that the check used, and when it ran.
    last_run: Option<(Arc<Baseline>, Instant)>,
    stamps: Vec<Stamp>,
    findings: Vec<Finding>,
}

impl Check {
    /// Repeats the check if it is old, or if the baseline or one of the `files` has changed.
    fn renew(&mut self, baseline: &Arc<Baseline>, files: &[PathBuf], check: fn(&Baseline) -> Vec<Finding>) {
        let stamps: Vec<Stamp> = files.iter().map(|path| stamp(path)).collect();
        let age_max = if self.findings.is_empty() { RECHECK } else { RECHECK_FAULT };
        let is_up_to_date =
            self.last_run.as_ref().is_some_and(|(of, at)| Arc::ptr_eq(of, baseline) && at.elapsed() < age_max);
        if !is_up_to_date || stamps != self.stamps {
            *self = Check { findings: check(baseline), last_run: Some((Arc::clone(baseline), Instant::now())), stamps };
        }
    }
}

fn watched_files(setup: &Setup) -> Vec<PathBuf> {
    let file = match &setup.source {
        Source::File(file) => file.as_path(),
        Source::BuiltIn => Path::new(config::DEFAULT_FILE),
    };
    vec![file.to_owned(), file.with_file_name("uidgid.d"), setup.key_file.clone(), HOSTS.into()]
}

/// Loads the configuration as a start would, and compares it with the running one. A node that has no peers, and would
/// get none, reports only whether the start would fail or a reload would be refused.
fn next_start(Baseline { setup: active, members, .. }: &Baseline) -> Vec<Finding> {
    let source = match &active.source {
        Source::File(_) => active.source.clone(),
        // A file may have appeared since the start.
        Source::BuiltIn => Source::locate(None),
    };
    if source == Source::BuiltIn {
        return Vec::new();
    }
    let config = match config::load(source, "").for_start() {
        Ok(config) => config,
        Err(rejected) => return vec![Finding::new(Kind::StartFails, rejected.first())],
    };
    let next = Setup::new(&config);
    let mut findings = Vec::from_iter(file_change(active, &next, members));
    if !active.has_peers && !next.has_peers {
        findings.retain(|change| !change.advice.is_empty());
        return findings;
    }
    if active.has_peers && next.crypto != active.crypto {
        findings.push(Finding::new(Kind::KeyChanged, ""));
    }
    findings.extend(config.notes.iter().filter_map(concern).filter(|finding| finding.kind != Kind::WrongName));
    findings
}

/// Reports the essential settings in which a valid file differs from the active configuration, and how to apply them.
fn file_change(active: &Setup, next: &Setup, members: &[u32]) -> Option<Finding> {
    let changed = active.essentials.iter().filter(|(name, value)| next.essentials.get(*name) != Some(value));
    let mut changed: Vec<&str> = changed.map(|(name, _)| name.as_str()).collect();
    if changed.is_empty() && next.keys == active.keys {
        return None;
    }
    let mut before = active.keys.clone();
    before.extend(members.iter().map(|id| (format!("runtime.members.{id}.status"), Value::text("joined"))));
    let reloaded = config::reload(active.source.clone(), &before).for_start();
    let refusal = reloaded.as_ref().err().and_then(|rejected| rejected.0.first());
    if changed.is_empty() {
        // Any change is essential if it blocks all reloads.
        changed.push(&refusal?.key);
    }
    let applies_all = |config| Setup::new(config).reloaded_over(active).essentials == next.essentials;
    let needs_restart = !reloaded.as_ref().is_ok_and(applies_all);
    let is_dropped = |id: &u32| *id != active.node && !next.layout.discovery && !next.layout.nodes.contains_key(id);
    let dropped = members.iter().copied().find(is_dropped);
    let mut edit = Edit { addresses: next.layout.link_digests(), dropped, doubt: None };
    let mut finding = Finding { figure: needs_restart.into(), ..Finding::new(Kind::FileChanged, changed.join(", ")) };
    match refusal {
        Some(error) if error.concern != Some(Concern::Refused) => finding.advice = Remedy::CorrectErrors.to_string(),
        Some(change) if change.hint.is_empty() => edit.doubt = Some(change.text.clone()),
        Some(change) => finding.advice.clone_from(&change.hint),
        None => {}
    }
    Some(Finding { edit: Some(edit), ..finding })
}

fn concern(note: &Problem) -> Option<Finding> {
    let kind = match note.concern? {
        Concern::ExposedKey => Kind::ExposedKey,
        Concern::Fips => Kind::Fips,
        Concern::WrongName => Kind::WrongName,
        Concern::NotApplied | Concern::Refused => return None,
    };
    Some(Finding::new(kind, &note.text))
}

/// Detects that this host's name selects one node of the nodelist, while the host has the address of another. The
/// finding has the text of the warning that `corosync -t` prints.
fn wrong_name(Baseline { setup, addresses, .. }: &Baseline) -> Vec<Finding> {
    let host = Host::this();
    if !setup.has_peers || addresses.iter().any(|((node, _), address)| *node == setup.node && host.has(*address)) {
        return Vec::new();
    }
    let problems = config::verify(setup.source.clone(), "").problems;
    problems.iter().filter_map(concern).filter(|finding| finding.kind == Kind::WrongName).collect()
}

/// The first name that no longer resolves to the address in use.
fn moved_name(Baseline { setup, addresses, .. }: &Baseline) -> Vec<Finding> {
    let named = addresses.iter().filter(|_| setup.has_peers).filter_map(|((node, link), used)| {
        let host = setup.layout.nodes.get(node)?.hosts.get(link).filter(|host| host.parse::<IpAddr>().is_err())?;
        Some((host, link, used))
    });
    let names: Vec<String> = named.clone().map(|(host, ..)| host.clone()).collect();
    let resolved = Host::this().resolve_needed(&names, |_| false);
    let moved = named.filter_map(|(host, link, used)| {
        let found = resolved.get(host).map_or(&[][..], Vec::as_slice);
        let now = found.first().map_or("no longer resolves".to_owned(), |address| format!("now resolves to {address}"));
        (!found.contains(used))
            .then(|| Finding::new(Kind::NameMoved, format!("{host} {now}, but link {link} uses {used}")))
    });
    moved.take(1).collect()
}

/// Checks that the ring id can be stored in this directory. The daemon creates a missing directory when it needs it, so
/// in that case the nearest existing ancestor is checked.
fn state_dir(dir: &Path) -> Result<(), nix::Error> {
    let existing = dir.ancestors().find(|path| path.exists()).unwrap_or(dir);
    if !existing.is_dir() {
        return Err(nix::Error::ENOTDIR);
    }
    access(existing, AccessFlags::W_OK | AccessFlags::X_OK)?;
    let space = statvfs(existing)?;
    let free = if nix::unistd::geteuid().is_root() { space.blocks_free() } else { space.blocks_available() };
    // Some file systems report no sizes at all.
    match (space.blocks() > 0 && free == 0) || (space.files() > 0 && space.files_free() == 0) {
        true => Err(nix::Error::ENOSPC),
        false => Ok(()),
    }
}

/// Finds the peers whose path MTU is too small for a full packet. This is skipped for knet, which adapts its packet
/// size.
fn path_mtu(Baseline { setup, addresses, .. }: &Baseline) -> Vec<Finding> {
    let mut findings = Vec::new();
    let is_measured = |node: u32| node != setup.node && setup.layout.transport != TransportKind::Knet;
    for ((node, _), address) in addresses.iter().filter(|((node, _), _)| is_measured(*node)) {
        let extra = if address.is_ipv6() { IPV6_EXTRA } else { 0 };
        if let Some(mtu) = path_mtu_to(*address).filter(|mtu| *mtu < setup.frame_size + extra) {
            let detail = format!("{mtu} bytes, below the packet size of {}", setup.frame_size + extra);
            let finding =
                Finding { peers: vec![*node], figure: (mtu - extra).into(), ..Finding::new(Kind::PathMtu, detail) };
            finding.merge_into(&mut findings);
        }
    }
    findings
}
