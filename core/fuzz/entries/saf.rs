//! Fuzzes the SA Forum decoders and services. A script corrupts valid requests and ring messages while three nodes
//! partition and merge. Nothing may panic, and every value that decodes must encode to the same bytes.

#[path = "../../tests/saf/ops.rs"]
pub mod ops;
#[path = "../../tests/saf/rig.rs"]
pub mod rig;

use evensong_proto::cursor::Order;
use evensong_proto::saf::{self, evt, msg, Answer, Kind, Op, Request};

use self::ops::*;
use self::rig::{Rig, CLIENT};

/// Valid requests, in an order in which they succeed.
pub fn requests() -> Vec<Request> {
    let ops = [
        open_checkpoint("c", Some(SECOND)),
        open_channel(),
        open_resource(),
        open_queue(),
        create("s", blob("data"), SECOND),
        write(&[("s", 2, "more")]),
        read("s"),
        subscribe(),
        evt::Op::Publish { handle: CHANNEL, event: event(2000, 1, SECOND, b"kept") }.into(),
        lock(true, Some(SECOND)),
        msg::Op::CreateGroup { name: blob("g"), policy: 1 }.into(),
        msg::Op::Insert { group: blob("g"), queue: blob("q") }.into(),
        msg::Op::Track { group: blob("g"), notify: true, changes: true }.into(),
        msg::Op::SendReceive { to: blob("q"), message: message("ask"), capacity: 9, timeout: SECOND }.into(),
        send("g", "text"),
        get(SECOND),
        unlock(),
        Op::Unlink { kind: Kind::Checkpoint, name: blob("c") },
        Op::Close { handle: QUEUE },
    ];
    let others = [
        Request::Publish { handle: CHANNEL, event: event(2001, 0, 0, b"once") },
        Request::TakeEvents { count: 1 },
        Request::Part { offset: 0, last: true, bytes: saf::Blob(saf::encode(&Request::Call { op: read("s") })) },
    ];
    ops.into_iter().map(|op| Request::Submit { tag: Some(1), op }).chain(others).collect()
}

/// Runs a script of four bytes per step. The first byte selects the node and the action, and the second is the
/// action's argument. If the action corrupts a request or a ring message, the second and third bytes give the position
/// in it, and the fourth is the value to write there.
pub fn run(script: &[u8]) {
    if let Ok(answer) = saf::decode::<Answer>(script, Order::NATIVE) {
        assert_eq!(saf::encode(&answer), script);
    }
    let (mut rig, requests) = (Rig::new(3), requests());
    // Two of the nodes start with the requests that set up objects, up to but not including the queue's `get`.
    for at in 0..2 {
        requests[..15].iter().for_each(|request| rig.request(at, CLIENT, request.clone()));
    }
    rig.run(0);
    for step in script.chunks_exact(4) {
        let (at, choice) = (usize::from(step[0] >> 4) % 3, usize::from(step[1]));
        let alter = |bytes: &mut [u8]| bytes[(choice << 8 | usize::from(step[2])) % bytes.len()] = step[3];
        match step[0] & 15 {
            0 => rig.form(&[0, 1, 2], None),
            1 => {
                rig.form(&[at], None);
                rig.form(&Vec::from_iter((0..3).filter(|other| *other != at)), Some(choice > 50));
            }
            2 => rig.run(choice as u64),
            3 if choice < 50 => rig.reconnect(at),
            3..=5 => _ = rig.rotate(&mut |_| ()),
            6 | 7 => _ = rig.rotate(&mut |message| alter(&mut message.bytes)),
            action => {
                let mut bytes = saf::encode(&requests[choice % requests.len()]);
                if action > 11 {
                    alter(&mut bytes);
                }
                if let Ok(request) = saf::decode::<Request>(&bytes, Order::NATIVE) {
                    assert_eq!(saf::encode(&request), bytes);
                    rig.request(at, CLIENT, request);
                }
            }
        }
    }
}
