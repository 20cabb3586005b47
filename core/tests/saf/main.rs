//! Tests of the SA Forum services: the merging of partitions ("sides"), limits, timers, state transfer and the
//! decoders. Nodes are numbered by their index in the rig, from 0; their node ids start at 1.

mod callers;
mod event_limits;
#[path = "../../fuzz/entries/saf.rs"]
mod fuzz;
mod large;
mod memory;

use evensong_core::service::context::ControlService;
use evensong_proto::control::ControlRequest;
use evensong_proto::cursor::Order;
use evensong_proto::ids::ClientId;
use evensong_proto::saf::lck::LockStatus;
use evensong_proto::saf::{self, ckpt, clm, evt, lck, Answer, Blob, Event, Kind, Op, Request, DATA_MAX, FOREVER};
use evensong_proto::Status;
use proptest::collection::vec;
use proptest::prelude::*;

use self::fuzz::ops::*;
use self::fuzz::rig::{Reply, Rig, CLIENT};

/// Sends a request to node `at` as the client library does, and returns the reply.
fn ask(rig: &mut Rig, at: usize, request: &Request) -> Reply {
    saf::exchange(request, |kind, body| {
        let Ok(ControlRequest::Saf(request)) = ControlRequest::decode(kind, body) else { panic!("malformed") };
        rig.request(at, CLIENT, request);
        rig.run(0);
        let answer = rig.nodes[at].replies.pop_back().expect("a reply")?;
        Ok(answer.as_ref().map(saf::encode).unwrap_or_default())
    })
}

fn call(rig: &mut Rig, at: usize, op: Op) -> Reply {
    ask(rig, at, &Request::Call { op })
}

#[track_caller]
fn succeed(rig: &mut Rig, at: usize, ops: &[Op]) {
    for op in ops {
        let reply = call(rig, at, op.clone());
        assert!(matches!(reply, Ok(None | Some(Answer::SectionId { .. }))), "{reply:?}");
    }
}

fn data(text: &str) -> Reply {
    Ok(Some(Answer::Data { elements: vec![blob(text)] }))
}

/// The reply to a checkpoint read or write whose element `index` fails with `status`.
fn bad(index: u32, status: Status) -> Reply {
    Ok(Some(Answer::BadElement { index, status: status.code() }))
}

fn locked(status: LockStatus) -> Reply {
    Ok(Some(Answer::Lock { status }))
}

fn received(text: &str) -> Reply {
    Ok(Some(Answer::Message { message: message(text), sender: 0 }))
}

fn take_events(rig: &mut Rig, at: usize) -> Vec<u64> {
    let mut ids = Vec::new();
    while std::mem::take(&mut rig.nodes[at].events).contains(&Event::EventsPending) {
        let reply = ask(rig, at, &Request::TakeEvents { count: u32::MAX });
        let Ok(Some(Answer::Events { records })) = reply else { panic!("{reply:?}") };
        ids.extend(evt::Delivery::parse_all(&records).map(|one| evt::EventRef::parse(one.event).expect("valid").id));
    }
    ids
}

/// Partitions node 0 from the others. `quorum` is `None` without a quorum provider, `Some(true)` if only node 0 is
/// quorate, and `Some(false)` if only the others are.
fn partition(rig: &mut Rig, quorum: Option<bool>) {
    rig.form(&[1, 2], quorum.map(|lone| !lone));
    rig.form(&[0], quorum);
    rig.run(0);
}

/// Merges the three nodes. `quorum` is the value that `partition` got: the merged ring is quorate with any `Some`.
fn heal(rig: &mut Rig, quorum: Option<bool>) {
    rig.form(&[0, 1, 2], quorum.map(|_| true));
    rig.run(0);
}

