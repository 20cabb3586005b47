//! Health reports and their log lines, on virtual time.

use evensong_proto::saf::{self, Blob, PART_MAX};
use evensong_proto::{cmap, Value};

use super::*;
use crate::config::{TotemConfig, TotemOptions};
use crate::health::{Delivery, Fault, Report};

const ALL: [u32; 3] = [1, 2, 3];

fn formed() -> Cluster {
    let mut cluster = Cluster::new(&ALL);
    cluster.run(1000);
    cluster
}

fn health(cluster: &mut Cluster) -> Report {
    cluster.feed(1, Input::Tick);
    let node = cluster.nodes.get_mut(&1).expect("a running node");
    node.handle(Input::CheckHealth, node.shared.now);
    let Some(Output::Health(report)) = node.shared.outputs.pop_back() else { panic!("no report") };
    *report
}

fn logged(cluster: &Cluster, phrase: &str) -> usize {
    cluster.logs.iter().filter(|(id, line)| *id == 1 && line.contains(phrase)).count()
}

#[track_caller]
fn expect(cluster: &mut Cluster, delivery: Delivery, phrase: &str) {
    let report = health(cluster);
    assert!(
        report.delivery == delivery && report.ring.as_ref().map_or("", |ring| &ring.what).contains(phrase),
        "{report:?}"
    );
}

#[test]
fn an_idle_ring_is_always_healthy_and_a_lone_node_has_no_timer() {
    let mut cluster = formed();
    for _ in 0..500 {
        cluster.run(70);
        expect(&mut cluster, Delivery::Running, "");
    }
    let mut lone = Cluster::new(&[1]);
    lone.run(100_000);
    expect(&mut lone, Delivery::Running, "");
    assert_eq!(lone.nodes[&1].next_deadline(), None);
}

#[test]
fn a_failed_node_interrupts_delivery_without_a_stall() {
    let mut cluster = formed();
    cluster.nodes.remove(&3);
    cluster.run(2000);
    expect(&mut cluster, Delivery::Interrupted, "token is overdue");
    cluster.run(2000);
    expect(&mut cluster, Delivery::Interrupted, "waiting for node 3");
    cluster.run(10_000);
    expect(&mut cluster, Delivery::Running, "");
    assert_eq!(logged(&cluster, "Message delivery"), 0);
}

#[test]
fn the_wait_for_a_member_shows_before_the_token_is_overdue() {
    let mut cluster = formed();
    cluster.nodes.remove(&3);
    cluster.run(1100);
    expect(&mut cluster, Delivery::Interrupted, "waiting for node 3 (6 s left)");
}

#[test]
fn a_returning_node_reports_its_own_probation_until_it_is_admitted() {
    let mut cluster = formed();
    cluster.cut = vec![(1, 2), (2, 1), (1, 3), (3, 1)];
    cluster.run(12_000);
    cluster.cut.clear();
    let mut left = Vec::new();
    for _ in 0..60 {
        cluster.run(50);
        if let Some(Fault::OwnProbation(time)) = health(&mut cluster).exclusion.map(|it| it.fault) {
            left.push(time.as_millis());
        }
    }
    assert!(left.len() >= 5 && left.first() > left.last() && left.iter().all(|ms| *ms <= 1000), "{left:?}");
    assert_eq!(health(&mut cluster).exclusion, None);
}

#[test]
fn a_ring_that_never_forms_is_logged_at_a_limited_rate() {
    let mut cluster = formed();
    cluster.filtered = Some(FrameType::Token);
    cluster.run(50_000);
    expect(&mut cluster, Delivery::Stalled, "new ring of nodes 1, 2, 3");
    cluster.filtered = None;
    cluster.run(10_000);
    expect(&mut cluster, Delivery::Running, "");
    assert_eq!(["delivery stalled", "delivery resumed"].map(|phrase| logged(&cluster, phrase)), [2, 1]);
}

#[test]
fn delivery_is_interrupted_if_the_token_circulates_but_data_is_lost() {
    let mut cluster = formed();
    cluster.filtered = Some(FrameType::Mcast);
    cluster.join(1);
    cluster.run(1700);
    expect(&mut cluster, Delivery::Interrupted, "Node 2 receives the token but not the data");
}

