//! Changes of the configuration at run time: many clients of the configuration and statistics maps, and reloads on one
//! node and on several.

use std::io::Write;
use std::time::Duration;

use c_tests::compile::{compile, source, Against};
use c_tests::lab::{Config, Engine, Group, Lab};
use c_tests::{stage, Daemon, Finished};
use nix::sys::signal::Signal;
use nix::sys::stat::Mode;

/// How much resident memory fifty reloads may add, in KiB. The allocator keeps some freed memory.
const LEFT_MAX: u64 = 4 << 10;

fn tool(lab: &Lab, number: usize, line: &str) -> Finished {
    let (name, arguments) = line.split_once(' ').unwrap_or((line, ""));
    let arguments = arguments.split(' ').filter(|word| !word.is_empty());
    lab.node(number).program(stage::usr().join("sbin").join(name)).args(arguments).run()
}

/// All cmap keys of a node, except counters and the status of reloads.
fn keys(lab: &Lab, number: usize) -> String {
    let shown = tool(lab, number, "corosync-cmapctl");
    let counted = |line: &&str| line.starts_with("runtime.services.") || line.starts_with("config.");
    shown.expect_success().stdout.lines().filter(|line| !counted(line)).map(|line| format!("{line}\n")).collect()
}

/// Requests a cluster-wide reload on node 1.
fn reload(lab: &Lab) -> Finished {
    tool(lab, 1, "corosync-cfgtool -R")
}

fn lab(nodes: usize) -> Option<Lab> {
    let lab = Lab::new(nodes)?;
    lab.form(&vec![Engine::Evensong; nodes]);
    Some(lab)
}

/// Users of corosync reported faults when keys were deleted during iteration and tracking.
#[test]
fn many_programs_use_both_maps_while_keys_vanish() {
    let mut daemon = Daemon::start();
    let program = compile(&source("life/maps.c"), Against::Archives);
    // This takes a few seconds on an idle machine.
    let done = daemon.client(&program).args(["20", "20"]).timeout(Duration::from_secs(120)).run();
    assert_eq!(done.expect_success().stdout, "ok\n");
    assert!(daemon.is_running());
    let cmapctl = stage::usr().join("sbin/corosync-cmapctl");
    let shown = daemon.client(&cmapctl).args(["-m", "stats", "stats.ipcs."]).run();
    let connections = shown.stdout.lines().filter(|line| line.contains(".procname ")).count();
    assert_eq!(connections, 1, "only the connection of cmapctl itself may be left:\n{}", shown.stdout);
}

/// Users of corosync reported that reloads of invalid files were partly applied or crashed the daemon.
#[test]
fn a_reload_applies_the_whole_file_or_nothing() {
    let Some(lab) = lab(2) else { return };
    let ring = lab.wait_for_ring(&[1, 2]);
    let good = Config::default().text(2);
    let bad = [
        good.replacen('}', "", 1),
        good.replace("udpu", "pigeons"),
        good.replace("token: 1000", "token: -5"),
        good.replace("nodeid: 2", "nodeid: 1"),
        // The empty string stands for a missing file.
        String::new(),
    ];
    let before = [1, 2].map(|number| keys(&lab, number));
    let mut resident = 0;
    for round in 0..50 {
        let text = bad.get(round % 6);
        for node in lab.nodes() {
            match text.unwrap_or(&good).as_str() {
                "" => std::fs::remove_file(node.path("/etc/corosync/corosync.conf")).expect("the test wrote the file"),
                text => node.write("/etc/corosync/corosync.conf", text),
            }
        }
        let done = reload(&lab);
        assert_eq!(done.code() == Some(0), text.is_none(), "round {round}: {}{}", done.stdout, done.stderr);
        for (number, before) in (1..).zip(&before) {
            assert_eq!(&keys(&lab, number), before, "round {round}, node {number}");
        }
        // Measure the baseline after each file has been tried twice.
        if round == 11 {
            resident = lab.node(1).resident_kib();
        }
    }
    let now = lab.node(1).resident_kib();
    assert!(now < resident + LEFT_MAX, "{resident} KiB, then {now} KiB");
    assert_eq!(lab.wait_for_ring(&[1, 2]), ring);
}

/// A reload that removes `mcastport` from the file leaves the daemons listening on that port. None of them may
/// therefore start sending to the default port.
#[test]
fn a_port_that_is_taken_out_of_the_file_stays_in_use() {
    let Some(lab) = lab(2) else { return };
    let plain = Config::default().text(2);
    let with_port = plain.replacen("version: 2\n", "version: 2\n  interface {\n    mcastport: 6000\n  }\n", 1);
    assert_ne!(with_port, plain);
    let write = |text: &str| lab.nodes().iter().for_each(|node| node.write("/etc/corosync/corosync.conf", text));
    write(&with_port);
    for node in lab.nodes() {
        assert!(node.stop().0.success());
    }
    lab.nodes().iter().for_each(|node| node.restart());
    let ring = lab.wait_for_ring(&[1, 2]);
    write(&plain);
    reload(&lab).expect_success();
    // Longer than the token timeout.
    std::thread::sleep(Duration::from_secs(3));
    assert_eq!(lab.wait_for_ring(&[1, 2]), ring);
}

