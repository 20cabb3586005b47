//! Records the calls into a node and replays them into a new node, to check that a node's outputs depend only on its
//! calls.

use std::ops::Deref;

use evensong_core::config::NodeConfig;
use evensong_core::input::Input;
use evensong_core::node::Node;
use evensong_core::output::Output;
use evensong_core::ring::mutation::Mutation;
use evensong_core::seq::Seq;
use evensong_core::submit::{Admission, SliceSource, Source};
use evensong_core::time::{Instant, Span};
use evensong_proto::ids::ClientId;

use crate::submission::{Payloads, Requests};

/// The parameters from which a node is created.
#[derive(Clone, Debug)]
pub struct Setup {
    /// Its configuration.
    pub config: NodeConfig,
    /// The first sequence number of each ring.
    pub first_seq: Seq,
    /// Whether the node emulates corosync.
    pub corosync: bool,
    /// Whether the node is part of a reference run; see [`Options::reference`](crate::options::Options::reference).
    pub reference: bool,
    /// See [`Options::slow_delivery`](crate::options::Options::slow_delivery).
    pub slow_delivery: Option<(usize, Span)>,
    /// The rule that the self-test switches off.
    pub rule_off: Option<Mutation>,
}

impl Setup {
    fn create(&self) -> Node {
        let node = Node::new(self.config.clone()).numbering_from(self.first_seq);
        let node = if self.corosync { node.emulating_corosync() } else { node };
        let node = if self.reference { node.retransmitting_slowly() } else { node };
        let node =
            self.slow_delivery.into_iter().fold(node, |node, (outputs, each)| node.delivering_slowly(outputs, each));
        #[cfg(feature = "mutation")]
        let node = self.rule_off.into_iter().fold(node, Node::without_rule);
        node
    }
}

/// One call that changed a node, with its result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Call {
    /// `Node::handle`.
    Handle(Input, Instant),
    /// `Node::submit`.
    Submit {
        /// The client.
        client: ClientId,
        /// Its requests.
        requests: Requests,
        /// The payloads that the node read.
        payloads: Vec<u8>,
        /// Whether the client was subject to flow control.
        flow_control: bool,
        /// The time.
        now: Instant,
        /// The result.
        admission: Admission,
    },
    /// `Node::poll_output`.
    Poll(Polled),
}

/// An output, with the payload and the deadline that the node reported at that time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Polled {
    /// The output, or `None` if the node had no output pending.
    pub output: Option<Output>,
    /// The bytes of its payload, if the node holds them.
    payload: Vec<u8>,
    deadline: Option<Instant>,
}

impl Polled {
    fn new(output: Option<Output>, node: &Node) -> Polled {
        let payload = match output {
            Some(
                Output::CpgDeliver { payload, .. }
                | Output::CpgPartialDeliver { payload, .. }
                | Output::EvsDeliver { payload, .. },
            ) => node.payload(payload).to_vec(),
            _ => Vec::new(),
        };
        Polled { output, payload, deadline: node.next_deadline() }
    }
}

/// The calls into one node, from its start to its exit.
#[derive(Clone, Debug)]
pub struct Recording {
    /// How it was created.
    pub setup: Setup,
    /// Every call that changed it.
    pub calls: Vec<Call>,
}

impl Recording {
    /// Repeats the calls on a new node. Fails with the index of the first call whose result differs from the recording.
    pub fn replay(&self) -> Result<(), usize> {
        let mut node = self.setup.create();
        let differs = |call: &Call| match call {
            Call::Handle(input, now) => {
                node.handle(input.clone(), *now);
                false
            }
            Call::Submit { client, requests, payloads, flow_control, now, admission } => {
                let mut source = SliceSource { flow_control: *flow_control, ..SliceSource::new(payloads) };
                node.submit(*client, requests.submission(&mut source), *now) != *admission
            }
            Call::Poll(polled) => Polled::new(node.poll_output(), &node) != *polled,
        };
        self.calls.iter().position(differs).map_or(Ok(()), Err)
    }
}

/// Wraps a node and exposes it only immutably, so that every change is recorded.
#[derive(Debug)]
pub struct Recorder {
    node: Node,
    /// The calls so far, if they are recorded.
    pub recording: Option<Recording>,
}

impl Recorder {
    /// A new node.
    pub fn new(setup: Setup, record: bool) -> Recorder {
        Recorder { node: setup.create(), recording: record.then(|| Recording { setup, calls: Vec::new() }) }
    }

    /// See [`Node::handle`].
    pub fn handle(&mut self, input: Input, now: Instant) {
        self.record(|_| Call::Handle(input.clone(), now));
        self.node.handle(input, now);
    }

    /// See [`Node::submit`].
    pub fn submit(
        &mut self,
        client: ClientId,
        requests: &Requests,
        source: &mut Payloads<'_>,
        now: Instant,
    ) -> Admission {
        let admission = self.node.submit(client, requests.submission(source), now);
        self.record(|_| {
            let (payloads, flow_control) = (source.bytes.clone(), source.obeys_flow_control());
            Call::Submit { client, requests: requests.clone(), payloads, flow_control, now, admission }
        });
        admission
    }

    /// See [`Node::poll_output`].
    pub fn poll_output(&mut self) -> Option<Output> {
        let output = self.node.poll_output();
        self.record(|node| Call::Poll(Polled::new(output.clone(), node)));
        output
    }

    fn record(&mut self, call: impl FnOnce(&Node) -> Call) {
        if let Some(recording) = &mut self.recording {
            recording.calls.push(call(&self.node));
        }
    }
}

impl Deref for Recorder {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.node
    }
}
