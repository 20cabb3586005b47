//! Tests [`OffloadGuard`]. The test plays the other members of the ring.

use bytes::Bytes;
use evensong_proto::cursor::Order;
use evensong_proto::ids::{NodeId, RingId};

use super::losses::EXCESS_MAX;
use super::sample::RESENDS_MAX;
use super::*;
use crate::seq::Seq;
use crate::wire::frame::{hold_cancel, Mcast, ORDINARY};
use crate::wire::token::Token;

const ME: NodeId = NodeId(1);
const RING: RingId = RingId { rep: ME, seq: 4 };
const FULL: usize = 1400;

/// What happens to the frames of one token visit.
#[derive(Clone, Copy)]
enum Fate {
    Arrives,
    /// The frames from this index on are lost, and their first retransmission arrives.
    LostFrom(u32),
    /// All are lost, and another member retransmits them.
    RepairedByPeer,
    /// All are lost, and arrive only with the last of `RESENDS_MAX` retransmissions.
    Outage,
    /// All are lost, and so is the token for 10 s. Then their first retransmission arrives.
    SwitchAway,
    /// The same, except that the peers' copies of the previous token keep arriving.
    LostWithToken,
}

struct Harness {
    guard: OffloadGuard,
    seq: Seq,
    hops: Seq,
    /// The `token_seq` of the last token that the guard has received.
    received_hops: Seq,
    now: Instant,
    /// False if the configuration or the kernel rules out batches.
    has_gso: bool,
    log: Vec<(LogLevel, String)>,
}

fn data(first: Seq, count: u32, size: usize) -> Run {
    let mut bytes = vec![0; count as usize * size];
    Mcast { encapsulated: ORDINARY, from: ME, seq: first, sent: 0, ring: RING, guarantee: 0 }
        .write_run(size, &mut bytes);
    Run::new(bytes.into(), size)
}

impl Harness {
    /// Sequence numbers wrap around early in each test.
    fn new() -> Harness {
        Harness {
            guard: OffloadGuard::default(),
            seq: Seq(u32::MAX - 42),
            hops: Seq(0),
            received_hops: Seq(0),
            now: Instant(0),
            has_gso: true,
            log: Vec::new(),
        }
    }

    fn wait_ms(&mut self, ms: u64) {
        self.now = self.now + Span::from_millis(ms);
    }

    fn token(&mut self, aru: Seq, requests: &[Seq]) -> Run {
        self.hops = self.hops.next();
        let token = Token {
            withholder: NodeId(0),
            holder: NodeId(0),
            rested: 0,
            seq: self.seq,
            token_seq: self.hops,
            aru,
            aru_addr: NodeId(0),
            ring: RING,
            backlog: 0,
            fcc: 0,
            retrans: 0,
            rtr: requests.iter().map(|seq| (RING, *seq)).collect(),
            limit: None,
            light: NodeId(0),
            relay: false,
            overlaps: false,
        };
        let mut bytes = Vec::new();
        token.encode(ME, NodeId(2), Order::NATIVE, &mut bytes);
        Bytes::from(bytes).into()
    }

    /// Passes `runs` through the guard. Returns, for each resulting part, its frame count and whether that part may be
    /// sent in batches.
    fn send(&mut self, runs: impl IntoIterator<Item = Run>) -> Vec<(usize, bool)> {
        let (mut outbox, mut parts) = (Outbox::default(), Vec::new());
        for run in runs {
            outbox.push(NodeId(0), run);
        }
        self.guard.send(&mut outbox, self.now, |part| {
            parts.push((part.len(), part.batching()));
            part.clear();
            self.has_gso && part.batching()
        });
        assert!(outbox.is_empty());
        parts
    }

    fn receive_token(&mut self, aru: Seq, requests: &[Seq]) {
        let token = self.token(aru, requests);
        self.received_hops = self.hops;
        self.guard.receive(&token, self.now);
        if let Some(LogEvent { level, text, .. }) = self.guard.poll_log() {
            self.log.push((level, text));
        }
    }

