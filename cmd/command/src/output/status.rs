//! Output of `evensong status`: a snapshot of the cluster as seen from one node.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Instant;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::record::{Daemon, Evidence, Incident};

/// A snapshot of the cluster.
#[derive(Clone, Debug, Default, Serialize, JsonSchema)]
pub struct Snapshot {
    /// Cluster name; empty if not configured.
    pub cluster: String,
    /// Local node ID.
    pub node: u32,
    /// Problems, most severe first; empty if the cluster is healthy.
    pub problems: Vec<Problem>,
    /// The current ring.
    pub ring: Ring,
    /// Quorum state of the local partition.
    pub quorum: Quorum,
    /// Configured nodes and ring members, by ID.
    pub nodes: Vec<Node>,
    /// Process groups in the cluster, by name.
    pub groups: Vec<Group>,
    /// Local clients, busiest first.
    pub clients: Vec<Client>,
    /// Rates per second since the previous sample; null in the first sample.
    pub rates: Option<Rates>,
    /// The counters that rates are computed from.
    #[serde(skip)]
    pub counters: Counters,
}

/// A Totem ring.
#[derive(Clone, Debug, Default, Serialize, JsonSchema)]
pub struct Ring {
    /// Ring ID: the representative's node ID in decimal, a dot, and the ring sequence number in hexadecimal.
    pub id: String,
    /// Transport; `none` on a single node.
    #[schemars(extend("enum" = ["none", "udp", "udpu", "knet"]))]
    pub transport: String,
    /// Effective token timeout.
    pub token_timeout_ms: u64,
    /// Time from the last contact with a silent node to its removal; null unless the ring uses fast membership.
    pub failure_timeout_ms: Option<u64>,
    /// Whether the local sentinel is running: a helper process that notifies the other nodes at once if the daemon
    /// crashes. Null if the daemon needs none, as on a single node.
    pub sentinel: Option<bool>,
    /// UDP port of link 0.
    pub port: u64,
    /// Maximum packet size, including all headers.
    pub packet_bytes: u64,
    /// Congestion window: the bytes that all nodes may send in one token rotation. 0 if the daemon reports none.
    pub window_bytes: u64,
    /// Whether the ring delivers messages: `running`, `interrupted` or `stalled`.
    /// Null if the daemon does not report it.
    pub delivery: Option<String>,
    /// Time since the token last showed that all members had received every message or were catching up.
    pub since_progress_ms: u64,
    /// The cipher that encrypts packets; null if there is none.
    pub cipher: Option<String>,
    /// The hash that authenticates packets; null if there is none.
    pub hash: Option<String>,
    /// The authenticated cipher used instead of `cipher` and `hash` for messages and the token; null if none is in use.
    pub session_cipher: Option<String>,
}

/// Quorum state.
#[derive(Clone, Debug, Default, Serialize, JsonSchema)]
pub struct Quorum {
    /// Quorum provider; if null, every partition is quorate.
    pub provider: Option<String>,
    /// Whether this partition has quorum.
    pub quorate: bool,
    /// Votes expected when the whole cluster is online.
    pub expected_votes: u32,
    /// Votes of this partition.
    pub total_votes: u32,
    /// Votes required for quorum.
    pub needed_votes: u32,
    /// Flags as named by `corosync-quorumtool`.
    pub flags: Vec<&'static str>,
    /// The quorum device, if one is registered.
    pub device: Option<Device>,
}

/// A quorum device.
#[derive(Clone, Debug, Default, Serialize, JsonSchema)]
pub struct Device {
    /// Registered name.
    pub name: String,
    /// Configured votes.
    pub votes: u32,
    /// Whether it is responding.
    pub alive: bool,
    /// Whether the device casts its votes for the local node.
    pub casts_vote: bool,
}

/// A configured node or ring member.
#[derive(Clone, Debug, Default, Serialize, JsonSchema)]
pub struct Node {
    /// Node ID.
    pub node: u32,
    /// Configured name, or empty.
    pub name: String,
    /// Whether this is the local node.
    pub local: bool,
    /// Whether it is a member of the local ring.
    pub member: bool,
    /// Whether it has been a member since the local daemon started.
    pub seen: bool,
    /// Its votes, if known.
    pub votes: Option<u32>,
    /// Configured address of each link.
    pub addresses: Vec<String>,
    /// The IP address in use for each host name in `addresses`; absent if there is none.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub resolved: BTreeMap<String, IpAddr>,
    /// Links to it from the local node.
    pub links: Vec<Link>,
    /// Its `totem.config_version`, or 0.
    pub config_version: u64,
    /// Its transport or protocol, if incompatible with the local node.
    pub speaks: Option<String>,
    /// Path MTU to the node's first address, as known to the kernel, including IP and UDP headers.
    pub path_bytes: Option<u32>,
    /// Number of recent stalls in message delivery that are attributed to this node; 0 without fast membership.
    pub stalls: u64,
    /// Stall time counted against this node's stall budget. Each stall adds its duration minus 300 ms, and the value
    /// falls by 1 s in every 10 s without a stall.
    pub stalled_ms: u64,
    /// Remaining time for which the node must stay reachable without interruption before it may rejoin the ring; 0
    /// unless it is on probation after a removal.
    pub probation_ms: u64,
    /// The daemon that the node runs; null if the node has not been a member, or if the local diagnosis has stopped.
    pub daemon: Option<Daemon>,
    /// Why it last left the local node's ring.
    pub departure: Option<Incident>,
}

