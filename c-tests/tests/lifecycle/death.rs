//! What happens when the daemon or a client is killed or frozen.
//!
//! The C programs print error codes as numbers: 1 is `CS_OK`, 2 is `CS_ERR_LIBRARY` and 6 is `CS_ERR_TRY_AGAIN`.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use c_tests::{stage, Daemon, Running, Setup};
use nix::sys::signal::{kill, Signal};
use nix::unistd::Pid;

use crate::life::{config, cpu_seconds, finish, member, program, until};

/// How soon clients must notice a death.
const DETECTION_LIMIT: Duration = Duration::from_secs(2);

/// Users of corosync reported clients that busy-looped or did not detect the daemon's death.
#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_every_kind_of_wait_notices_a_killed_daemon_and_clients_reconnect() {
    c_tests::timed(crate::life::STALL, || {
        let mut daemon = Daemon::start();
        let modes = ["blocked", "polling", "calling", "sending", "zerocopy", "evs", "later"];
        let start =
            |mode: &&str| daemon.client(&program("life/gone.c")).arg(mode).timeout(Duration::from_secs(30)).spawn();
        let mut programs: Vec<Running> = modes.iter().map(start).collect();
        programs.iter_mut().for_each(|program| drop(program.expect_line("ready")));
        // Let all of them reach their waiting call.
        std::thread::sleep(Duration::from_millis(100));
        daemon.kill();
        let killed = Instant::now();
        for (program, mode) in programs.iter_mut().zip(modes) {
            if mode == "later" {
                program.say("now");
            }
            assert_eq!(program.expect_line("gone"), "gone 2", "{mode}");
            assert!(killed.elapsed() < DETECTION_LIMIT, "{mode}: {:?}", killed.elapsed());
        }
        // Without a daemon the clients keep retrying, which must not be a busy loop.
        let before: f64 = programs.iter().map(|program| cpu_seconds(program.pid())).sum();
        std::thread::sleep(Duration::from_millis(500));
        let used = programs.iter().map(|program| cpu_seconds(program.pid())).sum::<f64>() - before;
        assert!(used < 1.0, "{used} s of CPU time in half a second of waiting");
        daemon.restart();
        for (program, mode) in programs.into_iter().zip(modes) {
            let done = program.finish();
            assert!(
                done.code() == Some(0) && done.stdout.contains("again\n"),
                "{mode}: {}{}",
                done.stdout,
                done.stderr
            );
        }
    });
}

/// Users of corosync reported that calls to a stopped daemon busy-looped or never returned.
#[test]
fn calls_wait_for_a_frozen_daemon_without_spinning_and_then_succeed() {
    let mut daemon = Daemon::start();
    let mut programs = frozen(&mut daemon);
    let before: f64 = programs.iter().map(|program| cpu_seconds(program.pid())).sum();
    std::thread::sleep(Duration::from_secs(2));
    let used = programs.iter().map(|program| cpu_seconds(program.pid())).sum::<f64>() - before;
    assert!(used < 0.1, "{used} s of CPU time in two seconds of waiting");
    daemon.signal(Signal::SIGCONT);
    for program in &mut programs {
        let codes = program.expect_line("codes");
        assert!(codes == "codes 1 1" || codes == "codes 1 1 node 1 members 1", "{codes}");
    }
}

#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_calls_that_wait_for_a_frozen_daemon_fail_when_it_is_killed() {
    c_tests::timed(crate::life::STALL, || {
        let mut daemon = Daemon::start();
        let mut programs = frozen(&mut daemon);
        // Let the clients reach their calls.
        std::thread::sleep(Duration::from_millis(300));
        daemon.kill();
        let killed = Instant::now();
        for program in &mut programs {
            let codes = program.expect_line("codes");
            // The second call of a client that was not connected is `evs_initialize`, which returns `CS_ERR_TRY_AGAIN`
            // if there is no daemon.
            assert!(codes.starts_with("codes 2 2") || codes == "codes 2 6", "{codes}");
            assert!(killed.elapsed() < DETECTION_LIMIT, "{:?}", killed.elapsed());
        }
    });
}

