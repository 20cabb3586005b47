//! A single evensong daemon for one test, with its own temporary directory.
//!
//! This module acts as the service manager: it waits for the daemon's `READY=1` notification, after which clients can
//! connect. The kernel kills the daemon when the thread that started it ends, so tests cannot share a [`Daemon`]
//! through a static: it would die with the thread of the first test.

use std::ffi::{OsStr, OsString};
use std::fs;
use std::os::unix::net::UnixDatagram;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use tempfile::TempDir;

use crate::process::{Program, Running};
use crate::stage;

/// The timeout for starting and for stopping.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The default configuration, which the tests also use for corosync. Tests share a machine, so it disables real-time
/// scheduling and keeps all files in the daemon's own directory, for which `@DIR@` stands.
pub const CONFIG: &str = "totem {\n  version: 2\n  cluster_name: tests\n  transport: udpu\n}\n\
    system {\n  sched_rr: no\n  state_dir: @DIR@\n}\n\
    logging {\n  to_stderr: yes\n  to_syslog: no\n  to_logfile: no\n}\n\
    nodelist {\n  node {\n    name: tests\n    nodeid: 1\n    ring0_addr: 127.0.0.1\n  }\n}\n\
    quorum {\n  provider: corosync_votequorum\n}\n";

/// How a daemon is to be started.
#[derive(Clone, Debug)]
pub struct Setup {
    executable: Option<PathBuf>,
    config: Option<String>,
    args: Vec<OsString>,
    env: Vec<(OsString, OsString)>,
    wrapper: Vec<String>,
}

/// A daemon; dropping it ends it and removes its directory.
pub struct Daemon {
    setup: Setup,
    /// This is dropped before `dir`, so that the daemon cannot write to the directory during its removal.
    running: Option<Running>,
    dir: TempDir,
    /// The log of the last run, after it was killed.
    past_log: String,
}

impl Default for Setup {
    fn default() -> Setup {
        Setup {
            executable: None,
            config: Some(CONFIG.to_owned()),
            args: Vec::new(),
            env: Vec::new(),
            wrapper: Vec::new(),
        }
    }
}

impl Setup {
    /// Another build of the daemon, in place of the staged one.
    pub fn executable(mut self, path: PathBuf) -> Setup {
        self.executable = Some(path);
        self
    }

    /// Sets the text of the configuration file, in place of `CONFIG`. `@DIR@` stands for the daemon's directory.
    pub fn config(mut self, text: &str) -> Setup {
        self.config = Some(text.to_owned());
        self
    }

    /// Omits `-c`, so the daemon uses the machine's configuration file or its built-in default.
    pub fn without_config(mut self) -> Setup {
        self.config = None;
        self
    }

    /// One more argument besides `-f` and `-c`.
    pub fn arg(mut self, arg: &str) -> Setup {
        self.args.push(arg.into());
        self
    }

    /// A variable of its environment.
    pub fn env(mut self, name: &str, value: impl AsRef<OsStr>) -> Setup {
        self.env.push((name.into(), value.as_ref().to_owned()));
        self
    }

    /// Starts the daemon through a wrapper command, such as `prlimit`, `setpriv` or `unshare`.
    pub fn under(mut self, wrapper: &[&str]) -> Setup {
        self.wrapper = wrapper.iter().map(|word| (*word).to_owned()).collect();
        self
    }

    /// Starts it and waits until clients can connect.
    pub fn start(self) -> Daemon {
        let mut daemon = self.prepare();
        daemon.restart();
        daemon
    }

    /// Creates its directory and configuration without starting it.
    pub fn prepare(self) -> Daemon {
        let dir = tempfile::Builder::new().prefix("evensong-").tempdir().expect("a temporary directory");
        if let Some(text) = &self.config {
            let text = text.replace("@DIR@", &dir.path().display().to_string());
            fs::write(dir.path().join("evensong.conf"), text).expect("the directory must be writable");
        }
        Daemon { setup: self, dir, running: None, past_log: String::new() }
    }
}

impl Daemon {
    /// Starts a daemon with the default configuration, and waits until clients can connect.
    pub fn start() -> Daemon {
        Setup::default().start()
    }

    /// Starts a daemon and sets `EVENSONG_RUN_DIR` in this process. Only for doctests, each of which is a separate
    /// process.
    pub fn for_example() -> Daemon {
        let daemon = Daemon::start();
        std::env::set_var("EVENSONG_RUN_DIR", daemon.run_dir());
        daemon
    }

