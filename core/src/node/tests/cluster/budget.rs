//! The delivery budget.

use super::*;

#[test]
fn what_a_retransmission_releases_is_delivered_over_several_ticks() {
    const READERS: usize = 100;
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
    let messages: Vec<String> = (0..1000).map(|number| format!("<{number}>")).collect();
    messages.iter().for_each(|message| cluster.mcast(2, message.as_bytes(), Guarantee::Agreed));

    // The frame with the first message is lost until the last one has arrived.
    let (mut open, mut portions) = (false, Vec::new());
    for _ in 0..1000 {
        let due = cluster.nodes.iter().filter_map(|(id, node)| Some((node.next_deadline()?, *id))).min();
        let (due, id) = due.expect("a ring has timers");
        if cluster.wire.front().is_some_and(|(at, ..)| *at <= due) {
            let (at, to, bytes) = cluster.wire.pop_front().expect("it is there");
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
        portions.extend(Some(cluster.take(1)).filter(|seen| !seen.is_empty()));
    }
    assert_eq!(portions.iter().map(Vec::len).collect::<Vec<_>>(), [32_800, 32_800, 32_800, 1600]);
    let expected = messages.iter().flat_map(|message| std::iter::repeat_n(format!("2:{message}"), READERS));
    assert!(portions.into_iter().flatten().eq(expected));
}
