//! Queries the daemon for a snapshot of the cluster. The connections stay open, so that repeated queries are cheap.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

use evensong_command::groups::{self, escaped};
use evensong_command::output::record::{self, NodeRecord};
use evensong_command::output::status::{
    Client, Counters, Device, Group, Impairment, Link, Node, Process, Quorum, Ring, Snapshot,
};
use evensong_command::quorum::{flag, Cluster, Partition, FLAGS};
use evensong_command::{
    code_name, corosync_is_running, instance, progress, sandbox_node, Failure, Maps, Service, Session,
};
use evensong_core::stats::{health, membership};
use evensong_daemon::health::IPV6_EXTRA;
use evensong_daemon::net::path_mtu::path_mtu_to;
use evensong_daemon::{HEALTH_CHECKING, HEALTH_PROBLEMS};
use evensong_proto::cfg::{Answer, Request};
use evensong_proto::control::{ControlAnswer, ControlEvent};
use evensong_proto::ids::{NodeId, RingId};
use evensong_proto::votequorum::Info;
use evensong_proto::{quorum, IterationKind, Status, Value};

/// Transport when none is set.
const DEFAULT_TRANSPORT: &str = "knet";
/// The transport that is shown for a single node.
const NO_TRANSPORT: &str = "none";
/// The packet size when `netmtu` is not set.
const DEFAULT_PACKET: u64 = 1500;
/// The maximum number of links per node.
const LINKS_MAX: u8 = 8;
/// UDP port when none is set.
const DEFAULT_PORT: u64 = 5405;
/// The service names, by the service number in the `stats.ipcs` keys.
const SERVICES: [(&str, &str); 6] =
    [("0", "cmap"), ("1", "cfg"), ("2", "cpg"), ("3", "quorum"), ("5", "votequorum"), ("20", "evs")];

/// The kinds of problem which say that a node's daemon has ended.
const ENDED: [&str; 4] = ["crashed", "stopped", "killed", "outdated"];

/// `CS_TRACK_CURRENT`.
const CURRENT: u32 = 1;
/// How long to wait for an event with the current membership.
const EVENT_TIMEOUT: Duration = Duration::from_secs(10);

/// `Source::query` fails if the daemon sends no reply for this long. The individual requests have no timeout.
const QUERY_TIMEOUT: Duration = Duration::from_secs(15);
/// The longest time that `Source::sample` waits for the token of an idle ring.
const TOKEN_WAIT: Duration = Duration::from_secs(3);
/// The interval between checks during that wait.
const TOKEN_POLL: Duration = Duration::from_millis(50);

/// Keys of a map, by name.
pub type Keys = BTreeMap<String, Value>;

/// Connections to the daemon.
pub struct Source {
    cluster: Cluster,
    config: Maps,
    statistics: Maps,
    groups: Session,
    /// A quorum connection with `QUORUM_MODEL_V1`, which reports the members even without a quorum provider.
    ring: Session,
    /// The previous snapshot, from which rates are computed.
    before: Option<Snapshot>,
}

fn lost(error: Status) -> Failure {
    Failure::connect(&format!("Lost the connection to the daemon: {}", code_name(error)), error)
}

impl Source {
    /// Connects.
    pub fn open() -> Result<Source, Failure> {
        let failed = |error| {
            let mut failure = Failure::connect("Cannot get the cluster status", error);
            if error == Status::Library && sandbox_node().is_none() {
                failure.text += &match instance() {
                    None if corosync_is_running() => "\nTo query corosync, use its own corosync-quorumtool".to_owned(),
                    None => "\nTo start it: systemctl start corosync. What happened: evensong history, journalctl -u corosync".to_owned(),
                    Some(dir) => format!(
                        "\nEVENSONG_RUN_DIR selects this instance. To start it: EVENSONG_RUN_DIR={} evensongd -f -c FILE",
                        dir.display()
                    ),
                };
            }
            failure
        };
        let (config, statistics) = (Maps::config().map_err(failed)?, Maps::statistics().map_err(failed)?);
        let groups = Session::open_command(Service::Cpg).map_err(failed)?;
        let ring = Session::open_command(Service::Quorum).map_err(failed)?;
        ring.ask(quorum::Request::Model { model: 1 }).map_err(failed)?;
        Ok(Source { cluster: Cluster::connect()?, config, statistics, groups, ring, before: None })
    }

