//! Tests the delivery budget, which spreads a large number of deliveries over several ticks.

use super::*;

const READERS: usize = 100;

/// A ring of two with many receiving clients on node 1, and a thousand messages to send.
fn with_readers() -> (Cluster, Vec<String>) {
    let mut cluster = Cluster::new(&[1, 2]);
    cluster.run(500);
    for pid in 101..=100 + READERS as u32 {
        let client = ClientId(pid);
        cluster.feed(1, Input::Connect { client, service: Service::Cpg, pid });
        cluster.feed(1, Call::Request { client, request: Request::CpgJoin { pid, group: name("g"), flags: 0 } });
    }
    cluster.join(2);
    cluster.run(50);
    cluster.take(1);
    (cluster, (0..1000).map(|number| format!("<{number}>")).collect())
}

/// Each message causes 100 outputs, so the budget of 32,768 outputs is spent after 328 messages.
#[test]
fn messages_released_by_a_retransmission_are_delivered_over_several_ticks() {
    let (mut cluster, messages) = with_readers();
    messages.iter().for_each(|message| cluster.mcast(2, message.as_bytes(), Guarantee::Agreed));

    // Every copy of the frame with the first message is dropped until the last message has arrived, which sets `open`.
    let (mut open, mut batches) = (false, Vec::new());
    for _ in 0..1000 {
        let due = cluster.nodes.iter().filter_map(|(id, node)| Some((node.next_deadline()?, *id))).min();
        let (due, id) = due.expect("a ring has timers");
        if cluster.wire.front().is_some_and(|(at, ..)| *at <= due) {
            let (at, to, bytes) = cluster.wire.pop_front().expect("a frame is in flight");
            let has = |text: &str| bytes.windows(text.len()).any(|part| part == text.as_bytes());
            let lost = has("<0>") && !open;
            (cluster.now, open) = (cluster.now.max(at), open || has("<999>"));
            if !lost {
                cluster.feed(to, Input::Packet { bytes });
            }
        } else {
            cluster.now = cluster.now.max(due);
            cluster.feed(id, Input::Tick);
        }
        batches.extend(Some(cluster.take(1)).filter(|seen| !seen.is_empty()));
    }
    assert_eq!(batches.iter().map(Vec::len).collect::<Vec<_>>(), [32_800, 32_800, 32_800, 1600]);
    let expected = messages.iter().flat_map(|message| std::iter::repeat_n(format!("2:{message}"), READERS));
    assert!(batches.into_iter().flatten().eq(expected));
}

#[test]
fn a_node_that_is_left_alone_delivers_its_queue_over_several_ticks() {
    let (mut cluster, messages) = with_readers();
    cluster.join(1);
    cluster.run(50);
    cluster.take(1);
    cluster.cut.push((1, 2));
    cluster.run(1000);
    messages.iter().for_each(|message| cluster.mcast(1, message.as_bytes(), Guarantee::Agreed));

    let mut batches = Vec::new();
    while batches.len() < 2 || cluster.nodes[&1].builds_frames() {
        cluster.now = cluster.now.max(cluster.nodes[&1].next_deadline().expect("a ring has timers"));
        cluster.feed(1, Input::Tick);
        batches.extend(Some(cluster.take(1)).filter(|seen| !seen.is_empty()));
        if batches.len() == 1 {
            cluster.mcast(1, b"later", Guarantee::Agreed);
            assert_eq!(cluster.take(1), Vec::<String>::new(), "the new message must wait for the earlier ones");
        }
    }
    assert!(batches.len() == 4 && batches.iter().all(|seen| seen.len() < 33_000), "{} batches", batches.len());
    let sent = messages.iter().map(String::as_str).chain(["later"]);
    let expected = sent.flat_map(|message| std::iter::repeat_n(format!("1:{message}"), READERS + 1));
    assert!(batches.into_iter().flatten().filter(|seen| seen.starts_with("1:")).eq(expected));
}
