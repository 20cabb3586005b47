//! What is wrong, and what to do about it: in a few words, the worst first.

use std::collections::BTreeMap;

use evensong_command::output::status::{Client, Group, Impairment, Node, Picture, Problem, Severity};
use evensong_command::printable;

/// Part of packets sent again from which on the network is to blame, and how many a second it takes.
const LOSS: f64 = 0.01;
const LOSS_LEAST: f64 = 5.0;
/// How long a delay of the daemon is worth a word.
const RECENT_SECONDS: u64 = 600;
/// Nodes that are named one by one.
const NAMED: usize = 3;

/// What `netmtu` does not count of a packet that travels by IPv6.
pub const V6_MORE: u64 = 3;

fn warning(what: impl Into<String>, advice: impl Into<String>) -> Problem {
    Problem { severity: Severity::Warning, what: what.into(), advice: advice.into() }
}

/// Everything that is wrong, the worst first.
pub fn problems(picture: &Picture) -> Vec<Problem> {
    let mut problems = Vec::new();
    problems.extend(quorum(picture));
    problems.extend(
        cut_off(picture).or_else(|| forming(picture)).or_else(|| mixed_families(picture)).or_else(|| away(picture)),
    );
    problems.extend(picture.observed.iter().cloned());
    problems.extend(strangers(picture));
    problems.extend(too_long(picture));
    problems.extend(links(picture));
    problems.extend(impaired_links(picture));
    problems.extend(versions(picture));
    problems.extend(probation(picture));
    problems.extend(sentinel(picture));
    problems.extend(device(picture));
    problems.extend(loss(picture));
    problems.extend(blocked(picture).or_else(|| backlog(picture)));
    problems.extend(picture.held_up.filter(|late| late.ago_seconds < RECENT_SECONDS).map(|late| {
        warning(
            format!("The daemon was not scheduled for {} ms, {} ago", late.milliseconds, ago(late.ago_seconds)),
            "This host is overloaded, swapping or was paused; other nodes may declare it failed",
        )
    }));
    for Problem { what, advice, .. } in &mut problems {
        (*what, *advice) = (printable(&what), printable(&advice));
    }
    problems.sort_by_key(|problem| std::cmp::Reverse(problem.severity));
    problems
}

fn probation(picture: &Picture) -> Option<Problem> {
    let waiting: Vec<&Node> = picture.nodes.iter().filter(|node| node.probation_ms > 0).collect();
    let seconds = waiting.iter().map(|node| node.probation_ms.div_ceil(1000)).max()?;
    Some(warning(
        format!("On probation after a removal: {}; admission needs {seconds} s of stable contact", names(&waiting)),
        "The log names the cause of the removal. Repair it; restarting the daemon there ends the probation",
    ))
}

fn sentinel(picture: &Picture) -> Option<Problem> {
    let timeout = picture.ring.failure_timeout_ms.filter(|_| picture.ring.sentinel == Some(false))?;
    Some(warning(
        format!("The sentinel is not running: other nodes would notice a crash of this daemon only after {timeout} ms"),
        "The log says why. Restart the daemon on this node to replace it",
    ))
}

fn ago(seconds: u64) -> String {
    if seconds < 60 {
        format!("{seconds} s")
    } else {
        format!("{} min", seconds / 60)
    }
}

fn quorum(picture: &Picture) -> Option<Problem> {
    let quorum = &picture.quorum;
    if quorum.quorate {
        return None;
    }
    let has = |flag: &str| quorum.flags.contains(&flag);
    let (what, advice) = if picture.cut_off.is_some() {
        ("No quorum: this node is isolated".to_owned(), "Repair the local network fault below")
    } else if quorum.total_votes >= quorum.needed_votes && has("WaitForAll") {
        let what = format!(
            "No quorum: waiting for all nodes (wait_for_all): {} of {} votes",
            quorum.total_votes, quorum.expected_votes
        );
        (what, "Start the other nodes. If one is permanently powered off, remove it from the nodelist")
    } else {
        let what = format!(
            "No quorum: {} of {} votes, {} needed",
            quorum.total_votes, quorum.expected_votes, quorum.needed_votes
        );
        (what, "Bring nodes back online. Only if they are confirmed powered off: corosync-quorumtool -e VOTES")
    };
    Some(Problem { severity: Severity::Critical, what: format!("{what}. Activity blocked"), advice: advice.to_owned() })
}