    /// Connects and runs `work`. Fails if the daemon freezes meanwhile.
    pub fn query<T: Send + 'static>(work: fn(&mut Source) -> Result<T, Failure>) -> Result<T, Failure> {
        let mut source = Source::open()?;
        let (sender, result) = mpsc::channel();
        std::thread::spawn(move || sender.send(work(&mut source)));
        progress::wait(&result, QUERY_TIMEOUT).map_err(|error| match error {
            RecvTimeoutError::Timeout => Failure::connect("Cannot get the cluster status", Status::Timeout),
            RecvTimeoutError::Disconnected => Failure::new("Cannot get the cluster status: internal error"),
        })?
    }

    /// A snapshot with rates that are measured over at least `time`. The daemon still reports a ring that has just
    /// stopped as running. So that such a ring does not pass as healthy, the measurement continues until the token has
    /// made progress, the ring is no longer reported as running, or `TOKEN_WAIT` has passed since its start.
    pub fn sample(&mut self, time: Duration) -> Result<Snapshot, Failure> {
        self.status()?;
        let began = Instant::now();
        std::thread::sleep(time);
        while began.elapsed() < TOKEN_WAIT && self.awaits_token(began.elapsed()).map_err(lost)? {
            std::thread::sleep(TOKEN_POLL);
        }
        self.status()
    }

    /// Whether the daemon reports the ring as running, but has seen no token progress within `period`.
    fn awaits_token(&self, period: Duration) -> Result<bool, Status> {
        let running = self.statistics.text(health::DELIVERY)?.is_some_and(|state| state == "running");
        Ok(running
            && self.statistics.number(health::SINCE_PROGRESS)?.is_some_and(|ms| Duration::from_millis(ms) >= period))
    }

    /// All keys of the configuration map, and all keys of the statistics map, in that order.
    pub fn keys(&self) -> Result<[Vec<(String, Value)>; 2], Failure> {
        Ok([self.config.all("").map_err(lost)?, self.statistics.all("").map_err(lost)?])
    }

    /// Waits for the check of the configuration file that a single node starts on request. A slow name server must not
    /// hold up the status, so the wait is limited.
    fn await_check(&self) {
        const WAIT_MAX: Duration = Duration::from_secs(1);
        const POLL: Duration = Duration::from_micros(200);
        let began = Instant::now();
        while self.statistics.number(HEALTH_CHECKING) == Ok(Some(1)) && began.elapsed() < WAIT_MAX {
            std::thread::sleep(POLL);
        }
    }

    /// The current status.
    pub fn status(&mut self) -> Result<Snapshot, Failure> {
        self.snapshot().map(|(snapshot, _)| snapshot)
    }

    /// The current status, and the statistics that it was derived from.
    pub fn snapshot(&mut self) -> Result<(Snapshot, Keys), Failure> {
        let read = |maps: &Maps, prefix| maps.all(prefix).map(|keys| keys.into_iter().collect::<Keys>()).map_err(lost);
        let partition = self.partition()?;
        let listed = read(&self.config, "nodelist.node.")?;
        let seen = read(&self.config, "runtime.members.")?;
        let sent = read(&self.config, "runtime.services.cpg.")?;
        self.await_check();
        let statistics = read(&self.statistics, "stats.")?;
        let own = node_of(&self.cluster.cfg)?;
        let text = |key| self.config.text(key).map_err(lost);
        let timeout = self.config.number("runtime.config.totem.token").map_err(lost)?;
        let port = self.config.number("totem.interface.0.mcastport").map_err(lost)?;
        let size = self.config.number("totem.netmtu").map_err(lost)?;
        let nodes = self.nodes(own, &partition.members, &listed, &seen, &statistics);
        let transport = match nodes.len() {
            0 | 1 => NO_TRANSPORT.to_owned(),
            _ => text("totem.transport")?.unwrap_or_else(|| DEFAULT_TRANSPORT.to_owned()),
        };
        let ipv6_extra = if nodes.iter().any(Node::is_v6) { IPV6_EXTRA.into() } else { 0 };
        let secauth = text("totem.secauth")?.is_some_and(|value| value == "on");
        // `implied` is the algorithm that `secauth: on` selects if `key` is not set.
        let algorithm = |key, implied: &str| {
            let name = text(key)?.or_else(|| secauth.then(|| implied.to_owned()));
            Ok(name.filter(|name| name != "none" && transport == "knet"))
        };
        let (cipher, hash) = (algorithm("totem.crypto_cipher", "aes256")?, algorithm("totem.crypto_hash", "sha256")?);
        let mut snapshot = Snapshot {
            cluster: text("totem.cluster_name")?.unwrap_or_default(),
            node: own,
            ring: Ring {
                id: format!("{}.{:x}", partition.ring.rep.0, partition.ring.seq),
                transport,
                token_timeout_ms: timeout.unwrap_or_default(),
                failure_timeout_ms: Some(number(&statistics, membership::FAILURE_TIMEOUT)).filter(|ms| *ms != 0),
                sentinel: statistics.get("stats.sentinel.running").map(|running| running.as_u64() == Some(1)),
                port: port.unwrap_or(DEFAULT_PORT),
                packet_bytes: size.filter(|size| *size != 0).map_or(DEFAULT_PACKET, |size| size + ipv6_extra),
                window_bytes: number(&statistics, "stats.window.bytes"),
                delivery: statistics.get(health::DELIVERY).and_then(Value::as_text).map(str::to_owned),
                since_progress_ms: number(&statistics, health::SINCE_PROGRESS),
                cipher,
                hash,
                session_cipher: statistics
                    .get("stats.network.session_cipher")
                    .and_then(Value::as_text)
                    .map(str::to_owned),
            },
            quorum: self.quorum(own, partition.quorate),
            nodes,
            groups: self.groups()?,
            clients: clients(&statistics, std::process::id()),
            counters: counters(&statistics, &sent),
            ..Snapshot::default()
        };
        if let Some(before) = &self.before {
            snapshot.compare(before);
        }
        let records: BTreeMap<u32, NodeRecord> = record::parse(&statistics, record::PREFIX).collect();
        snapshot.problems = record::parse(&statistics, HEALTH_PROBLEMS).map(|(_, problem)| problem).collect();
        add_records(&mut snapshot.nodes, records);
        disconnect_ended_daemons(&mut snapshot);
        self.before = Some(snapshot.clone());
        Ok((snapshot, statistics))
    }

    /// The local ring, and whether it is quorate.
    fn partition(&self) -> Result<Partition, Failure> {
        self.ring.ask(quorum::Request::TrackStart { flags: CURRENT }).map_err(lost)?;
        let (mut ring, mut members) = (RingId::default(), Vec::new());
        loop {
            match self.ring.event(EVENT_TIMEOUT).map_err(lost)? {
                Some(ControlEvent::Quorum(quorum::Event::Nodes { ring: id, members: nodes, .. })) => {
                    (ring, members) = (id, nodes.into_iter().map(|node| node.0).collect());
                }
                // The quorum event follows the membership event.
                Some(ControlEvent::Quorum(quorum::Event::Quorum { quorate, .. })) => {
                    return Ok(Partition { quorate, ring, members });
                }
                Some(_) => {}
                None => return Err(Failure::new("Timed out waiting for the daemon to report the membership")),
            }
        }
    }

    fn quorum(&self, own: u32, quorate: bool) -> Quorum {
        let Some(Ok(info)) = self.cluster.info(own) else { return Quorum { quorate, ..Quorum::default() } };
        let has = |flag: u32| info.flags & flag != 0;
        let device = |info: &Info| Device {
            name: String::from_utf8_lossy(&info.device).into_owned(),
            votes: info.device_votes,
            alive: has(flag::DEVICE_ALIVE),
            casts_vote: has(flag::DEVICE_VOTES),
        };
        Quorum {
            provider: Some(self.cluster.provider.clone()),
            quorate,
            expected_votes: info.expected,
            total_votes: info.total,
            needed_votes: info.quorum,
            flags: FLAGS.iter().filter(|(flag, _)| has(*flag)).map(|(_, word)| *word).collect(),
            device: has(flag::DEVICE).then(|| device(&info)),
        }
    }

    /// The configured nodes, and the members that are not configured. `listed` has the `nodelist.node.` keys, and
    /// `seen` has the `runtime.members.` keys, which cover past and present members.
    fn nodes(&self, own: u32, members: &[u32], listed: &Keys, seen: &Keys, statistics: &Keys) -> Vec<Node> {
        let mut nodes: BTreeMap<u32, Node> = BTreeMap::new();
        for (key, id) in listed {
            let (Some(place), Some(id)) = (key.strip_suffix(".nodeid"), id.as_u64()) else { continue };
            let text =
                |what: String| listed.get(&format!("{place}.{what}")).and_then(Value::as_text).map(str::to_owned);
            let configured = |link| Some(Link { link, address: text(format!("ring{link}_addr"))?, ..Link::default() });
            let links: Vec<Link> = (0..LINKS_MAX).filter_map(configured).collect();
            let addresses = links.iter().map(|link| link.address.clone()).collect();
            let name = text("name".to_owned()).unwrap_or_default();
            nodes.insert(id as u32, Node { name, addresses, links, ..Node::default() });
        }
        // Without a nodelist, former members are the only nodes known to be missing.
        let id = |key: &String| key.strip_prefix("runtime.members.")?.strip_suffix(".status")?.parse().ok();
        for id in seen.keys().filter(|_| listed.is_empty()).filter_map(id).chain(members.iter().copied()) {
            nodes.entry(id).or_default();
        }
        for (id, node) in &mut nodes {
            node.node = *id;
            node.local = *id == own;
            node.member = members.contains(id);
            node.seen = seen.contains_key(&format!("runtime.members.{id}.status"));
            node.config_version = number(seen, &format!("runtime.members.{id}.config_version"));
            [node.stalls, node.stalled_ms, node.probation_ms] =
                membership::standing_keys(NodeId(*id)).map(|key| number(statistics, &key));
            node.votes = self.cluster.info(*id).and_then(Result::ok).map(|info| info.votes);
            if !node.member {
                let speaks = statistics.get(&format!("stats.peers.{id}.speaks")).and_then(Value::as_text);
                node.speaks = speaks.map(str::to_owned);
            }
            let used = self.cluster.addresses(*id).unwrap_or_default();
            progress::note_answer();
            if node.addresses.is_empty() {
                node.addresses = used.iter().map(ToString::to_string).collect();
            }
            // The daemon omits unresolved links, so the addresses can be paired by position only if none is missing.
            if used.len() == node.addresses.len() {
                let pairs = node.addresses.iter().cloned().zip(used.iter().copied());
                node.resolved = pairs.filter(|(host, _)| host.parse::<IpAddr>().is_err()).collect();
            }
            if node.local {
                node.links.clear();
            } else {
                self.measure_links(node, statistics);
                let address = node.addresses.first().and_then(|address| address.parse::<IpAddr>().ok());
                // If the configured address is a host name, use the address that the daemon resolved.
                node.path_bytes = address.or(used.first().copied()).and_then(path_mtu_to);
            }
        }
        nodes.into_values().collect()
    }

    /// Adds the transport's state to a node's configured links.
    fn measure_links(&self, node: &mut Node, statistics: &Keys) {
        let states = match self.cluster.cfg.ask(Request::NodeStatus { node: NodeId(node.node) }) {
            Ok(Some(ControlAnswer::Cfg(Answer::NodeStatus { links, .. }))) => links,
            _ => Vec::new(),
        };
        for link in &mut node.links {
            let prefix = format!("stats.knet.node{}.link{}", node.node, link.link);
            let value = |name: &str| number(statistics, &format!("{prefix}.{name}"));
            link.connected = states.iter().any(|state| state.number.0 == link.link && state.enabled && state.connected);
            link.latency_us = (link.connected && value("latency_samples") > 0).then(|| value("latency_ave"));
            link.mtu = Some(value("mtu")).filter(|mtu| *mtu > 0);
            let quality = |name: &str| format!("stats.network.quality.node{}.link{}.{name}", node.node, link.link);
            let condition = statistics.get(&quality("condition")).and_then(Value::as_text);
            link.impairment =
                condition.filter(|condition| link.connected && *condition != "good").map(|condition| Impairment {
                    condition: condition.to_owned(),
                    round_trip_us: number(statistics, &quality("round_trip_us")),
                    loss_percent: number(statistics, &quality("loss_percent")),
                });
        }
    }

    fn groups(&self) -> Result<Vec<Group>, Failure> {
        let members = groups::members(&self.groups, IterationKind::All).map_err(lost)?;
        let mut groups: BTreeMap<String, Vec<Process>> = BTreeMap::new();
        for member in members {
            let process = Process { node: member.node.0, pid: member.pid };
            groups.entry(escaped(&member.group)).or_default().push(process);
        }
        let group = |(name, mut members): (String, Vec<Process>)| {
            members.sort_unstable_by_key(|member| (member.node, member.pid));
            Group { name, members }
        };
        Ok(groups.into_iter().map(group).collect())
    }
}

