//! Tests the cmap service on a single node: settings that follow keys, trackers, member keys and config versions.

use evensong_proto::cmap::{Event, Request};
use evensong_proto::control::{ControlEvent, ControlRequest};
use evensong_proto::ids::LinkId;
use evensong_proto::ids::{ClientId, NodeId};
use evensong_proto::replica::{Notice, NOTICE_KEY, WAITING};
use evensong_proto::Status;
use evensong_proto::Value;
use evensong_proto::{Request as Asked, Service};

use super::Call;
use crate::config::quorum::{NodeVotes, QuorumOptions};
use crate::config::NodeConfig;
use crate::input::{Input, MapEdit, Reload};
use crate::links::Link;
use crate::node::Node;
use crate::output::Output;
use crate::time::Instant;
use crate::time::Span;

/// A node with one client of the service.
struct Bench {
    node: Node,
}

impl Bench {
    /// Starts a node whose map has the keys of `file`, as if they came from the configuration file.
    fn new(file: &[(&str, Value)]) -> Bench {
        Bench::with(NodeConfig::default(), file)
    }

    fn with(config: NodeConfig, file: &[(&str, Value)]) -> Bench {
        let mut bench = Bench { node: Node::new(config) };
        let link = Link { node: NodeId(1), address: Some([127, 0, 0, 1].into()), ..Link::default() };
        bench.feed(Input::Links(vec![link]));
        bench.feed(Input::Map(file.iter().map(|(key, value)| edit(key, value.clone())).collect()));
        bench.feed(Input::Start);
        bench.feed(Input::Connect { client: ClientId(0), service: Service::Cmap, pid: 1 });
        bench
    }

    fn feed(&mut self, call: impl Into<Call>) -> Vec<Output> {
        call.into().apply(&mut self.node, &[], Instant(1));
        std::iter::from_fn(|| self.node.poll_output()).collect()
    }

    /// Makes a request. Returns its error code, which is 1 for `CS_OK`. Also returns the log lines that the request
    /// caused and the keys of its tracker notifications.
    fn ask(&mut self, request: Request) -> (u32, Vec<String>) {
        let request = Asked::Control(Box::new(ControlRequest::Cmap(request)));
        let (mut code, mut lines) = (0, Vec::new());
        for output in self.feed(Call::Request { client: ClientId(0), request }) {
            match output {
                Output::Reply { reply, .. } => code = reply.error,
                Output::Log(event) => lines.push(event.text),
                Output::ControlEvent { event, .. } => {
                    let ControlEvent::Cmap(Event::Changed { key, .. }) = *event else { continue };
                    lines.push(key);
                }
                _ => {}
            }
        }
        (code, lines)
    }

    fn set(&mut self, key: &str, value: Value) -> (u32, Vec<String>) {
        self.ask(Request::Set { key: key.to_owned(), value })
    }

    #[track_caller]
    fn has(&self, key: &str, value: Value) {
        assert_eq!(self.node.map().get(key), Some(&value), "{key}");
    }
}

fn edit(key: &str, value: Value) -> MapEdit {
    MapEdit::Set { key: key.to_owned(), value }
}

#[test]
fn timers_follow_keys_that_a_client_sets() {
    let mut bench = Bench::new(&[("totem.token", Value::U32(1000)), ("totem.join", Value::U32(60))]);
    bench.has("runtime.config.totem.token", Value::U32(1000));
    bench.has("runtime.config.totem.consensus", Value::U32(1200));
    bench.has("runtime.config.totem.join", Value::U32(60));
    assert_eq!(bench.set("totem.token", Value::U32(10_000)), (1, vec![]));
    bench.has("runtime.config.totem.token", Value::U32(10_000));
    bench.has("runtime.config.totem.consensus", Value::U32(12_000));
    bench.has("runtime.config.totem.token_retransmit", Value::U32(2380));
    assert_eq!(bench.ask(Request::Delete { key: "totem.token".into() }).0, 1);
    bench.has("runtime.config.totem.token", Value::U32(3000));
}

/// The token timeout grows by `token_coefficient`, 650 ms, for each node beyond two.
#[test]
fn timers_follow_a_longer_list_of_nodes() {
    let mut bench = Bench::new(&[("totem.token", Value::U32(1000))]);
    let nodes = (1..=4).map(NodeId).collect();
    let edits = vec![edit("nodelist.node.3.nodeid", Value::U32(4))];
    bench
        .feed(Input::Reloaded(Some(Box::new(Reload { config: NodeConfig { nodes, ..NodeConfig::default() }, edits }))));
    bench.has("runtime.config.totem.token", Value::U32(2300));
}

