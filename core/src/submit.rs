//! Client requests as `Node::submit` takes them, and its answer.
//!
//! Payloads stay in the memory of the *caller* (the daemon), which is usually shared with the client. If the node
//! builds frames, it copies each payload from a [`Source`] straight into them. A ring of one normally builds no frames.
//! The node then does not read the payloads: it delivers them as [`Payload::Caller`] or
//! [`Output::BurstDeliver`](crate::output::Output::BurstDeliver), and the caller copies them to the recipients before
//! the next submission.

use evensong_proto::{Guarantee, Payload, Request};

/// The oldest requests of one client, and the source of their payloads.
#[derive(Debug)]
pub enum Submission<'a, S> {
    /// One request. Its payload, if any, is a [`Payload::Caller`].
    Request(Request, &'a mut S),
    /// Several multicasts.
    Burst(Burst<'a>, &'a mut S),
}

/// Consecutive multicasts of one client to the groups that it has joined.
#[derive(Clone, Copy, Debug)]
pub struct Burst<'a> {
    /// Whether these are evs messages rather than cpg messages.
    pub evs: bool,
    /// Their delivery guarantee.
    pub guarantee: Guarantee,
    /// The length of each message.
    pub lens: &'a [u32],
}

impl<'a> Burst<'a> {
    /// A burst of requests like `first`, with the payload lengths `lens`; `None` if requests of that kind cannot form a
    /// burst.
    #[inline]
    pub fn like(first: &Request, lens: &'a [u32]) -> Option<Burst<'a>> {
        match *first {
            Request::CpgMcast { guarantee, .. } => Some(Burst { evs: false, guarantee, lens }),
            Request::EvsMcastJoined { guarantee, .. } => Some(Burst { evs: true, guarantee, lens }),
            _ => None,
        }
    }

    /// The request for one of its messages.
    #[inline(always)]
    pub fn request(&self, len: u32) -> Request {
        let (guarantee, payload) = (self.guarantee, Payload::Caller { key: 0, len });
        if self.evs {
            Request::EvsMcastJoined { guarantee, payload }
        } else {
            Request::CpgMcast { guarantee, payload }
        }
    }
}

/// What waits behind a client's queued messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Behind {
    /// Nothing, or only a call that the caller can answer ahead of the messages.
    Nothing,
    /// A synchronous call, during which the client cannot read its events.
    Call,
    /// The client's leave or disconnect, or the daemon's stop. The client itself is not waiting for that.
    Departure,
}

/// The caller's side of a submission.
pub trait Source {
    /// What is queued behind the submission. The node asks only if the submission cannot be executed at once.
    fn behind(&mut self) -> Behind;

    /// Called when the first request has been admitted and is about to be executed. Returning false withdraws the
    /// submission.
    fn commit(&mut self, recipients: Recipients) -> bool;

    /// Returns a function that reads the next payload, which has `len` bytes. Each call of that function fills a buffer
    /// with the next part of the payload.
    fn next_payload(&mut self, len: u32) -> impl FnMut(&mut [u8]);

    /// Whether flow control applies to the submission. Only tests, and the simulator's model of daemons without flow
    /// control, return false.
    fn obeys_flow_control(&self) -> bool {
        true
    }
}

/// The local clients that would receive a submission's messages now. A submission without a message has the default
/// value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Recipients {
    /// Whether the sender is one of the recipients.
    pub sender: bool,
    /// The number of other recipients.
    pub others: usize,
    /// True if the node builds no frames, so that the recipients can get the payloads straight from the caller's
    /// memory.
    pub in_place: bool,
    /// The sender's process id, if the sender is a member of a cpg group.
    pub pid: Option<u32>,
}

/// What a request waits for. The caller submits it again after each input, and every few milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wait {
    /// The client's turn to add to the send queue. The turn can come only when the node handles an input, such as
    /// `Input::EndOfPass`.
    Turn,
    /// The end of service synchronization.
    Sync,
    /// A receiving client that reads quickly but has to catch up with its events, or a congested service.
    Paced,
    /// A receiving client whose backlog exceeds its limit. That may be the sender itself.
    Blocked,
}

/// Flow control's decision on one request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decision {
    /// The request is executed now.
    Accept,
    /// The request stays in the client's queue.
    Wait(Wait),
    /// The caller replies with `CS_ERR_TRY_AGAIN`. This applies only to requests that have a reply.
    Refuse(Wait),
}

/// The result of a submission.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Admission {
    /// How many requests were executed, counted from the first.
    pub executed: usize,
    /// The decision on the first request that was not accepted. It is [`Decision::Accept`] if there is no such request,
    /// even if `Source::commit` has withdrawn the submission.
    pub decision: Decision,
}

/// A [`Source`] whose payloads are consecutive in one slice.
#[derive(Clone, Copy, Debug)]
pub struct SliceSource<'a> {
    /// The payloads that have not been read.
    pub bytes: &'a [u8],
    /// See [`Source::obeys_flow_control`].
    pub flow_control: bool,
    /// The argument of [`Source::commit`], once that has been called.
    pub recipients: Option<Recipients>,
}

impl<'a> SliceSource<'a> {
    /// The source of a client that is subject to flow control.
    pub fn new(bytes: &'a [u8]) -> SliceSource<'a> {
        SliceSource { bytes, flow_control: true, recipients: None }
    }

    /// The source of a client whose requests are all accepted.
    pub fn without_flow_control(bytes: &'a [u8]) -> SliceSource<'a> {
        SliceSource { flow_control: false, ..SliceSource::new(bytes) }
    }
}

impl Source for SliceSource<'_> {
    fn behind(&mut self) -> Behind {
        Behind::Nothing
    }

    fn commit(&mut self, recipients: Recipients) -> bool {
        self.recipients = Some(recipients);
        true
    }

    fn next_payload(&mut self, len: u32) -> impl FnMut(&mut [u8]) {
        let mut payload = self.bytes.split_off(..len as usize).expect("the slice must hold every payload");
        move |into| into.copy_from_slice(payload.split_off(..into.len()).expect("reads must stay within the payload"))
    }

    fn obeys_flow_control(&self) -> bool {
        self.flow_control
    }
}
