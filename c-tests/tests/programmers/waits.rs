//! A stopped replica or a frozen daemon delays no call of `evensong-client` beyond the call's timeout.

use std::os::fd::AsRawFd;
use std::os::unix::net::UnixStream;
use std::time::{Duration, Instant};

use c_tests::lab::{Engine, Lab};
use evensong_client::{Daemon, Error, Group, Map, Member, OnLoss, Replica, ReplicaOptions, Wait};
use evensong_proto::SOCKET_NAME;
use nix::sys::signal::Signal;
use nix::sys::socket::{bind, listen, socket, AddressFamily, Backlog, SockFlag, SockType, UnixAddr};

use crate::groups::tight;
use crate::replicas::Journal;
use crate::{config, on, single, while_stopped, TIMEOUT};

const SHORT: Duration = Duration::from_millis(300);

fn join(daemon: &Daemon) -> Replica<Journal> {
    Replica::join_with(daemon, "journal", Journal::default(), ReplicaOptions::new(|_| OnLoss::Continue))
        .expect("a replica")
}

/// Starts a cluster with these further settings. Returns it together with one ready replica on each node.
fn replicas(nodes: usize, settings: &str) -> Option<(Lab, Vec<Replica<Journal>>)> {
    let lab = Lab::new(nodes)?;
    lab.configure(config().section(&format!("evensong {{\n{settings}\n}}")));
    lab.form(&vec![Engine::Evensong; nodes]);
    let replicas = Vec::from_iter((1..=nodes).map(|node| join(&on(&lab, node))));
    replicas.iter().for_each(|replica| assert_eq!(replica.wait_until_ready(TIMEOUT), Ok(())));
    lab.wait_until("one view", || replicas.iter().all(|replica| replica.status().members.len() == nodes));
    Some((lab, replicas))
}

#[test]
fn one_replica_restarts_while_another_is_stopped() {
    let Some((lab, mut replicas)) = replicas(5, "") else { return };
    replicas.truncate(4);
    // Stop the replica on node 1. It would otherwise be the donor, which sends its state to the restarted replica.
    while_stopped(&lab, &replicas[0], || {
        let restarted = join(&on(&lab, 5));
        assert_eq!((restarted.update(b"a"), replicas[1].update(b"b")), (Ok(1), Ok(2)));
        assert_eq!(Vec::from_iter(restarted.status().members.iter().map(|id| id.node)), [2, 3, 4, 5]);
    });
    assert_eq!(replicas[0].read(|journal| journal.bytes.clone()), Ok(b"ab".to_vec()));
}

#[test]
fn a_stopped_replica_is_disconnected_instead_of_blocking_the_senders() {
    for (setting, limit) in [("", Duration::from_secs(1)), ("replica_timeout_ms: 4000", Duration::from_secs(4))] {
        let limits = format!("reader_backlog_soft: 8M\nreader_timeout_ms: 600000\n{setting}");
        let Some((lab, replicas)) = replicas(3, &limits) else { return };
        let (start, update) = (Instant::now(), vec![7; 500_000]);
        // The replica on node 3 is stopped while the closure runs, because `read_local` holds the lock of its state.
        replicas[2].read_local(|_| (0..60).for_each(|_| _ = replicas[0].update(&update).expect("a majority")));
        assert!(start.elapsed() >= limit, "{:?}", start.elapsed());
        lab.node(3).wait_for_log("(evensong.replica_timeout_ms)");
        lab.wait_until("the replica is disconnected", || {
            replicas[2].wait_until_ready(Duration::ZERO) == Err(Error::Disconnected)
        });
    }
}

#[test]
fn an_error_names_the_replicas_that_it_waits_for() {
    let Some((_lab, mut replicas)) = replicas(2, "") else { return };
    replicas.iter_mut().for_each(|replica| replica.set_timeout(SHORT));
    let stopped = Member { node: 2, pid: std::process::id() };
    replicas[1].read_local(|_| {
        assert_eq!(replicas[1].read(|_| ()), Err(Error::Unavailable(Wait::State)));
        assert_eq!(replicas[1].read_with_version(|_, _| ()), Err(Error::Unavailable(Wait::State)));
        assert_eq!(replicas[0].update(b"sent"), Err(Error::UnknownOutcome));
        let error = replicas[0].read(|_| ()).expect_err("no majority answers");
        assert_eq!(error, Error::Unavailable(Wait::Replicas(vec![stopped])));
        assert!(error.to_string().contains(&format!("process {} on node 2", stopped.pid)), "{error}");
    });
}

#[test]
fn every_call_to_a_frozen_daemon_times_out() {
    // `patient` keeps the default timeout, whereas calls through `daemon` time out after 2 s.
    let (mut running, patient) = tight();
    let daemon = patient.clone().with_timeout(Duration::from_secs(2));
    let (map, group) = (Map::configuration(&daemon).expect("a map"), Group::join(&daemon, "g").expect("a group"));
    let (mut replica, full) = (join(&patient), Group::join(&daemon, "full").expect("a group"));
    assert_eq!(replica.update(b"before"), Ok(6));
    replica.set_timeout(SHORT);
    running.signal(Signal::SIGSTOP);
    std::thread::scope(|scope| {
        let calls = [
            scope.spawn(|| map.get("totem.version").map(drop)),
            scope.spawn(|| group.leave()),
            scope.spawn(|| daemon.ring().map(drop)),
            scope.spawn(|| loop {
                full.send(&[0; 10_000])?;
            }),
        ];
        assert_eq!(calls.map(|call| call.join().expect("no panic")), [const { Err(Error::Timeout) }; 4]);
    });
    assert_eq!(replica.read(|_| ()), Err(Error::Unavailable(Wait::Daemon)));
    assert_eq!(replica.update(b" frozen"), Err(Error::UnknownOutcome));
    running.signal(Signal::SIGCONT);
    assert_eq!(map.get("totem.cluster_name").expect("the late reply is skipped").and_then(|it| it.as_u64()), None);
    replica.set_timeout(TIMEOUT);
    assert_eq!(replica.read(|journal| journal.bytes.clone()), Ok(b"before frozen".to_vec()));
}

#[test]
fn a_connect_times_out_when_the_backlog_is_full() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join(SOCKET_NAME);
    let listener = socket(AddressFamily::Unix, SockType::Stream, SockFlag::SOCK_CLOEXEC, None).expect("a socket");
    bind(listener.as_raw_fd(), &UnixAddr::new(&path).expect("a short path")).expect("a new path");
    listen(&listener, Backlog::new(0).expect("a backlog")).expect("a bound socket");
    let _waiting = UnixStream::connect(&path).expect("space in the listen backlog");
    assert_eq!(Daemon::at(directory.path()).with_timeout(SHORT).node_id(), Err(Error::Timeout));
}

#[test]
fn a_submission_waits_for_queue_space_only_until_its_timeout() {
    let (_running, daemon) = single();
    let mut replica = join(&daemon);
    replica.set_timeout(SHORT);
    replica.read_local(|_| {
        let start = Instant::now();
        let error = std::iter::repeat_with(|| replica.submit(b"x")).find_map(Result::err);
        assert!(matches!(error, Some(Error::Unavailable(_))) && start.elapsed() >= SHORT, "{error:?}");
    });
}