/// This node has nothing to reach others with.
fn cut_off(picture: &Picture) -> Option<Problem> {
    let why = picture.cut_off.as_ref()?;
    let port = picture.ring.port;
    let advice = if why.contains("in use") {
        format!("Stop the process that holds the port (possibly corosync); find it with ss -ulnp sport = :{port}")
    } else if why.contains("loopback") {
        "Correct this node's entry in /etc/hosts, or put an address that peers can reach in the nodelist".to_owned()
    } else {
        "Check that the interface is up and has this node's address from corosync.conf: ip address".to_owned()
    };
    Some(warning(format!("This node is isolated. {why}"), advice))
}

/// This node is on no ring, so nothing is known of the others.
fn forming(picture: &Picture) -> Option<Problem> {
    let alone = picture.nodes.iter().any(|node| node.local && !node.member);
    alone.then(|| {
        let advice = "This is normal just after startup. If it persists, check the firewall, MTU and node addresses";
        warning("No ring yet: membership is forming", advice)
    })
}

/// A missing node that has no link in the local node's address family.
fn mixed_families(picture: &Picture) -> Option<Problem> {
    let local = picture.nodes.iter().find(|node| node.local)?;
    let is_v4 = |node: &Node, host: &String| Some(node.resolved.get(host).copied().or(host.parse().ok())?.is_ipv4());
    let is_mixed = |node: &&Node| {
        let mut families =
            local.addresses.iter().zip(&node.addresses).map(|(own, other)| is_v4(local, own).zip(is_v4(node, other)));
        families.all(|pair| pair.is_some_and(|(own, other)| own != other))
    };
    let mixed: Vec<&Node> =
        picture.nodes.iter().filter(|node| !node.member && !node.addresses.is_empty()).filter(is_mixed).collect();
    let first = mixed.first()?;
    let (own, other) = (local.label(local.addresses.first()?), first.label(first.addresses.first()?));
    Some(warning(
        format!("Cannot reach {}: {own} and {other} mix IPv4 and IPv6", names(&mixed)),
        "Give all names an address of one family in /etc/hosts or DNS and reload, or set totem.ip_version and restart",
    ))
}

/// Configured nodes that are not on the ring.
fn away(picture: &Picture) -> Option<Problem> {
    let away: Vec<&Node> = picture.nodes.iter().filter(|node| !node.member && node.speaks.is_none()).collect();
    let first = away.first()?;
    let names = names(&away);
    let (verb, daemon) = if away.len() == 1 { ("is", "its daemon") } else { ("are", "their daemons") };
    let since = if away.iter().any(|node| node.seen) { "offline" } else { "offline (never seen)" };
    let port = picture.ring.port;
    let advice = if picture.undecryptable > 0 && away.iter().all(|node| !node.seen) {
        let count = picture.undecryptable;
        format!("{count} packets failed authentication: all nodes need the same key, cipher and hash. See the log")
    } else if picture.deaf {
        format!(
            "This node receives no packets: check its network interface, switch port and firewall (UDP port {port})"
        )
    } else {
        let address = first.addresses.first().map_or("ADDRESS", String::as_str);
        let key = if picture.ring.hash.is_some() { ". All nodes need the same key, cipher and hash" } else { "" };
        format!("Check {daemon}, `ping {address}`, and that UDP port {port} is open in both directions{key}")
    };
    Some(warning(format!("{names} {verb} {since}"), advice))
}

/// Nodes that are there and cannot be understood.
fn strangers(picture: &Picture) -> Vec<Problem> {
    let problem = |node: &Node| {
        let (speaks, transport) = (node.speaks.as_ref()?, &picture.ring.transport);
        let what = format!("{} is running but uses {speaks}; this node uses {transport}", node.title());
        let advice =
            "Run corosync 3 or evensong with the same totem { transport } on all nodes; a change needs a restart";
        Some(warning(what, advice))
    };
    picture.nodes.iter().filter_map(problem).collect()
}

/// Packets that are longer than the way to a node takes.
fn too_long(picture: &Picture) -> Option<Problem> {
    let size = picture.ring.packet_bytes;
    let ways = picture.nodes.iter().filter_map(|node| Some((node, node.path_bytes?)));
    let (node, path) = ways.filter(|(_, path)| u64::from(*path) < size).min_by_key(|(_, path)| *path)?;
    // Knet finds the size out by itself.
    (picture.ring.transport != "knet").then(|| {
        let what = format!("Path MTU to {} is {path} bytes, below the packet size of {size}", node.title());
        let fits = u64::from(path) - if node.is_v6() { V6_MORE } else { 0 };
        warning(what, format!("Firewalls may drop the IP fragments: set totem {{ netmtu: {fits} }} on all nodes"))
    })
}

