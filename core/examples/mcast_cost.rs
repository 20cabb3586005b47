//! Measures the nanoseconds that the core spends on one cpg message on a single node, including admission control and
//! draining the outputs. The payload stays in the caller's buffer and is not copied.
//!
//! Run it with `cargo run --release --example mcast_cost`.

use std::hint::black_box;

use evensong_core::config::NodeConfig;
use evensong_core::input::Input;
use evensong_core::node::Node;
use evensong_core::submit::{SliceSource, Submission};
use evensong_core::time::Instant;
use evensong_proto::ids::{ClientId, GroupName, NodeId};
use evensong_proto::{Guarantee, Payload, Request, Service};

const MESSAGES: u64 = 20_000_000;

fn main() {
    for (clients, groups) in [(1, 1), (10, 10), (200, 20)] {
        let mut node = Node::new(NodeConfig {
            node: NodeId(1),
            cluster_name: "evensong".into(),
            nodes: vec![NodeId(1)],
            last_ring_seq: 0,
            frame_size: 1500,
            honour_safe: true,
            always_frame: false,
            ..NodeConfig::default()
        });
        node.handle(Input::Start, Instant(0));
        for number in 0..clients {
            let (client, pid) = (ClientId(number), 1000 + number);
            node.handle(Input::Connect { client, service: Service::Cpg, pid }, Instant(0));
            let name = format!("group {}", number % groups);
            let group = Box::new(GroupName::new(name.as_bytes()).expect("short enough"));
            let request = Request::CpgJoin { pid, group, flags: 0 };
            node.submit(client, Submission::Request(request, &mut SliceSource::new(&[])), Instant(0));
        }
        while node.poll_output().is_some() {}
        let messages = MESSAGES * u64::from(groups) / u64::from(clients);
        let mut delivered = 0u64;
        #[allow(clippy::disallowed_types)]
        let start = std::time::Instant::now();
        for key in 0..messages {
            let payload = Payload::Caller { key, len: 64 };
            let request = Request::CpgMcast { guarantee: Guarantee::Agreed, payload };
            let client = ClientId((key % u64::from(clients)) as u32);
            let source = &mut SliceSource::new(&[0; 64]);
            // The scheduler refuses a client that has used up its quantum, until a pass has ended.
            while node.submit(client, Submission::Request(black_box(request.clone()), source), Instant(key)).executed
                == 0
            {
                node.handle(Input::EndOfPass { active: clients as usize }, Instant(key));
            }
            while let Some(output) = node.poll_output() {
                black_box(&output);
                delivered += 1;
            }
        }
        let nanos = start.elapsed().as_nanos() as f64;
        let (per_message, per_delivery) = (nanos / messages as f64, nanos / delivered as f64);
        println!("{clients} clients in {groups} groups: {per_message:.1} ns/message, {per_delivery:.1} ns/delivery");
    }
}
