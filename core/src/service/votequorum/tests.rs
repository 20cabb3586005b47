//! The test harness of votequorum: several instances of the service that receive the same messages in the same order.
//! There is no Totem ring, so the tests set the memberships directly.

mod agreement;
mod partitions;
mod restarts;
mod scenarios;
mod search;

use std::collections::{BTreeMap, VecDeque};

use evensong_proto::control::ControlEvent;
use evensong_proto::ids::RingId;
use evensong_proto::votequorum::{Event, Info, NodeState};
use evensong_proto::{Reply, ReplyBody};

use super::settings::Settings;
use super::*;
use crate::config::quorum::{DeviceOptions, NodeVotes, QuorumOptions};
use crate::config::QuorumMemory;
use crate::service::context::{Maps, Verdict};
use crate::time::Span;

/// Every node has this client, which tracks with `CS_TRACK_CHANGES_ONLY` (4) and the context 7.
const CLIENT: ClientId = ClientId(0);

/// One node.
struct TestNode {
    service: Votequorum,
    config: NodeConfig,
    maps: Maps,
    outputs: VecDeque<Output>,
    verdicts: Vec<Verdict>,
    sends: Vec<Outgoing>,
    /// The quorum memory that it has stored.
    disk: Option<QuorumMemory>,
}

impl TestNode {
    fn with<T>(&mut self, now: Instant, work: impl FnOnce(&mut Votequorum, &mut Context<'_>) -> T) -> T {
        let mut context = Context {
            now,
            config: &self.config,
            members: &[],
            all_evensong: true,
            links: &[],
            maps: &mut self.maps,
            outputs: &mut self.outputs,
            sends: &mut self.sends,
            verdicts: &mut self.verdicts,
            adjusted: &mut None,
        };
        let result = work(&mut self.service, &mut context);
        for change in context.maps.config.take_changes() {
            self.service.on_change(&change, &mut context);
        }
        store(&self.outputs, &mut self.disk);
        result
    }
}

/// Writes the last quorum memory among these outputs to `disk`.
fn store(outputs: &VecDeque<Output>, disk: &mut Option<QuorumMemory>) {
    for output in outputs {
        if let Output::StoreQuorumMemory(memory) = output {
            *disk = Some((**memory).clone());
        }
    }
}

/// The nodes under test.
struct Cluster {
    nodes: BTreeMap<u32, TestNode>,
    now: Instant,
    seq: u64,
    /// Whether to strip evensong's report from nodeinfo messages, so that the nodes count votes as they do in a ring
    /// with corosync.
    mixed: bool,
}

/// Options with a nodelist in which each node has one vote.
fn listed(nodes: std::ops::RangeInclusive<u32>) -> QuorumOptions {
    let nodes = nodes.map(|node| NodeVotes { node: NodeId(node), votes: 1 }).collect();
    QuorumOptions { votequorum: true, nodes, ..QuorumOptions::default() }
}

impl Cluster {
    /// Starts all nodes of the nodelist, each in a ring of its own.
    fn new(options: &QuorumOptions) -> Cluster {
        let mut cluster = Cluster { nodes: BTreeMap::new(), now: Instant(0), seq: 0, mixed: false };
        for node in &options.nodes {
            cluster.start(node.node.0, options);
        }
        cluster
    }

    /// Starts or restarts a node. Its tracked expected votes and its quorum memory survive a restart.
    fn start(&mut self, node: u32, options: &QuorumOptions) {
        let memory = self.nodes.get(&node).and_then(|old| old.disk.clone());
        self.start_with(node, options, memory);
    }

    fn start_with(&mut self, node: u32, options: &QuorumOptions, disk: Option<QuorumMemory>) {
        let tracked = self.nodes.get(&node).map_or(options.tracked_votes, |old| old.service.state.threshold.tracked);
        let quorum = QuorumOptions { tracked_votes: tracked, ..options.clone() };
        let config = NodeConfig { node: NodeId(node), quorum, quorum_memory: disk.clone(), ..NodeConfig::default() };
        let service = Votequorum::new(&config);
        let (maps, outputs) = (Maps::default(), VecDeque::new());
        let mut one = TestNode { service, config, maps, outputs, verdicts: Vec::new(), sends: Vec::new(), disk };
        one.with(self.now, |service, context| {
            service.start(context);
            service.connect(CLIENT, context);
            service.request(CLIENT, Request::TrackStart { context: 7, flags: 4, lists: true }, context);
        });
        self.nodes.insert(node, one);
        self.ring(&[node]);
    }

