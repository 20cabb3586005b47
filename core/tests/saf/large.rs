//! Tests large SA Forum calls and answers, and floods of events. Their memory, and their work in one iteration of the
//! event loop, must stay bounded.

use evensong_core::service::context::ControlService;
use evensong_proto::cursor::Order;
use evensong_proto::ids::ClientId;
use evensong_proto::saf::{self, ckpt, evt, msg, Answer, Blob, Event, Op, Request, FOREVER, PART_MAX};
use evensong_proto::Status;

use crate::fuzz::ops::*;
use crate::fuzz::rig::{Reply, Rig, CLIENT};
use crate::{call, succeed};

const LARGE: usize = 60_000_000;

/// Sends a request from a client of node 0, and returns the reply.
fn request(rig: &mut Rig, client: ClientId, request: Request) -> Reply {
    rig.request(0, client, request);
    rig.run(0);
    rig.nodes[0].replies.pop_back().expect("a reply")
}

/// Connects a new client to node 0, and makes the call `op` from it.
fn join(rig: &mut Rig, client: u64, op: Op) -> ClientId {
    let client = ClientId(client.try_into().expect("a small number"));
    rig.with(0, |saf, context| saf.connect(client, context));
    assert_eq!(request(rig, client, Request::Call { op }), Ok(None));
    client
}

/// Fetches the remaining parts of an answer, and decodes it.
fn finish(rig: &mut Rig, client: ClientId, mut reply: Reply) -> Answer {
    let mut encoded = Vec::new();
    loop {
        let Ok(Some(Answer::Part { last, bytes })) = reply else { panic!("not a part: {:?}", reply.err()) };
        encoded.extend_from_slice(&bytes);
        if last {
            return saf::decode(&encoded, Order::NATIVE).expect("an answer");
        }
        reply = request(rig, client, Request::More);
    }
}

fn overwrite(id: &str, data: Vec<u8>) -> Op {
    ckpt::Op::Overwrite { handle: CHECKPOINT, id: blob(id), time: 0, data: Blob(data) }.into()
}

/// Lets a new client start to read the section `s`.
fn start_reading(rig: &mut Rig, client: u64) -> (ClientId, Reply) {
    let client = join(rig, client, open_checkpoint("c", None));
    (client, request(rig, client, Request::Call { op: read("s") }))
}

fn tick(rig: &mut Rig) {
    rig.with(0, |saf, context| saf.tick(context));
}

#[test]
fn a_hundred_readers_share_one_large_section() {
    let mut rig = Rig::new(1);
    succeed(&mut rig, 0, &[open_checkpoint("c", Some(0)), create("s", Blob(vec![7; LARGE]), FOREVER)]);
    let mut readers = Vec::from_iter((2..102).map(|client| start_reading(&mut rig, client)));
    assert!(readers.iter().all(|(_, reply)| matches!(reply, Ok(Some(Answer::Part { last: false, .. })))));
    succeed(&mut rig, 0, &[write(&[("s", LARGE as u64 - 3, "later")])]);
    let (client, first) = readers.pop().expect("there are readers");
    assert!(finish(&mut rig, client, first) == Answer::Data { elements: vec![Blob(vec![7; LARGE])] });
}

#[test]
fn stalled_readers_keep_a_bounded_amount_of_replaced_data() {
    let mut rig = Rig::new(1);
    succeed(&mut rig, 0, &[open_checkpoint("c", Some(0)), create("s", blob(""), FOREVER)]);
    let mut results = Vec::new();
    for client in 2..7 {
        assert!(request(&mut rig, CLIENT, Request::Call { op: overwrite("s", vec![0; LARGE]) }) == Ok(None));
        results.push(start_reading(&mut rig, client).1.err());
    }
    // Each reader keeps its own version of 60 MB alive, and four of those fit into the limit of 256 MiB.
    assert_eq!(results, [None, None, None, None, Some(Status::TryAgain)]);
    rig.with(0, |saf, context| saf.disconnect(ClientId(2), context));
    assert!(start_reading(&mut rig, 7).1.is_ok());
}

#[test]
fn each_read_sees_the_writes_before_it_and_no_others() {
    let mut rig = Rig::new(2);
    let mut model = b"0123456789a".repeat(30_000);
    succeed(&mut rig, 0, &[open_checkpoint("c", Some(0)), create("s", Blob(model.clone()), FOREVER)]);
    let mut readers = Vec::new();
    // The writes go within the section, across a page boundary, across the section's end, after a gap, and into that
    // gap.
    for (client, offset) in (2..).zip([5, 65_530, 6, 329_995, 900_000, 600_000, 655_350, 131_072]) {
        let text = format!("written by {client}");
        succeed(&mut rig, 0, &[write(&[("s", offset as u64, &text)])]);
        model.resize(model.len().max(offset + text.len()), 0);
        model[offset..][..text.len()].copy_from_slice(text.as_bytes());
        readers.push((start_reading(&mut rig, client), Answer::Data { elements: vec![Blob(model.clone())] }));
    }
    for ((client, first), expected) in readers {
        assert!(finish(&mut rig, client, first) == expected, "{client:?}");
    }
    // The pages and gaps also survive a state transfer.
    let mut rig = Rig::new(2);
    (0..2).for_each(|at| rig.form(&[at], None));
    let ops = [open_checkpoint("c", Some(0)), create("s", blob("a"), FOREVER), write(&[("s", 200_000, "z")])];
    succeed(&mut rig, 0, &ops);
    rig.form(&[0, 1], None);
    succeed(&mut rig, 1, &[open_checkpoint("c", None)]);
    let expected = Blob([&b"a"[..], &vec![0; 199_999], b"z"].concat());
    assert!(call(&mut rig, 1, read("s")) == Ok(Some(Answer::Data { elements: vec![expected] })));
}

