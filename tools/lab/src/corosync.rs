//! Runs Debian's corosync as a single node on the loopback address, as a reference for the tests.
//!
//! A host can run only one corosync at a time, so a lock file in the temporary directory is held while it runs. If
//! corosync is not installed or cannot be started, tests are skipped with a note; with `EVENSONG_REQUIRE_ORIGINAL=1`
//! they fail instead.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use nix::fcntl::{Flock, FlockArg};
use nix::sys::signal::Signal;
use tempfile::TempDir;

use crate::process::{Program, Running};

/// The path of Debian's corosync daemon.
pub const DAEMON: &str = "/usr/sbin/corosync";
/// If this variable is 1, a missing corosync fails a test.
pub const REQUIRE: &str = "EVENSONG_REQUIRE_ORIGINAL";
const TIMEOUT: Duration = Duration::from_secs(20);
/// The name of the configuration file in the daemon's directory.
const CONFIG: &str = "corosync.conf";
/// corosync logs this once cpg is usable.
const READY: &str = "ready to provide service";

/// corosync and its client libraries leave files here when they are killed.
const SHARED: &str = "/dev/shm";

/// One corosync daemon. Dropping it ends the daemon, removes its files and its directory, and frees the lock, in this
/// order.
pub struct CorosyncDaemon {
    running: Option<Running>,
    /// The process id of each start.
    pids: Vec<u32>,
    /// The files in `/dev/shm` before the daemon started.
    before: BTreeSet<String>,
    dir: TempDir,
    _lock: Flock<File>,
}

impl CorosyncDaemon {
    /// Starts corosync, waiting while another test or tool runs one. If it cannot run here, reports a skip and returns
    /// `None`, or panics if corosync is required.
    pub fn start() -> Option<CorosyncDaemon> {
        if let Err(why) = CorosyncDaemon::possible().and_then(|()| require(Path::new("/usr/include/corosync/cpg.h"))) {
            skip_without_corosync(&why);
            return None;
        }
        let mut corosync = CorosyncDaemon::prepare(crate::daemon::CONFIG);
        corosync.ensure_running();
        Some(corosync)
    }

    /// Fails with the reason if the daemon cannot run here.
    pub fn possible() -> Result<(), String> {
        require(Path::new(DAEMON))?;
        match nix::unistd::geteuid().is_root() {
            true => Ok(()),
            false => Err("corosync needs root".to_owned()),
        }
    }

    /// Takes the lock and writes the configuration, in which `@DIR@` stands for the daemon's directory.
    pub fn prepare(config: &str) -> CorosyncDaemon {
        let lock = lock();
        let dir = tempfile::Builder::new().prefix("corosync-").tempdir().expect("a temporary directory");
        let text = config.replace("@DIR@", &dir.path().display().to_string());
        fs::write(dir.path().join(CONFIG), text).expect("the directory must be writable");
        CorosyncDaemon { running: None, pids: Vec::new(), before: shared_files(), dir, _lock: lock }
    }

    /// Starts the daemon unless it is already running, and waits until clients can connect.
    pub fn ensure_running(&mut self) {
        if self.is_running() {
            return;
        }
        let program = Program::new(DAEMON).arg("-f").arg("-c").arg(self.dir.path().join(CONFIG)).corosync_peer();
        let running = self.running.insert(program.timeout(Duration::from_secs(600)).spawn());
        self.pids.push(running.pid());
        let deadline = Instant::now() + TIMEOUT;
        while !running.stderr_text().contains(READY) {
            if let Some(status) = running.ended() {
                panic!("corosync exited at startup ({status}):\n{}", running.stderr_text());
            }
            assert!(Instant::now() < deadline, "corosync is not ready:\n{}", running.stderr_text());
            std::thread::sleep(Duration::from_millis(10));
        }
    }

    /// A program with the environment of a client of this corosync.
    pub fn client(&self, path: &Path) -> Program {
        Program::new(path).corosync_peer().env_remove("EVENSONG_RUN_DIR")
    }

    /// Its process id. Panics if it has not been started.
    pub fn pid(&self) -> u32 {
        self.running.as_ref().expect("corosync must have been started").pid()
    }

    /// Whether it runs.
    pub fn is_running(&mut self) -> bool {
        self.running.as_mut().is_some_and(|running| running.ended().is_none())
    }

    /// What it has logged since its last start.
    pub fn log(&self) -> String {
        self.running.as_ref().map(Running::stderr_text).unwrap_or_default()
    }

    /// Kills it without warning.
    pub fn kill(&mut self) {
        self.end(Signal::SIGKILL, TIMEOUT);
    }

    fn end(&mut self, signal: Signal, timeout: Duration) {
        if let Some(running) = &mut self.running {
            running.signal(signal);
            running.wait_within(timeout);
        }
    }
}

fn require(file: &Path) -> Result<(), String> {
    match file.exists() {
        true => Ok(()),
        false => Err("corosync is not installed (`make deps COROSYNC=1` installs it)".to_owned()),
    }
}

impl Drop for CorosyncDaemon {
    fn drop(&mut self) {
        self.end(Signal::SIGTERM, Duration::from_secs(5));
        // A clean shutdown removes these files, but some tests kill corosync or its clients.
        let is_leftover = |name: &String| {
            let of =
                |pid: &u32| name.starts_with(&format!("qb-{pid}-")) || name.starts_with(&format!("qb-corosync-{pid}-"));
            name.starts_with("corosync_zerocopy-") || self.pids.iter().any(of)
        };
        for name in shared_files().difference(&self.before).filter(|name| is_leftover(name)) {
            let path = Path::new(SHARED).join(name);
            // The entry may be a file or a directory, or already be gone.
            let _removed = fs::remove_file(&path).or_else(|_| fs::remove_dir_all(&path));
        }
    }
}

fn shared_files() -> BTreeSet<String> {
    let entries = fs::read_dir(SHARED).into_iter().flatten().flatten();
    entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect()
}

/// One of corosync's commands, for a test that runs it on evensong's libraries or daemon.
pub fn command(name: &str) -> PathBuf {
    Path::new(DAEMON).with_file_name(name)
}

/// Reports a skip because corosync is unavailable, or panics if corosync is required.
pub fn skip_without_corosync(why: &str) {
    assert!(std::env::var_os(REQUIRE).is_none_or(|value| value != "1"), "{REQUIRE}=1, but {why}");
    crate::skipped(why);
}

fn lock() -> Flock<File> {
    let path = std::env::temp_dir().join("corosync.lock");
    let file = File::options().create(true).append(true).open(&path);
    let mut file = file.unwrap_or_else(|e| panic!("{}: {e}", path.display()));
    let deadline = Instant::now() + Duration::from_secs(300);
    loop {
        match Flock::lock(file, FlockArg::LockExclusiveNonblock) {
            Ok(lock) => return lock,
            Err((back, _)) => file = back,
        }
        assert!(Instant::now() < deadline, "{} has been locked for minutes by another corosync run", path.display());
        std::thread::sleep(Duration::from_millis(50));
    }
}
