//! What fencing and its diagnosis rely on: watchdog timing, resident code, and a blackbox after a crash.

use std::fs;
use std::os::unix::process::ExitStatusExt;
use std::time::Duration;

use c_tests::compile::{compile_as, source};
use c_tests::daemon::CONFIG;
use c_tests::{skip, stage, Daemon, Program, Setup};
use nix::sys::signal::Signal::{SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGWINCH};

use crate::life::{logged, member, program, until};

/// A daemon whose event loop fails on SIGWINCH, in the way that `fault` names (see `c/life/fault.c`).
fn faulty(fault: &str) -> Setup {
    let shim = compile_as(&source("life/fault.c"), "shared", |command| _ = command.args(["-shared", "-fPIC"]));
    Setup::default().env("LD_PRELOAD", shim).env("FAULT", fault).under(&["prlimit", "--core=0", "--stack=8388608"])
}

/// Starts a daemon with a plain file as its watchdog.
fn with_watchdog(setup: Setup, config: &str) -> Daemon {
    let config = format!("{config}resources {{\n  watchdog_device: @DIR@/watchdog\n  watchdog_timeout: 2\n}}\n");
    let mut daemon = setup.config(&config).prepare();
    fs::write(daemon.dir().join("watchdog"), "").expect("write");
    daemon.restart();
    until("the first keepalive", || keepalives(&daemon) > 0);
    daemon
}

/// The number of keepalives so far. Each adds one byte to the watchdog file.
fn keepalives(daemon: &Daemon) -> u64 {
    fs::metadata(daemon.dir().join("watchdog")).expect("the file").len()
}

#[test]
fn keepalives_stop_as_soon_as_the_loop_hangs() {
    let dir = tempfile::tempdir().expect("a directory");
    let resume = dir.path().join("resume");
    let mut daemon = with_watchdog(faulty(&resume.to_string_lossy()), CONFIG);
    daemon.signal(SIGWINCH);
    logged(&daemon, "hanging");
    // Before each keepalive, the watchdog thread checks that the loop responds. The loop may have responded just before
    // it hung, so one more keepalive may follow.
    let limit = keepalives(&daemon) + 1;
    logged(&daemon, "The event loop is stalled");
    std::thread::sleep(Duration::from_millis(1100));
    assert!(keepalives(&daemon) <= limit, "{} keepalives, at most {limit} expected", keepalives(&daemon));
    fs::write(resume, "").expect("write");
    until("keepalives resume", || keepalives(&daemon) > limit);
}

#[test]
fn the_watchdog_thread_has_the_scheduling_class_of_the_loop() {
    if Program::new("chrt").args(["-r", "99", "true"]).run().code() != Some(0) {
        skip!("real-time scheduling is not permitted");
    }
    let daemon = with_watchdog(Setup::default(), &CONFIG.replace("sched_rr: no", "sched_rr: yes"));
    for name in ["(evensongd)", "(watchdog)"] {
        let tasks = fs::read_dir(format!("/proc/{}/task", daemon.pid())).expect("its threads").flatten();
        let mut stats = tasks.filter_map(|task| fs::read_to_string(task.path().join("stat")).ok());
        // Of the fields in `stat`, 39 and 40 (counted from 0) are rt_priority and policy; policy 2 is `SCHED_RR`.
        let stat = stats.find(|stat| stat.contains(name)).expect("the thread");
        assert_eq!(stat.split(' ').collect::<Vec<_>>()[39..41], ["99", "2"], "priority and policy of {name}");
    }
}

/// Whether processes of this test may lock any amount of memory, whatever their limit.
fn has_cap_ipc_lock() -> bool {
    Program::new(program("life/lock.c"))
        .env("LD_LIBRARY_PATH", stage::lib())
        .under(&["prlimit", "--memlock=0"])
        .run()
        .code()
        == Some(0)
}

