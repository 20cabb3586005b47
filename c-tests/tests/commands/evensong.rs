//! Tests `evensong status`, `evensong report` and `evensong top`.
//!
//! In these tests, `evensong status` exits with 0 for a healthy cluster, 1 if it cannot reach the daemon, 2 without
//! quorum, and 3 for a degraded cluster.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use c_tests::lab::{Config, Engine, Group, Lab};
use c_tests::{stage, Finished, Program};
use serde_json::Value;

pub const PROVIDER: &str = "quorum {\n  provider: corosync_votequorum\n}";
/// The escape sequences that switch a terminal to the alternate screen and back.
const SCREEN: [&str; 2] = ["\u{1b}[?1049h", "\u{1b}[?1049l"];

pub fn evensong(lab: &Lab, options: &str) -> Program {
    lab.node(1).program(stage::usr().join("bin/evensong")).args(options.split(' '))
}

/// Repeats `evensong status` until it exits with `code` and its output contains `part`. One call is not enough, because
/// nodes and their services learn of a change at different times.
fn status(lab: &Lab, code: i32, part: &str) -> Finished {
    let deadline = Instant::now() + Duration::from_secs(60);
    loop {
        let shown = evensong(lab, "status").run();
        if shown.code() == Some(code) && (shown.stdout.contains(part) || shown.stderr.contains(part)) {
            return shown;
        }
        assert!(Instant::now() < deadline, "exit status {code} and {part:?} expected: {shown:?}");
    }
}

#[test]
fn status_reports_the_health_of_the_cluster() {
    let Some(lab) = Lab::new(3) else { return };
    lab.configure(Config::default().section(PROVIDER));
    lab.start(&[1, 2, 3], Engine::Evensong);
    lab.wait_for_ring(&[1, 2, 3]);
    let mut group = Group::join(&lab, "talk", &[1, 2, 3]);
    group.talk(&[0], 200, 100);
    let shown = status(&lab, 0, "").stdout;
    assert!(shown.starts_with("Cluster lab: healthy; 3 of 3 nodes online\n"), "{shown}");
    assert!(shown.contains("\ntalk         3  node1 node2 node3\n"), "{shown}");
    let shown = evensong(&lab, "status --json").run();
    let shown: Value = serde_json::from_str(&shown.expect_success().stdout).expect("JSON");
    assert_eq!(shown["quorum"]["needed_votes"], 2);
    assert_eq!(shown["groups"][0]["members"].as_array().map(Vec::len), Some(3));
    assert_eq!(shown["problems"], Value::Array(Vec::new()));
    assert!(shown["rates"]["messages_sent"].as_f64().is_some_and(|rate| rate > 20.0), "{shown}");
    assert!(shown["clients"][0]["events_per_second"].as_f64().is_some_and(|rate| rate > 20.0), "{shown}");
    drop(group);
    lab.node(3).kill();
    status(&lab, 3, "! node3 is offline: ");
    lab.node(2).kill();
    status(&lab, 2, "\n!! No quorum: 1 of 3 votes, 2 needed");
    lab.node(1).kill();
    status(&lab, 1, "Cannot connect to /run/evensong/ipc.sock");
}

#[test]
fn knet_links_and_encryption_are_shown() {
    let Some(lab) = Lab::new(2) else { return };
    lab.configure(Config::default().token(3000).knet().crypto("aes256", "sha256").links(&[0, 2]));
    lab.form(&[Engine::Evensong; 2]);
    let shown = status(&lab, 0, "\n   2  node2  10.88.2.2  up ").stdout;
    assert!(
        shown.contains("\nCrypto    encrypted (aes256), authenticated (sha256); session keys (aes256-gcm)\n"),
        "{shown}"
    );
    lab.wait_until("latency and MTU are measured", || {
        let shown: Value = serde_json::from_str(&evensong(&lab, "status --json").run().stdout).expect("JSON");
        let link = &shown["nodes"][1]["links"][1];
        link["mtu"] == 1397 && link["latency_us"].as_u64() > Some(0)
    });
    lab.cut_link(2, 2);
    let shown = status(&lab, 3, "! Link 2 between node1 and node2 is down; traffic uses another link").stdout;
    assert!(shown.starts_with("Cluster lab: degraded; 2 of 2 nodes online\n"), "{shown}");
}

