//! The commands and the log show the same about knet links on evensong as on corosync.

use c_tests::lab::Engine::{Corosync, Evensong};
use c_tests::{stage, text};

use crate::cluster::{config, link_stat, Cluster};

const COMMANDS: [&str; 6] = [
    "corosync-cfgtool -s",
    "corosync-cfgtool -sb",
    "corosync-cfgtool -n",
    "corosync-cmapctl runtime.members.1.ip runtime.members.2.ip runtime.members.3.status",
    "corosync-cmapctl runtime.config.totem.interface runtime.config.totem.knet",
    "corosync-cmapctl -m stats stats.knet.",
];

/// Removes the values of the `stats.` keys, and keeps their names and types. The keys for a link's state (`connected`,
/// `enabled` and `mtu`) and all other lines stay as they are, except for the links' ports, which corosync shows only
/// from release 3.1.10.
fn without_counts(output: &str) -> String {
    let is_state = |line: &str| [".connected ", ".enabled ", ".mtu "].iter().any(|name| line.contains(name));
    let lines = output.lines().filter(|line| !line.contains(".mcastport ")).map(|line| match line.split_once(" = ") {
        Some((key, _)) if key.starts_with("stats.") && !is_state(line) => key,
        _ => line,
    });
    lines.collect::<Vec<_>>().join("\n")
}

/// Removes scope ids such as `%2`, which corosync appends even to global IPv6 addresses.
fn without_scopes(output: &str) -> String {
    let mut parts = output.split('%');
    let first = parts.next();
    first.into_iter().chain(parts.map(|part| part.trim_start_matches(char::is_numeric))).collect()
}

/// Runs `COMMANDS` on node 1 of both clusters. On the evensong node, evensong's tools must print what Debian's tools
/// print on the corosync node of `reference`. They are run both by their path and through a shell.
#[track_caller]
fn assert_same([reference, evensong]: &[Cluster; 2]) {
    for command in COMMANDS {
        let difference = || {
            let expected = without_counts(&without_scopes(&reference.node(1).tool(command)));
            let outputs = [evensong.node(1).tool(command), evensong.node(1).shell(command)];
            outputs.iter().find_map(|output| text::difference(&expected, &without_counts(output)))
        };
        if let Some(first) = difference() {
            evensong.lab.wait_until(&format!("{command} agrees:\n{first}"), || difference().is_none());
        }
    }
}

#[test]
fn links_are_shown_and_logged_as_by_corosync() {
    let form = |first| Cluster::form(&[first, Evensong, Evensong], config(&[0, 1]).link_ipv6(1));
    let [Some(reference), Some(evensong)] = [Corosync, Evensong].map(form) else { return };
    // Corosync prints all addresses of a node in the address family of the first address, so this output is not
    // compared with corosync's.
    assert_eq!(evensong.node(1).tool("corosync-cfgtool -a 2"), "10.88.0.2 fd88:1::2\n");
    let port = "runtime.config.totem.interface.1.mcastport";
    assert_eq!(evensong.node(1).tool(&format!("corosync-cmapctl -g {port}")), format!("{port} (u16) = 5406\n"));
    let both = [reference, evensong];
    assert_same(&both);
    both.iter().for_each(|cluster| cluster.lab.cut_link(2, 0));
    both.iter().for_each(|cluster| cluster.wait_for_link([1, 2], 0, false));
    assert_same(&both);
    for cluster in &both {
        cluster.lab.heal();
        cluster.lab.wait_for_links();
        cluster.node(3).stop();
        [0, 1].into_iter().for_each(|link| cluster.wait_for_stat(1, 3, link, "connected", 0));
        for line in [
            "[TOTEM ] Initializing transport (Kronosnet).",
            "[TOTEM ] Configured link number 0: local addr: 10.88.0.1, port=5405",
            "[KNET  ] link: host: 2 link: 0 is down",
            "[KNET  ] host: host: 2 (passive) best link: 1 (pri: 1)",
            "[KNET  ] rx: host: 2 link: 0 is up",
            "[KNET  ] host: host: 3 has no active links",
            "[KNET  ] pmtud: Global data MTU changed to: 1365",
        ] {
            cluster.node(1).wait_for_log(line);
        }
    }
    assert_same(&both);
}

