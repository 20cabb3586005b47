//! The inbound path: submits a bounded batch of one client's requests to the node.
//!
//! A request stays in the client's queue until the daemon has finished with it, and passes these steps:
//!
//! 1. *Peek.* The connection decodes the oldest request, and leaves it in the queue.
//! 2. *Submit.* The node's flow control accepts the request, refuses it, or makes it wait. The node reads the payload
//!    of an accepted request through a source (see `source.rs`).
//! 3. *Route.* The event loop carries out the node's outputs, which may still refer to the payload.
//! 4. *Consume.* The connection removes the request, and the client may then reuse its memory.
//!
//! A request that must wait is not consumed. It ends the batch, and a later batch peeks it again, so the daemon needs
//! no queue of its own. Consecutive short multicasts pass the steps together, as a *burst* (see `burst.rs`).
//!
//! A message stays in the sender's buffer and is copied once, into Totem frames or into the recipient's event queue.
//! There are two exceptions: [`copy_if_shared`], and the fragments of a large message, which the server collects.

use evensong_core::node::Node;
use evensong_core::submit::{Admission, Burst, Decision, Recipients, Submission, Wait};
use evensong_proto::ids::ClientId;
use evensong_proto::request::is_synchronous;
use evensong_proto::{Reply, Request, Service, Status};
use evensong_shm::Body;

use super::burst::{stride, Submitted};
use super::client::Client;
use super::connection::{Buffer, Incoming, Leave, Loopback};
use super::fault::Fault;
use super::overtaking::answer_overdue_call;
use super::router::Router;
use super::server::{Now, Server};
use super::source::{BurstSource, RequestSource, Sender};

/// A batch ends once it has this many requests; its last burst may exceed the limit. Without this limit and
/// `BATCH_BYTES`, busy clients would delay the token until it counts as lost.
const BATCH_REQUESTS: u32 = 128;
/// A batch also ends once it has this many bytes in total; its last request or burst may exceed the limit.
const BATCH_BYTES: u32 = 128 * 1024;

/// The result of a batch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Served {
    /// The number of requests that were executed or refused.
    pub requests: u32,
    /// The size of those requests, in bytes.
    pub bytes: u32,
    /// What the next request waits for. Shortly after a call was refused with `Wait::Blocked`, this defaults to
    /// `Wait::Blocked`, even if the client has no request queued (see `refusal.rs`).
    pub wait: Option<Wait>,
}

impl Served {
    /// Whether the batch may take another request. No request may pass one that waits.
    #[inline]
    fn may_continue(&self) -> bool {
        let is_full = self.requests >= BATCH_REQUESTS || self.bytes >= BATCH_BYTES;
        !is_full && self.wait.is_none()
    }

    /// Whether the client had a request, even if that request has to wait.
    #[inline]
    fn found_request(&self) -> bool {
        self.requests > 0 || self.wait.is_some()
    }
}

/// Serves the requests of all clients, and holds the buffers that every batch reuses.
#[derive(Debug, Default)]
pub struct Requests {
    /// The private copy that [`copy_if_shared`] makes.
    private_copy: Vec<u8>,
    /// The lengths of the messages of the peeked burst.
    burst_lens: Vec<u32>,
}

impl Requests {
    /// Serves one batch of a client's requests. A fault marks the client for disconnection.
    pub fn serve(
        &mut self,
        id: ClientId,
        server: &mut Server,
        node: &mut Node,
        router: &mut impl Router,
        now: Now,
    ) -> Served {
        let mut batch = Batch { id, server, node, router, now, buffers: self, served: Served::default() };
        if let Err(fault) = batch.run() {
            batch.server.clients.close(id, fault);
        }
        // The requests before a fault have been executed, so even a batch that has failed is finished.
        batch.finish()
    }
}

/// What has become of a single request.
enum Outcome {
    /// The request was executed, refused or withdrawn, and is to be consumed.
    Handled,
    /// The request stays in the client's queue.
    Waits(Wait),
}

