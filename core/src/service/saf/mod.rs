//! The SA Forum services: checkpoints, cluster membership, events, locks and messages.
//! `docs/programming/SAF.md` describes their behaviour and their limits.
//!
//! Every *participant*, a member that runs these services, holds a *replica* of all their state. A client's call is
//! multicast as a *record*, and every participant applies the records in ring order. A *session* is one initialized
//! library handle of a client.
//!
//! This file turns client requests into records, and their effects into replies and events. `engine` replicates the
//! records, and uses `transfer` and `merge` after a membership change. `replica` applies the records through `ckpt`,
//! `evt`, `lck` and `msg`, which keep their objects in one `store`. The store knows none of these services. It uses
//! only the rules for blocked calls, in `lock` and `queue`. `tools/tidy` enforces the order of all these modules.

mod backlog;
mod calls;
mod ckpt;
mod clm;
mod collocated;
mod data;
mod engine;
mod entries;
mod evt;
mod garbage;
mod group;
mod id;
mod inbox;
mod lck;
mod local;
mod lock;
mod matching;
mod memory;
mod merge;
mod msg;
mod object;
mod offers;
mod outcome;
mod parts;
mod queue;
mod replica;
mod rule;
mod sessions;
mod splice;
mod store;
mod stream;
mod timer;
mod trackers;
mod transfer;
mod turns;
mod wire;

use std::collections::VecDeque;
use std::sync::Arc;

use evensong_proto::control::{ControlAnswer, ControlRequest};
use evensong_proto::cursor::{DecodeError, Order};
use evensong_proto::ids::{ClientId, NodeId};
use evensong_proto::saf::{self, Answer, Blob, Event, Op, Request};
use evensong_proto::{Status, TotemConfchg};

use self::calls::{Calls, Recipient};
use self::engine::Engine;
use self::memory::Share;
use self::outcome::{require, Effect, Reply};
use self::parts::Parts;
pub use self::rule::Rule;
use self::sessions::Sessions;
use self::wire::Record;
use super::capability;
use super::context::{Context, ControlService, Demand, Outcome, Outgoing, Verdict};
use crate::config::{NodeConfig, SafConfig};
use crate::health::Refusal;
use crate::output::{LogLevel, Output};
use crate::time::Instant;
use crate::wire::service::Incoming;

/// The maximum number of unfinished calls of a node.
const CALLS_MAX: usize = 2 * saf::lck::LOCKS_MAX;
/// The maximum total size, in bytes, of the node's records that the ring has not delivered yet.
const UNDELIVERED_MAX: usize = 64 << 20;
/// A batch of events is sent when the next event would bring it to this size, and at the latest in the event loop's
/// next iteration.
const BATCH_BYTES: usize = 32 * 1024;
/// Clients get event ids in blocks ("leases") of at most this size. A client's first blocks are small, so that
/// short-lived publishers waste few of the node's ids.
const LEASE_MAX: u32 = 1 << 18;

/// Consecutive events of one publisher.
#[derive(Debug, Default)]
struct Batch {
    /// Session and handle.
    publisher: (u64, u64),
    events: Vec<u8>,
}

/// A call that is expensive to start or to apply. At most one queued call starts per event loop iteration. An upload is
/// always queued, and a change of subscriptions only if it cannot start at once.
#[derive(Debug)]
enum Expensive {
    /// A large request that the connection has sent in parts.
    Upload,
    /// A change of subscriptions.
    Subscription(Op),
}

/// Whether this node runs the SA Forum services.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Participation {
    Active,
    /// The node has just run out of memory for the replica, and must form a new ring to inform the others.
    Withdrawing,
    Withdrawn,
    Disabled,
}

/// The services on one node.
#[derive(Debug)]
pub struct Saf {
    engine: Engine,
    sessions: Sessions,
    calls: Calls,
    membership: clm::Membership,
    batch: Batch,
    next_event_id: u32,
    /// The expensive calls that have not started yet.
    waiting: VecDeque<(ClientId, Expensive)>,
    /// The call number of the subscribe or unsubscribe that is in progress, if any.
    subscribing: Option<u64>,
    participation: Participation,
    wants_new_ring: bool,
}