/// Starts ten clients, freezes the daemon, and lets each client make two calls. The first five clients connect only in
/// those calls; the others were connected before the freeze.
fn frozen(daemon: &mut Daemon) -> Vec<Running> {
    let mut programs: Vec<Running> = (0..10)
        .map(|number| {
            let kind = if number < 5 { "fresh" } else { "connected" };
            let client = daemon.client(&program("life/frozen.c")).arg(kind).arg(number.to_string());
            client.timeout(Duration::from_secs(30)).spawn()
        })
        .collect();
    programs.iter_mut().for_each(|program| drop(program.expect_line("ready")));
    daemon.signal(Signal::SIGSTOP);
    // Let the signal take effect.
    std::thread::sleep(Duration::from_millis(50));
    programs.iter_mut().for_each(|program| program.say("go"));
    for program in &mut programs[5..] {
        assert_eq!(program.expect_line("readable"), "readable 0", "an idle descriptor must not be readable");
    }
    programs
}

#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_a_killed_client_is_reported_as_procdown_at_once() {
    c_tests::timed(crate::life::STALL, || {
        let daemon = Daemon::start();
        let mut watcher = member(&daemon, &["pair"]);
        for args in [&["pair"][..], &["pair", "send=1000", "quiet=1"], &["pair", "deaf=1"]] {
            let mut victim = member(&daemon, args);
            let pid = victim.pid();
            assert_eq!(watcher.expect_line("member"), format!("member {pid}"));
            assert!(victim.signal(Signal::SIGKILL));
            let killed = Instant::now();
            assert_eq!(watcher.expect_line("left"), format!("left {pid} 5"), "expected CPG_REASON_PROCDOWN (5)");
            assert!(killed.elapsed() < Duration::from_secs(1), "{:?}", killed.elapsed());
        }
        // A client that finalizes without `cpg_leave` is also reported with `CPG_REASON_PROCDOWN`, as in corosync. The
        // messages that it sent before are delivered.
        let exiting = member(&daemon, &["pair", "send=100", "count=500"]);
        let pid = exiting.pid();
        watcher.expect_line("member");
        assert_eq!(finish(exiting), 500);
        assert_eq!(watcher.expect_line("left"), format!("left {pid} 5"));
    });
}

#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_busy_members_that_die_together_are_removed_promptly() {
    c_tests::timed(crate::life::STALL, || {
        let daemon = Daemon::start();
        let mut watcher = member(&daemon, &["busy"]);
        for round in 0..8 {
            let flood = ["busy", "send=60000", "quiet=1"];
            let mut victims = [member(&daemon, &flood), member(&daemon, &flood)];
            for _ in &victims {
                watcher.expect_line("member");
            }
            // At some moments, flow control blocks one victim until the other has read its messages. Vary the moment of
            // the kill, so that the rounds can hit such a moment too.
            std::thread::sleep(Duration::from_millis(200 + round * 30));
            let killed = Instant::now();
            assert!(victims.iter_mut().all(|victim| victim.signal(Signal::SIGKILL)));
            for _ in &victims {
                watcher.expect_line("left");
            }
            assert!(killed.elapsed() < DETECTION_LIMIT, "{:?}", killed.elapsed());
        }
    });
}

#[test]
fn a_pause_of_the_whole_machine_disconnects_no_member() {
    let mut daemon = Setup::default().config(&config("reader_timeout_ms: 300")).start();
    let flood = ["still", "send=60000", "quiet=1"];
    let mut members = [member(&daemon, &flood), member(&daemon, &flood), member(&daemon, &flood)];
    for _ in 0..6 {
        // Let the members send.
        std::thread::sleep(Duration::from_millis(150));
        assert!(members.iter_mut().all(|member| member.signal(Signal::SIGSTOP)));
        daemon.signal(Signal::SIGSTOP);
        // Longer than the reader timeout.
        std::thread::sleep(Duration::from_millis(600));
        daemon.signal(Signal::SIGCONT);
        // The daemon resumes before its clients.
        std::thread::sleep(Duration::from_millis(50));
        assert!(members.iter_mut().all(|member| member.signal(Signal::SIGCONT)));
    }
    assert!(members.into_iter().map(finish).all(|sent| sent > 0));
}

