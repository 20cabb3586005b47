//! Defines the metrics and encodes a snapshot of them. Unknown values are omitted, never reported as 0.

use std::collections::HashMap;

use evensong_command::output::replica::{Group, Replica, State};
use evensong_command::output::status::{Client, Node, Problem, Quorum, Severity, Snapshot};
use evensong_command::printable;
use evensong_core::stats::{self, health};
use evensong_proto::Value;
use prometheus::{Counter, Gauge, Opts, Registry, TextEncoder};

use crate::replica;
use crate::source::Keys;

/// The metrics of a daemon that cannot be queried.
pub fn down() -> String {
    encode(false, |_| {})
}

/// The metrics of a running daemon.
pub fn up(status: &Snapshot, stats: &Keys) -> String {
    encode(true, |out| {
        cluster(out, status, stats);
        problems(out, status);
        replicas(out, status);
        for group in &replica::parse(stats).groups {
            replica_group(out, group);
        }
        quorum(out, &status.quorum);
        // A single node has no token.
        if status.ring.transport != "none" {
            ring(out, status, stats);
        }
        for node in &status.nodes {
            let out = out.label("node_id", node.node).label("name", node.title());
            out.flag("node_member", "Whether the node is a member of the local ring.", node.member);
            if let Some(daemon) = node.daemon.as_ref().filter(|_| node.member) {
                let out = out.label("implementation", &daemon.implementation);
                out.label("version", daemon.version.as_deref().unwrap_or_default()).flag(
                    "node_info",
                    "What the member runs.",
                    true,
                );
            }
            if status.ring.failure_timeout_ms.is_some() {
                stalls_and_probation(&out, node);
            }
            if status.ring.transport == "knet" {
                links(&out, node, stats);
            }
        }
        status.clients.iter().for_each(|process| client(out, process));
    })
}

fn encode(up: bool, fill: impl FnOnce(&Samples)) -> String {
    // A new registry for each scrape, so that departed clients and nodes leave no series behind.
    let out = Samples::default();
    out.flag("up", "Whether the daemon responded.", up);
    fill(&out);
    TextEncoder::new().encode_to_string(&out.registry.gather()).expect("metric families must have a name and samples")
}

fn cluster(out: &Samples, status: &Snapshot, stats: &Keys) {
    let info = out.label("cluster_name", &status.cluster).label("node_id", status.node);
    info.label("transport", &status.ring.transport).flag("info", "Identity of the local node.", true);
    if let Some(version) =
        status.nodes.iter().find(|node| node.local).and_then(|node| node.daemon.as_ref()?.version.as_ref())
    {
        out.label("version", version).flag("build_info", "Version and commit of the local daemon.", true);
    }
    out.gauge("members", "Members of the local ring.", status.members() as f64);
    out.gauge("nodes", "Nodes of the cluster, including absent ones.", status.nodes.len() as f64);
    out.counter("cpg_messages_sent_total", "CPG messages sent.", status.counters.messages_sent);
    out.counter("cpg_messages_delivered_total", "CPG messages delivered.", status.counters.messages_delivered);
    let Some(delivery) = &status.ring.delivery else { return };
    for state in ["running", "interrupted", "stalled"] {
        out.label("state", state).flag("delivery_state", "1 for the state of message delivery.", delivery == state);
    }
    for subject in health::SUBJECTS {
        let [diagnosis, _advice] = health::diagnosis_keys(subject);
        let faulty = stats.get(&diagnosis).and_then(Value::as_text).is_some_and(|text| !text.is_empty());
        out.label("subject", subject).flag("fault", "Whether the daemon has diagnosed a fault.", faulty);
    }
}

fn problems(out: &Samples, status: &Snapshot) {
    out.gauge("problems", "Problems that evensong status lists.", status.problems.len() as f64);
    for Problem { severity, kind, nodes, link, .. } in &status.problems {
        let severity = if *severity == Severity::Critical { "critical" } else { "warning" };
        let link = link.map(|link| link.to_string()).unwrap_or_default();
        let out = out.label("kind", kind).label("severity", severity).label("link", link);
        let nodes = nodes.iter().map(|node| (node.to_string(), status.title(*node)));
        // A problem that names no node gets one sample with empty node labels.
        for (node, name) in nodes.clone().chain((nodes.len() == 0).then(Default::default)) {
            out.label("node_id", node).label("name", name).flag(
                "problem",
                "A problem, for each node that it names.",
                true,
            );
        }
    }
}

fn replicas(out: &Samples, status: &Snapshot) {
    for problem in &status.problems {
        let (Some(replica), [node]) = (&problem.replica, &problem.nodes[..]) else { continue };
        let out = out.label("node_id", node).label("name", status.title(*node));
        let out = out.label("group", &replica.group).label("pid", replica.pid);
        for (condition, text) in &replica.conditions {
            let out = out.label("condition", condition).label("text", text);
            out.flag("replica_condition", "What a replica waits for, or the error that it keeps getting.", true);
        }
    }
}

