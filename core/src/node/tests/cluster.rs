//! A harness of several nodes on a simulated network with a virtual clock, and tests of ring formation, message order,
//! loss and partitions.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use evensong_proto::control::ControlEvent;
use evensong_proto::ids::{EvsGroup, RingId};
use evensong_proto::votequorum;

use super::*;
use crate::config::quorum::{DeviceOptions, NodeVotes, QuorumOptions};
use crate::debug::DebugEvent;
use crate::node::tests::name;
use crate::observation::Observation;
use crate::output::SentinelOrders;
use crate::run::Run;
use crate::time::Span;
use crate::wire::acknowledgement::is_acknowledgement;
use crate::wire::frame::FrameType;

mod budget;
mod clients;
mod compact;
mod debug;
mod health;
mod invalid;
mod knet;
mod leases;
mod logs;
mod notes;
mod panics;
mod registry;
mod rest;
mod stop;
mod window;

/// The nodes and the frames in flight between them. A frame takes 0.1 ms.
struct Cluster {
    nodes: BTreeMap<u32, Node>,
    now: Instant,
    /// The frames in flight, in order: arrival time, destination and bytes.
    wire: VecDeque<(Instant, u32, Bytes)>,
    /// Pairs of nodes that cannot reach each other.
    cut: Vec<(u32, u32)>,
    /// Pairs of nodes of which the first cannot reach the second.
    cut_one_way: Vec<(u32, u32)>,
    /// The ring sequence number that each node has stored for its next start.
    stored: BTreeMap<u32, u64>,
    /// The events that the clients of each node have received, and its key rotation phases, as short strings. A cpg
    /// message is `node:text`. A group change is `[members] -left +joined`, in which each process is `node/reason`. The
    /// reason is 0 for none, 1 for a join, 3 if its node is down and 4 if its node is up.
    seen: BTreeMap<u32, Vec<String>>,
    /// If this is n, every n-th frame is lost, including tokens; 0 for no loss.
    lose: u32,
    /// A type of frame that is always lost.
    filtered: Option<FrameType>,
    sent: u32,
    quorum: QuorumOptions,
    /// The ring that was last reported to each node's votequorum client.
    notified: BTreeMap<u32, RingId>,
    /// The node and client of each reply.
    answered: Vec<(u32, ClientId)>,
    /// The error code of each node's latest reply.
    last_error: BTreeMap<u32, u32>,
    /// The node and client of each connection that a node has closed.
    closed: Vec<(u32, ClientId)>,
    /// Whether optional services may panic.
    injects_panics: bool,
    /// Whether a node's invariants are checked after each input. That takes time in proportion to its clients.
    checks_invariants: bool,
    /// Log lines, each with its node.
    logs: Vec<(u32, String)>,
    /// The topics of the debug log with which nodes start.
    topics: Topics,
    /// The events of the debug log, each with its node.
    explained: Vec<(u32, DebugEvent)>,
    /// If this is not `None`, it records each frame that is sent: its time, sender, destination and bytes.
    transcript: Option<Vec<(Instant, u32, u32, Bytes)>>,
    /// The latest instructions of each node for its sentinel.
    sentinels: BTreeMap<u32, SentinelOrders>,
    /// The latest health summary that a node has received from another, by receiver and sender.
    summaries: BTreeMap<(u32, u32), Vec<u8>>,
    /// The payload of the latest request.
    submitted: Vec<u8>,
}

const DELAY: Span = Span(100_000);

impl Cluster {
    fn new(ids: &[u32]) -> Cluster {
        Cluster::with(ids, QuorumOptions::default())
    }

    fn with(ids: &[u32], quorum: QuorumOptions) -> Cluster {
        let mut cluster = Cluster {
            nodes: BTreeMap::new(),
            now: Instant(1),
            wire: VecDeque::new(),
            cut: Vec::new(),
            cut_one_way: Vec::new(),
            stored: BTreeMap::new(),
            seen: BTreeMap::new(),
            lose: 0,
            filtered: None,
            sent: 0,
            quorum,
            notified: BTreeMap::new(),
            answered: Vec::new(),
            last_error: BTreeMap::new(),
            closed: Vec::new(),
            injects_panics: false,
            checks_invariants: true,
            logs: Vec::new(),
            topics: Topics::default(),
            explained: Vec::new(),
            transcript: None,
            sentinels: BTreeMap::new(),
            summaries: BTreeMap::new(),
            submitted: Vec::new(),
        };
        for id in ids {
            cluster.start(*id, ids);
        }
        cluster
    }