#[test]
fn invalid_totem_values_change_nothing() {
    let mut bench = Bench::new(&[("totem.token", Value::U32(1000))]);
    let (code, lines) = bench.set("totem.token", Value::U32(10));
    assert!(code == 1 && lines.iter().any(|line| line.contains("totem.token: is 10 ms")), "{lines:?}");
    bench.has("runtime.config.totem.token", Value::U32(1000));
    assert_eq!(bench.set("totem.token", Value::U32(2000)), (1, vec![]));
    bench.has("runtime.config.totem.token", Value::U32(2000));
}

#[test]
fn votes_follow_keys_that_a_client_sets() {
    let nodes = vec![NodeVotes { node: NodeId(1), votes: 1 }];
    let quorum = QuorumOptions { votequorum: true, nodes, ..QuorumOptions::default() };
    let mut bench = Bench::with(NodeConfig { quorum, ..NodeConfig::default() }, &[]);
    // `ev_barrier` shows the configured expected votes.
    bench.has("runtime.votequorum.ev_barrier", Value::U32(1));
    assert_eq!(bench.set("quorum.expected_votes", Value::U32(3)).0, 1);
    bench.has("runtime.votequorum.ev_barrier", Value::U32(3));
    // A change of another setting keeps the expected votes that the client has set.
    assert_eq!(bench.set("totem.token", Value::U32(2000)).0, 1);
    bench.has("runtime.votequorum.ev_barrier", Value::U32(3));
    assert_eq!(bench.set("quorum.two_node", Value::U8(1)).0, 1);
    bench.has("runtime.votequorum.two_node", Value::U8(1));
    assert_eq!(bench.ask(Request::Delete { key: "quorum.expected_votes".into() }).0, 1);
    bench.has("runtime.votequorum.ev_barrier", Value::U32(1));
}

#[test]
fn a_tracker_is_notified_of_a_derived_key() {
    let mut bench = Bench::new(&[]);
    let key = "runtime.config.totem.token".to_owned();
    // `events: 7` tracks additions, modifications and deletions. `mark` identifies the tracker in notifications.
    assert_eq!(bench.ask(Request::TrackAdd { key: key.clone(), events: 7, mark: 1 }).0, 1);
    assert_eq!(bench.set("totem.token", Value::U32(5000)), (1, vec![key]));
}

#[test]
fn a_corosync_1_statistics_tracker_gets_new_values_only_if_it_subscribed_to_values() {
    let mut bench = Bench::new(&[]);
    let active =
        |value| Input::Map(vec![MapEdit::SetStat { key: "stats.ipcs.active".into(), value: Value::U64(value) }]);
    bench.feed(active(1));
    for (prefix, values, mark) in [("stats.ipcs.", true, 1), ("stats.ipcs.", false, 2), ("stats.", true, 3)] {
        assert_eq!(bench.ask(Request::TrackStats { prefix: prefix.into(), values, mark }).0, 1);
    }
    let events = bench.feed(active(2)).into_iter().filter_map(|output| match output {
        Output::ControlEvent { event, .. } => Some(*event),
        _ => None,
    });
    let marks = events.map(|event| match event {
        ControlEvent::Cmap(Event::Changed { mark, .. }) => mark,
        other => panic!("{other:?}"),
    });
    assert_eq!(marks.collect::<Vec<_>>(), [1, 3]);
    // The daemon is periodically asked to update the tracked statistics that the ring does not count itself.
    bench.node.handle(Input::Tick, Instant(1).after(Span::from_millis(1500)));
    let outputs: Vec<Output> = std::iter::from_fn(|| bench.node.poll_output()).collect();
    let read = outputs.iter().filter_map(|output| match output {
        Output::ReadStat { key } => Some(key.as_str()),
        _ => None,
    });
    assert_eq!(read.collect::<Vec<_>>(), ["stats.", "stats.ipcs."]);
}