    /// These nodes form a ring.
    fn ring(&mut self, members: &[u32]) {
        self.begin(members);
        self.finish(members);
    }

    /// Forms a ring and starts its synchronization, which [`Cluster::finish`] completes.
    fn begin(&mut self, members: &[u32]) {
        self.seq += 4;
        let members: Vec<NodeId> = members.iter().copied().map(NodeId).collect();
        let ring = RingId { rep: members[0], seq: self.seq };
        let change = TotemConfchg { transitional: false, ring, members, left: Vec::new(), joined: Vec::new() };
        let change = Arc::new(change);
        for node in &change.members {
            let one = self.nodes.get_mut(&node.0).expect("a started node");
            one.sends.clear();
            one.with(self.now, |service, context| {
                service.on_config(&change, context);
                service.process(context);
            });
        }
        self.settle();
    }

    fn finish(&mut self, members: &[u32]) {
        for node in members {
            let one = self.nodes.get_mut(node).expect("a started node");
            assert!(one.service.is_sync_complete());
            one.with(self.now, |service, context| service.activate(context));
        }
        self.settle();
    }

    /// Delivers all sent messages to the members of the sender's ring, until no message is left.
    fn settle(&mut self) {
        loop {
            let mut sent = Vec::new();
            for (node, one) in &mut self.nodes {
                sent.extend(
                    std::mem::take(&mut one.sends).into_iter().map(|exec| (*node, one.service.state.view.ring, exec)),
                );
            }
            if sent.is_empty() {
                return;
            }
            for (origin, ring, exec) in sent {
                let mut message = exec.as_incoming().expect("valid headers");
                if self.mixed && message.function == 0 {
                    // Function 0 is nodeinfo, which has 32 bytes without the report.
                    message.bytes = &message.bytes[..32];
                }
                for one in self.nodes.values_mut().filter(|one| one.service.state.view.ring == ring) {
                    one.with(self.now, |service, context| service.deliver(NodeId(origin), &message, context))
                        .expect("a valid message");
                }
            }
        }
    }

    /// Advances the time by `ms`, and runs the timers of all nodes.
    fn pass(&mut self, ms: u64) {
        self.now = self.now.after(Span::from_millis(ms));
        for one in self.nodes.values_mut() {
            one.with(self.now, |service, context| service.tick(context));
        }
        self.settle();
    }

    fn ask(&mut self, node: u32, request: Request) -> Result<Option<Answer>, Status> {
        let one = self.nodes.get_mut(&node).expect("a started node");
        one.outputs.clear();
        let outcome = one.with(self.now, |service, context| service.request(CLIENT, request, context));
        self.settle();
        match outcome {
            Outcome::Done(answer) => Ok(answer),
            Outcome::Refused(status) => Err(status),
            Outcome::Later => match self.reply(node) {
                // 1 is `CS_OK`, and 14 is `CS_ERR_EXIST`.
                Some(Reply { error: 1, body: ReplyBody::None }) => Ok(None),
                Some(Reply { error: 14, .. }) => Err(Status::Exist),
                other => panic!("missing or unexpected reply: {other:?}"),
            },
        }
    }

    fn reply(&mut self, node: u32) -> Option<Reply> {
        self.nodes[&node].outputs.iter().find_map(|output| match output {
            Output::Reply { reply, .. } => Some((**reply).clone()),
            _ => None,
        })
    }

    fn info(&mut self, node: u32, about: u32) -> Info {
        match self.ask(node, Request::Info { node: NodeId(about) }) {
            Ok(Some(Answer::Info { info })) => info,
            other => panic!("no info: {other:?}"),
        }
    }

    /// Whether a node is quorate. Also checks that the quorum service has received the same state.
    fn quorate(&self, node: u32) -> bool {
        let one = &self.nodes[&node];
        assert_eq!(one.verdicts.last().is_some_and(|verdict| verdict.quorate), one.service.state.quorate);
        one.service.state.quorate
    }

    /// The events that a node's client has received since the last call of `events` or `ask` for that node.
    fn events(&mut self, node: u32) -> Vec<Event> {
        let outputs = std::mem::take(&mut self.nodes.get_mut(&node).expect("a started node").outputs);
        let event = |output| match output {
            Output::ControlEvent { event, .. } => match *event {
                ControlEvent::Votequorum(event) => Some(event),
                _ => None,
            },
            _ => None,
        };
        outputs.into_iter().filter_map(event).collect()
    }
}