impl Saf {
    /// Creates the services, without state.
    pub fn new(config: &NodeConfig) -> Saf {
        let mut engine = Engine::default();
        engine.local.node = config.node;
        engine.quorate = config.quorum.votequorum.then_some(false);
        let mut saf = Saf {
            engine,
            sessions: Sessions::new(config.seed),
            calls: Calls::default(),
            membership: clm::Membership::default(),
            batch: Batch::default(),
            // Start at a random id, because retained events from before a restart may still exist.
            next_event_id: config.seed as u32,
            waiting: VecDeque::new(),
            subscribing: None,
            participation: if config.saf.enabled { Participation::Active } else { Participation::Disabled },
            wants_new_ring: false,
        };
        saf.configure(config.saf);
        saf
    }

    fn configure(&mut self, config: SafConfig) {
        self.engine.guard.memory = config.memory;
        self.sessions.share = self.engine.guard.share();
        self.engine.local.inboxes.share = self.engine.guard.share();
    }

    /// Drops the replica and disconnects the clients. The other participants will treat this node as if it had left.
    fn withdraw(&mut self, context: &mut Context<'_>) {
        let text = "Not enough memory for the SA Forum replica; these services are now off on this node. Raise the \
                    daemon's memory limit and restart it, or set evensong.sa_forum to no";
        context.log(LogLevel::Error, "MAIN", text.to_owned());
        for client in self.sessions.clients() {
            let reason = "this node has no memory for the SA Forum services".to_owned();
            context.outputs.push_back(Output::Disconnect { client, reason });
        }
        *self = Saf { participation: Participation::Withdrawing, ..Saf::new(context.config) };
    }

    /// Switches a rule off.
    #[cfg(feature = "mutation")]
    pub fn switch_off(&mut self, rule: Rule) {
        self.engine.local.rule_off = Some(rule);
    }

    /// Hashes of the replica's history and contents; `None` during a membership change or state transfer.
    #[cfg(any(test, feature = "simulated"))]
    pub fn digest(&self) -> Option<(u64, u64)> {
        self.engine.is_serving().then(|| (self.engine.replica.version.history, self.engine.replica.digest()))
    }

    /// The fast path of [`Request::Publish`]. Appends the event to the open batch if the batch is from the same
    /// publisher and has space for it. Otherwise it changes nothing and returns false.
    #[inline]
    fn extend_batch(&mut self, client: ClientId, handle: u64, event: &[u8]) -> bool {
        let Batch { publisher, events } = &mut self.batch;
        let fits = !events.is_empty()
            && events.len() + event.len() < BATCH_BYTES
            && self.sessions.connection(client).is_ok_and(|connection| (connection.session, handle) == *publisher);
        if fits {
            saf::evt::push_item(events, event);
        }
        fits
    }

    fn publish(&mut self, client: ClientId, handle: u64, event: &[u8]) {
        if !self.extend_batch(client, handle, event) {
            self.send_batch();
            // Only a client that this service has disconnected has no connection.
            if let Ok(connection) = self.sessions.connection(client) {
                self.batch.publisher = (connection.session, handle);
                saf::evt::push_item(&mut self.batch.events, event);
            }
        }
    }

    fn send_batch(&mut self) {
        if !self.batch.events.is_empty() {
            let (session, handle) = self.batch.publisher;
            self.engine.submit(Record::Events { session, handle }, &self.batch.events);
            self.batch.events.clear();
        }
    }

    fn submit(&mut self, session: u64, op: Op, recipient: Recipient) -> u64 {
        self.send_batch();
        let call = self.calls.begin(session, &op, recipient, self.engine.local.now);
        self.engine.submit(Record::Call { call, op }, &[]);
        call.id.number
    }

    fn check_load(&self) -> Result<(), Status> {
        let undelivered_max = self.sessions.share.of(UNDELIVERED_MAX);
        let has_room = self.calls.len() < CALLS_MAX && self.engine.undelivered_bytes() < undelivered_max;
        require(has_room && self.calls.is_started(), Status::TryAgain)
    }

