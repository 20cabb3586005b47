//! Limits on connections, memory and descriptors, and a daemon without privileges.

use std::time::Duration;

use c_tests::{skip, Daemon, Setup};
use nix::sys::signal::Signal;

use crate::life::{config, cpu_seconds, finish, logged, member, number, program, until};

/// Opens this many connections, and returns the client's output: a line for each failure, then `open N`.
fn open(daemon: &Daemon, count: u32) -> String {
    let done = daemon.client(&program("life/idle.c")).arg(count.to_string()).run();
    done.expect_success().stdout.clone()
}

#[test]
fn a_connection_beyond_the_limit_is_refused_and_the_others_continue() {
    let daemon = Setup::default().config(&config("ipc_clients_max: 4")).start();
    let witness = member(&daemon, &["good", "send=100", "gap_us=500"]);
    // 18 is CS_ERR_NO_RESOURCES
    assert_eq!(open(&daemon, 4), "initialize 18\nopen 3\n");
    assert_eq!(open(&daemon, 3), "open 3\n", "closed connections must no longer count");
    assert!(finish(witness) > 0);
}

/// Users of corosync reported that clients could exhaust the memory.
#[test]
fn a_connection_beyond_the_memory_limit_is_refused_until_memory_is_freed() {
    let daemon = Setup::default().config(&config("ipc_memory_max: 36M; ipc_ring_size: 4M")).start();
    let witness = member(&daemon, &["good", "send=100", "gap_us=500"]);
    let text = open(&daemon, 10);
    let served = number(&text, "open");
    assert!((2..=3).contains(&served) && text.contains("initialize 18\n"), "{text}");
    assert_eq!(number(&open(&daemon, 2), "open"), 2, "closed connections must free their memory");
    assert!(finish(witness) > 0);
}

#[test]
fn a_sender_blocked_by_its_own_backlog_notices_that_the_daemon_is_gone() {
    let daemon = Setup::default().config(&config("ipc_memory_max: 60M")).start();
    let done = daemon.client(&program("life/unread.c")).timeout(Duration::from_secs(30)).run();
    // 6 is CS_ERR_TRY_AGAIN, 2 is CS_ERR_LIBRARY
    assert_eq!(done.expect_success().stdout, "unread: 6\nkilled: 2\na large one: 2\n");
}

#[test]
fn a_file_size_limit_refuses_connections_but_does_not_kill_the_daemon() {
    if !nix::unistd::geteuid().is_root() {
        skip!("dropping capabilities needs root");
    }
    // The shared memory of a connection is a file, so `RLIMIT_FSIZE` applies to it.
    let none = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"];
    let under = |limit: &str| Setup::default().under(&[&["prlimit", limit][..], &none[..]].concat()).start();
    assert_eq!(open(&under("--fsize=65536:unlimited"), 1), "open 1\n", "a soft limit must be raised");
    let mut daemon = under("--fsize=65536:65536");
    // 18 is CS_ERR_NO_RESOURCES
    assert_eq!(open(&daemon, 1), "initialize 18\nopen 0\n");
    logged(&daemon, "shared memory: File too large");
    assert!(daemon.stop().0.success());
}

#[test]
fn a_client_out_of_address_space_gets_cs_err_no_memory_and_keeps_its_connections() {
    let daemon = Daemon::start();
    let limited = daemon.client(&program("life/idle.c")).arg("20").under(&["prlimit", "--as=100000000"]).run();
    let text = &limited.expect_success().stdout;
    // 8 is CS_ERR_NO_MEMORY
    assert!(text.contains("initialize 8\n") && (1..20).contains(&number(text, "open")), "{text}");
}

#[test]
fn with_many_connections_each_may_queue_only_its_quota() {
    let mut daemon = Daemon::start();
    // Returns how many messages a client can queue while `others` further connections are open.
    let mut took = |others: u32| {
        let mut client = daemon.client(&program("life/share.c")).arg(others.to_string()).spawn();
        client.expect_line("ready");
        // A stopped daemon reads nothing, as when other processes have the CPU, so the client fills its whole quota.
        daemon.signal(Signal::SIGSTOP);
        client.say("go");
        let line = client.expect_line("took");
        daemon.signal(Signal::SIGCONT);
        number(&line, "took")
    };
    let (alone, crowded) = (took(0), took(200));
    assert!(alone > 20_000 && (50..1000).contains(&crowded), "queued {alone} alone, {crowded} among 200");
}

