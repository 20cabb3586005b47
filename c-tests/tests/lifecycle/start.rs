//! Starting the daemon: the readiness notification, the first cpg join, the default configuration, log targets, running
//! in the background, and the run directory.

use std::os::unix::net::UnixDatagram;
use std::path::Path;
use std::time::{Duration, Instant};

use c_tests::{skip, Daemon, Setup};

use crate::life::{logged, member, program, until};

#[test]
fn ready_is_sent_once_and_only_when_clients_can_connect() {
    let daemon = Setup::default().prepare();
    let hello = program("harness/hello.c");
    let path = daemon.dir().join("ready.sock");
    let socket = UnixDatagram::bind(&path).expect("a writable directory");
    socket.set_read_timeout(Some(Duration::from_secs(60))).expect("a timeout can be set");
    let mut running = daemon.program_line().env("NOTIFY_SOCKET", &path).spawn();
    let mut message = [0; 512];
    let count = socket.recv(&mut message).expect("a notification");
    let text = String::from_utf8_lossy(&message[..count]).into_owned();
    assert!(text.lines().any(|line| line == "READY=1"), "{text}");
    daemon.client(&hello).run().expect_success();
    let pid = std::fs::read_to_string(daemon.run_dir().join("evensongd.pid")).expect("the pid file is there");
    assert_eq!(pid.trim(), running.pid().to_string());
    assert!(running.signal(nix::sys::signal::Signal::SIGTERM));
    assert!(running.wait_within(Duration::from_secs(60)).is_some_and(|status| status.success()));
    socket.set_nonblocking(true).expect("a socket option");
    while let Ok(count) = socket.recv(&mut message) {
        assert!(!message[..count].windows(7).any(|part| part == b"READY=1"), "READY=1 was sent twice");
    }
}

#[test]
fn a_join_succeeds_soon_after_the_start() {
    let mut best = Duration::MAX;
    let hello = program("harness/hello.c");
    for _ in 0..5 {
        let daemon = Setup::default().prepare();
        let began = Instant::now();
        let _running = daemon.program_line().spawn();
        loop {
            if daemon.client(&hello).run().code() == Some(0) {
                break;
            }
            assert!(began.elapsed() < crate::life::TIMEOUT, "no join succeeds");
        }
        best = best.min(began.elapsed());
    }
    c_tests::note(&format!("first message delivered {} ms after the start, best of 5", best.as_millis()));
}

#[test]
fn without_a_file_one_node_runs_and_the_log_says_so() {
    if !nix::unistd::geteuid().is_root() || !may_unshare() {
        skip!("mount namespaces need root");
    }
    // Hide the host's corosync.conf, if it has one.
    let hide = "[ ! -e /etc/corosync ] || mount -t tmpfs none /etc/corosync || exit 99; exec \"$@\"";
    let daemon = Setup::default().without_config().under(&["unshare", "-m", "sh", "-c", hide, "sh"]).start();
    logged(&daemon, "no configuration file");
    logged(&daemon, "running a single node, id 1, cluster name evensong");
    let done = daemon.client(&program("harness/hello.c")).run();
    done.expect_success();
}

/// A wrapper that runs a program in a mount namespace whose `/dev/log` is the socket `syslog` in the daemon's
/// directory.
pub const OTHER_SYSTEM_LOG: [&str; 6] = [
    "unshare",
    "-m",
    "sh",
    "-c",
    "cd \"${EVENSONG_RUN_DIR%/run}\" && mkdir dev && mount -t tmpfs none dev && touch dev/null && \
     mount --bind /dev/null dev/null && ln -s \"$PWD/syslog\" dev/log && mount --rbind dev /dev && exec \"$@\"",
    "sh",
];