/// A link to another node.
#[derive(Clone, Debug, Default, Serialize, JsonSchema)]
pub struct Link {
    /// Link number.
    pub link: u8,
    /// Whether the link is up.
    pub connected: bool,
    /// The node's configured address on this link.
    pub address: String,
    /// Average ping latency in microseconds; null unless knet has measured it and the link is up.
    pub latency_us: Option<u64>,
    /// Payload bytes per packet; null unless knet has discovered the path MTU.
    pub mtu: Option<u64>,
    /// Why traffic avoids this link when a better one is available; null unless the link is up and impaired.
    pub impairment: Option<Impairment>,
    /// The local node's diagnostic data for this link; null if its diagnosis has stopped.
    pub evidence: Option<Evidence>,
}

/// The state of a slow or lossy link.
#[derive(Clone, Debug, Default, Serialize, JsonSchema)]
pub struct Impairment {
    /// `slow`, `lossy` or `recovering`. A recovering link works again, but has not yet been stable for long enough.
    pub condition: String,
    /// The last round-trip time in microseconds.
    pub round_trip_us: u64,
    /// Percentage of recent pings that were lost.
    pub loss_percent: u64,
}

/// A process group.
#[derive(Clone, Debug, Default, Serialize, JsonSchema)]
pub struct Group {
    /// Name, with unprintable bytes escaped.
    pub name: String,
    /// Members, by node ID and process ID.
    pub members: Vec<Process>,
}

/// A member of a process group.
#[derive(Clone, Debug, Default, Serialize, JsonSchema)]
pub struct Process {
    /// Node ID.
    pub node: u32,
    /// Process ID on that node.
    pub pid: u32,
}

/// A local process, summed over its connections.
#[derive(Clone, Debug, Default, Serialize, JsonSchema)]
pub struct Client {
    /// Process ID.
    pub pid: u32,
    /// Process name.
    pub program: String,
    /// The service of each connection.
    pub services: Vec<&'static str>,
    /// Whose client libraries it uses: `evensong`, `corosync` (2 and 3), `corosync-1` or `openais`. The list is empty if
    /// the daemon is too old to report them.
    pub libraries: Vec<String>,
    /// Requests since it connected.
    pub requests: u64,
    /// Events delivered since it connected.
    pub events: u64,
    /// Events queued in the daemon because the client's ring buffer is full.
    pub waiting: u64,
    /// Whether flow control blocks it from sending.
    pub held_back: bool,
    /// Request rate since the previous sample.
    pub requests_per_second: f64,
    /// Event rate since the previous sample.
    pub events_per_second: f64,
}

/// Traffic of the local node per second.
#[derive(Clone, Debug, Default, Serialize, JsonSchema)]
pub struct Rates {
    /// CPG messages sent.
    pub messages_sent: f64,
    /// CPG messages delivered.
    pub messages_delivered: f64,
    /// Totem packets sent.
    pub packets_sent: f64,
    /// Totem packets received.
    pub packets_received: f64,
    /// Totem packets retransmitted.
    pub packets_resent: f64,
    /// Tokens received.
    pub tokens: f64,
}

/// A diagnosed problem.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Problem {
    /// Its impact.
    pub severity: Severity,
    /// Its cause, such as `wrong_key`. operating/TROUBLESHOOTING.md lists the kinds; later releases may add some.
    pub kind: String,
    /// IDs of the nodes to investigate; empty if the problem points to no particular node.
    pub nodes: Vec<u32>,
    /// The link concerned.
    pub link: Option<u8>,
    /// Description for operators; the wording may change.
    pub what: String,
    /// Suggested remedy.
    pub advice: String,
    /// For the kind `replica`, the replica concerned, which runs on the node in `nodes`. Absent otherwise, and for the
    /// problem that counts the further replicas of a node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replica: Option<Replica>,
    /// For the kind `replica_group`, the name of the process group. Absent otherwise, and for the problem that counts
    /// the further groups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
}

/// A replica of an application that waits, or that keeps failing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Replica {
    /// The name of its process group, as in `groups`.
    pub group: String,
    /// Its process ID, as in `groups`.
    pub pid: u32,
    /// Texts for operators, whose wording may change: `waiting` says what it waits for, and `retrying` has the error of
    /// a step that it keeps repeating. Later releases may add conditions.
    pub conditions: BTreeMap<String, String>,
}

