//! Tests the load test service (pload) on a single node.

use evensong_proto::control::ControlRequest;
use evensong_proto::ids::ClientId;
use evensong_proto::pload::Request;
use evensong_proto::Status;
use evensong_proto::{Request as Asked, Service};

use super::Call;
use crate::config::NodeConfig;
use crate::input::Input;
use crate::node::Node;
use crate::output::Output;
use crate::time::Instant;
use crate::time::Span;

const CLIENT: ClientId = ClientId(1);

/// Makes a call. Returns the error codes of the replies, and the service's log lines.
fn feed(node: &mut Node, call: impl Into<Call>, now: Instant) -> (Vec<u32>, Vec<String>) {
    call.into().apply(node, &[], now);
    let (mut answers, mut lines) = (Vec::new(), Vec::new());
    while let Some(output) = node.poll_output() {
        match output {
            Output::Reply { reply, .. } => answers.push(reply.error),
            Output::Log(event) if event.subsystem == "PLOAD" => lines.push(event.text),
            _ => {}
        }
    }
    (answers, lines)
}

fn ask(node: &mut Node, count: u32, size: u32, now: Instant) -> (Vec<u32>, Vec<String>) {
    let request = Asked::Control(Box::new(ControlRequest::Pload(Request::Start { count, size })));
    feed(node, Call::Request { client: CLIENT, request }, now)
}

#[test]
fn a_load_test_ends_with_its_result_in_the_log() {
    let (mut node, mut now) = (Node::new(NodeConfig::default()), Instant(1));
    feed(&mut node, Input::Start, now);
    feed(&mut node, Input::Connect { client: CLIENT, service: Service::Pload, pid: 1 }, now);
    for (count, size) in [(0, 300), (1, 1_000_001)] {
        assert_eq!(ask(&mut node, count, size, now).0, [Status::InvalidParam as u32]);
    }
    let (answers, mut lines) = ask(&mut node, 1000, 100_000, now);
    assert_eq!(answers, [Status::Ok as u32]);
    for _ in 0..2000 {
        now = now.after(Span::from_millis(1));
        lines.extend(feed(&mut node, Input::Tick, now).1);
    }
    // The service sends two messages of this size per tick, and the ticks are 1 ms apart here.
    let result = " 1000 Writes 100000 bytes per write   0.499 seconds runtime,  2004.008 TP/S,   191.117 MB/S.";
    assert_eq!(lines, ["Node 1 started a load test: 1000 messages of 100000 bytes", result]);
}
