//! Tests the results that SA Forum callers get in special cases: failing asynchronous calls, orphan locks, replies that
//! exceed the sender's buffer, and checkpoints without an active replica.

use evensong_proto::saf::lck::{self, LockStatus};
use evensong_proto::saf::{ckpt, msg, Answer, Event, Op, Request, FOREVER};
use evensong_proto::Status;

use super::fuzz::ops::*;
use super::fuzz::rig::{Rig, CLIENT};
use super::{ask, call, data, locked, received, succeed};

/// Three nodes with the resource open. Node 0 holds a lock, which becomes an orphan if its client disconnects or the
/// node leaves the ring.
fn with_holder(exclusive: bool) -> Rig {
    let mut rig = Rig::new(3);
    (0..3).for_each(|at| succeed(&mut rig, at, &[open_resource()]));
    assert_eq!(call(&mut rig, 0, request(1, exclusive)), locked(LockStatus::Granted));
    rig
}

fn request(lock: u64, exclusive: bool) -> Op {
    let (handle, timeout) = (RESOURCE, FOREVER);
    lck::Op::Lock { handle, lock, exclusive, no_queue: false, orphan: true, signal: 0, timeout }.into()
}

fn purge() -> Op {
    lck::Op::Purge { handle: RESOURCE }.into()
}

fn done(tag: u64, lock: Option<LockStatus>) -> Event {
    Event::Done { tag, status: Status::Ok.code(), lock }
}

/// The caller must be told that an orphan lock blocks its request.
#[test]
fn a_request_behind_an_orphan_ends_at_once() {
    let mut rig = with_holder(true);
    rig.reconnect(0);
    rig.run(0);
    for timeout in [0, SECOND, FOREVER] {
        assert_eq!(call(&mut rig, 1, lock(false, Some(timeout))), locked(LockStatus::Orphaned));
    }
    assert_eq!(call(&mut rig, 1, lock(false, None)), locked(LockStatus::NotQueued));
    succeed(&mut rig, 1, &[purge()]);
    assert_eq!(call(&mut rig, 2, lock(false, None)), locked(LockStatus::Granted));
}

#[test]
fn all_waiters_learn_that_the_holder_has_become_an_orphan() {
    let mut rig = with_holder(true);
    for tag in 0..100 {
        assert_eq!(ask(&mut rig, 1, &Request::Submit { tag: Some(tag), op: request(tag, false) }), Ok(None));
    }
    assert_eq!(rig.nodes[1].events, []);
    rig.form(&[1, 2], None);
    rig.run(0);
    assert_eq!(rig.nodes[1].events, Vec::from_iter((0..100).map(|tag| done(tag, Some(LockStatus::Orphaned)))));
    succeed(&mut rig, 2, &[purge()]);
    assert_eq!(call(&mut rig, 2, lock(false, None)), locked(LockStatus::Granted));
}

#[test]
fn a_shared_orphan_blocks_only_exclusive_requests() {
    let mut rig = with_holder(false);
    rig.reconnect(0);
    assert_eq!(call(&mut rig, 1, request(1, true)), locked(LockStatus::Orphaned));
    assert_eq!(call(&mut rig, 1, request(1, false)), locked(LockStatus::Granted));
}

/// Node 1's request conflicts with the orphan, so node 1 withdraws it with another multicast. The purge is delivered
/// first, so the request is granted after all.
#[test]
fn a_purge_that_overtakes_the_withdrawal_grants_the_lock() {
    let mut rig = with_holder(true);
    rig.reconnect(0);
    rig.request(1, CLIENT, Request::Call { op: request(1, true) });
    rig.request(2, CLIENT, Request::Call { op: purge() });
    rig.run(0);
    assert_eq!(rig.nodes[1].replies, [locked(LockStatus::Granted)]);
    assert_eq!(call(&mut rig, 2, lock(false, None)), locked(LockStatus::NotQueued));
}

