//! Labs: clusters of a few nodes on this machine, each with its own network, processes, host name, `/run`, `/dev/shm`,
//! and private copies of `/etc` and `/var`. Each node runs evensong or Debian's corosync, both configured by
//! `/etc/corosync/corosync.conf`.
//!
//! ```no_run
//! use evensong_lab::lab::{Config, Engine, Lab};
//!
//! let Some(lab) = Lab::new(3) else { return }; // without root, the test is skipped
//! lab.configure(Config::default().transport("udp"));
//! lab.start(&[1, 2, 3], Engine::Evensong);
//! let ring = lab.wait_for_ring(&[1, 2, 3]);
//! let shown = lab.node(2).client("corosync-quorumtool").run();
//! lab.node(1).kill();
//! assert_ne!(lab.wait_for_ring(&[2, 3]), ring);
//! lab.split(&[&[2], &[3]]);
//! lab.wait_for_ring(&[2]);
//! lab.heal();
//! lab.node(1).restart();
//! lab.wait_for_ring(&[1, 2, 3]);
//! ```
//!
//! A [`Group`] has members on the nodes that send messages and check everything they receive:
//!
//! ```no_run
//! # use evensong_lab::lab::{Engine, Group, Lab};
//! # let lab = Lab::new(3).expect("root");
//! let mut group = Group::join(&lab, "talk", &[1, 2, 3]);
//! group.talk(&[0, 1], 1000, 0); // 1000 messages per second each, of mixed sizes
//! group.wait_for_messages(&[2], 5000);
//! lab.node(1).kill();
//! group.settle(&[1, 2]); // the survivors stop sending and deliver all their messages
//! group.check(); // one order, no gap, no corruption, virtual synchrony
//! ```
//!
//! Nodes are counted from 1, and the members of a group from 0. `node.program(…)` runs any program on a node,
//! `node.client(…)` runs it with the libraries of the node's daemon, and `node.shell(…)` runs a shell command.
//! `node.path(…)` returns the path under which the test can open a file of the node. A test starts other daemons, such
//! as pacemaker, with `program(…)` or `client(…)`, and keeps each as a `Running`.
//!
//! A lab creates nothing that is visible on the host. Its networks, mounts and files exist only as long as the nodes'
//! processes, which are killed with the lab, even if the test panics or is killed. So nothing needs cleaning up, and
//! labs cannot interfere with each other. Several threads may use a lab at once.
//!
//! Needs root, `ip`, `tc` and `nft`. With `EVENSONG_REQUIRE_LAB=1` tests fail instead of being skipped if a lab cannot
//! be created.

mod compare;
mod config;
mod group;
mod link;
mod network;
mod node;
mod place;
mod rerun;
pub mod stream;
mod switch;

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::time::{Duration, Instant};

pub use config::{address, address_v6, link_address, link_address_v6, Config};
pub use group::Group;
pub use link::{Link, LinkStats, DEEP_QUEUE, SHALLOW_QUEUE};
pub use node::{Engine, Node};
pub use place::Place;
pub use rerun::{is_rerun, rerun_over_knet};
pub use switch::Switch;

use crate::compile::{compile, source, Against};
use crate::process::{find_in_path, Running};
use network::Network;

/// If this variable is 1, a test fails if it cannot create a lab.
pub const REQUIRE: &str = "EVENSONG_REQUIRE_LAB";
/// The default key file.
pub const AUTHKEY: &str = "/etc/corosync/authkey";
/// The longest wait for a ring to form, or for a condition of `wait_until`.
const TIMEOUT: Duration = Duration::from_secs(30);

/// A lab; dropping it ends and removes everything in it.
pub struct Lab {
    nodes: Vec<Node>,
    network: Network,
    config: std::sync::Mutex<Config>,
}

/// A ring id. The sequence number grows with each new ring, and the representative distinguishes rings with equal
/// numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RingId {
    /// The ring sequence number.
    pub seq: u64,
    /// The node id of the representative.
    pub rep: u32,
}

/// A ring as one node sees it: its id, and the ids of its members in ascending order.
type ReportedRing = (RingId, Vec<u32>);

impl Lab {
    /// Creates nodes with a network and a default configuration, but no daemons yet. If that fails, it reports a skip
    /// and returns `None`, or panics if `EVENSONG_REQUIRE_LAB` is 1.
    pub fn new(nodes: usize) -> Option<Lab> {
        Lab::with_mtu(nodes, 1500)
    }

    /// The same with another MTU.
    pub fn with_mtu(nodes: usize, mtu: u32) -> Option<Lab> {
        match Lab::build(nodes, mtu) {
            Ok(lab) => Some(lab),
            Err(why) => {
                assert!(std::env::var_os(REQUIRE).is_none_or(|value| value != "1"), "{REQUIRE}=1, but {why}");
                crate::skipped(&why);
                None
            }
        }
    }