    /// Starts the daemon in the same directory, and waits until it is ready. A daemon that still runs is killed first.
    pub fn restart(&mut self) {
        self.running = None;
        let path = self.dir.path().join("notify");
        // A previous start may have left the socket behind.
        let _removed = fs::remove_file(&path);
        let socket = UnixDatagram::bind(&path).expect("the directory must be writable");
        socket.set_read_timeout(Some(Duration::from_millis(20))).expect("setting a timeout must succeed");
        let mut running = self.program_line().env("NOTIFY_SOCKET", &path).spawn();
        let deadline = Instant::now() + TIMEOUT;
        let mut message = [0; 256];
        loop {
            if let Ok(count) = socket.recv(&mut message) {
                if message[..count].split(|byte| *byte == b'\n').any(|line| line == b"READY=1") {
                    break;
                }
            }
            if let Some(status) = running.ended() {
                panic!("the daemon ended at its start ({status}):\n{}", running.stderr_text());
            }
            assert!(Instant::now() < deadline, "the daemon is not ready:\n{}", running.stderr_text());
        }
        self.running = Some(running);
    }

    /// The daemon's command line, for tests of options and of starts that must fail. It does not wait for readiness.
    pub fn program_line(&self) -> Program {
        let wrapper: Vec<&str> = self.setup.wrapper.iter().map(String::as_str).collect();
        let mut program = Program::new(self.setup.executable.clone().unwrap_or_else(stage::daemon)).arg("-f");
        if self.setup.config.is_some() {
            program = program.arg("-c").arg(self.config_path());
        }
        program = program.args(&self.setup.args).under(&wrapper).timeout(Duration::from_secs(600));
        program = program.env("EVENSONG_RUN_DIR", self.run_dir()).env_remove("NOTIFY_SOCKET");
        self.setup.env.iter().fold(program, |program, (name, value)| program.env(name, value))
    }

    /// A program with the environment of a client of this daemon.
    pub fn client(&self, path: &Path) -> Program {
        Program::new(path).env("LD_LIBRARY_PATH", stage::lib()).env("EVENSONG_RUN_DIR", self.run_dir())
    }

    /// The directory of this daemon; it is removed on drop.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Its run directory.
    pub fn run_dir(&self) -> PathBuf {
        self.dir.path().join("run")
    }

    /// Its configuration file; a test may write to it.
    pub fn config_path(&self) -> PathBuf {
        self.dir.path().join("evensong.conf")
    }

    /// Its process id. Panics before its first start, and after `kill`.
    pub fn pid(&self) -> u32 {
        self.running.as_ref().expect("the daemon must be running").pid()
    }

    /// Whether it runs.
    pub fn is_running(&mut self) -> bool {
        self.running.as_mut().is_some_and(|running| running.ended().is_none())
    }

    /// The text that the daemon has logged to standard error since its last start. It remains available after an exit.
    pub fn log(&self) -> String {
        self.running.as_ref().map_or_else(|| self.past_log.clone(), Running::stderr_text)
    }

    /// Resident memory in KiB.
    pub fn resident_kib(&self) -> u64 {
        let text = fs::read_to_string(format!("/proc/{}/status", self.pid())).unwrap_or_default();
        let field = text.lines().find_map(|line| line.strip_prefix("VmRSS:"));
        field.and_then(|rest| rest.split_whitespace().next()?.parse().ok()).unwrap_or_default()
    }

    /// Number of open descriptors.
    pub fn descriptors(&self) -> usize {
        fs::read_dir(format!("/proc/{}/fd", self.pid())).map(Iterator::count).unwrap_or_default()
    }

    /// Sends a signal.
    pub fn signal(&mut self, signal: Signal) {
        assert!(self.running.as_mut().is_some_and(|running| running.signal(signal)), "the daemon must be running");
    }

    /// Kills it without warning; its directory stays for a restart.
    pub fn kill(&mut self) {
        if let Some(running) = self.running.take() {
            self.past_log = running.stderr_text();
        }
    }

    /// Waits until the daemon exits, without signalling it. Panics after the timeout.
    pub fn wait(&mut self) -> ExitStatus {
        let running = self.running.as_mut().expect("the daemon must have been started");
        let status = running.wait_within(TIMEOUT);
        status.unwrap_or_else(|| panic!("the daemon does not end:\n{}", running.stderr_text()))
    }

    /// Asks it to stop; returns how it ended and how long that took. Panics when it does not stop.
    pub fn stop(&mut self) -> (ExitStatus, Duration) {
        let began = Instant::now();
        self.signal(Signal::SIGTERM);
        (self.wait(), began.elapsed())
    }
}