#[test]
fn a_reply_that_does_not_fit_ends_the_senders_wait() {
    let mut rig = Rig::new(2);
    succeed(&mut rig, 0, &[open_queue()]);
    let op = msg::Op::SendReceive { to: blob("q"), message: message("ask"), capacity: 4, timeout: FOREVER }.into();
    rig.request(1, CLIENT, Request::Call { op });
    let Ok(Some(Answer::Message { sender, .. })) = call(&mut rig, 0, get(FOREVER)) else { panic!("no message") };
    let reply = |text| Request::Submit { tag: None, op: msg::Op::Reply { sender, message: message(text) }.into() };
    assert_eq!(ask(&mut rig, 0, &reply("too long")), Err(Status::NoSpace));
    assert_eq!(rig.nodes[1].replies, [Ok(Some(Answer::BufferTooSmall { size: 8 }))]);
    assert_eq!(ask(&mut rig, 0, &reply("fits")), Err(Status::NotExist));
}

/// If the caller's local replica shows that an asynchronous call will fail, the call itself returns the error, and no
/// completion event follows.
#[test]
fn an_asynchronous_call_returns_the_error_that_the_replica_shows() {
    for nodes in [1, 3] {
        let mut rig = Rig::new(nodes);
        let group = msg::Op::CreateGroup { name: blob("g"), policy: msg::ROUND_ROBIN }.into();
        succeed(&mut rig, 0, &[open_checkpoint("c", Some(0)), open_queue(), send("q", "0123456789"), group]);
        rig.nodes[0].events.clear();
        for (op, error) in [
            (send("missing", "x"), Status::NotExist),
            (send("q", "x"), Status::QueueFull),
            (send("g", "x"), Status::QueueNotAvailable),
            (msg::Op::Reply { sender: 9, message: message("x") }.into(), Status::NotExist),
            (ckpt::Op::Synchronize { handle: CHECKPOINT }.into(), Status::BadOperation),
        ] {
            for tag in [None, Some(1)] {
                assert_eq!(ask(&mut rig, 0, &Request::Submit { tag, op: op.clone() }), Err(error));
            }
        }
        assert_eq!(rig.nodes[0].events, []);
    }
}

#[test]
fn a_lagging_replica_causes_no_error_and_a_valid_send_does_not_wait() {
    let mut rig = Rig::new(2);
    rig.request(0, CLIENT, Request::Call { op: open_queue() });
    assert_eq!(ask(&mut rig, 1, &Request::Submit { tag: Some(7), op: send("q", "a") }), Ok(None));
    assert_eq!(rig.nodes[1].events, [done(7, None)]);
    rig.request(1, CLIENT, Request::Submit { tag: None, op: send("q", "b") });
    assert_eq!(rig.nodes[1].replies, [Ok(None)]);
    for text in ["a", "b"] {
        assert_eq!(call(&mut rig, 0, get(FOREVER)), received(text));
    }
}

#[test]
fn a_collocated_checkpoint_needs_an_active_replica() {
    let (mut rig, handle) = (Rig::new(3), CHECKPOINT);
    let flags = ckpt::COLLOCATED | ckpt::ACTIVE_REPLICA;
    let attributes =
        ckpt::Attributes { flags, max_sections: 2, max_section_size: 9, max_id_size: 9, ..Default::default() };
    let open = Op::from(ckpt::Op::Open { handle, name: blob("c"), read: true, write: true, create: Some(attributes) });
    let synchronize = Request::Submit { tag: None, op: ckpt::Op::Synchronize { handle }.into() };
    for at in 0..2 {
        assert_eq!(call(&mut rig, at, open.clone()), Ok(None));
        for op in
            [ckpt::Op::Status { handle }.into(), ckpt::Op::List { handle }.into(), create("s", blob("x"), FOREVER)]
        {
            assert_eq!(call(&mut rig, at, op), Err(Status::NotExist));
        }
        assert_eq!(ask(&mut rig, at, &synchronize), Err(Status::NotExist));
    }
    // Node 1 gets the call before it has delivered the activation.
    rig.request(0, CLIENT, Request::Call { op: ckpt::Op::SetActiveReplica { handle }.into() });
    assert_eq!(ask(&mut rig, 1, &synchronize), Err(Status::TryAgain));
    assert_eq!(rig.nodes[0].replies.pop_back(), Some(Ok(None)));
    succeed(&mut rig, 2, &[open, create("s", blob("x"), FOREVER)]);
    assert_eq!(call(&mut rig, 1, read("s")), data("x"));
    assert_eq!(ask(&mut rig, 1, &synchronize), Ok(None));
}
