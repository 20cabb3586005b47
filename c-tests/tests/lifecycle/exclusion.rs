//! One daemon per node: pid files, and starting while corosync or another instance runs.

use std::fs;

use c_tests::lab::Engine::{Corosync, Evensong};
use c_tests::lab::{Config, Lab};
use c_tests::{stage, Program, Setup};

const PID_FILE: &str = "/run/corosync.pid";

fn assert_refused(daemon: Program, status: i32, message: &str) {
    let done = daemon.arg("-f").timeout(std::time::Duration::from_secs(20)).run();
    assert!(done.code() == Some(status) && done.stderr.contains(message), "{message}: {done:?}");
}

/// Guards against a second daemon serving clients under a live node's id.
#[test]
fn a_second_daemon_exits_and_names_the_first() {
    let Some(lab) = Lab::new(1).filter(|_| Corosync.is_available()) else { return };
    let node = lab.node(1);
    let config = || Config::default().members(&[1, 2]);
    let by_name = config().text(1).replace("10.88.0.1", "node1");
    for (engine, name, text) in [
        (Corosync, "corosync", config().text(1)),
        (Corosync, "corosync", config().transport("udp").text(1)),
        (Evensong, "evensongd", config().ipv6().text(1)),
        (Evensong, "evensongd", by_name),
    ] {
        node.write("/etc/corosync/corosync.conf", text);
        node.start(engine);
        node.wait_for_log("is now up");
        let pid = fs::read_to_string(node.path(PID_FILE)).expect("the pid file");
        let first = format!("process {} ({name})", pid.trim());
        let second = || node.program(stage::daemon());
        assert_refused(second(), 18, &format!("{first} holds /run/"));
        assert_refused(second().args(["-l", "/run/other.pid"]), 18, &first);
        assert_refused(second().env("EVENSONG_RUN_DIR", "/run/second"), 18, &format!("{first} is bound to"));
        assert!(node.is_running() && !node.path("/run/second/state").exists());
        assert_eq!(fs::read_to_string(node.path(PID_FILE)).ok(), Some(pid));
    }
}

/// Without this file, corosync's init script does not find the daemon.
#[test]
fn the_default_instance_writes_and_locks_the_pid_file_of_corosync() {
    let Some(lab) = Lab::new(1).filter(|_| Corosync.is_available()) else { return };
    let node = lab.node(1);
    node.write(PID_FILE, "123456789\n");
    node.start(Evensong);
    assert_eq!(node.shell("cat /proc/$(cat /run/corosync.pid)/comm"), "evensongd\n");
    node.shell("/etc/init.d/corosync status");
    assert_eq!(node.program(Corosync.path()).corosync_peer().arg("-f").run().code(), Some(18));
    assert!(node.stop().0.success() && !node.path(PID_FILE).exists());

    // The daemon must start even if it cannot create the pid file, because an unprivileged daemon never can. Here a
    // directory at that path makes the creation fail.
    fs::create_dir(node.path(PID_FILE)).expect("mkdir");
    node.start(Evensong);
    node.wait_for_log("Init scripts will not find this daemon");
}

#[test]
fn the_pid_file_can_be_named() {
    let other = Setup::default().prepare();
    let [path, link] = ["named.pid", "link"].map(|name| other.dir().join(name));
    let mut daemon = Setup::default().arg("-l").arg(&path.to_string_lossy()).start();
    assert_refused(other.program_line().arg("-l").arg(&path), 18, &format!("process {}", daemon.pid()));
    std::os::unix::fs::symlink(&path, &link).expect("symlink");
    for unusable in [link, other.dir().join("missing/pid"), other.dir().to_owned()] {
        assert_refused(other.program_line().arg("-l").arg(&unusable), 17, &unusable.to_string_lossy());
    }
    assert_eq!(fs::read_to_string(&path).ok(), Some(format!("{}\n", daemon.pid())));
    assert!(daemon.stop().0.success() && !path.exists());
}

/// With corosync, another pid file and network namespace are enough for a second daemon.
#[test]
fn a_second_daemon_with_its_own_pid_file_is_told_to_change_its_run_directory() {
    let first = Setup::default().start();
    assert_refused(first.program_line().arg("-l").arg(first.dir().join("second.pid")), 18, "set EVENSONG_RUN_DIR");
}