    /// As `new`, for programs other than tests: returns the reason for a failure.
    pub fn build(nodes: usize, mtu: u32) -> Result<Lab, String> {
        assert!((1..=256).contains(&nodes), "a lab must have 1 to 256 nodes");
        if !nix::unistd::geteuid().is_root() {
            return Err("network namespaces need root".to_owned());
        }
        for tool in ["ip", "tc", "nft"] {
            if find_in_path(tool).is_none() {
                return Err(format!("{tool} is not installed (`make deps` installs it)"));
            }
        }
        // An update of the staged tree must not happen later, in a node's namespaces or while a test waits.
        crate::stage::usr();
        let nodes: Vec<Node> = (1..=nodes).map(|number| Node::new(number, nodes)).collect::<Result<_, _>>()?;
        let network = Network::new(&nodes, mtu)?;
        let lab = Lab { nodes, network, config: std::sync::Mutex::default() };
        lab.configure(Config::default());
        Ok(lab)
    }

    /// Creates the configured links, and writes the configuration and key of every node. Running daemons do not notice.
    /// Under `rerun_over_knet`, encrypted knet replaces the configured transport.
    pub fn configure(&self, config: Config) {
        let config = rerun::adapt(config);
        config.link_numbers().iter().for_each(|link| self.network.add_link(&self.nodes, *link));
        (1..=self.nodes.len()).for_each(|number| self.configure_node(number, &config));
        *self.config.lock().expect("the mutex must not be poisoned") = config;
    }

    /// Gives one node a configuration and key of its own.
    pub fn configure_node(&self, number: usize, config: &Config) {
        let node = self.node(number);
        node.write("/etc/corosync/corosync.conf", config.text(self.nodes.len()));
        if config.has_crypto() {
            node.write(AUTHKEY, config.authkey());
            std::fs::set_permissions(node.path(AUTHKEY), Permissions::from_mode(0o400))
                .expect("the key must have been written");
        }
    }

    /// Writes the configuration and requests a reload on the first running node.
    pub fn reload(&self, config: Config) {
        self.configure(config);
        self.nodes
            .iter()
            .find(|node| node.is_running())
            .expect("the daemon must be running")
            .tool("corosync-cfgtool -R");
    }

    /// The engine, condition and last log lines of every daemon.
    pub fn log_tails(&self) -> String {
        self.nodes.iter().map(|node| format!("node {}: {}", node.number(), node.daemon().report())).collect()
    }

    /// Polls a condition. Panics with the logs if it does not come true.
    #[track_caller]
    pub fn wait_until(&self, what: &str, holds: impl FnMut() -> bool) {
        self.wait_longer_until(Duration::ZERO, what, holds);
    }

    /// As `wait_until`, with the timeout extended by `takes`: the time that the condition may need even on an idle
    /// machine.
    #[track_caller]
    pub fn wait_longer_until(&self, takes: Duration, what: &str, mut holds: impl FnMut() -> bool) {
        let deadline = Instant::now() + takes + TIMEOUT;
        while !holds() {
            assert!(Instant::now() < deadline, "timed out waiting until {what}\n{}", self.log_tails());
            std::thread::sleep(Duration::from_millis(100));
        }
    }

    /// Waits until all knet links between the running daemons are up.
    #[track_caller]
    pub fn wait_for_links(&self) {
        let links = self.config.lock().expect("the mutex must not be poisoned").link_numbers().len();
        let running: Vec<&Node> = self.nodes.iter().filter(|node| node.is_running()).collect();
        for node in &running {
            self.wait_until(&format!("all links of node {} are up", node.number()), || {
                node.tool("corosync-cfgtool -n").matches(" connected").count() == links * (running.len() - 1)
            });
        }
    }

    /// A node by its number.
    pub fn node(&self, number: usize) -> &Node {
        let node = number.checked_sub(1).and_then(|at| self.nodes.get(at));
        node.unwrap_or_else(|| panic!("there is no node {number}"))
    }

    /// All nodes.
    pub fn nodes(&self) -> &[Node] {
        &self.nodes
    }

    /// The number of token timeouts that each node's latest daemon has logged, summed over all nodes.
    pub fn token_losses(&self) -> usize {
        self.nodes.iter().map(|node| node.log().matches("A processor failed").count()).sum()
    }

    /// Starts daemons at the same time, and waits until clients can connect to all.
    pub fn start(&self, numbers: &[usize], engine: Engine) {
        numbers.iter().for_each(|number| self.node(*number).launch(engine));
        numbers.iter().for_each(|number| self.node(*number).ready());
    }