    /// Sends new frames and passes the token round until all members have them. Returns whether the guard allowed the
    /// frames to be sent as a batch.
    fn visit(&mut self, count: u32, size: usize, fate: Fate) -> bool {
        let (before, first) = (self.seq, self.seq.next());
        self.seq = before.plus(count);
        let token = self.token(self.seq, &[]);
        let batching = self.send([data(first, count, size), token.clone()])[0].1;
        if matches!(fate, Fate::SwitchAway) {
            for _ in 0..RESENDS_MAX {
                self.send([token.clone()]);
            }
            self.wait_ms(10_000);
        }
        if matches!(fate, Fate::LostWithToken) {
            let copy = Token { token_seq: self.received_hops, ..Token::first(RING, Seq(0)) };
            let mut frame = Vec::new();
            copy.encode(NodeId(2), NodeId(1), Order::NATIVE, &mut frame);
            for _ in 0..20 {
                self.send([token.clone()]);
                self.wait_ms(100);
                self.guard.receive(&Run::from(bytes::Bytes::from(frame.clone())), self.now);
            }
        }
        let (from, rounds) = match fate {
            Fate::LostFrom(from) => (from, 1),
            Fate::Outage => (0, RESENDS_MAX),
            Fate::SwitchAway | Fate::LostWithToken => (0, 1),
            Fate::Arrives | Fate::RepairedByPeer => (0, 0),
        };
        let lost: Vec<Seq> = (from..count).map(|at| first.plus(at)).collect();
        for _ in 0..rounds {
            self.receive_token(before.plus(from), &lost);
            self.send(lost.iter().map(|seq| data(*seq, 1, size)));
        }
        if matches!(fate, Fate::RepairedByPeer) {
            self.guard.receive(&data(first, count, size), self.now);
        }
        for _ in 0..2 {
            self.receive_token(self.seq, &[]);
        }
        batching
    }

    /// Runs 100 visits whose frames meet `fate`, and returns how many of them could use batches.
    fn batches(&mut self, fate: Fate) -> u32 {
        (0..100).map(|_| u32::from(self.visit(20, FULL, fate))).sum()
    }

    /// Loses `percent` of the batches, evenly spaced. Returns how many of at most `visits` visits could use batches.
    fn batches_until_off(&mut self, percent: u32, visits: u32) -> usize {
        let fate = |visit| if visit * percent % 100 < percent { Fate::LostFrom(0) } else { Fate::Arrives };
        (0..visits).take_while(|visit| self.visit(20, FULL, fate(*visit))).count()
    }
}

#[test]
fn only_new_data_and_the_token_behind_it_are_batched() {
    let mut harness = Harness::new();
    harness.visit(5, FULL, Fate::Arrives);
    let (old, new) = (harness.seq, harness.seq.next());
    harness.seq = old.plus(9);
    let (token, cancel) = (harness.token(old, &[]), Run::from(Bytes::from(hold_cancel(ME, RING))));
    let visit = [data(old.previous(), 1, FULL), data(old, 1, FULL), data(new, 9, FULL), token.clone()];
    assert_eq!(harness.send(visit), [(2, false), (10, true)]);
    assert_eq!(harness.send([token, cancel]), [(2, false)]);
    // Another member sends two frames, which the guard knows of only from the token. When this node then sends one of
    // them, the guard must count that as a retransmission.
    harness.seq = harness.seq.plus(2);
    harness.receive_token(old, &[]);
    assert_eq!(harness.send([data(harness.seq, 1, FULL), data(harness.seq.next(), 3, FULL)]), [(1, false), (3, true)]);
}

#[test]
fn lost_batches_switch_offload_off_whichever_member_repairs_them() {
    for fate in [Fate::LostFrom(0), Fate::RepairedByPeer] {
        let mut harness = Harness::new();
        assert_eq!([harness.batches(Fate::Arrives), harness.batches(fate)], [100, EXCESS_MAX]);
        assert!(matches!(&harness.log[..], [(LogLevel::Warning, text)] if text.contains("evensong.offload")));
    }
}

#[test]
fn small_batches_that_arrive_do_not_hide_the_loss_of_large_ones() {
    let mut harness = Harness::new();
    for _ in 0..EXCESS_MAX {
        assert!(harness.visit(1, 100, Fate::Arrives) && harness.visit(2, FULL, Fate::LostFrom(0)));
    }
    assert_eq!(harness.batches(Fate::Arrives), 0);
}

