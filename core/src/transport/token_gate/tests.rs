//! Tests [`TokenGate`]. The test plays the other members of the ring, and the host's queue.

use bytes::Bytes;
use evensong_proto::cursor::Order;
use evensong_proto::ids::NodeId;

use super::*;

const RING: RingId = RingId { rep: NodeId(1), seq: 4 };
const LIMITS: RingLimits = RingLimits { rotation_limit: Span::from_millis(3000), members: 3 };
/// The frames of one visit.
const VISIT: u32 = 40;
/// The kernel memory of one small packet.
const PING: usize = 832;

fn encode(token: &Token) -> Run {
    let mut frame = Vec::new();
    token.encode(NodeId(3), NodeId(1), Order::NATIVE, &mut frame);
    Bytes::from(frame).into()
}

fn no_query() -> usize {
    panic!("the sockets must not be queried")
}

/// A queue of `bytes` that sends 10 bytes per microsecond, until only `stuck` bytes remain.
fn draining(bytes: usize, stuck: usize) -> impl Fn(Span) -> usize {
    move |elapsed| bytes.saturating_sub(10 * (elapsed.0 / MICROSECOND) as usize) + stuck
}

struct Harness {
    gate: TokenGate,
    token: Token,
    limits: RingLimits,
    now: Instant,
}

impl Harness {
    fn new() -> Harness {
        Harness { gate: TokenGate::default(), token: Token::first(RING, Seq(0)), limits: LIMITS, now: Instant(0) }
    }

    /// Forwards the token after a visit. Returns it as it comes back, if a member lacks the last `missing` frames.
    fn rotate(&mut self, missing: u32) -> Run {
        self.token.seq = self.token.seq.plus(VISIT);
        self.token.token_seq = self.token.token_seq.next();
        self.gate.on_send(&encode(&self.token));
        self.token.token_seq = self.token.token_seq.plus(2);
        self.token.aru = Seq(self.token.seq.0 - missing);
        encode(&self.token)
    }

    fn admit(&mut self, run: &Run, unsent: impl FnOnce() -> usize) -> Option<Run> {
        self.gate.admit(run.clone(), self.limits, self.now, unsent)
    }

    /// Plays a rotation, and returns for how many milliseconds the token has waited. `queue` gets the time since the
    /// token's return.
    fn wait(&mut self, missing: u32, queue: impl Fn(Span) -> usize) -> u64 {
        let token = self.rotate(missing);
        let start = self.now;
        let mut released = self.admit(&token, || queue(Span::ZERO));
        while let Some(deadline) = self.gate.deadline() {
            self.now = deadline;
            released = self.gate.release(deadline, || queue(deadline.since(start)));
        }
        assert_eq!(released, Some(token));
        self.now.since(start).as_millis()
    }
}

#[test]
fn a_token_that_has_followed_its_frames_costs_no_query() {
    assert_eq!(Harness::new().wait(0, |_| no_query()), 0);
}

#[test]
fn a_token_does_not_wait_for_frames_that_the_network_has_lost() {
    let mut harness = Harness::new();
    let token = harness.rotate(5);
    assert_eq!(harness.admit(&token, || 0), Some(token));
}

#[test]
fn a_token_that_has_overtaken_frames_waits_until_they_have_left() {
    let mut harness = Harness::new();
    assert_eq!(harness.wait(VISIT, draining(50_000, 0)), 5);
    assert_eq!(harness.wait(VISIT, draining(200_000, 0)), 20);
}

#[test]
fn a_token_waits_for_a_batch_that_leaves_as_a_whole() {
    let batch = |elapsed: Span| if elapsed.as_millis() < 52 { 65_000 } else { 0 };
    assert!((52..=54).contains(&Harness::new().wait(VISIT, batch)));
}