    fn start(&mut self, id: u32, ids: &[u32]) {
        let config = NodeConfig {
            node: NodeId(id),
            nodes: ids.iter().copied().map(NodeId).collect(),
            last_ring_seq: self.stored.get(&id).copied().unwrap_or(0),
            quorum: self.quorum.clone(),
            // As in the daemon, every start has a different seed.
            seed: self.now.0,
            ..NodeConfig::default()
        };
        self.nodes.insert(id, Node::new(config));
        self.seen.insert(id, Vec::new());
        self.feed(id, Input::Debug(self.topics));
        self.feed(id, Input::Start);
        self.feed(id, Input::Connect { client: ClientId(0), service: Service::Cpg, pid: id });
    }

    fn feed(&mut self, id: u32, call: impl Into<Call>) {
        let Some(node) = self.nodes.get_mut(&id) else { return };
        call.into().apply(node, &[], self.now);
        self.carry_out(id);
    }

    fn carry_out(&mut self, id: u32) {
        let Some(node) = self.nodes.get_mut(&id) else { return };
        if self.injects_panics {
            node.check_protocol();
        } else if self.checks_invariants {
            node.check();
        }
        let mut sends = Vec::new();
        let seen = self.seen.get_mut(&id).expect("a started node");
        while let Some(output) = node.poll_output() {
            match output {
                Output::Send { to, frames } => {
                    sends.extend(frames.frames().map(|frame| (to.0, frames.bytes().slice_ref(frame))));
                }
                Output::Reply { client, reply } => {
                    self.answered.push((id, client));
                    self.last_error.insert(id, reply.error);
                }
                Output::Disconnect { client, .. } => self.closed.push((id, client)),
                Output::Log(event) => self.logs.push((id, event.text)),
                Output::Debug(event) => self.explained.push((id, *event)),
                Output::Sentinel(orders) => {
                    self.sentinels.insert(id, *orders);
                }
                Output::Crypto(phase) => seen.push(format!("{phase:?}")),
                Output::StoreRingSeq { seq } => {
                    self.stored.insert(id, seq);
                }
                Output::CpgDeliver { node: from, payload, .. } => {
                    let in_place = matches!(payload, Payload::Caller { .. });
                    let bytes = if in_place { &self.submitted } else { node.payload(payload) };
                    let text = if bytes.len() > 60 { format!("{} bytes", bytes.len()) } else { text_of(bytes) };
                    seen.push(format!("{}:{text}", from.0));
                }
                Output::CpgConfchg { change, .. } => {
                    let list = |members: &[evensong_proto::CpgMember]| {
                        members.iter().map(|m| format!("{}/{}", m.node.0, m.reason)).collect::<Vec<_>>().join(" ")
                    };
                    seen.push(format!("[{}] -{} +{}", list(&change.members), list(&change.left), list(&change.joined)));
                }
                Output::CpgNote { note, .. } => seen.push(format!("note {}:{}", note.node.0, text_of(&note.data))),
                Output::EvsDeliver { payload, .. } => seen.push(text_of(node.payload(payload))),
                Output::EvsConfchg { change, .. } => {
                    let kind = if change.transitional { "transitional" } else { "regular" };
                    seen.push(format!("{kind} {}", change.members.len()));
                }
                Output::Observed(observation) => {
                    if let Observation::Summary(from, summary) = *observation {
                        self.summaries.insert((id, from.0), summary);
                    }
                }
                Output::ControlEvent { event, .. } => {
                    if let ControlEvent::Votequorum(votequorum::Event::Nodes { ring, .. }) = *event {
                        self.notified.insert(id, ring);
                    }
                }
                _ => {}
            }
        }
        self.transmit(id, sends);
    }