/// Links to members that are down: one problem for each link number.
fn links(picture: &Picture) -> Vec<Problem> {
    let mut down: BTreeMap<u8, (&str, Vec<&Node>)> = BTreeMap::new();
    for node in picture.nodes.iter().filter(|node| node.member) {
        for link in node.links.iter().filter(|link| !link.connected) {
            down.entry(link.link).or_insert((&link.address, Vec::new())).1.push(node);
        }
    }
    let problem = |(link, (address, nodes)): (u8, (&str, Vec<&Node>))| {
        let redundant = nodes.iter().all(|node| node.links.iter().any(|link| link.connected));
        let effect = if redundant { "; traffic uses the remaining links" } else { "" };
        let advice = format!("Check cables, switches and firewalls on the route to {address}");
        warning(format!("Link {link} to {} is down{effect}", names(&nodes)), advice)
    };
    down.into_iter().map(problem).collect()
}

/// Links to members that are slow or lossy: one problem for each link number and condition, with the worst figures.
fn impaired_links(picture: &Picture) -> Vec<Problem> {
    let mut impaired: BTreeMap<(u8, &str), (&str, Impairment, Vec<&Node>)> = BTreeMap::new();
    for node in picture.nodes.iter().filter(|node| node.member) {
        for (link, found) in node.links.iter().filter_map(|link| Some((link, link.impairment.as_ref()?))) {
            let (_, worst, nodes) =
                impaired.entry((link.link, &found.condition)).or_insert((&link.address, found.clone(), Vec::new()));
            worst.round_trip_us = worst.round_trip_us.max(found.round_trip_us);
            worst.loss_percent = worst.loss_percent.max(found.loss_percent);
            nodes.push(node);
        }
    }
    let mut problems = Vec::new();
    for ((link, condition), (address, worst, nodes)) in impaired {
        let has_good = |node: &&Node| node.links.iter().any(|link| link.connected && link.impairment.is_none());
        let effect = if nodes.iter().all(has_good) { "; traffic uses a better link" } else { "" };
        let (ms, lost) = (worst.round_trip_us / 1000, worst.loss_percent);
        let (state, advice) = match condition {
            "slow" => (
                format!("is slow (round trip {ms} ms)"),
                format!("Look for other traffic, such as a backup or migration, on the route to {address}"),
            ),
            "lossy" => (
                format!("is lossy ({lost} % of pings lost)"),
                format!("Check cables, bonds and switch ports on the route to {address}: ip -s link"),
            ),
            _ => (
                "was slow or lossy".to_owned(),
                "No action is needed if it stays good: traffic returns within minutes".to_owned(),
            ),
        };
        problems.push(warning(format!("Link {link} to {} {state}{effect}", names(&nodes)), advice));
    }
    problems
}

fn names(nodes: &[&Node]) -> String {
    let names = nodes.iter().take(NAMED).map(|node| node.title()).collect::<Vec<_>>().join(", ");
    match nodes.len().saturating_sub(NAMED) {
        0 => names,
        more => format!("{names} and {more} more"),
    }
}

fn versions(picture: &Picture) -> Option<Problem> {
    let mut members: Vec<&Node> = picture.nodes.iter().filter(|node| node.member).collect();
    members.sort_by_key(|node| node.config_version);
    let (old, new) = (members.first()?, members.last()?);
    (old.config_version != new.config_version).then(|| {
        let (old, new, version) = (old.title(), new.title(), new.config_version);
        let what = format!("Configurations differ: {new} has version {version}, {old} an older one");
        warning(what, format!("Copy corosync.conf from {new} to all nodes, then run corosync-cfgtool -R"))
    })
}

fn device(picture: &Picture) -> Option<Problem> {
    let device = picture.quorum.device.as_ref()?;
    let name = &device.name;
    if !device.alive {
        return Some(warning(
            format!("The quorum device {name} is not responding"),
            "Check that corosync-qdevice is running on this node and can reach its server",
        ));
    }
    let what = format!("The quorum device {name} is not voting for this partition");
    (!device.casts_vote)
        .then(|| warning(what, "It votes for another partition, or has lost its server: corosync-qdevice-tool -s"))
}

fn loss(picture: &Picture) -> Option<Problem> {
    let rates = picture.rates.as_ref()?;
    let part = rates.packets_resent / rates.packets_sent.max(1.0);
    (part > LOSS && rates.packets_resent > LOSS_LEAST).then(|| {
        let what = format!("{:.0} % of packets are retransmits: the network is dropping packets", part * 100.0);
        warning(what, "Check for a congested switch port, an MTU mismatch or a faulty cable: ip -s link")
    })
}

