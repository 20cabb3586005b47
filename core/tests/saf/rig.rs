//! A test rig that runs the SA Forum services of several nodes on a simulated ring without loss or delay. Each node
//! starts with one client. Nodes are given by their index `at`, so "node 0" in the tests has the node id 1.

use std::collections::VecDeque;
use std::sync::Arc;

use evensong_core::config::{NodeConfig, SafConfig};
use evensong_core::output::Output;
use evensong_core::service::context::{Context, ControlService, Maps, Outcome, Outgoing, Verdict};
use evensong_core::service::saf::Saf;
use evensong_core::time::{Instant, Span};
use evensong_proto::control::{ControlAnswer, ControlEvent};
use evensong_proto::ids::{ClientId, NodeId, RingId};
use evensong_proto::saf::{Answer, Event, Request};
use evensong_proto::{ReplyBody, Status, TotemConfchg};

pub type Reply = Result<Option<Answer>, Status>;
pub const CLIENT: ClientId = ClientId(1);

pub struct Member {
    pub saf: Saf,
    pub config: NodeConfig,
    /// Capability flags that the node does not announce, to imitate an older daemon.
    pub hidden_flags: u64,
    /// The members of its ring.
    ring: Vec<usize>,
    pub replies: VecDeque<Reply>,
    pub events: Vec<Event>,
}

pub struct Rig {
    pub nodes: Vec<Member>,
    now: Instant,
    /// The sequence number of the ring that was formed last.
    seq: u64,
    /// The maximum size of a ring message.
    pub message_size: usize,
    /// The bytes of all ring messages so far.
    pub traffic: usize,
}

fn id(at: usize) -> NodeId {
    NodeId(at as u32 + 1)
}

impl Rig {
    pub fn new(count: usize) -> Rig {
        Rig::with_memory(&vec![None; count])
    }

    pub fn with_memory(memory: &[Option<u64>]) -> Rig {
        Rig::with_configs(&Vec::from_iter(memory.iter().map(|&memory| SafConfig { enabled: true, memory })))
    }

    pub fn with_configs(configs: &[SafConfig]) -> Rig {
        let count = configs.len();
        let member = |at| {
            let config = NodeConfig { node: id(at), saf: configs[at], ..NodeConfig::default() };
            let (ring, replies, events) = Default::default();
            Member { saf: Saf::new(&config), config, hidden_flags: 0, ring, replies, events }
        };
        let nodes = (0..count).map(member).collect();
        let mut rig = Rig { nodes, now: Instant(0), seq: 0, message_size: 60_000, traffic: 0 };
        (0..count).for_each(|at| rig.with(at, |saf, context| saf.connect(CLIENT, context)));
        rig.form(&Vec::from_iter(0..count), None);
        rig
    }

    /// Calls a node's service, and collects the replies and events for its clients.
    pub fn with(&mut self, at: usize, work: impl FnOnce(&mut Saf, &mut Context<'_>)) {
        let (node, mut outputs) = (&mut self.nodes[at], VecDeque::new());
        let mut context = Context {
            // The nodes' clocks differ from each other by multiples of 1000 s.
            now: self.now.after(Span(at as u64 * 1_000_000_000_000)),
            config: &node.config,
            members: &[],
            all_evensong: true,
            links: &[],
            maps: &mut Maps::default(),
            outputs: &mut outputs,
            sends: &mut Vec::new(),
            verdicts: &mut Vec::new(),
            adjusted: &mut None,
        };
        work(&mut node.saf, &mut context);
        outputs.into_iter().for_each(|output| node.collect(output));
    }

    /// Forms a ring, but delivers no message yet. `quorate` is the quorum provider's decision, if there is a provider.
    pub fn form(&mut self, ring: &[usize], quorate: Option<bool>) {
        self.seq += 4;
        let announced = |node: &Member| node.saf.capabilities() & !node.hidden_flags;
        let flags: Vec<_> = ring.iter().map(|at| (id(*at), announced(&self.nodes[*at]))).collect();
        for &at in ring {
            let before = std::mem::replace(&mut self.nodes[at].ring, ring.to_vec());
            let change = TotemConfchg {
                transitional: false,
                ring: RingId { rep: id(ring[0]), seq: self.seq },
                members: ring.iter().copied().map(id).collect(),
                left: Vec::new(),
                joined: ring.iter().copied().filter(|at| !before.contains(at)).map(id).collect(),
            };
            self.with(at, |saf, context| {
                saf.on_config(&Arc::new(change), context);
                if let Some(quorate) = quorate {
                    saf.on_verdict(&Verdict { quorate, ..Verdict::default() }, context);
                }
                saf.on_synchronized(&flags, context);
            });
        }
    }

    /// Simulates a token rotation: each node runs its expired timers and sends at most one message, which `tamper` may
    /// change before it is delivered. Returns false if no node had a message.
    pub fn rotate(&mut self, tamper: &mut dyn FnMut(&mut Outgoing)) -> bool {
        let (before, size) = (self.traffic, self.message_size);
        for from in 0..self.nodes.len() {
            let mut message = None;
            self.with(from, |saf, context| {
                if saf.deadline().is_some_and(|due| due <= context.now) {
                    saf.tick(context);
                }
                message = saf.poll_message(size, context.now);
            });
            let Some(mut message) = message else { continue };
            self.traffic += message.bytes.len();
            tamper(&mut message);
            let Some(incoming) = message.as_incoming() else { continue };
            for to in self.nodes[from].ring.clone() {
                self.with(to, |saf, context| saf.deliver(id(from), &incoming, context).unwrap_or(()));
            }
        }
        self.traffic > before
    }

    /// Advances the time, and then delivers messages and runs timers until all nodes are idle.
    pub fn run(&mut self, ms: u64) {
        self.now = self.now.after(Span::from_millis(ms));
        while self.rotate(&mut |_| ()) || (0..self.nodes.len()).any(|at| self.is_due(at)) {}
    }

    fn is_due(&mut self, at: usize) -> bool {
        let mut is_due = false;
        self.with(at, |saf, context| is_due = saf.deadline().is_some_and(|due| due <= context.now));
        is_due
    }

    pub fn request(&mut self, at: usize, client: ClientId, request: Request) {
        self.with(at, |saf, context| match saf.on_request(client, request.into(), context) {
            Outcome::Done(answer) => context.answer(client, Ok(answer)),
            Outcome::Refused(status) => context.answer(client, Err(status)),
            Outcome::Later => {}
        });
    }

    /// Replaces a node's client with a new one.
    pub fn reconnect(&mut self, at: usize) {
        self.with(at, |saf, context| {
            saf.disconnect(CLIENT, context);
            saf.connect(CLIENT, context);
        });
    }
}

impl Member {
    fn collect(&mut self, output: Output) {
        match output {
            Output::Reply { reply, .. } => self.replies.push_back(match (Status::from_code(reply.error), reply.body) {
                (_, ReplyBody::Control(answer)) => match *answer {
                    ControlAnswer::Saf(answer) => Ok(Some(answer)),
                    other => panic!("{other:?}"),
                },
                (Some(Status::Ok), _) => Ok(None),
                (error, _) => Err(error.expect("a known status")),
            }),
            Output::ControlEvent { event, .. } => match *event {
                ControlEvent::Saf(event) => self.events.push(event),
                other => panic!("{other:?}"),
            },
            _ => {}
        }
    }
}
