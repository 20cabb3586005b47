//! Tests the SA Forum event service's limits on the memory of unread events, and on the time spent in matching.

use evensong_core::service::context::ControlService;
use evensong_proto::ids::ClientId;
use evensong_proto::saf::{evt, Answer, Blob, Op, Request, FOREVER};
use evensong_proto::Status;

use crate::fuzz::ops::*;
use crate::fuzz::rig::{Reply, Rig, CLIENT};
use crate::{call, partition, succeed, take_events};

/// A subscription whose size counts as `cost` bytes, and which matches no event that [`event`] creates. A subscription
/// and each of its filters count 64 bytes in addition to the pattern.
fn costly(subscription: u32, cost: usize) -> Op {
    let filters = vec![evt::Filter { kind: evt::EXACT, pattern: Blob(vec![b'x'; cost - 128]) }];
    evt::Op::Subscribe { handle: CHANNEL, subscription, filters }.into()
}

fn request_of(rig: &mut Rig, client: ClientId, request: Request) -> Reply {
    rig.request(0, client, request);
    rig.nodes[0].replies.pop_back().expect("a lone node answers at once")
}

/// Connects another client to a single node. The client opens the channel and calls `op`.
fn join(rig: &mut Rig, client: ClientId, op: Op) -> Reply {
    rig.with(0, |saf, context| saf.connect(client, context));
    assert_eq!(request_of(rig, client, Request::Call { op: open_channel() }), Ok(None));
    request_of(rig, client, Request::Call { op })
}

fn publish(rig: &mut Rig, ids: std::ops::Range<u64>, data: &[u8]) {
    ids.for_each(|id| rig.request(0, CLIENT, Request::Publish { handle: CHANNEL, event: event(id, 0, 0, data) }));
}

/// The ids of a client's unread events.
fn unread(rig: &mut Rig, client: ClientId) -> Vec<u64> {
    let mut ids = Vec::new();
    loop {
        match request_of(rig, client, Request::TakeEvents { count: u32::MAX }) {
            Ok(Some(Answer::Events { records })) if records.is_empty() => return ids,
            Ok(Some(Answer::Events { records })) => ids.extend(
                evt::Delivery::parse_all(&records).map(|one| evt::EventRef::parse(one.event).expect("valid").id),
            ),
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn stalled_subscribers_share_256_mib_and_one_that_reads_loses_nothing() {
    let (mut rig, stalled) = (Rig::new(1), Vec::from_iter((2..22).map(ClientId)));
    succeed(&mut rig, 0, &[open_channel(), subscribe()]);
    stalled.iter().for_each(|client| assert_eq!(join(&mut rig, *client, subscribe()), Ok(None)));
    // Queue 15 MiB for each subscriber, which is below the limit of 16 MiB per subscriber.
    for id in 2000..2240 {
        publish(&mut rig, id..id + 1, &[0; evt::DATA_MAX]);
        rig.run(0);
        assert_eq!(unread(&mut rig, CLIENT), [id]);
    }
    let mut kept = 0;
    for client in &stalled {
        let ids = unread(&mut rig, *client);
        assert_eq!(ids, Vec::from_iter([evt::LOST_ID].into_iter().chain(2000..).take(ids.len())));
        kept += (ids.len() - 1) * evt::DATA_MAX;
    }
    // Together, the stalled subscribers have kept just under 256 MiB.
    assert_eq!(kept >> 20, 255);

    publish(&mut rig, 3000..3010, &[0; evt::DATA_MAX]);
    rig.run(0);
    assert_eq!(unread(&mut rig, stalled[0]), Vec::from_iter(3000..3010), "reading must have freed the memory");
}

#[test]
fn the_filters_of_all_sessions_share_1_mib() {
    let mut rig = Rig::new(1);
    succeed(&mut rig, 0, &[open_channel()]);
    (0..16).for_each(|id| succeed(&mut rig, 0, &[costly(id, 1 << 16)]));
    assert_eq!(join(&mut rig, ClientId(2), subscribe()), Err(Status::NoResources));
    succeed(&mut rig, 0, &[evt::Op::Unsubscribe { handle: CHANNEL, subscription: 0 }.into()]);
    assert_eq!(join(&mut rig, ClientId(3), costly(1, 1 << 16)), Ok(None));
    rig.reconnect(0);
    succeed(&mut rig, 0, &[open_channel()]);
    (0..15).for_each(|id| succeed(&mut rig, 0, &[costly(id, 1 << 16)]));
    assert_eq!(call(&mut rig, 0, costly(15, 128)), Err(Status::NoResources));
}

#[test]
fn subscribing_compares_a_bounded_amount_of_retained_events() {
    let mut rig = Rig::new(1);
    let retain = |id| evt::Op::Publish { handle: CHANNEL, event: event(id, 0, FOREVER, b"") }.into();
    succeed(&mut rig, 0, &[open_channel()]);
    // The number of retained events times the size of a handle's subscriptions is limited to 512 MiB. 4096 events and
    // two subscriptions of 64 KiB reach that limit.
    (2000..2000 + 4096).for_each(|id| succeed(&mut rig, 0, &[retain(id)]));
    succeed(&mut rig, 0, &[costly(2, 1 << 16), costly(3, 1 << 16)]);
    assert_eq!(call(&mut rig, 0, subscribe()), Err(Status::NoResources));
    assert_eq!(take_events(&mut rig, 0), [0_u64; 0]);
}

#[test]
fn unsubscribing_matches_a_bounded_number_of_unread_events_again_and_reports_the_rest_as_lost() {
    let mut rig = Rig::new(1);
    let everything = evt::Op::Subscribe { handle: CHANNEL, subscription: 2, filters: Vec::new() }.into();
    succeed(&mut rig, 0, &[open_channel(), subscribe(), everything, costly(3, (1 << 16) - 64)]);
    publish(&mut rig, 2000..11_000, b"");
    rig.run(0);
    succeed(&mut rig, 0, &[evt::Op::Unsubscribe { handle: CHANNEL, subscription: 1 }.into()]);
    // The unread events are matched again with the remaining subscriptions, which count as 64 KiB. The limit of 512 MiB
    // on such comparisons therefore allows 8192 events.
    assert_eq!(take_events(&mut rig, 0), Vec::from_iter([evt::LOST_ID].into_iter().chain(2000..2000 + 8192)));
}

#[test]
fn a_node_is_congested_once_about_4096_of_its_events_are_in_flight() {
    for alone_afterwards in [false, true] {
        let mut rig = Rig::new(3);
        succeed(&mut rig, 0, &[open_channel()]);
        publish(&mut rig, 2000..6000, b"");
        assert!(!rig.nodes[0].saf.demand().congested);
        publish(&mut rig, 6000..7000, b"");
        assert!(rig.nodes[0].saf.demand().congested);
        if alone_afterwards {
            partition(&mut rig, None);
        }
        rig.run(0);
        assert!(!rig.nodes[0].saf.demand().congested);
    }
}
