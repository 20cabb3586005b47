//! Debian's corosync, as one node on the loopback address.
//!
//! A host can run one at a time, whatever test or tool wants it, so a lock file in the directory
//! for temporary files is held while it runs. Where it is not installed or may not be started,
//! tests say so and pass; with `EVENSONG_REQUIRE_ORIGINAL=1` they fail instead.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use nix::fcntl::{Flock, FlockArg};
use nix::sys::signal::Signal;
use tempfile::TempDir;

use crate::process::{Program, Running};

/// Where Debian puts it.
pub const DAEMON: &str = "/usr/sbin/corosync";
/// Set to 1 where its absence is a failure.
pub const REQUIRE: &str = "EVENSONG_REQUIRE_ORIGINAL";
const PATIENCE: Duration = Duration::from_secs(20);
/// Its configuration, in its directory.
const CONFIG: &str = "corosync.conf";
/// What it logs when groups work.
const READY: &str = "ready to provide service";

/// Where it and its library have files that stay when either is killed.
const SHARED: &str = "/dev/shm";

/// The original; dropping it ends it, removes its files and its directory and frees the lock, in this order.
pub struct Original {
    running: Running,
    /// Of all processes that it was.
    pids: Vec<u32>,
    /// Shared files that were there before it.
    before: BTreeSet<String>,
    dir: TempDir,
    _lock: Flock<File>,
}

impl Original {
    /// Starts it, or says why it cannot run here (after a failure if it is required). Waits while
    /// another test or tool runs one.
    pub fn start() -> Option<Original> {
        match Original::possible() {
            Ok(()) => Some(Original::launch()),
            Err(why) => {
                not_here(&why);
                None
            }
        }
    }

    fn possible() -> Result<(), String> {
        if !Path::new(DAEMON).exists() || !Path::new("/usr/include/corosync/cpg.h").exists() {
            return Err("corosync is not installed (`make deps COROSYNC=1` installs it)".to_owned());
        }
        match nix::unistd::geteuid().is_root() {
            true => Ok(()),
            false => Err("corosync needs root".to_owned()),
        }
    }

    fn launch() -> Original {
        let lock = lock();
        let dir = tempfile::Builder::new().prefix("corosync-").tempdir().expect("a temporary directory");
        let text = format!(
            "totem {{\n  version: 2\n  cluster_name: tests\n  transport: udpu\n}}\n\
             system {{\n  state_dir: {}\n  sched_rr: no\n}}\n\
             logging {{\n  to_stderr: yes\n  to_logfile: no\n  to_syslog: no\n}}\n\
             nodelist {{\n  node {{\n    name: tests\n    nodeid: 1\n    ring0_addr: 127.0.0.1\n  }}\n}}\n\
             quorum {{\n  provider: corosync_votequorum\n}}\n",
            dir.path().display()
        );
        fs::write(dir.path().join(CONFIG), text).expect("the directory is ours");
        let before = shared_files();
        let running = Original::ready(&dir);
        Original { pids: vec![running.pid()], running, before, dir, _lock: lock }
    }

    /// Runs the daemon with the configuration of a directory, and waits until clients can connect.
    fn ready(dir: &TempDir) -> Running {
        let config = dir.path().join(CONFIG);
        let program = Program::new(DAEMON).arg("-f").arg("-c").arg(&config).corosync_peer();
        let mut running = program.timeout(Duration::from_secs(600)).spawn();
        let deadline = Instant::now() + PATIENCE;
        while !running.complaints().contains(READY) {
            if let Some(status) = running.ended() {
                panic!("the original ended at its start ({status}):\n{}", running.complaints());
            }
            assert!(Instant::now() < deadline, "the original is not ready:\n{}", running.complaints());
            std::thread::sleep(Duration::from_millis(10));
        }
        running
    }

    /// Starts it again if a program has killed it.
    pub fn revive(&mut self) {
        if self.running.ended().is_some() {
            self.running = Original::ready(&self.dir);
            self.pids.push(self.running.pid());
        }
    }

    /// A program with the surroundings of a client of the original.
    pub fn client(&self, path: &Path) -> Program {
        Program::new(path).corosync_peer().env_remove("EVENSONG_RUN_DIR")
    }

    /// Its process id.
    pub fn pid(&self) -> u32 {
        self.running.pid()
    }

    /// Kills it without warning.
    pub fn kill(&mut self) {
        self.running.signal(Signal::SIGKILL);
        self.running.wait_within(PATIENCE);
    }
}

impl Drop for Original {
    fn drop(&mut self) {
        if self.running.signal(Signal::SIGTERM) {
            self.running.wait_within(Duration::from_secs(5));
        }
        // An orderly end removes its files; but programs of these tests kill it, and die themselves.
        let is_its = |name: &String| {
            let of =
                |pid: &u32| name.starts_with(&format!("qb-{pid}-")) || name.starts_with(&format!("qb-corosync-{pid}-"));
            name.starts_with("corosync_zerocopy-") || self.pids.iter().any(of)
        };
        for name in shared_files().difference(&self.before).filter(|name| is_its(name)) {
            let path = Path::new(SHARED).join(name);
            // A file or a directory; gone by itself is as good.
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

/// Says that a test cannot compare with the original, or fails where it must.
pub fn not_here(why: &str) {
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
        assert!(Instant::now() < deadline, "{} is held for minutes: who runs the original?", path.display());
        std::thread::sleep(Duration::from_millis(50));
    }
}