/// Runs a shell command on a pseudo-terminal and types `keys`. The output ends with the command's exit status and the
/// terminal's settings.
pub fn terminal(lab: &Lab, line: &str, keys: &str) -> Finished {
    // Disable Ctrl-Z, which would suspend the shell if it arrived before the program has put the terminal into raw
    // mode.
    let line = format!("stty rows 24 cols 80 susp undef; echo ready; {line}; echo status $?; stty -a");
    let mut terminal = lab.node(1).program("script").args(["-qec", &line, "/dev/null"]).env("TERM", "xterm").spawn();
    terminal.expect_line("ready");
    if !keys.is_empty() {
        terminal.say(keys);
    }
    // `finish` closes the input of `script`, which the terminal would see as end of file. So wait for the output of
    // `stty -a` first, up to its line with the flag `echo`.
    while let Some(line) = terminal.line() {
        if line.contains("echo") {
            break;
        }
    }
    terminal.finish()
}

#[test]
fn top_restores_the_terminal() {
    let Some(lab) = Lab::new(1) else { return };
    lab.start(&[1], Engine::Evensong);
    lab.wait_for_ring(&[1]);
    let top = stage::usr().join("bin/evensong").display().to_string() + " top";
    let done = evensong(&lab, "top").run();
    assert!(done.code() == Some(1) && done.stderr.contains("needs a terminal"), "{done:?}");
    // `timeout` exits with 124 if it had to send its signal.
    for (line, keys, status) in [
        (top.clone(), "gsq", 0),
        (format!("timeout --foreground -s TERM 1 {top}"), "", 124),
        (format!("timeout --foreground -s HUP 1 {top}"), "", 124),
    ] {
        let shown = terminal(&lab, &line, keys).stdout;
        let [enter, leave] =
            SCREEN.map(|code| shown.find(code).unwrap_or_else(|| panic!("{line}: no {code:?}: {shown:?}")));
        assert!(enter < leave && shown[enter..leave].contains("healthy"), "{shown:?}");
        let after = &shown[leave..];
        assert!(after.contains(&format!("status {status}")), "{line}: {after:?}");
        assert!(after.contains(" icanon") && after.contains(" echo "), "{line}: {after:?}");
    }
}

/// In raw mode Ctrl-Z is an ordinary key and raises no signal, so `top` has to suspend itself.
#[test]
fn top_suspends_and_resumes() {
    let Some(lab) = Lab::new(1) else { return };
    lab.start(&[1], Engine::Evensong);
    lab.wait_for_ring(&[1]);
    let top = stage::usr().join("bin/evensong").display().to_string() + " top";
    let shown = terminal(&lab, &format!("set -m; {top}; echo stopped $?; fg"), "\u{1a}q").stdout;
    let parts: Vec<&str> = shown.split(SCREEN[0]).collect();
    assert_eq!(parts.len(), 3, "top did not enter the alternate screen exactly twice: {shown:?}");
    let between = parts[1].split(SCREEN[1]).nth(1).unwrap_or_default();
    // The shell reports 128 + SIGTSTP for a suspended job.
    assert!(between.contains("stopped 148"), "{shown:?}");
    assert!(parts[2].contains("status 0"), "{shown:?}");
}

