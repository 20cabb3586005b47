//! One node of a lab: a set of namespaces that acts as a separate machine, and runs evensong or corosync.

use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use nix::sys::signal::{kill, Signal};
use nix::unistd::Pid;

use super::config;
use super::place::{self, Place};
use crate::process::{Program, Running};
use crate::{corosync, stage};

/// The timeout for a daemon's start and for its clean shutdown.
const TIMEOUT: Duration = Duration::from_secs(30);
/// How long a failure message waits for the exit status of a daemon.
const EXIT_TIMEOUT: Duration = Duration::from_millis(200);
/// The longest time that a lab may exist.
const LAB_LIFETIME: Duration = Duration::from_secs(24 * 3600);
/// The node's process 1. It mounts the node's own `/proc`, hides `sysrq-trigger`, which could reboot the real machine,
/// and reaps orphaned processes.
const INIT_SCRIPT: &str = "set -e; mount -t proc proc /proc; \
    [ ! -e /proc/sysrq-trigger ] || mount --bind /dev/null /proc/sysrq-trigger; \
    echo ready; while :; do sleep 3600 & wait $! || :; done";

/// Which daemon runs on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Engine {
    /// evensong, from the staged tree.
    Evensong,
    /// corosync, as Debian installs it. See [`Engine::is_available`].
    Corosync,
}

impl Engine {
    /// Whether this daemon is installed. If corosync is missing, this reports a skip, or panics if corosync is
    /// required.
    pub fn is_available(self) -> bool {
        let here = self.is_installed();
        if !here {
            corosync::skip_without_corosync("corosync is not installed (`make deps COROSYNC=1` installs it)");
        }
        here
    }

    /// Whether its executable exists.
    pub fn is_installed(self) -> bool {
        self.path().exists()
    }

    /// Its executable.
    pub fn path(self) -> PathBuf {
        match self {
            Engine::Evensong => stage::daemon(),
            Engine::Corosync => PathBuf::from(corosync::DAEMON),
        }
    }

    /// The log text that shows that clients can connect.
    fn ready(self) -> &'static str {
        match self {
            Engine::Evensong => "Ready for clients",
            // Corosync opens its sockets earlier, but refuses connections until its first ring has synchronized.
            Engine::Corosync => "Completed service synchronization",
        }
    }
}

/// A node. Its number is part of its name and addresses, and is also its node id unless the configuration sets another.
/// Dropping the node kills all its processes.
pub struct Node {
    number: usize,
    /// The node's process 1.
    first: Option<Running>,
    place: Arc<Place>,
    daemon: Daemon,
}

/// The daemon of a node. Clones refer to the same one, also across its restarts.
#[derive(Clone, Default)]
pub(super) struct Daemon(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    engine: Option<Engine>,
    running: Option<Running>,
    /// The prefix of the clients' libraries and commands, if they are not the staged ones.
    installation: Option<PathBuf>,
    /// The log of the last daemon that is gone.
    past: String,
}

impl State {
    fn log(&self) -> String {
        self.running.as_ref().map_or_else(|| self.past.clone(), Running::stderr_text)
    }
}

impl Daemon {
    /// For a failure message: the engine, whether it runs or how it ended, and the end of its log.
    pub(super) fn report(&self) -> String {
        let mut state = self.state();
        let Some(engine) = state.engine else { return "no daemon was started\n".to_owned() };
        // Wait briefly for an exit status, because clients notice a crash before the daemon's parent does.
        let condition = match state.running.as_mut().map(|running| running.wait_within(EXIT_TIMEOUT)) {
            None => "was stopped by the test".to_owned(),
            Some(None) => "is running".to_owned(),
            Some(Some(status)) => format!("has ended ({status})"),
        };
        let log = state.log();
        let lines: Vec<&str> = log.lines().collect();
        let tail: String = lines[lines.len().saturating_sub(30)..].iter().map(|line| format!("    {line}\n")).collect();
        format!("{engine:?} {condition}\n{tail}")
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(|broken| broken.into_inner())
    }
}