    /// Submits a client's call unless the node is overloaded.
    fn admit(&mut self, session: u64, op: Op, recipient: Recipient) -> Result<u64, Status> {
        self.check_load()?;
        require(!self.sessions.is_full(), Status::TryAgain)?;
        let used = &mut self.sessions.session(session)?.used;
        *used = !matches!(op, Op::Finalize);
        Ok(self.submit(session, op, recipient))
    }

    fn inactive_handle(&self, session: u64, op: &Op) -> Option<u64> {
        collocated::inactive_handle(&self.engine.replica.store, session, op, &self.engine.local)
    }

    /// Submits a call whose result is the connection's next reply.
    fn call(&mut self, client: ClientId, op: Op) -> Result<Outcome<Answer>, Status> {
        let session = self.sessions.connection(client)?.session;
        let subscribes = is_subscription(&op);
        let call = self.admit(session, op, Recipient::Reply(client))?;
        self.sessions.connection(client)?.call = Some(call);
        if subscribes {
            self.subscribing = Some(call);
        }
        Ok(Outcome::Later)
    }

    /// Appends a part to the large request that a client is sending.
    fn collect(&mut self, client: ClientId, offset: u32, part: &[u8]) -> Result<(), Status> {
        // An overloaded node rejects a large request at its first part.
        let load = if offset == 0 { self.check_load() } else { Ok(()) };
        let result = load.and_then(|()| self.sessions.collect(client, offset, part, self.engine.request_max()));
        result.inspect_err(|_| drop(self.sessions.end_transfer(client)))
    }

    /// Whether an expensive call may start.
    fn may_start_expensive(&self) -> bool {
        self.subscribing.is_none() && !self.engine.local.inboxes.is_spent()
    }

    /// Queues an expensive call.
    fn wait(&mut self, client: ClientId, call: Expensive) -> Result<Outcome<Answer>, Status> {
        self.sessions.connection(client)?.waits = true;
        self.waiting.push_back((client, call));
        Ok(Outcome::Later)
    }

    fn start_expensive(&mut self, context: &mut Context<'_>) {
        let Some((client, call)) = self.may_start_expensive().then(|| self.waiting.pop_front()).flatten() else {
            return;
        };
        let Ok(connection) = self.sessions.connection(client) else { return };
        connection.waits = false;
        let outcome = match call {
            Expensive::Subscription(op) => self.call(client, op),
            Expensive::Upload => self.decode_upload(client).and_then(|request| self.request(client, request, context)),
        };
        match outcome.unwrap_or_else(Outcome::Refused) {
            Outcome::Later => {}
            Outcome::Done(answer) => context.answer(client, Ok(answer.map(ControlAnswer::from))),
            Outcome::Refused(status) => context.answer(client, Err(status)),
        }
    }

    fn decode_upload(&mut self, client: ClientId) -> Result<Request, Status> {
        let request_bytes = self.sessions.end_transfer(client);
        self.check_load()?;
        require(!self.sessions.is_full(), Status::TryAgain)?;
        match saf::decode(&request_bytes, Order::NATIVE) {
            Ok(request @ (Request::Call { .. } | Request::Submit { .. })) => Ok(request),
            _ => Err(Status::InvalidParam),
        }
    }