    /// Puts the frames that node `id` sends on the wire. The destination 0 stands for all other nodes.
    fn transmit(&mut self, id: u32, sends: Vec<(u32, Bytes)>) {
        for (to, frame) in sends {
            let all: Vec<u32> = self.nodes.keys().copied().filter(|other| *other != id).collect();
            self.sent += 1;
            if let Some(transcript) = &mut self.transcript {
                transcript.push((self.now, id, to, frame.clone()));
            }
            let lost = self.lose != 0 && self.sent.is_multiple_of(self.lose);
            // Byte 3 of a frame is its type.
            let lost = lost || self.filtered.is_some_and(|kind| frame[3] == kind as u8);
            for other in all.into_iter().filter(|other| (to == 0 || to == *other) && !lost) {
                let is_cut = self.cut.contains(&(id, other)) || self.cut.contains(&(other, id));
                if !is_cut && !self.cut_one_way.contains(&(id, other)) {
                    self.wire.push_back((self.now.after(DELAY), other, frame.clone()));
                }
            }
        }
    }

    fn run(&mut self, ms: u64) {
        self.run_for(Span::from_millis(ms));
    }

    fn run_for(&mut self, span: Span) {
        let end = self.now.after(span);
        loop {
            let due = self.nodes.iter().filter_map(|(id, node)| Some((node.next_deadline()?, *id))).min();
            let packet = self.wire.front().map(|(at, ..)| *at);
            let next = match (due, packet) {
                (Some((at, _)), Some(packet)) => at.min(packet),
                (Some((at, _)), None) => at,
                (None, Some(packet)) => packet,
                (None, None) => end,
            };
            if next >= end {
                self.now = end;
                return;
            }
            self.now = self.now.max(next);
            if packet == Some(next) {
                let (_, to, bytes) = self.wire.pop_front().expect("a frame is in flight");
                self.feed(to, Input::Packet { bytes });
            } else if let Some((_, id)) = due {
                self.feed(id, Input::Tick);
            }
        }
    }

    fn join(&mut self, id: u32) {
        let request = Request::CpgJoin { pid: id, group: name("g"), flags: 0 };
        self.feed(id, Call::Request { client: ClientId(0), request });
    }

    fn mcast(&mut self, id: u32, bytes: &[u8], guarantee: Guarantee) {
        let request = Request::CpgMcast { guarantee, payload: Payload::Caller { key: 0, len: bytes.len() as u32 } };
        self.send(id, ClientId(0), request, bytes);
    }

    fn send(&mut self, id: u32, client: ClientId, request: Request, payload: &[u8]) {
        Call::Request { client, request }.apply(self.nodes.get_mut(&id).expect("it runs"), payload, self.now);
        self.submitted = payload.to_vec();
        self.carry_out(id);
    }

    fn members(&self, id: u32) -> Vec<u32> {
        self.nodes[&id].members().iter().map(|node| node.0).collect()
    }

    fn take(&mut self, id: u32) -> Vec<String> {
        std::mem::take(self.seen.get_mut(&id).expect("it was started"))
    }
}

