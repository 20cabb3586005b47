//! Tests the cfg service on a single node: link status, the vote on a shutdown, reloads and the reopening of logs.

use evensong_proto::cfg::LinkStatus;
use evensong_proto::cfg::{Answer, Event, Request};
use evensong_proto::control::{ControlAnswer, ControlEvent, ControlRequest};
use evensong_proto::ids::{ClientId, NodeId};
use evensong_proto::{ReplyBody, Status, Value};
use evensong_proto::{Request as Asked, Service};

use super::Call;
use crate::config::NodeConfig;
use crate::input::Reload;
use crate::input::{Input, MapEdit};
use crate::links::Link;
use crate::map::{RELOADING, RELOAD_STATUS};
use crate::node::Node;
use crate::output::Output;
use crate::time::{Instant, Span};

/// Flags of `corosync_cfg_try_shutdown`.
const REGARDLESS: u32 = 1;
const IMMEDIATE: u32 = 2;

/// A node with clients of the service.
struct Bench {
    node: Node,
    now: Instant,
}

/// An output of the node.
#[derive(Debug, PartialEq)]
enum Seen {
    /// A reply: the client and the error code.
    Reply(u32, u32),
    /// A shutdown request for a client to vote on: the client and the flags.
    Asked(u32, u32),
    /// The daemon must exit with this status.
    Shutdown(u8),
    Reload,
    Reopen(u64),
}

impl Bench {
    fn new(clients: u32) -> Bench {
        let mut bench = Bench { node: Node::new(NodeConfig::default()), now: Instant(1) };
        bench.feed(Input::Start);
        for client in 0..clients {
            bench.feed(Input::Connect { client: ClientId(client), service: Service::Cfg, pid: client });
        }
        bench
    }

    fn outputs(&mut self, call: impl Into<Call>) -> Vec<Output> {
        call.into().apply(&mut self.node, &[], self.now);
        std::iter::from_fn(|| self.node.poll_output()).collect()
    }

    fn feed(&mut self, call: impl Into<Call>) -> Vec<Seen> {
        let seen = |output| match output {
            Output::Reply { client, reply } => Some(Seen::Reply(client.0, reply.error)),
            Output::ControlEvent { to, event } => match *event {
                ControlEvent::Cfg(Event::ShutdownAsked { flags }) => Some(Seen::Asked(to.0, flags)),
                other => panic!("{other:?}"),
            },
            Output::Shutdown { status, .. } => Some(Seen::Shutdown(status)),
            Output::Reload => Some(Seen::Reload),
            Output::ReopenLogs { ticket } => Some(Seen::Reopen(ticket)),
            _ => None,
        };
        self.outputs(call).into_iter().filter_map(seen).collect()
    }

    fn ask(&mut self, client: u32, request: Request) -> Vec<Seen> {
        self.feed(asked(client, request))
    }

    fn answer(&mut self, request: Request) -> Answer {
        let outputs = self.outputs(asked(0, request));
        let [Output::Reply { reply, .. }] = &outputs[..] else { panic!("{outputs:?}") };
        match &reply.body {
            ReplyBody::Control(answer) => match &**answer {
                ControlAnswer::Cfg(answer) => answer.clone(),
                other => panic!("{other:?}"),
            },
            other => panic!("{other:?}"),
        }
    }

    fn key(&self, key: &str) -> Option<Value> {
        self.node.map().get(key).cloned()
    }

    fn wait(&mut self, ms: u64) -> Vec<Seen> {
        self.now = self.now.after(Span::from_millis(ms));
        self.feed(Input::Tick)
    }
}

fn asked(client: u32, request: Request) -> Call {
    let request = Asked::Control(Box::new(ControlRequest::Cfg(request)));
    Call::Request { client: ClientId(client), request }
}

const OK: u32 = Status::Ok as u32;
const BUSY: u32 = Status::Busy as u32;
const STOP: Request = Request::TryShutdown { flags: 0 };