#[test]
fn the_log_goes_to_the_configured_targets() {
    if !nix::unistd::geteuid().is_root() || !may_unshare() {
        skip!("mount namespaces need root");
    }
    let targets = "to_stderr: no\n  to_syslog: yes\n  syslog_facility: local3\n  to_logfile: yes\n  logfile: @DIR@/log";
    let text = c_tests::daemon::CONFIG.replace("to_stderr: yes\n  to_syslog: no\n  to_logfile: no", targets);
    let mut daemon = Setup::default().config(&text).under(&OTHER_SYSTEM_LOG).prepare();
    let dir = daemon.dir().to_owned();
    let system_log = UnixDatagram::bind(dir.join("syslog")).expect("a writable directory");
    system_log.set_read_timeout(Some(Duration::from_secs(60))).expect("a timeout can be set");
    daemon.restart();
    let mut message = [0; 1024];
    let count = system_log.recv(&mut message).expect("the start is logged");
    let first = String::from_utf8_lossy(&message[..count]);
    // The syslog priority 157 is 8 * 19 (local3) + 5 (notice).
    assert!(first.starts_with("<157>") && first.contains("evensongd["), "{first}");
    assert!(first.contains("starting up"), "{first}");
    until("the log file has the messages too", || {
        std::fs::read_to_string(dir.join("log")).is_ok_and(|text| text.contains("Ready for clients"))
    });
    assert_eq!(daemon.log(), "");
}

/// The reason must reach syslog, because the systemd units of distributions discard standard error.
#[test]
fn the_reason_for_a_failed_start_is_in_the_system_log() {
    if !nix::unistd::geteuid().is_root() || !may_unshare() {
        skip!("mount namespaces need root");
    }
    let text = c_tests::daemon::CONFIG.replace("version: 2", "version: 3");
    let daemon = Setup::default().config(&text).under(&OTHER_SYSTEM_LOG).prepare();
    let system_log = UnixDatagram::bind(daemon.dir().join("syslog")).expect("a writable directory");
    system_log.set_read_timeout(Some(Duration::from_secs(60))).expect("a timeout can be set");
    assert_eq!(daemon.program_line().run().code(), Some(8));
    let mut message = [0; 1024];
    let count = system_log.recv(&mut message).expect("the reason is logged");
    let line = String::from_utf8_lossy(&message[..count]);
    // The syslog priority 27 is 8 * 3 (daemon) + 3 (error).
    assert!(line.starts_with("<27>") && line.contains("totem.version"), "{line}");
}

/// Whether this process may create a mount namespace.
pub fn may_unshare() -> bool {
    let tried = c_tests::Program::new("unshare").args(["-m", "true"]).run();
    tried.code() == Some(0)
}

#[test]
fn in_the_background_the_parent_exits_when_clients_can_connect() {
    let daemon = Setup::default().prepare();
    // A daemon in the background leaves its parent's process group, so the test has to stop it through its pid file.
    let program_line = c_tests::Program::new(c_tests::stage::daemon())
        .arg("-c")
        .arg(daemon.config_path())
        .env("EVENSONG_RUN_DIR", daemon.run_dir())
        .env_remove("NOTIFY_SOCKET");
    let mut starter = program_line.command();
    let status = starter.stdin(std::process::Stdio::null()).stdout(std::process::Stdio::null());
    let status = status.stderr(std::process::Stdio::null()).status().expect("the daemon starts");
    let pid = std::fs::read_to_string(daemon.run_dir().join("evensongd.pid")).unwrap_or_default();
    let answer = daemon.client(&program("harness/hello.c")).run();
    if let Ok(pid) = pid.trim().parse() {
        // The daemon may have exited already; the assertions below detect that.
        let _sent = nix::sys::signal::kill(nix::unistd::Pid::from_raw(pid), nix::sys::signal::Signal::SIGTERM);
        until("the daemon has exited", || !Path::new(&format!("/proc/{pid}")).exists());
    }
    assert!(status.success(), "{status}");
    answer.expect_success();
}

