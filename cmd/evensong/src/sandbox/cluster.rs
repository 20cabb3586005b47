//! Starts the daemons of a sandbox, and injects faults into them: kill, pause and network split.
//!
//! Each daemon starts a sentinel, a helper process that reports to the other nodes when the daemon exits or freezes.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Read};
use std::net::{Ipv4Addr, UdpSocket};
use std::os::fd::{AsFd, AsRawFd};
use std::os::unix::fs::{symlink, OpenOptionsExt};
use std::os::unix::net::UnixDatagram;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use evensong_client::{Daemon, Map, Value};
use evensong_command::complain;
use evensong_core::map::DROP_FROM_KEY;
use evensong_daemon::generated;
use nix::sys::signal::{killpg, Signal};
use nix::sys::socket::{recv, MsgFlags};
use nix::unistd::Pid;

use super::directory::Directory;
use super::installation::Installation;
use super::settings::{self, Setting};
use super::signals::Signals;
use super::{Setup, BACK_OFF, FIRST_NODE};

const KEY_BYTES: u64 = 256;
/// How long a change may take beyond the timeouts of the daemons.
const TIMEOUT: Duration = Duration::from_secs(60);
const LOG_LINES: usize = 10;
const NO_ANSWER: &str = "does not answer";

/// A running daemon. It leads a process group that also contains its sentinel.
struct Process {
    child: Child,
    /// The daemon's `NOTIFY_SOCKET`.
    notifications: UnixDatagram,
    is_paused: bool,
}

impl Process {
    /// Whether the daemon accepts clients. Its first notification says so, and stays in the socket.
    fn is_ready(&self) -> bool {
        recv(self.notifications.as_raw_fd(), &mut [0], MsgFlags::MSG_PEEK | MsgFlags::MSG_DONTWAIT).is_ok()
    }

    fn signal(&self, signal: Signal) {
        // Signal the whole process group. The signal cannot hit another group, because the id is not reused before the
        // child is reaped.
        let _ = i32::try_from(self.child.id()).map(|pid| killpg(Pid::from_raw(pid), signal));
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if matches!(self.child.try_wait(), Ok(None)) {
            self.signal(Signal::SIGKILL);
            let _ = self.child.wait();
        }
    }
}

pub struct Cluster<'a> {
    directory: &'a Directory,
    installation: &'a Installation,
    signals: Signals,
    /// Whether the sandbox has its own namespaces.
    is_isolated: bool,
    /// The first three bytes of the nodes' loopback addresses, derived from the sandbox's process id. The last byte is
    /// the node id.
    network: [u8; 3],
    /// The longest wait for a ring.
    timeout: Duration,
    /// The daemon of each node, at the index of its node id minus 1. An entry is `None` before the daemon is started,
    /// and once it is known to have exited.
    processes: Vec<Option<Process>>,
    /// The nodes that are split from the others.
    split_off: Vec<u32>,
}