fn text_of(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

#[test]
fn three_nodes_form_a_ring_and_agree() {
    let mut cluster = Cluster::new(&[1, 2, 3]);
    cluster.run(500);
    for id in 1..=3 {
        assert_eq!(cluster.members(id), [1, 2, 3]);
        assert!(cluster.nodes[&id].has_room(), "service synchronization must be complete");
    }
    for id in [2, 3, 1] {
        cluster.join(id);
        cluster.run(50);
    }
    let all = "[1/0 2/0 3/0] - +1/1";
    for id in 1..=3 {
        assert_eq!(cluster.take(id).last().map(String::as_str), Some(all));
    }
    for round in 0..50 {
        for id in 1..=3 {
            let guarantee = if round % 3 == 0 { Guarantee::Safe } else { Guarantee::Agreed };
            cluster.mcast(id, format!("{id}.{round}").as_bytes(), guarantee);
        }
        cluster.mcast(1 + round % 3, &vec![7; 5000], Guarantee::Agreed);
    }
    cluster.run(1000);
    let first = cluster.take(1);
    assert_eq!(first.len(), 200);
    assert_eq!(first, cluster.take(2));
    assert_eq!(first, cluster.take(3));
}

/// While `awaits_token` is true, the daemon may sleep briefly without asking its clients to wake it, because their
/// messages could not leave anyway. It must therefore be true only if the token comes soon.
#[test]
fn a_node_knows_whether_the_token_comes_soon() {
    let mut cluster = Cluster::new(&[1, 2, 3]);
    cluster.run(500);
    cluster.join(2);
    cluster.run(500);
    let waiting = |cluster: &Cluster| cluster.nodes.values().filter(|node| node.awaits_token()).count();
    assert_eq!(waiting(&cluster), 0, "no node may await the token on an idle ring, where it can be held for long");
    cluster.mcast(2, &vec![7; 20_000], Guarantee::Agreed);
    assert!(cluster.nodes[&2].has_room());
    cluster.run_for(DELAY * 3);
    assert!(waiting(&cluster) >= 2, "every node but the token holder must await the token");
    for _ in 0..2000 {
        cluster.mcast(2, &vec![7; 1000], Guarantee::Agreed);
    }
    assert!(!cluster.nodes[&2].has_room());
}

/// The node that holds the token of an idle ring releases it for any sender, however long the ring has been idle.
#[test]
fn an_idle_ring_takes_a_message_at_once() {
    let ids = [1, 2, 3];
    let mut cluster = Cluster::new(&ids);
    cluster.run(500);
    ids.iter().for_each(|id| cluster.join(*id));
    cluster.run(500);
    for idle in (0..40).chain([100, 250, 300, 350, 700]) {
        for (before, sender) in ids.iter().flat_map(|before| ids.map(|sender| (*before, sender))) {
            cluster.mcast(before, b"before", Guarantee::Agreed);
            cluster.run(5 + idle);
            ids.iter().for_each(|id| drop(cluster.take(*id)));
            cluster.mcast(sender, b"now", Guarantee::Agreed);
            cluster.run(3);
            for id in ids {
                let seen = cluster.take(id);
                assert_eq!(seen, [format!("{sender}:now")], "node {id}, {idle} ms after node {before} had sent");
            }
        }
    }
}

/// On an idle ring, a sender asks the holder for the token with a hold cancel frame. Depending on the step in which
/// frames are dropped, either that frame is lost, or the token is lost after the holder has released it.
#[test]
fn an_idle_ring_takes_a_message_soon_when_frames_are_lost() {
    let ids = [1, 2, 3];
    let mut cluster = Cluster::new(&ids);
    cluster.run(500);
    ids.iter().for_each(|id| cluster.join(*id));
    for lost in 0..12 {
        for sender in ids {
            cluster.run(1000);
            ids.iter().for_each(|id| drop(cluster.take(*id)));
            // Each step is one hop of a frame. The frames sent in step number `lost` are dropped.
            cluster.lose = u32::from(lost == 0);
            cluster.mcast(sender, b"now", Guarantee::Agreed);
            for step in 1..=lost {
                cluster.lose = u32::from(step == lost);
                cluster.run_for(DELAY);
            }
            cluster.lose = 0;
            cluster.run(30);
            for id in ids {
                assert_eq!(cluster.take(id), [format!("{sender}:now")], "node {id}, frames lost in step {lost}");
            }
        }
    }
}

#[test]
fn loss_is_repaired() {
    let mut cluster = Cluster::new(&[1, 2, 3]);
    cluster.run(500);
    (1..=3).for_each(|id| cluster.join(id));
    cluster.run(100);
    (1..=3).for_each(|id| drop(cluster.take(id)));
    cluster.lose = 7;
    for round in 0..300 {
        for id in 1..=3 {
            cluster.mcast(id, &vec![round as u8; 1000], Guarantee::Agreed);
        }
    }
    cluster.run(5000);
    let first = cluster.take(1);
    assert_eq!(first.len(), 900);
    assert_eq!(first, cluster.take(2));
    assert_eq!(first, cluster.take(3));
    assert_eq!(cluster.nodes[&1].ring_counters().token_lost, 0);
}

#[test]
fn a_node_dies_and_comes_back() {
    let ids = [1, 2, 3];
    let mut cluster = Cluster::new(&ids);
    cluster.run(500);
    (1..=3).for_each(|id| cluster.join(id));
    cluster.run(100);
    for id in ids {
        cluster.mcast(id, b"before", Guarantee::Agreed);
    }
    cluster.nodes.remove(&1);
    cluster.run(12_000);
    assert_eq!(cluster.members(2), [2, 3]);
    let seen = cluster.take(2);
    let change = |seen: &[String]| seen.iter().rfind(|event| event.starts_with('[')).cloned();
    assert_eq!(change(&seen).as_deref(), Some("[2/0 3/0] -1/3 +"), "{seen:?}");
    let other = cluster.take(3);
    assert_eq!((change(&other), other.last()), (change(&seen), seen.last()));
    cluster.start(1, &ids);
    cluster.run(12_000);
    assert_eq!(cluster.members(2), ids);
    cluster.join(1);
    cluster.run(100);
    for id in ids {
        assert_eq!(cluster.take(id).last().map(String::as_str), Some("[1/0 2/0 3/0] - +1/1"));
    }
}

#[test]
fn a_partitioned_ring_continues_in_parts_and_merges() {
    let mut cluster = Cluster::new(&[1, 2, 3]);
    cluster.run(500);
    (1..=3).for_each(|id| cluster.join(id));
    cluster.run(100);
    cluster.cut = vec![(1, 2), (1, 3)];
    cluster.run(12_000);
    assert_eq!((cluster.members(1), cluster.members(2)), (vec![1], vec![2, 3]));
    (1..=3).for_each(|id| drop(cluster.take(id)));
    cluster.mcast(1, b"alone", Guarantee::Safe);
    cluster.mcast(2, b"two", Guarantee::Safe);
    cluster.run(1000);
    assert_eq!((cluster.take(1), cluster.take(2)), (vec!["1:alone".to_owned()], vec!["2:two".to_owned()]));
    cluster.cut.clear();
    cluster.run(12_000);
    assert_eq!(cluster.members(1), [1, 2, 3]);
    assert_eq!(cluster.take(1), ["[1/0 2/0 3/0] - +2/4 3/4"]);
    assert_eq!(cluster.take(2), ["[1/0 2/0 3/0] - +1/4"]);
}

#[test]
fn an_orderly_stop_is_seen_at_once() {
    let mut cluster = Cluster::new(&[1, 2, 3]);
    cluster.run(500);
    (1..=3).for_each(|id| cluster.join(id));
    cluster.run(100);
    cluster.feed(2, Input::Stop);
    cluster.nodes.remove(&2);
    cluster.run(200);
    assert_eq!(cluster.members(1), [1, 3]);
    assert_eq!(cluster.take(3).last().map(String::as_str), Some("[1/0 3/0] -2/3 +"));
}

/// Node 2 reads a token and node 3's leave message in one batch, as a busy node would. The token may confirm a safe
/// message. Nodes 1 and 2 must agree on whether they deliver that message before or after the configuration change.
#[test]
fn all_nodes_deliver_a_safe_message_on_the_same_side_of_a_change() {
    let frame_to_second = |cluster: &mut Cluster, kind: FrameType| {
        let at = cluster.wire.iter().position(|(_, to, frame)| *to == 2 && frame[3] == kind as u8)?;
        cluster.wire.remove(at).map(|(_, _, frame)| frame)
    };
    // An acknowledgement delivers the message before any change, so only runs that lose them cover both orders.
    let step = |cluster: &mut Cluster, loses_acknowledgements: bool| {
        cluster.wire.retain(|(_, _, frame)| !(loses_acknowledgements && is_acknowledgement(frame)));
        cluster.run_for(DELAY);
    };
    let mut before_change = 0;
    for (steps, loses_acknowledgements) in (0..20).flat_map(|steps| [(steps, false), (steps, true)]) {
        let mut cluster = Cluster::new(&[1, 2, 3]);
        cluster.run(500);
        for id in 1..=3 {
            cluster.feed(id, Input::Connect { client: ClientId(1), service: Service::Evs, pid: id });
            let request = Request::EvsJoin { groups: vec![EvsGroup([1; 32])] };
            cluster.feed(id, Call::Request { client: ClientId(1), request });
        }
        cluster.run(500);
        (1..=3).for_each(|id| drop(cluster.take(id)));
        let request =
            Request::EvsMcastJoined { guarantee: Guarantee::Safe, payload: Payload::Caller { key: 0, len: 4 } };
        cluster.send(1, ClientId(1), request, b"safe");
        (0..steps).for_each(|_| step(&mut cluster, loses_acknowledgements));
        let token = loop {
            match frame_to_second(&mut cluster, FrameType::Token) {
                Some(token) => break token,
                None => step(&mut cluster, loses_acknowledgements),
            }
        };
        cluster.wire.retain(|(_, _, frame)| !(loses_acknowledgements && is_acknowledgement(frame)));
        cluster.feed(3, Input::Stop);
        cluster.nodes.remove(&3);
        let leave = frame_to_second(&mut cluster, FrameType::Join).expect("node 3 leaves");
        let run = Run::new(Bytes::from([&token[..], &leave].concat()), token.len());
        assert_eq!(run.len(), 2);
        cluster.feed(2, Input::Packets { run });
        cluster.run(3000);
        let seen = cluster.take(1);
        assert_eq!(seen, cluster.take(2), "after {steps} steps");
        assert_eq!(seen.len(), 3, "{seen:?}");
        before_change += u32::from(loses_acknowledgements && seen[0] == "safe");
    }
    // The runs must cover both orders: the message before the configuration change, and after it.
    assert!((1..20).contains(&before_change), "{before_change}");
}

/// After a cluster of two has split, each node waits until its quorum device votes or times out. Meanwhile, service
/// synchronization does not complete and no client may send.
#[test]
fn even_a_ring_of_one_waits_for_its_quorum_device() {
    let ids = [1, 2];
    let nodes = ids.map(|id| NodeVotes { node: NodeId(id), votes: 1 }).to_vec();
    let device = Some(DeviceOptions { votes: Some(1), timeout_ms: Some(60_000), sync_timeout_ms: None });
    let mut cluster =
        Cluster::with(&ids, QuorumOptions { votequorum: true, nodes, device, ..QuorumOptions::default() });
    cluster.run(500);
    let name = b"QDEV".to_vec();
    let ask = |cluster: &mut Cluster, id, request: votequorum::Request| {
        cluster.feed(id, Call::Request { client: ClientId(1), request: Request::Control(Box::new(request.into())) });
        cluster.run(1000);
    };
    let poll = |cluster: &mut Cluster, id| {
        let ring = cluster.notified[&id];
        ask(cluster, id, votequorum::Request::Poll { name: name.clone(), votes: true, ring: Some(ring) });
    };
    for id in ids {
        cluster.feed(id, Input::Connect { client: ClientId(1), service: Service::Votequorum, pid: id });
        // Flag 2 is `CS_TRACK_CHANGES`.
        ask(&mut cluster, id, votequorum::Request::TrackStart { context: 0, flags: 2, lists: true });
        ask(&mut cluster, id, votequorum::Request::Register { name: name.clone() });
        poll(&mut cluster, id);
    }
    cluster.cut = vec![(1, 2)];
    cluster.run(12_000);
    assert_eq!((cluster.members(1), cluster.members(2)), (vec![1], vec![2]));
    assert!(!cluster.nodes[&1].has_room() && !cluster.nodes[&2].has_room());
    poll(&mut cluster, 1);
    assert!(cluster.nodes[&1].has_room() && !cluster.nodes[&2].has_room());
    cluster.run(30_000);
    assert!(cluster.nodes[&2].has_room(), "node 2 must stop waiting when its device times out");
    cluster.cut.clear();
    cluster.run(2_000);
    assert_eq!(cluster.members(1), ids);
    assert!(!cluster.nodes[&2].has_room());
    poll(&mut cluster, 1);
    cluster.run(30_000);
    assert!(cluster.nodes[&1].has_room() && cluster.nodes[&2].has_room());
}