#[test]
fn counters_match_the_peer_and_can_be_tracked_and_cleared() {
    let Some(mut cluster) = Cluster::form(&[Evensong, Corosync], config(&[0])) else { return };
    cluster.group.talk(&[0, 1], 50, 100_000);
    cluster.progress(30);
    cluster.assert_undisturbed();
    let node = cluster.node(1);
    let stat = |name: &str| link_stat(node, 2, 0, name);
    for (name, mirror) in [("tx_data", "rx_data"), ("rx_data", "tx_data"), ("tx_total", "rx_total")] {
        for unit in ["packets", "bytes"] {
            let here = stat(&format!("{name}_{unit}"));
            let there = link_stat(cluster.node(2), 1, 0, &format!("{mirror}_{unit}"));
            // The counts are approximate: sent bytes include the packet overhead, and the token keeps circulating.
            assert!(here.abs_diff(there) < there / 4, "{name}_{unit}: {here}, but {there} at the peer");
        }
    }
    for name in ["tx_ping_bytes", "rx_ping_bytes", "tx_pong_bytes", "rx_pong_bytes", "tx_pmtu_bytes", "latency_ave"] {
        assert!(stat(name) > 0, "{name}");
    }
    assert!(stat("latency_min") <= stat("latency_max") && stat("latency_max") <= 1_000_000);
    cluster.lab.wait_until("the link was down as often as up", || stat("down_count") == stat("up_count"));
    let handle = |name: &str| node.stat(&format!("stats.knet.handle.{name}"));
    for name in ["rx_crypt_packets", "tx_crypt_byte_overhead", "tx_crypt_time_ave", "rx_crypt_time_max"] {
        assert!(handle(name) > 0, "{name}");
    }

    let key = "stats.knet.node2.link0.tx_ping_packets";
    let mut tracker = node.client("stdbuf").args(["-oL", "corosync-cmapctl", "-m", "stats", "-t", key]).spawn();
    tracker.expect_line(&format!("modify> {key}"));

    let (bytes, encrypted) = (stat("rx_data_bytes"), handle("tx_crypt_packets"));
    node.tool("corosync-cmapctl -C ipc");
    assert!(stat("rx_data_bytes") >= bytes);
    node.tool("corosync-cmapctl -C knet");
    assert!(stat("rx_data_bytes") < bytes / 4 && handle("tx_crypt_packets") < encrypted / 4);
}

#[test]
fn notifyd_reports_links_including_those_of_a_reload() {
    let Some(cluster) = Cluster::form(&[Evensong; 2], config(&[0, 1])) else { return };
    let programs = [stage::usr().join("sbin/corosync-notifyd"), "corosync-notifyd".into()];
    let listeners = programs.map(|program| cluster.node(1).client(program).args(["-f", "-o"]).spawn());
    let all_report = |event: &str| listeners.iter().all(|listener| listener.stderr_text().contains(event));
    cluster.lab.wait_until("notifyd listens", || {
        cluster.node(1).tool("corosync-cfgtool -s");
        all_report("connected to corosync")
    });
    cluster.lab.reload(config(&[0, 1, 2]));
    cluster.lab.wait_for_links();
    for link in [1, 2] {
        cluster.lab.cut_link(2, link);
        let event = format!("node1[1] link {link} to node 2 is now disconnected");
        cluster.lab.wait_until(&event, || all_report(&event));
    }
    cluster.lab.heal();
    cluster.lab.wait_until("link 1 is reported up", || all_report("node1[1] link 1 to node 2 is now operational"));
}