    /// Starts `engines[0]` on node 1, `engines[1]` on node 2, and so on. It does not wait for their common ring.
    ///
    /// The daemons start at the same time, except with several corosync nodes over `udp`: then each node after the
    /// second starts only when the nodes before it have formed a ring. That avoids a crash of corosync 3.1.7. A
    /// corosync node that has just installed a ring answers a newcomer with a join message, and corosync aborts in
    /// `orf_token_rtr` if it reads that join together with its last recovery token. When three nodes start at the same
    /// time, that happens about once in 120 starts, also in a ring without evensong.
    pub fn launch(&self, engines: &[Engine]) {
        let is_udp = self.config.lock().expect("the mutex must not be poisoned").is_udp();
        let one_by_one = is_udp && engines.iter().filter(|engine| **engine == Engine::Corosync).count() > 1;
        self.nodes.iter().take(engines.len()).for_each(Node::kill);
        for (started, (node, engine)) in self.nodes.iter().zip(engines).enumerate() {
            if one_by_one && started > 1 {
                self.wait_for_ring(&Vec::from_iter(1..=started));
            }
            node.launch(*engine);
        }
    }

    /// As `launch`, and waits for their common ring.
    pub fn form(&self, engines: &[Engine]) -> RingId {
        self.launch(engines);
        let numbers: Vec<usize> = (1..=engines.len()).collect();
        numbers.iter().for_each(|number| self.node(*number).ready());
        self.wait_for_ring(&numbers)
    }

    /// Waits until these nodes are one ring, and each reports a quorum of exactly these nodes.
    #[track_caller]
    pub fn wait_for_quorum(&self, numbers: &[usize]) {
        self.wait_for_ring(numbers);
        let count = format!("Nodes:            {}\n", numbers.len());
        for number in numbers {
            let node = self.node(*number);
            let daemon = node.engine().expect("a daemon must have been started").path();
            let quorumtool = node.client(daemon.with_file_name("corosync-quorumtool")).arg("-s");
            self.wait_until(&format!("node {number} has a quorum of {numbers:?}"), || {
                let shown = quorumtool.clone().run().stdout;
                shown.contains(&count) && shown.contains("Quorate:          Yes")
            });
        }
    }

    /// Waits until these nodes, and no others, are one ring, and all of them report it through cpg. Votequorum
    /// synchronizes after cpg, so it may still show the previous ring. [`Lab::wait_for_quorum`] waits for both.
    pub fn wait_for_ring(&self, numbers: &[usize]) -> RingId {
        self.ring_within(numbers, TIMEOUT).unwrap_or_else(|seen| {
            panic!("no ring of {numbers:?} within {TIMEOUT:?}; last seen: {seen}\n{}", self.log_tails())
        })
    }

    /// The same with a timeout. The error describes the last ring that each node reported.
    pub fn ring_within(&self, numbers: &[usize], timeout: Duration) -> Result<RingId, String> {
        let config = self.config.lock().expect("the mutex must not be poisoned").clone();
        let mut ids: Vec<u32> = numbers.iter().map(|number| config.id_of(*number)).collect();
        ids.sort_unstable();
        let program = compile(&source("lab/ring.c"), Against::Staged);
        let watch = |number: &usize| self.node(*number).client(&program).timeout(timeout * 2).spawn();
        let mut watchers: Vec<(Running, Option<ReportedRing>)> =
            numbers.iter().map(|number| (watch(number), None)).collect();
        let began = Instant::now();
        loop {
            for (running, seen) in &mut watchers {
                while let Some(line) = running.line_within(Duration::ZERO) {
                    *seen = parse_ring(&line);
                }
            }
            let first = watchers.first().and_then(|(_, seen)| seen.clone());
            if let Some((ring, members)) = first {
                if members == ids && watchers.iter().all(|(_, seen)| seen.as_ref().is_some_and(|(id, _)| *id == ring)) {
                    return Ok(ring);
                }
            }
            if began.elapsed() > timeout {
                return Err(format!("{:?}", watchers.iter().map(|(_, seen)| seen).collect::<Vec<_>>()));
            }
            // The benchmark times this wait, so it must end promptly. Instead of sleeping, block on the output of the
            // node that is furthest behind.
            let progress = |seen: &Option<ReportedRing>| seen.as_ref().map(|(ring, members)| (*members == ids, *ring));
            let (running, seen) = watchers.iter_mut().min_by_key(|(_, seen)| progress(seen)).expect("a node");
            match running.line_within(Duration::from_millis(50)) {
                Some(line) => *seen = parse_ring(&line),
                // `line_within` returns at once for a watcher that has ended, so sleep to avoid a busy loop.
                None => std::thread::sleep(Duration::from_millis(1)),
            }
        }
    }
}

/// Parses an output line of `lab/ring.c`. Returns `None` for any line that does not describe a ring, such as the one
/// that reports that the daemon is gone.
fn parse_ring(line: &str) -> Option<ReportedRing> {
    let mut words = line.strip_prefix("ring ")?.split(' ');
    let (rep, seq) = (words.next()?.parse().ok()?, words.next()?.parse().ok()?);
    let mut members: Vec<u32> = words.filter_map(|word| word.parse().ok()).collect();
    members.sort_unstable();
    Some((RingId { seq, rep }, members))
}