/// A container may have this capability, but not the one that raises the limit.
#[test]
fn cap_ipc_lock_alone_locks_all_memory() {
    if !has_cap_ipc_lock() {
        skip!("locking memory needs CAP_IPC_LOCK");
    }
    let alone = ["prlimit", "--memlock=65536", "setpriv", "--bounding-set=-all,+ipc_lock", "--inh-caps=-all"];
    let daemon = Setup::default().under(&alone).start();
    let _client = member(&daemon, &["group"]);
    let smaps = fs::read_to_string(format!("/proc/{}/smaps", daemon.pid())).expect("its mappings");
    for name in ["[heap]", "[stack]", "/memfd:"] {
        let flags = smaps.lines().skip_while(|line| !line.contains(name)).find(|line| line.starts_with("VmFlags:"));
        assert!(flags.is_some_and(|flags| flags.contains(" lo ")), "{name}: {flags:?}\n{}", daemon.log());
    }
}

/// Otherwise a failure path could need code from a stalled disk.
#[test]
fn code_and_libraries_are_resident_and_locked() {
    if !has_cap_ipc_lock() {
        skip!("locking memory needs CAP_IPC_LOCK");
    }
    let daemon = Daemon::start();
    let smaps = fs::read_to_string(format!("/proc/{}/smaps", daemon.pid())).expect("its mappings");
    let (mut mapping, mut size, mut checked) = (None, "", 0);
    for line in smaps.lines() {
        match (&line.split_whitespace().collect::<Vec<_>>()[..], mapping) {
            ([range, access, .., path], _) if range.contains('-') => {
                let is_program = path.ends_with("/evensongd") || path.contains(".so.");
                mapping = (is_program && access.starts_with('r')).then_some(line);
            }
            (["Size:", kib, _], _) => size = kib,
            (["Rss:", kib, _], Some(mapping)) => assert_eq!(*kib, size, "{mapping}"),
            (["VmFlags:", flags @ ..], Some(mapping)) => {
                // The flag `lo` marks a locked mapping.
                assert!(flags.contains(&"lo"), "{mapping}: {line}");
                checked += 1;
            }
            _ => {}
        }
    }
    assert!(checked >= 6, "{smaps}");
}

#[test]
fn fatal_signals_leave_a_blackbox() {
    // If `fault` is empty, the test sends the fatal signal itself. Otherwise SIGWINCH triggers the named fault.
    let sent = [SIGABRT, SIGSEGV, SIGBUS, SIGILL, SIGFPE].map(|signal| ("", signal));
    for (fault, signal) in sent.into_iter().chain([("abort", SIGABRT), ("null", SIGSEGV), ("overflow", SIGSEGV)]) {
        let mut daemon = faulty(fault).start();
        // Wait until the daemon has logged its start. A fault inside a log call would leave the log's lock held, and
        // the crash report needs that lock.
        logged(&daemon, "Ready for clients");
        let state = format!("/proc/{}/stat", daemon.pid());
        until("the event loop sleeps", || fs::read_to_string(&state).is_ok_and(|stat| stat.contains(") S ")));
        daemon.signal(if fault.is_empty() { signal } else { SIGWINCH });
        assert_eq!(daemon.wait().signal(), Some(signal as i32), "{fault}");
        let shown = Program::new(stage::usr().join("bin/corosync-blackbox")).arg(daemon.dir().join("fdata")).run();
        let cause = format!("Fatal signal {signal}");
        assert!(shown.stdout.contains("Ready for clients") && shown.stdout.contains(&cause), "{fault}: {shown:?}");
        logged(&daemon, &cause);
    }
}

#[test]
fn a_stalled_disk_does_not_keep_a_crashed_daemon_alive() {
    let crashed = [SIGWINCH, SIGSEGV].map(|signal| {
        let mut daemon = faulty("null").start();
        // The daemon writes its blackbox under a temporary name that contains the time. Create a FIFO under each such
        // name for the next minute. Opening one blocks, like a stalled disk.
        let block = "cd \"$0\" && seq -f '%g seconds' 0 60 | date -f - +.fdata-%FT%T-$1 | xargs mkfifo";
        Program::new("sh").args(["-c", block]).arg(daemon.dir()).arg(daemon.pid().to_string()).run().expect_success();
        daemon.signal(signal);
        daemon
    });
    for mut daemon in crashed {
        assert_eq!(daemon.wait().signal(), Some(SIGSEGV as i32));
        assert!(!daemon.dir().join("fdata").exists());
    }
}