#[test]
fn a_long_section_list_is_a_snapshot_and_the_next_list_shows_the_changes() {
    let (mut rig, list) = (Rig::new(1), Op::from(ckpt::Op::List { handle: CHECKPOINT }));
    let summary = |answer| {
        let Answer::Sections { sections } = answer else { panic!("{answer:?}") };
        Vec::from_iter(sections.into_iter().map(|section| (section.id, section.size)))
    };
    let mut model = Vec::from_iter((0..9000).map(|id| (blob(&id.to_string()), 0)));
    succeed(&mut rig, 0, &[open_checkpoint("c", Some(0))]);
    (0..9000).for_each(|id| succeed(&mut rig, 0, &[create(&id.to_string(), blob(""), FOREVER)]));
    let reader = join(&mut rig, 2, open_checkpoint("c", None));
    let first = request(&mut rig, reader, Request::Call { op: list.clone() });

    let delete = ckpt::Op::Delete { handle: CHECKPOINT, id: blob("300") }.into();
    succeed(&mut rig, 0, &[write(&[("8000", 0, "abc")]), delete, create("new", blob("x"), FOREVER)]);
    assert!(summary(finish(&mut rig, reader, first)) == model);
    model[8000].1 = 3;
    model.remove(300);
    model.push((blob("new"), 1));
    assert!(summary(call(&mut rig, 0, list).ok().flatten().expect("a list")) == model);
}

#[test]
fn a_large_message_arrives_in_parts() {
    let mut rig = Rig::new(2);
    let create = Some(msg::Attributes { persistent: true, sizes: vec![1 << 20; 4], retention: 0 });
    let open = msg::Op::Open { handle: QUEUE, name: blob("q"), create, notify: false, empty: false };
    let message = msg::Message { kind: 3, sender_name: blob("me"), ..message(&"0123456789a".repeat(90_000)) };
    succeed(&mut rig, 0, &[open.into()]);
    succeed(&mut rig, 1, &[msg::Op::Send { to: blob("q"), message: message.clone() }.into()]);
    assert!(call(&mut rig, 0, get(FOREVER)) == Ok(Some(Answer::Message { message, sender: 0 })));
}

#[test]
fn large_calls_start_one_per_iteration() {
    let mut rig = Rig::new(1);
    succeed(&mut rig, 0, &[open_checkpoint("c", Some(0)), create("s", blob(""), FOREVER)]);
    let bytes = Blob(saf::encode(&Request::Call { op: overwrite("s", vec![1; 1000]) }));
    let clients = Vec::from_iter((2..5).map(|client| join(&mut rig, client, open_checkpoint("c", None))));
    for client in clients {
        rig.request(0, client, Request::Part { offset: 0, last: true, bytes: bytes.clone() });
    }
    for done in 0..3 {
        assert_eq!(rig.nodes[0].replies, vec![Ok(None); done]);
        tick(&mut rig);
    }
    assert_eq!(rig.nodes[0].replies, vec![Ok(None); 3]);
}

/// The first parts of eight calls fill the buffer space for large calls. Only the oldest call may continue beyond it.
#[test]
fn the_oldest_large_call_is_never_displaced() {
    let mut rig = Rig::with_memory(&[Some(16 << 20)]);
    let part =
        |index: usize| Request::Part { offset: (index * PART_MAX) as u32, last: false, bytes: Blob(vec![0; PART_MAX]) };
    let clients = Vec::from_iter((2..10).map(|client| join(&mut rig, client, open_channel())));
    clients.iter().for_each(|client| assert_eq!(request(&mut rig, *client, part(0)), Ok(None)));
    assert_eq!(request(&mut rig, clients[1], part(1)), Err(Status::TryAgain));
    (1..8).for_each(|index| assert_eq!(request(&mut rig, clients[0], part(index)), Ok(None)));
}

#[test]
fn event_matching_continues_in_later_iterations_and_loses_no_event() {
    let mut rig = Rig::new(1);
    let filters = vec![evt::Filter { kind: evt::EXACT, pattern: Blob(vec![b'x'; 60_000]) }];
    let costly = Op::from(evt::Op::Subscribe { handle: CHANNEL, subscription: 2, filters });
    succeed(&mut rig, 0, &[open_channel()]);
    let clients = Vec::from_iter((2..18).map(|client| join(&mut rig, client, open_channel())));
    for client in &clients {
        for op in [costly.clone(), subscribe()] {
            assert_eq!(request(&mut rig, *client, Request::Call { op }), Ok(None));
        }
    }
    (2000..2300)
        .for_each(|id| rig.request(0, CLIENT, Request::Publish { handle: CHANNEL, event: event(id, 0, 0, b"") }));
    tick(&mut rig);
    assert_eq!(rig.nodes[0].events, [Event::EventsPending], "one iteration must serve just one costly subscriber");

    // A later subscription gets none of the earlier events.
    succeed(&mut rig, 0, &[subscribe()]);
    for client in clients.into_iter().chain([CLIENT]) {
        let Ok(Some(Answer::Events { records })) = request(&mut rig, client, Request::TakeEvents { count: 1000 })
        else {
            panic!("no events")
        };
        let ids = evt::Delivery::parse_all(&records).map(|one| evt::EventRef::parse(one.event).expect("valid").id);
        assert_eq!(Vec::from_iter(ids), Vec::from_iter((2000..2300).filter(|_| client != CLIENT)));
    }
}
