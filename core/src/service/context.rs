//! The interface between the node and a service that is not on the multicast path.
//!
//! A service is called for requests, ring messages, membership changes, cmap changes and timers. It reads
//! from a [`Context`] and leaves its effects there. Services never call each other: they share only cmap,
//! quorum verdicts and the order of the ring.

use std::any::Any;
use std::collections::VecDeque;
use std::fmt::Debug;
use std::sync::Arc;

use evensong_proto::control::{ControlAnswer, ControlEvent, ControlRequest};
use evensong_proto::cursor::{DecodeError, Order};
use evensong_proto::ids::{ClientId, NodeId, RingId};
use evensong_proto::{Reply, ReplyBody, Status, TotemConfchg};

use crate::config::NodeConfig;
use crate::input::{MapEdit, Reload};
use crate::links::Link;
use crate::map::{Change, Map};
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
    /// The service sends it in every synchronization, so the node need not resend it after an aborted one.
    pub resent_each_sync: bool,
}

impl Outgoing {
    /// A message with neither flag set. `encode` starts with [`wire::begin`].
    pub fn new(encode: impl FnOnce(&mut Vec<u8>)) -> Outgoing {
        let mut bytes = Vec::new();
        encode(&mut bytes);
        Outgoing { bytes, safe: false, resent_each_sync: false }
    }

    /// The message as a receiver sees it; `None` if its headers are invalid.
    pub fn as_incoming(&self) -> Option<Incoming<'_>> {
        wire::decode(&self.bytes, Order::NATIVE).ok().flatten()
    }
}

/// The two maps that cmap clients see.
#[derive(Debug, Default)]
pub struct Maps {
    /// The configuration, and what services tell.
    pub config: Map,
    /// Statistics.
    pub stats: Map,
}

impl Maps {
    /// Carries out changes of the caller. What the rules do not allow is left out.
    pub fn edit(&mut self, edits: &[MapEdit]) {
        for edit in edits {
            let _refused = match edit {
                MapEdit::Set { key, value } => self.config.set(key, value.clone()),
                MapEdit::Delete { key } => self.config.delete(key),
                MapEdit::SetFigure { key, value } => self.stats.set(key, value.clone()),
                MapEdit::DeleteFigure { key } => self.stats.delete(key),
            };
        }
    }
}

/// What the quorum provider has decided about this partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Verdict {
    /// Whether it may act.
    pub quorate: bool,
    /// Its ring.
    pub ring: RingId,
    /// Its members.
    pub members: Vec<NodeId>,
}

/// What a service works with while it handles something.
pub struct Context<'a> {
    /// When it happens.
    pub now: Instant,
    /// The node's configuration.
    pub config: &'a NodeConfig,
    /// Members of the ring as of the last regular configuration.
    pub members: &'a [NodeId],
    /// Whether all of them are nodes of ours.
    pub all_evensong: bool,
    /// What is known of the network.
    pub links: &'a [Link],
    /// The maps; whoever tracks a key is told of changes.
    pub maps: &'a mut Maps,
    /// What the caller of the node is to do.
    pub outputs: &'a mut VecDeque<Output>,
    /// Messages for all members, this node included.
    pub sends: &'a mut Vec<Outgoing>,
    /// Verdicts of the quorum provider; the quorum service tells programs.
    pub verdicts: &'a mut Vec<Verdict>,
    /// The configuration, if it is another one from now on.
    pub adjusted: &'a mut Option<Box<NodeConfig>>,
}

impl Context<'_> {
    /// Tells a client something.
    pub fn tell(&mut self, to: ClientId, event: impl Into<ControlEvent>) {
        self.outputs.push_back(Output::ControlEvent { to, event: Box::new(event.into()) });
    }

    /// Answers a request for which [`Outcome::Later`] was returned.
    pub fn answer(&mut self, client: ClientId, answer: Result<Option<ControlAnswer>, Status>) {
        self.outputs.push_back(Output::Reply { client, reply: Box::new(Reply::from(answer.map(ReplyBody::from))) });
    }

    /// Reports a fact to the daemon.
    pub fn observe(&mut self, observation: Observation) {
        self.outputs.push_back(observation.into());
    }

    /// A line for the log.
    pub fn log(&mut self, level: LogLevel, subsystem: &'static str, text: String) {
        self.outputs.push_back(Output::Log(Box::new(LogEvent { level, subsystem, text })));
    }
}