fn replica_group(out: &Samples, group: &Group) {
    let out = out.label("group", &group.group);
    out.flag("replica_group_healthy", "Whether evensong status has no problem of the group.", group.problem.is_none());
    out.flag("replica_group_durable", "Whether updates survive the restart of all replicas.", group.durable);
    out.gauge("replica_group_version", "The version that all voting replicas have.", group.version.map(f64::from));
    if let Some(spare) = group.spare {
        out.gauge("replica_group_voters", "Nodes that count for the majority.", group.voters.len() as f64);
        out.gauge("replica_group_expected", "Nodes on which the group is to run.", group.expected.len() as f64);
        out.gauge("replica_group_spare", "Further failures that it survives; negative once stopped.", spare as f64);
    }
    for member in &group.replicas {
        replica_member(&out, member);
    }
}

fn replica_member(out: &Samples, replica: &Replica) {
    let pid = replica.pid.map(|pid| pid.to_string()).unwrap_or_default();
    let out = out.label("node_id", replica.node).label("name", &replica.name).label("pid", pid);
    for state in State::ALL {
        out.label("state", state.name()).flag("replica_state", "1 for the replica's state.", state == replica.state);
    }
    let info = out.label("role", replica.role.as_deref().unwrap_or_default());
    let info = info.label("directory", replica.directory.as_deref().unwrap_or_default());
    info.flag("replica_info", "The replica's role and directory.", true);
    if let (State::Stopped, Some(failure)) = (replica.state, &replica.reason) {
        out.label("text", failure).flag("replica_failure", "The error with which the replica has stopped.", true);
    }
    let scaled = |value: Option<u64>, divisor: f64| value.map(|value| value as f64 / divisor);
    out.gauge("replica_position", "The position of the replica's state.", scaled(replica.position, 1.0));
    out.gauge("replica_lag_entries", "Committed entries that the replica lacks.", scaled(replica.lag, 1.0));
    out.gauge("replica_disk_bytes", "Space that the replica's directory takes.", scaled(replica.disk_bytes, 1.0));
    out.gauge("replica_sync_seconds", "Moving average of the time to sync a batch.", scaled(replica.sync_us, 1e6));
    let version = replica.program_version.map(f64::from);
    out.gauge("replica_program_version", "The version that the replica's program declares.", version);
}

fn quorum(out: &Samples, quorum: &Quorum) {
    out.flag("quorate", "Whether the local partition has quorum.", quorum.quorate);
    if quorum.provider.is_some() {
        out.gauge("quorum_votes", "Votes of the local partition.", f64::from(quorum.total_votes));
        out.gauge("quorum_expected_votes", "Votes of the whole cluster.", f64::from(quorum.expected_votes));
        out.gauge("quorum_needed_votes", "Votes required for quorum.", f64::from(quorum.needed_votes));
    }
    if let Some(device) = &quorum.device {
        let voting = device.alive && device.casts_vote;
        out.flag("quorum_device_voting", "Whether the quorum device is alive and votes for this node.", voting);
    }
}

fn ring(out: &Samples, status: &Snapshot, stats: &Keys) {
    let number = |key: &str| stats.get(key).and_then(Value::as_u64);
    let scaled = |key, divisor: f64| number(key).map(|value| value as f64 / divisor);
    let rotation = scaled(stats::TOKEN_ROTATION, 1e9);
    out.gauge("token_rotation_seconds", "Moving average of the token rotation time.", rotation);
    out.gauge("token_timeout_seconds", "Effective token timeout.", status.ring.token_timeout_ms as f64 / 1e3);
    let failure_timeout = status.ring.failure_timeout_ms.map(|ms| ms as f64 / 1e3);
    out.gauge("failure_timeout_seconds", "Time from the last contact with a node to its removal.", failure_timeout);
    out.gauge("sentinel_running", "Whether the sentinel process runs.", status.ring.sentinel.map(f64::from));
    out.gauge("window_bytes", "Congestion window per token rotation.", scaled("stats.window.bytes", 1.0));
    let counters = &status.counters;
    out.counter("tokens_received_total", "Tokens received.", counters.tokens);
    out.counter("frames_sent_total", "Data frames sent.", counters.packets_sent);
    out.counter("frames_received_total", "Data frames received.", counters.packets_received);
    out.counter("retransmits_total", "Data frames retransmitted on request.", counters.packets_resent);
    out.counter("token_losses_total", "Token timeouts on a formed ring.", number("stats.srp.operational_token_lost"));
    out.counter("membership_changes_total", "Rings formed.", number("stats.srp.operational_entered"));
    for (key, value) in stats {
        if let Some(reason) = key.strip_prefix("stats.network.dropped.") {
            out.label("reason", reason).counter("packets_dropped_total", "Packets that knet dropped.", value.as_u64());
        }
    }
}

/// The stalls that are attributed to a node, and the rest of its probation after a removal.
fn stalls_and_probation(out: &Samples, node: &Node) {
    out.gauge("node_stalls", "Recent stalls of the ring that are attributed to the node.", node.stalls as f64);
    out.gauge("node_stalled_seconds", "Total length of those stalls.", node.stalled_ms as f64 / 1e3);
    out.gauge(
        "node_probation_seconds",
        "Remaining time of stable contact before the node is admitted.",
        node.probation_ms as f64 / 1e3,
    );
}

