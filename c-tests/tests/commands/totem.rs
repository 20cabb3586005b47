//! The `totem` section has the same effect on corosync and evensong: the same defaults, derived values and bounds.

use c_tests::lab::{Config, Engine, Lab};
use c_tests::stage;

/// Valid configurations: the number of nodes, and the lines of the `totem` section. The value 0 selects the default,
/// except that `token_coefficient` and `token_warning` take it literally.
///
/// The lines follow the lab's own settings and override them, because the last value of a repeated key applies.
const GOOD: [(usize, &[&str]); 18] = [
    (1, &["token: 0"]),
    (2, &["token: 0"]),
    (3, &["token: 0"]),
    (8, &["token: 0", "token_coefficient: 0"]),
    (8, &["token: 777", "token_coefficient: 13"]),
    (3, &["token: 1001", "consensus: 900"]),
    (2, &["token_retransmits_before_loss_const: 7"]),
    (2, &["token_retransmits_before_loss_const: 0", "token_retransmit: 0", "hold: 0", "consensus: 0"]),
    (2, &["token_retransmit: 100"]),
    (2, &["token_retransmit: 5000", "hold: 6000"]),
    (2, &["token: 126"]),
    (2, &["join: 60", "send_join: 80", "merge: 300", "downcheck: 2000"]),
    (2, &["join: 0", "send_join: 0", "merge: 0", "downcheck: 0"]),
    (2, &["fail_recv_const: 1", "seqno_unchanged_const: 1", "miss_count_const: 1"]),
    (2, &["fail_recv_const: 0", "seqno_unchanged_const: 0", "miss_count_const: 0", "max_network_delay: 0"]),
    (2, &["heartbeat_failures_allowed: 3", "max_network_delay: 31"]),
    (2, &["window_size: 300", "max_messages: 1000", "netmtu: 9000"]),
    (2, &["token_warning: 0", "cancel_token_hold_on_retransmit: yes", "block_unlisted_ips: no"]),
];

/// Lines of the `totem` section at or near a bound, and whether they are accepted. For a refused line, the daemon's
/// configuration check (`-t`) exits with status 8.
const BOUNDS: [(&str, bool); 37] = [
    ("token: 29", false),
    ("token: 125", false),
    ("token: 126", true),
    ("token: -5", false),
    ("token: 4294967296", false),
    ("token_retransmit: 29", false),
    ("token_retransmit: 30", true),
    ("token_retransmits_before_loss_const: 34", false),
    ("token_retransmits_before_loss_const: 33", true),
    ("hold: 13", false),
    ("hold: 14", true),
    ("join: 29", false),
    ("join: 30", true),
    ("join: 1200", true),
    ("join: 1201", false),
    ("consensus: 29", false),
    ("consensus: 49", false),
    ("consensus: 50", true),
    ("merge: 29", false),
    ("merge: 30", true),
    ("downcheck: 29", false),
    ("downcheck: 30", true),
    ("max_network_delay: 29", false),
    ("max_network_delay: 30", true),
    ("token_warning: 100", true),
    ("token_warning: 101", false),
    ("version: 1", false),
    ("fail_recv_const: 1", true),
    ("heartbeat_failures_allowed: 50", true),
    ("send_join: 100000", true),
    ("netmtu: 100", true),
    ("netmtu: 70000", true),
    ("netmtu: -5", false),
    ("interface {\n broadcast: yes\n mcastaddr: 226.94.1.1\n }", true),
    ("interface {\n mcastport: 65536\n }", false),
    ("interface {\n mcastport: 0\n }", true),
    ("transport: udp\n cluster_name:", true),
];

fn with(nodes: usize, lines: &[&str]) -> Config {
    let members: Vec<usize> = (1..=nodes).collect();
    lines.iter().fold(Config::default().members(&members), |config, line| config.totem(line))
}

#[test]
fn every_option_yields_the_same_runtime_values() {
    let Some(lab) = Lab::new(1).filter(|_| Engine::Corosync.is_available()) else { return };
    for (nodes, lines) in GOOD {
        lab.configure(with(nodes, lines));
        let [wanted, got] = [Engine::Corosync, Engine::Evensong].map(|engine| {
            lab.node(1).start(engine);
            let values = lab.node(1).shell("/usr/sbin/corosync-cmapctl runtime.config.totem.");
            lab.node(1).kill();
            values
        });
        assert!(wanted.contains("runtime.config.totem.consensus (u32) = "), "{wanted}");
        assert_eq!(got, wanted, "{nodes} nodes, {lines:?}");
    }
}

#[test]
fn the_same_values_are_refused() {
    let Some(lab) = Lab::new(1).filter(|_| Engine::Corosync.is_available()) else { return };
    for (line, good) in BOUNDS {
        lab.configure(with(2, &[line]));
        let node = lab.node(1);
        for program in [node.program(Engine::Corosync.path()).corosync_peer(), node.program(stage::daemon())] {
            let done = program.clone().arg("-t").run();
            assert_eq!(done.code(), Some(if good { 0 } else { 8 }), "{line}: {program:?}\n{}", done.stderr);
        }
    }
}