/// A reload that is slow, as when no name server answers, must not overwrite the result of a later reload. Here the
/// first reload is slow because its file is a FIFO.
#[test]
fn the_last_of_several_overlapping_reloads_wins() {
    let mut daemon = Daemon::start();
    let good = std::fs::read_to_string(daemon.config_path()).expect("the file exists");
    let text = |token: u32| good.replacen("version: 2\n", &format!("version: 2\n  token: {token}\n"), 1);
    let tool = |name: &str| daemon.client(&stage::usr().join("sbin").join(name));
    let (reload, token) = (tool("corosync-cfgtool").arg("-R"), tool("corosync-cmapctl").args(["-g", "totem.token"]));
    let path = daemon.config_path();
    std::fs::remove_file(&path).expect("the test wrote the file");
    nix::unistd::mkfifo(&path, Mode::S_IRWXU).expect("a writable directory");
    daemon.signal(Signal::SIGHUP);
    // Opening the FIFO blocks until the daemon has opened it for the first reload.
    let mut slow = std::fs::OpenOptions::new().write(true).open(&path).expect("the file exists");
    std::fs::remove_file(&path).expect("the file exists");
    std::fs::write(&path, text(3000)).expect("a writable directory");
    let reload = reload.spawn();
    std::thread::sleep(Duration::from_millis(500));
    slow.write_all(text(2000).as_bytes()).expect("the daemon reads it");
    drop(slow);
    reload.finish().expect_success();
    std::thread::sleep(Duration::from_millis(500));
    assert_eq!(token.run().expect_success().stdout, "totem.token (u32) = 3000\n", "{}", daemon.log());
}

/// Node 2's reload lasts until the test closes its file, which is a FIFO. The file is then empty, so the reload fails.
#[test]
fn the_reload_command_waits_for_a_slow_member_without_polling() {
    let Some(lab) = lab(2) else { return };
    let path = lab.node(2).path("/etc/corosync/corosync.conf");
    let text = std::fs::read(&path).expect("the file exists");
    std::fs::remove_file(&path).expect("the file exists");
    nix::unistd::mkfifo(&path, Mode::S_IRWXU).expect("a writable directory");
    let mut command = lab.node(1).program(stage::usr().join("sbin/corosync-cfgtool")).arg("-R").spawn();
    // Opening the FIFO blocks until the daemon has opened it for the reload.
    let slow = std::fs::OpenOptions::new().write(true).open(&path).expect("the file exists");
    std::thread::sleep(Duration::from_secs(2));

    // The command reads the records again only when they change. Each read takes four requests.
    let connections = lab.node(1).tool("corosync-cmapctl -m stats stats.ipcs.service0.");
    let counts = connections.lines().filter_map(|line| line.split_once(".requests (u64) = "));
    let most = counts.map(|(_, count)| count.parse::<u64>().expect("a number")).max();
    assert!(most.is_some_and(|requests| requests < 60), "{connections}");
    assert_eq!(command.ended(), None);

    std::fs::remove_file(&path).expect("the file exists");
    std::fs::write(&path, text).expect("a writable directory");
    drop(slow);
    let stderr = command.finish().stderr;
    assert!(stderr.contains("node2 keeps its previous configuration"), "{stderr}");
}

/// Users of corosync reported that a reload did not update the derived timeouts.
#[test]
fn derived_timeouts_after_a_reload_equal_those_of_a_fresh_start() {
    let Some(lab) = lab(1) else { return };
    let plain = Config::default().text(1);
    let token = |line| plain.replace("  token: 1000\n", line);
    // The timeouts grow with the number of nodes in the nodelist.
    let more = Config::default().text(4);
    for text in [token("  token: 10000\n"), token("  token: 500\n"), token(""), more, plain.clone()] {
        lab.node(1).write("/etc/corosync/corosync.conf", &text);
        reload(&lab).expect_success();
        let reloaded = keys(&lab, 1);
        assert!(lab.node(1).stop().0.success());
        lab.node(1).restart();
        lab.wait_for_ring(&[1]);
        assert_eq!(keys(&lab, 1), reloaded, "{text}");
    }
}