impl Node {
    /// Creates a node without a network yet. `count` is the number of nodes in the lab, which `/etc/hosts` lists.
    pub(super) fn new(number: usize, count: usize) -> Result<Node, String> {
        let name = format!("node{number}");
        let hosts = (1..=count).map(|n| format!("{} node{n}\n", config::address(n))).collect::<String>();
        let hosts = format!("127.0.0.1 localhost\n{hosts}");
        let own = name.clone();
        let place = Arc::new(Place::new(&name, move || place::enter_machine(&own, &hosts))?);
        let mut first = Program::new("sh").args(["-c", INIT_SCRIPT]).at(&place).timeout(LAB_LIFETIME).spawn();
        match first.line_within(TIMEOUT) {
            Some(_ready) => Ok(Node { number, first: Some(first), place, daemon: Daemon::default() }),
            None => Err(format!("{name}: {}", first.stderr_text())),
        }
    }

    /// Its number, from 1.
    pub fn number(&self) -> usize {
        self.number
    }

    /// The pid of the node's process 1, in the host's pid namespace.
    pub fn init_pid(&self) -> u32 {
        self.first.as_ref().map_or(0, Running::pid)
    }

    /// Where the test finds a file of the node: `node.path("/etc/corosync/corosync.conf")`.
    pub fn path(&self, inside: &str) -> PathBuf {
        PathBuf::from(format!("/proc/{}/root{inside}", self.init_pid()))
    }

    /// Writes a file of the node.
    pub fn write(&self, inside: &str, text: impl AsRef<[u8]>) {
        let path = self.path(inside);
        std::fs::write(&path, text).unwrap_or_else(|e| panic!("node {}: {inside}: {e}", self.number));
    }

    /// A program that will run on the node, as root there.
    pub fn program(&self, path: impl AsRef<std::ffi::OsStr>) -> Program {
        Program::new(path).at(&self.place).env_remove("EVENSONG_RUN_DIR").env_remove("NOTIFY_SOCKET")
    }

    /// A program with the libraries and commands that belong to the node's daemon. Compile it against
    /// `Against::Staged`: the result runs on both evensong and corosync.
    pub fn client(&self, path: impl AsRef<std::ffi::OsStr>) -> Program {
        if self.engine() == Some(Engine::Corosync) {
            return self.program(path).corosync_peer();
        }
        let usr = self.state().installation.clone().unwrap_or_else(stage::usr);
        let inherited = std::env::var("PATH").unwrap_or_default();
        let commands = format!("{0}/sbin:{0}/bin:{inherited}", usr.display());
        self.program(path).env("LD_LIBRARY_PATH", usr.join("lib")).env("PATH", commands)
    }

