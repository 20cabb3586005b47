//! Tests `Replica` on real daemons, including failures of the application's code and of the donor, the replica that
//! sends its snapshot to a joining one.

#![expect(deprecated, reason = "these tests are programs of release 0.3.0, which must keep working")]

use std::io;
use std::os::unix::fs::symlink;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::Arc;
use std::time::Duration;

use c_tests::lab::Lab;
use evensong_client::{Daemon, Error, Group, Map, Replica, State, Value};
use evensong_proto::SOCKET_NAME;

use crate::{cluster, on, single, TIMEOUT};

/// Controls a journal's snapshots. They fail while `fails` is 1, and are corrupt while `garbles` is 1. `taken` counts
/// the attempts to take one.
#[derive(Default)]
pub struct Script {
    fails: AtomicUsize,
    garbles: AtomicUsize,
    taken: AtomicUsize,
}

/// A replicated state that appends every update to a byte string.
#[derive(Default)]
pub struct Journal {
    pub bytes: Vec<u8>,
    script: Arc<Script>,
}

impl Journal {
    pub fn with(bytes: Vec<u8>) -> Journal {
        Journal { bytes, ..Journal::default() }
    }
}

impl State for Journal {
    type Output = usize;

    fn apply(&mut self, update: &[u8]) -> usize {
        assert!(update != b"panic", "a panic that the test requested");
        self.bytes.extend_from_slice(update);
        self.bytes.len()
    }

    fn snapshot(&self) -> io::Result<Vec<u8>> {
        self.script.taken.fetch_add(1, Ordering::Relaxed);
        if self.script.fails.load(Ordering::Relaxed) > 0 {
            return Err(io::Error::other("disk full"));
        }
        Ok([&self.bytes[..], if self.script.garbles.load(Ordering::Relaxed) > 0 { b"?" } else { b"." }].concat())
    }

    fn restore(snapshot: Vec<u8>) -> io::Result<Journal> {
        let bytes = snapshot.strip_suffix(b".").ok_or_else(|| io::Error::other("no end mark"))?.to_vec();
        Ok(Journal { bytes, ..Journal::default() })
    }
}

fn join(lab: &Lab, node: usize, initial: Journal) -> Replica<Journal> {
    Replica::join(&on(lab, node), "journal", initial).expect("a replica")
}

/// Starts replicas on nodes 1 and 2, and waits until they are ready. The first is the donor: it starts with `bytes`,
/// and the returned script controls its snapshots.
fn pair(lab: &Lab, bytes: Vec<u8>) -> (Replica<Journal>, Replica<Journal>, Arc<Script>) {
    let script = Arc::new(Script::default());
    let first = join(lab, 1, Journal { bytes, script: Arc::clone(&script) });
    assert_eq!(first.update(b"alone"), Err(Error::NoQuorum));
    let second = join(lab, 2, Journal { bytes: b"not the lowest".to_vec(), ..Journal::default() });
    assert_eq!([&first, &second].map(|replica| replica.wait_until_ready(TIMEOUT)), [Ok(()), Ok(())]);
    (first, second, script)
}

fn contents(replica: &Replica<Journal>) -> Vec<u8> {
    assert_eq!(replica.wait_until_ready(TIMEOUT), Ok(()));
    replica.read(|journal| journal.bytes.clone()).expect("a majority")
}

#[test]
fn a_failed_snapshot_or_restore_is_reported_and_retried() {
    let Some(lab) = cluster() else { return };
    let (first, _second, script) = pair(&lab, b"initial".to_vec());
    for (switch, reason) in [(&script.fails, "snapshot: disk full"), (&script.garbles, "restore: no end mark")] {
        switch.store(1, Ordering::Relaxed);
        let third = join(&lab, 3, Journal::default());
        assert_eq!(third.update(b"never"), Err(Error::Transfer(reason.into())));
        lab.wait_until("the status names it", || third.status().retrying == Some(Error::Transfer(reason.into())));
        assert!(first.update(b"+").is_ok() && third.read_local(|journal| journal.bytes.is_empty()));
        switch.store(0, Ordering::Relaxed);
        assert_eq!((contents(&third), third.status().retrying), (contents(&first), None));
    }
    assert_eq!(contents(&first), b"initial++");
}

#[test]
fn updates_continue_during_a_transfer_and_another_donor_takes_over() {
    let Some(lab) = cluster() else { return };
    let (first, second, script) = pair(&lab, vec![7; 8 << 20]);
    assert!(first.update(b"+").is_ok());
    lab.uplink(1).shape(20, c_tests::lab::DEEP_QUEUE);
    let taken = script.taken.load(Ordering::Relaxed);
    let third = join(&lab, 3, Journal::default());
    lab.wait_until("a snapshot", || script.taken.load(Ordering::Relaxed) > taken);
    assert!(second.update(b"during").is_ok() && third.wait_until_ready(Duration::ZERO) == Err(Error::Timeout));

    drop(first);
    assert!(second.update(b"after").is_ok());
    let expected = [&vec![7; 8 << 20][..], b"+duringafter"].concat();
    assert!([&second, &third].map(contents) == [&expected[..]; 2]);
}

#[test]
fn a_change_of_membership_under_load_fails_no_update_and_needs_one_snapshot() {
    let Some(lab) = cluster() else { return };
    let (first, second, script) = pair(&lab, Vec::new());
    let (mut pending, mut third) = (Vec::new(), None);
    for number in 0..20_000u32 {
        pending.push(second.submit(&number.to_le_bytes()).expect("a replica"));
        match number {
            5000 => third = Some(join(&lab, 3, Journal::default())),
            12_000 => assert_eq!(third.take().map(|third| third.wait_until_ready(TIMEOUT)), Some(Ok(()))),
            _ => {}
        }
    }
    assert!(pending.into_iter().zip(1..).all(|(pending, count)| pending.wait() == Ok(4 * count)));
    assert!(contents(&first) == Vec::from_iter((0..20_000u32).flat_map(u32::to_le_bytes)));
    // One snapshot was for the second replica, in `pair`, and one for the third.
    assert_eq!(script.taken.load(Ordering::Relaxed), 2);
}