#[test]
fn failure_detection_uses_the_reloaded_timeout() {
    let Some(lab) = lab(2) else { return };
    let before = lab.wait_for_ring(&[1, 2]);
    lab.configure(Config::default().token(3000));
    reload(&lab).expect_success();
    // The new failure timeout takes effect with a new ring of the same members. Ring sequence numbers advance by 4.
    lab.node(1).wait_for_log(&format!("A new membership (1.{:x}) was formed", before.seq + 4));
    let ring = lab.wait_for_ring(&[1, 2]);
    lab.node(2).pause();
    // The pause is longer than the old failure timeout of 2.2 s, and far shorter than the new one of 6.6 s.
    std::thread::sleep(Duration::from_secs(3));
    lab.node(2).resume();
    assert_eq!(lab.wait_for_ring(&[1, 2]), ring);
    lab.configure(Config::default().token(500));
    reload(&lab).expect_success();
    lab.node(1).wait_for_log(&format!("A new membership (1.{:x}) was formed", ring.seq + 4));
    // The leases granted in the previous ring still run for the old failure timeout, so wait until they have expired.
    std::thread::sleep(Duration::from_millis(6600));
    lab.node(2).kill();
    assert!(lab.ring_within(&[1], Duration::from_secs(60)).is_ok(), "{}", lab.node(1).log());
}

/// Users of corosync reported that a reload changed node ids or the order of nodes.
#[test]
fn nodes_find_themselves_in_a_reordered_nodelist_and_keep_their_ids() {
    let Some(lab) = lab(2) else { return };
    let ring = lab.wait_for_ring(&[1, 2]);
    lab.configure(Config::default().members(&[2, 1]));
    reload(&lab).expect_success();
    assert!(keys(&lab, 1).contains("nodelist.local_node_pos (u32) = 1\n"));
    assert!(keys(&lab, 2).contains("nodelist.local_node_pos (u32) = 0\n"));
    assert_eq!(lab.wait_for_ring(&[1, 2]), ring);
    let before = keys(&lab, 1);
    lab.node(1).write("/etc/corosync/corosync.conf", Config::default().id(1, 7).text(2));
    assert_ne!(reload(&lab).code(), Some(0));
    assert_eq!(keys(&lab, 1), before);
    assert_eq!(lab.wait_for_ring(&[1, 2]), ring);
}

/// Users of corosync reported that such a node disrupted the others.
#[test]
fn a_node_removed_by_a_reload_does_not_disturb_the_ring() {
    let Some(lab) = lab(4) else { return };
    lab.wait_for_ring(&[1, 2, 3, 4]);
    assert!(lab.node(4).stop().0.success());
    lab.wait_for_ring(&[1, 2, 3]);
    for number in 1..=3 {
        lab.node(number).write("/etc/corosync/corosync.conf", Config::default().members(&[1, 2, 3]).text(4));
    }
    reload(&lab).expect_success();
    let ring = lab.wait_for_ring(&[1, 2, 3]);
    let mut group = Group::join(&lab, "talk", &[1, 2, 3]);
    group.talk(&[0, 1, 2], 300, 0);
    // Node 4 still has the old nodelist.
    lab.node(4).restart();
    lab.wait_for_ring(&[4]);
    let count = group.stream(0).count();
    group.wait_for_messages(&[0, 1, 2], count + 1000);
    group.settle(&[0, 1, 2]);
    group.check();
    assert_eq!(lab.wait_for_ring(&[1, 2, 3]), ring);
    let log = lab.node(1).log();
    assert!(log.contains("Packet rejected from 10.88.0.4"), "{log}");
}

#[test]
fn a_reload_by_signal_removes_resource_limits_and_run_time_votes() {
    let Some(lab) = Lab::new(1) else { return };
    let plain = Config::default().section("quorum {\nprovider: corosync_votequorum\n}");
    let limits = "resources {\nwatchdog_timeout: 30\nsystem {\nload_15min {\nmax: 9999\npoll_period: 500\n}\n}\n}";
    lab.configure(plain.clone().section(limits));
    lab.form(&[Engine::Evensong]);
    let shown =
        || tool(&lab, 1, "corosync-cmapctl resources.").stdout + &tool(&lab, 1, "corosync-quorumtool -s").stdout;
    let defaults = [
        "watchdog_timeout (u32) = 6",
        "load_15min.state (str) = stopped",
        "load_15min.poll_period (u64) = 3000",
        "Total votes:      1",
    ];
    tool(&lab, 1, "corosync-quorumtool -v 5").expect_success();
    lab.wait_until("no setting has its default", || !defaults.iter().any(|line| shown().contains(line)));
    lab.configure(plain);
    lab.node(1).signal(Signal::SIGHUP);
    lab.wait_until("all settings have their defaults", || defaults.iter().all(|line| shown().contains(line)));
}

#[test]
fn a_reload_cannot_change_the_id_of_a_single_node() {
    let Some(lab) = Lab::new(1) else { return };
    let write = |id| {
        lab.node(1).write("/etc/corosync/corosync.conf", format!("evensong {{\nsingle_node: yes\nnodeid: {id}\n}}\n"))
    };
    write(4);
    lab.node(1).start(Engine::Evensong);
    let before = keys(&lab, 1);
    write(5);
    let done = reload(&lab);
    assert!(done.code() == Some(7) && done.stderr.contains("nodeid from 4 to 5"), "{done:?}");
    assert_eq!(keys(&lab, 1), before);
}
