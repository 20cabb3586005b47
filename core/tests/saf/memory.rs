//! Tests that the SA Forum limits scale with the members' memory, and the behaviour of nodes that hold no replica. A
//! node *withdraws* when it runs out of memory: it drops its replica and stops offering the services.

use evensong_core::config::SafConfig;
use evensong_core::health::Refusal;
use evensong_core::service::capability::SAF_SHARE;
use evensong_core::service::context::ControlService;
use evensong_proto::saf::{ckpt, Blob, Request, FOREVER};
use evensong_proto::Status;

use crate::fuzz::ops::*;
use crate::fuzz::rig::{Reply, Rig, CLIENT};
use crate::{ask, bad, call, data, locked, succeed, LockStatus};

/// With this much memory, the limits are 1/128 of the full ones, so all checkpoints together may have 2 MiB. The node
/// withdraws if its replica exceeds 12 MiB, three quarters of its memory.
const SMALL: Option<u64> = Some(16 << 20);

/// Opens a checkpoint on `nodes`, and creates the sections `s` and `t`.
fn prepare(rig: &mut Rig, nodes: &[usize]) {
    nodes.iter().for_each(|at| succeed(rig, *at, &[open_checkpoint("c", Some(FOREVER))]));
    succeed(rig, nodes[0], &[create("s", blob(""), FOREVER), create("t", blob("text"), FOREVER)]);
}

/// Grows the section `s` to one byte more than `mebibytes`.
fn grow(rig: &mut Rig, at: usize, mebibytes: u64) -> Reply {
    call(rig, at, write(&[("s", mebibytes << 20, "x")]))
}

#[test]
fn the_member_with_the_least_memory_sets_the_limit_on_all() {
    let mut rig = Rig::with_memory(&[None, None, SMALL]);
    prepare(&mut rig, &[0, 1, 2]);
    assert_eq!(grow(&mut rig, 0, 1), Ok(None));
    (0..3).for_each(|at| assert_eq!(grow(&mut rig, at, 2), bad(0, Status::NoResources)));

    rig.traffic = 0;
    assert_eq!(call(&mut rig, 0, create("u", Blob(vec![0; 3 << 20]), FOREVER)), Err(Status::NoResources));
    assert_eq!(rig.traffic, 0, "an oversized call must be rejected before it is multicast");

    rig.form(&[0, 1], None);
    rig.form(&[2], None);
    assert_eq!(grow(&mut rig, 0, 2), Ok(None));
}

#[test]
fn a_reload_changes_the_limit_without_a_new_ring() {
    let mut rig = Rig::new(2);
    prepare(&mut rig, &[0, 1]);
    for (memory, expected) in [(SMALL, bad(0, Status::NoResources)), (None, Ok(None))] {
        rig.nodes[1].config.saf.memory = memory;
        rig.with(1, |saf, context| saf.on_reconfigure(context));
        rig.run(0);
        (0..2).for_each(|at| assert_eq!(grow(&mut rig, at, 3), expected));
    }
}

#[test]
fn beside_an_older_daemon_the_full_limits_apply_and_a_small_node_withdraws() {
    let mut rig = Rig::with_memory(&[SMALL, None, None]);
    // Node 1 imitates an older daemon, which does not announce what fraction of the limits it has memory for.
    rig.nodes[1].hidden_flags = SAF_SHARE;
    rig.form(&[0, 1, 2], None);
    prepare(&mut rig, &[0, 1, 2]);
    (0..3).for_each(|at| succeed(&mut rig, at, &[open_resource()]));
    assert_eq!(call(&mut rig, 0, lock(false, None)), locked(LockStatus::Granted));
    (0..3).for_each(|at| assert_eq!(grow(&mut rig, at, 3 + at as u64), Ok(None)));
    assert!(!rig.nodes[0].saf.take_new_ring_request());

    // The replica now outgrows node 0, which withdraws and asks once for a new ring.
    assert_eq!(grow(&mut rig, 1, 13), Ok(None));
    assert!(rig.nodes[0].saf.take_new_ring_request() && !rig.nodes[0].saf.take_new_ring_request());
    rig.form(&[0, 1, 2], None);
    assert_eq!(ask(&mut rig, 0, &Request::Session), Err(Status::NoMemory));
    assert_eq!([0, 1].map(|at| rig.nodes[at].saf.refusals()), [vec![Refusal::SafWithdrawn], vec![]]);
    assert_eq!(call(&mut rig, 2, lock(false, None)), locked(LockStatus::Granted));
    assert_eq!(call(&mut rig, 1, read("t")), data("text"));
}

