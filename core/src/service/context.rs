//! The interface between the node and its control services, which are all services except cpg and evs.
//!
//! A service is called for requests, ring messages, membership changes, cmap changes and timers. It reads the node's
//! state from a [`Context`], and puts its outputs and messages into the same context.
//!
//! Services never call each other: they share only cmap, the quorum state ([`Verdict`]) and the ring's message order.

use std::any::Any;
use std::collections::VecDeque;
use std::fmt::Debug;
use std::sync::Arc;

use evensong_proto::control::{ControlAnswer, ControlEvent, ControlRequest};
use evensong_proto::cursor::{DecodeError, Order};
use evensong_proto::ids::{ClientId, NodeId, RingId};
use evensong_proto::{Reply, ReplyBody, Status, TotemConfchg};

use crate::config::NodeConfig;
use crate::health::Refusal;
use crate::input::{MapEdit, Reload};
use crate::links::Link;
use crate::map::{Change, Map, Refused};
use crate::observation::Observation;
use crate::output::{CryptoPhase, LogEvent, LogLevel, Output};
use crate::time::Instant;
use crate::wire::service::{self as wire, Incoming};

/// An encoded service message for all members, including this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outgoing {
    /// Group header, service header and body.
    pub bytes: Vec<u8>,
    /// Requests safe delivery. Messages sent during synchronization are always delivered in agreed order.
    pub safe: bool,
    /// Whether the service sends this message in every synchronization, so that the node need not resend it after an
    /// aborted one.
    pub resent_each_sync: bool,
}

impl Outgoing {
    /// A message with neither flag set. `encode` writes the bytes, and must first call [`wire::begin`].
    pub fn new(encode: impl FnOnce(&mut Vec<u8>)) -> Outgoing {
        let mut bytes = Vec::new();
        encode(&mut bytes);
        Outgoing { bytes, safe: false, resent_each_sync: false }
    }

    /// The message as a receiver sees it; `None` if its headers are invalid or it is not addressed to the totempg group
    /// "a".
    pub fn as_incoming(&self) -> Option<Incoming<'_>> {
        wire::decode(&self.bytes, Order::NATIVE).ok().flatten()
    }
}

/// The two maps that cmap clients see.
#[derive(Debug, Default)]
pub struct Maps {
    /// The configuration, and the runtime state that services publish.
    pub config: Map,
    /// Statistics.
    pub stats: Map,
    /// The keys of the latest reload that `config` reports as dropped.
    dropped_by_reload: Vec<String>,
}

impl Maps {
    /// Applies edits from the daemon. If a map rejects some, this applies the others and returns the first reason.
    /// [`Maps::refusals`] then reports the rejected keys.
    pub fn edit(&mut self, edits: &[MapEdit]) -> Result<(), Refused> {
        let mut result = Ok(());
        for edit in edits {
            match edit {
                MapEdit::Set { key, value } => result = result.and(self.config.try_put(key, value.clone())),
                MapEdit::Delete { key } => self.config.remove(key),
                MapEdit::SetStat { key, value } => result = result.and(self.stats.try_put(key, value.clone())),
                MapEdit::DeleteStat { key } => self.stats.remove(key),
            }
        }
        result
    }

    /// Like [`Maps::edit`], for the edits of a reload. Those set again each key that the file still has and the map
    /// lacks, so the failures of the previous reload no longer count.
    pub fn reload(&mut self, edits: &[MapEdit]) -> Result<(), Refused> {
        for key in self.dropped_by_reload.drain(..) {
            self.config.forget_dropped(&key);
        }
        let result = self.edit(edits);
        for edit in edits {
            let MapEdit::Set { key, .. } = edit else { continue };
            if self.config.has_dropped(key) {
                self.dropped_by_reload.push(key.clone());
            }
        }
        result
    }

    /// Whether clients can no longer add keys, and the first key that each map has failed to store for the daemon.
    pub fn refusals(&self) -> impl Iterator<Item = Refusal> + '_ {
        let dropped = [&self.config, &self.stats].into_iter().filter_map(Map::dropped);
        let dropped =
            dropped.map(|(key, refused)| Refusal::KeyDropped { key: key.to_owned(), reason: refused.reason() });
        self.config.is_full().then_some(Refusal::MapFull).into_iter().chain(dropped)
    }
}