/// How a request ends.
#[derive(Debug)]
pub enum Outcome<A> {
    /// With this answer, if any.
    Done(Option<A>),
    /// With an error.
    Refused(Status),
    /// The service answers later by an [`Output::Reply`] of its own.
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
    /// [`ControlService::poll_message`] has a message.
    pub has_output: bool,
    /// [`ControlService::defers`] holds for some requests.
    pub congested: bool,
    /// It has divided the work for a message over ticks, and the next deliveries should wait for that.
    pub busy: bool,
}

/// A service. Every callback is optional.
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

    /// The node is about to leave the ring for good.
    fn leave(&mut self, _context: &mut Context<'_>) {}

    /// Whether all have heard what it said on leaving.
    fn has_taken_leave(&self) -> bool {
        true
    }

    /// The node's configuration is another one now.
    fn on_reconfigure(&mut self, _context: &mut Context<'_>) {}

    /// A client connected for this service.
    fn connect(&mut self, _client: ClientId, _context: &mut Context<'_>) {}

    /// A client of any service disconnected.
    fn disconnect(&mut self, _client: ClientId, _context: &mut Context<'_>) {}

    /// The ring's configuration changed: transitional, then regular.
    fn on_config(&mut self, _change: &Arc<TotemConfchg>, _context: &mut Context<'_>) {}

    /// The synchronization has come to this service: say what others have to know.
    fn process(&mut self, _context: &mut Context<'_>) {}

    /// Whether it has said all; the change of membership waits for it.
    fn is_through(&self) -> bool {
        true
    }

    /// All members have said it: take effect.
    fn activate(&mut self, _context: &mut Context<'_>) {}

    /// Its flags for the node's capability announcement.
    fn capabilities(&self) -> u64 {
        0
    }

    /// Service synchronization has ended. Lists the members that announced capabilities, with their flags.
    fn on_synchronized(&mut self, _members: &[(NodeId, u64)], _context: &mut Context<'_>) {}

    /// What it needs from the node now.
    fn demand(&self) -> Demand {
        Demand::default()
    }

    /// The ring has room for a message of about `size` bytes. Never called during synchronization.
    fn poll_message(&mut self, _size: usize, _now: Instant) -> Option<Outgoing> {
        None
    }

    /// Whether a request must stay with its client for now. Asked only while a service is [`Demand::congested`].
    fn defers(&self, _request: &ControlRequest) -> bool {
        false
    }

    /// The fast path of requests without a reply. True if the request was appended to pending work, which must have no
    /// other effect; otherwise it goes to [`ControlService::on_request`].
    fn batch(&mut self, _client: ClientId, _request: &ControlRequest) -> bool {
        false
    }

    /// True once after the service has asked for a new ring.
    fn take_new_ring_request(&mut self) -> bool {
        false
    }

    /// A request for this service.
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

    /// The quorum provider reached a verdict.
    fn on_verdict(&mut self, _verdict: &Verdict, _context: &mut Context<'_>) {}

    /// The addresses or states of links changed.
    fn on_links(&mut self, _context: &mut Context<'_>) {}

    /// The daemon completed [`Output::Reload`]; `None` if the new configuration was rejected.
    fn reloaded(&mut self, _reload: Option<&Reload>, _context: &mut Context<'_>) {}

    /// The daemon completed [`Output::ReopenLogs`].
    fn logs_reopened(&mut self, _ticket: u64, _done: bool, _context: &mut Context<'_>) {}

    /// The transport has reached a phase of a key rotation.
    fn on_crypto(&mut self, _phase: CryptoPhase, _context: &mut Context<'_>) {}

    /// A key of the configuration map has changed, whoever changed it.
    fn on_change(&mut self, _change: &Change, _context: &mut Context<'_>) {}

    /// When `tick` is due.
    fn deadline(&self) -> Option<Instant> {
        None
    }

    /// Time has passed; may come early.
    fn tick(&mut self, _context: &mut Context<'_>) {}
}