    fn request(
        &mut self,
        client: ClientId,
        request: Request,
        context: &mut Context<'_>,
    ) -> Result<Outcome<Answer>, Status> {
        match self.participation {
            Participation::Active => {}
            // A publish request has no reply, so no error can be returned.
            _ if matches!(request, Request::Publish { .. }) => return Ok(Outcome::Later),
            Participation::Disabled => return Err(Status::NotSupported),
            Participation::Withdrawing | Participation::Withdrawn => return Err(Status::NoMemory),
        }
        if let Request::Publish { handle, event } = &request {
            self.publish(client, *handle, event);
            return Ok(Outcome::Later);
        }
        let connection = self.sessions.connection(client)?;
        if connection.call.is_some() || connection.waits {
            // Replies are matched with requests by their order, so a connection may have only one call at a time.
            let reason = "it made an SA Forum call before the previous one had returned".to_owned();
            context.outputs.push_back(Output::Disconnect { client, reason });
            return Ok(Outcome::Later);
        }
        let (session, mut answer) = (connection.session, None);
        if let Request::Call { op } | Request::Submit { op, .. } = &request {
            if let Some(handle) = self.inactive_handle(session, op) {
                let status = saf::ckpt::Op::Status { handle }.into();
                let call = self.admit(session, status, Recipient::Inactive { client, handle })?;
                self.sessions.connection(client)?.call = Some(call);
                return Ok(Outcome::Later);
            }
        }
        match request {
            Request::Session => answer = Some(Answer::Session { session }),
            Request::Attach { session } => self.sessions.attach(client, session)?,
            Request::Call { op: Op::Finalize } if !self.sessions.session(session)?.used => {}
            Request::Call { op }
                if is_subscription(&op) && !(self.waiting.is_empty() && self.may_start_expensive()) =>
            {
                return self.wait(client, Expensive::Subscription(op));
            }
            Request::Call { op } => return self.call(client, op),
            Request::Submit { tag, op } if self.engine.replica.expects_failure(context.config.node, session, &op) => {
                let call = self.admit(session, op, Recipient::Checked { client, tag })?;
                self.sessions.connection(client)?.call = Some(call);
                return Ok(Outcome::Later);
            }
            Request::Submit { tag, op } => {
                self.admit(session, op, tag.map_or(Recipient::Nobody, Recipient::Event))?;
            }
            Request::Part { offset, last, bytes } => {
                self.collect(client, offset, &bytes)?;
                if last {
                    return self.wait(client, Expensive::Upload);
                }
            }
            Request::More => answer = self.sessions.next_part(client)?,
            Request::EventIds => {
                let connection = self.sessions.connection(client)?;
                let count = (4 * connection.lease).clamp(4, LEASE_MAX);
                connection.lease = count;
                self.next_event_id = self.next_event_id.checked_add(count).unwrap_or(count);
                let first = u64::from(context.config.node.0) << 32 | u64::from(self.next_event_id - count);
                answer = Some(Answer::EventIds { first, count });
            }
            Request::Publish { .. } => unreachable!("handled above"),
            Request::TakeEvents { count } => {
                answer = Some(Answer::Events { records: Blob(self.engine.local.inboxes.take(session, count)) });
            }
            Request::View => answer = Some(Answer::View { view: self.membership.view(context) }),
            Request::SendView { tag } => {
                let view = self.membership.view(context);
                self.notify_session(session, Event::View { tag: Some(tag), view }, context);
            }
            Request::TrackView { on } => self.membership.track(self.sessions.session(session)?.client, on),
        }
        Ok(Outcome::Done(answer))
    }

    fn notify_session(&self, session: u64, event: Event, context: &mut Context<'_>) {
        if let Some(client) = self.sessions.client(session) {
            context.send_event(client, event);
        }
    }

    /// Sends the result of a call to its recipient. If `parts` is set, it replaces `reply`. The result is dropped if
    /// the recipient has disconnected.
    fn complete(&mut self, call: u64, reply: Reply, parts: Option<Parts>, context: &mut Context<'_>) {
        self.subscribing.take_if(|subscribing| *subscribing == call);
        let Some(pending) = self.calls.end(call) else { return };
        match pending.recipient {
            Recipient::Reply(client) => {
                let Ok(connection) = self.sessions.connection(client) else { return };
                connection.call = None;
                let reply = match (parts, reply) {
                    (Some(parts), _) => self.sessions.split(client, parts),
                    (None, Ok(Some(answer))) => self.sessions.split(client, answer.into()),
                    (None, reply) => reply,
                };
                context.answer(client, reply.map(|answer| answer.map(ControlAnswer::from)));
            }
            Recipient::Event(tag) => {
                let (status, lock) = match reply {
                    Ok(Some(Answer::Lock { status })) => (Status::Ok.code(), Some(status)),
                    Ok(Some(Answer::BadElement { status, .. })) => (status, None),
                    other => (other.err().unwrap_or(Status::Ok).code(), None),
                };
                self.notify_session(pending.call.session, Event::Done { tag, status, lock }, context);
            }
            Recipient::Inactive { client, handle } => {
                let Ok(connection) = self.sessions.connection(client) else { return };
                connection.call = None;
                let inactive = self.inactive_handle(pending.call.session, &saf::ckpt::Op::Status { handle }.into());
                context.answer(client, Err(if inactive.is_some() { Status::NotExist } else { Status::TryAgain }));
            }
            Recipient::Checked { client, tag } => {
                let Ok(connection) = self.sessions.connection(client) else { return };
                connection.call = None;
                if let (Some(tag), Ok(_)) = (tag, &reply) {
                    let done = Event::Done { tag, status: Status::Ok.code(), lock: None };
                    self.notify_session(pending.call.session, done, context);
                }
                context.answer(client, reply.map(|_| None));
            }
            Recipient::Nobody => {}
        }
    }