#[test]
fn unused_services_send_nothing_and_track_the_membership() {
    let mut rig = Rig::new(3);
    assert_eq!(ask(&mut rig, 1, &Request::TrackView { on: true }), Ok(None));
    succeed(&mut rig, 0, &[Op::Finalize]);
    rig.reconnect(2);
    partition(&mut rig, Some(false));
    heal(&mut rig, Some(false));
    assert_eq!(rig.traffic, 0);
    assert!(rig.nodes.iter().all(|node| node.saf.deadline().is_none()));
    let changes = rig.nodes[1].events.iter().map(|event| match event {
        Event::View { view, .. } => view.nodes.iter().map(|node| (node.node.0, node.change)).collect::<Vec<_>>(),
        other => panic!("{other:?}"),
    });
    let [two, three] = [2, 3].map(|node| (node, clm::NO_CHANGE));
    assert_eq!(Vec::from_iter(changes), [[two, three, (1, clm::LEFT)], [(1, clm::JOINED), two, three]]);
}

#[test]
fn the_side_with_quorum_wins_and_else_the_larger_one() {
    for (quorum, winner) in [(None, "many"), (Some(false), "many"), (Some(true), "lone")] {
        for created_before in [true, false] {
            let mut rig = Rig::new(3);
            if created_before {
                succeed(&mut rig, 2, &[open_checkpoint("c", Some(FOREVER))]);
            }
            partition(&mut rig, quorum);
            for (at, text) in [(0, "lone"), (1, "many")] {
                succeed(&mut rig, at, &[open_checkpoint("c", Some(FOREVER)), create("s", blob(text), FOREVER)]);
            }
            heal(&mut rig, quorum);
            (0..2).for_each(|at| assert_eq!(call(&mut rig, at, read("s")), data(winner), "{quorum:?}"));
        }
    }
}

#[test]
fn a_merge_keeps_new_objects_and_revives_no_unlinked_one() {
    let mut rig = Rig::new(3);
    succeed(&mut rig, 0, &[open_checkpoint("closed", Some(FOREVER)), Op::Close { handle: CHECKPOINT }]);
    succeed(&mut rig, 0, &[open_checkpoint("open", Some(FOREVER)), create("s", blob("old"), FOREVER)]);
    partition(&mut rig, None);
    succeed(&mut rig, 1, &["closed", "open"].map(|name| Op::Unlink { kind: Kind::Checkpoint, name: blob(name) }));
    succeed(&mut rig, 0, &[open_queue()]);
    heal(&mut rig, None);
    for name in ["closed", "open"] {
        assert_eq!(call(&mut rig, 2, open_checkpoint(name, None)), Err(Status::NotExist));
    }
    assert_eq!(call(&mut rig, 0, read("s")), data("old"));
    assert_eq!(call(&mut rig, 2, open_queue()), Err(Status::Busy));
}

#[test]
fn a_departed_holder_loses_its_lock_and_learns_of_it() {
    let mut rig = Rig::new(3);
    (0..3).for_each(|at| succeed(&mut rig, at, &[open_resource()]));
    assert_eq!(call(&mut rig, 0, lock(false, None)), locked(LockStatus::Granted));
    rig.request(1, CLIENT, Request::Call { op: lock(false, Some(FOREVER)) });
    rig.run(0);
    assert_eq!(
        rig.nodes[0].events,
        [Event::LockWaiter { lock: 1, signal: 7, held_exclusive: true, wants_exclusive: true }]
    );
    partition(&mut rig, Some(false));
    assert_eq!(rig.nodes[1].replies.pop_back(), Some(locked(LockStatus::Granted)));
    assert_eq!(call(&mut rig, 0, lock(false, None)), Err(Status::TryAgain));
    heal(&mut rig, Some(false));
    assert_eq!(call(&mut rig, 0, unlock()), Err(Status::BadHandle));
    assert_eq!(call(&mut rig, 2, lock(false, Some(0))), Err(Status::Timeout));
    rig.reconnect(1);
    assert_eq!(call(&mut rig, 2, lock(false, None)), locked(LockStatus::Granted));
}