/// Users of corosync reported that shared memory leaked after a client or the daemon had died.
#[test]
fn dead_clients_and_daemons_leave_nothing_behind() {
    let mut daemon = Daemon::start();
    let before = (shared_memory(), daemon.descriptors());
    let idle = program("life/idle.c");
    for round in 0..60 {
        let mut client = member(&daemon, &["leftover", "send=500", "count=20", "quiet=1"]);
        match round % 3 {
            0 => drop(client.finish().expect_success()),
            1 => assert!(client.signal(Signal::SIGKILL)),
            _ => assert!(client.signal(Signal::SIGTERM)),
        }
    }
    until("all descriptors are closed", || daemon.descriptors() <= before.1);
    assert_eq!(shared_memory(), before.0);
    let mut clients = daemon.client(&idle).args(["15", "5"]).spawn();
    clients.expect_line("open 20");
    daemon.kill();
    daemon.restart();
    assert!(clients.finish().code().is_some());
    assert_eq!(shared_memory(), before.0);
    until("the new daemon has no more descriptors than the first", || daemon.descriptors() <= before.1);
    // Options that do not start a daemon leave nothing behind either.
    let run = daemon.dir().join("other");
    for option in ["-v", "-X"] {
        daemon.program_line().arg(option).env("EVENSONG_RUN_DIR", &run).run();
        assert!(!run.exists(), "{option} made a directory");
    }
}

/// The names of the files in `/dev/shm`.
fn shared_memory() -> BTreeSet<String> {
    let entries = std::fs::read_dir("/dev/shm").into_iter().flatten().flatten();
    let names = entries.map(|entry| entry.file_name().to_string_lossy().into_owned());
    // Leave out the `qb-` files: they belong to corosync, which another test may be running.
    names.filter(|name| !name.starts_with("qb-")).collect()
}

#[test]
fn two_daemons_on_one_host_are_independent() {
    let (mut first, second) = (Daemon::start(), Daemon::start());
    let here = member(&first, &["same", "send=200", "gap_us=500"]);
    let there = member(&second, &["same", "send=200", "gap_us=500"]);
    // Let both members send.
    std::thread::sleep(Duration::from_millis(300));
    first.kill();
    let alone = here.finish();
    assert!(alone.stdout.contains("error 2 "), "{}", alone.stdout);
    let done = there.finish();
    done.expect_success();
    assert!(done.stdout.contains("others 0 wrong 0"), "{}", done.stdout);
}

#[test]
fn a_stopped_client_stays_a_member_and_resumes() {
    let daemon = Daemon::start();
    let mut watcher = member(&daemon, &["nap"]);
    let mut sleeper = member(&daemon, &["nap", "send=100", "gap_us=1000"]);
    let pid = Pid::from_raw(sleeper.pid() as i32);
    assert!(sleeper.signal(Signal::SIGSTOP));
    // The member stays stopped for a while.
    std::thread::sleep(Duration::from_millis(1500));
    kill(pid, Signal::SIGCONT).expect("the process exists");
    assert!(finish(sleeper) > 0);
    // `cpg_finalize` returns before the leave is delivered, so the watcher may not have seen it yet.
    watcher.expect_line("left");
    let done = watcher.finish();
    assert_eq!(done.stdout.matches("left").count(), 1, "{}", done.stdout);
}

#[test]
fn commands_report_a_hung_daemon() {
    let mut daemon = Daemon::start();
    daemon.signal(Signal::SIGSTOP);
    let commands =
        ["bin/evensong status", "sbin/corosync-quorumtool -s", "sbin/corosync-cfgtool -s", "sbin/corosync-cmapctl"];
    let start = |line: &&str| {
        let mut words = line.split(' ');
        let program = stage::usr().join(words.next().expect("a name"));
        daemon.client(&program).args(words).timeout(Duration::from_secs(30)).spawn()
    };
    let running: Vec<Running> = commands.iter().map(start).collect();
    for (command, running) in commands.iter().zip(running) {
        let done = running.finish();
        assert!(
            done.code() == Some(1) && done.stderr.contains("is not responding: it is stopped or hung"),
            "{command}: {done:?}"
        );
    }
    daemon.signal(Signal::SIGCONT);
}