    /// Runs `job` in the node's namespaces, for example to open a socket, which any thread can then use. The job must
    /// not start threads.
    pub fn within<T: Send + 'static>(&self, job: impl FnOnce() -> T + Send + 'static) -> T {
        self.place.run(job)
    }

    /// Runs a shell command on the node and returns what it printed. Panics when it fails.
    pub fn shell(&self, command: &str) -> String {
        let done = self.client("sh").args(["-c", command]).run();
        assert!(done.code() == Some(0), "node {}: {command}:\n{}{}", self.number, done.stdout, done.stderr);
        done.stdout
    }

    /// Runs a `corosync-*` command line with the tool that belongs to the node's daemon. Panics if it fails.
    pub fn tool(&self, line: &str) -> String {
        let mut words = line.split(' ');
        let path =
            self.engine().expect("a daemon must have been started").path().with_file_name(words.next().unwrap_or(line));
        let done = self.client(path).args(words).run();
        assert!(done.code() == Some(0), "node {}: {line}:\n{}{}{}", self.number, done.stdout, done.stderr, self.log());
        done.stdout
    }

    /// A number from the statistics map.
    pub fn stat(&self, key: &str) -> u64 {
        let line = self.tool(&format!("corosync-cmapctl -m stats -g {key}"));
        let value = line.split_once(" = ").and_then(|(_, value)| value.trim().parse().ok());
        value.unwrap_or_else(|| panic!("node {}: {key} is not a number: {line}", self.number))
    }

    /// Starts a daemon and waits until clients can connect.
    pub fn start(&self, engine: Engine) {
        self.launch(engine);
        self.ready();
    }

    /// Starts a daemon and does not wait. If the previous daemon still runs, it is killed first.
    pub fn launch(&self, engine: Engine) {
        self.launch_executable(engine, &engine.path());
    }

    /// As `launch`, with another build of that daemon.
    pub fn launch_executable(&self, engine: Engine, executable: &Path) {
        self.launch_program(engine, self.program(executable));
    }

    /// As `launch`, with the evensong that is installed under `usr`. Clients use its libraries and commands.
    pub fn launch_installation(&self, usr: &Path) {
        self.launch_executable(Engine::Evensong, &usr.join("sbin/evensongd"));
        self.state().installation = Some(usr.to_owned());
    }

    /// As `launch`, with a daemon that the caller has prepared with `program`.
    pub fn launch_program(&self, engine: Engine, program: Program) {
        self.kill();
        let program = if engine == Engine::Corosync { program.corosync_peer() } else { program };
        let running = program.arg("-f").env_remove("LD_LIBRARY_PATH").timeout(LAB_LIFETIME).spawn();
        let mut state = self.state();
        (state.engine, state.running, state.installation) = (Some(engine), Some(running), None);
    }

    /// Whether the latest daemon has logged that clients can connect. This stays true after that daemon has ended.
    pub fn is_ready(&self) -> bool {
        self.log().contains(self.engine().expect("a daemon must have been started").ready())
    }

    /// Waits until clients can connect. Panics, with the log, when the daemon ends instead.
    pub fn ready(&self) {
        let deadline = Instant::now() + TIMEOUT;
        while !self.is_ready() {
            if !self.is_running() {
                self.kill();
                panic!("node {}: the daemon ended at its start:\n{}", self.number, self.log());
            }
            assert!(Instant::now() < deadline, "node {}: not ready:\n{}", self.number, self.log());
            std::thread::sleep(Duration::from_millis(2));
        }
    }

    /// Starts the same engine again after `kill` or `stop`, and waits until it is ready. It uses the engine's usual
    /// executable, even if the previous daemon was another build.
    pub fn restart(&self) {
        self.start(self.engine().expect("a daemon must have been started"));
    }

    /// Kills the daemon and its process group, without a clean shutdown. Does nothing if no daemon runs.
    pub fn kill(&self) {
        let mut state = self.state();
        if let Some(mut running) = state.running.take() {
            running.kill();
            state.past = running.stderr_text();
        }
    }

    /// The daemon's exit status, if it exits within `timeout`.
    pub fn ended_within(&self, timeout: Duration) -> Option<ExitStatus> {
        self.running(|running| running.wait_within(timeout))
    }

    /// Waits until the daemon exits, and returns its status. Panics after the timeout.
    pub fn ends(&self) -> ExitStatus {
        let status = self.running(|running| running.wait_within(TIMEOUT));
        status.unwrap_or_else(|| panic!("node {}: does not stop:\n{}", self.number, self.log()))
    }

    /// Sends SIGTERM, and returns the exit status and the duration of the shutdown. Panics after the timeout.
    pub fn stop(&self) -> (ExitStatus, Duration) {
        let began = Instant::now();
        self.signal(Signal::SIGTERM);
        let status = self.ends();
        let took = began.elapsed();
        self.kill();
        (status, took)
    }

    /// Pauses the daemon with SIGSTOP.
    pub fn pause(&self) {
        self.signal(Signal::SIGSTOP);
    }

    /// Lets a paused daemon go on.
    pub fn resume(&self) {
        self.signal(Signal::SIGCONT);
    }

    /// Sends a signal to the daemon.
    pub fn signal(&self, signal: Signal) {
        assert!(self.running(|running| running.signal(signal)), "node {}: the daemon has ended", self.number);
    }

    /// Sends a signal to every process of the node except its process 1, as if it hit the whole host.
    pub fn signal_all(&self, signal: Signal) {
        let namespace = |pid: u32| std::fs::read_link(format!("/proc/{pid}/ns/pid")).ok();
        let own = namespace(self.init_pid()).expect("the node must exist");
        assert_ne!(Some(&own), namespace(std::process::id()).as_ref(), "a node must have its own PID namespace");
        let entries = std::fs::read_dir("/proc").expect("/proc must be readable").flatten();
        let pids = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
        for pid in pids.filter(|pid: &u32| *pid != self.init_pid() && namespace(*pid).as_ref() == Some(&own)) {
            // A process that has just ended needs no signal.
            let _gone = kill(Pid::from_raw(pid as i32), signal);
        }
    }

    /// Whether its daemon runs.
    pub fn is_running(&self) -> bool {
        self.state().running.as_mut().is_some_and(|running| running.ended().is_none())
    }

    /// Process id of the daemon, in the host's pid namespace.
    pub fn pid(&self) -> u32 {
        self.running(|running| running.pid())
    }

    /// The log of the current daemon, or of the previous one if none is running.
    pub fn log(&self) -> String {
        self.state().log()
    }

    /// A handle on its daemon, for failure messages.
    pub(super) fn daemon(&self) -> Daemon {
        self.daemon.clone()
    }

    /// Waits for a line with these words in the log of the present daemon.
    pub fn wait_for_log(&self, words: &str) -> String {
        let began = Instant::now();
        loop {
            if let Some(line) = self.log().lines().find(|line| line.contains(words)) {
                return line.to_owned();
            }
            assert!(began.elapsed() < TIMEOUT, "node {}: no {words:?} in the log:\n{}", self.number, self.log());
            crate::poll::pause(began);
        }
    }

    /// Resident memory of the daemon in KiB.
    pub fn resident_kib(&self) -> u64 {
        self.memory_kib("VmRSS:")
    }

    /// The daemon's resident anonymous memory in KiB, without shared memory and mapped files.
    pub fn private_kib(&self) -> u64 {
        self.memory_kib("RssAnon:")
    }

    fn memory_kib(&self, kind: &str) -> u64 {
        let text = std::fs::read_to_string(format!("/proc/{}/status", self.pid())).unwrap_or_default();
        let field = text.lines().find_map(|line| line.strip_prefix(kind));
        field.and_then(|rest| rest.split_whitespace().next()?.parse().ok()).unwrap_or_default()
    }

    /// CPU time that the daemon has used, all threads together.
    pub fn processor_time(&self) -> Duration {
        let tasks = std::fs::read_dir(format!("/proc/{}/task", self.pid())).into_iter().flatten().flatten();
        let of = |task: std::fs::DirEntry| {
            let text = std::fs::read_to_string(task.path().join("schedstat")).ok()?;
            text.split_whitespace().next()?.parse::<u64>().ok()
        };
        Duration::from_nanos(tasks.filter_map(of).sum())
    }

    /// Which kind of daemon was started last.
    pub fn engine(&self) -> Option<Engine> {
        self.state().engine
    }

    fn running<T>(&self, with: impl FnOnce(&mut Running) -> T) -> T {
        match self.state().running.as_mut() {
            Some(running) => with(running),
            None => panic!("node {}: no daemon runs", self.number),
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.daemon.state()
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.kill();
        // Killing process 1 makes the kernel kill the node's other processes. But process 1 ends only once they have
        // all been reaped, and the test may reap some of them only later. So wait for process 1 on another thread.
        let first = self.first.take();
        std::thread::spawn(move || drop(first));
    }
}