#[test]
fn a_lock_is_an_orphan_until_its_owner_returns_or_it_is_purged() {
    let mut rig = Rig::new(3);
    (0..3).for_each(|at| succeed(&mut rig, at, &[open_resource()]));
    assert_eq!(call(&mut rig, 0, lock(true, None)), locked(LockStatus::Granted));
    partition(&mut rig, None);
    assert_eq!(call(&mut rig, 1, lock(false, Some(FOREVER))), locked(LockStatus::Orphaned));
    heal(&mut rig, None);
    assert_eq!(call(&mut rig, 1, lock(false, None)), locked(LockStatus::NotQueued));
    rig.reconnect(0);
    assert_eq!(call(&mut rig, 1, lock(false, Some(FOREVER))), locked(LockStatus::Orphaned));
    succeed(&mut rig, 2, &[lck::Op::Purge { handle: RESOURCE }.into()]);
    assert_eq!(call(&mut rig, 1, lock(false, None)), locked(LockStatus::Granted));
}

/// The purge is submitted on the old ring, or at one of the steps in which the new ring reconciles its replicas.
#[test]
fn a_purge_during_a_membership_change_takes_effect_only_with_quorum() {
    for (purger, quorate, rotations) in
        [(1, true), (0, false)].into_iter().flat_map(|(at, has)| (0..4).map(move |n| (at, has, n)))
    {
        let mut rig = Rig::new(3);
        heal(&mut rig, Some(true));
        (0..3).for_each(|at| succeed(&mut rig, at, &[open_resource()]));
        assert_eq!(call(&mut rig, 2, lock(true, None)), locked(LockStatus::Granted));
        rig.reconnect(2);
        rig.run(0);

        let purge = |rig: &mut Rig| {
            rig.request(purger, CLIENT, Request::Call { op: lck::Op::Purge { handle: RESOURCE }.into() })
        };
        if rotations == 0 {
            purge(&mut rig);
        }
        rig.form(&[1, 2], Some(true));
        rig.form(&[0], Some(false));
        if rotations > 0 {
            (1..rotations).for_each(|_| _ = rig.rotate(&mut |_| ()));
            purge(&mut rig);
        }
        rig.run(0);
        assert_eq!(rig.nodes[purger].replies, [if quorate { Ok(None) } else { Err(Status::TryAgain) }]);
        heal(&mut rig, Some(true));
        let status = if quorate { LockStatus::Granted } else { LockStatus::Orphaned };
        let reply = call(&mut rig, 0, lock(false, Some(FOREVER)));
        assert_eq!(reply, locked(status), "node {purger}, {rotations} rotations");
    }
}

#[test]
fn messages_and_retained_events_cross_a_merge_once() {
    let mut rig = Rig::new(3);
    let publish = |id| Op::from(evt::Op::Publish { handle: CHANNEL, event: event(id, 0, FOREVER, b"") });
    (0..2).for_each(|at| succeed(&mut rig, at, &[open_channel(), subscribe()]));
    succeed(&mut rig, 0, &[open_queue(), send("q", "a"), send("q", "b"), publish(10)]);
    partition(&mut rig, None);
    assert_eq!(call(&mut rig, 0, get(0)), received("a"));
    succeed(&mut rig, 0, &[send("q", "d"), publish(11)]);
    succeed(&mut rig, 1, &[send("q", "c"), publish(12)]);
    heal(&mut rig, None);
    for reply in [received("b"), received("c"), received("d"), Err(Status::Timeout)] {
        assert_eq!(call(&mut rig, 0, get(0)), reply);
    }
    assert_eq!([0, 1].map(|at| take_events(&mut rig, at)), [[10, 11, 12], [10, 12, 11]]);
}

/// The lower side is the partition that loses the merge: here node 0, which lacks quorum.
#[test]
fn the_lower_side_cannot_empty_a_queue() {
    let mut rig = Rig::new(3);
    succeed(&mut rig, 1, &[open_queue(), send("q", "a")]);
    partition(&mut rig, Some(false));
    let empty = saf::msg::Op::Open { handle: QUEUE, name: blob("q"), create: None, notify: false, empty: true };
    succeed(&mut rig, 0, &[empty.into()]);
    heal(&mut rig, Some(false));
    assert_eq!([0, 1].map(|at| call(&mut rig, at, get(0))), [Err(Status::BadHandle), received("a")]);
}