#[test]
fn links_and_addresses() {
    let mut bench = Bench::new(1);
    assert_eq!(bench.ask(0, Request::Addresses { node: NodeId(1) }), [Seen::Reply(0, Status::NotExist as u32)]);
    let (own, far) = ("10.1.0.1".parse().ok(), "fd00::2".parse().ok());
    let here = Link { node: NodeId(1), address: own, enabled: true, ..Link::default() };
    let there = Link { node: NodeId(2), address: far, source: own, connected: Some(false), mtu: Some(1300), ..here };
    bench.feed(Input::Links(vec![here.clone(), there]));
    let addresses = own.into_iter().collect();
    assert_eq!(bench.answer(Request::Addresses { node: NodeId(0) }), Answer::Addresses { addresses });
    let status = |source: &str, destination: &str, connected, mtu| LinkStatus {
        number: here.number,
        enabled: true,
        connected,
        dynamic: false,
        mtu,
        source: source.into(),
        destination: destination.into(),
    };
    let about = |reachable, status| Answer::NodeStatus { reachable, versions: vec![0; 3], links: vec![status] };
    // A link without a measured MTU reports the payload limit of a frame, which is 1410 bytes by default.
    let first = about(true, status("10.1.0.1", "", true, 1410));
    assert_eq!(bench.answer(Request::NodeStatus { node: NodeId(1) }), first);
    let second = about(false, status("10.1.0.1", "fd00::2", false, 1300));
    assert_eq!(bench.answer(Request::NodeStatus { node: NodeId(2) }), second);
    let Answer::Links { links } = bench.answer(Request::RingStatus) else { panic!("links") };
    // The status has a character for each node: `n` for this node, and 1 for a link that is enabled but not connected.
    assert_eq!((links[0].name.as_str(), links[0].status.as_str()), ("0 10.1.0.1", "n1"));
}

#[test]
fn a_shutdown_without_other_voters_proceeds() {
    let mut bench = Bench::new(2);
    bench.ask(0, Request::TrackStart);
    assert_eq!(bench.ask(0, STOP), [Seen::Reply(0, OK), Seen::Shutdown(0)], "the requesting client does not vote");
}

#[test]
fn a_shutdown_needs_every_voter_to_agree_in_time() {
    let mut bench = Bench::new(4);
    (1..4).for_each(|client| drop(bench.ask(client, Request::TrackStart)));
    assert_eq!(bench.ask(0, STOP), [Seen::Asked(1, 0), Seen::Asked(2, 0), Seen::Asked(3, 0)]);
    assert_eq!(bench.ask(1, STOP), [Seen::Reply(1, Status::Exist as u32)], "only one vote may run at a time");
    for _ in 0..3 {
        let seen = bench.ask(1, Request::ReplyShutdown { yes: true });
        assert_eq!(seen, [Seen::Reply(1, OK)], "a repeated vote counts once");
    }
    assert_eq!(bench.feed(Input::Disconnect { client: ClientId(2) }), [], "a disconnect counts as agreement");
    // Client 3 does not answer, and the vote times out after 5 s.
    assert_eq!(bench.wait(4999), []);
    assert_eq!(bench.wait(1), [Seen::Reply(0, BUSY)], "a missing answer counts as a refusal");

    bench.ask(0, STOP);
    bench.ask(3, Request::ReplyShutdown { yes: true });
    let seen = bench.ask(1, Request::ReplyShutdown { yes: true });
    assert_eq!(seen, [Seen::Reply(0, OK), Seen::Reply(1, OK), Seen::Shutdown(0)]);
}

#[test]
fn flags_of_a_shutdown() {
    let mut bench = Bench::new(2);
    bench.ask(1, Request::TrackStart);
    let timeout = MapEdit::Set { key: "cfg.shutdown_timeout".into(), value: Value::U32(100) };
    bench.feed(Input::Map(vec![timeout]));
    assert_eq!(bench.ask(0, Request::TryShutdown { flags: REGARDLESS }), [Seen::Asked(1, REGARDLESS)]);
    assert_eq!(bench.wait(100), [Seen::Reply(0, OK), Seen::Shutdown(0)], "REGARDLESS must not need agreement");
    let seen = bench.ask(0, Request::TryShutdown { flags: IMMEDIATE });
    assert_eq!(seen, [Seen::Reply(0, OK), Seen::Shutdown(0)]);
}