/// The impact of a problem.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// Redundancy or performance is reduced.
    Warning,
    /// The partition is not quorate, or message delivery has stalled.
    Critical,
}

/// The daemon's traffic counters, as read at the time `at`.
#[allow(missing_docs, reason = "the fields are those of `Rates`")]
#[derive(Clone, Copy, Debug)]
pub struct Counters {
    pub at: Instant,
    pub messages_sent: u64,
    pub messages_delivered: u64,
    pub packets_sent: u64,
    pub packets_received: u64,
    pub packets_resent: u64,
    pub tokens: u64,
}

impl Default for Counters {
    fn default() -> Counters {
        Counters {
            at: Instant::now(),
            messages_sent: 0,
            messages_delivered: 0,
            packets_sent: 0,
            packets_received: 0,
            packets_resent: 0,
            tokens: 0,
        }
    }
}

impl Node {
    /// A configured address for display: a host name is followed by the IP address in use.
    pub fn label(&self, host: &str) -> String {
        self.resolved.get(host).map_or_else(|| host.to_owned(), |address| format!("{host} ({address})"))
    }

    /// The node's name, or else its first address or its id.
    pub fn title(&self) -> String {
        let identifiers = [self.name.as_str()].into_iter().chain(self.addresses.iter().map(String::as_str));
        identifiers
            .into_iter()
            .find(|name| !name.is_empty())
            .map_or_else(|| format!("node {}", self.node), str::to_owned)
    }

    /// Whether its first address is an IPv6 address. A host name does not count as one.
    pub fn is_v6(&self) -> bool {
        self.addresses.first().is_some_and(|address| address.contains(':'))
    }
}

impl Snapshot {
    /// The name of a node for display.
    pub fn title(&self, node: u32) -> String {
        self.nodes.iter().find(|other| other.node == node).map_or_else(|| format!("node {node}"), Node::title)
    }

    /// The overall state in a word or two.
    pub fn verdict(&self) -> &'static str {
        match self.severity() {
            Some(Severity::Critical) if self.quorum.quorate => "stalled",
            Some(Severity::Critical) => "not quorate",
            Some(Severity::Warning) => "degraded",
            None => "healthy",
        }
    }

    /// The severity of the worst problem.
    pub fn severity(&self) -> Option<Severity> {
        self.problems.iter().map(|problem| problem.severity).max()
    }

    /// How many nodes are on the ring.
    pub fn members(&self) -> usize {
        self.nodes.iter().filter(|node| node.member).count()
    }

    /// Computes the rates per second since the snapshot `before`, and sorts the clients with the busiest first.
    pub fn compare(&mut self, before: &Snapshot) {
        let (now, then) = (&self.counters, &before.counters);
        let seconds = now.at.saturating_duration_since(then.at).as_secs_f64().max(0.001);
        // A counter can go backwards, when an operator clears it or the daemon restarts.
        let rate = |now: u64, then: u64| now.saturating_sub(then) as f64 / seconds;
        self.rates = Some(Rates {
            messages_sent: rate(now.messages_sent, then.messages_sent),
            messages_delivered: rate(now.messages_delivered, then.messages_delivered),
            packets_sent: rate(now.packets_sent, then.packets_sent),
            packets_received: rate(now.packets_received, then.packets_received),
            packets_resent: rate(now.packets_resent, then.packets_resent),
            tokens: rate(now.tokens, then.tokens),
        });
        let earlier: BTreeMap<u32, &Client> = before.clients.iter().map(|client| (client.pid, client)).collect();
        for client in &mut self.clients {
            let then = earlier.get(&client.pid);
            // A client that is not in the previous snapshot has connected since, so it starts from zero.
            let (requests, events) = then.map_or((0, 0), |then| (then.requests, then.events));
            client.requests_per_second = rate(client.requests, requests);
            client.events_per_second = rate(client.events, events);
        }
        self.clients.sort_by(|one, other| {
            let activity = |client: &Client| client.requests_per_second + client.events_per_second;
            activity(other)
                .total_cmp(&activity(one))
                .then_with(|| (&one.program, one.pid).cmp(&(&other.program, other.pid)))
        });
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn rates_are_per_second_and_the_busiest_client_comes_first() {
        let client = |pid, requests| Client { pid, requests, ..Client::default() };
        let mut before = Snapshot { clients: vec![client(1, 50), client(2, 900)], ..Snapshot::default() };
        before.counters.tokens = 100;
        let mut now = Snapshot { clients: vec![client(1, 70), client(2, 100), client(3, 8)], ..Snapshot::default() };
        now.counters = Counters { at: before.counters.at + Duration::from_secs(2), tokens: 300, ..before.counters };
        now.compare(&before);
        assert_eq!(now.rates.as_ref().map(|rates| rates.tokens), Some(100.0));
        let rates: Vec<_> = now.clients.iter().map(|client| (client.pid, client.requests_per_second)).collect();
        assert_eq!(rates, [(1, 10.0), (3, 4.0), (2, 0.0)]);
    }
}