#[test]
fn only_unplanned_changes_make_the_membership_unstable() {
    let mut cluster = formed();
    for (clean, unstable) in [(true, false); 4].into_iter().chain([(false, false), (false, false), (false, true)]) {
        if clean {
            cluster.feed(3, Input::Stop);
        }
        cluster.nodes.remove(&3);
        cluster.run(10_000);
        cluster.start(3, &ALL);
        cluster.run(2000);
        assert_eq!(health(&mut cluster).membership.is_some(), unstable);
    }
    assert_eq!(logged(&cluster, "last losing node 3"), 1);
    cluster.run(70_000);
    assert_eq!((health(&mut cluster).membership, logged(&cluster, "stable again")), (None, 1));
}

fn rings(cluster: &Cluster) -> u64 {
    cluster.nodes[&1].ring_counters().rings
}

/// Node 1 reloads last, so it cannot know the reason for a ring that raises the timeout.
#[test]
fn rings_that_apply_a_reloaded_timeout_leave_the_membership_stable() {
    let mut cluster = formed();
    let before = rings(&cluster);
    for token in [5000, 7000, 9000, 8000, 6000, 4000] {
        let totem = TotemConfig::derive(&TotemOptions { token: Some(token), ..TotemOptions::default() }, ALL.len());
        for id in [3, 2, 1] {
            let config = NodeConfig { totem, ..cluster.nodes[&id].config().clone() };
            cluster.feed(id, Input::Reconfigure(Box::new(config)));
            cluster.run(100);
        }
        cluster.run(2500);
    }
    assert!(rings(&cluster) >= before + 6, "each reload must form a ring");
    assert!(!cluster.logs.iter().any(|(_, line)| line.contains("unstable")), "{:?}", cluster.logs);
    assert_eq!(health(&mut cluster).membership, None);
}

#[test]
fn rings_that_an_operator_forces_leave_the_membership_stable_unlike_unplanned_ones() {
    for ids in [&[1][..], &ALL] {
        let (mut cluster, client, last) = (Cluster::new(ids), ClientId(1), ids[ids.len() - 1]);
        cluster.run(1000);
        let before = rings(&cluster);
        cluster.feed(last, Input::Connect { client, service: Service::Cmap, pid: 9 });
        for _ in 0..3 {
            let set = cmap::Request::Set { key: "runtime.force_gather".to_owned(), value: Value::text("yes") };
            cluster.feed(last, Call::Request { client, request: Request::Control(Box::new(set.into())) });
            cluster.run(500);
        }
        assert_eq!((rings(&cluster), health(&mut cluster).membership), (before + 3, None));
        for _ in 0..3 {
            let Shared { ring, outputs, .. } = &mut cluster.nodes.get_mut(&last).expect("a running node").shared;
            ring.form_new_ring(cluster.now, outputs);
            cluster.feed(last, Input::Tick);
            cluster.run(500);
        }
        assert!(health(&mut cluster).membership.is_some());
    }
}

#[test]
fn a_node_that_is_left_alone_waits_for_no_token() {
    let mut cluster = Cluster::new(&[1, 2]);
    cluster.run(1000);
    while !cluster.wire.front().is_some_and(|(_, to, frame)| *to == 1 && frame[3] == FrameType::Token as u8) {
        cluster.run_for(DELAY);
    }
    let late = Input::Packet { bytes: cluster.wire[0].2.clone() };
    cluster.nodes.remove(&2);
    cluster.run(2000);
    assert!(cluster.nodes[&1].stats().since_token > Span::from_millis(1000));
    for input in [Input::Tick, late] {
        cluster.feed(1, input);
        cluster.run(60_000);
        assert_eq!((cluster.members(1), cluster.nodes[&1].stats().since_token), (vec![1], Span(0)));
    }
    cluster.start(2, &[1, 2]);
    cluster.run(1000);
    assert_eq!(cluster.members(1), [1, 2]);
    assert!(cluster.nodes[&1].stats().token_rotation < Span::from_millis(200), "the time alone is no rotation");
}