/// The quorum provider's decision on whether this partition is quorate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Verdict {
    /// Whether the partition is quorate.
    pub quorate: bool,
    /// The partition's ring id.
    pub ring: RingId,
    /// The partition's members.
    pub members: Vec<NodeId>,
}

/// The inputs and output queues of one call to a service.
pub struct Context<'a> {
    /// The current time.
    pub now: Instant,
    /// The node's configuration.
    pub config: &'a NodeConfig,
    /// Members of the ring as of the last regular configuration.
    pub members: &'a [NodeId],
    /// Whether all members are evensong nodes.
    pub all_evensong: bool,
    /// The addresses and states of the network links.
    pub links: &'a [Link],
    /// The cmap maps. Clients that track a key are notified of changes to it.
    pub maps: &'a mut Maps,
    /// Outputs for the daemon.
    pub outputs: &'a mut VecDeque<Output>,
    /// Messages for all members, this node included.
    pub sends: &'a mut Vec<Outgoing>,
    /// Decisions of the quorum provider, which the quorum service reports to its clients.
    pub verdicts: &'a mut Vec<Verdict>,
    /// A service stores a new configuration here to replace the node's.
    pub adjusted: &'a mut Option<Box<NodeConfig>>,
}

impl Context<'_> {
    /// Sends an event to a client.
    pub fn send_event(&mut self, to: ClientId, event: impl Into<ControlEvent>) {
        self.outputs.push_back(Output::ControlEvent { to, event: Box::new(event.into()) });
    }

    /// Answers a request for which [`Outcome::Later`] was returned.
    pub fn answer(&mut self, client: ClientId, answer: Result<Option<ControlAnswer>, Status>) {
        self.outputs.push_back(Output::Reply { client, reply: Box::new(Reply::from(answer.map(ReplyBody::from))) });
    }

    /// Reports an `Observation` to the daemon.
    pub fn observe(&mut self, observation: Observation) {
        self.outputs.push_back(observation.into());
    }

    /// Writes a line to the log.
    #[track_caller]
    pub fn log(&mut self, level: LogLevel, subsystem: &'static str, text: String) {
        self.outputs.push_back(Output::Log(Box::new(LogEvent::new(level, subsystem, text))));
    }
}

/// The result of a request.
#[derive(Debug)]
pub enum Outcome<A> {
    /// It succeeded, with this answer, if any.
    Done(Option<A>),
    /// It failed with this error.
    Refused(Status),
    /// The service will reply later, with [`Context::answer`].
    Later,
}

impl<A> From<Result<Option<A>, Status>> for Outcome<A> {
    fn from(result: Result<Option<A>, Status>) -> Outcome<A> {
        match result {
            Ok(answer) => Outcome::Done(answer),
            Err(status) => Outcome::Refused(status),
        }
    }
}

impl<A> Outcome<A> {
    /// Converts the answer, usually to a [`ControlAnswer`].
    pub fn widen<B: From<A>>(self) -> Outcome<B> {
        match self {
            Outcome::Done(answer) => Outcome::Done(answer.map(B::from)),
            Outcome::Refused(status) => Outcome::Refused(status),
            Outcome::Later => Outcome::Later,
        }
    }
}

/// What a service with bulk traffic needs from the node.
#[derive(Clone, Copy, Debug, Default)]
pub struct Demand {
    /// Whether [`ControlService::poll_message`] has a message.
    pub has_output: bool,
    /// Whether [`ControlService::defers`] currently returns true for some requests.
    pub congested: bool,
    /// Whether the service is spreading the work for one message over several ticks, so that further deliveries should
    /// wait.
    pub busy: bool,
    /// The undelivered events that the service has reported to their publishers as sent.
    pub events: usize,
}

/// A service. Every callback has a default. A new one must also be forwarded by
/// [`Optional`](super::optional::Optional).
pub trait ControlService: Any + Debug + Send {
    /// Its id in service synchronization (below 64), if it takes part.
    fn in_sync(&self) -> Option<u32> {
        None
    }

    /// Whether this node asks for the service's synchronization step. The step runs on all members if
    /// any member asks for it, so a service that is unused everywhere adds no barrier.
    fn needs_sync(&self) -> bool {
        true
    }

