//! The inbound direction of a libqb connection: decodes requests and writes their responses. A *call* is a request that
//! has a response.
//!
//! The client can write to its memory at any time, so arguments are copied before they are decoded.

use std::collections::VecDeque;
use std::rc::Rc;
use std::time::{Duration, Instant};

use evensong_proto::{Reply, Status};

use super::codec::{cpg, Action, Codec, Message, Response};
use super::ring::{Chunk, Consumer, Producer};
use crate::ipc::connection::Incoming;
use crate::ipc::fault::Fault;
use crate::ipc::shared::{intact, ZeroCopyBuffers};

/// The maximum number of unanswered calls of one client.
const CALLS_MAX: usize = 64;
/// A zero-copy send is a call, and the client may be unable to read its events until that call returns. So if flow
/// control blocks the send for this long, the daemon answers it with `CS_ERR_TRY_AGAIN`.
const ZERO_COPY_WAIT: Duration = Duration::from_millis(100);

/// The request that was peeked and is not consumed yet.
#[derive(Clone, Copy, Debug)]
struct Current {
    chunk: Chunk,
    response: Option<Response>,
    /// For a zero-copy send, when it was first peeked; `None` for other requests.
    zero_copy: Option<Instant>,
    executing: bool,
}

/// Requests of one client.
#[derive(Debug)]
pub struct RequestQueue {
    pub ring: Consumer,
    pub codec: Codec,
    responses: Producer,
    uid: u32,
    buffers: ZeroCopyBuffers,
    current: Option<Current>,
    /// Unanswered calls, oldest first.
    calls: VecDeque<Response>,
    /// Whether a response has been written but not yet published.
    answered: bool,
    /// Whether the daemon has hung up. A zero-copy send has then failed, and its buffer may hold other data.
    is_hung_up: bool,
    arguments: Vec<u8>,
}

impl RequestQueue {
    pub fn new(ring: Consumer, responses: Producer, codec: Codec, uid: u32) -> RequestQueue {
        let (buffers, calls, arguments) = Default::default();
        RequestQueue {
            ring,
            codec,
            responses,
            uid,
            buffers,
            current: None,
            calls,
            answered: false,
            is_hung_up: false,
            arguments,
        }
    }

    pub fn on_hang_up(&mut self) {
        self.is_hung_up = true;
    }

    /// Decodes the oldest request. Returns `None` if there is no request, or if this function has answered it. It
    /// answers two kinds of request itself: one that does not concern the node, and a zero-copy send that is invalid or
    /// has waited for `ZERO_COPY_WAIT`.
    #[inline]
    pub fn peek(&mut self) -> Result<Option<Incoming>, Fault> {
        let Some(chunk) = self.ring.peek()? else { return Ok(None) };
        self.arguments.resize(self.codec.arguments_len(chunk.len), 0);
        self.ring.data().read(chunk.at, &mut self.arguments);
        intact(self.ring.data())?;
        let (action, response) = self.codec.decode(&self.arguments, chunk.len)?;
        let waiting = self.current.take().and_then(|blocked| blocked.zero_copy);
        let current = Current { chunk, response, zero_copy: None, executing: false };
        let status = match action {
            Action::Node { request, payload_at } => {
                self.current = Some(current);
                let buffer = Rc::clone(self.ring.data());
                return Ok(Some(Incoming { request, buffer, at: chunk.at + payload_at, size: chunk.len }));
            }
            Action::Refuse(status) => status,
            Action::MapBuffer { path, size } => self.buffers.add(path, self.uid, size, cpg::BUFFER_KEY)?,
            Action::UnmapBuffer { key } => self.buffers.remove(key),
            Action::SendBuffer { .. } if self.is_hung_up => Status::Library,
            Action::SendBuffer { .. } if waiting.is_some_and(|at| at.elapsed() >= ZERO_COPY_WAIT) => Status::TryAgain,
            Action::SendBuffer { key } => match self.zero_copy(key)? {
                Ok(incoming) => {
                    self.current = Some(Current { zero_copy: Some(waiting.unwrap_or_else(Instant::now)), ..current });
                    return Ok(Some(incoming));
                }
                Err(status) => status,
            },
        };
        self.ring.advance(chunk);
        self.respond(response, &Reply::from(Err(status))).map(|()| None)
    }

    fn zero_copy(&self, key: u64) -> Result<Result<Incoming, Status>, Fault> {
        let buffer = match self.buffers.get(key) {
            Ok(buffer) => Rc::clone(buffer),
            Err(status) => return Ok(Err(status)),
        };
        let head = &mut [0; cpg::BUFFER_PAYLOAD as usize][..cpg::BUFFER_PAYLOAD.min(buffer.size()) as usize];
        buffer.read(0, head);
        intact(&buffer)?;
        Ok(cpg::decode_buffer(head, buffer.size()).map(|request| {
            let size = request.payload().map_or(0, |payload| payload.len());
            Incoming { request, buffer, at: cpg::BUFFER_PAYLOAD, size }
        }))
    }

    /// Marks the peeked request as executing. A call then waits for the node's reply, except a zero-copy send, which
    /// `consume` answers.
    pub fn begin(&mut self) -> Result<(), Fault> {
        let Some(current) = &mut self.current else { return Ok(()) };
        current.executing = true;
        if let Some(response) = current.response.take_if(|_| current.zero_copy.is_none()) {
            if self.calls.len() >= CALLS_MAX {
                return Err(Fault::invalid(format!("it has more than {CALLS_MAX} unanswered requests")));
            }
            self.calls.push_back(response);
        }
        Ok(())
    }

    /// Moves past the executed request, and acknowledges a zero-copy send.
    pub fn consume(&mut self) -> Result<(), Fault> {
        let Some(current) = self.current.take() else { return Ok(()) };
        self.ring.advance(current.chunk);
        match current.zero_copy {
            Some(_) => self.respond(current.response, &Reply::from(Err(Status::Ok))),
            None => Ok(()),
        }
    }

    /// Answers the oldest call.
    pub fn reply(&mut self, reply: &Reply) -> Result<(), Fault> {
        let response = self.calls.pop_front();
        self.respond(response, reply)
    }

    fn respond(&mut self, response: Option<Response>, reply: &Reply) -> Result<(), Fault> {
        let Some(response) = response else { return Ok(()) };
        let mut message = Message::default();
        self.codec.encode(&mut message, response, reply);
        // `unread` is called only as a check: it fails if the file with the ring buffer's header was truncated. Without
        // the check, the client would never see the response, and would wait forever.
        self.responses.unread()?;
        self.answered = self.responses.push(&message, &[])?;
        self.answered.then_some(()).ok_or_else(|| Fault::invalid("it does not read its responses"))
    }

    /// Whether a response can be published. Its request must have been consumed first, because the client's next
    /// request may need the whole request ring buffer.
    #[inline]
    pub fn has_response(&self) -> bool {
        self.answered && !self.current.is_some_and(|current| current.executing)
    }

    /// Lets the client's call return.
    pub fn publish_response(&mut self) {
        self.answered = false;
        self.responses.publish();
    }

    /// Whether the client waits in a call that backpressure could delay indefinitely. A blocked zero-copy send does not
    /// count, because it ends after `ZERO_COPY_WAIT`.
    pub fn in_call(&mut self) -> Result<bool, Fault> {
        match self.current {
            // The oldest request is blocked, so look for a call among the unread requests.
            Some(Current { executing: false, zero_copy: None, .. }) => self.ring.any(|id| self.codec.is_call(id)),
            _ => Ok(!self.calls.is_empty()),
        }
    }
}
