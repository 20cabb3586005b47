//! Both halves of a candidate's promise. The host must never rely on one that the candidate may have dropped.

use evensong_proto::ids::RingId;

use super::*;
use crate::ring::terms::Terms;
use crate::seq::Seq;
use crate::votes::QuorumRule;

const RUN: Incarnation = Incarnation(7);
const TIMEOUT: Span = Span::from_millis(8000);
const TERMS: Terms = Terms { timeout: TIMEOUT, stall_limit: TIMEOUT };

fn at(seconds: u64) -> Instant {
    Instant(0) + Span::from_millis(1000 * seconds)
}

/// Node 1 on a ring with three of five nodes. The promise of node 3 lapses long before that of node 2.
fn host() -> Leases {
    let mut leases = Leases::default();
    let members = [1, 2, 3].map(|id| (NodeId(id), RUN)).to_vec();
    leases.watch(Agreement { ring: RingId { rep: NodeId(1), seq: 8 }, terms: TERMS, members }, NodeId(1), at(0));
    leases.on_answer(NodeId(3), at(1), TIMEOUT);
    leases.on_answer(NodeId(2), at(20), TIMEOUT);
    leases
}

/// The status with which node 4, on a ring of its own, answers this stamp.
fn promise(echo: u64) -> Status {
    Status { echo, promise_ms: 8000, members: vec![NodeId(4)], ..Status::default() }
}

#[test]
fn the_promise_of_a_node_that_has_not_noticed_its_removal_does_not_count() {
    let mut leases = host();
    let rule = QuorumRule::majority_of(&[1, 2, 3, 4, 5].map(NodeId));
    leases.on_candidate_status(NodeId(4), at(5), &Status { members: Vec::new(), ..promise(100) });
    assert_eq!(leases.expiry(NodeId(1), &rule), Some(TERMS.lease_end(at(1), TIMEOUT)));
}

/// Nodes 1, 3 and 4 have lowered their threshold to two votes, and are admitting node 2.
#[test]
fn the_promise_of_a_guest_does_not_count_beside_a_lowered_threshold() {
    let mut leases = Leases::default();
    let members = [1, 2, 3, 4].map(|id| (NodeId(id), RUN)).to_vec();
    leases.watch(Agreement { ring: RingId { rep: NodeId(1), seq: 8 }, terms: TERMS, members }, NodeId(1), at(0));
    for (node, second) in [(2, 20), (3, 1), (4, 1)] {
        leases.on_answer(NodeId(node), at(second), TIMEOUT);
    }
    let quorate_members = Some([1, 3, 4].map(NodeId).to_vec());
    let listed = QuorumRule::majority_of(&[1, 2, 3, 4, 5].map(NodeId));
    let rule = QuorumRule { total: 3, with_help: 2, unaided: 2, quorate_members, ..listed };
    assert_eq!(leases.expiry(NodeId(1), &rule), Some(TERMS.lease_end(at(1), TIMEOUT)));
}

#[test]
fn a_host_relies_on_no_promise_that_it_has_renounced_even_if_that_arrives_later() {
    let mut leases = host();
    let rule = QuorumRule::majority_of(&[1, 2, 3, 4, 5].map(NodeId));
    let expiry = |leases: &Leases| leases.expiry(NodeId(1), &rule);
    let alone = Some(TERMS.lease_end(at(1), TIMEOUT));
    let helped = Some(TERMS.lease_end(at(5), TIMEOUT));
    leases.on_candidate_status(NodeId(4), at(5), &promise(100));
    assert_eq!(expiry(&leases), helped);
    leases.renounce_candidates(101);
    assert_eq!(expiry(&leases), alone);
    leases.on_candidate_status(NodeId(4), at(5), &promise(101));
    assert_eq!(expiry(&leases), alone);
    leases.on_candidate_status(NodeId(4), at(5), &promise(102));
    assert_eq!(expiry(&leases), helped);
}

#[test]
fn a_promise_from_before_the_last_synchronization_does_not_count() {
    let mut leases = host();
    let rule = QuorumRule::majority_of(&[1, 2, 3, 4, 5].map(NodeId));
    leases.on_synchronized(100);
    leases.on_candidate_status(NodeId(4), at(5), &promise(100));
    assert_eq!(leases.expiry(NodeId(1), &rule), Some(TERMS.lease_end(at(1), TIMEOUT)));
}

#[test]
fn a_candidate_reports_its_promise_only_for_a_fresh_stamp_of_the_same_daemon() {
    let mut leases = Leases::default();
    leases.promise_as_candidate((NodeId(1), RUN), 8, at(3), at(2));
    let reported = [(RUN, true), (RUN, false), (Incarnation(99), true)].map(|(incarnation, is_fresh)| {
        leases.promise_since(NodeId(1), Echo { stamp: 100, incarnation, arrived: at(2), is_fresh })
    });
    assert_eq!(reported, [Span::from_millis(1000), Span::ZERO, Span::ZERO]);
}

#[test]
fn the_last_moments_of_a_promise_leave_its_holder_the_whole_margin() {
    let rule = QuorumRule::majority_of(&[1, 2, 3, 4, 5].map(NodeId));
    for promise_ms in [1, 72, 199] {
        let time = Span::from_millis(promise_ms.into());
        let mut by_member = host();
        let mut by_candidate = host();
        by_member.on_answer(NodeId(3), at(15), time);
        by_candidate.on_candidate_status(NodeId(4), at(15), &Status { promise_ms, ..promise(100) });
        for leases in [by_member, by_candidate] {
            assert!(leases.expiry(NodeId(1), &rule).is_some_and(|expiry| expiry + TERMS.margin() <= at(15) + time));
        }
    }
}

/// A node that steps down keeps such a member. If it did not, it could end every new ring in its first rotation.
#[test]
fn a_member_whose_promise_has_lapsed_is_awaited_until_the_second_visit_of_the_new_token() {
    let mut leases = host();
    let awaited = |leases: &Leases| leases.watched().nodes(Member::awaits_second_visit);
    let members = [1, 2, 3].map(|id| (NodeId(id), RUN)).to_vec();
    let ring = RingId { rep: NodeId(1), seq: 12 };
    leases.watch(Agreement { ring, terms: TERMS, members }, NodeId(1), at(23));

    let mut env = Env::new(&crate::config::NodeConfig::default());
    env.now = at(23);
    let mut token = Token::first(ring, Seq(0));
    let reach = Reach { received: Seq(0), deliverable: Seq(0) };
    leases.on_visit(&mut token, reach, &env);
    assert_eq!(awaited(&leases), [NodeId(3)]);
    leases.on_visit(&mut token, reach, &env);
    assert_eq!(awaited(&leases), []);
}