/// One batch of one client, and everything that its steps need.
///
/// The batch holds the client's id and no reference to the client. Submitting and routing need the whole server,
/// because they deliver events to any client, so the batch looks its client up again after them.
struct Batch<'a, R> {
    id: ClientId,
    server: &'a mut Server,
    node: &'a mut Node,
    router: &'a mut R,
    now: Now,
    buffers: &'a mut Requests,
    served: Served,
}

impl<R: Router> Batch<'_, R> {
    /// Serves the queued requests in their order, and then a call that has waited too long behind them.
    #[inline]
    fn run(&mut self) -> Result<(), Fault> {
        self.serve_queue()?;
        // The queue comes first, because a call that it reaches need not overtake anything. For the same reason, no
        // call can be overdue if the queue was empty.
        if self.served.found_request() {
            answer_overdue_call(self.id, self.server, self.node, self.router, self.now)?;
        }
        Ok(())
    }

    /// Serves requests until the queue is empty, a request must wait, or the batch is full.
    #[inline]
    fn serve_queue(&mut self) -> Result<(), Fault> {
        while self.served.may_continue() {
            let Some(client) = self.server.clients.get(self.id) else { break };
            if client.closing {
                break;
            }
            // The CPU stalls if it moves a value that was just written field by field. So neither `Incoming` is moved
            // as a whole: a burst is borrowed, and a single request is taken apart where it is.
            self.buffers.burst_lens.clear();
            if let Some(burst) = &client.connection.peek_burst(&mut self.buffers.burst_lens) {
                self.serve_burst(burst);
                continue;
            }
            match client.connection.peek() {
                Ok(Some(Incoming { request, buffer, at, size })) => {
                    let outcome = self.execute_request(request, &*buffer, at)?;
                    // The connection may reuse its buffer only if it has the last reference.
                    drop(buffer);
                    match outcome {
                        Outcome::Handled => self.consume_request(size)?,
                        Outcome::Waits(wait) => self.served.wait = Some(wait),
                    }
                }
                Ok(None) => break,
                Err(fault) => return Err(fault),
            }
        }
        Ok(())
    }

    /// Submits, routes and consumes a peeked burst. If flow control accepts only its first messages, the others stay
    /// in the queue.
    #[inline]
    fn serve_burst(&mut self, incoming: &Incoming) {
        let lens = &self.buffers.burst_lens[..];
        let burst = Burst::like(&incoming.request, lens).expect("a burst must multicast to a joined group");
        let mut records = incoming.buffer.body(incoming.at, incoming.size);

        let sender = Sender::new(self.id, self.server, self.node.id());
        let mut source = BurstSource::new(sender, records);
        let submission = Submission::Burst(burst, &mut source);
        let Admission { executed, decision } = self.node.submit(self.id, submission, self.now.core);
        let recipients = source.recipients();

        let executed_lens = &lens[..executed];
        let executed_bytes =
            if executed == lens.len() { incoming.size } else { executed_lens.iter().copied().map(stride).sum() };
        let executed_records = records.split_to(executed_bytes);
        let body = copy_if_shared(executed_records, recipients, &mut self.buffers.private_copy);
        self.router.route(self.node, self.server, Submitted { body, lens: executed_lens });

        self.consume_burst(executed as u32, executed_bytes);
        self.served.wait = match decision {
            Decision::Accept => None,
            // The messages of a burst have no reply that could carry a refusal, so they wait in either case.
            Decision::Wait(wait) | Decision::Refuse(wait) => Some(wait),
        };
    }

    /// Counts the first `messages` of the peeked burst, which take `bytes`, and removes them from the queue.
    #[inline]
    fn consume_burst(&mut self, messages: u32, bytes: u32) {
        self.served.requests += messages;
        self.served.bytes += bytes;
        let Some(client) = self.client() else { return };
        client.counters.requests += u64::from(messages);
        client.connection.consume_burst(bytes);
    }

    /// Executes or refuses a peeked request, unless it must wait. Its payload, if any, is at offset `at` of `buffer`.
    #[inline(always)]
    fn execute_request(&mut self, request: Request, buffer: &dyn Buffer, at: u32) -> Result<Outcome, Fault> {
        self.refresh_statistics(&request);
        if matches!(request, Request::CpgNote(_)) {
            self.server.notes += 1;
        }
        // The server decides before the node, because the node executes a request as soon as it accepts it.
        match self.precheck(&request) {
            Decision::Accept => self.submit_request(request, buffer, at),
            Decision::Wait(wait) => Ok(Outcome::Waits(wait)),
            Decision::Refuse(_) => refuse(self.id, self.server),
        }
    }

    /// If the request reads statistics that the daemon counts, passes their current values to the node.
    #[inline]
    fn refresh_statistics(&mut self, request: &Request) {
        let Some(prefix) = self.node.statistics_read_by(self.id, request) else { return };
        let update = self.router.refresh_stats(prefix, self.node, self.server, self.now.core);
        self.node.handle(update, self.now.core);
    }

    /// Decides on a request from the state of the connections, which the node's flow control does not know.
    #[inline]
    fn precheck(&mut self, request: &Request) -> Decision {
        if self.is_early_rejoin(request) {
            return Decision::Refuse(Wait::Turn);
        }
        let Some(client) = self.client() else { return Decision::Accept };
        if client.is_stopping && is_refused_during_stop(request, client) {
            return Decision::Refuse(Wait::Blocked);
        }
        if let Request::CpgLeave { group, .. } = request {
            // A leave that may succeed as an overdue call must not fail here, so it waits until the join is complete.
            if has_pending_leave(client) && self.node.check_leave(self.id, group) == Err(Status::Busy) {
                return Decision::Wait(Wait::Turn);
            }
        }
        Decision::Accept
    }

    /// Whether the request joins a group from which the same process is still departing. A process stays in the group
    /// until the queued messages of its earlier connection are sent.
    #[inline]
    fn is_early_rejoin(&mut self, request: &Request) -> bool {
        let Some(earlier_id) = self.node.earlier_join(request) else { return false };
        let Some(earlier) = self.server.clients.get(earlier_id) else { return false };
        earlier.is_departing()
    }

    /// Submits a request to the node, and routes the outputs if the node accepts it.
    #[inline(always)]
    fn submit_request(&mut self, request: Request, buffer: &dyn Buffer, at: u32) -> Result<Outcome, Fault> {
        let mut body = match request.payload() {
            Some(payload) => buffer.body(at, payload.len()),
            None => Body::of_slice(&[]),
        };
        let sender = Sender::new(self.id, self.server, self.node.id());
        let mut source = RequestSource::new(sender, &request, body);
        let admission = self.node.submit(self.id, Submission::Request(request, &mut source), self.now.core);
        match admission.decision {
            Decision::Accept => {
                // A fragment needs no private copy here, because the server stores one copy for all recipients.
                if !source.is_fragment() {
                    body = copy_if_shared(body, source.recipients(), &mut self.buffers.private_copy);
                }
                self.router.route(self.node, self.server, Submitted { body, lens: &[] });
                Ok(Outcome::Handled)
            }
            Decision::Wait(wait) => Ok(Outcome::Waits(wait)),
            Decision::Refuse(wait) => self.pass_on_refusal(wait),
        }
    }

    /// Reports to the client that flow control has refused its call, which would have had to wait for `wait`.
    #[inline]
    fn pass_on_refusal(&mut self, wait: Wait) -> Result<Outcome, Fault> {
        let now = self.now.core;
        let Some(client) = self.client() else { return Ok(Outcome::Handled) };
        if has_pending_leave(client) {
            // The client's only call is its leave, which is never refused. It waits here, and is answered early.
            return Ok(Outcome::Waits(wait));
        }
        client.refusal.record(wait, now);
        refuse(self.id, self.server)
    }

    /// Counts the peeked request, which takes `size` bytes, and removes it from the queue.
    #[inline]
    fn consume_request(&mut self, size: u32) -> Result<(), Fault> {
        let Some(client) = self.server.clients.get(self.id) else { return Ok(()) };
        self.served.requests += 1;
        self.served.bytes += size;
        client.counters.requests += 1;
        client.connection.consume(&mut client.backlog)
    }

    /// Reports the result of the batch to the client and to the rest of the server, and returns it.
    #[inline]
    fn finish(self) -> Served {
        let Batch { id, server, now, mut served, .. } = self;
        server.clients.stats.requests += u64::from(served.requests);
        let Some(client) = server.clients.get(id) else { return served };
        let has_consumed = served.requests > 0;

        // The load comes first. It sets the client's quota, by which `end_batch` decides whether to wake a sender.
        client.connection.set_load(server.load);
        if has_consumed {
            client.connection.end_batch(served.bytes, now.system);
            if client.is_stopping && client.connection.has_accepted_requests() {
                server.drain_progress += 1;
            }
        }

        if client.refusal.blocks_at(now.core) && served.wait.is_none() {
            served.wait = Some(Wait::Blocked);
        }
        server.clients.update_flow(id, |client| client.wait = served.wait);

        // The check for an owed wake-up comes last, after every step that may have written to the client's socket.
        if has_consumed {
            // Consuming a request may also have added an event to the backlog: the return of a zero-copy buffer.
            server.poll_reader(id);
        } else {
            // A connection answers some requests by itself, so even an empty batch may have written to the socket.
            server.clients.check_owed(id);
        }
        served
    }

    /// The client that the batch serves.
    #[inline]
    fn client(&mut self) -> Option<&mut Client> {
        self.server.clients.get(self.id)
    }
}