/// The id of the daemon's node.
pub fn local_node() -> Result<u32, Failure> {
    node_of(&Session::open_command(Service::Cfg).map_err(lost)?)
}

fn node_of(cfg: &Session) -> Result<u32, Failure> {
    match cfg.ask(Request::LocalGet).map_err(lost)? {
        Some(ControlAnswer::Cfg(Answer::Node { node })) => Ok(node.0),
        _ => Err(Failure::new("Could not get the local node id")),
    }
}

fn number(keys: &Keys, key: &str) -> u64 {
    keys.get(key).and_then(Value::as_u64).unwrap_or_default()
}

/// The traffic counters. `sent` has the `runtime.services.cpg.` keys, which count both sent and delivered messages.
fn counters(statistics: &Keys, sent: &Keys) -> Counters {
    let ring = |name: &str| number(statistics, &format!("stats.srp.{name}"));
    Counters {
        at: Instant::now(),
        // CPG message type 3 carries the clients' multicasts.
        messages_sent: number(sent, "runtime.services.cpg.3.tx"),
        messages_delivered: number(sent, "runtime.services.cpg.3.rx"),
        packets_sent: ring("mcast_tx"),
        packets_received: ring("mcast_rx"),
        packets_resent: ring("mcast_retx"),
        tokens: ring("orf_token_rx"),
    }
}