#[test]
fn packets_for_a_dead_host_delay_only_one_token() {
    for (stuck, first_wait) in [(PING, 8..=9), (212_992, 105..=109)] {
        let mut harness = Harness::new();
        let waited = harness.wait(VISIT, draining(50_000, stuck));
        assert!(first_wait.contains(&waited), "{waited} ms");
        assert_eq!(harness.wait(VISIT, draining(50_000, stuck)), 5);
        assert_eq!(harness.wait(1, |_| stuck), 0);
        // Once the kernel has dropped the packets, the token waits for as many bytes again.
        assert_eq!(harness.wait(1, |_| 0), 0);
        assert_eq!(harness.wait(VISIT, draining(50_000, 0)), 5);
    }
}

#[test]
fn the_waits_of_all_members_stay_far_below_the_rotation_limit() {
    for (timeout_ms, members, expected) in [(3000, 3, 200..=207), (400, 5, 20..=21)] {
        let mut harness = Harness::new();
        harness.limits = RingLimits { rotation_limit: Span::from_millis(timeout_ms), members };
        // The bytes were still moving at the first token's release, so the second token waits too.
        for _ in 0..2 {
            let waited = harness.wait(VISIT, draining(4_000_000, 0));
            assert!(expected.contains(&waited), "{waited} ms");
        }
    }
}

#[test]
fn overlapping_tokens_wait_only_behind_a_queue_that_reorders() {
    let mut harness = Harness::new();
    assert_eq!(harness.wait(0, |_| no_query()), 0);
    harness.token.overlaps = true;
    assert_eq!(harness.wait(VISIT, |_| no_query()), 0);

    // This token has also overtaken frames of the visit before.
    assert_eq!(harness.wait(VISIT + 1, draining(50_000, 0)), 5);
    assert_eq!(harness.wait(VISIT, |_| 0), 0);
    assert_eq!(harness.wait(VISIT, draining(50_000, 0)), 5);

    harness.token.overlaps = false;
    assert_eq!(harness.wait(0, |_| no_query()), 0);
    harness.token.overlaps = true;
    assert_eq!(harness.wait(VISIT, |_| no_query()), 0);

    // This token has overtaken frames, although they have left while it waited at another sender.
    harness.token.overlaps = false;
    assert_eq!(harness.wait(VISIT, |_| 0), 0);
    harness.token.overlaps = true;
    assert_eq!(harness.wait(VISIT, draining(50_000, 0)), 5);
}

#[test]
fn only_the_token_and_its_copies_wait() {
    let mut harness = Harness::new();
    let old_token = harness.rotate(0);
    let token = harness.rotate(VISIT);
    let data = Run::from(Bytes::from(vec![0; 200]));
    let batch = Run::new([&data.bytes()[..], &token.bytes()[..]].concat().into(), 200);
    assert_eq!(harness.admit(&batch, || 50_000), Some(data.clone()));

    let foreign_token = encode(&Token { ring: RingId { seq: 8, ..RING }, ..harness.token.clone() });
    for other in [data, old_token, foreign_token] {
        assert_eq!(harness.admit(&other, no_query), Some(other));
    }
    assert_eq!(harness.admit(&token, no_query), None);
    assert_eq!(harness.gate.release(harness.now, no_query), None);
    assert_eq!(harness.gate.release(harness.now + POLL_MIN, || 0), Some(token.clone()));
    assert_eq!(harness.admit(&token, no_query), Some(token));
}

#[test]
fn a_new_ring_ends_the_wait_but_a_retransmitted_token_does_not() {
    let mut harness = Harness::new();
    let token = harness.rotate(VISIT);
    assert_eq!(harness.admit(&token, || 50_000), None);
    harness.gate.on_send(&encode(&Token { token_seq: Seq(1), ..harness.token.clone() }));
    assert!(harness.gate.deadline().is_some());
    harness.gate.on_send(&encode(&Token::first(RingId { seq: 8, ..RING }, Seq(0))));
    assert_eq!(harness.gate.deadline(), None);
}
