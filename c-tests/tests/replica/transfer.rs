//! State transfer between the replicas of `c/replica/blob.c`, and between those and Rust replicas.

use std::io;

use c_tests::lab::Lab;
use c_tests::Running;
use evensong_client::{OnLoss, Replica, ReplicaOptions, State};

use crate::{ask, build, cluster, on, TIMEOUT};

fn start(lab: &Lab, node: usize, bytes: usize, failures: usize) -> Running {
    let program = lab.node(node).client(build("replica/blob.c", false));
    program.args([bytes, failures].map(|number| number.to_string())).timeout(3 * TIMEOUT).spawn()
}

/// Ready replicas on nodes 1 and 2, with the initial state of node 1.
fn majority(lab: &Lab, bytes: usize) -> [Running; 2] {
    let mut replicas = [start(lab, 1, bytes, 0), start(lab, 2, 0, 0)];
    replicas.iter_mut().for_each(|replica| _ = replica.expect_line("ready"));
    replicas
}

#[test]
fn a_joiner_receives_100_mb() {
    let Some(lab) = cluster() else { return };
    let [mut first, _second] = majority(&lab, 100_000_000);
    assert_eq!(ask(&mut first, "append"), "100000001");
    let mut joiner = start(&lab, 3, 0, 0);
    joiner.expect_line("ready");
    assert_eq!([ask(&mut joiner, "append"), ask(&mut first, "")], ["100000002"; 2]);
}

#[test]
fn a_failed_restore_is_repeated_and_a_failed_apply_stops_only_its_replica() {
    let Some(lab) = cluster() else { return };
    let [mut first, mut second] = majority(&lab, 10);
    let mut joiner = start(&lab, 3, 0, 2);
    assert!(joiner.expect_line("waiting").contains("the restore callback has returned 7"));
    joiner.expect_line("ready");
    assert_eq!([ask(&mut joiner, "fail"), ask(&mut first, "append")], ["10", "11"]);
    assert!(ask(&mut joiner, "").contains("the apply callback has returned 1"));
    assert_eq!(ask(&mut second, "append"), "12");
    joiner.finish().expect_success();
}

/// The state of `blob.c`.
struct Blob(Vec<u8>);

impl State for Blob {
    type Output = ();

    fn apply(&mut self, update: &[u8]) {
        self.0.extend_from_slice(update);
    }

    fn snapshot(&self) -> io::Result<Vec<u8>> {
        Ok(self.0.clone())
    }

    fn restore(snapshot: Vec<u8>) -> io::Result<Blob> {
        Ok(Blob(snapshot))
    }
}

#[test]
fn c_and_rust_replicas_exchange_updates_and_snapshots() {
    let Some(lab) = cluster() else { return };
    let join = |node| {
        let options = ReplicaOptions::new(|_| OnLoss::Continue);
        let replica = Replica::join_with(&on(&lab, node), "blob", Blob(Vec::new()), options).expect("a replica");
        replica.wait_until_ready(TIMEOUT).map(|()| replica).expect("a snapshot")
    };
    let [mut first, second] = majority(&lab, 3);
    let rust = join(3);
    assert_eq!(ask(&mut first, "append"), "4");
    assert_eq!(rust.update(&[4]).and_then(|()| rust.read(|blob| blob.0.clone())), Ok(vec![0, 1, 2, 3, 4]));
    // Replace both C replicas, so that the next one can get its snapshot only from Rust.
    second.finish().expect_success();
    let _other = join(2);
    first.finish().expect_success();
    let mut joiner = start(&lab, 1, 0, 0);
    joiner.expect_line("ready");
    assert_eq!(ask(&mut joiner, "append"), "6");
}