fn links(out: &Samples, node: &Node, stats: &Keys) {
    for link in &node.links {
        let out = out.label("link", link.link);
        let number = |name| stats.get(&format!("stats.knet.node{}.link{}.{name}", node.node, link.link))?.as_u64();
        out.flag("link_up", "Whether the link to the node is up.", link.connected);
        out.gauge("link_latency_seconds", "Mean round-trip time of pings.", link.latency_us.map(|us| us as f64 / 1e6));
        out.gauge("link_mtu_bytes", "Payload per packet.", link.mtu.map(|bytes| bytes as f64));
        out.counter("link_downs_total", "Times that the link was down, including at startup.", number("down_count"));
        out.counter("link_sent_bytes_total", "Bytes sent on the link.", number("tx_total_bytes"));
        out.counter("link_received_bytes_total", "Bytes received on the link.", number("rx_total_bytes"));
    }
}

fn client(out: &Samples, client: &Client) {
    let out = out.label("pid", client.pid).label("name", &client.program);
    out.gauge("client_backlog_events", "Events queued beyond the client's ring buffers.", client.waiting as f64);
    out.flag("client_blocked", "Whether flow control prevents the client from sending.", client.held_back);
}

/// Adds samples with common labels to a registry.
#[derive(Clone, Default)]
struct Samples {
    registry: Registry,
    labels: HashMap<String, String>,
}

impl Samples {
    /// Returns a copy with one more label. The value goes through `printable`, because the encoder escapes only quotes,
    /// backslashes and newlines, and not terminal control characters.
    fn label(&self, name: &str, value: impl ToString) -> Samples {
        let mut samples = self.clone();
        samples.labels.insert(name.to_owned(), printable(value.to_string()));
        samples
    }

    fn options(&self, name: &str, help: &str) -> Opts {
        Opts::new(name, help).namespace("evensong").const_labels(self.labels.clone())
    }

    fn add(&self, sample: impl prometheus::core::Collector + 'static) {
        // Registration fails only if the hashes of two label sets collide. The sample is then dropped: labels contain
        // client names, and a client must not be able to fail the whole scrape.
        let _duplicate = self.registry.register(Box::new(sample));
    }

    fn flag(&self, name: &str, help: &str, value: bool) {
        self.gauge(name, help, f64::from(value));
    }

    fn gauge(&self, name: &str, help: &str, value: impl Into<Option<f64>>) {
        let Some(value) = value.into() else { return };
        let gauge = Gauge::with_opts(self.options(name, help)).expect("metric names must be valid");
        gauge.set(value);
        self.add(gauge);
    }

    fn counter(&self, name: &str, help: &str, value: impl Into<Option<u64>>) {
        let Some(value) = value.into() else { return };
        let counter = Counter::with_opts(self.options(name, help)).expect("metric names must be valid");
        counter.inc_by(value as f64);
        self.add(counter);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::examples::link_down;

    #[test]
    fn stalls_and_probation_are_exported_only_with_fast_membership() {
        let mut snapshot = link_down();
        assert!(!up(&snapshot, &Keys::new()).contains("node_stalls"));
        (snapshot.ring.failure_timeout_ms, snapshot.ring.sentinel) = (Some(1500), Some(true));
        (snapshot.nodes[1].stalls, snapshot.nodes[1].stalled_ms, snapshot.nodes[2].probation_ms) = (2, 2500, 4000);
        let text = up(&snapshot, &Keys::new());
        for line in [
            "evensong_failure_timeout_seconds 1.5",
            "evensong_sentinel_running 1",
            r#"evensong_node_stalls{name="node2",node_id="2"} 2"#,
            r#"evensong_node_stalled_seconds{name="node2",node_id="2"} 2.5"#,
            r#"evensong_node_probation_seconds{name="node3",node_id="3"} 4"#,
        ] {
            assert!(text.lines().any(|other| other == line), "{line}\n{text}");
        }
    }

    #[test]
    fn times_are_in_seconds() {
        let stats = Keys::from([(stats::TOKEN_ROTATION.to_owned(), Value::U64(42_000))]);
        let text = up(&link_down(), &stats);
        for line in [
            "evensong_token_rotation_seconds 0.000042",
            "evensong_token_timeout_seconds 1.65",
            "evensong_problems 1",
            r#"evensong_problem{kind="link_down",link="2",name="node1",node_id="1",severity="warning"} 1"#,
            r#"evensong_build_info{version="0.3.0+1a"} 1"#,
            r#"evensong_node_info{implementation="evensong",name="node3",node_id="3",version="0.3.0+1a"} 1"#,
            r#"evensong_link_latency_seconds{link="0",name="node2",node_id="2"} 0.00025"#,
        ] {
            assert!(text.lines().any(|other| other == line), "{line}\n{text}");
        }
    }
}