/// Node addresses may be host names, and a DNS lookup cannot be cancelled. The start must not depend on the lookup of
/// another node's name, which here goes to a name server that never answers.
#[test]
fn in_the_background_the_daemon_starts_while_no_name_server_answers() {
    if !nix::unistd::geteuid().is_root() || !may_unshare() {
        skip!("network namespaces need root");
    }
    let nodes = "nodelist {\n  node {\n    name: a\n    nodeid: 1\n    ring0_addr: own.example\n  }\n  \
                 node {\n    name: b\n    nodeid: 2\n    ring0_addr: other.example\n  }\n}\n";
    let text = format!("totem {{\n  version: 2\n  cluster_name: names\n  transport: udpu\n}}\n{nodes}");
    let daemon = Setup::default().config(&text).prepare();
    let silent = "cd \"${EVENSONG_RUN_DIR%/run}\" && ip link set lo up && ip link add d0 type veth peer name d1 && \
                  ip link set d1 up && ip address add 10.7.0.1/24 dev d0 && ip link set d0 up && \
                  ip neighbour add 10.7.0.9 lladdr 02:00:00:00:00:09 dev d0 && echo nameserver 10.7.0.9 > resolv && \
                  mount --bind resolv /etc/resolv.conf && echo 10.7.0.1 own.example > hosts && \
                  mount --bind hosts /etc/hosts && exec \"$@\"";
    let mut starter = c_tests::Program::new("unshare")
        .args(["-m", "-n", "sh", "-c", silent, "sh"])
        .arg(c_tests::stage::daemon())
        .arg("-c")
        .arg(daemon.config_path())
        .env("EVENSONG_RUN_DIR", daemon.run_dir())
        .env_remove("NOTIFY_SOCKET")
        .command();
    let status = starter.stdin(std::process::Stdio::null()).stdout(std::process::Stdio::null());
    let status = status.stderr(std::process::Stdio::null()).status().expect("the daemon starts");
    let pid = std::fs::read_to_string(daemon.run_dir().join("evensongd.pid")).unwrap_or_default();
    if let Ok(pid) = pid.trim().parse() {
        // The daemon may have exited already; the assertion below detects that.
        let _sent = nix::sys::signal::kill(nix::unistd::Pid::from_raw(pid), nix::sys::signal::Signal::SIGTERM);
        until("the daemon has exited", || !Path::new(&format!("/proc/{pid}")).exists());
    }
    assert!(status.success(), "{status}");
}

/// Users of corosync reported predictable names in a world-writable directory.
#[test]
fn symlinks_in_the_run_directory_are_replaced_or_refused_and_never_followed() {
    let mut daemon = Setup::default().prepare();
    let run = daemon.run_dir();
    std::fs::create_dir_all(&run).expect("a writable directory");
    let canary = daemon.dir().join("canary");
    std::fs::write(&canary, "untouched").expect("a writable directory");
    let link = |name: &str| std::os::unix::fs::symlink(&canary, run.join(name)).expect("a writable directory");
    link("ipc.sock");
    daemon.restart();
    daemon.client(&program("harness/hello.c")).run().expect_success();
    assert!(daemon.stop().0.success());
    // The daemon writes to its pid file, so it refuses a symbolic link there.
    std::fs::remove_file(run.join("evensongd.pid")).expect("the pid file remains after a stop");
    link("evensongd.pid");
    let refused = daemon.program_line().run();
    assert_eq!(refused.code(), Some(17), "{}", refused.stderr);
    assert_eq!(std::fs::read_to_string(&canary).expect("the file exists"), "untouched");
}

#[test]
fn a_run_directory_that_others_can_write_is_refused() {
    use std::os::unix::fs::PermissionsExt;
    let daemon = Setup::default().prepare();
    std::fs::create_dir_all(daemon.run_dir()).expect("a writable directory");
    std::fs::set_permissions(daemon.run_dir(), std::fs::Permissions::from_mode(0o777))
        .expect("write access to the test's own files");
    let refused = daemon.program_line().run();
    assert_eq!(refused.code(), Some(16), "{}", refused.stderr);
    assert!(refused.stderr.contains("run"), "{}", refused.stderr);
}

#[test]
fn a_second_instance_only_needs_its_own_run_directory() {
    let (first, second) = (Daemon::start(), Daemon::start());
    assert_ne!(first.run_dir(), second.run_dir());
    member(&first, &["a"]);
    member(&second, &["a"]);
}

#[test]
fn a_single_node_stops_on_a_signal_that_arrives_while_it_busy_polls() {
    let cmapctl = c_tests::stage::usr().join("sbin/corosync-cmapctl");
    let config = format!("{}evensong {{\n  spin_us: 10000\n}}\n", c_tests::daemon::CONFIG);
    for _ in 0..10 {
        let mut daemon = Setup::default().config(&config).start();
        daemon.client(&cmapctl).run().expect_success();
        assert!(daemon.stop().0.success());
    }
}
