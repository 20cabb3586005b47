//! Clients that bypass the library and write invalid data into the socket, or into the shared memory while the daemon
//! reads it. Such a client loses its own connection, and no other client is affected.
//!
//! Users of corosync reported shared memory that was truncated under the daemon, so the tests attempt that too. The
//! invalid data comes from a fixed seed; set `EVENSONG_SEED` to choose another.

mod life;

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use c_tests::{Daemon, Running, Setup};
use life::{config, finish, member, program, seed, until};

/// The limit on the daemon's resident memory with a few clients, whatever they do, in KiB.
const RESIDENT_MAX: u64 = 200 << 10;

fn start() -> Daemon {
    Setup::default().config(&config("reader_timeout_ms: 300")).start()
}

/// Starts a misbehaving client. The program fails if the daemon does not react as it must.
fn attack(daemon: &Daemon, name: &str, args: &[&str]) -> Running {
    daemon.client(&program(name)).args(args).timeout(Duration::from_secs(60)).spawn()
}

/// Lines that the daemon wrote about clients.
fn lines_about_clients(daemon: &Daemon) -> usize {
    daemon.log().lines().filter(|line| line.contains("[IPC")).count()
}

#[test]
fn invalid_handshakes_are_refused_without_leaks() {
    let daemon = start();
    let witness = member(&daemon, &["good", "send=300", "gap_us=500"]);
    let descriptors = daemon.descriptors();
    let seed = seed().to_string();
    let done = attack(&daemon, "hostile/handshake.c", &[&seed, "30"]).finish();
    assert_eq!(done.code(), Some(0), "seed {seed}\n{}{}", done.stdout, done.stderr);
    until("the descriptors are closed", || daemon.descriptors() <= descriptors);
    assert!(finish(witness) > 0);
    // Each of the 30 rounds makes five connections that merit a log line, 150 in all. The daemon logs only a few such
    // lines per second, and counts the rest.
    assert!(lines_about_clients(&daemon) < 100, "{}", daemon.log());
    assert!(daemon.resident_kib() < RESIDENT_MAX);
}

#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_silent_connections_do_not_lock_out_other_clients() {
    c_tests::timed(life::STALL, || {
        let daemon = start();
        let socket = daemon.run_dir().join("ipc.sock");
        let connect = |_| std::os::unix::net::UnixStream::connect(&socket).expect("a listening socket");
        let _silent: Vec<_> = (0..400).map(connect).collect();
        let began = Instant::now();
        let done = daemon.client(&program("life/idle.c")).arg("5").run();
        assert_eq!(done.stdout, "open 5\n", "{}", daemon.log());
        assert!(began.elapsed() < Duration::from_secs(2), "it took {:?}", began.elapsed());
    });
}

#[test]
#[cfg_attr(not(feature = "timed"), ignore = "needs an idle host: make test-timed")]
fn timed_a_flood_of_connections_does_not_starve_clients() {
    c_tests::timed(life::STALL, || {
        const FLOOD: Duration = Duration::from_secs(10);
        // Lower the daemon's priority. On a machine with few CPUs it would otherwise accept connections faster than
        // they arrive.
        let daemon = Setup::default().config(&config("reader_timeout_ms: 4000")).under(&["nice", "-n", "5"]).start();
        let socket = daemon.run_dir().join("ipc.sock");
        let witness = member(&daemon, &["good", "send=100"]);
        let (began, done) = (Instant::now(), AtomicBool::new(false));
        std::thread::scope(|scope| {
            for _ in 0..8 {
                scope.spawn(|| {
                    while !done.load(Ordering::Relaxed) && began.elapsed() < FLOOD {
                        let _connection = std::os::unix::net::UnixStream::connect(&socket);
                    }
                });
            }
            std::thread::sleep(Duration::from_secs(1));
            assert!(finish(witness) > 0);
            done.store(true, Ordering::Relaxed);
        });
        assert!(began.elapsed() < FLOOD, "the client was not served until the flood ended");
    });
}

#[test]
fn corrupting_shared_memory_costs_only_the_writers_connection() {
    // Each round uses one connection. That makes six rounds for each of the 15 kinds of corruption in `scribble.c`.
    const ROUNDS: usize = 90;
    let mut daemon = start();
    let small = member(&daemon, &["good", "send=100", "gap_us=300", "quiet=1"]);
    let large = member(&daemon, &["good", "send=60000", "gap_us=5000", "quiet=1"]);
    let (descriptors, seed) = (daemon.descriptors(), seed());
    let done = attack(&daemon, "hostile/scribble.c", &[&seed.to_string(), &ROUNDS.to_string(), "good"]).finish();
    assert_eq!(done.code(), Some(0), "{}{}\n{}", done.stdout, done.stderr, daemon.log());
    assert!(daemon.resident_kib() < RESIDENT_MAX, "{} KiB", daemon.resident_kib());
    until("the descriptors are closed", || daemon.descriptors() <= descriptors);
    assert!(finish(small) > 100 && finish(large) > 10);
    let lines = lines_about_clients(&daemon);
    assert!(lines <= ROUNDS, "{lines} lines for {ROUNDS} connections:\n{}", daemon.log());
    assert!(daemon.stop().0.success(), "{}", daemon.log());
}

#[test]
fn several_clients_that_corrupt_shared_memory_do_not_stop_the_others() {
    let mut daemon = start();
    let witness = member(&daemon, &["good", "send=1000", "gap_us=1000", "quiet=1"]);
    let apart = member(&daemon, &["apart", "send=1000", "gap_us=1000", "quiet=1"]);
    let seeds: Vec<String> = (1..=3).map(|number| (seed() ^ number << 40).to_string()).collect();
    let attacks = seeds.iter().map(|seed| attack(&daemon, "hostile/scribble.c", &[seed, "60", "good"]));
    for attack in attacks.collect::<Vec<_>>() {
        let done = attack.finish();
        assert_eq!(done.code(), Some(0), "{}{}\n{}", done.stdout, done.stderr, daemon.log());
    }
    assert!(finish(witness) > 10 && finish(apart) > 10);
    assert!(daemon.stop().0.success(), "{}", daemon.log());
}

#[test]
fn the_queue_of_a_client_that_has_exited_does_not_hold_up_the_others() {
    let daemon = start();
    let done = daemon.client(&program("life/leaver.c")).arg(daemon.pid().to_string()).run();
    done.expect_success();
    assert_eq!(done.stdout, "parent\nchild\n");
}