    /// Runs `work` at the context's time, and then sends the replies and events that it has caused.
    fn run<T>(&mut self, context: &mut Context<'_>, work: impl FnOnce(&mut Saf, &mut Context<'_>) -> T) -> T {
        self.engine.local.now = context.now;
        let result = work(self, context);
        if self.engine.is_out_of_memory {
            self.withdraw(context);
        }
        self.flush(context);
        result
    }

    fn flush(&mut self, context: &mut Context<'_>) {
        while let Some(session) = self.engine.local.inboxes.poll(context.now) {
            self.notify_session(session, Event::EventsPending, context);
        }
        self.engine.report();
        for effect in std::mem::take(&mut self.engine.local.effects) {
            match effect {
                Effect::Complete { call, reply } => self.complete(call, reply, None, context),
                Effect::CompleteInParts { call, parts } => self.complete(call, Ok(None), Some(parts), context),
                Effect::Event { session, event } => self.notify_session(session, event, context),
                Effect::Withdraw { call } => self.calls.expire(call, context.now),
            }
        }
        if let Some(text) = self.engine.notice.take() {
            context.log(LogLevel::Notice, "MAIN", text);
        }
    }
}

fn is_subscription(op: &Op) -> bool {
    matches!(op, Op::Evt { op: saf::evt::Op::Subscribe { .. } | saf::evt::Op::Unsubscribe { .. } })
}

impl ControlService for Saf {
    fn capabilities(&self) -> u64 {
        if self.participation != Participation::Active {
            return 0;
        }
        let used = if self.engine.replica.is_used() { capability::SAF_USED } else { 0 };
        capability::SAF | used | self.engine.guard.share().flags()
    }

    fn on_reconfigure(&mut self, context: &mut Context<'_>) {
        self.run(context, |saf, context| saf.configure(context.config.saf));
    }

    fn connect(&mut self, client: ClientId, _context: &mut Context<'_>) {
        self.sessions.connect(client);
    }

    fn disconnect(&mut self, client: ClientId, context: &mut Context<'_>) {
        let Some((connection, session)) = self.sessions.disconnect(client) else { return };
        self.membership.track(client, false);
        self.waiting.retain(|(waiter, _)| *waiter != client);
        self.run(context, |saf, _| {
            if let Some(call) = connection.call {
                if let Some(record) = saf.calls.timeout(call) {
                    saf.engine.submit(record, &[]);
                }
                saf.calls.end(call);
            }
            if session.is_some_and(|session| session.used) {
                saf.submit(connection.session, Op::Finalize, Recipient::Nobody);
            }
        });
    }

    fn on_config(&mut self, change: &Arc<TotemConfchg>, context: &mut Context<'_>) {
        self.engine.on_config(change);
        if !change.transitional {
            self.calls.on_ring(context.config.node, change.ring, context.config.seed);
            self.membership.on_ring(change, context);
        }
    }

    fn on_synchronized(&mut self, members: &[(NodeId, u64)], context: &mut Context<'_>) {
        if self.participation != Participation::Active {
            return;
        }
        let capable = members.iter().filter(|(_, flags)| flags & capability::SAF != 0);
        let participants: Vec<_> = capable.clone().map(|(node, flags)| (*node, Share::of_flags(*flags))).collect();
        let used = capable.into_iter().any(|(_, flags)| flags & capability::SAF_USED != 0);
        self.run(context, |saf, _| saf.engine.begin(&participants, used));
    }