/// Adds the daemon's record of each node.
fn add_records(nodes: &mut [Node], mut records: BTreeMap<u32, NodeRecord>) {
    for node in nodes {
        let NodeRecord { daemon, departure, links, .. } = records.remove(&node.node).unwrap_or_default();
        (node.daemon, node.departure) = (daemon, departure);
        for link in &mut node.links {
            link.evidence = links.iter().find(|evidence| evidence.link == link.link).cloned();
        }
    }
}

/// Shows the links to a daemon that is known to have ended as down. knet notices that only after its ping timeout.
fn disconnect_ended_daemons(snapshot: &mut Snapshot) {
    let ended = snapshot.problems.iter().filter(|problem| ENDED.contains(&problem.kind.as_str()));
    let ended = Vec::from_iter(ended.flat_map(|problem| &problem.nodes));
    let nodes = snapshot.nodes.iter_mut().filter(|node| !node.member && ended.contains(&&node.node));
    for link in nodes.flat_map(|node| &mut node.links) {
        (link.connected, link.latency_us, link.impairment) = (false, None, None);
    }
}

/// The local client processes, each summed over its connections. `except` is the process id of this command.
fn clients(statistics: &Keys, except: u32) -> Vec<Client> {
    let mut clients: BTreeMap<u32, Client> = BTreeMap::new();
    for (key, value) in statistics {
        let mut parts = key.strip_prefix("stats.ipcs.service").unwrap_or_default().split('.');
        let (Some(service), Some(pid), Some(_connection), Some(what)) =
            (parts.next(), parts.next().and_then(|pid| pid.parse().ok()), parts.next(), parts.next())
        else {
            continue;
        };
        if pid == except {
            continue;
        }
        let client = clients.entry(pid).or_insert_with(|| Client { pid, ..Client::default() });
        let count = value.as_u64().unwrap_or_default();
        match what {
            "procname" => {
                client.program = value.as_text().unwrap_or_default().to_owned();
                client.services.extend(SERVICES.iter().find(|(number, _)| *number == service).map(|(_, name)| *name));
            }
            "requests" => client.requests += count,
            "dispatched" => client.events += count,
            "queued" => client.waiting += count,
            "flow_control" => client.held_back |= count != 0,
            _ => {}
        }
    }
    for (key, value) in statistics {
        let connection = key.strip_prefix("stats.clients.").and_then(|rest| rest.strip_suffix(".library"));
        let pid = connection.and_then(|connection| connection.split('.').next()?.parse().ok());
        if let Some(client) = pid.and_then(|pid| clients.get_mut(&pid)) {
            client.libraries.extend(value.as_text().map(str::to_owned));
            client.libraries.sort();
            client.libraries.dedup();
        }
    }
    clients.into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_of_a_program_are_one_client() {
        let key = |name: &str, value: Value| (format!("stats.ipcs.service{name}"), value);
        let statistics: Keys = [
            key("0.7.0x1.procname", Value::text("attrd")),
            key("0.7.0x1.requests", Value::U64(3)),
            key("2.7.0x2.flow_control", Value::U32(1)),
            key("2.7.0x2.procname", Value::text("attrd")),
            key("2.7.0x2.queued", Value::U32(9)),
            key("2.7.0x2.requests", Value::U64(4)),
            key("2.8.0x3.procname", Value::text("evensong")),
            ("stats.clients.7.0x1.library".to_owned(), Value::text("evensong")),
            ("stats.clients.7.0x2.library".to_owned(), Value::text("corosync")),
            ("stats.clients.7.0x4.library".to_owned(), Value::text("evensong")),
            ("stats.clients.8.0x3.library".to_owned(), Value::text("evensong")),
        ]
        .into();
        let clients = clients(&statistics, 8);
        assert_eq!(clients.len(), 1);
        assert_eq!(clients[0].libraries, ["corosync", "evensong"]);
        let Client { program, services, requests, waiting, held_back, .. } = &clients[0];
        assert_eq!(
            (program.as_str(), &services[..], *requests, *waiting, *held_back),
            ("attrd", &["cmap", "cpg"][..], 7, 9, true)
        );
    }
}
