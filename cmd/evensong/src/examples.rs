//! Example cluster snapshots for the tests of the output.

use std::collections::BTreeMap;

use evensong_command::output::record::Daemon;
use evensong_command::output::status::{
    Client, Counters, Group, Link, Node, Problem, Process, Quorum, Rates, Ring, Severity, Snapshot,
};

fn problem(kind: &str, nodes: &[u32], what: &str, advice: &str) -> Problem {
    let [kind, what, advice] = [kind, what, advice].map(str::to_owned);
    Problem {
        severity: Severity::Warning,
        kind,
        nodes: nodes.to_vec(),
        link: None,
        what,
        advice,
        replica: None,
        group: None,
    }
}

/// A healthy cluster of three nodes.
pub fn healthy() -> Snapshot {
    let node = |id: u32| Node {
        node: id,
        name: format!("node{id}"),
        local: id == 1,
        member: true,
        seen: true,
        votes: Some(1),
        addresses: vec![format!("192.0.2.{id}")],
        resolved: BTreeMap::new(),
        links: if id == 1 {
            Vec::new()
        } else {
            vec![Link { connected: true, address: format!("192.0.2.{id}"), ..Link::default() }]
        },
        config_version: 4,
        daemon: Some(Daemon {
            implementation: "evensong".to_owned(),
            version: Some("0.3.0+1a".to_owned()),
            reports: true,
            reload: None,
        }),
        path_bytes: (id != 1).then_some(1500),
        ..Node::default()
    };
    let client = |program: &str, pid, rate| Client {
        pid,
        program: program.to_owned(),
        services: vec!["cpg"],
        libraries: vec!["evensong".to_owned()],
        requests_per_second: rate,
        events_per_second: rate * 3.0,
        ..Client::default()
    };
    let members = (1..=3).map(|node| Process { node, pid: 80 + node }).collect();
    Snapshot {
        cluster: "lab".to_owned(),
        node: 1,
        ring: Ring {
            id: "1.1c".to_owned(),
            transport: "udpu".to_owned(),
            token_timeout_ms: 1650,
            port: 5405,
            packet_bytes: 1500,
            window_bytes: 75_000,
            ..Ring::default()
        },
        quorum: Quorum {
            provider: Some("corosync_votequorum".to_owned()),
            quorate: true,
            expected_votes: 3,
            total_votes: 3,
            needed_votes: 2,
            flags: vec!["Quorate"],
            device: None,
        },
        nodes: (1..=3).map(node).collect(),
        groups: vec![Group { name: "attrd".to_owned(), members }],
        clients: vec![client("pacemaker-attrd", 81, 1200.0), client("pacemaker-based", 82, 0.5)],
        rates: Some(Rates {
            messages_sent: 1200.0,
            messages_delivered: 3600.0,
            packets_sent: 400.0,
            packets_received: 800.0,
            packets_resent: 0.0,
            tokens: 2400.0,
        }),
        counters: Counters::default(),
        ..Snapshot::default()
    }
}

/// The healthy cluster, but over encrypted knet with links 0 and 2, of which link 2 is down.
pub fn link_down() -> Snapshot {
    let mut snapshot = healthy();
    let (cipher, hash) = (Some("aes256".to_owned()), Some("sha256".to_owned()));
    snapshot.ring = Ring { transport: "knet".to_owned(), cipher, hash, ..snapshot.ring };
    for node in &mut snapshot.nodes[1..] {
        let address = format!("198.51.100.{}", node.node);
        (node.links[0].latency_us, node.links[0].mtu) = (Some(250), Some(1397));
        node.addresses.push(address.clone());
        node.links.push(Link { link: 2, address, ..Link::default() });
    }
    let what = "Link 2 to node1 is down; traffic uses another link";
    snapshot.problems =
        vec![Problem { link: Some(2), ..problem("link_down", &[1], what, "Check the route to 198.51.100.1") }];
    snapshot
}

/// The healthy cluster after two of its nodes have crashed.
pub fn alone() -> Snapshot {
    let mut snapshot = healthy();
    snapshot.nodes[1..].iter_mut().for_each(|node| node.member = false);
    snapshot.quorum = Quorum { quorate: false, total_votes: 1, flags: Vec::new(), ..snapshot.quorum };
    let what = "No quorum: 1 of 3 votes, 2 needed. Activity blocked";
    snapshot.problems = vec![
        Problem { severity: Severity::Critical, ..problem("no_quorum", &[], what, "Bring nodes back online") },
        problem("crashed", &[2, 3], "node2, node3 are offline: the daemon crashed or was killed", "Read the log"),
    ];
    snapshot
}