    fn defers(&self, request: &ControlRequest) -> bool {
        matches!(request, ControlRequest::Saf(Request::Publish { .. }))
    }

    fn batch(&mut self, client: ClientId, request: &ControlRequest) -> bool {
        let ControlRequest::Saf(Request::Publish { handle, event }) = request else { return false };
        self.extend_batch(client, *handle, event)
    }

    /// The other participants learn of a withdrawal only from a new ring.
    fn take_new_ring_request(&mut self) -> bool {
        std::mem::take(&mut self.wants_new_ring)
    }

    fn on_request(
        &mut self,
        client: ClientId,
        request: ControlRequest,
        context: &mut Context<'_>,
    ) -> Outcome<ControlAnswer> {
        let ControlRequest::Saf(request) = request else { return Outcome::Refused(Status::InvalidParam) };
        self.run(context, |saf, context| saf.request(client, request, context)).unwrap_or_else(Outcome::Refused).widen()
    }

    fn deliver(
        &mut self,
        origin: NodeId,
        message: &Incoming<'_>,
        context: &mut Context<'_>,
    ) -> Result<(), DecodeError> {
        self.run(context, |saf, _| saf.engine.deliver(origin, message))
    }

    fn demand(&self) -> Demand {
        let engine = &self.engine;
        Demand {
            has_output: engine.has_output(),
            congested: engine.pauses_publishers(),
            busy: engine.is_merging(),
            events: engine.undelivered_events(),
        }
    }

    fn poll_message(&mut self, size: usize, now: Instant) -> Option<Outgoing> {
        self.engine.local.now = now;
        self.engine.poll_message(size)
    }

    fn on_verdict(&mut self, verdict: &Verdict, context: &mut Context<'_>) {
        self.run(context, |saf, _| saf.engine.quorate = Some(verdict.quorate));
    }

    fn refusals(&self) -> Vec<Refusal> {
        let has_withdrawn = matches!(self.participation, Participation::Withdrawing | Participation::Withdrawn);
        // Calls that wait for the ring also cause `SA_AIS_ERR_TRY_AGAIN`, but that ends as soon as the ring delivers.
        let is_overloaded = self.calls.len() >= CALLS_MAX || self.sessions.is_full();
        let losing = self.engine.local.inboxes.losing();
        let own = [
            (has_withdrawn, Refusal::SafWithdrawn),
            (is_overloaded, Refusal::SafOverloaded),
            (losing > 0, Refusal::SafEventsLost(losing)),
        ];
        let own = own.into_iter().filter_map(|(holds, refusal)| holds.then_some(refusal));
        own.chain(self.engine.replica.store.refusals()).collect()
    }

    fn deadline(&self) -> Option<Instant> {
        let local = &self.engine.local;
        let has_work = !self.batch.events.is_empty()
            || local.inboxes.is_spent()
            || self.engine.is_merging()
            || !local.unannounced.is_empty()
            || !local.garbage.is_empty()
            || (!self.waiting.is_empty() && self.may_start_expensive())
            || self.participation == Participation::Withdrawing;
        [has_work.then_some(local.now), self.calls.deadline(), self.engine.deadline(), local.inboxes.deadline()]
            .into_iter()
            .flatten()
            .min()
    }

    fn tick(&mut self, context: &mut Context<'_>) {
        self.run(context, |saf, context| {
            if saf.participation == Participation::Withdrawing {
                (saf.participation, saf.wants_new_ring) = (Participation::Withdrawn, true);
            }
            saf.engine.local.inboxes.tick(context.now);
            saf.engine.local.garbage.collect();
            msg::announce_more(&mut saf.engine.local);
            saf.start_expensive(context);
            saf.engine.local.inboxes.resume();
            saf.send_batch();
            while let Some(record) = saf.calls.poll_timeout(context.now) {
                saf.engine.submit(record, &[]);
            }
            saf.engine.tick();
        });
    }
}