#[test]
fn a_summary_that_is_too_large_to_send_is_reported_on_its_own_node_until_it_fits() {
    let mut cluster = formed();
    let mut publish = |summary: &[u8]| {
        cluster.feed(1, Input::Summary(summary.to_vec()));
        cluster.run(1000);
        (health(&mut cluster).services, cluster.summaries[&(2, 1)].clone())
    };
    assert_eq!(publish(b"{earlier}"), (Vec::new(), b"{earlier}".to_vec()));

    let (services, seen_by_other) = publish(&[b'a'; 20_000]);
    let [too_large] = &services[..] else { panic!("{services:?}") };
    assert!(too_large.what.contains("summary has 20000 bytes"), "{too_large:?}");
    assert!(too_large.advice.contains("the other nodes show its earlier findings"), "{too_large:?}");
    assert_eq!(seen_by_other, b"{earlier}");

    // The operator repairs what this node's own status shows, which shortens the summary.
    assert_eq!(publish(b"{repaired}"), (Vec::new(), b"{repaired}".to_vec()));
}

/// Only corosync admits that many clients.
#[test]
fn a_member_with_too_many_groups_is_reported_until_its_leaking_client_ends() {
    let mut cluster = Cluster::new(&[1, 2]);
    cluster.run(1000);
    cluster.checks_invariants = false;
    let leaked = (1..=1 << 16).map(ClientId);
    for client in leaked.clone() {
        cluster.feed(2, Input::Connect { client, service: Service::Cpg, pid: 9 });
        let request = Request::CpgJoin { pid: 9, group: name(&client.0.to_string()), flags: 0 };
        cluster.feed(2, Call::Request { client, request });
        if client.0.is_multiple_of(256) {
            cluster.run(10);
        }
    }
    cluster.run(1000);
    let services = health(&mut cluster).services;
    let [full] = &services[..] else { panic!("{services:?}") };
    assert_eq!(full.fault.nodes(), [NodeId(2)]);
    assert!(full.advice.contains("opens cpg connections without closing them"), "{full:?}");

    // The newest client is the cheapest to remove.
    for client in leaked.rev() {
        cluster.feed(2, Input::Disconnect { client });
        if client.0.is_multiple_of(64) {
            cluster.run(2);
        }
    }
    cluster.run(1000);
    assert_eq!(health(&mut cluster).services, []);
    cluster.join(1);
    cluster.join(2);
    cluster.run(100);
    cluster.mcast(2, b"heard again", Guarantee::Agreed);
    cluster.run(100);
    assert_eq!(cluster.take(1).last().map(String::as_str), Some("2:heard again"));
}

/// Sends a part of a large SA Forum call to node 1, and returns the error code of the reply.
fn send_part(cluster: &mut Cluster, client: u32, index: usize) -> u32 {
    let part = saf::Request::Part { offset: (index * PART_MAX) as u32, last: false, bytes: Blob(vec![0; PART_MAX]) };
    cluster.feed(1, Call::Request { client: ClientId(client), request: Request::Control(Box::new(part.into())) });
    cluster.run(10);
    cluster.last_error[&1]
}

#[test]
fn overloaded_sa_forum_services_work_again_once_a_client_that_hangs_in_a_large_call_ends() {
    let mut cluster = formed();
    // With so little memory, the first parts of eight calls fill the space for large calls.
    let mut config = cluster.nodes[&1].config().clone();
    config.saf.memory = Some(16 << 20);
    cluster.feed(1, Input::Reconfigure(Box::new(config)));
    cluster.run(1000);
    for client in 1..=9 {
        cluster.feed(1, Input::Connect { client: ClientId(client), service: Service::Saf, pid: client });
    }
    // The oldest call may exceed that space.
    for (client, index) in (1..=8).map(|client| (client, 0)).chain([(1, 1)]) {
        assert_eq!(send_part(&mut cluster, client, index), Status::Ok as u32);
    }
    cluster.run(60_000);
    assert_eq!(send_part(&mut cluster, 9, 0), Status::TryAgain as u32);
    let services = health(&mut cluster).services;
    let [overloaded] = &services[..] else { panic!("{services:?}") };
    assert!(overloaded.advice.contains("check for a client that hangs in a large call"), "{overloaded:?}");

    cluster.feed(1, Input::Disconnect { client: ClientId(1) });
    assert_eq!(health(&mut cluster).services, []);
    assert_eq!(send_part(&mut cluster, 9, 0), Status::Ok as u32);
}
