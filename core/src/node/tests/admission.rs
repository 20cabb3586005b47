//! Submissions under flow control, on a single node.
//!
//! A *burst* is a series of multicasts that one client submits together, and a *pass* is one sweep of the daemon over
//! all active clients.

use super::*;
use crate::input::ReaderLevel;

const SENDER: ClientId = ClientId(1);
const READER: ClientId = ClientId(2);

/// A node on which the clients `SENDER` and `READER` have joined the same cpg group.
fn two_members(always_frame: bool) -> Bench {
    let mut bench = Bench::new(always_frame);
    for client in [SENDER.0, READER.0] {
        bench.connect(client, Service::Cpg);
        bench.join(client, client, "a");
    }
    bench
}

fn burst(bench: &mut Bench, lens: &[u32], bytes: &[u8]) -> Admission {
    let burst = Burst { evs: false, guarantee: Guarantee::Agreed, lens };
    bench.node.submit(SENDER, Submission::Burst(burst, &mut SliceSource::new(bytes)), Instant(0))
}

#[test]
fn a_burst_is_delivered_as_a_unit_and_numbered_as_in_frames() {
    // `direct` takes the shortcut of a ring of one, whereas `framed` builds frames. Both must end with the same
    // sequence number and the same traffic counters.
    let [mut direct, mut framed] = [false, true].map(two_members);
    for bench in [&mut direct, &mut framed] {
        assert_eq!(burst(bench, &[1, 0, 2], b"abc"), Admission { executed: 3, decision: Decision::Accept });
    }
    let unit = |to| Seen(Output::BurstDeliver { to, node: NodeId(1), pid: Some(1), own: to == SENDER }, vec![]);
    assert_eq!(direct.drain(), [SENDER, READER].map(unit));
    let each = [&b"a"[..], b"", b"bc"].map(|bytes| [deliver(1, 1, bytes), deliver(2, 1, bytes)]);
    assert_eq!(framed.drain(), each.concat());
    assert_eq!(direct.node.shared.ring.seq(), framed.node.shared.ring.seq());
    // Function 3 of cpg is the multicast.
    let count = |bench: &Bench| {
        ["tx", "rx"].map(|way| bench.node.shared.traffic.value(&format!("runtime.services.cpg.3.{way}")))
    };
    assert_eq!(count(&direct), [3, 3].map(|count| Some(evensong_proto::Value::U64(count))));
    assert_eq!(count(&direct), count(&framed));
}

#[test]
fn a_burst_behind_a_queued_message_goes_into_frames() {
    let mut bench = two_members(false);
    let Shared { ring, outputs, .. } = &mut bench.node.shared;
    ring.mcast(&[&FlowMessage::Holds(Vec::new()).encode()], false, Instant(0), outputs);
    assert_eq!(burst(&mut bench, &[1, 2], b"abc").executed, 2);
    assert_eq!(bench.drain(), [deliver(1, 1, b"a"), deliver(2, 1, b"a"), deliver(1, 1, b"bc"), deliver(2, 1, b"bc")]);
}

#[test]
fn a_burst_ends_with_the_senders_turn_and_continues_after_the_pass() {
    let mut bench = two_members(false);
    // The scheduler's first round allows a client 2048 bytes. With the headers, the second message overdraws that
    // credit. It is still executed, but the third must wait.
    assert_eq!(burst(&mut bench, &[1000; 5], &[]), Admission { executed: 2, decision: Decision::Wait(Wait::Turn) });
    bench.feed(Input::EndOfPass { active: 1 });
    assert!(bench.node.wants_pass());
    assert_eq!(burst(&mut bench, &[1000; 3], &[]), Admission { executed: 3, decision: Decision::Accept });
    bench.feed(Input::EndOfPass { active: 1 });
    assert!(!bench.node.wants_pass());
}

#[test]
fn a_reader_level_blocks_and_releases_a_heavy_sender() {
    let mut bench = two_members(false);
    for (backlog, executed, decision) in [(200 << 20, 0, Decision::Wait(Wait::Blocked)), (0, 1, Decision::Accept)] {
        let level = ReaderLevel { behind: backlog > 0, backlog, free: u64::MAX, ..ReaderLevel::default() };
        bench.feed(Input::ReaderLevel { client: READER, level });
        assert_eq!(burst(&mut bench, &[1_000_000], &[]), Admission { executed, decision });
        assert_eq!(bench.drain().len(), 2 * executed);
    }
}

#[test]
fn payloads_outlive_calls_until_their_outputs_are_drained() {
    let mut bench = two_members(true);
    // The outputs of the burst are not drained before the next call into the node, and must still have their payload
    // afterwards.
    burst(&mut bench, &[3], b"abc");
    assert_eq!(bench.feed(Input::EndOfPass { active: 1 }), [deliver(1, 1, b"abc"), deliver(2, 1, b"abc")]);
}