impl<'a> Cluster<'a> {
    /// Starts the nodes, and waits for their ring. With a wrong setting, no node starts.
    pub fn start(
        directory: &'a Directory,
        setup: &Setup,
        installation: &'a Installation,
        signals: Signals,
    ) -> Result<Cluster<'a>, String> {
        let [.., high, low] = std::process::id().to_be_bytes();
        let mut cluster = Cluster {
            directory,
            installation,
            signals,
            is_isolated: setup.isolate,
            network: [127, high | 0x80, low],
            timeout: TIMEOUT,
            processes: (0..setup.nodes).map(|_| None).collect(),
            split_off: Vec::new(),
        };
        let configured = cluster.configure(&setup.settings);
        configured.map_err(|error| format!("Cannot set up {}: {error}", directory.path().display()))?;
        let accepted = generated::check(&directory.node(FIRST_NODE).join("corosync.conf")).map_err(|errors| {
            format!("Cannot use these settings; corosync.conf(5) has the valid ones:\n{}", errors.join("\n"))
        })?;
        for warning in accepted.warnings.iter().filter(|_| !setup.settings.is_empty()) {
            complain(&format!("warning: {warning}"));
        }
        cluster.timeout += accepted.stall_limit;
        if let Some(logs) = &setup.logs {
            cluster.numbers().try_for_each(|node| cluster.keep_log(node, logs))?;
        }
        cluster.numbers().try_for_each(|node| cluster.launch(node))?;
        cluster.settle_nodes(cluster.numbers().collect())?;
        Ok(cluster)
    }

    /// The process ids of the daemons that have not been reaped.
    pub fn process_ids(&self) -> impl Iterator<Item = u32> + '_ {
        self.processes.iter().flatten().map(|process| process.child.id())
    }

    /// The ids of all nodes.
    fn numbers(&self) -> std::ops::RangeInclusive<u32> {
        1..=self.processes.len() as u32
    }

    fn address(&self, node: u32) -> Ipv4Addr {
        let [first, second, third] = self.network;
        Ipv4Addr::new(first, second, third, node as u8)
    }

    fn configure(&self, settings: &[Setting]) -> io::Result<()> {
        let mut key =
            File::options().write(true).create_new(true).mode(0o400).open(self.directory.path().join("authkey"))?;
        io::copy(&mut File::open("/dev/urandom")?.take(KEY_BYTES), &mut key)?;
        let port = UdpSocket::bind((self.address(1), 0))?.local_addr()?.port();
        let entry = |node| {
            format!(
                "\tnode {{\n\t\tnodeid: {node}\n\t\tname: node{node}\n\t\tring0_addr: {}\n\t}}\n",
                self.address(node)
            )
        };
        let nodelist = String::from_iter(self.numbers().map(entry));
        for node in self.numbers() {
            let own = self.directory.node(node);
            let mut keys = vec![
                ("totem.keyfile", self.directory.path().join("authkey").display().to_string()),
                ("totem.interface.mcastport", port.to_string()),
                ("system.state_dir", own.display().to_string()),
                ("evensong.local_node", format!("node{node}")),
            ];
            keys.extend((self.is_isolated && node == FIRST_NODE).then(|| ("evensong.foreign_ipc", "yes".to_owned())));
            let text = format!("{}nodelist {{\n{nodelist}}}\n", settings::text(&keys, settings));
            fs::create_dir(&own)?;
            fs::set_permissions(&own, std::os::unix::fs::PermissionsExt::from_mode(0o700))?;
            fs::write(own.join("corosync.conf"), text)?;
        }
        Ok(())
    }

    /// Makes a node's log a link to a file in `logs`, which thus survives any end of the sandbox.
    fn keep_log(&self, node: u32, logs: &Path) -> Result<(), String> {
        let path = logs.join(format!("node{node}.log"));
        let created = File::options().create(true).append(true).open(&path);
        created
            .and_then(|_| symlink(&path, self.directory.node(node).join("log")))
            .map_err(|error| format!("Cannot write {}: {error}. Give --logs a writable directory", path.display()))
    }

    fn launch(&mut self, node: u32) -> Result<(), String> {
        let own = self.directory.node(node);
        let socket = self.directory.notify_socket(node);
        // Only a node that is restarted has an old socket.
        let _ = fs::remove_file(&socket);
        let notifications =
            UnixDatagram::bind(&socket).map_err(|error| format!("Cannot listen on {}: {error}", socket.display()))?;
        let mut command = Command::new(&self.installation.daemon);
        command.args(["-f", "-c"]).arg(own.join("corosync.conf")).process_group(0);
        command
            .env(evensong_proto::RUN_DIR_ENV, &own)
            .env(evensong_proto::SANDBOX_ENV, self.directory.path())
            .env("NOTIFY_SOCKET", &socket)
            .stdin(Stdio::null())
            .stdout(Stdio::null());
        super::end_with_sandbox(&mut command, Signal::SIGKILL);
        let log = File::options().create(true).append(true).open(own.join("log"));
        let child = log.and_then(|log| command.stderr(log).spawn());
        let child = child.map_err(|error| format!("Cannot start {}: {error}", self.installation.daemon.display()))?;
        *self.slot(node)? = Some(Process { child, notifications, is_paused: false });
        Ok(())
    }

    /// The text that tells the user how to reach the nodes.
    pub fn describe(&self) -> String {
        let line = |node| {
            let (variable, path) = (evensong_proto::RUN_DIR_ENV, self.directory.node(node));
            format!("  node {node}  {:<15}  {variable}={}\n", self.address(node), path.display())
        };
        let isolation = match self.is_isolated {
            true => "Under `run`, programs with the libraries of openais or corosync always connect to node 1.\n",
            false => "",
        };
        format!(
            "The sandbox is ready. Each node's directory has its corosync.conf and log.\n{}\nIn another terminal:\n  \
             evensong sandbox run 1 evensong status\n  evensong sandbox kill|restart|pause|resume NODE\n  \
             evensong sandbox split NODE...\n  evensong sandbox heal\n{isolation}",
            String::from_iter(self.numbers().map(line))
        )
    }

    /// Fails unless there is such a node.
    pub fn check(&mut self, node: u32) -> Result<(), String> {
        self.slot(node).map(drop)
    }

    fn slot(&mut self, node: u32) -> Result<&mut Option<Process>, String> {
        let count = self.processes.len();
        let slot = self.processes.get_mut((node as usize).wrapping_sub(1));
        let slot = slot.ok_or_else(|| format!("There is no node {node}: the sandbox has nodes 1 to {count}"))?;
        // Forget a daemon that has exited, for example because a client has shut it down.
        slot.take_if(|process| !matches!(process.child.try_wait(), Ok(None)));
        Ok(slot)
    }

    fn process(&mut self, node: u32) -> Result<&mut Process, String> {
        self.slot(node)?
            .as_mut()
            .ok_or_else(|| format!("Node {node} is not running: use `evensong sandbox restart {node}`"))
    }

    /// The nodes whose daemon is running and not paused.
    fn active(&mut self) -> BTreeSet<u32> {
        self.numbers().filter(|node| self.process(*node).is_ok_and(|process| !process.is_paused)).collect()
    }

    pub fn kill(&mut self, node: u32) -> Result<String, String> {
        let start = Instant::now();
        // Kill only the daemon, as in a crash. Its sentinel then notifies the other nodes and exits.
        let process = self.process(node)?;
        let _ = process.child.kill().and_then(|()| process.child.wait());
        self.wait_for_removal(node, "killed", start)
    }

    pub fn pause(&mut self, node: u32) -> Result<String, String> {
        let (start, process) = (Instant::now(), self.process(node)?);
        // Stop only the daemon and not its sentinel, so that the sentinel can still exit when the daemon does. The
        // sentinel reports that the machine is still running, which would make the other nodes wait longer than the
        // failure timeout. `settle` therefore tells them to drop this node's packets.
        let _ =
            i32::try_from(process.child.id()).map(|pid| nix::sys::signal::kill(Pid::from_raw(pid), Signal::SIGSTOP));
        process.is_paused = true;
        self.wait_for_removal(node, "paused", start)
    }

    pub fn resume(&mut self, node: u32) -> Result<String, String> {
        let process = self.process(node)?;
        process.signal(Signal::SIGCONT);
        process.is_paused = false;
        self.wait_for_join(node)
    }

    pub fn restart(&mut self, node: u32) -> Result<String, String> {
        if self.slot(node)?.is_some() {
            self.kill(node)?;
        }
        self.launch(node)?;
        self.wait_for_join(node)
    }

    pub fn split(&mut self, nodes: Vec<u32>) -> Result<String, String> {
        nodes.iter().try_for_each(|node| self.check(*node))?;
        if self.numbers().all(|node| nodes.contains(&node)) {
            return Err("That leaves no node for the other side: name only the nodes of one side".to_owned());
        }
        self.split_off = nodes;
        self.settle().map(|rings| describe_rings(&rings))
    }

    pub fn heal(&mut self) -> Result<String, String> {
        self.split_off.clear();
        self.settle().map(|rings| describe_rings(&rings))
    }

    fn wait_for_removal(&mut self, node: u32, what: &str, start: Instant) -> Result<String, String> {
        Ok(match self.settle()?.as_slice() {
            [] => format!("Node {node} is {what}, and no node is left.\n"),
            _ => format!("Node {node} is {what}, and was out of the ring after {} ms.\n", start.elapsed().as_millis()),
        })
    }

    fn wait_for_join(&mut self, node: u32) -> Result<String, String> {
        let mut nodes = self.active();
        nodes.insert(node);
        let ring = self.settle_nodes(nodes)?.into_iter().find(|ring| ring.contains(&node)).unwrap_or_default();
        Ok(format!("Node {node} is in the ring of {}.\n", name_nodes(&ring)))
    }

    /// As `settle_nodes`, for the active nodes.
    fn settle(&mut self) -> Result<Vec<Vec<u32>>, String> {
        let active = self.active();
        self.settle_nodes(active)
    }

    /// Tells each of the `nodes` which packets to drop, waits until those on each side of a split share a ring, and
    /// returns those rings. Fails if one of them has exited.
    fn settle_nodes(&mut self, nodes: BTreeSet<u32>) -> Result<Vec<Vec<u32>>, String> {
        let start = Instant::now();
        let (one, other) = nodes.into_iter().partition(|node| !self.split_off.contains(node));
        let rings = Vec::from_iter([one, other].into_iter().filter(|ring: &Vec<u32>| !ring.is_empty()));
        let members = || rings.iter().flat_map(|ring| ring.iter().map(move |node| (*node, ring)));
        for (node, _) in members() {
            self.await_ready(node, start)?;
            let cut_off = Value::Text(self.cut_off(node));
            self.call(node, NO_ANSWER, start, |daemon| {
                Map::configuration(daemon)?.set(DROP_FROM_KEY, cut_off.clone())
            })?;
        }
        for (node, ring) in members() {
            self.await_ring(node, ring, start)?;
        }
        Ok(rings)
    }

    fn await_ready(&mut self, node: u32, start: Instant) -> Result<(), String> {
        let signals = self.signals.clone();
        while !self.process(node).is_ok_and(|process| process.is_ready()) {
            let time_left = self.time_left(node, NO_ANSWER, start)?;
            if let Ok(process) = self.process(node) {
                signals.wait(Some(process.notifications.as_fd()), time_left);
            }
        }
        Ok(())
    }

    fn await_ring(&mut self, node: u32, ring: &[u32], start: Instant) -> Result<(), String> {
        let timeout_text = format!("has no ring of {}", name_nodes(ring));
        let mut watch = self.call(node, &timeout_text, start, Daemon::watch_quorum)?;
        loop {
            let events = match watch.try_recv() {
                Ok(Some(quorum)) if quorum.ring.nodes == ring => return Ok(()),
                Ok(Some(_)) => continue,
                Ok(None) => Some(watch.as_fd()),
                // The daemon is exiting. Its connection stays readable, so only SIGCHLD may end the wait.
                Err(_) => None,
            };
            let time_left = self.time_left(node, &timeout_text, start)?;
            self.signals.wait(events, time_left);
        }
    }

    /// The addresses from which a node must drop packets: those on the other side of the split, and those of paused
    /// nodes.
    fn cut_off(&mut self, node: u32) -> String {
        let mut addresses = Vec::new();
        for other in self.numbers() {
            let is_paused = self.process(other).is_ok_and(|process| process.is_paused);
            if is_paused || self.split_off.contains(&other) != self.split_off.contains(&node) {
                addresses.push(self.address(other).to_string());
            }
        }
        addresses.join(" ")
    }

    /// Calls a node's daemon. The call is repeated if it fails, as it does while the daemon is frozen.
    fn call<T>(
        &mut self,
        node: u32,
        timeout_text: &str,
        start: Instant,
        attempt: impl Fn(&Daemon) -> evensong_client::Result<T>,
    ) -> Result<T, String> {
        let daemon = Daemon::at(self.directory.node(node));
        loop {
            if let Ok(answer) = attempt(&daemon) {
                return Ok(answer);
            }
            self.time_left(node, timeout_text, start)?;
            self.signals.wait(None, BACK_OFF);
        }
    }

    /// How much longer a wait for a node may take. Fails if the sandbox is interrupted, the daemon has exited, or the
    /// timeout has passed since `start`. `timeout_text` is the error text for the last case.
    fn time_left(&mut self, node: u32, timeout_text: &str, start: Instant) -> Result<Duration, String> {
        if self.signals.stop().is_some() {
            return Err("Interrupted".to_owned());
        }
        if self.process(node).is_err() {
            return Err(self.failure(node, "has exited"));
        }
        let time_left = self.timeout.checked_sub(start.elapsed());
        time_left.ok_or_else(|| self.failure(node, &format!("{timeout_text} after {} s", self.timeout.as_secs())))
    }

    fn failure(&self, node: u32, what: &str) -> String {
        let log = fs::read(self.directory.node(node).join("log")).unwrap_or_default();
        let log = String::from_utf8_lossy(&log);
        let lines = Vec::from_iter(log.lines());
        format!("Node {node} {what}. Its log ends with:\n{}", lines[lines.len().saturating_sub(LOG_LINES)..].join("\n"))
    }
}

/// Names nodes for a sentence: "node 3", or "nodes 1, 2 and 4".
fn name_nodes(nodes: &[u32]) -> String {
    let numbers = Vec::from_iter(nodes.iter().map(u32::to_string));
    match numbers.as_slice() {
        [] => "no node".to_owned(),
        [only] => format!("node {only}"),
        [others @ .., last] => format!("nodes {} and {last}", others.join(", ")),
    }
}

fn describe_rings(rings: &[Vec<u32>]) -> String {
    if rings.is_empty() {
        return "No node is running.\n".to_owned();
    }
    String::from_iter(rings.iter().map(|ring| format!("There is a ring of {}.\n", name_nodes(ring))))
}