#[test]
fn member_keys_show_addresses_and_config_versions() {
    let mut bench = Bench::new(&[("totem.config_version", Value::U64(7))]);
    bench.has("runtime.members.1.ip", Value::text("r(0) ip(127.0.0.1) "));
    bench.has("runtime.members.1.status", Value::text("joined"));
    bench.has("runtime.members.1.join_count", Value::U32(1));
    bench.has("runtime.members.1.config_version", Value::U64(7));
    bench.set("totem.config_version", Value::U64(8));
    bench.has("runtime.members.1.config_version", Value::U64(8));
    let link = Link { node: NodeId(1), number: LinkId(1), address: Some([10, 0, 0, 1].into()), ..Link::default() };
    bench.feed(Input::Links(vec![link]));
    bench.has("runtime.members.1.ip", Value::text("r(1) ip(10.0.0.1) "));
    bench.feed(Input::Links(vec![]));
    bench.has("runtime.members.1.ip", Value::text("r(1) ip(10.0.0.1) "));
}

#[test]
fn force_gather_forms_a_new_ring() {
    let mut bench = Bench::new(&[]);
    let rings = |bench: &Bench| bench.node.ring_counters().rings;
    assert_eq!((bench.set("runtime.force_gather", Value::text("no")).0, rings(&bench)), (1, 1));
    assert_eq!((bench.set("runtime.force_gather", Value::text("yes")).0, rings(&bench)), (1, 2));
    bench.has("runtime.force_gather", Value::text("no"));
}

#[test]
fn a_connection_has_one_notice_which_ends_with_it() {
    let mut bench = Bench::new(&[]);
    bench.ask(Request::UseMap { map: 1 });
    let mut notice = Notice::new("replica:a", 7);
    for text in ["quorum", "a snapshot"] {
        notice.set(WAITING, text);
        assert_eq!(bench.set(NOTICE_KEY, Value::Binary(notice.encode())).0, Status::Ok as u32);
    }
    for invalid in [Value::U8(1), Value::Binary(b"\xff".to_vec())] {
        assert_eq!(bench.set(NOTICE_KEY, invalid).0, Status::InvalidParam as u32);
    }
    assert_eq!(Vec::from_iter(bench.node.replica_notices()), [&notice]);
    assert_eq!(bench.ask(Request::Get { key: NOTICE_KEY.to_owned() }).0, Status::NotExist as u32);
    bench.feed(Input::Disconnect { client: ClientId(0) });
    assert_eq!(bench.node.replica_notices().count(), 0);
}

#[test]
fn only_privileged_clients_see_the_secret_key() {
    for privileged in [false, true] {
        let mut bench = Bench::new(&[("totem.key", Value::text("old"))]);
        if privileged {
            bench.feed(Input::Privileged { client: ClientId(0) });
        }
        let found = |(code, _): (u32, _)| code == Status::Ok as u32;
        assert_eq!(found(bench.ask(Request::Get { key: "totem.key".to_owned() })), privileged);
        bench.ask(Request::IterationStart { prefix: "totem.key".to_owned() });
        assert_eq!(found(bench.ask(Request::IterationNext { iteration: 1 })), privileged);
        bench.ask(Request::TrackAdd { key: "totem.key".to_owned(), events: 7, mark: 1 });
        let outputs = bench.feed(Input::Map(vec![edit("totem.key", Value::text("new"))]));
        assert_eq!(outputs.iter().any(|output| matches!(output, Output::ControlEvent { .. })), privileged);
    }
}

#[test]
fn notifications_of_many_trackers_are_sent_in_batches() {
    let mut bench = Bench::new(&[]);
    for mark in 0..1000 {
        bench.ask(Request::TrackAdd { key: "large".to_owned(), events: 7, mark });
    }
    let (code, first) = bench.set("large", Value::text("x".repeat(16_000)));
    assert!(code == Status::Ok as u32 && (1..100).contains(&first.len()), "{} notifications", first.len());
    assert_eq!(bench.set("large", Value::U8(1)).0, Status::TryAgain as u32);
    assert_eq!(bench.set("untracked", Value::U8(1)).0, Status::Ok as u32);
    let mut marks = Vec::new();
    while bench.node.next_deadline().is_some_and(|due| due <= Instant(1)) {
        for output in bench.feed(Input::Tick) {
            let Output::ControlEvent { event, .. } = output else { continue };
            let ControlEvent::Cmap(Event::Changed { mark, .. }) = *event else { continue };
            marks.push(mark);
        }
    }
    assert!(marks.into_iter().eq((0..1000 - first.len() as u64).rev()));
    assert_eq!(bench.set("large", Value::U8(1)).0, Status::Ok as u32);
}