fn title(client: &Client) -> String {
    format!("{} (process {})", client.program, client.pid)
}

fn furthest_behind<'a>(clients: impl Iterator<Item = &'a Client>) -> Option<&'a Client> {
    clients.filter(|client| client.waiting > 0).max_by_key(|client| client.waiting)
}

/// The client with the longest backlog. Statistics do not tell a hung client from a busy one.
fn backlog(picture: &Picture) -> Option<Problem> {
    let reader = furthest_behind(picture.clients.iter())?;
    Some(warning(
        format!("{} is behind: {} events queued", title(reader), reader.waiting),
        "No action is needed if it catches up. Above evensong.reader_backlog_soft it blocks its groups' senders",
    ))
}

/// A sender under backpressure, and the local backlog that may cause it. Only the daemon's log is certain of the cause.
fn blocked(picture: &Picture) -> Option<Problem> {
    let sender = picture.clients.iter().find(|client| client.held_back)?;
    let is_member = |group: &Group, client: &Client| {
        group.members.iter().any(|member| (member.node, member.pid) == (picture.node, client.pid))
    };
    let may_receive = |reader: &&Client| {
        // evs groups cannot be listed.
        [sender, reader].iter().all(|client| client.services.contains(&"evs"))
            || reader.pid == sender.pid
            || picture.groups.iter().any(|group| is_member(group, sender) && is_member(group, reader))
    };
    let (cause, advice) = match furthest_behind(picture.clients.iter().filter(may_receive)) {
        Some(reader) if reader.pid == sender.pid => (
            format!("it is behind by {} events", reader.waiting),
            "If the daemon's log names its own backlog, it must dispatch, or needs a higher evensong.reader_backlog_max",
        ),
        Some(reader) => (
            format!("{} is behind by {} events", title(reader), reader.waiting),
            "The daemon's log names the reader that blocks it. One that stops reading is disconnected after \
             evensong.reader_timeout_ms",
        ),
        None => (
            "a reader on another node is behind".to_owned(),
            "The daemon's log names the reader and its node (\"Backpressure\"); run evensong status there",
        ),
    };
    Some(warning(format!("{} is blocked by flow control: {cause}", title(sender)), advice))
}

#[cfg(test)]
pub mod tests {
    use super::*;
    use evensong_command::output::status::{Counters, Device, HeldUp, Link, Process, Quorum, Rates, Ring};