#[test]
fn calls_time_out_if_the_majority_depends_on_a_silent_member() {
    let Some(lab) = cluster() else { return };
    let (mut first, second, _) = pair(&lab, Vec::new());
    drop(second);
    lab.wait_until("a refusal", || first.wait_until_ready(Duration::ZERO) == Err(Error::NoQuorum));
    let silent = Group::join(&on(&lab, 3), "replica:journal").expect("a group");
    lab.wait_until("a new view", || first.wait_until_ready(Duration::ZERO) == Err(Error::Timeout));
    first.set_timeout(Duration::from_millis(200));
    assert_eq!(first.update(b"lost"), Err(Error::Timeout));
    drop(silent);
    let _others = [2, 3].map(|node| join(&lab, node, Journal::default()));
    assert_eq!(first.wait_until_ready(TIMEOUT), Ok(()));
    first.set_timeout(Duration::MAX);
    assert_eq!(first.update(b"kept"), Ok(4));
}

#[test]
fn a_shorter_nodelist_takes_effect_without_a_change_of_membership() {
    let Some(lab) = cluster() else { return };
    lab.node(3).stop();
    lab.wait_for_ring(&[1, 2]);
    let (first, second, _) = pair(&lab, Vec::new());
    assert_eq!(first.update(b"kept"), Ok(4));
    drop(second);
    lab.node(2).stop();
    lab.wait_for_ring(&[1]);
    lab.wait_until("a refusal", || first.wait_until_ready(Duration::ZERO) == Err(Error::NoQuorum));
    lab.configure(crate::config().members(&[1]));
    lab.node(1).tool("corosync-cfgtool -R");
    lab.node(1).tool("corosync-quorumtool -e 1");
    assert_eq!(contents(&first), b"kept");
}

#[test]
fn oversized_updates_a_panic_and_a_lost_daemon_are_errors() {
    let (mut running, daemon) = single();
    let max = Replica::<Journal>::MAX_UPDATE_SIZE;
    let [replica, other] = ["a", "b"].map(|name| Replica::join(&daemon, name, Journal::default()).expect("a replica"));
    assert_eq!(replica.update(&vec![0; max + 1]), Err(Error::TooBig { len: max + 1, max }));
    assert_eq!((replica.update(&vec![0; max]), replica.update(b"")), (Ok(max), Ok(max)));
    assert_eq!(replica.update(b"panic"), Err(Error::UnknownOutcome));
    assert!(matches!(replica.update(b"later"), Err(Error::Stopped(_))));

    assert_eq!(other.update(b"kept"), Ok(4));
    running.kill();
    assert!(matches!(other.update(b"x"), Err(Error::Disconnected | Error::UnknownOutcome)));
    assert_eq!(
        (other.update(b"x"), other.wait_until_ready(TIMEOUT)),
        (Err(Error::Disconnected), Err(Error::Disconnected))
    );
    assert_eq!(other.read_local(|journal| journal.bytes.clone()), b"kept");
}

#[test]
fn a_failed_replica_names_its_failure_and_hands_out_a_version_only_for_an_intact_state() {
    let (mut running, daemon) = single();
    let [panicked, orphan] =
        ["a", "b"].map(|name| Replica::join(&daemon, name, Journal::default()).expect("a replica"));
    let failure = |replica: &Replica<Journal>| loop {
        if let Err(error) = replica.wait_for_change(&replica.status(), TIMEOUT).map(|it| it.expect("a change")) {
            return error;
        }
    };
    assert_eq!((panicked.update(b"a"), orphan.update(b"b"), panicked.status().failure), (Ok(1), Ok(1), None));
    assert_eq!(panicked.update(b"panic"), Err(Error::UnknownOutcome));
    let error = Error::Stopped("its state has panicked");
    assert_eq!((failure(&panicked), panicked.status().failure), (error.clone(), Some(error.clone())));
    assert_eq!(panicked.read_with_version(|_, _| ()), Err(error));

    running.kill();
    assert_eq!((failure(&orphan), orphan.status().failure), (Error::Disconnected, Some(Error::Disconnected)));
    assert_eq!(orphan.read_with_version(|journal, _| journal.bytes.clone()), Ok(b"b".to_vec()));
}

#[test]
fn a_replica_that_cannot_read_the_nodelist_again_says_so() {
    let (running, daemon) = single();
    // The replica reaches its daemon through a link. Without the link, it cannot open further connections.
    let link = running.dir().join("link");
    symlink(running.run_dir(), &link).expect("a new path");
    let replica = Replica::join(&Daemon::at(&link), "journal", Journal::default()).expect("a replica");
    assert_eq!(replica.update(b"a"), Ok(1));
    let awaits = |expected: Option<Error>| {
        let mut status = replica.status();
        while status.retrying != expected {
            status = replica.wait_for_change(&status, TIMEOUT).expect("a daemon").expect("a change");
        }
    };
    std::fs::remove_file(&link).expect("a link");
    // A change under `config.` announces a reload.
    assert_eq!(Map::configuration(&daemon).and_then(|map| map.set("config.test", Value::U8(1))), Ok(()));
    awaits(Some(Error::NoDaemon(link.join(SOCKET_NAME))));
    symlink(running.run_dir(), &link).expect("a new path");
    awaits(None);
}