#[test]
fn overflow_outages_and_occasional_loss_leave_offload_on() {
    let mut harness = Harness::new();
    assert_eq!([harness.batches(Fate::LostFrom(1)), harness.batches(Fate::Outage)], [100, 100]);
    assert_eq!(harness.batches_until_off(10, 2000), 2000);
    assert_eq!(harness.log, []);
}

#[test]
fn outages_that_hold_up_the_token_leave_offload_on() {
    let mut harness = Harness::new();
    assert_eq!(harness.batches(Fate::SwitchAway), 100);
    assert_eq!(harness.log, []);
}

#[test]
fn lost_batches_switch_offload_off_even_if_they_delay_the_token_for_seconds() {
    let mut harness = Harness::new();
    let batches = (0..100).take_while(|_| harness.visit(20, FULL, Fate::LostWithToken)).count();
    assert!(batches <= 2 * EXCESS_MAX as usize, "{batches}");
}

#[test]
fn the_losses_of_several_rings_do_not_add_up() {
    let mut harness = Harness::new();
    for _ in 0..2 * EXCESS_MAX {
        assert!(harness.visit(20, FULL, Fate::LostFrom(0)));
        let mut frame = Vec::new();
        Token::first(RingId { seq: 8, ..RING }, Seq(0)).encode(ME, NodeId(2), Order::NATIVE, &mut frame);
        harness.send([Bytes::from(frame).into()]);
    }
    assert_eq!(harness.log, []);
}

#[test]
fn the_loss_of_a_quarter_of_the_batches_switches_offload_off() {
    let mut harness = Harness::new();
    assert_eq!(harness.batches_until_off(0, 2000), 2000);
    assert!(harness.batches_until_off(27, 2000) < 70);
    assert!(matches!(&harness.log[..], [(LogLevel::Warning, text)] if text.contains("13 of 46")), "{:?}", harness.log);
}

#[test]
fn a_few_good_batches_do_not_end_a_trial() {
    let mut harness = Harness::new();
    for seconds in [30, 60, 120] {
        assert!(harness.batches_until_off(27, 2000) < 70);
        assert!(harness.log.last().is_some_and(|(_, text)| text.contains(&format!("in {seconds} s"))));
        harness.wait_ms(seconds * 1000);
    }
    assert_eq!(harness.log.len(), 3, "{:?}", harness.log);
}

/// Each frame is lost on its own, with a probability of one third.
#[test]
fn random_loss_of_datagrams_is_not_blamed_on_short_batches() {
    let (lost, arrives, partly) = (Fate::LostFrom(0), Fate::Arrives, Fate::LostFrom(1));
    let pairs = [lost, arrives, partly, arrives, partly, arrives, partly, arrives, partly];
    for (frames, fates) in [(1, &[lost, arrives, arrives][..]), (2, &pairs)] {
        let mut harness = Harness::new();
        assert!(fates.iter().cycle().take(500).all(|fate| harness.visit(frames, FULL, *fate)));
    }
}

#[test]
fn loss_is_not_blamed_on_batches_that_were_never_made() {
    let mut harness = Harness { has_gso: false, ..Harness::new() };
    harness.batches(Fate::LostFrom(0));
    assert_eq!(harness.log, []);
}

#[test]
fn offload_is_retried_less_and_less_often_until_batches_arrive() {
    let mut harness = Harness::new();
    for seconds in [30, 60, 120, 240, 480, 960, 960] {
        assert_eq!(harness.batches(Fate::LostFrom(0)), EXCESS_MAX);
        harness.wait_ms((seconds - 1) * 1000);
        assert_eq!(harness.batches(Fate::Arrives), 0);
        harness.wait_ms(1000);
    }
    assert_eq!(harness.batches_until_off(0, TRIAL_BATCHES), TRIAL_BATCHES as usize);
    assert_eq!(harness.batches(Fate::LostFrom(0)), EXCESS_MAX);
    harness.log.retain(|(level, _)| *level != LogLevel::Info);
    let levels: Vec<LogLevel> = harness.log.iter().map(|(level, _)| *level).collect();
    assert_eq!(levels, [LogLevel::Warning, LogLevel::Notice, LogLevel::Warning]);
    assert!(harness.log[2].1.contains("in 30 s"));
}