/// Whether a daemon that is stopping refuses this request of `client`.
#[inline]
fn is_refused_during_stop(request: &Request, client: &Client) -> bool {
    match request {
        Request::CpgJoin { .. } => return true,
        // Steady calls would keep the send queue from ever running empty.
        Request::Control(call) if client.service == Service::Saf => return is_synchronous(call.kind()),
        _ => {}
    }
    // A message can be refused only if its sender waits for a reply. In the other dialects, the library has already
    // accepted the message.
    let is_message = request.payload().is_some();
    is_message && client.connection.is_call_and_reply()
}

/// Whether the client has called `cpg_leave`. A leave is executed after the client's queued messages. If those take long,
/// the daemon reports its success early (see `overtaking.rs`), so it must not fail later.
#[inline]
fn has_pending_leave(client: &Client) -> bool {
    client.connection.leave() != Leave::None
}

/// Answers a client's peeked request with `CS_ERR_TRY_AGAIN`.
#[cold]
fn refuse(id: ClientId, server: &mut Server) -> Result<Outcome, Fault> {
    // A connection expects a reply only for a request that has begun.
    if let Some(client) = server.clients.get(id) {
        client.connection.begin(Loopback::None)?;
    }
    server.reply(id, &Reply::from(Err(Status::TryAgain)));
    Ok(Outcome::Handled)
}