    /// The node starts: the configuration is in the map, there is no ring yet.
    fn start(&mut self, _context: &mut Context<'_>) {}

    /// The node is about to leave the ring and shut down.
    fn leave(&mut self, _context: &mut Context<'_>) {}

    /// Whether the messages that the service sent in [`ControlService::leave`] have been delivered.
    fn is_leave_delivered(&self) -> bool {
        true
    }

    /// The node's configuration has changed.
    fn on_reconfigure(&mut self, _context: &mut Context<'_>) {}

    /// A client has connected to this service.
    fn connect(&mut self, _client: ClientId, _context: &mut Context<'_>) {}

    /// A client of any service has disconnected.
    fn disconnect(&mut self, _client: ClientId, _context: &mut Context<'_>) {}

    /// The ring's configuration changed: transitional, then regular.
    fn on_config(&mut self, _change: &Arc<TotemConfchg>, _context: &mut Context<'_>) {}

    /// It is this service's turn in service synchronization, so it sends its state. This is corosync's `sync_process`.
    fn process(&mut self, _context: &mut Context<'_>) {}

    /// Whether the service has sent all of its state. Synchronization waits until it has.
    fn is_sync_complete(&self) -> bool {
        true
    }

    /// All members have sent their state, so the service applies it. This is corosync's `sync_activate`.
    fn activate(&mut self, _context: &mut Context<'_>) {}

    /// Its flags for the node's capability announcement.
    fn capabilities(&self) -> u64 {
        0
    }

    /// Service synchronization has ended. `members` lists the nodes that announced capabilities, with their flags.
    fn on_synchronized(&mut self, _members: &[(NodeId, u64)], _context: &mut Context<'_>) {}

    /// What the service currently needs from the node.
    fn demand(&self) -> Demand {
        Demand::default()
    }

    /// Returns the service's next message, of about `size` bytes. The node calls this when the ring can send a message,
    /// but never during synchronization.
    fn poll_message(&mut self, _size: usize, _now: Instant) -> Option<Outgoing> {
        None
    }

    /// Whether a request must wait in its client's queue for now (backpressure). Called only while a service is
    /// [`Demand::congested`].
    fn defers(&self, _request: &ControlRequest) -> bool {
        false
    }

    /// The fast path for requests without a reply. Returns true if the service appended the request to work that is
    /// already pending. Appending it must have no other effect. If the result is false, the request goes to
    /// [`ControlService::on_request`].
    fn batch(&mut self, _client: ClientId, _request: &ControlRequest) -> bool {
        false
    }

    /// Whether the service has asked for a new ring since the last call. Such a ring counts as planned.
    fn take_new_ring_request(&mut self) -> bool {
        false
    }

    /// Handles a client's request to this service.
    fn on_request(
        &mut self,
        _client: ClientId,
        _request: ControlRequest,
        _context: &mut Context<'_>,
    ) -> Outcome<ControlAnswer> {
        Outcome::Refused(Status::NotSupported)
    }

    /// The ring delivered one of this service's messages. A malformed message must change no state.
    fn deliver(
        &mut self,
        _origin: NodeId,
        _message: &Incoming<'_>,
        _context: &mut Context<'_>,
    ) -> Result<(), DecodeError> {
        Ok(())
    }

    /// The quorum provider has decided whether the partition is quorate.
    fn on_verdict(&mut self, _verdict: &Verdict, _context: &mut Context<'_>) {}

    /// The addresses or states of links have changed.
    fn on_links(&mut self, _context: &mut Context<'_>) {}

    /// The daemon completed [`Output::Reload`]. `reload` is `None` if the new configuration was rejected.
    fn reloaded(&mut self, _reload: Option<&Reload>, _context: &mut Context<'_>) {}

    /// The daemon completed [`Output::ReopenLogs`] with this result.
    fn logs_reopened(&mut self, _ticket: u64, _status: Status, _context: &mut Context<'_>) {}

    /// The transport has reached a phase of a key rotation.
    fn on_crypto(&mut self, _phase: CryptoPhase, _context: &mut Context<'_>) {}

    /// A key of the configuration map was changed by a client, a service or the daemon.
    fn on_change(&mut self, _change: &Change, _context: &mut Context<'_>) {}

    /// The lasting reasons for which the service currently refuses or drops work, for the health report.
    fn refusals(&self) -> Vec<Refusal> {
        Vec::new()
    }

    /// Asserts the service's invariants, for tests and the simulator.
    fn check(&self) {}

    /// When [`ControlService::tick`] must be called next.
    fn deadline(&self) -> Option<Instant> {
        None
    }

    /// Runs expired timers. It may also be called before the deadline.
    fn tick(&mut self, _context: &mut Context<'_>) {}
}