#[test]
fn a_subscriber_gets_all_retained_events() {
    let mut rig = Rig::new(1);
    let publish = |id| evt::Op::Publish { handle: CHANNEL, event: event(id, 0, FOREVER, &[0; evt::DATA_MAX]) }.into();
    succeed(&mut rig, 0, &[open_channel()]);
    (2000..2300).for_each(|id| succeed(&mut rig, 0, &[publish(id)]));
    succeed(&mut rig, 0, &[subscribe()]);
    assert_eq!(take_events(&mut rig, 0), Vec::from_iter(2000..2300));
}

#[test]
fn a_receiver_that_disconnects_consumes_nothing() {
    let (mut rig, side) = (Rig::new(2), ClientId(2));
    succeed(&mut rig, 0, &[open_queue()]);
    let Ok(Some(Answer::Session { session })) = ask(&mut rig, 0, &Request::Session) else { panic!("no session") };
    // `side` is a second connection of the same session. It waits for a message, and then disconnects.
    rig.with(0, |saf, context| saf.connect(side, context));
    rig.request(0, side, Request::Attach { session });
    rig.request(0, side, Request::Call { op: get(FOREVER) });
    rig.run(0);
    assert_eq!(rig.nodes[0].replies, [Ok(None)]);
    rig.with(0, |saf, context| saf.disconnect(side, context));
    succeed(&mut rig, 1, &[send("q", "0123456789")]);
    assert_eq!(call(&mut rig, 1, send("q", "x")), Err(Status::QueueFull));
    assert_eq!(call(&mut rig, 0, get(0)), received("0123456789"));
}

#[test]
fn a_write_beyond_a_limit_changes_nothing() {
    let mut rig = Rig::new(2);
    (0..2).for_each(|at| succeed(&mut rig, at, &[open_checkpoint("c", Some(0))]));
    // The first write has four elements, each of which would grow one section to 64 MiB. The fourth fails, because
    // the memory of all checkpoints is limited to 256 MiB.
    let ids = ["a", "b", "c", "d"];
    succeed(&mut rig, 0, &ids.map(|id| create(id, blob("old"), FOREVER)));
    for at in 0..2 {
        assert_eq!(
            call(&mut rig, at, write(&ids.map(|id| (id, DATA_MAX as u64 - 1, "x")))),
            bad(3, Status::NoResources)
        );
        assert_eq!(call(&mut rig, at, write(&[("a", 0, "new"), ("z", 0, "new")])), bad(1, Status::NotExist));
        assert_eq!(call(&mut rig, at, write(&[("a", u64::MAX, "new")])), bad(0, Status::InvalidParam));
        assert_eq!(call(&mut rig, at, read("a")), data("old"));
    }
}

#[test]
fn timers_survive_the_node_that_started_them() {
    let mut rig = Rig::new(3);
    partition(&mut rig, None);
    succeed(&mut rig, 1, &[open_checkpoint("c", Some(SECOND)), create("kept", blob("x"), FOREVER)]);
    (0..1500).for_each(|id| succeed(&mut rig, 1, &[create(&id.to_string(), blob("x"), SECOND)]));
    rig.run(600);
    heal(&mut rig, None);
    succeed(&mut rig, 0, &[open_checkpoint("c", None)]);
    // The 1500 sections expire one second after their creation, and 600 ms of that have passed.
    for (ms, count) in [(399, 1501), (1, 1)] {
        rig.run(ms);
        let reply = call(&mut rig, 1, ckpt::Op::Status { handle: CHECKPOINT }.into());
        assert!(matches!(reply, Ok(Some(Answer::Checkpoint { sections, .. })) if sections == count), "{reply:?}");
    }
    rig.reconnect(0);
    partition(&mut rig, None);
    // The checkpoint is retained for one second after its last close, and each open restarts that time.
    for (ms, reply) in [(999, Ok(None)), (999, Ok(None)), (1000, Err(Status::NotExist))] {
        rig.run(ms);
        assert_eq!(call(&mut rig, 0, open_checkpoint("c", None)), reply);
        rig.reconnect(0);
    }
}

