//! The debug log of real daemons: its kinds of lines, the settings that select them, and its limits.
//!
//! The core's tests check the lines of each kind of incident. `backpressure` has the lines about flow control.

use std::time::Instant;

use c_tests::lab::Engine::{Corosync, Evensong};
use c_tests::lab::{Config, Engine, Group, Lab, Node};

const VOTEQUORUM: &str = "quorum {\n  provider: corosync_votequorum\n}";

/// Encrypted knet with votequorum, and a token timeout that is long enough for a loaded machine.
fn config() -> Config {
    Config::default().knet().crypto("aes256", "sha256").token(3000).section(VOTEQUORUM)
}

fn ring(engines: &[Engine], config: Config) -> Option<Lab> {
    if !engines.iter().all(|engine| engine.is_available()) {
        return None;
    }
    let lab = Lab::new(engines.len())?;
    lab.configure(config);
    lab.form(engines);
    Some(lab)
}

/// The lines of the levels debug and trace.
fn debug_lines(node: &Node) -> Vec<String> {
    let log = node.log();
    log.lines().filter(|line| line.contains(" debug   [") || line.contains(" trace   [")).map(str::to_owned).collect()
}

fn wait_for_debug_line(lab: &Lab, number: usize, subsystem: &str, words: &str) {
    let tag = format!("[{subsystem:<6}]");
    let is_logged = || debug_lines(lab.node(number)).iter().any(|line| line.contains(&tag) && line.contains(words));
    lab.wait_until(&format!("node {number} has a debug line of {subsystem} with {words:?}"), is_logged);
}

/// The words in this test are those that both daemons use.
#[test]
fn a_start_a_ring_and_a_join_have_debug_lines_as_on_corosync() {
    for engine in [Evensong, Corosync] {
        let Some(lab) = ring(&[engine; 2], config().debug()) else { return };
        let _group = Group::join(&lab, "talk", &[1, 2]);
        for state in ["GATHER", "COMMIT", "RECOVERY", "OPERATIONAL"] {
            wait_for_debug_line(&lab, 1, "TOTEM", &format!("ntering {state} state"));
        }
        for (subsystem, words) in [("KNET", "MTU"), ("SYNC", "ynchroniz"), ("VOTEQ", "expected"), ("CPG", "join")] {
            wait_for_debug_line(&lab, 1, subsystem, words);
        }
    }
}

#[test]
fn logger_subsys_selects_the_debug_lines_as_on_corosync() {
    let selection = "logging {\n  logger_subsys {\n    subsys: SYNC\n    debug: on\n  }\n}";
    for engine in [Evensong, Corosync] {
        let Some(lab) = ring(&[engine; 2], config().section(selection)) else { return };
        let _group = Group::join(&lab, "talk", &[1, 2]);
        wait_for_debug_line(&lab, 1, "SYNC", "ynchroniz");
        let lines = debug_lines(lab.node(1));
        assert!(lines.iter().all(|line| line.contains("[SYNC  ]")), "{lines:#?}");
    }
}

#[test]
fn the_log_explains_links_clients_and_a_crash() {
    let Some(lab) = ring(&[Evensong; 2], config().debug().links(&[0, 1])) else { return };
    let mut group = Group::join(&lab, "talk", &[1, 2]);
    wait_for_debug_line(
        &lab,
        1,
        "KNET",
        "Link 1 to node 2 uses a path MTU of 1500 bytes: the local route allows no more",
    );
    wait_for_debug_line(&lab, 1, "IPC", "(\"member\", user 0) uses cpg with the library of evensong");
    wait_for_debug_line(&lab, 1, "CPG", "on node 2 joined group \"talk\": it has called cpg_join");
    group.kill(0);
    wait_for_debug_line(&lab, 1, "IPC", "requests of cpg");
    wait_for_debug_line(&lab, 2, "CPG", "on node 1 left group \"talk\": it has exited or closed its connection");

    lab.cut_link(2, 1);
    wait_for_debug_line(&lab, 1, "KNET", "Link 1 to node 2 last answered a ping");
    lab.node(2).signal(nix::sys::signal::Signal::SIGKILL);
    wait_for_debug_line(&lab, 1, "TOTEM", "Rejected node 2: its daemon has exited");
    wait_for_debug_line(&lab, 1, "TOTEM", "ago, because this node has rejected node 2");
    wait_for_debug_line(&lab, 1, "CPG", "on node 2 left group \"talk\": its node has left the ring");
}

#[test]
fn a_reload_switches_the_debug_log_and_shows_its_keys() {
    let Some(lab) = ring(&[Evensong; 2], config()) else { return };
    let mut group = Group::join(&lab, "talk", &[1, 2]);
    assert_eq!(debug_lines(lab.node(2)), [""; 0]);

    lab.reload(config().debug().totem("max_messages: 20"));
    wait_for_debug_line(&lab, 2, "CONFIG", "The reload changes logging.debug from \"off\" to \"on\"");
    wait_for_debug_line(&lab, 2, "CONFIG", "The reload sets totem.max_messages to 20");
    group.kill(0);
    wait_for_debug_line(&lab, 2, "CPG", "on node 1 left group");

    lab.reload(config());
    lab.wait_until("node 2 has reloaded", || lab.node(2).tool("corosync-cmapctl -g logging.debug").contains("off"));
    lab.node(1).stop();
    lab.node(2).wait_for_log("Members left: 1");
    let lines = debug_lines(lab.node(2));
    assert!(!lines.iter().any(|line| line.contains("Rejected node 1")), "{lines:#?}");
}

