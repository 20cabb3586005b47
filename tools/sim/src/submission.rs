//! The requests that a simulated client submits to its node, and the source of their payloads.

use evensong_core::submit::{Behind, Burst, Recipients, Source, Submission};
use evensong_proto::{Payload, Request};

use crate::check::Checker;

/// The requests of one submission.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Requests {
    /// One request.
    One(Request),
    /// A batch of multicasts with these lengths, whose other parameters are those of the request.
    Burst(Request, Vec<u32>),
}

impl Requests {
    /// The argument of `Node::submit`.
    pub fn submission<'a, S>(&'a self, source: &'a mut S) -> Submission<'a, S> {
        match self {
            Requests::One(request) => Submission::Request(request.clone(), source),
            Requests::Burst(first, lens) => Submission::Burst(Burst::like(first, lens).expect("a multicast"), source),
        }
    }

    /// The length of each message.
    pub fn lens(&self) -> Vec<u32> {
        match self {
            Requests::One(request) => request.payload().map(Payload::len).into_iter().collect(),
            Requests::Burst(_, lens) => lens.clone(),
        }
    }
}

/// What the checkers must know about the messages of a submission.
#[derive(Clone, Copy, Debug)]
pub struct Envelope {
    /// The sender's number in the run.
    pub sender: usize,
    /// The evs groups that they go to, one bit each.
    pub groups: u8,
    /// Whether the messages ask for safe delivery.
    pub safe: bool,
}

/// Creates each payload only when the node accepts its message, so that a waiting message has no number yet and costs
/// nothing.
#[derive(Debug)]
pub struct Payloads<'a> {
    /// Numbers the messages.
    pub checker: &'a mut Checker,
    /// `None` for a request without a message.
    pub envelope: Option<Envelope>,
    /// Whether the client is subject to flow control. This is false for the clients of nodes that emulate corosync or
    /// an old release, for the SA Forum programs, and for the reload request.
    pub flow_control: bool,
    /// The payloads so far, concatenated.
    pub bytes: Vec<u8>,
    /// Their numbers in the run.
    pub numbers: Vec<u64>,
}

impl Payloads<'_> {
    /// Creates the next message.
    pub fn create(&mut self, len: u32) -> &[u8] {
        let Some(Envelope { sender, groups, safe }) = self.envelope else { return &[] };
        let (number, start) = (self.checker.on_send(sender as u32, len, groups, safe), self.bytes.len());
        self.numbers.push(number);
        self.bytes.resize(start + len as usize, 0);
        self.checker.content.fill(number, &mut self.bytes[start..]);
        &self.bytes[start..]
    }
}

impl Source for Payloads<'_> {
    fn behind(&mut self) -> Behind {
        Behind::Nothing
    }

    fn commit(&mut self, _: Recipients) -> bool {
        true
    }

    fn next_payload(&mut self, len: u32) -> impl FnMut(&mut [u8]) {
        let mut payload = self.create(len);
        move |into| into.copy_from_slice(payload.split_off(..into.len()).expect("reads must stay in the payload"))
    }

    fn obeys_flow_control(&self) -> bool {
        self.flow_control
    }
}

/// The executed messages of the submission whose outputs are being drained.
#[derive(Debug, Default)]
pub struct Submitted {
    /// Their sender's number in the run.
    pub sender: usize,
    /// Their payloads, concatenated.
    pub bytes: Vec<u8>,
    /// The length of each.
    pub lens: Vec<u32>,
}

impl Submitted {
    /// A payload for each message. The payload's `key` is its offset in `bytes`.
    pub fn payloads(&self) -> Vec<Payload> {
        let payload = |end: &mut u64, &len: &u32| {
            Some(Payload::Caller { key: std::mem::replace(end, *end + u64::from(len)), len })
        };
        self.lens.iter().scan(0, payload).collect()
    }
}