#[test]
fn a_stalled_subscriber_pauses_publishers_briefly_and_loses_low_priorities() {
    let mut rig = Rig::new(2);
    succeed(&mut rig, 0, &[open_channel()]);
    succeed(&mut rig, 1, &[open_channel(), subscribe()]);
    for id in 2000..=2300 {
        let event = event(id, if id == 2300 { 0 } else { 3 }, 0, &[0; evt::DATA_MAX]);
        rig.request(0, CLIENT, Request::Publish { handle: CHANNEL, event });
    }
    // The stalled subscriber pauses the publisher for 200 ms.
    for (ms, congested) in [(0, true), (199, true), (1, false)] {
        rig.run(ms);
        assert_eq!(rig.nodes[0].saf.demand().congested, congested);
    }
    // 255 events fit into the subscriber's backlog of 16 MiB. The event of high priority then displaces the newest
    // three, because they share a segment of the backlog, and segments are dropped whole.
    let expected: Vec<u64> = [evt::LOST_ID, 2300].into_iter().chain(2000..2252).collect();
    assert_eq!(take_events(&mut rig, 1), expected);
}

/// Released daemons depend on this wire format.
#[test]
#[cfg(target_endian = "little")]
fn version_1_has_a_fixed_layout_and_others_are_ignored() {
    let mut rig = Rig::new(2);
    rig.request(0, CLIENT, Request::Call { op: Op::Close { handle: 9 } });
    assert!(rig.rotate(&mut |message| {
        // The first line has the group header, the service header, the version and the ring id. Each further line is a
        // record that starts with its length.
        let expected = "0100010061 00001500 00000000 53000000 00000000 01000000 01000000 0400000000000000 \
            03000000 0300 00 \
            28000000 0400 01000000 0000000004000000 0200000000000000 0100000000000000 0100 0900000000000000";
        let bytes: Vec<String> = message.bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(bytes.concat(), expected.replace(' ', ""));
        // This is the version field, after the group header (5 bytes) and the service header (16).
        message.bytes[21] = 2;
    }));
    assert!(rig.nodes[0].replies.is_empty());
}

#[test]
fn no_truncated_request_decodes() {
    for request in fuzz::requests() {
        let bytes = saf::encode(&request);
        assert!((0..bytes.len()).all(|len| saf::decode::<Request>(&bytes[..len], Order::NATIVE).is_err()));
        assert_eq!(saf::decode(&bytes, Order::NATIVE), Ok(request));
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn corrupted_requests_and_messages_cause_no_panic(script in vec(any::<u8>(), 0..600)) {
        fuzz::run(&script);
    }

    #[test]
    fn a_section_of_any_size_survives_interrupted_transfers(
        len in prop_oneof![0..3000_usize, saf::PART_MAX - 60..saf::PART_MAX + 9, Just(1_100_000)],
        messages in 1..20_usize,
        interruptions in vec(0..8, 0..3),
    ) {
        let section = Blob(b"0123456789a".repeat(len / 11 + 1)[..len].to_vec());
        let mut rig = Rig::new(3);
        rig.message_size = len / messages + 1;
        partition(&mut rig, None);
        succeed(&mut rig, 2, &[open_checkpoint("c", Some(0)), create("s", section.clone(), FOREVER)]);
        for rotations in interruptions {
            rig.form(&[0, 1, 2], None);
            (0..rotations).for_each(|_| _ = rig.rotate(&mut |_| ()));
        }
        rig.form(&[0, 1, 2], None);
        succeed(&mut rig, 0, &[open_checkpoint("c", None)]);
        let expected = Ok(Some(Answer::Data { elements: vec![section] }));
        prop_assert!(call(&mut rig, 0, read("s")) == expected);
        // Equal replicas are not sent again.
        rig.traffic = 0;
        partition(&mut rig, None);
        prop_assert!(rig.traffic < 300);
    }
}