#[test]
fn a_joining_node_keeps_a_replica_that_fits_and_else_withdraws() {
    for (mebibytes, fits) in [(5, true), (13, false)] {
        let mut rig = Rig::with_memory(&[None, SMALL]);
        (0..2).for_each(|at| rig.form(&[at], None));
        prepare(&mut rig, &[0]);
        assert_eq!(grow(&mut rig, 0, mebibytes), Ok(None));
        rig.form(&[0, 1], None);
        rig.run(0);
        assert_eq!(rig.nodes[1].saf.take_new_ring_request(), !fits);
        rig.form(&[0, 1], None);
        assert_eq!(call(&mut rig, 1, open_checkpoint("c", None)), if fits { Ok(None) } else { Err(Status::NoMemory) });
        assert_eq!(grow(&mut rig, 0, 14), if fits { bad(0, Status::NoResources) } else { Ok(None) });
    }
}

#[test]
fn a_node_with_the_services_off_refuses_clients_and_limits_nobody() {
    let on = SafConfig::default();
    let mut rig = Rig::with_configs(&[SafConfig { enabled: false, memory: SMALL }, on, on]);
    prepare(&mut rig, &[1, 2]);
    rig.form(&[0, 1, 2], None);
    assert_eq!(grow(&mut rig, 2, 20), Ok(None));
    assert_eq!(ask(&mut rig, 0, &Request::Session), Err(Status::NotSupported));
    assert_eq!(rig.nodes[0].saf.capabilities(), 0);
}

#[test]
fn the_request_limit_lets_the_smallest_node_hold_one_request_of_each_member() {
    let mut rig = Rig::with_memory(&[SMALL, None, None, None, None, None, None]);
    prepare(&mut rig, &[1]);
    // With seven nodes, the largest request is 768 MiB / 128 / (7 + 1) = 768 KiB (docs/programming/SAF.md).
    let mut overwrite = |size| call(&mut rig, 1, write(&[("s", 0, &"x".repeat(size))]));
    assert_eq!(overwrite(700 << 10), Ok(None));
    assert_eq!(overwrite(1 << 20), Err(Status::NoResources));
}

/// The replica has 7 MiB, and the requests together have 5.3 MiB. Both at once would make every node withdraw.
#[test]
fn large_requests_of_all_nodes_wait_for_each_other_and_no_node_withdraws() {
    let all = Vec::from_iter(0..27);
    let mut rig = Rig::with_memory(&[None; 27]);
    rig.message_size = 8000;
    prepare(&mut rig, &all);
    assert_eq!(grow(&mut rig, 0, 7), Ok(None));
    for &at in &all {
        rig.nodes[at].config.saf.memory = SMALL;
        rig.with(at, |saf, context| saf.on_reconfigure(context));
    }
    rig.run(0);
    for interrupts in [false, true] {
        let op = write(&[("s", 0, &"x".repeat(200 << 10))]);
        all.iter().for_each(|at| rig.request(*at, CLIENT, Request::Call { op: op.clone() }));
        if interrupts {
            (0..10).for_each(|_| assert!(rig.rotate(&mut |_| ())));
            rig.form(&all, None);
        }
        rig.run(0);
        for node in &mut rig.nodes {
            assert_ne!(node.saf.capabilities(), 0, "a node has withdrawn");
            assert_eq!(Vec::from_iter(node.replies.drain(..)), [Ok(None)]);
        }
    }
}

#[test]
fn a_nearly_full_store_is_reported_until_it_has_space_again() {
    let mut rig = Rig::with_memory(&[SMALL]);
    prepare(&mut rig, &[0]);
    assert_eq!((grow(&mut rig, 0, 1), rig.nodes[0].saf.refusals()), (Ok(None), vec![]));
    succeed(&mut rig, 0, &[write(&[("s", 2000 << 10, "x")])]);
    let full = Refusal::SafLimit { objects: "checkpoints", unit: "KiB", used: 2005, limit: 2048 };
    assert_eq!(rig.nodes[0].saf.refusals(), [full]);
    succeed(&mut rig, 0, &[ckpt::Op::Delete { handle: CHECKPOINT, id: blob("s") }.into()]);
    assert_eq!(rig.nodes[0].saf.refusals(), []);
}

#[test]
fn a_subscriber_that_loses_events_is_reported_until_it_reads_again() {
    let mut rig = Rig::with_memory(&[SMALL]);
    succeed(&mut rig, 0, &[open_channel(), subscribe()]);
    for id in 0..50 {
        rig.request(0, CLIENT, Request::Publish { handle: CHANNEL, event: event(id, 0, 0, &[0; 60_000]) });
        rig.run(0);
    }
    assert_eq!(rig.nodes[0].saf.refusals(), [Refusal::SafEventsLost(1)]);
    assert!(ask(&mut rig, 0, &Request::TakeEvents { count: 1 }).is_ok());
    assert_eq!(rig.nodes[0].saf.refusals(), []);
}