    /// Three nodes where all is well.
    pub fn healthy() -> Picture {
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
            speaks: None,
            path_bytes: (id != 1).then_some(1500),
            ..Node::default()
        };
        let client = |program: &str, pid, rate| Client {
            pid,
            program: program.to_owned(),
            services: vec!["cpg"],
            requests_per_second: rate,
            events_per_second: rate * 3.0,
            ..Client::default()
        };
        let members = (1..=3).map(|node| Process { node, pid: 80 + node }).collect();
        Picture {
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
            ..Picture::default()
        }
    }

    /// The same over encrypted knet with links 0 and 2, of which link 2 is down.
    pub fn link_down() -> Picture {
        let mut picture = healthy();
        let (cipher, hash) = (Some("aes256".to_owned()), Some("sha256".to_owned()));
        picture.ring = Ring { transport: "knet".to_owned(), cipher, hash, ..picture.ring };
        for node in &mut picture.nodes[1..] {
            let address = format!("198.51.100.{}", node.node);
            (node.links[0].latency_us, node.links[0].mtu) = (Some(250), Some(1397));
            node.addresses.push(address.clone());
            node.links.push(Link { link: 2, address, ..Link::default() });
        }
        picture.problems = problems(&picture);
        picture
    }

    /// The same after two nodes have died.
    pub fn alone() -> Picture {
        let mut picture = healthy();
        picture.nodes[1..].iter_mut().for_each(|node| node.member = false);
        picture.quorum = Quorum { quorate: false, total_votes: 1, flags: Vec::new(), ..picture.quorum };
        picture.problems = problems(&picture);
        picture
    }

    #[test]
    fn nothing_is_wrong_when_nothing_is() {
        assert_eq!(problems(&healthy()), []);
    }

    #[test]
    fn the_worst_comes_first_and_says_what_to_do() {
        let told = alone().problems;
        assert_eq!(told.len(), 2, "{told:?}");
        assert_eq!(told[0].what, "No quorum: 1 of 3 votes, 2 needed. Activity blocked");
        assert_eq!(told[0].severity, Severity::Critical);
        assert_eq!(told[1].what, "node2, node3 are offline");
        assert!(told[1].advice.contains("ping 192.0.2.2"), "{told:?}");
    }

    #[test]
    fn an_isolated_node_does_not_blame_the_others() {
        let cut_off = Some("node1 resolves only to the loopback address 127.0.1.1".to_owned());
        let found = problems(&Picture { cut_off, ..alone() });
        assert_eq!(found[0].what, "No quorum: this node is isolated. Activity blocked");
        assert!(found.len() == 2 && found[1].advice.contains("/etc/hosts"), "{found:?}");
    }

    #[test]
    fn each_trouble_is_found() {
        let find = |words: &str, change: &dyn Fn(&mut Picture)| {
            let mut picture = healthy();
            change(&mut picture);
            let told = problems(&picture);
            assert!(told.len() == 1 && told[0].what.contains(words), "{words}: {told:?}");
        };
        find("waiting for all nodes (wait_for_all): 3 of 3 votes", &|picture| {
            picture.quorum.quorate = false;
            picture.quorum.flags = vec!["WaitForAll"];
        });
        find("No ring yet", &|picture| picture.nodes.iter_mut().for_each(|node| node.member = false));
        find("Link 0 to node3 is down", &|picture| picture.nodes[2].links[0].connected = false);
        let impair = |picture: &mut Picture, node: usize, condition: &str| {
            let (round_trip_us, loss_percent) = (node as u64 * 400_000, 30);
            picture.nodes[node].links[0].impairment =
                Some(Impairment { condition: condition.to_owned(), round_trip_us, loss_percent });
        };
        find("Link 0 to node2, node3 is slow (round trip 800 ms)", &|picture| {
            (1..=2).for_each(|node| impair(picture, node, "slow"));
        });
        find("Link 0 to node3 is lossy (30 % of pings lost); traffic uses a better link", &|picture| {
            impair(picture, 2, "lossy");
            picture.nodes[2].links.push(Link { link: 1, connected: true, ..Link::default() });
        });
        find("Link 0 to node2 was slow or lossy", &|picture| impair(picture, 1, "recovering"));
        find("On probation after a removal: node3; admission needs 4 s", &|picture| {
            picture.nodes[2].probation_ms = 3100
        });
        find("The sentinel is not running", &|picture| {
            (picture.ring.failure_timeout_ms, picture.ring.sentinel) = (Some(1000), Some(false));
        });
        find("Path MTU to node2 is 1400 bytes", &|picture| picture.nodes[1].path_bytes = Some(1400));
        find("is isolated. Cannot use the address", &|picture| {
            picture.cut_off = Some("Cannot use the address 192.0.2.1, port 5405: Address already in use".to_owned());
            picture.nodes[1..].iter_mut().for_each(|node| node.member = false);
        });
        find("node3 is running but uses knet; this node uses udpu", &|picture| {
            picture.nodes[2].member = false;
            picture.nodes[2].speaks = Some("knet".to_owned());
        });
        find("node2 has version 5, node1 an older one", &|picture| picture.nodes[1].config_version = 5);
        let device = Device { name: "Qdevice".to_owned(), votes: 1, alive: true, casts_vote: false };
        find("is not voting for this partition", &|picture| picture.quorum.device = Some(device.clone()));
        find("is not responding", &|picture| {
            picture.quorum.device = Some(Device { alive: false, ..device.clone() });
        });
        find("10 % of packets", &|picture| {
            if let Some(rates) = &mut picture.rates {
                rates.packets_resent = 40.0;
            }
        });
        find("pacemaker-attrd (process 81) is behind: 7 events", &|picture| picture.clients[0].waiting = 7);
        let block = |picture: &mut Picture, behind: usize| {
            picture.clients[0].held_back = true;
            picture.clients[behind].waiting = 7;
        };
        find("(process 81) is blocked by flow control: it is behind by 7 events", &|picture| block(picture, 0));
        find("(process 81) is blocked by flow control: a reader on another node", &|picture| block(picture, 1));
        let local = "(process 81) is blocked by flow control: pacemaker-based (process 82) is behind by 7 events";
        find(local, &|picture| {
            block(picture, 1);
            picture.groups[0].members.push(Process { node: 1, pid: 82 });
        });
        find(local, &|picture| {
            block(picture, 1);
            picture.clients.iter_mut().for_each(|client| client.services = vec!["evs"]);
        });
        let late = |ago_seconds| Some(HeldUp { ago_seconds, milliseconds: 900 });
        find("for 900 ms, 2 min ago", &|picture| picture.held_up = late(150));
        let mut long_ago = healthy();
        long_ago.held_up = late(3600);
        assert_eq!(problems(&long_ago), []);
    }
}