#[test]
fn the_vote_ends_when_the_requesting_client_disconnects() {
    let mut bench = Bench::new(2);
    bench.ask(1, Request::TrackStart);
    bench.ask(0, STOP);
    assert_eq!(bench.feed(Input::Disconnect { client: ClientId(0) }), []);
    let seen = bench.ask(1, Request::ReplyShutdown { yes: true });
    assert_eq!(seen, [Seen::Reply(1, Status::Access as u32)], "the vote must have ended with the disconnect");
    assert_eq!(bench.wait(9000), []);
}

#[test]
fn a_node_is_killed() {
    let mut bench = Bench::new(1);
    let kill = |node| Request::Kill { node: NodeId(node), reason: b"x".to_vec() };
    assert_eq!(bench.ask(0, kill(2)), [Seen::Reply(0, Status::NotExist as u32)]);
    assert_eq!(bench.ask(0, kill(1)), [Seen::Reply(0, OK), Seen::Shutdown(255)]);
}

#[test]
fn reloads_run_one_after_another() {
    let mut bench = Bench::new(3);
    assert_eq!(bench.ask(0, Request::Reload), [Seen::Reload]);
    assert_eq!(bench.key(RELOADING), Some(Value::U8(1)));
    assert_eq!(bench.ask(1, Request::Reload), [], "the second reload waits for the first");
    assert_eq!(bench.ask(2, Request::Reload), []);
    bench.feed(Input::Disconnect { client: ClientId(2) });
    bench.feed(Input::Connect { client: ClientId(2), service: Service::Cfg, pid: 9 });
    let edits = vec![MapEdit::Set { key: "totem.token".into(), value: Value::U32(1000) }];
    let reload = Reload { config: NodeConfig::default(), edits };
    assert_eq!(bench.feed(Input::Reloaded(Some(Box::new(reload)))), [Seen::Reply(0, OK), Seen::Reload]);
    assert_eq!(bench.key("totem.token"), Some(Value::U32(1000)));
    let bad = Status::InvalidParam;
    let seen = bench.feed(Input::Reloaded(None));
    assert_eq!(seen, [Seen::Reply(1, bad as u32)], "the new client that reuses id 2 must get no reply");
    assert_eq!((bench.key(RELOADING), bench.key(RELOAD_STATUS)), (Some(Value::U8(0)), Some(Value::I32(bad as i32))));
}

#[test]
fn reopening_the_log_files_answers_the_requests_up_to_its_own() {
    let mut bench = Bench::new(3);
    assert_eq!(bench.ask(0, Request::ReopenLogs), [Seen::Reopen(1)]);
    assert_eq!(bench.ask(1, Request::ReopenLogs), [Seen::Reopen(2)]);
    assert_eq!(bench.ask(2, Request::ReopenLogs), [Seen::Reopen(3)]);
    let seen = bench.feed(Input::LogsReopened { ticket: 2, status: Status::NotExist });
    assert_eq!(seen, [0, 1].map(|client| Seen::Reply(client, Status::NotExist as u32)));
    let seen = bench.feed(Input::LogsReopened { ticket: 3, status: Status::Ok });
    assert_eq!(seen, [Seen::Reply(2, Status::Ok as u32)]);
}

#[test]
fn reopening_the_log_files_fails_after_five_seconds_and_its_late_result_answers_no_other_request() {
    let mut bench = Bench::new(1);
    assert_eq!(bench.ask(0, Request::ReopenLogs), [Seen::Reopen(1)]);
    bench.now = bench.now.after(Span::from_millis(4999));
    assert_eq!(bench.feed(Input::Tick), []);
    bench.now = bench.now.after(Span::from_millis(1));
    assert_eq!(bench.node.next_deadline(), Some(bench.now));
    assert_eq!(bench.feed(Input::Tick), [Seen::Reply(0, Status::Library as u32)]);
    assert_eq!(bench.ask(0, Request::ReopenLogs), [Seen::Reopen(2)]);
    assert_eq!(bench.feed(Input::LogsReopened { ticket: 1, status: Status::Ok }), []);
}