#[test]
fn a_ring_without_changes_is_quiet_whether_it_is_idle_or_busy() {
    // With a failure timeout of this length, not even a loaded machine delays the token enough for a line.
    let Some(lab) = ring(&[Evensong; 2], config().token(30_000).debug()) else { return };
    let mut group = Group::join(&lab, "talk", &[1, 2]);
    wait_for_debug_line(&lab, 1, "KNET", "the local route allows no more");
    wait_for_debug_line(&lab, 1, "CPG", "on node 2 joined group \"talk\"");
    wait_for_debug_line(&lab, 1, "CPG", "on node 1 joined group \"talk\"");

    // The test's own queries connect to the daemon.
    let lines = || Vec::from_iter(debug_lines(lab.node(1)).into_iter().filter(|line| !line.contains("Connection ")));
    let before = lines();
    let tokens = lab.node(1).stat("stats.srp.orf_token_rx");
    lab.wait_until("the idle token has rotated", || lab.node(1).stat("stats.srp.orf_token_rx") > tokens + 5);
    group.talk(&[0, 1], 1000, 100);
    group.wait_for_messages(&[0, 1], 1000);
    assert_eq!(lines(), before);
}

#[test]
fn a_trace_of_a_flood_is_bounded_and_shows_a_membership_change_but_no_secret() {
    const SECRET: &str = "Xq7secretZ";
    let began = Instant::now();
    let config = config().section("logging {\n  debug: trace\n}");
    let Some(lab) = ring(&[Evensong; 2], config.clone()) else { return };
    let mut group = Group::join(&lab, "talk", &[1, 2]);
    group.say(0, &format!("mark {SECRET}"));
    group.settle(&[0, 1]);
    lab.reload(config.totem(&format!("key: {}", SECRET.repeat(13))));
    wait_for_debug_line(&lab, 1, "CONFIG", "The reload sets totem.key to (not shown)");

    group.talk(&[0, 1], 2000, 100);
    wait_for_debug_line(&lab, 1, "TOTEM", "lines about tokens and data frames");
    lab.node(1).tool("corosync-cmapctl -s runtime.force_gather str yes");
    wait_for_debug_line(
        &lab,
        1,
        "TOTEM",
        "ago, because an operator or a service of this node has requested a new ring",
    );
    for words in ["token from 2: ", "data frame from 2: seq ", "status to 2: ", "join from 2: ", "commit token to 2: "]
    {
        wait_for_debug_line(&lab, 1, "TOTEM", words);
    }

    let lines = debug_lines(lab.node(1));
    let frames = lines.iter().filter(|line| line.contains("] token ") || line.contains("] data frame ")).count();
    let limit = 200.0 + 50.0 * began.elapsed().as_secs_f64();
    assert!(frames as f64 <= limit, "{frames} lines about frames exceed {limit}");
    let log = lab.node(1).log();
    assert!(!log.contains(SECRET) && !log.contains("fingerprint"), "{log}");
}

#[test]
fn a_blocked_log_neither_stops_the_ring_nor_loses_a_membership_change() {
    let Some(lab) = Lab::new(2) else { return };
    lab.configure(config());
    let logging = "logging {\n  to_logfile: yes\n  logfile: /run/blocked\n  debug: trace\n}";
    lab.configure_node(1, &config().section(logging));
    let node = lab.node(1);
    node.shell("mkfifo /run/blocked");
    // This process keeps the FIFO open, but never reads.
    let mut holder = node.program("sh").args(["-c", "exec 3<>/run/blocked; echo open; exec sleep 1000"]).spawn();
    holder.expect_line("open");
    lab.form(&[Evensong; 2]);
    // `dd` fails when the FIFO is full. The logging thread then blocks, and writes no more to standard error either.
    node.shell("! dd if=/dev/zero of=/run/blocked oflag=nonblock bs=1 2>/dev/null");

    let mut group = Group::join(&lab, "talk", &[1, 2]);
    group.talk(&[0, 1], 1000, 100);
    group.wait_for_messages(&[0, 1], 1000);
    lab.node(2).stop();
    lab.wait_for_ring(&[1]);
    assert!(!node.log().contains("Members left: 2"), "the log must have been blocked");

    let _reader = node.program("sh").args(["-c", "exec cat /run/blocked >/dev/null"]).spawn();
    node.wait_for_log("Members left: 2");
    wait_for_debug_line(&lab, 1, "TOTEM", "Rejected node 2: it has sent its leave message");
}
