//! Tests of fast membership with inputs that the simulator lacks: forged or replayed frames, and changes through cmap.
//!
//! Status frames prove contact by echoing a timestamp, and renew the promises (leases) that keep a node in the ring.
//! Sentinel frames report that one run (incarnation) of a daemon has exited or hangs. See `ring::membership`.

use evensong_proto::control::ControlRequest;
use evensong_proto::cursor::Order;
use evensong_proto::{cmap, Value};

use super::*;
use crate::wire::status::{flag, is_status, Body, Incarnation, Status, StatusFrame};

const ALL: [u32; 3] = [1, 2, 3];
/// The failure timeout of these nodes: `token` + `consensus` of `TotemConfig::default`, which does not add the
/// `token_coefficient` for a third node.
const TIMEOUT_MS: u64 = 6600;

/// Stalls the ring for a moment, and returns the status frames that node 3 sent to each node.
fn record(cluster: &mut Cluster) -> Vec<(u32, StatusFrame)> {
    let mut frames = Vec::new();
    cluster.filtered = Some(FrameType::Token);
    for _ in 0..10_000 {
        cluster.run_for(DELAY);
        let statuses = cluster.wire.iter().filter(|(.., frame)| is_status(frame));
        let decoded = statuses.map(|(_, to, frame)| (*to, StatusFrame::decode(frame).expect("a valid frame")));
        frames.extend(decoded.filter(|(_, frame)| frame.from == NodeId(3)));
    }
    cluster.filtered = None;
    cluster.run(2000);
    assert!(frames.len() > 4);
    frames
}

fn formed() -> (Cluster, Vec<(u32, StatusFrame)>) {
    let mut cluster = Cluster::new(&ALL);
    cluster.run(1000);
    assert_eq!(cluster.nodes[&1].failure_timeout(), Some(Span::from_millis(TIMEOUT_MS)));
    let frames = record(&mut cluster);
    (cluster, frames)
}

fn inject(cluster: &mut Cluster, to: u32, frame: &StatusFrame) {
    cluster.feed(to, Input::Packet { bytes: frame.encode(Order::NATIVE).into() });
}

fn removals(cluster: &Cluster) -> usize {
    cluster.logs.iter().filter(|(_, line)| line.contains("A processor failed")).count()
}

#[test]
fn a_sentinel_removes_its_own_incarnation_at_once_and_never_a_later_one() {
    let (mut cluster, frames) = formed();
    let ended = StatusFrame { to: NodeId(0), body: Body::Ended, ..frames[0].1.clone() };
    cluster.nodes.remove(&3);
    // Only node 1 gets the sentinel's frame. Node 2 learns of the exit from node 1.
    inject(&mut cluster, 1, &ended);
    cluster.run(300);
    assert_eq!([cluster.members(1), cluster.members(2)], [[1, 2]; 2]);
    cluster.start(3, &ALL);
    cluster.run(1000);
    let before = removals(&cluster);
    [1, 2].into_iter().for_each(|to| inject(&mut cluster, to, &ended));
    frames.iter().for_each(|(to, frame)| inject(&mut cluster, *to, frame));
    cluster.run(20_000);
    assert_eq!((cluster.members(1), removals(&cluster)), (ALL.to_vec(), before));
}

#[test]
fn a_status_without_a_valid_echo_removes_nobody() {
    let (mut cluster, frames) = formed();
    let (to, real) = frames[0].clone();
    let everyone = ALL.map(NodeId).to_vec();
    let forged = Status {
        flags: flag::SETTLED,
        stamp: u64::MAX,
        rejected: everyone.clone(),
        released: everyone,
        ..Status::default()
    };
    for echo in [0, 1, u64::MAX] {
        for incarnation in [real.incarnation, Incarnation(!real.incarnation.0)] {
            let body = Body::Status(Status { echo, replies: u8::MAX, ..forged.clone() });
            inject(&mut cluster, to, &StatusFrame { incarnation, body, ..real.clone() });
        }
    }
    // Real status frames must still be accepted afterwards. While the token is lost, only those frames show that the
    // nodes are alive, so a node whose frames were rejected would be logged as failed. Such a log line contains
    // "(node N: cause)".
    cluster.filtered = Some(FrameType::Token);
    cluster.run(2 * TIMEOUT_MS);
    assert!(!cluster.logs.iter().any(|(_, line)| line.contains("(node ")), "{:?}", cluster.logs);
}

#[test]
fn replayed_frames_extend_neither_a_promise_nor_a_lease() {
    let (mut cluster, frames) = formed();
    cluster.cut = vec![(1, 3), (2, 3)];
    let stalled = StatusFrame { to: NodeId(0), ring: RingId::default(), body: Body::Stalled, ..frames[0].1.clone() };
    // A silent node is removed within the failure timeout plus 0.5 s. The exact time depends on where the token was
    // held.
    for _ in 0..(TIMEOUT_MS + 500) / 100 {
        frames.iter().for_each(|(to, frame)| inject(&mut cluster, *to, frame));
        inject(&mut cluster, 1, &stalled);
        cluster.run(100);
        assert!(cluster.members(1).len() == 3 || cluster.members(3) == [3], "node 3 must step down before its removal");
    }
    assert_eq!([cluster.members(1), cluster.members(2)], [[1, 2]; 2]);
}

/// The ring that would apply the new timeout cannot form without the silent node.
#[test]
fn a_timeout_that_is_raised_during_a_stall_postpones_the_removal() {
    let (mut cluster, _) = formed();
    cluster.nodes.remove(&3);
    cluster.run(1500);
    for node in [1, 2] {
        let set = cmap::Request::Set { key: "totem.token".to_owned(), value: Value::U32(10_000) };
        let (client, request) = (ClientId(1), Request::Control(Box::new(ControlRequest::Cmap(set))));
        cluster.feed(node, Input::Connect { client, service: Service::Cmap, pid: 9 });
        cluster.feed(node, Call::Request { client, request });
    }
    // With the coefficient for a third node, the failure timeout is now 23.4 s.
    cluster.run(21_500);
    assert_eq!(removals(&cluster), 0);
    cluster.run(1000);
    assert_eq!([cluster.members(1), cluster.members(2)], [[1, 2]; 2]);
}