/// Returns the bytes from which the recipients get a message or burst: `body` itself, or a private copy in `copy`.
///
/// On a ring of one node, the recipients get a message straight from the sender's memory. The sender could modify that
/// memory during the delivery, and several other recipients would then get different bytes. Only they need the copy.
#[inline]
fn copy_if_shared<'a>(body: Body<'a>, recipients: Recipients, copy: &'a mut Vec<u8>) -> Body<'a> {
    let is_shared = recipients.in_place && recipients.others > 1;
    if !is_shared {
        return body;
    }
    copy.clear();
    body.append_to(copy);
    Body::of_slice(copy)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_ends_at_either_limit_or_at_a_request_that_waits() {
        let almost_full = Served { requests: BATCH_REQUESTS - 1, bytes: BATCH_BYTES - 1, wait: None };
        assert!(almost_full.may_continue());
        assert!(!Served { requests: BATCH_REQUESTS, ..almost_full }.may_continue());
        assert!(!Served { bytes: BATCH_BYTES, ..almost_full }.may_continue());
        assert!(!Served { wait: Some(Wait::Turn), ..almost_full }.may_continue());
    }

    #[test]
    fn only_several_other_recipients_of_a_message_in_place_need_a_private_copy() {
        let is_copied = |recipients| {
            let mut copy = Vec::new();
            copy_if_shared(Body::of_slice(b"message"), recipients, &mut copy);
            copy == b"message"
        };
        let shared = Recipients { sender: true, others: 2, in_place: true, pid: Some(1) };
        assert!(is_copied(shared));
        assert!(!is_copied(Recipients { others: 1, ..shared }));
        assert!(!is_copied(Recipients { in_place: false, ..shared }));
    }
}