/// Users of corosync reported failures when descriptors were unavailable.
#[test]
fn without_descriptors_new_connections_are_refused_without_a_busy_loop() {
    if !nix::unistd::geteuid().is_root() {
        skip!("dropping capabilities needs root");
    }
    // Drop the capabilities too, so that the daemon cannot raise the limit again.
    let limit = ["prlimit", "--nofile=40:40", "setpriv", "--bounding-set=-all", "--inh-caps=-all"];
    let daemon = Setup::default().under(&limit).start();
    let witness = member(&daemon, &["good", "send=100", "gap_us=1000"]);
    let mut many = daemon.client(&program("life/idle.c")).arg("60").timeout(Duration::from_secs(20)).spawn();
    let line = many.expect_line("open");
    let served = number(&line, "open");
    // The client prints its total only after every attempt has been answered; the refused ones get
    // `CS_ERR_NO_RESOURCES`.
    assert!((10..40).contains(&served), "{line}");
    let before = cpu_seconds(daemon.pid());
    std::thread::sleep(Duration::from_secs(1));
    let used = cpu_seconds(daemon.pid()) - before;
    assert!(used < 0.5, "{used} s of CPU time in one second with all descriptors in use");
    drop(many);
    until("connections are accepted again", || open(&daemon, 3) == "open 3\n");
    assert!(finish(witness) > 0);
}

/// Users of corosync reported failures when real-time scheduling or locked memory was unavailable.
#[test]
fn without_privileges_the_daemon_warns_and_serves() {
    if !nix::unistd::geteuid().is_root() {
        skip!("dropping capabilities needs root");
    }
    let text = c_tests::daemon::CONFIG.replace("sched_rr: no", "sched_rr: yes");
    let none = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"];
    let limits = ["prlimit", "--memlock=65536:65536", "--nofile=256:256", "--rtprio=0:0", "--nice=0:0"];
    let mut daemon = Setup::default().config(&text).under(&[&limits[..], &none[..]].concat()).start();
    let first = member(&daemon, &["good", "send=1000", "quiet=1"]);
    let second = member(&daemon, &["good", "send=50000", "gap_us=1000", "quiet=1"]);
    let mut many = daemon.client(&program("life/idle.c")).arg("50").spawn();
    assert_eq!(many.expect_line("open"), "open 50");
    // Keep the load up for a while.
    std::thread::sleep(Duration::from_secs(1));
    assert!(finish(first) > 1000 && finish(second) > 10);
    logged(&daemon, "Could not set scheduling class SCHED_RR");
    logged(&daemon, "Memory is not locked");
    // The daemon falls back from SCHED_RR to a nice level, which is not permitted either.
    logged(&daemon, "Could not set nice level -20");
    let status = std::fs::read_to_string(format!("/proc/{}/status", daemon.pid())).expect("the process runs");
    assert!(status.lines().any(|line| line.split_whitespace().eq(["VmLck:", "0", "kB"])), "{status}");
    assert!(daemon.stop().0.success());
}

#[test]
fn the_daemon_serves_as_an_ordinary_user_with_directories_of_its_own() {
    if !nix::unistd::geteuid().is_root() {
        skip!("switching users needs root");
    }
    use std::os::unix::fs::PermissionsExt;
    let user = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"];
    let mut daemon = Setup::default().under(&user).prepare();
    let dir = daemon.dir().to_owned();
    std::fs::set_permissions(&dir, PermissionsExt::from_mode(0o755)).expect("write access to the test's own files");
    nix::unistd::chown(&dir, Some(65534.into()), Some(65534.into())).expect("root may change the owner");
    // The program must be where that user can read it.
    let copy = dir.join("evensongd");
    install(&c_tests::stage::daemon(), &copy);
    let mut running = c_tests::Program::new(&copy)
        .args(["-f", "-c"])
        .arg(daemon.config_path())
        .under(&user)
        .env("EVENSONG_RUN_DIR", daemon.run_dir())
        .env_remove("NOTIFY_SOCKET")
        .spawn();
    let socket = daemon.run_dir().join("ipc.sock");
    // The socket's file exists a moment before the daemon listens on it.
    let listens = || std::os::unix::net::UnixStream::connect(&socket).is_ok();
    until("it accepts connections", || listens() || running.ended().is_some());
    assert!(running.ended().is_none(), "{}", running.stderr_text());
    // Both root and the daemon's own user can connect.
    daemon.client(&program("harness/hello.c")).run().expect_success();
    let own = c_tests::compile(&c_tests::compile::source("harness/hello.c"), c_tests::Against::Archives);
    let hello = dir.join("hello");
    install(&own, &hello);
    daemon.client(&hello).under(&user).run().expect_success();
    assert!(running.signal(Signal::SIGTERM));
    assert!(running.wait_within(Duration::from_secs(60)).is_some_and(|status| status.success()));
    daemon.kill();
}

/// Copies a program by running `install`. If this process wrote the copy, running it could fail with `ETXTBSY`; see
/// `install` in `access.rs`.
fn install(program: &std::path::Path, copy: &std::path::Path) {
    c_tests::Program::new("install").args(["-m", "0755"]).arg(program).arg(copy).run().expect_success();
}