/// `top` must exit even if SIGHUP is ignored.
#[test]
fn top_exits_when_its_terminal_closes() {
    let Some(lab) = Lab::new(1) else { return };
    lab.start(&[1], Engine::Evensong);
    lab.wait_for_ring(&[1]);
    let top = stage::usr().join("bin/evensong");
    let line = format!("trap '' HUP; exec {} top", top.display());
    let mut terminal = lab.node(1).program("script").args(["-qec", &line, "/dev/null"]).env("TERM", "xterm").spawn();
    let children = format!("/proc/{0}/task/{0}/children", terminal.pid());
    let named =
        |process: &PathBuf| std::fs::read_to_string(process.join("comm")).is_ok_and(|name| name.trim() == "evensong");
    let find = || {
        let children = std::fs::read_to_string(&children).unwrap_or_default();
        children.split_whitespace().map(|child| Path::new("/proc").join(child)).find(named)
    };
    let deadline = Instant::now() + Duration::from_secs(60);
    let process = loop {
        if let Some(process) = find() {
            break process;
        }
        assert!(Instant::now() < deadline, "top did not start");
        std::thread::sleep(Duration::from_millis(20));
    };
    // Give `top` time to draw its first screen. The test does not depend on this delay: `top` must also exit if the
    // terminal closes earlier.
    std::thread::sleep(Duration::from_millis(300));
    terminal.kill();
    let deadline = Instant::now() + Duration::from_secs(60);
    while process.exists() {
        assert!(Instant::now() < deadline, "top keeps running without a terminal");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Users of corosync asked for a single diagnostic report.
#[test]
fn report_shows_the_active_configuration_and_where_the_file_differs() {
    let Some(lab) = Lab::new(1) else { return };
    lab.start(&[1], Engine::Evensong);
    lab.wait_for_ring(&[1]);
    let shown = evensong(&lab, "report").run();
    let shown = &shown.expect_success().stdout;
    assert!(shown.starts_with("Cluster lab: healthy"), "{shown}");
    assert!(shown.contains("\n/etc/corosync/corosync.conf matches the active configuration\n"), "{shown}");
    assert!(
        shown.contains("\nruntime.config.totem.token: 1000\n") && shown.contains("\nstats.srp.mcast_tx: "),
        "{shown}"
    );
    lab.configure(Config::default().token(2000));
    let shown = evensong(&lab, "report --json").run();
    let shown: Value = serde_json::from_str(&shown.expect_success().stdout).expect("JSON");
    let expected = serde_json::json!([{ "key": "totem.token", "in_force": "1000", "in_file": "2000" }]);
    assert_eq!(shown["file"]["differences"], expected);
    assert_eq!(shown["status"]["cluster"], "lab");
}

#[test]
fn a_report_hides_the_key() {
    let Some(lab) = Lab::new(1) else { return };
    let configure = |line: &str| {
        let text = Config::default().transport("knet").totem(line).text(1);
        lab.node(1).write("/etc/corosync/corosync.conf", text.replace("crypto_hash: none", "crypto_hash: sha256"));
    };
    let key = "s3cret".repeat(30);
    configure(&format!("key: {key}"));
    lab.start(&[1], Engine::Evensong);
    for line in ["key: KEY", "key: newKEY", "key: KEY #", "key: \"KEY\"", "key = KEY", "key: KEY{KEY", "key:\nKEY"] {
        configure(&line.replace("KEY", &key));
        for command in ["report", "report --json"] {
            let shown = evensong(&lab, command).run().stdout;
            assert!(shown.contains("totem.crypto_hash") && !shown.contains("s3cret"), "{line}: {shown}");
        }
    }
}

/// The daemon has its own run directory and configuration file, and another program has bound its port.
#[test]
fn status_explains_why_a_second_instance_is_isolated() {
    let Some(lab) = Lab::new(1) else { return };
    let config = Config::default().members(&[1, 2]);
    lab.configure(config.clone());
    let taken = lab.node(1).within(|| std::net::UdpSocket::bind("0.0.0.0:5405")).expect("a free port");
    lab.node(1).write("/run/second.conf", config.token(2000).text(1));
    let second = |program: Program| program.env("EVENSONG_RUN_DIR", "/run/second");
    let none = second(evensong(&lab, "status")).run();
    assert!(none.stderr.contains("EVENSONG_RUN_DIR=/run/second evensongd -f -c FILE"), "{none:?}");
    assert!(!none.stderr.contains("systemctl"), "{none:?}");
    let daemon = second(lab.node(1).program(stage::daemon())).args(["-f", "-c", "/run/second.conf"]).spawn();
    let deadline = Instant::now() + Duration::from_secs(60);
    while !daemon.stderr_text().contains("Ready for clients") {
        assert!(Instant::now() < deadline, "{}", daemon.stderr_text());
        std::thread::sleep(Duration::from_millis(10));
    }
    let shown = second(evensong(&lab, "status")).run();
    let words = "! This node is isolated. Cannot bind to 10.88.0.1, port 5405: Address already in use";
    assert!(shown.code() == Some(3) && shown.stdout.contains(words), "{shown:?}");
    assert!(shown.stdout.contains("ss -ulnp sport = :5405"), "{shown:?}");
    let shown = second(evensong(&lab, "report")).run();
    assert!(shown.stdout.contains("\n/run/second.conf matches the active configuration\n"), "{shown:?}");
    drop(taken);
    // The daemon retries the bind once a second.
    let deadline = Instant::now() + Duration::from_secs(60);
    while second(evensong(&lab, "status")).run().stdout.contains("is isolated") {
        assert!(Instant::now() < deadline, "still isolated although the port is free: {}", daemon.stderr_text());
    }
}

/// Users of corosync reported that the path MTU to a node was not visible.
#[test]
fn a_path_mtu_below_the_packet_size_is_reported() {
    let Some(lab) = Lab::new(2) else { return };
    // `fits` is the `netmtu` that the status must recommend for this route.
    for (config, route, fits) in [
        (Config::default(), "ip route replace 10.88.0.2/32 dev eth0 mtu 1400", 1400),
        (Config::default().ipv6(), "ip -6 route replace fd88::2/128 dev eth0 mtu 1400", 1397),
    ] {
        lab.configure(config.clone());
        lab.start(&[1, 2], Engine::Evensong);
        lab.wait_for_ring(&[1, 2]);
        status(&lab, 0, "");
        lab.node(1).shell(route);
        let shown = status(&lab, 3, "").stdout;
        assert!(
            shown.contains("! Path MTU between node1 and node2 is 1400 bytes, below the packet size of 1500\n"),
            "{shown}"
        );
        assert!(
            shown.contains(&format!("set totem {{ netmtu: {fits} }} on all nodes, and restart the daemons\n")),
            "{shown}"
        );
        (1..=2).for_each(|number| lab.node(number).kill());
        lab.configure(config.totem(&format!("netmtu: {fits}")));
        lab.start(&[1, 2], Engine::Evensong);
        lab.wait_for_ring(&[1, 2]);
        status(&lab, 0, "");
        (1..=2).for_each(|number| lab.node(number).kill());
    }
}

/// Users of corosync reported that nodes with an incompatible protocol appeared to be offline.
#[test]
fn a_node_with_another_transport_is_distinguished_from_an_offline_one() {
    if !Engine::Corosync.is_available() {
        return;
    }
    let Some(lab) = Lab::new(2) else { return };
    lab.configure(Config::default().section(PROVIDER));
    lab.node(2).write("/etc/corosync/corosync.conf", Config::default().transport("knet").section(PROVIDER).text(2));
    lab.node(1).start(Engine::Evensong);
    lab.node(2).start(Engine::Corosync);
    lab.node(1).wait_for_log("Node 2 (10.88.0.2) speaks knet");
    let shown = status(&lab, 2, "").stdout;
    assert!(shown.contains("! node2 is running but using knet, and node1 uses udpu"), "{shown}");
    assert_eq!(lab.node(1).log().matches("speaks knet").count(), 1);
}

#[test]
fn commands_report_that_corosync_is_running_instead() {
    if !Engine::Corosync.is_available() {
        return;
    }
    let Some(lab) = Lab::new(1) else { return };
    status(&lab, 1, "is evensongd running?");
    lab.start(&[1], Engine::Corosync);
    let hint = "Cannot connect to /run/evensong/ipc.sock: corosync is running, not evensongd";
    let shown = status(&lab, 1, hint);
    assert!(!shown.stderr.contains("systemctl start"), "{shown:?}");
    let shown = lab.node(1).program(stage::usr().join("sbin/corosync-cfgtool")).arg("-s").run();
    assert!(shown.code() == Some(1) && shown.stderr.contains(hint), "{shown:?}");
}

/// With many calls, `evensong status` could take a slow daemon for a hung one.
#[test]
fn status_needs_few_calls() {
    let Some(lab) = Lab::new(3) else { return };
    lab.configure(Config::default().knet().links(&[0, 1]));
    lab.form(&[Engine::Evensong; 3]);
    let node = lab.node(1);
    // SIGUSR1 makes the daemon log its counters. `requests(n)` returns the count of IPC requests in the nth such line.
    let requests = |line: usize| {
        node.signal(nix::sys::signal::Signal::SIGUSR1);
        let count = || node.log().split(" connected, ").nth(line)?.split_once(" requests")?.0.parse::<u64>().ok();
        lab.wait_until("the counters are logged", || count().is_some());
        count().expect("the logged counters")
    };
    let before = requests(1);
    assert!(node.shell("evensong status || :").contains("node3"));
    let calls = requests(2) - before;
    assert!((1..250).contains(&calls), "evensong status made {calls} IPC calls");
}
